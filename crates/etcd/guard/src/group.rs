//! If a task stops members on several hosts, the guard decides once for all of them, before the first member stops.
//!
//! In: such a step, when a host reaches it. Out: an [`GroupDecision`], which is the same for all hosts of the group.
//!
//! **Invariant:** no member of a group stops before the answer exists. A whole cluster may stop if the playbook says
//! so, after a snapshot, but a part of it only if the rest keeps its quorum. A refusal comes while all members still run.
//!
//! Restarts are not groups: they run one after another, and each decision is based on a new observation. But restarts
//! that delete the data first are a group: such a member cannot become healthy, so waiting for it would leave half a
//! cluster.
//!
//! The hosts of a group are known only when they have reached the step, because a condition, a dynamic include or a
//! failure may exclude some. So the guard determines which hosts are expected, and waits for them.

use super::question::{self, Intent};
use super::recognise::{self, DetectedEffect, Subject};
use super::shell::DetectedAction;
use super::{Guard, GuardRequest, POLL_INTERVAL};
use quorate_cluster::{Claims, Observation, SeenMember};
use quorate_observe::EtcdCall;
use quorate_observe::context::cluster::{Cluster, data_directories};
use quorate_observe::context::refusal::RefusedStep;
use quorate_playbook::playbook::{InheritedKeyword, Loop, number};
use quorate_playbook::program::{Step, StepId};
use quorate_report::Event;
use quorate_value::{Value, str_of};
use quorate_vars::{TaskScope, render};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// Hosts at the same position start such a step at the same moment. If no further host has arrived for this time, none
/// is expected any more.
const ARRIVAL_TIMEOUT: Duration = Duration::from_secs(2);
/// The same for steps without a barrier (such as `file`), which each host starts when it reaches them.
const ARRIVAL_TIMEOUT_WITHOUT_BARRIER: Duration = Duration::from_secs(10);
/// Time between two checks whether all hosts have arrived.
const CHECK_INTERVAL: Duration = Duration::from_millis(20);

/// The guard's answer for every host of a group.
#[derive(Debug, Clone)]
pub(super) enum GroupDecision {
    /// The whole cluster stops, all members at once.
    Whole,
    /// These members may stop, one after another.
    Part,
    /// There is no group. The guard decides about the single member.
    Alone,
    /// None of the members may stop.
    Refused(RefusedStep),
}

/// Identifies a group: the step, the index of the loop item, and the cluster.
type GroupKey = (StepId, usize, String);

/// All groups of a run.
#[derive(Default)]
pub(super) struct HostGroups {
    all: Mutex<BTreeMap<GroupKey, Arc<Group>>>,
    /// Number of hosts that wait for their group. Each of them uses one of the `forks`.
    waiting: AtomicUsize,
}

#[derive(Default)]
struct Group {
    /// The hosts that have arrived. The value is true after the host has received the answer.
    hosts: Mutex<BTreeMap<String, bool>>,
    /// The hosts that the answer includes, and the answer.
    decision: tokio::sync::OnceCell<(BTreeSet<String>, GroupDecision)>,
}

impl Group {
    fn hosts(&self) -> MutexGuard<'_, BTreeMap<String, bool>> {
        self.hosts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether a host can still join this group: it has not received the answer yet, and no answer exists without it.
    fn can_join(&self, host: &str) -> bool {
        let served = self.hosts().get(host).copied().unwrap_or(false);
        !served && self.decision.get().is_none_or(|(hosts, _)| hosts.contains(host))
    }
}

impl HostGroups {
    /// Returns the group of a host. If the host arrives again (for a retry, or in the next batch), a new group begins.
    fn join(&self, name: &GroupKey, host: &str) -> Arc<Group> {
        let mut all = self.all.lock().unwrap_or_else(PoisonError::into_inner);
        let group = all.entry(name.clone()).or_default();
        if !group.can_join(host) {
            *group = Arc::default();
        }
        group.hosts().entry(host.to_owned()).or_insert(false);
        group.clone()
    }

    /// Whether a refusal includes this host, which has not received it yet.
    fn has_refusal_for(&self, name: &GroupKey, host: &str) -> bool {
        let all = self.all.lock().unwrap_or_else(PoisonError::into_inner);
        all.get(name).is_some_and(|group| {
            matches!(group.decision.get(), Some((_, GroupDecision::Refused(_)))) && group.can_join(host)
        })
    }
}

/// A host that counts for its group, although it may not need the answer.
pub(super) struct Arrival(Arc<Group>, String);

impl Arrival {
    /// The host continues without the answer.
    pub(super) fn leave(self) {
        self.0.hosts().insert(self.1, true);
    }
}

/// Counts one host until it is dropped.
pub(super) struct Counted<'a>(&'a AtomicUsize);

impl<'a> Counted<'a> {
    pub(super) fn begin(count: &'a AtomicUsize) -> Self {
        count.fetch_add(1, Ordering::Relaxed);
        Counted(count)
    }
}

impl Drop for Counted<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Whether a step stops members without starting them again, so that waiting for one of them before the next step is
/// useless.
pub(super) fn is_final(action: &DetectedAction, deletes_data: bool) -> bool {
    action.kind == DetectedEffect::Stop || (action.kind == DetectedEffect::Restart && deletes_data)
}

/// Whether a step with these actions may be one of a group, as far as that shows without its host.
pub(super) fn ends_member(call: &EtcdCall<'_>, detected: &[DetectedAction]) -> bool {
    let data = data_directories(call.scope);
    recognise::combined_action(detected, &[], &data)
        .is_some_and(|action| is_final(&action, recognise::deletes_data(detected, &data)))
}

impl Guard {
    /// Records that a host has reached its step, before it is known whether it has anything to stop.
    pub(super) fn arrive(&self, request: &GuardRequest<'_>) -> Arrival {
        let name = (request.call.step.id, request.call.nth, request.cluster.name().to_owned());
        Arrival(self.groups.join(&name, &request.host), request.host.clone())
    }

    /// Returns the answer for the group that this step belongs to on this host.
    pub(super) async fn decide_for_group(&self, request: &mut GuardRequest<'_>) -> GroupDecision {
        let call = request.call;
        let own = request.host.clone();
        let one_after_another = hosts_of_delegated_items(call, &request.cluster);
        let in_turn = one_after_another.len() > 1;
        let expected = if in_turn { one_after_another } else { expected_hosts(call, &request.cluster, &own) };
        let item = if in_turn { usize::MAX } else { call.nth };
        let name = (call.step.id, item, request.cluster.name().to_owned());

        // Hosts that were refused have failed, and are no longer expected. That must not leave the last one alone.
        let is_alone = expected.len() < 2 && !self.groups.has_refusal_for(&name, &own);
        if is_alone && request.cluster.spec.members.len() > 1 {
            return GroupDecision::Alone;
        }

        loop {
            let group = self.groups.join(&name, &own);
            let waiting = Counted::begin(&self.groups.waiting);
            let decision = group.decision.get_or_init(|| async {
                let hosts = if in_turn {
                    expected.clone()
                } else {
                    self.wait_for_hosts(call, &group, &expected).await
                };
                let answer = self.observe_and_decide(request, &hosts).await;
                (hosts, answer)
            });
            let (hosts, answer) = Box::pin(decision).await;
            drop(waiting);
            // if this host arrived after the answer was determined without it, it joins a new group
            if hosts.contains(&own) {
                group.hosts().insert(own, true);
                return answer.clone();
            }
        }
    }

    /// Waits for the expected hosts, and returns those that have arrived.
    async fn wait_for_hosts(
        &self,
        call: &EtcdCall<'_>,
        group: &Group,
        expected: &BTreeSet<String>,
    ) -> BTreeSet<String> {
        let quiet = match call.module.as_str() {
            "file" | "package" | "apt" | "yum" | "dnf" | "dnf5" | "apk" => ARRIVAL_TIMEOUT_WITHOUT_BARRIER,
            _ => ARRIVAL_TIMEOUT,
        };
        let max_parallel_hosts = max_parallel_hosts(call);
        let (mut last, mut count) = (Instant::now(), 0);
        loop {
            let arrived: BTreeSet<String> = group.hosts().keys().cloned().collect();
            let alive = call.play.alive.read().unwrap_or_else(PoisonError::into_inner).clone();
            let lost = |host: &String| !alive.is_empty() && !alive.iter().any(|name| **name == **host);
            let missing = expected.iter().any(|host| !arrived.contains(host) && !lost(host));
            if !missing || call.run.is_interrupted() {
                return arrived;
            }
            // with `-f` or `throttle`, the other hosts start only after these have continued
            if self.groups.waiting.load(Ordering::Relaxed) >= max_parallel_hosts {
                let all = if is_for_all(call.step) { expected.clone() } else { BTreeSet::new() };
                return arrived.into_iter().chain(all).collect();
            }
            if arrived.len() > count || self.undeclared.is_searching() || self.databases.is_deciding() {
                (last, count) = (Instant::now(), arrived.len());
            } else if last.elapsed() >= quiet {
                return arrived;
            }
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
    }

    /// Observes the cluster and applies the same rule as `etcd_guard`.
    async fn observe_and_decide(
        &self,
        request: &mut GuardRequest<'_>,
        hosts: &BTreeSet<String>,
    ) -> GroupDecision {
        if hosts.len() < 2 && request.cluster.spec.members.len() > 1 {
            return GroupDecision::Alone;
        }
        let mut hosts: Vec<String> = hosts.iter().cloned().collect();
        let expected = expected_hosts(request.call, &request.cluster, &request.host);
        // wait for the end of a step that is already running
        let _held_lock = match request.lock_cluster().await {
            Ok(held_lock) => held_lock,
            Err(refusal) => return GroupDecision::Refused(refusal),
        };
        let began = Instant::now();
        let (answer, seen) = loop {
            let seen = request.look().await;
            // a host that runs the step, too, does not ask if it has nothing left to stop
            let down =
                seen.members.iter().filter(|it| it.condition == quorate_cluster::MemberCondition::Down);
            for host in down.filter_map(|it| it.host.clone()).filter(|_| is_for_all(request.call.step)) {
                if expected.contains(&host) && !hosts.contains(&host) {
                    hosts.push(host);
                }
            }
            match question::decide(&request.cluster, Intent::Stop, &hosts, &Claims::default(), &seen) {
                Err(why)
                    if began.elapsed() < question::patience(&request.cluster, &why.why, &hosts, &seen)
                        && !request.call.run.is_interrupted()
                        && !request.call.check =>
                {
                    tokio::time::sleep(POLL_INTERVAL).await;
                }
                answer => break (answer, seen),
            }
        };
        let whole = match answer {
            Ok(yes) => yes.whole,
            Err(mut why) => {
                why.way_out =
                    way_out(request, &hosts, &seen).into_iter().map(quorate_cluster::WayOut::Hint).collect();
                return GroupDecision::Refused(RefusedStep::new(&why, request.reach.trouble.as_deref()));
            }
        };
        if !whole {
            return GroupDecision::Part;
        }
        if !request.call.check {
            if let Err(refusal) = request.acquire_run_lock(self).await {
                return GroupDecision::Refused(refusal);
            }
            let saved = self.save_before_outage(request, &seen).await;
            if seen.commits() || saved.is_some() {
                let text = format!(
                    "{} stops all members of cluster \"{}\" ({}): the cluster is unavailable from now on{}",
                    request.call.title(),
                    request.cluster.name(),
                    hosts.join(", "),
                    saved.map_or_default(|sentence| format!(". {sentence}"))
                );
                request.call.run.emit(Event::Warning(text));
            }
        }
        GroupDecision::Whole
    }
}

/// Advice if a part of a cluster may not stop.
fn way_out(request: &GuardRequest<'_>, hosts: &[String], seen: &Observation) -> Vec<String> {
    let stays = |voter: &&SeenMember| voter.host.as_ref().is_none_or(|host| !hosts.contains(host));
    let rest: Vec<&SeenMember> = seen.voters().filter(stays).collect();
    let broken: Vec<String> = rest
        .iter()
        .filter(|voter| !voter.serves(request.cluster.policy.max_lag))
        .map(|voter| voter.label())
        .collect();
    let rest: Vec<String> = rest.into_iter().map(SeenMember::label).collect();
    let mut lines = Vec::new();
    if !broken.is_empty() {
        lines.push(format!("bring {} back first", broken.join(", ")));
    }
    lines.push(format!("stop fewer members at a time:  -l {}", hosts.first().cloned().unwrap_or_default()));
    let later = request.call.play.all_hosts.read().unwrap_or_else(PoisonError::into_inner).clone();
    let comes_later = |host: &String| later.iter().any(|name| **name == **host);
    lines.push(if !rest.is_empty() && rest.iter().all(comes_later) {
        format!(
            "to stop the whole cluster, also run this on {}, in the same batch (without `serial`)",
            rest.join(", ")
        )
    } else {
        format!("to stop the whole cluster, also run this on {} at the same time", rest.join(", "))
    });
    lines
}

/// The number of hosts that can run this step at the same time.
fn max_parallel_hosts(call: &EtcdCall<'_>) -> usize {
    let throttle = call
        .step
        .keywords
        .get(InheritedKeyword::Throttle)
        .and_then(|value| render::value(call.scope, value).ok());
    let throttle = throttle.and_then(|value| number(&value)).filter(|most| *most >= 1.0);
    call.run.shared.options.forks.max(1).min(throttle.map_or(usize::MAX, |most| most as usize))
}

/// Whether every host of the play runs this step: it is not a handler, and it is in the playbook itself or on the
/// command line, and not in a file that may be included for some hosts only.
fn is_for_all(step: &Step) -> bool {
    !step.context.handlers
        && quorate_value::source_of(step.task.span.file).is_none_or(|source| {
            source.text.lines().any(|line| line.starts_with("- hosts:") || line.starts_with("  hosts:"))
        })
}

/// The hosts whose members this step stops, as far as conditions and arguments show.
pub(super) fn expected_hosts(call: &EtcdCall<'_>, cluster: &Cluster, own: &str) -> BTreeSet<String> {
    let read = |list: &std::sync::RwLock<Arc<Vec<Arc<str>>>>| {
        list.read().unwrap_or_else(PoisonError::into_inner).clone()
    };
    let (batch, alive) = (read(&call.play.batch), read(&call.play.alive));
    let mut found = BTreeSet::from([own.to_owned()]);
    let once = call
        .step
        .keywords
        .get(InheritedKeyword::RunOnce)
        .is_some_and(|value| value.to_bool_loose() != Some(false));
    if !once {
        let others = batch.iter().filter(|host| *host != call.host && alive.contains(host));
        found.extend(others.filter_map(|host| {
            let mut scope = TaskScope::new(&call.run.shared, call.play, host, Some(call.step));
            scope.locals = call.scope.locals.clone();
            stopped_member(call, &scope, cluster)
        }));
    }
    found
}

/// The hosts in a loop that delegates its items to the hosts of several members, one after another.
fn hosts_of_delegated_items(call: &EtcdCall<'_>, cluster: &Cluster) -> BTreeSet<String> {
    let (Some(_), Some(looped)) = (call.delegated, &call.step.task.looped) else { return BTreeSet::new() };
    let items = match looped {
        Loop { lookup: None, items, .. } => render::value(call.scope, items).ok(),
        Loop { lookup: Some(name), items, .. } if name == "items" => render::value(call.scope, items).ok(),
        Loop { .. } => None,
    };
    let Some(Value::List(items)) = items else { return BTreeSet::new() };
    let var = render::value(call.scope, &call.step.task.loop_control.loop_var).map(|name| str_of(&name));
    let var = var.unwrap_or_else(|_| "item".into());
    let of = |item: &Value| {
        let mut scope = call.scope.fork();
        scope.locals.insert(var.as_str(), item.clone());
        stopped_member(call, &scope, cluster)
    };
    items.iter().filter_map(of).collect()
}

/// The host whose member this step stops with these variables, if it stops one.
fn stopped_member(call: &EtcdCall<'_>, scope: &TaskScope, cluster: &Cluster) -> Option<String> {
    let step = call.step;
    if !step.keywords.when.iter().all(|condition| render::condition(scope, condition).unwrap_or(false)) {
        return None;
    }
    let host = match step.keywords.get(InheritedKeyword::DelegateTo) {
        Some(written) => str_of(&render::value(scope, written).ok()?),
        None => scope.host.to_string(),
    };
    if !cluster.spec.members.iter().any(|member| member.host == host) {
        return None;
    }
    // a script does not depend on the host
    let detected = match call.module.as_str() {
        "script" => recognise::detected(call),
        module => recognise::in_cluster(
            module,
            render::value(scope, &step.task.action.args).ok()?.as_dict()?,
            cluster,
        ),
    };
    let action = recognise::combined_action(&detected, &cluster.units, &cluster.data)?;
    let deletes_data = recognise::deletes_data(&detected, &cluster.data);
    (is_final(&action, deletes_data) && !matches!(action.subject, Subject::Pods(_))).then_some(host)
}
