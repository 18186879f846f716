//! What the modules and the playbooks for clients do while members come and go, and a member with another address.

use crate::site::{SAFE, Site};

pub(crate) const CASES: &[crate::Case] = crate::cases![
    no_learner_is_waited_for_while_the_voters_are_stopped,
    line_of_a_removed_member_reaches_no_client,
    one_address_has_changed,
    two_runs_exclude_each_other,
];

fn member_id(site: &Site, host: &str) -> String {
    site.etcdctl(&format!("member list | grep {host}:2380 | cut -d, -f1")).says("^[0-9a-f]+$").trimmed()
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
