//! Full disks: a file takes all free blocks of a file system.
//!
//! Every host has a separate ext4 disk, so this does not affect this machine or other hosts.

use crate::error::IoContext;
use crate::paths::Paths;
use crate::state::LabHost;
use crate::{LabError, Result, host};
use rustix::fs::{AtFlags, FallocateFlags, Mode, OFlags, ResolveFlags};
use rustix::io::Errno;
use serde::{Deserialize, Serialize};
use std::os::fd::OwnedFd;

/// A file system that was filled by [`Lab::fill`](crate::Lab::fill).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fill {
    pub host: String,
    pub path: String,
}

/// Name of the file that takes the space, in the given directory.
const BALLAST: &str = ".quorate-lab-ballast";

/// Opens a directory of the host. Symbolic links are resolved inside the host's root, so they cannot lead out of it.
fn directory(paths: &Paths, host: &LabHost, path: &str) -> Result<OwnedFd> {
    let root = format!("/proc/{}/root", host::leader(paths, host)?);
    let flags = OFlags::PATH | OFlags::DIRECTORY | OFlags::CLOEXEC;
    let root_fd = rustix::fs::open(&root, flags, Mode::empty()).at("open", &root)?;
    let resolve = ResolveFlags::IN_ROOT | ResolveFlags::NO_MAGICLINKS;
    rustix::fs::openat2(&root_fd, path, flags, Mode::empty(), resolve).at("open on the host", path)
}

/// Takes all free disk space in the file system of `path`. Returns the size of the file in bytes.
pub(crate) fn fill(paths: &Paths, host: &LabHost, path: &str) -> Result<u64> {
    let directory = directory(paths, host, path)?;
    let flags = OFlags::CREATE | OFlags::WRONLY | OFlags::APPEND | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    let file = rustix::fs::openat(&directory, BALLAST, flags, Mode::from_raw_mode(0o600))
        .at("write on the host", path)?;
    let mut size = rustix::fs::fstat(&file).at("read on the host", path)?.st_size as u64;
    // allocate large ranges first, then smaller ones, down to a single block
    let mut step = 1u64 << 30;
    while step >= 4096 {
        match rustix::fs::fallocate(&file, FallocateFlags::empty(), size, step) {
            Ok(()) => size += step,
            Err(Errno::NOSPC | Errno::FBIG) => step /= 2,
            Err(Errno::INTR) => {}
            Err(errno) => return Err(errno).at("fill on the host", path),
        }
    }
    Ok(size)
}

/// Deletes the file. Succeeds if the file or the directory does not exist.
pub(crate) fn unfill(paths: &Paths, host: &LabHost, path: &str) -> Result<()> {
    let directory = match directory(paths, host, path) {
        Err(LabError::Io { source, .. }) if source.kind() == std::io::ErrorKind::NotFound => return Ok(()),
        other => other?,
    };
    match rustix::fs::unlinkat(&directory, BALLAST, AtFlags::empty()) {
        Err(errno) if errno != Errno::NOENT => Err(errno).at("remove on the host", path),
        _ => Ok(()),
    }
}
