//! Fits sentences to the width of a terminal, which would otherwise break them inside a word.
//!
//! **Invariant:** no line break is added. A row is filled with spaces instead, so that the terminal begins the next one itself,
//! and copies both as one line. So a command can be pasted wherever it is in a sentence, and nothing has to recognise it.

use std::borrow::Cow;
use std::io::IsTerminal as _;
use unicode_width::UnicodeWidthStr as _;

/// The text for standard output: wrapped on a terminal, and otherwise as it is.
pub fn fitted(text: &str) -> String {
    fitted_after(text, crate::secrets::scrub)
}

/// The same for a line about an event, in which the secrets from hosts are masked already.
pub(crate) fn fitted_event(text: &str) -> String {
    fitted_after(text, crate::secrets::scrub_own)
}

/// The secrets are masked first, since more spaces would hide one with spaces from the search for it.
fn fitted_after(text: &str, mask: fn(&str) -> Cow<'_, str>) -> String {
    // ansible-runner records from a pseudo-terminal, and the page that shows the record has another width.
    let is_recorded = quorate_playbook::environment("AWX_ISOLATED_DATA_DIR").is_some();
    if is_recorded || !std::io::stdout().is_terminal() {
        return text.to_owned();
    }
    wrapped(&mask(text), super::display::size().0.max(40))
}

/// Spreads the lines that are wider than `columns` over several rows. All but the first are indented.
fn wrapped(text: &str, columns: usize) -> String {
    text.split('\n').map(|line| wrapped_line(line, columns)).collect::<Vec<_>>().join("\n")
}

fn wrapped_line(line: &str, columns: usize) -> String {
    let text = line.trim_start();
    let indent = line.len() - text.len();
    let is_table = text.split("  ").filter(|cell| !cell.trim().is_empty()).count() > 2;
    if width(line) <= columns || is_table {
        return line.to_owned();
    }
    // after a short label, such as that of a row of `status`, the text keeps its column
    let label = text.find("  ").filter(|at| *at < 12).map(|at| text.len() - text[at..].trim_start().len());
    let margin = indent + label.unwrap_or(2);
    let (start, rest) = line.split_at(indent + label.unwrap_or(0));

    let (mut rows, mut used) = (start.to_owned(), width(start));
    for (number, word) in words(rest).into_iter().enumerate() {
        // The terminal has to break a word that is wider than a row in any case.
        let column = used.saturating_sub(1) % columns + 1;
        let needs_row = column + 1 + width(word) > columns && margin + width(word) <= columns;
        let spaces = match (number, needs_row) {
            (0, _) => 0,
            (_, true) => columns - column + margin,
            (_, false) => 1,
        };
        rows.extend([&" ".repeat(spaces), word]);
        used += spaces + width(word);
    }
    rows
}

/// Splits at spaces, except in quotes, where a shell would keep more of them.
fn words(text: &str) -> Vec<&str> {
    let (mut all, mut start, mut quote, mut before) = (Vec::new(), 0, None, ' ');
    for (at, character) in text.char_indices() {
        match (quote, character) {
            (None, ' ') => {
                all.push(&text[start..at]);
                start = at + 1;
            }
            // after a letter, it is an apostrophe
            (None, '`' | '"' | '\'') if !before.is_alphanumeric() => quote = Some(character),
            (Some(open), _) if open == character => quote = None,
            _ => {}
        }
        before = character;
    }
    all.push(&text[start..]);
    all
}

/// The columns of a text, without its colour codes.
fn width(text: &str) -> usize {
    let mut parts = text.split("\x1b[");
    let first = parts.next().map_or(0, str::width);
    first + parts.map(|part| part.split_once('m').map_or(part, |(_, rest)| rest).width()).sum::<usize>()
}

#[cfg(test)]
mod tests {
    use super::wrapped;

    /// What a terminal of this width shows of a line.
    fn rows(line: &str, columns: usize) -> Vec<String> {
        let all: Vec<char> = wrapped(line, columns).chars().collect();
        all.chunks(columns).map(|row| row.iter().collect::<String>().trim_end().to_owned()).collect()
    }

    #[test]
    fn sentences_break_between_words() {
        assert_eq!(rows(" one two three four", 10), [" one two", "   three", "   four"]);
        assert_eq!(rows("  backup   one two three", 18), ["  backup   one two", "           three"]);
        assert_eq!(rows("the host's key isn't here", 12), ["the host's", "  key isn't", "  here"]);
        assert_eq!(wrapped("\x1b[0;31mone two\x1b[0m three", 7), "\x1b[0;31mone two\x1b[0m  three");
    }

    #[test]
    fn command_stays_one_line_with_the_same_words() {
        let advice = "if it is lost, run quorate run a -a 'systemctl start etcd' -i \"my site\"";
        for columns in 10..80 {
            let shown = wrapped(advice, columns);
            assert!(shown.contains("'systemctl start etcd'") && shown.contains("\"my site\""), "{shown}");
            assert!(
                !shown.contains('\n') && shown.split_whitespace().eq(advice.split_whitespace()),
                "{shown}"
            );
        }
        assert_eq!(wrapped("  h1  leader  3.7.1  healthy", 10), "  h1  leader  3.7.1  healthy");
    }
}
