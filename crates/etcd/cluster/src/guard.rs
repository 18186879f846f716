//! The guard: decides whether a step on a cluster is safe now.
//!
//! In: a [`ClusterChange`], an [`Observation`], the current [`Claims`], a [`GuardPolicy`] and the current time. Out: a [`GrantedStep`] or
//! a [`Refusal`], both with the numbers of voters behind it.
//!
//! **Invariant:** pure: no clock, no I/O, no retry. The caller gets the observation and waits. If a healthy voter may
//! stop, a quorum of healthy voters remains that no other step has claimed. The only exceptions are an outage that the
//! policy accepts, and an override by the user; the verdict says so.
//!
//! The rule, where H is the set of healthy voters, V′ the voters at the most dangerous moment of the step, and P the
//! members that other steps may stop: *the observation is recent; there is one cluster ID; a quorum knows the leader;
//! |(H ∩ V′) − leaving − P| ≥ ⌊|V′|/2⌋ + 1; and no other step runs while the member list changes.* The policy adds
//! further conditions, and a refusal names them.
//!
//! Not here: locks, waiting, and when a member is healthy ([`observation`](crate::observation)).

use std::time::Instant;

use crate::observation::{Alarm, ListAgreement, MemberCondition, MemberRole, Observation, SeenMember};
use crate::quorum::{VoterCount, largest_connected, quorum};
use crate::refusal::{Refusal, RefusalReason};

mod display;
mod membership;
mod purge;
mod question;
mod step;

pub use display::WayOut;
pub use question::{Approval, Intent, Question, check_intent};
pub use step::{
    Claim, ClaimEffect, Claims, ClusterChange, GrantNote, GrantedStep, GuardPolicy, TargetMember,
};

/// Decides whether a step may be taken now.
pub fn check_step(
    step: &ClusterChange,
    seen: &Observation,
    claims: &Claims,
    policy: &GuardPolicy,
    now: Instant,
) -> Result<GrantedStep, Refusal> {
    let input = DecisionInput { step, seen, claims, policy, now };
    input.decide().or_else(|why| {
        let refusal = input.refusal(why);
        if policy.override_quorum && refusal.why.can_be_overridden() {
            let note = GrantNote::Overridden(Box::new(refusal));
            return Ok(GrantedStep { during: seen.count_voters(policy.max_lag), notes: vec![note] });
        }
        Err(refusal)
    })
}

/// The input of a decision.
pub(crate) struct DecisionInput<'a> {
    step: &'a ClusterChange,
    seen: &'a Observation,
    claims: &'a Claims,
    policy: &'a GuardPolicy,
    now: Instant,
}

impl DecisionInput<'_> {
    fn decide(&self) -> Result<GrantedStep, RefusalReason> {
        self.check_age()?;
        self.check_slot()?;
        match self.step {
            ClusterChange::PurgeAll { hosts } => self.purge_all(hosts),
            ClusterChange::Purge { hosts } => self.purge(hosts),
            ClusterChange::Stop(target)
            | ClusterChange::Restart(target)
            | ClusterChange::Defragment(target)
            | ClusterChange::Upgrade(target)
            | ClusterChange::Migrate(target) => self.stop(target),
            ClusterChange::Remove(target) => self.remove(target),
            ClusterChange::AddLearner { peer } => self.add(peer, MemberRole::Learner),
            ClusterChange::AddVoter { peer } => self.add(peer, MemberRole::Voter),
            ClusterChange::Promote(target) => self.promote(target),
            ClusterChange::UpdatePeer(target) => self.update(target),
        }
    }

    fn check_age(&self) -> Result<(), RefusalReason> {
        let age = self.now.saturating_duration_since(self.seen.taken);
        let limit = self.policy.stale_after;
        if age > limit { Err(RefusalReason::Stale { age, limit }) } else { Ok(()) }
    }

    /// Checks that a slot is free. A slot is for one member at a time, and a membership change excludes every other
    /// step on the cluster.
    fn check_slot(&self) -> Result<(), RefusalReason> {
        if let Some(what) = &self.claims.poisoned {
            return Err(RefusalReason::Poisoned { what: what.clone() });
        }
        let ours: Vec<&Claim> =
            self.claims.held.iter().filter(|claim| claim.cluster == self.seen.cluster).collect();
        let full = ours.len() >= self.policy.slots.max(1);
        let exclusive = self.step.effect() == ClaimEffect::Membership
            || ours.iter().any(|claim| claim.effect == ClaimEffect::Membership);
        let in_the_way = if full || exclusive { ours.first().copied() } else { None };
        let host = self
            .step
            .target()
            .and_then(|target| self.seen.find(target))
            .and_then(|member| member.host.as_ref());
        let shared = || self.claims.held.iter().find(|claim| host.is_some() && claim.host.as_ref() == host);
        match in_the_way.or_else(shared) {
            Some(claim) => Err(RefusalReason::SlotHeld { holder: claim.holder.clone() }),
            None => Ok(()),
        }
    }

    fn check_one_cluster(&self) -> Result<(), RefusalReason> {
        match self.seen.cluster_ids.as_slice() {
            [] | [_] => Ok(()),
            ids => Err(RefusalReason::TwoClusters { ids: ids.to_vec() }),
        }
    }

    /// Checks that there is one cluster with a quorum, a leader, and an agreed member list.
    fn check_quorum(&self) -> Result<(), RefusalReason> {
        self.check_one_cluster()?;
        self.check_dispute(&[])?;
        let now = self.seen.count_voters(self.policy.max_lag);
        if !now.has_quorum() {
            return Err(RefusalReason::NoQuorumNow { now, commits: self.seen.commits() });
        }
        if self.seen.leader_known_by < now.need {
            return Err(RefusalReason::Leaderless { known_by: self.seen.leader_known_by, need: now.need });
        }
        match self.seen.view {
            ListAgreement::Partial { by, of } => Err(RefusalReason::ViewDisputed { by, need: quorum(of) }),
            ListAgreement::Missing => Err(RefusalReason::ViewDisputed { by: 0, need: 1 }),
            ListAgreement::Agreed { .. } | ListAgreement::Disputed { .. } => Ok(()),
        }
    }

    /// Checks that the members do not return contradictory lists. If all members in all of these lists are on the given
    /// hosts, it does not matter which list is right.
    fn check_dispute(&self, hosts: &[String]) -> Result<(), RefusalReason> {
        match &self.seen.view {
            ListAgreement::Disputed { claims } if self.seen.is_disputed_beyond(hosts) => {
                Err(RefusalReason::ListsDiffer { claims: claims.clone() })
            }
            _ => Ok(()),
        }
    }

    fn has_agreed_list(&self) -> bool {
        matches!(self.seen.view, ListAgreement::Agreed { .. })
    }

    fn is_healthy_voter(&self, member: &SeenMember) -> bool {
        member.role == MemberRole::Voter && member.serves(self.policy.max_lag)
    }

    fn is_claimed(&self, member: &SeenMember) -> bool {
        self.claims.held.iter().any(|claim| {
            claim.cluster == self.seen.cluster && claim.member.is_some() && claim.member == member.id
        })
    }

    /// The number of healthy voters that remain: they do not leave, no other step has claimed them, and one of them
    /// reaches the others.
    fn count_staying(&self, leaving: impl Fn(&SeenMember) -> bool) -> usize {
        let stays =
            |voter: &&SeenMember| self.is_healthy_voter(voter) && !leaving(voter) && !self.is_claimed(voter);
        let staying: Vec<_> = self.seen.voters().filter(stays).filter_map(|voter| voter.id).collect();
        largest_connected(&staying, &self.seen.doubtful_links())
    }

    fn unhealthy_voters(&self, member: Option<&SeenMember>) -> Vec<String> {
        let me = member.and_then(|member| member.id);
        let broken = self
            .seen
            .voters()
            .filter(|voter| !self.is_healthy_voter(voter) && (me.is_none() || voter.id != me));
        broken.map(SeenMember::label).collect()
    }

    fn target(&self, target: &TargetMember) -> Result<&SeenMember, RefusalReason> {
        self.seen.find(target).ok_or_else(|| RefusalReason::UnknownMember {
            named: match target {
                TargetMember::Id(id) => format!("member {id}"),
                TargetMember::Host(host) => format!("host {host}"),
            },
        })
    }

    /// Decides about steps during which a member is down for a while: `stop`, `restart`, `defragment`, `upgrade`,
    /// `migrate`.
    fn stop(&self, target: &TargetMember) -> Result<GrantedStep, RefusalReason> {
        let member = self.target(target)?;
        if let Some(granted) = self.grant_if_harmless(member)? {
            return Ok(granted);
        }
        self.check_quorum()?;
        let voters = self.seen.voters().count();
        let leaving = |voter: &SeenMember| voter.id == member.id;
        let during = VoterCount::new(self.count_staying(leaving), voters);
        if member.role == MemberRole::Learner {
            return Ok(GrantedStep::with(during, vec![]));
        }
        if voters <= 2 && self.is_healthy_voter(member) {
            // a full cluster takes no writes anyway, and its cure is free space or a restart with a larger quota
            let frees_space = matches!(self.step, ClusterChange::Defragment(_) | ClusterChange::Restart(_))
                && self.seen.member_with_alarm(Alarm::NoSpace).is_some();
            if self.policy.allow_outage || frees_space {
                return Ok(GrantedStep { during, notes: vec![GrantNote::Outage] });
            }
            return Err(RefusalReason::Outage { voters });
        }
        if !during.has_quorum() {
            return Err(RefusalReason::WouldLoseQuorum { after: during });
        }
        let mut notes = Vec::new();
        if !self.is_healthy_voter(member) {
            notes.push(GrantNote::Repairs);
        }
        self.check_alarms(&mut notes)?;
        self.check_degraded(Some(member), &mut notes)?;
        Ok(GrantedStep::with(during, notes))
    }

    /// Grants the step if the cluster loses nothing by it: the host has no member, or the member is known to be down.
    fn grant_if_harmless(&self, member: &SeenMember) -> Result<Option<GrantedStep>, RefusalReason> {
        let now = self.seen.count_voters(self.policy.max_lag);
        if member.role == MemberRole::Unlisted {
            // Without an agreed member list, a member that is missing in it may still exist. But a refused connection
            // proves that it is down.
            if self.has_agreed_list() {
                return Ok(Some(GrantedStep {
                    during: now,
                    notes: vec![GrantNote::NotAMember(member.label())],
                }));
            }
            if member.condition == MemberCondition::Down {
                let note = if self.seen.anyone_answers() { GrantNote::Repairs } else { GrantNote::NoCluster };
                return Ok(Some(GrantedStep { during: now, notes: vec![note] }));
            }
            self.check_one_cluster()?;
            self.check_dispute(&[])?;
            return Err(RefusalReason::InDoubt { members: vec![member.label()] });
        }
        if !member.condition.proven_dead() {
            return Ok(None);
        }
        // The member is down as seen from here. But if the cluster has a quorum that is not visible from here, this
        // view is incomplete.
        if now.has_quorum() || !self.seen.commits() {
            return Ok(Some(GrantedStep { during: now, notes: vec![GrantNote::Repairs] }));
        }
        Ok(None)
    }

    /// Refuses to stop a healthy member while others are not healthy.
    fn check_degraded(
        &self,
        besides: Option<&SeenMember>,
        notes: &mut Vec<GrantNote>,
    ) -> Result<(), RefusalReason> {
        let broken = self.unhealthy_voters(besides);
        if broken.is_empty() {
            return Ok(());
        }
        if !self.policy.allow_degraded {
            return Err(RefusalReason::Degraded { broken });
        }
        notes.push(GrantNote::Degraded(broken));
        Ok(())
    }

    /// Refuses steps while an alarm is raised, unless the policy allows a degraded cluster. CORRUPT forbids every step.
    /// NOSPACE forbids all but defragmentation, since a restart does not free space.
    fn check_alarms(&self, notes: &mut Vec<GrantNote>) -> Result<(), RefusalReason> {
        let corrupt = self.seen.member_with_alarm(Alarm::Corrupt).map(|member| (Alarm::Corrupt, member));
        let full = self.seen.member_with_alarm(Alarm::NoSpace).map(|member| (Alarm::NoSpace, member));
        let full = full.filter(|_| !matches!(self.step, ClusterChange::Defragment(_)));
        match corrupt.or(full) {
            Some(_) if self.policy.allow_degraded => {
                notes.push(GrantNote::Degraded(vec!["an alarm is raised".to_owned()]));
                Ok(())
            }
            Some((alarm, member)) => Err(RefusalReason::AlarmRaised { alarm, member }),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
#[path = "guard_tests.rs"]
mod tests;
