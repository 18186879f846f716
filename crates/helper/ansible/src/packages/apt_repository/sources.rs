//! Reads and changes `sources.list` and the files in `sources.list.d`. All other lines stay as they are.

use quorate_module::Failure;
use std::collections::BTreeMap;

/// The lines of all files with one-line sources, by path.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Sources(BTreeMap<String, Vec<Line>>);

#[derive(Debug, Clone, PartialEq, Eq)]
enum Line {
    Source { enabled: bool, source: String, comment: String },
    Other(String),
}

/// Normalizes the spaces of a source; `None` if the text is not a source.
pub(super) fn parse_source(text: &str) -> Option<String> {
    let text = text.split_once(" #").map_or(text, |(source, _)| source);
    let words: Vec<&str> = text.split_whitespace().collect();
    let (kind, rest) = words.split_first()?;
    if !matches!(*kind, "deb" | "deb-src") {
        return None;
    }
    // options can contain spaces
    let joined = rest.join(" ");
    let after = match joined.strip_prefix('[') {
        Some(inner) => inner.split_once(']')?.1.trim(),
        None => joined.as_str(),
    };
    (after.split_whitespace().count() >= 2).then(|| format!("{kind} {joined}"))
}

/// The default name of the file for a source, derived from its URI.
pub(super) fn suggest_name(source: &str) -> String {
    let mut text = source.trim_start_matches("deb-src ").trim_start_matches("deb ").trim();
    if let Some((_, rest)) = text.strip_prefix('[').and_then(|inner| inner.split_once(']')) {
        text = rest.trim();
    }
    let uri = text.split_whitespace().next().unwrap_or_default();
    let uri = uri.split_once("://").map_or(uri, |(_, rest)| rest);
    let uri = uri.split_once('@').map_or(uri, |(_, rest)| rest);
    let words: Vec<&str> =
        uri.split(|c: char| !c.is_ascii_alphanumeric()).filter(|word| !word.is_empty()).collect();
    format!("{}.list", words.join("_"))
}

impl Sources {
    /// Reads the files in this directory, usually `/etc/apt`.
    pub(super) fn read(directory: &str) -> Result<Sources, Failure> {
        let mut paths = vec![format!("{directory}/sources.list")];
        let listed = std::fs::read_dir(format!("{directory}/sources.list.d")).into_iter().flatten().flatten();
        paths.extend(
            listed
                .map(|entry| entry.path().to_string_lossy().into_owned())
                .filter(|path| path.ends_with(".list")),
        );
        let mut all = BTreeMap::new();
        for path in paths {
            match quorate_module::files::read_text(&path) {
                Ok(text) => {
                    all.insert(path, text.lines().map(Line::parse).collect());
                }
                Err(error) if error.kind() == std::io::ErrorKind::NotFound => {}
                Err(error) => return Err(quorate_module::files::io_failure("could not read", &path, &error)),
            }
        }
        Ok(Sources(all))
    }

    /// Adds a source. If a file has it in a comment, it is enabled there; otherwise it is appended to the file `path`.
    pub(super) fn add(&mut self, wanted: &str, path: &str) {
        let mut found = false;
        for line in self.0.values_mut().flatten() {
            if let Line::Source { enabled, source, .. } = line
                && source == wanted
            {
                *enabled = true;
                found = true;
            }
        }
        if !found {
            let line = Line::Source { enabled: true, source: wanted.to_owned(), comment: String::new() };
            self.0.entry(path.to_owned()).or_default().push(line);
        }
    }

    /// Removes a source. A file that has no lines left is removed, too.
    pub(super) fn remove(&mut self, unwanted: &str) {
        let mut emptied = Vec::new();
        for (path, lines) in &mut self.0 {
            let count = lines.len();
            lines.retain(
                |line| !matches!(line, Line::Source { enabled: true, source, .. } if source == unwanted),
            );
            if lines.len() < count && lines.is_empty() {
                emptied.push(path.clone());
            }
        }
        for path in emptied {
            self.0.remove(&path);
        }
    }

    /// The new content of each file, by path.
    pub(super) fn texts(&self) -> BTreeMap<String, String> {
        let text = |lines: &[Line]| lines.iter().map(Line::text).collect::<String>();
        self.0.iter().map(|(path, lines)| (path.clone(), text(lines))).collect()
    }
}

impl Line {
    fn parse(line: &str) -> Line {
        let trimmed = line.trim();
        let (enabled, text) = match trimmed.strip_prefix('#') {
            Some(rest) => (false, rest.trim()),
            None => (true, trimmed),
        };
        let (source, comment) = match text.split_once(" #") {
            Some((source, comment)) => (source, comment.trim()),
            None => (text, ""),
        };
        match parse_source(source) {
            Some(source) => Line::Source { enabled, source, comment: comment.to_owned() },
            None => Line::Other(line.to_owned()),
        }
    }

    fn text(&self) -> String {
        match self {
            Line::Other(line) => format!("{line}\n"),
            Line::Source { enabled, source, comment } => {
                let mark = if *enabled { "" } else { "# " };
                let comment = if comment.is_empty() { String::new() } else { format!(" # {comment}") };
                format!("{mark}{source}{comment}\n")
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[rustfmt::skip] // read in columns
    #[test]
    fn sources_are_parsed_and_named() {
        for (line, source, name) in [
            ("deb http://x.org/debian  stable main", Some("deb http://x.org/debian stable main"), "x_org_debian.list"),
            ("deb [arch=amd64 signed-by=/k.gpg] https://u:p@x.org/d ./", Some("deb [arch=amd64 signed-by=/k.gpg] https://u:p@x.org/d ./"), "x_org_d.list"),
            ("deb-src http://x.org/debian stable main", Some("deb-src http://x.org/debian stable main"), "x_org_debian.list"),
            ("deb http://x.org", None, ""),
            ("nonsense", None, ""),
        ] {
            assert_eq!(parse_source(line).as_deref(), source, "{line}");
            if let Some(source) = source {
                assert_eq!(suggest_name(source), name);
            }
        }
    }

    #[test]
    fn other_lines_of_a_file_are_unchanged() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("sources.list");
        std::fs::write(&path, "# main\ndeb http://a/ s main # ours\n#deb http://b/ s main\n").unwrap();
        let read = || Sources::read(directory.path().to_str().unwrap()).unwrap();
        let text = |sources: &Sources| sources.texts().values().cloned().collect::<String>();
        let mut sources = read();
        sources.add("deb http://a/ s main", "/new");
        assert_eq!(text(&sources), "# main\ndeb http://a/ s main # ours\n# deb http://b/ s main\n");
        sources.add("deb http://b/ s main", "/new");
        assert_eq!(text(&sources), "# main\ndeb http://a/ s main # ours\ndeb http://b/ s main\n");
        sources.add("deb http://c/ s main", "/new");
        assert_eq!(sources.texts()["/new"], "deb http://c/ s main\n");
        sources.remove("deb http://c/ s main");
        assert!(!sources.texts().contains_key("/new"));
        sources.remove("deb http://a/ s main");
        assert_eq!(text(&sources), "# main\ndeb http://b/ s main\n");
    }
}
