//! Runs random programs at random speeds, and compares the results with a model of the linear strategy.
//!
//! Every task changes or reads some state: variables of its host or of others, the hosts left in the play, files of a
//! machine, or state that only lookups read. Results depend on everything that was read, so one wrong read changes the
//! final state. `QUORATE_MODEL_CASES=N` sets the number of cases, `QUORATE_MODEL_SEED=N` runs a single one.

use super::*;
use crate::playbook::Task;
use crate::program::BlockId;
use crate::program::steps::{StepContext, implicit_step};
use crate::report::Event;
use crate::run::outbox::Outbox;
use crate::vars::{BatchProgress, HostVars, PlayVars, Position, TaskView};
use quorate_value::{Dict, Span, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{Hash, Hasher};
use std::sync::PoisonError;

/// A hash of all parts.
fn hash_of(parts: impl Hash) -> i64 {
    let mut hasher = std::hash::DefaultHasher::new();
    parts.hash(&mut hasher);
    (hasher.finish() >> 16) as i64
}

/// A pseudo-random generator (xorshift).
struct Dice(u64);

impl Dice {
    fn below(&mut self, sides: usize) -> usize {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        (self.0 >> 11) as usize % sides
    }

    fn one_in(&mut self, sides: usize) -> bool {
        self.below(sides) == 0
    }
}

/// What a task does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Kind {
    /// Changes a variable of its host.
    Write,
    /// Reads the variables of all hosts, and which hosts are left in the play.
    Read,
    /// Adds to the variable of the next host (`delegate_to` with `delegate_facts`).
    WriteNext,
    /// Adds to a file of the host's machine.
    WriteFile,
    /// Reads this file.
    ReadFile,
    /// A lookup that changes state on the controller.
    WriteWorld,
    /// A lookup that reads this state.
    ReadWorld,
}

#[derive(Debug, Clone)]
struct Spec {
    number: usize,
    kind: Kind,
    once: bool,
    fatal: bool,
    ignores: bool,
    throttled: bool,
    /// Whether the task has a condition that is false on some hosts.
    conditional: bool,
    notifies: Option<usize>,
    /// Tasks that are included for the hosts on which the task's condition is true.
    includes: Vec<Item>,
    is_include: bool,
}

#[derive(Debug, Clone)]
enum Item {
    Task(Spec),
    Block { body: Vec<Item>, rescue: Vec<Item>, always: Vec<Item> },
    Flush,
}

#[derive(Debug)]
struct Case {
    seed: u64,
    hosts: usize,
    machines: Vec<usize>,
    max_fail: Option<f64>,
    pipelines: bool,
    forks: usize,
    tasks: Vec<Item>,
    handlers: Vec<Spec>,
}

impl Case {
    fn new(seed: u64) -> Self {
        let mut dice = Dice(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1);
        let hosts = 2 + dice.below(3);
        let mut number = 0;
        let handlers = (0..2).map(|_| spec(&mut dice, &mut number, 9, true)).collect();
        let mut tasks = items(&mut dice, &mut number, 0);
        tasks.push(Item::Flush);
        Case {
            seed,
            hosts,
            machines: (0..hosts).map(|host| if dice.one_in(4) { 0 } else { host }).collect(),
            max_fail: dice.one_in(8).then(|| dice.below(80) as f64),
            pipelines: dice.one_in(2),
            forks: if dice.one_in(4) { 1 + dice.below(2) } else { 50 },
            tasks,
            handlers,
        }
    }

    /// How a task ends on a host.
    fn status(&self, task: &Spec, host: usize) -> Status {
        let roll = hash_of((self.seed, task.number, host, "status")) % 100;
        match roll {
            _ if task.conditional && roll % 2 == 0 => Status::Skipped,
            0..8 => Status::Failed,
            8..10 if !task.once => Status::Unreachable,
            10..50 => Status::Changed,
            _ => Status::Ok,
        }
    }
}

fn spec(dice: &mut Dice, number: &mut usize, depth: usize, handler: bool) -> Spec {
    *number += 1;
    let kinds = [
        Kind::Write,
        Kind::Write,
        Kind::Write,
        Kind::Read,
        Kind::Read,
        Kind::Read,
        Kind::WriteNext,
        Kind::WriteFile,
        Kind::ReadFile,
        Kind::WriteWorld,
        Kind::ReadWorld,
    ];
    let is_include = !handler && depth < 2 && dice.one_in(12);
    let own = *number;
    Spec {
        number: own,
        kind: if is_include { Kind::Write } else { kinds[dice.below(kinds.len())] },
        once: !handler && !is_include && dice.one_in(12),
        fatal: !handler && dice.one_in(12),
        ignores: dice.one_in(6),
        throttled: dice.one_in(15),
        conditional: dice.one_in(3),
        notifies: (!handler && dice.one_in(3)).then(|| dice.below(2)),
        includes: if is_include { items(dice, number, depth + 1) } else { Vec::new() },
        is_include,
    }
}

fn items(dice: &mut Dice, number: &mut usize, depth: usize) -> Vec<Item> {
    let count = 1 + dice.below(if depth == 0 { 8 } else { 3 });
    (0..count)
        .map(|_| {
            if depth < 2 && dice.one_in(5) {
                let body = items(dice, number, depth + 1);
                let rescue = if dice.one_in(3) { Vec::new() } else { items(dice, number, depth + 1) };
                // without `rescue` and `always`, a block would be only a list of tasks
                let has_always = rescue.is_empty() || dice.one_in(2);
                let always = if has_always { items(dice, number, depth + 1) } else { Vec::new() };
                return Item::Block { body, rescue, always };
            }
            if depth == 0 && dice.one_in(10) {
                Item::Flush
            } else {
                Item::Task(spec(dice, number, depth, false))
            }
        })
        .collect()
}

/// The program of a case.
struct CaseProgram {
    program: Program,
    handlers: Program,
    /// The tasks by the titles of their steps. Step IDs do not identify them, since each flush copies the handlers.
    specs: HashMap<String, Spec>,
}

fn compile(items: &[Item], compiled: &mut CaseProgram, into: &mut Program, blocks: &mut u32) {
    let marker = |node| Slot { node, only: None };
    for item in items {
        match item {
            Item::Flush => into.push(marker(SlotContent::Flush)),
            Item::Task(task) => into.push(step_of(task, compiled)),
            Item::Block { body, rescue, always } => {
                *blocks += 1;
                let block = BlockId(*blocks);
                into.push(marker(SlotContent::Open(block)));
                compile(body, compiled, into, blocks);
                into.push(marker(SlotContent::Rescue(block)));
                compile(rescue, compiled, into, blocks);
                into.push(marker(SlotContent::Always(block)));
                compile(always, compiled, into, blocks);
                into.push(marker(SlotContent::Close(block)));
            }
        }
    }
}

fn step_of(spec: &Spec, compiled: &mut CaseProgram) -> Slot {
    let title = format!("task {}", spec.number);
    let module = if spec.is_include { "include_tasks" } else { "stat" };
    let mut task = Task::plain(&title, module, Dict::new(), Span::default());
    let mut set = |kw, wanted: bool| {
        if wanted {
            task.keywords.set(kw, Value::Bool(true));
        }
    };
    set(InheritedKeyword::RunOnce, spec.once);
    set(InheritedKeyword::AnyErrorsFatal, spec.fatal);
    set(InheritedKeyword::Throttle, spec.throttled);
    set(InheritedKeyword::DelegateTo, spec.kind == Kind::WriteNext);
    compiled.specs.insert(title, spec.clone());
    Slot {
        node: SlotContent::Step(implicit_step(task, &Arc::new(StepContext::default()), Vec::new())),
        only: None,
    }
}

impl Case {
    fn compile(&self) -> (CaseProgram, u32) {
        let mut compiled = CaseProgram { program: Vec::new(), handlers: Vec::new(), specs: HashMap::new() };
        let (mut program, mut blocks) = (Vec::new(), 1_000_000);
        compile(&self.tasks, &mut compiled, &mut program, &mut blocks);
        compiled.program = program;
        compiled.handlers = self.handlers.iter().map(|handler| step_of(handler, &mut compiled)).collect();
        (compiled, blocks)
    }
}

/// The state that tasks read and change, and the events that were reported.
#[derive(Debug, PartialEq, Clone)]
struct State {
    variables: Vec<i64>,
    files: Vec<i64>,
    world: i64,
    events: Vec<String>,
    counts: Vec<Counts>,
    ends_run: bool,
}

/// The value that a task computes from everything that it reads.
fn result(spec: &Spec, host: usize, own: i64, all: &[i64], left: &[usize], file: i64, world: i64) -> i64 {
    match spec.kind {
        Kind::Read => hash_of((spec.number, host, own, all, left)),
        Kind::ReadFile => hash_of((spec.number, host, own, file)),
        Kind::ReadWorld => hash_of((spec.number, host, own, world)),
        _ => hash_of((spec.number, host, own)),
    }
}

/// The hosts whose variables a task changes.
fn changed_by(case: &Case, spec: &Spec, host: usize) -> std::ops::Range<usize> {
    match spec.kind {
        Kind::WriteNext => {
            let next = (host + 1) % case.hosts;
            next..next + 1
        }
        Kind::WriteFile | Kind::WriteWorld => 0..0,
        _ if spec.once => 0..case.hosts,
        _ => host..host + 1,
    }
}

/// Applies the changes of a task to the state.
fn change(case: &Case, spec: &Spec, host: usize, value: i64, state: &mut State) {
    match spec.kind {
        Kind::WriteNext => {
            for next in changed_by(case, spec, host) {
                state.variables[next] = state.variables[next].wrapping_add(value);
            }
        }
        Kind::WriteFile => {
            let file = &mut state.files[case.machines[host]];
            *file = file.wrapping_add(value);
        }
        Kind::WriteWorld => state.world = state.world.wrapping_add(value),
        Kind::Write | Kind::Read | Kind::ReadFile | Kind::ReadWorld => {
            changed_by(case, spec, host).for_each(|host| state.variables[host] = value);
        }
    }
}

fn reported(spec: &Spec, host: usize, status: Status) -> String {
    format!("task {} h{host} {status:?}", spec.number)
}

// ---- the model: a task runs on all hosts that reach it, and then the next one begins

/// Whether a host moves past its position without running a task.
fn moves_past(
    program: &Program,
    hosts: &[HostState],
    index: usize,
    handlers: &HashMap<StepId, usize>,
    all_at_once: bool,
) -> bool {
    let host = &hosts[index];
    let slot = &program[host.at];
    let for_others = slot.only.as_ref().is_some_and(|only| !only.contains(&index));
    match &slot.node {
        _ if for_others => true,
        SlotContent::Flush => false,
        SlotContent::Step(step) => {
            handlers.get(&step.id).is_some_and(|number| !host.notified.contains(number))
        }
        // no host leaves a section while others are at earlier steps whose failure can affect all hosts
        SlotContent::Open(_) | SlotContent::Rescue(_) | SlotContent::Always(_) | SlotContent::Close(_) => {
            let lowest = hosts.iter().filter(|host| host.is_active(program)).map(|host| host.at).min();
            let shared = |slot: &Slot| match &slot.node {
                SlotContent::Step(step) => {
                    let flag = |kw| Facts::flag(step, kw);
                    // an include may contain such a step
                    all_at_once
                        || flag(InheritedKeyword::AnyErrorsFatal)
                        || flag(InheritedKeyword::RunOnce)
                        || step.module() == "include_tasks"
                }
                _ => false,
            };
            !lowest.is_some_and(|lowest| program[lowest..host.at].iter().any(shared))
        }
        SlotContent::RoleEnd(_) => true,
    }
}

/// Runs a case as the linear strategy does, and returns the final state.
fn run_linear(case: &Case) -> State {
    let (compiled, mut blocks) = case.compile();
    let CaseProgram { mut program, handlers, specs } = compiled;
    let mut extra = CaseProgram { program: Vec::new(), handlers: Vec::new(), specs };
    let mut hosts: Vec<HostState> = (0..case.hosts).map(|_| HostState::new()).collect();
    let mut state = State {
        variables: vec![0; case.hosts],
        files: vec![0; case.hosts],
        world: 0,
        events: Vec::new(),
        counts: vec![Counts::default(); case.hosts],
        ends_run: false,
    };
    let mut handler_of: HashMap<StepId, usize> = HashMap::new();
    loop {
        // move all hosts to their next task
        while let Some(index) = (0..hosts.len()).find(|index| {
            let host = &hosts[*index];
            host.is_active(&program)
                && moves_past(&program, &hosts, *index, &handler_of, case.max_fail.is_some())
        }) {
            let host = &mut hosts[index];
            let slot = &program[host.at];
            match slot.node {
                _ if slot.only.as_ref().is_some_and(|only| !only.contains(&index)) => host.at += 1,
                SlotContent::Open(block) => host.enter_block(block),
                SlotContent::Rescue(block) => host.pass_rescue(block, &program),
                SlotContent::Always(block) => drop(host.enter_always(block)),
                SlotContent::Close(block) => {
                    if host.leave_block(block, &program) == Some(FailureOutcome::Rescue)
                        && !host.failure_from_other_host
                    {
                        state.counts[index].failed = state.counts[index].failed.saturating_sub(1);
                        state.counts[index].rescued += 1;
                    }
                }
                _ => host.at += 1,
            }
        }
        let taking_part = |host: &HostState| host.is_active(&program);
        let Some(at) = hosts.iter().filter(|host| taking_part(host)).map(|host| host.at).min() else {
            // the strategy begins another pass for the hosts that were moved back
            if !hosts.iter_mut().any(|host| std::mem::take(&mut host.behind)) {
                return state;
            }
            hosts.iter_mut().for_each(|host| host.behind = false);
            continue;
        };
        let mut here: Vec<usize> =
            (0..hosts.len()).filter(|host| taking_part(&hosts[*host]) && hosts[*host].at == at).collect();
        let insert = |program: &mut Program, hosts: &mut Vec<HostState>, slots: Vec<Slot>| {
            let count = slots.len();
            let behind = at + 1;
            program.splice(behind..behind, slots);
            hosts.iter_mut().filter(|host| host.at > behind).for_each(|host| host.at += count);
        };
        let SlotContent::Step(step) = program[at].node.clone() else {
            let mut slots = Vec::new();
            for (number, handler) in handlers.iter().enumerate() {
                let SlotContent::Step(handler) = &handler.node else { continue };
                let copy = implicit_step((*handler.task).clone(), &handler.context, Vec::new());
                handler_of.insert(copy.id, number);
                let only = Some(Arc::new(here.iter().copied().collect()));
                slots.push(Slot { node: SlotContent::Step(copy), only });
            }
            insert(&mut program, &mut hosts, slots);
            here.iter().for_each(|host| hosts[*host].at += 1);
            continue;
        };
        let spec = extra.specs[&step.title()].clone();
        let all = here.clone();
        here.truncate(if spec.once { 1 } else { here.len() });
        // all hosts see the state before the task
        let before = state.clone();
        let left: Vec<usize> = (0..hosts.len())
            .filter(|host| hosts[*host].status == HostStatus::Active)
            .filter(|host| !hosts[*host].is_failing() && !hosts[*host].excluded)
            .collect();
        let (mut failed, mut included) = (Vec::new(), BTreeSet::new());
        for host in here.iter().copied() {
            let file = before.files[case.machines[host]];
            let computed =
                result(&spec, host, before.variables[host], &before.variables, &left, file, before.world);
            let status = case.status(&spec, host);
            if status != Status::Skipped {
                change(case, &spec, host, computed, &mut state);
            }
            if status == Status::Changed
                && let Some(handler) = spec.notifies
            {
                hosts[host].notified.insert(handler);
            }
            if let Some(handler) = handler_of.get(&step.id) {
                hosts[host].notified.remove(handler);
            }
            let counts = &mut state.counts[host];
            let includes = spec.is_include && matches!(status, Status::Ok | Status::Changed);
            if includes {
                included.insert(host);
            } else {
                state.events.push(reported(&spec, host, status));
            }
            match status {
                Status::Ok | Status::Changed => {
                    counts.ok += 1;
                    counts.changed += u32::from(status == Status::Changed && !includes);
                }
                Status::Skipped => counts.skipped += 1,
                Status::Failed | Status::Unreachable if spec.ignores => {
                    counts.ok += 1;
                    counts.ignored += 1;
                }
                Status::Failed | Status::Unreachable => failed.push((host, status)),
            }
        }
        for host in &all {
            hosts[*host].last = Some(step.id);
            hosts[*host].at += 1;
        }
        let mut slots = Vec::new();
        if !included.is_empty() {
            compile(&spec.includes, &mut extra, &mut slots, &mut blocks);
            let only = Arc::new(included);
            slots.iter_mut().for_each(|slot| slot.only = Some(only.clone()));
        }
        insert(&mut program, &mut hosts, slots);
        // move the hosts that have failed, and apply failures to the other hosts
        for (host, status) in &failed {
            if *status == Status::Unreachable {
                state.counts[*host].unreachable += 1;
                hosts[*host].status = HostStatus::Unreachable;
                continue;
            }
            hosts[*host].rescuing.push_back(Default::default());
            hosts[*host].failure_from_other_host = false;
            let counts = &mut state.counts[*host];
            match hosts[*host].fail(&program) {
                FailureOutcome::Rescue => counts.rescued += 1,
                FailureOutcome::AlwaysFirst | FailureOutcome::HostFailed => counts.failed += 1,
            }
        }
        let own: BTreeSet<usize> = failed.iter().map(|(host, _)| *host).collect();
        let share = |index: usize, host: &mut HostState| {
            host.rescuing.push_back(Default::default());
            host.failure_from_other_host = true;
            host.excluded = true;
            if !host.behind {
                host.step_back(index, &program, &[]);
            }
            host.fail(&program);
            host.behind |= host.at <= at;
        };
        let lost = |hosts: &[HostState]| {
            let is_lost =
                |host: &&HostState| matches!(host.status, HostStatus::Failed | HostStatus::Unreachable);
            hosts.iter().filter(is_lost).count()
        };
        if failed.is_empty() {
            continue;
        }
        state.ends_run |= spec.fatal && lost(&hosts) > 0;
        for (index, host) in hosts.iter_mut().enumerate() {
            if own.contains(&index) || host.status != HostStatus::Active {
                continue;
            }
            if spec.once {
                // the second failure also ends the `rescue` that the first one has begun
                share(index, host);
                if host.status == HostStatus::Active {
                    share(index, host);
                }
            } else if spec.fatal {
                share(index, host);
            }
        }
        let share_lost = lost(&hosts) as f64 / case.hosts as f64 * 100.0;
        if case.max_fail.is_some_and(|limit| share_lost > limit) {
            state.ends_run = true;
            for (index, host) in hosts.iter_mut().enumerate() {
                if host.status == HostStatus::Active {
                    host.leave_blocks();
                    share(index, host);
                }
            }
        }
    }
}

// ---- the scheduler, with a driver that chooses at random which task continues

struct Facts;

impl Facts {
    fn flag(step: &Step, kw: InheritedKeyword) -> bool {
        step.keywords.get(kw).is_some()
    }
}

impl StepFacts for Facts {
    fn runs_once(&self, step: &Arc<Step>, _: usize) -> bool {
        Facts::flag(step, InheritedKeyword::RunOnce)
    }

    fn any_errors_fatal(&self, step: &Arc<Step>, _: usize) -> bool {
        Facts::flag(step, InheritedKeyword::AnyErrorsFatal)
    }

    fn throttle(&self, step: &Arc<Step>, _: usize) -> Result<Option<usize>, Diag> {
        Ok(Facts::flag(step, InheritedKeyword::Throttle).then_some(1))
    }
}

/// A task that runs.
struct Running {
    host: usize,
    step: Arc<Step>,
    at: usize,
    /// The value that it computed from what it read. `None` until it is evaluated.
    computed: Option<i64>,
    parked: bool,
    sent: bool,
}

struct Driver<'a> {
    case: &'a Case,
    schedule: Schedule,
    specs: HashMap<String, Spec>,
    blocks: u32,
    running: Vec<Running>,
    includes: Vec<(usize, Arc<Step>)>,
    variables: Vec<HostVars>,
    play: PlayVars,
    names: Vec<Arc<str>>,
    state: State,
    outbox: Outbox,
    progress: Arc<BatchProgress>,
    dice: Dice,
}

impl Driver<'_> {
    fn step(&mut self, input: Input) {
        let mut next = Some(input);
        while let Some(input) = next.take() {
            for action in self.schedule.on(input, &Facts).expect("no step has a mistake") {
                match action {
                    Action::Start { host, step, at, .. } | Action::BeginTurn { host, step, at } => {
                        self.running.push(Running {
                            host,
                            step,
                            at,
                            computed: None,
                            parked: false,
                            sent: false,
                        });
                    }
                    Action::Reached(lowest) => self.progress.reach(lowest),
                    Action::Resume { host } => {
                        let parked = self.running.iter_mut().find(|task| task.host == host && task.parked);
                        parked.expect("only parked tasks go on").parked = false;
                    }
                    Action::Counts { host, at, present } => {
                        self.play.set_present(&self.names[host], at, present)
                    }
                    Action::ReadIncludes => next = Some(Input::Included(self.include())),
                    Action::StartAhead { .. }
                    | Action::Withdraw { .. }
                    | Action::ExcludeLater { .. }
                    | Action::Rescue { .. }
                    | Action::Left { .. }
                    | Action::FlushHandlers { .. } => {}
                    other => panic!("not part of these programs: {other:?}"),
                }
            }
        }
    }

    fn include(&mut self) -> Included {
        let mut by_step: BTreeMap<StepId, (Arc<Step>, BTreeSet<usize>)> = BTreeMap::new();
        let mut included = Included::default();
        for (host, step) in std::mem::take(&mut self.includes) {
            included.read_for.push(host);
            by_step.entry(step.id).or_insert_with(|| (step, BTreeSet::new())).1.insert(host);
        }
        for (id, (step, hosts)) in by_step {
            let spec = self.specs[&step.title()].clone();
            let mut compiled = CaseProgram {
                program: Vec::new(),
                handlers: Vec::new(),
                specs: std::mem::take(&mut self.specs),
            };
            let mut slots = Vec::new();
            compile(&spec.includes, &mut compiled, &mut slots, &mut self.blocks);
            self.specs = compiled.specs;
            let only = Arc::new(hosts);
            slots.iter_mut().for_each(|slot| slot.only = Some(only.clone()));
            included.slots.push((id, slots));
        }
        included
    }

    fn own(vars: &HostVars, at: Option<usize>) -> i64 {
        vars.at(at).set.get("value").and_then(Value::as_int).unwrap_or(0)
    }

    /// Evaluates a task. If it reads too early, parks it instead.
    fn evaluate(&mut self, index: usize) {
        let task = &self.running[index];
        let (host, at) = (task.host, task.at);
        let spec = &self.specs[&task.step.title()];
        let view = TaskView::current(Some(Position { at, progress: self.progress.clone() }));
        let early = match spec.kind {
            Kind::Read => view.hides("hostvars"),
            Kind::WriteWorld | Kind::ReadWorld => view.before_world(),
            _ => false,
        };
        if early {
            self.running[index].parked = true;
            return self.step(Input::Parked { host });
        }
        let all: Vec<i64> = self.variables.iter().map(|vars| Driver::own(vars, view.at())).collect();
        let left = self.play.alive_at(view.at());
        let left: Vec<usize> =
            (0..self.names.len()).filter(|host| left.contains(&self.names[*host])).collect();
        let file = self.state.files[self.case.machines[host]];
        let computed = result(spec, host, all[host], &all, &left, file, self.state.world);
        let id = task.step.id;
        self.running[index].computed = Some(computed);
        if view.reads_world() {
            self.step(Input::ReadsWorld(id));
        }
    }

    fn finish(&mut self, index: usize) {
        let Running { host, step, at, computed, .. } = self.running.swap_remove(index);
        let spec = self.specs[&step.title()].clone();
        let status = self.case.status(&spec, host);
        if status != Status::Skipped {
            if self.schedule.others_up_to(at) {
                changed_by(self.case, &spec, host).for_each(|host| self.variables[host].save_version(at));
            }
            let now = self.variables.iter().map(|vars| Driver::own(vars, None)).collect();
            self.state.variables = now;
            change(self.case, &spec, host, computed.expect("evaluated before"), &mut self.state);
            for (vars, value) in self.variables.iter_mut().zip(&self.state.variables) {
                vars.set.insert("value", Value::from(*value));
            }
        }
        if status == Status::Changed
            && let Some(handler) = spec.notifies
        {
            self.schedule.notify(host, handler);
        }
        let includes = spec.is_include && matches!(status, Status::Ok | Status::Changed);
        if includes {
            self.includes.push((host, step.clone()));
        } else {
            self.emit(step.id, reported(&spec, host, status));
        }
        let result = StepResult {
            status,
            ignored: spec.ignores && matches!(status, Status::Failed | Status::Unreachable),
            changed: false,
            replayed: false,
            includes,
            include_failed: false,
            failure: None,
        };
        self.step(Input::Finished { host, step, result });
    }

    fn emit(&mut self, step: StepId, text: String) {
        let events = self.outbox.put(step, Event::Warning(text));
        self.record_events(events);
    }

    fn record_events(&mut self, events: Vec<Event>) {
        for event in events {
            if let Event::Warning(text) = event {
                self.state.events.push(text);
            }
        }
    }

    fn report_up_to(&mut self, at: usize) {
        let (order, now) = self.schedule.report_up_to(at);
        let events = self.outbox.reach(order.into_iter(), now);
        self.record_events(events);
    }

    fn run(mut self) -> State {
        loop {
            self.step(Input::Continue);
            let lowest = self.schedule.lowest();
            self.report_up_to(lowest);
            if self.schedule.is_idle() {
                break;
            }
            let free: Vec<usize> =
                (0..self.running.len()).filter(|task| !self.running[*task].parked).collect();
            assert!(!free.is_empty(), "everybody waits for somebody");
            let index = free[self.dice.below(free.len())];
            if self.running[index].computed.is_none() {
                self.evaluate(index);
            } else if !std::mem::replace(&mut self.running[index].sent, true) {
                let Running { host, step, .. } = &self.running[index];
                let sent = Input::Sent { host: *host, step: step.clone() };
                self.step(sent);
            } else {
                self.finish(index);
            }
        }
        self.report_up_to(usize::MAX);
        self.state.variables = self.variables.iter().map(|vars| Driver::own(vars, None)).collect();
        self.state.counts = self.schedule.counts().to_vec();
        self.state.ends_run = self.schedule.ends_run();
        self.state
    }
}

/// Runs a case with the scheduler, and returns the final state.
fn run_scheduled(case: &Case, speed: u64) -> State {
    let (compiled, blocks) = case.compile();
    let names: Vec<Arc<str>> = (0..case.hosts).map(|host| Arc::from(format!("h{host}"))).collect();
    let play = PlayVars::default();
    *play.all_hosts.write().unwrap_or_else(PoisonError::into_inner) = Arc::new(names.clone());
    *play.alive.write().unwrap_or_else(PoisonError::into_inner) = Arc::new(names.clone());
    let rules = Rules {
        barriers: BarrierRules { counts_failures: case.max_fail.is_some(), ..BarrierRules::default() },
        forks: case.forks,
        max_fail: case.max_fail,
        pipelines: case.pipelines,
        ..Rules::default()
    };
    let machines = Machines::numbered(&case.machines);
    let driver = Driver {
        case,
        schedule: Schedule::new(compiled.program, compiled.handlers, rules, case.hosts, machines),
        specs: compiled.specs,
        blocks,
        running: Vec::new(),
        includes: Vec::new(),
        variables: (0..case.hosts).map(|_| HostVars::default()).collect(),
        play,
        names,
        state: State {
            variables: vec![0; case.hosts],
            files: vec![0; case.hosts],
            world: 0,
            events: Vec::new(),
            counts: Vec::new(),
            ends_run: false,
        },
        outbox: Outbox::default(),
        progress: Arc::default(),
        dice: Dice(speed | 1),
    };
    driver.run()
}

/// Sorts the events within each task, since its hosts end in any order. The tasks themselves are in order.
fn sorted(mut state: State) -> State {
    let task = |event: &String| event.split(" h").next().map(str::to_owned);
    for events in state.events.chunk_by_mut(|a, b| task(a) == task(b)) {
        events.sort();
    }
    state
}

#[test]
fn results_equal_those_of_the_linear_strategy_at_any_speed() {
    let number = |name| std::env::var(name).ok().and_then(|text| text.parse::<u64>().ok());
    let seeds = match number("QUORATE_MODEL_SEED") {
        Some(seed) => seed..seed + 1,
        None => 0..number("QUORATE_MODEL_CASES").unwrap_or(3000),
    };
    let mut wrong: Vec<(usize, String)> = Vec::new();
    let mut count = 0;
    for seed in seeds {
        count += 1;
        let case = Case::new(seed);
        let expected = sorted(run_linear(&case));
        let actual = sorted(run_scheduled(&case, seed.wrapping_mul(77) + 13));
        if actual != expected {
            let program = on_one_line(&case.tasks);
            let size = program.len();
            let Case { hosts, machines, max_fail, forks, handlers, .. } = &case;
            let handlers: Vec<Item> = handlers.iter().cloned().map(Item::Task).collect();
            let about = format!(
                "QUORATE_MODEL_SEED={seed}: {hosts} hosts on {machines:?}, max_fail {max_fail:?}, {forks} forks\n  {program}\n  handlers: {}\n",
                on_one_line(&handlers)
            );
            wrong.push((size, format!("{about}linear:   {expected:?}\nschedule: {actual:?}\n")));
        }
    }
    wrong.sort();
    let smallest: Vec<&String> = wrong.iter().map(|(_, text)| text).take(3).collect();
    let smallest = smallest.into_iter().cloned().collect::<Vec<_>>().join("\n");
    assert!(wrong.is_empty(), "{} of {count} programs differ; the smallest:\n{smallest}", wrong.len());
}

/// Writes a program on one line.
fn on_one_line(items: &[Item]) -> String {
    let one = |item: &Item| match item {
        Item::Flush => "flush".to_owned(),
        Item::Block { body, rescue, always } => {
            format!(
                "[{} | rescue {} | always {}]",
                on_one_line(body),
                on_one_line(rescue),
                on_one_line(always)
            )
        }
        Item::Task(task) => {
            let flags = [
                (task.once, " once"),
                (task.fatal, " fatal"),
                (task.ignores, " ignores"),
                (task.throttled, " throttle"),
                (task.conditional, " when"),
                (task.notifies.is_some(), " notifies"),
            ];
            let flags: String = flags.iter().filter(|(set, _)| *set).map(|(_, name)| *name).collect();
            let includes = if task.is_include {
                format!(" includes ({})", on_one_line(&task.includes))
            } else {
                String::new()
            };
            format!("{}:{:?}{flags}{includes}", task.number, task.kind)
        }
    };
    items.iter().map(one).collect::<Vec<_>>().join("; ")
}
