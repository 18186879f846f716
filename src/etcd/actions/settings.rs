//! `etcd_settings`: checks whether a release of etcd supports settings of its configuration file.
//!
//! In: the settings and the release. Out: all errors at once, with advice. etcd ignores unknown keys, and exits if a
//! value has the wrong type. So both are found here, before a member restarts.
//!
//! **Invariant:** keys that the role `etcd` writes are refused, so that no setting is in the file twice.
//!
//! Not here: the settings that the role writes (`roles/etcd/templates/etcd.conf.j2`).

use super::checked;
use crate::run::actions::{ActionCall, remote};
use crate::run::task::TaskFailure;
use quorate_agent::args::nearest;
use quorate_value::{Dict, Value, dict, str_of};

pub(super) async fn settings(call: &ActionCall<'_>) -> Result<Dict, TaskFailure> {
    let args = checked(call)?;
    let empty = Dict::new();
    let command = args.strings("command");
    let version = match command.as_slice() {
        [] => args.text("version").to_owned(),
        // if etcd is not installed yet, every key is valid that any release supports
        _ => remote::module_now(
            call,
            "command",
            dict! {"argv" => command.iter().map(Value::from).collect::<Value>()},
        )
        .await?
        .get("stdout")
        .map(str_of)
        .unwrap_or_default(),
    };
    let wrong = mistakes(args.dict("settings").unwrap_or(&empty), minor(&version));
    if wrong.is_empty() {
        return Ok(dict! {"changed" => false});
    }
    Err(TaskFailure::action(format!("etcd_extra_config: {}", wrong.join("; "))))
}

/// The minor version: `6` for `etcd Version: 3.6.14` and for `3.6`.
fn minor(version: &str) -> Option<u32> {
    version.split_whitespace().find_map(quorate_planner::Release::parse).map(|release| release.minor)
}

/// The type of a value in the file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Bool,
    Count,
    Dict,
    List,
    /// A duration, which is a number of nanoseconds in the file.
    Nanoseconds,
    Security,
    Text,
}
use Kind::{Bool, Count, List, Nanoseconds, Security, Text};

type Known = (&'static str, Kind, u32, u32);

/// The newest minor release in [`KEYS`].
const NEWEST: u32 = 7;

fn mistakes(settings: &Dict, minor: Option<u32>) -> Vec<String> {
    let mut wrong = Vec::new();
    for (key, value) in settings {
        let name = key.json_text().into_owned();
        if let Some((_, by)) = ROLE_KEYS.iter().find(|(known, _)| *known == name) {
            wrong.push(format!("`{name}` cannot be set here: {by}"));
            continue;
        }
        let Some(kind) = kind_of(&name, &name, KEYS, minor, &mut wrong) else { continue };
        match value.as_dict() {
            Some(inner) if kind == Security => {
                for (key, value) in inner {
                    let inner = key.json_text().into_owned();
                    let full = format!("{name}.{inner}");
                    if ROLE_TLS_KEYS.contains(&inner.as_str()) {
                        wrong.push(format!("`{full}` cannot be set here: etcd_tls turns TLS on, with certificates of the inventory's CA"));
                    } else if let Some(kind) = kind_of(&inner, &full, SECURITY, minor, &mut wrong) {
                        wrong.extend(type_error(&full, kind, value));
                    }
                }
            }
            _ => wrong.extend(type_error(&name, kind, value)),
        }
    }
    wrong
}

/// The type of a key, if the release supports it. Otherwise, adds an error to `wrong`.
fn kind_of(
    name: &str,
    full: &str,
    keys: &[Known],
    minor: Option<u32>,
    wrong: &mut Vec<String>,
) -> Option<Kind> {
    let has = |known: &Known| minor.is_none_or(|minor| (known.2..=known.3).contains(&minor.min(NEWEST)));
    match keys.iter().find(|known| known.0 == name) {
        Some(known) if has(known) => return Some(known.1),
        Some(known) => {
            let minor = minor.unwrap_or(NEWEST);
            let stable = name
                .strip_prefix("experimental-")
                .filter(|name| keys.iter().any(|known| known.0 == *name && has(known)));
            let next = match (stable, FEATURES.iter().find(|(old, _)| *old == name)) {
                (Some(stable), _) => format!("; use `{stable}`"),
                (None, Some((_, feature))) if minor >= 6 => {
                    format!("; use `feature-gates: {feature}=true`")
                }
                _ => String::new(),
            };
            wrong.push(if minor < known.2 {
                format!("etcd 3.{minor} has no `{full}` yet: it was added in 3.{}", known.2)
            } else {
                format!("`{full}` was removed in etcd 3.{}{next}", known.3 + 1)
            });
        }
        // a release that is newer than the table may have new keys
        None if minor.is_some_and(|minor| minor > NEWEST) => {}
        None => {
            let near = nearest(name, keys.iter().filter(|known| has(known)).map(|known| known.0));
            let release = minor.map_or_else(|| "etcd".to_owned(), |minor| format!("etcd 3.{minor}"));
            let near = near.map_or_else(String::new, |near| format!(". Did you mean `{near}`?"));
            wrong.push(format!("{release} has no setting `{full}`{near}"));
        }
    }
    None
}

fn type_error(name: &str, kind: Kind, value: &Value) -> Option<String> {
    let number = || value.as_int().filter(|_| value.as_bool().is_none());
    let wants = match kind {
        Bool if value.as_bool().is_some() => return None,
        Bool => "true or false, without quotes".to_owned(),
        Count if number().is_some_and(|number| number >= 0) => return None,
        Count => "a whole number, without quotes".to_owned(),
        Nanoseconds if number().is_some() => return None,
        Nanoseconds => match nanoseconds(&str_of(value)) {
            Some(number) => format!("a number of nanoseconds: {number}"),
            None => "a number of nanoseconds, such as 10000000000 for 10 s".to_owned(),
        },
        List if value.as_list().is_some() => return None,
        List => "a list".to_owned(),
        Kind::Dict | Security if value.as_dict().is_some() => return None,
        Kind::Dict | Security => "a dictionary".to_owned(),
        Text if value.as_list().is_none() && value.as_dict().is_none() && !value.is_null() => return None,
        Text => "a string, with commas between several values".to_owned(),
    };
    Some(format!("`{name}` must be {wants}"))
}

/// Parses durations such as `1m30s` and `100ms`, as in etcd's flags.
fn nanoseconds(text: &str) -> Option<i64> {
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

/// Keys that the role writes or that must not be set, each with what to use instead.
const ROLE_KEYS: &[(&str, &str)] = &[
    ("advertise-client-urls", "use etcd_address and etcd_port"),
    ("auto-compaction-mode", "use etcd_compaction_mode"),
    ("auto-compaction-retention", "use etcd_compaction"),
    ("cipher-suites", "use etcd_cipher_suites"),
    ("data-dir", "use etcd_data"),
    ("discovery", "the members come from the inventory"),
    ("discovery-config", "the members come from the inventory"),
    ("discovery-proxy", "the members come from the inventory"),
    ("discovery-srv", "the members come from the inventory"),
    ("discovery-srv-name", "the members come from the inventory"),
    ("election-timeout", "use etcd_election_timeout"),
    ("enable-grpc-gateway", "it is always on, since Patroni needs it"),
    (
        "force-new-cluster",
        "it would remove the member from its cluster; to rebuild a cluster from one member, run quorate recover",
    ),
    ("heartbeat-interval", "use etcd_heartbeat_interval"),
    ("initial-advertise-peer-urls", "use etcd_address and etcd_peer_port"),
    ("initial-cluster", "the members come from the inventory"),
    ("initial-cluster-state", "use etcd_init"),
    ("initial-cluster-token", "use etcd_token"),
    ("listen-client-urls", "use etcd_listen and etcd_port"),
    ("listen-metrics-urls", "use etcd_metrics"),
    ("listen-peer-urls", "use etcd_peer_listen and etcd_peer_port"),
    ("log-level", "use etcd_log_level"),
    ("log-outputs", "use etcd_log_outputs"),
    ("logger", "it is always zap"),
    ("name", "use etcd_cluster and etcd_seq"),
    ("pre-vote", "it is always on, so that a disconnected member does not force an election when it returns"),
    ("quota-backend-bytes", "use etcd_quota"),
    ("unsafe-no-fsync", "after a crash, a member could lose writes that it has confirmed"),
    ("wal-dir", "the write-ahead log must be in etcd_data, where the playbooks expect it"),
];

/// The same for keys in `client-transport-security` and `peer-transport-security`.
const ROLE_TLS_KEYS: &[&str] = &["auto-tls", "cert-file", "client-cert-auth", "key-file", "trusted-ca-file"];

/// Settings that were replaced by feature gates in 3.6.
const FEATURES: &[(&str, &str)] = &[
    ("experimental-compact-hash-check-enabled", "CompactHashCheck"),
    ("experimental-enable-lease-checkpoint", "LeaseCheckpoint"),
    ("experimental-enable-lease-checkpoint-persist", "LeaseCheckpointPersist"),
    ("experimental-initial-corrupt-check", "InitialCorruptCheck"),
    ("experimental-stop-grpc-service-on-defrag", "StopGRPCServiceOnDefrag"),
    ("experimental-txn-mode-write-with-shared-buffer", "TxnModeWriteWithSharedBuffer"),
];

/// All keys of etcd's configuration file, each with the first and the last minor release of etcd 3 that supports it,
/// from 3.4 to 3.7. The newest patch release of each minor release counts.
#[rustfmt::skip]
const KEYS: &[Known] = &[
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
const SECURITY: &[Known] = &[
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

    fn wrong(settings: Dict, minor: u32) -> String {
        mistakes(&settings, Some(minor)).join("; ")
    }

    #[test]
    fn typo_in_a_setting_gets_the_nearest_name_of_that_release() {
        assert_eq!(
            wrong(dict! {"snapshot-cuont" => 5000i64}, 5),
            "etcd 3.5 has no setting `snapshot-cuont`. Did you mean `snapshot-count`?"
        );
        let inside = dict! {"peer-transport-security" => dict! {"allowed-cm" => Value::list([])}};
        assert!(wrong(inside, 6).ends_with("Did you mean `allowed-cn`?"));
    }

    #[test]
    fn setting_that_a_release_dropped_names_its_successor() {
        let old = || dict! {"experimental-compaction-batch-limit" => 500i64};
        assert_eq!(wrong(old(), 6), "");
        assert_eq!(
            wrong(old(), 7),
            "`experimental-compaction-batch-limit` was removed in etcd 3.7; use `compaction-batch-limit`"
        );
        assert_eq!(wrong(dict! {"debug" => true}, 5), "`debug` was removed in etcd 3.5");
        assert!(
            wrong(dict! {"experimental-initial-corrupt-check" => true}, 7)
                .ends_with("`feature-gates: InitialCorruptCheck=true`")
        );
        assert_eq!(
            wrong(dict! {"max-learners" => 2i64}, 5),
            "etcd 3.5 has no `max-learners` yet: it was added in 3.6"
        );
    }

    #[test]
    fn settings_of_the_role_are_refused_with_the_variable_that_sets_them() {
        let wrong =
            wrong(dict! {"data-dir" => "/x", "client-transport-security" => dict! {"cert-file" => "/y"}}, 5);
        assert!(
            wrong.contains("`data-dir` cannot be set here: use etcd_data") && wrong.contains("etcd_tls"),
            "{wrong}"
        );
        for (name, _) in ROLE_KEYS {
            assert!(KEYS.iter().any(|known| known.0 == *name), "{name} is not a key of etcd");
        }
    }

    #[test]
    fn value_that_would_end_etcd_at_its_start_is_refused() {
        let wrong = wrong(
            dict! {"grpc-keepalive-interval" => "1m30s", "max-wals" => "5", "strict-reconfig-check" => "true", "metrics" => "extensive"},
            5,
        );
        assert_eq!(wrong.matches("must be").count(), 3, "{wrong}");
        assert!(wrong.contains("90000000000"), "{wrong}");
    }

    #[test]
    fn without_a_release_every_known_key_passes_and_a_newer_one_may_have_more() {
        assert!(mistakes(&dict! {"debug" => true, "max-learners" => 2i64}, None).is_empty());
        assert!(mistakes(&dict! {"brand-new" => true}, Some(NEWEST + 1)).is_empty());
        assert_eq!(
            (minor("etcd Version: 3.5.16\nGit SHA"), minor("3.6"), minor("")),
            (Some(5), Some(6), None)
        );
    }
}
