//! Searches, splits and replaces like Python's `re`. `quorate_value::pattern` translates the patterns, and
//! `quorate_value::substitution` has the rules for replacing.

use crate::error::{Error, Result};
use crate::eval::{MAX_TEXT, check_size};
use fancy_regex::{Regex, RegexBuilder};
use quorate_value::pattern::{Dollar, translate};
use quorate_value::str_repr;
use quorate_value::substitution::{self, Groups, Replacement};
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
    groups: Groups,
}

impl PatternMatch {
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
    steps: usize,
}

/// Maximum number of compiled patterns per thread.
const MAX_CACHED: usize = 500;

/// How often a search may backtrack: for each byte of its text, and at least.
const STEPS_PER_BYTE: usize = 100;
const MIN_STEPS: usize = 1_000_000;

thread_local! {
    static COMPILED: RefCell<HashMap<Key, Rc<Pattern>>> = RefCell::default();
}

/// Compiles a pattern for searching in `text`. If it is anchored, it matches only at the beginning, as in `re.match`.
pub(crate) fn compile(pattern: &str, flags: PatternFlags, anchored: bool, text: &str) -> Result<Rc<Pattern>> {
    // only text that ends with a newline needs the slower form of `$`
    let newline = text.ends_with('\n') && pattern.contains('$');
    // the limit ends a search that would take for ever, but each position at which a match is tried counts, too
    let steps = (text.len().next_power_of_two().saturating_mul(STEPS_PER_BYTE)).max(MIN_STEPS);
    let key = Key { pattern: pattern.to_owned(), flags, anchored, newline, steps };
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
    let regex = RegexBuilder::new(&translated).backtrack_limit(steps).build().map_err(|error| {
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

    /// All matches, as `finditer` returns them.
    pub(crate) fn find_all(&self, text: &str) -> Result<Vec<PatternMatch>> {
        self.matches(text).map(|groups| Ok(PatternMatch { groups: groups? })).collect()
    }

    fn matches(&self, text: &str) -> impl Iterator<Item = Result<Groups>> {
        substitution::matches(text, move |from| Ok(self.find(text, from)?.map(|found| found.groups)))
    }

    /// `re.subn`: returns the new text and the number of replacements. A `count` of 0 replaces all matches.
    pub(crate) fn replace(&self, text: &str, replacement: &str, count: usize) -> Result<(String, usize)> {
        let names: Vec<_> = self.regex.capture_names().collect();
        let replacement =
            Replacement::new(replacement, &names).map_err(|error| Error::runtime(error.to_string()))?;

        let matches = self.matches(text).take(if count == 0 { usize::MAX } else { count });
        replacement.substitute(text, matches, |length| check_size(length, MAX_TEXT))
    }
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
    fn look_around_works_on_large_text() {
        let text = "a".repeat(1_300_000) + "bc";
        assert!(sub("(?<=a)b(?=c)|(?=x)y", "-", &text).ends_with("a-c"));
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
