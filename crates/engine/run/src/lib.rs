//! Runs playbooks: plays in order, tasks on hosts, handlers, failures, the recap.
//!
//! **Invariant:** this module emits events and prints nothing. All its decisions follow from the playbook, or from the
//! current state of the hosts.

pub mod actions;
mod ahead;
pub mod argspec;
mod batch;
mod cause;
pub mod compile;
mod debugger;
mod diagnose;
mod includes;
mod notify;
mod outbox;
mod results;
mod runner;
mod schedule;
pub mod summary;
pub mod supervisor;
pub mod target;
pub mod task;

#[cfg(test)]
use quorate_helper as _;

pub use cause::FailureCause;
pub use runner::{Playbook, Runner};

use quorate_connect::Pool;
use quorate_report::Event;
use quorate_vars::SharedVars;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};

/// The state that all tasks of a run share.
pub struct Run {
    /// Settings, inventory, variables.
    pub shared: Arc<SharedVars>,
    /// Connections.
    pub pool: Pool,
    /// Knows the clusters, and decides whether a task may stop a member.
    pub supervisor: Arc<dyn supervisor::Supervisor>,
    /// How often Ctrl-C was pressed: 1 = running tasks end normally, 2 = the run ends at once.
    pub interrupted: AtomicU8,
    /// Wakes the tasks that wait for an interruption.
    pub stopping: tokio::sync::Notify,
    /// Hashes of files on the controller: read once for all hosts.
    pub contents: actions::ContentCache,
    /// Python modules, packed by ansible-core.
    pub(crate) payloads: actions::python_modules::Payloads,
    /// The processes that run action plug-ins.
    pub(crate) action_plugins: actions::action_plugins::Workers,
    /// Records when steps begin and end, if a report needs that.
    pub clock: std::sync::OnceLock<Arc<quorate_report::record::StepClock>>,
    /// The hosts of etcd members that were seen, by member ID. An observation of a single member has only the names of
    /// the others.
    pub members: std::sync::Mutex<std::collections::HashMap<String, String>>,
    /// The steps that run now, if there is a live view.
    pub running: std::sync::OnceLock<Arc<quorate_report::RunningSteps>>,
    /// The journal, if the run is recorded.
    pub journal: std::sync::OnceLock<Arc<quorate_journal::Journal>>,
    /// The results to replay from an earlier run.
    pub resume: std::sync::OnceLock<Arc<quorate_journal::Resume>>,
    /// The predicted changes, in a run of `quorate plan`.
    pub forecast: std::sync::OnceLock<Arc<quorate_journal::forecast::Forecast>>,
    /// The saved plan from which this run must not deviate (`--plan`).
    pub saved_plan: std::sync::OnceLock<Arc<quorate_journal::forecast::PlanEnforcer>>,
    /// Blocks that are rolled back unless confirmed (`rollback_after`).
    pub switches: actions::rollback::RollbackBlocks,
    /// Messages that are repeated after the recap.
    pub summary: summary::RunSummary,
    /// Receives all events of the run.
    pub events: std::sync::Mutex<Box<dyn FnMut(Event) + Send>>,
}

/// The level of an [`Event::Verbose`] for `--show-secrets`. It is printed as it is, and no reader of events gets it.
const UNMASKED: u8 = u8::MAX;

impl Run {
    /// A run that has not begun. `reader` gets its events.
    pub fn new(
        shared: Arc<SharedVars>,
        pool: Pool,
        supervisor: Arc<dyn supervisor::Supervisor>,
        reader: Box<dyn FnMut(Event) + Send>,
    ) -> Self {
        if quorate_report::ask::has_terminal() {
            Pool::ask_about_new_hosts(quorate_report::ask::confirm);
        }
        Self {
            shared,
            pool,
            supervisor,
            interrupted: AtomicU8::new(0),
            stopping: tokio::sync::Notify::new(),
            contents: actions::ContentCache::default(),
            payloads: actions::python_modules::Payloads::default(),
            action_plugins: actions::action_plugins::Workers::default(),
            clock: std::sync::OnceLock::new(),
            members: std::sync::Mutex::default(),
            running: std::sync::OnceLock::new(),
            journal: std::sync::OnceLock::new(),
            resume: std::sync::OnceLock::new(),
            forecast: std::sync::OnceLock::new(),
            saved_plan: std::sync::OnceLock::new(),
            switches: actions::rollback::RollbackBlocks::default(),
            summary: summary::RunSummary::default(),
            events: std::sync::Mutex::new(reader),
        }
    }

    /// Emits an event to all readers.
    pub fn emit(&self, event: Event) {
        if let Event::Verbose(UNMASKED, text) = &event {
            return quorate_report::display::out_with_secrets(text);
        }
        (self.events.lock().unwrap_or_else(std::sync::PoisonError::into_inner))(event);
    }

    /// Records an observation of a cluster for the live view and for reports.
    pub fn record_cluster(&self, cluster: &str, seen: &quorate_quorum::Observation, max_lag: u64) {
        if self.running.get().is_none() && self.clock.get().is_none() {
            return;
        }
        let mut known = self.members.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
        let seen = quorate_report::record::ClusterSample::of(cluster, seen, max_lag, &mut known);
        if let Some(clock) = self.clock.get() {
            clock.record_cluster(seen.clone(), &known);
        }
        drop(known);
        if let Some(running) = self.running.get() {
            running.cluster(seen);
        }
    }

    /// Interrupts the run: no new tasks begin. Returns how often it was interrupted before.
    pub fn interrupt(&self) -> u8 {
        let before = self.interrupted.fetch_add(1, Ordering::Relaxed);
        self.stopping.notify_waiters();
        before
    }

    /// Waits until the run is interrupted.
    pub async fn wait_until_interrupted(&self) {
        let woken = self.stopping.notified();
        if !self.is_interrupted() {
            woken.await;
        }
    }

    /// Whether the run was interrupted, so that no new tasks may begin.
    pub fn is_interrupted(&self) -> bool {
        self.interrupted.load(Ordering::Relaxed) > 0
    }
}
