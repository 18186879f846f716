//! `local`: facts that administrators define on the host, in `/etc/ansible/facts.d/*.fact`.
//!
//! A file contains JSON or INI. An executable file is run, and its output is used.

use super::FactSource;
use crate::process::{Command, CommandFailure, errno, is_executable};
use quorate_value::ini::{Dialect, Ini, Mistake, MistakeKind, ReferenceError};
use quorate_value::{Dict, Value, dict, from_json_str};
use std::path::Path;

/// The fact `local`, and warnings about files that could not be used.
pub fn local(host: &FactSource, directory: &str) -> (Dict, Vec<String>) {
    let mut warnings = Vec::new();
    let mut facts = Dict::new();
    let mut names: Vec<String> =
        host.list(directory).into_iter().filter(|name| name.ends_with(".fact")).collect();
    names.sort();
    for name in names {
        let path = host.path(&format!("{directory}/{name}"));
        let base = name.trim_end_matches(".fact");
        let shown = path.to_string_lossy().into_owned();
        let text = match read_fact(host, &path, &shown) {
            Ok(text) => text,
            Err(why) => {
                let why = why.to_string();
                facts.insert(base, why.as_str());
                warnings.push(why);
                continue;
            }
        };
        match parse(&text) {
            Ok(value) => facts.insert(base, value),
            Err(why) => {
                let kind = why.formats();
                let why = format!("error loading facts as {kind} - please check content: {shown}: {why}");
                warnings.push(why.clone());
                facts.insert(base, why)
            }
        };
    }
    (dict! {"local" => facts}, warnings)
}

/// Why a fact file gives no text, with the messages of ansible-core. Each variant begins with the file's path.
#[derive(Debug, thiserror::Error)]
enum ReadError {
    #[error("Could not stat fact ({0}): {problem}", problem = errno(.1))]
    Stat(String, std::io::Error),
    #[error("Could not read fact file ({0}): {1}")]
    Read(String, std::io::Error),
    #[error("Could not execute fact script ({0}): {1}")]
    Start(String, CommandFailure),
    #[error("Failure executing fact script ({path}), rc: {rc}, err: {stderr}")]
    Failed { path: String, rc: i32, stderr: String },
}

/// Why the text of a fact file is neither JSON nor INI.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
enum ParseError {
    #[error("no section")]
    NoSection,
    #[error("line {0} is neither a section nor an option")]
    Line(usize),
    #[error("{0} (in section {1})")]
    Reference(ReferenceError, String),
}

impl ParseError {
    /// The formats that the text may have been meant to have.
    fn formats(&self) -> &'static str {
        match self {
            Self::NoSection | Self::Line(_) => "JSON or ini",
            Self::Reference(..) => "ini",
        }
    }
}

fn read_fact(host: &FactSource, path: &Path, shown: &str) -> Result<String, ReadError> {
    if let Err(error) = std::fs::metadata(path) {
        return Err(ReadError::Stat(shown.to_owned(), error));
    }
    if host.is_live() && is_executable(path) {
        let command = Command::new([path]).envs(host.environment()).timeout(host.timeout());
        let output = command.run_quietly().map_err(|error| ReadError::Start(shown.to_owned(), error))?;
        if !output.ok() {
            return Err(ReadError::Failed {
                path: shown.to_owned(),
                rc: output.rc,
                stderr: output.stderr_text(),
            });
        }
        return Ok(output.stdout_text());
    }
    let bytes = std::fs::read(path).map_err(|error| ReadError::Read(shown.to_owned(), error))?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

fn parse(text: &str) -> Result<Value, ParseError> {
    if let Ok(value) = from_json_str(text) {
        return Ok(value);
    }
    let ini = Ini::parse(text, Dialect::default());
    let unreadable =
        |it: &&Mistake| matches!(it.kind, MistakeKind::OutsideSection(_) | MistakeKind::Invalid(_));
    if let Some(mistake) = ini.mistakes.iter().find(unreadable) {
        return Err(ParseError::Line(mistake.line));
    }
    if ini.sections.is_empty() {
        return Err(ParseError::NoSection);
    }
    let mut sections = Dict::new();
    for section in ini.section_names() {
        let mut values = Dict::new();
        for (name, entry) in ini.entries(section) {
            let value = ini.interpolate(section, entry.text());
            values.insert(name, value.map_err(|why| ParseError::Reference(why, section.to_owned()))?);
        }
        sections.insert(section, values);
    }
    Ok(Value::dict(sections))
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_value::to_json;

    #[test]
    fn fact_files_are_json_or_ini() {
        for (text, expected) in [
            (r#"{"a": 1}"#, r#"{"a": 1}"#),
            (r#"["x"]"#, r#"["x"]"#),
            ("[general]\nOne=1\ntwo : b c\n", r#"{"general": {"one": "1", "two": "b c"}}"#),
            ("[DEFAULT]\nd=1\n[a]\nx=2\n y\n# c\n", r#"{"a": {"d": "1", "x": "2\ny"}}"#),
        ] {
            assert_eq!(to_json(&parse(text).unwrap()), expected);
        }
        assert!(parse("just words").is_err());
    }

    #[test]
    fn one_bad_file_does_not_affect_the_others() {
        let tree = tempfile::tempdir().unwrap();
        for (name, text) in [("good.fact", "{\"a\": true}"), ("bad.fact", "words"), ("other.txt", "{}")] {
            std::fs::write(tree.path().join(name), text).unwrap();
        }
        let (facts, warnings) = local(&FactSource::at("/"), tree.path().to_str().unwrap());
        let local = facts.get("local").unwrap();
        assert_eq!(to_json(local.get("good").unwrap()), r#"{"a": true}"#);
        assert!(
            local.get("bad").unwrap().as_str().unwrap().starts_with("error loading facts as JSON or ini")
        );
        assert_eq!((warnings.len(), local.get("other")), (1, None));
    }
}
