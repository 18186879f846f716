//! Decides what `etcd.yml` does with the member of one host: keep and start it, purge it, create a cluster with it, let
//! it join an existing cluster, or refuse the run.
//!
//! In: the purpose of the run, the report of the cluster's members, and the state of all hosts of the run
//! ([`SetupInput`], in the format that the modules `etcd_info` and `etcd_live` return). Out: a [`Setup`]. The role
//! `etcd` gets it through the lookup `quorate.etcd_setup` and carries it out; the tests in `tests/simulation/setup.rs` do the same with
//! random clusters.
//!
//! **Invariants.** Pure: no clock, no I/O. A refusal on any host ends the run before the first change.
//!
//! * A member that has voted never starts without its data under the same ID.
//! * A cluster is created only if no host of the run has data of an existing cluster, and no other member of the
//!   cluster is running.
//! * Data is purged only if the user has ordered that, or if its member was removed from the cluster and can never
//!   start with the data again.
//!
//! Not here: whether the rest of a cluster keeps its quorum while a part is purged (the guard).

use std::collections::BTreeMap;

use quorate_host::creation::Creation;
use quorate_host::marks::{MARKS, Marks};
use quorate_settings::token_base;
use serde::Deserialize;

use crate::Reason;
use crate::facts::CONFIGURATION;
use crate::live::Liveness;
use crate::reports::{ClusterView, LiveView, MemberView};

mod refusal;
#[cfg(test)]
mod tests;

pub use refusal::SetupRefusal;

/// The purpose of the run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Purpose {
    /// Set up healthy members.
    #[default]
    Build,
    /// `-t etcd_clean`: purge the members, unless a safeguard protects them.
    Clean,
    /// `-t etcd_purge`: purge the members, even if a safeguard protects them.
    Purge,
}

/// The input of the decision about one host.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct SetupInput {
    /// The host's name in the inventory.
    pub host: String,
    /// The cluster's name in the inventory.
    pub cluster_name: String,
    /// The name of the host's member.
    pub member: String,
    /// The member's peer URL in the inventory.
    pub peer: String,
    /// Peer URLs of all members in the inventory.
    pub peers: Vec<String>,
    /// The hosts of the cluster that the run leaves out, since they are drained. They have its data.
    pub drained: Vec<String>,
    /// `etcd_init: existing`: the member joins an existing cluster. Otherwise the run creates one.
    pub existing: bool,
    /// The purpose of the run.
    pub purpose: Purpose,
    /// The user has ordered a purge, with `etcd_clean: true` or with a tag.
    pub is_ordered: bool,
    /// A purge is ordered, and no safeguard protects the data.
    pub may_purge: bool,
    /// The safeguard that protects the data, as shown to the user.
    pub protection: String,
    /// `etcd_token`.
    pub token: String,
    /// The token for a cluster that this run founds.
    pub new_token: String,
    /// `etcd_data`.
    pub data: String,
    /// `etcd_quota` in bytes; 0 if it is not known.
    pub quota: u64,
    /// This run writes `etcd.conf`, or the member does not run under systemd.
    pub configures: bool,
    /// This run has already purged the member.
    pub purged: bool,
    /// The ID of the member that was last added on this host.
    pub joined: String,
    /// The members of the cluster that the host's current member belongs to. The first item is the source: `listed` by
    /// the cluster, or `noted` in the configuration. The others are the listed peer URLs. Empty if this was not queried.
    pub neighbours: Vec<String>,
    /// The report of the cluster's members.
    pub cluster: ClusterView,
    /// The report of the host.
    pub seen: LiveView,
    /// The reports of all hosts of the run.
    pub here: BTreeMap<String, LiveView>,
}

/// What the run does with the host's member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Setup {
    /// The cluster runs, and no purge is ordered. The run has to decide again, with `existing`.
    pub applies: bool,
    /// The member is stopped, and its data is moved aside.
    pub purge: bool,
    /// The member starts with its existing data.
    pub has_data: bool,
    /// The member starts without data. The cluster already has it in the member list.
    pub joins: bool,
    /// The member starts without data, and creates a cluster together with others.
    pub founds: bool,
    /// The cluster is still being created: not all of its first members have been healthy yet. This includes a member
    /// that already has data.
    pub is_new_cluster: bool,
    /// `initial-cluster-token` for the member's configuration.
    pub token: String,
    /// The member has run in this cluster before, so the member list has its client URLs.
    pub has_served: bool,
    /// No snapshot and no other member has the data that is purged.
    pub last_copies: bool,
    /// The input `neighbours` is needed for a final decision.
    pub asks_neighbours: bool,
    /// Why the run must end before it changes anything.
    pub refusal: Option<SetupRefusal>,
    /// Why the member must not start.
    pub start_refusal: Option<SetupRefusal>,
    /// Why the configuration must not be written.
    pub configuration_refusal: Option<Reason>,
}

/// While this file exists, the member may start without data. The unit deletes it as soon as the member is healthy.
pub const JOINING: &str = "/etc/etcd/joining";

impl ClusterView {
    /// Whether the host has data of a member that this cluster has removed, and no process uses it. No member can ever
    /// start with such data again.
    fn has_removed(&self, seen: &LiveView) -> bool {
        let Some(log) = seen.log else { return false };
        let is_listed = |member: &MemberView| member.id == log.member.to_string();
        matches!(seen.verdict, Some(Liveness::Dormant | Liveness::Remnant))
            && self.cluster_ids == [log.cluster.to_string()]
            && !self.members.iter().any(is_listed)
    }
}

impl LiveView {
    /// Whether a member runs on the host, or may run there because nothing is known of it.
    fn may_run(&self) -> bool {
        self.verdict.is_none() || self.is_live()
    }

    fn file_at(&self, path: &str) -> Option<&str> {
        self.files.as_ref()?.get(path).map(String::as_str)
    }

    /// The etcd.conf that the last run wrote.
    fn configuration(&self) -> &str {
        self.file_at(CONFIGURATION).unwrap_or_default()
    }

    fn configured_value(&self, key: &str) -> String {
        let parse = || quorate_settings::readable_part(self.configuration().as_bytes());
        self.settings.get_or_init(parse).get(key).cloned().unwrap_or_default()
    }

    fn configured_token(&self) -> String {
        self.configured_value("initial-cluster-token")
    }

    /// The value of `initial-cluster-state`. A run sets it to `existing` as soon as all members of a new cluster are
    /// healthy. If the run was interrupted before that, the value is still `new`. Then the file [`JOINING`] shows
    /// whether this member was healthy; if it was and its data is lost, it must not start as a new one.
    fn configured_state(&self) -> String {
        // If the marks cannot be read, the member must not found a cluster.
        let marks = Marks::of(self.file_at(MARKS), self.configuration());
        let has_served =
            marks.ok().is_none_or(|marks| marks.deletes_joining) && self.file_at(JOINING).is_none();
        if has_served && !self.wal {
            "existing".to_owned()
        } else {
            self.configured_value("initial-cluster-state")
        }
    }

    /// Whether the host has data with a record of the member's votes.
    fn remembers(&self) -> bool {
        let is_blank = self.log.is_some_and(|log| log.is_blank());
        self.wal && self.verdict != Some(Liveness::Remnant) && !is_blank
    }

    /// The cluster that the data belongs to, if the data has a record of votes.
    fn cluster(&self) -> Option<String> {
        self.log.filter(|_| self.remembers()).map(|log| log.cluster.to_string())
    }

    /// Whether the host has data of a cluster that was fully created, and not of one that is still being created.
    fn is_of_created_cluster(&self) -> bool {
        let is_blank = self.log.is_some_and(|log| log.is_blank());
        let is_long = self.log.is_none_or(|log| log.creation() == Creation::Over);
        self.wal && !is_blank && (is_long || self.configured_state() != "new")
    }
}

impl SetupInput {
    /// Decides what to do with the host's member.
    pub fn decide(&self) -> Setup {
        let (has_data, joins) = (self.has_data(), self.joins());
        let founds = !has_data && !joins && self.creates_cluster();
        Setup {
            applies: self.meets_cluster() && self.other_cluster().is_none(),
            purge: self.purges(),
            has_data,
            joins,
            founds,
            is_new_cluster: founds || (has_data && self.is_being_created()),
            token: if founds { self.founding_token() } else { self.kept_token() },
            has_served: self.has_served(),
            last_copies: self.hosts_outside_run() == 0 || !self.cluster.quorum,
            asks_neighbours: (self.seen.may_run() || self.seen.wal) && (self.purges() || !self.existing),
            refusal: self.first_refusal(),
            start_refusal: self.cannot_start(),
            configuration_refusal: self.quota_too_small(),
        }
    }

    /// Whether a run that was neither told to purge nor to join finds a running cluster, whose creation is over.
    fn meets_cluster(&self) -> bool {
        // a learner answers, but does not return the member list
        let answers = self.cluster.live && !self.cluster.members.is_empty();
        !self.existing && !self.is_ordered && answers && !self.is_being_created()
    }

    /// Refuses a running cluster that may be that of another inventory: by this member's token, or by members that this one lacks.
    fn other_cluster(&self) -> Option<SetupRefusal> {
        let token = self.seen.configured_token();
        // a member that was taken over has the token of another tool, and its name in the inventory
        let has_our_name = self.entry().is_some_and(|entry| entry.name == self.member);
        if self.seen.wal && !token.is_empty() && !self.has_our_token(&self.seen) && !has_our_name {
            return Some(SetupRefusal::OtherToken(token));
        }

        let members: Vec<String> = self.cluster.members.iter().flat_map(|it| it.peer_urls.clone()).collect();
        let is_stranger = |member: &&MemberView| !member.peer_urls.iter().any(|url| self.peers.contains(url));
        let strangers: Vec<String> =
            self.cluster.members.iter().filter(is_stranger).flat_map(|it| it.peer_urls.clone()).collect();
        (!strangers.is_empty()).then_some(SetupRefusal::OtherCluster { members, strangers })
    }

    /// Whether the configuration on a host was written for a cluster of this inventory.
    fn has_our_token(&self, seen: &LiveView) -> bool {
        let token = seen.configured_token();
        token == self.token || token_base(&token) == self.token
    }

    /// A member with data no longer reads its token, so its configuration need not change.
    fn kept_token(&self) -> String {
        let seen =
            if self.seen.files.is_some() { &self.seen } else { &self.seen.clone().with_earlier_files() };
        if self.has_our_token(seen) { seen.configured_token() } else { self.token.clone() }
    }

    /// The token that all founders need: that of an interrupted creation, or else a new one.
    fn founding_token(&self) -> String {
        let is_founder = |seen: &&LiveView| seen.configured_state() == "new" && self.has_our_token(seen);
        let founders: Vec<&LiveView> = self.here.values().filter(is_founder).collect();
        let started = founders.iter().find(|seen| seen.wal);

        if self.hosts_outside_run() == 0 && self.purged && started.is_some() {
            return self.new_token.clone();
        }
        match started.or(founders.first()) {
            Some(seen) => seen.configured_token(),
            None if self.hosts_outside_run() == 0 => self.new_token.clone(),
            // the other hosts get their configuration in other runs
            None => self.token.clone(),
        }
    }

    /// Refuses a new quota below the size of the cluster's store.
    fn quota_too_small(&self) -> Option<Reason> {
        let size = self.cluster.members.iter().map(|member| member.status.db_size).max()?;
        let is_new = self.seen.configured_value("quota-backend-bytes") != self.quota.to_string();
        let keeps_store = self.existing || self.has_data();
        (is_new && keeps_store && (1..size).contains(&self.quota))
            .then_some(Reason::QuotaTooSmall { quota: self.quota, size })
    }

    fn only_purges(&self) -> bool {
        self.purpose != Purpose::Build
    }

    /// The number of the cluster's hosts that are not in this run.
    fn hosts_outside_run(&self) -> usize {
        self.peers.len().saturating_sub(self.here.len())
    }

    /// This host's entry in the member list.
    fn entry(&self) -> Option<&MemberView> {
        self.cluster.member_at(&self.peer)
    }

    fn has_served(&self) -> bool {
        self.entry().is_some_and(|entry| entry.started && !entry.client_urls.is_empty())
    }

    /// Whether the host has data of a previous member, but is in the member list as a new one. If the new member's ID
    /// is the one recorded when it joined, the data comes from that interrupted join. It must stay, since the cluster
    /// counts on the member's votes.
    fn has_old_data(&self) -> bool {
        let announced = self.entry().is_some_and(|entry| !entry.started && entry.id != self.joined);
        self.existing && announced && (self.seen.may_run() || self.seen.wal)
    }

    fn purges(&self) -> bool {
        let old = self.has_old_data();
        self.purpose == Purpose::Purge
            || (old && self.cluster.has_removed(&self.seen))
            || (self.may_purge && (!self.existing || self.purpose == Purpose::Clean || old))
    }

    fn has_data(&self) -> bool {
        self.seen.wal && !self.purged
    }

    fn joins(&self) -> bool {
        self.existing && !self.has_data()
    }

    /// Whether a member without data belongs to a cluster that does not exist yet.
    fn creates_cluster(&self) -> bool {
        let is_new = self.seen.configured_state() != "existing" || self.hosts_outside_run() == 0;
        self.purged || self.is_being_created() || (self.hosts_with_data().is_empty() && is_new)
    }

    /// Hosts of this run with data of a cluster that was fully created, and those that are drained.
    fn hosts_with_data(&self) -> Vec<&str> {
        let of_a_cluster = self.here.iter().filter(|(_, seen)| seen.is_of_created_cluster());
        of_a_cluster.map(|(host, _)| host).chain(&self.drained).map(String::as_str).collect()
    }

    /// Whether an earlier run was interrupted while it created this cluster. Then this run completes that and purges
    /// nothing. Other members may be healthy already: they list this one by its address, and it has not voted.
    fn is_being_created(&self) -> bool {
        let seen = &self.seen;
        let is_awaited = self.entry().is_some_and(|entry| entry.client_urls.is_empty());
        seen.configured_state() == "new"
            && self.has_our_token(seen)
            && (is_awaited || self.hosts_with_data().is_empty())
    }

    /// The first reason to refuse this run.
    fn first_refusal(&self) -> Option<SetupRefusal> {
        let keeps = self.existing && !self.has_old_data() && !self.only_purges();
        let purges = self.may_purge || self.purpose == Purpose::Purge;
        if self.seen.may_run() && !purges && !self.is_being_created() && !keeps {
            return Some(self.other_cluster().filter(|_| self.meets_cluster()).unwrap_or(SetupRefusal::Runs));
        }
        self.refuse_other_cluster().or_else(|| match (self.only_purges(), self.existing) {
            (true, _) => None,
            (false, false) => self.cannot_create().or_else(|| self.refuse_other_data()),
            (false, true) => self.cannot_join().or_else(|| self.refuse_other_data()),
        })
    }

    /// Refuses data of a cluster other than the one that answers. If no cluster answers, only the one whose data most
    /// hosts of the run have is accepted.
    fn refuse_other_data(&self) -> Option<SetupRefusal> {
        let own = self.seen.cluster().filter(|_| !self.purges())?;
        let answering = &self.cluster.cluster_ids;
        let mut hosts: BTreeMap<String, usize> = BTreeMap::new();
        for cluster in self.here.values().filter_map(LiveView::cluster) {
            *hosts.entry(cluster).or_default() += 1;
        }
        let same = hosts.remove(&own).unwrap_or(1);
        let id = if answering.is_empty() {
            hosts.into_iter().find(|(_, count)| *count >= same)?.0
        } else if answering.contains(&own) {
            return None;
        } else {
            answering[0].clone()
        };
        Some(SetupRefusal::OtherData { own, id })
    }

    /// Refuses a member of a cluster with other members. Two inventories may give their clusters the same name, so
    /// clusters are distinguished by their members.
    fn refuse_other_cluster(&self) -> Option<SetupRefusal> {
        let (source, given) = self.neighbours.split_first()?;
        let configured = self.seen.configured_value("initial-cluster");
        let noted = configured.split(',').filter_map(|entry| Some(entry.split_once('=')?.1.to_owned()));
        let all: Vec<String> = if given.is_empty() { noted.collect() } else { given.to_vec() };
        let unknown = |url: &&String| !url.is_empty() && !self.peers.contains(url);
        let strangers: Vec<String> = all.iter().filter(unknown).cloned().collect();
        // a member that its cluster lists at this host's address is running there, so not even `-t etcd_purge` may
        // purge it
        let forced = self.purpose == Purpose::Purge && (!all.contains(&self.peer) || source == "noted");
        (!strangers.is_empty() && !forced).then_some(SetupRefusal::OtherCluster { members: all, strangers })
    }

    /// Refuses to start a member without data that would create a second cluster or vote again without knowing its
    /// earlier votes.
    fn cannot_start(&self) -> Option<SetupRefusal> {
        if !self.configures && !self.has_data() && self.seen.configured_token().is_empty() {
            return Some(SetupRefusal::NotSetUp);
        }
        if !self.purged && !self.has_data() && self.has_lost_data() {
            return Some(self.data_gone());
        }
        let founds = !self.has_data() && !self.existing && !self.purged;
        (founds && self.cluster.live && !self.is_being_created()).then_some(SetupRefusal::Beside)
    }

    fn cannot_create(&self) -> Option<SetupRefusal> {
        let token = self.seen.configured_token();
        let is_other = !token.is_empty() && !self.has_our_token(&self.seen);
        let hosts_with_data = self.hosts_with_data();
        if self.hosts_outside_run() > 0 && self.cluster.live {
            let is_member = self.has_served() && self.has_data();
            return Some(if is_member { SetupRefusal::Secedes } else { SetupRefusal::Splits });
        }
        let had_data = self.seen.may_run() || self.seen.wal || self.seen.configured_state() == "existing";
        if self.hosts_outside_run() > 0 && had_data && self.purges() && !self.is_being_created() {
            return Some(SetupRefusal::RebuildsPart);
        }
        if (self.seen.may_run() || self.seen.wal) && is_other {
            return Some(SetupRefusal::OtherToken(token.clone()));
        }
        if !self.may_purge && !self.seen.remembers() && !self.is_being_created() {
            if !hosts_with_data.is_empty() {
                return Some(SetupRefusal::Forgot(hosts_with_data.into_iter().map(str::to_owned).collect()));
            }
            if self.seen.configured_state() == "existing" {
                return Some(SetupRefusal::AllGone);
            }
            if is_other {
                return Some(SetupRefusal::HalfRestored(token.clone()));
            }
        }
        // a host outside the run may have the only data of a cluster whose other members were removed
        if self.hosts_outside_run() > 0 && !self.seen.remembers() && !self.is_being_created() {
            return Some(SetupRefusal::RebuildsPart);
        }
        (self.here.len() <= self.peers.len() / 2)
            .then_some(SetupRefusal::TooFew { here: self.here.len(), of: self.peers.len() })
    }

    /// Whether the member has run before and its data is lost. Its process may still be active, because systemd
    /// restarts the unit in a loop.
    fn has_lost_data(&self) -> bool {
        let is_healthy = self.entry().is_some_and(|entry| entry.healthy);
        self.has_served() && !is_healthy && !self.seen.remembers()
    }

    fn data_gone(&self) -> SetupRefusal {
        let id = self.entry().map_or_default(|entry| entry.id.clone());
        SetupRefusal::DataGone { id, quorum: self.cluster.quorum }
    }

    fn cannot_join(&self) -> Option<SetupRefusal> {
        if self.cluster.cluster_ids.len() > 1 {
            return Some(SetupRefusal::TwoClusters(self.cluster.cluster_ids.clone()));
        }
        // a learner answers, but does not return the member list
        let is_known = self.cluster.live && !self.cluster.members.is_empty();
        if !is_known && !self.seen.remembers() {
            return Some(SetupRefusal::NothingToJoin);
        }
        if is_known && self.entry().is_none() {
            return Some(SetupRefusal::NotAnnounced);
        }
        if self.has_lost_data() {
            return Some(self.data_gone());
        }
        (self.has_old_data() && !self.may_purge && !self.cluster.has_removed(&self.seen))
            .then_some(SetupRefusal::OldData)
    }
}
