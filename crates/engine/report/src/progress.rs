//! The output of an operation such as `quorate sync`: what it does, in a few lines.
//!
//! In: events. Out: [`Line`]s: each step of the planner as it begins, each task that has changed something outside of
//! such a step, and each message and warning once. Passed checks and skipped tasks get no line. Failures are kept until
//! the end, since a `rescue` may handle them. For a playbook such as `etcd.yml`, the tasks of a tag share one line.
//!
//! **Invariant:** no rule depends on the name of a task or a role.
//!
//! Not here: printing, and waits (`live/short.rs`).

mod failures;
mod tags;

use super::{Event, Recap, ReportedResult, Status, diff};
use crate::program::{Step, StepId};
use crate::subject::{self, Subject};
use failures::Failures;
use indexmap::{IndexMap, IndexSet};
use quorate_value::{Value, str_of};
use std::collections::HashSet;

pub use tags::TagChanges;

/// A line names at most so many hosts; otherwise it has their number.
const MAX_NAMED: usize = 2;

/// A part of the output. Its text may have several lines.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Line {
    /// A step of the planner with its number, from 1.
    Step(usize, String),
    /// A task that has changed something, with its hosts.
    Change(String),
    /// The tasks of a tag.
    Tag {
        /// The tag.
        name: String,
        /// The hosts that they have changed, and how.
        changes: Option<Box<TagChanges>>,
        /// One of them has failed.
        has_failed: bool,
    },
    /// A difference of `--diff`.
    Diff(String),
    /// A message of a role.
    Message(String),
    /// A warning.
    Warning(String),
    /// A refusal or a failure.
    Error(String),
}

/// The task whose results are being reported.
struct OpenTask {
    id: StepId,
    title: String,
    is_service: bool,
    changed: IndexSet<String>,
    subjects: IndexSet<Subject>,
    diffs: IndexSet<String>,
    /// By their text without the host's name: the first text, and the other hosts.
    messages: IndexMap<String, (String, Vec<String>)>,
    /// The steps that this task has returned: one for each cluster.
    steps: HashSet<String>,
}

/// Chooses the lines for the events of a run.
#[derive(Default)]
pub struct Progress {
    open: Option<OpenTask>,
    steps: usize,
    /// Whether a step of the planner is running. Its line stands for all its tasks.
    in_step: bool,
    /// The lines of changes since a service was last changed. They are not repeated.
    changes: HashSet<String>,
    /// Messages that were printed, or that get a line in another way.
    known: HashSet<String>,
    /// What the final check has found since the last change, for each cluster.
    states: IndexSet<String>,
    has_changed: bool,
    failures: Failures,
    /// `None` if tags get no lines.
    tags: Option<tags::Tags>,
}

impl Progress {
    /// With a line for each tag, in place of one for each task.
    pub fn by_tags() -> Self {
        Self { tags: Some(tags::Tags::default()), failures: Failures::with_one_refusal(), ..Self::default() }
    }

    /// Returns the lines for an event that is sanitized.
    pub fn event(&mut self, event: &Event) -> Vec<Line> {
        let mut out = Vec::new();
        match event {
            Event::PlayStarted { .. } => {
                self.close_tag(&mut out);
                self.in_step = false;
            }
            Event::TaskStarted { step, title, .. } if self.title(step.id).is_none() => {
                self.close_task(&mut out);
                self.open = Some(OpenTask::new(step, title));
                if let Some(tags) = &mut self.tags
                    && !self.in_step
                {
                    tags.begin_task(step.closest_tag(), &mut out);
                }
            }
            Event::Item { step, outcome, .. } | Event::Result { step, outcome, looped: false } => {
                self.result(step, outcome, &mut out);
            }
            // a loop has no items if its host is lost, or its list cannot be evaluated
            Event::Result { step, outcome, .. } if !self.failures.has(step.id, &outcome.host) => {
                self.failure(step, outcome, &mut out);
            }
            Event::Warning(text) | Event::Deprecation(text) => out.extend(self.warning(text)),
            Event::Refused { text } if self.known.insert(text.clone()) => {
                self.failures.printed.push(text.clone());
                out.push(error_line(text));
            }
            Event::Progress(text) => out.push(Line::Message(text.clone())),
            Event::Finished(_) => self.close_tag(&mut out),
            _ => {}
        }
        out
    }

    /// The last lines of a run: those of `messages` that have not been printed, and the failures that have lasted.
    pub fn end(&mut self, messages: &[String], recap: &Recap) -> Vec<Line> {
        let mut out = Vec::new();
        self.close_tag(&mut out);
        out.extend(messages.iter().filter_map(|text| self.message(&super::display::escape_controls(text))));
        out.extend(self.failures.take(recap).iter().map(|text| error_line(text)));
        out
    }

    /// Whether a task has changed something.
    pub fn has_changed(&self) -> bool {
        self.has_changed
    }

    /// The state of each cluster, if the run has checked it after its last change.
    pub fn states(&self) -> Vec<String> {
        self.states.iter().cloned().collect()
    }

    /// The rendered name of a task, if its results are being reported.
    pub(crate) fn title(&self, id: StepId) -> Option<&str> {
        self.open.as_ref().filter(|open| open.id == id).map(|open| open.title.as_str())
    }

    fn result(&mut self, step: &Step, outcome: &ReportedResult, out: &mut Vec<Line>) {
        for warning in outcome.result.get("warnings").and_then(Value::as_list).unwrap_or_default() {
            out.extend(self.warning(&str_of(warning)));
        }
        if let Some(tag) = self.open_tag() {
            tag.has_run |= outcome.status != Status::Skipped && module(step) != "set_fact";
            tag.has_failed |=
                matches!(outcome.status, Status::Failed | Status::Unreachable) && !outcome.ignored;
        }

        match (outcome.status, module(step)) {
            (Status::Failed | Status::Unreachable, _) => self.failure(step, outcome, out),
            (Status::Skipped, _) | (_, "add_host" | "group_by") => {}
            (_, "etcd_plan") => self.planner_result(outcome, out),
            (_, "debug" | "assert") => self.add_messages(outcome),
            (Status::Changed, _) => self.change(step, outcome),
            (Status::Ok, _) => {}
        }
    }

    fn add_messages(&mut self, outcome: &ReportedResult) {
        let Some(open) = &mut self.open else { return };
        for text in texts(outcome.result.get("msg")) {
            if text != "All assertions passed" && self.known.insert(text.clone()) {
                let same = open.messages.entry(super::live::without_host(&text, &outcome.host));
                same.and_modify(|(_, others)| others.push(outcome.host.to_string()))
                    .or_insert((text, Vec::new()));
            }
        }
    }

    fn failure(&mut self, step: &Step, outcome: &ReportedResult, out: &mut Vec<Line>) {
        match (outcome.status, outcome.ignored) {
            (Status::Unreachable, true) => {
                out.extend(self.warning(&format!("{} is unreachable over ssh", outcome.host)));
            }
            (Status::Failed | Status::Unreachable, false) => {
                let title = self.title(step.id).map_or_else(|| step.title(), str::to_owned);
                self.failures.add(step, &title, outcome);
            }
            _ => {}
        }
    }

    /// Handles the next step of an operation, or the final check.
    fn planner_result(&mut self, outcome: &ReportedResult, out: &mut Vec<Line>) {
        self.has_changed |= outcome.status == Status::Changed;
        for state in texts(outcome.result.get("state")) {
            self.known.insert(state.clone());
            self.states.insert(state);
        }
        let Some(title) = outcome.result.get("title").map(str_of) else { return };
        if !matches!(title.as_str(), "" | "none") {
            // the first result has notes, and then the steps that follow: each of these gets its line when it begins
            let report = texts(outcome.result.get("report"));
            let (notes, planned) = report.split_at(report.iter().take_while(|line| **line != title).count());
            out.extend(notes.iter().filter_map(|note| self.message(note)));
            self.known.extend(planned.iter().filter(|line| !is_warning(line)).cloned());
            if self.open.as_mut().is_some_and(|open| open.steps.insert(title.clone())) {
                self.steps += 1;
                out.push(Line::Step(self.steps, title));
            }
            self.states.clear();
        }
        self.in_step = self.open.as_ref().is_some_and(|open| !open.steps.is_empty());
    }

    fn change(&mut self, step: &Step, outcome: &ReportedResult) {
        self.has_changed = true;
        self.states.clear();
        let Some(open) = &mut self.open else { return };
        if !self.in_step {
            open.changed.extend(subject::hosts(outcome));
            open.subjects.extend(Subject::all(step, outcome));
        }
        if outcome.result.get("_ansible_diff").is_some_and(Value::is_truthy) {
            open.diffs.extend(outcome.result.get("diff").map(diff::render).filter(|text| !text.is_empty()));
        }
    }

    fn message(&mut self, text: &str) -> Option<Line> {
        let text = text.trim_end();
        (!text.is_empty() && self.known.insert(text.to_owned())).then(|| message_line(text.to_owned()))
    }

    fn warning(&mut self, text: &str) -> Option<Line> {
        self.message(&format!("WARNING: {text}"))
    }

    fn open_tag(&mut self) -> Option<&mut tags::OpenTag> {
        self.tags.as_mut()?.open.as_mut()
    }

    fn close_tag(&mut self, out: &mut Vec<Line>) {
        self.close_task(out);
        if let Some(tags) = &mut self.tags {
            tags.close(out);
        }
    }

    fn close_task(&mut self, out: &mut Vec<Line>) {
        let Some(open) = self.open.take() else { return };
        let mut diffs: Vec<Line> =
            open.diffs.iter().map(|text| Line::Diff(text.trim_end().to_owned())).collect();

        if let Some(tag) = self.open_tag()
            && !open.changed.is_empty()
        {
            tag.changes.add(open.title, open.changed, open.subjects);
            tag.diffs.append(&mut diffs);
        } else if !open.changed.is_empty() {
            if open.is_service {
                self.changes.clear();
            }
            let text = open.change_line();
            if self.changes.insert(text.clone()) {
                out.push(Line::Change(text));
            }
        }
        for (text, others) in open.messages.into_values() {
            let others = host_list(others.iter().map(String::as_str).collect(), MAX_NAMED);
            out.push(message_line(if others.is_empty() {
                text
            } else {
                format!("{text} (the same for {others})")
            }));
        }
        out.extend(diffs);
    }
}

impl OpenTask {
    fn new(step: &Step, title: &str) -> Self {
        OpenTask {
            id: step.id,
            title: without_role(step, title).to_owned(),
            is_service: matches!(module(step), "etcd_service" | "service" | "systemd" | "systemd_service"),
            changed: IndexSet::new(),
            subjects: IndexSet::new(),
            diffs: IndexSet::new(),
            messages: IndexMap::new(),
            steps: HashSet::new(),
        }
    }

    fn change_line(&self) -> String {
        let hosts: Vec<&str> = self.changed.iter().map(String::as_str).collect();
        match hosts[..] {
            ["localhost"] => format!("{} (controller)", self.title),
            [host] if names(&self.title, host) => self.title.clone(),
            _ => format!("{} ({})", self.title, host_list(hosts, MAX_NAMED)),
        }
    }
}

/// The name of a task's module without its collection.
pub(crate) fn module(step: &Step) -> &str {
    step.module().rsplit('.').next().unwrap_or_default()
}

/// The title of a task without the name of its role.
pub(crate) fn without_role<'a>(step: &Step, title: &'a str) -> &'a str {
    let role = step.context.role.as_ref();
    role.and_then(|role| title.strip_prefix(role.role.name.as_str())?.strip_prefix(" : "))
        .unwrap_or(title)
        .trim()
}

/// The command that leads on gets a line of its own.
fn error_line(text: &str) -> Line {
    Line::Error(text.replace(". Next: ", ".\n  Next: ").replace(". Next, ", ".\n  Next, "))
}

fn message_line(text: String) -> Line {
    if is_warning(&text) { Line::Warning(text) } else { Line::Message(text) }
}

fn is_warning(text: &str) -> bool {
    text.contains("WARNING")
}

/// A text, or the items of a list, unless they are empty.
fn texts(value: Option<&Value>) -> Vec<String> {
    let all = match value {
        Some(Value::List(items)) => items.iter().map(str_of).collect(),
        other => Vec::from_iter(other.map(str_of)),
    };
    all.iter().map(|text| text.trim_end().to_owned()).filter(|text| !text.is_empty()).collect()
}

/// Whether a text has the name of a host as a word.
fn names(text: &str, host: &str) -> bool {
    super::live::without_host(text, host) != text
}

/// The sorted names of at most `max` hosts, or else their number.
pub(crate) fn host_list(mut hosts: Vec<&str>, max: usize) -> String {
    if hosts.len() > max {
        return format!("{} hosts", hosts.len());
    }
    hosts.sort_unstable();
    hosts.join(", ")
}

#[cfg(test)]
mod tests;
