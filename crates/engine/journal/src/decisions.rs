//! The file beside a journal in which the planner of a run records its decisions, one in each line.
//!
//! Not here: what a line means.

use super::store::JournalStore;
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::PathBuf;

/// The file of a run. It exists only if there was a decision.
pub fn path(run: &str) -> io::Result<PathBuf> {
    JournalStore::open(&JournalStore::usual(), false)?.decisions(run)
}

/// Adds a line, which must have no secret.
pub fn append(run: &str, line: &str) -> io::Result<()> {
    let mut file = std::fs::File::options().create(true).append(true).mode(0o600).open(path(run)?)?;
    file.write_all(format!("{line}\n").as_bytes())
}
