//! What ansible-core 2.21 added to read a task's result: the variable `_task`, and `register` as a mapping of names to
//! expressions (projections).
//!
//! **Invariant:** a project that has a variable `_task` of its own keeps it, as with 2.19.

use super::*;
use quorate_playbook::playbook::{OwnResultUse, Task};

const NAME: &str = "_task";

/// How far a task has come.
#[derive(Clone, Copy)]
pub(super) enum Progress<'a> {
    /// An attempt of the task, or of an item, has this result, and conditions judge it.
    Attempt(&'a Value),
    /// Items with these results have ended, and more may follow.
    Items(&'a [Value]),
    /// The task has ended.
    Ended(&'a TaskResult),
}

/// Whether the expressions of a task get `_task`.
pub(super) fn is_visible(scope: &TaskScope, task: &Task) -> bool {
    let is_judged = || {
        task.failed_when.is_some()
            || task.changed_when.is_some()
            || !task.until.is_empty()
            || !task.loop_control.break_when.is_empty()
    };
    (task.own_result != OwnResultUse::None || (scope.follows(Change::OwnResultInVariables) && is_judged()))
        && task.loop_control.loop_var.as_str() != Some(NAME)
        && scope.lookup(NAME).is_none()
}

impl TaskExecution<'_> {
    /// Adds `_task` and the projections to a scope. These are evaluated when they are read, so one can use another.
    pub(super) fn add_own_result(&self, scope: &mut TaskScope, progress: Progress<'_>) {
        if self.has_own_result {
            scope.locals.insert(NAME, Value::dict(self.own_result(progress)).untrusted());
        }
        for (name, expression) in self.step.task.projections().into_iter().flat_map(Dict::iter) {
            let template = Str::from(format!("{{{{ ({}) }}}}", str_of(expression)));
            scope
                .locals
                .insert(name.clone(), template.at(span_of(expression, self.step.task.span)).trusted());
        }
    }

    fn own_result(&self, progress: Progress<'_>) -> Dict {
        // a list for each item would cost the square of their number, so only tasks that read it get one
        let has_list = self.step.task.looped.is_some() && self.step.task.own_result == OwnResultUse::AllItems;
        let (last, of_loop) = match progress {
            Progress::Attempt(result) => (
                result.clone(),
                has_list.then(|| so_far(&[self.earlier, std::slice::from_ref(result)].concat())),
            ),
            Progress::Items(results) => {
                (results.last().cloned().unwrap_or_default(), has_list.then(|| so_far(results)))
            }
            Progress::Ended(done) => {
                let mut whole = registered(&done.result);
                if done.status == Status::Skipped {
                    whole.insert("failed", false);
                }
                let whole = Value::dict(whole);
                let last = whole.get("results").and_then(Value::as_list).and_then(<[Value]>::last);
                match last.filter(|_| done.looped).cloned() {
                    Some(last) => {
                        return dict! {"result" => last, "polymorphic_result" => whole.clone(), "loop_result" => whole};
                    }
                    None => (whole, None),
                }
            }
        };
        let mut own = dict! {"result" => last.clone(), "polymorphic_result" => last};
        if let Some(of_loop) = of_loop {
            own.insert("loop_result", of_loop);
        }
        own
    }

    /// Evaluates the projections of a task that has ended. One that fails makes its variable undefined, and fails the
    /// task, even if that was skipped.
    pub(super) async fn with_projections(&self, scope: &TaskScope, mut done: TaskResult) -> TaskResult {
        let Some(projections) = self.step.task.projections() else { return done };
        let mut here = scope.fork();
        add_set_variables(&mut here, &done.effects);
        self.add_own_result(&mut here, Progress::Ended(&done));
        let (mut values, mut errors) = (Dict::new(), Vec::new());
        for (name, expression) in projections {
            let read = Str::from(name.json_text().into_owned()).trusted();
            let value = match self.evaluate(|| render::expression(&here, &read)).await {
                Ok(value) => value.untrusted(),
                Err(error) => {
                    let text = format!("`register` cannot set `{}`: {error}", read.as_str());
                    errors.push((text, span_of(expression, self.step.task.span)));
                    let hint = format!(
                        "{} is undefined, because its expression in `register` has failed",
                        read.as_str()
                    );
                    Value::Str(Str::from(format!("{{{{ undef('{hint}') }}}}")).trusted())
                }
            };
            values.insert(name.clone(), value);
        }
        let has_no_result =
            matches!(done.status, Status::Failed | Status::Unreachable) || done.result.contains_key(UNKNOWN);
        if !errors.is_empty() && !has_no_result {
            let mut attempt = self.failed(scope, TaskFailure::task(self.step, errors));
            if self.no_log(scope) {
                attempt.result.insert("_ansible_no_log", true);
            }
            done = TaskResult {
                status: attempt.status,
                ignored: attempt.ignored,
                looped: false,
                error: self.chain(scope, &attempt),
                notify: Vec::new(),
                result: Arc::new(attempt.result),
                ..done
            };
        }
        Arc::make_mut(&mut done.result).insert(PROJECTIONS, values);
        done
    }
}

/// The result of a loop of which these items have ended.
fn so_far(results: &[Value]) -> Dict {
    let any = |key: &str| results.iter().any(|result| result.get(key).is_some_and(Value::is_truthy));
    dict! {"results" => Value::list(results), "changed" => any("changed"), "failed" => any("failed")}
}
