//! What can be observed of a cluster and of its hosts, as plain data.
//!
//! **Invariant:** only what members and hosts can report. What could not be determined is `None` or missing, and never
//! looks like "no".

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::Release;
use crate::endpoint::{Endpoint, place, same_place};
use crate::id::{ClusterId, MemberId};

/// Main configuration file of the members that Quorate sets up.
pub const CONFIGURATION: &str = "/etc/etcd/etcd.conf";

/// All facts about one cluster at one moment.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Facts {
    /// The answers of the members.
    pub cluster: ClusterFacts,
    /// The answers of the hosts, by their names in the inventory. A host that does not answer is missing.
    pub hosts: BTreeMap<String, HostFacts>,
    /// Those of the missing hosts that are not off, each with the reason why it could not be examined.
    pub unexamined: BTreeMap<String, String>,
    /// `quorate doctor` has looked for the causes that these facts do not show, so no advice refers to it for them.
    pub is_diagnosed: bool,
}

/// The answers of the members.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ClusterFacts {
    /// The cluster whose list `members` is.
    pub id: Option<ClusterId>,
    /// Whether decisions may rely on `members`.
    pub list: ListState,
    /// The member list.
    #[serde(with = "observed")]
    pub members: Vec<Member>,
    /// What answers at the client URL of each host, also if the host has no member in the list.
    pub ports: BTreeMap<String, Health>,
    /// etcd demands a login, and none is known that it accepts.
    pub is_denied: bool,
    /// The leader.
    pub leader: Option<MemberId>,
    /// The alarm NOSPACE is raised.
    pub no_space: bool,
    /// The alarm CORRUPT is raised.
    pub corrupt: bool,
    /// The members whose data differs from that of the majority. `None` if the data was not compared.
    pub differing: Option<Vec<MemberId>>,
    /// Pairs of running members that have no connection to each other.
    pub cuts: Vec<(MemberId, MemberId)>,
    /// The releases of the members that answer.
    pub releases: BTreeMap<MemberId, Release>,
    /// The highest revision that a member reports.
    pub revision: Option<i64>,
    /// The stores of the members that answer.
    pub stores: BTreeMap<MemberId, Store>,
    /// The bytes that a full store would need without its history; `None` if its keys were not read.
    pub values: Option<u64>,
    /// The minor release to which a downgrade was begun and not finished.
    pub downgrade: Option<Release>,
}

/// The store of a running member, in bytes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Store {
    /// All of it.
    pub size: u64,
    /// The part that is not free pages.
    pub in_use: u64,
    /// Its quota, which members report only from 3.6 on.
    pub quota: Option<u64>,
}

/// Whether the members agree on their list.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ListState {
    /// A quorum returned it.
    Agreed,
    /// Too few members returned it.
    #[default]
    Partial,
    /// Members contradict each other. One line for each list.
    Disputed(Vec<String>),
}

/// An entry of a member list.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// Its ID.
    pub id: MemberId,
    /// Its name; empty if it was added and has not started yet.
    #[serde(default)]
    pub name: String,
    /// URLs for the other members.
    #[serde(default)]
    pub peer_urls: Vec<String>,
    /// It has no vote.
    #[serde(default)]
    pub learner: bool,
    /// It has run in this cluster, so it may have voted.
    #[serde(default)]
    pub served: bool,
    /// Its host in the inventory.
    #[serde(skip)]
    pub host: Option<String>,
    /// How it answers.
    #[serde(skip)]
    pub health: Health,
    /// The size of its store in bytes.
    #[serde(skip)]
    pub size: Option<u64>,
}

impl Member {
    /// The name to show: its host, else its name, else its ID.
    pub fn label(&self) -> String {
        match &self.host {
            Some(host) => host.clone(),
            None if self.name.is_empty() => self.id.to_string(),
            None => self.name.clone(),
        }
    }

    pub(crate) fn is_healthy(&self) -> bool {
        self.health == Health::Healthy
    }
}

/// Members with the fields that only the controller knows, and that a host's report must not set.
mod observed {
    use super::{Health, Member};
    use serde::{Deserialize, Deserializer, Serializer};

    pub(super) fn serialize<S: Serializer>(members: &[Member], to: S) -> Result<S::Ok, S::Error> {
        to.collect_seq(members.iter().map(|member| (member, &member.host, &member.health, member.size)))
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<Member>, D::Error> {
        let all = Vec::<(Member, Option<String>, Health, Option<u64>)>::deserialize(from)?;
        Ok(all
            .into_iter()
            .map(|(member, host, health, size)| Member { host, health, size, ..member })
            .collect())
    }
}

/// How a member answers clients.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Health {
    /// A voter that completes reads which need a quorum, or a learner that has a leader.
    Healthy,
    /// It has a quorum, but has yet to apply so many entries.
    Behind(u64),
    /// It runs, but does not serve clients. The reason.
    NotServing(String),
    /// Its port accepts connections, but there is no answer.
    Silent,
    /// Nothing listens at its port.
    Down,
    /// It rejects the controller's certificate or login, or the controller rejects its certificate. The reason.
    Rejects(String),
    /// There is no connection to its host.
    #[default]
    Unreachable,
}

impl Health {
    /// Whether an etcd answers.
    pub(crate) fn answers(&self) -> bool {
        !matches!(self, Self::Silent | Self::Down | Self::Unreachable)
    }
}

/// The answer of a host.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostFacts {
    /// Identifies the running machine; empty if unknown. A clone has another value.
    pub machine: String,
    /// The state of etcd's process.
    pub process: Process,
    /// When the process started, in seconds since 1970.
    pub started: Option<i64>,
    /// The process has started with another configuration than the one that is on the host now.
    #[serde(default)]
    pub is_outdated: bool,
    /// The quota of the process, or 0 for etcd's default; `None` if the host does not know it.
    #[serde(default)]
    pub running_quota: Option<u64>,
    /// The host's time, in seconds since 1970.
    #[serde(default)]
    pub clock: i64,
    /// The last error in the log of a process that has ended.
    pub last_error: Option<String>,
    /// The write-ahead log; `None` if the data directory has none.
    pub data: Option<DataFacts>,
    /// The data directory has a store.
    pub store: bool,
    /// The index of the store, if the log ends before it. etcd skips all entries up to that index.
    pub store_ahead: Option<u64>,
    /// What can be rebuilt of data that is damaged.
    pub salvage: Option<Salvage>,
    /// Of damaged data that has no [`SalvageSource::Base`] yet: the first and last index of each part of its log.
    pub log_runs: Vec<(u64, u64)>,
    /// The directory that the member's settings name, if it has a log and is not the one of the inventory.
    pub other_directory: Option<OtherDirectory>,
    /// The mount point of the data directory, if `/etc/fstab` has it and nothing is mounted there.
    pub unmounted: Option<String>,
    /// Free bytes on the disk of the data directory.
    pub free: Option<u64>,
    /// The size of that disk.
    pub disk: Option<u64>,
    /// Files of a member are left: a configuration of Quorate, a container or a manifest.
    pub configured: bool,
    /// Whether it has a container or a manifest for its member.
    pub definition: Definition,
    /// A person has started the process, or a unit that runs other programs, too. So nothing stops and starts it alone.
    #[serde(default)]
    pub lacks_unit: bool,
    /// If its member was set up alone: the ports at which programs listen only on a loopback address.
    #[serde(default)]
    pub local_ports: Vec<u16>,
    /// The settings that the next start would use.
    pub next_start: NextStart,
    /// The member that joined on this host within the last hour.
    pub joined: Option<MemberId>,
    /// The member trusts none of the CAs on the controller.
    #[serde(skip)]
    pub distrusts: bool,
    /// The restore that has created the data.
    #[serde(default)]
    pub restored: Option<Mark>,
    /// The restore that has created data beside it, which is not in place yet.
    #[serde(default)]
    pub staged: Option<Mark>,
    /// The data of a member that moves here is unpacked, and not in place yet.
    #[serde(default)]
    pub is_unpacked: bool,
    /// The programs of an official release are installed.
    #[serde(default)]
    pub has_official_release: bool,
    /// What the steps of an upgrade have found out.
    #[serde(skip)]
    pub offer: Offer,
}

/// What can be rebuilt of damaged data.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Salvage {
    /// What it begins with.
    pub source: SalvageSource,
    /// The revision of that.
    pub revision: u64,
    /// The entries of the log that are applied to it.
    pub replayed: u64,
    /// The lowest revision that it can then have.
    pub lowest: u64,
    /// The highest one.
    pub highest: u64,
    /// The last entry that it then has.
    pub index: u64,
    /// Later entries that are known to have existed.
    pub lost: u64,
    /// Bytes of the store.
    pub size: u64,
}

/// What a salvage begins with.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SalvageSource {
    /// The store, which is whole.
    Store,
    /// The store as it was before its last transaction.
    PreviousStore,
    /// The pages of the store that can be read.
    Pages,
    /// A backup, or the store of another member.
    Base,
    /// An empty store, since the log has all entries.
    Log,
}

/// What a restore leaves in the data that it creates.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mark {
    /// The SHA-256 of the snapshot.
    pub snapshot: String,
    /// The token of the restored cluster.
    pub token: String,
    /// The revision of the data now.
    pub revision: Option<i64>,
}

/// The releases that a host has, and can get.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Offer {
    /// The release that its member would run after an upgrade without an installation.
    pub installed: Option<Release>,
    /// The newest release of its source.
    pub newest: Option<Release>,
}

/// The alarms that are recorded in a store. A member raises them again when it starts.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct StoredAlarms {
    /// NOSPACE.
    pub no_space: bool,
    /// The members that CORRUPT names. The ID 0 names none.
    pub corrupt: Vec<MemberId>,
}

/// The state of etcd's process.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Process {
    /// There is none.
    #[default]
    Stopped,
    /// It runs.
    Running,
    /// It exists, but a signal or the freezer has suspended it.
    Frozen,
    /// It has ended, and its runtime starts it again and again.
    Looping,
}

/// Whether a host has a container or a manifest for its member.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Definition {
    /// It has none, or its member is a unit.
    #[default]
    Missing,
    /// It has one, which may be stopped.
    Present,
    /// Its member is a static pod, but no kubelet runs that would read a manifest.
    NoKubelet,
}

/// The data of a member.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DataFacts {
    /// The end of the log; `None` if it cannot be read.
    pub log: Option<LogEnd>,
    /// Why etcd cannot start with this data. The data of healthy members is not verified.
    pub damage: Option<String>,
    /// The member list at the end of the log; empty if it was not read.
    pub members: Vec<Member>,
    /// Bytes of the store.
    pub store_size: u64,
    /// Bytes of log and store together.
    pub size: u64,
    /// The revision of the store; `None` if it was not read.
    #[serde(default)]
    pub revision: Option<i64>,
    /// The alarms in the store, if it was read.
    #[serde(default)]
    pub alarms: StoredAlarms,
}

/// A data directory that is not the one of the inventory.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OtherDirectory {
    /// Its path.
    pub path: String,
    /// The member whose data it has.
    pub member: MemberId,
}

/// The settings that the next start of a member would use.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NextStart {
    /// The file that sets `force-new-cluster`.
    pub force_new_cluster: Option<String>,
    /// `quota-backend-bytes`, if it is set.
    pub quota: Option<u64>,
    /// Its peer URL, if its certificates exist, and it would have all its data in the directory of the inventory.
    pub peer: Option<String>,
    /// The URLs at which it would listen, and those that it would publish.
    #[serde(default)]
    pub urls: Vec<String>,
    /// The addresses and host names in each of its certificates.
    #[serde(default)]
    pub certified: Vec<Vec<String>>,
    /// The configuration file, if etcd reads one.
    pub config_file: Option<String>,
    /// When the first of its certificates expires, in seconds since 1970.
    pub certificate_ends: Option<i64>,
    /// When the first of its files with CAs expires.
    #[serde(default)]
    pub ca_ends: Option<i64>,
    /// Its unit does not start when the host boots.
    #[serde(default)]
    pub is_disabled: bool,
    /// Its settings that only some releases read.
    #[serde(default)]
    pub dated: quorate_settings::Settings,
    /// Those of such settings that are flags. etcd ends if it does not know one.
    #[serde(default)]
    pub dated_flags: Vec<String>,
    /// A certificate that has expired, by the host's clock.
    pub expired_certificate: Option<String>,
    /// A part of the data that the member's user cannot write.
    #[serde(default)]
    pub denied: Option<Denied>,
    /// Without data, the member would create a cluster of itself alone.
    pub founds_alone: bool,
    /// It has `peer-auto-tls`, and no certificate for peers that a CA has signed.
    #[serde(default)]
    pub signs_itself: bool,
    /// The names in `initial-cluster`.
    pub members: Vec<String>,
}

/// A file or directory in the data that a member cannot write.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Denied {
    /// Its path.
    pub path: String,
    /// Its owner and its mode, for messages.
    pub rights: String,
    /// The member's user.
    pub user: String,
    /// The data directory.
    pub data: String,
}

impl Denied {
    /// The commands that give the member its data, and leave other files there alone. `word` quotes for a shell.
    pub fn repair(&self, word: fn(&str) -> String) -> Vec<String> {
        let (user, member) = (word(&self.user), word(&format!("{}/member", self.data)));
        let mut commands = vec![format!("chown -R {user}: {member}"), format!("chmod -R u+rwX {member}")];
        if self.path == self.data {
            let data = word(&self.data);
            commands.extend([format!("chown {user}: {data}"), format!("chmod u+rwx {data}")]);
        }
        commands
    }
}

/// The member and cluster that a write-ahead log belongs to, and its last entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogEnd {
    /// The member that wrote the log.
    pub member: MemberId,
    /// The cluster that the member belongs to.
    pub cluster: ClusterId,
    /// The term of the last entry. This is not the term of the member's last vote, which also grows with every lost
    /// election.
    pub term: u64,
    /// The index of the last entry.
    pub index: u64,
    /// The index up to which entries are known to be committed.
    pub commit: u64,
}

impl LogEnd {
    /// Whether the log has no entry. An etcd that was started after its data was lost leaves such a log, which has no
    /// record of any vote.
    pub(crate) fn is_blank(&self) -> bool {
        self.index == 0 && self.commit == 0
    }

    /// The order in which raft elects a leader: by the term of the last entry, then by its index.
    pub(crate) fn rank(&self) -> (u64, u64) {
        (self.term, self.index)
    }
}

impl HostFacts {
    /// The same facts of the host with this peer URL. The loopback URL of an only member in its log means that host,
    /// also beside voters of other hosts that have never started.
    #[must_use]
    pub fn placed(mut self, peer: &Endpoint) -> Self {
        let members = self.data.iter_mut().flat_map(|data| &mut data.members);
        let mut members: Vec<&mut Member> = members.collect();
        if members.len() > 1 {
            let is_here =
                |member: &Member| member.peer_urls.iter().any(|url| same_place(url, &peer.to_string()));
            members.retain(|member| !member.name.is_empty() || member.learner || is_here(member));
        }
        if let [only] = &mut members[..] {
            place(&mut only.peer_urls, peer);
        }
        self
    }

    /// Whether its data is that of a cluster which [nobody has used](ClusterId::is_unused).
    pub(crate) fn is_unused(&self) -> bool {
        let Some((data, log)) = self.data.as_ref().zip(self.log()) else { return false };
        data.damage.is_none()
            && data.revision.is_some_and(|revision| log.cluster.is_unused(data.members.len(), revision))
    }

    /// The end of the log, if it has any entry.
    pub(crate) fn log(&self) -> Option<LogEnd> {
        self.data.as_ref()?.log.filter(|log| !log.is_blank())
    }
}

impl ClusterFacts {
    /// Whether an etcd answers at the client URL of a host.
    pub(crate) fn answers_on(&self, host: &str) -> bool {
        self.ports.get(host).is_some_and(Health::answers)
    }

    /// Whether a voter has just completed a read that needs a quorum.
    pub fn commits(&self) -> bool {
        self.members.iter().any(|it| !it.learner && matches!(it.health, Health::Healthy | Health::Behind(_)))
    }
}

impl Facts {
    /// The index of a host's store, if no log that it can get reaches it. Its member reads, but skips new writes until then.
    pub fn skips_until(&self, host: &str) -> Option<u64> {
        let own = self.hosts.get(host)?;
        let is_of_cluster = |log: &LogEnd| own.log().is_none_or(|own| own.cluster == log.cluster);
        let logs = self.hosts.values().filter_map(HostFacts::log).filter(is_of_cluster);
        // a majority with short logs can elect one of its own, and then a longer log is of no use
        let leader =
            logs.clone().find(|log| Some(log.member) == self.cluster.leader && self.cluster.commits());
        own.store_ahead.filter(|applied| match leader {
            Some(log) => log.index < *applied,
            None => logs.clone().all(|log| log.index < *applied),
        })
    }

    /// Whether a quorum serves clients. Reads do not show that, if too many voters skip writes.
    pub fn has_quorum(&self) -> bool {
        let voters = self.cluster.members.iter().filter(|it| !it.learner);
        let applies = |it: &&Member| it.host.as_deref().and_then(|host| self.skips_until(host)).is_none();
        let working = voters.clone().filter(|it| it.health.answers()).filter(applies).count();
        self.cluster.commits()
            && (voters.clone().all(|it| applies(&it)) || working >= crate::quorum::quorum(voters.count()))
    }

    /// Whether the facts may change within seconds by themselves: a running member is starting, catching up or
    /// electing a leader. A plan on such facts could be refused for no lasting reason.
    pub fn is_unsettled(&self) -> bool {
        let runs = |host: &str| self.hosts.get(host).is_some_and(|it| it.process == Process::Running);
        let cluster = &self.cluster;
        if !cluster.commits() {
            let answers = |health: &Health| matches!(health, Health::NotServing(_));
            let running = cluster.ports.iter().filter(|(host, health)| runs(host) || answers(health));
            let voters = cluster.members.iter().filter(|it| !it.learner).count();
            return running.count()
                >= crate::quorum::quorum(if voters == 0 { cluster.ports.len() } else { voters });
        }
        let may_recover = |it: &Member| it.served && !it.is_healthy() && it.host.as_deref().is_some_and(runs);
        cluster.list != ListState::Agreed
            || !cluster.cuts.is_empty()
            || cluster.members.iter().any(may_recover)
    }
}
