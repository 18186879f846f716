//! etcd's database file, `member/snap/db`, in bbolt's format: each bucket is a tree of pages.
//!
//! In: the file of a stopped member. Out: the entries of a bucket, with their positions in the file.
//!
//! **Invariant:** a damaged file gives an error, never a panic or an endless loop.
//!
//! Not here: the content of etcd's buckets.

use std::cell::Cell;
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
    let size = file.metadata()?.len();
    let (page_size, root) = newest_meta(file)?;
    let tree = Tree { file, size, page_size, pages_left: Cell::new(size / page_size) };
    let mut found = None;
    tree.page(root, 0, &mut |entry| {
        if entry.is_bucket && entry.key == bucket.as_bytes() {
            found = Some((entry.value.to_vec(), entry.offset));
        }
        Ok(())
    })?;
    let (value, offset) = found.ok_or_else(|| damaged("a required bucket is missing"))?;
    match u64_at(&value, 0)? {
        // A small bucket is stored inline, in the value itself.
        0 => tree.elements(
            value.get(BUCKET_HEADER..).unwrap_or_default(),
            offset + BUCKET_HEADER as u64,
            0,
            &mut visit,
        ),
        root => tree.page(root, 0, &mut visit),
    }
}

/// Returns the page size and the root page of the newest valid state. The file has a meta page for each of the last two
/// states.
fn newest_meta(file: &File) -> Result<(u64, u64)> {
    let read = |offset: u64| -> Option<(u64, u64, u64)> {
        let mut bytes = [0; 80];
        file.read_exact_at(&mut bytes, offset).ok()?;
        let meta = &bytes[PAGE_HEADER..];
        let right = u32_at(meta, 0).ok()? == MAGIC && u64_at(meta, 56).ok()? == fnv(&meta[..56]);
        right.then(|| {
            Some((u64_at(meta, 48).ok()?, u64::from(u32_at(meta, 8).ok()?), u64_at(meta, 16).ok()?))
        })?
    };
    let first = read(0);
    let second = read(first.map_or(4096, |(_, page_size, _)| page_size));
    let (_, page_size, root) =
        first.max(second).ok_or_else(|| damaged("it has no valid header, or is not an etcd database"))?;
    if page_size.is_power_of_two() && (512..=1 << 20).contains(&page_size) {
        Ok((page_size, root))
    } else {
        Err(damaged("invalid page size"))
    }
}

struct Tree<'a> {
    file: &'a File,
    size: u64,
    page_size: u64,
    /// How many pages may still be read. A tree contains each page once, so it has a loop if this number is used up.
    pages_left: Cell<u64>,
}

impl Tree<'_> {
    fn page(&self, id: u64, depth: usize, visit: Visit<'_>) -> Result<()> {
        self.pages_left
            .set(self.pages_left.get().checked_sub(1).ok_or_else(|| damaged("the page tree has a loop"))?);
        let offset = id.checked_mul(self.page_size).filter(|offset| *offset < self.size);
        let offset = offset.ok_or_else(|| damaged("a page is beyond the end of the file"))?;
        let mut header = [0; PAGE_HEADER];
        self.file.read_exact_at(&mut header, offset)?;
        let length = (u64::from(u32_at(&header, 12)?) + 1) * self.page_size;
        if length > self.size - offset {
            return Err(damaged("a page extends beyond the end of the file"));
        }
        let mut bytes = vec![0; usize::try_from(length).map_err(|_| damaged("a page is too long"))?];
        self.file.read_exact_at(&mut bytes, offset)?;
        self.elements(&bytes, offset, depth, visit)
    }

    /// Visits the entries of a page that begins at `offset` of the file.
    fn elements(&self, page: &[u8], offset: u64, depth: usize, visit: Visit<'_>) -> Result<()> {
        if depth > MAX_DEPTH {
            return Err(damaged("the page tree is too deep"));
        }
        let (flags, count) = (u16_at(page, 8)?, u16_at(page, 10)?);
        for index in 0..usize::from(count) {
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

    fn page(id: u64, flags: u16, count: usize, body: &[u8]) -> Vec<u8> {
        let mut page = id.to_le_bytes().to_vec();
        page.extend(flags.to_le_bytes());
        page.extend((count as u16).to_le_bytes());
        page.extend([0; 4]);
        page.extend(body);
        page
    }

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

    fn meta(id: u64, transaction: u64, root: u64) -> Vec<u8> {
        let mut meta = Vec::new();
        for word in [MAGIC, 2, PAGE as u32, 0] {
            meta.extend(word.to_le_bytes());
        }
        for word in [root, 0, 2, 9, transaction] {
            meta.extend(word.to_le_bytes());
        }
        meta.extend(fnv(&meta).to_le_bytes());
        page(id, 4, 0, &meta)
    }

    /// A database with one bucket. If `pages` is 0, the bucket is stored inline; otherwise its entries are in that many
    /// leaf pages below a branch page.
    pub fn database(bucket: &str, values: &[Vec<u8>], pages: usize) -> Vec<u8> {
        let entries: Vec<_> =
            (1u64..).zip(values).map(|(key, value)| (key.to_be_bytes().to_vec(), value.clone())).collect();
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
        let mut all = vec![meta(0, 7, 3), meta(1, 6, 2), page(2, LEAF, 0, &[])];
        all.push(leaf(3, &[(bucket.as_bytes().to_vec(), header)], IS_BUCKET));
        all.extend(rest);
        all.iter_mut().for_each(|page| page.resize(PAGE, 0));
        all.concat()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write as _;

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
