//! Input and output of the guard, as plain values.

use std::time::Duration;

use serde::Serialize;

use crate::endpoint::Endpoint;
use crate::id::MemberId;
use crate::quorum::VoterCount;
use crate::refusal::Refusal;

pub use quorate_quorum::observation::TargetMember;

/// A step that changes a cluster or stops its members.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ClusterChange {
    /// Stop the member's process, or shut down its host.
    Stop(TargetMember),
    /// Restart the member.
    Restart(TargetMember),
    /// Defragment the member, which does not answer meanwhile.
    Defragment(TargetMember),
    /// Stop the member, install another release, start it.
    Upgrade(TargetMember),
    /// Stop the member, move its data, start it in the new place.
    Migrate(TargetMember),
    /// Remove the member from the member list.
    Remove(TargetMember),
    /// Add a learner to the member list.
    AddLearner {
        /// The new member's peer URL.
        peer: Endpoint,
    },
    /// Add a voter to the member list.
    AddVoter {
        /// The new member's peer URL.
        peer: Endpoint,
    },
    /// Promote a learner to a voter.
    Promote(TargetMember),
    /// Change a member's peer URL.
    UpdatePeer(TargetMember),
    /// Stop etcd on these hosts and move its data aside.
    Purge {
        /// The hosts.
        hosts: Vec<String>,
    },
    /// Stop all members of the cluster and move their data aside.
    PurgeAll {
        /// The hosts. Every voter must be on one of them.
        hosts: Vec<String>,
    },
}

/// How a step affects the cluster while it holds a slot.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ClaimEffect {
    /// A member may be away.
    Absence,
    /// The member list may change.
    Membership,
}

impl ClusterChange {
    /// How this step affects the cluster.
    pub fn effect(&self) -> ClaimEffect {
        match self {
            Self::Stop(_)
            | Self::Restart(_)
            | Self::Defragment(_)
            | Self::Upgrade(_)
            | Self::Migrate(_)
            | Self::Purge { .. }
            | Self::PurgeAll { .. } => ClaimEffect::Absence,
            Self::Remove(_)
            | Self::AddLearner { .. }
            | Self::AddVoter { .. }
            | Self::Promote(_)
            | Self::UpdatePeer(_) => ClaimEffect::Membership,
        }
    }

    /// The member that the step is about, if there is exactly one.
    pub fn target(&self) -> Option<&TargetMember> {
        match self {
            Self::Stop(target)
            | Self::Restart(target)
            | Self::Defragment(target)
            | Self::Upgrade(target)
            | Self::Migrate(target)
            | Self::Remove(target)
            | Self::Promote(target)
            | Self::UpdatePeer(target) => Some(target),
            Self::AddLearner { .. } | Self::AddVoter { .. } | Self::Purge { .. } | Self::PurgeAll { .. } => {
                None
            }
        }
    }
}

/// A slot that a step holds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Claim {
    /// The name of the cluster.
    pub cluster: String,
    /// The member that may be away.
    pub member: Option<MemberId>,
    /// The host of that member. Two clusters may share a host.
    pub host: Option<String>,
    /// How the step affects the cluster.
    pub effect: ClaimEffect,
    /// Who holds the slot, as shown to the user: task and host.
    pub holder: String,
}

/// The slots that are currently held, for all clusters.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Claims {
    /// The slots.
    pub held: Vec<Claim>,
    /// The reason why an earlier step on this cluster failed its final check. Then no further step may run.
    pub poisoned: Option<String>,
}

/// Risks that the caller accepts, and limits.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GuardPolicy {
    /// Allow an outage, which stopping a member of a cluster of one or two voters causes (`etcd_allow_outage`).
    pub allow_outage: bool,
    /// Allow steps that stop healthy members while others are unhealthy (`etcd_allow_degraded`).
    pub allow_degraded: bool,
    /// Allow shrinking a cluster from 3 to 2 or from 2 to 1 voters (`etcd_allow_shrink`).
    pub allow_shrink: bool,
    /// Carry out the step even if the guard refuses it (`--override-guard=quorum`). The verdict reports this.
    pub override_quorum: bool,
    /// Number of members of one cluster that may be stopped at the same time.
    pub slots: usize,
    /// Maximum age of an observation.
    pub stale_after: Duration,
    /// Number of log entries by which a healthy voter may lag behind. The main condition is a linearizable read; this
    /// limit excludes members that are still receiving a snapshot.
    pub max_lag: u64,
    /// Number of log entries by which a learner may lag behind and still be promoted. If a thousandth of the leader's
    /// index is more, that is the limit.
    pub max_learner_lag: u64,
}

impl Default for GuardPolicy {
    fn default() -> Self {
        Self {
            allow_outage: false,
            allow_degraded: false,
            allow_shrink: false,
            override_quorum: false,
            slots: 1,
            stale_after: Duration::from_secs(2),
            max_lag: 1000,
            max_learner_lag: 100,
        }
    }
}

/// Permission for a step, with notes for the user.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct GrantedStep {
    /// The number of healthy voters while the step runs.
    pub during: VoterCount,
    /// Notes for the user, the most important first.
    pub notes: Vec<GrantNote>,
}

/// Information for the user about a step that is granted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum GrantNote {
    /// The guard refused the step, and the user has overridden the refusal.
    Overridden(Box<Refusal>),
    /// While the step runs, the cluster tolerates no further failure.
    NoneToSpare(VoterCount),
    /// While the step runs, the cluster is unavailable, as the policy allows.
    Outage,
    /// The step restarts or removes a member that is not healthy.
    Repairs,
    /// Other voters are not healthy, or an alarm is raised, and the policy accepts that.
    Degraded(Vec<String>),
    /// No member answers, so there is no quorum to lose.
    NoCluster,
    /// This member is not in the member list, or has no vote.
    NotAMember(String),
    /// The cluster already has the state that the step would create.
    AlreadySo,
    /// The whole cluster is purged, as requested.
    WholeCluster,
    /// These members are purged but still in the member list, so they can return only with a new ID.
    StillListed(Vec<String>),
    /// The number of voters will be even, which tolerates no more failures than one voter fewer.
    EvenSize(usize),
}

impl GrantedStep {
    pub(super) fn with(during: VoterCount, mut notes: Vec<GrantNote>) -> Self {
        if during.has_quorum() && during.spare() == 0 && during.voters > 1 {
            notes.push(GrantNote::NoneToSpare(during));
        }
        Self { during, notes }
    }

    /// The refusal that the user has overridden, if any.
    pub fn overridden(&self) -> Option<&Refusal> {
        self.notes.iter().find_map(|note| match note {
            GrantNote::Overridden(refusal) => Some(&**refusal),
            _ => None,
        })
    }
}
