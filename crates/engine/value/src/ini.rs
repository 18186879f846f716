//! INI files, as Python's `configparser` reads them.
//!
//! In: text and its [`Dialect`]. Out: sections with their entries, and the mistakes. The caller decides which mistakes
//! are errors, and words them. Lines may end with LF, CR LF or CR, and a byte order mark is ignored.
//!
//! Not here: inventories, whose lines are not `name = value`; and the module `ini_file`, which edits single lines.

use crate::encoding::lines;
use indexmap::IndexMap;

/// The section whose entries apply to all sections.
pub const DEFAULT: &str = "DEFAULT";

/// The deepest nesting of references, as in Python.
const MAX_DEPTH: usize = 10;

/// The most references that one value may lead to: their number can grow exponentially with the depth.
const MAX_REFERENCES: usize = 10_000;

/// The differences between kinds of INI files. The default is that of `configparser`.
#[derive(Debug, Clone, Copy, Default)]
pub struct Dialect<'a> {
    /// Names of entries keep their case; otherwise they are in lower case.
    pub keep_case: bool,
    /// A `;` after a blank begins a comment.
    pub inline_comments: bool,
    /// A line without `=` and `:` is an entry without a value.
    pub bare_names: bool,
    /// The section of the entries above the first header.
    pub first_section: Option<&'a str>,
}

impl Dialect<'_> {
    /// The line without its comment; `None` if it contains nothing else.
    pub fn without_comment(self, line: &str) -> Option<&str> {
        if line.trim_start().starts_with(['#', ';']) {
            return None;
        }
        let mut semicolons = line.match_indices(';').map(|(at, _)| &line[..at]);
        let before = semicolons.find(|before| self.inline_comments && before.ends_with(char::is_whitespace));
        Some(before.unwrap_or(line))
    }
}

/// The content of a file.
#[derive(Debug, Clone, Default)]
pub struct Ini {
    /// The sections in order. Those with the same name are merged.
    pub sections: IndexMap<String, Section>,
    /// The mistakes in order.
    pub mistakes: Vec<Mistake>,
}

/// A section.
#[derive(Debug, Clone, Default)]
pub struct Section {
    /// The line of its header, counted from 1.
    pub line: usize,
    /// Its own entries in order. Of those with the same name, the last one counts.
    pub entries: IndexMap<String, Entry>,
}

/// An entry of a section.
#[derive(Debug, Clone)]
pub struct Entry {
    /// Its first line, counted from 1.
    pub line: usize,
    /// The value, with `\n` between its lines; `None` for a bare name.
    pub value: Option<String>,
}

impl Entry {
    /// The value; empty for a bare name.
    pub fn text(&self) -> &str {
        self.value.as_deref().unwrap_or_default()
    }
}

/// A line that `configparser` refuses.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mistake {
    /// Its number, counted from 1.
    pub line: usize,
    /// What is wrong with it.
    pub kind: MistakeKind,
}

/// What is wrong with a line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MistakeKind {
    /// This text is above the first header.
    OutsideSection(String),
    /// This text is neither a header nor an entry.
    Invalid(String),
    /// The section already has a header.
    RepeatedSection {
        /// Its name.
        name: String,
        /// The line of the first header.
        earlier: usize,
    },
    /// The section already has an entry with this name.
    RepeatedEntry {
        /// The section's name.
        section: String,
        /// The entry's name.
        name: String,
        /// The line of the earlier entry.
        earlier: usize,
    },
}

/// Why the references in a value cannot be replaced.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ReferenceError {
    /// No entry has this name.
    #[error("%({0})s refers to an option that does not exist")]
    Unknown(String),
    /// References form a cycle, or there are too many.
    #[error("references are nested too deeply")]
    TooDeep,
    /// This text begins with `%(`, but has no `)s`.
    #[error("bad interpolation variable reference '{0}'")]
    Unclosed(String),
    /// This text begins with a single `%`.
    #[error("'%' must be followed by '%' or '(', found: '{0}'")]
    Percent(String),
}

impl Ini {
    /// Reads a text.
    pub fn parse(text: &str, dialect: Dialect<'_>) -> Ini {
        let mut ini = Ini::default();
        let mut section = dialect.first_section;
        ini.sections.extend(section.map(|name| (name.to_owned(), Section::default())));
        let mut lines = (1..)
            .zip(lines(crate::encoding::without_mark(text)))
            .filter_map(|(line, text)| Some((line, dialect.without_comment(text)?)))
            .peekable();
        let indent = |text: &str| text.chars().take_while(|c| c.is_whitespace()).count();
        while let Some((line, written)) = lines.next() {
            let text = written.trim();
            let header = text.strip_prefix('[').and_then(|rest| rest.rsplit_once(']'));
            let kind = match (header, section, text.split_once(['=', ':'])) {
                _ if text.is_empty() => None,
                (Some((name, _)), ..) if !name.is_empty() => {
                    section = Some(name);
                    ini.add_section(name, line)
                }
                (_, None, _) => Some(MistakeKind::OutsideSection(written.to_owned())),
                (_, Some(section), Some((name, first))) if !name.is_empty() => {
                    let (mut value, own) = (first.trim().to_owned(), indent(written));
                    while let Some((_, more)) =
                        lines.next_if(|(_, next)| next.trim().is_empty() || indent(next) > own)
                    {
                        value.extend(["\n", more.trim()]);
                    }
                    value.truncate(value.trim_end().len());
                    ini.add_entry(section, name.trim_end(), Entry { line, value: Some(value) }, dialect)
                }
                (_, Some(section), None) if dialect.bare_names => {
                    ini.add_entry(section, text, Entry { line, value: None }, dialect)
                }
                _ => Some(MistakeKind::Invalid(written.to_owned())),
            };
            ini.mistakes.extend(kind.map(|kind| Mistake { line, kind }));
        }
        ini
    }

    fn add_section(&mut self, name: &str, line: usize) -> Option<MistakeKind> {
        let section = self.sections.entry(name.to_owned()).or_insert(Section { line, ..Section::default() });
        (section.line != line && name != DEFAULT)
            .then(|| MistakeKind::RepeatedSection { name: name.to_owned(), earlier: section.line })
    }

    fn add_entry(
        &mut self,
        section: &str,
        name: &str,
        entry: Entry,
        dialect: Dialect<'_>,
    ) -> Option<MistakeKind> {
        let name = if dialect.keep_case { name.to_owned() } else { name.to_lowercase() };
        let earlier = self.sections.get_mut(section)?.entries.insert(name.clone(), entry)?.line;
        Some(MistakeKind::RepeatedEntry { section: section.to_owned(), name, earlier })
    }

    /// The names of the sections, without [`DEFAULT`].
    pub fn section_names(&self) -> impl Iterator<Item = &str> {
        self.sections.keys().map(String::as_str).filter(|name| *name != DEFAULT)
    }

    /// An entry of a section, or else of [`DEFAULT`].
    pub fn get(&self, section: &str, name: &str) -> Option<&Entry> {
        [section, DEFAULT].into_iter().find_map(|section| self.sections.get(section)?.entries.get(name))
    }

    /// The entries of [`DEFAULT`], overridden and followed by those of a section.
    pub fn entries(&self, section: &str) -> IndexMap<&str, &Entry> {
        let sections = [DEFAULT, section].into_iter().filter_map(|name| self.sections.get(name));
        sections.flat_map(|section| &section.entries).map(|(name, entry)| (name.as_str(), entry)).collect()
    }

    /// Replaces `%(name)s` in a value by that entry of the section, and `%%` by a percent sign.
    pub fn interpolate(&self, section: &str, value: &str) -> Result<String, ReferenceError> {
        self.replace_references(section, value, 1, &mut 0)
    }

    fn replace_references(
        &self,
        section: &str,
        mut rest: &str,
        depth: usize,
        count: &mut usize,
    ) -> Result<String, ReferenceError> {
        let mut out = String::new();
        while let Some((before, after)) = rest.split_once('%') {
            if depth > MAX_DEPTH || *count > MAX_REFERENCES {
                return Err(ReferenceError::TooDeep);
            }
            out.push_str(before);
            if let Some(after) = after.strip_prefix('%') {
                out.push('%');
                rest = after;
                continue;
            }
            let inside =
                after.strip_prefix('(').ok_or_else(|| ReferenceError::Percent(format!("%{after}")))?;
            let name;
            (name, rest) =
                inside.split_once(")s").ok_or_else(|| ReferenceError::Unclosed(format!("%{after}")))?;
            let lower = name.to_lowercase();
            let entry = self.get(section, name).or_else(|| self.get(section, &lower));
            let value = entry.ok_or(ReferenceError::Unknown(lower))?.text();
            *count += 1;
            out.push_str(&self.replace_references(section, value, depth + 1, count)?);
        }
        Ok(out + rest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dialects_differ() {
        let text = "top=0\n[s]\n  Key = a ; b\n  bare\n";
        let read = |dialect| {
            let ini = Ini::parse(text, dialect);
            let entries =
                ini.entries("s").into_iter().map(|(name, entry)| format!("{name}={}", entry.text()));
            (entries.collect::<Vec<_>>().join(","), ini.mistakes.iter().map(|it| it.line).collect())
        };
        let usual = Dialect::default();
        assert_eq!(read(usual), ("key=a ; b".into(), vec![1, 4]));
        assert_eq!(read(Dialect { keep_case: true, inline_comments: true, ..usual }).0, "Key=a");
        let lenient = Dialect { bare_names: true, first_section: Some(DEFAULT), ..usual };
        assert_eq!(read(lenient), ("top=0,key=a ; b,bare=".into(), vec![]));
    }

    #[test]
    fn references_are_replaced_within_limits() {
        let levels = (1..9).map(|level| format!("n{level}={}\n", format!("%(n{})s", level - 1).repeat(50)));
        let text = format!("[DEFAULT]\na=%(B)s%%\n[s]\nb=1\nc=%(c)s\nn0=\n{}", levels.collect::<String>());
        let ini = Ini::parse(&text, Dialect::default());
        assert_eq!(ini.interpolate("s", "<%(a)s>").as_deref(), Ok("<1%>"));
        assert_eq!(ini.interpolate("s", "%(x)s"), Err(ReferenceError::Unknown("x".into())));
        assert_eq!(ini.interpolate("s", "%(c)s"), Err(ReferenceError::TooDeep));
        assert_eq!(ini.interpolate("s", "%(n8)s"), Err(ReferenceError::TooDeep));
    }
}
