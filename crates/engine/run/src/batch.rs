//! Carries out the actions of the scheduler for a batch of hosts, and reports the results to it.
//!
//! In: a [`Schedule`], messages of running tasks. Out: running tasks, events in the order of the linear strategy.
//!
//! Not here: scheduling (`schedule`), running a task (`task`), applying its result (`results`).

use super::Run;
use super::ahead::{self, Ahead, ChangeCounter, JobSentSignal, LastJob, PipelinedTask, Window};
use super::debugger::{self, DebuggerChoice};
use super::includes::{self, IncludeRequest};
use super::notify::HandlerIndex;
use super::outbox::Outbox;
use super::runner::Runner;
use super::schedule::{Action, HostStatus, Included, Input, MetaAction, Schedule, StepFacts, StepResult};
use super::task::{self, PlayEffect, TaskResult, registered};
use crate::compile::include::{self, DynamicInclude};
use futures::FutureExt as _;
use quorate_playbook::diag::Diag;
use quorate_playbook::playbook::{InheritedKeyword, span_of};
use quorate_playbook::program::{Slot, Step, StepId};
use quorate_playbook::settings::release::Change;
use quorate_report::{Counts, Event, Status};
use quorate_value::{Dict, Span, Str, Value, dict, str_of};
use quorate_vars::{BatchProgress, PlayVars, Position, SharedVars, TaskScope, TaskView, Unknown, render};
use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet, VecDeque};
use std::panic::AssertUnwindSafe;
use std::sync::{Arc, PoisonError};
use std::time::Instant;
use tokio::sync::{mpsc, oneshot};

/// Messages of running tasks.
enum Message {
    Event(StepId, Event),
    /// The task with this number has sent its jobs; the next one may be sent.
    Sent(usize, u64, JobSentSignal),
    /// A task that was sent ahead has its turn, and has to be evaluated again.
    Deferred(usize, Arc<Step>),
    /// The tasks that were sent after the running one are out of date. Its result follows.
    Outdated(usize),
    Done(usize, Arc<Step>, Box<TaskResult>),
    /// A task does not begin, because the run was interrupted.
    NotBegun(usize, Arc<Step>),
    /// A task has read other hosts' state, and waits until all hosts have reached its position.
    Parked(usize, oneshot::Sender<()>),
    /// A task has panicked because of a bug in Quorate.
    Panicked(Box<dyn std::any::Any + Send>),
}

type Sender = mpsc::UnboundedSender<Message>;

/// Runs a task in the background. The run waits for a message from it, so a panic is reported as a message, too.
fn spawn(sender: Sender, task: impl Future<Output = ()> + Send + 'static) {
    tokio::spawn(async move {
        if let Err(panic) = AssertUnwindSafe(task).catch_unwind().await {
            sender.send(Message::Panicked(panic)).ok();
        }
    });
}

/// A task that runs, or that was sent ahead.
struct Launched {
    step: Arc<Step>,
    /// Tells it from an earlier evaluation of the same step, whose messages may still arrive.
    number: u64,
    /// Until its turn has come: signals that. If it is dropped, the task is discarded.
    turn: Option<oneshot::Sender<()>>,
    /// Its key in the journal, if there is a journal.
    key: Option<quorate_journal::ResultKey>,
    /// What later tasks must not read yet; known when it has sent its jobs.
    unknown: Unknown,
}

/// The task that a host runs, for the journal.
struct RunningTask {
    key: quorate_journal::ResultKey,
    began: Instant,
    /// Whether its result is taken from an earlier run.
    replayed: bool,
}

/// The state of a host while its tasks run.
#[derive(Default)]
struct Host {
    running: Option<RunningTask>,
    /// The task that runs, if any, and those that were sent ahead of their turn.
    tasks: VecDeque<Launched>,
    /// The number of the last task that was launched.
    launches: u64,
    /// The last job in the host's queue; the next one runs after it.
    last_job: Option<LastJob>,
    parked: Option<oneshot::Sender<()>>,
    changes: ChangeCounter,
    /// How many of these the scheduler knows.
    reported_changes: usize,
}

/// A batch of a play that runs.
pub(super) struct Batch {
    pub(super) vars: Arc<PlayVars>,
    pub(super) names: Arc<Vec<Arc<str>>>,
    pub(super) schedule: Schedule,
    pub(super) handlers: Vec<Arc<Step>>,
    pub(super) handler_index: HandlerIndex,
    /// For each host: the names and topics that it has notified, with their handlers.
    pub(super) notifications: Vec<HashMap<String, Vec<usize>>>,
    hosts: Vec<Host>,
    outbox: Outbox,
    pub(super) includes: Vec<IncludeRequest>,
    /// Steps whose banner was emitted. For each, the host that comes first in the play's order, of those that reached
    /// it.
    announced: HashMap<StepId, usize>,
    /// Strategy `free`.
    pub(super) free: bool,
    /// With strategy `free`: the step of the last event.
    last_free: Option<StepId>,
    /// Whether failures of all tasks start the debugger.
    debugs: bool,
    /// The position that all hosts have reached; running tasks read it.
    progress: Arc<BatchProgress>,
    /// For each position: the hosts whose old variables are kept there, for slower hosts.
    pub(super) versions: BTreeMap<usize, HashSet<Arc<str>>>,
    interrupted: bool,
}

impl Batch {
    pub(super) fn new(
        vars: Arc<PlayVars>,
        names: Arc<Vec<Arc<str>>>,
        schedule: Schedule,
        free: bool,
        debugs: bool,
    ) -> Self {
        let handlers = schedule.handlers();
        Batch {
            vars,
            handler_index: HandlerIndex::new(&handlers),
            notifications: vec![HashMap::new(); names.len()],
            handlers,
            schedule,
            hosts: names.iter().map(|_| Host::default()).collect(),
            names,
            outbox: Outbox::default(),
            includes: Vec::new(),
            announced: HashMap::new(),
            free,
            last_free: None,
            debugs,
            progress: Arc::default(),
            versions: BTreeMap::new(),
            interrupted: false,
        }
    }

    /// The counts of results, for hosts that have any.
    pub(super) fn counts(&self) -> impl Iterator<Item = (&Arc<str>, &Counts)> {
        self.names.iter().zip(self.schedule.counts()).filter(|(_, counts)| **counts != Counts::default())
    }

    pub(super) fn exceeded_failures(&self) -> bool {
        self.schedule.exceeded_failures()
    }

    pub(super) fn ends_run(&self) -> bool {
        self.schedule.ends_run()
    }

    /// The position at which a task reads other hosts' state. `None` if hosts do not wait for each other.
    fn position(&self, at: usize) -> Option<Position> {
        (!self.free && self.names.len() > 1).then(|| Position { at, progress: self.progress.clone() })
    }
}

/// Renders keywords for hosts of a batch.
struct Rendered<'a> {
    shared: &'a Arc<SharedVars>,
    vars: &'a Arc<PlayVars>,
    names: &'a [Arc<str>],
}

impl Rendered<'_> {
    fn scope(&self, step: &Arc<Step>, host: usize) -> TaskScope {
        TaskScope::new(self.shared, self.vars, &self.names[host], Some(step))
    }

    fn flag(&self, step: &Arc<Step>, host: usize, kw: InheritedKeyword) -> bool {
        let value = step.keywords.get(kw);
        value.is_some_and(|value| render::flag(&self.scope(step, host), value).unwrap_or(false))
    }
}

impl StepFacts for Rendered<'_> {
    fn runs_once(&self, step: &Arc<Step>, host: usize) -> bool {
        self.flag(step, host, InheritedKeyword::RunOnce)
    }

    fn any_errors_fatal(&self, step: &Arc<Step>, host: usize) -> bool {
        self.flag(step, host, InheritedKeyword::AnyErrorsFatal)
    }

    fn spares_others(&self, step: &Arc<Step>, host: usize) -> bool {
        self.scope(step, host).meets(Change::HandledFailures, step.task.span)
    }

    fn throttle(&self, step: &Arc<Step>, host: usize) -> Result<Option<usize>, Diag> {
        let Some(value) = step.keywords.get(InheritedKeyword::Throttle) else { return Ok(None) };
        let wrong = |why: String| {
            let text = format!("Failed to convert the throttle value to an integer: {why}");
            Diag::error("E0224", text).at(span_of(value, step.task.span))
        };
        let rendered =
            render::value(&self.scope(step, host), value).map_err(|error| wrong(error.to_string()))?;
        let limit = quorate_playbook::playbook::number(&rendered).ok_or_else(|| {
            let written = quorate_value::repr(&rendered);
            wrong(format!("invalid literal for int() with base 10: {written}"))
        })?;
        Ok((limit >= 1.0).then_some(limit as usize))
    }
}

impl Runner {
    /// Runs a batch to its end.
    pub(super) async fn run_batch(&mut self, batch: &mut Batch) -> Result<(), Diag> {
        let (sender, mut receiver) = mpsc::unbounded_channel();
        loop {
            self.step(batch, Input::Continue, &sender)?;
            let lowest = batch.schedule.lowest();
            self.report_up_to(batch, lowest);
            self.flush_notices();
            if batch.schedule.is_idle() {
                break;
            }
            let Some(message) = receiver.recv().await else { break };
            self.receive(batch, message, &sender)?;
            while let Ok(message) = receiver.try_recv() {
                self.receive(batch, message, &sender)?;
            }
        }
        self.report_up_to(batch, usize::MAX);
        self.flush_notices();
        self.forget_versions(batch, usize::MAX);
        Ok(())
    }

    /// Passes an event to the scheduler, and carries out the resulting actions.
    fn step(&mut self, batch: &mut Batch, input: Input, sender: &Sender) -> Result<(), Diag> {
        if self.run.is_interrupted() && !std::mem::replace(&mut batch.interrupted, true) {
            self.step(batch, Input::Interrupted, sender)?;
        }
        let mut next = Some(input);
        while let Some(mut input) = next.take() {
            // first, since hosts reach their handlers at once after an include without tasks
            if let Input::Included(included) = &mut input
                && !included.handlers.is_empty()
            {
                self.add_handlers(batch, included);
            }
            let changes_hosts = matches!(
                input,
                Input::Meta { action: MetaAction::EndPlay | MetaAction::ClearHostErrors, applies: true, .. }
            );
            let meta = match &input {
                Input::Meta { step, .. } => Some(step.clone()),
                _ => None,
            };
            let facts = Rendered { shared: &self.run.shared, vars: &batch.vars, names: &batch.names };
            let actions = batch.schedule.on(input, &facts).inspect_err(|_| {
                if let Some(step) = meta {
                    self.emit_banner(&step);
                }
            })?;
            if changes_hosts {
                self.refresh_alive(batch);
            }
            for action in actions {
                if let Some(answer) = self.carry_out(batch, action, sender)? {
                    next = Some(answer);
                }
            }
        }
        Ok(())
    }

    /// Carries out an action of the scheduler. Returns the answer, if the action needs one.
    fn carry_out(
        &mut self,
        batch: &mut Batch,
        action: Action,
        sender: &Sender,
    ) -> Result<Option<Input>, Diag> {
        match action {
            Action::Start { host, step, at, once } => {
                tracing::debug!(host = %batch.names[host], at, task = step.title(), "the task begins");
                if !self.replay_recorded(batch, host, &step, once, sender) {
                    self.announce(batch, &step, host);
                    self.begin(batch, host, &step, at);
                    self.launch_current(batch, host, &step, at, sender);
                }
            }
            Action::StartAhead { host, step, at } => {
                tracing::debug!(host = %batch.names[host], at, task = step.title(), "the task is sent ahead");
                self.launch_ahead(batch, host, &step, at, sender);
            }
            Action::BeginTurn { host, step, at } => {
                self.replay_recorded(batch, host, &step, false, sender);
                self.announce(batch, &step, host);
                self.begin(batch, host, &step, at);
                if let Some(turn) = batch.hosts[host].tasks.front_mut().and_then(|task| task.turn.take()) {
                    turn.send(()).ok();
                }
            }
            Action::Withdraw { host } => {
                let tasks = &mut batch.hosts[host].tasks;
                tasks.truncate(usize::from(tasks.front().is_some_and(|task| task.turn.is_none())));
            }
            Action::Reached(lowest) => {
                tracing::trace!(at = lowest, "all hosts have reached this task");
                batch.progress.reach(lowest);
                self.forget_versions(batch, lowest);
            }
            Action::Resume { host } => {
                tracing::trace!(host = %batch.names[host], "the evaluation that waited for other hosts continues");
                if let Some(resume) = batch.hosts[host].parked.take() {
                    resume.send(()).ok();
                }
            }
            Action::Meta { host, step } => return self.meta(batch, host, &step).map(Some),
            Action::Ask { step, at } => return Ok(Some(self.ask(batch, &step, at))),
            Action::ReadIncludes => {
                return self.read_includes(batch).map(|included| Some(Input::Included(included)));
            }
            Action::Absent { host, at } => batch.vars.set_absent(&batch.names[host], at),
            Action::Left { host, status } => {
                tracing::debug!(host = %batch.names[host], ?status, "the host leaves the play");
                let name = batch.names[host].clone();
                match status {
                    HostStatus::Failed => drop(self.failed.insert(name)),
                    HostStatus::Unreachable => drop(self.unreachable.insert(name)),
                    HostStatus::Active | HostStatus::Ended => {}
                }
                self.refresh_alive(batch);
            }
            Action::ExcludeLater { host } => {
                self.excluded.insert(batch.names[host].clone());
            }
            Action::Rescue { host, succeeded } => {
                if let Some(journal) = self.run.journal.get() {
                    let name = &batch.names[host];
                    if succeeded { journal.rescued(name) } else { journal.rescuing(name) }
                }
            }
            Action::RunOnceIgnored { step } => {
                let text = "Using run_once with the free strategy is not currently supported. This task will still be executed for every host in the inventory list.";
                self.emit(batch, step, Event::Warning(text.to_owned()));
            }
            Action::FlushHandlers { host } => {
                if self.run.shared.settings.flag("DEFAULT_DEBUG") {
                    let text = format!("META: {} for {}", quorate_report::FLUSHES, batch.names[host]);
                    self.run.emit(Event::Verbose(0, text));
                }
            }
        }
        Ok(None)
    }

    fn receive(&mut self, batch: &mut Batch, message: Message, sender: &Sender) -> Result<(), Diag> {
        match message {
            Message::Event(step, event) => {
                self.emit(batch, step, event);
                Ok(())
            }
            Message::Sent(host, number, JobSentSignal { last_job, jobs }) => {
                let last = batch.hosts[host].tasks.back_mut().filter(|task| task.number == number);
                let Some(task) = last else { return Ok(()) };
                task.unknown = ahead::unknown_after(&task.step, jobs == 0);
                let step = task.step.clone();
                batch.hosts[host].last_job = last_job;
                self.step(batch, Input::Sent { host, step, jobs }, sender)
            }
            Message::Deferred(host, step) if !self.run.is_interrupted() => {
                tracing::debug!(host = %batch.names[host], task = step.title(), "the task is evaluated again");
                self.step(batch, Input::Outdated { host }, sender)?;
                batch.hosts[host].tasks.pop_front();
                self.launch_current(batch, host, &step, batch.schedule.position_of(host), sender);
                Ok(())
            }
            Message::NotBegun(host, step) | Message::Deferred(host, step) => {
                let name = batch.names[host].clone();
                self.end(step.id, &name);
                batch.hosts[host].tasks.pop_front();
                self.step(batch, Input::NotBegun { host, step: step.id }, sender)
            }
            Message::Outdated(host) => self.step(batch, Input::Outdated { host }, sender),
            Message::Parked(host, resume) => {
                batch.hosts[host].parked = Some(resume);
                self.step(batch, Input::Parked { host }, sender)
            }
            Message::Panicked(panic) => {
                quorate_report::display::err("error: a bug in Quorate ended a task, so the run stops here");
                std::panic::resume_unwind(panic)
            }
            Message::Done(host, step, done) => self.finished(batch, host, step, *done, sender),
        }
    }

    /// Processes the result of a task on a host.
    fn finished(
        &mut self,
        batch: &mut Batch,
        host: usize,
        step: Arc<Step>,
        done: TaskResult,
        sender: &Sender,
    ) -> Result<(), Diag> {
        let name = batch.names[host].clone();
        self.end(step.id, &name);
        let state = &mut batch.hosts[host];
        state.tasks.pop_front();
        if std::mem::replace(&mut state.reported_changes, state.changes.get()) != state.reported_changes {
            self.step(batch, Input::Changed { host }, sender)?;
        }

        let replayed = batch.hosts[host].running.as_ref().is_some_and(|task| task.replayed);
        let mut shown = replayed;
        if !replayed {
            match self.debug(batch, &step, &name, &done) {
                None => {}
                Some(DebuggerChoice::Continue) => shown = true,
                Some(DebuggerChoice::Redo(step)) => {
                    let at = batch.schedule.position_of(host);
                    self.begin(batch, host, &step, at);
                    self.launch_current(batch, host, &step, at, sender);
                    return Ok(());
                }
                Some(DebuggerChoice::Quit) => {
                    self.run.interrupt();
                    return self.step(batch, Input::NotBegun { host, step: step.id }, sender);
                }
            }
        }
        self.apply(batch, host, &step, &name, &done)?;
        let handlers_exist = self.notify_all(batch, host, &step, &done);
        // ansible-core does not show the result if a missing handler ends the run
        if !shown && (handlers_exist || !self.run.shared.options.ansible_mode) {
            self.emit_result(batch, &step, &name, &done);
        }
        let result = self.step_result(batch, host, &step, &done, replayed);
        // these variables outlast the `rescue`
        if let Some((task, failure)) = result.failure.clone() {
            self.run.shared.set(&name, "ansible_failed_task", task);
            self.run.shared.set(&name, "ansible_failed_result", failure);
        }
        self.record(batch, host, &step, &name, done);
        self.step(batch, Input::Finished { host, step, result }, sender)
    }

    /// Writes the result of a task to the journal and the forecast.
    fn record(
        &mut self,
        batch: &mut Batch,
        host: usize,
        step: &Arc<Step>,
        name: &Arc<str>,
        done: TaskResult,
    ) {
        let Some(running) = batch.hosts[host].running.take() else { return };
        if let Some(forecast) = self.run.forecast.get() {
            forecast.ended(&running.key, name, step, &done);
        }
        let Some(journal) = self.run.journal.get() else { return };
        // all hosts get the name that was rendered for the first one
        let title = if let Some(title) = self.titles.get(&step.id) {
            title.clone()
        } else {
            let scope = TaskScope::new(&self.run.shared, &batch.vars, name, Some(step));
            let title = self.title_of(&scope, step);
            if step.task.name.as_ref().is_some_and(Str::is_template) {
                self.titles.insert(step.id, title.clone());
            }
            title
        };
        journal.finished(quorate_journal::FinishedTask {
            title,
            key: running.key,
            host: name.clone(),
            step: step.clone(),
            done: Box::new(done),
            began: running.began,
            ended: Instant::now(),
            replayed: running.replayed,
        });
    }

    /// If the debugger is enabled for this result, shows the result and asks the user what to do.
    fn debug(
        &mut self,
        batch: &mut Batch,
        step: &Arc<Step>,
        name: &Arc<str>,
        done: &TaskResult,
    ) -> Option<DebuggerChoice> {
        if !batch.debugs && step.keywords.get(InheritedKeyword::Debugger).is_none() {
            return None;
        }
        let scope = TaskScope::new(&self.run.shared, &batch.vars, name, Some(step));
        if self.run.is_interrupted() || !debugger::is_enabled_for(&self.run, &scope, step, done, batch.debugs)
        {
            return None;
        }
        self.emit_result(batch, step, name, done);
        let at = batch.schedule.find(step.id).map_or(usize::MAX, |(at, _)| at);
        self.report_up_to(batch, at);
        let title = self.title_of(&scope, step);
        Some(tokio::task::block_in_place(|| {
            debugger::prompt_for_decision(&self.run, &batch.vars, name, step, &title, done)
        }))
    }

    /// Updates `ansible_play_hosts`.
    fn refresh_alive(&self, batch: &Batch) {
        let ended: HashSet<&Arc<str>> = batch
            .names
            .iter()
            .enumerate()
            .filter(|(host, _)| batch.schedule.has_ended(*host))
            .map(|(_, name)| name)
            .collect();
        let gone = |name: &Arc<str>| {
            self.failed.contains(name) || self.unreachable.contains(name) || ended.contains(name)
        };
        let all = batch.vars.all_hosts.read().unwrap_or_else(PoisonError::into_inner).clone();
        let alive: Vec<Arc<str>> = all.iter().filter(|name| !gone(name)).cloned().collect();
        *batch.vars.alive.write().unwrap_or_else(PoisonError::into_inner) = Arc::new(alive);
    }

    /// Drops old variables that no host reads any more, since all have reached `lowest`.
    fn forget_versions(&self, batch: &mut Batch, lowest: usize) {
        while let Some(changed) = batch.versions.first_entry().filter(|changed| *changed.key() < lowest) {
            for host in changed.remove() {
                self.run.shared.forget_before(&host, lowest);
            }
        }
    }

    // ---- running tasks

    /// Sets the task's journal key. If an earlier run recorded its result, sends this result and returns true.
    fn replay_recorded(
        &mut self,
        batch: &mut Batch,
        host: usize,
        step: &Arc<Step>,
        once: bool,
        sender: &Sender,
    ) -> bool {
        let run = &self.run;
        if run.journal.get().is_none()
            && run.resume.get().is_none()
            && run.forecast.get().is_none()
            && run.saved_plan.get().is_none()
        {
            return false;
        }
        let name: Arc<str> = if once { Arc::from("*") } else { batch.names[host].clone() };
        let (place, handler) = (quorate_journal::place(step), step.context.handlers);
        let occurrences = self.occurrences.entry((name.clone(), place.clone(), handler)).or_default();
        let nth = *occurrences;
        *occurrences += 1;
        let key =
            quorate_journal::ResultKey { play: self.number, host: name.to_string(), place, handler, nth };
        let done = self.run.resume.get().and_then(|resume| resume.result(&key));
        batch.hosts[host].running =
            Some(RunningTask { key, began: Instant::now(), replayed: done.is_some() });
        let Some(done) = done else { return false };
        sender.send(Message::Done(host, step.clone(), Box::new(done))).ok();
        true
    }

    /// Informs the clock, the supervisor and the live view that a task begins on a host.
    fn begin(&mut self, batch: &mut Batch, host: usize, step: &Arc<Step>, at: usize) {
        let name = batch.names[host].clone();
        if let Some(clock) = self.run.clock.get() {
            clock.begin(step.id, &name, batch.schedule.barriers_up_to(at));
        }
        self.run.supervisor.begin_step(step, &name);
        if let Some(running) = self.run.running.get() {
            running.begin(step, &name);
        }
        let started = Event::HostStarted { step: step.clone(), host: name };
        self.emit(batch, step.id, started);
    }

    /// Informs the clock, the probe and the live view that a task has ended on a host.
    fn end(&self, step: StepId, host: &Arc<str>) {
        if let Some(clock) = self.run.clock.get() {
            clock.end(step, host);
        }
        self.run.supervisor.end_step(step, host);
        if let Some(running) = self.run.running.get() {
            running.end(step, host);
        }
    }

    /// Runs a task whose turn has come.
    fn launch_current(&self, batch: &mut Batch, host: usize, step: &Arc<Step>, at: usize, sender: &Sender) {
        let key = batch.hosts[host].running.as_ref().map(|task| task.key.clone());
        self.launch(batch, host, step, at, key, None, sender);
    }

    /// Sends a task ahead of its turn, after others that have not ended yet.
    fn launch_ahead(&self, batch: &mut Batch, host: usize, step: &Arc<Step>, at: usize, sender: &Sender) {
        let key = self.key_ahead(batch, host, step);
        let state = &mut batch.hosts[host];
        let unknown = state.tasks.iter().fold(Unknown::default(), |all, task| all.and(&task.unknown));
        let after = JobSentSignal { last_job: state.last_job.take(), ..JobSentSignal::default() };
        let (turn, turn_begins) = oneshot::channel();
        let ahead = Ahead { after, may_begin: ahead::is_plain(step), unknown, turn: turn_begins };
        self.launch(batch, host, step, at, key, Some((turn, ahead)), sender);
    }

    /// The journal key of a task whose turn has not come. `None` if there is no journal.
    fn key_ahead(&self, batch: &Batch, host: usize, step: &Arc<Step>) -> Option<quorate_journal::ResultKey> {
        self.run.journal.get()?;
        let name = &batch.names[host];
        let (place, handler) = (quorate_journal::place(step), step.context.handlers);
        let waiting = batch.hosts[host].tasks.iter().filter(|task| task.turn.is_some());
        let keys = waiting.filter_map(|task| task.key.as_ref());
        let before = keys.filter(|key| key.place == place && key.handler == handler).count() as u32;
        let occurrences = self.occurrences.get(&(name.clone(), place.clone(), handler)).copied();
        let nth = occurrences.unwrap_or(0) + before;
        Some(quorate_journal::ResultKey { play: self.number, host: name.to_string(), place, handler, nth })
    }

    #[expect(clippy::too_many_arguments, reason = "it is the common end of both ways to launch a task")]
    fn launch(
        &self,
        batch: &mut Batch,
        host: usize,
        step: &Arc<Step>,
        at: usize,
        key: Option<quorate_journal::ResultKey>,
        ahead: Option<(oneshot::Sender<()>, Ahead)>,
        sender: &Sender,
    ) {
        let (turn, ahead) = ahead.unzip();
        let state = &mut batch.hosts[host];
        state.launches += 1;
        let number = state.launches;
        let unknown = Unknown::default();
        state.tasks.push_back(Launched { step: step.clone(), number, turn, key: key.clone(), unknown });

        let (position, park) = (batch.position(at), park_callback(host, sender));
        let dry_run = PipelinedTask::new(position.clone(), park.clone(), None, |_| ());
        let pipelined = PipelinedTask::new(position, park, ahead, commit_callback(host, number, sender))
            .with_journal_key(key.as_ref().map(|key| Arc::from(key.to_string())))
            .with_changes(&batch.hosts[host].changes)
            .with_window(self.pipelines().then(|| Window::for_hosts(batch.names.len())));

        let name = batch.names[host].clone();
        let rescuing = batch.schedule.rescuing(host).cloned();
        let (run, play, step, sender) = (self.run.clone(), batch.vars.clone(), step.clone(), sender.clone());
        spawn(sender.clone(), async move {
            let events = {
                let (sender, step) = (sender.clone(), step.id);
                move |event: Event| {
                    sender.send(Message::Event(step, event)).ok();
                }
            };
            let violation =
                check_against_plan(&run, &play, &name, &step, rescuing.as_ref(), key, &dry_run).await;
            if let Some(violation) = violation {
                sender.send(Message::Done(host, step, Box::new(violation))).ok();
                return;
            }
            let done = task::run(&run, &play, &name, &step, rescuing, &events, Some(&pipelined)).await;
            if pipelined.is_dropped() {
                return;
            }
            if pipelined.is_deferred() {
                sender.send(Message::Deferred(host, step)).ok();
                return;
            }
            if pipelined.is_withdrawn() {
                sender.send(Message::NotBegun(host, step)).ok();
                return;
            }
            if pipelined.view().reads_world() {
                pipelined.note_change();
            }
            if pipelined.outdates_next() {
                sender.send(Message::Outdated(host)).ok();
            }
            sender.send(Message::Done(host, step, Box::new(done))).ok();
        });
    }

    // ---- answers to the scheduler

    /// Asks the user whether a step should run (`--step`).
    fn ask(&mut self, batch: &mut Batch, step: &Arc<Step>, at: usize) -> Input {
        // show the output of all earlier steps before the question
        self.report_up_to(batch, at);
        let question = format!("Perform task: TASK: {} (N)o/(y)es/(c)ontinue: ", step.title());
        quorate_report::display::prompt(&question);
        let answer = tokio::task::block_in_place(quorate_report::ask::line).unwrap_or_default();
        let runs = match answer.trim().to_lowercase().as_str() {
            "y" | "yes" => true,
            "c" | "continue" => {
                self.asks = false;
                true
            }
            _ => false,
        };
        self.run.emit(Event::Asked(question));
        Input::Answer { step: step.id, runs, asks_again: self.asks }
    }

    /// Loads the tasks of the dynamic includes that hosts have reached.
    fn read_includes(&mut self, batch: &mut Batch) -> Result<Included, Diag> {
        let requests = std::mem::take(&mut batch.includes);
        let mut included = Included::default();
        let mut failed: HashSet<usize> = HashSet::new();
        for mut group in includes::group(requests) {
            // a host fails only once, even if several items of its loop cannot be included
            group.hosts.retain(|host| !failed.contains(host));
            if group.hosts.is_empty() {
                continue;
            }
            // in the play's order, not in the order of arrival
            group.hosts.sort_unstable();
            let include = DynamicInclude {
                step: &group.step,
                name: &group.include,
                args: &group.args,
                locals: &group.locals,
            };
            match include::load(&self.compiler, &batch.vars, &batch.names[group.hosts[0]], &include) {
                Ok(part) => {
                    let event = Event::Included {
                        what: part.what,
                        hosts: group.hosts.iter().map(|host| batch.names[*host].clone()).collect(),
                        label: group.label.clone(),
                    };
                    let name = &batch.names[group.hosts[0]];
                    let scope = TaskScope::new(&self.run.shared, &batch.vars, name, Some(&group.step));
                    if group.step.module() != "include_role"
                        || !scope.meets(Change::UncountedRoles, group.step.task.span)
                    {
                        self.emit(batch, group.step.id, event);
                        included.read_for.extend(&group.hosts);
                    }
                    let only: Arc<BTreeSet<usize>> = Arc::new(group.hosts.iter().copied().collect());
                    // each include's steps go after that include: with the strategy `free` there may be several at once
                    let known = included.slots.iter().position(|(step, _)| *step == group.step.id);
                    let behind = known.unwrap_or_else(|| {
                        included.slots.push((group.step.id, Vec::new()));
                        included.slots.len() - 1
                    });
                    let slots =
                        part.program.into_iter().map(|slot| Slot { only: Some(only.clone()), ..slot });
                    included.slots[behind].1.extend(slots);
                    included.handlers.extend(part.handlers);
                }
                // in ansible-core, a syntax error in an included file ends the run, and no `rescue` handles it
                Err(diag)
                    if self.run.shared.options.ansible_mode
                        && diag.is_of_the_language()
                        && !self.is_rescuable(&diag, &group.args) =>
                {
                    return Err(diag);
                }
                Err(diag) if group.args.get("rescuable").and_then(Value::to_bool_loose) == Some(false) => {
                    return Err(diag);
                }
                Err(diag) => {
                    for host in &group.hosts {
                        failed.insert(*host);
                        let name = batch.names[*host].clone();
                        let done = self.include_failed(&diag, &group.step, &group.include);
                        self.notify_all(batch, *host, &group.step, &done);
                        self.emit_result(batch, &group.step, &name, &done);
                        let result = self.step_result(batch, *host, &group.step, &done, false);
                        included.failed.push((*host, group.step.clone(), result));
                    }
                }
            }
        }
        Ok(included)
    }

    /// Whether an error is a missing file of a role that only fails the task of `include_role`.
    fn is_rescuable(&self, diag: &Diag, args: &Dict) -> bool {
        let given = args.get("rescuable").and_then(Value::to_bool_loose);
        diag.code == "E0123"
            && given.unwrap_or_else(|| self.run.shared.meets(Change::MissingRoleFiles, diag.span))
    }

    /// The result of an include that could not be read.
    fn include_failed(&self, diag: &Diag, step: &Arc<Step>, include: &str) -> TaskResult {
        let ansible = self.run.shared.options.ansible_mode;
        let by_ansible = diag.ansible.as_ref().filter(|_| ansible);
        let message = by_ansible.unwrap_or(&diag.message).trim_end().to_owned();
        let mut result = dict! {"reason" => &message, "failed" => true, "changed" => false};
        if step.module() == "include_tasks" {
            result.insert("include", include);
        }
        let span = match diag.ansible_at.filter(|_| ansible) {
            Some(span) => span,
            None if diag.span.is_known() => diag.span,
            None => step.task.span,
        };
        let error = quorate_report::ErrorChain {
            links: vec![(message, span)],
            help: if ansible { diag.help.clone() } else { diag.way_out() },
            code: (!ansible).then_some(diag.code),
        };
        TaskResult::failure(result, error)
    }

    /// Answers [`Action::Meta`]: the action of a `meta` task, and whether its condition is true for a host.
    fn meta(&mut self, batch: &mut Batch, host: usize, step: &Arc<Step>) -> Result<Input, Diag> {
        let decided = self.decide_meta(batch, host, step);
        if decided.is_err() {
            self.emit_banner(step);
        }
        let (action, applies) = decided?;
        Ok(Input::Meta { host, step: step.clone(), action, applies })
    }

    /// Renders a `meta` task, reports it, and carries out the parts that do not concern the scheduler.
    fn decide_meta(
        &mut self,
        batch: &mut Batch,
        host: usize,
        step: &Arc<Step>,
    ) -> Result<(MetaAction, bool), Diag> {
        let name = batch.names[host].clone();
        let scope = TaskScope::new(&self.run.shared, &batch.vars, &name, Some(step));
        let written = match &step.task.action.args {
            Value::Dict(args) => args.get("_raw_params").cloned().unwrap_or_default(),
            other => other.clone(),
        };
        let word = render::value(&scope, &written).map_or_default(|v| str_of(&v));
        let word = word.trim();
        let Ok(action) = word.parse::<MetaAction>() else {
            self.announce(batch, step, host);
            return Err(Diag::error("E0223", format!("invalid meta action requested: {word}"))
                .at(step.task.span)
                .did_you_mean(word, MetaAction::ALL.iter().map(|(name, _)| *name)));
        };
        if action == MetaAction::FlushHandlers && batch.schedule.is_handler(step.id) {
            return Err(Diag::error("E0221", "flush_handlers cannot be used as a handler")
                .at(step.task.span)
                .ansible_at(Span::default()));
        }
        if action.is_per_host() {
            batch.announced.remove(&step.id);
        }
        self.announce(batch, step, host);
        let unconditional =
            matches!(action, MetaAction::Noop | MetaAction::RefreshInventory | MetaAction::ResetConnection);
        if unconditional && !step.keywords.when.is_empty() {
            let text = format!("{word} task does not support when conditional");
            self.emit(batch, step.id, Event::Warning(text));
        }
        if !unconditional && !conditions_hold(&scope, step)? {
            self.emit_meta_skipped(batch, step, &name, action, word);
            return Ok((action, false));
        }
        let message = match action {
            MetaAction::Noop => Some("noop".to_owned()),
            MetaAction::FlushHandlers => Some(format!("{} for {name}", quorate_report::FLUSHES)),
            MetaAction::ClearFacts => Some("facts cleared".to_owned()),
            MetaAction::RefreshInventory => Some("inventory successfully refreshed".to_owned()),
            MetaAction::ClearHostErrors => Some("cleared host errors".to_owned()),
            MetaAction::ResetConnection => Some("reset connection".to_owned()),
            MetaAction::EndHost => Some(format!("ending play for {name}")),
            MetaAction::EndBatch => Some("ending batch".to_owned()),
            MetaAction::EndPlay => Some("ending play".to_owned()),
            MetaAction::EndRole => None,
        };
        if let Some(text) = message {
            self.emit(batch, step.id, Event::Verbose(2, format!("META: {text}")));
        }
        match action {
            MetaAction::EndPlay => self.ended_play = true,
            MetaAction::ClearHostErrors => {
                self.failed.clear();
                self.unreachable.clear();
                self.excluded.clear();
            }
            MetaAction::ClearFacts => {
                let all = batch.vars.all_hosts.read().unwrap_or_else(PoisonError::into_inner).clone();
                let hosts = if batch.free { vec![name.clone()] } else { all.to_vec() };
                for host in &hosts {
                    self.run.shared.clear_facts(host);
                }
            }
            MetaAction::ResetConnection => self.run.pool.request_reset(&name),
            MetaAction::RefreshInventory => {
                self.run.shared.refresh_inventory().map_err(|diag| diag.at(step.task.span))?;
            }
            MetaAction::Noop
            | MetaAction::FlushHandlers
            | MetaAction::EndBatch
            | MetaAction::EndHost
            | MetaAction::EndRole => {}
        }
        Ok((action, true))
    }

    /// Reports a `meta` task whose condition is false.
    fn emit_meta_skipped(
        &mut self,
        batch: &mut Batch,
        step: &Arc<Step>,
        name: &Arc<str>,
        action: MetaAction,
        word: &str,
    ) {
        let rest = match action {
            MetaAction::EndHost | MetaAction::EndRole => format!(", continuing execution for {name}"),
            MetaAction::EndBatch => ", continuing current batch".to_owned(),
            MetaAction::EndPlay => ", continuing play".to_owned(),
            MetaAction::ClearFacts => format!(", not clearing facts and fact cache for {name}"),
            MetaAction::FlushHandlers => format!(", not running handlers for {name}"),
            _ => String::new(),
        };
        let message = match action {
            MetaAction::EndHost => format!("end_host conditional evaluated to false{rest}"),
            _ => word.to_owned(),
        };
        let reason = format!("{word} conditional evaluated to False{rest}");
        self.emit(batch, step.id, Event::Verbose(2, format!("META: {reason}")));
        let outcome = quorate_report::ReportedResult {
            host: name.clone(),
            delegate: None,
            status: Status::Skipped,
            result: Arc::new(dict! {"msg" => message, "skip_reason" => reason}),
            ignored: false,
            error: None,
        };
        self.emit(batch, step.id, Event::Result { step: step.clone(), looped: false, outcome });
    }

    // ---- events in linear order

    /// Emits an event of a step when all earlier steps have been reported; with strategy `free`, at once.
    pub(super) fn emit(&mut self, batch: &mut Batch, step: StepId, event: Event) {
        if batch.free {
            let repeat = batch.last_free != Some(step) && !matches!(event, Event::TaskStarted { .. });
            if repeat && let Some((_, step)) = batch.schedule.find(step) {
                self.emit_banner(step);
            }
            batch.last_free = Some(step);
            self.run.emit(event);
            return;
        }
        for event in batch.outbox.put(step, event) {
            self.run.emit(event);
        }
    }

    fn emit_banner(&self, step: &Arc<Step>) {
        self.run.emit(Event::TaskStarted { step: step.clone(), title: step.title(), check: false });
    }

    /// Reports the events that waited until all hosts had reached `at`.
    fn report_up_to(&mut self, batch: &mut Batch, at: usize) {
        let (order, now) = batch.schedule.report_up_to(at);
        for event in batch.outbox.reach(order.into_iter(), now) {
            let event = self.with_name_of_first_host(batch, event);
            self.run.emit(event);
        }
    }

    /// Renders the name in a banner for the first host in the play's order, even if another host was faster.
    fn with_name_of_first_host(&self, batch: &Batch, event: Event) -> Event {
        let Event::TaskStarted { step, title, check } = event else { return event };
        let templated = step.task.name.as_ref().is_some_and(Str::is_template);
        let first = batch.announced.get(&step.id).filter(|_| templated);
        let Some((first, (at, _))) = first.and_then(|first| Some((first, batch.schedule.find(step.id)?)))
        else {
            return Event::TaskStarted { step, title, check };
        };
        let mut scope = TaskScope::new(&self.run.shared, &batch.vars, &batch.names[*first], Some(&step));
        scope.view = batch.position(at).map(|position| Arc::new(TaskView::current(Some(position))));
        let title = self.title_of(&scope, &step);
        Event::TaskStarted { step, title, check }
    }

    /// The name of a step as output shows it.
    fn title_of(&self, scope: &TaskScope, step: &Step) -> String {
        let Some(name) = step.task.name.as_ref().filter(|name| name.is_template()) else {
            return step.title();
        };
        let rendered = render::value(scope, &Value::Str(name.clone())).map_or_else(
            |error| {
                if scope.dialect() != quorate_template::Dialect::Current {
                    return name.as_str().to_owned();
                }
                if self.run.shared.options.ansible_mode {
                    let place = error.place().map_or(name.span(), |place| place.origin);
                    let text = format!("Encountered 1 template error.\nerror 1 - {error}");
                    self.run.emit(Event::Warning(text + &quorate_report::origin_below(place)));
                }
                name_with_error(name.as_str(), &error.to_string())
            },
            |v| str_of(&v),
        );
        step.title_with_role(&rendered)
    }

    /// The part of a result that the scheduler needs.
    fn step_result(
        &self,
        batch: &Batch,
        host: usize,
        step: &Arc<Step>,
        done: &TaskResult,
        replayed: bool,
    ) -> StepResult {
        let failed = done.status == Status::Failed && !done.ignored;
        let failure = failed.then(|| {
            let name = step.task.name.as_ref().map_or_else(String::new, |name| {
                let scope = TaskScope::new(&self.run.shared, &batch.vars, &batch.names[host], Some(step));
                let rendered =
                    name.is_template().then(|| render::value(&scope, &Value::Str(name.clone())).ok());
                rendered.flatten().map_or_else(|| name.as_str().to_owned(), |name| str_of(&name))
            });
            (failed_task(step, &name), Value::dict(registered(&done.result)).untrusted())
        });
        StepResult {
            status: done.status,
            ignored: done.ignored,
            changed: done.result.get("changed").is_some_and(Value::is_truthy),
            replayed,
            includes: done.effects.iter().any(|effect| matches!(effect, PlayEffect::Expand(_))),
            include_failed: step.could_not_include(&done.result),
            failure,
        }
    }

    /// Emits the banner of a step when the first host reaches it.
    fn announce(&mut self, batch: &mut Batch, step: &Arc<Step>, host: usize) {
        match batch.announced.entry(step.id) {
            Entry::Occupied(mut first) => {
                let first = first.get_mut();
                *first = host.min(*first);
                return;
            }
            Entry::Vacant(first) => {
                first.insert(host);
            }
        }
        let scope = TaskScope::new(&self.run.shared, &batch.vars, &batch.names[host], Some(step));
        let title = self.title_of(&scope, step);
        let check = step
            .keywords
            .get(InheritedKeyword::CheckMode)
            .and_then(Value::to_bool_loose)
            .unwrap_or(self.run.shared.options.check);
        if let Some(forecast) = self.run.forecast.get() {
            forecast.named(step.id, &title);
        }
        let event = Event::TaskStarted { step: step.clone(), title, check };
        self.emit(batch, step.id, event);
    }
}

/// Whether all conditions of a step are true.
fn conditions_hold(scope: &TaskScope, step: &Step) -> Result<bool, Diag> {
    for condition in &step.keywords.when {
        let met = render::condition(scope, condition)
            .map_err(|e| Diag::error("E0220", e.to_string()).at(span_of(condition, step.task.span)))?;
        if !met {
            return Ok(false);
        }
    }
    Ok(true)
}

/// The text to show for a task name that cannot be rendered: the error replaces the template if there is a single one.
/// Otherwise, the name is shown as written.
fn name_with_error(name: &str, why: &str) -> String {
    match (name.find("{{"), name.rfind("}}")) {
        (Some(from), Some(to)) if name.matches("{{").count() == 1 && !name.contains("{%") && from < to => {
            format!("{}<< error 1 - {why} >>{}", &name[..from], &name[to + 2..])
        }
        _ => name.to_owned(),
    }
}

/// `ansible_failed_task`.
fn failed_task(step: &Step, name: &str) -> Value {
    let args = step.task.action.args.clone();
    Value::from(dict! {
        "name" => name, "action" => step.module(), "args" => args,
        "tags" => step.tags.iter().map(Value::from).collect::<Value>(),
    })
    .untrusted()
}

/// With `--plan`: runs the task in check mode first. If the result differs from the plan, stops the run, and returns
/// the failure of the task.
async fn check_against_plan(
    run: &Arc<Run>,
    play: &Arc<PlayVars>,
    host: &Arc<str>,
    step: &Arc<Step>,
    rescuing: Option<&(Value, Value)>,
    key: Option<quorate_journal::ResultKey>,
    pipelined: &PipelinedTask,
) -> Option<TaskResult> {
    let plan = run.saved_plan.get()?;
    let key = key?;
    // not needed if the task sets check mode itself or changes no host, or if the plan does not predict its result
    let sets_check_mode = step.keywords.get(InheritedKeyword::CheckMode).is_some();
    if sets_check_mode
        || quorate_playbook::playbook::actions::runs_again(step.module())
        || plan.lets_run(&key)
        || step.context.depends_on_check_mode
    {
        return None;
    }
    let mut keywords = (*step.keywords).clone();
    keywords.set(InheritedKeyword::CheckMode, Value::Bool(true));
    keywords.set(InheritedKeyword::Diff, Value::Bool(true));
    let check_step = Arc::new(Step { keywords: Arc::new(keywords), ..Step::clone(step) });
    let check_result =
        task::run(run, play, host, &check_step, rescuing.cloned(), &|_| (), Some(pipelined)).await;
    if let Some(why) = plan.deviation(&key, host, step, &check_result) {
        let message = format!("the plan is out of date: {why}; nothing was changed by this task");
        if !run.is_interrupted() {
            run.interrupt();
        }
        let result = dict! {"msg" => &message, "failed" => true, "changed" => false};
        let error = quorate_report::ErrorChain {
            links: vec![(message, step.task.span)],
            help: Some("make a new plan and review it".into()),
            code: None,
        };
        return Some(TaskResult::failure(result, error));
    }
    if check_result.status == Status::Changed {
        plan.begins(host);
    }
    None
}

/// Returns a callback that reports to the scheduler that a task has sent its job.
fn commit_callback(host: usize, number: u64, sender: &Sender) -> impl FnOnce(JobSentSignal) + Send + 'static {
    let sender = sender.clone();
    move |signal| {
        sender.send(Message::Sent(host, number, signal)).ok();
    }
}

/// Returns a callback that reports to the scheduler that a task waits until all hosts have reached its position.
fn park_callback(host: usize, sender: &Sender) -> ahead::WaitSignal {
    let sender = sender.clone();
    Arc::new(move |resume| {
        sender.send(Message::Parked(host, resume)).ok();
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn panic_of_a_task_is_reported_instead_of_its_result() {
        let (sender, mut receiver) = mpsc::unbounded_channel();
        spawn(sender.clone(), async { panic!("a bug") });
        let message = tokio::time::timeout(std::time::Duration::from_mins(1), receiver.recv()).await;
        assert!(matches!(message, Ok(Some(Message::Panicked(_)))));
    }
}
