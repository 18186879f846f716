//! The off-site location of snapshots: a folder, another host (with rsync), or S3-compatible storage (with rclone).
//!
//! **Invariant:** a snapshot has its name there only once it is complete.
//!
//! Not here: which files are copied and deleted ([`crate::copies`]).

mod folder;
mod refused;
mod rsync;
mod s3;

pub(crate) use refused::without_passwords;
pub use refused::{HAS_LOGIN, masked_login};
pub use s3::{S3Settings, last_message};

use crate::catalogue::Listing;
use crate::file;
use std::collections::BTreeMap;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

/// What messages call the host of a member.
const MEMBER: &str = "this host";

/// A place for snapshots.
pub struct Location {
    /// As the user has written it, without a login.
    text: String,
    place: Place,
    backend: Box<dyn Backend>,
}

/// What a kind of location does with its files.
trait Backend: Send + Sync {
    /// The names and sizes of all files.
    fn list(&self, place: &Place) -> io::Result<BTreeMap<String, u64>>;

    /// Copies a file of this machine there, under this name. Its path is absolute.
    fn put(&self, place: &Place, file: &Path, name: &str) -> io::Result<()>;

    /// Copies a file from there into a folder of this machine, whose path is absolute.
    fn get(&self, place: &Place, name: &str, to: &Path) -> io::Result<()>;

    /// A folder of this machine that has these files; `scratch` is an empty one for copies. Some may be missing, since
    /// the files of another project may be unreadable, or expire meanwhile.
    fn gather(&self, place: &Place, names: &[String], scratch: &Path) -> io::Result<PathBuf>;

    fn delete(&self, place: &Place, name: &str) -> io::Result<()>;

    fn is_remote(&self) -> bool {
        true
    }

    /// Removes the incomplete files of a cluster. rsync and rclone do that themselves.
    fn remove_parts(&self, _place: &Place, _cluster: &str) {}

    /// The names and sizes of the versions that were deleted or overwritten, as far as they may be listed.
    fn hidden(&self, _place: &Place) -> Option<BTreeMap<String, u64>> {
        None
    }
}

/// Where the files are, and how programs get there.
struct Place {
    /// The folder, as the backend's program takes it.
    folder: String,
    environment: Vec<(String, String)>,
    /// What messages call the machine on which this runs.
    machine: &'static str,
}

impl std::fmt::Display for Location {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.text)
    }
}

impl Location {
    /// Takes an absolute path, `HOST:FOLDER` or `s3://BUCKET/FOLDER`. `environment` is for rsync and rclone.
    pub fn new(text: &str, s3: &S3Settings, environment: Vec<(String, String)>) -> Self {
        let mut place = Place { folder: text.to_owned(), environment, machine: "the controller" };
        if let Some(text) = masked_login(text) {
            return Self { text, place, backend: Box::new(refused::Refused) };
        }
        let backend: Box<dyn Backend> = if let Some(path) = text.strip_prefix("s3://") {
            Box::new(s3::S3::at(&mut place, path, s3))
        } else if text.split('/').next().is_some_and(|host| host.contains(':')) {
            Box::new(rsync::Rsync::at(&mut place))
        } else {
            Box::new(folder::Folder)
        };
        Self { text: text.to_owned(), place, backend }
    }

    /// The same location, used from a member's host.
    #[must_use]
    pub fn on_member(mut self) -> Self {
        self.place.machine = MEMBER;
        self
    }

    /// Whether files leave this machine to get there.
    pub fn is_remote(&self) -> bool {
        self.backend.is_remote()
    }

    /// A sentence about the files of a cluster that a bucket with versions keeps after they were deleted or overwritten.
    /// `None` if there are none, or if they may not be listed.
    pub fn hidden(&self, cluster: &str) -> Option<String> {
        let mut hidden = self.backend.hidden(&self.place)?;
        let is_ours = |name: &str| name.strip_prefix(cluster).is_some_and(|rest| rest.starts_with('-'));
        hidden.retain(|name, _| is_ours(name) && !name.contains(".json"));
        let newest = hidden.keys().rfind(|name| name.contains(".db")).or(hidden.keys().next_back())?;
        Some(format!(
            "{self} keeps hidden versions of files that were deleted or overwritten: {} with {} MiB, such as {}. A \
             lifecycle rule for noncurrent versions deletes them, and `rclone copy --s3-versions` reads them",
            hidden.len(),
            hidden.values().sum::<u64>().div_ceil(1 << 20),
            newest.escape_debug()
        ))
    }

    /// The files there, with the facts of the snapshots that have this cluster's name.
    pub fn read(&self, cluster: &str) -> io::Result<Listing> {
        self.read_newest(cluster, usize::MAX)
    }

    /// The same, with the facts of only so many. A location that forbids deletion has thousands.
    pub fn read_newest(&self, cluster: &str, count: usize) -> io::Result<Listing> {
        let files = self.backend.list(&self.place)?;
        let has_facts = |name: &&String| {
            file::time_in(name, cluster).is_some() && files.contains_key(&format!("{name}.json"))
        };
        let names: Vec<&String> = files.keys().rev().filter(has_facts).take(count).collect();
        if names.is_empty() {
            return Ok(Listing { files, facts: BTreeMap::new() });
        }
        let wanted: Vec<String> = names.iter().map(|name| format!("{name}.json")).collect();
        let scratch = tempfile::tempdir()?;
        let folder = self.backend.gather(&self.place, &wanted, scratch.path())?;
        let facts = names
            .into_iter()
            .filter_map(|name| Some((name.clone(), file::facts(&folder.join(name))?)))
            .collect();
        Ok(Listing { files, facts })
    }

    /// Copies a snapshot from there into a folder, with its facts and its archives.
    pub fn fetch(&self, name: &str, to: &Path) -> io::Result<()> {
        let there = self.backend.list(&self.place)?;
        if !there.contains_key(name) {
            return Err(io::Error::other(
                "there is no such file; `quorate backups` lists the saved snapshots",
            ));
        }
        let to = std::path::absolute(to)?;
        let get = |name: &str| {
            if there.contains_key(name) { self.backend.get(&self.place, name, &to) } else { Ok(()) }
        };
        get(&format!("{name}.json"))?;
        file::facts(&to.join(name)).unwrap_or_default().source.archives().chain([name]).try_for_each(get)
    }

    pub(crate) fn put(&self, file: &Path, name: &str) -> io::Result<()> {
        self.backend.put(&self.place, &std::path::absolute(file)?, name)
    }

    pub(crate) fn remove_parts(&self, cluster: &str) {
        self.backend.remove_parts(&self.place, cluster);
    }

    pub(crate) fn delete(&self, name: &str) -> io::Result<()> {
        self.backend.delete(&self.place, name)
    }
}

impl Place {
    fn path(&self, name: &str) -> String {
        // `HOST:` is the home folder
        let slash = if self.folder.ends_with([':', '/']) { "" } else { "/" };
        format!("{}{slash}{name}", self.folder)
    }

    /// Runs a backend's program to its end.
    fn run(&self, command: &mut Command) -> io::Result<Output> {
        let output = command.envs(self.environment.iter().cloned()).stdin(Stdio::null()).output();
        let program = command.get_program().display();
        output.map_err(|error| match error.kind() {
            io::ErrorKind::NotFound => io::Error::other(format!(
                "{program} is not installed on {}: install its package, as with `apt install {program}`",
                self.machine
            )),
            _ => io::Error::other(format!("cannot run {program}: {error}")),
        })
    }
}

/// A file with these names, and the option with which rsync and rclone copy only them.
fn files_from(names: &[String]) -> io::Result<(tempfile::NamedTempFile, String)> {
    let mut list = tempfile::NamedTempFile::new()?;
    names.iter().try_for_each(|name| writeln!(list, "{name}"))?;
    let option = format!("--files-from={}", list.path().display());
    Ok((list, option))
}
