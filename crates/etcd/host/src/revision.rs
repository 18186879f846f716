//! The revision with which a cluster continues after it has lost writes, by a restore or a recovery.

/// 2020-01-01, in seconds since 1970.
const EPOCH: i64 = 1_577_836_800;
/// More than etcd can write.
const REVISIONS_PER_SECOND: i64 = 100_000;
/// A revision this much higher is not reached by writes, but by being raised.
pub const JUMP: i64 = 1_000_000_000;

/// A revision that no client has seen. The newest data may be lost, so it comes from the clock (`now`, in seconds since
/// 1970), unless the `highest` one that is known is ahead of that.
pub fn unseen(highest: i64, now: i64) -> i64 {
    let highest = highest.min(1 << 62);
    let by_clock = (now - EPOCH).saturating_mul(REVISIONS_PER_SECOND);
    // a revision ahead of the clock would be too high for a later restore without data, so the margin is small
    if by_clock > highest + REVISIONS_PER_SECOND { by_clock } else { highest + JUMP }
}
