//! The status of a member that returns it only after a login.
//!
//! A login needs a quorum, a learner accepts none, and the operator may have no password. But `/metrics` and `/health`
//! need no login, and have all of the status except the cluster's ID, the term, and the ID of another member that leads.

use crate::client::Access;
use crate::endpoint::Endpoint;
use crate::id::{ClusterId, MemberId};
use crate::observation::{SOME_LEADER, StatusResponse, one_line};
use crate::peer_http;
use std::time::Duration;

/// Asks the client port of a member. `None` if that does not serve metrics.
pub(crate) async fn status(
    endpoint: &Endpoint,
    access: &Access,
    cluster: ClusterId,
    learner: bool,
) -> Option<StatusResponse> {
    let get = async |path| String::from_utf8(peer_http::get(endpoint, access, path).await.ok()?.body).ok();
    let (metrics, health) = tokio::join!(get("/metrics"), get("/health?serializable=true"));
    parse(&metrics?, &health.unwrap_or_default(), cluster, learner)
}

/// The quota of a running member, which its status has only from 3.6 on. This does not ask `/health`: for that, 3.4 writes
/// a request of the v2 API to its log, which 3.6 cannot replay.
pub async fn quota(endpoint: &Endpoint, access: &Access) -> Option<u64> {
    let metrics = peer_http::get(endpoint, access, "/metrics").await.ok()?.body;
    quota_in(str::from_utf8(&metrics).ok()?)
}

pub(crate) fn quota_in(metrics: &str) -> Option<u64> {
    parse(metrics, "", ClusterId::new(0), false)?.db_quota
}

/// When the process of a member has started, as the time since 1970 by the clock of its host.
pub async fn start_time(endpoint: &Endpoint, access: &Access) -> Option<Duration> {
    let metrics = String::from_utf8(peer_http::get(endpoint, access, "/metrics").await.ok()?.body).ok()?;
    let seconds = metrics.lines().find_map(|line| line.strip_prefix("process_start_time_seconds "))?;
    Duration::try_from_secs_f64(seconds.trim().parse().ok()?).ok()
}

/// The snapshots that a member sends to clients and to other members.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Snapshots {
    /// How many it is sending now.
    pub open: u64,
    /// How many pieces it has ever sent to clients.
    pub pieces: u64,
}

/// `None` if the member serves no metrics. They get more time than usual, since a snapshot may fill the link.
pub async fn snapshots(endpoint: &Endpoint, access: &Access) -> Option<Snapshots> {
    let mut access = access.clone();
    access.deadlines.connect *= 10;
    access.deadlines.status *= 10;
    let metrics = peer_http::get(endpoint, &access, "/metrics").await.ok()?.body;
    snapshots_in(str::from_utf8(&metrics).ok()?)
}

fn snapshots_in(metrics: &str) -> Option<Snapshots> {
    let sum = |name: &str, label: &str| -> u64 {
        let lines = metrics.lines().filter(|line| line.starts_with(name) && line.contains(label));
        lines.filter_map(|line| line.rsplit(' ').next()?.parse::<f64>().ok()).sum::<f64>() as u64
    };
    let of_calls = |name| sum(name, r#"grpc_method="Snapshot""#);

    let to_clients =
        of_calls("grpc_server_started_total").saturating_sub(of_calls("grpc_server_handled_total"));
    let open = to_clients + sum("etcd_network_snapshot_send_inflights_total", "");
    metrics
        .contains("grpc_server_started_total")
        .then(|| Snapshots { open, pieces: of_calls("grpc_server_msg_sent_total") })
}

fn parse(metrics: &str, health: &str, cluster: ClusterId, learner: bool) -> Option<StatusResponse> {
    let after =
        |name: &str, next: char| metrics.lines().find_map(|it| it.strip_prefix(name)?.strip_prefix(next));
    let number = |name| Some(after(name, ' ')?.trim().parse::<f64>().ok()? as u64);
    let label = |name| after(name, '{')?.split('"').nth(1);
    let id: MemberId = label("etcd_server_id")?.parse().ok()?;
    let raft_applied = number("etcd_server_proposals_applied_total")?;
    let leader = if number("etcd_server_is_leader")? > 0 { id } else { SOME_LEADER };
    let alarms = ["NOSPACE", "CORRUPT"].into_iter().filter(|alarm| health.contains(alarm));
    Some(StatusResponse {
        id,
        cluster,
        leader: (number("etcd_server_has_leader")? > 0).then_some(leader),
        version: one_line(label("etcd_server_version")?),
        revision: i64::try_from(number("etcd_debugging_mvcc_current_revision")?).ok()?,
        raft_index: number("etcd_server_proposals_committed_total")?.max(raft_applied),
        raft_applied,
        raft_term: 0,
        db_size: number("etcd_mvcc_db_total_size_in_bytes")?,
        db_in_use: number("etcd_mvcc_db_total_size_in_use_in_bytes")?,
        db_quota: number("etcd_server_quota_backend_bytes").filter(|quota| *quota != 0),
        downgrade: None,
        learner,
        errors: alarms.map(|alarm| format!("alarm:{alarm}")).collect(),
        took: std::time::Duration::ZERO,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const FOLLOWER: &str = r#"# HELP etcd_server_id Server or member ID in hexadecimal format.
etcd_debugging_mvcc_current_revision 1.234567e+06
etcd_mvcc_db_total_size_in_bytes 20480
etcd_mvcc_db_total_size_in_use_in_bytes 16384
etcd_server_has_leader 1
etcd_server_id{server_id="8e9e05c52164694d"} 1
etcd_server_is_leader 0
etcd_server_proposals_applied_total 7
etcd_server_proposals_committed_total 9
etcd_server_version{server_version="3.5.33"} 1
"#;

    #[test]
    fn snapshot_is_open_until_its_call_has_ended_in_any_way() {
        let metrics = r#"grpc_server_started_total{grpc_method="Snapshot"} 3
grpc_server_started_total{grpc_method="Watch"} 50
grpc_server_handled_total{grpc_code="OK",grpc_method="Snapshot"} 1
grpc_server_handled_total{grpc_code="Canceled",grpc_method="Snapshot"} 1
grpc_server_msg_sent_total{grpc_method="Snapshot"} 1.2e+06
etcd_network_snapshot_send_inflights_total{To="a"} 1"#;
        assert_eq!(snapshots_in(metrics), Some(Snapshots { open: 2, pieces: 1_200_000 }));
        assert_eq!(snapshots_in("404 page not found"), None);
    }

    #[test]
    fn recorded_metrics_of_a_leader_are_its_status() {
        for etcd in crate::recordings::Recording::all("etcd") {
            let metrics = etcd.text("metrics");
            let it =
                parse(&metrics, &etcd.text("health NOSPACE"), ClusterId::new(1), false).expect(&etcd.name);
            assert!(it.version.starts_with(etcd.version) && it.revision > 300, "{it:?}");
            assert_eq!((it.leader, it.db_quota), (Some(it.id), Some(2 << 30)), "{}", etcd.name);
            // 3.4 gives no reason.
            assert_eq!(it.errors == ["alarm:NOSPACE"], etcd.version != "3.4", "{}", etcd.name);
            assert!(snapshots_in(&metrics).is_some_and(|it| it.open == 0 && it.pieces > 0), "{}", etcd.name);
        }
    }

    #[test]
    fn status_is_read_from_the_metrics() {
        let read = |metrics: &str| parse(metrics, r#"{"reason":"ALARM NOSPACE"}"#, ClusterId::new(1), false);
        let it = read(FOLLOWER).unwrap();
        assert_eq!((it.id, it.version.as_str()), (MemberId::new(0x8e9e_05c5_2164_694d), "3.5.33"));
        assert_eq!((it.revision, it.raft_applied, it.raft_index, it.db_in_use), (1_234_567, 7, 9, 16384));
        assert_eq!((it.leader, it.errors), (Some(SOME_LEADER), vec!["alarm:NOSPACE".to_owned()]));
        assert_eq!(read(&FOLLOWER.replace("is_leader 0", "is_leader 1")).unwrap().leader, Some(it.id));
        assert_eq!(read(&FOLLOWER.replace("has_leader 1", "has_leader 0")).unwrap().leader, None);
        assert_eq!(read("404 page not found"), None);
    }
}
