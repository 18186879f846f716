//! Runs a task on a host: condition, loop, arguments, privilege escalation, module, retries, `changed_when`,
//! `failed_when`.
//!
//! In: a step, a host, its variables. Out: [`TaskResult`]: the status, the result to register, and effects on the play.
//!
//! **Invariant:** nothing here changes the state of other hosts. Changes to the play are returned as [`PlayEffect`]s, which
//! `results` applies.
//!
//! Source: "Playbook Keywords", "Loops", "Error handling", "Conditionals" of Ansible's documentation; messages of
//! ansible-core 2.19.

mod arguments;
mod looped;
mod own_result;
mod result;
mod set_values;
mod shown_diff;
mod stream;
mod verdict;

pub(super) use looped::with_newer_keys;
pub use quorate_report::outcome::{PROJECTIONS, PlayEffect, RenderedInclude, TaskResult, registered};
pub use result::{TaskFailure, connection_failure, shown};
pub use shown_diff::reported;

use super::actions::{self, ActionCall};
use super::ahead::{self, PipelinedTask};
use super::supervisor::Interest;
use super::{FailureCause, Run, diagnose, target};
use own_result::Progress;
use quorate_connect::{Become, Target};
use quorate_playbook::playbook::{InheritedKeyword, number, short_name, span_of};
use quorate_playbook::program::Step;
use quorate_playbook::settings::release::Change;
use quorate_report::{ErrorChain, Event, ReportedResult, Status};
use quorate_system::clock;
use quorate_template::Error as TemplateError;
use quorate_value::{Dict, Key, Span, Str, Value, dict, str_of};
use quorate_vars::{PlayVars, TaskScope, render};
use result::{causes, failure_text, is_set};
use std::collections::BTreeMap;
use std::sync::Arc;
use verdict::failure_message;

/// The result of an attempt to run the task, or an item of its loop.
#[derive(Clone)]
struct Attempt {
    result: Dict,
    status: Status,
    links: Vec<(String, Span)>,
    effects: Vec<PlayEffect>,
    delegate: Option<String>,
    ignored: bool,
    help: Option<String>,
    cause: Option<FailureCause>,
}

impl Attempt {
    /// The result if nothing was run.
    fn skipped(result: Dict) -> Self {
        Attempt {
            result,
            status: Status::Skipped,
            links: Vec::new(),
            effects: Vec::new(),
            delegate: None,
            ignored: false,
            help: None,
            cause: None,
        }
    }

    /// Whether it failed before the module ran, because privilege escalation failed. As in Ansible, `failed_when` does
    /// not apply then (`failed_when: false` would hide the error), and there are no retries.
    fn never_began(&self) -> bool {
        matches!(self.cause, Some(FailureCause::Connection(_)))
    }
}

/// Runs a step on a host.
pub async fn run(
    run: &Arc<Run>,
    play: &Arc<PlayVars>,
    host: &Arc<str>,
    step: &Arc<Step>,
    rescuing: Option<(Value, Value)>,
    emit: Emit<'_>,
    pipelined: Option<&PipelinedTask>,
) -> TaskResult {
    let mut scope = TaskScope::new(&run.shared, play, host, Some(step));
    scope.view = pipelined.map(PipelinedTask::view);
    let named;
    let mut step = step;
    let mut unresolved_module = None;
    if step.task.action.name.contains("{{") {
        match resolve_module(run, &scope, step) {
            Ok(found) => {
                named = found;
                step = &named;
                scope.step = Some(step.clone());
            }
            Err(failure) => unresolved_module = Some(failure),
        }
    }
    if let Some((task, result)) = rescuing {
        scope.locals.insert("ansible_failed_task", task);
        scope.locals.insert("ansible_failed_result", result);
    }
    let has_own_result = own_result::is_visible(&scope, &step.task);
    let execution = TaskExecution {
        run,
        play,
        host,
        step,
        emit,
        pipelined,
        nth: 0,
        earlier: &[],
        additions: None,
        has_own_result,
    };
    if let Some(failure) = unresolved_module {
        // a task with a false condition is skipped, even if its module does not exist
        let attempt = match execution.first_false(&scope) {
            Ok(Some(condition)) => skipped(condition),
            _ => execution.failed(&scope, failure),
        };
        return execution.finish_single(&scope, attempt).await;
    }
    execution.run(scope).await
}

/// Renders a template for the module's name, and returns the step with that module.
fn resolve_module(run: &Run, scope: &TaskScope, step: &Arc<Step>) -> Result<Arc<Step>, TaskFailure> {
    let written = &step.task.action.name;
    let span = if written.span().is_known() { written.span() } else { step.task.span };
    let name = render::value(scope, &Value::Str(written.clone()))
        .map_err(|e| TaskFailure::task(step, vec![(e.to_string(), span)]).because(&e))?;
    let name = str_of(&name);
    let collections = step.keywords.collections.as_ref().map_or_default(|c| c.to_vec());
    let Some(full) = run.shared.loader().resolve_action(&name, &collections) else {
        let text = format!("Cannot resolve '{name}' to an action or module.");
        return Err(TaskFailure::task(step, vec![(text, span)]));
    };
    let mut task = (*step.task).clone();
    task.name.get_or_insert_with(|| written.clone());
    task.action.name = Str::new(&full).at(span);
    task.action.written = Str::new(&name).at(span);
    Ok(Arc::new(Step { task: Arc::new(task), ..Step::clone(step) }))
}

/// The variable with the number of attempts so far, for the conditions of the task.
const ATTEMPTS: &str = "quorate_attempts";

/// Marks results of `quorate plan` that are not known before the run.
const UNKNOWN: &str = "_ansible_unknown";

/// Receives the events of a task.
pub type Emit<'a> = &'a (dyn Fn(Event) + Send + Sync);

struct TaskExecution<'a> {
    emit: Emit<'a>,
    run: &'a Arc<Run>,
    play: &'a Arc<PlayVars>,
    host: &'a Arc<str>,
    step: &'a Arc<Step>,
    pipelined: Option<&'a PipelinedTask>,
    /// The index of the loop's item, from 0.
    nth: usize,
    /// The results of the items before it.
    earlier: &'a [Value],
    /// Set for an item that may leave it to the loop to extend a variable.
    additions: Option<&'a set_values::Additions>,
    /// Whether expressions get the variable `_task`.
    has_own_result: bool,
}

impl TaskExecution<'_> {
    async fn run(&self, scope: TaskScope) -> TaskResult {
        match &self.step.task.looped {
            None => {
                let attempt = self.item(scope.fork()).await;
                self.finish_single(&scope, attempt).await
            }
            Some(_) => self.run_loop(scope).await,
        }
    }

    /// Runs an evaluation of templates. If it reads other hosts' state before they have reached this task, waits for
    /// them and runs it again.
    async fn evaluate<T>(&self, mut evaluation: impl FnMut() -> T) -> T {
        loop {
            let value = evaluation();
            let Some(pipelined) = self.pipelined.filter(|pipelined| pipelined.take_needs_others()) else {
                return value;
            };
            if !pipelined.wait_for_others().await {
                return value;
            }
        }
    }

    /// Whether the current evaluation has read other hosts' state too early, so that its value must not be used.
    fn needs_others(&self) -> bool {
        self.pipelined.is_some_and(|pipelined| pipelined.is_own_turn() && pipelined.view().needs_others())
    }

    /// Waits for the turn of a task that is sent ahead. Meanwhile, the next one is sent if this one has `succeeded`.
    async fn end_early_part(&self, succeeded: bool) {
        if let Some(pipelined) = self.pipelined {
            pipelined.end_early_part(succeeded).await;
        }
    }

    /// Whether the task was sent ahead, and its turn has not come. A task that is deferred stays so.
    fn is_early(&self) -> bool {
        self.pipelined.is_some_and(|pipelined| !pipelined.is_own_turn())
    }

    /// The attempt of a task that is skipped, at its turn: a forecast has to know the tasks before it.
    async fn skip(&self, attempt: Attempt) -> Attempt {
        self.end_early_part(true).await;
        self.with_forecast(attempt)
    }

    /// Completes the result of a task that has no loop, or whose loop did not run.
    async fn finish_single(&self, scope: &TaskScope, attempt: Attempt) -> TaskResult {
        self.end_early_part(attempt.status == Status::Skipped).await;
        let changed = attempt.status == Status::Changed;
        let (chain, no_log, notify, register) = self
            .evaluate(|| {
                let notify = if changed { self.notified(scope) } else { Vec::new() };
                (self.chain(scope, &attempt), self.no_log(scope), notify, self.register_name(scope))
            })
            .await;
        let mut result = attempt.result;
        if no_log {
            result.insert("_ansible_no_log", true);
        }
        let done = TaskResult {
            status: attempt.status,
            looped: false,
            ignored: attempt.ignored,
            effects: attempt.effects,
            error: chain,
            delegate: attempt.delegate,
            notify,
            register,
            result: Arc::new(result),
        };
        self.with_projections(scope, done).await
    }

    /// The messages of a failure, with advice.
    fn chain(&self, scope: &TaskScope, attempt: &Attempt) -> Option<Arc<ErrorChain>> {
        let failure = diagnose::FailureDetails {
            cause: attempt.cause.as_ref(),
            help: attempt.help.as_deref(),
            links: &attempt.links,
            result: &attempt.result,
            ignored: attempt.ignored,
            hidden: self.no_log(scope),
        };
        diagnose::chain(scope, self.step, &failure)
    }

    fn register_name(&self, scope: &TaskScope) -> Option<String> {
        let name = self.step.task.register.as_ref().filter(|name| name.as_dict().is_none())?;
        render::value(scope, name).ok().and_then(|v| v.as_str().map(str::to_owned)).filter(|n| !n.is_empty())
    }

    /// The names of the handlers to notify.
    fn notified(&self, scope: &TaskScope) -> Vec<String> {
        let mut names = Vec::new();
        for value in &self.step.keywords.notify {
            match render::value(scope, value) {
                Ok(Value::List(items)) => names.extend(items.iter().map(str_of)),
                Ok(Value::Null) => {}
                Ok(other) => names.push(str_of(&other)),
                Err(_) => names.push(str_of(value)),
            }
        }
        names
    }

    fn no_log(&self, scope: &TaskScope) -> bool {
        match self.keyword(scope, InheritedKeyword::NoLog) {
            Ok(None) => self.run.shared.settings.flag("DEFAULT_NO_LOG"),
            // hide the result if the value is invalid
            Ok(Some(value)) => value.to_bool_loose().unwrap_or(true),
            Err(_) => true,
        }
    }

    fn flag(&self, scope: &TaskScope, kw: InheritedKeyword) -> Result<bool, TemplateError> {
        self.step.keywords.get(kw).map_or(Ok(false), |value| render::flag(scope, value))
    }

    /// Whether a failure is ignored. If the keyword's value is not a boolean, that itself fails the task; as in
    /// ansible-core before 2.21, this failure is ignored.
    fn ignores(&self, scope: &TaskScope, kw: InheritedKeyword) -> bool {
        match self.keyword(scope, kw) {
            Ok(None) => false,
            value => {
                let flag = value.ok().flatten().and_then(|value| value.to_bool_loose());
                flag.unwrap_or_else(|| !scope.meets(Change::IgnoredErrors, self.step.task.span))
            }
        }
    }

    /// The first condition of `when` that is false.
    fn first_false(&self, scope: &TaskScope) -> Result<Option<Value>, (TemplateError, Span)> {
        for condition in &self.step.keywords.when {
            let span = span_of(condition, self.step.task.span);
            if !render::condition(scope, condition).map_err(|error| (error, span))? {
                return Ok(Some(condition.clone()));
            }
        }
        Ok(None)
    }

    /// Runs the task once, or an item of its loop: checks the condition, then runs the module with retries.
    async fn item(&self, scope: TaskScope) -> Attempt {
        // an empty host name is an error, even if the condition is false
        if let Some(written @ Value::Str(text)) = self.step.keywords.get(InheritedKeyword::DelegateTo)
            && text.is_template()
            && self.evaluate(|| render::value(&scope, written).is_ok_and(|v| v.as_str() == Some(""))).await
        {
            let text = format!(
                "Empty hostname produced from delegate_to: {}.",
                quorate_value::repr(&written.untrusted())
            );
            return self.failed(
                &scope,
                TaskFailure::task(self.step, vec![(text, span_of(written, self.step.task.span))]),
            );
        }
        match self.evaluate(|| self.first_false(&scope)).await {
            Ok(None) => {}
            Ok(Some(condition)) => return self.skip(skipped(condition)).await,
            Err((error, span)) => {
                let mut failure = TaskFailure::template(self.step, "", &error, span);
                if matches!(error.kind(), quorate_template::TemplateErrorKind::Conditional) {
                    failure.help = Some("Broken conditionals can be temporarily allowed with the `ALLOW_BROKEN_CONDITIONALS` configuration option.".into());
                }
                return self.failed(&scope, failure);
            }
        }
        if self.pipelined.is_some_and(|pipelined| !pipelined.begin()) {
            return Attempt::skipped(Dict::new());
        }
        if self.run.is_interrupted() && self.run.interrupted.load(std::sync::atomic::Ordering::Relaxed) > 1 {
            return self.failed(&scope, TaskFailure::action("interrupted"));
        }
        let mut attempt = self.with_retries(&scope).await;
        let ignores = match attempt.status {
            Status::Failed => InheritedKeyword::IgnoreErrors,
            Status::Unreachable => InheritedKeyword::IgnoreUnreachable,
            Status::Ok | Status::Changed | Status::Skipped => return attempt,
        };
        attempt.ignored = self.evaluate(|| self.ignores(&scope, ignores)).await;
        attempt
    }

    /// Runs the module until it succeeds, or `until` is true, or there are no more retries.
    async fn with_retries(&self, scope: &TaskScope) -> Attempt {
        let task = &self.step.task;
        let until = &task.until;
        let number_of = |value: &Option<Value>| {
            value.as_ref().and_then(|v| render::value(scope, v).ok()).and_then(|v| number(&v))
        };
        if until.is_empty() && task.retries.is_none() {
            return self.attempt_once(scope, None).await;
        }
        let (retries, looping, delay) = self
            .evaluate(|| {
                let retries = match &task.retries {
                    None => 3,
                    Some(_) => number_of(&task.retries).map_or(3, |n| (n as i64).max(0)),
                };
                // the first attempt reports invalid numbers, and retries cannot help
                (retries, self.check_numbers(scope).is_ok(), number_of(&task.delay).unwrap_or(5.0))
            })
            .await;
        // `retries` counts the attempts after the first one; as in ansible-core, a failure reports it as `attempts`
        let looping = looping && retries > 0;
        let attempts = if looping { retries.saturating_add(1) } else { 1 };
        let mut number = 1;
        let mut args = None;
        loop {
            let mut attempt = if looping && (self.has_own_result || self.register_name(scope).is_some()) {
                // conditions may read the number of attempts from the result
                self.attempt_once(&scope.fork().with(ATTEMPTS, number), Some(&mut args)).await
            } else {
                self.attempt_once(scope, Some(&mut args)).await
            };
            if !looping
                || attempt.status == Status::Unreachable
                || attempt.never_began()
                || attempt.result.contains_key(UNKNOWN)
            {
                return attempt;
            }
            attempt.result.insert("attempts", number);
            let met = if until.is_empty() {
                attempt.status != Status::Failed
            } else {
                let judge = || -> Result<bool, TaskFailure> {
                    let here = self.with_result(scope, &attempt);
                    let mut met = true;
                    for condition in until {
                        let span = span_of(condition, task.span);
                        met &= render::condition(&here, condition)
                            .map_err(|error| TaskFailure::template(self.step, "", &error, span))?;
                    }
                    Ok(met)
                };
                match self.evaluate(judge).await {
                    Ok(met) => met,
                    Err(failure) => return self.failed(scope, failure),
                }
            };
            if met || self.run.is_interrupted() {
                return attempt;
            }
            if number >= attempts {
                attempt.result.insert("attempts", retries);
                if attempt.status != Status::Failed {
                    // a false `failed_when` keeps the status, but the registered result has `failed: true`, as in
                    // ansible-core
                    let is_not_failure =
                        attempt.result.get("failed_when_result").is_some_and(|v| !v.is_truthy());
                    if !is_not_failure {
                        attempt.status = Status::Failed;
                    }
                    attempt.result.insert("failed", true);
                    if !attempt.result.contains_key("exception") {
                        attempt.result.insert("exception", "(traceback unavailable)");
                    }
                    if !attempt.result.contains_key("msg") {
                        attempt.result.insert("msg", "Task failed: Action failed: Unknown error.");
                    }
                    if attempt.links.is_empty() {
                        attempt.links = vec![(failure_message(&attempt.result), task.span)];
                    }
                }
                return attempt;
            }
            let left = attempts - number;
            let outcome = ReportedResult {
                host: self.host.clone(),
                delegate: attempt.delegate.clone(),
                status: attempt.status,
                result: Arc::new(reported(&attempt.result, self.no_log(scope))),
                ignored: false,
                error: None,
            };
            let mut outcome = outcome;
            Arc::make_mut(&mut outcome.result).insert("retries", attempts);
            (self.emit)(Event::Retry { step: self.step.clone(), left, outcome });
            number += 1;
            match clock::pause(delay) {
                Ok(pause) => tokio::time::sleep(pause).await,
                Err(why) => {
                    return self
                        .failed(scope, TaskFailure::task(self.step, vec![(why.to_string(), task.span)]));
                }
            }
        }
    }

    /// Converts a failure to the result of an attempt. Before the task's turn, it defers the task.
    fn failed(&self, scope: &TaskScope, failure: TaskFailure) -> Attempt {
        self.pipelined.map(PipelinedTask::defer);
        let ignored = self.ignores(
            scope,
            if failure.unreachable {
                InheritedKeyword::IgnoreUnreachable
            } else {
                InheritedKeyword::IgnoreErrors
            },
        );
        let status = if failure.unreachable { Status::Unreachable } else { Status::Failed };
        let mut result = failure.result;
        if !failure.unreachable {
            result.insert("failed", true);
            for (key, value) in
                [("changed", Value::Bool(false)), ("exception", Value::from("(traceback unavailable)"))]
            {
                if !result.contains_key(key) {
                    result.insert(key, value);
                }
            }
        }
        let (help, cause) = (failure.help, failure.cause);
        let links = if failure.links.is_empty() {
            let message = result.get("msg").map_or_default(str_of);
            vec![(format!("Task failed: Action failed: {message}"), self.step.task.span)]
        } else {
            failure.links
        };
        self.with_forecast(Attempt {
            result,
            status,
            links,
            effects: Vec::new(),
            delegate: self.delegate_label(Some(scope)),
            ignored,
            help,
            cause,
        })
    }

    /// The delegate in the line of a failure that has no connection. It is shown as written, unless `scope` renders it.
    fn delegate_label(&self, scope: Option<&TaskScope>) -> Option<String> {
        let rendered = scope.and_then(|scope| self.keyword(scope, InheritedKeyword::DelegateTo).ok());
        let name = rendered.unwrap_or_else(|| self.step.keywords.get(InheritedKeyword::DelegateTo).cloned());
        name.map(|name| str_of(&name)).filter(|name| !name.is_empty() && name != self.host.as_ref())
    }

    /// Runs the module once. If the evaluation before has read other hosts' state too early, waits and begins again.
    /// A task with retries keeps its arguments in `kept`, since each attempt has to repeat the same request.
    async fn attempt_once(&self, scope: &TaskScope, mut kept: Option<&mut Option<Dict>>) -> Attempt {
        loop {
            let failure = match self.execute(scope, kept.as_deref_mut()).await {
                Ok(attempt) => {
                    if matches!(attempt.status, Status::Changed | Status::Failed | Status::Unreachable) {
                        let is_check = self.run.shared.options.check
                            && self.check_and_diff(scope).is_ok_and(|(check, _)| check);
                        self.run.supervisor.note_change(attempt.status == Status::Changed, is_check);
                    }
                    return self.with_forecast(attempt);
                }
                Err(failure) => failure,
            };
            // no job was sent yet, so everything can be evaluated again
            let Some(pipelined) = self.pipelined.filter(|pipelined| pipelined.take_needs_others()) else {
                return self.failed(scope, failure);
            };
            if let Some(args) = &mut kept {
                **args = None;
            }
            let resumed = pipelined.wait_for_others().await;
            // if the run was interrupted, a loop that has begun runs to its end
            if !resumed || (self.run.is_interrupted() && self.step.task.looped.is_none()) {
                pipelined.withdraw();
                return self.failed(scope, failure);
            }
        }
    }

    /// Renders everything that the task needs, runs its module or action, and evaluates the result.
    async fn execute(
        &self,
        scope: &TaskScope,
        kept: Option<&mut Option<Dict>>,
    ) -> Result<Attempt, TaskFailure> {
        let task = &self.step.task;
        self.check_numbers(scope)?;
        let delegated = self.keyword(scope, InheritedKeyword::DelegateTo)?.map(|v| str_of(&v));
        let delegated = delegated.as_deref().filter(|name| !name.is_empty());
        let mut scope_for_args = scope.fork();
        scope_for_args.delegated = delegated.map(Arc::from);
        let args = match kept {
            Some(Some(args)) => args.clone(),
            Some(first) => first.insert(self.arguments(&scope_for_args)?).clone(),
            None => self.arguments(&scope_for_args)?,
        };
        let (check, diff) = self.check_and_diff(scope)?;
        self.check_texts(scope)?;
        let environment = self.environment(scope)?;
        let timeout = self.timeout(scope)?;
        let no_log = self.no_log(scope);
        if no_log {
            quorate_playbook::secrets::register_hidden_entries(&args);
        }
        let (target, become_, delegate) = self.connection(scope, delegated)?;
        let call = ActionCall {
            run: self.run,
            play: self.play,
            host: self.host,
            step: self.step,
            emit: self.emit,
            scope: &scope_for_args,
            module: short_name(&task.action.name).to_owned(),
            module_as_written: task.action.name.as_str().to_owned(),
            args,
            check,
            diff,
            environment,
            no_log,
            target: &target,
            become_: become_.as_ref(),
            delegated,
            pipelined: self.pipelined,
            nth: self.nth,
            async_: self.async_and_poll(scope)?,
        };
        let was_early = self.is_early();
        let outcome = self.run_guarded(&call, timeout).await;
        let result = outcome.as_ref().ok().map(|(result, _)| result);
        self.end_early_part(result.is_some_and(|result| !is_set(result, "failed"))).await;
        if self.is_early() {
            return Err(TaskFailure::default());
        }

        if was_early {
            self.add_to_forecast(&call);
        }
        if let Some(pipelined) = self.pipelined
            && !result.is_some_and(|result| ahead::has_changed_nothing(self.step, check, result))
        {
            pipelined.note_change();
        }
        let attempt = match outcome {
            Ok((result, effects)) => self.attempt_of(scope, &call, result, effects).await,
            Err(failure) if self.needs_others() => return Err(failure),
            Err(failure) if failure.result.contains_key("timedout") && !failure.links.is_empty() => {
                return Err(failure);
            }
            Err(mut failure) => {
                if failure.links.is_empty() && !failure.unreachable {
                    let message = result::message(&failure.result);
                    failure.links = vec![(format!("Task failed: Action failed: {message}"), task.span)];
                }
                let attempt = self.failed(scope, failure);
                // `failed_when` judges what a plug-in returns, not what it raises
                let is_raised = actions::action_plugins::of(&call).is_some();
                if attempt.status != Status::Failed || attempt.never_began() || is_raised {
                    return Ok(Attempt { delegate, ..attempt });
                }
                attempt
            }
        };
        let help =
            attempt.help.or_else(|| diagnose::full_disk(&attempt.result, &target, delegate.as_deref()));
        Ok(self.judged(scope, Attempt { delegate, help, ..attempt }).await)
    }

    /// Whether the task runs in check mode, and in diff mode. Fails if any keyword for a boolean has another value.
    fn check_and_diff(&self, scope: &TaskScope) -> Result<(bool, bool), TaskFailure> {
        use InheritedKeyword::{
            AnyErrorsFatal, Become, CheckMode, DelegateFacts, Diff, IgnoreErrors, IgnoreUnreachable, NoLog,
            RunOnce,
        };
        let flag = |kw: InheritedKeyword, otherwise: bool| -> Result<bool, TaskFailure> {
            let Some(value) = self.keyword(scope, kw)? else { return Ok(otherwise) };
            value.to_bool_loose().ok_or_else(|| {
                let name = InheritedKeyword::ALL.iter().find(|(k, _)| *k == kw).map_or("", |(_, n)| *n);
                let written = self.step.keywords.get(kw).cloned().unwrap_or_default();
                let why =
                    format!("The value {} could not be converted to 'bool'.", quorate_value::repr(&value));
                self.invalid_keyword(name, why, &written)
            })
        };
        let options = &self.run.shared.options;
        let modes = (flag(CheckMode, options.check && !self.only_reads())?, flag(Diff, options.diff)?);
        for kw in [AnyErrorsFatal, Become, DelegateFacts, IgnoreErrors, IgnoreUnreachable, NoLog, RunOnce] {
            flag(kw, false)?;
        }
        Ok(modes)
    }

    /// Whether the command line names the task's `register` in `quorate_reading`. Quorate does that for the preview of another
    /// project's playbook, whose templates need the results of commands that change nothing.
    fn only_reads(&self) -> bool {
        let names = self.run.shared.extra.get("quorate_reading").and_then(Value::as_list).unwrap_or_default();
        self.step.task.register.as_ref().is_some_and(|name| names.contains(name))
    }

    /// The seconds that the module may take, if there is a limit.
    fn timeout(&self, scope: &TaskScope) -> Result<Option<f64>, TaskFailure> {
        let own = self.keyword(scope, InheritedKeyword::Timeout)?.and_then(|v| number(&v));
        let configured = || self.run.shared.settings.number("TASK_TIMEOUT").map(|n| n as f64);
        match own.or_else(configured).filter(|n| *n != 0.0) {
            Some(seconds) if !(0.0..=100_000_000.0).contains(&seconds) => {
                let text = format!("Timeout {seconds} is invalid, it must be between 0 and 100000000.");
                Err(TaskFailure::task(self.step, vec![(text, self.step.task.span)]))
            }
            seconds => Ok(seconds),
        }
    }

    /// Where and as whom the task runs, and how output names that host if it is another one.
    fn connection(
        &self,
        scope: &TaskScope,
        delegated: Option<&str>,
    ) -> Result<(Target, Option<Become>, Option<String>), TaskFailure> {
        let of_delegate = delegated.map(|name| scope.of_delegate(name));
        let of_connection = of_delegate.as_ref().unwrap_or(scope);
        (self.run.shared.check_readable(delegated.unwrap_or(self.host)))
            .map_err(|e| TaskFailure::task(self.step, vec![(e.one_line(), self.step.task.span)]))?;
        let (target, become_) = target::resolve(self.run, scope, of_connection, self.step, delegated)
            .map_err(|problem| problem.failure(self.step))?;
        let label = delegated.filter(|name| *name != self.host.as_ref()).map(|name| {
            let address = of_connection.lookup("ansible_host");
            match address.and_then(|address| render::value(of_connection, &address).ok()) {
                Some(address) if str_of(&address) != name => format!("{name}({})", str_of(&address)),
                _ => name.to_owned(),
            }
        });
        Ok((target, become_, label))
    }

    /// The attempt in which a module or action has returned this result.
    async fn attempt_of(
        &self,
        scope: &TaskScope,
        call: &ActionCall<'_>,
        mut result: Dict,
        mut effects: Vec<PlayEffect>,
    ) -> Attempt {
        if call.module == "debug" && !call.no_log && quorate_playbook::secrets::debug_shows() {
            for line in result::masked_entries(&result) {
                (self.emit)(Event::Verbose(super::UNMASKED, format!("secret: [{}] {line}", self.host)));
            }
        }
        result::hide_if_secret(&mut result, call.no_log);
        result::complete(&mut result, self.step, call.diff);
        if let Some(Value::Dict(facts)) = result.get("ansible_facts")
            && !matches!(call.module.as_str(), "set_fact" | "include_vars")
        {
            let delegates = self.evaluate(|| self.delegates_facts(scope)).await;
            let owner = call.delegated.filter(|_| delegates).unwrap_or(self.host);
            effects.push(PlayEffect::Facts { host: Arc::from(owner), facts: untrusted(facts) });
        }
        if !effects.is_empty()
            && call.delegated == Some(&**self.host)
            && self.evaluate(|| self.delegates_facts(scope)).await
        {
            effects.push(PlayEffect::FactsStayHere);
        }
        let (status, links) = if is_set(&result, "failed") {
            (Status::Failed, vec![(failure_text(&call.module, &result), self.step.task.span)])
        } else if is_set(&result, "skipped") {
            (Status::Skipped, Vec::new())
        } else {
            (if is_set(&result, "changed") { Status::Changed } else { Status::Ok }, Vec::new())
        };
        Attempt { status, links, effects, ..Attempt::skipped(result) }
    }

    fn add_to_forecast(&self, call: &ActionCall<'_>) {
        if let Some(forecast) = self.run.forecast.get() {
            forecast.calls(&call.outline());
        }
    }

    fn delegates_facts(&self, scope: &TaskScope) -> bool {
        self.flag(scope, InheritedKeyword::DelegateFacts).unwrap_or(false)
    }

    /// Runs the action or module, after the guard has permitted it. `timeout` limits the module, not the time that the
    /// guard waits.
    async fn run_guarded(
        &self,
        call: &ActionCall<'_>,
        timeout: Option<f64>,
    ) -> Result<(Dict, Vec<PlayEffect>), TaskFailure> {
        if self.needs_others() {
            return Err(TaskFailure::default());
        }
        let is_plugin = actions::action_plugins::of(call).is_some();
        let is_watched = is_plugin || actions::rollback::is_armed(call);
        let interest = if is_watched { Interest::Always } else { self.run.supervisor.interest(call) };
        let is_early = self.is_early();
        match interest {
            Interest::Always => call.run_alone()?,
            Interest::InChanges => self.pipelined.into_iter().for_each(PipelinedTask::make_tentative),
            Interest::None => {}
        }
        if !is_early {
            self.add_to_forecast(call);
        }

        // the guard checks each module and command that a plug-in runs; a tentative job changes nothing
        let needs_no_permit = is_plugin || (is_early && interest == Interest::InChanges);
        let permit = if needs_no_permit { None } else { actions::permit(call).await? };
        if let Some(pipelined) = self.pipelined.filter(|_| permit.is_some()) {
            pipelined.forbid_next();
        }
        let work = actions::run(call);
        let outcome = match timeout {
            None => work.await,
            Some(seconds) => {
                let timed = tokio::time::timeout(clock::limit(seconds), work).await;
                timed.unwrap_or_else(|_| {
                    let message = format!("Task failed: Timed out after {} second(s).", seconds as u64);
                    let result = dict! {
                        "changed" => false, "failed" => true, "msg" => &message,
                        "timedout" => dict! {"period" => seconds as i64, "frame" => "the task was stopped on the host"},
                    };
                    let links = vec![(message, self.step.task.span)];
                    Err(TaskFailure { result, links, cause: Some(FailureCause::Timeout), ..TaskFailure::default() })
                })
            }
        };
        match permit {
            // the action has rendered templates that read other hosts' state too early: begin again
            None if self.needs_others() => Err(TaskFailure::default()),
            None => outcome,
            Some(permit) => permit.settle(call, outcome).await,
        }
    }
}

fn skipped(condition: Value) -> Attempt {
    let result = dict! {
        "changed" => false, "skipped" => true, "skip_reason" => "Conditional result was False", "false_condition" => condition,
    };
    Attempt::skipped(result)
}

/// Lets templates see the variables that `set_fact` and `include_vars` are about to set.
fn add_set_variables(scope: &mut TaskScope, effects: &[PlayEffect]) {
    for effect in effects {
        if let PlayEffect::Set { vars, .. } | PlayEffect::Include { vars, .. } = effect {
            scope.locals.update(vars);
        }
    }
}

fn untrusted(dict: &Dict) -> Dict {
    dict.iter().map(|(k, v)| (k.clone(), v.untrusted())).collect()
}
