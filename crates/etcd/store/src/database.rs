//! etcd's database in a snapshot.
//!
//! The bucket `key` has every change since the last compaction, and the last change before it of each key that existed
//! then. Its keys are revisions: eight bytes, `_`, eight more for the place within a transaction, and `t` for a deletion.
//!
//! Not here: the pages of the file (`quorate_data::bolt`).

use crate::Progress;
use crate::opened::HASH;
use prost::Message as _;
use quorate_data::bolt;
use serde::{Deserialize, Serialize};
use std::fs::File;
use std::io::{self, Read as _, Seek as _};
use std::os::unix::fs::FileExt as _;

/// The size of a database is a multiple of this.
const SECTOR: u64 = 512;
/// What bbolt needs for an entry besides its key and its value, in bytes.
const ELEMENT: u64 = 16;
/// The number at this offset of a database identifies bbolt's format. The page size follows after four more bytes.
const MAGIC: (u64, [u8; 4]) = (16, 0xED0C_DAED_u32.to_le_bytes());

/// etcd's message `mvccpb.KeyValue`.
#[derive(prost::Message)]
pub(crate) struct KeyValue {
    #[prost(bytes = "vec", tag = "1")]
    pub(crate) key: Vec<u8>,
    #[prost(int64, tag = "2")]
    pub(crate) create_revision: i64,
    #[prost(bytes = "vec", tag = "5")]
    pub(crate) value: Vec<u8>,
    #[prost(int64, tag = "6")]
    pub(crate) lease: i64,
}

/// The same message. Its value is skipped, not copied.
#[derive(prost::Message)]
struct KeyOnly {
    #[prost(bytes = "vec", tag = "1")]
    key: Vec<u8>,
    #[prost(int64, tag = "2")]
    create_revision: i64,
    #[prost(int64, tag = "6")]
    lease: i64,
}

/// One change of a key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// The revision of the change.
    pub revision: i64,
    /// The revision at which the key was created.
    pub created: i64,
    /// Whether the change deleted the key.
    pub deleted: bool,
    /// Whether the key had a lease.
    pub leased: bool,
    /// The room that it takes in the database, in bytes.
    pub bytes: u64,
    /// Offset and length of its message in the file.
    message: (u64, usize),
}

/// What a pass over all changes finds out about the database.
#[derive(Debug, Clone, Copy, Default)]
pub struct Extent {
    /// The newest revision.
    pub revision: i64,
    /// The size of the pages that have changes, in bytes.
    pub page_bytes: u64,
}

/// A database whose header and hash are right.
#[derive(Debug)]
pub struct Database {
    file: File,
    /// Its size without the hash, in bytes.
    pub bytes: u64,
    /// Keys can be read as they were at this revision and later.
    pub compacted: i64,
    page_size: u64,
}

impl Database {
    /// Opens a snapshot, or a copy of `member/snap/db` of a stopped member, which has no hash.
    pub fn verified(mut file: File, progress: Progress<'_>) -> io::Result<Self> {
        let size = file.metadata()?.len();
        page_size(&file)?;
        if size % SECTOR == HASH {
            file.rewind()?;
            let (found, mut expected) = (crate::file::sha256((&file).take(size - HASH), progress)?, [0; 32]);
            file.read_exact(&mut expected)?;
            if found != expected {
                return Err(invalid("it is damaged: the hash at its end does not match its content"));
            }
        } else if !size.is_multiple_of(SECTOR) {
            return Err(invalid("it is truncated: it has no hash at its end"));
        }
        Self::new(file)
    }

    /// Opens a snapshot whose hash was verified while it arrived.
    pub fn new(file: File) -> io::Result<Self> {
        let (size, page_size) = (file.metadata()?.len(), page_size(&file)?);
        let mut compacted = 0;
        bolt::for_each_entry(&file, "meta", |entry| {
            if matches!(entry.key, b"scheduledCompactRev" | b"finishedCompactRev") {
                compacted = compacted.max(revision_in(entry.value)?);
            }
            Ok(())
        })?;
        Ok(Self { file, bytes: size - size % SECTOR, compacted, page_size })
    }

    /// Reads all buckets and keys, and returns the newest revision. etcd computes the hash of a snapshot while it sends
    /// it, so a damaged store has a right hash, too.
    pub fn check(&self) -> io::Result<i64> {
        bolt::remains::verify(&self.file)?;
        Ok(self.changes(&|_| {}, |_, _| Ok(()))?.revision)
    }

    /// Whether this can be a later state of the history that `earlier` has. A rebuilt cluster uses the same revisions for
    /// other changes.
    pub fn continues(&self, earlier: &Database) -> io::Result<bool> {
        let newest_up_to = |database: &Database, revision: i64| {
            let mut newest = None;
            let extent = database.changes(&|_| {}, |key, change| {
                if change.revision <= revision {
                    newest = Some((key.to_vec(), change));
                }
                Ok(())
            })?;
            io::Result::Ok((extent.revision, newest))
        };
        let (end, _) = newest_up_to(earlier, 0)?;
        let (revision, shared) = newest_up_to(self, end)?;
        // members drop the marks of deletions at different times
        let Some((key, change)) = shared.filter(|(_, it)| !it.deleted || it.revision > earlier.compacted)
        else {
            return Ok(revision >= end);
        };
        let (value, mut is_there) = (self.value(&change)?, false);
        earlier.changes(&|_| {}, |other, it| {
            is_there |= it.revision == change.revision && other == key && earlier.value(&it)? == value;
            Ok(())
        })?;
        Ok(is_there && revision >= end)
    }

    /// The snapshot's file.
    pub fn file(&self) -> &File {
        &self.file
    }

    /// Calls `visit` with the key of each change, the oldest first.
    pub fn changes(
        &self,
        progress: Progress<'_>,
        mut visit: impl FnMut(&[u8], Change) -> io::Result<()>,
    ) -> io::Result<Extent> {
        let (mut pages, mut previous) = (Pages::new(self.page_size), Vec::new());
        let mut newest = self.compacted.max(1);
        let mut message = KeyOnly::default();
        bolt::for_each_entry(&self.file, "key", |entry| {
            if entry.key <= previous.as_slice() {
                return Err(invalid("the database is damaged: its revisions are not in order"));
            }
            entry.key.clone_into(&mut previous);
            let revision = revision_in(entry.key)?;
            newest = newest.max(revision);
            pages.add(entry);
            progress(pages.bytes());
            message.clear();
            message
                .merge(entry.value)
                .map_err(|_| invalid("the database is damaged: a key cannot be decoded"))?;
            // a restore raises the revision with an entry that has no key
            if message.key.is_empty() {
                return Ok(());
            }
            let change = Change {
                revision,
                created: message.create_revision,
                deleted: entry.key.get(17) == Some(&b't'),
                leased: message.lease != 0,
                bytes: ELEMENT + (entry.key.len() + entry.value.len()) as u64,
                message: (entry.offset, entry.value.len()),
            };
            visit(&message.key, change)
        })?;
        Ok(Extent { revision: newest, page_bytes: pages.bytes() })
    }

    /// The value that a change of this database wrote.
    pub fn value(&self, change: &Change) -> io::Result<Vec<u8>> {
        let mut message = vec![0; change.message.1];
        self.file.read_exact_at(&mut message, change.message.0)?;
        let decoded = KeyValue::decode(message.as_slice());
        Ok(decoded.map_err(|_| invalid("the database is damaged: a value cannot be decoded"))?.value)
    }

    /// The number of leases, and the size of their pages in bytes.
    pub fn leases(&self) -> io::Result<(u64, u64)> {
        let (mut count, mut pages) = (0, Pages::new(self.page_size));
        bolt::for_each_entry(&self.file, "lease", |entry| {
            count += 1;
            pages.add(entry);
            Ok(())
        })?;
        Ok((count, pages.bytes()))
    }
}

/// Counts the pages of a bucket from the positions of its entries.
struct Pages {
    size: u64,
    count: u64,
    leaves: u64,
    /// The end of the previous entry. Within a leaf, each entry begins there.
    end: u64,
}

impl Pages {
    /// The room that a leaf takes in a branch page, in bytes.
    const IN_BRANCH: u64 = 40;

    fn new(size: u64) -> Self {
        Self { size, count: 0, leaves: 0, end: 0 }
    }

    fn add(&mut self, entry: &bolt::BucketEntry<'_>) {
        let (start, end) = (entry.offset - entry.key.len() as u64, entry.offset + entry.value.len() as u64);
        let first = if start == self.end { start.div_ceil(self.size) } else { start / self.size };
        self.leaves += u64::from(start != self.end);
        self.count += end.div_ceil(self.size) - first;
        self.end = end;
    }

    fn bytes(&self) -> u64 {
        self.count * self.size + self.leaves * Self::IN_BRANCH
    }
}

/// The size of a database's pages. Fails for a file of another kind.
pub fn page_size(file: &File) -> io::Result<u64> {
    let mut head = [[0; 4]; 3];
    let is_read = file.read_exact_at(head.as_flattened_mut(), MAGIC.0).is_ok();
    match u32::from_le_bytes(head[2]) {
        size @ 512.. if is_read && head[0] == MAGIC.1 => Ok(size.into()),
        _ => Err(invalid("it is not a snapshot of etcd: it does not begin with the header of a database")),
    }
}

fn revision_in(bytes: &[u8]) -> io::Result<i64> {
    let main = bytes.first_chunk().filter(|_| matches!(bytes.len(), 17 | 18) && bytes[8] == b'_');
    let revision = main.map(|main| i64::from_be_bytes(*main)).filter(|revision| *revision >= 0);
    revision.ok_or_else(|| invalid("the database is damaged: a revision cannot be decoded"))
}

fn invalid(why: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, why)
}
