//! The position of a host in the program of its batch, and where it continues after a failure.
//!
//! **Invariant:** a host moves only forward, except in [`HostState::step_back`].
//!
//! Source: "Blocks" and "Error handling in playbooks" of Ansible's documentation.

use super::sending::Queue;
use quorate_playbook::program::{BlockId, BlockSection, Program, Slot, SlotContent, Step, StepId};
use quorate_value::Value;
use std::collections::{HashSet, VecDeque};

/// The state of a host in this play.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum HostStatus {
    /// It runs steps.
    Active,
    /// A task failed, and no `rescue` handled the failure.
    Failed,
    /// The controller could not reach it.
    Unreachable,
    /// `end_host`, `end_batch` or `end_play` stopped it, or the run was interrupted.
    Ended,
}

/// A block around the host's position.
#[derive(Debug, Clone)]
struct OpenBlock {
    block: BlockId,
    section: BlockSection,
    /// Whether a failure continues after the `always` of the block.
    pending_failure: bool,
}

impl OpenBlock {
    /// The first position of its `rescue`, if that is not empty and would handle a failure at a position.
    fn rescue(&self, program: &Program, at: usize) -> Option<usize> {
        let is_in_body = self.section == BlockSection::Body;
        let first = is_in_body.then(|| find(program, at, &SlotContent::Rescue(self.block)) + 1)?;
        (first < find(program, at, &SlotContent::Always(self.block))).then_some(first)
    }
}

/// Where a host continues after a failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum FailureOutcome {
    /// In a `rescue`.
    Rescue,
    /// In an `always`; after that, the failure continues.
    AlwaysFirst,
    /// Nowhere: the host has failed.
    HostFailed,
}

/// One host of a batch.
#[derive(Debug)]
pub(super) struct HostState {
    /// The position of its current or next step.
    pub(super) at: usize,
    /// Whether a step runs on it, or waits for other hosts.
    pub(super) busy: bool,
    /// Whether it has reached an include that is not read yet.
    pub(super) awaits_include: bool,
    /// Whether another host's failure will be applied to it after its current step.
    pub(super) fails_after_step: bool,
    pub(super) status: HostStatus,
    open: Vec<OpenBlock>,
    /// Numbers of handlers to run.
    pub(super) notified: HashSet<usize>,
    /// Identities of roles that have ended here.
    pub(super) roles_done: HashSet<u32>,
    /// Identities of roles of which a task has run here.
    pub(super) roles_begun: HashSet<u32>,
    /// `ansible_failed_task` and `ansible_failed_result`, one pair for each rescue that the host is in.
    pub(super) rescuing: VecDeque<(Value, Value)>,
    /// Steps that were sent ahead of their turn, in order.
    pub(super) ahead: Queue,
    /// The last step that it reached, even if the step did not run on it.
    pub(super) last: Option<StepId>,
    /// Whether another host's failure has moved it back to steps that the others have passed. It continues when the
    /// others have ended.
    pub(super) behind: bool,
    /// What `last` was at its last failure.
    failed_after: Option<StepId>,
    /// Whether it counts for `max_fail_percentage` even if it is rescued, as after the failure of another host.
    pub(super) counts_as_failed: bool,
    /// Whether it runs the handlers at the end of a section of the play.
    pub(super) ends_section: bool,
    /// Whether it has failed, and `max_fail_percentage` does not count that.
    pub(super) is_overlooked: bool,
}

impl HostState {
    pub(super) fn new(hosts: usize) -> Self {
        HostState {
            at: 0,
            busy: false,
            awaits_include: false,
            fails_after_step: false,
            status: HostStatus::Active,
            open: Vec::new(),
            notified: HashSet::new(),
            roles_done: HashSet::new(),
            roles_begun: HashSet::new(),
            rescuing: VecDeque::new(),
            ahead: Queue::new(hosts),
            last: None,
            behind: false,
            failed_after: None,
            counts_as_failed: false,
            ends_section: false,
            is_overlooked: false,
        }
    }

    /// Whether it has more steps to run in this pass.
    pub(super) fn is_active(&self, program: &Program) -> bool {
        self.at < program.len() && self.status == HostStatus::Active && !self.behind
    }

    /// Moves the host back to its last step if it has passed the `rescue` of a block that it is still in. Called before
    /// another host's failure is applied: for ansible-core, a host is at its last step until it begins the next one, so
    /// the failure moves it into the `rescue` of the block around that step.
    pub(super) fn step_back(&mut self, index: usize, program: &Program, passes: &[usize]) {
        let passed = self.open.last().is_some_and(|open| {
            open.section == BlockSection::Body
                && program[..self.at.min(program.len())]
                    .iter()
                    .rev()
                    .take_while(|slot| !matches!(slot.node, SlotContent::Open(block) if block == open.block))
                    .any(|slot| matches!(slot.node, SlotContent::Rescue(block) if block == open.block))
        });
        let Some((last, _)) = self.last_step(program).filter(|_| passed) else { return };
        // find the blocks around the step by the markers after it, since a later pass may begin in the middle of a
        // block
        let end = passes.iter().copied().find(|start| *start > last).unwrap_or(program.len());
        let mut around: Vec<OpenBlock> = Vec::new();
        let mut later: Vec<BlockId> = Vec::new();
        for slot in &program[last + 1..end] {
            if slot.only.as_ref().is_some_and(|only| !only.contains(&index)) {
                continue;
            }
            let (block, section) = match slot.node {
                SlotContent::Open(block) => {
                    later.push(block);
                    continue;
                }
                SlotContent::Rescue(block) => (block, BlockSection::Body),
                SlotContent::Always(block) => (block, BlockSection::Rescue),
                SlotContent::Close(block) => (block, BlockSection::Always),
                SlotContent::Step(_) | SlotContent::Flush | SlotContent::RoleEnd(_) => continue,
            };
            if !later.contains(&block) && !around.iter().any(|open| open.block == block) {
                around.push(OpenBlock { block, section, pending_failure: false });
            }
        }
        around.reverse();
        for open in &mut around {
            open.pending_failure =
                self.open.iter().any(|before| before.block == open.block && before.pending_failure);
        }
        self.open = around;
        self.at = last + 1;
    }

    /// The last step that it reached, with its position.
    fn last_step<'a>(&self, program: &'a Program) -> Option<(usize, &'a Step)> {
        program.iter().enumerate().rev().find_map(|(at, slot)| match &slot.node {
            SlotContent::Step(step) if Some(step.id) == self.last => Some((at, &**step)),
            _ => None,
        })
    }

    /// Whether a failure has moved it out of the block that lists its last step. Until its next step, the failures of
    /// other hosts do not move it further, since ansible-core applies them to that block.
    pub(super) fn has_failed_out_of_block(&self, program: &Program) -> bool {
        if self.last.is_none() || self.failed_after != self.last {
            return false;
        }
        let Some((at, step)) = self.last_step(program) else { return true };
        // it has skipped the steps of a role that it has run before, and is in one of their blocks
        let is_entered = |slot: &Slot| matches!(slot.node, SlotContent::Open(block) if self.open.iter().any(|open| open.block == block));
        step.context.own_block.is_none_or(|block| self.open.iter().all(|open| open.block != block))
            && !program.get(at..self.at).unwrap_or_default().iter().any(is_entered)
    }

    pub(super) fn enter_block(&mut self, block: BlockId) {
        self.open.push(OpenBlock { block, section: BlockSection::Body, pending_failure: false });
        self.at += 1;
    }

    /// The body has ended without failure: skips `rescue` and continues with `always`.
    pub(super) fn pass_rescue(&mut self, block: BlockId, program: &Program) {
        self.at = find(program, self.at, &SlotContent::Always(block));
    }

    /// Enters `always`. Returns whether a `rescue` has just succeeded.
    pub(super) fn enter_always(&mut self, block: BlockId) -> bool {
        let mut rescued = false;
        if let Some(open) = self.open.iter_mut().rev().find(|open| open.block == block) {
            if open.section == BlockSection::Rescue {
                self.rescuing.pop_back();
                rescued = true;
            }
            open.section = BlockSection::Always;
        }
        self.at += 1;
        rescued
    }

    /// Leaves a block. If a failure was pending until the end of `always`, it continues; its outcome is returned.
    pub(super) fn leave_block(&mut self, block: BlockId, program: &Program) -> Option<FailureOutcome> {
        let mut pending = false;
        while let Some(open) = self.open.pop() {
            if open.block == block {
                pending = open.pending_failure;
                break;
            }
        }
        self.at += 1;
        pending.then(|| self.fail(program))
    }

    /// Whether a `rescue` would handle a failure now, at once or after the `always` of inner blocks.
    pub(super) fn has_rescue(&self, program: &Program) -> bool {
        self.open.iter().any(|open| open.rescue(program, self.at).is_some())
    }

    /// Handles a failure: moves the host to the nearest `rescue` or `always`, or marks it as failed.
    pub(super) fn fail(&mut self, program: &Program) -> FailureOutcome {
        self.failed_after = self.last;
        while let Some(open) = self.open.last_mut() {
            let always = find(program, self.at, &SlotContent::Always(open.block));
            let has_always = find(program, self.at, &SlotContent::Close(open.block)) > always + 1;
            if let Some(rescue) = open.rescue(program, self.at) {
                open.section = BlockSection::Rescue;
                self.at = rescue;
                return FailureOutcome::Rescue;
            }
            if open.section == BlockSection::Rescue {
                self.rescuing.pop_back();
            }
            if has_always && open.section != BlockSection::Always {
                open.section = BlockSection::Always;
                open.pending_failure = true;
                self.at = always + 1;
                return FailureOutcome::AlwaysFirst;
            }
            self.open.pop();
        }
        self.status = HostStatus::Failed;
        FailureOutcome::HostFailed
    }

    /// `clear_host_errors`: drops failures that are pending until an `always` ends.
    pub(super) fn clear_errors(&mut self) {
        for open in &mut self.open {
            open.pending_failure = false;
        }
        self.status = HostStatus::Active;
    }

    /// Whether a failure is pending that no `rescue` would handle.
    pub(super) fn is_failing_for_good(&self, program: &Program) -> bool {
        let mut unhandled = self.open.iter().take_while(|open| open.rescue(program, self.at).is_none());
        unhandled.any(|open| open.pending_failure)
    }

    /// Whether a failure is pending in a block that is inside no other, and the host is in no `rescue`. If a host ends
    /// early, ansible-core forgets all other failures.
    pub(super) fn fails_top_block(&self) -> bool {
        self.open.first().is_some_and(|open| open.pending_failure && !open.block.is_nested)
            && self.open.last().is_some_and(|open| open.section != BlockSection::Rescue)
    }

    /// Leaves all blocks, so that no `rescue` or `always` runs after the next failure.
    pub(super) fn leave_blocks(&mut self) {
        self.open.clear();
        self.failed_after = None;
    }
}

/// The position of a marker, searched from `from` on. The end of the program if there is none.
fn find(program: &Program, from: usize, marker: &SlotContent) -> usize {
    let same = |node: &SlotContent| match (node, marker) {
        (SlotContent::Rescue(a), SlotContent::Rescue(b))
        | (SlotContent::Always(a), SlotContent::Always(b))
        | (SlotContent::Close(a), SlotContent::Close(b)) => a == b,
        _ => false,
    };
    // the markers that callers need are never before this position
    let start = from.saturating_sub(1);
    program[start..].iter().position(|slot| same(&slot.node)).map_or(program.len(), |i| start + i)
}

/// The step at a position.
pub(super) fn step_at(program: &Program, at: usize) -> Option<StepId> {
    match program.get(at).map(|slot| &slot.node) {
        Some(SlotContent::Step(step)) => Some(step.id),
        _ => None,
    }
}
