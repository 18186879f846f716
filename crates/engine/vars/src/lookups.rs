//! Lookups that read state of the controller: files, commands, environment, configuration.
//!
//! Their results are never rendered as templates.
//!
//! Source: "Lookup plugins" of ansible.builtin.

mod csvfile;
mod filetree;
mod ini;
mod random_string;
mod url;

pub(crate) use csvfile::CsvTables;
pub use url::proxy_variables;

use super::{TaskScope, render};
use quorate_playbook::os::plain_io;
use quorate_playbook::settings::release::Change;
use quorate_template::{Caller, Dialect, Error, LookupCall, Result, TemplateErrorKind};
use quorate_value::encoding::{Codec, to_utf8};
use quorate_value::{Dict, Str, Value, dict, raw, str_of};
use std::path::{Path, PathBuf};

/// Runs a lookup. `None` if there is no lookup with this name.
pub(super) fn run(scope: &TaskScope, call: &LookupCall, caller: &dyn Caller) -> Option<Result<Vec<Value>>> {
    if scope.shared.plugins.own.file("lookup", &call.name).is_some() {
        return in_python(scope, call, caller);
    }
    let name = quorate_playbook::playbook::short_name(&call.name);
    if let Some(lookup) = super::extension::lookup(name) {
        return Some(lookup(scope, call, caller));
    }
    // lookups that run a program, send a request or write a file do not run before the task's turn, so that they run
    // once
    if matches!(name, "pipe" | "lines" | "password" | "url")
        && scope.view.as_ref().is_some_and(|view| view.before_world())
    {
        return Some(Ok(Vec::new()));
    }
    if render::before_files(scope) {
        return Some(Ok(Vec::new()));
    }
    Some(match name {
        "file" => each(call, |term| file(scope, call, term)),
        "unvault" => each(call, |term| {
            let path = render::find_for_lookup(scope, "files", term)
                .map_err(|_| failed(call, format!("Unable to find file matching \"{term}\" ")))?;
            read(scope, &path).map(Value::Str)
        }),
        "template" => each(call, |term| template(scope, call, caller, term)),
        "fileglob" => fileglob(scope, call),
        "first_found" => first_found(scope, call),
        "pipe" => each(call, pipe),
        "lines" => lines(call),
        "inventory_hostnames" => inventory_hostnames(scope, call),
        "password" => each(call, |term| {
            if super::password::is_new_each_time(call, term) {
                scope.note_random_value();
            }
            let base = &scope.shared.options.playbook_dir;
            super::password::lookup(call, term, base, scope.is_of_quorate(), |path| read(scope, path))
                .inspect(|_| super::keep_out_of_git(scope))
        }),
        "ini" => ini::ini(scope, call),
        "csvfile" => csvfile::csvfile(scope, call),
        "config" => configs(scope, call),
        "url" => url::url(scope, call, caller),
        "filetree" | "community.general.filetree" => filetree::filetree(scope, call),
        "community.general.random_string" => {
            scope.note_random_value();
            random_string::random_string(call)
        }
        _ => return in_python(scope, call, caller),
    })
}

/// Runs a lookup plug-in in Python.
fn in_python(scope: &TaskScope, call: &LookupCall, caller: &dyn Caller) -> Option<Result<Vec<Value>>> {
    let plugins = &scope.shared.plugins;
    if !plugins.has("lookup", &call.name) {
        let file = plugins.own.file("lookup", &call.name)?;
        let why = super::bridge::import_error(&file)?;
        return Some(Err(failed(call, format!("{} cannot be loaded: {why}", file.display()))));
    }
    if scope.view.as_ref().is_some_and(|view| view.before_world()) {
        return Some(Ok(Vec::new()));
    }
    Some(plugins.run("lookup", call, caller)?.map(|found| match found {
        Value::List(items) => items.iter().cloned().collect(),
        one => vec![one],
    }))
}

/// An error of the lookup, with its name.
pub fn failed(call: &LookupCall, why: impl Into<String>) -> Error {
    Error::new(TemplateErrorKind::Lookup(call.name.clone()), why)
}

/// Runs a lookup for each term.
fn each(call: &LookupCall, one: impl Fn(&str) -> Result<Value>) -> Result<Vec<Value>> {
    call.terms
        .iter()
        .map(|term| {
            one(&str_of(term)).map_err(|e| {
                if matches!(e.kind(), TemplateErrorKind::Runtime) { failed(call, e.detail()) } else { e }
            })
        })
        .collect()
}

fn option<'a>(call: &'a LookupCall, name: &str) -> Option<&'a Value> {
    call.options.get(name).filter(|v| !v.is_null())
}

fn flag(call: &LookupCall, name: &str, otherwise: bool) -> bool {
    option(call, name).and_then(Value::to_bool_loose).unwrap_or(otherwise)
}

/// The content of a file, decrypted if it is a vault, and whether it was one.
fn bytes_of(scope: &TaskScope, path: &Path) -> Result<(Vec<u8>, bool)> {
    let bytes =
        std::fs::read(path).map_err(|e| Error::runtime(format!("{}: {}", path.display(), plain_io(&e))))?;
    if !bytes.starts_with(b"$ANSIBLE_VAULT") {
        return Ok((bytes, false));
    }
    let plain = quorate_playbook::secrets::open(&String::from_utf8_lossy(&bytes), &scope.shared.vault)
        .map_err(|e| Error::new(TemplateErrorKind::Vault, e.to_string()))?;
    Ok((plain.to_vec(), true))
}

/// The text of a file. Bytes that are not valid UTF-8 are kept when the text is written again.
fn read(scope: &TaskScope, path: &Path) -> Result<Str> {
    let (bytes, vaulted) = bytes_of(scope, path)?;
    let text = Str::from(raw::decode(&bytes));
    quorate_playbook::secrets::register_file(path, &text);
    Ok(if vaulted { text.secret() } else { text })
}

/// The text of a file in an encoding. With `strict`, invalid bytes are an error also in UTF-8.
fn read_as(scope: &TaskScope, path: &Path, encoding: &str, strict: bool) -> Result<Str> {
    let (bytes, vaulted) = bytes_of(scope, path)?;
    let place = path.display();
    let codec = Codec::named(encoding)?;
    let text = if codec.is_utf8() {
        let bytes = to_utf8(&bytes).map_err(|why| Error::runtime(format!("{place}: {why}")))?;
        if strict { codec.decode(&bytes) } else { codec.decode_keeping(&bytes) }.map_err(|error| {
            Error::runtime(format!(
                "{}; set its encoding, for example encoding='cp1252'",
                error.in_file(&place)
            ))
        })?
    } else {
        codec.decode(&bytes).map_err(|error| Error::runtime(error.in_file(&place)))?
    };
    let text = Str::from(text);
    Ok(if vaulted { text.secret() } else { text })
}

/// A part of a text as a value. It is marked as secret if the whole text is.
fn part_of(whole: &Str, part: &str) -> Value {
    let part = Str::new(part);
    Value::Str(if whole.is_secret() { part.secret() } else { part })
}

/// Fails if a term has an unknown option in the form `name=value`.
fn check_options(call: &LookupCall, parsed: &Dict, known: &[&str]) -> Result<()> {
    let unknown = parsed
        .keys()
        .filter_map(quorate_value::Key::as_str)
        .find(|key| *key != "_raw_params" && !known.contains(key));
    match unknown {
        Some(name) => Err(failed(call, format!("'{name}' is not a valid option."))),
        None => Ok(()),
    }
}

fn file(scope: &TaskScope, call: &LookupCall, term: &str) -> Result<Value> {
    let path = render::find_for_lookup(scope, "files", term).map_err(|_| {
        failed(
            call,
            format!("Unable to access the file '{term}': File not found. Use -vvvvv to see paths searched."),
        )
    })?;
    let text = read(scope, &path)?;
    let mut out = text.as_str();
    if flag(call, "rstrip", true) {
        out = out.trim_end();
    }
    if flag(call, "lstrip", false) {
        out = out.trim_start();
    }
    Ok(part_of(&text, out))
}

fn template(scope: &TaskScope, call: &LookupCall, caller: &dyn Caller, term: &str) -> Result<Value> {
    let path = render::find_for_lookup(scope, "templates", term)
        .map_err(|_| failed(call, format!("the template file '{term}' could not be found for the lookup")))?;
    let source = render::source(scope, &path)?;
    let mut style = scope.shared.engine.file_syntax();
    for (name, slot) in [
        ("variable_start_string", &mut style.variable_start),
        ("variable_end_string", &mut style.variable_end),
        ("comment_start_string", &mut style.comment_start),
        ("comment_end_string", &mut style.comment_end),
    ] {
        if let Some(text) = option(call, name) {
            *slot = str_of(text);
        }
    }
    style.trim_blocks = flag(call, "trim_blocks", style.trim_blocks);
    style.lstrip_blocks = flag(call, "lstrip_blocks", style.lstrip_blocks);
    let mut over = render::template_vars(scope, &path, &dict! { "src" => term });
    if let Some(Value::Dict(vars)) = option(call, "template_vars") {
        over.update(vars);
    }
    let stays_text = match scope.dialect() {
        Dialect::Current => false,
        Dialect::Text => !flag(call, "convert_data", true),
        Dialect::Native => true,
    };
    if stays_text {
        caller.render_text(&source, &style, &over)
    } else {
        caller.render_file(&source, &style, &over)
    }
}

fn fileglob(scope: &TaskScope, call: &LookupCall) -> Result<Vec<Value>> {
    let mut found = Vec::new();
    for term in &call.terms {
        let term = str_of(term);
        let pattern = Path::new(&term);
        let base = pattern.file_name().unwrap_or_default();
        let dirs: Vec<PathBuf> = match pattern.parent().filter(|dir| !dir.as_os_str().is_empty()) {
            Some(dir) => {
                render::find_for_lookup(scope, "files", &dir.display().to_string()).into_iter().collect()
            }
            None => {
                render::search_path(scope).iter().flat_map(|dir| [dir.join("files"), dir.clone()]).collect()
            }
        };
        for dir in dirs {
            let full = dir.join(base);
            let matches: Vec<String> = quorate_system::glob::glob(&full.display().to_string(), None)
                .into_iter()
                .filter(|path| path.is_file())
                .map(|path| std::path::absolute(&path).unwrap_or(path).display().to_string())
                .collect();
            if !matches.is_empty() {
                found.extend(matches.into_iter().map(Value::from));
                break;
            }
        }
    }
    Ok(found)
}

/// A list, or the items of a text separated by commas or semicolons.
fn words(value: &Value) -> Vec<String> {
    split(value, &[',', ';'])
}

/// Like `words`, but colons are separators, too.
fn folders(value: &Value) -> Vec<String> {
    split(value, &[',', ';', ':'])
}

fn split(value: &Value, separators: &[char]) -> Vec<String> {
    match value {
        Value::List(items) => items.iter().flat_map(|item| split(item, separators)).collect(),
        Value::Null => Vec::new(),
        other => {
            str_of(other).split(separators).map(|w| w.trim().to_owned()).filter(|w| !w.is_empty()).collect()
        }
    }
}

fn first_found(scope: &TaskScope, call: &LookupCall) -> Result<Vec<Value>> {
    let mut candidates: Vec<String> = Vec::new();
    let mut skip = flag(call, "skip", false);
    let mut add = |files: Vec<String>, paths: Vec<String>| {
        if paths.is_empty() {
            candidates.extend(files);
        } else {
            for path in &paths {
                candidates.extend(files.iter().map(|file| Path::new(path).join(file).display().to_string()));
            }
        }
    };
    if let Some(files) = option(call, "files") {
        add(words(files), option(call, "paths").map_or_default(folders));
    }
    let mut terms: Vec<Value> = Vec::new();
    for term in &call.terms {
        match term {
            Value::List(items) => terms.extend(items.iter().cloned()),
            other => terms.push(other.clone()),
        }
    }
    for term in &terms {
        match term {
            Value::Dict(entries) => {
                add(entries.get("files").map_or_default(words), entries.get("paths").map_or_default(folders));
                skip |= entries.get("skip").and_then(Value::to_bool_loose).unwrap_or(false);
            }
            Value::Null | Value::Bool(_) | Value::Int(_) | Value::Float(_) => {
                // the message of ansible-core also has the unmatched parenthesis
                let found = term.type_name();
                let why =
                    format!("Invalid term supplied. A string, dict or list is required, not '{found}').");
                return Err(failed(call, why));
            }
            other => add(words(other), option(call, "paths").map_or_default(folders)),
        }
    }
    let kind = match scope.step.as_ref().map(|step| step.module().to_owned()).as_deref() {
        Some("template") => "templates",
        Some("include_tasks" | "import_tasks") => "tasks",
        Some("include_vars") => "vars",
        _ => "files",
    };
    let find = |kind: &str| {
        let mut names = candidates.iter().filter(|name| !name.is_empty());
        names.find_map(|name| render::find_for_lookup(scope, kind, name).ok())
    };
    let loops = flag(call, "loops", false);
    let mut found = find(if loops { kind } else { "" });
    for (change, kind) in [(Change::FirstFoundInFiles, "files"), (Change::FirstFoundFolder, kind)] {
        if !loops
            && scope.is_concerned(change)
            && let other = find(kind)
            && other != found
            && scope.meets(change, scope.task_span())
        {
            found = other;
        }
    }
    if let Some(path) = found {
        let path = quorate_playbook::without_detours(std::path::absolute(&path).unwrap_or(path));
        return Ok(vec![Value::from(path.display().to_string())]);
    }
    if skip {
        return Ok(Vec::new());
    }
    Err(failed(call, "No file was found when using first_found."))
}

fn pipe(term: &str) -> Result<Value> {
    quorate_playbook::os::hold_if_ending();
    let output = std::process::Command::new("/bin/sh")
        .arg("-c")
        .arg(term)
        .output()
        .map_err(|e| Error::runtime(plain_io(&e)))?;
    if !output.status.success() {
        return Err(Error::runtime(format!(
            "lookup_plugin.pipe({term}) returned {}",
            output.status.code().unwrap_or(-1)
        )));
    }
    Ok(Value::from(Codec::UTF_8.decode(&output.stdout)?.trim_end()))
}

fn lines(call: &LookupCall) -> Result<Vec<Value>> {
    let mut all = Vec::new();
    for term in &call.terms {
        let term = str_of(term);
        let output = std::process::Command::new("/bin/sh")
            .arg("-c")
            .arg(&term)
            .output()
            .map_err(|e| failed(call, plain_io(&e)))?;
        if !output.status.success() {
            return Err(failed(
                call,
                format!("lookup_plugin.lines({term}) returned {}", output.status.code().unwrap_or(-1)),
            ));
        }
        let text = raw::decode(&output.stdout);
        all.extend(quorate_value::encoding::split_lines(&text, false).map(Value::from));
    }
    Ok(all)
}

fn inventory_hostnames(scope: &TaskScope, call: &LookupCall) -> Result<Vec<Value>> {
    let inventory = scope.shared.inventory();
    let selected = inventory.select_value(&Value::list(call.terms.clone()), None);
    Ok(selected.hosts.iter().map(|id| Value::from(inventory.host_name(*id).as_ref())).collect())
}

/// The value of an option in a term such as `key section=x`, or else the option of the call, or else the default.
fn word_or_option(call: &LookupCall, words: &Dict, name: &str, default: &str) -> String {
    words.get(name).or_else(|| option(call, name)).map_or_else(|| default.to_owned(), str_of)
}

/// `config`: the values of settings. `on_missing` decides what happens if a name is unknown.
fn configs(scope: &TaskScope, call: &LookupCall) -> Result<Vec<Value>> {
    let missing = option(call, "on_missing").map_or_else(|| "error".to_owned(), str_of);
    let plugin = match (option(call, "plugin_type"), option(call, "plugin_name")) {
        (None, None) => None,
        (Some(kind), Some(name)) => Some((str_of(kind), str_of(name))),
        _ => {
            let text = "Both plugin_type and plugin_name are required, cannot use one without the other.";
            return Err(failed(call, text));
        }
    };
    let origins = flag(call, "show_origin", false);
    let mut out = Vec::new();
    for term in &call.terms {
        let term = str_of(term);
        let found = match &plugin {
            None => config(scope, &term),
            Some((kind, name)) => plugin_config(scope, kind, name, &term),
        };
        let Some(value) = found else {
            match missing.as_str() {
                "skip" => {}
                "warn" => {
                    quorate_report::display::warning(&format!("Skipping, did not find setting {term}"));
                }
                _ => return Err(failed(call, format!("No config definition exists for '{term}'."))),
            }
            continue;
        };
        out.push(if origins {
            let origin = match scope.shared.settings.source(&term) {
                quorate_playbook::settings::SettingSource::Default => "default".to_owned(),
                quorate_playbook::settings::SettingSource::Env(name) => format!("env: {name}"),
                quorate_playbook::settings::SettingSource::File(path) => path.display().to_string(),
            };
            Value::list([value, Value::from(origin)])
        } else {
            value
        });
    }
    Ok(out)
}

/// Options of the Ansible plug-ins that Quorate replaces: the value of the corresponding setting, or a constant.
fn plugin_config(scope: &TaskScope, kind: &str, name: &str, term: &str) -> Option<Value> {
    let setting = |key: &str, otherwise: Value| match config(scope, key) {
        Some(value) if value.is_truthy() || matches!(value, Value::Bool(_)) => Some(value),
        _ => Some(otherwise),
    };
    let name = name.strip_prefix("ansible.builtin.").unwrap_or(name);
    match (kind, name, term) {
        ("become", "sudo" | "su" | "runas", "become_user") => {
            setting("DEFAULT_BECOME_USER", Value::from("root"))
        }
        ("become", "sudo" | "su", "become_exe") => setting("DEFAULT_BECOME_EXE", Value::from(name)),
        ("become", "sudo", "become_flags") => setting("DEFAULT_BECOME_FLAGS", Value::from("-H -S -n")),
        ("become", "su", "become_flags") => setting("DEFAULT_BECOME_FLAGS", Value::from("")),
        ("become", "sudo" | "su", "become_pass") | ("become", "sudo", "sudo_chdir") => Some(Value::Null),
        ("shell", "sh", "remote_tmp") => setting("DEFAULT_REMOTE_TMP", Value::from("~/.ansible/tmp")),
        ("shell", "sh", "system_tmpdirs") => {
            Some(Value::list([Value::from("/var/tmp"), Value::from("/tmp")]))
        }
        ("shell", "sh", "async_dir") => Some(Value::from("~/.ansible_async")),
        ("shell", "sh", "admin_users") => Some(Value::list([Value::from("root"), Value::from("toor")])),
        ("shell", "sh", "common_remote_group") => Some(Value::Null),
        ("shell", "sh", "world_readable_temp") => Some(Value::Bool(false)),
        ("connection", "ssh", term) => match term {
            "remote_user" => setting("DEFAULT_REMOTE_USER", Value::Null),
            "port" => setting("DEFAULT_REMOTE_PORT", Value::Null),
            "host_key_checking" => setting("HOST_KEY_CHECKING", Value::Bool(true)),
            "pipelining" => setting("ANSIBLE_PIPELINING", Value::Bool(false)),
            "ssh_args" => config(scope, "ANSIBLE_SSH_ARGS"),
            "ssh_common_args" => setting("SSH_COMMON_ARGS", Value::from("")),
            "ssh_extra_args" => setting("SSH_EXTRA_ARGS", Value::from("")),
            "sftp_extra_args" => setting("SFTP_EXTRA_ARGS", Value::from("")),
            "scp_extra_args" => setting("SCP_EXTRA_ARGS", Value::from("")),
            "ssh_executable" => setting("SSH_EXECUTABLE", Value::from("ssh")),
            "reconnection_retries" => config(scope, "SSH_RETRIES"),
            "control_path_dir" => setting("SSH_CONTROL_PATH_DIR", Value::from("~/.ansible/cp")),
            "timeout" => config(scope, "DEFAULT_TIMEOUT"),
            "private_key_file" => setting("DEFAULT_PRIVATE_KEY_FILE", Value::Null),
            // these options have no effect: files are sent over the connection to the helper
            "ssh_transfer_method" => Some(Value::from("smart")),
            "sftp_executable" => Some(Value::from("sftp")),
            "scp_executable" => Some(Value::from("scp")),
            "use_tty" | "sftp_batch_mode" => Some(Value::Bool(true)),
            "control_path" => Some(Value::Null),
            _ => None,
        },
        _ => None,
    }
}

fn config(scope: &TaskScope, term: &str) -> Option<Value> {
    scope.shared.settings.value(term)
}
