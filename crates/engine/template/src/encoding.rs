//! Python's codecs: convert text to bytes and back, in the usual encodings of files.
//!
//! Encodings have the same names as in Python (`latin-1`, `iso8859_1`, `L1`). Those that browsers support, too, come
//! from `encoding_rs`.

use crate::error::{Error, Result};
use std::fmt::Write as _;

/// The characters from 0x80 in the code pages of DOS.
const DOS: [(&str, &str); 2] = [
    (
        "437",
        "ÇüéâäàåçêëèïîìÄÅÉæÆôöòûùÿÖÜ¢£¥₧ƒáíóúñÑªº¿⌐¬½¼¡«»░▒▓│┤╡╢╖╕╣║╗╝╜╛┐\
     └┴┬├─┼╞╟╚╔╩╦╠═╬╧╨╤╥╙╘╒╓╫╪┘┌█▄▌▐▀αßΓπΣσµτΦΘΩδ∞φε∩≡±≥≤⌠⌡÷≈°∙·√ⁿ²■\u{a0}",
    ),
    (
        "850",
        "ÇüéâäàåçêëèïîìÄÅÉæÆôöòûùÿÖÜø£Ø×ƒáíóúñÑªº¿®¬½¼¡«»░▒▓│┤ÁÂÀ©╣║╗╝¢¥┐\
     └┴┬├─┼ãÃ╚╔╩╦╠═╬¤ðÐÊËÈıÍÎÏ┘┌█▄¦Ì▀ÓßÔÒõÕµþÞÚÛÙýÝ¯´\u{ad}±‗¾¶§÷¸°¨·¹³²■\u{a0}",
    ),
];

/// An encoding.
enum Codec {
    Utf8,
    /// UTF-8 with a byte-order mark.
    Utf8Sig,
    /// `true` means big-endian. If it is `None`, a byte-order mark decides.
    Utf16(Option<bool>),
    /// Single bytes for this number of characters from the start of Unicode: 128 for ASCII, 256 for Latin-1.
    Latin(u32),
    Page(&'static str),
    Other(&'static encoding_rs::Encoding),
}

impl Codec {
    fn of(name: &str) -> Result<Codec> {
        let short: String = name.to_lowercase().chars().filter(char::is_ascii_alphanumeric).collect();
        Ok(match short.as_str() {
            "utf8" | "u8" | "utf" | "cp65001" => Codec::Utf8,
            "utf8sig" => Codec::Utf8Sig,
            "utf16" | "u16" => Codec::Utf16(None),
            "utf16le" | "unicodelittleunmarked" => Codec::Utf16(Some(false)),
            "utf16be" | "unicodebigunmarked" => Codec::Utf16(Some(true)),
            "ascii" | "usascii" | "646" => Codec::Latin(0x80),
            "latin1" | "latin" | "l1" | "iso88591" | "8859" | "cp819" => Codec::Latin(0x100),
            _ => {
                let number = short.trim_start_matches("cp").trim_start_matches("ibm");
                if let Some((_, page)) = DOS.iter().find(|(known, _)| *known == number) {
                    return Ok(Codec::Page(page));
                }
                let label = match short.as_str() {
                    "macroman" => "macintosh",
                    "cp932" | "932" | "ms932" => "shift_jis",
                    "cp936" | "936" | "ms936" => "gbk",
                    "cp949" | "949" | "ms949" => "euc-kr",
                    "cp950" | "950" | "ms950" => "big5",
                    "latin9" => "iso-8859-15",
                    other => other,
                };
                let page = label.strip_prefix("windows").unwrap_or(label);
                let dashes = name.to_lowercase().replace('_', "-");
                let found = [label, &dashes, &format!("cp{page}")]
                    .into_iter()
                    .find_map(|label| encoding_rs::Encoding::for_label(label.as_bytes()));
                match found {
                    Some(known) => Codec::Other(known),
                    None => return Err(Error::runtime(format!("unknown encoding: {name}"))),
                }
            }
        })
    }
}

/// `str.encode`. `errors` determines what happens to characters that the encoding does not have.
pub fn encode(text: &str, encoding: &str, errors: &str) -> Result<Vec<u8>> {
    let units = |big: bool| {
        let bytes = move |unit: u16| if big { unit.to_be_bytes() } else { unit.to_le_bytes() };
        text.encode_utf16().flat_map(bytes).collect::<Vec<u8>>()
    };
    let single: Box<dyn Fn(char) -> Option<Vec<u8>>> = match Codec::of(encoding)? {
        Codec::Utf8 => return Ok(quorate_value::raw::encode(text)),
        Codec::Utf8Sig => return Ok([&b"\xef\xbb\xbf"[..], text.as_bytes()].concat()),
        Codec::Utf16(Some(big)) => return Ok(units(big)),
        Codec::Utf16(None) => return Ok([vec![0xff, 0xfe], units(false)].concat()),
        Codec::Latin(limit) => Box::new(move |c| (u32::from(c) < limit).then(|| vec![c as u8])),
        Codec::Page(page) => Box::new(move |c| {
            let high = || page.chars().position(|known| known == c).map(|at| 0x80 + at as u8);
            if c.is_ascii() { Some(vec![c as u8]) } else { high().map(|byte| vec![byte]) }
        }),
        Codec::Other(codec) => Box::new(move |c| {
            let mut buffer = [0; 4];
            let (bytes, _, wrong) = codec.encode(c.encode_utf8(&mut buffer));
            (!wrong).then(|| bytes.into_owned())
        }),
    };
    let mut out = Vec::with_capacity(text.len());
    for (at, c) in text.chars().enumerate() {
        match (single(c), errors) {
            (Some(bytes), _) => out.extend(bytes),
            (None, "ignore") => {}
            (None, "replace") => out.push(b'?'),
            (None, "xmlcharrefreplace") => out.extend(format!("&#{};", c as u32).bytes()),
            (None, _) => {
                let mut shown = String::new();
                let _ = match c as u32 {
                    code @ 0..=0xff => write!(shown, "\\x{code:02x}"),
                    code @ 0..=0xffff => write!(shown, "\\u{code:04x}"),
                    code => write!(shown, "\\U{code:08x}"),
                };
                let why = match Codec::of(encoding)? {
                    Codec::Latin(limit) => format!("ordinal not in range({limit})"),
                    _ => "character maps to <undefined>".to_owned(),
                };
                return Err(Error::runtime(format!(
                    "'{encoding}' codec can't encode character '{shown}' in position {at}: {why}"
                )));
            }
        }
    }
    Ok(out)
}

/// `bytes.decode`
pub fn decode(bytes: &[u8], encoding: &str) -> Result<String> {
    let wrong = |at: usize, why: &str| {
        let byte = bytes.get(at).copied().unwrap_or_default();
        Error::runtime(format!("'{encoding}' codec can't decode byte 0x{byte:02x} in position {at}: {why}"))
    };
    let units = |bytes: &[u8], big: bool| {
        let unit = |pair: &[u8]| {
            let pair = [pair[0], pair.get(1).copied().unwrap_or_default()];
            if big { u16::from_be_bytes(pair) } else { u16::from_le_bytes(pair) }
        };
        if bytes.len() % 2 == 1 {
            return Err(wrong(bytes.len() - 1, "truncated data"));
        }
        let units: Vec<u16> = bytes.chunks(2).map(unit).collect();
        String::from_utf16(&units)
            .map_err(|_| Error::runtime(format!("'{encoding}' codec: illegal encoding")))
    };
    let utf8 = |bytes: &[u8]| {
        std::str::from_utf8(bytes).map(str::to_owned).map_err(|error| {
            let at = error.valid_up_to();
            let begins = bytes.get(at).is_some_and(|byte| (0xc2..0xf5).contains(byte));
            wrong(
                at,
                match error.error_len() {
                    None => "unexpected end of data",
                    Some(_) if begins => "invalid continuation byte",
                    Some(_) => "invalid start byte",
                },
            )
        })
    };
    match Codec::of(encoding)? {
        Codec::Utf8 => utf8(bytes),
        Codec::Utf8Sig => utf8(bytes.strip_prefix(b"\xef\xbb\xbf").unwrap_or(bytes)),
        Codec::Utf16(Some(big)) => units(bytes, big),
        Codec::Utf16(None) => match bytes {
            [0xfe, 0xff, rest @ ..] => units(rest, true),
            [0xff, 0xfe, rest @ ..] => units(rest, false),
            rest => units(rest, false),
        },
        Codec::Latin(limit) => match bytes.iter().position(|byte| u32::from(*byte) >= limit) {
            Some(at) => Err(wrong(at, &format!("ordinal not in range({limit})"))),
            None => Ok(bytes.iter().copied().map(char::from).collect()),
        },
        Codec::Page(page) => {
            let high: Vec<char> = page.chars().collect();
            let letter = |byte: &u8| match byte.checked_sub(0x80) {
                None => char::from(*byte),
                Some(at) => high[usize::from(at)],
            };
            Ok(bytes.iter().map(letter).collect())
        }
        Codec::Other(codec) => codec
            .decode_without_bom_handling_and_without_replacement(bytes)
            .map(std::borrow::Cow::into_owned)
            .ok_or_else(|| Error::runtime(format!("'{encoding}' codec can't decode these bytes"))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn encoding_round_trips() {
        for (encoding, text, bytes) in [
            ("utf-8", "Köln", &b"K\xc3\xb6ln"[..]),
            ("utf-8-sig", "Köln", b"\xef\xbb\xbfK\xc3\xb6ln"),
            ("UTF_16", "Kö", b"\xff\xfeK\0\xf6\0"),
            ("utf-16-be", "Kö", b"\0K\0\xf6"),
            ("latin-1", "Köln", b"K\xf6ln"),
            ("iso8859_1", "Köln", b"K\xf6ln"),
            ("cp1252", "5 € „x“", b"5 \x80 \x84x\x93"),
            ("windows-1252", "€", b"\x80"),
            ("iso-8859-15", "5 €", b"5 \xa4"),
            ("latin9", "€", b"\xa4"),
            ("cp850", "Köln ×", b"K\x94ln \x9e"),
            ("cp437", "Köln ²", b"K\x94ln \xfd"),
            ("koi8_r", "да", b"\xc4\xc1"),
            ("mac_roman", "ö", b"\x9a"),
            ("cp932", "日本", b"\x93\xfa\x96{"),
            ("gb18030", "中", b"\xd6\xd0"),
        ] {
            assert_eq!(encode(text, encoding, "strict").unwrap(), bytes, "{encoding}");
            assert_eq!(decode(bytes, encoding).unwrap(), text, "{encoding}");
        }
        assert!(DOS.iter().all(|(_, page)| page.chars().count() == 128));
    }

    #[test]
    fn unencodable_character_is_named() {
        for (error, expected) in [
            (
                decode(b"a\xf6b", "utf-8"),
                "'utf-8' codec can't decode byte 0xf6 in position 1: invalid start byte",
            ),
            (
                decode(b"\xc3", "utf-8"),
                "'utf-8' codec can't decode byte 0xc3 in position 0: unexpected end of data",
            ),
            (
                decode(b"\xf6", "ascii"),
                "'ascii' codec can't decode byte 0xf6 in position 0: ordinal not in range(128)",
            ),
            (decode(b"a", "utf-16"), "'utf-16' codec can't decode byte 0x61 in position 0: truncated data"),
            (decode(b"a", "klingon"), "unknown encoding: klingon"),
            (
                encode("aö", "ascii", "strict").map(|_| String::new()),
                "'ascii' codec can't encode character '\\xf6' in position 1: ordinal not in range(128)",
            ),
            (
                encode("日", "cp1252", "strict").map(|_| String::new()),
                "'cp1252' codec can't encode character '\\u65e5' in position 0: character maps to <undefined>",
            ),
        ] {
            assert_eq!(error.unwrap_err().detail(), expected);
        }
        assert_eq!(encode("aö", "ascii", "replace").unwrap(), b"a?");
        assert_eq!(encode("aö", "ascii", "ignore").unwrap(), b"a");
        assert_eq!(encode("aö", "ascii", "xmlcharrefreplace").unwrap(), b"a&#246;");
    }
}
