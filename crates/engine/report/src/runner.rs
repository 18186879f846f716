//! The events of ansible-runner, on which AWX is built.
//!
//! In: the events of a run, and the reader that prints them. Out: its output, with each event as JSON before its lines.
//! ansible-runner reads standard output, takes the JSON out of it, and stores the event with these lines.
//!
//! **Invariant:** secrets are masked before the JSON is encoded, since no later masking would find them. The data of
//! `set_stats` is the exception: the next job gets it as variables, and would use the mask as a password.

use super::{Counts, Event, EventSink, Recap, ReportedResult, Status, display};
use crate::program::{Step, StepId};
use base64::Engine as _;
use jiff::Timestamp;
use quorate_value::{Dict, Value, dict, source_of, str_of, to_json};
use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasher as _, RandomState};
use std::sync::Arc;

/// The stdout callback that ansible-runner sets.
pub const CALLBACK: &str = "awx_display";

/// Adds ansible-runner's events to the output of another reader.
pub struct RunnerEvents {
    printer: Box<dyn EventSink>,
    options: Options,
    /// What events say about the current playbook, play and task.
    playbook: Dict,
    play: Dict,
    task: Dict,
    /// The same for all tasks of the play: with the strategy `free`, results may belong to an earlier one.
    tasks: HashMap<StepId, Dict>,
    began: HashMap<(StepId, Arc<str>), Timestamp>,
    /// The hosts whose current include has been reported as a result.
    including: HashSet<Arc<str>>,
    /// Notifications, which are reported when handlers begin.
    notified: Vec<(Arc<str>, String)>,
    /// The hosts whose last task has failed. They run no handlers, unless a `rescue` follows.
    failed: HashSet<Arc<str>>,
    /// Whether only the tasks that change something or fail are reported.
    is_terse: bool,
    /// The starts of the current play and task, until they have such a result.
    withheld_play: Option<RunnerEvent>,
    withheld_task: Option<RunnerEvent>,
}

/// What ansible-runner and AWX set in the environment.
struct Options {
    /// The IDs of the job, which each event repeats.
    job: Dict,
    omits_data: bool,
    only_failures_have_data: bool,
    /// A result with more characters is left out.
    largest_result: usize,
}

impl Options {
    fn from_environment() -> Self {
        let number = |name: &str| crate::environment(name)?.parse::<usize>().ok();
        let flag = |name| crate::environment(name).is_some_and(|text| text.eq_ignore_ascii_case("true"));
        let id = |name: &str| Some((name.to_owned(), Value::from(number(&name.to_uppercase())?)));
        Options {
            job: ["job_id", "ad_hoc_command_id", "project_update_id"].into_iter().filter_map(id).collect(),
            omits_data: flag("RUNNER_OMIT_EVENTS"),
            only_failures_have_data: flag("RUNNER_ONLY_FAILED_EVENTS"),
            largest_result: number("MAX_EVENT_RES").unwrap_or(700_000),
        }
    }
}

/// The name and the data of an event.
type RunnerEvent = (&'static str, Dict);

impl EventSink for RunnerEvents {
    fn event(&mut self, event: &Event) {
        let mut events = self.translate(event);
        if self.is_terse {
            events = self.notable(event, events);
        }

        // the printed lines belong to the last one
        let last = events.pop();
        for (name, data) in events {
            self.begin(name, data);
            mark(Dict::new());
        }
        let Some((name, data)) = last else { return self.printer.event(event) };
        self.begin(name, data);
        self.printer.event(event);
        mark(Dict::new());
    }
}

impl RunnerEvents {
    /// Wraps the reader that prints the events.
    pub fn new(printer: Box<dyn EventSink>) -> Self {
        RunnerEvents {
            printer,
            options: Options::from_environment(),
            playbook: Dict::new(),
            play: Dict::new(),
            task: Dict::new(),
            tasks: HashMap::new(),
            began: HashMap::new(),
            including: HashSet::new(),
            notified: Vec::new(),
            failed: HashSet::new(),
            is_terse: false,
            withheld_play: None,
            withheld_task: None,
        }
    }

    /// Sets whether only the tasks that change something or fail are reported. The statistics count all of them.
    #[must_use]
    pub fn terse(self, is_terse: bool) -> Self {
        Self { is_terse, ..self }
    }

    /// Those translations of an event that a terse run reports.
    fn notable(&mut self, event: &Event, mut events: Vec<RunnerEvent>) -> Vec<RunnerEvent> {
        match event {
            Event::PlayStarted { .. } => {
                self.withheld_play = events.pop();
                Vec::new()
            }
            Event::TaskStarted { .. } => {
                self.withheld_task = events.pop();
                Vec::new()
            }
            Event::Result { outcome, .. } if !matches!(outcome.status, Status::Ok | Status::Skipped) => {
                self.withheld_play.take().into_iter().chain(self.withheld_task.take()).chain(events).collect()
            }
            Event::Result { .. }
            | Event::Item { .. }
            | Event::Retry { .. }
            | Event::HostStarted { .. }
            | Event::Included { .. }
            | Event::NoHostsMatched => Vec::new(),
            _ => events,
        }
    }

    fn translate(&mut self, event: &Event) -> Vec<RunnerEvent> {
        vec![match event {
            Event::PlaybookStarted { path, .. } => {
                let id = uuid();
                self.playbook = dict! {"playbook" => path, "playbook_uuid" => &id};
                ("playbook_on_start", dict! {"uuid" => id})
            }
            Event::PlayStarted { name, .. } => {
                let id = uuid();
                self.end_play();
                self.play = dict! {"play" => name, "play_uuid" => &id};
                ("playbook_on_play_start", dict! {"name" => name, "uuid" => id})
            }
            Event::NoHostsMatched => ("playbook_on_no_hosts_matched", Dict::new()),
            Event::NoHostsRemaining => ("playbook_on_no_hosts_remaining", Dict::new()),
            Event::TaskStarted { step, title, .. } => return self.task_started(step, title),
            Event::HostStarted { step, host } => {
                self.began.insert((step.id, host.clone()), Timestamp::now());
                ("runner_on_start", self.of_host(step, host))
            }
            Event::Item { step, label, outcome } => {
                let name = match outcome.status {
                    Status::Ok | Status::Changed => "runner_item_on_ok",
                    Status::Skipped => "runner_item_on_skipped",
                    Status::Failed | Status::Unreachable => "runner_item_on_failed",
                };
                let mut result = result_of(&outcome.result);
                result.insert("_ansible_item_label", label.as_str());
                let event = (name, with(self.of_host(step, &outcome.host), dict! {"res" => result}));
                return self.diff(step, outcome).into_iter().chain([event]).collect();
            }
            Event::Retry { step, outcome, .. } => {
                let result = dict! {"res" => result_of(&outcome.result)};
                ("runner_retry", with(self.of_host(step, &outcome.host), result))
            }
            Event::Result { step, outcome, .. } => {
                return self.diff(step, outcome).into_iter().chain([self.result(step, outcome)]).collect();
            }
            Event::Included { what, hosts, .. } => return self.included(what, hosts),
            Event::Notified { handler, host, .. } => {
                self.notified.push((host.clone(), handler.clone()));
                return Vec::new();
            }
            Event::Warning(_) => ("warning", dict! {"warning" => true}),
            Event::Deprecation(_) => ("deprecated", dict! {"deprecated" => true}),
            Event::Refused { .. } => ("error", dict! {"error" => true}),
            Event::Finished(recap) | Event::PlaybookEnded(recap) => {
                self.end_play();
                ("playbook_on_stats", statistics(recap))
            }
            _ => return Vec::new(),
        }]
    }

    fn end_play(&mut self) {
        (self.play, self.task) = Default::default();
        self.tasks.clear();
        self.began.clear();
        self.notified.clear();
    }

    fn task_started(&mut self, step: &Step, title: &str) -> Vec<RunnerEvent> {
        let notified = if step.context.handlers { std::mem::take(&mut self.notified) } else { Vec::new() };
        let mut events = Vec::new();
        for (host, handler) in notified.into_iter().filter(|(host, _)| !self.failed.contains(host)) {
            let data = dict! {"host" => &*host, "handler" => handler};
            events.push(("playbook_on_notify", with(self.task.clone(), data)));
        }
        let id = uuid();
        self.task = about_task(step, title, &id);
        self.tasks.insert(step.id, self.task.clone());
        self.including.clear();
        let data = dict! {"name" => title, "is_conditional" => step.context.handlers, "uuid" => id};
        events.push(("playbook_on_task_start", data));
        events
    }

    fn of_host(&self, step: &Step, host: &str) -> Dict {
        with(self.tasks.get(&step.id).cloned().unwrap_or_default(), dict! {"host" => host})
    }

    fn diff(&self, step: &Step, outcome: &ReportedResult) -> Option<RunnerEvent> {
        let is_shown = outcome.status == Status::Changed && outcome.result.contains_key("_ansible_diff");
        let diff = outcome.result.get("diff").filter(|diff| is_shown && diff.is_truthy())?;
        let diff = dict! {"diff" => super::masked(diff)};
        Some(("runner_on_file_diff", with(self.of_host(step, &outcome.host), diff)))
    }

    fn result(&mut self, step: &Step, outcome: &ReportedResult) -> RunnerEvent {
        if matches!(outcome.status, Status::Failed | Status::Unreachable) && !outcome.ignored {
            self.failed.insert(outcome.host.clone());
        } else {
            self.failed.remove(&outcome.host);
        }
        let end = Timestamp::now();
        let start = self.began.remove(&(step.id, outcome.host.clone())).unwrap_or(end);
        let mut data = dict! {
            "remote_addr" => &*outcome.host, "start" => time(start), "end" => time(end),
            "duration" => Value::Float(end.duration_since(start).as_secs_f64()), "event_loop" => Value::Null,
        };
        if outcome.status != Status::Skipped {
            data.insert("res", result_of(&outcome.result));
        }
        let name = match outcome.status {
            Status::Ok | Status::Changed => "runner_on_ok",
            Status::Skipped => "runner_on_skipped",
            Status::Unreachable => "runner_on_unreachable",
            Status::Failed => {
                data.insert("ignore_errors", outcome.ignored);
                "runner_on_failed"
            }
        };
        (name, with(self.of_host(step, &outcome.host), data))
    }

    /// An include that succeeds has no result of its own, but AWX counts one for each host.
    fn included(&mut self, what: &str, hosts: &[Arc<str>]) -> Vec<RunnerEvent> {
        let result = |host: &Arc<str>| {
            let data =
                dict! {"host" => &**host, "remote_addr" => &**host, "res" => dict! {"changed" => false}};
            ("runner_on_ok", data)
        };
        let new = hosts.iter().filter(|host| self.including.insert((*host).clone()));
        new.map(result).chain([("playbook_on_include", dict! {"included_file" => what})]).collect()
    }

    /// Prints an event. The lines up to the next mark are its output.
    fn begin(&self, name: &str, own: Dict) {
        let is_in_task = self.withheld_task.is_none()
            && !own.contains_key("task_uuid")
            && name != "playbook_on_play_start";
        let task = if is_in_task { self.task.clone() } else { Dict::new() };
        let play = if self.withheld_play.is_none() { self.play.clone() } else { Dict::new() };

        let mut data = [play, task, own].into_iter().fold(self.playbook.clone(), with);
        let id = data.get("uuid").map_or_else(uuid, str_of);
        data.insert("uuid", &id);
        let pid = std::process::id();
        let mut event =
            dict! {"event" => name, "uuid" => &id, "pid" => pid, "created" => time(Timestamp::now())};
        let mut parents =
            ["task_uuid", "play_uuid", "playbook_uuid"].into_iter().filter_map(|key| data.get(key));
        if let Some(parent) = parents.find(|parent| parent.as_str() != Some(&id)) {
            event.insert("parent_uuid", parent.clone());
        }
        if data.get("res").is_some_and(|result| to_json(result).len() > self.options.largest_result) {
            data.insert("res", Dict::new());
        }
        if self.options.omits_data || (self.options.only_failures_have_data && name != "runner_on_failed") {
            data = Dict::new();
        }
        let mask = |(key, value): (&quorate_value::Key, &Value)| match key.as_str() {
            Some("artifact_data") => (key.clone(), value.clone()),
            _ => (key.clone(), without_secrets(value)),
        };
        event.insert("event_data", data.iter().map(mask).collect::<Dict>());
        mark(with(event, self.options.job.clone()));
    }
}

/// Prints JSON in the form that ansible-runner looks for. On a terminal, the next line overwrites it.
fn mark(event: Dict) {
    let encoded = base64::engine::general_purpose::STANDARD.encode(to_json(&Value::dict(event)));
    display::control(&format!("\x1b[K{encoded}\x1b[{}D\x1b[K", encoded.len()));
}

fn with(mut data: Dict, more: Dict) -> Dict {
    data.update(&more);
    data
}

/// The name, the role, the module and the place of a task.
pub fn about_task(step: &Step, title: &str, id: &str) -> Dict {
    let role = step.context.role.as_ref().map(|role| role.role.name.as_str());
    let name = role.and_then(|role| title.strip_prefix(role)?.strip_prefix(" : ")).unwrap_or(title);
    let action = &step.task.action;
    let mut about = dict! {
        "task" => name, "task_uuid" => id, "task_action" => action.written.as_str(),
        "resolved_action" => action.name.as_str(), "task_args" => "",
    };
    if let Some(source) = source_of(step.task.span.file) {
        let path = std::path::absolute(&source.path).unwrap_or_else(|_| source.path.clone());
        about.insert("task_path", format!("{}:{}", path.display(), step.task.span.line));
    }
    if let Some(role) = role {
        about.insert("role", role);
    }
    about
}

/// A result without the keys that the name of its event replaces, and without internal ones.
pub fn result_of(result: &Dict) -> Dict {
    let mut shown = result.clone();
    shown.retain(|key, _| {
        !key.as_str()
            .is_some_and(|key| key.starts_with("_ansible_") || matches!(key, "_cause" | "failed" | "skipped"))
    });
    if let Some(diff) = shown.get_mut("diff") {
        *diff = super::masked(diff);
    }
    shown
}

/// Masks the secrets that printing would mask. Each key and value is masked by itself, so that the JSON stays valid.
pub fn without_secrets(value: &Value) -> Value {
    match value {
        Value::List(items) => items.iter().map(without_secrets).collect(),
        Value::Dict(entries) => Value::dict(
            (entries.iter())
                .map(|(key, value)| {
                    (crate::secrets::scrub_own(&key.json_text()).into_owned(), without_secrets(value))
                })
                .collect(),
        ),
        Value::Null | Value::Bool(_) => value.clone(),
        _ => match crate::secrets::scrub_own(&str_of(value)) {
            std::borrow::Cow::Owned(masked) => Value::from(masked),
            std::borrow::Cow::Borrowed(_) => value.clone(),
        },
    }
}

/// For each count, the hosts where it is not zero; and the data of `set_stats`, which AWX passes to the next job.
pub fn statistics(recap: &Recap) -> Dict {
    let by_host = |count: fn(&Counts) -> u32| -> Dict {
        let counted = recap.hosts.iter().filter(|(_, counts)| count(counts) > 0);
        counted.map(|(host, counts)| (host.clone(), Value::from(count(counts)))).collect()
    };
    dict! {
        "changed" => by_host(|n| n.changed), "dark" => by_host(|n| n.unreachable), "failures" => by_host(|n| n.failed),
        "ignored" => by_host(|n| n.ignored), "ok" => by_host(|n| n.ok), "processed" => by_host(|_| 1),
        "rescued" => by_host(|n| n.rescued), "skipped" => by_host(|n| n.skipped),
        "artifact_data" => recap.artifacts.clone(),
    }
}

fn time(time: Timestamp) -> String {
    time.strftime("%Y-%m-%dT%H:%M:%S.%6f+00:00").to_string()
}

/// A random UUID (version 4).
fn uuid() -> String {
    let [high, low] = [0, 1].map(|half| RandomState::new().hash_one(half));
    let hex = format!("{high:016x}{low:016x}");
    format!("{}-{}-4{}-8{}-{}", &hex[..8], &hex[8..12], &hex[13..16], &hex[17..20], &hex[20..])
}
