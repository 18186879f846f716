//! The requests in a log, and a model of the keys and leases on which etcd carries them out.

use super::history::bytes;
use super::{ProtobufField, fields, number};
use crate::bolt::remains::{Remains, Source, big_endian};
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher as _, RandomState};

// Fields of a request in the log.
pub(super) const RANGE: u64 = 3;
pub(super) const PUT: u64 = 4;
pub(super) const DELETE: u64 = 5;
pub(super) const TRANSACTION: u64 = 6;
pub(super) const COMPACT: u64 = 7;
pub(super) const GRANT: u64 = 8;
pub(super) const REVOKE: u64 = 9;
const ALARM: u64 = 10;
pub(super) const HEADER: u64 = 100;
const AUTH_ON: u64 = 1000;
const AUTH_OFF: u64 = 1011;
/// An operation of a transaction has the field of the same request, less this.
const IN_TRANSACTION: u64 = 2;

/// etcd grants no lease of more seconds.
pub(super) const LONGEST_LEASE: u64 = 9_000_000_000;
/// The memory for keys, in bytes.
pub(super) const MEMORY: usize = 128 << 20;
const DEEPEST: usize = 32;

/// The kind of a request, and its message.
pub(super) type Request<'a> = (u64, &'a [u8]);

pub(super) fn parts(message: &[u8]) -> impl Iterator<Item = Request<'_>> {
    fields(message).into_iter().filter_map(|(tag, part)| match part {
        ProtobufField::Bytes(body) if tag != HEADER => Some((tag, body)),
        _ => None,
    })
}

/// Whether a request raises or clears an alarm, or turns authentication on or off.
pub(super) fn changes_rules((kind, body): Request<'_>) -> bool {
    matches!(kind, AUTH_ON | AUTH_OFF) || kind == ALARM && number(&fields(body), 1).unwrap_or(0) != 0
}

pub(super) fn may_write(kind: u64) -> bool {
    matches!(kind, PUT | DELETE | TRANSACTION | REVOKE)
}

/// Without an end, a range has one key. A zero stands for all later ones.
pub(super) fn is_in_range(name: &[u8], start: &[u8], end: &[u8]) -> bool {
    match end {
        [] => name == start,
        [0] => name >= start,
        _ => (start..end).contains(&name),
    }
}

/// The comparisons (1) of a transaction, or its operations in case of success (2) or failure (3).
pub(super) fn section(transaction: &[u8], which: u64) -> impl Iterator<Item = &[u8]> {
    parts(transaction).filter(move |(tag, _)| *tag == which).map(|(_, part)| part)
}

/// The operations in one branch of a transaction, as requests.
pub(super) fn branch(transaction: &[u8], succeeds: bool) -> impl Iterator<Item = Request<'_>> {
    section(transaction, if succeeds { 2 } else { 3 })
        .flat_map(parts)
        .map(|(tag, body)| (tag + IN_TRANSACTION, body))
}

/// A request itself, and the operations in all its branches.
pub(super) fn with_operations(request: Request<'_>) -> Vec<Request<'_>> {
    let mut all = vec![request];
    let mut next = 0;
    while let Some(&(kind, body)) = all.get(next) {
        if kind == TRANSACTION {
            all.extend(branch(body, true).chain(branch(body, false)));
        }
        next += 1;
    }
    all
}

/// What a transaction can compare of a key.
#[derive(Clone, Copy, Default)]
pub(super) struct Key {
    pub(super) created: u64,
    pub(super) modified: u64,
    pub(super) version: u64,
    pub(super) lease: u64,
    /// The hash of its value.
    pub(super) value: u64,
}

/// The keys and leases of a store. A method returns `None` if it cannot determine what etcd does.
#[derive(Default)]
pub(super) struct Keys {
    pub(super) keys: BTreeMap<Vec<u8>, Key>,
    /// With each lease, the keys that have had it.
    pub(super) leases: BTreeMap<u64, BTreeSet<Vec<u8>>>,
    pub(super) hasher: RandomState,
    memory: usize,
}

impl Keys {
    pub(super) fn of(store: &Remains<'_>) -> Option<Self> {
        if store.may_refuse() || store.source == Source::Pages {
            return None;
        }
        Self::among(store, |_| true)
    }

    pub(super) fn among(store: &Remains<'_>, is_wanted: impl Fn(&[u8]) -> bool) -> Option<Self> {
        let mut all = Self::with_leases_of(store);
        let read = store.revisions(0, &mut |entry| {
            let (name, key) = all.decode(entry.value);
            if !is_wanted(name) {
                return Ok(());
            }
            all.set(name, key).ok_or(std::io::ErrorKind::OutOfMemory.into())
        });
        read.ok().map(|_| all)
    }

    pub(super) fn with_leases_of(store: &Remains<'_>) -> Self {
        let leases = store.bucket("lease").map(|(id, _)| (big_endian(id), BTreeSet::new())).collect();
        Self { leases, ..Self::default() }
    }

    /// The name in a record of a store, and its key unless the record is the mark of a deletion.
    pub(super) fn decode<'a>(&self, record: &'a [u8]) -> (&'a [u8], Option<Key>) {
        let record = fields(record);
        let [created, modified, version, lease] = [2, 3, 4, 6].map(|tag| number(&record, tag).unwrap_or(0));
        let value = self.hasher.hash_one(bytes(&record, 5));
        (bytes(&record, 1), (version > 0).then_some(Key { created, modified, version, lease, value }))
    }

    /// Puts or deletes a key.
    pub(super) fn set(&mut self, name: &[u8], key: Option<Key>) -> Option<()> {
        let Some(key) = key else {
            self.keys.remove(name);
            return Some(());
        };
        self.insert(name, key)
    }

    /// The keys that a put, a deletion or the revocation of a lease would change.
    pub(super) fn targets(&self, (kind, body): Request<'_>) -> Vec<Vec<u8>> {
        let message = fields(body);
        match kind {
            PUT => vec![bytes(&message, 1).to_vec()],
            DELETE => {
                self.range(bytes(&message, 1), bytes(&message, 2)).map(|(name, _)| name.clone()).collect()
            }
            REVOKE => {
                let lease = number(&message, 1).unwrap_or(0);
                let has_it = |name: &&Vec<u8>| self.keys.get(*name).is_some_and(|key| key.lease == lease);
                self.leases.get(&lease).into_iter().flatten().filter(has_it).cloned().collect()
            }
            _ => Vec::new(),
        }
    }

    fn insert(&mut self, name: &[u8], key: Key) -> Option<()> {
        let is_attached = self.leases.get_mut(&key.lease).is_some_and(|names| names.insert(name.to_vec()));
        let copies = usize::from(is_attached) + usize::from(self.keys.insert(name.to_vec(), key).is_none());
        self.memory += copies * (name.len() + 4 * size_of::<Key>());
        (self.memory < MEMORY).then_some(())
    }

    fn range(&self, start: &[u8], end: &[u8]) -> impl Iterator<Item = (&Vec<u8>, &Key)> {
        self.keys.range(start.to_vec()..).take_while(move |(name, _)| is_in_range(name, start, end))
    }

    /// Applies a request, and returns whether it has used the revision `next`.
    pub(super) fn apply(&mut self, request: Request<'_>, next: u64) -> Option<bool> {
        let message = fields(request.1);
        match request.0 {
            GRANT if number(&message, 1) > Some(LONGEST_LEASE) => None,
            GRANT => {
                self.leases.entry(number(&message, 2)?).or_default();
                Some(false)
            }
            REVOKE => {
                let has_written = self.write(request, next);
                self.leases.remove(&number(&message, 1).unwrap_or(0));
                has_written
            }
            PUT | DELETE | TRANSACTION => {
                let mut writes = Vec::new();
                self.choose(request, 0, &mut writes)?;
                if writes.iter().any(|(kind, body)| *kind == PUT && self.after_put(body, next).is_none()) {
                    return Some(false);
                }
                writes
                    .into_iter()
                    .try_fold(false, |has_written, write| Some(self.write(write, next)? || has_written))
            }
            _ => (!changes_rules(request)).then_some(false),
        }
    }

    /// Collects the writes of a request. All comparisons, also nested ones, see the keys from before it.
    pub(super) fn choose<'a>(
        &self,
        (kind, body): Request<'a>,
        depth: usize,
        writes: &mut Vec<Request<'a>>,
    ) -> Option<()> {
        match kind {
            PUT | DELETE => writes.push((kind, body)),
            // a read of another revision can fail the transaction
            RANGE if number(&fields(body), 4).is_none() => {}
            TRANSACTION if depth < DEEPEST => {
                let holds = section(body, 1)
                    .try_fold(true, |holds, comparison| Some(holds && self.holds(comparison)?))?;
                for operation in branch(body, holds) {
                    self.choose(operation, depth + 1, writes)?;
                }
            }
            _ => return None,
        }
        Some(())
    }

    fn holds(&self, comparison: &[u8]) -> Option<bool> {
        const VALUE: u64 = 3;
        let comparison = fields(comparison);
        let [relation, target] = [1, 2].map(|tag| number(&comparison, tag).unwrap_or(0));
        let wanted = match target {
            VALUE => matches!(relation, 0 | 3).then(|| self.hasher.hash_one(bytes(&comparison, 7)))?,
            _ => number(&comparison, target.checked_add(4)?).unwrap_or(0),
        };
        let holds = |key: &Key| {
            let found =
                *[key.version, key.created, key.modified, key.value, key.lease].get(target as usize)?;
            let order = (found as i64).cmp(&(wanted as i64));
            [order.is_eq(), order.is_gt(), order.is_lt(), order.is_ne()].get(relation as usize).copied()
        };
        let mut keys = self.range(bytes(&comparison, 3), bytes(&comparison, 64)).peekable();
        if keys.peek().is_none() {
            return Some(target != VALUE && holds(&Key::default())?);
        }
        keys.try_fold(true, |all, (_, key)| Some(all && holds(key)?))
    }

    /// The key that a put leaves; `None` if etcd refuses it.
    pub(super) fn after_put(&self, put: &[u8], next: u64) -> Option<Key> {
        let put = fields(put);
        let [lease, keeps_value, keeps_lease] = [3, 5, 6].map(|tag| number(&put, tag).unwrap_or(0));
        let former = self.keys.get(bytes(&put, 1));
        (lease == 0 || self.leases.contains_key(&lease)).then_some(Key {
            created: former.map_or(next, |key| key.created),
            modified: next,
            version: former.map_or(1, |key| key.version.saturating_add(1)),
            lease: if keeps_lease == 0 { lease } else { former?.lease },
            value: if keeps_value == 0 { self.hasher.hash_one(bytes(&put, 2)) } else { former?.value },
        })
    }

    /// Returns whether a key has changed.
    fn write(&mut self, (kind, body): Request<'_>, next: u64) -> Option<bool> {
        let message = fields(body);
        if kind == PUT {
            return self.insert(bytes(&message, 1), self.after_put(body, next)?).map(|()| true);
        }
        let names = self.targets((kind, body));
        Some(names.iter().filter_map(|name| self.keys.remove(name)).count() > 0)
    }
}
