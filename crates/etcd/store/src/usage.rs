//! What fills a store: current values, history and free pages, by prefix.
//!
//! Deleting keys reduces the first, a compaction the second, and a defragmentation the third.
//!
//! **Invariant:** the result has names of keys, and no values.

use crate::database::Database;
use crate::index::{Index, Summary};
use crate::{Progress, Top, key_text};
use serde::Serialize;
use std::io;

/// The number of keys in each list of single keys.
const KEYS: usize = 5;
/// The pages of every database: its two headers, and the small buckets. In bytes.
const FIXED: u64 = 4 * 4096;

/// Keys, and the room that they take. Sizes include the names of the keys, and etcd's own data for each change.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub struct Amount {
    /// Keys that exist.
    pub keys: u64,
    /// Those of them that have a lease.
    pub leased_keys: u64,
    /// The size of their current values.
    pub current_bytes: u64,
    /// Earlier values, and deletions.
    pub history_changes: u64,
    /// The size of these.
    pub history_bytes: u64,
}

impl Amount {
    /// Current values and history.
    pub fn bytes(&self) -> u64 {
        self.current_bytes + self.history_bytes
    }

    fn of(summary: &Summary) -> Self {
        let keys = u64::from(!summary.last.deleted);
        let current_bytes = keys * summary.last.bytes;
        Self {
            keys,
            leased_keys: keys * u64::from(summary.last.leased),
            current_bytes,
            history_changes: summary.changes - keys,
            history_bytes: summary.bytes - current_bytes,
        }
    }

    fn combine(self, other: &Self, with: fn(u64, u64) -> u64) -> Self {
        Self {
            keys: with(self.keys, other.keys),
            leased_keys: with(self.leased_keys, other.leased_keys),
            current_bytes: with(self.current_bytes, other.current_bytes),
            history_changes: with(self.history_changes, other.history_changes),
            history_bytes: with(self.history_bytes, other.history_bytes),
        }
    }
}

/// A prefix or a single key.
#[derive(Debug, Serialize)]
pub struct Row {
    /// The prefix or the key.
    pub name: String,
    /// Its keys. Those of a longer prefix that has its own row are not included.
    #[serde(flatten)]
    pub amount: Amount,
}

/// What fills a store.
#[derive(Debug, Serialize)]
pub struct Usage {
    /// The newest revision.
    pub revision: i64,
    /// The revision of the last compaction; 0 if there was none.
    pub compacted: i64,
    /// The size of the whole database.
    pub bytes: u64,
    /// The size of its free pages, within about one percent of `bytes`.
    pub free_bytes: u64,
    /// The number of leases in the whole database.
    pub leases: u64,
    /// All keys with the prefix.
    pub total: Amount,
    /// The largest prefixes, the largest first.
    pub prefixes: Vec<Row>,
    /// The keys that are in none of `prefixes`.
    pub others: Amount,
    /// The keys with the largest current values.
    pub largest: Vec<Row>,
    /// The keys with the most changes in the history.
    pub most_rewritten: Vec<Row>,
}

/// Adds up the keys that begin with `prefix`, by the next `depth` parts of their names. Keeps the `rows` largest sums.
pub fn measure(
    database: &Database,
    prefix: &[u8],
    depth: usize,
    rows: usize,
    progress: Progress<'_>,
) -> io::Result<Usage> {
    let index = Index::build(database, prefix, 0, progress)?;
    let (mut prefixes, mut largest, mut rewritten) = (Top::new(rows), Top::new(KEYS), Top::new(KEYS));
    let row = |name: &[u8], amount| Row { name: key_text(name), amount };
    // keys come in order, so a sum is complete at the first key that does not begin with its name
    let mut open: Vec<(Vec<u8>, Amount)> = Vec::new();
    let (mut keys, mut total) = (index.keys()?, Amount::default());
    loop {
        let next = keys.next_key()?;
        let is_complete =
            |(name, _): &mut (Vec<u8>, _)| next.as_ref().is_none_or(|(key, _)| !key.starts_with(name));
        while let Some((name, amount)) = open.pop_if(is_complete) {
            prefixes.add(amount.bytes(), || row(&name, amount));
        }
        let Some((key, summary)) = next else { break };
        let (amount, name) = (Amount::of(&summary), group(&key, prefix.len(), depth));
        total = total.combine(&amount, u64::saturating_add);
        match open.binary_search_by_key(&name.len(), |(name, _)| name.len()) {
            Ok(at) => open[at].1 = open[at].1.combine(&amount, u64::saturating_add),
            Err(at) => open.insert(at, (name.to_vec(), amount)),
        }
        if amount.keys > 0 {
            largest.add(amount.current_bytes, || row(&key, amount));
        }
        if amount.history_changes + amount.keys > 2 {
            rewritten.add(amount.history_changes, || row(&key, amount));
        }
    }
    let prefixes = prefixes.into_items();
    let (leases, lease_bytes) = database.leases()?;
    Ok(Usage {
        revision: index.extent.revision,
        compacted: database.compacted,
        bytes: database.bytes,
        free_bytes: database.bytes.saturating_sub(index.extent.page_bytes + lease_bytes + FIXED),
        leases,
        total,
        others: prefixes.iter().fold(total, |rest, row| rest.combine(&row.amount, u64::saturating_sub)),
        prefixes,
        largest: largest.into_items(),
        most_rewritten: rewritten.into_items(),
    })
}

/// The first `start` bytes of a key, and up to `depth` more parts that end with `/`. A `/` at `start` ends no part.
fn group(key: &[u8], start: usize, depth: usize) -> &[u8] {
    let start = start + usize::from(key.get(start) == Some(&b'/'));
    let ends = (start..key.len()).filter(|at| key[*at] == b'/');
    &key[..ends.take(depth).last().map_or(start, |at| at + 1)]
}
