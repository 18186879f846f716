//! Pipelining: tasks are sent to a host before earlier tasks have ended, so that several tasks need only one round
//! trip.
//!
//! In: what the scheduler knows about the earlier tasks. Out: a [`PipelinedTask`] for each task: when it may be sent,
//! which variables it must not read yet, and when its turn has come.
//!
//! A task that is sent ahead is evaluated at once. If that reads a variable which an earlier task will set, the task is
//! deferred: the evaluation is discarded, and repeated when the task's turn has come. Otherwise its job is sent at
//! once, and the helper runs it only if the job before it ends without failure. The result waits here until the earlier
//! tasks have been reported, counted and registered. Only then are `changed_when`, `notify` and similar keywords
//! evaluated.
//!
//! **Invariant:** a job runs ahead only if its success on the host means success of the task. So the host does exactly
//! what it would do with the linear strategy. Nothing is reported before its turn.
//!
//! Not here: which steps are safe (`rule`), which one is sent next (`schedule`), the order of jobs on the host
//! ([`Job::after`]).

mod rule;

pub(super) use rule::{allows_sending_after, may_be_sent_ahead, may_stream, variables_set_by};

use quorate_connect::{Blob, JobError, Link};
use quorate_protocol::Job;
use quorate_value::Dict;
use quorate_vars::{Position, TaskView};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use tokio::sync::oneshot;

/// The largest number of a host's tasks that may be sent ahead of their turn.
pub(super) const DEPTH: usize = 32;

/// The last job in a host's queue.
#[derive(Clone)]
pub struct LastJob {
    /// Weak, since a helper that nothing refers to counts as idle.
    link: std::sync::Weak<Link>,
    id: u64,
}

/// The signal that a task has sent its job, or that it needs none.
pub struct JobSentSignal {
    /// The job after which the next task has to run on the host, if there is one.
    pub last_job: Option<LastJob>,
    /// Whether the next task may be sent.
    pub allows_next: bool,
}

type CommitSender = Box<dyn FnOnce(JobSentSignal) + Send>;

/// Tells the scheduler that a task waits until every host has reached its position. Then, the scheduler uses the sender
/// to let the task continue.
pub(super) type WaitSignal = Arc<dyn Fn(oneshot::Sender<()>) + Send + Sync>;

/// A task that runs, or that was sent ahead of its turn.
pub struct PipelinedTask {
    view: Arc<TaskView>,
    park: WaitSignal,
    /// The job after which this task has to run on the host.
    previous_job: Option<LastJob>,
    commit: Mutex<Option<CommitSender>>,
    turn: tokio::sync::Mutex<Option<oneshot::Receiver<()>>>,
    deferred: AtomicBool,
    dropped: AtomicBool,
    withdrawn: AtomicBool,
    /// Whether the items of its loop may be sent ahead of their turn.
    allows_pipelining: bool,
    /// Whether this is an item that was sent ahead, of a loop that has begun.
    item: bool,
    /// The task's key in the journal, if there is a journal.
    journal_key: Option<Arc<str>>,
}

impl PipelinedTask {
    /// A task whose turn has come.
    pub fn current(
        position: Option<Position>,
        park: WaitSignal,
        commit: impl FnOnce(JobSentSignal) + Send + 'static,
    ) -> Self {
        PipelinedTask {
            view: Arc::new(TaskView::current(position)),
            park,
            previous_job: None,
            commit: Mutex::new(Some(Box::new(commit))),
            turn: tokio::sync::Mutex::new(None),
            deferred: AtomicBool::new(false),
            dropped: AtomicBool::new(false),
            withdrawn: AtomicBool::new(false),
            allows_pipelining: true,
            item: false,
            journal_key: None,
        }
    }

    /// Sets the task's key in the journal.
    #[must_use]
    pub fn with_journal_key(mut self, key: Option<Arc<str>>) -> Self {
        self.journal_key = key;
        self
    }

    /// The task's key in the journal, if there is a journal.
    pub fn journal_key(&self) -> Option<Arc<str>> {
        self.journal_key.clone()
    }

    /// A task that is sent ahead of its turn. The tasks before it will set the variables `unknown`.
    pub fn ahead(
        unknown: Vec<String>,
        position: Option<Position>,
        park: WaitSignal,
        previous_job: Option<LastJob>,
        turn: oneshot::Receiver<()>,
        commit: impl FnOnce(JobSentSignal) + Send + 'static,
    ) -> Self {
        PipelinedTask {
            view: Arc::new(TaskView::ahead(unknown, position.clone())),
            previous_job,
            turn: tokio::sync::Mutex::new(Some(turn)),
            ..PipelinedTask::current(position, park, commit)
        }
    }

    /// The view through which the task reads variables.
    pub fn view(&self) -> Arc<TaskView> {
        self.view.clone()
    }

    /// Whether all earlier tasks of its host have ended.
    pub fn is_own_turn(&self) -> bool {
        self.view.is_own_turn()
    }

    /// Whether the last evaluation read other hosts' state before they had reached this position. Resets the flag.
    pub fn take_needs_others(&self) -> bool {
        self.is_own_turn() && self.view.take_needs_others()
    }

    /// Waits until every host has ended the tasks before this one. Returns false if the play ends before.
    pub async fn wait_for_others(&self) -> bool {
        let (resume, resumed) = oneshot::channel();
        (self.park)(resume);
        resumed.await.is_ok()
    }

    /// Forbids that items of the task's loop are sent ahead of their turn.
    #[must_use]
    pub fn without_pipelining(mut self) -> Self {
        self.allows_pipelining = false;
        self
    }

    /// An item of the task's loop. `previous` is set if the item is sent ahead: the job before it, the signal that
    /// its turn has come, and the variables that the items before it will set.
    #[must_use]
    pub fn item(
        &self,
        previous: Option<(LastJob, oneshot::Receiver<()>, Vec<String>)>,
        commit: impl FnOnce(JobSentSignal) + Send + 'static,
    ) -> Self {
        let position = self.view.position();
        let (view, previous_job, turn) = match previous {
            Some((job, turn, unknown)) => (TaskView::ahead(unknown, position), Some(job), Some(turn)),
            None => (TaskView::current(position), None, None),
        };
        PipelinedTask {
            item: previous_job.is_some(),
            view: Arc::new(view.within(&self.view)),
            previous_job,
            turn: tokio::sync::Mutex::new(turn),
            journal_key: self.journal_key.clone(),
            ..PipelinedTask::current(None, self.park.clone(), commit)
        }
    }

    /// Whether the items of the task's loop may be sent ahead of their turn.
    pub fn allows_pipelining(&self) -> bool {
        self.allows_pipelining
    }

    /// Defers the task if its turn has not come. Returns whether it was deferred.
    pub fn defer(&self) -> bool {
        if self.is_own_turn() {
            return false;
        }
        self.deferred.store(true, Ordering::Release);
        true
    }

    /// Whether the task was deferred, so that it has to be evaluated again.
    pub fn is_deferred(&self) -> bool {
        self.deferred.load(Ordering::Acquire)
    }

    /// Records that the run was stopped before the task had sent a job.
    pub fn withdraw(&self) {
        self.withdrawn.store(true, Ordering::Release);
    }

    /// Whether the run was stopped before the task had sent a job.
    pub fn is_withdrawn(&self) -> bool {
        self.withdrawn.load(Ordering::Acquire)
    }

    /// Forbids that the next task is sent before this one has ended.
    pub fn forbid_next(&self) {
        self.commit.lock().unwrap_or_else(PoisonError::into_inner).take();
    }

    /// Whether the task was cancelled, for example because the host continues elsewhere after a failure.
    pub fn is_dropped(&self) -> bool {
        self.dropped.load(Ordering::Acquire)
    }

    fn send_commit(&self, commit: JobSentSignal) {
        let send = self.commit.lock().unwrap_or_else(PoisonError::into_inner).take();
        if let Some(send) = send {
            send(commit);
        }
    }

    /// Runs a job on the host, after the one before it. `None` if the task was deferred.
    pub async fn run(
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
        let early = !self.is_own_turn();
        if early {
            let last_job =
                self.previous_job.as_ref().filter(|last_job| last_job.link.as_ptr() == Arc::as_ptr(link));
            match last_job {
                Some(last_job) if !self.view.was_too_early() && !self.is_deferred() => {
                    job.after = Some(last_job.id);
                }
                _ => {
                    self.defer();
                    return None;
                }
            }
        }
        // there is a barrier after a task that reads more than variables
        let allows_next = !self.view.reads_world();
        let sent = |id: u64| {
            self.send_commit(JobSentSignal {
                last_job: Some(LastJob { link: Arc::downgrade(link), id }),
                allows_next,
            });
        };
        // when the run is stopped, tasks that wait for their turn are withdrawn; a loop that has begun runs to its end
        let withdrawn = async {
            if !early || self.item {
                std::future::pending::<()>().await;
            }
            run.wait_until_interrupted().await;
        };
        let result = link.run_noting(job, blobs, sent, withdrawn).await;
        if early {
            self.wait_for_turn(true).await;
            if matches!(&result, Ok(result) if result.contains_key("_skipped_after")) {
                // the job before failed, but the host continues, for example with `ignore_errors`
                self.deferred.store(true, Ordering::Release);
                return None;
            }
        }
        Some(result)
    }

    /// Called after everything that is possible before the task's turn: allows the next task to be sent if this one
    /// `succeeded`, and waits for the turn.
    pub async fn wait_for_turn(&self, succeeded: bool) {
        if self.is_own_turn() {
            return;
        }
        if self.view.was_too_early() {
            self.deferred.store(true, Ordering::Release);
        }
        if self.is_deferred() {
            self.forbid_next();
        } else {
            self.send_commit(JobSentSignal {
                last_job: self.previous_job.clone(),
                allows_next: succeeded && !self.view.reads_world(),
            });
        }
        let turn = self.turn.lock().await.take();
        if let Some(turn) = turn
            && turn.await.is_err()
        {
            self.dropped.store(true, Ordering::Release);
        }
        self.view.begin_turn();
    }
}
