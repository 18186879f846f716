//! Patroni's keys in etcd, as plain data.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use crate::known::PatroniFault;

/// The time by which a renewal may be late on a busy host.
const SLACK: Duration = Duration::from_secs(5);

/// Who has paused a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PauseOwner {
    /// A playbook.
    Quorate,
    /// A person, or another tool.
    Operator,
}

/// From where the leader of a standby cluster gets PostgreSQL's log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Standby {
    /// From another server.
    Stream,
    /// Only from an archive.
    Archive,
}

/// The key `config`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Settings {
    /// The time until the leader key expires.
    pub ttl: Duration,
    /// The time between two renewals.
    pub loop_wait: Duration,
    /// The time for which a renewal is tried.
    pub retry_timeout: Duration,
    /// Without etcd, a primary that reaches all its replicas keeps its role.
    pub failsafe: bool,
    /// A replica that is more bytes behind does not take over.
    pub max_lag: u64,
    /// Only a synchronous replica takes over.
    pub synchronous: bool,
    /// The setting for that has a value, be it false.
    pub has_synchronous_value: bool,
    /// With `synchronous`, a commit waits for a replica even if there is none.
    pub is_strict: bool,
    /// Whether it is a standby cluster.
    pub standby: Option<Standby>,
    /// Whether the cluster is paused.
    pub pause: Option<PauseOwner>,
    /// It has the mark of a playbook's pause, which stays if an operator ends the pause.
    pub is_marked: bool,
}

/// Patroni's defaults.
impl Default for Settings {
    fn default() -> Self {
        let (ttl, ten) = (Duration::from_secs(30), Duration::from_secs(10));
        Self {
            ttl,
            loop_wait: ten,
            retry_timeout: ten,
            failsafe: false,
            max_lag: 1 << 20,
            synchronous: false,
            has_synchronous_value: false,
            is_strict: false,
            standby: None,
            pause: None,
            is_marked: false,
        }
    }
}

/// The key of a Patroni, below `members/`.
#[derive(Debug, Clone)]
pub struct MemberKey {
    /// The ID of its lease. A new process has another one.
    pub lease: i64,
    /// The revision of its last change.
    pub revision: i64,
    /// The time since the lease was renewed.
    pub age: Duration,
    /// The lease expires within this period.
    pub expires: (Instant, Instant),
    /// Whether PostgreSQL runs as a primary.
    pub primary: bool,
    /// The state of PostgreSQL, such as `running`.
    pub state: String,
    /// Patroni has seen the pause.
    pub paused: bool,
    /// The release of Patroni.
    pub release: Vec<u32>,
    /// The address of its REST API, as `host:port`.
    pub api_address: String,
    /// Its position in PostgreSQL's log, in bytes.
    pub position: Option<u64>,
    /// Its tags keep it from becoming the primary.
    pub no_failover: bool,
    /// Its tags keep it from becoming a synchronous replica.
    pub no_sync: bool,
    /// The faults that the wrapper of `pgsql.yml` corrects in this process.
    pub corrections: Vec<String>,
}

/// The key `leader`.
#[derive(Debug, Clone)]
pub struct LeaderKey {
    /// The name of the Patroni that has it.
    pub name: String,
    /// The ID of its lease.
    pub lease: i64,
}

/// The keys of one PostgreSQL cluster.
#[derive(Debug, Clone, Default)]
pub struct ClusterKeys {
    /// The keys of the Patronis, by name.
    pub members: BTreeMap<String, MemberKey>,
    /// The key `leader`.
    pub leader: Option<LeaderKey>,
    /// The key `config`.
    pub settings: Option<Settings>,
    /// What the keys say about where the rows are.
    pub record: quorate_postgres::Record,
    /// The promotions in the key `history`, the last one last: each with its age, and the name of the new primary.
    pub promotions: Vec<(Duration, String)>,
}

impl MemberKey {
    /// Whether its release has this fault, and no wrapper corrects it.
    pub fn has(&self, fault: PatroniFault) -> bool {
        !fault.fix().is_in(&self.release) && self.corrections.iter().all(|name| name != fault.name())
    }

    /// The same, if it has named its release.
    pub fn is_known_to_have(&self, fault: PatroniFault) -> bool {
        self.release.len() >= 2 && self.has(fault)
    }

    /// Whether Patroni runs a program that must not lose its parent, such as `pg_basebackup`.
    pub(super) fn is_busy(&self) -> bool {
        let tasks = ["creating", "initializing", "bootstrap", "restarting", "stopping"];
        tasks.iter().any(|task| self.state.contains(task)) && !self.state.contains("failed")
    }
}

impl ClusterKeys {
    /// Whether the cluster is paused.
    pub fn pause(&self) -> Option<PauseOwner> {
        self.settings?.pause
    }

    /// The time between two renewals of the leader key.
    pub fn loop_wait(&self) -> Duration {
        self.settings.unwrap_or_default().loop_wait
    }

    /// Whether a working Patroni would have renewed its lease by now: the leader does so in each loop, others at least in
    /// every second one.
    pub fn is_overdue(&self, name: &str) -> bool {
        let loops = if self.leader.as_ref().is_some_and(|leader| leader.name == name) { 1 } else { 2 };
        self.members.get(name).is_some_and(|key| key.age > loops * self.loop_wait() + SLACK)
    }

    /// Whether the leader key is gone, or is no longer renewed.
    pub fn lacks_leader(&self) -> bool {
        self.leader.as_ref().is_none_or(|leader| self.is_overdue(&leader.name))
    }

    /// Whether each commit of the primary waits, since no replica can confirm it.
    pub fn holds_commits(&self) -> bool {
        let Some(leader) = &self.leader else { return false };
        let can_confirm = |(name, key): (&String, &MemberKey)| {
            *name != leader.name && key.state == "running" && !key.no_sync
        };
        let is_strict =
            self.settings.is_some_and(|it| it.synchronous && it.is_strict && it.standby.is_none());
        is_strict && !self.members.iter().any(can_confirm)
    }

    /// The leader's position in PostgreSQL's log.
    pub fn position(&self) -> Option<u64> {
        self.members.get(&self.leader.as_ref()?.name)?.position
    }

    /// Whether a Patroni does not log in again if a recent etcd has forgotten its token.
    pub fn has_old_patroni(&self) -> bool {
        self.members.values().any(|key| key.has(PatroniFault::LosesLogin))
    }
}

/// The numbers of a release, such as `4.1.1`.
pub fn release(text: &str) -> Vec<u32> {
    text.split('.').map_while(|part| part.parse().ok()).collect()
}
