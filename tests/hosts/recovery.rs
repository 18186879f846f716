//! The options of backup and restore, a recovery at other addresses, and a start that the guard refuses.

use crate::client::SNAPSHOT;
use crate::members::with_new_address;
use crate::site::{SAFE, Site};

pub(crate) const CASES: &[crate::Case] = crate::cases![
    backup_rotates_encrypts_and_is_restored,
    restore_a_snapshot,
    all_addresses_have_changed,
    playbook_of_others_starts_no_member_without_data,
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
