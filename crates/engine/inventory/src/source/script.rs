//! Executable inventories: called with `--list`, and with `--host NAME` if the output has no `_meta`.

use crate::error::{InventoryError, InventoryWarning};
use crate::model::{GroupId, HostId, Inventory};
use indexmap::IndexSet;
use quorate_value::{Dict, FileId, Span, Value, from_json_str};
use std::io::Read as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::Arc;

/// How ansible-core begins errors about the output of `--list`.
const DECODER: &str = "Unable to get JSON decoder for inventory script result";

/// Why a script gives no inventory, with the messages of ansible-core.
#[derive(Debug, thiserror::Error)]
enum ScriptError {
    #[error("Failed to execute inventory script command '{command}': {error}")]
    Start { command: String, error: std::io::Error },
    #[error("Inventory script returned non-zero exit code {0}.")]
    Exit(i32),
    #[error("Inventory script was killed by a signal.")]
    Killed,
    #[error("Inventory script result contained characters that cannot be interpreted as UTF-8.")]
    NotUtf8,
    #[error("{context}: Value could not be parsed as JSON: {problem}")]
    NotJson { context: String, problem: String },
    #[error("{context}: Value is '{found}' instead of 'dict'.")]
    NotMapping { context: String, found: &'static str },
    #[error("Inventory script result could not be parsed as JSON: `__ansible_vault` must be a string")]
    Vault,
    #[error("{DECODER}: {0}")]
    Meta(WrongType),
    #[error("{DECODER}: Unknown profile name '{0}'.")]
    UnknownProfile(String),
    #[error("{DECODER}: Non-inventory profile '{0}' is not allowed.")]
    OtherProfile(String),
    #[error(transparent)]
    WrongType(#[from] WrongType),
    #[error("Invalid data from file, expected dictionary and got:\n\n{0}")]
    HostVars(String),
    #[error("Invalid {kind} name supplied, expected a string but got '{found}' for {value}")]
    Name { kind: &'static str, found: &'static str, value: String },
}

/// An entry with a value of the wrong type, such as null.
#[derive(Debug, thiserror::Error)]
#[error("Value contains '{name}' which is '{found}' instead of '{wanted}'.")]
struct WrongType {
    name: String,
    found: &'static str,
    wanted: &'static str,
}

/// Whether the file can be executed.
pub(super) fn is_script(path: &Path) -> bool {
    path.metadata().is_ok_and(|data| data.is_file() && data.permissions().mode() & 0o111 != 0)
}

/// Whether a playbook names Quorate as the program that runs it, as `etcd.yml` beside the inventory of a project does.
pub fn is_for_quorate(path: &Path) -> bool {
    const FIRST_LINE: &[u8] = b"#!/usr/bin/env -S quorate play";
    let mut start = [0; FIRST_LINE.len()];
    path.is_file()
        && std::fs::File::open(path).and_then(|mut file| file.read_exact(&mut start)).is_ok()
        && start == FIRST_LINE
}

/// Runs the script, and adds the hosts and groups of its output.
pub(super) fn apply(inventory: &mut Inventory, path: &Path) -> Vec<InventoryError> {
    match add(inventory, path) {
        Ok(errors) => errors,
        Err(problem) => {
            vec![InventoryError::Script { path: path.to_path_buf(), problem: problem.to_string() }]
        }
    }
}

/// Adds the hosts and groups that a plug-in has found; they have the form of a script's output.
pub(super) fn apply_listed(inventory: &mut Inventory, path: &Path, groups: Dict) -> Vec<InventoryError> {
    let groups = groups.into_iter().map(|(key, value)| (key, decode(value))).collect();
    add_listed(inventory, path, groups).unwrap_or_else(|problem| {
        vec![InventoryError::External { span: Span::default(), problem: problem.to_string() }]
    })
}

/// Runs the script, and returns its standard output.
fn run(inventory: &mut Inventory, path: &Path, arguments: &[&str]) -> Result<String, ScriptError> {
    let output = Command::new(path).args(arguments).stdin(Stdio::null()).output().map_err(|error| {
        let command: Vec<String> = std::iter::once(path.to_string_lossy().into_owned())
            .chain(arguments.iter().map(|a| (*a).to_owned()))
            .collect();
        ScriptError::Start { command: command.join(" "), error }
    })?;
    let stderr = String::from_utf8_lossy(&output.stderr);
    if !stderr.trim().is_empty() {
        let text = stderr.trim_end().to_owned();
        inventory.warnings.push(InventoryWarning::ScriptStderr { path: path.to_path_buf(), text });
    }
    match output.status.code() {
        Some(0) => {}
        Some(code) => return Err(ScriptError::Exit(code)),
        None => return Err(ScriptError::Killed),
    }
    String::from_utf8(output.stdout).map_err(|_| ScriptError::NotUtf8)
}

fn mismatch(name: &str, value: &Value, wanted: &'static str) -> WrongType {
    WrongType { name: name.to_owned(), found: value.type_name(), wanted }
}

/// Decodes the output of a script. Users control scripts as they control files, so strings in the output may be
/// templates, unless the script marks them as unsafe.
pub(crate) fn decode(value: Value) -> Value {
    match value {
        Value::Str(text) => Value::Str(text.trusted()),
        Value::List(items) => Arc::unwrap_or_clone(items).into_iter().map(decode).collect(),
        Value::Dict(entries) => match (entries.get("__ansible_unsafe"), entries.get("__ansible_vault")) {
            (Some(Value::Str(text)), _) => Value::Str(text.clone().untrusted()),
            (_, Some(Value::Str(text))) => Value::Vault(text.clone()),
            _ => Value::dict(
                Arc::unwrap_or_clone(entries)
                    .into_iter()
                    .map(|(key, value)| (key, decode(value)))
                    .collect::<Dict>(),
            ),
        },
        other => other,
    }
}

/// Whether a value is marked as encrypted, but is not a string.
fn has_invalid_vault(value: &Value) -> bool {
    match value {
        Value::List(items) => items.iter().any(has_invalid_vault),
        Value::Dict(entries) => match entries.get("__ansible_vault") {
            Some(Value::Str(_)) => false,
            Some(_) => true,
            None => entries.iter().any(|(_, value)| has_invalid_vault(value)),
        },
        _ => false,
    }
}

fn json(text: &str, context: &str) -> Result<Dict, ScriptError> {
    let value = from_json_str(text)
        .map_err(|error| ScriptError::NotJson { context: context.to_owned(), problem: error.to_string() })?;
    if has_invalid_vault(&value) {
        return Err(ScriptError::Vault);
    }
    match decode(value) {
        Value::Dict(entries) => Ok(Arc::unwrap_or_clone(entries)),
        other => Err(ScriptError::NotMapping { context: context.to_owned(), found: other.type_name() }),
    }
}

/// The host variables of `_meta`, if the script returned them.
fn hostvars(meta: Option<Value>) -> Result<Option<Arc<Dict>>, ScriptError> {
    let meta = match meta {
        None => return Ok(None),
        Some(Value::Dict(meta)) => meta,
        Some(other) => return Err(ScriptError::Meta(mismatch("_meta", &other, "dict"))),
    };
    match meta.get("profile") {
        None => {}
        Some(Value::Str(profile)) if profile.as_str() == "inventory_legacy" => {}
        Some(Value::Str(profile)) if profile.starts_with("inventory_") => {
            return Err(ScriptError::UnknownProfile(profile.as_str().to_owned()));
        }
        Some(Value::Str(profile)) => {
            return Err(ScriptError::OtherProfile(profile.as_str().to_owned()));
        }
        Some(other) => return Err(ScriptError::Meta(mismatch("_meta.profile", other, "str"))),
    }
    match meta.get("hostvars") {
        None => Ok(None),
        Some(Value::Dict(hostvars)) => Ok(Some(hostvars.clone())),
        Some(other) => Err(mismatch("_meta.hostvars", other, "dict").into()),
    }
}

fn add(inventory: &mut Inventory, path: &Path) -> Result<Vec<InventoryError>, ScriptError> {
    let text = run(inventory, path, &["--list"])?;
    add_listed(inventory, path, json(&text, DECODER)?)
}

fn add_listed(
    inventory: &mut Inventory,
    path: &Path,
    mut groups: Dict,
) -> Result<Vec<InventoryError>, ScriptError> {
    let span = Span::new(FileId::register(path, Arc::from("")), 0, 0);
    let hostvars = hostvars(groups.remove("_meta"))?;
    let mut errors = Vec::new();
    let mut named = IndexSet::new();
    for (name, body) in &groups {
        let Some(name) = name.as_str() else { continue };
        match inventory.declare_group(name, span) {
            Ok(group) => {
                let mut script = Script { inventory, path, span, errors: &mut errors, named: &mut named };
                script.group(group, name, body)?;
            }
            Err(error) => errors.push(error),
        }
    }
    let Some(hostvars) = hostvars else {
        inventory.warnings.push(InventoryWarning::ScriptShape {
            path: path.to_path_buf(),
            problem: "Inventory scripts should always provide 'meta.hostvars'. Host variables will be collected by \
                      running the inventory script with the '--host' option for each host."
                .into(),
        });
        for host in named {
            let name = inventory.host_name(host).clone();
            let text = run(inventory, path, &["--host", &name])?;
            if text.trim().is_empty() {
                continue;
            }
            let vars = json(
                &text,
                &format!("Inventory script result for host '{name}' could not be parsed as JSON"),
            )?;
            set_all(inventory, host, &vars, span, &mut errors);
        }
        return Ok(errors);
    };
    for host in named {
        let name = inventory.host_name(host).clone();
        match hostvars.get(&name) {
            Some(Value::Dict(vars)) => set_all(inventory, host, vars, span, &mut errors),
            None => {}
            Some(other) => return Err(ScriptError::HostVars(quorate_value::str_of(other))),
        }
    }
    Ok(errors)
}

fn set_all(
    inventory: &mut Inventory,
    host: HostId,
    vars: &Dict,
    span: Span,
    errors: &mut Vec<InventoryError>,
) {
    for (key, value) in vars {
        errors.extend(inventory.set_host_var(host, key.clone(), value.clone(), span).err());
    }
}

struct Script<'a> {
    inventory: &'a mut Inventory,
    path: &'a Path,
    span: Span,
    errors: &'a mut Vec<InventoryError>,
    /// The hosts in the output, without duplicates.
    named: &'a mut IndexSet<HostId>,
}

impl Script<'_> {
    fn warn(&mut self, problem: String) {
        self.inventory
            .warnings
            .push(InventoryWarning::ScriptShape { path: self.path.to_path_buf(), problem });
    }

    fn host(&mut self, name: &str, group: GroupId) -> HostId {
        let host = self.inventory.declare_host(name, group, None, self.span);
        self.named.insert(host);
        host
    }

    fn group(&mut self, group: GroupId, name: &str, body: &Value) -> Result<(), ScriptError> {
        let body = match body {
            Value::Dict(body) if ["hosts", "vars", "children"].iter().any(|key| body.contains_key(key)) => {
                body.clone()
            }
            Value::Dict(vars) => {
                self.warn(format!(
                    "Treating malformed group '{name}' as the sole host of that group. Variables provided in this \
                     manner cannot be templated."
                ));
                let host = self.host(name, group);
                set_all(self.inventory, host, &untrusted(vars), self.span, self.errors);
                return Ok(());
            }
            other => {
                self.warn(format!("Group '{name}' was converted to 'dict' from '{}'.", other.type_name()));
                let mut body = Dict::new();
                body.insert("hosts", other.clone());
                Arc::new(body)
            }
        };
        for host in names(&body, name, "hosts")? {
            self.host(host, group);
        }
        match body.get("vars") {
            None => {}
            Some(Value::Dict(vars)) => {
                for (key, value) in vars.iter() {
                    let result = self.inventory.set_group_var(group, key.clone(), value.clone(), self.span);
                    self.errors.extend(result.err());
                }
            }
            Some(other) => return Err(mismatch(&format!("{name}.vars"), other, "dict").into()),
        }
        for child in names(&body, name, "children")? {
            let result = self
                .inventory
                .declare_group(child, self.span)
                .and_then(|child| self.inventory.add_child(group, child, self.span));
            self.errors.extend(result.err());
        }
        Ok(())
    }
}

fn untrusted(vars: &Dict) -> Dict {
    vars.iter().map(|(key, value)| (key.clone(), value.untrusted())).collect()
}

/// The names in a list of a group.
fn names<'a>(body: &'a Dict, group: &str, key: &str) -> Result<Vec<&'a str>, ScriptError> {
    let items = match body.get(key) {
        None => return Ok(Vec::new()),
        Some(Value::List(items)) => items,
        Some(other) => return Err(mismatch(&format!("{group}.{key}"), other, "list").into()),
    };
    let kind = if key == "hosts" { "host" } else { "group" };
    items
        .iter()
        .map(|item| {
            item.as_str().ok_or_else(|| ScriptError::Name {
                kind,
                found: item.type_name(),
                value: quorate_value::str_of(item),
            })
        })
        .collect()
}
