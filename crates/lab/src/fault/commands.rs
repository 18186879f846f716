//! The faults as methods of a lab. Each one changes the state under the lock, and applies the change.

use super::{Cut, Direction, FaultTarget, Fill, MAX_CLOCK_STEP, Peer, Signal};
use crate::state::{LabHost, LabLock, LabState};
use crate::{Lab, LabError, Result, fault, host};

impl Lab {
    /// Calls `act` with the state under the lab's lock, then writes the state.
    fn update_state<T>(&self, act: impl FnOnce(&mut LabState) -> Result<T>) -> Result<T> {
        self.state()?;
        let _lock = LabLock::take(&self.paths)?;
        let mut state = self.state()?;
        let result = act(&mut state)?;
        state.write(&self.paths)?;
        Ok(result)
    }

    /// Drops traffic of a host. Several cuts add up, until [`Lab::heal`] removes them.
    pub fn cut(&self, host: &str, peer: &Peer, direction: Direction) -> Result<()> {
        self.update_state(|state| {
            let host = state.host(&self.paths, host)?.spec.name.clone();
            let peer = match peer {
                Peer::Host(name) => Peer::Host(state.host(&self.paths, name)?.spec.name.clone()),
                other => other.clone(),
            };
            let cut = Cut { host, peer, direction };
            if !state.cuts.contains(&cut) {
                state.cuts.push(cut);
            }
            fault::cut::apply(&self.paths, state)
        })
    }

    /// Removes all faults of a host, or of all hosts: cuts, delays, wrong clocks, full disks, frozen processes. Hosts
    /// that were killed stay off until `up`.
    pub fn heal(&self, host: Option<&str>) -> Result<()> {
        self.update_state(|state| {
            let only = match host {
                Some(name) => Some(state.host(&self.paths, name)?.spec.name.clone()),
                None => None,
            };
            let is_selected = |name: &str| only.as_deref().is_none_or(|o| o == name);
            state
                .cuts
                .retain(|c| !(is_selected(&c.host) || matches!(&c.peer, Peer::Host(p) if is_selected(p))));
            fault::cut::apply(&self.paths, state)?;
            let hosts: Vec<LabHost> =
                state.hosts.iter().filter(|h| is_selected(&h.spec.name)).cloned().collect();
            for host in &hosts {
                if state.delays.remove(&host.spec.name).is_some() {
                    fault::delay::clear(&self.paths, host)?;
                }
                if state.clocks.remove(&host.spec.name).is_some() {
                    fault::clock::clear(&self.paths, host)?;
                }
                fault::process::thaw_all(&self.paths, host)?;
                for fill in state.fills.iter().filter(|f| f.host == host.spec.name) {
                    // The disk of a host that is off stays full. The fault stays in the state, so it can be removed
                    // later.
                    if host::leader(&self.paths, host).is_ok() {
                        fault::fill::unfill(&self.paths, host, &fill.path)?;
                    }
                }
                let on = host::leader(&self.paths, host).is_ok();
                state.fills.retain(|f| f.host != host.spec.name || !on);
            }
            Ok(())
        })
    }

    /// Delays every frame to and from the host by this time; 0 removes the delay.
    pub fn delay(&self, host: &str, milliseconds: u32) -> Result<()> {
        self.update_state(|state| {
            let host = state.host(&self.paths, host)?.clone();
            if milliseconds == 0 {
                state.delays.remove(&host.spec.name);
                return fault::delay::clear(&self.paths, &host);
            }
            fault::delay::set(&self.paths, &host, milliseconds, &self.helper)?;
            state.delays.insert(host.spec.name.clone(), milliseconds);
            Ok(())
        })
    }

    /// Sets the clock of a host's programs ahead by this time (behind, if it is negative), also for programs that start
    /// later; 0 removes the fault. `fault::clock` lists what this does not affect.
    pub fn clock(&self, host: &str, milliseconds: i64) -> Result<()> {
        self.update_state(|state| {
            let host = state.host(&self.paths, host)?.clone();
            if milliseconds == 0 {
                state.clocks.remove(&host.spec.name);
                return fault::clock::clear(&self.paths, &host);
            }
            if milliseconds.unsigned_abs() > MAX_CLOCK_STEP.as_millis() as u64 {
                let why = "a clock steps by 60 years at most".to_owned();
                return Err(LabError::Unavailable { what: "that step", why });
            }
            fault::clock::set(&self.paths, &host, milliseconds, &self.helper)?;
            state.clocks.insert(host.spec.name.clone(), milliseconds);
            Ok(())
        })
    }

    /// Sends a signal to the processes of a unit or program, or switches the whole host off like a power failure.
    /// Returns the number of processes.
    pub fn kill(&self, host: &str, target: &FaultTarget, signal: Signal) -> Result<usize> {
        self.update_state(|state| {
            let host = state.host(&self.paths, host)?;
            fault::process::kill(&self.paths, state, host, target, signal)
        })
    }

    /// Freezes a host, a unit or processes. The kernel still answers for them, for example to TCP connections.
    pub fn freeze(&self, host: &str, target: &FaultTarget) -> Result<()> {
        self.update_state(|state| {
            let host = state.host(&self.paths, host)?;
            fault::process::set_frozen(&self.paths, host, target, true)
        })
    }

    /// Resumes what [`Lab::freeze`] has stopped.
    pub fn thaw(&self, host: &str, target: &FaultTarget) -> Result<()> {
        self.update_state(|state| {
            let host = state.host(&self.paths, host)?;
            fault::process::set_frozen(&self.paths, host, target, false)
        })
    }

    /// Fills the file system of `path` on the host completely. Returns the size of the file that does this, in bytes.
    pub fn fill(&self, host: &str, path: &str) -> Result<u64> {
        self.update_state(|state| {
            let host = state.host(&self.paths, host)?.clone();
            // the fault is written to the state first, so that an interrupted fill can be undone
            let fill = Fill { host: host.spec.name.clone(), path: path.to_owned() };
            if !state.fills.contains(&fill) {
                state.fills.push(fill);
                state.write(&self.paths)?;
            }
            fault::fill::fill(&self.paths, &host, path)
        })
    }

    /// Deletes the file that [`Lab::fill`] has created.
    pub fn unfill(&self, host: &str, path: &str) -> Result<()> {
        self.update_state(|state| {
            let host = state.host(&self.paths, host)?.clone();
            fault::fill::unfill(&self.paths, &host, path)?;
            state.fills.retain(|f| f.host != host.spec.name || f.path != path);
            Ok(())
        })
    }
}
