//! Moving a running cluster to other URLs: which ones a member listens at meanwhile, and what forbids the move.
//!
//! In: a member's configuration file, its URLs in the inventory, and what is known of its host and its cluster so far.
//! Out: a [`UrlChange`], or a [`MoveRefusal`].
//!
//! **Invariant:** between its first restart and its last, a member listens for clients at its old and its new URLs, and
//! its certificate has the names of both.
//!
//! Not here: the restarts (`roles/etcd_move`), each of which the guard checks.

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use crate::endpoint::{Endpoint, Scheme};
use crate::{Advice, Cure, Request};

/// The URLs at which a member listens.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Listen {
    /// For clients.
    pub client: Vec<Endpoint>,
    /// For other members.
    pub peer: Vec<Endpoint>,
}

/// The URLs of a member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Urls {
    /// Those at which it listens.
    pub listen: Listen,
    /// The one that it publishes to clients.
    pub endpoint: Endpoint,
    /// The one that it publishes to other members.
    pub peer: Endpoint,
}

/// A member, as `etcd_info` returns it.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct ListedMember {
    host: String,
    name: String,
    learner: bool,
    healthy: bool,
    leader: bool,
    peer_urls: Vec<String>,
    client_urls: Vec<String>,
}

/// A cluster, as `etcd_info` returns it.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct ListedCluster {
    pub(crate) quorum: bool,
    members: Vec<ListedMember>,
    why: Vec<String>,
}

impl ListedCluster {
    /// Whether it is certain that a host has no member.
    pub(crate) fn lacks(&self, host: &str) -> bool {
        self.quorum
            && !self.members.is_empty()
            && self.members.iter().all(|it| !it.host.is_empty() && it.host != host)
    }

    /// Why not every voter is healthy.
    pub(crate) fn trouble(&self) -> Option<String> {
        let broken = self.members.iter().filter(|it| !it.learner && !it.healthy).map(|it| it.name.clone());
        let broken: Vec<String> = broken.collect();
        (!self.quorum || !broken.is_empty())
            .then(|| if self.why.is_empty() { broken.join(", ") } else { self.why.join("; ") })
    }
}

/// What is known about the move of one member.
#[derive(Debug, Clone, Deserialize)]
pub struct MoveInput {
    /// Its host.
    pub host: String,
    /// `etcd_move`.
    pub mode: String,
    /// The hosts of the cluster that are in the run, in their order.
    pub here: Vec<String>,
    /// The others.
    pub rest: Vec<String>,
    /// Quorate does not write its configuration.
    pub is_adopted: bool,
    /// Its configuration file.
    pub configuration: String,
    /// Its URLs in the inventory.
    pub wanted: Urls,
    /// `etcd_sans`.
    pub sans: Vec<String>,
    /// The names and addresses of all hosts of the inventory.
    pub addresses: BTreeMap<String, Vec<String>>,
    /// Hosts with clients whose certificates no playbook configures.
    pub other_clients: Vec<String>,
    /// The addresses of its host; none if they are unknown.
    pub interfaces: Vec<String>,
    /// The source addresses of its connections to the other members.
    pub sources: Vec<String>,
    /// The names in its present certificate.
    pub certified: Vec<String>,
    /// The cluster, once it is known that any member moves.
    pub cluster: Option<ListedCluster>,
}

/// What the role needs to move one member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct UrlChange {
    /// Its present URLs.
    pub old: Urls,
    /// They differ from those in the inventory.
    pub is_due: bool,
    /// An interrupted run may have made it answer at its new URL.
    pub may_be_open: bool,
    /// Where it listens until the member list has its new URL.
    pub before: Listen,
    /// Where it listens from then on, until all members have moved.
    pub after: Listen,
    /// It listens with TLS meanwhile.
    pub has_tls: bool,
    /// It listens for clients with and without TLS meanwhile.
    pub is_mixed: bool,
    /// The additional names in its certificate meanwhile.
    pub sans: Vec<String>,
    /// The hosts in the order of their restarts: the leader last.
    pub order: Vec<String>,
}

/// Why a cluster is not moved.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(missing_docs, reason = "the sentence of each variant explains it and its fields")]
pub enum MoveRefusal {
    InvalidMode,
    OutsideRun(Vec<String>),
    Adopted(String),
    NoMember(String),
    TurnsTlsOff,
    NotHealthy(String),
    ClientsWithoutTls(Vec<String>),
    AddressMissing { host: String, addresses: Vec<String> },
    SourceNotCertified { host: String, addresses: Vec<String> },
}

impl MoveRefusal {
    /// The operation that leads out, which is not checked yet.
    pub fn cure(&self) -> Option<Advice> {
        let condition = match self {
            Self::NoMember(_) => "to create it",
            Self::AddressMissing { .. } => "if the old one no longer exists",
            _ => return None,
        };
        Some(Advice::new(Some(condition), Cure::Request(Request::SYNC)))
    }
}

impl fmt::Display for MoveRefusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&match self {
            Self::InvalidMode => "invalid etcd_move: expected open or finish, or do not set it".to_owned(),
            Self::OutsideRun(hosts) => {
                format!("all members are moved together, but {} is not in this run: run it without -l", hosts.join(", "))
            }
            Self::Adopted(host) => format!(
                "{host}: Quorate did not set this member up, and moves only its own. To let it replace the member's files, \
                 set `etcd_keep: false`, and run {} with the old URLs in the inventory. Then put the new ones there, and \
                 run this command again. In a container with separate flags, change the URLs yourself",
                Request::SYNC.command()
            ),
            Self::NoMember(host) => format!(
                "{host}: /etc/etcd/etcd.conf does not exist or has no URLs, so there is no member to move"
            ),
            Self::TurnsTlsOff => "the cluster uses TLS, but the inventory has `etcd_tls: false`. TLS cannot be turned \
                                  off in a running cluster: delete that line"
                .to_owned(),
            Self::NotHealthy(why) => format!(
                "not every member is healthy: {why}. A member that misses the move could no longer connect to the \
                 others. If etcd is stopped there, start it with `systemctl start etcd`, then run the same command again"
            ),
            Self::ClientsWithoutTls(hosts) => format!(
                "clients on {} (group etcd_clients) connect without TLS, and no playbook configures their certificates. \
                 First run the same command with -e etcd_move=open, which makes members listen with and without TLS. \
                 Then configure TLS in these clients, and run it with -e etcd_move=finish",
                hosts.join(", ")
            ),
            Self::AddressMissing { host, addresses } => format!(
                "{host} does not have the address {} yet. Add it beside the old one first",
                addresses.join(", ")
            ),
            Self::SourceNotCertified { host, addresses } => format!(
                "{host} connects to other members from {}, which is not in its certificate: they would reject it. Add it \
                 to the variables of this host: etcd_sans: ['IP:{}']",
                addresses.join(", "),
                addresses.join("', 'IP:")
            ),
        })
    }
}

fn host(url: &Endpoint) -> &String {
    &url.address().host
}

fn is_everywhere(url: &Endpoint) -> bool {
    host(url).parse::<IpAddr>().is_ok_and(|address| address.is_unspecified())
}

fn is_local(url: &Endpoint) -> bool {
    is_everywhere(url) || host(url).parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}

fn unique<T: PartialEq>(items: impl IntoIterator<Item = T>) -> Vec<T> {
    let mut all = Vec::new();
    for item in items {
        if !all.contains(&item) {
            all.push(item);
        }
    }
    all
}

impl Urls {
    /// The URLs in a configuration file that Quorate has written.
    fn read(configuration: &str) -> Option<Self> {
        let settings = quorate_settings::readable_part(configuration.as_bytes());
        let urls = |name: &str| -> Vec<Endpoint> {
            settings
                .get(name)
                .into_iter()
                .flat_map(|list| list.split(','))
                .filter_map(|url| url.parse().ok())
                .collect()
        };
        Some(Self {
            listen: Listen { client: urls("listen-client-urls"), peer: urls("listen-peer-urls") },
            endpoint: urls("advertise-client-urls").into_iter().next()?,
            peer: urls("initial-advertise-peer-urls").into_iter().next()?,
        })
    }

    fn listened(&self) -> impl Iterator<Item = &Endpoint> {
        self.listen.client.iter().chain(&self.listen.peer)
    }
}

/// For clients, etcd can listen with and without TLS on one port. An address for all interfaces takes the whole port.
fn both_for_clients(old: &[Endpoint], new: &[Endpoint]) -> Vec<Endpoint> {
    let all = || old.iter().chain(new);
    let widened = |url: &Endpoint| {
        let wide =
            all().filter(|it| is_everywhere(it) && it.address().port == url.address().port).map(host).max();
        Endpoint::new(url.scheme(), wide.unwrap_or(host(url)), url.address().port)
    };
    unique(all().map(widened))
}

/// For members, an address and a port have only one scheme. So of `then`, only URLs are added whose place is free.
fn both_for_peers(first: &[Endpoint], then: &[Endpoint]) -> Vec<Endpoint> {
    let mut all = first.to_vec();
    for url in then {
        let collides = |it: &Endpoint| {
            it.address().port == url.address().port
                && (is_everywhere(it) || is_everywhere(url) || host(it) == host(url))
        };
        if !all.iter().any(collides) {
            all.push(url.clone());
        }
    }
    all
}

impl MoveInput {
    /// Decides on what is known so far. The role asks again once it knows the cluster.
    pub fn decide(&self) -> Result<UrlChange, MoveRefusal> {
        if !["", "open", "finish"].contains(&self.mode.as_str()) {
            return Err(MoveRefusal::InvalidMode);
        }
        if !self.rest.is_empty() {
            return Err(MoveRefusal::OutsideRun(self.rest.clone()));
        }
        if self.is_adopted {
            return Err(MoveRefusal::Adopted(self.host.clone()));
        }
        let (old, new) = (Urls::read(&self.configuration), &self.wanted);
        let old = old.ok_or_else(|| MoveRefusal::NoMember(self.host.clone()))?;
        if (old.endpoint.scheme(), new.endpoint.scheme()) == (Scheme::Https, Scheme::Http) {
            return Err(MoveRefusal::TurnsTlsOff);
        }
        let has_all = |all: &[Endpoint], of: &[Endpoint]| of.iter().all(|url| all.contains(url));
        let is_same = |one: &[Endpoint], other: &[Endpoint]| has_all(one, other) && has_all(other, one);
        let is_due = (&old.endpoint, &old.peer) != (&new.endpoint, &new.peer)
            || !is_same(&old.listen.client, &new.listen.client)
            || !is_same(&old.listen.peer, &new.listen.peer);
        if let Some(why) = self.cluster.as_ref().and_then(ListedCluster::trouble) {
            return Err(MoveRefusal::NotHealthy(why));
        }
        if old.endpoint.scheme() != new.endpoint.scheme()
            && self.mode.is_empty()
            && !self.other_clients.is_empty()
        {
            return Err(MoveRefusal::ClientsWithoutTls(self.other_clients.clone()));
        }
        if is_due {
            self.check_interfaces()?;
        }
        let client = both_for_clients(&old.listen.client, &new.listen.client);
        let has_scheme = |scheme| client.iter().any(|url| url.scheme() == scheme);
        let mut order = self.here.clone();
        order.sort_by_key(|name| self.members().any(|it| it.leader && it.host == *name));
        Ok(UrlChange {
            is_due,
            may_be_open: old.endpoint != new.endpoint && has_all(&old.listen.client, &new.listen.client),
            has_tls: has_scheme(Scheme::Https),
            is_mixed: has_scheme(Scheme::Https) && has_scheme(Scheme::Http),
            before: Listen {
                client: client.clone(),
                peer: both_for_peers(&old.listen.peer, &new.listen.peer),
            },
            after: Listen {
                client: client.clone(),
                peer: both_for_peers(&new.listen.peer, &old.listen.peer),
            },
            sans: unique(self.sans.iter().cloned().chain(self.old_names(&old))),
            order,
            old,
        })
    }

    fn members(&self) -> impl Iterator<Item = &ListedMember> {
        self.cluster.iter().flat_map(|cluster| &cluster.members)
    }

    /// Checks that the host has the new addresses, and that its certificate will have those that it connects from.
    fn check_interfaces(&self) -> Result<(), MoveRefusal> {
        let wanted = unique(self.wanted.listened().filter(|url| !is_local(url)).map(host).cloned());
        let missing: Vec<String> =
            wanted.iter().filter(|it| !self.interfaces.contains(it)).cloned().collect();
        if !self.interfaces.is_empty() && !missing.is_empty() {
            return Err(MoveRefusal::AddressMissing { host: self.host.clone(), addresses: missing });
        }
        let own = host(&self.wanted.peer);
        let is_certified = |address: &String| {
            own == address || wanted.contains(address) || self.sans.contains(&format!("IP:{address}"))
        };
        let addresses: Vec<String> = self.sources.iter().filter(|it| !is_certified(it)).cloned().collect();
        // for a name in a certificate, members compare what it resolves to
        if self.wanted.peer.scheme() == Scheme::Https
            && own.parse::<IpAddr>().is_ok()
            && !addresses.is_empty()
        {
            return Err(MoveRefusal::SourceNotCertified { host: self.host.clone(), addresses });
        }
        Ok(())
    }

    /// The old addresses of the member, as names of a certificate. They are from the host's own file, so only those
    /// count that its present certificate has, or that the member list has for it and for no other host.
    fn old_names(&self, old: &Urls) -> Vec<String> {
        let listed = |is_own: bool| -> Vec<String> {
            let members = self.members().filter(|it| (it.host == self.host) == is_own);
            let urls = members.flat_map(|it| it.peer_urls.iter().chain(&it.client_urls));
            urls.filter_map(|url| url.parse().ok()).map(|url| host(&url).clone()).collect()
        };
        let of_others =
            self.addresses.iter().filter(|(name, _)| **name != self.host).flat_map(|(_, all)| all.clone());
        let (own, taken): (Vec<String>, Vec<String>) =
            (listed(true), of_others.chain(listed(false)).collect());
        let as_name = |address: &String| {
            format!("{}:{address}", if address.parse::<IpAddr>().is_ok() { "IP" } else { "DNS" })
        };
        let urls = old.listened().chain([&old.endpoint, &old.peer]).filter(|url| !is_local(url));
        (urls.map(host).filter(|it| *it != host(&self.wanted.peer)))
            .filter(|it| self.certified.contains(&as_name(it)) || own.contains(it) && !taken.contains(it))
            .map(as_name)
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    /// A member that runs at `old`, and has `new` in the inventory. Both are a scheme and an address.
    fn decide(old: &str, new: &str, more: &Value) -> Result<UrlChange, MoveRefusal> {
        let mut input = json!({
            "host": "a", "mode": "", "here": ["a", "b"], "rest": [], "is_adopted": false, "sans": [], "certified": [],
            "addresses": {"b": ["10.0.0.2"]}, "other_clients": [], "interfaces": [], "sources": [], "cluster": null,
            "configuration": format!(
                "listen-client-urls: {old}:2379\nlisten-peer-urls: {old}:2380\nadvertise-client-urls: {old}:2379\n\
                 initial-advertise-peer-urls: {old}:2380 # a comment\n"
            ),
            "wanted": {
                "listen": {"client": [format!("{new}:2379")], "peer": [format!("{new}:2380")]},
                "endpoint": format!("{new}:2379"), "peer": format!("{new}:2380"),
            },
        });
        input.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        serde_json::from_value::<MoveInput>(input).unwrap().decide()
    }

    fn text(urls: &[Endpoint]) -> String {
        urls.iter().map(ToString::to_string).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn clients_get_both_schemes_and_members_one_at_a_time() {
        let it = decide("http://10.0.0.1", "https://10.0.0.1", &json!({})).unwrap();
        assert_eq!(text(&it.before.client), "http://10.0.0.1:2379 https://10.0.0.1:2379");
        assert_eq!(
            [text(&it.before.peer), text(&it.after.peer)],
            ["http://10.0.0.1:2380", "https://10.0.0.1:2380"]
        );
        assert!(it.is_due && it.is_mixed && !it.may_be_open);
        assert!(!decide("https://10.0.0.1", "https://10.0.0.1", &json!({})).unwrap().is_due);
    }

    #[test]
    fn address_for_all_interfaces_takes_its_port() {
        let it = decide("https://10.0.0.1", "https://[::]", &json!({})).unwrap();
        assert_eq!(
            [text(&it.before.client), text(&it.before.peer)],
            ["https://[::]:2379", "https://10.0.0.1:2380"]
        );
        let it = decide("https://10.0.0.1", "https://10.0.1.1", &json!({})).unwrap();
        assert_eq!(text(&it.after.peer), "https://10.0.1.1:2380 https://10.0.0.1:2380");
    }

    #[test]
    fn certificate_gets_no_address_of_another_host() {
        let cluster = |own: &str| {
            let member = json!({"host": "a", "healthy": true, "leader": true, "peer_urls": [format!("https://{own}:2380")]});
            json!({"cluster": {"quorum": true, "members": [member]}})
        };
        let it = decide("https://10.0.0.1", "https://10.0.1.1", &cluster("10.0.0.1")).unwrap();
        assert_eq!(
            (it.sans, it.order),
            (vec!["IP:10.0.0.1".to_owned()], vec!["b".to_owned(), "a".to_owned()])
        );
        assert_eq!(
            decide("https://10.0.0.2", "https://10.0.1.1", &cluster("10.0.0.2")).unwrap().sans,
            [""; 0]
        );
        assert_eq!(
            decide("https://10.0.0.9", "https://10.0.1.1", &cluster("10.0.0.1")).unwrap().sans,
            [""; 0]
        );
    }

    #[test]
    fn each_obstacle_is_refused() {
        let refusal = |more: Value| decide("http://10.0.0.1", "https://10.0.1.1", &more).err();
        let (a, list) = (|| "a".to_owned(), |text: &str| vec![text.to_owned()]);
        for (more, expected) in [
            (json!({"mode": "x"}), MoveRefusal::InvalidMode),
            (json!({"rest": ["c"]}), MoveRefusal::OutsideRun(list("c"))),
            (json!({"is_adopted": true}), MoveRefusal::Adopted(a())),
            (json!({"configuration": ""}), MoveRefusal::NoMember(a())),
            (
                json!({"cluster": {"quorum": true, "members": [{"name": "b"}]}}),
                MoveRefusal::NotHealthy("b".into()),
            ),
            (json!({"other_clients": ["app"]}), MoveRefusal::ClientsWithoutTls(list("app"))),
            (
                json!({"interfaces": ["10.0.0.1"]}),
                MoveRefusal::AddressMissing { host: a(), addresses: list("10.0.1.1") },
            ),
            (
                json!({"interfaces": ["10.0.1.1"], "sources": ["10.0.0.1"]}),
                MoveRefusal::SourceNotCertified { host: a(), addresses: list("10.0.0.1") },
            ),
        ] {
            assert_eq!(refusal(more), Some(expected));
        }
        assert_eq!(refusal(json!({"other_clients": ["app"], "mode": "open"})), None);
        assert_eq!(
            refusal(json!({"interfaces": ["10.0.1.1"], "sources": ["10.0.0.1"], "sans": ["IP:10.0.0.1"]})),
            None
        );
        assert_eq!(
            decide("https://10.0.0.1", "http://10.0.0.1", &json!({})).err(),
            Some(MoveRefusal::TurnsTlsOff)
        );
    }
}
