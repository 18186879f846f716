//! Finds the tasks that `--tags` and `--skip-tags` exclude from a run.
//!
//! In: playbooks, and the filter of tags. Out: the places of tasks that no play will run.

use quorate_playbook::playbook::TaskEntry;
use quorate_playbook::program::TagFilter;
use quorate_run::Playbook;
use quorate_value::{Span, Str};
use std::borrow::Cow;
use std::collections::HashSet;

/// The places of tasks that no play will run. A tag that contains a template may be any tag, so its task is not one.
pub(super) fn left_out(books: &[Playbook], filter: &TagFilter) -> HashSet<Span> {
    let mut walk = Walk { filter, selected: HashSet::new(), excluded: HashSet::new() };
    if filter.selects_everything() {
        return walk.excluded;
    }
    for play in books.iter().flat_map(|book| &book.plays) {
        let tags = with_own(&[], &play.keywords.tags);
        for entries in [&play.pre_tasks, &play.roles, &play.tasks, &play.post_tasks] {
            walk.entries(entries, &tags);
        }
    }
    let Walk { selected, mut excluded, .. } = walk;
    excluded.retain(|place| !selected.contains(place));
    excluded
}

struct Walk<'a> {
    filter: &'a TagFilter,
    selected: HashSet<Span>,
    excluded: HashSet<Span>,
}

impl Walk<'_> {
    fn entries(&mut self, entries: &[TaskEntry], outer: &[String]) {
        for entry in entries {
            match entry {
                TaskEntry::Task(task) => {
                    let own = &task.keywords.tags;
                    let tags =
                        if own.is_empty() { Cow::Borrowed(outer) } else { with_own(outer, own).into() };
                    let may_run = tags.iter().any(|tag| tag.contains("{{")) || self.filter.selects(&tags);
                    if may_run { &mut self.selected } else { &mut self.excluded }.insert(task.span);
                }
                TaskEntry::Block(block) => {
                    let tags = with_own(outer, &block.keywords.tags);
                    for part in [&block.body, &block.rescue, &block.always] {
                        self.entries(part, &tags);
                    }
                }
                TaskEntry::Role(role) => self.entries(&role.tasks, &with_own(outer, &role.keywords.tags)),
            }
        }
    }
}

fn with_own(outer: &[String], own: &[Str]) -> Vec<String> {
    outer.iter().cloned().chain(own.iter().map(|tag| tag.as_str().to_owned())).collect()
}
