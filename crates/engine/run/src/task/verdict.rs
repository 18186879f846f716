//! Decides whether a result counts as changed or failed: first `changed_when`, then `failed_when`. In `quorate plan`,
//! failures that earlier tasks would prevent do not count.

use super::*;

impl TaskExecution<'_> {
    /// The variables of the task, together with the one that it will register.
    pub(super) fn with_result(&self, scope: &TaskScope, attempt: &Attempt) -> TaskScope {
        let mut here = scope.fork();
        let mut kept = registered(&attempt.result);
        if let Some(number) = scope.locals.get(ATTEMPTS) {
            kept.insert("attempts", number.clone());
        }
        if self.step.keywords.get(InheritedKeyword::DelegateTo).is_none() || !self.delegates_facts(scope) {
            add_set_variables(&mut here, &attempt.effects);
        }
        let kept = Value::dict(kept);
        self.add_own_result(&mut here, Progress::Attempt(&kept));
        if let Some(name) = self.register_name(scope) {
            here.locals.insert(name, kept.untrusted());
        }
        here
    }

    /// In `quorate plan`, corrects a result of check mode by the effects that earlier tasks will have. The result is
    /// marked as unknown if it depends on them in a way that cannot be predicted, for example if the task fails only
    /// because an earlier one has not really run.
    pub(super) fn with_forecast(&self, mut attempt: Attempt) -> Attempt {
        let Some(forecast) = self.run.forecast.get() else { return attempt };
        if attempt.status == Status::Ok && forecast.is_reverted_before(self.host, self.step) {
            attempt.status = Status::Changed;
            attempt.result.insert("changed", true);
            attempt.result.insert(quorate_journal::forecast::RESTORES, true);
            // the difference was computed from the current state, not from the state after earlier tasks
            attempt.result.remove("diff");
        } else if attempt.status == Status::Changed
            && forecast.done_before(self.host, self.step, &attempt.result)
        {
            attempt.status = Status::Ok;
            attempt.result.insert("changed", false);
            attempt.result.remove("diff");
        }
        let why = if attempt.status == Status::Failed {
            let mut texts: Vec<String> = attempt.links.iter().map(|(text, _)| text.clone()).collect();
            texts.extend(["msg", "stderr"].iter().filter_map(|name| attempt.result.get(name)).map(str_of));
            forecast.expected_failure(self.host, self.step, &texts.join(" "))
        } else if attempt.status == Status::Unreachable {
            None
        } else {
            let may_differ =
                || forecast.may_differ_later(self.host, self.step).filter(|_| attempt.status == Status::Ok);
            let only_reads = quorate_playbook::playbook::actions::runs_again(self.step.module());
            forecast.depends_on_unknown(self.host, self.step).filter(|_| !only_reads).or_else(may_differ)
        };
        let Some(why) = why else { return attempt };
        let result = dict! {
            "changed" => false, "skipped" => true, "msg" => format!("not known before the run: {why}"), UNKNOWN => true,
        };
        Attempt { delegate: attempt.delegate, ..Attempt::skipped(result) }
    }

    /// Returns the attempt after `changed_when` and `failed_when` have been applied.
    pub(super) async fn judged(&self, scope: &TaskScope, mut attempt: Attempt) -> Attempt {
        if attempt.result.remove(actions::RAISED).is_some() {
            return attempt;
        }
        let task = &self.step.task;
        if task.changed_when.is_none() && task.failed_when.as_ref().is_none_or(Vec::is_empty) {
            self.verdict(scope, &mut attempt);
            return attempt;
        }
        let with_verdict = || {
            let mut judged = attempt.clone();
            self.verdict(scope, &mut judged);
            judged
        };
        self.evaluate(with_verdict).await
    }

    /// Applies `changed_when`, then `failed_when`, which sees the new value of `changed`. Conditions after the first
    /// false one are not evaluated.
    pub(super) fn verdict(&self, scope: &TaskScope, attempt: &mut Attempt) {
        let task = &self.step.task;
        if attempt.status == Status::Unreachable
            || (attempt.status == Status::Skipped && attempt.result.get("skip_reason").is_some())
        {
            return;
        }
        // `failed_when` cannot excuse an error in `changed_when`
        let mut is_judged = true;
        if let Some(conditions) = &task.changed_when {
            let here = self.with_result(scope, attempt);
            match all_true(&here, conditions) {
                Ok(changed) => {
                    attempt.result.insert("changed", changed);
                    // only the releases that have this key know a mapping in `register`
                    if scope.follows(Change::ResultKeys) || task.projections().is_some() {
                        attempt.result.insert("changed_when_result", changed);
                    }
                }
                Err(error) => {
                    is_judged = false;
                    attempt.result.insert("changed_when_result", error.to_string());
                    attempt.result.insert("failed", true);
                }
            }
        }
        if let Some(conditions) = task.failed_when.as_ref().filter(|c| is_judged && !c.is_empty()) {
            let here = self.with_result(scope, attempt);
            match all_true(&here, conditions) {
                Ok(failed) => {
                    attempt.result.insert("failed_when_result", failed);
                    attempt.result.insert("failed", failed);
                    if !failed {
                        attempt.links.clear();
                        if let Some(exception) = attempt.result.remove("exception") {
                            attempt.result.insert("failed_when_suppressed_exception", exception);
                        }
                    } else if !attempt.result.contains_key("exception") {
                        attempt.result.insert("exception", "(traceback unavailable)");
                        if !attempt.result.contains_key("msg") {
                            attempt.result.insert("msg", "Task failed: Action failed: Unknown error.");
                        }
                    }
                }
                Err(error) => {
                    attempt.result.insert("failed_when_result", error.to_string());
                    attempt.result.insert("failed", true);
                }
            }
        }
        if attempt.status == Status::Skipped {
            return;
        }
        let truthy = |key: &str| attempt.result.get(key).is_some_and(Value::is_truthy);
        attempt.status = if truthy("failed") {
            Status::Failed
        } else if truthy("changed") {
            Status::Changed
        } else {
            Status::Ok
        };
        if attempt.status == Status::Failed && !attempt.result.contains_key("msg") {
            attempt.result.insert("msg", "Task failed: Action failed: Unknown error.");
        }
        if attempt.status == Status::Failed && attempt.links.is_empty() {
            attempt.links = vec![(failure_message(&attempt.result), task.span)];
        }
    }
}

/// The message of a result that counts as failed because of a condition.
pub(super) fn failure_message(result: &Dict) -> String {
    match result.get("msg").map(str_of) {
        None => "Task failed: Action failed: Unknown error.".into(),
        Some(text) if text.is_empty() => "Task failed: Action failed.".into(),
        Some(text) if text.starts_with("Task failed: ") => text,
        Some(text) => format!("Task failed: Action failed: {text}"),
    }
}

pub(super) fn all_true(scope: &TaskScope, conditions: &[Value]) -> Result<bool, TemplateError> {
    for condition in conditions {
        if !render::condition(scope, condition)? {
            return Ok(false);
        }
    }
    Ok(true)
}
