//! Python's `re` on top of `fancy-regex`: `quorate_value` translates its syntax, and has its rules for substitutions.
//!
//! In: a pattern in Python's syntax. Out: searches, expansions and substitutions with Python's results.
//!
//! **Invariant:** a pattern that Python accepts has the same meaning here, or is an error if it cannot be translated.

use crate::Failure;
use fancy_regex::Captures;
use quorate_value::pattern::{Dollar, translate};
use quorate_value::substitution::{self, Groups, Replacement, ReplacementError};

/// `re.MULTILINE` and `re.DOTALL`.
#[derive(Debug, Clone, Copy, Default)]
pub struct RegexFlags {
    /// `^` and `$` match at every line.
    pub multiline: bool,
    /// `.` matches newlines too.
    pub dotall: bool,
}

/// Why a pattern cannot be compiled or searched for, or a substitution cannot be made. Errors in templates have
/// Python's messages.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RegexError {
    /// The pattern is not a valid regular expression.
    #[error("cannot parse the regular expression `{pattern}`: {problem}")]
    Pattern {
        /// The pattern, as in the task.
        pattern: String,
        /// The reason.
        problem: String,
    },
    /// The search failed, for example because it took too many steps.
    #[error("{0}")]
    Search(String),
    /// The template of a substitution is not valid.
    #[error(transparent)]
    Template(#[from] ReplacementError),
}

impl From<fancy_regex::Error> for RegexError {
    fn from(error: fancy_regex::Error) -> Self {
        RegexError::Search(error.to_string())
    }
}

impl From<RegexError> for Failure {
    fn from(error: RegexError) -> Self {
        Failure::new(error.to_string())
    }
}

/// A compiled pattern.
#[derive(Debug, Clone)]
pub struct Regex {
    usual: fancy_regex::Regex,
    /// The same without a limit on backtracking, which also counts each position at which a match is tried.
    for_large_text: std::sync::OnceLock<Option<Box<fancy_regex::Regex>>>,
}

/// Up to this size of a text in bytes, a search that backtracks too often is an error.
const SMALL_TEXT: usize = 100_000;

/// One match: byte offsets and text of its groups.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RegexMatch {
    groups: Vec<Option<(usize, usize, String)>>,
    names: Vec<(String, usize)>,
}

impl RegexMatch {
    /// Offset of the start, in bytes.
    pub fn start(&self) -> usize {
        self.groups.first().and_then(Option::as_ref).map_or(0, |group| group.0)
    }

    /// Offset of the end, in bytes.
    pub fn end(&self) -> usize {
        self.groups.first().and_then(Option::as_ref).map_or(0, |group| group.1)
    }

    /// Text of a group; empty if the group took no part in the match.
    pub fn group(&self, number: usize) -> &str {
        self.groups.get(number).and_then(Option::as_ref).map_or("", |group| group.2.as_str())
    }

    /// Python's `match.groups()`: the text of each group except the whole match; `None` if the group took no part in
    /// it.
    pub fn groups(&self) -> impl Iterator<Item = Option<&str>> {
        self.groups.iter().skip(1).map(|group| group.as_ref().map(|group| group.2.as_str()))
    }

    /// Python's `match.groupdict()`.
    pub fn named_groups(&self) -> impl Iterator<Item = (&str, Option<&str>)> {
        self.names.iter().map(|(name, number)| {
            (name.as_str(), self.groups.get(*number).and_then(Option::as_ref).map(|group| group.2.as_str()))
        })
    }

    /// Start and end of a named group, in bytes.
    pub fn named(&self, name: &str) -> Option<(usize, usize)> {
        let number = self.names.iter().find(|(known, _)| known == name)?.1;
        self.groups.get(number)?.as_ref().map(|group| (group.0, group.1))
    }

    /// Python's `match.expand(template)`.
    pub fn expand(&self, template: &str) -> Result<String, RegexError> {
        let mut names = vec![None; self.groups.len()];
        for (name, number) in &self.names {
            names[*number] = Some(name.as_str());
        }

        let mut out = String::new();
        Replacement::new(template, &names)?.expand(&mut out, |number| self.group(number));
        Ok(out)
    }
}

impl Regex {
    /// Compiles a pattern as `re.compile(pattern, flags)`.
    pub fn new(pattern: &str, flags: RegexFlags) -> Result<Regex, RegexError> {
        let wrong = |problem: String| RegexError::Pattern { pattern: pattern.to_owned(), problem };
        let dollar = if flags.multiline { Dollar::Plain } else { Dollar::BeforeLastNewline };
        let translated = translate(pattern, dollar).map_err(|error| wrong(error.to_string()))?;
        let global = match (flags.multiline, flags.dotall) {
            (true, true) => "(?ms)",
            (true, false) => "(?m)",
            (false, true) => "(?s)",
            (false, false) => "",
        };
        fancy_regex::RegexBuilder::new(&format!("{global}{translated}"))
            .backtrack_limit(10_000_000)
            .build()
            .map(|usual| Regex { usual, for_large_text: std::sync::OnceLock::new() })
            .map_err(|error| wrong(error.to_string()))
    }

    fn for_text(&self, text: &str) -> &fancy_regex::Regex {
        if text.len() <= SMALL_TEXT {
            return &self.usual;
        }
        let build =
            || fancy_regex::RegexBuilder::new(self.usual.as_str()).backtrack_limit(usize::MAX).build().ok();
        self.for_large_text.get_or_init(|| build().map(Box::new)).as_deref().unwrap_or(&self.usual)
    }

    /// The first match at or after `from`.
    pub fn search_from(&self, text: &str, from: usize) -> Result<Option<RegexMatch>, RegexError> {
        let found = self.for_text(text).captures_from_pos(text, from)?;
        Ok(found.map(|captures| self.to_match(&captures)))
    }

    /// `re.search`.
    pub fn search(&self, text: &str) -> Result<Option<RegexMatch>, RegexError> {
        self.search_from(text, 0)
    }

    /// Whether the pattern matches anywhere.
    pub fn found_in(&self, text: &str) -> Result<bool, RegexError> {
        Ok(self.for_text(text).is_match(text)?)
    }

    /// `re.match`: whether the pattern matches at the start of the text.
    pub fn matches_start(&self, text: &str) -> Result<bool, RegexError> {
        // The search returns the leftmost match. If there is a match at the start, it is that one.
        Ok(self.search(text)?.is_some_and(|found| found.start() == 0))
    }

    fn to_match(&self, captures: &Captures<'_, str>) -> RegexMatch {
        RegexMatch {
            groups: captures
                .iter()
                .map(|group| group.map(|group| (group.start(), group.end(), group.as_str().to_owned())))
                .collect(),
            names: self
                .usual
                .capture_names()
                .enumerate()
                .filter_map(|(number, name)| name.map(|name| (name.to_owned(), number)))
                .collect(),
        }
    }

    /// `re.subn`: replaces all matches with the expanded template. Returns the text and the number of matches.
    pub fn substitute(&self, template: &str, text: &str) -> Result<(String, usize), RegexError> {
        let names: Vec<_> = self.usual.capture_names().collect();
        let search = |from| -> Result<Option<Groups>, RegexError> {
            let Some(captures) = self.for_text(text).captures_from_pos(text, from)? else { return Ok(None) };
            Ok(Some(captures.iter().map(|group| group.map(|group| (group.start(), group.end()))).collect()))
        };
        Replacement::new(template, &names)?.substitute(text, substitution::matches(text, search), |_| Ok(()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LINES: RegexFlags = RegexFlags { multiline: true, dotall: false };

    fn sub(pattern: &str, template: &str, text: &str) -> String {
        Regex::new(pattern, LINES).unwrap().substitute(template, text).unwrap().0
    }

    #[test]
    fn look_around_works_on_large_text() {
        let text = "a".repeat(1_000_000) + "bc";
        // eleven steps back at each position
        let pattern = "(?=b)b|(?=d)d|(?=e)e|(?=f)f|(?=g)g|(?=h)h|(?=i)i|(?=j)j|(?=k)k|(?=l)l|(?=m)m";
        assert!(sub(pattern, "-", &text).ends_with("a-c"));
    }

    #[test]
    fn substitutes_as_python_does() {
        assert_eq!(sub("x*", "-", "abxd"), "-a-b--d-");
        assert_eq!(sub("^(.*)=(.*)$", r"\2=\1", "a=b\nc=d\n"), "b=a\nd=c\n");
        assert_eq!(sub(r"(?P<k>\w+)=", r"\g<k>:\g<0>", "a="), "a:a=");
        assert_eq!(sub("a(b)?", r"[\1]", "a ab"), "[] [b]");
        assert_eq!(sub("a", r"\n\\", "a"), "\n\\");
        assert_eq!(sub("(a)", r"\101\1\0610", "a"), "Aa10");
        assert!(Regex::new("a", LINES).unwrap().substitute(r"\d", "a").is_err());
        assert!(Regex::new("a", LINES).unwrap().substitute(r"\2", "a").is_err());
    }

    #[test]
    fn anchors_and_classes_match_python() {
        let found = |pattern: &str, text: &str| {
            Regex::new(pattern, RegexFlags::default()).unwrap().found_in(text).unwrap()
        };
        for (pattern, text, expected) in [
            ("^a$", "a\n", true),
            ("^a$", "a\nb", false),
            (r"a\Z", "a\n", false),
            ("[[]x", "[x", true),
            ("[]x]", "]", true),
            ("[a&&b]", "&", true),
            ("{{ x }}", "{{ x }}", true),
            ("a{2}", "aa", true),
            ("a{,2}b", "aab", true),
            (r"\<div\>", "<div>", true),
            (r"a\ b\-c\/d", "a b-c/d", true),
            ("(?#note)a", "a", true),
            (r"(?<=x)a(?!b)", "xac", true),
            (r"(a)\1", "aa", true),
            (r"\x41\101", "AA", true),
            ("(?i)ABC", "abc", true),
            (r"[\w.-]+@", "a.b-c@", true),
        ] {
            assert_eq!(found(pattern, text), expected, "{pattern} in {text:?}");
        }
        assert!(Regex::new("(", RegexFlags::default()).is_err());
    }
}
