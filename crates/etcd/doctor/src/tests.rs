//! The rules on a healthy cluster in which one thing is changed. `tests/worlds` plants real faults.

use quorate_host::Reading;
use std::process::Command;

use quorate_planner::facts::{self, DataFacts, Health, ListState, LogEnd, MemberReport, Process};
use quorate_planner::id::{ClusterId, MemberId};
use quorate_planner::{Reason, Request, WantedHost};
use serde_json::{from_value, json};

use crate::metrics::{Metrics, Window};
use crate::setup::Setup;
use crate::{Cluster, Member, Shell, diagnose, page};
use quorate_host::Runtime;
use quorate_host::installation::{Directory, Launcher};
use quorate_host::surroundings::{Line, Load};

const NOW: i64 = 1_800_000_000;

fn launcher(at: u64) -> Launcher {
    let command = format!(
        "/usr/bin/etcd --name m{at} --data-dir /var/lib/etcd --initial-advertise-peer-urls=http://10.0.0.{at}:2380 \
         --listen-peer-urls=http://10.0.0.{at}:2380 --auto-compaction-retention=1"
    );
    let words: Vec<&str> = command.split(' ').collect();
    from_value(json!({
        "runtime": "systemd", "name": "etcd", "commands": [words], "running": {"pid": 7, "words": words},
        "files": [{"path": "/etc/systemd/system/etcd.service", "text": format!("[Service]\nExecStart={command}\n")}],
        "properties": {"Result": "success", "UnitFileState": "enabled", "ActiveState": "active"},
    }))
    .unwrap()
}

fn healthy() -> Cluster {
    let mut cluster = Cluster { now: NOW, ..Cluster::default() };
    (cluster.project.is_missing, cluster.project.options) = (true, " --host h1".to_owned());
    (cluster.facts.cluster.list, cluster.facts.cluster.id) = (ListState::Agreed, Some(ClusterId::new(9)));
    for at in 1..=3 {
        let (host, id, peer) = (format!("h{at}"), MemberId::new(at), format!("http://10.0.0.{at}:2380"));
        let probe = |to| json!({"url": format!("http://10.0.0.{to}:2380"), "address": format!("10.0.0.{to}"), "tries": 20, "ms": vec![0.2; 20]});
        let state = json!({
            "log": [], "filters": {}, "load": {"processors": 2, "file_limit": 1024}, "addresses": [format!("10.0.0.{at}")],
            "listeners": [{"address": "0.0.0.0", "port": 2380, "program": {"pid": 7, "name": "etcd", "unit": "etcd"}}],
            "peers": (1..=3).filter(|to| *to != at).map(probe).collect::<Vec<_>>(),
        });
        let stored = Directory {
            path: "/var/lib/etcd".to_owned(),
            member: Some(id),
            index: 5,
            ..Directory::default()
        };
        cluster.members.push(Member {
            label: host.clone(),
            shell: Shell { login: format!("ssh {host}"), ..Shell::default() },
            setup: Setup::members(vec![Setup::new(launcher(at))], &[stored]).remove(0),
            state: from_value(state).unwrap(),
            clock: Some((-0.1, 0.1)),
            ..Member::default()
        });
        let log = LogEnd { member: id, cluster: ClusterId::new(9), term: 2, index: 5, commit: 5 };
        let data = Some(DataFacts { log: Some(log), ..DataFacts::default() });
        cluster.facts.hosts.insert(
            host.clone(),
            MemberReport {
                process: Process::Running,
                started: Some(NOW - 3600),
                data,
                store: true,
                ..MemberReport::default()
            },
        );
        cluster.facts.cluster.ports.insert(host.clone(), Health::Healthy);
        cluster.facts.cluster.members.push(facts::Member {
            id,
            name: format!("m{at}"),
            peer_urls: vec![peer.clone()],
            learner: false,
            served: true,
            host: Some(host.clone()),
            health: Health::Healthy,
            size: None,
        });
        cluster.inventory.hosts.push(WantedHost {
            name: host,
            peer,
            keeps_files: true,
            ..WantedHost::default()
        });
    }
    cluster
}

fn stop(cluster: &mut Cluster, at: usize) -> &mut MemberReport {
    let member = &mut cluster.members[at];
    (member.setup.launcher.running, member.state.load) = (None, Reading::Absent);
    member.state.listeners.clear();
    cluster.facts.cluster.members[at].health = Health::Down;
    cluster.facts.cluster.ports.insert(member.label.clone(), Health::Down);
    let host = cluster.facts.hosts.get_mut(&member.label).unwrap();
    host.process = Process::Stopped;
    host
}

fn load(cluster: &mut Cluster) -> &mut Load {
    let Reading::Seen(load) = &mut cluster.members[0].state.load else { panic!("it does not run") };
    load
}

fn log(member: &mut Member) -> &mut Vec<Line> {
    let Reading::Seen(log) = &mut member.state.log else { panic!("it has no log") };
    log
}

/// Metrics with a million fast fsyncs since the start, and then 20 that take `seconds`.
fn fsyncs(seconds: f64) -> Window {
    let reading = |more: u32| {
        let line = |end: f64| {
            let count = 1_000_000 + if end >= seconds { more } else { 0 };
            format!("etcd_disk_wal_fsync_duration_seconds_bucket{{le=\"{end}\"}} {count}\n")
                .replace("inf", "+Inf")
        };
        Metrics::parse(
            &(0..14)
                .map(|power| 0.001 * f64::from(1 << power))
                .chain([f64::INFINITY])
                .map(line)
                .collect::<String>(),
        )
    };
    Window { before: reading(0), after: reading(20), seconds: 5.0 }
}

fn elect(cluster: &mut Cluster, how: &[&str]) {
    for term in 3..8 {
        let line = |text: &&str| Line {
            age: Some(20.0),
            fatal: false,
            text: text.replace("OLD", &(term - 1).to_string()).replace("NEW", &term.to_string()),
        };
        log(&mut cluster.members[0]).extend(how.iter().map(line));
    }
}

/// Each finding as `code host…: command`.
fn found(change: impl FnOnce(&mut Cluster)) -> Vec<String> {
    let mut cluster = healthy();
    change(&mut cluster);
    diagnose(&cluster)
        .findings
        .iter()
        .map(|it| format!("{} {}: {}", it.code, it.hosts.join(" "), it.command.join(" && ")))
        .collect()
}

#[track_caller]
fn expect(beginnings: &[&str], change: impl FnOnce(&mut Cluster)) {
    let found = found(change);
    assert!(
        found.len() == beginnings.len()
            && found.iter().zip(beginnings).all(|(it, start)| it.starts_with(start)),
        "{found:#?}"
    );
}

#[test]
fn members_without_a_leader_may_wait_for_their_old_connections() {
    let advises_waiting = |is_measured: bool| {
        let mut cluster = healthy();
        let no_leader = Health::NotServing("no leader".to_owned());
        cluster.facts.cluster.members.iter_mut().for_each(|it| it.health = no_leader.clone());
        cluster.facts.cluster.ports.values_mut().for_each(|it| *it = no_leader.clone());
        cluster.members.iter_mut().for_each(|it| it.state.peers.retain(|_| is_measured));
        diagnose(&cluster).findings[0].condition.as_ref().unwrap().contains("up to two minutes")
    };
    assert_eq!([advises_waiting(true), advises_waiting(false)], [true, false]);
}

#[test]
fn busy_machine_is_no_finding() {
    expect(&[], |_| ());
    expect(&[], |it| {
        *load(it) = Load {
            cpu: 0.05,
            cpu_wait: 3.0,
            io_pressure: 0.6,
            steal: 0.4,
            processors: 2.0,
            ..Load::default()
        }
    });
    expect(&[], |it| it.members.iter_mut().for_each(|it| it.metrics = Reading::Seen(fsyncs(0.03))));
    expect(&[], |it| it.members[0].clock = Some((-0.1, 8.0)));
    expect(&[], |it| it.members.iter_mut().for_each(|it| it.clock = Some((59.9, 60.1))));
    expect(&[], |it| it.members[0].state.peers[0].ms[0] = 1500.0);
    expect(&[], |it| {
        elect(it, &["a [term OLD] received MsgTimeoutNow from b", "a elected leader a at term NEW"]);
    });
}

#[test]
fn slow_member_is_named_with_its_cause_only() {
    expect(&["slow-disk h1"], |it| it.members[0].metrics = Reading::Seen(fsyncs(0.2)));
    expect(&["clock h3"], |it| it.members[2].clock = Some((-3.1, -2.9)));
    expect(&["elections "], |it| elect(it, &["a elected leader a at term NEW"]));
    expect(&["swap h1"], |it| (load(it).swapped, load(it).major_faults) = (1e8, 400.0));
    expect(&["cpu-limit h1: ssh h1 'systemctl set-property etcd.service CPUQuota='"], |it| {
        elect(it, &["a elected leader a at term NEW"]);
        it.members[0].metrics = Reading::Seen(fsyncs(0.2));
        load(it).groups = from_value(
            json!([{"path": "/sys/fs/cgroup/etcd.service", "cpu_limit": "1000 100000", "throttled": 0.9}]),
        )
        .unwrap();
    });
}

#[test]
fn members_that_run_and_are_not_reached_are_unknown_and_not_recovered() {
    for (count, health) in [(3, Health::Unreachable), (1, Health::Down), (1, Health::Silent)] {
        let mut cluster = healthy();
        cluster.members.truncate(count);
        cluster.inventory.hosts.truncate(count);
        let seen = &mut cluster.facts.cluster;
        (seen.list, seen.members) = (ListState::Partial, Vec::new());
        seen.ports.values_mut().for_each(|port| *port = health.clone());
        let diagnosis = diagnose(&cluster);
        assert_eq!(diagnosis.summary(), "its state is unknown", "{:#?}", diagnosis.findings);
        assert_eq!(diagnosis.findings[0].code, "not-reached");
        let recovery = quorate_planner::plan(&cluster.facts, &cluster.inventory, &Request::SHOW_RECOVERY);
        assert!(matches!(*recovery.unwrap_err().reason, Reason::Unexamined(_)));
    }
}

#[test]
fn containers_with_the_same_loopback_url_are_different_members() {
    let container = |name: &str, is_active: bool| {
        let launcher = json!({
            "runtime": "docker", "name": name, "commands": [["run.sh"]], "properties": {"Network": name},
            "container": {"is_active": is_active, "names": ["etcd"], "published": [2379]},
        });
        Setup::new(from_value(launcher).unwrap())
    };
    let members =
        Setup::members(vec![container("old", false), container("a", true), container("b", true)], &[]);
    assert_eq!(members.iter().map(|it| it.launcher.name.as_str()).collect::<Vec<_>>(), ["a", "b"]);
    let is_published = |place: &str| members[0].is_published(&format!("http://{place}").parse().unwrap());
    assert_eq!(
        ["db1:2379", "db1:2380", "etcd:2379", "0.0.0.0:2379"].map(is_published),
        [true, false, false, false]
    );
}

#[test]
fn broken_snapshots_are_deleted_from_a_full_disk() {
    expect(
        &[r#"disk-full h1: ssh h1 'find /d/member/snap -maxdepth 1 -name "*.snap.broken" -delete'"#],
        |it| {
            let disk = json!([{"path": "/d", "mount": "/d", "size": 300_000_000, "broken": 200_000_000}]);
            it.members[0].state.disks = from_value(disk).unwrap();
        },
    );
}

#[test]
fn database_is_never_stopped_for_etcd() {
    for (name, command) in [("dd", "kill 5"), ("mongod", "ionice -c 3 -p 5")] {
        expect(&[&format!("busy-disk h1: ssh h1 '{command}'")], |it| {
            it.members[0].metrics = Reading::Seen(fsyncs(0.2));
            load(it).writers = from_value(
                json!([{"rate": 1e8, "pids": [5], "program": {"pid": 5, "name": name, "unit": name}}]),
            )
            .unwrap();
        });
    }
}

#[test]
fn member_starts_only_with_its_own_data_and_harmless_settings() {
    expect(&["stopped h2: quorate sync --host h1"], |it| _ = stop(it, 1));
    let faults: [fn(&mut MemberReport); 4] = [
        |host| (host.data, host.store) = (None, false),
        |host| host.data.as_mut().unwrap().damage = Some("bad page".to_owned()),
        |host| host.data.as_mut().unwrap().log.as_mut().unwrap().cluster = ClusterId::new(1),
        |host| host.next_start.force_new_cluster = Some("somewhere".to_owned()),
    ];
    for (fault, has_quorum) in faults.into_iter().flat_map(|it| [(it, true), (it, false)]) {
        let all = found(|it| {
            fault(stop(it, 1));
            it.members[1].state.access =
                from_value(json!([{"path": "/key", "at": "/key", "problem": "denied"}])).unwrap();
            if !has_quorum {
                stop(it, 0);
                stop(it, 2);
            }
        });
        let starts = |command: &&String| {
            command.split("ssh ").any(|part| part.starts_with("h2") && part.contains("restart"))
        };
        assert!(
            all.iter().filter(starts).all(|it| has_quorum && it.contains("member remove 2 &&")),
            "{all:#?}"
        );
    }
}

#[test]
fn data_directory_changes_its_owner_without_the_files_of_others() {
    let denied = |data: &'static str| {
        move |it: &mut Cluster| {
            stop(it, 1).last_error = Some("permission denied".to_owned());
            let mut launcher = launcher(2);
            (launcher.commands[0][4], launcher.running) = (data.to_owned(), None);
            it.members[1].setup = Setup::new(launcher);
            it.members[1].state.access =
                from_value(json!([{"path": data, "at": data, "problem": "denied"}])).unwrap();
        }
    };
    expect(&["permissions h2: ssh h2 'chown root: /data && chmod u+rwX /data &&"], denied("/data"));
    expect(&["permissions h2: ssh h2 'journalctl"], denied("/var/lib"));
}

#[test]
fn manifests_are_edited_one_at_a_time_and_only_if_the_quorum_stays() {
    let forced = |it: &mut Cluster, at: usize| {
        let path = "/etc/kubernetes/manifests/etcd.yaml";
        let launcher = &mut it.members[at].setup.launcher;
        (launcher.runtime, launcher.name) = (Runtime::StaticPod, path.to_owned());
        launcher.files = from_value(json!([{"path": path, "text": "    - --force-new-cluster\n"}])).unwrap();
        it.facts.hosts.get_mut(&format!("h{}", at + 1)).unwrap().next_start.force_new_cluster =
            Some(path.to_owned());
    };
    expect(
        &[
            "force-new-cluster h1: quorate set force-new-cluster= --only h1 --yes",
            "force-new-cluster h2: quorate set force-new-cluster= --only h2 --yes",
        ],
        |it| {
            forced(it, 0);
            forced(it, 1);
        },
    );
    let all = found(|it| {
        forced(it, 0);
        stop(it, 2);
    });
    assert!(
        all.iter().any(|it| it.starts_with("force-new-cluster h1") && !it.contains("quorate set")),
        "{all:#?}"
    );
}

/// The commands that the planner advises, which `status` prints, and those of doctor.
fn cures(change: impl Fn(&mut Cluster)) -> (Vec<String>, Vec<String>) {
    let mut cluster = healthy();
    change(&mut cluster);
    let of_status = quorate_planner::findings(&cluster.facts, &cluster.inventory)
        .into_iter()
        .filter_map(|it| it.advice)
        .map(|it| it.to_string());
    let command = |line: &String| line.split_once(": ").unwrap().1.replace(" --host h1", "");
    (of_status.collect(), found(change).iter().map(command).collect())
}

#[test]
fn status_names_the_cure_of_doctor_or_refers_to_it() {
    let check = |of_status: &str, of_doctor: &str, change: &dyn Fn(&mut Cluster)| {
        assert_eq!(cures(change), (vec![of_status.to_owned()], vec![of_doctor.to_owned()]));
    };
    let hang = |it: &mut Cluster, process| {
        it.facts.cluster.members[0].health = Health::Silent;
        it.facts.cluster.ports.insert("h1".to_owned(), Health::Silent);
        it.facts.hosts.get_mut("h1").unwrap().process = process;
        load(it).stopped = f64::from(process == Process::Frozen);
    };
    let deny_key = |it: &mut Cluster| {
        it.members[1].state.access =
            from_value(json!([{"path": "/key", "at": "/key", "problem": "denied"}])).unwrap();
    };
    let (sync, restart, doctor) = ("quorate sync", "quorate restart h1", "quorate doctor");
    check(sync, sync, &|it| _ = stop(it, 1));
    check(restart, restart, &|it| hang(it, Process::Frozen));
    check(doctor, restart, &|it| hang(it, Process::Running));
    check(doctor, restart, &|it| it.facts.hosts.get_mut("h1").unwrap().is_outdated = true);
    check(sync, "ssh h2 'chown root /key && chmod u+r /key' && quorate sync", &|it| {
        stop(it, 1);
        deny_key(it);
    });
    for keeps_files in [true, false] {
        let fail = |it: &mut Cluster| {
            it.inventory.hosts[1].keeps_files = keeps_files;
            stop(it, 1).last_error = Some("permission denied".to_owned());
        };
        check(doctor, sync, &fail);
        let repair = "ssh h2 'chown root /key && chmod u+r /key && systemctl restart --no-block etcd'";
        check(doctor, repair, &|it| {
            fail(it);
            deny_key(it);
        });
    }
}

#[test]
fn lost_majority_is_recovered_and_no_member_is_replaced() {
    expect(&["majority-lost : quorate recover --host h1"], |it| {
        stop(it, 0);
        for at in [1, 2] {
            let host = stop(it, at);
            (host.data, host.store) = (None, false);
        }
    });
}

#[test]
fn store_that_values_have_filled_gets_a_larger_quota() {
    let all = found(|it| {
        it.facts.cluster.no_space = true;
        it.members[0].status =
            Some(crate::Status { size: 2 << 30, in_use: 2 << 30, ..crate::Status::default() });
        it.contents = Reading::Seen(crate::Contents { current: 2 << 30, ..crate::Contents::default() });
    });
    let end = ": quorate set quota-backend-bytes=4294967296 --host h1";
    assert!(all[0].starts_with("current-values") && all[0].ends_with(end), "{all:#?}");
}

#[test]
fn advertised_localhost_is_a_cause_once_a_patroni_suffers() {
    let mut cluster = healthy();
    let mut local = launcher(1);
    let words =
        ["--listen-client-urls=http://10.0.0.1:2379", "--advertise-client-urls=http://localhost:2379"];
    local.commands[0].extend(words.map(str::to_owned));
    local.running.as_mut().unwrap().words.extend(words.map(str::to_owned));
    let stored = cluster.members[0].setup.stored.clone().unwrap();
    cluster.members[0].setup = Setup::members(vec![Setup::new(local)], &[stored]).remove(0);
    let quiet = diagnose(&cluster);
    assert!(
        quiet.findings.is_empty() && quiet.advice.iter().any(|it| it.code == "advertised-url"),
        "{quiet:?}"
    );
    cluster.clients.push(quorate_planner::clients::Fault::LostEtcd {
        host: "pg".to_owned(),
        why: "it has no key".to_owned(),
    });
    let command = diagnose(&cluster).findings[0].command.concat();
    assert!(
        command.starts_with("quorate set advertise-client-urls=http://10.0.0.1:2379 --only h1"),
        "{command}"
    );
}

#[test]
fn cure_that_fails_its_trial_is_not_printed() {
    let mut cluster = healthy();
    cluster.facts.cluster.no_space = true;
    cluster.members[0].status =
        Some(crate::Status { size: 2 << 30, in_use: 2 << 30, ..crate::Status::default() });
    cluster.contents = Reading::Seen(crate::Contents { current: 2 << 30, ..crate::Contents::default() });
    let due = crate::settings_to_try(&cluster);
    assert_eq!(due.keys().collect::<Vec<_>>(), ["h1", "h2", "h3"]);
    assert_eq!(due["h2"][0].to_string(), "quota-backend-bytes=4294967296");
    cluster.members[1].cured = Some(Err("etcd does not start with these settings".to_owned()));
    let finding = &diagnose(&cluster).findings[0];
    assert!(!finding.command.concat().contains("quorate set"), "{finding:?}");
    assert!(finding.evidence.concat().contains("is no cure on h2: etcd does not start"), "{finding:?}");
}

#[test]
fn text_of_a_host_stays_text() {
    let name = "<b>'$(touch x)`id`\"!\n";
    let mut cluster = healthy();
    stop(&mut cluster, 0);
    cluster.members[0].setup.launcher.name = name.to_owned();
    // no operation would start it
    cluster.inventory.hosts.clear();
    let diagnosis = diagnose(&cluster);
    assert!(!page(std::slice::from_ref(&diagnosis), NOW).contains("<b>'"));
    let functions = "ssh() { eval \"$2\"; }; systemctl() { printf %s \"$3\"; }";
    let output = Command::new("sh")
        .args(["-c", &format!("{functions}; {}", diagnosis.findings[0].command[0])])
        .output()
        .unwrap();
    assert_eq!(String::from_utf8_lossy(&output.stdout), name.replace('\n', " "));
}

#[test]
fn pod_has_the_paths_of_its_host_and_hides_an_idle_unit() {
    let command = ["etcd", "--data-dir=/data/m", "--initial-advertise-peer-urls=http://a:1"];
    let pod = json!({"runtime": "staticpod", "name": "/etc/kubernetes/manifests/etcd.yaml", "commands": [command], "mounts": [["/srv/etcd", "/data"]]});
    let idle = json!({"runtime": "systemd", "variables": [["ETCD_NAME", "a"]], "properties": {"ActiveState": "inactive"}});
    let members = Setup::members([idle, pod].map(|it| Setup::new(from_value(it).unwrap())).into(), &[]);
    assert_eq!(members.iter().map(Setup::data).collect::<Vec<_>>(), [Some("/srv/etcd/m".to_owned())]);
}

#[test]
fn copy_of_a_manifest_counts_only_where_the_kubelet_reads_it() {
    let command = ["etcd", "--initial-advertise-peer-urls=http://a:1"];
    let pod = |name| json!({"runtime": "staticpod", "name": format!("/etc/kubernetes/{name}"), "commands": [command]});
    let pods = ["manifests/etcd.yaml", "manifests/etcd.yaml.old", "etcd.yaml.old"].map(pod);
    let members = Setup::members(pods.map(|it| Setup::new(from_value(it).unwrap())).into(), &[]);
    assert_eq!(members.len(), 1);
    assert_eq!(members[0].copies, ["/etc/kubernetes/manifests/etcd.yaml.old"]);
}

#[test]
fn check_blames_only_the_far_host() {
    let url = |at: u8| format!("http://10.0.0.{at}:2380");
    let host = |at| {
        let peers =
            [1, 2, 3].map(|to| json!({"url": url(to), "ms": [if at == 2 || to == 2 { 500 } else { 1 }]}));
        json!({"name": format!("h{at}"), "peer": url(at), "survey": {"peers": peers}, "metrics": [], "lacks_authentication": false,
               "is_outdated": false, "stale": [], "limits": {"days": 30, "space": 87.5, "free": 5, "skew": 1}, "fsync": 0.01,
               "quota": 100, "heartbeat": 100, "election": 1000})
    };
    let state = json!({"alarms": [], "why": []});
    let measured = json!({"state": state, "hosts": ([1, 2, 3].map(host)), "zones": [["h1", "a"], ["h2", "a"], ["h3", "b"]]});
    let expected = [
        "cluster c: 3 of 3 voters are healthy, 1 more may fail",
        "leader m1, version 3.5.1",
        "zone a must not fail, since 2 of 3 voters are there",
        "h2: slow network: 500 ms or more to every other member, with a heartbeat of 100 ms",
        "h3: the database of h3 uses 88 % of its quota. Next: quorate defrag --all",
    ];
    let Cluster { mut facts, mut inventory, .. } = healthy();
    (inventory.cluster, inventory.limits.space) = ("c".to_owned(), 87.5);
    let store = |at| (MemberId::new(at), facts::Store { size: 85 + at, in_use: 1, quota: Some(100) });
    facts.cluster.stores = [1, 2, 3].map(store).into();
    facts.cluster.leader = Some(MemberId::new(1));
    facts.cluster.releases = [(MemberId::new(1), quorate_planner::Release::parse("3.5.1").unwrap())].into();
    let mut known = crate::check::Known { facts, inventory, now: NOW, ..Default::default() };
    let measured = from_value::<crate::check::Measured>(measured).unwrap();
    assert_eq!(measured.judge(&known).lines, expected);

    known.faults = vec![
        quorate_planner::clients::Fault::NoPrimary("pg".into()),
        quorate_planner::clients::Fault::Paused("other".into()),
    ];
    assert_eq!(measured.judge(&known).general, [known.faults[0].to_string()]);
}

#[test]
fn check_names_the_file_that_only_its_tasks_read_with_the_planners_cure() {
    let host = json!({"name": "h2", "peer": "http://10.0.0.2:2380", "metrics": [], "lacks_authentication": false, "stale": [],
        "survey": {"certificates": [{"path": "/c.crt", "not_after": NOW - 1}, {"path": "/s.crt", "not_after": 2 * NOW}]},
        "limits": quorate_planner::Limits::default(), "fsync": 0.01, "heartbeat": 100, "election": 1000});
    let measured = json!({"state": {"alarms": [], "why": []}, "hosts": [host], "zones": []});
    let Cluster { mut facts, inventory, .. } = healthy();
    facts.cluster.stores = [(MemberId::new(1), facts::Store::default())].into();
    facts.hosts.values_mut().for_each(|host| host.clock = NOW);
    let known = crate::check::Known { facts, inventory, now: NOW, ..Default::default() };
    let report = from_value::<crate::check::Measured>(measured).unwrap().judge(&known);
    assert_eq!(report.findings["h2"], ["/c.crt EXPIRED on 2027-01-15. Next: quorate renew"]);
}

#[test]
fn oddities_of_a_host_get_their_causes_once() {
    let client =
        from_value(json!({"path": "/tls/app.crt", "key": "/tls/app.key", "not_after": NOW - 1})).unwrap();
    for (oddity, code) in [
        (facts::Oddity::DataBeside { path: "/srv/etcd".to_owned(), index: 900 }, "abandoned-data"),
        (facts::Oddity::StartsElsewhere("/var/lib/etcd".to_owned()), "other-directory"),
        (facts::Oddity::ClientExpired(client), "expired"),
    ] {
        let mut cluster = healthy();
        cluster.facts.hosts.get_mut("h2").unwrap().oddities.push(oddity);
        let found = diagnose(&cluster).findings.into_iter().filter(|it| it.hosts == ["h2"]);
        assert_eq!(found.map(|it| it.code).collect::<Vec<_>>(), [code]);
    }
}

#[test]
fn evidence_is_shown_although_no_rule_knows_it() {
    let mut cluster = healthy();
    let mut odd = launcher(1);
    odd.commands[0].push("--max-wals=9".to_owned());
    odd.running.as_mut().unwrap().words.push("--peer-cert-allowed-cn=nodes".to_owned());
    cluster.members[0].setup = Setup::new(odd);
    cluster.members[0].state.newer.push("/etc/etcd/ca.crt".to_owned());
    log(&mut cluster.members[0]).push(Line {
        age: Some(1.0),
        fatal: false,
        text: "a new kind of failure".to_owned(),
    });
    cluster.facts.cluster.members[0].health = Health::NotServing("no leader".to_owned());
    cluster.facts.cluster.ports.insert("h1".to_owned(), Health::NotServing("no leader".to_owned()));

    let text = crate::text(&diagnose(&cluster), &|_, text| text.to_owned());
    for line in [
        "no cause was recognized",
        "its log: a new kind of failure",
        "max-wals: not set in its process, and 9 in its files",
        "peer-cert-allowed-cn: nodes here, and not set on h2",
        "/etc/etcd/ca.crt is newer than its process",
    ] {
        assert!(text.contains(line), "{line}: {text}");
    }
    assert!(!text.contains("listen-peer-urls") && !text.contains("   fix"), "{text}");
}

#[test]
fn only_a_reading_that_has_timed_out_is_a_finding() {
    expect(&[], |it| it.differing = Reading::unavailable("it is large"));
    expect(&["not-examined "], |it| it.differing = Reading::unfinished("it is slow"));

    let trace = quorate_host::clients::ClientTrace::new(Reading::unfinished("it is slow"));
    assert!(!trace.is_clear());
    expect(&["not-examined "], |it| it.traces.push(("Patroni on pg".to_owned(), trace.clone())));
}

#[test]
fn client_that_works_is_compared_with_its_files_and_its_endpoints_with_each_other() {
    use quorate_host::clients::{ClientTrace, TracedProcess};
    let codes = |change: &dyn Fn(&mut ClientTrace)| {
        let (mut cluster, mut trace) = (healthy(), ClientTrace::new(Reading::Absent));
        change(&mut trace);
        cluster.traces.push(("Patroni on pg".to_owned(), trace));
        diagnose(&cluster).findings.iter().map(|it| it.code).collect::<Vec<_>>()
    };

    assert_eq!(codes(&|it| it.process = TracedProcess::WorksWithFormerFiles), [""; 0]);
    assert_eq!(codes(&|it| (it.process, it.finds_no_keys) = (TracedProcess::Works, true)), [""; 0]);
    assert_eq!(
        codes(&|it| (it.process, it.finds_no_keys) = (TracedProcess::WorksWithFormerFiles, true)),
        ["files-differ"]
    );
    assert_eq!(
        codes(&|it| (it.process, it.odd_answer) = (TracedProcess::Works, Some("404".into()))),
        ["endpoint-differs"]
    );
}

#[test]
fn failed_request_of_a_client_takes_the_place_of_its_symptom() {
    let mut cluster = healthy();
    let mut trace = quorate_host::clients::ClientTrace::new(Reading::Absent);
    trace.add_answers(&[Err("its request fails: timed out".to_owned())]);
    cluster.traces.push(("Patroni on pg".to_owned(), trace));
    cluster.clients.push(quorate_planner::clients::Fault::NoPrimary("shop".to_owned()));
    cluster.project.other_hosts.push("pg".to_owned());

    let found = diagnose(&cluster).findings;
    assert_eq!(found.iter().map(|it| it.code).collect::<Vec<_>>(), ["request-fails"]);
    assert_eq!(found[0].command, ["quorate doctor pg --host h1"]);
}

#[test]
fn start_is_a_fix_only_if_nothing_has_failed() {
    let of_client = |has_failed| {
        let mut cluster = healthy();
        let (host, unit) = ("h1".to_owned(), "vip-manager".to_owned());
        cluster.clients.push(quorate_planner::clients::Fault::Stopped { host, unit, has_failed });
        diagnose(&cluster).findings.remove(0)
    };
    assert_eq!([of_client(false).cures, of_client(true).cures], [true, false]);
    assert_eq!(of_client(false).command, of_client(true).command);

    let of_member = |error: Option<&str>| {
        let mut cluster = healthy();
        cluster.project.is_missing = false;
        cluster.inventory.hosts.iter_mut().for_each(|host| host.keeps_files = false);
        stop(&mut cluster, 0);
        let line = |text: &str| Line { age: Some(5.0), fatal: true, text: text.to_owned() };
        log(&mut cluster.members[0]).extend(error.map(line));
        diagnose(&cluster).findings.remove(0)
    };
    let (stopped, failed) = (of_member(None), of_member(Some("something new")));
    assert_eq!(
        [(stopped.code, stopped.cures), (failed.code, failed.cures)],
        [("stopped", true), ("exits", false)]
    );
    assert_eq!(stopped.command, failed.command);
}

#[test]
fn proxy_that_only_the_unit_has_is_shown_also_while_the_member_works() {
    let seen = |of_process: &[&str]| {
        let mut cluster = healthy();
        cluster.members[0].setup.launcher.proxies = vec!["http_proxy=p:1".to_owned()];
        cluster.members[0].state.proxies = of_process.iter().map(|it| (*it).to_owned()).collect();
        diagnose(&cluster).evidence.into_iter().flat_map(|it| it.lines).collect::<Vec<_>>()
    };
    assert_eq!(seen(&[]), ["its next start gets http_proxy=p:1, which count for its peers, too"]);
    assert_eq!(seen(&["http_proxy=p:1"]), [""; 0]);
}

#[test]
fn member_that_lacks_a_fix_is_named_and_so_is_an_old_table() {
    use quorate_planner::known::KNOWN;

    let newest = KNOWN.etcd.releases().next().unwrap().to_string();
    let mut cluster = healthy();
    for (member, release) in cluster.members.iter_mut().zip(["3.7.1", &newest, "3.7.1"]) {
        member.status = Some(crate::Status { release: release.to_owned(), revision: 1, size: 1, in_use: 1 });
    }
    let mut advice_after = |days: i64| {
        let checked = KNOWN.checked.to_zoned_datetime(jiff::tz::TimeZone::UTC).unwrap().timestamp();
        cluster.now = checked.as_second() + days * crate::units::DAY;
        let all = diagnose(&cluster).advice.into_iter().filter(|it| it.code.starts_with("old-"));
        all.map(|it| (it.code, it.hosts.join(" "), it.evidence.join("\n"))).collect::<Vec<_>>()
    };

    let [(code, hosts, evidence)] = &advice_after(90)[..] else { panic!("not one piece of advice") };
    assert_eq!((*code, hosts.as_str()), ("old-etcd", "h1 h3"));
    assert!(evidence.contains("after a defragmentation") && evidence.contains("`range_end`"), "{evidence}");
    assert_eq!(advice_after(91).iter().map(|it| it.0).collect::<Vec<_>>(), ["old-etcd", "old-quorate"]);
}

#[test]
fn risks_of_postgres_are_advice_that_gives_way_to_broken_clients() {
    use quorate_planner::clients::{Fault, risks::Risk};

    let mut cluster = healthy();
    let before = diagnose(&cluster).advice.len();
    cluster.risks = vec![
        Risk::Asynchronous { cluster: "shop".into(), is_ours: true },
        Risk::NoWatchdog { cluster: "shop".into() },
    ];
    cluster.clients = vec![Fault::OldPatroni("shop".into())];

    let diagnosis = diagnose(&cluster);
    let advice = &diagnosis.advice[before..];
    assert_eq!(diagnosis.findings, []);
    assert_eq!(
        advice.iter().map(|it| (it.code, it.cures)).collect::<Vec<_>>(),
        [("asynchronous-replication", true), ("no-watchdog", false), ("old-patroni", false)]
    );
    assert!(advice[0].command[0].contains("pgsql.yml"), "{advice:?}");

    cluster.clients.push(Fault::NoPrimary("shop".into()));
    assert_eq!(diagnose(&cluster).advice.len(), before);
}
