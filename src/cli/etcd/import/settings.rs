//! The variables that make a new or taken-over member behave like one that was found, beyond its names and addresses.
//!
//! **Invariant:** each setting of the member has a variable, follows from the inventory, or is named as left out.

use super::found::{SETTINGS, quoted};
use quorate_doctor::setup::{Setup, is_loopback, urls};
use quorate_etcd::Endpoint;
use quorate_operations::actions::settings::mistakes;
use quorate_settings::releases::{KEYS, Kind, in_file, known};
use quorate_value::{Dict, Value, dict, from_json_str, to_json};
use std::net::IpAddr;

/// The variables whose text is YAML already, each with its empty value.
pub(super) const COLLECTIONS: [(&str, &str); 5] = [
    ("etcd_extra_config", "{}"),
    ("etcd_cipher_suites", "[]"),
    ("etcd_log_outputs", "[]"),
    ("etcd_listen", "[]"),
    ("etcd_peer_listen", "[]"),
];

/// What the role derives from the hosts and their certificates, or always sets. Each may have the prefix `peer-`.
const OF_ROLE: [&str; 16] = [
    "name",
    "config-file",
    "advertise-client-urls",
    "initial-advertise-peer-urls",
    "initial-cluster",
    "initial-cluster-state",
    "cert-file",
    "key-file",
    "client-cert-file",
    "client-key-file",
    "trusted-ca-file",
    "client-cert-auth",
    "auto-tls",
    "enable-grpc-gateway",
    "pre-vote",
    "logger",
];

/// Keys in the sections of a configuration file, for which no flag has the same name.
const IN_SECTIONS: [&str; 4] =
    ["allowed-cn", "allowed-hostname", "skip-client-san-verification", "socket-options"];

#[derive(Debug, Default)]
pub(super) struct Imported {
    pub(super) vars: Vec<(&'static str, String)>,
    /// The names of the settings that no variable can express. Their values may be secret.
    pub(super) left_out: Vec<String>,
}

/// `addresses` are those that the inventory has for this host.
pub(super) fn of(setup: &Setup, addresses: [&str; 2]) -> Imported {
    let file = setup.configuration.as_ref().map_or("", |file| &file.text);
    let mut imported = Imported::default();
    let mut extra = Dict::new();

    for (name, text) in setup.all_current() {
        let has_variable = SETTINGS.iter().any(|(_, flag, ..)| flag == name);
        if text.is_empty()
            || has_variable
            || OF_ROLE.contains(&name.trim_start_matches("peer-"))
            || is_check_of_role(file, name)
        {
            continue;
        }
        match name.as_str() {
            "log-outputs" if text == "default" => {}
            "log-outputs" => imported.vars.push(("etcd_log_outputs", list(text.split(',')))),
            "cipher-suites" => imported.vars.push(("etcd_cipher_suites", list(text.split(',')))),
            "listen-client-urls" => imported.add_listeners("etcd_listen", name, text, addresses[0]),
            "listen-peer-urls" => imported.add_listeners("etcd_peer_listen", name, text, addresses[1]),
            _ => match as_extra(name, text) {
                Some(entry) => extra.update(&entry),
                None if text == "false" => {}
                None => imported.left_out.push(name.clone()),
            },
        }
    }

    let is_in_file = |key: &&str| file.lines().any(|line| line.trim_start().starts_with(key));
    imported.left_out.extend(IN_SECTIONS.into_iter().filter(is_in_file).map(str::to_owned));
    if !extra.is_empty() {
        imported.vars.push(("etcd_extra_config", flow(&Value::dict(extra))));
    }
    imported
}

impl Imported {
    /// The role listens at the member's address and at loopback. Any other address is one that a new host does not have.
    fn add_listeners(&mut self, variable: &'static str, name: &str, text: &str, own: &str) {
        let all = urls(Some(text));
        let is_usual = |url: &Endpoint| is_loopback(url) || url.address().host == own;
        if let Some(any) = all.iter().find(|url| is_any(url)) {
            self.vars.push((variable, list([any.address().host.as_str()].into_iter())));
        } else if own.parse::<IpAddr>().is_ok() && !all.iter().all(is_usual) {
            self.left_out.push(format!("other addresses in {name}"));
        }
    }
}

fn is_any(url: &Endpoint) -> bool {
    url.address().host.parse().is_ok_and(|address: IpAddr| address.is_unspecified())
}

/// Whether the role has written this check for corruption by itself. It renames these for each release.
fn is_check_of_role(file: &str, name: &str) -> bool {
    let section = file.lines().skip_while(|line| !line.starts_with("# Corruption checks: a member"));
    section.take_while(|line| !line.is_empty()).any(|line| line.split(':').next() == Some(name))
}

/// A setting as an entry of `etcd_extra_config`, if that may have it, and if it suits other hosts.
fn as_extra(name: &str, text: &str) -> Option<Dict> {
    let &(key, kind, ..) = known(name).filter(|row| KEYS.contains(row))?;
    if name.ends_with("-urls") && !urls(Some(text)).iter().all(|url| is_any(url) || is_loopback(url)) {
        return None;
    }

    let value = match kind {
        Kind::Bool => Value::Bool(quorate_settings::is_true(text)),
        _ => from_json_str(&in_file(name, text)).ok()?,
    };
    let entry = dict! {key => value};
    mistakes(&entry, None).is_empty().then_some(entry)
}

fn list<'a>(items: impl Iterator<Item = &'a str>) -> String {
    flow(&items.map(|item| Value::from(item.trim())).collect())
}

/// A value in one line of YAML. Its keys are from the table of settings, and its texts from a host.
fn flow(value: &Value) -> String {
    match value {
        Value::Str(text) => quoted(text),
        Value::List(items) => format!("[{}]", items.iter().map(flow).collect::<Vec<_>>().join(", ")),
        Value::Dict(entries) => {
            let entries: Vec<String> =
                entries.iter().map(|(key, value)| format!("{}: {}", key.json_text(), flow(value))).collect();
            format!("{{ {} }}", entries.join(", "))
        }
        other => to_json(other),
    }
}
