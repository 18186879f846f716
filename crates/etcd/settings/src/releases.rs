//! Which releases of etcd read a setting, and under which name.
//!
//! In: settings, and a minor release of etcd 3. Out: the [`Changes`] that keep them in effect under that release.
//!
//! Not here: whether etcd accepts a value, which a trial start shows, and what a release demands of its clients (the
//! planner's `release`).

use crate::{Changes, Settings};

/// The type of a value in the configuration file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// `true` or `false`.
    Bool,
    /// A whole number.
    Count,
    /// A mapping.
    Dict,
    /// A list, which a flag has with commas.
    List,
    /// A duration, which is a number of nanoseconds in the file.
    Nanoseconds,
    /// The section with the certificates of a port.
    Security,
    /// A string.
    Text,
}
use Kind::{Bool, Count, List, Nanoseconds, Security, Text};

/// A key, its type, and the first and the last minor release that read it.
pub type Known = (&'static str, Kind, u32, u32);

/// The newest minor release in [`KEYS`].
pub const NEWEST: u32 = 7;
const GATES: &str = "feature-gates";
const EXPERIMENTAL: &str = "experimental-";

/// What becomes of a member's settings under another release.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Carried {
    /// The settings that get another name.
    pub changes: Changes,
    /// Those for which that release has nothing.
    pub ended: Vec<String>,
}

/// The row of a setting by the name of its flag, also of one that the file has in a section for TLS.
pub fn known(name: &str) -> Option<&'static Known> {
    let name = SPELLINGS.iter().find(|(flag, _)| *flag == name).map_or(name, |(_, key)| key);
    let in_section = || SECURITY.iter().find(|row| row.0 == name.trim_start_matches("peer-"));
    KEYS.iter().find(|row| row.0 == name).or_else(in_section)
}

/// Whether some of the releases in the table do not read a setting.
pub fn is_dated(name: &str) -> bool {
    known(name).is_some_and(|row| (row.2, row.3) != (4, NEWEST))
}

/// Whether a release reads a setting; `None` if the table does not have it.
pub fn is_read(name: &str, minor: u32) -> Option<bool> {
    known(name).map(|row| (row.2..=row.3).contains(&minor.min(NEWEST)))
}

/// Finds the settings that a release does not read, and the names that it has for them.
pub fn carry_over(settings: &Settings, minor: u32) -> Carried {
    let (mut carried, reads) = (Carried::default(), |name: &str| is_read(name, minor) == Some(true));
    let mut gates: Vec<String> = Vec::new();
    // the rows for the sections do not say which flags a release has
    let unread = settings.iter().filter(|(name, _)| {
        SECURITY.iter().all(|row| !name.ends_with(row.0)) || name.starts_with(EXPERIMENTAL)
    });
    for (name, value) in unread.filter(|(name, _)| is_read(name, minor) == Some(false)) {
        let mut successors: Vec<(String, &str)> = Vec::new();
        if name == GATES {
            for (gate, value) in value.split(',').filter_map(|gate| gate.trim().split_once('=')) {
                match FEATURES.iter().find(|(flag, feature)| *feature == gate && reads(flag)) {
                    Some((flag, _)) => successors.push(((*flag).to_owned(), value)),
                    None => carried.ended.push(format!("{GATES}={gate}")),
                }
            }
        } else if let Some((_, gate)) = FEATURES.iter().find(|(flag, _)| flag == name && reads(GATES)) {
            gates.push(format!("{gate}={}", crate::is_true(value)));
        } else if let Some(other) = other_names(name).find(|other| reads(other)) {
            successors.push((other, value));
        } else {
            carried.ended.push(name.clone());
            continue;
        }
        carried.changes.push((name.clone(), None));
        successors.retain(|(other, _)| !settings.contains_key(other));
        carried.changes.extend(successors.into_iter().map(|(other, value)| (other, Some(value.to_owned()))));
    }
    let present = settings.get(GATES).filter(|present| !present.is_empty());
    gates.retain(|gate| {
        present.is_none_or(|it| !it.contains(gate.split_inclusive('=').next().unwrap_or(gate)))
    });
    if !gates.is_empty() {
        gates.splice(0..0, present.cloned());
        carried.changes.push((GATES.to_owned(), Some(gates.join(","))));
    }
    carried
}

/// The names that other releases may have for a setting.
fn other_names(name: &str) -> impl Iterator<Item = String> {
    let renamed = RENAMED.iter().filter(move |(old, _)| *old == name).map(|(_, new)| (*new).to_owned());
    let usual = name.strip_prefix(EXPERIMENTAL).map_or(format!("{EXPERIMENTAL}{name}"), str::to_owned);
    renamed.chain([usual])
}

/// A value as a flag or a variable has it.
pub fn as_flag(name: &str, value: &str) -> String {
    let is_duration = known(name).is_some_and(|row| row.1 == Nanoseconds);
    match value.parse::<u64>() {
        Ok(count) if is_duration && count % 1_000_000_000 == 0 => format!("{}s", count / 1_000_000_000),
        Ok(count) if is_duration => format!("{count}ns"),
        _ => value.to_owned(),
    }
}

/// A value as the configuration file has it, in YAML that is JSON, too.
pub fn in_file(name: &str, value: &str) -> String {
    let quoted = |text: &str| quorate_value::to_json(&text.into());
    match known(name).map_or(Text, |row| row.1) {
        Bool if crate::is_true(value) => "true".to_owned(),
        Bool if value.eq_ignore_ascii_case("false") => "false".to_owned(),
        Count | Nanoseconds if value.parse::<i64>().is_ok() => value.to_owned(),
        Nanoseconds => nanoseconds(value).map_or_else(|| quoted(value), |count| count.to_string()),
        List => format!("[{}]", value.split(',').map(quoted).collect::<Vec<_>>().join(", ")),
        _ => quoted(value),
    }
}

/// Parses durations such as `1m30s` and `100ms`, as in etcd's flags.
#[expect(clippy::cast_possible_truncation, reason = "the sum is checked first")]
pub fn nanoseconds(text: &str) -> Option<i64> {
    let mut rest = text.trim();
    let mut sum = 0.0;
    while !rest.is_empty() {
        let digits = rest.find(|c: char| !c.is_ascii_digit() && c != '.')?;
        let end = rest[digits..].find(|c: char| c.is_ascii_digit()).map_or(rest.len(), |at| digits + at);
        let unit = match &rest[digits..end] {
            "ns" => 1.0,
            "us" | "µs" => 1e3,
            "ms" => 1e6,
            "s" => 1e9,
            "m" => 60e9,
            "h" => 3600e9,
            _ => return None,
        };
        sum += rest[..digits].parse::<f64>().ok()? * unit;
        rest = &rest[end..];
    }
    (sum > 0.0 && sum < 9e18).then_some(sum as i64)
}

/// Flags whose key in the file is another one.
const SPELLINGS: &[(&str, &str)] =
    &[("experimental-snapshot-catchup-entries", "experimental-snapshot-catch-up-entries")];

/// Settings whose later name is not the same without `experimental-`.
const RENAMED: &[(&str, &str)] =
    &[("log-output", "log-outputs"), ("experimental-snapshot-catch-up-entries", "snapshot-catchup-entries")];

/// Settings that were replaced by feature gates in 3.6, from `ExperimentalFlagToFeatureMap` in etcd's
/// `server/features/etcd_gate.go`.
const FEATURES: &[(&str, &str)] = &[
    ("experimental-compact-hash-check-enabled", "CompactHashCheck"),
    ("experimental-enable-lease-checkpoint", "LeaseCheckpoint"),
    ("experimental-enable-lease-checkpoint-persist", "LeaseCheckpointPersist"),
    ("experimental-initial-corrupt-check", "InitialCorruptCheck"),
    ("experimental-stop-grpc-service-on-defrag", "StopGRPCServiceOnDefrag"),
    ("experimental-txn-mode-write-with-shared-buffer", "TxnModeWriteWithSharedBuffer"),
];

/// All keys of etcd's configuration file, each with the first and the last minor release of etcd 3 that supports it,
/// from 3.4 to 3.7. The newest patch release of each minor release counts. The source is `Config` in its
/// `embed/config.go`.
#[rustfmt::skip]
pub const KEYS: &[Known] = &[
    ("advertise-client-urls", Text, 4, 7),
    ("auth-token", Text, 4, 7),
    ("auth-token-ttl", Count, 4, 7),
    ("auto-compaction-mode", Text, 4, 7),
    ("auto-compaction-retention", Text, 4, 7),
    ("backend-batch-interval", Nanoseconds, 4, 7),
    ("backend-batch-limit", Count, 4, 7),
    ("backend-bbolt-freelist-type", Text, 5, 7),
    ("bcrypt-cost", Count, 4, 7),
    ("bootstrap-defrag-threshold-megabytes", Count, 6, 7),
    ("cipher-suites", List, 4, 7),
    ("client-transport-security", Security, 4, 7),
    ("compact-hash-check-time", Nanoseconds, 6, 7),
    ("compaction-batch-limit", Count, 6, 7),
    ("compaction-sleep-interval", Nanoseconds, 6, 7),
    ("corrupt-check-time", Nanoseconds, 6, 7),
    ("cors", Text, 4, 7),
    ("data-dir", Text, 4, 7),
    ("debug", Bool, 4, 4),
    ("discovery", Text, 4, 6),
    ("discovery-config", Kind::Dict, 6, 7),
    ("discovery-proxy", Text, 4, 6),
    ("discovery-srv", Text, 4, 7),
    ("discovery-srv-name", Text, 4, 7),
    ("distributed-tracing-address", Text, 6, 7),
    ("distributed-tracing-instance-id", Text, 6, 7),
    ("distributed-tracing-sampling-rate", Count, 6, 7),
    ("distributed-tracing-service-name", Text, 6, 7),
    ("downgrade-check-time", Nanoseconds, 6, 7),
    ("election-timeout", Count, 4, 7),
    ("enable-distributed-tracing", Bool, 6, 7),
    ("enable-grpc-gateway", Bool, 4, 7),
    ("enable-log-rotation", Bool, 5, 7),
    ("enable-pprof", Bool, 4, 7),
    ("enable-v2", Bool, 4, 5),
    ("experimental-backend-bbolt-freelist-type", Text, 4, 4),
    ("experimental-bootstrap-defrag-threshold-megabytes", Count, 5, 6),
    ("experimental-compact-hash-check-enabled", Bool, 5, 6),
    ("experimental-compact-hash-check-time", Nanoseconds, 5, 6),
    ("experimental-compaction-batch-limit", Count, 4, 6),
    ("experimental-compaction-sleep-interval", Nanoseconds, 5, 6),
    ("experimental-corrupt-check-time", Nanoseconds, 4, 6),
    ("experimental-distributed-tracing-address", Text, 5, 6),
    ("experimental-distributed-tracing-instance-id", Text, 5, 6),
    ("experimental-distributed-tracing-sampling-rate", Count, 5, 6),
    ("experimental-distributed-tracing-service-name", Text, 5, 6),
    ("experimental-downgrade-check-time", Nanoseconds, 5, 6),
    ("experimental-enable-distributed-tracing", Bool, 5, 6),
    ("experimental-enable-lease-checkpoint", Bool, 4, 6),
    ("experimental-enable-lease-checkpoint-persist", Bool, 4, 6),
    ("experimental-enable-v2v3", Text, 4, 5),
    ("experimental-initial-corrupt-check", Bool, 4, 6),
    ("experimental-memory-mlock", Bool, 5, 6),
    ("experimental-peer-skip-client-san-verification", Bool, 6, 6),
    ("experimental-snapshot-catch-up-entries", Count, 5, 6),
    ("experimental-stop-grpc-service-on-defrag", Bool, 5, 6),
    ("experimental-txn-mode-write-with-shared-buffer", Bool, 5, 6),
    ("experimental-warning-apply-duration", Nanoseconds, 4, 6),
    ("experimental-warning-unary-request-duration", Nanoseconds, 6, 6),
    ("experimental-watch-progress-notify-interval", Nanoseconds, 4, 6),
    ("feature-gates", Text, 6, 7),
    ("force-new-cluster", Bool, 4, 7),
    ("grpc-keepalive-interval", Nanoseconds, 4, 7),
    ("grpc-keepalive-min-time", Nanoseconds, 4, 7),
    ("grpc-keepalive-timeout", Nanoseconds, 4, 7),
    ("heartbeat-interval", Count, 4, 7),
    ("host-whitelist", Text, 4, 7),
    ("initial-advertise-peer-urls", Text, 4, 7),
    ("initial-cluster", Text, 4, 7),
    ("initial-cluster-state", Text, 4, 7),
    ("initial-cluster-token", Text, 4, 7),
    ("initial-election-tick-advance", Bool, 4, 7),
    ("listen-client-http-urls", Text, 4, 7),
    ("listen-client-urls", Text, 4, 7),
    ("listen-metrics-urls", Text, 4, 7),
    ("listen-peer-urls", Text, 4, 7),
    ("log-format", Text, 6, 7),
    ("log-level", Text, 4, 7),
    ("log-output", List, 4, 4),
    ("log-outputs", List, 4, 7),
    ("log-package-levels", Text, 4, 4),
    ("log-rotation-config-json", Text, 5, 7),
    ("logger", Text, 4, 7),
    ("max-concurrent-streams", Count, 4, 7),
    ("max-learners", Count, 6, 7),
    ("max-request-bytes", Count, 4, 7),
    ("max-snapshots", Count, 4, 7),
    ("max-txn-ops", Count, 4, 7),
    ("max-wals", Count, 4, 7),
    ("memory-mlock", Bool, 6, 7),
    ("metrics", Text, 4, 7),
    ("name", Text, 4, 7),
    ("next-cluster-version-compatible", Bool, 4, 4),
    ("peer-transport-security", Security, 4, 7),
    ("pre-vote", Bool, 4, 7),
    ("quota-backend-bytes", Count, 4, 7),
    ("self-signed-cert-validity", Count, 5, 7),
    ("snapshot-catchup-entries", Count, 6, 7),
    ("snapshot-count", Count, 4, 7),
    ("socket-options", Kind::Dict, 5, 7),
    ("strict-reconfig-check", Bool, 4, 7),
    ("tls-max-version", Text, 4, 7),
    ("tls-min-version", Text, 4, 7),
    ("unsafe-no-fsync", Bool, 4, 7),
    ("v2-deprecation", Text, 5, 7),
    ("wal-dir", Text, 4, 7),
    ("warning-apply-duration", Nanoseconds, 6, 7),
    ("warning-unary-request-duration", Nanoseconds, 6, 7),
    ("watch-progress-notify-interval", Nanoseconds, 6, 7),
];

/// The same for keys in `client-transport-security` and `peer-transport-security`.
#[rustfmt::skip]
pub const SECURITY: &[Known] = &[
    ("allowed-cn", List, 5, 7),
    ("allowed-hostname", List, 5, 7),
    ("auto-tls", Bool, 4, 7),
    ("cert-file", Text, 4, 7),
    ("client-cert-auth", Bool, 4, 7),
    ("client-cert-file", Text, 5, 7),
    ("client-key-file", Text, 5, 7),
    ("key-file", Text, 4, 7),
    ("skip-client-san-verification", Bool, 6, 7),
    ("trusted-ca-file", Text, 4, 7),
];

#[cfg(test)]
mod tests {
    use super::*;

    /// The changes as `quorate set` takes them, and what ends.
    fn carried(settings: &[(&str, &str)], minor: u32) -> String {
        let settings =
            settings.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        let Carried { changes, ended } = carry_over(&settings, minor);
        let changes =
            changes.into_iter().map(|(name, value)| format!("{name}={}", value.unwrap_or_default()));
        changes.chain(ended.into_iter().map(|name| format!("ends {name}"))).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn upgrade_keeps_settings_under_their_new_names() {
        let old = [
            ("experimental-corrupt-check-time", "5m"),
            ("experimental-initial-corrupt-check", "1"),
            ("feature-gates", "LeaseCheckpoint=true"),
            ("name", "a"),
        ];
        assert_eq!(carried(&old, 6), "");
        assert_eq!(
            carried(&old, 7),
            "experimental-corrupt-check-time= corrupt-check-time=5m experimental-initial-corrupt-check= \
             feature-gates=LeaseCheckpoint=true,InitialCorruptCheck=true"
        );
        assert_eq!(carried(&[("enable-v2", "true"), ("unheard-of", "1")], 6), "ends enable-v2");
    }

    #[test]
    fn downgrade_gives_them_their_old_names() {
        let new = [("corrupt-check-time", "5m"), ("feature-gates", "InitialCorruptCheck=true,Other=true")];
        assert_eq!(
            carried(&new, 5),
            "corrupt-check-time= experimental-corrupt-check-time=5m feature-gates= \
             experimental-initial-corrupt-check=true ends feature-gates=Other"
        );
    }

    #[test]
    fn setting_that_has_both_names_keeps_the_value_that_is_read() {
        let both = [("experimental-corrupt-check-time", "5m"), ("corrupt-check-time", "1h")];
        assert_eq!(carried(&both, 7), "experimental-corrupt-check-time=");
    }

    #[test]
    fn values_get_the_form_of_their_place() {
        assert_eq!(as_flag("corrupt-check-time", "43200000000000"), "43200s");
        let in_files = [
            ("corrupt-check-time", "1m"),
            ("auto-compaction-retention", "1"),
            ("log-outputs", "a,b"),
            ("max-wals", "5"),
        ];
        assert_eq!(
            in_files.map(|(name, value)| in_file(name, value)),
            ["60000000000", "\"1\"", "[\"a\", \"b\"]", "5"]
        );
    }
}
