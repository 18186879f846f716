//! The module `etcd_guard`, which roles call before they stop members.
//!
//! In: the intended step, its hosts, and the whole cluster. Out: the reasons why it is allowed, or a [`RefusedStep`].
//! After a permission, the role's later steps on these hosts are allowed without another decision (`Allowed`).
//!
//! The rule is only arithmetic: the remaining members must be a quorum of the current member list. A whole cluster may
//! stop, and so may hosts that are in no member list. If other members are already unhealthy, the role decides, not the
//! guard.

use super::identity::{Identity, identify};
use super::{Allowed, ELECTION_TIMEOUT, Guard, POLL_INTERVAL, TRANSIENT_TIMEOUT, is_unsettled, record};
use crate::etcd::context::cluster::{Cluster, GuardContext};
use crate::etcd::context::refusal::RefusedStep;
use crate::etcd::looking::reach::{ClusterConnections, answered};
use crate::report::Event;
use crate::run::actions::ActionCall;
use quorate_etcd::guard::GrantNote;
use quorate_etcd::{
    Claims, ClusterChange, MemberCondition, Observation, RefusalReason, SeenMember, TargetMember, check_step,
};
use quorate_value::{Dict, Value, dict};
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

/// What will be done to the members on the hosts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Intent {
    /// They are stopped, and their data is moved aside.
    Purge,
    /// They are stopped.
    Stop,
    /// They are restarted.
    Restart,
}

impl Intent {
    fn describe(self, hosts: &[String]) -> String {
        let hosts = hosts.join(", ");
        match self {
            Intent::Purge => format!("purging etcd on {hosts}"),
            Intent::Stop => format!("stopping etcd on {hosts}"),
            Intent::Restart => format!("restarting etcd on {hosts}"),
        }
    }
}

impl Guard {
    /// Decides about a role's request. After a permission, the role's later steps on these hosts are allowed.
    pub(crate) async fn question(
        &self,
        call: &ActionCall<'_>,
        cluster: &Cluster,
        intent: Intent,
        hosts: &[String],
    ) -> Result<Dict, RefusedStep> {
        let context = GuardContext::of(call);
        let mut reach = ClusterConnections::new(&context, cluster, None);
        let cluster_lock = self.cluster_lock(cluster.name());
        let poisoned = cluster_lock.state().poisoned.clone().filter(|_| intent != Intent::Purge);
        let claims = Claims { held: Vec::new(), poisoned };
        let began = Instant::now();
        let mut seen = reach.observe().await;
        let mut members = hosts.to_vec();
        for host in &mut members {
            match identify(&context, cluster, &mut reach.spec, &seen, host).await {
                Identity::AsSeen => {}
                Identity::Moved => seen = reach.observe().await,
                Identity::SecondNameOf(other) if intent == Intent::Purge && !hosts.contains(&other) => {
                    self.record_refusal();
                    let reason = quorate_planner::Reason::SameMachine { host: host.clone(), other };
                    return Err(RefusedStep::of(
                        "G0124",
                        format!("{}: {reason}", intent.describe(hosts)),
                        Vec::new(),
                    ));
                }
                Identity::SecondNameOf(other) => *host = other,
            }
        }
        let (answer, seen) = loop {
            quorate_etcd::links::add_cuts(&mut seen, &reach.spec, &reach.access).await;
            match decide(cluster, intent, &members, &claims, &seen) {
                Err(why)
                    if began.elapsed() < patience(cluster, &why.why, &members, &seen)
                        && !call.run.is_interrupted()
                        && !call.check =>
                {
                    tokio::time::sleep(POLL_INTERVAL).await;
                    seen = reach.observe().await;
                }
                answer => break (answer, seen),
            }
        };
        cluster_lock.state().seen = Some(seen.clone());
        if !call.check && answer.is_ok() && !self.has_run_lock(cluster.name()).await {
            let endpoints = crate::etcd::looking::lock::endpoints(&reach.spec, &seen);
            self.acquire_run_lock(call, cluster.name(), &reach.access, &endpoints, &seen).await.inspect_err(
                |_| {
                    self.refused.store(true, Ordering::Relaxed);
                },
            )?;
        }
        let answer = match answer {
            Ok(answer) => answer,
            Err(mut why) => {
                self.record_refusal();
                let trouble = reach.trouble.clone();
                crate::etcd::looking::advice::add(&mut why, &context, cluster, &mut reach).await;
                return Err(RefusedStep::new(&why, trouble.as_deref()));
            }
        };
        let mut overridden = None;
        if let Some(refusal) = &answer.overridden {
            let refusal = RefusedStep::overridden(refusal, reach.trouble.as_deref());
            call.run.emit(Event::Warning(refusal.text.clone()));
            overridden = Some(refusal.into_record());
        }
        if let Some(forecast) = call.run.forecast.get().filter(|_| intent == Intent::Purge) {
            // the guard does not decide about the steps that follow, so they are recorded for the plan here
            for host in hosts {
                let absence = crate::forecast::MemberDowntime {
                    title: "its data is moved aside".into(),
                    host: host.clone(),
                    comes_back: false,
                };
                forecast.record_absence(&seen, cluster.policy.max_lag, absence);
            }
            let goes = |voter: &quorate_etcd::SeenMember| {
                voter.host.as_ref().is_none_or(|host| hosts.contains(host) || cluster.fenced.contains(host))
            };
            if seen.voters().all(goes) {
                forecast.record_member_change(cluster.name(), crate::forecast::MemberChange::Purged);
            }
        }
        // this is also needed in check mode, where the stops that follow are only simulated
        let mut allowed = self.allowed();
        for host in hosts {
            let how = match intent {
                Intent::Purge => Allowed::Purge,
                Intent::Stop | Intent::Restart => Allowed::Away { whole: answer.whole },
            };
            allowed.insert(host.clone(), how);
            cluster_lock.touch(host, intent == Intent::Restart);
        }
        drop(allowed);
        if intent != Intent::Restart && !call.check {
            // The members stop now, and no observation is made before another member starts.
            let mut then = seen;
            for member in &mut then.members {
                if member.host.as_ref().is_some_and(|host| hosts.contains(host)) {
                    member.condition = quorate_etcd::MemberCondition::Down;
                }
            }
            call.run.record_cluster(cluster.name(), &then, cluster.policy.max_lag);
        }
        let why: Value = answer.why.iter().map(Value::from).collect();
        let mut result = dict! {"changed" => false, "why" => why};
        record(&mut result, overridden.as_ref());
        Ok(result)
    }
}

/// The time to wait for the reason to end: the remaining members may be electing a leader.
pub(super) fn patience(
    cluster: &Cluster,
    why: &RefusalReason,
    hosts: &[String],
    seen: &Observation,
) -> Duration {
    let stays = |voter: &&SeenMember| voter.host.as_ref().is_none_or(|host| !hosts.contains(host));
    let mut broken =
        seen.voters().filter(stays).filter(|voter| !voter.serves(cluster.policy.max_lag)).peekable();
    match why {
        why if why.passes_by_itself() => TRANSIENT_TIMEOUT,
        RefusalReason::WouldLoseQuorum { .. } | RefusalReason::NoQuorumNow { .. }
            if broken.peek().is_some() && broken.all(is_unsettled) =>
        {
            cluster.election_timeout(ELECTION_TIMEOUT)
        }
        RefusalReason::WouldLoseQuorum { .. } if !seen.cuts.is_empty() => super::RECONNECT_TIMEOUT,
        _ => Duration::ZERO,
    }
}

/// A permission with its reasons.
#[derive(Debug)]
pub(super) struct Approval {
    why: Vec<String>,
    /// Whether all voters are on these hosts.
    pub(super) whole: bool,
    overridden: Option<quorate_etcd::Refusal>,
}

/// Applies the rule of this module to one observation. Pure.
pub(super) fn decide(
    cluster: &Cluster,
    intent: Intent,
    hosts: &[String],
    claims: &Claims,
    seen: &Observation,
) -> Result<Approval, Box<quorate_etcd::Refusal>> {
    // the confirmation that a host is off does not count for a member that answers
    let is_fenced = |member: &SeenMember| member.status.is_none() && cluster.fenced.contains(&member.label());
    let is_dead = |member: &SeenMember| member.condition.proven_dead() || is_fenced(member);
    let goes = |member: &SeenMember| {
        member.host.as_ref().is_some_and(|host| hosts.contains(host)) || is_fenced(member)
    };
    let all_of_inventory = cluster.spec.members.iter().all(|member| {
        hosts.contains(&member.host) || seen.find(&TargetMember::host(&member.host)).is_some_and(is_fenced)
    });
    let line = seen.members_line(Instant::now());
    let yes = |why: String, whole: bool| Approval {
        why: vec![why, format!("members: {line}")],
        whole,
        overridden: None,
    };
    // if members return different lists, "all voters" may be the claim of a single member
    let fenced = seen.members.iter().filter(|member| is_fenced(member)).map(SeenMember::label);
    let leaving: Vec<String> = hosts.iter().cloned().chain(fenced).collect();
    if claims.poisoned.is_none() && !seen.is_disputed_beyond(&leaving) {
        if !answered(seen) {
            // The member list is unknown. If a remaining member and one that stops may both be running, they may be a
            // quorum together.
            let doubtful =
                |stays: bool| seen.members.iter().any(|member| goes(member) != stays && !is_dead(member));
            if all_of_inventory || !(doubtful(true) && doubtful(false)) {
                return Ok(yes("no member answers, so there is no quorum to lose".into(), all_of_inventory));
            }
        }
        // a learner returns no member list and has no vote
        let voteless = seen.members.iter().all(|member| match &member.status {
            Some(status) => status.learner,
            None => is_dead(member),
        });
        if all_of_inventory && voteless {
            return Ok(yes("no voter is left, only learners answer".into(), true));
        }
        let voters = || seen.voters();
        let going = || voters().filter(|voter| goes(voter));
        if going().next().is_some() && going().count() == voters().count() {
            return Ok(yes("all voters stop, as requested".into(), true));
        }
        // these voters were added but have never started, so the cluster does not use them yet
        if going().next().is_some() && going().all(|voter| voter.condition == MemberCondition::Unstarted) {
            return Ok(yes("these members have never started".into(), false));
        }
    }
    let mut policy = cluster.policy.clone();
    policy.allow_degraded = true;
    let step = match (intent, hosts) {
        // in a cluster of two voters there is no quorum without this member, but the inventory may allow the outage
        (Intent::Restart, [host])
            if policy.allow_outage && seen.find(&TargetMember::host(host)).is_some() =>
        {
            ClusterChange::Restart(TargetMember::host(host))
        }
        (Intent::Stop, [host]) if policy.allow_outage && seen.find(&TargetMember::host(host)).is_some() => {
            ClusterChange::Stop(TargetMember::host(host))
        }
        _ => ClusterChange::Purge { hosts: hosts.to_vec() },
    };
    let verdict = check_step(&step, seen, claims, &policy, Instant::now()).map_err(|mut refusal| {
        refusal.step = intent.describe(hosts);
        if intent != Intent::Purge {
            refusal.way_out.retain(|line| !line.contains("etcdctl member remove"));
        }
        if let Some(rest) =
            refusal.way_out.first().and_then(|first| first.strip_prefix("or ")).map(str::to_owned)
        {
            refusal.way_out[0] = rest;
        }
        Box::new(refusal)
    })?;
    let tally = verdict.during;
    let mut why =
        vec![format!("{} of {} voters stay healthy, needed: {}", tally.healthy, tally.voters, tally.need)];
    why.push(format!("members: {line}"));
    let is_shown = |note: &&GrantNote| !matches!(note, GrantNote::StillListed(_) | GrantNote::Overridden(_));
    why.extend(verdict.notes.iter().filter(is_shown).map(ToString::to_string));
    Ok(Approval { why, whole: false, overridden: verdict.overridden().cloned() })
}

#[cfg(test)]
#[path = "question_tests.rs"]
pub(super) mod tests;
