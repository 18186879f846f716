//! Finds out which members have no connection to each other.
//!
//! Followers talk only to the leader, so two of them that cannot reach each other both look healthy. That shows only
//! when the leader stops. Each member reports its connections in the metric `etcd_network_active_peers`; it notices a
//! lost one within 5 s. If the metrics come too late, a connection is unknown, and no step relies on it. If the
//! client URL does not serve them at all, this check is not available.

use std::time::Duration;

use futures::future::join_all;
use quorate_host::{Reading, Unread};

use crate::client::Access;
use crate::dial::Protocol;
use crate::endpoint::Endpoint;
use crate::error::EtcdError;
use crate::id::MemberId;
use crate::metrics::quota_in;
use crate::observation::{MemberCondition, Observation, SeenMember};
use crate::observe::{ClusterSpec, Memory};
use crate::peer_http;

const METRIC: &str = "etcd_network_active_peers{";
/// For a member that may be down. A healthy one that is slow or far away is asked again, with more patience.
const FIRST_TRY: Duration = Duration::from_millis(700);

/// What the metrics at each client URL show.
pub struct Connections(Vec<(Endpoint, Answer)>);

struct Answer {
    /// The members to which this one is connected. An only member lacks that metric.
    peers: Option<Vec<MemberId>>,
    quota: Option<u64>,
}

impl Connections {
    /// Asks the members that are not in the `memory`. That can be done beside their observation.
    pub async fn read(spec: &ClusterSpec, access: &Access, memory: Option<&Memory>) -> Self {
        let urls = spec.members.iter().map(|member| &member.client);
        let answer = async |url: &Endpoint| match memory.and_then(|it| it.recall_peers(url)) {
            Some(earlier) => Some((url.clone(), Answer { peers: earlier, quota: None })),
            None => Some((url.clone(), query(url, access, memory, FIRST_TRY).await.into_seen()?)),
        };
        Self(join_all(urls.map(answer)).await.into_iter().flatten().collect())
    }

    /// The quotas that came with the answers, so that nobody has to ask again.
    pub fn quotas(&self) -> Vec<(Endpoint, u64)> {
        self.0.iter().filter_map(|(url, answer)| Some((url.clone(), answer.quota?))).collect()
    }

    /// Whether these answers show that all healthy voters are connected.
    pub fn are_complete(&self, seen: &Observation, spec: &ClusterSpec) -> bool {
        let healthy = || seen.voters().filter(|voter| voter.condition == MemberCondition::Healthy);
        healthy().all(|voter| {
            let answer = self.0.iter().find(|(url, _)| spec.client_url(voter).as_ref() == Some(url));
            let mut others = healthy().filter(|other| other.id != voter.id).filter_map(|other| other.id);
            let peers = answer.and_then(|(_, answer)| answer.peers.as_ref());
            peers.is_some_and(|peers| others.all(|id| peers.contains(&id)))
        })
    }
}

/// A member that has answered is not asked again.
async fn query(url: &Endpoint, access: &Access, memory: Option<&Memory>, limit: Duration) -> Reading<Answer> {
    if let Some(earlier) = memory.and_then(|it| it.recall_peers(url)).flatten() {
        return Reading::Seen(Answer { peers: Some(earlier), quota: None });
    }

    let answer = tokio::time::timeout(limit, ask(url, access))
        .await
        .unwrap_or_else(|_| Reading::unfinished("its metrics did not come in time"));
    memory.inspect(|it| it.note_peers(url, answer.seen().and_then(|answer| answer.peers.clone())));
    answer
}

/// Only a member that was reached can show that it serves no metrics.
async fn ask(url: &Endpoint, access: &Access) -> Reading<Answer> {
    let stream = match access.open(url, Protocol::Http).await {
        Ok((stream, _dialer)) => stream,
        // A port for gRPC alone may reject HTTP/1.1 in the handshake.
        Err(error @ EtcdError::Tls { .. }) => return Reading::unavailable(error.to_string()),
        Err(error) => return Reading::unfinished(error.to_string()),
    };

    match peer_http::first_request(stream, url, access, "/metrics", None).await {
        Err(error @ EtcdError::Silent { .. }) => Reading::unfinished(error.to_string()),
        Err(error) => Reading::unavailable(error.to_string()),
        Ok((answer, _connection)) => {
            let text = String::from_utf8_lossy(&answer.body);
            Reading::Seen(Answer { peers: connected(&text), quota: quota_in(&text) })
        }
    }
}

/// Sets the `cuts` and the `unknown_links` of an observation.
pub async fn add_cuts(seen: &mut Observation, spec: &ClusterSpec, access: &Access, memory: Option<&Memory>) {
    let healthy: Vec<&SeenMember> =
        seen.voters().filter(|it| it.condition == MemberCondition::Healthy).collect();
    let ids: Vec<MemberId> = healthy.iter().filter_map(|it| it.id).collect();
    // two healthy voters are a leader and its follower
    if ids.len() < 3 {
        return;
    }
    let query = async |member: &&SeenMember| {
        let peers = match query(&spec.client_url(member)?, access, memory, 2 * access.deadlines.status).await
        {
            Reading::Seen(Answer { peers: None, .. }) => Reading::Absent,
            other => other.map(|answer| answer.peers.unwrap_or_default()),
        };
        Some((member.id?, peers))
    };
    let readings: Vec<_> = join_all(healthy.iter().map(query)).await.into_iter().flatten().collect();
    seen.unknown_links = unknown_links(&readings, seen.leader);

    let answers: Vec<_> =
        readings.into_iter().filter_map(|(id, peers)| Some((id, peers.into_seen()?))).collect();
    seen.cuts = cuts(&ids, &answers, access.dialers.iter().any(|dialer| dialer.has_changing_addresses()));
}

/// The pairs of which neither has answered, and one was too slow. A healthy follower does reach its leader.
fn unknown_links(
    readings: &[(MemberId, Reading<Vec<MemberId>>)],
    leader: Option<MemberId>,
) -> Vec<(MemberId, MemberId)> {
    let unread = || readings.iter().filter(|(id, peers)| peers.seen().is_none() && Some(*id) != leader);
    let is_late = |peers: &Reading<_>| peers.unread().is_some_and(Unread::may_succeed_later);

    let mut pairs = Vec::new();
    for (one, of_one) in unread() {
        let others =
            unread().filter(|(other, of_other)| one < other && (is_late(of_one) || is_late(of_other)));
        pairs.extend(others.map(|(other, _)| (*one, *other)));
    }
    pairs
}

/// The pairs without a connection, each once.
///
/// After a late failure at its former address, etcd calls a connected member inactive for good. And one connection
/// carries raft in both directions, whoever has opened it. So a report that the other member contradicts counts only if
/// nobody else reaches that member either: then its port is closed. With `needs_both`, it never counts.
fn cuts(
    ids: &[MemberId],
    answers: &[(MemberId, Vec<MemberId>)],
    needs_both: bool,
) -> Vec<(MemberId, MemberId)> {
    let reaches = |from: MemberId, to: MemberId| {
        answers.iter().find(|(id, _)| *id == from).map(|(_, peers)| peers.contains(&to))
    };
    let reports = |one, other| {
        let is_reached = || ids.iter().any(|third| *third != other && reaches(*third, other) == Some(true));
        reaches(one, other) == Some(false)
            && match reaches(other, one) {
                Some(false) => true,
                Some(true) => !needs_both && !is_reached(),
                None => !needs_both,
            }
    };
    let pairs = ids.iter().flat_map(|one| ids.iter().map(move |other| (*one, *other)));
    let mut cuts: Vec<_> =
        pairs.filter(|&(one, other)| one < other && (reports(one, other) || reports(other, one))).collect();
    cuts.sort_unstable();
    cuts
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

    /// The cuts among 1, 2 and 3, from the peers of each member that has answered.
    fn found(answers: &[(u64, &[u64])], needs_both: bool) -> Vec<(MemberId, MemberId)> {
        let ids = |ids: &[u64]| ids.iter().copied().map(MemberId::new).collect::<Vec<_>>();
        let answers: Vec<_> = answers.iter().map(|(id, peers)| (MemberId::new(*id), ids(peers))).collect();
        cuts(&ids(&[1, 2, 3]), &answers, needs_both)
    }

    #[test]
    fn contradicted_report_counts_only_for_a_closed_port() {
        let [first, second] = [1, 2].map(|id| (MemberId::new(id), MemberId::new(3)));
        let after_a_move = [(1, &[2, 3][..]), (2, &[1]), (3, &[1, 2])];
        assert_eq!(found(&after_a_move, false), []);
        assert_eq!(found(&after_a_move[..2], false), [second], "nobody contradicts");
        let closed_port = [(1, &[2][..]), (2, &[1]), (3, &[1, 2])];
        assert_eq!(found(&closed_port, false), [first, second]);
        assert_eq!(found(&closed_port, true), []);
        assert_eq!(found(&[(1, &[2, 3]), (2, &[1]), (3, &[1])], true), [second]);
    }

    #[tokio::test]
    async fn link_between_two_slow_followers_is_unknown() {
        let mute = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", mute.local_addr().unwrap()).parse().unwrap();
        let late = query(&url, &Access::direct(None), None, Duration::from_millis(50))
            .await
            .map(|answer| answer.peers.unwrap_or_default());

        let [leader, one, other] = [1, 2, 3].map(MemberId::new);
        let unknown = |of_one, of_other| {
            unknown_links(&[(leader, late.clone()), (one, of_one), (other, of_other)], Some(leader))
        };
        assert_eq!(unknown(late.clone(), late.clone()), [(one, other)]);
        assert_eq!(unknown(late.clone(), Reading::Seen(vec![leader, one])), []);
        assert_eq!(unknown(Reading::Absent, Reading::Absent), []);
    }

    #[tokio::test]
    async fn only_a_member_that_was_reached_lacks_metrics() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap()).parse().unwrap();
        let hangs_up = std::thread::spawn(move || drop(listener.accept()));
        let access = Access::direct(None);
        assert!(matches!(ask(&url, &access).await.unread(), Some(Unread::Unavailable(_))));

        hangs_up.join().unwrap();
        assert!(matches!(ask(&url, &access).await.unread(), Some(Unread::Unfinished(_))));
    }

    #[test]
    fn only_active_peers_are_connected() {
        let metrics = "etcd_network_active_peers{Local=\"a\",Remote=\"b\"} 1\netcd_network_active_peers{Local=\"a\",Remote=\"c\"} 0\n";
        assert_eq!(connected(metrics), Some(vec![MemberId::new(0xb)]));
        assert_eq!(connected("404 page not found"), None);
        for etcd in crate::recordings::Recording::all("etcd") {
            assert_eq!(connected(&etcd.text("metrics")).map(|it| it.len()), Some(2), "{}", etcd.name);
        }
    }
}
