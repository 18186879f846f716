//! Decides how a member must start, from the observed cluster and its data directory.
//!
//! The same decision is used for systemd units, containers and pods, because their arguments cannot differ from member
//! to member. If in doubt, it refuses: a member with an empty directory joins a cluster only if a quorum agrees on the
//! member list, and creates one only if no other member may have data.

use serde::Serialize;

use crate::endpoint::{Endpoint, same_place};
use crate::id::MemberId;
use crate::observation::{ListAgreement, MemberCondition, MemberRole, Observation, SeenMember};

/// The state of the member's host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LocalDir {
    /// The member's name.
    pub name: String,
    /// The peer URL it will advertise.
    pub peer: Endpoint,
    /// `member/wal/*.wal` exists. Then etcd reads the member's identity from the directory and ignores the `initial-*`
    /// options.
    pub initialised: bool,
    /// Whether this cluster was created before; `None` if this is unknown.
    pub founded: Option<bool>,
}

/// How the member must start.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum StartMode {
    /// Start with the existing data. etcd ignores the `initial-*` options.
    AsIs,
    /// Create the cluster, together with all other hosts: `initial-cluster-state: new`.
    New,
    /// Join as a member that was added but has never started: delete any remnant, then start with
    /// `initial-cluster-state: existing`.
    Existing {
        /// The member's ID.
        id: MemberId,
        /// The value of `initial-cluster`: `name=url` for exactly the members in the list.
        initial_cluster: String,
    },
    /// The member has run before, but its data is lost: remove this ID, add a learner, then decide again.
    Replace {
        /// The ID to remove.
        old: MemberId,
    },
    /// The cluster runs, but its member list lacks this host: add it as a learner, then decide again.
    AddLearner,
    /// Do not start the member.
    Refuse {
        /// The reason, as shown to the user.
        why: String,
    },
}

/// Decides how the member must start. `seen` is an observation of the whole cluster, including this host.
pub fn decide(seen: &Observation, me: &LocalDir) -> StartMode {
    if me.initialised {
        return StartMode::AsIs;
    }
    if seen.cluster_ids.len() > 1 {
        let ids: Vec<String> = seen.cluster_ids.iter().map(ToString::to_string).collect();
        return StartMode::Refuse {
            why: format!("members of different clusters answer: {}", ids.join(" and ")),
        };
    }
    match seen.view {
        ListAgreement::Agreed { .. } => return join(seen, me),
        ListAgreement::Disputed { .. } => {
            return StartMode::Refuse { why: "the members return different member lists".to_owned() };
        }
        ListAgreement::Partial { .. } | ListAgreement::Missing => {}
    }
    if seen.anyone_answers() {
        let why = "too few members answer for a quorum: joining or creating a cluster now could split it";
        return StartMode::Refuse { why: why.to_owned() };
    }
    // a member that does not answer may have the data of an existing cluster that is down
    let others = seen.members.iter().filter(|member| !is_me(member, me));
    let doubtful: Vec<String> =
        others.filter(|member| !is_known_down(member)).map(|member| member.label()).collect();
    match me.founded {
        Some(false) if doubtful.is_empty() => StartMode::New,
        Some(false) => StartMode::Refuse {
            why: format!(
                "no answer from {}, which may have data of an existing cluster",
                doubtful.join(", ")
            ),
        },
        Some(true) => StartMode::Refuse {
            why: "the cluster already exists, but none of its members answers".to_owned(),
        },
        None => StartMode::Refuse {
            why: "no member answers, and this run is not allowed to create the cluster".to_owned(),
        },
    }
}

fn join(seen: &Observation, me: &LocalDir) -> StartMode {
    let Some(mine) =
        seen.members.iter().find(|member| member.role != MemberRole::Unlisted && is_me(member, me))
    else {
        return StartMode::AddLearner;
    };
    let id = mine.id.expect("listed members have ids");
    if mine.client_urls.is_empty() && mine.name.is_empty() {
        return StartMode::Existing { id, initial_cluster: initial_cluster(seen, me) };
    }
    StartMode::Replace { old: id }
}

/// The value of `initial-cluster` for a joining member. etcd requires the same number of members and the same URLs as
/// in the member list, but does not compare the names of other members.
pub fn initial_cluster(seen: &Observation, me: &LocalDir) -> String {
    let mut entries: Vec<String> = seen
        .members
        .iter()
        .filter(|member| member.role != MemberRole::Unlisted)
        .flat_map(|member| {
            let name = match (is_me(member, me), member.name.is_empty(), member.id) {
                (true, ..) => me.name.clone(),
                (false, false, _) => member.name.clone(),
                (false, true, Some(id)) => format!("unstarted-{id}"),
                (false, true, None) => "unstarted".to_owned(),
            };
            member.peer_urls.iter().map(move |url| format!("{name}={url}"))
        })
        .collect();
    entries.sort();
    entries.join(",")
}

fn is_me(member: &SeenMember, me: &LocalDir) -> bool {
    let peer = me.peer.to_string();
    member.peer_urls.iter().any(|url| same_place(url, &peer))
        || (!member.name.is_empty() && member.name == me.name)
}

fn is_known_down(member: &SeenMember) -> bool {
    matches!(member.condition, MemberCondition::Down | MemberCondition::Unstarted)
}

#[cfg(test)]
#[path = "start_tests.rs"]
mod tests;
