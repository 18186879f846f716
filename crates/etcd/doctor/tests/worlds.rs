//! Reads the reports of real hosts that `tests/worlds/run --record` has saved. The member that was set up there has to
//! be found, and the rules have to name the cause and the cure that `finds` has.

use std::collections::BTreeMap;
use std::fs;

use quorate_doctor::setup::{Configuration, Setup};
use quorate_doctor::{Cluster, diagnose};
use quorate_host::installation::Installation;
use quorate_host::surroundings::Surroundings;
use quorate_host::{Reading, Unread};
use quorate_planner::facts::Health;
use quorate_settings::trial::Trial;
use serde::Deserialize;

#[derive(Deserialize)]
struct Fixture {
    world: String,
    /// The first finding, if there is one.
    finds: Vec<Finding>,
    cluster: Cluster,
    /// The member of one host, with that host's files and report.
    member: Member,
    files: BTreeMap<String, String>,
    report: Installation,
}

#[derive(Debug, PartialEq, Deserialize)]
struct Member {
    data: Option<String>,
    peer: String,
    client: String,
}

#[derive(Debug, PartialEq, Deserialize)]
struct Finding {
    code: String,
    hosts: Vec<String>,
    command: String,
}

fn members(fixture: &Fixture) -> Vec<Member> {
    let mut setups: Vec<Setup> = fixture.report.launchers.iter().cloned().map(Setup::new).collect();
    for setup in &mut setups {
        if let Some(path) = setup.path("config-file") {
            let text = fixture.files[&path].clone();
            let settings = quorate_settings::from_file(text.as_bytes()).map_err(|error| error.to_string());
            setup.configure(Configuration { path, text, settings });
        }
    }
    let describe = |setup: &Setup| Member {
        data: setup.data(),
        peer: setup.peer().to_string(),
        client: setup.client().to_string(),
    };
    Setup::members(setups, &fixture.report.directories).iter().map(describe).collect()
}

fn fixtures() -> Vec<Fixture> {
    let files = fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/worlds")).expect("the folder");
    let read = |file: fs::DirEntry| {
        let text = fs::read(file.path()).expect("a file");
        serde_json::from_slice(&text).unwrap_or_else(|error| panic!("{}: {error}", file.path().display()))
    };
    let all: Vec<Fixture> = files.flatten().map(read).collect();
    assert!(!all.is_empty());
    all
}

#[test]
fn the_member_of_each_recorded_host_is_found() {
    for fixture in fixtures() {
        let (found, world) = (members(&fixture), &fixture.world);
        assert!(found.contains(&fixture.member), "{world}: {found:?}");
        assert_eq!(found.len(), 1 + usize::from(world.contains("beside=cluster")), "{world}: {found:?}");
    }
}

#[test]
fn each_recorded_cluster_gets_its_cause_and_its_cure() {
    for Fixture { world, finds, cluster, .. } in fixtures() {
        let first = diagnose(&cluster).findings.into_iter().take(1).map(|finding| Finding {
            code: finding.code.to_owned(),
            hosts: finding.hosts,
            command: finding.command.join(" && "),
        });
        assert_eq!(first.collect::<Vec<_>>(), finds, "{world}");
    }
}

/// Makes a reading about one member time out. There are [`KINDS`] of them.
fn forget(cluster: &mut Cluster, at: usize, kind: u64) {
    let why = "no answer within 20 s";
    let member = &mut cluster.members[at];
    let label = member.label.clone();
    match kind {
        0 => member.state.log = Reading::unfinished(why),
        1 => member.state.filters = Reading::unfinished(why),
        2 => member.metrics = Reading::unfinished(why),
        3 => member.trial = Trial::Inconclusive(why.to_owned()),
        4 => {
            (member.state, member.clock) = (Surroundings::unknown(&Unread::Unfinished(why.to_owned())), None);
        }
        5 => (cluster.differing, cluster.contents) = (Reading::unfinished(why), Reading::unfinished(why)),
        6 => {
            member.status = None;
            for entry in
                cluster.facts.cluster.members.iter_mut().filter(|entry| entry.host.as_ref() == Some(&label))
            {
                entry.health = Health::Silent;
            }
            cluster.facts.cluster.ports.insert(label, Health::Silent);
        }
        _ => {
            if kind == 8 {
                let shell = cluster.members.remove(at).shell;
                let host = label.clone();
                cluster.unexamined.push(quorate_doctor::Unexamined {
                    host,
                    why: why.to_owned(),
                    shell,
                    is_up: true,
                });
            }
            cluster.facts.hosts.remove(&label);
            cluster.facts.unexamined.insert(label, why.to_owned());
        }
    }
}

const KINDS: u64 = 9;

/// The advised commands that discard data, without their options.
fn discarding(cluster: &Cluster) -> Vec<String> {
    let discards = |command: &String| {
        ["quorate replace", "quorate remove", "quorate recover", "quorate restore", "mv -T"]
            .iter()
            .any(|it| command.contains(it))
    };
    let commands =
        diagnose(cluster).findings.into_iter().flat_map(|finding| finding.command).filter(discards);
    commands.map(|command| command.split(" -").next().unwrap_or_default().to_owned()).collect()
}

#[test]
fn unknown_readings_hide_no_fault_and_discard_no_data() {
    let mut state = 1_u64;
    let mut draw = |limit: u64| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (state >> 33) % limit
    };

    let mut worlds = fixtures();
    worlds.sort_by(|one, other| one.world.cmp(&other.world));
    for Fixture { world, finds, cluster: whole, .. } in worlds {
        let allowed = discarding(&whole);
        for _ in 0..60 {
            let (mut cluster, mut forgotten) = (whole.clone(), Vec::new());
            while forgotten.len() < 5 && !cluster.members.is_empty() {
                let (at, kind) = (draw(cluster.members.len() as u64) as usize, draw(KINDS));
                forget(&mut cluster, at, kind);
                forgotten.push((at, kind));

                assert!(
                    finds.is_empty() || !diagnose(&cluster).findings.is_empty(),
                    "{world}: {forgotten:?}"
                );
                let advised = discarding(&cluster);
                assert!(advised.iter().all(|it| allowed.contains(it)), "{world}: {forgotten:?}: {advised:?}");
            }
        }
    }
}
