//! A wrong clock: the programs of one host read another time of day, while other hosts and this machine do not.
//!
//! Linux has no namespace for the time of day. So a keeper process (see `keeper`) rewrites the time functions in the
//! vDSO (see `patch`) of all programs of the host, also of those that start later. This also works for static programs
//! and for Go programs.
//!
//! Not changed: timestamps and timers of the kernel (file times, timers on the wall clock), and the monotonic clock,
//! which does not depend on the time of day.

mod keeper;
mod patch;

pub(crate) use keeper::keep;

use crate::error::IoContext;
use crate::paths::Paths;
use crate::state::LabHost;
use crate::{LabError, Result, cgroup, command, host};
use rustix::process::{Pid, Signal, kill_process};
use std::ffi::OsString;
use std::fs;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;

fn cgroup_of(paths: &Paths, host: &LabHost) -> Result<PathBuf> {
    Ok(cgroup::labs()?.join(&paths.lab).join(format!("clock-{}", host.index)))
}

/// Sets the host's clock ahead by this time (behind, if it is negative) and keeps it so. `helper` is the command that
/// runs the keeper.
pub(crate) fn set(paths: &Paths, host: &LabHost, milliseconds: i64, helper: &[OsString]) -> Result<()> {
    clear(paths, host)?;
    host::leader(paths, host)?;
    let cg = cgroup_of(paths, host)?;
    cgroup::make(&cg)?;
    let ready = paths.run.join(format!("clock-{}.ready", host.index));
    remove(&ready)?;
    let log_path = paths.run.join(format!("clock-{}.log", host.index));
    let log = fs::File::create(&log_path).at("write", &log_path)?;
    let started = command::program("setsid")
        .arg("--fork")
        .args(helper)
        .arg("clock")
        .arg(cg.join("cgroup.procs"))
        .arg(host::payload(paths, host)?)
        .arg(&ready)
        .arg(milliseconds.to_string())
        .current_dir("/")
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(log)
        .status()
        .at("start", "setsid")?;
    if !started.success() || !cgroup::wait_for(Duration::from_secs(15), || ready.exists()) {
        let why = command::tail(&log_path, 3);
        clear(paths, host)?;
        return Err(LabError::Unavailable { what: "a stepped clock", why });
    }
    Ok(())
}

/// Restores the host's clock.
pub(crate) fn clear(paths: &Paths, host: &LabHost) -> Result<()> {
    let cg = cgroup_of(paths, host)?;
    // The keeper sets the step to zero and exits. The signal is repeated, because the keeper may miss one between
    // two checks of its flag.
    let gone = cgroup::wait_for(Duration::from_secs(15), || {
        let keepers = cgroup::processes(&cg);
        for pid in keepers.iter().filter_map(|pid| Pid::from_raw(*pid)) {
            // it may have ended just now
            let _ = kill_process(pid, Signal::TERM);
        }
        std::thread::sleep(Duration::from_millis(20));
        keepers.is_empty()
    });
    if !gone {
        cgroup::kill(&cg)?;
    }
    cgroup::remove(&cg)?;
    remove(&paths.run.join(format!("clock-{}.ready", host.index)))
}

/// Whether the keeper runs.
pub(crate) fn is_active(paths: &Paths, host: &LabHost) -> Result<bool> {
    Ok(cgroup::has_processes(&cgroup_of(paths, host)?))
}

fn remove(path: &std::path::Path) -> Result<()> {
    match fs::remove_file(path) {
        Err(e) if e.kind() != std::io::ErrorKind::NotFound => Err(e).at("remove", path),
        _ => Ok(()),
    }
}
