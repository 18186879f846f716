//! The module `etcd_guard`, which roles call before they stop members.
//!
//! In: the intended step, its hosts, and the whole cluster. Out: the reasons why it is allowed, or a [`RefusedStep`].
//! After a permission, the role's later steps on these hosts are allowed without another decision (`Allowed`).
//!
//! Not here: the rule (`quorate_cluster::guard::check_intent`).

use super::identity::{Identity, identify};
use super::{Allowed, ELECTION_TIMEOUT, Guard, POLL_INTERVAL, TRANSIENT_TIMEOUT, is_unsettled, record};
pub use quorate_cluster::guard::Intent;
use quorate_cluster::guard::{Approval, Question, check_intent};
use quorate_cluster::{Claims, MemberCondition, Observation, RefusalReason, SeenMember, TargetMember};
use quorate_journal::forecast::{Forecast, MemberChange, MemberDowntime};
use quorate_observe::EtcdCall;
use quorate_observe::context::cluster::{Cluster, EtcdContext};
use quorate_observe::context::refusal::RefusedStep;
use quorate_observe::reach::ClusterConnections;
use quorate_report::Event;
use quorate_value::{Dict, Value, dict};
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
        let refused = |_: &RefusedStep| self.memory.record_refusal();

        let (answer, seen) = Box::pin(self.observe_and_answer(&context, cluster, &mut reach, intent, hosts))
            .await
            .inspect_err(refused)?;

        // Other runs have to wait from here on, since the guard does not decide about the role's steps.
        if !call.check {
            let endpoints = quorate_observe::lock::endpoints(&reach.spec, &seen);
            self.acquire_run_lock(call, cluster.name(), &reach.access, &endpoints, &seen)
                .await
                .inspect_err(refused)?;
        }

        // This is also needed in check mode, where the stops that follow are only simulated.
        self.allow(cluster, intent, hosts, answer.whole);
        if intent == Intent::Purge
            && let Some(forecast) = call.run.forecast.get()
        {
            foresee_purge(forecast, cluster, hosts, &seen);
        }
        call.run.record_cluster(cluster.name(), &seen, cluster.policy.max_lag);

        let why: Value = answer.why.iter().map(Value::from).collect();
        let mut result = dict! {"changed" => false, "why" => why, "whole" => answer.whole};
        if let Some(refusal) = &answer.overridden {
            let refusal = RefusedStep::overridden(refusal, reach.trouble.as_deref());
            call.run.emit(Event::Warning(refusal.text.clone()));
            record(&mut result, Some(&refusal.into_record()));
        }
        Ok(result)
    }

    /// Applies the rule, again and again while the reason for a refusal may pass.
    async fn observe_and_answer(
        &self,
        context: &EtcdContext,
        cluster: &Cluster,
        reach: &mut ClusterConnections,
        intent: Intent,
        hosts: &[String],
    ) -> Result<(Approval, Observation), RefusedStep> {
        let cluster_lock = self.cluster_lock(cluster.name());
        let poisoned = if intent == Intent::Purge { None } else { cluster_lock.state().poisoned.clone() };
        let claims = Claims { held: Vec::new(), poisoned };

        let began = Instant::now();
        let (members, mut seen) = members_on(context, cluster, reach, intent, hosts).await?;
        if intent == Intent::Purge {
            refuse_mistaken_purge(context, &members, &seen)?;
        }

        loop {
            reach.add_cuts(&mut seen).await;
            cluster_lock.state().seen = Some(seen.clone());
            let mut why = match decide(cluster, intent, &members, &claims, &seen) {
                Ok(answer) => return Ok((answer, seen)),
                Err(why) => why,
            };

            let is_lasting = began.elapsed() >= patience(cluster, &why.why, &members, &seen);
            if is_lasting || context.is_check || context.run.is_interrupted() {
                let trouble = reach.trouble.clone();
                quorate_observe::advice::add(&mut why, context, cluster, reach).await;
                return Err(RefusedStep::new(&why, trouble.as_deref()));
            }

            tokio::time::sleep(POLL_INTERVAL).await;
            seen = reach.observe().await;
        }
    }

    fn allow(&self, cluster: &Cluster, intent: Intent, hosts: &[String], whole: bool) {
        let how = match intent {
            Intent::Purge => Allowed::Purge,
            Intent::Stop | Intent::Restart => Allowed::Away { whole },
        };
        for host in hosts {
            self.allowed().insert(host.clone(), how);
            self.spared.note(host, false);
            self.cluster_lock(cluster.name()).touch(host, intent == Intent::Restart);
        }
    }
}

/// Observes the cluster, and finds the names under which it has the members of these hosts.
async fn members_on(
    context: &EtcdContext,
    cluster: &Cluster,
    reach: &mut ClusterConnections,
    intent: Intent,
    hosts: &[String],
) -> Result<(Vec<String>, Observation), RefusedStep> {
    let mut seen = reach.observe().await;
    let mut members = hosts.to_vec();
    for host in &mut members {
        match identify(context, cluster, &mut reach.spec, &seen, host).await {
            Identity::AsSeen => {}
            Identity::Moved => seen = reach.observe().await,
            Identity::SecondNameOf(other) if intent == Intent::Purge && !hosts.contains(&other) => {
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
    Ok((members, seen))
}

/// Refuses to purge a member that runs, or may run, if the command line has likely mistakes.
pub fn refuse_mistaken_purge(
    context: &EtcdContext,
    hosts: &[String],
    seen: &Observation,
) -> Result<(), RefusedStep> {
    let mistakes = context.run.shared.widening_mistakes.get().map_or(&[][..], Vec::as_slice);
    let may_run = |host: &String| {
        let member = seen.find(&TargetMember::host(host));
        member.is_none_or(|it| !matches!(it.condition, MemberCondition::Down | MemberCondition::Unstarted))
    };
    if mistakes.is_empty() || !hosts.iter().any(may_run) {
        return Ok(());
    }

    let message = format!(
        "{}: cluster {} runs there, and the command looks like a mistake. {}",
        Intent::Purge.describe(hosts),
        seen.cluster,
        mistakes.join(". ")
    );
    Err(RefusedStep::of("E0314", message, Vec::new()))
}

/// Records a purge for the plan, since its steps will not come to the guard.
fn foresee_purge(forecast: &Forecast, cluster: &Cluster, hosts: &[String], seen: &Observation) {
    const TITLE: &str = "its data is moved aside";
    // A restore asks before its first step, and again before the members stop.
    let foreseen: Vec<MemberDowntime> =
        forecast.clusters().into_iter().flat_map(|it| it.steps).map(|(step, _)| step).collect();
    for host in hosts.iter().filter(|host| !foreseen.iter().any(|it| it.host == **host && it.title == TITLE))
    {
        let absence = MemberDowntime { title: TITLE.into(), host: host.clone(), comes_back: false };
        forecast.record_absence(&cluster.spec, seen, cluster.policy.max_lag, absence);
    }

    let goes = |voter: &SeenMember| {
        voter.host.as_ref().is_none_or(|host| hosts.contains(host) || cluster.fenced.contains(host))
    };
    if seen.voters().all(goes) {
        forecast.record_member_change(cluster.name(), MemberChange::Purged);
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
        RefusalReason::WouldLoseQuorum { .. } if !seen.doubtful_links().is_empty() => {
            super::RECONNECT_TIMEOUT
        }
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
) -> Result<Approval, Box<quorate_cluster::Refusal>> {
    let listed: Vec<String> = cluster.spec.members.iter().map(|member| member.host.clone()).collect();
    let question = Question { intent, hosts, listed: &listed, fenced: &cluster.fenced };
    check_intent(&question, seen, claims, &cluster.policy, Instant::now())
}

#[cfg(test)]
#[path = "question_tests.rs"]
pub(super) mod tests;
