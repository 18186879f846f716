//! The turn of a task that takes instances away, and the wait until they replicate again.
//!
//! **Invariant:** an instance is marked before its task runs. So later tasks wait for it, however that one ends.

use super::cost::{self, Cost};
use super::observer::Observer;
use super::recognise::{Action, Target};
use super::rule;
use super::state::{self, Mark};
use crate::waiting::Waiting;
use crate::watch::Watched;
use quorate_observe::EtcdCall;
use quorate_observe::memory::Memory;
use quorate_planner::clients::UnitState;
use quorate_run::actions::{ActionCall, ActionResult};
use quorate_run::task::TaskFailure;
use quorate_value::Value;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The time between two looks at a cluster. Each one examines hosts.
pub(super) const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// After this time, a task that has returned early is considered to have had no effect. Patroni's unit gets 30 s to stop.
const EFFECT_TIMEOUT: Duration = Duration::from_secs(45);
/// The number of looks in a row that have to agree. A receiver of the log also exists while it tries to connect, and a unit is
/// stopped for a moment during a restart.
const LOOKS: usize = 2;

pub(crate) struct Turn {
    pub(super) taken: Vec<Taken>,
    pub(super) memory: Arc<Memory>,
}

/// An instance that a task takes away.
pub(super) struct Taken {
    pub(super) observer: Observer,
    pub(super) cost: Cost,
    action: Action,
    /// The turn in its cluster.
    pub(super) held: Option<tokio::sync::OwnedMutexGuard<()>>,
    /// It works now, and has to afterwards.
    pub(super) comes_back: bool,
}

impl Turn {
    /// Records and prints what the task is about to do.
    pub(crate) fn begin(&self, call: &EtcdCall<'_>, lines: &Watched) {
        for it in &self.taken {
            let own = &it.observer.own;
            lines.announce(call, own.scope(), &it.describe());
            if it.cost == Cost::Stop {
                it.mark(Some(Mark::Stopped));
            } else if it.comes_back && !call.check {
                let expected = Mark::Expected(Instant::now() + state::timeout(call));
                it.mark(Some(if it.action.is_scheduled { Mark::Scheduled } else { expected }));
            }
        }
    }

    /// Waits until the instances work again. The task fails if one does not.
    pub(crate) async fn settle(self, call: &ActionCall<'_>, outcome: ActionResult) -> ActionResult {
        let call = &EtcdCall { action: call, memory: &self.memory };
        let is_set =
            |name| outcome.as_ref().is_ok_and(|(result, _)| result.get(name).is_some_and(Value::is_truthy));
        let has_failed = outcome.is_err() || is_set("failed");
        let has_acted = is_set("changed") || is_set("started");

        let mut troubles = Vec::new();
        for mut it in self.taken.into_iter().filter(|it| it.comes_back && !it.action.is_scheduled) {
            it.mark(Some(Mark::Expected(Instant::now() + state::timeout(call))));
            // A later task may start what does not start at boot.
            let stays_down = it.action.target == Target::Host && !it.observer.own.starts_at_boot;
            let returns_early = it.action.returns_early || call.async_.is_some_and(|(_, poll)| poll == 0);
            let _waiting = Waiting::begin(call, "PostgreSQL to work again");
            // A reboot may end the connection of its task.
            if returns_early && (has_acted || has_failed) {
                it.wait_for_effect(call).await;
            }
            if has_acted && !has_failed && !stays_down {
                troubles.extend(it.wait_for_return(call).await.err());
            }
        }

        match outcome {
            Ok((mut result, _)) if !troubles.is_empty() => {
                result.insert("msg", troubles.join(". "));
                result.insert("failed", true);
                Err(TaskFailure { result, ..TaskFailure::default() })
            }
            outcome => outcome,
        }
    }
}

impl Taken {
    /// Whether the task reboots the host of a PostgreSQL that runs.
    pub(super) fn reboots(&self) -> bool {
        self.action.target == Target::Host && self.cost == Cost::Restart && !self.observer.own.is_idle
    }

    pub(super) fn new(observer: Observer, cost: Cost, action: Action) -> Self {
        Self { observer, cost, action, held: None, comes_back: false }
    }

    pub(super) fn describe(&self) -> String {
        cost::describe(self.cost, &self.action, &self.observer.own.host)
    }

    fn mark(&self, mark: Option<Mark>) {
        self.observer.cluster.mark(&self.observer.own.name, mark);
    }

    /// Until then, the old process looks like one that has restarted.
    async fn wait_for_effect(&mut self, call: &EtcdCall<'_>) {
        let began = Instant::now();
        while began.elapsed() < EFFECT_TIMEOUT && !call.run.is_interrupted() {
            let clients = self.observer.look(&[]).await;
            let own = &self.observer.own;
            let is_same = rule::find(&clients, &own.name).is_some_and(|now| now.process == own.process);
            if !is_same || rule::trouble(&clients, &own.name).is_some() {
                return;
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    async fn wait_for_return(&mut self, call: &EtcdCall<'_>) -> Result<(), String> {
        let (began, mut good, mut failed) = (Instant::now(), 0, 0);
        loop {
            let clients = self.observer.look(&[]).await;
            let own = &self.observer.own;
            let trouble = rule::trouble(&clients, &own.name);
            let has_failed = rule::find(&clients, &own.name).is_some_and(|it| it.state == UnitState::Failed);
            (good, failed) =
                (if trouble.is_none() { good + 1 } else { 0 }, if has_failed { failed + 1 } else { 0 });
            if good == LOOKS || rule::is_paused(&clients, &own.name) {
                self.mark(None);
                return Ok(());
            }

            let is_over =
                failed == LOOKS || began.elapsed() >= state::timeout(call) || call.run.is_interrupted();
            if let Some(why) = trouble.filter(|_| is_over) {
                self.mark(Some(Mark::Expected(Instant::now())));
                return Err(format!(
                    "{} does not work again {} s after the {}: {why}. Until it does, this run takes no other instance of \
                     PostgreSQL cluster {} away",
                    own.name,
                    began.elapsed().as_secs(),
                    self.describe(),
                    own.scope()
                ));
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}
