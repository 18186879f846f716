//! Turns an [`Observation`] into the planner's facts about a cluster. Pure.

use quorate_planner::Release;
use quorate_planner::facts::{ClusterFacts, Health, ListState, Member, Store};

use crate::id::MemberId;
use crate::observation::{
    Alarm, ListAgreement, MemberCondition, MemberRole, Observation, SeenMember, member_list,
};

/// The facts of an observation. `differing` are the members whose data differs, if it was compared.
pub fn cluster_facts(seen: &Observation, max_lag: u64, differing: Option<Vec<MemberId>>) -> ClusterFacts {
    let listed = seen.members.iter().filter(|it| it.role != MemberRole::Unlisted);
    let member = |it: &SeenMember| {
        Some(Member {
            id: it.id?,
            name: it.name.clone(),
            peer_urls: it.peer_urls.clone(),
            learner: it.role == MemberRole::Learner,
            served: !it.client_urls.is_empty(),
            host: it.host.clone(),
            health: health(it, max_lag),
            size: it.status.as_ref().map(|status| status.db_size),
        })
    };
    // the alarm names a member, or none with the ID 0
    let accused = listed.clone().filter(|it| it.condition == MemberCondition::Corrupt).filter_map(|it| it.id);
    let accused: Vec<MemberId> = accused.collect();
    let answers =
        listed.clone().filter_map(|it| it.status.as_ref().filter(|status| Some(status.id) == it.id));
    ClusterFacts {
        // A host that has founded another cluster at its old URL has its old ID as a member.
        id: answers
            .clone()
            .map(|it| it.cluster)
            .min_by_key(|id| answers.clone().filter(|it| it.cluster != *id).count()),
        releases: answers.clone().filter_map(|it| Some((it.id, Release::parse(&it.version)?))).collect(),
        stores: answers
            .clone()
            .map(|it| (it.id, Store { size: it.db_size, in_use: it.db_in_use, quota: it.db_quota }))
            .collect(),
        values: None,
        downgrade: answers
            .clone()
            .find_map(|it| Some(Release { patch: None, ..Release::parse(it.downgrade.as_ref()?)? })),
        is_denied: seen.is_denied,
        revision: answers.map(|it| it.revision).max(),
        list: match &seen.view {
            ListAgreement::Agreed { .. } => ListState::Agreed,
            ListAgreement::Disputed { claims } => ListState::Disputed(member_list::describe(claims)),
            ListAgreement::Partial { .. } | ListAgreement::Missing => ListState::Partial,
        },
        members: listed.filter_map(member).collect(),
        ports: seen.members.iter().filter_map(|it| Some((it.host.clone()?, health(it, max_lag)))).collect(),
        leader: seen.leader,
        no_space: seen.member_with_alarm(Alarm::NoSpace).is_some(),
        corrupt: seen.member_with_alarm(Alarm::Corrupt).is_some(),
        differing: differing.map(|differing| if differing.is_empty() { accused } else { differing }),
        cuts: seen.cuts.clone(),
        unknown_links: seen.unknown_links.clone(),
    }
}

fn health(member: &SeenMember, max_lag: u64) -> Health {
    match &member.condition {
        MemberCondition::Healthy if member.serves(max_lag) => Health::Healthy,
        MemberCondition::Healthy => Health::Behind(member.lag.unwrap_or_default()),
        MemberCondition::NotServing(why) => Health::NotServing(why.clone()),
        MemberCondition::Corrupt => Health::NotServing("the alarm CORRUPT names it".to_owned()),
        MemberCondition::Stranger(id) => {
            Health::NotServing(format!("another member answers at its address: {id}"))
        }
        MemberCondition::Joining => Health::NotServing("it answers only at its port for peers".to_owned()),
        MemberCondition::Denied(why) | MemberCondition::Tls(why) => Health::Rejects(why.clone()),
        MemberCondition::Silent => Health::Silent,
        MemberCondition::Down | MemberCondition::Unstarted => Health::Down,
        MemberCondition::Unreachable(_) => Health::Unreachable,
    }
}
