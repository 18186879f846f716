//! Tells a first start that has not finished from a loss of data, although both leave too few members with data.
//!
//! **Invariant:** the advice is only words, since an empty member of an old cluster looks the same as one of a new cluster.

use quorate_planner::Reason;
use quorate_planner::facts::DataFacts;

use super::planned::as_it_is;
use crate::cause::Cause;
use crate::cluster::{Cluster, Member, Planned};
use crate::treatment::{Finding, Look, Step, Treat as _};

/// What takes the place of the planner's finding. `sync` finishes the clusters that Quorate has begun.
pub(super) fn instead_of(cluster: &Cluster, known: &Planned) -> Option<Finding> {
    let all = &cluster.members;
    if all.iter().any(|member| cluster.manages(&member.label) || cluster.host(member).is_none()) {
        return None;
    }

    let labels = |is_meant: &dyn Fn(&Member) -> bool| {
        let meant: Vec<&str> =
            all.iter().filter(|member| is_meant(member)).map(|member| member.label.as_str()).collect();
        (!meant.is_empty()).then(|| meant.join(", "))
    };
    let is_empty = |member: &Member| cluster.host(member).is_some_and(|host| host.data.is_none());
    let is_new = |member: &Member| {
        cluster
            .host(member)
            .and_then(|host| host.data.as_ref())
            .is_some_and(DataFacts::has_never_had_a_leader)
    };
    let plain = as_it_is(cluster, known);

    match &*known.reason {
        Reason::NothingLeft(None) if all.iter().all(is_empty) => {
            let first = all.iter().find(|member| is_founding(member))?;
            let plain = plain
                .shown_by(["if the cluster has had data, mount its disks or restore it instead".to_owned()]);
            let purpose = "check its settings for a first start; its log may say more";
            Some(Finding { reason: Cause::FirstStart, ..plain }.look(first, purpose, Look::Log))
        }
        Reason::MajorityLost { .. } if all.iter().all(|member| is_empty(member) || is_new(member)) => {
            let purpose = format!(
                "{} has never had a leader, and waits for a majority. If the cluster is new, start etcd on {}; to check",
                labels(&is_new).filter(|_| cluster.inventory.snapshot.is_none())?,
                labels(&is_empty)?
            );
            Some(Finding { reason: Cause::FirstStart, ..plain }.provided(purpose).only(Step::Repeat))
        }
        Reason::TwoClusters(_) if !plain.advice.cures() => {
            let settings = match labels(&|member| !is_empty(member) && !is_new(member)) {
                Some(_) => {
                    "initial-cluster-state=existing and the initial-cluster that `etcdctl member add` has printed"
                }
                None => "the same initial-cluster and initial-cluster-token everywhere",
            };
            let purpose = format!(
                "the data on {} has never had a leader, so it has no keys. Stop etcd there, move that data aside, and start it with {settings}; to check",
                labels(&is_new)?
            );
            Some(plain.provided(purpose).only(Step::Repeat))
        }
        _ => None,
    }
}

/// Whether a member without a log looks for its first peers, or has failed before it has created one.
pub(super) fn is_founding(member: &Member) -> bool {
    let discovers = member.setup.all_current().keys().any(|name| name.starts_with("discovery"));
    let has_failed =
        member.last_error().is_some() && member.setup.next("initial-cluster-state") != Some("existing");
    discovers && member.setup.pid().is_some() || has_failed
}
