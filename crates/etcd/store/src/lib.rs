//! The data of an etcd cluster, as snapshots have it: their files, what fills a store, and keys as they were.
//!
//! * [`mod@file`] writes and opens snapshot files, compressed and encrypted or not. [`catalogue`] knows whose they are, and
//!   [`retention`] which ones stay. [`copies`] brings them to a second [`location`], with the project's [`keys`].
//! * [`database`] reads the changes of keys from a snapshot, and [`index`] sorts them by key.
//! * [`usage`] adds them up by prefix, [`history`] finds large deletions and changes, and [`undo`] reverts them.
//!
//! **Invariants.** Memory does not grow with the size of the store. A damaged, truncated or foreign file gives an
//! error, never a panic or an endless loop. Only [`undo::apply`] changes a cluster.
//!
//! Not here: inventories, the choice of members, and output.

pub mod archive;
pub mod database;
pub mod file;
pub mod history;
pub mod index;
pub mod keys;
pub mod locked;
pub mod opened;
mod scratch;
pub mod undo;
pub mod usage;

#[cfg(test)]
mod tests;

pub use quorate_backups::{
    Progress, catalogue, copies, encryption, identity, location, retention, room, timer,
};
pub use scratch::Scratch;

/// A key as text. Bytes that are not printable are written as `\xNN`.
pub fn key_text(key: &[u8]) -> String {
    let mut text = String::new();
    for chunk in key.utf8_chunks() {
        for c in chunk.valid().chars() {
            if c.is_control() || c == '\\' {
                text.push_str(&c.to_string().as_bytes().escape_ascii().to_string());
            } else {
                text.push(c);
            }
        }
        text.push_str(&chunk.invalid().escape_ascii().to_string());
    }
    text
}

/// The items with the highest scores.
struct Top<S, T> {
    limit: usize,
    /// The highest score first.
    items: Vec<(S, T)>,
}

impl<S: Ord, T> Top<S, T> {
    fn new(limit: usize) -> Self {
        Self { limit, items: Vec::new() }
    }

    /// Among equal scores, the earlier item wins.
    fn add(&mut self, score: S, item: impl FnOnce() -> T) {
        let at = self.items.partition_point(|(other, _)| *other >= score);
        if at < self.limit {
            self.items.insert(at, (score, item()));
            self.items.truncate(self.limit);
        }
    }

    fn into_items(self) -> Vec<T> {
        self.items.into_iter().map(|(_, item)| item).collect()
    }
}
