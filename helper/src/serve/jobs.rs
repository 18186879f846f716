//! The jobs of one connection: starts them in order, cancels them, and sends their results.
//!
//! **Invariant:** a job with [`Job::after`] begins only when that job has succeeded, and is skipped if it has failed. It is
//! also skipped if that job has changed what a session is like: the controller then sends it to a new helper.

use super::session::SessionSetup;
use super::{Replies, Spools};
use quorate_module::{ContentProvider, Failure};
use quorate_protocol::{CHUNK, Job, NOT_RUN, Reply};
use quorate_system::process::{Cancel, errno};
use quorate_value::{Dict, Value, dict};
use std::collections::{BTreeMap, HashMap, HashSet, VecDeque};
use std::io::{Read as _, Seek as _, SeekFrom};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};

/// The maximum number of jobs that run at the same time; others wait.
const MAX_RUNNING: usize = 32;

/// The stack size of a job's thread, in bytes.
const STACK_BYTES: usize = 8 << 20;

/// Modules that may take long, and leave nothing behind if they are cancelled.
const STOPPED_AT_ONCE: [&str; 2] = ["get_url", "wait_for"];

pub(crate) struct Jobs {
    shared: Arc<Shared>,
}

struct Shared {
    replies: Replies,
    spools: Arc<Spools>,
    state: Mutex<State>,
    /// Notified when a job of `must_end` has ended.
    ended: Condvar,
    /// As it was after the last job.
    session: Mutex<SessionSetup>,
}

#[derive(Default)]
struct State {
    ready: VecDeque<(u64, Job)>,
    /// Waiting jobs, by the ID of the job that they wait for.
    waiting: BTreeMap<u64, Vec<(u64, Job)>>,
    running: HashMap<u64, Cancel>,
    /// Running jobs that run to their end even if the connection ends ([`must_end`]).
    must_end: HashSet<u64>,
    /// Whether each ended job has succeeded, for jobs with [`Job::after`].
    succeeded: HashMap<u64, bool>,
    stopped: bool,
}

impl Jobs {
    pub(crate) fn new(replies: Replies, spools: Arc<Spools>) -> Self {
        let session = Mutex::new(SessionSetup::read());
        Jobs {
            shared: Arc::new(Shared {
                replies,
                spools,
                session,
                state: Mutex::default(),
                ended: Condvar::new(),
            }),
        }
    }

    pub(crate) fn run(&self, id: u64, job: Job) {
        let mut state = self.shared.state();
        match job.after {
            Some(before) if !state.succeeded.contains_key(&before) => {
                if state.contains(before) {
                    state.waiting.entry(before).or_default().push((id, job));
                } else {
                    drop(state);
                    self.shared.finish(
                        id,
                        Failure::new(format!(
                            "cannot run this task after job {before}, which does not exist on this host"
                        ))
                        .into_result(),
                    );
                }
                return;
            }
            Some(before) if state.succeeded.get(&before) == Some(&false) => {
                drop(state);
                self.shared.finish(id, skipped_after(before));
                return;
            }
            _ => state.ready.push_back((id, job)),
        }
        drop(state);
        self.shared.start_ready();
    }

    pub(crate) fn cancel(&self, id: u64) {
        let mut state = self.shared.state();
        if let Some(cancel) = state.running.get(&id) {
            cancel.cancel();
            return;
        }
        let before = state.ready.len();
        state.ready.retain(|(other, _)| *other != id);
        let mut found = state.ready.len() < before;
        for queue in state.waiting.values_mut() {
            let before = queue.len();
            queue.retain(|(other, _)| *other != id);
            found |= queue.len() < before;
        }
        drop(state);
        if found {
            self.shared.finish(id, Failure::new("cancelled").into_result());
        }
    }

    /// Removes a job that still waits for another one. The jobs that wait for the removed job are skipped, too.
    pub(crate) fn withdraw(&self, id: u64) {
        let mut state = self.shared.state();
        let mut found = None;
        for (before, queue) in &mut state.waiting {
            let at = queue.iter().position(|(other, _)| *other == id);
            if let Some(at) = at {
                queue.remove(at);
                found = Some(*before);
                break;
            }
        }
        drop(state);
        if let Some(before) = found {
            self.shared.finish(id, skipped_after(before));
        }
    }

    /// Sends the content of a file.
    pub(crate) fn read(&self, id: u64, path: String, offset: u64) {
        let cancel = Cancel::default();
        self.shared.state().running.insert(id, cancel.clone());
        let shared = Arc::clone(&self.shared);
        let work = move || {
            let sent = send_file(&shared.replies, id, &path, offset, &cancel);
            shared.state().running.remove(&id);
            if let Err(error) = sent {
                let failure = Failure::new(format!("could not read {path}: {}", errno(&error)));
                shared.replies.send(&Reply::Done { id, result: failure.into_result() });
            }
        };
        if let Err(error) = std::thread::Builder::new().spawn(work) {
            self.shared.replies.send(&Reply::Done { id, result: thread_failure(&error) });
        }
    }

    /// Starts no more jobs, and cancels those that need not finish. Returns when the others have ended.
    pub(crate) fn stop(&self) {
        let mut state = self.shared.state();
        state.stopped = true;
        state.ready.clear();
        state.waiting.clear();
        let State { running, must_end, .. } = &mut *state;
        running.iter().filter(|(id, _)| !must_end.contains(id)).for_each(|(_, cancel)| cancel.cancel());
        drop(state);
        // no more content arrives, so fetches of the remaining jobs must fail instead of waiting
        self.shared.spools.stop();
        let mut state = self.shared.state();
        while !state.must_end.is_empty() {
            state = self.shared.ended.wait(state).unwrap_or_else(PoisonError::into_inner);
        }
    }
}

impl State {
    fn contains(&self, id: u64) -> bool {
        self.running.contains_key(&id)
            || self.ready.iter().any(|(other, _)| *other == id)
            || self.waiting.values().flatten().any(|(other, _)| *other == id)
    }
}

impl Shared {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Starts ready jobs until [`MAX_RUNNING`] jobs run.
    fn start_ready(self: &Arc<Self>) {
        loop {
            let (id, job, cancel) = {
                let mut state = self.state();
                if state.stopped || state.running.len() >= MAX_RUNNING {
                    return;
                }
                let Some((id, job)) = state.ready.pop_front() else { return };
                let cancel = Cancel::default();
                state.running.insert(id, cancel.clone());
                if must_end(&job) {
                    state.must_end.insert(id);
                }
                (id, job, cancel)
            };
            let shared = Arc::clone(self);
            let work = move || shared.run_job(id, job, &cancel);
            if let Err(error) = std::thread::Builder::new().stack_size(STACK_BYTES).spawn(work) {
                self.finish(id, thread_failure(&error));
            }
        }
    }

    fn run_job(self: &Arc<Self>, id: u64, job: Job, cancel: &Cancel) {
        let provider = super::spool::JobContent::new(id, Arc::clone(&self.spools));
        let provider: Arc<dyn ContentProvider> = Arc::new(provider);
        match quorate_module::run(job, provider, cancel) {
            Ok(result) => self.finish(id, result),
            Err(panic) => {
                self.replies.send(&Reply::Panicked { id, message: panic.to_string() });
                self.record_end(id, false);
            }
        }
        self.start_ready();
    }

    fn finish(self: &Arc<Self>, id: u64, result: Dict) {
        let bad = |key: &str| result.get(key).is_some_and(Value::is_truthy);
        let success = !bad("failed") && !bad(NOT_RUN);

        // Before the result, so that the controller knows it when it chooses the helper for the next task.
        let is_outdated = !bad(NOT_RUN) && self.has_session_changed();
        if is_outdated {
            self.replies.send(&Reply::SessionOutdated);
        }
        let is_delivered = self.replies.send_result(id, result);
        self.record_end(id, success && is_delivered && !is_outdated);
    }

    fn has_session_changed(&self) -> bool {
        let mut known = self.session.lock().unwrap_or_else(PoisonError::into_inner);
        let before = std::mem::replace(&mut *known, SessionSetup::read());
        before != *known
    }

    /// Records whether a job has succeeded, then starts or skips the jobs that waited for it.
    fn record_end(self: &Arc<Self>, id: u64, success: bool) {
        let mut state = self.state();
        state.running.remove(&id);
        if state.must_end.remove(&id) {
            self.ended.notify_all();
        }
        state.succeeded.insert(id, success);
        let next = state.waiting.remove(&id).unwrap_or_default();
        if success {
            state.ready.extend(next);
            drop(state);
            self.start_ready();
        } else {
            drop(state);
            for (later, _) in next {
                self.finish(later, skipped_after(id));
            }
        }
    }
}

/// Whether a job that has begun finishes without its controller, so that no change stays half made.
fn must_end(job: &Job) -> bool {
    let Some(module) = quorate_module::catalogue::find(&job.module) else { return false };
    let spec = module.spec();

    // The next run continues from wherever a module for etcd has stopped, and must not find it still at work on a member.
    let may_change = !job.check && !job.is_tentative;
    may_change && spec.collection != "quorate.etcd" && !STOPPED_AT_ONCE.contains(&spec.name)
}

fn skipped_after(before: u64) -> Dict {
    dict! {
        "changed" => false,
        "skipped" => true,
        NOT_RUN => before,
        "skip_reason" => "an earlier task on this host failed",
    }
}

fn thread_failure(error: &std::io::Error) -> Dict {
    Failure::new(format!("cannot start another thread on the host: {}", errno(error))).into_result()
}

fn send_file(replies: &Replies, id: u64, path: &str, offset: u64, cancel: &Cancel) -> std::io::Result<()> {
    let mut file = std::fs::File::open(path)?;
    if file.metadata()?.is_dir() {
        return Err(std::io::Error::from_raw_os_error(rustix::io::Errno::ISDIR.raw_os_error()));
    }
    file.seek(SeekFrom::Start(offset))?;
    let mut pending: Option<Vec<u8>> = None;
    while !cancel.is_cancelled() {
        let mut data = Vec::with_capacity(CHUNK);
        (&mut file).take(CHUNK as u64).read_to_end(&mut data)?;
        let end = data.is_empty();
        if let Some(before) = pending.take() {
            replies.send(&Reply::Chunk { id, data: before, last: end });
        } else if end {
            replies.send(&Reply::Chunk { id, data: Vec::new(), last: true });
        }
        if end {
            return Ok(());
        }
        pending = Some(data);
    }
    Err(std::io::Error::other("cancelled"))
}
