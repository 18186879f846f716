//! The output of `ansible-inventory`: `--list`, `--host`, `--graph`, as JSON, YAML and TOML.
//!
//! In: an [`Inventory`] and a [`ShowOptions`]. Out: the same text as from ansible-core, except for the differences that each
//! format lists. Checked in `tests/it/differential.rs` against recorded output.
//!
//! Not here: warnings, and the destination of the text.

mod toml;
mod yaml;

use crate::error::InventoryError;
use crate::model::{GroupId, HostId, Inventory};
use crate::pattern::Limit;
use crate::vars::{HashBehaviour, combine_into};
use quorate_value::{Dict, JsonStyle, Str, Value, dict, str_of};
use std::collections::HashSet;
use std::sync::Arc;

/// Variables that Ansible sets itself. They are not shown, even if an inventory sets them.
const INTERNAL: [&str; 33] = [
    "ansible_async_path",
    "ansible_collection_name",
    "ansible_config_file",
    "ansible_dependent_role_names",
    "ansible_diff_mode",
    "ansible_facts",
    "ansible_forks",
    "ansible_inventory_sources",
    "ansible_limit",
    "ansible_play_batch",
    "ansible_play_hosts",
    "ansible_play_hosts_all",
    "ansible_play_role_names",
    "ansible_playbook_python",
    "ansible_role_name",
    "ansible_role_names",
    "ansible_run_tags",
    "ansible_skip_tags",
    "ansible_verbosity",
    "ansible_version",
    "group_names",
    "groups",
    "hostvars",
    "inventory_dir",
    "inventory_file",
    "inventory_hostname",
    "inventory_hostname_short",
    "play_hosts",
    "playbook_dir",
    "role_name",
    "role_names",
    "role_path",
    "role_uuid",
];

/// The format of `--list` and `--host`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum ShowFormat {
    /// JSON, the default.
    #[default]
    Json,
    /// YAML (`--yaml`).
    Yaml,
    /// TOML (`--toml`).
    Toml,
}

/// How secrets (values from encrypted files) are shown. Inline `!vault` values always stay ciphertext.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum SecretDisplay {
    /// As `********`.
    #[default]
    Masked,
    /// As plain text, like Ansible, for programs that read the output.
    Plain,
}

/// Options of the output.
#[derive(Debug, Clone, Default)]
pub struct ShowOptions {
    /// The format.
    pub format: ShowFormat,
    /// `--export`: show variables at the group that defines them.
    pub export: bool,
    /// `--vars`: show variables in the graph.
    pub vars: bool,
    /// `--limit`: restrict the hosts in the list.
    pub limit: Option<Limit>,
    /// Extra variables (`-e`), which override all other variables of a host.
    pub extra_vars: Dict,
    /// How secrets are shown.
    pub secrets: SecretDisplay,
    /// Marks untrusted strings that look like templates, so that they are not rendered when the output is used as an
    /// inventory. Ansible does not do this.
    pub mark_unsafe: bool,
    /// If secrets are masked, also masks variables that are not encrypted, but have the name of a secret.
    pub mask: Option<fn(&Dict) -> Dict>,
}

/// Why an inventory cannot be shown.
#[derive(Debug, Clone, thiserror::Error)]
pub enum ShowError {
    /// A variable file cannot be read.
    #[error("{}", .0.located())]
    Inventory(#[from] Arc<InventoryError>),
    /// `--host` with a pattern that does not match exactly one host.
    #[error("You must pass a single valid host to --host parameter")]
    NotOneHost,
    /// `--graph` with a name that is not a group.
    #[error("Pattern must be valid group name when using --graph")]
    NotAGroup,
    /// A value that the format cannot express.
    #[error("`{name}` cannot be written as {format}: {problem}")]
    Unwritable {
        /// The variable.
        name: String,
        /// The format.
        format: &'static str,
        /// The reason.
        problem: String,
    },
}

impl Inventory {
    /// The output of `ansible-inventory --list`.
    pub fn show_list(&self, show: &ShowOptions) -> Result<String, ShowError> {
        let hosts = self.select_within("all", show.limit.as_ref()).hosts;
        let lister = Lister { inventory: self, show, available: hosts.iter().copied().collect() };
        match show.format {
            ShowFormat::Json => lister.json(&hosts),
            ShowFormat::Yaml => lister.yaml(),
            ShowFormat::Toml => lister.toml(),
        }
    }

    /// The output of `ansible-inventory --host`, for the only host that matches a pattern.
    pub fn show_host(&self, pattern: &str, show: &ShowOptions) -> Result<String, ShowError> {
        let &[host] = &self.select(pattern).hosts[..] else { return Err(ShowError::NotOneHost) };
        let lister = Lister { inventory: self, show, available: HashSet::new() };
        let vars = lister.host_vars(host)?;
        match show.format {
            ShowFormat::Json => Ok(json(&mark_for_host(&Value::dict(vars)))),
            ShowFormat::Yaml => yaml::write(&Value::dict(vars), show.mark_unsafe),
            ShowFormat::Toml => toml::write(&vars, show.mark_unsafe),
        }
    }

    /// The output of `ansible-inventory --graph`, starting at a group (`all` by default).
    pub fn show_graph(&self, group: Option<&str>, show: &ShowOptions) -> Result<String, ShowError> {
        let group = self.group_id(group.unwrap_or("all")).ok_or(ShowError::NotAGroup)?;
        let lister = Lister { inventory: self, show, available: HashSet::new() };
        let mut out = String::new();
        lister.graph(&mut out, group, 0)?;
        Ok(out)
    }
}

/// JSON with the layout of `ansible-inventory`.
fn json(value: &Value) -> String {
    JsonStyle { indent: Some(4), sort_keys: true, ascii: false, compact: false }.write(value) + "\n"
}

/// Replaces secrets by asterisks.
fn mask_secrets(value: &Value) -> Value {
    value.map_text(&|text| if text.is_secret() { Str::from("********") } else { text.clone() })
}

/// A date or time from YAML or TOML as Python's JSON writes it, with a `T`; `None` for other strings. Dates are strings
/// without a position.
fn json_date(text: &Str) -> Option<String> {
    if text.is_trusted() || text.span().is_known() {
        return None;
    }
    let digits: String = text.chars().map(|c| if c.is_ascii_digit() { '0' } else { c }).collect();
    let is_time = |text: &str| {
        text == "00:00:00"
            || (text.starts_with("00:00:00.")
                || text.starts_with("00:00:00+")
                || text.starts_with("00:00:00-"))
    };
    match digits.split_once(' ') {
        None => (digits == "0000-00-00" || is_time(&digits)).then(|| text.to_string()),
        Some((day, time)) => (day == "0000-00-00" && is_time(time)).then(|| text.replacen(' ', "T", 1)),
    }
}

/// Marks encrypted and untrusted strings as the profile `inventory_legacy` does in `--list`.
fn mark_for_list(value: &Value) -> Value {
    match value {
        Value::Str(text) if json_date(text).is_some() => json_date(text).map_or(Value::Null, Value::from),
        Value::Str(text) if !text.is_trusted() => Value::dict(dict! {"__ansible_unsafe" => text.clone()}),
        Value::Vault(text) => Value::dict(dict! {"__ansible_vault" => text.clone()}),
        Value::List(items) => items.iter().map(mark_for_list).collect(),
        Value::Dict(entries) => {
            Value::dict(entries.iter().map(|(key, value)| (key.clone(), mark_for_list(value))).collect())
        }
        other => other.clone(),
    }
}

/// Marks encrypted strings as `--host` does.
fn mark_for_host(value: &Value) -> Value {
    match value {
        Value::Str(text) => json_date(text).map_or_else(|| value.clone(), Value::from),
        Value::Vault(text) => Value::dict(dict! {"__ansible_vault" => text.clone()}),
        Value::List(items) => items.iter().map(mark_for_host).collect(),
        Value::Dict(entries) => {
            Value::dict(entries.iter().map(|(key, value)| (key.clone(), mark_for_host(value))).collect())
        }
        other => other.clone(),
    }
}

struct Lister<'a> {
    inventory: &'a Inventory,
    show: &'a ShowOptions,
    /// Hosts that match the limit.
    available: HashSet<HostId>,
}

impl Lister<'_> {
    fn host_vars(&self, host: HostId) -> Result<Dict, ShowError> {
        let mut vars = if self.show.export {
            self.inventory.own_host_vars(host)?
        } else {
            let mut vars = Dict::clone(&*self.inventory.host_vars(host)?);
            combine_into(&mut vars, &self.show.extra_vars, HashBehaviour::Replace);
            vars
        };
        self.hide_internal_and_secret(&mut vars);
        Ok(vars)
    }

    fn group_vars(&self, group: GroupId) -> Result<Dict, ShowError> {
        let mut vars = self.inventory.group_vars(group)?;
        let priority = self.inventory.group(group).priority();
        if priority != 1 {
            vars.insert("ansible_group_priority", priority);
        }
        self.hide_internal_and_secret(&mut vars);
        Ok(vars)
    }

    fn hide_internal_and_secret(&self, vars: &mut Dict) {
        if let (SecretDisplay::Masked, Some(mask)) = (self.show.secrets, self.show.mask) {
            *vars = mask(vars);
        }
        vars.retain(|key, value| {
            if self.show.secrets == SecretDisplay::Masked && value.holds_secret() {
                *value = mask_secrets(value);
            }
            !key.as_str().is_some_and(|name| INTERNAL.contains(&name))
        });
    }

    /// The hosts that are directly in a group and match the limit.
    fn hosts_in(&self, group: GroupId) -> impl Iterator<Item = HostId> {
        let hosts = (group != self.inventory.all()).then(|| self.inventory.group(group).own_hosts());
        hosts.into_iter().flatten().filter(|host| self.available.contains(host))
    }

    fn json(&self, hosts: &[HostId]) -> Result<String, ShowError> {
        let mut out = Dict::new();
        let mut waiting = vec![self.inventory.all()];
        let mut seen = HashSet::new();
        while let Some(id) = waiting.pop() {
            if !seen.insert(id) {
                continue;
            }
            let group = self.inventory.group(id);
            let mut entry = Dict::new();
            let hosts: Value =
                self.hosts_in(id).map(|host| self.inventory.host_name(host).as_ref()).collect();
            if hosts.is_truthy() {
                entry.insert("hosts", hosts);
            }
            let children: Value =
                group.children().map(|child| self.inventory.group(child).name().as_ref()).collect();
            if children.is_truthy() {
                entry.insert("children", children);
            }
            if self.show.export {
                let vars = self.group_vars(id)?;
                if !vars.is_empty() {
                    entry.insert("vars", mark_for_list(&Value::dict(vars)));
                }
            }
            if !entry.is_empty() {
                out.insert(group.name().clone(), entry);
            }
            waiting.extend(group.children());
        }
        let mut hostvars = Dict::new();
        for host in hosts {
            let vars = self.host_vars(*host)?;
            if !vars.is_empty() {
                hostvars.insert(self.inventory.host_name(*host).clone(), mark_for_list(&Value::dict(vars)));
            }
        }
        out.insert("_meta", dict! {"hostvars" => hostvars, "profile" => "inventory_legacy"});
        Ok(json(&Value::dict(out)))
    }

    fn graph(&self, out: &mut String, id: GroupId, depth: usize) -> Result<(), ShowError> {
        let group = self.inventory.group(id);
        line(out, depth, &format!("@{}:", group.name()));
        for child in group.children() {
            self.graph(out, child, depth + 1)?;
        }
        if id != self.inventory.all() {
            for host in group.own_hosts() {
                line(out, depth + 1, self.inventory.host_name(host));
                if self.show.vars {
                    self.graph_vars(out, &self.host_vars(host)?, depth + 2);
                }
            }
        }
        if self.show.vars {
            self.graph_vars(out, &self.group_vars(id)?, depth + 1);
        }
        Ok(())
    }

    fn graph_vars(&self, out: &mut String, vars: &Dict, depth: usize) {
        for (key, value) in &vars.sorted() {
            let value = match value {
                // Ansible decrypts the value here. The graph is for people, so it does not show secrets.
                Value::Vault(_) => "********".to_owned(),
                value => str_of(value),
            };
            line(out, depth, &format!("{{{} = {value}}}", key.json_text()));
        }
    }
}

fn line(out: &mut String, depth: usize, text: &str) {
    for _ in 0..depth {
        out.push_str("  |");
    }
    if depth > 0 {
        out.push_str("--");
    }
    out.push_str(text);
    out.push('\n');
}
