//! The valid values of the role's variables, for a run and for `quorate check`.
//!
//! In: the variables of one host. Out: a message for each mistake, which says what is wrong with the value.
//!
//! **Invariants.** A value with which a member works is accepted. `check` reports nothing that a run accepts.
//!
//! Not here: types and choices (`meta/argument_specs.yml`), and rules that compare hosts ([`super`]).

use super::{Check, is_image};
use crate::cluster::is_any;
use crate::vars::{Result, Variables, Vars, is_name};
use quorate_value::{Dict, Value, to_json};
use std::net::IpAddr;

/// Each rule, with the variables that it judges.
const RULES: [(&[&str], Check); 17] = [
    (&["etcd_prefix", "etcd_runtime"], prefix),
    (&["etcd_container", "etcd_image"], container),
    (&["etcd_cluster"], cluster),
    (&["etcd_data"], data),
    (&["etcd_port", "etcd_peer_port"], ports),
    (&["etcd_listen", "etcd_peer_listen"], listen),
    (&["etcd_wal"], separate_log),
    (&["etcd_source"], source),
    (&["etcd_election_timeout", "etcd_heartbeat_interval"], timeouts),
    (&["etcd_quota"], quota),
    (&["etcd_memory_max"], memory),
    (&["etcd_nice"], |vars| range(vars, "etcd_nice", -20, 19)),
    (&["etcd_oom_score_adjust"], |vars| range(vars, "etcd_oom_score_adjust", -1000, 1000)),
    (&["etcd_cipher_suites"], cipher_suites),
    (&["etcd_compaction"], compaction),
    (&["etcd_metrics"], metrics),
    (&["etcd_sans"], alternative_names),
];

/// The mistakes that a run finds.
pub(super) fn mistakes(vars: &Vars<'_>) -> Result<Vec<String>> {
    RULES.iter().filter_map(|(_, rule)| rule(vars).transpose()).collect()
}

/// The mistakes in the values that are known without a run. A rule that reads any other variable is left out.
pub(super) fn certain_mistakes(written: &Dict) -> Vec<(&'static [&'static str], String)> {
    let vars = Vars(&Written(written));
    let number: (&[&str], Check) = (&["etcd_seq"], seq);
    [number].into_iter().chain(RULES).filter_map(|(names, rule)| Some((names, rule(&vars).ok()??))).collect()
}

/// The values of one host, as if it were alone in its cluster.
struct Written<'a>(&'a Dict);

impl Variables for Written<'_> {
    fn get(&self, name: &str) -> Result<Value> {
        let name = if name == "etcd_hosts" { "inventory_hostname" } else { name };
        self.0.get(name).cloned().ok_or_else(|| format!("only a run knows {name}").into())
    }

    fn of_hosts(&self, _: &[String], path: &str) -> Result<Vec<Value>> {
        Ok(vec![self.get(path)?])
    }

    fn group(&self, _: &str) -> Vec<String> {
        Vec::new()
    }
}

pub(super) fn seq(vars: &Vars<'_>) -> Result<Option<String>> {
    let hosts = vars.texts("etcd_hosts")?;
    for (host, seq) in hosts.iter().zip(vars.0.of_hosts(&hosts, "etcd_seq")?) {
        if seq.as_bool().is_some() || seq.as_int().is_none_or(|it| it < 0) {
            let given = if seq.is_null() { "missing".to_owned() } else { to_json(&seq) };
            return Ok(Some(format!("{host}: etcd_seq must be an integer ≥ 0, and is {given}")));
        }
    }
    Ok(None)
}

/// A plain process must touch nothing outside of its prefix.
fn prefix(vars: &Vars<'_>) -> Result<Option<String>> {
    let prefix = vars.text("etcd_prefix")?;
    if !vars.is_process()? {
        return Ok(None);
    }
    if !prefix.starts_with('/') || prefix.ends_with('/') || prefix.contains(['\n', ':', '#']) {
        return Ok(Some(format!(
            "invalid etcd_prefix `{prefix}`: a plain process needs an absolute path without `:` and `#`, and without `/` at its end"
        )));
    }
    if !vars.text("etcd_data")?.starts_with(&format!("{prefix}/")) {
        return Ok(Some(format!(
            "a plain process keeps its data below etcd_prefix: set etcd_data to {prefix}/data"
        )));
    }
    for name in ["etcd_keep", "etcd_auth", "etcd_backup_on_members", "etcd_textfile_dir"] {
        if vars.value(name)?.is_truthy() {
            return Ok(Some(format!(
                "{name} does not work with etcd_runtime process: remove it from the inventory"
            )));
        }
    }
    Ok(None)
}

fn container(vars: &Vars<'_>) -> Result<Option<String>> {
    let (container, image) = (vars.text("etcd_container")?, vars.text("etcd_image")?);
    if !vars.runtime()?.is_container() || is_name(&container, "_.-") && (image.is_empty() || is_image(&image))
    {
        return Ok(None);
    }
    Ok(Some(format!(
        "etcd_container (`{container}`) or etcd_image (`{image}`) has a character that such a name cannot have: correct it \
         in the inventory"
    )))
}

fn cluster(vars: &Vars<'_>) -> Result<Option<String>> {
    let cluster = vars.text("etcd_cluster")?;
    Ok((!is_name(&cluster, "_.-")).then(|| {
        format!(
            "invalid etcd_cluster `{cluster}`: use only letters, digits, `_`, `.` and `-`, and begin with a letter or a digit"
        )
    }))
}

fn data(vars: &Vars<'_>) -> Result<Option<String>> {
    let data = vars.text("etcd_data")?;
    if !vars.runtime()?.has_host() {
        return Ok(None);
    }

    let why = if !data.starts_with('/') || data.split('/').filter(|it| !it.is_empty()).count() < 2 {
        "expected an absolute path with at least two levels, such as /data/etcd, since a purge renames this directory"
    } else if data.ends_with('/') {
        "remove the `/` at its end"
    } else if data.contains("//") {
        "it has two slashes in a row"
    } else if data.contains(['\n', '\r']) {
        "it has a line break"
    } else {
        return Ok(None);
    };
    Ok(Some(format!("invalid etcd_data `{}`: {why}", data.replace('\n', "\\n").replace('\r', "\\r"))))
}

fn ports(vars: &Vars<'_>) -> Result<Option<String>> {
    let ports = [vars.number("etcd_port")?, vars.number("etcd_peer_port")?];
    let (client, peer) = (vars.text("etcd_port")?, vars.text("etcd_peer_port")?);
    Ok((ports[0] == ports[1] || !ports.iter().all(|port| (1..=65535).contains(port))).then(|| {
        format!("etcd_port is {client}, and etcd_peer_port is {peer}: expected two different numbers from 1 to 65535")
    }))
}

fn listen(vars: &Vars<'_>) -> Result<Option<String>> {
    for name in ["etcd_listen", "etcd_peer_listen"] {
        let (_, all) = crate::cluster::listeners(vars, name)?;
        if all.iter().any(|it| it.parse::<IpAddr>().is_err() || is_any(it) && all.len() > 1) {
            return Ok(Some(format!(
                "invalid etcd_listen or etcd_peer_listen {}: expected a list of IP addresses, such as ['10.10.10.10', \
                 'fd00::10'], or only one for all addresses: ['0.0.0.0'], or ['::'] with IPv6",
                to_json(&vars.value(name)?)
            )));
        }
    }
    Ok(None)
}

/// etcd replaces the directory of a new log with all that is in it.
fn separate_log(vars: &Vars<'_>) -> Result<Option<String>> {
    let log = vars.text("etcd_wal")?;
    if log.is_empty() || vars.flag("etcd_keep")? {
        return Ok(None);
    }

    let why = if !log.starts_with('/') || std::path::Path::new(&vars.text("etcd_data")?).starts_with(&log) {
        "expected a directory of its own, such as /fast/etcd/wal"
    } else if !log.chars().all(|c| c.is_ascii_alphanumeric() || "/._-".contains(c)) {
        "use only letters, digits, `/`, `.`, `_` and `-`"
    } else if !vars.is_unit()? {
        "only a member in a unit can have it"
    } else {
        return Ok(None);
    };
    Ok(Some(format!("invalid etcd_wal `{log}`: {why}")))
}

fn source(vars: &Vars<'_>) -> Result<Option<String>> {
    Ok(match vars.text("etcd_source")?.as_str() {
        "release" if vars.text("etcd_version")?.is_empty() => {
            Some("etcd_version is not set, and `etcd_source: release` needs it: set it to a version such as 3.6.14".into())
        }
        "file" if vars.texts("etcd_files")?.is_empty() => Some(
            "etcd_files is not set, and `etcd_source: file` needs it: set it to a list of tarballs such as \
             etcd-v3.6.14-linux-amd64.tar.gz"
                .into(),
        ),
        "package" | "release" | "file" => None,
        other => Some(format!("invalid etcd_source {other}: expected package, release or file")),
    })
}

fn timeouts(vars: &Vars<'_>) -> Result<Option<String>> {
    let (election, heartbeat) =
        (vars.number("etcd_election_timeout")?, vars.number("etcd_heartbeat_interval")?);
    Ok((election < heartbeat.saturating_mul(5) || election > 50_000).then(|| {
        format!(
            "etcd_election_timeout is {election} ms, and etcd_heartbeat_interval is {heartbeat} ms. The election timeout \
             must be at least 5 heartbeat intervals (10 are recommended), and at most 50000 ms: otherwise etcd does not start"
        )
    }))
}

fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

const UNITS: [char; 4] = ['K', 'M', 'G', 'T'];

fn quota(vars: &Vars<'_>) -> Result<Option<String>> {
    let quota = vars.text("etcd_quota")?;
    let size = quota.strip_suffix('B').unwrap_or(&quota).strip_suffix(UNITS).unwrap_or(&quota);

    let why = if !size.splitn(2, '.').all(is_digits) {
        "expected a number of bytes, or a number with a unit, such as 8G"
    } else if size == quota && (1..10_000).contains(&vars.number("etcd_quota")?) && !vars.flag("etcd_keep")? {
        "a number without a unit means bytes, and an empty database is larger. Add a unit, as in 8G"
    } else {
        return Ok(None);
    };
    Ok(Some(format!("invalid etcd_quota `{quota}`: {why}")))
}

/// systemd ignores a line with an invalid value, and the member would run without that limit.
fn memory(vars: &Vars<'_>) -> Result<Option<String>> {
    let memory = vars.text("etcd_memory_max")?;
    let limit = memory.strip_suffix(UNITS).or(memory.strip_suffix('%')).unwrap_or(&memory);
    let is_tiny = memory.parse::<u32>().is_ok_and(|bytes| (1..1 << 20).contains(&bytes));

    let why = if !(memory.is_empty() || memory == "infinity" || is_digits(limit)) {
        "expected a size such as 4G, or a percentage such as 50%"
    } else if is_tiny && vars.is_unit()? && !vars.flag("etcd_keep")? {
        "a number without a unit means bytes, in which etcd cannot start. Add a unit, as in 4096M"
    } else {
        return Ok(None);
    };
    Ok(Some(format!("invalid etcd_memory_max `{memory}`: {why}")))
}

fn range(vars: &Vars<'_>, name: &str, lowest: i64, highest: i64) -> Result<Option<String>> {
    if (lowest..=highest).contains(&vars.number(name)?) {
        return Ok(None);
    }
    Ok(Some(format!("invalid {name} {}: expected a number from {lowest} to {highest}", vars.text(name)?)))
}

/// Without one of these, etcd starts, but exits as soon as it accepts clients.
fn cipher_suites(vars: &Vars<'_>) -> Result<Option<String>> {
    let needed = ["TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256", "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"];
    let suites = vars.texts("etcd_cipher_suites")?;
    Ok((!suites.is_empty() && !suites.iter().any(|it| needed.contains(&it.as_str()))).then(|| {
        format!(
            "etcd_cipher_suites has no cipher suite with AES_128_GCM_SHA256, which HTTP/2 needs. Add {}, depending on the \
             type of the certificates' keys",
            needed.join(" or ")
        )
    }))
}

/// etcd takes a number, or one of Go's durations.
fn compaction(vars: &Vars<'_>) -> Result<Option<String>> {
    let age = vars.text("etcd_compaction")?;
    let is_number = |c: char| c.is_ascii_digit() || c == '.';
    let unsigned = age.trim_start_matches(['+', '-']);
    let mut units = unsigned.split(is_number).filter(|it| !it.is_empty());
    let is_duration = unsigned.starts_with(is_number)
        && !unsigned.ends_with(is_number)
        && units.all(|unit| ["h", "m", "s", "ms", "us", "µs", "μs", "ns"].contains(&unit));
    if age.is_empty() || is_digits(unsigned) || is_duration || vars.flag("etcd_keep")? {
        return Ok(None);
    }
    Ok(Some(format!(
        "invalid etcd_compaction `{age}`: expected a whole number, or a time in h, m or s. etcd has no unit for days, so a \
         week is 168h"
    )))
}

fn metrics(vars: &Vars<'_>) -> Result<Option<String>> {
    let urls = vars.text("etcd_metrics")?;
    if urls.trim().is_empty() || urls.split(',').all(|url| url.contains("://")) || vars.flag("etcd_keep")? {
        return Ok(None);
    }
    Ok(Some(format!(
        "invalid etcd_metrics `{urls}`: expected a URL with its scheme, such as http://127.0.0.1:2381"
    )))
}

fn alternative_names(vars: &Vars<'_>) -> Result<Option<String>> {
    let names = vars.texts("etcd_sans")?;
    let Some(name) = names.iter().find(|it| it.starts_with(' ') || !it.contains(':')) else {
        return Ok(None);
    };
    if !vars.flag("etcd_tls")? || vars.flag("etcd_keep")? {
        return Ok(None);
    }

    let why = if name.contains(':') { "remove the space before it" } else { "begin it with DNS: or IP:" };
    Ok(Some(format!("invalid entry `{name}` in etcd_sans: {why}")))
}
