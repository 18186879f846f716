//! Carries out some entries of a log on the model of the keys, and leaves the keys as they were.

use super::Change;
use crate::wal::ProtobufField::{Bytes, Number};
use crate::wal::history::bytes;
use crate::wal::model::{
    DELETE, Key, Keys, PUT, RANGE, REVOKE, Request, TRANSACTION, branch, may_write, parts, with_operations,
};
use crate::wal::{fields, message, number};
use std::collections::HashSet;

/// What decides whether a request writes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Rule {
    /// Its comparisons and its leases.
    AsEtcd,
    /// Each one that can write does. This needs no knowledge of the keys.
    EachWrites,
}

pub(super) struct Outcome<'a> {
    /// Each change, with the value of a put.
    pub(super) writes: Vec<(Change, &'a [u8])>,
    revision: u64,
    revoked: HashSet<u64>,
    /// What each of the writes has replaced.
    replaced: Vec<Option<Key>>,
}

impl<'a> Outcome<'a> {
    /// `None` if the model cannot decide one of the requests.
    pub(super) fn of(keys: &mut Keys, entries: &'a [Vec<u8>], revision: u64, rule: Rule) -> Option<Self> {
        let mut outcome =
            Self { writes: Vec::new(), revision, revoked: HashSet::new(), replaced: Vec::new() };
        let mut requests = entries.iter().flat_map(|entry| parts(entry)).filter(|(kind, _)| may_write(*kind));
        let decided = requests.try_for_each(|request| outcome.apply(keys, request, rule));

        for ((change, _), former) in outcome.writes.iter().zip(&outcome.replaced).rev() {
            keys.set(&change.name, *former)?;
        }
        decided.map(|()| outcome)
    }

    fn apply(&mut self, keys: &mut Keys, request: Request<'a>, rule: Rule) -> Option<()> {
        let mut operations = Vec::new();
        match (request.0, rule) {
            (TRANSACTION, Rule::AsEtcd) => keys.choose(request, 0, &mut operations)?,
            (TRANSACTION, Rule::EachWrites) => operations = only_writing_branch(request.1)?,
            _ => operations.push(request),
        }

        let revision = self.revision.checked_add(1)?;
        let is_refused = |(kind, put): &Request<'_>| {
            *kind == PUT && keys.after_put(put, revision).is_none_or(|key| self.revoked.contains(&key.lease))
        };
        if operations.iter().any(is_refused) {
            return (rule == Rule::AsEtcd).then_some(());
        }

        let before = self.writes.len();
        for &(kind, body) in &operations {
            let operation = fields(body);
            let key = match kind {
                // It keeps the former value, of which the model has only a hash.
                PUT if number(&operation, 5).is_some() => return None,
                PUT => keys.after_put(body, revision),
                _ => None,
            };
            for name in keys.targets((kind, body)) {
                self.replaced.push(keys.keys.get(&name).copied());
                keys.set(&name, key)?;
                self.writes.push((Change { revision, name, key }, bytes(&operation, 2)));
            }
            if kind == REVOKE {
                self.revoked.extend(number(&operation, 1));
            }
        }

        if self.writes.len() > before || (rule == Rule::EachWrites && !operations.is_empty()) {
            self.revision = revision;
        }
        Some(())
    }

    /// Whether it ends at the revision `end`, if that is known, and has all changes that the store has.
    pub(super) fn agrees(&self, stored: &[Change], end: Option<u64>) -> bool {
        let own: HashSet<_> = self.writes.iter().map(|(change, _)| identity(change)).collect();
        end.is_none_or(|end| end == self.revision)
            && stored.iter().all(|change| own.contains(&identity(change)))
    }

    pub(super) fn remove_stored(&mut self, stored: &[Change]) {
        let known: HashSet<_> = stored.iter().map(identity).collect();
        self.writes.retain(|(change, _)| !known.contains(&identity(change)));
    }

    /// For an outcome whose revisions are wrong: keeps it from replacing a stored change, or one after the revision `last`.
    pub(super) fn give_way_to(&mut self, stored: &[Change], last: u64) {
        let known: HashSet<&Vec<u8>> = stored.iter().map(|change| &change.name).collect();
        self.writes.retain(|(change, _)| !known.contains(&change.name));

        for (change, _) in &mut self.writes {
            change.revision = change.revision.min(last);
            change.key = change.key.map(|key| Key {
                created: key.created.min(last),
                modified: change.revision,
                ..key
            });
        }
    }
}

fn identity(change: &Change) -> (u64, &[u8], Option<u64>) {
    (change.revision, &change.name, change.key.map(|key| key.value))
}

/// The writes of a transaction that has written; `None` if that does not tell which they are.
fn only_writing_branch(transaction: &[u8]) -> Option<Vec<Request<'_>>> {
    let [success, failure] = [true, false]
        .map(|succeeds| branch(transaction, succeeds).filter(|(kind, _)| *kind != RANGE).collect::<Vec<_>>());
    let writes = match (success.is_empty(), failure.is_empty()) {
        (false, false) => return None,
        (false, true) => success,
        (true, _) => failure,
    };
    writes.iter().all(|(kind, _)| matches!(*kind, PUT | DELETE)).then_some(writes)
}

/// The keys that an entry may change.
pub(super) fn keys_in(keys: &Keys, entry: &[u8]) -> Vec<Vec<u8>> {
    parts(entry).flat_map(with_operations).flat_map(|operation| keys.targets(operation)).collect()
}

/// A change as an entry of the store. It is the `nth` of all rebuilt ones, which follow etcd's own of the same revision.
pub(super) fn record(change: &Change, value: &[u8], nth: usize) -> (Vec<u8>, Vec<u8>) {
    let place = (1u64 << 32) + nth as u64;
    let mut revision = [&change.revision.to_be_bytes()[..], b"_", &place.to_be_bytes()].concat();

    let mut record = vec![(1, Bytes(&change.name))];
    match change.key {
        Some(key) => {
            record.extend([
                (2, Number(key.created)),
                (3, Number(key.modified)),
                (4, Number(key.version)),
                (5, Bytes(value)),
            ]);
            record.extend((key.lease != 0).then_some((6, Number(key.lease))));
        }
        None => revision.push(b't'),
    }
    (revision, message(&record))
}
