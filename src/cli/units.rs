//! Short formats of durations.

/// Formats seconds in the largest unit of which there are at least two: `119 s`, `2 min`, `47 h`, `2 days`.
pub(crate) fn age(seconds: u64) -> String {
    match seconds {
        0..120 => format!("{seconds} s"),
        120..7200 => format!("{} min", seconds / 60),
        7200..172_800 => format!("{} h", seconds / 3600),
        _ => format!("{} days", seconds / 86400),
    }
}
