//! `service`: starts, stops and enables services with the host's service manager.
//!
//! `systemd_service` handles hosts with systemd, and `sysvinit` hosts with init scripts. OpenRC is handled here.
//!
//! Not here: the detection of the service manager (`facts::service_manager`).

use super::{systemd_service, sysvinit};
use quorate_module::args::Args;
use quorate_module::spec::{CheckSupport, Param, Spec};
use quorate_module::{Ctx, Failure, FailureKind, Module, Outcome};
use quorate_system::facts::FactSource;
use quorate_system::facts::service_manager::service_manager;
use quorate_system::process::Output;
use std::time::Duration;

/// The `service` module.
pub struct Service;

static SPEC: Spec =
    Spec::new("service", "Starts, stops and enables services with the host's service manager.")
        .check(CheckSupport::Exact)
        .params(&[
            Param::str("name").aliases(&["service", "unit"]).doc("Name of the service."),
            Param::str("state").choices(&["started", "stopped", "reloaded", "restarted"]).doc(
                "`started` and `stopped` act only when needed; `restarted` always acts; `reloaded` \
                 starts a stopped service.",
            ),
            Param::int("sleep")
                .doc("Seconds to wait between stop and start when restarting; init scripts only."),
            Param::str("pattern")
                .doc("Text that identifies the running process, if the init script has no `status` command."),
            Param::bool("enabled").doc("Whether the service starts at boot."),
            Param::str("runlevel").default_str("default").doc("OpenRC only: runlevel of the service."),
            Param::str("arguments")
                .aliases(&["args"])
                .default_str("")
                .doc("More arguments for the init script; not for systemd."),
            Param::str("use")
                .default_str("auto")
                .doc("Service manager: `systemd`, `sysvinit` or `openrc`. `auto` and `service` detect it."),
            Param::bool("masked").doc("systemd only: as in `systemd_service`."),
            Param::bool("force").doc("systemd only: as in `systemd_service`."),
            Param::bool("no_block").doc("systemd only: as in `systemd_service`."),
            Param::bool("daemon_reload")
                .aliases(&["daemon-reload"])
                .doc("systemd only: as in `systemd_service`."),
            Param::bool("daemon_reexec")
                .aliases(&["daemon-reexec"])
                .doc("systemd only: as in `systemd_service`."),
            Param::str("scope")
                .choices(&["system", "user", "global"])
                .doc("systemd only: as in `systemd_service`."),
        ])
        .required_one_of(&[&["name", "daemon_reload", "daemon_reexec"]])
        .required_by(&[("state", &["name"]), ("enabled", &["name"]), ("masked", &["name"])]);

/// The parameters that only `systemd_service` has.
const OF_SYSTEMD: [&str; 6] = ["daemon_reexec", "daemon_reload", "force", "masked", "no_block", "scope"];

impl Module for Service {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let (name, state, enabled) = (args.text("name"), args.str("state"), args.flag("enabled"));
        let requested = args.text("use");
        let found = service_manager(&FactSource::here(&ctx.environment, Duration::from_secs(10)));
        let manager = match requested.rsplit('.').next().unwrap_or(requested) {
            "auto" | "" => found.as_str(),
            "systemd_service" => "systemd",
            "service" if found == "systemd" => "systemd",
            "service" if found == "openrc" => "openrc",
            "service" => "sysvinit",
            known @ ("systemd" | "sysvinit" | "openrc") => known,
            other => {
                return Err(Failure::new(format!("the service manager `{other}` is not supported"))
                    .with("hint", "use `auto`, `systemd`, `sysvinit` or `openrc`"));
            }
        };
        let unsupported: Vec<&str> = OF_SYSTEMD.into_iter().filter(|name| args.has(name)).collect();
        match manager {
            "systemd" => systemd_service::SystemdService.run(args, ctx),
            _ if !unsupported.is_empty() => Err(Failure::new(format!(
                "Unsupported parameters for (service) module: {}. They need systemd, and the service manager is {manager}.",
                unsupported.join(", ")
            ))),
            _ if state.is_none() && enabled.is_none() => {
                Err(Failure::new("one of the following is required: state, enabled"))
            }
            // the programs of these service managers would read it as an option
            _ if name.starts_with('-') => Err(not_found(name, "host")),
            "openrc" => openrc(args, ctx),
            // An init script works with any other init process.
            _ => sysvinit::manage(
                ctx,
                &sysvinit::WantedState {
                    name,
                    state,
                    enabled,
                    pattern: args.nonempty("pattern"),
                    arguments: args.text("arguments"),
                    runlevels: &[],
                    sleep: Duration::from_secs(args.int("sleep").unwrap_or(1).try_into().unwrap_or(0)),
                    daemonize: false,
                    missing: "host",
                },
            ),
        }
    }
}

fn openrc(args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
    let name = args.text("name");
    let runlevel = args.text("runlevel");
    let rc = |verb: &str| -> Result<Output, Failure> {
        let program = ctx.program("rc-service")?;
        let more = quorate_system::shlex::split(args.text("arguments"))?;
        ctx.run(&ctx.command([program.as_str(), name, verb]).args(more).env("LC_ALL", "C"))
    };
    let mut outcome = Outcome::ok().with("name", name);
    let mut changed = false;
    if let Some(want) = args.flag("enabled") {
        let program = ctx.program("rc-update")?;
        let shown =
            ctx.run_ok(&ctx.command([program.as_str(), "show", runlevel]), "`rc-update show` failed")?;
        if openrc_enables(&shown.stdout_text(), name, runlevel) != want {
            changed = true;
            if !ctx.check {
                let verb = if want { "add" } else { "delete" };
                let output = ctx.run(&ctx.command([program.as_str(), verb, name, runlevel]))?;
                if !output.ok() {
                    let err = output.stderr_text();
                    return Err(Failure::new(format!(
                        "exit status {} from `rc-update {verb} {name} {runlevel}`: {err}",
                        output.rc
                    )));
                }
            }
        }
        outcome.set("enabled", want);
    }
    if let Some(state) = args.str("state") {
        let status = rc("status")?;
        let printed = status.stdout_text() + &status.stderr_text();
        if printed.contains("does not exist") {
            return Err(not_found(name, "host"));
        }
        let running = status.ok() || printed.contains("crashed") && state == "stopped";
        let verbs = verbs(state, running);
        changed |= !verbs.is_empty();
        if !ctx.check {
            for verb in verbs {
                let output = rc(verb)?;
                if !output.ok() {
                    let message =
                        if output.stderr.is_empty() { output.stdout_text() } else { output.stderr_text() };
                    return Err(Failure::new(message));
                }
            }
        }
        outcome.set("state", if state == "stopped" { "stopped" } else { "started" });
    }
    outcome.set_changed(changed);
    Ok(outcome)
}

/// The OpenRC commands that bring a service into a state.
fn verbs(state: &str, running: bool) -> &'static [&'static str] {
    match (state, running) {
        ("started", true) | ("stopped", false) => &[],
        ("stopped", true) => &["stop"],
        ("restarted", true) => &["restart"],
        ("reloaded", true) => &["reload"],
        _ => &["start"],
    }
}

/// Whether `rc-update show` lists a service in a runlevel.
fn openrc_enables(shown: &str, name: &str, runlevel: &str) -> bool {
    shown.lines().any(|line| {
        line.split_once('|').is_some_and(|(service, levels)| {
            service.trim() == name && levels.split_whitespace().any(|level| level == runlevel)
        })
    })
}

/// The failure for a service that does not exist. `place` is where the module has searched for it.
pub(crate) fn not_found(name: &str, place: &str) -> Failure {
    Failure::new(format!("Could not find the requested service {name}: {place}"))
        .of_kind(FailureKind::NoSuchUnit)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn openrc_runlevels() {
        let shown = "                 crond | default\n              chronyd |\n              modules | boot default\n";
        for (name, level, expected) in [
            ("crond", "default", true),
            ("chronyd", "default", false),
            ("modules", "boot", true),
            ("cron", "default", false),
        ] {
            assert_eq!(openrc_enables(shown, name, level), expected, "{name}");
        }
    }

    #[test]
    fn openrc_verbs() {
        for (state, running, expected) in [
            ("started", true, ""),
            ("started", false, "start"),
            ("stopped", false, ""),
            ("stopped", true, "stop"),
            ("restarted", false, "start"),
            ("reloaded", true, "reload"),
            ("reloaded", false, "start"),
        ] {
            assert_eq!(verbs(state, running).join(" "), expected, "{state} {running}");
        }
    }
}
