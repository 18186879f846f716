//! Runs random plays at random speeds, and compares the results with a model of the linear strategy.
//!
//! `QUORATE_MODEL_CASES=N` sets the number of cases, `QUORATE_MODEL_SEED=N` runs a single one.

mod case;
mod driver;
mod model;

use case::{Case, State, on_one_line};

/// Sorts the events within each task, since its hosts end in any order. The tasks themselves are in order.
fn sorted(mut state: State) -> State {
    let task = |event: &String| event.split(" h").next().map(str::to_owned);
    for events in state.events.chunk_by_mut(|a, b| task(a) == task(b)) {
        events.sort();
    }
    state
}

#[test]
fn results_equal_those_of_the_linear_strategy_at_any_speed() {
    let number = |name| std::env::var(name).ok().and_then(|text| text.parse::<u64>().ok());
    let seeds = match number("QUORATE_MODEL_SEED") {
        Some(seed) => seed..seed + 1,
        None => 0..number("QUORATE_MODEL_CASES").unwrap_or(2000),
    };
    let (mut wrong, mut pipelining) = (Vec::new(), driver::Pipelining::default());
    for seed in seeds.clone() {
        let case = Case::new(seed);
        let expected = sorted(model::run(&case));
        let actual = sorted(driver::run(&case, seed.wrapping_mul(77) + 13, &mut pipelining));
        if actual != expected {
            let Case { machines, serial, max_fail, forks, .. } = &case;
            wrong.push(format!(
                "QUORATE_MODEL_SEED={seed}: machines {machines:?}, serial {serial:?}, max_fail {max_fail:?}, {forks} forks\n  {}\n  handlers: {}\nlinear:   {expected:?}\nschedule: {actual:?}\n",
                on_one_line(&case.tasks),
                on_one_line(&case.handlers)
            ));
        }
    }
    wrong.sort_by_key(String::len);
    let (count, smallest) = (seeds.count(), wrong[..wrong.len().min(3)].join("\n"));
    assert!(wrong.is_empty(), "{} of {count} plays differ; the smallest:\n{smallest}", wrong.len());
    let driver::Pipelining { jobs_ahead, early_answers, deferred, withdrawn } = pipelining;
    let rarest = jobs_ahead.min(early_answers).min(deferred).min(withdrawn);
    assert!(rarest >= count / 100, "too little pipelining: {pipelining:?}");
}
