//! Refuses the options with which an operation would do a part of its work, or reach all hosts by mistake, and exit with 0.
//!
//! `etcd.yml` and `pgsql.yml` are no operations: their tags are made for such parts.

use crate::cli::common::Project;
use crate::cli::error::CommandError;
use quorate_run::Playbook;
use quorate_vars::shipped;

/// The name of the shipped playbook that a book consists of, also by an import, if it is that of an operation.
fn operation(book: &Playbook) -> Option<&'static str> {
    let name = shipped::playbooks().find(|name| std::path::Path::new(&book.path).ends_with(name));
    let is_shipped = !book.plays.is_empty() && book.plays.iter().all(|play| shipped::contains(&play.file));
    name.filter(|name| is_shipped && !["etcd.yml", "pgsql.yml"].contains(name))
}

/// Checks the options of a run, after `-l` has been read from its file or pipe. `tags` are those of `-t` and `--skip-tags`.
pub(in crate::cli) fn check(
    project: &Project,
    books: &[Playbook],
    (tags, skipped): (&[String], &[String]),
    start_at: Option<&str>,
) -> Result<(), CommandError> {
    for name in books.iter().filter_map(operation) {
        // a snapshot too many harms nobody, but a missing one does
        if name != "etcd-backup.yml"
            && project.limit.as_ref().is_some_and(quorate_inventory::Limit::lacks_name)
        {
            return Err(CommandError::usage("-l is empty: name the hosts, or leave it out"));
        }

        let only_shows = name == "etcd-sync.yml" && tags == ["etcd_diff"];
        let is_whole = tags.iter().all(|tag| tag == "all");
        let option = match () {
            () if !is_whole && !only_shows => "-t",
            () if !skipped.is_empty() => "--skip-tags",
            () if start_at.is_some() => "--start-at-task",
            () => continue,
        };
        return Err(CommandError::usage(format!(
            "an operation runs as a whole, so {name} takes no {option}: leave it out. Tags select tasks of etcd.yml and pgsql.yml"
        )));
    }
    Ok(())
}

/// Whether all of these playbooks have the names of operations. The tags in the settings are meant for other playbooks.
pub(super) fn are_operations(playbooks: &[String]) -> bool {
    let is_operation =
        |path: &String| !path.ends_with("pgsql.yml") && crate::cli::widening::is_operation(path);
    !playbooks.is_empty() && playbooks.iter().all(is_operation)
}
