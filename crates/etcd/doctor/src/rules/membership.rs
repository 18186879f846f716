//! Causes for the planner's findings on quorum, lost and damaged data, and who is a member.
//!
//! A new member is always the planner's work, also in a unit that others have written.

use quorate_host::Runtime;
use quorate_planner::facts::{self, ClusterFacts, Health, ListState, Process};
use quorate_planner::{Advice, Cure, Damage, Kind, Reason, Request};

use super::planned::{advised, as_it_is};
use crate::cause::{Cause, Removal};
use crate::cluster::{Cluster, Member, Planned, Unexamined};
use crate::repair::Repair;
use crate::treatment::{Finding, Look, Step, Treat as _, finding};

/// What the planner's facts do not show.
pub(super) fn measured(cluster: &Cluster, found: &[Finding]) -> Vec<Finding> {
    let mut all: Vec<Finding> = Vec::new();
    for member in &cluster.members {
        let is_gone = member.setup.launcher.running.as_ref().is_some_and(|it| it.data_is_gone);
        let (cause, evidence) = if cluster.differing.seen().is_some_and(|all| all.contains(&member.label))
            && !cluster.facts.cluster.corrupt
        {
            (
                Cause::DataDiffers { has_alarm: false },
                "their hashes of the same revision agree, and its own does not",
            )
        } else if is_gone && cluster.is_healthy(member) {
            (Cause::DataDeleted, "the database that its process has open is not in its data directory")
        } else {
            continue;
        };
        all.push(replace(
            cluster,
            &member.label,
            about(&member.label, cause).shown_by([evidence.to_owned()]),
        ));
    }
    for Unexamined { host, why, .. } in &cluster.unexamined {
        if !found.iter().chain(&all).any(|it| it.concerns(host)) {
            let finding =
                Finding { kind: Kind::Unknown, ..about(host, Cause::NoSsh) }.shown_by([why.clone()]);
            all.push(
                finding.provided("repair the login; to try it").only(Step::Login { host: host.clone() }),
            );
        }
    }
    all
}

/// Each host has founded a cluster of its own, because a package has started etcd before it was configured.
pub(super) fn separate_stores(cluster: &Cluster) -> Option<Finding> {
    let index = |member: &Member| member.setup.stored.as_ref().map_or(0, |data| data.index);
    let kept = cluster.members.iter().rev().max_by_key(|member| index(member))?;
    if cluster.members.len() < 2 || !cluster.members.iter().all(Member::has_founded_alone) {
        return None;
    }
    let evidence = cluster.members.iter().map(|member| {
        format!("{}: a cluster of one member, with {} entries in its log", member.label, index(member))
    });
    let mut finding = finding(Kind::Down, Cause::SeparateStores)
        .shown_by(evidence)
        .provided(format!("if only the keys on {} are needed; the other stores are moved aside", kept.label));
    for member in cluster.others(kept) {
        member.setup.data()?;
        finding = finding.repair(cluster, member, &[Repair::MoveDataAside]);
    }
    let add = Request::Add { hosts: cluster.others(kept).map(|member| member.label.clone()).collect() };
    Some(finding.operate(&with_only(cluster, kept)?, Cure::Request(add)))
}

/// The cluster once all members but one, which is a cluster of its own, are stopped and have no data.
fn with_only(cluster: &Cluster, kept: &Member) -> Option<Cluster> {
    let (mut after, stored) = (cluster.clone(), kept.setup.stored.as_ref()?);
    let member = facts::Member {
        id: stored.member?,
        name: kept.setup.name().to_owned(),
        peer_urls: vec![kept.setup.peer().to_string()],
        learner: false,
        served: true,
        host: Some(kept.label.clone()),
        health: if kept.setup.pid().is_some() { Health::Healthy } else { Health::Down },
        size: None,
    };
    after.facts.cluster = ClusterFacts {
        id: stored.cluster,
        list: ListState::Agreed,
        members: vec![member],
        ..ClusterFacts::default()
    };
    for (_, host) in after.facts.hosts.iter_mut().filter(|(name, _)| **name != kept.label) {
        (host.process, host.data, host.store) = (Process::Stopped, None, false);
    }
    Some(after)
}

/// Whether a member that was added cannot join, because its host has the data of another one.
pub(super) fn has_former_data(cluster: &Cluster, host: &str) -> bool {
    cluster.entry(host).is_some_and(|entry| !entry.served)
        && cluster.member(host).is_some_and(|member| !cluster.has_usable_data(member))
}

fn about(host: &str, cause: Cause) -> Finding {
    Finding { hosts: vec![host.to_owned()], ..finding(Kind::Down, cause) }
}

/// A finding of the planner with what the hosts add to it; `None` if they add nothing.
pub(super) fn with_cause(cluster: &Cluster, known: &Planned) -> Option<Finding> {
    let not_serving = |host: &str, cause| advised(cluster, known, about(host, cause));
    let failed = cluster.unexamined.iter();
    needs_new_member(cluster, known).or_else(|| {
        Some(match &*known.reason {
            Reason::Unreachable(host) if cluster.facts.has_quorum() && cluster.entry(host).is_none() => {
                Finding { kind: Kind::Later, ..about(host, Cause::LeftOut) }.only(Step::Status)
            }
            Reason::Unreachable(host) => {
                let why = failed.filter(|failed| failed.host == *host).map(|failed| failed.why.clone());
                advised(cluster, known, about(host, Cause::HostDown).shown_by(why))
            }
            Reason::NoAnswer(hosts) => {
                let why = failed.map(|Unexamined { host, why, .. }| format!("{host}: {why}"));
                Finding { hosts: hosts.clone(), ..as_it_is(cluster, known).shown_by(why) }
            }
            Reason::Joining(host) if !cluster.manages(host) => learner(cluster, known, host)?,
            Reason::Certificates(why) if cluster.project.is_missing => {
                finding(Kind::Unknown, Cause::NoClientCertificate)
                    .shown_by(why.iter().cloned())
                    .provided(
                        "with a client's files as ca.crt, etcd/root.crt and etcd/root.key in the folder pki",
                    )
                    .only(Step::Again)
            }
            Reason::NotServing { member, .. }
                if cluster
                    .facts
                    .cluster
                    .members
                    .iter()
                    .any(|it| it.host.is_none() && it.label() == *member && !it.served) =>
            {
                let entry = cluster.facts.cluster.members.iter().find(|it| it.label() == *member);
                let why = format!(
                    "it was added with {}, and no member has started with that URL",
                    entry?.peer_urls.join(", ")
                );
                not_serving(member, Cause::NotServing { why })
            }
            Reason::NotServing { member, why } => not_serving(member, Cause::NotServing { why: why.clone() }),
            Reason::Frozen(host) => not_serving(host, Cause::Hangs),
            Reason::FoundsAlone(host) => founds_alone(cluster, known, cluster.member(host)?)?,
            reason @ Reason::Unexamined(_)
                if known.hosts.iter().all(|host| cluster.facts.hosts.contains_key(host)) =>
            {
                Finding { reason: Cause::NotReached(reason.clone()), ..as_it_is(cluster, known) }
            }
            _ => return None,
        })
    })
}

/// The finding for a problem that a new member on the same host cures.
fn needs_new_member(cluster: &Cluster, known: &Planned) -> Option<Finding> {
    let host = known.hosts.first()?;
    let (member, foreign) = (cluster.member(host), (Cause::OtherCluster, Some("if that data is not needed")));
    let (cause, condition) = match &*known.reason {
        Reason::DataLost(_) => (Cause::DataLost, None),
        Reason::LogMissing(_) => (Cause::LogLost, None),
        Reason::Damaged { why: Damage::Differs, .. } => (Cause::DataDiffers { has_alarm: true }, None),
        Reason::Damaged { .. } => (Cause::DataDamaged, None),
        Reason::ForeignData { .. } => foreign,
        // A start that fails leaves a store without a log, which is no former member's.
        Reason::Stopped { .. }
            if has_former_data(cluster, host)
                && cluster.host(member?).is_some_and(|it| it.data.is_none()) =>
        {
            (Cause::NotServing { why: "it was added, and its first start has failed".to_owned() }, None)
        }
        Reason::Stopped { .. } if has_former_data(cluster, host) => {
            (Cause::Removed(Removal::AddedAgain), None)
        }
        Reason::NotMember(_) if cluster.is_healthy(member?) => foreign,
        Reason::NotMember(_)
            if member?.setup.stored.is_some()
                && cluster.host(member?).is_some_and(|it| it.data.is_some()) =>
        {
            (Cause::Removed(Removal::WithData), Some("to let it join again"))
        }
        Reason::NotMember(_) if cluster.project.is_missing => {
            (Cause::Removed(Removal::WithoutData), Some("to let it join"))
        }
        _ => return None,
    };
    let is_removed = matches!(cause, Cause::Removed(_));
    let log = member.and_then(Member::last_error).map(|line| format!("its log: {}", line.text));
    let mut finding = about(host, cause).shown_by(known.evidence.clone()).shown_by(log);
    finding.advice.condition = condition.map(str::to_owned);
    // `remove` leaves a host so
    let is_retired =
        |it: &Member| it.setup.stored.is_none() && it.setup.property("UnitFileState") == "disabled";
    if is_removed && member.is_some_and(is_retired) && cluster.entry(host).is_none() {
        finding.kind = Kind::Advice;
    }
    let keeps_host = |advice: &&Advice| {
        cluster.manages(host) || !matches!(advice.cure, Cure::Request(Request::Remove { .. }))
    };
    Some(match (known.advice.as_ref().filter(keeps_host), &*known.reason) {
        // the planner's condition for a host without a member speaks of an inventory
        (Some(advice), Reason::NotMember(_)) if cluster.project.is_missing && is_removed => {
            finding.follow(&Advice { condition: None, ..advice.clone() })
        }
        (Some(_), Reason::NotMember(_)) if cluster.project.is_missing => replace(cluster, host, finding),
        (Some(_), _) => advised(cluster, known, finding),
        (None, _) => replace(cluster, host, finding),
    })
}

fn founds_alone(cluster: &Cluster, known: &Planned, member: &Member) -> Option<Finding> {
    let mut finding = finding(known.kind, Cause::Planned((*known.reason).clone()));
    if member.setup.launcher.runtime == Runtime::StaticPod {
        finding = finding.provided("while all members are healthy, since kubelet restarts this one");
    }
    Some(finding.repair(cluster, member, &member.setup.set("initial-cluster-state", Some("existing"))?))
}

fn learner(cluster: &Cluster, known: &Planned, host: &str) -> Option<Finding> {
    cluster.entry(host).filter(|it| it.health == Health::Healthy)?;
    let voters = cluster.facts.cluster.members.iter().filter(|it| !it.learner).count();
    let kind = if voters < 3 && !cluster.project.is_missing { Kind::Later } else { Kind::Advice };
    let finding =
        finding(kind, Cause::Learner).on(cluster.member(host)?).shown_by([format!("voters: {voters}")]);
    // without a project, operations take a learner to be meant
    Some(match known.advice.as_ref().filter(|_| !cluster.project.is_missing) {
        Some(advice) => finding.follow(advice),
        None => finding
            .provided("unless it is meant to stay one")
            .operate(cluster, Cure::Request(Request::Add { hosts: vec![host.to_owned()] })),
    })
}

/// Adds the command that gives a host a new member, if the planner accepts that.
fn replace(cluster: &Cluster, host: &str, finding: Finding) -> Finding {
    let request = Request::Replace { hosts: vec![host.to_owned()], discard_data: true };
    match (quorate_planner::plan(&cluster.facts, &cluster.inventory, &request), cluster.member(host)) {
        // a member that has joined within the last hour counts as the replacement
        (Ok(plan), Some(member)) if plan.steps.is_empty() => {
            let mut after = cluster.clone();
            after.facts.hosts.entry(host.to_owned()).and_modify(|facts| facts.joined = None);
            finding.repair(cluster, member, &[Repair::ForgetJoin]).operate(&after, Cure::Request(request))
        }
        (Ok(_), _) => finding.operate(cluster, Cure::Request(request)),
        (Err(refusal), Some(member)) => {
            let purpose =
                format!("it cannot get a new member yet ({}); its log may say more", refusal.reason);
            finding.look(member, &purpose, Look::Log)
        }
        (Err(refusal), None) => finding
            .provided(format!("it cannot get a new member yet ({})", refusal.reason))
            .only(Step::Status),
    }
}
