//! Pipelining: tasks are sent to a host before earlier tasks have ended, so that several tasks need only one round
//! trip.
//!
//! In: what the scheduler knows about the earlier tasks. Out: a [`PipelinedTask`] for each task: how it may be sent,
//! what it must not read yet, and when its turn has come.
//!
//! A task that is sent ahead is evaluated at once. If that reads something which an earlier task will change, or if it
//! fails, the task is deferred: the evaluation is discarded, and repeated when the task's turn has come. Otherwise its
//! job is sent at once, and the helper runs it only if the job before it ends without failure. The result waits here
//! until the earlier tasks have been reported, counted and registered. Only then are `changed_when`, `notify` and similar
//! keywords evaluated.
//!
//! If the task may never have its turn, or other hosts have to come first, its job is tentative: the helper answers only
//! if the module has nothing to do. Otherwise the task is deferred. The items of a loop are sent in the same way.
//!
//! **Invariants.** A job changes a host ahead of its turn only if the success of the jobs before it means that its task
//! runs. So the host does exactly what it would do with the linear strategy. All that follows a tentative job is
//! tentative, so it can be discarded at any time. Nothing is reported before its turn.
//!
//! Not here: which steps are safe (`rule`), which one is sent next and which are discarded (`schedule`), the order of jobs
//! on the host ([`Job::after`]).

mod rule;
mod window;

pub(crate) use rule::{
    Allowed, allowed_after, allowed_for, has_changed_nothing, may_evaluate_ahead, may_stream, unknown_after,
};
pub(crate) use window::Window;

use quorate_connect::{Blob, JobError, Link};
use quorate_protocol::{Job, NOT_RUN};
use quorate_value::Dict;
use quorate_vars::{Position, TaskView, Unknown};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use tokio::sync::oneshot;

/// The last job in a host's queue.
#[derive(Clone)]
pub(crate) struct LastJob {
    /// Weak, since a helper that nothing refers to counts as idle.
    link: std::sync::Weak<Link>,
    id: u64,
}

/// What a task, or a loop up to one of its items, has sent.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Sent {
    /// How many tasks or items were not skipped.
    pub(crate) jobs: usize,
    /// Whether any of their jobs is tentative.
    pub(crate) is_tentative: bool,
}

/// The signal that the next task or item may be sent.
#[derive(Clone, Default)]
pub(crate) struct JobSentSignal {
    /// The job after which the next one has to run on the host, if there is one.
    pub(crate) last_job: Option<LastJob>,
    pub(crate) sent: Sent,
}

/// What a task or an item gets if it is sent ahead of its turn.
pub(crate) struct Ahead {
    /// The signal of what comes before it.
    pub(crate) after: JobSentSignal,
    pub(crate) allowed: Allowed,
    pub(crate) unknown: Unknown,
    /// Signals that its turn has come. If the sender is dropped, it is discarded.
    pub(crate) turn: oneshot::Receiver<()>,
}

type CommitSender = Box<dyn FnOnce(JobSentSignal) + Send>;

/// Tells the scheduler that a task waits until every host has reached its position. Then, the scheduler uses the sender
/// to let the task continue.
pub(super) type WaitSignal = Arc<dyn Fn(oneshot::Sender<()>) + Send + Sync>;

/// A task that runs, or that was sent ahead of its turn; or an item of its loop.
pub struct PipelinedTask {
    view: Arc<TaskView>,
    park: WaitSignal,
    after: JobSentSignal,
    /// What it may send before its turn.
    allowed: Mutex<Allowed>,
    commit: Mutex<Option<CommitSender>>,
    turn: tokio::sync::Mutex<Option<oneshot::Receiver<()>>>,
    /// Whether its conditions are true.
    has_begun: AtomicBool,
    deferred: AtomicBool,
    dropped: AtomicBool,
    withdrawn: AtomicBool,
    /// Whether the task, or any item of its loop, may have changed something.
    may_have_changed: Arc<AtomicBool>,
    /// For the items of its loop. `None` if they are not sent ahead of their turn.
    window: Option<Window>,
    is_item: bool,
    /// The task's key in the journal, if there is a journal.
    journal_key: Option<Arc<str>>,
}

impl PipelinedTask {
    /// A task whose turn has come, unless it is `ahead`. It calls `commit` when the next one may be sent.
    pub(crate) fn new(
        position: Option<Position>,
        park: WaitSignal,
        ahead: Option<Ahead>,
        commit: impl FnOnce(JobSentSignal) + Send + 'static,
    ) -> Self {
        Self::with_view(|view| view, position, park, ahead, Box::new(commit))
    }

    fn with_view(
        complete: impl FnOnce(TaskView) -> TaskView,
        position: Option<Position>,
        park: WaitSignal,
        ahead: Option<Ahead>,
        commit: CommitSender,
    ) -> Self {
        let (view, after, allowed, turn) = match ahead {
            Some(Ahead { after, allowed, unknown, turn }) => {
                (TaskView::ahead(unknown, position), after, allowed, Some(turn))
            }
            None => (TaskView::current(position), JobSentSignal::default(), Allowed::Change, None),
        };
        PipelinedTask {
            view: Arc::new(complete(view)),
            park,
            after,
            allowed: Mutex::new(allowed),
            commit: Mutex::new(Some(commit)),
            turn: tokio::sync::Mutex::new(turn),
            has_begun: AtomicBool::new(false),
            deferred: AtomicBool::new(false),
            dropped: AtomicBool::new(false),
            withdrawn: AtomicBool::new(false),
            may_have_changed: Arc::default(),
            window: None,
            is_item: false,
            journal_key: None,
        }
    }

    /// Sets the task's key in the journal.
    #[must_use]
    pub(crate) fn with_journal_key(mut self, key: Option<Arc<str>>) -> Self {
        self.journal_key = key;
        self
    }

    /// Sets how many items of the task's loop may be sent ahead of their turn.
    #[must_use]
    pub(crate) fn with_window(mut self, window: Option<Window>) -> Self {
        self.window = window;
        self
    }

    /// An item of the task's loop. `after` is the signal of the item before, if that has not ended; the item must not
    /// read `of_items` then. The first item of a task whose turn has not come follows what the task follows.
    pub(crate) fn item(
        &self,
        after: Option<JobSentSignal>,
        of_items: &Unknown,
        turn: oneshot::Receiver<()>,
        commit: impl FnOnce(JobSentSignal) + Send + 'static,
    ) -> Self {
        let (allowed, unknown) = (self.allowed(), self.view.unknown());
        let ahead = match after {
            Some(after) => {
                let allowed = if after.sent.is_tentative { allowed.min(Allowed::Tentative) } else { allowed };
                Some(Ahead { after, allowed, unknown: unknown.and(of_items), turn })
            }
            None if self.is_own_turn() => None,
            None => Some(Ahead { after: self.after.clone(), allowed, unknown, turn }),
        };
        let within = |view: TaskView| view.within(&self.view);
        PipelinedTask {
            may_have_changed: self.may_have_changed.clone(),
            is_item: true,
            journal_key: self.journal_key.clone(),
            ..Self::with_view(within, self.view.position(), self.park.clone(), ahead, Box::new(commit))
        }
    }

    /// The task's key in the journal, if there is a journal.
    pub(crate) fn journal_key(&self) -> Option<Arc<str>> {
        self.journal_key.clone()
    }

    /// The window for the items of its loop, if they may be sent ahead of their turn.
    pub(crate) fn window(&self) -> Option<Window> {
        self.window
    }

    /// The view through which the task reads variables.
    pub(crate) fn view(&self) -> Arc<TaskView> {
        self.view.clone()
    }

    /// Whether all earlier tasks of its host have ended.
    pub(crate) fn is_own_turn(&self) -> bool {
        self.view.is_own_turn()
    }

    /// Whether the last evaluation read other hosts' state before they had reached this position. Resets the flag.
    pub(crate) fn take_needs_others(&self) -> bool {
        self.is_own_turn() && self.view.take_needs_others()
    }

    /// Waits until every host has ended the tasks before this one. Returns false if the play ends before.
    pub(crate) async fn wait_for_others(&self) -> bool {
        let (resume, resumed) = oneshot::channel();
        (self.park)(resume);
        resumed.await.is_ok()
    }

    fn allowed(&self) -> Allowed {
        if self.is_own_turn() {
            return Allowed::Change;
        }
        *self.allowed.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Forbids that it changes anything before its turn.
    pub(crate) fn make_tentative(&self) {
        let mut allowed = self.allowed.lock().unwrap_or_else(PoisonError::into_inner);
        *allowed = Allowed::Tentative.min(*allowed);
    }

    /// Called when its conditions are true. Returns false if it is deferred.
    pub(crate) fn begin(&self) -> bool {
        self.has_begun.store(true, Ordering::Release);
        let has_to_wait = self.allowed() == Allowed::Nothing || self.view.was_too_early();
        !(has_to_wait && self.defer())
    }

    /// Defers the task if its turn has not come. Returns whether it was deferred.
    pub(crate) fn defer(&self) -> bool {
        if self.is_own_turn() {
            return false;
        }
        self.deferred.store(true, Ordering::Release);
        true
    }

    /// Whether its evaluation is discarded. Its turn then never comes, so that lookups have no effects.
    pub(crate) fn is_deferred(&self) -> bool {
        self.deferred.load(Ordering::Acquire)
    }

    /// Whether it is not evaluated again, for example because the host continues elsewhere after a failure.
    pub(crate) fn is_dropped(&self) -> bool {
        self.dropped.load(Ordering::Acquire)
    }

    /// Records that the run was stopped before the task had sent a job.
    pub(crate) fn withdraw(&self) {
        self.withdrawn.store(true, Ordering::Release);
    }

    /// Whether the run was stopped before the task had sent a job.
    pub(crate) fn is_withdrawn(&self) -> bool {
        self.withdrawn.load(Ordering::Acquire)
    }

    /// Records that it may have changed what the tentative jobs of other hosts have read.
    pub(crate) fn note_change(&self) {
        self.may_have_changed.store(true, Ordering::Release);
    }

    pub(crate) fn may_have_changed(&self) -> bool {
        self.may_have_changed.load(Ordering::Acquire)
    }

    /// Forbids that the next task or item is sent before this one has ended.
    pub(crate) fn forbid_next(&self) {
        self.commit.lock().unwrap_or_else(PoisonError::into_inner).take();
    }

    /// Lets the next task or item be sent, unless that is forbidden.
    pub(crate) fn allow_next(&self, signal: JobSentSignal) {
        let commit = self.commit.lock().unwrap_or_else(PoisonError::into_inner).take();

        // there is a barrier after a task that reads more than variables
        if let Some(commit) = commit.filter(|_| self.is_item || !self.view.reads_world()) {
            commit(signal);
        }
    }

    fn signal(&self, last_job: Option<LastJob>, is_tentative: bool) -> JobSentSignal {
        let jobs = self.after.sent.jobs + usize::from(self.has_begun.load(Ordering::Acquire));
        JobSentSignal {
            last_job,
            sent: Sent { jobs, is_tentative: is_tentative || self.after.sent.is_tentative },
        }
    }

    /// Runs a job on the host, after the one before it. `None` if the task was deferred.
    pub(crate) async fn run(
        &self,
        run: &super::Run,
        link: &Arc<Link>,
        mut job: Job,
        blobs: Vec<Blob>,
    ) -> Option<Result<Dict, JobError>> {
        if self.view.needs_others() {
            self.defer();
            return None;
        }
        let is_early = !self.is_own_turn();
        let is_tentative = self.allowed() != Allowed::Change;
        if is_early {
            let before = self.after.last_job.as_ref().filter(|it| it.link.as_ptr() == Arc::as_ptr(link));
            (job.after, job.is_tentative) = (before.map(|it| it.id), is_tentative);
            let is_possible = before.is_some() && (!is_tentative || quorate_module::can_be_tentative(&job));
            if !is_possible || self.view.was_too_early() || self.is_deferred() {
                self.defer();
                return None;
            }
        }

        let sent =
            |id| self.allow_next(self.signal(Some(LastJob { link: Arc::downgrade(link), id }), is_tentative));
        // when the run is stopped, tasks that wait for their turn are withdrawn; a loop that has begun runs to its end
        let is_stopped = async {
            if !is_early || self.after.sent.jobs > 0 {
                std::future::pending::<()>().await;
            }
            run.wait_until_interrupted().await;
        };
        let is_dropped = async {
            self.receive_turn().await;
            if !self.is_dropped() {
                std::future::pending::<()>().await;
            }
        };
        let withdrawn = async {
            tokio::select! {
                () = is_stopped => {}
                () = is_dropped => {}
            }
        };
        let result = link.run_noting(job, blobs, sent, withdrawn).await;

        // a job also has not run if the one before it has failed, but the host continues, as with `ignore_errors`
        if result.as_ref().map_or(is_tentative, |result| result.contains_key(NOT_RUN)) {
            self.defer();
        }
        self.wait_for_turn().await;
        (!self.is_deferred()).then_some(result)
    }

    /// Called after everything that is possible before the task's turn: lets the next task be sent if this one has
    /// `succeeded` without a job, and waits for the turn.
    pub(crate) async fn end_early_part(&self, succeeded: bool) {
        if self.view.was_too_early() {
            self.defer();
        }
        if !self.is_own_turn() && succeeded && !self.is_deferred() {
            self.allow_next(self.signal(self.after.last_job.clone(), false));
        }
        self.wait_for_turn().await;
    }

    /// Waits until the earlier tasks have ended, or this one is dropped.
    pub(crate) async fn wait_for_turn(&self) {
        self.receive_turn().await;
        if !self.is_deferred() {
            self.view.begin_turn();
        }
    }

    async fn receive_turn(&self) {
        let mut turn = self.turn.lock().await;
        let Some(receiver) = turn.as_mut() else { return };
        if receiver.await.is_err() {
            self.dropped.store(true, Ordering::Release);
            self.defer();
        }
        *turn = None;
    }
}
