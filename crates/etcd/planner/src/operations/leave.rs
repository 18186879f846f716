//! Removing members.

use super::Planned;
use crate::facts::Member;
use crate::id::MemberId;
use crate::state::{Data, State};
use crate::{Reason, Removal, Step};

impl State<'_> {
    pub(super) fn remove(&mut self, hosts: &[String]) -> Planned {
        self.check_quorum()?;
        let is_named = |it: &&Member| it.host.as_ref().is_some_and(|host| hosts.contains(host));
        let leaving: Vec<Member> = self.members.iter().filter(is_named).cloned().collect();
        let staying = self.voters().filter(|it| !is_named(it)).count();
        if staying == 0 {
            return Err(Reason::LastVoter);
        }
        if !leaving.is_empty() && !self.corrupt {
            self.push_once(Step::Snapshot);
        }
        self.push_once(Step::UpdateClients(hosts.to_vec()));
        let shrinks = staying < 3 && leaving.iter().any(|it| !it.learner && it.is_healthy());
        self.remove_members(leaving, |_| Removal::Requested)?;
        if shrinks && !self.inventory.allow_shrink {
            return Err(Reason::Shrinks { voters: staying });
        }
        for host in self.named(hosts) {
            let is_used = host.has_process()
                || host.data != Data::Missing
                || host.facts.is_some_and(|it| it.configured);
            let kept = match &host.data {
                Data::Unknown => {
                    "it does not answer. When it is back, its etcd stops by itself; run the same command then"
                }
                Data::Foreign => "its data belongs to another cluster",
                Data::CopyOf(other)
                    if host.has_process() || self.host(other).is_none_or(|it| it.facts.is_none()) =>
                {
                    return Err(self.data_problem(&host));
                }
                // a hold would keep the pod after its owner has lowered the replicas
                _ if host.runtime().starts_unasked() => continue,
                _ if is_used => {
                    self.push_once(Step::Purge(host.name()));
                    continue;
                }
                _ => continue,
            };
            self.notes.push(format!("WARNING: {} is not purged: {kept}", host.name()));
        }
        if self.any_runtime(crate::Runtime::starts_unasked) {
            self.notes.push(format!(
                "Kubernetes keeps starting {}: lower the replicas of the StatefulSet, or add the member again with sync",
                hosts.join(", ")
            ));
        }

        let had_learner = self.named(hosts).iter().any(|host| host.wanted.learner);
        if had_learner && self.facts.cluster.no_space && self.voters_have_room() {
            self.push_once(Step::ClearNoSpace);
        }
        Ok(())
    }

    /// Removes members: those that are not healthy first, the leader last.
    pub(super) fn remove_members(
        &mut self,
        mut leaving: Vec<Member>,
        why: impl Fn(&Member) -> Removal,
    ) -> Planned {
        leaving.sort_by_key(|it| (it.is_healthy(), Some(it.id) == self.facts.cluster.leader));
        leaving.iter().try_for_each(|member| self.remove_member(member, why(member)))
    }

    /// Removes a member, if the others keep a quorum. A healthy voter stays while another one is not healthy.
    pub(super) fn remove_member(&mut self, member: &Member, why: Removal) -> Planned {
        self.check_visible()?;
        if !member.learner {
            let voters = self.voters().count() - 1;
            let after = self.count_without(member.id, voters);
            if voters == 0 {
                return Err(Reason::LastVoter);
            }
            if !after.has_quorum() {
                return Err(self.would_lose_quorum(member, after, false));
            }
            // the controller finds the cluster only through the inventory
            let staying: Vec<&Member> = self.voters().filter(|it| it.id != member.id).collect();
            if staying.iter().all(|it| it.host.is_none()) {
                return Err(Reason::NotInInventory(staying[0].label()));
            }
            if self.members.iter().any(|it| it.id == member.id && it.is_healthy()) {
                self.check_others_healthy()?;
                let differing = self.facts.cluster.differing.as_deref().unwrap_or_default();
                if self.corrupt && !differing.contains(&member.id) {
                    return Err(Reason::Corrupt(self.differing()));
                }
                self.check_links(Some(member))?;
            }
        }
        self.push(Step::RemoveMember { id: member.id, label: member.label(), why });
        Ok(())
    }

    pub(super) fn would_lose_quorum(
        &self,
        member: &Member,
        after: crate::quorum::VoterCount,
        restart: bool,
    ) -> Reason {
        if let Err(unknown @ Reason::LinksUnknown(_)) = self.check_links(Some(member)) {
            return unknown;
        }

        let broken = self.broken_voters().into_iter().filter(|it| *it != member.label()).collect();
        let cuts = self.labels_of(&self.facts.cluster.cuts);
        Reason::WouldLoseQuorum { member: member.label(), restart, after, broken, cuts }
    }

    /// Checks that the next leader will reach everybody, except for a member that leaves.
    pub(crate) fn check_links(&self, leaving: Option<&Member>) -> Planned {
        let stays = |(one, other): &(String, String)| {
            leaving.is_none_or(|member| ![one, other].contains(&&member.label()))
        };
        let cuts = self.labels_of(&self.facts.cluster.cuts);
        if cuts.iter().any(stays) {
            return Err(Reason::Cut(cuts));
        }

        let unknown = self.labels_of(&self.facts.cluster.unknown_links);
        if unknown.iter().any(stays) { Err(Reason::LinksUnknown(unknown)) } else { Ok(()) }
    }

    fn labels_of(&self, links: &[(MemberId, MemberId)]) -> Vec<(String, String)> {
        let label = |id| self.members.iter().find(|it| it.id == id).map(Member::label);
        let pairs = links.iter().filter_map(|(one, other)| label(*one).zip(label(*other)));
        let mut pairs: Vec<_> =
            pairs.map(|(one, other)| if one < other { (one, other) } else { (other, one) }).collect();
        pairs.sort();
        pairs
    }
}
