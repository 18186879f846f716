//! Short names for the operations of a cluster: `quorate replace HOST` runs `playbooks/etcd-replace.yml -l HOST`.
//!
//! In: a command line with the flags of an operation ([`table`]) and those of `quorate play` (or `quorate plan`), in
//! any order. Out: the command line of `quorate play`, in which the flags of the operation are variables.

mod table;

use super::{init, store};
use crate::cli::common::CommonArgs;
use crate::cli::error::CommandError;
use crate::cli::{play, project, short};
use clap::{Arg, ArgAction, ArgMatches, Command, FromArgMatches as _};
use quorate_report::display;
use std::path::{Path, PathBuf};
pub(super) use table::duration;
use table::{Argument, Effect, Flag, OPERATIONS, Operation};

/// The ID of the positional argument of `quorate play` and `quorate plan`, which an operation replaces with its own.
pub(super) const POSITIONAL: &str = "playbooks";

/// The options of `quorate play` that the help of an operation shows. The others work, too.
const SHOWN: [&str; 9] = [
    "inventory",
    "limit",
    "extra_vars",
    "vault_password_file",
    "check",
    "verbose",
    "report",
    "user",
    "ask_become_pass",
];

/// The names of all operations.
pub(crate) fn names() -> impl Iterator<Item = &'static str> {
    OPERATIONS.iter().map(|operation| operation.name)
}

/// The definitions of all operations, for help, manual pages and completions.
pub(crate) fn commands() -> impl Iterator<Item = (&'static str, Command)> {
    OPERATIONS.iter().map(|operation| (operation.name, operation.command(play::command())))
}

/// The definition of `quorate plan NAME`.
pub(super) fn for_plan(name: &str) -> Option<Command> {
    Some(OPERATIONS.iter().find(|operation| operation.name == name)?.command(crate::cli::plan::command()))
}

/// The command line of `base` (`quorate play` or `quorate plan`) for an operation; `None` if the first word is not an
/// operation. If the operation cannot run, prints the reason, and returns the exit status.
pub(crate) fn expanded(base: fn() -> Command, words: &[String]) -> Option<Result<Vec<String>, u8>> {
    let (name, rest) = words.split_first()?;
    let operation = OPERATIONS.iter().find(|operation| operation.name == name)?;
    Some(operation.expand(base(), rest))
}

/// The arguments that repeat the operation `typed` with the confirmation that it has asked for. `confirm` has the form
/// `NAME=VALUE …`. `--yes` names no cluster, so it is used only if the run has `one_cluster`.
pub(crate) fn confirmed(typed: &[String], confirm: &str, one_cluster: bool) -> Vec<String> {
    let operation =
        OPERATIONS.iter().find(|operation| typed.first().is_some_and(|name| name == operation.name));
    let as_flag = |setting: &str| {
        let (name, value) = setting.split_once('=')?;
        operation?.flags.iter().find_map(|flag| match flag.effect {
            Effect::Confirms(variable) if variable == name && one_cluster => Some(
                Some(format!("--{}", flag.name)).into_iter().filter(|flag| !typed.contains(flag)).collect(),
            ),
            Effect::Hosts(variable) if variable == name => {
                Some(vec![format!("--{}", flag.name), value.into()])
            }
            _ => None,
        })
    };
    let added = confirm
        .split_whitespace()
        .flat_map(|setting| as_flag(setting).unwrap_or_else(|| vec!["-e".into(), setting.into()]));
    let (options, rest) = typed.split_at(typed.iter().position(|word| word == "--").unwrap_or(typed.len()));
    options.iter().cloned().chain(added).chain(rest.iter().cloned()).collect()
}

impl Operation {
    /// `base` with the arguments and the help of this operation.
    fn command(&self, base: Command) -> Command {
        let positional = match self.argument {
            Argument::Nothing => Arg::new(POSITIONAL).hide(true),
            Argument::Hosts { help, .. } => Arg::new(POSITIONAL).value_name("HOST").help(help),
            Argument::Value { what, help, .. } => Arg::new(POSITIONAL).value_name(what).help(help),
            Argument::FromTo => {
                Arg::new(POSITIONAL).value_name("HOST").help("The old host, then the new one")
            }
        };
        let (name, playbook) = (self.name, self.playbook);
        let usage = format!("quorate {name}{}", self.argument.usage());
        let pending = self.flags.iter().any(|flag| matches!(flag.effect, Effect::Confirms(_)));
        let pending = if pending {
            "Exit status 10: nothing was changed yet, and the last line shows the command that continues.\n\n"
        } else {
            ""
        };
        let command = base
            .name(self.title)
            .about(self.about)
            .override_usage(format!("{usage} [OPTIONS]"))
            .after_help(format!(
                "{}\n\n{pending}The command runs the playbook {playbook}, and takes all options of `quorate \
                 play`; -v shows each task. `quorate plan {name}` shows what it would change.",
                self.details
            ))
            .mut_args(|arg| match arg.get_id().as_str() {
                POSITIONAL => positional.clone().action(ArgAction::Append),
                id if SHOWN.contains(&id) => arg.help_heading("Common options"),
                _ => arg.hide(true),
            });
        let command = command.next_help_heading(None).args(self.flags.iter().map(Flag::arg));
        if super::hosted::OPERATIONS.contains(&name) { super::hosted::with_options(command) } else { command }
    }

    fn expand(&self, base: Command, rest: &[String]) -> Result<Vec<String>, u8> {
        // a shortened option of `base` keeps its meaning, whichever flags the operation has
        let rest = short::expand_options(&base, rest);
        if self.name == "backup" && rest.iter().any(|word| word.starts_with("--encrypt")) {
            let cure = "there is no option `--encrypt`: `quorate backup --passphrase-file FILE` encrypts the snapshot";
            return Err(CommandError::usage(cure).report(false));
        }
        let command = self.command(base);
        let rest = short::expand_options(&command, &rest);
        let matches = crate::cli::parse_words(command.clone(), self.title, &rest, false)?;
        let is_own = |arg: &Arg| self.flags.iter().any(|flag| arg.get_id() == flag.name);
        let options = short::options(&command, &rest, |arg| !is_own(arg));
        self.words(&matches, options).map_err(|error| error.report(false))
    }

    /// The playbook, the variables, and `options`, which come last so that `-e` overrides a flag.
    fn words(&self, matches: &ArgMatches, options: Vec<String>) -> Result<Vec<String>, CommandError> {
        let given: Vec<&String> = matches.get_many(POSITIONAL).into_iter().flatten().collect();
        let shape = CommonArgs::from_arg_matches(matches).map_err(CommandError::usage)?;
        let mut words = self.argument_words(&given, &shape)?;
        let mut playbook =
            if given.is_empty() { self.playbook } else { self.argument.playbook(self.playbook) };
        if matches.try_contains_id("every").unwrap_or(false) {
            playbook = "etcd-timer.yml";
        }
        for flag in self.flags {
            if let Effect::Runs(other) = flag.effect
                && matches.get_flag(flag.name)
            {
                playbook = other;
            }
        }
        print_update_note();
        let path = project::operation_playbook(playbook, &shape.inventory)?;
        words.extend(self.sets.iter().flat_map(|setting| ["-e".to_owned(), (*setting).to_owned()]));
        let mut for_timer = Vec::new();
        for flag in self.flags {
            let set = flag.words(matches, || only_cluster(&shape))?;
            let is_for_timer = playbook == "etcd-timer.yml" && flag.name != "every";
            if is_for_timer { &mut for_timer } else { &mut words }.extend(set);
        }
        if playbook == "etcd-timer.yml" {
            words.extend(timer_arguments(for_timer, &shape));
        }
        Ok([vec![path.display().to_string()], words, options].concat())
    }

    /// Converts the positional arguments to options.
    fn argument_words(&self, given: &[&String], shape: &CommonArgs) -> Result<Vec<String>, CommandError> {
        let name = self.name;
        let usage = format!("`quorate {name}{}`", self.argument.usage());
        let wrong = |text: String| Err(CommandError::usage(text));
        match (&self.argument, given) {
            (Argument::Nothing, [word]) if name == "backup" && matches!(word.as_str(), "list" | "ls") => {
                wrong(
                    "`quorate backup` saves a new backup; to list the saved ones, run `quorate backups`"
                        .into(),
                )
            }
            (Argument::Nothing, [word, ..]) => wrong(format!(
                "unexpected argument `{word}`; for the arguments of `quorate {name}`, run `quorate help {name}`"
            )),
            (Argument::Hosts { required: true, .. }, []) if shape.limit.is_empty() => {
                wrong(format!("no host given: {usage}"))
            }
            (Argument::Value { variable, what, .. }, [])
                if !shape.extra_vars.iter().any(|set| set.contains(variable) || set.starts_with('@')) =>
            {
                let list = || with_inventory(shape, super::backups::restore_commands).unwrap_or_default();
                let there = if *what == "FILE" { list() } else { Vec::new() };
                let heading = if there.is_empty() { "" } else { "; saved backups, newest first:" };
                let there: String = there.iter().map(|command| format!("\n  {command}")).collect();
                wrong(format!("no {} given: {usage}{heading}{there}", what.to_lowercase()))
            }
            (_, []) => Ok(Vec::new()),
            (Argument::Hosts { .. }, _) => {
                Ok(vec!["-l".into(), given.iter().map(|host| host.as_str()).collect::<Vec<_>>().join(",")])
            }
            (Argument::Value { variable: name @ "etcd_settings", .. }, _) => {
                let all = given.iter().map(|word| word.as_str()).collect::<Vec<_>>().join(",");
                quorate_planner::setting::Setting::parse_all(&all).map_err(CommandError::usage)?;
                Ok(variable(name, &all))
            }
            (Argument::Value { variable: name @ "etcd_version", .. }, [value]) => {
                Ok(variable(name, value.trim_start_matches('v')))
            }
            (Argument::Value { variable: name, .. }, [value]) if store::remote(value).is_some() => {
                let file = with_inventory(shape, |session| session.local_file(value))?;
                Ok(variable(name, &file.to_string_lossy()))
            }
            (Argument::Value { variable: name, .. }, [value]) => Ok(variable(name, value)),
            (Argument::Value { .. }, [_, word, ..]) => {
                wrong(format!("unexpected argument `{word}`: `quorate {name}` takes only one value"))
            }
            (Argument::FromTo, [from, to]) => {
                Ok([variable("etcd_from", from), variable("etcd_to", to)].concat())
            }
            (Argument::FromTo, _) => wrong(format!("expected two hosts or none: {usage}")),
        }
    }
}

impl Argument {
    fn usage(&self) -> String {
        match self {
            Argument::Nothing => String::new(),
            Argument::Hosts { required: true, .. } => " HOST".into(),
            Argument::Hosts { required: false, .. } => " [HOST]".into(),
            Argument::Value { what, .. } => format!(" {what}"),
            Argument::FromTo => " [OLD NEW]".into(),
        }
    }

    /// The playbook to run if the argument is given.
    fn playbook(&self, usual: &'static str) -> &'static str {
        if matches!(self, Argument::FromTo) { "etcd-migrate.yml" } else { usual }
    }
}

impl Flag {
    fn arg(&self) -> Arg {
        let arg = Arg::new(self.name).long(self.name).help(self.help);
        match self.effect {
            Effect::Sets(_) | Effect::Runs(_) | Effect::Confirms(_) => arg.action(ArgAction::SetTrue),
            Effect::Direct => arg.value_name("HOST"),
            Effect::Hosts(_) => arg.value_name("HOST").action(ArgAction::Append),
            Effect::Value { what, convert, .. } => arg.value_name(what).value_parser(convert),
        }
    }

    /// The options `-e` for this flag; none if it is not on the command line.
    fn words(
        &self,
        matches: &ArgMatches,
        cluster: impl FnOnce() -> Result<String, CommandError>,
    ) -> Result<Vec<String>, CommandError> {
        if matches.value_source(self.name) != Some(clap::parser::ValueSource::CommandLine) {
            return Ok(Vec::new());
        }
        let values = || {
            let values = matches.get_many::<String>(self.name).into_iter().flatten();
            values.map(String::as_str).collect::<Vec<_>>().join(",")
        };
        Ok(match self.effect {
            Effect::Sets(settings) => vec!["-e".into(), settings.into()],
            Effect::Runs(_) => Vec::new(),
            Effect::Direct => return Err(CommandError::usage(format!("write --{} in full", self.name))),
            Effect::Confirms(name) => variable(name, &cluster()?),
            Effect::Hosts(name) | Effect::Value { variable: name, .. } => variable(name, &values()),
        })
    }
}

/// The option `-e` that sets a variable to exactly this text, which is never taken for a template.
fn variable(name: &str, value: &str) -> Vec<String> {
    let is_plain = value.chars().all(|c| c.is_ascii_alphanumeric() || "_-./:,@+".contains(c));
    let set = if is_plain { format!("{name}={value}") } else { format!("{{{name}: {}}}", literal(value)) };
    vec!["-e".into(), set]
}

/// Text as a YAML scalar that is not a template.
fn literal(text: &str) -> String {
    let escape = |c: char| match c {
        ' '..='~' if !matches!(c, '"' | '\\') => c.to_string(),
        _ => format!("\\U{:08x}", u32::from(c)),
    };
    format!("!unsafe \"{}\"", text.chars().map(escape).collect::<String>())
}

/// The option `-e` with the arguments for the runs of the timer: `words`, and what this run needs to connect. The
/// user's own `-e` are left out: they may have secrets, and every user can read a unit.
fn timer_arguments(mut words: Vec<String>, shape: &CommonArgs) -> Vec<String> {
    let mut add = |option: &str, value: &dyn std::fmt::Display| words.push(format!("--{option}={value}"));
    shape.limit.iter().for_each(|hosts| add("limit", hosts));
    shape.vault_id.iter().for_each(|id| add("vault-id", id));
    shape.vault_password_file.iter().for_each(|file| add("vault-password-file", file));
    shape.user.iter().for_each(|user| add("user", user));
    shape.private_key.iter().for_each(|file| add("private-key", &file.display()));
    shape.become_password_file.iter().for_each(|file| add("become-password-file", &file.display()));
    if words.is_empty() {
        return words;
    }
    let words: Vec<String> = words.iter().map(|word| literal(word)).collect();
    vec!["-e".into(), format!("{{etcd_backup_arguments: [{}]}}", words.join(", "))]
}

/// The name of the cluster that a run works on. With several, `--yes` could confirm more than the user means.
fn only_cluster(shape: &CommonArgs) -> Result<String, CommandError> {
    with_inventory(shape, |session| Ok(session.cluster()?.cluster.name().to_owned()))
}

/// Reads the inventory before the run does. No host is connected to, so the passwords for hosts are not asked for.
fn with_inventory<T>(
    shape: &CommonArgs,
    work: impl FnOnce(&store::Session) -> Result<T, CommandError>,
) -> Result<T, CommandError> {
    let shape = CommonArgs { ask_pass: false, ask_become_pass: false, ..shape.clone() };
    store::with_session(&shape, async |session| work(session))
}

/// Tells the user if the project in the working directory has older playbooks and roles than the program.
pub(super) fn print_update_note() {
    if let Some(note) =
        find_playbook(Path::new("."), "etcd.yml").and_then(|playbook| init::update_note(&playbook))
    {
        display::err(&note);
    }
}

/// The path of a playbook in `playbooks/` below a folder, or in the folder itself.
pub(crate) fn find_playbook(dir: &Path, playbook: &str) -> Option<PathBuf> {
    let places = [dir.join("playbooks").join(playbook), dir.join(playbook)];
    places
        .into_iter()
        .find(|path| path.is_file())
        .map(|path| path.strip_prefix(".").map_or(path.clone(), Into::into))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn split(line: &str) -> Vec<String> {
        line.split(' ').map(str::to_owned).collect()
    }

    /// Tests run in the top folder, which has the playbooks.
    #[test]
    fn arguments_and_flags_become_options_of_play() {
        for (typed, meant) in [
            ("replace h2 -C --discard-data", "replace.yml -l h2 -e etcd_replace_intact=true -C"),
            ("replace h2 --di", "replace.yml -l h2 --diff"),
            ("upgrade v3.5.9", "upgrade.yml -e etcd_version=3.5.9"),
            ("restart h1 -i prod.yml h2", "restart.yml -l h1,h2 -i prod.yml"),
            ("remove -l h2", "rm.yml -l h2"),
            ("restore -i prod.yml -- -x.db", "restore.yml -e etcd_snapshot=-x.db -i prod.yml"),
            ("recover --fenced h1 -v --fenced=h2", "recover.yml -e etcd_fenced=h1,h2 -v"),
            ("renew -e etcd_cert=ca", "cert.yml -e etcd_cert=renew -e etcd_cert=ca"),
            ("move a b", "migrate.yml -e etcd_from=a -e etcd_to=b"),
            ("move", "move.yml"),
            ("defrag --clear-alarm", "alarm.yml"),
            ("sync -v --clients", "clients.yml -v"),
            ("backup --every 1h", "timer.yml -e etcd_backup_schedule=hourly"),
        ] {
            let words = expanded(play::command, &split(typed)).unwrap().unwrap();
            assert_eq!(words.join(" "), format!("playbooks/etcd-{meant}"));
        }
    }

    #[test]
    fn confirmations_are_flags_unless_they_must_name_a_cluster() {
        let again = |typed, confirm, one| confirmed(&split(typed), confirm, one).join(" ");
        assert_eq!(
            again("recover", "etcd_recover=a etcd_fenced=h1,h2", true),
            "recover --yes --fenced h1,h2"
        );
        assert_eq!(again("restore -- -f", "etcd_restore=a", false), "restore -e etcd_restore=a -- -f");
    }
}
