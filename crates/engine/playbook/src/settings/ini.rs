//! Parses `ansible.cfg` as Python's `configparser` does, with comments after ` ;`.
//!
//! In: the bytes of the file. Out: its entries with their lines, or the line that is invalid, and why. Line ends of all
//! systems are supported, and a byte order mark is ignored.

use quorate_value::encoding::{NotText, lines, to_utf8};
use quorate_value::ini::{Dialect, Ini, Mistake, MistakeKind};
use quorate_value::raw;

/// A line that cannot be parsed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IniError {
    /// The line number, counted from 1.
    pub line: usize,
    /// What is wrong with it, and what to do.
    pub text: String,
}

/// Reads the file.
pub fn parse_ini(bytes: &[u8]) -> Result<Ini, IniError> {
    let dialect = Dialect { inline_comments: true, ..Dialect::default() };
    let text = raw::decode(&to_utf8(bytes).map_err(|error| {
        let (NotText::ZeroByte { line } | NotText::InvalidUtf16 { line }) = error;
        IniError { line, text: error.to_string() }
    })?);
    // Comments may have any encoding.
    for (line, text) in (1..).zip(lines(&text)) {
        let bytes = raw::encode(dialect.without_comment(text).unwrap_or_default());
        if let Err(error) = std::str::from_utf8(&bytes) {
            let text =
                format!("the byte 0x{:02x} is not UTF-8: save the file as UTF-8", bytes[error.valid_up_to()]);
            return Err(IniError { line, text });
        }
    }
    let ini = Ini::parse(&text, dialect);
    let Some(Mistake { line, kind }) = ini.mistakes.first() else { return Ok(ini) };
    let text = match kind {
        MistakeKind::OutsideSection(text) => {
            format!("`{}` is outside any section: write `[defaults]` above it", text.trim())
        }
        MistakeKind::Invalid(text) => format!("`{}` is neither a section nor `key = value`", text.trim()),
        MistakeKind::RepeatedSection { name, earlier } => {
            format!("the section [{name}] already exists on line {earlier}: merge them")
        }
        MistakeKind::RepeatedEntry { name, earlier, .. } => {
            format!("`{name}` is already set on line {earlier}: remove one of them")
        }
    };
    Err(IniError { line: *line, text })
}

/// The value of a key. `[DEFAULT]` applies only to sections that exist.
pub(super) fn get<'a>(ini: &'a Ini, section: &str, key: &str) -> Option<&'a str> {
    Some(ini.get(section, key).filter(|_| ini.sections.contains_key(section))?.text())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn value(text: &[u8], key: &str) -> Result<Option<String>, String> {
        let ini = parse_ini(text).map_err(|error| format!("{}: {}", error.line, error.text))?;
        Ok(get(&ini, "defaults", key).map(str::to_owned))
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
            (b"[\0d\0\0", "1: line 1 has a zero byte, so the file is not UTF-8 text: save it as UTF-8"),
        ] {
            assert_eq!(value(text, "user"), Err(expected.to_owned()));
        }
    }
}
