//! Finds variables that tasks read and that no file of the project defines.
//!
//! In: the files to check, and the text of all files of the project. Out: warnings, with the nearest defined name.
//!
//! **Invariant:** no false alarms. A name that occurs anywhere as `name:`, `name=` or in quotes counts as defined, and
//! so does one that some template uses with `is defined` or `default`. If a file is encrypted, nothing is reported.

use super::files::{self, ProjectFileKind};
use super::tasks;
use fancy_regex::Regex;
use quorate_playbook::diag::Diag;
use quorate_template::Engine;
use quorate_value::{FileId, Span};
use quorate_vars::magic_names;
use quorate_yaml::{Mapping, Node};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// Names that exist in templates without a definition: functions, and the variable of loops.
const BUILT_IN: [&str; 9] = ["item", "_task", "lookup", "query", "q", "now", "undef", "caller", "varargs"];
/// Keys whose values are expressions without braces.
const CONDITIONS: [&str; 6] = ["when", "changed_when", "failed_when", "until", "that", "var"];

/// Adds a warning for each variable that playbooks and tasks read and that nothing defines.
pub(super) fn check(paths: &[PathBuf], extra: &[String], engine: &Engine, found: &mut Vec<Diag>) {
    let mut all = Vec::new();
    files::walk(Path::new("."), &mut all, 0);
    all.extend(paths.iter().cloned());
    let mut known = BTreeSet::new();
    let patterns = [
        r#"([A-Za-z_]\w*)["']?\s*(?::|=[^=]|=$)"#,
        r#"(?:register|loop_var|index_var|name)["']?\s*[:=]\s*["']?([A-Za-z_]\w*)"#,
        r#"["']([A-Za-z_]\w*)["']"#,
        r"([A-Za-z_]\w*)[^\s|]*\s*(?:\|\s*(?:ansible\.builtin\.)?(?:default|d)\b|is\s+(?:not\s+)?(?:un)?defined)",
        r"([A-Za-z_]\w*)\s+is\s+(?:not\s+)?(?:un)?defined",
    ];
    let patterns: Vec<Regex> = patterns.iter().filter_map(|pattern| Regex::new(pattern).ok()).collect();
    all.extend(extra.iter().filter_map(|text| text.strip_prefix('@')).map(PathBuf::from));
    let of_files = all.iter().filter_map(|path| quorate_value::read(path).ok());
    for bytes in of_files.chain(extra.iter().map(|text| text.clone().into_bytes())) {
        if bytes.starts_with(b"$ANSIBLE_VAULT") {
            return;
        }
        let text = String::from_utf8_lossy(&bytes).into_owned();
        for pattern in &patterns {
            let names = pattern.captures_iter(&text).flatten().filter_map(|found| found.get(1));
            known.extend(names.map(|name| name.as_str().to_owned()));
        }
    }
    let mut read: BTreeMap<String, Span> = BTreeMap::new();
    for path in paths {
        let Ok(Ok(text)) = quorate_value::read(path).map(String::from_utf8) else { continue };
        if !matches!(
            files::kind_of(path, &text),
            ProjectFileKind::Playbook | ProjectFileKind::Tasks | ProjectFileKind::Handlers
        ) {
            continue;
        }
        let file = FileId::register(path, text.as_str().into());
        if let Ok(document) = quorate_yaml::parse(&text, file) {
            add_reads(engine, &document.root, false, &mut read);
        }
    }
    let is_built_in = |name: &str| {
        name.starts_with("ansible_") || BUILT_IN.contains(&name) || magic_names().contains(&name)
    };
    for (name, span) in read.into_iter().filter(|(name, _)| !known.contains(name) && !is_built_in(name)) {
        let near = quorate_yaml::nearest(&name, known.iter().map(String::as_str));
        let help = near.first().map_or_else(
            || format!("set it in the inventory or in `vars`, or pass it: -e {name}=…"),
            |near| format!("did you mean `{near}`?"),
        );
        let diag = Diag::warning("W0311", format!("no checked file defines the variable `{name}`"));
        found.push(diag.at(place_of(&name, span)).label("used here").help(help));
    }
}

/// The place of `name` in the value that begins at `span`. Only the first 60 lines are searched.
fn place_of(name: &str, span: Span) -> Span {
    let Some(source) = quorate_value::source_of(span.file) else { return span };
    let word = |c: char| c.is_alphanumeric() || c == '_';
    let lines = source.text.lines().enumerate().skip((span.line as usize).saturating_sub(1)).take(60);
    for (number, line) in lines {
        let from = if number + 1 == span.line as usize { span.column as usize - 1 } else { 0 };
        let start = line.char_indices().nth(from).map_or(line.len(), |(at, _)| at);
        let found = line[start..].match_indices(name).map(|(at, _)| start + at);
        let whole = |at: &usize| !line[..*at].ends_with(word) && !line[at + name.len()..].starts_with(word);
        if let Some(at) = found.into_iter().find(whole) {
            let column = line[..at].chars().count() as u32 + 1;
            return Span { line: number as u32 + 1, column, ..span };
        }
    }
    span
}

/// Adds the names that the templates of a node read, each with the place where it is read first.
pub(in crate::cli) fn add_reads(
    engine: &Engine,
    node: &Node,
    condition: bool,
    out: &mut BTreeMap<String, Span>,
) {
    if let Some(text) = node.as_text() {
        let compiled = match (text.is_template(), condition) {
            (true, _) => engine.compile(text),
            (false, true) => engine.compile_condition(text),
            (false, false) => return,
        };
        // what does not compile is reported elsewhere
        for name in compiled.iter().flat_map(|template| &template.reads().names) {
            out.entry(name.to_string()).or_insert(node.span);
        }
    }
    for item in node.as_sequence().into_iter().flatten() {
        add_reads(engine, item, condition, out);
    }
    for (key, entry) in node.as_mapping().into_iter().flat_map(Mapping::iter) {
        let key = key.as_str().unwrap_or_default();
        // `when: { … }` is not a condition, and a module may have an argument with the name of a keyword
        let condition =
            CONDITIONS.contains(&key) && (key == "that" || key == "var" || tasks::is_keyword(key));
        add_reads(engine, &entry.value, condition && entry.value.as_mapping().is_none(), out);
    }
}
