//! The guard in a run: steps that stop a member of an etcd cluster run one at a time, and only if the cluster keeps its
//! quorum without the member.
//!
//! In: every task, right before it runs. Out: nothing (for most tasks), a [`Permit`], or a [`RefusedStep`] with the
//! facts.
//!
//! **Invariant:** a permit is based on an observation that is made while this run holds the lock of the cluster. The
//! lock is released only after the member was observed to be healthy again (or stopped, for steps that stop it). If a
//! step is interrupted, or its member does not become healthy, no further step on this cluster is allowed for the rest
//! of the run.
//!
//! Not here: the arithmetic (`quorate_etcd::guard`), which tasks concern a member ([`recognise`]), who the members are
//! (`context::cluster`), and how to connect to them (`looking::reach`).

mod change;
mod files;
mod group;
pub mod host;
mod identity;
pub mod lease;
mod paths;
mod pods;
mod question;
mod recognise;
mod runtime;
mod settle;
pub mod shell;
mod start;
pub mod watch;
mod words;

use quorate_looking::{EtcdCall, advice};
use quorate_looking::memory::Memory;
use quorate_looking::context::cluster::{Cluster, EtcdContext};
use quorate_looking::context::refusal::RefusedStep;
use quorate_looking::reach::ClusterConnections;
use quorate_looking::routes::{self, FailedAttempts, HelperRoute};
use quorate_report::Event;
use quorate_run::actions::ActionCall;
use group::GroupDecision;
pub use question::Intent;
use quorate_etcd::guard::GrantNote;
use quorate_etcd::{Claim, ClaimEffect, Claims, ClusterChange, GrantedStep, GuardPolicy, MemberCondition, MemberId, Observation, RefusalReason, SeenMember, TargetMember, check_step};
use quorate_value::Dict;
use recognise::{DetectedEffect, Subject};
pub use settle::Permit;
use settle::{SettleCondition, StoppedMember};
use shell::DetectedAction;
use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// Maximum time to wait for a temporary reason to end.
const TRANSIENT_TIMEOUT: Duration = Duration::from_mins(1);
/// Maximum time to wait for a member that this run has restarted and that still refuses connections.
const RESTART_TIMEOUT: Duration = Duration::from_secs(3);
/// Maximum time to wait for an election, or for an overloaded machine.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum time to wait for a connection between two members, one of which may have just started.
const RECONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// Time between two observations of a cluster.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Time between the return of a member and the next step: etcd counts a member as connected only after 5 s.
const COOLDOWN: Duration = Duration::from_secs(5);
/// After waiting for this time, the run prints a warning.
const WARN_AFTER: Duration = Duration::from_secs(3);

/// Decides for all tasks of a run whether they may stop a member of an etcd cluster.
#[derive(Default)]
pub struct Guard {
    memory: Arc<Memory>,
    shared: Arc<GuardState>,
    locks: lease::Locks,
    groups: group::HostGroups,
    /// The PostgreSQL clusters that depend on the run.
    pub postgres: crate::watch::Watched,
}

/// State that all permits of a run share.
#[derive(Default)]
struct GuardState {
    clusters: Mutex<HashMap<String, Arc<ClusterLock>>>,
    /// The slots that are currently held, for all clusters.
    held: Mutex<Vec<Claim>>,
    /// The permission that `etcd_guard` has given for each host.
    allowed: Mutex<HashMap<String, Allowed>>,
}

/// A permission that the module `etcd_guard` has given for a host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Allowed {
    /// The member may be stopped and purged until it is started again.
    Purge,
    /// The member may be stopped once.
    Away {
        /// The request was for all voters, so the whole cluster may stop.
        whole: bool,
    },
}

/// The lock and the state of one cluster in this run.
#[derive(Default)]
struct ClusterLock {
    mutex: Arc<tokio::sync::Mutex<()>>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// The failed step after which this run must not change any member of the cluster.
    poisoned: Option<String>,
    /// Hosts whose member this run has stopped (false), or started or restarted (true: it is expected to become
    /// healthy).
    touched: HashMap<String, bool>,
    /// The step that holds the lock of the cluster, for messages.
    holder: Option<String>,
    /// Time when the lock was last released.
    last_release: Option<Instant>,
    /// The last observation. It shows since when a member has not answered.
    seen: Option<Observation>,
}

/// Whether a module with these arguments stops a member of an etcd cluster, as far as the arguments show.
pub fn takes_away(module: &str, args: &Dict) -> bool {
    let mut detected = recognise::of_module(module, args);
    // whether an upgrade concerns etcd can be found out only on the host
    detected.retain(|action| !matches!(action.subject, Subject::Packages(_)));
    recognise::combined_action(&detected, &[], &[]).is_some_and(|action| action.kind != DetectedEffect::Start)
}

impl Guard {
    pub fn new(memory: Arc<Memory>) -> Self {
        Self { memory, ..Self::default() }
    }

    /// Whether any step was refused.
    pub fn refused(&self) -> bool {
        self.memory.has_refused()
    }

    /// Whether a task can concern the guard at all. This makes no connections.
    pub fn is_interested(call: &ActionCall<'_>) -> bool {
        let member = || call.delegated.is_some() || call.scope.lookup("etcd_cluster").is_some();
        recognise::detected(call)
            .iter()
            .any(|action| !matches!(action.subject, Subject::Packages(_)) || member())
    }

    /// Checks whether the step may run now. Waits for the lock of the cluster, and for temporary reasons to end.
    pub async fn check_step(&self, call: &ActionCall<'_>) -> Result<Option<Permit>, RefusedStep> {
        let detected = recognise::detected(call);
        if detected.is_empty() {
            return Ok(None);
        }
        // boxed because every task calls this function, but few need the large future
        Box::pin(self.check_detected(&EtcdCall { action: call, memory: &self.memory }, detected)).await
    }

    async fn check_detected(
        &self,
        call: &EtcdCall<'_>,
        detected: Vec<DetectedAction>,
    ) -> Result<Option<Permit>, RefusedStep> {
        let context = EtcdContext::of(call);
        // a command about pods can run on any host
        let pod = pods::member_pods(&context, &detected);
        let host = pod.as_ref().map_or(call.delegated.unwrap_or(call.host), |pod| pod.hosts[0].as_str());
        let Some(mut cluster) = Cluster::of(&context, host) else { return Ok(None) };
        let action = match &pod {
            Some(pod) => pod.action.clone(),
            None => match recognise::combined_action(&detected, &cluster.units, &cluster.data) {
                Some(action) => action,
                None => return Ok(None),
            },
        };
        if let Subject::Packages(packages) = &action.subject
            && !Box::pin(host::may_upgrade(call, packages, &cluster.units)).await
        {
            return Ok(None);
        }
        tracing::debug!(host, cluster = cluster.name(), kind = ?action.kind, task = %call.step.title(), "the guard decides");
        let cluster_lock = self.cluster_lock(cluster.name());
        let allowed = self.allowed().get(host).copied();
        let deletes_data = recognise::deletes_data(&detected, &cluster.data);
        let comes_back = match action.kind {
            DetectedEffect::Start | DetectedEffect::Restart => allowed != Some(Allowed::Purge),
            DetectedEffect::Stop | DetectedEffect::Kill => {
                allowed.is_none() && !deletes_data && start::may_follow(call)
            }
        };
        if comes_back
            && pod.is_none()
            && let Some(refusal) = Box::pin(start::refusal(call, &context, &cluster, &action, host)).await
        {
            if !cluster.policy.override_quorum {
                self.memory.record_refusal();
                return Err(refusal);
            }
            // the facts are left out, because they are advice, and the user has decided otherwise
            call.run.emit(Event::Warning(RefusedStep { facts: Vec::new(), ..refusal }.override_text()));
        }
        if action.kind == DetectedEffect::Start {
            self.forget_allowance(host);
            cluster_lock.touch(host, true);
            return Ok(None);
        }
        if allowed == Some(Allowed::Purge) {
            return Ok(None);
        }
        if let Some(Allowed::Away { whole }) = allowed {
            cluster.policy.allow_degraded = true;
            cluster.policy.allow_outage |= whole;
        }
        let through = pod.is_none().then(|| HelperRoute::new(call.target.clone(), call.become_.cloned()));
        let mut request = GuardRequest {
            call,
            host: host.to_owned(),
            step: step(&action, host),
            reach: ClusterConnections::new(&context, &cluster, through),
            cluster,
            cluster_lock,
            preapproved: allowed.is_some(),
            is_identified: pod.is_some(),
        };
        let is_group = allowed.is_none() && pod.is_none() && group::is_final(&action, deletes_data);
        // if the member is down, deleting its files stops no member, but the step may stop the whole cluster with it
        if matches!(action.subject, Subject::Path(_)) && !call.check {
            let arrival = is_group.then(|| self.arrive(&request));
            if !request.member_runs().await {
                arrival.into_iter().for_each(group::Arrival::leave);
                return Ok(None);
            }
        }
        let waits = |what| {
            if let Some(running) = call.run.running.get() {
                running.waits(call.step.id, call.host, what);
            }
        };
        waits(Some("guard"));
        if is_group {
            match Box::pin(self.decide_for_group(&mut request)).await {
                GroupDecision::Alone => {}
                GroupDecision::Part => {
                    request.cluster.policy.allow_degraded = true;
                    request.preapproved = true;
                }
                GroupDecision::Refused(refusal) if call.check => {
                    waits(None);
                    call.run.emit(Event::Warning(refusal.check_mode_text()));
                    return Ok(None);
                }
                GroupDecision::Refused(refusal) => {
                    self.memory.record_refusal();
                    return Err(refusal);
                }
                GroupDecision::Whole => {
                    waits(None);
                    request.cluster_lock.touch(host, action.kind != DetectedEffect::Stop);
                    if call.check {
                        self.record_absence(&mut request).await;
                    }
                    return Ok(None);
                }
            }
        }
        if call.check {
            waits(None);
            self.warn_in_check_mode(&mut request).await;
            return Ok(None);
        }
        let held_lock = request.lock_cluster().await?;
        let refused = |refusal| {
            self.memory.record_refusal();
            refusal
        };
        if pod.is_some() {
            let hosts = request.reach.spec.members.iter().map(|member| member.host.as_str());
            routes::start_helpers(&context, hosts).await;
        }
        request.acquire_run_lock(self).await.map_err(refused)?;
        if let Some(pod) = pod.as_ref().filter(|pod| pod.hosts.len() > 1) {
            pods::decide_for_all(self, &mut request, pod).await.map_err(refused)?;
        }
        let mut decided = self.decide(&mut request).await.map_err(refused)?;
        let rest = self.cooldown(request.cluster.name());
        if !rest.is_zero() {
            tokio::time::sleep(rest).await;
            decided = self.decide(&mut request).await.map_err(refused)?;
        }
        waits(None);
        let (verdict, seen) = decided;
        request.continue_run_lock(self, &seen).await;
        if allowed.is_some() {
            self.allowed().remove(host);
        }
        Ok(self.grant(request, &action, held_lock, &verdict, &seen).await)
    }

    /// The time until the next member of a cluster may stop.
    pub fn cooldown(&self, cluster: &str) -> Duration {
        let released = self.cluster_lock(cluster).state().last_release;
        released.map_or(Duration::ZERO, |at| COOLDOWN.saturating_sub(at.elapsed()))
    }

    fn cluster_lock(&self, cluster: &str) -> Arc<ClusterLock> {
        let mut clusters = self.shared.clusters.lock().unwrap_or_else(PoisonError::into_inner);
        clusters.entry(cluster.to_owned()).or_default().clone()
    }

    /// Whether `etcd_guard` has allowed the member of a host to stop.
    pub fn allows(&self, host: &str) -> bool {
        self.allowed().contains_key(host)
    }

    /// Ends that permission, since the member counts for the quorum again.
    pub fn revoke(&self, host: &str) {
        self.allowed().remove(host);
    }

    fn allowed(&self) -> MutexGuard<'_, HashMap<String, Allowed>> {
        self.shared.allowed.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Removes the permission of `etcd_guard` for a host whose member starts, because the member counts for the quorum
    /// again.
    fn forget_allowance(&self, host: &str) {
        self.allowed().remove(host);
    }

    /// In check mode, warns if the guard would refuse the step according to one observation.
    async fn warn_in_check_mode(&self, request: &mut GuardRequest<'_>) {
        // with `--plan`, the guard decides when the task runs
        if request.call.run.saved_plan.get().is_some() {
            return;
        }
        let seen = self.record_absence(request).await;
        if let Err(why) = request.may(&self.claims(&request.cluster_lock), &seen) {
            let refusal = RefusedStep::new(&why, request.reach.trouble.as_deref());
            request.call.run.emit(Event::Warning(refusal.check_mode_text()));
        }
    }

    /// In check mode, records for the plan that a member is stopped.
    async fn record_absence(&self, request: &mut GuardRequest<'_>) -> Observation {
        let seen = request.look().await;
        if let Some(forecast) = request.call.run.forecast.get() {
            let absence = quorate_journal::forecast::MemberDowntime {
                title: request.call.title(),
                host: request.host.clone(),
                comes_back: matches!(request.step, ClusterChange::Restart(_)),
            };
            forecast.record_absence(&seen, request.cluster.policy.max_lag, absence);
        }
        seen
    }

    fn claims(&self, cluster_lock: &ClusterLock) -> Claims {
        let held = self.shared.held.lock().unwrap_or_else(PoisonError::into_inner).clone();
        Claims { held, poisoned: cluster_lock.state().poisoned.clone() }
    }

    /// Observes the cluster and decides. Repeats this while the reason for a refusal is temporary.
    async fn decide(
        &self,
        request: &mut GuardRequest<'_>,
    ) -> Result<(GrantedStep, Observation), RefusedStep> {
        let began = Instant::now();
        let mut warned = false;
        loop {
            let seen = request.look().await;
            let mut why = match request.may(&self.claims(&request.cluster_lock), &seen) {
                Ok(verdict) => return Ok((verdict, seen)),
                Err(why) => why,
            };
            let waited = began.elapsed();
            let patience = request.patience(&why.why, &seen);
            if waited >= patience || request.call.run.is_interrupted() {
                let trouble = request.reach.trouble.clone();
                advice::add(&mut why, &EtcdContext::of(request.call), &request.cluster, &mut request.reach)
                    .await;
                return Err(RefusedStep::new(&why, trouble.as_deref()));
            }
            if !warned && waited >= WARN_AFTER {
                warned = true;
                let text = format!(
                    "{}: {why}; waiting up to {} s for this to pass",
                    request.host,
                    patience.as_secs()
                );
                request.call.run.emit(Event::Warning(text));
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Grants the permit: records the claim, prints warnings, and moves the leadership to another member.
    async fn grant(
        &self,
        request: GuardRequest<'_>,
        action: &DetectedAction,
        held_lock: tokio::sync::OwnedMutexGuard<()>,
        verdict: &GrantedStep,
        seen: &Observation,
    ) -> Option<Permit> {
        let member = seen.find(&TargetMember::host(&request.host));
        let mut overridden = None;
        for note in &verdict.notes {
            match note {
                GrantNote::Overridden(refusal) => {
                    let refusal = RefusedStep::overridden(refusal, request.reach.trouble.as_deref());
                    request.call.run.emit(Event::Warning(refusal.text.clone()));
                    overridden = Some(refusal.into_record());
                }
                GrantNote::Degraded(_) | GrantNote::Outage if !request.preapproved => {
                    request.call.run.emit(Event::Warning(format!("{}: {note}", request.step.describe(seen))));
                }
                note => request.emit(1, format!("{}: {note}", request.step.describe(seen))),
            }
        }
        request.cluster_lock.touch(&request.host, action.kind != DetectedEffect::Stop);
        let served =
            member.is_some_and(|member| member.serves(request.cluster.policy.max_lag) && member.id.is_some());
        let Some(member) = member.filter(|_| served) else {
            // An unhealthy member does not count for the quorum, so nothing has to be checked after the step. The lock
            // is released now, because other members may have to start meanwhile.
            drop(held_lock);
            return overridden.map(|overridden| Permit { overridden: Some(overridden), watch: None });
        };
        if overridden.is_none() && seen.leader == member.id {
            request.move_leadership(seen, member.id).await;
        }
        request.reach.use_running_helpers_only();
        let holder = format!("{} ({})", request.step.describe(seen), request.call.title());
        request.cluster_lock.state().holder = Some(holder.clone());
        let claim = Claim {
            cluster: request.cluster.name().to_owned(),
            member: member.id,
            host: Some(request.host.clone()),
            effect: ClaimEffect::Absence,
            holder,
        };
        self.shared.held.lock().unwrap_or_else(PoisonError::into_inner).push(claim.clone());
        let afterwards = SettleCondition::of(
            action,
            request.call.async_.is_some(),
            overridden.is_some(),
            verdict.during.has_quorum(),
        );
        let watch = StoppedMember {
            presence: afterwards.presence(&request.reach, &request.host).await,
            held_lock,
            healthy_since: None,
            shared: self.shared.clone(),
            memory: self.memory.clone(),
            claim,
            host: request.host,
            step: request.step.describe(seen),
            id: member.id,
            role: member.role,
            max_lag: request.cluster.policy.max_lag,
            run: request.call.run.clone(),
            cluster: request.cluster.name().to_owned(),
            db_size: member.status.as_ref().map_or(0, |status| status.db_size),
            runtime: quorate_looking::inventory::runtime(request.call.scope),
            afterwards,
            cluster_lock: request.cluster_lock,
            reach: request.reach,
        };
        Some(Permit { overridden, watch: Some(watch) })
    }
}

impl ClusterLock {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn touch(&self, host: &str, comes_back: bool) {
        self.state().touched.insert(host.to_owned(), comes_back);
    }

    fn poison(&self, what: String) {
        self.state().poisoned.get_or_insert(what);
    }
}

/// Whether a member answers too late or has no leader, as during an election or on an overloaded machine.
fn is_unsettled(member: &SeenMember) -> bool {
    matches!(member.condition, MemberCondition::NotServing(_) | MemberCondition::Silent)
}

/// The step as a value for the guard's rules.
fn step(action: &DetectedAction, host: &str) -> ClusterChange {
    match action.kind {
        DetectedEffect::Stop | DetectedEffect::Kill => ClusterChange::Stop(TargetMember::host(host)),
        DetectedEffect::Restart | DetectedEffect::Start => ClusterChange::Restart(TargetMember::host(host)),
    }
}

/// One request to the guard.
struct GuardRequest<'a> {
    call: &'a EtcdCall<'a>,
    host: String,
    step: ClusterChange,
    cluster: Cluster,
    reach: ClusterConnections,
    cluster_lock: Arc<ClusterLock>,
    /// `etcd_guard` was run before, or the whole group of hosts was checked together.
    preapproved: bool,
    /// It is known which member the host has.
    is_identified: bool,
}

impl GuardRequest<'_> {
    fn emit(&self, level: u8, text: String) {
        self.call.run.emit(Event::Verbose(level, text));
    }

    /// Waits for this run's lock of the cluster.
    async fn lock_cluster(&self) -> Result<tokio::sync::OwnedMutexGuard<()>, RefusedStep> {
        let held_lock = if let Ok(held_lock) = self.cluster_lock.mutex.clone().try_lock_owned() {
            held_lock
        } else {
            let holder = self.cluster_lock.state().holder.clone().unwrap_or_else(|| "another step".into());
            self.emit(
                1,
                format!(
                    "{} waits for another step: {holder} on cluster \"{}\"",
                    self.host,
                    self.cluster.name()
                ),
            );
            self.cluster_lock.mutex.clone().lock_owned().await
        };
        self.cluster_lock.state().holder = Some(format!("{} ({})", self.host, self.call.title()));
        if self.call.run.is_interrupted() {
            let message = "interrupted before this step began".to_owned();
            return Err(RefusedStep {
                text: format!("{}: {message}", self.host),
                message,
                code: "interrupted".into(),
                facts: vec![],
            });
        }
        Ok(held_lock)
    }

    /// Observes the cluster.
    async fn look(&mut self) -> Observation {
        let mut seen = self.reach.observe().await;
        if !std::mem::replace(&mut self.is_identified, true) {
            let context = EtcdContext::of(self.call);
            match Box::pin(identity::identify(
                &context,
                &self.cluster,
                &mut self.reach.spec,
                &seen,
                &self.host,
            ))
            .await
            {
                identity::Identity::AsSeen => {}
                identity::Identity::Moved => seen = self.reach.observe().await,
                identity::Identity::SecondNameOf(other) => {
                    if let ClusterChange::Stop(target) | ClusterChange::Restart(target) = &mut self.step {
                        *target = TargetMember::host(&other);
                    }
                    self.host = other;
                }
            }
        }
        self.reach.add_cuts(&mut seen).await;
        let mut state = self.cluster_lock.state();
        if let Some(before) = &state.seen {
            seen = seen.with_earlier_answers(before);
        }
        self.call.run.record_cluster(self.cluster.name(), &seen, self.cluster.policy.max_lag);
        state.seen = Some(seen.clone());
        seen
    }

    /// Whether this host's member runs.
    async fn member_runs(&mut self) -> bool {
        let target = TargetMember::host(&self.host);
        self.look()
            .await
            .find(&target)
            .is_some_and(|member| member.condition != quorate_etcd::MemberCondition::Down)
    }

    fn may(&self, claims: &Claims, seen: &Observation) -> Result<GrantedStep, quorate_etcd::Refusal> {
        check_step(&self.step, seen, claims, &self.cluster.policy, Instant::now())
    }

    /// The time to wait for this reason to end.
    fn patience(&self, why: &RefusalReason, seen: &Observation) -> Duration {
        if why.passes_by_itself() {
            return TRANSIENT_TIMEOUT;
        }
        if !matches!(
            why,
            RefusalReason::WouldLoseQuorum { .. }
                | RefusalReason::Degraded { .. }
                | RefusalReason::NoQuorumNow { .. }
        ) {
            return Duration::ZERO;
        }
        // Only members that this run has started or restarted may become healthy soon. Others are not waited for.
        let state = self.cluster_lock.state();
        let broken = seen.voters().filter(|voter| {
            voter.host.as_deref() != Some(&self.host) && !voter.serves(self.cluster.policy.max_lag)
        });
        let mut patience = if seen.cuts.is_empty() { Duration::ZERO } else { RECONNECT_TIMEOUT };
        for voter in broken {
            let dead = voter.condition == MemberCondition::Down;
            patience = patience.max(match voter.host.as_ref().and_then(|host| state.touched.get(host)) {
                Some(true) if dead => RESTART_TIMEOUT,
                Some(true) => TRANSIENT_TIMEOUT,
                // this run has stopped it on purpose, so only the other members matter
                Some(false) => Duration::ZERO,
                None if is_unsettled(voter) => self.cluster.election_timeout(ELECTION_TIMEOUT),
                None => return Duration::ZERO,
            });
        }
        patience
    }

    /// Moves the leadership to the voter that is furthest ahead, so that clients need not wait for an election. If this
    /// fails, etcd moves it when it stops.
    async fn move_leadership(&self, seen: &Observation, leader: Option<MemberId>) {
        let policy: &GuardPolicy = &self.cluster.policy;
        let others = seen.voters().filter(|voter| voter.id != leader && voter.serves(policy.max_lag));
        // members that were already restarted are preferred, because on any other one the leadership would have to move
        // again
        let touched = self.cluster_lock.state().touched.clone();
        let ahead = |voter: &&quorate_etcd::SeenMember| {
            let had_its_turn = voter.host.as_ref().is_some_and(|host| touched.contains_key(host));
            (!had_its_turn, voter.lag.unwrap_or(u64::MAX))
        };
        let Some(next_leader) = others.min_by_key(ahead) else { return };
        let member = self.reach.spec.members.iter().find(|member| member.host == self.host);
        let (Some(id), Some(member)) = (next_leader.id, member) else { return };
        let moved = async {
            let client = quorate_etcd::MemberClient::connect(&member.client, &self.reach.access).await?;
            client.move_leader(id).await
        };
        match tokio::time::timeout(Duration::from_secs(3), moved).await {
            Ok(Ok(())) => self.emit(
                1,
                format!(
                    "leadership of cluster \"{}\" moved from {} to {}",
                    self.cluster.name(),
                    self.host,
                    next_leader.label()
                ),
            ),
            Ok(Err(error)) => {
                self.emit(1, format!("cannot move the leadership away from {}: {error}", self.host));
            }
            Err(_) => self
                .emit(1, format!("cannot move the leadership away from {}: no answer within 3 s", self.host)),
        }
    }
}

/// Adds the refusal that the user has overridden to a result.
fn record(result: &mut Dict, overridden: Option<&Dict>) {
    if let Some(overridden) = overridden {
        result.insert("guard_overridden", overridden.clone());
    }
}
