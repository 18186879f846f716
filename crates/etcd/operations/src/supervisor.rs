//! The state that a run has for its etcd clusters, and the calls with which the engine reaches it.

use super::actions::FUNCTIONS;
use crate::plan::Operations;
use futures::future::BoxFuture;
use quorate_connect::Pool;
use quorate_guard::Guard;
use quorate_observe::context::cluster::EtcdContext;
use quorate_observe::memory::Memory;
use quorate_observe::probe::ClusterProbes;
use quorate_observe::{EtcdCall, advice};
use quorate_playbook::diag::Diag;
use quorate_playbook::program::{Step, StepId};
use quorate_report::Event;
use quorate_run::Run;
use quorate_run::actions::{ActionCall, ActionResult};
use quorate_run::supervisor::{Interest, Permit, Supervisor};
use quorate_run::task::TaskFailure;
use quorate_value::Dict;
use quorate_vars::{PlayVars, SharedVars};
use std::sync::{Arc, OnceLock};

/// A run, with the state that it has for its clusters.
pub struct EtcdRun {
    pub run: Arc<Run>,
    pub etcd: Arc<Etcd>,
}

impl EtcdRun {
    pub fn new(shared: Arc<SharedVars>, pool: Pool, reader: Box<dyn FnMut(Event) + Send>) -> Self {
        let memory = Arc::<Memory>::default();
        let guard = Guard::new(memory.clone());
        let etcd =
            Arc::new(Etcd { memory, guard, operations: Operations::default(), probe: OnceLock::new() });
        Self { run: Arc::new(Run::new(shared, pool, etcd.clone(), reader)), etcd }
    }
}

impl std::ops::Deref for EtcdRun {
    type Target = Arc<Run>;

    fn deref(&self) -> &Arc<Run> {
        &self.run
    }
}

pub struct Etcd {
    pub memory: Arc<Memory>,
    /// Decides whether a task may stop a member.
    pub guard: Guard,
    /// The operations that are under way.
    pub operations: Operations,
    /// Measures whether clients can read and write during the run (`--probe`).
    pub probe: OnceLock<Arc<ClusterProbes>>,
}

impl Etcd {
    fn call<'a>(&'a self, action: &'a ActionCall<'a>) -> EtcdCall<'a> {
        EtcdCall { action, memory: &self.memory }
    }

    /// Ends what the run has begun in its clusters.
    pub async fn close(&self) {
        self.guard.close().await;
        for why in self.memory.sets.close(self.memory.has_changed()).await {
            quorate_report::display::warning(&format!("a stand-in pod is left: {why}"));
        }
    }
}

impl Supervisor for Etcd {
    fn action<'a>(&'a self, name: &str, call: &'a ActionCall<'a>) -> Option<BoxFuture<'a, ActionResult>> {
        let (_, function) = FUNCTIONS.iter().find(|(known, _)| *known == name)?;
        Some(Box::pin(async move { Ok((function(&self.call(call), self).await?, Vec::new())) }))
    }

    fn left_open(&self) -> Vec<String> {
        self.guard.postgres.left_open()
    }

    fn in_service<'a>(
        &'a self,
        run: &'a Arc<Run>,
        play: &'a Arc<PlayVars>,
        hosts: Vec<Arc<str>>,
    ) -> BoxFuture<'a, Result<Vec<Arc<str>>, Diag>> {
        Box::pin(async move {
            if !self.memory.drains.concerns(&play.vars) {
                return Ok(hosts);
            }
            let context = EtcdContext::between_tasks(run, &self.memory, play.clone());
            quorate_observe::drain::in_service(&context, hosts).await
        })
    }

    fn interest(&self, call: &ActionCall<'_>) -> Interest {
        quorate_guard::interest(call)
    }

    fn permit<'a>(
        &'a self,
        call: &'a ActionCall<'a>,
    ) -> BoxFuture<'a, Result<Option<Box<dyn Permit>>, TaskFailure>> {
        Box::pin(async move {
            let call = &self.call(call);
            quorate_observe::clients::secrets::check_new_key(call)?;
            let permit = self.guard.check_step(call).await.map_err(|refusal| {
                if let Some(journal) = call.run.journal.get() {
                    journal.refused(&refusal.text);
                }
                refusal.reported(&EtcdContext::of(call))
            })?;
            Ok(permit.map(|permit| Box::new(permit) as Box<dyn Permit>))
        })
    }

    fn watch(&self, call: &ActionCall<'_>) -> Option<Dict> {
        self.guard.watch(call)
    }

    fn advised<'a>(&'a self, call: &'a ActionCall<'a>, message: &'a str) -> BoxFuture<'a, String> {
        Box::pin(async move { advice::of_setup(&self.call(call), message).await })
    }

    fn begin_step(&self, step: &Arc<Step>, host: &Arc<str>) {
        self.guard.begin_step(step.id, host);
        if let Some(probe) = self.probe.get() {
            probe.begin_step(step, host);
        }
    }

    fn end_step(&self, step: StepId, host: &Arc<str>) {
        self.guard.end_step(step, host);
        if let Some(probe) = self.probe.get() {
            probe.end_step(step, host);
        }
    }

    fn note_change(&self, is_certain: bool, is_check: bool) {
        self.memory.note_change(is_certain);
        if !is_check {
            self.memory.preview.get().inspect(|preview| preview.forget());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::actions::{FUNCTIONS, specs};
    use quorate_playbook::playbook::actions::{ACTIONS, ActionSpec, Executor};
    use std::collections::BTreeSet;

    #[test]
    fn every_action_has_a_function() {
        // `async_status` is a module, but the messages of its failures are those of an action
        let has_function = |action: &&ActionSpec| {
            matches!(action.runs, Executor::Controller | Executor::Both) && action.name != "async_status"
        };
        let known: BTreeSet<&str> = ACTIONS.iter().filter(has_function).map(|action| action.name).collect();
        let all = quorate_run::actions::FUNCTIONS.iter().map(|(name, _)| *name);
        assert_eq!(known, all.chain(FUNCTIONS.iter().map(|(name, _)| *name)).collect());
        let specified: BTreeSet<&str> = specs().map(|spec| spec.name).collect();
        assert_eq!(specified, FUNCTIONS.iter().map(|(name, _)| *name).collect());
    }
}
