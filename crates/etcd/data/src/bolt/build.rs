//! Writes a new database from sorted entries. It keeps one page and the first key of each other page in memory.

use super::{BRANCH, ELEMENT, IS_BUCKET, MAGIC, PAGE_HEADER, fnv, leaf, page};
use std::fs::File;
use std::io::Result;
use std::os::unix::fs::FileExt as _;

const PAGE_SIZE: usize = 4096;
const META: u16 = 0x04;
/// Children of a branch; so many revisions fit into a page.
const FANOUT: usize = 100;

pub(super) struct Builder<'a> {
    file: &'a File,
    next: u64,
    /// The entries of the next leaf, and their bytes.
    entries: Vec<(Vec<u8>, Vec<u8>)>,
    size: usize,
    /// The leaves of the present bucket, each with its first key.
    leaves: Vec<(Vec<u8>, u64)>,
    buckets: Vec<(Vec<u8>, Vec<u8>)>,
}

impl<'a> Builder<'a> {
    pub(super) fn new(file: &'a File) -> Self {
        Self { file, next: 2, entries: Vec::new(), size: 0, leaves: Vec::new(), buckets: Vec::new() }
    }

    /// Adds an entry to the present bucket.
    pub(super) fn add(&mut self, key: &[u8], value: &[u8]) -> Result<()> {
        let size = ELEMENT + key.len() + value.len();
        // as in bbolt, a leaf has two entries, however large they are
        if self.entries.len() > 1 && PAGE_HEADER + self.size + size > self.size.next_multiple_of(PAGE_SIZE) {
            self.end_leaf()?;
        }
        self.entries.push((key.to_vec(), value.to_vec()));
        self.size += size;
        Ok(())
    }

    /// Gives the entries since the last bucket a name.
    pub(super) fn end_bucket(&mut self, name: &[u8]) -> Result<()> {
        self.end_leaf()?;
        let mut level = std::mem::take(&mut self.leaves);
        while level.len() > 1 {
            // bbolt needs two children in every branch
            let count = level.len().div_ceil(FANOUT);
            let part = |nth: usize| &level[nth * level.len() / count..(nth + 1) * level.len() / count];
            let parent = |children: &[(Vec<u8>, u64)]| {
                Ok((children[0].0.clone(), self.write(branch(self.next, children))?))
            };
            level = (0..count).map(part).map(parent).collect::<Result<_>>()?;
        }
        self.buckets.push((name.to_vec(), [level[0].1.to_le_bytes(), [0; 8]].concat()));
        Ok(())
    }

    pub(super) fn finish(mut self) -> Result<()> {
        let root = self.write(leaf(self.next, &self.buckets, IS_BUCKET))?;
        for id in 0..2 {
            let head = [MAGIC, 2, PAGE_SIZE as u32, 0].map(u32::to_le_bytes).concat();
            // without a list of free pages, bbolt finds them itself
            let fields = [head, [root, 0, u64::MAX, self.next, id].map(u64::to_le_bytes).concat()].concat();
            let body = [&fields[..], &fnv(&fields).to_le_bytes()].concat();
            self.file.write_all_at(&page(id, META, 0, &body), id * PAGE_SIZE as u64)?;
        }
        self.file.sync_all()
    }

    fn end_leaf(&mut self) -> Result<()> {
        let entries = std::mem::take(&mut self.entries);
        let id = self.write(leaf(self.next, &entries, 0))?;
        self.leaves.push((entries.into_iter().next().unwrap_or_default().0, id));
        self.size = 0;
        Ok(())
    }

    /// Writes the next page, and returns its number.
    fn write(&mut self, mut page: Vec<u8>) -> Result<u64> {
        let (id, count) = (self.next, page.len().div_ceil(PAGE_SIZE));
        page.resize(count * PAGE_SIZE, 0);
        page[12..16].copy_from_slice(&(count as u32 - 1).to_le_bytes());
        self.file.write_all_at(&page, id * PAGE_SIZE as u64)?;
        self.next += count as u64;
        Ok(id)
    }
}

fn branch(id: u64, children: &[(Vec<u8>, u64)]) -> Vec<u8> {
    let (mut elements, mut keys) = (Vec::new(), Vec::new());
    for (index, (key, child)) in children.iter().enumerate() {
        let position = (children.len() - index) * ELEMENT + keys.len();
        elements.extend([position as u32, key.len() as u32].map(u32::to_le_bytes).concat());
        elements.extend(child.to_le_bytes());
        keys.extend_from_slice(key);
    }
    page(id, BRANCH, children.len(), &[elements, keys].concat())
}
