//! What a task has changed, as far as its result names it.

use crate::ReportedResult;
use crate::program::Step;
use quorate_value::{Dict, Value};

/// A thing on a host.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum Subject {
    /// With what was done to it, such as `restarted`, if the task or its result says that.
    Service {
        name: String,
        state: Option<String>,
    },
    File(String),
    Directory(String),
    /// In words, such as `user etcd`.
    Other(String),
}

impl Subject {
    /// Those of a task, or of the items of its loop that have changed something.
    pub(crate) fn all(step: &Step, outcome: &ReportedResult) -> Vec<Self> {
        if let Some(changes) = on_other_hosts(outcome) {
            let subject = |it: &Dict| match text(it, "service") {
                Some(name) => Some(Self::Service { name, state: Some("restarted".to_owned()) }),
                None => text(it, "path").map(Self::File),
            };
            return changes.filter_map(subject).collect();
        }
        let Some(items) = outcome.result.get("results").and_then(Value::as_list) else {
            return Self::of(step, &outcome.result).into_iter().collect();
        };

        let has_changed = |item: &&Dict| item.get("changed").is_some_and(Value::is_truthy);
        let changed = items.iter().filter_map(Value::as_dict).filter(has_changed);
        changed.filter_map(|item| Self::of(step, item)).collect()
    }

    pub(crate) fn of(step: &Step, result: &Dict) -> Option<Self> {
        let written = |name: &str| {
            let argument = step.task.action.args.get(name)?.as_text()?;
            (!argument.is_template()).then(|| argument.as_str().to_owned())
        };

        match crate::progress::module(step) {
            "service" | "systemd" | "systemd_service" | "etcd_service" => {
                let state = written("state").or_else(|| text(result, "state"));
                Some(Self::Service { name: text(result, "name")?, state })
            }
            kind @ ("user" | "group") => Some(Self::Other(format!("{kind} {}", text(result, "name")?))),
            "etcd_release" => Some(Self::Other(format!("etcd {} in the cache", text(result, "version")?))),
            "etcd_volume" if written("action")? == "empty" => {
                Some(Self::Other("data moved aside".to_owned()))
            }
            _ => {
                let path = ["dest", "path", "filename"].into_iter().find_map(|name| text(result, name))?;
                let is_directory = text(result, "state").is_some_and(|state| state == "directory");
                path.starts_with('/').then_some(if is_directory {
                    Self::Directory(path)
                } else {
                    Self::File(path)
                })
            }
        }
    }
}

/// The hosts on which a task has changed something.
pub(crate) fn hosts(outcome: &ReportedResult) -> Vec<String> {
    match on_other_hosts(outcome) {
        Some(changes) => changes.filter_map(|it| text(it, "host")).collect(),
        None => vec![outcome.delegate.clone().unwrap_or_else(|| outcome.host.to_string())],
    }
}

/// A task that restarts services on other hosts lists them in `restarted`, each with `service` and `host`. One that
/// writes files there lists them in `written`, each with `path` and `host`.
fn on_other_hosts(outcome: &ReportedResult) -> Option<impl Iterator<Item = &Dict>> {
    let all = outcome.result.get("restarted").or_else(|| outcome.result.get("written"))?.as_list()?;
    all.first()?.get("host")?;
    Some(all.iter().filter_map(Value::as_dict))
}

fn text(result: &Dict, name: &str) -> Option<String> {
    result.get(name).and_then(Value::as_str).filter(|text| !text.is_empty()).map(str::to_owned)
}
