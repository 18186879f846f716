//! Converts the etcd processes that were found on hosts to an inventory.
//!
//! In: the output of the script `FIND_ETCD`. Out: the settings of each member, and the text of an inventory.

use crate::cli::error::CommandError;
use base64::Engine as _;
use quorate_value::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use zeroize::Zeroizing;

/// A CA certificate, and the certificate and key of a client.
pub(super) struct ClientKeys {
    pub(super) ca: Vec<u8>,
    pub(super) cert: Vec<u8>,
    pub(super) key: Zeroizing<Vec<u8>>,
}

/// An etcd process on a host.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct EtcdProcess {
    pub(super) pid: u32,
    /// Settings of etcd by flag name, from its flags, environment or configuration file.
    settings: BTreeMap<String, String>,
    /// Options of `etcdctl` on this host.
    ctl: BTreeMap<String, String>,
    /// The name of its systemd unit without `.service`; `None` in a container.
    unit: Option<String>,
    /// Its container, if it is known.
    container: Option<Container>,
    /// Whether the roles of Quorate set it up.
    set_up_by_quorate: bool,
    /// Whether its host has the static pod of a Kubernetes API server.
    has_api_server: bool,
}

/// A container, or the pod of a manifest.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Container {
    /// `podman`, `docker` or `staticpod`.
    runtime: String,
    name: String,
    image: String,
    /// Directories of the host, and their mount points in the container.
    mounts: Vec<(String, String)>,
}

impl Container {
    /// `RUNTIME NAME [IMAGE [SOURCE:DESTINATION…]]`.
    fn read(line: &str) -> Option<Self> {
        let mut words = line.split_whitespace().map(str::to_owned);
        Some(Container {
            runtime: words.next()?,
            name: words.next()?,
            image: words.next().unwrap_or_default(),
            mounts: words
                .filter_map(|pair| {
                    let (source, at) = pair.split_once(':')?;
                    Some((source.to_owned(), at.trim_end_matches('/').to_owned()))
                })
                .collect(),
        })
    }

    /// The path on the host of a path in the container.
    fn on_host(&self, path: &str) -> String {
        let path = path.trim_end_matches('/');
        let below_mount =
            |at: &str| path.strip_prefix(at).filter(|rest| rest.is_empty() || rest.starts_with('/'));
        let mounts = self.mounts.iter().filter_map(|(source, at)| Some((at.len(), source, below_mount(at)?)));
        mounts
            .max_by_key(|(length, ..)| *length)
            .map_or_else(|| path.to_owned(), |(_, source, rest)| format!("{source}{rest}"))
    }
}

/// Why a host has no member that can be imported.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum ProcessError {
    #[error("etcd is not running on this host")]
    Nothing,
    #[error("{0} etcd processes are running on this host, and only one is supported")]
    Several(usize),
    #[error("the configuration file of etcd is not valid YAML: {0}")]
    Yaml(String),
    #[error("the configuration file of etcd is not a mapping")]
    Shape,
    #[error("etcd was started with the configuration file {0}, which cannot be read now: put it back")]
    Unreadable(String),
    #[error("{0} manages its etcd itself, and Quorate does not support that: use `{tool} etcd-snapshot`", tool = .0.to_lowercase())]
    Embedded(String),
}

impl EtcdProcess {
    /// Parses the output of the script.
    pub(super) fn read(text: &str) -> Result<EtcdProcess, ProcessError> {
        let mut process = EtcdProcess::default();
        let (mut flags, mut env, mut conf) = (Vec::new(), BTreeMap::new(), None::<String>);
        let (mut file, mut cwd, mut distribution) = (None, "/", None);
        let (mut processes, mut configured, mut manifest) = (0, false, String::new());
        for line in text.lines().map(|line| line.trim_end_matches('\r')) {
            let (word, rest) = line.split_once(' ').unwrap_or((line, ""));
            match word {
                "process" => {
                    processes += 1;
                    process.pid = rest.parse().unwrap_or_default();
                }
                "arg" => flags.push(rest.to_owned()),
                "env" => {
                    if let Some((name, value)) = rest.split_once('=') {
                        env.insert(name.to_owned(), value.to_owned());
                    }
                }
                "file" => file = Some(rest),
                "conf" => conf.get_or_insert_default().push_str(rest),
                "manifest" => manifest.push_str(rest),
                "cwd" => cwd = rest,
                "distribution" => distribution = Some(rest),
                "apiserver" => process.has_api_server = true,
                "cgroup" => {
                    let unit = rest.rsplit('/').next().and_then(|last| last.strip_suffix(".service"));
                    if let Some(unit) = unit.filter(|_| !rest.contains("kubepods")) {
                        process.unit = Some(unit.to_owned());
                    }
                }
                "ctl" => {
                    if let Some((name, value)) = rest.split_once('=') {
                        process.ctl.insert(name.to_owned(), value.to_owned());
                    }
                }
                "container" => process.container = process.container.take().or_else(|| Container::read(rest)),
                "ours" => process.set_up_by_quorate = true,
                "configured" => configured = true,
                _ => {}
            }
        }
        // k3s has etcd in its own process. Both may also use a separate etcd on the same host.
        let is_embedded = processes == 0 || file.is_some_and(|file| file.ends_with("/server/db/etcd/config"));
        if let Some(name) = distribution.filter(|_| is_embedded) {
            return Err(ProcessError::Embedded(name.to_owned()));
        }
        match processes {
            0 => return Err(ProcessError::Nothing),
            1 => {}
            n => return Err(ProcessError::Several(n)),
        }
        if let Some((pod, text)) =
            process.container.as_mut().filter(|it| it.runtime == "staticpod").zip(decode(&manifest))
        {
            pod.mounts =
                quorate_agent::modules::etcd_service::manifest::mounts(&String::from_utf8_lossy(&text));
        }
        let in_container =
            process.container.as_ref().is_some_and(|container| container.runtime != "staticpod");
        process.set_up_by_quorate |=
            in_container && configured && flags.iter().any(|flag| flag == "/etc/etcd/etcd.conf");
        for (name, value) in &env {
            if name.starts_with("ETCDCTL_") {
                process.ctl.insert(name.clone(), value.clone());
            } else if let Some(name) = name.strip_prefix("ETCD_") {
                process.settings.insert(name.to_lowercase().replace('_', "-"), value.clone());
            }
        }
        // with a configuration file, etcd ignores flags and environment variables
        match (file, conf) {
            (_, Some(conf)) => {
                process.settings = super::config::settings(&decode(&conf).unwrap_or_default())?;
            }
            (Some(file), None) => return Err(ProcessError::Unreadable(file.to_owned())),
            (None, None) => process.flags(&flags),
        }
        process.resolve_paths(cwd);
        Ok(process)
    }

    /// Makes the paths in the settings absolute, and adds the default of the data directory.
    fn resolve_paths(&mut self, cwd: &str) {
        if self.get("data-dir").is_none() {
            self.settings
                .insert("data-dir".into(), format!("{}.etcd", self.get("name").unwrap_or("default")));
        }
        for name in ["data-dir", "trusted-ca-file", "cert-file", "key-file"] {
            if let Some(path) = self.settings.get_mut(name).filter(|path| !path.is_empty()) {
                *path = Path::new(cwd).join(&*path).components().collect::<PathBuf>().display().to_string();
            }
        }
    }

    fn flags(&mut self, flags: &[String]) {
        let mut flags = flags.iter().skip(1).peekable();
        while let Some(flag) = flags.next() {
            let Some(flag) = flag.strip_prefix('-') else { continue };
            let flag = flag.trim_start_matches('-');
            let (name, value) = if let Some((name, value)) = flag.split_once('=') {
                (name, value.to_owned())
            } else {
                let value = flags.next_if(|next| !next.starts_with('-')).cloned();
                (flag, value.unwrap_or_else(|| "true".into()))
            };
            self.settings.insert(name.to_owned(), value);
        }
    }

    fn get(&self, name: &str) -> Option<&str> {
        self.settings.get(name).map(String::as_str).filter(|value| !value.is_empty())
    }

    /// What runs it, and the name of its unit, container or manifest.
    pub(super) fn definition(&self) -> Option<(&str, &str)> {
        let container = self.container.as_ref().map(|it| (it.runtime.as_str(), it.name.as_str()));
        container.or(self.unit.as_deref().map(|unit| ("systemd", unit)))
    }

    /// The URL for clients, with HTTPS if there is one.
    pub(super) fn client_url(&self) -> String {
        let urls = self.get("advertise-client-urls").unwrap_or("http://localhost:2379");
        let mut urls = urls.split(',').map(str::trim);
        let first = urls.clone().next().unwrap_or_default().to_owned();
        urls.find(|url| url.starts_with("https://")).map_or(first, str::to_owned)
    }

    /// The paths of client certificates on the host (CA certificate, certificate and key), the most likely ones first.
    pub(super) fn client_files(&self) -> Vec<(String, String, String)> {
        let ctl = |new: &str, old: &str| self.ctl.get(new).or_else(|| self.ctl.get(old)).cloned();
        let mut client_files = Vec::new();
        if let (Some(ca), Some(cert), Some(key)) = (
            ctl("ETCDCTL_CACERT", "ETCDCTL_CA_FILE"),
            ctl("ETCDCTL_CERT", "ETCDCTL_CERT_FILE"),
            ctl("ETCDCTL_KEY", "ETCDCTL_KEY_FILE"),
        ) {
            client_files.push((ca, cert, key));
        }
        if let (Some(ca), Some(cert), Some(key)) =
            (self.get("trusted-ca-file"), self.get("cert-file"), self.get("key-file"))
        {
            // kubeadm and similar tools keep a client certificate in the same directory
            if let Some((dir, _)) = ca.rsplit_once('/') {
                let beside = |end: &str| format!("{dir}/healthcheck-client.{end}");
                client_files.push((ca.to_owned(), cert.to_owned(), key.to_owned()));
                client_files.push((ca.to_owned(), beside("crt"), beside("key")));
            }
        }
        client_files
    }
}

/// A member in the cluster's member list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct FoundMember {
    pub(super) name: String,
    /// The host of its peer URL.
    pub(super) address: String,
    peer: String,
    peer_port: String,
    pub(super) client_port: String,
    learner: bool,
}

impl FoundMember {
    pub(super) fn new(name: &str, peers: &[String], clients: &[String], learner: bool) -> Self {
        let (address, peer_port) = peers.first().map(|url| host_and_port(url)).unwrap_or_default();
        let secure = clients.iter().find(|url| url.starts_with("https://")).or_else(|| clients.first());
        let client_port = secure.map(|url| host_and_port(url).1).unwrap_or_default();
        FoundMember {
            name: name.to_owned(),
            address,
            peer: peers.first().cloned().unwrap_or_default(),
            peer_port,
            client_port,
            learner,
        }
    }

    /// Whether an etcd process on `host` is this member.
    pub(super) fn is(&self, host: &str, process: &EtcdProcess) -> bool {
        let advertised = process.get("initial-advertise-peer-urls").unwrap_or_default();
        advertised.split(',').any(|url| url.trim() == self.peer)
            || (advertised.is_empty() && host == self.address)
    }
}

/// The host (without brackets) and the port of a URL.
fn host_and_port(url: &str) -> (String, String) {
    let rest = url.split("://").nth(1).unwrap_or(url).trim_end_matches('/');
    match rest.rsplit_once(':') {
        Some((host, port)) if !port.ends_with(']') => {
            (host.trim_matches(['[', ']']).to_owned(), port.to_owned())
        }
        _ => (rest.trim_matches(['[', ']']).to_owned(), String::new()),
    }
}

/// Decodes a line of base64.
pub(super) fn decode(line: &str) -> Option<Vec<u8>> {
    base64::engine::general_purpose::STANDARD.decode(line.trim()).ok().filter(|bytes| !bytes.is_empty())
}

/// A host in the inventory.
#[derive(Debug, PartialEq, Eq)]
struct Row {
    host: String,
    seq: u64,
    name: String,
    /// Variables of this host, in order.
    vars: Vec<(&'static str, String)>,
    /// Why the host was not checked.
    not_checked: Option<String>,
    location: String,
    has_api_server: bool,
}

/// The cluster as the inventory will describe it.
#[derive(Debug, Default)]
pub(super) struct FoundCluster {
    /// Hosts with a Patroni that uses the cluster.
    pub(super) patronis: Vec<String>,
    pub(super) user: Option<String>,
    /// Whether another tool than Quorate set it up.
    pub(super) adopted: bool,
    cluster: String,
    rows: Vec<Row>,
    /// Variables that all hosts share.
    shared: Vec<(&'static str, String)>,
}

/// Settings: the variable, etcd's flag, the default of the variable, and the default of etcd.
const SETTINGS: [(&str, &str, &str, &str); 9] = [
    ("etcd_data", "data-dir", "/data/etcd", ""),
    ("etcd_metrics", "listen-metrics-urls", "http://127.0.0.1:2381", ""),
    ("etcd_heartbeat_interval", "heartbeat-interval", "100", "100"),
    ("etcd_election_timeout", "election-timeout", "1000", "1000"),
    ("etcd_quota", "quota-backend-bytes", "2147483648", "2147483648"),
    ("etcd_compaction", "auto-compaction-retention", "24h", "0"),
    ("etcd_compaction_mode", "auto-compaction-mode", "periodic", "periodic"),
    ("etcd_log_level", "log-level", "info", "info"),
    ("etcd_token", "initial-cluster-token", "", ""),
];

impl FoundCluster {
    /// Combines the member list with the processes on the hosts.
    pub(super) fn new(
        named: Option<&str>,
        members: &[FoundMember],
        processes: &BTreeMap<String, EtcdProcess>,
        failures: &BTreeMap<String, String>,
    ) -> Result<FoundCluster, CommandError> {
        let numbered: Option<Vec<(&str, u64)>> = members
            .iter()
            .map(|member| {
                let (prefix, number) = member.name.rsplit_once('-')?;
                Some((prefix, number.parse().ok()?))
            })
            .collect();
        let numbered = numbered.filter(|names| {
            let prefixes: BTreeSet<&str> = names.iter().map(|(prefix, _)| *prefix).collect();
            let numbers: BTreeSet<u64> = names.iter().map(|(_, number)| *number).collect();
            prefixes.len() == 1
                && numbers.len() == names.len()
                && names.iter().all(|(prefix, _)| is_name(prefix))
        });
        let token =
            processes.values().find_map(|process| process.get("initial-cluster-token")).unwrap_or_default();
        let cluster = match (named, &numbered) {
            (Some(name), _) if is_name(name) => name.to_owned(),
            (Some(name), _) => {
                return Err(CommandError::start(format!(
                    "invalid cluster name `{name}`: use only letters, digits, `_`, `.` and `-`, and begin with a \
                     letter or a digit"
                )));
            }
            (None, Some(names)) => names.first().map(|(prefix, _)| (*prefix).to_owned()).unwrap_or_default(),
            (None, None) if is_name(token) && token.len() <= 32 => token.to_owned(),
            (None, None) => "etcd".into(),
        };
        if let Some(member) = members.iter().find(|it| !it.address.is_empty() && !is_address(&it.address)) {
            return Err(CommandError::start(format!(
                "the member list has an invalid address: `{}`",
                member.address
            )));
        }
        let mut order: Vec<&FoundMember> = members.iter().collect();
        order.sort_by_key(|member| {
            let numbers: Vec<u32> = member.address.split('.').filter_map(|part| part.parse().ok()).collect();
            (numbers, member.address.clone())
        });
        let mut rows = Vec::new();
        let mut adopted = false;
        for (at, member) in order.iter().enumerate() {
            let seen = processes.iter().find(|(host, process)| member.is(host, process));
            let host = seen.map_or_else(|| member.address.clone(), |(host, _)| host.clone());
            let seq = match (&numbered, member.name.rsplit_once('-')) {
                (Some(_), Some((_, number))) => number.parse().unwrap_or(at as u64 + 1),
                _ => at as u64 + 1,
            };
            let mut vars: Vec<(&'static str, String)> = Vec::new();
            if host != member.address {
                vars.push(("etcd_address", member.address.clone()));
            }
            // a log has no URLs for clients
            let client_port = match seen.filter(|_| member.client_port.is_empty()) {
                Some((_, process)) => host_and_port(&process.client_url()).1,
                None => member.client_port.clone(),
            };
            for (variable, port, default) in
                [("etcd_port", &client_port, "2379"), ("etcd_peer_port", &member.peer_port, "2380")]
            {
                if !port.is_empty() && port != default {
                    vars.push((variable, port.clone()));
                }
            }
            if member.learner {
                vars.push(("etcd_learner", "true".into()));
            }
            let mut location = String::new();
            if let Some((_, process)) = seen {
                adopted |= !process.set_up_by_quorate;
                for (variable, flag, default, otherwise) in SETTINGS {
                    let default = if variable == "etcd_token" { cluster.as_str() } else { default };
                    let value = process.get(flag).unwrap_or(otherwise);
                    let there =
                        process.container.as_ref().filter(|_| variable == "etcd_data" && !value.is_empty());
                    let on_host = there.map(|container| container.on_host(value));
                    let value = on_host.as_deref().unwrap_or(value);
                    let value = if value == "0" && variable == "etcd_quota" { otherwise } else { value };
                    if !value.is_empty() && value != default {
                        vars.push((variable, value.to_owned()));
                    }
                }
                if process.client_url().starts_with("http://") {
                    vars.push(("etcd_tls", "false".into()));
                }
                match (&process.container, &process.unit) {
                    (Some(container), _) => {
                        vars.push(("etcd_runtime", container.runtime.clone()));
                        if container.runtime != "staticpod" && container.name != "etcd" {
                            vars.push(("etcd_container", container.name.clone()));
                        }
                        // Quorate needs the image for new members; in other clusters, it copies existing containers
                        if process.set_up_by_quorate && !container.image.is_empty() {
                            vars.push(("etcd_image", container.image.clone()));
                        }
                    }
                    (None, Some(unit)) if unit == "etcd" => {}
                    (None, Some(unit)) => vars.push(("etcd_unit", unit.clone())),
                    (None, None) => "in a container with an unknown name".clone_into(&mut location),
                }
            }
            rows.push(Row {
                not_checked: seen.is_none().then(|| {
                    failures.get(&member.address).cloned().unwrap_or_else(|| "no connection was tried".into())
                }),
                host,
                seq,
                name: member.name.clone(),
                vars,
                location,
                has_api_server: seen.is_some_and(|(_, process)| process.has_api_server),
            });
        }
        rows.sort_by_key(|row| row.seq);
        let adopted = adopted || rows.iter().any(|row| row.not_checked.is_some());
        let mut site =
            FoundCluster { user: None, patronis: Vec::new(), adopted, cluster, rows, shared: Vec::new() };
        site.share();
        Ok(site)
    }

    /// Moves the variables that are the same on all hosts to the cluster's variables.
    fn share(&mut self) {
        let seen = || self.rows.iter().filter(|row| row.not_checked.is_none());
        let Some(first) = seen().next() else { return };
        let common: Vec<(&'static str, String)> = first
            .vars
            .iter()
            .filter(|(name, _)| !matches!(*name, "etcd_address" | "etcd_learner"))
            .filter(|pair| seen().all(|row| row.vars.contains(pair)))
            .cloned()
            .collect();
        for row in &mut self.rows {
            row.vars.retain(|pair| !common.contains(pair));
        }
        self.shared = common;
    }

    /// The text of the inventory. `pki` is the folder of the certificates, if it is not the default.
    pub(super) fn inventory(&self, pki: Option<&Path>) -> String {
        let mut out = format!(
            "# Cluster {}, imported from its running members. `quorate plan sync` shows where the \
             hosts differ from this file.\n# Variables that are not set here have defaults: \
             roles/etcd/defaults/main.yml lists all of them.\nall:\n  children:\n    etcd:\n      hosts:\n",
            self.cluster
        );
        let width = self.rows.iter().map(|row| scalar(&row.host).len()).max().unwrap_or(0) + 1;
        for row in &self.rows {
            let mut vars = format!("etcd_seq: {}", row.seq);
            for (name, value) in &row.vars {
                vars.push_str(&format!(", {name}: {}", scalar(value)));
            }
            let mut notes = Vec::new();
            if row.name != format!("{}-{}", self.cluster, row.seq) {
                notes.push(if row.name.is_empty() {
                    "has never started".into()
                } else {
                    format!("the name of its member is {}", row.name)
                });
            }
            if !row.location.is_empty() {
                notes.push(row.location.clone());
            }
            if let Some(why) = &row.not_checked {
                notes.push(format!("not checked: {}", why.lines().next().unwrap_or_default()));
            }
            let note = if notes.is_empty() {
                String::new()
            } else {
                format!("   # {}", comment_text(&notes.join("; ")))
            };
            out.push_str(&format!("        {:<width$} {{ {vars} }}{note}\n", scalar(&row.host) + ":"));
        }
        out.push_str(&format!("      vars:\n        etcd_cluster: {}\n", scalar(&self.cluster)));
        out.push_str("        etcd_backup_retention: { hourly: 24, daily: 14, weekly: 8 }\n");
        out.push_str("        etcd_safeguard: true       # etcd.yml must not destroy running members\n");
        if self.adopted {
            out.push_str(
                "\n        # Quorate did not set up these members: it keeps their units, files and certificates as \
                 they are, and\n        # creates no members. Without this line, the role replaces the \
                 configuration, which restarts the\n        # members one by one, and needs the CA's key in \
                 files/pki/ca.key.\n        etcd_keep: true\n",
            );
        }
        if !self.shared.is_empty() {
            out.push('\n');
        }
        for (name, value) in &self.shared {
            out.push_str(&format!("        {name}: {}\n", scalar(value)));
        }
        if let Some(user) = &self.user {
            out.push_str(&format!("        ansible_user: {}\n", scalar(user)));
        }
        if let Some(pki) = pki {
            out.push_str(&format!("        pki_dir: {}\n", scalar(&pki.display().to_string())));
        }
        let servers = self.rows.iter().filter(|row| row.has_api_server && !self.patronis.contains(&row.host));
        for (nth, host) in servers.map(|row| &row.host).chain(&self.patronis).enumerate() {
            if nth == 0 {
                let what = if self.patronis.is_empty() {
                    "an API server of Kubernetes"
                } else {
                    "clients, such as Patroni"
                };
                out.push_str(&format!("\n    # Hosts with {what}\n    etcd_clients:\n"));
                if let Some(user) = &self.user {
                    out.push_str(&format!("      vars: {{ ansible_user: {} }}\n", scalar(user)));
                }
                out.push_str("      hosts:\n");
            }
            out.push_str(&format!("        {}:\n", scalar(host)));
        }
        out
    }

    /// A summary in one or two lines.
    pub(super) fn summary(&self) -> String {
        let not_checked: Vec<&str> =
            self.rows.iter().filter(|row| row.not_checked.is_some()).map(|row| row.host.as_str()).collect();
        let mut text = format!(
            "cluster {}: {} member{}, {}",
            self.cluster,
            self.rows.len(),
            if self.rows.len() == 1 { "" } else { "s" },
            if self.adopted { "not set up by Quorate (etcd_keep)" } else { "set up by etcd.yml" }
        );
        if !self.patronis.is_empty() {
            text.push_str(&format!("\nPatroni on {} (group etcd_clients)", self.patronis.join(", ")));
        }
        if !not_checked.is_empty() {
            text.push_str(&format!("\nnot checked: {}", not_checked.join(", ")));
        }
        text
    }
}

fn is_name(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_alphanumeric())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '_' | '.' | '-'))
}

/// Whether a text can be a host name or an address. Anything else in a member list could be an option or a pattern.
pub(super) fn is_address(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_alphanumeric() || c == ':')
        && text.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '_' | '.' | '-' | ':' | '%'))
}

/// Text of a host for a YAML comment: without line ends, which would end the comment.
fn comment_text(text: &str) -> String {
    text.replace(|c: char| c.is_control() || matches!(c, '\u{2028}' | '\u{2029}'), " ")
}

/// A value for a flow mapping. It comes from a host, so it must never be a template.
fn scalar(text: &str) -> String {
    let plain = !text.is_empty()
        && text.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '_' | '.' | '-' | '/'))
        && !text.starts_with('-');
    let number_like =
        text.starts_with(|c: char| c.is_ascii_digit()) && text.chars().all(|c| c.is_ascii_digit());
    let word = matches!(
        text.to_lowercase().as_str(),
        "yes" | "no" | "on" | "off" | "true" | "false" | "null" | "y" | "n"
    );
    if plain && (number_like || !word || matches!(text, "true" | "false")) {
        text.to_owned()
    } else {
        let quoted = quorate_value::JsonStyle::default().write(&Value::from(text));
        if text.contains('{') { format!("!unsafe {quoted}") } else { quoted }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_of_a_static_pod_is_where_its_volume_is() {
        let manifest = "spec:\n  containers: [{volumeMounts: [{name: a, mountPath: /var/lib/etcd}]}]\n  \
                        volumes: [{name: a, hostPath: {path: /fast/etcd/}}]\n";
        let manifest = base64::engine::general_purpose::STANDARD.encode(manifest);
        let text = format!("process 7\narg etcd\ncontainer staticpod /m/etcd.yaml\nmanifest {manifest}\n");
        assert_eq!(
            EtcdProcess::read(&text).unwrap().container.unwrap().on_host("/var/lib/etcd/"),
            "/fast/etcd"
        );
    }

    const RKE: &str = "process 812\narg /usr/local/bin/etcd\narg --name=etcd-node1\narg --data-dir=/var/lib/rancher/etcd/\narg --advertise-client-urls=https://10.0.0.1:2379\narg --initial-advertise-peer-urls=https://10.0.0.1:2380\narg --initial-cluster-token=etcd-cluster-1\narg --trusted-ca-file=/etc/kubernetes/ssl/kube-ca.pem\narg --cert-file=/etc/kubernetes/ssl/kube-etcd-10-0-0-1.pem\narg --key-file=/etc/kubernetes/ssl/kube-etcd-10-0-0-1-key.pem\narg --heartbeat-interval=500\narg --election-timeout\narg 5000\nenv ETCDCTL_CACERT=/etc/kubernetes/ssl/kube-ca.pem\nenv ETCDCTL_CERT=/etc/kubernetes/ssl/kube-etcd-10-0-0-1.pem\nenv ETCDCTL_KEY=/etc/kubernetes/ssl/kube-etcd-10-0-0-1-key.pem\ncgroup 0::/system.slice/docker-4f.scope\ndone\n";
    const HAND: &str = "process 90\narg /usr/bin/etcd\narg --config-file\narg /etc/etcd/etcd.conf\nenv ETCD_NAME=ignored\ncgroup 0::/system.slice/etcd.service\nconf name: etcd-1\nconf data-dir: /data/etcd\nconf advertise-client-urls: https://10.0.0.1:2379\nconf initial-advertise-peer-urls: https://10.0.0.1:2380\nconf initial-cluster-token: etcd\nconf listen-metrics-urls: http://127.0.0.1:2381\nconf auto-compaction-retention: \"24h\"\nconf client-transport-security:\nconf   trusted-ca-file: /etc/etcd/ca.crt\nconf   cert-file: /etc/etcd/server.crt\nconf   key-file: /etc/etcd/server.key\nours\ndone\n";

    /// The output of the script, from a text that has the lines of the configuration file unencoded.
    fn encoded(text: &str) -> String {
        let conf: String = text.split_inclusive('\n').filter_map(|line| line.strip_prefix("conf ")).collect();
        let others = text.split_inclusive('\n').filter(|line| !line.starts_with("conf "));
        let line = format!("conf {}\n", base64::engine::general_purpose::STANDARD.encode(&conf));
        others.chain((!conf.is_empty()).then_some(line.as_str())).collect()
    }

    #[test]
    fn settings_are_those_that_etcd_uses() {
        let text = HAND
            .replace(
                "conf data-dir: /data/etcd\n",
                "cwd /srv\napiserver\nconf auto-compaction-mode: revision\n",
            )
            .replace("\"24h\"", "1000");
        let text = site(&text, "etcd-1").inventory(None);
        for line in [
            "etcd_data: /srv/etcd-1.etcd\n",
            "etcd_compaction: 1000\n        etcd_compaction_mode: revision\n",
            "    etcd_clients:\n      hosts:\n        node1:\n",
        ] {
            assert!(text.contains(line), "{line}\n{text}");
        }
        let lost = EtcdProcess::read("process 1\narg etcd\narg --name=ignored\nfile /etc/gone.yml\n");
        assert_eq!(lost, Err(ProcessError::Unreadable("/etc/gone.yml".into())));
    }

    #[test]
    fn etcd_of_k3s_and_rke2_is_refused() {
        let embedded = |name: &str| Err(ProcessError::Embedded(name.into()));
        assert_eq!(EtcdProcess::read("distribution k3s\n"), embedded("k3s"));
        let rke2 = "distribution RKE2\nprocess 7\nfile /var/lib/rancher/rke2/server/db/etcd/config\nconf \n";
        assert_eq!(EtcdProcess::read(rke2), embedded("RKE2"));
        assert!(EtcdProcess::read(&format!("distribution k3s\n{RKE}")).is_ok(), "a separate etcd");
    }

    fn site(text: &str, name: &str) -> FoundCluster {
        let process = EtcdProcess::read(&encoded(text)).unwrap();
        let urls = |port: u16| [format!("https://10.0.0.1:{port}")];
        let member = FoundMember::new(name, &urls(2380), &urls(2379), false);
        let processes = BTreeMap::from([("node1".to_owned(), process)]);
        FoundCluster::new(None, &[member], &processes, &BTreeMap::new()).unwrap()
    }

    #[test]
    fn rke_container_is_imported() {
        let process = EtcdProcess::read(RKE).unwrap();
        assert_eq!(process.client_url(), "https://10.0.0.1:2379");
        assert_eq!(process.client_files()[0].2, "/etc/kubernetes/ssl/kube-etcd-10-0-0-1-key.pem");
        let text = site(RKE, "etcd-node1").inventory(None);
        for line in [
            "node1: { etcd_seq: 1, etcd_address: 10.0.0.1 }   # the name of its member is etcd-node1; in a container with an unknown name",
            "etcd_cluster: etcd-cluster-1",
            "etcd_keep: true",
            "etcd_data: /var/lib/rancher/etcd\n",
            "etcd_heartbeat_interval: 500",
            "etcd_election_timeout: 5000",
        ] {
            assert!(text.contains(line), "{line}\n{text}");
        }
        assert!(!text.contains("etcd_token"), "{text}");
    }

    #[test]
    fn container_is_imported_with_its_name() {
        let named = RKE.replace(
            "done\n",
            "container docker rke-etcd rancher/etcd:v3.5.9 /var/lib/etcd:/var/lib/rancher/etcd /etc/kubernetes:/etc/kubernetes\ndone\n",
        );
        let text = site(&named, "etcd-node1").inventory(None);
        for line in [
            "etcd_runtime: docker",
            "etcd_container: rke-etcd",
            "etcd_data: /var/lib/etcd\n",
            "etcd_keep: true",
        ] {
            assert!(text.contains(line), "{line}\n{text}");
        }
        assert!(!text.contains("etcd_image") && !text.contains("with an unknown name"), "{text}");
        // a container that the role has created
        let own = HAND.replace(
            "ours\n",
            "configured\ncontainer podman etcd registry.example/etcd:v3.5.16 /data/etcd:/data/etcd\n",
        );
        let text = site(&own, "etcd-1").inventory(None);
        assert!(
            text.contains("etcd_runtime: podman\n")
                && text.contains("etcd_image: \"registry.example/etcd:v3.5.16\""),
            "{text}"
        );
        assert!(!text.contains("etcd_keep") && !text.contains("etcd_container"), "{text}");
    }

    #[test]
    fn text_of_a_host_stays_data_in_the_inventory() {
        let harmful = HAND.replace("/data/etcd", "/data/{{ lookup('pipe', 'id') }}");
        let text = site(&harmful, "x\n  vars: {ansible_connection: local}\r# ").inventory(None);
        let file = quorate_value::FileId::default();
        let inventory = quorate_yaml::parse(&text, file).unwrap().root.to_value();
        let group = inventory.get("all").and_then(|all| all.get("children")?.get("etcd")).unwrap();
        assert_eq!(inventory.as_dict().unwrap().len(), 1, "{text}");
        assert!(group.get("vars").is_some_and(|vars| vars.get("ansible_connection").is_none()), "{text}");
        let data = group.get("vars").and_then(|vars| vars.get("etcd_data")).and_then(Value::as_text).unwrap();
        assert!(data.contains("{{ lookup") && !data.is_template(), "{text}");
        // the addresses in a member list must not be patterns or options of ssh
        let member = FoundMember::new("a", &["https://-oProxyCommand=x:2380".to_owned()], &[], false);
        assert!(FoundCluster::new(None, &[member], &BTreeMap::new(), &BTreeMap::new()).is_err());
    }

    #[test]
    fn import_of_own_cluster_emits_no_overrides() {
        let site = site(HAND, "etcd-1");
        assert!(!site.adopted);
        let text = site.inventory(None);
        assert!(text.contains("node1: { etcd_seq: 1, etcd_address: 10.0.0.1 }\n"), "{text}");
        assert!(text.ends_with("must not destroy running members\n"), "{text}");
    }

    #[test]
    fn host_without_etcd_is_reported() {
        assert_eq!(EtcdProcess::read("done\n"), Err(ProcessError::Nothing));
    }

    #[test]
    fn base64_is_read() {
        assert_eq!(decode("aGVsbG8=").as_deref(), Some(&b"hello"[..]));
        assert_eq!(decode("no base64!"), None);
    }

    #[test]
    fn url_is_split() {
        assert_eq!(host_and_port("https://[fd00::1]:2380"), ("fd00::1".into(), "2380".into()));
        assert_eq!(host_and_port("https://a.b:1/"), ("a.b".into(), "1".into()));
    }
}
