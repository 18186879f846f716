//! What a run knows about PostgreSQL clusters between its tasks: whose turn it is, and what it has stopped or restarted.

use quorate_observe::EtcdCall;
use quorate_observe::context::cluster::value;
use quorate_observe::patroni::host::Instance;
use quorate_playbook::playbook::number;
use quorate_playbook::program::StepId;
use std::collections::{BTreeMap, HashMap};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// The time that an instance gets to replicate again, unless `etcd_client_timeout` is set. It may include a boot and a recovery.
const RETURN_TIMEOUT: Duration = Duration::from_mins(5);

/// The prefix of a cluster's keys, and the system identifier of its data: clusters in two etcds may have the same name.
pub(super) type ClusterId = (String, Option<String>);

#[derive(Default)]
pub(crate) struct Databases {
    clusters: Mutex<BTreeMap<ClusterId, Arc<Database>>>,
    /// The step that each host is running.
    steps: Mutex<HashMap<Arc<str>, (StepId, Phase)>>,
    /// The number of hosts that come to a group of etcd once their instances may stop.
    pub(super) deciding: AtomicUsize,
    /// A task may have paused a cluster, so the playbook is in charge of its pause.
    pub(super) may_have_paused: AtomicBool,
}

/// How far a host is with its step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Phase {
    /// It is not known yet whether the step concerns an instance.
    Begun,
    Unconcerned,
    Replica,
    Primary,
    /// The instances on this host go without a turn.
    Leaves(String),
}

/// One cluster.
pub(super) struct Database {
    pub(super) id: ClusterId,
    pub(super) turn: Arc<tokio::sync::Mutex<()>>,
    /// The instances that tasks have found, by their names.
    instances: Mutex<BTreeMap<String, Known>>,
}

#[derive(Clone)]
pub(super) struct Known {
    pub(super) host: String,
    pub(super) mark: Option<Mark>,
}

/// What the run has done to an instance, and has not seen undone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Mark {
    Stopped,
    /// It has to work again by this time.
    Expected(Instant),
    /// Its host reboots at a later time.
    Scheduled,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

pub(super) fn timeout(call: &EtcdCall<'_>) -> Duration {
    let seconds = value(call.scope, "etcd_client_timeout").and_then(|it| number(&it));
    seconds.and_then(|it| Duration::try_from_secs_f64(it.clamp(1.0, 86_400.0)).ok()).unwrap_or(RETURN_TIMEOUT)
}

impl Databases {
    pub(crate) fn begin_step(&self, step: StepId, host: &Arc<str>) {
        lock(&self.steps).insert(host.clone(), (step, Phase::Begun));
    }

    pub(crate) fn end_step(&self, step: StepId, host: &str) {
        let mut steps = lock(&self.steps);
        if steps.get(host).is_some_and(|(running, _)| *running == step) {
            steps.remove(host);
        }
    }

    pub(crate) fn is_deciding(&self) -> bool {
        self.deciding.load(Ordering::Relaxed) > 0
    }

    pub(super) fn enter(&self, call: &EtcdCall<'_>, phase: Phase) {
        if let Some((_, own)) = lock(&self.steps).get_mut(&**call.host) {
            *own = phase;
        }
    }

    /// Whether another host runs the same step, and has or may have a replica of this cluster. A host that has not begun
    /// the step may be waiting for a fork, which this one holds.
    pub(super) fn awaits_replica(&self, call: &EtcdCall<'_>, cluster: &Database) -> bool {
        let known = cluster.known();
        lock(&self.steps).iter().filter(|(_, (step, _))| *step == call.step.id).any(|(host, (_, phase))| {
            match phase {
                Phase::Begun => true,
                Phase::Unconcerned | Phase::Replica => known.values().any(|it| *it.host == **host),
                Phase::Primary | Phase::Leaves(_) => false,
            }
        })
    }

    /// The hosts whose instances go without a turn at the moment.
    pub(super) fn leaving(&self) -> Vec<String> {
        let host = |(_, phase): &(StepId, Phase)| {
            if let Phase::Leaves(host) = phase { Some(host.clone()) } else { None }
        };
        lock(&self.steps).values().filter_map(host).collect()
    }

    /// The cluster of an instance, which is known from now on.
    pub(super) fn cluster_of(&self, instance: &Instance) -> Arc<Database> {
        let id = (instance.prefix.clone(), instance.identifier.clone());
        let new = || Arc::new(Database { id: id.clone(), turn: Arc::default(), instances: Mutex::default() });
        let cluster = lock(&self.clusters).entry(id.clone()).or_insert_with(new).clone();
        let known = Known { host: instance.host.clone(), mark: None };
        lock(&cluster.instances).entry(instance.name.clone()).or_insert(known);
        cluster
    }

    /// A task starts Patroni on a host. What the run has stopped there has to work before another instance goes.
    pub(super) fn note_start(&self, call: &EtcdCall<'_>, host: &str) {
        for cluster in lock(&self.clusters).values() {
            for known in
                lock(&cluster.instances).values_mut().filter(|it| it.host == host && it.mark.is_some())
            {
                known.mark = (!call.check).then(|| Mark::Expected(Instant::now() + timeout(call)));
            }
        }
    }
}

impl Database {
    pub(super) fn known(&self) -> BTreeMap<String, Known> {
        lock(&self.instances).clone()
    }

    pub(super) fn mark(&self, name: &str, mark: Option<Mark>) {
        if let Some(known) = lock(&self.instances).get_mut(name) {
            known.mark = mark;
        }
    }
}
