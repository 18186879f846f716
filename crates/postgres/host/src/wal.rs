//! Finds the timeline and the end of a write-ahead log in its files.
//!
//! `pg_control` has only the last checkpoint, and a replica or a crashed primary has rows after that. PostgreSQL reuses
//! old files under new names, but each page has its own position in its header, so those of an earlier use show.
//! Only some pages are read, however long the log is.

use quorate_postgres::{Fork, Log};
use std::fs::File;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

/// The header of a page, and that of the first page in a file.
const HEADER: usize = 24;
const LONG_HEADER: usize = 40;
/// The header of a record: its length, its transaction, the position of the record before it, and more.
const RECORD_HEADER: usize = 24;
/// The flag of a page that begins with the rest of a record.
const CONTINUES: u16 = 1;

fn bytes<const N: usize>(page: &[u8], at: usize) -> Option<[u8; N]> {
    page.get(at..)?.first_chunk().copied()
}

fn number(page: &[u8], at: usize) -> Option<u32> {
    bytes(page, at).map(u32::from_ne_bytes)
}

fn position(page: &[u8], at: usize) -> Option<u64> {
    bytes(page, at).map(u64::from_ne_bytes)
}

/// The bytes of a record that has begun before this page, and ends on it or later.
fn rest(page: &[u8]) -> Option<usize> {
    let continues = u16::from_ne_bytes(bytes(page, 2)?) & CONTINUES != 0;
    Some(if continues { number(page, 16)? as usize } else { 0 })
}

/// A file of the log whose first page is in use.
struct Segment {
    file: File,
    /// The position of its first byte.
    start: u64,
    size: u64,
    page_size: usize,
    /// The timeline of its first page.
    timeline: u32,
    /// The [`rest`] of that page.
    rest: usize,
}

impl Segment {
    /// `high` and `low` are the last two parts of its name.
    fn open(path: &Path, high: u32, low: u32) -> Option<Self> {
        let (file, mut header) = (File::open(path).ok()?, [0; LONG_HEADER]);
        file.read_exact_at(&mut header, 0).ok()?;
        let (size, page_size) = (u64::from(number(&header, 32)?), number(&header, 36)? as usize);
        let start = (u64::from(high) << 32).checked_add(u64::from(low) * size)?;
        let is_used = position(&header, 8)? == start && (1024..=65_536).contains(&page_size);
        is_used.then_some(Self {
            file,
            start,
            size,
            page_size,
            timeline: number(&header, 4)?,
            rest: rest(&header)?,
        })
    }

    /// A page with its position, if it is in use.
    fn page(&self, index: u64) -> Option<(u64, Vec<u8>)> {
        let (offset, mut page) = (index * self.page_size as u64, vec![0; self.page_size]);
        self.file.read_exact_at(&mut page, offset).ok()?;
        (position(&page, 8)? == self.start + offset).then_some((self.start + offset, page))
    }

    /// The position after the last record that ends in this file.
    fn end(&self) -> Option<u64> {
        let (mut used, mut unused) = (0, self.size / self.page_size as u64);
        while unused > used + 1 {
            let middle = used.midpoint(unused);
            *if self.page(middle).is_some() { &mut used } else { &mut unused } = middle;
        }
        (0..=used).rev().find_map(|index| self.end_in(index))
    }

    fn end_in(&self, index: u64) -> Option<u64> {
        let (start, page) = self.page(index)?;
        let (header, rest) = (if index == 0 { LONG_HEADER } else { HEADER }, rest(&page)?);
        let mut at = (header + rest).next_multiple_of(8);
        let (mut end, mut previous) = ((rest > 0 && at <= page.len()).then_some(at), None);

        // The record before the first one of this page has begun in this file, unless it covers all pages up to here.
        let covers = self.rest + LONG_HEADER == index as usize * (self.page_size - HEADER) + header + rest;
        let earliest = if covers { 0 } else { self.start };

        // A replica writes only what it has received, so the rest of its page may have records of an earlier use.
        while let Some((length, before)) = number(&page, at).zip(position(&page, at + 8)) {
            let own = start + at as u64;
            let follows = previous.map_or((earliest..own).contains(&before), |previous| previous == before);
            at += (length as usize).next_multiple_of(8);
            if (length as usize) < RECORD_HEADER || at > page.len() || !follows {
                break;
            }
            (end, previous) = (Some(at), Some(own));
        }
        end.map(|end| start + end as u64)
    }
}

/// The promotions that have led to a timeline.
fn forks(folder: &Path, timeline: u32) -> Vec<Fork> {
    let fork = |line: &str| {
        let mut words = line.split_whitespace();
        let (timeline, (high, low)) = (words.next()?.parse().ok()?, words.next()?.split_once('/')?);
        let end = u64::from(u32::from_str_radix(high, 16).ok()?) << 32
            | u64::from(u32::from_str_radix(low, 16).ok()?);
        Some(Fork { timeline, end })
    };
    super::text(&folder.join(format!("{timeline:08X}.history"))).lines().filter_map(fork).collect()
}

/// The log in this folder; `None` if it has none, or lacks the history of its timeline.
pub(crate) fn read(folder: &Path) -> Option<Log> {
    let parts = |name: &str| {
        let part = |at: usize| u32::from_str_radix(name.get(at..at + 8)?, 16).ok();
        (name.len() == 24).then_some((part(0)?, part(8)?, part(16)?))
    };
    let entries = std::fs::read_dir(folder).ok()?.flatten();
    let mut files: Vec<_> =
        entries.filter_map(|entry| Some((parts(entry.file_name().to_str()?)?, entry.path()))).collect();
    files.sort();

    let log = files.iter().rev().find_map(|&((timeline, high, low), ref path)| {
        let (segment, forks) = (Segment::open(path, high, low)?, forks(folder, timeline));
        // A timeline begins with a copy of the file in which the one before has ended. Later files of that one get reused.
        let is_own = segment.timeline == timeline || forks.last().is_none_or(|fork| fork.end > segment.start);
        Some(Log { timeline, forks, end: segment.end().filter(|_| is_own)? })
    })?;
    (log.timeline == 1 || !log.forks.is_empty()).then_some(log)
}
