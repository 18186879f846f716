//! Bounds the memory and the time of `set_fact` in a loop. A list that each item extends would otherwise be copied and
//! kept once for each item.
//!
//! **Invariant:** after each item, a variable has the value of the last item that set it.

use quorate_playbook::program::Step;
use quorate_report::outcome::PlayEffect;
use quorate_value::{Dict, Key, Value};
use quorate_vars::{TaskScope, render};
use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Mutex, PoisonError};

/// How many values the items of a loop can set before their own copies are dropped.
const MAX_VALUES: usize = 100_000;

/// The variables that an item extends. Until [`SetValues::join`], its arguments and effects have only what it adds to them.
#[derive(Default)]
pub(super) struct Additions(Mutex<HashSet<Key>>);

impl Additions {
    /// Whether a step is a `set_fact` of which nothing reads the new values before the item has ended.
    pub(super) fn are_possible(step: &Step) -> bool {
        const ALLOWED: &[&str] = &[
            "any_errors_fatal",
            "become",
            "become_method",
            "become_user",
            "check_mode",
            "collections",
            "connection",
            "delegate_facts",
            "delegate_to",
            "environment",
            "extended",
            "extended_allitems",
            "ignore_errors",
            "index_var",
            "label",
            "loop",
            "name",
            "no_log",
            "remote_user",
            "run_once",
            "tags",
            "vars",
            "when",
        ];
        step.module() == "set_fact" && step.keyword_names().all(|name| ALLOWED.contains(&name))
    }

    /// Renders the new value of a variable, or what is added to its old one.
    pub(super) fn render(
        &self,
        scope: &TaskScope,
        name: &Key,
        written: &Value,
    ) -> quorate_template::Result<Value> {
        let Some(base) = scope.locals.get_key(name) else { return render::value(scope, written) };
        let (value, more) = render::extension(scope, written, base)?;
        let mut added = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        match more {
            Some(_) => added.insert(name.clone()),
            None => added.remove(name),
        };
        Ok(more.unwrap_or(value))
    }
}

/// What the items of a loop have set so far.
#[derive(Default)]
pub(super) struct SetValues {
    count: usize,
    /// For a host, `cacheable` and a variable: the index of the last effect that sets it.
    last_effect: HashMap<(Arc<str>, bool, String), usize>,
}

impl SetValues {
    /// Counts the values that an item sets. Returns whether the loop has set too many to keep those of each item.
    pub(super) fn count(&mut self, effects: &[PlayEffect]) -> bool {
        for effect in effects {
            if let PlayEffect::Set { vars, .. } = effect {
                vars.values().for_each(|value| self.add(value));
            }
        }
        self.is_full()
    }

    fn add(&mut self, value: &Value) {
        if self.is_full() {
            return;
        }

        // a long text counts as the values that would take its memory
        self.count += 1 + value.as_str().map_or(0, |text| text.len() / 100);
        match value {
            Value::List(items) => items.iter().for_each(|item| self.add(item)),
            Value::Dict(entries) => entries.values().for_each(|item| self.add(item)),
            _ => {}
        }
    }

    /// Whether the loop has set too many values to keep those of each item.
    pub(super) fn is_full(&self) -> bool {
        self.count > MAX_VALUES
    }

    /// Completes the `effects` of an item, and the `locals` of the next one. The old values are taken from these and from
    /// the `earlier` effects first, so that they grow in place.
    pub(super) fn join(
        &self,
        additions: &Additions,
        effects: &mut [PlayEffect],
        earlier: &mut [PlayEffect],
        locals: &mut Dict,
    ) {
        let added = std::mem::take(&mut *additions.0.lock().unwrap_or_else(PoisonError::into_inner));
        let [PlayEffect::Set { host, vars, cacheable }] = effects else { return };
        for key in &added {
            let Some((name, value)) = key.as_str().and_then(|name| Some((name, vars.get_mut(name)?))) else {
                continue;
            };
            let last = self.last_effect.get(&(host.clone(), *cacheable, name.to_owned()));
            if let Some(PlayEffect::Set { vars, .. }) = last.and_then(|index| earlier.get_mut(*index)) {
                vars.remove(name);
            }
            *value = locals.remove(name).and_then(|old| old.joined(value)).unwrap_or_default();
            locals.insert(name, value.clone());
        }
    }

    /// Removes the variables that this effect sets again from the `earlier` ones, to which it is added next.
    pub(super) fn drop_replaced(&mut self, effect: &PlayEffect, earlier: &mut [PlayEffect]) {
        let PlayEffect::Set { host, vars, cacheable } = effect else { return };
        if !self.is_full() {
            return;
        }

        for name in vars.keys().filter_map(|key| key.as_str()) {
            if let Some(index) =
                self.last_effect.insert((host.clone(), *cacheable, name.to_owned()), earlier.len())
                && let PlayEffect::Set { vars, .. } = &mut earlier[index]
            {
                vars.remove(name);
            }
        }
    }
}
