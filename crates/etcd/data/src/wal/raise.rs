//! Raises the revision of a stopped member that continues alone, so that no client has seen a higher one.
//!
//! In: sound data. Out: the same data, as if a leader had sent it a snapshot: a store with a higher revision and index, a
//! `.snap` file, and a new file of the log with the entries that the store has not applied yet. The revisions in these
//! entries move with that of the store, so each transaction has the outcome that it had. Members that join get the store,
//! since the snapshot hides the log before it.
//!
//! **Invariant:** etcd never starts with a half of this. It ignores the `.snap` file until the log records it, and then
//! refuses the store until that is raised. A salvage of that state has all entries.

use super::ProtobufField::{self, Bytes, Number};
use super::history::{self, SnapFile};
use super::model::{COMPACT, TRANSACTION};
use super::rewrite::{Entries, begin, entry, file_name, v2_path, write_snapshot};
use super::{ENTRY, SNAPSHOT, STATE, Tail, WalEnd, fields, frame, message, segments};
use crate::bolt::{self, remains};
use crate::revision;
use std::fs::File;
use std::io::{self, BufWriter, Write as _};
use std::os::unix::fs::{MetadataExt as _, fchown};
use std::path::Path;

/// etcd accepts at most 128 operations in a transaction by default, nested ones included.
const DEEPEST: usize = 1024;

/// Commits the whole log, raises the revision, and returns it. `now` is in seconds since 1970.
pub fn raise(log: &Path, snapshots: &Path, now: i64) -> io::Result<i64> {
    let (_, end) = super::commit(log)?;
    let last = segments(log)?.pop().ok_or(io::ErrorKind::NotFound)?;
    let database = snapshots.join("db");
    prepare(log, snapshots, end, &last)?;

    let (file, entries) = (File::open(&database)?, Entries::read(log));
    let store = remains::verify(&file)?;
    let applied = store.applied();
    if entries.reach(applied) != end.index {
        return Err(io::Error::other(format!(
            "the log lacks entries after {applied}, where the database ends"
        )));
    }
    let highest = store.revision.saturating_add(end.index - applied);
    let to = quorate_host::revision::unseen(i64::try_from(highest).unwrap_or(i64::MAX), now);
    let mut shift = Shift { from: store.revision, to: to.unsigned_abs(), compacted: store.compacted() };

    let (tail, index) = (Tail::read(&last)?, end.index + 1);
    let (term, vote) = tail.vote.unwrap_or((end.term, end.member));
    let earlier = SnapFile::all(snapshots).next();
    let mut record = Vec::new();
    place(&snapshots.join(file_name(end.term, index, "snap")), &last, |file| {
        record = write_snapshot(&store, (end.term, index), end.member, earlier.as_ref(), file)?;
        Ok(())
    })?;

    // etcd repairs an incomplete record only in the last file
    File::options().write(true).open(&last).and_then(|file| file.set_len(tail.at).and(file.sync_all()))?;
    let sequence = super::sequence(&last).ok_or(io::ErrorKind::InvalidFilename)?;
    place(&log.join(file_name(sequence.saturating_add(1), index, "wal")), &last, |file| {
        let (mut file, mut sum, mut index) = (BufWriter::new(file), tail.sum, index);
        begin(&mut file, end.member, end.cluster, &mut sum)?;
        file.write_all(&frame(SNAPSHOT, &record, &mut sum))?;
        entries.unapplied(Some(&store), earlier.as_ref(), |kind, data| {
            index += 1;
            let data = if kind == 0 { shift.request(data) } else { data.to_vec() };
            file.write_all(&frame(ENTRY, &entry(kind, end.term, index, &data), &mut sum))
        })?;
        let state = message(&[(1, Number(term)), (2, Number(vote)), (3, Number(index))]);
        file.write_all(&frame(STATE, &state, &mut sum))?;
        file.flush()
    })?;
    revision::raise(&database, to, Some(index)).map(|()| to)
}

/// Does with the store what etcd would do at its start, and deletes the `.snap` file of an interrupted attempt.
fn prepare(log: &Path, snapshots: &Path, end: WalEnd, like: &Path) -> io::Result<()> {
    for unrecorded in SnapFile::all(snapshots).take_while(|it| it.index > end.index) {
        std::fs::remove_file(unrecorded.path)?;
    }
    let (database, start) = (snapshots.join("db"), history::read(log, snapshots)?.start);
    match crate::salvage::applied(&database) {
        Some(applied) if applied < start => {
            std::fs::rename(snapshots.join(format!("{start:016x}.snap.db")), database)
        }
        None if !database.exists() => place(&database, like, bolt::write_empty),
        _ => Ok(()),
    }
}

/// Creates a file in one step, with the owner and the mode of `like`.
fn place(path: &Path, like: &Path, write: impl FnOnce(&File) -> io::Result<()>) -> io::Result<()> {
    let (part, like) = (path.with_file_name("raised.tmp"), like.metadata()?);
    let file = File::create(&part)?;
    file.set_permissions(like.permissions())?;
    if rustix::process::geteuid().is_root() {
        fchown(&file, Some(like.uid()), Some(like.gid()))?;
    }
    write(&file)?;
    file.sync_all()?;
    std::fs::rename(part, path)?;
    File::open(path.with_file_name("."))?.sync_all()
}

/// Moves the revisions in requests, for a store that is raised from one revision to another.
struct Shift {
    from: u64,
    to: u64,
    /// The oldest revision that could be read without the raise.
    compacted: u64,
}

impl Shift {
    /// The keys in the store keep their revisions, and later writes get higher ones.
    fn moved(&self, revision: u64) -> u64 {
        match i64::try_from(revision) {
            Ok(later) if revision > self.from => {
                later.saturating_add_unsigned(self.to.saturating_sub(self.from)).unsigned_abs()
            }
            _ => revision,
        }
    }

    /// A read of a compacted revision fails its transaction. What a read returns does not matter any more.
    fn readable(&self, revision: u64) -> u64 {
        if (self.compacted.max(1)..=self.from).contains(&revision) { self.to } else { self.moved(revision) }
    }

    fn request(&mut self, request: &[u8]) -> Vec<u8> {
        if v2_path(&fields(request)).is_some() {
            return request.to_vec();
        }
        with_messages(request, |tag, body| match tag {
            TRANSACTION => self.transaction(body, 0),
            COMPACT => with_numbers(body, &[1], |revision| {
                self.compacted = self.compacted.max(revision);
                self.moved(revision)
            }),
            _ => body.to_vec(),
        })
    }

    fn transaction(&self, transaction: &[u8], depth: usize) -> Vec<u8> {
        with_messages(transaction, |section, part| match section {
            // a comparison, with the revision of a key's creation or of its last change
            1 => with_numbers(part, &[5, 6], |revision| self.moved(revision)),
            _ => with_messages(part, |operation, body| match operation {
                1 => with_numbers(body, &[4], |revision| self.readable(revision)),
                4 if depth < DEEPEST => self.transaction(body, depth + 1),
                _ => body.to_vec(),
            }),
        })
    }
}

/// A message in which each field with bytes is replaced.
fn with_messages(original: &[u8], mut change: impl FnMut(u64, &[u8]) -> Vec<u8>) -> Vec<u8> {
    let changed = |(tag, part): (u64, ProtobufField<'_>)| match part {
        Bytes(body) => message(&[(tag, Bytes(&change(tag, body)))]),
        Number(_) => message(&[(tag, part)]),
    };
    fields(original).into_iter().flat_map(changed).collect()
}

/// A message in which the numbers with these tags are replaced.
fn with_numbers(original: &[u8], tags: &[u64], mut change: impl FnMut(u64) -> u64) -> Vec<u8> {
    let changed = |(tag, part)| match part {
        Number(number) if tags.contains(&tag) => (tag, Number(change(number))),
        _ => (tag, part),
    };
    message(&fields(original).into_iter().map(changed).collect::<Vec<_>>())
}
