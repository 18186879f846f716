//! Runs the original of a built-in module in its place, if `quorate_vars::originals` says so.
//!
//! **Invariant:** the guard judges the task as it is written, whichever module runs it. Quorate's own roles get no original.

use super::{ActionCall, ActionResult, TaskFailure, action_plugins, remote};
use quorate_report::Event;
use quorate_vars::originals::Replaceable;

/// The original that runs a call. With `-v`, prints which module runs, if the controller could run both.
pub(super) fn chosen(call: &ActionCall<'_>) -> Option<Replaceable> {
    let shared = &call.run.shared;
    if call.scope.is_of_quorate()
        || (shared.settings.original_modules.is_empty() && !shared.plugins.can_run())
    {
        return None;
    }
    let module = Replaceable::of(&call.module)?;
    let reason = shared.reason_for_original(&module, &call.args);
    if shared.options.verbosity > 0 {
        let line = match &reason {
            Some(reason) => format!("{}: the original runs, since {reason}", module.name),
            None => format!("{}: Quorate's own module runs", module.name),
        };
        if shared.plugins.is_new_notice(&line) {
            call.run.emit(Event::Verbose(1, line));
        }
    }
    reason.map(|_| module)
}

pub(super) async fn run(call: &ActionCall<'_>, module: Replaceable) -> ActionResult {
    if module.is_plugin {
        call.run_alone()?;
        return action_plugins::run(call, module.name, action_plugins::Kind::Original).await;
    }
    let Some(file) = call.run.shared.plugins.module_file(&module.name) else {
        let mut failure = TaskFailure::action(format!("the original of {} is not installed", module.name));
        failure.help =
            Some(crate::compile::plugins::how_to_install([module.name.as_str()], &call.run.shared.plugins));
        return Err(failure);
    };
    let mut args = call.args.clone();
    if call.module == "gather_facts" {
        args.remove("parallel");
    }
    let result = remote::module_from(call, &module.name, Some(file), args, Vec::new()).await?;
    Ok((result, Vec::new()))
}
