//! Nodes: the values of a document with their positions.

use crate::ScalarStyle;
use quorate_value::{Dict, Key, Keyed, Span, Str, Value};
use std::collections::HashMap;
use std::sync::Arc;

/// A value in a document. Cloning is cheap: contents are shared, also between an anchor and its aliases.
#[derive(Debug, Clone)]
pub struct Node {
    /// Its start: that of its tag or anchor, if it has one.
    pub span: Span,
    /// The position after its end.
    pub end: Span,
    /// The resolved tag, if the node has one: `!vault`, `!unsafe`, `tag:yaml.org,2002:str`.
    pub tag: Option<Arc<str>>,
    /// The kind, with the content.
    pub kind: NodeKind,
}

/// The kind and content of a node.
#[derive(Debug, Clone)]
pub enum NodeKind {
    /// A string, a number, a boolean, or null.
    Scalar(Scalar),
    /// `- a` or `[a]`.
    Sequence(Sequence),
    /// `a: b` or `{a: b}`.
    Mapping(Mapping),
}

/// A scalar, resolved according to YAML 1.1.
#[derive(Debug, Clone)]
pub struct Scalar {
    /// The value. Strings are trusted, except with `!unsafe` or if the options say otherwise. `!vault` gives
    /// [`Value::Vault`].
    pub value: Value,
    /// The style in which it is written.
    pub style: ScalarStyle,
    /// The text as written, if it differs from the value.
    pub(crate) written: Option<Arc<str>>,
}

impl Scalar {
    /// The text as written, without quotes and escapes: `0644` if the value is 420.
    pub fn text(&self) -> &str {
        match (&self.written, &self.value) {
            (Some(text), _) => text,
            (None, Value::Str(text) | Value::Vault(text)) => text,
            (None, _) => "",
        }
    }
}

/// Number of nodes in a subtree, and its height, with aliases expanded.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Size {
    pub(crate) nodes: u64,
    pub(crate) height: u32,
}

/// The items of a sequence. Dereferences to a slice.
#[derive(Debug, Clone)]
pub struct Sequence {
    pub(crate) items: Arc<Vec<Node>>,
    pub(crate) size: Size,
}

impl std::ops::Deref for Sequence {
    type Target = [Node];
    fn deref(&self) -> &[Node] {
        &self.items
    }
}

/// A key of a mapping and its value.
#[derive(Debug, Clone)]
pub struct MappingEntry {
    /// The key as written; if it occurs twice, the one whose value is used.
    pub key: Node,
    /// The value.
    pub value: Node,
}

/// The entries of a mapping in order, with merge keys expanded and duplicate keys removed.
#[derive(Debug, Clone)]
pub struct Mapping {
    pub(crate) entries: Arc<Keyed<MappingEntry>>,
    pub(crate) size: Size,
}

impl Mapping {
    /// The value of a string key.
    pub fn get(&self, key: &str) -> Option<&Node> {
        self.entries.get(key).map(|entry| &entry.value)
    }

    /// Key and value nodes of a string key.
    pub fn entry(&self, key: &str) -> Option<&MappingEntry> {
        self.entries.get(key)
    }

    /// Keys with their nodes, in order.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = (&Key, &MappingEntry)> {
        self.entries.iter()
    }

    /// The number of entries.
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    /// Whether the mapping has no entries.
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }
}

impl Node {
    /// Describes the node in a message: `a mapping`, `a list`, `a string`, `a number`, …
    pub fn describe(&self) -> &'static str {
        match &self.kind {
            NodeKind::Mapping(_) => "a mapping",
            NodeKind::Sequence(_) => "a list",
            NodeKind::Scalar(scalar) => match scalar.value {
                Value::Null => "an empty value",
                Value::Bool(_) => "a boolean",
                Value::Int(_) | Value::Big(_) => "an integer",
                Value::Float(_) => "a number",
                Value::Vault(_) => "an encrypted value",
                _ => "a string",
            },
        }
    }

    /// The mapping, if the node is one.
    pub fn as_mapping(&self) -> Option<&Mapping> {
        match &self.kind {
            NodeKind::Mapping(mapping) => Some(mapping),
            _ => None,
        }
    }

    /// The items, if the node is a sequence.
    pub fn as_sequence(&self) -> Option<&[Node]> {
        match &self.kind {
            NodeKind::Sequence(items) => Some(items),
            _ => None,
        }
    }

    /// The scalar, if the node is one.
    pub fn as_scalar(&self) -> Option<&Scalar> {
        match &self.kind {
            NodeKind::Scalar(scalar) => Some(scalar),
            _ => None,
        }
    }

    /// The text, if the value is a string.
    pub fn as_str(&self) -> Option<&str> {
        self.as_text().map(Str::as_str)
    }

    /// The text with its marks, if the value is a string.
    pub fn as_text(&self) -> Option<&Str> {
        self.as_scalar()?.value.as_text()
    }

    /// Whether the value is null.
    pub fn is_null(&self) -> bool {
        self.as_scalar().is_some_and(|scalar| scalar.value.is_null())
    }

    /// The value of a string key, if the node is a mapping that has it.
    pub fn get(&self, key: &str) -> Option<&Node> {
        self.as_mapping()?.get(key)
    }

    /// The value that Ansible would load. Nodes that aliases share in the document are shared in the value, too.
    ///
    /// `!!set` becomes the list of its members, `!!omap` and `!!pairs` a list of pairs.
    pub fn to_value(&self) -> Value {
        self.value(&mut HashMap::new())
    }

    fn value(&self, converted: &mut HashMap<(usize, bool), Value>) -> Value {
        let (address, shared) = match &self.kind {
            NodeKind::Scalar(scalar) => return scalar.value.clone(),
            NodeKind::Sequence(items) => {
                (Arc::as_ptr(&items.items) as usize, Arc::strong_count(&items.items) > 1)
            }
            NodeKind::Mapping(mapping) => {
                (Arc::as_ptr(&mapping.entries) as usize, Arc::strong_count(&mapping.entries) > 1)
            }
        };
        let is_set_or_pairs = matches!(self.tag.as_deref(), Some(tag::SET | tag::OMAP | tag::PAIRS));
        if shared && let Some(value) = converted.get(&(address, is_set_or_pairs)) {
            return value.clone();
        }
        let value = match &self.kind {
            NodeKind::Scalar(scalar) => scalar.value.clone(),
            NodeKind::Mapping(mapping) if is_set_or_pairs => {
                mapping.iter().map(|(key, _)| key.to_value()).collect()
            }
            NodeKind::Mapping(mapping) => Value::dict(
                mapping
                    .iter()
                    .map(|(key, entry)| (key.clone(), entry.value.value(converted)))
                    .collect::<Dict>(),
            ),
            NodeKind::Sequence(items) if is_set_or_pairs => {
                let pairs = items.iter().filter_map(Node::as_mapping).flat_map(Mapping::iter);
                pairs
                    .map(|(key, entry)| Value::list([key.to_value(), entry.value.value(converted)]))
                    .collect()
            }
            NodeKind::Sequence(items) => items.iter().map(|item| item.value(converted)).collect(),
        };
        if shared {
            converted.insert((address, is_set_or_pairs), value.clone());
        }
        value
    }

    pub(crate) fn size(&self) -> Size {
        match &self.kind {
            NodeKind::Scalar(_) => Size { nodes: 1, height: 1 },
            NodeKind::Sequence(items) => items.size,
            NodeKind::Mapping(mapping) => mapping.size,
        }
    }
}

/// Names of tags.
pub(crate) mod tag {
    pub(crate) const PREFIX: &str = "tag:yaml.org,2002:";
    pub(crate) const SET: &str = "tag:yaml.org,2002:set";
    pub(crate) const OMAP: &str = "tag:yaml.org,2002:omap";
    pub(crate) const PAIRS: &str = "tag:yaml.org,2002:pairs";
    pub(crate) const VAULT: &str = "!vault";
    pub(crate) const VAULT_OLD: &str = "!vault-encrypted";
    pub(crate) const UNSAFE: &str = "!unsafe";
}
