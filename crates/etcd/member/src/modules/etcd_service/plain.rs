//! A member that is a plain process of the user, with all its files below a prefix. Nothing starts it again if it ends.
//!
//! The process is found by the path of its configuration, so there is no file with its ID that could be stale.

use super::runtime::{Change, Runner, process_name, write_started_settings};
use crate::examiner::installation::is_member;
use crate::examiner::process::Process;
use quorate_host::Runtime;
use quorate_host::member::{CONFIGURATION, OFFICIAL_RELEASE, PACKAGED_PROGRAM, PROCESS_LOG};
use quorate_module::args::Args;
use quorate_module::{Ctx, Failure, Outcome};
use quorate_system::process::Output;
use quorate_value::{Dict, Value, dict};
use rustix::process::{Pid, Signal, getegid, geteuid, kill_process};
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

/// The time for etcd to end, as in the role's unit.
const STOP_TIMEOUT: Duration = Duration::from_mins(1);

/// The prefix in the settings that a runtime has returned. It is empty for all other runtimes.
pub(crate) fn prefix(details: &Dict) -> &str {
    details.get("prefix").and_then(Value::as_str).unwrap_or_default()
}

/// The command line of the next start.
pub(crate) fn command_line(prefix: &str) -> [String; 3] {
    let official = format!("{prefix}{OFFICIAL_RELEASE}");
    let program =
        if Path::new(&official).exists() { official } else { format!("{prefix}{PACKAGED_PROGRAM}") };
    [program, "--config-file".to_owned(), format!("{prefix}{CONFIGURATION}")]
}

pub(super) struct Plain<'a> {
    pub(super) ctx: &'a Ctx,
    pub(super) process: &'a Args,
}

impl Plain<'_> {
    fn prefix(&self) -> Result<&str, Failure> {
        let prefix = process_name(self.process);
        if !prefix.starts_with('/') {
            return Err(Failure::new(
                "a plain process needs a folder for its files: set etcd_prefix to an absolute path",
            ));
        }
        Ok(prefix)
    }

    fn find(&self) -> Result<Option<Process>, Failure> {
        let [_, arguments @ ..] = command_line(self.prefix()?);
        Ok(Process::all().into_iter().find(|it| it.words("cmdline").ends_with(&arguments) && is_member(*it)))
    }
}

impl Runner for Plain<'_> {
    fn inspect(&self) -> Result<(Value, Dict), Failure> {
        let state = if self.find()?.is_some() { "active" } else { "inactive" };
        let prefix = self.prefix()?;
        Ok((
            state.into(),
            dict! {"runtime" => Runtime::Process.name(), "own" => true, "name" => prefix, "prefix" => prefix},
        ))
    }

    fn start(&self, _: &Change<'_>, again: bool) -> Result<Outcome, Failure> {
        let running = self.find()?;
        if running.is_some() && !again {
            return Ok(Outcome::ok());
        }
        if self.ctx.check {
            return Ok(Outcome::changed());
        }

        if let Some(process) = running {
            end(process, Signal::TERM)?;
        }
        let prefix = self.prefix()?;
        write_started_settings(self.ctx, self.process, prefix)?;
        spawn(prefix).map_err(|error| Failure::new(format!("cannot start etcd below {prefix}: {error}")))?;
        Ok(Outcome::changed())
    }

    fn stop(&self, change: &Change<'_>, _: bool) -> Result<Outcome, Failure> {
        let Some(process) = self.find()? else { return Ok(Outcome::ok()) };
        if !self.ctx.check {
            end(process, if change.kill { Signal::KILL } else { Signal::TERM })?;
        }
        Ok(Outcome::changed())
    }

    fn run_once(&self, program: &str, arguments: &[&str]) -> Option<Output> {
        self.ctx.run(&self.ctx.command([program]).args(arguments.iter().copied())).ok()
    }

    fn user(&self, _: &Dict) -> Option<String> {
        Some(format!("{}:{}", geteuid().as_raw(), getegid().as_raw()))
    }
}

/// Starts etcd so that it outlives the helper and its connection.
fn spawn(prefix: &str) -> std::io::Result<()> {
    let log = std::fs::File::options().create(true).append(true).open(format!("{prefix}{PROCESS_LOG}"))?;
    let [program, arguments @ ..] = command_line(prefix);
    let mut command = Command::new(program);
    command.args(arguments).env_clear().current_dir(prefix).process_group(0);
    let mut child = command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log).spawn()?;

    std::thread::spawn(move || child.wait());
    Ok(())
}

/// Sends the signal, and SIGKILL if that is not enough.
fn end(process: Process, first: Signal) -> Result<(), Failure> {
    let Some(pid) = i32::try_from(process.0).ok().and_then(Pid::from_raw) else { return Ok(()) };
    for signal in [first, Signal::KILL] {
        // both fail only if it has ended; a suspended process would not handle the first
        kill_process(pid, signal).ok();
        kill_process(pid, Signal::CONT).ok();

        let began = Instant::now();
        while began.elapsed() < STOP_TIMEOUT {
            if process.stat().first().is_none_or(|state| state == "Z") {
                return Ok(());
            }
            std::thread::sleep(Duration::from_millis(20));
        }
    }
    Err(Failure::new(format!("process {} of etcd does not end: check the disk of its data", process.0)))
}
