//! Helpers for values in playbooks.

use quorate_value::{Span, Value};

/// The value as a number, if it is a number, a boolean, or a string that contains a number.
pub fn number(value: &Value) -> Option<f64> {
    match value {
        Value::Int(n) => Some(*n as f64),
        Value::Big(n) => n.to_string().parse().ok(),
        Value::Float(n) => Some(*n),
        Value::Bool(flag) => Some(f64::from(u8::from(*flag))),
        Value::Str(text) => text.trim().parse().ok(),
        _ => None,
    }
}

/// The position of a value. If it has none: `otherwise`, usually the position of its task.
pub fn span_of(value: &Value, otherwise: Span) -> Span {
    match value {
        Value::Str(text) | Value::Vault(text) if text.span().is_known() => text.span(),
        Value::List(items) => items
            .iter()
            .map(|item| span_of(item, Span::default()))
            .find(|s| s.is_known())
            .unwrap_or(otherwise),
        Value::Dict(entries) => entries
            .values()
            .map(|item| span_of(item, Span::default()))
            .find(|s| s.is_known())
            .unwrap_or(otherwise),
        _ => otherwise,
    }
}
