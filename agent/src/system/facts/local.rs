//! `local`: facts that administrators define on the host, in `/etc/ansible/facts.d/*.fact`.
//!
//! A file contains JSON or INI. An executable file is run, and its output is used.

use super::FactSource;
use crate::system::process::{Command, CommandFailure, errno, is_executable};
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
    #[error("%({name})s in section {section} refers to an option that does not exist")]
    UnknownOption { name: String, section: String },
    #[error("'%' must be followed by '%' or '(', found: '%{0}'")]
    Percent(String),
}

impl ParseError {
    /// The formats that the text may have been meant to have.
    fn formats(&self) -> &'static str {
        match self {
            Self::NoSection | Self::Line(_) => "JSON or ini",
            Self::UnknownOption { .. } | Self::Percent(_) => "ini",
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
    match from_json_str(text) {
        Ok(value) => Ok(value),
        Err(_) => parse_ini(text).and_then(interpolate).map(Value::dict),
    }
}

/// Resolves references like Python's `configparser`: `%%` is a percent sign, `%(name)s` the value of another option,
/// and any other `%` is an error.
fn interpolate(mut sections: Dict) -> Result<Dict, ParseError> {
    let names: Vec<_> = sections.keys().cloned().collect();
    for (section, entries) in names.iter().zip(sections.values_mut()) {
        let Value::Dict(entries) = entries else { continue };
        let known = entries.clone();
        for value in std::sync::Arc::make_mut(entries).values_mut() {
            let Some(text) = value.as_str().filter(|text| text.contains('%')).map(str::to_owned) else {
                continue;
            };
            let (mut out, mut rest) = (String::new(), text.as_str());
            while let Some(at) = rest.find('%') {
                out.push_str(&rest[..at]);
                let behind = &rest[at + 1..];
                if let Some(more) = behind.strip_prefix('%') {
                    out.push('%');
                    rest = more;
                } else if let Some((name, more)) = behind.strip_prefix('(').and_then(|r| r.split_once(")s")) {
                    let other = known.get(name.to_lowercase().as_str()).and_then(Value::as_str);
                    out.push_str(other.ok_or_else(|| ParseError::UnknownOption {
                        name: name.to_owned(),
                        section: section.json_text().into_owned(),
                    })?);
                    rest = more;
                } else {
                    return Err(ParseError::Percent(behind.to_owned()));
                }
            }
            out.push_str(rest);
            *value = Value::from(out);
        }
    }
    Ok(sections)
}

/// Parses INI like Python's `configparser`: option names in lower case, `=` or `:`, continuation lines, `[DEFAULT]`.
fn parse_ini(text: &str) -> Result<Dict, ParseError> {
    let mut sections: Vec<(String, Dict)> = Vec::new();
    let mut defaults = Dict::new();
    let mut current: Option<String> = None;
    let mut last: Option<String> = None;
    for (nth, line) in text.lines().enumerate() {
        let trimmed = line.trim();
        if trimmed.is_empty() || trimmed.starts_with(['#', ';']) {
            continue;
        }
        let target =
            |sections: &mut Vec<(String, Dict)>, defaults: &mut Dict, key: &str, value: Value| match &current
            {
                Some(name) if name != "DEFAULT" => {
                    if let Some((_, section)) = sections.iter_mut().find(|(known, _)| known == name) {
                        section.insert(key, value);
                    }
                }
                _ => {
                    defaults.insert(key, value);
                }
            };
        if line.starts_with([' ', '\t'])
            && let (Some(key), Some(name)) = (&last, &current)
        {
            let section =
                sections.iter().find(|(known, _)| known == name).map_or(&defaults, |(_, section)| section);
            let before = section.get(key).and_then(Value::as_str).unwrap_or("").to_owned();
            target(&mut sections, &mut defaults, key, Value::from(format!("{before}\n{trimmed}")));
            continue;
        }
        if let Some(name) =
            trimmed.strip_prefix('[').and_then(|rest| rest.split_once(']')).map(|(name, _)| name)
        {
            if name != "DEFAULT" && !sections.iter().any(|(known, _)| known == name) {
                sections.push((name.to_owned(), Dict::new()));
            }
            current = Some(name.to_owned());
            last = None;
            continue;
        }
        let (Some(_), Some(at)) = (&current, trimmed.find(['=', ':'])) else {
            return Err(ParseError::Line(nth + 1));
        };
        let key = trimmed[..at].trim().to_lowercase();
        target(&mut sections, &mut defaults, &key, Value::from(trimmed[at + 1..].trim()));
        last = Some(key);
    }
    if sections.is_empty() && current.is_none() {
        return Err(ParseError::NoSection);
    }
    Ok(sections
        .into_iter()
        .map(|(name, own)| {
            let mut section = defaults.clone();
            section.update(&own);
            (name, section)
        })
        .collect())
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
