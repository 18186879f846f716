//! A running cluster gets other URLs: from HTTP to TLS, to other ports and addresses.

use crate::members::with_new_address;
use crate::site::Site;

pub(crate) const CASES: &[crate::Case] = crate::cases![
    from_http_to_tls,
    killed_at_seven_steps,
    to_other_ports,
    to_other_addresses,
    with_patroni_and_vip_manager,
    opened_and_finished_to_tls,
    opened_and_given_up,
    opened_and_finished_to_other_ports,
];

const PLAIN: &str = "etcd_safeguard: true, etcd_tls: false";
const TLS: &str = "etcd_safeguard: true";
const PORTS: &str = "etcd_safeguard: true, etcd_port: 3379, etcd_peer_port: 3380";
const MEMBERS: &str = "$A $B $C";
const HTTP: &str = "http://{$A,$B,$C}:2379";
const HTTPS: &str = "https://{$A,$B,$C}:2379";
const OPEN: &str = "etcd-move -e etcd_move=open";
const FINISH: &str = "etcd-move -e etcd_move=finish";

/// The member list and the open ports are those of this scheme and client port, and no others.
#[track_caller]
fn serves_only(site: &Site, scheme: &str, port: u16) {
    let list = site.etcdctl("member list");
    let urls = format!(r", {scheme}://[0-9.]+:{}, {scheme}://[0-9.]+:{port}, false$", port + 1);
    assert_eq!(list.count(&urls), 3, "{}", list.text);
    for host in MEMBERS.split(' ') {
        let open = site.on(host, "ss -Hltn | awk '{ print $4 }' | sort -u");
        assert_eq!(open.count(":[23]3(79|80)$"), 3, "{}", open.text);
        let is_plain =
            site.try_on(host, &format!("curl -sf -m 2 http://127.0.0.1:{port}/health")).has_succeeded;
        assert_eq!(is_plain, scheme == "http", "whether {host} serves without TLS");
    }
    site.has("/app/", 20);
}

fn from_http_to_tls() {
    let site = Site::with_cluster(3, PLAIN);
    site.list(MEMBERS, TLS);
    for line in ["etcd -e etcd_init=existing", "etcd-sync"] {
        site.refuses(line, "without an outage, run quorate move");
    }
    let writer = site.writer("move", &format!("{HTTP} {HTTPS}"));
    site.play_twice("etcd-move");
    writer.verify(HTTPS);
    serves_only(&site, "https", 2379);
    site.changes_nothing("etcd -e etcd_init=existing");
    site.list(MEMBERS, PLAIN);
    site.refuses("etcd-move", "TLS cannot be turned off");
}

fn killed_at_seven_steps() {
    let site = Site::with_cluster(3, PLAIN);
    site.list(MEMBERS, TLS);
    let writer = site.writer("move", &format!("{HTTP} {HTTPS}"));
    for (task, delay) in [
        ("Write the configuration of $B", 100),
        ("Restart etcd on $C", 300),
        ("Release the lock", 0),
        ("Update the URL of", 500),
        ("Publish the new", 200),
        ("Wait until .* is back", 700),
        ("Restart members that run with an older", 400),
    ] {
        site.kill_at("etcd-move", task, delay);
    }
    site.play_twice("etcd-move");
    writer.verify(HTTPS);
    serves_only(&site, "https", 2379);
}

fn to_other_ports() {
    let site = Site::with_cluster(3, TLS);
    site.list(MEMBERS, PORTS);
    let writer = site.writer("move", "https://{$A,$B,$C}:{2379,3379}");
    site.play_twice("etcd-move");
    writer.verify("https://{$A,$B,$C}:3379");
    serves_only(&site, "https", 3379);
}

fn to_other_addresses() {
    let site = Site::with_cluster(3, TLS);
    site.list("$A;etcd_address=10.77.0.110 $B $C", TLS);
    site.refuses("etcd-move", "does not have the address");
    let hosts = [("$A", "10.77.0.110"), ("$B", "10.77.0.111"), ("$C", "10.77.0.112")];
    site.list(&hosts.map(|(host, address)| with_new_address(&site, host, address)).join(" "), TLS);
    let new = "https://10.77.0.{110,111,112}:2379";
    let writer = site.writer("move", &format!("{HTTPS} {new}"));
    site.play_twice("etcd-move");
    writer.verify(new);
    serves_only(&site, "https", 2379);
    site.is_whole("10.77.0.110 10.77.0.111 10.77.0.112");
}

/// PostgreSQL keeps its primary and its connections.
fn with_patroni_and_vip_manager() {
    let site = Site::with_cluster(5, PLAIN);
    site.add_groups(
        "pgsql:\n  hosts: { $D: { pg_seq: 1, pg_role: primary }, $E: { pg_seq: 2, pg_role: replica } }\n  \
         vars: { pg_cluster: pg-test, pg_vip_address: 10.77.0.2/24 }",
    );
    site.list(MEMBERS, PLAIN);
    site.play("pgsql");
    let patronictl = |words: &str| site.on("$D", &format!("patronictl -c /etc/patroni/config.yml {words}"));
    let start =
        || site.on("$D", r#"cd /; su postgres -c "psql -Atc 'select pg_postmaster_start_time()'""#).text;
    let before = start();
    site.list(MEMBERS, TLS);
    site.kill_at("etcd-move", "Check that Patroni and vip-manager work", 300);
    site.play("etcd-move");
    serves_only(&site, "https", 2379);
    patronictl("list").says("pg-test-1 .* Leader");
    patronictl("show-config").lacks("^pause: true");
    assert_eq!(start(), before, "the start of PostgreSQL");
    site.on("$D", "cat /etc/default/vip-manager.yml; ip addr").says("https://").says("10.77.0.2/");
    site.play("pgsql");
    patronictl("switchover pg-test --leader pg-test-1 --candidate pg-test-2 --force").says("Successfully");
    site.changes_nothing("etcd-move");
}

/// Starts `coredns.sh` on `$D`, which is in the group `etcd_clients` from now on.
fn start_the_client(site: &Site, urls: &str) {
    site.add_groups("etcd_clients: { hosts: { $D: } }");
    site.here(r#"ssh $D 'cat >/usr/local/bin/app' <"$SOURCE/tests/hosts/coredns.sh""#);
    site.on(
        "$D",
        &format!(
            r#"mkdir -p /etc/coredns; printf '.:53 {{\n  etcd {{\n    endpoint %s\n  }}\n}}\n' "$(echo {urls})" >/etc/coredns/Corefile
               printf '[Service]\nExecStart=/bin/bash /usr/local/bin/app\nExecReload=/bin/kill -HUP $MAINPID\n' >/etc/systemd/system/coredns.service
               systemctl daemon-reload; systemctl start coredns"#
        ),
    );
}

fn give_the_client_a_certificate(site: &Site) {
    for (from, to) in [("ca.crt", "ca.crt"), ("etcd/root.crt", "client.crt"), ("etcd/root.key", "client.key")]
    {
        site.here(&format!("ssh $D 'mkdir -p /etc/coredns; cat >/etc/coredns/{to}' <files/pki/{from}"));
    }
}

/// The client's next writes go to this URL, and it has lost none so far.
#[track_caller]
fn client_writes_to(site: &Site, url: &str) {
    let next = site
        .on("$D", "timeout 30 tail -n 0 -s 0.1 -f /run/app.written | head -n 3 | tail -n 1 | grep . || journalctl -u coredns -n 20")
        .says(&format!(" {url}$"));
    let number =
        |text: &str| text.split_whitespace().next().and_then(|it| it.parse::<u32>().ok()).expect("a number");
    assert!(number(&site.etcdctl("get app --print-value-only").text) >= number(&next.text));
    site.on("$D", "cat /run/app.lost").lacks(".");
}

/// No other playbook ends what the members serve between `open` and `finish`.
#[track_caller]
fn others_wait_for_the_move(site: &Site) {
    for line in ["etcd -e etcd_init=existing", "etcd-clients", "etcd-sync"] {
        site.refuses(line, "Nothing was changed. To (finish the move|change the URLs).*, run quorate move");
    }
}

fn opened_and_finished_to_tls() {
    let site = Site::with_cluster(4, PLAIN);
    start_the_client(&site, HTTP);
    site.list(MEMBERS, TLS);
    let writer = site.writer("open", HTTP);
    site.refuses("etcd-move", "clients on $D .* connect without TLS");
    site.play_twice(OPEN);
    others_wait_for_the_move(&site);
    client_writes_to(&site, "http://$A:2379");
    writer.verify(HTTP);
    give_the_client_a_certificate(&site);
    site.on("$D", "sed -i s/http:/https:/g /etc/coredns/Corefile; systemctl reload coredns");
    client_writes_to(&site, "https://$A:2379");
    let writer = site.writer("finish", HTTPS);
    site.kill_at(FINISH, "Publish the new", 400);
    site.play(FINISH);
    writer.verify(HTTPS);
    serves_only(&site, "https", 2379);
    client_writes_to(&site, "https://$A:2379");
    site.changes_nothing("etcd-move");
    site.on("$A", "ls /etc/etcd").lacks("copies");
}

/// The old inventory gives the move up, and the next move succeeds.
fn opened_and_given_up() {
    let site = Site::with_cluster(3, PLAIN);
    let writer = site.writer("move", HTTP);
    site.list(MEMBERS, TLS);
    site.play(OPEN);
    site.list(MEMBERS, PLAIN);
    site.play_twice("etcd-move");
    writer.verify(HTTP);
    serves_only(&site, "http", 2379);
    site.changes_nothing("etcd -e etcd_init=existing");
    site.list(MEMBERS, TLS);
    site.play("etcd-move");
    serves_only(&site, "https", 2379);
}

fn opened_and_finished_to_other_ports() {
    let site = Site::with_cluster(4, TLS);
    give_the_client_a_certificate(&site);
    start_the_client(&site, HTTPS);
    let writer = site.writer("move", "https://{$A,$B,$C}:{2379,3379}");
    site.list(MEMBERS, PORTS);
    site.play(OPEN);
    others_wait_for_the_move(&site);
    client_writes_to(&site, "https://$A:2379");
    site.list(MEMBERS, TLS);
    site.play("etcd-move");
    serves_only(&site, "https", 2379);
    site.list(MEMBERS, PORTS);
    site.play(OPEN);
    site.kill_at(FINISH, "Update the endpoints of CoreDNS", 200);
    site.play(FINISH);
    writer.verify("https://{$A,$B,$C}:3379");
    serves_only(&site, "https", 3379);
    client_writes_to(&site, "https://$A:3379");
    site.on("$D", "cat /etc/coredns/Corefile")
        .says("endpoint https://$A:3379 https://$B:3379 https://$C:3379$");
    site.changes_nothing("etcd-move");
}
