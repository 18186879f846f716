//! Loads one task: finds its action among its keys, and reads its arguments and its loop.
//!
//! Not here: the keywords that plays and blocks have, too ([`keywords`](super::keywords)).

use super::keywords::{conditions_of, is_identifier, list_of, text_of};
use super::messages::{invalid_name_type, unexpected_type, unknown_key};
use super::roles::check_role_args;
use super::{LoadContext, Loaded, Loader, is_one_template, short_name};
use crate::diag::Diag;
use crate::playbook::actions::takes_free_form;
use crate::playbook::kv;
use crate::playbook::model::{InheritedKeyword, Loop, LoopControl, Task};
use crate::settings::release::Change;
use quorate_value::{Dict, Key, Span, Str, Value};
use quorate_yaml::Node;
use std::sync::Arc;

/// The keys that a task can have, except for those that all share.
pub(super) const TASK_KEYS: [&str; 21] = [
    "action",
    "args",
    "async",
    "changed_when",
    "collections",
    "delay",
    "environment",
    "failed_when",
    "local_action",
    "loop",
    "loop_control",
    "module_defaults",
    "name",
    "notify",
    "poll",
    "register",
    "retries",
    "tags",
    "until",
    "vars",
    "when",
];

impl Loader {
    /// Loads a task.
    pub fn task(&self, node: &Node, around: &LoadContext) -> Loaded<Arc<Task>> {
        let mapping = node.as_mapping().expect("the caller looked");
        // Created inside the `Arc`: a task is large, and moving it there later would be slow.
        let mut made = Arc::new(Task::plain("", "", Dict::new(), node.span));
        let task = Arc::get_mut(&mut made).expect("nobody else has it yet");
        task.via.clone_from(&around.via);
        let mut candidates: Vec<(&str, &quorate_yaml::MappingEntry)> = Vec::new();
        let (mut extra_args, mut no_lookup) = (None, None);
        for (key, entry) in mapping.iter() {
            let Some(key) = key.as_str() else {
                return Err(Diag::error("E0107", "a key of a task must be a string").at(entry.key.span));
            };
            let value = || entry.value.to_value();
            match key {
                "name" => {
                    task.name = text_of(&entry.value)
                        .map_err(|diag| invalid_name_type(diag, &entry.value, node.span))?;
                }
                "vars" => task.vars = Arc::new(self.read_vars(&entry.value, "Task")?),
                "args" => extra_args = Some(&entry.value),
                "loop" if value().is_null() => {}
                "loop" => {
                    self.check_single_loop(task, entry)?;
                    task.looped = Some(Loop {
                        lookup: None,
                        items: value(),
                        span: entry.key.span,
                        place: entry.value.span,
                    });
                }
                "loop_control" => task.loop_control = Arc::new(loop_control_of(&entry.value)?),
                "register" => task.register = Some(value()),
                "until" => task.until = conditions_of(&entry.value),
                "retries" => task.retries = Some(value()),
                "delay" => task.delay = Some(value()),
                "async" => task.async_seconds = Some(value()),
                "poll" => task.poll = Some(value()),
                "changed_when" => task.changed_when = Some(conditions_of(&entry.value)),
                "failed_when" => task.failed_when = Some(conditions_of(&entry.value)),
                "listen" => task.listen = list_of(value()),
                "action" | "local_action" => candidates.push((key, entry)),
                _ if key.starts_with("with_") => {
                    if !self.env.has_lookup(&key["with_".len()..]) {
                        no_lookup.get_or_insert((key, entry));
                        continue;
                    }
                    self.check_single_loop(task, entry)?;
                    let lookup = Some(key["with_".len()..].to_owned());
                    task.looped =
                        Some(Loop { lookup, items: value(), span: entry.key.span, place: entry.value.span });
                }
                _ => {
                    if !self.keyword(&mut task.keywords, key, &entry.value)? {
                        candidates.push((key, entry));
                    }
                }
            }
        }
        if !task.listen.is_empty() && !around.handlers {
            return Err(Diag::error("E0135", "'listen' is not a valid attribute for a Task")
                .at(mapping.entry("listen").map_or(node.span, |e| e.key.span))
                .help("`listen` is only valid for handlers"));
        }
        let own = task.keywords.collections.clone();
        let collections = own.as_deref().unwrap_or(&around.collections);
        let (key, entry) = self.pick_action(node, candidates, collections)?;
        let key = self.in_place_of_include(key, node, &entry.value).unwrap_or(key);
        // An unknown module is reported before errors in its arguments.
        let direct = !matches!(key, "action" | "local_action") && !key.contains("{{");
        let named = if direct { self.env.resolve_action(key, collections) } else { None };
        if direct && named.is_none() {
            let typed = match entry.value.to_value() {
                Value::Null | Value::Str(_) | Value::Dict(_) => None,
                _ => Some(unexpected_type(&entry.value)),
            };
            let unknown = self.unknown_action(key, collections, entry.key.span, node.span);
            return Err(match typed {
                Some(text) => unknown.as_ansible(text, node.span),
                None => unknown,
            });
        }
        self.read_action(task, key, entry)?;
        if let Some(extra) = extra_args {
            merge_args(task, extra)?;
        }
        let name = task.action.name.clone();
        let given = task.action.args.as_dict().into_iter().flat_map(Dict::keys);
        if let Some(own) = given.filter_map(Key::as_str).find(|key| key.starts_with("_ansible_")) {
            let text = format!(
                "Invalid parameter specified beginning with keyword '_ansible_' for action '{}': '{own}'. The prefix '_ansible_' is reserved for internal use only.",
                name.as_str()
            );
            return Err(Diag::error("E0145", text).at(node.span));
        }
        task.action.written = name.clone();
        let named = named.filter(|_| name.as_str() == key);
        match named.or_else(|| self.env.resolve_action(&name, collections)) {
            Some(resolved) => task.action.name = Str::new(&resolved).at(name.span()),
            None if name.contains("{{") => {}
            None => return Err(self.unknown_action(&name, collections, entry.key.span, node.span)),
        }
        if let Some(text) = self
            .paths
            .collections
            .deprecation(&name, collections)
            .filter(|_| self.env.warns_of_deprecations())
        {
            self.warn(Diag::warning("W0140", text).at(name.span()));
        }
        // Errors in the action are reported before errors in the loop.
        if let Some((key, entry)) = no_lookup.filter(|_| !self.env.unknown_loops_fail()) {
            let text = format!("Ignoring invalid attribute: {key}");
            self.warn(Diag::warning("W0101", text).at(entry.key.span));
        } else if let Some((key, entry)) = no_lookup {
            let loops: Vec<String> =
                self.env.lookup_names().iter().map(|name| format!("with_{name}")).collect();
            let known: Vec<&str> = loops.iter().map(String::as_str).chain(task_keys()).collect();
            let text = format!(
                "'{key}' is not a valid attribute for a Task\nThis error can be suppressed as a warning using the \"invalid_task_attribute_failed\" configuration"
            );
            return Err(unknown_key(key, "a Task", &entry.key, &known).as_ansible(text, entry.key.span));
        }
        if let Some(register) = &task.register {
            check_register(register, mapping.entry("register").map_or(node.span, |e| e.value.span))?;
        }
        task.find_own_result_use();
        let short = short_name(&task.action.name);
        let lacks = |names: &[&str]| {
            let args = task.action.args.as_dict();
            args.is_some_and(|args| !names.iter().any(|name| args.contains_key(name)))
        };
        match short {
            "include_role" if lacks(&["name", "role", "_variable_params"]) => {
                Err(Diag::error("E0124", "'name' is a required field for include_role.").at(node.span))
            }
            "include_tasks" if lacks(&["_raw_params", "file", "_variable_params"]) => {
                Err(Diag::error("E0133", "No file specified for include_tasks").at(node.span))
            }
            "include_role" | "import_role" => {
                let args = task.action.args.as_dict().cloned().unwrap_or_default();
                check_role_args(task, &args).map(|()| made)
            }
            _ => Ok(made),
        }
    }

    fn check_single_loop(&self, task: &Task, entry: &quorate_yaml::MappingEntry) -> Loaded<()> {
        match &task.looped {
            None => Ok(()),
            Some(first) => {
                let name = entry.key.as_str().unwrap_or_default();
                let mut diag = Diag::error("E0137", "duplicate loop in task").at(entry.key.span).as_ansible(
                    format!("duplicate loop in task: {}", name.strip_prefix("with_").unwrap_or(name)),
                    task.span,
                );
                diag.related.push((first.span, "the other loop".into()));
                Err(diag)
            }
        }
    }

    fn pick_action<'n>(
        &self,
        node: &Node,
        candidates: Vec<(&'n str, &'n quorate_yaml::MappingEntry)>,
        collections: &[String],
    ) -> Loaded<(&'n str, &'n quorate_yaml::MappingEntry)> {
        let known = |key: &str| {
            matches!(key, "action" | "local_action") || self.env.resolve_action(key, collections).is_some()
        };
        match candidates.as_slice() {
            [] => Err(Diag::error("E0138", "no module/action detected in task.")
                .at(node.span)
                .label("this task has no module")),
            [one] => Ok(*one),
            many => {
                let actions: Vec<_> = many.iter().filter(|(key, _)| known(key)).collect();
                match actions.as_slice() {
                    [] => Err(self.unknown_action(many[0].0, collections, many[0].1.key.span, node.span)),
                    [action] => {
                        let (key, entry) =
                            many.iter().find(|(key, _)| *key != action.0).expect("several candidates");
                        let conflict = format!("conflicting action statements: {}, {}", many[0].0, many[1].0);
                        Err(unknown_key(key, "a Task", &entry.key, &task_keys())
                            .as_ansible(conflict, node.span))
                    }
                    [first, second, ..] => {
                        let mut diag = Diag::error(
                            "E0139",
                            format!("conflicting action statements: {}, {}", first.0, second.0),
                        )
                        .at(second.1.key.span)
                        .ansible_at(node.span)
                        .label("a task can have only one module");
                        diag.related.push((first.1.key.span, "the other module".into()));
                        Err(diag)
                    }
                }
            }
        }
    }

    /// The action that does what `include` did in the project's release.
    fn in_place_of_include(&self, key: &str, task: &Node, file: &Node) -> Option<&'static str> {
        if short_name(key) != "include" || !self.env.release()?.has(Change::Include) {
            return None;
        }
        let mut keys = task.as_mapping()?.iter().filter_map(|(key, _)| key.as_str());
        let is_dynamic = keys.any(|key| key == "loop" || key.starts_with("with_"))
            || file.as_text().is_none_or(Str::is_template);
        Some(if is_dynamic { "ansible.builtin.include_tasks" } else { "ansible.builtin.import_tasks" })
    }

    fn unknown_action(&self, name: &str, collections: &[String], span: Span, task: Span) -> Diag {
        if short_name(name) == "include" {
            return Diag::error("E0157", "`include` is no longer a module")
                .at(span)
                .help("write `include_tasks` (read during the run) or `import_tasks` (read before the run), or set `ansible_release = 2.15` under [quorate] in ansible.cfg")
                .as_ansible("The 'ansible.builtin.include' action plugin has been removed. Use include_tasks or import_tasks instead. This feature was removed from ansible-core in a release after 2023-05-16.", task);
        }
        if let Some(text) = self.paths.collections.removal(name, collections) {
            return Diag::error("E0140", text).at(span).ansible_at(task);
        }
        let mut known = self.env.action_names();
        known.extend(task_keys().iter().map(|key| (*key).to_owned()));
        Diag::error(
            "E0140",
            format!("couldn't resolve module/action '{name}'. This often indicates a misspelling, missing collection, or incorrect module path."),
        )
        .at(span)
        .ansible_at(task)
        .did_you_mean(name, known)
    }

    fn read_action(&self, task: &mut Task, key: &str, entry: &quorate_yaml::MappingEntry) -> Loaded<()> {
        let value = entry.value.to_value();
        if key == "local_action" {
            task.keywords.set(InheritedKeyword::DelegateTo, Value::from("localhost"));
        }
        if key == "action" || key == "local_action" {
            match value {
                Value::Str(text) => {
                    let (name, rest) = split_action(text.as_str().trim());
                    task.action.name = with_marks(&text, name).at(entry.value.span);
                    let rest = with_marks(&text, rest.trim());
                    task.action.args = self
                        .free_args(name, &rest, entry.value.span)
                        .map_err(|diag| diag.ansible_at(task.span))?;
                }
                Value::Dict(entries) => {
                    let mut args = Arc::unwrap_or_clone(entries);
                    if let Some(inner) = args.get("args").and_then(Value::as_dict).cloned() {
                        args.remove("args");
                        args.update(&inner);
                    }
                    let Some(name) = args.remove("module").and_then(|v| v.as_text().cloned()) else {
                        return Err(
                            Diag::error("E0138", "no module/action detected in task.").at(entry.value.span)
                        );
                    };
                    let (module, rest) = split_action(name.as_str().trim());
                    task.action.name = with_marks(&name, module).at(entry.value.span);
                    if rest.is_empty() {
                        task.action.args = Value::dict(args);
                    } else {
                        let mut parsed =
                            self.free_args(module, &with_marks(&name, rest.trim()), entry.value.span)?;
                        if let Value::Dict(parsed) = &mut parsed {
                            Arc::make_mut(parsed).update(&args);
                        }
                        task.action.args = parsed;
                    }
                }
                _ => {
                    return Err(Diag::error("E0141", "unexpected parameter type in action")
                        .at(entry.value.span)
                        .as_ansible(unexpected_type(&entry.value), task.span)
                        .label(format!("found {}", entry.value.describe())));
                }
            }
            return Ok(());
        }
        task.action.name = Str::new(key).at(entry.key.span);
        task.action.args = match value {
            Value::Null => Value::dict(Dict::new()),
            Value::Dict(entries) => Value::Dict(entries),
            Value::Str(text) => {
                self.free_args(key, &text, entry.value.span).map_err(|diag| diag.ansible_at(task.span))?
            }
            Value::List(items) if takes_free_form(key) => {
                Value::from(quorate_value::dict! {"_raw_params" => Value::List(items)})
            }
            Value::Bool(_) | Value::Int(_) | Value::Float(_) | Value::Big(_) if takes_free_form(key) => {
                let text = entry.value.as_scalar().map_or_default(|s| s.text().to_owned());
                Value::from(
                    quorate_value::dict! {"_raw_params" => Value::Str(Str::written(&text, entry.value.span))},
                )
            }
            _ => {
                return Err(Diag::error(
                    "E0141",
                    format!("unexpected parameter type in action: {}", entry.value.describe()),
                )
                .at(entry.value.span)
                .as_ansible(unexpected_type(&entry.value), task.span)
                .help(format!("write the arguments of `{key}` as a mapping")));
            }
        };
        Ok(())
    }

    /// Creates a task from the command line: a module, and its arguments as one value.
    pub fn adhoc(&self, module: &str, args: Value, span: Span) -> Loaded<Task> {
        let mut task = Task::plain("", module, Dict::new(), span);
        task.action.args = match args {
            Value::Str(text) if text.is_empty() => Value::dict(Dict::new()),
            Value::Str(text) => self.free_args(module, &text, span)?,
            other => other,
        };
        match self.env.resolve_action(module, &[]) {
            Some(resolved) => task.action.name = Str::new(&resolved).at(span),
            None => return Err(self.unknown_action(module, &[], span, span)),
        }
        Ok(task)
    }

    fn free_args(&self, module: &str, text: &Str, span: Span) -> Loaded<Value> {
        let raw = takes_free_form(module);
        if !raw && is_one_template(text) {
            // One variable with all arguments: `module: "{{ args }}"`.
            return Ok(Value::Str(text.clone()));
        }
        let args = kv::parse_kv(text, is_shell_like(module)).map_err(|e| {
            // The message contains the arguments.
            let shown = crate::secrets::value_at(span, text.to_string());
            let message = e.to_string().replace(text.as_str(), &shown);
            Diag::error("E0142", message.as_str())
                .at(span)
                .as_ansible(format!("Error loading tasks: {message}"), span)
                .help("quote the whole value, or write the arguments as a mapping")
        })?;
        crate::secrets::register_named(&args);
        Ok(Value::dict(args))
    }
}

/// A part of `text`, with the marks of `text`.
pub(super) fn with_marks(text: &Str, part: &str) -> Str {
    let out = Str::new(part).at(text.span());
    let out = if text.is_trusted() { out.trusted() } else { out };
    if text.is_secret() { out.secret() } else { out }
}

/// Splits a text into the module and the rest. Blanks inside a template do not separate them.
fn split_action(text: &str) -> (&str, &str) {
    let mut depth = 0usize;
    for (at, c) in text.char_indices() {
        let rest = &text[at..];
        if rest.starts_with("{{") {
            depth += 1;
        } else if rest.starts_with("}}") {
            depth = depth.saturating_sub(1);
        } else if c.is_whitespace() && depth == 0 {
            return (&text[..at], &text[at..]);
        }
    }
    (text, "")
}

/// Whether the text of a module is a command line, not a list of pairs.
fn is_shell_like(module: &str) -> bool {
    matches!(short_name(module), "command" | "shell" | "script" | "raw" | "win_command" | "win_shell")
}

/// `register` is a name, or a mapping of names to expressions.
fn check_register(register: &Value, span: Span) -> Loaded<()> {
    let invalid = |name: &Value| {
        let kind = if matches!(name, Value::Str(_)) {
            String::new()
        } else {
            format!(" of type '{}'", name.type_name())
        };
        let text = format!(
            "Invalid 'register' specified: Invalid variable name '{}'{kind}.",
            quorate_value::str_of(name)
        );
        Err(Diag::error("E0136", text)
            .help("Variable names must be strings starting with a letter or underscore character, and contain only letters, numbers and underscores.")
            .at(span))
    };
    let Value::Dict(projections) = register else {
        let is_name = register.as_str().is_some_and(|name| is_identifier(name) || name.contains("{{"));
        return if is_name { Ok(()) } else { invalid(register) };
    };
    for (name, expression) in projections.iter() {
        if !name.as_str().is_some_and(is_identifier) {
            return invalid(&name.to_value());
        }
        if !expression.as_text().is_some_and(|text| text.is_trusted() && !text.trim_start().starts_with("{{"))
        {
            return Err(Diag::error(
                "E0136",
                format!("`{}` in `register` must be an expression", name.json_text()),
            )
            .help("write it as text, without `{{ }}`: `_task.result.stdout`")
            .at(crate::playbook::span_of(expression, span)));
        }
    }
    Ok(())
}

/// All keys that a task can have, except for its module.
pub fn task_keys() -> Vec<&'static str> {
    let mut keys = TASK_KEYS.to_vec();
    keys.extend(InheritedKeyword::ALL.iter().map(|(_, name)| *name));
    keys
}

fn loop_control_of(node: &Node) -> Loaded<LoopControl> {
    const KEYS: [&str; 7] =
        ["loop_var", "index_var", "label", "pause", "extended", "extended_allitems", "break_when"];
    let mut control = LoopControl::default();
    let Some(mapping) = node.as_mapping() else {
        return Err(Diag::error("E0155", "the `loop_control` value must be specified as a dictionary and cannot be a variable itself (though it can contain variables)").at(node.span));
    };
    for (key, entry) in mapping.iter() {
        let value = entry.value.to_value();
        match key.as_str().unwrap_or_default() {
            "loop_var" => control.loop_var = value,
            "index_var" => control.index_var = Some(value),
            "label" => control.label = Some(value),
            "pause" => control.pause = Some(value),
            "extended" => control.extended = Some(value),
            "extended_allitems" => control.extended_allitems = Some(value),
            "break_when" => control.break_when = list_of(value),
            other => return Err(unknown_key(other, "a LoopControl", &entry.key, &KEYS)),
        }
    }
    Ok(control)
}

fn merge_args(task: &mut Task, node: &Node) -> Loaded<()> {
    match (node.to_value(), &mut task.action.args) {
        (Value::Null, _) => {}
        (Value::Dict(extra), Value::Dict(args)) => {
            let mut merged = (*extra).clone();
            merged.update(args);
            *args = Arc::new(merged);
        }
        (Value::Str(text), Value::Dict(args)) if text.is_template() => {
            Arc::make_mut(args).insert("_variable_params", Value::Str(text));
        }
        (Value::Dict(extra), Value::Str(text)) if text.is_template() => {
            let mut merged = (*extra).clone();
            merged.insert("_variable_params", Value::Str(text.clone()));
            task.action.args = Value::dict(merged);
        }
        _ => {
            return Err(Diag::error(
                "E0144",
                "Complex args must be a dictionary or variable string ('{{ var }}')",
            )
            .at(node.span)
            .label(format!("found {}", node.describe())));
        }
    }
    Ok(())
}
