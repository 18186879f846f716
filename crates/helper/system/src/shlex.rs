//! Splits and quotes words by the rules of POSIX shells, like Python's `shlex`.

pub use quorate_value::quote::shell as quote;

/// Why a line cannot be split, with Python's messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum SplitError {
    /// A quotation mark is not closed.
    #[error("No closing quotation")]
    Quotation,
    /// The line ends with a backslash.
    #[error("No escaped character")]
    Escape,
}

/// Splits a line into words. Quotes and backslashes work as in a POSIX shell; other characters are not special.
pub fn split(line: &str) -> Result<Vec<String>, SplitError> {
    let mut words = Vec::new();
    let mut word: Option<String> = None;
    let mut chars = line.chars();
    while let Some(c) = chars.next() {
        match c {
            ' ' | '\t' | '\r' | '\n' => words.extend(word.take()),
            '\'' => {
                let word = word.get_or_insert_default();
                loop {
                    match chars.next() {
                        Some('\'') => break,
                        Some(c) => word.push(c),
                        None => return Err(SplitError::Quotation),
                    }
                }
            }
            '"' => {
                let word = word.get_or_insert_default();
                loop {
                    match chars.next() {
                        Some('"') => break,
                        Some('\\') => match chars.next() {
                            Some(c @ ('"' | '\\')) => word.push(c),
                            Some(c) => word.extend(['\\', c]),
                            None => return Err(SplitError::Quotation),
                        },
                        Some(c) => word.push(c),
                        None => return Err(SplitError::Quotation),
                    }
                }
            }
            '\\' => match chars.next() {
                Some(c) => word.get_or_insert_default().push(c),
                None => return Err(SplitError::Escape),
            },
            c => word.get_or_insert_default().push(c),
        }
    }
    words.extend(word);
    Ok(words)
}

/// Quotes words for a shell, and joins them.
pub fn join(words: &[String]) -> String {
    words.iter().map(|word| quote(word)).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_are_split_and_quoted() {
        for (line, expected) in [
            ("a b  c", vec!["a", "b", "c"]),
            (r#"echo "a b" 'c "d' e\ f"#, vec!["echo", "a b", "c \"d", "e f"]),
            (r#"a"b"'c' "" "\n\"""#, vec!["abc", "", "\\n\""]),
            ("", vec![]),
        ] {
            assert_eq!(split(line).unwrap(), expected, "{line}");
        }
        assert_eq!(split("a 'b"), Err(SplitError::Quotation));
        assert_eq!(join(&["a b".into(), "it's".into(), "x".into()]), r#"'a b' 'it'"'"'s' x"#);
    }
}
