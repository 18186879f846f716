//! The loop of an operation: plan, carry out the first step, plan again.
//!
//! **Invariant:** each step that changes a member is planned on new facts. An operation needs the steps that it has
//! carried out only to avoid repeating those whose effect cannot be observed, such as a restart. A new operation with the
//! same request is as safe.

use crate::state::State;
use crate::{Facts, Finding, Inventory, Plan, Precaution, Reason, Request, Step, advice, operations};

/// A step that is still needed after it was carried out so often has no effect.
const MAX_REPEATS: usize = 4;

/// A request, and the steps that were carried out for it.
#[derive(Debug, Clone, serde::Serialize, serde::Deserialize)]
pub struct Operation {
    request: Request,
    done: Vec<Step>,
    /// The steps of the last plan that follow the one which was handed out.
    rest: Vec<Step>,
    has_tried_ports: bool,
}

impl Operation {
    /// Begins an operation.
    pub fn new(request: Request) -> Self {
        Self { request, done: Vec::new(), rest: Vec::new(), has_tried_ports: false }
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
        let mut plan = plan.or_else(|reason| {
            state.unless_previewed(
                &self.request,
                advice::for_refusal(facts, inventory, Some(&self.request), reason),
            )
        })?;

        plan.precautions = self.precautions(&plan, inventory);
        self.has_tried_ports |= plan.precautions.contains(&Precaution::Ports);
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

    fn precautions(&self, plan: &Plan, inventory: &Inventory) -> Vec<Precaution> {
        let mut all = Vec::new();

        // The guard tries each start again, but then other members have restarted in vain.
        if self.is_untouched() && !inventory.override_guard {
            let restarts = plan.steps.iter().filter(|step| matches!(step, Step::Restart(_)));
            all.push(Precaution::Restarts(restarts.flat_map(Step::hosts).cloned().collect()));
        }

        // A salvage has a trial of its own, which would come after the other members were given up.
        if self.is_untouched()
            && plan.confirm.is_none()
            && matches!(plan.steps.first(), Some(Step::Abandon(_)))
        {
            all.extend(plan.steps.iter().find_map(|step| {
                let Step::ForceNew { host, salvages: true, .. } = step else { return None };
                let survivor = inventory.hosts.iter().find(|wanted| wanted.name == *host)?;
                Some(Precaution::Salvage { host: host.clone(), peer: survivor.peer.clone() })
            }));
        }

        // Members that are down come back first, since their ports are needed for the trial.
        let adds_members = matches!(
            self.request,
            Request::Sync { .. } | Request::Add { .. } | Request::Replace { .. } | Request::Migrate { .. }
        );
        let repairs =
            matches!(plan.steps.first(), Some(Step::Start(_) | Step::Stop(_) | Step::UpdateAddress { .. }));
        let has_hosts = inventory.hosts.iter().all(|host| host.runtime.has_host());
        if adds_members && has_hosts && !repairs && !self.has_tried_ports {
            all.push(Precaution::Ports);
        }
        all
    }

    /// Whether no step so far has changed anything.
    pub fn is_untouched(&self) -> bool {
        self.done.iter().all(Step::only_looks)
    }

    /// Whether a restore has stopped all members, so that clients wait, and the state of their data does not matter.
    pub fn is_in_outage(&self) -> bool {
        matches!(self.done.last(), Some(Step::StopForRestore(_) | Step::PutInPlace(_)))
    }

    /// Whether the cluster has got other data, as the user has asked.
    pub fn has_replaced_data(&self) -> bool {
        self.done.iter().any(replaces_data)
    }

    /// Whether the last step has done that, or has started the members on such data.
    pub fn has_just_replaced_data(&self) -> bool {
        let is_last = |step: &Step| replaces_data(step) || matches!(step, Step::StartRestored(_));
        self.has_replaced_data() && self.done.last().is_some_and(is_last)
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

fn replaces_data(step: &Step) -> bool {
    matches!(step, Step::Create(_) | Step::ForceNew { .. } | Step::PutInPlace(_))
}
