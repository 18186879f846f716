//! Patroni's settings and system identifier in a restore: PostgreSQL is not restored, so its present ones stay.
//!
//! The restored data has these keys with empty values (`quorate_data::patroni`), and `state: restored` fills them.
//!
//! **Invariants.** A key that has a value is not changed. It gets that of the snapshot only if no Patroni of its cluster is
//! found, on a host or by a key that it renews.

use super::Work;
use quorate_cluster::kv::ReadConsistency::Linearizable;
use quorate_cluster::kv::{Compare, CompareOp, Txn, TxnOp};
use quorate_observe::patroni::host::Instance;
use quorate_observe::patroni::keys::{self, printable};
use quorate_observe::patroni::saved::{Saved, source};
use quorate_observe::session::PAUSE;
use quorate_planner::clients::{Clients, ClusterKeys};
use quorate_run::task::TaskFailure;
use quorate_value::{Value, to_json};
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// The longest time that is waited for a Patroni whose host is unknown.
const MAX_WAIT: Duration = Duration::from_mins(2);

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

    /// Gives a cluster without a primary the key `sync` again, if etcd has lost it.
    pub(super) async fn record_rows(&mut self, clients: &Clients) -> Result<(), TaskFailure> {
        let prefix = &clients.patronis[0].prefix;
        let Some(sync) = &clients.postgres(prefix).missing_sync().filter(|_| !self.call.check) else {
            return Ok(());
        };
        if self.store.retry(|client| async move { keys::create_sync(&client, prefix, sync).await }).await? {
            self.changes.push(format!(
                "record in {}sync that {} has all rows",
                printable(prefix),
                sync.leader
            ));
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
