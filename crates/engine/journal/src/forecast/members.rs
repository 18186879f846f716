//! The planned state of clusters, for tasks that query them later in the same plan.
//!
//! In: planned changes of member lists, and planned starts and stops of members. Out: an observation, or the state of a
//! host, as it would be at that point.
//!
//! **Invariant:** only what the plan changes is changed here. Everything else is as observed.

use super::{Forecast, PlannedState};
use quorate_quorum::ClusterSpec;
use quorate_quorum::live::Liveness;
use quorate_quorum::observation::ListAgreement;
use quorate_quorum::{MemberCondition, MemberId, MemberRole, Observation, SeenMember};

/// A planned change of a member list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MemberChange {
    /// A member is added.
    Announced {
        /// Its peer URL.
        peer: String,
        /// Whether it is a learner.
        learner: bool,
    },
    /// A learner is promoted to a voter.
    Promoted {
        /// One of its peer URLs.
        peer: String,
    },
    /// A member is removed.
    Removed {
        /// Its ID.
        id: MemberId,
    },
    /// The peer URL of a member changes.
    Moved {
        /// Its ID.
        id: MemberId,
        /// Its new peer URL.
        peer: String,
    },
    /// The whole cluster is purged. Members that start afterwards belong to a new cluster.
    Purged,
}

/// Upper limit of the IDs for members that are only planned. etcd's IDs are hashes, which are practically never that
/// small.
const MAX_PLANNED_ID: u64 = 1 << 16;

/// Whether this ID is a placeholder until etcd has added the member.
pub fn is_planned(id: MemberId) -> bool {
    id.raw() < MAX_PLANNED_ID
}

impl Forecast {
    /// Records a planned change of a member list.
    pub fn record_member_change(&self, cluster: &str, change: MemberChange) {
        self.inner().members.push((cluster.to_owned(), change));
    }

    /// Whether the plan has given a cluster other data by now.
    pub fn replaces_data(&self, cluster: &str) -> bool {
        self.inner().members.contains(&(cluster.to_owned(), MemberChange::Purged))
    }

    /// Whether the plan has removed a member by now.
    pub fn removes(&self, id: MemberId) -> bool {
        self.inner().members.iter().any(|(_, change)| *change == MemberChange::Removed { id })
    }

    /// Whether the plan changes a member list.
    pub fn changes_members(&self) -> bool {
        !self.inner().members.is_empty()
    }

    /// Records that a host's member stops by itself, because it is removed from the member list.
    pub fn record_member_stop(&self, host: &str) {
        self.inner().planned.entry(host.to_owned()).or_default().member_runs = Some(false);
    }

    /// Returns the cluster as it would be at this point of the plan.
    pub fn planned_cluster(&self, spec: &ClusterSpec, mut seen: Observation) -> Observation {
        let inner = self.inner();
        let runs = |host: &str| inner.planned.get(host).and_then(|planned| planned.member_runs);
        let changes = inner.members.iter().filter(|(cluster, _)| *cluster == spec.name);
        let changes: Vec<&MemberChange> = changes.map(|(_, change)| change).collect();
        if changes.is_empty() && !spec.members.iter().any(|member| runs(&member.host).is_some()) {
            return seen;
        }
        let host_at = |peer: &str| {
            let is_there = |url: &str| quorate_quorum::endpoint::same_place(url, peer);
            spec.members.iter().find(|member| is_there(&member.peer.to_string()))
        };
        let starts_new_cluster = |members: &mut Vec<SeenMember>| {
            // the old cluster is healthy until the first of its members stops
            if !members.iter().filter_map(|member| member.host.as_deref()).any(|host| runs(host).is_some()) {
                return;
            }
            for member in members {
                let starts = member.host.as_deref().and_then(runs) == Some(true);
                member.role = if starts { MemberRole::Voter } else { MemberRole::Unlisted };
                if !starts {
                    (member.id, member.condition) = (None, MemberCondition::Down);
                }
            }
        };
        let mut is_new_cluster = seen.members.iter().all(|member| member.role == MemberRole::Unlisted);
        if is_new_cluster {
            starts_new_cluster(&mut seen.members);
        }
        for (at, change) in changes.into_iter().enumerate() {
            match change {
                MemberChange::Purged => {
                    is_new_cluster = true;
                    starts_new_cluster(&mut seen.members);
                }
                MemberChange::Removed { id } => seen.members.retain(|member| member.id != Some(*id)),
                MemberChange::Moved { id, peer } => {
                    let host = host_at(peer).map(|member| member.host.clone());
                    seen.members.retain(|member| member.host != host || member.id == Some(*id));
                    for member in seen.members.iter_mut().filter(|member| member.id == Some(*id)) {
                        (member.peer_urls, member.host) = (vec![peer.clone()], host.clone());
                    }
                }
                MemberChange::Promoted { peer } => {
                    for member in &mut seen.members {
                        if member.peer_urls.iter().any(|url| quorate_quorum::endpoint::same_place(url, peer))
                        {
                            member.role = MemberRole::Voter;
                        }
                    }
                }
                MemberChange::Announced { peer, learner } => {
                    let host = host_at(peer).map(|member| member.host.clone());
                    seen.members.retain(|member| host.is_none() || member.host != host);
                    seen.members.push(SeenMember {
                        host,
                        id: Some(MemberId::new(at as u64 + 1)),
                        name: String::new(),
                        peer_urls: vec![peer.clone()],
                        client_urls: Vec::new(),
                        role: if *learner { MemberRole::Learner } else { MemberRole::Voter },
                        condition: MemberCondition::Unstarted,
                        status: None,
                        lag: None,
                        via: None,
                        last_answer: None,
                    });
                }
            }
        }
        let mut next = MAX_PLANNED_ID / 2;
        for member in seen.members.iter_mut().filter(|member| member.role != MemberRole::Unlisted) {
            let Some(host) = member.host.clone() else { continue };
            match runs(&host) {
                Some(true) => {
                    member.condition = MemberCondition::Healthy;
                    member.via.get_or_insert_with(|| "the plan".into());
                    if let Some(known) = spec.members.iter().find(|known| known.host == host) {
                        if member.name.is_empty() {
                            member.name = known.name.clone().unwrap_or_else(|| host.clone());
                        }
                        if member.client_urls.is_empty() {
                            member.client_urls = vec![known.client.to_string()];
                        }
                        if member.peer_urls.is_empty() {
                            member.peer_urls = vec![known.peer.to_string()];
                        }
                    }
                }
                Some(false) => (member.condition, member.status) = (MemberCondition::Down, None),
                None => {}
            }
            member.id.get_or_insert_with(|| {
                next += 1;
                MemberId::new(next)
            });
        }
        update_leader(&mut seen, is_new_cluster);
        seen
    }

    /// Whether an earlier task of the plan would delete a path of a host.
    pub fn deletes(&self, host: &str, path: &str) -> bool {
        self.inner().planned.get(host).is_some_and(|planned| planned.is_removed(path))
    }

    /// Returns whether a host would have a running member or data at this point of the plan.
    pub fn planned_verdict(&self, host: &str, data: &str, now: Liveness) -> Liveness {
        let inner = self.inner();
        let Some(planned) = inner.planned.get(host) else { return now };
        let empty = planned.is_removed(&format!("{}/member", data.trim_end_matches('/')));
        match (planned.member_runs, now) {
            (Some(true), _) => Liveness::Live,
            (None, Liveness::Live | Liveness::Unknown) => now,
            (_, _) if empty => Liveness::Absent,
            (Some(false), Liveness::Live) => Liveness::Dormant,
            _ => now,
        }
    }
}

/// Makes the observation consistent: without a quorum no member is healthy, and with a quorum there is a leader.
fn update_leader(seen: &mut Observation, is_new_cluster: bool) {
    let voters = seen.voters().count();
    let up = seen.voters().filter(|voter| voter.condition == MemberCondition::Healthy).count();
    if voters == 0 || up < quorate_quorum::quorum::quorum(voters) {
        for member in seen.members.iter_mut().filter(|member| member.condition == MemberCondition::Healthy) {
            member.condition = MemberCondition::NotServing("too few members would run at that point".into());
        }
        (seen.leader, seen.leader_known_by) = (None, 0);
        return;
    }
    let leads = |member: &&SeenMember| member.condition == MemberCondition::Healthy;
    let next_leader = seen.voters().find(leads).and_then(|voter| voter.id);
    if !seen.voters().filter(leads).any(|voter| voter.id == seen.leader) {
        seen.leader = next_leader;
    }
    seen.leader_known_by = up;
    if is_new_cluster {
        seen.view = ListAgreement::Agreed { by: up, of: voters };
    }
}

impl PlannedState {
    /// Records a planned start or stop of the host's member.
    pub(super) fn record_member_state(&mut self, state: &str) {
        match state {
            "started" | "restarted" => self.member_runs = Some(true),
            "stopped" | "absent" => self.member_runs = Some(false),
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_quorum::SpecMember;
    use quorate_value::dict;
    use std::collections::BTreeMap;

    fn spec() -> ClusterSpec {
        let member = |host: &&str| SpecMember {
            host: (*host).to_owned(),
            name: Some(format!("etcd-{host}")),
            client: format!("https://{host}:2379").parse().unwrap(),
            peer: format!("https://{host}:2380").parse().unwrap(),
        };
        ClusterSpec { name: "etcd".into(), members: ["a", "b", "c", "d"].iter().map(member).collect() }
    }

    /// `a` is the leader, `b` and `c` are followers, and `d` is not a member yet.
    fn seen() -> Observation {
        let member = |host: &str, id: Option<u64>| SeenMember {
            host: Some(host.into()),
            id: id.map(|id| MemberId::new(MAX_PLANNED_ID + id)),
            name: id.map_or_default(|_| format!("etcd-{host}")),
            peer_urls: id.map(|_| format!("https://{host}:2380")).into_iter().collect(),
            client_urls: Vec::new(),
            role: if id.is_some() { MemberRole::Voter } else { MemberRole::Unlisted },
            condition: if id.is_some() { MemberCondition::Healthy } else { MemberCondition::Down },
            status: None,
            lag: None,
            via: None,
            last_answer: None,
        };
        Observation {
            cluster: "etcd".into(),
            taken: std::time::Instant::now(),
            cluster_ids: Vec::new(),
            view: ListAgreement::Agreed { by: 3, of: 3 },
            members: vec![
                member("a", Some(1)),
                member("b", Some(2)),
                member("c", Some(3)),
                member("d", None),
            ],
            leader: Some(MemberId::new(MAX_PLANNED_ID + 1)),
            leader_known_by: 3,
            is_denied: false,
            raft_term: 2,
            alarms: BTreeMap::new(),
            cuts: Vec::new(),
            unknown_links: Vec::new(),
        }
    }

    fn service(forecast: &Forecast, host: &str, state: &str) {
        let mut inner = forecast.inner();
        let planned = inner.planned.entry(host.into()).or_default();
        planned.record_change(
            "quorate.etcd.etcd_service",
            &dict! {"state" => state},
            &super::super::PlannedContent::Unknown,
        );
    }

    fn shown(forecast: &Forecast) -> String {
        let seen = forecast.planned_cluster(&spec(), seen());
        let listed = seen.members.iter().filter(|member| member.role != MemberRole::Unlisted);
        let one = |member: &SeenMember| {
            let role = if member.role == MemberRole::Learner { "learner" } else { "voter" };
            let leads = if member.id == seen.leader { " leads" } else { "" };
            let up = if member.condition == MemberCondition::Healthy { "up" } else { "down" };
            format!("{} {role} {up}{leads}", member.label())
        };
        listed.map(one).collect::<Vec<_>>().join(", ")
    }

    #[test]
    fn later_tasks_see_the_members_that_earlier_ones_would_leave() {
        let forecast = Forecast::default();
        assert_eq!(shown(&forecast), "a voter up leads, b voter up, c voter up");
        forecast.record_member_change("other", MemberChange::Purged);
        let peer = || "https://d:2380".to_owned();
        forecast.record_member_change("etcd", MemberChange::Announced { peer: peer(), learner: true });
        assert_eq!(shown(&forecast), "a voter up leads, b voter up, c voter up, d learner down");
        service(&forecast, "d", "started");
        forecast.record_member_change("etcd", MemberChange::Promoted { peer: peer() });
        forecast
            .record_member_change("etcd", MemberChange::Removed { id: MemberId::new(MAX_PLANNED_ID + 1) });
        assert_eq!(shown(&forecast), "b voter up leads, c voter up, d voter up");
        let seen = forecast.planned_cluster(&spec(), seen());
        let new: Vec<bool> = seen.members.iter().filter_map(|member| member.id).map(is_planned).collect();
        assert_eq!(new, [false, false, true]);
    }

    #[test]
    fn cluster_that_is_purged_has_the_members_that_start_again() {
        let forecast = Forecast::default();
        forecast.record_member_change("etcd", MemberChange::Purged);
        assert_eq!(shown(&forecast), "a voter up leads, b voter up, c voter up");
        for host in ["a", "b", "c"] {
            service(&forecast, host, "stopped");
        }
        assert_eq!(shown(&forecast), "");
        service(&forecast, "b", "started");
        assert_eq!(shown(&forecast), "b voter up leads");
    }

    #[test]
    fn forecast_is_one_for_each_cluster_and_lets_no_removed_member_lead() {
        let (forecast, id) = (Forecast::default(), quorate_quorum::ClusterId::new(7));
        let restart = |cluster: &str, host: &str| {
            let seen = Observation { cluster: cluster.into(), cluster_ids: vec![id], ..seen() };
            let step =
                super::super::MemberDowntime { title: "task".into(), host: host.into(), comes_back: true };
            forecast.record_absence(&ClusterSpec { name: cluster.into(), ..spec() }, &seen, 1000, step);
        };
        restart(&id.to_string(), "c");
        forecast.record_member_change(
            "etcd",
            MemberChange::Announced { peer: "https://d:2380".into(), learner: false },
        );
        service(&forecast, "d", "started");
        forecast
            .record_member_change("etcd", MemberChange::Removed { id: MemberId::new(MAX_PLANNED_ID + 1) });
        restart("etcd", "b");

        let lines: Vec<String> = forecast.clusters().iter().flat_map(super::super::quorum).collect();
        assert_eq!(
            lines,
            [
                "quorum of cluster \"etcd\" (3 voters, 2 needed)",
                "  now: 3 of 3 healthy, 1 more may fail; a leads",
                "  c restarts (task): 2 of 3 healthy, none may fail; a leads",
                "  without a, with d: 3 of 3 healthy, 1 more may fail; c leads",
                "  b restarts (task): 2 of 3 healthy, none may fail; c leads",
                "  lowest: 2 of 3 while c is down, none may fail",
            ]
        );
    }

    #[test]
    fn without_a_quorum_no_member_serves() {
        let forecast = Forecast::default();
        service(&forecast, "a", "stopped");
        assert_eq!(shown(&forecast), "a voter down, b voter up leads, c voter up");
        service(&forecast, "b", "stopped");
        assert_eq!(shown(&forecast), "a voter down, b voter down, c voter down");
    }

    #[test]
    fn planned_host_state_follows_the_plan() {
        let forecast = Forecast::default();
        let held = |now| forecast.planned_verdict("a", "/data/etcd", now);
        assert_eq!(held(Liveness::Live), Liveness::Live);
        service(&forecast, "a", "stopped");
        assert_eq!(held(Liveness::Live), Liveness::Dormant);
        let aside = dict! {"removes" => "/data/etcd/member"};
        forecast.inner().planned.entry("a".into()).or_default().record_change(
            "command",
            &aside,
            &super::super::PlannedContent::Unknown,
        );
        assert_eq!(held(Liveness::Live), Liveness::Absent);
        service(&forecast, "a", "started");
        assert_eq!(held(Liveness::Dormant), Liveness::Live);
    }
}
