//! A member as its host sees it: its process, its data, and its next start. The planner decides on this.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::creation::Creation;
use crate::id::{ClusterId, MemberId};
use crate::surroundings::Certificate;

/// Main configuration file of the members that Quorate sets up.
pub const CONFIGURATION: &str = "/etc/etcd/etcd.conf";
/// Where the role installs an official release.
pub const OFFICIAL_RELEASE: &str = "/opt/etcd/current/bin/etcd";
/// The program of a package.
pub const PACKAGED_PROGRAM: &str = "/usr/bin/etcd";
/// The output of a plain process, below its prefix.
pub const PROCESS_LOG: &str = "/etcd.log";

/// A member as its host sees it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct MemberReport {
    /// Identifies the running machine; empty if unknown. A clone has another value.
    pub machine: String,
    /// The state of etcd's process.
    pub process: Process,
    /// When the process started, in seconds since 1970.
    pub started: Option<i64>,
    /// The process has started with another configuration than the one that is on the host now.
    pub is_outdated: bool,
    /// The quota of the process, or 0 for etcd's default; `None` if the host does not know it.
    pub running_quota: Option<u64>,
    /// What is wrong around it.
    pub oddities: Vec<Oddity>,
    /// The host's time, in seconds since 1970.
    pub clock: i64,
    /// The last error in the log of a process that has ended.
    pub last_error: Option<String>,
    /// The write-ahead log; `None` if the data directory has none.
    pub data: Option<DataFacts>,
    /// The data directory has a store.
    pub store: bool,
    /// The index of the store, if the log ends before it. etcd skips all entries up to that index.
    pub store_ahead: Option<u64>,
    /// The bytes so far, while its process receives the store from the leader.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub received: Option<u64>,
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
    /// The same for the disk of its log, if that has a directory of its own.
    pub log_room: Option<Room>,
    /// Files of a member are left: a configuration of Quorate, a container or a manifest.
    pub configured: bool,
    /// Who has set the member up, if it is a unit whose files are not Quorate's.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub other_author: Option<String>,
    /// The format of its [`marks`](crate::marks), if this release cannot read it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub later_format: Option<u32>,
    /// Whether it has a container or a manifest for its member.
    pub definition: Definition,
    /// A person has started the process, or a unit that runs other programs, too. So nothing stops and starts it alone.
    pub lacks_unit: bool,
    /// If its member was set up alone: the ports at which programs listen only on a loopback address.
    pub local_ports: Vec<u16>,
    /// The settings that the next start would use.
    pub next_start: NextStart,
    /// The member that joined on this host within the last hour.
    pub joined: Option<MemberId>,
    /// The CAs that the member trusts.
    pub trusts: Option<String>,
    /// The settings that describe it, with paths as the host has them. None of them is a secret.
    pub settings: BTreeMap<String, Option<String>>,
    /// The restore that has created the data.
    pub restored: Option<Mark>,
    /// The restore that has created data beside it, which is not in place yet.
    pub staged: Option<Mark>,
    /// Its container is stopped, and has data in no volume, which nothing can read there.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_unread: bool,
    /// The data of a member that moves here is unpacked, and not in place yet.
    pub is_unpacked: bool,
    /// The programs of an official release are installed.
    pub has_official_release: bool,
    /// The folders with data that operations have moved aside, each with its bytes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub set_aside: Vec<(String, u64)>,
    /// Its pod, if that belongs to a StatefulSet.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pod: Option<PodReport>,
}

/// The pod of a member in a StatefulSet.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PodReport {
    /// The name of the pod in which the member runs.
    pub name: String,
    /// A run has put its finalizer on it.
    pub is_held: bool,
    /// The member runs in another pod meanwhile.
    pub has_substitute: bool,
    /// That pod has its former definition, since it did not serve with the present one.
    #[serde(default)]
    pub fell_back: bool,
    /// Nothing is known about its data.
    pub is_unread: bool,
    /// Its log says that its data is that of a removed member.
    pub is_removed: bool,
    /// Its data would be deleted with it.
    pub loses_data: bool,
    /// Its start script replaces its data by a snapshot of its own if it finds no majority.
    #[serde(default)]
    pub restores_itself: bool,
    /// The end of the log of a container that runs, and does not answer.
    pub last_line: Option<String>,
    /// Why Kubernetes does not start it, or ends it again.
    pub waits: Option<String>,
    /// The failed probe, if it runs, and is not ready after the time that its probes allow.
    #[serde(default)]
    pub unready: Option<String>,
    /// The last distinct errors of its containers, unless it answers and is ready.
    #[serde(default)]
    pub errors: Vec<String>,
}

/// Numbers that grow while a member works and does not answer.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Activity {
    /// The bytes of a store that the leader is sending.
    pub received: Option<u64>,
    /// The bytes of the new store that a defragmentation is writing.
    pub rewritten: Option<u64>,
    /// The bytes of the new store that a salvage is writing.
    pub salvaged: Option<u64>,
    /// The last entry of the log that its store has.
    pub applied: Option<u64>,
    /// The last entry in its log.
    pub logged: Option<u64>,
    /// The bytes of memory of its process, which grow while it reads its store at a start.
    pub memory: Option<u64>,
}

/// The bytes of a disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Room {
    /// Those that are free.
    pub free: u64,
    /// All of them.
    pub size: u64,
}

/// What can be rebuilt of damaged data.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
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
    /// What neither the store nor the log determines.
    #[serde(default)]
    pub doubts: SalvageDoubts,
}

/// The file in the directory `member` of salvaged data that lists the keys which are in doubt.
pub const KEYS_IN_DOUBT: &str = "keys-in-doubt.txt";

/// How salvaged data may differ from what etcd had.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SalvageDoubts {
    /// The first revision of each range that may lack writes, and the last one if it is known.
    pub revisions: Vec<(u64, Option<u64>)>,
    /// How many keys may be missing, have another value, or be back after their deletion.
    pub keys: usize,
    /// The first of them, in printable ASCII.
    pub first_keys: Vec<String>,
    /// How many leases were lost, and get a minute.
    pub short_leases: u64,
    /// The log does not show whether the store has its last writes.
    pub is_end_unchecked: bool,
}

impl SalvageDoubts {
    /// The warnings for a member with this data directory.
    pub fn warnings(&self, data: &str) -> Vec<String> {
        let mut lines = Vec::new();
        if !self.revisions.is_empty() {
            let range = |(first, last): &(u64, Option<u64>)| match last {
                Some(last) if last == first => first.to_string(),
                Some(last) => format!("{first} to {last}"),
                None => format!("{first} and later"),
            };
            lines.push(format!(
                "keys may be missing, have older values, or be back after their deletion, if they were written in these revisions: {}",
                self.revisions.iter().map(range).collect::<Vec<_>>().join(", ")
            ));
        }

        let named = self.first_keys.join(", ");
        match self.keys.saturating_sub(self.first_keys.len()) {
            _ if self.keys == 0 => {}
            0 => lines.push(format!("these keys are in doubt: {named}")),
            more => lines.push(format!(
                "these keys are in doubt: {named}, and {more} more. The salvage lists all in {data}/member/{KEYS_IN_DOUBT}"
            )),
        }

        if self.short_leases > 0 {
            lines.push(format!(
                "{} of the leases cannot be read. Their keys expire after a minute, unless their clients renew them",
                self.short_leases
            ));
        }
        lines
    }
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
    /// The restore has passed its last check.
    #[serde(default)]
    pub is_finished: bool,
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
#[serde(default)]
pub struct DataFacts {
    /// The end of the log; `None` if it cannot be read.
    pub log: Option<LogEnd>,
    /// Why etcd cannot start with this data. The data of healthy members is not verified.
    pub damage: Option<String>,
    /// That is because it differs from the data of the other members.
    pub differs: bool,
    /// The member list at the end of the log; empty if it was not read.
    pub members: Vec<LoggedMember>,
    /// Bytes of the store.
    pub store_size: u64,
    /// Bytes of log and store together.
    pub size: u64,
    /// Bytes of the entries that a new member would replay; 0 if this member would send it its store instead.
    #[serde(default)]
    pub history: u64,
    /// The revision of the store; `None` if it was not read.
    pub revision: Option<i64>,
    /// The alarms in the store, if it was read.
    pub alarms: StoredAlarms,
}

impl DataFacts {
    /// Whether it is of a first start that has found no majority. Restored data has such a log, too, but it has keys.
    pub fn has_never_had_a_leader(&self) -> bool {
        self.damage.is_none()
            && self.log.is_some_and(|log| log.creation() == Creation::BeforeLeader)
            && self.revision.is_some_and(|revision| revision <= 1)
    }

    /// Adds the damage that only etcd's last words show.
    pub fn add_last_error(&mut self, error: Option<&str>) {
        let Some(error) = error.filter(|_| self.damage.is_none()) else { return };
        // the leader knows how far this member's log once was
        let ends_here = |log: LogEnd| error.contains(&format!("lastIndex({})", log.index));
        if error.contains("tocommit") && self.log.is_some_and(ends_here) {
            self.damage =
                Some("it is older than the cluster expects, as after a restore of the machine".into());
        } else if error.contains("found data inconsistency with peers") {
            (self.differs, self.damage) =
                (true, Some("it differs from the data of the other members".into()));
        }
    }
}

/// An entry of the member list in a log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoggedMember {
    /// Its ID.
    pub id: MemberId,
    /// Its name; empty if it was added and has not started yet.
    pub name: String,
    /// URLs for the other members.
    pub peer_urls: Vec<String>,
    /// It has no vote.
    pub learner: bool,
    /// It has run in this cluster, so it may have voted.
    pub served: bool,
}

/// Something that a member can serve in spite of.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Oddity {
    /// Its next start would use this other data directory.
    StartsElsewhere(String),
    /// This drop-in starts it with former settings, since it has not served with those in its files.
    FellBack(String),
    /// A run has begun to restart it, and the check after that has not passed.
    Unchecked,
    /// Its container did not serve with the text that is now in this file, and has the former one again.
    NotApplied(String),
    /// Another directory has a longer log of the same member.
    DataBeside {
        /// That directory.
        path: String,
        /// The last entry of its log.
        index: u64,
    },
    /// A client's certificate beside its own has expired.
    ClientExpired(Box<Certificate>),
    /// systemd has started it again so many times, after it had ended by itself.
    Crashed(u32),
    /// Its data is on the disk with this mount point, which neither a boot nor its unit mounts.
    MountedByHand(String),
}

/// Whether a path says that its data was put out of use.
pub fn is_set_aside(path: &str) -> bool {
    let marks =
        ["purged", "aside", "replaced", "before", "backup", "bak", "old", "copy", "scratch", "tmp", "orig"];
    path.split(|c: char| !c.is_ascii_alphabetic()).any(|word| marks.contains(&word))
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
#[serde(default)]
pub struct NextStart {
    /// The file that sets `force-new-cluster`.
    pub force_new_cluster: Option<String>,
    /// `quota-backend-bytes`, if it is set.
    pub quota: Option<u64>,
    /// Its peer URL, if its certificates exist, and it would have its store in the directory of the inventory.
    pub peer: Option<String>,
    /// The URLs at which it would listen, and those that it would publish.
    pub urls: Vec<String>,
    /// The addresses and host names in each of its certificates.
    pub certified: Vec<Vec<String>>,
    /// The configuration file, if etcd reads one.
    pub config_file: Option<String>,
    /// When the first of its certificates expires, in seconds since 1970.
    pub certificate_ends: Option<i64>,
    /// When the first of its files with CAs expires.
    pub ca_ends: Option<i64>,
    /// It has `wal-dir`.
    pub has_separate_log: bool,
    /// Its unit does not start when the host boots.
    pub is_disabled: bool,
    /// Its settings that only some releases read.
    pub dated: quorate_settings::Settings,
    /// Those of such settings that are flags. etcd ends if it does not know one.
    pub dated_flags: Vec<String>,
    /// A certificate that has expired, by the host's clock.
    pub expired_certificate: Option<String>,
    /// A part of the data that the member's user cannot write.
    pub denied: Option<Denied>,
    /// Without data, the member would create a cluster of itself alone.
    pub founds_alone: bool,
    /// It has `peer-auto-tls`, and no certificate for peers that a CA has signed.
    pub signs_itself: bool,
    /// It has a certificate for peers, and a CA for theirs.
    pub has_peer_certificates: bool,
    /// Its `listen-peer-urls`.
    pub peers_at: String,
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
    pub fn is_blank(&self) -> bool {
        self.index == 0 && self.commit == 0
    }

    /// The order in which raft elects a leader: by the term of the last entry, then by its index.
    pub fn rank(&self) -> (u64, u64) {
        (self.term, self.index)
    }
}

impl MemberReport {
    /// Whether its data is that of a cluster which [nobody has used](ClusterId::is_unused).
    pub fn is_unused(&self) -> bool {
        let Some((data, log)) = self.data.as_ref().zip(self.log()) else { return false };
        // new pods of a StatefulSet form such a cluster together
        let is_new = |revision| {
            self.pod.is_some() && revision <= 1 || log.cluster.is_unused(data.members.len(), revision)
        };
        data.damage.is_none() && data.revision.is_some_and(is_new)
    }

    /// The end of the log, if it has any entry.
    pub fn log(&self) -> Option<LogEnd> {
        self.data.as_ref()?.log.filter(|log| !log.is_blank())
    }
}
