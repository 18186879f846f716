//! The revision of etcd's data, in the database file.
//!
//! At its start, etcd continues with the revision of the newest key or that of the last compaction, whichever is
//! higher. So recording a compaction raises the revision, in every release. It also makes etcd cancel watches from
//! older revisions, whose clients then read their keys again.
//!
//! In: `member/snap/db`. Out: its revision, or the same file with a higher one.
//!
//! Not here: the format of the file ([`bolt`]).

use crate::bolt;
use std::fs::File;
use std::io::{Error, ErrorKind, Result};
use std::path::Path;

/// The keys of the bucket `meta` with the revisions of the last compaction that has ended, and that has begun.
const COMPACTIONS: [&[u8]; 2] = [b"finishedCompactRev", b"scheduledCompactRev"];

/// The revision with which etcd would start.
pub fn read(database: &Path) -> Result<i64> {
    let file = File::open(database)?;
    let mut highest = bolt::last_key(&file, "key")?.map_or(Ok(1), |key| decode(&key))?;
    bolt::for_each_entry(&file, "meta", |entry| {
        if COMPACTIONS.contains(&entry.key) {
            highest = highest.max(decode(entry.value)?);
        }
        Ok(())
    })?;
    Ok(highest)
}

/// Records a compaction at this revision, which has to be higher than the present one. In the same write, `applied`
/// becomes the index of the last entry of the log that the store has.
pub fn raise(database: &Path, to: i64, applied: Option<u64>) -> Result<()> {
    let file = File::options().read(true).write(true).open(database)?;
    let value = [&to.to_be_bytes()[..], b"_", &[0; 8]].concat();
    let applied = applied.map(u64::to_be_bytes);
    let mut changes = COMPACTIONS.map(|key| (key, &value[..])).to_vec();
    changes.extend(applied.as_ref().map(|index| (&b"consistent_index"[..], &index[..])));
    bolt::put(&file, "meta", &changes)
}

/// A stored revision: eight bytes, `_`, and the number of the change in its transaction.
fn decode(bytes: &[u8]) -> Result<i64> {
    match bytes.split_first_chunk() {
        Some((main, [b'_', ..])) => Ok(i64::from_be_bytes(*main)),
        _ => Err(Error::new(ErrorKind::InvalidData, "the database is damaged: invalid revision")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn revision_is_raised_and_keys_stay() {
        let values: Vec<Vec<u8>> = (0..30).map(|nth| vec![nth; 5]).collect();
        for pages in [0, 3] {
            let file = tempfile::NamedTempFile::new().unwrap();
            std::fs::write(&file, bolt::fixture::database("key", &values, pages)).unwrap();
            assert_eq!(read(file.path()).unwrap(), 30);
            raise(file.path(), 5000, None).unwrap();
            assert_eq!(read(file.path()).unwrap(), 5000);
            let size = file.as_file().metadata().unwrap().len();
            raise(file.path(), 1 << 50, None).unwrap();
            assert_eq!(read(file.path()).unwrap(), 1 << 50);
            assert_eq!(file.as_file().metadata().unwrap().len(), size, "the bucket has its page already");
            let mut found = Vec::new();
            bolt::for_each_entry(file.as_file(), "key", |entry| {
                found.push(entry.value.to_vec());
                Ok(())
            })
            .unwrap();
            assert_eq!(found, values);
        }
    }
}
