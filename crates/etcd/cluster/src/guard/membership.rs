//! Rules for changes of the member list.

use quorate_planner::known::KNOWN;

use super::{DecisionInput, GrantNote, GrantedStep, TargetMember};
use crate::endpoint::{Endpoint, same_place};
use crate::observation::{Alarm, MemberCondition, MemberRole, SeenMember};
use crate::quorum::VoterCount;
use crate::refusal::RefusalReason;

impl DecisionInput<'_> {
    pub(super) fn remove(&self, target: &TargetMember) -> Result<GrantedStep, RefusalReason> {
        let member = self.target(target)?;
        self.check_quorum()?;
        let voters = self.seen.voters().count();
        let now = self.seen.count_voters(self.policy.max_lag);
        match member.role {
            MemberRole::Unlisted => {
                return Ok(GrantedStep { during: now, notes: vec![GrantNote::AlreadySo] });
            }
            MemberRole::Learner => return Ok(GrantedStep::with(now, vec![])),
            MemberRole::Voter if voters == 1 => return Err(RefusalReason::LastVoter),
            MemberRole::Voter => {}
        }
        let after = VoterCount::new(self.count_staying(|voter| voter.id == member.id), voters - 1);
        if !after.has_quorum() {
            return Err(RefusalReason::WouldLoseQuorum { after });
        }
        let mut notes = Vec::new();
        if self.is_healthy_voter(member) {
            self.check_degraded(Some(member), &mut notes)?;
            if matches!(voters, 2 | 3) && !self.policy.allow_shrink {
                return Err(RefusalReason::Shrinks { from: voters, to: voters - 1 });
            }
        } else {
            notes.push(GrantNote::Repairs);
        }
        if (voters - 1).is_multiple_of(2) {
            notes.push(GrantNote::EvenSize(voters - 1));
        }
        Ok(GrantedStep::with(after, notes))
    }

    pub(super) fn add(&self, peer: &Endpoint, role: MemberRole) -> Result<GrantedStep, RefusalReason> {
        self.check_quorum()?;
        let peer = peer.to_string();
        let listed = |member: &&SeenMember| member.peer_urls.iter().any(|url| same_place(url, &peer));
        let now = self.seen.count_voters(self.policy.max_lag);
        if self.seen.members.iter().any(|member| listed(&member)) {
            return Ok(GrantedStep::with(now, vec![GrantNote::AlreadySo]));
        }
        let coming = |member: &&SeenMember| {
            member.role == MemberRole::Learner
                || (member.role == MemberRole::Voter && member.condition == MemberCondition::Unstarted)
        };
        if let Some(other) = self.seen.members.iter().find(coming) {
            return Err(RefusalReason::Pending { member: other.label() });
        }
        let mut notes = Vec::new();
        let during = match role {
            MemberRole::Voter => {
                let after = VoterCount::new(self.count_staying(|_| false), now.voters + 1);
                // With one or two voters, all members including the new one would have to be healthy.
                if now.voters <= 2 || !after.has_quorum() {
                    return Err(RefusalReason::VoterBeforeLearner { after });
                }
                after
            }
            MemberRole::Learner | MemberRole::Unlisted => now,
        };
        for alarm in [Alarm::Corrupt, Alarm::NoSpace] {
            if let Some(member) = self.seen.member_with_alarm(alarm) {
                return Err(RefusalReason::AlarmRaised { alarm, member });
            }
        }
        self.check_degraded(None, &mut notes)?;
        Ok(GrantedStep::with(during, notes))
    }

    pub(super) fn promote(&self, target: &TargetMember) -> Result<GrantedStep, RefusalReason> {
        let learner = self.target(target)?;
        self.check_quorum()?;
        let now = self.seen.count_voters(self.policy.max_lag);
        match learner.role {
            MemberRole::Voter => return Ok(GrantedStep { during: now, notes: vec![GrantNote::AlreadySo] }),
            MemberRole::Unlisted => {
                return Err(RefusalReason::UnknownMember {
                    named: format!("learner on {}", learner.label()),
                });
            }
            MemberRole::Learner => {}
        }
        let applied = learner.status.as_ref().map_or(0, |status| status.raft_applied);
        let limit = self.policy.max_learner_lag.max((applied + learner.lag.unwrap_or(0)) / 1000);
        if learner.condition != MemberCondition::Healthy || learner.lag.is_none_or(|lag| lag > limit) {
            let condition = learner.condition.to_string();
            return Err(RefusalReason::NotInSync { condition, lag: learner.lag, limit });
        }
        let during = VoterCount::new(self.count_staying(|_| false) + 1, now.voters + 1);
        if !during.has_quorum() {
            return Err(RefusalReason::WouldLoseQuorum { after: during });
        }
        let mut notes = Vec::new();
        self.check_degraded(None, &mut notes)?;
        if during.voters.is_multiple_of(2) {
            notes.push(GrantNote::EvenSize(during.voters));
        }
        Ok(GrantedStep::with(during, notes))
    }

    pub(super) fn update(&self, target: &TargetMember) -> Result<GrantedStep, RefusalReason> {
        let member = self.target(target)?;
        self.check_quorum()?;
        if member.role == MemberRole::Unlisted {
            return Err(RefusalReason::UnknownMember { named: format!("member on {}", member.label()) });
        }
        if member.role == MemberRole::Learner {
            // The leader applies the change, and any voter can be the leader, so the oldest release among the voters
            // counts.
            let versions =
                self.seen.voters().filter_map(|voter| voter.status.as_ref()).map(|s| s.version.as_str());
            if let Some(version) = versions.into_iter().find(|version| !keeps_learners(version)) {
                return Err(RefusalReason::UpdateOfLearner { version: version.to_owned() });
            }
        }
        let during = VoterCount::new(self.count_staying(|_| false), self.seen.voters().count());
        let mut notes = Vec::new();
        // A member that is down has moved with its data, and can return only after this update. So it is not refused
        // while other members are unhealthy.
        if member.serves(self.policy.max_lag) {
            self.check_degraded(Some(member), &mut notes)?;
        }
        Ok(GrantedStep::with(during, notes))
    }
}

/// Whether MemberUpdate in this release keeps a learner a learner.
pub(super) fn keeps_learners(version: &str) -> bool {
    let release = quorate_planner::clients::release(version.split(['-', '+']).next().unwrap_or_default());
    release.len() == 3 && KNOWN.etcd.update_keeps_learner.is_in(&release)
}
