//! Rules for purging members with their data: all of a cluster on purpose, or a part without which the rest keeps its
//! quorum.

use super::{DecisionInput, GrantNote, GrantedStep, TargetMember};
use crate::observation::{ListAgreement, MemberCondition, MemberRole, SeenMember};
use crate::quorum::VoterCount;
use crate::refusal::RefusalReason;

impl DecisionInput<'_> {
    /// Grants a purge of the whole cluster without further confirmation, as documented, if the hosts include all its
    /// members.
    pub(super) fn purge_all(&self, hosts: &[String]) -> Result<GrantedStep, RefusalReason> {
        self.check_dispute(hosts)?;
        let covered = |member: &&SeenMember| member.host.as_ref().is_some_and(|host| hosts.contains(host));
        let counts = |member: &&SeenMember| member.role == MemberRole::Voter || member.status.is_some();
        let left: Vec<String> = self
            .seen
            .members
            .iter()
            .filter(counts)
            .filter(|member| !covered(member))
            .map(SeenMember::label)
            .collect();
        if !left.is_empty() {
            return Err(RefusalReason::NotWhole { left });
        }
        let during = VoterCount::new(0, self.seen.voters().count());
        let note = if self.seen.anyone_answers() { GrantNote::WholeCluster } else { GrantNote::NoCluster };
        Ok(GrantedStep { during, notes: vec![note] })
    }

    /// Grants a purge if the remaining members are a quorum of the current member list. The policy adds no further
    /// conditions.
    pub(super) fn purge(&self, hosts: &[String]) -> Result<GrantedStep, RefusalReason> {
        let on_hosts = |member: &SeenMember| member.host.as_ref().is_some_and(|host| hosts.contains(host));
        let now = self.seen.count_voters(self.policy.max_lag);
        for host in hosts {
            self.target(&TargetMember::host(host))?;
        }
        if self.seen.view == ListAgreement::Missing {
            return self.purge_without_list();
        }
        self.check_dispute(hosts)?;
        let lost: Vec<&SeenMember> = self.seen.voters().filter(|voter| on_hosts(voter)).collect();
        if lost.is_empty() {
            // The host has no member any more, or a learner, so the quorum does not depend on it. This holds only if
            // the member list is agreed.
            self.check_one_cluster().or_else(|why| if self.has_agreed_list() { Ok(()) } else { Err(why) })?;
            if !self.has_agreed_list() {
                return Err(self.disputed_list());
            }
            let names = self.seen.members.iter().filter(|member| on_hosts(member)).map(SeenMember::label);
            return Ok(GrantedStep { during: now, notes: names.map(GrantNote::NotAMember).collect() });
        }
        if lost.len() == self.seen.voters().count() {
            return self.purge_all(hosts);
        }
        self.check_one_cluster()?;
        let after = VoterCount::new(self.count_staying(on_hosts), self.seen.voters().count());
        if !after.has_quorum() {
            return Err(RefusalReason::WouldLoseQuorum { after });
        }
        if !self.has_agreed_list() {
            return Err(self.disputed_list());
        }
        let still = GrantNote::StillListed(lost.iter().map(|voter| voter.label()).collect());
        Ok(GrantedStep::with(after, vec![still]))
    }

    fn disputed_list(&self) -> RefusalReason {
        let need = self.seen.count_voters(self.policy.max_lag).need;
        match self.seen.view {
            ListAgreement::Agreed { by, .. } | ListAgreement::Partial { by, .. } => {
                RefusalReason::ViewDisputed { by, need }
            }
            ListAgreement::Disputed { .. } | ListAgreement::Missing => {
                RefusalReason::ViewDisputed { by: 0, need }
            }
        }
    }

    /// Without a member list, a purge is safe only if every host reports that no member runs there.
    fn purge_without_list(&self) -> Result<GrantedStep, RefusalReason> {
        let doubtful: Vec<String> = self
            .seen
            .members
            .iter()
            .filter(|member| member.condition != MemberCondition::Down)
            .map(SeenMember::label)
            .collect();
        if !doubtful.is_empty() {
            return Err(RefusalReason::InDoubt { members: doubtful });
        }
        Ok(GrantedStep { during: VoterCount::new(0, 0), notes: vec![GrantNote::NoCluster] })
    }
}
