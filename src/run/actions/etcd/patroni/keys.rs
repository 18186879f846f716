//! Patroni's keys in etcd: reads them, and writes the pause.
//!
//! The controller uses its own connection, not `patronictl`, so this works whatever login and endpoints Patroni has.
//!
//! **Invariant:** a pause and the mark of who made it are one write: both are in Patroni's key `config`.

use crate::run::actions::etcd::session::{EtcdSession, PAUSE, to_failure};
use crate::run::task::TaskFailure;
use quorate_etcd::kv::{Compare, CompareOp, KeyValue, ReadConsistency::Linearizable, Txn, TxnOp};
use quorate_etcd::rbac::AuthState;
use quorate_etcd::{EtcdError, MemberClient, Observation};
use quorate_value::{Dict, Value, from_json_str, to_json};
use std::collections::BTreeMap;
use std::time::{Duration, Instant, SystemTime};

/// The setting that marks a pause as a playbook's. Patroni ignores it.
pub(super) const MARK: &str = "paused_by";
/// A key whose value is different in each cluster, even in one that was rebuilt with the same ID.
const FOUNDING: &[u8] = b"quorate/founding";
/// The time by which a renewal may be late on a busy host.
const SLACK: Duration = Duration::from_secs(5);

/// Who has paused a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PauseOwner {
    Quorate,
    Operator,
}

/// The key of a Patroni, below `members/`.
#[derive(Debug, Clone)]
pub(super) struct MemberKey {
    pub(super) lease: i64,
    pub(super) revision: i64,
    /// The time since the lease was renewed.
    pub(super) age: Duration,
    /// The lease expires within this period.
    pub(super) expires: (Instant, Instant),
    /// Whether PostgreSQL runs as a primary.
    pub(super) primary: bool,
    /// Whether Patroni runs a program that must not lose its parent, such as `pg_basebackup`.
    pub(super) busy: bool,
    pub(super) paused: bool,
    pub(super) release: Vec<u32>,
}

/// The key `leader`.
#[derive(Debug, Clone)]
pub(super) struct LeaderKey {
    pub(super) name: String,
    pub(super) lease: i64,
}

/// The keys of one PostgreSQL cluster.
#[derive(Debug, Clone, Default)]
pub(super) struct ClusterKeys {
    pub(super) members: BTreeMap<String, MemberKey>,
    pub(super) leader: Option<LeaderKey>,
    pub(super) pause: Option<PauseOwner>,
    /// Whether the settings have [`MARK`]. It stays if an operator ends the pause.
    pub(super) is_marked: bool,
    pub(super) loop_wait: Duration,
}

impl ClusterKeys {
    /// Whether a working Patroni would have renewed its lease by now: the leader does so in each loop, others at least in
    /// every second one.
    pub(super) fn is_overdue(&self, name: &str) -> bool {
        let loops = if self.leader.as_ref().is_some_and(|leader| leader.name == name) { 1 } else { 2 };
        self.members.get(name).is_some_and(|key| key.age > loops * self.loop_wait + SLACK)
    }

    /// Whether a Patroni does not recognize the errors of etcd 3.6 and later.
    pub(super) fn has_old_patroni(&self) -> bool {
        self.members.values().any(|key| key.release < vec![4, 1, 1])
    }
}

/// The connection to the etcd cluster.
pub(super) struct Store<'a> {
    session: EtcdSession<'a>,
    connection: Option<(MemberClient, Observation)>,
}

impl<'a> Store<'a> {
    pub(super) fn new(session: EtcdSession<'a>) -> Self {
        Store { session, connection: None }
    }

    pub(super) async fn connect(&mut self) -> Result<MemberClient, TaskFailure> {
        let connection = match self.connection.take() {
            Some(connection) => connection,
            None => self.session.any_voter().await?,
        };
        Ok(self.connection.insert(connection).0.clone())
    }

    /// Sends requests, and repeats them on a new connection after an error, for example in an election.
    async fn retry<T, F>(&mut self, requests: impl Fn(MemberClient) -> F) -> Result<T, TaskFailure>
    where
        F: Future<Output = Result<T, EtcdError>>,
    {
        let mut tries = 1;
        loop {
            match requests(self.connect().await?).await {
                Err(_) if tries < 4 => (self.connection, tries) = (None, tries + 1),
                outcome => return outcome.map_err(to_failure),
            }
            tokio::time::sleep(PAUSE * tries).await;
        }
    }

    /// Whether `host:port` is the client URL of a member.
    pub(super) fn is_member(&self, endpoint: &str) -> bool {
        let members = self.connection.iter().flat_map(|(_, seen)| &seen.members);
        members
            .flat_map(|it| &it.client_urls)
            .any(|url| url.split_once("://").is_some_and(|it| it.1 == endpoint))
    }

    /// Whether authentication is on, and a member may report an expired login as etcd 3.6 and later do.
    pub(super) async fn has_new_errors(&mut self) -> Result<bool, TaskFailure> {
        let state = self.retry(|client| async move { client.auth_status().await }).await?;
        let mut members = self.connection.iter().flat_map(|(_, seen)| &seen.members);
        let is_new = members.any(|it| it.status.as_ref().is_none_or(|it| release(&it.version) >= vec![3, 6]));
        Ok(state == AuthState::Enabled && is_new)
    }

    /// A text that changes if the cluster is restored or rebuilt.
    pub(super) async fn history(&mut self) -> Result<String, TaskFailure> {
        let check = self.session.call.check;
        let founding = self.retry(|client| async move {
            if !check && client.get(FOUNDING, Linearizable).await?.is_none() {
                let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
                let is_absent = Compare::version(FOUNDING, CompareOp::Equal, 0);
                let put = TxnOp::put(FOUNDING, now.as_nanos().to_string(), None);
                client.txn(Txn::new().when([is_absent]).and_then([put])).await?;
            }
            client.get(FOUNDING, Linearizable).await
        });
        let founding =
            founding.await?.map(|key| quorate_agent::protocol::hex(&key.value)).unwrap_or_default();
        let ids = self.connection.iter().flat_map(|(_, seen)| &seen.cluster_ids);
        Ok(ids.map(ToString::to_string).chain([founding]).collect::<Vec<_>>().join("-"))
    }

    /// Reads the keys below a prefix that ends with `/`.
    pub(super) async fn read(&mut self, prefix: &str) -> Result<ClusterKeys, TaskFailure> {
        self.retry(|client| async move {
            let mut keys = ClusterKeys { loop_wait: Duration::from_secs(10), ..ClusterKeys::default() };
            for key in client.get_prefix(prefix.as_bytes(), Linearizable).await? {
                let path =
                    String::from_utf8_lossy(key.key.get(prefix.len()..).unwrap_or_default()).into_owned();
                if let Some(name) = path.strip_prefix("members/") {
                    keys.members.extend(member(&client, &key).await?.map(|it| (name.to_owned(), it)));
                } else if path == "leader" {
                    let name = String::from_utf8_lossy(&key.value).into_owned();
                    keys.leader = Some(LeaderKey { name, lease: key.lease.map_or(0, |it| it.raw()) });
                } else if path == "config" {
                    let settings = object(&key);
                    keys.is_marked = settings.contains_key(MARK);
                    let owner = if keys.is_marked { PauseOwner::Quorate } else { PauseOwner::Operator };
                    keys.pause = is_paused(&settings).then_some(owner);
                    let wait = settings.get("loop_wait").and_then(crate::playbook::number);
                    keys.loop_wait = Duration::from_secs(wait.map_or(10, |it| it.clamp(1.0, 3600.0) as u64));
                }
            }
            Ok(keys)
        })
        .await
    }

    /// Pauses or resumes a cluster. Without settings in etcd, Patroni has nothing to read a pause from.
    pub(super) async fn set_pause(&mut self, prefix: &str, pause: bool) -> Result<(), TaskFailure> {
        let name = &format!("{prefix}config");
        let written = self.retry(|client| async move {
            let Some(key) = client.get(name.as_bytes(), Linearizable).await? else { return Ok(()) };
            let mut settings = object(&key);
            if settings.is_empty() || pause && is_paused(&settings) {
                return Ok(());
            }
            settings.retain(|name, _| !matches!(name.as_str(), Some("pause" | MARK)));
            if pause {
                settings.insert("pause", true);
                settings.insert(MARK, "quorate");
            }
            let is_unchanged = Compare::mod_revision(name.as_str(), CompareOp::Equal, key.mod_revision);
            let put = TxnOp::put(name.as_str(), to_json(&Value::dict(settings)), None);
            if client.txn(Txn::new().when([is_unchanged]).and_then([put])).await?.succeeded {
                Ok(())
            } else {
                Err(EtcdError::Local(format!("another client changes {name} at the same time")))
            }
        });
        written.await
    }
}

/// The key of a Patroni; `None` if it has no lease, or the lease has just expired.
async fn member(client: &MemberClient, key: &KeyValue) -> Result<Option<MemberKey>, EtcdError> {
    let Some(lease) = key.lease else { return Ok(None) };
    let asked = Instant::now();
    let Some((left, granted)) = client.lease_time_left(lease).await? else { return Ok(None) };
    let (data, left) = (object(key), left.min(Duration::from_hours(24)));
    let text = |name| data.get(name).and_then(Value::as_str).unwrap_or_default();
    let tasks = ["creating", "initializing", "bootstrap", "restarting", "stopping"];
    Ok(Some(MemberKey {
        lease: lease.raw(),
        revision: key.mod_revision,
        age: granted.saturating_sub(left),
        // etcd rounds down to whole seconds
        expires: (asked + left, Instant::now() + left + Duration::from_secs(1)),
        primary: matches!(text("role"), "master" | "primary") && text("state") == "running",
        busy: tasks.iter().any(|task| text("state").contains(task)) && !text("state").contains("failed"),
        paused: is_paused(&data),
        release: release(text("version")),
    }))
}

/// The JSON object in a key; empty if it has something else.
fn object(key: &KeyValue) -> Dict {
    let value = std::str::from_utf8(&key.value).ok().and_then(|text| from_json_str(text).ok());
    value.as_ref().and_then(Value::as_dict).cloned().unwrap_or_default()
}

fn is_paused(settings: &Dict) -> bool {
    settings.get("pause").and_then(Value::to_bool_loose) == Some(true)
}

/// The numbers of a release, such as `4.1.1`.
fn release(text: &str) -> Vec<u32> {
    text.split('.').map_while(|part| part.parse().ok()).collect()
}
