//! A new log for a salvaged store: a snapshot at the store's index, and the later entries that are left.
//!
//! In: a log that may be damaged. Out: the log and the `.snap` file of a member that must run alone, since the entries
//! get other indexes and terms. Members that join it get the store, because the log lacks the earlier entries.

use super::ProtobufField::{Bytes, Number};
use super::history::{ADD_VOTER, LoggedMember, SnapFile, bytes, change, minor_release};
use super::{
    CHECKSUM, ENTRY, METADATA, Record, Records, SNAPSHOT, STATE, WalEnd, extend_checksum, fields, frame,
    message, number, segments,
};
use crate::bolt::remains::Remains;
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufReader, BufWriter, Write};
use std::path::{Path, PathBuf};

/// The field of a request with which a member publishes its name and its URLs.
const PUBLISHES: u64 = 1301;

/// The field of a request with which etcd 3.6 and later set the release of their cluster.
const SETS_RELEASE: u64 = 1300;

/// The entries of a log that can be read.
#[derive(Debug, Default)]
pub struct Entries {
    /// Whose log it is, and the highest index and term that any file shows.
    pub seen: WalEnd,
    files: Vec<PathBuf>,
    /// For each index, the place of its entry among the records.
    places: BTreeMap<u64, u64>,
    /// The index of the last snapshot that a leader has sent. Entries up to it may never have been committed.
    pub(super) received: u64,
    /// The last minor release that an entry has set in the way of 3.6.
    release: Option<u32>,
    /// The index of the last request of the v2 API, and of each snapshot that the log records.
    last_v2: u64,
    snapshots: Vec<u64>,
}

impl Entries {
    /// Reads each file up to its first damage.
    pub fn read(log: &Path) -> Self {
        let files = segments(log).unwrap_or_default();
        let (mut end, mut places, mut index, mut term) = (WalEnd::default(), BTreeMap::new(), 0, 1);
        let (mut is_restored, mut received) = (false, 0);
        let (mut release, mut last_v2, mut snapshots) = (None, 0, Vec::new());
        let _infallible = for_each_record(&files, 0, |place, record| {
            // only a restore makes a snapshot before the first election
            is_restored |= record.kind == SNAPSHOT && end.term == 1 && end.index > 0;
            if record.kind == SNAPSHOT {
                let snapshot = fields(record.data);
                let (index, term) = (number(&snapshot, 1).unwrap_or(0), number(&snapshot, 2).unwrap_or(0));
                received = if index > end.index || term > end.term { index } else { received };
                snapshots.push(index);
            }
            end.apply(record);
            (index, term) = (end.index.max(index), end.term.max(term));
            if record.kind == ENTRY {
                // an entry overwrites those from its index on
                while places.last_key_value().is_some_and(|(last, _)| *last >= end.index) {
                    places.pop_last();
                }
                places.insert(end.index, place);
                let entry = fields(record.data);
                let request =
                    if number(&entry, 1).unwrap_or(0) == 0 { fields(bytes(&entry, 4)) } else { Vec::new() };
                last_v2 = v2_path(&request).map_or(last_v2, |_| end.index);
                release = minor_release(bytes(&fields(bytes(&request, SETS_RELEASE)), 1)).or(release);
            }
            Ok(())
        });
        if is_restored {
            // its log begins at 1, but its store did not begin empty
            places.remove(&1);
        }
        Self { seen: WalEnd { term, index, ..end }, files, places, received, release, last_v2, snapshots }
    }

    /// Whether a start would replay a request of the v2 API. Each start of 3.5 writes one, and 3.7 cannot read them.
    pub fn replays_v2(&self) -> bool {
        self.last_v2
            > self.snapshots.iter().copied().filter(|index| *index <= self.seen.commit).max().unwrap_or(0)
    }

    /// The last entry that follows this index without a gap.
    pub fn reach(&self, from: u64) -> u64 {
        (from..u64::MAX).find(|index| !self.places.contains_key(&(index + 1))).unwrap_or(from)
    }

    /// The first and the last index of each part without a gap.
    pub fn runs(&self) -> Vec<(u64, u64)> {
        let firsts = self.places.keys().filter(|index| !self.places.contains_key(&index.wrapping_sub(1)));
        firsts.map(|first| (*first, self.reach(*first))).collect()
    }

    /// Visits the requests of clients with these indexes, in their order.
    pub(super) fn requests(&self, indexes: std::ops::RangeInclusive<u64>, mut visit: impl FnMut(&[u8])) {
        let has_some = |at: &usize| {
            self.files
                .get(at + 1)
                .and_then(|next| WalEnd::before(next))
                .is_none_or(|end| end.index >= *indexes.start())
        };
        let first =
            (0..self.files.len()).find(has_some).filter(|_| !indexes.is_empty()).unwrap_or(usize::MAX);
        let _infallible = for_each_record(&self.files, first, |place, record| {
            let entry = fields(record.data);
            let (kind, index) = (number(&entry, 1).unwrap_or(0), number(&entry, 3).unwrap_or(0));
            let is_current = indexes.contains(&index) && self.places.get(&index) == Some(&place);
            if is_current && kind == 0 && v2_path(&fields(bytes(&entry, 4))).is_none() {
                visit(bytes(&entry, 4));
            }
            Ok(())
        });
    }

    /// Writes the log and the snapshot for a store, or for none, into the directory `member`. `old` has the `.snap` files.
    pub fn write(&self, store: Option<&Remains<'_>>, old: &Path, member: &Path) -> io::Result<()> {
        let (applied, term) = store.map_or((0, 0), |it| (it.applied(), it.number("term")));
        let (own, term) = (self.seen.member, term.max(self.seen.term));
        let (mut file, mut sum) = create(&member.join("wal"), own, self.seen.cluster)?;
        let mut write = |kind, data: &[u8]| file.write_all(&frame(kind, data, &mut sum));
        let earlier = store.and_then(|_| SnapFile::all(old).next());
        if let Some(store) = store {
            let snap = File::create_new(member.join("snap").join(file_name(term, applied, "snap")))?;
            write(SNAPSHOT, &write_snapshot(store, (term, applied), own, earlier.as_ref(), &snap)?)?;
        }
        let mut last = applied;
        self.unapplied(store, earlier.as_ref(), |kind, data| {
            last += 1;
            write(ENTRY, &entry(kind, term, last, data))
        })?;
        write(STATE, &message(&[(1, Number(term)), (2, Number(own)), (3, Number(last))]))?;
        file.into_inner()?.sync_all()
    }

    /// Visits the type and the data of each entry that has to follow a snapshot of this store.
    pub(super) fn unapplied(
        &self,
        store: Option<&Remains<'_>>,
        earlier: Option<&SnapFile>,
        mut append: impl FnMut(u64, &[u8]) -> io::Result<()>,
    ) -> io::Result<()> {
        let (own, applied) = (self.seen.member, store.map_or(0, Remains::applied));
        let reach = self.reach(applied);
        let stored = store.and_then(|it| it.bucket("cluster").find(|(key, _)| *key == b"clusterVersion"));
        let has_v2 = stored.and_then(|(_, release)| minor_release(release)).or(self.release) < Some(6);
        for_each_record(&self.files, 0, |place, record| {
            let entry = fields(record.data);
            let (kind, index) = (number(&entry, 1).unwrap_or(0), number(&entry, 3).unwrap_or(0));
            let request = if kind == 0 { fields(bytes(&entry, 4)) } else { Vec::new() };
            // etcd panics if a member that it does not know publishes its name; each does so again when it starts. The
            // leader sets the release again, too, and 3.7 cannot read how 3.5 has done so
            let is_wanted = match v2_path(&request) {
                Some(path) => {
                    has_v2 && !path.starts_with(b"/0/") && earlier.is_none_or(|it| index > it.index)
                }
                None => index > applied && request.iter().all(|(tag, _)| *tag != PUBLISHES),
            };
            let is_current = index <= reach && self.places.get(&index) == Some(&place);
            if is_wanted && is_current { append(kind, bytes(&entry, 4)) } else { Ok(()) }
        })?;
        // the data may be older than this member; otherwise etcd ignores this
        append(
            1,
            &change(ADD_VOTER, own, &json!({"id": own, "peerURLs": ["http://localhost:1"]}).to_string()),
        )
    }
}

pub(super) fn entry(kind: u64, term: u64, index: u64, data: &[u8]) -> Vec<u8> {
    message(&[(1, Number(kind)), (2, Number(term)), (3, Number(index)), (4, Bytes(data))])
}

/// Writes the records with which each file of a log begins.
pub(super) fn begin(file: &mut impl Write, member: u64, cluster: u64, sum: &mut u32) -> io::Result<()> {
    file.write_all(&frame(CHECKSUM, &[], sum))?;
    file.write_all(&frame(METADATA, &message(&[(1, Number(member)), (2, Number(cluster))]), sum))
}

/// Begins a log without entries in an empty directory. Also returns its checksum so far.
fn create(directory: &Path, member: u64, cluster: u64) -> io::Result<(BufWriter<File>, u32)> {
    let (mut file, mut sum) = (BufWriter::new(File::create_new(directory.join(file_name(0, 0, "wal")))?), 0);
    begin(&mut file, member, cluster, &mut sum)?;
    file.write_all(&frame(SNAPSHOT, &message(&[(1, Number(0)), (2, Number(0))]), &mut sum))?;
    Ok((file, sum))
}

/// Writes the log of a member that has joined and has received nothing yet. With a log, etcd ignores all its settings
/// `initial-…`, and waits for the leader.
pub fn write_empty(directory: &Path, member: u64, cluster: u64) -> io::Result<()> {
    create(directory, member, cluster)?.0.into_inner()?.sync_all()
}

/// Writes the data of a cluster that has one member and no keys into the directory `member`, which it creates.
pub fn write_alone(member: &Path) -> io::Result<()> {
    ["wal", "snap"].into_iter().try_for_each(|name| std::fs::create_dir_all(member.join(name)))?;
    let seen = WalEnd { member: 1, cluster: 1, term: 1, ..WalEnd::default() };
    Entries { seen, ..Entries::default() }.write(None, member, member)
}

/// Visits the sound records at the beginning of each file from the `first` on, and numbers them.
fn for_each_record(
    files: &[PathBuf],
    first: usize,
    mut visit: impl FnMut(u64, &Record<'_>) -> io::Result<()>,
) -> io::Result<()> {
    for (nth, path) in files.iter().enumerate().skip(first) {
        let Ok(file) = File::open(path) else { continue };
        let mut place = (nth as u64) << 32;
        let (mut records, mut sum) = (Records::new(BufReader::new(file)), 0);
        while let Some(record) = records.next().filter(|it| it.follows(sum)) {
            (sum, place) = (record.sum, place + 1);
            visit(place, &record)?;
        }
    }
    Ok(())
}

pub(super) fn file_name(first: u64, second: u64, extension: &str) -> String {
    format!("{first:016x}-{second:016x}.{extension}")
}

/// The key of a request of the v2 API, which is in the log by itself or inside of another request. These keys are only
/// in the `.snap` files and in the log.
pub(super) fn v2_path<'a>(request: &[(u64, super::ProtobufField<'a>)]) -> Option<&'a [u8]> {
    let second = Some(bytes(request, 2)).filter(|it| !it.is_empty())?;
    let is_method = second.iter().all(u8::is_ascii_uppercase);
    Some(if is_method { bytes(request, 3) } else { bytes(&fields(second), 3) })
}

/// Writes a `.snap` file with the members of the store and the v2 keys of an earlier one. Returns its record for the log.
pub(super) fn write_snapshot(
    store: &Remains<'_>,
    (term, index): (u64, u64),
    own: u64,
    earlier: Option<&SnapFile>,
    mut file: &File,
) -> io::Result<Vec<u8>> {
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let (mut members, mut ids) = (serde_json::Map::new(), Vec::new());
    for (id, member) in store.bucket("members").map(|(id, member)| (text(id), text(member))) {
        let tag = if LoggedMember::parse(member.as_bytes()).learner { 2 } else { 1 };
        ids.push((tag, Number(u64::from_str_radix(&id, 16).map_err(io::Error::other)?)));
        let part = |name| json!({"Path": format!("/0/members/{id}/{name}"), "Value": member});
        let parts = json!({"attributes": part("attributes"), "raftAttributes": part("raftAttributes")});
        members.insert(id.clone(), json!({"Path": format!("/0/members/{id}"), "Children": parts}));
    }
    let mut cluster = json!({"members": {"Path": "/0/members", "Children": members}});
    // etcd turns a removed member away, which then exits
    let removed =
        store.bucket("members_removed").map(|(id, _)| text(id)).filter(|id| *id != format!("{own:x}"));
    let removed: serde_json::Map<_, _> =
        removed.map(|id| (id.clone(), json!({"Path": format!("/0/removed_members/{id}")}))).collect();
    cluster["removed_members"] = json!({"Path": "/0/removed_members", "Children": removed});
    if let Some((_, version)) = store.bucket("cluster").find(|(key, _)| *key == b"clusterVersion") {
        cluster["version"] = json!({"Path": "/0/version", "Value": text(version)});
    }
    let v2 = earlier
        .and_then(|it| serde_json::from_slice::<Json>(&it.v2).ok())
        .filter(|it| it["Root"]["Children"].is_object());
    let mut v2 = v2
        .unwrap_or_else(|| json!({"Root": {"Path": "/", "Children": {"1": {"Path": "/1", "Children": {}}}}}));
    v2["Root"]["Children"]["0"] = json!({"Path": "/0", "Children": cluster});
    let ids = message(&ids);
    let metadata = message(&[(1, Bytes(&ids)), (2, Number(index)), (3, Number(term))]);
    let snapshot = message(&[(1, Bytes(v2.to_string().as_bytes())), (2, Bytes(&metadata))]);
    file.write_all(&message(&[(1, Number(extend_checksum(0, &snapshot).into())), (2, Bytes(&snapshot))]))?;
    file.sync_all()?;
    Ok(message(&[(1, Number(index)), (2, Number(term)), (3, Bytes(&ids))]))
}
