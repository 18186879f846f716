//! Members whose URLs are not those of the inventory.
//!
//! An imported member whose host has a new address, while its own files have the old one, cannot start, or is rejected.
//! `quorate recover --new-addresses` rewrites the files before its first step.

use super::Planned;
use crate::endpoint::Endpoint;
use crate::facts::Health;
use crate::state::{Data, Host, State};
use crate::{Facts, Inventory, Reason, Runtime};

/// A host whose address in the inventory is not the one in the member list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewAddress {
    /// The host.
    pub host: String,
    /// Its address in the member list.
    pub old: String,
    /// Its address in the inventory.
    pub new: String,
    /// Its settings or certificates have the old one, and Quorate does not write them.
    pub is_stale: bool,
}

impl std::fmt::Display for NewAddress {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { host, old, new, .. } = self;
        write!(f, "{old} is now {new}")?;
        if host == old || host == new { Ok(()) } else { write!(f, " on {host}") }
    }
}

/// Returns the hosts that have moved, and changes the facts to those after their files were rewritten.
pub fn assume_new_addresses(facts: &mut Facts, inventory: &Inventory) -> Vec<NewAddress> {
    let moved = State::new(facts, inventory, &[]).new_addresses();
    for wanted in
        inventory.hosts.iter().filter(|host| moved.iter().any(|one| one.is_stale && one.host == host.name))
    {
        if let Some(next) = facts.hosts.get_mut(&wanted.name).map(|host| &mut host.next_start) {
            (next.urls, next.certified) = (Vec::new(), Vec::new());
            next.peer = next.peer.as_ref().map(|_| wanted.peer.clone());
        }
        if let Some(port @ Health::Rejects(_)) = facts.cluster.ports.get_mut(&wanted.name) {
            *port = Health::Silent;
        }
    }
    moved
}

fn host_in(url: &str) -> Option<String> {
    Some(url.parse::<Endpoint>().ok()?.address().host.clone())
}

impl State<'_> {
    fn new_address(&self, host: &Host<'_>) -> Option<NewAddress> {
        let entry = self.entry(&host.wanted.name).filter(|_| self.has_moved(host))?;
        let (old, new) = (host_in(entry.peer_urls.first()?)?, host_in(&host.wanted.peer)?);
        // a name may stand for the same address
        let is_ip = |address: &str| address.parse::<std::net::IpAddr>().is_ok();
        if old == new || is_ip(&old) != is_ip(&new) || matches!(host.data, Data::CopyOf(_) | Data::Foreign) {
            return None;
        }
        let next = &host.facts?.next_start;
        let has_old = next.urls.iter().any(|url| host_in(url).as_ref() == Some(&old))
            || next.certified.iter().any(|names| names.contains(&old) && !names.contains(&new));
        // kubeadm writes the files of a static pod
        let is_stale = has_old && host.wanted.keeps_files && host.wanted.runtime != Runtime::StaticPod;
        Some(NewAddress { host: host.name(), old, new, is_stale })
    }

    pub(super) fn new_addresses(&self) -> Vec<NewAddress> {
        self.hosts.iter().filter_map(|host| self.new_address(host)).collect()
    }

    pub(crate) fn has_old_address(&self, host: &Host<'_>) -> bool {
        self.new_address(host).is_some_and(|moved| moved.is_stale)
    }

    /// Whether the files of all members have the inventory's https URLs for peers, with certificates. The members can
    /// then change to them one at a time.
    fn are_peers_ready_for_tls(&self) -> bool {
        let is_ready = |host: &Host<'_>| {
            let next = host.facts.map(|it| &it.next_start).filter(|it| it.has_peer_certificates);
            crate::endpoint::has_tls(&host.wanted.peer)
                && next.is_some_and(|next| next.peer.as_ref() == Some(&host.wanted.peer))
        };
        self.voters().count() > 2 && self.hosts.iter().all(is_ready)
    }

    /// An imported member keeps its files, so the others could not reach it with the inventory's scheme.
    pub(crate) fn other_scheme(&self, host: &Host<'_>) -> Option<Reason> {
        self.scheme_in_list(host).filter(|_| !self.are_peers_ready_for_tls())
    }

    fn scheme_in_list(&self, host: &Host<'_>) -> Option<Reason> {
        let entry =
            self.entry(&host.wanted.name).filter(|_| host.wanted.keeps_files && self.members.len() > 1)?;
        let is_https = |url: &String| crate::endpoint::has_tls(url);
        let has_tls = !is_https(&host.wanted.peer);
        let differs =
            !entry.peer_urls.is_empty() && entry.peer_urls.iter().all(|url| is_https(url) == has_tls);
        differs.then(|| Reason::OtherScheme { host: host.name(), has_tls })
    }

    /// The finding for a member whose peer URL is not that of the inventory.
    pub(crate) fn why_moved(&self, host: &Host<'_>) -> Reason {
        match self.scheme_in_list(host) {
            Some(_) if self.are_peers_ready_for_tls() => Reason::PeersWithoutTls(host.name()),
            other => other.unwrap_or_else(|| Reason::Moved(host.name())),
        }
    }

    /// Checks that each running member of Quorate's own has the schemes and the ports that the inventory has.
    /// If not, the controller asks it at the wrong URL, too.
    pub(crate) fn check_urls(&self) -> Planned {
        let kind = |url: &String| url.parse::<Endpoint>().ok().map(|it| (it.scheme(), it.address().port));
        let differs = |host: &&Host<'_>| {
            let is_own = host.has_process() && host.data == Data::Own && !host.wanted.keeps_files;
            let urls = host.facts.filter(|it| is_own && it.configured).map(|it| &it.next_start.urls);
            let mut wanted = [&host.wanted.client, &host.wanted.peer].into_iter().filter_map(kind);
            urls.is_some_and(|urls| {
                !urls.is_empty() && wanted.any(|it| urls.iter().all(|url| kind(url) != Some(it)))
            })
        };
        let hosts: Vec<String> = self.hosts.iter().filter(differs).map(Host::name).collect();
        if hosts.is_empty() { Ok(()) } else { Err(Reason::OtherUrls(hosts)) }
    }

    /// Checks that each member that has moved can start at its new address.
    pub(crate) fn check_addresses(&self) -> Planned {
        let stale: Vec<NewAddress> =
            self.new_addresses().into_iter().filter(|moved| moved.is_stale).collect();
        if stale.is_empty() { Ok(()) } else { Err(Reason::OldAddresses(stale)) }
    }
}
