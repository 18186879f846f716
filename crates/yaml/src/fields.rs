//! Reads a mapping field by field, so that unknown keys can be reported with their positions.

use crate::{Mapping, MappingEntry, Node, YamlError, did_you_mean, nearest};
use quorate_value::{Key, Span};

/// An unknown key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnknownField {
    /// The key as text.
    pub name: String,
    /// Its position.
    pub span: Span,
    /// Similar known names, the most similar first.
    pub similar: Vec<String>,
}

/// A mapping that is being read. Every requested name counts as known; [`Fields::finish`] reports the other keys.
#[derive(Debug)]
pub struct Fields<'n> {
    node: &'n Node,
    mapping: &'n Mapping,
    what: &'n str,
    known: Vec<&'n str>,
}

impl<'n> Fields<'n> {
    /// Starts to read a mapping. `what` is its name in messages, with an article: `a play`.
    pub fn of(node: &'n Node, what: &'n str) -> Result<Self, YamlError> {
        let mapping = node.as_mapping().ok_or_else(|| {
            YamlError::new(node.span, format!("{what} must be a mapping, but this is {}", node.describe()))
        })?;
        Ok(Fields { node, mapping, what, known: Vec::new() })
    }

    /// The node of the mapping.
    pub fn node(&self) -> &'n Node {
        self.node
    }

    /// The value of a field, if the field exists.
    pub fn get(&mut self, name: &'n str) -> Option<&'n Node> {
        self.entry(name).map(|entry| &entry.value)
    }

    /// Key and value of a field, if the field exists.
    pub fn entry(&mut self, name: &'n str) -> Option<&'n MappingEntry> {
        self.know([name]);
        self.mapping.entry(name)
    }

    /// The value of a required field; an error if it is missing.
    pub fn required(&mut self, name: &'n str) -> Result<&'n Node, YamlError> {
        let (node, what) = (self.node, self.what);
        self.get(name).ok_or_else(|| YamlError::new(node.span, format!("{what} needs `{name}`")))
    }

    /// The deserialized value of a field; `None` if the field is absent or null.
    pub fn decode<T: serde::de::DeserializeOwned>(&mut self, name: &'n str) -> Result<Option<T>, YamlError> {
        self.get(name).filter(|node| !node.is_null()).map(Node::decode).transpose()
    }

    /// Marks names as known without reading their fields.
    pub fn know(&mut self, names: impl IntoIterator<Item = &'n str>) {
        for name in names {
            if !self.known.contains(&name) {
                self.known.push(name);
            }
        }
    }

    /// The entries whose names are not known so far, in order.
    pub fn rest(&self) -> impl Iterator<Item = (&'n Key, &'n MappingEntry)> {
        let known = self.known.clone();
        self.mapping.iter().filter(move |(key, _)| key.as_str().is_none_or(|name| !known.contains(&name)))
    }

    /// The unknown keys, each with similar known names.
    pub fn unknown(&self) -> Vec<UnknownField> {
        self.rest()
            .map(|(key, entry)| {
                let name = quorate_value::str_of(&key.to_value());
                let similar =
                    nearest(&name, self.known.iter().copied()).into_iter().map(str::to_owned).collect();
                UnknownField { name, span: entry.key.span, similar }
            })
            .collect()
    }

    /// Fails if there are unknown keys. One error reports all of them.
    pub fn finish(self) -> Result<(), YamlError> {
        let errors = self.unknown().into_iter().map(|field| {
            let error = YamlError::new(field.span, format!("{} has no `{}`", self.what, field.name));
            match did_you_mean(&field.name, self.known.iter().copied()) {
                Some(hint) => error.hint(hint),
                None => error,
            }
        });
        YamlError::all(errors.collect()).map_or(Ok(()), Err)
    }
}
