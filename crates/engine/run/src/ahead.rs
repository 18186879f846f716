//! Pipelining: tasks are sent to a host before earlier tasks have ended, so that several tasks need only one round
//! trip.
//!
//! In: what the scheduler knows about the earlier tasks. Out: a [`PipelinedTask`] for each task: how it may be sent,
//! what it must not read yet, and when its turn has come.
//!
//! A task that is sent ahead is evaluated at once. If that reads something which may change before its turn, or if it
//! fails, the task is deferred: the evaluation is discarded, and repeated when the task's turn has come. Otherwise its
//! job is sent at once, and the helper runs it after the job before it. Unless the job only reads, it is tentative: the
//! helper answers only if the module has nothing to do, and otherwise the task is deferred. The answer waits here until
//! the earlier tasks have been reported, counted and registered. Only then are `changed_when`, `notify` and similar
//! keywords evaluated. The items of a loop are sent in the same way.
//!
//! **Invariants.** Only a job that changes nothing is early, so an early task can be discarded at any time, and a host
//! that loses the controller begins no further change. Nothing is reported before its turn.
//!
//! Not here: which steps and jobs may be early (`rule`), which one is sent next and which are discarded
//! (`schedule`), the order of jobs on the host ([`Job::after`]).

mod rule;
mod window;

pub(crate) use rule::{
    EarlyForm, early_form, has_changed_nothing, is_plain, may_evaluate_ahead, may_follow, may_stream,
    unknown_after,
};
pub(crate) use window::Window;

use quorate_connect::{Blob, JobError, Link};
use quorate_protocol::{Job, NOT_RUN};
use quorate_value::Dict;
use quorate_vars::{Position, TaskView, Unknown};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use tokio::sync::oneshot;

/// The last job in a host's queue.
#[derive(Clone)]
pub(crate) struct LastJob {
    /// Weak, since a helper that nothing refers to counts as idle.
    link: std::sync::Weak<Link>,
    id: u64,
}

/// Counts the tasks and items of a host that may have changed something, or have let time pass.
#[derive(Clone, Default)]
pub(crate) struct ChangeCounter(Arc<AtomicUsize>);

impl ChangeCounter {
    pub(crate) fn get(&self) -> usize {
        self.0.load(Ordering::Acquire)
    }
}

/// The signal that the next task or item may be sent.
#[derive(Clone, Default)]
pub(crate) struct JobSentSignal {
    /// The job after which the next one has to run on the host, if there is one.
    pub(crate) last_job: Option<LastJob>,
    /// How many tasks or items were not skipped: of a task, or of a loop up to one of its items.
    pub(crate) jobs: usize,
}

/// What a task or an item gets if it is sent ahead of its turn.
pub(crate) struct Ahead {
    /// The signal of what comes before it.
    pub(crate) after: JobSentSignal,
    /// Whether it may do more before its turn than evaluate its conditions.
    pub(crate) may_begin: bool,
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
    /// Whether it may do more before its turn than evaluate its conditions.
    may_begin: bool,
    /// Whether an early answer counts only if it reports no change, even in check mode.
    must_be_tentative: AtomicBool,
    commit: Mutex<Option<CommitSender>>,
    turn: tokio::sync::Mutex<Option<oneshot::Receiver<()>>>,
    /// Whether its conditions are true.
    has_begun: AtomicBool,
    deferred: AtomicBool,
    dropped: AtomicBool,
    withdrawn: AtomicBool,
    /// Those of its host.
    changes: ChangeCounter,
    /// Their number before the task was evaluated.
    earlier_changes: usize,
    /// Whether it has done more after it has let the next task be sent.
    outdates_next: AtomicBool,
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
        let (view, after, may_begin, turn) = match ahead {
            Some(Ahead { after, may_begin, unknown, turn }) => {
                (TaskView::ahead(unknown, position), after, may_begin, Some(turn))
            }
            None => (TaskView::current(position), JobSentSignal::default(), true, None),
        };
        PipelinedTask {
            view: Arc::new(complete(view)),
            park,
            after,
            may_begin,
            must_be_tentative: AtomicBool::new(false),
            commit: Mutex::new(Some(commit)),
            turn: tokio::sync::Mutex::new(turn),
            has_begun: AtomicBool::new(false),
            deferred: AtomicBool::new(false),
            dropped: AtomicBool::new(false),
            withdrawn: AtomicBool::new(false),
            changes: ChangeCounter::default(),
            earlier_changes: 0,
            outdates_next: AtomicBool::new(false),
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

    /// Sets the counter of the task's host.
    #[must_use]
    pub(crate) fn with_changes(mut self, changes: &ChangeCounter) -> Self {
        (self.changes, self.earlier_changes) = (changes.clone(), changes.get());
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
        let unknown = self.view.unknown();
        let ahead = match after {
            Some(after) => Some(Ahead { after, may_begin: true, unknown: unknown.and(of_items), turn }),
            None if self.is_own_turn() => None,
            None => Some(Ahead { after: self.after.clone(), may_begin: true, unknown, turn }),
        };
        let within = |view: TaskView| view.within(&self.view);
        PipelinedTask {
            is_item: true,
            journal_key: self.journal_key.clone(),
            ..Self::with_view(within, self.view.position(), self.park.clone(), ahead, Box::new(commit))
        }
        .with_changes(&self.changes)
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

    /// Defers the task unless its early answer reports no change, even in check mode.
    pub(crate) fn make_tentative(&self) {
        self.must_be_tentative.store(true, Ordering::Release);
    }

    /// Called when its conditions are true. Returns false if it is deferred.
    pub(crate) fn begin(&self) -> bool {
        self.has_begun.store(true, Ordering::Release);
        let has_to_wait = !self.may_begin || self.view.was_too_early();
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

    /// Records that it may have changed something, or has let time pass: early answers may be out of date.
    pub(crate) fn note_change(&self) {
        self.changes.0.fetch_add(1, Ordering::AcqRel);
    }

    /// Records that it sends jobs again. If the next task has been sent, that no longer follows these jobs.
    pub(crate) fn note_repetition(&self) {
        let has_allowed_next = self.commit.lock().unwrap_or_else(PoisonError::into_inner).is_none();
        self.outdates_next.fetch_or(has_allowed_next, Ordering::AcqRel);
    }

    /// Whether the tasks that were sent after it may have missed a part of what it has done.
    pub(crate) fn outdates_next(&self) -> bool {
        self.outdates_next.load(Ordering::Acquire) || self.view.reads_world()
    }

    /// Called before it does something that its result may not show. That waits for its turn, and counts as a change;
    /// the next task or item is not sent before this one has ended.
    pub(crate) fn forbid_next(&self) {
        self.commit.lock().unwrap_or_else(PoisonError::into_inner).take();
        if !self.defer() {
            self.note_change();
        }
    }

    /// Lets the next task or item be sent, unless that is forbidden.
    pub(crate) fn allow_next(&self, signal: JobSentSignal) {
        let commit = self.commit.lock().unwrap_or_else(PoisonError::into_inner).take();

        // what follows a lookup with effects would be discarded
        if let Some(commit) = commit.filter(|_| self.is_item || !self.view.reads_world()) {
            commit(signal);
        }
    }

    fn signal(&self, last_job: Option<LastJob>) -> JobSentSignal {
        JobSentSignal {
            last_job,
            jobs: self.after.jobs + usize::from(self.has_begun.load(Ordering::Acquire)),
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
        if is_early {
            let before = self.after.last_job.as_ref().filter(|it| it.link.as_ptr() == Arc::as_ptr(link));
            let is_valid = !self.view.was_too_early() && !self.is_deferred();
            let Some((before, form)) = before.zip(early_form(&job)).filter(|_| is_valid) else {
                self.defer();
                return None;
            };
            job.is_tentative = form == EarlyForm::Tentative || self.must_be_tentative.load(Ordering::Acquire);
            // the answer may be discarded, so a resumed run must not find it
            (job.after, job.keep) = (Some(before.id), None);
        }

        let sent = |id| self.allow_next(self.signal(Some(LastJob { link: Arc::downgrade(link), id })));
        // when the run is stopped, tasks that wait for their turn are withdrawn; a loop that has begun runs to its end
        let is_stopped = async {
            if !is_early || self.after.jobs > 0 {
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
        if !result.as_ref().is_ok_and(|result| !result.contains_key(NOT_RUN)) {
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
            self.allow_next(self.signal(self.after.last_job.clone()));
        }
        self.wait_for_turn().await;
    }

    /// Waits until the earlier tasks have ended, or this one is dropped.
    pub(crate) async fn wait_for_turn(&self) {
        self.receive_turn().await;

        // the job has followed the changes of its host, but the controller has read its files before them
        if self.view.has_read_files_early() && self.changes.get() != self.earlier_changes {
            self.defer();
        }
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
