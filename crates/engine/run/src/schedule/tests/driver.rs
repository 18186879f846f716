//! Runs a case with the scheduler, and chooses at random which task of which host continues.
//!
//! A task is evaluated, sends its job, runs on its machine, and is reported. One that is sent ahead does all but the last
//! before its turn, if `run::ahead` permits its job, the job before it succeeds on the host, and it is not tentative with
//! something to change.

use super::case::{Block, Case, Dice, Item, Kind, Seen, Spec, State};
use crate::ahead::{self, EarlyForm};
use crate::notify::{self, HandlerIndex};
use crate::outbox::Outbox;
use crate::schedule::{Action, Included, Input, Rules, Schedule, StepFacts, StepResult};
use quorate_playbook::diag::Diag;
use quorate_playbook::playbook::{InheritedKeyword, Task};
use quorate_playbook::program::barriers::BarrierRules;
use quorate_playbook::program::steps::{StepContext, implicit_step};
use quorate_playbook::program::{BlockId, Program, Slot, SlotContent, Step, StepId};
use quorate_protocol::Job;
use quorate_report::{Event, Status};
use quorate_value::{Dict, Span, Value};
use quorate_vars::{BatchProgress, HostVars, PlayVars, Position, TaskView, Unknown};
use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::ops::Range;
use std::sync::Arc;

const VARIABLE: &str = "value";

/// How often the paths of pipelining were taken.
#[derive(Debug, Default)]
pub(super) struct Pipelining {
    pub(super) jobs_ahead: usize,
    /// Early answers that were used.
    pub(super) early_answers: usize,
    pub(super) deferred: usize,
    pub(super) withdrawn: usize,
}

/// Runs a case, and returns the final state.
pub(super) fn run(case: &Case, speed: u64, pipelining: &mut Pipelining) -> State {
    let mut play = Play {
        case,
        names: (0..case.hosts()).map(|host| Arc::from(format!("h{host}"))).collect(),
        variables: (0..case.hosts()).map(|_| HostVars::default()).collect(),
        lost: BTreeSet::new(),
        state: case.first_state(),
        dice: Dice(speed | 1),
        pipelining,
    };
    let mut hosts = 0..0;
    for size in crate::compile::repeated_sizes(&case.serial, case.hosts()) {
        hosts = hosts.end..hosts.end + size;
        Batch::new(&mut play, hosts.clone()).run();
        play.variables.iter_mut().for_each(|vars| vars.forget_before(usize::MAX));
        if play.state.ends_run || hosts.clone().all(|host| play.lost.contains(&host)) {
            break;
        }
    }
    State { variables: play.values(None), ..play.state }
}

struct Play<'a> {
    case: &'a Case,
    names: Vec<Arc<str>>,
    variables: Vec<HostVars>,
    lost: BTreeSet<usize>,
    state: State,
    dice: Dice,
    pipelining: &'a mut Pipelining,
}

impl Play<'_> {
    fn values(&self, at: Option<usize>) -> Vec<i64> {
        let value = |vars: &HostVars| {
            vars.at(at).set.layers().find_map(|it| it.get(VARIABLE)).and_then(Value::as_int).unwrap_or(0)
        };
        self.variables.iter().map(value).collect()
    }
}

/// Turns trees into programs.
#[derive(Default)]
struct Compiler<'a> {
    /// The tasks by their names. Step IDs do not identify them, since each flush copies the handlers.
    specs: HashMap<String, &'a Spec>,
    blocks: u32,
}

impl<'a> Compiler<'a> {
    fn program(&mut self, items: &'a [Item], own_block: Option<BlockId>) -> Program {
        let slot = |node| Slot { node, only: None };
        let mut program = Vec::new();
        for item in items {
            match item {
                Item::Flush => program.push(slot(SlotContent::Flush)),
                Item::Task(task) => program.push(slot(SlotContent::Step(self.step(task, own_block)))),
                Item::Block(Block { body, rescue, always }) => {
                    self.blocks += 1;
                    let id = BlockId { number: self.blocks, is_nested: false };
                    for (marker, items) in [
                        (SlotContent::Open(id), body),
                        (SlotContent::Rescue(id), rescue),
                        (SlotContent::Always(id), always),
                    ] {
                        program.push(slot(marker));
                        program.extend(self.program(items, Some(id)));
                    }
                    program.push(slot(SlotContent::Close(id)));
                }
            }
        }
        program
    }

    fn step(&mut self, spec: &'a Spec, own_block: Option<BlockId>) -> Arc<Step> {
        let module = match spec.kind {
            _ if !spec.includes.is_empty() => "include_tasks",
            Kind::WriteNextFile | Kind::CutLink => "command",
            Kind::WriteFile | Kind::WriteShared => "file",
            _ => "stat",
        };
        let mut task = Task::plain(&spec.name(), module, Dict::new(), Span::default());
        let keywords = [
            (InheritedKeyword::RunOnce, spec.once),
            (InheritedKeyword::AnyErrorsFatal, spec.fatal),
            (InheritedKeyword::Throttle, spec.throttled),
            (InheritedKeyword::DelegateTo, spec.kind == Kind::WriteNext),
        ];
        for (keyword, _) in keywords.into_iter().filter(|(_, is_set)| *is_set) {
            task.keywords.set(keyword, Value::Bool(true));
        }
        task.register = (!spec.kind.changes_machines()).then(|| Value::from(VARIABLE));
        task.until.extend((spec.kind == Kind::Wait).then_some(Value::Bool(true)));
        task.listen = spec.listens.iter().copied().map(Value::from).collect();
        self.specs.insert(spec.name(), spec);
        implicit_step(task, &Arc::new(StepContext { own_block, ..StepContext::default() }), Vec::new())
    }
}

struct Facts;

impl StepFacts for Facts {
    fn runs_once(&self, step: &Arc<Step>, _: usize) -> bool {
        step.keywords.get(InheritedKeyword::RunOnce).is_some()
    }

    fn any_errors_fatal(&self, step: &Arc<Step>, _: usize) -> bool {
        step.keywords.get(InheritedKeyword::AnyErrorsFatal).is_some()
    }

    fn throttle(&self, step: &Arc<Step>, _: usize) -> Result<Option<usize>, Diag> {
        Ok(step.keywords.get(InheritedKeyword::Throttle).map(|_| 1))
    }
}

#[derive(Clone)]
enum Stage {
    New,
    /// It waits until the other hosts have reached it.
    Parked,
    /// It was sent ahead, and begins again at its turn.
    Deferred,
    Evaluated(Seen),
    Sent(Seen),
    /// Its job has run, with this value.
    Ran(i64),
}

/// A task that runs, or that was sent ahead.
struct Running<'a> {
    spec: &'a Spec,
    step: Arc<Step>,
    at: usize,
    has_turn: bool,
    /// How its job is sent, if that is early.
    form: Option<EarlyForm>,
    /// What the tasks before it will change.
    unknown: Unknown,
    stage: Stage,
}

/// The scheduler counts the hosts of its batch from 0: those numbers are `index` here.
struct Batch<'a, 'b> {
    play: &'b mut Play<'a>,
    hosts: Range<usize>,
    schedule: Schedule,
    compiler: Compiler<'a>,
    /// The tasks of each host, in their order.
    queues: Vec<VecDeque<Running<'a>>>,
    includes: BTreeMap<StepId, (&'a Spec, BTreeSet<usize>)>,
    vars: PlayVars,
    outbox: Outbox,
    progress: Arc<BatchProgress>,
}

impl<'a, 'b> Batch<'a, 'b> {
    fn new(play: &'b mut Play<'a>, hosts: Range<usize>) -> Self {
        let case = play.case;
        let vars = PlayVars::default();
        let alive =
            (0..case.hosts()).filter(|host| !play.lost.contains(host)).map(|host| play.names[host].clone());
        *vars.alive.write().unwrap() = Arc::new(alive.collect());
        *vars.all_hosts.write().unwrap() = Arc::new(play.names.clone());
        let rules = Rules {
            barriers: BarrierRules { counts_failures: case.max_fail.is_some(), ..BarrierRules::default() },
            forks: case.forks,
            max_fail: case.max_fail,
            pipelines: case.pipelines,
            ..Rules::default()
        };
        let mut compiler = Compiler::default();
        let (program, handlers) =
            (compiler.program(&case.tasks, None), compiler.program(&case.handlers, None));
        Batch {
            schedule: Schedule::new(program, handlers, rules, hosts.len()),
            queues: hosts.clone().map(|_| VecDeque::new()).collect(),
            includes: BTreeMap::new(),
            outbox: Outbox::default(),
            progress: Arc::default(),
            play,
            hosts,
            compiler,
            vars,
        }
    }

    fn run(mut self) {
        loop {
            self.tell(Input::Continue);
            self.report_up_to(self.schedule.lowest());
            if self.schedule.is_idle() {
                break;
            }
            let of_host = |index: usize| (0..self.queues[index].len()).map(move |nth| (index, nth));
            let all = (0..self.queues.len()).flat_map(of_host);
            let ready: Vec<(usize, usize)> =
                all.filter(|(index, nth)| self.can_continue(*index, *nth)).collect();
            assert!(!ready.is_empty(), "all tasks wait for each other");
            let (index, nth) = ready[self.play.dice.below(ready.len())];
            match self.queues[index][nth].stage.clone() {
                Stage::New => self.evaluate(index, nth),
                Stage::Evaluated(seen) => self.send(index, nth, seen),
                Stage::Sent(seen) => self.run_job(index, nth, &seen),
                Stage::Ran(value) => self.finish(index, value),
                Stage::Deferred => self.begin_again(index),
                Stage::Parked => unreachable!("it cannot continue"),
            }
        }
        self.report_up_to(usize::MAX);
        self.play.state.counts[self.hosts].copy_from_slice(self.schedule.counts());
        self.play.state.ends_run = self.schedule.ends_run();
    }

    fn can_continue(&self, index: usize, nth: usize) -> bool {
        let queue = &self.queues[index];
        match queue[nth].stage {
            Stage::New | Stage::Evaluated(_) => true,
            Stage::Sent(_) => queue.range(..nth).all(|before| matches!(before.stage, Stage::Ran(_))),
            Stage::Ran(_) | Stage::Deferred => queue[nth].has_turn,
            Stage::Parked => false,
        }
    }

    fn tell(&mut self, input: Input) {
        for action in self.schedule.on(input, &Facts).expect("no step has a mistake") {
            self.carry_out(action);
        }
    }

    fn carry_out(&mut self, action: Action) {
        match action {
            Action::Start { host, step, at, .. } => {
                assert!(self.queues[host].is_empty(), "a task begins beside others of its host");
                self.add(host, step, at, true);
            }
            Action::StartAhead { host, step, at } => self.add(host, step, at, false),
            Action::BeginTurn { host, step, .. } => {
                let task = &mut self.queues[host][0];
                assert_eq!(
                    task.step.id, step.id,
                    "tasks have their turns in the order in which they were sent"
                );
                task.has_turn = true;
            }
            Action::Withdraw { host } => {
                self.queues[host].retain(|task| task.has_turn);
                self.play.pipelining.withdrawn += 1;
            }
            Action::Reached(lowest) => self.progress.reach(lowest),
            Action::Resume { host } => self.queues[host][0].stage = Stage::New,
            Action::Absent { host, at } => {
                self.vars.set_absent(&self.play.names[self.hosts.start + host], at);
            }
            Action::Left { host, .. } | Action::ExcludeLater { host } => {
                self.play.lost.insert(self.hosts.start + host);
            }
            Action::ReadIncludes => {
                let included = self.read_includes();
                self.tell(Input::Included(included));
            }
            Action::Rescue { .. } | Action::FlushHandlers { .. } => {}
            other => panic!("not part of these programs: {other:?}"),
        }
    }

    fn add(&mut self, index: usize, step: Arc<Step>, at: usize, has_turn: bool) {
        let spec = self.compiler.specs[&step.title()];
        let before = self.queues[index].iter().map(|task| ahead::unknown_after(&task.step, false));
        let unknown = before.fold(Unknown::default(), |all, one| all.and(&one));
        self.queues[index].push_back(Running {
            spec,
            step,
            at,
            has_turn,
            form: None,
            unknown,
            stage: Stage::New,
        });
    }

    fn begin_again(&mut self, index: usize) {
        self.play.pipelining.deferred += 1;
        self.tell(Input::Outdated { host: index });
        self.queues[index][0].stage = Stage::New;
    }

    fn status(&self, index: usize, nth: usize) -> Status {
        self.play.case.status(self.queues[index][nth].spec, self.hosts.start + index)
    }

    fn read_includes(&mut self) -> Included {
        let mut included = Included::default();
        for (step, (spec, hosts)) in std::mem::take(&mut self.includes) {
            included.read_for.extend(&hosts);
            let only = Some(Arc::new(hosts));
            let slots = self.compiler.program(&spec.includes, None).into_iter();
            included.slots.push((step, slots.map(|slot| Slot { only: only.clone(), ..slot }).collect()));
        }
        included
    }

    /// Evaluates a task. If it reads too early, it is parked or deferred instead.
    fn evaluate(&mut self, index: usize, nth: usize) {
        let is_skipped = self.status(index, nth) == Status::Skipped;
        let task = &mut self.queues[index][nth];
        let job = Job { module: task.step.module().to_owned(), ..Job::default() };
        task.form = ahead::early_form(&job).filter(|_| !task.has_turn && ahead::is_plain(&task.step));
        let position = Some(Position { at: task.at, progress: self.progress.clone() });
        let view = if task.has_turn {
            TaskView::current(position)
        } else {
            TaskView::ahead(task.unknown.clone(), position)
        };
        let is_early = (!task.has_turn && task.form.is_none() && !is_skipped)
            || (task.spec.reads_own && view.hides(VARIABLE))
            || match task.spec.kind {
                Kind::Read => view.hides("hostvars"),
                Kind::WriteWorld | Kind::ReadWorld => view.before_world(),
                Kind::ReadClock => view.before_turn(),
                _ => false,
            };
        if is_early {
            task.stage = if task.has_turn { Stage::Parked } else { Stage::Deferred };
            if task.has_turn {
                self.tell(Input::Parked { host: index });
            }
            return;
        }
        let alive = self.vars.alive_at(view.at());
        let left =
            (0..self.play.names.len()).filter(|host| alive.contains(&self.play.names[*host])).collect();
        task.stage = Stage::Evaluated(Seen {
            variables: self.play.values(view.at()),
            left,
            world: self.play.state.world,
            clock: self.play.state.clock,
        });
    }

    fn send(&mut self, index: usize, nth: usize, seen: Seen) {
        let jobs = usize::from(self.status(index, nth) != Status::Skipped);
        let task = &mut self.queues[index][nth];
        task.stage = Stage::Sent(seen);
        if !matches!(task.spec.kind, Kind::WriteWorld | Kind::ReadWorld) {
            let step = task.step.clone();
            self.tell(Input::Sent { host: index, step, jobs });
        }
        self.defer_after_failure(index);
    }

    /// Whether the job of a task reports a change, or fails.
    fn has_effect(&self, index: usize, nth: usize) -> bool {
        match self.status(index, nth) {
            Status::Skipped => false,
            Status::Ok => {
                let kind = self.queues[index][nth].spec.kind;
                kind.changes_machines() && kind != Kind::Wait
            }
            Status::Changed | Status::Failed | Status::Unreachable => true,
        }
    }

    fn run_job(&mut self, index: usize, nth: usize, seen: &Seen) {
        if self.queues[index][nth].form == Some(EarlyForm::Tentative) && self.has_effect(index, nth) {
            self.queues[index].range_mut(nth..).for_each(|task| task.stage = Stage::Deferred);
            return;
        }
        let (case, host) = (self.play.case, self.hosts.start + index);
        let task = &mut self.queues[index][nth];
        let value = case.value(task.spec, host, seen, &self.play.state);
        if case.status(task.spec, host) != Status::Skipped {
            case.change_machines(task.spec, host, value, &mut self.play.state);
        }
        task.stage = Stage::Ran(value);
        self.play.pipelining.jobs_ahead += usize::from(!task.has_turn);
        self.defer_after_failure(index);
    }

    /// The helper runs no job that was sent after one that fails. It cannot know that the link is cut.
    fn defer_after_failure(&mut self, index: usize) {
        let status = |task: &Running<'_>| self.play.case.status(task.spec, self.hosts.start + index);
        let has_failed = |task: &Running<'_>| {
            matches!((&task.stage, status(task)), (Stage::Ran(_), Status::Failed) | (Stage::Deferred, _))
        };
        if let Some(failed) = self.queues[index].iter().position(has_failed) {
            self.queues[index].range_mut(failed + 1..).for_each(|task| task.stage = Stage::Deferred);
        }
    }

    fn finish(&mut self, index: usize, value: i64) {
        let has_effect = self.has_effect(index, 0);
        let Running { spec, step, at, form, .. } = self.queues[index].pop_front().unwrap();
        let (case, host) = (self.play.case, self.hosts.start + index);
        let status = case.status(spec, host);
        self.play.pipelining.early_answers += usize::from(form.is_some() && status == Status::Ok);
        if has_effect
            || matches!(spec.kind, Kind::WriteWorld | Kind::ReadWorld)
            || (status != Status::Skipped && !ahead::has_changed_nothing(&step, false, &Dict::new()))
        {
            self.tell(Input::Changed { host: index });
        }
        let before = self.play.values(None);
        for changed in case.changed_by(spec, host, &self.hosts).filter(|_| status != Status::Skipped) {
            let vars = &mut self.play.variables[changed];
            if self.schedule.others_up_to(at) {
                vars.save_version(at);
            }
            vars.set.insert(VARIABLE, Value::from(spec.variable(before[changed], value)));
        }
        if let Some(wanted) = spec.notifies.filter(|_| status == Status::Changed) {
            let handlers = self.schedule.handlers();
            let titles = |number: usize| notify::titles(number, &handlers[number], handlers[number].title());
            for handler in HandlerIndex::new(&handlers).find(wanted, titles).0 {
                self.schedule.notify(index, handler);
            }
        }
        let includes = spec.has_included(status);
        if includes {
            self.includes.entry(step.id).or_insert((spec, BTreeSet::new())).1.insert(index);
        } else {
            let events = self.outbox.put(step.id, Event::Warning(spec.event(host, status)));
            self.record(events);
        }
        let ignored = spec.ignores && matches!(status, Status::Failed | Status::Unreachable);
        let result = StepResult {
            status,
            ignored,
            changed: false,
            replayed: false,
            includes,
            include_failed: false,
            failure: None,
        };
        self.tell(Input::Finished { host: index, step, result });
    }

    fn report_up_to(&mut self, at: usize) {
        let (order, now) = self.schedule.report_up_to(at);
        let events = self.outbox.reach(order.into_iter(), now);
        self.record(events);
    }

    fn record(&mut self, events: Vec<Event>) {
        for event in events {
            if let Event::Warning(text) = event {
                self.play.state.events.push(text);
            }
        }
    }
}
