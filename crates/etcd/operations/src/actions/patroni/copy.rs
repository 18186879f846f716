//! Waits for a new replica as long as its copy progresses: `state: copied`.

use super::machine::Machine;
use quorate_guard::Guard;
use quorate_observe::EtcdCall;
use quorate_observe::clients::script;
use quorate_observe::context::cluster::{EtcdContext, text};
use quorate_planner::size;
use quorate_run::task::TaskFailure;
use quorate_value::{Dict, dict};
use std::time::{Duration, Instant};

const INTERVAL: Duration = Duration::from_secs(1);
/// The time between two measurements of the data directory, which may be large.
const MEASURE_EVERY: Duration = Duration::from_secs(10);

/// What `copy.sh` has printed.
#[derive(Default)]
struct Progress {
    bytes: u64,
    /// The ID of PostgreSQL's process; empty while the data is copied.
    process: String,
    /// When a file of a table was last written.
    written: String,
}

impl Progress {
    /// Takes a new measurement, and returns whether it is a step forward. Patroni repeats a copy or a start that fails, which is none.
    fn advance(&mut self, printed: &str) -> bool {
        let mut lines = printed.lines().map(str::to_owned);
        let bytes = lines.next().and_then(|line| line.parse().ok()).unwrap_or(0);
        let (process, written) = (lines.next().unwrap_or_default(), lines.next().unwrap_or_default());
        let replays = !process.is_empty() && process == self.process && written != self.written;
        let has_grown = bytes > self.bytes;
        *self = Self { bytes: bytes.max(self.bytes), process, written };
        has_grown || replays
    }
}

pub(super) async fn copied(
    call: &EtcdCall<'_>,
    guard: &Guard,
    patience: Duration,
) -> Result<Dict, TaskFailure> {
    let (context, hosts) = (&EtcdContext::of(call), [call.host.to_string()]);
    let [cluster, data] = ["pg_cluster", "pg_data"].map(|name| text(call.scope, name).unwrap_or_default());
    let (mut progress, mut advanced, mut measured) = (Progress::default(), Instant::now(), Instant::now());

    while !Machine::all(context, &hosts, &hosts, &[]).await?.iter().any(Machine::runs_postgres) {
        if measured.elapsed() >= MEASURE_EVERY.min(patience / 2) {
            let printed = script::run(context, call.host, include_str!("copy.sh"), &[&data], "").await;
            measured = Instant::now();
            if printed.is_ok_and(|printed| progress.advance(&printed)) {
                advanced = measured;
                let doing = if progress.process.is_empty() { "has copied" } else { "replays the WAL of" };
                guard.postgres.announce(
                    call,
                    &cluster,
                    &format!("{} {doing} {}", call.host, size(progress.bytes)),
                );
            }
        }
        if advanced.elapsed() > patience || call.run.is_interrupted() {
            return Err(TaskFailure::action(format!("the copy has stopped at {}", size(progress.bytes))));
        }
        tokio::time::sleep(INTERVAL).await;
    }
    Ok(dict! {"changed" => false})
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeated_copy_or_start_is_no_progress() {
        let mut progress = Progress::default();
        let measurements =
            ["5\n\n1", "9\n\n2", "3\n\n3", "9\n\n4", "9\n70\n5", "9\n70\n6", "9\n70\n6", "9\n71\n7"];
        let steps = measurements.map(|printed| progress.advance(printed));
        assert_eq!(steps, [true, true, false, false, false, true, false, false]);
    }
}
