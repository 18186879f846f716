//! The settings of each release of etcd, each table with its source.

use super::Kind::{self, Bool, Count, List, Nanoseconds, Security, Text};
use super::Known;

/// Flags whose key in the file is another one, from `Config` in etcd's `embed/config.go`.
pub(super) const SPELLINGS: &[(&str, &str)] =
    &[("experimental-snapshot-catchup-entries", "experimental-snapshot-catch-up-entries")];

/// Flags of 3.4 that the file has got only later, from etcd's `etcdmain/config.go`.
pub(super) const EARLY_FLAGS: &[&str] = &["experimental-peer-skip-client-san-verification"];

/// Settings whose later name is not the same without `experimental-`, from the same file.
pub(super) const RENAMED: &[(&str, &str)] =
    &[("log-output", "log-outputs"), ("experimental-snapshot-catch-up-entries", "snapshot-catchup-entries")];

/// Settings that were replaced by feature gates in 3.6, from `ExperimentalFlagToFeatureMap` in etcd's
/// `server/features/etcd_gate.go`.
pub(super) const FEATURES: &[(&str, &str)] = &[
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
