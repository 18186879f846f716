//! What a host reports about etcd and its clients, in the types that the helper writes and the controller reads.
//!
//! **[`Question`] → [`HostReport`].** A report has the parts that were asked for.
//!
//! **Invariants.** What takes a program or a measurement is a [`Reading`], so that a failure never looks like "no". A report
//! has no private key. It judges nothing.
//!
//! Not here: the examination (`crates/etcd/member/src/examiner`). The modules `etcd_facts`, `etcd_survey` and `etcd_host_facts` show
//! parts of a report, so the names of their fields are released.

pub mod clients;
pub mod creation;
pub mod drain;
pub mod events;
pub mod excerpt;
pub mod installation;
pub mod log;
pub mod marks;
pub mod member;
pub mod params;
pub mod question;
mod reading;
pub mod revision;
pub mod runtime;
mod site;
pub mod surroundings;

use std::collections::BTreeMap;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

pub use question::Question;
pub use quorate_quorum::id;
pub use reading::{Reading, Unread};
pub use runtime::Runtime;
pub use site::Site;

/// The name under which the helper takes a [`Question`]. It is no module for playbooks.
pub const EXAMINER: &str = "quorate.etcd.examiner";
/// The name of the job that changes the files of clients, and keeps their rollback.
pub const ROLLBACK: &str = "quorate.etcd.rollback";

/// The module that changes the volume of a pod.
pub const VOLUME: &str = "etcd_volume";
/// The variable of a stand-in pod with the mount points of its member's volumes, the one with the data first.
pub const VOLUMES: &str = "QUORATE_VOLUMES";

/// The answer of a host. Each field answers that of the same name in the [`Question`].
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct HostReport {
    /// All that runs etcd there, or would.
    pub installation: Option<installation::Installation>,
    /// How far a member has got.
    pub activity: Option<member::Activity>,
    /// One member; `None` also if its data cannot be read.
    pub member: Option<member::MemberReport>,
    /// Whether a start of that member would replay a request of the v2 API.
    pub replays_v2: Option<bool>,
    /// What a member depends on.
    pub surroundings: Option<surroundings::Surroundings>,
    /// The files with which a client can connect to it.
    pub client_files: Option<surroundings::ClientFiles>,
    /// Descriptions of the certificates that exist.
    pub certificates: Vec<surroundings::Certificate>,
    /// One connection to each URL.
    pub ports: Vec<surroundings::Probe>,
    /// Its packet filters.
    pub filters: Option<surroundings::Filters>,
    /// Patroni and vip-manager.
    pub postgres: Option<clients::PostgresClients>,
    /// What a client that does not work says, and is told.
    pub client: Option<clients::ClientTrace>,
    /// The endpoints in the files of clients.
    pub endpoints: Vec<clients::NamedEndpoint>,
    /// The connections to and from members.
    pub connections: Option<clients::Connections>,
    /// The certificates in the files that are not empty, by their paths.
    pub pem_files: BTreeMap<String, clients::PemFile>,
    /// The addresses of each name.
    pub names: BTreeMap<String, Vec<IpAddr>>,
    /// What the roles have set up there.
    pub role_marks: Option<clients::RoleMarks>,
    /// What its logs say has happened.
    pub events: Option<Reading<events::Log>>,
    /// The variables of etcdctl, without `ETCDCTL_`.
    pub etcdctl: BTreeMap<String, clients::Secret>,
    /// Which hosts it knows to be drained. Each report has this.
    pub drains: drain::Drains,
}
