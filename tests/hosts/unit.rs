//! The unit and the configuration of a member.

use crate::site::Site;

pub(crate) const CASES: &[crate::Case] =
    crate::cases![member_removed_by_hand_stays_stopped, log_file_that_etcd_cannot_write_is_refused];

fn member_removed_by_hand_stays_stopped() {
    let site = Site::with_cluster(3, "");
    site.on("$A", "for i in $(seq 30); do etcdctl member remove $(etcdctl member list | grep $C | cut -d, -f1) && exit; sleep 1; done; exit 1");
    site.on("$C", "while systemctl is-active -q etcd; do sleep 1; done");
    // systemd waits five seconds before it starts the unit again; about one start in ten ends with another status
    site.on(
        "$C",
        "systemctl reset-failed etcd; systemctl start etcd; sleep 12; systemctl show -P NRestarts etcd",
    )
    .says("^[01]$");
}

fn log_file_that_etcd_cannot_write_is_refused() {
    let site = Site::with_cluster(3, "");
    site.list("$A $B $C", "etcd_log_outputs: [/var/log/etcd.log]");
    site.try_play("etcd-sync").fails().says("the user etcd cannot write to /var/log/etcd.log");
    site.is_whole("$A $B $C");
}
