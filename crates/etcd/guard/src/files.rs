//! Tasks that may change the manifest or the data of a member.
//!
//! In: the commands of a script, or a module with its arguments; and the member's files. Out: deletions, and changes
//! that may end the member's process.
//!
//! **Invariant:** a command that names the manifest or the data counts as such a change, unless it is known to only
//! read them. The kubelet restarts a static pod whenever its manifest changes.
//!
//! Not here: commands that name the member's container ([`runtime`](super::runtime)).

use super::paths::{Pattern, ShellState};
use super::recognise::purges_server;
use super::shell::{DetectedAction, is_dry_run, is_server_package, removes};
use super::words::{SimpleCommand, base, has_option};
use quorate_system::glob::fnmatch;
use quorate_value::{Dict, Value, str_of};

/// Programs that do not change the files in their arguments, or not in a way that etcd notices. etcd's own tools do not
/// write to data that a member has open.
const READERS: &str = ": [ [[ test true false echo printf logger read for case cd pushd popd ls ll tree stat file \
    namei readlink realpath dirname basename du df findmnt mountpoint lsblk lsof lsattr getfacl getfattr cat tac head \
    tail less more nl wc cut tr sort uniq column grep egrep fgrep zgrep rg jq diff cmp comm strings od xxd hexdump \
    base64 cksum md5sum sha1sum sha256sum sha512sum b2sum mkdir touch sync restorecon semanage inotifywait pgrep ps \
    journalctl yamllint zip restic borg fio kubectl etcd etcdctl etcdutl etcd-dump-db etcd-dump-logs auger";

/// Modules that do not change the files in `path`, `dest` and the like, besides those that end in `_info` or `_facts`.
const READING_MODULES: &str = "stat slurp fetch find wait_for read_csv tempfile acl sefcontext xattr debug set_fact \
    add_host include_vars include_tasks include_role";

/// Debian's package of etcd deletes this directory when it is purged.
const OF_PACKAGE: &str = "/var/lib/etcd";

/// The parameters in which modules get the file that they change.
pub(super) const PATH_PARAMETERS: [&str; 4] = ["path", "dest", "destfile", "name"];

/// The files of a member on its host.
pub(super) struct MemberFiles {
    /// The directories that may have its data.
    pub(super) data: Vec<Pattern>,
    /// The manifest, if it should be a static pod.
    pub(super) manifest: Pattern,
    /// The inventory says that it is a static pod. Otherwise only the manifest's exact path counts.
    pub(super) is_static_pod: bool,
}

/// What a task does to a path.
enum Access {
    /// It deletes it, with everything below it.
    Remove(Pattern),
    /// It takes all that away, but its files still exist: it moves, unmounts or archives it.
    Move(Pattern),
    /// It may write to it. For a directory: to the files in it.
    Write(Pattern),
    /// It may write to anything below it.
    WriteBelow(Pattern),
}

impl MemberFiles {
    /// The effects of a script that begins in this directory.
    pub(super) fn of_commands(&self, commands: &[SimpleCommand], chdir: Option<&str>) -> Vec<DetectedAction> {
        let mut state = ShellState::in_directory(chdir);
        let (mut detected, mut piped) = (Vec::new(), Vec::new());
        for command in commands.iter().filter(|command| !command.is_text) {
            state.apply(command);
            if !command.is_piped {
                piped.clear();
            }
            let (program, words) = command.program();
            let mut accesses = self.accesses(&state, program, words);
            let outputs = command.outputs.iter().flat_map(|word| state.paths(word));
            accesses.extend(outputs.map(|path| self.overwritten(path)));
            if command.has_more_arguments && !is_reader(program, words) && program != "cp" {
                let access = match program {
                    "rm" => Access::Remove,
                    "mv" => Access::Move,
                    _ => Access::Write,
                };
                accesses.extend(piped.drain(..).filter(|path| self.is_own(path)).map(access));
            }
            piped.extend(self.printed(&state, program, words));
            detected.extend(accesses.iter().filter_map(|access| self.effect(access)));
        }
        detected
    }

    /// The effects of a module that does not run a command.
    pub(super) fn of_module(&self, module: &str, args: &Dict) -> Vec<DetectedAction> {
        let module = module.rsplit('.').next().unwrap_or(module);
        let reads = ["_info", "_facts"].iter().any(|end| module.ends_with(end))
            || module.starts_with("etcd_")
            || is_listed(READING_MODULES, module);
        let text = |name: &str| args.get(name).map_or_default(str_of);
        let paths = |names: &[&str]| -> Vec<Pattern> {
            let values = names.iter().filter_map(|name| args.get(name));
            let values = values.flat_map(|value| value.as_list().unwrap_or(std::slice::from_ref(value)));
            values.filter_map(Value::as_str).filter(|path| path.starts_with('/')).map(Pattern::new).collect()
        };
        let targets = || paths(&PATH_PARAMETERS).into_iter();
        let accesses: Vec<Access> = match (module, text("state").as_str()) {
            _ if reads => Vec::new(),
            _ if purges_server(module, args) => vec![Access::Remove(Pattern::new(OF_PACKAGE))],
            ("file", "absent") => targets().map(Access::Remove).collect(),
            ("mount", "absent" | "unmounted") => targets().map(Access::Move).collect(),
            // owner, mode and times are not part of a pod's definition
            ("file", "" | "file" | "directory" | "touch") | ("mount", _) => Vec::new(),
            ("archive", _) if args.get("remove").and_then(Value::to_bool_loose) == Some(true) => {
                paths(&["path"]).into_iter().map(Access::Move).collect()
            }
            ("archive", _) => Vec::new(),
            ("unarchive" | "git", _) => targets().map(Access::WriteBelow).collect(),
            ("copy" | "template" | "synchronize" | "get_url", _) => {
                let source = text("src") + &text("url");
                targets().flat_map(|target| self.copied(&source, &target)).collect()
            }
            _ => targets().map(Access::Write).collect(),
        };
        accesses.iter().filter_map(|access| self.effect(access)).collect()
    }

    fn accesses(&self, state: &ShellState, program: &str, words: &[String]) -> Vec<Access> {
        let paths = |word: &str| {
            let is_output = state.expand(word).iter().any(|text| text.contains("$("));
            state.paths(word).into_iter().filter(move |path| !is_output || self.is_own(path))
        };
        let named = || words.iter().flat_map(|word| paths(word));
        match program {
            _ if is_reader(program, words) => Vec::new(),
            "rm" | "unlink" | "shred" | "umount" => {
                let is_deep = program == "umount" || has_option(words, &['r', 'R'], "recursive");
                let is_file = |path: &Pattern| self.is_manifest(path) || self.is_in_data(path);
                named()
                    .filter(|path| is_deep || is_file(path))
                    .map(if program == "umount" { Access::Move } else { Access::Remove })
                    .collect()
            }
            "mv" | "cp" | "install" | "ln" | "rsync" | "scp" => {
                let (sources, target) = sources_and_target(program, words);
                let mut accesses = Vec::new();
                if program == "mv" || has_option(words, &[], "remove-source-files") {
                    accesses.extend(sources.iter().flat_map(|word| paths(word)).map(Access::Move));
                }
                // `host:path` is on another host
                for target in
                    target.filter(|word| !word.contains(':')).iter().flat_map(|word| state.paths(word))
                {
                    let sources = sources.iter().flat_map(|word| state.expand(word));
                    accesses.extend(sources.flat_map(|source| self.copied(&source, &target)));
                }
                accesses
            }
            "dd" => {
                let outputs = words.iter().filter_map(|word| word.strip_prefix("of="));
                outputs.flat_map(|word| state.paths(word)).map(|path| self.overwritten(path)).collect()
            }
            "truncate" => named().map(|path| self.overwritten(path)).collect(),
            "apt" | "apt-get" | "aptitude" | "dpkg" if is_purge_of_server(program, words) => {
                vec![Access::Remove(Pattern::new(OF_PACKAGE))]
            }
            "tar" | "unzip" if has_option(words, &['C', 'd'], "directory") => {
                named().map(Access::WriteBelow).collect()
            }
            "tar" | "unzip" => named().chain(state.paths(".")).map(Access::WriteBelow).collect(),
            "find" => {
                let found = self.printed(state, program, words).into_iter();
                found.map(if find_removes(words) { Access::Remove } else { Access::Write }).collect()
            }
            // scripts get the data directory as an argument for many purposes, and their code is checked by itself
            "sh" | "bash" if words.first().is_some_and(|word| word == "-c") => {
                named().filter(|path| self.is_manifest(path)).map(Access::Write).collect()
            }
            "chown" | "chgrp" | "chmod" => {
                named().filter(|path| self.is_data(path)).map(Access::Write).collect()
            }
            _ => named().map(Access::Write).collect(),
        }
    }

    /// A file of the data that gets another content is lost.
    fn overwritten(&self, path: Pattern) -> Access {
        if self.is_in_data(&path) { Access::Remove(path) } else { Access::Write(path) }
    }

    /// The paths that a command may print. For `find`, those of the member's files that it may find.
    fn printed(&self, state: &ShellState, program: &str, words: &[String]) -> Vec<Pattern> {
        let named = words.iter().take_while(|word| !is_find_action(word)).flat_map(|word| state.paths(word));
        if program != "find" {
            return named.collect();
        }
        let is_filter = |pair: &&[String]| matches!(pair[0].as_str(), "-name" | "-iname");
        let names: Vec<&str> = words.windows(2).filter(is_filter).map(|pair| pair[1].as_str()).collect();
        let is_open = names.is_empty() || words.iter().any(|word| matches!(word.as_str(), "!" | "-not"));
        let matches = |file: &Pattern| {
            is_open || file.parts().last().is_some_and(|name| names.iter().any(|it| fnmatch(name, it)))
        };
        let inside = ["member", "member/snap/db", "member/wal/0-0.wal"];
        let files = self.data.iter().flat_map(|data| inside.map(|name| data.join(name)));
        let roots: Vec<Pattern> = words
            .iter()
            .take_while(|word| !word.starts_with('-'))
            .flat_map(|word| state.paths(word))
            .collect();
        // a search of `/` or `/var` with other conditions than a name is about other files
        let is_selective = is_open && has_conditions(words);
        let is_searched = |file: &Pattern| {
            roots.iter().any(|root| root.contains(file) && (!is_selective || root.parts().len() > 1))
        };
        files
            .chain(self.is_static_pod.then(|| self.manifest.clone()))
            .filter(|file| is_searched(file) && matches(file))
            .collect()
    }

    /// What is written if `source` is copied to `target`, which may be a directory.
    fn copied(&self, source: &str, target: &Pattern) -> Vec<Access> {
        let name = base(source.trim_end_matches('/'));
        let mut accesses = vec![Access::Write(target.join(name))];
        if source.ends_with('/') || name == "." {
            accesses.push(Access::WriteBelow(target.clone()));
        } else if self.is_manifest(target) || self.is_in_data(target) {
            accesses.push(Access::Write(target.clone()));
        }
        accesses
    }

    fn effect(&self, access: &Access) -> Option<DetectedAction> {
        let manifest = || self.manifest.to_string();
        let holds_manifest = |path: &Pattern, levels: usize| {
            self.is_static_pod
                && path.contains(&self.manifest)
                && self.manifest.parts().len() - path.parts().len() <= levels
        };
        match access {
            Access::Remove(path) | Access::Move(path) => {
                let is_hit = |data: &&Pattern| path.contains(data) || self.is_in(path, data);
                let data = self.data.iter().find(is_hit).map(ToString::to_string);
                let has_manifest =
                    holds_manifest(path, usize::MAX) || self.is_manifest(path) && !is_copy(path);
                let keeps_files = matches!(access, Access::Move(_));
                let path = data.or_else(|| has_manifest.then(manifest))?;
                Some(DetectedAction { keeps_files, ..DetectedAction::path(&path) })
            }
            Access::Write(path) | Access::WriteBelow(path) => {
                let levels = if matches!(access, Access::Write(_)) { 1 } else { 2 };
                if self.is_manifest(path) || holds_manifest(path, levels) {
                    return Some(DetectedAction::possible_stop(&manifest(), true));
                }
                let data = self.data.first().filter(|_| self.is_data(path))?;
                Some(DetectedAction::possible_stop(&data.to_string(), false))
            }
        }
    }

    /// Whether it may be the manifest, or a copy beside it such as `etcd.yaml.bak`, which the kubelet reads, too.
    fn is_manifest(&self, path: &Pattern) -> bool {
        let (Some(name), Some([own])) = (self.manifest.parts().last(), path.below(&self.manifest.join("..")))
        else {
            return false;
        };
        *path == self.manifest
            || self.is_static_pod && (fnmatch(name, own) || own.starts_with('$') || own.starts_with(name))
    }

    /// Whether a command that searches this path is about the member: it is not merely a directory far above its files.
    fn is_own(&self, path: &Pattern) -> bool {
        self.is_data(path) || self.is_manifest(path) || *path == self.manifest.join("..")
    }

    /// Whether it may be the data directory, or etcd's files in it.
    fn is_data(&self, path: &Pattern) -> bool {
        self.data.iter().any(|data| path.below(data).is_some_and(<[String]>::is_empty))
            || self.is_in_data(path)
    }

    fn is_in_data(&self, path: &Pattern) -> bool {
        self.data.iter().any(|data| self.is_in(path, data))
    }

    /// Whether it may be the directory `member` or a part of it. Debian's package has it in the directory `default`.
    fn is_in(&self, path: &Pattern, data: &Pattern) -> bool {
        match path.below(data) {
            Some([first, rest @ ..]) if first == "default" => {
                rest.first().is_none_or(|it| fnmatch("member", it))
            }
            Some([first, ..]) => fnmatch("member", first),
            _ => false,
        }
    }
}

/// What a script deletes or moves away, whoever it belongs to. For `find`, these are the directories that it searches.
pub(super) fn removed_paths(commands: &[SimpleCommand], chdir: Option<&str>) -> Vec<Pattern> {
    let (mut state, mut removed) = (ShellState::in_directory(chdir), Vec::new());
    for command in commands.iter().filter(|command| !command.is_text) {
        state.apply(command);
        let (program, words) = command.program();
        let named = words.iter().map(String::as_str);
        let operands: Vec<&str> = match program {
            "rm" | "unlink" | "shred" => named.collect(),
            "mv" => sources_and_target(program, words).0,
            "find" if find_removes(words) => named.take_while(|word| !word.starts_with('-')).collect(),
            _ => continue,
        };
        removed.extend(operands.into_iter().flat_map(|word| state.paths(word)));
    }
    removed
}

fn is_purge_of_server(tool: &str, words: &[String]) -> bool {
    let purges = words.iter().any(|word| matches!(word.as_str(), "purge" | "autopurge" | "--purge" | "-P"));
    purges && removes(tool, words) && !is_dry_run(words) && words.iter().any(|word| is_server_package(word))
}

/// Whether `find` may pass over regular files.
fn has_conditions(words: &[String]) -> bool {
    let before_action = words.iter().enumerate().take_while(|(_, word)| !is_find_action(word));
    before_action.filter(|(_, word)| word.starts_with('-')).any(|(at, word)| match word.as_str() {
        "-mindepth" | "-depth" | "-print" => false,
        "-type" => words.get(at + 1).is_none_or(|kind| kind != "f"),
        _ => true,
    })
}

fn find_removes(words: &[String]) -> bool {
    let mut actions = words.iter().skip_while(|word| !is_find_action(word)).map(|word| base(word));
    actions.next() == Some("-delete") || matches!(actions.next(), Some("rm" | "mv"))
}

/// Whether a file has an ending such as `.yaml.bak`.
fn is_copy(path: &Pattern) -> bool {
    path.parts().last().is_some_and(|name| name.contains(".yaml.") || name.ends_with('~'))
}

fn is_listed(list: &str, name: &str) -> bool {
    list.split_whitespace().any(|listed| listed == name)
}

fn is_find_action(word: &str) -> bool {
    matches!(word, "-delete" | "-exec" | "-execdir" | "-ok")
}

fn is_reader(program: &str, words: &[String]) -> bool {
    let mut plain = words.iter().map(String::as_str).filter(|word| !word.starts_with('-'));
    match program {
        "sed" => !has_option(words, &['i'], "in-place"),
        "yq" => !has_option(words, &['i'], "inplace") && !has_option(words, &[], "in-place"),
        "awk" | "gawk" => !words.iter().any(|word| word == "inplace"),
        "tar" => {
            let extracts = has_option(words, &['x'], "extract")
                || words.first().is_some_and(|word| !word.starts_with('-') && word.contains('x'));
            !extracts && !has_option(words, &[], "remove-files")
        }
        "find" => words.iter().enumerate().filter(|(_, word)| is_find_action(word)).all(|(at, word)| {
            let inner = words.get(at + 1).map_or("", |word| base(word));
            word != "-delete" && inner != "find" && (inner == "cp" || is_reader(inner, &words[at + 1..]))
        }),
        "install" => has_option(words, &['d'], "directory"),
        // etcd's user keeps its access
        "chown" | "chgrp" => plain.next().is_some_and(|owner| owner.split([':', '.']).next() == Some("etcd")),
        "chmod" => plain.next().is_some_and(|mode| mode.trim_start_matches('0').starts_with(['7', 'g', 'o'])),
        _ => program.is_empty() || is_listed(READERS, program),
    }
}

/// The operands of `cp` and similar programs.
fn sources_and_target<'a>(program: &str, words: &'a [String]) -> (Vec<&'a str>, Option<&'a str>) {
    let (mut sources, mut target) = (Vec::new(), None);
    let mut words = words.iter().map(String::as_str);
    while let Some(word) = words.next() {
        match word {
            "-t" if program != "rsync" => target = words.next(),
            _ if word.starts_with('-') => target = word.strip_prefix("--target-directory=").or(target),
            _ => sources.push(word),
        }
    }
    let target = target.or_else(|| sources.pop());
    (sources, target)
}
