//! Encodings of text files: finds UTF-16 and UTF-32, converts them to UTF-8, and splits lines.

use std::borrow::Cow;

/// The encoding's name if the bytes are UTF-16 or UTF-32, recognised by the byte-order mark or by the zero bytes of
/// ASCII characters.
pub fn wide_encoding(bytes: &[u8]) -> Option<&'static str> {
    match bytes {
        [0xff, 0xfe, 0, 0, ..] | [0, 0, 0xfe, 0xff, ..] => Some("UTF-32"),
        [0xff, 0xfe, ..] | [0xfe, 0xff, ..] => Some("UTF-16"),
        [0, 0, 0, (1..), ..] | [(1..), 0, 0, 0, ..] => Some("UTF-32"),
        [0, (1..), ..] | [(1..), 0, ..] => Some("UTF-16"),
        _ => None,
    }
}

/// Converts the content of a UTF-16 or UTF-32 file to UTF-8. All other content is returned unchanged.
///
/// # Errors
/// The file begins like UTF-16 or UTF-32, but the rest is invalid in that encoding or has NUL characters.
pub fn to_utf8(bytes: &[u8]) -> Result<Cow<'_, [u8]>, NotUtf8> {
    let Some(name) = wide_encoding(bytes) else { return Ok(Cow::Borrowed(bytes)) };
    let size = if name == "UTF-32" { 4 } else { 2 };
    // the first character is a byte-order mark or ASCII, so a leading zero byte means big-endian
    let big = matches!(bytes, [0xfe | 0, ..]);
    let unit = |unit: &[u8]| {
        let bytes = unit.iter().copied();
        let join = |all: u32, byte: u8| all << 8 | u32::from(byte);
        if big { bytes.fold(0, join) } else { bytes.rev().fold(0, join) }
    };
    let units = bytes.chunks_exact(size).map(unit);
    let text: Option<String> = if size == 4 {
        units.map(char::from_u32).collect()
    } else {
        char::decode_utf16(units.map(|unit| unit as u16)).collect::<Result<_, _>>().ok()
    };
    match text {
        // a NUL character means that the file is a binary
        Some(text) if bytes.len().is_multiple_of(size) && !text.contains('\0') => {
            let text = text.strip_prefix('\u{feff}').unwrap_or(&text);
            Ok(Cow::Owned(text.as_bytes().to_vec()))
        }
        _ => Err(NotUtf8(name)),
    }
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
pub fn split_lines(text: &str, keep: bool) -> Vec<&str> {
    let mut out = Vec::new();
    let mut start = 0;
    let mut chars = text.char_indices().peekable();
    while let Some((at, c)) = chars.next() {
        if !matches!(
            c,
            '\n' | '\r' | '\u{b}' | '\u{c}' | '\u{1c}'..='\u{1e}' | '\u{85}' | '\u{2028}' | '\u{2029}'
        ) {
            continue;
        }
        let mut end = at + c.len_utf8();
        if c == '\r' && matches!(chars.peek(), Some((_, '\n'))) {
            chars.next();
            end += 1;
        }
        out.push(&text[start..if keep { end } else { at }]);
        start = end;
    }
    if start < text.len() {
        out.push(&text[start..]);
    }
    out
}

/// A file begins in this encoding, UTF-16 or UTF-32, but cannot be converted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the file is {0}, not UTF-8: save it as UTF-8")]
pub struct NotUtf8(&'static str);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn utf16_and_utf32_are_recognised() {
        let units = |text: &str| text.encode_utf16().collect::<Vec<u16>>();
        let little: Vec<u8> = units("\u{feff}a: 1").into_iter().flat_map(u16::to_le_bytes).collect();
        let big: Vec<u8> = units("\u{feff}a: 1").into_iter().flat_map(u16::to_be_bytes).collect();
        for (bytes, name) in [
            (&little[..], Some("UTF-16")),
            (&big[..], Some("UTF-16")),
            (&little[2..], Some("UTF-16")),
            (&big[2..], Some("UTF-16")),
            (b"\xff\xfe\0\0a\0\0\0", Some("UTF-32")),
            (b"a\0\0\0b\0\0\0", Some("UTF-32")),
            (b"\0\0\0a", Some("UTF-32")),
            (b"a: 1", None),
            (b"", None),
            (b"a", None),
            ("\u{feff}a".as_bytes(), None),
        ] {
            assert_eq!(wide_encoding(bytes), name, "{bytes:?}");
        }
    }

    #[test]
    fn utf16_and_utf32_text_is_converted_but_binaries_are_not() {
        let text = "a: Köln 👍\n";
        let marked = format!("\u{feff}{text}");
        let utf16 = |text: &str, bytes: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(bytes).collect();
        let utf32 =
            |text: &str, bytes: fn(u32) -> [u8; 4]| text.chars().flat_map(|c| bytes(c as u32)).collect();
        let files: [Vec<u8>; 7] = [
            utf16(&marked, u16::to_le_bytes),
            utf16(&marked, u16::to_be_bytes),
            utf16(text, u16::to_le_bytes),
            utf16(text, u16::to_be_bytes),
            utf32(&marked, u32::to_le_bytes),
            utf32(&marked, u32::to_be_bytes),
            text.as_bytes().to_vec(),
        ];
        for file in files {
            assert_eq!(to_utf8(&file).unwrap(), text.as_bytes(), "{file:?}");
        }
        for file in [&b"\x7f\0E\0\0\0"[..], b"\xff\xfea\0b", b"\xff\xfe\0\xd8a\0"] {
            assert_eq!(to_utf8(file), Err(NotUtf8("UTF-16")), "{file:?}");
        }
    }

    #[test]
    fn lines_end_with_lf_crlf_or_cr() {
        assert_eq!(lines("a\r\nb\rc\n\nd").collect::<Vec<_>>(), ["a", "b", "c", "", "d"]);
        assert_eq!(lines("ä\r").collect::<Vec<_>>(), ["ä"]);
        assert_eq!(lines("").count(), 0);
    }
}
