//! The scheduler: decides which host runs which step next. A pure state machine over the program of a batch.
//!
//! In: events ([`Input`]). Out: actions ([`Action`]), to be carried out in this order. Keywords of a step that have to
//! be rendered come from [`StepFacts`].
//!
//! **Invariant:** a host begins a step only when every host of the batch has reached the last barrier before the step.
//! `tests` runs random programs at random speeds and compares the results with a model of the linear strategy.
//!
//! Not here: I/O, templates and time (`run::batch` carries out the actions), the rules for barriers
//! (`program::barriers`), steps that are sent before they begin (`sending`).

mod failure;
mod handlers;
mod host;
mod meta;
mod positions;
mod sending;
#[cfg(test)]
mod tests;

pub(super) use host::HostStatus;
pub(super) use meta::MetaAction;

use host::{FailureOutcome, HostState, step_at};
use positions::Positions;
use quorate_playbook::diag::Diag;
use quorate_playbook::playbook::InheritedKeyword;
use quorate_playbook::playbook::actions::runs_once;
use quorate_playbook::program::barriers::BarrierRules;
use quorate_playbook::program::{PlayGraph, Program, Slot, SlotContent, Step, StepId, barriers};
use quorate_report::{Counts, Status};
use quorate_value::Value;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::ops::Range;
use std::sync::Arc;

/// How a batch is run.
#[derive(Debug, Default)]
pub(super) struct Rules {
    /// The rules for barriers.
    pub(super) barriers: BarrierRules,
    /// Strategy `free`: hosts never wait for each other.
    pub(super) free: bool,
    /// The largest number of hosts that run a step at the same time.
    pub(super) forks: usize,
    /// Whether handlers run on failed hosts, too.
    pub(super) force_handlers: bool,
    /// `max_fail_percentage`
    pub(super) max_fail: Option<f64>,
    /// Whether steps may be sent ahead of their turn.
    pub(super) pipelines: bool,
    /// `--step`: each step needs an answer before it runs.
    pub(super) asks: bool,
    /// As in ansible-core, ignored unreachable hosts count for `any_errors_fatal`, and failed includes count as failed
    /// even after a `rescue`.
    pub(super) ansible_compat: bool,
}

/// Keywords of a step, rendered for a host.
pub(super) trait StepFacts {
    /// `run_once`
    fn runs_once(&self, step: &Arc<Step>, host: usize) -> bool;
    /// `any_errors_fatal`
    fn any_errors_fatal(&self, step: &Arc<Step>, host: usize) -> bool;
    /// Whether a failure with a `rescue` or an `always` ends no other host, as in old releases.
    fn spares_others(&self, _step: &Arc<Step>, _host: usize) -> bool {
        false
    }
    /// `throttle`
    fn throttle(&self, step: &Arc<Step>, host: usize) -> Result<Option<usize>, Diag>;
}

/// How a step ended on a host.
#[derive(Debug, Clone)]
pub(super) struct StepResult {
    pub(super) status: Status,
    /// Whether `ignore_errors` or `ignore_unreachable` applies to its failure.
    pub(super) ignored: bool,
    /// Whether it changed something, even if it failed.
    pub(super) changed: bool,
    /// Whether the result was taken from an earlier run.
    pub(super) replayed: bool,
    /// Whether it is an include whose file or role still has to be read.
    pub(super) includes: bool,
    /// Whether it is an include whose file or role cannot be read.
    pub(super) include_failed: bool,
    /// `ansible_failed_task` and `ansible_failed_result` for a rescue.
    pub(super) failure: Option<(Value, Value)>,
}

/// An event that the scheduler has to know.
pub(super) enum Input {
    /// There are no more events for now: start all steps that may run.
    Continue,
    /// A step has ended on a host.
    Finished { host: usize, step: Arc<Step>, result: StepResult },
    /// A step was deferred and does not begin, since the run is interrupted.
    NotBegun { host: usize, step: StepId },
    /// A running step reads other hosts' state, and waits until all hosts have reached its position.
    Parked { host: usize },
    /// The last step of a host has sent its jobs; the next step may be sent.
    Sent { host: usize, step: Arc<Step>, jobs: usize },
    /// The steps that were sent after the running step of a host are out of date, for example since that begins again.
    Outdated { host: usize },
    /// The step that is about to end on a host may have changed something, or has let time pass.
    Changed { host: usize },
    /// The answer to [`Action::Meta`].
    Meta { host: usize, step: Arc<Step>, action: MetaAction, applies: bool },
    /// The answer to [`Action::Ask`].
    Answer { step: StepId, runs: bool, asks_again: bool },
    /// The answer to [`Action::ReadIncludes`].
    Included(Included),
    /// The run was interrupted: no new steps begin.
    Interrupted,
}

/// The tasks and handlers of dynamic includes.
#[derive(Default)]
pub(super) struct Included {
    /// The hosts of all includes that were read. A host is listed once for each of its includes.
    pub(super) read_for: Vec<usize>,
    /// Host, step and result of each include that could not be read.
    pub(super) failed: Vec<(usize, Arc<Step>, StepResult)>,
    /// Steps to run after each include.
    pub(super) slots: Vec<(StepId, Vec<Slot>)>,
    /// The handlers of included roles.
    pub(super) handlers: Program,
}

/// An instruction of the scheduler.
#[derive(Debug)]
pub(super) enum Action {
    /// Run a step on a host.
    Start { host: usize, step: Arc<Step>, at: usize, once: bool },
    /// Send a step ahead of its turn, after the last one that was sent to the host.
    StartAhead { host: usize, step: Arc<Step>, at: usize },
    /// Signal a step that was sent ahead that its turn has come.
    BeginTurn { host: usize, step: Arc<Step>, at: usize },
    /// Discard the steps that were sent ahead to a host.
    Withdraw { host: usize },
    /// Record that every host has reached this position.
    Reached(usize),
    /// Let a parked step continue.
    Resume { host: usize },
    /// Render the action of a `meta` task and its condition.
    Meta { host: usize, step: Arc<Step> },
    /// Ask the user whether a step should run.
    Ask { step: Arc<Step>, at: usize },
    /// Read the dynamic includes that hosts have reached.
    ReadIncludes,
    /// Record that a host has left the play.
    Left { host: usize, status: HostStatus },
    /// Record that a host is not in `ansible_play_hosts` after this position.
    Absent { host: usize, at: usize },
    /// Exclude a host from later plays, because another host's failure was applied to it.
    ExcludeLater { host: usize },
    /// Record that a `rescue` begins on a host, or has succeeded.
    Rescue { host: usize, succeeded: bool },
    /// Warn that `run_once` is ignored with strategy `free`.
    RunOnceIgnored { step: StepId },
    /// Report that the notified handlers of a host run now.
    FlushHandlers { host: usize },
}

/// The state of a batch.
pub(super) struct Schedule {
    program: Program,
    graph: PlayGraph,
    /// For each position, and for the end: the number of earlier steps whose failure can affect all hosts.
    shared_failures: Vec<u32>,
    rules: Rules,
    hosts: Vec<HostState>,
    counts: Vec<Counts>,
    positions: Positions,
    handler_slots: Program,
    /// For each step that was inserted by a flush: the number of its handler.
    handler_of: HashMap<StepId, usize>,
    /// The number of steps that run now, without parked ones.
    in_flight: usize,
    /// The number of hosts that run each step, for `throttle`.
    in_step: HashMap<StepId, usize>,
    /// `run_once` steps that have begun.
    once: HashSet<StepId>,
    /// The user's answers to [`Action::Ask`].
    answered: HashMap<StepId, bool>,
    /// Position and host of running steps that wait for other hosts.
    parked: BTreeSet<(usize, usize)>,
    /// Hosts to which steps may have been sent ahead.
    with_early_steps: BTreeSet<usize>,
    /// Includes that hosts have reached.
    includes: HashSet<StepId>,
    /// Steps with the hosts on which they failed, or to which their failure was applied.
    failure_shared: HashSet<(StepId, usize)>,
    /// First positions of the extra passes, for hosts that another host's failure has moved back.
    passes: Vec<usize>,
    /// Whether a host waits at the border of a section, see `is_held`.
    held: bool,
    interrupted: bool,
    /// Whether the last action needs an answer before any other step begins.
    awaits_answer: bool,
    /// Whether the run ends after this play.
    ends_run: bool,
    /// The position of the last failure, until `max_fail_percentage` has been checked for it.
    failed_at: Option<usize>,
    /// Whether `max_fail_percentage` has ended the play.
    exceeded: bool,
    /// The output of all steps before this position has been reported.
    reported: usize,
    actions: Vec<Action>,
}

impl Schedule {
    pub(super) fn new(program: Program, handler_slots: Program, rules: Rules, hosts: usize) -> Self {
        let mut schedule = Schedule {
            program,
            graph: PlayGraph::default(),
            shared_failures: Vec::new(),
            rules,
            hosts: (0..hosts).map(|_| HostState::new(hosts)).collect(),
            counts: vec![Counts::default(); hosts],
            positions: Positions::new(hosts),
            handler_slots,
            handler_of: HashMap::new(),
            in_flight: 0,
            in_step: HashMap::new(),
            once: HashSet::new(),
            answered: HashMap::new(),
            parked: BTreeSet::new(),
            with_early_steps: BTreeSet::new(),
            includes: HashSet::new(),
            failure_shared: HashSet::new(),
            passes: Vec::new(),
            held: false,
            interrupted: false,
            awaits_answer: false,
            ends_run: false,
            failed_at: None,
            exceeded: false,
            reported: 0,
            actions: Vec::new(),
        };
        schedule.place_barriers();
        schedule
    }

    /// Processes an event, and returns the actions to carry out.
    pub(super) fn on(&mut self, input: Input, facts: &dyn StepFacts) -> Result<Vec<Action>, Diag> {
        let concerns_all = match &input {
            Input::Finished { step, .. } => self.once.contains(&step.id),
            Input::Meta { .. } | Input::Interrupted => true,
            _ => false,
        };
        if concerns_all {
            self.withdraw_all(None);
        }

        match input {
            Input::Continue => self.advance(facts)?,
            Input::Finished { host, step, result } => {
                self.release(host, step.id);
                self.hosts[host].ahead.note_end(result.status);
                self.finish(host, &step, result, facts);
            }
            Input::NotBegun { host, step } => {
                self.release(host, step);
                self.withdraw(host);
            }
            Input::Parked { host } => {
                self.in_flight -= 1;
                self.parked.insert((self.hosts[host].at, host));
            }
            Input::Sent { host, step, jobs } => self.note_sent(host, &step, jobs),
            Input::Outdated { host } => self.withdraw(host),
            Input::Changed { .. } if self.rules.free => {}
            Input::Changed { host } => self.withdraw_all(Some(host)),
            Input::Meta { host, step, action, applies } => {
                self.awaits_answer = false;
                self.meta(host, &step, action, applies)?;
                self.advance(facts)?;
            }
            Input::Answer { step, runs, asks_again } => {
                self.awaits_answer = false;
                self.answered.insert(step, runs);
                self.rules.asks = asks_again;
                self.advance(facts)?;
            }
            Input::Included(included) => {
                self.awaits_answer = false;
                self.insert_includes(included, facts);
                self.advance(facts)?;
            }
            Input::Interrupted => self.interrupted = true,
        }
        Ok(std::mem::take(&mut self.actions))
    }

    /// Ends the run after an error in the playbook: no more steps begin.
    pub(super) fn abort(&mut self) {
        self.ends_run = true;
        self.end_active_hosts();
    }

    /// Whether a step is a notified handler.
    pub(super) fn is_handler(&self, step: StepId) -> bool {
        self.handler_of.contains_key(&step)
    }

    /// Whether no step runs, waits, or needs an answer.
    pub(super) fn is_idle(&self) -> bool {
        self.in_flight == 0 && self.parked.is_empty() && !self.awaits_answer
    }

    /// Whether the run ends after this play.
    pub(super) fn ends_run(&self) -> bool {
        self.ends_run
    }

    /// Whether `max_fail_percentage` has ended the play.
    pub(super) fn exceeded_failures(&self) -> bool {
        self.exceeded
    }

    /// The counts of results, by host.
    pub(super) fn counts(&self) -> &[Counts] {
        &self.counts
    }

    /// The position of a host.
    pub(super) fn position_of(&self, host: usize) -> usize {
        self.hosts[host].at
    }

    /// Whether more than one host is at this position or before it.
    pub(super) fn others_up_to(&self, position: usize) -> bool {
        self.positions.others_up_to(position)
    }

    /// The number of barriers up to a position.
    pub(super) fn barriers_up_to(&self, position: usize) -> u32 {
        self.graph.barriers_up_to(position)
    }

    /// Whether a host was stopped by a `meta` task or an interruption.
    pub(super) fn has_ended(&self, host: usize) -> bool {
        self.hosts[host].status == HostStatus::Ended
    }

    /// `ansible_failed_task` and `ansible_failed_result` as a host sees them.
    pub(super) fn rescuing(&self, host: usize) -> Option<&(Value, Value)> {
        self.hosts[host].rescuing.back()
    }

    /// Whether the result of a step on one host applies to all hosts (`run_once`).
    pub(super) fn applies_to_all(&self, step: &Step) -> bool {
        self.once.contains(&step.id) && !runs_once(step.module())
    }

    /// The step with this ID, and its position.
    pub(super) fn find(&self, step: StepId) -> Option<(usize, &Arc<Step>)> {
        // it is usually near the slowest host
        let from = self.reported.min(self.program.len());
        (from..self.program.len()).chain(0..from).find_map(|at| match &self.program[at].node {
            SlotContent::Step(found) if found.id == step => Some((at, found)),
            _ => None,
        })
    }

    /// Called when all hosts have reached `at`. Returns the steps up to there whose output was not complete before, and
    /// the step at this position.
    pub(super) fn report_up_to(&mut self, at: usize) -> (Vec<StepId>, Option<StepId>) {
        let end = at.min(self.program.len().saturating_sub(1));
        let now = step_at(&self.program, at.min(self.program.len()));
        // the output of earlier steps was complete before
        let from = if self.reported <= end { self.reported } else { 0 };
        self.reported = end;
        let steps = self.program.get(from..=end).unwrap_or_default().iter();
        let steps = steps.filter_map(|slot| match &slot.node {
            SlotContent::Step(step) => Some(step.id),
            _ => None,
        });
        (steps.collect(), now)
    }

    /// The lowest position of all hosts that take part. `usize::MAX` if there are none.
    pub(super) fn lowest(&self) -> usize {
        self.positions.lowest().unwrap_or(usize::MAX)
    }

    // ---- moving

    /// Whether a host has steps left; on failed hosts these are only handlers.
    fn takes_part(&self, host: usize) -> bool {
        let host = &self.hosts[host];
        host.is_active(&self.program)
            || (host.status == HostStatus::Failed
                && self.rules.force_handlers
                && host.at < self.program.len())
    }

    /// Updates a host in `positions`.
    fn update_position(&mut self, index: usize) {
        let host = &self.hosts[index];
        let takes_part = self.takes_part(index);
        let at = (takes_part || host.busy).then(|| host.at - usize::from(host.awaits_include && host.at > 0));
        let ready = (takes_part && !host.busy && !host.awaits_include).then_some(host.at);
        self.positions.update(index, at, ready);
    }

    /// Moves all hosts as far as possible, and starts the steps that may begin.
    fn advance(&mut self, facts: &dyn StepFacts) -> Result<(), Diag> {
        while !self.awaits_answer {
            self.count_failures();
            let mut moved = false;
            if std::mem::take(&mut self.positions.all_moved) {
                self.positions.moved.extend(0..self.hosts.len());
            }
            while let Some(host) = self.positions.moved.pop_first() {
                moved |= self.skip_to_next_step(host);
                self.update_position(host);
            }
            if moved && std::mem::take(&mut self.held) {
                self.positions.all_moved = true;
            }
            // included tasks may not be for all hosts, so hosts move again before steps start
            if self.request_includes() {
                return Ok(());
            }
            if self.flush_handlers() {
                self.positions.all_moved = true;
                continue;
            }
            let begun = self.start_steps(facts)?;
            if !moved && !begun {
                let is_over = self.in_flight == 0 && self.positions.lowest().is_none() && !self.awaits_answer;
                if is_over && self.begin_next_pass() {
                    continue;
                }
                return Ok(());
            }
        }
        Ok(())
    }

    /// Moves a host past markers, and past steps that it does not run. Returns whether it has moved.
    fn skip_to_next_step(&mut self, index: usize) -> bool {
        let mut moved = false;
        loop {
            let host = &mut self.hosts[index];
            let handlers_only = host.status == HostStatus::Failed && self.rules.force_handlers;
            if host.busy
                || host.behind
                || host.awaits_include
                || host.at >= self.program.len()
                || !(host.status == HostStatus::Active || handlers_only)
            {
                return moved;
            }
            if self.is_held(index) {
                self.held = true;
                return moved;
            }
            let host = &mut self.hosts[index];
            let slot = &self.program[host.at];
            // the slot belongs to an include of other hosts
            if slot.only.as_ref().is_some_and(|only| !only.contains(&index)) {
                host.at += 1;
                moved = true;
                continue;
            }
            match &slot.node {
                SlotContent::Open(block) => host.enter_block(*block),
                SlotContent::Rescue(block) => host.pass_rescue(*block, &self.program),
                SlotContent::Always(block) => {
                    if host.enter_always(*block) {
                        self.actions.push(Action::Rescue { host: index, succeeded: true });
                    }
                }
                SlotContent::Close(block) => {
                    let at = host.at;
                    if host.leave_block(*block, &self.program) == Some(FailureOutcome::HostFailed) {
                        self.leave(index, at, HostStatus::Failed);
                        // ansible-core counts only hosts that have nothing left to run when their task fails
                        self.hosts[index].is_overlooked = self.rules.ansible_compat;
                    }
                }
                SlotContent::RoleEnd(role) => {
                    if host.roles_begun.contains(&role.identity) {
                        host.roles_done.insert(role.identity);
                    }
                    host.at += 1;
                }
                SlotContent::Flush => return moved,
                SlotContent::Step(step) => {
                    let unwanted = match self.handler_of.get(&step.id) {
                        // a host that has failed runs its handlers at the end of the section
                        _ if handlers_only && !host.ends_section => true,
                        Some(handler) => !host.notified.contains(handler),
                        // tasks that a handler includes run with it
                        None => handlers_only && !step.context.handlers,
                    };
                    let is_done_role = step.context.role.as_ref().is_some_and(|role| {
                        !step.context.handlers
                            && !role.role.allow_duplicates
                            && host.roles_done.contains(&role.identity)
                    });
                    if !(unwanted || is_done_role) {
                        host.ends_section &= step.context.handlers;
                        return moved;
                    }
                    host.at += 1;
                }
            }
            moved = true;
        }
    }

    /// Whether a host has to wait before it enters or leaves a section of a block: other hosts are still at earlier
    /// steps, and the failure of one of these steps can affect all hosts.
    fn is_held(&self, index: usize) -> bool {
        let at = self.hosts[index].at;
        let is_marker = matches!(
            self.program[at].node,
            SlotContent::Open(_) | SlotContent::Rescue(_) | SlotContent::Always(_) | SlotContent::Close(_)
        );
        if self.rules.free || !is_marker || self.shared_failures[at] == 0 {
            return false;
        }
        // `positions` may be out of date: then the value is too low, and the exact check follows
        if self.positions.lowest().is_none_or(|lowest| lowest >= at) {
            return false;
        }
        let others = (0..self.hosts.len())
            .filter(|other| *other != index && (self.takes_part(*other) || self.hosts[*other].busy));
        let positions = others.map(|other| {
            let host = &self.hosts[other];
            host.at - usize::from(host.awaits_include && host.at > 0)
        });
        positions
            .min()
            .is_some_and(|lowest| lowest < at && self.shared_failures[at] > self.shared_failures[lowest])
    }

    // ---- starting

    /// Starts the next step of each host that does not have to wait, the lowest position first. Returns whether a step
    /// was started or skipped.
    fn start_steps(&mut self, facts: &dyn StepFacts) -> Result<bool, Diag> {
        if self.interrupted {
            for index in 0..self.hosts.len() {
                let host = &mut self.hosts[index];
                if host.status == HostStatus::Active && !host.busy {
                    host.status = HostStatus::Ended;
                    self.update_position(index);
                }
            }
        }
        self.resume_parked();
        self.positions.barrier = self.next_barrier();
        let mut begun = false;
        let mut last = None;
        while self.in_flight < self.rules.forks
            && let Some((at, index)) = self.positions.next_startable(last)
        {
            last = Some((at, index));
            let Some(SlotContent::Step(step)) = self.program.get(at).map(|slot| slot.node.clone()) else {
                continue;
            };
            let host = &mut self.hosts[index];
            if host.at != at || host.busy {
                continue;
            }
            if host.ahead.first() == Some(step.id) {
                self.begin_turn(index, step, at);
                begun = true;
                continue;
            }
            self.withdraw(index);
            if self.interrupted {
                self.hosts[index].status = HostStatus::Ended;
                self.update_position(index);
                continue;
            }
            if step.module() == "meta" {
                self.awaits_answer = true;
                self.actions.push(Action::Meta { host: index, step });
                return Ok(true);
            }
            match self.answered.get(&step.id) {
                Some(false) => {
                    self.hosts[index].last = Some(step.id);
                    self.hosts[index].at += 1;
                    self.positions.all_moved = true;
                    begun = true;
                    continue;
                }
                None if self.rules.asks => {
                    self.awaits_answer = true;
                    self.actions.push(Action::Ask { step, at });
                    return Ok(true);
                }
                Some(true) | None => {}
            }
            let mut once = facts.runs_once(&step, index);
            if self.rules.free {
                if once {
                    self.actions.push(Action::RunOnceIgnored { step: step.id });
                }
                once = false;
            } else if (once || runs_once(step.module())) && !self.once.insert(step.id) {
                continue;
            }
            if let Some(limit) = facts.throttle(&step, index)?
                && self.in_step.get(&step.id).copied().unwrap_or(0) >= limit
            {
                continue;
            }
            begun = true;
            self.occupy(index, step.id);
            self.actions.push(Action::Start { host: index, step, at, once });
        }
        Ok(begun)
    }

    /// Reports the lowest position, and lets parked steps continue if all hosts have reached them.
    fn resume_parked(&mut self) {
        if self.rules.free {
            return;
        }
        let lowest = self.lowest();
        self.actions.push(Action::Reached(lowest));
        while self.in_flight < self.rules.forks
            && let Some((_, host)) = self.parked.first().copied().filter(|(at, _)| *at <= lowest)
        {
            self.parked.pop_first();
            self.in_flight += 1;
            self.actions.push(Action::Resume { host });
        }
    }

    /// Marks a host as busy with a step.
    fn occupy(&mut self, index: usize, step: StepId) {
        let host = &mut self.hosts[index];
        host.busy = true;
        host.last = Some(step);
        if let Some(handler) = self.handler_of.get(&step) {
            host.notified.remove(handler);
        }
        self.in_flight += 1;
        *self.in_step.entry(step).or_default() += 1;
        self.update_position(index);
    }

    /// Marks a host as no longer busy with a step.
    fn release(&mut self, index: usize, step: StepId) {
        self.in_flight -= 1;
        if let Some(hosts) = self.in_step.get_mut(&step) {
            *hosts -= 1;
        }
        self.hosts[index].busy = false;
        self.positions.moved.insert(index);
    }

    // ---- the program

    /// Recomputes all barriers. Called when more of the program has changed than [`Self::insert`] changes.
    fn place_barriers(&mut self) {
        let barriers = barriers(&self.program, &self.rules.barriers);
        self.graph = PlayGraph::new(&self.program, &barriers);
        self.shared_failures = vec![0];
        self.count_shared_failures(0..self.program.len());
    }

    /// Adds these new slots to `shared_failures`.
    fn count_shared_failures(&mut self, new: Range<usize>) {
        let fails_for_all = |step: &Step| {
            let set = |kw| step.keywords.get(kw).is_some();
            set(InheritedKeyword::AnyErrorsFatal)
                || set(InheritedKeyword::RunOnce)
                || runs_once(step.module())
                // the included tasks are not known yet
                || matches!(step.module(), "include_tasks" | "include_role")
                || self.rules.max_fail.is_some()
        };
        let before = self.shared_failures[new.start];
        let mut added = 0;
        let counts = self.program[new.clone()].iter().map(|slot| {
            let count = before + added;
            added += u32::from(matches!(&slot.node, SlotContent::Step(step) if fails_for_all(step)));
            count
        });

        self.shared_failures.splice(new.start..new.start, counts);
        self.shared_failures[new.end..].iter_mut().for_each(|count| *count += added);
    }

    /// The next barrier that not all hosts have reached.
    fn next_barrier(&self) -> usize {
        if self.rules.free {
            return usize::MAX;
        }
        self.graph.next_barrier(self.lowest()).unwrap_or(usize::MAX)
    }

    /// Inserts slots at a position. Hosts after it keep their place in the program.
    fn insert(&mut self, at: usize, slots: Vec<Slot>) {
        let count = slots.len();
        if count == 0 {
            return;
        }
        // steps that were sent ahead know their positions
        self.withdraw_all(None);
        self.program.splice(at..at, slots);
        self.positions.all_moved = true;
        self.reported = self.reported.min(at);
        self.passes.iter_mut().filter(|start| **start > at).for_each(|start| *start += count);
        for host in &mut self.hosts {
            // a host that runs the step which was at this position continues it
            if host.at > at || (host.at == at && host.busy) {
                host.at += count;
            }
        }
        self.graph.insert(&self.program, at..at + count, &self.rules.barriers);
        self.count_shared_failures(at..at + count);
    }

    /// If all hosts have reached the first dynamic include, requests the tasks of the includes, and returns true.
    fn request_includes(&mut self) -> bool {
        if self.includes.is_empty() {
            return false;
        }
        if !self.rules.free {
            let first = self.includes.iter().filter_map(|step| Some(self.find(*step)?.0)).min().unwrap_or(0);
            if (0..self.hosts.len()).any(|host| self.takes_part(host) && self.hosts[host].at <= first) {
                return false;
            }
        }
        self.includes.clear();
        self.awaits_answer = true;
        self.actions.push(Action::ReadIncludes);
        true
    }

    fn insert_includes(&mut self, included: Included, facts: &dyn StepFacts) {
        for host in included.read_for {
            self.counts[host].ok += 1;
        }
        for (host, step, result) in included.failed {
            self.hosts[host].awaits_include = false;
            // as in ansible-core, `run_once` implies `any_errors_fatal`
            let is_shared = !self.rules.free && !result.ignored && facts.runs_once(&step, host);
            let at = self.hosts[host].at.saturating_sub(1);
            self.finish(host, &step, result, facts);
            if is_shared && !facts.any_errors_fatal(&step, host) {
                self.fail_others(host, &step, at);
            }
        }
        for (step, slots) in included.slots {
            if let Some((at, _)) = self.find(step) {
                self.insert(at + 1, slots);
            }
        }
        for host in &mut self.hosts {
            host.awaits_include = false;
        }
        self.positions.all_moved = true;
    }
}
