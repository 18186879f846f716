//! YAML inventories: `all: {hosts: …, vars: …, children: …}`.

use super::HostEntries;
use crate::error::{InventoryError, InventoryWarning, nearest};
use crate::model::{GroupId, Inventory};
use crate::skipped::{Skipped, unknown_key};
use quorate_value::{Key, Span, Value, str_of};
use quorate_yaml::{Mapping, Node};

const KEYS: [&str; 3] = ["hosts", "vars", "children"];

/// A key with its position, and its value. `None` is the empty value of a name that is written without a colon.
type Entry<'a> = (&'a Key, Span, Option<&'a Node>);

fn entries(mapping: &Mapping) -> impl Iterator<Item = Entry<'_>> {
    mapping.iter().map(|(key, entry)| (key, entry.key.span, Some(&entry.value)))
}

/// Adds the content of the document, and returns all errors. Errors do not stop this.
pub(super) fn apply(inventory: &mut Inventory, root: &Node) -> Vec<InventoryError> {
    let Some(groups) = root.as_mapping() else {
        return vec![InventoryError::Shape {
            span: root.span,
            what: "a YAML inventory".into(),
            wanted: "a mapping of groups",
            found: root.describe().into(),
            hint: Some("Start with `all:`, and `hosts:` below it.".into()),
        }];
    };
    let mut reader = Reader { inventory, entries: HostEntries::default(), errors: Vec::new() };
    for entry in entries(groups) {
        reader.group(entry);
    }
    reader.errors
}

struct Reader<'a> {
    inventory: &'a mut Inventory,
    entries: HostEntries,
    errors: Vec<InventoryError>,
}

impl Reader<'_> {
    fn group(&mut self, (key, span, value): Entry<'_>) -> Option<GroupId> {
        let Some(name) = key.as_str() else {
            let problem = format!("the group name {} must be a string; put it in quotes", key.json_text());
            let ansible = format!(
                "Unable to add group {0}: Invalid group name supplied, expected a string",
                key.json_text()
            );
            self.errors.push(InventoryError::Name { span, problem, ansible });
            return None;
        };
        let body = value.and_then(Node::as_mapping);
        if body.is_none() && value.is_some_and(|value| !value.is_null()) {
            self.inventory.warnings.push(InventoryWarning::NotAGroup { group: name.to_owned(), span });
            return self.inventory.group_id(name);
        }
        if body.is_none_or(|body| body.iter().next().is_none()) {
            self.inventory.note_maybe_host(key, &Value::Null, span);
        }
        let group = match self.inventory.declare_group(name, span) {
            Ok(group) => group,
            Err(error) => {
                self.errors.push(error);
                return None;
            }
        };
        for (key, entry) in body.into_iter().flat_map(Mapping::iter) {
            self.section(group, name, key, entry.key.span, &entry.value);
        }
        Some(group)
    }

    fn section(&mut self, group: GroupId, name: &str, key: &Key, span: Span, value: &Node) {
        let text = key.json_text();
        let section = key.as_str().filter(|key| KEYS.contains(key));
        // `hosts: name` is short for `hosts: {name: }`.
        if let (Some(section), Some(single)) = (section, value.as_str()) {
            return self.member(section, group, (&Key::from(single), value.span, None));
        }
        match (value.as_mapping(), section) {
            (Some(body), Some(section)) => {
                return entries(body).for_each(|entry| self.member(section, group, entry));
            }
            (Some(_), None) => {
                return self.inventory.warnings.push(InventoryWarning::UnknownKey {
                    group: name.to_owned(),
                    key: text.clone().into_owned(),
                    span,
                    nearest: nearest(&text, KEYS),
                });
            }
            (None, _) => {}
        }
        if value.is_null() {
            // Ansible does not warn of it
            self.inventory
                .skipped
                .extend(section.is_none().then(|| Skipped { what: unknown_key(name, &text), span }));
            return;
        }
        if section.is_none() {
            return self.inventory.warnings.push(InventoryWarning::NotAMapping {
                group: name.to_owned(),
                key: text.clone().into_owned(),
                found: value.describe().into(),
                span,
                nearest: nearest(&text, KEYS),
            });
        }
        let hint = value.as_sequence().map(|_| "Write `name:` with a colon instead of `- name`.".to_owned());
        self.errors.push(InventoryError::Shape {
            span: value.span,
            what: format!("`{text}` of group `{name}`"),
            wanted: "a mapping",
            found: value.describe().into(),
            hint,
        });
    }

    fn member(&mut self, section: &str, group: GroupId, entry: Entry<'_>) {
        let (key, span, value) = entry;
        match section {
            "hosts" => self.host(group, entry),
            "children" => {
                if let Some(child) = self.group(entry) {
                    let result = self.inventory.add_child(group, child, span);
                    self.errors.extend(result.err());
                }
            }
            _ => {
                let value = value.map_or(Value::Null, Node::to_value);
                self.inventory.note_maybe_host(key, &value, span);
                let result = self.inventory.set_group_var(group, key.clone(), value, span);
                self.errors.extend(result.err());
            }
        }
    }

    fn host(&mut self, group: GroupId, (key, span, value): Entry<'_>) {
        let Some(pattern) = key.as_str() else {
            let written = str_of(&key.to_value());
            let problem = format!("the host name {written} must be a string; put it in quotes");
            let ansible = format!(
                "Host pattern {written} must be a string. Enclose integers/floats in quotation marks."
            );
            self.errors.push(InventoryError::Name { span, problem, ansible });
            return;
        };
        let (names, port) = match self.entries.expand(pattern, span) {
            Ok(expanded) => expanded,
            Err(error) => return self.errors.push(error),
        };
        let vars = value.and_then(Node::as_mapping);
        // As in Ansible, any value that is false in Python means that there are no variables.
        if let Some(value) = value.filter(|value| vars.is_none() && value.to_value().is_truthy()) {
            return self.errors.push(InventoryError::Shape {
                span: value.span,
                what: format!("variables of host `{pattern}`"),
                wanted: "a mapping",
                found: value.describe().into(),
                hint: Some(format!("Write `{pattern}: {{name: value}}`.")),
            });
        }
        let vars = vars.map_or_else(Vec::new, |vars| {
            vars.iter().map(|(key, entry)| (key.clone(), entry.value.to_value(), entry.key.span)).collect()
        });
        for (name, value, span) in &vars {
            self.inventory.note_maybe_host(name, value, *span);
        }
        let hosts: Vec<_> =
            names.iter().map(|name| self.inventory.declare_host(name, group, port, span)).collect();
        let result = self.inventory.set_host_vars(&hosts, vars);
        self.errors.extend(result.err());
    }
}
