//! Computes values for host `b` of a cluster of three units, with some variables replaced.

mod border;

use crate::vars::{Result, Variables, json};
use quorate_value::Value;
use serde_json::{Value as Json, json};

/// The variables of a task. `hostvars` and `groups` are among them. Those of the role that are not given are computed.
/// The second field is a variable that is not defined; all others are, if only as null.
struct Given(Json, Option<&'static str>);

impl Variables for Given {
    fn is_defined(&self, name: &str) -> Result<bool> {
        Ok(self.1 != Some(name))
    }

    fn get(&self, name: &str) -> Result<Value> {
        if self.1 == Some(name) {
            return Ok(Value::Null);
        }
        let computed = [
            "hosts",
            "here",
            "rest",
            "members",
            "listen_urls",
            "learners",
            "clientless",
            "admins",
            "paths",
            "program",
            "listed",
        ];
        match (self.0.get(name), name.strip_prefix("etcd_")) {
            (Some(value), _) => Ok(Value::from(value.clone())),
            (None, Some("me")) => Ok(self.get("etcd_members")?.get("b").cloned().unwrap_or_default()),
            (None, Some(short)) if computed.contains(&short) => crate::compute(short, self),
            (None, _) => Ok(Value::Null),
        }
    }

    fn of_hosts(&self, hosts: &[String], path: &str) -> Result<Vec<Value>> {
        let value =
            |host: &String| path.split('.').fold(&self.0["hostvars"][host], |at, key| &at[key]).clone();
        Ok(hosts.iter().map(value).map(Value::from).collect())
    }

    fn group(&self, name: &str) -> Vec<String> {
        serde_json::from_value(self.0["groups"][name].clone()).unwrap_or_default()
    }
}

fn merge(into: &mut Json, changes: &Json) {
    match changes.as_object().filter(|_| into.is_object()) {
        Some(entries) => entries.iter().for_each(|(key, value)| merge(&mut into[key], value)),
        None => into.clone_from(changes),
    }
}

fn compute(name: &str, changes: &[&Json]) -> Json {
    json(&crate::compute(name, &Given(variables(changes), None)).expect("all variables have their types"))
}

fn variables(changes: &[&Json]) -> Json {
    let host =
        |seq: u32| json!({"etcd_cluster": "c", "etcd_seq": seq, "ansible_host": format!("10.0.0.{seq}")});
    let mut all = json!({
        "inventory_hostname": "b", "etcd_speaker": "a", "etcd_cluster": "c", "etcd_runtime": "systemd", "etcd_init": "new",
        "groups": {"etcd": ["d", "a", "b"]}, "hostvars": {"a": host(1), "b": host(2), "d": host(3)},
        "ansible_play_hosts_all": ["a", "b", "d"], "ansible_play_hosts": ["a", "b", "d"],
        "etcd_port": 2379, "etcd_peer_port": 2380, "etcd_tls": true, "etcd_data": "/data/etcd", "etcd_source": "package",
        "etcd_election_timeout": 1000, "etcd_heartbeat_interval": 100, "etcd_quota": "8G", "etcd_container": "etcd",
        "etcd_released_program": "/opt/etcd/current/bin/etcd", "etcd_program_paths": ["/opt/etcd/current/bin/etcd", "/usr/bin/etcd"],
    });
    for change in changes {
        merge(&mut all, change);
    }
    all
}

/// A running cluster with these entries, whose leader is `b`.
fn running(members: &[u32]) -> Json {
    let member = |seq: &u32| {
        json!({
            "id": format!("{seq}"), "name": format!("c-{seq}"), "host": (["", "a", "b", "d"][*seq as usize]), "healthy": true,
            "started": true, "peer_urls": [format!("https://10.0.0.{seq}:2380")], "status": {"version": "3.5.9"},
        })
    };
    let seen = json!({"live": true, "quorum": true, "leader": "2", "members": members.iter().map(member).collect::<Json>()});
    json!({"hostvars": {"a": {"etcd_cluster_seen": seen}}, "etcd_before": seen})
}

fn has(text: &Json, words: &str) {
    assert!(text.as_str().is_some_and(|text| text.contains(words)), "{text} lacks: {words}");
}

#[test]
fn role_computes_only_what_exists() {
    let role = include_str!("../../../../roles/etcd/vars/main.yml");
    let names: Vec<&str> =
        role.split("lookup('quorate.etcd', '").skip(1).filter_map(|it| it.split('\'').next()).collect();
    assert!(names.len() > 50, "{names:?}");
    for name in names {
        // a task may be evaluated before the tasks that it depends on
        compute(name, &[]);
    }
}

#[test]
fn members_are_in_the_order_of_their_numbers_and_have_urls() {
    assert_eq!(compute("hosts", &[]), json!(["a", "b", "d"]));
    assert_eq!(compute("rest", &[&json!({"ansible_play_hosts_all": ["b"]})]), json!(["a", "d"]));
    let other = json!({"hostvars": {"b": {"etcd_address": "fd00::2", "etcd_tls": "no"}}});
    assert_eq!(
        compute("members", &[&other])["b"],
        json!({"name": "c-2", "address": "fd00::2", "endpoint": "http://[fd00::2]:2379", "peer": "http://[fd00::2]:2380"})
    );
}

#[test]
fn member_listens_on_loopback_unless_it_listens_everywhere() {
    let client = |change: Json| compute("listen_urls", &[&change])["client"].clone();
    assert_eq!(client(json!({})), json!(["https://10.0.0.2:2379", "https://127.0.0.1:2379"]));
    assert_eq!(client(json!({"etcd_listen": ["::"]})), json!(["https://[::]:2379"]));
    assert_eq!(client(json!({"etcd_listen": ["127.0.0.1"]})), json!(["https://127.0.0.1:2379"]));
    assert_eq!(
        client(json!({"hostvars": {"b": {"etcd_address": "b.example"}}})),
        json!(["https://0.0.0.0:2379"])
    );
}

#[test]
fn clients_get_no_learner_and_no_host_that_is_not_a_member() {
    let learner = json!({"hostvars": {"a": {"etcd_learner": true}}});
    assert_eq!(compute("endpoints", &[&running(&[1, 2]), &learner]), json!(["https://10.0.0.2:2379"]));
}

#[test]
fn mistakes_of_the_inventory_are_refused() {
    assert_eq!(
        compute("inventory_refusal", &[&json!({"etcd_quota": "1.5GB", "etcd_memory_max": "50%"})]),
        ""
    );
    for (change, words) in [
        (json!({"ansible_play_hosts": ["a", "b"]}), "d failed earlier"),
        (json!({"hostvars": {"d": {"etcd_seq": "3"}}}), "d: etcd_seq must be an integer ≥ 0, and is \"3\""),
        (json!({"hostvars": {"d": {"etcd_seq": 2}}}), "the same etcd_seq"),
        (json!({"hostvars": {"d": {"etcd_peer_address": "10.0.0.1"}}}), "d cannot reach the member on a at"),
        (json!({"hostvars": {"d": {"etcd_peer_address": "localhost"}}}), "a cannot reach the member on d at"),
        (json!({"hostvars": {"d": {"etcd_address": "10.0.0.1"}}}), "the same address"),
        (json!({"hostvars": {"d": {"etcd_init": "existing"}}}), "`new` on some hosts"),
        (json!({"etcd_runtime": "lxc"}), "expected systemd"),
        (json!({"etcd_runtime": "statefulset"}), "change `replicas`"),
        (json!({"etcd_runtime": "docker", "etcd_image": "a';id"}), "a character that"),
        (json!({"etcd_data": "/data"}), "invalid etcd_data"),
        (json!({"etcd_data": "/data/"}), "invalid etcd_data"),
        (json!({"etcd_peer_port": "2379"}), "two different numbers"),
        (json!({"etcd_listen": ["::", "10.0.0.2"]}), "invalid etcd_listen"),
        (json!({"etcd_peer_listen": ["b.example"]}), "invalid etcd_listen"),
        (json!({"etcd_source": "release"}), "etcd_version is not set"),
        (json!({"etcd_election_timeout": 499}), "at least 5 heartbeat"),
        (json!({"etcd_quota": "8B"}), "invalid etcd_quota"),
        (json!({"etcd_memory_max": "4GB", "etcd_nice": 20}), "50%; invalid etcd_nice 20"),
        (json!({"etcd_cipher_suites": ["TLS_RSA_WITH_AES_256_CBC_SHA"]}), "HTTP/2"),
    ] {
        has(&compute("inventory_refusal", &[&change]), words);
    }
}

#[test]
fn only_member_may_have_its_peer_url_on_loopback() {
    let alone = json!({
        "groups": {"etcd": ["b"]}, "ansible_play_hosts_all": ["b"], "hostvars": {"b": {"etcd_peer_address": "127.0.0.1"}},
    });
    assert_eq!(compute("inventory_refusal", &[&alone]), "");
}

#[test]
fn longer_election_is_checked_before_a_running_member_gets_it() {
    let running = json!({
        "etcd_postgres": ["a"], "etcd_seen": {"verdict": "live", "files": {"/etc/etcd/etcd.conf": "election-timeout: 1000"}},
    });
    let is_checked = |change: Json| compute("main", &[&running, &change])["slows_elections"].clone();

    assert_eq!(is_checked(json!({"etcd_election_timeout": 5000})), true);
    assert_eq!(is_checked(json!({"etcd_election_timeout": 1000})), false);
    assert_eq!(is_checked(json!({"etcd_election_timeout": 5000, "etcd_postgres": []})), false);
    assert_eq!(is_checked(json!({"etcd_election_timeout": 5000, "etcd_purges_host": true})), false);
}

#[test]
fn running_member_keeps_its_urls() {
    let refusal = |listens: &str, publishes: &str| {
        let conf = format!(
            "listen-client-urls: {listens}\nlisten-peer-urls: https://10.0.0.2:2380\nadvertise-client-urls: {publishes}\n\
             initial-advertise-peer-urls: https://10.0.0.2:2380\n"
        );
        let seen = json!({"etcd_seen": {"verdict": "live", "files": {"/etc/etcd/etcd.conf": conf}}, "etcd_setup": {"has_data": true}});
        compute("urls_refusal", &[&seen])
    };
    let (own, plain) = ("https://10.0.0.2:2379,https://127.0.0.1:2379", "http://10.0.0.2:2379");
    assert_eq!(refusal(own, "https://10.0.0.2:2379"), "");
    has(&refusal(plain, plain), "without an outage");
    has(&refusal(&format!("{own},http://10.0.0.2:4001"), "http://10.0.0.2:4001"), "finish the move");
}

#[test]
fn fingerprint_is_that_of_released_units() {
    assert_eq!(
        compute("fingerprint", &[]),
        "{ cat /etc/etcd/ca.crt /etc/etcd/etcd.conf /etc/systemd/system/etcd.service /dev/null; } | grep -Ev '^(initial-|#)' | sha256sum"
    );
}

#[test]
fn plan_compares_a_container_with_the_configuration_that_it_would_get() {
    let planned = json!({
        "ansible_check_mode": true, "etcd_runtime": "podman", "etcd_image": "etcd:3.6", "etcd_conf_text": "name: new\n",
    });
    let would_get = "{ echo etcd:3.6; cat /etc/etcd/ca.crt /dev/null; printf '%s\\n' 'name: new'; }";
    has(&compute("unchanged_test", &[&planned]), would_get);
    let started_by_the_plan = json!({"etcd_seen": {"is_foreseen": true}});
    has(&compute("unchanged_test", &[&planned, &started_by_the_plan]), would_get);
}

#[test]
fn only_new_clusters_get_corruption_checks() {
    let old = json!([
        "experimental-initial-corrupt-check: true",
        "experimental-corrupt-check-time: 43200000000000"
    ]);
    let new = json!(["feature-gates: InitialCorruptCheck=true", "corrupt-check-time: 43200000000000"]);
    let conf = |text: &str| json!({"files": {"/etc/etcd/etcd.conf": text}});
    let with = "name: a\n# Corruption checks\nfeature-gates: InitialCorruptCheck=true\nlog-outputs: [/x]\ncorrupt-check-time: 43200000000000\n";
    let created = |version: &str| json!({"etcd_setup": {"founds": true}, "etcd_given": {"version": version}});
    let checks = |changes: &[&Json]| compute("corruption_checks", changes);
    assert_eq!(
        ["3.4.23", "3.5.21", "3.6.14", "3.7.1"].map(|it| checks(&[&created(it)])),
        [&old, &old, &new, &new].map(Json::clone)
    );
    let without = json!({"etcd_seen": conf("name: a\n\n# etcd_extra_config\nexperimental-initial-corrupt-check: true\n")});
    assert_eq!(checks(&[&without]), json!([]), "an existing cluster");
    assert_eq!(checks(&[&without, &json!({"etcd_setup": {"founds": true}})]), json!([]), "a restore");
    assert_eq!(checks(&[&without, &created("3.4.23")]), old, "a rebuild");
    assert_eq!(checks(&[&json!({"etcd_seen": conf(with)})]), new, "a later run");
    assert_eq!(
        checks(&[&json!({"etcd_conf_models": {"results": [conf(with)]}})]),
        new,
        "a member that joins"
    );
    let extra = |settings: Json| checks(&[&created("3.6.0"), &json!({"etcd_extra_config": settings})]);
    assert_eq!(extra(json!({"experimental-corrupt-check-time": 5})), json!([]));
    assert_eq!(extra(json!({"feature-gates": "LeaseCheckpoint=true"})), json!([new[1]]));
}

#[test]
fn marks_decide_and_comments_do_not() {
    let marks = json!({"version": 1, "corruption_checks": ["corrupt-check-time: 43200000000000"], "keeps_logins": true, "deletes_joining": true});
    let conf = "client-transport-security: { cert-file: /a, client-cert-auth: false }\n";
    let seen = |marks: &str| json!({"etcd_seen": {"files": {"/etc/etcd/etcd.conf": conf, "/etc/etcd/quorate.json": marks}}});

    let member = seen(&marks.to_string());
    assert_eq!(compute("corruption_checks", &[&member]), marks["corruption_checks"]);
    assert_eq!(compute("keeps_logins", &[&member]), json!(true));

    let edited_by_hand = seen(&marks.to_string().replace("logins\":true", "logins\":false"));
    assert_eq!(compute("keeps_logins", &[&edited_by_hand]), json!(false));
}

#[test]
fn admin_host_gets_files_only_if_it_has_none_of_others() {
    let results = json!([
        {"item": "new", "stdout": "nobody"}, {"item": "ours", "stdout": "quorate"},
        {"item": "theirs", "stdout": "others"}, {"item": "lost", "unreachable": true},
    ]);
    let asked = json!({"etcd_own_admins": ["new", "ours", "theirs", "lost"], "etcd_admins_seen": {"results": results}});

    let files = compute("admin_files", &[&asked]);
    assert_eq!(files["hosts"], json!(["new", "ours"]));
    assert_eq!(files["warnings"].as_array().map(Vec::len), Some(2));
}

#[test]
fn member_with_data_keeps_its_programs() {
    let wanted = json!({"etcd_source": "release", "etcd_version": 3.6, "etcd_seen": {"programs": {"/usr/bin/etcd": "/usr/bin/etcd"}}});
    let state = |change: Json| {
        (compute("program", &[&wanted, &change]), compute("download", &[&wanted, &change])["is_due"].clone())
    };
    assert_eq!(state(json!({"etcd_setup": {"has_data": true}})), (json!("/usr/bin/etcd"), json!(false)));
    assert_eq!(state(json!({"etcd_setup": {"has_data": true}, "etcd_purges_host": true})).1, true);
    let installed = |release: &str| json!({"etcd_seen": {"programs": {"/opt/etcd/current/bin/etcd": format!("/opt/etcd/{release}/bin/etcd")}}});
    assert_eq!((state(installed("3.6.14")).1, state(installed("3.60.1")).1), (json!(false), json!(true)));
}

#[test]
fn member_joins_with_the_release_of_the_cluster_or_the_next() {
    let release = |version: &str| {
        compute("release", &[&running(&[1, 3]), &json!({"etcd_has_release": {"version": version}})])
    };
    assert_eq!(release("3.4.23")["files"], json!(["packages.yml"]));
    has(&release("3.4.23")["refusal"], "packages of 3.5");
    has(&release("3.7.1")["refusal"], "has etcd 3.7.1");
    assert_eq!(release("3.6.0"), json!({"of_cluster": "3.5", "files": [], "refusal": ""}));
}

#[test]
fn certificates_of_others_stay_if_they_work() {
    let copied = |expired: bool| {
        let stat = |path: &str| json!({"item": path, "stat": {"exists": true}});
        let theirs = json!({
            "etcd_paths": {"ca": ["/k/ca"], "cert": ["/k/crt"], "key": ["/k/key"]},
            "etcd_their_files": {"results": [stat("/k/ca"), stat("/k/crt"), stat("/k/key")]},
            "etcd_their_certs": {"results": [{"expired": expired, "subject_alt_name": ["IP:10.0.0.2"]}]},
        });
        let files = compute("certificate_files", &[&theirs]);
        files
            .as_array()
            .into_iter()
            .flatten()
            .filter(|it| it["dest"].as_str() > Some("/k"))
            .cloned()
            .collect::<Json>()
    };
    assert_eq!(copied(false), json!([]));
    assert_eq!(
        copied(true),
        json!([{"src": "etcd/b.key", "dest": "/k/key"}, {"src": "etcd/b.crt", "dest": "/k/crt"}])
    );
}

#[test]
fn host_with_another_ca_or_clock_is_refused() {
    let pem = |body: &str| format!("-----BEGIN CERTIFICATE-----\n{body}\n-----END CERTIFICATE-----\n");
    let refusal = |clock: i64, theirs: &str| {
        let found = json!({"etcd_clock": 100_000, "etcd_ca_here": pem("A") + &pem("B"), "etcd_trusts": {"clock": clock, "trusts": pem(theirs)}});
        compute("trust_refusal", &[&found])
    };
    assert_eq!(refusal(100_000, "B"), "");
    has(&refusal(100_000, "C"), "has another CA");
    has(&refusal(50_000, "B"), "50000 s behind");
}

#[test]
fn leader_stops_last() {
    let state = json!({"etcd_seen": {"verdict": "live"}, "hostvars": {"b": {"etcd_stale": true}, "d": {"etcd_stale": true}}});
    let whole = json!({"etcd_setup": {"last_copies": true}});
    assert_eq!(compute("purge", &[&running(&[1, 2, 3]), &state, &whole])["stops"], "last");
    assert_eq!(compute("purge", &[&running(&[1, 2, 3]), &state])["stops"], "first");
    assert_eq!(compute("launch", &[&running(&[1, 2, 3]), &state])["turns"], json!(["b", "d"]));
    assert_eq!(
        compute("purge", &[&json!({"etcd_seen": {"verdict": "absent", "files": {}}})])["stops"],
        "never"
    );
}

#[test]
fn pod_of_others_starts_without_data_only_as_a_new_member() {
    let pod = json!({"etcd_keep": true, "etcd_runtime": "staticpod", "etcd_foreign": true, "etcd_seen": {"process": {"exists": true, "member": "node-b"}}});
    let wakes = |members: &[u32], setup: Json| {
        compute("main", &[&pod, &running(members), &json!({"etcd_setup": setup})])["wakes_by"].clone()
    };
    assert_eq!(wakes(&[1, 2], json!({"joins": true})), "rejoin.yml");
    assert_eq!(wakes(&[1, 2], json!({"joins": true, "has_served": true})), Json::Null);
    assert_eq!(wakes(&[1], json!({"joins": true})), Json::Null);
    assert_eq!(wakes(&[1], json!({})), Json::Null);
    assert_eq!(wakes(&[1, 2], json!({"has_data": true})), "wake.yml");
    let flags = compute("join_flags", &[&pod, &running(&[2, 1]), &json!({"etcd_setup": {"joins": true}})]);
    assert_eq!(flags["initial-cluster"], "c-1=https://10.0.0.1:2380,node-b=https://10.0.0.2:2380");
}

#[test]
fn only_api_servers_beside_a_member_may_use_loopback() {
    let hosts =
        json!({"groups": {"etcd_clients": ["a", "api", "d"]}, "hostvars": {"d": {"etcd_is_off": true}}});
    let servers = compute("api_servers", &[&hosts]);
    let counts: Vec<_> =
        servers.as_array().into_iter().flatten().map(|it| it["endpoints"].as_array().map(Vec::len)).collect();
    assert_eq!(counts, [Some(6), Some(3)]);
}

fn slurped(item: &Json, text: &str) -> Json {
    json!({"item": item, "content": base64::Engine::encode(&base64::engine::general_purpose::STANDARD, text)})
}

#[test]
fn system_that_cannot_run_a_new_member_is_refused() {
    let refusal = |found: &Json, more: Json| compute("host_refusal", &[&json!({"etcd_host": found}), &more]);

    let old = json!({"packaged": "3.3.25"});
    has(&refusal(&old, json!({})), "package of etcd is 3.3.25");
    assert_eq!(refusal(&old, json!({"etcd_source": "release"})), "");
    assert_eq!(refusal(&old, json!({"etcd_debs": ["etcd.deb"]})), "");
    assert_eq!(refusal(&json!({"packaged": "3.4.23"}), json!({})), "");

    let guest = json!({"forbids_priority": true});
    has(&refusal(&guest, json!({"etcd_nice": -5})), "etcd_nice: 0");
    assert_eq!(refusal(&guest, json!({"etcd_nice": 0})), "");
}

#[test]
fn all_problems_of_a_host_are_named_at_once() {
    let found = json!({"etcd_clock": 1000, "etcd_max_skew": 60, "etcd_min_free": 2, "etcd_host": {
        "clock": 900, "free": 1 << 20, "strangers": ["photos"], "read_only": ["/etc"], "taken": ["2380"],
    }});
    for words in
        ["100 s behind", "only 1 MiB", "cannot write to /etc", ": photos. Move", "; and port 2380 is used"]
    {
        has(&compute("host_refusal", &[&found]), words);
    }
    let in_use = json!({"etcd_host": {"strangers": ["photos"], "is_for_etcd": true}});
    assert_eq!(compute("host_refusal", &[&in_use]), "");
    let running =
        compute("host_refusal", &[&found, &json!({"etcd_seen": {"verdict": "live", "has_process": true}})]);
    assert!(running.as_str().is_some_and(|it| !it.contains("MiB") && !it.contains("port")), "{running}");
    has(
        &compute(
            "host_refusal",
            &[&json!({"group_names": ["c", "o"], "hostvars": {"d": {"etcd_cluster": "o"}}})],
        ),
        "group o,",
    );
    let room = |free: i64| {
        compute("room_refusal", &[&json!({"etcd_room": 1 << 20, "etcd_free": {"free": free << 20}})])
    };
    assert_eq!(room(65), "");
    has(&room(64), "needs 65 MiB");
}

#[test]
fn ca_has_to_be_readable_and_valid_and_to_match_its_key() {
    let refusal = |ca: Json, key: Json| {
        let file = |name, found: &Json| json!({"item": name, "stat": {"exists": !found.is_null()}});
        let files = [file("ca.crt", &ca), file("ca.key", &key)];
        compute(
            "ca_refusal",
            &[&json!({"etcd_ca": {"results": files}, "etcd_ca_cert": ca, "etcd_ca_key": key})],
        )
    };
    let with = |key: &str| json!({"public_key": key});
    assert_eq!(
        [refusal(with("a"), with("a")), refusal(with("a"), Json::Null), refusal(Json::Null, Json::Null)],
        ["", "", ""]
    );
    has(&refusal(with("a"), with("b")), "does not match");
    has(&refusal(with("a"), json!({"msg": "no PEM"})), "ca.key: no PEM");
    has(&refusal(json!({"public_key": "a", "expired": true}), with("a")), "expired on");
}

#[test]
fn only_clients_of_this_cluster_get_its_voters() {
    let updates = |text: &str, each: &str| {
        let row = json!({"what": "x", "with": "[...]", "each": each, "between": ","});
        let hosts = json!({"hostvars": {"b": {"etcd_leaving": true}, "d": {"etcd_address": "fd00::3", "etcd_tls": false}}});
        compute(
            "client_updates",
            &[&hosts, &json!({"etcd_client_files": {"results": [{"item": row}, slurped(&row, text)]}})],
        )
    };
    for text in ["a: [https://10.0.0.2:2379]", "a = [\"10.0.0.1:2379\"]", "a: [[fd00::3]:2379]"] {
        assert_eq!(
            updates(text, "url")[0]["list"],
            "[https://10.0.0.1:2379,http://[fd00::3]:2379]",
            "{text}"
        );
    }
    assert_eq!(updates("10.0.0.1:2379", "quoted")[0]["list"], r#"["10.0.0.1:2379","[fd00::3]:2379"]"#);
    assert_eq!(updates("10.0.0.1:2379", "pair")[0]["index"], 1);
    assert_eq!(updates("110.0.0.1:2379 10.0.0.1:23790", "url"), json!([]));
}

#[test]
fn blocks_for_prometheus_fit_into_its_lists() {
    let blocks = |text: &str| {
        compute(
            "prometheus",
            &[&json!({"etcd_monitor_dir": "/p", "etcd_monitor_text": slurped(&json!(""), text)})],
        )
    };
    assert_eq!(blocks("rule_files:\n # none\n\n- a.yml\n")["rules"], "- /p/rules.yml\n");
    assert_eq!(blocks("rule_files:\nscrape_configs:\n    - job_name: a\n")["rules"], "  - /p/rules.yml\n");
    let own = "# BEGIN job for etcd\nscrape_configs:\n  - job_name: etcd\n# END job for etcd\n";
    has(&blocks(own)["job"], "scrape_configs:\n  - job_name: etcd\n    file_sd");
    assert_eq!(blocks("scrape_configs:\n  - job_name: 'etcd'\n")["job"], "");
}

#[test]
fn renewal_writes_all_certificates_or_none() {
    let pod = json!({"etcd_foreign": true, "etcd_paths": {"cert": ["/k/etcd/server.crt"]}});
    assert_eq!(
        compute("renewal", &[&pod])["beside"],
        json!(["/k/etcd/healthcheck-client.crt", "/k/apiserver-etcd-client.crt"])
    );
    has(&compute("renewed", &[&pod])["refusal"], "server.crt: it cannot be read");
    let renewed = |answer: Json| {
        let read = json!({"etcd_cert_read": {"files": {"/k/etcd/server.crt": "old"}}, "etcd_cert_renewed": {"results": [answer]}});
        compute("renewed", &[&pod, &read])
    };
    has(&renewed(json!({"item": {"path": "/a"}, "msg": "no key"}))["refusal"], "/a: no key");
    let new = renewed(json!({"item": {"path": "/a"}, "not_after": "1", "certificate": "new"}));
    assert_eq!(new, json!({"remote": {"/a": "new"}, "local": {}, "refusal": ""}));
    let dates = json!({"etcd_cert_ends": {"results": [{"item": "/a", "not_after": "19700102000000Z"}, {"item": "/b"}]}});
    assert_eq!(
        compute("expiry_metrics", &[&dates]),
        json!([r#"etcd_certificate_not_after_seconds{file="/a"} 86400"#])
    );
}
