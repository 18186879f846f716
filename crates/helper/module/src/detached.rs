//! `async`: runs a job in a separate session, so that it continues after the connection has ended.
//!
//! The helper starts its own binary again with [`FLAG`]. That process creates a session, runs the job, and writes its
//! state to `~/.ansible_async/JID`, where `async_status` reads it.
//!
//! **Invariant:** the status file is always complete JSON, and only its owner can read it.

use crate::files::{self, WantedAttributes};
use crate::{ContentError, ContentProvider, Failure, NoContent};
use quorate_protocol::{self as protocol, AsyncSpec, Content, Job, Request};
use quorate_system::process::{self, Cancel, errno};
use quorate_value::{Dict, JsonStyle, Value, dict};
use std::io::Write as _;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::PathBuf;
use std::process::{ExitCode, Stdio};
use std::sync::Arc;
use std::time::Duration;

/// The first argument of the detached process. Every program that links this library must then call [`main`].
pub const FLAG: &str = "--quorate-detached-job";

/// The directory of the status files; `~/.ansible_async` by default.
pub fn directory(given: Option<&str>, environment: &[(String, String)]) -> PathBuf {
    PathBuf::from(crate::args::CheckedOn::Host(environment).expand_path(given.unwrap_or("~/.ansible_async")))
}

/// Starts a job in a separate session. Returns as soon as it runs.
pub(crate) fn start(mut job: Job, provider: &Arc<dyn ContentProvider>, cancel: &Cancel) -> Dict {
    let Some(spec) = job.async_.clone() else {
        return Failure::new("the task has no `async` value").into_result();
    };
    match launch(&mut job, &spec, provider, cancel) {
        Ok(status) => dict! {
            "changed" => true,
            "started" => true,
            "finished" => false,
            "ansible_job_id" => spec.jid,
            "results_file" => status.to_string_lossy().into_owned(),
        },
        Err(failure) => failure.into_result(),
    }
}

fn launch(
    job: &mut Job,
    spec: &AsyncSpec,
    provider: &Arc<dyn ContentProvider>,
    cancel: &Cancel,
) -> Result<PathBuf, Failure> {
    let directory = directory(spec.dir.as_deref(), &job.environment);
    let status = directory.join(&spec.jid);
    std::fs::DirBuilder::new().recursive(true).mode(0o700).create(&directory).map_err(|error| {
        Failure::new(format!("could not create {}: {}", directory.display(), errno(&error)))
    })?;
    add_content(job, provider, cancel)?;
    let failed =
        |error: std::io::Error| Failure::new(format!("could not start the async job: {}", errno(&error)));
    let mut command = std::process::Command::new("/proc/self/exe");
    command.arg(FLAG).current_dir("/").stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
    let mut child = process::start(&mut command).map_err(failed)?;
    let request = Request::Run { id: 0, job: Box::new(std::mem::take(job)) };
    let bytes = protocol::encode(&request).map_err(|error| Failure::new(error.to_string()))?;
    let running = dict! {"started" => true, "finished" => false, "ansible_job_id" => spec.jid.as_str(), "_pid" => child.id()};
    write_status(&status, &running)?;
    child.stdin.take().map_or(Ok(()), |mut input| input.write_all(&bytes)).map_err(failed)?;
    // the process does not fork, so this one must wait for it, or it would become a zombie
    std::thread::spawn(move || child.wait());
    Ok(status)
}

/// Adds all content to the job, since the detached process cannot request it from the controller.
fn add_content(job: &mut Job, provider: &Arc<dyn ContentProvider>, cancel: &Cancel) -> Result<(), Failure> {
    let mut hashes = Vec::new();
    collect_hashes(&Value::dict(job.args.clone()), &mut hashes);
    for hash in hashes {
        if job.content.iter().any(|content| content.hash == hash) {
            continue;
        }
        let data = provider
            .fetch(&hash, cancel)
            .and_then(|body| body.bytes().map_err(|error| ContentError::Unreadable(errno(&error))))
            .map_err(|why| {
                Failure::new(format!("could not get the data of this task from the controller: {why}"))
            })?;
        job.content.push(Content { hash, data });
    }
    Ok(())
}

fn collect_hashes(value: &Value, into: &mut Vec<protocol::Hash>) {
    match value {
        Value::Dict(entries) => {
            for (key, value) in entries.iter() {
                match (key.as_str(), value.as_str().and_then(protocol::hash_from_hex)) {
                    (Some("_content" | "hash"), Some(hash)) => into.push(hash),
                    _ => collect_hashes(value, into),
                }
            }
        }
        Value::List(items) => items.iter().for_each(|item| collect_hashes(item, into)),
        _ => {}
    }
}

/// Replaces the status file.
fn write_status(path: &std::path::Path, status: &Dict) -> Result<(), Failure> {
    let json = JsonStyle::default().write(&Value::dict(status.clone()));
    let wanted = WantedAttributes { mode: Some(Value::from("0600")), ..WantedAttributes::default() };
    files::write(&path.to_string_lossy(), json.as_bytes(), &wanted)
}

/// The main function of the detached process: reads a job from standard input, runs it, and writes its result to the
/// status file.
pub fn main() -> ExitCode {
    // In a new session, the process has no terminal and gets no signals that are sent to the connection. This fails
    // only if the process already leads a process group, as when it is started from a shell by hand.
    rustix::process::setsid().ok();
    let Ok(Some(Request::Run { mut job, .. })) = protocol::read_message(&mut std::io::stdin().lock()) else {
        return ExitCode::FAILURE;
    };
    let Some(spec) = job.async_.take() else { return ExitCode::FAILURE };
    let status = directory(spec.dir.as_deref(), &job.environment).join(&spec.jid);
    let cancel = Cancel::default();
    if spec.limit > 0 {
        let (cancel, status, jid) = (cancel.clone(), status.clone(), spec.jid.clone());
        std::thread::spawn(move || {
            // ansible-core checks the limit only at intervals, so a task that waits for the job reports the timeout
            // first
            const POLL_INTERVAL: u64 = 5;
            std::thread::sleep(Duration::from_secs(
                spec.limit.checked_next_multiple_of(POLL_INTERVAL).unwrap_or(spec.limit),
            ));
            cancel.cancel();
            let timeout = Failure::new("Timeout exceeded").with("child_pid", std::process::id());
            // kill the whole process group, even if the status cannot be written
            write_status(&status, &as_finished(timeout.into_result(), &jid)).ok();
            let own = rustix::process::getpid();
            rustix::process::kill_process_group(own, rustix::process::Signal::KILL).ok();
            rustix::process::kill_process(own, rustix::process::Signal::KILL).ok();
        });
    }
    let result = crate::run(*job, Arc::new(NoContent), &cancel)
        .unwrap_or_else(|panic| Failure::new(panic.to_string()).into_result());
    if cancel.is_cancelled() {
        // the thread above writes the status and then kills this process
        std::thread::sleep(Duration::from_secs(10));
        return ExitCode::FAILURE;
    }
    match write_status(&status, &as_finished(result, &spec.jid)) {
        Ok(()) => ExitCode::SUCCESS,
        Err(_) => ExitCode::FAILURE,
    }
}

/// Whether the process of a job still runs. Another process with the same ID does not count.
pub fn is_running(pid: i64) -> bool {
    let line = std::fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
    line.split(|byte| *byte == 0).any(|word| word == FLAG.as_bytes())
}

fn as_finished(mut result: Dict, jid: &str) -> Dict {
    result.insert("ansible_job_id", jid);
    result.insert("started", true);
    result.insert("finished", true);
    result
}
