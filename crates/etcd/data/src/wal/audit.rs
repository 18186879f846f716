//! Compares a store with the entries of the log that it has applied, and rebuilds the writes and leases that it lacks.
//!
//! The log has no revisions, and does not say which transactions have succeeded. But a put whose key and value occur only
//! once in the log and once in the store ties an entry to a revision. These anchors cut the log into stretches. A stretch
//! with a hole is carried out on a model of the keys. That is right if it ends at the anchor's revision, and yields each
//! record that the store still has.
//!
//! **Invariant:** a key that may differ from what etcd had is in doubt, or was last changed in a revision that is lost.

mod stretch;

use super::ProtobufField::Number;
use super::history::bytes;
use super::model::{GRANT, Key, Keys, MEMORY, PUT, REVOKE, may_write, parts, with_operations};
use super::permission::was_accepted;
use super::replay::COMPARED;
use super::rewrite::Entries;
use super::{fields, message, number};
use crate::bolt::remains::{Remains, Source, big_endian};
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet, VecDeque};
use std::hash::BuildHasher as _;
use std::ops::RangeInclusive;
use stretch::{Outcome, Rule};

/// The seconds that a lease gets if its own are lost: enough for its holder to renew it.
const SHORT_LEASE: u64 = 60;

/// The result of a comparison.
#[derive(Default)]
pub(crate) struct Audit {
    /// The entries that the store lacks in its bucket of revisions.
    records: BTreeMap<Vec<u8>, Vec<u8>>,
    /// The leases that it must have, with their seconds if the log has them.
    leases: BTreeMap<u64, Option<u64>>,
    /// The first and the last revision of each range that may lack writes. `u64::MAX` stands for an unknown end.
    pub(crate) lost: Vec<(u64, u64)>,
    /// Keys that may be missing, have another value, or be back after their deletion.
    pub(crate) in_doubt: BTreeSet<Vec<u8>>,
    /// The log confirms the newest revision of the store.
    pub(crate) has_checked_end: bool,
    /// How many leases have got [`SHORT_LEASE`].
    pub(crate) short_leases: u64,
}

impl Audit {
    pub(crate) fn of(entries: &Entries, store: &Remains<'_>) -> Self {
        Auditor::new(store)
            .and_then(|auditor| auditor.run(entries))
            .unwrap_or_else(|| Self::without_log(store))
    }

    /// For a store whose keys do not fit into memory.
    fn without_log(store: &Remains<'_>) -> Self {
        let mut audit = Self::default();
        if store.source == Source::Pages {
            audit.lost = store.holes();
            let _read = store.records(&mut |_, record| {
                audit.leases.extend(number(&fields(record), 6).map(|lease| (lease, None)));
                Ok(())
            });
        }
        audit
    }

    pub(crate) fn has_found_writes(&self) -> bool {
        !self.records.is_empty()
    }

    /// Gives the store what it lacks. A key whose lease does not exist would never expire.
    pub(crate) fn amend(&mut self, store: &mut Remains<'_>) {
        for (id, seconds) in std::mem::take(&mut self.leases) {
            if store.get("lease", &id.to_be_bytes()).is_none() {
                self.short_leases += u64::from(seconds.is_none());
                store.add_lease(id, message(&[(1, Number(id)), (2, Number(seconds.unwrap_or(SHORT_LEASE)))]));
            }
        }
        store.complete(std::mem::take(&mut self.records));
    }
}

/// A change of one key.
struct Change {
    revision: u64,
    name: Vec<u8>,
    /// `None` for a deletion.
    key: Option<Key>,
}

struct Auditor<'a> {
    store: &'a Remains<'a>,
    holes: Vec<(u64, u64)>,
    /// The keys at `revision`, and the later changes in the store.
    keys: Keys,
    revision: u64,
    later: VecDeque<Change>,
    /// Keys from a hole in the compacted history. The store has no record of it if they were deleted afterwards.
    unproven: HashSet<Vec<u8>>,
    has_anchor: bool,
    /// The bytes in `later` and in the rebuilt records.
    memory: usize,
    audit: Audit,
}

impl<'a> Auditor<'a> {
    /// This and the other methods return `None` if they would need too much memory.
    fn new(store: &'a Remains<'a>) -> Option<Self> {
        let keys = Keys::with_leases_of(store);
        let mut later = VecDeque::new();
        let mut memory = 0;
        let read = store.records(&mut |revision, record| {
            let (name, key) = keys.decode(record);
            later.push_back(Change { revision: big_endian(revision), name: name.to_vec(), key });
            memory += name.len() + 2 * size_of::<Change>();
            if memory < MEMORY { Ok(()) } else { Err(std::io::ErrorKind::OutOfMemory.into()) }
        });
        read.ok()?;

        let holes = store.holes();
        Some(Self {
            store,
            holes,
            keys,
            revision: 0,
            later,
            unproven: HashSet::new(),
            has_anchor: false,
            memory,
            audit: Audit::default(),
        })
    }

    fn run(mut self, entries: &Entries) -> Option<Audit> {
        let indexes = entries
            .applied_by(self.store, if self.store.source == Source::Pages { u64::MAX } else { COMPARED });
        let anchors = self.anchors(entries, indexes.clone());

        let mut stretch: Vec<Vec<u8>> = Vec::new();
        let mut size = 0;
        let mut fits = true;
        entries.requests(indexes, |entry| {
            size += entry.len();
            fits &= size < MEMORY;
            if !fits {
                return;
            }
            stretch.push(entry.to_vec());
            let anchor = self.puts_in(entry).iter().find_map(|put| *anchors.get(put)?);
            if let Some(revision) = anchor.filter(|revision| *revision > self.revision) {
                fits = self.settle(&std::mem::take(&mut stretch), Some(revision)).is_some();
                size = 0;
            }
        });
        if !fits {
            return None;
        }
        self.settle(&stretch, None)?;

        // etcd replays the later entries, whose comparisons may now have another result.
        if !self.is_certain() {
            let applied = self.store.applied();
            entries.requests(applied + 1..=entries.reach(applied), |entry| {
                self.audit.in_doubt.extend(stretch::keys_in(&self.keys, entry));
            });
        }
        if self.store.source != Source::Pages {
            self.audit.leases.clear();
        }
        for key in self.keys.keys.values().filter(|key| key.lease != 0) {
            self.audit.leases.entry(key.lease).or_default();
        }
        Some(self.audit)
    }

    /// The hash of each key with its value in the store, and its revision if neither the store nor the log repeats it.
    fn anchors(&self, entries: &Entries, indexes: RangeInclusive<u64>) -> HashMap<u64, Option<u64>> {
        let mut anchors = HashMap::new();
        for change in &self.later {
            let Some(key) = change.key else { continue };
            let put = self.keys.hasher.hash_one((change.name.as_slice(), key.value));
            anchors.entry(put).and_modify(|revision| *revision = None).or_insert(Some(change.revision));
        }

        let mut seen = HashSet::new();
        entries.requests(indexes, |entry| {
            for put in self.puts_in(entry) {
                if anchors.contains_key(&put) && !seen.insert(put) {
                    anchors.insert(put, None);
                }
            }
        });
        anchors
    }

    fn puts_in(&self, entry: &[u8]) -> Vec<u64> {
        let hasher = &self.keys.hasher;
        let puts = parts(entry)
            .flat_map(with_operations)
            .filter(|(kind, _)| *kind == PUT)
            .map(|(_, body)| fields(body));
        puts.map(|put| hasher.hash_one((bytes(&put, 1), hasher.hash_one(bytes(&put, 2))))).collect()
    }

    /// Moves on to the `end` of a stretch, or to that of the store.
    fn settle(&mut self, stretch: &[Vec<u8>], end: Option<u64>) -> Option<()> {
        let of_kind = |wanted| {
            stretch
                .iter()
                .flat_map(|entry| parts(entry))
                .filter(move |(kind, _)| *kind == wanted)
                .map(|(_, body)| fields(body))
        };
        for grant in of_kind(GRANT) {
            let Some(id) = number(&grant, 2) else { continue };
            self.keys.leases.entry(id).or_default();
            self.audit.leases.insert(id, number(&grant, 1));
        }
        if !self.has_anchor {
            self.skip_to_log(stretch, end)?;
        }

        let last = end.unwrap_or(u64::MAX);
        let mut changes = self.take_stored(last);
        let has_hole = !self.holes_in(self.revision + 1, last).is_empty();
        let may_delete_unproven = !self.unproven.is_empty() && self.revision < self.store.compacted();
        let mut in_doubt = Vec::new();
        if has_hole || may_delete_unproven {
            in_doubt = self.rebuild(stretch, end, &mut changes, has_hole);
        } else if end.is_none() && self.has_anchor && self.revision >= self.store.compacted() {
            in_doubt = self.check_end(stretch, &mut changes);
        }
        self.adopt(changes, last)?;
        self.audit.in_doubt.extend(in_doubt);

        for id in of_kind(REVOKE).filter_map(|revocation| number(&revocation, 1)) {
            self.keys.leases.remove(&id);
            self.audit.leases.remove(&id);
        }
        self.has_anchor = true;
        Some(())
    }

    /// Takes over the revisions that are older than the log, even if each request of its first stretch has written.
    fn skip_to_log(&mut self, stretch: &[Vec<u8>], end: Option<u64>) -> Option<()> {
        let requests = stretch.iter().filter(|entry| parts(entry).any(|(kind, _)| may_write(kind))).count();
        let start = match end {
            Some(end) => end.saturating_sub(requests as u64).max(1),
            None => self.store.revision,
        };
        self.lose(start);
        let earlier = self.take_stored(start);
        self.adopt(earlier, start)?;

        // These leases existed then, even if they were revoked since.
        for (name, key) in self.keys.keys.iter().filter(|(_, key)| key.lease != 0) {
            self.keys.leases.entry(key.lease).or_default().insert(name.clone());
        }
        Some(())
    }

    /// Adds the writes of a stretch that its `stored` changes lack. Returns the keys that are in doubt.
    fn rebuild(
        &mut self,
        stretch: &[Vec<u8>],
        end: Option<u64>,
        stored: &mut Vec<Change>,
        has_hole: bool,
    ) -> Vec<Vec<u8>> {
        let last = end.unwrap_or(u64::MAX);
        let is_accepted = stretch.iter().all(|entry| was_accepted(entry, self.store));
        let knows_all_keys = self.is_certain() && self.revision >= self.store.compacted();

        // If there are as many revisions as requests, each has written, whatever the keys and the permissions were.
        let counted = Outcome::of(&mut self.keys, stretch, self.revision, Rule::EachWrites);
        let counted = counted.filter(|outcome| end.is_some() && outcome.agrees(stored, end));
        let is_counted = counted.is_some();
        let outcome = counted.or_else(|| Outcome::of(&mut self.keys, stretch, self.revision, Rule::AsEtcd));
        let agrees = outcome.as_ref().is_some_and(|outcome| outcome.agrees(stored, end));
        let is_certain =
            self.has_anchor && agrees && (is_counted || (knows_all_keys && (is_accepted || end.is_some())));

        let mut in_doubt = Vec::new();
        if !is_certain {
            in_doubt.extend(stretch.iter().flat_map(|entry| stretch::keys_in(&self.keys, entry)));
            in_doubt.retain(|name| has_hole || self.unproven.contains(name));
            self.lose(last);
        }
        self.audit.has_checked_end = is_certain && end.is_none();

        // A likely write is better than none, unless etcd may have refused it.
        if let Some(mut outcome) = outcome.filter(|_| is_certain || is_accepted) {
            outcome.writes.retain(|(change, _)| has_hole || self.unproven.contains(&change.name));
            if !agrees {
                outcome.give_way_to(stored, last);
            }
            self.add(outcome, stored);
        }
        in_doubt
    }

    /// Looks for writes after the newest revision. A block that has kept its former content leaves no hole there.
    fn check_end(&mut self, stretch: &[Vec<u8>], stored: &mut Vec<Change>) -> Vec<Vec<u8>> {
        let outcome = Outcome::of(&mut self.keys, stretch, self.revision, Rule::AsEtcd);
        let Some(mut outcome) = outcome.filter(|outcome| outcome.agrees(stored, None)) else {
            return Vec::new();
        };
        outcome.remove_stored(stored);

        self.audit.has_checked_end = true;
        if self.is_certain() && stretch.iter().all(|entry| was_accepted(entry, self.store)) {
            self.add(outcome, stored);
            return Vec::new();
        }
        outcome.writes.into_iter().map(|(change, _)| change.name).collect()
    }

    fn add(&mut self, mut outcome: Outcome<'_>, stored: &mut Vec<Change>) {
        outcome.remove_stored(stored);
        for (change, value) in outcome.writes {
            let (revision, record) = stretch::record(&change, value, self.audit.records.len());
            self.memory += record.len() + size_of::<Change>();
            self.audit.records.insert(revision, record);
            if change.revision <= self.store.compacted() {
                self.unproven.insert(change.name.clone());
            }
            stored.push(change);
        }
        stored.sort_by_key(|change| change.revision);
    }

    fn take_stored(&mut self, last: u64) -> Vec<Change> {
        let count = self.later.partition_point(|change| change.revision <= last);
        let changes: Vec<Change> = self.later.drain(..count).collect();
        for change in &changes {
            self.audit.in_doubt.remove(&change.name);
            if !self.holes_in(change.revision, change.revision).is_empty()
                && change.revision <= self.store.compacted()
            {
                self.unproven.insert(change.name.clone());
            }
        }
        changes
    }

    fn adopt(&mut self, changes: Vec<Change>, last: u64) -> Option<()> {
        self.revision = last;
        changes.iter().try_for_each(|change| self.keys.set(&change.name, change.key))?;
        (self.memory < MEMORY).then_some(())
    }

    /// Whether the keys so far are those that etcd had.
    fn is_certain(&self) -> bool {
        self.audit.lost.is_empty() && self.audit.in_doubt.is_empty()
    }

    fn holes_in(&self, first: u64, last: u64) -> Vec<(u64, u64)> {
        let from = self.holes.partition_point(|(_, end)| *end < first);
        let overlapping = self.holes[from..].iter().take_while(|(start, _)| *start <= last);
        overlapping.map(|(start, end)| (first.max(*start), last.min(*end))).collect()
    }

    /// Gives up the holes from the present revision to this one.
    fn lose(&mut self, last: u64) {
        for (start, end) in self.holes_in(self.revision + 1, last) {
            match self.audit.lost.last_mut() {
                Some((_, before)) if before.saturating_add(1) == start => *before = end,
                _ => self.audit.lost.push((start, end)),
            }
        }
    }
}
