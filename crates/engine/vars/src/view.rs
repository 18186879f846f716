//! Makes sure that a task reads the same state as with the linear strategy.
//!
//! A task may be evaluated ahead of its turn, and other hosts may have ended it already. Four kinds of state need care:
//!
//! - **What earlier tasks of its own host will change** ([`Unknown`]): it is hidden until the task's turn has come.
//! - **Other hosts**: their variables, and which hosts are left in the play. A read waits until every host has ended
//!   the earlier tasks, and then gets the values as of the task's position (`HostVars::at`), not later ones.
//! - **The world**: the clock, files, programs and plug-ins that an expression reads. These wait for the task's turn.
//! - **The sources of `copy` and `template`** are read at once. The read is recorded, so that the task is evaluated again
//!   if anything changes before its turn.
//!
//! A read that comes too early gets no value, and is recorded. The evaluation is then discarded, and repeated after the
//! wait. No job is sent to a host before its evaluation is complete, so nothing has to be undone.
//!
//! **Invariant:** [`BatchProgress`] never reports a position as reached while a host may still change the state that is read
//! there.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

/// The lowest position of all hosts in a batch: every step before it has ended on every host.
#[derive(Debug, Default)]
pub struct BatchProgress(AtomicUsize);

impl BatchProgress {
    /// Records that every host has reached this position.
    pub fn reach(&self, position: usize) {
        self.0.store(position, Ordering::Release);
    }

    fn has_reached(&self, position: usize) -> bool {
        self.0.load(Ordering::Acquire) >= position
    }
}

/// A position in the program of a batch.
#[derive(Debug, Clone)]
pub struct Position {
    /// The index in the program.
    pub at: usize,
    /// The position that all hosts have reached.
    pub progress: Arc<BatchProgress>,
}

/// What tasks that have not ended yet may still change.
#[derive(Debug, Clone, Default)]
pub struct Unknown {
    /// Variables of their host.
    pub variables: Vec<String>,
    /// Whether they may write files of the controller, as a command can over the network.
    pub files: bool,
}

impl Unknown {
    /// Adds what further tasks may change.
    #[must_use]
    pub fn and(mut self, other: &Unknown) -> Self {
        self.variables.extend_from_slice(&other.variables);
        self.files |= other.files;
        self
    }
}

/// Decides what a task may read now, and records reads that came too early.
#[derive(Debug)]
pub struct TaskView {
    unknown: Unknown,
    /// Whether all earlier tasks of the host have ended.
    own_turn: AtomicBool,
    /// Whether state was read that is certain only at the task's own turn.
    too_early: AtomicBool,
    /// Whether other hosts' state was read too early.
    needs_others: AtomicBool,
    /// Whether a file of the controller was read before the task's turn.
    has_read_files_early: AtomicBool,
    /// Whether the task, or an item of its loop, ran a lookup that may have effects.
    reads_world: Arc<AtomicBool>,
    /// Whether a template has drawn a random value that another run would not get.
    has_random_value: AtomicBool,
    /// `None` if hosts never wait for each other: reads then get the newest values.
    position: Option<Position>,
}

impl TaskView {
    /// The view of a task whose turn has come.
    pub fn current(position: Option<Position>) -> Self {
        TaskView {
            unknown: Unknown::default(),
            own_turn: AtomicBool::new(true),
            too_early: AtomicBool::new(false),
            needs_others: AtomicBool::new(false),
            has_read_files_early: AtomicBool::new(false),
            reads_world: Arc::default(),
            has_random_value: AtomicBool::new(false),
            position,
        }
    }

    /// The view of a task that is evaluated while earlier tasks still run.
    pub fn ahead(unknown: Unknown, position: Option<Position>) -> Self {
        TaskView { unknown, own_turn: AtomicBool::new(false), ..TaskView::current(position) }
    }

    /// Makes this the view of an item in the loop of `task`. If the item reads the world, that counts for the whole
    /// task.
    #[must_use]
    pub fn within(mut self, task: &TaskView) -> Self {
        self.reads_world = task.reads_world.clone();
        self
    }

    /// What earlier tasks may still change.
    pub fn unknown(&self) -> Unknown {
        if self.is_own_turn() { Unknown::default() } else { self.unknown.clone() }
    }

    /// The position whose variables are read. `None`: the newest ones.
    pub fn at(&self) -> Option<usize> {
        self.position.as_ref().map(|position| position.at)
    }

    /// The position of the task in the program.
    pub fn position(&self) -> Option<Position> {
        self.position.clone()
    }

    /// Records that all earlier tasks of the host have ended.
    pub fn begin_turn(&self) {
        self.own_turn.store(true, Ordering::Release);
    }

    /// Whether all earlier tasks of the host have ended.
    pub fn is_own_turn(&self) -> bool {
        self.own_turn.load(Ordering::Acquire)
    }

    /// Whether state was read that is certain only at the task's own turn.
    pub fn was_too_early(&self) -> bool {
        self.too_early.load(Ordering::Acquire)
    }

    pub(super) fn note_random_value(&self) {
        self.has_random_value.store(true, Ordering::Release);
    }

    /// Whether a template has drawn a random value that another run would not get.
    pub fn has_random_value(&self) -> bool {
        self.has_random_value.load(Ordering::Acquire)
    }

    /// Whether other hosts' state was read too early.
    pub fn needs_others(&self) -> bool {
        self.needs_others.load(Ordering::Acquire)
    }

    /// Like `needs_others`, but also resets the flag.
    pub fn take_needs_others(&self) -> bool {
        self.needs_others.swap(false, Ordering::AcqRel)
    }

    /// Whether a file of the controller was read before the task's turn.
    pub fn has_read_files_early(&self) -> bool {
        self.has_read_files_early.load(Ordering::Acquire)
    }

    /// Whether the task ran a lookup that may have effects.
    pub fn reads_world(&self) -> bool {
        self.reads_world.load(Ordering::Acquire)
    }

    /// Called before state is read that is certain only at the task's own turn. Returns true, and records the read, if
    /// it is too early.
    pub fn before_turn(&self) -> bool {
        if self.is_own_turn() {
            return false;
        }
        self.too_early.store(true, Ordering::Release);
        true
    }

    /// Called before other hosts' state is read. Returns true, and records the read, if some of them have not reached
    /// the task's position.
    pub fn before_others(&self) -> bool {
        let Some(position) = &self.position else { return self.before_turn() };
        if self.before_turn() {
            return true;
        }
        if position.progress.has_reached(position.at) {
            return false;
        }
        self.needs_others.store(true, Ordering::Release);
        true
    }

    /// Called before a lookup reads or changes state on the controller that other hosts' tasks can change or read.
    /// Returns true if it is too early.
    pub fn before_world(&self) -> bool {
        self.reads_world.store(true, Ordering::Release);
        self.before_others()
    }

    /// Called before a file of the controller is read that is a part of the task's job. Records an early read.
    pub fn before_files(&self) {
        self.has_read_files_early.fetch_or(!self.is_own_turn(), Ordering::AcqRel);
        if self.unknown.files {
            self.before_turn();
        }
    }

    /// Whether it is too early to read this variable.
    pub fn hides(&self, name: &str) -> bool {
        let of_others = matches!(name, "hostvars" | "play_hosts")
            || (name.starts_with("ansible_play_")
                && !matches!(name, "ansible_play_name" | "ansible_play_role_names"));
        if of_others {
            return self.before_others();
        }
        // `vars` contains all variables
        (name == "vars" || self.unknown.variables.iter().any(|unknown| unknown == name)) && self.before_turn()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn view(at: usize, reached: usize) -> TaskView {
        let progress = Arc::new(BatchProgress::default());
        progress.reach(reached);
        TaskView::current(Some(Position { at, progress }))
    }

    #[test]
    fn other_hosts_state_is_readable_when_all_have_reached_the_task() {
        let late = view(3, 2);
        assert!(late.hides("hostvars") && late.take_needs_others() && !late.needs_others());
        late.position.as_ref().unwrap().progress.reach(3);
        assert!(!late.hides("hostvars") && !late.needs_others());
        assert!(!view(3, 2).hides("group_names"));
        // hosts that never wait for each other read what there is
        assert!(!TaskView::current(None).hides("hostvars"));
    }

    #[test]
    fn own_variables_wait_for_earlier_tasks() {
        let progress = Arc::new(BatchProgress::default());
        let unknown = Unknown { variables: vec!["seen".into()], files: false };
        let view = TaskView::ahead(unknown, Some(Position { at: 0, progress }));
        assert!(!view.hides("other") && !view.was_too_early());
        assert!(view.hides("seen") && view.was_too_early());
        view.begin_turn();
        assert!(!view.hides("seen"));
    }
}
