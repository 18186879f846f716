//! Parses `ansible.cfg` as Python's `configparser` does, with comments after ` ;`.
//!
//! In: the bytes of the file. Out: its entries with their lines, or the line that is invalid, and why. Line ends of all
//! systems are supported, and a byte order mark is ignored.

use quorate_value::encoding::to_utf8;
use std::collections::{BTreeMap, HashMap};

/// The value of a key in a section.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct IniEntry {
    pub(super) value: String,
    pub(super) line: usize,
}

/// The entries by section and key. Keys are in lower case.
#[derive(Debug, Clone, Default)]
pub(super) struct Ini {
    entries: HashMap<(String, String), IniEntry>,
    sections: BTreeMap<String, usize>,
}

/// A line that cannot be parsed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IniError {
    /// The line number, counted from 1.
    pub line: usize,
    /// What is wrong with it, and what to do.
    pub text: String,
}

/// The section whose entries apply to all sections.
const DEFAULT_SECTION: &str = "DEFAULT";

impl Ini {
    pub(super) fn get(&self, section: &str, key: &str) -> Option<&IniEntry> {
        let here = |section: &str| self.entries.get(&(section.to_owned(), key.to_owned()));
        here(section).or_else(|| here(DEFAULT_SECTION).filter(|_| self.sections.contains_key(section)))
    }

    /// The sections and keys of all entries.
    pub(super) fn names(&self) -> impl Iterator<Item = (&str, &str)> {
        self.entries.keys().map(|(section, key)| (section.as_str(), key.as_str()))
    }

    pub(super) fn parse(bytes: &[u8]) -> Result<Ini, IniError> {
        let bytes = to_utf8(bytes).map_err(|error| IniError { line: 1, text: error.to_string() })?;
        let bytes = bytes.strip_prefix(b"\xef\xbb\xbf").unwrap_or(&bytes);
        let mut ini = Ini::default();
        let mut section: Option<String> = None;
        // The last entry and its indentation: lines with more indentation continue its value.
        let mut open: Option<((String, String), usize)> = None;
        for (index, line) in lines(bytes).into_iter().enumerate() {
            let number = index + 1;
            let wrong = |text| IniError { line: number, text };
            let Some(line) = without_comment(line) else { continue };
            let text = std::str::from_utf8(line).map_err(|error| {
                let byte = line.get(error.valid_up_to()).copied().unwrap_or_default();
                wrong(format!("the byte 0x{byte:02x} is not UTF-8: save the file as UTF-8"))
            })?;
            let trimmed = text.trim();
            let indent = text.chars().take_while(|c| c.is_whitespace()).count();
            if trimmed.is_empty() {
                // An empty line belongs to the value if the value continues after it.
                if let Some((key, _)) = &open
                    && let Some(entry) = ini.entries.get_mut(key)
                {
                    entry.value.push('\n');
                }
                continue;
            }
            if let Some((key, from)) = &open
                && indent > *from
                && let Some(entry) = ini.entries.get_mut(key)
            {
                entry.value.push('\n');
                entry.value.push_str(trimmed);
                continue;
            }
            if let Some(name) = trimmed.strip_prefix('[').and_then(|rest| Some(&rest[..rest.rfind(']')?])) {
                if let Some(before) = ini.sections.insert(name.to_owned(), number)
                    && name != DEFAULT_SECTION
                {
                    return Err(wrong(format!(
                        "the section [{name}] already exists on line {before}: merge them"
                    )));
                }
                section = Some(name.to_owned());
                open = None;
                continue;
            }
            let Some(section) = &section else {
                return Err(wrong(format!(
                    "`{trimmed}` is outside any section: write `[defaults]` above it"
                )));
            };
            let entry = trimmed.split_once(['=', ':']).filter(|(key, _)| !key.trim().is_empty());
            let Some((key, value)) = entry else {
                return Err(wrong(format!("`{trimmed}` is neither a section nor `key = value`")));
            };
            let key = (section.clone(), key.trim().to_lowercase());
            let entry = IniEntry { value: value.trim().to_owned(), line: number };
            if let Some(before) = ini.entries.insert(key.clone(), entry) {
                return Err(wrong(format!(
                    "`{}` is already set on line {}: remove one of them",
                    key.1, before.line
                )));
            }
            open = Some((key, indent));
        }
        for entry in ini.entries.values_mut() {
            entry.value.truncate(entry.value.trim_end().len());
        }
        Ok(ini)
    }
}

/// The lines of a text, which end with LF, CR LF or CR.
fn lines(bytes: &[u8]) -> Vec<&[u8]> {
    let mut out = Vec::new();
    let mut rest = bytes;
    while let Some(at) = rest.iter().position(|byte| matches!(byte, b'\n' | b'\r')) {
        out.push(&rest[..at]);
        let end = if rest[at..].starts_with(b"\r\n") { 2 } else { 1 };
        rest = &rest[at + end..];
    }
    if !rest.is_empty() {
        out.push(rest);
    }
    out
}

/// The line without its comment; `None` if the line contains nothing else.
fn without_comment(line: &[u8]) -> Option<&[u8]> {
    let begins = |line: &[u8]| line.iter().find(|byte| !byte.is_ascii_whitespace()).copied();
    if begins(line) == Some(b'#') {
        return None;
    }
    let comment =
        (0..line.len()).find(|at| line[*at] == b';' && (*at == 0 || line[at - 1].is_ascii_whitespace()));
    match comment {
        Some(at) => begins(&line[..at]).map(|_| &line[..at]),
        None => Some(line),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn value(text: &[u8], key: &str) -> Result<Option<String>, String> {
        let ini = Ini::parse(text).map_err(|error| format!("{}: {}", error.line, error.text))?;
        Ok(ini.get("defaults", key).map(|entry| entry.value.clone()))
    }

    #[test]
    fn entries_are_read_as_by_configparser() {
        for (text, expected) in [
            ("[defaults]\nuser=x", "x"),
            ("[defaults]\r\nuser = x\r\n", "x"),
            ("[defaults]\ruser: x\r", "x"),
            ("\u{feff}[defaults]\nUSER = x", "x"),
            ("[defaults] ; here\nuser = x ; y", "x"),
            ("[defaults]\nuser = x\t;y", "x"),
            ("[defaults]\nuser = x;y #z", "x;y #z"),
            ("[defaults]\nuser=;x", ";x"),
            ("[defaults]\nuser = a = b", "a = b"),
            ("[defaults]\n  user = x", "x"),
            ("[defaults]\nuser = a\n  b\n# c\n\n  d\n\n[x]", "a\nb\n\nd"),
            ("[DEFAULT]\nuser = x\n[defaults]", "x"),
            ("[defaults]\nuser = %(x)s 100%", "%(x)s 100%"),
        ] {
            assert_eq!(value(text.as_bytes(), "user"), Ok(Some(expected.to_owned())), "{text:?}");
        }
        let utf16: Vec<u8> =
            "\u{feff}[defaults]\nuser = Jörg".encode_utf16().flat_map(u16::to_le_bytes).collect();
        assert_eq!(value(&utf16, "user"), Ok(Some("Jörg".into())));
        assert_eq!(value(b"[DEFAULT]\nuser = x", "user"), Ok(None));
        assert_eq!(value(b"[defaults]\n# K\xf6ln\nuser = x ; K\xf6ln", "user"), Ok(Some("x".into())));
    }

    #[test]
    fn errors_have_line_numbers() {
        for (text, expected) in [
            (&b"user = x"[..], "1: `user = x` is outside any section: write `[defaults]` above it"),
            (b"[defaults\nuser = x", "1: `[defaults` is outside any section: write `[defaults]` above it"),
            (b"[defaults]\n\nuser", "3: `user` is neither a section nor `key = value`"),
            (b"[defaults]\n= x", "2: `= x` is neither a section nor `key = value`"),
            (b"[defaults]\na=1\nA=2", "3: `a` is already set on line 2: remove one of them"),
            (
                b"[defaults]\na=1\n[defaults]\nb=1",
                "3: the section [defaults] already exists on line 1: merge them",
            ),
            (b"[defaults]\nuser = K\xf6ln", "2: the byte 0xf6 is not UTF-8: save the file as UTF-8"),
            (b"[\0d\0\0", "1: the file is UTF-16, not UTF-8: save it as UTF-8"),
        ] {
            assert_eq!(value(text, "user"), Err(expected.to_owned()));
        }
    }
}
