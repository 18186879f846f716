//! Decides which snapshots of a cluster stay.
//!
//! Hours, days and weeks count only if they have a snapshot, so a pause of the backups makes none expire.

use jiff::Timestamp;

const HOUR: i64 = 3600;
const DAY: i64 = 24 * HOUR;
/// 1970 began on a Thursday.
const SINCE_MONDAY: i64 = 3 * DAY;

/// How many snapshots to keep. A snapshot stays if any of these keeps it, and the newest one always stays.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Retention {
    /// The newest ones.
    pub newest: usize,
    /// The last one of each of so many hours.
    pub hourly: usize,
    /// The last one of each of so many days, in UTC.
    pub daily: usize,
    /// The last one of each of so many weeks, which begin on Monday.
    pub weekly: usize,
}

impl Retention {
    /// Splits snapshots with their times into those that stay and those that have expired, each the newest first.
    pub fn split<T: Ord>(&self, mut snapshots: Vec<(Timestamp, T)>) -> (Vec<T>, Vec<T>) {
        snapshots.sort_by(|a, b| b.cmp(a));
        let mut tiers = [(HOUR, self.hourly, None), (DAY, self.daily, None), (7 * DAY, self.weekly, None)];
        let (mut kept, mut expired) = (Vec::new(), Vec::new());
        for (place, (time, snapshot)) in snapshots.into_iter().enumerate() {
            let mut stays = place < self.newest.max(1);
            for (length, left, last) in &mut tiers {
                let period = Some((time.as_second() + SINCE_MONDAY).div_euclid(*length));
                if *left > 0 && period != *last {
                    (*left, *last, stays) = (*left - 1, period, true);
                }
            }
            if stays { &mut kept } else { &mut expired }.push(snapshot);
        }
        (kept, expired)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Saves a snapshot every half hour for ten weeks, and deletes the expired ones each time.
    #[test]
    fn monday_has_the_snapshots_of_friday() {
        let retention = Retention { newest: 2, hourly: 3, daily: 4, weekly: 3 };
        let monday: Timestamp = "2026-11-23T09:00:00Z".parse().unwrap();
        let mut kept: Vec<Timestamp> = Vec::new();
        for ago in (0..10 * 7 * 48).rev() {
            kept.push(monday - jiff::SignedDuration::from_mins(30 * ago));
            kept = retention.split(kept.iter().map(|time| (*time, *time)).collect()).0;
        }
        let kept: Vec<String> = kept.iter().map(|time| time.strftime("%a %d %H:%M").to_string()).collect();
        let hours = ["Mon 23 09:00", "Mon 23 08:30", "Mon 23 07:30"];
        assert_eq!(
            kept,
            [&hours[..], &["Sun 22 23:30", "Sat 21 23:30", "Fri 20 23:30", "Sun 15 23:30"]].concat()
        );
    }
}
