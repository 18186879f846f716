//! Searches, splits and replaces like Python's `re`. `quorate_value::pattern` translates the patterns.

use crate::error::{Error, Result};
use fancy_regex::Regex;
use quorate_value::pattern::{Dollar, translate};
use quorate_value::str_repr;
use std::cell::RefCell;
use std::collections::HashMap;
use std::fmt::Write as _;
use std::rc::Rc;

/// `re.IGNORECASE` and `re.MULTILINE`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub(crate) struct PatternFlags {
    pub(crate) ignore_case: bool,
    pub(crate) multiline: bool,
}

/// A compiled pattern.
pub(crate) struct Pattern {
    regex: Regex,
}

/// A match: the byte ranges of its groups. The first one is the whole match.
pub(crate) struct PatternMatch {
    pub(crate) groups: Vec<Option<(usize, usize)>>,
}

impl PatternMatch {
    pub(crate) fn span(&self) -> (usize, usize) {
        self.groups.first().copied().flatten().unwrap_or((0, 0))
    }

    pub(crate) fn text<'t>(&self, group: usize, text: &'t str) -> Option<&'t str> {
        self.groups.get(group).copied().flatten().map(|(start, end)| &text[start..end])
    }
}

#[derive(PartialEq, Eq, Hash)]
struct Key {
    pattern: String,
    flags: PatternFlags,
    anchored: bool,
    newline: bool,
}

/// Maximum number of compiled patterns per thread.
const MAX_CACHED: usize = 500;

thread_local! {
    static COMPILED: RefCell<HashMap<Key, Rc<Pattern>>> = RefCell::default();
}

/// Compiles a pattern for searching in `text`. If it is anchored, it matches only at the beginning, as in `re.match`.
pub(crate) fn compile(pattern: &str, flags: PatternFlags, anchored: bool, text: &str) -> Result<Rc<Pattern>> {
    // only text that ends with a newline needs the slower form of `$`
    let newline = text.ends_with('\n') && pattern.contains('$');
    let key = Key { pattern: pattern.to_owned(), flags, anchored, newline };
    if let Some(found) = COMPILED.with_borrow(|cache| cache.get(&key).cloned()) {
        return Ok(found);
    }
    let mut translated = String::new();
    if flags.ignore_case || flags.multiline {
        let _ = write!(
            translated,
            "(?{}{})",
            if flags.ignore_case { "i" } else { "" },
            if flags.multiline { "m" } else { "" }
        );
    }
    if anchored {
        translated.push_str(r"\A(?:");
    }
    let ends = if newline && !flags.multiline { Dollar::BeforeLastNewline } else { Dollar::Plain };
    translated.push_str(&translate(pattern, ends).map_err(|error| Error::runtime(error.to_string()))?);
    if anchored {
        translated.push(')');
    }
    let regex = Regex::new(&translated).map_err(|error| {
        Error::runtime(format!("Invalid regular expression {}: {error}", str_repr(pattern)))
    })?;
    let compiled = Rc::new(Pattern { regex });
    COMPILED.with_borrow_mut(|cache| {
        if cache.len() >= MAX_CACHED {
            cache.clear();
        }
        cache.insert(key, Rc::clone(&compiled));
    });
    Ok(compiled)
}

impl Pattern {
    /// The first match from a byte position.
    pub(crate) fn find(&self, text: &str, from: usize) -> Result<Option<PatternMatch>> {
        let captures = self
            .regex
            .captures_from_pos(text, from)
            .map_err(|error| Error::runtime(format!("cannot match the regular expression: {error}")))?;
        Ok(captures.map(|captures| PatternMatch {
            groups: (0..captures.len())
                .map(|group| captures.get(group).map(|found| (found.start(), found.end())))
                .collect(),
        }))
    }

    /// The number of groups in the pattern.
    pub(crate) fn groups(&self) -> usize {
        self.regex.captures_len() - 1
    }

    /// The number of a named group.
    pub(crate) fn group_of(&self, name: &str) -> Option<usize> {
        self.regex.capture_names().position(|known| known == Some(name))
    }

    /// All matches, as `finditer` returns them, but at most `most`.
    pub(crate) fn find_all(&self, text: &str, most: usize) -> Result<Vec<PatternMatch>> {
        let mut out: Vec<PatternMatch> = Vec::new();
        let mut at = 0;
        let mut last_empty = None;
        while at <= text.len() && out.len() < most {
            let Some(found) = self.find(text, at)? else { break };
            let (start, end) = found.span();
            let step = |at: usize| at + text[at..].chars().next().map_or(1, char::len_utf8);
            // two empty matches cannot have the same position
            if start == end && last_empty == Some(start) {
                at = step(start);
                last_empty = None;
                continue;
            }
            if start == end {
                last_empty = Some(start);
                at = start;
            } else {
                last_empty = None;
                at = end;
            }
            out.push(found);
        }
        Ok(out)
    }

    /// `re.subn`: returns the new text and the number of replacements.
    pub(crate) fn replace(&self, text: &str, replacement: &str, count: usize) -> Result<(String, usize)> {
        let parts = self.replacement(replacement)?;
        let matches = self.find_all(text, if count == 0 { usize::MAX } else { count })?;
        let mut out = String::with_capacity(text.len());
        let mut at = 0;
        for found in &matches {
            crate::eval::check_size(out.len(), crate::eval::MAX_TEXT)?;
            let (start, end) = found.span();
            out.push_str(&text[at..start]);
            for part in &parts {
                match part {
                    Piece::Text(literal) => out.push_str(literal),
                    Piece::Group(group) => out.push_str(found.text(*group, text).unwrap_or("")),
                }
            }
            at = end;
        }
        out.push_str(&text[at..]);
        Ok((out, matches.len()))
    }

    fn replacement(&self, text: &str) -> Result<Vec<Piece>> {
        let mut parts = Vec::new();
        let mut literal = String::new();
        let chars: Vec<char> = text.chars().collect();
        let mut at = 0;
        while let Some(&c) = chars.get(at) {
            at += 1;
            if c != '\\' {
                literal.push(c);
                continue;
            }
            let Some(&c) = chars.get(at) else {
                return Err(Error::runtime(format!("bad escape (end of pattern) at position {}", at - 1)));
            };
            at += 1;
            let group = match c {
                'g' => {
                    let name: String = chars[at..].iter().skip(1).take_while(|c| **c != '>').collect();
                    if chars.get(at) != Some(&'<') {
                        return Err(Error::runtime(format!("missing < at position {at}")));
                    }
                    if chars.get(at + 1 + name.chars().count()) != Some(&'>') {
                        return Err(Error::runtime(format!(
                            "missing >, unterminated name at position {}",
                            at + 1
                        )));
                    }
                    at += name.chars().count() + 2;
                    match name.parse::<usize>() {
                        Ok(number) => number,
                        Err(_) => self.group_of(&name).ok_or_else(|| {
                            Error::runtime(format!("unknown group name {}", str_repr(&name)))
                        })?,
                    }
                }
                '0' => {
                    let digits: String = chars[at..].iter().take(2).take_while(|c| c.is_digit(8)).collect();
                    at += digits.len();
                    let code = u32::from_str_radix(&digits, 8).unwrap_or(0);
                    literal.extend(char::from_u32(code));
                    continue;
                }
                '1'..='9' => {
                    let mut number = c as usize - '0' as usize;
                    if let Some(&next @ '0'..='9') = chars.get(at) {
                        number = number * 10 + (next as usize - '0' as usize);
                        at += 1;
                    }
                    number
                }
                'n' => {
                    literal.push('\n');
                    continue;
                }
                't' => {
                    literal.push('\t');
                    continue;
                }
                'r' => {
                    literal.push('\r');
                    continue;
                }
                'a' | 'f' | 'v' => {
                    literal.push(match c {
                        'a' => '\u{7}',
                        'f' => '\u{c}',
                        _ => '\u{b}',
                    });
                    continue;
                }
                c if c.is_ascii_alphabetic() => {
                    return Err(Error::runtime(format!("bad escape \\{c} at position {}", at - 2)));
                }
                '\\' => {
                    literal.push('\\');
                    continue;
                }
                c => {
                    literal.push('\\');
                    literal.push(c);
                    continue;
                }
            };
            if group > self.groups() {
                return Err(Error::runtime(format!(
                    "invalid group reference {group} at position {}",
                    at - 1
                )));
            }
            parts.push(Piece::Text(std::mem::take(&mut literal)));
            parts.push(Piece::Group(group));
        }
        parts.push(Piece::Text(literal));
        Ok(parts)
    }
}

enum Piece {
    Text(String),
    Group(usize),
}

/// `re.escape`
pub(crate) fn quote(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        if "()[]{}?*+-|^$\\.&~# \t\n\r\u{b}\u{c}".contains(c) {
            out.push('\\');
        }
        out.push(c);
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sub(pattern: &str, replacement: &str, text: &str) -> String {
        let compiled = compile(pattern, PatternFlags::default(), false, text).unwrap();
        compiled.replace(text, replacement, 0).unwrap().0
    }

    #[test]
    fn replacements_are_the_same_as_in_python() {
        for (pattern, replacement, text, expected) in [
            ("x*", "-", "abxd", "-a-b--d-"),
            (r"(\w+) (\w+)", r"\2 \g<1>", "a b", "b a"),
            ("(?P<n>b)", r"[\g<n>]", "abc", "a[b]c"),
            ("(a)|(b)", r"<\1\2>", "ab", "<a><b>"),
            ("b$", "X", "ab\n", "aX\n"),
            (r"b\Z", "X", "ab\n", "ab\n"),
            ("[[]", "(", "a[b", "a(b"),
            ("{{.*?}}", "V", "a{{ x }}b", "aVb"),
            ("[^]]", "x", "a]b", "x]x"),
            ("(?<=a)b", "X", "ab", "aX"),
            (r"\<b\>", "i", "<b>", "i"),
            (r"[\w.-]+", "x", "a.b-c d", "x x"),
            ("[a&&b]", "x", "a&b", "xxx"),
            ("(?i)A", "x", "aA", "xx"),
            (r"a{,2}b", "x", "aab", "x"),
            ("é", "e", "é", "e"),
            ("#", r"\n", "a#b", "a\nb"),
        ] {
            assert_eq!(sub(pattern, replacement, text), expected, "{pattern}");
        }
    }

    #[test]
    fn errors_have_pythons_messages() {
        for (pattern, replacement, expected) in [
            (r"\q", "", r"bad escape \q at position 0"),
            ("[a", "", "unterminated character set at position 0"),
            ("a", r"\1", "invalid group reference 1 at position 1"),
            ("a", r"\q", r"bad escape \q at position 0"),
        ] {
            let result = compile(pattern, PatternFlags::default(), false, "a")
                .and_then(|compiled| compiled.replace("a", replacement, 0));
            assert_eq!(result.err().map(|error| error.detail().to_owned()).as_deref(), Some(expected));
        }
    }
}
