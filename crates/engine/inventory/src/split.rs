//! Splits a host line into words, as Python's `shlex` does if comments are enabled.
//!
//! In: one line. Out: words without quotes and escapes, each with the column (in characters, from 0) where it starts.

use std::borrow::Cow;

/// A word and its start.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Word<'a> {
    pub(crate) text: Cow<'a, str>,
    pub(crate) column: u32,
}

/// A quote that is not closed, or a backslash at the end, with its column.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct UnclosedQuote(pub(crate) u32);

/// Splits a line. Outside quotes, `#` starts a comment, even inside a word.
pub(crate) fn words(line: &str) -> Result<Vec<Word<'_>>, UnclosedQuote> {
    if line.is_ascii() && !line.bytes().any(|b| matches!(b, b'\'' | b'"' | b'\\' | b'#')) {
        return Ok(plain_words(line));
    }
    let mut words: Vec<Word<'_>> = Vec::new();
    let mut open: Option<(String, u32)> = None;
    let mut chars = (0u32..).zip(line.chars());
    while let Some((column, c)) = chars.next() {
        if c == '#' {
            break;
        }
        if c.is_whitespace() {
            words.extend(open.take().map(owned));
            continue;
        }
        let (word, _) = open.get_or_insert_with(|| (String::new(), column));
        match c {
            '\'' => loop {
                match chars.next() {
                    Some((_, '\'')) => break,
                    Some((_, c)) => word.push(c),
                    None => return Err(UnclosedQuote(column)),
                }
            },
            '"' => loop {
                match chars.next() {
                    Some((_, '"')) => break,
                    Some((_, '\\')) => match chars.next() {
                        Some((_, c @ ('"' | '\\'))) => word.push(c),
                        Some((_, c)) => word.extend(['\\', c]),
                        None => return Err(UnclosedQuote(column)),
                    },
                    Some((_, c)) => word.push(c),
                    None => return Err(UnclosedQuote(column)),
                }
            },
            '\\' => match chars.next() {
                Some((_, c)) => word.push(c),
                None => return Err(UnclosedQuote(column)),
            },
            c => word.push(c),
        }
    }
    words.extend(open.map(owned));
    Ok(words)
}

fn owned<'a>((text, column): (String, u32)) -> Word<'a> {
    Word { text: Cow::Owned(text), column }
}

/// Words of a line without quotes, escapes and comments.
fn plain_words(line: &str) -> Vec<Word<'_>> {
    let start = line.as_ptr() as usize;
    line.split_ascii_whitespace()
        .map(|word| Word { text: Cow::Borrowed(word), column: (word.as_ptr() as usize - start) as u32 })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_are_split_as_by_shlex() {
        let cases: &[(&str, &[&str])] = &[
            ("h1 a=b", &["h1", "a=b"]),
            ("h1 a='b c' d=\"e # f\" # g", &["h1", "a=b c", "d=e # f"]),
            ("h1 a=x#y b=1", &["h1", "a=x"]),
            ("a=\"x\\\"y\\n\" b\\ c", &["a=x\"y\\n", "b c"]),
            ("a=\\\"1\\\"", &["a=\"1\""]),
            ("'' a", &["", "a"]),
            ("", &[]),
        ];
        for (line, expected) in cases {
            let found: Vec<_> = words(line).unwrap().into_iter().map(|w| w.text).collect();
            assert_eq!(found, *expected, "{line}");
        }
        assert_eq!(words("h 'x"), Err(UnclosedQuote(2)));
        assert_eq!(words("h é=1 x").unwrap()[2].column, 6);
    }
}
