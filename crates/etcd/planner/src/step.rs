//! The steps of a plan. Each can be repeated safely, and nearly all have a file in `roles/etcd/tasks/steps`.

use std::fmt;

use crate::Request;
use crate::id::MemberId;

/// The answer to a request that is accepted.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Plan {
    /// The remaining steps in their order.
    pub steps: Vec<Step>,
    /// What the user has to know besides, one sentence each.
    pub notes: Vec<String>,
    /// If the steps are only shown: the request that carries them out.
    pub confirm: Option<Request>,
    /// If a preview has no steps to offer: what it has found.
    pub instead: Option<crate::Finding>,
    /// What has to succeed before the first of the steps.
    pub precautions: Vec<Precaution>,
}

/// A trial on the hosts, which changes nothing. It finds what no fact shows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Precaution {
    /// The members of these hosts would start again.
    Restarts(Vec<String>),
    /// etcd would start on what can be salvaged.
    Salvage {
        /// The survivor.
        host: String,
        /// Its peer URL.
        peer: String,
    },
    /// The hosts that get a member and those that have one reach each other.
    Ports,
}

/// One step. A `String` is the name of a host in the inventory.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum Step {
    /// Create a cluster on these hosts.
    Create(Vec<String>),
    /// Start these members with their data, all at once, and wait until they are healthy.
    Start(Vec<String>),
    /// Stop a member that is not healthy.
    Stop(String),
    /// Stop the separate cluster that runs on the host of a member.
    StopOtherCluster(String),
    /// Restart a member, and wait until it is healthy.
    Restart(String),
    /// Check the host, and install programs and certificates. The cluster is not changed.
    Prepare(String),
    /// Save a snapshot, unless a recent one exists.
    Snapshot,
    /// Give clients the members without these hosts.
    UpdateClients(Vec<String>),
    /// Remove an entry from the member list.
    RemoveMember {
        /// Its ID.
        id: MemberId,
        /// Its host, or its name if it has no host in the inventory.
        label: String,
        /// Why it is removed.
        why: Removal,
    },
    /// Stop what runs on a host that has no member, and move its data aside.
    MoveAside(String),
    /// The same, and delete the member's unit, configuration and certificates.
    Purge(String),
    /// Add the host to the member list, as a learner.
    AddLearner(String),
    /// Configure and start a member that is in the list and has not run yet.
    Join(String),
    /// Wait until a learner has caught up, and give it its vote.
    Promote(String),
    /// Stop the member, write its new address to the member list, and start it there.
    UpdateAddress {
        /// Its host.
        host: String,
        /// Its ID.
        id: MemberId,
        /// Its peer URLs in the member list.
        from: Vec<String>,
    },
    /// Clear the alarm CORRUPT.
    ClearCorrupt,
    /// Clear the alarm NOSPACE.
    ClearNoSpace,
    /// In a recovery: stop a member of the old cluster for good, and move its data aside.
    Abandon(String),
    /// In a recovery: make this member the only one of its cluster, and start it.
    ForceNew {
        /// Its host.
        host: String,
        /// Copy its data first.
        copy: bool,
        /// Its data is damaged, and is rebuilt beside the present files.
        salvages: bool,
    },
    /// Check that these hosts can run members with restored data, and issue the certificates that they lack.
    PrepareRestore(Vec<String>),
    /// Create restored data beside the old, while the members still run.
    Stage {
        /// The hosts.
        hosts: Vec<String>,
        /// The token of the restored cluster.
        token: String,
        /// The revision to which the data is raised.
        revision: Option<i64>,
    },
    /// Configure these members for the restored cluster, and stop them.
    StopForRestore(Vec<String>),
    /// Move the old data aside, and the restored data into place.
    PutInPlace(Vec<String>),
    /// Start the members of the restored cluster, all at once, and wait until they are healthy.
    StartRestored(Vec<String>),
    /// Make the restored keys and logins fit the clients that run now.
    FinishRestore,
    /// Check the clients and the settings for the new release, and find out which release these hosts have.
    CheckUpgrade(Vec<String>),
    /// Find the newest patch release in the packages.
    FindPatch(Vec<String>),
    /// Check that the logs have no data of the v2 API.
    CheckV2(Vec<String>),
    /// Let the members remove the data that this older minor release cannot read.
    EnableDowngrade(u32),
    /// End a downgrade that was begun.
    CancelDowngrade,
    /// Write empty entries, until the logs of these members have a snapshot after their last request of the v2 API.
    RetireV2(Vec<String>),
    /// Write empty entries, until these members would send a new one their store, and not all its history.
    CutLogs(Vec<String>),
    /// Install the programs of the new release. The member keeps running.
    Install {
        /// Its host.
        host: String,
        /// The host lacks the release. Otherwise only an interrupted installation is finished.
        lacks: bool,
    },
    /// Restart a member with the new release, and wait until it is healthy.
    Upgrade(String),
    /// Stop a member for good, and copy its data to the controller.
    Pack(String),
    /// Copy that data to a host, and write the host's address to the member list.
    Unpack {
        /// The new host.
        host: String,
        /// The member.
        id: MemberId,
    },
    /// Start the member that has moved to this host, and check that the others reach it.
    Arrive(String),
}

/// Why a member is removed.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum Removal {
    /// The user has named it.
    Requested,
    /// Its host gets a new member.
    Replaced,
    /// It is a learner, and is added again later: etcd allows one learner at a time.
    ForNow,
    /// It has no host in the inventory.
    NotInInventory {
        /// Its first peer URL.
        peer: String,
        /// Whether it is healthy.
        healthy: bool,
    },
}

impl Step {
    /// The name of its file; empty if `etcd_plan` carries it out itself.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Create(_) => "create",
            Self::Start(_) => "start",
            Self::Stop(_) => "stop",
            Self::StopOtherCluster(_) => "stop_other_cluster",
            Self::Restart(_) => "restart",
            Self::Prepare(_) => "prepare",
            Self::Snapshot => "snapshot",
            Self::UpdateClients(_) => "update_clients",
            Self::RemoveMember { .. } => "remove_member",
            Self::MoveAside(_) => "move_aside",
            Self::Purge(_) => "purge",
            Self::AddLearner(_) => "add_learner",
            Self::Join(_) => "join",
            Self::Promote(_) => "promote",
            Self::UpdateAddress { .. } => "update_address",
            Self::ClearCorrupt => "clear_corrupt",
            Self::ClearNoSpace => "clear_no_space",
            Self::Abandon(_) => "abandon",
            Self::ForceNew { .. } => "force_new",
            Self::PrepareRestore(_) => "restore/prepare",
            Self::Stage { .. } => "restore/stage",
            Self::StopForRestore(_) => "restore/stop",
            Self::PutInPlace(_) => "restore/put_in_place",
            Self::StartRestored(_) => "restore/start",
            Self::FinishRestore => "restore/finish",
            Self::CheckUpgrade(_) => "upgrade/check",
            Self::FindPatch(_) => "upgrade/find_patch",
            Self::CheckV2(_) => "upgrade/check_v2",
            Self::EnableDowngrade(_) | Self::CancelDowngrade | Self::RetireV2(_) | Self::CutLogs(_) => "",
            Self::Install { .. } => "upgrade/install",
            Self::Upgrade(_) => "upgrade/restart",
            Self::Pack(_) => "migrate/pack",
            Self::Unpack { .. } => "migrate/unpack",
            Self::Arrive(_) => "migrate/arrive",
        }
    }

    /// Whether it only finds out facts, on which the later steps depend.
    pub fn only_looks(&self) -> bool {
        matches!(self, Self::CheckUpgrade(_) | Self::FindPatch(_) | Self::CheckV2(_))
    }

    /// The hosts on which it runs. A step without hosts only talks to the cluster.
    pub fn hosts(&self) -> &[String] {
        match self {
            Self::Create(hosts)
            | Self::Start(hosts)
            | Self::PrepareRestore(hosts)
            | Self::Stage { hosts, .. }
            | Self::StopForRestore(hosts)
            | Self::PutInPlace(hosts)
            | Self::StartRestored(hosts)
            | Self::CheckUpgrade(hosts)
            | Self::FindPatch(hosts)
            | Self::RetireV2(hosts)
            | Self::CheckV2(hosts) => hosts,
            Self::Stop(host)
            | Self::StopOtherCluster(host)
            | Self::Restart(host)
            | Self::Prepare(host)
            | Self::MoveAside(host)
            | Self::Purge(host)
            | Self::AddLearner(host)
            | Self::Join(host)
            | Self::Promote(host)
            | Self::Abandon(host)
            | Self::Upgrade(host)
            | Self::Pack(host)
            | Self::Arrive(host)
            | Self::Install { host, .. }
            | Self::Unpack { host, .. }
            | Self::UpdateAddress { host, .. }
            | Self::ForceNew { host, .. } => std::slice::from_ref(host),
            Self::Snapshot
            | Self::UpdateClients(_)
            | Self::RemoveMember { .. }
            | Self::FinishRestore
            | Self::EnableDowngrade(_)
            | Self::CancelDowngrade
            | Self::CutLogs(_)
            | Self::ClearCorrupt
            | Self::ClearNoSpace => &[],
        }
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let hosts = self.hosts().join(", ");
        match self {
            Self::Create(_) => write!(f, "create the cluster on {hosts}"),
            Self::Start(_) => write!(f, "start {hosts}"),
            Self::Stop(_) => write!(f, "stop {hosts}"),
            Self::StopOtherCluster(_) => write!(f, "stop the separate cluster on {hosts}"),
            Self::Restart(_) => write!(f, "restart {hosts}"),
            Self::Prepare(_) => write!(f, "prepare {hosts}"),
            Self::Snapshot => f.write_str("save a snapshot, unless a recent one exists"),
            Self::UpdateClients(without) if without.is_empty() => f.write_str("update the clients"),
            Self::UpdateClients(without) => write!(f, "update the clients, without {}", without.join(", ")),
            Self::RemoveMember { label, why, .. } => match why {
                Removal::Requested | Removal::Replaced => write!(f, "remove the member on {label}"),
                Removal::ForNow => {
                    write!(f, "remove the learner on {label} for now: etcd allows one at a time")
                }
                Removal::NotInInventory { .. } => write!(f, "remove {label}, which is not in the inventory"),
            },
            Self::MoveAside(_) => write!(f, "move the old data of {hosts} aside"),
            Self::Purge(_) => write!(f, "purge {hosts}"),
            Self::AddLearner(_) => write!(f, "add {hosts} as a learner"),
            Self::Join(_) => write!(f, "start the new member on {hosts}"),
            Self::Promote(_) => write!(f, "promote {hosts}"),
            Self::UpdateAddress { from, .. } => {
                write!(f, "move {hosts}: its address is {} in the cluster", from.join(", "))
            }
            Self::ClearCorrupt => f.write_str("clear the alarm CORRUPT"),
            Self::ClearNoSpace => f.write_str("clear the alarm NOSPACE"),
            Self::Abandon(_) => write!(f, "stop {hosts}, and move its data aside"),
            Self::ForceNew { salvages: true, .. } => {
                write!(f, "salvage the data of {hosts}, and create a new cluster from it")
            }
            Self::ForceNew { copy: true, .. } => write!(f, "create a new cluster from the data of {hosts}"),
            Self::ForceNew { copy: false, .. } => {
                write!(f, "create a new cluster from the data of {hosts}, without keeping a copy")
            }
            Self::PrepareRestore(_) => write!(f, "prepare {hosts} for the restore"),
            Self::Stage { .. } => write!(f, "create the restored data beside the old on {hosts}"),
            Self::StopForRestore(_) => {
                write!(f, "stop {hosts}: clients get no answer until the restored members start")
            }
            Self::PutInPlace(_) => {
                write!(f, "move the old data of {hosts} aside, and the restored data into place")
            }
            Self::StartRestored(_) => write!(f, "start {hosts} with the restored data"),
            Self::FinishRestore => f.write_str("adapt the restored keys and logins to the running clients"),
            Self::CheckUpgrade(_) => write!(f, "check the clients, and the settings of {hosts}"),
            Self::FindPatch(_) => write!(f, "look for a newer patch version for {hosts}"),
            Self::CheckV2(_) => write!(f, "check that there is no v2 data on {hosts}"),
            Self::EnableDowngrade(minor) => write!(f, "convert the data for 3.{minor}"),
            Self::CancelDowngrade => f.write_str("cancel the downgrade"),
            Self::RetireV2(_) => {
                write!(f, "let {hosts} save a snapshot of the log, if it has entries of 3.5")
            }
            Self::CutLogs(hosts) => write!(
                f,
                "let {} save a snapshot of the log, whose replay would fill a new member's database",
                hosts.join(", ")
            ),
            Self::Install { .. } => write!(f, "install the new version on {hosts}"),
            Self::Upgrade(_) => write!(f, "restart {hosts} with the new version, without a rollback"),
            Self::Pack(_) => write!(f, "stop {hosts}, and copy its data to the controller"),
            Self::Unpack { .. } => write!(f, "copy the data to {hosts}, and change the member's address"),
            Self::Arrive(_) => write!(f, "start the moved member on {hosts}"),
        }
    }
}
