//! The limits that `doctor`, `status` and `etcd-check.yml` share, with the defaults of the role `etcd_check`.

use serde::Deserialize;

use crate::survey::{Certificate, Disk};
use crate::units::{DAY, MIB};

/// From which values on something is reported.
#[derive(Debug, Clone, Copy, Deserialize)]
pub struct Limits {
    /// Days that a certificate must still be valid.
    pub(crate) days: i64,
    /// The most of the quota that may be used, in percent.
    pub(crate) space: f64,
    /// The least of the disk that must be free, in percent.
    pub(crate) free: u64,
    /// Seconds by which clocks may differ.
    pub(crate) skew: f64,
}

impl Default for Limits {
    fn default() -> Self {
        Self { days: 30, space: 80.0, free: 5, skew: 1.0 }
    }
}

impl Limits {
    pub(crate) fn is_almost_full(&self, disk: &Disk) -> bool {
        self.is_little(disk.free, disk.size)
    }

    /// Whether so many free bytes are too few on a disk of this size.
    pub fn is_little(&self, free: u64, size: u64) -> bool {
        size > 0 && free < 2048 * MIB && free * 100 / size < self.free
    }

    /// The use of the quota in percent, if it is too high.
    pub fn high_use(&self, size: u64, quota: u64) -> Option<f64> {
        Some(100.0 * size as f64 / quota as f64).filter(|used| quota > 0 && *used > self.space)
    }

    /// When a certificate expires, if that is too soon or past.
    pub(crate) fn early_end(&self, certificate: &Certificate, now: i64) -> Option<i64> {
        certificate.not_after.filter(|end| *end < now.saturating_add(self.days.saturating_mul(DAY)))
    }
}

/// Whether more than half of a large store is free pages.
pub(crate) fn is_fragmented(size: u64, in_use: u64) -> bool {
    size > 100 * MIB && in_use < size / 2
}

/// The longest round trip that suits a heartbeat interval and an election timeout, all in milliseconds.
pub(crate) fn longest_round_trip(heartbeat: u64, election: u64) -> f64 {
    heartbeat.min(election / 10) as f64
}

/// The hosts whose round trips to all others are too long, unless they are half of the hosts or more. A slow connection
/// is then reported for them only.
pub(crate) fn far_hosts<'a>(round_trips: &[(&'a str, Vec<f64>)], longest: f64) -> Vec<&'a str> {
    let far = round_trips.iter().filter(|(_, all)| !all.is_empty() && all.iter().all(|ms| *ms > longest));
    let far: Vec<&str> = far.map(|(host, _)| *host).collect();
    if far.len() * 2 < round_trips.len() { far } else { Vec::new() }
}
