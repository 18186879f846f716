//! A cluster has lost disks or its majority: recover, restore, and the members that must not start.

use crate::client::{LOSE_DATA, SNAPSHOT};
use crate::members::{START_BLANK, with_new_address};
use crate::site::{SAFE, Site};

pub(crate) const CASES: &[crate::Case] = crate::cases![
    backup_rotates_encrypts_and_is_restored,
    restore_a_snapshot,
    majority_is_lost,
    all_addresses_have_changed,
    member_that_lost_its_disk_never_votes_again,
    member_without_data_founds_no_cluster,
    playbook_of_others_starts_no_member_without_data,
    refusals_name_only_commands_that_are_accepted,
    standing_learner_is_all_that_is_left,
    standing_learner_beside_a_dead_voter_and_a_lost_site,
    standing_learner_and_one_voter_are_left,
    learner_is_ahead_of_the_last_voter,
    survivor_is_the_one_with_the_last_entry,
];

const RECOVER: &str = "etcd-recover -e etcd_recover=etcd";

fn backup_rotates_encrypts_and_is_restored() {
    let site = Site::with_cluster(3, "");
    for _ in 0..3 {
        site.play("etcd-backup -e etcd_backup_keep=2; sleep 1");
    }
    assert_eq!(site.here("ls files/backup/etcd/*.db").count("db$"), 2);
    site.changes_nothing("etcd-backup -e etcd_backup_max_age=600");
    site.write("pass", "pass\n");
    site.write("wrong", "other\n");
    site.play("etcd-backup -e etcd_backup_passphrase=pass");
    // etcd's format: the store, and its SHA-256
    site.here("cp files/backup/etcd/*.db.vault s.vault; quorate vault decrypt --vault-password-file pass --output s.db s.vault");
    let hash = site.here("tail -c 32 s.db | od -An -tx1 | tr -d ' \\n'").trimmed();
    site.here("head -c -32 s.db | sha256sum").says(&format!("^{hash} "));
    site.put("/late/", 1);
    let restore = "etcd-restore -e etcd_snapshot=s.vault -e etcd_restore=etcd";
    site.refuses(restore, "is encrypted: pass a file");
    site.refuses(&format!("{restore} -e etcd_backup_passphrase=wrong"), "cannot be decrypted");
    site.play(&format!("{restore} -e etcd_backup_passphrase=pass"));
    site.is_whole("$A $B $C");
    site.has("/late/", 0);
    site.on("$A", "! test -e /data/etcd.snapshot");
}

fn restore_a_snapshot() {
    let site = Site::with_cluster(3, "");
    site.play("etcd-backup");
    site.put("/late/", 1);
    site.here(&format!("cp {SNAPSHOT} s.db; head -c -100 s.db >cut.db; {{ head -c 4096 s.db; printf X; tail -c +4098 s.db; }} >flipped.db"));
    site.changes_nothing("etcd-restore -e etcd_snapshot=s.db");
    site.refuses("etcd-restore -e etcd_snapshot=cut.db -e etcd_restore=etcd", "no hash at its end");
    site.refuses("etcd-restore -e etcd_snapshot=flipped.db -e etcd_restore=etcd", "is damaged");
    site.try_here("cp s.db 'my backup.db'; quorate restore 'my backup.db' -i inventory.yml")
        .says("quorate restore 'my backup.db' .*--yes");
    site.has("/late/", 1);
    site.play_twice("etcd-restore -e etcd_snapshot=s.db -e etcd_restore=etcd")
        .says("WRITES SINCE THEN ARE KEPT");
    site.is_whole("$A $B $C");
    site.has("/late/", 0);
}

fn majority_is_lost() {
    let site = Site::with_cluster(3, "");
    site.changes_nothing("etcd-recover");
    // after its restart, it is not the leader
    site.on("$B", &format!("systemctl restart etcd; {START_BLANK} && systemctl stop etcd"));
    site.on("$C", "systemctl kill -s KILL etcd; systemctl stop etcd");
    site.refuses("etcd-recover", "a majority of the members still has its data");
    site.on("$C", "rm -r /data/etcd/member");
    site.changes_nothing("etcd-recover");
    site.play(RECOVER);
    site.is_whole("$A $B $C");
}

fn all_addresses_have_changed() {
    let site = Site::with_cluster(3, SAFE);
    let hosts = [("$A", "10.77.0.110"), ("$B", "10.77.0.111"), ("$C", "10.77.0.112")];
    site.list(&hosts.map(|(host, address)| with_new_address(&site, host, address)).join(" "), SAFE);
    site.on("$A $B $C", "systemctl stop etcd");
    site.try_play("etcd -e etcd_init=existing -e etcd_launch_timeout=5").fails();
    site.play("etcd-recover").says("a recovery loses no writes");
    site.play(RECOVER);
    site.is_whole("10.77.0.110 10.77.0.111 10.77.0.112");
}

/// One member is off with the newest data, one has lost its disk, and one is stale. If the second came back under its old
/// name, the two would elect the stale one.
fn member_that_lost_its_disk_never_votes_again() {
    let site = Site::with_cluster(3, SAFE);
    site.cut("$C");
    site.put("/paid/", 20);
    site.power_off("$A");
    site.on("$B", "systemctl stop etcd; mv /data/etcd /unmounted; systemctl start --no-block etcd");
    site.heal();
    site.refuses("etcd -e etcd_init=existing -l $B", "its data is gone.*Next, .*: quorate recover");
    site.power_on();
    site.wait_for_quorum();
    site.has("/paid/", 20);
    site.play("etcd-sync");
    site.is_whole("$A $B $C");
    site.has("/paid/", 20);
}

fn member_without_data_founds_no_cluster() {
    let site = Site::with_cluster(3, SAFE);
    site.on("$A $B $C", "systemctl stop etcd");
    site.on("$C", "rm -r /data/etcd");
    site.refuses("etcd", "other hosts still have data of an existing one .*, but $C has none");
    site.try_on("$C", "systemctl start etcd").fails();
    site.play("etcd-sync");
    site.is_whole("$A $B $C");
}

/// A unit of others would start without its data, and the member would vote as if it were new.
fn playbook_of_others_starts_no_member_without_data() {
    let site = Site::with_cluster(3, SAFE);
    site.on(
        "$C",
        r"cd /etc/systemd/system; rm -r etcd.service*
          printf '[Service]\nUser=etcd\nExecStart=/usr/bin/etcd --config-file /etc/etcd/etcd.conf\n' >etcd.service
          systemctl daemon-reload",
    );
    site.write(
        "wipe.yml",
        "
- hosts: etcd
  gather_facts: false
  tasks:
    - service: { name: etcd, state: stopped }
    - file: { path: /data/etcd/member, state: absent }
    - service: { name: etcd, state: started }",
    );
    site.try_here("quorate play wipe.yml -i inventory.yml -l $C").fails().says(r"refused\[G0122\]");
    site.on("$C", "! systemctl is-active etcd");
    site.play("etcd-replace -l $C");
    site.is_whole("$A $B $C");
}

/// `etcd.yml` and the guard see too little to know whether `replace` or `recover` would work.
fn refusals_name_only_commands_that_are_accepted() {
    let site = Site::with_cluster(3, SAFE);
    site.refuses("etcd", "would destroy the member.*Next, .*: quorate sync -i inventory.yml");
    site.on("$C", "systemctl stop etcd; rm -r /data/etcd/member");
    let join = "etcd -e etcd_init=existing -l $C";
    let start = "quorate run $C -b -i inventory.yml -m service -a 'name=etcd state=started'";
    site.refuses(join, "Next, if the data is lost: quorate replace $C -i inventory.yml");
    site.try_here(start).fails().says("G0122").says("quorate replace $C -i inventory.yml");
    site.on("$B", "systemctl stop etcd");
    for refused in [site.try_play(join), site.try_here(start)] {
        refused.fails().says("Next: quorate sync -i inventory.yml").lacks("quorate (replace|recover)");
    }
    site.play("etcd-sync");
    site.is_whole("$A $B $C");
}

fn with_a_learner() -> Site {
    let site = Site::with_cluster(4, SAFE);
    site.list("$A $B $C $D;etcd_learner=true", SAFE);
    site.play("etcd-learner -l $D");
    site.has_members("$A $B $C", "$D");
    site
}

fn standing_learner_is_all_that_is_left() {
    let site = with_a_learner();
    site.on("$A", "cat /etc/profile.d/etcdctl.sh").lacks("$D");
    site.changes_nothing("etcd-sync");
    site.on("$A $B $C", LOSE_DATA);
    site.play(RECOVER);
    site.is_whole("$A $B $C $D");
}

fn standing_learner_beside_a_dead_voter_and_a_lost_site() {
    let mut site = with_a_learner();
    site.on("$C", LOSE_DATA);
    site.wait_for_quorum();
    site.refuses("etcd-replace -l $C", "$D is a learner, and etcd allows one learner at a time");
    site.play("etcd-sync");
    site.has_members("$A $B $C", "$D");
    site.power_off("$A $B $C");
    site.try_play(RECOVER).fails().says("--fenced $A,$B,$C");
    site.play(&format!("{RECOVER} -e etcd_fenced=$A,$B,$C"));
    site.asked = "$D";
    site.is_whole("$D");
}

/// Once a snapshot was taken, releases before 3.5.25 keep a learner through the start as a cluster of one.
fn standing_learner_and_one_voter_are_left() {
    let site = with_a_learner();
    site.on("$A $B $C $D", "echo 'snapshot-count: 10' >>/etc/etcd/etcd.conf");
    site.play("etcd-restart");
    site.put("/more/", 60);
    site.on("$A", "ls /data/etcd/member/snap/*.snap");
    site.on("$B $C", LOSE_DATA);
    site.play(RECOVER);
    site.has_members("$A $B $C", "$D");
    site.has("/more/", 60);
}

/// The site of two voters burns. The third voter was cut off before the last writes; a learner has them.
fn learner_is_ahead_of_the_last_voter() {
    let mut site = with_a_learner();
    site.cut("$C");
    site.put("/paid/", 20);
    site.power_off("$A $B");
    site.on("$D", "systemctl kill -s KILL etcd");
    site.heal();
    site.play("etcd-recover").says("host with the newest data: $D");
    site.play(&format!("{RECOVER} -e etcd_fenced=$A,$B"));
    site.asked = "$D";
    site.is_whole("$C $D");
    site.has("/paid/", 20);
}

/// A member that was alone for a while has seen higher terms, and fewer entries.
fn survivor_is_the_one_with_the_last_entry() {
    let site = Site::boot(5);
    site.list("$A $B $C $D $E", SAFE);
    site.play("etcd");
    site.on("$E", "systemctl stop etcd");
    site.put("/app/", 40);
    site.on("$B $C $D", LOSE_DATA);
    site.on("$A", "systemctl stop etcd");
    // without pre-vote, it stands for election again and again
    site.on("$E", "sed -i 's/^pre-vote: .*/pre-vote: false/' /etc/etcd/etcd.conf; systemctl start --no-block etcd; sleep 12; systemctl stop etcd");
    site.changes_nothing("etcd-recover").says("host with the newest data: $A");
}
