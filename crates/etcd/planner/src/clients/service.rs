//! Whether the clients are served: for each database, whether it takes writes, and how many replicas stream.
//!
//! **Invariant:** only what a host has reported counts as a yes. A key in etcd outlives its Patroni.
//!
//! Not here: causes and cures ([`super::faults`]).

use std::collections::BTreeMap;
use std::fmt;

use quorate_postgres::Writes;
use serde::{Deserialize, Serialize};

use super::{Api, Clients, ClusterKeys, Patroni, Seen, UnitState, WantedClients};

/// What `status` and `doctor` print first.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Service {
    /// The PostgreSQL clusters, the worst first.
    pub databases: Vec<Database>,
    /// The hosts whose clients were not examined, and belong to none of these.
    pub unknown_clients: Vec<String>,
}

/// A PostgreSQL cluster as its applications see it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Database {
    /// Its scope.
    pub cluster: String,
    /// `None` if the host that may have the primary was not examined, or the primary has not answered.
    pub takes_writes: Option<bool>,
    /// The hosts on which a primary runs.
    pub primaries: Vec<String>,
    /// It is meant to take no writes, and has its leader.
    pub standby: bool,
    /// Its primary rejects writes by its settings.
    #[serde(default)]
    pub read_only: bool,
    /// It has no primary, and its newest rows may be only on these hosts, which were not examined.
    #[serde(default)]
    pub rows_on: Vec<String>,
    /// The primary's host has a vip-manager, but not the virtual IP.
    pub lacks_virtual_ip: bool,
    /// The other hosts that have the virtual IP, so that clients may reach a replica.
    #[serde(default)]
    pub stray_virtual_ip: Vec<String>,
    /// It has no failover.
    pub paused: bool,
    /// Its known instances, less one.
    pub replicas: usize,
    /// Those of them that receive the log.
    pub streaming: usize,
    /// Those that have a key in etcd, and were not examined.
    pub unexamined: usize,
    /// Its instances on hosts that are drained.
    #[serde(default)]
    pub drained: usize,
    /// Other hosts that stream from its primary: an archiver, another cluster, or a replica whose Patroni hangs.
    #[serde(default)]
    pub other_receivers: Vec<String>,
}

impl Service {
    /// From the facts.
    pub fn of(clients: &Clients, wanted: &WantedClients) -> Self {
        let mut all: BTreeMap<&str, Vec<&Patroni>> =
            clients.clusters().into_iter().map(|patronis| (patronis[0].prefix.as_str(), patronis)).collect();
        let drained = clients.drained_patronis().map(|it| it.prefix.as_str());
        for prefix in clients.registered().filter_map(super::Unknown::prefix).chain(drained) {
            all.entry(prefix).or_default();
        }
        let mut databases: Vec<Database> =
            all.iter().map(|(prefix, patronis)| Database::of(clients, wanted, prefix, patronis)).collect();
        databases.sort_by_key(|it| (it.takes_writes == Some(true), it.is_well()));

        let unseen = clients.unknown.iter().filter(|it| matches!(it.seen, Seen::Nothing | Seen::Failure(_)));
        // If no host of a database answers and etcd cannot be read, only the inventory knows it.
        let silent = clients
            .patronis
            .iter()
            .filter(|it| !all.contains_key(it.prefix.as_str()) && !clients.keys.contains_key(&it.prefix));
        let unknown_clients =
            unseen.map(|it| it.host.clone()).chain(silent.map(|it| it.host.clone())).collect();
        Self { databases, unknown_clients }
    }

    /// A line for each database, with whether all is well with it.
    pub fn lines(&self) -> Vec<(String, bool)> {
        let unknown = (!self.unknown_clients.is_empty()).then(|| {
            (format!("clients on {}: UNKNOWN, not examined", self.unknown_clients.join(", ")), false)
        });
        self.databases.iter().map(|it| (it.to_string(), it.is_well())).chain(unknown).collect()
    }
}

impl Database {
    fn of(clients: &Clients, wanted: &WantedClients, prefix: &str, patronis: &[&Patroni]) -> Self {
        let keys = clients.keys.get(prefix).filter(|_| patronis.iter().all(|it| it.api == Api::V3));
        let is_seen =
            |it: &&&Patroni| it.state != UnitState::Unreachable && (it.primary || !it.data.is_empty());
        let seen = || patronis.iter().filter(is_seen);
        let primaries: Vec<&&Patroni> = seen().filter(|it| it.primary && !it.is_idle).collect();
        let standby = primaries.is_empty() && seen().any(|it| clients.leads_standby(it));

        let unseen = |name: &String| seen().all(|it| it.name != *name);
        let leader = keys.and_then(|keys| keys.leader.as_ref()).map(|leader| &leader.name);
        let may_have_primary = match keys {
            Some(keys) => !keys.lacks_leader() && leader.is_some_and(unseen),
            None => patronis.is_empty() || seen().count() < patronis.len(),
        };
        let postgres = clients.postgres(prefix);
        let writes = primaries.first().and_then(|primary| postgres.instance(&primary.name)?.writes());
        let takes_writes = match primaries.len() {
            0 => (!may_have_primary).then_some(false),
            1 if keys.is_some_and(ClusterKeys::holds_commits) => Some(false),
            1 => writes.map(|writes| writes == Writes::Work),
            _ => Some(true),
        };

        let registered: Vec<&str> = clients
            .registered()
            .filter(|it| it.prefix() == Some(prefix))
            .filter_map(|it| it.name())
            .collect();
        let is_instance =
            |name: &String| registered.contains(&name.as_str()) || patronis.iter().any(|it| it.name == *name);
        let with_key = keys.into_iter().flat_map(|keys| keys.members.keys());
        let drained = clients.drained_patronis().filter(|it| it.prefix == prefix).count();
        let instances =
            patronis.len() + registered.len() + drained + wanted.missing_in(clients, prefix).len();
        let name = || prefix.trim_end_matches('/').rsplit('/').next().unwrap_or_default();
        Self {
            cluster: patronis.first().map_or_else(name, |it| it.scope()).to_owned(),
            takes_writes,
            standby,
            read_only: writes == Some(Writes::AreRejected),
            rows_on: postgres.missing_rows().map_or_default(|rows| rows.unseen),
            drained,
            stray_virtual_ip: seen()
                .filter(|it| {
                    !it.primary && !clients.leads(it) && it.vip.as_ref().is_some_and(|vip| vip.has_address)
                })
                .map(|it| it.host.clone())
                .collect(),
            other_receivers: clients.keyless(patronis),
            lacks_virtual_ip: primaries.iter().flat_map(|it| &it.vip).any(|vip| !vip.has_address),
            paused: keys.and_then(ClusterKeys::pause).is_some()
                || keys.is_none()
                    && patronis.iter().any(|it| it.settings.is_some_and(|it| it.pause.is_some())),
            replicas: instances.saturating_sub(1),
            streaming: seen().filter(|it| clients.streams(it) && !clients.leads(it)).count(),
            unexamined: with_key
                .filter(|name| is_instance(name) && unseen(name) && Some(*name) != leader)
                .count(),
            primaries: primaries.iter().map(|it| it.host.clone()).collect(),
        }
    }

    fn is_well(&self) -> bool {
        (self.standby || self.takes_writes == Some(true) && self.primaries.len() == 1)
            && !(self.lacks_virtual_ip || self.paused)
            && self.stray_virtual_ip.is_empty()
            && self.streaming == self.replicas
    }
}

impl fmt::Display for Database {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let hosts = self.primaries.join(", ");
        write!(f, "PostgreSQL {}: ", self.cluster)?;
        match (self.takes_writes, self.primaries.len()) {
            (_, count @ 2..) => write!(f, "HAS {count} PRIMARIES, on {hosts}"),
            (Some(true), _) if self.lacks_virtual_ip => {
                write!(f, "takes writes on {hosts}, but NOT AT ITS VIRTUAL IP")
            }
            (Some(true), _) if !self.stray_virtual_ip.is_empty() => {
                write!(
                    f,
                    "takes writes on {hosts}, but ITS VIRTUAL IP IS ALSO ON {}",
                    self.stray_virtual_ip.join(", ")
                )
            }
            (Some(true), _) => write!(f, "takes writes on {hosts}"),
            (Some(false), 1) if self.read_only => {
                write!(f, "TAKES NO WRITES, since the primary on {hosts} is read-only")
            }
            (Some(false), 1) => write!(f, "TAKES NO WRITES, since commits on {hosts} wait for a replica"),
            (Some(false), _) if self.standby => write!(f, "is a standby cluster"),
            (Some(false), _) if !self.rows_on.is_empty() => {
                write!(f, "TAKES NO WRITES, and its newest rows may be only on {}", self.rows_on.join(" or "))
            }
            (Some(false), _) => write!(f, "TAKES NO WRITES"),
            (None, 1) => {
                write!(f, "UNKNOWN whether it takes writes, since the primary on {hosts} does not answer")
            }
            (None, _) => write!(f, "UNKNOWN whether it takes writes, since no primary was examined"),
        }?;
        match self.replicas {
            0 => write!(f, "; no replica"),
            all => write!(f, "; {} of {all} replicas streaming", self.streaming),
        }?;
        if self.drained > 0 {
            write!(f, ", {} drained", self.drained)?;
        }
        if self.unexamined > 0 {
            write!(f, ", {} not examined", self.unexamined)?;
        }
        if !self.other_receivers.is_empty() {
            write!(f, "; also streams to {}", self.other_receivers.join(", "))?;
        }
        if self.paused { write!(f, "; PAUSED") } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests {
    use super::super::fixture::{PREFIX, clients, keys, lose, view};
    use super::super::{Owner, PauseOwner, Settings, Standby, Unknown, Unlisted, WantedPatroni};
    use super::*;

    #[test]
    fn first_line_says_whether_the_database_serves() {
        type Change = fn(&mut Clients, &mut WantedClients);
        fn silence(clients: &mut Clients, at: usize) {
            let it = &mut clients.patronis[at];
            (it.state, it.primary, it.vip) = (UnitState::Unreachable, false, None);
            it.database = quorate_postgres::Database::default();
        }
        fn only_keys(clients: &mut Clients) {
            let key = |it: Patroni| Unlisted { key: it.key(), address: it.host }.into();
            clients.unknown = std::mem::take(&mut clients.patronis).into_iter().map(key).collect();
        }
        #[rustfmt::skip] // read in columns
        let cases: &[(Change, &str, bool)] = &[
            (|_, _| {}, "takes writes on p; 1 of 1 replicas streaming", true),
            (|c, _| view(c, 0).senders[0].address = "address of r".into(), "takes writes on p; 1 of 1 replicas streaming", true),
            (|c, _| drop(c.patronis.remove(1)), "takes writes on p; no replica; also streams to r", true),
            (|c, _| c.patronis[1].vip.as_mut().unwrap().has_address = true, "takes writes on p, but ITS VIRTUAL IP IS ALSO ON r; 1 of 1 replicas streaming", false),
            (|c, _| c.keys.clear(), "takes writes on p; 1 of 1 replicas streaming", true),
            (|c, _| view(c, 1).receives = false, "takes writes on p; 0 of 1 replicas streaming", false),
            (|c, _| view(c, 0).senders.clear(), "takes writes on p; 0 of 1 replicas streaming", false),
            (|c, _| view(c, 0).waiting = 1, "TAKES NO WRITES, since commits on p wait for a replica; 1 of 1 replicas streaming", false),
            (|c, _| view(c, 0).is_read_only = true, "TAKES NO WRITES, since the primary on p is read-only; 1 of 1 replicas streaming", false),
            (|c, _| c.patronis[0].database.view = None, "UNKNOWN whether it takes writes, since the primary on p does not answer; 1 of 1 replicas streaming", false),
            (|c, _| { lose(c, 0); view(c, 1).receives = false; }, "TAKES NO WRITES, and its newest rows may be only on p; 0 of 1 replicas streaming", false),
            (|c, _| silence(c, 1), "takes writes on p; 0 of 1 replicas streaming, 1 not examined", false),
            (|c, _| { silence(c, 1); keys(c).members.remove("r"); }, "takes writes on p; 0 of 1 replicas streaming", false),
            (|_, w| w.postgres.push(WantedPatroni { host: "n".into(), prefix: PREFIX.into(), has_vip: false }), "takes writes on p; 1 of 2 replicas streaming", false),
            (|c, _| { c.patronis[0].is_idle = true; view(c, 1).receives = false; }, "TAKES NO WRITES; 0 of 1 replicas streaming", false),
            (|c, _| c.patronis[1].primary = true, "HAS 2 PRIMARIES, on p, r; 0 of 1 replicas streaming", false),
            (|c, _| c.patronis[0].vip.as_mut().unwrap().has_address = false, "takes writes on p, but NOT AT ITS VIRTUAL IP; 1 of 1 replicas streaming", false),
            (|c, _| silence(c, 0), "UNKNOWN whether it takes writes, since no primary was examined; 1 of 1 replicas streaming", false),
            (|c, _| only_keys(c), "UNKNOWN whether it takes writes, since no primary was examined; 0 of 1 replicas streaming, 1 not examined", false),
            (|c, _| { only_keys(c); keys(c).leader = None; c.unknown.remove(0); keys(c).members.remove("p"); }, "TAKES NO WRITES; no replica, 1 not examined", false),
            (|c, _| keys(c).settings = Some(Settings { pause: Some(PauseOwner::Operator), ..Settings::default() }), "takes writes on p; 1 of 1 replicas streaming; PAUSED", false),
            (|c, _| { keys(c).settings = Some(Settings { standby: Some(Standby::Stream), ..Settings::default() }); c.patronis[0].primary = false; view(c, 0).receives = true; }, "is a standby cluster; 1 of 1 replicas streaming", true),
            (|c, _| { keys(c).settings = Some(Settings { synchronous: true, is_strict: true, ..Settings::default() }); keys(c).members.remove("r"); c.patronis.remove(1); view(c, 0).senders.clear(); }, "TAKES NO WRITES, since commits on p wait for a replica; no replica", false),
        ];
        for (change, line, is_well) in cases {
            let (mut clients, mut wanted) = (clients(), WantedClients::default());
            for patroni in &mut clients.patronis {
                patroni.data = "/data".into();
            }
            change(&mut clients, &mut wanted);
            assert_eq!(
                Service::of(&clients, &wanted).lines(),
                [(format!("PostgreSQL db: {line}"), *is_well)]
            );
        }
    }

    #[test]
    fn silent_host_is_not_left_out() {
        let unknown = vec![Unknown { host: "x".into(), owner: Owner::Imported, seen: Seen::Nothing }];
        let service = Service::of(&Clients { unknown, ..Clients::default() }, &WantedClients::default());
        assert_eq!(service.lines(), [("clients on x: UNKNOWN, not examined".to_owned(), false)]);
    }
}
