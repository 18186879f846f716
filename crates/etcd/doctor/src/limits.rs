//! The limits for the network that `doctor` and `etcd-check.yml` share.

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
