use super::*;
use Kind::{
    AddressKept, AddressLeft, AddressTaken, Alarm, Crash, Demotion, Election, Handover, NewLeader, Order,
    Pause, PostgresDown, Promotion, Run, RunEnd, SlowDisk, Start, Stop,
};
use Program::{Etcd, Patroni, Quorate, VipManager};

const NOW: f64 = 86_399.0;

/// The lines for events on the hosts `a` and `b`, each with its second of the day.
fn lines(
    events: &[(u32, &str, Program, Kind, &str)],
    promotions: Vec<super::Promotion>,
) -> (Vec<String>, bool) {
    let of = |host: &str| {
        let mut log = Log::default();
        for (at, _, program, kind, detail) in events.iter().filter(|it| it.1 == host) {
            log.add(NOW - f64::from(*at), *program, (*kind, (*detail).to_owned()));
        }
        HostLog { host: host.into(), at: NOW, scope: Some("db".into()), log: Reading::Seen(log) }
    };
    let past = Past { logs: vec![of("a"), of("b")], promotions, ..Past::default() };
    let timeline = Timeline::of(&Cluster { now: NOW as i64, ..Cluster::default() }, &past);
    (timeline.lines().1.into_iter().map(|it| it.0).collect(), timeline.has_trouble())
}

#[test]
fn events_of_all_hosts_are_in_one_order() {
    let (lines, has_trouble) = lines(
        &[
            (100, "a", Etcd, SlowDisk, "7.0"),
            (120, "a", Etcd, SlowDisk, "2.0"),
            (110, "b", Etcd, Election, "3"),
            (110, "a", Etcd, NewLeader, "3"),
            (125, "a", Patroni, Demotion, ""),
            (130, "a", Patroni, PostgresDown, ""),
            (140, "b", Patroni, Promotion, ""),
            (141, "a", VipManager, AddressLeft, ""),
            (142, "b", VipManager, AddressTaken, ""),
            (7200, "a", Etcd, Alarm, "NOSPACE"),
            (7201, "b", Etcd, Alarm, "NOSPACE"),
        ],
        vec![super::Promotion { at: 141.0, scope: "db".into(), host: "b".into() }],
    );
    assert!(has_trouble);
    assert_eq!(
        lines,
        [
            "00:01:40  slow disk on a: an fsync took 7.0 s (2 times within 20 s)",
            "00:01:50  etcd elected a new leader, b",
            "00:02:05  the primary of db on a stepped down",
            "00:02:20  FAILOVER of db to b",
            "00:02:22  the virtual IP of db went to b",
            "02:00:00  etcd raised the alarm NOSPACE",
        ]
    );
}

#[test]
fn run_hides_its_own_work_but_no_trouble() {
    let name = "`quorate restart` by ann on desk, process 7";
    let mut events = vec![
        (100, "a", Quorate, Run, name),
        (101, "b", Quorate, Run, name),
        (105, "a", Patroni, Pause, ""),
        (110, "b", Etcd, Handover, "2"),
        (110, "b", Etcd, Election, "3"),
        (111, "a", Etcd, Stop, ""),
        (120, "a", Etcd, Start, ""),
        (125, "a", Patroni, Crash, "9/KILL"),
        (160, "b", Quorate, RunEnd, name),
    ];
    let run = "00:01:40  `quorate restart` by ann on desk (for 60 s)".to_owned();
    assert_eq!(lines(&events, Vec::new()), (vec![run.clone()], false));

    events.push((150, "b", Patroni, Promotion, ""));
    assert_eq!(lines(&events, Vec::new()), (vec![run, "00:02:30  FAILOVER of db to b".into()], true));
}

#[test]
fn kill_of_a_member_is_trouble_unless_a_run_has_asked_for_it() {
    let name = "`quorate restore` by ann on desk, process 7";
    let run = [(100, "a", Quorate, Run, name), (160, "a", Quorate, RunEnd, name)];
    let kill =
        [(110, "a", Etcd, Crash, "9/KILL"), (120, "a", Etcd, Start, ""), (122, "a", Etcd, Election, "3")];
    let asked = [(110, "a", Etcd, Stop, "")];
    let has_trouble = |parts: &[&[_]]| {
        let mut events: Vec<(u32, &str, Program, Kind, &str)> = parts.concat();
        events.sort_by_key(|it| it.0);
        lines(&events, Vec::new()).1
    };

    assert!(!has_trouble(&[&run, &asked, &kill]));
    assert!(has_trouble(&[&run, &kill]));
    assert!(has_trouble(&[&asked, &kill]));
}

#[test]
fn switchover_is_no_trouble_and_a_failover_needs_no_log() {
    let ordered = lines(&[(50, "a", Patroni, Order, ""), (60, "b", Patroni, Promotion, "")], Vec::new());
    assert_eq!(ordered, (vec!["00:01:00  switchover of db to b".into()], false));

    let history = vec![super::Promotion { at: 60.0, scope: "db".into(), host: "gone".into() }];
    assert_eq!(lines(&[], history), (vec!["00:01:00  FAILOVER of db to gone".into()], true));
}

#[test]
fn host_that_was_rebuilt_keeps_its_promotion_and_its_loss() {
    let (lines, _) = lines(
        &[(130, "a", Etcd, Kind::LostPeer, "8e9e"), (160, "b", Patroni, Promotion, "")],
        vec![super::Promotion { at: 100.0, scope: "db".into(), host: "c".into() }],
    );
    assert_eq!(
        lines,
        [
            "00:01:40  FAILOVER of db to c",
            "00:02:10  the other members lost the former member 8e9e",
            "00:02:40  FAILOVER of db to b",
        ]
    );
}

#[test]
fn restless_day_fits_a_screen() {
    let host = |at: u32| if at.is_multiple_of(2) { "a" } else { "b" };
    let events: Vec<_> = (0..200).map(|at| (at * 400, host(at), Patroni, Promotion, "")).collect();
    assert_eq!(lines(&events, Vec::new()).0.len(), 2);
}

#[test]
fn time_without_logs_is_not_called_quiet() {
    let heading = |log| {
        let past = Past {
            offset: 3600,
            logs: vec![HostLog { host: "a".into(), at: NOW, scope: None, log }],
            ..Past::default()
        };
        Timeline::of(&Cluster::default(), &past).lines().0
    };
    let quiet = "Nothing was logged since 1970-01-01 01:00 +01:00";
    assert_eq!(heading(Reading::Seen(Log::default())), format!("{quiet}."));
    assert_eq!(heading(Reading::unavailable("off")), format!("{quiet} (some logs could not be read)."));
    let young = Log { reach: Some(NOW - 600.0), ..Log::default() };
    assert_eq!(heading(Reading::Seen(young)), format!("{quiet} (some logs begin at 1970-01-01 01:10)."));
}

#[test]
fn address_that_comes_back_or_stays_has_not_gone_anywhere() {
    let (lines, has_trouble) = lines(
        &[
            (100, "a", VipManager, AddressLeft, ""),
            (101, "a", VipManager, AddressTaken, ""),
            (104, "a", VipManager, AddressLeft, ""),
            (105, "a", VipManager, AddressTaken, ""),
            (900, "a", VipManager, AddressLeft, ""),
            (901, "a", VipManager, AddressKept, ""),
            (904, "a", VipManager, AddressLeft, ""),
            (905, "a", VipManager, AddressKept, ""),
        ],
        Vec::new(),
    );
    assert!(has_trouble);
    assert_eq!(
        lines,
        [
            "00:01:41  the virtual IP of db left a, and came back (2 times within 10 s)",
            "00:15:01  vip-manager on a could not read etcd, and the virtual IP of db stayed (2 times within 10 s)",
        ]
    );
}

#[test]
fn failover_soon_after_a_switchover_was_not_ordered() {
    let events = [
        (100, "a", Patroni, Order, ""),
        (102, "b", Patroni, Promotion, ""),
        (135, "a", Patroni, Promotion, ""),
    ];
    assert_eq!(
        lines(&events, Vec::new()).0,
        ["00:01:42  switchover of db to b", "00:02:15  FAILOVER of db to a"]
    );
}

#[test]
fn alarm_without_a_line_is_known_from_the_metrics() {
    let shown = |metrics: &str, started: i64, events: Vec<Event>| {
        let after = crate::metrics::Metrics::parse(metrics);
        let metrics = Reading::Seen(crate::metrics::Window { after, ..Default::default() });
        let member = crate::Member { label: "a".into(), metrics, ..Default::default() };
        let mut cluster = Cluster { now: NOW as i64, members: vec![member], ..Cluster::default() };
        cluster.facts.hosts.entry("a".into()).or_default().started = Some(started);
        let log = HostLog {
            host: "a".into(),
            at: NOW,
            scope: None,
            log: Reading::Seen(Log { events, reach: None }),
        };
        let past = Past { since: 3600.0, logs: vec![log], ..Past::default() };
        Timeline::of(&cluster, &past).lines().1
    };

    for etcd in crate::recordings::Recording::all("etcd") {
        let mut log = Log::default();
        for event in etcd.lines("alarm NOSPACE").iter().filter_map(|line| Etcd.read(line)) {
            log.add(NOW - 9000.0, Etcd, event);
        }
        let metrics = etcd.text("metrics after an alarm");
        let expected = if log.events.is_empty() {
            let older = "01:00:00  etcd raised the alarm NOSPACE, at some time since its start on a, perhaps before this";
            assert_eq!(shown(&metrics, 60, Vec::new()), [(older.to_owned(), false)], "{}", etcd.name);
            "02:00:00  etcd raised the alarm NOSPACE, at some time after this start on a"
        } else {
            "02:30:00  etcd raised the alarm NOSPACE"
        };
        assert_eq!(shown(&metrics, 7200, log.events), [(expected.to_owned(), true)], "{}", etcd.name);
        assert_eq!(shown(&etcd.text("metrics after an alarm and a restart"), 7200, Vec::new()), []);

        let mut log = Log::default();
        log.add(NOW - 9000.0, Etcd, (Alarm, "NOSPACE".into()));
        assert_eq!(shown(&metrics, 7200, log.events).len(), 1, "{}", etcd.name);
    }
}
