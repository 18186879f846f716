//! Which endpoints in the files of clients belong to a cluster, and which of them are no longer a member's.
//!
//! Endpoints are `host:port`.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::Serialize;

use super::Fault;

/// Hosts that mean the machine of the file.
const LOCAL: [&str; 5] = ["127.0.0.1", "localhost", "0.0.0.0", "[::1]", "[::]"];

/// Splits the login off a URL: returns the URL without it, and `USER` or `USER:PASSWORD`.
pub fn split_login(url: &str) -> (String, Option<&str>) {
    let (scheme, rest) = url.split_at(url.find("://").map_or(0, |at| at + 3));
    match rest.rsplit_once('@') {
        Some((login, place)) => (format!("{scheme}{place}"), Some(login)),
        None => (url.to_owned(), None),
    }
}

/// `host:port` of a URL, or of a host with or without a port. It has no login, so it may be shown.
pub fn pair(text: &str) -> String {
    let text = split_login(text.trim()).0.to_ascii_lowercase();
    let rest = text.split_once("://").map_or(text.as_str(), |(_, rest)| rest).trim_end_matches('/');
    if rest.contains(':') && !rest.ends_with(']') { rest.to_owned() } else { format!("{rest}:2379") }
}

/// Whether an endpoint is on the machine of the client.
pub fn is_loopback(endpoint: &str) -> bool {
    let name = parts(endpoint).0;
    LOCAL.contains(&name) || name.parse::<std::net::Ipv4Addr>().is_ok_and(|it| it.is_loopback())
}

/// The host of an endpoint, unless it is an address.
pub fn name(endpoint: &str) -> Option<&str> {
    Some(parts(endpoint).0).filter(|it| !it.starts_with('[') && it.parse::<std::net::IpAddr>().is_err())
}

/// An endpoint as it is written, and with each address of its name.
pub(super) fn spellings(endpoint: &str, addresses: &[(String, String)]) -> Vec<String> {
    let (name, port) = parts(endpoint);
    let with_port = |(_, it): &(String, String)| {
        if it.contains(':') { format!("[{it}]:{port}") } else { format!("{it}:{port}") }
    };
    addresses.iter().filter(|it| it.0 == name).map(with_port).chain([endpoint.to_owned()]).collect()
}

fn parts(endpoint: &str) -> (&str, &str) {
    endpoint.rsplit_once(':').unwrap_or((endpoint, ""))
}

/// The endpoints of a cluster, each with its host in the inventory if it has one.
#[derive(Debug, Clone, Default)]
pub struct Known(pub BTreeMap<String, Option<String>>);

impl Known {
    /// The cluster's endpoint that a client on `host` reaches by `endpoint`, which may have the name of a member's host,
    /// or the loopback address.
    pub fn resolve(&self, host: &str, endpoint: &str) -> Option<&str> {
        let (name, port) = parts(endpoint);
        let meant = if is_loopback(endpoint) { host } else { name };
        let by_host =
            || self.0.iter().find(|(known, of)| of.as_deref() == Some(meant) && parts(known).1 == port);
        self.0.get_key_value(endpoint).or_else(by_host).map(|(known, _)| known.as_str())
    }

    /// Whether a client on `host` with these endpoints uses the cluster.
    pub fn is_used(&self, host: &str, endpoints: &[String]) -> bool {
        endpoints.iter().any(|endpoint| self.resolve(host, endpoint).is_some())
    }
}

/// An endpoint in a file on a host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, serde::Deserialize)]
pub struct ClientEndpoint {
    /// The host.
    pub host: String,
    /// The path of the file.
    pub file: String,
    /// The number of the line.
    pub line: u64,
    /// `host:port`.
    pub endpoint: String,
    /// Who updates the file.
    #[serde(skip)]
    pub keeper: Keeper,
    /// Its host's addresses for the names in its files.
    #[serde(skip)]
    pub addresses: Vec<(String, String)>,
}

impl fmt::Display for ClientEndpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}:{} names {}", self.host, self.file, self.line, self.endpoint)
    }
}

/// Who updates the endpoints in a file.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum Keeper {
    /// `sync --clients`.
    Quorate,
    /// The same, once its host is in the group `etcd_clients`.
    Unlisted,
    /// Only the one who has written it.
    #[default]
    Owner,
}

/// Endpoints that belong to no member, in files with the same keeper.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Stale {
    /// The endpoints.
    pub lines: Vec<ClientEndpoint>,
    /// Who updates them.
    pub keeper: Keeper,
}

impl Stale {
    /// A fault for each keeper of these endpoints.
    pub fn faults(lines: &[ClientEndpoint]) -> Vec<Fault> {
        let of = |keeper| {
            let lines: Vec<ClientEndpoint> = lines.iter().filter(|it| it.keeper == keeper).cloned().collect();
            (!lines.is_empty()).then_some(Fault::Stale(Self { lines, keeper }))
        };
        [Keeper::Quorate, Keeper::Unlisted, Keeper::Owner].into_iter().filter_map(of).collect()
    }

    /// The sentence that says what to do without a command, after a full stop.
    pub fn by_hand(&self) -> String {
        let hosts: BTreeSet<&str> = self.lines.iter().map(|line| line.host.as_str()).collect();
        let hosts = Vec::from_iter(hosts).join(", ");
        match self.keeper {
            Keeper::Quorate => String::new(),
            Keeper::Unlisted => format!(". Edit that, or add {hosts} to the group etcd_clients"),
            Keeper::Owner => format!(". Edit that on {hosts}, or update the project that has written it"),
        }
    }
}

impl fmt::Display for Stale {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (count, by_hand) = (self.lines.len(), self.by_hand());
        let lines = if count == 1 { "line has" } else { "lines have" };
        write!(
            f,
            "in the configuration of clients, {count} {lines} an endpoint that belongs to no member{by_hand}"
        )
    }
}

/// The endpoints of a host's files that belong to no member, but once belonged to the cluster: the `inventory` has the
/// same endpoint, or the file also has one of the `members`. Other files belong to other clusters. `others` are the
/// members of other clusters.
pub fn stale<'a>(
    found: &'a [ClientEndpoint],
    members: &BTreeSet<String>,
    others: &BTreeSet<String>,
    inventory: &BTreeSet<String>,
) -> Vec<&'a ClientEndpoint> {
    let ports: BTreeSet<&str> = members.iter().map(|member| parts(member).1).collect();
    let files: BTreeSet<&String> =
        found.iter().filter(|it| members.contains(&it.endpoint)).map(|it| &it.file).collect();
    let spelt = |it: &ClientEndpoint| spellings(&it.endpoint, &it.addresses);
    let reached: BTreeSet<String> = found
        .iter()
        .filter(|it| members.contains(&it.endpoint))
        .flat_map(spelt)
        .chain(members.iter().cloned())
        .collect();
    let is_stale = |it: &&ClientEndpoint| {
        let (name, port) = parts(&it.endpoint);
        !LOCAL.contains(&name)
            && ports.contains(port)
            && !spelt(it).iter().any(|spelling| reached.contains(spelling))
            && !others.contains(&it.endpoint)
            && (inventory.contains(&it.endpoint) || files.contains(&it.file))
    };
    found.iter().filter(is_stale).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_name_of_a_member_is_not_stale() {
        let addresses =
            [("alias", "10.0.0.1"), ("old", "10.0.0.9")].map(|(name, it)| (name.into(), it.into())).to_vec();
        let found = ["10.0.0.2:2379", "alias:2379", "old:2379"].map(|endpoint| ClientEndpoint {
            host: "pg".into(),
            file: "/f".into(),
            line: 1,
            endpoint: endpoint.into(),
            keeper: Keeper::Owner,
            addresses: addresses.clone(),
        });
        let (members, none) = (["10.0.0.1:2379", "10.0.0.2:2379"].map(String::from).into(), BTreeSet::new());
        assert_eq!(stale(&found, &members, &none, &none), [&found[2]]);
    }

    #[test]
    fn loopback_and_names_of_hosts_lead_to_members() {
        let known = Known([("10.0.0.1:2379".to_owned(), Some("a".to_owned()))].into());
        for (host, written, is_ours) in [
            ("pg", "https://10.0.0.1:2379/", true),
            ("pg", "A", true),
            ("a", "localhost:2379", true),
            ("pg", "localhost:2379", false),
            ("a", "127.0.0.1:4001", false),
            ("pg", "[fd00::1]", false),
        ] {
            assert_eq!(known.resolve(host, &pair(written)), is_ours.then_some("10.0.0.1:2379"), "{written}");
        }
    }
}
