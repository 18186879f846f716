//! The names of snapshot files, and the facts beside them as JSON.
//!
//! A name is `CLUSTER-TIME.db`, then `.gz` if the file is compressed, then `.vault` or `.age` if it is encrypted.
//!
//! **Invariant:** a file whose name does not end with `.part` is complete.

use crate::Progress;
use crate::identity::Identity;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The most bytes that are read or written at once.
pub const PIECE: usize = 256 << 10;
/// A `.part` file that was not written to for this long belongs to no running backup.
const ABANDONED: Duration = Duration::from_hours(1);
const TIME: &str = "%Y%m%dT%H%M%SZ";
/// The [`head`] of a file that age has encrypted.
pub const AGE: &[u8] = b"age-encryption";
/// That of a vault.
pub const VAULT: &[u8] = b"$ANSIBLE_VAULT";

/// The name of a snapshot of this cluster and time. `suffix` is that of its format.
pub fn name(cluster: &str, time: Timestamp, suffix: &str) -> String {
    format!("{cluster}-{}.db{suffix}", time.strftime(TIME))
}

/// The time in a file's name; `None` if it is not the name of a snapshot of this cluster.
pub fn time_in(name: &str, cluster: &str) -> Option<Timestamp> {
    let (time, format) = name.strip_prefix(cluster)?.strip_prefix('-')?.split_once(".db")?;
    let time = jiff::civil::DateTime::strptime(TIME, time).ok().filter(|_| time.len() == 16)?;
    jiff::tz::Offset::UTC
        .to_timestamp(time)
        .ok()
        .filter(|_| matches!(format, "" | ".gz" | ".vault" | ".gz.vault" | ".age" | ".gz.age"))
}

/// A name that has this time, with a time that is so many seconds later.
pub(crate) fn renamed(name: &str, time: Timestamp, seconds: i64) -> String {
    let later = time.checked_add(jiff::SignedDuration::from_secs(seconds)).unwrap_or(time);
    name.replace(&time.strftime(TIME).to_string(), &later.strftime(TIME).to_string())
}

/// The names and sizes of the files in a folder.
pub fn files_in(folder: &Path) -> io::Result<BTreeMap<String, u64>> {
    let entry = |entry: io::Result<std::fs::DirEntry>| {
        let entry = entry?;
        let bytes = entry.path().metadata().map_or(0, |file| file.len());
        Ok((entry.file_name().to_string_lossy().into_owned(), bytes))
    };
    std::fs::read_dir(folder)?.map(entry).collect()
}

/// The facts beside a snapshot. For a decrypted file, those of the encrypted one.
pub fn facts(path: &Path) -> Option<Facts> {
    let beside = |end| serde_json::from_slice::<Facts>(&std::fs::read(with_suffix(path, end)).ok()?).ok();
    beside(".json").or_else(|| {
        Some(Facts { file_bytes: None, ..beside(".vault.json").or_else(|| beside(".age.json"))? })
    })
}

/// Deletes the incomplete snapshots of a cluster that killed runs have left in a folder.
pub fn remove_parts(folder: &Path, cluster: &str) {
    for name in files_in(folder).unwrap_or_default().keys() {
        let whole = name.strip_suffix(".part").map(|name| name.trim_end_matches(".json"));
        let idle = || folder.join(name).metadata().ok()?.modified().ok()?.elapsed().ok();
        if whole.and_then(|name| time_in(name, cluster)).is_some() && idle() > Some(ABANDONED) {
            std::fs::remove_file(folder.join(name)).ok();
        }
    }
}

/// Deletes a snapshot and its facts.
pub fn remove(path: &Path) -> io::Result<()> {
    std::fs::remove_file(path)?;
    std::fs::remove_file(with_suffix(path, ".json")).ok();
    Ok(())
}

/// Whether a file is encrypted. One that was decrypted in place keeps its name.
pub fn is_encrypted(path: &Path) -> io::Result<bool> {
    // opening a pipe would wait for its writer
    Ok(std::fs::metadata(path)?.is_file() && matches!(&*head(&mut File::open(path)?)?, VAULT | AGE))
}

/// The first bytes, which show the format.
pub fn head(from: &mut impl Read) -> io::Result<Vec<u8>> {
    let mut head = Vec::new();
    from.take(VAULT.len() as u64).read_to_end(&mut head).map(|_| head)
}

/// What the JSON file beside a snapshot contains. In files of earlier releases, it ends with `db_sha256`.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Facts {
    /// The ID of the cluster.
    pub cluster: String,
    /// The ID of the member that sent the snapshot.
    pub member: String,
    /// Its release of etcd.
    pub version: String,
    /// The snapshot has this revision or a later one.
    pub revision: i64,
    /// The size of the plain snapshot.
    pub bytes: u64,
    /// The hash of the file.
    pub sha256: String,
    /// The hash of the database.
    pub db_sha256: String,
    /// The size of the file.
    pub file_bytes: Option<u64>,
    /// Whether all pages and keys of the database were read.
    pub verified: bool,
    /// Why they cannot be read.
    pub damage: Option<String>,
    /// The revision with which its history begins.
    pub compacted: Option<i64>,
    /// Whether it comes from a member without a quorum.
    pub no_quorum: bool,
    /// The cluster and the project that it comes from.
    pub source: Source,
    /// The last attempt to copy it.
    pub copy: Option<CopyAttempt>,
}

/// What the project knows about the cluster of a snapshot.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Source {
    /// The peer addresses in the inventory.
    pub peers: Vec<String>,
    /// The hash of the project's CA.
    pub ca: Option<String>,
    /// The name of the archive with the project's keys and passwords.
    pub keys: Option<String>,
    /// For each host that Quorate did not set up, the archive with its unit, settings and certificates.
    pub hosts: BTreeMap<String, String>,
    /// The number of keys of the v2 API, which no snapshot has.
    pub v2_keys: u64,
    /// What was known about the cluster's life before the snapshot.
    #[serde(skip_serializing_if = "Identity::is_empty")]
    pub identity: Identity,
    /// The container of the first member, if it was set up by others. Such clusters often have the same addresses and ID.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub container: Option<String>,
}

impl Source {
    /// The names of all archives, which are in the folder of the snapshot.
    pub fn archives(&self) -> impl Iterator<Item = &str> {
        self.keys.iter().chain(self.hosts.values()).map(String::as_str).filter(|name| !name.contains('/'))
    }
}

/// The end of the name of an archive that claims to have a seal.
pub const SEALED: &str = ".sealed.keys.age";

/// The outcome of a copy to an off-site location.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct CopyAttempt {
    /// The location.
    pub to: String,
    /// Why it has failed.
    pub error: Option<String>,
}

impl Facts {
    /// The name of the archive of keys, which is in the folder of the snapshot.
    pub fn keys(&self) -> Option<&str> {
        self.source.keys.as_deref().filter(|name| !name.contains('/'))
    }

    /// Writes them beside the snapshot.
    pub fn write(&self, snapshot: &Path) -> io::Result<()> {
        write_whole(&with_suffix(snapshot, ".json"), (serde_json::to_string_pretty(self)? + "\n").as_bytes())
    }
}

/// The hash of all that is left to read.
pub fn sha256(from: impl Read, progress: Progress<'_>) -> io::Result<[u8; 32]> {
    crate::hash::Sha256::default().add(from, progress)
}

/// The room in a folder, if its file system reports it.
pub fn free_bytes(folder: &Path) -> Option<u64> {
    let disk = rustix::fs::statvfs(folder).ok().filter(|disk| disk.f_blocks > 0)?;
    Some(disk.f_bavail.saturating_mul(disk.f_frsize))
}

/// Writes a small file that only the user can read. It has its name only once it is complete.
pub fn write_whole(path: &Path, content: &[u8]) -> io::Result<()> {
    let part = with_suffix(path, ".part");
    let mut file = create_private(&part)?;
    file.write_all(content)?;
    file.sync_all()?;
    std::fs::rename(part, path)
}

/// The folder that has a file.
pub fn folder_of(path: &Path) -> &Path {
    path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// The path with this text at its end.
pub fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(suffix);
    name.into()
}

/// Creates a file that only the user can read. An existing file or link is replaced, not followed.
pub fn create_private(path: &Path) -> io::Result<File> {
    std::fs::remove_file(path).ok();
    File::options().write(true).create_new(true).mode(0o600).open(path)
}

/// The hash of a file, as its facts have it.
pub fn hash_of(path: &Path) -> io::Result<String> {
    Ok(quorate_value::hex(&sha256(File::open(path)?, &|_| {})?))
}
