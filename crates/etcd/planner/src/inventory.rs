//! What the inventory says about a cluster, and which risks the user accepts.

use crate::Runtime;
use serde::{Deserialize, Serialize};

/// A cluster as the inventory describes it.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Inventory {
    /// `etcd_cluster`.
    pub cluster: String,
    /// Its hosts, in the order of `etcd_seq`.
    pub hosts: Vec<WantedHost>,
    /// `etcd_allow_outage`: a cluster of one or two voters may be unavailable during a restart.
    pub allow_outage: bool,
    /// `etcd_allow_degraded`: members may change while others are not healthy.
    pub allow_degraded: bool,
    /// `etcd_allow_shrink`: a removal may leave fewer than three voters.
    pub allow_shrink: bool,
    /// `--override-guard=quorum`: a restart may cost the quorum.
    pub override_guard: bool,
    /// `etcd_new_addresses`: a recovery may write new addresses into the files of imported members.
    pub rewrites_addresses: bool,
    /// From which values on something is reported.
    pub limits: crate::Limits,
    /// The controller cannot sign certificates with the cluster's CA.
    pub lacks_ca_key: bool,
    /// It does not even have the CA's certificate, as in a fresh clone.
    pub lacks_ca: bool,
    /// The inventory has other clusters, too.
    pub has_neighbours: bool,
    /// The newest snapshot of the cluster as a word of a command, unless the cluster was purged on purpose.
    pub snapshot: Option<String>,
    /// The off-site location of snapshots and the reason, if it cannot be listed.
    pub unlisted: Option<String>,
    /// `etcd_sync_rename`: members may get other names.
    pub may_rename: bool,
    /// `etcd_sync_destroy: 0`: `sync` removes no member without a confirmation.
    pub confirms_removals: bool,
    /// What speaks against the inventory, or against the members' answers.
    pub evidence: crate::Evidence,
}

/// A host of the cluster in the inventory.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct WantedHost {
    /// Its name in the inventory.
    pub name: String,
    /// The name that Quorate gives its member.
    pub member: String,
    /// The client URL of its member; empty if it is not known.
    #[serde(default)]
    pub client: String,
    /// The peer URL of its member.
    pub peer: String,
    /// `etcd_data`.
    pub data: String,
    /// `etcd_runtime`.
    pub runtime: Runtime,
    /// `etcd_quota` in bytes; `None` if it is not valid.
    pub quota: Option<u64>,
    /// `etcd_learner`: its member stays a learner.
    pub learner: bool,
    /// `etcd_keep`: Quorate writes neither its unit nor its configuration.
    pub keeps_files: bool,
    /// The playbook of their owner writes them when the host is prepared for a member.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_prepared_by_owner: bool,
    /// `etcd_clean: true` orders that data of another cluster on this host is purged, and no safeguard protects it.
    pub may_purge: bool,
    /// A unit runs its member, with the programs of a package.
    pub takes_packages: bool,
    /// `etcd_image`.
    pub image: String,
    /// `-l` excludes the host, so no step can run there.
    pub outside_run: bool,
}
