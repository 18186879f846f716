//! The part of a task that runs on the controller: actions, and the start of modules on the host.
//!
//! Each action has a row in `playbook::actions`, and its function in [`FUNCTIONS`]; a test compares both.

pub(crate) mod action_plugins;
mod control;
pub mod files;
mod incoming;
mod originals;
pub(crate) mod python_modules;
pub use files::ContentCache;
pub mod remote;
pub mod rollback;
mod stored_results;
mod synchronize;

use super::Run;
use super::ahead::PipelinedTask;
use super::supervisor::Permit;
use super::task::{Emit, PlayEffect, TaskFailure};
use futures::future::BoxFuture;
use quorate_connect::{Become, Target};
use quorate_journal::forecast::CallRequest;
use quorate_playbook::program::Step;
use quorate_report::Event;
use quorate_value::{Dict, Value, str_of};
use quorate_vars::{OwnAction, PlayVars, TaskScope};
use std::sync::Arc;

/// A call of an action, with everything rendered.
#[derive(Clone)]
pub struct ActionCall<'a> {
    /// The run.
    pub run: &'a Arc<Run>,
    /// The play.
    pub play: &'a Arc<PlayVars>,
    /// The host of the task. It may be delegated to another one.
    pub host: &'a Arc<str>,
    /// The step.
    pub step: &'a Arc<Step>,
    /// Reports an event of the task, after those of earlier tasks.
    pub emit: Emit<'a>,
    /// The variables of the task.
    pub scope: &'a TaskScope,
    /// The module without `ansible.builtin.`.
    pub module: String,
    /// The module's full name.
    pub module_as_written: String,
    /// The rendered arguments.
    pub args: Dict,
    /// Whether it runs in check mode.
    pub check: bool,
    /// Whether the result should have differences.
    pub diff: bool,
    /// `environment`.
    pub environment: Vec<(String, String)>,
    /// Whether its arguments and result are hidden.
    pub no_log: bool,
    /// The machine on which it runs.
    pub target: &'a Target,
    /// Privilege escalation.
    pub become_: Option<&'a Become>,
    /// The host to which it is delegated.
    pub delegated: Option<&'a str>,
    /// Whether and how it is sent ahead of its turn.
    pub pipelined: Option<&'a PipelinedTask>,
    /// The index of the loop's item, from 0.
    pub nth: usize,
    /// `async` and `poll`, in seconds.
    pub async_: Option<(u64, u64)>,
}

impl ActionCall<'_> {
    /// The part of the call that a forecast needs.
    pub fn outline(&self) -> CallRequest<'_> {
        CallRequest {
            host: self.host,
            step: self.step,
            scope: self.scope,
            module: &self.module,
            args: &self.args,
            environment: &self.environment,
            become_user: self.become_.map(|become_| become_.user.as_str()),
            delegated: self.delegated,
            hidden: self.no_log,
            nth: self.nth,
        }
    }

    /// Called before something that neither a task that is sent ahead nor the one before such a task may do. The
    /// failure ends an evaluation that is repeated at the task's turn.
    pub(crate) fn run_alone(&self) -> Result<(), TaskFailure> {
        let Some(pipelined) = self.pipelined else { return Ok(()) };
        pipelined.forbid_next();
        if pipelined.defer() { Err(TaskFailure::default()) } else { Ok(()) }
    }

    /// The name of the task for messages: rendered, or as written if it cannot be rendered.
    pub fn title(&self) -> String {
        let name = self.step.task.name.as_ref().filter(|name| name.is_template());
        let rendered = name.and_then(|name| {
            quorate_vars::render::value(self.scope, &quorate_value::Value::Str(name.clone())).ok()
        });
        rendered.map_or_else(
            || self.step.title(),
            |name| self.step.title_with_role(&quorate_value::str_of(&name)),
        )
    }
}

/// The result of an action, and its effects on the play.
pub type ActionResult = Result<(Dict, Vec<PlayEffect>), TaskFailure>;

/// The module's name as written in the playbook.
pub fn written_name(step: &Step) -> String {
    let name = &step.task.action.name;
    let span = name.span();
    let written = quorate_value::source_of(span.file).and_then(|source| {
        let line = source.text.lines().nth(span.line.checked_sub(1)? as usize)?;
        let rest: String = line.chars().skip(span.column.checked_sub(1)? as usize).collect();
        let word: String =
            rest.chars().take_while(|c| c.is_alphanumeric() || matches!(c, '_' | '.')).collect();
        Some(word).filter(|word| quorate_playbook::playbook::short_name(word) == step.module())
    });
    written.unwrap_or_else(|| step.module().to_owned())
}

/// Saves what `rollback_after` needs of a call, and asks the guard whether it may run.
pub(super) async fn permit(call: &ActionCall<'_>) -> Result<Option<Box<dyn Permit>>, TaskFailure> {
    rollback::before(call).await?;
    call.run.supervisor.permit(call).await
}

/// Marks the failure of a built-in action that `changed_when` and `failed_when` do not judge, until their turn.
pub(crate) const RAISED: &str = "_ansible_raised";

/// Runs the action, and reports the deprecations in its result.
pub async fn run(call: &ActionCall<'_>) -> ActionResult {
    let mut outcome = dispatch(call).await;
    if let Err(failure) = &mut outcome
        && failure.is_raised
        && call.scope.dialect() == quorate_template::Dialect::Current
        && action_plugins::of(call).is_none()
    {
        failure.result.insert(RAISED, true);
    }
    let is_local = call.target.kind == quorate_connect::ConnectionKind::Local;
    let module = call.module.as_str();
    if !call.check && (module.starts_with("etcd_") || module == "fetch" || (is_local && module == "file")) {
        quorate_vars::keep_out_of_git(call.scope);
    }
    if let Ok((result, _)) = &outcome
        && let Some(deprecations) = result.get("deprecations").and_then(Value::as_list)
        && call.run.shared.settings.flag("DEPRECATION_WARNINGS")
    {
        for entry in deprecations {
            let advice = "Deprecation warnings can be disabled by setting `deprecation_warnings=False` in ansible.cfg.";
            call.run.emit(Event::Warning(advice.into()));
            call.run.emit(Event::Deprecation(deprecation_text(entry)));
        }
    }
    outcome
}

/// An entry of `deprecations` as ansible-core prints it.
fn deprecation_text(entry: &Value) -> String {
    let text = |value: &Value, name: &str| value.get(name).filter(|it| !it.is_null()).map(str_of);
    let source = entry.get("deprecator").cloned().unwrap_or_default();
    let collection = text(entry, "collection_name").unwrap_or_default();
    let name = text(&source, "resolved_name").unwrap_or_default();
    let from = match (text(&source, "type"), name.rsplit('.').next()) {
        _ if collection == "ansible.builtin" => "ansible-core".to_owned(),
        (Some(kind), Some(short)) => format!("{kind} '{short}' in collection '{collection}'"),
        _ => format!("collection '{collection}'"),
    };
    let when = match (text(entry, "version"), text(entry, "date")) {
        (Some(version), _) => format!("version {version}"),
        (None, Some(date)) => format!("in a release after {date}"),
        (None, None) => "in a future release".to_owned(),
    };
    let message = text(entry, "msg").unwrap_or_default();
    let help = text(entry, "help_text").map_or_default(|help| format!(" {help}"));
    format!("{}. This feature will be removed from {from} {when}.{help}", message.trim_end_matches('.'))
}

/// The function of an action.
pub type Function = for<'a> fn(&'a ActionCall<'a>) -> BoxFuture<'a, ActionResult>;

/// The functions of the actions in [`quorate_playbook::playbook::actions::ACTIONS`]; the supervisor has those for etcd.
pub const FUNCTIONS: &[(&str, Function)] = &[
    ("add_host", |call| Box::pin(std::future::ready(control::add_host(call)))),
    ("ansible.posix.synchronize", |call| Box::pin(synchronize::synchronize(call))),
    ("assemble", |call| Box::pin(files::assemble(call))),
    ("assert", |call| Box::pin(control::assert(call))),
    ("community.general.shutdown", |call| Box::pin(remote::shutdown(call))),
    ("copy", |call| Box::pin(files::copy(call))),
    ("debug", |call| Box::pin(std::future::ready(control::debug(call)))),
    ("fail", |call| Box::pin(std::future::ready(control::fail(call)))),
    ("fetch", |call| Box::pin(files::fetch(call))),
    ("gather_facts", |call| Box::pin(remote::gather_facts(call))),
    ("group_by", |call| Box::pin(std::future::ready(control::group_by(call)))),
    ("include_role", |call| Box::pin(std::future::ready(control::expand(call)))),
    ("include_tasks", |call| Box::pin(std::future::ready(control::expand(call)))),
    ("include_vars", |call| Box::pin(std::future::ready(control::include_vars(call)))),
    ("package", |call| Box::pin(remote::package(call))),
    ("pause", |call| Box::pin(control::pause(call))),
    ("quorate_switch", |call| Box::pin(rollback::switch(call))),
    ("raw", |call| Box::pin(remote::raw(call))),
    ("reboot", |call| Box::pin(remote::reboot(call))),
    ("script", |call| Box::pin(files::script(call))),
    ("service", |call| Box::pin(remote::service(call))),
    ("set_fact", |call| Box::pin(std::future::ready(control::set_fact(call)))),
    ("set_stats", |call| Box::pin(std::future::ready(control::set_stats(call)))),
    ("template", |call| Box::pin(files::template(call))),
    ("unarchive", |call| Box::pin(files::unarchive(call))),
    ("uri", |call| Box::pin(files::uri(call))),
    ("validate_argument_spec", |call| Box::pin(std::future::ready(control::validate_argument_spec(call)))),
    ("wait_for_connection", |call| Box::pin(remote::wait_for_connection(call))),
];

/// Calls the function of an action, or runs a module on the host.
async fn dispatch(call: &ActionCall<'_>) -> ActionResult {
    let module = call.module.as_str();
    if let Some(plugin) = action_plugins::of(call) {
        return Box::pin(action_plugins::run(call, plugin, action_plugins::Kind::Foreign)).await;
    }
    let action = match call.run.shared.plugins.own.action(&call.step.task.action.written) {
        Some(OwnAction::Unsupported(why)) => return Err(TaskFailure::action(why)),
        Some(OwnAction::Module(_) | OwnAction::Plugin(_)) => None,
        None if let Some(original) = originals::chosen(call) => {
            return Box::pin(originals::run(call, original)).await;
        }
        None => match FUNCTIONS.iter().find(|(name, _)| *name == module) {
            Some((_, function)) => Some(function(call)),
            None => call.run.supervisor.action(module, call),
        },
    };
    if let Some(action) = action {
        return action.await;
    }
    if module == "shell" && call.args.contains_key("expand_argument_vars") {
        return Err(TaskFailure::action("Unsupported parameters for (shell) module: expand_argument_vars"));
    }
    let result = remote::module(call, &call.module_as_written, call.args.clone(), Vec::new()).await;
    result.map(|result| (result, Vec::new()))
}
