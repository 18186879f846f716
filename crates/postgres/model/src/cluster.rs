//! The instances of one cluster with Patroni's keys, and what follows from them about writes and replication.
//!
//! Not here: who may become the primary ([`crate::rule`]).

use crate::{Database, Log, Sender};

/// PostgreSQL cuts `application_name` to this many bytes.
const NAME_LENGTH: usize = 63;

/// Whether the PostgreSQL of an instance runs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum State {
    /// Its host or its data directory was not examined.
    #[default]
    Unseen,
    /// It is stopped, or accepts no connections yet.
    Stopped,
    /// It runs in recovery.
    Replica,
    /// It runs, and is not in recovery.
    Primary,
}

/// What an instance can do about the virtual IP.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Address {
    /// Nothing would give its host the address.
    #[default]
    Unmanaged,
    /// Its host gets the address if it leads.
    Managed,
    /// Its host has the address.
    Held,
}

/// A PostgreSQL with its Patroni.
#[derive(Debug, Clone, Default)]
pub struct Instance {
    /// Its name in Patroni's keys.
    pub name: String,
    /// Its host, or its name if that is unknown.
    pub host: String,
    /// Where replicas connect to it, as `host:port`.
    pub endpoint: String,
    /// Whether its PostgreSQL runs.
    pub state: State,
    /// Its Patroni runs, and so would promote it if it could.
    pub has_patroni: bool,
    /// It has the leader key. If the keys are unknown, it runs as a primary.
    pub leads: bool,
    /// Its tags keep it from becoming the primary.
    pub no_failover: bool,
    /// Its tags keep it from becoming a synchronous replica.
    pub no_sync: bool,
    /// What it can do about the virtual IP.
    pub address: Address,
    /// What its host has read.
    pub database: Database,
}

/// Patroni's key `sync`. As long as it exists, Patroni promotes no instance that lacks a confirmed row.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Synchronous {
    /// The primary that has written it.
    pub leader: String,
    /// The replicas for which its commits wait.
    pub standbys: Vec<String>,
    /// How many of these may lack a commit.
    pub quorum: u32,
}

impl Synchronous {
    /// Whether this is one of its replicas.
    pub fn has_standby(&self, name: &str) -> bool {
        self.standbys.iter().any(|standby| standby.eq_ignore_ascii_case(name))
    }

    /// Whether this instance has every confirmed row.
    pub(crate) fn vouches_for(&self, name: &str) -> bool {
        self.leader.eq_ignore_ascii_case(name) || self.quorum == 0 && self.has_standby(name)
    }
}

/// What Patroni has recorded in etcd about where the rows are.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Record {
    /// The system identifier, from the key `initialize`.
    pub identifier: Option<u64>,
    /// The key `sync`.
    pub sync: Option<Synchronous>,
    /// The timeline of the last promotion, from the key `history`.
    pub timeline: Option<u32>,
    /// The position that the last primary has last reported.
    pub position: Option<u64>,
}

/// A PostgreSQL cluster.
#[derive(Debug, Clone, Default)]
pub struct Cluster {
    /// Each instance that is known, be it only by name.
    pub instances: Vec<Instance>,
    /// `None` if the keys could not be read.
    pub record: Option<Record>,
    /// It has `synchronous_mode`.
    pub is_synchronous: bool,
    /// `maximum_lag_on_failover`.
    pub max_lag: u64,
}

/// What happens to a write on a primary.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Writes {
    /// It is confirmed.
    Work,
    /// Its commit waits for a replica.
    Wait,
    /// It is rejected.
    AreRejected,
}

impl Instance {
    /// Whether its PostgreSQL was seen to run.
    pub fn runs(&self) -> bool {
        matches!(self.state, State::Primary | State::Replica)
    }

    /// What happens to a write; `None` if its server has not answered.
    pub fn writes(&self) -> Option<Writes> {
        let view = self.database.seen()?;
        let lacks_replica = view.needs_replica && !view.senders.iter().any(|sender| sender.is_synchronous);
        Some(match () {
            () if view.is_read_only => Writes::AreRejected,
            () if view.waiting > 0 || lacks_replica => Writes::Wait,
            () => Writes::Work,
        })
    }

    /// Its connection to this replica. A copy of the data has the same name for a while.
    pub fn sender_to(&self, replica: &Self) -> Option<&Sender> {
        let name = &replica.name[..replica.name.floor_char_boundary(NAME_LENGTH)];
        let senders = self.database.seen()?.senders.iter();
        senders.filter(|sender| sender.name.eq_ignore_ascii_case(name)).max_by_key(|sender| sender.streams)
    }
}

impl Cluster {
    /// The instance of this name.
    pub fn instance(&self, name: &str) -> Option<&Instance> {
        self.instances.iter().find(|instance| instance.name == name)
    }

    /// The instance that the others follow: the primary, or the leader of a standby cluster. A key outlives its Patroni,
    /// so a host that answers knows better.
    pub fn leader(&self) -> Option<&Instance> {
        let works =
            |instance: &Instance| instance.state == State::Unseen || instance.runs() && instance.has_patroni;
        self.instances.iter().find(|instance| instance.leads && works(instance))
    }

    /// The connection over which a replica gets the log.
    pub fn sender_to(&self, replica: &Instance) -> Option<&Sender> {
        let senders = self.instances.iter().filter_map(|instance| instance.sender_to(replica));
        senders.max_by_key(|sender| sender.streams)
    }

    /// Whether new rows arrive at a replica; `None` if neither end has answered.
    pub fn streams(&self, replica: &Instance) -> Option<bool> {
        if matches!(replica.state, State::Stopped | State::Primary) {
            return Some(false);
        }

        let receives = replica.database.seen().map(|view| view.receives);
        let is_sent = self.sender_to(replica).is_some_and(|sender| sender.streams);
        let is_upstream = |other: &&Instance| match &replica.database.upstream {
            Some(endpoint) => other.endpoint == *endpoint,
            None => other.leads && other.name != replica.name,
        };
        match self.instances.iter().find(is_upstream) {
            _ if is_sent => Some(receives != Some(false)),
            Some(upstream) if upstream.database.seen().is_some() || upstream.state == State::Stopped => {
                Some(false)
            }
            _ => receives,
        }
    }

    /// The bytes that only this replica has, if a promotion has left them behind.
    pub fn divergence(&self, replica: &Instance) -> Option<u64> {
        let (leader, own): (&Log, &Log) =
            (self.leader()?.database.log.as_ref()?, replica.database.log.as_ref()?);
        let has_diverged = self.has_own_data(replica)
            && own.has_diverged_from(leader)
            && self.streams(replica) != Some(true);
        has_diverged.then(|| leader.lacks(own))
    }

    /// The system identifier of the cluster, unless its instances differ and nothing decides between them.
    pub fn identifier(&self) -> Option<u64> {
        let mut all = self.instances.iter().filter_map(|instance| instance.database.identifier);
        let common = all.next().filter(|first| all.all(|other| other == *first));
        let recorded = self.record.as_ref().and_then(|record| record.identifier);
        self.leader().and_then(|leader| leader.database.identifier).or(recorded).or(common)
    }

    /// Whether an instance has a database of this cluster.
    pub fn has_own_data(&self, instance: &Instance) -> bool {
        instance.database.identifier.is_some() && instance.database.identifier == self.identifier()
    }

    /// The key `sync`, if Patroni goes by it.
    pub fn sync(&self) -> Option<&Synchronous> {
        self.record.as_ref()?.sync.as_ref().filter(|_| self.is_synchronous)
    }
}
