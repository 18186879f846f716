//! The linear strategy in its plainest form: a task runs on all hosts that reach it, and then the next one begins.
//!
//! **Invariant:** nothing here comes from the scheduler or from `program`. Each host walks the tree of tasks with a stack,
//! and stays at its last task until it begins the next one, as in ansible-core.

use super::case::{Block, Case, Item, Seen, Spec, State};
use quorate_report::Status;
use std::collections::BTreeSet;
use std::ops::Range;

/// Runs a case, and returns the final state.
pub(super) fn run(case: &Case) -> State {
    let host = Host { stack: vec![List::of(&case.tasks, Part::Tasks)], ..Host::default() };
    let mut play =
        Play { case, hosts: vec![host; case.hosts()], batch: 0..0, state: case.first_state(), includes: 0 };
    let last_size = case.serial.last().copied().unwrap_or(case.hosts());
    for size in case.serial.iter().copied().chain(std::iter::repeat(last_size)) {
        play.batch = play.batch.end..case.hosts().min(play.batch.end + size);
        play.run_batch();
        // the range is empty after the last batch
        if play.state.ends_run || play.batch.clone().all(|host| !play.hosts[host].is_in_play()) {
            break;
        }
    }
    play.state
}

#[derive(Clone, Copy)]
enum Part<'a> {
    Tasks,
    Handlers,
    /// The tasks of the include with this number.
    Included(usize),
    Body(&'a Block),
    Rescue(&'a Block),
    /// After it, a failure continues if there `is_failing`.
    Always {
        is_failing: bool,
    },
}

/// A list of tasks in which a host is.
#[derive(Clone)]
struct List<'a> {
    items: &'a [Item],
    begun: usize,
    part: Part<'a>,
}

impl<'a> List<'a> {
    fn of(items: &'a [Item], part: Part<'a>) -> Self {
        List { items, begun: 0, part }
    }
}

/// A place in the tree. Places compare as the text of a playbook does.
type Place = Vec<(usize, usize)>;

fn place(stack: &[List<'_>]) -> Place {
    let rank = |part| match part {
        Part::Tasks | Part::Handlers | Part::Body(_) => 0,
        Part::Rescue(_) => 1,
        Part::Always { .. } => 2,
        Part::Included(number) => usize::MAX - number,
    };
    stack.iter().map(|list| (rank(list.part), list.begun)).collect()
}

#[derive(Clone, Copy)]
enum Next<'a> {
    Task(&'a Spec),
    Flush,
    /// The end of an `always`, after which a failure continues.
    FailAgain,
}

#[derive(Clone, Default)]
struct Host<'a> {
    stack: Vec<List<'a>>,
    /// The numbers of the notified handlers.
    notified: BTreeSet<usize>,
    is_lost: bool,
    /// Whether the failure of another host was ever applied to it.
    is_excluded: bool,
    /// Whether such a failure has moved it to tasks that the others have passed. It waits until they have ended.
    is_late: bool,
    /// Whether a failure of its own has no `rescue`.
    is_doomed: bool,
    /// Whether a failure has ended the list of its last task. Failures of others then do not move it.
    is_adrift: bool,
}

impl<'a> Host<'a> {
    /// What the host does next, and its stack then.
    fn look_ahead(&self) -> Option<(Vec<List<'a>>, Next<'a>)> {
        let mut stack = self.stack.clone();
        loop {
            let list = stack.last_mut()?;
            list.begun += 1;
            match (list.items.get(list.begun - 1), list.part) {
                (Some(Item::Task(task)), Part::Handlers) if !self.notified.contains(&task.number) => {}
                (Some(Item::Task(task)), _) => return Some((stack, Next::Task(task))),
                (Some(Item::Flush), _) => return Some((stack, Next::Flush)),
                (Some(Item::Block(block)), _) => stack.push(List::of(&block.body, Part::Body(block))),
                (None, Part::Body(block) | Part::Rescue(block)) => {
                    *list = List::of(&block.always, Part::Always { is_failing: false });
                }
                (None, Part::Always { is_failing: true }) => return Some((stack, Next::FailAgain)),
                (None, _) => drop(stack.pop()),
            }
        }
    }

    /// Moves to the nearest `rescue` or `always`, or out of the play.
    fn fail(&mut self) {
        while let Some(list) = self.stack.pop() {
            match list.part {
                Part::Body(block) if !block.rescue.is_empty() => {
                    self.stack.push(List::of(&block.rescue, Part::Rescue(block)));
                    return;
                }
                Part::Body(block) | Part::Rescue(block) if !block.always.is_empty() => {
                    self.stack.push(List::of(&block.always, Part::Always { is_failing: true }));
                    return;
                }
                _ => self.is_adrift = true,
            }
        }
        self.is_lost = true;
    }

    fn fail_for_another(&mut self, at: &Place) {
        self.is_excluded |= !self.is_lost;
        if !self.is_lost && !self.is_adrift {
            self.fail();
            self.is_late |= place(&self.stack) <= *at;
        }
    }

    /// Whether it is in `ansible_play_hosts`.
    fn is_in_play(&self) -> bool {
        !(self.is_lost || self.is_excluded || self.is_doomed)
    }
}

struct Play<'a> {
    case: &'a Case,
    hosts: Vec<Host<'a>>,
    batch: Range<usize>,
    state: State,
    /// How many includes have run.
    includes: usize,
}

impl<'a> Play<'a> {
    fn run_batch(&mut self) {
        loop {
            match self.advance() {
                Some((hosts, Next::Task(task))) => self.run_task(task, &hosts),
                Some((hosts, Next::Flush)) => {
                    for host in hosts {
                        self.hosts[host].stack.push(List::of(&self.case.handlers, Part::Handlers));
                    }
                }
                Some((hosts, Next::FailAgain)) => hosts.iter().for_each(|host| self.hosts[*host].fail()),
                None if self.hosts.iter().any(|host| host.is_late) => {
                    self.hosts.iter_mut().for_each(|host| host.is_late = false);
                }
                None => return,
            }
        }
    }

    /// Moves the hosts whose next place is the earliest one there. Returns them, and what they do.
    fn advance(&mut self) -> Option<(Vec<usize>, Next<'a>)> {
        let waiting =
            self.batch.clone().filter(|host| !self.hosts[*host].is_lost && !self.hosts[*host].is_late);
        let mut ahead: Vec<_> =
            waiting.filter_map(|host| Some((host, self.hosts[host].look_ahead()?))).collect();
        let earliest = ahead.iter().map(|(_, (stack, _))| place(stack)).min()?;
        ahead.retain(|(_, (stack, _))| place(stack) == earliest);
        // hosts without a failure pass the end of an `always`, so all these do the same
        let (_, (_, next)) = ahead[0];
        let hosts = ahead.iter().map(|(host, _)| *host).collect();
        for (host, (stack, _)) in ahead {
            self.hosts[host].stack = stack;
            self.hosts[host].is_adrift &= !matches!(next, Next::Task(_));
        }
        Some((hosts, next))
    }

    fn run_task(&mut self, task: &'a Spec, hosts: &[usize]) {
        let at = place(&self.hosts[hosts[0]].stack);
        // all hosts see the state before the task
        let left = (0..self.hosts.len()).filter(|host| self.hosts[*host].is_in_play()).collect();
        let seen = Seen {
            variables: self.state.variables.clone(),
            left,
            world: self.state.world,
            clock: self.state.clock,
        };
        self.includes += 1;
        let running = if task.once { &hosts[..1] } else { hosts };
        let failed: Vec<usize> =
            running.iter().copied().filter(|host| !self.run_on(task, *host, &seen)).collect();
        if failed.is_empty() {
            return;
        }
        self.state.ends_run |= task.fatal && failed.iter().any(|host| self.hosts[*host].is_lost);
        for other in self.batch.clone().filter(|host| (task.once || task.fatal) && !failed.contains(host)) {
            let host = &mut self.hosts[other];
            host.fail_for_another(&at);
            if task.once {
                host.fail_for_another(&at);
            }
        }
        let counted = self.hosts[self.batch.clone()].iter().filter(|it| it.is_lost || it.is_excluded).count();
        if self.case.max_fail.is_some_and(|limit| counted as f64 / self.batch.len() as f64 * 100.0 > limit) {
            self.state.ends_run = true;
            self.batch.clone().for_each(|host| self.hosts[host].is_lost = true);
        }
    }

    /// Runs a task on a host. Returns false if that fails.
    fn run_on(&mut self, task: &'a Spec, host: usize, seen: &Seen) -> bool {
        let (case, status) = (self.case, self.case.status(task, host));
        if status != Status::Skipped {
            let value = case.value(task, host, seen, &self.state);
            case.change_machines(task, host, value, &mut self.state);
            for variable in &mut self.state.variables[case.changed_by(task, host, &self.batch)] {
                *variable = task.variable(*variable, value);
            }
        }
        let own = &mut self.hosts[host];
        own.notified.remove(&task.number);
        if let Some(wanted) = task.notifies.filter(|_| status == Status::Changed) {
            own.notified.extend(case.handlers.iter().filter_map(|handler| match handler {
                Item::Task(it) if it.name() == wanted || it.listens.contains(&wanted) => Some(it.number),
                _ => None,
            }));
        }
        let counts = &mut self.state.counts[host];
        if task.has_included(status) {
            own.stack.push(List::of(&task.includes, Part::Included(self.includes)));
            counts.ok += 1;
            return true;
        }
        self.state.events.push(task.event(host, status));
        match status {
            Status::Ok => counts.ok += 1,
            Status::Changed => (counts.ok, counts.changed) = (counts.ok + 1, counts.changed + 1),
            Status::Skipped => counts.skipped += 1,
            _ if task.ignores => (counts.ok, counts.ignored) = (counts.ok + 1, counts.ignored + 1),
            Status::Unreachable => {
                counts.unreachable += 1;
                own.is_lost = true;
                return false;
            }
            Status::Failed => {
                let rescues =
                    |list: &List<'_>| matches!(list.part, Part::Body(block) if !block.rescue.is_empty());
                let is_rescued = own.stack.iter().any(rescues);
                *if is_rescued { &mut counts.rescued } else { &mut counts.failed } += 1;
                own.is_doomed |= !is_rescued;
                own.fail();
                return false;
            }
        }
        true
    }
}
