//! Decodes files that must be UTF-8.
//!
//! In: the bytes of a file. Out: its text without a byte order mark, or an error with the position and value of the
//! first invalid byte.

use quorate_value::FileId;
use quorate_yaml::YamlError;

/// Decodes the text of a file.
///
/// # Errors
/// The file is not UTF-8.
pub(crate) fn decode(bytes: &[u8], file: FileId) -> Result<&str, YamlError> {
    let text = quorate_yaml::decode(bytes, file).map_err(|error| match windows_1252_letter(bytes) {
        Some(letter) => {
            let byte = first_invalid_byte(bytes).unwrap_or_default();
            let message = format!(
                "the byte 0x{byte:02x} here is not UTF-8 (in Windows-1252, also called ANSI, it is `{letter}`)"
            );
            YamlError::new(error.span(), message).hint("Save the file as UTF-8.")
        }
        None => error,
    })?;
    Ok(text.strip_prefix('\u{feff}').unwrap_or(text))
}

fn first_invalid_byte(bytes: &[u8]) -> Option<u8> {
    let at = std::str::from_utf8(bytes).err()?.valid_up_to();
    bytes.get(at).copied()
}

/// The letter that the first invalid byte represents in Windows-1252; `None` if it is not a letter there.
fn windows_1252_letter(bytes: &[u8]) -> Option<char> {
    match first_invalid_byte(bytes)? {
        0x8a => Some('Š'),
        0x8c => Some('Œ'),
        0x8e => Some('Ž'),
        0x9a => Some('š'),
        0x9c => Some('œ'),
        0x9e => Some('ž'),
        0x9f => Some('Ÿ'),
        byte => Some(char::from(byte)).filter(|letter| byte >= 0xc0 && letter.is_alphabetic()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_encodings_are_named() {
        for (bytes, expected) in [
            ("\u{feff}ort: Köln".as_bytes().to_vec(), "ort: Köln"),
            (
                b"ort: K\xf6ln".to_vec(),
                "the byte 0xf6 here is not UTF-8 (in Windows-1252, also called ANSI, it is `ö`)",
            ),
            (b"a: \x81".to_vec(), "the byte 0x81 here is not UTF-8"),
            (Vec::new(), ""),
        ] {
            let result = match decode(&bytes, FileId::default()) {
                Ok(text) => text.to_owned(),
                Err(error) => error.message().to_owned(),
            };
            assert_eq!(result, expected);
        }
    }
}
