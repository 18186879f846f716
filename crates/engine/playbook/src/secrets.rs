//! Masks secrets in output: the plain text of vaults, and passwords.
//!
//! Marks on strings ([`quorate_value::Str::secret`]) follow a secret through templates, but not outside the program: a
//! host that prints a password returns plain bytes, and so does a diff of files. So all text for users and files is
//! searched for the secrets of this run, and they are replaced by asterisks.
//!
//! Code that reads a secret calls a `register…` function; code that prints calls [`scrub`]. `named` decides which names
//! are those of secrets, and `search` finds secrets in every notation.
//!
//! **Invariant:** this module never changes what a run does, only what it shows.
//!
//! Words such as `postgres` or `5432` in a vault are not masked, since that would make the output unreadable: a text is
//! masked only if it is long enough, and mixed enough, not to occur by chance.

mod beside;
mod named;
mod no_log;
mod search;
mod vaulted;
mod wrapped;

pub use no_log::{hide_job, is_hidden_job, value_at, without_hidden};

use named::{SecretKind, is_common, is_mixed, is_name, is_value};
use quorate_value::{Dict, Key, Memo, Str, Value};
use quorate_yaml::{Node, NodeKind};
use search::{SecretSearch, Seed, seeds};
use std::borrow::Cow;
use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError, RwLock};
pub use vaulted::{
    open, open_value, register_file_text, register_rendered, register_tasks, register_values, values,
};

/// The text that replaces a secret.
pub const STARS: &str = "********";

/// Secrets that are masked in all output.
static MASKED: Store = Store::new();
/// Secrets whose text a host may have chosen. They are masked in text from hosts, but not in the program's own text:
/// otherwise, a host could hide any line of the output.
static FROM_HOSTS: Store = Store::new();
/// Text that only looks like a secret, while the output shows it. It is still masked in journals.
static JOURNAL_ONLY: Store = Store::new();
/// Whether plain variables and passwords in URLs are masked, too. Not under the names of Ansible's commands, since
/// scripts read their output.
static MASK_PLAIN: AtomicBool = AtomicBool::new(false);
/// Whether this run has a journal. Plain secrets are never written to it, even if the output shows them.
static HAS_JOURNAL: AtomicBool = AtomicBool::new(false);

/// How often the known secrets, or the names of the hosts, have changed.
static CHANGES: AtomicUsize = AtomicUsize::new(0);

/// Everything besides a value that decides which secrets are found in it, and where they are stored. While it stays the
/// same, a part that many results share is searched once.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Rules {
    masks_plain: bool,
    collects_plain: bool,
    is_from_host: bool,
    sources: usize,
}

fn rules() -> Rules {
    Rules {
        masks_plain: masks_plain(),
        collects_plain: collects_plain(),
        is_from_host: IS_FROM_HOST.get(),
        sources: named::source_count(),
    }
}

/// Everything besides a value that decides how it is masked.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Masking(Rules, usize);

/// How values are masked now. While it stays the same, a value has to be masked only once.
pub fn masking() -> Masking {
    Masking(rules(), CHANGES.load(Ordering::Acquire))
}

/// `--show-secrets`.
static DEBUG_SHOWS: AtomicBool = AtomicBool::new(false);

/// Sets whether `debug` prints secrets to standard output. They stay masked everywhere else.
pub fn set_debug_shows(shows: bool) {
    DEBUG_SHOWS.store(shows, Ordering::Release);
}

/// Whether `debug` prints secrets to standard output.
pub fn debug_shows() -> bool {
    DEBUG_SHOWS.load(Ordering::Acquire)
}

/// From now on, masks also what only looks like a secret: plain variables with names like passwords, results of tasks
/// with `no_log`, and passwords in URLs.
pub fn mask_plain() {
    MASK_PLAIN.store(true, Ordering::Release);
}

/// Whether output masks what only looks like a secret.
pub fn masks_plain() -> bool {
    MASK_PLAIN.load(Ordering::Acquire)
}

/// From now on, collects plain secrets even if the output shows them: [`scrub_recorded`] masks them.
pub fn collect_plain() {
    HAS_JOURNAL.store(true, Ordering::Release);
}

fn collects_plain() -> bool {
    masks_plain() || HAS_JOURNAL.load(Ordering::Acquire)
}

/// The names of the hosts. They are in every line of the output, so they are not masked, even if a vault contains them.
static HOSTS: RwLock<BTreeSet<String>> = RwLock::new(BTreeSet::new());

/// From now on, shows the names of these hosts in all output.
pub fn show_hosts<'a>(names: impl Iterator<Item = &'a str>) {
    HOSTS.write().unwrap_or_else(PoisonError::into_inner).extend(names.map(str::to_owned));
    CHANGES.fetch_add(1, Ordering::AcqRel);
}

/// Whether a range of a text is the name of a host, or a part of one.
fn is_host(text: &str, range: &std::ops::Range<usize>) -> bool {
    let of_name = |c: char| c.is_alphanumeric() || matches!(c, '-' | '_' | '.');
    let start = text[..range.start].trim_end_matches(of_name).len();
    let rest = text[range.end..].trim_start_matches(of_name);
    let name = text[start..text.len() - rest.len()].trim_end_matches('.');
    HOSTS.read().unwrap_or_else(PoisonError::into_inner).contains(name)
}

/// The longest text whose content is searched for names of secrets. Longer texts are data.
const MAX_TEXT_LENGTH: usize = 64 * 1024;

/// The largest number of secrets. A vault with more lines contains something other than passwords.
const MAX_SECRETS: usize = 100_000;

/// Masks the plain text of a vault, or of one encrypted value: the whole text, and each of its lines that is
/// distinctive.
pub fn register(text: &str) {
    let text = text.trim();
    let lines = text.lines().map(str::trim);
    learn(std::iter::once(text).chain(lines).filter(|text| is_distinctive(text)));
}

/// Masks something that was entered or set as a password: the whole text, however simple it is, if it has at least six
/// characters.
pub fn register_password(text: &str) {
    learn(std::iter::once(text.trim_end_matches(['\r', '\n'])).filter(|text| text.chars().count() >= 6));
}

/// Masks a text that a template, a module or a plug-in declares as a secret. Returns whether it is masked wherever it
/// occurs, which a short text is not.
pub fn register_declared(text: &str) -> bool {
    register_password(text);
    register(text);
    found_in(text) == [text]
}

/// Masks a password from a file, or the default of a prompt, unless it is a common word.
pub fn register_written_password(text: &str) {
    learn(std::iter::once(text.trim()).filter(|text| is_value(SecretKind::Password, text)));
}

/// Masks plain variables with names like passwords or tokens.
pub fn register_named(vars: &Dict) {
    if !collects_plain() {
        return;
    }
    let known = named::source_count();
    let register_all = || {
        let all = with_contexts(vars, NameContext::Unnamed);
        all.for_each(|(_, value, context)| register_named_value(value, context));
    };
    register_all();
    // The value of a password can be another variable that was skipped.
    if named::source_count() > known {
        register_all();
    }
}

/// Masks a variable that a template has read, if its name is that of a secret: its value may be from other variables or
/// a lookup.
pub fn register_variable(name: &str, value: &str) {
    if collects_plain()
        && let Some(named) = named::kind_of_variable(name)
    {
        register_named_text(value, NameContext::Value(named));
    }
}

/// Masks a file on the controller, if its name or that of its folder suggests secrets: `files/secrets/root`,
/// `db_password.txt`.
pub fn register_file(path: &std::path::Path, text: &str) {
    let is_named = |path: &std::path::Path| {
        path.file_stem().and_then(std::ffi::OsStr::to_str).is_some_and(|name| named::kind(name).is_some())
    };
    if collects_plain() && text.len() <= 4096 && (is_named(path) || path.parent().is_some_and(is_named)) {
        learn_plain(text.lines().map(str::trim).filter(|line| is_value(SecretKind::Password, line)));
    }
}

/// Masks all values in a YAML file that have the name of a password or a token.
pub fn register_written(node: &Node) {
    fn walk(node: &Node, context: NameContext) {
        match &node.kind {
            NodeKind::Scalar(scalar)
                if matches!(scalar.value, Value::Null | Value::Bool(_) | Value::Vault(_)) => {}
            NodeKind::Scalar(scalar) => {
                register_keys(&scalar.value);
                register_named_text(scalar.text(), context);
                register_beside_names(scalar.text());
            }
            NodeKind::Sequence(items) => items.iter().for_each(|item| walk(item, context)),
            NodeKind::Mapping(entries) => {
                let named = kind_of_value(|name| node.get(name).and_then(Node::as_text).map(Str::as_str));
                for (key, entry) in entries.iter() {
                    walk(&entry.value, NameContext::of_entry(key, named, context));
                }
            }
        }
    }
    if collects_plain() {
        walk(node, NameContext::Unnamed);
    }
}

/// What the names of a value, and of the mappings that contain it, say about the value.
#[derive(Clone, Copy, PartialEq, Eq)]
enum NameContext {
    /// Neither the value nor a mapping that contains it has the name of a secret.
    Unnamed,
    /// A mapping that contains the value has the name of a secret: `credentials: {user: …}`.
    InsideNamed,
    /// The value itself has the name of a secret.
    Value(SecretKind),
    /// The mapping contains passwords by user: `user_passwords: {joe: …}`.
    Passwords,
    /// The mapping contains answers to the questions of a program: `responses: {"Password for .*": …}`.
    Answers,
}

impl NameContext {
    /// The context of an entry; `named` is the result of [`kind_of_value`].
    fn of_entry(key: &Key, named: Option<SecretKind>, around: NameContext) -> NameContext {
        match (key.as_str(), named) {
            (Some("value"), Some(kind)) => NameContext::Value(kind),
            (name, _) => NameContext::below(name, around),
        }
    }

    fn below(name: Option<&str>, around: NameContext) -> NameContext {
        let of_name = |name: &str| {
            let one = name.strip_suffix('s')?;
            let is_list = [name, one].map(named::kind) == [Some(SecretKind::Password); 2];
            is_list.then_some(NameContext::Passwords)
        };
        match (name.and_then(named::kind_of_variable), around) {
            (Some(named), _) => name.and_then(of_name).unwrap_or(NameContext::Value(named)),
            (None, _) if name == Some("responses") => NameContext::Answers,
            (None, NameContext::Passwords) if !name.is_some_and(named::is_description) => {
                NameContext::Value(SecretKind::Password)
            }
            (None, NameContext::Answers) if name.is_some_and(may_be_named) => {
                NameContext::Value(SecretKind::Password)
            }
            (None, NameContext::Unnamed | NameContext::Answers) => NameContext::Unnamed,
            (None, _) => NameContext::InsideNamed,
        }
    }
}

/// The kind of the entry `value` in a mapping whose name is in another entry: `name: DB_PASSWORD`. `get` returns the
/// text of an entry.
fn kind_of_value<'a>(get: impl Fn(&str) -> Option<&'a str>) -> Option<SecretKind> {
    /// Arguments of modules, and keys in manifests, that contain the name of `value`.
    const NAMES: [&str; 9] =
        ["name", "key", "option", "property", "question", "setting", "variable", "vtype", "xpath"];
    get("value")?;
    NAMES.iter().find_map(|name| get(name).and_then(named::kind))
}

/// The entries of a mapping with their contexts.
fn with_contexts(entries: &Dict, around: NameContext) -> impl Iterator<Item = (&Key, &Value, NameContext)> {
    let named = kind_of_value(|name| entries.get(name).and_then(Value::as_str));
    entries.iter().map(move |(key, item)| (key, item, NameContext::of_entry(key, named, around)))
}

fn register_named_value(value: &Value, context: NameContext) {
    static SEARCHED: Memo<(Rules, NameContext), ()> = Memo::new();
    match value {
        Value::Null | Value::Bool(_) | Value::Vault(_) => {}
        Value::Str(text) => register_named_text(text.as_str(), context),
        Value::List(items) => SEARCHED.get_or(value, (rules(), context), || {
            for item in items.iter() {
                register_named_value(item, context);
            }
        }),
        Value::Dict(entries) => SEARCHED.get_or(value, (rules(), context), || {
            with_contexts(entries, context)
                .for_each(|(_, item, context)| register_named_value(item, context));
        }),
        _ if matches!(context, NameContext::Unnamed) => {}
        number => register_named_text(&quorate_value::str_of(number), context),
    }
}

fn is_secret(text: &str, context: NameContext) -> bool {
    // A number of a private key.
    let is_key = || text.len() >= 24 && text.bytes().all(|byte| byte.is_ascii_digit());
    match context {
        NameContext::Unnamed | NameContext::Answers => false,
        NameContext::InsideNamed => (is_mixed(text) && !is_name(text)) || is_key(),
        NameContext::Value(named) => is_value(named, text),
        NameContext::Passwords => is_value(SecretKind::Password, text),
    }
}

fn register_named_text(text: &str, context: NameContext) {
    if matches!(context, NameContext::Value(SecretKind::Password) | NameContext::Passwords) {
        named::record_source(text);
    }
    if matches!(context, NameContext::Unnamed) {
        return;
    }
    if is_secret(text, context) {
        let text = text.trim();
        learn_plain(std::iter::once(text));
        // A header starts with the scheme.
        if let Some((_, token)) =
            text.split_once(' ').filter(|(scheme, _)| matches!(*scheme, "Bearer" | "Basic"))
        {
            learn_plain(std::iter::once(token.trim()).filter(|token| token.len() >= 6));
        }
        if matches!(context, NameContext::Value(SecretKind::Token)) {
            learn_plain(named::cookies(text));
        }
    }
    // Diffs and commands show the lines of a text separately.
    if text.len() <= MAX_TEXT_LENGTH && text.trim().contains('\n') && !text.contains("{{") {
        let lines = text.lines().map(str::trim);
        learn_plain(lines.filter(|line| !line.starts_with("-----") && is_secret(line, context)));
    }
}

/// Variables or a result as the output shows them: values with the name of a secret, and numbers that are secrets, are
/// replaced by asterisks. Secrets inside other text are left to [`scrub`].
pub fn without_named(values: &Dict) -> Dict {
    /// `None` if nothing in the value is hidden.
    fn hide(value: &Value, context: NameContext) -> Option<Value> {
        static HIDDEN: Memo<(Masking, NameContext), Option<Value>> = Memo::new();
        let hidden = match value {
            Value::List(_) | Value::Dict(_) => {
                let named = kind_of_value(|name| value.get(name).and_then(Value::as_str));
                let of_part =
                    |key: Option<&Key>| key.map_or(context, |key| NameContext::of_entry(key, named, context));
                let walk = || value.with_parts(|key, part| hide(part, of_part(key)));
                return HIDDEN.get_or(value, (masking(), context), walk);
            }
            Value::Str(text) => is_hidden(text, context),
            Value::Int(_) | Value::Big(_) | Value::Float(_) => {
                let text = quorate_value::str_of(value);
                text.len() >= 4 && (is_hidden(&text, context) || contains_secret(&text))
            }
            _ => false,
        };
        hidden.then(|| Value::Str(Str::new(STARS).trusted()))
    }
    if !masks_plain() {
        return values.clone();
    }
    let all = with_contexts(values, NameContext::Unnamed);
    all.map(|(key, item, context)| (key.clone(), hide(item, context).unwrap_or_else(|| item.clone())))
        .collect()
}

/// Whether the value of a variable is masked next to its name. For a password, that includes common words.
fn is_hidden(text: &str, context: NameContext) -> bool {
    match context {
        NameContext::Value(SecretKind::Password) | NameContext::Passwords => {
            !text.is_empty() && !text.contains("{{") && !CENSORED.contains(&text)
        }
        context => is_secret(text, context),
    }
}

/// What modules return instead of a password.
const CENSORED: [&str; 2] = ["VALUE_SPECIFIED_IN_NO_LOG_PARAMETER", "NOT_LOGGING_PASSWORD"];

/// Masks variables that a task with `no_log` sets.
pub fn register_facts(vars: &Dict) {
    if collects_plain() {
        vars.values().for_each(register_mixed);
        vars.values().filter_map(Value::as_str).for_each(register_single_line);
    }
}

fn for_each_string(value: &Value, visit: &mut impl FnMut(&str)) {
    match value {
        Value::Str(text) => visit(text.as_str()),
        Value::List(items) => items.iter().for_each(|item| for_each_string(item, visit)),
        Value::Dict(entries) => entries.values().for_each(|item| for_each_string(item, visit)),
        _ => {}
    }
}

fn register_mixed(value: &Value) {
    for_each_string(value, &mut register_output);
}

/// Masks hidden output: lines without spaces that look like secrets, words in other lines that look generated, and
/// values with the name of a secret in JSON.
fn register_output(text: &str) {
    learn_plain(text.lines().map(str::trim).filter(|line| is_mixed(line)));
    learn_plain(text.lines().filter(|line| line.contains(char::is_whitespace)).flat_map(named::generated));
    register_json(text);
}

/// Masks hidden output that is one line, even if it does not look generated: it is probably the secret itself.
fn register_single_line(text: &str) {
    let line = text.trim();
    if !line.contains('\n') && is_distinctive(line) && is_value(SecretKind::Password, line) {
        learn_plain(std::iter::once(line));
    }
}

/// Masks the values with the name of a secret in JSON.
fn register_json(text: &str) {
    if text.trim_start().starts_with(['{', '['])
        && let Ok(value) = quorate_value::from_json_str(text)
    {
        register_named_value(&value, NameContext::Unnamed);
    }
}

/// Masks the entries with names of secrets in a value that a template has parsed.
pub fn register_parsed(value: &Value) {
    if collects_plain() {
        register_named_value(value, NameContext::Unnamed);
    }
}

/// Masks the arguments and loop items of a task with `no_log`: words that look generated are secrets, wherever a later
/// task uses them.
pub fn register_hidden(value: &Value) {
    if collects_plain() {
        match value {
            Value::Str(text) => learn_plain(named::generated(text.as_str())),
            Value::List(items) => items.iter().for_each(register_hidden),
            Value::Dict(entries) => register_hidden_entries(entries),
            _ => {}
        }
    }
}

/// Like [`register_hidden`], for all arguments of a task.
pub fn register_hidden_entries(entries: &Dict) {
    /// Arguments that say what a task is about. Sorted for the binary search.
    const SUBJECTS: [&str; 12] = [
        "ansible_facts",
        "checksum",
        "dest",
        "group",
        "host",
        "mode",
        "name",
        "owner",
        "path",
        "src",
        "state",
        "user",
    ];
    let is_subject = |key: &Key| key.as_str().is_some_and(|name| SUBJECTS.binary_search(&name).is_ok());
    entries.iter().filter(|(key, _)| !is_subject(key)).for_each(|(_, value)| register_hidden(value));
}

/// Masks the result of a task with `no_log`: its output is secret, wherever a later task uses it.
pub fn register_result(result: &Dict) {
    if collects_plain() {
        for name in ["stdout", "stderr", "content", "json", "value"] {
            if let Some(value) = result.get(name) {
                register_mixed(value);
            }
        }
        result.get("stdout").and_then(Value::as_str).into_iter().for_each(register_single_line);
        // Its messages, and the arguments that are part of the result.
        register_hidden_entries(result);
        // `slurp` returns the content of files in Base64.
        if let Some(text) =
            result.get("content").and_then(Value::as_str).filter(|_| result.contains_key("encoding"))
            && let Ok(plain) = base64::Engine::decode(&base64::engine::general_purpose::STANDARD, text)
        {
            let plain = String::from_utf8_lossy(&plain);
            register_output(&plain);
            register_single_line(&plain);
        }
        register_named(result);
    }
}

/// Masks a file that a task with `no_log` has written on the controller.
pub fn register_hidden_file(path: &std::path::Path) {
    if collects_plain()
        && std::fs::metadata(path).is_ok_and(|file| file.len() <= MAX_TEXT_LENGTH as u64)
        && let Ok(text) = std::fs::read_to_string(path)
    {
        register_output(&text);
    }
}

/// Masks the value of an option that has `no_log` in a role's specification.
pub fn register_option(value: &Value) {
    for_each_string(value, &mut register_written_password);
    if collects_plain() {
        for_each_string(value, &mut |text| {
            register_named_text(text, NameContext::Value(SecretKind::Password));
        });
    }
}

/// Masks secrets in what a task shows: private keys, and `PASSWORD=value` or `password: value`, as in environments,
/// configurations, JSON and URLs.
pub fn register_shown(value: &Value) {
    fn search(value: &Value) {
        static SEARCHED: Memo<Rules, ()> = Memo::new();
        match value {
            // In JSON, any letter of a name can be an escape.
            Value::Str(text)
                if text.len() <= MAX_TEXT_LENGTH && (named::may_have_names(text) || text.contains("\\u")) =>
            {
                register_json(text);
                learn_plain(beside::secrets(text).into_iter());
            }
            Value::List(items) => SEARCHED.get_or(value, rules(), || items.iter().for_each(search)),
            Value::Dict(entries) => SEARCHED.get_or(value, rules(), || entries.values().for_each(search)),
            _ => {}
        }
    }
    register_keys(value);
    if collects_plain() {
        search(value);
    }
}

/// Masks the secrets beside their names in a text: `--password x`.
fn register_beside_names(text: &str) {
    if text.len() <= MAX_TEXT_LENGTH && named::may_have_names(text) {
        learn_plain(beside::secrets(text).into_iter());
    }
}

/// Masks private keys in a value. Their lines are secrets wherever they occur, also one by one.
pub fn register_keys(value: &Value) {
    static SEARCHED: Memo<Rules, ()> = Memo::new();
    match value {
        Value::Str(text) if text.len() >= MIN_KEY_HEADER => {
            if let Some(plain) = decode_key(text) {
                register_keys(&Value::from(plain));
            }
            let mut rest = text.as_str();
            while let Some(end) = end_of_key_header(rest) {
                rest = &rest[end..];
                let body = rest.split("-----").next().unwrap_or_default();
                learn_key(body.lines().map(str::trim));
            }
        }
        Value::List(items) => SEARCHED.get_or(value, rules(), || {
            // The lines of an output.
            let mut inside = false;
            for item in items.iter() {
                let line = item.as_str().unwrap_or_default();
                let header = end_of_key_header(line).is_some();
                inside = (inside || header) && !line.contains("-----END");
                if inside && !header {
                    learn_key(std::iter::once(line.trim()));
                }
                register_keys(item);
            }
        }),
        Value::Dict(entries) => SEARCHED.get_or(value, rules(), || entries.values().for_each(register_keys)),
        _ => {}
    }
}

/// Masks lines of a key. A long line in Base64 cannot be text of the program itself, so it is masked everywhere, even
/// if a host has sent it. Short lines from hosts are masked only in text from hosts.
fn learn_key<'a>(lines: impl Iterator<Item = &'a str>) {
    let of_base64 = |c: char| c.is_ascii_alphanumeric() || matches!(c, '+' | '/' | '=');
    let (long, short): (Vec<&str>, Vec<&str>) = lines
        .filter(|line| line.len() >= 12)
        .partition(|line| line.len() >= 60 && line.chars().all(of_base64));
    MASKED.learn(long.into_iter());
    learn(short.into_iter());
}

/// Decodes a key that `slurp` has read: Base64 that starts with the first line of the key.
fn decode_key(text: &str) -> Option<String> {
    use base64::Engine as _;
    // `-----BEGIN ` in Base64.
    let start = &text[text.find("LS0tLS1CRUdJTi")?..];
    let of_base64 = |c: &char| c.is_ascii_alphanumeric() || matches!(c, '+' | '/' | '\n' | '\r');
    // The program `base64` wraps its output into lines.
    let word: String = start.chars().take_while(of_base64).filter(|c| !c.is_ascii_whitespace()).collect();
    let plain = base64::engine::general_purpose::STANDARD_NO_PAD.decode(&word[..word.len() / 4 * 4]).ok()?;
    // The text after the key can look like Base64, too.
    Some(String::from_utf8_lossy(&plain).into_owned()).filter(|plain| end_of_key_header(plain).is_some())
}

/// Whether a text is distinctive: at least eight characters, and not a common word.
fn is_distinctive(text: &str) -> bool {
    // `-----BEGIN …-----` is in every key, `#!/bin/sh` in every script.
    text.chars().count() >= 8 && !text.starts_with("-----") && !text.starts_with("#!") && !is_common(text)
}

type Searches = Arc<[Arc<SecretSearch>]>;

struct Known {
    all: BTreeSet<String>,
    /// Those that look generated, each followed by a line end, in the order in which they were added.
    generated: String,
    /// For a word, the offset in `generated` before which it does not occur.
    searched: BTreeMap<String, usize>,
    /// How many secrets are found by the same seed.
    uses: BTreeMap<Arc<str>, usize>,
    /// Seeds of the texts that were added since the last search.
    pending: Vec<Seed>,
    /// The prepared searches, the largest first. A run adds secrets all the time: the search for thousands of texts is
    /// not prepared again for one more.
    searches: Vec<Arc<SecretSearch>>,
}

impl Known {
    /// Returns whether the secret is new.
    fn add(&mut self, secret: &str) -> bool {
        let is_new = self.all.insert(secret.to_owned());
        if is_new {
            self.pending.extend(seeds(secret, &mut self.uses));
        }
        if is_new && is_mixed(secret) {
            self.generated.extend([secret, "\n"]);
        }
        is_new
    }
}

/// A set of secrets, and the search for them.
struct Store {
    known: Mutex<Known>,
    /// The prepared searches; `None` after a text was added.
    search: RwLock<Option<Searches>>,
    any: AtomicBool,
}

thread_local! {
    /// Whether the secrets that this thread adds are from a host.
    static IS_FROM_HOST: Cell<bool> = const { Cell::new(false) };
}

/// Adds secrets from data that a host may have chosen: results of tasks, and what templates make of them.
pub fn of_host(register_all: impl FnOnce()) {
    let before = IS_FROM_HOST.replace(true);
    register_all();
    IS_FROM_HOST.set(before);
}

fn learn<'a>(texts: impl Iterator<Item = &'a str>) {
    if IS_FROM_HOST.get() {
        // Secrets of the user are masked everywhere, even if a host repeats them.
        FROM_HOSTS.learn(texts.filter(|text| !MASKED.has(text)));
    } else {
        MASKED.learn(texts);
    }
}

/// Like [`learn`], for text that only looks like a secret.
fn learn_plain<'a>(texts: impl Iterator<Item = &'a str>) {
    if masks_plain() { learn(texts) } else { JOURNAL_ONLY.learn(texts) }
}

/// A shorter text has no key, and preparing the search would take longer than reading it.
const MIN_KEY_HEADER: usize = "PRIVATE KEY-----".len();

/// The offset after the first `PRIVATE KEY-----` (PEM) or `PRIVATE KEY BLOCK-----` (PGP).
fn end_of_key_header(text: &str) -> Option<usize> {
    const KEY: &str = "PRIVATE KEY";
    if text.len() < MIN_KEY_HEADER {
        return None;
    }
    let ends = text.match_indices(KEY).map(|(at, _)| at + KEY.len());
    ends.into_iter().find_map(|end| {
        let tail = ["-----", " BLOCK-----"].into_iter().find(|tail| text[end..].starts_with(tail))?;
        Some(end + tail.len())
    })
}

/// Masks the content of private keys, wherever they are from.
fn mask_keys(text: &str) -> Cow<'_, str> {
    if end_of_key_header(text).is_none() {
        return text.into();
    }
    let mut out = String::new();
    let mut rest = text;
    while let Some(end) = end_of_key_header(rest) {
        let (before, after) = rest.split_at(end);
        let label = before[..end - 5].rsplit_once("-----").map(|(_, label)| label);
        out.push_str(before);
        rest = after;
        if !label.is_some_and(|label| label.starts_with("BEGIN")) {
            continue;
        }
        // A truncated key ends at the first character that cannot be part of a key.
        let of_key = |c: char| c.is_ascii_alphanumeric() || "+/=-\\\n\r".contains(c);
        let end = after.find("-----END").or_else(|| after.find(|c| !of_key(c))).unwrap_or(after.len());
        if end > 0 {
            out.push_str(STARS);
            rest = &after[end..];
        }
    }
    out.push_str(rest);
    if out == text { text.into() } else { out.into() }
}

/// Masks the passwords in URLs.
pub fn without_passwords(text: &str) -> Cow<'_, str> {
    let mut out = String::new();
    let mut rest = text;
    while let Some(at) = rest.find("://") {
        let (before, after) = rest.split_at(at + 3);
        out.push_str(before);
        rest = after;
        let ends = |c: char| c.is_whitespace() || c.is_control() || "/\\\"'<>{}?#".contains(c);
        let authority = &after[..after.find(ends).unwrap_or(after.len())];
        if let Some((login, _)) = authority.rsplit_once('@') {
            let (user, password) = login.split_once(':').unwrap_or((login, ""));
            // `https://TOKEN@host/`, `https://TOKEN:x-oauth-basic@host/`
            let is_token = user.len() >= 16 && named::generated(user).any(|word| word == user);
            out.push_str(if is_token { STARS } else { user });
            out.push_str(&login[user.len()..login.len() - password.len()]);
            out.push_str(if password.is_empty() { "" } else { STARS });
            rest = &after[login.len()..];
        }
    }
    out.push_str(rest);
    if out == text { text.into() } else { out.into() }
}

/// A text in which the user and the password of this URL are masked, as ansible-core masks them in its results.
pub fn without_login<'a>(text: &'a str, url: &str) -> Cow<'a, str> {
    let authority = url.split_once("://").and_then(|(_, rest)| rest.split('/').next());
    match authority.and_then(|authority| authority.rsplit_once('@')) {
        Some((login, _)) if !login.is_empty() && text.contains(&format!("{login}@")) => {
            let masked = if login.contains(':') { "****:****@" } else { "****@" };
            text.replace(&format!("{login}@"), masked).into()
        }
        _ => text.into(),
    }
}

/// Masks the values of URL parameters that have the name of a secret: `?user=joe&password=…`.
fn mask_parameters(text: &str) -> Cow<'_, str> {
    let mut out = String::new();
    let mut shown = 0;
    let mut rest = 0;
    while let Some(at) = text[rest..].find(['?', '&', '#', ';']) {
        rest += at + 1;
        // In markup, `&` is written as `&amp;`.
        let start = rest;
        let of_name = |c: char| c.is_alphanumeric() || matches!(c, '_' | '-' | '.' | '[' | ']');
        let end = text[start..].find(|c| !of_name(c)).map_or(text.len(), |len| start + len);
        rest = end;
        let Some(value) = text[end..].strip_prefix('=') else { continue };
        if named::kind(&text[start..end]).is_none() {
            continue;
        }
        let ends = |c: char| c.is_whitespace() || c.is_control() || "&#;\\\"'<>{}".contains(c);
        let value = &value[..value.find(ends).unwrap_or(value.len())];
        rest = end + 1 + value.len();
        if !value.is_empty() && value != STARS {
            out.push_str(&text[shown..=end]);
            out.push_str(STARS);
            shown = rest;
        }
    }
    if shown == 0 {
        return text.into();
    }
    out.push_str(&text[shown..]);
    out.into()
}

/// Whether a text contains a secret of this run.
pub fn contains_secret(text: &str) -> bool {
    scrub(text) != text
}

/// Masks all secrets of this run, private keys, and, unless the output shows plain secrets, passwords in URLs.
pub fn scrub(text: &str) -> Cow<'_, str> {
    masked_with(text, &[&MASKED, &FROM_HOSTS], masks_plain())
}

/// Like [`scrub`], for a line of the program in which text from hosts is already masked. In the rest of the line,
/// secrets that a host has chosen are not masked.
pub fn scrub_own(text: &str) -> Cow<'_, str> {
    masked_with(text, &[&MASKED], masks_plain())
}

/// Whether [`scrub`] may mask more than [`scrub_own`].
pub fn hosts_have_secrets() -> bool {
    FROM_HOSTS.any.load(Ordering::Acquire)
}

/// Like [`scrub`], for a journal: also masks the secrets that the output may show.
pub fn scrub_recorded(text: &str) -> Cow<'_, str> {
    masked_with(text, &[&MASKED, &FROM_HOSTS, &JOURNAL_ONLY], true)
}

fn masked_with<'a>(text: &'a str, stores: &[&Store], urls: bool) -> Cow<'a, str> {
    let mut text = mask_keys(text);
    masked_by(&mut text, |text| replaced(text, stores, |_| STARS.into()));
    if urls && text.contains("://") {
        masked_by(&mut text, without_passwords);
        masked_by(&mut text, mask_parameters);
    }
    text
}

/// The longest text with the mark of a secret that is shown in part.
const MAX_MARKED: usize = 4096;

/// A text with the mark of a secret, for output: the secrets in it are replaced, and the rest is shown. If it contains
/// no known secret, or nothing else, all of it is replaced.
pub fn without_marked(text: &str) -> Cow<'_, str> {
    let found = find_all(text, &[&MASKED, &FROM_HOSTS]);
    if found.is_empty() || found.first() == Some(&(0..text.trim_end().len())) || text.len() > MAX_MARKED {
        return STARS.into();
    }
    without_parts(text)
}

/// Like [`scrub`], for a text with the mark of a secret: also replaces words that are a part of a secret, and short
/// values with the name of a secret.
pub fn without_parts(text: &str) -> Cow<'_, str> {
    let mut shown = scrub(text);
    if text.len() > MAX_MARKED {
        return shown;
    }
    // The search for a part goes through all secrets, so it leaves out what is masked already.
    let is_part = |word: &&str| {
        word.len() >= 4 && shown.contains(word) && MASKED.has_part(word) && !is_host(word, &(0..word.len()))
    };
    let parts: BTreeSet<&str> = named::words(text).filter(is_part).chain(beside::values(text)).collect();
    // The longest of those that start with the same letters comes first.
    for part in parts.into_iter().rev().filter(|part| !part.is_empty()) {
        if shown.contains(part) {
            shown = shown.replace(part, STARS).into();
        }
    }
    shown
}

fn masked_by(text: &mut Cow<'_, str>, mask: impl Fn(&str) -> Cow<'_, str>) {
    if let Cow::Owned(masked) = mask(text) {
        *text = masked.into();
    }
}

/// Masks a line of a source for an excerpt, before the line is shortened. The file may be invalid YAML, so its secrets
/// may not be known yet.
pub fn excerpt(line: &str) -> Cow<'_, str> {
    register_line(line);
    scrub_own(line)
}

/// Like [`excerpt`], but keeps the number of bytes, so that positions in the line stay valid.
pub fn excerpt_in_place(line: &str) -> Cow<'_, str> {
    register_line(line);
    replaced(line, &[&MASKED], |secret| "*".repeat(secret.len()))
}

/// Masks the secrets of a file that is not YAML, before the file is shown.
pub fn register_source(text: &str) {
    text.lines().for_each(register_line);
}

/// Masks secrets in `name: value`, `name = value` and `name=value`, wherever they are in a line.
fn register_line(line: &str) {
    if !collects_plain() {
        return;
    }
    let bare = |text: &str| text.trim().trim_start_matches("- ").trim_matches(['"', '\'', ' ']).to_owned();
    let entries = line.split(['{', '}', ',']).filter_map(|part| part.split_once([':', '=']));
    let words = line.split_whitespace().filter_map(|word| word.split_once('='));
    for (name, value) in entries.chain(words) {
        register_variable(&bare(name), &bare(value));
    }
    register_beside_names(line);
}

/// Masks the secrets in an invalid list of `name=value`, before a message quotes a part of it. Without quotes, or
/// without a closing quote, any word after the name can be part of the password.
pub fn register_pairs(text: &str) {
    if collects_plain()
        && let Some(at) = first_secret_of(text)
    {
        register_line(text);
        let words = text[at..].split_whitespace().filter(|word| !word.contains('='));
        learn_plain(
            words
                .map(|word| word.trim_matches(['"', '\'']))
                .filter(|word| is_value(SecretKind::Password, word)),
        );
    }
}

/// The same list for a message: everything from the first value with the name of a secret on is replaced by asterisks.
pub fn pairs_without_secrets(text: &str) -> Cow<'_, str> {
    match first_secret_of(text).filter(|_| masks_plain()) {
        Some(at) => format!("{}{STARS}", &text[..at]).into(),
        None => text.into(),
    }
}

/// The offset of the first value that has the name of a secret in `name=value name value`.
fn first_secret_of(text: &str) -> Option<usize> {
    let start = |word: &str| word.as_ptr() as usize - text.as_ptr() as usize;
    text.split_whitespace().find_map(|word| {
        let name = word.split('=').next().unwrap_or_default();
        let end = start(word) + name.len();
        let value = text[end..].trim_start_matches([' ', '\t', '=']);
        (named::kind(name.trim_matches(['"', '\''])).is_some() && !value.is_empty()).then(|| start(value))
    })
}

/// The ranges of all secrets of these stores in a text, in order. Overlapping ranges are merged. Names of hosts are
/// omitted.
fn find_secrets(text: &str, stores: &[&Store]) -> Vec<std::ops::Range<usize>> {
    let mut found = find_all(text, stores);
    found.retain(|range| !is_host(text, range));
    found
}

fn find_all(text: &str, stores: &[&Store]) -> Vec<std::ops::Range<usize>> {
    let mut found = Vec::new();
    for store in stores.iter().filter(|store| store.any.load(Ordering::Acquire)) {
        let searches = store.searches();
        let find = |text: &str| -> Vec<std::ops::Range<usize>> {
            searches.iter().flat_map(|search| search.find(text)).collect()
        };
        found.extend(find(text));
        found.extend(wrapped::find(text, find));
    }
    found.sort_unstable_by_key(|range: &std::ops::Range<usize>| range.start);
    found.dedup_by(|next, range| {
        let overlaps = next.start < range.end;
        if overlaps {
            range.end = range.end.max(next.end);
        }
        overlaps
    });
    found
}

/// The secrets in a text.
pub fn found_in(text: &str) -> Vec<&str> {
    /// The largest number of results. A text with more secrets is a list of secrets.
    const MAX_RESULTS: usize = 16;
    find_secrets(text, &[&MASKED, &FROM_HOSTS])
        .into_iter()
        .take(MAX_RESULTS)
        .map(|range| &text[range])
        .collect()
}

/// Replaces all known secrets in a text.
fn replaced<'a>(text: &'a str, stores: &[&Store], with: impl Fn(&str) -> String) -> Cow<'a, str> {
    let found = find_secrets(text, stores);
    if found.is_empty() {
        return text.into();
    }
    let mut out = String::with_capacity(text.len());
    let mut shown = 0;
    for range in found {
        out.push_str(&text[shown..range.start]);
        out.push_str(&with(&text[range.clone()]));
        shown = range.end;
    }
    out.push_str(&text[shown..]);
    out.into()
}

impl Store {
    const fn new() -> Self {
        Store {
            known: Mutex::new(Known {
                all: BTreeSet::new(),
                generated: String::new(),
                searched: BTreeMap::new(),
                uses: BTreeMap::new(),
                pending: Vec::new(),
                searches: Vec::new(),
            }),
            search: RwLock::new(None),
            any: AtomicBool::new(false),
        }
    }

    fn learn<'a>(&self, texts: impl Iterator<Item = &'a str>) {
        let mut known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        let known = &mut *known;
        for text in texts {
            if known.all.len() >= MAX_SECRETS {
                break;
            }
            if text.is_empty() || !known.add(text) {
                continue;
            }
            // The results of the filters `upper` and `lower`.
            for form in [text.to_uppercase(), text.to_lowercase()] {
                if is_distinctive(&form) {
                    known.add(&form);
                }
            }
        }
        if !known.pending.is_empty() {
            *self.search.write().unwrap_or_else(PoisonError::into_inner) = None;
            self.any.store(true, Ordering::Release);
            CHANGES.fetch_add(1, Ordering::AcqRel);
        }
    }

    fn has(&self, text: &str) -> bool {
        self.known.lock().unwrap_or_else(PoisonError::into_inner).all.contains(text)
    }

    /// Whether a word is a part of a secret that looks generated. Each secret is searched once for it.
    fn has_part(&self, word: &str) -> bool {
        let Known { generated, searched, .. } =
            &mut *self.known.lock().unwrap_or_else(PoisonError::into_inner);
        let from = searched.entry(word.to_owned()).or_default();
        let found = generated[*from..].find(word);
        *from = found.map_or(generated.len(), |at| *from + at);
        found.is_some()
    }

    fn searches(&self) -> Searches {
        let ready = self.search.read().unwrap_or_else(PoisonError::into_inner).clone();
        ready.unwrap_or_else(|| self.prepare())
    }

    fn prepare(&self) -> Searches {
        let mut known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        let mut seeds = std::mem::take(&mut known.pending);
        while let Some(smaller) = known.searches.pop_if(|smaller| smaller.seeds.len() <= 2 * seeds.len()) {
            seeds.extend(smaller.seeds.iter().cloned());
        }
        if !seeds.is_empty() {
            known.searches.push(Arc::new(SecretSearch::new(seeds)));
        }
        let searches: Searches = known.searches.iter().cloned().collect();
        *self.search.write().unwrap_or_else(PoisonError::into_inner) = Some(searches.clone());
        searches
    }
}

/// Whether the name of a variable suggests a secret. Encrypted values are secret without this check.
pub fn may_be_named(name: &str) -> bool {
    let name = name.to_lowercase();
    ["pass", "secret", "token", "private", "credential", "apikey", "api_key", "pwd"]
        .iter()
        .any(|word| name.contains(word))
        || name.split(|c: char| !c.is_alphanumeric()).any(|word| word == "pin")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn word_becomes_a_part_with_a_later_secret() {
        let store = Store::new();
        store.learn(["first-Key-71"].into_iter());
        assert!(store.has_part("Key-7") && store.has_part("Key-7") && !store.has_part("Pw-9"));
        store.learn(["other-Pw-93"].into_iter());
        assert!(store.has_part("Pw-9") && !store.has_part("71other"));
    }

    #[test]
    fn known_secrets_are_masked() {
        assert_eq!(scrub("nothing learnt"), "nothing learnt");
        let named =
            quorate_value::dict! {"db_password" => "hunter2", "pin" => 483_920_i64, "user" => "dba-01"};
        register_values(&Value::dict(named));
        register("a&b<c>9'Q\"z\\x");
        register("t0p-Secret\n");
        register("-----BEGIN KEY-----\nMIIBVgIBADANBgkq\n-----END KEY-----\n");
        register("qu\"ote\\d-9ü");
        register_password("simple");
        register("postgres");
        register("5432");
        for (text, shown) in [
            ("p=t0p-Secret;", "p=********;"),
            (r#"{"a": "qu\"ote\\d-9ü"}"#, r#"{"a": "********"}"#),
            (r#"{"a": "qu\"ote\\d-9\u00fc"}"#, r#"{"a": "********"}"#),
            ("a simple thing", "a ******** thing"),
            ("MIIBVgIBADANBgkq", "********"),
            ("-----BEGIN KEY-----", "-----BEGIN KEY-----"),
            ("postgres on 5432", "postgres on 5432"),
            ("hunter2 483920 dba-01", "******** ******** dba-01"),
            // Quoted by a shell, by Python, twice by JSON, and in a report.
            (r#"p='a&b<c>9'"'"'Q"z\x'"#, "p='********'"),
            (r#"{'p': 'a&b<c>9\'Q"z\\x'}"#, "{'p': '********'}"),
            (r#"'{''p'': ''a&b<c>9\''Q"z\\x''}'"#, "'{''p'': ''********''}'"),
            (r#""{\"p\": \"a&b<c>9'Q\\\"z\\\\x\"}""#, r#""{\"p\": \"********\"}""#),
            (r"<b>a&amp;b&lt;c&gt;9&#39;Q&quot;z\x</b>", "<b>********</b>"),
            // Inside Base64, at any offset.
            ("eHQwcC1TZWNyZXQ=", "e********="),
            ("", ""),
        ] {
            assert_eq!(scrub(text), shown);
        }
        // Added later, and overlapping a known secret.
        register("Secret-and-m0re");
        assert_eq!(scrub("p=t0p-Secret-and-m0re; t0p-Secret"), "p=********; ********");
    }

    #[test]
    fn plain_secrets_that_output_shows_are_not_in_journals() {
        collect_plain();
        let vars = quorate_value::dict! {
            "license_password" => "Owner: joe\nno\nthe second line\n",
            "cookies_string" => "lang=de; session=Ck1TokenOf; theme=dark",
        };
        register_named(&vars);
        register_shown(&Value::from(r#"{"user": "joe", "access_token": "Json2Token"}"#));
        register_shown(&Value::from("get http://db/?user=joe&password=Query3Word"));
        register_pairs("host api_token=Bear 4Token5 port=2379 Sentence6");
        register_hidden_entries(
            &quorate_value::dict! {"msg" => "it is Hidden-7-Word", "name" => "Etcd-7-Name"},
        );
        let text = "+  the second line, Owner: joe, no, Ck1TokenOf, Json2Token, Query3Word, 4Token5, Sentence6, Hidden-7-Word, Etcd-7-Name";
        assert_eq!(scrub(text), text, "commands by Ansible's names show what Ansible shows");
        let shown = format!("+  {}no, {}Etcd-7-Name", "********, ".repeat(2), "********, ".repeat(6));
        assert_eq!(scrub_recorded(text), shown);
    }

    #[test]
    fn lists_of_pairs_end_at_the_first_secret() {
        for (text, start) in [
            ("user=joe db_password=\"a b", Some("\"a b")),
            ("h1 port=1 token = x", Some("x")),
            ("db_password abc", Some("abc")),
            ("user=joe password_file=/x", None),
            ("password", None),
        ] {
            assert_eq!(first_secret_of(text).map(|at| &text[at..]), start, "{text}");
        }
    }

    #[test]
    fn private_keys_are_never_shown() {
        let lines = "MIIEvQIBADANBgkqhkiG9w0B\nAQEFAASCBKcwggSjAgEAAoIB\n";
        let key = format!("-----BEGIN RSA PRIVATE KEY-----\n{lines}-----END RSA PRIVATE KEY-----\n");
        let quoted = serde_json::Value::from(key.as_str()).to_string();
        for text in [key.clone(), quoted, format!("+{}", key.replace('\n', "\n+")), key[..60].to_owned()] {
            let shown = scrub(&text);
            assert!(!shown.contains("MIIEvQ") && shown.contains(STARS), "{shown}");
            assert_eq!(scrub(&shown), shown, "what is masked stays as it is");
        }
        assert_eq!(scrub("no PRIVATE KEY----- here"), "no PRIVATE KEY----- here");
        register_keys(&Value::from(key.as_str()));
        assert_eq!(scrub("+AQEFAASCBKcwggSjAgEAAoIB"), "+********");
        let read = "LS0tLS1CRUdJTiBQUklWQVRFIEtFWS0tLS0tCkZyb21CYXNlNjRDb250ZW50MQotLS0tLUVORCBQUklWQVRFIEtFWS0tLS0tCg==";
        register_keys(&Value::from(read));
        assert_eq!(scrub("+FromBase64Content1"), "+********");
    }

    #[test]
    fn passwords_of_urls_are_not_shown() {
        for (text, shown) in [
            ("get https://me:s3cret@host:80/x?a=b@c now", "get https://me:********@host:80/x?a=b@c now"),
            ("https://host:80/a:b@c", "https://host:80/a:b@c"),
            ("a://b@c d://e:f@g", "a://b@c d://e:********@g"),
            ("https://Qm4Tz9Lk2Vw8xRbT@h/x", "https://********@h/x"),
            ("https://Qm4Tz9Lk2Vw8xRbT:@h/x", "https://********:@h/x"),
            ("https://joe.smith-2024@h/x", "https://joe.smith-2024@h/x"),
            ("nothing", "nothing"),
        ] {
            assert_eq!(without_passwords(text), shown);
            assert_eq!(without_passwords(shown), shown);
        }
        for (text, shown) in [
            (
                "http://h/?user=a&password=b c&d;token=e#secret=f\"",
                "http://h/?user=a&password=******** c&d;token=********#secret=********\"",
            ),
            (
                "http://h/?password=&page_token=2&password_hint=x",
                "http://h/?password=&page_token=2&password_hint=x",
            ),
            ("a && password=b", "a && password=b"),
            ("nothing", "nothing"),
        ] {
            assert_eq!(mask_parameters(text), shown);
            assert_eq!(mask_parameters(shown), shown);
        }
    }
}
