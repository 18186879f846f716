//! Barriers: positions that a host may pass only when all other hosts have reached them, with the reasons.
//!
//! In: a program, and for each step whether other hosts can observe it. Out: the barrier before each position, if any.
//! Between two barriers, each host continues alone, so a slow host delays only itself.
//!
//! **Invariant:** omitting a barrier never changes what a host can observe, nor the output: a step without a barrier
//! changes only files and users of one machine, or variables. Checked by running the same playbooks with all barriers
//! (`QUORATE_GATES=all`) and comparing the results.
//!
//! Not here: reads of other hosts' variables, which always wait for the right values (`vars::TaskView`); several names
//! for one machine (`run::machines`); jobs that are sent past a barrier (`run::ahead`); `serial` batches and the guard's
//! decisions (`run`).

use super::steps::{Slot, SlotContent, Step, StepId};
use crate::playbook::actions::reach_is_host;
use crate::playbook::{InheritedKeyword, Keywords};
use quorate_value::Value;
use std::collections::HashSet;
use std::sync::Arc;

/// Why hosts wait for each other at a position.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Barrier {
    /// Other hosts can observe the step: a service, a command, a wait.
    World,
    /// The step runs once for all hosts.
    RunOnce,
    /// The step runs on another host.
    Delegated,
    /// The step reads what other hosts have gathered or registered.
    ReadsOthers,
    /// The step changes the play itself: includes, `add_host`, `meta`.
    ChangesPlay,
    /// One failure ends the play for all hosts, so no host may be ahead.
    ErrorsFatal,
    /// The step may notify a handler that does not exist, which ends the run for all hosts.
    UnknownHandler,
    /// Notified handlers run here.
    Handlers,
    /// `throttle` limits how many hosts run the step at a time.
    Throttled,
    /// A host of the play is the controller, whose files all hosts read.
    Controller,
    /// The user requested a barrier at every position.
    Asked,
}

impl Barrier {
    /// The reason, as shown to the user.
    pub fn reason(self) -> &'static str {
        match self {
            Barrier::World => "other hosts can see the effects of the step",
            Barrier::RunOnce => "the step runs once for all hosts",
            Barrier::Delegated => "the step runs on another host",
            Barrier::ReadsOthers => "the step reads other hosts' state",
            Barrier::ChangesPlay => "the step changes the play",
            Barrier::ErrorsFatal => "one failure ends the play",
            Barrier::UnknownHandler => "the step may notify a handler that does not exist",
            Barrier::Handlers => "handlers run here",
            Barrier::Throttled => "`throttle` limits how many hosts run the step at a time",
            Barrier::Controller => "a host of the play is the controller",
            Barrier::Asked => "linear order was requested",
        }
    }
}

/// What determines the barriers of a play, besides its steps.
#[derive(Debug, Clone, Default)]
pub struct BarrierRules {
    /// Keywords of the play itself.
    pub play: Arc<Keywords>,
    /// If set, every position has a barrier, for this reason.
    pub all: Option<Barrier>,
    /// Whether no position has a barrier (strategies `free` and `host_pinned`).
    pub none: bool,
    /// Whether `max_fail_percentage` is set: then no host may be ahead of a failure.
    pub counts_failures: bool,
    /// The names and topics that notify a handler whatever the variables are.
    pub handlers: HashSet<String>,
    /// Steps that turned out to read more than variables. After them, all hosts wait for each other.
    pub meet_behind: HashSet<StepId>,
    /// For `quorate graph`: also shows barriers at steps whose text refers to other hosts' state, directly or through
    /// these variables.
    pub shown_reads: Option<HashSet<String>>,
}

/// The barrier before each position.
pub fn barriers(program: &[Slot], rules: &BarrierRules) -> Vec<Option<Barrier>> {
    let mut out = vec![None; program.len()];
    if rules.none {
        return out;
    }
    let mut after: Option<Barrier> = None;
    for (at, slot) in program.iter().enumerate() {
        match &slot.node {
            SlotContent::Step(step) => {
                let own = rules.all.or_else(|| barrier_of(step, rules));
                out[at] = own.or(after);
                after = own;
            }
            SlotContent::Flush => {
                out[at] = Some(Barrier::Handlers);
                after = Some(Barrier::Handlers);
            }
            SlotContent::Open(_)
            | SlotContent::Rescue(_)
            | SlotContent::Always(_)
            | SlotContent::Close(_)
            | SlotContent::RoleEnd(_) => {}
        }
    }
    out
}

fn barrier_of(step: &Step, rules: &BarrierRules) -> Option<Barrier> {
    let set = |kw: InheritedKeyword| {
        step.keywords.get(kw).is_some_and(|value| value.to_bool_loose() != Some(false) && !value.is_null())
    };
    match step.module() {
        "include_tasks" | "include_role" | "meta" | "add_host" | "group_by" | "import_role"
        | "import_tasks" => {
            return Some(Barrier::ChangesPlay);
        }
        _ => {}
    }
    if set(InheritedKeyword::RunOnce) {
        return Some(Barrier::RunOnce);
    }
    if set(InheritedKeyword::AnyErrorsFatal) || rules.counts_failures {
        return Some(Barrier::ErrorsFatal);
    }
    if set(InheritedKeyword::Throttle) {
        return Some(Barrier::Throttled);
    }
    if may_run_elsewhere(step, &rules.play) {
        return Some(Barrier::Delegated);
    }
    if !reach_is_host(step.module()) || rules.meet_behind.contains(&step.id) {
        return Some(Barrier::World);
    }
    if !step.notifies_only(&rules.handlers) {
        return Some(Barrier::UnknownHandler);
    }
    let reads = |names| step.templated_values().into_iter().any(|value| mentions_others(value, names));
    rules.shown_reads.as_ref().is_some_and(reads).then_some(Barrier::ReadsOthers)
}

/// Whether a step, or the steps after it, may run on another machine than the other steps of a play with these keywords.
pub fn may_run_elsewhere(step: &Step, play: &Keywords) -> bool {
    let differs = |kw| step.keywords.get(kw) != play.get(kw);
    step.keywords.get(InheritedKeyword::DelegateTo).is_some()
        || differs(InheritedKeyword::Connection)
        || differs(InheritedKeyword::Port)
        || step.redirects()
}

/// Whether the text of a value refers to other hosts' state: `hostvars` and similar names, or one of the `tainted`
/// variables.
#[expect(clippy::implicit_hasher, reason = "all callers have the same set")]
pub fn mentions_others(value: &Value, tainted: &HashSet<String>) -> bool {
    match value {
        Value::Str(text) => {
            let text = text.as_str();
            // The hosts that are still in the play depend on the results of the others.
            ["hostvars", "play_hosts", "ansible_play_batch"].iter().any(|name| text.contains(name))
                || (!tainted.is_empty()
                    && text
                        .split(|c: char| !(c.is_alphanumeric() || c == '_'))
                        .any(|word| tainted.contains(word)))
        }
        Value::List(items) => items.iter().any(|item| mentions_others(item, tainted)),
        Value::Dict(entries) => entries.values().any(|item| mentions_others(item, tainted)),
        _ => false,
    }
}
