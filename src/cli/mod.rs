//! The commands, one file each. Here: exit statuses, the parsing of arguments, and the choice of the command.

pub mod adhoc;
mod allow;
pub(crate) mod check;
mod command;
pub mod common;
mod completions;
mod config;
mod doc;
mod effects;
pub(crate) mod error;
mod etcd;
mod explain;
mod galaxy;
mod graph;
mod help;
mod history;
pub mod inventory;
pub mod lab;
mod lsp;
mod man;
mod outcome;
pub(crate) mod plan;
pub mod play;
pub(crate) mod project;
mod reachable;
mod refusal;
mod schema;
mod shell_user;
pub(crate) mod short;
mod suggestions;
pub(crate) mod units;
mod unknown_names;
mod vault;
pub(crate) mod waiting;
mod widening;

use command::commands;
use error::CommandError;
use quorate_playbook::settings::Settings;
use quorate_playbook::settings::release::Release;
use std::process::ExitCode;

/// Exit statuses of Quorate's own commands. Commands that are called by Ansible's names have Ansible's.
pub mod status {
    /// Success.
    pub const DONE: u8 = 0;
    /// The command could not start, because of a file, the inventory or the configuration.
    pub const CANNOT_START: u8 = 1;
    /// A host failed.
    pub const FAILED: u8 = 2;
    /// The playbook does not compile.
    pub const DOES_NOT_COMPILE: u8 = 3;
    /// A host was unreachable, and none failed.
    pub const UNREACHABLE: u8 = 4;
    /// The command line is wrong.
    pub const USAGE: u8 = 5;
    /// The command was refused before it changed anything, or the guard has refused a task.
    pub const REFUSED: u8 = 6;
    /// The plan is out of date, or another run holds the lock.
    pub const OUT_OF_DATE: u8 = 7;
    /// The run failed, and its changes were rolled back.
    pub const ROLLED_BACK: u8 = 8;
    /// Changes are pending (`plan --exit-code`).
    pub const CHANGES_PENDING: u8 = 10;
    /// Interrupted.
    pub const INTERRUPTED: u8 = 99;
    /// A bug in Quorate.
    pub const BUG: u8 = 250;
}

/// Prints a message of clap, and returns the exit status: 0 for help, which goes to standard output, and the status of
/// wrong usage for an error, which goes to standard error.
fn usage(error: &clap::Error, ansible: bool) -> u8 {
    if error.use_stderr() {
        // it quotes the wrong value
        let text = quorate_playbook::secrets::without_passwords(&error.render().to_string()).into_owned();
        quorate_report::display::err(text.trim_end());
        outcome::note_finding(&text);
        // argparse ends with 2, Quorate's own commands with 5
        if ansible { 2 } else { status::USAGE }
    } else {
        quorate_report::display::out(error.render().to_string().trim_end());
        status::DONE
    }
}

/// Options of runs that read-only commands accept and hide, so that the command line of a run works for them, too.
pub(crate) const RUN_OPTIONS: [&str; 18] = [
    "allow",
    "check",
    "diff",
    "report",
    "events",
    "junit",
    "plain",
    "forks",
    "flush_cache",
    "override_guard",
    "timeout",
    "private_key",
    "ssh_common_args",
    "ssh_extra_args",
    "ask_pass",
    "connection_password_file",
    "ask_become_pass",
    "become_password_file",
];

/// Options that make a run write files.
pub(crate) const REPORT_OPTIONS: [&str; 3] = ["report", "events", "junit"];

/// Hides options from the help of a command.
pub(crate) fn hide_options(command: clap::Command, options: &[&str]) -> clap::Command {
    options.iter().fold(command, |command, id| command.mut_arg(*id, |arg| arg.hide(true)))
}

/// As [`parsed`], with a changed definition of the command. If one of the `refused` options is set, prints an error.
pub(crate) fn parsed_with<A: clap::FromArgMatches>(
    command: clap::Command,
    args: &[String],
    refused: &[&str],
) -> Result<A, u8> {
    let words = short::expand_options(&command, args);
    parsed_exactly(command, &words, refused)
}

/// The same for a command that changes a cluster, whose options must have their full names.
pub(crate) fn parsed_exactly<A: clap::FromArgMatches>(
    command: clap::Command,
    args: &[String],
    refused: &[&str],
) -> Result<A, u8> {
    let name = command.get_name().to_owned();
    let matches = parse_exactly(command, &name, args, false)?;
    if let Some(id) = refused.iter().find(|id| matches.contains_id(id)) {
        return Err(CommandError::usage(format!("`{name}` runs nothing, so it has no --{id}")).report(false));
    }
    A::from_arg_matches(&matches).map_err(|error| usage(&error, false))
}

/// Parses the arguments of a read-only command. Options that make a run write files are refused.
pub(crate) fn parsed_read_only<A: clap::FromArgMatches>(
    command: clap::Command,
    args: &[String],
) -> Result<A, u8> {
    parsed_with(command, args, &REPORT_OPTIONS)
}

/// Parses the arguments of a command. If there is nothing to run, because they are wrong or ask for help, prints the
/// message and returns the exit status. As in Ansible, an option may be repeated, and its last value counts.
pub(crate) fn parsed<A: clap::Parser>(name: &str, args: &[String], ansible: bool) -> Result<A, u8> {
    // several `-l` add up, except under Ansible's names
    let last_limit = |arg: clap::Arg| {
        if ansible && arg.get_id() == "limit" { arg.action(clap::ArgAction::Set) } else { arg }
    };
    let command = A::command().args_override_self(true).mut_args(last_limit);
    let matches = parse_words(command, name, args, ansible)?;
    A::from_arg_matches(&matches).map_err(|error| usage(&error, ansible))
}

/// Parses a command line. Names of options may be shortened.
pub(crate) fn parse_words(
    command: clap::Command,
    name: &str,
    args: &[String],
    ansible: bool,
) -> Result<clap::ArgMatches, u8> {
    if !ansible {
        refuse_force(&command, args)?;
    }
    let words = short::expand_options(&command, args);
    parse_exactly(command, name, &words, ansible)
}

/// Users type `--force` to overrule a refusal. It must not be taken for `--force-handlers`.
pub(crate) fn refuse_force(command: &clap::Command, args: &[String]) -> Result<(), u8> {
    if short::has(args, "--force") && command.get_arguments().any(|arg| arg.get_id() == "force_handlers") {
        let cure = "there is no option `--force`: a refusal names the risk that `--allow WHAT` accepts, and \
                    `--force-handlers` runs handlers after a failure";
        return Err(CommandError::usage(cure).report(false));
    }
    Ok(())
}

/// Parses a command line whose options have their full names. A flag may be repeated, as by a script that adds `--json` to advice.
pub(crate) fn parse_exactly(
    command: clap::Command,
    name: &str,
    args: &[String],
    ansible: bool,
) -> Result<clap::ArgMatches, u8> {
    let has_risks = command.get_arguments().any(|arg| arg.get_id() == "allow");
    let words =
        std::iter::once(name.to_owned()).chain(if has_risks { allow::expand(args) } else { args.to_vec() });
    let command = command.mut_args(|arg| match (arg.get_action(), arg.get_id().clone()) {
        (clap::ArgAction::SetTrue, id) => arg.overrides_with(id),
        _ => arg,
    });
    command.try_get_matches_from(words).map_err(|error| {
        let status = usage(&error, ansible);
        if name == "quorate run"
            && let Some(clap::error::ContextValue::String(word)) =
                error.get(clap::error::ContextKind::InvalidArg)
            && !word.starts_with('-')
        {
            let word = quorate_connect::quote(word);
            quorate_report::display::err(&format!("pass a command with -a: quorate run PATTERN -a {word}"));
        }
        status
    })
}

/// The result of a successful command: an exit status, a text to print, or nothing.
pub(crate) trait CommandResult {
    /// Prints the text, if there is one, and returns the exit status.
    fn status(self) -> u8;
}

impl CommandResult for u8 {
    fn status(self) -> u8 {
        self
    }
}

impl CommandResult for () {
    fn status(self) -> u8 {
        status::DONE
    }
}

impl CommandResult for String {
    fn status(self) -> u8 {
        quorate_report::display::out(self.trim_end());
        status::DONE
    }
}

/// Prints the result or the error of a command, and returns its exit status.
pub(crate) fn finish(done: Result<impl CommandResult, CommandError>, ansible: bool) -> u8 {
    match done {
        Ok(done) => done.status(),
        Err(cannot) => cannot.report(ansible),
    }
}

/// Runs one of Quorate's own commands, unless parsing its arguments has failed, and returns its exit status.
pub(crate) fn run<A, D: CommandResult>(
    args: Result<A, u8>,
    act: impl FnOnce(A) -> Result<D, CommandError>,
) -> u8 {
    match args {
        Ok(args) => finish(act(args), false),
        Err(status) => status,
    }
}

/// Prints the version. Under Ansible's names, also prints the configuration file and the search paths, as Ansible does.
fn print_version(name: &str) -> u8 {
    let settings = std::env::current_dir()
        .ok()
        .and_then(|dir| Settings::load(&quorate_playbook::environment, &dir).ok());
    quorate_report::display::out(&match settings.filter(|_| name.starts_with("ansible")) {
        Some(settings) => common::about(name, &settings),
        None => version(name),
    });
    status::DONE
}

/// `NAME [core 2.19.14] (quorate VERSION) commit HASH`.
fn version(name: &str) -> String {
    let commit = crate::COMMIT.get().filter(|hash| !hash.is_empty());
    let commit = commit.map_or_default(|hash| format!(" commit {hash}"));
    format!("{} (quorate {}){commit}", core_version(name, None), env!("CARGO_PKG_VERSION"))
}

/// `NAME [core 2.19.14]`: the first line that Ansible's programs print for `--version`, with the release that the project names.
fn core_version(name: &str, release: Option<Release>) -> String {
    // ansible-lint refuses to start unless the patch level is that of the library that it imports.
    let followed = release.unwrap_or(Release::USUAL);
    let has_own_patch = followed != Release::of(followed.minor);
    let installed =
        quorate_vars::bridge::installed_release().filter(|it| it.minor == followed.minor && !has_own_patch);
    format!("{name} [core {}]", installed.unwrap_or(followed).full())
}

/// Runs the command line. If `args[0]` is the name of one of Ansible's programs, behaves as that program does.
pub fn main(args: Vec<String>) -> ExitCode {
    let called = args.first().map_or_default(|a| a.rsplit('/').next().unwrap_or(a).to_owned());
    let rest = args.get(1..).unwrap_or_default().to_vec();
    // an `async` job on the controller
    if rest.first().map(String::as_str) == Some(quorate_module::detached::FLAG) {
        return quorate_module::detached::main();
    }
    // completions in a shell, for all names of the program
    if rest.first().map(String::as_str) == Some("--quorate-complete") {
        return ExitCode::from(completions::answer(rest.get(1..).unwrap_or_default()));
    }
    // Ansible reads its settings before the arguments, and has a separate exit status for invalid settings
    if called.starts_with("ansible")
        && let Ok(dir) = std::env::current_dir()
        && let Err(error) = Settings::load(&quorate_playbook::environment, &dir)
    {
        return ExitCode::from(CommandError::usage(error).report(true));
    }
    let code = match called.as_str() {
        "ansible-playbook" => play::main(&rest, true),
        "ansible" => adhoc::main(&rest, true),
        "ansible-inventory" => inventory::main(&rest, true),
        "ansible-vault" => vault::main(&rest, true),
        "ansible-doc" => doc::main(&rest, true),
        "ansible-config" => config::main(&rest, true),
        "ansible-galaxy" => galaxy::main(&rest, true),
        "ansible-console" | "ansible-pull" => {
            quorate_report::display::err(&format!(
                "{called} is not supported; README.md lists the supported commands"
            ));
            status::CANNOT_START
        }
        _ => command::run(&rest),
    };
    ExitCode::from(code)
}

/// An I/O error as Python prints it.
fn errno(error: &std::io::Error, path: Option<&std::path::Path>) -> String {
    let text = error.to_string();
    let words = text.split(" (os error").next().unwrap_or_default();
    let about = path.map_or_else(String::new, |path| format!(": '{}'", path.display()));
    format!("[Errno {}] {words}{about}", error.raw_os_error().unwrap_or(0))
}
