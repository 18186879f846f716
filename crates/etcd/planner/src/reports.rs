//! The results of the modules `etcd_info` and `etcd_live`, as the role registers them.
//!
//! [`crate::setup`] and the role's computations read them. A field that a result lacks is empty.

use std::collections::BTreeMap;
use std::sync::OnceLock;

use quorate_host::marks::{LaterFormat, Marks};
use serde::{Deserialize, Serialize};

use crate::facts::LogEnd;
use crate::live::Liveness;

/// The result of the module `etcd_info`.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct ClusterView {
    /// At least one member answers.
    pub live: bool,
    /// Clients can write.
    pub quorum: bool,
    /// The name of the leader.
    pub leader: String,
    /// The alarms that are raised.
    pub alarms: Vec<String>,
    /// Why the members could not be asked; empty if they could.
    pub unknown: String,
    /// IDs of all clusters that answer.
    pub cluster_ids: Vec<String>,
    /// The member list.
    pub members: Vec<MemberView>,
    /// The state of each member, as shown to the user.
    pub why: Vec<String>,
}

/// One entry of the member list.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct MemberView {
    /// The member's ID.
    pub id: String,
    /// The member's name.
    pub name: String,
    /// Its peer URLs.
    pub peer_urls: Vec<String>,
    /// Its client URLs; empty until the member has started once.
    pub client_urls: Vec<String>,
    /// It has a name. The members that create a cluster have one before their first start.
    pub started: bool,
    /// It answers linearizable reads, which need a quorum.
    pub healthy: bool,
    /// It is a learner.
    pub learner: bool,
    /// Its host in the inventory.
    pub host: String,
    /// Its condition, as shown to the user.
    pub condition: String,
    /// Its status; empty if it does not answer.
    pub status: StatusView,
}

/// The status of a member.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct StatusView {
    /// The size of its store in bytes.
    pub db_size: u64,
    /// The bytes of it that are in use.
    pub db_in_use: i64,
    /// The revision of its store.
    pub revision: i64,
    /// Its release.
    pub version: String,
}

/// The result of the module `etcd_live` or `etcd_facts`.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct LiveView {
    /// Whether an etcd process runs, and whether there is data.
    pub verdict: Option<Liveness>,
    /// There is a write-ahead log.
    pub wal: bool,
    /// The end of the log; `None` if it could not be read.
    pub log: Option<LogEnd>,
    /// The text of each file that was asked for, and exists; `None` in a plan whose earlier tasks would write them.
    pub files: Option<BTreeMap<String, String>>,
    /// In such a plan, the present ones that it does not delete.
    pub earlier_files: BTreeMap<String, String>,
    /// The settings in etcd.conf, which is parsed when they are first needed.
    #[serde(skip)]
    pub settings: OnceLock<quorate_settings::Settings>,
    /// The reasons for the verdict, as shown to the user.
    pub why: Vec<String>,
    /// The verdict is what earlier tasks of a plan would lead to.
    pub is_foreseen: bool,
    /// The unit, container or pod of a member is active, or a process has its data open.
    pub has_process: bool,
    /// That unit, container or pod.
    pub process: Process,
    /// Where a purge moves the data.
    pub aside: String,
    /// Its processor's architecture.
    pub machine: String,
    /// The same for two names of one machine; empty if it is not known.
    pub machine_id: String,
    /// Why the run must not write the member's files.
    pub owner_refusal: String,
    /// Its package manager.
    pub pkg_mgr: String,
    /// The real path of each program that exists.
    pub programs: BTreeMap<String, String>,
    /// The host, if a loop has asked it.
    pub item: String,
}

/// The unit, container or pod of a member.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct Process {
    /// The certificates in its settings.
    pub certificates: Vec<String>,
    /// The settings of the running member that decide how clients log in.
    pub client_port: Option<quorate_settings::Settings>,
    /// It exists.
    pub exists: bool,
    /// The role has created it.
    pub own: Option<bool>,
    /// The member's name in its settings.
    pub member: String,
    /// Its data directory.
    pub data: String,
    /// The directory of its log, if that is a separate one.
    pub wal: String,
    /// When it has started.
    pub started: String,
    /// Its files for TLS.
    pub files: Paths,
    /// For a container: what it was created with, such as its image.
    pub shape: serde_json::Map<String, serde_json::Value>,
    /// `UID:GID`.
    pub owner: String,
    /// The data directory has a member's data.
    pub used: bool,
}

/// The files for TLS on the host, each for one or both ports.
#[derive(Debug, Clone, Default, Deserialize, Serialize)]
#[serde(default)]
pub struct Paths {
    /// The CAs.
    pub ca: Vec<String>,
    /// The certificates.
    pub cert: Vec<String>,
    /// Their keys.
    pub key: Vec<String>,
}

impl ClusterView {
    /// The entry of the member list with this peer URL.
    pub fn member_at(&self, peer: &String) -> Option<&MemberView> {
        self.members.iter().find(|member| member.peer_urls.contains(peer))
    }
}

impl LiveView {
    /// Whether the host was asked, and a member runs there or its state is not certain.
    pub fn is_live(&self) -> bool {
        matches!(self.verdict, Some(Liveness::Live | Liveness::Unknown))
    }

    /// The same with the files whose values a member keeps when its configuration is written again, also in a plan.
    #[must_use]
    pub fn with_earlier_files(self) -> Self {
        Self {
            files: Some(self.files.unwrap_or(self.earlier_files)),
            earlier_files: BTreeMap::new(),
            settings: OnceLock::new(),
            ..self
        }
    }

    /// The text of the file with this name, in any directory.
    pub fn file(&self, name: &str) -> Option<&str> {
        let mut files = self.files.iter().flatten();
        files.find(|(path, _)| path.rsplit('/').next() == Some(name)).map(|(_, text)| text.as_str())
    }

    /// What its member remembers; `None` if it has no configuration yet.
    pub fn marks(&self) -> Result<Option<Marks>, LaterFormat> {
        // a crash may have left both empty
        let (marks, configuration) = (self.file("quorate.json"), self.file("etcd.conf"));
        if marks.is_none_or(str::is_empty) && configuration.is_none_or(str::is_empty) {
            return Ok(None);
        }
        Marks::of(marks, configuration.unwrap_or_default()).map(Some)
    }

    /// Whether [`Self::marks`] were ever written. A takeover makes the member Quorate's before that, with its unit.
    pub fn has_marks(&self) -> bool {
        self.file("quorate.json").is_some()
            || self.file("etcd.conf").is_some_and(quorate_settings::has_mark_of_role)
    }
}
