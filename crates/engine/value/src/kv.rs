//! Parses the `k=v` form of task arguments, and the free form of `command` and similar modules.
//!
//! In: the text after `module:` or `with_sequence:`. Out: words, split by Ansible's rules (quotes and Jinja blocks keep a word together),
//! then pairs. Rules: "Playbook keywords", `args`, and the documented `_raw_params` of free-form modules.

use crate::{Dict, Str, Value};

/// Why a text cannot be split.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum KvError {
    /// A quote or a Jinja block is not closed.
    #[error("failed at splitting arguments, either an unbalanced jinja2 block or quotes: {0}")]
    Unbalanced(String),
}

/// Splits a text at spaces and newlines outside quotes and outside `{{ }}`, `{% %}`, `{# #}`. Words keep their quotes.
///
/// Additional spaces and newlines between words are kept at the end of the word before them, so that [`join_args`]
/// restores a shell script. As in Ansible, two things are lost: a separate backslash, together with the newline after
/// it (in `shell: >`, backslashes often continue a line), and a single space at the start of a line.
pub fn split_args(text: &str) -> Result<Vec<String>, KvError> {
    let mut words = Words::default();
    let mut word = String::new();
    let mut quote: Option<char> = None;
    let mut depth = 0usize;
    let mut chars = text.chars().peekable();
    while let Some(c) = chars.next() {
        match c {
            '\\' if depth == 0 => {
                word.push(c);
                word.extend(chars.next_if(|next| !matches!(next, ' ' | '\n')));
            }
            '{' if matches!(chars.peek(), Some('{' | '%' | '#')) => {
                depth += 1;
                word.push(c);
                word.push(chars.next().expect("peeked"));
            }
            '}' | '%' | '#' if depth > 0 && chars.peek() == Some(&'}') => {
                depth -= 1;
                word.push(c);
                word.push(chars.next().expect("peeked"));
            }
            '\'' | '"' if depth == 0 => {
                match quote {
                    None => quote = Some(c),
                    Some(open) if open == c => quote = None,
                    Some(_) => {}
                }
                word.push(c);
            }
            ' ' if quote.is_none() && depth == 0 => words.add(std::mem::take(&mut word)),
            '\n' if quote.is_none() && depth == 0 => {
                words.add(std::mem::take(&mut word));
                words.end_line();
            }
            '\n' if std::mem::take(&mut words.continues) => {}
            c => word.push(c),
        }
    }
    if quote.is_some() || depth > 0 {
        return Err(KvError::Unbalanced(text.to_owned()));
    }
    words.add(word);
    Ok(words.all)
}

/// The words of a text so far.
#[derive(Default)]
struct Words {
    all: Vec<String>,
    /// Whether the current line has anything before this position.
    has_text: bool,
    /// Whether the line had a separate backslash, so that the next line continues it.
    continues: bool,
}

impl Words {
    /// Adds the text before a space, a newline or the end of the text. It is empty between two spaces.
    fn add(&mut self, word: String) {
        match word.as_str() {
            "" if self.has_text => self.append(' '),
            "" => {}
            "\\" => self.continues = true,
            _ => self.all.push(word),
        }
        self.has_text = true;
    }

    fn end_line(&mut self) {
        if !std::mem::take(&mut self.continues) {
            self.append('\n');
        }
        self.has_text = false;
    }

    fn append(&mut self, separator: char) {
        match self.all.last_mut() {
            Some(last) => last.push(separator),
            None => self.all.push(separator.to_string()),
        }
    }
}

/// Removes matching quotes from both ends.
pub fn unquote(text: &str) -> &str {
    let bytes = text.as_bytes();
    match (bytes.first(), bytes.last()) {
        (Some(a @ (b'"' | b'\'')), Some(b)) if a == b && text.len() > 1 && bytes[text.len() - 2] != b'\\' => {
            &text[1..text.len() - 1]
        }
        _ => text,
    }
}

/// Parses `k=v k2="v 2" rest of it`. Words that are not pairs become `_raw_params`; without `raw`, the caller can then
/// report them. With `raw`, so do pairs that the free-form modules do not have.
pub fn parse_kv(text: &Str, raw: bool) -> Result<Dict, KvError> {
    const FREE_FORM_OPTIONS: [&str; 11] = [
        "creates",
        "removes",
        "chdir",
        "executable",
        "warn",
        "stdin",
        "stdin_add_newline",
        "strip_empty_ends",
        "expand_argument_vars",
        "argv",
        "cmd",
    ];
    let mark = |piece: &str| {
        let out = Str::new(piece).at(text.span());
        let out = if text.is_secret() { out.secret() } else { out };
        Value::Str(if text.is_trusted() { out.trusted() } else { out })
    };
    let mut options = Dict::new();
    let mut rest: Vec<String> = Vec::new();
    for word in split_args(text)? {
        let pair = word.trim_end_matches([' ', '\n']);
        let cut = equals_outside_jinja(pair).filter(|at| !pair[..*at].ends_with('\\'));
        match cut {
            Some(at) if at > 0 => {
                let (key, value) = (pair[..at].trim(), pair[at + 1..].trim());
                let known = !raw || FREE_FORM_OPTIONS.contains(&key);
                let plain = key.chars().all(|c| c.is_alphanumeric() || c == '_' || c == '-' || c == '.');
                // In `{{ name }}=value`, a template is the name.
                if known && (plain || key.contains("{{")) {
                    options.insert(key, mark(&decode_escapes(unquote(value))));
                } else {
                    rest.push(word);
                }
            }
            _ => rest.push(word),
        }
    }
    if rest.iter().any(|word| !word.trim().is_empty()) {
        let raw_params = match (options.is_empty(), raw) {
            (_, true) => join_args(&rest),
            (true, false) => text.as_str().trim().to_owned(),
            (false, false) => join_args(&rest).trim().to_owned(),
        };
        options.insert("_raw_params", mark(&raw_params));
    }
    Ok(options)
}

/// Joins split words again: with one space between them, but none after a newline.
fn join_args(words: &[String]) -> String {
    let mut out = String::new();
    for word in words {
        if !out.is_empty() && !out.ends_with('\n') {
            out.push(' ');
        }
        out.push_str(word);
    }
    out
}

/// Decodes `\n`, `\t` and similar escapes in a `k=v` value, as Python's `unicode_escape` does for the common ones.
fn decode_escapes(text: &str) -> String {
    if !text.contains('\\') {
        return text.to_owned();
    }
    let mut out = String::with_capacity(text.len());
    let mut chars = text.chars().peekable();
    while let Some(c) = chars.next() {
        if c != '\\' {
            out.push(c);
            continue;
        }
        match chars.next() {
            Some('n') => out.push('\n'),
            Some('t') => out.push('\t'),
            Some('r') => out.push('\r'),
            Some('a') => out.push('\u{7}'),
            Some('b') => out.push('\u{8}'),
            Some('f') => out.push('\u{c}'),
            Some('v') => out.push('\u{b}'),
            Some('\\') => out.push('\\'),
            Some(q @ ('"' | '\'')) => out.push(q),
            Some(kind @ ('x' | 'u' | 'U')) => {
                let len = match kind {
                    'x' => 2,
                    'u' => 4,
                    _ => 8,
                };
                let digits: String = chars.clone().take(len).collect();
                match u32::from_str_radix(&digits, 16).ok().and_then(char::from_u32) {
                    Some(decoded) if digits.len() == len => {
                        out.push(decoded);
                        chars.nth(len - 1);
                    }
                    _ => {
                        out.push('\\');
                        out.push(kind);
                    }
                }
            }
            Some(other) => {
                out.push('\\');
                out.push(other);
            }
            None => out.push('\\'),
        }
    }
    out
}

/// The position of the first `=` outside a Jinja block.
fn equals_outside_jinja(word: &str) -> Option<usize> {
    let bytes = word.as_bytes();
    let mut depth = 0usize;
    let mut i = 0;
    while i < bytes.len() {
        match bytes[i] {
            b'{' if matches!(bytes.get(i + 1), Some(b'{' | b'%')) => {
                depth += 1;
                i += 1;
            }
            b'}' | b'%' if depth > 0 && bytes.get(i + 1) == Some(&b'}') => {
                depth -= 1;
                i += 1;
            }
            b'=' if depth == 0 => return Some(i),
            _ => {}
        }
        i += 1;
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arguments_are_split() {
        let split = |text: &str| split_args(text).unwrap();
        assert_eq!(split("a b=\"c d\" {{ e f }}"), ["a", "b=\"c d\"", "{{ e f }}"]);
        assert_eq!(split("a\nb"), ["a\n", "b"]);
        assert_eq!(split("a  b \\ c"), ["a ", "b", "c"]);
        assert!(split_args("a 'b").is_err());
        assert!(split_args("{{ a").is_err());
    }

    #[test]
    fn pairs_are_parsed() {
        let kv = |text: &str, raw| parse_kv(&Str::new(text), raw).unwrap();
        assert_eq!(kv("path=/a state=absent", false), crate::dict! {"path" => "/a", "state" => "absent"});
        assert_eq!(kv("msg=\"a b\"", false), crate::dict! {"msg" => "a b"});
        assert_eq!(kv("msg='a\\nb'", false), crate::dict! {"msg" => "a\nb"});
        assert_eq!(kv("x={{ a == b }}", false), crate::dict! {"x" => "{{ a == b }}"});
        assert_eq!(
            kv("echo a=b chdir=/tmp", true),
            crate::dict! {"chdir" => "/tmp", "_raw_params" => "echo a=b"}
        );
        assert_eq!(kv("echo 'a b'  c", true), crate::dict! {"_raw_params" => "echo 'a b'  c"});
        assert_eq!(
            kv("echo a \\\n\"b\nc\" | cat\nd\n", true),
            crate::dict! {"_raw_params" => "echo a \"b\nc\" | cat\nd\n"}
        );
        // Folded scripts.
        for (text, script) in [
            ("echo a \\ && echo b \\ | cat\n", "echo a && echo b | cat"),
            ("echo a \\ b\necho c\necho d\n", "echo a b echo c\necho d\n"),
            ("echo a \\\n  b\necho c\n\n  echo d\n", "echo a  b\necho c\n\n  echo d\n"),
            ("echo a  \\   b   \\  c\n", "echo a    b    c"),
            ("echo 'b \\ c'  x\\ y \\ z", "echo 'b \\ c'  x\\ y z"),
            ("echo a \\ 'b\n c' d\n", "echo a 'b c' d\n"),
            ("echo a\\\n  b\n", "echo a\\\n  b\n"),
            ("  echo a \\ b chdir=/tmp", "  echo a b"),
        ] {
            assert_eq!(kv(text, true).get("_raw_params"), Some(&Value::from(script)), "{text}");
        }
        assert_eq!(kv("regexp=\"\\bx\"", false), crate::dict! {"regexp" => "\u{8}x"});
        assert_eq!(kv("", true), Dict::new());
    }
}
