//! The results of earlier tasks, as far as the computations need them. A task that has not run has an empty result.

use crate::inputs::missing;
use crate::vars::{Result, Vars, typed};
use base64::Engine as _;
use quorate_planner::reports::{ClusterView, LiveView, MemberView};
use serde::Deserialize;

/// `etcd_setup`: see [`quorate_planner::setup::Setup`].
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Setup {
    pub(crate) has_data: bool,
    pub(crate) joins: bool,
    pub(crate) founds: bool,
    pub(crate) has_served: bool,
    pub(crate) last_copies: bool,
    pub(crate) asks_neighbours: bool,
    pub(crate) refusal: String,
}

/// The result of a task with a loop.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Loop<T> {
    pub(crate) results: Vec<T>,
}

/// The result of `stat` in a loop over paths.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Stat {
    pub(crate) item: String,
    pub(crate) stat: File,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct File {
    pub(crate) exists: bool,
}

/// The result of `slurp`, with the item of its loop.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Slurped<T> {
    pub(crate) item: T,
    content: Option<String>,
}

impl<T> Slurped<T> {
    /// `None` if the file could not be read.
    pub(crate) fn text(&self) -> Option<String> {
        let bytes = base64::engine::general_purpose::STANDARD.decode(self.content.as_ref()?).ok()?;
        Some(String::from_utf8_lossy(&bytes).into_owned())
    }
}

/// The result of `command`.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Output {
    pub(crate) rc: Option<i64>,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

impl Vars<'_> {
    /// The state of this host, from `tasks/look.yml`.
    pub(crate) fn seen(&self) -> Result<LiveView> {
        self.read("etcd_seen")
    }

    /// The state of the cluster, from `tasks/observe.yml`.
    pub(crate) fn known(&self) -> Result<ClusterView> {
        typed("etcd_cluster_seen", &self.of_speaker("etcd_cluster_seen")?)
    }

    /// The same, for a decision that must not take a cluster for stopped because nothing has asked it.
    pub(crate) fn observed(&self) -> Result<ClusterView> {
        if self.of_speaker("etcd_cluster_seen")?.is_null() {
            return Err(missing("etcd_cluster_seen").into());
        }
        self.known()
    }

    /// This host's entry in the member list.
    pub(crate) fn entry(&self) -> Result<Option<MemberView>> {
        Ok(self.known()?.member_at(&self.me()?.peer).cloned())
    }

    pub(crate) fn setup(&self) -> Result<Setup> {
        self.read("etcd_setup")
    }
}
