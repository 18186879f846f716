//! Finds the templates and conditions that mean something else with another release of ansible-core, as far as that can be
//! seen without a run.
//!
//! In: a compiled text, and the files of the project. Out: warnings.

use quorate_playbook::diag::Diag;
use quorate_playbook::playbook::{Loader, is_identifier};
use quorate_playbook::settings::release::{Change, Release};
use quorate_template::{Engine, Template};
use quorate_value::{Span, Str, Value};
use quorate_yaml::Node;
use std::cell::OnceCell;
use std::collections::HashMap;

const HELP: &str =
    "rewrite it, or name the project's release: `ansible_release` under [quorate] in ansible.cfg";

/// The checks for one project.
pub(super) struct Check<'a> {
    loader: &'a Loader,
    /// For each variable in the files: whether one of its definitions may be a boolean.
    may_be_boolean: OnceCell<HashMap<String, bool>>,
}

impl<'a> Check<'a> {
    pub(super) fn new(loader: &'a Loader) -> Self {
        Check { loader, may_be_boolean: OnceCell::new() }
    }

    /// The warning for a condition that is an error since 2.19.
    pub(super) fn condition(&self, engine: &Engine, text: &Str) -> Option<Diag> {
        if self.loader.release().is_some_and(|release| release.has(Change::LooseConditions)) {
            return None;
        }
        let written = text.trim();
        let is_whole_template = written.starts_with('{') && written.ends_with('}');
        let what = match engine.compile_condition(text) {
            Err(_) if text.is_template() && !is_whole_template => "has `{{ … }}` as one of its parts",
            Ok(compiled)
                if !engine.allows_broken_conditionals()
                    && (compiled.is_never_boolean() || self.is_other_type(written)) =>
            {
                "is neither true nor false"
            }
            _ => return None,
        };
        let message =
            format!("this condition {what}, which is an error since ansible-core {}", Release::USUAL);
        Some(Diag::warning("W0161", message).at(text.span()).help(HELP))
    }

    /// The warning for a template that prints a literal.
    pub(super) fn template(&self, template: &Template, span: Span) -> Option<Diag> {
        template.prints_literal().then(|| self.difference(Change::ResultsAreText, span))?
    }

    /// The warning for the value of `mode`.
    pub(super) fn mode(&self, engine: &Engine, text: &Str) -> Option<Diag> {
        engine
            .compile(text)
            .ok()?
            .has_decimal_number()
            .then(|| self.difference(Change::OctalModes, text.span()))?
    }

    fn difference(&self, change: Change, span: Span) -> Option<Diag> {
        let usually = format!("Quorate follows {}: {}", Release::USUAL, change.row().usually);
        Some(Diag::warning("W0161", self.loader.expectation(change)?).at(span).note(usually).help(HELP))
    }

    /// Whether a text is the name of a variable that the files define, but never as a boolean.
    fn is_other_type(&self, name: &str) -> bool {
        let collect = || {
            let mut found = HashMap::new();
            self.loader.files().iter().for_each(|(_, node)| add_definitions(node, true, &mut found));
            found
        };
        is_identifier(name) && self.may_be_boolean.get_or_init(collect).get(name) == Some(&false)
    }
}

/// Adds the variables in a node. `defines` says whether its own keys are variables.
fn add_definitions(node: &Node, defines: bool, found: &mut HashMap<String, bool>) {
    for item in node.as_sequence().into_iter().flatten() {
        add_definitions(item, false, found);
    }
    for (key, entry) in node.as_mapping().into_iter().flat_map(quorate_yaml::Mapping::iter) {
        let name = key.as_str().unwrap_or_default();
        if defines {
            let may_be = match entry.value.to_value() {
                Value::Str(text) => text.is_template(),
                value => matches!(value, Value::Bool(_) | Value::Null | Value::Vault(_)),
            };
            *found.entry(name.to_owned()).or_default() |= may_be;
        } else {
            add_definitions(&entry.value, name == "vars" || name.ends_with("set_fact"), found);
        }
    }
}
