//! `systemd_service`: a unit, or systemd itself.
//!
//! [`observe`] reads the state of the unit, [`changes`] decides, and then `systemctl` is called once for each
//! [`Change`].
//!
//! **Invariant:** in check mode, only `show`, `is-enabled` and `list-unit-files` are called.
//!
//! Not here: the detection of a host's service manager (`service`).

use crate::services::systemd::{self, Systemctl, property};
use quorate_module::args::Args;
use quorate_module::spec::{CheckSupport, Param, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_value::{Dict, Value};
use std::time::{Duration, Instant};

/// Maximum time until a unit's old process has ended. systemd kills it after 90 s, unless the unit has another timeout.
const STOP_TIMEOUT: Duration = Duration::from_mins(3);

/// The `systemd_service` module.
pub struct SystemdService;

static SPEC: Spec = Spec::new("systemd_service", "Starts, stops, enables and masks systemd units.")
    .aliases(&["systemd"])
    .check(CheckSupport::Exact)
    .params(&[
        Param::str("name")
            .aliases(&["service", "unit"])
            .doc("Name of the unit. The extension defaults to `.service`, but is required in a chroot."),
        Param::str("state").choices(&["reloaded", "restarted", "started", "stopped"]).doc(
            "`started` and `stopped` act only when needed; `restarted` always acts; `reloaded` \
             starts a stopped unit.",
        ),
        Param::bool("enabled").doc("Whether the unit starts at boot."),
        Param::bool("force").doc("Replaces existing links that conflict."),
        Param::bool("masked").doc("Whether the unit is masked, so that nothing can start it."),
        Param::bool("daemon_reload")
            .aliases(&["daemon-reload"])
            .default_bool(false)
            .doc("Reloads the unit files before anything else. Does not count as a change."),
        Param::bool("daemon_reexec")
            .aliases(&["daemon-reexec"])
            .default_bool(false)
            .doc("Re-executes systemd before anything else. Does not count as a change."),
        Param::str("scope")
            .choices(&["system", "user", "global"])
            .default_str("system")
            .doc("Units to manage: those of the system, of the calling `user`, or of all users (`global`)."),
        Param::bool("no_block")
            .default_bool(false)
            .doc("Does not wait until systemd has started or stopped the unit."),
    ])
    .required_by(&[("state", &["name"]), ("enabled", &["name"]), ("masked", &["name"])]);

/// The state of a unit.
#[derive(Debug, Clone, Default, PartialEq)]
struct UnitState {
    status: Dict,
    found: bool,
    masked: Option<bool>,
    enabled: Option<bool>,
    offline: bool,
}

/// One call of `systemctl`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Change {
    Mask(bool),
    Enable(bool),
    Do(&'static str),
}

/// The requested state of a unit.
#[derive(Debug, Clone, Copy, Default)]
struct Request<'a> {
    state: Option<&'a str>,
    enabled: Option<bool>,
    masked: Option<bool>,
}

impl Module for SystemdService {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        // `service` passes its arguments on, and has no default for this one
        let scope = args.str("scope").unwrap_or("system");
        let manager = Systemctl::of(ctx, scope, args.bool("no_block"), args.bool("force"))?;
        reload(&manager, args, ctx)?;
        let Some(unit) = args.nonempty("name") else {
            return Ok(Outcome::ok().with("name", Value::Null).with("status", Dict::new()));
        };
        let request =
            Request { state: args.str("state"), enabled: args.flag("enabled"), masked: args.flag("masked") };
        manage(&manager, ctx, unit, request)
    }
}

/// Manages a unit for a module that writes its unit file. The unit starts with the current file, even if it failed too
/// often before.
pub fn run_unit(
    ctx: &Ctx,
    unit: &str,
    state: Option<&str>,
    enabled: Option<bool>,
    no_block: bool,
) -> Result<Outcome, Failure> {
    let manager = Systemctl::of(ctx, "system", no_block, false)?;
    let before = systemd::properties(&manager.call_on("show", unit, &[])?.stdout_text());
    let is = |name, value| property(&before, name) == value;
    // The usual case needs no second look at the unit, and each call of `systemctl` keeps a member down for longer.
    let is_ready =
        is("LoadState", "loaded") && is("NeedDaemonReload", "no") && is("UnitFileState", "enabled");
    let starts = no_block && (is("ActiveState", "inactive") || is("ActiveState", "failed"));
    if state == Some("started")
        && enabled == Some(true)
        && is_ready
        && (starts || is("ActiveState", "active"))
    {
        if starts && !ctx.check {
            forget_failures(&manager, unit)?;
            apply(&manager, unit, Change::Do("start"))?;
        }
        let mut outcome = Outcome::ok().with("name", unit).with("status", before);
        outcome.set_changed(starts);
        return Ok(outcome.with("enabled", true).with("state", "started"));
    }
    // otherwise `enable` also updates the links of the package's SysV script, and reloads systemd twice for that
    let manager =
        if enabled == Some(true) && is("SourcePath", "") { manager.without_scripts() } else { manager };
    if matches!(state, Some("started" | "restarted")) && !ctx.check {
        // The task that wrote the unit file may have been interrupted before systemd read it.
        if is("NeedDaemonReload", "yes") {
            manager.call(&["daemon-reload"])?;
        }
        if no_block && (state == Some("restarted") || !is("ActiveState", "active")) {
            forget_failures(&manager, unit)?;
        }
    }
    let outcome = manage(&manager, ctx, unit, Request { state, enabled, masked: None })?;
    if no_block && matches!(state, Some("restarted" | "stopped")) && !ctx.check {
        wait_for_end(&manager, ctx, unit, property(&before, "MainPID"))?;
    }
    Ok(outcome)
}

/// A unit that failed too often is not started again, and a task that does not wait would not notice.
fn forget_failures(manager: &Systemctl<'_>, unit: &str) -> Result<(), Failure> {
    manager.call_on("reset-failed", unit, &[]).map(drop)
}

/// Waits until a unit's old process has ended. A busy host may begin to stop it many seconds after the request, and
/// until then the process responds like one that has been restarted.
fn wait_for_end(manager: &Systemctl<'_>, ctx: &Ctx, unit: &str, process: &str) -> Result<(), Failure> {
    if matches!(process, "" | "0") {
        return Ok(());
    }
    let began = Instant::now();
    loop {
        let shown = manager.call_on("show", unit, &["-p", "MainPID"])?;
        if property(&systemd::properties(&shown.stdout_text()), "MainPID") != process {
            return Ok(());
        }
        if began.elapsed() > STOP_TIMEOUT {
            return Err(Failure::new(format!(
                "{unit}: process {process} is still running after {} s",
                STOP_TIMEOUT.as_secs()
            )));
        }
        ctx.sleep(Duration::from_millis(50))?;
    }
}

fn manage(manager: &Systemctl<'_>, ctx: &Ctx, unit: &str, request: Request<'_>) -> Result<Outcome, Failure> {
    if let Some(glob) = unit.chars().find(|c| "*?[".contains(*c)) {
        return Err(Failure::new(format!(
            "This module does not currently support using glob patterns, found '{glob}' in service name: {unit}"
        )));
    }
    let mut seen = observe(manager, unit, request)?;
    let mut outcome = Outcome::ok().with("name", unit).with("status", seen.status.clone());
    // First, since a mask hides whether a unit is enabled. A unit that is not installed yet can be masked, too, so that its
    // package does not start it.
    let mask = mask_change(request, &seen).filter(|_| !ctx.check);
    if let Some(mask) = mask {
        apply(manager, unit, mask)?;
        seen.masked = request.masked;
        seen.enabled = request.enabled.map(|_| is_enabled(manager, unit)).transpose()?;
    }
    let (planned, state) = changes(unit, request, &seen)?;
    if let Some(enabled) = request.enabled {
        outcome.set("enabled", enabled);
    }
    if let Some(state) = state {
        outcome.set("state", state);
    }
    outcome.set_changed(mask.is_some() || !planned.is_empty());
    if request.state.is_some() && seen.offline {
        outcome = outcome.warn(
            "Target is a chroot or systemd is offline. This can lead to false positives or prevent the init system tools from working.",
        );
    }
    if !ctx.check {
        planned.iter().try_for_each(|change| apply(manager, unit, *change))?;
    }
    if request.state.is_some() && !seen.status.contains_key("ActiveState") && !seen.offline {
        return Err(Failure::new("Service is in unknown state").with("status", seen.status));
    }
    Ok(outcome)
}

fn reload(manager: &Systemctl<'_>, args: &Args, ctx: &Ctx) -> Result<(), Failure> {
    for (request, verb) in [("daemon_reload", "daemon-reload"), ("daemon_reexec", "daemon-reexec")] {
        if !args.bool(request) {
            continue;
        }
        ctx.end_if_tentative()?;
        if ctx.check {
            continue;
        }
        let output = manager.call(&[verb])?;
        if !output.ok() {
            let (rc, err) = (output.rc, output.stderr_text());
            return Err(Failure::new(format!("failure {rc} during {verb}: {err}")));
        }
    }
    Ok(())
}

fn observe(manager: &Systemctl<'_>, unit: &str, request: Request<'_>) -> Result<UnitState, Failure> {
    let mut seen = UnitState { found: systemd::has_init_script(unit), ..UnitState::default() };
    let shown = manager.call_on("show", unit, &[])?;
    if shown.ok() && !systemd::was_ignored(&shown) {
        seen.status = systemd::properties(&shown.stdout_text());
        let load = property(&seen.status, "LoadState");
        if !seen.status.is_empty() && load != "not-found" {
            seen.found = true;
            let error = property(&seen.status, "LoadError");
            if load != "masked" && !error.is_empty() {
                return Err(Failure::new(format!("Error loading unit file '{unit}': {error}")));
            }
        }
    } else {
        let known = manager.call_on("is-enabled", unit, &[])?.ok()
            || manager.call_on("list-unit-files", unit, &[])?.ok();
        seen.found |= known;
        if !known {
            // Check whether systemd runs at all. If not, its output is the better message.
            let probe = manager.call(&[])?;
            if !probe.ok() {
                let message = if probe.stderr.is_empty() { probe.stdout_text() } else { probe.stderr_text() };
                return Err(
                    Failure::of_command(message.trim_end(), &probe).with("cmd", manager.command_line())
                );
            }
        }
    }
    if request.masked.is_some() {
        let output = manager.call_on("is-enabled", unit, &[])?;
        seen.masked = Some(output.stdout_text().trim() == "masked");
    }
    if request.enabled.is_some() && (seen.found || request.masked.is_some()) {
        seen.enabled = Some(is_enabled(manager, unit)?);
    }
    seen.offline = !seen.status.contains_key("ActiveState")
        && (systemd::is_chroot() || std::env::var("SYSTEMD_OFFLINE").is_ok_and(|value| value == "1"));
    Ok(seen)
}

fn is_enabled(manager: &Systemctl<'_>, unit: &str) -> Result<bool, Failure> {
    let output = manager.call_on("is-enabled", unit, &["-l"])?;
    let printed = output.stdout_text();
    let by_script = output.rc == 1
        && systemd::has_init_script(unit)
        && (!printed.trim().ends_with("disabled") || systemd::script_is_enabled(unit, None));
    Ok(by_script || systemd::says_enabled(output.rc, &printed))
}

fn mask_change(request: Request<'_>, seen: &UnitState) -> Option<Change> {
    request.masked.filter(|want| seen.masked == Some(!want)).map(Change::Mask)
}

/// The calls that lead to the requested state, and the `state` to report.
fn changes<'a>(
    unit: &str,
    request: Request<'a>,
    seen: &UnitState,
) -> Result<(Vec<Change>, Option<&'a str>), Failure> {
    let mut planned = Vec::from_iter(mask_change(request, seen));
    if request.enabled.is_none() && request.state.is_none() {
        return Ok((planned, None));
    }
    if !seen.found {
        return Err(super::service::not_found(unit, "host"));
    }
    if let (Some(want), Some(enabled)) = (request.enabled, seen.enabled)
        && want != enabled
    {
        planned.push(Change::Enable(want));
    }
    let Some(state) = request.state else { return Ok((planned, None)) };
    let active = property(&seen.status, "ActiveState");
    if active.is_empty() {
        return Ok((planned, Some(state)));
    }
    let running = matches!(active, "active" | "activating");
    let (action, reported) = match state {
        "started" => ((!running).then_some("start"), "started"),
        "stopped" => ((running || active == "deactivating").then_some("stop"), "stopped"),
        _ if !running => (Some("start"), "started"),
        "restarted" => (Some("restart"), "started"),
        _ => (Some("reload"), "started"),
    };
    planned.extend(action.map(Change::Do));
    Ok((planned, Some(reported)))
}

fn apply(manager: &Systemctl<'_>, unit: &str, change: Change) -> Result<(), Failure> {
    let verb = match change {
        Change::Mask(true) => "mask",
        Change::Mask(false) => "unmask",
        Change::Enable(true) => "enable",
        Change::Enable(false) => "disable",
        Change::Do(verb) => verb,
    };
    let output = manager.call_on(verb, unit, &[])?;
    if output.ok() {
        return Ok(());
    }
    let (out, err) = (output.stdout_text(), output.stderr_text());
    Err(Failure::new(match change {
        Change::Mask(_) => format!("Failed to {verb} the service ({unit}): {}", err.trim()),
        Change::Enable(_) => format!("Unable to {verb} service {unit}: {out}{err}"),
        Change::Do(_) => format!("Unable to {verb} service {unit}: {err}"),
    }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_module::{NoContent, run_local};
    use quorate_protocol::Job;
    use quorate_system::process::Cancel;
    use quorate_value::dict;
    use std::os::unix::fs::PermissionsExt as _;
    use std::sync::Arc;

    fn seen(active: &str, enabled: bool, masked: bool) -> UnitState {
        let status = if active.is_empty() {
            Dict::new()
        } else {
            dict! {"ActiveState" => active}
        };
        UnitState {
            status,
            found: active != "missing",
            masked: Some(masked),
            enabled: Some(enabled),
            offline: false,
        }
    }

    fn plan(task: &str, seen: &UnitState) -> String {
        let mut request = Request::default();
        for part in task.split_whitespace() {
            match part.split_once('=').unwrap() {
                ("state", state) => request.state = Some(state),
                ("enabled", flag) => request.enabled = Some(flag == "yes"),
                (_, flag) => request.masked = Some(flag == "yes"),
            }
        }
        match changes("u", request, seen) {
            Ok((planned, state)) => {
                let verbs: Vec<String> = planned
                    .iter()
                    .map(|change| match change {
                        Change::Mask(flag) => format!("mask:{flag}"),
                        Change::Enable(flag) => format!("enable:{flag}"),
                        Change::Do(verb) => (*verb).to_owned(),
                    })
                    .collect();
                format!("{} -> {}", verbs.join(" "), state.unwrap_or("-"))
            }
            Err(failure) => failure.message().to_owned(),
        }
    }

    #[rustfmt::skip] // aligned as a table
    #[test]
    fn required_actions_follow_the_unit_state() {
        for (task, active, enabled, masked, expected) in [
            ("state=started",                "active",       true,  false, " -> started"),
            ("state=started",                "activating",   true,  false, " -> started"),
            ("state=started",                "inactive",     true,  false, "start -> started"),
            ("state=started",                "failed",       true,  false, "start -> started"),
            ("state=started",                "deactivating", true,  false, "start -> started"),
            ("state=stopped",                "active",       true,  false, "stop -> stopped"),
            ("state=stopped",                "deactivating", true,  false, "stop -> stopped"),
            ("state=stopped",                "failed",       true,  false, " -> stopped"),
            ("state=restarted",              "active",       true,  false, "restart -> started"),
            ("state=restarted",              "inactive",     true,  false, "start -> started"),
            ("state=reloaded",               "active",       true,  false, "reload -> started"),
            ("state=reloaded",               "inactive",     true,  false, "start -> started"),
            ("enabled=yes",                  "active",       false, false, "enable:true -> -"),
            ("enabled=yes",                  "active",       true,  false, " -> -"),
            ("enabled=no state=stopped",     "active",       true,  false, "enable:false stop -> stopped"),
            ("masked=yes state=stopped",     "active",       true,  false, "mask:true stop -> stopped"),
            ("masked=no enabled=yes",        "inactive",     false, true,  "mask:false enable:true -> -"),
            ("masked=yes",                   "missing",      false, false, "mask:true -> -"),
            ("state=started",                "missing",      false, false, "Could not find the requested service u: host"),
            ("enabled=no",                   "missing",      false, false, "Could not find the requested service u: host"),
            ("state=started",                "",             true,  false, " -> started"),
        ] {
            assert_eq!(plan(task, &seen(active, enabled, masked)), expected, "{task} on {active}");
        }
    }

    /// `systemctl` on a busy host: the old process is only stopped some time after the request.
    const BUSY: &str = r#"#!/bin/sh
cd "${0%/*}" || exit 1
case "$*" in
  *restart*) { sleep 0.5; echo 2 >pid; } >/dev/null 2>&1 & ;;
  *show*) echo LoadState=loaded; echo ActiveState=active; echo "MainPID=$(cat pid)" ;;
esac
"#;

    #[test]
    fn restart_without_waiting_returns_after_the_old_process_has_ended() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join("pid"), "1\n").unwrap();
        let program = dir.path().join("systemctl");
        std::fs::write(&program, BUSY).unwrap();
        std::fs::set_permissions(&program, std::fs::Permissions::from_mode(0o755)).unwrap();
        let path = format!("{}:/usr/bin:/bin", dir.path().display());
        let job = Job {
            module: "etcd_service".into(),
            args: dict! {"state" => "restarted", "no_block" => true},
            environment: vec![("PATH".into(), path)],
            ..Job::default()
        };
        let result = run_local(&job, Arc::new(NoContent), &Cancel::default()).unwrap();
        assert_eq!(result.get("changed"), Some(&Value::from(true)), "{result:?}");
        assert_eq!(std::fs::read_to_string(dir.path().join("pid")).unwrap(), "2\n");
    }
}
