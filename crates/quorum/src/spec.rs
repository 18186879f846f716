//! The members of a cluster by the inventory.

use crate::endpoint::Endpoint;
use crate::observation::SeenMember;
use serde::{Deserialize, Serialize};

/// The etcd member of one host in the inventory.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SpecMember {
    /// The host's name in the inventory.
    pub host: String,
    /// The member's name, if it is known.
    pub name: Option<String>,
    /// Its client URL.
    pub client: Endpoint,
    /// Its peer URL.
    pub peer: Endpoint,
}

/// A cluster as described by the inventory.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterSpec {
    /// The cluster's name, as shown to the user.
    pub name: String,
    /// The cluster's members.
    pub members: Vec<SpecMember>,
}

impl ClusterSpec {
    /// The client URL of a member: that of its host, or else the one in the member list.
    pub fn client_url(&self, member: &SeenMember) -> Option<Endpoint> {
        let known = self.members.iter().find(|it| Some(&it.host) == member.host.as_ref());
        known
            .map(|it| it.client.clone())
            .or_else(|| member.client_urls.iter().find_map(|url| url.parse().ok()))
    }
}
