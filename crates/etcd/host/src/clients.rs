//! The clients of etcd on a host.

use std::collections::BTreeMap;
use std::fmt;
use std::net::{IpAddr, SocketAddr};

use serde::{Deserialize, Serialize};
use zeroize::Zeroize as _;

/// Text that may have a password. It is not printed, and is overwritten after its use.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Secret(String);

impl From<String> for Secret {
    fn from(text: String) -> Self {
        Self(text)
    }
}

impl std::ops::Deref for Secret {
    type Target = str;

    fn deref(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("<secret>")
    }
}

impl Drop for Secret {
    fn drop(&mut self) {
        self.0.zeroize();
    }
}

/// The programs with which PostgreSQL uses etcd.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct PostgresClients {
    /// The name that both give themselves by default.
    pub hostname: String,
    /// The addresses of the host.
    pub addresses: Vec<IpAddr>,
    /// Its interfaces by name, each with its addresses and the lengths of their prefixes.
    pub interfaces: BTreeMap<String, Vec<(IpAddr, u8)>>,
    /// The TCP sockets at which its programs listen.
    pub listeners: Vec<SocketAddr>,
    /// Each Patroni that runs or is set up.
    pub patronis: Vec<Patroni>,
    /// Each vip-manager that runs or is meant to.
    pub vip_managers: Vec<VipManager>,
}

/// Whether a client runs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Activity {
    /// It runs, or is starting.
    Running,
    /// Its unit has failed.
    Failed,
    /// It was stopped, or was never started.
    #[default]
    Stopped,
}

/// The unit of a client.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Service {
    /// Its name, without `.service`.
    pub unit: String,
    /// Its state.
    pub activity: Activity,
    /// Differs for each start.
    pub invocation: String,
    /// Its main process.
    pub pid: Option<u32>,
    /// Its user, unless that is root.
    pub user: Option<String>,
    /// It starts when the host boots.
    pub is_enabled: bool,
    /// A stop ends only the main process.
    pub stops_only_main: bool,
    /// When that has started, in seconds since 1970.
    pub started: Option<i64>,
    /// No file of its configuration has changed since.
    pub knows_config: bool,
    /// Quorate has changed lines of that configuration, as the copy `FILE.before-quorate` shows.
    #[serde(default)]
    pub is_edited: bool,
    /// The text of its [`variables_file`], which is empty if it has none. `None` if its program has variables that are not
    /// those of the unit, such as a script's, which that file would not override.
    #[serde(default)]
    pub overrides: Option<Secret>,
    /// What the last check of the clients has recorded about it.
    pub record: String,
    /// The other ends of the connections of its main process.
    pub connections: Vec<SocketAddr>,
}

/// The file in which Quorate overrides variables of a client that it did not install.
pub fn variables_file(unit: &str) -> String {
    format!("/etc/quorate/{unit}.env")
}

/// The drop-in that makes the unit read it. The last one by the alphabet counts.
pub fn variables_drop_in(unit: &str) -> String {
    format!("/etc/systemd/system/{unit}.service.d/zz-quorate.conf")
}

/// A Patroni.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Patroni {
    /// The file or directory of its configuration; empty if that is only in variables.
    pub config: String,
    /// The paths of its files, in their order.
    #[serde(default)]
    pub paths: Vec<String>,
    /// `pgsql.yml` has written it.
    pub is_ours: bool,
    /// Their texts.
    pub texts: Vec<Secret>,
    /// Its own variables as `NAME=VALUE`, separated by NUL.
    pub environment: Secret,
    /// `None` if it runs without a unit.
    pub service: Option<Service>,
    /// The path of `patronictl`.
    pub patronictl: Option<String>,
    /// It waits for an answer of etcd.
    pub waits: bool,
    /// Its last complaint about etcd.
    pub error: Option<String>,
    /// The error with which it has ended, if it has not worked since.
    pub fatal: Option<String>,
    /// Its release, if it waits or is stopped.
    pub release: String,
    /// Roles of earlier releases have marked their pause.
    pub has_pause_file: bool,
    /// When `pgsql.yml` has written its certificate, in seconds since 1970.
    pub certified: Option<i64>,
    /// Its process is suspended.
    #[serde(default)]
    pub is_frozen: bool,
    /// Whether its process has a watchdog open; `None` if it has no process, or its files cannot be listed.
    #[serde(default)]
    pub has_watchdog: Option<bool>,
    /// Its database.
    pub postgres: Postgres,
}

/// The PostgreSQL of a Patroni.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Postgres {
    /// Its data directory.
    pub data: String,
    /// What is in it, and what its server says.
    #[serde(default)]
    pub database: quorate_postgres::Database,
    /// The settings of its cluster as Patroni last saw them, as JSON.
    pub settings: Secret,
    /// It has started, and neither stops nor recovers from a crash.
    pub runs: bool,
    /// It runs as a primary.
    pub is_primary: bool,
}

/// A vip-manager, with what it runs with, or else would start with.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct VipManager {
    /// Its configuration file.
    pub config: String,
    /// `pgsql.yml` has written it.
    pub is_ours: bool,
    /// The text of that file.
    pub text: Secret,
    /// The words of its command, one in each line.
    pub words: Secret,
    /// Its own variables, one in each line.
    pub environment: Secret,
    /// Its unit.
    pub service: Service,
    /// The unit `vip-manager-recheck.path` is enabled.
    #[serde(default)]
    pub is_rechecked: bool,
    /// It finds the `ip` of `pgsql.yml` first.
    #[serde(default)]
    pub is_held: bool,
    /// The release of the installed program.
    pub release: String,
}

/// Where a client logs, and what it asks.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct TracedClient {
    /// Its unit.
    pub unit: Option<String>,
    /// Its process.
    pub process: Option<u32>,
    /// The files with its certificates and its key.
    pub credentials: Vec<String>,
    /// The file to which it logs.
    pub log: Option<String>,
    /// The data directory of its PostgreSQL.
    pub data: Option<String>,
    /// The addresses at which it has to reach the others of its cluster, each after words for it.
    pub siblings: Vec<(String, String)>,
    /// The name of its static pod.
    pub pod: Option<String>,
    /// Its request, if that goes over HTTP.
    pub request: Option<ClientRequest>,
}

/// The settings with which a client reads its keys.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct ClientRequest {
    /// Its endpoints.
    pub urls: Vec<String>,
    /// It uses the v2 API.
    pub is_v2: bool,
    /// Its key, or the prefix of its keys.
    pub key: String,
    /// The file with its CAs.
    pub ca: Option<String>,
    /// The file with its certificate.
    pub certificate: Option<String>,
    /// The file with the key of that.
    pub private_key: Option<String>,
    /// Its user in etcd, and the password.
    pub login: Option<(String, Secret)>,
    /// Its user on the host, unless that is root.
    pub user: Option<String>,
}

impl ClientRequest {
    /// The files with its certificates and its key.
    pub fn files(&self) -> Vec<String> {
        [&self.ca, &self.certificate, &self.private_key].into_iter().flatten().cloned().collect()
    }
}

/// What a client says, and is told.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ClientTrace {
    /// An [excerpt](crate::excerpt::of_log) of its log.
    pub log: crate::Reading<Vec<String>>,
    /// The last lines of its logs, which tell about its present state.
    #[serde(default)]
    pub latest: Vec<String>,
    /// Sentences about its settings, and about the answers to its request.
    pub notes: Vec<String>,
    /// Why its request fails, if it does so at each of its endpoints.
    pub failure: Option<String>,
    /// Why it does not reach another one of its cluster.
    #[serde(default)]
    pub unreached: Option<String>,
    /// The error that one endpoint answers, although another one serves the same request.
    #[serde(default)]
    pub odd_answer: Option<String>,
    /// Its request is served, and finds none of its keys.
    #[serde(default)]
    pub finds_no_keys: bool,
    /// Sentences about what its files and its unit have, and its process has not.
    #[serde(default)]
    pub differences: Vec<String>,
    /// Those of its credentials that have changed or gone since its process has started.
    #[serde(default)]
    pub changed_credentials: Vec<String>,
    /// How its process is doing, by its key in etcd.
    #[serde(default)]
    pub process: TracedProcess,
}

/// What is known of a traced client besides its trace.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum TracedProcess {
    /// It does not work, or that is unknown.
    #[default]
    InDoubt,
    /// It works with the settings in its files.
    Works,
    /// It works, and its files have changed since its start. So the trace tells about its next start.
    WorksWithFormerFiles,
}

impl ClientTrace {
    /// From the text of its log.
    pub fn new(log: crate::Reading<String>) -> Self {
        let latest = log.seen().map_or_default(|text| crate::excerpt::latest(text));
        Self {
            log: log.map(|text| crate::excerpt::of_log(&text)),
            latest,
            notes: Vec::new(),
            failure: None,
            unreached: None,
            odd_answer: None,
            finds_no_keys: false,
            differences: Vec::new(),
            changed_credentials: Vec::new(),
            process: TracedProcess::InDoubt,
        }
    }

    /// Why it was not examined to the end.
    pub fn unfinished(&self) -> Option<&crate::Unread> {
        self.log.unread().filter(|why| why.may_succeed_later())
    }

    /// Whether it was seen to reach what it needs.
    pub fn is_clear(&self) -> bool {
        self.failure.is_none() && self.unreached.is_none() && self.unfinished().is_none()
    }

    /// Decides what the trace of a client that works tells about; `None` if it has nothing to tell.
    pub fn of_working(mut self) -> Option<Self> {
        let is_odd = !self.is_clear() || self.odd_answer.is_some();
        if self.failure.is_some() {
            let changed = self.changed_credentials.iter();
            self.differences.extend(changed.map(|path| format!("{path} has changed since its start")));
        }

        if self.differences.is_empty() {
            // These settings work, so a failure may be one of the imitation. It stays in the notes.
            (self.process, self.failure) = (TracedProcess::Works, None);
        } else {
            self.process = TracedProcess::WorksWithFormerFiles;
        }
        (is_odd || !self.differences.is_empty()).then_some(self)
    }

    /// Takes a sentence for each endpoint.
    pub fn add_answers(&mut self, answers: &[Result<String, String>]) {
        let sentence = |(Ok(text) | Err(text)): &Result<String, String>| crate::excerpt::printable(text);
        self.notes.extend(answers.iter().map(sentence));
        if answers.iter().all(Result::is_err) {
            self.failure = answers.first().map(sentence);
        }
    }
}

/// An address with a port in a file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NamedEndpoint {
    /// The file.
    pub file: String,
    /// The number of its line.
    pub line: u64,
    /// As it is written.
    pub endpoint: String,
}

/// The open connections of a host.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Connections {
    /// Those that were asked for.
    pub open: Vec<Connection>,
    /// The programs that have a file in which the roles update endpoints.
    pub with_files: Vec<String>,
}

/// A TCP connection.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Connection {
    /// The end on this host.
    pub local: SocketAddr,
    /// The other end.
    pub peer: SocketAddr,
    /// The ID and the name of its process, if that can be seen.
    pub process: Option<(u32, String)>,
    /// It belongs to a helper of Quorate.
    pub is_ours: bool,
}

/// A file that may have certificates.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct PemFile {
    /// Its certificates, without a key that is beside them.
    pub certificates: String,
    /// When it was last changed, in seconds since 1970.
    pub changed: i64,
}

/// What the roles have set up on a host.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub struct RoleMarks {
    /// A member with data and certificates.
    pub has_member: bool,
    /// A Patroni.
    pub has_patroni: bool,
    /// That has a password for etcd.
    pub has_login: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failure_of_a_client_that_works_counts_only_with_a_change_and_is_never_dropped() {
        for (fails, differs, has_new_key, expected) in [
            (false, false, true, None),
            (false, true, false, Some((TracedProcess::WorksWithFormerFiles, false))),
            (true, false, false, Some((TracedProcess::Works, false))),
            (true, false, true, Some((TracedProcess::WorksWithFormerFiles, true))),
            (true, true, false, Some((TracedProcess::WorksWithFormerFiles, true))),
        ] {
            let mut trace = ClientTrace::new(crate::Reading::Absent);
            trace.failure = fails.then(String::new);
            trace.differences.extend(differs.then(String::new));
            trace.changed_credentials.extend(has_new_key.then(String::new));
            let judged = trace.of_working().map(|it| (it.process, it.failure.is_some()));
            assert_eq!(judged, expected, "{fails} {differs} {has_new_key}");
        }
    }

    #[test]
    fn secret_travels_as_text_and_is_not_printed() {
        let patroni = Patroni { texts: vec!["password: hunter2".to_owned().into()], ..Patroni::default() };
        let read: Patroni = serde_json::from_str(&serde_json::to_string(&patroni).unwrap()).unwrap();
        assert_eq!(&*read.texts[0], "password: hunter2");
        assert!(!format!("{read:?}").contains("hunter2"));
    }
}
