//! Gives the events of a run to callback plug-ins in Python, such as ARA's, with the script `callbacks.py`.
//!
//! **Invariants.** Callbacks store and send what they get, so secrets are masked first. One that fails causes a warning, as
//! in Ansible. If it is the stdout callback, Quorate prints that event itself. Without such callbacks, Python is not started.

use crate::bridge::{Bridge, collection_paths, python};
use crate::{OwnPlugins, SharedVars};
use quorate_playbook::playbook::InheritedKeyword;
use quorate_playbook::program::Step;
use quorate_report::runner::{self, without_secrets};
use quorate_report::{Event, EventSink, ReportedResult, Status, display};
use quorate_value::{Dict, Value, dict, str_of};
use std::path::PathBuf;
use std::sync::{Arc, PoisonError};

/// The names and files of the project's callbacks that ansible-core loads without a setting.
pub fn unasked(own: &OwnPlugins) -> Vec<(String, PathBuf)> {
    let signs = ["CALLBACK_NEEDS_ENABLED=True", "CALLBACK_NEEDS_WHITELIST=True", "CALLBACK_TYPE='stdout'"];
    let mut all = own.all("callback");
    all.retain(|(_, file)| {
        let text = std::fs::read_to_string(file).unwrap_or_default().replace(' ', "").replace('"', "'");
        !signs.iter().any(|sign| text.contains(sign))
    });
    all
}

/// Wraps the reader that prints a run.
pub struct PythonCallbacks {
    shared: Arc<SharedVars>,
    printer: Box<dyn EventSink>,
    /// The callback that prints in its place.
    stdout: Option<String>,
    enabled: Vec<String>,
    process: Option<Bridge>,
}

impl EventSink for PythonCallbacks {
    fn event(&mut self, event: &Event) {
        if let Event::PlaybookStarted { path, .. } = event
            && self.process.is_none()
        {
            self.process = self.start(path);
        }

        let answer = self.send(event).unwrap_or_default();
        if !answer.get("has_printed").is_some_and(Value::is_truthy) {
            self.printer.event(event);
        }
        for (key, print) in [("printed", display::out as fn(&str)), ("failed", display::err)] {
            if let Some(text) = answer.get(key).map(str_of).filter(|text| !text.is_empty()) {
                print(text.strip_suffix('\n').unwrap_or(&text));
            }
        }

        // Some callbacks write their files only when Python ends.
        if matches!(event, Event::Finished(_))
            && let Some(process) = self.process.take()
        {
            process.finish();
        }
    }
}

impl PythonCallbacks {
    /// Starts nothing yet.
    pub fn new(
        shared: Arc<SharedVars>,
        printer: Box<dyn EventSink>,
        stdout: Option<String>,
        enabled: Vec<String>,
    ) -> Self {
        PythonCallbacks { shared, printer, stdout, enabled, process: None }
    }

    fn start(&self, playbook: &str) -> Option<Bridge> {
        let SharedVars { settings, options, plugins, .. } = &*self.shared;
        if playbook == "__adhoc_playbook__" && !settings.flag("DEFAULT_LOAD_CALLBACK_PLUGINS") {
            return None;
        }
        let mut names: Vec<String> = unasked(&plugins.own).into_iter().map(|(name, _)| name).collect();
        names.extend(self.enabled.iter().chain(&self.stdout).cloned());
        if names.is_empty() {
            return None;
        }

        let module = self.shared.written_play.lock().unwrap_or_else(PoisonError::into_inner).remove("module");
        let list = |texts: &[String]| texts.iter().map(Value::from).collect::<Value>();
        let arguments = dict! {
            "args" => list(&[playbook.to_owned()]), "inventory" => list(&options.sources), "subset" => options.limit.clone(),
            "tags" => list(&options.run_tags), "skip_tags" => list(&options.skip_tags), "check" => options.check,
            "diff" => options.diff, "verbosity" => u32::from(options.verbosity), "forks" => options.forks,
            "remote_user" => options.connection.user.clone(), "extra_vars" => list(&[]), "module_name" => module, "module_args" => "",
        };
        let setup = dict! {
            "names" => list(&names), "stdout" => self.stdout.clone(), "arguments" => arguments,
            "collections" => collection_paths(&options.playbook_dir, settings), "folders" => plugins.own.folders_to_add(),
            "extra" => masked(&Value::Dict(self.shared.extra.clone())),
        };
        Bridge::start(&python()?, include_str!("callbacks.py"), setup).inspect_err(warn_of_end).ok()
    }

    fn send(&mut self, event: &Event) -> Option<Dict> {
        let process = self.process.as_mut()?;
        let (name, data) = message(&self.shared, event)?;

        let answer = process.exchange(dict! {"event" => name, "data" => masked(&data.into())});
        if answer.is_err() {
            self.process = None;
        }
        answer.inspect_err(warn_of_end).ok()
    }
}

fn warn_of_end(error: &std::io::Error) {
    display::warning(&format!("the callbacks in Python get no more events: {error}"));
}

fn masked(value: &Value) -> Value {
    quorate_playbook::secrets::register_shown(value);
    without_secrets(value)
}

/// The name of the callbacks' method without `v2_`, and the data for its arguments.
fn message(shared: &SharedVars, event: &Event) -> Option<(&'static str, Dict)> {
    Some(match event {
        Event::PlaybookStarted { path, .. } => ("playbook_on_start", dict! {"path" => path}),
        Event::PlayStarted { name, check } => {
            let mut play = shared.written_play.lock().unwrap_or_else(PoisonError::into_inner).clone();
            let files: Value = quorate_value::sources()
                .iter()
                .map(|file| Value::from(file.path.display().to_string()))
                .collect();
            play.update(&dict! {"name" => name, "check" => *check, "files" => files});
            ("playbook_on_play_start", play)
        }
        Event::NoHostsMatched => ("playbook_on_no_hosts_matched", Dict::new()),
        Event::NoHostsRemaining => ("playbook_on_no_hosts_remaining", Dict::new()),
        Event::TaskStarted { step, title, check } => {
            let name = if step.context.handlers {
                "playbook_on_handler_task_start"
            } else {
                "playbook_on_task_start"
            };
            (name, task(step, title, *check))
        }
        Event::HostStarted { step, host } => {
            ("runner_on_start", dict! {"step" => key(step), "host" => &**host})
        }
        Event::Item { step, label, outcome } => {
            let name = match outcome.status {
                Status::Ok | Status::Changed => "runner_item_on_ok",
                Status::Skipped => "runner_item_on_skipped",
                Status::Failed | Status::Unreachable => "runner_item_on_failed",
            };
            let mut data = result(step, outcome);
            data.insert("label", label.as_str());
            (name, data)
        }
        Event::Retry { step, outcome, .. } => ("runner_retry", result(step, outcome)),
        Event::Result { step, outcome, .. } => {
            let name = match outcome.status {
                Status::Ok | Status::Changed => "runner_on_ok",
                Status::Skipped => "runner_on_skipped",
                Status::Failed => "runner_on_failed",
                Status::Unreachable => "runner_on_unreachable",
            };
            (name, result(step, outcome))
        }
        Event::Included { what, hosts, .. } => {
            let hosts: Value = hosts.iter().map(|host| Value::from(&**host)).collect();
            ("playbook_on_include", dict! {"path" => what, "hosts" => hosts})
        }
        Event::Finished(recap) | Event::PlaybookEnded(recap) => {
            ("playbook_on_stats", runner::statistics(recap))
        }
        _ => return None,
    })
}

fn key(step: &Step) -> String {
    format!("{:?}", step.id)
}

fn task(step: &Step, title: &str, check: bool) -> Dict {
    // A template in `no_log` may be true on some hosts.
    let may_hide =
        step.keywords.get(InheritedKeyword::NoLog).is_some_and(|value| value.to_bool_loose() != Some(false));
    let args = step.task.action.args.as_dict().filter(|_| !may_hide).cloned().unwrap_or_default();
    quorate_playbook::secrets::register_named(&args);

    let mut task = runner::about_task(step, title, &key(step));
    task.update(&dict! {
        "title" => title, "check" => check, "args" => args, "no_log" => may_hide,
        "tags" => step.tags.iter().map(Value::from).collect::<Value>(), "has_loop" => step.task.looped.is_some(),
    });
    task
}

fn result(step: &Step, outcome: &ReportedResult) -> Dict {
    dict! {
        "step" => key(step), "host" => &*outcome.host, "delegate" => outcome.delegate.clone(), "ignored" => outcome.ignored,
        "result" => runner::result_of(&outcome.result), "has_diff" => outcome.result.contains_key("_ansible_diff"),
    }
}
