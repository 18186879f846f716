//! Runs tasks with a loop: renders the items, runs the task for each, and combines the results.
//!
//! Source: "Loops" of Ansible's documentation.

use super::set_values::{Additions, SetValues};
use super::stream::ItemStream;
use super::*;
use quorate_vars::memory::MemoryWatch;
use std::collections::HashMap;

/// From this item on, the items of a loop share the results of variables. The earlier ones render everything, and so give
/// the warnings about other releases of ansible-core.
const FIRST_SHARING_ITEM: usize = 16;

/// The items of a loop, and the variables in which a task sees them.
pub(super) struct Items<'a> {
    items: &'a [Value],
    var: String,
    index_var: Option<String>,
    /// Whether there is `ansible_loop`.
    extended: bool,
    /// `ansible_loop.allitems`
    all_items: Option<Value>,
    /// The seconds between two items.
    pause: Option<f64>,
}

impl Items<'_> {
    pub(super) fn count(&self) -> usize {
        self.items.len()
    }

    /// The variables of an item.
    pub(super) fn locals(&self, index: usize) -> Dict {
        let mut locals = dict! {&self.var => self.items[index].clone(), "ansible_loop_var" => &self.var};
        if let Some(name) = &self.index_var {
            locals.insert(name, index);
            locals.insert("ansible_index_var", name);
        }
        if self.extended {
            let count = self.items.len();
            let mut info = dict! {
                "length" => count, "index" => index + 1, "index0" => index, "first" => index == 0,
                "last" => index + 1 == count, "revindex" => count - index, "revindex0" => count - index - 1,
            };
            let (previous, next) = (self.items[..index].last(), self.items.get(index + 1));
            for (key, value) in
                [("allitems", self.all_items.as_ref()), ("previtem", previous), ("nextitem", next)]
            {
                if let Some(value) = value {
                    info.insert(key, value.clone());
                }
            }
            locals.insert("ansible_loop", info);
        }
        locals
    }
}

/// What the items of a loop have done so far.
#[derive(Default)]
struct Totals {
    /// Their results as they are registered.
    results: Vec<Value>,
    effects: Vec<PlayEffect>,
    /// For each host that was added: the indexes in `effects`.
    added_hosts: HashMap<String, Vec<usize>>,
    set_values: SetValues,
    notify: Vec<String>,
    delegate: Option<String>,
    has_run: bool,
    has_changed: bool,
    has_failure: bool,
    /// Whether `failed_when` has found a failure in any item. `None` if it has judged none.
    verdict: Option<bool>,
    has_unignored_failure: bool,
    has_ignored_failure: bool,
    has_unreachable: bool,
    is_hidden: bool,
}

impl Totals {
    fn add(&mut self, attempt: Attempt, locals: &Dict) {
        self.results.push(registered_item(&attempt, locals));
        for effect in attempt.effects {
            if let PlayEffect::AddHost { name, .. } = &effect {
                self.added_hosts.entry(name.clone()).or_default().push(self.effects.len());
            }
            self.set_values.drop_replaced(&effect, &mut self.effects);
            self.effects.push(effect);
        }
        self.delegate = attempt.delegate.or(self.delegate.take());
        self.has_run |= attempt.status != Status::Skipped;
        self.has_changed |= attempt.status == Status::Changed || is_set(&attempt.result, "changed");
        self.has_failure |= attempt.status == Status::Failed;
        self.verdict = self.verdict.max(attempt.result.get("failed_when_result").map(Value::is_truthy));
        self.has_unignored_failure |= attempt.status == Status::Failed && !attempt.ignored;
        self.has_ignored_failure |= attempt.status == Status::Failed && attempt.ignored;
        self.has_unreachable |= attempt.status == Status::Unreachable;
    }

    /// Whether an item only adds hosts that earlier items have added. It does not count as changed then.
    fn has_added_hosts_of(&self, attempt: &Attempt) -> bool {
        let was_added = |effect: &PlayEffect| match effect {
            PlayEffect::AddHost { name, groups, vars } => {
                self.added_hosts.get(name).into_iter().flatten().any(|index| {
                    matches!(&self.effects[*index], PlayEffect::AddHost { groups: g, vars: v, .. }
                        if groups.iter().all(|group| g.contains(group)) && v == vars)
                })
            }
            _ => false,
        };
        !attempt.effects.is_empty() && attempt.effects.iter().all(was_added)
    }

    /// The status and the result of the whole loop. Takes the results of the items.
    fn result(&mut self) -> (Status, Dict) {
        // ansible-core has no separate message for unreachable hosts
        let (status, message, mark) = match self {
            Totals { has_unreachable: true, .. } => {
                (Status::Unreachable, "One or more items failed", Some("unreachable"))
            }
            // as in ansible-core, items that `failed_when` has not judged do not count beside those that it has
            Totals { has_failure: true, verdict: Some(false), has_changed, .. } => (
                if *has_changed { Status::Changed } else { Status::Ok },
                "One or more items failed",
                Some("failed"),
            ),
            Totals { has_failure: true, .. } => (Status::Failed, "One or more items failed", Some("failed")),
            Totals { has_run: false, .. } => (Status::Skipped, "All items skipped", None),
            Totals { has_changed: true, .. } => (Status::Changed, "All items completed", None),
            _ => (Status::Ok, "All items completed", None),
        };
        let mut result = dict! {
            "results" => Value::list(std::mem::take(&mut self.results)), "changed" => self.has_changed,
            "msg" => message, "skipped" => !self.has_run,
        };
        for key in mark.into_iter().chain(self.is_hidden.then_some("_ansible_no_log")) {
            result.insert(key, true);
        }
        (status, result)
    }
}

/// Gives the result of a whole loop the keys that it has since ansible-core 2.21.
pub(crate) fn with_newer_keys(result: &mut Dict, status: Status) {
    if status != Status::Skipped {
        result.remove("skipped");
    }
    result.insert("failed", status == Status::Failed);
    let without_invocation = |item: &Value| {
        let mut item = item.as_dict().cloned().unwrap_or_default();
        item.remove("invocation");
        if item.contains_key("skipped") && !item.contains_key("failed") {
            item.insert("failed", false);
        }
        Value::dict(item)
    };
    let items = result.get("results").and_then(Value::as_list).unwrap_or_default().iter();
    let items: Value = items.map(without_invocation).collect();
    result.insert("results", items);
}

/// The entry of an item in `results`.
fn registered_item(attempt: &Attempt, locals: &Dict) -> Value {
    let mut kept = registered(&attempt.result);
    // ansible-core removes `invocation` only from the top level of a registered result
    if let Some(invocation) = attempt.result.get("invocation") {
        kept.insert("invocation", invocation.clone());
    }
    // keep ansible-core's order of keys: it is visible if a later task loops over these results
    let failed = (attempt.status != Status::Failed).then_some("failed");
    let last = ["stdout_lines", "stderr_lines"].into_iter().chain(failed).chain(["exception"]);
    for key in last.chain(locals.keys().filter_map(Key::as_str)) {
        if let Some(value) = kept.remove(key) {
            kept.insert(key, value);
        }
    }
    Value::dict(kept)
}

/// The failure of a whole loop.
fn loop_failure(message: String, span: Span) -> TaskFailure {
    TaskFailure {
        result: dict! {"msg" => &message, "failed" => true},
        links: vec![(message, span)],
        ..TaskFailure::default()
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
            loop_failure(error.to_string(), links[0].1).because(&error)
        };
        match &looped.lookup {
            None => match render::value(scope, &looped.items).map_err(fail)? {
                Value::List(items) => Ok(items.to_vec()),
                other => {
                    let span = span_of(&looped.items, looped.place);
                    let message =
                        format!("The `loop` value must resolve to a 'list', not '{}'.", other.type_name());
                    if scope.wants_cure()
                        && matches!(render::older_value(scope, &looped.items), Some(Value::List(_)))
                    {
                        scope.name_cure(span);
                    }
                    let help = "Provide a list of items/templates, or a template resolving to a list.";
                    let failure = loop_failure(message, span).because(FailureCause::NotAList);
                    Err(TaskFailure { help: Some(help.into()), ..failure })
                }
            },
            Some(lookup) => render::with_lookup(scope, lookup, &looped.items).map_err(fail),
        }
    }

    pub(super) async fn run_loop(&self, mut scope: TaskScope) -> TaskResult {
        let items = match self.evaluate(|| self.items(&scope)).await {
            Ok(items) if !items.is_empty() => items,
            none => return self.finish_without_items(&scope, none.err()).await,
        };
        let (looped, register) =
            self.evaluate(|| (self.loop_over(&scope, &items), self.register_name(&scope))).await;
        let looped = match looped {
            Ok(looped) => looped,
            Err(failure) => {
                let attempt = Attempt { delegate: self.delegate_label(None), ..self.failed(&scope, failure) };
                return self.finish_single(&scope, attempt).await;
            }
        };
        let mut stream = ItemStream::new(self, &looped, register.as_deref());
        // once an item has run, the task can no longer be evaluated again
        let may_be_outdated =
            |task: &PipelinedTask| task.view().was_too_early() || task.view().has_read_files_early();
        if let Some(task) = self.pipelined.filter(|task| stream.is_none() || may_be_outdated(task)) {
            task.forbid_next();
            if task.is_deferred() {
                return self.finish_single(&scope, Attempt::skipped(Dict::new())).await;
            }
        }

        let (mut totals, mut memory) = (Totals::default(), MemoryWatch::default());
        let additions = self.may_extend_in_place().then(Additions::default);
        for (index, item) in items.iter().enumerate() {
            if index == FIRST_SHARING_ITEM {
                scope.earlier_results = Some(Arc::default());
            }
            if let Err(why) = memory.check() {
                if let Some(stream) = &mut stream {
                    stream.discard().await;
                }
                let failure = loop_failure(why.to_string(), self.step.task.span);
                return self.finish_single(&scope, self.failed(&scope, failure)).await;
            }
            if index > 0
                && let Err(failure) = pause(looped.pause).await
            {
                return self.finish_single(&scope, self.failed(&scope, failure)).await;
            }
            let locals = looped.locals(index);
            scope.locals.update(&locals);
            let additions = additions.as_ref().filter(|_| totals.set_values.is_full());
            let execution = TaskExecution { nth: index, earlier: &totals.results, additions, ..*self };
            let attempt = match &mut stream {
                Some(stream) => stream.next(index, &scope, totals.has_run).await,
                None => Some(execution.item(scope.fork()).await),
            };
            let is_withdrawn = self.pipelined.is_some_and(PipelinedTask::is_withdrawn);
            let Some(mut attempt) = attempt.filter(|_| !is_withdrawn) else { break };
            if let Some(additions) = additions {
                attempt.result.remove("ansible_facts");
                totals.set_values.join(
                    additions,
                    &mut attempt.effects,
                    &mut totals.effects,
                    &mut scope.locals,
                );
            }
            execution.record_item(&attempt);
            let breaks = execution.breaks(&scope, &locals, &mut attempt).await;
            self.finish_item(&mut scope, item, &locals, attempt, &mut totals).await;
            if let Some(task) = self.pipelined.filter(|_| totals.has_failure || totals.has_unreachable) {
                task.forbid_next();
            }
            // each item sees the result of the one before in the variable that the loop registers
            if let (Some(name), Some(result)) = (&register, totals.results.last()) {
                scope.locals.insert(name, result.untrusted());
            }
            self.add_own_result(&mut scope, Progress::Items(&totals.results));
            match breaks {
                Ok(false) => {}
                Ok(true) => break,
                Err(failure) => return self.finish_single(&scope, self.failed(&scope, failure)).await,
            }
        }
        self.finish_loop(scope, &looped, totals).await
    }

    /// Whether the facts in the result of an item are neither shown nor kept, if the loop sets many values.
    fn may_extend_in_place(&self) -> bool {
        let shared = &self.run.shared;
        Additions::are_possible(self.step)
            && shared.plugins.own.action(&self.step.task.action.written).is_none()
            && shared.options.verbosity == 0
            && !self.has_own_result
    }

    /// Records that an item of a command has finished. The journal gets a result only for the whole loop.
    fn record_item(&self, attempt: &Attempt) {
        let has_finished = matches!(attempt.status, Status::Ok | Status::Changed)
            || (attempt.status == Status::Failed && attempt.ignored && !attempt.never_began());
        if has_finished
            && let Some(journal) = self.run.journal.get()
            && quorate_playbook::playbook::actions::is_command(self.step.module())
            && let Some(key) = self.pipelined.and_then(PipelinedTask::journal_key)
        {
            journal.item_finished(&key, self.nth);
        }
    }

    /// The result of a loop that has no items, or whose items cannot be rendered.
    async fn finish_without_items(&self, scope: &TaskScope, failure: Option<TaskFailure>) -> TaskResult {
        let attempt = if let Some(failure) = failure {
            // a condition that is false without an item skips a loop over something undefined; in Quorate's own roles, any loop
            let is_undefined =
                matches!(failure.cause, Some(FailureCause::Undefined(_) | FailureCause::NoElement));
            let may_skip = is_undefined || scope.is_of_quorate();
            match self.evaluate(|| may_skip.then(|| self.first_false(scope))).await {
                Some(Ok(Some(condition))) => skipped(condition),
                _ => self.failed(scope, failure),
            }
        } else {
            let result = dict! {
                "changed" => false, "results" => Value::list([]), "skipped" => true, "skipped_reason" => "No items in the list",
            };
            self.skip(Attempt::skipped(result)).await
        };
        self.finish_single(scope, attempt).await
    }

    /// Renders the parts of `loop_control` that are the same for all items.
    fn loop_over<'a>(&self, scope: &TaskScope, items: &'a [Value]) -> Result<Items<'a>, TaskFailure> {
        let control = &self.step.task.loop_control;
        let text = |name, value| self.control(scope, name, value, "str", |it| Some(str_of(it)));
        let flag = |name, value| self.control(scope, name, value, "bool", Value::to_bool_loose);
        let extended = flag("extended", control.extended.as_ref())?.unwrap_or(false);
        let has_all = flag("extended_allitems", control.extended_allitems.as_ref())?.unwrap_or(true);
        Ok(Items {
            items,
            var: text("loop_var", Some(&control.loop_var))?.unwrap_or_else(|| "item".into()),
            index_var: text("index_var", control.index_var.as_ref())?,
            extended,
            all_items: (extended && has_all).then(|| Value::list(items)),
            pause: self.control(scope, "pause", control.pause.as_ref(), "float", number)?,
        })
    }

    /// The value of a keyword of `loop_control`, converted to its type. `None` if it is not set.
    fn control<T>(
        &self,
        scope: &TaskScope,
        name: &str,
        written: Option<&Value>,
        kind: &str,
        convert: impl Fn(&Value) -> Option<T>,
    ) -> Result<Option<T>, TaskFailure> {
        let Some(written) = written else { return Ok(None) };
        let invalid = |why: String| {
            loop_failure(
                format!("Error processing keyword '{name}': {why}"),
                span_of(written, self.step.task.span),
            )
        };
        match render::value(scope, written).map_err(|error| invalid(error.to_string()).because(&error))? {
            Value::Null | Value::Omit => Ok(None),
            value => convert(&value).map(Some).ok_or_else(|| {
                let shown = quorate_value::repr(&value);
                invalid(format!("The value {shown} could not be converted to '{kind}'."))
                    .because(FailureCause::Template)
            }),
        }
    }

    /// Reports an item that has ended, and adds it to the totals.
    async fn finish_item(
        &self,
        scope: &mut TaskScope,
        item: &Value,
        locals: &Dict,
        mut attempt: Attempt,
        totals: &mut Totals,
    ) {
        attempt.result.update(locals);
        let template = self.step.task.loop_control.label.as_ref();
        let mut label = item.clone();
        if let Some(template) = template {
            match self.evaluate(|| self.label(scope, &attempt, template)).await {
                Ok(rendered) => label = rendered,
                Err(failure) => {
                    // the item has run, so its result stays
                    let mut result = attempt.result;
                    result.insert("failed", true);
                    result.insert("msg", failure.links.last().map_or("", |(text, _)| text.as_str()));
                    attempt = Attempt { result, ..self.failed(scope, failure) };

                    // ansible-core then takes the label from the result, of which `debug` shows only the message
                    if self.step.module() == "debug" {
                        label = Value::Null;
                    }
                }
            }
        }
        // `no_log` can depend on the item
        let no_log = self.evaluate(|| self.no_log(scope)).await;
        if no_log {
            totals.is_hidden = true;
            quorate_playbook::secrets::register_hidden(item);
            label = Value::from("(censored due to no_log)");
        }
        if template.is_some() {
            attempt.result.insert("_ansible_item_label", label.clone());
        }
        let label = Str::from(label_text(&label, template.is_some()));
        if attempt.status == Status::Changed && totals.has_added_hosts_of(&attempt) {
            attempt.status = Status::Ok;
            attempt.result.insert("changed", false);
        }
        // later items see what earlier ones set
        add_set_variables(scope, &attempt.effects);
        if attempt.status != Status::Skipped && !self.step.keywords.notify.is_empty() {
            totals.notify.extend(self.evaluate(|| self.notified(scope)).await);
        }

        // an item's facts are printed only with `-v`, and read only through `register` and `_task`
        let is_read = self.step.task.register.is_some() || self.has_own_result;
        let is_left_out = totals.set_values.count(&attempt.effects) && !is_read;
        if is_left_out && self.run.shared.options.verbosity == 0 {
            attempt.result.remove("ansible_facts");
        }
        self.report_item(scope, &attempt, &label, no_log);
        if is_left_out {
            attempt.result.remove("ansible_facts");
        }

        for effect in &mut attempt.effects {
            if let PlayEffect::Expand(expand) = effect {
                (expand.label, expand.locals) = (Some(label.clone()), locals.clone());
            }
        }
        totals.add(attempt, locals);
    }

    fn report_item(&self, scope: &TaskScope, attempt: &Attempt, label: &Str, no_log: bool) {
        // an include is reported when it has been read
        if matches!(self.step.module(), "include_tasks" | "include_role") && attempt.status == Status::Ok {
            return;
        }
        let outcome = ReportedResult {
            host: self.host.clone(),
            delegate: attempt.delegate.clone(),
            status: attempt.status,
            result: Arc::new(reported(&attempt.result, no_log)),
            ignored: attempt.ignored,
            error: self.chain(scope, attempt),
        };
        (self.emit)(Event::Item { step: self.step.clone(), label: label.clone(), outcome });
    }

    /// Whether `loop_control.break_when` ends the loop after this item. An error in it fails the loop; since
    /// ansible-core 2.21, it fails the item instead.
    async fn breaks(
        &self,
        scope: &TaskScope,
        locals: &Dict,
        attempt: &mut Attempt,
    ) -> Result<bool, TaskFailure> {
        let conditions = &self.step.task.loop_control.break_when;
        let Some(first) = conditions.first() else { return Ok(false) };
        attempt.result.update(locals);
        let judged = self.evaluate(|| verdict::all_true(&self.with_result(scope, attempt), conditions)).await;
        let at = span_of(first, self.step.task.span);
        if scope.follows(Change::ResultKeys) {
            let answer = judged.as_ref().map_or_else(|error| error.to_string().into(), |it| Value::from(*it));
            attempt.result.insert("break_when_result", answer);
        }
        judged.or_else(|error| {
            if !scope.meets(Change::BreakErrors, at) {
                return Err(loop_failure(error.to_string(), causes("", &error, at)[0].1).because(&error));
            }
            let failure =
                loop_failure(format!("A 'break_when' expression failed: {error}"), at).because(&error);
            let failure = TaskFailure { result: std::mem::take(&mut attempt.result), ..failure };
            *attempt = Attempt { delegate: attempt.delegate.take(), ..self.failed(scope, failure) };
            Ok(true)
        })
    }

    /// Combines the results of all items.
    async fn finish_loop(&self, mut scope: TaskScope, looped: &Items<'_>, mut totals: Totals) -> TaskResult {
        let with_last_item = scope.fork();
        for name in looped.index_var.iter().chain([&looped.var]) {
            scope.locals.remove(name);
        }
        // Quorate's own roles stop at any item that has failed
        totals.verdict = totals.verdict.filter(|_| !scope.is_of_quorate());
        let (status, mut result) = totals.result();
        if scope.follows(Change::ResultKeys) {
            with_newer_keys(&mut result, status);
        }
        // a loop notifies as a whole, with the handlers of all items that have run
        if status != Status::Changed {
            totals.notify.clear();
        }
        totals.notify.dedup();
        let is_ignored = || match status {
            Status::Failed => {
                !totals.has_unignored_failure
                    || (totals.has_ignored_failure && scope.meets(Change::IgnoredErrors, self.step.task.span))
            }
            Status::Unreachable => self.ignores(&scope, InheritedKeyword::IgnoreUnreachable),
            Status::Ok | Status::Changed | Status::Skipped => false,
        };
        let (ignored, register) = self.evaluate(|| (is_ignored(), self.register_name(&scope))).await;
        let Totals { effects, delegate, notify, .. } = totals;
        let result = Arc::new(result);
        let done = TaskResult {
            status,
            looped: true,
            ignored,
            effects,
            error: None,
            delegate,
            notify,
            register,
            result,
        };
        self.with_projections(&with_last_item, done).await
    }

    /// Renders `loop_control.label`. It may use the variable that the task registers.
    fn label(&self, scope: &TaskScope, attempt: &Attempt, label: &Value) -> Result<Value, TaskFailure> {
        render::value(&self.with_result(scope, attempt), label).map_err(|error| {
            let text = format!("Failed to template loop_control.label: {error}");
            TaskFailure::task(self.step, vec![(text, span_of(label, self.step.task.span))]).because(&error)
        })
    }
}

/// `loop_control.pause`
async fn pause(seconds: Option<f64>) -> Result<(), TaskFailure> {
    let Some(seconds) = seconds else { return Ok(()) };
    let pause = clock::pause(seconds).map_err(|why| TaskFailure {
        links: vec![(why.to_string(), Span::default())],
        ..TaskFailure::action(format!("Unexpected failure during task execution: {why}"))
    })?;
    tokio::time::sleep(pause).await;
    Ok(())
}

/// The label of an item for the output. A template for labels can read a part of a secret.
fn label_text(label: &Value, is_template: bool) -> String {
    match label {
        Value::Str(text) if is_template && text.is_secret() => {
            quorate_playbook::secrets::without_parts(text).into_owned()
        }
        label => label.check_size().map_or_else(|why| str_of(&result::not_shown(why)), |()| str_of(label)),
    }
}
