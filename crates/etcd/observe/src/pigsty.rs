//! The releases of Pigsty whose playbooks Quorate can run, and which of their lines writes which files.
//!
//! **Invariant:** no line purges, starts or stops anything, or changes the member list. The planner's steps do that.
//!
//! Not here: how a checkout is recognised (`src/cli/etcd/foreign/pigsty.rs`), and how a line runs
//! (`crates/etcd/operations/src/plan/pigsty.rs`).

use crate::context::cluster::{EtcdContext, value};
use quorate_value::{Value, dict, str_of};
use quorate_vars::TaskScope;
use std::path::{Path, PathBuf};

/// The variable with which the hosts of members know their checkout. The roles only ask whether it is defined.
pub const VARIABLE: &str = "quorate_pigsty";

/// A playbook of Pigsty, and its options.
pub type Line = (&'static str, &'static [&'static str]);

/// Releases of Pigsty whose lines do the same, with their patch releases.
#[derive(Debug)]
pub struct Generation {
    /// Such as `4.5`.
    pub releases: &'static [&'static str],
    /// Gives a host the package, the directories and all files of a member.
    pub setup: Line,
    /// Writes etcd.conf and etcdctl's environment.
    pub members: Line,
    /// Writes the configurations of Patroni and vip-manager.
    pub clients: Line,
    /// Issues the certificate of a member if the controller has none, and copies it.
    pub certificate: Line,
    /// Writes the target of a member for monitoring.
    pub monitoring: Line,
    /// Writes the configuration of patronictl on an admin host.
    pub patronictl: Line,
    /// Writes etcdctl's environment on an admin host that has no member.
    pub etcdctl: Line,
    /// The `register` of each command in these lines that only reads. A preview runs them, since templates need their results.
    pub reading: &'static [&'static str],
    /// The folder of the targets for monitoring, unless `prometheus_sd_dir` names another.
    pub targets: &'static str,
    /// Whether `etcd_safeguard` forbids the removal of a member.
    pub guards_removal: bool,
}

const V2: Generation = Generation {
    releases: &["2.6", "2.7", "3.0", "3.1", "3.2", "3.3", "3.4"],
    setup: ("etcd.yml", &["-t", "etcd_install,etcd_dir,etcd_config", "-e", "etcd_init=existing"]),
    members: ("etcd.yml", &["-t", "etcd_conf"]),
    clients: ("pgsql.yml", &["-t", "pg_conf,pg_vip_config"]),
    certificate: ("etcd.yml", &["-t", "etcd_cert"]),
    monitoring: ("etcd.yml", &["-t", "etcd_register"]),
    patronictl: ("infra.yml", &["-t", "env_pgctl"]),
    etcdctl: ("infra.yml", &["-t", "env_etcd"]),
    reading: &["node_result", "pg_node_fact"],
    targets: "/etc/prometheus/targets/etcd",
    guards_removal: false,
};

const V3: Generation = Generation { releases: &["3.5"], reading: &["node_result", "pg_fs_size_res"], ..V2 };

/// From the oldest to the newest, without a gap. `tests/lab/pigsty` tests a checkout of any.
const GENERATIONS: [Generation; 4] = [
    V2,
    V3,
    Generation { releases: &["3.6", "3.7"], guards_removal: true, ..V3 },
    Generation {
        releases: &["4.0", "4.1", "4.2", "4.3", "4.4", "4.5", "4.6", "4.7"],
        // That tag sets the password in etcd again, which ends the logins of all clients.
        clients: ("pgsql.yml", &["-t", "pg_conf,pg_vip_config", "--skip-tags", "pg_etcd"]),
        patronictl: ("infra.yml", &["-t", "env_patroni"]),
        reading: &["node_result", "pg_fs_size_res", "_node_interface_result"],
        targets: "/infra/targets/etcd",
        guards_removal: true,
        ..V2
    },
];

impl Generation {
    /// The generation of a version such as `v4.5.0`.
    pub fn of(version: &str) -> Option<&'static Self> {
        let (release, patch) = version.trim_start_matches('v').rsplit_once('.')?;
        patch.parse::<u32>().ok()?;
        GENERATIONS.iter().find(|generation| generation.releases.contains(&release))
    }

    /// The releases that have one: `2.6 to 4.7`.
    pub fn known() -> String {
        let mut all = GENERATIONS.iter().flat_map(|generation| generation.releases).copied();
        format!("{} to {}", all.next().unwrap_or_default(), all.next_back().unwrap_or_default())
    }
}

/// The checkout whose playbooks write the files of a cluster.
#[derive(Debug, Clone)]
pub struct Checkout {
    /// Its top folder.
    pub folder: PathBuf,
    /// Its release.
    pub generation: &'static Generation,
}

impl Checkout {
    /// The value of [`VARIABLE`].
    pub fn variable(folder: &Path, version: &str) -> Value {
        Value::dict(dict! {"folder" => folder.display().to_string(), "version" => version})
    }

    /// The checkout of a member's host.
    pub fn of(scope: &TaskScope) -> Option<Self> {
        let variable = value(scope, VARIABLE)?;
        let generation = Generation::of(&str_of(variable.get("version")?))?;
        Some(Self { folder: str_of(variable.get("folder")?).into(), generation })
    }

    /// Whether a run works in one.
    pub fn is_used(context: &EtcdContext) -> bool {
        crate::clients::group(context, "etcd")
            .first()
            .is_some_and(|host| Self::of(&context.scope(host)).is_some())
    }
}

/// Whether a certificate expires within so many days, or cannot be read.
pub fn expires_within(pem: &[u8], days: i64) -> bool {
    let Ok(certificate) = quorate_pki::cert::Certificate::load(pem) else { return true };
    certificate.not_after - quorate_pki::times::now() < days.saturating_mul(86_400)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_known_releases_and_their_patches_have_a_generation() {
        let first = |version| Generation::of(version).map(|generation| generation.releases[0]);
        let versions = ["v2.6.1", "v3.0.4", "v3.4.1", "v3.5.0", "v3.6.1", "v4.0.0", "v4.5.0"];
        assert_eq!(versions.map(first), ["2.6", "2.6", "2.6", "3.5", "3.6", "4.0", "4.0"].map(Some));
        assert_eq!(["v2.5.1", "v4.8.0", "v4.50.0", "v4.5.0-b1", "4.5", ""].map(first), [None; 6]);
    }
}
