//! Ends a loop before it exhausts the controller's memory, since an allocation that fails aborts the program.
//!
//! In: the sizes of this process, its limits, and the machine's free memory, as Linux reports them. Out: an error for a
//! loop that has taken twice as much memory as is left.
//!
//! **Invariant:** a short loop reads no file.
//!
//! Not here: the fixed limits of a single value (`quorate_value::Summary`).

use std::time::{Duration, Instant};

/// The time between two looks. A thread fills some tens of megabytes in it.
const INTERVAL: Duration = Duration::from_millis(10);

/// A loop that has taken fewer bytes is not why memory is scarce.
const HARMLESS: u64 = 128 << 20;

/// Why a loop is ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "the loop has taken {} MB of memory, and the controller has only {} MB left: keep less of each item",
    .taken >> 20,
    .left >> 20
)]
pub struct Exhausted {
    taken: u64,
    left: u64,
}

/// Watches the memory that the process takes during one loop, or one rendering.
#[derive(Debug, Default, Clone, Copy)]
pub struct MemoryWatch {
    last_look: Option<Instant>,
    /// The bytes that the process had at the first look.
    before: Option<u64>,
}

impl MemoryWatch {
    /// Called for each round of the loop.
    pub fn check(&mut self) -> Result<(), Exhausted> {
        let now = Instant::now();
        if now.duration_since(*self.last_look.get_or_insert(now)) < INTERVAL {
            return Ok(());
        }
        self.last_look = Some(now);

        let status = read("/proc/self/status");
        let Some(resident) = kilobytes(&status, "VmRSS:") else { return Ok(()) };
        let taken = resident.saturating_sub(*self.before.get_or_insert(resident));
        if taken < HARMLESS {
            return Ok(());
        }
        bytes_left(&status)
            .filter(|left| *left < taken / 2)
            .map_or(Ok(()), |left| Err(Exhausted { taken, left }))
    }
}

/// The least that is left below a limit of the process or of its container, or on the machine.
fn bytes_left(status: &str) -> Option<u64> {
    let (limits, machine) = (read("/proc/self/limits"), read("/proc/meminfo"));
    let below = |limit: Option<u64>, used| Some(limit?.saturating_sub(kilobytes(status, used)?));
    let swap = kilobytes(&machine, "SwapFree:").unwrap_or(0);
    [
        below(number(&limits, "Max data size"), "VmData:"),
        below(number(&limits, "Max address space"), "VmSize:"),
        below(number(&read("/sys/fs/cgroup/memory.max"), ""), "VmRSS:"),
        kilobytes(&machine, "MemAvailable:").map(|free| free.saturating_add(swap)),
    ]
    .into_iter()
    .flatten()
    .min()
}

fn read(path: &str) -> String {
    std::fs::read_to_string(path).unwrap_or_default()
}

/// The number after a name at the beginning of a line. `None` for a word such as `unlimited`.
fn number(text: &str, name: &str) -> Option<u64> {
    text.lines().find_map(|line| line.strip_prefix(name))?.split_whitespace().next()?.parse().ok()
}

/// The same for a number of kilobytes, in bytes.
fn kilobytes(text: &str, name: &str) -> Option<u64> {
    number(text, name).map(|size| size.saturating_mul(1024))
}
