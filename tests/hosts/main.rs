//! What no line of `tests/worlds` can express, on lab hosts, one test each. They need root, so they are ignored without `./test`.

mod client;
mod creation;
mod members;
mod moves;
mod recovery;
mod scenarios;
mod site;
mod upkeep;

use libtest_mimic::{Arguments, Trial};
use std::process::ExitCode;

/// The tests of the gate. The others belong to the soak.
const GATE: [&str; 4] = [
    "scenarios::replace_a_member_that_has_lost_its_data",
    "scenarios::sync_starts_a_member_adds_a_host_and_removes_another",
    "scenarios::recover_from_the_only_whole_store",
    "recovery::restore_a_snapshot",
];

/// The path of a function, and the function.
type Case = (&'static str, fn());

/// The cases of a module.
macro_rules! cases {
    ($($function:ident),+ $(,)?) => { &[$((concat!(module_path!(), "::", stringify!($function)), $function)),+] };
}
use cases;

fn trial(name: &str, run: impl FnOnce() + Send + 'static) -> Trial {
    let profile = if GATE.contains(&name) { "gate" } else { "soak" };
    let run = || {
        run();
        Ok(())
    };
    Trial::test(format!("{profile}::hosts::{name}"), run).with_ignored_flag(true)
}

fn main() -> ExitCode {
    let modules = [creation::CASES, members::CASES, moves::CASES, recovery::CASES, upkeep::CASES];
    let cases =
        modules.concat().into_iter().map(|(path, run)| trial(path.trim_start_matches("hosts::"), run));
    let scenarios = scenarios::all().map(|(name, text)| {
        let words: Vec<&str> =
            name.split(|it: char| !it.is_alphanumeric()).filter(|it| !it.is_empty()).collect();
        trial(&format!("scenarios::{}", words.join("_")), || scenarios::replay(text))
    });
    let trials: Vec<Trial> = cases.chain(scenarios).collect();
    assert_eq!(
        trials.iter().filter(|it| it.name().starts_with("gate::")).count(),
        GATE.len(),
        "a test of the gate is missing"
    );
    libtest_mimic::run(&Arguments::from_args(), trials).exit_code()
}
