//! Converts places in a text to those of editors, and finds the context of a cursor in YAML that may be incomplete.

use lsp_types::{Position, Range, Uri};
use std::path::{Path, PathBuf};
use std::str::FromStr as _;

/// Converts a line and a column, which count from 1 in characters, to a position of the protocol, which counts from 0
/// in UTF-16 code units.
pub(crate) fn position(text: &str, line: u32, column: u32) -> Position {
    let row = text.split('\n').nth((line as usize).saturating_sub(1)).unwrap_or_default();
    let units: usize = row.chars().take((column as usize).saturating_sub(1)).map(char::len_utf16).sum();
    Position::new(line.saturating_sub(1), u32::try_from(units).unwrap_or(0))
}

/// Converts a position of the protocol to a line and a column.
pub(crate) fn place(text: &str, position: Position) -> (u32, u32) {
    let row = text.split('\n').nth(position.line as usize).unwrap_or_default();
    let mut units = 0;
    let mut column = 0;
    for c in row.chars() {
        if units >= position.character {
            break;
        }
        units += u32::try_from(c.len_utf16()).unwrap_or(1);
        column += 1;
    }
    (position.line + 1, column + 1)
}

/// The range of a word with `length` characters.
pub(crate) fn range(text: &str, line: u32, column: u32, length: u32) -> Range {
    Range::new(position(text, line, column), position(text, line, column + length))
}

/// The path of a `file://` URI.
pub(crate) fn path_of(uri: &Uri) -> Option<PathBuf> {
    let rest = uri.as_str().strip_prefix("file://")?;
    let mut bytes = Vec::with_capacity(rest.len());
    let mut all = rest.bytes();
    while let Some(byte) = all.next() {
        if byte == b'%' {
            let hex = [all.next()?, all.next()?];
            bytes.push(u8::from_str_radix(std::str::from_utf8(&hex).ok()?, 16).ok()?);
        } else {
            bytes.push(byte);
        }
    }
    String::from_utf8(bytes).ok().map(PathBuf::from)
}

/// The `file://` URI of a path.
pub(crate) fn uri_of(path: &Path) -> Option<Uri> {
    let mut text = String::from("file://");
    for byte in path.to_str()?.bytes() {
        if byte.is_ascii_alphanumeric() || b"/-_.~".contains(&byte) {
            text.push(char::from(byte));
        } else {
            text.push_str(&format!("%{byte:02X}"));
        }
    }
    Uri::from_str(&text).ok()
}

/// The context of a cursor.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct CursorContext {
    /// Keys of the mappings around, outermost first.
    pub(crate) keys: Vec<String>,
    /// The other keys of the mapping in which the cursor is.
    pub(crate) siblings: Vec<String>,
    /// The key whose value the cursor is in, if it is in one.
    pub(crate) key: Option<String>,
    /// The part of the word before the cursor.
    pub(crate) word: String,
    /// The part of the line before the cursor.
    pub(crate) before: String,
}

fn indent(line: &str) -> usize {
    line.len() - line.trim_start_matches([' ', '-']).len()
}

fn key(line: &str) -> Option<&str> {
    let text = line.trim_start_matches([' ', '-']);
    let (name, _) = text.split_once(':')?;
    let good = !name.is_empty() && name.chars().all(|c| c.is_alphanumeric() || matches!(c, '_' | '.' | '-'));
    good.then_some(name)
}

/// Finds the context of a cursor, whose line and column count from 1. It uses the indentation, because text that is
/// being typed is often not valid YAML.
pub(crate) fn context(text: &str, line: u32, column: u32) -> CursorContext {
    let lines: Vec<&str> = text.split('\n').collect();
    let at = (line as usize).saturating_sub(1);
    let row = lines.get(at).copied().unwrap_or_default();
    let before: String = row.chars().take((column as usize).saturating_sub(1)).collect();
    let start =
        before.rfind(|c: char| !(c.is_alphanumeric() || matches!(c, '_' | '.'))).map_or(0, |at| at + 1);
    let word = before[before.char_indices().map(|(i, _)| i).find(|i| *i >= start).unwrap_or(before.len())..]
        .to_owned();
    let own = if row.trim().is_empty() { before.len() } else { indent(row) };
    let own = if before.trim_matches([' ', '-']).is_empty() {
        before.len().max(own.min(before.len()))
    } else {
        own
    };
    let written = key(&before).filter(|name| before.contains(&format!("{name}:"))).map(str::to_owned);
    let mut keys = Vec::new();
    let mut siblings = Vec::new();
    let begins = row.trim_start().starts_with('-');
    // only lines with less indentation than this are around the cursor
    let mut limit = if begins { row.len() - row.trim_start().len() + 1 } else { own };
    let mut same_item = !begins;
    let skip = |line: &str| line.trim().is_empty() || line.trim_start().starts_with('#');
    for above in lines[..at.min(lines.len())].iter().rev().filter(|line| !skip(line)) {
        let depth = indent(above);
        let dash = above.trim_start().starts_with('-');
        let outer = above.len() - above.trim_start().len();
        if same_item && depth == own {
            siblings.extend(key(above).map(str::to_owned));
            if dash {
                same_item = false;
                limit = outer + 1;
            }
        } else if depth < limit {
            same_item = false;
            keys.extend(key(above).map(str::to_owned));
            limit = if dash { outer + 1 } else { depth };
        } else if dash && outer < limit {
            // the list item of the last key begins here, so its list has less indentation
            limit = outer + 1;
        }
    }
    for below in lines.iter().skip(at + 1).filter(|line| !skip(line)) {
        if indent(below) < own || below.trim_start().starts_with('-') {
            break;
        }
        if indent(below) == own {
            siblings.extend(key(below).map(str::to_owned));
        }
    }
    keys.reverse();
    CursorContext { keys, siblings, key: written, word, before }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn places_are_converted_both_ways() {
        let text = "a: 1\nü𝄞x: 2\n";
        assert_eq!(position(text, 2, 3), Position::new(1, 3));
        assert_eq!(place(text, Position::new(1, 3)), (2, 3));
        assert_eq!(place(text, Position::new(0, 3)), (1, 4));
    }

    #[test]
    fn paths_are_converted_both_ways() {
        let path = Path::new("/tmp/a b/ü.yml");
        let uri = uri_of(path).unwrap();
        assert_eq!(uri.as_str(), "file:///tmp/a%20b/%C3%BC.yml");
        assert_eq!(path_of(&uri).as_deref(), Some(path));
    }

    #[test]
    fn cursor_context_has_keys_and_siblings() {
        let text =
            "- hosts: all\n  tasks:\n    - name: x\n      copy:\n        de\n        src: a\n    - na\n";
        let it = context(text, 5, 11);
        assert_eq!((it.keys, it.word.as_str()), (vec!["tasks".to_owned(), "copy".to_owned()], "de"));
        assert_eq!(it.siblings, ["src"]);
        let it = context(text, 7, 9);
        assert_eq!((it.keys, it.word.as_str(), it.key), (vec!["tasks".to_owned()], "na", None));
        let it = context(text, 1, 11);
        assert_eq!((it.key.as_deref(), it.word.as_str()), (Some("hosts"), "a"));
    }
}
