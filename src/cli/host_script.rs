//! Runs a shell script on hosts, for commands that have no playbook.
//!
//! In: a script that prints `done` as its last line. Out: what it printed on each host, or why it did not end.
//!
//! The script runs as a `raw` task, so that hosts need no helper.

use super::error::CommandError;
use crate::playbook::{Play, TaskEntry};
use crate::program::TagFilter;
use crate::report::{Event, Status};
use crate::run::{Playbook, Run, Runner};
use quorate_value::{FileId, Span, Str, Value, dict, str_of};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

/// Why a script has no complete output.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum ScriptError {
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
pub(super) async fn run(
    run: &Arc<Run>,
    name: &str,
    pattern: &str,
    script: &str,
    limit: Duration,
) -> Result<ScriptOutputs, CommandError> {
    let failed = |diag| CommandError::from_diag(&diag, false);
    let file = FileId::register(Path::new(&format!("<{name}>")), "- raw: script\n".into());
    let span = Span::new(file, 1, 3);
    let arguments = Value::dict(dict! { "_raw_params" => Value::Str(Str::new(script)) });
    let task = run.shared.loader().adhoc("ansible.builtin.raw", arguments, span).map_err(failed)?;
    let path = format!("{name}.yml");
    let play = Play {
        name: Some(Str::new(name)),
        gather_facts: Some(Value::Bool(false)),
        tasks: vec![TaskEntry::Task(Arc::new(task))],
        ..Play::of(span, PathBuf::from(&path), Value::from(pattern))
    };
    let outputs: Arc<Mutex<ScriptOutputs>> = Arc::default();
    let collected = outputs.clone();
    *run.events.lock().unwrap_or_else(PoisonError::into_inner) = Box::new(move |event| {
        let Event::Result { outcome, .. } = event else { return };
        let text = |name: &str| outcome.result.get(name).map(str_of).unwrap_or_default();
        let stdout = text("stdout");
        let output = if matches!(outcome.status, Status::Ok | Status::Changed) && stdout.contains("done") {
            Ok(stdout)
        } else {
            let why = [text("msg"), text("stderr")].into_iter().find(|text| !text.trim().is_empty());
            Err(why.map_or(ScriptError::NoAnswer, |why| ScriptError::Failed(why.trim().to_owned())))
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
