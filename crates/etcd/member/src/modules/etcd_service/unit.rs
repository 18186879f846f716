//! A member that a systemd unit runs.

use super::runtime::{Change, Runner};
use crate::examiner::shared::unit_properties;
use quorate_ansible::services::systemd_service::run_unit;
use quorate_host::Runtime;
use quorate_module::{Ctx, Failure, Outcome};
use quorate_system::process::Output;
use quorate_value::{Dict, Value, dict};
use std::path::Path;

pub(super) struct Unit<'a> {
    pub(super) ctx: &'a Ctx,
    pub(super) name: &'a str,
}

impl Unit<'_> {
    /// A property of the unit; `None` if it is empty, or if systemd does not answer.
    fn property(&self, name: &str) -> Option<String> {
        let line = unit_properties(self.ctx, self.name, &[name])?;
        Some(line.split_once('=')?.1.trim().to_owned()).filter(|value| !value.is_empty())
    }

    /// Kills the unit's processes, and stops it before systemd starts it again. Returns whether it had a process.
    fn kill(&self) -> bool {
        let script = r#"systemctl kill --signal=KILL -- "$1" && systemctl stop -- "$1"; systemctl reset-failed -- "$1""#;
        self.property("MainPID").is_some_and(|process| process != "0")
            && self.run_once("sh", &["-c", script, "sh", self.name]).is_some()
    }
}

impl Runner for Unit<'_> {
    fn inspect(&self) -> Result<(Value, Dict), Failure> {
        let state = if Path::new("/run/systemd/system").is_dir() {
            self.property("ActiveState").into()
        } else {
            Value::from("inactive")
        };
        Ok((state, dict! {"runtime" => Runtime::Systemd.name(), "own" => true}))
    }

    fn start(&self, change: &Change<'_>, again: bool) -> Result<Outcome, Failure> {
        let state = if again { "restarted" } else { "started" };
        run_unit(self.ctx, self.name, Some(state), change.enabled, change.no_block)
    }

    fn stop(&self, change: &Change<'_>, for_good: bool) -> Result<Outcome, Failure> {
        let enabled = if for_good { Some(false) } else { change.enabled };
        let killed = change.kill && !self.ctx.check && self.kill();
        let stopped = run_unit(self.ctx, self.name, Some("stopped"), enabled, change.no_block)?;
        if for_good {
            crate::modules::etcd_fallback::end(self.ctx, self.name)?;
        }
        Ok(if killed { Outcome::changed().with("name", self.name).with("state", "stopped") } else { stopped })
    }

    fn run_once(&self, program: &str, arguments: &[&str]) -> Option<Output> {
        // A script around the server may stop the running member before it reads its arguments.
        let is_script =
            self.ctx.which(program).is_some_and(|path| quorate_system::process::is_script(path.as_ref()));
        if is_script && quorate_settings::is_server(program) {
            return None;
        }
        self.ctx.run(&self.ctx.command([program]).args(arguments.iter().copied())).ok()
    }

    fn user(&self, _: &Dict) -> Option<String> {
        let entry = self.run_once("getent", &["passwd", "--", &self.property("User")?])?.stdout_text();
        Some(entry.split(':').skip(2).take(2).collect::<Vec<_>>().join(":"))
    }
}
