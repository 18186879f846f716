//! The alarms in etcd's database file. They outlive a restart, and are part of a snapshot.

use crate::{bolt, wal};
use quorate_host::id::MemberId;
use quorate_host::member::StoredAlarms;
use std::fs::File;
use std::io::Result;

const NO_SPACE: u64 = 1;
const CORRUPT: u64 = 2;

/// Reads the bucket `alarm`, whose keys are messages with a member's ID and a kind.
pub fn read(database: &File) -> Result<StoredAlarms> {
    let (mut no_space, mut corrupt) = (false, Vec::new());
    bolt::for_each_entry(database, "alarm", |entry| {
        let alarm = wal::fields(entry.key);
        match wal::number(&alarm, 2) {
            Some(NO_SPACE) => no_space = true,
            Some(CORRUPT) => corrupt.push(MemberId::new(wal::number(&alarm, 1).unwrap_or(0))),
            _ => {}
        }
        Ok(())
    })?;
    Ok(StoredAlarms { no_space, corrupt })
}
