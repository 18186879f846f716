//! The hosts of a play: its pattern, its order, its batches.

use super::PlayCompiler;
use quorate_playbook::diag::Diag;
use quorate_playbook::playbook::{Play, span_of};
use quorate_playbook::settings::PatternMismatch;
use quorate_report::Event;
use quorate_value::{Span, Value, str_of};
use quorate_vars::{TaskScope, render};
use std::sync::Arc;

impl PlayCompiler {
    /// The hosts that match the play's pattern, sorted by the play's `order`.
    pub fn hosts(&self, play: &Play, scope: &TaskScope) -> Result<Vec<Arc<str>>, Diag> {
        in_order(play, scope, self.matched(play, scope)?)
    }

    /// The hosts that match the play's pattern, in the order of the inventory.
    pub(crate) fn matched(&self, play: &Play, scope: &TaskScope) -> Result<Vec<Arc<str>>, Diag> {
        if self.is_left_out(play) {
            return Ok(Vec::new());
        }

        let pattern = render::value(scope, &play.hosts).map_err(|e| {
            Diag::error("E0200", format!("cannot determine the hosts of this play: {e}")).at(play.hosts_span)
        })?;
        let inventory = self.shared.inventory();
        // some plays also run on hosts outside `--limit`, such as clients that need the new list of members
        let beyond_limit = play.vars.get("quorate_beyond_limit").and_then(Value::to_bool_loose) == Some(true);
        let limit = self.limit.as_ref().filter(|_| !beyond_limit);
        let selection = inventory.select_value(&pattern, limit);
        for warning in &selection.warnings {
            let text = warning.to_string();
            match self.shared.settings.mismatch(warning) {
                PatternMismatch::Refused => {
                    return Err(Diag::error("E0207", text).at(play.hosts_span).ansible_at(Span::default()));
                }
                PatternMismatch::Silent => {}
                // names with typos were refused before the run: these are groups that an inventory may lack
                PatternMismatch::Warned
                    if (!self.shared.options.ansible_mode || quorate_vars::shipped::contains(&play.file))
                        && matches!(warning, quorate_inventory::InventoryWarning::NoMatch { .. }) => {}
                PatternMismatch::Warned => (self.report)(Event::Warning(text)),
            }
        }
        Ok(selection.hosts.iter().map(|id| inventory.host_name(*id).clone()).collect())
    }

    /// Whether one of Quorate's own plays runs only on request, and was not requested. Its hosts then are no part of the run.
    fn is_left_out(&self, play: &Play) -> bool {
        let tags: Vec<String> = play.keywords.tags.iter().map(|tag| tag.as_str().to_owned()).collect();
        tags.iter().any(|tag| tag == "never")
            && !self.tags.selects(&tags)
            && quorate_vars::shipped::contains(&play.file)
    }
}

/// Sorts hosts by the play's `order`.
pub fn in_order(play: &Play, scope: &TaskScope, mut names: Vec<Arc<str>>) -> Result<Vec<Arc<str>>, Diag> {
    let order = match &play.order {
        None => "inventory".to_owned(),
        Some(value) => str_of(
            &render::value(scope, value)
                .map_err(|e| Diag::error("E0201", e.to_string()).at(span_of(value, play.span)))?,
        ),
    };
    match order.as_str() {
        "inventory" | "None" => {}
        "reverse_inventory" => names.reverse(),
        "sorted" => names.sort(),
        "reverse_sorted" => {
            names.sort();
            names.reverse();
        }
        "shuffle" => {
            use std::hash::{BuildHasher as _, Hasher as _};
            let state = std::collections::hash_map::RandomState::new();
            names.sort_by_key(|name| {
                let mut hasher = state.build_hasher();
                hasher.write(name.as_bytes());
                hasher.finish()
            });
        }
        other => {
            return Err(Diag::error("E0201", format!("'{other}' is not a valid `order` of hosts"))
                .at(play.order.as_ref().map_or(play.span, |v| span_of(v, play.span)))
                .did_you_mean(
                    other,
                    ["inventory", "reverse_inventory", "sorted", "reverse_sorted", "shuffle"],
                ));
        }
    }
    Ok(names)
}

/// The sizes of the play's batches. `serial` has numbers of hosts or percentages; the last one is repeated.
pub fn batch_sizes(play: &Play, scope: &TaskScope, hosts: usize) -> Result<Vec<usize>, Diag> {
    let mut sizes = Vec::new();
    for value in &play.serial {
        let span = span_of(value, play.span);
        let value = render::value(scope, value).map_err(|e| Diag::error("E0206", e.to_string()).at(span))?;
        let items = match &value {
            Value::List(items) => items.to_vec(),
            one => vec![one.clone()],
        };
        for item in items.into_iter().filter(|item| !matches!(item, Value::Omit | Value::Null)) {
            let text = str_of(&item);
            let size = match text.trim().strip_suffix('%') {
                Some(percent) => {
                    let percent: f64 = percent.trim().parse().map_err(|_| {
                        Diag::error("E0206", format!("`{text}` is not a valid batch size for `serial`"))
                            .at(span)
                    })?;
                    ((percent / 100.0) * hosts as f64) as usize
                }
                None => text
                    .trim()
                    .parse::<i64>()
                    .map_err(|_| {
                        Diag::error("E0206", format!("`{text}` is not a valid batch size for `serial`"))
                            .at(span)
                    })?
                    .max(0) as usize,
            };
            // zero means all hosts; a percentage below one host means one
            sizes.push(if text.contains('%') {
                size.max(1)
            } else if size == 0 {
                hosts
            } else {
                size
            });
        }
    }
    Ok(repeated_sizes(&sizes, hosts))
}

/// The sizes of the batches for these hosts: the last of `sizes` is repeated. Without sizes, there is one batch.
pub(crate) fn repeated_sizes(sizes: &[usize], hosts: usize) -> Vec<usize> {
    if sizes.is_empty() {
        return vec![hosts];
    }
    let mut out = Vec::new();
    let mut left = hosts;
    let mut at = 0;
    while left > 0 {
        let size = sizes[at.min(sizes.len() - 1)].min(left).max(1);
        out.push(size);
        left -= size;
        at += 1;
    }
    out
}

/// The name of a play as output shows it: its `name`, or else its pattern of hosts.
pub fn name_of(play: &Play, scope: &TaskScope) -> String {
    let shown = |value: &Value| str_of(&render::value(scope, value).unwrap_or_else(|_| value.clone()));
    match (&play.name, &play.hosts) {
        (Some(name), _) if !name.is_empty() => shown(&Value::Str(name.clone())),
        (_, Value::List(items)) => items.iter().map(shown).collect::<Vec<_>>().join(","),
        (_, other) => shown(other),
    }
}
