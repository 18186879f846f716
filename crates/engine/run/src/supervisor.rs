//! All that the engine knows about the clusters that a run works on.

use super::Run;
use super::actions::{ActionCall, ActionResult};
use super::task::TaskFailure;
use futures::future::BoxFuture;
use quorate_playbook::diag::Diag;
use quorate_playbook::program::{Step, StepId};
use quorate_value::Dict;
use quorate_vars::PlayVars;
use std::sync::Arc;

/// Adds actions to a run, and decides whether its tasks may run.
pub trait Supervisor: Send + Sync {
    /// Begins one of its actions; `None` if it has none of this name.
    fn action<'a>(&'a self, name: &str, call: &'a ActionCall<'a>) -> Option<BoxFuture<'a, ActionResult>>;

    /// Warnings about what stays unfinished if the program ends at once.
    fn left_open(&self) -> Vec<String>;

    /// Those of a play's hosts on which it runs: a host may be taken out of service.
    fn in_service<'a>(
        &'a self,
        run: &'a Arc<Run>,
        play: &'a Arc<PlayVars>,
        hosts: Vec<Arc<str>>,
    ) -> BoxFuture<'a, Result<Vec<Arc<str>>, Diag>>;

    /// Whether a task may need a permit. This makes no connections.
    fn interest(&self, call: &ActionCall<'_>) -> Interest;

    /// Waits until a task may run. Most tasks need no permit.
    fn permit<'a>(
        &'a self,
        call: &'a ActionCall<'a>,
    ) -> BoxFuture<'a, Result<Option<Box<dyn Permit>>, TaskFailure>>;

    /// What the helper has to watch while it runs a permitted task. This makes no connections.
    fn watch(&self, call: &ActionCall<'_>) -> Option<Dict>;

    /// The message of a failed assertion, with advice that would not be refused.
    fn advised<'a>(&'a self, call: &'a ActionCall<'a>, message: &'a str) -> BoxFuture<'a, String>;

    /// A step begins on a host.
    fn begin_step(&self, step: &Arc<Step>, host: &Arc<str>);

    /// A step has ended on a host.
    fn end_step(&self, step: StepId, host: &Arc<str>);

    /// A task has changed something, or has failed and may have. In check mode, it only would.
    fn note_change(&self, is_certain: bool, is_check: bool);
}

/// When the supervisor has to be asked about a task, at the task's turn.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Interest {
    /// Never: it permits the task whatever the state of the hosts is.
    None,
    /// Unless the task turns out to change nothing.
    InChanges,
    /// In any case.
    Always,
}

/// The permission for one task.
pub trait Permit: Send {
    /// Waits for the effect of the task, which may turn its outcome into a failure.
    fn settle<'a>(
        self: Box<Self>,
        call: &'a ActionCall<'a>,
        outcome: ActionResult,
    ) -> BoxFuture<'a, ActionResult>;
}
