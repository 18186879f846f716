//! Encodings that a task names, such as `latin-1` or `cp1251`, for all filters, lookups and modules.
//!
//! The table of names is that of `encoding_rs`, which follows web browsers. [`Codec::named`] corrects where Python means
//! something else by one of these names.
//! **Invariant:** nothing is replaced. A byte that is no character is an error, or is kept as [`crate::raw`] keeps it.

use crate::raw;
use encoding_rs::{DecoderResult, Encoding, UTF_8, UTF_16BE, UTF_16LE, WINDOWS_1252};

/// An encoding, with the name that the user gave it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Codec<'a> {
    name: &'a str,
    kind: Kind,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    /// Each byte up to this one is the character with its number.
    UpTo(u8),
    /// UTF-8 or UTF-16 after a byte-order mark.
    Marked(&'static Encoding),
    Plain(&'static Encoding),
}

/// Why bytes or text cannot be converted, in Python's words.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CodecError {
    /// No encoding has this name.
    #[error("unknown encoding: {0}")]
    Unknown(String),
    /// A byte is no part of a character.
    #[error("'{name}' codec can't decode byte 0x{byte:02x} in position {position}: {why}")]
    Byte {
        /// The name of the encoding.
        name: String,
        /// The first such byte.
        byte: u8,
        /// Its offset.
        position: usize,
        /// Its line, counted from 1.
        line: usize,
        /// What is wrong with it.
        why: &'static str,
    },
    /// The encoding lacks a character.
    #[error("'{name}' codec can't encode character '{}' in position {position}: {why}", escaped(*character))]
    Character {
        /// The name of the encoding.
        name: String,
        /// The first such character.
        character: char,
        /// The number of characters before it.
        position: usize,
        /// What is wrong with it.
        why: &'static str,
    },
}

impl CodecError {
    /// The error, after the file and the line that it is about.
    pub fn in_file(&self, path: impl std::fmt::Display) -> String {
        match self {
            CodecError::Byte { line, .. } => format!("{path}:{line}: {self}"),
            _ => format!("{path}: {self}"),
        }
    }
}

fn escaped(character: char) -> String {
    match u32::from(character) {
        code @ 0..=0xff => format!("\\x{code:02x}"),
        code @ 0..=0xffff => format!("\\u{code:04x}"),
        code => format!("\\U{code:08x}"),
    }
}

impl<'a> Codec<'a> {
    /// UTF-8.
    pub const UTF_8: Codec<'static> = Codec { name: "utf-8", kind: Kind::Plain(UTF_8) };

    /// Finds an encoding. As in Python, the case and the separators of its name do not matter.
    ///
    /// # Errors
    /// The name is unknown.
    pub fn named(name: &'a str) -> Result<Self, CodecError> {
        let dashed = name.to_lowercase().replace(['_', ' '], "-");
        let bare = dashed.replace('-', "");
        let kind = match bare.as_str() {
            "utf8sig" => Kind::Marked(UTF_8),
            "utf16" => Kind::Marked(UTF_16LE),
            "utf16le" => Kind::Plain(UTF_16LE),
            "utf16be" => Kind::Plain(UTF_16BE),
            _ => match [name, &dashed, &bare]
                .iter()
                .find_map(|label| Encoding::for_label_no_replacement(label.as_bytes()))
            {
                // browsers read ASCII and Latin-1 as Windows-1252
                Some(found) if found == WINDOWS_1252 && !bare.ends_with("1252") => {
                    Kind::UpTo(if bare.contains("ascii") || bare.starts_with("ansi") { 0x7f } else { 0xff })
                }
                Some(found) => Kind::Plain(found),
                None => return Err(CodecError::Unknown(name.to_owned())),
            },
        };
        Ok(Codec { name, kind })
    }

    /// Whether this is UTF-8 without a byte-order mark.
    pub fn is_utf8(self) -> bool {
        self.kind == Kind::Plain(UTF_8)
    }

    /// Converts bytes to text.
    ///
    /// # Errors
    /// A byte is no part of a character.
    pub fn decode(self, bytes: &[u8]) -> Result<String, CodecError> {
        self.decode_with(bytes, false)
    }

    /// Converts bytes to text, in which a byte that is no part of a character is kept for [`Codec::encode`].
    ///
    /// # Errors
    /// Such a byte cannot be kept, as in UTF-16.
    pub fn decode_keeping(self, bytes: &[u8]) -> Result<String, CodecError> {
        if self.is_utf8() { Ok(raw::decode(bytes)) } else { self.decode_with(bytes, true) }
    }

    fn decode_with(self, bytes: &[u8], keep: bool) -> Result<String, CodecError> {
        let mut text = String::with_capacity(bytes.len());
        let mut decoder = match self.kind {
            Kind::UpTo(last) => {
                for (position, byte) in bytes.iter().copied().enumerate() {
                    text.push(match byte {
                        _ if byte <= last => char::from(byte),
                        _ if keep => raw::char_of(byte),
                        _ => return Err(self.invalid_byte(bytes, position, &text)),
                    });
                }
                return Ok(text);
            }
            Kind::Marked(encoding) => encoding.new_decoder(),
            Kind::Plain(encoding) => encoding.new_decoder_without_bom_handling(),
        };
        let mut done = 0;
        loop {
            text.reserve(bytes.len() - done + 16);
            let (result, read) =
                decoder.decode_to_string_without_replacement(&bytes[done..], &mut text, true);
            done += read;
            match result {
                DecoderResult::InputEmpty => return Ok(text),
                DecoderResult::OutputFull => {}
                DecoderResult::Malformed(length, after) => {
                    let end = done - usize::from(after);
                    let start = end - usize::from(length);
                    if !keep || !decoder.encoding().is_ascii_compatible() {
                        return Err(self.invalid_byte(bytes, start, &text));
                    }
                    text.push_str(&raw::decode(&bytes[start..end]));
                }
            }
        }
    }

    fn invalid_byte(self, bytes: &[u8], position: usize, before: &str) -> CodecError {
        let rest = &bytes[position..];
        let byte = rest.first().copied().unwrap_or_default();
        let why = match self.kind {
            Kind::Marked(encoding) | Kind::Plain(encoding) if encoding == UTF_8 => match str::from_utf8(rest)
            {
                Err(error) if error.error_len().is_none() => "unexpected end of data",
                _ if (0xc2..0xf5).contains(&byte) => "invalid continuation byte",
                _ => "invalid start byte",
            },
            Kind::Marked(encoding) | Kind::Plain(encoding) if !encoding.is_single_byte() => {
                if rest.len() == 1 { "truncated data" } else { "illegal multibyte sequence" }
            }
            _ => self.why_undefined(),
        };
        let line = before.matches('\n').count() + 1;
        CodecError::Byte { name: self.name.to_owned(), byte, position, line, why }
    }

    fn why_undefined(self) -> &'static str {
        match self.kind {
            Kind::UpTo(0x7f) => "ordinal not in range(128)",
            Kind::UpTo(_) => "ordinal not in range(256)",
            _ => "character maps to <undefined>",
        }
    }

    /// Whether the encoding has a character.
    pub fn has(self, character: char) -> bool {
        self.kind.encode(character.encode_utf8(&mut [0; 4])).is_some()
    }

    /// Converts text to bytes. Bytes that were kept in the text are written as they are.
    ///
    /// # Errors
    /// The encoding lacks a character.
    pub fn encode(self, text: &str) -> Result<Vec<u8>, CodecError> {
        self.kind.encode(text).ok_or_else(|| {
            let (position, character) =
                text.chars().enumerate().find(|(_, c)| !self.has(*c)).unwrap_or_default();
            CodecError::Character {
                name: self.name.to_owned(),
                character,
                position,
                why: self.why_undefined(),
            }
        })
    }
}

impl Kind {
    fn encode(self, text: &str) -> Option<Vec<u8>> {
        let utf16 = |order: fn(u16) -> [u8; 2]| {
            (!raw::has_invalid_bytes(text)).then(|| text.encode_utf16().flat_map(order).collect())
        };
        match self {
            Kind::UpTo(last) => text
                .chars()
                .map(|c| raw::byte_of(c).or_else(|| u8::try_from(c).ok().filter(|byte| *byte <= last)))
                .collect(),
            Kind::Marked(encoding) => Kind::Plain(encoding).encode(&format!("\u{feff}{text}")),
            Kind::Plain(encoding) if encoding == UTF_8 => Some(raw::encode(text)),
            // `encoding_rs` writes no UTF-16
            Kind::Plain(encoding) if encoding == UTF_16LE => utf16(u16::to_le_bytes),
            Kind::Plain(encoding) if encoding == UTF_16BE => utf16(u16::to_be_bytes),
            Kind::Plain(encoding) => {
                let mut bytes = Vec::with_capacity(text.len());
                let is_kept = |c: char| raw::byte_of(c).is_some();
                for part in text.split_inclusive(is_kept) {
                    let (encoded, _, has_gaps) = encoding.encode(part.trim_end_matches(is_kept));
                    if has_gaps {
                        return None;
                    }
                    bytes.extend_from_slice(&encoded);
                    bytes.extend(part.chars().next_back().and_then(raw::byte_of));
                }
                Some(bytes)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn codec(name: &str) -> Codec<'_> {
        Codec::named(name).unwrap()
    }

    #[test]
    fn names_mean_what_they_mean_in_python() {
        for (name, text, bytes) in [
            ("utf8", "Köln", &b"K\xc3\xb6ln"[..]),
            ("utf-8-sig", "Köln", b"\xef\xbb\xbfK\xc3\xb6ln"),
            ("UTF_16", "Kö", b"\xff\xfeK\0\xf6\0"),
            ("utf-16-be", "Kö", b"\0K\0\xf6"),
            ("utf_16_le", "Kö", b"K\0\xf6\0"),
            ("latin-1", "\u{80}ö", b"\x80\xf6"),
            ("iso8859_1", "\u{80}ö", b"\x80\xf6"),
            ("cp1252", "5 € „x“", b"5 \x80 \x84x\x93"),
            ("windows_1252", "€", b"\x80"),
            ("iso8859_15", "5 €", b"5 \xa4"),
            ("cp1250", "ł", b"\xb3"),
            ("koi8_r", "да", b"\xc4\xc1"),
            ("shift_jis", "日本", b"\x93\xfa\x96{"),
            ("iso-2022-jp", "日本", b"\x1b$BF|K\\\x1b(B"),
            ("gb18030", "中", b"\xd6\xd0"),
        ] {
            assert_eq!(codec(name).encode(text).unwrap(), bytes, "{name}");
            assert_eq!(codec(name).decode(bytes).unwrap(), text, "{name}");
        }
        assert_eq!(codec("utf-16").decode(b"\xfe\xff\0K").unwrap(), "K");
    }

    #[test]
    fn foreign_bytes_are_kept_on_request() {
        for name in ["utf-8", "ascii", "cp1253", "shift_jis", "euc_kr", "gbk"] {
            let bytes = b"a\xff\n\xaa b\xd2";
            let text = codec(name).decode_keeping(bytes).unwrap();
            assert!(text.starts_with('a') && text.contains(" b"), "{name}");
            assert_eq!(codec(name).encode(&text).unwrap(), bytes, "{name}");
            assert!(codec(name).decode(bytes).is_err(), "{name}");
        }
    }

    #[test]
    fn errors_name_the_byte_or_the_character() {
        let decode = |name, bytes: &[u8]| codec(name).decode(bytes).unwrap_err().in_file("f");
        let encode = |name, text| codec(name).encode(text).unwrap_err().to_string();
        for (error, expected) in [
            (
                decode("utf-8", b"a\n\xf6b"),
                "f:2: 'utf-8' codec can't decode byte 0xf6 in position 2: invalid start byte",
            ),
            (
                decode("utf-8", b"\xc3"),
                "f:1: 'utf-8' codec can't decode byte 0xc3 in position 0: unexpected end of data",
            ),
            (
                decode("utf-8", b"\xe9a"),
                "f:1: 'utf-8' codec can't decode byte 0xe9 in position 0: invalid continuation byte",
            ),
            (
                decode("ascii", b"\xf6"),
                "f:1: 'ascii' codec can't decode byte 0xf6 in position 0: ordinal not in range(128)",
            ),
            (
                decode("utf-16", b"a"),
                "f:1: 'utf-16' codec can't decode byte 0x61 in position 0: truncated data",
            ),
            (
                encode("ascii", "aö"),
                "'ascii' codec can't encode character '\\xf6' in position 1: ordinal not in range(128)",
            ),
            (
                encode("latin-1", "€"),
                "'latin-1' codec can't encode character '\\u20ac' in position 0: ordinal not in range(256)",
            ),
            (
                encode("cp1252", "日"),
                "'cp1252' codec can't encode character '\\u65e5' in position 0: character maps to <undefined>",
            ),
            (Codec::named("klingon").unwrap_err().to_string(), "unknown encoding: klingon"),
        ] {
            assert_eq!(error, expected);
        }
    }
}
