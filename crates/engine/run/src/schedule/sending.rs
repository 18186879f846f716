//! Which step is sent to a host ahead of its turn, and when such steps are discarded.
//!
//! **Invariant:** with the linear strategy, an early step has its turn only if no other host has changed anything since it
//! was sent, or has let time pass. Its job has run after those of its own host, and all hosts have reached the step by
//! then. So its answer is the one that it would have now.
//!
//! Not here: what a step itself allows (`ahead::rule`).

use super::host::{HostStatus, step_at};
use super::{Action, Schedule};
use crate::ahead::{self, Window};
use quorate_playbook::program::{SlotContent, Step, StepId};
use quorate_report::Status;
use std::collections::VecDeque;
use std::sync::Arc;

/// A step that was sent ahead.
#[derive(Debug)]
struct Queued {
    step: StepId,
    /// Its part of the window: 1, or the jobs of its loop.
    size: usize,
}

/// The steps that were sent ahead to a host.
#[derive(Debug)]
pub(super) struct Queue {
    steps: VecDeque<Queued>,
    /// The last step, or else the one that runs, if the next one may follow it.
    ready: Option<StepId>,
    window: Window,
}

impl Queue {
    pub(super) fn new(hosts: usize) -> Self {
        Queue { steps: VecDeque::new(), ready: None, window: Window::for_hosts(hosts) }
    }

    /// The step whose turn comes next.
    pub(super) fn first(&self) -> Option<StepId> {
        self.steps.front().map(|queued| queued.step)
    }

    /// Called when a step has ended.
    pub(super) fn note_end(&mut self, status: Status) {
        if matches!(status, Status::Ok | Status::Skipped) {
            self.window.grow();
        }
    }
}

impl Schedule {
    /// Records that the last step of a host has sent its jobs, and sends the next one.
    pub(super) fn note_sent(&mut self, host: usize, step: &Step, jobs: usize) {
        let may_follow = ahead::may_follow(step, jobs == 0, self.rules.free || self.hosts.len() == 1);
        let queue = &mut self.hosts[host].ahead;
        if let Some(last) = queue.steps.back_mut() {
            last.size = jobs.max(1);
        }
        queue.ready = may_follow.then_some(step.id);
        self.send_ahead(host);
    }

    /// Gives the first step that was sent ahead its turn. That makes room for another one.
    pub(super) fn begin_turn(&mut self, host: usize, step: Arc<Step>, at: usize) {
        self.hosts[host].ahead.steps.pop_front();
        self.occupy(host, step.id);
        self.actions.push(Action::BeginTurn { host, step, at });
        self.send_ahead(host);
    }

    /// Discards the steps that were sent ahead to a host.
    pub(super) fn withdraw(&mut self, host: usize) {
        let queue = &mut self.hosts[host].ahead;
        queue.ready = None;
        if !queue.steps.is_empty() {
            queue.window.shrink();
            queue.steps.clear();
            self.actions.push(Action::Withdraw { host });
        }
    }

    /// The same for all hosts, `except` one whose jobs have run after its own change.
    pub(super) fn withdraw_all(&mut self, except: Option<usize>) {
        for host in std::mem::take(&mut self.with_early_steps) {
            if Some(host) == except {
                self.with_early_steps.insert(host);
            } else if self.hosts[host].ahead.first().is_some() {
                self.withdraw(host);
            }
        }
    }

    /// Sends the next step of a host ahead of its turn, if that is possible.
    fn send_ahead(&mut self, host: usize) {
        let queue = &self.hosts[host].ahead;
        if !self.rules.pipelines
            || self.interrupted
            || !queue.window.has_room(queue.steps.iter().map(|it| it.size).sum())
        {
            return;
        }
        let Some((at, step)) = self.next_to_send_ahead(host) else { return };

        self.with_early_steps.insert(host);
        let queue = &mut self.hosts[host].ahead;
        queue.ready = None;
        queue.steps.push_back(Queued { step: step.id, size: 1 });
        self.actions.push(Action::StartAhead { host, step, at });
    }

    /// The step after the last one of a host, with its position, if it may be evaluated ahead of its turn.
    fn next_to_send_ahead(&self, index: usize) -> Option<(usize, Arc<Step>)> {
        let host = &self.hosts[index];
        let last = host.ahead.steps.back().map(|it| it.step).or_else(|| step_at(&self.program, host.at))?;
        if !host.busy
            || host.status != HostStatus::Active
            || host.fails_after_step
            || host.ahead.ready != Some(last)
        {
            return None;
        }

        let mut is_after_last = false;
        let mut ended: Vec<u32> = Vec::new();
        for (at, slot) in self.program.iter().enumerate().skip(host.at) {
            match &slot.node {
                SlotContent::Step(step) if !is_after_last => is_after_last = step.id == last,
                SlotContent::Step(_) if slot.only.as_ref().is_some_and(|only| !only.contains(&index)) => {}
                SlotContent::Step(step) => {
                    // the steps before are still running and may notify the handler
                    let is_handler = self.handler_of.contains_key(&step.id);
                    let is_done_role = step.context.role.as_ref().is_some_and(|role| {
                        !role.role.allow_duplicates
                            && (host.roles_done.contains(&role.identity) || ended.contains(&role.identity))
                    });
                    return (!is_handler && !is_done_role && ahead::may_evaluate_ahead(step))
                        .then(|| (at, step.clone()));
                }
                SlotContent::RoleEnd(role) => ended.push(role.identity),
                SlotContent::Open(_) => {}
                SlotContent::Flush
                | SlotContent::Rescue(_)
                | SlotContent::Always(_)
                | SlotContent::Close(_) => {
                    if is_after_last {
                        return None;
                    }
                }
            }
        }
        None
    }
}
