//! Whether the results of a command have reached the user: its output, its log, its events and its reports.
//!
//! In: the outcome of each write. Out: the exit status of the program, and a message for each place that has lost a result.
//!
//! **Invariant:** a failed write stops nothing, since an operation on a cluster must not end half-way. It shows only when
//! the program exits.

use quorate_playbook::os::plain_io;
use std::collections::BTreeMap;
use std::io;
use std::process::ExitCode;
use std::sync::{Mutex, PoisonError};

/// The exit status of a command that has done its work, but has lost a result.
pub const NOT_DELIVERED: u8 = 9;

/// The first error of each place.
static LOST: Mutex<BTreeMap<&'static str, String>> = Mutex::new(BTreeMap::new());

/// Notes the outcome of a write to `place`. A closed pipe is no loss: its reader has what it wants.
pub fn note(place: &'static str, written: &io::Result<()>) {
    if let Err(error) = written
        && error.kind() != io::ErrorKind::BrokenPipe
    {
        LOST.lock().unwrap_or_else(PoisonError::into_inner).entry(place).or_insert_with(|| plain_io(error));
    }
}

/// The status with which a command that returns `status` will exit, unless a later write fails.
pub fn foreseen(status: u8) -> u8 {
    let has_lost = !LOST.lock().unwrap_or_else(PoisonError::into_inner).is_empty();
    if has_lost && status == 0 { NOT_DELIVERED } else { status }
}

/// Reports what was lost, and returns the exit status for a command that has returned `status`. Any other status than 0
/// stays, since the work is not done then.
pub fn exit_status(status: ExitCode) -> ExitCode {
    let lost = std::mem::take(&mut *LOST.lock().unwrap_or_else(PoisonError::into_inner));
    for (place, why) in &lost {
        crate::display::err(&format!("error: cannot write {place} on the controller: {why}"));
    }
    if !lost.is_empty() && status == ExitCode::SUCCESS { NOT_DELIVERED.into() } else { status }
}
