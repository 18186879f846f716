//! The state of a lab between commands, in `/run/quorate-lab/<lab>/state.json`, and the lock beside it.
//!
//! The state does not say whether a host runs, because its cgroup shows that.

use crate::address::HostAddress;
use crate::error::IoContext;
use crate::fault::{Cut, Fill};
use crate::paths::Paths;
use crate::{BaseImage, DiskSpec, HostSpec, LabError, Result};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::net::IpAddr;
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};

/// The state that later commands need.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LabState {
    pub(crate) base: PathBuf,
    pub(crate) disks: PathBuf,
    pub(crate) disk: DiskSpec,
    pub(crate) controller: Vec<HostAddress>,
    pub(crate) reserved: Vec<IpAddr>,
    pub(crate) hosts: Vec<LabHost>,
    pub(crate) cuts: Vec<Cut>,
    pub(crate) fills: Vec<Fill>,
    /// Delay of each host in milliseconds, in each direction.
    pub(crate) delays: BTreeMap<String, u32>,
    /// Number of milliseconds by which each host's clock is ahead.
    pub(crate) clocks: BTreeMap<String, i64>,
    /// The project that has booted the lab, if the lab has the default name.
    #[serde(default)]
    pub(crate) project: Option<PathBuf>,
}

/// One host of the lab.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LabHost {
    pub(crate) spec: HostSpec,
    pub(crate) index: usize,
    pub(crate) addresses: Vec<HostAddress>,
    /// The image that the host boots from, if it differs from the lab's.
    #[serde(default)]
    pub(crate) base: Option<BaseImage>,
}

impl LabHost {
    pub(crate) fn id(&self) -> String {
        self.spec.id(self.index)
    }

    /// The name of the host's port on the bridge.
    pub(crate) fn port(&self) -> String {
        format!("q{}", self.index)
    }

    /// The MAC address. It is the same at every boot, because other hosts cache it for half a minute.
    pub(crate) fn mac(&self) -> String {
        format!("02:51:00:00:{:02x}:{:02x}", self.index >> 8 & 0xff, self.index & 0xff)
    }

    pub(crate) fn ip(&self) -> IpAddr {
        self.addresses[0].ip
    }
}

impl LabState {
    /// The directories of all images that the lab's hosts boot from.
    pub(crate) fn bases(&self) -> Vec<PathBuf> {
        let others = self.hosts.iter().filter_map(|host| Some(host.base.as_ref()?.path.clone()));
        std::iter::once(self.base.clone()).chain(others).collect()
    }

    /// The release of the lab's first host, if it is in the state.
    pub(crate) fn release(&self) -> Option<&str> {
        Some(&self.hosts.first()?.base.as_ref()?.release)
    }

    /// The directory of the image that a host boots from.
    pub(crate) fn base_of<'a>(&'a self, host: &'a LabHost) -> &'a Path {
        host.base.as_ref().map_or(&self.base, |base| &base.path)
    }

    /// Reads the state of a lab. Returns `None` if the lab does not exist.
    pub(crate) fn read(paths: &Paths) -> Result<Option<Self>> {
        let text = match fs::read_to_string(paths.state()) {
            Ok(text) => text,
            Err(e) if e.kind() == std::io::ErrorKind::NotFound => return Ok(None),
            Err(e) => return Err(e).at("read", paths.state()),
        };
        let bad = |e: serde_json::Error| LabError::State { lab: paths.lab.clone(), why: e.to_string() };
        let state: Self = serde_json::from_str(&text).map_err(bad)?;
        if state.hosts.iter().any(|h| h.addresses.is_empty()) {
            return Err(LabError::State { lab: paths.lab.clone(), why: "a host without an address".into() });
        }
        Ok(Some(state))
    }

    pub(crate) fn write(&self, paths: &Paths) -> Result<()> {
        let text = serde_json::to_string_pretty(self).expect("a state is plain data");
        let new = paths.run.join("state.json.new");
        fs::write(&new, text).at("write", &new)?;
        fs::rename(&new, paths.state()).at("write", paths.state())
    }

    pub(crate) fn host(&self, paths: &Paths, name: &str) -> Result<&LabHost> {
        // a host can be given by any of its names or addresses
        let named = |h: &&LabHost| {
            h.spec.name == name
                || h.spec.hostname() == name
                || h.spec.aliases.iter().any(|a| a == name)
                || h.addresses.iter().any(|a| a.ip.to_string() == name)
        };
        self.hosts.iter().find(named).ok_or_else(|| LabError::NoSuchHost {
            lab: paths.lab.clone(),
            host: name.to_owned(),
            known: self.hosts.iter().map(|h| h.spec.name.clone()).collect(),
        })
    }
}

/// The lock of a lab, which is held while the lab changes. Dropping it releases the lock.
pub(crate) struct LabLock {
    _file: File,
}

impl LabLock {
    /// Waits for the lock. Creates the lab's directory before, accessible only to root.
    pub(crate) fn take(paths: &Paths) -> Result<Self> {
        let path = paths.run.join("lock");
        loop {
            make_private(&paths.run)?;
            let file = match File::options().create(true).truncate(false).write(true).open(&path) {
                Ok(file) => file,
                // `down` has removed the directory just now
                Err(e) if e.kind() == std::io::ErrorKind::NotFound => continue,
                Err(e) => return Err(e).at("open", path),
            };
            rustix::fs::flock(&file, rustix::fs::FlockOperation::LockExclusive).at("lock", &path)?;
            // if the previous holder was `down`, it has deleted this file, and another one may have its name now
            let same = |there: fs::Metadata| file.metadata().is_ok_and(|here| here.ino() == there.ino());
            if fs::metadata(&path).is_ok_and(same) {
                return Ok(Self { _file: file });
            }
        }
    }
}

/// Creates a directory and its parents, accessible only to root.
pub(crate) fn make_private(path: &Path) -> Result<()> {
    fs::DirBuilder::new().recursive(true).mode(0o700).create(path).at("create", path)
}

/// A lab for unit tests: hosts with these names at 10.0.0.10 and up.
#[cfg(test)]
pub(crate) fn sample(names: &[&str]) -> LabState {
    let specs: Vec<HostSpec> =
        (10..).zip(names).map(|(n, name)| HostSpec::new(*name, format!("10.0.0.{n}").parse().ok())).collect();
    let addresses = crate::address::assign(&specs, &[]).expect("the sample is sound");
    let hosts = specs.into_iter().zip(addresses.hosts).enumerate();
    LabState {
        base: "/base".into(),
        disks: "/disks".into(),
        disk: DiskSpec::default(),
        controller: addresses.controller,
        reserved: Vec::new(),
        hosts: hosts
            .map(|(index, (spec, addresses))| LabHost { spec, index, addresses, base: None })
            .collect(),
        cuts: Vec::new(),
        fills: Vec::new(),
        delays: BTreeMap::new(),
        clocks: BTreeMap::new(),
        project: None,
    }
}
