//! Where a host has the files of members: in the directories that the controller names, in those of running processes,
//! and where earlier jobs have moved them.

use crate::examiner::process::Process;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::{LazyLock, Mutex, PoisonError};

const STORE: &str = "member/snap/db";

/// The files of one member.
#[derive(Clone)]
pub(super) struct Place {
    /// The file of its database.
    pub(super) store: PathBuf,
    /// The directory of its log.
    pub(super) log: PathBuf,
    /// A job has moved them here, so they may be no more than a backup.
    pub(super) is_former: bool,
}

impl Place {
    /// The directory that messages name.
    pub(super) fn data(&self) -> &Path {
        let up = if self.store.ends_with(STORE) { 3 } else { 1 };
        self.store.ancestors().nth(up).unwrap_or(&self.store)
    }
}

/// The processes are searched once, by the first job.
static FOUND: LazyLock<Mutex<Vec<Place>>> =
    LazyLock::new(|| Mutex::new(Process::all().into_iter().filter_map(of_process).collect()));

/// The places that have a database which this user can see, each once.
pub(super) fn all(named: &[&Path], log: Option<&Path>, except: &[&Path]) -> Vec<Place> {
    let of_directory = |data: &&Path| {
        let usual = data.join("member/wal");
        let log = log.filter(|_| !usual.exists()).map_or(usual, Path::to_owned);
        Place { store: data.join(STORE), log, is_former: false }
    };
    let found = FOUND.lock().unwrap_or_else(PoisonError::into_inner).clone();
    let (former, running): (Vec<Place>, Vec<Place>) = found.into_iter().partition(|it| it.is_former);

    let mut seen: Vec<_> = except.iter().filter_map(|data| id(&data.join(STORE))).collect();
    let is_new =
        |place: &Place| id(&place.store).filter(|id| !seen.contains(id)).map(|id| seen.push(id)).is_some();
    running.into_iter().chain(named.iter().map(of_directory)).chain(former).filter(is_new).collect()
}

/// Later jobs also watch this place.
pub(super) fn add(place: Place) {
    FOUND.lock().unwrap_or_else(PoisonError::into_inner).push(place);
}

pub(super) fn id(path: &Path) -> Option<(u64, u64)> {
    path.metadata().ok().map(|file| (file.dev(), file.ino()))
}

/// `None` for temporary data, such as that of a trial start, and if the host has the files under other paths.
fn of_process(process: Process) -> Option<Place> {
    if !process.read("comm").starts_with("etcd") {
        return None;
    }
    let files = process.open_files();
    let path = |end: &str| {
        let is_same =
            |(open, path): &&(PathBuf, String)| path.ends_with(end) && id(open) == id(Path::new(path));
        files.iter().find(is_same).map(|(_, path)| PathBuf::from(path))
    };
    let (store, log) = (path(STORE)?, path(".wal")?.parent()?.to_owned());
    let is_temporary = [std::env::temp_dir(), "/tmp".into(), "/var/tmp".into(), "/dev/shm".into()]
        .iter()
        .any(|folder| store.starts_with(folder));
    (!is_temporary).then_some(Place { store, log, is_former: false })
}
