//! The answers of the members of a cluster, and the observation that they add up to.
//!
//! In: a [`EndpointProbe`] of each endpoint, collected by [`observe`](crate::observe::observe). Out: an [`Observation`].
//!
//! **Invariant:** no I/O, no waiting, no clock. A member list counts as agreed only if a quorum of the voters in that
//! list has returned it, and no other member contradicts it without being outvoted ([`member_list`]).
//!
//! Not here: which steps are safe ([`guard`](crate::guard)).

use crate::error::EtcdError;
use crate::id::MemberId;
use crate::peer_http::PeerMembers;

pub use assemble::assemble;
pub use quorate_quorum::observation::*;

mod assemble;
pub(crate) mod member_list;

/// Makes a member's name or message safe to print on one line, since a member can have any name. Replaces control
/// characters and characters that change the direction of text.
pub(crate) fn one_line(text: &str) -> String {
    let reorders = |c| matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    text.chars().map(|c| if c.is_control() || reorders(c) { '\u{fffd}' } else { c }).collect()
}

/// The leader of a member that only reports that it has one. No member has this ID.
pub(crate) const SOME_LEADER: MemberId = MemberId::new(0);

/// The answers of one endpoint. A call that failed has its error.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EndpointResponses {
    /// The vantage point of the connection.
    pub via: String,
    /// The status.
    pub status: Result<StatusResponse, EtcdError>,
    /// The member that answered, and its member list.
    pub list: Result<(MemberId, Vec<ListedMember>), EtcdError>,
    /// The result of a linearizable read. Learners do not support it.
    pub read: Result<(), EtcdError>,
}

/// The result of querying one endpoint.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EndpointProbe {
    /// The answers over gRPC, or why there are none.
    pub grpc: Result<EndpointResponses, EtcdError>,
    /// The answer of the peer port, which is queried only if gRPC does not answer.
    pub peer: Option<PeerMembers>,
}

#[cfg(test)]
#[path = "observation_tests.rs"]
mod tests;
