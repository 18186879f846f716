//! Whether etcd has certainly accepted a request in its log. The log also has those that it has refused.

use super::history::bytes;
use super::model::{DELETE, HEADER, PUT, RANGE, TRANSACTION, changes_rules, parts, section, with_operations};
use super::{fields, number};
use crate::bolt::remains::{Remains, big_endian};

const READ_AND_WRITE: u64 = 2;

/// The first key and the end of a range, as etcd writes it: no end for one key, and a zero for all later ones.
type Range<'a> = (&'a [u8], &'a [u8]);

/// Judges by the alarms and the users of a store. `false` means that etcd may have refused the request.
pub(super) fn was_accepted(entry: &[u8], store: &Remains<'_>) -> bool {
    if parts(entry).any(changes_rules) || store.bucket("alarm").next().is_some() {
        return false;
    }
    let ranges = ranges_in(entry);
    if !store.may_refuse() || ranges.is_empty() {
        return true;
    }

    // With another revision, the user may have had other permissions.
    let header = fields(bytes(&fields(entry), HEADER));
    if number(&header, 3) != store.get("auth", b"authRevision").map(big_endian) {
        return false;
    }
    let user = store.get("authUsers", bytes(&header, 2)).unwrap_or_default();
    let role_covers = |role: &[u8], range: Range<'_>| {
        role == b"root"
            || section(store.get("authRoles", role).unwrap_or_default(), 2).any(|grant| covers(grant, range))
    };
    ranges.into_iter().all(|range| section(user, 3).any(|role| role_covers(role, range)))
}

/// All keys that a request reads, compares or writes. etcd checks both branches of a transaction.
pub(super) fn ranges_in(entry: &[u8]) -> Vec<Range<'_>> {
    let mut ranges = Vec::new();
    for (kind, body) in parts(entry).flat_map(with_operations) {
        let message = fields(body);
        match kind {
            PUT => ranges.push((bytes(&message, 1), &[][..])),
            RANGE | DELETE => ranges.push((bytes(&message, 1), bytes(&message, 2))),
            TRANSACTION => ranges.extend(
                section(body, 1).map(fields).map(|compared| (bytes(&compared, 3), bytes(&compared, 64))),
            ),
            _ => {}
        }
    }
    ranges
}

fn covers(permission: &[u8], (start, end): Range<'_>) -> bool {
    let permission = fields(permission);
    let first = bytes(&permission, 2);
    let reaches_end = match (bytes(&permission, 3), end) {
        ([], _) => end.is_empty() && start == first,
        ([0], _) => true,
        (_, [0]) => false,
        (limit, []) => start < limit,
        (limit, _) => end <= limit,
    };
    number(&permission, 1) == Some(READ_AND_WRITE) && first <= start && reaches_end
}
