//! What a resumed run takes over from the runs before it.
//!
//! In: their journals, and the results that hosts have stored. Out: results to replay, and which tasks have finished
//! without leaving one.
//!
//! Not here: whether such a task runs again (`quorate_run::actions`).

use crate::{RecordedResult, RecordedRun, ResultKey, find};
use quorate_connect::Link;
use quorate_protocol::result_store::{BEGUN, JobNames};
use quorate_report::Status;
use quorate_report::outcome::{PlayEffect, TaskResult};
use quorate_value::{Dict, Value};
use std::collections::{HashMap, HashSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError, Weak};

/// If a run resumed another one, which resumed another one: at most this number of runs is read.
const MAX_RESUMED_RUNS: usize = 100;
/// How long a host may take to report its stored results.
const KEPT_RESULTS_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(20);

/// What earlier runs have done with a job.
pub enum EarlierJob {
    /// It has ended with this result.
    Ended(Dict),
    /// It has not begun, has failed, or was stopped; or it is no command, and has left no result.
    NotDone,
    /// The command has finished, but its result is missing.
    WithoutResult,
    /// The command still runs.
    Running,
    /// The host has not reported what has become of the command.
    Unknown,
}

/// The records that a helper has stored, by name. `None` if it has not reported them.
type HelperResults = Arc<tokio::sync::OnceCell<Option<Mutex<HashMap<String, Dict>>>>>;

/// The results that a resumed run replays from earlier runs.
pub struct Resume {
    /// The ID of the run that is resumed.
    pub id: String,
    replayable: HashMap<ResultKey, RecordedResult>,
    /// The keys of the tasks that have finished without a result to replay; with an index, of items that have finished.
    finished: HashSet<(String, Option<usize>)>,
    is_refused: AtomicBool,
    /// The keys that decrypt the results which helpers have stored, the oldest first.
    seals: Vec<[u8; 32]>,
    /// The results that helpers have stored, requested once from each helper.
    kept: Mutex<Vec<(Weak<Link>, HelperResults)>>,
}

impl Resume {
    /// Collects the results to replay from a run, and from the runs that it resumed itself.
    pub fn of(run: &RecordedRun) -> Arc<Self> {
        let mut resume = Resume {
            id: run.id.clone(),
            replayable: HashMap::new(),
            finished: HashSet::new(),
            is_refused: AtomicBool::new(false),
            seals: Vec::new(),
            kept: Mutex::default(),
        };
        // results of the run before remain valid, even if this run was stopped before it replayed them
        let before = |run: &RecordedRun| find(run.asked.resumes.as_ref()?).ok();
        resume.add_earlier(run);
        for run in std::iter::successors(before(run), before).take(MAX_RESUMED_RUNS - 1) {
            resume.add_earlier(&run);
        }
        Arc::new(resume)
    }

    /// Adds a run that is older than those added so far.
    fn add_earlier(&mut self, run: &RecordedRun) {
        for entry in run.finished() {
            if entry.kept.is_some() {
                self.replayable.entry(entry.key.clone()).or_insert_with(|| entry.clone());
            } else if !matches!(entry.status(), Status::Skipped | Status::Unreachable) {
                self.finished.insert((entry.key.to_string(), None));
            }
        }
        self.finished.extend(run.items.iter().map(|(key, index)| (key.clone(), Some(*index))));
        self.seals.splice(..0, run.seal);
    }

    /// Whether a task that has no result to replay has finished, or at least this item of its loop.
    pub fn has_finished(&self, key: &str, item: usize) -> bool {
        [None, Some(item)].into_iter().any(|item| self.finished.contains(&(key.to_owned(), item)))
    }

    /// Records that the run stops, because it would repeat a command.
    pub fn refuse(&self) {
        self.is_refused.store(true, Ordering::Relaxed);
    }

    /// Whether the run has stopped for that reason.
    pub fn is_refused(&self) -> bool {
        self.is_refused.load(Ordering::Relaxed)
    }

    /// Requests the results that a helper has stored, once for each helper. When this run succeeds, the helper deletes
    /// the results of the resumed runs, too.
    pub async fn request_stored_results(&self, link: &Arc<Link>) {
        self.helper_results(link).await;
    }

    async fn helper_results(&self, link: &Arc<Link>) -> HelperResults {
        let results = {
            let mut helpers = self.kept.lock().unwrap_or_else(PoisonError::into_inner);
            if let Some((_, results)) = helpers.iter().find(|(known, _)| known.as_ptr() == Arc::as_ptr(link))
            {
                results.clone()
            } else {
                let results = HelperResults::default();
                helpers.push((Arc::downgrade(link), results.clone()));
                results
            }
        };
        results.get_or_init(async || request_results(link, &self.seals).await.map(Mutex::new)).await;
        results
    }

    /// What the host knows of a job whose task has no result to replay. Each result is returned once, so a further attempt
    /// runs. `has_finished` is the answer of [`Self::has_finished`].
    pub async fn take_earlier_job(
        &self,
        link: &Arc<Link>,
        names: &JobNames,
        has_finished: bool,
    ) -> EarlierJob {
        let results = self.helper_results(link).await;
        let is_command = names.progress.is_some();
        let Some(Some(records)) = results.get() else {
            return if is_command { EarlierJob::Unknown } else { EarlierJob::NotDone };
        };
        let mut records = records.lock().unwrap_or_else(PoisonError::into_inner);
        let result = records.remove(&names.result).filter(|result| !result.contains_key(BEGUN));
        let progress = names.progress.as_ref().and_then(|name| records.remove(name));
        let has_succeeded = |record: &Dict| !record.get("failed").is_some_and(Value::is_truthy);
        match (result, progress) {
            (_, Some(progress)) if progress.contains_key(BEGUN) => EarlierJob::Running,
            (Some(result), _) if has_finished || has_succeeded(&result) => EarlierJob::Ended(result),
            (_, Some(progress)) if has_succeeded(&progress) => EarlierJob::WithoutResult,
            _ if is_command && has_finished => EarlierJob::WithoutResult,
            _ => EarlierJob::NotDone,
        }
    }

    /// How many results can be replayed.
    pub fn replayable(&self) -> usize {
        self.replayable.len()
    }

    /// The result to replay for this key. `None` if the task has to run again.
    pub fn result(&self, key: &ResultKey) -> Option<TaskResult> {
        let entry = self.replayable.get(key)?;
        let kept = entry.kept.as_ref()?;
        let mut result = match &kept.result {
            Some(Value::Dict(result)) => (**result).clone(),
            _ => Dict::new(),
        };
        if !result.contains_key("changed") {
            result.insert("changed", entry.status() == Status::Changed);
        }
        let facts = kept.facts.iter().filter_map(|(host, facts)| {
            let facts = facts.as_dict()?.clone();
            Some(PlayEffect::Facts { host: Arc::from(host.as_str()), facts })
        });
        Some(TaskResult {
            status: entry.status(),
            result: Arc::new(result),
            looped: entry.looped,
            ignored: entry.ignored,
            effects: facts.collect(),
            error: None,
            delegate: None,
            notify: kept.notify.clone(),
            register: kept.register.clone(),
        })
    }
}

/// Requests the records that a helper has stored for these runs: the last one of each name. `None` if it does not answer in time,
/// or the connection is lost.
async fn request_results(link: &Link, seals: &[[u8; 32]]) -> Option<HashMap<String, Dict>> {
    let seals = seals.iter().map(|seal| Value::from(quorate_protocol::hex(seal))).collect::<Vec<_>>();
    let args = quorate_value::dict! {"seals" => Value::list(seals)};
    let job = quorate_protocol::Job { module: "_kept".into(), args, ..Default::default() };
    let answer = link.run(job, Vec::new(), Some(KEPT_RESULTS_TIMEOUT)).await.ok()?;
    let entry = |entry: &Value| {
        let entry = entry.as_dict()?;
        Some((entry.get("name")?.as_str()?.to_owned(), entry.get("result")?.as_dict()?.clone()))
    };
    Some(answer.get("kept")?.as_list()?.iter().filter_map(entry).collect())
}
