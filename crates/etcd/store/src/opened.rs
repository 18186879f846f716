//! A snapshot that is about to be restored. It is unpacked, hashed and checked once, for all hosts.

use crate::database::{self, Database};
use crate::file::{self, OpenError, Plain};
use quorate_backups::hash::Sha256;
use quorate_vault::VaultSecrets;
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

/// Length of the hash at the end of a snapshot, in bytes. It covers everything before it.
pub const HASH: u64 = 32;

/// A plain snapshot, and what its checks have found.
pub struct Opened {
    /// Its file.
    pub plain: Plain,
    /// Its size in bytes.
    pub size: u64,
    /// The hash of all of it.
    pub sha256: [u8; 32],
    /// Whether the last bytes are the hash of the others.
    pub hash_matches: bool,
    /// Why its keys cannot be read.
    pub damage: Option<io::Error>,
    version: Option<Version>,
}

/// Device, inode, size and time of the last change.
type Version = (u64, u64, u64, i64, i64);

fn version(path: &Path) -> Option<Version> {
    let file = path.metadata().ok()?;
    Some((file.dev(), file.ino(), file.len(), file.ctime(), file.ctime_nsec()))
}

impl Opened {
    /// Opens a file of any format.
    pub fn new(path: &Path, secrets: &VaultSecrets) -> Result<Self, OpenError> {
        let version = version(path);
        let plain = file::open(path, secrets, &|_| {})?;
        let size = plain.file.metadata()?.len();
        database::page_size(&plain.file)?;

        // The check reads at offsets, so it leaves the position of the file to the hash.
        let mut damage = None;
        let check = || Database::new(plain.file.try_clone()?)?.check();
        let (sha256, hash_matches) = std::thread::scope(|scope| {
            scope.spawn(|| damage = check().err());
            hashes(&plain.file, size)
        })?;
        Ok(Self { plain, size, sha256, hash_matches, damage, version })
    }

    /// Whether it is of this file, as that is now.
    pub fn is_of(&self, path: &Path) -> bool {
        self.version.is_some() && self.version == version(path)
    }
}

/// The hash of all bytes continues that of the database.
fn hashes(mut from: impl Read, size: u64) -> io::Result<([u8; 32], bool)> {
    let (mut hash, mut end) = (Sha256::default(), Vec::new());
    let of_database = hash.add((&mut from).take(size.saturating_sub(HASH)), &|_| {})?;
    from.take(HASH).read_to_end(&mut end)?;
    Ok((hash.add(&end[..], &|_| {})?, end == of_database))
}

#[cfg(test)]
mod tests {
    use super::*;
    use sha2::Digest as _;

    #[test]
    fn hash_is_verified_for_any_size_of_reads() {
        let mut snapshot: Vec<u8> = (0..200_000u32).flat_map(u32::to_le_bytes).collect();
        snapshot.extend(sha2::Sha256::digest(&snapshot));
        let (size, whole) = (snapshot.len() as u64, sha2::Sha256::digest(&snapshot).into());
        assert_eq!(hashes(&snapshot[..], size).unwrap(), (whole, true));

        let (front, back) = snapshot.split_at(snapshot.len() - 7);
        assert_eq!(hashes(front.chain(back), size).unwrap(), (whole, true));

        snapshot[5] ^= 1;
        assert!(!hashes(&snapshot[..], size).unwrap().1);
        assert!(!hashes(&b"short"[..], 5).unwrap().1);
    }
}
