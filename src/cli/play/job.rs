//! A built-in playbook as a job of ansible-runner or AWX: its advice names playbooks and variables, and its result is an artifact.
//!
//! Not here: what such a job refuses (`quorate_vars::job`).

use crate::cli::common::{self, Project};
use crate::cli::etcd::clusters;
use crate::cli::etcd::operations::as_job::JobUser;
use crate::cli::{outcome, status};
use indexmap::IndexMap;
use quorate_observe::context::cluster::{EtcdContext, text};
use quorate_operations::EtcdRun;
use quorate_report::{Recap, ShortView, display};
use quorate_run::Playbook;
use quorate_run::summary::OTHER_COMMAND;
use quorate_value::Value;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Whether a run is such a job.
pub(super) fn is_operation(project: &Project, books: &[Playbook]) -> bool {
    let mut plays = books.iter().flat_map(|book| &book.plays).peekable();
    common::is_under_runner(project)
        && project.shared.options.ansible_mode
        && plays.peek().is_some()
        && plays.all(|play| quorate_vars::shipped::contains(&play.file))
}

pub(super) fn reword_advice(project: &Project, run: &EtcdRun, view: &ShortView) {
    let context = clusters::context(run);
    let all = clusters::selected(project, &context, &[]).unwrap_or_default();
    let cluster = match &all[..] {
        [only] => only.cluster.name().to_owned(),
        _ => "CLUSTER".to_owned(),
    };
    quorate_planner::command::address(Arc::new(JobUser { cluster }));

    view.reword(with_lasting_places(project, run));
}

/// Makes a text name the snapshots as a later job finds them.
fn with_lasting_places(project: &Project, run: &EtcdRun) -> impl Fn(&str) -> String + use<> {
    let context = clusters::context(run);
    let all = clusters::selected(project, &context, &[]).unwrap_or_default();
    let places: Vec<_> = all.iter().flat_map(|one| lasting_places(&context, one)).collect();
    move |text| places.iter().fold(text.to_owned(), |text, (gone, lasting)| text.replace(gone, lasting))
}

/// The folders with snapshots that end with the job, each with the place where these snapshots stay.
fn lasting_places(context: &EtcdContext, of: &clusters::ConfiguredCluster) -> Vec<(String, String)> {
    let folder = &of.backups.folder;
    let Some(member) = of.cluster.spec.members.first().filter(|_| quorate_vars::job::is_transient(folder))
    else {
        return Vec::new();
    };

    let scope = context.scope(&member.host);
    let source = text(&scope, "etcd_snapshot").and_then(|name| Some(name.rsplit_once('/')?.0.to_owned()));
    let pair = |(gone, lasting): (PathBuf, Option<String>)| {
        let lasting = lasting.filter(|place| !place.is_empty())?;
        Some((format!("{}/", gone.display()), format!("{}/", lasting.trim_end_matches('/'))))
    };
    [(folder.join("fetched"), source), (folder.clone(), text(&scope, "etcd_backup_copy"))]
        .into_iter()
        .filter_map(pair)
        .collect()
}

/// Adds the artifact to the recap, and returns the status. A job that waits for a confirmation must not look green.
pub(super) fn end(project: &Project, run: &EtcdRun, recap: &mut Recap, code: u8, confirm: &[String]) -> u8 {
    let is_pending = code == status::DONE && !project.shared.options.check && !confirm.is_empty();
    for variables in confirm.iter().filter(|it| is_pending && *it != OTHER_COMMAND) {
        display::out(&format!("  run this job again with the variables {variables}"));
    }

    let mut snapshots = IndexMap::new();
    if code == status::DONE {
        outcome::note(|outcome| snapshots.clone_from(&outcome.snapshots));
    }
    let snapshots = for_later_jobs(run, recap, snapshots);
    outcome::note(|outcome| outcome.snapshots = snapshots);

    let code = if is_pending { status::CHANGES_PENDING } else { code };
    let mut document = outcome::take(code);
    outcome::reword(&mut document, &with_lasting_places(project, run));
    recap.artifacts.insert("quorate_result", Value::from(document));
    code
}

/// Where a later job finds the snapshots of this one: in the off-site location, if they were copied there.
fn for_later_jobs(
    run: &EtcdRun,
    recap: &Recap,
    mut saved: IndexMap<String, String>,
) -> IndexMap<String, String> {
    let context = clusters::context(run);
    for scope in recap.hosts.keys().map(|host| context.scope(host)) {
        let Some(path) = text(&scope, "etcd_cluster").and_then(|cluster| saved.get_mut(&cluster)) else {
            continue;
        };
        let is_of_backup = scope.lookup("etcd_backup").is_some_and(|result| result.get("dest").is_some());
        let is_copied = is_of_backup || quorate_vars::job::is_transient(Path::new(path));
        let second = text(&scope, "etcd_backup_copy").filter(|second| is_copied && !second.is_empty());
        if let Some((second, name)) = second.zip(Path::new(path).file_name()) {
            *path = format!("{}/{}", second.trim_end_matches('/'), name.display());
        }
    }
    saved
}
