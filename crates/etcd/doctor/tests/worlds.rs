//! Reads the reports of real hosts that `tests/worlds/run --record` has saved, and must find the member that was set up there.

use std::collections::BTreeMap;
use std::fs;

use quorate_doctor::setup::{Configuration, Setup};
use quorate_doctor::survey::Host;
use serde::Deserialize;

#[derive(Deserialize)]
struct Fixture {
    world: String,
    expected: Member,
    files: BTreeMap<String, String>,
    report: Host,
}

#[derive(Debug, PartialEq, Deserialize)]
struct Member {
    data: Option<String>,
    peer: String,
    client: String,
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

#[test]
fn the_member_of_each_recorded_host_is_found() {
    for entry in fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/worlds")).unwrap() {
        let fixture: Fixture = serde_json::from_slice(&fs::read(entry.unwrap().path()).unwrap()).unwrap();
        let (found, world) = (members(&fixture), &fixture.world);
        assert!(found.contains(&fixture.expected), "{world}: {found:?}");
        assert_eq!(found.len(), 1 + usize::from(world.contains("beside=cluster")), "{world}: {found:?}");
    }
}
