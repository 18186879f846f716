//! `./etcd.yml --help`: the usage at the top of one of Quorate's playbooks, and then the few options that go with it.
//!
//! Not here: the help of `quorate play` itself, which any other playbook gets.

use crate::cli::project;
use quorate_vars::shipped;
use std::path::Path;

/// The options that are shown. The others work, too.
const SHOWN: [&str; 10] = [
    "tags",
    "limit",
    "extra_vars",
    "inventory",
    "check",
    "diff",
    "verbose",
    "report",
    "user",
    "ask_become_pass",
];

/// The help, if these arguments ask for that of such a playbook.
pub(super) fn help(args: &[String]) -> Option<String> {
    if !args.iter().any(|word| word == "--help" || word == "-h") {
        return None;
    }
    let playbook = args.first()?;
    let text = source(Path::new(playbook))?;
    let comment = text.lines().skip(1).map_while(|line| line.strip_prefix('#'));
    let usage: Vec<&str> = comment.map(|line| line.strip_prefix(' ').unwrap_or(line)).collect();

    let is_shown = |arg: &clap::Arg| SHOWN.contains(&arg.get_id().as_str());
    let options = super::command()
        .mut_args(|arg| if is_shown(&arg) { arg.help_heading(None) } else { arg.hide(true) })
        .help_template("{options}")
        .render_help();
    Some(format!(
        "{}\n\nOptions:\n{}\n\n`quorate play --help` lists all options, and `quorate graph {playbook}` what each tag may change.",
        usage.join("\n").trim_matches('\n'),
        options.to_string().trim_end()
    ))
}

/// The text of the playbook that really runs: the usage in a file of `quorate init` may be that of an earlier release.
fn source(playbook: &Path) -> Option<String> {
    let name = shipped::playbooks().find(|name| playbook.ends_with(name))?;
    let real = if project::imports_namesake(playbook) {
        project::imported_playbook(&project::full_name(name), playbook.parent()?).ok()??
    } else {
        super::locate(playbook.to_str()?, false).ok()?
    };
    if !quorate_inventory::is_for_quorate(&real) {
        return None;
    }
    std::fs::read_to_string(real).ok()
}
