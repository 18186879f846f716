//! Runs tasks with a loop: renders the items, runs the task for each, and combines the results.
//!
//! Source: "Loops" of Ansible's documentation.

use super::*;

/// The variable that a loop registers: for each item, it has the result of the item before.
struct PreviousResult {
    name: Option<String>,
    value: Mutex<Option<Value>>,
}

impl PreviousResult {
    fn add_to(&self, scope: &mut TaskScope) {
        let value = self.value.lock().unwrap_or_else(PoisonError::into_inner).clone();
        if let (Some(name), Some(value)) = (&self.name, value) {
            scope.locals.insert(name, value);
        }
    }
}

impl TaskExecution<'_> {
    /// The items of the loop.
    pub(super) fn items(&self, scope: &TaskScope) -> Result<Vec<Value>, TaskFailure> {
        let looped = self.step.task.looped.as_ref().expect("only loops come here");
        let fail = |error: TemplateError| {
            let span = span_of(&looped.items, looped.span);
            let links = causes("", &error, span);
            if error.is_undefined() {
                return TaskFailure::task(self.step, links).because(&error);
            }
            let message = error.to_string();
            let span = links[0].1;
            TaskFailure {
                result: dict! {"msg" => &message, "failed" => true},
                links: vec![(message, span)],
                cause: Some(FailureCause::from(&error)),
                ..TaskFailure::default()
            }
        };
        match &looped.lookup {
            None => match render::value(scope, &looped.items).map_err(fail)? {
                Value::List(items) => Ok(items.to_vec()),
                other => {
                    let span = span_of(&looped.items, looped.place);
                    let message =
                        format!("The `loop` value must resolve to a 'list', not '{}'.", other.type_name());
                    Err(TaskFailure {
                        result: dict! {"msg" => &message, "failed" => true},
                        links: vec![(message, span)],
                        help: Some(
                            "Provide a list of items/templates, or a template resolving to a list.".into(),
                        ),
                        cause: Some(FailureCause::NotAList),
                        ..TaskFailure::default()
                    })
                }
            },
            Some(lookup) => render::with_lookup(scope, lookup, &looped.items).map_err(fail),
        }
    }

    pub(super) async fn run_loop(&self, mut scope: TaskScope) -> TaskResult {
        let control = &self.step.task.loop_control;
        let items = match self.evaluate(|| self.items(&scope)).await {
            Ok(items) => items,
            Err(failure) => {
                // a condition that is false without an item skips the task, even if the loop has an error
                if let Ok(Some(condition)) = self.evaluate(|| self.first_false(&scope)).await {
                    return self.finish_single(&scope, skipped(condition)).await;
                }
                let attempt = self.failed(&scope, failure);
                return self.finish_single(&scope, attempt).await;
            }
        };
        if items.is_empty() {
            let result = dict! {
                "changed" => false, "results" => Value::list([]), "skipped" => true, "skipped_reason" => "No items in the list",
            };
            let attempt = self.with_forecast(Attempt::skipped(result));
            let mut done = self.finish_single(&scope, attempt).await;
            done.looped = false;
            return done;
        }
        let (var, index_var, extended, all_items) = self
            .evaluate(|| {
                let flag = |value: &Option<Value>, otherwise: bool| {
                    value.as_ref().map_or(otherwise, |v| render::flag(&scope, v).unwrap_or(otherwise))
                };
                (
                    self.loop_name(&scope, &control.loop_var).unwrap_or_else(|| "item".into()),
                    control.index_var.as_ref().and_then(|value| self.loop_name(&scope, value)),
                    flag(&control.extended, false),
                    flag(&control.extended_allitems, true),
                )
            })
            .await;
        let count = items.len();
        let shared_items = Value::list(items.clone());
        let mut results = Vec::with_capacity(count);
        let mut effects = Vec::new();
        let (mut any_changed, mut any_failed, mut any_unreachable, mut all_skipped) =
            (false, false, false, true);
        let mut all_ignored = true;
        let mut any_hidden = false;
        let mut delegate = None;
        let mut notify: Vec<String> = Vec::new();
        let locals_of = |index: usize| {
            let mut locals = dict! {&var => items[index].clone(), "ansible_loop_var" => &var};
            if let Some(name) = &index_var {
                locals.insert(name, index);
                locals.insert("ansible_index_var", name);
            }
            if extended {
                let mut info = dict! {
                    "length" => count, "index" => index + 1, "index0" => index, "first" => index == 0,
                    "last" => index + 1 == count, "revindex" => count - index, "revindex0" => count - index - 1,
                };
                if all_items {
                    info.insert("allitems", shared_items.clone());
                }
                if let Some(previous) = index.checked_sub(1).and_then(|i| items.get(i)) {
                    info.insert("previtem", previous.clone());
                }
                if let Some(next) = items.get(index + 1) {
                    info.insert("nextitem", next.clone());
                }
                locals.insert("ansible_loop", info);
            }
            locals
        };
        let streams = count > 1
            && self.pipelined.is_some_and(PipelinedTask::allows_pipelining)
            && ahead::may_stream(self.step);
        let register = self.evaluate(|| self.register_name(&scope)).await;
        let previous_result = PreviousResult { name: register.clone(), value: Mutex::default() };
        // the items that run or were sent ahead
        let mut stream = FuturesOrdered::new();
        // for each item that was sent ahead: signals that its turn has come
        let mut turns: VecDeque<oneshot::Sender<()>> = VecDeque::new();
        // receives the job of the last item when it has been sent
        let mut last_sent: Option<oneshot::Receiver<LastJob>> = None;
        let mut next = 0;
        for (index, item) in items.iter().enumerate() {
            while streams && next < count && next < index + ahead::DEPTH {
                let (sent, is_sent) = oneshot::channel();
                let (turn, turn_begins) = oneshot::channel();
                let locals = locals_of(next);
                let mut here = scope.fork();
                here.locals.update(&locals);
                let previous = last_sent.replace(is_sent);
                if next > index {
                    turns.push_back(turn);
                } else {
                    turn.send(()).ok();
                }
                stream.push_back(self.stream_item(next, here, &previous_result, previous, turn_begins, sent));
                next += 1;
            }
            if let Some(pause) = control.pause.as_ref().filter(|_| index > 0) {
                let seconds =
                    self.evaluate(|| render::value(&scope, pause).ok().and_then(|v| number(&v))).await;
                match seconds.map(clock::pause).transpose() {
                    Ok(pause) => tokio::time::sleep(pause.unwrap_or_default()).await,
                    Err(why) => {
                        let message = format!("Unexpected failure during task execution: {why}");
                        let failure = TaskFailure {
                            links: vec![(why.to_string(), Span::default())],
                            ..TaskFailure::action(message)
                        };
                        return self.finish_single(&scope, self.failed(&scope, failure)).await;
                    }
                }
            }
            let locals = locals_of(index);
            scope.locals.update(&locals);
            let mut attempt = match stream.next().await {
                Some(attempt) => attempt,
                None => TaskExecution { nth: index, ..*self }.item(scope.fork()).await,
            };
            attempt.result.update(&locals_of_result(&locals));
            if let Some(template) = control.label.as_ref()
                && let Err(error) = self.evaluate(|| self.check_label(&scope, &attempt, template)).await
            {
                let span = span_of(template, self.step.task.span);
                let text = format!("Failed to template loop_control.label: {error}");
                let failure = TaskFailure::task(self.step, vec![(text, span)]).because(&error);
                let mut failed = self.failed(&scope, failure);
                failed.result.update(&locals_of_result(&locals));
                attempt = failed;
            }
            // `no_log` can depend on the item
            let no_log = self.evaluate(|| self.no_log(&scope)).await;
            any_hidden |= no_log;
            if no_log {
                crate::secrets::register_hidden(item);
            }
            let label = self.evaluate(|| self.label(&scope, control.label.as_ref(), item, no_log)).await;
            if let Some(text) = label.as_ref().filter(|_| control.label.is_some()) {
                attempt.result.insert("_ansible_item_label", text.clone());
            }
            // an item does not count as changed if an earlier item has already added the same host
            let was_added = |effect: &PlayEffect| match effect {
                PlayEffect::AddHost { name, groups, vars } => effects.iter().any(|earlier| {
                    matches!(earlier, PlayEffect::AddHost { name: n, groups: g, vars: v }
                        if n == name && groups.iter().all(|group| g.contains(group)) && v == vars)
                }),
                _ => false,
            };
            if attempt.status == Status::Changed
                && !attempt.effects.is_empty()
                && attempt.effects.iter().all(was_added)
            {
                attempt.status = Status::Ok;
                attempt.result.insert("changed", false);
            }
            // later items see what earlier ones set
            for effect in &attempt.effects {
                if let PlayEffect::Set { vars, .. } | PlayEffect::Include { vars, .. } = effect {
                    scope.locals.update(vars);
                }
            }
            if attempt.status != Status::Skipped && !self.step.keywords.notify.is_empty() {
                notify.extend(self.evaluate(|| self.notified(&scope)).await);
            }
            any_changed |= attempt.status == Status::Changed
                || attempt.result.get("changed").is_some_and(Value::is_truthy);
            all_skipped &= attempt.status == Status::Skipped;
            match attempt.status {
                Status::Failed => {
                    any_failed = true;
                    all_ignored &= attempt.ignored;
                }
                Status::Unreachable => any_unreachable = true,
                Status::Ok | Status::Changed | Status::Skipped => {}
            }
            delegate = attempt.delegate.clone().or(delegate);
            let include = matches!(self.step.module(), "include_tasks" | "include_role");
            if !(include && attempt.status == Status::Ok) {
                let outcome = ReportedResult {
                    host: self.host.clone(),
                    delegate: attempt.delegate.clone(),
                    status: attempt.status,
                    result: Arc::new(shown(&attempt.result, no_log)),
                    ignored: attempt.ignored,
                    error: self.chain(&scope, &attempt),
                };
                let label = label.as_ref().map(|label| label_text(label, control.label.is_some()));
                let label = Str::from(label.unwrap_or_default());
                (self.emit)(Event::Item { step: self.step.clone(), label, outcome });
            }
            for mut effect in std::mem::take(&mut attempt.effects) {
                if let PlayEffect::Expand(expand) = &mut effect {
                    let text = |label| Str::from(label_text(label, control.label.is_some()));
                    expand.label = label.as_ref().map(text);
                    expand.locals = locals.clone();
                }
                effects.push(effect);
            }
            let mut kept = registered(&attempt.result);
            kept.remove("_ansible_no_log");
            // ansible-core removes `invocation` only from the top level of a registered result
            if let Some(invocation) = attempt.result.get("invocation") {
                kept.insert("invocation", invocation.clone());
            }
            // keep ansible-core's order of keys: it is visible if a later task loops over these results
            let failed = (attempt.status != Status::Failed).then_some("failed");
            let last = ["stdout_lines", "stderr_lines"].into_iter().chain(failed).chain(["exception"]);
            for key in last.chain(locals.keys().filter_map(quorate_value::Key::as_str)) {
                if let Some(value) = kept.remove(key) {
                    kept.insert(key, value);
                }
            }
            let kept = Value::dict(kept);
            if register.is_some() {
                *previous_result.value.lock().unwrap_or_else(PoisonError::into_inner) =
                    Some(kept.untrusted());
                previous_result.add_to(&mut scope);
            }
            results.push(kept);
            if let Some(turn) = turns.pop_front() {
                turn.send(()).ok();
            }
            if !control.break_when.is_empty() {
                let breaks = || {
                    let mut here = scope.fork();
                    if let Some(name) = self.register_name(&scope) {
                        here.locals.insert(name, Value::dict(attempt.result.clone()));
                    }
                    let met = |condition| render::condition(&here, condition).unwrap_or(false);
                    control.break_when.iter().all(met)
                };
                if self.evaluate(breaks).await {
                    break;
                }
            }
        }
        for name in [Some(&var), index_var.as_ref()].into_iter().flatten() {
            scope.locals.remove(name);
        }
        let message = if any_unreachable {
            // ansible-core has no separate message for unreachable hosts
            "One or more items failed"
        } else if any_failed {
            "One or more items failed"
        } else if all_skipped {
            "All items skipped"
        } else {
            "All items completed"
        };
        let mut result = dict! {
            "results" => Value::list(results), "changed" => any_changed, "msg" => message, "skipped" => all_skipped,
        };
        let status = if any_unreachable {
            result.insert("unreachable", true);
            Status::Unreachable
        } else if any_failed {
            result.insert("failed", true);
            Status::Failed
        } else if all_skipped {
            Status::Skipped
        } else if any_changed {
            Status::Changed
        } else {
            Status::Ok
        };
        if any_hidden {
            result.insert("_ansible_no_log", true);
        }
        // a loop notifies as a whole, with the handlers of all items that have run
        if status != Status::Changed {
            notify.clear();
        }
        notify.dedup();
        let (ignores_unreachable, register) = self
            .evaluate(|| {
                let unreachable = status == Status::Unreachable;
                let ignores = unreachable && self.ignores(&scope, InheritedKeyword::IgnoreUnreachable);
                (ignores, self.register_name(&scope))
            })
            .await;
        TaskResult {
            status,
            looped: true,
            ignored: match status {
                Status::Failed => all_ignored,
                Status::Unreachable => ignores_unreachable,
                Status::Ok | Status::Changed | Status::Skipped => false,
            },
            effects,
            error: None,
            delegate,
            notify,
            register,
            result: Arc::new(result),
        }
    }

    /// Runs an item that may be sent before the earlier ones have ended. `previous` receives the job of the item before
    /// when that one has been sent, `turn` signals that all earlier items have been processed, and `sent` passes the
    /// job of this item to the next one.
    async fn stream_item(
        &self,
        nth: usize,
        mut scope: TaskScope,
        previous_result: &PreviousResult,
        previous: Option<oneshot::Receiver<LastJob>>,
        turn: oneshot::Receiver<()>,
        sent: oneshot::Sender<LastJob>,
    ) -> Attempt {
        let sent = Arc::new(Mutex::new(Some(sent)));
        let commit = || {
            let sent = sent.clone();
            move |commit: JobSentSignal| {
                let sent = sent.lock().unwrap_or_else(PoisonError::into_inner).take();
                if let (Some(sent), Some(last_job)) = (sent, commit.last_job) {
                    sent.send(last_job).ok();
                }
            }
        };
        let task = self.pipelined.expect("items are only streamed for tasks that may be sent ahead");
        let last_job = match previous {
            None => None,
            Some(previous) => previous.await.ok(),
        };
        let pipelined = match last_job {
            Some(last_job) => {
                // if the item reads this variable, it is deferred
                let unknown = Vec::from_iter(previous_result.name.clone());
                unknown.iter().for_each(|name| drop(scope.locals.remove(name)));
                task.item(Some((last_job, turn, unknown)), commit())
            }
            None => {
                turn.await.ok();
                previous_result.add_to(&mut scope);
                task.item(None, commit())
            }
        };
        let mut here = scope.fork();
        here.view = Some(pipelined.view());
        let attempt = TaskExecution { pipelined: Some(&pipelined), nth, ..*self }.item(here).await;
        pipelined.wait_for_turn(true).await;
        if !pipelined.is_deferred() {
            return attempt;
        }
        let pipelined = task.item(None, commit());
        let mut here = scope;
        previous_result.add_to(&mut here);
        here.view = Some(pipelined.view());
        TaskExecution { pipelined: Some(&pipelined), nth, ..*self }.item(here).await
    }

    pub(super) fn loop_name(&self, scope: &TaskScope, value: &Value) -> Option<String> {
        render::value(scope, value).ok().and_then(|v| v.as_str().map(str::to_owned))
    }

    /// Checks that the label can be rendered. It may use the variable that the task registers.
    pub(super) fn check_label(
        &self,
        scope: &TaskScope,
        attempt: &Attempt,
        label: &Value,
    ) -> Result<(), TemplateError> {
        render::value(&self.with_result(scope, attempt), label).map(|_| ())
    }

    /// The text or value that output shows for an item.
    pub(super) fn label(
        &self,
        scope: &TaskScope,
        label: Option<&Value>,
        item: &Value,
        no_log: bool,
    ) -> Option<Value> {
        if no_log {
            return Some(Value::from("(censored due to no_log)"));
        }
        match label {
            None => Some(item.clone()),
            Some(template) => Some(render::value(scope, template).unwrap_or_else(|_| item.clone())),
        }
    }
}

/// The label of an item for the output. A template for labels can read a part of a secret.
fn label_text(label: &Value, is_template: bool) -> String {
    match label {
        Value::Str(text) if is_template && text.is_secret() => {
            crate::secrets::without_parts(text).into_owned()
        }
        label => str_of(label),
    }
}

fn locals_of_result(locals: &Dict) -> Dict {
    locals.iter().map(|(k, v)| (k.clone(), v.clone())).collect()
}
