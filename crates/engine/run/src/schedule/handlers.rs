//! Handlers: which ones are notified, and when they run.

use super::host::HostStatus;
use super::{Action, Schedule};
use quorate_playbook::program::steps::implicit_step;
use quorate_playbook::program::{Program, Slot, SlotContent, Step};
use std::collections::BTreeSet;
use std::sync::Arc;

impl Schedule {
    /// The handlers of the play, by number.
    pub(crate) fn handlers(&self) -> Vec<Arc<Step>> {
        let step = |slot: &Slot| match &slot.node {
            SlotContent::Step(step) => Some(step.clone()),
            _ => None,
        };
        self.handler_slots.iter().filter_map(step).collect()
    }

    /// Adds the handlers of included roles.
    pub(crate) fn add_handlers(&mut self, handlers: Program) {
        self.handler_slots.extend(handlers);
    }

    /// Records that a host has notified a handler. Returns false if it had done so before.
    pub(crate) fn notify(&mut self, host: usize, handler: usize) -> bool {
        self.hosts[host].notified.insert(handler)
    }

    /// Whether a host has notified a handler that has not run yet.
    pub(crate) fn is_notified(&self, host: usize, handler: usize) -> bool {
        self.hosts[host].notified.contains(&handler)
    }

    /// Forgets that a host has notified a handler.
    pub(crate) fn withdraw_notification(&mut self, host: usize, handler: usize) {
        self.hosts[host].notified.remove(&handler);
    }

    /// If all hosts have reached a flush, inserts the notified handlers after it, and returns true. With strategy
    /// `free`, hosts do not wait for each other.
    pub(super) fn flush_handlers(&mut self) -> bool {
        let is_flush =
            |at: usize| matches!(self.program.get(at).map(|slot| &slot.node), Some(SlotContent::Flush));
        if !self.rules.free && !self.positions.lowest().is_some_and(is_flush) {
            return false;
        }
        let waiting: Vec<usize> = (0..self.hosts.len())
            .filter(|index| {
                let host = &self.hosts[*index];
                self.takes_part(*index) && !host.busy && is_flush(host.at)
            })
            .collect();
        let mut positions = waiting.iter().map(|host| self.hosts[*host].at);
        let at = if self.rules.free { positions.next() } else { positions.min() };
        let Some(at) = at else { return false };
        let behind = |index: usize| {
            let host = &self.hosts[index];
            self.takes_part(index) && (host.at < at || (host.at == at && host.busy))
        };
        if !self.rules.free && (0..self.hosts.len()).any(behind) {
            return false;
        }
        let here: Vec<usize> = waiting.into_iter().filter(|host| self.hosts[*host].at == at).collect();
        for host in here.iter().filter(|_| self.program[at].only.is_none()) {
            let host = &mut self.hosts[*host];
            if std::mem::replace(&mut host.ends_section, true) && host.status == HostStatus::Failed {
                host.notified.clear();
            }
        }
        if here.iter().any(|host| !self.hosts[*host].notified.is_empty()) {
            self.insert_handlers(at + 1, &here);
        }
        for host in here {
            if !self.hosts[host].notified.is_empty() {
                self.actions.push(Action::FlushHandlers { host });
            }
            self.hosts[host].at = at + 1;
        }
        true
    }

    /// Inserts all handlers at a position. Each host runs those that it has notified.
    fn insert_handlers(&mut self, at: usize, hosts: &[usize]) {
        let only: Arc<BTreeSet<usize>> = Arc::new(hosts.iter().copied().collect());
        let mut slots = Vec::with_capacity(self.handler_slots.len());
        let mut number = 0;
        for slot in &self.handler_slots {
            let node = match &slot.node {
                SlotContent::Step(step) => {
                    let copy = implicit_step((*step.task).clone(), &step.context, step.tags.clone());
                    self.handler_of.insert(copy.id, number);
                    number += 1;
                    SlotContent::Step(copy)
                }
                other => other.clone(),
            };
            slots.push(Slot { node, only: Some(only.clone()) });
        }
        self.insert(at, slots);
    }
}
