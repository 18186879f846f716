//! A copy of a member's data with which etcd starts alone.
//!
//! In: the directories of a member, which may run. Out: a temporary directory. The copy of the log also has the removal of
//! all other members, so that etcd applies each of its entries.
//!
//! **Invariant:** the copy fills neither the disk nor the memory that the member needs.

use super::launch::Launch;
use crate::examiner::data::free_bytes;
use quorate_data::wal::{self, history};
use quorate_data::{bolt, salvage};
use quorate_system::scratch::Scratch;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

/// What has to stay free on a disk besides the copy: the files that etcd allocates, there and for the member.
const RESERVE: u64 = 384 << 20;

/// The data of a member on its host.
pub(super) struct Data {
    snapshots: PathBuf,
    log: PathBuf,
}

impl Data {
    pub(super) fn at(member: &Path) -> Self {
        Self { snapshots: member.join("snap"), log: member.join("wal") }
    }

    /// The data that a start would read; `None` if there is none.
    pub(super) fn of(launch: &Launch) -> Option<Self> {
        let (data, log) = launch.directories();
        let data = Self {
            log: launch.paths.on_host(&log)?.into(),
            ..Self::at(&Path::new(&launch.paths.on_host(&data)?).join("member"))
        };
        wal::end(&data.log).map(|_| data)
    }

    /// The minor release that its cluster has agreed on, such as `3.5`.
    pub(super) fn release(&self) -> Option<String> {
        history::cluster_release(&self.snapshots.join("db")).map(|minor| format!("3.{minor}"))
    }

    /// Copies it. `pid` is the process that has it open.
    pub(super) fn copy(&self, pid: Option<i64>) -> Result<Scratch, String> {
        let kilobytes = |file: &str, name: &str| -> Option<u64> {
            let text = fs::read_to_string(file).ok()?;
            text.lines().find_map(|line| line.strip_prefix(name))?.split_whitespace().next()?.parse().ok()
        };
        let used = pid.and_then(|pid| kilobytes(&format!("/proc/{pid}/status"), "RssAnon:"));
        if used
            .zip(kilobytes("/proc/meminfo", "MemAvailable:"))
            .is_some_and(|(used, free)| free < used + (128 << 10))
        {
            return Err("the host has too little memory for a second etcd".to_owned());
        }
        let files =
            [self.snapshots.join("db")].into_iter().chain(wal::segments(&self.log).unwrap_or_default());
        let size: u64 = files.filter_map(|file| file.metadata().ok()).map(|file| file.len()).sum();
        let has_room =
            |place: &&Path| free_bytes(place).is_some_and(|free| free as u64 > size + size / 4 + RESERVE);
        let places = [Path::new("/var/tmp")].into_iter().chain(self.snapshots.ancestors().nth(3));
        let mut scratches = places
            .filter(has_room)
            .filter_map(|place| Scratch::preferring(Some(place), size.max(RESERVE)).ok());
        let scratch = scratches.find(|scratch| has_room(&scratch.path()));
        let scratch = scratch
            .ok_or(format!("/var/tmp has no room for a copy of the data, which has {} MiB", size >> 20))?;
        self.copy_to(&scratch.path().join("member"))
            .map_err(|error| format!("the data cannot be copied: {error}"))?;
        Ok(scratch)
    }

    fn copy_to(&self, member: &Path) -> io::Result<()> {
        let (snapshots, log) = (member.join("snap"), member.join("wal"));
        for _ in 0..3 {
            drop(fs::remove_dir_all(member));
            [&snapshots, &log].into_iter().try_for_each(fs::create_dir_all)?;
            // The store first, since the log has to reach it. A salvage from the log alone has none.
            if self.snapshots.join("db").exists() {
                let store =
                    File::options().read(true).write(true).create_new(true).open(snapshots.join("db"))?;
                bolt::live::copy(&File::open(self.snapshots.join("db"))?, &store)?;
            }
            copy_files(&self.log, &log, "wal")?;
            copy_files(&self.snapshots, &snapshots, "snap")?;
            // a snapshot of the log that was made meanwhile is ahead of the store
            if salvage::applied(&snapshots.join("db")).is_none_or(|applied| {
                applied == 0 || history::read(&log, &snapshots).is_ok_and(|history| history.start <= applied)
            }) {
                break;
            }
        }
        history::remove_others(&log, &snapshots, None, &[]).map(drop)
    }
}

/// Copies the files with an extension, the oldest first. etcd may delete old ones meanwhile.
fn copy_files(from: &Path, to: &Path, extension: &str) -> io::Result<()> {
    let mut files: Vec<PathBuf> = fs::read_dir(from)?.flatten().map(|entry| entry.path()).collect();
    files.sort();
    for file in files.iter().filter(|file| file.extension().is_some_and(|end| end == extension)) {
        match fs::copy(file, to.join(file.file_name().unwrap_or_default())) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
    }
    Ok(())
}
