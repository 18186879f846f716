//! The limits of simple YAML, and the parts of a line that can be read without its neighbours.

/// The deepest nesting that is read line by line. Deeper text is left to libyaml and its checks.
pub(super) const MAX_DEPTH: u32 = 60;

/// The longest key, in bytes, that is read line by line. libyaml limits the length of keys, too.
pub(super) const LONGEST_KEY: usize = 200;

/// Whether LF and space are the only line break and blank in the text, and YAML allows all its characters.
pub(super) fn characters_are_plain(text: &str) -> bool {
    // Checks whole pieces without an early return, so that the processor can check many bytes at once.
    let odd = |byte: &u8| u8::from((*byte < 0x20 && *byte != b'\n') || *byte == 0x7f);
    let odd = |piece: &[u8]| piece.iter().fold(0, |any, byte| any | odd(byte)) != 0;
    if text.as_bytes().chunks(256).any(odd) {
        return false;
    }
    text.is_ascii()
        || text.chars().all(|c| {
            let odd = ('\u{80}'..='\u{a0}').contains(&c)
                || matches!(c, '\u{2028}' | '\u{2029}' | '\u{feff}' | '\u{fffe}' | '\u{ffff}')
                || c > '\u{ffff}';
            !odd
        })
}

/// Whether a line is a list item.
pub(super) fn is_item(text: &str) -> bool {
    text == "-" || text.starts_with("- ")
}

/// Whether the rest of a line is empty or a comment.
pub(super) fn is_comment_or_nothing(rest: &str) -> bool {
    let trimmed = rest.trim_start_matches(' ');
    trimmed.is_empty() || (trimmed.starts_with('#') && trimmed.len() < rest.len())
}

/// The content of a quoted scalar.
#[derive(Debug)]
pub(super) enum Quoted<'a> {
    /// As written.
    Borrowed(&'a str),
    /// With escapes decoded.
    Owned(String),
}

/// Reads a quoted scalar that ends on its line. Returns its content, and the offset after the closing quote. `None` if
/// it does not end on the line, or has an escape that is not supported here.
pub(super) fn quoted(text: &str, quote: u8) -> Option<(Quoted<'_>, usize)> {
    let bytes = text.as_bytes();
    let mut at = 1;
    let mut from = 1;
    let mut made = String::new();
    loop {
        let byte = *bytes.get(at)?;
        if byte == quote {
            if quote == b'\'' && bytes.get(at + 1) == Some(&b'\'') {
                made.push_str(&text[from..=at]);
                at += 2;
                from = at;
                continue;
            }
            break;
        }
        if byte == b'\\' && quote == b'"' {
            made.push_str(&text[from..at]);
            made.push(match bytes.get(at + 1)? {
                b'n' => '\n',
                b't' => '\t',
                b'r' => '\r',
                b'"' => '"',
                b'\\' => '\\',
                b'/' => '/',
                b'e' => '\u{1b}',
                _ => return None,
            });
            at += 2;
            from = at;
            continue;
        }
        at += 1;
    }
    if made.is_empty() {
        // There are no escapes.
        if from == 1 {
            return Some((Quoted::Borrowed(&text[1..at]), at + 1));
        }
    }
    made.push_str(&text[from..at]);
    Some((Quoted::Owned(made), at + 1))
}
