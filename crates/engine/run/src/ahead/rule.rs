//! Which steps may be sent ahead of their turn, and after which ones.
//!
//! In: a step as it is written. Out: whether its module and each of its keywords are known to be safe.
//!
//! **Invariant:** the lists name what is allowed. A keyword that is in none of them forbids sending ahead.
//!
//! Not here: what only the evaluation of a task shows, such as a read of an earlier result (`TaskView`).

use quorate_playbook::playbook::{OwnResultUse, actions};
use quorate_playbook::program::Step;
use quorate_value::Value;
use std::collections::HashSet;

/// Keywords that can stop a task only before its job is sent.
const BEFORE_THE_JOB: &[&str] = &[
    "become",
    "become_exe",
    "become_flags",
    "become_method",
    "become_user",
    "check_mode",
    "collections",
    "connection",
    "delay",
    "delegate_facts",
    "diff",
    "environment",
    "ignore_errors",
    "ignore_unreachable",
    "listen",
    "module_defaults",
    "name",
    "no_log",
    "poll",
    "port",
    "remote_user",
    "tags",
    "vars",
    "when",
];

/// Keywords that are evaluated when the result has arrived. They cannot keep the task's own job from running.
const AFTER_THE_JOB: &[&str] = &["changed_when", "failed_when", "notify", "register"];

/// Keywords that cannot end a loop after it has begun: it continues after an item has failed.
const OF_A_WHOLE_LOOP: &[&str] = &[
    "any_errors_fatal",
    "extended",
    "extended_allitems",
    "index_var",
    "label",
    "loop",
    "run_once",
    "throttle",
];

fn has_only(step: &Step, allowed: &[&[&str]]) -> bool {
    step.keyword_names().all(|name| allowed.iter().any(|list| list.contains(&name)))
}

/// Whether a step may be sent ahead of its turn: it sends at most one job, and affects only its own host.
pub(crate) fn may_be_sent_ahead(step: &Step) -> bool {
    let module = step.module();
    let is_on_own_host = matches!(module, "debug" | "set_fact" | "assert")
        || (sends_one_job(module) && actions::reach_is_host(module));
    is_on_own_host && has_only(step, &[BEFORE_THE_JOB, AFTER_THE_JOB])
}

/// Whether the items of a loop may be sent without waiting for results. If one fails, the host runs the items after it
/// only when the failure has been evaluated.
pub(crate) fn may_stream(step: &Step) -> bool {
    sends_one_job(step.module())
        && step.task.own_result == OwnResultUse::None
        && has_only(step, &[BEFORE_THE_JOB, AFTER_THE_JOB, OF_A_WHOLE_LOOP])
}

/// Whether a task consists of one job for a module of the helper.
fn sends_one_job(module: &str) -> bool {
    matches!(module, "copy" | "template")
        || (!actions::is_action(module) && quorate_module::catalogue::find(module).is_some())
}

/// Whether the next step may be sent before this one has ended: if its job succeeds, nothing on the controller can stop
/// the host, and the variables that it sets are known before. `handlers` are the names that certainly notify a handler.
pub(crate) fn allows_sending_after(step: &Step, handlers: &HashSet<String>) -> bool {
    let task = &step.task;
    let cannot_stop = |keyword| match keyword {
        "changed_when" => task.changed_when.as_deref().and_then(constant).is_some(),
        "failed_when" => {
            task.failed_when.as_deref().is_some_and(|it| it.is_empty() || constant(it) == Some(false))
        }
        "notify" => step.notifies_only(handlers),
        "register" => matches!(&task.register, Some(Value::Str(name)) if !name.is_template()),
        other => BEFORE_THE_JOB.contains(&other),
    };
    let sets_facts =
        matches!(step.module(), "setup" | "hostname" | "getent") || step.module().ends_with("_facts");
    may_be_sent_ahead(step)
        && step.keyword_names().all(cannot_stop)
        && !sets_facts
        && (step.module() != "set_fact" || set_fact_names(step).is_some())
}

/// The value of conditions that are all written as booleans. Any expression may have an error.
fn constant(conditions: &[Value]) -> Option<bool> {
    conditions.iter().try_fold(true, |all, condition| match condition {
        Value::Bool(flag) => Some(all && *flag),
        _ => None,
    })
}

/// The names that `set_fact` sets. `None` if they are not known before, or if `cacheable` is given.
fn set_fact_names(step: &Step) -> Option<Vec<String>> {
    let args = step.task.action.args.as_dict().filter(|_| step.keywords.module_defaults.is_empty())?;
    let is_plain = |name: &&str| {
        !name.contains('{') && !matches!(*name, "cacheable" | "_variable_params" | "_raw_params")
    };
    args.keys().map(|key| key.as_str().filter(is_plain).map(str::to_owned)).collect()
}

/// The variables that a step will set.
pub(crate) fn variables_set_by(step: &Step) -> Vec<String> {
    let mut names = step.task.registered_names();
    if step.module() == "set_fact" {
        names.extend(set_fact_names(step).unwrap_or_default());
    }
    names
}
