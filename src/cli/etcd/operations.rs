//! Short names for the operations of a cluster: `quorate replace HOST` runs `playbooks/etcd-replace.yml -l HOST`.
//!
//! In: a command line with the flags of an operation ([`table`]) and those of `quorate play` (or `quorate plan`), in
//! any order. Out: a playbook and the options for it, in which the flags of the operation are variables.

pub(crate) mod as_job;
mod table;

use super::{hosted, store};
use crate::cli::common::{CommonArgs, Subject};
use crate::cli::error::CommandError;
use crate::cli::{allow, outcome, plan, play, project};
use clap::{Arg, ArgAction, ArgMatches, Command, FromArgMatches as _};
use quorate_inventory::{Limit, split_pattern};
use std::path::Path;
pub(super) use table::duration;
use table::{Argument, Effect, Flag};
pub(crate) use table::{OPERATIONS, Operation};

/// The ID of the positional argument of `quorate play` and `quorate plan`, which an operation replaces with its own.
pub(super) const POSITIONAL: &str = "playbooks";

const TIMER: &str = "etcd-timer.yml";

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

/// The heading of the options with which all operations are scripted.
const CONTRACT_HEADING: &str = "Options of all operations";

/// Whether an operation is carried out, or only shown.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mode {
    Play,
    Plan,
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
    pub(crate) fn command(&self, base: Command) -> Command {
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
            " 10: nothing was changed yet, and the last line shows the command that continues."
        } else {
            ""
        };
        let examples: String = self.examples.iter().flat_map(|words| ["\n  quorate ", words]).collect();
        let command = base
            .name(self.title)
            .about(self.about)
            .override_usage(format!("{usage} [OPTIONS]"))
            .after_help(format!(
                "{}\n\n{}Exit status 6: the operation was refused.{pending}\n\nThe command runs the playbook {playbook}, and \
                 takes all options of `quorate play`; -v shows each task.\n\nExamples:{examples}",
                self.details,
                allow::described(self.risks)
            ))
            .mut_args(|arg| match arg.get_id().as_str() {
                POSITIONAL => positional.clone().action(ArgAction::Append),
                "allow" | "json" => arg.help_heading(CONTRACT_HEADING),
                "limit" if self.is_for_whole_cluster => arg
                    .value_name("GROUP")
                    .help("With several clusters: the group of the one to work on")
                    .help_heading("Common options"),
                id if SHOWN.contains(&id) => arg.help_heading("Common options"),
                _ => arg.hide(true),
            })
            .mut_arg("allow", |arg| arg.value_parser(allow::values(self.risks)).hide_possible_values(true).hide(self.risks.is_empty()));
        let mut command = command.next_help_heading(None).args(self.flags.iter().map(Flag::arg));

        let yes = Arg::new("yes").long("yes").action(ArgAction::SetTrue);
        for arg in
            [yes.help("Consent; this operation asks for none"), play::dry_run_option(), outcome::option()]
        {
            if !command.get_arguments().any(|known| known.get_id() == arg.get_id()) {
                command = command.arg(arg.help_heading(CONTRACT_HEADING));
            }
        }

        match self.without_project {
            None => command,
            Some(_) if self.has_pods => hosted::with_options(command),
            Some(_) => hosted::with_host_options(command),
        }
    }

    /// Runs it with the words after its name, and returns the exit status.
    pub(crate) fn run(&self, mode: Mode, rest: &[String]) -> u8 {
        outcome::printed(self.name, rest, || {
            outcome::note(|outcome| outcome.is_dry = mode == Mode::Plan);
            let on_one_member = if self.name == "set" { super::set::only(mode, rest) } else { None };
            on_one_member.unwrap_or_else(|| self.run_playbook(mode, rest))
        })
    }

    fn run_playbook(&self, mode: Mode, rest: &[String]) -> u8 {
        let base = if mode == Mode::Plan { plan::command() } else { play::command() };
        crate::cli::run(self.parse(base, rest), |matches| {
            let act = |mut shape| {
                let playbook = self.apply(&matches, &mut shape)?;
                match mode {
                    Mode::Play => {
                        play::operation(&matches, playbook, shape, &[&[self.name.to_owned()], rest].concat())
                    }
                    Mode::Plan => plan::operation(&matches, playbook, shape),
                }
            };

            let mut shape = CommonArgs::from_arg_matches(&matches).map_err(CommandError::usage)?;
            shape.subject =
                if self.without_project.is_some() { Subject::Cluster } else { Subject::ClusterOfProject };
            let is_real = mode == Mode::Play && !shape.check;
            let result = match self.without_project {
                Some(purpose) => hosted::run(&matches, shape, purpose, is_real, act),
                None => act(shape),
            };

            if self.name == "set" {
                let typed: Vec<String> =
                    matches.get_many(POSITIONAL).into_iter().flatten().cloned().collect();
                return Ok(super::set::exit_status(&typed, result));
            }
            result
        })
    }

    fn parse(&self, base: Command, rest: &[String]) -> Result<ArgMatches, u8> {
        crate::cli::refuse_force(&base, rest)?;
        if self.name == "backup" && rest.iter().any(|word| word.starts_with("--encrypt")) {
            let cure = "there is no option `--encrypt`: `quorate backup --passphrase-file FILE` encrypts the snapshot";
            return Err(CommandError::usage(cure).report(false));
        }
        crate::cli::parse_exactly(self.command(base), self.title, rest, false)
    }

    /// Adds the hosts and variables of its arguments and flags to `shape`, and returns the path of the playbook.
    fn apply(&self, matches: &ArgMatches, shape: &mut CommonArgs) -> Result<String, CommandError> {
        let given: Vec<&str> =
            matches.get_many::<String>(POSITIONAL).into_iter().flatten().map(String::as_str).collect();
        self.refuse_empty(matches, &given, shape)?;
        let mut variables = self.variables_of_argument(&given, shape)?;
        variables.extend(self.sets.iter().copied().map(str::to_owned));

        let playbook = self.playbook_for(matches, &given);
        let path = project::operation_playbook(playbook, &shape.inventory)?;

        let mut for_timer = Vec::new();
        for flag in self.flags {
            let Some(set) = flag.variables(matches, || only_cluster(shape))? else { continue };
            if playbook == TIMER && flag.name != "every" {
                for_timer.extend(["-e".to_owned(), set]);
            } else {
                variables.push(set);
            }
        }
        if playbook == TIMER {
            variables.extend(timer_arguments(for_timer, shape));
        }

        // The user's own come last, so that `-e` overrides a flag.
        shape.extra_vars.splice(0..0, variables);
        if matches!(self.argument, Argument::Hosts { .. }) && !given.is_empty() {
            shape.limit.insert(0, given.join(","));
        }
        Ok(path.display().to_string())
    }

    /// An empty value, as from an unset variable of a script, would select all hosts, or turn a setting of the inventory off.
    fn refuse_empty(
        &self,
        matches: &ArgMatches,
        given: &[&str],
        shape: &CommonArgs,
    ) -> Result<(), CommandError> {
        let empty = |what: &str, cure: &str| Err(CommandError::usage(format!("{what} is empty: {cure}")));
        // `@FILE` may be a pipe, which only the run may read
        let is_pipe =
            |pattern: &String| pattern.strip_prefix('@').is_some_and(|file| !Path::new(file).is_file());
        let names_nothing = |hosts: &str| {
            !split_pattern(hosts).iter().any(is_pipe)
                && Limit::parse(hosts).is_ok_and(|limit| limit.lacks_name())
        };
        let is_blank = |word: &str| word.trim().is_empty();

        let has_hosts = matches!(self.argument, Argument::Hosts { .. });
        if given.iter().any(|word| if has_hosts { names_nothing(word) } else { is_blank(word) }) {
            return empty(
                "an argument",
                &format!("expected `quorate {}{}`", self.name, self.argument.usage()),
            );
        }
        // a snapshot too many harms nobody, but a missing one does
        if self.name != "backup" && shape.limit.iter().any(|hosts| names_nothing(hosts)) {
            return empty("-l", "name the hosts, or leave it out");
        }
        for flag in self.flags {
            if matches.get_raw(flag.name).into_iter().flatten().any(|word| is_blank(&word.to_string_lossy()))
            {
                return empty(&format!("--{}", flag.name), "give it a value, or leave it out");
            }
        }
        Ok(())
    }

    fn playbook_for(&self, matches: &ArgMatches, given: &[&str]) -> &'static str {
        let of_flag = self.flags.iter().rev().find_map(|flag| match flag.effect {
            Effect::Runs(other) if matches.get_flag(flag.name) => Some(other),
            _ => None,
        });
        match of_flag {
            Some(other) => other,
            None if matches.try_contains_id("every").unwrap_or(false) => TIMER,
            None if given.is_empty() => self.playbook,
            None => self.argument.playbook(self.playbook),
        }
    }

    /// Checks the positional arguments, and returns the variables that they set.
    fn variables_of_argument(&self, given: &[&str], shape: &CommonArgs) -> Result<Vec<String>, CommandError> {
        let name = self.name;
        let usage = format!("`quorate {name}{}`", self.argument.usage());
        let wrong = |text: String| Err(CommandError::usage(text));
        match (&self.argument, given) {
            (Argument::Nothing, [word]) if name == "backup" && matches!(*word, "list" | "ls") => wrong(
                "`quorate backup` saves a new backup; to list the saved ones, run `quorate backups`".into(),
            ),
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
            (_, []) | (Argument::Hosts { .. }, _) => Ok(Vec::new()),
            (Argument::Value { variable: name @ "etcd_settings", .. }, _) => {
                let all = given.join(",");
                quorate_planner::setting::Setting::parse_all(&all).map_err(CommandError::usage)?;
                Ok(vec![variable(name, &all)])
            }
            (Argument::Value { variable: name @ "etcd_version", .. }, [value]) => {
                Ok(vec![variable(name, value.trim_start_matches('v'))])
            }
            (Argument::Value { variable: name, .. }, [value]) if store::remote(value).is_some() => {
                let file = with_inventory(shape, |session| session.local_file(value))?;
                Ok(vec![variable(name, &file.to_string_lossy())])
            }
            (Argument::Value { variable: name, .. }, [value]) => Ok(vec![variable(name, value)]),
            (Argument::Value { .. }, [_, word, ..]) => {
                wrong(format!("unexpected argument `{word}`: `quorate {name}` takes only one value"))
            }
            (Argument::FromTo, [from, to]) => Ok(vec![variable("etcd_from", from), variable("etcd_to", to)]),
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

    /// The value of `-e` for this flag; `None` if it is not on the command line.
    fn variables(
        &self,
        matches: &ArgMatches,
        cluster: impl FnOnce() -> Result<String, CommandError>,
    ) -> Result<Option<String>, CommandError> {
        if matches.value_source(self.name) != Some(clap::parser::ValueSource::CommandLine) {
            return Ok(None);
        }
        let values = || {
            let values = matches.get_many::<String>(self.name).into_iter().flatten();
            values.map(String::as_str).collect::<Vec<_>>().join(",")
        };
        Ok(match self.effect {
            Effect::Sets(settings) => Some(settings.into()),
            Effect::Runs(_) | Effect::Direct => None,
            Effect::Confirms(name) => Some(variable(name, &cluster()?)),
            Effect::Hosts(name) | Effect::Value { variable: name, .. } => Some(variable(name, &values())),
        })
    }
}

/// The value of `-e` that sets a variable to exactly this text, which is never taken for a template.
fn variable(name: &str, value: &str) -> String {
    let is_plain = value.chars().all(|c| c.is_ascii_alphanumeric() || "_-./:,@+".contains(c));
    if is_plain { format!("{name}={value}") } else { format!("{{{name}: {}}}", literal(value)) }
}

/// Text as a YAML scalar that is not a template.
fn literal(text: &str) -> String {
    let escape = |c: char| match c {
        ' '..='~' if !matches!(c, '"' | '\\') => c.to_string(),
        _ => format!("\\U{:08x}", u32::from(c)),
    };
    format!("!unsafe \"{}\"", text.chars().map(escape).collect::<String>())
}

/// The value of `-e` with the arguments for the runs of the timer: `words`, and what this run needs to connect. The
/// user's own `-e` are left out: they may have secrets, and every user can read a unit.
fn timer_arguments(mut words: Vec<String>, shape: &CommonArgs) -> Option<String> {
    let mut add = |option: &str, value: &dyn std::fmt::Display| words.push(format!("--{option}={value}"));
    shape.limit.iter().for_each(|hosts| add("limit", hosts));
    shape.vault_id.iter().for_each(|id| add("vault-id", id));
    shape.vault_password_file.iter().for_each(|file| add("vault-password-file", file));
    shape.user.iter().for_each(|user| add("user", user));
    shape.private_key.iter().for_each(|file| add("private-key", &file.display()));
    shape.become_password_file.iter().for_each(|file| add("become-password-file", &file.display()));
    if words.is_empty() {
        return None;
    }
    let words: Vec<String> = words.iter().map(|word| literal(word)).collect();
    Some(format!("{{etcd_backup_arguments: [{}]}}", words.join(", ")))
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

/// Whether an operation runs the playbook of this name.
pub(crate) fn has_playbook(name: &str) -> bool {
    let is_run = |flag: &Flag| matches!(flag.effect, Effect::Runs(playbook) if playbook == name);
    OPERATIONS.iter().any(|operation| operation.playbook == name || operation.flags.iter().any(is_run))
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
            ("replace h2 --yes --allow degraded", "replace.yml -l h2 -e etcd_allow_degraded=true"),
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
            let words = split(typed);
            let operation = OPERATIONS.iter().find(|operation| operation.name == words[0]).unwrap();
            let matches = operation.parse(play::command(), &words[1..]).unwrap();
            let mut shape = CommonArgs::from_arg_matches(&matches).unwrap();
            let playbook = operation.apply(&matches, &mut shape).unwrap();

            let meant = play::command().get_matches_from(split(&format!("play playbooks/etcd-{meant}")));
            assert_eq!(Some(&playbook), meant.get_one(POSITIONAL));
            assert_eq!(format!("{shape:?}"), format!("{:?}", CommonArgs::from_arg_matches(&meant).unwrap()));
        }
    }

    #[test]
    fn examples_are_accepted() {
        for (operation, example) in
            OPERATIONS.iter().flat_map(|it| it.examples.iter().map(move |line| (it, line)))
        {
            let words = split(example);
            assert!(
                words[0] == operation.name && operation.parse(play::command(), &words[1..]).is_ok(),
                "{example}"
            );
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
