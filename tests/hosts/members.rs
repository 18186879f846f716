//! Members come and go: add, remove, replace, migrate, restart and sync.

use crate::client::LOSE_DATA;
use crate::site::{SAFE, Site};

pub(crate) const CASES: &[crate::Case] = crate::cases![
    add_a_member_behind_a_firewall_and_remove_it,
    migrate_with_the_data,
    sync_swaps_a_host,
    two_dead_members_of_five,
    no_learner_is_waited_for_while_the_voters_are_stopped,
    line_of_a_removed_member_reaches_no_client,
    one_address_has_changed,
    two_runs_exclude_each_other,
];

/// `$E` is a client whose `etcdctl` Quorate sets up.
fn with_a_client() -> Site {
    let mut site = Site::boot(5);
    site.add_groups("infra: { hosts: { $E: } }");
    site.list("$A $B $C", "");
    site.play("etcd");
    site.asked = "$E";
    site.put("/app/", 20);
    site
}

fn add_a_member_behind_a_firewall_and_remove_it() {
    let site = with_a_client();
    site.list("$A $B $C $D", "");
    site.under_load("$A $B $C $D", || {
        // it dials the others, and they cannot dial it
        site.on("$D", "ip rule add ipproto tcp sport 2380 blackhole");
        site.refuses("etcd-add -l $D", "$A cannot connect to $D:2380");
        site.try_play("etcd-add -l $D -e etcd_firewall=ignore")
            .fails()
            .says("cannot connect to .*$D:2380.*run the same command again");
        site.on("$D", "ip rule del ipproto tcp sport 2380 blackhole");
        site.here("ls files/backup/etcd/*.db");
        site.play_twice("etcd-add -l $D");
    });
    site.on("$E", "cat /etc/profile.d/etcdctl.sh").says("$D");
    site.on("$A", "cat /etc/etcd/etcd.conf").says("^initial-cluster:.*$D");
    let writer = site.writer("removal", "https://{$A,$B,$C,$D}:2379");
    site.play_twice("etcd-rm -l $D");
    writer.verify("https://{$A,$B,$C}:2379");
    site.is_whole("$A $B $C");
    site.on("$D", "! test -e /etc/etcd/etcd.conf");
    site.on("$E", "cat /etc/profile.d/etcdctl.sh").lacks("$D");
}

fn member_id(site: &Site, host: &str) -> String {
    site.etcdctl(&format!("member list | grep {host}:2380 | cut -d, -f1")).says("^[0-9a-f]+$").trimmed()
}

fn migrate_with_the_data() {
    let site = Site::with_cluster(4, "");
    let id = member_id(&site, "$C");
    site.list("$A $B $C $D", "");
    // what a run leaves that was killed before the cluster heard of the new address
    site.here(
        "ssh $C 'systemctl stop etcd; tar -S -C /data/etcd -c member' |
         ssh $D 'mkdir -p -m 700 /data/etcd/.moving; tar -S -C /data/etcd/.moving -x'",
    );
    site.under_load("$A $B $D", || {
        drop(site.play_twice("etcd-migrate -e etcd_from=$C -e etcd_to=$D -e etcd_by=data"));
    });
    assert_eq!(member_id(&site, "$D"), id);
}

fn sync_swaps_a_host() {
    let site = with_a_client();
    site.list("$A $B $D", "");
    site.under_load("$A $B $D", || drop(site.play_twice("etcd-sync")));
    site.on("$C", "! test -e /etc/etcd/etcd.conf");
    site.on("$E", "cat /etc/profile.d/etcdctl.sh").lacks("$C");
}

/// The member starts without its data, which its unit would refuse. That leaves a log without an entry.
pub(crate) const START_BLANK: &str = r#"systemctl kill -s KILL etcd; systemctl stop etcd; rm -r /data/etcd/member
    touch /etc/etcd/joining; systemctl reset-failed etcd; systemctl start --no-block etcd
    for i in $(seq 240); do [ "$(systemctl show -P NRestarts etcd)" = 0 ] && ! systemctl is-failed -q etcd || break; sleep 0.25; done
    rm /etc/etcd/joining; ls /data/etcd/member/wal"#;

/// etcd lets no member in while another one is dead. What the guard would refuse is refused before clients are told.
fn two_dead_members_of_five() {
    let site = Site::boot(5);
    site.list("$A $B $C $D $E", SAFE);
    site.play("etcd");
    site.put("/app/", 20);
    site.on("$C", LOSE_DATA);
    site.wait_for_quorum();
    site.refuses("etcd-rm -l $B", "while others are not healthy");
    site.on("$A", "cat /etc/profile.d/etcdctl.sh").says("$B");
    site.on("$D", LOSE_DATA);
    site.wait_for_quorum();
    site.refuses("etcd-replace -l $C", "others are not healthy .$D");
    site.play("etcd-sync -e etcd_sync_destroy=2");
    site.is_whole("$A $B $C $D $E");
}

fn no_learner_is_waited_for_while_the_voters_are_stopped() {
    let site = Site::with_cluster(4, "");
    site.list("$A $B $C $D", "");
    site.on("$B $C", "systemctl stop etcd");
    let wait = "quorate run $D -i inventory.yml -m etcd_health -a 'expect=learner timeout=86400'";
    site.try_here(wait).fails().says("not running on ($B, $C|$C, $B)").says("quorate sync");
}

fn line_of_a_removed_member_reaches_no_client() {
    let site = Site::with_cluster(4, SAFE);
    site.play("etcd-rm -l $C");
    site.is_whole("$A $B");
    site.on("$C", "! systemctl is-failed etcd");
    site.play("etcd -e etcd_init=existing -t etcd_env -l $A");
    site.on("$A", "cat /etc/profile.d/etcdctl.sh").lacks("$C");
    site.add_groups(
        "pgsql:\n  hosts: { $D: { pg_seq: 1, pg_role: primary } }\n  \
         vars: { pg_cluster: pg-test, pg_etcd_user: app, pg_etcd_password: secret }",
    );
    site.list("$A $B $C", SAFE);
    site.on("$D", "getent group postgres || groupadd postgres; mkdir -p /etc/patroni");
    site.play("pgsql -t pg_conf");
    site.on("$D", "cat /etc/patroni/config.yml").says("$A:2379").lacks("$C:2379").says(r#"username: "app""#);
}

/// Gives a host a second address, from which it does not dial, and returns its entry of the inventory with that one.
pub(crate) fn with_new_address(site: &Site, host: &str, address: &str) -> String {
    site.on(host, &format!("ip addr add {address}/24 dev eth0"));
    format!("{host};etcd_address={address};etcd_sans=['IP:{host}']")
}

fn one_address_has_changed() {
    let site = Site::with_cluster(3, SAFE);
    let id = member_id(&site, "$C");
    site.list(&format!("$A $B {}", with_new_address(&site, "$C", "10.77.0.112")), SAFE);
    site.play("etcd-sync -t etcd_diff").says("move $C: its address is https://$C:2380 in the cluster");
    site.play_twice("etcd-sync");
    site.is_whole("$A $B 10.77.0.112");
    assert_eq!(member_id(&site, "10.77.0.112"), id);
}

fn two_runs_exclude_each_other() {
    let site = Site::with_cluster(3, "");
    let hold = "{ etcd_lock: }, { file: { path: '{{ playbook_dir }}/held', state: touch }, delegate_to: localhost }, { pause: { minutes: 5 } }";
    site.write("hold.yml", &format!("- {{ hosts: $A, gather_facts: false, tasks: [{hold}] }}"));
    site.write("want.yml", "- { hosts: $B, gather_facts: false, tasks: [{ etcd_lock: { timeout: 1 } }] }");
    let script = "quorate play hold.yml -i inventory.yml & p=$!
        until [ -e held ]; do kill -0 $p || exit; sleep 0.1; done
        quorate play want.yml -i inventory.yml; status=$?; kill -9 $p; wait $p; exit $status";
    site.try_here(script).fails().says("another run is working on cluster").says("held by .*process");
    // nobody waits for the lease of an owner that is dead
    site.here("quorate play want.yml -i inventory.yml");
}

/// Kills the controller within seven seconds, at a time that `QUORATE_SEED` changes, and runs the playbook again.
#[track_caller]
pub(crate) fn kill_and_repeat(site: &Site, line: &str) {
    let seed: u32 = std::env::var("QUORATE_SEED").map_or(11, |seed| seed.parse().expect("a number"));
    let delay = line.bytes().fold(seed, |hash, byte| hash.wrapping_mul(31) ^ u32::from(byte)) % 7000;
    site.kill_at(line, "", delay);
    site.play(line);
}
