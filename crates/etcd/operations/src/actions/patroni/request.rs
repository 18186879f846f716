//! The states that a task can ask `etcd_patroni` for.

use super::access::Gift;
use super::change::Program;
use quorate_observe::context::request::{minute, yes};
use quorate_observe::patroni::saved::Saved;
use serde::Deserialize;

/// Seconds after which the hosts end a pause themselves, in case the run is killed.
const RESUME_AFTER: u64 = 300;

/// `hosts` are those with Patroni. A `timeout` is in seconds, and adds to twice Patroni's `loop_wait`. Unless `required`, a
/// client that does not work is only a warning.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Request {
    /// Each running Patroni has the endpoints and the login of its configuration and renews its key, and exactly the primary
    /// has the virtual IP.
    Working {
        hosts: Vec<String>,
        /// The members that stay in the cluster, as `host:port`. A Patroni must know one of them.
        #[serde(default)]
        uses: Vec<String>,
        /// Also edits and restarts the programs that `pgsql.yml` has not set up.
        #[serde(default)]
        adopt: bool,
        /// What these programs get if they lack it.
        gives: Option<Gift>,
        /// Restarts all running programs.
        #[serde(default)]
        restart: bool,
        /// In check mode, the hosts whose Patronis would have got other settings for etcd.
        #[serde(default)]
        rewritten: Vec<String>,
        #[serde(default = "minute")]
        timeout: u64,
        #[serde(default = "yes")]
        required: bool,
    },
    /// Patroni changes no primary.
    Paused {
        hosts: Vec<String>,
        /// The host whose member stops next. Only clusters whose primary would notice are paused.
        member: Option<String>,
        #[serde(default)]
        adopt: bool,
        /// A pause that fails is only a warning, unless an expired login would make a primary step down.
        #[serde(default)]
        optional: bool,
        resume_after: Option<u64>,
        #[serde(default = "yes")]
        required: bool,
    },
    /// A pause by this module has ended. One by an operator is kept.
    Resumed {
        hosts: Vec<String>,
        #[serde(default = "yes")]
        required: bool,
    },
    /// While etcd is stopped: no primary's Patroni repeats a request with its earlier login. No client fails the task.
    Idle { hosts: Vec<String> },
    /// If authentication is on, etcd has the password that Patroni uses, and the clients have restarted.
    LoggedIn { hosts: Vec<String>, required: bool },
    /// The host of the task has no primary that a replica can replace.
    Replica { hosts: Vec<String> },
    /// The replicas on the host of the task can stop without holding up commits, and will find their WAL when they return.
    Leaving { hosts: Vec<String> },
    /// No WAL is kept for replicas that are back.
    Returned { hosts: Vec<String> },
    /// No Patroni uses etcd's v2 API.
    Etcd3 { hosts: Vec<String>, timeout: u64 },
    /// The keys that `etcd_log` has emptied have the values that Patroni has, or else those of the snapshot.
    Restored { hosts: Vec<String>, snapshot: Snapshot, required: bool },

    // The steps of `pgsql.yml`. `hosts` are the instances of one cluster, and `on` those that the play changes.
    /// Returns the values that the task's host determines, and the `refusals` of the inventory.
    Examined { hosts: Vec<String>, on: Vec<String> },
    /// The instances reach each other's ports.
    Reachable { hosts: Vec<String>, on: Vec<String> },
    /// The running instances have the files of a program. A change is taken back unless what worked before still works.
    Configured {
        hosts: Vec<String>,
        on: Vec<String>,
        #[serde(default)]
        program: Program,
        /// vip-manager also restarts if only its settings for etcd differ.
        #[serde(default)]
        restart: bool,
        #[serde(default = "minute")]
        timeout: u64,
        #[serde(default = "yes")]
        required: bool,
    },
    /// The new replica on the task's host has its data, and runs. It may take any time, but not `timeout` without progress.
    Copied { timeout: u64 },
    /// The files, logins, replication, REST APIs and the virtual IP work.
    Verified { hosts: Vec<String>, on: Vec<String>, timeout: u64, required: bool },
    /// Returns the `last_errors` of a unit on the task's host.
    Explained { unit: String },
}

/// The result of `etcd_snapshot_copy`.
#[derive(Deserialize)]
pub(crate) struct Snapshot {
    #[serde(default)]
    pub(super) patroni: Saved,
}

impl Request {
    pub(super) fn hosts(&self) -> &[String] {
        match self {
            Self::Working { hosts, .. }
            | Self::Paused { hosts, .. }
            | Self::Resumed { hosts, .. }
            | Self::Idle { hosts }
            | Self::LoggedIn { hosts, .. }
            | Self::Replica { hosts }
            | Self::Leaving { hosts }
            | Self::Returned { hosts }
            | Self::Etcd3 { hosts, .. }
            | Self::Restored { hosts, .. }
            | Self::Examined { hosts, .. }
            | Self::Reachable { hosts, .. }
            | Self::Configured { hosts, .. }
            | Self::Verified { hosts, .. } => hosts,
            Self::Copied { .. } | Self::Explained { .. } => &[],
        }
    }

    pub(super) fn is_required(&self) -> bool {
        match self {
            Self::Working { required, .. }
            | Self::Paused { required, .. }
            | Self::Resumed { required, .. }
            | Self::LoggedIn { required, .. }
            | Self::Restored { required, .. }
            | Self::Configured { required, .. } => *required,
            Self::Idle { .. } | Self::Leaving { .. } | Self::Returned { .. } => false,
            _ => true,
        }
    }

    pub(super) fn timeout(&self) -> u64 {
        match self {
            Self::Working { timeout, .. }
            | Self::Etcd3 { timeout, .. }
            | Self::Configured { timeout, .. } => *timeout,
            _ => minute(),
        }
    }

    pub(super) fn resume_after(&self) -> u64 {
        match self {
            Self::Paused { resume_after: Some(seconds), .. } => *seconds,
            _ => RESUME_AFTER,
        }
    }

    pub(super) fn gift(&self) -> Option<Gift> {
        if let Self::Working { gives, .. } = self { *gives } else { None }
    }
}
