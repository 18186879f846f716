//! Random plays as trees of tasks, and what their tasks do to a state.
//!
//! Every task changes or reads some state: variables of its host or of others, the hosts left in the play, files of a
//! machine, a folder that all machines share, the clock, or state that only lookups read. A task may also cut its link.
//! Results depend on everything that was read, so one wrong read changes the final state.

use quorate_report::{Counts, Status};
use std::hash::{Hash, Hasher};
use std::ops::Range;

/// A hash of all parts.
fn hash_of(parts: impl Hash) -> i64 {
    let mut hasher = std::hash::DefaultHasher::new();
    parts.hash(&mut hasher);
    (hasher.finish() >> 16) as i64
}

/// A pseudo-random generator (xorshift).
pub(super) struct Dice(pub(super) u64);

impl Dice {
    pub(super) fn below(&mut self, sides: usize) -> usize {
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
pub(super) enum Kind {
    /// Changes a variable of its host.
    Write,
    /// Reads the variables of all hosts, and which hosts are left in the play.
    Read,
    /// Adds to the variable of the next host (`delegate_to` with `delegate_facts`).
    WriteNext,
    /// Adds to a file of the host's machine.
    WriteFile,
    /// A command that adds to the file of the next host's machine.
    WriteNextFile,
    /// Reads the file of the host's machine.
    ReadFile,
    /// A lookup that changes state on the controller.
    WriteWorld,
    /// A lookup that reads this state.
    ReadWorld,
    /// Adds to a file in a folder that all machines share.
    WriteShared,
    /// Reads that file.
    ReadShared,
    /// Lets time pass with `until`, and reports no change.
    Wait,
    /// Reads the clock on the controller.
    ReadClock,
    /// Reads a file of its machine that a timer writes.
    ReadTimer,
    /// A command that succeeds on the host, but cuts the link: the controller gets no result.
    CutLink,
}

impl Kind {
    /// Whether it changes a file, the controller or the time, instead of a variable.
    pub(super) fn changes_machines(self) -> bool {
        use Kind::{CutLink, Wait, WriteFile, WriteNextFile, WriteShared, WriteWorld};
        matches!(self, WriteFile | WriteNextFile | WriteWorld | WriteShared | Wait | CutLink)
    }
}

#[derive(Debug, Clone)]
pub(super) struct Spec {
    pub(super) number: usize,
    pub(super) kind: Kind,
    /// Whether it reads the variable of its own host.
    pub(super) reads_own: bool,
    pub(super) once: bool,
    pub(super) fatal: bool,
    pub(super) ignores: bool,
    pub(super) throttled: bool,
    /// Whether it has a condition that is false on some hosts.
    conditional: bool,
    /// The name of a handler, or a topic.
    pub(super) notifies: Option<&'static str>,
    /// The topics of a handler.
    pub(super) listens: Vec<&'static str>,
    /// If it is an include: the tasks for the hosts on which it succeeds.
    pub(super) includes: Vec<Item>,
}

#[derive(Debug, Clone)]
pub(super) struct Block {
    pub(super) body: Vec<Item>,
    pub(super) rescue: Vec<Item>,
    pub(super) always: Vec<Item>,
}

#[derive(Debug, Clone)]
pub(super) enum Item {
    Task(Spec),
    Block(Block),
    Flush,
}

#[derive(Debug)]
pub(super) struct Case {
    seed: u64,
    /// The machine of each host.
    pub(super) machines: Vec<usize>,
    pub(super) serial: Vec<usize>,
    pub(super) max_fail: Option<f64>,
    pub(super) pipelines: bool,
    pub(super) forks: usize,
    pub(super) tasks: Vec<Item>,
    pub(super) handlers: Vec<Item>,
}

/// The state that tasks read and change, and what was reported.
#[derive(Debug, PartialEq, Clone)]
pub(super) struct State {
    pub(super) variables: Vec<i64>,
    pub(super) files: Vec<i64>,
    pub(super) world: i64,
    pub(super) shared: i64,
    pub(super) clock: i64,
    pub(super) events: Vec<String>,
    pub(super) counts: Vec<Counts>,
    pub(super) ends_run: bool,
}

/// What a task has read on the controller.
#[derive(Clone)]
pub(super) struct Seen {
    pub(super) variables: Vec<i64>,
    /// The hosts that are left in the play.
    pub(super) left: Vec<usize>,
    pub(super) world: i64,
    pub(super) clock: i64,
}

impl Spec {
    pub(super) fn name(&self) -> String {
        format!("task {}", self.number)
    }

    /// The variable of a host after this task has given it a value.
    pub(super) fn variable(&self, before: i64, value: i64) -> i64 {
        if self.kind == Kind::WriteNext { before ^ value } else { value }
    }

    /// Whether it has included its tasks if it ends like this.
    pub(super) fn has_included(&self, status: Status) -> bool {
        !self.includes.is_empty() && matches!(status, Status::Ok | Status::Changed)
    }

    pub(super) fn event(&self, host: usize, status: Status) -> String {
        format!("{} h{host} {status:?}", self.name())
    }
}

impl Case {
    pub(super) fn new(seed: u64) -> Self {
        let mut dice = Dice(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1);
        let hosts = 2 + dice.below(4);
        let mut writer = Writer { dice, tasks: 0 };
        let handlers = (0..3).map(|_| Item::Task(writer.handler())).collect();
        let tasks = writer.items(0).into_iter().chain([Item::Flush]).collect();
        let mut dice = writer.dice;
        let sizes = if dice.one_in(3) { 1 + dice.below(2) } else { 0 };
        Case {
            seed,
            machines: (0..hosts).map(|host| if dice.one_in(4) { 0 } else { host }).collect(),
            serial: (0..sizes).map(|_| 1 + dice.below(3)).collect(),
            max_fail: dice.one_in(8).then(|| dice.below(80) as f64),
            pipelines: !dice.one_in(4),
            forks: if dice.one_in(4) { 1 + dice.below(2) } else { 50 },
            tasks,
            handlers,
        }
    }

    pub(super) fn hosts(&self) -> usize {
        self.machines.len()
    }

    pub(super) fn first_state(&self) -> State {
        let zeros = vec![0; self.hosts()];
        let counts = vec![Counts::default(); self.hosts()];
        State {
            variables: zeros.clone(),
            files: zeros,
            world: 0,
            shared: 0,
            clock: 0,
            events: Vec::new(),
            counts,
            ends_run: false,
        }
    }

    /// The value that a task computes from everything that it reads: on the controller, and now on its host.
    pub(super) fn value(&self, task: &Spec, host: usize, seen: &Seen, now: &State) -> i64 {
        let own = (task.number, host, task.reads_own.then(|| seen.variables[host]));
        match task.kind {
            Kind::Read => hash_of((own, &seen.variables, &seen.left)),
            Kind::ReadFile => hash_of((own, now.files[self.machines[host]])),
            Kind::ReadWorld => hash_of((own, seen.world)),
            Kind::ReadShared => hash_of((own, now.shared)),
            Kind::ReadClock => hash_of((own, seen.clock)),
            Kind::ReadTimer => hash_of((own, now.clock)),
            _ => hash_of(own),
        }
    }

    /// How a task ends on a host.
    pub(super) fn status(&self, task: &Spec, host: usize) -> Status {
        let roll = hash_of((self.seed, task.number, host, "status")) % 100;
        match roll {
            _ if task.conditional && roll % 2 == 0 => Status::Skipped,
            0..50 if task.kind == Kind::CutLink && !task.once => Status::Unreachable,
            0..8 => Status::Failed,
            8..10 if !task.once => Status::Unreachable,
            10..50 => Status::Changed,
            _ => Status::Ok,
        }
    }

    /// Applies what a task does outside of the variables.
    pub(super) fn change_machines(&self, spec: &Spec, host: usize, value: i64, state: &mut State) {
        match spec.kind {
            Kind::WriteFile | Kind::CutLink => state.files[self.machines[host]] ^= value,
            Kind::WriteNextFile => state.files[self.machines[(host + 1) % self.hosts()]] ^= value,
            Kind::WriteWorld => state.world ^= value,
            Kind::WriteShared => state.shared ^= value,
            Kind::Wait => state.clock ^= value,
            _ => {}
        }
    }

    /// The hosts whose variables a task changes.
    pub(super) fn changed_by(&self, spec: &Spec, host: usize, batch: &Range<usize>) -> Range<usize> {
        let next = (host + 1) % self.hosts();
        match spec.kind {
            Kind::WriteNext => next..next + 1,
            _ if spec.kind.changes_machines() => 0..0,
            _ if spec.once => batch.clone(),
            _ => host..host + 1,
        }
    }
}

struct Writer {
    dice: Dice,
    tasks: usize,
}

impl Writer {
    fn handler(&mut self) -> Spec {
        let listens = ["a", "b"].into_iter().filter(|_| self.dice.one_in(2)).collect();
        Spec { once: false, fatal: false, listens, ..self.task() }
    }

    fn task(&mut self) -> Spec {
        let weights = [
            (Kind::Write, 3),
            (Kind::Read, 3),
            (Kind::WriteNext, 1),
            (Kind::WriteFile, 3),
            (Kind::ReadFile, 3),
            (Kind::WriteNextFile, 2),
            (Kind::WriteWorld, 1),
            (Kind::ReadWorld, 1),
            (Kind::WriteShared, 2),
            (Kind::ReadShared, 2),
            (Kind::Wait, 2),
            (Kind::ReadClock, 1),
            (Kind::ReadTimer, 2),
            (Kind::CutLink, 1),
        ];
        let kinds: Vec<Kind> = weights.into_iter().flat_map(|(kind, count)| vec![kind; count]).collect();
        let dice = &mut self.dice;
        self.tasks += 1;
        Spec {
            number: self.tasks,
            kind: kinds[dice.below(kinds.len())],
            reads_own: dice.one_in(2),
            once: dice.one_in(12),
            fatal: dice.one_in(12),
            ignores: dice.one_in(6),
            throttled: dice.one_in(15),
            conditional: dice.one_in(3),
            notifies: dice.one_in(3).then(|| ["task 1", "task 2", "task 3", "a", "b"][dice.below(5)]),
            listens: Vec::new(),
            includes: Vec::new(),
        }
    }

    fn items(&mut self, depth: usize) -> Vec<Item> {
        let count = 1 + self.dice.below(if depth == 0 { 8 } else { 3 });
        (0..count).map(|_| self.item(depth)).collect()
    }

    fn item(&mut self, depth: usize) -> Item {
        if depth < 2 && self.dice.one_in(5) {
            let body = self.items(depth + 1);
            let rescue = if self.dice.one_in(3) { Vec::new() } else { self.items(depth + 1) };
            // without `rescue` and `always`, a block would be only a list of tasks
            let always =
                if rescue.is_empty() || self.dice.one_in(2) { self.items(depth + 1) } else { Vec::new() };
            Item::Block(Block { body, rescue, always })
        } else if depth == 0 && self.dice.one_in(10) {
            Item::Flush
        } else if depth < 2 && self.dice.one_in(12) {
            let task = self.task();
            Item::Task(Spec { kind: Kind::Write, once: false, includes: self.items(depth + 1), ..task })
        } else {
            Item::Task(self.task())
        }
    }
}

/// Writes a program on one line.
pub(super) fn on_one_line(items: &[Item]) -> String {
    let one = |item: &Item| match item {
        Item::Flush => "flush".to_owned(),
        Item::Block(Block { body, rescue, always }) => {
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
            ];
            let flags: String = flags.iter().filter(|(set, _)| *set).map(|(_, name)| *name).collect();
            let includes = if task.includes.is_empty() {
                String::new()
            } else {
                format!(" includes ({})", on_one_line(&task.includes))
            };
            let notifies: String = task.notifies.iter().map(|name| format!(" notifies {name}")).collect();
            let listens: String = task.listens.iter().map(|topic| format!(" listens {topic}")).collect();
            format!("{}:{:?}{flags}{notifies}{listens}{includes}", task.number, task.kind)
        }
    };
    items.iter().map(one).collect::<Vec<_>>().join("; ")
}
