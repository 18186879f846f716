//! Patroni's keys in etcd: reads them, and writes the pause.
//!
//! The controller uses its own connection, not `patronictl`, so this works whatever login and endpoints Patroni has.
//!
//! **Invariant:** a pause and the mark of who made it are one write: both are in Patroni's key `config`.

use crate::session::{EtcdSession, PAUSE, to_failure};
use quorate_cluster::kv::ReadConsistency::{Linearizable, Serializable};
use quorate_cluster::kv::{Compare, CompareOp, KeyValue, Txn, TxnOp};
use quorate_cluster::rbac::AuthState;
use quorate_cluster::{ClusterSpec, EtcdError, MemberClient, Observation};
use quorate_planner::clients::configuration::File;
use quorate_planner::clients::endpoints::{Known, pair};
use quorate_planner::clients::{
    ClusterKeys, LeaderKey, MemberKey, PauseOwner, Settings, Standby, Unlisted, release,
};
use quorate_planner::known::KNOWN;
use quorate_planner::{Reason, Release};
use quorate_postgres::Synchronous;
use quorate_run::task::TaskFailure;
use quorate_value::{Dict, Value, from_json_str, to_json};
use std::time::{Duration, Instant, SystemTime};
use zeroize::Zeroizing;

/// The setting that marks a pause as a playbook's. Patroni ignores it.
pub const MARK: &str = "paused_by";
/// A key whose value is different in each cluster, even in one that was rebuilt with the same ID.
const FOUNDING: &[u8] = b"quorate/founding";
/// The values of `namespace` in Patroni's defaults, in Debian's package, and in widely used playbooks.
const NAMESPACES: [&str; 5] = ["/service", "/postgresql-common", "/pg", "/db", "/patroni"];
/// The number of keys in a range among which Patroni's are searched.
const MAX_KEYS: u16 = 10_000;

/// The connection to the etcd cluster.
pub struct Store<'a> {
    pub session: EtcdSession<'a>,
    connection: Option<(MemberClient, Observation)>,
}

impl<'a> Store<'a> {
    pub fn new(session: EtcdSession<'a>) -> Self {
        Store { session, connection: None }
    }

    pub async fn connect(&mut self) -> Result<MemberClient, TaskFailure> {
        let connection = match self.connection.take() {
            Some(connection) => connection,
            None => self.session.any_voter().await?,
        };
        Ok(self.connection.insert(connection).0.clone())
    }

    /// Sends requests, and repeats them on a new connection after an error, for example in an election.
    pub async fn retry<T, F>(&mut self, requests: impl Fn(MemberClient) -> F) -> Result<T, TaskFailure>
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

    /// If the members deny the keys below a prefix to the controller, what the user has to do.
    pub async fn lacks_login(&self, prefix: &str) -> Option<String> {
        let (client, _) = self.connection.as_ref().filter(|(_, seen)| seen.is_denied)?;
        let read = client.get(format!("{prefix}config").as_bytes(), Linearizable).await;
        read.is_err_and(|error| error.denies_access())
            .then(|| self.session.reach.trouble.clone().unwrap_or_else(|| Reason::NoLogin.to_string()))
    }

    /// The endpoints of the cluster.
    pub fn known(&self) -> Known {
        known(&self.session.reach.spec, self.seen())
    }

    /// The cluster as it was when the connection was made.
    pub fn seen(&self) -> Option<&Observation> {
        self.connection.as_ref().map(|(_, seen)| seen)
    }

    pub async fn has_auth(&mut self) -> Result<bool, TaskFailure> {
        Ok(self.retry(|client| async move { client.auth_status().await }).await? == AuthState::Enabled)
    }

    /// Whether authentication is on, and a member may reject an expired login in a way that an older Patroni misses.
    pub async fn rejects_old_tokens(&mut self) -> Result<bool, TaskFailure> {
        let has_auth = self.has_auth().await?;
        let may_be_new = |seen: &Observation| {
            releases(seen).iter().any(|it| it.has(&KNOWN.etcd.rejects_old_token))
                || seen.members.iter().any(|it| it.status.is_none())
        };
        Ok(has_auth && self.connection.iter().any(|(_, seen)| may_be_new(seen)))
    }

    /// The names of the members in the inventory.
    pub fn member_names(&self) -> Vec<String> {
        self.session.cluster.spec.members.iter().filter_map(|it| it.name.clone()).collect()
    }

    /// Sets the password of a user, unless it has that one. Creates the user if necessary.
    pub async fn set_password(
        &mut self,
        user: &str,
        password: &Zeroizing<String>,
    ) -> Result<(), TaskFailure> {
        let set = self.retry(|client| async move {
            client.user_add(user, Some(password)).await?;
            match client.authenticate(user, password).await {
                Err(error) if error.answer().is_some() => client.user_password(user, password).await,
                outcome => outcome,
            }
        });
        set.await
    }

    /// A text that changes if the cluster is restored or rebuilt.
    pub async fn history(&mut self) -> Result<String, TaskFailure> {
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
        let founding = founding.await?.map_or_default(|key| quorate_protocol::hex(&key.value));
        let ids = self.connection.iter().flat_map(|(_, seen)| &seen.cluster_ids);
        Ok(ids.map(ToString::to_string).chain([founding]).collect::<Vec<_>>().join("-"))
    }

    /// Reads the keys below a prefix that ends with `/`.
    pub async fn read(&mut self, prefix: &str) -> Result<ClusterKeys, TaskFailure> {
        self.retry(|client| async move { read(&client, prefix).await }).await
    }

    /// Replaces the settings of a cluster.
    pub async fn put_settings(&mut self, prefix: &str, settings: Dict) -> Result<(), TaskFailure> {
        let (name, value) = (&format!("{prefix}config"), &to_json(&Value::dict(settings)));
        self.retry(|client| async move { client.put(name.as_bytes(), value.as_bytes(), None).await })
            .await
            .map(drop)
    }

    /// Puts new addresses in place of old ones in a cluster's settings. Returns whether these had any.
    pub async fn move_addresses(
        &mut self,
        prefix: &str,
        moved: &[(&str, &str)],
    ) -> Result<bool, TaskFailure> {
        let name = &format!("{prefix}config");
        let key = self.retry(|client| async move { client.get(name.as_bytes(), Linearizable).await }).await?;
        let old = to_json(&Value::dict(key.as_ref().map_or_default(object)));
        let new = File::Patroni.with_addresses(&old, moved);
        match from_json_str(&new).ok().and_then(|it| it.as_dict().cloned()).filter(|_| new != old) {
            Some(settings) => self.put_settings(prefix, settings).await.map(|()| true),
            None => Ok(false),
        }
    }

    pub async fn set_pause(&mut self, prefix: &str, pause: bool) -> Result<(), TaskFailure> {
        self.retry(|client| async move { set_pause(&client, prefix, pause).await }).await
    }
}

/// Pauses or resumes a cluster.
pub async fn set_pause(client: &MemberClient, prefix: &str, pause: bool) -> Result<(), EtcdError> {
    let change = |settings: &mut Dict| {
        if !pause {
            settings.retain(|name, _| !matches!(name.as_str(), Some("pause" | MARK)));
        } else if !is_paused(settings) {
            settings.insert("pause", true);
            settings.insert(MARK, "quorate");
        }
    };
    edit_settings(client, prefix, false, change).await.map(drop)
}

/// Changes the settings of a cluster in one write, unless that is only a `check`. Returns whether they differ. Without
/// settings in etcd, Patroni would take the change for all of them, so nothing is written.
pub async fn edit_settings(
    client: &MemberClient,
    prefix: &str,
    check: bool,
    change: impl FnOnce(&mut Dict),
) -> Result<bool, EtcdError> {
    let name = &format!("{prefix}config");
    let Some(key) = client.get(name.as_bytes(), Linearizable).await? else { return Ok(false) };
    let present = object(&key);
    let mut settings = present.clone();
    change(&mut settings);
    if present.is_empty() || settings == present {
        return Ok(false);
    }
    let is_unchanged = Compare::mod_revision(name.as_str(), CompareOp::Equal, key.mod_revision);
    let put = TxnOp::put(name.as_str(), to_json(&Value::dict(settings)), None);
    if check || client.txn(Txn::new().when([is_unchanged]).and_then([put])).await?.succeeded {
        Ok(true)
    } else {
        Err(EtcdError::Local(format!("another client changes {name} at the same time")))
    }
}

/// Writes the key `sync` as Patroni would, unless the cluster has one or has a leader. Returns whether it has.
pub async fn create_sync(client: &MemberClient, prefix: &str, sync: &Synchronous) -> Result<bool, EtcdError> {
    let standbys = Some(sync.standbys.join(",")).filter(|names| !names.is_empty());
    let value = serde_json::json!({"leader": sync.leader, "sync_standby": standbys}).to_string();
    let are_absent =
        ["sync", "leader"].map(|name| Compare::version(format!("{prefix}{name}"), CompareOp::Equal, 0));
    let put = TxnOp::put(format!("{prefix}sync"), value, None);
    Ok(client.txn(Txn::new().when(are_absent).and_then([put])).await?.succeeded)
}

/// The Patronis that have a key with a lease, in any namespace. In a large store, only the usual ones are searched.
/// It needs no quorum: then, these are the ones that the member has known last.
pub async fn live(client: &MemberClient) -> Result<Vec<Unlisted>, EtcdError> {
    // all keys that begin with `/`, except those of Kubernetes; `0` is the next character
    let (mut names, after) = tokio::try_join!(
        Box::pin(client.key_names(b"/", b"/registry/", MAX_KEYS)),
        Box::pin(client.key_names(b"/registry0", b"0", MAX_KEYS))
    )?;
    names.extend(after);
    if names.len() >= MAX_KEYS.into() {
        for it in NAMESPACES {
            names.extend(
                client.key_names(format!("{it}/").as_bytes(), format!("{it}0").as_bytes(), MAX_KEYS).await?,
            );
        }
    }
    let names: std::collections::BTreeSet<&str> =
        names.iter().filter_map(|it| std::str::from_utf8(it).ok()).collect();
    let mut found = Vec::new();
    for name in &names {
        let Some((folder, _)) = name.rsplit_once("/members/") else { continue };
        if names.contains(format!("{folder}/initialize").as_str())
            && let Some(key) =
                client.get(name.as_bytes(), Serializable).await?.filter(|it| it.lease.is_some())
            && let Some((host, _)) = api_address(&object(&key)).rsplit_once(':')
        {
            found.push(Unlisted { key: printable(name), address: host.trim_matches(['[', ']']).to_owned() });
        }
    }
    Ok(found)
}

/// `host:port` of the REST API in a Patroni's key; empty for a key of another program.
fn api_address(data: &Dict) -> String {
    let url = data.get("api_url").and_then(Value::as_str).and_then(|it| it.strip_suffix("/patroni"));
    url.map_or_default(|it| pair(&printable(it)))
}

/// The endpoints of a cluster: those of the inventory, and those of its member list.
pub fn known(spec: &ClusterSpec, seen: Option<&Observation>) -> Known {
    let listed = seen.iter().flat_map(|seen| &seen.members);
    let listed = listed.flat_map(|it| it.client_urls.iter().map(|url| (pair(url), it.host.clone())));
    Known(
        listed
            .chain(spec.members.iter().map(|it| (pair(&it.client.to_string()), Some(it.host.clone()))))
            .collect(),
    )
}

/// The releases of the members that answer.
pub fn releases(seen: &Observation) -> Vec<Release> {
    seen.members.iter().filter_map(|it| Release::parse(&it.status.as_ref()?.version)).collect()
}

/// Reads the keys below a prefix that ends with `/`.
pub async fn read(client: &MemberClient, prefix: &str) -> Result<ClusterKeys, EtcdError> {
    let mut keys = ClusterKeys::default();
    for key in client.get_prefix(prefix.as_bytes(), Linearizable).await? {
        let path = String::from_utf8_lossy(key.key.get(prefix.len()..).unwrap_or_default()).into_owned();
        if let Some(name) = path.strip_prefix("members/") {
            keys.members.extend(member(client, &key).await?.map(|it| (name.to_owned(), it)));
        } else if path == "leader" {
            let name = printable(&String::from_utf8_lossy(&key.value));
            keys.leader =
                Some(LeaderKey { name, lease: key.lease.map_or(0, quorate_cluster::kv::LeaseId::raw) });
        } else if path == "config" {
            keys.settings = settings(&object(&key));
        } else if path == "sync" {
            keys.record.sync = sync(&object(&key));
        } else if path == "initialize" {
            keys.record.identifier = String::from_utf8_lossy(&key.value).parse().ok();
        } else if path == "status" {
            keys.record.position = object(&key).get("optime").and_then(count);
        } else if path == "history" {
            let rows: Vec<Vec<serde_json::Value>> = serde_json::from_slice(&key.value).unwrap_or_default();
            let ended = rows.last().and_then(|row| u32::try_from(row.first()?.as_u64()?).ok());
            keys.record.timeline = ended.map(|timeline| timeline.saturating_add(1));
            keys.promotions = promotions(&rows);
        }
    }
    Ok(keys)
}

/// The key `sync`; `None` if it names no primary, since Patroni then ignores it.
fn sync(key: &Dict) -> Option<Synchronous> {
    let text = |name| key.get(name).and_then(Value::as_str).map_or_default(printable);
    let standbys = text("sync_standby");
    Some(Synchronous {
        leader: Some(text("leader")).filter(|name| !name.is_empty())?,
        standbys: standbys
            .split(',')
            .map(str::trim)
            .filter(|name| !name.is_empty())
            .map(str::to_owned)
            .collect(),
        quorum: key.get("quorum").and_then(count).map_or(0, |quorum| quorum.try_into().unwrap_or(u32::MAX)),
    })
}

/// Each row of the key `history` has the timeline, its end, the reason, the time and the new primary.
fn promotions(rows: &[Vec<serde_json::Value>]) -> Vec<(Duration, String)> {
    let one = |row: &Vec<serde_json::Value>| {
        let age = jiff::Timestamp::now().duration_since(row.get(3)?.as_str()?.parse().ok()?);
        let name = row.get(4).and_then(serde_json::Value::as_str).unwrap_or("another instance");
        Some((age.try_into().unwrap_or_default(), printable(name)))
    };
    rows.iter().filter_map(one).collect()
}

/// Text from a key, without characters that control a terminal.
pub fn printable(text: &str) -> String {
    text.replace(char::is_control, " ")
}

/// The settings of a cluster, from the content of its key `config`; `None` if that is empty.
pub fn settings(config: &Dict) -> Option<Settings> {
    let (usual, is_marked) = (Settings::default(), config.contains_key(MARK));
    let seconds = |name| {
        let number = config.get(name).and_then(quorate_playbook::playbook::number)?;
        Duration::try_from_secs_f64(number.clamp(1.0, 3600.0)).ok()
    };
    let follows =
        |name| config.get("standby_cluster").and_then(|it| it.get(name)).is_some_and(Value::is_truthy);
    (!config.is_empty()).then(|| Settings {
        standby: (follows("host") || follows("port"))
            .then_some(Standby::Stream)
            .or(follows("restore_command").then_some(Standby::Archive)),
        ttl: seconds("ttl").unwrap_or(usual.ttl),
        loop_wait: seconds("loop_wait").unwrap_or(usual.loop_wait),
        retry_timeout: seconds("retry_timeout").unwrap_or(usual.retry_timeout),
        failsafe: config.get("failsafe_mode").and_then(Value::to_bool_loose) == Some(true),
        max_lag: config.get("maximum_lag_on_failover").and_then(count).unwrap_or(usual.max_lag),
        synchronous: config
            .get("synchronous_mode")
            .is_some_and(|it| it.to_bool_loose() == Some(true) || it.as_str() == Some("quorum")),
        has_synchronous_value: config.get("synchronous_mode").is_some_and(|it| !it.is_null()),
        is_strict: config.get("synchronous_mode_strict").and_then(Value::to_bool_loose) == Some(true),
        pause: is_paused(config).then_some(if is_marked {
            PauseOwner::Quorate
        } else {
            PauseOwner::Operator
        }),
        is_marked,
    })
}

/// The words of `patronictl` that begin or end a playbook's pause.
pub fn edit_pause(pause: bool) -> String {
    let (pause, mark) = if pause { ("true", "quorate") } else { ("null", "null") };
    format!("edit-config --force --quiet -s pause={pause} -s {MARK}={mark}")
}

/// The key of a Patroni; `None` if it has no lease, or the lease has just expired.
async fn member(client: &MemberClient, key: &KeyValue) -> Result<Option<MemberKey>, EtcdError> {
    let Some(lease) = key.lease else { return Ok(None) };
    let asked = Instant::now();
    let Some((left, granted)) = client.lease_time_left(lease).await? else { return Ok(None) };
    let (data, left) = (object(key), left.min(Duration::from_hours(24)));
    let text = |name| data.get(name).and_then(Value::as_str).unwrap_or_default();
    let tag = |name| data.get("tags")?.get(name);
    Ok(Some(MemberKey {
        lease: lease.raw(),
        revision: key.mod_revision,
        age: granted.saturating_sub(left),
        // etcd rounds down to whole seconds
        expires: (asked + left, Instant::now() + left + Duration::from_secs(1)),
        primary: matches!(text("role"), "master" | "primary") && text("state") == "running",
        state: printable(text("state")),
        paused: is_paused(&data),
        release: release(text("version")),
        api_address: api_address(&data),
        position: data.get("xlog_location").and_then(count),
        no_failover: tag("nofailover").map_or_else(
            || tag("failover_priority").and_then(Value::as_int).is_some_and(|it| it <= 0),
            Value::is_truthy,
        ),
        no_sync: tag("nosync").map_or_else(
            || tag("sync_priority").and_then(Value::as_int).is_some_and(|it| it <= 0),
            Value::is_truthy,
        ),
        corrections: data
            .get("wrapper")
            .and_then(Value::as_list)
            .map_or_default(|all| all.iter().map(quorate_value::str_of).collect()),
    }))
}

/// The JSON object in a key; empty if it has something else.
fn object(key: &KeyValue) -> Dict {
    let value = std::str::from_utf8(&key.value).ok().and_then(|text| from_json_str(text).ok());
    value.as_ref().and_then(Value::as_dict).cloned().unwrap_or_default()
}

fn count(value: &Value) -> Option<u64> {
    quorate_value::str_of(value).parse().ok()
}

fn is_paused(settings: &Dict) -> bool {
    settings.get("pause").and_then(Value::to_bool_loose) == Some(true)
}
