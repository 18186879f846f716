//! Replays the files in `tests/scenarios`. `QUORATE_RECORD=self` writes the present answers into them.
//!
//! A scenario begins with `=== its name` and `cluster VOTERS`. Then come faults (`faults.rs`) and commands, one a line.
//! Indented lines are the recorded answer of the command above them. `kill after 3: COMMAND` ends it after three steps,
//! and `--check` at its end only shows the plan.

use crate::operator::Operator;
use crate::raft::World;
use std::path::Path;

/// Returns the text with today's answers, and adds the reasons and steps in them to `seen`.
fn replay(text: &str, seen: &mut Vec<String>) -> String {
    let mut lines: Vec<String> = Vec::new();
    let mut operator = Operator::with_cluster(1, None);
    for line in text.lines().filter(|line| !line.starts_with(' ')) {
        operator.transcript.clear();
        match line.split_once(' ') {
            _ if line.is_empty() || line.starts_with(['#', '=']) => operator.transcript.push(line.to_owned()),
            Some(("cluster", voters)) => operator = Operator::with_cluster(voters.parse().unwrap(), None),
            Some(("hosts", count)) => {
                operator.world = World::new(5, count.parse().unwrap(), None);
                operator.transcript.push(line.to_owned());
            }
            Some(("quorate", "status")) => drop(operator.status()),
            Some(("kill", rest)) => {
                let (steps, command) =
                    rest.strip_prefix("after ").and_then(|it| it.split_once(": ")).unwrap();
                operator.run(command, steps.parse().ok());
                line.clone_into(&mut operator.transcript[0]);
                operator.transcript.retain(|line| !line.starts_with('#'));
            }
            Some(("quorate", _)) => drop(operator.run(line, None)),
            _ => operator.fault(line),
        }
        lines.append(&mut operator.transcript);
        seen.append(&mut operator.seen);
        assert_eq!(
            operator.world.violations,
            [""; 0],
            "{}",
            lines[lines.len().saturating_sub(30)..].join("\n")
        );
    }
    lines.join("\n") + "\n"
}

/// The variants of an enum in the planner's source.
fn variants<'a>(source: &'a str, name: &str) -> Vec<&'a str> {
    let body = source.split_once(&format!("pub enum {name} {{\n")).unwrap().1.split_once("\n}").unwrap().0;
    let lines = body.lines().filter_map(|line| line.strip_prefix("    "));
    lines
        .filter(|line| line.starts_with(char::is_uppercase))
        .filter_map(|line| line.split([' ', '(', ',']).next())
        .collect()
}

/// Every reason and every step is in a recorded answer.
#[test]
fn scenarios_have_their_recorded_answers() {
    let mut seen = Vec::new();
    for entry in std::fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/scenarios")).unwrap() {
        let path = entry.unwrap().path();
        let recorded = std::fs::read_to_string(&path).unwrap();
        let now = replay(&recorded, &mut seen);
        if std::env::var_os("QUORATE_RECORD").is_some() {
            std::fs::write(&path, &now).unwrap();
        } else if let Some((at, (old, new))) = recorded
            .lines()
            .zip(now.lines().chain(std::iter::repeat("")))
            .enumerate()
            .find(|(_, (old, new))| old != new)
        {
            panic!("{}:{}\nrecorded: {old}\n     now: {new}", path.display(), at + 1);
        } else {
            assert_eq!(recorded.lines().count(), now.lines().count(), "{}", path.display());
        }
    }
    let all = [
        variants(include_str!("../../src/reason.rs"), "Reason"),
        variants(include_str!("../../src/due.rs"), "Due"),
        variants(include_str!("../../src/doubt.rs"), "Doubt"),
        variants(include_str!("../../src/pods.rs"), "PodTrouble"),
        variants(include_str!("../../src/step.rs"), "Step"),
        variants(include_str!("../../src/operations/restore.rs"), "RestoreRefusal"),
        variants(include_str!("../../src/operations/upgrade.rs"), "UpgradeRefusal"),
        variants(include_str!("../../src/operations/migrate.rs"), "MigrateRefusal"),
    ]
    .concat();
    assert!(all.len() > 50, "{all:?}");
    // `histories.rs` has a test for a step without effect
    let missing: Vec<&&str> =
        all.iter().filter(|name| **name != "NoProgress" && !seen.iter().any(|it| it == *name)).collect();
    assert!(missing.is_empty(), "no scenario has {missing:?}");
}
