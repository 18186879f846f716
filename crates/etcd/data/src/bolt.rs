//! etcd's database file, `member/snap/db`, in bbolt's format: each bucket is a tree of pages.
//!
//! In: the file of a stopped member. Out: the entries of a bucket, with their positions in the file; or
//! the file with other values in a small bucket.
//!
//! **Invariant:** a damaged file gives an error, never a panic or an endless loop.
//!
//! Not here: the content of etcd's buckets.

mod build;
pub mod live;
pub mod remains;

use std::cell::Cell;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{Error, ErrorKind, Result};
use std::os::unix::fs::FileExt as _;

const MAGIC: u32 = 0xED0C_DAED;
const PAGE_HEADER: usize = 16;
const ELEMENT: usize = 16;
const BUCKET_HEADER: usize = 16;
const BRANCH: u16 = 0x01;
const LEAF: u16 = 0x02;
const IS_BUCKET: u32 = 0x01;

/// An entry of a bucket.
pub struct BucketEntry<'a> {
    /// Its key.
    pub key: &'a [u8],
    /// Value.
    pub value: &'a [u8],
    /// Offset of the value in the file.
    pub offset: u64,
    is_bucket: bool,
}

/// Maximum depth of a tree. Real trees have three or four levels.
const MAX_DEPTH: usize = 32;

type Visit<'a> = &'a mut dyn FnMut(&BucketEntry<'_>) -> Result<()>;

/// Calls `visit` for each entry of a top-level bucket, in the order of the keys.
pub fn for_each_entry(
    file: &File,
    bucket: &str,
    mut visit: impl FnMut(&BucketEntry<'_>) -> Result<()>,
) -> Result<()> {
    let tree = Tree::open(file)?;
    let (header, offset) = tree.bucket(bucket)?;
    tree.entries(&header, offset, &mut visit)
}

/// The bytes that count for etcd's quota. The file itself grows in steps of up to 16 MiB.
pub fn size(file: &File) -> Result<u64> {
    let length = file.metadata()?.len();
    Ok(metas(file).first().map_or(length, |meta| meta.pages.saturating_mul(meta.page_size).min(length)))
}

/// The last key of a top-level bucket; `None` if it is empty. Reads only the pages on the way to it.
pub fn last_key(file: &File, bucket: &str) -> Result<Option<Vec<u8>>> {
    let tree = Tree::open(file)?;
    let (header, offset) = tree.bucket(bucket)?;
    let mut last = None;
    Tree { last_only: true, ..tree }.entries(&header, offset, &mut |entry| {
        last = Some(entry.key.to_vec());
        Ok(())
    })?;
    Ok(last)
}

/// Sets keys of a top-level bucket that fits into one page. No process may have the file open.
///
/// An inline bucket cannot grow in its place, so it moves to a new page at the end. The file is valid after each write.
pub fn put(file: &File, bucket: &str, changes: &[(&[u8], &[u8])]) -> Result<()> {
    let tree = Tree::open(file)?;
    let (header, offset) = tree.bucket(bucket)?;
    let too_large = || Error::other(format!("the bucket `{bucket}` does not fit into one page"));
    let mut entries = BTreeMap::new();
    let pages_before = tree.pages_left.get();
    tree.entries(&header, offset, &mut |entry| {
        entries.insert(entry.key.to_vec(), entry.value.to_vec());
        if entry.is_bucket { Err(too_large()) } else { Ok(()) }
    })?;
    entries.extend(changes.iter().map(|(key, value)| (key.to_vec(), value.to_vec())));
    let (root, meta) = (u64_at(&header, 0)?, &tree.meta);
    let id = if root == 0 { meta.pages } else { root };
    let mut page = leaf(id, &entries.into_iter().collect::<Vec<_>>(), 0);
    if page.len() as u64 > meta.page_size || pages_before - tree.pages_left.get() > 1 {
        return Err(too_large());
    }
    if id > tree.size / meta.page_size {
        return Err(damaged("it is shorter than its header says"));
    }
    page.resize(meta.page_size as usize, 0);
    let write = |bytes: &[u8], at: u64| file.write_all_at(bytes, at).and_then(|()| file.sync_all());
    write(&page, id * meta.page_size)?;
    if root == 0 {
        let mut fields = meta.fields;
        fields[40..48].copy_from_slice(&(id + 1).to_le_bytes());
        write(&[&fields[..], &fnv(&fields).to_le_bytes()].concat(), meta.offset)?;
        write(&id.to_le_bytes(), offset)?;
    }
    Ok(())
}

/// Writes a store without keys and members to an empty file.
pub(crate) fn write_empty(file: &File) -> Result<()> {
    let mut builder = build::Builder::new(file);
    ["auth", "key", "lease", "members", "meta"]
        .iter()
        .try_for_each(|name| builder.end_bucket(name.as_bytes()))?;
    builder.finish()
}

fn page(id: u64, flags: u16, count: usize, body: &[u8]) -> Vec<u8> {
    [&id.to_le_bytes()[..], &flags.to_le_bytes(), &(count as u16).to_le_bytes(), &[0; 4], body].concat()
}

/// A leaf page, without padding. The entries have to be sorted.
fn leaf(id: u64, entries: &[(Vec<u8>, Vec<u8>)], flags: u32) -> Vec<u8> {
    let (mut elements, mut data) = (Vec::new(), Vec::new());
    for (index, (key, value)) in entries.iter().enumerate() {
        let position = (entries.len() - index) * ELEMENT + data.len();
        for word in [flags, position as u32, key.len() as u32, value.len() as u32] {
            elements.extend(word.to_le_bytes());
        }
        data.extend_from_slice(key);
        data.extend_from_slice(value);
    }
    elements.extend(data);
    page(id, LEAF, entries.len(), &elements)
}

/// A meta page, which describes one state of the file.
#[derive(Clone)]
struct Meta {
    /// The bytes that its checksum covers, and their offset in the file.
    fields: [u8; 56],
    offset: u64,
    page_size: u64,
    root: u64,
    /// The number of pages in use, free ones included.
    pages: u64,
    transaction: u64,
}

/// The sizes that pages can have, the usual ones first. It is that of the kernel under which the file was created.
fn page_sizes() -> impl Iterator<Item = u64> {
    (12..=20).chain(9..12).map(|bits| 1 << bits)
}

/// The valid states, the newest first. The file has a meta page for each of the last two.
fn metas(file: &File) -> Vec<Meta> {
    let read = |page: u64| -> Option<Meta> {
        let (mut bytes, offset) = ([0; 64], page + PAGE_HEADER as u64);
        file.read_exact_at(&mut bytes, offset).ok()?;
        let number = |at| u64_at(&bytes, at).ok();
        (u32_at(&bytes, 0).ok()? == MAGIC && number(56)? == fnv(&bytes[..56])).then_some(Meta {
            fields: bytes_at(&bytes, 0).ok()?,
            offset,
            page_size: u64::from(u32_at(&bytes, 8).ok()?),
            root: number(16)?,
            pages: number(40)?,
            transaction: number(48)?,
        })
    };
    let first = read(0);
    let second = match &first {
        Some(first) => read(first.page_size),
        None => page_sizes().find_map(|size| read(size).filter(|meta| meta.page_size == size)),
    };
    let mut all: Vec<Meta> = second.into_iter().chain(first).collect();
    all.retain(|meta| page_sizes().any(|size| size == meta.page_size));
    all.sort_by_key(|meta| std::cmp::Reverse(meta.transaction));
    all
}

struct Tree<'a> {
    file: &'a File,
    size: u64,
    meta: Meta,
    /// How many pages may still be read. A tree contains each page once, so it has a loop if this number is used up.
    pages_left: Cell<u64>,
    /// Only the last element of each page is visited.
    last_only: bool,
}

impl<'a> Tree<'a> {
    fn open(file: &'a File) -> Result<Self> {
        let newest = metas(file).into_iter().next();
        Self::at(file, newest.ok_or_else(|| damaged("it has no valid header, or is not an etcd database"))?)
    }

    fn at(file: &'a File, meta: Meta) -> Result<Self> {
        let size = file.metadata()?.len();
        Ok(Tree { file, size, pages_left: Cell::new(size / meta.page_size), meta, last_only: false })
    }

    /// The header of a top-level bucket, and its offset in the file.
    fn bucket(&self, name: &str) -> Result<(Vec<u8>, u64)> {
        let mut found = None;
        self.page(self.meta.root, 0, &mut |entry| {
            if entry.is_bucket && entry.key == name.as_bytes() {
                found = Some((entry.value.to_vec(), entry.offset));
            }
            Ok(())
        })?;
        found.ok_or_else(|| damaged("a required bucket is missing"))
    }

    fn entries(&self, header: &[u8], offset: u64, visit: Visit<'_>) -> Result<()> {
        match u64_at(header, 0)? {
            // A small bucket is stored inline, after its header.
            0 => self.elements(
                header.get(BUCKET_HEADER..).unwrap_or_default(),
                offset + BUCKET_HEADER as u64,
                0,
                visit,
            ),
            root => self.page(root, 0, visit),
        }
    }

    fn page(&self, id: u64, depth: usize, visit: Visit<'_>) -> Result<()> {
        self.pages_left
            .set(self.pages_left.get().checked_sub(1).ok_or_else(|| damaged("the page tree has a loop"))?);
        self.elements(&self.read(id)?, id * self.meta.page_size, depth, visit)
    }

    /// A page, with the pages into which it overflows.
    fn read(&self, id: u64) -> Result<Vec<u8>> {
        let offset = id.checked_mul(self.meta.page_size).filter(|offset| *offset < self.size);
        let offset = offset.ok_or_else(|| damaged("a page is beyond the end of the file"))?;
        let mut header = [0; PAGE_HEADER];
        self.file.read_exact_at(&mut header, offset)?;
        // a page of zeros would look like one without entries
        if u64_at(&header, 0)? != id || id == 0 {
            return Err(damaged(&format!("page {id} is overwritten")));
        }
        let length = (u64::from(u32_at(&header, 12)?) + 1) * self.meta.page_size;
        if length > self.size - offset {
            return Err(damaged("a page extends beyond the end of the file"));
        }
        let mut bytes = vec![0; usize::try_from(length).map_err(|_| damaged("a page is too long"))?];
        self.file.read_exact_at(&mut bytes, offset)?;
        Ok(bytes)
    }

    /// Visits the entries of a page that begins at `offset` of the file.
    fn elements(&self, page: &[u8], offset: u64, depth: usize, visit: Visit<'_>) -> Result<()> {
        if depth > MAX_DEPTH {
            return Err(damaged("the page tree is too deep"));
        }
        let (flags, count) = (u16_at(page, 8)?, u16_at(page, 10)?);
        let first = if self.last_only { count.saturating_sub(1) } else { 0 };
        for index in usize::from(first)..usize::from(count) {
            let at = PAGE_HEADER + index * ELEMENT;
            if flags & BRANCH != 0 {
                self.page(u64_at(page, at + 8)?, depth + 1, visit)?;
            } else if flags & LEAF != 0 {
                let word = |nth: usize| u32_at(page, at + 4 * nth).map(|word| word as usize);
                let (key, middle) = (at + word(1)?, at + word(1)? + word(2)?);
                let part = |from: usize, to: usize| {
                    page.get(from..to).ok_or_else(|| damaged("an entry extends beyond its page"))
                };
                visit(&BucketEntry {
                    key: part(key, middle)?,
                    value: part(middle, middle + word(3)?)?,
                    offset: offset + middle as u64,
                    is_bucket: u32_at(page, at)? & IS_BUCKET != 0,
                })?;
            } else {
                return Err(damaged("a page has an unexpected type"));
            }
        }
        Ok(())
    }
}

/// The number of the last transaction in a store.
pub(crate) fn transaction(store: &std::path::Path) -> Option<u64> {
    metas(&File::open(store).ok()?).first().map(|meta| meta.transaction)
}

fn damaged(why: &str) -> Error {
    Error::new(ErrorKind::InvalidData, format!("the database is damaged: {why}"))
}

fn bytes_at<const N: usize>(bytes: &[u8], at: usize) -> Result<[u8; N]> {
    let part = at.checked_add(N).and_then(|end| bytes.get(at..end));
    part.and_then(|part| part.try_into().ok()).ok_or_else(|| damaged("a page is too short"))
}

fn u16_at(bytes: &[u8], at: usize) -> Result<u16> {
    bytes_at(bytes, at).map(u16::from_le_bytes)
}

fn u32_at(bytes: &[u8], at: usize) -> Result<u32> {
    bytes_at(bytes, at).map(u32::from_le_bytes)
}

fn u64_at(bytes: &[u8], at: usize) -> Result<u64> {
    bytes_at(bytes, at).map(u64::from_le_bytes)
}

/// FNV-1a, the checksum of bbolt's meta pages.
fn fnv(bytes: &[u8]) -> u64 {
    bytes
        .iter()
        .fold(0xCBF2_9CE4_8422_2325, |hash, byte| (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01B3))
}

#[cfg(test)]
pub mod fixture {
    use super::*;

    const PAGE: usize = 4096;

    fn meta(id: u64, transaction: u64, root: u64, pages: usize) -> Vec<u8> {
        let mut meta = Vec::new();
        for word in [MAGIC, 2, PAGE as u32, 0] {
            meta.extend(word.to_le_bytes());
        }
        for word in [root, 0, 2, pages as u64, transaction] {
            meta.extend(word.to_le_bytes());
        }
        meta.extend(fnv(&meta).to_le_bytes());
        page(id, 4, 0, &meta)
    }

    /// A database with this bucket and an empty bucket `meta`. If `pages` is 0, the bucket is stored inline; otherwise its entries are in that many
    /// leaf pages below a branch page.
    pub fn database(bucket: &str, values: &[Vec<u8>], pages: usize) -> Vec<u8> {
        let revision = |main: u64| [&main.to_be_bytes()[..], b"_", &[0; 8]].concat();
        let entries: Vec<_> =
            (1u64..).zip(values).map(|(key, value)| (revision(key), value.clone())).collect();
        let (mut header, mut rest) = ([0; BUCKET_HEADER].to_vec(), Vec::new());
        if pages == 0 {
            header.extend(leaf(0, &entries, 0));
        } else {
            header[0] = 4;
            let (mut elements, parts) = (Vec::new(), entries.chunks(entries.len().div_ceil(pages)));
            for (id, part) in (5u64..).zip(parts) {
                elements.extend([0; 8]);
                elements.extend(id.to_le_bytes());
                rest.push(leaf(id, part, 0));
            }
            rest.insert(0, page(4, BRANCH, rest.len(), &elements));
        }
        // The older meta page refers to an empty root page.
        let mut all = vec![meta(0, 7, 3, 4 + rest.len()), meta(1, 6, 2, 3), page(2, LEAF, 0, &[])];
        let empty = [&[0; BUCKET_HEADER][..], &leaf(0, &[], 0)].concat();
        all.push(leaf(3, &[(bucket.as_bytes().to_vec(), header), (b"meta".to_vec(), empty)], IS_BUCKET));
        all.extend(rest);
        for page in &mut all {
            page.resize(PAGE, 0);
        }
        all.concat()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write as _;

    #[test]
    fn a_page_of_zeros_is_damage() {
        let mut bytes = fixture::database("key", &vec![vec![1; 20]; 50], 3);
        let check = |bytes: &[u8]| {
            let mut file = tempfile::tempfile().unwrap();
            file.write_all(bytes).unwrap();
            for_each_entry(&file, "key", |_| Ok(())).map_err(|error| error.to_string())
        };
        assert_eq!(check(&bytes), Ok(()));
        bytes[6 * 4096..7 * 4096].fill(0);
        assert_eq!(check(&bytes), Err("the database is damaged: page 6 is overwritten".to_owned()));
    }

    #[test]
    fn second_header_is_found_with_any_size_of_pages() {
        for size in [4096, 16_384, 65_536u32] {
            let mut header = fixture::database("key", &[], 0)[4096..][..PAGE_HEADER + 56].to_vec();
            header[PAGE_HEADER + 8..][..4].copy_from_slice(&size.to_le_bytes());
            header.extend(fnv(&header[PAGE_HEADER..]).to_le_bytes());
            let file = tempfile::tempfile().unwrap();
            file.write_all_at(&header, size.into()).unwrap();
            assert_eq!(metas(&file).iter().map(|it| it.page_size).collect::<Vec<_>>(), [u64::from(size)]);
        }
    }

    /// Reading a damaged file returns entries or an error: it does not panic and ends quickly.
    #[test]
    fn damaged_files_are_refused() {
        let values: Vec<Vec<u8>> = (0..50).map(|nth| vec![nth; 20]).collect();
        let whole = fixture::database("key", &values, 3);
        let read = |bytes: &[u8]| {
            let mut file = tempfile::tempfile().unwrap();
            file.write_all(bytes).unwrap();
            let mut count = 0;
            for_each_entry(&file, "key", |_| {
                count += 1;
                Ok(())
            })
            .map(|()| count)
        };
        assert_eq!(read(&whole).unwrap(), 50);
        assert!(read(&whole[..5 * 4096]).is_err(), "cut off");
        assert!(read(b"no database").is_err());
        for at in (0..whole.len()).step_by(7) {
            for value in [0, 3, 4, 0xFF] {
                let mut damaged = whole.clone();
                damaged[at] = value;
                read(&damaged).ok();
            }
        }
    }
}
