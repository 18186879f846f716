//! The loop of an operation: plan, carry out the first step, plan again.
//!
//! **Invariant:** each step that changes a member is planned on new facts. An operation needs the steps that it has
//! carried out only to avoid repeating those whose effect cannot be observed, such as a restart. A new operation with the
//! same request is as safe.

use crate::state::State;
use crate::{Facts, Finding, Inventory, Plan, Reason, Request, Step, advice, operations};

/// A step that is still needed after it was carried out so often has no effect.
const MAX_REPEATS: usize = 4;

/// A request, and the steps that were carried out for it.
#[derive(Debug, Clone)]
pub struct Operation {
    request: Request,
    done: Vec<Step>,
    /// The steps of the last plan that follow the one which was handed out.
    rest: Vec<Step>,
}

impl Operation {
    /// Begins an operation.
    pub fn new(request: Request) -> Self {
        Self { request, done: Vec::new(), rest: Vec::new() }
    }

    /// Returns the remaining steps. The caller carries out the first one before it calls this again, unless the plan
    /// has to be confirmed.
    pub fn next(&mut self, facts: &Facts, inventory: &Inventory) -> Result<Plan, Finding> {
        let state = State::new(facts, inventory, &self.done);
        let plan = operations::plan(state.clone(), &self.request).and_then(|plan| match plan.steps.first() {
            Some(step) if self.done.iter().filter(|done| *done == step).count() >= MAX_REPEATS => {
                Err(Reason::NoProgress(step.clone()))
            }
            _ => state.check_doubts(&self.request, &plan.steps).map(|()| plan),
        });
        let plan = plan.or_else(|reason| {
            state.unless_previewed(
                &self.request,
                advice::for_refusal(facts, inventory, Some(&self.request), reason),
            )
        })?;
        if plan.confirm.is_none() {
            self.hand_out(&plan);
        }
        Ok(plan)
    }

    /// The same without planning again, if neither the last step nor the next one changes a member.
    pub fn next_without_facts(&mut self) -> Option<Plan> {
        let prepares =
            |step: &Step| matches!(step, Step::Prepare(_) | Step::Snapshot | Step::UpdateClients(_));
        if !(self.done.last().is_some_and(prepares) && self.rest.first().is_some_and(prepares)) {
            return None;
        }
        let plan = Plan { steps: self.rest.clone(), ..Plan::default() };
        self.hand_out(&plan);
        Some(plan)
    }

    fn hand_out(&mut self, plan: &Plan) {
        self.done.extend(plan.steps.first().cloned());
        self.rest = plan.steps.iter().skip(1).cloned().collect();
    }

    /// Its request.
    pub fn request(&self) -> &Request {
        &self.request
    }

    /// The steps that [`next`](Self::next) has handed out.
    pub fn done(&self) -> &[Step] {
        &self.done
    }
}
