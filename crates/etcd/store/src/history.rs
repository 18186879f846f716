//! Finds the large deletions and changes in the history of a store.
//!
//! An event is one request that changed several keys, or a series of requests that each changed another key of the same
//! folder, as a loop in a script does. etcd stores neither times nor clients, so a series is a guess.

use crate::database::Database;
use crate::undo::kubernetes::{self, Tracker};
use crate::{Progress, Top};
use std::collections::HashSet;
use std::hash::{BuildHasher as _, RandomState};
use std::io;

/// A series ends after so many revisions without a change of its kind in its folder.
const GAP: i64 = 20;
/// The most keys that a series remembers, to notice that one is written again.
const REMEMBERED: usize = 100_000;
/// The most keys with a lease that are remembered at a time.
const LEASED: usize = 1_500_000;
/// How many deletions and how many changes are returned.
const SHOWN: [usize; 2] = [10, 5];

/// A deletion, or a change of existing keys.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Event {
    /// Its first revision.
    pub first: i64,
    /// Its last revision.
    pub last: i64,
    /// Whether the keys were deleted.
    pub deleted: bool,
    /// The number of keys.
    pub keys: u64,
    /// What the names of all of them begin with.
    pub prefix: Vec<u8>,
}

impl Event {
    fn extend(&mut self, last: i64, key: &[u8]) {
        (self.last, self.keys) = (last, self.keys + 1);
        self.prefix.truncate(self.prefix.iter().zip(key).take_while(|(a, b)| a == b).count());
    }
}

struct Series {
    event: Event,
    folder: Vec<u8>,
    seen: HashSet<u64>,
}

struct Finder {
    /// The series that may continue.
    open: Vec<Series>,
    /// The largest deletions and the largest changes; among equal ones, the newest.
    found: [Top<(u64, i64), Event>; 2],
    hasher: RandomState,
}

impl Finder {
    /// Adds what one revision has deleted or changed.
    fn add(&mut self, event: Event) {
        if event.keys > 1 {
            return self.close(event);
        }
        let folder = &event.prefix[..event.prefix.iter().rposition(|byte| *byte == b'/').unwrap_or(0)];
        let hash = self.hasher.hash_one(&event.prefix);
        let is_same = |series: &Series| series.event.deleted == event.deleted && series.folder == folder;
        let has_ended = |series: &mut Series| {
            event.first - series.event.last > GAP || (is_same(series) && series.seen.contains(&hash))
        };
        for series in self.open.extract_if(.., has_ended).collect::<Vec<_>>() {
            self.close(series.event);
        }
        if let Some(series) = self.open.iter_mut().find(|series| is_same(series)) {
            series.event.extend(event.last, &event.prefix);
            series.seen.extend((series.seen.len() < REMEMBERED).then_some(hash));
        } else {
            self.open.push(Series { folder: folder.to_vec(), seen: HashSet::from([hash]), event });
        }
    }

    fn close(&mut self, event: Event) {
        self.found[usize::from(!event.deleted)].add((event.keys, event.last), || event);
    }
}

/// The largest events among the keys with a prefix, the newest first, and the newest revision. Keys with
/// leases are left out, and so are [`kubernetes::deletions`], and what happened before the last compaction.
pub fn events(database: &Database, prefix: &[u8], progress: Progress<'_>) -> io::Result<(Vec<Event>, i64)> {
    let mut finder = Finder { open: Vec::new(), found: SHOWN.map(Top::new), hasher: RandomState::new() };
    // what the current revision has deleted, and what it has changed
    let mut current: [Option<Event>; 2] = [None, None];
    // the mark of a deletion does not say whether the key had a lease
    let mut leased = HashSet::new();
    let mut namespaces = Tracker::default();
    let extent = database.changes(progress, |key, change| {
        if namespaces.add(database, key, &change)?.is_some() || !key.starts_with(prefix) {
            return Ok(());
        }
        let hash = finder.hasher.hash_one(key);
        let was_leased = leased.remove(&hash);
        leased.extend((change.leased && leased.len() < LEASED).then_some(hash));
        let is_event = !was_leased && !change.leased && (change.deleted || change.created < change.revision);
        if !is_event || kubernetes::is_noise(key, prefix) || change.revision <= database.compacted {
            return Ok(());
        }
        let (first, deleted) = (change.revision, change.deleted);
        for event in current.iter_mut().filter_map(|event| event.take_if(|event| event.last < first)) {
            finder.add(event);
        }
        match &mut current[usize::from(!deleted)] {
            Some(event) => event.extend(first, key),
            none => *none = Some(Event { first, last: first, deleted, keys: 1, prefix: key.to_vec() }),
        }
        Ok(())
    })?;
    for event in current.into_iter().flatten() {
        finder.add(event);
    }
    for series in std::mem::take(&mut finder.open) {
        finder.close(series.event);
    }
    let mut events: Vec<Event> = finder.found.into_iter().flat_map(Top::into_items).collect();
    kubernetes::begin_with_marks(database, &mut events)?;
    events.sort_by_key(|event| std::cmp::Reverse(event.last));
    Ok((events, extent.revision))
}
