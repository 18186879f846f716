use super::judge::{Backup, ClusterFacts, ClusterState, ClusterStatus, judge, now};
use super::show;
use crate::cli::etcd::client_files::HostAnswers;
use crate::cli::status;
use quorate_cluster::observation::{EndpointProbe, ListedMember, StatusResponse};
use quorate_cluster::{ClusterId, ClusterSpec, EtcdError, GuardPolicy, MemberId, Observation, SpecMember};
use quorate_observe::context::cluster::{Cluster, ELECTION, Pki};
use quorate_planner::clients::endpoints::{ClientEndpoint, Keeper};
use quorate_planner::clients::{Clients, Patroni, UnitState, WantedClients};
use quorate_planner::facts::{MemberReport, NextStart, Process};
use quorate_planner::{Advice, Cure, Facts, Finding, Inventory, Reason, Request, WantedHost};
use quorate_report::display::OutputStyle;
use std::collections::BTreeMap;
use std::time::Instant;

fn spec(hosts: &[&str]) -> ClusterSpec {
    let member = |host: &&str| SpecMember {
        host: (*host).to_owned(),
        name: None,
        client: format!("https://{host}:2379").parse().unwrap(),
        peer: format!("https://{host}:2380").parse().unwrap(),
    };
    ClusterSpec { name: "etcd".into(), members: hosts.iter().map(member).collect() }
}

fn cluster(hosts: &[&str]) -> Cluster {
    Cluster {
        spec: spec(hosts),
        units: vec!["etcd".into()],
        data: Vec::new(),
        policy: GuardPolicy::default(),
        pki: Pki { ca: "ca".into(), cert: "cert".into(), key: "key".into() },
        election: ELECTION,
        fenced: Vec::new(),
    }
}

/// The observation of a cluster with the members `a`, `b` and `c`. Those in `down` refuse connections.
fn seen(hosts: &[&str], down: &[&str]) -> Observation {
    let members = ["a", "b", "c"];
    let id = |host: &str| MemberId::new(members.iter().position(|m| *m == host).unwrap() as u64 + 1);
    let list: Vec<ListedMember> = members
        .iter()
        .map(|host| ListedMember {
            id: id(host),
            name: format!("etcd-{host}"),
            peer_urls: vec![format!("https://{host}:2380")],
            client_urls: vec![format!("https://{host}:2379")],
            learner: false,
        })
        .collect();
    let probe = |host: &&str| {
        if down.contains(host) || !members.contains(host) {
            let endpoint: quorate_cluster::Endpoint = format!("https://{host}:2379").parse().unwrap();
            return EndpointProbe {
                grpc: Err(EtcdError::Refused { address: endpoint.address().clone() }),
                peer: None,
            };
        }
        let status = StatusResponse {
            id: id(host),
            cluster: ClusterId::new(7),
            leader: Some(id("a")),
            version: "3.5.16".into(),
            revision: 1,
            raft_index: 10,
            raft_applied: 10,
            raft_term: 2,
            db_size: 25 * 1024,
            db_in_use: 20 * 1024,
            db_quota: None,
            downgrade: None,
            learner: false,
            errors: Vec::new(),
            took: std::time::Duration::ZERO,
        };
        let answers = quorate_cluster::observation::EndpointResponses {
            via: "controller".into(),
            status: Ok(status),
            list: Ok((id(host), list.clone())),
            read: Ok(()),
        };
        EndpointProbe { grpc: Ok(answers), peer: None }
    };
    let probes: Vec<EndpointProbe> = hosts.iter().map(probe).collect();
    quorate_cluster::observation::assemble(&spec(hosts), &probes, &BTreeMap::new(), Instant::now())
}

fn judged(hosts: &[&str], down: &[&str], answers: HostAnswers) -> ClusterStatus {
    let (cluster, seen) = (cluster(hosts), seen(hosts, down));
    judge(&ClusterFacts { all_clusters: &[&seen], ..facts(&cluster, &seen, &answers) })
}

fn with_findings(down: &[&str], problems: Option<&[Finding]>) -> ClusterStatus {
    let (cluster, seen) = (cluster(&["a", "b", "c"]), seen(&["a", "b", "c"], down));
    judge(&ClusterFacts {
        problems: problems.unwrap_or_default(),
        knows_hosts: problems.is_some(),
        ..facts(&cluster, &seen, &HostAnswers::default())
    })
}

fn facts<'a>(cluster: &'a Cluster, seen: &'a Observation, answers: &'a HostAnswers) -> ClusterFacts<'a> {
    ClusterFacts {
        cluster,
        seen,
        all_clusters: &[],
        answers,
        problems: &[],
        knows_hosts: true,
        clients: None,
        access_problem: None,
        lacks_keys: None,
        hosts: const { &BTreeMap::new() },
        has_vault: false,
        older_backup: false,
        backup_trouble: None,
        advise: &|cure| Ok(quorate_planner::Advice::new(None, cure)),
        backup: Some(Backup { file: "files/backup/etcd/x.db".into(), age: 7300, other_container: None }),
        inventory: " -i prod.yml",
    }
}

/// Three healthy members, of which `b` has these facts.
fn with_host(host: MemberReport) -> ClusterStatus {
    let (all, running) =
        (["a", "b", "c"], MemberReport { process: Process::Running, ..MemberReport::default() });
    let mut hosts = BTreeMap::from(all.map(|name| (name.to_owned(), running.clone())));
    hosts.insert("b".to_owned(), host);
    let wanted = |name: &str| WantedHost {
        name: name.into(),
        peer: format!("https://{name}:2380"),
        ..WantedHost::default()
    };
    let (seen, inventory) =
        (seen(&all, &[]), Inventory { hosts: all.map(wanted).into(), ..Inventory::default() });
    let known = Facts {
        cluster: quorate_cluster::facts::cluster_facts(&seen, 1000, None),
        hosts,
        ..Facts::default()
    };
    judge(&ClusterFacts {
        hosts: &known.hosts,
        problems: &quorate_planner::findings(&known, &inventory),
        ..facts(&cluster(&all), &seen, &HostAnswers::default())
    })
}

fn runs(status: &ClusterStatus) -> Vec<&str> {
    status.next.iter().filter_map(|next| next.run.as_deref()).collect()
}

#[test]
fn healthy_cluster_has_no_next_step() {
    let status = judged(&["a", "b", "c"], &[], HostAnswers::default());
    assert_eq!((status.state, status.may_fail, runs(&status)), (ClusterState::Ok, 1, vec![]));
    assert_eq!(show::code(std::slice::from_ref(&status)), status::DONE);
    assert_eq!(
        show::text(&[status], OutputStyle { colour: false, columns: 80 }),
        "etcd: 3 of 3 voters healthy, 1 more may fail
  member  role    version  lag  size    certificate  state
  a       leader  3.5.16   0    25 KiB  -            healthy
  b       voter   3.5.16   0    25 KiB  -            healthy
  c       voter   3.5.16   0    25 KiB  -            healthy
  backup   of etcd: 2 h ago, files/backup/etcd/x.db"
    );
}

#[test]
fn database_comes_first_in_the_text_and_is_in_the_json() {
    let (all, answers) = (["a", "b", "c"], HostAnswers::default());
    let (host, prefix, data) = ("pg".to_owned(), "/pg/shop/".to_owned(), "/data".to_owned());
    let patroni = Patroni { host, prefix, data, state: UnitState::Stopped, ..Patroni::default() };
    let clients = (Clients { patronis: vec![patroni], ..Clients::default() }, WantedClients::default());
    let status = [judge(&ClusterFacts {
        clients: Some(&clients),
        ..facts(&cluster(&all), &seen(&all, &[]), &answers)
    })];

    let text = show::text(&status, OutputStyle { colour: false, columns: 80 });
    assert!(text.starts_with("PostgreSQL shop: TAKES NO WRITES; no replica\netcd: 3 of 3"), "{text}");
    assert!(text.contains("backup   of etcd, not of PostgreSQL: 2 h ago"), "{text}");
    assert!(show::json(&status, false).contains(r#""databases":[{"cluster":"shop","takes_writes":false"#));
}

#[test]
fn findings_of_the_planner_are_printed_with_their_commands() {
    let remove = Cure::Request(Request::Remove { hosts: vec!["c".into()] });
    let advice = Some(Advice::new(Some("if it is lost for good"), remove));
    let status = with_findings(&["c"], Some(&[Finding::of(Reason::Unreachable("c".into()), advice)]));
    assert_eq!((status.state, status.may_fail), (ClusterState::Attention, 0));
    assert_eq!(
        status.next[0].why,
        "c does not answer: start the host, or repair ssh to it; if it is lost for good:"
    );
    assert_eq!(runs(&status), ["quorate remove c -i prod.yml"]);
    assert_eq!(show::code(&[status]), status::CHANGES_PENDING);
}

#[test]
fn a_host_that_is_no_member_is_not_to_be_started() {
    let problem = Finding::of(Reason::Unreachable("d".into()), None);
    assert!(with_findings(&[], Some(&[problem])).next[0].why.contains("keep it off"));
}

#[test]
fn a_new_clone_is_told_to_unpack_its_keys() {
    let (cluster, mut seen, answers) = (cluster(&["a"]), seen(&["a"], &["a"]), HostAnswers::default());
    seen.members.clear();
    let problems = [Finding::of(Reason::Certificates(Vec::new()), None)];
    let status = judge(&ClusterFacts {
        access_problem: Some("ca.crt: no such file"),
        has_vault: true,
        problems: &problems,
        ..facts(&cluster, &seen, &answers)
    });
    assert_eq!(runs(&status), ["quorate vault unpack"]);
}

#[test]
fn without_the_hosts_no_change_is_advised() {
    assert_eq!(runs(&with_findings(&["c"], None)), ["quorate status -i prod.yml"]);
    assert_eq!(with_findings(&[], None).state, ClusterState::Ok);
}

#[test]
fn dead_patroni_is_shown_and_has_to_be_started() {
    let (cluster, seen, answers) =
        (cluster(&["a", "b", "c"]), seen(&["a", "b", "c"], &[]), HostAnswers::default());
    let dead = Patroni {
        host: "pg".into(),
        prefix: "/pg/db/".into(),
        state: UnitState::Failed,
        ..Patroni::default()
    };
    let clients = (Clients { patronis: vec![dead], ..Clients::default() }, WantedClients::default());
    let status = judge(&ClusterFacts { clients: Some(&clients), ..facts(&cluster, &seen, &answers) });
    assert_eq!(runs(&status), ["quorate run pg -b -a 'systemctl start patroni' -i prod.yml"]);
    assert_eq!(show::code(std::slice::from_ref(&status)), status::CHANGES_PENDING);
    let text = show::text(&[status], OutputStyle { colour: false, columns: 80 });
    assert!(text.contains("  patroni  db\n           pg  none     -      FAILED\n"), "{text}");
}

#[test]
fn full_disk_is_reported() {
    let host = MemberReport { free: Some(12 << 20), disk: Some(1 << 30), ..MemberReport::default() };
    let status = with_host(host);
    assert_eq!(
        status.next[0].why,
        "the disk of b is almost full, with 12 MiB left for its data: free some space, or enlarge the disk"
    );
    assert_eq!(show::code(&[status]), status::CHANGES_PENDING);
}

#[test]
fn slow_member_is_reported() {
    let (cluster, mut seen) = (cluster(&["a", "b", "c"]), seen(&["a", "b", "c"], &[]));
    for (member, ms) in seen.members.iter_mut().zip([90, 230, 110]) {
        member.status.as_mut().unwrap().took = std::time::Duration::from_millis(ms);
    }
    let answers = HostAnswers::default();
    let status = judge(&facts(&cluster, &seen, &answers));
    assert_eq!(
        status.next[0].why,
        "b answers after 230 ms, slower than the others: check its network and load, and measure them:"
    );
    assert_eq!(show::code(std::slice::from_ref(&status)), status::DONE, "it serves");
    assert!(show::text(&[status], OutputStyle { colour: false, columns: 80 }).contains("healthy, slow"));
}

#[test]
fn cluster_that_does_not_exist_has_not_lost_its_quorum() {
    let absent = Finding::of(Reason::NotCreated, None);
    let status = with_findings(&["a", "b", "c"], Some(&[absent]));
    let text = show::text(&[status], OutputStyle { colour: false, columns: 80 });
    assert!(text.starts_with("etcd: does not exist, but has a snapshot\n"), "{text}");
    assert!(text.contains("quorate restore files/backup/etcd/x.db -i prod.yml"), "{text}");
}

#[test]
fn worst_cluster_decides_the_exit_status() {
    let well = judged(&["a", "b", "c"], &[], HostAnswers::default());
    let lost = judged(&["a", "b", "c"], &["a", "b", "c"], HostAnswers::default());
    assert_eq!(lost.state, ClusterState::NoQuorum);
    assert_eq!(show::code(&[lost, well]), status::FAILED);
}

#[test]
fn only_former_endpoints_of_this_cluster_are_wrong() {
    let kept_by = |keeper| {
        let lines =
            [(1, "a:2379", "x"), (2, "gone:2379", "x"), (3, "localhost:2379", "x"), (1, "other:2379", "y")];
        let found = lines.map(|(line, endpoint, file)| ClientEndpoint {
            addresses: Vec::new(),
            host: "pg".into(),
            file: file.into(),
            line,
            endpoint: endpoint.into(),
            keeper,
        });
        judged(&["a", "b", "c"], &[], HostAnswers([("pg".to_owned(), Ok(found.into()))].into()))
    };
    let status = kept_by(Keeper::Quorate);
    let wrong = serde_json::json!([{"host": "pg", "file": "x", "line": 2, "endpoint": "gone:2379"}]);
    assert_eq!(serde_json::json!(status.wrong_endpoints), wrong);
    assert_eq!(runs(&status), ["quorate sync --clients -i prod.yml"]);
    for (keeper, hint) in [(Keeper::Unlisted, "add pg to the group"), (Keeper::Owner, "Edit that on pg")] {
        let status = kept_by(keeper);
        assert!(runs(&status).is_empty() && status.next[0].why.contains(hint), "{status:?}");
    }
}

#[test]
fn expiring_certificate_and_older_configuration_are_reported() {
    let next_start = NextStart { certificate_ends: Some(now() + 10 * 86400 + 60), ..NextStart::default() };
    let status =
        with_host(MemberReport { next_start, clock: now(), is_outdated: true, ..MemberReport::default() });
    assert_eq!(runs(&status), ["quorate sync -i prod.yml", "quorate renew -i prod.yml"]);
    assert!(status.next.iter().any(|next| next.why == "a certificate expires in 10 days"), "{status:?}");
}

#[test]
fn quota_of_older_releases_comes_from_the_settings() {
    let size = seen(&["b"], &[]).members[0].status.as_ref().unwrap().db_size;
    let next_start = NextStart { quota: Some(size * 10 / 9), ..NextStart::default() };
    let status = with_host(MemberReport { next_start, ..MemberReport::default() });
    assert_eq!(status.next[0].why, "the database of b uses 90 % of its quota");
}

#[test]
fn crashes_of_a_member_that_serves_again_are_shown_as_advice() {
    let oddities = vec![quorate_planner::facts::Oddity::Crashed(3)];
    let status = with_host(MemberReport { oddities, ..MemberReport::default() });

    let shown: Vec<_> = status.next.iter().map(|next| (next.why.as_str(), next.advice)).collect();
    assert_eq!(shown, [("etcd on b has crashed or exited 3 times, and systemd has started it again", true)]);
}
