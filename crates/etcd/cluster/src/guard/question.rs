//! Whether a role may stop the members on some hosts.
//!
//! The rule is only arithmetic: the remaining members must be a quorum of the current member list. A whole cluster may
//! stop, and so may hosts that are in no member list. If other members are already unhealthy, the role decides, not the
//! guard.

use std::time::Instant;

use super::{Claims, ClusterChange, GrantNote, GuardPolicy, TargetMember, check_step};
use crate::observation::{MemberCondition, Observation, SeenMember};
use crate::refusal::Refusal;

/// What will be done to the members on the hosts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Intent {
    /// They are stopped, and their data is moved aside.
    Purge,
    /// They are stopped.
    Stop,
    /// They are restarted.
    Restart,
}

impl Intent {
    /// Such as `stopping etcd on a, b`.
    pub fn describe(self, hosts: &[String]) -> String {
        let hosts = hosts.join(", ");
        match self {
            Intent::Purge => format!("purging etcd on {hosts}"),
            Intent::Stop => format!("stopping etcd on {hosts}"),
            Intent::Restart => format!("restarting etcd on {hosts}"),
        }
    }
}

/// What a role asks.
#[derive(Debug, Clone, Copy)]
pub struct Question<'a> {
    /// What it will do.
    pub intent: Intent,
    /// On which hosts.
    pub hosts: &'a [String],
    /// All hosts of the cluster in the inventory.
    pub listed: &'a [String],
    /// The hosts that the user has confirmed to be off.
    pub fenced: &'a [String],
}

/// A permission with its reasons.
#[derive(Debug)]
pub struct Approval {
    /// The reasons, one line each.
    pub why: Vec<String>,
    /// Whether all voters are on these hosts.
    pub whole: bool,
    /// The refusal that the user has overridden.
    pub overridden: Option<Refusal>,
}

/// Applies the rule of this module to one observation.
pub fn check_intent(
    question: &Question<'_>,
    seen: &Observation,
    claims: &Claims,
    policy: &GuardPolicy,
    now: Instant,
) -> Result<Approval, Box<Refusal>> {
    let Question { intent, hosts, .. } = *question;
    let line = seen.members_line(now);
    if claims.poisoned.is_none()
        && let Some((why, whole)) = without_arithmetic(question, seen)
    {
        return Ok(Approval {
            why: vec![why.to_owned(), format!("members: {line}")],
            whole,
            overridden: None,
        });
    }

    let mut policy = policy.clone();
    policy.allow_degraded = true;
    let step = match (intent, hosts) {
        // in a cluster of two voters there is no quorum without this member, but the inventory may allow the outage
        (Intent::Restart, [host])
            if policy.allow_outage && seen.find(&TargetMember::host(host)).is_some() =>
        {
            ClusterChange::Restart(TargetMember::host(host))
        }
        (Intent::Stop, [host]) if policy.allow_outage && seen.find(&TargetMember::host(host)).is_some() => {
            ClusterChange::Stop(TargetMember::host(host))
        }
        _ => ClusterChange::Purge { hosts: hosts.to_vec() },
    };

    let verdict = check_step(&step, seen, claims, &policy, now).map_err(|mut refusal| {
        refusal.step = intent.describe(hosts);
        if intent != Intent::Purge {
            refusal.way_out.retain(|way| !matches!(way, super::WayOut::RemoveByHand(_)));
        }
        Box::new(refusal)
    })?;

    let tally = verdict.during;
    let mut why =
        vec![format!("{} of {} voters stay healthy, needed: {}", tally.healthy, tally.voters, tally.need)];
    why.push(format!("members: {line}"));
    let is_shown = |note: &&GrantNote| !matches!(note, GrantNote::StillListed(_) | GrantNote::Overridden(_));
    why.extend(verdict.notes.iter().filter(is_shown).map(ToString::to_string));
    Ok(Approval { why, whole: false, overridden: verdict.overridden().cloned() })
}

/// Why no quorum has to stay, and whether that is because the whole cluster stops.
fn without_arithmetic(question: &Question<'_>, seen: &Observation) -> Option<(&'static str, bool)> {
    let Question { hosts, listed, fenced, .. } = *question;
    // the confirmation that a host is off does not count for a member that answers
    let is_fenced = |member: &SeenMember| member.status.is_none() && fenced.contains(&member.label());
    let is_dead = |member: &SeenMember| member.condition.proven_dead() || is_fenced(member);
    let goes = |member: &SeenMember| {
        member.host.as_ref().is_some_and(|host| hosts.contains(host)) || is_fenced(member)
    };
    let all_of_inventory = listed
        .iter()
        .all(|host| hosts.contains(host) || seen.find(&TargetMember::host(host)).is_some_and(is_fenced));

    // if members return different lists, "all voters" may be the claim of a single member
    let fenced = seen.members.iter().filter(|member| is_fenced(member)).map(SeenMember::label);
    let leaving: Vec<String> = hosts.iter().cloned().chain(fenced).collect();
    if seen.is_disputed_beyond(&leaving) {
        return None;
    }

    if !seen.has_answer() {
        // The member list is unknown. If a remaining member and one that stops may both be running, they may be a
        // quorum together.
        let doubtful =
            |stays: bool| seen.members.iter().any(|member| goes(member) != stays && !is_dead(member));
        if all_of_inventory || !(doubtful(true) && doubtful(false)) {
            return Some(("no member answers, so there is no quorum to lose", all_of_inventory));
        }
    }

    // With passwords, etcd returns nothing without a login, and no login succeeds without a quorum.
    let has_no_login = |member: &SeenMember| {
        member.status.is_none() && matches!(member.condition, MemberCondition::NotServing(_))
    };
    if all_of_inventory
        && seen.voters().next().is_none()
        && !seen.is_denied
        && seen.members.iter().all(|member| has_no_login(member) || is_dead(member))
    {
        return Some(("no member serves, so there is no quorum to lose", true));
    }

    // a learner returns no member list and has no vote
    let voteless = seen.members.iter().all(|member| match &member.status {
        Some(status) => status.learner,
        None => is_dead(member),
    });
    if all_of_inventory && voteless {
        return Some(("no voter is left, only learners answer", true));
    }

    let voters = || seen.voters();
    let going = || voters().filter(|voter| goes(voter));
    if going().next().is_some() && going().count() == voters().count() {
        return Some(("all voters stop, as requested", true));
    }
    // these voters were added but have never started, so the cluster does not use them yet
    if going().next().is_some() && going().all(|voter| voter.condition == MemberCondition::Unstarted) {
        return Some(("these members have never started", false));
    }
    None
}
