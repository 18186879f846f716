//! Rewrites JSON that YAML would read differently. Ansible reads a file as JSON first, and as YAML if it is not valid
//! JSON.
//!
//! In: the text of a file. Out: the same text, with the differences rewritten for YAML. Line numbers do not change.

use std::borrow::Cow;
use std::fmt::Write as _;

/// Returns the text as YAML with the same meaning if it is JSON, and unchanged otherwise.
pub(crate) fn as_yaml(text: &str) -> Cow<'_, str> {
    if !text.trim_start().starts_with(['{', '[']) {
        return Cow::Borrowed(text);
    }
    match rewritten(text) {
        Some(yaml) if quorate_value::from_json_str(text).is_ok() => Cow::Owned(yaml),
        _ => Cow::Borrowed(text),
    }
}

/// Rewrites what YAML rejects or reads differently: tabs between tokens, numbers like `1e3`, and characters that are
/// written as two `\u` escapes. Returns `None` if nothing had to change.
fn rewritten(text: &str) -> Option<String> {
    let mut out = String::with_capacity(text.len() + 16);
    let mut rest = text;
    let mut quoted = false;
    let mut changed = false;
    while let Some(c) = rest.chars().next() {
        let mut taken = c.len_utf8();
        match c {
            '"' => {
                quoted = !quoted;
                out.push(c);
            }
            '\\' if quoted => {
                if let Some(pair) = surrogates(rest) {
                    let _ = write!(out, "\\U{:08x}", u32::from(pair));
                    taken = 12;
                    changed = true;
                } else {
                    taken += rest[1..].chars().next().map_or(0, char::len_utf8);
                    out.push_str(&rest[..taken]);
                }
            }
            '\t' if !quoted => {
                out.push(' ');
                changed = true;
            }
            '-' | '0'..='9' if !quoted => {
                let number = |c: char| c.is_ascii_digit() || matches!(c, '+' | '-' | '.' | 'e' | 'E');
                taken = rest.find(|c| !number(c)).unwrap_or(rest.len());
                match rest[..taken].split_once(['e', 'E']) {
                    None => out.push_str(&rest[..taken]),
                    Some((digits, power)) => {
                        let point = if digits.contains('.') { "" } else { ".0" };
                        let sign = if power.starts_with(['+', '-']) { "" } else { "+" };
                        let _ = write!(out, "{digits}{point}e{sign}{power}");
                        changed = true;
                    }
                }
            }
            _ => out.push(c),
        }
        rest = &rest[taken..];
    }
    changed.then_some(out)
}

/// Decodes a surrogate pair: two `\u` escapes that represent one character.
fn surrogates(text: &str) -> Option<char> {
    let unit = |at: usize| u16::from_str_radix(text.get(at..at + 6)?.strip_prefix("\\u")?, 16).ok();
    let both = [unit(0)?, unit(6)?];
    (0xd800..0xdc00).contains(&both[0]).then(|| char::decode_utf16(both).next()?.ok())?
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_that_yaml_reads_differently_is_rewritten() {
        let json = "{\n\t\"a\\t\": [1e3, -2.5E-3, 7],\n\t\"b\": \"\\ud83d\\ude00 \\\" \\u00e9\tx\"\n}";
        // A tab inside a string is not valid JSON.
        assert_eq!(as_yaml(json), json);
        let json = json.replace("\tx", "x");
        let yaml = "{\n \"a\\t\": [1.0e+3, -2.5e-3, 7],\n \"b\": \"\\U0001f600 \\\" \\u00e9x\"\n}";
        assert_eq!(as_yaml(&json), yaml);
        let document = crate::parse(&json, quorate_value::FileId::default()).unwrap();
        assert_eq!(
            quorate_value::repr(&document.root.to_value()),
            "{'a\\t': [1000.0, -0.0025, 7], 'b': '😀 \" éx'}"
        );
    }

    #[test]
    fn yaml_stays_as_it_is() {
        for text in ["a: [1e3]", "[1, 2]", "{a: 1e3}", "[a,\tb]", "", "\"\\ud83d\\ude00\""] {
            assert_eq!(as_yaml(text), text);
        }
    }
}
