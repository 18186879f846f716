//! `sysvinit`: services with System V init scripts.
//!
//! **Invariant:** in check mode, scripts are only called with `status`.
//!
//! Not here: hosts on which systemd or OpenRC starts the scripts (`service` selects the module).

use crate::services::systemd;
use quorate_module::args::Args;
use quorate_module::spec::{Param, ParamType, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_system::process::Output;
use quorate_system::shlex;
use quorate_value::{Dict, Value, dict};
use std::time::Duration;

/// The `sysvinit` module.
pub struct Sysvinit;

static SPEC: Spec = Spec::new("sysvinit", "Starts, stops and enables System V init scripts.")
    .params(&[
        Param::str("name").operand().required().aliases(&["service"]).doc("Name of the init script."),
        Param::str("state")
            .choices(&["started", "stopped", "restarted", "reloaded"])
            .doc("`started` and `stopped` act only when needed; `restarted` and `reloaded` always act."),
        Param::bool("enabled").doc("Whether the service starts at boot."),
        Param::int("sleep").default_int(1).doc("Seconds to wait between stop and start when restarting."),
        Param::str("pattern")
            .doc("Text that identifies the running process, instead of the script's `status` command."),
        Param::str("arguments").aliases(&["args"]).doc("More arguments for the script."),
        Param::list("runlevels", ParamType::Str)
            .doc("Runlevels to enable the service in. Default: those of the script."),
        Param::bool("daemonize")
            .default_bool(false)
            .doc("Runs the script in the background, for scripts that do not do so themselves."),
    ])
    .required_one_of(&[&["state", "enabled"]]);

/// The requested state of a service.
pub(crate) struct WantedState<'a> {
    pub(crate) name: &'a str,
    pub(crate) state: Option<&'a str>,
    pub(crate) enabled: Option<bool>,
    pub(crate) pattern: Option<&'a str>,
    pub(crate) arguments: &'a str,
    pub(crate) runlevels: &'a [String],
    pub(crate) sleep: Duration,
    pub(crate) daemonize: bool,
    /// Where the module searches for the service, for the message if it does not exist. `sysvinit` leaves this empty.
    pub(crate) missing: &'static str,
}

impl Module for Sysvinit {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        manage(
            ctx,
            &WantedState {
                name: args.text("name"),
                state: args.str("state"),
                enabled: args.flag("enabled"),
                pattern: args.nonempty("pattern"),
                arguments: args.text("arguments"),
                runlevels: &args.strings("runlevels"),
                sleep: Duration::from_secs(args.int("sleep").unwrap_or(1).try_into().unwrap_or(0)),
                daemonize: args.bool("daemonize"),
                missing: "",
            },
        )
    }
}

/// Brings a service into the requested state.
pub(crate) fn manage(ctx: &Ctx, request: &WantedState<'_>) -> Result<Outcome, Failure> {
    let name = request.name;
    if !systemd::has_init_script(name) {
        return Err(super::service::not_found(name, request.missing));
    }
    let untouched =
        dict! {"changed" => false, "rc" => Value::Null, "stdout" => Value::Null, "stderr" => Value::Null};
    let mut status = dict! {"enabled" => untouched.clone()};
    let mut changed = false;
    if let Some(want) = request.enabled {
        let differs = if request.runlevels.is_empty() {
            systemd::script_is_enabled(name, None) != want
        } else {
            request.runlevels.iter().any(|level| systemd::script_is_enabled(name, Some(level)) != want)
        };
        let mut entry = untouched.clone();
        if !request.runlevels.is_empty() {
            entry.insert("runlevels", request.runlevels.iter().collect::<Value>());
        }
        if differs {
            changed = true;
            entry.insert("changed", true);
            if !ctx.check {
                report(&mut entry, &enable(ctx, request, want)?);
            }
        }
        status.insert("enabled", entry);
    }
    if let Some(state) = request.state {
        let running = is_running(ctx, request)?;
        let verbs = verbs(state, running);
        let mut entry = untouched;
        if !verbs.is_empty() {
            changed = true;
            entry.insert("changed", true);
        }
        if !ctx.check {
            for (nth, verb) in verbs.iter().enumerate() {
                if nth > 0 {
                    ctx.sleep(request.sleep)?;
                }
                let output = call(ctx, request, verb)?;
                report(&mut entry, &output);
                // The stop in a restart may fail because the service has already stopped.
                let may_fail = *verb == "stop" && verbs.len() > 1;
                if !output.ok() && !may_fail {
                    return Err(Failure::of_command(format!("Failed to {verb} service: {name}"), &output)
                        .with("status", status));
                }
            }
        }
        status.insert(state, entry);
    }
    Ok(Outcome::changed_if(changed).with("name", name).with("status", status))
}

fn report(entry: &mut Dict, output: &Output) {
    entry.insert("rc", output.rc);
    entry.insert("stdout", output.stdout_text());
    entry.insert("stderr", output.stderr_text());
}

/// The arguments with which the script is called to bring its service into a state.
fn verbs(state: &str, running: bool) -> &'static [&'static str] {
    match state {
        "started" if !running => &["start"],
        "stopped" if running => &["stop"],
        "restarted" => &["stop", "start"],
        "reloaded" => &["reload"],
        _ => &[],
    }
}

fn call(ctx: &Ctx, request: &WantedState<'_>, verb: &str) -> Result<Output, Failure> {
    let more = shlex::split(request.arguments)?;
    let name = request.name;
    let script = ["/etc/init.d", "/etc/rc.d/init.d"]
        .map(|directory| format!("{directory}/{name}"))
        .into_iter()
        .find(|file| quorate_system::process::is_executable(file.as_ref()));
    let command = match (ctx.which("service"), script) {
        (Some(service), _) if !request.daemonize => ctx.command([service.as_str(), name, verb]),
        (_, Some(script)) if request.daemonize && verb == "start" => {
            // The process group of the task ends with the task, so the daemon gets a separate one.
            let setsid = ctx.program("setsid")?;
            ctx.command([setsid, "-f".into(), script, verb.into()])
        }
        (_, Some(script)) => ctx.command([script, verb.into()]),
        (_, None) => {
            return Err(super::service::not_found(name, request.missing));
        }
    };
    ctx.run(&command.args(more).env("LC_ALL", "C"))
}

fn is_running(ctx: &Ctx, request: &WantedState<'_>) -> Result<bool, Failure> {
    if let Some(pattern) = request.pattern {
        let own = std::process::id().to_string();
        let processes = std::fs::read_dir("/proc").into_iter().flatten().flatten();
        return Ok(processes
            .filter(|entry| {
                let name = entry.file_name();
                let name = name.to_string_lossy();
                name.bytes().all(|byte| byte.is_ascii_digit()) && name != own
            })
            .filter_map(|entry| std::fs::read(entry.path().join("cmdline")).ok())
            .any(|line| String::from_utf8_lossy(&line).replace('\0', " ").contains(pattern)));
    }
    let output = call(ctx, request, "status")?;
    Ok(says_running(output.rc, &(output.stdout_text() + &output.stderr_text())))
}

/// Whether the result of `status` means that the service runs. If the script ignores the LSB exit codes, its text
/// decides.
fn says_running(rc: i32, printed: &str) -> bool {
    let printed = printed.to_lowercase();
    let no = ["not running", "is stopped", "stopped", "is dead", "inactive"];
    match rc {
        0 => !no.iter().any(|words| printed.contains(words)),
        // Dead with a PID file or lock, or stopped.
        1..=3 => false,
        _ => printed.contains("running") && !no.iter().any(|words| printed.contains(words)),
    }
}

fn enable(ctx: &Ctx, request: &WantedState<'_>, want: bool) -> Result<Output, Failure> {
    let name = request.name;
    let run = |words: &[&str]| ctx.run(&ctx.command(words.iter().copied()).env("LC_ALL", "C"));
    let output = if let Some(program) = ctx.which("update-rc.d") {
        if want {
            let added = run(&[&program, name, "defaults"])?;
            if added.ok() && request.runlevels.is_empty() { run(&[&program, name, "enable"])? } else { added }
        } else {
            run(&[&program, name, "disable"])?
        }
    } else if let Some(program) = ctx.which("chkconfig") {
        let levels = request.runlevels.concat();
        let mut words = vec![program.as_str()];
        if !levels.is_empty() {
            words.extend(["--level", &levels]);
        }
        words.extend([name, if want { "on" } else { "off" }]);
        run(&words)?
    } else {
        return Err(Failure::new(
            "cannot enable or disable the service: neither `update-rc.d` nor `chkconfig` is installed",
        ));
    };
    if output.ok() {
        return Ok(output);
    }
    let verb = if want { "enable" } else { "disable" };
    Err(Failure::of_command(format!("Failed to {verb} service: {name}"), &output))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn status_is_recognised() {
        for (rc, printed, expected) in [
            (0, "cron is running.", true),
            (0, "foo (pid 3) is running...", true),
            (0, "foo is not running", false),
            (0, "foo is stopped", false),
            (3, "foo is running? no", false),
            (1, "foo dead but pid file exists", false),
            (4, "foo is running", true),
            (4, "unknown", false),
        ] {
            assert_eq!(says_running(rc, printed), expected, "{rc} {printed}");
        }
    }

    #[test]
    fn script_arguments_follow_the_state() {
        for (state, running, expected) in [
            ("started", true, ""),
            ("started", false, "start"),
            ("stopped", true, "stop"),
            ("stopped", false, ""),
            ("restarted", false, "stop start"),
            ("reloaded", true, "reload"),
        ] {
            assert_eq!(verbs(state, running).join(" "), expected, "{state} {running}");
        }
    }
}
