//! Checks the arguments of a task by the module's parameter table, exactly as ansible-core does, with its messages.
//!
//! In: a [`Spec`] and the arguments of a task, templates already rendered. Out: [`Args`] with aliases resolved, types
//! converted and defaults filled in; or the first error, in ansible-core's words, with the nearest valid name as a
//! hint.
//!
//! **Invariant:** the controller and the host call the same function; only the host expands `~` and `$VAR` in paths.

mod convert;
mod typed;

pub use convert::{CheckedOn, convert, expand_vars, parse_kv, size};
pub use typed::Args;

use crate::FailureKind;
use crate::spec::{ConstValue, Param, ParamRules, ParamType, Spec};
use quorate_value::{Dict, Key, Value, str_of};
use std::collections::BTreeSet;

/// The result of [`check`].
#[derive(Debug, Default)]
pub struct CheckedArgs {
    /// The arguments as the module gets them; complete only if [`CheckedArgs::error`] is `None`.
    pub args: Dict,
    /// The first error.
    pub error: Option<ArgumentError>,
    /// Values that must never be shown.
    pub secrets: BTreeSet<String>,
    /// Names of top-level parameters that only the controller sets.
    pub hidden: BTreeSet<&'static str>,
    /// Names of top-level parameters whose values must never be shown.
    pub secret_names: BTreeSet<String>,
    /// Entries for the result's `deprecations`.
    pub deprecations: Vec<Value>,
    /// Entries for the result's `warnings`.
    pub warnings: Vec<String>,
}

/// An error in the arguments.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ArgumentError {
    /// ansible-core's message.
    pub msg: String,
    /// The kind of error, for those that have an error code.
    pub kind: Option<FailureKind>,
    /// A suggestion with the nearest valid name or choice, if a name or choice is unknown.
    pub hint: Option<String>,
}

/// Checks the arguments of a task. `called` is the module's name as shown in messages.
pub fn check(spec: &Spec, called: &str, given: &Dict, place: CheckedOn<'_>) -> CheckedArgs {
    let mut checked = CheckedArgs { args: given.clone(), ..CheckedArgs::default() };
    let params: Vec<Param> = spec.all_params().copied().collect();
    checked.hidden = params
        .iter()
        .filter(|param| param.hidden || (param.newer && !given.contains_key(param.name)))
        .map(|param| param.name)
        .collect();
    let mut checker = Checker { out: &mut checked, place, errors: Vec::new(), unsupported: Vec::new() };
    let mut args = std::mem::take(&mut checker.out.args);
    checker.check_level(&params, &spec.rules, &mut args, &[]);
    let Checker { mut errors, unsupported, .. } = checker;
    if let Some((names, supported, hint)) = unsupported.into_iter().next()
        && !spec.any_params
    {
        let msg = format!(
            "Unsupported parameters for ({called}) module: {}. Supported parameters include: {supported}.",
            names.join(", "),
        );
        errors.push(ArgumentError { msg, kind: Some(FailureKind::UnknownArgument), hint });
    }
    checked.args = args;
    checked.error = errors.into_iter().next();
    checked
}

/// Makes relative paths in the arguments absolute, relative to `directory`.
pub fn make_paths_absolute(spec: &Spec, args: &mut Dict, directory: &std::path::Path) {
    let absolute = |value: &Value| match value {
        Value::Str(text) if !text.is_empty() && !text.starts_with(['/', '~', '$']) => {
            convert::derived(text, directory.join(text.as_str()).to_string_lossy().into_owned())
        }
        other => other.clone(),
    };
    // names of programs are searched in `PATH`, so they stay as they are
    let is_program = |param: &&Param| param.name.ends_with("executable") || param.name.ends_with("_command");
    for param in spec.all_params().filter(|param| !is_program(param)) {
        for name in std::iter::once(&param.name).chain(param.aliases) {
            let Some(value) = args.get(name) else { continue };
            let value = match (param.kind, param.elements, value) {
                (ParamType::Path, _, value) => absolute(value),
                (_, Some(ParamType::Path), Value::List(items)) => {
                    Value::list(items.iter().map(absolute).collect::<Vec<_>>())
                }
                (_, Some(ParamType::Path), Value::Str(text)) => Value::list(
                    text.split(',')
                        .map(|part| absolute(&convert::derived(text, part.trim())))
                        .collect::<Vec<_>>(),
                ),
                _ => continue,
            };
            args.insert(*name, value);
        }
    }
}

/// Unsupported names, the supported names as text, and a hint.
type Unsupported = (Vec<String>, String, Option<String>);

struct Checker<'a> {
    out: &'a mut CheckedArgs,
    place: CheckedOn<'a>,
    errors: Vec<ArgumentError>,
    unsupported: Vec<Unsupported>,
}

impl Checker<'_> {
    /// Adds an error; `inside` is the path of option names to the mapping that has it.
    fn add_error(&mut self, msg: String, inside: &[&str]) {
        let msg = if inside.is_empty() { msg } else { format!("{msg} found in {}", inside.join(" -> ")) };
        self.errors.push(ArgumentError { msg, kind: None, hint: None });
    }

    fn add_error_of_kind(&mut self, kind: FailureKind, msg: String, inside: &[&str]) {
        self.add_error(msg, inside);
        if let Some(error) = self.errors.last_mut() {
            error.kind = Some(kind);
        }
    }

    /// Checks one level of parameters: those of the module, or the options of one of them.
    fn check_level(&mut self, params: &[Param], rules: &ParamRules, args: &mut Dict, inside: &[&str]) {
        self.resolve_aliases(params, args);
        for param in params.iter().filter(|p| !p.env.is_empty()) {
            if !args.contains_key(param.name)
                && let Some(value) = param.env.iter().find_map(|name| self.place.var(name))
            {
                args.insert(param.name, value);
            }
        }
        self.collect_secrets(params, args, inside);
        self.check_names(params, args, inside);
        if let Some(group) = broken_groups(rules.mutually_exclusive, |group| count_present(group, args) > 1) {
            self.add_error(format!("parameters are mutually exclusive: {group}"), inside);
        }
        for param in params {
            if param.default != ConstValue::None && !args.contains_key(param.name) {
                args.insert(param.name, lit(param.default));
            }
        }
        let missing: Vec<_> =
            params.iter().filter(|p| p.required && !args.contains_key(p.name)).map(|p| p.name).collect();
        if !missing.is_empty() {
            let mut missing = missing;
            missing.sort_unstable();
            let msg = format!("missing required arguments: {}", missing.join(", "));
            self.add_error_of_kind(FailureKind::MissingArgument, msg, inside);
        }
        for param in params {
            self.convert_value(param, args, inside);
        }
        for param in params.iter().filter(|p| !p.choices.is_empty()) {
            self.check_choices(param, args, inside);
        }
        for param in params.iter().filter(|p| p.operand) {
            self.check_operand(param, args, inside);
        }
        self.check_rules(rules, args, inside);
        for param in params {
            if !args.contains_key(param.name) {
                args.insert(param.name, Value::Null);
            }
        }
        for param in params.iter().filter(|p| !p.options.is_empty()) {
            self.check_options(param, args, inside);
        }
    }

    fn resolve_aliases(&mut self, params: &[Param], args: &mut Dict) {
        for param in params {
            let mut last: Option<&str> = args.contains_key(param.name).then_some(param.name);
            let deprecated = param.deprecated_aliases.iter().map(|(name, ..)| *name);
            for alias in param.aliases.iter().copied().chain(deprecated) {
                let Some(value) = args.get(alias).cloned() else { continue };
                if last.is_some() {
                    self.out
                        .warnings
                        .push(format!("Both option {} and its alias {alias} are set.", param.name));
                }
                last = Some(alias);
                args.insert(param.name, value);
            }
            for (alias, version, collection) in param.deprecated_aliases {
                if args.contains_key(alias) {
                    self.deprecate(format!("Alias '{alias}' is deprecated."), version, collection);
                }
            }
            if let Some((version, collection)) = param.removed_in
                && args.contains_key(param.name)
            {
                self.deprecate(format!("Param '{}' is deprecated.", param.name), version, collection);
            }
        }
    }

    fn deprecate(&mut self, what: String, version: &str, collection: &str) {
        let msg = format!("{what} See the module docs for more information");
        self.out.deprecations.push(crate::outcome::deprecation(msg, version, collection));
    }

    fn collect_secrets(&mut self, params: &[Param], args: &Dict, inside: &[&str]) {
        for param in params.iter().filter(|p| p.no_log == Some(true)) {
            if inside.is_empty() {
                self.out.secret_names.insert(param.name.to_owned());
            }
            if let Some(value) = args.get(param.name) {
                collect_texts(value, &mut self.out.secrets);
            }
        }
    }

    fn check_names(&mut self, params: &[Param], args: &Dict, inside: &[&str]) {
        let known = |name: &str| {
            params.iter().any(|p| {
                p.name == name
                    || p.aliases.contains(&name)
                    || p.deprecated_aliases.iter().any(|(alias, ..)| *alias == name)
            })
        };
        let mut unknown: Vec<String> = args
            .keys()
            .map(|key| key.json_text().into_owned())
            .filter(|name| !known(name))
            .filter(|name| !inside.is_empty() || !name.starts_with("_ansible_"))
            .collect();
        if unknown.is_empty() {
            return;
        }
        unknown.sort();
        let mut names: Vec<_> = params.iter().filter(|p| !p.hidden && !p.newer).map(|p| p.name).collect();
        names.sort_unstable();
        let mut aliases: Vec<_> = params
            .iter()
            .flat_map(|p| p.aliases.iter().copied().chain(p.deprecated_aliases.iter().map(|(a, ..)| *a)))
            .collect();
        aliases.sort_unstable();
        let mut supported = names.join(", ");
        if !aliases.is_empty() {
            supported += &format!(" ({})", aliases.join(", "));
        }
        let hint = nearest(&unknown[0], names.iter().chain(&aliases).copied())
            .map(|name| format!("did you mean `{name}` instead of `{}`?", unknown[0]));
        let path = |name: String| {
            if inside.is_empty() { name } else { format!("{}.{name}", inside.join(".")) }
        };
        self.unsupported.push((unknown.into_iter().map(path).collect(), supported, hint));
    }

    fn convert_value(&mut self, param: &Param, args: &mut Dict, inside: &[&str]) {
        let Some(value) = args.get(param.name) else { return };
        if value.is_null() && !param.required && param.default == ConstValue::None {
            return;
        }
        let context =
            if inside.is_empty() { String::new() } else { format!(" found in '{}'.", inside.join(" -> ")) };
        let value = match convert(param.kind, value, self.place) {
            Ok(value) => value,
            Err(why) => {
                let msg = format!(
                    "argument '{}' is of type {}{context} and we were unable to convert to {}: {why}",
                    param.name,
                    value.type_name(),
                    param.kind.name(),
                );
                self.add_error(msg, &[]);
                return;
            }
        };
        let value = match (param.elements, &value) {
            (Some(kind), Value::List(items)) if kind != ParamType::Raw => {
                self.convert_elements(param, kind, items, &context)
            }
            _ => value,
        };
        args.insert(param.name, value);
    }

    fn convert_elements(&mut self, param: &Param, kind: ParamType, items: &[Value], context: &str) -> Value {
        let mut converted = Vec::with_capacity(items.len());
        for item in items {
            match convert(kind, item, self.place) {
                Ok(item) => converted.push(item),
                Err(why) => {
                    if !param.options.is_empty() && !matches!(item, Value::Str(_) | Value::Dict(_)) {
                        let msg = format!(
                            "Value '{}' in the sub parameter field '{}' must be a list, not '{}'",
                            str_of(item),
                            param.name,
                            item.type_name(),
                        );
                        self.add_error(msg, &[]);
                    }
                    let msg = format!(
                        "Elements value for option '{}'{context} is of type {} and we were unable to convert to {}: {why}",
                        param.name,
                        item.type_name(),
                        kind.name(),
                    );
                    self.add_error(msg, &[]);
                }
            }
        }
        Value::list(converted)
    }

    fn check_choices(&mut self, param: &Param, args: &mut Dict, inside: &[&str]) {
        let Some(value) = args.get(param.name) else { return };
        let allowed = |value: &Value| param.choices.contains(&str_of(value).as_str());
        let named = param.choices.join(", ");
        match value {
            Value::Null if param.default == ConstValue::None && !param.required => {}
            Value::List(items) => {
                let bad: Vec<_> = items.iter().filter(|item| !allowed(item)).map(str_of).collect();
                if !bad.is_empty() {
                    let bad = bad.join(", ");
                    self.add_error_of_kind(
                        FailureKind::ArgumentValue,
                        format!(
                            "value of {} must be one or more of: {named}. Got no match for: {bad}",
                            param.name
                        ),
                        inside,
                    );
                }
            }
            value if allowed(value) => {}
            value => {
                // YAML has read a choice such as `yes` as a boolean: restore the choice if only one fits
                let text = str_of(value);
                let words: &[&str] = match text.as_str() {
                    "True" => &["y", "yes", "on", "1", "true", "t"],
                    "False" => &["n", "no", "off", "0", "false", "f"],
                    _ => &[],
                };
                let mut meant = param.choices.iter().filter(|choice| words.contains(choice));
                if let (Some(choice), None) = (meant.next(), meant.next()) {
                    args.insert(param.name, *choice);
                    return;
                }
                let hint = nearest(&text, param.choices.iter().copied())
                    .map(|choice| format!("did you mean `{choice}` instead of `{text}`?"));
                self.add_error_of_kind(
                    FailureKind::ArgumentValue,
                    format!("value of {} must be one of: {named}, got: {text}", param.name),
                    inside,
                );
                if let Some(error) = self.errors.last_mut() {
                    error.hint = hint;
                }
            }
        }
    }

    fn check_operand(&mut self, param: &Param, args: &Dict, inside: &[&str]) {
        let values = match args.get(param.name) {
            Some(Value::List(items)) => items.as_slice(),
            Some(value) => std::slice::from_ref(value),
            None => return,
        };
        if let Some(text) =
            values.iter().filter_map(Value::as_str).find(|it| it.trim_start().starts_with('-'))
        {
            let msg = format!("value of {} must not begin with `-`, got: {text}", param.name);
            self.add_error_of_kind(FailureKind::ArgumentValue, msg, inside);
        }
    }

    fn check_rules(&mut self, rules: &ParamRules, args: &Dict, inside: &[&str]) {
        for group in rules.required_together {
            let count = count_present(group, args);
            if count > 0 && count < group.len() {
                self.add_error(format!("parameters are required together: {}", group.join(", ")), inside);
            }
        }
        for group in rules.required_one_of {
            if count_present(group, args) == 0 {
                self.add_error(format!("one of the following is required: {}", group.join(", ")), inside);
            }
        }
        for rule in rules.required_if {
            let Some(value) = args.get(rule.param) else { continue };
            if *value != lit(rule.value) {
                continue;
            }
            let missing: Vec<_> =
                rule.needs.iter().copied().filter(|name| !args.contains_key(name)).collect();
            let (fails, word) = if rule.any {
                (missing.len() == rule.needs.len(), "any")
            } else {
                (!missing.is_empty(), "all")
            };
            if fails {
                self.add_error(
                    format!(
                        "{} is {} but {word} of the following are missing: {}",
                        rule.param,
                        str_of(value),
                        missing.join(", ")
                    ),
                    inside,
                );
            }
        }
        for (param, needs) in rules.required_by {
            if args.get(param).is_none_or(Value::is_null) {
                continue;
            }
            let missing: Vec<_> =
                needs.iter().copied().filter(|name| args.get(name).is_none_or(Value::is_null)).collect();
            if !missing.is_empty() {
                self.add_error(
                    format!("missing parameter(s) required by '{param}': {}", missing.join(", ")),
                    inside,
                );
            }
        }
    }

    fn check_options(&mut self, param: &Param, args: &mut Dict, inside: &[&str]) {
        let mut deeper = inside.to_vec();
        deeper.push(param.name);
        let value = match args.get(param.name) {
            Some(Value::Null) | None if param.apply_defaults => Value::dict(Dict::new()),
            Some(Value::Null) | None => return,
            Some(value) => value.clone(),
        };
        let mut fill = |value: &Value| match value {
            Value::Dict(entries) => {
                let mut entries = Dict::clone(entries);
                self.check_level(param.options, &param.option_rules, &mut entries, &deeper);
                Value::dict(entries)
            }
            other => other.clone(),
        };
        let filled = match &value {
            Value::List(items) => Value::list(items.iter().map(&mut fill).collect::<Vec<_>>()),
            one => fill(one),
        };
        args.insert(param.name, filled);
    }
}

fn count_present(group: &[&str], args: &Dict) -> usize {
    group.iter().filter(|name| args.contains_key(name)).count()
}

/// The groups that break a rule, in the format of Ansible's message; `None` if there are none.
fn broken_groups(groups: &[&[&str]], broken: impl Fn(&[&str]) -> bool) -> Option<String> {
    let broken: Vec<_> = groups.iter().filter(|group| broken(group)).map(|group| group.join("|")).collect();
    (!broken.is_empty()).then(|| broken.join(", "))
}

/// Converts a constant of a parameter table to a value.
pub fn lit(lit: ConstValue) -> Value {
    match lit {
        ConstValue::None => Value::Null,
        ConstValue::Str(text) => Value::from(text),
        ConstValue::Int(number) => Value::Int(number),
        ConstValue::Float(number) => Value::Float(number),
        ConstValue::Bool(flag) => Value::Bool(flag),
        ConstValue::List(items) => items.iter().copied().collect(),
        ConstValue::EmptyDict => Value::dict(Dict::new()),
    }
}

/// Collects the text of all strings and numbers in a value.
fn collect_texts(value: &Value, into: &mut BTreeSet<String>) {
    match value {
        Value::Str(text) if !text.is_empty() => {
            into.insert(text.as_str().to_owned());
        }
        Value::Int(_) | Value::Float(_) | Value::Big(_) => {
            into.insert(str_of(value));
        }
        Value::List(items) => items.iter().for_each(|item| collect_texts(item, into)),
        Value::Dict(entries) => entries.iter().for_each(|(_, item): (&Key, _)| collect_texts(item, into)),
        _ => {}
    }
}

/// The candidate that is most similar to `name`; `None` if no candidate is similar enough.
pub fn nearest<'a>(name: &str, candidates: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let letters = |name: &str| name.chars().collect::<Vec<_>>();
    let limit = name.chars().count() / 3 + 1;
    candidates
        .map(|candidate| (quorate_value::edit_distance(&letters(name), &letters(candidate)), candidate))
        .filter(|(distance, _)| *distance <= limit)
        .min()
        .map(|(_, candidate)| candidate)
}

#[cfg(test)]
mod tests;
