//! A playbook that an operation has started is a part of that run: it ends with it, and reports which files it has read.

use crate::cli::common::{CommonArgs, Project};
use quorate_journal::Inputs;
use quorate_observe::{lock, parent};
use std::io::Write as _;
use std::os::unix::process::parent_id;
use std::time::Duration;

/// The process of that run. The programs that its playbook starts inherit the variable, and have another parent.
fn process() -> Option<u32> {
    parent::identity().and_then(lock::process_of).filter(|process| *process == parent_id())
}

/// Kills this process once that run has ended. The kernel's signal for this would come when only a thread of it has.
pub(super) fn watch() {
    let Some(parent) = process() else { return };
    std::thread::spawn(move || {
        while parent_id() == parent {
            std::thread::sleep(Duration::from_millis(20));
        }
        rustix::process::kill_process(rustix::process::getpid(), rustix::process::Signal::KILL).ok();
    });
}

/// Reports the files that were read so far, as they are now.
pub(super) fn report_inputs(project: &Project, shape: &CommonArgs) -> std::io::Result<()> {
    let Some(path) = process().and_then(|_| quorate_playbook::environment(parent::INPUTS)) else {
        return Ok(());
    };
    let mut file = std::fs::OpenOptions::new().append(true).open(path)?;
    let all = [super::resume::inputs(project, shape), Inputs::new(parent::sources())];
    // the extra variables are in an open file of that run
    for input in all.into_iter().flat_map(Inputs::all).filter(|(path, _)| !path.starts_with("/proc/")) {
        writeln!(file, "{}", serde_json::json!(input))?;
    }
    Ok(())
}
