//! Decides which snapshots a member's host drops for space, whatever the retention keeps.
//!
//! **Invariant:** what even the shortest retention keeps is never dropped: the newest snapshot, the newest verified one,
//! and those of the former data while the cluster has other data.

use crate::catalogue::{self, Catalogue, Entry, Origin};
use crate::retention::Retention;
use serde::{Deserialize, Serialize};

/// Room for etcd's log, in bytes.
const FOR_LOG: u64 = 512 << 20;

/// How much of a disk the snapshots may take.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Budget {
    /// Their part of the space that would be free without them.
    pub percent: u64,
    /// What stays free, in MiB.
    pub min_free: u64,
}

impl Default for Budget {
    fn default() -> Self {
        Self { percent: 20, min_free: 1024 }
    }
}

impl Budget {
    /// The free bytes that a run needs for a store of this size. It has the plain and the packed snapshot at once. Besides
    /// these, etcd needs room for its log and for a defragmentation.
    pub fn needed(&self, store: u64) -> u64 {
        store.saturating_mul(2).saturating_add(self.reserve().max(store.saturating_add(FOR_LOG)))
    }

    /// The snapshots to drop so that `needed` bytes are free, the oldest first. `None` if dropping all would not be enough.
    pub fn making_room(here: &Catalogue, mut free: u64, needed: u64) -> Option<Vec<&Entry>> {
        let mut dropped = Vec::new();
        let mut oldest = dispensable(here);
        while free < needed {
            let entry = oldest.next()?;
            free = free.saturating_add(entry.bytes);
            dropped.push(entry);
        }
        Some(dropped)
    }

    /// The snapshots that exceed the budget, the oldest first.
    pub fn exceeding<'a>(&self, here: &'a Catalogue, free: u64) -> Vec<&'a Entry> {
        let mut used: u64 = here.originals().filter(|it| it.origin == Origin::Own).map(|it| it.bytes).sum();
        let space = free.saturating_add(used);
        let allowed = (space / 100).saturating_mul(self.percent).min(space.saturating_sub(self.reserve()));
        let exceeds = |entry: &&Entry| {
            let before = used;
            used -= entry.bytes;
            before > allowed
        };
        dispensable(here).take_while(exceeds).collect()
    }

    fn reserve(&self) -> u64 {
        self.min_free.saturating_mul(1 << 20)
    }
}

fn dispensable(here: &Catalogue) -> impl Iterator<Item = &Entry> {
    catalogue::expired(here.originals(), &Retention::default()).into_iter().rev()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::catalogue::{Listing, Owner};

    const MIB: u64 = 1 << 20;

    /// Ten snapshots of 100 MiB, from 0 to 9 o'clock.
    fn ten() -> Catalogue {
        let folder = tempfile::tempdir().unwrap();
        for hour in 0..10 {
            let path = folder.path().join(format!("etcd-20200101T0{hour}0000Z.db.gz"));
            std::fs::File::create(path).unwrap().set_len(100 * MIB).unwrap();
        }
        Catalogue::read(folder.path(), Owner { name: "etcd".into(), ..Owner::default() }, &Listing::default())
    }

    fn hours(entries: &[&Entry]) -> String {
        entries.iter().map(|it| &it.name[15..16]).collect()
    }

    #[test]
    fn oldest_snapshots_go_until_the_rest_fits() {
        let here = ten();
        let dropped =
            |free: u64, percent| hours(&Budget { percent, min_free: 1024 }.exceeding(&here, free * MIB));
        assert_eq!(dropped(4100, 20), "");
        assert_eq!(dropped(2600, 20), "012", "a fifth of 3,600 MiB has room for seven");
        assert_eq!(dropped(900, 100), "01", "1,024 MiB have to be free");
        assert_eq!(dropped(0, 20), "012345678", "the newest one stays");
    }

    #[test]
    fn no_snapshot_is_dropped_for_one_that_would_not_fit_anyway() {
        let (here, needed) = (ten(), Budget::default().needed(100 * MIB));
        assert_eq!(needed, 1224 * MIB);
        let dropped = |free: u64| Budget::making_room(&here, free * MIB, needed).map(|all| hours(&all));
        assert_eq!(dropped(1224).as_deref(), Some(""));
        assert_eq!(dropped(1100).as_deref(), Some("01"));
        assert_eq!(dropped(323), None);
    }
}
