//! Keeps a resumed run from repeating what the run before it has finished, if the journal lacks the result.
//!
//! In: a call and its job. Out: how the host stores the result; the result of an earlier run; or a refusal.
//!
//! **Invariant:** a command that is known to have finished, or to still run, is not started again. Other modules only
//! bring the host to a state, so they run again if no result is found.
//!
//! Not here: results that the journal has (`batch`), and the files on the host (`quorate_protocol::result_store`).

use super::ActionCall;
use crate::ahead::PipelinedTask;
use crate::task::TaskFailure;
use quorate_connect::Link;
use quorate_journal::EarlierJob;
use quorate_playbook::playbook::actions::{is_command, runs_again};
use quorate_protocol::result_store::{JobNames, StoreRequest};
use quorate_protocol::{Job, hex};
use quorate_report::Event;
use quorate_value::{Dict, Value};
use sha2::{Digest as _, Sha256};
use std::sync::Arc;

/// The names under which a host stores the job. `None` if its result is not stored.
pub(super) fn names(call: &ActionCall<'_>, job: &Job) -> Option<JobNames> {
    let key = call.pipelined?.journal_key()?;
    let (task, is_command) = (&call.step.task, is_command(call.step.module()));
    // nothing is lost if another module runs again, so these are stored only for commands
    let is_special = call.no_log || call.async_.is_some() || !task.until.is_empty() || task.retries.is_some();
    if call.check || runs_again(call.step.module()) || (is_special && !is_command) {
        return None;
    }
    let mut digest = Sha256::new();
    digest.update(format!("{key}\n{}\n", call.nth));
    let progress = is_command.then(|| hex(&digest.clone().finalize()[..16]));
    digest.update(format!("{}\n", job.module));
    digest.update(quorate_value::to_json(&Value::dict(job.args.clone())));
    digest.update(format!("{:?}", job.environment));
    digest.update(format!("{:?}", call.become_.map(|become_| &become_.user)));
    Some(JobNames { result: hex(&digest.finalize()[..16]), progress })
}

/// Lets the host store the job's result, if the run has a journal.
pub(super) fn request(call: &ActionCall<'_>, names: Option<JobNames>) -> Option<StoreRequest> {
    Some(StoreRequest { seal: call.run.journal.get()?.result_key()?, names: names? })
}

/// The result that the host has stored in an earlier run. `None` if the job has to run.
pub(super) async fn earlier_result(
    call: &ActionCall<'_>,
    link: &Arc<Link>,
    names: Option<&JobNames>,
) -> Result<Option<Dict>, TaskFailure> {
    let (Some(resume), Some(names)) = (call.run.resume.get(), names) else { return Ok(None) };
    match resume.take_earlier_job(link, names, has_finished(call)).await {
        EarlierJob::Ended(result) => Ok(Some(result)),
        EarlierJob::NotDone => Ok(None),
        EarlierJob::WithoutResult => Err(refuse_finished(call)),
        EarlierJob::Running => Err(refuse(call, "is still running", "resume when it has ended", "")),
        EarlierJob::Unknown => {
            Err(refuse(call, "may have finished, but the host has not reported its results", "try again", ""))
        }
    }
}

/// For a command of which no host stores the result: refuses it if it has finished in an earlier run.
pub(super) fn refuse_if_finished(call: &ActionCall<'_>) -> Result<(), TaskFailure> {
    if !call.check && has_finished(call) { Err(refuse_finished(call)) } else { Ok(()) }
}

/// For a task that sets variables: refuses it if they are random, and an earlier run has gone on with other values.
pub(super) fn refuse_new_random_values(call: &ActionCall<'_>) -> Result<(), TaskFailure> {
    if call.pipelined.is_some_and(|task| task.view().has_random_value()) && has_finished(call) {
        let state = "has set a random value, which is not recorded";
        return Err(refuse(call, state, "run all tasks again, with a new one", " --start-over"));
    }
    Ok(())
}

/// Whether the journal of an earlier run says that the task, or this item of its loop, has finished.
fn has_finished(call: &ActionCall<'_>) -> bool {
    let Some(resume) = call.run.resume.get() else { return false };
    call.pipelined.and_then(PipelinedTask::journal_key).is_some_and(|key| resume.has_finished(&key, call.nth))
}

fn refuse_finished(call: &ActionCall<'_>) -> TaskFailure {
    let state = "has finished, but its result is not recorded";
    refuse(call, state, "run all tasks again, also this one", " --start-over")
}

/// Stops the run. The task gets no result, so neither `ignore_errors` nor a `rescue` continues after it.
fn refuse(call: &ActionCall<'_>, state: &str, advice: &str, option: &str) -> TaskFailure {
    if let (Some(resume), Some(task)) = (call.run.resume.get(), call.pipelined) {
        let (id, title, host, place) = (&resume.id, call.title(), call.host, call.step.task.span);
        let text = format!(
            "error: cannot resume run {id}: on {host}, the task `{title}` ({place}) {state}\n  {advice}:  quorate play --resume {id}{option}"
        );
        call.run.emit(Event::Refused { text });
        resume.refuse();
        task.withdraw();
    }
    if !call.run.is_interrupted() {
        call.run.interrupt();
    }
    TaskFailure::default()
}
