//! Checks the variables of a role against its argument specification (`meta/argument_specs.yml`).
//!
//! Source: "Role argument validation" of Ansible's documentation; messages of ansible-core 2.19.

use quorate_module::args::{CheckedOn, convert};
use quorate_module::spec::ParamType;
use quorate_playbook::secrets::STARS;
use quorate_value::{Dict, Value, str_of};

/// Checks variables against the `options` of an entry point. Returns all errors, in the order of ansible-core.
pub fn validate(spec: &Dict, given: &Dict) -> Result<(), Vec<String>> {
    let mut errors = Errors::default();
    check_level(spec, given, &[], &mut errors);
    if !errors.unsupported.is_empty() {
        errors.unsupported.sort();
        let names = errors.unsupported.iter().map(|(name, _)| name.as_str()).collect::<Vec<_>>().join(", ");
        let known = &errors.unsupported[0].1;
        errors.messages.push(format!("{names}. Supported parameters include: {known}."));
    }
    if errors.messages.is_empty() { Ok(()) } else { Err(errors.messages) }
}

fn flag(options: &Dict, name: &str) -> bool {
    options.get(name).and_then(Value::to_bool_loose).unwrap_or(false)
}

/// Whether messages must not contain the value of this option.
fn is_hidden(options: &Dict) -> bool {
    flag(options, "no_log") && quorate_playbook::secrets::masks_plain()
}

/// The errors found so far.
#[derive(Default)]
struct Errors {
    messages: Vec<String>,
    /// Names that are not in the specification, each with a list of the supported ones.
    unsupported: Vec<(String, String)>,
}

fn kind(name: &str) -> Option<ParamType> {
    Some(match name {
        "str" => ParamType::Str,
        "int" => ParamType::Int,
        "float" => ParamType::Float,
        "bool" => ParamType::Bool,
        "list" => ParamType::List,
        "dict" => ParamType::Dict,
        "path" => ParamType::Path,
        "raw" => ParamType::Raw,
        "jsonarg" => ParamType::JsonArg,
        "json" => ParamType::JsonArg,
        "bytes" => ParamType::Bytes,
        "bits" => ParamType::Bits,
        _ => return None,
    })
}

/// Checks the options of one level, then the nested ones. `inside` has the names of the options around them.
fn check_level(spec: &Dict, given: &Dict, inside: &[&str], errors: &mut Errors) {
    let place = if inside.is_empty() { String::new() } else { format!(" found in {}", inside.join(" -> ")) };
    let context =
        if inside.is_empty() { String::new() } else { format!(" found in '{}'.", inside.join(" -> ")) };
    let options: Vec<(String, &Dict)> = spec
        .iter()
        .filter_map(|(key, value)| Some((key.json_text().into_owned(), value.as_dict()?)))
        .collect();
    if !inside.is_empty() {
        let known = options.iter().map(|(name, _)| name.as_str()).collect::<Vec<_>>().join(", ");
        for key in given.keys() {
            let key = key.json_text();
            if !spec.contains_key(&key) {
                errors.unsupported.push((format!("{}.{key}", inside.join(".")), known.clone()));
            }
        }
    }
    let mut missing: Vec<&str> = options
        .iter()
        .filter(|(name, options)| flag(options, "required") && !given.contains_key(name))
        .map(|(name, _)| name.as_str())
        .collect();
    if !missing.is_empty() {
        missing.sort_unstable();
        errors.messages.push(format!("missing required arguments: {}{place}", missing.join(", ")));
    }
    let mut values: Vec<(&str, &Dict, Value)> = Vec::new();
    for (name, options) in &options {
        // an optional option without a default may be null
        let optional = !flag(options, "required") && options.get("default").is_none_or(Value::is_null);
        let Some(value) = given.get(name).filter(|value| !(value.is_null() && optional)) else { continue };
        if flag(options, "no_log") {
            quorate_playbook::secrets::register_option(value);
        }
        if let Some(value) = converted(name, options, value, &context, &mut errors.messages) {
            values.push((name, options, value));
        }
    }
    for (name, options, value) in &values {
        let Some(choices) = options.get("choices").and_then(Value::as_list) else { continue };
        let shown = choices.iter().map(str_of).collect::<Vec<_>>().join(", ");
        let text = |value: &Value| if is_hidden(options) { STARS.to_owned() } else { str_of(value) };
        match value.as_list() {
            Some(items) => {
                let bad: Vec<String> =
                    items.iter().filter(|item| !choices.contains(item)).map(text).collect();
                if !bad.is_empty() {
                    let bad = bad.join(", ");
                    errors.messages.push(format!(
                        "value of {name} must be one or more of: {shown}. Got no match for: {bad}{place}"
                    ));
                }
            }
            None if !choices.contains(value) => errors
                .messages
                .push(format!("value of {name} must be one of: {shown}, got: {}{place}", text(value))),
            None => {}
        }
    }
    for (name, options, value) in &values {
        let Some(inner) = options.get("options").and_then(Value::as_dict) else { continue };
        let mut deeper = inside.to_vec();
        deeper.push(name);
        match value.as_list() {
            Some(items) => {
                for item in items.iter().filter_map(Value::as_dict) {
                    check_level(inner, item, &deeper, errors);
                }
            }
            None => {
                if let Some(item) = value.as_dict() {
                    check_level(inner, item, &deeper, errors);
                }
            }
        }
    }
}

/// Converts a value to the option's type. `None` if that fails; then the error is added to `messages`.
fn converted(
    name: &str,
    options: &Dict,
    value: &Value,
    context: &str,
    messages: &mut Vec<String>,
) -> Option<Value> {
    let wanted = options.get("type").map_or_else(|| "str".to_owned(), str_of);
    let kind = kind(&wanted)?;
    let reason = |why: &dyn std::fmt::Display| {
        if is_hidden(options) { "the value is hidden by no_log".to_owned() } else { why.to_string() }
    };
    let value = match convert(kind, value, CheckedOn::Controller) {
        Ok(value) => value,
        Err(why) => {
            messages.push(format!(
                "argument '{name}' is of type {}{context} and we were unable to convert to {wanted}: {}",
                value.type_name(),
                reason(&why)
            ));
            return None;
        }
    };
    let element = options.get("elements").map(str_of);
    let Some((items, (element, element_kind))) = value
        .as_list()
        .zip(element.and_then(|element| self::kind(&element).map(|kind| (element, kind))))
        .filter(|_| kind == ParamType::List)
    else {
        return Some(value);
    };
    let mut all = Vec::with_capacity(items.len());
    for item in items {
        match convert(element_kind, item, CheckedOn::Controller) {
            Ok(item) => all.push(item),
            Err(why) => messages.push(format!(
                "Elements value for option '{name}'{context} is of type {} and we were unable to convert to {element}: {}",
                item.type_name(),
                reason(&why)
            )),
        }
    }
    Some(Value::list(all))
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_value::dict;

    #[test]
    fn missing_and_invalid_arguments_are_reported() {
        let spec = dict! {
            "a" => dict! {"type" => "int", "required" => true},
            "b" => dict! {"type" => "str", "choices" => Value::list([Value::from("x"), Value::from("y")])},
        };
        assert_eq!(validate(&spec, &dict! {"a" => "1", "b" => "x"}), Ok(()));
        assert_eq!(validate(&spec, &Dict::new()), Err(vec!["missing required arguments: a".to_owned()]));
        assert_eq!(
            validate(&spec, &dict! {"a" => 1i64, "b" => "z"}),
            Err(vec!["value of b must be one of: x, y, got: z".to_owned()])
        );
    }
}
