//! One line for the tasks of a tag: what they have changed, and on which hosts.

use super::{Line, host_list};
use indexmap::IndexSet;
use std::collections::HashSet;

/// A line names so many hosts, and so many tasks.
const MAX_HOSTS: usize = 3;
const MAX_TASKS: usize = 2;

#[derive(Default)]
pub(super) struct Tags {
    pub(super) open: Option<OpenTag>,
    /// A tag whose tasks are spread over the playbook is not repeated only to say that nothing has changed.
    printed: HashSet<String>,
}

/// The tag whose tasks are running.
#[derive(Default)]
pub(super) struct OpenTag {
    name: String,
    pub(super) has_run: bool,
    pub(super) has_failed: bool,
    /// The tasks that have changed something, and their hosts.
    pub(super) tasks: IndexSet<String>,
    pub(super) hosts: IndexSet<String>,
    pub(super) diffs: Vec<Line>,
}

impl Tags {
    /// A task without a tag of its own continues the present one.
    pub(super) fn begin_task(&mut self, tag: Option<&str>, out: &mut Vec<Line>) {
        let Some(name) = tag else { return };
        if self.open.as_ref().is_none_or(|open| open.name != name) {
            self.close(out);
            self.open = Some(OpenTag { name: name.to_owned(), ..OpenTag::default() });
        }
    }

    pub(super) fn close(&mut self, out: &mut Vec<Line>) {
        let Some(tag) = self.open.take().filter(|tag| tag.has_run) else { return };
        let is_first = self.printed.insert(tag.name.clone());

        if is_first || tag.has_failed || !tag.tasks.is_empty() {
            out.push(Line::Tag { changes: tag.changes(), name: tag.name, has_failed: tag.has_failed });
        }
        out.extend(tag.diffs);
    }
}

impl OpenTag {
    fn changes(&self) -> Option<String> {
        if self.tasks.is_empty() {
            return None;
        }
        let mut hosts: Vec<&str> =
            self.hosts.iter().map(|host| if host == "localhost" { "the controller" } else { host }).collect();
        hosts.sort_unstable();

        let mut tasks: Vec<String> = self.tasks.iter().take(MAX_TASKS).cloned().collect();
        if self.tasks.len() > MAX_TASKS {
            tasks.push(format!("{} more", self.tasks.len() - MAX_TASKS));
        }
        Some(format!("{}: {}", host_list(hosts, MAX_HOSTS), tasks.join("; ")))
    }
}
