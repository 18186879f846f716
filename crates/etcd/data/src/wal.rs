//! The write-ahead log of a stopped etcd member: finds its last entry, and marks all entries as committed.
//!
//! etcd's recovery (`--force-new-cluster`) drops every entry after the commit index that is in the log. The newest
//! entries are always after it, because their commit is logged only after the next message from a leader. But clients
//! may have received a confirmation for them. [`commit`] marks them as committed.
//!
//! **Invariant:** existing entries of a log are never changed. New ones are appended in the form in which etcd writes
//! them.

pub(crate) mod audit;
pub mod history;
mod model;
mod permission;
pub mod raise;
mod replay;
pub mod rewrite;

use crc::{CRC_32_ISCSI, Crc, Table};
use std::fs::File;
use std::io::{self, BufReader, Read, Seek as _, SeekFrom, Write as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

static CASTAGNOLI: Crc<u32, Table<16>> = Crc::<u32, Table<16>>::new(&CRC_32_ISCSI);

// Types of records.
const METADATA: u64 = 1;
const ENTRY: u64 = 2;
const STATE: u64 = 3;
const CHECKSUM: u64 = 4;
const SNAPSHOT: u64 = 5;

/// The member to which a log belongs, and the end of the log.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct WalEnd {
    /// ID of the member that wrote the log.
    pub member: u64,
    /// ID of the member's cluster.
    pub cluster: u64,
    /// Term of the last entry; 0 if there is none. Raft compares it in elections. The term in a `HardState` is a
    /// different one: it grows with each candidacy, so it is highest on an outdated member that was alone for a while.
    pub term: u64,
    /// Index of the last entry.
    pub index: u64,
    /// Index of the last entry that is marked as committed.
    pub commit: u64,
}

/// The end of a log. `None` if there is no log, or if it cannot be read.
pub fn end(directory: &Path) -> Option<WalEnd> {
    let mut files = segments(directory).ok()?;
    let mut found = WalEnd::open(&files.pop()?)?;
    // A segment that was created a moment ago has no entry yet. The last entry is in the segment before.
    while found.term == 0 {
        let Some(before) = files.pop().and_then(|before| WalEnd::open(&before)) else { break };
        (found.term, found.index) = (before.term, found.index.max(before.index));
    }
    Some(found)
}

/// The bytes of all entries since the cluster was created, if a member that has run since `started` still sends them to a
/// new one; otherwise 0. It keeps those since its start, until it has a snapshot after more than 5,000 of them.
pub fn history_bytes(directory: &Path, snapshots: &Path, started: Option<i64>) -> u64 {
    const KEPT_ENTRIES: u64 = 5_000;
    const SEGMENT: u64 = 64_000_000;
    let numbers = |path: &Path| {
        let (first, second) = path.file_stem()?.to_str()?.split_once('-')?;
        u64::from_str_radix(first, 16).ok().zip(u64::from_str_radix(second, 16).ok())
    };
    let cuts_log = |file: &Path, index: u64| {
        let is_earlier = |started| file.metadata().is_ok_and(|it| it.mtime() < started);
        index > KEPT_ENTRIES || started.is_none_or(is_earlier)
    };
    let mut files = std::fs::read_dir(snapshots).into_iter().flatten().flatten().map(|it| it.path());
    let is_snap = |file: &Path| file.extension().is_some_and(|end| end == "snap");
    // 3.8 writes no `.snap` file, also while its cluster still has the release 3.7
    let is_recorded = || {
        let mut files = segments(directory).unwrap_or_default().into_iter().rev();
        history::cluster_release(&snapshots.join("db")) >= Some(7)
            && files.any(|file| last_snapshot(&file).is_some_and(|index| cuts_log(&file, index)))
    };
    let is_cut = files.any(|file| is_snap(&file) && cuts_log(&file, numbers(&file).map_or(0, |it| it.1)))
        || is_recorded();
    let Some(last) = segments(directory).ok().and_then(|mut all| all.pop()).filter(|_| !is_cut) else {
        return 0;
    };
    let Ok(file) = File::open(&last) else { return 0 };
    let (mut bytes, mut records) = (
        numbers(&last).map_or(0, |(nth, _)| nth.saturating_mul(SEGMENT)),
        Records::new(BufReader::new(file)),
    );
    while let Some(record) = records.next() {
        bytes = bytes.saturating_add(record.data.len() as u64);
    }
    bytes
}

/// The index of the last snapshot that a segment records. Each log begins with one at 0, which is none.
fn last_snapshot(segment: &Path) -> Option<u64> {
    let (mut records, mut last) = (Records::new(BufReader::new(File::open(segment).ok()?)), None);
    while let Some(record) = records.next() {
        if record.kind == SNAPSHOT {
            last = number(&fields(record.data), 1);
        }
    }
    last.filter(|index| *index > 0)
}

/// The files of a log, in order. A name consists of the segment's number and the index of its first entry, both with a
/// fixed width.
pub fn segments(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let mut files: Vec<PathBuf> = std::fs::read_dir(directory)?
        .collect::<Result<Vec<_>, _>>()?
        .iter()
        .map(std::fs::DirEntry::path)
        .collect();
    files.retain(|path| path.extension().is_some_and(|end| end == "wal"));
    files.sort();
    Ok(files)
}

/// The number of a segment, from its name.
fn sequence(segment: &Path) -> Option<u64> {
    u64::from_str_radix(segment.file_name()?.to_str()?.split('-').next()?, 16).ok()
}

impl WalEnd {
    /// The end of the previous segment, from the name of this one.
    fn before(segment: &Path) -> Option<Self> {
        let (_, first) = segment.file_stem()?.to_str()?.rsplit_once('-')?;
        let first = u64::from_str_radix(first, 16).unwrap_or(0);
        Some(Self { index: first.saturating_sub(1), ..Self::default() })
    }

    fn open(segment: &Path) -> Option<Self> {
        Some(Self::before(segment)?.read(BufReader::new(File::open(segment).ok()?)))
    }

    /// Only the last record is compared with its checksum: a power failure can leave only this one incomplete.
    fn read(self, from: impl Read) -> Self {
        let (mut end, mut before) = (self, self);
        let (mut sum, mut sum_before) = (0, 0);
        let mut records = Records::new(from);
        while let Some(record) = records.next() {
            (before, sum_before, sum) = (end, sum, record.sum);
            end.apply(&record);
        }
        let is_whole = records.last().is_none_or(|last| last.checksum(sum_before) == sum);
        if is_whole { end } else { before }
    }

    fn apply(&mut self, record: &Record<'_>) {
        let data = fields(record.data);
        match record.kind {
            METADATA => {
                self.member = number(&data, 1).unwrap_or(0);
                self.cluster = number(&data, 2).unwrap_or(0);
            }
            // An entry may overwrite later entries of an older term.
            ENTRY => {
                self.term = number(&data, 2).unwrap_or(self.term);
                self.index = number(&data, 3).unwrap_or(self.index);
            }
            STATE => self.commit = number(&data, 3).unwrap_or(self.commit),
            // A snapshot that the leader sent replaces all entries up to its index.
            SNAPSHOT => {
                let index = number(&data, 1).unwrap_or(0);
                if index > self.index || (index == self.index && self.term == 0) {
                    self.index = index;
                    self.term = number(&data, 2).unwrap_or(self.term);
                }
            }
            _ => {}
        }
    }
}

/// Marks every entry of a log as committed. Also makes the member a voter if it was a learner, since etcd cannot create
/// a cluster from a learner. Returns the old and the new end of the log, which are equal if there was nothing to do.
pub fn commit(directory: &Path) -> io::Result<(WalEnd, WalEnd)> {
    commit_with(directory, &[], &[])
}

/// The request to delete a key, as etcd has it in its log.
fn deletion(key: &str) -> Vec<u8> {
    // with authentication, a request needs a user, and a revision of the permissions that is not outdated
    let header = message(&[(2, ProtobufField::Bytes(b"root")), (3, ProtobufField::Number(u64::MAX))]);
    let range = message(&[(1, ProtobufField::Bytes(key.as_bytes()))]);
    message(&[(5, ProtobufField::Bytes(&range)), (100, ProtobufField::Bytes(&header))])
}

/// The same, with further changes of the membership and the deletion of keys as the last entries.
fn commit_with(directory: &Path, changes: &[Vec<u8>], deleted: &[String]) -> io::Result<(WalEnd, WalEnd)> {
    let mut files = segments(directory)?;
    let newest = files.pop().ok_or_else(|| io::Error::new(io::ErrorKind::NotFound, "no log file found"))?;
    let mut tail = Tail::read(&newest)?;
    // A segment that was created a moment ago has no entry or no state yet. The last one is in a segment before.
    while tail.end.term == 0 || tail.vote.is_none() {
        let Some(before) = files.pop() else { break };
        let before = Tail::read(&before)?;
        if tail.end.term == 0 {
            (tail.end.term, tail.end.index) = (before.end.term, tail.end.index.max(before.end.index));
            tail.has_promotion = before.has_promotion;
        }
        if tail.vote.is_none() {
            (tail.vote, tail.end.commit) = (before.vote, before.end.commit);
        }
    }
    let end = tail.end;
    let Some((term, vote)) = tail.vote else {
        return Err(io::Error::new(
            io::ErrorKind::InvalidData,
            "it has no state record, because the member has never voted",
        ));
    };
    if end.commit >= end.index && tail.has_promotion && changes.is_empty() && deleted.is_empty() {
        return Ok((end, end));
    }
    let last = end.index.checked_add(1 + (changes.len() + deleted.len()) as u64).ok_or_else(|| {
        io::Error::new(io::ErrorKind::InvalidData, "the index of the last entry is invalid")
    })?;
    let promotion = message(&[
        (1, ProtobufField::Number(0)),
        (2, ProtobufField::Number(0)), // add a voter
        (3, ProtobufField::Number(end.member)),
        (4, ProtobufField::Bytes(format!("{{\"id\":{},\"isPromote\":true}}", end.member).as_bytes())),
    ]);
    let state = message(&[
        (1, ProtobufField::Number(term)),
        (2, ProtobufField::Number(vote)),
        (3, ProtobufField::Number(last)),
    ]);
    let mut sum = tail.sum;
    let mut bytes = Vec::new();
    let deletions: Vec<Vec<u8>> = deleted.iter().map(|key| deletion(key)).collect();
    // entries of type 1 change the membership
    let membership = std::iter::once(&promotion).chain(changes).map(|it| (1, it));
    for (index, (kind, change)) in
        (end.index + 1..=last).zip(membership.chain(deletions.iter().map(|it| (0, it))))
    {
        let entry = message(&[
            (1, ProtobufField::Number(kind)),
            (2, ProtobufField::Number(end.term)),
            (3, ProtobufField::Number(index)),
            (4, ProtobufField::Bytes(change)),
        ]);
        bytes.extend(frame(ENTRY, &entry, &mut sum));
    }
    bytes.extend(frame(STATE, &state, &mut sum));

    let mut file = File::options().write(true).open(newest)?;
    let size = file.metadata()?.len();
    file.set_len(tail.at)?; // removes an incomplete record that a crash left
    file.seek(SeekFrom::Start(tail.at))?;
    file.write_all(&bytes)?;
    file.set_len(size.max(tail.at + bytes.len() as u64))?;
    file.sync_all()?;
    Ok((end, WalEnd { index: last, commit: last, ..end }))
}

/// The end of a segment, at which records can be appended. All its records match their checksums.
#[derive(Default)]
struct Tail {
    end: WalEnd,
    at: u64,
    /// Checksum of all records before `at`.
    sum: u32,
    /// Term and vote of the last state.
    vote: Option<(u64, u64)>,
    /// Whether the last entry is the one that [`commit`] writes.
    has_promotion: bool,
}

impl Tail {
    fn read(segment: &Path) -> io::Result<Self> {
        let mut tail = Self { end: WalEnd::before(segment).unwrap_or_default(), ..Self::default() };
        let mut records = Records::new(BufReader::new(File::open(segment)?));
        while let Some(record) = records.next() {
            let sum = record.checksum(tail.sum);
            if sum != record.sum {
                // A record that is incomplete because of a power failure is the last one.
                let at = tail.at;
                if records.next().is_some() {
                    let why = format!("{} is damaged at byte {at}", segment.display());
                    return Err(io::Error::new(io::ErrorKind::InvalidData, why));
                }
                return Ok(tail);
            }
            tail.end.apply(&record);
            match record.kind {
                STATE => {
                    let data = fields(record.data);
                    tail.vote = Some((number(&data, 1).unwrap_or(0), number(&data, 2).unwrap_or(0)));
                }
                ENTRY => tail.has_promotion = record.data.ends_with(b",\"isPromote\":true}"),
                _ => {}
            }
            (tail.sum, tail.at) = (sum, records.at);
        }
        Ok(tail)
    }
}

/// Extends the checksum of the previous data with this data.
fn extend_checksum(sum: u32, data: &[u8]) -> u32 {
    let mut digest = CASTAGNOLI.digest_with_initial((!sum).reverse_bits());
    digest.update(data);
    digest.finalize()
}

struct Record<'a> {
    kind: u64,
    sum: u32,
    data: &'a [u8],
}

impl<'a> Record<'a> {
    fn parse(frame: &'a [u8]) -> Self {
        let record = fields(frame);
        let data = record.iter().find_map(|(tag, part)| match part {
            ProtobufField::Bytes(bytes) if *tag == 3 => Some(*bytes),
            _ => None,
        });
        Self {
            kind: number(&record, 1).unwrap_or(0),
            sum: number(&record, 2).unwrap_or(0) as u32,
            data: data.unwrap_or_default(),
        }
    }

    /// Whether it is sound, after a record with this checksum.
    fn follows(&self, before: u32) -> bool {
        (METADATA..=SNAPSHOT).contains(&self.kind) && self.checksum(before) == self.sum
    }

    /// The checksum that this record must have if the previous record has `before`. A record of type `CHECKSUM` starts
    /// a new sum.
    fn checksum(&self, before: u32) -> u32 {
        if self.kind == CHECKSUM { self.sum } else { extend_checksum(before, self.data) }
    }
}

/// Reads frames of `length, record, padding` up to the preallocated zeros, which are most of the 64 MB of a file. A
/// frame that is incomplete because of a crash is the end, too.
struct Records<R> {
    from: R,
    /// The last complete record.
    frame: Vec<u8>,
    /// Buffer for the next record.
    spare: Vec<u8>,
    /// Offset of the next record in the file.
    at: u64,
}

impl<R: Read> Records<R> {
    const fn new(from: R) -> Self {
        Self { from, frame: Vec::new(), spare: Vec::new(), at: 0 }
    }

    /// The record that [`next`](Self::next) returned last.
    fn last(&self) -> Option<Record<'_>> {
        (!self.frame.is_empty()).then(|| Record::parse(&self.frame))
    }

    /// Whether that record, whose frame begins at this offset, has a sector of zeros. Only then does etcd take a wrong
    /// checksum for an interrupted write, and repair it.
    fn is_torn(&self, offset: u64) -> bool {
        const SECTOR: usize = 512;
        let (first, rest) =
            self.frame.split_at((SECTOR - (offset as usize + 8) % SECTOR).min(self.frame.len()));
        rest.chunks(SECTOR).chain([first]).any(|sector| sector.iter().all(|byte| *byte == 0))
    }

    fn next(&mut self) -> Option<Record<'_>> {
        let mut head = [0; 8];
        self.from.read_exact(&mut head).ok()?;
        let field = u64::from_le_bytes(head);
        let length = field & !(0xff << 56);
        let padding = if field >> 63 == 1 { field >> 56 & 7 } else { 0 };
        self.spare.clear();
        let read = (&mut self.from).take(length + padding).read_to_end(&mut self.spare).ok()?;
        if length == 0 || read as u64 != length + padding {
            return None;
        }
        self.spare.truncate(usize::try_from(length).ok()?);
        std::mem::swap(&mut self.frame, &mut self.spare);
        self.at += 8 + length + padding;
        self.last()
    }
}

fn frame(kind: u64, data: &[u8], sum: &mut u32) -> Vec<u8> {
    *sum = extend_checksum(*sum, data);
    let record = message(&[
        (1, ProtobufField::Number(kind)),
        (2, ProtobufField::Number((*sum).into())),
        (3, ProtobufField::Bytes(data)),
    ]);
    let padding = (8 - record.len() % 8) % 8;
    let mark = if padding > 0 { (0x80 | padding as u64) << 56 } else { 0 };
    let mut bytes = (record.len() as u64 | mark).to_le_bytes().to_vec();
    bytes.extend(&record);
    bytes.resize(bytes.len() + padding, 0);
    bytes
}

/// A field of a protobuf message.
pub(super) enum ProtobufField<'a> {
    Number(u64),
    Bytes(&'a [u8]),
}

pub(super) fn number(fields: &[(u64, ProtobufField<'_>)], which: u64) -> Option<u64> {
    fields.iter().find_map(|(tag, part)| match part {
        ProtobufField::Number(number) if *tag == which => Some(*number),
        _ => None,
    })
}

/// Encodes a protobuf message.
fn message(fields: &[(u64, ProtobufField<'_>)]) -> Vec<u8> {
    fn write(bytes: &mut Vec<u8>, mut value: u64) {
        while value >= 0x80 {
            bytes.push(value as u8 | 0x80);
            value >>= 7;
        }
        bytes.push(value as u8);
    }
    let mut bytes = Vec::new();
    for (tag, part) in fields {
        match part {
            ProtobufField::Number(number) => {
                write(&mut bytes, tag << 3);
                write(&mut bytes, *number);
            }
            ProtobufField::Bytes(data) => {
                write(&mut bytes, tag << 3 | 2);
                write(&mut bytes, data.len() as u64);
                bytes.extend(*data);
            }
        }
    }
    bytes
}

/// Decodes the fields of a protobuf message, up to the first invalid one.
pub(super) fn fields(mut bytes: &[u8]) -> Vec<(u64, ProtobufField<'_>)> {
    fn number(bytes: &mut &[u8]) -> Option<u64> {
        let mut value = 0u64;
        for shift in (0..64).step_by(7) {
            let (first, rest) = bytes.split_first()?;
            *bytes = rest;
            value |= u64::from(first & 0x7f) << shift;
            if first & 0x80 == 0 {
                return Some(value);
            }
        }
        None
    }
    let mut all = Vec::new();
    while !bytes.is_empty() {
        let Some(key) = number(&mut bytes) else { break };
        let part = match key & 7 {
            0 => number(&mut bytes).map(ProtobufField::Number),
            2 => number(&mut bytes).and_then(|length| {
                let (field, rest) = bytes.split_at_checked(usize::try_from(length).ok()?)?;
                bytes = rest;
                Some(ProtobufField::Bytes(field))
            }),
            _ => None,
        };
        let Some(part) = part else { break };
        all.push((key >> 3, part));
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A segment with these records, each with the given fields.
    fn segment(records: &[(u64, &[(u64, u64)])]) -> Vec<u8> {
        let mut sum = 0;
        let record = |(kind, numbers): &(u64, &[(u64, u64)])| {
            let parts: Vec<_> =
                numbers.iter().map(|(tag, number)| (*tag, ProtobufField::Number(*number))).collect();
            frame(*kind, &message(&parts), &mut sum)
        };
        records.iter().flat_map(record).collect()
    }

    fn end_of(records: &[(u64, &[(u64, u64)])]) -> WalEnd {
        WalEnd::default().read(segment(records).as_slice())
    }

    #[test]
    fn end_of_a_log_is_found() {
        let bytes = segment(&[
            (METADATA, &[(1, 0x11), (2, 0x22)]),
            (ENTRY, &[(2, 3), (3, 7)]),
            (STATE, &[(1, 4), (2, 1), (3, 7)]),
            (ENTRY, &[(2, 4), (3, 8)]),
        ]);
        let whole = WalEnd { member: 0x11, cluster: 0x22, term: 4, index: 8, commit: 7 };
        let mut zeros = bytes.clone();
        zeros.extend(vec![0; 64]);
        assert_eq!(WalEnd::default().read(zeros.as_slice()), whole);
        assert_eq!(WalEnd::default().read(&bytes[..bytes.len() - 1]).index, 7, "the last frame was cut off");
        let begun = segment(&[(METADATA, &[(1, 1)])]);
        assert_eq!(
            WalEnd { index: 99, ..WalEnd::default() }.read(begun.as_slice()).index,
            99,
            "a segment without entries begins behind the last"
        );
    }

    #[test]
    fn elections_do_not_make_a_log_newer() {
        let fields: Vec<[(u64, u64); 3]> = (3..=20).map(|term| [(1, term), (2, 1), (3, 14)]).collect();
        let mut records: Vec<(u64, &[(u64, u64)])> = vec![(ENTRY, &[(2, 2), (3, 14)])];
        records.extend(fields.iter().map(|fields| (STATE, fields.as_slice())));
        let stale = end_of(&records);
        assert_eq!((stale.term, stale.index), (2, 14), "its own elections, without a vote");
    }

    #[test]
    fn a_snapshot_from_the_leader_is_the_last_entry() {
        let own: (u64, &[(u64, u64)]) = (SNAPSHOT, &[(1, 4), (2, 1)]);
        let entry: (u64, &[(u64, u64)]) = (ENTRY, &[(2, 2), (3, 5)]);
        assert_eq!(end_of(&[entry, own]).term, 2, "one of its own is older than the entry");
        let sent = end_of(&[entry, own, (SNAPSHOT, &[(1, 90), (2, 7)])]);
        assert_eq!((sent.term, sent.index), (7, 90));
    }

    const FIRST: &str = "0000000000000000-0000000000000000.wal";
    const SECOND: &str = "0000000000000001-000000000000000a.wal";

    #[test]
    fn the_last_entry_may_be_in_the_segment_before() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join(FIRST), segment(&[(METADATA, &[(1, 1)]), (ENTRY, &[(2, 6), (3, 9)])]))
            .unwrap();
        std::fs::write(dir.path().join(SECOND), segment(&[(STATE, &[(1, 8), (2, 1), (3, 9)])])).unwrap();
        assert_eq!(end(dir.path()), Some(WalEnd { term: 6, index: 9, commit: 9, ..WalEnd::default() }));
    }

    #[test]
    fn uncommitted_entries_are_kept() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join(FIRST);
        let mut bytes = segment(&[
            (METADATA, &[(1, 300), (2, 2)]),
            (ENTRY, &[(1, 0), (2, 3), (3, 7)]),
            (STATE, &[(1, 4), (2, 9), (3, 6)]),
            (ENTRY, &[(1, 0), (2, 4), (3, 8)]),
        ]);
        let whole = bytes.len();
        // A power failure interrupted the writing of the next record.
        let torn = segment(&[(ENTRY, &[(1, 0), (2, 4), (3, 9)])]);
        bytes.extend(&torn[..torn.len() - 6]);
        bytes.resize(4096, 0);
        std::fs::write(&file, &bytes).unwrap();

        let (before, after) = commit(dir.path()).unwrap();
        assert_eq!((before.index, before.commit), (8, 6));
        assert_eq!(after, WalEnd { member: 300, cluster: 2, term: 4, index: 9, commit: 9 });
        assert_eq!(end(dir.path()), Some(after));
        let written = std::fs::read(&file).unwrap();
        assert_eq!(written[..whole], bytes[..whole], "what stood there stays");
        assert_eq!(written.len(), 4096);
        let tail = Tail::read(&file).unwrap();
        assert_eq!(tail.vote, Some((4, 9)), "a vote is a promise");
        assert!(written[tail.at as usize..].iter().all(|byte| *byte == 0));
        assert_eq!(commit(dir.path()).unwrap(), (after, after), "once is enough");
    }

    /// An entry of several sectors: the first, which has its index, was written to the disk, the last was not.
    #[test]
    fn incomplete_entry_is_ignored() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join(FIRST);
        let mut sum = 0;
        let mut bytes = frame(
            STATE,
            &message(&[
                (1, ProtobufField::Number(4)),
                (2, ProtobufField::Number(9)),
                (3, ProtobufField::Number(7)),
            ]),
            &mut sum,
        );
        bytes.extend(frame(
            ENTRY,
            &message(&[(2, ProtobufField::Number(4)), (3, ProtobufField::Number(8))]),
            &mut sum,
        ));
        let whole = bytes.len();
        let value = [7; 2000];
        bytes.extend(frame(
            ENTRY,
            &message(&[
                (2, ProtobufField::Number(4)),
                (3, ProtobufField::Number(9)),
                (4, ProtobufField::Bytes(&value)),
            ]),
            &mut sum,
        ));
        bytes[whole + 1024..].fill(0);
        bytes.resize(8192, 0);
        std::fs::write(&file, &bytes).unwrap();
        assert_eq!(end(dir.path()).unwrap().index, 8);
        let (before, after) = commit(dir.path()).unwrap();
        assert_eq!((before.index, after.index, after.commit), (8, 9, 9), "no index is left out");
        assert_eq!(end(dir.path()), Some(after));
    }

    #[test]
    fn damaged_log_is_not_changed() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join(FIRST);
        let mut bytes = segment(&[
            (STATE, &[(1, 4), (2, 9), (3, 6)]),
            (ENTRY, &[(2, 3), (3, 7)]),
            (ENTRY, &[(2, 3), (3, 8)]),
        ]);
        bytes[20] ^= 1;
        std::fs::write(&file, &bytes).unwrap();
        assert!(commit(dir.path()).unwrap_err().to_string().ends_with("is damaged at byte 0"));
        assert_eq!(std::fs::read(&file).unwrap(), bytes);
    }

    #[test]
    fn invalid_last_index_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        let bytes = segment(&[(STATE, &[(1, 4), (2, 9), (3, 6)]), (ENTRY, &[(2, 3), (3, u64::MAX)])]);
        std::fs::write(dir.path().join(FIRST), &bytes).unwrap();
        assert!(
            commit(dir.path()).unwrap_err().to_string().contains("the index of the last entry is invalid")
        );
        assert_eq!(std::fs::read(dir.path().join(FIRST)).unwrap(), bytes);
    }

    #[test]
    fn checksums_are_those_of_etcd() {
        // The check value of CRC-32C for "123456789", in one piece and in two.
        assert_eq!(extend_checksum(0, b"123456789"), 0xe306_9283);
        assert_eq!(extend_checksum(extend_checksum(0, b"1234"), b"56789"), 0xe306_9283);
    }

    #[test]
    fn snapshot_without_a_file_cuts_the_log() {
        let folder = tempfile::tempdir().unwrap();
        let (folder, store) = (folder.path(), folder.path().join("db"));
        std::fs::write(&store, crate::bolt::fixture::database("cluster", &[], 0)).unwrap();
        let store = File::options().read(true).write(true).open(store).unwrap();
        crate::bolt::put(&store, "cluster", &[(b"clusterVersion", b"3.8.0")]).unwrap();
        let is_whole = |index: u64| {
            let log = segment(&[(SNAPSHOT, &[(1, 0)]), (ENTRY, &[(3, 1)]), (SNAPSHOT, &[(1, index)])]);
            std::fs::write(folder.join("0000000000000000-0000000000000000.wal"), log).unwrap();
            history_bytes(folder, folder, Some(0)) > 0
        };
        assert_eq!([0, 3, 10_001].map(is_whole), [true, true, false]);
    }
}
