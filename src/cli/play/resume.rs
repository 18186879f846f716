//! `--resume` and `--plan`: complete the command line with the options of an earlier run or a saved plan. A resumed run
//! replays the recorded results instead of running their tasks again.

use super::super::common::{CommonArgs, Project};
use super::super::error::CommandError;
use super::super::{history, status};
use super::PlayArgs;
use quorate_journal::forecast::{self, Plan};
use quorate_journal::{
    self as journal, ConnectionFlags, Inputs, Journal, RecordedRun, Resume, RunEnd, RunRequest,
};
use quorate_playbook::place::RunLocation;
use quorate_playbook::program::TagFilter;
use quorate_report::{Recap, display};
use quorate_run::{Playbook, Run};
use std::path::{Component, Path, PathBuf};

fn out_of_date(text: String) -> CommandError {
    CommandError::new(status::OUT_OF_DATE, format!("{text}\nno host was touched"))
}

/// Finds the run to resume, and completes the command line with its options.
pub(super) fn find_run(args: &mut PlayArgs, word: &str) -> Result<RecordedRun, CommandError> {
    let past = journal::find(word).map_err(CommandError::start)?;
    let id = past.id.clone();
    same_place(past.place.as_ref(), &format!("run {id}"), &format!("quorate play --resume {id}"))?;
    match past.end {
        RunEnd::Running => return Err(out_of_date(format!("run {id} is still running"))),
        RunEnd::Status(0) if !args.start_over => {
            return Err(CommandError::start(format!(
                "run {id} has finished, so there is nothing to resume; --start-over runs it again"
            )));
        }
        _ => {}
    }
    complete(args, &past.asked, &format!("run {id}"))?;
    let changed = journal::changed(&past.inputs);
    if !changed.is_empty() && !args.start_over {
        let some: Vec<&str> = changed.iter().take(8).map(String::as_str).collect();
        let more = changed.len().saturating_sub(some.len());
        let more = if more > 0 { format!("\n  and {more} more") } else { String::new() };
        return Err(out_of_date(format!(
            "files that run {id} used have changed:\n  {}{more}\n  run it from the start:  quorate play --resume {id} --start-over",
            some.join("\n  ")
        )));
    }
    Ok(past)
}

/// An error if a run or a plan was made in a lab and is used outside of it, or the other way round.
fn same_place(then: Option<&RunLocation>, what: &str, command: &str) -> Result<(), CommandError> {
    match then.and_then(|then| then.mismatch_message(RunLocation::here(), what, command)) {
        Some(why) => Err(out_of_date(why)),
        None => Ok(()),
    }
}

/// Completes the command line with the options of the earlier command. Options that differ from them are an error.
fn complete(args: &mut PlayArgs, asked: &RunRequest, source: &str) -> Result<(), CommandError> {
    let here = std::env::current_dir().unwrap_or_default();
    if here != Path::new(&asked.dir) {
        return Err(out_of_date(format!(
            "{source} belongs to the folder {}: change to that folder first",
            asked.dir
        )));
    }
    let mut other = Vec::new();
    let mut take = |name: &str, given: &mut Vec<String>, then: &Vec<String>| {
        if given.is_empty() {
            given.clone_from(then);
        } else if given != then {
            let then = if then.is_empty() { "not set".to_owned() } else { then.join(" ") };
            other.push(format!("{name} {} (originally: {then})", given.join(" ")));
        }
    };
    take("PLAYBOOK", &mut args.playbooks, &asked.playbooks);
    take("-i", &mut args.shape.inventory, &asked.inventory);
    take("-l", &mut args.shape.limit, &asked.limit);
    take("-t", &mut args.tags, &asked.tags);
    take("--skip-tags", &mut args.skip_tags, &asked.skip_tags);
    take("--vault-id", &mut args.shape.vault_id, &asked.flags.vault_id);
    take("--vault-password-file", &mut args.shape.vault_password_file, &asked.flags.vault_password_file);
    let mut start_at: Vec<String> = args.start_at_task.iter().cloned().collect();
    take("--start-at-task", &mut start_at, &asked.start_at.iter().cloned().collect());
    args.start_at_task = start_at.pop();
    let digest =
        journal::digest_of(&args.shape.extra_vars).map_err(|e| CommandError::start(e.to_string()))?;
    if digest != asked.extra_digest {
        let then = match asked.extra {
            0 => "none was passed originally",
            1 => "the value is not recorded, so pass the same `-e` again",
            _ => "the values are not recorded, so pass the same `-e` again, in the same order",
        };
        other.push(format!("-e: {then}"));
    }
    if !other.is_empty() {
        return Err(out_of_date(format!(
            "the options differ from those of {source}:\n  {}",
            other.join("\n  ")
        )));
    }
    apply_flags(&asked.flags, &mut args.shape);
    Ok(())
}

/// Reads a saved plan, and completes the command line with its options.
pub(super) fn read_plan(args: &mut PlayArgs, path: &Path) -> Result<Plan, CommandError> {
    let name = path.display();
    let text = std::fs::read_to_string(path)
        .map_err(|e| CommandError::start(format!("cannot read the plan {name}: {e}")))?;
    let mut plan: Plan =
        serde_json::from_str(&text).map_err(|e| CommandError::start(format!("{name} is not a plan: {e}")))?;
    if plan.version != forecast::VERSION {
        return Err(out_of_date(format!(
            "the plan {name} was made by quorate {}, whose format is no longer supported; make a new plan",
            plan.quorate
        )));
    }
    let command = format!("quorate play --plan {}", quorate_system::shlex::quote(&name.to_string()));
    same_place(plan.place.as_ref(), &format!("the plan {name}"), &command)?;
    move_here(&mut plan);
    forecast::take_time_of(&plan);
    complete(args, &plan.asked, "the plan")?;
    args.is_operation =
        matches!(&plan.asked.playbooks[..], [playbook] if is_of_operation(Path::new(playbook)));
    let inputs: Vec<(String, String)> = plan.inputs.clone().into_iter().collect();
    let changed = journal::changed(&inputs);
    if !changed.is_empty() {
        let some: Vec<&str> = changed.iter().take(8).map(String::as_str).collect();
        return Err(out_of_date(format!(
            "files that the plan is based on have changed:\n  {}",
            some.join("\n  ")
        )));
    }
    Ok(plan)
}

/// Makes a plan of another checkout one of the working directory, whose files are then compared with it. A path that
/// leaves its folder would lead to another file from here, so such a plan stays as it is.
fn move_here(plan: &mut Plan) {
    let RunRequest { dir, playbooks, inventory, .. } = &mut plan.asked;
    let Ok(here) = std::env::current_dir() else { return };
    let leaves = |path: &String| Path::new(path).components().any(|part| part == Component::ParentDir);
    if playbooks.iter().chain(&*inventory).any(leaves) {
        return;
    }
    let there = std::mem::replace(dir, here.display().to_string());
    forecast::compare_as_if_in(dir, &there);
    // the playbooks of the program are in the user's cache, which may be below that folder
    let moved =
        |path: &str| match (quorate_vars::shipped::own_copy(path), Path::new(path).strip_prefix(&there)) {
            (Some(own), _) => own,
            (None, Ok(below)) => here.join(below).components().as_path().display().to_string(),
            _ => path.to_owned(),
        };
    plan.inputs =
        std::mem::take(&mut plan.inputs).into_iter().map(|(path, digest)| (moved(&path), digest)).collect();
    let places = plan.items.iter_mut().map(|item| &mut item.key.place);
    for path in playbooks.iter_mut().chain(inventory).chain(places) {
        *path = moved(path);
    }
}

/// Whether a playbook is one that a command such as `quorate sync` runs.
fn is_of_operation(playbook: &Path) -> bool {
    quorate_vars::shipped::playbooks().any(|name| name.starts_with("etcd-") && playbook.ends_with(name))
}

/// An error if the hosts have changed since the plan was made: a plan made now would have other changes.
pub(super) fn check_plan_is_current(
    args: &PlayArgs,
    plan: &Plan,
    filter: TagFilter,
) -> Result<(), CommandError> {
    let mut shape = args.shape.clone();
    (shape.check, shape.diff) = (true, true);
    (shape.report, shape.events, shape.junit) = (None, None, None);
    let first = super::locate(&args.playbooks[0], false)?;
    let words = (super::filter_words(&args.tags), super::filter_words(&args.skip_tags));
    let project = super::common::project(&shape, Some(&first), false, (&words.0, &words.1))?;
    // load the playbooks again: each loader numbers its roles, and these numbers decide whether a role has already run
    let mut books = Vec::new();
    for name in &args.playbooks {
        let plays = super::common::plays(&project, &super::locate(name, false)?)?;
        books.push(Playbook { path: name.clone(), plays });
    }
    let dry = crate::cli::plan::dry_run(
        &project,
        &books,
        filter,
        args.start_at_task.clone(),
        &shape,
        project.look.colour,
        &std::sync::Arc::default(),
    )?;
    if dry.status != 0 {
        let failures = crate::cli::plan::failures(&dry.recording.record());
        return Err(CommandError::new(
            status::OUT_OF_DATE,
            format!(
                "the plan is out of date: the hosts have changed, and the run would fail now{failures}nothing was changed; make a new plan"
            ),
        ));
    }
    let now: Vec<forecast::PlanItem> = dry.items.into_iter().map(|(item, _)| item).collect();
    let moved = forecast::plan_differences(plan, &now);
    if moved.is_empty() {
        return Ok(());
    }
    let some: Vec<&str> = moved.iter().take(8).map(String::as_str).collect();
    let more = moved.len().saturating_sub(some.len());
    let more = if more > 0 { format!("\n  and {more} more") } else { String::new() };
    Err(CommandError::new(
        status::OUT_OF_DATE,
        format!(
            "the plan is out of date: the hosts have changed\n  {}{more}\nnothing was changed; make a new plan",
            some.join("\n  ")
        ),
    ))
}

/// Begins the journal of the run, and passes the run the recorded results of the run that it resumes.
pub(super) fn begin_journal(args: &PlayArgs, past: Option<&RecordedRun>, project: &Project, run: &Run) {
    if let Some(past) = past.filter(|_| !args.start_over) {
        let resume = Resume::of(past);
        display::err(&format!(
            "resuming run {}: {}, not shown again",
            past.id,
            history::kept(resume.replayable())
        ));
        run.resume.set(resume).ok();
    }
    if args.no_journal || args.shape.check {
        return;
    }
    let shape = &args.shape;
    let asked = request_of(&args.playbooks, &args.tags, &args.skip_tags, args.start_at_task.as_ref(), shape)
        .map(|asked| RunRequest {
            resumes: past.filter(|_| !args.start_over).map(|past| past.id.clone()),
            shown: args.typed.clone().unwrap_or_else(|| asked.shown.clone()),
            ..asked
        });
    match asked.and_then(|asked| Journal::begin(asked, inputs(project, shape))) {
        Ok(journal) => {
            run.journal.set(journal).ok();
        }
        // Ansible has no journal, so its users need no warning
        Err(_) if project.shared.options.ansible_mode => {}
        Err(error) => {
            display::warning(&format!("this run is not recorded, so it cannot be resumed: {error}"));
        }
    }
}

/// The options of a command line, as journals and plans store them. Of `-e`, they only have a digest.
pub(in crate::cli) fn request_of(
    playbooks: &[String],
    tags: &[String],
    skip_tags: &[String],
    start_at: Option<&String>,
    shape: &CommonArgs,
) -> std::io::Result<RunRequest> {
    Ok(RunRequest {
        version: env!("CARGO_PKG_VERSION").to_owned(),
        dir: std::env::current_dir().unwrap_or_default().display().to_string(),
        playbooks: playbooks.to_vec(),
        inventory: shape.inventory.clone(),
        limit: shape.limit.clone(),
        tags: tags.to_vec(),
        skip_tags: skip_tags.to_vec(),
        start_at: start_at.cloned(),
        extra: shape.extra_vars.len(),
        extra_digest: journal::digest_of(&shape.extra_vars)?,
        shown: shape.shown(),
        flags: flags_of(shape),
        resumes: None,
    })
}

/// The files that are read before a run begins: the inventories, and those of `-e @FILE`.
pub(in crate::cli) fn inputs(project: &Project, shape: &CommonArgs) -> Inputs {
    let dir = std::env::current_dir().unwrap_or_default();
    let sources = project.shared.options.sources.iter().filter(|source| !source.contains(','));
    let files = shape.extra_vars.iter().filter_map(|text| text.trim().strip_prefix('@'));
    let first = sources.map(PathBuf::from).chain(files.map(|path| dir.join(path)));
    Inputs::new(first.filter(|path| path.exists()).collect())
}

/// Closes the journal, and prints the command that resumes the run if it has not finished, unless `is_quiet`.
pub(super) fn end_journal(run: &Run, code: u8, recap: &Recap, is_quiet: bool) {
    let Some(journal) = run.journal.get() else { return };
    journal.end(code, run.is_interrupted(), recap);
    // if a saved plan is out of date, the user needs a new plan
    if is_quiet || matches!(code, status::DONE | status::OUT_OF_DATE) {
        return;
    }
    // nothing was changed, so there is nothing to resume: after a refusal, the user first changes something
    if !run.is_interrupted() && recap.hosts.values().all(|counts| counts.changed == 0) {
        return;
    }
    let kept = journal::find(&journal.id).map_or(0, |past| Resume::of(&past).replayable());
    // without recorded results, resuming the run is the same as running it again
    if kept == 0 && !run.is_interrupted() {
        return;
    }
    let what = if run.is_interrupted() { "stopped" } else { "not finished" };
    display::err(&format!(
        "{what}; to continue where it ended ({}):\n  quorate play --resume {}",
        history::kept(kept),
        journal.id
    ));
}

/// The flags of a command line that journals and plans store.
fn flags_of(shape: &CommonArgs) -> ConnectionFlags {
    ConnectionFlags {
        vault_id: shape.vault_id.clone(),
        vault_password_file: shape.vault_password_file.clone(),
        user: shape.user.clone(),
        private_key: shape.private_key.clone(),
        connection: shape.connection.clone(),
        timeout: shape.timeout,
        become_: shape.become_,
        become_user: shape.become_user.clone(),
        become_method: shape.become_method.clone(),
        become_password_file: shape.become_password_file.clone(),
        connection_password_file: shape.connection_password_file.clone(),
        diff: shape.diff,
        forks: shape.forks,
        lenient: shape.lenient,
        force_handlers: shape.force_handlers,
    }
}

/// Sets the stored flags that the command line does not set.
fn apply_flags(flags: &ConnectionFlags, shape: &mut CommonArgs) {
    fn take<T: Clone>(given: &mut Option<T>, then: Option<&T>) {
        if given.is_none() {
            *given = then.cloned();
        }
    }
    take(&mut shape.user, flags.user.as_ref());
    take(&mut shape.private_key, flags.private_key.as_ref());
    take(&mut shape.connection, flags.connection.as_ref());
    take(&mut shape.timeout, flags.timeout.as_ref());
    take(&mut shape.become_user, flags.become_user.as_ref());
    take(&mut shape.become_method, flags.become_method.as_ref());
    take(&mut shape.become_password_file, flags.become_password_file.as_ref());
    take(&mut shape.connection_password_file, flags.connection_password_file.as_ref());
    take(&mut shape.forks, flags.forks.as_ref());
    shape.become_ |= flags.become_;
    shape.diff |= flags.diff;
    shape.lenient |= flags.lenient;
    shape.force_handlers |= flags.force_handlers;
}
