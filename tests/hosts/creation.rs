//! `etcd.yml` creates a cluster, or builds one again, and costs nobody's data.

use crate::client::SNAPSHOT;
use crate::site::{SAFE, Site};

pub(crate) const CASES: &[crate::Case] = crate::cases![
    killed_creation_is_finished_with_the_safeguard_on,
    members_that_served_unseen_are_no_new_cluster,
    rebuild_keeps_a_snapshot,
    rebuild_of_a_stopped_cluster_keeps_the_last_copy,
    namesake_of_another_project_is_left_alone,
    data_directory_is_a_mount_point,
    inventory_names_another_data_directory,
];

fn killed_creation_is_finished_with_the_safeguard_on() {
    let site = Site::boot(3);
    site.list("$A $B $C", SAFE);
    site.kill_at("etcd", "Start etcd", 0);
    site.on("$B", "systemctl stop etcd; rm -rf /data/etcd/member");
    site.play("etcd");
    site.put("/app/", 20);
    site.is_whole("$A $B $C");
}

fn members_that_served_unseen_are_no_new_cluster() {
    let site = Site::boot(3);
    site.list("$A $B $C", SAFE);
    site.on("$A $B $C", "ip rule add ipproto tcp dport 2380 blackhole");
    site.try_play("etcd -e etcd_launch_timeout=0").fails();
    site.on("$A $B $C", "ip rule del ipproto tcp dport 2380 blackhole");
    site.wait_for_quorum();
    site.on("$A", "cat /etc/etcd/etcd.conf").says("state: new");
    site.put("/app/", 20);
    site.on("$A $B $C", "systemctl stop etcd; mv /data/etcd /unmounted");
    site.refuses("etcd", "was a member of an existing one, whose data is on no host of this run");
    site.on("$A $B $C", "rm -rf /data/etcd; mv /unmounted /data/etcd");
    site.play("etcd");
    site.is_whole("$A $B $C");
    site.changes_nothing("etcd -t etcd_conf");
}

fn rebuild_keeps_a_snapshot() {
    let site = Site::with_cluster(3, "etcd_safeguard: false");
    for _ in 0..4 {
        site.play("etcd");
    }
    site.has("/app/", 0);
    site.play("etcd -t etcd_purge");
    site.on("$A", "! test -e /etc/etcd");
    site.play("etcd-restore -e etcd_snapshot=$(grep -la /app/20 files/backup/etcd/etcd-purged-*.db) -e etcd_restore=etcd");
    site.is_whole("$A $B $C");
}

fn rebuild_of_a_stopped_cluster_keeps_the_last_copy() {
    let site = Site::with_cluster(3, "etcd_safeguard: false");
    site.on("$A $B $C", "systemctl stop etcd");
    for _ in 0..5 {
        site.play("etcd");
    }
    site.on("$A", "grep -la /app/20 /data/etcd.purged-*/member/snap/db");
}

/// Another project calls its cluster `etcd`, too, and has one host in common.
fn namesake_of_another_project_is_left_alone() {
    let site = Site::with_cluster(4, SAFE);
    site.list("$C $D", "etcd_safeguard: false");
    site.here("mkdir other; mv inventory.yml other/");
    for tags in ["all", "etcd_clean"] {
        let run = site.try_here(&format!("quorate play playbooks/etcd.yml -i other/inventory.yml -t {tags}"));
        run.fails().says("is a member of another cluster, whose members are").lacks("changed=[1-9]");
    }
    site.is_whole("$A $B $C");
}

/// A mount point cannot be renamed.
fn data_directory_is_a_mount_point() {
    let site = Site::boot(4);
    site.on(
        "$A $B $C $D",
        "mkdir -p /data/etcd; mount -t tmpfs -o size=1500m none /data/etcd; mkdir /data/etcd/lost+found",
    );
    site.list("$A $B $C", "etcd_safeguard: false");
    site.play("etcd");
    site.put("/app/", 20);
    site.play("etcd-backup");
    site.here(&format!("cp {SNAPSHOT} s.db"));
    site.play_twice("etcd-restore -e etcd_snapshot=s.db -e etcd_restore=etcd");
    site.list("$A $B $C $D", SAFE);
    for _ in 0..2 {
        site.play("etcd-add -l $D");
        site.is_whole("$A $B $C $D");
        site.play("etcd-rm -l $D");
        site.is_whole("$A $B $C");
    }
    site.list("$A $B $C", "etcd_safeguard: false");
    site.play("etcd");
    site.has("/app/", 0);
    site.on("$A", "mountpoint /data/etcd && ls -d /data/etcd/.aside/etcd.purged-*/member");
}

fn inventory_names_another_data_directory() {
    let site = Site::with_cluster(3, SAFE);
    site.list("$A;etcd_data=/data/other $B $C", SAFE);
    for line in ["etcd -e etcd_init=existing", "etcd -e etcd_init=existing -t etcd_conf", "etcd-sync"] {
        site.refuses(line, "has its data in /data/etcd, but etcd_data is /data/other");
    }
    site.list("$A $B $C", SAFE);
    site.play("etcd-restart");
    site.is_whole("$A $B $C");
    // a cluster that may be built again begins in the new directory
    site.list("$A;etcd_data=/data/other $B $C", "etcd_safeguard: false");
    site.play("etcd");
    site.on("$A", "test -d /data/other/member && etcdctl endpoint health --cluster");
}
