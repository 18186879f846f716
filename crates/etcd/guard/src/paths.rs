//! The paths that a word of a shell command may name.
//!
//! In: the commands of a script in their order, and a word. Out: absolute patterns, with the script's variables, its
//! current directory and braces resolved.
//!
//! **Invariant:** the number and the length of the patterns of one word are limited, whatever the script does.

use super::words::SimpleCommand;
use quorate_system::glob::fnmatch;
use std::collections::HashMap;

/// Maximum number of texts that a word expands to, and of the steps that this takes.
const MAX_EXPANSIONS: usize = 64;
/// Maximum length of a path, in bytes.
const MAX_LENGTH: usize = 4096;

/// An absolute path whose parts may have wildcards, or variables whose values are unknown.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Pattern(Vec<String>);

impl Pattern {
    pub(super) fn new(path: &str) -> Self {
        Pattern::default().join(path)
    }

    /// The path of a file in this directory, or the absolute path itself.
    pub(super) fn join(&self, path: &str) -> Self {
        let mut parts = if path.starts_with('/') { Vec::new() } else { self.0.clone() };
        for part in path.split('/') {
            match part {
                "" | "." => {}
                ".." => drop(parts.pop()),
                name if parts.len() < MAX_EXPANSIONS => parts.push(name.to_owned()),
                _ => {}
            }
        }
        Pattern(parts)
    }

    pub(super) fn parts(&self) -> &[String] {
        &self.0
    }

    /// Whether it may be this path, a directory above it, or something below it.
    pub(super) fn overlaps(&self, path: &Pattern) -> bool {
        self.0.iter().zip(&path.0).all(|(pattern, name)| fnmatch(name, pattern))
    }

    /// Whether it may be this path or a directory above it.
    pub(super) fn contains(&self, path: &Pattern) -> bool {
        self.0.len() <= path.0.len() && self.overlaps(path)
    }

    /// The parts after this directory, if it may be the directory or something below it.
    pub(super) fn below(&self, directory: &Pattern) -> Option<&[String]> {
        self.0.get(directory.0.len()..).filter(|_| self.overlaps(directory))
    }
}

impl std::fmt::Display for Pattern {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "/{}", self.0.join("/"))
    }
}

/// What a script has set so far.
#[derive(Default)]
pub(super) struct ShellState {
    /// The current directory and the one before it, if they are known.
    directory: Option<Pattern>,
    previous: Option<Pattern>,
    /// The possible values of each variable.
    variables: HashMap<String, Vec<String>>,
}

impl ShellState {
    pub(super) fn in_directory(directory: Option<&str>) -> Self {
        let directory = directory.filter(|path| path.starts_with('/')).map(Pattern::new);
        ShellState { directory, ..ShellState::default() }
    }

    /// Records the variables that a command sets, and the directory that it changes to.
    pub(super) fn apply(&mut self, command: &SimpleCommand) {
        for (name, value) in &command.assignments {
            self.variables.insert(name.clone(), self.expand(value));
        }
        match command.program() {
            ("for", [name, _, values @ ..]) => {
                let values =
                    values.iter().flat_map(|value| self.expand(value)).take(MAX_EXPANSIONS).collect();
                self.variables.insert(name.clone(), values);
            }
            ("cd" | "pushd" | "popd", words) => {
                let next = match words.last() {
                    Some(word) if word != "-" => self.paths(word).into_iter().next(),
                    _ => self.previous.take(),
                };
                self.previous = std::mem::replace(&mut self.directory, next);
            }
            _ => {}
        }
    }

    /// The paths in a word, also inside longer text such as `of=/path` or the code of another language.
    pub(super) fn paths(&self, word: &str) -> Vec<Pattern> {
        let separates = |c: char| c.is_whitespace() || "=:,;'\"()<>|&@".contains(c);
        let mut found = Vec::new();
        for text in self.expand(word) {
            // `$(pwd)/name` is no absolute path
            let text = text.replace(")/", ")$/");
            let tokens = text.split(separates).filter(|token| !token.is_empty() && token.len() <= MAX_LENGTH);
            for (nth, token) in tokens.enumerate() {
                if token.starts_with('/') {
                    found.push(Pattern::new(token));
                } else if let Some(directory) = &self.directory
                    && !token.starts_with(['-', '~'])
                    && (nth == 0 || token.contains('.'))
                {
                    found.push(directory.join(token));
                }
            }
        }
        found
    }

    /// The texts that a word may stand for.
    pub(super) fn expand(&self, word: &str) -> Vec<String> {
        let (mut open, mut done) = (vec![word.to_owned()], Vec::new());
        for _ in 0..MAX_EXPANSIONS {
            let Some(text) = open.pop() else { break };
            let short = Some(text.as_str()).filter(|text| text.len() <= MAX_LENGTH);
            match short.and_then(|text| self.first_choice(text)) {
                Some((before, choices, after)) => {
                    open.extend(choices.iter().rev().map(|choice| format!("{before}{choice}{after}")));
                    open.truncate(MAX_EXPANSIONS);
                }
                None => done.push(text),
            }
        }
        done.extend(open);
        done
    }

    /// The first known variable or `{a,b}` of a text: what is before it, its values, and what is after it.
    fn first_choice<'a>(&'a self, text: &'a str) -> Option<(&'a str, Vec<&'a str>, &'a str)> {
        text.match_indices(['$', '{']).find_map(|(at, sign)| {
            let rest = &text[at + 1..];
            if sign == "{" {
                let (inside, after) = rest.split_once('}').filter(|(inside, _)| inside.contains(','))?;
                return Some((&text[..at], inside.split(',').take(MAX_EXPANSIONS).collect(), after));
            }
            let (name, after) = match rest.strip_prefix('{') {
                Some(rest) => rest.split_once('}')?,
                None => {
                    rest.split_at(rest.find(|c: char| !c.is_alphanumeric() && c != '_').unwrap_or(rest.len()))
                }
            };
            Some((&text[..at], self.variables.get(name)?.iter().map(String::as_str).collect(), after))
        })
    }
}
