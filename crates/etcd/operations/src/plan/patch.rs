//! `etcd_plan` with `request: playbook`: runs the user's playbook on a host that is drained.
//!
//! **Invariant:** the run keeps its locks meanwhile. A playbook may take hours, and a cluster without a quorum has no lock, so the
//! host's record is read again before each step that needs the host to be out of service.

use super::child::{Child, asks_for_password};
use quorate_guard::Guard;
use quorate_observe::context::cluster::EtcdContext;
use quorate_observe::round::{self, Round};
use quorate_observe::{EtcdCall, drain, lock, parent};
use quorate_report::Event;
use quorate_run::FailureCause;
use quorate_run::task::TaskFailure;
use quorate_value::{Dict, dict};
use std::process::Stdio;
use tokio::io::{AsyncBufReadExt as _, AsyncRead, BufReader};
use tokio::process::Command;

fn command(call: &EtcdCall<'_>, child: &Child, file: &str, hosts: &str) -> Result<Command, String> {
    let (shared, path) = (&call.run.shared, std::path::absolute(file).map_err(|error| error.to_string())?);
    let mut command = child.command(shared, &path, &shared.options.sources)?;
    command.args(["--limit", hosts]);
    Ok(command)
}

/// Checks that the playbook can be read, and that each of these hosts is in one of its plays. Returns the digest of its `inputs`.
pub(super) async fn check(call: &EtcdCall<'_>, file: &str, hosts: &[String]) -> Result<Dict, TaskFailure> {
    let refuse = |why| {
        TaskFailure::action(format!("{file} {why}. Nothing was changed")).because(FailureCause::Refused)
    };
    let cannot_start = |why: String| refuse(format!("cannot start: {why}"));
    if let Some(why) = asks_for_password(&call.run.shared) {
        return Err(refuse(format!("runs without a terminal, so it {why}")));
    }

    let child = Child::new(&call.run.shared, &Dict::new()).map_err(cannot_start)?;
    let listed = command(call, &child, file, &hosts.join(","))
        .map_err(cannot_start)?
        .arg("--list-hosts")
        .output()
        .await;
    let listed = listed.map_err(|error| cannot_start(error.to_string()))?;
    if !listed.status.success() {
        return Err(cannot_start(String::from_utf8_lossy(&listed.stderr).trim().to_owned()));
    }

    let printed = String::from_utf8_lossy(&listed.stdout);
    if let Some(host) = hosts.iter().find(|host| printed.lines().all(|line| line.trim() != *host)) {
        return Err(refuse(format!(
            "has no play for {host}: correct its `hosts`, or name the hosts to patch"
        )));
    }
    let files = round::inputs(&child.inputs().map_err(cannot_start)?);
    Ok(dict! {"changed" => false, "inputs" => parent::digest(&call.run.shared, &files)})
}

/// The drain that a run needs to find on the host of a task.
#[derive(serde::Deserialize)]
pub(super) struct OwnDrain {
    /// The digest of the playbook.
    inputs: String,
    /// The user has drained the host before the run.
    is_by_hand: bool,
}

/// Checks that the run has its locks, and that the task's host still has this drain.
pub(super) async fn check_drain(
    call: &EtcdCall<'_>,
    guard: &Guard,
    own: &OwnDrain,
) -> Result<Dict, TaskFailure> {
    if call.check {
        return Ok(dict! {"changed" => false});
    }
    let (context, host) = (EtcdContext::of(call), &**call.host);
    guard.lock_again(call).await.map_err(|refusal| refusal.reported(&context))?;

    drain::ask(&context, &[host]).await;
    let state = match call.memory.drains.records(host).map(|records| records.own) {
        None => "does not say whether it is still drained".to_owned(),
        Some(None) => "is no longer drained".to_owned(),
        Some(Some(it)) if own.is_by_hand && !it.is_for_playbook => return Ok(dict! {"changed" => false}),
        Some(Some(it)) if it.owner == lock::identity() && it.inputs == own.inputs => {
            return Ok(dict! {"changed" => false});
        }
        Some(Some(it)) => {
            let owner = if it.owner.is_empty() { &it.by } else { lock::shown(&it.owner) };
            format!("is now drained by another run ({})", quorate_host::excerpt::printable(owner))
        }
    };
    Err(TaskFailure::action(format!(
        "{host} {state}, so this run leaves it alone. Once no other run works on it, run the same command again"
    ))
    .because(FailureCause::Refused))
}

/// Runs the playbook on the task's host, shows its output, and notes in the `round` which files it has read.
pub(super) async fn run(call: &EtcdCall<'_>, file: &str, round: &str) -> Result<Dict, TaskFailure> {
    let ended = async {
        let child = Child::new(&call.run.shared, &Dict::new())?;
        let mut command = command(call, &child, file, call.host)?;
        command.args(call.check.then_some("--check")).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut process = command.spawn().map_err(|error| error.to_string())?;
        tokio::join!(show(call, process.stdout.take()), show(call, process.stderr.take()));

        let status = process.wait().await.map_err(|error| error.to_string())?;
        if !status.success() {
            return Err(status.to_string());
        }
        if !call.check {
            Round::named(round).note(&child.inputs()?.lines().map(str::to_owned).collect::<Vec<_>>());
        }
        Ok(())
    };
    let host = call.host;
    let state = if call.check { "would stay" } else { "stays" };
    ended.await.map(|()| dict! {"changed" => true}).map_err(|why| {
        TaskFailure::action(format!(
            "{file} has failed on {host} ({why}), so that host {state} drained. Correct that, and run the same command again. To \
             bring the host back as it is: {}",
            quorate_planner::command::Command::fixed("undrain").arg(host)
        ))
    })
}

async fn show(call: &EtcdCall<'_>, output: Option<impl AsyncRead + Unpin>) {
    let Some(mut lines) = output.map(|it| BufReader::new(it).split(b'\n')) else { return };
    while let Ok(Some(line)) = lines.next_segment().await {
        let line = String::from_utf8_lossy(&line);
        if !line.trim().is_empty() {
            call.run.emit(Event::Progress(format!("  {}", line.trim_end_matches([' ', '*']))));
        }
    }
}
