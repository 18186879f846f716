//! Short names for the operations of a cluster: `quorate replace HOST` runs `playbooks/etcd-replace.yml -l HOST`.
//!
//! The other arguments are those of `quorate play` (or `quorate plan`), so the guard, plans and flags work as there.

use super::{init, play, short, status};
use crate::report::display;
use crate::run::actions::etcd::snapshot;
use std::path::{Path, PathBuf};

/// The positional argument of an operation.
enum Argument {
    Nothing,
    /// The host to work on. If it is not `required`, the default is all hosts.
    Host {
        required: bool,
    },
    /// The value of a variable of the playbook. `what` is its name in the help.
    Value {
        variable: &'static str,
        what: &'static str,
    },
    /// No argument. The operation sets a variable of the playbook, unless the command line sets it.
    Sets(&'static str),
}

struct Operation {
    name: &'static str,
    playbook: &'static str,
    argument: Argument,
}

const fn operation(name: &'static str, playbook: &'static str, argument: Argument) -> Operation {
    Operation { name, playbook, argument }
}

const HOST: Argument = Argument::Host { required: true };

const OPERATIONS: &[Operation] = &[
    operation("sync", "etcd-sync.yml", Argument::Nothing),
    operation("restart", "etcd-restart.yml", Argument::Host { required: false }),
    operation("add", "etcd-add.yml", HOST),
    operation("remove", "etcd-rm.yml", HOST),
    operation("replace", "etcd-replace.yml", HOST),
    operation("upgrade", "etcd-upgrade.yml", Argument::Value { variable: "etcd_version", what: "RELEASE" }),
    operation("backup", "etcd-backup.yml", Argument::Nothing),
    operation("restore", "etcd-restore.yml", Argument::Value { variable: "etcd_snapshot", what: "FILE" }),
    operation("recover", "etcd-recover.yml", Argument::Nothing),
    operation("renew", "etcd-cert.yml", Argument::Sets("etcd_cert=renew")),
    operation("defrag", "etcd-defrag.yml", Argument::Nothing),
];

/// The names of all operations.
pub(super) fn names() -> impl Iterator<Item = &'static str> {
    OPERATIONS.iter().map(|operation| operation.name)
}

fn find_operation(word: &str) -> Option<&'static Operation> {
    OPERATIONS.iter().find(|operation| operation.name == word)
}

/// The command line of `quorate play` for an operation; `None` if the first word is not an operation. If the operation
/// cannot run, prints the reason, and returns the exit status.
pub(super) fn expanded(words: &[String]) -> Option<Result<Vec<String>, u8>> {
    let operation = find_operation(words.first()?)?;
    let fail = |text: String, status: u8| {
        display::err(&format!("error: {text}"));
        Some(Err(status))
    };
    if words.iter().any(|word| word == "--help" || word == "-h") {
        display::out(&usage(operation));
        return Some(Err(status::DONE));
    }
    if operation.name == "backup" && words.get(1).is_some_and(|word| word == "list" || word == "ls") {
        return fail(
            "`quorate backup` saves a new backup; to list the saved ones, run `quorate backups`".into(),
            status::USAGE,
        );
    }
    if operation.name == "backup" && words.iter().any(|word| word.starts_with("--encrypt")) {
        return fail(
            "there is no option `--encrypt`; pass a file with the passphrase: `quorate backup -e \
             etcd_backup_passphrase=FILE`"
                .into(),
            status::USAGE,
        );
    }
    let Some(playbook) = find_playbook(Path::new("."), operation.playbook) else {
        return fail(
            format!(
                "cannot find playbooks/{0}: run `quorate {1}` in the folder of a project, which `quorate init` \
                 creates",
                operation.playbook, operation.name
            ),
            status::CANNOT_START,
        );
    };
    match operation.words(&words[1..]) {
        Ok(rest) => Some(Ok(std::iter::once(playbook.display().to_string()).chain(rest).collect())),
        Err(error) => fail(error.to_string(), status::USAGE),
    }
}

/// Why a command line is not that of the operation with this name.
#[derive(Debug, thiserror::Error)]
enum UsageError {
    #[error("unexpected argument `{word}`: `quorate {name}` takes only one value")]
    SecondValue { name: &'static str, word: String },
    #[error("unexpected argument `{word}`; for the arguments of `quorate {name}`, run `quorate help {name}`")]
    Unexpected { name: &'static str, word: String },
    /// `hint` is empty, or lists possible values.
    #[error("no {} given: `quorate {name} {what}`{hint}", what.to_lowercase())]
    Missing { name: &'static str, what: &'static str, hint: String },
}

impl Operation {
    /// Converts the arguments of the operation to those of `quorate play`.
    fn words(&self, rest: &[String]) -> Result<Vec<String>, UsageError> {
        let (names, others) = short::positional(&play::command(), rest);
        let (first, name) = (names.first(), self.name);
        let given =
            |starts: &[&str]| others.iter().any(|word| starts.iter().any(|start| word.contains(start)));
        if let (Argument::Value { .. }, Some(second)) = (&self.argument, names.get(1)) {
            return Err(UsageError::SecondValue { name, word: second.clone() });
        }
        let mut words = match (&self.argument, first) {
            (Argument::Nothing | Argument::Sets(_), Some(word)) => {
                return Err(UsageError::Unexpected { name, word: word.clone() });
            }
            (Argument::Host { .. }, Some(_)) => vec!["-l".to_owned(), names.join(",")],
            (Argument::Value { variable: "etcd_version", .. }, Some(value)) => {
                vec!["-e".to_owned(), format!("etcd_version={}", value.trim_start_matches('v'))]
            }
            (Argument::Value { variable, .. }, Some(value)) => {
                vec!["-e".to_owned(), format!("{variable}={value}")]
            }
            (Argument::Host { required: true }, None) if !given(&["-l", "--limit"]) => {
                return Err(UsageError::Missing { name, what: "HOST", hint: String::new() });
            }
            (Argument::Value { variable, what }, None) if !given(&[variable]) => {
                let there = if *what == "FILE" { snapshots(Path::new(".")) } else { Vec::new() };
                let there = there.iter().map(|path| format!("\n  quorate {name} {}", path.display()));
                let heading = if there.len() > 0 { "; saved backups, newest first:" } else { "" };
                return Err(UsageError::Missing {
                    name,
                    what,
                    hint: heading.to_owned() + &there.collect::<String>(),
                });
            }
            (Argument::Sets(variable), None) => vec!["-e".to_owned(), (*variable).to_owned()],
            (_, None) => Vec::new(),
        };
        words.extend(others.iter().cloned());
        Ok(words)
    }
}

/// The five newest snapshots that `quorate backup` has saved in a project, newest first.
fn snapshots(dir: &Path) -> Vec<PathBuf> {
    let entries = |dir: &Path| {
        let entries = std::fs::read_dir(dir).into_iter().flatten().flatten();
        entries.map(|entry| entry.path()).collect::<Vec<_>>()
    };
    let clusters = entries(&dir.join("files/backup"));
    let mut found: Vec<PathBuf> = clusters.iter().flat_map(|cluster| entries(cluster)).collect();
    found.retain(|path| {
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        name.ends_with(".db") || name.ends_with(".db.vault")
    });
    found.sort_by_cached_key(|path| std::cmp::Reverse(snapshot::saved_at(path)));
    found.truncate(5);
    found.into_iter().map(|path| path.strip_prefix(".").map_or(path.clone(), Into::into)).collect()
}

/// The path of a playbook in `playbooks/` below a folder, or in the folder itself.
pub(super) fn find_playbook(dir: &Path, playbook: &str) -> Option<PathBuf> {
    let places = [dir.join("playbooks").join(playbook), dir.join(playbook)];
    places
        .into_iter()
        .find(|path| path.is_file())
        .map(|path| path.strip_prefix(".").map_or(path.clone(), Into::into))
}

/// The help of an operation: its usage, and the comment at the top of its playbook.
pub(super) fn help(word: &str) -> Option<String> {
    find_operation(word).map(usage)
}

fn usage(operation: &Operation) -> String {
    let file = format!("playbooks/{}", operation.playbook);
    let text = init::PROJECT.iter().find(|(path, _)| *path == file).map_or("", |(_, text)| *text);
    let about: Vec<&str> = text
        .lines()
        .skip(1)
        .map_while(|line| line.strip_prefix('#'))
        .map(|line| line.strip_prefix(' ').unwrap_or(line))
        .collect();
    let argument = match operation.argument {
        Argument::Nothing | Argument::Sets(_) => "",
        Argument::Host { required: true } => " HOST",
        Argument::Host { required: false } => " [HOST]",
        Argument::Value { what, .. } => &format!(" {what}"),
    };
    let name = operation.name;
    let status = if matches!(name, "restore" | "recover") {
        "Exit status 10: nothing was changed yet, and the last line shows the command that continues\n"
    } else {
        ""
    };
    format!(
        "quorate {name}{argument} [OPTIONS]: runs {file}, with the options of `quorate play`\n`quorate plan \
         {name}{argument}` shows what it would change\n{status}\nDescription in the playbook:\n\n{}",
        about.join("\n").trim_matches('\n')
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(name: &str, rest: &[&str]) -> Result<Vec<String>, String> {
        let rest: Vec<String> = rest.iter().map(|word| (*word).to_owned()).collect();
        find_operation(name).expect("an operation").words(&rest).map_err(|error| error.to_string())
    }

    #[test]
    fn first_word_becomes_limit_or_variable() {
        assert_eq!(words("replace", &["h2", "-C"]).unwrap(), ["-l", "h2", "-C"]);
        assert_eq!(words("upgrade", &["3.5"]).unwrap(), ["-e", "etcd_version=3.5"]);
        assert_eq!(words("upgrade", &["v3.5.9"]).unwrap(), ["-e", "etcd_version=3.5.9"]);
        assert_eq!(words("restart", &["h1", "h2", "-C"]).unwrap(), ["-l", "h1,h2", "-C"]);
        assert_eq!(words("restart", &["-i", "prod.yml"]).unwrap(), ["-i", "prod.yml"]);
        assert_eq!(words("remove", &["-l", "h2"]).unwrap(), ["-l", "h2"]);
        assert_eq!(
            words("restore", &["-i", "prod.yml", "x.db"]).unwrap(),
            ["-e", "etcd_snapshot=x.db", "-i", "prod.yml"]
        );
        let renewed = words("renew", &["-e", "etcd_cert=ca"]).unwrap();
        assert_eq!(renewed, ["-e", "etcd_cert=renew", "-e", "etcd_cert=ca"], "the last one counts");
    }

    #[test]
    fn missing_arguments_are_errors() {
        assert_eq!(words("replace", &[]).unwrap_err(), "no host given: `quorate replace HOST`");
        assert_eq!(words("restore", &["-C"]).unwrap_err(), "no file given: `quorate restore FILE`");
        assert!(words("sync", &["h2"]).is_err());
        let dir = tempfile::tempdir().unwrap();
        let cluster = dir.path().join("files/backup/etcd");
        std::fs::create_dir_all(&cluster).unwrap();
        for name in ["a.db", "a.db.json", "b.db.vault"] {
            std::fs::write(cluster.join(name), "").unwrap();
        }
        assert_eq!(snapshots(dir.path()).len(), 2);
    }

    #[test]
    fn every_operation_has_a_playbook_that_explains_it() {
        for name in names() {
            assert!(help(name).unwrap().lines().count() > 5, "{name}");
        }
    }
}
