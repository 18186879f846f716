//! Actions that run only on the controller: variables, messages, conditions, changes of the inventory.

use super::{ActionCall, ActionResult};
use crate::FailureCause;
use crate::task::{PlayEffect, RenderedInclude, TaskFailure};
use quorate_module::FailureKind;
use quorate_playbook::playbook::{Loader, is_identifier, number};
use quorate_playbook::settings::release::Change;
use quorate_template::Dialect;
use quorate_value::{BigInt, Dict, Key, Span, Str, Value, dict, str_of};
use quorate_vars::render;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Fails if a parameter is not one of `names`, with the message of ansible-core.
pub(super) fn check_parameters(call: &ActionCall<'_>, names: &[&str]) -> Result<(), TaskFailure> {
    let unknown: Vec<&str> = call
        .args
        .keys()
        .filter_map(|key| key.as_str())
        .filter(|key| !names.contains(key) && (*key != "_raw_params" || call.module == "group_by"))
        .collect();
    if unknown.is_empty() {
        return Ok(());
    }
    let (unknown, module) = (unknown.join(", "), call.module.as_str());
    Err(match module {
        "fail" | "set_stats" | "group_by" | "wait_for_connection" => {
            invalid(call, &format!("Invalid options for {module}: {unknown}"))
        }
        "include_vars" => task_failure(call, format!("{unknown} is not a valid option in include_vars")),
        _ => {
            let mut all: Vec<&str> = names.to_vec();
            all.sort_unstable();
            let mut all = all.join(", ");
            if module == "assert" {
                all = "fail_msg, quiet, success_msg, that (msg)".into();
            }
            let written = match super::written_name(call.step) {
                name if name.starts_with("ansible.builtin.") => {
                    format!("ansible_collections.ansible.builtin.plugins.action.{module}")
                }
                name => name,
            };
            let text = format!(
                "Unsupported parameters for ({written}) module: {unknown}. Supported parameters include: {all}."
            );
            invalid(call, &text).because(FailureKind::UnknownArgument)
        }
    })
}

/// Invalid arguments, with the message of ansible-core.
fn invalid(call: &ActionCall<'_>, message: &str) -> TaskFailure {
    task_failure(call, message.to_owned()).with_message(message)
}

/// An error that an action finds before it begins.
fn task_failure(call: &ActionCall<'_>, message: String) -> TaskFailure {
    TaskFailure::task(call.step, vec![(message, call.step.task.span)])
}

fn flag(call: &ActionCall<'_>, name: &str, otherwise: bool) -> Result<bool, TaskFailure> {
    match call.args.get(name) {
        None | Some(Value::Null) => Ok(otherwise),
        Some(value) => value.to_bool_loose().ok_or_else(|| {
            TaskFailure::action(format!(
                "argument '{name}' is of type {} and we were unable to convert to bool: The value '{}' is not a valid boolean.",
                value.type_name(),
                str_of(value)
            ))
        }),
    }
}

/// The value of `debug`'s `var`. Undefined parts become numbered markers, with a warning in `result`.
fn shown_expression(
    call: &ActionCall<'_>,
    text: &quorate_value::Str,
    result: &mut Dict,
) -> quorate_template::Result<Value> {
    if call.scope.dialect() != Dialect::Current && text.is_trusted() {
        let template = Str::written(&format!("{{{{ {} }}}}", text.as_str()), text.span());
        return match render::value(call.scope, &Value::Str(template)) {
            Err(error) if error.is_undefined() => Ok(Value::from("VARIABLE IS NOT DEFINED!")),
            other => other,
        };
    }
    let mut errors = Vec::new();
    let value = render::with_markers(call.scope, text, &mut |error| {
        let place = error.place().map(|place| place.origin).filter(|_| call.run.shared.options.ansible_mode);
        let text = error.to_string();
        let line = format!("error {} - {}", errors.len() + 1, text.rsplit(": ").next().unwrap_or_default());
        errors.push(format!("\n{line}{}", place.map_or_default(quorate_report::origin_below)));
        Value::from(format!("<< {line} >>"))
    });
    if !errors.is_empty() {
        let plural = if errors.len() == 1 { "" } else { "s" };
        let warning = format!("Encountered {} template error{plural}.{}", errors.len(), errors.concat());
        result.insert("warnings", Value::list([Value::from(warning)]));
    }
    value
}

pub(super) fn debug(call: &ActionCall<'_>) -> ActionResult {
    check_parameters(call, &["msg", "var", "verbosity"])?;
    if call.args.contains_key("msg") && call.args.contains_key("var") {
        return Err(invalid(call, "parameters are mutually exclusive: msg|var"));
    }
    let mut verbosity = 0;
    if let Some(value) = call.args.get("verbosity").filter(|value| !value.is_null()) {
        let converted = quorate_module::args::convert(
            quorate_module::spec::ParamType::Int,
            value,
            quorate_module::args::CheckedOn::Controller,
        );
        match converted {
            Ok(value) => verbosity = number(&value).unwrap_or(0.0) as i64,
            Err(why) => {
                let message = format!(
                    "argument 'verbosity' is of type {} and we were unable to convert to int: {why}",
                    value.type_name()
                );
                return Err(TaskFailure::task(call.step, vec![(message.clone(), call.step.task.span)])
                    .with_message(&message));
            }
        }
    }
    if verbosity > i64::from(call.run.shared.options.verbosity) {
        return Ok((
            dict! {"skipped" => true, "skipped_reason" => "Verbosity threshold not met.", "changed" => false, "failed" => false, "_ansible_verbose_always" => false},
            Vec::new(),
        ));
    }
    let mut result = dict! {"changed" => false};
    if let Some(var) =
        call.args.get("var").filter(|v| !matches!(v, Value::Str(_) | Value::Null | Value::Omit))
    {
        let message = format!(
            "argument 'var' is of type {} and we were unable to convert to _check_type_str_no_conversion: '{}' is not a string and conversion is not allowed",
            var.type_name(),
            str_of(var)
        );
        return Err(
            TaskFailure::task(call.step, vec![(message.clone(), call.step.task.span)]).with_message(&message)
        );
    }
    // `var: "{{ omit }}"` counts as not set
    let var = call.args.get("var").filter(|var| {
        !(matches!(var, Value::Str(text) if text.is_template())
            && matches!(render::value(call.scope, var), Ok(Value::Omit)))
    });
    match (var, call.args.get("msg")) {
        (Some(var), _) => {
            // in `var: "{{ item }}"`, the template renders to the name of a variable
            let var = match var {
                Value::Str(text) if text.is_template() => &render::value(call.scope, var).map_err(|e| {
                    TaskFailure::task(call.step, vec![(e.to_string(), text.span())]).because(&e)
                })?,
                other => other,
            };
            let name = str_of(var);
            let value = match var {
                Value::Str(text) => shown_expression(call, text, &mut result),
                other => render::value(call.scope, other),
            };
            let value = match value {
                Ok(Value::Omit) => {
                    let warning = "The result of the `var` expression could not be omitted; a placeholder was used instead.";
                    result.insert("warnings", Value::list([Value::from(warning)]));
                    Value::from("<<Omit>>")
                }
                Ok(value) => value,
                Err(error) => {
                    return Err(TaskFailure::task(call.step, vec![(error.to_string(), call.step.task.span)]));
                }
            };
            value
                .check_size()
                .map_err(|why| TaskFailure::task(call.step, vec![(why.to_string(), call.step.task.span)]))?;
            let shown = if let Value::List(_) | Value::Dict(_) = var {
                format!("<class '{}'>", var.type_name())
            } else {
                name
            };
            result.insert(shown, value);
        }
        (None, Some(message)) => {
            call.run.summary.add(call.scope, message);
            result.insert("msg", message.clone());
        }
        (None, None) => {
            result.insert("msg", "Hello world!");
        }
    }
    result.insert("_ansible_verbose_always", true);
    Ok((result, Vec::new()))
}

pub(super) fn fail(call: &ActionCall<'_>) -> ActionResult {
    check_parameters(call, &["msg"])?;
    let message =
        call.args.get("msg").cloned().unwrap_or_else(|| Value::from("Failed as requested from task"));
    let mut failure = TaskFailure::action(str_of(&message));
    failure.links = vec![(format!("Task failed: Action failed: {}", str_of(&message)), call.step.task.span)];
    failure.result.insert("msg", message);
    Err(failure)
}

pub(super) async fn assert(call: &ActionCall<'_>) -> ActionResult {
    check_parameters(call, &["fail_msg", "msg", "quiet", "success_msg", "that"])?;
    let Some(that) = call.args.get("that") else {
        let failure = invalid(call, "missing required arguments: that");
        return Err(failure.because(FailureKind::MissingArgument));
    };
    // `that: "{{ conditions }}"`: the template renders to a list of conditions
    let that = match that {
        Value::Str(text)
            if text.is_template() && text.trim().starts_with("{{") && text.trim().ends_with("}}") =>
        {
            render::value(call.scope, that)
                .map_err(|e| TaskFailure::task(call.step, vec![(e.to_string(), text.span())]).because(&e))?
        }
        other => other.clone(),
    };
    let conditions = match that {
        Value::List(items) => items.to_vec(),
        other => vec![other],
    };
    for name in ["fail_msg", "msg", "success_msg"] {
        let Some(value) = call.args.get(name) else { continue };
        if !matches!(value, Value::Str(_) | Value::List(_) | Value::Null) {
            let name = if name == "msg" { "fail_msg" } else { name };
            return Err(invalid(
                call,
                &format!(
                    "argument '{name}' is of type {} and we were unable to convert to str_or_list_of_str: a string or list of strings is required",
                    value.type_name()
                ),
            ));
        }
    }
    let quiet = flag(call, "quiet", false)?;
    let message = |names: [&str; 2], otherwise: &str| {
        names
            .iter()
            .find_map(|name| call.args.get(name))
            .filter(|v| !v.is_null())
            .cloned()
            .unwrap_or_else(|| Value::from(otherwise))
    };
    for condition in &conditions {
        let (met, evaluated) = match render::condition(call.scope, condition) {
            Ok(met) => (met, Value::Bool(met)),
            Err(error) => {
                let span = quorate_playbook::playbook::span_of(condition, call.step.task.span);
                return Err(TaskFailure::task(call.step, vec![(error.to_string(), span)]).because(&error));
            }
        };
        if !met {
            let mut msg = message(["fail_msg", "msg"], "Assertion failed");
            if call.scope.lookup("quorate_advice").and_then(|it| it.to_bool_loose()) == Some(true) {
                msg = Value::from(call.run.supervisor.advised(call, &str_of(&msg)).await);
            }
            let mut result = dict! {
                "changed" => false, "failed" => true, "evaluated_to" => evaluated, "assertion" => condition.clone(),
                "msg" => msg,
            };
            if !quiet {
                result.insert("_ansible_verbose_always", true);
            }
            let text = result.get("msg").map_or_default(str_of);
            let links = vec![(format!("Task failed: Action failed: {text}"), call.step.task.span)];
            return Err(TaskFailure { result, links, ..TaskFailure::default() });
        }
    }
    let mut result =
        dict! {"changed" => false, "msg" => message(["success_msg", "success_msg"], "All assertions passed")};
    if !quiet {
        result.insert("_ansible_verbose_always", true);
    }
    Ok((result, Vec::new()))
}

pub(super) fn set_fact(call: &ActionCall<'_>) -> ActionResult {
    super::stored_results::refuse_new_random_values(call)?;
    let mut vars = call.args.clone();
    let cacheable = vars.remove("cacheable").and_then(|v| v.to_bool_loose()).unwrap_or(false);
    // ansible-core accepts free text without any variables, and ignores it
    if vars.remove("_raw_params").is_none() && vars.is_empty() {
        return Err(invalid(
            call,
            "No key/value pairs provided, at least one is required for this action to succeed",
        ));
    }
    for key in vars.keys() {
        match key {
            Key::Str(name) if is_identifier(name) => {}
            other => {
                let kind = match other {
                    Key::Str(_) => String::new(),
                    other => format!(" of type '{}'", other.to_value().type_name()),
                };
                let text = format!("Invalid variable name '{}'{kind}.", other.json_text());
                return Err(TaskFailure::task(call.step, vec![(text, call.step.task.span)]));
            }
        }
    }
    if call.scope.is_concerned(Change::BooleanFacts) && !call.run.shared.settings.jinja2_native {
        let converted = |value: &Value| {
            let word = value.as_str().filter(|text| text.len() <= 5)?.to_lowercase();
            let flag = matches!(word.as_str(), "true" | "yes");
            let is_word = flag || matches!(word.as_str(), "false" | "no");
            (is_word && call.scope.meets(Change::BooleanFacts, call.step.task.span))
                .then_some(Value::Bool(flag))
        };
        vars = vars
            .iter()
            .map(|(key, value)| (key.clone(), converted(value).unwrap_or_else(|| value.clone())))
            .collect();
    }
    call.scope.add_variants_of_facts(&call.step.task.action.args, &vars);
    if call.no_log {
        quorate_playbook::secrets::register_facts(&vars);
    }
    let host = facts_host(call);
    warn_about_reserved_names(call, &vars);
    let result =
        dict! {"changed" => false, "ansible_facts" => vars.clone(), "_ansible_facts_cacheable" => cacheable};
    Ok((result, vec![PlayEffect::Set { host, vars, cacheable }]))
}

/// Warns about variables whose names are reserved for keywords or functions.
fn warn_about_reserved_names(call: &ActionCall<'_>, vars: &Dict) {
    for (key, value) in vars {
        let Some(name) = key.as_str().filter(|name| quorate_playbook::playbook::is_reserved(name)) else {
            continue;
        };
        let span = match value {
            Value::Str(text) if text.span().is_known() => text.span(),
            _ => call.step.task.span,
        };
        let origin = quorate_report::origin_below(span);
        let text = format!("Found variable using reserved name '{name}'.{origin}");
        call.run.emit(quorate_report::Event::Warning(text));
    }
}

/// The host whose variables change: with `delegate_facts`, the one to which the task is delegated.
pub(super) fn facts_host(call: &ActionCall<'_>) -> std::sync::Arc<str> {
    let delegates = call
        .step
        .keywords
        .get(quorate_playbook::playbook::InheritedKeyword::DelegateFacts)
        .is_some_and(|v| render::flag(call.scope, v).unwrap_or(false));
    match call.delegated {
        Some(name) if delegates => std::sync::Arc::from(name),
        _ => call.host.clone(),
    }
}

pub(super) fn include_vars(call: &ActionCall<'_>) -> ActionResult {
    check_parameters(
        call,
        &[
            "depth",
            "dir",
            "extensions",
            "file",
            "files_matching",
            "hash_behaviour",
            "ignore_files",
            "ignore_unknown_extensions",
            "name",
        ],
    )?;
    let has = |names: &[&str]| names.iter().any(|name| call.args.contains_key(name));
    if has(&["dir", "depth", "files_matching", "ignore_files", "extensions", "ignore_unknown_extensions"])
        && has(&["file", "_raw_params"])
    {
        return Err(task_failure(
            call,
            "You are mixing file only and dir only arguments, these are incompatible".into(),
        ));
    }
    let loader = call.run.shared.loader();
    let text = |name: &str| call.args.get(name).filter(|v| !v.is_null()).map(str_of);
    let mut files = Vec::new();
    if let Some(dir) = text("dir") {
        let role_dir = call.scope.context.role.as_ref().map(|role| role.role.path.clone());
        let dir = if Path::new(&dir).is_absolute() {
            PathBuf::from(&dir)
        } else {
            // search order: `vars/` in the role, the role, the folder of the task, the folder of the playbook
            let mut candidates = Vec::new();
            if let Some(role) = &role_dir {
                candidates.push(role.join("vars").join(&dir));
                candidates.push(role.join(&dir));
            }
            candidates.push(call.step.dir().join(&dir));
            candidates.push(call.run.shared.options.playbook_dir.join(&dir));
            let first = candidates[0].clone();
            candidates.into_iter().find(|path| path.is_dir()).unwrap_or(first)
        };
        if !dir.is_dir() {
            let message = if dir.exists() {
                format!("{} is not a directory", dir.display())
            } else {
                format!("{} directory does not exist", dir.display())
            };
            return Err(include_vars_failure(call, &[], message));
        }
        let depth = call.args.get("depth").and_then(number).unwrap_or(0.0) as usize;
        let words = |name: &str, otherwise: &[&str]| -> Vec<String> {
            match call.args.get(name) {
                Some(Value::List(items)) => items.iter().map(str_of).collect(),
                Some(Value::Null) | None => otherwise.iter().map(|s| (*s).to_owned()).collect(),
                Some(other) => {
                    str_of(other).split([',', ' ']).filter(|w| !w.is_empty()).map(str::to_owned).collect()
                }
            }
        };
        let pattern = |text: &str| {
            quorate_inventory::regex(text)
                .map_err(|e| TaskFailure::action(format!("`{text}` is not a valid regular expression: {e}")))
        };
        let matching = text("files_matching").map(|t| pattern(&t)).transpose()?;
        let ignored = words("ignore_files", &[]).iter().map(|t| pattern(t)).collect::<Result<Vec<_>, _>>()?;
        let extensions = words("extensions", &["json", "yaml", "yml"]);
        let lenient = flag(call, "ignore_unknown_extensions", false)?;
        for path in walk(&dir, if depth == 0 { usize::MAX } else { depth }) {
            let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
            if ignored
                .iter()
                .any(|re| re.is_match(&format!("{name}$").trim_end_matches('$').to_owned()).unwrap_or(false))
            {
                continue;
            }
            if matching.as_ref().is_some_and(|re| !re.is_match(&name).unwrap_or(false)) {
                continue;
            }
            let extension = path.extension().unwrap_or_default().to_string_lossy().into_owned();
            if !extensions.contains(&extension) {
                if lenient || matching.is_some() {
                    continue;
                }
                return Err(include_vars_failure(
                    call,
                    &files,
                    format!("{} does not have a valid extension: {}", path.display(), extensions.join(", ")),
                ));
            }
            files.push(path);
        }
    } else {
        let Some(name) = text("file").or_else(|| text("_raw_params")) else {
            return Err(include_vars_failure(call, &[], "Could not find file".into()));
        };
        match render::find_file(call.scope, "vars", name.trim()) {
            Ok(path) => files.push(path),
            Err(searched) => {
                let message = render::not_found(name.trim(), &searched);
                return Err(include_vars_failure(call, &[], message).because(FailureCause::NoFile));
            }
        }
    }
    let mut vars = Dict::new();
    // the files of one task replace each other's mappings, whatever `hash_behaviour` is
    for path in &files {
        let entries = read_vars(loader, path)?;
        vars.update(&entries);
    }
    if let Some(name) = text("name") {
        vars = dict! {&name => vars};
    }
    if let Some(bad) = vars.keys().find(|key| !key.as_str().is_some_and(is_identifier)) {
        return Err(TaskFailure::action(format!(
            "Invalid variable name in included file: {}",
            bad.json_text()
        )));
    }
    if text("hash_behaviour").as_deref() == Some("merge") {
        let mut merged = Dict::new();
        for (key, value) in &vars {
            let existing = key.as_str().and_then(|name| {
                let expression = Value::Str(Str::written(&format!("{{{{ {name} }}}}"), Span::default()));
                render::value(call.scope, &expression).ok()
            });
            match (existing, value) {
                (Some(Value::Dict(old)), Value::Dict(new)) => {
                    let mut both = Arc::unwrap_or_clone(old);
                    quorate_inventory::combine_into(&mut both, new, quorate_inventory::HashBehaviour::Merge);
                    merged.insert(key.clone(), Value::dict(both));
                }
                _ => drop(merged.insert(key.clone(), value.clone())),
            }
        }
        vars = merged;
    }
    if call.no_log {
        quorate_playbook::secrets::register_facts(&vars);
    }
    warn_about_reserved_names(call, &vars);
    let listed: Value = files
        .iter()
        .map(|f| std::path::absolute(f).unwrap_or_else(|_| f.clone()).display().to_string())
        .collect();
    let mut result =
        dict! {"changed" => false, "ansible_facts" => vars.clone(), "ansible_included_var_files" => listed};
    // the whole result is hidden if one of the files is encrypted
    let is_encrypted = |path: &PathBuf| {
        use std::io::Read as _;
        let mut head = [0u8; 14];
        std::fs::File::open(path).and_then(|mut file| file.read_exact(&mut head)).is_ok()
            && &head == b"$ANSIBLE_VAULT"
    };
    if files.iter().any(is_encrypted) {
        result.insert("_ansible_no_log", true);
    }
    Ok((result, vec![PlayEffect::Include { host: facts_host(call), vars }]))
}

/// A failure of `include_vars`, which has its text in `message` instead of `msg`.
fn include_vars_failure(call: &ActionCall<'_>, files: &[PathBuf], message: String) -> TaskFailure {
    let listed: Value = files.iter().map(|f| f.display().to_string()).collect();
    let mut facts = Dict::new();
    if let Some(name) = call.args.get("name").and_then(Value::as_str) {
        facts.insert(name, Dict::new());
    }
    TaskFailure {
        result: dict! {"ansible_facts" => facts, "ansible_included_var_files" => listed, "changed" => false, "failed" => true, "message" => message},
        links: vec![("Task failed: Action failed: Unknown error.".into(), call.step.task.span)],
        ..TaskFailure::default()
    }
}

/// The variables of a file.
fn read_vars(loader: &Loader, path: &Path) -> Result<Dict, TaskFailure> {
    loader.vars_file(path).map_err(|diag| TaskFailure::action(diag.one_line()))
}

/// The files in a folder and, up to `depth`, in its subfolders, sorted.
fn walk(dir: &Path, depth: usize) -> Vec<PathBuf> {
    let mut entries: Vec<PathBuf> =
        std::fs::read_dir(dir).into_iter().flatten().filter_map(Result::ok).map(|e| e.path()).collect();
    entries.sort();
    let (dirs, mut files): (Vec<_>, Vec<_>) = entries.into_iter().partition(|path| path.is_dir());
    if depth > 1 {
        files.extend(dirs.iter().flat_map(|dir| walk(dir, depth - 1)));
    }
    files
}

fn words(value: &Value) -> Vec<String> {
    match value {
        Value::List(items) => items.iter().map(str_of).collect(),
        Value::Null => Vec::new(),
        other => str_of(other).split(',').map(|w| w.trim().to_owned()).filter(|w| !w.is_empty()).collect(),
    }
}

pub(super) fn add_host(call: &ActionCall<'_>) -> ActionResult {
    let Some(name) = ["name", "hostname", "host"]
        .iter()
        .find_map(|key| call.args.get(key))
        .map(str_of)
        .filter(|n| !n.is_empty())
    else {
        return Err(invalid(call, "name, host or hostname needs to be provided"));
    };
    let groups: Vec<String> =
        ["groupname", "groups", "group"].iter().find_map(|key| call.args.get(key)).map_or_default(words);
    const OWN: [&str; 7] = ["name", "hostname", "host", "groupname", "groups", "group", "_raw_params"];
    let mut vars: Dict = call
        .args
        .iter()
        .filter(|(k, _)| !k.as_str().is_some_and(|k| OWN.contains(&k)))
        .map(|(k, v)| (k.clone(), v.clone()))
        .collect();
    // the name can have a port, as in `host:2222`; an IPv6 address cannot
    let (host, port) = match name.rsplit_once(':') {
        Some((host, port)) if !host.contains(':') && port.parse::<u16>().is_ok() => {
            (host.to_owned(), port.parse::<u16>().ok().map(u32::from))
        }
        _ => (name.clone(), None),
    };
    if let Some(port) = port {
        vars.insert("ansible_ssh_port", port);
    }
    let shown: Vec<Value> = groups.iter().map(Value::from).collect();
    let changed = {
        let inventory = call.run.shared.inventory();
        match inventory.host_id(&host) {
            None => true,
            Some(id) => {
                let current = inventory.host_vars(id).unwrap_or_default();
                let member = |name: &String| {
                    inventory.group_id(name).is_some_and(|group| inventory.is_within(id, group))
                };
                inventory.host(id).is_implicit()
                    || !groups.iter().all(member)
                    || vars.iter().any(|(key, value)| current.get_key(key) != Some(value))
            }
        }
    };
    let result = dict! {
        "changed" => changed,
        "add_host" => dict! {"host_name" => &host, "groups" => Value::list(shown), "host_vars" => vars.clone()},
    };
    Ok((result, vec![PlayEffect::AddHost { name: host, groups, vars }]))
}

pub(super) fn group_by(call: &ActionCall<'_>) -> ActionResult {
    check_parameters(call, &["key", "parents"])?;
    let Some(key) = call.args.get("key").map(str_of) else {
        return Err(TaskFailure::action("the 'key' param is required when using group_by"));
    };
    let clean = |name: &str| name.replace(' ', "-");
    let parents: Vec<String> =
        call.args.get("parents").map_or_else(|| vec!["all".into()], words).iter().map(|n| clean(n)).collect();
    let group = clean(&key);
    let inventory = call.run.shared.inventory();
    let is_there =
        inventory.host_id(call.host).is_some_and(|host| inventory.is_grouped(host, &group, &parents));
    let result = dict! {
        "changed" => !is_there, "add_group" => &group, "parent_groups" => parents.iter().map(Value::from).collect::<Value>(),
    };
    Ok((result, vec![PlayEffect::GroupBy { host: call.host.clone(), group, parents }]))
}

pub(super) fn set_stats(call: &ActionCall<'_>) -> ActionResult {
    check_parameters(call, &["aggregate", "data", "per_host"])?;
    let data = match call.args.get("data") {
        Some(Value::Dict(data)) => (**data).clone(),
        _ => return Err(TaskFailure::action("The 'data' option needs to be a dictionary/hash")),
    };
    // as in ansible-core, a value that is not a boolean counts as false
    let flag_or_false = |name: &str, otherwise: bool| flag(call, name, otherwise).unwrap_or(false);
    let (per_host, aggregate) = (flag_or_false("per_host", false), flag_or_false("aggregate", true));
    if let Some(bad) = data.keys().find(|key| !key.as_str().is_some_and(is_identifier)) {
        let message = format!("Invalid variable name '{}'.", bad.json_text());
        return Err(TaskFailure::task(call.step, vec![(message, call.step.task.span)]));
    }
    let stats = dict! {"data" => data.clone(), "per_host" => per_host, "aggregate" => aggregate};
    Ok((
        dict! {"changed" => false, "ansible_stats" => stats},
        vec![PlayEffect::Stats { data, per_host, aggregate }],
    ))
}

/// `pause`: waits for a number of seconds or minutes, or until the user presses enter.
pub(super) async fn pause(call: &ActionCall<'_>) -> ActionResult {
    check_parameters(call, &["echo", "minutes", "prompt", "seconds"])?;
    if call.args.contains_key("minutes") && call.args.contains_key("seconds") {
        return Err(invalid(call, "parameters are mutually exclusive: minutes|seconds"));
    }
    let amount = |name: &str| -> Result<Option<f64>, TaskFailure> {
        match call.args.get(name) {
            None | Some(Value::Null) => Ok(None),
            Some(value) => number(value).map(Some).ok_or_else(|| {
                let message = format!(
                    "argument '{name}' is of type {} and we were unable to convert to int: invalid literal for int() with base 10: {}",
                    value.type_name(),
                    quorate_value::repr(value)
                );
                TaskFailure::task(call.step, vec![(message.clone(), call.step.task.span)]).with_message(&message)
            }),
        }
    };
    let (minutes, seconds) = (amount("minutes")?, amount("seconds")?);
    let wait = minutes.map(|m| m * 60.0).or(seconds).map(|s| s.max(1.0));
    let prompt = call.args.get("prompt").filter(|v| !v.is_null()).map(str_of);
    let echo = flag(call, "echo", true)?;
    let started = Instant::now();
    let clock = || quorate_system::clock::datetime(&quorate_system::clock::now());
    let start = clock();
    let mut input = Str::default();
    if let Some(wait) = wait {
        let exact = call.args.get("minutes").map(|minutes| (minutes, 60_u32));
        let exact = exact.or_else(|| Some((call.args.get("seconds")?, 1)));
        // for large numbers, show the digits as written, since a float would round them
        let exact = exact.and_then(|(text, unit)| Some(str_of(text).trim().parse::<BigInt>().ok()? * unit));
        let shown =
            exact.filter(|_| wait > 1e15).map_or_else(|| format!("{:.0}", wait.trunc()), |it| it.to_string());
        let text = prompt.as_ref().map_or_else(
            || format!("Pausing for {shown} seconds"),
            |_| format!("Pausing for {shown} seconds\n(ctrl+C then 'C' = continue early, ctrl+C then 'A' = abort)\r"),
        );
        (call.emit)(quorate_report::Event::Paused { text, asks: false });
        let mut left = quorate_system::clock::whole_pause(wait)
            .map_err(|why| TaskFailure::task(call.step, vec![(why.to_string(), Span::default())]))?;
        while !left.is_zero() && !call.run.is_interrupted() {
            let interval = left.min(Duration::from_millis(200));
            tokio::time::sleep(interval).await;
            left -= interval;
        }
    } else {
        use std::io::IsTerminal as _;
        let text = format!(
            "[{}]\n{}:",
            call.step.title(),
            prompt.as_deref().unwrap_or("Press enter to continue, Ctrl+C to interrupt")
        );
        let asks = std::io::stdin().is_terminal();
        let run = call.run.clone();
        let ask = move || run.emit(quorate_report::Event::Paused { text, asks });
        if asks {
            let line = tokio::task::spawn_blocking(move || quorate_report::ask::answer(echo, ask)).await;
            input = Str::from(line.ok().and_then(Result::ok).unwrap_or_default());
            if !echo {
                quorate_playbook::secrets::register_password(&input);
                input = input.secret();
            }
        } else {
            ask();
            call.run.emit(quorate_report::Event::Warning(
                "Not waiting for response to prompt as stdin is not interactive".into(),
            ));
        }
    }
    let elapsed = started.elapsed();
    let (delta, unit) = if minutes.is_some() {
        (elapsed.as_secs_f64() / 60.0, "minutes")
    } else {
        (elapsed.as_secs_f64(), "seconds")
    };
    let result = dict! {
        "changed" => false, "delta" => elapsed.as_secs(), "echo" => echo, "rc" => 0i64, "stderr" => "",
        "start" => &start, "stop" => clock(), "user_input" => input,
        "stdout" => format!("Paused for {} {unit}", (delta * 100.0).round() / 100.0),
    };
    Ok((result, Vec::new()))
}

/// `include_tasks`, `include_role`: checks the arguments. The tasks are loaded later, when all hosts have reached the
/// include.
pub(super) fn expand(call: &ActionCall<'_>) -> ActionResult {
    let mut args = call.args.clone();
    if call.module == "include_tasks" {
        if let Some(file) = args.remove("file") {
            args.insert("_raw_params", file);
        }
        if args.get("_raw_params").is_none_or(|v| v.is_null() || str_of(v).trim().is_empty()) {
            return Err(TaskFailure::action("No file specified for ansible.builtin.include_tasks"));
        }
        let include = str_of(args.get("_raw_params").expect("just looked"));
        // `apply` is still unrendered here: its keywords are rendered for each included task
        let mut rest = args.clone();
        rest.remove("_raw_params");
        let result = dict! {"changed" => false, "include" => include.trim(), "include_args" => rest};
        let expand = RenderedInclude { args, locals: Dict::new(), label: None };
        return Ok((result, vec![PlayEffect::Expand(Box::new(expand))]));
    }
    if !args.contains_key("name")
        && let Some(role) = args.remove("role")
    {
        args.insert("name", role);
    }
    let Some(name) = args.get("name").map(str_of).filter(|n| !n.is_empty()) else {
        return Err(TaskFailure::action("'name' is a required field for include_role."));
    };
    args.insert("name", name);
    let result = dict! {"changed" => false, "include_variables" => args.clone()};
    let expand = RenderedInclude { args, locals: Dict::new(), label: None };
    Ok((result, vec![PlayEffect::Expand(Box::new(expand))]))
}

/// Checks the variables of the host against a role's argument specification.
pub(super) fn validate_argument_spec(call: &ActionCall<'_>) -> ActionResult {
    let Some(Value::Dict(spec)) = call.args.get("argument_spec") else {
        return Err(TaskFailure::action("\"argument_spec\" arg is required in args: {}"));
    };
    let context = call.args.get("validate_args_context").cloned().unwrap_or_else(|| Value::dict(Dict::new()));
    let mut given = Dict::new();
    for key in spec.keys() {
        let name = key.json_text();
        if let Some(raw) = call.scope.locals.get(&name).cloned().or_else(|| call.scope.lookup(&name)) {
            let value = render::value(call.scope, &raw).map_err(|e| {
                let text = format!("Error while resolving value for '{name}': {e}");
                TaskFailure::task(call.step, vec![(text, call.step.task.span)]).because(&e)
            })?;
            given.insert(name.as_ref(), value);
        }
    }
    if let Some(Value::Dict(provided)) = call.args.get("provided_arguments") {
        given.update(provided);
    }
    match crate::argspec::validate(spec, &given) {
        Ok(()) => Ok((
            dict! {"changed" => false, "msg" => "The arg spec validation passed", "validate_args_context" => context},
            Vec::new(),
        )),
        Err(errors) => {
            let message = format!("Validation of arguments failed:\n{}", errors.join("\n"));
            let result = dict! {
                "changed" => false, "failed" => true, "msg" => message, "argument_spec_data" => Value::Dict(spec.clone()),
                "argument_errors" => errors.iter().map(Value::from).collect::<Value>(), "validate_args_context" => context,
            };
            Err(TaskFailure { result, links: Vec::new(), ..TaskFailure::default() })
        }
    }
}
