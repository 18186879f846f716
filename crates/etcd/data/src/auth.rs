//! Whether the data in etcd's database file demands a login. That outlives a restart, and is part of a snapshot.

use crate::bolt;
use std::fs::File;
use std::io::Result;

/// Reads it from the bucket `auth`.
pub fn is_enabled(database: &File) -> Result<bool> {
    let mut is_enabled = false;
    bolt::for_each_entry(database, "auth", |entry| {
        is_enabled |= enables(entry.key, entry.value);
        Ok(())
    })?;
    Ok(is_enabled)
}

/// Whether this entry of that bucket turns authentication on.
pub(crate) fn enables(key: &[u8], value: &[u8]) -> bool {
    key == b"authEnabled" && value != [0]
}
