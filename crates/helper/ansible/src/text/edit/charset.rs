//! The character sets of text files other than UTF-8, by their names in Python.
//!
//! **Invariant:** nothing is replaced: a byte or a character that a set does not have is an error.

use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE};
use quorate_module::Failure;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Charset {
    /// Each byte is the character with its number, up to this one. On the web, ASCII and Latin-1 mean Windows-1252.
    UpTo(u8),
    /// UTF-8 or UTF-16 after a byte-order mark.
    Marked(&'static Encoding),
    Other(&'static Encoding),
}

impl Charset {
    /// `None` for UTF-8.
    pub(super) fn named(name: &str) -> Result<Option<Charset>, Failure> {
        Ok(Some(match name.to_lowercase().replace(['-', '_'], "").as_str() {
            "utf8" => return Ok(None),
            "ascii" | "usascii" => Charset::UpTo(0x7f),
            "latin1" | "latin" | "l1" | "iso88591" => Charset::UpTo(0xff),
            "utf8sig" => Charset::Marked(UTF_8),
            "utf16" => Charset::Marked(UTF_16LE),
            _ => Charset::Other(
                crate::files::find::charset(name)
                    .ok_or_else(|| Failure::new(format!("unknown encoding: {name}")))?,
            ),
        }))
    }

    pub(super) fn decode(self, bytes: &[u8]) -> Option<String> {
        let (encoding, mark) = match self {
            Charset::UpTo(last) => {
                return bytes.iter().map(|byte| (*byte <= last).then_some(char::from(*byte))).collect();
            }
            Charset::Marked(usual) => Encoding::for_bom(bytes).unwrap_or((usual, 0)),
            Charset::Other(encoding) => (encoding, 0),
        };
        encoding.decode_without_bom_handling_and_without_replacement(&bytes[mark..]).map(String::from)
    }

    pub(super) fn encode(self, text: &str) -> Option<Vec<u8>> {
        match self {
            Charset::UpTo(last) => {
                text.chars().map(|c| u8::try_from(c).ok().filter(|byte| *byte <= last)).collect()
            }
            Charset::Marked(encoding) => Charset::Other(encoding).encode(&format!("\u{feff}{text}")),
            // `encoding_rs` writes no UTF-16
            Charset::Other(encoding) if encoding == UTF_16LE => {
                Some(text.encode_utf16().flat_map(u16::to_le_bytes).collect())
            }
            Charset::Other(encoding) if encoding == UTF_16BE => {
                Some(text.encode_utf16().flat_map(u16::to_be_bytes).collect())
            }
            Charset::Other(encoding) => {
                let (bytes, used, has_gaps) = encoding.encode(text);
                (used == encoding && !has_gaps).then(|| bytes.into_owned())
            }
        }
    }
}
