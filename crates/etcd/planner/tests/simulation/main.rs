//! The planner on simulated clusters, in the loop that the product runs. Only the world is a model: the observation, the
//! guard, the planner and its advice are the shipped code, and get nothing but what members and hosts can report.
//!
//! `scenarios` replays the text files in `tests/scenarios`; `histories` and `setup` run random ones.
//! `abandoned` interrupts the operations on a model of Patroni.

#![expect(clippy::unwrap_used, reason = "helpers of tests fail by panic, as tests do")]

mod abandoned;
mod faults;
mod histories;
mod observation;
mod operator;
mod patroni;
mod pods;
mod raft;
mod restore;
mod scenarios;
mod setup;
mod steps;
mod upkeep;

/// The seeds of a random test. `QUORATE_HISTORIES` sets their number, and `QUORATE_SEED` the first one.
fn seeds() -> std::ops::Range<u64> {
    let number =
        |name: &str, otherwise| std::env::var(name).ok().and_then(|it| it.parse().ok()).unwrap_or(otherwise);
    let first = number("QUORATE_SEED", 1);
    first..first + number("QUORATE_HISTORIES", 1500)
}
