//! The operations that a playbook asks `etcd_plan` for, and the planner's [`Request`] for each.

use quorate_observe::backups::saved_at;
use quorate_observe::context::cluster::text;
use quorate_observe::context::request::yes;
use quorate_observe::patroni::saved::Saved;
use quorate_planner::facts::StoredAlarms;
use quorate_planner::id::MemberId;
use quorate_planner::{Release, Request, Restore, Snapshot};
use quorate_run::task::TaskFailure;
use quorate_value::quote;
use quorate_vars::TaskScope;
use serde::Deserialize;

/// An operation on the members of `hosts`, or of all hosts. With `pause`, the loop ends after the step `update_clients`, so that
/// the playbook can update the clients.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum OperationRequest {
    Add {
        hosts: Vec<String>,
    },
    Replace {
        hosts: Vec<String>,
        /// Also replaces members whose data is intact.
        discard_data: bool,
        pause: bool,
    },
    Remove {
        hosts: Vec<String>,
        pause: bool,
    },
    Restart {
        hosts: Vec<String>,
        /// Leaves out members that have started since this time, in seconds since 1970.
        since: Option<f64>,
    },
    Sync {
        hosts: Vec<String>,
        /// The number of members that may be removed.
        allow_destroy: i64,
        /// Only reports the steps.
        show: bool,
        pause: bool,
    },
    Upgrade {
        hosts: Vec<String>,
        /// The release in `etcd_version` may be older than the cluster's.
        downgrade: bool,
    },
    Migrate {
        hosts: Vec<String>,
        from: String,
        to: String,
        by: Transfer,
        pause: bool,
    },
    Recover(RecoverRequest),
    Restore(RestoreRequest),
}

/// How a member gets to its new host.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Transfer {
    /// A new member is added, and the old one is removed.
    Learner,
    /// Its data is copied, and it keeps its ID.
    Data,
}

#[derive(Deserialize)]
pub(super) struct RecoverRequest {
    #[serde(default)]
    hosts: Vec<String>,
    /// The name of the cluster. Without it, the steps are only shown.
    confirm: Option<String>,
    /// Hosts that are off and stay off.
    #[serde(default)]
    fenced: Vec<String>,
    /// Keeps a copy of the survivor's data.
    #[serde(default = "yes")]
    copy_data: bool,
}

#[derive(Deserialize)]
pub(super) struct RestoreRequest {
    hosts: Vec<String>,
    snapshot: Box<VerifiedSnapshot>,
    confirm: Option<String>,
    fenced: Vec<String>,
    /// The token of the restored cluster. By default that of an earlier restore of this snapshot, or else a new one.
    token: Option<String>,
    /// Raises the revision above any before.
    raise_revision: bool,
}

/// The result of `etcd_snapshot_copy`.
#[derive(Deserialize)]
pub(super) struct VerifiedSnapshot {
    pub(super) src: String,
    sha256: String,
    size: u64,
    /// Without the room that etcd has allocated in advance, which a copy of a store has.
    store_size: Option<u64>,
    saved: String,
    release: String,
    revision: Option<i64>,
    members: Vec<MemberId>,
    alarms: Option<StoredAlarms>,
    pub(super) peers: Option<Vec<String>>,
    #[serde(default)]
    pub(super) patroni: Saved,
}

impl OperationRequest {
    pub(super) fn hosts(&self) -> &[String] {
        match self {
            Self::Add { hosts }
            | Self::Replace { hosts, .. }
            | Self::Remove { hosts, .. }
            | Self::Restart { hosts, .. }
            | Self::Sync { hosts, .. }
            | Self::Upgrade { hosts, .. }
            | Self::Migrate { hosts, .. }
            | Self::Recover(RecoverRequest { hosts, .. })
            | Self::Restore(RestoreRequest { hosts, .. }) => hosts,
        }
    }

    pub(super) fn pauses(&self) -> bool {
        matches!(
            self,
            Self::Replace { pause: true, .. }
                | Self::Remove { pause: true, .. }
                | Self::Sync { pause: true, .. }
                | Self::Migrate { pause: true, .. }
        )
    }

    pub(super) fn only_shows(&self) -> bool {
        matches!(self, Self::Sync { show: true, .. })
    }

    pub(super) fn snapshot(&self) -> Option<&VerifiedSnapshot> {
        if let Self::Restore(restore) = self { Some(&restore.snapshot) } else { None }
    }

    /// The planner's request for the hosts `on`. `first` has the variables of the first of them.
    pub(super) fn for_planner(
        &self,
        cluster: &str,
        on: &[String],
        first: &TaskScope,
    ) -> Result<Request, TaskFailure> {
        let hosts = on.to_vec();
        let release = text(first, "etcd_version").and_then(|it| Release::parse(&it));
        Ok(match self {
            Self::Add { .. } => Request::Add { hosts },
            &Self::Replace { discard_data, .. } => Request::Replace { hosts, discard_data },
            Self::Remove { .. } => Request::Remove { hosts },
            Self::Restart { since, .. } => Request::Restart { hosts, since: since.map(|it| it as i64) },
            &Self::Sync { allow_destroy, .. } => {
                Request::Sync { destroy: usize::try_from(allow_destroy).unwrap_or(0) }
            }
            &Self::Upgrade { downgrade, .. } => Request::Upgrade {
                hosts,
                to: release.ok_or_else(|| refused("set the new version: -e etcd_version=3.5 (or 3.5.16)"))?,
                downgrade,
            },
            Self::Migrate { from, to, by, .. } => Request::Migrate {
                from: from.clone(),
                to: to.clone(),
                with_data: matches!(by, Transfer::Data),
            },
            Self::Recover(asked) => recover(asked, cluster)?,
            Self::Restore(asked) => Request::Restore(Box::new(restore(asked, cluster, release)?)),
        })
    }
}

pub(super) fn refused(why: &str) -> TaskFailure {
    TaskFailure::action(format!("{why}. Nothing was changed")).because(quorate_run::FailureCause::Refused)
}

fn recover(asked: &RecoverRequest, cluster: &str) -> Result<Request, TaskFailure> {
    let confirm = asked.confirm.as_deref();
    if let Some(other) = confirm.filter(|name| *name != cluster) {
        return Err(refused(&format!("etcd_recover must be the cluster's name, {cluster}, not {other}")));
    }
    Ok(Request::Recover {
        confirmed: confirm.is_some(),
        fenced: fenced(&asked.fenced),
        copy: asked.copy_data,
    })
}

fn fenced(hosts: &[String]) -> Vec<String> {
    hosts.iter().map(|host| host.trim().to_owned()).filter(|host| !host.is_empty()).collect()
}

fn restore(asked: &RestoreRequest, cluster: &str, release: Option<Release>) -> Result<Restore, TaskFailure> {
    let (it, token) = (&asked.snapshot, asked.token.clone());
    if token.as_ref().is_some_and(|token| token.contains(char::is_whitespace)) {
        return Err(refused("etcd_restore_token must be one word"));
    }
    let here = std::env::current_dir().unwrap_or_default();
    let path = std::path::Path::new(&it.src);
    let now = jiff::Timestamp::now();
    Ok(Restore {
        snapshot: Snapshot {
            file: quote::shell(&path.strip_prefix(here).unwrap_or(path).to_string_lossy()),
            sha256: it.sha256.clone(),
            size: it.store_size.unwrap_or(it.size),
            // otherwise it is the time of the file, which may be a copy
            saved: if saved_at(path).is_some() {
                it.saved.clone()
            } else {
                format!("{} or earlier", it.saved)
            },
            release: Release::parse(&it.release),
            revision: it.revision,
            members: it.members.clone(),
            alarms: it.alarms.clone().unwrap_or_default(),
        },
        confirmed: asked.confirm.as_deref() == Some(cluster),
        fenced: fenced(&asked.fenced),
        token,
        new_token: format!("{cluster}-r{}", now.strftime("%Y%m%d%H%M%S")),
        raises: asked.raise_revision,
        release,
        now: now.as_second(),
        ..Restore::default()
    })
}

/// What the request does, after `cannot`.
pub(super) fn describe(request: &Request, cluster: &str) -> String {
    match request {
        Request::Add { hosts } => format!("add {}", hosts.join(", ")),
        Request::Replace { hosts, .. } => format!("replace {}", hosts.join(", ")),
        Request::Remove { hosts } => format!("remove {}", hosts.join(", ")),
        Request::Restart { hosts, .. } => format!("restart {}", hosts.join(", ")),
        Request::Sync { .. } => format!("sync cluster {cluster}"),
        Request::Recover { .. } => format!("recover cluster {cluster}"),
        Request::Restore(_) => format!("restore cluster {cluster}"),
        Request::Upgrade { to, .. } => format!("upgrade cluster {cluster} to {to}"),
        Request::Migrate { from, to, .. } => format!("move the member on {from} to {to}"),
    }
}

/// For steps that are only shown: the sentence on how to carry them out, and the variables that confirm them. If
/// `is_followed`, the next line has the command.
pub(super) fn confirmation(confirm: &Request, cluster: &str, is_followed: bool) -> (String, String) {
    let (condition, variables) = match confirm {
        Request::Restore(_) => (String::new(), format!("etcd_restore={cluster}")),
        Request::Recover { fenced, .. } if !fenced.is_empty() => (
            format!(", if etcd is stopped on {} and stays stopped", fenced.join(",")),
            format!("etcd_recover={cluster} etcd_fenced={}", fenced.join(",")),
        ),
        _ => (String::new(), format!("etcd_recover={cluster}")),
    };
    let options = if is_followed { String::new() } else { format!(" -e {}", variables.replace(' ', " -e ")) };
    (format!("nothing was changed. To carry out these steps{condition}:{options}"), variables)
}
