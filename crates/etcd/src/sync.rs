//! The steps that make a cluster match its inventory, in their order.
//!
//! In: one observation, and the state of each host in the inventory. Out: a [`SyncPlan`] with the steps, or the reason
//! why there are none.
//!
//! The order never lowers the fault tolerance before it has been raised: members that are down are started, dead
//! members are removed, missing ones are added, and only then healthy members are removed. Before each step, the guard
//! is called again.
//!
//! **Invariant:** pure. After any number of completed steps, the new plan has the remaining ones.

use std::collections::BTreeMap;

use serde::Serialize;

use crate::id::{ClusterId, MemberId};
use crate::live::Liveness;
use crate::observation::{ListAgreement, MemberCondition, MemberRole, Observation, SeenMember, member_list};
use crate::observe::ClusterSpec;

/// The change that one member needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum SyncChange {
    /// Create the cluster, together with all other hosts.
    Create,
    /// Start the member with its existing data.
    Start,
    /// Remove a dead member that is not in the inventory.
    RemoveDead,
    /// Remove the member, whose data is lost, and add a new one on the same host.
    Replace,
    /// Add a member as a learner and promote it, or complete an interrupted addition.
    Add,
    /// Remove a healthy member that is not in the inventory.
    Remove,
}

impl SyncChange {
    /// Whether a member loses its data or its vote.
    fn destroys(self) -> bool {
        matches!(self, Self::RemoveDead | Self::Replace | Self::Remove)
    }
}

/// One step of the plan.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct SyncStep {
    /// The change.
    pub change: SyncChange,
    /// The host in the inventory; empty if the member is not in the inventory.
    pub host: String,
    /// The member's ID, if it is in the member list.
    pub id: Option<MemberId>,
    /// The name to show to the user.
    pub name: String,
    /// The member's first peer URL, if it is in the member list.
    pub peer: String,
    /// The reason, as shown to the user.
    pub why: String,
}

/// The steps to carry out, or the reason why there are none.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize)]
pub struct SyncPlan {
    /// The steps in their order.
    pub todo: Vec<SyncStep>,
    /// Why no step may be carried out, with advice.
    pub problem: Option<String>,
    /// Differences that the plan does not change, as shown to the user.
    pub notes: Vec<String>,
}

/// The desired state, except for the hosts, and the current state of the hosts.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct DesiredState {
    /// Whether each host has a running member or data.
    pub verdicts: BTreeMap<String, Liveness>,
    /// The cluster that each host's data belongs to.
    pub data_of: BTreeMap<String, ClusterId>,
    /// Hosts whose members stay learners.
    pub learners: Vec<String>,
    /// Maximum number of members that may lose their data or their vote.
    pub allow_destroy: usize,
    /// The newest snapshot of a cluster with this name, unless the cluster was purged on purpose. If it exists, no
    /// empty cluster is created, because that would hide the loss of the old one.
    pub snapshot: Option<String>,
}

/// Compares a cluster with its inventory, and returns the steps that are needed.
pub fn plan(spec: &ClusterSpec, seen: &Observation, desired: &DesiredState) -> SyncPlan {
    let mut plan = compare(spec, seen, desired);
    plan.todo.sort_by_key(|todo| todo.change);
    let removed: Vec<&str> =
        plan.todo.iter().filter(|todo| todo.change.destroys()).map(|todo| todo.name.as_str()).collect();
    if plan.problem.is_none() && removed.len() > desired.allow_destroy {
        plan.problem = Some(format!(
            "this run would remove {0} members ({1}), but without confirmation it removes at most {2}. To confirm: \
             -e etcd_sync_destroy={0}",
            removed.len(),
            removed.join(", "),
            desired.allow_destroy
        ));
    }
    plan
}

fn compare(spec: &ClusterSpec, seen: &Observation, desired: &DesiredState) -> SyncPlan {
    let mut plan = SyncPlan::default();
    if seen.cluster_ids.len() > 1 {
        plan.problem = Some(several_clusters(seen, desired));
        return plan;
    }
    if let ListAgreement::Disputed { claims } = &seen.view {
        plan.problem = Some(format!(
            "the members return different member lists. If this does not end within seconds, find out which one is \
             wrong: {}",
            member_list::describe(claims).join("; ")
        ));
        return plan;
    }
    let verdict = |host: &str| desired.verdicts.get(host).copied().unwrap_or(Liveness::Unknown);
    if !seen.commits() || !matches!(seen.view, ListAgreement::Agreed { .. }) {
        plan_without_quorum(spec, seen, desired, verdict, &mut plan);
        return plan;
    }
    for member in seen.members.iter().filter(|member| member.role != MemberRole::Unlisted) {
        match &member.host {
            Some(host) => compare_member(member, host, verdict(host), desired, &mut plan),
            None => {
                let dead = member.condition != MemberCondition::Healthy;
                let change = if dead { SyncChange::RemoveDead } else { SyncChange::Remove };
                let why = format!("in the member list, but not in the inventory ({})", member.condition);
                plan.todo.push(todo(change, String::new(), Some(member), member.label(), why));
            }
        }
    }
    for host in spec.members.iter().map(|member| &member.host) {
        let listed =
            seen.members.iter().any(|m| m.role != MemberRole::Unlisted && m.host.as_ref() == Some(host));
        if listed {
            continue;
        }
        match verdict(host) {
            Liveness::Absent | Liveness::Remnant => {
                let why = "in the inventory, but not in the member list".to_owned();
                plan.todo.push(todo(SyncChange::Add, host.clone(), None, host.clone(), why));
            }
            Liveness::Dormant => {
                let why =
                    "in the inventory, but not in the member list; its old data is moved aside".to_owned();
                plan.todo.push(todo(SyncChange::Add, host.clone(), None, host.clone(), why));
            }
            Liveness::Live => {
                plan.problem = Some(format!(
                    "{host} runs an etcd that is not a member of this cluster: it belongs to another cluster, or was \
                     removed from this one. If it is no longer needed, run etcd.yml -t etcd_purge -l {host}"
                ));
            }
            Liveness::Unknown => {
                plan.problem = Some(format!(
                    "cannot add {host}: it does not answer. Start the host, or remove it from the inventory"
                ))
            }
        }
    }
    plan
}

fn compare_member(
    member: &SeenMember,
    host: &str,
    verdict: Liveness,
    desired: &DesiredState,
    plan: &mut SyncPlan,
) {
    let learner = desired.learners.iter().any(|learner| learner == host);
    let mut push = |change, why: &str| {
        plan.todo.push(todo(change, host.to_owned(), Some(member), host.to_owned(), why.to_owned()));
    };
    if member.name.is_empty() {
        return push(SyncChange::Add, "announced, but never started");
    }
    let serves = member.condition == MemberCondition::Healthy;
    match (serves, verdict) {
        (true, _) if member.role == MemberRole::Learner && !learner => {
            push(SyncChange::Add, "still a learner")
        }
        (true, _) if member.role == MemberRole::Voter && learner => {
            plan.notes.push(format!(
                "{host} is a voter, but the inventory lists it as a learner: to make it a learner, remove it and add \
                 it again"
            ));
        }
        (true, _) => {}
        (false, Liveness::Dormant) => push(SyncChange::Start, "has its data, but is not running"),
        (false, Liveness::Absent | Liveness::Remnant) => push(SyncChange::Replace, "its data is lost"),
        (false, Liveness::Live) => {
            plan.notes.push(format!("{host} is running, but not healthy: {}", member.condition))
        }
        (false, Liveness::Unknown) => {
            plan.notes.push(format!("{host} does not answer, so it is not changed: {}", member.condition));
        }
    }
}

/// The cluster has no quorum: create it, start its members, or refer to the recovery.
fn plan_without_quorum(
    spec: &ClusterSpec,
    seen: &Observation,
    desired: &DesiredState,
    verdict: impl Fn(&str) -> Liveness,
    plan: &mut SyncPlan,
) {
    let hosts = || spec.members.iter().map(|member| member.host.clone());
    if hosts().all(|host| matches!(verdict(&host), Liveness::Absent | Liveness::Remnant))
        && !seen.anyone_answers()
    {
        if let Some(snapshot) = &desired.snapshot {
            plan.problem = Some(refuse_empty_cluster(&spec.name, snapshot));
            return;
        }
        for host in hosts() {
            let why = "no host has any data: the cluster is created".to_owned();
            plan.todo.push(todo(SyncChange::Create, host.clone(), None, host, why));
        }
        return;
    }
    let stopped: Vec<String> = hosts().filter(|host| verdict(host) == Liveness::Dormant).collect();
    let with_data =
        hosts().filter(|host| matches!(verdict(host), Liveness::Dormant | Liveness::Live)).count();
    if stopped.is_empty() || with_data < crate::quorum::quorum(spec.members.len()) {
        let running = hosts().filter(|host| verdict(host) == Liveness::Live).count();
        plan.problem = Some(no_quorum(spec.members.len(), with_data, running, seen));
        return;
    }
    for host in stopped {
        let why = "has its data, but is not running".to_owned();
        plan.todo.push(todo(SyncChange::Start, host.clone(), None, host, why));
    }
}

/// The message if the cluster had data, but no host of the inventory has any.
fn refuse_empty_cluster(cluster: &str, snapshot: &str) -> String {
    format!(
        "no host of the inventory has data of cluster \"{cluster}\", but a snapshot of it exists: {snapshot}. If the cluster runs on other hosts, add them to \
         the inventory again, beside the new ones. If its data is lost, restore the snapshot with etcd-restore.yml. To create an empty cluster: -e \
         etcd_sync_create=true"
    )
}

/// The message if the cluster has no quorum and cannot be started. Members that run but cannot be reached, for example
/// because of wrong certificates, do not count as lost.
fn no_quorum(members: usize, with_data: usize, running: usize, seen: &Observation) -> String {
    if seen.members.iter().any(|member| matches!(member.condition, MemberCondition::Tls(_))) {
        return "the members are running, but the TLS handshake with them fails: the certificates are wrong, not the data. etcd-cert.yml shows what is wrong with them".into();
    }
    if running > members / 2 {
        return "the members are running, but cannot reach each other: their addresses may have changed. If the old addresses still work, too, etcd-move.yml changes the addresses without an outage. Otherwise etcd-recover.yml creates one cluster from them again"
            .into();
    }
    format!(
        "the cluster has no quorum, and too few hosts still have their data ({with_data} of {members}). \
         etcd-recover.yml shows which data is left"
    )
}

/// The message if members belong to different clusters. If most hosts have data of the same cluster, the others
/// probably run a snapshot that was restored only there.
fn several_clusters(seen: &Observation, desired: &DesiredState) -> String {
    let count = |id: &ClusterId| desired.data_of.values().filter(|other| *other == id).count();
    if let Some(most) = desired.data_of.values().find(|id| count(id) > desired.data_of.len() / 2) {
        let others = desired.data_of.iter().filter(|(_, id)| *id != most).map(|(host, _)| host.as_str());
        let others: Vec<&str> = others.collect();
        if !others.is_empty() {
            return format!(
                "{} runs a separate cluster, probably because a snapshot was restored only there. To keep the data \
                 of the other hosts, run etcd-replace.yml -l {} -e etcd_replace_intact=true. To use the data of the \
                 snapshot, run etcd-restore.yml on all hosts",
                others.join(", "),
                others.join(",")
            );
        }
    }
    let ids: Vec<String> = seen.cluster_ids.iter().map(ToString::to_string).collect();
    format!(
        "the members belong to different clusters: {}. Find out which cluster the clients use, and move the data of the others aside with etcd.yml -t etcd_purge -l HOST",
        ids.join(" and ")
    )
}

fn todo(
    change: SyncChange,
    host: String,
    member: Option<&SeenMember>,
    name: String,
    why: String,
) -> SyncStep {
    let peer = member.and_then(|member| member.peer_urls.first().cloned()).unwrap_or_default();
    SyncStep { change, host, id: member.and_then(|member| member.id), name, peer, why }
}

#[cfg(test)]
#[path = "sync_tests.rs"]
mod tests;
