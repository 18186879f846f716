//! The unit and the configuration of a member, where the planner's scenarios do not look.

use crate::cluster::Cluster;
use libtest_mimic::Failed;

/// systemd waits five seconds before it starts the unit again.
const RESTARTS: &str =
    "systemctl reset-failed etcd; systemctl start etcd; sleep 12; systemctl show --value -p NRestarts etcd";

pub(crate) fn member_removed_by_hand_stays_stopped() -> Result<(), Failed> {
    let cluster = Cluster::create(100, 3, false)?;
    cluster.on(0, "for i in $(seq 30); do etcdctl member remove $(etcdctl member list | grep etcd-2, | cut -d, -f1) && exit; sleep 1; done; exit 1")?;
    cluster.on(2, "while systemctl is-active -q etcd; do sleep 1; done")?;
    // about one start in ten ends with another status, and is repeated
    match cluster.on(2, RESTARTS)?.lines().find_map(|line| line.parse::<u32>().ok()) {
        Some(0 | 1) => Ok(()),
        restarts => Err(format!("its restarts: {restarts:?}").into()),
    }
}

pub(crate) fn log_file_that_etcd_cannot_write_is_refused() -> Result<(), Failed> {
    let cluster = Cluster::create(101, 3, false)?;
    let (has_succeeded, said) = cluster.quorate(r#"sync -e {"etcd_log_outputs":["/var/log/etcd.log"]}"#)?;
    if has_succeeded || !said.contains("the user etcd cannot write to /var/log/etcd.log") {
        return Err(said.into());
    }
    Ok(cluster.check_members()?)
}
