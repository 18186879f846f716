//! Which step is sent to a host ahead of its turn, and when such steps are discarded.
//!
//! A host that is alone in its batch has no barriers. Any other passes one only with tentative jobs, which change nothing.
//!
//! **Invariant:** a tentative step has its turn only if no other host has changed anything since it was sent. All hosts
//! have reached the barriers before it by then, so its result is the one that it would have now.
//!
//! Not here: what a step itself allows (`ahead::rule`).

use super::host::{HostStatus, step_at};
use super::{Action, Schedule};
use crate::ahead::{self, Allowed, Sent, Window};
use quorate_playbook::program::{SlotContent, Step, StepId};
use quorate_report::Status;
use std::collections::VecDeque;
use std::sync::Arc;

/// A step that was sent ahead.
#[derive(Debug)]
struct Queued {
    step: StepId,
    is_tentative: bool,
    /// Its part of the window: 1, or the jobs of its loop.
    size: usize,
}

/// The steps that were sent ahead to a host. The tentative ones are last.
#[derive(Debug)]
pub(super) struct Queue {
    steps: VecDeque<Queued>,
    /// What the steps up to the last one allow after them.
    allowed: Allowed,
    /// The last step, or else the one that runs, if it has sent its jobs.
    ready: Option<StepId>,
    window: Window,
    /// In a run with many changes, most tentative steps are discarded, and few others.
    tentative_window: Window,
}

impl Queue {
    pub(super) fn new(hosts: usize) -> Self {
        let window = Window::for_hosts(hosts);
        Queue {
            steps: VecDeque::new(),
            allowed: Allowed::Change,
            ready: None,
            window,
            tentative_window: window,
        }
    }

    /// The step whose turn comes next.
    pub(super) fn first(&self) -> Option<StepId> {
        self.steps.front().map(|queued| queued.step)
    }

    /// Called when a step begins that was not sent ahead.
    pub(super) fn begin_again(&mut self) {
        (self.allowed, self.ready) = (Allowed::Change, None);
    }

    /// Called when a step has ended.
    pub(super) fn note_end(&mut self, status: Status) {
        if matches!(status, Status::Ok | Status::Skipped) {
            self.tentative_window.grow();
        }
        if !matches!(status, Status::Failed | Status::Unreachable) {
            self.window.grow();
        }
    }

    fn has_room(&self, is_tentative: bool) -> bool {
        let tentative = self.steps.iter().filter(|it| it.is_tentative).map(|it| it.size);
        self.window.has_room(self.steps.iter().map(|it| it.size).sum())
            && (!is_tentative || self.tentative_window.has_room(tentative.sum()))
    }
}

impl Schedule {
    /// Records that the last step of a host has sent its jobs, and sends the next one.
    pub(super) fn note_sent(&mut self, host: usize, step: &Step, sent: Sent) {
        let is_only_host = self.hosts.len() == 1;
        let after = ahead::allowed_after(step, sent.jobs == 0, is_only_host, &self.rules.barriers.handlers);
        let queue = &mut self.hosts[host].ahead;
        if let Some(last) = queue.steps.back_mut() {
            last.size = sent.jobs.max(1);
        }
        let of_jobs = if sent.is_tentative { Allowed::Tentative } else { Allowed::Change };
        (queue.allowed, queue.ready) = (queue.allowed.min(after).min(of_jobs), Some(step.id));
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
        self.withdraw_after(host, 0);
        self.hosts[host].ahead.begin_again();
    }

    /// Discards the tentative steps of all hosts, `except` one whose steps ran after its own change.
    pub(super) fn withdraw_tentative(&mut self, except: Option<usize>) {
        for host in std::mem::take(&mut self.with_tentative) {
            if Some(host) == except {
                self.with_tentative.insert(host);
            } else {
                let certain = self.hosts[host].ahead.steps.iter().take_while(|it| !it.is_tentative).count();
                self.withdraw_after(host, certain);
            }
        }
    }

    fn withdraw_after(&mut self, host: usize, kept: usize) {
        let queue = &mut self.hosts[host].ahead;
        let Some(first) = queue.steps.get(kept) else { return };
        if first.is_tentative { &mut queue.tentative_window } else { &mut queue.window }.shrink();
        queue.steps.truncate(kept);
        queue.ready = None;
        self.actions.push(Action::Withdraw { host, kept });
    }

    /// Sends the next step of a host ahead of its turn, if that is possible.
    fn send_ahead(&mut self, host: usize) {
        if !self.rules.pipelines
            || self.rules.barriers.all.is_some()
            || self.interrupted
            || !self.positions.is_alone(host)
            || self.hosts[host].ahead.allowed == Allowed::Nothing
        {
            return;
        }
        let Some((at, step)) = self.next_to_send_ahead(host) else { return };

        let is_only_host = self.hosts.len() == 1;
        let own = ahead::allowed_for(&step, is_only_host);
        let queue = &mut self.hosts[host].ahead;
        let is_tentative = [queue.allowed, own].contains(&Allowed::Tentative)
            || (!is_only_host && at >= self.positions.barrier);
        if !queue.has_room(is_tentative) {
            return;
        }

        if is_tentative {
            queue.allowed = Allowed::Tentative;
            self.with_tentative.insert(host);
        }
        queue.ready = None;
        queue.steps.push_back(Queued { step: step.id, is_tentative, size: 1 });
        self.actions.push(Action::StartAhead { host, step, at, allowed: own.min(queue.allowed) });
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
