//! A copy of all keys below a prefix, which is read once and then updated by a watch.
//!
//! In: endpoints, an [`Access`], a prefix. Out: a receiver of [`MirroredKeys`], which is the whole state at one revision.
//!
//! **Invariant:** while no member answers, the last state stays. A missing answer never looks like deleted keys.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::client::{Access, MemberClient};
use crate::endpoint::Endpoint;
use crate::error::EtcdError;
use crate::kv::KeyValue;

/// After this time without events, the member is checked by a linearizable read: it may be cut off from the others.
const CHECK_AFTER: Duration = Duration::from_secs(4);
/// Pause before the endpoints are tried again, if none answers.
const PAUSE: Duration = Duration::from_millis(200);

/// The keys below the prefix at one revision.
#[derive(Debug, Clone, Default)]
pub struct MirroredKeys {
    /// Keys and values, by the part of the key after the prefix.
    pub keys: BTreeMap<String, KeyValue>,
    /// The revision of the cluster; 0 before the first read.
    pub revision: i64,
}

impl MirroredKeys {
    /// Returns the keys that begin with `below`, without this part, and their values.
    pub fn below<'a>(&'a self, below: &'a str) -> impl Iterator<Item = (&'a str, &'a KeyValue)> {
        self.keys
            .range(below.to_owned()..)
            .map_while(move |(name, kv)| name.strip_prefix(below).map(|rest| (rest, kv)))
    }
}

/// The copy. It is updated until this value is dropped.
#[derive(Debug)]
pub struct Mirror {
    seen: watch::Receiver<Arc<MirroredKeys>>,
    task: JoinHandle<()>,
}

impl Mirror {
    /// Reads the keys below a prefix once, then returns and keeps the copy up to date.
    pub async fn of(endpoints: &[Endpoint], access: &Access, prefix: &str) -> Result<Self, EtcdError> {
        let client = Box::pin(crate::lock::any_voter(endpoints, access)).await?;
        let first = read(&client, prefix).await?;
        let (sender, seen) = watch::channel(Arc::new(first));
        let task =
            tokio::spawn(follow(client, endpoints.to_vec(), access.clone(), prefix.to_owned(), sender));
        Ok(Self { seen, task })
    }

    /// A receiver of the current state and of every later one.
    pub fn receiver(&self) -> watch::Receiver<Arc<MirroredKeys>> {
        self.seen.clone()
    }
}

impl Drop for Mirror {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn read(client: &MemberClient, prefix: &str) -> Result<MirroredKeys, EtcdError> {
    let (found, revision) = client.range_at(prefix.as_bytes()).await?;
    let keys = found.into_iter().filter_map(|kv| Some((name_below(&kv.key, prefix)?, kv))).collect();
    Ok(MirroredKeys { keys, revision })
}

fn name_below(key: &[u8], prefix: &str) -> Option<String> {
    std::str::from_utf8(key).ok()?.strip_prefix(prefix).map(str::to_owned)
}

async fn follow(
    first: MemberClient,
    endpoints: Vec<Endpoint>,
    access: Access,
    prefix: String,
    sender: watch::Sender<Arc<MirroredKeys>>,
) {
    let mut client = first;
    while !sender.is_closed() {
        // whatever ended the watch, connect to another member and read everything again
        drop(apply_events(&client, &prefix, &sender).await);
        loop {
            if let Ok(next) = Box::pin(crate::lock::any_voter(&endpoints, &access)).await
                && let Ok(seen) = read(&next, &prefix).await
            {
                if seen.revision >= sender.borrow().revision {
                    sender.send_replace(Arc::new(seen));
                }
                client = next;
                break;
            }
            if sender.is_closed() {
                return;
            }
            tokio::time::sleep(PAUSE).await;
        }
    }
}

async fn apply_events(
    client: &MemberClient,
    prefix: &str,
    sender: &watch::Sender<Arc<MirroredKeys>>,
) -> Result<(), EtcdError> {
    let from = sender.borrow().revision + 1;
    let options = etcd_client::WatchOptions::new().with_prefix().with_start_revision(from);
    let mut raw = client.raw();
    let deadline = client.deadlines().read;
    let mut stream = client.call("Watch", deadline, raw.watch(prefix.as_bytes(), Some(options))).await?;
    loop {
        let message = match tokio::time::timeout(CHECK_AFTER, stream.message()).await {
            Ok(Ok(Some(message))) => message,
            // a compaction, a member that stops or a broken stream: read everything again
            Ok(_) => return Ok(()),
            Err(_) => {
                client.linearizable_read().await?;
                if sender.is_closed() {
                    return Ok(());
                }
                continue;
            }
        };
        if message.canceled() {
            return Ok(());
        }
        if message.events().is_empty() {
            continue;
        }
        let mut seen = MirroredKeys::clone(&sender.borrow());
        for event in message.events() {
            let Some(kv) = event.kv() else { continue };
            let Some(name) = name_below(kv.key(), prefix) else { continue };
            seen.revision = seen.revision.max(kv.mod_revision());
            if event.event_type() == etcd_client::EventType::Delete {
                seen.keys.remove(&name);
            } else {
                seen.keys.insert(name, KeyValue::from(kv));
            }
        }
        sender.send_replace(Arc::new(seen));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prefix_matches_only_keys_below_it() {
        let kv = KeyValue {
            key: Vec::new(),
            value: Vec::new(),
            create_revision: 1,
            mod_revision: 1,
            version: 1,
            lease: None,
        };
        let names = ["runs/a/hosts/x", "runs/a/hosts/y", "runs/a/wanted/x", "runs/ab/hosts/z", "workers/1"];
        let keys = names.iter().map(|name| ((*name).to_owned(), kv.clone())).collect();
        let seen = MirroredKeys { keys, revision: 1 };
        let below = |word: &str| seen.below(word).map(|(rest, _)| rest.to_owned()).collect::<Vec<_>>();
        assert_eq!(below("runs/a/hosts/"), ["x", "y"]);
        assert_eq!(below("workers/"), ["1"]);
        assert!(below("lead").is_empty());
    }
}
