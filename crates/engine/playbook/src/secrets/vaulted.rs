//! Finds the secrets in the plain text of a vault: lines, values of structured files, and the text around templates.
//!
//! In: the plain text or the values of a vault. Out: texts that are masked from then on.
//!
//! Names of variables, keywords of tasks, and common words stay readable.

use super::named::{generated, is_mixed, leads_elsewhere};
use super::{is_distinctive, learn, may_be_named, register, register_password};
use quorate_value::{Dict, Value};
use quorate_vault::{VaultError, VaultSecrets};
use zeroize::Zeroizing;

/// The largest text that is searched for single values. In a larger text that is neither JSON nor YAML, only whole
/// lines are masked.
const LARGEST: usize = 1 << 20;

/// Decrypts an encrypted file, and masks its content from now on.
///
/// # Errors
/// Those of [`quorate_vault::decrypt`].
pub fn open(vault: &str, with: &VaultSecrets) -> Result<Zeroizing<Vec<u8>>, VaultError> {
    let plain = quorate_vault::decrypt(vault, with)?;
    let text = quorate_value::raw::decode(&plain);
    if quorate_value::raw::has_invalid_bytes(&text) || text.contains('\0') {
        // A key, such as `munge.key`: a host can print it in Base64, and a difference has U+FFFD for its invalid bytes.
        let lossy = String::from_utf8_lossy(&plain);
        learn([text.as_str(), &lossy].into_iter().filter(|_| plain.len() >= 8));
    }
    let text = text.trim();
    // `{% endif %}` is also in other templates.
    let has_secret = |line: &&str| is_distinctive(line) && (!is_template(line) || has_own_text(line));
    learn(text.lines().map(str::trim).filter(has_secret));
    register_file_text(text);
    Ok(plain)
}

/// Like [`open`], for one encrypted value.
///
/// # Errors
/// Those of [`quorate_vault::decrypt`].
pub fn open_value(vault: &str, with: &VaultSecrets) -> Result<Zeroizing<Vec<u8>>, VaultError> {
    let plain = quorate_vault::decrypt(vault, with)?;
    let text = quorate_value::raw::decode(&plain);
    register(&text);
    if !register_structured(&text) {
        register_settings(&text);
    }
    Ok(plain)
}

/// Masks the values in the plain text of an encrypted file, if it is JSON, YAML, INI, CSV, a template or a script: a
/// lookup, a filter or the script itself may show them separately.
pub fn register_file_text(text: &str) {
    if register_structured(text) || text.len() > LARGEST || text.contains('\0') {
        return;
    }
    for line in text.lines() {
        // In an inventory, the first word of a line is a host.
        let (first, rest) = line.trim().split_once(char::is_whitespace).unwrap_or_default();
        let is_host =
            !first.contains('=') && rest.split_whitespace().next().is_some_and(|word| word.contains('='));
        learn(generated(if is_host { rest } else { line }).filter(|_| !rest.is_empty()));
        // A patch contains the line with a sign.
        let patched = line.strip_prefix(['+', '-']).map(str::trim);
        learn(patched.into_iter().filter(|line| is_distinctive(line)));
        register_parts(line);
    }
}

/// Masks the settings in an encrypted value of several lines, such as the content of an `.env` file. A value that is a
/// plain word is masked only if its name is that of a secret.
fn register_settings(text: &str) {
    if !text.trim().contains('\n') || text.len() > LARGEST {
        return;
    }
    for (name, value) in text.lines().flat_map(settings) {
        let value = value.trim().trim_matches(['"', '\'']);
        if may_be_named(&name) || is_mixed(value) {
            register_part(value, may_be_named(&name));
        }
    }
    learn(text.lines().flat_map(generated));
}

/// The settings in a line: `name = value`, and `name=value` anywhere in the line.
fn settings(line: &str) -> Vec<(String, String)> {
    let words = quorate_system::shlex::split(line).unwrap_or_default();
    let words = words.iter().filter_map(|word| word.split_once('='));
    let all = line.split_once(['=', ':']).into_iter().chain(words);
    all.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

/// Masks the values of JSON and YAML. Returns whether the text is either.
fn register_structured(text: &str) -> bool {
    let value = quorate_value::from_json_str(text).ok().or_else(|| {
        let document = quorate_yaml::parse(text, quorate_value::FileId::default()).ok()?;
        Some(document.root.to_value())
    });
    match value {
        // A script that contains a colon can be valid YAML, too.
        Some(Value::Dict(entries)) if entries.keys().all(|key| !key.json_text().contains(' ')) => {
            register_entries(&entries, false, false);
            true
        }
        Some(value @ Value::List(_)) => {
            register_tasks(&value);
            true
        }
        _ => false,
    }
}

/// Masks the parts of a line: `name = value`, `name=value` anywhere in the line, and the fields of a table.
fn register_parts(line: &str) {
    let line = line.trim();
    if line.starts_with("-----") {
        return;
    }
    register_literals(line, false);
    for (name, value) in settings(line) {
        register_part(&value, may_be_named(&name));
    }
    let fields = [',', ';', '\t'].into_iter().filter(|separator| line.contains(*separator));
    fields.flat_map(|separator| line.split(separator)).for_each(|field| register_part(field, false));
}

/// Whether a value is a path: it leads to a secret, but is not one. A URL can contain one.
fn is_path(value: &str) -> bool {
    leads_elsewhere(value) && !value.contains("://") && !is_template(value)
}

fn register_part(value: &str, named: bool) {
    let value = value.trim().trim_matches(['"', '\'']);
    if is_path(value) || value.starts_with('$') {
        return;
    }
    if named {
        register_password(value);
    }
    learn(std::iter::once(value).filter(|value| is_distinctive(value)));
}

/// Masks the values of an encrypted variables file. A value with the name of a password is masked, however simple it
/// is.
pub fn register_values(value: &Value) {
    match value {
        // Names of variables are not secret.
        Value::Dict(entries) => register_entries(entries, false, false),
        other => register_value(other, false),
    }
}

fn register_entries(entries: &Dict, named: bool, keys: bool) {
    for (key, item) in entries {
        let key = key.as_str();
        if keys {
            learn(key.into_iter().filter(|key| is_secret_key(key)));
        }
        let named = named || key.is_some_and(may_be_named);
        match item {
            // In an inventory, these contain names of hosts and groups.
            Value::Dict(names) if matches!(key, Some("hosts" | "children")) => {
                register_entries(names, named, false);
            }
            item => register_value(item, named),
        }
    }
}

/// Whether a key of a mapping is a token, and not the name of a variable or a setting such as `dbPassword2`.
fn is_secret_key(key: &str) -> bool {
    let is_name = || {
        let digit_inside =
            key.as_bytes().windows(2).any(|pair| pair[0].is_ascii_digit() && pair[1].is_ascii_alphabetic());
        key.chars().all(|c| c.is_ascii_alphanumeric() || c == '_') && !(key.len() >= 16 && digit_inside)
    };
    generated(key).any(|word| word == key) && !is_name()
}

fn register_value(value: &Value, named: bool) {
    match value {
        Value::Str(text) if text.as_str().contains("{{") && text.is_trusted() => {
            register_literals(text.as_str(), named);
        }
        Value::Str(text) => {
            if named {
                register_password(text.as_str());
            }
            register(text.as_str());
            register_settings(text.as_str());
        }
        Value::List(items) => items.iter().for_each(|item| register_value(item, named)),
        Value::Dict(entries) => register_entries(entries, named, true),
        Value::Null | Value::Bool(_) | Value::Vault(_) => {}
        // A password can consist of digits without quotes.
        number if named => register_password(&quorate_value::str_of(number)),
        number => register(&quorate_value::str_of(number)),
    }
}

/// Masks plays or tasks of an encrypted file: their arguments and variables. Names and conditions are in all output, so
/// only words that look like generated passwords are masked in them.
pub fn register_tasks(value: &Value) {
    /// Keywords that describe a play or a task.
    const READABLE: [&str; 31] = [
        "become_method",
        "become_user",
        "changed_when",
        "connection",
        "delegate_to",
        "failed_when",
        "group",
        "hosts",
        "import_playbook",
        "import_role",
        "import_tasks",
        "include_role",
        "include_tasks",
        "listen",
        "loop_control",
        "loop_var",
        "meta",
        "mode",
        "name",
        "notify",
        "owner",
        "register",
        "remote_user",
        "role",
        "roles",
        "state",
        "strategy",
        "tags",
        "that",
        "until",
        "when",
    ];
    match value {
        Value::List(items) => items.iter().for_each(register_tasks),
        Value::Dict(entries) => {
            for (key, item) in entries.iter() {
                match key.as_str() {
                    Some("vars") => register_values(item),
                    Some("name" | "role") if !matches!(item, Value::Dict(_)) => register_generated(item),
                    // Roles can have variables.
                    Some("roles") => register_tasks(item),
                    Some(key) if READABLE.contains(&key) => register_generated(item),
                    Some(key) if may_be_named(key) => register_value(item, true),
                    _ => register_tasks(item),
                }
            }
        }
        Value::Str(text) => {
            register_generated(value);
            if !is_path(text) {
                register_value(value, false);
            }
        }
        other => register_value(other, false),
    }
}

fn register_generated(value: &Value) {
    value.map_text(&|text| {
        learn(generated(text));
        text.clone()
    });
}

/// Masks the result of an encrypted template, if the template has text besides expressions. Returns whether it has.
pub fn register_rendered(template: &str, rendered: &str) -> bool {
    let secret = has_own_text(template);
    if secret {
        register(rendered);
    }
    secret
}

/// Whether a template has more than expressions and punctuation.
fn has_own_text(template: &str) -> bool {
    literals(template).any(|literal| is_distinctive(literal) || is_mixed(literal))
}

fn is_template(text: &str) -> bool {
    text.contains("{{") || text.contains("{%")
}

/// Masks the text that a template contains.
fn register_literals(template: &str, named: bool) {
    if !is_template(template) {
        return;
    }
    for literal in literals(template) {
        if named {
            register_password(literal);
        }
        register(literal);
        learn(generated(literal));
    }
}

/// The text that a template contains: lines around expressions, without punctuation at their ends, and quoted strings
/// in expressions.
fn literals(template: &str) -> impl Iterator<Item = &str> {
    let mut rest = template;
    let mut inside = false;
    let pieces = std::iter::from_fn(move || {
        if rest.is_empty() {
            return None;
        }
        let ends: [&str; 3] = if inside { ["}}", "%}", "#}"] } else { ["{{", "{%", "{#"] };
        // A brace in quotes is text.
        let end =
            if inside { end_of_expression(rest) } else { ends.iter().filter_map(|end| rest.find(end)).min() };
        let (piece, after) = end.map_or((rest, ""), |end| (&rest[..end], &rest[end + 2..]));
        let found = (inside, rest.len() == template.len(), piece);
        rest = after;
        inside = !inside;
        Some(found)
    });
    pieces.flat_map(|(expression, first, piece)| {
        let lines = (!expression).then(|| text_lines(piece, first)).into_iter().flatten();
        let quoted = expression.then(|| quoted(piece)).into_iter().flatten();
        lines.chain(quoted)
    })
}

/// The lines of a text between expressions; `first` if it starts the template. Names of settings are omitted, as in
/// `port = {{ x }}`.
fn text_lines(piece: &str, first: bool) -> impl Iterator<Item = &str> {
    let is_sign = |c: char| c.is_whitespace() || ":;,@/&?=|()[]{}<>-_.".contains(c);
    let is_name = |line: &str| {
        let name = line.trim_end().strip_suffix([':', '=']);
        name.is_some_and(|name| {
            name.chars().all(|c| c.is_alphanumeric() || "_-. ".contains(c))
                && generated(name).next().is_none()
        })
    };
    let lines =
        piece.split('\n').enumerate().filter(move |(nth, line)| (*nth == 0 && !first) || !is_name(line));
    lines.map(move |(_, line)| line.trim_matches(is_sign)).filter(|line| !line.is_empty())
}

/// The offset where an expression ends.
fn end_of_expression(text: &str) -> Option<usize> {
    let mut quote = None;
    let bytes = text.as_bytes();
    for (at, &byte) in bytes.iter().enumerate() {
        match (quote, byte) {
            (Some(open), byte) if byte == open => quote = None,
            (Some(_), _) => {}
            (None, b'"' | b'\'') => quote = Some(byte),
            (None, b'}' | b'%' | b'#') if bytes.get(at + 1) == Some(&b'}') => return Some(at),
            _ => {}
        }
    }
    None
}

/// The quoted strings in an expression that look like passwords, not like names.
fn quoted(expression: &str) -> impl Iterator<Item = &str> {
    let mut rest = expression;
    let texts = std::iter::from_fn(move || {
        let start = rest.find(['"', '\''])?;
        let quote = char::from(rest.as_bytes()[start]);
        let after = &rest[start + 1..];
        let end = after.find(quote)?;
        rest = &after[end + 1..];
        Some(&after[..end])
    });
    texts.filter(|text| is_mixed(text))
}

/// Masks the values of an encrypted variables file, and returns them marked as secret.
pub fn values(plain: &Value) -> Value {
    register_values(plain);
    plain.map_text(&|text| text.clone().secret())
}

#[cfg(test)]
mod tests {
    use super::super::scrub;
    use super::*;

    #[test]
    fn text_around_expressions_is_found() {
        let all = |text| literals(text).collect::<Vec<_>>();
        assert_eq!(all("{{ user }}:Word-1@{{ host }}/x"), ["Word-1", "x"]);
        assert_eq!(all("{{ '{{' }}Word-2"), ["Word-2"]);
        assert_eq!(all("{% if a == 'Word-3}}' %}b{% endif %}{# c #}"), ["Word-3}}", "b"]);
        assert_eq!(all("a_setting = {{ x }}\nother-setting: {{ y }}:Word-4:{{ z }}"), ["Word-4"]);
        assert_eq!(all("{{ unfinished"), Vec::<&str>::new());
        assert!(has_own_text("{{ user }}:Word-1") && !has_own_text("http://{{ host }}:{{ port }}/"));
    }

    #[test]
    fn names_of_settings_and_hosts_stay_readable() {
        for key in ["db-Key-01", "AKIAIOSFODNN7EXAMPLE", "xK9fPq2LmZ8vTr4W"] {
            assert!(is_secret_key(key), "{key}");
        }
        for key in ["dbPassword2", "postgres_exporter_password", "kubernetesVersion2024", "joe"] {
            assert!(!is_secret_key(key), "{key}");
        }
        register_file_text(
            "all: {children: {Etcd-Group-1: {hosts: {Etcd-Host-01: {some_var2: value-of-it}}}}}\n",
        );
        register_file_text(
            "[group]\nEtcd-Host-02 ansible_user=joe other=value-of-2 ansible_python_interpreter=/usr/bin/python3\n",
        );
        let text = "Etcd-Group-1 Etcd-Host-01 some_var2 Etcd-Host-02 /usr/bin/python3";
        assert_eq!(scrub(text), text);
        assert_eq!(scrub("value-of-it value-of-2"), "******** ********");
    }

    #[test]
    fn values_of_structured_files_are_masked() {
        for (text, shown) in [
            (r#"{"db": {"thing": "Json-part-1"}}"#, "Json-part-1"),
            ("db:\n  thing: [Yaml-part-2]\n", "Yaml-part-2"),
            ("[a]\nthing = Ini-part-3\n", "Ini-part-3"),
            ("joe,Csv-part-4,5\n", "Csv-part-4"),
            ("export PW='Env part 5'\n", "Env part 5"),
            ("h1 ansible_user=joe foo=Host-part-6\n", "Host-part-6"),
            ("#!/bin/sh\ncurl -H \"Key: Script-Part-7\" $url\n", "Script-Part-7"),
            ("tokens: {Key-Part-8: joe}\n", "Key-Part-8"),
            ("- name: a task to read\n  command: echo Task-Part-9\n", "Task-Part-9"),
            ("- hosts: all\n  vars: {a: vars-part-ten}\n", "vars-part-ten"),
            ("a: {b_password: simple}\n", "simple"),
            ("url = {{ host }}:Template-part-11\n", "Template-part-11"),
        ] {
            register_file_text(text);
            assert_eq!(scrub(&format!("({shown})")), "(********)", "{text}");
        }
        for text in ["a task to read", "b_password", "ansible_user=joe", "echo"] {
            assert_eq!(scrub(text), text);
        }
    }
}
