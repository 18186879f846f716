//! Patroni's settings and system identifier in a restore: PostgreSQL is not restored, so its present ones stay.
//!
//! The restored data has these keys with empty values (`quorate_agent::system::patroni`), and `state: restored` fills them.
//!
//! **Invariants.** A key that has a value is not changed. It gets that of the snapshot only if no Patroni of its cluster is
//! found, on a host or by a key that it renews.

use super::super::session::PAUSE;
use super::Work;
use super::host::Instance;
use super::keys::{self, MARK, printable};
use crate::run::task::TaskFailure;
use quorate_etcd::kv::{Compare, CompareOp, ReadConsistency::Linearizable, Txn, TxnOp};
use quorate_planner::clients::ClusterKeys;
use quorate_value::{Dict, Value, from_json_str, str_of, to_json};
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// The longest time that is waited for a Patroni whose host is unknown.
const MAX_WAIT: Duration = Duration::from_mins(2);

/// The keys `config` and `initialize` in a snapshot, for the result of `etcd_snapshot_copy`. Settings may have passwords.
pub(in crate::etcd::actions) fn read(snapshot: &std::fs::File) -> std::io::Result<Value> {
    let mut found = Dict::new();
    for (key, value) in quorate_agent::system::patroni::settings(snapshot)? {
        let value = Value::from(value);
        found.insert(key.as_str(), if key.ends_with("config") { value.secret() } else { value });
    }
    Ok(Value::dict(found))
}

/// What [`read`] has found.
pub(crate) struct Saved(BTreeMap<String, String>);

impl Saved {
    /// From the result of `etcd_snapshot_copy`.
    pub(crate) fn of(snapshot: Option<&Dict>) -> Self {
        let keys = snapshot.and_then(|it| it.get("patroni")?.as_dict()).into_iter().flatten();
        Saved(keys.map(|(key, value)| (key.json_text().into_owned(), str_of(value))).collect())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    fn get(&self, prefix: &str, name: &str) -> Option<&String> {
        self.0.get(&format!("{prefix}{name}"))
    }

    fn settings(&self, prefix: &str) -> Option<Dict> {
        from_json_str(self.get(prefix, "config")?).ok()?.as_dict().cloned()
    }

    /// Where the snapshot differs from what the Patronis of a cluster have.
    pub(crate) fn differences(&self, instances: &[Instance]) -> Vec<String> {
        let Some(now) = source(instances) else { return Vec::new() };
        let mut found = Vec::new();
        if let Some((then, now)) = self.get(&now.prefix, "initialize").zip(now.identifier.as_ref())
            && then != now
        {
            found.push(format!("the system identifier ({then}, now {now})"));
        }
        if let Some((then, now)) = self.settings(&now.prefix).zip(now.dynamic.as_ref()) {
            compare("", &then, now, &mut found);
        }
        found
    }
}

/// Adds the settings that differ. Texts are not shown, since they may have passwords.
fn compare(path: &str, then: &Dict, now: &Dict, found: &mut Vec<String>) {
    let names: BTreeSet<&str> = then.into_iter().chain(now).filter_map(|(name, _)| name.as_str()).collect();
    let shown = |value: Option<&Value>| match value {
        None => Some("not set".to_owned()),
        Some(value) => (value.as_str().is_none() && value.as_list().is_none()).then(|| to_json(value)),
    };
    for name in names.into_iter().filter(|it| *it != MARK && then.get(it) != now.get(it)) {
        let (path, values) = (printable(&format!("{path}{name}")), [then.get(name), now.get(name)]);
        match (values.map(|it| it?.as_dict()), values.map(shown)) {
            ([None, None], [Some(then), Some(now)]) => found.push(format!("{path} ({then}, now {now})")),
            ([None, None], _) => found.push(path),
            ([then, now], _) => {
                compare(&(path + "."), then.unwrap_or(&Dict::new()), now.unwrap_or(&Dict::new()), found);
            }
        }
    }
}

/// The instance with data whose state is the most recent.
fn source(instances: &[Instance]) -> Option<&Instance> {
    instances.iter().filter(|it| it.identifier.is_some()).max_by_key(|it| (it.runs(), it.primary))
}

/// Whether a Patroni has written or renewed its key between two reads.
fn has_moved(first: &ClusterKeys, now: &ClusterKeys) -> bool {
    now.leader.is_some()
        || now.members.iter().any(|(name, key)| {
            first
                .members
                .get(name)
                .is_none_or(|old| old.revision != key.revision || key.expires.0 > old.expires.1)
        })
}

impl Work<'_> {
    /// `state: restored`.
    pub(super) async fn fill_settings(
        &mut self,
        clusters: &BTreeMap<String, Vec<Instance>>,
        saved: &Saved,
    ) -> Result<(), TaskFailure> {
        if self.call.check {
            return Ok(());
        }
        let mut unknown: BTreeSet<&str> = saved
            .0
            .keys()
            .filter_map(|it| it.strip_suffix("initialize").or(it.strip_suffix("config")))
            .collect();
        let mut stopped = BTreeMap::new();
        for (prefix, instances) in clusters {
            let Some(now) = source(instances) else { continue };
            // a Patroni that runs elsewhere would know better
            if now.runs() {
                unknown.remove(prefix.as_str());
                self.fill_cluster(prefix, Some(now), saved).await?;
            } else {
                stopped.insert(prefix.as_str(), now);
            }
        }
        let (began, mut first) = (Instant::now(), Vec::new());
        for prefix in unknown {
            first.push((prefix, self.store.read(prefix).await?));
        }
        for (prefix, first) in first {
            let ttl = saved.settings(prefix).as_ref().and_then(keys::settings).unwrap_or_default().ttl;
            loop {
                let now = self.store.read(prefix).await?;
                if now.settings.is_some() && now.leader.is_some() {
                    break;
                }
                if self.call.run.is_interrupted() {
                    return Err(TaskFailure::action("interrupted: run the same command again"));
                }
                if began.elapsed() > ttl.min(MAX_WAIT) {
                    if has_moved(&first, &now) {
                        self.warnings.push(format!(
                            "PostgreSQL cluster {} has no settings in etcd until its primary writes them: add its hosts to \
                             the group etcd_clients, and run the same command again",
                            printable(prefix)
                        ));
                    } else {
                        self.fill_cluster(prefix, stopped.get(prefix).copied(), saved).await?;
                    }
                    break;
                }
                tokio::time::sleep(PAUSE * 3).await;
            }
        }
        Ok(())
    }

    async fn fill_cluster(
        &mut self,
        prefix: &str,
        from: Option<&Instance>,
        saved: &Saved,
    ) -> Result<(), TaskFailure> {
        let settings = from.and_then(|it| it.dynamic.clone()).map(|it| to_json(&Value::dict(it)));
        for (name, present) in
            [("initialize", from.and_then(|it| it.identifier.as_ref())), ("config", settings.as_ref())]
        {
            let Some(value) = present.or_else(|| saved.get(prefix, name)) else { continue };
            let name = &format!("{prefix}{name}");
            let written = self.store.retry(|client| async move {
                let revision = match client.get(name.as_bytes(), Linearizable).await? {
                    Some(key) if !key.value.is_empty() => return Ok(false),
                    key => key.map_or(0, |it| it.mod_revision),
                };
                let is_unchanged = Compare::mod_revision(name.as_str(), CompareOp::Equal, revision);
                let put = TxnOp::put(name.as_str(), value.as_str(), None);
                Ok(client.txn(Txn::new().when([is_unchanged]).and_then([put])).await?.succeeded)
            });
            if written.await? {
                let origin = if present.is_some() { "Patroni" } else { "the snapshot" };
                self.changes.push(format!("set {} as {origin} has it", printable(name)));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn differences_are_named_without_their_texts() {
        let [then, now] = [
            r#"{"ttl": 30, "loop_wait": 5, "postgresql": {"command": "secret"}}"#,
            r#"{"ttl": 20, "loop_wait": 5, "pause": true}"#,
        ]
        .map(|it| from_json_str(it).unwrap());
        let mut found = Vec::new();
        compare("", then.as_dict().unwrap(), now.as_dict().unwrap(), &mut found);
        assert_eq!(found, ["pause (not set, now true)", "postgresql.command", "ttl (30, now 20)"]);
    }
}
