//! etcd clusters over gRPC: observation, quorum arithmetic, the guard, and operations.
//!
//! The main values, and the pure functions between them:
//!
//! * [`observe`](observe::observe) queries all members at the same time and returns an [`Observation`]: plain data.
//! * [`guard::check_step`] reads an observation and a [`ClusterChange`], and grants or refuses the step, with numbers.
//! * [`settle::settled`] reads observations and decides whether a restarted member is healthy again.
//!
//! [`facts`] turns an observation into the input of the planner (`quorate_planner`), which decides the steps.
//!
//! Other modules: [`ops`], [`kv`], [`rbac`], [`snapshot`] and [`lock`] change a cluster or read its data; [`links`]
//! finds out which members reach each other.
//!
//! **Invariants.** Only [`client`], [`peer_http`] and [`presence`] open connections, and only through a [`Dialer`].
//! `facts`, `guard` and `settle::settled` do no I/O and read no clock. A timeout is [`EtcdError::Unknown`]: neither a
//! failure nor a success.
//!
//! Not here: when to call the guard and what to do while waiting (the scheduler), unit files, certificates on disk, and
//! everything about hosts rather than members.

pub mod client;
pub mod dial;
pub mod error;
pub mod facts;
pub mod gateway;
pub mod guard;
pub mod http;
pub mod kv;
pub mod links;
pub mod lock;
pub mod metrics;
pub mod observation;
pub mod observe;
pub mod ops;
pub mod peer_http;
pub mod presence;
pub mod rbac;
pub mod refusal;
pub mod settle;
pub mod snapshot;
pub mod tls;

#[cfg(test)]
mod fixture;
#[cfg(test)]
#[path = "../../../../tests/recorded/recordings.rs"]
mod recordings;

pub use quorate_planner::{endpoint, id, live, quorum};

pub use client::{Access, Deadlines, EtcdLogin, MemberClient};
pub use dial::{BoxStream, Dialer, DirectDialer};
pub use endpoint::{Address, Endpoint, Scheme};
pub use error::EtcdError;
pub use guard::{
    Claim, ClaimEffect, Claims, ClusterChange, GrantedStep, GuardPolicy, TargetMember, WayOut, check_step,
};
pub use id::{ClusterId, MemberId};
pub use observation::{ListAgreement, MemberCondition, MemberRole, Observation, SeenMember};
pub use observe::{ClusterSpec, SpecMember, observe};
pub use presence::IdleConnection;
pub use quorum::{Voter, VoterCount, quorum};
pub use refusal::{Refusal, RefusalReason};
pub use settle::{ExpectedState, SettleTiming, settled, wait_settled, wait_settled_after};
pub use tls::ClientIdentity;
