//! What Quorate searches for in the output of etcd, Patroni and vip-manager, against what they have printed.
//! See `tests/recorded/README.md`.
#![allow(clippy::unwrap_used)]

#[path = "../../../../../tests/recorded/recordings.rs"]
mod recordings;
mod searches;

use std::collections::BTreeSet;
use std::io::Write as _;
use std::process::{Command, Stdio};

use quorate_host::events::{Kind, Program};
use quorate_host::excerpt::is_complaint;
use quorate_host::log::{self, last_fatal, shows_damage, shows_no_data};
use recordings::{Recording, root, sections};

fn events(program: Program, recording: &Recording, situation: &str) -> Vec<(Kind, String)> {
    recording.lines(situation).iter().filter_map(|line| program.read(line)).collect()
}

fn fatal(log: &str) -> Option<String> {
    last_fatal(log.lines().filter_map(log::parse).collect())
}

fn assert_kinds(program: Program, recording: &Recording, situation: &str, expected: &[Kind]) {
    let found: BTreeSet<Kind> = events(program, recording, situation).into_iter().map(|it| it.0).collect();
    assert_eq!(found, expected.iter().copied().collect(), "{}: {situation}", recording.name);
}

#[test]
fn situations_of_etcd_are_their_events() {
    let is_term: fn(&str) -> bool = |it| it.parse::<u64>().is_ok_and(|term| term > 1);
    for etcd in Recording::all("etcd") {
        for (situation, kind, is_detail) in [
            ("election", Kind::Election, is_term),
            ("new leader", Kind::NewLeader, is_term),
            ("leader replaced", Kind::NewLeader, is_term),
            ("handover", Kind::Handover, is_term),
            ("start", Kind::Start, str::is_empty),
            ("no leader", Kind::NoLeader, str::is_empty),
            ("lost peer", Kind::LostPeer, |it| it.len() > 12 && u64::from_str_radix(it, 16).is_ok()),
            ("slow disk", Kind::SlowDisk, |it| it.parse().is_ok_and(|took: f64| (1.5..15.0).contains(&took))),
        ] {
            let found = events(Program::Etcd, &etcd, situation);
            assert!(
                found.iter().any(|it| it.0 == kind && is_detail(&it.1)),
                "{}: {situation}: {found:?}",
                etcd.name
            );
        }
        for situation in ["stop", "wrong cluster ID", "removed", "other data at the start"] {
            assert_kinds(Program::Etcd, &etcd, situation, &[]);
        }
    }
}

/// From 3.6 on, the situation `alarm NOSPACE` leaves no line. A test of the timeline has that.
#[test]
fn alarms_are_read_from_the_log() {
    for etcd in Recording::all("etcd") {
        for (situation, alarm, since) in [
            ("alarm NOSPACE of another member", "NOSPACE", "3.4"),
            ("alarm CORRUPT", "CORRUPT", "3.4"),
            ("alarm CORRUPT after a compaction", "CORRUPT", "3.5"),
            ("probe during the alarm NOSPACE", "NOSPACE", "3.5"),
            ("probe during the alarm CORRUPT", "CORRUPT", "3.5"),
        ] {
            if etcd.version >= since {
                let found = BTreeSet::from_iter(events(Program::Etcd, &etcd, situation));
                assert_eq!(found, [(Kind::Alarm, alarm.to_owned())].into(), "{}: {situation}", etcd.name);
            }
        }
    }
}

#[test]
fn situations_of_patroni_and_vip_manager_are_their_events() {
    for patroni in Recording::all("patroni") {
        for (situation, kinds) in [
            ("start", &[][..]),
            ("switchover", &[Kind::Order]),
            ("failover", &[Kind::Order]),
            ("promotion by a switchover", &[Kind::Promotion]),
            ("promotion by a failover", &[Kind::Promotion]),
            ("promotion after a crash", &[Kind::Promotion]),
            ("pause", &[Kind::Pause]),
            ("PostgreSQL is down", &[Kind::PostgresDown]),
            ("etcd is down", &[Kind::NoEtcd]),
            ("demotion", &[Kind::Demotion]),
        ] {
            assert_kinds(Program::Patroni, &patroni, situation, kinds);
        }
    }
    for vip in Recording::all("vip-manager") {
        assert_kinds(Program::VipManager, &vip, "address taken", &[Kind::AddressTaken]);
        assert_kinds(Program::VipManager, &vip, "address left", &[Kind::AddressLeft]);
    }
}

#[test]
fn error_counts_until_the_member_serves_again() {
    for etcd in Recording::all("etcd") {
        for (situation, cause) in [
            ("port in use", "address already in use"),
            ("unknown flag", "no-such-flag"),
            ("wrong value", "max-wals"),
            ("stray word", "stray"),
            ("flag and variable", "ETCD_NAME"),
            ("data of another user", "/srv/m0"),
            ("full disk", "no space left"),
            ("old data", "tocommit"),
            ("other data at the start", "inconsistency"),
        ] {
            let (failure, start) = (etcd.text(situation), etcd.text("start"));
            let error = fatal(&format!("{start}\n{failure}"));
            assert!(
                error.as_ref().is_some_and(|it| it.contains(cause)),
                "{}: {situation}: {error:?}",
                etcd.name
            );
            assert_eq!(fatal(&format!("{failure}\n{start}")), None, "{}: {situation}", etcd.name);
        }
    }
}

#[test]
fn last_words_tell_damage_from_missing_data_and_from_other_errors() {
    for etcd in Recording::all("etcd") {
        for (situation, lines) in &etcd.sections {
            let error = fatal(&lines.join("\n")).unwrap_or_default();
            // A crash of Go's runtime does not say what is wrong.
            let is_mute = ["nil pointer dereference", "index out of range", "unexpected fault address"]
                .iter()
                .any(|it| lines.concat().contains(it));
            let is_damage = situation.starts_with("damage: ") && !is_mute || situation == "old data";
            let is_empty = situation.starts_with("no data, ") || situation == "join with too many members";
            let found = (shows_damage(&error), shows_no_data(&error));
            assert_eq!(found, (is_damage, is_empty), "{}: {situation}: {error}", etcd.name);
        }
    }
}

#[test]
fn probes_and_requests_are_left_out_of_a_log() {
    for etcd in Recording::all("etcd") {
        let (probes, requests) = (etcd.lines("probe of a port with a reset"), etcd.lines("slow request"));
        assert!(!probes.is_empty() && probes.iter().all(|line| log::parse(line).is_none()), "{}", etcd.name);

        let slow: Vec<_> = requests.iter().filter(|line| line.contains("took too long")).collect();
        let mut shown = slow.iter().filter_map(|line| log::parse(line));
        assert_eq!((slow.len(), shown.find(|it| it.2.contains("private"))), (2, None), "{}", etcd.name);
    }
}

#[test]
fn routine_and_stack_traces_are_no_complaints() {
    for etcd in Recording::all("etcd") {
        for situation in
            ["deprecated default", "stop beside a peer", "stack trace", "stack trace of a second panic"]
        {
            let messages = etcd.lines(situation).iter().filter_map(|line| log::parse(line));
            let complaints: Vec<_> = messages.filter(|it| is_complaint(&it.2)).collect();
            assert_eq!(complaints, [], "{}: {situation}", etcd.name);
        }
    }
}

/// The texts of the search that has `text`, in a file whose crate is too large for this test.
fn search_with(file: &str, text: &str) -> Vec<String> {
    let (_, source) = searches::sources().into_iter().find(|it| it.0 == file).unwrap();
    searches::in_source(file, &source).into_iter().find(|all| all.iter().any(|it| it == text)).unwrap()
}

#[test]
fn trial_tells_errors_of_its_sandbox_from_those_of_the_member() {
    let signs = search_with("member/src/modules/etcd_trial/attempt.rs", "no space left");
    for etcd in Recording::all("etcd") {
        for (situation, expected) in [
            ("no address family", Some("address family not supported")),
            ("no address space", Some("cannot allocate memory")),
            ("no network", Some("network is unreachable")),
            ("damage: no database", None),
        ] {
            let words = log::last_words(&etcd.text(situation)).unwrap();
            let found = signs.iter().map(String::as_str).find(|sign| words.contains(sign));
            assert_eq!(found, expected, "{}: {situation}", etcd.name);
        }
    }
}

#[test]
fn patroni_that_may_not_read_its_keys_is_seen_to_wait() {
    let signs = search_with("member/src/examiner/clients/patroni.rs", "waiting on etcd");
    for patroni in Recording::all("patroni") {
        let waits = |situation| signs.iter().any(|sign| patroni.text(situation).contains(sign));
        assert!(waits("user without rights") && !waits("start"), "{}", patroni.name);
    }
}

#[test]
fn role_accepts_the_version_of_each_vip_manager() {
    for (file, lead) in
        [("install.yml", "pg_vip_version.stdout is not search('"), ("available.yml", "grep -Eq '")]
    {
        let tasks = std::fs::read_to_string(root().join("roles/vip_manager/tasks").join(file)).unwrap();
        let (pattern, _) = tasks.split_once(lead).unwrap().1.split_once('\'').unwrap();
        for vip in Recording::all("vip-manager") {
            let mut grep = Command::new("grep").args(["-Eq", pattern]).stdin(Stdio::piped()).spawn().unwrap();
            grep.stdin.take().unwrap().write_all(vip.text("version").as_bytes()).unwrap();
            assert!(grep.wait().unwrap().success(), "{file}: {}", vip.name);
        }
    }
}

/// All that a search in this file can find in a recording.
fn visible(recording: &Recording, file: &str) -> String {
    let lines = recording.sections.iter().flat_map(|it| &it.1);
    let messages = lines.clone().filter_map(|line| Some(log::parse(line)?.2));
    // These get only the messages of a member, without the other fields of its lines.
    let is_parsed = recording.name.starts_with("etcd") && file.starts_with("doctor/");
    let text = messages.chain(lines.filter(|_| !is_parsed).cloned()).collect::<Vec<_>>().join("\n");
    if file == "planner/src/remedies.rs" { text.to_lowercase() } else { text }
}

/// A search has to find something in each version of a program, so that a new wording does not go unnoticed.
#[test]
fn each_text_that_is_searched_for_is_recorded_or_listed() {
    let programs = ["etcd", "patroni", "vip-manager"].map(Recording::all);
    let listed = sections("unrecorded.txt");
    let entries = |is_part: fn(&str) -> bool| -> BTreeSet<&str> {
        let lines = listed.iter().filter(|it| is_part(&it.0)).flat_map(|it| &it.1);
        lines.map(|line| line.trim_matches('`')).collect()
    };
    let files = entries(|part| part.starts_with("files"));
    let partial = entries(|part| part.starts_with("in some versions"));
    let absent = entries(|part| part.starts_with("not "));
    let mut unused: BTreeSet<&str> = [&files, &partial, &absent].into_iter().flatten().copied().collect();

    let mut faults = Vec::new();
    for (file, source) in searches::sources() {
        let searches = searches::in_source(&file, &source);
        if searches.is_empty() || unused.remove(file.as_str()) {
            continue;
        }
        let seen = programs
            .each_ref()
            .map(|all| all.iter().map(|it| (&it.name, visible(it, &file))).collect::<Vec<_>>());
        for texts in searches {
            for text in &texts {
                let has = |it: &(&String, String)| it.1.contains(text);
                // Some recordings have a listed text by chance.
                if !seen.iter().any(|all| all.iter().all(has)) {
                    unused.retain(|it| it != text || !absent.contains(it));
                }
                if !absent.contains(text.as_str()) && !seen.iter().flatten().any(has) {
                    faults.push(format!("{file}: no recording has `{text}`"));
                }
            }
            if texts.iter().all(|text| absent.contains(text.as_str())) {
                continue;
            }

            let lacks = |it: &&(&String, String)| !texts.iter().any(|text| it.1.contains(text));
            let gaps = seen
                .iter()
                .map(|all| (all.iter().filter(lacks).map(|it| it.0).collect::<Vec<_>>(), all.len()));
            let gap = gaps
                .filter(|(gap, all)| gap.len() < *all)
                .map(|it| it.0)
                .min_by_key(Vec::len)
                .unwrap_or_default();
            // The events have one text for each wording, and tests for each situation.
            if !gap.is_empty() && file != "host/src/events.rs" {
                unused.remove(texts[0].as_str());
                faults.extend(
                    (!partial.contains(texts[0].as_str())).then(|| format!("{file}: {gap:?} lack {texts:?}")),
                );
            }
        }
    }
    faults.extend(unused.iter().map(|it| format!("unrecorded.txt no longer needs `{it}`")));
    assert!(faults.is_empty(), "see tests/recorded/README.md:\n{}", faults.join("\n"));
}

#[test]
fn searches_are_found_in_their_usual_forms() {
    let source = r#"
        // line.contains("a comment")
        const SIGNS: [&str; 2] = ["in a constant", "beside"];
        let found = line.contains("a phrase") || error.contains("word") || name.contains("other") || is('"');
        let logged = member.logged(60.0, &["of \"doctor\" alone"]);
        let any = ["one of", "these"].iter().any(|it| line.contains(it));
        say("a sentence", ["of our own"]);"#;
    let expected: [&[&str]; 5] = [
        &["in a constant", "beside"],
        &["a phrase"],
        &["word"],
        &["of \"doctor\" alone"],
        &["one of", "these"],
    ];
    assert_eq!(searches::in_source("a.rs", source), expected);
}

/// The words of a text that are names of metrics with one of these beginnings.
fn metrics_in<'a>(text: &'a str, starts: &[&str]) -> Vec<&'a str> {
    let words = text.split(|it: char| !it.is_ascii_alphanumeric() && it != '_');
    words.filter(|word| starts.iter().any(|start| word.starts_with(start))).collect()
}

#[test]
fn each_version_has_each_metric_of_the_sources_the_alerts_and_the_dashboard() {
    let monitor = |name| std::fs::read_to_string(root().join("roles/etcd_monitor/files").join(name)).unwrap();
    let files = monitor("etcd.rules.yml") + &monitor("etcd.dashboard.json");
    let monitoring: String =
        files.split_inclusive('\n').filter(|line| !line.trim_start().starts_with('#')).collect();
    let literals = searches::sources().into_iter().flat_map(|it| searches::literals(&it.1));
    let sources = literals.map(|it| it.1).collect::<Vec<_>>().join("\n");

    let groups = [
        "etcd_server_",
        "etcd_disk_",
        "etcd_mvcc_",
        "etcd_network_",
        "etcd_debugging_",
        "grpc_server_",
        "process_",
    ];
    let mut of_etcd = [metrics_in(&monitoring, &groups), metrics_in(&sources, &groups)].concat();
    // This series appears only with an alarm, and a test of the timeline reads it.
    of_etcd.retain(|name| *name != "etcd_debugging_server_alarms");
    // The other name in this pattern is that of Patroni 2.
    let monitoring = monitoring.replace("patroni_(primary|master)", "patroni_primary");
    let of_patroni = metrics_in(&monitoring, &["patroni_"]);
    assert!(of_etcd.len() > 40 && !of_patroni.is_empty());

    for (program, names) in [("etcd", of_etcd), ("patroni", of_patroni)] {
        for recording in Recording::all(program) {
            let series = recording.text("metrics");
            let known = metrics_in(&series, &[""]);
            // The sources add the end of a histogram's series themselves.
            let has = |name: &str| {
                known.contains(&name) || known.contains(&&*format!("{}_count", name.trim_end_matches('_')))
            };
            let missing: BTreeSet<_> = names.iter().filter(|name| !has(name)).collect();
            // The alert that reads this metric does without it.
            let expected = (recording.name == "patroni 3.0").then_some(&"patroni_postgres_streaming");
            assert_eq!(missing, expected.into_iter().collect(), "{} lacks metrics", recording.name);
        }
    }
}
