//! New certificates and new CAs, also when the old ones are lost, expired or mixed up.

use crate::members::kill_and_repeat;
use crate::site::{SAFE, Site};

pub(crate) const CASES: &[crate::Case] = crate::cases![
    another_ca_after_the_old_one_has_expired,
    another_ca_after_the_old_one_has_expired_and_a_kill,
    key_of_the_ca_is_offline,
    ca_is_not_in_this_clone,
    members_trust_different_cas,
    clocks_of_the_hosts_are_behind,
];

const RENEW: &str = "etcd-cert -e etcd_cert=renew";
const NEW_CA: &str = "etcd-cert -e etcd_cert=ca";

const SHORT_LIVED_CA: &str = r#"
- hosts: localhost
  gather_facts: false
  connection: local
  vars: { pki: "{{ playbook_dir }}/files/pki" }
  tasks:
    - file: { path: "{{ pki }}", state: directory, mode: "0700" }
    - community.crypto.openssl_privatekey: { path: "{{ pki }}/ca.key", type: ECC, curve: secp256r1, format: pkcs8, mode: "0600" }
    - community.crypto.openssl_csr_pipe:
        privatekey_path: "{{ pki }}/ca.key"
        common_name: quorate-ca
        use_common_name_for_san: false
        basic_constraints: ["CA:TRUE"]
        basic_constraints_critical: true
        key_usage: [keyCertSign, cRLSign]
        key_usage_critical: true
      register: request
    - community.crypto.x509_certificate:
        path: "{{ pki }}/ca.crt"
        provider: selfsigned
        privatekey_path: "{{ pki }}/ca.key"
        csr_content: "{{ request.csr }}"
        selfsigned_not_before: -5m
        selfsigned_not_after: +60s
"#;

/// Every handshake fails from a certain second on.
fn outlive_the_ca(replace: impl FnOnce(&Site)) {
    let site = Site::boot(3);
    site.write("short.yml", SHORT_LIVED_CA);
    site.here("quorate play short.yml -i localhost,");
    site.list("$A $B $C", "");
    site.play("etcd");
    site.put("/app/", 20);
    site.here("while openssl x509 -in files/pki/ca.crt -noout -checkend 0; do sleep 1; done");
    site.on("$C", "systemctl restart --no-block etcd");
    site.refuses("etcd-cert", "the CA expired on");
    site.refuses("etcd -e etcd_init=existing", "expired");
    site.try_on("$A", "etcdctl get /app/1").fails();
    replace(&site);
    site.is_whole("$A $B $C");
    site.here("openssl x509 -in files/pki/ca.crt -noout -checkend 86400");
    site.changes_nothing("etcd -e etcd_init=existing");
    site.changes_nothing("etcd-cert");
}

fn another_ca_after_the_old_one_has_expired() {
    outlive_the_ca(|site| drop(site.play(NEW_CA)));
}

fn another_ca_after_the_old_one_has_expired_and_a_kill() {
    outlive_the_ca(|site| kill_and_repeat(site, NEW_CA));
}

fn key_of_the_ca_is_offline() {
    let site = Site::with_cluster(3, SAFE);
    site.refuses("etcd-cert -e etcd_cert=ca_issue", "there is no new CA");
    site.here("rm files/pki/ca.key; cp files/pki/ca.crt before.crt");
    site.changes_nothing("etcd-cert");
    site.changes_nothing("etcd -e etcd_init=existing");
    site.refuses(RENEW, "ca.key does not exist, and is needed");
    site.here("cmp before.crt files/pki/ca.crt");
    site.is_whole("$A $B $C");
}

/// A colleague's clone has no `files/pki`. Another CA reaches the members only if the user asks for one.
fn ca_is_not_in_this_clone() {
    let site = Site::with_cluster(3, SAFE);
    site.here("rm -r files/pki");
    for line in ["etcd -e etcd_init=existing -t etcd_cert", "etcd-cert"] {
        site.refuses(line, "trusts the CA in .*ca.crt is missing");
    }
    site.here("test ! -e files/pki/ca.crt");
    site.is_whole("$A $B $C");
    site.play(NEW_CA);
    site.is_whole("$A $B $C");
    site.changes_nothing("etcd -e etcd_init=existing");
}

fn members_trust_different_cas() {
    let site = Site::with_cluster(4, SAFE);
    site.here("mv files/pki right");
    site.list("$D", SAFE);
    site.play("etcd");
    site.here(
        "for file in ca.crt server.crt server.key; do ssh $D cat /etc/etcd/$file | ssh $C \"cat >/etc/etcd/$file\"; done
         rm -r files/pki; mv right files/pki",
    );
    site.list("$A $B $C", SAFE);
    site.on("$C", "systemctl restart --no-block etcd");
    site.on("$B", "systemctl stop etcd");
    site.refuses("etcd-cert", "trusts the CA in");
    site.refuses("etcd-recover -e etcd_recover=etcd", "certificates are wrong");
    site.play(NEW_CA);
    site.is_whole("$A $B $C");
}

fn clocks_of_the_hosts_are_behind() {
    let site = Site::with_cluster(3, SAFE);
    site.shift_clocks("$A $B $C", -1);
    site.play(RENEW);
    site.is_whole("$A $B $C");
    site.shift_clocks("$A $B $C", -48);
    site.refuses(RENEW, "clock of .* behind");
    site.heal();
    site.is_whole("$A $B $C");
}
