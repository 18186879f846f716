//! Strings that contain bytes of invalid UTF-8, for the same purpose as Python's `surrogateescape`.
//!
//! Each such byte becomes a character near the end of Unicode's last private use plane, which real text does not use.
//! Output turns it back into the byte.
//! **Invariant:** [`encode`] returns the bytes that [`decode`] got (`invalid_utf8_survives_decoding_and_encoding`).

/// The code point for byte 0. Only those of the bytes 0x80 to 0xff are used.
const BASE: u32 = 0x10_FF00;

/// Converts bytes to a string, whether they are valid UTF-8 or not.
pub fn decode(bytes: &[u8]) -> String {
    if let Some(text) = str::from_utf8(bytes).ok().filter(|text| !has_invalid_bytes(text)) {
        return text.to_owned();
    }
    let mut out = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        for c in chunk.valid().chars() {
            match byte_of(c) {
                None => out.push(c),
                // the input has such a character itself: encode its bytes one by one, so that `encode` restores them
                Some(_) => out.extend(c.encode_utf8(&mut [0; 4]).bytes().map(char_of)),
            }
        }
        out.extend(chunk.invalid().iter().copied().map(char_of));
    }
    out
}

/// Converts a string back to bytes.
pub fn encode(text: &str) -> Vec<u8> {
    if !has_invalid_bytes(text) {
        return text.as_bytes().to_vec();
    }
    let mut out = Vec::with_capacity(text.len());
    for c in text.chars() {
        match byte_of(c) {
            Some(byte) => out.push(byte),
            None => out.extend_from_slice(c.encode_utf8(&mut [0; 4]).as_bytes()),
        }
    }
    out
}

/// Whether the string contains bytes of invalid UTF-8.
pub fn has_invalid_bytes(text: &str) -> bool {
    // the UTF-8 encoding of all these characters begins with this byte
    text.as_bytes().contains(&0xf4) && text.chars().any(|c| byte_of(c).is_some())
}

/// The byte that a character represents; `None` for an ordinary character.
pub fn byte_of(c: char) -> Option<u8> {
    (c as u32).checked_sub(BASE).filter(|n| (0x80..=0xff).contains(n)).map(|n| n as u8)
}

pub(crate) fn char_of(byte: u8) -> char {
    char::from_u32(BASE + u32::from(byte)).expect("below the last character")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_utf8_survives_decoding_and_encoding() {
        let all: Vec<u8> = (0..=255).collect();
        for bytes in [b"caf\xe9".as_slice(), &all, "caf\u{e9} \u{10ffe9}".as_bytes(), b""] {
            let text = decode(bytes);
            assert_eq!(encode(&text), bytes);
        }
        assert!(has_invalid_bytes(&decode(b"\xe9")) && !has_invalid_bytes("caf\u{e9}"));
        assert_eq!(decode(b"caf\xe9").chars().count(), 4);
    }
}
