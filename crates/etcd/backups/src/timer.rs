//! The backup timer of a member: the job that the controller gives it, and what its state means.
//!
//! Time is divided into periods since 1970. The members take their turns one after another in each period, and one that
//! finds the period's snapshot in the off-site location saves none. So they need no quorum, and write no key.
//!
//! Not here: the units and the run of a job (`etcd_timer` in the helper).

use crate::catalogue::{Catalogue, Entry, Listing};
use crate::file::{SEALED, Source};
use crate::identity::Identity;
use crate::location::S3Settings;
use crate::retention::Retention;
use crate::room::Budget;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

const MINUTE: u64 = 60;
const HOUR: u64 = 60 * MINUTE;
const DAY: u64 = 24 * HOUR;

/// What the inventory demands of one member's timer. It has no secret.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Policy {
    /// The length of a period, in seconds.
    pub period: u64,
    /// The number of members with a timer.
    pub members: u64,
    /// How many of them have their turn before this one.
    pub place: u64,
    /// The seconds after which a run is ended.
    pub timeout: u64,
    /// The public keys. Without any, snapshots stay on the member's host, and are plain unless the job has a key.
    pub recipients: Vec<String>,
    /// The folder of the snapshots on the host.
    pub folder: String,
    /// Which ones stay there while they are not copied.
    pub retention: Retention,
    /// How much space they may take there.
    pub budget: Budget,
    /// The off-site location.
    pub copy: Option<String>,
    /// Which ones stay there.
    pub copy_retention: Retention,
    /// The directory of node_exporter's textfile collector.
    pub metrics: Option<String>,
    /// The member's URL for clients.
    pub endpoint: String,
    /// Its data directory.
    pub data: String,
    /// Whether the inventory asks for no timer. This one copies nothing, and does not depend on the other members.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_default: bool,
}

impl Policy {
    /// Whether its snapshots come with archives of keys.
    pub fn has_archives(&self) -> bool {
        !self.is_default && !self.recipients.is_empty()
    }

    /// Whether this member may name a snapshot after this time. Members that run together must not use the same name.
    pub fn owns(&self, time: jiff::Timestamp) -> bool {
        time.as_second().abs_diff(self.place.cast_signed()).is_multiple_of(self.members.max(1))
    }

    /// The value of systemd's `OnCalendar`; `None` unless the period divides a minute, an hour or a day.
    pub fn calendar(&self) -> Option<String> {
        let Self { period, members, place, .. } = *self;
        // all turns are in the first half of the period
        let offset = place * (period / (2 * members.max(1))).min(10 * MINUTE);
        let (hour, minute, second) = (offset / HOUR, offset % HOUR / MINUTE, offset % MINUTE);
        let steps = |unit: u64, whole: u64| {
            period < whole && period.is_multiple_of(unit) && whole.is_multiple_of(period)
        };
        let time = match period {
            DAY => format!("{hour}:{minute}:{second}"),
            _ if steps(HOUR, DAY) => format!("{hour}/{}:{minute}:{second}", period / HOUR),
            _ if steps(MINUTE, HOUR) => format!("*:{minute}/{}:{second}", period / MINUTE),
            10.. if steps(1, MINUTE) => format!("*:*:{second}/{period}"),
            _ => return None,
        };
        Some(format!("*-*-* {time} UTC"))
    }
}

/// A key of age for a passphrase.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LockedKey {
    /// The public key.
    pub public: String,
    /// The private key, in a vault with that passphrase. Each snapshot begins with it.
    pub vault: String,
}

/// All that a run needs. Only root can read it on the host.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Job {
    /// What the inventory demands.
    pub policy: Policy,
    /// For the facts of each snapshot.
    pub source: Source,
    /// How to connect to S3.
    pub s3: S3Settings,
    /// The content of its `ca_file`.
    pub s3_ca: String,
    /// Sets of etcdctl's variables, in the order in which they are tried.
    pub credentials: Vec<BTreeMap<String, String>>,
    /// The hash of the member's unit, settings and certificates, if an archive has them.
    pub files: Option<String>,
    /// Encrypts the snapshots if the inventory has a passphrase, and no public keys.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key: Option<LockedKey>,
}

impl Job {
    /// Whether its snapshots are encrypted.
    pub fn encrypts(&self) -> bool {
        self.key.is_some() || !self.policy.recipients.is_empty()
    }
}

/// A timer that is set up.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Installed {
    /// The name with which its snapshots begin.
    pub cluster: String,
    /// That of its job.
    pub policy: Policy,
    /// That of its job.
    pub source: Source,
    /// That of its job.
    pub key: Option<LockedKey>,
    /// Whether the member's unit, settings or certificates have changed since they were archived.
    pub has_other_files: bool,
    /// Whether systemd starts the job.
    pub is_active: bool,
    /// Whether the job runs now.
    pub is_running: bool,
    /// Why the last run has failed.
    pub error: Option<String>,
    /// How many runs in a row have failed.
    pub failures: u64,
    /// The snapshots on the host.
    pub listing: Listing,
    /// What the host knows about the cluster's life.
    pub identity: Identity,
}

impl Installed {
    /// Whether its failure is not known to be the first. A single run also fails during an outage, and one on a full disk
    /// is not counted.
    pub fn keeps_failing(&self) -> bool {
        self.error.is_some() && self.failures != 1
    }

    /// Whether its snapshots are encrypted.
    pub fn encrypts(&self) -> bool {
        self.key.is_some() || !self.policy.recipients.is_empty()
    }
}

/// The timer of a host that has answered.
#[derive(Debug, Clone)]
pub struct HostTimer {
    /// Its name in the inventory.
    pub host: String,
    /// What it should have.
    pub wanted: Policy,
    /// What it has.
    pub installed: Option<Installed>,
}

impl HostTimer {
    /// A timer that no inventory at hand describes.
    pub fn found(host: String, installed: Installed) -> Self {
        Self { host, wanted: installed.policy.clone(), installed: Some(installed) }
    }

    /// The snapshots on its host, with their `HOST:FOLDER`.
    pub fn snapshots(&self) -> Option<(String, &Listing)> {
        let installed = self.installed.as_ref()?;
        Some((format!("{}:{}", self.host, installed.policy.folder), &installed.listing))
    }
}

/// What is wrong with the timers of a cluster, the worst first.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
#[expect(missing_docs, reason = "the sentence of each variant explains it and its fields")]
pub enum TimerFault {
    #[error("{0}")]
    Invalid(String),
    #[error("the last backup on {host} has failed: {why}")]
    Failed { is_first: bool, host: String, why: String },
    #[error(
        "the backup timer on {0} saves plain snapshots, although the inventory has a passphrase or recipients"
    )]
    Plain(String),
    #[error("the backup timer on {0} is stopped")]
    Stopped(String),
    #[error("there is no backup timer on {0}, although etcd_backup_on_members is set")]
    Missing(String),
    #[error("the backup timer on {0} differs from the inventory")]
    Differs(String),
    #[error(
        "the copy of the newest snapshot, {0}, is missing or truncated in the off-site location. If that is a folder, check \
         first that the members and the controller have the same share mounted there"
    )]
    NotCopied(String),
    #[error("the members have saved no snapshot in the last two periods")]
    Late,
    #[error("the backups on {0} lack the latest keys, certificates or settings")]
    OldFiles(String),
}

impl TimerFault {
    /// The worst one. `keys` is the name of the archive with the project's present keys. `is_listed` is false if there
    /// is an off-site location whose content is unknown.
    pub fn of(timers: &[HostTimer], keys: Option<&str>, all: &Catalogue, is_listed: bool) -> Option<Self> {
        let newest: Option<&Entry> = all.entries.iter().find(|entry| entry.is_copy && entry.is_usable());
        let is_settled =
            is_listed && timers.iter().flat_map(|timer| &timer.installed).all(|timer| !timer.is_running);
        let of_host = |HostTimer { host, wanted, installed }: &HostTimer| {
            let host = host.clone();
            let Some(installed) = installed else { return Some(Self::Missing(host)) };
            // not every controller has the key for a seal
            let saved = installed.source.keys.as_ref().map(|name| name.replace(SEALED, ".keys.age"));
            let has_other_keys = wanted.has_archives() && keys.is_some() && keys != saved.as_deref();
            let uncopied =
                newest.filter(|entry| is_settled && wanted.copy.is_some() && entry.on_member.is_some());
            let is_late =
                is_listed && newest.is_none_or(|entry| entry.age().as_secs() > 2 * wanted.period + MINUTE);
            let faults = [
                installed.error.clone().map(|why| Self::Failed {
                    is_first: !installed.keeps_failing(),
                    host: host.clone(),
                    why,
                }),
                (!installed.is_active).then(|| Self::Stopped(host.clone())),
                (installed.policy != *wanted).then(|| Self::Differs(host.clone())),
                uncopied.map(|entry| Self::NotCopied(entry.name.clone())),
                is_late.then_some(Self::Late),
                (has_other_keys || installed.has_other_files).then_some(Self::OldFiles(host)),
            ];
            faults.into_iter().flatten().next()
        };
        let mut faults: Vec<Self> = timers.iter().filter_map(of_host).collect();
        faults.sort();
        faults.into_iter().reduce(Self::with_hosts_of)
    }

    /// With only one name, a reader would believe that the other members still save snapshots.
    fn with_hosts_of(mut self, other: Self) -> Self {
        if let (Self::Stopped(hosts), Self::Stopped(host))
        | (Self::Missing(hosts), Self::Missing(host))
        | (Self::Differs(hosts), Self::Differs(host)) = (&mut self, other)
        {
            *hosts = format!("{hosts}, {host}");
        }
        self
    }
}
