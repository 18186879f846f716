//! Text in files: decodes a file as an editor has saved it, finds an encoding by its name, and splits lines.
//!
//! Nothing is guessed: a file is UTF-8 unless a byte-order mark or the user names another encoding.

mod codec;

pub use codec::{Codec, CodecError};

use std::borrow::Cow;

const MARK: &str = "\u{feff}";

/// The content of a user's file in UTF-8, without a byte-order mark. Bytes that are not UTF-8 stay in it: the reader
/// keeps them ([`crate::raw`]), or reports their position.
///
/// # Errors
/// The file has a zero byte, or is not the UTF-16 that its mark names.
pub fn to_utf8(bytes: &[u8]) -> Result<Cow<'_, [u8]>, NotText> {
    let (text, encoding, is_malformed) = encoding_rs::UTF_8.decode(bytes);
    let line_of = |at: usize| text[..at].matches('\n').count() + 1;
    if let Some(at) = text.find('\0') {
        return Err(NotText::ZeroByte { line: line_of(at) });
    }
    if is_malformed && encoding != encoding_rs::UTF_8 {
        let line = line_of(text.find(char::REPLACEMENT_CHARACTER).unwrap_or_default());
        return Err(NotText::InvalidUtf16 { line });
    }
    Ok(match text {
        _ if is_malformed => Cow::Borrowed(bytes.strip_prefix(MARK.as_bytes()).unwrap_or(bytes)),
        Cow::Borrowed(text) => Cow::Borrowed(text.as_bytes()),
        Cow::Owned(text) => Cow::Owned(text.into_bytes()),
    })
}

/// The byte-order mark at the beginning of a decoded text, or nothing; and the rest of the text.
pub fn split_mark(text: &str) -> (&str, &str) {
    text.split_at(if text.starts_with(MARK) { MARK.len() } else { 0 })
}

/// A decoded text without its byte-order mark.
pub fn without_mark(text: &str) -> &str {
    split_mark(text).1
}

/// Why a file cannot be read as text. Lines are counted from 1.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum NotText {
    /// The file is a binary, UTF-32, or UTF-16 without a byte-order mark.
    #[error("line {line} has a zero byte, so the file is not UTF-8 text: save it as UTF-8")]
    ZeroByte {
        /// The line of the first one.
        line: usize,
    },
    /// The file has the byte-order mark of UTF-16, but is damaged.
    #[error("the file begins as UTF-16, but line {line} is not: save it as UTF-8")]
    InvalidUtf16 {
        /// The first line with an invalid character.
        line: usize,
    },
}

/// Whether the bytes begin with the byte-order mark of UTF-16.
pub fn is_utf16(bytes: &[u8]) -> bool {
    encoding_rs::Encoding::for_bom(bytes).is_some_and(|(encoding, _)| encoding != encoding_rs::UTF_8)
}

/// The lines of a text, without their ends: LF, CR LF or CR.
pub fn lines(text: &str) -> impl Iterator<Item = &str> {
    let mut rest = text;
    std::iter::from_fn(move || {
        let end = rest.find(['\n', '\r']).unwrap_or(rest.len());
        let (line, after) = rest.split_at(end);
        let none_left = rest.is_empty();
        rest = after.strip_prefix("\r\n").or_else(|| after.get(1..)).unwrap_or_default();
        (!none_left).then_some(line)
    })
}

/// The lines as Python's `str.splitlines(keep)` returns them: it knows more line ends than [`lines`].
pub fn split_lines(text: &str, keep: bool) -> impl Iterator<Item = &str> + Clone {
    let is_end = |c| {
        matches!(
            c,
            '\n' | '\r' | '\u{b}' | '\u{c}' | '\u{1c}'..='\u{1e}' | '\u{85}' | '\u{2028}' | '\u{2029}'
        )
    };
    let mut rest = text;
    std::iter::from_fn(move || {
        let (at, end) = rest.char_indices().find(|(_, c)| is_end(*c)).map_or((rest.len(), 0), |(at, c)| {
            (at, if rest[at..].starts_with("\r\n") { 2 } else { c.len_utf8() })
        });
        let line;
        (line, rest) = rest.split_at(at + end);
        (!line.is_empty()).then(|| if keep { line } else { &line[..at] })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn utf16(text: &str, order: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(order).collect()
    }

    #[test]
    fn a_file_with_a_mark_has_the_text_of_one_without() {
        let text = "a: Köln 👍\n";
        let marked = format!("\u{feff}{text}");
        for file in
            [utf16(&marked, u16::to_le_bytes), utf16(&marked, u16::to_be_bytes), marked.into(), text.into()]
        {
            assert_eq!(to_utf8(&file).unwrap(), text.as_bytes(), "{file:?}");
        }
        for file in [&b"K\xf6ln"[..], b"\xef\xbb\xbfK\xf6ln"] {
            assert_eq!(to_utf8(file).unwrap(), &b"K\xf6ln"[..]);
        }
    }

    #[test]
    fn what_is_not_text_is_refused_with_its_line() {
        for (file, expected) in [
            (utf16("a: 1", u16::to_le_bytes), NotText::ZeroByte { line: 1 }),
            (b"\xff\xfe\0\0a\0\0\0".to_vec(), NotText::ZeroByte { line: 1 }),
            (b"a\nb\n\0".to_vec(), NotText::ZeroByte { line: 3 }),
            (b"\xff\xfea\0\n\0b".to_vec(), NotText::InvalidUtf16 { line: 2 }),
            (b"\xff\xfe\0\xd8a\0".to_vec(), NotText::InvalidUtf16 { line: 1 }),
        ] {
            assert_eq!(to_utf8(&file), Err(expected), "{file:?}");
        }
    }

    #[test]
    fn lines_end_with_lf_crlf_or_cr() {
        assert_eq!(lines("a\r\nb\rc\n\nd").collect::<Vec<_>>(), ["a", "b", "c", "", "d"]);
        assert_eq!(lines("ä\r").collect::<Vec<_>>(), ["ä"]);
        assert_eq!(lines("").count(), 0);
    }
}
