//! Sorts the events of hosts that run in parallel into the order of the linear strategy.
//!
//! In: events of steps, as they occur. Out: the same events, step by step, in the order of the program.

use quorate_playbook::program::StepId;
use quorate_report::Event;
use std::collections::HashMap;

/// Events that wait for earlier steps to end.
#[derive(Default)]
pub(super) struct Outbox {
    waiting: HashMap<StepId, Vec<Event>>,
    /// The step whose events are reported at once.
    open: Option<StepId>,
}

impl Outbox {
    /// Adds an event of a step. Returns the events that may be reported now.
    pub(super) fn put(&mut self, step: StepId, event: Event) -> Vec<Event> {
        if self.open == Some(step) {
            return vec![event];
        }
        self.waiting.entry(step).or_default().push(event);
        Vec::new()
    }

    /// Called when every host has reached the step `now`, or the end of the program (`None`). `order` has the steps of
    /// the program up to and including `now`. Returns their waiting events.
    pub(super) fn reach(&mut self, order: impl Iterator<Item = StepId>, now: Option<StepId>) -> Vec<Event> {
        let mut out = Vec::new();
        if !self.waiting.is_empty() {
            for step in order {
                if let Some(events) = self.waiting.remove(&step) {
                    out.extend(events);
                }
            }
        }
        self.open = now;
        out
    }
}
