//! Which steps may be sent ahead of their turn, and after which ones.
//!
//! In: a step as it is written, and whether its host is the only one of the batch. Out: an [`Allowed`].
//!
//! **Invariant:** the lists name what is allowed. A keyword or a module that is in none of them forbids sending ahead.
//!
//! Not here: what only the evaluation of a task shows, such as a read of an earlier result (`TaskView`); barriers
//! (`schedule`); which modules can run a tentative job (`CheckSupport::Exact`).

use quorate_playbook::playbook::{OwnResultUse, actions};
use quorate_playbook::program::Step;
use quorate_playbook::program::barriers::may_run_elsewhere;
use quorate_value::{Dict, Value};
use quorate_vars::Unknown;
use std::collections::HashSet;

/// What may be sent ahead.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Allowed {
    Nothing,
    /// A job that changes nothing, since its task may never have its turn.
    Tentative,
    /// A job that changes the host: if the jobs before it succeed, its task is certain to run.
    Change,
}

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
const AFTER_THE_JOB: &[&str] = &["changed_when", "failed_when", "label", "notify", "register"];

/// Keywords that cannot end a loop after it has begun: it continues after an item has failed.
const OF_A_LOOP: &[&str] = &["extended", "extended_allitems", "index_var", "loop"];

/// Keywords with which the failure of another host ends this one.
const WITH_OTHER_HOSTS: &[&str] = &["any_errors_fatal"];

/// Keywords that the scheduler evaluates before a task begins.
const OF_THE_SCHEDULER: &[&str] = &["run_once", "throttle"];

/// Keywords that matter only to a task that is not skipped.
const UNLESS_SKIPPED: &[&str] =
    &["async", "break_when", "delegate_to", "pause", "retries", "timeout", "until"];

/// Modules whose effects other hosts can see, but which set no facts, and are not meant to change the network.
const SEEN_BY_OTHERS: &[&str] = &[
    "apk",
    "apt",
    "apt_key",
    "apt_repository",
    "authorized_key",
    "command",
    "deb822_repository",
    "dnf",
    "get_url",
    "git",
    "package",
    "pip",
    "rpm_key",
    "service",
    "shell",
    "systemd_service",
];

fn has_only(step: &Step, allowed: &[&[&str]]) -> bool {
    step.keyword_names().all(|name| allowed.iter().any(|list| list.contains(&name)))
}

fn is_seen_by_others(module: &str) -> bool {
    quorate_module::catalogue::find(module).is_some_and(|it| SEEN_BY_OTHERS.contains(&it.spec().name))
}

/// Whether the conditions of a step may be evaluated ahead of its turn. If one is false, the step needs no job.
pub(crate) fn may_evaluate_ahead(step: &Step) -> bool {
    step.module() != "meta"
        && !actions::runs_once(step.module())
        && has_only(step, &[BEFORE_THE_JOB, AFTER_THE_JOB, OF_A_LOOP, WITH_OTHER_HOSTS, UNLESS_SKIPPED])
}

/// How a step that is not skipped may run ahead of its turn: it sends at most one job, or one for each item.
pub(crate) fn allowed_for(step: &Step, is_only_host: bool) -> Allowed {
    let module = step.module();
    let is_on_own_host = matches!(module, "debug" | "set_fact" | "assert")
        || (sends_one_job(module) && actions::reach_is_host(module));
    let is_known = (is_on_own_host || is_seen_by_others(module))
        && has_only(step, &[BEFORE_THE_JOB, AFTER_THE_JOB, OF_A_LOOP, WITH_OTHER_HOSTS])
        && (step.task.looped.is_none() || may_stream(step))
        && !may_run_elsewhere(step, &step.context.play_keywords);

    if !is_known {
        Allowed::Nothing
    } else if is_only_host || (is_on_own_host && has_only(step, &[BEFORE_THE_JOB, AFTER_THE_JOB, OF_A_LOOP]))
    {
        Allowed::Change
    } else if actions::is_command(module) {
        Allowed::Nothing
    } else {
        Allowed::Tentative
    }
}

/// Whether the items of a loop may be sent without waiting for results. If one fails, the host runs the items after it
/// only when the failure has been evaluated.
pub(crate) fn may_stream(step: &Step) -> bool {
    sends_one_job(step.module())
        && step.task.own_result == OwnResultUse::None
        && has_only(step, &[BEFORE_THE_JOB, AFTER_THE_JOB, OF_A_LOOP, WITH_OTHER_HOSTS, OF_THE_SCHEDULER])
}

/// Whether a task consists of one job for a module of the helper.
fn sends_one_job(module: &str) -> bool {
    matches!(module, "copy" | "package" | "service" | "template")
        || (!actions::is_action(module) && quorate_module::catalogue::find(module).is_some())
}

/// What may be sent before a step has ended. For anything, the variables that the step sets have to be known. For a
/// change, nothing on the controller may stop the host if the step's jobs succeed. `handlers` are the names that
/// certainly notify a handler.
pub(crate) fn allowed_after(
    step: &Step,
    is_skipped: bool,
    is_only_host: bool,
    handlers: &HashSet<String>,
) -> Allowed {
    let (task, module) = (&step.task, step.module());
    let sets_unknown_names = matches!(module, "setup" | "hostname" | "getent")
        || module.ends_with("_facts")
        || (module == "set_fact" && set_fact_names(step).is_none());
    if matches!(&task.register, Some(Value::Str(name)) if name.is_template())
        || (sets_unknown_names && !is_skipped)
    {
        return Allowed::Nothing;
    }

    let cannot_stop = |keyword| match keyword {
        "any_errors_fatal" => is_only_host,
        "changed_when" => task.changed_when.as_deref().and_then(constant).is_some(),
        "failed_when" => {
            task.failed_when.as_deref().is_some_and(|it| it.is_empty() || constant(it) == Some(false))
        }
        // with this keyword, a command is expected to end the connection
        "ignore_unreachable" => actions::reach_is_host(module),
        "notify" => step.notifies_only(handlers),
        "register" => matches!(&task.register, Some(Value::Str(_))),
        other => BEFORE_THE_JOB.contains(&other) || OF_A_LOOP.contains(&other),
    };
    let by_keywords =
        if step.keyword_names().all(cannot_stop) { Allowed::Change } else { Allowed::Tentative };
    if is_skipped { by_keywords } else { by_keywords.min(allowed_for(step, is_only_host)) }
}

/// Whether a module with this result has certainly left alone all that the tasks of other hosts can read, and has not
/// waited for that to change.
pub(crate) fn has_changed_nothing(step: &Step, is_check: bool, result: &Dict) -> bool {
    let module = step.module();
    (actions::reach_is_host(module) || is_seen_by_others(module))
        && !may_run_elsewhere(step, &step.context.play_keywords)
        && (is_check || (!actions::is_command(module) && quorate_module::is_unchanged(result)))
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

/// What later tasks must not read before a step has ended.
pub(crate) fn unknown_after(step: &Step, is_skipped: bool) -> Unknown {
    let mut variables = step.task.registered_names();
    if step.module() == "set_fact" && !is_skipped {
        variables.extend(set_fact_names(step).unwrap_or_default());
    }
    Unknown { variables, files: !is_skipped && actions::is_command(step.module()) }
}
