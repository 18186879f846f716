//! The clients of a cluster as facts, and the rules about them: Patroni, vip-manager, API servers, and who may log in.
//!
//! **[`Clients`] × [`WantedClients`] → [`Fault`]s**, for `quorate status` and for the check at the end of an operation.
//! [`auth`] plans authentication, [`operations`] decides whether the clients survive an operation, and [`progress`]
//! whether a Patroni works.
//!
//! Not here: collecting the facts (`crates/etcd/observe/src/clients`), and restarts of clients (`crates/etcd/operations/src/actions/patroni`).

pub mod apps;
pub mod auth;
pub mod configuration;
pub mod connections;
pub mod credentials;
mod cures;
mod database;
pub mod departure;
pub mod endpoints;
mod faults;
#[cfg(test)]
mod fixture;
mod keys;
pub mod kubernetes;
mod obstacle;
pub mod operations;
pub mod pause;
mod program;
pub mod progress;
pub mod risks;
mod rivals;
pub mod secrets;
pub mod service;
mod unknown;

use std::collections::BTreeMap;

use crate::known::{Behaviour, KNOWN, PatroniFault, dotted};

pub use cures::{Adviser, Next};
pub use faults::{Fault, Severity, faults};
pub use keys::{ClusterKeys, LeaderKey, MemberKey, PauseOwner, Settings, Standby, release};
pub use obstacle::Obstacle;
pub use program::{Astray, Program};
pub use unknown::{Owner, Seen, Unknown};

/// All facts about the clients of one etcd cluster.
#[derive(Debug, Clone, Default)]
pub struct Clients {
    /// The Patronis that use the cluster, whoever installed them. One that the inventory names stays if its host is silent.
    pub patronis: Vec<Patroni>,
    /// The other clients that may use it.
    pub unknown: Vec<Unknown>,
    /// The hosts that are taken out of service. Their clients are in neither list, unless they still run.
    pub drained: BTreeMap<String, Drained>,
    /// Why the cluster could not be searched for the keys of further Patronis.
    pub unsearched: Option<String>,
    /// The keys of each PostgreSQL cluster, by their prefix. A cluster whose keys could not be read is missing.
    pub keys: BTreeMap<String, ClusterKeys>,
    /// The API servers of Kubernetes that use the cluster, and whose hosts answer.
    pub api_servers: Vec<kubernetes::ApiServer>,
    /// `None` if the cluster did not answer.
    pub auth: Option<auth::AuthFacts>,
    /// The releases of the members that answer.
    pub releases: Vec<crate::Release>,
    /// The timer on the controller that saves snapshots.
    pub timer: Option<Timer>,
    /// The certificate that expires first.
    pub first_certificate: Option<FirstCertificate>,
}

/// The certificate of a client that expires before those of the others.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub struct FirstCertificate {
    /// The host that has it, or `the controller`.
    pub host: String,
    /// Its file there.
    pub path: String,
    /// When it expires, in seconds since 1970.
    pub ends: i64,
    /// Whole days until then; negative if it has expired.
    #[serde(skip)]
    pub days: i64,
    /// Whether these are fewer than `etcd_check_days`.
    #[serde(skip)]
    pub is_due: bool,
}

/// A host of clients that is taken out of service.
#[derive(Debug, Clone, Default)]
pub struct Drained {
    /// Its record.
    pub drain: crate::facts::Drain,
    /// Its Patronis, as far as they are known.
    pub patronis: Vec<Patroni>,
    /// It has a member, too, whose finding is enough.
    pub has_member: bool,
}

/// A Patroni of which only its key is known.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Unlisted {
    /// The name of the key.
    pub key: String,
    /// The host of its REST API.
    pub address: String,
}

/// What the inventory says about the clients.
#[derive(Debug, Clone, Default)]
pub struct WantedClients {
    /// The hosts of the group `pgsql`.
    pub postgres: Vec<WantedPatroni>,
    /// The applications in `etcd_apps` that have to exist.
    pub apps: Vec<apps::App>,
    /// `etcd_auth`.
    pub auth: Option<bool>,
    /// The users in `etcd_users` that have to exist.
    pub users: Vec<String>,
    /// `etcd_backup_schedule`.
    pub schedule: Option<String>,
    /// The project has an old and a new CA.
    pub replaces_ca: bool,
}

/// A host of the group `pgsql`.
#[derive(Debug, Clone, Default)]
pub struct WantedPatroni {
    /// Its name.
    pub host: String,
    /// The prefix of its cluster's keys.
    pub prefix: String,
    /// It has `pg_vip_address`.
    pub has_vip: bool,
}

impl WantedClients {
    /// The hosts that were examined, and have no Patroni.
    fn missing<'a>(&'a self, clients: &'a Clients) -> impl Iterator<Item = &'a WantedPatroni> {
        self.postgres.iter().filter(|wanted| {
            !clients.drained.contains_key(&wanted.host)
                && clients.patronis.iter().all(|it| it.host != wanted.host)
                && clients.unknown.iter().all(|it| it.host != wanted.host || it.owner == Owner::Unlisted)
        })
    }

    /// The names of those that belong to the cluster with this prefix.
    fn missing_in(&self, clients: &Clients, prefix: &str) -> Vec<String> {
        self.missing(clients).filter(|it| it.prefix == prefix).map(|it| it.host.clone()).collect()
    }
}

/// The backup timer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Timer {
    /// The name of its units, without a suffix.
    pub unit: String,
    /// Its `OnCalendar`.
    pub schedule: String,
    /// It is started.
    pub active: bool,
    /// Its last run has failed.
    pub failed: bool,
}

/// The state of a systemd unit.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum UnitState {
    /// It runs, or systemd is starting it again.
    Running,
    /// It was stopped, or never started.
    Stopped,
    /// It has ended with an error.
    Failed,
    /// Its host does not answer.
    #[default]
    Unreachable,
}

/// The API of etcd that a Patroni uses.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Api {
    /// The section `etcd`. Its keys are invisible to the v3 API.
    V2,
    /// The section `etcd3`.
    #[default]
    V3,
}

/// A Patroni on a host.
#[derive(Debug, Clone, Default)]
pub struct Patroni {
    /// Its host in the inventory.
    pub host: String,
    /// Who writes its files, and those of its vip-manager.
    pub owner: Owner,
    /// The prefix of its cluster's keys, with `/` at the end.
    pub prefix: String,
    /// The prefix ends with the number of a group of Citus.
    pub has_group: bool,
    /// Its name in these keys.
    pub name: String,
    /// The path of its configuration; empty if it has only environment variables.
    pub config: String,
    /// Its unit; `None` if it is not the main process of one.
    pub unit: Option<String>,
    /// Whether it runs.
    pub state: UnitState,
    /// Its unit is enabled.
    pub starts_at_boot: bool,
    /// PostgreSQL keeps running if Patroni ends.
    pub keeps_postgres: bool,
    /// `pgsql.yml` has written its configuration.
    pub managed: bool,
    /// The variables that the inventory has with other values than these files, if they were compared.
    pub edited: Vec<&'static str>,
    /// The API in its configuration.
    pub api: Api,
    /// The members in its configuration, as `host:port`.
    pub endpoints: Vec<String>,
    /// Whether it connects to them with TLS.
    pub has_tls: bool,
    /// An operation can edit them.
    pub has_list: bool,
    /// It can edit its CA, certificate and login.
    pub has_access: bool,
    /// The names in its endpoints and those of vip-manager, with each address that its host finds for them.
    pub addresses: Vec<(String, String)>,
    /// What the process is connected to, as `address:port`.
    pub connections: Vec<String>,
    /// The address of its REST API, as `host:port`.
    pub api_address: String,
    /// The certificates with which it and vip-manager connect, unless `pgsql.yml` has issued them: path and days left.
    pub certificates: Vec<(String, i64)>,
    /// The process has the API, the endpoints and the login that are in the file now.
    pub knows_config: bool,
    /// Its user in etcd.
    pub user: Option<String>,
    /// What it connects with.
    pub credentials: credentials::Credentials,
    /// The ID of its process.
    pub process: Option<u32>,
    /// When its certificate was written, in seconds since 1970.
    pub certified: Option<i64>,
    /// PostgreSQL's data directory; empty if it is unknown.
    pub data: String,
    /// Its data directory is known, and no PostgreSQL runs there.
    pub is_idle: bool,
    /// PostgreSQL runs as a primary.
    pub primary: bool,
    /// Its process is suspended.
    pub is_frozen: bool,
    /// Whether its process has a watchdog open; `None` if that was not seen.
    pub has_watchdog: Option<bool>,
    /// What its host has read of PostgreSQL.
    pub database: quorate_postgres::Database,
    /// Where replicas connect to PostgreSQL, as `host:port`.
    pub endpoint: String,
    /// The settings of its cluster as it last saw them.
    pub settings: Option<Settings>,
    /// What its log has lately named as the reason why it cannot use etcd.
    pub obstacle: Option<Obstacle>,
    /// It has not got an answer from etcd since its start: the last error in its log, which may be empty.
    pub waits: Option<String>,
    /// The error with which it has ended, if it has not worked since.
    pub fatal: Option<String>,
    /// Its release, if its host was asked: if it waits or is stopped. Otherwise its key has that.
    pub release: Vec<u32>,
    /// vip-manager on its host.
    pub vip: Option<VipManager>,
}

/// vip-manager on a host.
#[derive(Debug, Clone, Default)]
pub struct VipManager {
    /// Its unit.
    pub unit: String,
    /// The ID of its process.
    pub process: Option<u32>,
    /// The path of its configuration; empty if it has only flags and environment variables.
    pub config: String,
    /// Its user in etcd: the one in its settings, or else the common name of its certificate.
    pub user: Option<String>,
    /// What it connects with.
    pub credentials: credentials::Credentials,
    /// Whether it runs.
    pub state: UnitState,
    /// Its unit is enabled.
    pub starts_at_boot: bool,
    /// `pgsql.yml` has written its configuration.
    pub managed: bool,
    /// The release of the program on its host; empty if that is unknown.
    pub release: Vec<u32>,
    /// Its release is older than 2.0, so it uses the v2 API.
    pub uses_v2: bool,
    /// The members in its configuration, as `host:port`; empty if it asks Patroni instead of etcd.
    pub endpoints: Vec<String>,
    /// Whether it connects to them with TLS.
    pub has_tls: bool,
    /// An operation can edit them.
    pub has_list: bool,
    /// It can edit its CA, certificate and login.
    pub has_access: bool,
    /// It has started after its file was written, or does not run.
    pub knows_config: bool,
    /// Its process has a connection.
    pub is_connected: bool,
    /// The name that it waits for in the leader key, if that is not the name of its Patroni.
    pub other_name: Option<String>,
    /// A unit of `pgsql.yml` restarts it if the address does not follow the role of PostgreSQL.
    pub is_rechecked: bool,
    /// It runs with the `ip` of `pgsql.yml`, which leaves the address on the host while Patroni leads there.
    pub is_held: bool,
    /// The virtual IP.
    pub address: String,
    /// The host has the virtual IP.
    pub has_address: bool,
}

impl Patroni {
    /// Whether its process runs.
    pub fn runs(&self) -> bool {
        self.state == UnitState::Running
    }

    /// Whether neither it nor its PostgreSQL is known to run.
    pub fn is_off(&self) -> bool {
        !self.runs() && (self.is_idle || self.data.is_empty())
    }

    /// Whether its data directory has no database.
    pub fn is_empty(&self) -> bool {
        self.data.starts_with('/') && self.database.identifier.is_none()
    }

    /// The addresses to which its PostgreSQL streams.
    pub fn receivers(&self) -> impl Iterator<Item = &String> {
        let senders = self.database.seen().into_iter().flat_map(|view| &view.senders);
        senders.filter(|sender| sender.streams && !sender.address.is_empty()).map(|sender| &sender.address)
    }

    /// The host of the primary that it has followed before it stopped. No key names that one once it has stopped, too.
    pub fn former_primary(&self) -> Option<&str> {
        let has_stopped = self.is_idle && self.settings.is_none_or(|settings| settings.standby.is_none());
        self.database.upstream.as_deref().filter(|_| has_stopped).map(database::host_of)
    }

    /// Whether its host shows that it does not look after a PostgreSQL, although it is meant to.
    pub fn is_stuck(&self) -> bool {
        self.state == UnitState::Failed || self.runs() && (self.is_idle || self.waits.is_some())
    }

    /// The endpoints of a cluster to which these endpoints lead from its host.
    pub fn reached(&self, known: &endpoints::Known, endpoints: &[String]) -> Vec<String> {
        let all = endpoints.iter().flat_map(|it| endpoints::spellings(it, &self.addresses));
        all.filter_map(|it| known.resolve(&self.host, &it).map(str::to_owned)).collect()
    }

    /// Whether one of these endpoints leads from its host to one of `members`.
    pub fn reaches(&self, known: &endpoints::Known, endpoints: &[String], members: &[String]) -> bool {
        self.reached(known, endpoints).iter().chain(endpoints).any(|it| members.contains(it))
    }

    /// The name of its key.
    pub fn key(&self) -> String {
        format!("{}members/{}", self.prefix, self.name)
    }

    /// Whether it runs, and has written one of these keys. A Patroni of another etcd cluster may have the same name.
    pub fn has_key_in(&self, keys: &ClusterKeys) -> bool {
        self.runs() && keys.members.get(&self.name).is_some_and(|key| key.api_address == self.api_address)
    }

    /// The name of its PostgreSQL cluster.
    pub fn scope(&self) -> &str {
        let mut parts = self.prefix.trim_end_matches('/').rsplit('/');
        parts.nth(usize::from(self.has_group)).unwrap_or_default()
    }
}

impl VipManager {
    /// Whether it gives up the virtual IP if a read from etcd fails, even if Patroni keeps the primary.
    pub fn yields_to_errors(&self) -> bool {
        !self.endpoints.is_empty() && !self.is_held && KNOWN.vip_manager.yields_to_errors.is_in(&self.release)
    }

    /// Whether it runs, and is not known to watch again after a member has stopped.
    pub fn may_lose_watch(&self) -> bool {
        let watches = self.process.is_some() && !self.endpoints.is_empty() && !self.uses_v2;
        watches && !KNOWN.vip_manager.watches_again.is_in(&self.release)
    }

    /// What is wrong with it that a restart may fix.
    pub fn fault(&self, is_primary: bool) -> Option<&'static str> {
        match (self.state, is_primary, self.has_address) {
            (_, false, true) => Some("the host has the virtual IP, but not the primary"),
            (UnitState::Failed, ..) => Some("it has failed"),
            (UnitState::Running, true, false) => Some("the host has the primary, but not the virtual IP"),
            _ => None,
        }
    }
}

impl Clients {
    /// The Patronis of each PostgreSQL cluster that exists. Hosts that do not answer prove no cluster by themselves.
    pub fn clusters(&self) -> Vec<Vec<&Patroni>> {
        let mut clusters: BTreeMap<&str, Vec<&Patroni>> = BTreeMap::new();
        for patroni in &self.patronis {
            clusters.entry(&patroni.prefix).or_default().push(patroni);
        }
        clusters.retain(|prefix, all| {
            all.iter().any(|it| it.state != UnitState::Unreachable)
                || self.keys.get(*prefix).is_some_and(|keys| keys.settings.is_some())
        });
        clusters.into_values().collect()
    }

    /// The Patronis that a drain has stopped.
    pub fn drained_patronis(&self) -> impl Iterator<Item = &Patroni> {
        self.drained.values().flat_map(|it| &it.patronis)
    }

    /// The key of a Patroni.
    pub fn key(&self, patroni: &Patroni) -> Option<&MemberKey> {
        if self.namesake(patroni).is_some() {
            return None;
        }
        self.keys.get(&patroni.prefix)?.members.get(&patroni.name)
    }

    /// Another Patroni of its cluster that has its name, and has written the key of that name.
    pub fn namesake(&self, patroni: &Patroni) -> Option<&Patroni> {
        let keys = self.keys.get(&patroni.prefix)?;
        let has_its_key = |other: &&Patroni| other.key() == patroni.key() && other.has_key_in(keys);
        self.patronis.iter().find(has_its_key).filter(|other| other.api_address != patroni.api_address)
    }

    /// Whether a Patroni has the leader key. If that key cannot be read, whether its PostgreSQL is a primary.
    pub fn leads(&self, patroni: &Patroni) -> bool {
        match self.keys.get(&patroni.prefix).filter(|_| patroni.api == Api::V3) {
            Some(_) if self.namesake(patroni).is_some() => false,
            Some(keys) => keys.leader.as_ref().is_some_and(|leader| leader.name == patroni.name),
            None => patroni.primary,
        }
    }

    /// Whether a Patroni leads a standby cluster, which takes no writes.
    pub fn leads_standby(&self, patroni: &Patroni) -> bool {
        self.leads(patroni)
            && !patroni.primary
            && self.settings(patroni).is_some_and(|it| it.standby.is_some())
    }

    /// The hosts that stream from the primary of these Patronis, if they are more than the other known instances.
    pub(crate) fn keyless(&self, patronis: &[&Patroni]) -> Vec<String> {
        let Some(primary) = patronis.iter().find(|it| it.primary) else { return Vec::new() };
        let registered = self.registered().filter(|it| it.prefix() == Some(&primary.prefix));
        let known: Vec<&String> =
            patronis.iter().map(|it| &it.host).chain(registered.map(|it| &it.host)).collect();
        let others = primary.receivers().filter(|host| !known.contains(host));
        others.filter(|_| primary.receivers().count() >= known.len()).cloned().collect()
    }

    /// The release of a Patroni; empty if it is unknown.
    pub fn release<'a>(&'a self, patroni: &'a Patroni) -> &'a [u32] {
        self.key(patroni).filter(|_| patroni.release.is_empty()).map_or(&patroni.release, |key| &key.release)
    }

    /// Whether authentication is on, and a member has this behaviour.
    pub(crate) fn has_auth_with(&self, behaviour: &Behaviour) -> bool {
        self.auth.as_ref().is_some_and(|auth| auth.enabled)
            && self.releases.iter().any(|it| it.has(behaviour))
    }

    /// Whether a Patroni cannot start, since it asks for the member list before it logs in. With `client-cert-auth`,
    /// the JSON gateway asks with the member's certificate, which is enough.
    pub(crate) fn locks_out(&self, patroni: &Patroni) -> bool {
        let release = self.release(patroni);
        patroni.api == Api::V3
            && patroni.state != UnitState::Unreachable
            && self.has_auth_with(&KNOWN.etcd.list_needs_login)
            && !(patroni.has_tls && self.auth.as_ref().is_some_and(|auth| auth.takes_certificates))
            && !release.is_empty()
            && !PatroniFault::LosesLogin.fix().is_in(release)
    }

    /// The settings of a Patroni's cluster: from etcd, or else as the Patroni last saw them.
    pub fn settings(&self, patroni: &Patroni) -> Option<Settings> {
        let keys = self.keys.get(&patroni.prefix).filter(|_| patroni.api == Api::V3);
        keys.and_then(|keys| keys.settings).or(patroni.settings)
    }
}
