//! What a whole plan does to a cluster: its members, their restarts, and whether clients lose the quorum.
//!
//! In: an observation from before the run, and the planned changes. Out: [`ClusterEffects`], for the summary of a plan.

use super::{Forecast, MemberChange, PlannedCall, controls_member};
use quorate_quorum::ClusterSpec;
use quorate_quorum::{MemberRole, Observation, SeenMember};
use quorate_value::str_of;
use serde::Serialize;
use std::collections::HashSet;

/// A planned change of a member's process.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Turn {
    Stop,
    Start,
    Restart,
}

impl Turn {
    /// The stop or start that a call makes. The guard records restarts, also those by commands.
    pub(super) fn of(call: &PlannedCall) -> Option<Self> {
        let state = call.args.get("state").map(str_of).filter(|_| call.changes)?;
        match state.as_str() {
            _ if !controls_member(&call.module, &call.args) => None,
            "started" => Some(Turn::Start),
            "stopped" | "absent" => Some(Turn::Stop),
            _ => None,
        }
    }
}

/// The effects of a plan on one cluster. Members are named by their hosts.
#[derive(Debug, Default, PartialEq, Eq, Serialize)]
pub struct ClusterEffects {
    /// The members now; empty if none answers.
    pub members: Vec<String>,
    /// The members after the run.
    pub members_after: Vec<String>,
    /// Hosts that keep their place in the cluster, but get a new member.
    pub replaced: Vec<String>,
    /// Running members that stop and start again, in this order.
    pub restarts: Vec<String>,
    /// Members that are stopped after the run, although they run now.
    pub stops: Vec<String>,
    /// Whether the cluster has a quorum now.
    pub quorum: bool,
    /// Whether the run takes the quorum away, at least for a moment.
    pub outage: bool,
    /// Whether the data of all members is moved aside.
    pub purged: bool,
}

impl Forecast {
    /// The effects of the plan on a cluster that is in the state `now`.
    pub fn effects(&self, spec: &ClusterSpec, now: &Observation, max_lag: u64) -> ClusterEffects {
        let after = self.planned_cluster(spec, now.clone());
        let listed = |seen: &Observation| -> Vec<SeenMember> {
            seen.members.iter().filter(|member| member.role != MemberRole::Unlisted).cloned().collect()
        };
        let labels = |members: &[SeenMember]| {
            let mut labels: Vec<String> = members.iter().map(SeenMember::label).collect();
            labels.sort();
            labels
        };
        let (before, after) = (listed(now), listed(&after));
        let (stay, new): (Vec<SeenMember>, Vec<SeenMember>) =
            after.iter().cloned().partition(|member| before.iter().any(|old| old.id == member.id));
        let inner = self.inner();
        let mut effects = ClusterEffects {
            members: labels(&before),
            members_after: labels(&after),
            replaced: labels(&new),
            quorum: now.commits(),
            purged: inner.members.contains(&(spec.name.clone(), MemberChange::Purged)),
            ..ClusterEffects::default()
        };
        effects.replaced.retain(|host| effects.members.contains(host));
        // a member that leaves is stopped only after its removal, when the quorum no longer counts it
        let running = before.iter().filter(|member| member.status.is_some());
        let running: HashSet<String> = running
            .filter(|member| stay.iter().any(|it| it.id == member.id))
            .map(SeenMember::label)
            .collect();
        let healthy: HashSet<String> =
            now.voters().filter(|it| it.serves(max_lag)).map(SeenMember::label).collect();
        effects.follow(&inner.turns, &running, &healthy, now.count_voters(max_lag).need);
        effects.outage = effects.quorum && (effects.outage || effects.purged);
        effects
    }
}

impl ClusterEffects {
    /// Finds the restarts and stops of `running` members, and whether fewer than `need` voters are left at any time.
    fn follow(
        &mut self,
        turns: &[(String, Turn)],
        running: &HashSet<String>,
        healthy: &HashSet<String>,
        need: usize,
    ) {
        // the quorum is lost only if it is lost with the members that are repaired or added meanwhile, too
        let mut up: HashSet<&String> = healthy.iter().collect();
        for (host, turn) in turns {
            if *turn == Turn::Start && self.members_after.contains(host) {
                up.insert(host);
            }
            if !running.contains(host) {
                continue;
            }
            let was_stopped = self.stops.contains(host);
            self.stops.retain(|other| other != host);
            self.outage |= *turn != Turn::Start && up.len() - usize::from(up.contains(host)) < need;
            match turn {
                Turn::Stop => {
                    up.remove(host);
                    self.stops.push(host.clone());
                }
                Turn::Start if !was_stopped => {}
                // an upgrade of its package counts as a possible restart, right before the real one
                Turn::Restart if self.restarts.last() == Some(host) => {}
                Turn::Start | Turn::Restart => self.restarts.push(host.clone()),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Turn::{Restart, Start, Stop};
    use super::*;

    #[test]
    fn outage_is_found_only_if_too_many_members_are_down_together() {
        let follow = |running: &str, need, turns: &[(&str, Turn)]| {
            let turns: Vec<(String, Turn)> =
                turns.iter().map(|(host, turn)| ((*host).into(), *turn)).collect();
            let running: HashSet<String> = running.split(' ').map(Into::into).collect();
            let members_after = ["a", "b", "c"].map(String::from).to_vec();
            let mut effects = ClusterEffects { members_after, ..ClusterEffects::default() };
            effects.follow(&turns, &running, &running, need);
            format!("{} | {} | {}", effects.restarts.join(" "), effects.stops.join(" "), effects.outage)
        };
        assert_eq!(
            follow("a b c", 2, &[("a", Stop), ("a", Start), ("b", Restart), ("c", Stop)]),
            "a b | c | false"
        );
        assert_eq!(
            follow("a b c", 2, &[("a", Stop), ("b", Stop), ("a", Start), ("b", Start)]),
            "a b |  | true"
        );
        assert_eq!(follow("a b", 2, &[("c", Start), ("a", Restart)]), "a |  | false");
        assert_eq!(follow("a", 1, &[("a", Restart)]), "a |  | true");
    }
}
