//! Chooses the member list that counts, from the lists that the members returned.
//!
//! In: the answers of the hosts in the inventory, and of members that were found through their lists. Out: a member
//! list, and a [`ListAgreement`] that says whether decisions may rely on it.
//!
//! A member may return an old list: it was removed, it cannot reach the others, or it has not applied the last change
//! yet. And one member may lie. So decisions rely on a list only under two conditions:
//!
//! * A quorum of the voters in the list returned it.
//! * No other member that has a quorum contradicts it. Or those that do are outvoted: at least two hosts of the
//!   inventory that have a quorum returned the list, and they are more than those that contradict it.
//!
//! **Why two are enough:** a member that follows a leader or completes a linearizable read knows the current list, or
//! learns it within moments. If two such members return the same list, at most one of them lies, so the list is right.
//! Claimed indexes and terms prove nothing. They only choose between lists on which no decision relies.
//!
//! **What cannot be detected:** the lie of a member if no other one has a quorum. Others with another list may have been
//! removed long ago.
//!
//! Not here: what the guard refuses without an agreed list ([`guard`](crate::guard)).

use std::collections::BTreeMap;

use super::{EndpointProbe, ListAgreement, ListedMember, MemberClaim};
use crate::endpoint::{Endpoint, same_place};
use crate::id::{ClusterId, MemberId};
use crate::observe::{ClusterSpec, SpecMember};
use crate::quorum::quorum;

/// The part of a member list by which lists are compared. Names and client URLs are left out, because members publish
/// them only after they have started.
type Membership = Vec<(MemberId, bool, Vec<String>)>;

/// The answer of one member.
struct Answer<'a> {
    /// The member, as shown to the user.
    label: String,
    /// The member's host in the inventory. The other members were found through a member list, so they are no
    /// independent witnesses for it: a member that lies can invent them.
    host: Option<&'a SpecMember>,
    list: Option<ReturnedList<'a>>,
    cluster: Option<ClusterId>,
    applied: u64,
    /// It completed a linearizable read, as only voters do.
    reads: bool,
    /// It completed a linearizable read, or has a leader.
    has_quorum: bool,
    /// See [`ClusterId::is_unused`].
    is_unused: bool,
}

struct ReturnedList<'a> {
    who: MemberId,
    entries: &'a [ListedMember],
    membership: Membership,
}

impl<'a> Answer<'a> {
    fn new(label: String, host: Option<&'a SpecMember>, probe: &'a EndpointProbe) -> Option<Self> {
        let answers = probe.grpc.as_ref().ok()?;
        let status = answers.status.as_ref().ok();
        let list = answers.list.as_ref().ok().map(|(who, entries)| ReturnedList {
            who: *who,
            entries,
            membership: membership(entries),
        });
        // a member waits for the quorum before it checks the user's permission
        let reads = answers.read.as_ref().err().is_none_or(crate::EtcdError::denies_access);
        let is_unused = status
            .zip(list.as_ref())
            .is_some_and(|(status, list)| status.cluster.is_unused(list.entries.len(), status.revision));
        Some(Self {
            is_unused,
            label,
            host,
            list,
            cluster: status.map(|status| status.cluster),
            applied: status.map_or(0, |status| status.raft_applied),
            reads,
            has_quorum: reads || status.is_some_and(|status| status.leader.is_some()),
        })
    }

    /// Whether this answer and the list of `other` cannot both be right. `supporters` returned the same list as `other`.
    fn contradicts(&self, other: &Self, supporters: &[&Self]) -> bool {
        let Some(theirs) = &other.list else { return false };
        let lists = |list: &ReturnedList<'_>, host: Option<&SpecMember>| {
            host.and_then(|host| find_on(list.entries, host)).is_some()
        };
        let is_same_cluster = self.cluster.zip(other.cluster).is_none_or(|(own, theirs)| own == theirs);
        let Some(own) = &self.list else {
            // only voters complete linearizable reads
            let entry = self.host.and_then(|host| find_on(theirs.entries, host));
            return self.reads && is_same_cluster && entry.is_none_or(|entry| entry.learner);
        };
        // a cluster of one member may exist beside this one, if neither has the other in its list
        let is_separate = !is_same_cluster
            && voters(own.entries).count() == 1
            && !lists(theirs, self.host)
            && !supporters.iter().any(|supporter| lists(own, supporter.host));
        own.membership != theirs.membership && !is_separate
    }
}

fn voters(list: &[ListedMember]) -> impl Iterator<Item = &ListedMember> {
    list.iter().filter(|entry| !entry.learner)
}

fn membership(list: &[ListedMember]) -> Membership {
    let mut entries: Vec<_> = list
        .iter()
        .map(|entry| {
            let mut urls = entry.peer_urls.clone();
            urls.sort();
            (entry.id, entry.learner, urls)
        })
        .collect();
    entries.sort();
    entries
}

/// Whether a member returned another list than this one.
pub(super) fn differs(probe: &EndpointProbe, from: &[ListedMember]) -> bool {
    let list = probe.grpc.as_ref().ok().and_then(|answers| answers.list.as_ref().ok());
    list.is_some_and(|(_, list)| membership(list) != membership(from))
}

/// Finds the entry of a host by its peer URL, else by its name. A member that has never started has no name.
pub(super) fn find_on<'a>(list: &'a [ListedMember], host: &SpecMember) -> Option<&'a ListedMember> {
    let by_name =
        |entry: &&ListedMember| !entry.name.is_empty() && Some(entry.name.as_str()) == host.name.as_deref();
    list.iter().find(|entry| is_at(entry, host)).or_else(|| list.iter().find(by_name))
}

/// Whether the entry has the peer URL of this host.
pub(super) fn is_at(entry: &ListedMember, host: &SpecMember) -> bool {
    let peer = host.peer.to_string();
    entry.peer_urls.iter().any(|url| same_place(url, &peer))
}

/// Chooses the list. `probes` has the same order as `spec.members`; `others` are members outside the inventory.
pub(super) fn choose(
    spec: &ClusterSpec,
    probes: &[EndpointProbe],
    others: &BTreeMap<MemberId, EndpointProbe>,
) -> (ListAgreement, Vec<ListedMember>) {
    let hosts = spec.members.iter().zip(probes);
    let hosts = hosts.filter_map(|(host, probe)| Answer::new(host.host.clone(), Some(host), probe));
    let found = others.iter().filter_map(|(id, probe)| Answer::new(id.to_string(), None, probe));
    let mut answers: Vec<Answer<'_>> = hosts.chain(found).collect();
    // it has nothing to lose, and may have the IDs of the cluster that is meant
    if answers.iter().any(|answer| answer.list.is_some() && !answer.is_unused) {
        answers.retain(|answer| !answer.is_unused);
    }
    let lists = || answers.iter().filter_map(|answer| Some((answer, answer.list.as_ref()?)));
    let mut best: Option<((bool, bool, usize, u64, usize, usize), usize, usize, &ReturnedList<'_>)> = None;
    for (candidate, list) in lists() {
        let voters: Vec<MemberId> = voters(list.entries).map(|entry| entry.id).collect();
        let same = || {
            lists().filter(|(_, other)| voters.contains(&other.who) && other.membership == list.membership)
        };
        let mut by: Vec<MemberId> = same().map(|(_, other)| other.who).collect();
        by.sort_unstable();
        by.dedup();
        let has_quorum = by.len() >= quorum(voters.len());
        let is_agreed = has_quorum && is_undisputed(candidate, &answers, same().map(|(answer, _)| answer));
        // Without an agreed list, the best one is from the cluster with the most answers, and there from the member
        // that has applied the most entries, since older lists may lack a change. After that, the list with the most
        // names counts: a member has a name once it has started.
        let voices = lists().filter(|(other, _)| other.cluster == candidate.cluster).count();
        let applied = same().map(|(other, _)| other.applied).max().unwrap_or(0);
        let names = list.entries.iter().filter(|entry| entry.started()).count();
        let weight = (is_agreed, has_quorum, voices, applied, by.len(), names);
        if best.is_none_or(|(most, ..)| most < weight) {
            best = Some((weight, by.len(), voters.len(), list));
        }
    }
    if let Some(((is_agreed, has_quorum, ..), by, of, list)) = best {
        let view = match (is_agreed, has_quorum) {
            (true, _) => ListAgreement::Agreed { by, of },
            (false, true) => ListAgreement::Disputed { claims: claims(spec, &answers) },
            (false, false) => ListAgreement::Partial { by, of },
        };
        let same = lists().map(|(_, other)| other).filter(|other| other.membership == list.membership);
        return (view, with_names(list.entries, same));
    }
    // no member answers clients, so only the lists of the peer ports are left
    let from_peers = probes.iter().chain(others.values()).filter_map(|probe| probe.peer.as_ref());
    match from_peers.max_by_key(|peer| peer.members.len()) {
        Some(peer) if !peer.members.is_empty() => {
            (ListAgreement::Partial { by: 0, of: voters(&peer.members).count() }, peer.members.clone())
        }
        _ => (ListAgreement::Missing, Vec::new()),
    }
}

/// Whether no member with a quorum contradicts the candidate's list, or those that do are outvoted.
fn is_undisputed<'a>(
    candidate: &Answer<'_>,
    answers: &[Answer<'_>],
    same: impl Iterator<Item = &'a Answer<'a>>,
) -> bool {
    let supporters: Vec<&Answer<'_>> = same.filter(|answer| answer.host.is_some()).collect();
    let against =
        answers.iter().filter(|answer| answer.has_quorum && answer.contradicts(candidate, &supporters));
    let against = against.count();
    let in_favour = supporters.iter().filter(|answer| answer.has_quorum).count();
    against == 0 || (in_favour >= 2 && in_favour > against)
}

/// Adds the names and client URLs that other members with the same list already know. A member without them counts as
/// never started, so it could start without its data.
fn with_names<'a>(
    list: &[ListedMember],
    same: impl Iterator<Item = &'a ReturnedList<'a>>,
) -> Vec<ListedMember> {
    let known: Vec<&ListedMember> =
        same.flat_map(|list| list.entries).filter(|entry| entry.started()).collect();
    let named = |entry: &ListedMember| {
        let better = known.iter().find(|other| !entry.started() && other.id == entry.id);
        better.map_or_else(|| entry.clone(), |better| (*better).clone())
    };
    list.iter().map(named).collect()
}

/// The different lists, and the members that returned each of them.
fn claims(spec: &ClusterSpec, answers: &[Answer<'_>]) -> Vec<MemberClaim> {
    let labelled = |entry: &ListedMember| {
        let on = |host: &&SpecMember| find_on(std::slice::from_ref(entry), host).is_some();
        let name = match spec.members.iter().find(on) {
            Some(host) => host.host.clone(),
            None if entry.name.is_empty() => entry.id.to_string(),
            None => entry.name.clone(),
        };
        ListedMember { name, ..entry.clone() }
    };
    let mut claims: Vec<(Option<&Membership>, MemberClaim)> = Vec::new();
    for answer in answers.iter().filter(|answer| answer.list.is_some() || answer.reads) {
        let membership = answer.list.as_ref().map(|list| &list.membership);
        if let Some((_, claim)) = claims.iter_mut().find(|(other, _)| *other == membership) {
            claim.by.push(answer.label.clone());
        } else {
            let list = answer.list.iter().flat_map(|list| list.entries).map(labelled);
            let mut list: Vec<ListedMember> = list.collect();
            list.sort_by(|a, b| a.name.cmp(&b.name));
            claims.push((membership, MemberClaim { by: vec![answer.label.clone()], list }));
        }
    }
    claims.into_iter().map(|(_, claim)| claim).collect()
}

/// Describes contradictory lists, one line for each.
pub(crate) fn describe(claims: &[MemberClaim]) -> Vec<String> {
    let names = |claim: &MemberClaim| -> Vec<(String, bool)> {
        claim.list.iter().map(|entry| (entry.name.clone(), entry.learner)).collect()
    };
    // the members of two lists can have the same names, and different IDs or URLs
    let is_detailed =
        claims.iter().enumerate().any(|(at, claim)| claims[..at].iter().any(|it| names(it) == names(claim)));
    let one = |entry: &ListedMember| {
        let mut about = Vec::new();
        if is_detailed {
            about.extend([format!("ID {}", entry.id), entry.peer_urls.join(" ")]);
        }
        if entry.learner {
            about.push("learner".to_owned());
        }
        if about.is_empty() { entry.name.clone() } else { format!("{} ({})", entry.name, about.join(", ")) }
    };
    let line = |claim: &MemberClaim| {
        let by = claim.by.join(", ");
        match claim.list.as_slice() {
            [] => format!("no member list from {by}, but an answer that only voters give"),
            list => {
                format!("member list from {by}: {}", list.iter().map(one).collect::<Vec<_>>().join(", "))
            }
        }
    };
    claims.iter().map(line).collect()
}

/// Whether more than half of the lists that have this member also have this client URL. Otherwise one member that lies
/// could present another process as this member.
pub(crate) fn is_confirmed_url(probes: &[EndpointProbe], id: MemberId, url: &Endpoint) -> bool {
    let lists = probes.iter().filter_map(|probe| match &probe.grpc {
        Ok(answers) => answers.list.as_ref().ok().map(|(_, list)| list),
        Err(_) => probe.peer.as_ref().map(|peer| &peer.members),
    });
    let entries: Vec<&ListedMember> = lists.flatten().filter(|entry| entry.id == id).collect();
    let url = url.to_string();
    let named = entries.iter().filter(|entry| entry.client_urls.iter().any(|other| same_place(other, &url)));
    named.count() * 2 > entries.len()
}
