//! What the requests in a log do to the revisions of a store: whether the two fit, and where a replay ends.
//!
//! **Invariant:** nothing is concluded from a request that etcd may have refused for its user or for an alarm.

use super::audit::Audit;
use super::history::bytes;
use super::model::{
    COMPACT, DELETE, GRANT, Keys, LONGEST_LEASE, PUT, REVOKE, Request, TRANSACTION, changes_rules,
    is_in_range, may_write, parts, with_operations,
};
use super::permission::{ranges_in, was_accepted};
use super::rewrite::Entries;
use super::{fields, number};
use crate::bolt::remains::Remains;
use std::collections::HashSet;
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

    /// Whether a store has all revisions since its compaction, and the leases and the last writes of the log.
    pub fn fit(&self, store: &Remains<'_>) -> bool {
        !store.skips
            && self.has_leases(store)
            && !self.writes_after(store)
            && !Audit::of(self, store).has_found_writes()
    }

    /// Whether a store has each lease that the log grants and never revokes.
    fn has_leases(&self, store: &Remains<'_>) -> bool {
        if store.bucket("alarm").next().is_some() {
            return true;
        }

        let mut granted = HashSet::new();
        let mut note = |entry: &[u8], is_applied: bool| {
            for (kind, body) in parts(entry) {
                if kind == GRANT && is_applied && number(&fields(body), 1) <= Some(LONGEST_LEASE) {
                    granted.extend(number(&fields(body), 2));
                } else if kind == REVOKE {
                    granted.remove(&number(&fields(body), 1).unwrap_or(0));
                } else if changes_rules((kind, body)) {
                    granted.clear();
                }
            }
        };
        self.requests(self.applied_by(store, u64::MAX), |entry| note(entry, true));
        // 3.4 records its index only with a write of keys, so its store may have later revocations.
        self.requests(store.applied().saturating_add(1)..=u64::MAX, |entry| note(entry, false));

        granted.iter().all(|id| store.get("lease", &id.to_be_bytes()).is_some())
    }

    /// Whether a request that came after the newest revision of a store would have changed its keys. Unlike an audit, this
    /// works with a store of any size, with values that repeat, and if the store has lost all of its history.
    fn writes_after(&self, store: &Remains<'_>) -> bool {
        let entries = self.after_newest_revision(store);
        if entries.is_empty() {
            return false;
        }

        let (single, ranges): (HashSet<_>, HashSet<_>) =
            entries.iter().flat_map(|entry| ranges_in(entry)).partition(|(_, end)| end.is_empty());
        let is_used = |name: &[u8]| {
            single.contains(&(name, &[][..]))
                || ranges.iter().any(|(start, end)| is_in_range(name, start, end))
        };
        let Some(mut keys) = Keys::among(store, is_used) else { return false };

        let next = store.revision.saturating_add(1);
        entries.iter().flat_map(|entry| parts(entry)).any(|request| keys.apply(request, next) == Some(true))
    }

    /// The accepted puts, deletions and transactions that a store has certainly applied after its newest revision.
    fn after_newest_revision(&self, store: &Remains<'_>) -> Vec<Vec<u8>> {
        let record = store.newest_record();
        let record = fields(&record);
        let name = bytes(&record, 1);
        let is_put = number(&record, 4).is_some();
        let may_be_origin = |(kind, body): Request<'_>| {
            let request = fields(body);
            let keeps_value = number(&request, 5).is_some();
            match kind {
                PUT => bytes(&request, 1) == name && (keeps_value || bytes(&request, 2) == bytes(&record, 5)),
                // A compaction may have removed the mark of a deletion.
                DELETE => {
                    !is_put && (name.is_empty() || is_in_range(name, bytes(&request, 1), bytes(&request, 2)))
                }
                REVOKE => !is_put,
                _ => false,
            }
        };
        let compacts_all = |(kind, body): Request<'_>| {
            kind == COMPACT
                && store.compacted() == store.revision
                && number(&fields(body), 1) == Some(store.revision)
        };

        let mut later = Vec::new();
        let mut is_past_origin = false;
        self.requests(self.applied_by(store, COMPARED), |entry| {
            let is_origin = !is_past_origin && parts(entry).flat_map(with_operations).any(may_be_origin);
            let is_compaction = parts(entry).any(compacts_all);
            is_past_origin |= is_compaction;

            if is_origin || is_compaction || parts(entry).any(changes_rules) {
                later.clear();
            } else if !ranges_in(entry).is_empty() && was_accepted(entry, store) {
                later.push(entry.to_vec());
            }
        });
        later
    }

    /// Whether a store from elsewhere can have the history of this log: its newest value is in one of the last writes.
    /// A cluster that was rebuilt has the same ID, and uses the same indexes again.
    pub fn lead_to(&self, store: &Remains<'_>) -> bool {
        let record = store.newest_record();
        let value = bytes(&fields(&record), 5);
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
