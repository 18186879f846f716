//! Finds the lines that two texts have in common, like Python's `difflib`: first the longest matching block, then the
//! blocks before and after it. `--diff` thus shows the same hunks as Ansible. Other algorithms may find shorter
//! differences, but these would not be the same.
//!
//! Source: "SequenceMatcher objects" in Python's documentation.

use std::collections::HashMap;
use std::ops::Range;

/// If the new text has at least this number of lines, no matching block starts from a line that makes up more than 1 %
/// of it, such as the empty line. `difflib` does the same (`autojunk`).
const AUTOJUNK_LINES: usize = 200;

/// A range of lines in the old text, and the range in the new text that replaces it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Hunk {
    /// Whether the lines are the same in both ranges.
    pub same: bool,
    /// Range in the old text, counted from 0.
    pub old: Range<usize>,
    /// Range in the new text, counted from 0.
    pub new: Range<usize>,
}

/// Groups the changes into hunks, each with up to `context` unchanged lines around it.
pub(super) fn hunks(old: &[&str], new: &[&str], context: usize) -> Vec<Vec<Hunk>> {
    let mut changes = changes(old, new);
    if let Some(first) = changes.first_mut().filter(|change| change.same) {
        first.old.start = first.old.start.max(first.old.end.saturating_sub(context));
        first.new.start = first.new.start.max(first.new.end.saturating_sub(context));
    }
    if let Some(last) = changes.last_mut().filter(|change| change.same) {
        last.old.end = last.old.end.min(last.old.start + context);
        last.new.end = last.new.end.min(last.new.start + context);
    }
    let mut hunks = vec![Vec::new()];
    for mut change in changes {
        if change.same && change.old.len() > 2 * context {
            let before = Hunk {
                same: true,
                old: change.old.start..change.old.start + context,
                new: change.new.start..change.new.start + context,
            };
            hunks.last_mut().expect("never empty").push(before);
            hunks.push(Vec::new());
            change.old.start = change.old.end - context;
            change.new.start = change.new.end - context;
        }
        hunks.last_mut().expect("never empty").push(change);
    }
    hunks.retain(|hunk| hunk.iter().any(|change| !change.same));
    hunks
}

fn changes(old: &[&str], new: &[&str]) -> Vec<Hunk> {
    let (mut changes, mut at_old, mut at_new) = (Vec::new(), 0, 0);
    for (from_old, from_new, length) in matching_blocks(old, new) {
        if at_old < from_old || at_new < from_new {
            changes.push(Hunk { same: false, old: at_old..from_old, new: at_new..from_new });
        }
        (at_old, at_new) = (from_old + length, from_new + length);
        if length > 0 {
            changes.push(Hunk { same: true, old: from_old..at_old, new: from_new..at_new });
        }
    }
    changes
}

/// The matching blocks in order: their first line in each text, and their length. The last one marks the end and has
/// length 0.
fn matching_blocks(old: &[&str], new: &[&str]) -> Vec<(usize, usize, usize)> {
    let mut places: HashMap<&str, Vec<usize>> = HashMap::new();
    for (index, line) in new.iter().enumerate() {
        places.entry(line).or_default().push(index);
    }
    if new.len() >= AUTOJUNK_LINES {
        places.retain(|_, found| found.len() <= new.len() / 100 + 1);
    }
    let mut found = Vec::new();
    let mut open = vec![(0..old.len(), 0..new.len())];
    while let Some((old_range, new_range)) = open.pop() {
        let (from_old, from_new, length) = longest_match(old, new, &places, &old_range, &new_range);
        if length > 0 {
            found.push((from_old, from_new, length));
            open.push((old_range.start..from_old, new_range.start..from_new));
            open.push((from_old + length..old_range.end, from_new + length..new_range.end));
        }
    }
    found.sort_unstable();
    let mut joined: Vec<(usize, usize, usize)> = Vec::new();
    for (from_old, from_new, length) in found {
        match joined.last_mut() {
            Some(last) if (last.0 + last.2, last.1 + last.2) == (from_old, from_new) => last.2 += length,
            _ => joined.push((from_old, from_new, length)),
        }
    }
    joined.push((old.len(), new.len(), 0));
    joined
}

/// The longest matching block in these ranges. If several have the same length, the first one.
fn longest_match(
    old: &[&str],
    new: &[&str],
    places: &HashMap<&str, Vec<usize>>,
    old_range: &Range<usize>,
    new_range: &Range<usize>,
) -> (usize, usize, usize) {
    let mut best = (old_range.start, new_range.start, 0);
    // length of the matching block that ends at a line of the new text
    let mut ending: HashMap<usize, usize> = HashMap::new();
    for index in old_range.clone() {
        let mut next = HashMap::new();
        let same = places.get(old[index]).map_or(&[][..], Vec::as_slice);
        for &at in same.iter().filter(|at| new_range.contains(at)) {
            let length = at.checked_sub(1).and_then(|before| ending.get(&before)).unwrap_or(&0) + 1;
            next.insert(at, length);
            if length > best.2 {
                best = (index + 1 - length, at + 1 - length, length);
            }
        }
        ending = next;
    }
    // frequent lines can extend the block
    while best.0 > old_range.start && best.1 > new_range.start && old[best.0 - 1] == new[best.1 - 1] {
        best = (best.0 - 1, best.1 - 1, best.2 + 1);
    }
    while best.0 + best.2 < old_range.end
        && best.1 + best.2 < new_range.end
        && old[best.0 + best.2] == new[best.1 + best.2]
    {
        best.2 += 1;
    }
    best
}
