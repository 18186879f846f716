//! Mistakes in the inventory, on the controller and on a new host: each is named, and nothing is changed.

use crate::site::Site;

pub(crate) const CASES: &[crate::Case] = crate::cases![
    before_a_member_is_added,
    before_a_cluster_is_created,
    every_playbook_says_that_nobody_answers
];

/// What is wrong with `$D`, how it is undone, and what the refusal says.
const HOST_FAULTS: [(&str, &str, &str); 4] = [
    (
        "systemd-run --quiet --collect --unit=taken perl -MIO::Socket::INET \
           -e 'my $s = IO::Socket::INET->new(LocalPort => 2380, Listen => 1, ReuseAddr => 1) or die; sleep 600'
         until ss -Hltn | grep -q :2380; do sleep 0.1; done",
        "systemctl stop taken",
        "port 2380 is used|an etcd already runs on|would destroy the member",
    ),
    ("mkdir -p /data/etcd; touch /data/etcd/photos", "rm -r /data/etcd", "/data/etcd contains .*: photos"),
    ("mount -t tmpfs -o ro tmpfs /data", "umount /data", "cannot write to /data: the file system is read-only"),
    ("mount --bind /etc /etc && mount -o remount,ro,bind /etc", "umount /etc", "cannot write to /etc: the file system is read-only"),
];

/// What is wrong with the CA in `files/pki`, and what the refusal says.
const CA_FAULTS: [(&str, &str); 2] = [
    (
        "openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out ca.key",
        "does not match the certificate",
    ),
    (
        "openssl x509 -new -key ca.key -subj /CN=quorate-ca -days -1 -out old.crt; cat ca.crt >>old.crt; mv old.crt ca.crt",
        "expired",
    ),
];

/// The mistakes with which `$D` gets no member.
fn refuses_the_host(site: &Site, line: &str) {
    site.on("$D", "mkdir -p /data");
    for (fault, repair, words) in HOST_FAULTS {
        site.on("$D", fault);
        site.refuses(&format!("{line} -e etcd_min_free=1"), words);
        site.on("$D", repair);
    }
    site.fill("$D", "/data");
    site.refuses(line, "MiB are free");
    site.heal();
    // all faults of a host are named at once
    site.on("$D", "mkdir /data/etcd; touch /data/etcd/photos");
    site.refuses(
        &format!("{line} -e etcd_min_free=99999999"),
        "MiB are free.*; and /data/etcd contains .*: photos",
    );
    site.on("$D", "rm -r /data/etcd");
    for (hours, words) in [(24, "clock is 8[0-9]* s ahead"), (-24, "clock is 8[0-9]* s behind")] {
        site.shift_clocks("$D", hours);
        site.refuses(line, words);
        site.heal();
    }
    for (fault, words) in CA_FAULTS {
        site.here(&format!("cp -a files/pki right; cd files/pki; {fault}"));
        site.refuses(line, words);
        site.here("rm -r files/pki; mv right files/pki");
    }
    site.refuses(&format!("{line} -e etcd_log_level=loud"), "must be one of");
    site.on("$D", "! test -e /etc/etcd/etcd.conf && ! systemctl is-active etcd");
}

/// The refusal while `$D` is a cluster of one, named `foreign`.
fn refuses_a_foreign_member(site: &Site, line: &str, words: &str) {
    site.here("cp inventory.yml before.yml");
    site.list("$D;etcd_cluster=foreign", "");
    site.play("etcd");
    site.here("mv inventory.yml foreign.yml; mv before.yml inventory.yml");
    site.refuses(line, words);
    site.on("$D", "systemctl is-active etcd");
    site.here("quorate play playbooks/etcd.yml -i foreign.yml -t etcd_purge");
}

const CLAIMED: &str = "other: { hosts: { $D: }, vars: { etcd_cluster: other } }";

fn before_a_member_is_added() {
    let site = Site::with_cluster(4, "");
    site.list("$A $B $C $D", "");
    refuses_the_host(&site, "etcd-add -l $D");
    site.refuses("etcd-add -l $D -e etcd_init=new", "etcd_init=new .*: leave it out");
    site.refuses("etcd-migrate -e etcd_to=$D", "name two different hosts");
    site.refuses("etcd-learner", "name the learner");
    site.refuses("etcd-learner -l $D", "etcd_learner: true");
    site.here("sed -i 's/etcd_seq: 13/etcd_seq: 12/' inventory.yml");
    site.refuses("etcd-add -l $D", "have the same etcd_seq");
    site.list("$A $B $C $D", "");
    refuses_a_foreign_member(&site, "etcd-add -l $D", "an etcd already runs on");
    site.add_groups(CLAIMED);
    site.list("$A $B $C $D;etcd_cluster=etcd $F;etcd_cluster=other", "");
    site.refuses("etcd-add -l $D", "the name of another cluster");
    site.is_whole("$A $B $C");
}

fn before_a_cluster_is_created() {
    let site = Site::boot(4);
    // the project has a CA
    site.list("$A", "");
    site.play("etcd");
    site.list("$D;etcd_cluster=new", "");
    refuses_the_host(&site, "etcd");
    refuses_a_foreign_member(&site, "etcd", "belongs to another cluster, foreign");
    site.add_groups(CLAIMED);
    site.list("$D;etcd_cluster=new $F;etcd_cluster=other", "");
    site.refuses("etcd -l $D", "the name of another cluster");
}

fn every_playbook_says_that_nobody_answers() {
    let site = Site::with_cluster(3, "");
    site.play("etcd -t etcd_purge");
    for (line, words) in [
        ("etcd-restart", "no host .*has .*data"),
        ("etcd-check", "no quorum.*connection refused"),
        ("etcd-alarm", "no quorum"),
        ("etcd-defrag", "no member .*answers"),
        ("etcd-cert", "has no etcd"),
        ("etcd-upgrade -e etcd_version=3.5", "no host .*has .*data"),
        ("etcd-backup", "no member answers"),
    ] {
        site.refuses(line, words);
    }
}
