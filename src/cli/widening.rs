//! Finds the mistakes in a command line that make a run reach further than it was meant to.
//!
//! In: the options, the project and its playbooks. Out: a sentence for each mistake, with its cure.
//!
//! **Invariant:** nothing is refused or printed here, since scripts rely on such runs. The guard refuses a run with one of
//! these mistakes only if it would purge a running member.
//!
//! Not here: names that do not exist, which stop every run (`unknown_names`).

mod expressions;

use super::common::{self, CommonArgs, Project};
use super::project;
use super::unknown_names::is_of_a_tool;
use quorate_run::Playbook;
use quorate_system::shlex::quote;
use quorate_vars::shipped;
use std::path::{Path, PathBuf};

/// Records the mistakes for the guard. `tags` are the values of `-t`, as they were typed.
pub(super) fn record(project: &Project, books: &[Playbook], tags: &[String], flags: &CommonArgs) {
    if project.shared.options.lenient {
        return;
    }

    let mut mistakes = Vec::new();
    if project.limit.as_ref().is_some_and(quorate_inventory::Limit::lacks_name) {
        mistakes.push("-l is empty, which selects every host: name the hosts, or leave -l out".to_owned());
    }
    if !tags.is_empty() && super::play::filter_words(tags).is_empty() {
        mistakes.push("-t is empty, which selects every task: name the tags, or leave -t out".to_owned());
    }
    for tag in super::play::filter_words(tags) {
        if project.shared.inventory().host_id(&tag).is_some() {
            mistakes.push(format!(
                "-t names the host {tag}, and limits nothing: did you mean -l {}?",
                quote(&tag)
            ));
        }
    }

    // Under Ansible's names, jobs get variables for many playbooks, so only etcd.yml has to read them all.
    let is_ours = books
        .iter()
        .flat_map(|book| &book.plays)
        .any(|play| shipped::contains(&play.file) && play.file.ends_with("etcd.yml"));
    let mut names = common::names(&project.shared.extra);
    names.retain(|name| (is_ours || !project.shared.options.ansible_mode) && !is_of_a_tool(name));
    names.retain(|name| !expressions::reads(project, books, name));
    if !names.is_empty() && books.iter().all(|book| is_operation(&book.path)) {
        let settings = super::schema::role_variables();
        names.retain(|name| !settings.contains(name));
    }
    mistakes.extend(names.iter().map(|name| unread_variable(name)));

    if flags.inventory.is_empty() {
        mistakes.extend(books.iter().filter_map(|book| other_project(project, &book.path)));
    }
    project.shared.widening_mistakes.set(mistakes).ok();
}

/// Whether it is the playbook of a command such as `restore`. Each variable of the roles is right there: the command reads some
/// itself, such as those for S3, and none was needed to keep the run small. `etcd.yml` purges whatever its tags and variables select.
pub(super) fn is_operation(playbook: &str) -> bool {
    let has_its_name =
        |path: &Path| shipped::playbooks().any(|name| name != "etcd.yml" && path.ends_with(name));
    super::play::locate(playbook, false)
        .is_ok_and(|path| has_its_name(&path) && quorate_inventory::is_for_quorate(&path))
}

fn unread_variable(name: &str) -> String {
    let whole = format!("etcd_{name}");
    if super::schema::role_variables().contains(&whole) {
        return format!(
            "-e sets `{name}`, which no expression of this playbook reads: did you mean `{whole}`?"
        );
    }
    format!("-e sets `{name}`, which no expression of this playbook reads: correct the name, or leave it out")
}

/// The mistake if a playbook takes another inventory in its own project than it does in this run.
fn other_project(project: &Project, playbook: &str) -> Option<String> {
    let path = Path::new(playbook);
    if !path.is_file() || shipped::contains(path) {
        return None;
    }

    let (home, own) = home_of(&quorate_playbook::whole_folder(path.parent()?))?;
    let here = std::env::current_dir().ok()?;
    let is_its_environment = project::is_environment(&here) && here.starts_with(&home);
    let used = real_paths(&project.shared.options.sources, &here);
    if used == own || home == here || is_its_environment {
        return None;
    }

    let options = |sources: &[PathBuf]| {
        let words = sources.iter().map(|source| format!("-i {}", quote(&source.to_string_lossy())));
        words.collect::<Vec<_>>().join(" ")
    };
    Some(format!(
        "{playbook} belongs to the project in {}, but the run has the inventory of another one: pass {} for the \
         playbook's hosts, or {} for those of this run",
        home.display(),
        options(&own),
        options(&used)
    ))
}

/// The project of the playbooks in a folder, with its inventory. Playbooks that several projects share have none.
fn home_of(folder: &Path) -> Option<(PathBuf, Vec<PathBuf>)> {
    let above = folder.parent().filter(|_| folder.ends_with("playbooks"));
    let candidates = [above.unwrap_or(folder).to_owned(), project::folder_of_playbooks(folder)];
    candidates.iter().filter_map(|home| home.canonicalize().ok()).find_map(|home| {
        let own = real_paths(&common::own_inventory(&home), &home);
        (!own.is_empty()).then_some((home, own))
    })
}

/// Those of the sources that exist, without links.
fn real_paths(sources: &[String], base: &Path) -> Vec<PathBuf> {
    sources.iter().filter_map(|source| base.join(source).canonicalize().ok()).collect()
}
