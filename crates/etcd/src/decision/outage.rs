//! Steps for a cluster without a quorum: start its members, or create a new cluster from the newest data that is left.

use super::{
    Advice, Data, Denial, DenialReason, LogEnd, OperationStep, Rule, Situation, Steps, WantedOperation,
    holds, suffices,
};
use crate::live::Liveness;
use crate::observation::{MemberRole, SeenMember};

impl Situation<'_> {
    /// Starts those of the given hosts that have their data. A member with a record of its votes may vote again.
    pub(super) fn start_members(&self, hosts: &[String]) -> Steps {
        // Fewer members than a quorum cannot serve clients. And if a member does not answer, the data could belong to
        // another cluster, which would then run beside this one.
        let with_data = self
            .all_hosts()
            .iter()
            .filter(|host| self.data(host) == Data::Own && self.is_voter(host))
            .count();
        if !suffices(with_data, self.voters()) && holds(Rule::Identity) {
            return Err(self.without_quorum());
        }
        let mut starts = Vec::new();
        for host in hosts.iter().filter(|host| self.data(host) == Data::Own && !self.runs(host)) {
            if self.check_ready(host).is_ok() {
                starts.push(OperationStep::Start(host.clone()));
            }
        }
        if starts.is_empty() { Err(self.without_quorum()) } else { Ok(starts) }
    }

    fn is_voter(&self, host: &str) -> bool {
        match self.entry(host) {
            Some(entry) => entry.role == MemberRole::Voter,
            None => !self.stays_learner(host),
        }
    }

    /// The reason and the advice for a cluster without a visible quorum.
    pub(super) fn without_quorum(&self) -> Denial {
        let all = self.all_hosts();
        if self.seen.commits() {
            // there is a quorum, but too few of its members can be seen from here
            let unseen = |host: &String| self.verdict(host) == Liveness::Unknown;
            let unseen: Vec<String> = self.seen.voters().map(SeenMember::label).filter(unseen).collect();
            if !unseen.is_empty() {
                return Self::in_doubt(unseen);
            }
        }
        let with_data: Vec<String> =
            all.iter().filter(|host| self.data(host) == Data::Own && self.is_voter(host)).cloned().collect();
        let unreachable: Vec<String> =
            all.iter().filter(|host| self.verdict(host) == Liveness::Unknown).cloned().collect();
        if suffices(with_data.len(), self.voters()) {
            if let Some(Err(denial)) =
                with_data.iter().map(|host| self.check_ready(host)).find(Result::is_err)
            {
                return denial;
            }
            let rest: Vec<String> = with_data.iter().filter(|host| !self.runs(host)).cloned().collect();
            if !rest.is_empty() {
                return Denial::new(
                    DenialReason::NoQuorum,
                    [Advice::First(WantedOperation::BringUp { hosts: rest })],
                );
            }
            // all of them run, so the fault is between them, where the controller cannot see it
            let advice: Vec<Advice> = with_data.into_iter().map(Advice::Repair).collect();
            return Denial::new(DenialReason::NoQuorum, advice);
        }
        // the missing data may be on a disk that is not mounted, or on a host that is off
        if let Some(Err(denial)) = all.iter().map(|host| self.check_ready(host)).find(Result::is_err) {
            return denial;
        }
        if !unreachable.is_empty() {
            return Self::in_doubt(unreachable);
        }
        if !all.iter().any(|host| self.data(host) == Data::Own) {
            return Denial::new(DenialReason::NothingLeft, [Advice::Restore]);
        }
        let recover = WantedOperation::Recover { fenced: Vec::new(), survivor: None };
        Denial::new(DenialReason::Disaster, [Advice::First(recover)])
    }

    pub(super) fn recover(&self, fenced: &[String], confirmed: Option<&str>) -> Steps {
        self.check_one_cluster()?;
        let hosts: Vec<String> = self.all_hosts().into_iter().filter(|host| !fenced.contains(host)).collect();
        if self.has_quorum() {
            return self.bring_up(&hosts);
        }
        let has_data = |host: &&String| self.data(host) == Data::Own;
        let voters: Vec<String> =
            hosts.iter().filter(has_data).filter(|host| self.is_voter(host)).cloned().collect();
        // a majority of all voters in the list, including those whose data was moved aside a moment ago
        if suffices(voters.len(), self.voters()) && confirmed.is_none() {
            let bring = Advice::First(WantedOperation::BringUp { hosts: voters.clone() });
            return Err(Denial::new(DenialReason::OnlyDown(voters), [bring]));
        }
        for host in &hosts {
            self.check_ready(host)?;
        }
        let unreachable: Vec<String> =
            hosts.iter().filter(|host| self.verdict(host) == Liveness::Unknown).cloned().collect();
        if !unreachable.is_empty() {
            return Err(Self::in_doubt(unreachable));
        }
        // a learner may have entries that no remaining voter has
        let candidates = hosts.iter().filter(has_data).cloned();
        let end = |host: &String| self.log(host).map(|log| rank(&log));
        let weight = |host: &String| {
            let first = !holds(Rule::LearnersToo) && self.is_voter(host);
            (first, end(host), self.is_voter(host))
        };
        let Some(best) = candidates.max_by_key(weight) else {
            return Err(Denial::new(DenialReason::NothingLeft, [Advice::Restore]));
        };
        // etcd cannot create a cluster from the data of a removed member, but that data may be the only copy of an
        // entry
        let removed = hosts.iter().filter(|host| self.data(host) == Data::Removed);
        if let Some(ahead) = removed.max_by_key(|host| end(host)).filter(|host| end(host) > end(&best)) {
            return Err(Denial::new(DenialReason::RemovedAhead(ahead.clone()), [Advice::Restore]));
        }
        if confirmed != Some(best.as_str()) {
            let request = WantedOperation::Recover { fenced: fenced.to_vec(), survivor: Some(best.clone()) };
            return Err(Denial::new(DenialReason::Confirm(best), [Advice::First(request)]));
        }
        // No member of the old cluster may run beside the new one. The survivor stops last, because it knows which
        // members were removed.
        let others = || hosts.iter().filter(|host| **host != best);
        let mut steps: Vec<OperationStep> =
            others().filter(|host| self.runs(host)).cloned().map(OperationStep::Stop).collect();
        let has_data = |host: &&String| self.verdict(host) != Liveness::Absent;
        steps.extend(others().filter(has_data).cloned().map(OperationStep::MoveAside));
        if self.runs(&best) {
            steps.push(OperationStep::Stop(best.clone()));
        }
        steps.push(OperationStep::ForceNew(best));
        Ok(steps)
    }
}

/// The order of logs in which raft elects a leader: by the term of the last entry, then by its index.
pub(super) const fn rank(log: &LogEnd) -> (u64, u64) {
    (log.term, log.index)
}
