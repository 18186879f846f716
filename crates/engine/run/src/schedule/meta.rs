//! The effects of `meta` tasks on the hosts of a batch.

use super::host::HostStatus;
use super::{Action, Schedule};
use quorate_playbook::diag::Diag;
use quorate_playbook::program::{Slot, SlotContent, Step};
use std::str::FromStr;
use std::sync::Arc;

/// The action of a `meta` task.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum MetaAction {
    Noop,
    FlushHandlers,
    RefreshInventory,
    ClearFacts,
    ClearHostErrors,
    EndPlay,
    EndBatch,
    EndHost,
    EndRole,
    ResetConnection,
}

impl MetaAction {
    /// Every action with its name.
    pub(crate) const ALL: [(&'static str, MetaAction); 10] = [
        ("noop", MetaAction::Noop),
        ("flush_handlers", MetaAction::FlushHandlers),
        ("refresh_inventory", MetaAction::RefreshInventory),
        ("clear_facts", MetaAction::ClearFacts),
        ("clear_host_errors", MetaAction::ClearHostErrors),
        ("end_play", MetaAction::EndPlay),
        ("end_batch", MetaAction::EndBatch),
        ("end_host", MetaAction::EndHost),
        ("end_role", MetaAction::EndRole),
        ("reset_connection", MetaAction::ResetConnection),
    ];

    /// Whether the action is carried out for each host separately. The others are carried out once for all hosts, and
    /// the condition of the first host decides.
    pub(crate) fn is_per_host(self) -> bool {
        use MetaAction::{EndHost, EndRole, FlushHandlers, Noop, ResetConnection};
        matches!(self, Noop | ResetConnection | EndHost | FlushHandlers | EndRole)
    }
}

impl FromStr for MetaAction {
    type Err = ();

    fn from_str(name: &str) -> Result<Self, ()> {
        MetaAction::ALL.iter().find(|(known, _)| *known == name).map(|(_, action)| *action).ok_or(())
    }
}

impl Schedule {
    /// Carries out a `meta` task that a host has reached. `applies` is the value of its condition.
    pub(super) fn meta(
        &mut self,
        index: usize,
        step: &Arc<Step>,
        action: MetaAction,
        applies: bool,
    ) -> Result<(), Diag> {
        let at = self.hosts[index].at;
        let handler = self.handler_of.get(&step.id).copied();
        if let Some(handler) = handler {
            self.hosts[index].notified.remove(&handler);
        }
        if !action.is_per_host() && !self.rules.free {
            for (other, host) in self.hosts.iter_mut().enumerate() {
                if other != index
                    && host.at == at
                    && host.status == HostStatus::Active
                    && !host.busy
                    && !host.behind
                {
                    host.last = Some(step.id);
                    host.at += 1;
                }
            }
        }
        self.positions.all_moved = true;
        self.hosts[index].last = Some(step.id);
        self.hosts[index].at += 1;
        if !applies {
            return Ok(());
        }
        match action {
            MetaAction::Noop
            | MetaAction::RefreshInventory
            | MetaAction::ClearFacts
            | MetaAction::ResetConnection => {}
            // the hosts whose condition is true share one flush
            MetaAction::FlushHandlers => match self.program.get_mut(at + 1) {
                Some(Slot { node: SlotContent::Flush, only: Some(hosts) }) => {
                    Arc::make_mut(hosts).insert(index);
                }
                _ => self.insert(
                    at + 1,
                    vec![Slot { node: SlotContent::Flush, only: Some(Arc::new([index].into())) }],
                ),
            },
            MetaAction::EndHost if self.stays_failed(index) => self.end_as_failed(index),
            MetaAction::EndHost => self.leave(index, at, HostStatus::Ended),
            MetaAction::EndPlay | MetaAction::EndBatch => self.end_active_hosts(),
            MetaAction::EndRole => {
                let role = step.context.role.as_ref().map(|role| role.identity);
                let is_end = |slot: &Slot| matches!(&slot.node, SlotContent::RoleEnd(found) if Some(found.identity) == role);
                let wrong = |text| Diag::error("E0221", text).at(step.task.span);
                if handler.is_some() {
                    return Err(wrong("Cannot execute 'end_role' from a handler"));
                }
                let Some(offset) = self.program[at..].iter().position(is_end) else {
                    return Err(wrong("Cannot execute 'end_role' from outside of a role"));
                };
                self.hosts[index].at = at + offset;
            }
            MetaAction::ClearHostErrors => self.clear_host_errors(),
        }
        Ok(())
    }

    /// Ends the play for all active hosts: they begin no more steps.
    pub(super) fn end_active_hosts(&mut self) {
        for index in 0..self.hosts.len() {
            match self.hosts[index].status {
                HostStatus::Active if self.stays_failed(index) => self.end_as_failed(index),
                HostStatus::Active => self.hosts[index].status = HostStatus::Ended,
                _ => {}
            }
        }
        self.positions.all_moved = true;
    }

    /// Whether a host has failed if its `always` is cut short here.
    fn stays_failed(&self, index: usize) -> bool {
        let host = &self.hosts[index];
        if self.rules.ansible_compat {
            host.fails_top_block()
        } else {
            host.is_failing_for_good(&self.program)
        }
    }

    fn end_as_failed(&mut self, index: usize) {
        self.hosts[index].at = self.program.len();
        self.leave(index, self.program.len(), HostStatus::Failed);
    }

    /// `clear_host_errors`. The hosts do not return to `ansible_play_hosts`, as with ansible-core.
    fn clear_host_errors(&mut self) {
        for (index, host) in self.hosts.iter_mut().enumerate() {
            if host.status != HostStatus::Ended {
                self.actions.push(Action::Rescue { host: index, succeeded: true });
            }
            host.counts_as_failed = false;
            match host.status {
                // it continues after the step at which it was unreachable, when the other hosts have ended
                HostStatus::Unreachable => {
                    host.at += 1;
                    host.behind = !self.rules.free;
                    host.clear_errors();
                }
                // it continues with the handlers at the end of the section in which it has failed
                HostStatus::Failed if self.rules.force_handlers && !host.ends_section => {
                    let is_end = |slot: &Slot| matches!(slot, Slot { node: SlotContent::Flush, only: None });
                    let rest = self.program.get(host.at..).unwrap_or_default();
                    host.at += rest.iter().position(is_end).unwrap_or(rest.len());
                    host.leave_blocks();
                    host.clear_errors();
                }
                // the host takes part in later plays, but not in the rest of this one
                HostStatus::Failed => host.status = HostStatus::Ended,
                // it continues; failures that are pending until an `always` ends are dropped
                HostStatus::Active => host.clear_errors(),
                HostStatus::Ended => {}
            }
        }
    }
}
