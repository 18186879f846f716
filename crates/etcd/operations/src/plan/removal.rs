//! Gives a user at a terminal the time to stop a `sync` that is about to remove a member.
//!
//! **Invariant:** a run without a terminal never waits.

use quorate_etcd::MemberId;
use quorate_looking::EtcdCall;
use quorate_looking::context::cluster::flag;
use quorate_planner::{Plan, Removal, Step};
use quorate_report::Event;
use quorate_run::FailureCause;
use quorate_run::task::TaskFailure;
use std::io::IsTerminal as _;
use std::time::{Duration, Instant};

/// The time for Ctrl-C.
const GRACE: Duration = Duration::from_secs(10);

/// Shows the members that the plan removes because the inventory lacks them, except those that are `announced`, and waits.
pub(super) async fn announce(
    call: &EtcdCall<'_>,
    plan: &Plan,
    announced: &mut Vec<MemberId>,
) -> Result<(), TaskFailure> {
    let is_attended = std::io::stdin().is_terminal() && std::io::stdout().is_terminal();
    if !is_attended || call.run.saved_plan.get().is_some() || flag(call.scope, "etcd_sync_confirmed") {
        return Ok(());
    }
    let mut members = Vec::new();
    for step in &plan.steps {
        if let Step::RemoveMember { id, label, why: Removal::NotInInventory { peer, healthy } } = step
            && !announced.contains(id)
        {
            announced.push(*id);
            members.push(format!("the {}member {label} at {peer}", if *healthy { "healthy " } else { "" }));
        }
    }
    if members.is_empty() {
        return Ok(());
    }
    let members = members.join(" and ");
    call.run.emit(Event::Warning(format!(
        "this run removes {members}, which the inventory lacks. To stop it, press Ctrl-C within {} seconds; --yes skips this wait",
        GRACE.as_secs()
    )));
    let began = Instant::now();
    while began.elapsed() < GRACE {
        if call.run.is_interrupted() {
            return Err(TaskFailure::action(format!("stopped before the removal of {members}"))
                .because(FailureCause::Refused));
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    Ok(())
}
