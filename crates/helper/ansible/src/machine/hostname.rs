//! `hostname`: sets the hostname, both of the running system and for the next boot.
//!
//! Runs `hostnamectl` if the host runs systemd; otherwise changes `/etc/hostname` and the kernel's hostname.

use quorate_module::args::Args;
use quorate_module::files::{self, WantedAttributes};
use quorate_module::spec::{Param, Spec};
use quorate_module::{Ctx, Diff, Failure, Module, Outcome};
use quorate_system::facts::FactSource;
use quorate_system::facts::platform::platform;
use quorate_system::facts::service_manager::service_manager;
use quorate_value::{Dict, dict};
use std::time::Duration;

/// The `hostname` module.
pub struct Hostname;

static SPEC: Spec = Spec::new("hostname", "Sets the hostname.").diff().params(&[
    Param::str("name").operand().required().doc("The new hostname."),
    Param::str("use")
        .choices(&[
            "alpine", "debian", "freebsd", "generic", "macos", "macosx", "darwin", "openbsd", "openrc",
            "redhat", "sles", "solaris", "systemd",
        ])
        .doc("How to set the hostname: `systemd` uses `hostnamectl`; `generic`, `alpine` and `openrc` write `/etc/hostname`. Default: `systemd` if it runs on the host."),
]);

impl Module for Hostname {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let name = args.text("name");
        let host = FactSource::here(&ctx.environment, Duration::from_secs(10));
        let systemd = match args.str("use") {
            Some("systemd") => true,
            Some("freebsd" | "macos" | "macosx" | "darwin" | "openbsd" | "solaris") => {
                return Err(Failure::new("only Linux is supported"));
            }
            Some("generic" | "alpine" | "openrc") => false,
            _ => {
                service_manager(&host) == "systemd"
                    && std::path::Path::new("/run/systemd/system").exists()
                    && ctx.which("hostnamectl").is_some()
            }
        };
        if systemd && name.chars().count() > 64 {
            return Err(Failure::new(
                "name cannot be longer than 64 characters on systemd servers, try a shorter name",
            ));
        }
        let running = rustix::system::uname().nodename().to_string_lossy().into_owned();
        let file = "/etc/hostname";
        let configured = std::fs::read_to_string(file).unwrap_or_default();
        let configured = configured
            .lines()
            .map(str::trim)
            .find(|line| !line.is_empty() && !line.starts_with('#'))
            .unwrap_or("");
        let (running_differs, configured_differs) = (running != name, configured != name);
        if (running_differs || configured_differs) && !ctx.check {
            if systemd {
                let program = ctx.program("hostnamectl")?;
                let command = ctx.command([
                    program.as_str(),
                    "--pretty",
                    "--static",
                    "--transient",
                    "set-hostname",
                    name,
                ]);
                ctx.run_ok(&command, "hostnamectl could not set the hostname")?;
            } else {
                files::write(file, format!("{name}\n").as_bytes(), &WantedAttributes::default())?;
                rustix::system::sethostname(name.as_bytes()).map_err(|error| {
                    Failure::new(format!("could not set the hostname of the running system: {error}"))
                })?;
            }
        }
        let changed = running_differs || configured_differs;
        let known = platform(&host);
        let text = |key: &str| known.get(key).cloned().unwrap_or_default();
        let facts: Dict = dict! {
            "ansible_hostname" => name.split('.').next().unwrap_or_default(),
            "ansible_nodename" => name,
            "ansible_fqdn" => text("fqdn"),
            "ansible_domain" => text("domain"),
        };
        let outcome = Outcome::changed_if(changed).with("name", name).facts(facts);
        Ok(if changed {
            let before = if configured_differs { configured } else { running.as_str() };
            outcome.diff(Diff::texts(format!("hostname = {before}\n"), format!("hostname = {name}\n")))
        } else {
            outcome
        })
    }
}
