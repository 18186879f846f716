//! Shows how far a long transfer has got, and ends it at Ctrl-C.

use crate::context::cluster::EtcdContext;
use crate::{inventory, report};
use quorate_host::Question;
use quorate_report::Event;
use quorate_run::Run;
use quorate_run::task::TaskFailure;
use std::time::{Duration, Instant};

pub(crate) const REPORT_EVERY: Duration = Duration::from_secs(10);
const LOOK_EVERY: Duration = Duration::from_millis(100);

/// The result of a transfer, of which `bytes` returns those that are done, and all. An interrupted one is dropped, so it has
/// to write to a file that is deleted then.
pub async fn watched<T>(
    run: &Run,
    what: &str,
    bytes: impl Fn() -> (u64, Option<u64>),
    work: impl Future<Output = T>,
) -> Result<T, TaskFailure> {
    let (mut work, mut reported, mut before) = (Box::pin(work), Instant::now(), 0);
    loop {
        if let Ok(result) = tokio::time::timeout(LOOK_EVERY, &mut work).await {
            return Ok(result);
        }
        if run.is_interrupted() {
            return Err(TaskFailure::action(format!("interrupted while {what}")));
        }

        let (done, total) = bytes();
        if reported.elapsed() >= REPORT_EVERY && done > before {
            run.emit(Event::Progress(format!(
                "{what}: {}",
                describe(done, total, done - before, reported.elapsed())
            )));
            (reported, before) = (Instant::now(), done);
        }
    }
}

/// Reports the growth of the store that a salvage writes on a host, until it is dropped.
pub async fn watch_salvage(context: EtcdContext, host: String, total: Option<u64>) {
    let question = Question { activity: Some(inventory::data(&context.scope(&host))), ..Question::default() };
    let mut before = 0;
    loop {
        let looked = Instant::now();
        tokio::time::sleep(REPORT_EVERY).await;
        let report = Box::pin(report::ask(&context, &host, question.clone(), REPORT_EVERY)).await;
        if let Some(done) =
            report.ok().and_then(|report| report.activity?.salvaged).filter(|done| *done > before)
        {
            let state = describe(done, total, done - before, looked.elapsed());
            context.run.emit(Event::Progress(format!("{host} writes the salvaged database: {state}")));
            before = done;
        }
    }
}

/// Describes a transfer of which `done` bytes have arrived, the last `gained` ones in this `time`.
pub(crate) fn describe(done: u64, total: Option<u64>, gained: u64, time: Duration) -> String {
    let rate = gained.max(1) as f64 / time.as_secs_f64();
    let speed = format!("{:.1} MiB/s", rate / f64::from(1 << 20));
    match total.filter(|total| *total >= done) {
        Some(total) => format!(
            "{} of {} MiB, {speed}, {:.0} s left",
            done >> 20,
            total >> 20,
            (total - done) as f64 / rate
        ),
        None => format!("{} MiB, {speed}", done >> 20),
    }
}
