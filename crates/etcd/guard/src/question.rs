//! The module `etcd_guard`, which roles call before they stop members.
//!
//! In: the intended step, its hosts, and the whole cluster. Out: the reasons why it is allowed, or a [`RefusedStep`].
//! After a permission, the role's later steps on these hosts are allowed without another decision (`Allowed`).
//!
//! Not here: the rule (`quorate_etcd::guard::check_intent`).

use quorate_looking::EtcdCall;
use super::identity::{Identity, identify};
use super::{Allowed, ELECTION_TIMEOUT, Guard, POLL_INTERVAL, TRANSIENT_TIMEOUT, is_unsettled, record};
use quorate_looking::context::cluster::{Cluster, EtcdContext};
use quorate_looking::context::refusal::RefusedStep;
use quorate_looking::reach::ClusterConnections;
use quorate_report::Event;
use quorate_run::actions::ActionCall;
pub use quorate_etcd::guard::Intent;
use quorate_etcd::guard::{Approval, Question, check_intent};
use quorate_etcd::{Claims, Observation, RefusalReason, SeenMember};
use quorate_value::{Dict, Value, dict};
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

impl Guard {
    /// Decides about a role's request. After a permission, the role's later steps on these hosts are allowed.
    pub async fn question(
        &self,
        call: &EtcdCall<'_>,
        cluster: &Cluster,
        intent: Intent,
        hosts: &[String],
    ) -> Result<Dict, RefusedStep> {
        let context = EtcdContext::of(call);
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
                    self.memory.record_refusal();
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
            reach.add_cuts(&mut seen).await;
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
        if !call.check && answer.is_ok() {
            let endpoints = quorate_looking::lock::endpoints(&reach.spec, &seen);
            self.acquire_run_lock(call, cluster.name(), &reach.access, &endpoints, &seen).await.inspect_err(
                |_| {
                    self.memory.record_refusal();
                },
            )?;
        }
        let answer = match answer {
            Ok(answer) => answer,
            Err(mut why) => {
                self.memory.record_refusal();
                let trouble = reach.trouble.clone();
                quorate_looking::advice::add(&mut why, &context, cluster, &mut reach).await;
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
                let absence = quorate_journal::forecast::MemberDowntime {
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
                forecast.record_member_change(cluster.name(), quorate_journal::forecast::MemberChange::Purged);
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
        call.run.record_cluster(cluster.name(), &seen, cluster.policy.max_lag);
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

/// The rule, for a cluster of the inventory.
pub(super) fn decide(
    cluster: &Cluster,
    intent: Intent,
    hosts: &[String],
    claims: &Claims,
    seen: &Observation,
) -> Result<Approval, Box<quorate_etcd::Refusal>> {
    let listed: Vec<String> = cluster.spec.members.iter().map(|member| member.host.clone()).collect();
    let question = Question { intent, hosts, listed: &listed, fenced: &cluster.fenced };
    check_intent(&question, seen, claims, &cluster.policy, Instant::now())
}

#[cfg(test)]
#[path = "question_tests.rs"]
pub(super) mod tests;
