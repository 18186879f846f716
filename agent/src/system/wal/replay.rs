//! What the requests in a log do to the revisions of a store: whether the two fit, and where a replay ends.
//!
//! **Invariant:** nothing is concluded from a request that etcd may have refused for its user or for an alarm.

use super::audit::Audit;
use super::fields;
use super::history::bytes;
use super::model::{COMPACT, Keys, PUT, Request, TRANSACTION, changes_rules, may_write, parts};
use super::rewrite::Entries;
use crate::system::bolt::remains::{Remains, big_endian};
use std::ops::RangeInclusive;

/// A store is compared with so many of its last entries.
pub(super) const COMPARED: u64 = 1000;

impl Entries {
    /// The last entries that a store has applied, up to this many, as far as the log has them without a gap.
    pub(super) fn applied_by(&self, store: &Remains<'_>, most: u64) -> RangeInclusive<u64> {
        let applied = store.applied();
        let run = self.runs().into_iter().find(|(first, last)| (*first..=*last).contains(&applied));
        let first = run.map_or(u64::MAX, |(first, _)| first);
        first.max(applied.saturating_sub(most)).max(self.received.saturating_add(1))..=applied
    }

    fn last_applied(&self, store: &Remains<'_>, mut visit: impl FnMut(Request<'_>)) {
        self.requests(self.applied_by(store, COMPARED), |request| parts(request).for_each(&mut visit));
    }

    /// Whether a store has all revisions since its compaction, and the last writes of the log.
    pub fn fit(&self, store: &Remains<'_>) -> bool {
        !store.skips && self.has_last_put(store) && !Audit::of(self, store).has_found_writes()
    }

    /// Whether the last put that cannot have failed is among the newest revisions. Unlike an audit, this works with a store
    /// of any size, and with values that repeat.
    fn has_last_put(&self, store: &Remains<'_>) -> bool {
        let (mut certain, mut later): (Option<Vec<u8>>, u64) = (None, 0);
        self.last_applied(store, |(kind, body)| {
            // a lease, or an option that needs the former key, can make it fail
            if kind == PUT && fields(body).iter().all(|(tag, _)| matches!(tag, 1 | 2 | 4)) {
                (certain, later) = (Some(body.to_vec()), 0);
            } else if kind == COMPACT || changes_rules((kind, body)) {
                certain = None;
            } else if may_write(kind) {
                later += 1;
            }
        });
        let Some(put) = certain.filter(|_| !store.may_refuse()) else { return true };
        let (put, from, mut is_there) = (fields(&put), store.revision.saturating_sub(later), false);
        let _read = store.revisions(from, &mut |entry| {
            let record = fields(entry.value);
            is_there |= big_endian(entry.key) >= from
                && (bytes(&record, 1), bytes(&record, 5)) == (bytes(&put, 1), bytes(&put, 2));
            Ok(())
        });
        is_there
    }

    /// Whether a store from elsewhere can have the history of this log: its newest value is in one of the last writes.
    /// A cluster that was rebuilt has the same ID, and uses the same indexes again.
    pub fn lead_to(&self, store: &Remains<'_>) -> bool {
        let mut value = Vec::new();
        let _read = store.revisions(store.revision, &mut |entry| {
            if big_endian(entry.key) == store.revision {
                bytes(&fields(entry.value), 5).clone_into(&mut value);
            }
            Ok(())
        });
        let (mut has_writes, mut has_value) = (false, value.is_empty());
        self.last_applied(store, |(kind, body)| {
            has_writes |= matches!(kind, PUT | TRANSACTION);
            has_value = has_value || body.windows(value.len()).any(|part| part == value);
        });
        (has_value || !has_writes) && store.number("term") <= self.seen.term && self.fit(store)
    }

    /// The lowest and the highest revision that etcd can reach with a store, or with none, and the entries after it.
    pub fn last_revision(&self, store: Option<&Remains<'_>>) -> (u64, u64) {
        let (applied, mut revision) = store.map_or((0, 1), |store| (store.applied(), store.revision));
        let (reach, mut undecided) = (self.reach(applied), 0);
        let mut keys =
            (reach > applied).then(|| store.map_or_else(|| Some(Keys::default()), Keys::of)).flatten();
        self.requests(applied + 1..=reach, |request| {
            for request in parts(request) {
                if let Some(writes) =
                    keys.as_mut().and_then(|keys| keys.apply(request, revision.saturating_add(1)))
                {
                    revision = revision.saturating_add(writes.into());
                } else {
                    keys = None;
                    undecided += u64::from(may_write(request.0));
                }
            }
        });
        (revision, revision.saturating_add(undecided))
    }
}
