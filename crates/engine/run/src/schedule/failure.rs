//! The end of a step on a host: counts, where the host continues after a failure, and failures that affect all hosts.
//!
//! Source: "Error handling in playbooks" of Ansible's documentation. Behaviour that it does not describe is recorded
//! from ansible-core in `tests/differential/playbooks`.

use super::host::{FailureOutcome, HostState, HostStatus, step_at};
use super::{Action, Schedule, StepFacts, StepResult};
use quorate_playbook::program::{Slot, SlotContent, Step};
use quorate_report::Status;
use quorate_value::{Dict, Value};
use std::collections::BTreeSet;
use std::sync::Arc;

impl Schedule {
    /// Counts the result of a step, and moves the host to its next position.
    pub(super) fn finish(
        &mut self,
        index: usize,
        step: &Arc<Step>,
        mut result: StepResult,
        facts: &dyn StepFacts,
    ) {
        if let Some(role) = &step.context.role
            && !matches!(result.status, Status::Skipped | Status::Unreachable)
        {
            self.hosts[index].roles_begun.insert(role.identity);
        }
        let once = self.once.contains(&step.id);
        let at = self.hosts[index].at;
        let failed = matches!(result.status, Status::Failed | Status::Unreachable);
        if failed && !result.ignored {
            self.withdraw(index);
        }
        // if the result affects only this host, the positions of the others stay valid
        self.positions.all_moved |= std::mem::take(&mut self.held)
            || once
            || failed
            || result.includes
            || self.hosts[index].fails_after_step;
        self.positions.moved.insert(index);
        if result.includes {
            // an include is read after every host has reached it; until then, the hosts that execute it wait
            self.includes.insert(step.id);
            self.hosts[index].awaits_include = true;
        }
        let counts = &mut self.counts[index];
        let counts_change = result.changed && !result.replayed;
        match result.status {
            Status::Ok | Status::Changed => {
                if !result.includes {
                    counts.ok += 1;
                    counts.changed += u32::from(result.status == Status::Changed && !result.replayed);
                }
                self.hosts[index].at += 1;
            }
            Status::Skipped => {
                counts.skipped += 1;
                self.hosts[index].at += 1;
            }
            Status::Failed if result.ignored => {
                counts.ok += 1;
                counts.ignored += 1;
                counts.changed += u32::from(counts_change);
                self.hosts[index].at += 1;
            }
            Status::Unreachable if result.ignored => {
                counts.ok += 1;
                counts.ignored += 1;
                self.hosts[index].at += 1;
                // ansible-core applies `any_errors_fatal` even to an ignored unreachable host
                if self.rules.ansible_compat {
                    self.propagate_failure(index, step, at, facts);
                }
            }
            Status::Failed => self.fail(index, step, &mut result, facts),
            Status::Unreachable => {
                counts.unreachable += 1;
                self.leave(index, at, HostStatus::Unreachable);
                self.propagate_failure(index, step, at, facts);
            }
        }
        if std::mem::take(&mut self.hosts[index].fails_after_step)
            && self.hosts[index].status == HostStatus::Active
        {
            self.failure_shared.insert((step.id, index));
            self.share_failure(index, at);
        }
        if once {
            let has_failed = result.status == Status::Failed && !result.ignored;
            self.follow(index, step, at, has_failed, has_failed && self.spares_others(index, step, facts));
        }
    }

    /// A `run_once` step has ended on one host: the others move on as well, or get its failure.
    fn follow(&mut self, index: usize, step: &Arc<Step>, at: usize, failed: bool, is_spared: bool) {
        for other in 0..self.hosts.len() {
            if other == index || self.hosts[other].busy {
                continue;
            }
            let is_here = self.takes_part(other) && self.hosts[other].at == at;
            if is_here {
                self.hosts[other].last = Some(step.id);
            }
            if is_spared && is_here && self.hosts[other].has_rescue(&self.program) {
                self.actions.push(Action::Absent { host: other, at });
                self.enter_failure(other, at);
            } else if failed {
                // as in ansible-core: once for the step, and once because its failure affects all hosts
                (0..2 - usize::from(is_spared)).for_each(|_| self.share_failure(other, at));
            } else if is_here {
                if let Some(handler) = self.handler_of.get(&step.id) {
                    self.hosts[other].notified.remove(handler);
                }
                self.hosts[other].at += 1;
            }
        }
        self.once.remove(&step.id);
        if (0..self.hosts.len()).any(|host| self.takes_part(host) && self.hosts[host].at == at) {
            self.once.insert(step.id);
        }
    }

    fn fail(&mut self, index: usize, step: &Arc<Step>, result: &mut StepResult, facts: &dyn StepFacts) {
        let host = &mut self.hosts[index];
        host.rescuing.push_back(result.failure.take().unwrap_or_default());
        host.fails_after_step = false; // its own failure replaces that of the other host
        self.failure_shared.insert((step.id, index));
        let at = host.at;
        // ansible-core counts a failed include as failed, even if a `rescue` follows
        let is_failed_include = self.rules.ansible_compat && result.include_failed;
        host.counts_as_failed |= is_failed_include;
        let is_rescued = host.has_rescue(&self.program) && !is_failed_include;
        let outcome = host.fail(&self.program);
        if outcome == FailureOutcome::HostFailed {
            self.leave(index, at, HostStatus::Failed);
        } else if !is_rescued {
            self.actions.push(Action::Absent { host: index, at });
        }
        let counts = &mut self.counts[index];
        *if is_rescued { &mut counts.rescued } else { &mut counts.failed } += 1;
        if outcome == FailureOutcome::Rescue {
            self.actions.push(Action::Rescue { host: index, succeeded: false });
        }
        self.propagate_failure(index, step, at, facts);
    }

    /// Removes a host from the play, as of a position.
    pub(super) fn leave(&mut self, host: usize, at: usize, status: HostStatus) {
        let state = &mut self.hosts[host];
        state.status = status;
        // `force_handlers` runs the handlers at the end of the section once, up to one that fails
        if state.ends_section {
            state.notified.clear();
        }
        // for ansible-core, a host that has yet to run its handlers is not lost
        let awaits_handlers =
            self.rules.force_handlers && status == HostStatus::Failed && !state.notified.is_empty();
        state.is_overlooked = self.rules.ansible_compat && awaits_handlers;
        self.actions.push(Action::Absent { host, at });
        self.actions.push(Action::Left { host, status });
    }

    /// With `any_errors_fatal`, applies a host's failure to all hosts.
    fn propagate_failure(&mut self, index: usize, step: &Arc<Step>, at: usize, facts: &dyn StepFacts) {
        self.positions.all_moved = true;
        if self.rules.max_fail.is_some() {
            self.failed_at = Some(at);
        }
        if facts.any_errors_fatal(step, 0) && !self.spares_others(index, step, facts) {
            self.fail_others(index, step, at);
        }
    }

    fn spares_others(&self, index: usize, step: &Arc<Step>, facts: &dyn StepFacts) -> bool {
        let host = &self.hosts[index];
        self.hosts.len() > 1
            && !is_lost(host)
            && !host.rescuing.is_empty()
            && facts.spares_others(step, index)
    }

    /// Applies a host's failure to all hosts.
    pub(super) fn fail_others(&mut self, index: usize, step: &Arc<Step>, at: usize) {
        self.ends_run |= is_lost(&self.hosts[index]);
        // `follow` applies the failures of `run_once` steps
        if self.once.contains(&step.id) {
            return;
        }
        for other in 0..self.hosts.len() {
            let host = &mut self.hosts[other];
            // with `force_handlers`, a host that has failed earlier runs no handler after this one
            if is_lost(host) && host.ends_section {
                host.notified.retain(|handler| self.handler_of.get(&step.id) == Some(handler));
            }
            if is_lost(host) || self.failure_shared.contains(&(step.id, other)) {
                continue;
            }
            // a host that is at the same step completes it first, and fails afterwards
            if host.busy
                || (host.is_active(&self.program) && step_at(&self.program, host.at) == Some(step.id))
            {
                host.fails_after_step = true;
                continue;
            }
            self.failure_shared.insert((step.id, other));
            self.share_failure(other, at);
        }
    }

    /// Checks `max_fail_percentage` when a step has ended on all hosts. If it is exceeded, the play ends, without
    /// `rescue` and `always`.
    pub(super) fn count_failures(&mut self) {
        let (Some(at), Some(limit)) = (self.failed_at, self.rules.max_fail) else { return };
        if self.hosts.iter().any(|host| host.at <= at && (host.is_active(&self.program) || host.busy)) {
            return;
        }
        self.failed_at = None;
        let counts = |host: &&HostState| host.counts_as_failed || is_lost(host) && !host.is_overlooked;
        let lost = self.hosts.iter().filter(counts).count();
        if lost as f64 / self.hosts.len() as f64 * 100.0 <= limit {
            return;
        }
        self.exceeded = true;
        self.ends_run = true;
        self.positions.all_moved = true;
        for host in 0..self.hosts.len() {
            if self.hosts[host].status == HostStatus::Active {
                self.hosts[host].leave_blocks();
                self.share_failure(host, at);
            }
            // ansible-core ends the play before the handlers that `force_handlers` would run
            if self.hosts[host].ends_section || self.rules.ansible_compat {
                self.hosts[host].notified.clear();
            }
        }
    }

    /// Applies another host's failure at a position to this host. It leaves `ansible_play_hosts`, even if a `rescue`
    /// helps it.
    fn share_failure(&mut self, index: usize, at: usize) {
        let host = &mut self.hosts[index];
        if is_lost(host) {
            return;
        }
        host.counts_as_failed = true;
        self.actions.extend([Action::ExcludeLater { host: index }, Action::Absent { host: index, at }]);
        if host.status != HostStatus::Ended && !host.has_failed_out_of_block(&self.program) {
            self.enter_failure(index, at);
        }
    }

    /// Moves a host to the `rescue` or the `always` for a failure at a position, or out of the play.
    fn enter_failure(&mut self, index: usize, at: usize) {
        self.withdraw_all(None);
        let host = &mut self.hosts[index];
        host.rescuing.push_back((Value::Null, Value::dict(Dict::new())));
        if !self.rules.free && !host.behind {
            host.step_back(index, &self.program, &self.passes);
        }
        let outcome = host.fail(&self.program);
        host.behind |= host.status == HostStatus::Active && host.at <= at;
        if outcome == FailureOutcome::HostFailed {
            self.leave(index, at, HostStatus::Failed);
        }
    }

    /// Called when no other host has steps left: appends a copy of the remaining steps for hosts that were moved back.
    /// Returns false if there are no such hosts.
    pub(super) fn begin_next_pass(&mut self) -> bool {
        let behind: BTreeSet<usize> = (0..self.hosts.len())
            .filter(|host| self.hosts[*host].behind && self.hosts[*host].status == HostStatus::Active)
            .collect();
        let Some(start) = behind.iter().map(|host| self.hosts[*host].at).min() else { return false };
        let behind_hosts = Arc::new(behind);
        let end = self.program.len();
        self.passes.push(end);
        let mut moved_to = Vec::with_capacity(end - start);
        for at in start..end {
            moved_to.push(self.program.len());
            let slot = self.program[at].clone();
            let only = match &slot.only {
                None => behind_hosts.clone(),
                Some(only) => Arc::new(only.intersection(&behind_hosts).copied().collect()),
            };
            if only.is_empty() {
                continue;
            }
            let node = match slot.node {
                SlotContent::Step(step) => {
                    let again = step.with_new_id();
                    if let Some(handler) = self.handler_of.get(&step.id).copied() {
                        self.handler_of.insert(again.id, handler);
                    }
                    SlotContent::Step(again)
                }
                other => other,
            };
            self.program.push(Slot { node, only: Some(only) });
        }
        for host in behind_hosts.iter() {
            let host = &mut self.hosts[*host];
            host.behind = false;
            host.at = moved_to.get(host.at - start).copied().unwrap_or(self.program.len());
        }
        self.place_barriers();
        self.positions.all_moved = true;
        true
    }
}

fn is_lost(host: &HostState) -> bool {
    matches!(host.status, HostStatus::Failed | HostStatus::Unreachable)
}
