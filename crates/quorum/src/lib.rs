//! A cluster as plain data: IDs, URLs, what was seen of its members, and the arithmetic of a quorum.
//!
//! Both halves use these types: the crates for etcd fill them, and the engine's plans and reports show them.
//!
//! **Invariant:** no I/O, no clock, and no rule about what may happen to a cluster.

pub mod endpoint;
pub mod id;
pub mod live;
pub mod observation;
pub mod quorum;
pub mod spec;

pub use endpoint::Endpoint;
pub use id::{ClusterId, MemberId};
pub use observation::{MemberCondition, MemberRole, Observation, SeenMember};
pub use spec::{ClusterSpec, SpecMember};
