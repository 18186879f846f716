//! Runs a shell script on hosts, for commands that have no playbook.
//!
//! In: a script that prints `done` as its last line. Out: what it printed on each host, or why it did not end.
//!
//! The script runs as a `raw` task, so that hosts need no helper.

use crate::cli::error::CommandError;
use crate::playbook::{Play, TaskEntry};
use crate::program::TagFilter;
use crate::report::{Event, Status};
use crate::run::{Playbook, Run, Runner};
use quorate_value::{Dict, FileId, Span, Str, Value, dict, str_of};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

/// Why a script has no complete output.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ScriptError {
    /// The message of the connection, or the script's standard error.
    #[error("{0}")]
    Failed(String),
    #[error("no answer")]
    NoAnswer,
    #[error("no answer within {} s", .0.as_secs())]
    Timeout(Duration),
}

/// The output of a script by host.
pub(super) type ScriptOutputs = BTreeMap<String, Result<String, ScriptError>>;

/// Runs the script on the hosts that match `pattern`. `name` stands for the playbook in messages. Hosts that have not
/// answered within `limit` are missing in the result.
pub(crate) async fn run(
    run: &Arc<Run>,
    name: &str,
    pattern: &str,
    script: &str,
    limit: Duration,
) -> Result<ScriptOutputs, CommandError> {
    let arguments = dict! { "_raw_params" => Value::Str(Str::new(script)) };
    let output = |result: Dict| match result.get("stdout").map(str_of).filter(|text| text.contains("done")) {
        Some(stdout) => Ok(stdout),
        None => Err(failure(&result)),
    };
    let results = run_module(run, name, pattern, "ansible.builtin.raw", arguments, limit).await?;
    Ok(results.into_iter().map(|(host, result)| (host, result.and_then(output))).collect())
}

fn failure(result: &Dict) -> ScriptError {
    let why = ["msg", "stderr"]
        .iter()
        .filter_map(|name| result.get(name))
        .map(str_of)
        .find(|text| !text.trim().is_empty());
    why.map_or(ScriptError::NoAnswer, |why| ScriptError::Failed(why.trim().to_owned()))
}

/// The result of a module by host.
type ModuleResults = BTreeMap<String, Result<Dict, ScriptError>>;

/// The same for a module.
async fn run_module(
    run: &Arc<Run>,
    name: &str,
    pattern: &str,
    module: &str,
    arguments: Dict,
    limit: Duration,
) -> Result<ModuleResults, CommandError> {
    let failed = |diag| CommandError::from_diag(&diag, false);
    let file = FileId::register(Path::new(&format!("<{name}>")), "- raw: script\n".into());
    let span = Span::new(file, 1, 3);
    let task = run.shared.loader().adhoc(module, Value::dict(arguments), span).map_err(failed)?;
    let path = format!("{name}.yml");
    let play = Play {
        name: Some(Str::new(name)),
        gather_facts: Some(Value::Bool(false)),
        tasks: vec![TaskEntry::Task(Arc::new(task))],
        ..Play::of(span, PathBuf::from(&path), Value::from(pattern))
    };
    let outputs: Arc<Mutex<ModuleResults>> = Arc::default();
    let collected = outputs.clone();
    *run.events.lock().unwrap_or_else(PoisonError::into_inner) = Box::new(move |event| {
        let Event::Result { outcome, .. } = event else { return };
        let advice = outcome.error.as_ref().and_then(|error| error.help.clone()).unwrap_or_default();
        let output = match outcome.status {
            Status::Ok | Status::Changed => Ok(Dict::clone(&outcome.result)),
            // `status` shows one line for a host, and that of ssh does not say what to do about a changed key
            Status::Unreachable if advice.contains("ssh-keygen") => Err(ScriptError::Failed(advice)),
            _ => Err(failure(&outcome.result)),
        };
        collected.lock().unwrap_or_else(PoisonError::into_inner).insert(outcome.host.to_string(), output);
    });
    let mut runner = Runner::new(run.clone(), TagFilter::default(), None, None);
    let book = Playbook { path, plays: vec![play] };
    if let Ok(ended) = tokio::time::timeout(limit, runner.playbook(&book)).await {
        ended.map_err(failed)?;
    }
    Ok(std::mem::take(&mut *outputs.lock().unwrap_or_else(PoisonError::into_inner)))
}
