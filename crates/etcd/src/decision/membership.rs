//! Steps that add, remove or replace members.

use super::{
    Advice, Data, Denial, DenialReason, LogEnd, OperationStep, Rule, Situation, Steps, WantedOperation,
    holds, suffices,
};
use crate::id::{ClusterId, MemberId};
use crate::live::Liveness;
use crate::observation::{MemberRole, SeenMember};

impl Situation<'_> {
    /// Creates a cluster. First, the data of clusters that may be replaced is moved aside.
    pub(super) fn create(&self, replaces: &[ClusterId]) -> Steps {
        let hosts = self.all_hosts();
        let unknown: Vec<String> =
            hosts.iter().filter(|host| self.verdict(host) == Liveness::Unknown).cloned().collect();
        if !unknown.is_empty() {
            return Err(Self::in_doubt(unknown));
        }
        for host in &hosts {
            self.check_ready(host)?;
        }
        let cluster_of = |host: &str| self.facts(host).and_then(|facts| facts.log).map(|log| log.cluster);
        let old = |host: &&String| cluster_of(host).is_some_and(|id| replaces.contains(&id));
        // no member of an old cluster may run beside the new one: all stop before any data is moved
        let mut steps: Vec<OperationStep> = hosts
            .iter()
            .filter(old)
            .filter(|host| self.runs(host))
            .cloned()
            .map(OperationStep::Stop)
            .collect();
        let remnant = |host: &&String| old(host) || self.verdict(host) == Liveness::Remnant;
        steps.extend(hosts.iter().filter(remnant).cloned().map(OperationStep::MoveAside));
        let mut existing: Vec<ClusterId> =
            hosts.iter().filter(|host| !old(host)).filter_map(|host| cluster_of(host)).collect();
        existing.sort_unstable();
        existing.dedup();
        let is_empty = |host: &&String| cluster_of(host).is_none() || old(host);
        let empty: Vec<String> =
            hosts.iter().filter(is_empty).filter(|host| !self.stays_learner(host)).cloned().collect();
        if existing.len() > 1 {
            return Err(Denial::new(DenialReason::TwoClusters(existing.clone()), [Advice::Choose(existing)]));
        }
        if !existing.is_empty() && !self.is_being_created() {
            // the voters have created the cluster; learners are added like any other member
            if steps.is_empty()
                && empty.is_empty()
                && self.has_quorum()
                && self.unhealthy_voters(&[]).is_empty()
            {
                return self.bring_up(&hosts);
            }
            let bring = Advice::First(WantedOperation::BringUp { hosts });
            return Err(Denial::new(DenialReason::Exists(existing), [bring]));
        }
        let rests = |host: &&String| cluster_of(host).is_some() && !old(host) && !self.runs(host);
        steps.extend(hosts.iter().filter(rests).cloned().map(OperationStep::Start));
        if !empty.is_empty() {
            steps.push(OperationStep::Found(empty));
        }
        Ok(steps)
    }

    /// Whether the existing data comes from a creation that was interrupted: no log has more than the first entries, or
    /// some members of the list have never run.
    fn is_being_created(&self) -> bool {
        let hosts = self.all_hosts();
        if self.has_quorum() {
            let missing = |member: &&SeenMember| !Self::has_served(member);
            return self.seen.voters().any(|member| missing(&member));
        }
        let count = hosts.len() as u64;
        let fresh = |log: LogEnd| log.term <= 1 && log.index <= count;
        let facts = hosts.iter().filter_map(|host| self.facts(host));
        facts.filter_map(|facts| Some((facts.log?, facts.copy))).all(|(log, copy)| fresh(log) && !copy)
    }

    pub(super) fn bring_up(&self, hosts: &[String]) -> Steps {
        self.check_one_cluster()?;
        // a running member whose ID has voted, but which has no record of its votes, must not vote again
        let blank = |host: &&String| {
            self.runs(host) && self.data(host) == Data::None && self.entry(host).is_none_or(Self::has_served)
        };
        let stops: Vec<OperationStep> =
            hosts.iter().filter(blank).cloned().map(OperationStep::Stop).collect();
        if !stops.is_empty() && holds(Rule::Memory) {
            return Ok(stops);
        }
        if !self.has_quorum() {
            return self.start_members(hosts);
        }
        let (mut starts, mut removals, mut arrivals) = (Vec::new(), Vec::new(), Vec::new());
        // learners last: etcd allows one at a time, and a new voter starts as a learner
        let mut hosts = hosts.to_vec();
        hosts.sort_by_key(|host| self.stays_learner(host));
        for host in &hosts {
            let entry = self.entry(host);
            if entry.is_some_and(|entry| {
                Self::is_healthy(entry) && (entry.role == MemberRole::Voter || self.stays_learner(host))
            }) {
                continue;
            }
            let data = self.data(host);
            match (entry, data) {
                (_, Data::Unknown) => return Err(Self::in_doubt(vec![host.clone()])),
                (_, Data::Foreign(id)) => return Err(Self::foreign_data(host, id)),
                (Some(entry), Data::Own) => {
                    self.check_ready(host)?;
                    if !self.runs(host) {
                        starts.push(OperationStep::Start(host.clone()));
                    }
                    if entry.role == MemberRole::Learner && !self.stays_learner(host) {
                        arrivals.push(host.clone());
                    }
                }
                (Some(entry), Data::None | Data::Removed) => {
                    if Self::has_served(entry) {
                        removals.extend(entry.id);
                    }
                    arrivals.push(host.clone());
                }
                (None, _) => arrivals.push(host.clone()),
            }
        }
        if !arrivals.is_empty() && (holds(Rule::LastStep) || removals.is_empty()) {
            self.check_additions(&hosts, &arrivals, &removals, &starts)?;
        }
        let mut steps = starts;
        steps.extend(removals.iter().copied().map(OperationStep::RemoveMember));
        for host in &arrivals {
            steps.extend(self.steps_to_add(host, &removals));
        }
        Ok(steps)
    }

    fn foreign_data(host: &str, id: ClusterId) -> Denial {
        Denial::new(DenialReason::ForeignData(host.to_owned(), id), [Advice::Choose(vec![id])])
    }

    /// The remaining steps to add the host's member.
    fn steps_to_add(&self, host: &str, removals: &[MemberId]) -> Vec<OperationStep> {
        let host = host.to_owned();
        let entry = self.entry(&host).filter(|entry| !entry.id.is_some_and(|id| removals.contains(&id)));
        let mut steps = Vec::new();
        if !entry.is_some_and(|_| self.data(&host) == Data::Own) {
            if self.runs(&host) {
                steps.push(OperationStep::Stop(host.clone()));
            }
            if self.verdict(&host) != Liveness::Absent {
                steps.push(OperationStep::MoveAside(host.clone()));
            }
            if entry.is_none() {
                steps.push(OperationStep::AddLearner(host.clone()));
            }
            steps.push(OperationStep::Join(host.clone()));
        }
        if !self.stays_learner(&host) && entry.is_none_or(|entry| entry.role == MemberRole::Learner) {
            steps.push(OperationStep::Promote(host));
        }
        steps
    }

    /// Checks that etcd will accept all new members after the given ones have been removed.
    fn check_additions(
        &self,
        asked: &[String],
        arrivals: &[String],
        removals: &[MemberId],
        starts: &[OperationStep],
    ) -> Result<(), Denial> {
        let leaves = |member: &SeenMember| member.id.is_some_and(|id| removals.contains(&id));
        // the new members need connections to the remaining ones, and the other way round
        let stay = self.seen.voters().filter(|voter| !leaves(voter)).filter_map(|voter| voter.host.as_ref());
        for host in arrivals.iter().chain(stay) {
            self.check_ready(host)?;
        }
        self.check_alarms()?;
        let is_asked = |member: &SeenMember| member.host.as_ref().is_some_and(|host| asked.contains(host));
        let starting = |member: &SeenMember| {
            member.host.as_ref().is_some_and(|host| starts.contains(&OperationStep::Start(host.clone())))
        };
        let pending = |member: &&SeenMember| {
            let announced = member.role == MemberRole::Voter && !Self::has_served(member);
            let learner =
                member.role == MemberRole::Learner && (!is_asked(member) || self.is_settled_learner(member));
            !leaves(member) && (learner || (announced && !is_asked(member)))
        };
        let announces = arrivals.iter().any(|host| {
            self.entry(host).is_none_or(|entry| entry.id.is_some_and(|id| removals.contains(&id)))
        });
        if !announces {
            return Ok(());
        }
        if let Some(member) = self.seen.members.iter().find(|member| pending(member)) {
            let label = member.label();
            let hosts = vec![label.clone()];
            let finishes = member.host.as_ref().is_some_and(|host| !self.stays_learner(host));
            let first =
                if finishes { WantedOperation::BringUp { hosts } } else { WantedOperation::Remove { hosts } };
            return Err(Denial::new(DenialReason::Pending(label), [Advice::First(first)]));
        }
        let broken: Vec<String> = self
            .seen
            .voters()
            .filter(|voter| {
                !Self::is_healthy(voter) && !leaves(voter) && !starting(voter) && !is_asked(voter)
            })
            .map(SeenMember::label)
            .collect();
        if broken.is_empty() {
            return Ok(());
        }
        // start all of them together: each alone would be refused because of the others
        let mut denial = self.repair_first(broken);
        for advice in &mut denial.advice {
            if let Advice::First(WantedOperation::BringUp { hosts }) = advice {
                hosts.extend(
                    arrivals.iter().filter(|host| !hosts.contains(host)).cloned().collect::<Vec<_>>(),
                );
            }
        }
        Err(denial)
    }

    /// Whether a learner is to remain one. Then no other member can be added, since etcd allows one learner at a time.
    fn is_settled_learner(&self, member: &SeenMember) -> bool {
        member.host.as_ref().is_none_or(|host| self.stays_learner(host))
    }

    pub(super) fn replace(&self, host: &str) -> Steps {
        let hosts = [host.to_owned()];
        self.check_one_cluster()?;
        let Some(entry) = self.entry(host).filter(|_| self.has_quorum()) else {
            return self.bring_up(&hosts);
        };
        let replaced = self.facts(host).and_then(|facts| facts.joined);
        if !Self::has_served(entry) || (entry.id.is_some() && entry.id == replaced) {
            return self.bring_up(&hosts);
        }
        match self.data(host) {
            Data::Unknown => return Err(Self::in_doubt(hosts.to_vec())),
            Data::Foreign(id) => return Err(Self::foreign_data(host, id)),
            Data::Own | Data::Removed | Data::None => {}
        }
        let id = entry.id.into_iter().collect::<Vec<_>>();
        if entry.role == MemberRole::Voter && self.voters() == 1 {
            let why = Denial::new(DenialReason::LastVoter, []);
            return Err(why);
        }
        if holds(Rule::LastStep) {
            self.check_additions(&hosts, &hosts, &id, &[])?;
        }
        self.check_quorum_without(&id)?;
        let mut steps: Vec<OperationStep> = id.iter().copied().map(OperationStep::RemoveMember).collect();
        steps.extend(self.steps_to_add(host, &id));
        Ok(steps)
    }

    /// Checks that the cluster keeps a quorum after each removal, in this order.
    fn check_quorum_without(&self, leaving: &[MemberId]) -> Result<(), Denial> {
        for count in 1..=leaving.len() {
            let stays = |voter: &&SeenMember| !voter.id.is_some_and(|id| leaving[..count].contains(&id));
            let rest: Vec<&SeenMember> = self.seen.voters().filter(stays).collect();
            let healthy = rest.iter().filter(|voter| Self::is_healthy(voter)).count();
            if !suffices(healthy, rest.len()) {
                let broken = self.unhealthy_voters(leaving);
                return Err(if broken.is_empty() {
                    Denial::new(DenialReason::WouldLoseQuorum, [])
                } else {
                    self.repair_first(broken)
                });
            }
        }
        Ok(())
    }

    pub(super) fn remove(&self, hosts: &[String]) -> Steps {
        self.check_one_cluster()?;
        let is_meant = |member: &&SeenMember| hosts.contains(&member.label());
        let listed: Vec<&SeenMember> =
            self.seen.members.iter().filter(|it| it.role != MemberRole::Unlisted).filter(is_meant).collect();
        if !self.has_quorum() {
            return Err(self.without_quorum());
        }
        let mut steps = Vec::new();
        if !listed.is_empty() {
            let voters = listed.iter().filter(|member| member.role == MemberRole::Voter).count();
            if voters > 0 && voters == self.voters() {
                return Err(Denial::new(DenialReason::LastVoter, [self.purge_all(hosts)]));
            }
            let mut leaving = listed.clone();
            // unhealthy members first, the leader last
            leaving.sort_by_key(|member| (Self::is_healthy(member), member.id == self.seen.leader));
            let ids: Vec<MemberId> = leaving.iter().filter_map(|member| member.id).collect();
            self.check_quorum_without(&ids)?;
            // a healthy voter is not removed while another one is not healthy
            let alive =
                leaving.iter().any(|member| member.role == MemberRole::Voter && Self::is_healthy(member));
            let broken = self.unhealthy_voters(&ids);
            if alive && !broken.is_empty() && holds(Rule::OneAtATime) {
                return Err(self.repair_first(broken));
            }
            steps.extend(ids.into_iter().map(OperationStep::RemoveMember));
        }
        steps.extend(self.stop_and_move_aside(hosts));
        Ok(steps)
    }

    /// Advice to purge these and all other members, because nothing remains of a cluster without voters.
    fn purge_all(&self, hosts: &[String]) -> Advice {
        let mut hosts = hosts.to_vec();
        let listed = self.seen.members.iter().filter(|member| member.role != MemberRole::Unlisted);
        hosts.extend(listed.map(SeenMember::label));
        hosts.sort_unstable();
        hosts.dedup();
        Advice::First(WantedOperation::Purge { hosts })
    }

    /// Stops running members and moves data aside, on each host that reported its state.
    fn stop_and_move_aside(&self, hosts: &[String]) -> Vec<OperationStep> {
        let runs = hosts.iter().filter(|host| self.runs(host)).cloned().map(OperationStep::Stop);
        let has_data = |host: &&String| !matches!(self.verdict(host), Liveness::Absent | Liveness::Unknown);
        runs.chain(hosts.iter().filter(has_data).cloned().map(OperationStep::MoveAside)).collect()
    }

    pub(super) fn purge(&self, hosts: &[String]) -> Steps {
        let listed = self.seen.members.iter().filter(|member| member.role != MemberRole::Unlisted);
        let left: Vec<String> =
            listed.map(SeenMember::label).filter(|member| !hosts.contains(member)).collect();
        let all = self.all_hosts().iter().all(|host| hosts.contains(host));
        if all || (self.has_quorum() && left.is_empty()) {
            if !left.is_empty() {
                let first = WantedOperation::Remove { hosts: left.clone() };
                return Err(Denial::new(DenialReason::Stays(left), [Advice::First(first)]));
            }
            let unknown: Vec<String> =
                hosts.iter().filter(|host| self.verdict(host) == Liveness::Unknown).cloned().collect();
            if !unknown.is_empty() {
                return Err(Self::in_doubt(unknown));
            }
            return Ok(self.stop_and_move_aside(hosts));
        }
        // first remove them from the member list: a listed member without data can never start again
        self.remove(hosts)
    }
}
