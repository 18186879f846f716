//! Gives each variable of the shipped roles the type that its `meta/argument_specs.yml` declares.
//!
//! Ansible validates a converted copy of a role's arguments, and leaves the original to the tasks. So `y` passes as a
//! boolean, and `| bool` then reads it as false. Here the value is converted whenever it is read.
//! The templates of other playbooks see the value as it is written.
//!
//! **Invariant:** an unclear value never allows a purge.

use super::{TaskScope, render, shipped};
use quorate_module::args::{self, CheckedOn};
use quorate_module::spec::ParamType;
use quorate_template::{Error, Result};
use quorate_value::{Dict, FileId, Value, str_of};
use std::collections::HashMap;
use std::sync::LazyLock;

const SAFEGUARD: &str = "etcd_safeguard";
const CLEAN: &str = "etcd_clean";
const KEEP: &str = "etcd_keep";

static TYPES: LazyLock<HashMap<String, ParamType>> = LazyLock::new(|| declared_types().into_iter().collect());

static OPTIONS: LazyLock<Vec<Dict>> =
    LazyLock::new(|| specifications().flat_map(|(_, text)| options_in(text)).collect());

/// The default of a variable in the roles of this release.
pub fn default_of(name: &str) -> Option<Value> {
    OPTIONS.iter().find_map(|options| options.get(name)?.get("default")).cloned()
}

/// The name of each shipped role, with the text of its specification.
pub fn specifications() -> impl Iterator<Item = (&'static str, &'static str)> {
    shipped::PROJECT.iter().filter_map(|(path, text)| {
        Some((path.strip_prefix("roles/")?.strip_suffix("/meta/argument_specs.yml")?, *text))
    })
}

/// The options of each entry point in a specification.
pub fn options_in(specification: &str) -> Vec<Dict> {
    let Ok(document) = quorate_yaml::parse(specification, FileId::default()) else { return Vec::new() };
    let root = document.root.to_value();
    let Some(entries) = root.get("argument_specs").and_then(Value::as_dict) else { return Vec::new() };
    entries.values().filter_map(|entry| entry.get("options")?.as_dict().cloned()).collect()
}

fn declared_types() -> Vec<(String, ParamType)> {
    let mut types = Vec::new();
    for options in OPTIONS.iter() {
        for (name, option) in options {
            let kind = match option.get("type").and_then(Value::as_str) {
                Some("bool") => ParamType::Bool,
                Some("int") => ParamType::Int,
                Some("float") => ParamType::Float,
                Some("str") => ParamType::Str,
                Some("list") => ParamType::List,
                Some("dict") => ParamType::Dict,
                // A path is expanded by the module that uses it, since it may be one of a host.
                Some("path") => ParamType::Raw,
                _ => continue,
            };
            types.push((name.json_text().into_owned(), kind));
        }
    }
    types
}

/// Whether a condition is false, and reads only settings of the shipped roles, so that no host can make it true.
pub fn rules_out(scope: &TaskScope, condition: &Value) -> bool {
    let Value::Str(text) = condition else { return false };
    let Ok(compiled) = scope.shared.engine.compile_condition(text) else { return false };
    let is_plain_setting = |name: &str| {
        TYPES.contains_key(name)
            && !scope.lookup(name).is_some_and(|value| quorate_value::str_of(&value).contains('{'))
    };
    compiled.reads().names.iter().all(|name| is_plain_setting(name))
        && super::render::condition(scope, condition).is_ok_and(|holds| !holds)
}

/// Whether [`convert`] may change or refuse the value of a variable.
pub(super) fn converts(name: &str, is_collection: bool) -> bool {
    if is_collection { [SAFEGUARD, CLEAN, KEEP].contains(&name) } else { TYPES.contains_key(name) }
}

/// A variable, rendered and converted; `None` if it is not defined.
pub fn read(scope: &TaskScope, name: &str) -> Result<Option<Value>> {
    let Some(written) = scope.lookup(name) else { return Ok(None) };
    convert(name, render::value(scope, &written)?).map(Some)
}

/// Converts a rendered value. One that does not fit its type stays as it is, for the role's validation to report.
///
/// # Errors
/// A boolean is neither true nor false. Conditions would take it for false, and not all tasks follow a validation.
pub fn convert(name: &str, value: Value) -> Result<Value> {
    let Some(&kind) = TYPES.get(name) else { return Ok(value) };
    if doubt(name, &value).is_some() {
        return Ok(Value::Bool(name == SAFEGUARD));
    }

    let is_empty = value.as_str() == Some("");
    let is_unset = is_empty || matches!(value, Value::Null | Value::Omit);
    match (kind, &value) {
        (ParamType::List, _) if is_empty => Ok(Value::list([])),
        _ if is_unset && name != KEEP => Ok(value),
        (ParamType::Bool, _) => match value.to_bool_loose() {
            Some(flag) => Ok(Value::Bool(flag)),
            None => Err(Error::runtime(format!("`{name}` is neither true nor false. Set it to one of them"))),
        },
        (_, Value::Str(_) | Value::Int(_) | Value::Float(_)) => {
            Ok(args::convert(kind, &value, CheckedOn::Controller).unwrap_or(value))
        }
        _ => Ok(value),
    }
}

/// The warning for a protection whose value is unclear, and which therefore protects.
pub fn doubt(name: &str, value: &Value) -> Option<String> {
    let is_clear = match (name, value) {
        // Ansible's `bool` reads the other spellings of true, such as `y`, as false.
        (CLEAN, Value::Str(_)) if value.to_bool_loose() == Some(true) => {
            ["true", "yes", "on", "1"].contains(&str_of(value).to_lowercase().as_str())
        }
        (SAFEGUARD | CLEAN, _) => value.to_bool_loose().is_some(),
        _ => true,
    };
    if is_clear {
        return None;
    }

    Some(format!(
        "the value of `{name}` is unclear, so it counts as {}, which protects the cluster. Set it to true or false",
        name == SAFEGUARD
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn roles_that_share_a_variable_agree_on_its_type() {
        let types = declared_types();
        assert!(types.len() > 150);
        for (name, kind) in types {
            assert_eq!(TYPES[&name], kind, "{name}");
        }
    }

    #[test]
    fn text_from_the_command_line_gets_the_declared_type() {
        let converted = |name, text: &str| quorate_value::repr(&convert(name, text.into()).unwrap());
        assert_eq!(converted("etcd_tls", "y"), "True");
        assert_eq!(converted("etcd_port", "2479"), "2479");
        assert_eq!(converted("etcd_sans", "DNS:a,DNS:b"), "['DNS:a', 'DNS:b']");
        assert_eq!(converted("etcd_sans", ""), "[]");
        assert_eq!(converted("etcd_version", "3.10"), "'3.10'");
        assert_eq!(converted("other_tls", "y"), "'y'");
        assert!(convert("etcd_tls", "ture".into()).is_err());
    }
}
