//! Which steps and jobs may be sent ahead of their turn, and which steps make early answers out of date.
//!
//! In: a step as it is written, a job, or a result.
//!
//! **Invariant:** [`early_form`] decides about each job that is early, and permits none that changes anything.
//!
//! Not here: what only the evaluation of a task shows, such as a read of an earlier result (`TaskView`); which step is
//! next (`schedule`); which modules can run a tentative job (`CheckSupport::Exact`).

use quorate_playbook::playbook::{OwnResultUse, actions};
use quorate_playbook::program::Step;
use quorate_protocol::Job;
use quorate_value::{Dict, Value};
use quorate_vars::Unknown;

/// How a job is sent ahead of its turn.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum EarlyForm {
    /// As it is, since it only reads.
    Plain,
    /// The helper runs it in check mode, and answers only if there is nothing to do.
    Tentative,
}

/// Keywords that have an effect before the conditions of a task, or even if these are false.
const OF_THE_SCHEDULER: &[&str] = &["debugger", "run_once", "throttle"];

/// Keywords with which a task waits, repeats, ends early, or runs on another host.
const OF_THE_CONTROLLER: &[&str] =
    &["async", "break_when", "delegate_to", "pause", "retries", "timeout", "until"];

fn has_any(step: &Step, keywords: &[&str]) -> bool {
    step.keyword_names().any(|name| keywords.contains(&name))
}

/// How a job may be sent ahead of its turn. `None` if it has to wait.
pub(crate) fn early_form(job: &Job) -> Option<EarlyForm> {
    let spec = quorate_module::catalogue::find(&job.module)?.spec();

    // even in check mode, the modules for etcd start trials, and open ports for other hosts
    if (job.check || only_gathers_facts(spec.name)) && spec.collection != "quorate.etcd" {
        return Some(EarlyForm::Plain);
    }
    quorate_module::can_be_tentative(job).then_some(EarlyForm::Tentative)
}

/// `setup` is not among these: it reads the clock, and runs the programs in `facts.d`.
fn only_gathers_facts(module: &str) -> bool {
    module == "getent" || module.ends_with("_facts")
}

/// Whether the conditions of a step may be evaluated ahead of its turn. If one is false, the step needs no job.
pub(crate) fn may_evaluate_ahead(step: &Step) -> bool {
    step.module() != "meta" && !actions::runs_once(step.module()) && !has_any(step, OF_THE_SCHEDULER)
}

/// Whether a step that is not skipped does nothing but send one job, or one for each item, or compute a result.
pub(crate) fn is_plain(step: &Step) -> bool {
    if step.task.looped.is_some() {
        return may_stream(step);
    }
    (matches!(step.module(), "assert" | "debug" | "set_fact") || sends_one_job(step.module()))
        && !has_any(step, OF_THE_CONTROLLER)
}

/// Whether the items of a loop may be sent ahead of their turn.
pub(crate) fn may_stream(step: &Step) -> bool {
    sends_one_job(step.module())
        && step.task.own_result == OwnResultUse::None
        && !has_any(step, OF_THE_CONTROLLER)
}

/// Whether a task consists of one job for a module of the helper.
fn sends_one_job(module: &str) -> bool {
    matches!(module, "copy" | "package" | "service" | "template")
        || (!actions::is_action(module) && quorate_module::catalogue::find(module).is_some())
}

/// Whether the next step may be sent before this one has ended. For that, the variables that it sets have to be known.
/// A host `is_independent` if the changes of other hosts do not discard its early answers.
pub(crate) fn may_follow(step: &Step, is_skipped: bool, is_independent: bool) -> bool {
    if matches!(&step.task.register, Some(Value::Str(name)) if name.is_template()) {
        return false;
    }
    let module = step.module();
    let sets_unknown_names = matches!(module, "setup" | "hostname")
        || only_gathers_facts(module)
        || (module == "set_fact" && set_fact_names(step).is_none());
    is_skipped
        || (may_evaluate_ahead(step)
            && is_plain(step)
            && !sets_unknown_names
            && (is_independent || reports_changes(module)))
}

/// Whether a result without `changed` means that nothing has changed, and that no time was meant to pass.
fn reports_changes(module: &str) -> bool {
    !actions::is_command(module) && module != "wait_for"
}

/// Whether early answers are still valid after a step, or an item of its loop, has ended with this result.
pub(crate) fn has_changed_nothing(step: &Step, is_check: bool, result: &Dict) -> bool {
    is_plain(step) && (is_check || (reports_changes(step.module()) && quorate_module::is_unchanged(result)))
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
