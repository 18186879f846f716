//! Renders the keywords and arguments of a task, its `module_defaults` and its `environment`.

use super::*;

impl TaskExecution<'_> {
    /// The rendered value of a keyword. `None` if it is not set.
    pub(super) fn keyword(
        &self,
        scope: &TaskScope,
        kw: InheritedKeyword,
    ) -> Result<Option<Value>, TaskFailure> {
        // `omit` keeps the value that the task inherits
        for keywords in [&self.step.keywords, &self.step.context.keywords] {
            let Some(value) = keywords.get(kw) else { return Ok(None) };
            let rendered = render::value(scope, value).map_err(|error| {
                let name = InheritedKeyword::ALL.iter().find(|(k, _)| *k == kw).map_or("", |(_, n)| *n);
                let context = format!("Error processing keyword '{name}': ");
                TaskFailure::template(self.step, &context, &error, span_of(value, self.step.task.span))
            })?;
            if !matches!(rendered, Value::Omit) {
                return Ok(Some(rendered).filter(|v| !v.is_null()));
            }
        }
        Ok(None)
    }

    /// The failure of a task with an invalid value for a keyword.
    pub(super) fn invalid_keyword(&self, name: &str, why: String, written: &Value) -> TaskFailure {
        let span = span_of(written, self.step.task.span);
        TaskFailure::task(self.step, vec![(format!("Error processing keyword '{name}'."), span), (why, span)])
            .because(FailureCause::Template)
    }

    /// Checks that the keywords can be rendered which the task may not use, or only after its module has run.
    pub(super) fn check_texts(&self, scope: &TaskScope) -> Result<(), TaskFailure> {
        use InheritedKeyword::{
            BecomeExe, BecomeFlags, BecomeMethod, BecomeUser, Connection, Debugger, RemoteUser,
        };
        for kw in [BecomeExe, BecomeFlags, BecomeMethod, BecomeUser, Connection, Debugger, RemoteUser] {
            self.keyword(scope, kw)?;
        }
        for value in &self.step.keywords.notify {
            render::value(scope, value).map_err(|error| {
                let span = span_of(value, self.step.task.span);
                TaskFailure::template(self.step, "Error processing keyword 'notify': ", &error, span)
            })?;
        }
        Ok(())
    }

    /// Checks that the values of numeric keywords are numbers.
    pub(super) fn check_numbers(&self, scope: &TaskScope) -> Result<(), TaskFailure> {
        let task = &self.step.task;
        let keywords = [
            ("retries", "int", task.retries.as_ref()),
            ("delay", "float", task.delay.as_ref()),
            ("async_val", "int", task.async_seconds.as_ref()),
            ("poll", "int", task.poll.as_ref()),
            ("timeout", "int", self.step.keywords.get(InheritedKeyword::Timeout)),
            ("port", "int", self.step.keywords.get(InheritedKeyword::Port)),
        ];
        for (name, kind, value) in keywords {
            let Some(value) = value else { continue };
            let read =
                render::value(scope, value).map_err(|e| self.invalid_keyword(name, e.to_string(), value))?;
            if number(&read).is_none() && !matches!(read, Value::Null | Value::Omit) {
                let written = quorate_value::repr(&read);
                return Err(self.invalid_keyword(
                    name,
                    format!("The value {written} could not be converted to '{kind}'."),
                    value,
                ));
            }
        }
        Ok(())
    }

    /// The values of `async` and `poll` in seconds. `None` if the task does not run in the background.
    pub(super) fn async_and_poll(&self, scope: &TaskScope) -> Result<Option<(u64, u64)>, TaskFailure> {
        let task = &self.step.task;
        let Some(value) = &task.async_seconds else { return Ok(None) };
        let read = |value: &Value| {
            render::value(scope, value)
                .map_err(|e| TaskFailure::template(self.step, "", &e, span_of(value, task.span)))
                .map(|v| number(&v).unwrap_or(0.0) as u64)
        };
        let limit = read(value)?;
        let poll = match &task.poll {
            Some(value) => read(value)?,
            None => self.run.shared.settings.number("DEFAULT_POLL_INTERVAL").unwrap_or(15) as u64,
        };
        Ok((limit > 0).then_some((limit, poll)))
    }

    /// The rendered arguments of the task, on top of its `module_defaults`.
    pub(super) fn arguments(&self, scope: &TaskScope) -> Result<Dict, TaskFailure> {
        let task = &self.step.task;
        let full = task.action.name.as_str().to_owned();
        let unfinished = |cause: FailureCause, why: Vec<(String, Span)>| {
            let what = format!("Finalization of task args for '{full}' failed.");
            let links = std::iter::once((what, task.action.name.span())).chain(why);
            TaskFailure::task(self.step, links.collect()).because(cause)
        };
        let fail = |key: Option<&str>, error: TemplateError, span: Span| {
            let context = key.map_or_default(|key| format!("Error while resolving value for '{key}': "));
            unfinished(FailureCause::from(&error), causes(&context, &error, span))
        };
        let mut args = match &task.action.args {
            Value::Dict(entries) => (**entries).clone(),
            Value::Null => Dict::new(),
            template => dict! {"_variable_params" => template.clone()},
        };
        // a single template as free text stands for all arguments, if the module takes no free text
        if !quorate_playbook::playbook::actions::takes_free_form(&full)
            && args
                .get("_raw_params")
                .and_then(Value::as_text)
                .is_some_and(|raw| quorate_playbook::playbook::is_one_template(raw))
            && let Some(raw) = args.remove("_raw_params")
        {
            args.insert("_variable_params", raw);
        }
        // the keys from the playbook; the keys of a mapping that a template returns are never rendered
        let mut written: Option<std::collections::HashSet<Key>> = None;
        if let Some(extra) = args.remove("_variable_params") {
            // a warning of ansible-core; in Quorate, text from a host is never rendered as a template
            let shared = &self.run.shared;
            if shared.options.ansible_mode
                && shared.settings.flag("INJECT_FACTS_AS_VARS")
                && !scope.is_of_quorate()
            {
                let origin = quorate_report::origin_below(span_of(&extra, task.span));
                self.run.emit(quorate_report::Event::Warning(format!("{UNSAFE_ARGS}{origin}")));
            }
            match render::value(scope, &extra).map_err(|e| fail(None, e, span_of(&extra, task.span)))? {
                Value::Dict(entries) => {
                    let mut merged = Arc::unwrap_or_clone(entries);
                    merged.update(&args);
                    written = Some(args.keys().cloned().collect());
                    args = merged;
                }
                Value::Omit | Value::Null => {}
                other => {
                    let why = format!("Task args must resolve to a 'dict' not '{}'.", other.type_name());
                    return Err(unfinished(FailureCause::Template, vec![(why, span_of(&extra, task.span))]));
                }
            }
        }
        // `add_host: "{{ entry }}"`: a single template stands for all arguments
        if self.step.module() == "add_host"
            && let Some(raw) = args.remove("_raw_params")
        {
            match render::value(scope, &raw).map_err(|e| fail(None, e, span_of(&raw, task.span)))? {
                Value::Dict(entries) => args.update(&entries),
                other => {
                    let text = format!(
                        "Invalid raw parameters passed, requires a dictionary/mapping got a  <class '{}'>",
                        other.type_name()
                    );
                    return Err(
                        TaskFailure::task(self.step, vec![(text.clone(), task.span)]).with_message(&text)
                    );
                }
            }
        }
        if args.contains_key("_raw_params") && !quorate_playbook::playbook::actions::takes_free_form(&full) {
            let text = format!("Action '{full}' does not support raw params.");
            return Err(TaskFailure::task(self.step, vec![(text, task.span)]));
        }
        let mut out = match self.chosen_module(scope, &args) {
            Some(module) => self.defaults(scope, &module, &module)?,
            None => Dict::new(),
        };
        out.extend(self.defaults(scope, &full, task.action.written.as_str())?);
        // if several arguments have errors, ansible-core reports the first one by name
        let mut first_error: Option<(String, TaskFailure)> = None;
        let lazy = quorate_playbook::playbook::actions::evaluates(self.step.module());
        for (key, value) in &args {
            let name = key.json_text();
            if lazy.contains(&name.as_ref()) {
                out.insert(key.clone(), value.clone());
                continue;
            }
            let key = match (key, self.step.module()) {
                (Key::Str(text), "set_fact")
                    if text.contains("{{") && written.as_ref().is_none_or(|keys| keys.contains(key)) =>
                {
                    let rendered = render::value(scope, &Value::Str(Str::new(text).trusted()))
                        .map_err(|e| fail(Some(&name), e, task.span))?;
                    match &rendered {
                        Value::Str(text) => Key::from(text.as_str()),
                        Value::Int(number) => Key::Int(*number),
                        Value::Bool(flag) => Key::Bool(*flag),
                        other => Key::from(str_of(other)),
                    }
                }
                _ => key.clone(),
            };
            if first_error.as_ref().is_some_and(|(first, _)| **first < *name) {
                continue;
            }
            let rendered = match self.additions {
                Some(additions) => additions.render(scope, &key, value),
                None => render::value(scope, value),
            };
            match rendered {
                Ok(Value::Omit) => drop(out.remove_key(&key)),
                Ok(rendered) => {
                    // these two only keep their arguments, whose shared parts take no further memory
                    if let Err(why) = rendered.check_size()
                        && !matches!(self.step.module(), "set_fact" | "add_host")
                    {
                        let error = TemplateError::runtime(why.to_string());
                        first_error =
                            Some((name.to_string(), fail(Some(&name), error, span_of(value, task.span))));
                        continue;
                    }
                    if matches!((&rendered, value), (Value::Int(8..), Value::Str(_)))
                        && matches!(&*name, "mode" | "directory_mode")
                    {
                        warn_of_decimal_mode(scope, value);
                    }
                    out.insert(key, rendered);
                }
                Err(e) => {
                    first_error = Some((name.to_string(), fail(Some(&name), e, span_of(value, task.span))));
                }
            }
        }
        match first_error {
            Some((_, failure)) => Err(failure),
            None => Ok(out),
        }
    }

    /// The module that the task's action will run, if that is known, and `module_defaults` may have arguments for it.
    fn chosen_module(&self, scope: &TaskScope, args: &Dict) -> Option<String> {
        let fact = match self.step.module() {
            _ if self.step.keywords.module_defaults.is_empty() => return None,
            "gather_facts" => return Some("ansible.builtin.setup".into()),
            "package" => "pkg_mgr",
            "service" => "service_mgr",
            _ => return None,
        };
        let given = args.get("use").and_then(|name| render::value(scope, name).ok());
        let of_host = || scope.facts().get(fact).filter(|_| scope.delegated.is_none()).cloned();
        let name = given.filter(|name| name.as_str() != Some("auto")).or_else(of_host)?;
        // the fact comes from a host, which must not choose the defaults of any other module
        let name = short_name(name.as_str()?);
        matches!(name, "apt" | "dnf" | "dnf5" | "yum" | "systemd" | "systemd_service" | "sysvinit")
            .then(|| format!("ansible.builtin.{name}"))
    }

    /// The `module_defaults` of a module: first those of its groups, then its own. An inner entry replaces the outer
    /// one.
    fn defaults(&self, scope: &TaskScope, full: &str, written: &str) -> Result<Dict, TaskFailure> {
        let fail = |value: &Value, e: &TemplateError| {
            TaskFailure::template(self.step, "", e, span_of(value, self.step.task.span))
        };
        let (loader, task) = (self.run.shared.loader(), &self.step.task);
        let identity = |name: &str| loader.paths().collections.identity(name);
        let (mut of_groups, mut own) = (Dict::new(), None);
        for set in &self.step.keywords.module_defaults {
            let set = match set {
                Value::Dict(entries) => entries.clone(),
                template => match render::value(scope, template).map_err(|e| fail(template, &e))? {
                    Value::Dict(entries) => entries,
                    _ => continue,
                },
            };
            let module = identity(full);
            for (key, values) in set.iter() {
                let name = key.json_text();
                if let Some(group) = name.strip_prefix("group/") {
                    let members = loader
                        .group(group, task.span)
                        .map_err(|e| TaskFailure::task(self.step, vec![(e.one_line(), task.span)]))?;
                    of_groups.extend(members.contains(&module).then(|| (key.clone(), values.clone())));
                } else if name == written
                    || loader.resolve_action(&name, &[]).is_some_and(|name| identity(&name) == module)
                {
                    own = Some(values.clone());
                }
            }
        }
        let mut out = Dict::new();
        for written in of_groups.values().chain(&own) {
            if let Value::Dict(values) = render::value(scope, written).map_err(|e| fail(written, &e))? {
                out.update(&values);
            }
        }
        Ok(out)
    }

    /// The rendered environment variables of the task.
    pub(super) fn environment(&self, scope: &TaskScope) -> Result<Vec<(String, String)>, TaskFailure> {
        let mut out: BTreeMap<String, String> = BTreeMap::new();
        let gathers = matches!(self.step.module(), "gather_facts" | "setup");
        for value in &self.step.keywords.environment {
            // fact gathering skips entries that need facts, such as `PATH: "{{ ansible_env.PATH }}:/more"`
            if let (true, Value::Dict(entries)) = (gathers, value) {
                for (key, value) in entries.iter() {
                    match render::value(scope, value) {
                        Ok(Value::Omit) => {}
                        Ok(value) => {
                            out.insert(key.json_text().into_owned(), str_of(&value));
                        }
                        Err(error) if error.name() == Some("ansible_env") => {}
                        Err(error) => {
                            let span = span_of(value, self.step.task.span);
                            let context = "Error processing keyword 'environment': ";
                            return Err(TaskFailure::template(self.step, context, &error, span));
                        }
                    }
                }
                continue;
            }
            let rendered = render::value(scope, value).map_err(|e| {
                let span = span_of(value, self.step.task.span);
                TaskFailure::template(self.step, "Error processing keyword 'environment': ", &e, span)
            })?;
            match rendered {
                Value::Dict(entries) => {
                    for (key, value) in entries.iter().filter(|(_, v)| !matches!(v, Value::Omit)) {
                        out.insert(key.json_text().into_owned(), str_of(value));
                    }
                }
                Value::Null | Value::Omit => {}
                // ansible-core ignores other values; old roles, for example, have a variable's name without braces here
                _ => {
                    let written = Value::list(self.step.keywords.environment.clone());
                    let text = format!(
                        "could not parse environment value, skipping: {}",
                        quorate_value::repr(&written.untrusted())
                    );
                    self.run.emit(quorate_report::Event::Warning(text));
                }
            }
        }
        for (name, value) in &out {
            quorate_playbook::secrets::register_variable(name, value);
        }
        Ok(out.into_iter().collect())
    }
}

/// Warns of a template for a mode whose number would be text with an older release, and so would be read as octal.
fn warn_of_decimal_mode(scope: &TaskScope, written: &Value) {
    let is_text = || matches!(render::older_value(scope, written), Some(Value::Str(_)));
    if scope.is_concerned(Change::OctalModes) && is_text() {
        scope.warn_of(Change::OctalModes, span_of(written, scope.task_span()));
    }
}

const UNSAFE_ARGS: &str = "Using a template for task args is unsafe in some situations (see https://docs.ansible.com/ansible/devel/reference_appendices/faq.html#argsplat-unsafe).";
