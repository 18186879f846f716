//! YAML 1.1, read and written as PyYAML does, with the position of every value.
//!
//! In: text and a [`FileId`]. Out: [`Document`]s of [`Node`]s with warnings, or a [`YamlError`] that says how to
//! correct the text.
//! Scalars resolve as in PyYAML's `SafeLoader` (`yes`, `0644`, `1_000`, `12:30:45`); dates are strings with a mark
//! ([`quorate_value::date`]). Merge keys are expanded, duplicate keys cause a warning, and the tags `!vault` and
//! `!unsafe` are supported.
//!
//! **Invariant:** whatever the text is, this crate does not panic, recurse deeper than [`MAX_DEPTH`], or exhaust the
//! memory by expanding aliases. Checked in `tests/it/laws.rs`.
//!
//! Not here: templates, Ansible's keywords, decryption.

mod compose;
mod emit;
mod error;
mod hint;
mod json;
mod libyaml;
mod locate;
mod nearest;
mod node;
mod scalar;
mod timestamp;

pub use compose::{Document, MAX_DEPTH, MAX_NODES, ParseOptions, read_unsafe_as_text};
pub use emit::{EmitError, EmitStyle, is_unsafe, to_yaml};
pub use error::{Typo, YamlError, YamlWarning};
pub use hint::{MisplacedSpace, misplaced_space};
pub use libyaml::ScalarStyle;
pub use locate::locate;
pub use nearest::{nearest, one_typo};
pub use node::{Mapping, MappingEntry, Node, NodeKind, Scalar, Sequence};

use quorate_value::{FileId, Span};
use std::path::Path;
use std::sync::Arc;

/// Reads the only document of a trusted text, in YAML or JSON. A second document is an error; an empty text is null.
pub fn parse(text: &str, file: FileId) -> Result<Document, YamlError> {
    compose::single(&json::as_yaml(text), file, ParseOptions::default())
}

/// Reads the only document of a text, with options. Unlike [`parse`], this does not check whether the text is JSON.
pub fn parse_with(text: &str, file: FileId, options: ParseOptions) -> Result<Document, YamlError> {
    compose::single(text, file, options)
}

/// Reads all documents of a text with the default options.
pub fn parse_all(text: &str, file: FileId) -> Result<Vec<Document>, YamlError> {
    compose::documents(text, file, ParseOptions::default())
}

/// Reads all documents of a text with options.
pub fn parse_all_with(text: &str, file: FileId, options: ParseOptions) -> Result<Vec<Document>, YamlError> {
    compose::documents(text, file, options)
}

/// Registers a file with its content, and reads its only document.
pub fn parse_file(path: &Path, bytes: &[u8]) -> Result<Document, YamlError> {
    let bytes = quorate_value::encoding::to_utf8(bytes).map_err(|why| {
        YamlError::new(Span::new(FileId::register(path, Arc::from("")), 0, 0), why.to_string())
    })?;
    let file = FileId::register(path, Arc::from(String::from_utf8_lossy(&bytes)));
    parse(decode(&bytes, file)?, file)
}

/// Converts the bytes of a file to text. The error has the position of the first byte that is not UTF-8.
pub fn decode(bytes: &[u8], file: FileId) -> Result<&str, YamlError> {
    std::str::from_utf8(bytes).map_err(|error| {
        let before = String::from_utf8_lossy(&bytes[..error.valid_up_to()]);
        let mark = hint::place_of(&before, before.len());
        let byte = bytes.get(error.valid_up_to()).copied().unwrap_or_default();
        YamlError::new(
            Span::new(file, mark.line.saturating_add(1), mark.column.saturating_add(1)),
            format!("the byte 0x{byte:02x} here is not UTF-8"),
        )
        .hint("Save the file as UTF-8.")
    })
}
