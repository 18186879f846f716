//! Reads and writes a text file that a module edits.
//!
//! **Invariant:** [`write_text`] writes the bytes that [`read_text`] has read, also those that are not UTF-8. A
//! byte-order mark is a character of the text.

use super::{WantedAttributes, write};
use crate::Failure;
use quorate_value::{encoding, raw};
use std::path::Path;

/// The text of a file. Bytes that are not UTF-8 are kept in it, as [`raw`] describes. UTF-16 is an error, since a new
/// line in UTF-8 would damage it.
pub fn read_text(path: impl AsRef<Path>) -> std::io::Result<String> {
    let bytes = std::fs::read(path)?;
    if encoding::is_utf16(&bytes) {
        return Err(std::io::Error::new(
            std::io::ErrorKind::InvalidData,
            "it is in UTF-16; save it as UTF-8",
        ));
    }
    Ok(raw::decode(&bytes))
}

/// Replaces a file with a text, as [`write()`] does.
pub fn write_text(dest: &str, text: &str, wanted: &WantedAttributes) -> Result<(), Failure> {
    write(dest, &raw::encode(text), wanted)
}
