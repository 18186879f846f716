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
//! Not here: the arithmetic (`quorate_cluster::guard`), which tasks concern a member ([`recognise`]), who the members are
//! (`context::cluster`, or else [`undeclared`]), how to connect to them (`observe::reach`), and the turns of PostgreSQL's
//! instances ([`database`]).

mod admission;
mod change;
mod database;
mod files;
mod group;
pub mod host;
mod identity;
mod interest;
mod last_copy;
pub mod lease;
mod notes;
mod operation;
mod paths;
mod pods;
mod probation;
mod question;
mod recognise;
mod request;
mod runtime;
mod settle;
pub mod shell;
mod spared;
mod start;
mod undeclared;
mod waiting;
pub mod watch;
mod words;

pub use change::PermittedChange;
pub use interest::interest;
pub use question::{Intent, refuse_mistaken_purge};
use quorate_cluster::{
    Claim, ClaimEffect, Claims, ClusterChange, GrantedStep, MemberCondition, Observation, SeenMember,
    TargetMember,
};
use quorate_observe::EtcdCall;
use quorate_observe::context::refusal::RefusedStep;
use quorate_observe::memory::Memory;
use quorate_playbook::program::StepId;
use quorate_report::Event;
use quorate_run::actions::ActionCall;
use quorate_value::Dict;
use recognise::{DetectedEffect, Subject};
use request::GuardRequest;
pub use settle::Permit;
use settle::{SettleCondition, StoppedMember};
use shell::DetectedAction;
use std::collections::HashMap;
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
/// After waiting for this time, the run prints a warning.
const WARN_AFTER: Duration = Duration::from_secs(3);

/// Decides for all tasks of a run whether they may stop a member of an etcd cluster.
#[derive(Default)]
pub struct Guard {
    memory: Arc<Memory>,
    shared: Arc<GuardState>,
    locks: lease::Locks,
    notes: notes::RunNotes,
    entries: tokio::sync::Mutex<operation::Answers>,
    groups: group::HostGroups,
    undeclared: undeclared::Undeclared,
    databases: database::Databases,
    spared: spared::Spared,
    last_copies: last_copy::Answers,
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
    /// The hosts whose members have not been seen to keep running since their last step.
    probations: HashMap<String, probation::Probation>,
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

    /// Checks whether the step may run now. Waits for the lock of the cluster, and for temporary reasons to end.
    pub async fn check_step(&self, call: &ActionCall<'_>) -> Result<Option<Permit>, RefusedStep> {
        if operation::concerns(call) {
            Box::pin(self.enter(&EtcdCall { action: call, memory: &self.memory })).await?;
        }
        quorate_observe::parent::note_source(call);

        let (detected, actions) = (recognise::detected(call), database::actions(call));
        self.note_pause(call);
        if detected.is_empty() && actions.is_empty() {
            return self.spared.check(call).map(|()| None);
        }
        // boxed because every task calls this function, but few need the large future
        let call = &EtcdCall { action: call, memory: &self.memory };
        Box::pin(async {
            let turn = if actions.is_empty() {
                None
            } else {
                Box::pin(self.take_turn(call, &actions, group::ends_member(call, &detected))).await?
            };
            let permit = if detected.is_empty() {
                self.spared.check(call).map(|()| None)?
            } else {
                self.admit(call, detected).await?
            };

            let Some(turn) = turn else { return Ok(permit) };
            turn.begin(call, &self.postgres);
            let mut permit = permit.unwrap_or(Permit { overridden: None, watch: None, turn: None });
            permit.turn = Some(turn);
            Ok(Some(permit))
        })
        .await
    }

    /// A step begins on a host. The host of a primary waits for the others that run the same step.
    pub fn begin_step(&self, step: StepId, host: &Arc<str>) {
        self.databases.begin_step(step, host);
    }

    pub fn end_step(&self, step: StepId, host: &str) {
        self.databases.end_step(step, host);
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

    /// In check mode, warns if the guard would refuse the step according to one observation.
    async fn warn_in_check_mode(&self, request: &mut GuardRequest<'_>) {
        // with `--plan`, the guard decides when the task runs
        if request.call.run.saved_plan.get().is_some() {
            return;
        }
        let Some(seen) = self.record_absence(request).await else { return };
        if let Err(why) = request.may(&self.claims(&request.cluster_lock), &seen) {
            let refusal = RefusedStep::new(&why, request.reach.trouble.as_deref());
            request.call.run.emit(Event::Warning(refusal.check_mode_text()));
        }
    }

    /// In check mode, records for the plan that a member is stopped. `None` if the plan has removed it by then, so that it
    /// no longer runs.
    async fn record_absence(&self, request: &mut GuardRequest<'_>) -> Option<Observation> {
        let seen = request.look().await;
        if let Some(forecast) = request.call.run.forecast.get() {
            let id = seen.find(&TargetMember::host(&request.host)).and_then(|member| member.id);
            if matches!(request.step, ClusterChange::Stop(_)) && id.is_some_and(|id| forecast.removes(id)) {
                return None;
            }
            let absence = quorate_journal::forecast::MemberDowntime {
                title: request.call.title(),
                host: request.host.clone(),
                comes_back: matches!(request.step, ClusterChange::Restart(_)),
            };
            forecast.record_absence(&request.cluster.spec, &seen, request.cluster.policy.max_lag, absence);
        }
        Some(seen)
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
                request.advise(&mut why).await;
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
        let overridden = request.report(verdict, seen);
        request.cluster_lock.touch(&request.host, action.kind != DetectedEffect::Stop);

        let served =
            member.is_some_and(|member| member.serves(request.cluster.policy.max_lag) && member.id.is_some());
        let Some(member) = member.filter(|_| served) else {
            // An unhealthy member does not count for the quorum, so nothing has to be checked after the step. The lock
            // is released now, because other members may have to start meanwhile.
            drop(held_lock);
            return overridden.map(|overridden| Permit {
                overridden: Some(overridden),
                watch: None,
                turn: None,
            });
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
            runtime: request.runtime,
            afterwards,
            cluster_lock: request.cluster_lock,
            reach: request.reach,
        };
        Some(Permit { overridden, watch: Some(watch), turn: None })
    }
}

impl ClusterLock {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn touch(&self, host: &str, comes_back: bool) {
        self.state().touched.insert(host.to_owned(), comes_back);
    }

    fn begin_probation(&self, host: &str, probation: probation::Probation) {
        self.state().probations.insert(host.to_owned(), probation);
    }

    fn poison(&self, what: String) {
        self.state().poisoned.get_or_insert(what);
    }
}

/// Whether a member answers too late or has no leader, as during an election or on an overloaded machine.
fn is_unsettled(member: &SeenMember) -> bool {
    matches!(member.condition, MemberCondition::NotServing(_) | MemberCondition::Silent)
}

/// Adds the refusal that the user has overridden to a result.
fn record(result: &mut Dict, overridden: Option<&Dict>) {
    if let Some(overridden) = overridden {
        result.insert("guard_overridden", overridden.clone());
    }
}
