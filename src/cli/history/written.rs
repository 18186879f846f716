//! `quorate history show RUN --report FILE`: writes the report of a recorded run from its journal.

use super::command_line;
use crate::cli::error::CommandError;
use indexmap::IndexMap;
use quorate_journal::{RecordedRun, RunEnd};
use quorate_playbook::program::StepId;
use quorate_report::record::{HostResult, PlayRecord, RunRecord, TaskRecord};
use quorate_report::{Counts, file, html};
use std::io::Write as _;
use std::path::Path;
use std::sync::Arc;

/// Writes the report, and returns a message with its path.
pub(super) fn write(run: &RecordedRun, path: &Path) -> Result<String, CommandError> {
    let cannot = |e: std::io::Error| {
        CommandError::start(format!(
            "cannot write {}: {}",
            path.display(),
            quorate_playbook::os::plain_io(&e)
        ))
    };
    let page = html::page(&record(run), &command_line(run));
    let mut file = file::open(path, file::IfExists::Replace).map_err(cannot)?;
    file.write_all(quorate_playbook::secrets::scrub(&page).as_bytes()).map_err(cannot)?;
    Ok(format!("wrote {}", path.display()))
}

/// Converts a recorded run to the data of a report.
fn record(run: &RecordedRun) -> RunRecord {
    let mut plays: IndexMap<u32, PlayRecord> = IndexMap::new();
    for (number, ((play, place, ..), entries)) in super::tasks(run).into_iter().enumerate() {
        let cells = entries.iter().map(|entry| {
            let cell = HostResult {
                status: entry.status(),
                ignored: entry.ignored,
                from: entry.from,
                to: entry.to.max(entry.from),
                barriers: 0,
                message: entry.message.clone(),
                diff: String::new(),
            };
            (Arc::from(entry.host.as_str()), cell)
        });
        let task = TaskRecord {
            title: entries[0].title.clone(),
            module: run.modules.get(&place).cloned().unwrap_or_default(),
            hosts: cells.collect(),
            place,
            tags: Vec::new(),
        };
        let name = || run.plays.get(&play).cloned().unwrap_or_default();
        let record = plays.entry(play).or_insert_with(|| PlayRecord { name: name(), tasks: Vec::new() });
        record.tasks.push((StepId(number as u32), task));
    }
    let counts = |[ok, changed, unreachable, failed, skipped, rescued, ignored]: [u32; 7]| Counts {
        ok,
        changed,
        unreachable,
        failed,
        skipped,
        rescued,
        ignored,
    };
    RunRecord {
        playbooks: run.asked.playbooks.clone(),
        at: run.at,
        took: run.took,
        plays: plays.into_values().collect(),
        refusals: run.refusals.clone(),
        recap: run.counts.iter().map(|(host, c)| (Arc::from(host.as_str()), counts(*c))).collect(),
        warnings: vec![
            "This report was written after the run, from its record, which lacks the differences in files, the tags and the timeline of the etcd members. `quorate play --report FILE` includes them.".into(),
        ],
        ended: matches!(run.end, RunEnd::Status(_)),
        ..RunRecord::default()
    }
}
