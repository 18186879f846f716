//! One situation for each refusal. Random clusters (`tests/simulation/setup.rs`) do not miss a rule if another one
//! refuses in its place, with the wrong advice.

use super::*;
use crate::facts::LogEnd;
use crate::id::{ClusterId, MemberId};
use crate::reports::StatusView;

type Change = fn(&mut SetupInput);

/// The decision about `a`, the first of three empty hosts, after a change.
fn decide(change: Change) -> Setup {
    let (hosts, empty) = (
        ["a", "b", "c"].map(String::from),
        LiveView { verdict: Some(Liveness::Absent), ..LiveView::default() },
    );
    let mut input = SetupInput {
        peer: "a".into(),
        peers: hosts.to_vec(),
        token: "ours".into(),
        new_token: "ours-f20270102030405".into(),
        configures: true,
        seen: empty.clone(),
        here: hosts.map(|host| (host, empty.clone())).into(),
        ..SetupInput::default()
    };
    change(&mut input);
    input.here.insert("a".into(), input.seen.clone());
    input.decide()
}

fn with_data(verdict: Liveness, cluster: u64) -> LiveView {
    let log = LogEnd {
        member: MemberId::new(0xa),
        cluster: ClusterId::new(cluster),
        term: 2,
        index: 500,
        commit: 500,
    };
    LiveView { verdict: Some(verdict), wal: true, log: Some(log), ..LiveView::default() }
}

fn configure(it: &mut SetupInput, text: &str) {
    it.seen.files = Some([(CONFIGURATION.to_owned(), text.to_owned())].into());
}

/// The cluster with the ID 1 answers. Its members on these hosts have served.
fn answer(it: &mut SetupInput, hosts: &[&str]) {
    let member = |host: &&str| MemberView {
        id: (*host).to_owned(),
        peer_urls: vec![(*host).to_owned()],
        client_urls: vec![(*host).to_owned()],
        started: true,
        status: StatusView { db_size: 100, ..StatusView::default() },
        ..MemberView::default()
    };
    let members = hosts.iter().map(member).collect();
    it.cluster = ClusterView {
        live: true,
        quorum: true,
        cluster_ids: vec!["1".into()],
        members,
        ..ClusterView::default()
    };
}

fn join(it: &mut SetupInput, hosts: &[&str]) {
    it.existing = true;
    answer(it, hosts);
}

#[test]
fn silent_address_gets_no_advice_to_purge() {
    for (verdict, advice) in [(Liveness::Live, "etcd_purge"), (Liveness::Unknown, "etcd_address")] {
        let input = SetupInput { seen: with_data(verdict, 1), is_ordered: true, ..SetupInput::default() };
        let cause = input.decide().refusal.unwrap().cause(&input);

        let named: Vec<&str> =
            ["etcd_purge", "etcd_address"].into_iter().filter(|it| cause.contains(it)).collect();
        assert_eq!(named, [advice]);
    }
}

#[test]
fn running_cluster_gets_the_inventory_unless_a_purge_is_ordered() {
    fn runs(it: &mut SetupInput) {
        it.seen = with_data(Liveness::Live, 1);
        answer(it, &["a", "b", "c"]);
    }
    let outcome = |change: Change| {
        let setup = decide(change);
        (setup.applies, setup.purge)
    };

    assert_eq!(outcome(runs), (true, false));
    assert_eq!(outcome(|_| {}), (false, false));
    #[rustfmt::skip]
    assert_eq!(outcome(|it| { runs(it); (it.is_ordered, it.may_purge) = (true, true); }), (false, true));

    #[rustfmt::skip]
    let protected = decide(|it| { runs(it); it.is_ordered = true; });
    assert_eq!((protected.applies, protected.refusal), (false, Some(SetupRefusal::Runs)));

    #[rustfmt::skip]
    let namesake = decide(|it| { runs(it); answer(it, &["a", "x"]); });
    assert!(!namesake.applies && matches!(namesake.refusal, Some(SetupRefusal::OtherCluster { .. })));
}

#[test]
fn each_founding_has_a_token_of_its_own_until_it_is_finished() {
    const EARLIER: &str = "ours-f20260101000000";
    fn began(it: &mut SetupInput, state: &str, has_started: bool) {
        if has_started {
            it.seen = with_data(Liveness::Dormant, 1);
            it.seen.log = it.seen.log.map(|log| LogEnd { index: 3, commit: 3, term: 1, ..log });
        }
        configure(it, &format!("initial-cluster-token: {EARLIER}\ninitial-cluster-state: {state}"));
    }
    fn on_another_host(it: &mut SetupInput) {
        let empty = it.here["b"].clone();
        it.here.insert("b".into(), std::mem::replace(&mut it.seen, empty));
    }

    #[rustfmt::skip] // read in columns
    let cases: &[(&str, Change)] = &[
        ("ours-f20270102030405", |_| {}),
        ("ours-f20270102030405", |it| { began(it, "existing", true); it.purged = true; }),
        ("ours-f20270102030405", |it| { began(it, "new", true); it.purged = true; }),
        (EARLIER, |it| { began(it, "new", false); it.purged = true; }),
        (EARLIER, |it| began(it, "new", false)),
        (EARLIER, |it| { began(it, "new", true); on_another_host(it); }),
        (EARLIER, |it| began(it, "existing", true)),
        (EARLIER, |it| { began(it, "existing", true); it.seen.earlier_files = it.seen.files.take().unwrap(); }),
        ("ours", |it| { it.here.remove("c"); }),
    ];
    for (number, (token, change)) in cases.iter().enumerate() {
        assert_eq!(decide(*change).token, *token, "case {number}");
    }
}

#[test]
fn announced_host_is_told_how_to_join() {
    let mut input = SetupInput { peer: "a".into(), ..SetupInput::default() };
    assert!(!SetupRefusal::Splits.cause(&input).contains("etcd_init"));

    input.cluster.members.push(MemberView { peer_urls: vec!["a".into()], ..MemberView::default() });
    assert!(SetupRefusal::Splits.cause(&input).ends_with("add -e etcd_init=existing"));
}

#[test]
fn each_obstacle_ends_the_run_with_its_own_refusal() {
    #[rustfmt::skip] // read in columns
    let cases: &[(&str, Change)] = &[
        ("Runs", |it| it.seen = with_data(Liveness::Live, 1)),
        ("OtherCluster", |it| it.neighbours = ["listed", "a", "x"].map(String::from).into()),
        ("Splits", |it| { it.here.remove("c"); answer(it, &["c"]); }),
        ("RebuildsPart", |it| drop(it.here.remove("c"))),
        ("RebuildsPart", |it| { it.here.remove("c"); (it.seen, it.may_purge) = (with_data(Liveness::Dormant, 1), true); }),
        ("OtherToken", |it| { it.seen = with_data(Liveness::Dormant, 1); configure(it, "initial-cluster-token: theirs"); }),
        ("Forgot", |it| drop(it.here.insert("b".into(), with_data(Liveness::Dormant, 1)))),
        ("AllGone", |it| configure(it, "initial-cluster-state: existing")),
        ("AllGone", |it| configure(it, "initial-cluster-state: new # while /etc/etcd/joining exists")),
        ("AllGone", |it| { configure(it, "initial-cluster-state: new"); it.seen.files.as_mut().unwrap().insert(MARKS.into(), "damaged".into()); }),
        ("HalfRestored", |it| configure(it, "initial-cluster-token: theirs")),
        ("TooFew", |it| { it.here.clear(); it.seen = with_data(Liveness::Dormant, 1); }),
        ("TwoClusters", |it| { join(it, &["a", "b"]); it.cluster.cluster_ids.push("2".into()); }),
        ("NothingToJoin", |it| it.existing = true),
        ("NotAnnounced", |it| join(it, &["b"])),
        ("DataGone", |it| join(it, &["a", "b"])),
        ("OldData", |it| { join(it, &["a", "b"]); it.cluster.members[0].started = false; it.seen = with_data(Liveness::Dormant, 2); }),
        ("OtherData", |it| { join(it, &["a", "b"]); it.seen = with_data(Liveness::Dormant, 2); }),
    ];
    assert_eq!(decide(|_| ()).refusal, None);
    for (name, change) in cases {
        let found = format!("{:?}", decide(*change).refusal);
        assert!(found.starts_with(&format!("Some({name}")), "{found}, not {name}");
    }
}

#[test]
fn member_without_data_starts_only_as_a_new_one() {
    let refusal = |change| decide(change).start_refusal;
    assert_eq!(refusal(|_| ()), None);
    assert_eq!(refusal(|it| it.configures = false), Some(SetupRefusal::NotSetUp));
    assert_eq!(refusal(|it| answer(it, &["b"])), Some(SetupRefusal::Beside));
    assert_eq!(
        refusal(|it| join(it, &["a", "b"])),
        Some(SetupRefusal::DataGone { id: "a".into(), quorum: true })
    );
}

#[test]
fn only_a_new_quota_has_to_hold_the_store() {
    fn lower(it: &mut SetupInput) {
        join(it, &["a"]);
        it.quota = 99;
    }
    assert_eq!(decide(lower).configuration_refusal, Some(Reason::QuotaTooSmall { quota: 99, size: 100 }));
    let unchanged = decide(|it| {
        lower(it);
        configure(it, "quota-backend-bytes: 99");
    });
    assert_eq!(unchanged.configuration_refusal, None);
}
