//! `modprobe`: loads and unloads kernel modules, now and at boot.

use quorate_module::args::Args;
use quorate_module::files::{self, WantedAttributes};
use quorate_module::spec::{Param, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use std::path::Path;

/// The `modprobe` module.
pub struct Modprobe;

static SPEC: Spec =
    Spec::new("modprobe", "Loads and unloads kernel modules.").collection("community.general").params(&[
        Param::str("name").operand().required().doc("Name of the kernel module."),
        Param::str("state")
            .choices(&["absent", "present"])
            .default_str("present")
            .doc("Whether the module should be loaded."),
        Param::str("params").default_str("").doc("Parameters of the module."),
        Param::str("persistent")
            .choices(&["disabled", "absent", "present"])
            .default_str("disabled")
            .doc("Whether the module is loaded at boot; `disabled` does not change this."),
    ]);

impl Module for Modprobe {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let (name, state) = (args.text("name"), args.text("state"));
        let with_entries = |failure: Failure| {
            failure.with("name", name).with("params", args.text("params")).with("state", state)
        };
        let loaded = is_loaded(name);
        let mut changed = loaded != (state == "present");
        if changed && !ctx.check {
            let program = ctx.program("modprobe")?;
            let mut command = ctx.command([&program]).env("LC_ALL", "C");
            if state == "absent" {
                command = command.arg("-r");
            }
            let words = quorate_system::shlex::split(args.text("params"))?;
            command = command.arg(name);
            if state == "present" {
                command = command.args(words);
            }
            let output = ctx.run(&command)?;
            if !output.ok() {
                return Err(with_entries(Failure::of_command(output.stderr_text(), &output)));
            }
        }
        if args.text("persistent") != "disabled" {
            changed |= persist(args, ctx)?;
        }
        Ok(Outcome::changed_if(changed)
            .with("name", name)
            .with("params", args.text("params"))
            .with("state", state))
    }
}

/// Whether the kernel module is loaded or built in.
fn is_loaded(name: &str) -> bool {
    let name = name.replace('-', "_");
    let modules = std::fs::read_to_string("/proc/modules").unwrap_or_default();
    if modules.lines().any(|line| line.split_whitespace().next() == Some(&name)) {
        return true;
    }
    let release = rustix::system::uname().release().to_string_lossy().into_owned();
    let built_in =
        std::fs::read_to_string(format!("/lib/modules/{release}/modules.builtin")).unwrap_or_default();
    built_in.lines().any(|line| {
        let file = line.rsplit('/').next().unwrap_or_default();
        file.trim_end_matches(".ko").replace('-', "_") == name
    })
}

/// Writes or removes the files that systemd reads at boot. Returns whether anything has changed.
fn persist(args: &Args, ctx: &Ctx) -> Result<bool, Failure> {
    let name = args.text("name");
    let wanted = args.text("persistent") == "present";
    let options = args.text("params");
    let load = (format!("/etc/modules-load.d/{name}.conf"), format!("{name}\n"));
    let params = (format!("/etc/modprobe.d/{name}.conf"), format!("options {name} {options}\n"));
    let mut changed = false;
    for (path, text, should_exist) in
        [(load.0, load.1, wanted), (params.0, params.1, wanted && !options.is_empty())]
    {
        let current = std::fs::read_to_string(&path).ok();
        if should_exist && current.as_deref() != Some(&text) {
            changed = true;
            if !ctx.check {
                files::write(&path, text.as_bytes(), &WantedAttributes::default())?;
            }
        } else if !should_exist && !wanted && current.is_some() && Path::new(&path).exists() {
            changed = true;
            if !ctx.check {
                std::fs::remove_file(&path)
                    .map_err(|error| files::io_failure("could not remove", &path, &error))?;
            }
        }
    }
    Ok(changed)
}
