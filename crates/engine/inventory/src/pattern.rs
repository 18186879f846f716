//! Finds the hosts that match a pattern: `web:&db:!old[0:2]`, `~regex`, and `@file` in limits.
//!
//! In: the text of `hosts:` or `--limit`. Out: hosts in Ansible's order, without duplicates, and the parts that matched
//! nothing.
//!
//! **Invariant:** no pattern panics. Checked in `tests/it/laws.rs`.
//!
//! Not here: host ranges of inventory files (`range`).

use crate::error::{InventoryWarning, nearest};
use crate::model::{HostId, Inventory, LOCALHOST};
use crate::range::split_port;
use indexmap::IndexSet;
use quorate_value::{Value, fnmatch};
use std::collections::HashSet;
use std::path::{Path, PathBuf};

/// The hosts that match a pattern.
#[derive(Debug, Clone, Default)]
pub struct HostSelection {
    /// The hosts in Ansible's order.
    pub hosts: Vec<HostId>,
    /// Warnings about parts that matched nothing or have an old form.
    pub warnings: Vec<InventoryWarning>,
    /// Errors of invalid parts. Ansible stops at the first one.
    pub errors: Vec<PatternError>,
}

/// Why a pattern is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PatternError {
    /// A `~regex` pattern with an invalid regular expression.
    #[error("Invalid host list pattern: {pattern}")]
    Regex {
        /// The pattern.
        pattern: String,
    },
    /// An index that is too large for the hosts that the pattern matches without it.
    #[error("No hosts matched the subscripted pattern '{pattern}'")]
    Subscript {
        /// The pattern.
        pattern: String,
    },
}

/// A `--limit`: patterns that restrict the hosts of every other pattern.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Limit {
    patterns: Vec<String>,
}

/// Why a limit is invalid.
#[derive(Debug, Clone, thiserror::Error)]
pub enum LimitError {
    /// `@file`, but the file does not exist.
    #[error("Unable to find limit file {}", path.display())]
    Missing {
        /// The file.
        path: PathBuf,
    },
    /// `@directory` instead of a file.
    #[error("Limit starting with \"@\" must be a file, not a directory: {}", path.display())]
    NotAFile {
        /// The directory.
        path: PathBuf,
    },
    /// A file that cannot be read.
    #[error("cannot read limit file `{}`: {problem}", path.display())]
    Read {
        /// The file.
        path: PathBuf,
        /// The system's message.
        problem: String,
    },
}

impl Limit {
    /// Parses the value of `--limit`. `@file` is replaced by the lines of the file, one pattern per line.
    pub fn parse(text: &str) -> Result<Limit, LimitError> {
        let mut patterns = Vec::new();
        for pattern in split_pattern(text) {
            let Some(path) = pattern.strip_prefix('@') else {
                patterns.push(pattern);
                continue;
            };
            let path = Path::new(path).to_path_buf();
            if !path.exists() {
                return Err(LimitError::Missing { path });
            }
            if path.is_dir() {
                return Err(LimitError::NotAFile { path });
            }
            match quorate_value::read_text(&path) {
                Ok(text) => {
                    let lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
                    patterns.extend(lines.map(str::to_owned));
                }
                Err(error) => return Err(LimitError::Read { path, problem: error.to_string() }),
            }
        }
        Ok(Limit { patterns })
    }

    /// Whether it has no pattern, or a `!` without one, as after an unset variable of the shell. Neither restricts anything.
    pub fn lacks_name(&self) -> bool {
        self.patterns.is_empty() || self.patterns.iter().any(|pattern| pattern == "!")
    }
}

/// Splits a text into patterns: at commas if it has any; otherwise at colons outside brackets, unless the text is an
/// address.
pub fn split_pattern(text: &str) -> Vec<String> {
    let pieces: Vec<&str> = if text.contains(',') {
        text.split(',').collect()
    } else if split_port(text).is_some() {
        vec![text]
    } else {
        split_at_colons(text)
    };
    pieces.into_iter().map(str::trim).filter(|piece| !piece.is_empty()).map(str::to_owned).collect()
}

fn split_at_colons(text: &str) -> Vec<&str> {
    let mut pieces = Vec::new();
    let mut start = None;
    let mut at = 0;
    while let Some(c) = text[at..].chars().next() {
        // A complete bracket belongs to its pattern, whatever it contains.
        let width = match c {
            '[' => text[at..].find(']').map_or(0, |end| end + 1),
            ']' | ':' => 0,
            c if c.is_whitespace() => 0,
            c => c.len_utf8(),
        };
        if width == 0 {
            pieces.extend(start.take().map(|start| &text[start..at]));
            at += c.len_utf8();
        } else {
            start.get_or_insert(at);
            at += width;
        }
    }
    pieces.extend(start.map(|start| &text[start..]));
    pieces
}

impl Inventory {
    /// The hosts that match the text of a pattern.
    pub fn select(&self, pattern: &str) -> HostSelection {
        self.select_patterns(&split_pattern(pattern), None)
    }

    /// The hosts that match a pattern, restricted by a limit.
    pub fn select_within(&self, pattern: &str, limit: Option<&Limit>) -> HostSelection {
        self.select_patterns(&split_pattern(pattern), limit)
    }

    /// The hosts that match `hosts:` of a play, which is a string or a list of strings.
    pub fn select_value(&self, patterns: &Value, limit: Option<&Limit>) -> HostSelection {
        let patterns: Vec<String> = match patterns {
            Value::List(items) => {
                items.iter().flat_map(|item| split_pattern(&quorate_value::str_of(item))).collect()
            }
            other => split_pattern(&quorate_value::str_of(other)),
        };
        self.select_patterns(&patterns, limit)
    }

    /// The hosts that match several patterns together, restricted by a limit.
    pub fn select_patterns(&self, patterns: &[String], limit: Option<&Limit>) -> HostSelection {
        let mut selection = HostSelection::default();
        let mut hosts = self.evaluate(patterns, &mut selection);
        if let Some(limit) = limit {
            let within: HashSet<HostId> =
                self.evaluate(&limit.patterns, &mut selection).into_iter().collect();
            hosts.retain(|host| within.contains(host));
        }
        HostSelection { hosts, ..selection }
    }

    fn evaluate(&self, patterns: &[String], selection: &mut HostSelection) -> Vec<HostId> {
        let starts =
            |c: char| patterns.iter().map(String::as_str).filter(move |pattern| pattern.starts_with(c));
        let mut plain: Vec<&str> = patterns
            .iter()
            .map(String::as_str)
            .filter(|p| !p.is_empty() && !p.starts_with(['&', '!']))
            .collect();
        if plain.is_empty() {
            plain.push("all");
        }
        let mut hosts: IndexSet<HostId> = IndexSet::new();
        for pattern in plain {
            hosts.extend(self.match_pattern(pattern, selection));
        }
        for pattern in starts('&') {
            let included: HashSet<HostId> = self.match_pattern(pattern, selection).into_iter().collect();
            hosts.retain(|host| included.contains(host));
        }
        for pattern in starts('!') {
            let excluded: HashSet<HostId> = self.match_pattern(pattern, selection).into_iter().collect();
            hosts.retain(|host| !excluded.contains(host));
        }
        hosts.into_iter().collect()
    }

    /// The hosts that match one pattern, without regard to a leading `&` or `!`.
    fn match_pattern(&self, pattern: &str, selection: &mut HostSelection) -> Vec<HostId> {
        if let Some(index) = self.hosts.get_index_of(pattern) {
            return vec![HostId(index as u32)];
        }
        let pattern = pattern.strip_prefix(['&', '!']).unwrap_or(pattern);
        if pattern.is_empty() {
            return Vec::new();
        }
        let (expression, subscript) = split_subscript(pattern, &mut selection.warnings);
        let hosts = self.match_names(expression, selection);
        let Some(subscript) = subscript.filter(|_| !hosts.is_empty()) else { return hosts };
        let chosen = subscript.apply(&hosts);
        if chosen.is_empty() && matches!(subscript, Subscript::Index(_)) {
            selection.errors.push(PatternError::Subscript { pattern: pattern.to_owned() });
        }
        chosen
    }

    fn match_names(&self, pattern: &str, selection: &mut HostSelection) -> Vec<HostId> {
        let Ok(matcher) = Matcher::new(pattern) else {
            selection.errors.push(PatternError::Regex { pattern: pattern.to_owned() });
            return Vec::new();
        };
        let mut hosts = Vec::new();
        let mut any_group = false;
        for group in self.groups() {
            if matcher.matches(&self.group(group).name) {
                any_group = true;
                hosts.extend(self.hosts_of(group));
            }
        }
        if !any_group || pattern.starts_with('~') || pattern.contains(['.', '?', '*', '[']) {
            hosts.extend(self.hosts().filter(|host| matcher.matches(self.host_name(*host))));
        }
        if hosts.is_empty() && LOCALHOST.contains(&pattern) {
            hosts.extend(self.host_id(pattern));
        }
        if hosts.is_empty() && !any_group && pattern != "all" {
            let names = self.groups.keys().chain(self.hosts.keys()).map(AsRef::as_ref);
            let nearest = if pattern.starts_with('~') { Vec::new() } else { nearest(pattern, names) };
            selection.warnings.push(InventoryWarning::NoMatch { pattern: pattern.to_owned(), nearest });
        }
        hosts
    }
}

/// A subscript after a pattern: `[1]`, `[-1]`, `[1:3]`, `[1:]`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Subscript {
    Index(i64),
    /// The first and the last index, both included.
    Slice(usize, usize),
}

impl Subscript {
    fn apply(self, hosts: &[HostId]) -> Vec<HostId> {
        match self {
            Subscript::Index(index) => {
                let index = if index < 0 { index + hosts.len() as i64 } else { index };
                usize::try_from(index).ok().and_then(|index| hosts.get(index)).copied().into_iter().collect()
            }
            Subscript::Slice(first, last) => {
                hosts.iter().skip(first).take(last.saturating_add(1).saturating_sub(first)).copied().collect()
            }
        }
    }
}

fn split_subscript<'a>(
    pattern: &'a str,
    warnings: &mut Vec<InventoryWarning>,
) -> (&'a str, Option<Subscript>) {
    let none = (pattern, None);
    if pattern.starts_with('~') {
        return none;
    }
    let Some((expression, inside)) = pattern.strip_suffix(']').and_then(|rest| rest.rsplit_once('[')) else {
        return none;
    };
    let digits = |text: &str| !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit());
    // A number that does not fit is larger than every number of hosts.
    let number = |text: &str| text.parse::<usize>().unwrap_or(usize::MAX);
    if expression.is_empty() {
        return none;
    }
    if digits(inside.strip_prefix('-').unwrap_or(inside)) {
        let index = inside.parse::<i64>().unwrap_or(i64::MAX);
        return (expression, Some(Subscript::Index(index)));
    }
    let Some(at) = inside.find([':', '-']) else { return none };
    let (first, last) = (&inside[..at], &inside[at + 1..]);
    if !digits(first) || !(last.is_empty() || digits(last)) {
        return none;
    }
    if inside[at..].starts_with('-') {
        warnings.push(InventoryWarning::OldSubscript { pattern: pattern.to_owned() });
    }
    let subscript = match last {
        "" => Subscript::Slice(number(first), usize::MAX),
        // As in Ansible, a last index of 0 counts as no last index at all: `web[1:0]` is `web[1]`.
        last if number(last) == 0 => Subscript::Index(first.parse().unwrap_or(i64::MAX)),
        last => Subscript::Slice(number(first), number(last)),
    };
    (expression, Some(subscript))
}

enum Matcher {
    Exact(String),
    Glob(String),
    Regex(Box<fancy_regex::Regex>),
}

/// Why a regular expression is invalid.
#[derive(Debug, thiserror::Error)]
pub enum InvalidRegex {
    /// Python's `re` would reject it.
    #[error(transparent)]
    Syntax(#[from] quorate_value::pattern::SyntaxError),
    /// The regex engine rejects it.
    #[error(transparent)]
    Engine(#[from] Box<fancy_regex::Error>),
}

/// Compiles a regular expression with Python's syntax.
pub fn regex(expression: &str) -> Result<fancy_regex::Regex, InvalidRegex> {
    let translated = quorate_value::pattern::translate(expression, quorate_value::pattern::Dollar::Plain)?;
    Ok(fancy_regex::Regex::new(&translated).map_err(Box::new)?)
}

impl Matcher {
    fn new(pattern: &str) -> Result<Matcher, InvalidRegex> {
        if let Some(expression) = pattern.strip_prefix('~') {
            // Compiled separately first, so that errors do not refer to the text that is added around it.
            regex(expression)?;
            return Ok(Matcher::Regex(Box::new(regex(&format!("\\A(?:{expression})"))?)));
        }
        if pattern.contains(['*', '?', '[']) {
            return Ok(Matcher::Glob(pattern.to_owned()));
        }
        Ok(Matcher::Exact(pattern.to_owned()))
    }

    fn matches(&self, name: &str) -> bool {
        match self {
            Matcher::Exact(exact) => exact == name,
            Matcher::Glob(glob) => fnmatch(name, glob),
            // If the engine gives up because of too much backtracking, the name does not match.
            Matcher::Regex(regex) => regex.is_match(name).unwrap_or(false),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_are_split() {
        let cases: &[(&str, &[&str])] = &[
            ("web", &["web"]),
            ("web:db", &["web", "db"]),
            ("web:&db:!old[0:2]", &["web", "&db", "!old[0:2]"]),
            ("web[0:2]:db", &["web[0:2]", "db"]),
            ("web[0:2]", &["web[0:2]"]),
            (" web , db,", &["web", "db"]),
            ("web db", &["web", "db"]),
            ("web:22", &["web:22"]),
            ("fe80::1", &["fe80::1"]),
            ("::1", &["::1"]),
            ("web[1:-1]", &["web[1:-1]"]),
            ("a]b", &["a", "b"]),
            ("", &[]),
            ("[", &[]),
        ];
        for (text, expected) in cases {
            assert_eq!(split_pattern(text), *expected, "{text}");
        }
    }
}
