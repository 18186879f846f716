//! The state that a run has for its etcd clusters, and the calls with which the engine reaches it.

use super::actions::FUNCTIONS;
use super::guard::{self, Guard};
use super::looking::advice;
use super::looking::preview::Preview;
use super::looking::probe::ClusterProbes;
use super::operations::Operations;
use crate::program::{Step, StepId};
use crate::run::Run;
use crate::run::actions::{ActionCall, ActionResult, Function};
use crate::run::supervisor::{Permit, Supervisor};
use crate::run::task::TaskFailure;
use futures::future::BoxFuture;
use std::any::Any;
use std::sync::{Arc, OnceLock};

#[derive(Default)]
pub(crate) struct Etcd {
    /// Decides whether a task may stop a member.
    pub(crate) guard: Guard,
    /// The operations that are under way.
    pub(crate) operations: Operations,
    /// The answers that a preview has got. Not set with a saved plan, whose steps run for real after their checks.
    pub(crate) preview: OnceLock<Arc<Preview>>,
    /// The StatefulSets whose pods are members.
    pub(crate) sets: super::looking::pods::Sets,
    /// Measures whether clients can read and write during the run (`--probe`).
    pub(crate) probe: OnceLock<Arc<ClusterProbes>>,
}

impl Run {
    /// Its state for etcd.
    pub(crate) fn etcd(&self) -> &Etcd {
        (&*self.supervisor as &dyn Any).downcast_ref().expect("no other type is a supervisor")
    }
}

impl Etcd {
    /// Ends what the run has begun in its clusters.
    pub(crate) async fn close(&self) {
        self.guard.close().await;
        for why in self.sets.close(self.operations.has_changed()).await {
            crate::report::display::warning(&format!("a stand-in pod is left: {why}"));
        }
    }
}

impl Supervisor for Etcd {
    fn actions(&self) -> &'static [(&'static str, Function)] {
        FUNCTIONS
    }

    fn is_interested(&self, call: &ActionCall<'_>) -> bool {
        Guard::is_interested(call)
    }

    fn permit<'a>(
        &'a self,
        call: &'a ActionCall<'a>,
    ) -> BoxFuture<'a, Result<Option<Box<dyn Permit>>, TaskFailure>> {
        Box::pin(async move {
            super::looking::clients::secrets::check_new_key(call)?;
            let permit = self.guard.check_step(call).await.map_err(|refusal| {
                if let Some(journal) = call.run.journal.get() {
                    journal.refused(&refusal.text);
                }
                refusal.reported(call.run)
            })?;
            Ok(permit.map(|permit| Box::new(permit) as Box<dyn Permit>))
        })
    }

    fn advised<'a>(&'a self, call: &'a ActionCall<'a>, message: &'a str) -> BoxFuture<'a, String> {
        Box::pin(advice::of_setup(call, message))
    }

    fn begin_step(&self, step: &Arc<Step>, host: &Arc<str>) {
        if let Some(probe) = self.probe.get() {
            probe.begin_step(step, host);
        }
    }

    fn end_step(&self, step: StepId, host: &Arc<str>) {
        if let Some(probe) = self.probe.get() {
            probe.end_step(step, host);
        }
    }

    fn note_change(&self, is_certain: bool, is_check: bool) {
        self.operations.note_change(is_certain);
        if !is_check {
            self.preview.get().inspect(|preview| preview.forget());
        }
    }
}

impl Permit for guard::Permit {
    fn settle<'a>(
        self: Box<Self>,
        call: &'a ActionCall<'a>,
        outcome: ActionResult,
    ) -> BoxFuture<'a, ActionResult> {
        Box::pin(guard::Permit::settle(*self, call, outcome))
    }
}

#[cfg(test)]
mod tests {
    use super::super::actions::{FUNCTIONS, SPECS};
    use crate::playbook::actions::{ACTIONS, ActionSpec, Executor};
    use std::collections::BTreeSet;

    #[test]
    fn every_action_has_a_function() {
        // `async_status` is a module, but the messages of its failures are those of an action
        let has_function = |action: &&ActionSpec| {
            matches!(action.runs, Executor::Controller | Executor::Both) && action.name != "async_status"
        };
        let known: BTreeSet<&str> = ACTIONS.iter().filter(has_function).map(|action| action.name).collect();
        let all = crate::run::actions::FUNCTIONS.iter().chain(FUNCTIONS);
        assert_eq!(known, all.map(|(name, _)| *name).collect());
        let specified: BTreeSet<&str> = SPECS.iter().map(|spec| spec.name).collect();
        assert_eq!(specified, FUNCTIONS.iter().map(|(name, _)| *name).collect());
    }
}
