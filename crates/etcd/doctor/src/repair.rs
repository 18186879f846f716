//! The cures for which there is no operation: changes on a member's host, which the user makes with a shell.
//!
//! **Invariant:** a finding prints a [`Repair`] only if [`Repair::check`] accepts it on the present facts.
//!
//! Not here: their command lines (`written`).

use std::net::IpAddr;

use quorate_planner::facts::{Denied, Health};
use quorate_planner::setting::Setting;
use quorate_planner::{Reason, check_absence};

use crate::cluster::{Cluster, Member};
use crate::firewall::Firewall;
use quorate_host::Runtime;
use quorate_host::surroundings::Consumer;

/// Tools that copy files or make load. Any other program may have data or users.
const DISPENSABLE: [&str; 7] = ["dd", "fio", "stress", "yes", "rsync", "updatedb", "du"];
/// Directories that belong to the system, also if a member has its data there.
const SHARED: [&str; 12] =
    ["", "/etc", "/home", "/mnt", "/opt", "/root", "/run", "/srv", "/tmp", "/usr", "/var", "/var/lib"];

/// A change on the host of a member. A `String` is a path, unless it has a name.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Repair {
    /// Start the member, or start it again. With `finds_data`, an earlier repair has brought its data back.
    Start {
        finds_data: bool,
    },
    Enable,
    ExemptFromNeedrestart,
    Unmask,
    /// Give a name its address in `/etc/hosts`.
    Resolve(String, IpAddr),
    /// Change settings in the member's files.
    Set(Vec<Setting>),
    /// Make this other program of the host the member's.
    UseProgram(String),
    /// Stop the member, and mount the disk of its data there.
    Mount(String),
    /// Stop the member, and move its data aside.
    MoveDataAside,
    /// Delete the note that the member has just joined.
    ForgetJoin,
    /// Let a suspended member run again.
    Thaw,
    /// Copy the program of the running member there.
    Reinstall(String),
    File(FileRepair),
    /// Remove a limit of the cgroup with this path.
    Lift(Limit, String),
    /// Let the member's unit wait for its start without a limit.
    LiftStartTimeout,
    /// Let the running member open so many files.
    AllowFiles(u64),
    End(Consumer),
    LowerDiskPriority(Consumer),
    LowerCpuPriority(Consumer),
    Delete(PacketRule),
    Open {
        firewall: Firewall,
        port: u16,
        from: IpAddr,
    },
    SetClock,
    /// Replace a file with the certificates from a source.
    Certify(String, Source),
}

/// A repair of files that is the same for every member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum FileRepair {
    AddUser {
        name: String,
    },
    OwnData(Denied),
    /// Give a directory to a user. With `all`, also what is in it.
    OwnDirectory {
        user: String,
        path: String,
        all: bool,
    },
    OwnFile {
        user: String,
        path: String,
    },
    /// Let everybody pass through a directory.
    Enter(String),
    MakeExecutable(String),
    MakeMutable(String),
    Remount(String),
    Unfreeze(String),
    Copy {
        from: String,
        to: String,
    },
    Empty(String),
    /// Delete the files `*.snap.broken` of this data directory.
    DeleteBroken(String),
}

#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Limit {
    /// `MemoryMax` of the member's unit, which has no cgroup while it is stopped.
    OfUnit,
    Memory,
    Cpu,
    Io {
        device: String,
    },
}

/// Something on a host that drops or delays packets, in the words of its program.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum PacketRule {
    Iptables(String),
    Nftables(String),
    Route(String),
    Shaper { device: String },
}

/// Where a certificate comes from. `host` is the label of a member.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Source {
    File {
        host: String,
        path: String,
    },
    /// The present one with new dates, and the same names, usages and key. Without a host, the CA is on the controller.
    Signed {
        key: String,
        host: Option<String>,
        ca: String,
        ca_key: String,
    },
}

/// Why a repair is not advised.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Objection {
    #[error("{0}")]
    Quorum(Reason),
    #[error("it has no unit, container or manifest of its own")]
    NoLauncher,
    #[error("it must not start with the data that it has")]
    WrongData,
    #[error("its cluster needs it")]
    Needed,
    #[error("it is not running")]
    NoProcess,
    #[error("{0} may be needed by others")]
    OfOthers(String),
}

impl From<FileRepair> for Repair {
    fn from(repair: FileRepair) -> Self {
        Self::File(repair)
    }
}

impl Repair {
    pub(crate) const START: Self = Self::Start { finds_data: false };

    /// Checks that the repair is possible, and harms neither the cluster nor another program.
    pub(crate) fn check(&self, cluster: &Cluster, member: &Member) -> Result<(), Objection> {
        use FileRepair::{Empty, OwnData, OwnDirectory};
        let is_shared = |path: &str| SHARED.contains(&path.trim_end_matches('/'));
        let is_dispensable =
            |name: &str| name.split(['-', '.']).next().is_some_and(|tool| DISPENSABLE.contains(&tool));
        let lacks_launcher = member.setup.launcher.runtime == Runtime::Process
            || cluster.host(member).is_some_and(|host| host.lacks_unit);
        Err(match self {
            Self::Start { .. } if lacks_launcher => Objection::NoLauncher,
            // An only member that rejects its clients has nothing left to interrupt.
            Self::Start { .. }
                if cluster.inventory.hosts.len() == 1
                    && matches!(cluster.health(member), Health::Rejects(_)) =>
            {
                return Ok(());
            }
            _ if self.interrupts(cluster, member) => {
                return check_absence(&cluster.facts, &cluster.inventory, &member.label)
                    .map_err(Objection::Quorum);
            }
            Self::Start { finds_data: false } if !cluster.has_usable_data(member) => Objection::WrongData,
            Self::Mount(_) if cluster.is_healthy(member) => Objection::Needed,
            Self::MoveDataAside if !member.has_founded_alone() => Objection::Needed,
            Self::Thaw | Self::Reinstall(_) | Self::AllowFiles(_) if member.setup.pid().is_none() => {
                Objection::NoProcess
            }
            Self::End(other) if !is_dispensable(&other.program.name) => {
                Objection::OfOthers(other.program.name.clone())
            }
            Self::File(Empty(path)) if !is_text_log(path) => Objection::OfOthers(path.clone()),
            Self::File(OwnDirectory { path, .. } | OwnData(Denied { path, .. })) if is_shared(path) => {
                Objection::OfOthers(path.clone())
            }
            _ => return Ok(()),
        })
    }

    /// Whether it restarts a member that votes, as one that only rejects clients does. The kubelet restarts a pod as soon
    /// as its manifest changes.
    pub(crate) fn interrupts(&self, cluster: &Cluster, member: &Member) -> bool {
        let launcher = &member.setup.launcher;
        let restarts = match self {
            Self::Start { .. } => true,
            Self::Set(_) => launcher.runtime == Runtime::StaticPod && member.setup.configuration.is_none(),
            _ => false,
        };
        restarts && (cluster.is_healthy(member) || matches!(cluster.health(member), Health::Rejects(_)))
    }
}

/// Why the settings of the member with this label must not be changed now.
pub fn objection_to_edit(cluster: &Cluster, label: &str) -> Option<String> {
    Repair::Set(Vec::new())
        .check(cluster, cluster.member(label)?)
        .err()
        .map(|objection| objection.to_string())
}

/// Whether a file is certainly a log for people. Databases and queues have data in files named `.log`, too, but not in
/// `/var/log`; binary logs and the journal there have other names.
fn is_text_log(path: &str) -> bool {
    let name = path.rsplit('/').next().unwrap_or_default();
    let name = name.trim_end_matches(|c: char| c.is_ascii_digit() || ".-".contains(c));
    let is_log = name.strip_suffix(".log").is_some_and(|stem| stem.contains(char::is_alphabetic));
    path.starts_with("/var/log/")
        && !path.contains("audit")
        && (is_log || ["syslog", "messages"].contains(&name))
}

#[cfg(test)]
mod tests {
    use super::is_text_log;

    #[test]
    fn only_logs_for_people_may_be_emptied() {
        assert!(
            ["/var/log/huge.log", "/var/log/syslog.1", "/var/log/a/b.log-20260101"]
                .into_iter()
                .all(is_text_log)
        );
        let data = [
            "/data/mongodb/collection-7.wt",
            "/var/log/mysql/binlog.000007",
            "/var/log/kafka/t-0/0000.log",
            "/backup/dump.log",
        ];
        assert!(!data.into_iter().any(is_text_log));
    }
}
