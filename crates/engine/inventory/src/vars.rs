//! Variables with the positions of their definitions, and how two sets of variables are combined.

use quorate_value::{Dict, Key, Span, Value};
use std::sync::Arc;

/// How two definitions of the same variable are combined (`hash_behaviour` in `ansible.cfg`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum HashBehaviour {
    /// The later definition replaces the earlier one.
    #[default]
    Replace,
    /// Mappings are merged recursively. For everything else, the same as [`HashBehaviour::Replace`].
    Merge,
}

/// Variables from one place (a group in a file, a host in a file, one file of `group_vars/`).
#[derive(Debug, Clone, Default)]
pub struct Vars {
    values: Dict,
    /// The position of the definition of each key, in the order of the keys.
    spans: Vec<Span>,
}

impl Vars {
    /// An empty set of variables.
    pub fn new() -> Self {
        Vars::default()
    }

    /// Sets a variable. If it exists, `behaviour` determines how the values are combined.
    pub fn set(&mut self, name: impl Into<Key>, value: Value, span: Span, behaviour: HashBehaviour) {
        let name = name.into();
        let merges = behaviour == HashBehaviour::Merge && matches!(value, Value::Dict(_));
        let value = match if merges { self.values.get_key(&name) } else { None } {
            Some(old) => combine(old, &value),
            None => value,
        };
        if self.values.insert(name.clone(), value).is_none() {
            self.spans.push(span);
        } else if let Some(place) = self.values.keys().position(|key| *key == name) {
            self.spans[place] = span;
        }
    }

    /// Makes room for the first variables.
    pub(crate) fn reserve(&mut self, count: usize) {
        if self.is_empty() {
            self.values = Dict::with_capacity(count);
            self.spans = Vec::with_capacity(count);
        }
    }

    /// Sets several variables.
    pub(crate) fn set_all(&mut self, vars: Vec<(Key, Value, Span)>, behaviour: HashBehaviour) {
        self.reserve(vars.len());
        for (name, value, span) in vars {
            self.set(name, value, span, behaviour);
        }
    }

    /// The value of a variable, and the position of its definition.
    pub fn get(&self, name: &str) -> Option<(&Value, Span)> {
        let value = self.values.get(name)?;
        let place = self.values.keys().position(|key| key.as_str() == Some(name))?;
        Some((value, self.spans[place]))
    }

    /// All variables, without positions.
    pub fn values(&self) -> &Dict {
        &self.values
    }

    /// All variables, with positions.
    pub fn iter(&self) -> impl Iterator<Item = (&Key, &Value, Span)> {
        self.values.iter().zip(&self.spans).map(|((key, value), span)| (key, value, *span))
    }

    /// Whether there are no variables.
    pub fn is_empty(&self) -> bool {
        self.values.is_empty()
    }
}

/// Adds the variables of `over` to `base`. Those of `over` take precedence.
pub fn combine_into(base: &mut Dict, over: &Dict, behaviour: HashBehaviour) {
    if base.is_empty() {
        *base = over.clone();
        return;
    }
    match behaviour {
        HashBehaviour::Replace => base.update(over),
        HashBehaviour::Merge => {
            for (key, value) in over {
                let value = match base.get_key(key) {
                    Some(old) => combine(old, value),
                    None => value.clone(),
                };
                base.insert(key.clone(), value);
            }
        }
    }
}

fn combine(old: &Value, new: &Value) -> Value {
    match (old, new) {
        (Value::Dict(old), Value::Dict(new)) => {
            let mut merged = Dict::clone(old);
            combine_into(&mut merged, new, HashBehaviour::Merge);
            Value::Dict(Arc::new(merged))
        }
        _ => new.clone(),
    }
}

/// Whether the name is a valid variable name in Python and Jinja.
pub(crate) fn is_variable_name(key: &Key) -> bool {
    key.as_str().is_some_and(|name| {
        name.chars().next().is_some_and(|c| c == '_' || c.is_ascii_alphabetic())
            && name.chars().all(|c| c == '_' || c.is_ascii_alphanumeric())
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_value::dict;

    #[test]
    fn positions_follow_the_winning_definition() {
        let at = |line| Span::new(quorate_value::FileId::default(), line, 1);
        let mut vars = Vars::new();
        vars.set("a", Value::Int(1), at(1), HashBehaviour::Replace);
        vars.set("b", Value::Int(2), at(2), HashBehaviour::Replace);
        vars.set("a", Value::Int(3), at(3), HashBehaviour::Replace);
        assert_eq!(vars.get("a"), Some((&Value::Int(3), at(3))));
        assert_eq!(vars.get("b"), Some((&Value::Int(2), at(2))));
        assert_eq!(vars.get("c"), None);
    }

    #[test]
    fn merge_is_recursive_and_replace_is_not() {
        let old = dict! {"d" => dict! {"x" => 1i64, "deep" => dict! {"p" => 1i64}}, "l" => Value::list([Value::Int(1)])};
        let new = dict! {"d" => dict! {"y" => 2i64, "deep" => dict! {"q" => 2i64}}, "l" => Value::list([Value::Int(2)])};
        let mut merged = old.clone();
        combine_into(&mut merged, &new, HashBehaviour::Merge);
        assert_eq!(
            merged,
            dict! {
                "d" => dict! {"x" => 1i64, "y" => 2i64, "deep" => dict! {"p" => 1i64, "q" => 2i64}},
                "l" => Value::list([Value::Int(2)]),
            }
        );
        let mut replaced = old;
        combine_into(&mut replaced, &new, HashBehaviour::Replace);
        assert_eq!(replaced, new);
    }
}
