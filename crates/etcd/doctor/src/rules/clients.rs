//! The planner's faults of clients, with the same cures as `quorate status` prints.

use quorate_planner::clients::{Fault, Severity};

use crate::cluster::Cluster;
use crate::finding::{Finding, Kind};

pub(super) fn findings(cluster: &Cluster, known: &[Finding]) -> Vec<Finding> {
    // while etcd takes no writes, clients only show the symptoms
    if !cluster.facts.has_quorum() || cluster.facts.cluster.no_space {
        return Vec::new();
    }
    let finding = |fault: &Fault| {
        let kind = match fault.severity() {
            Severity::Broken => Kind::Down,
            Severity::Unapplied | Severity::Attention => Kind::Later,
            _ if matches!(fault, Fault::Unread(_) | Fault::Unlisted(_)) => Kind::Advice,
            Severity::Omitted | Severity::Advice => return None,
        };
        let code = if matches!(fault, Fault::TimerStopped(_) | Fault::TimerFailed(_)) {
            "no-backup"
        } else if kind == Kind::Advice {
            "client-not-checked"
        } else {
            "client"
        };
        let finding = Finding::new(kind, code, fault.to_string()).follow_status(cluster, fault);
        Some(match fault {
            Fault::Stale(stale) => finding.shown_by(stale.lines.iter().take(3).map(ToString::to_string)),
            _ => finding,
        })
    };
    let is_new = |new: &Finding| known.iter().all(|other| other.cause != new.cause);
    cluster.clients.iter().filter_map(finding).filter(is_new).collect()
}
