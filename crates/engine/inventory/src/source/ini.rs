//! INI inventories: `[group]`, `[group:vars]`, `[group:children]`.
//!
//! Parsing and adding are separate steps, so that text in another format adds nothing to the inventory.

use super::HostEntries;
use crate::error::{InventoryError, InventoryWarning, nearest};
use crate::model::{GroupId, Host, Inventory};
use crate::skipped::Skipped;
use crate::split::{self, UnclosedQuote};
use indexmap::IndexMap;
use quorate_value::{FileId, Key, Span, Value, literal};
use std::collections::{HashMap, HashSet};

/// The lines of a file in order, and its errors.
#[derive(Debug, Default)]
pub(super) struct ParsedIni {
    lines: Vec<Line>,
    pub(super) errors: Vec<InventoryError>,
}

#[derive(Debug, Clone)]
enum Line {
    Section { group: String, kind: Kind, span: Span },
    Hosts { names: Vec<String>, port: Option<u32>, vars: Vec<(Key, Value, Span)>, span: Span },
    Var { name: String, value: Value, span: Span, comment: bool },
    Child { name: String, span: Span },
}

impl Line {
    fn number(&self) -> u32 {
        match self {
            Line::Section { span, .. }
            | Line::Hosts { span, .. }
            | Line::Var { span, .. }
            | Line::Child { span, .. } => span.line,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Hosts,
    Vars,
    Children,
}

/// Parses the text of an INI inventory.
pub(super) fn parse(text: &str, file: FileId) -> ParsedIni {
    let mut parsed = ParsedIni::default();
    let (mut keys, mut entries) = (HashMap::new(), HostEntries::default());
    let mut kind = Some(Kind::Hosts);
    for (number, raw) in (1u32..).zip(quorate_value::encoding::lines(text)) {
        let line = raw.trim();
        if line.is_empty() || line.starts_with([';', '#']) {
            continue;
        }
        let indent = raw.chars().take_while(|c| c.is_whitespace()).count() as u32;
        let span = Span::new(file, number, indent + 1);
        if let Some((group, word)) = section(line) {
            kind = match word {
                None | Some("hosts") => Some(Kind::Hosts),
                Some("vars") => Some(Kind::Vars),
                Some("children") => Some(Kind::Children),
                Some(word) => {
                    let near = nearest(word, ["hosts", "vars", "children"]);
                    let hint = near.first().map_or_else(
                        || "Write `[group]`, `[group:vars]` or `[group:children]`.".to_owned(),
                        |near| format!("Did you mean `[{group}:{near}]`?"),
                    );
                    let message = format!("section `[{group}:{word}]` has the unknown type `{word}`");
                    let ansible = format!("Section [{group}:{word}] has unknown type: {word}");
                    parsed.errors.push(InventoryError::Ini { span, message, ansible, hint: Some(hint) });
                    None
                }
            };
            if let Some(kind) = kind {
                parsed.lines.push(Line::Section { group: group.to_owned(), kind, span });
            }
            continue;
        }
        if line.starts_with('[') && line.ends_with(']') {
            parsed.errors.push(InventoryError::Ini {
                span,
                message: format!("`{line}` is not a section"),
                ansible: format!(
                    "Invalid section entry: '{line}'. Please make sure that there are no spaces in the section entry, \
                     and that there are no other invalid characters"
                ),
                hint: Some("Write a section as `[name]`, without spaces, `:` or `]` in the name.".into()),
            });
            kind = None;
            continue;
        }
        let read = match kind {
            Some(Kind::Hosts) => host_line(line, span, &mut keys, &mut entries),
            Some(Kind::Vars) => var_line(line, span),
            Some(Kind::Children) => child_line(line, span),
            // Lines of an invalid section are ignored.
            None => continue,
        };
        match read {
            Ok(line) => parsed.lines.push(line),
            Err(error @ InventoryError::Range { problem: crate::RangeError::TooManyInAll, .. }) => {
                parsed.errors.push(error);
                parsed.lines.clear();
                break;
            }
            Err(error) => parsed.errors.push(error),
        }
    }
    parsed
}

/// Whether the bytes that are not UTF-8 are only in comments.
pub(super) fn only_in_comments(text: &str) -> bool {
    let counts = |line: &&str| !line.trim_start().starts_with([';', '#']);
    !quorate_value::encoding::lines(text).filter(counts).any(quorate_value::raw::has_invalid_bytes)
}

/// Group and type of `[group:type]`. Only a comment may follow.
fn section(line: &str) -> Option<(&str, Option<&str>)> {
    let (inside, after) = line.strip_prefix('[')?.split_once(']')?;
    let after = after.trim_start();
    if !(after.is_empty() || after.starts_with('#')) {
        return None;
    }
    let (group, word) = inside.split_once(':').map_or((inside, None), |(group, word)| (group, Some(word)));
    let word_ok =
        word.is_none_or(|word| !word.is_empty() && word.chars().all(|c| c == '_' || c.is_alphanumeric()));
    (!group.is_empty() && !group.contains(char::is_whitespace) && word_ok).then_some((group, word))
}

/// `keys` has the variable names that occurred so far, so that hosts share their text.
fn host_line(
    line: &str,
    span: Span,
    keys: &mut HashMap<String, Key>,
    entries: &mut HostEntries,
) -> Result<Line, InventoryError> {
    let at = |column: u32| Span::new(span.file, span.line, span.column + column);
    let words = split::words(line).map_err(|UnclosedQuote(column)| InventoryError::Ini {
        span: at(column),
        message: "a quote is not closed on this line".into(),
        ansible: format!("Error parsing host definition '{line}': No closing quotation"),
        hint: Some("Close it, or put a backslash before it.".into()),
    })?;
    let Some((host, vars)) = words.split_first() else {
        return Err(InventoryError::Ini {
            span,
            message: "no host on this line".into(),
            ansible: "no host on this line".into(),
            hint: None,
        });
    };
    if host.text.trim().ends_with(':') && host.text.matches(':').count() == 1 && !host.text.contains('[') {
        let name = host.text.trim_end_matches(':');
        return Err(InventoryError::Ini {
            span,
            message: format!("the host `{}` ends with `:`, but no port follows", host.text),
            ansible: format!(
                "Invalid host pattern '{}' supplied, ending in ':' is not allowed, this character is reserved to \
                 provide a port.",
                host.text
            ),
            hint: Some(format!(
                "Write `{name}` or `{name}:22`; if the file is YAML, rename it to end in `.yml`."
            )),
        });
    }
    let vars = vars
        .iter()
        .map(|word| {
            let span = at(word.column);
            let (name, value) = word.text.split_once('=').ok_or_else(|| InventoryError::Ini {
                span,
                message: format!("expected `name=value` after the host, not `{}`", word.text),
                ansible: format!("Expected key=value host variable assignment, got: {}", word.text),
                hint: Some("Write one host per line; quote values that contain spaces: `name='a b'`.".into()),
            })?;
            let key = match keys.get(name) {
                Some(key) => key.clone(),
                None => keys.entry(name.to_owned()).or_insert_with(|| Key::from(name)).clone(),
            };
            Ok((key, literal::value(value, span), span))
        })
        .collect::<Result<_, InventoryError>>()?;
    let (names, port) = entries.expand(&host.text, at(host.column))?;
    Ok(Line::Hosts { names, port, vars, span: at(host.column) })
}

fn var_line(line: &str, span: Span) -> Result<Line, InventoryError> {
    let (name, value) = line.split_once('=').ok_or_else(|| InventoryError::Ini {
        span,
        message: format!("expected `name=value`, not `{line}`"),
        ansible: format!("Expected key=value, got: {line}"),
        hint: line.contains(':').then(|| "In an INI inventory, set variables with `=`, not `:`.".to_owned()),
    })?;
    let value = literal::value(value.trim(), span);
    // After a number or a quoted string, a comment is removed; other values include it.
    let comment = value.as_str().is_some_and(|text| text.contains([' ', '\t']) && ends_with_comment(line));
    Ok(Line::Var { name: name.trim().to_owned(), value, span, comment })
}

/// Whether a line ends with something that looks like a comment, outside quotes.
fn ends_with_comment(line: &str) -> bool {
    let mut quote = None;
    let mut before = ' ';
    line.chars().any(|c| {
        match quote {
            Some(open) if open == c => quote = None,
            None if matches!(c, '"' | '\'') => quote = Some(c),
            _ => {}
        }
        let begins = quote.is_none() && matches!(c, '#' | ';') && before.is_whitespace();
        before = c;
        begins
    })
}

fn child_line(line: &str, span: Span) -> Result<Line, InventoryError> {
    let name = line.split(|c: char| c.is_whitespace() || c == ':' || c == ']').next().unwrap_or_default();
    let rest = line[name.len()..].trim_start();
    if name.is_empty() || !(rest.is_empty() || rest.starts_with('#')) {
        return Err(InventoryError::Ini {
            span,
            message: format!("expected a group name, not `{line}`"),
            ansible: format!("Expected group name, got: {line}"),
            hint: Some("Write one group per line, without variables.".into()),
        });
    }
    Ok(Line::Child { name: name.to_owned(), span })
}

/// A group that a `:children` or `:vars` section refers to before it is defined.
#[derive(Default)]
struct Pending {
    /// The section that referred to it first, for the error.
    section: String,
    span: Span,
    parents: Vec<(GroupId, Span)>,
}

/// Adds what was parsed, and returns all errors, those of the parser included. As in Ansible, only the lines before the
/// first error are added.
pub(super) fn apply(inventory: &mut Inventory, parsed: ParsedIni) -> Vec<InventoryError> {
    let ParsedIni { lines, mut errors } = parsed;
    let Some(first) = errors.iter().filter_map(InventoryError::span).map(|span| span.line).min() else {
        return add(inventory, lines);
    };
    add(inventory, lines.iter().filter(|line| line.number() < first).cloned().collect());
    let mut whole = Inventory::new(inventory.options.clone());
    let elsewhere = |error: &InventoryError| match error {
        InventoryError::UnknownGroup { name, .. } => inventory.group_id(name).is_some(),
        _ => false,
    };
    errors.extend(add(&mut whole, lines).into_iter().filter(|error| !elsewhere(error)));
    errors
}

/// What is probably wrong with the valid line of a host. A second line in the same group may add variables.
fn mistake_in_line(host: &Host, is_repeated: bool, vars: &[(Key, Value, Span)]) -> Option<String> {
    if let Some((name, _)) = host.name().split_once('=') {
        return Some(format!("`{name}` is read as a host, since it is not in a `:vars` section"));
    }
    let adds_nothing = || vars.iter().all(|(name, ..)| host.vars().values().get_key(name).is_some());
    (is_repeated && adds_nothing()).then(|| format!("`{}` is in this group twice", host.name()))
}

fn add(inventory: &mut Inventory, lines: Vec<Line>) -> Vec<InventoryError> {
    let mut errors = Vec::new();
    let mut pending: IndexMap<String, Pending> = IndexMap::new();
    let mut current = (inventory.ungrouped(), "ungrouped".to_owned());
    let mut waiting_vars: Vec<(String, Key, Value, Span)> = Vec::new();
    let mut undefined: Option<String> = None;
    let mut listed = HashSet::new();
    for line in lines {
        match line {
            Line::Section { group, kind, span } => {
                undefined = None;
                if kind == Kind::Vars && inventory.group_id(&group).is_none() {
                    pending.entry(group.clone()).or_insert_with(|| Pending {
                        section: format!("`[{group}:vars]`"),
                        span,
                        parents: Vec::new(),
                    });
                    undefined = Some(group);
                    continue;
                }
                match inventory.declare_group(&group, span) {
                    Ok(id) => current = (id, group.clone()),
                    Err(error) => {
                        errors.push(error);
                        continue;
                    }
                }
                if kind != Kind::Vars
                    && let Some(known) = pending.shift_remove(&group)
                {
                    for (parent, span) in known.parents {
                        errors.extend(inventory.add_child(parent, current.0, span).err());
                    }
                }
            }
            Line::Hosts { names, port, vars, span } => {
                let hosts: Vec<_> =
                    names.iter().map(|name| inventory.declare_host(name, current.0, port, span)).collect();
                if let [host] = hosts[..] {
                    let is_repeated = !listed.insert((current.0, host));
                    let what = mistake_in_line(inventory.host(host), is_repeated, &vars);
                    inventory.skipped.extend(what.map(|what| Skipped { what, span }));
                }
                errors.extend(inventory.set_host_vars(&hosts, vars).err());
            }
            Line::Var { name, value, span, comment } => {
                if comment {
                    inventory.warnings.push(InventoryWarning::CommentInValue { name: name.clone(), span });
                }
                if let Some((host, _)) = name.split_once(char::is_whitespace) {
                    let what = format!("`{host}` looks like a host, but is in a section of variables");
                    inventory.skipped.push(Skipped { what, span });
                }
                let name = Key::from(name);
                match &undefined {
                    Some(group) => waiting_vars.push((group.clone(), name, value, span)),
                    None => errors.extend(inventory.set_group_var(current.0, name, value, span).err()),
                }
            }
            Line::Child { name, span } => {
                if let Some(child) = inventory.group_id(&name) {
                    errors.extend(inventory.add_child(current.0, child, span).err());
                } else {
                    let entry = pending.entry(name).or_insert_with(|| Pending {
                        section: format!("`[{}:children]`", current.1),
                        span,
                        parents: Vec::new(),
                    });
                    entry.parents.push((current.0, span));
                }
            }
        }
    }
    for (group, key, value, span) in waiting_vars {
        if let Some(group) = inventory.group_id(&group) {
            errors.extend(inventory.set_group_var(group, key, value, span).err());
        }
    }
    let known: Vec<String> = inventory.groups.keys().map(ToString::to_string).collect();
    errors.extend(pending.into_iter().map(|(name, pending)| InventoryError::UnknownGroup {
        span: pending.span,
        used_in: pending.section,
        nearest: nearest(&name, known.iter().map(String::as_str)),
        name,
    }));
    errors
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn section_headers_are_parsed() {
        let cases = [
            ("[web]", Some(("web", None))),
            ("[web:vars]  # c", Some(("web", Some("vars")))),
            ("[we b]", None),
            ("[]", None),
            ("[:vars]", None),
            ("[a:b:c]", None),
            ("[1:3]x", None),
            ("[web", None),
        ];
        for (line, expected) in cases {
            assert_eq!(section(line), expected, "{line}");
        }
    }

    #[test]
    fn errors_have_positions() {
        let text = "h1 foo\n[web:var]\nx\n[db:vars]\nnot a var\n[g]\nh2:\n  h3 a='x\nweb[1:\n[a b]\n";
        let errors = parse(text, FileId::default()).errors;
        let places: Vec<(u32, u32)> = errors.iter().map(error_position).collect();
        assert_eq!(places, [(1, 4), (2, 1), (5, 1), (7, 1), (8, 8), (9, 1), (10, 1)]);
        assert_eq!(errors[1].hint().as_deref(), Some("Did you mean `[web:vars]`?"));
    }

    fn error_position(error: &InventoryError) -> (u32, u32) {
        match error {
            InventoryError::Ini { span, .. } | InventoryError::Range { span, .. } => (span.line, span.column),
            other => panic!("{other}"),
        }
    }
}
