//! Which tasks have to wait for their turn, because the guard may refuse them or wait for their effect.
//!
//! In: a task with rendered arguments. Out: its [`Interest`]. This makes no connections.
//!
//! **Invariant:** a detected action counts unless it is known to concern no member.

use crate::recognise::{self, Subject};
use crate::shell::DetectedAction;
use crate::{database, spared, undeclared};
use quorate_observe::context::cluster::text;
use quorate_run::actions::ActionCall;
use quorate_run::supervisor::Interest;

/// When the guard has to be asked about a task.
pub fn interest(call: &ActionCall<'_>) -> Interest {
    if !database::actions(call).is_empty() || spared::deleted_file(&call.module, &call.args).is_some() {
        return Interest::Always;
    }
    recognise::detected(call).iter().map(|action| of_action(call, action)).max().unwrap_or(Interest::None)
}

fn of_action(call: &ActionCall<'_>, action: &DetectedAction) -> Interest {
    let is_declared = || call.scope.lookup("etcd_cluster").is_some();
    match &action.subject {
        _ if call.delegated.is_some() => Interest::Always,
        Subject::Unit(name) if !name.contains("etcd") && !recognise::is_about(action, &units(call), &[]) => {
            Interest::None
        }
        // a path that does not exist is no member's data
        _ if call.module == "file" && undeclared::is_about_any_path(action) && !is_declared() => {
            Interest::InChanges
        }
        _ => Interest::Always,
    }
}

/// The units without `etcd` in their names that may run a member on the task's host.
fn units(call: &ActionCall<'_>) -> Vec<String> {
    let declared = ["etcd_unit", "etcd_container"].into_iter().filter_map(|name| text(call.scope, name));
    declared.chain(["docker", "containerd"].map(str::to_owned)).collect()
}
