//! Copies a store while etcd writes to it, without its help and without making it wait.
//!
//! In: the file of a running member. Out: a file with the state after one of its transactions.
//!
//! bbolt never changes a page of the present tree: it writes new pages, from the leaves up to the root. So the file is
//! copied twice, and then only the pages that are new since the first copy, which is quick enough to fit between two
//! transactions.
//!
//! **Invariant:** memory grows only with the pages that change during the copy.

use super::{
    BRANCH, ELEMENT, IS_BUCKET, MAX_DEPTH, PAGE_HEADER, Tree, damaged, metas, u16_at, u32_at, u64_at,
};
use std::collections::BTreeSet;
use std::fs::File;
use std::io::{Error, Result};
use std::os::unix::fs::FileExt as _;

/// The bytes that are read at once; no page is larger.
const BLOCK: usize = 1 << 20;
/// How often the last step is tried.
const TRIES: usize = 200;

/// The number of the store's last transaction; `None` if the file is no store. It never falls while etcd has the file.
pub fn transaction(store: &File) -> Option<u64> {
    metas(store).first().map(|meta| meta.transaction)
}

/// Copies the store into an empty file that can be read and written.
pub fn copy(from: &File, to: &File) -> Result<()> {
    let first = Tree::open(from)?.meta;
    let mut copy = Copy { to, page_size: first.page_size, changed: BTreeSet::new() };
    copy.all(from)?;
    if transaction(from) == Some(first.transaction) {
        return Ok(());
    }
    copy.changed.clear();
    copy.all(from)?;
    for _ in 0..TRIES {
        let tree = Tree::open(from)?;
        let mut header = vec![0; 2 * first.page_size as usize];
        from.read_exact_at(&mut header, 0)?;
        let free_list = Some(u64_at(&tree.meta.fields, 32)?).filter(|id| *id != u64::MAX);
        let copied =
            free_list.into_iter().chain([tree.meta.root]).try_for_each(|id| copy.tree(&tree, id, 0, true));
        if transaction(from) == Some(tree.meta.transaction) {
            copied?;
            to.set_len(to.metadata()?.len().max(tree.size))?;
            return to.write_all_at(&header, 0);
        }
    }
    Err(Error::other("the database changes too quickly to be copied"))
}

struct Copy<'a> {
    to: &'a File,
    page_size: u64,
    /// The pages that have been written again since the first copy. Pages below them may be newer than their copies.
    changed: BTreeSet<u64>,
}

impl Copy<'_> {
    /// Copies all pages that differ.
    fn all(&mut self, from: &File) -> Result<()> {
        let (mut new, mut old, mut offset) = (vec![0; BLOCK], vec![0; BLOCK], 0);
        let (length, copied) = (from.metadata()?.len(), self.to.metadata()?.len());
        while offset < length {
            let count = BLOCK.min((length - offset) as usize);
            from.read_exact_at(&mut new[..count], offset)?;
            let kept = self.to.read_at(&mut old[..count], offset)?;
            old[kept..].fill(0);
            if kept < count || new[..count] != old[..count] {
                self.to.write_all_at(&new[..count], offset)?;
                let pages =
                    new[..count].chunks(self.page_size as usize).zip(old.chunks(self.page_size as usize));
                let ids =
                    (offset / self.page_size..).zip(pages).filter(|(_, (new, old))| copied > 0 && new != old);
                self.changed.extend(ids.map(|(id, _)| id));
            }
            offset += count as u64;
        }
        Ok(())
    }

    /// Copies a page, and those below it that may be new. A page that is the `last` one on its level changes with each
    /// write, and may get its former number and content again while the pages below it do not.
    fn tree(&mut self, tree: &Tree<'_>, id: u64, depth: usize, is_last: bool) -> Result<()> {
        let pages_left = tree.pages_left.get().checked_sub(1).filter(|_| depth <= MAX_DEPTH);
        tree.pages_left.set(pages_left.ok_or_else(|| damaged("the page tree has a loop"))?);
        let (page, offset) = (tree.read(id)?, id * self.page_size);
        let mut old = vec![0; page.len()];
        if self.to.read_exact_at(&mut old, offset).is_err() || old != page {
            self.to.write_all_at(&page, offset)?;
            self.changed.insert(id);
        }
        let (flags, count) = (u16_at(&page, 8)?, usize::from(u16_at(&page, 10)?));
        if !(is_last || self.changed.contains(&id)) || flags & (BRANCH | super::LEAF) == 0 {
            return Ok(());
        }
        for index in 0..count {
            let at = PAGE_HEADER + index * ELEMENT;
            if flags & BRANCH != 0 {
                self.tree(tree, u64_at(&page, at + 8)?, depth + 1, is_last && index + 1 == count)?;
            } else if u32_at(&page, at)? & IS_BUCKET != 0 {
                let value = at + u32_at(&page, at + 4)? as usize + u32_at(&page, at + 8)? as usize;
                match u64_at(&page, value)? {
                    0 => {}
                    root => self.tree(tree, root, depth + 1, true)?,
                }
            }
        }
        Ok(())
    }
}
