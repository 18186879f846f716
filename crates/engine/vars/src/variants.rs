//! Remembers what set and registered variables would be with another release of ansible-core, so that a later template
//! that reads them can be compared. Only projects that name no release have such variants.
//!
//! **Invariant:** only trials read a variant, so it never changes a result.
//!
//! Not here: the comparison (`render`), the warnings (`releases`).

use super::{TaskScope, render};
use quorate_playbook::settings::release::Change;
use quorate_value::{Dict, Value, str_of};
use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, OnceLock, PoisonError, RwLock};

/// How many values of one name are remembered, for different hosts or tasks.
const MAX_VALUES: usize = 16;

#[derive(Debug)]
struct Variant {
    change: Change,
    value: Value,
    other: Value,
}

/// The latest variants of each name. Until there is one, a read takes no lock.
#[derive(Debug, Default)]
pub(super) struct Variants(OnceLock<RwLock<HashMap<String, VecDeque<Variant>>>>);

impl Variants {
    /// The change that gives a variable with this value another one, and that other value.
    pub(super) fn find(&self, name: &str, value: &Value) -> Option<(Change, Value)> {
        let is_same = |known: &Value| match (known, value) {
            (Value::Dict(a), Value::Dict(b)) => Arc::ptr_eq(a, b),
            (Value::List(a), Value::List(b)) => Arc::ptr_eq(a, b),
            _ => known.type_name() == value.type_name() && known == value,
        };
        let all = self.0.get()?.read().unwrap_or_else(PoisonError::into_inner);
        let found = all.get(name)?.iter().find(|it| is_same(&it.value))?;
        Some((found.change, found.other.clone()))
    }
}

impl TaskScope {
    /// Remembers that a variable with this value would have the `other` one with a change.
    pub fn add_variant(&self, change: Change, name: &str, value: &Value, other: Value) {
        let variants = &self.shared.releases.variants;
        if variants.find(name, value).is_some() {
            return;
        }
        let mut all = variants.0.get_or_init(RwLock::default).write().unwrap_or_else(PoisonError::into_inner);
        let known = all.entry(name.to_owned()).or_default();
        known.truncate(MAX_VALUES - 1);
        known.push_front(Variant { change, value: value.clone(), other });
    }

    /// Remembers the numbers of `set_fact` that would be text up to ansible-core 2.18.
    pub fn add_variants_of_facts(&self, written: &Value, facts: &Dict) {
        let Some(written) = written.as_dict() else { return };
        if !self.wants_cure() && !self.may_expect(Change::ResultsAreText) {
            return;
        }
        for (name, value) in facts.iter().filter_map(|(name, value)| Some((name.as_str()?, value))) {
            if let Some(other) = written.get(name).and_then(|written| self.as_text(written, value)) {
                self.add_variant(Change::ResultsAreText, name, value, other);
            }
        }
    }

    /// A value with text in the place of the numbers that its templates would print. `None` if it has no such number.
    fn as_text(&self, written: &Value, value: &Value) -> Option<Value> {
        let mut differs = false;
        let mut part = |written: Option<&Value>, value: &Value| {
            let text = written.and_then(|written| self.as_text(written, value));
            differs |= text.is_some();
            text.unwrap_or_else(|| value.clone())
        };
        let other = match (written, value) {
            (Value::Str(_), Value::Null | Value::Int(_) | Value::Big(_) | Value::Float(_)) => {
                render::older_value(self, written)?.as_text()?;
                return Some(Value::from(if value.is_null() { String::new() } else { str_of(value) }));
            }
            (Value::List(written), Value::List(items)) => {
                items.iter().enumerate().map(|(at, item)| part(written.get(at), item)).collect()
            }
            (Value::Dict(written), Value::Dict(entries)) => {
                let of = |key: &quorate_value::Key| key.as_str().and_then(|name| written.get(name));
                Value::dict(
                    entries.iter().map(|(key, it)| (key.clone(), part(of(key), it))).collect::<Dict>(),
                )
            }
            _ => return None,
        };
        differs.then_some(other)
    }
}
