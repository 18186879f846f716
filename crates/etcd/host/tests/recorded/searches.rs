//! Finds the texts that the sources of `crates/etcd` search for.

use std::path::Path;

use crate::recordings::root;

/// The methods and functions whose argument is searched for.
const CALLS: [&str; 8] = [
    "contains(",
    "starts_with(",
    "ends_with(",
    "strip_prefix(",
    "strip_suffix(",
    "split_once(",
    "after(",
    "said(",
];
/// A single word counts only if it is searched for in a variable with such a name.
const MESSAGES: [&str; 8] = ["error", "why", "message", "words", "log", "answer", "line.text", "error.text"];
/// In these files, the first text of each tuple is searched for, and `|` separates alternatives.
const TABLES: [&str; 3] =
    ["host/src/events.rs", "planner/src/remedies.rs", "planner/src/clients/obstacle.rs"];

/// The sources without their tests, each with its path below `crates/etcd`.
pub(crate) fn sources() -> Vec<(String, String)> {
    fn add(folder: &Path, all: &mut Vec<(String, String)>) {
        for path in std::fs::read_dir(folder).unwrap().map(|it| it.unwrap().path()) {
            let name = path.strip_prefix(root().join("crates/etcd")).unwrap().display().to_string();
            if name.contains("tests") {
                continue;
            }
            if path.is_dir() {
                add(&path, all);
            } else if path.extension().is_some_and(|it| it == "rs") && name.contains("/src/") {
                let text = std::fs::read_to_string(&path).unwrap();
                all.push((name, text.split("#[cfg(test)]\nmod tests {").next().unwrap().to_owned()));
            }
        }
    }
    let mut all = Vec::new();
    add(&root().join("crates/etcd"), &mut all);
    all.sort();
    all
}

/// The string literals of a source, each with the code before it. That has no comments and no white space.
pub(crate) fn literals(source: &str) -> Vec<(String, String)> {
    let (mut all, mut code, mut rest) = (Vec::new(), String::new(), source);
    while let Some(next) = rest.chars().next() {
        if rest.starts_with("//") {
            rest = rest.split_once('\n').unwrap_or_default().1;
        } else if let Some(after) = rest.strip_prefix("'\"'").or(rest.strip_prefix("'\\\"'")) {
            rest = after;
        } else if let Some((text, after)) = rest.strip_prefix("r#\"").and_then(|it| it.split_once("\"#")) {
            all.push((std::mem::take(&mut code), text.to_owned()));
            rest = after;
        } else if next == '"' {
            let (mut text, mut inside, is_raw) = (String::new(), rest[1..].chars(), code.ends_with("(r"));
            while let Some(it) = inside.next().filter(|it| *it != '"') {
                text.push(if it == '\\' && !is_raw { inside.next().unwrap() } else { it });
            }
            all.push((std::mem::take(&mut code), text));
            rest = inside.as_str();
        } else {
            code.extend((!next.is_whitespace()).then_some(next));
            rest = &rest[next.len_utf8()..];
        }
    }
    all.push((code, String::new()));
    all
}

fn is_phrase(text: &str) -> bool {
    text.split_whitespace().filter(|word| word.contains(char::is_alphabetic)).count() > 1
}

/// The searches of a source, each with its alternatives.
pub(crate) fn in_source(file: &str, source: &str) -> Vec<Vec<String>> {
    let literals = literals(source);
    let mut all = Vec::new();
    for (at, (before, text)) in literals.iter().enumerate() {
        if let Some(receiver) = CALLS.iter().find_map(|call| before.strip_suffix(call)) {
            let is_message = MESSAGES.iter().any(|it| receiver.ends_with(&format!("{it}.")));
            if is_phrase(text) || is_message && text.contains(char::is_alphabetic) {
                all.push(vec![text.clone()]);
            }
        } else if before.ends_with('[') {
            let others = literals[at + 1..].iter().take_while(|(before, _)| before == ",");
            let texts: Vec<String> = std::iter::once(text).chain(others.map(|it| &it.1)).cloned().collect();
            let after = literals.get(at + texts.len()).map_or("", |it| it.0.trim_start_matches(','));
            let is_constant =
                ["&str]=&[", "]=["].iter().any(|it| before.ends_with(it)) && after.starts_with("];");
            let is_searched = after.starts_with("].iter().any(")
                || ["logged(", "last(["].iter().any(|it| before.rsplit(';').next().unwrap().contains(it));
            if (is_constant || is_searched) && texts.iter().any(|it| is_phrase(it)) {
                all.push(texts);
            }
        } else if TABLES.contains(&file) && ["[(", ",("].iter().any(|it| before.ends_with(it)) {
            all.push(text.split('|').map(str::to_owned).collect());
        } else if file == "cluster/src/error.rs" && before.ends_with('=') {
            all.push(vec![text.clone()]);
        }
    }
    all
}
