//! The end of a member's log, wherever its runtime keeps it.

use super::{entries, file_name, output};
use quorate_host::log::{Line, last_fatal, parse};
use quorate_host::question::Measuring;
use quorate_host::{Runtime, surroundings};
use quorate_module::Ctx;
use std::io::{Read as _, Seek as _, SeekFrom};
use std::path::{Path, PathBuf};

const LINES: &str = "4000";
/// Bytes that are read from the end of a file.
const TAIL: u64 = 1 << 20;

/// The ages of the lines count from `now`.
pub(super) fn read(ctx: &Ctx, member: &Measuring, now: f64) -> Vec<surroundings::Line> {
    lines(ctx, member.runtime, &member.name, &member.logs)
        .into_iter()
        .map(|(time, fatal, text)| surroundings::Line { age: time.map(|time| now - time), fatal, text })
        .collect()
}

/// The last message with which etcd has ended, unless it has served clients since.
pub(crate) fn last_error(ctx: &Ctx, runtime: Option<Runtime>, name: &str) -> Option<String> {
    last_fatal(lines(ctx, runtime, name, &[]))
}

/// The lines that the runtime has, and those of these files, in the order of their times.
fn lines(ctx: &Ctx, runtime: Option<Runtime>, name: &str, files: &[String]) -> Vec<Line> {
    let journal = |options: &[&str]| {
        output(
            ctx,
            &[&["journalctl", "--unit", name, "-o", "short-unix", "-q", "--no-pager"], options].concat(),
        )
    };
    // the old logger of etcd gives its level only to the journal
    let mut critical = String::new();
    let mut log = match runtime {
        Some(Runtime::Systemd) => {
            critical = journal(&["-n", "20", "--priority", "crit"]);
            journal(&["-n", LINES])
        }
        Some(tool @ (Runtime::Docker | Runtime::Podman)) => {
            output(ctx, &[tool.name(), "logs", "--timestamps", "--tail", LINES, "--", name])
        }
        Some(Runtime::Process) => tail(Path::new(&format!("{name}{}", quorate_host::member::PROCESS_LOG))),
        Some(Runtime::StaticPod) => pod_logs().iter().map(|path| tail(path)).collect(),
        Some(Runtime::StatefulSet) | None => String::new(),
    };
    log.extend(files.iter().map(|path| tail(Path::new(path))));
    let mut lines: Vec<_> = log.lines().filter_map(parse).collect();
    for (time, _, text) in critical.lines().filter_map(parse) {
        lines.iter_mut().filter(|it| it.0 == time && it.2 == text).for_each(|it| it.1 = true);
    }
    // a line without a time belongs to the one before it
    for at in 1..lines.len() {
        lines[at].0 = lines[at].0.or(lines[at - 1].0);
    }
    lines.sort_by(|a, b| a.0.unwrap_or(0.0).total_cmp(&b.0.unwrap_or(0.0)));
    lines
}

/// The logs of the last two containers of the static pod.
fn pod_logs() -> Vec<PathBuf> {
    let pods =
        entries("/var/log/pods").into_iter().filter(|pod| file_name(pod).starts_with("kube-system_etcd"));
    let mut files: Vec<PathBuf> =
        pods.flat_map(entries).flat_map(entries).filter(|it| file_name(it).ends_with(".log")).collect();
    files.sort_by_cached_key(|file| std::fs::metadata(file).and_then(|it| it.modified()).ok());
    files.split_off(files.len().saturating_sub(2))
}

fn tail(path: &Path) -> String {
    let read = || {
        let size = std::fs::metadata(path).ok().filter(std::fs::Metadata::is_file)?.len();
        let (mut file, mut bytes) = (std::fs::File::open(path).ok()?, Vec::new());
        file.seek(SeekFrom::Start(size.saturating_sub(TAIL))).ok()?;
        file.take(TAIL).read_to_end(&mut bytes).ok()?;
        Some(String::from_utf8_lossy(&bytes).into_owned() + "\n")
    };
    read().unwrap_or_default()
}
