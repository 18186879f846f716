//! Separated values, with the quoting of Python's `csv`.

/// What `strict` rejects, with the messages of Python's `csv`.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CsvError {
    /// A closing quote is not followed by this delimiter.
    #[error("'{0}' expected after '\"'")]
    TextAfterQuote(char),
    /// A quote is not closed.
    #[error("unexpected end of data")]
    UnclosedQuote,
}

/// The rows of a text; an empty line is a row without fields. `skip` ignores spaces at the start of a field. Only
/// `strict` leads to errors.
pub fn rows(text: &str, delimiter: char, skip: bool, strict: bool) -> Result<Vec<Vec<String>>, CsvError> {
    let mut rows = Vec::new();
    let (mut row, mut field): (Vec<String>, String) = (Vec::new(), String::new());
    let (mut quoted, mut begun) = (false, false);
    let mut letters = text.chars().peekable();
    while let Some(letter) = letters.next() {
        match letter {
            '"' if quoted && letters.peek() == Some(&'"') => {
                letters.next();
                field.push('"');
            }
            '"' if quoted => {
                quoted = false;
                let after = letters.peek().copied();
                if strict && !matches!(after, None | Some('\n' | '\r')) && after != Some(delimiter) {
                    return Err(CsvError::TextAfterQuote(delimiter));
                }
            }
            _ if quoted => field.push(letter),
            '"' if !begun => {
                quoted = true;
                begun = true;
            }
            '\r' if letters.peek() == Some(&'\n') => {}
            '\n' | '\r' => {
                if begun || !field.is_empty() || !row.is_empty() {
                    row.push(std::mem::take(&mut field));
                }
                rows.push(std::mem::take(&mut row));
                begun = false;
            }
            _ if letter == delimiter => {
                row.push(std::mem::take(&mut field));
                begun = false;
            }
            ' ' if skip && !begun => {}
            _ => {
                begun = true;
                field.push(letter);
            }
        }
    }
    if quoted && strict {
        return Err(CsvError::UnclosedQuote);
    }
    if begun || !field.is_empty() || !row.is_empty() {
        row.push(field);
        rows.push(row);
    }
    Ok(rows)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_are_parsed() {
        let read = |text: &str| rows(text, ',', false, false).unwrap();
        assert_eq!(
            read("a,b\r\n\"x,\"\"y\"\"\",\n\n1"),
            [vec!["a", "b"], vec!["x,\"y\"", ""], vec![], vec!["1"]]
        );
        assert_eq!(read("\"two\nlines\",z"), [vec!["two\nlines", "z"]]);
        assert_eq!(rows("a, \"b\"", ',', true, false).unwrap(), [vec!["a", "b"]]);
        assert!(rows("\"a\"b", ',', false, true).is_err() && rows("\"a", ',', false, true).is_err());
    }
}
