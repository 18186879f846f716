//! What can be read of a store that may be damaged.
//!
//! In: the file. Out: the newest state that is whole, or else the pages that are left, and a sound copy of either.
//!
//! **Invariant:** only revisions and leases may be missing. A store without its users would let everybody in.

use super::build::Builder;
use super::{
    BRANCH, BucketEntry, ELEMENT, LEAF, MAX_DEPTH, Meta, PAGE_HEADER, Tree, Visit, damaged, metas,
    page_sizes, u16_at, u32_at, u64_at,
};
use crate::wal::{fields, number};
use std::collections::BTreeMap;
use std::fs::File;
use std::io::Result;
use std::os::unix::fs::FileExt as _;

/// The bucket with the revisions of all keys.
const KEYS: &[u8] = b"key";
const LEASES: &[u8] = b"lease";
const COMPACTIONS: [&str; 2] = ["scheduledCompactRev", "finishedCompactRev"];

/// The keys from the first one on, and before the second one.
type Range = (Vec<u8>, Vec<u8>);
type Bucket = BTreeMap<Vec<u8>, Vec<u8>>;

fn everything() -> Range {
    (Vec::new(), vec![0xff])
}

/// Which state of the file was read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Source {
    /// The one with which etcd would start.
    Newest,
    /// The one before the last transaction.
    Previous,
    /// No state is whole. Keys may be missing, have older values, or be back after their deletion.
    Pages,
}

/// A state of a store.
pub struct Remains<'a> {
    /// Which one it is.
    pub source: Source,
    /// The highest revision.
    pub revision: u64,
    /// Whether revisions since the last compaction are missing. etcd starts all the same.
    pub skips: bool,
    tree: Tree<'a>,
    /// All buckets; that of the revisions is empty here.
    buckets: BTreeMap<Vec<u8>, Bucket>,
    /// The header of that bucket.
    keys: Vec<u8>,
    /// Its parts that cannot be read, in order.
    gaps: Vec<Range>,
    /// Revisions of the gaps on other pages, or from the log.
    found: BTreeMap<Vec<u8>, Found>,
}

enum Found {
    InFile { offset: u64, length: usize },
    Rebuilt(Vec<u8>),
}

/// Gets the key and the value of an entry.
type VisitRecord<'a> = &'a mut dyn FnMut(&[u8], &[u8]) -> Result<()>;

/// Reads all pages and records of the state with which etcd would start, in a store or a snapshot.
pub fn verify(file: &File) -> Result<Remains<'_>> {
    let newest = Remains::open(Tree::open(file)?, Source::Newest)?.checked()?;
    match newest.source {
        Source::Pages => Err(damaged("pages with keys or leases are missing or overwritten")),
        _ => Ok(newest),
    }
}

impl<'a> Remains<'a> {
    /// The best state of a file. Pages of different times can form a valid tree, so a state is whole only if it `fits`.
    pub fn of(file: &'a File, fits: impl Fn(&Self) -> bool) -> Option<Self> {
        let (metas, mut best) = (metas(file), None);
        for (meta, source) in metas.iter().zip([Source::Newest, Source::Previous]) {
            match Tree::at(file, meta.clone()).and_then(|tree| Self::open(tree, source)?.checked()) {
                Ok(whole) if whole.source == source && fits(&whole) => return Some(whole),
                Ok(mixed) if mixed.source == source => {
                    best = best.or(Some(Self {
                        source: Source::Pages,
                        gaps: vec![mixed.suspect_range()],
                        ..mixed
                    }));
                }
                partial => best = best.or(partial.ok()),
            }
        }
        let mut sizes = page_sizes().filter(|size| metas.first().is_none_or(|meta| meta.page_size == *size));
        let mut remains = best.or_else(|| sizes.find_map(|size| Self::without_meta(file, size)))?;
        remains.fill_gaps();
        Some(remains)
    }

    /// The revisions that may be missing from a valid tree with an outdated page.
    fn suspect_range(&self) -> Range {
        // The page of the root may have been any leaf before.
        let root = u64_at(&self.keys, 0).and_then(|id| self.tree.read(id));
        if root.and_then(|page| u16_at(&page, 8)).is_ok_and(|flags| flags == LEAF) {
            return everything();
        }

        // Free pages also have compacted revisions, among them keys that were deleted.
        (self.compacted().saturating_add(1).to_be_bytes().to_vec(), everything().1)
    }

    /// The last record of the highest revision; empty if a compaction has removed it.
    pub(crate) fn newest_record(&self) -> Vec<u8> {
        let mut record = Vec::new();
        let _read = self.revisions(self.revision, &mut |entry| {
            if big_endian(entry.key) == self.revision {
                entry.value.clone_into(&mut record);
            }
            Ok(())
        });
        record
    }

    /// Adds the revisions that were rebuilt for a state that is not whole. Its history may still have holes, so it is
    /// marked as compacted: clients must not watch or read it.
    pub fn complete(&mut self, rebuilt: Bucket) {
        if self.source != Source::Pages {
            return;
        }
        for (key, value) in rebuilt {
            self.revision = big_endian(&key).max(self.revision);
            self.found.insert(key, Found::Rebuilt(value));
        }

        let newest = [&self.revision.to_be_bytes()[..], b"_", &[0; 8]].concat();
        self.buckets
            .entry(b"meta".to_vec())
            .or_default()
            .extend(COMPACTIONS.map(|name| (name.into(), newest.clone())));
    }

    pub(crate) fn add_lease(&mut self, id: u64, record: Vec<u8>) {
        self.buckets.entry(LEASES.to_vec()).or_default().insert(id.to_be_bytes().to_vec(), record);
    }

    /// The first and the last revision of each range in which records may be missing, in order. `u64::MAX` is an open end.
    pub(crate) fn holes(&self) -> Vec<(u64, u64)> {
        if self.source != Source::Pages {
            return Vec::new();
        }
        let compacted = self.compacted();
        let mut holes = Vec::new();
        for (start, end) in &self.gaps {
            let is_open = !is_revision(end);
            let first = big_endian(start).max(2);
            if first <= compacted {
                holes.push((first, if is_open { compacted } else { big_endian(end).min(compacted) }));
            }
            if is_open {
                holes.push((self.revision, u64::MAX));
            }
        }

        // Since the compaction, each revision has records, numbered from 0. The one before a hole may have lost its last ones.
        let mut last = (compacted.max(1), 0u64);
        let _read = self.records(&mut |key, _| {
            let place = (big_endian(key), big_endian(&key[9..]));
            if place.0 > compacted {
                if place != (last.0.saturating_add(1), 0) && place != (last.0, last.1.saturating_add(1)) {
                    holes.push((last.0, if place.1 == 0 { place.0 - 1 } else { place.0 }));
                }
                last = place;
            }
            Ok(())
        });
        // So may one that continues on a damaged page.
        let continued =
            self.gaps.iter().filter(|(start, _)| is_revision(start) && big_endian(&start[9..]) > 0);
        holes.extend(continued.map(|(start, _)| (big_endian(start), big_endian(start))));

        holes.sort_unstable();
        holes.dedup_by(|next, joined| {
            let touches = next.0 <= joined.1.saturating_add(1);
            if touches {
                joined.1 = joined.1.max(next.1);
            }
            touches
        });
        holes
    }

    /// The newest state whose root is left on any page.
    fn without_meta(file: &'a File, page_size: u64) -> Option<Self> {
        let at = |root| {
            let tree = Tree::at(
                file,
                Meta { fields: [0; 56], offset: 0, page_size, root, pages: 0, transaction: 0 },
            );
            Self::open(tree.ok()?, Source::Pages).ok()
        };
        let newest = (2..file.metadata().ok()?.len() / page_size).filter_map(at).max_by_key(Self::applied)?;
        Some(Self { gaps: vec![everything()], ..newest.checked().ok()? })
    }

    /// Reads all but the revisions.
    fn open(tree: Tree<'a>, mut source: Source) -> Result<Self> {
        let (mut buckets, mut keys) = (BTreeMap::new(), Vec::new());
        tree.page(tree.meta.root, 0, &mut |bucket| {
            let mut entries = Bucket::new();
            let mut add = |entry: &BucketEntry<'_>| {
                let is_in_order =
                    entries.last_key_value().is_none_or(|(last, _)| last.as_slice() < entry.key);
                if !is_in_order || !is_record(bucket.key, entry) {
                    return Err(damaged(&format!(
                        "the bucket `{}` has an invalid entry",
                        bucket.key.escape_ascii()
                    )));
                }
                entries.insert(entry.key.to_vec(), entry.value.to_vec());
                Ok(())
            };
            if !bucket.is_bucket || bucket.key.contains(&0) {
                return Err(damaged("its root is overwritten"));
            } else if bucket.key == KEYS {
                keys = bucket.value.to_vec();
            } else if let Err(error) = tree.entries(bucket.value, bucket.offset, &mut add) {
                source = (bucket.key == LEASES).then_some(Source::Pages).ok_or(error)?;
                entries.extend(leases_on_sound_pages(&tree, u64_at(bucket.value, 0)?));
            }
            buckets.insert(bucket.key.to_vec(), entries);
            Ok(())
        })?;
        match ["auth", "meta", "members", "lease", "key"]
            .iter()
            .find(|name| !buckets.contains_key(name.as_bytes()))
        {
            Some(name) => Err(damaged(&format!("the bucket `{name}` is missing"))),
            None => Ok(Self {
                source,
                revision: 1,
                skips: false,
                tree,
                buckets,
                keys,
                gaps: Vec::new(),
                found: BTreeMap::new(),
            }),
        }
    }

    /// Reads the revisions, and records what is missing.
    fn checked(mut self) -> Result<Self> {
        let mut revision = self.compacted().max(1);
        let mut skips = false;
        self.gaps = self.revisions(0, &mut |entry| {
            skips |= big_endian(entry.key) > revision.saturating_add(1);
            revision = revision.max(big_endian(entry.key));
            Ok(())
        })?;
        if !self.gaps.is_empty() {
            self.source = Source::Pages;
        }
        Ok(Self { revision, skips, ..self })
    }

    /// Searches all pages, also free ones, for the revisions of the gaps.
    fn fill_gaps(&mut self) {
        let Self { tree, gaps, found, revision, .. } = self;
        let pages = (2..tree.size / tree.meta.page_size).filter_map(|id| Some((id, tree.read(id).ok()?)));
        for (id, page) in pages.filter(|(_, page)| u16_at(page, 8).is_ok_and(|flags| flags == LEAF)) {
            let _read = tree.elements(&page, id * tree.meta.page_size, 0, &mut |entry| {
                let gap = gaps.get(gaps.partition_point(|(_, end)| end.as_slice() <= entry.key));
                if gap.is_some_and(|(start, _)| start.as_slice() <= entry.key) && is_record(KEYS, entry) {
                    found.insert(
                        entry.key.to_vec(),
                        Found::InFile { offset: entry.offset, length: entry.value.len() },
                    );
                    *revision = big_endian(entry.key).max(*revision);
                }
                Ok(())
            });
        }
    }

    /// Visits the revisions on sound pages, and returns the ranges of the other pages. Pages that end before the
    /// revision `from` are not read.
    pub(crate) fn revisions(&self, from: u64, visit: Visit<'_>) -> Result<Vec<Range>> {
        let (header, mut gaps) = (&self.keys, Vec::new());
        self.tree.pages_left.set(self.tree.size / self.tree.meta.page_size);
        let root = match u64_at(header, 0)? {
            0 => header.get(super::BUCKET_HEADER..).map(<[u8]>::to_vec),
            id => self.tree.read(id).ok(),
        };
        self.walk(&root.unwrap_or_default(), everything(), from, 0, &mut gaps, visit)?;
        Ok(gaps)
    }

    fn walk(
        &self,
        page: &[u8],
        range: Range,
        from: u64,
        depth: usize,
        gaps: &mut Vec<Range>,
        visit: Visit<'_>,
    ) -> Result<()> {
        let left = self.tree.pages_left.replace(self.tree.pages_left.get().saturating_sub(1));
        let flags = u16_at(page, 8).ok().filter(|_| depth < MAX_DEPTH && left > 0);
        if flags == Some(LEAF) && self.is_sound_leaf(page, &range) {
            return self.tree.elements(page, 0, 0, visit);
        }
        match (flags == Some(BRANCH)).then(|| children(page, &range)).flatten() {
            Some(children) => children.into_iter().try_for_each(|(id, range)| {
                if range.1[..] < from.to_be_bytes()[..] {
                    return Ok(());
                }
                self.walk(&self.tree.read(id).unwrap_or_default(), range, from, depth + 1, gaps, visit)
            })?,
            None => gaps.push(range),
        }
        Ok(())
    }

    fn is_sound_leaf(&self, page: &[u8], (start, end): &Range) -> bool {
        let mut last = Vec::new();
        let mut check = |entry: &BucketEntry<'_>| {
            let is_in_place =
                last.as_slice() < entry.key && (start.as_slice()..end.as_slice()).contains(&entry.key);
            entry.key.clone_into(&mut last);
            if is_in_place && is_record(KEYS, entry) { Ok(()) } else { Err(damaged("invalid revision")) }
        };
        self.tree.elements(page, 0, 0, &mut check).is_ok()
    }

    /// The entries of a bucket other than that of the revisions.
    pub fn bucket(&self, name: &str) -> impl Iterator<Item = (&Vec<u8>, &Vec<u8>)> {
        self.buckets.get(name.as_bytes()).into_iter().flatten()
    }

    /// One of these entries.
    pub fn get(&self, bucket: &str, key: &[u8]) -> Option<&[u8]> {
        self.buckets.get(bucket.as_bytes())?.get(key).map(Vec::as_slice)
    }

    /// A number in the bucket `meta`; 0 if it is not there.
    pub fn number(&self, name: &str) -> u64 {
        self.get("meta", name.as_bytes()).map_or(0, big_endian)
    }

    /// The revision with which its history begins.
    pub fn compacted(&self) -> u64 {
        COMPACTIONS.iter().map(|name| self.number(name)).fold(0, u64::max)
    }

    /// Whether etcd may refuse a valid write: authentication is on, or an alarm is raised.
    pub(crate) fn may_refuse(&self) -> bool {
        self.bucket("alarm").next().is_some()
            || self.bucket("auth").any(|(key, value)| crate::auth::enables(key, value))
    }

    /// The index of the last entry of the log that is in this state.
    pub fn applied(&self) -> u64 {
        self.number("consistent_index")
    }

    /// Writes this state to an empty file.
    pub fn copy(&self, to: &File) -> Result<()> {
        let mut builder = Builder::new(to);
        for (name, entries) in &self.buckets {
            entries.iter().try_for_each(|(key, value)| builder.add(key, value))?;
            if name == KEYS {
                self.records(&mut |key, value| builder.add(key, value))?;
            }
            builder.end_bucket(name)?;
        }
        builder.finish()
    }

    /// Visits all revisions in their order: those on sound pages, and those that were found elsewhere.
    pub(crate) fn records(&self, visit: VisitRecord<'_>) -> Result<()> {
        let mut found = self.found.iter().peekable();
        let mut visit_found = |visit: VisitRecord<'_>, before: &[u8]| -> Result<()> {
            while let Some((key, place)) = found.next_if(|(key, _)| key.as_slice() < before) {
                match place {
                    Found::Rebuilt(value) => visit(key, value)?,
                    Found::InFile { offset, length } => {
                        let mut value = vec![0; *length];
                        self.tree.file.read_exact_at(&mut value, *offset)?;
                        visit(key, &value)?;
                    }
                }
            }
            found.next_if(|(key, _)| *key == before);
            Ok(())
        };

        self.revisions(0, &mut |entry| {
            visit_found(visit, entry.key).and_then(|()| visit(entry.key, entry.value))
        })?;
        visit_found(visit, &everything().1)
    }
}

fn leases_on_sound_pages(tree: &Tree<'_>, root: u64) -> Bucket {
    let mut leases = Bucket::new();
    let mut left = vec![root];
    let mut seen = std::collections::HashSet::from([root]);
    while let Some(id) = left.pop() {
        let page = tree.read(id).unwrap_or_default();
        match (u16_at(&page, 8), u16_at(&page, 10)) {
            (Ok(BRANCH), Ok(count)) => {
                let children = (0..usize::from(count))
                    .filter_map(|nth| u64_at(&page, PAGE_HEADER + nth * ELEMENT + 8).ok());
                left.extend(children.filter(|child| seen.insert(*child)));
            }
            (Ok(LEAF), _) => {
                let _read = tree.elements(&page, 0, 0, &mut |entry| {
                    if is_record(LEASES, entry) {
                        leases.insert(entry.key.to_vec(), entry.value.to_vec());
                    }
                    Ok(())
                });
            }
            _ => {}
        }
    }
    leases
}

/// The children of a branch, each with its part of the range; `None` if the branch is damaged.
fn children(page: &[u8], (start, end): &Range) -> Option<Vec<(u64, Range)>> {
    let child = |nth: usize| {
        let at = PAGE_HEADER + nth * ELEMENT;
        let (position, length) = (at + u32_at(page, at).ok()? as usize, u32_at(page, at + 4).ok()? as usize);
        let key = if nth == 0 {
            start
        } else {
            page.get(position..position + length).filter(|key| is_revision(key))?
        };
        Some((u64_at(page, at + 8).ok()?, key.to_vec()))
    };
    let all: Vec<_> = (0..usize::from(u16_at(page, 10).ok()?)).map(child).collect::<Option<_>>()?;
    let ends = all.iter().skip(1).map(|(_, key)| key).chain([end]);
    let ranges = all
        .iter()
        .zip(ends)
        .map(|((id, start), end)| (start < end).then(|| (*id, (start.clone(), end.clone()))));
    ranges.collect::<Option<Vec<_>>>().filter(|all| !all.is_empty())
}

fn is_revision(key: &[u8]) -> bool {
    matches!(key.len(), 17 | 18) && key[8] == b'_'
}

/// Whether etcd can decode an entry of a bucket. Zeros inside of a user's value cannot be noticed.
fn is_record(bucket: &[u8], entry: &BucketEntry<'_>) -> bool {
    let message =
        || Some(fields(entry.value)).filter(|all| !all.is_empty() && all.iter().all(|(tag, _)| *tag > 0));
    match bucket {
        // `etcdutl snapshot restore --bump-revision` writes this
        KEYS if entry.value.is_empty() => is_revision(entry.key),
        // the mark of a deletion has only the key
        KEYS => {
            is_revision(entry.key)
                && message().is_some_and(|it| entry.key.len() == 18 || number(&it, 3).is_some())
        }
        LEASES => entry.key.len() == 8 && message().is_some(),
        b"authUsers" | b"authRoles" => message().is_some(),
        b"members" | b"cluster" => !entry.key.contains(&0) && !entry.value.contains(&0),
        b"meta" | b"auth" => !entry.key.is_empty() && !entry.key.contains(&0),
        _ => true,
    }
}

/// The number in the first eight bytes.
pub(crate) fn big_endian(bytes: &[u8]) -> u64 {
    bytes.first_chunk().map_or(0, |first| u64::from_be_bytes(*first))
}
