//! Runs the planner's scenarios on lab hosts: the commands must carry out the steps that the simulator has recorded, and
//! give the same advice.
//!
//! One test for each scenario of `crates/planner/tests/scenarios/hosts.txt`, and those of [`unit`]. They need root, so they are ignored without
//! `./test`.

mod cluster;
mod unit;

use cluster::Cluster;
use libtest_mimic::{Arguments, Failed, Trial};
use std::process::ExitCode;

const SCENARIOS: &str = include_str!("../../crates/planner/tests/scenarios/hosts.txt");

/// The scenarios of the gate. The others belong to the soak.
const GATE: [&str; 3] = [
    "replace a member that has lost its data",
    "sync starts a member, adds a host and removes another",
    "recover from the only whole store",
];

fn main() -> ExitCode {
    let scenarios: Vec<(&str, &str)> =
        SCENARIOS.split("\n=== ").skip(1).filter_map(|it| it.split_once('\n')).collect();
    assert!(
        GATE.iter().all(|name| scenarios.iter().any(|(it, _)| it == name)),
        "a scenario of the gate is missing"
    );
    let trials = scenarios.into_iter().enumerate().map(|(number, (name, text))| {
        let profile = if GATE.contains(&name) { "gate" } else { "soak" };
        let words: Vec<&str> =
            name.split(|it: char| !it.is_alphanumeric()).filter(|it| !it.is_empty()).collect();
        Trial::test(format!("{profile}::hosts::{}", words.join("_")), move || replay(number, text))
            .with_ignored_flag(true)
    });
    let others = [
        Trial::test(
            "soak::hosts::member_removed_by_hand_stays_stopped",
            unit::member_removed_by_hand_stays_stopped,
        ),
        Trial::test(
            "soak::hosts::log_file_that_etcd_cannot_write_is_refused",
            unit::log_file_that_etcd_cannot_write_is_refused,
        ),
    ];
    let trials = trials.chain(others.map(|trial| trial.with_ignored_flag(true)));
    libtest_mimic::run(&Arguments::from_args(), trials.collect()).exit_code()
}

fn replay(number: usize, text: &str) -> Result<(), Failed> {
    let mut lines = text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')).peekable();
    let voters =
        lines.next().and_then(|line| line.strip_prefix("cluster ")?.parse().ok()).ok_or("no cluster")?;
    let mut cluster = Cluster::create(number, voters, text.contains("\nlist"))?;
    let mut is_healthy = false;
    while let Some(line) = lines.next() {
        let recorded: Vec<&str> =
            std::iter::from_fn(|| lines.next_if(|it| it.starts_with(' '))).map(str::trim).collect();
        match line.strip_prefix("quorate ") {
            Some(command) => check(&cluster, command, &recorded),
            None => cluster.fault(line),
        }
        .map_err(|why| format!("{line}: {why}"))?;
        is_healthy = line == "quorate status" && recorded.is_empty();
    }
    if is_healthy {
        cluster.check_members()?;
    }
    Ok(cluster.check_data()?)
}

/// Runs a command, and compares its steps, its status, its reasons and its advice with the recorded lines.
fn check(cluster: &Cluster, command: &str, recorded: &[&str]) -> Result<(), String> {
    let is_status = command == "status";
    let (has_succeeded, said) = cluster.quorate(&cluster.with_addresses(command))?;
    let flat = said.split_whitespace().collect::<Vec<_>>().join(" ");
    let (mut steps, mut has_problem) = (Vec::new(), false);
    for line in recorded.iter().filter(|line| !line.starts_with("note: ")) {
        let words = match (line.strip_prefix("refused: "), line.find(": quorate ")) {
            (_, Some(at)) if line.starts_with("next") => &line[at + 2..],
            (Some(reason), _) => reason,
            _ if is_status => line,
            _ => {
                steps.push(*line);
                continue;
            }
        };
        has_problem = true;
        if !flat.contains(&cluster.with_addresses(words)) {
            return Err(format!("it does not say \"{words}\"\n{said}"));
        }
    }
    let step = |line| str::strip_prefix(line, "step ")?.split_once(": ").map(|(_, title)| title);
    let done: Vec<&str> = said.lines().filter_map(step).collect();
    if done != steps {
        return Err(format!("its steps are {done:#?}, not {steps:#?}\n{said}"));
    }
    if has_succeeded == has_problem {
        return Err(format!("its exit status is wrong\n{said}"));
    }
    Ok(())
}
