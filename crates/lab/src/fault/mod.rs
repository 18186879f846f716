//! Faults like those of real networks, disks and kernels, which can be injected and removed.
//!
//! Each fault is in the lab's state until it is removed, and survives a reboot of its host.

pub(crate) mod clock;
mod commands;
pub(crate) mod cut;
pub(crate) mod delay;
pub(crate) mod fill;
pub(crate) mod process;
mod relay;

pub use cut::{Cut, Direction, Peer};
pub use fill::Fill;
pub use process::{FaultTarget, Signal};

use crate::state::LabState;
use std::ffi::OsString;
use std::io;

/// The largest difference between a changed clock and the right time.
pub const MAX_CLOCK_STEP: std::time::Duration = std::time::Duration::from_hours(60 * 365 * 24);

/// Runs a long-running helper process of a fault. The first argument selects it: `relay` or `clock`. The program that
/// uses [`crate::Lab`] must have a hidden command that calls this function; see [`crate::Lab::with_helper`].
pub fn helper_main(args: &[OsString]) -> io::Result<()> {
    match args.split_first() {
        Some((which, rest)) if which == "relay" => relay::relay(rest),
        Some((which, rest)) if which == "clock" => clock::keep(rest),
        _ => Err(io::Error::new(io::ErrorKind::InvalidInput, "relay or clock?")),
    }
}

impl LabState {
    /// The active faults of a host, for `status`.
    pub(crate) fn faults_of(&self, name: &str) -> Vec<String> {
        let mut faults: Vec<String> =
            self.cuts.iter().filter(|c| c.host == name).map(ToString::to_string).collect();
        faults.extend(self.delays.get(name).map(|ms| format!("{ms} ms late each way")));
        faults
            .extend(self.fills.iter().filter(|f| f.host == name).map(|f| format!("full disk at {}", f.path)));
        faults.extend(self.clocks.get(name).map(|ms| format!("clock {ms:+} ms")));
        faults
    }
}
