//! Where `status` names a cure, doctor names the same one.
//!
//! The rules say more about causes than the planner, and have repairs for which there is no operation. For those, the
//! planner refers to doctor. For everything else, its advice replaces what a rule has suggested.

use quorate_planner::{Advice, Cure, Due, Hazard, Problem, Reason};

use crate::cluster::Cluster;
use crate::finding::{Finding, Kind};

fn cure_where(problems: &[Problem], is_meant: impl Fn(&Reason) -> bool) -> Option<&Advice> {
    let mut advice = problems.iter().filter(|problem| is_meant(&problem.reason)).flat_map(|it| &it.advice);
    advice.find(|advice| advice.cure != Cure::Diagnose)
}

/// The operation that brings back a stopped member.
pub(super) fn start<'a>(problems: &'a [Problem], host: &str) -> Option<&'a Advice> {
    cure_where(problems, |reason| match reason {
        Reason::Stopped { host: stopped, .. } => stopped == host,
        Reason::OnlyStopped(hosts) => hosts.iter().any(|stopped| stopped == host),
        Reason::NotCreated => true,
        _ => false,
    })
}

/// Whether a finding reports this problem.
fn reports(cluster: &Cluster, finding: &Finding, reason: &Reason) -> bool {
    let is = |codes: &[&str], host: &str| codes.contains(&finding.code) && finding.concerns(host);
    match reason {
        Reason::Frozen(host) => is(&["frozen", "not-serving"], host),
        Reason::OnlyStopped(hosts) => hosts.iter().any(|host| is(&["frozen"], host)),
        Reason::Hazard { host, hazard: Hazard::ForcesNewCluster(_) } => is(&["force-new-cluster"], host),
        Reason::Hazard { host, hazard: Hazard::Quota { .. } } => is(&["quota"], host),
        // `sync` writes the inventory's settings over those that a start would fail on
        Reason::Due(Due::Outdated(host)) => {
            is(&["configuration", "flag", "timing", "missing-file", "address", "not-listening"], host)
        }
        Reason::NotMember(host) => is(&["removed"], host),
        // without a project, operations take a learner to be meant
        Reason::Joining(host) => is(&["learner"], host) && !cluster.project.is_missing,
        Reason::NoSpace { .. } | Reason::Due(Due::NearQuota { .. }) => {
            ["stale-alarm", "free-pages", "current-values", "history", "quota-reached"]
                .contains(&finding.code)
        }
        _ => false,
    }
}

/// The finding with the cure that `status` has for it.
pub(super) fn same_cure(cluster: &Cluster, of_status: &[Problem], finding: Finding) -> Finding {
    match cure_where(of_status, |reason| reports(cluster, &finding, reason)) {
        Some(advice) if finding.command != [cluster.project.command(advice)] => {
            // the planner's condition for a host without a member speaks of an inventory
            let (condition, advice) = match finding.code {
                "removed" => (finding.condition.clone(), &Advice { condition: None, ..advice.clone() }),
                _ => (None, advice),
            };
            Finding { cures: false, condition, ..finding }.follow(cluster, advice)
        }
        _ => finding,
    }
}

/// If a stopped member has not tried to start yet, `status` cannot know what it would fail on. Its operation follows the
/// last repair.
pub(super) fn start_after_repairs(cluster: &Cluster, of_status: &[Problem], findings: &mut [Finding]) {
    let advised = |finding: &Finding| {
        finding.hosts.iter().find_map(|host| start(of_status, host)).filter(|_| finding.kind <= Kind::Full)
    };
    if let Some((last, advice)) =
        findings.iter_mut().rev().find_map(|it| advised(it).map(|advice| (it, advice)))
        && last.cures
        && !last.command.contains(&cluster.project.command(advice))
    {
        *last = last.clone().follow(cluster, advice);
    }
}
