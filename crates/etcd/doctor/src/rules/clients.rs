//! The planner's faults of clients, with the same cures as `quorate status` prints.

use quorate_planner::advise;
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
            Severity::Omitted | Severity::Advice => return None,
        };
        let code = if matches!(fault, Fault::TimerStopped(_) | Fault::TimerFailed(_)) {
            "no-backup"
        } else {
            "client"
        };
        let next =
            fault.next(&|cure| advise(&cluster.facts, &cluster.inventory, cure), &cluster.project.options);
        let finding = Finding { condition: next.remark, ..Finding::new(kind, code, fault.to_string()) };
        Some(match next.command {
            Some(command) => {
                Finding { cures: !matches!(fault, Fault::TimerFailed(_)), ..finding.run_here(command) }
            }
            None => finding.show_status(cluster),
        })
    };
    let is_new = |new: &Finding| known.iter().all(|other| other.cause != new.cause);
    cluster.clients.iter().filter_map(finding).filter(is_new).collect()
}
