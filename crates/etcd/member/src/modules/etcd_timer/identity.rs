//! What a host knows about the life of its cluster: a file in the member's data directory. With it, the timer and other
//! controllers can tell a recovery or a rebuild from a loss of data.
//!
//! **Invariant:** a file that is missing or cannot be read counts as empty.

use quorate_backups::file;
use quorate_backups::identity::Identity;
use std::io;
use std::os::unix::fs::{MetadataExt as _, lchown};
use std::path::Path;

/// In `member`, so that it goes wherever the data goes.
const NAME: &str = "member/.identity";

pub(super) fn read(data: &Path) -> Identity {
    let path = data.join(NAME);
    let text =
        path.symlink_metadata().is_ok_and(|it| it.is_file()).then(|| std::fs::read(&path).ok()).flatten();
    text.and_then(|text| serde_json::from_slice(&text).ok()).unwrap_or_default()
}

/// Adds an identity in JSON to that of the host, if the host has a member.
pub(super) fn add(data: &Path, json: &str) -> io::Result<()> {
    let Ok(member) = data.join("member").metadata() else { return Ok(()) };
    let (before, mut all): (_, Identity) = (read(data), serde_json::from_str(json)?);
    all.merge(&before);
    let (all, path) = (all.condensed(), data.join(NAME));
    if all != before {
        file::write_whole(&path, &serde_json::to_vec(&all)?)?;
        lchown(&path, Some(member.uid()), Some(member.gid()))?;
    }
    Ok(())
}
