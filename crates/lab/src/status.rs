//! The current status of a lab's hosts, from the kernel and from the machines.

use crate::command::{finish, program};
use crate::paths::Paths;
use crate::state::{LabHost, LabState};
use crate::{HostAddress, Result, cgroup, host};
use std::fs;
use std::time::Duration;

/// Whether a machine is on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Power {
    On,
    /// The machine runs, but its processes are frozen.
    Frozen,
    /// The machine is starting, and its systemd does not run yet.
    Booting,
    Off,
}

impl Power {
    /// The status as one word for a table.
    pub fn word(self) -> &'static str {
        match self {
            Self::On => "on",
            Self::Frozen => "frozen",
            Self::Booting => "booting",
            Self::Off => "off",
        }
    }
}

/// The current status of one host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MachineStatus {
    pub name: String,
    pub addresses: Vec<HostAddress>,
    pub power: Power,
    /// Time since the machine was started.
    pub up: Option<Duration>,
    /// The answer of `systemctl is-system-running`, if there is one.
    pub systemd: Option<String>,
    /// Descriptions of the active faults.
    pub faults: Vec<String>,
}

pub(crate) fn of(paths: &Paths, state: &LabState, host: &LabHost) -> Result<MachineStatus> {
    let payload = host::payload(paths, host)?;
    let leader = host::leader(paths, host).ok();
    let power = match leader {
        _ if !host::is_on(paths, host)? => Power::Off,
        None => Power::Booting,
        Some(_) if cgroup::is_frozen(&payload) => Power::Frozen,
        Some(_) => Power::On,
    };
    let running = leader.filter(|_| power == Power::On);
    Ok(MachineStatus {
        name: host.spec.name.clone(),
        addresses: host.addresses.clone(),
        power,
        up: leader.and_then(age),
        systemd: running.and_then(systemd_state),
        faults: state.faults_of(&host.spec.name),
    })
}

/// Time since a process was started.
fn age(pid: i32) -> Option<Duration> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    let started: f64 = stat.rsplit_once(')')?.1.split_whitespace().nth(19)?.parse().ok()?;
    let uptime = fs::read_to_string("/proc/uptime").ok()?;
    let now: f64 = uptime.split_whitespace().next()?.parse().ok()?;
    let ticks = rustix::param::clock_ticks_per_second() as f64;
    Duration::try_from_secs_f64(now - started / ticks).ok()
}

fn systemd_state(leader: i32) -> Option<String> {
    let mut command = program("timeout");
    // the exit status is 1 for all answers except `running`, so it is ignored
    command.args([
        "3",
        "nsenter",
        "--target",
        &leader.to_string(),
        "--mount",
        "--uts",
        "--ipc",
        "--pid",
        "--",
        "sh",
    ]);
    command.args(["-c", "systemctl is-system-running || :"]);
    let word = finish(command, None).ok()?.trim().to_owned();
    (!word.is_empty()).then_some(word)
}
