//! The simulator's scenarios on lab hosts, one test each. They need root, so they are ignored without `./test`.

mod scenarios;
mod site;

use libtest_mimic::{Arguments, Trial};
use std::process::ExitCode;

/// The tests of the gate. The others belong to a release.
const GATE: [&str; 3] = [
    "replace_a_member_that_has_lost_its_data",
    "sync_starts_a_member_adds_a_host_and_removes_another",
    "recover_from_the_only_whole_store",
];

fn trial((title, text): (&str, &'static str)) -> Trial {
    let words: Vec<&str> =
        title.split(|it: char| !it.is_alphanumeric()).filter(|it| !it.is_empty()).collect();
    let name = words.join("_");
    let profile = if GATE.contains(&name.as_str()) { "gate" } else { "soak" };
    let run = move || {
        scenarios::replay(text);
        Ok(())
    };
    Trial::test(format!("{profile}::hosts::scenarios::{name}"), run).with_ignored_flag(true)
}

fn main() -> ExitCode {
    let trials: Vec<Trial> = scenarios::all().map(trial).collect();
    assert_eq!(
        trials.iter().filter(|it| it.name().starts_with("gate::")).count(),
        GATE.len(),
        "a test of the gate is missing"
    );
    libtest_mimic::run(&Arguments::from_args(), trials).exit_code()
}
