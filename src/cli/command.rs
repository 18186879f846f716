//! Quorate's own commands: their names, their definitions, and the choice among them.

use super::etcd::operations::{Mode, OPERATIONS, Operation};
use super::etcd::{self, backups, doctor, du, etcdctl, hosted, import, init, patronictl, undo};
use super::{
    adhoc, check, completions, config, doc, explain, galaxy, graph, help, history, inventory, lab, lsp, man,
    plan, play, schema, short, status, suggestions, vault,
};

#[derive(Clone, Copy)]
pub(super) enum Command {
    Play,
    Run,
    Inventory,
    Vault,
    Doc,
    Config,
    Galaxy,
    Plan,
    Graph,
    Status,
    Doctor,
    Backups,
    Du,
    Undo,
    Etcdctl,
    Patronictl,
    History,
    Check,
    Init,
    Import,
    Lsp,
    Schema,
    Completions,
    Man,
    Explain,
    Lab,
    Help,
    Version,
    /// One that runs a shipped playbook.
    Operation(&'static Operation),
}

const NAMED: &[(&str, Command)] = &[
    ("play", Command::Play),
    ("run", Command::Run),
    ("inventory", Command::Inventory),
    ("vault", Command::Vault),
    ("doc", Command::Doc),
    ("config", Command::Config),
    ("galaxy", Command::Galaxy),
    ("plan", Command::Plan),
    ("graph", Command::Graph),
    ("status", Command::Status),
    ("doctor", Command::Doctor),
    ("backups", Command::Backups),
    ("du", Command::Du),
    ("undo", Command::Undo),
    ("etcdctl", Command::Etcdctl),
    ("patronictl", Command::Patronictl),
    ("history", Command::History),
    ("check", Command::Check),
    ("init", Command::Init),
    ("import", Command::Import),
    ("lsp", Command::Lsp),
    ("schema", Command::Schema),
    ("completions", Command::Completions),
    ("man", Command::Man),
    ("explain", Command::Explain),
    ("lab", Command::Lab),
    ("help", Command::Help),
    ("version", Command::Version),
];

impl Command {
    fn all() -> impl Iterator<Item = (&'static str, Self)> {
        NAMED
            .iter()
            .copied()
            .chain(OPERATIONS.iter().map(|operation| (operation.name, Self::Operation(operation))))
    }

    pub(super) fn named(word: &str) -> Option<Self> {
        Self::all().find(|(name, _)| *name == word).map(|(_, command)| command)
    }

    /// Its arguments and its help, if it has any.
    pub(super) fn definition(self) -> Option<clap::Command> {
        Some(match self {
            Self::Play => play::command(),
            Self::Run => adhoc::command(),
            Self::Inventory => inventory::command(),
            Self::Vault => vault::command(),
            Self::Doc => doc::command(),
            Self::Config => config::command(),
            Self::Galaxy => galaxy::command(),
            Self::Plan => plan::command(),
            Self::Graph => graph::command(),
            Self::Status => etcd::status::command(),
            Self::Doctor => doctor::command(),
            Self::Backups => backups::command(),
            Self::Du => du::command(),
            Self::Undo => undo::command(),
            Self::Etcdctl => etcdctl::command(),
            Self::Patronictl => patronictl::command(),
            Self::History => history::command(),
            Self::Check => check::command(),
            Self::Init => init::command(),
            Self::Import => import::command(),
            Self::Lsp => lsp::command(),
            Self::Schema => schema::command(),
            Self::Completions => completions::command(),
            Self::Man => man::command(),
            Self::Explain => explain::command(),
            Self::Lab => lab::command(),
            Self::Operation(operation) => operation.command(play::command()),
            Self::Help | Self::Version => return None,
        })
    }

    /// Runs it with the words after its name, and returns the exit status.
    fn run(self, rest: &[String]) -> u8 {
        match self {
            Self::Play => play::main(rest, false),
            Self::Run => adhoc::main(rest, false),
            Self::Inventory => inventory::main(rest, false),
            Self::Vault => vault::main(rest, false),
            Self::Doc => doc::main(rest, false),
            Self::Config => config::main(rest, false),
            Self::Galaxy => galaxy::main(rest, false),
            Self::Plan => run_plan(rest),
            Self::Graph => graph::main(rest),
            Self::Status => hosted::look(etcd::status::command(), rest, etcd::status::main),
            Self::Doctor => hosted::look(doctor::command(), rest, doctor::main),
            Self::Backups => hosted::look(backups::command(), rest, backups::main),
            Self::Du => hosted::look(du::command(), rest, du::main),
            Self::Undo => undo::run(Mode::Play, rest),
            Self::Etcdctl => etcdctl::main(rest),
            Self::Patronictl => hosted::look(patronictl::command(), rest, patronictl::main),
            Self::History => history::main(rest),
            Self::Check => check::main(rest),
            Self::Init => init::main(rest),
            Self::Import => import::main(rest),
            Self::Lsp => lsp::main(rest),
            Self::Schema => schema::main(rest),
            Self::Completions => completions::main(rest),
            Self::Man => man::main(rest),
            Self::Explain => explain::main(rest),
            Self::Lab => lab::main(rest),
            Self::Help => help::main(rest),
            Self::Version => super::finish(Ok(super::version("quorate")), false),
            Self::Operation(operation) => operation.run(Mode::Play, rest),
        }
    }
}

/// The definition of every command, for the reference, manual pages and completions.
pub(super) fn commands() -> Vec<(&'static str, clap::Command)> {
    // the text must not depend on the width of the terminal
    Command::all()
        .filter_map(|(name, command)| Some((name, command.definition()?.max_term_width(100))))
        .collect()
}

/// Runs a command line, whose options may come before the name of its command.
pub(super) fn run(words: &[String]) -> u8 {
    let Some((first, rest)) = words.split_first() else { return report_unknown(None) };
    if first.starts_with('-')
        && !rest.is_empty()
        && let Some(words) = short::name_first(&commands(), &play::command(), words)
    {
        return run(&words);
    }
    let command = Command::named(first);
    if matches!(command, Some(Command::Play | Command::Undo | Command::Operation(_)))
        && short::has(rest, "--dry-run")
    {
        let planned = if first == "play" { rest } else { words };
        return run_plan(&short::without(planned, "--dry-run"));
    }

    match (command, first.as_str()) {
        (Some(command), _) => command.run(rest),
        (None, "-h" | "--help") => Command::Help.run(&[]),
        (None, "-V" | "--version") => Command::Version.run(&[]),
        (None, word) => report_unknown(Some(word)),
    }
}

/// Runs `quorate plan`, for an operation or for playbooks.
fn run_plan(words: &[String]) -> u8 {
    let words = &short::without(words, "--dry-run");
    let operations = OPERATIONS.iter().map(|operation| (operation.name, operation.command(play::command())));
    let operations: Vec<_> = operations.chain([("undo", undo::command())]).collect();
    if let Some(words) = short::name_first(&operations, &plan::command(), words) {
        return match Command::named(&words[0]) {
            Some(Command::Operation(operation)) => operation.run(Mode::Plan, &words[1..]),
            _ => undo::run(Mode::Plan, &words[1..]),
        };
    }

    match words.first().filter(|word| !std::path::Path::new(word).exists()) {
        Some(word) if suggestions::commands_for(word).is_some() => report_unknown(Some(word)),
        _ => plan::main(words),
    }
}

/// Prints that a command does not exist, with suggestions, and returns the exit status.
pub(super) fn report_unknown(word: Option<&str>) -> u8 {
    if let Some((word, meant)) = word.and_then(|word| Some((word, suggestions::commands_for(word)?))) {
        quorate_report::display::err(&format!("error: `{word}` is not a command; these may help:\n{meant}"));
        return status::USAGE;
    }
    let near = word.and_then(|word| {
        let near = quorate_yaml::nearest(word, Command::all().map(|(name, _)| name));
        near.first().map(ToString::to_string)
    });
    quorate_report::display::err(&match (word, near) {
        (Some(word), Some(near)) => {
            format!(
                "error: `{word}` is not a command; did you mean `{near}`?\n`quorate help` lists all commands"
            )
        }
        (Some(word), None) => format!("error: `{word}` is not a command\n\n{}", help::HELP),
        (None, _) => help::HELP.to_owned(),
    });
    status::USAGE
}
