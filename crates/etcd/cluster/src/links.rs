//! Finds out which members have no connection to each other.
//!
//! Followers talk only to the leader, so two of them that cannot reach each other both look healthy. That shows only
//! when the leader stops. Each member reports its connections in the metric `etcd_network_active_peers`; it notices a
//! lost one within 5 s. A member whose metrics cannot be read counts as connected.

use futures::future::join_all;

use crate::client::Access;
use crate::endpoint::Endpoint;
use crate::id::MemberId;
use crate::observation::{MemberCondition, Observation, SeenMember};
use crate::observe::ClusterSpec;
use crate::peer_http;

const METRIC: &str = "etcd_network_active_peers{";

/// For each client URL, the members to which its member is connected.
pub struct Connections(Vec<(Endpoint, Vec<MemberId>)>);

impl Connections {
    /// Asks the members. That can be done beside their observation.
    pub async fn read(spec: &ClusterSpec, access: &Access) -> Self {
        let urls = spec.members.iter().map(|member| &member.client).filter(|_| spec.members.len() >= 3);
        let answers = join_all(urls.map(async |url| Some((url.clone(), query(url, access).await?)))).await;
        Self(answers.into_iter().flatten().collect())
    }

    /// Whether these answers show that all healthy voters are connected.
    pub fn are_complete(&self, seen: &Observation, spec: &ClusterSpec) -> bool {
        let healthy = || seen.voters().filter(|voter| voter.condition == MemberCondition::Healthy);
        healthy().all(|voter| {
            let answer = self.0.iter().find(|(url, _)| spec.client_url(voter).as_ref() == Some(url));
            let mut others = healthy().filter(|other| other.id != voter.id).filter_map(|other| other.id);
            answer.is_some_and(|(_, peers)| others.all(|id| peers.contains(&id)))
        })
    }
}

async fn query(url: &Endpoint, access: &Access) -> Option<Vec<MemberId>> {
    let answer = peer_http::get(url, access, "/metrics");
    let answer = tokio::time::timeout(std::time::Duration::from_millis(700), answer).await.ok()?.ok()?;
    connected(&String::from_utf8_lossy(&answer.body))
}

/// Sets the `cuts` of an observation.
pub async fn add_cuts(seen: &mut Observation, spec: &ClusterSpec, access: &Access) {
    let healthy: Vec<&SeenMember> =
        seen.voters().filter(|it| it.condition == MemberCondition::Healthy).collect();
    let ids: Vec<MemberId> = healthy.iter().filter_map(|it| it.id).collect();
    // two healthy voters are a leader and its follower
    if ids.len() < 3 {
        return;
    }
    let query =
        async |member: &&SeenMember| Some((member.id?, query(&spec.client_url(member)?, access).await?));
    let mut cuts = Vec::new();
    for (id, peers) in join_all(healthy.iter().map(query)).await.into_iter().flatten() {
        let lost = ids.iter().filter(|other| **other != id && !peers.contains(other));
        cuts.extend(lost.map(|other| (id.min(*other), id.max(*other))));
    }
    seen.cuts = distinct(cuts, access.dialers.iter().any(|dialer| dialer.has_changing_addresses()));
}

/// Each pair once. After a late failure at its former address, etcd calls a connected member inactive for good, so with
/// `needs_both` only a pair counts that both members report.
fn distinct(mut pairs: Vec<(MemberId, MemberId)>, needs_both: bool) -> Vec<(MemberId, MemberId)> {
    pairs.sort_unstable();
    pairs.chunk_by(PartialEq::eq).filter(|same| !needs_both || same.len() > 1).map(|same| same[0]).collect()
}

/// The members that these metrics report as connected; `None` if they lack the metric.
fn connected(metrics: &str) -> Option<Vec<MemberId>> {
    let peer = |line: &str| {
        let (labels, value) = line.strip_prefix(METRIC)?.split_once("} ")?;
        let id = labels.split_once("Remote=\"")?.1.split('"').next()?.parse().ok();
        id.filter(|_| value.trim().parse::<f64>().is_ok_and(|count| count > 0.0))
    };
    metrics.contains(METRIC).then(|| metrics.lines().filter_map(peer).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn report_of_one_pod_is_no_cut() {
        let [one, both] = [2, 3].map(|other| (MemberId::new(1), MemberId::new(other)));
        assert_eq!(distinct(vec![both, one, both], false), [one, both]);
        assert_eq!(distinct(vec![both, one, both], true), [both]);
    }

    #[test]
    fn only_active_peers_are_connected() {
        let metrics = "etcd_network_active_peers{Local=\"a\",Remote=\"b\"} 1\netcd_network_active_peers{Local=\"a\",Remote=\"c\"} 0\n";
        assert_eq!(connected(metrics), Some(vec![MemberId::new(0xb)]));
        assert_eq!(connected("404 page not found"), None);
    }
}
