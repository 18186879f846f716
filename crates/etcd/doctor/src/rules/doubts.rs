//! The planner's doubts: a mistake in the inventory, a cluster that has become another one, and unfinished work.

use quorate_planner::{Doubt, Problem, Reason};

use crate::cluster::Cluster;
use crate::finding::{Finding, Kind};

pub(super) fn findings(cluster: &Cluster, of_status: &[Problem]) -> Vec<Finding> {
    let finding = |problem: &Problem| {
        let Reason::Doubt(doubt) = &*problem.reason else { return None };
        let (kind, code) = match doubt {
            Doubt::ReadInPart(_) | Doubt::OtherName { .. } => (Kind::Later, "inventory"),
            Doubt::OtherHosts { .. } => (Kind::Down, "other-hosts"),
            Doubt::OtherData(_) => (Kind::Down, "other-data"),
            Doubt::RestoreCutOff { serves, .. } => {
                (if *serves { Kind::Later } else { Kind::Down }, "restore-cut-off")
            }
            Doubt::OtherRun(_) => (Kind::Advice, "locked"),
        };
        let finding = Finding::new(kind, code, doubt.to_string());
        Some(match &problem.advice {
            Some(advice) => finding.follow(cluster, advice),
            None => finding.show_status(cluster),
        })
    };
    of_status.iter().filter_map(finding).collect()
}

/// Whether the repairs of other rules would harm: they would start members on old data, or disturb another run.
pub(super) fn replace_others(cluster: &Cluster, of_status: &[Problem]) -> bool {
    let is_acute = of_status.iter().any(|problem| problem.reason.is_acute());
    is_acute && cluster.inventory.evidence.other_run.is_some()
        || of_status
            .iter()
            .any(|it| matches!(*it.reason, Reason::Doubt(Doubt::RestoreCutOff { serves: false, .. })))
}
