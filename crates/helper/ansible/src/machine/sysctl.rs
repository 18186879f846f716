//! `sysctl`: kernel parameters, in a file and optionally in the running kernel.

use quorate_module::args::Args;
use quorate_module::files::{self, WantedAttributes};
use quorate_module::spec::{CheckSupport, Param, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_system::process::Output;

/// The `sysctl` module.
pub struct Sysctl;

static SPEC: Spec = Spec::new("sysctl", "Sets kernel parameters.")
    .collection("ansible.posix")
    .check(CheckSupport::Exact)
    .params(&[
        Param::str("name")
            .operand()
            .required()
            .aliases(&["key"])
            .doc("Kernel parameter, such as `vm.swappiness`."),
        Param::str("value").aliases(&["val"]).doc("Value of the parameter."),
        Param::str("state")
            .choices(&["present", "absent"])
            .default_str("present")
            .doc("Whether the parameter should be in the file."),
        Param::bool("ignoreerrors")
            .default_bool(false)
            .doc("Ignores parameters that the kernel does not support."),
        Param::bool("reload")
            .default_bool(true)
            .doc("Loads the file into the running kernel (`sysctl -p`) after a change."),
        Param::path("sysctl_file").default_str("/etc/sysctl.conf").doc("File for the parameter."),
        Param::bool("sysctl_set").default_bool(false).doc("Also sets the value in the running kernel."),
    ])
    .required_if(&[quorate_module::spec::RequiredIf::str("state", "present", &["value"])]);

impl Module for Sysctl {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn edits_a_file(&self) -> bool {
        true
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let name = args.text("name").trim();
        if name.is_empty() {
            return Err(Failure::new("name cannot be blank"));
        }
        if args.text("state") == "present" && args.text("value").trim().is_empty() {
            return Err(Failure::new("value cannot be blank"));
        }
        let wanted = (args.text("state") == "present").then(|| normalize(args.text("value")));
        let path = args.text("sysctl_file");
        let before = match files::read_text(path) {
            Ok(text) => text,
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => String::new(),
            Err(error) => return Err(files::io_failure("could not read", path, &error)),
        };
        let after = changed_file(&before, name, wanted.as_deref());
        let file_changed = after != before;
        let kernel_differs = wanted.as_ref().is_some_and(|wanted| {
            let proc = format!("/proc/sys/{}", proc_path(name));
            !std::fs::read_to_string(proc).is_ok_and(|now| normalize(&now) == *wanted)
        });
        let kernel_changed = kernel_differs && args.bool("sysctl_set");
        // The file may be correct while the kernel has another value. With `reload`, the kernel gets the file's value.
        let stale = kernel_differs && args.bool("reload");
        if ctx.which("sysctl").is_none() {
            ctx.end_if_tentative()?;
        }
        if !ctx.check {
            let program = ctx.program("sysctl")?;
            let call = |words: &[&str]| -> Result<Output, Failure> {
                let mut command = ctx.command([&program]).env("LC_ALL", "C");
                if args.bool("ignoreerrors") {
                    command = command.arg("-e");
                }
                ctx.run(&command.args(words.iter().copied()))
            };
            if let Some(wanted) = wanted.as_ref().filter(|_| kernel_changed) {
                let output = call(&["-w", &format!("{name}={wanted}")])?;
                if !output.ok() || !output.stderr.is_empty() && !args.bool("ignoreerrors") {
                    let printed = output.stdout_text() + &output.stderr_text();
                    return Err(Failure::new(format!("setting {name} failed: {printed}")));
                }
            }
            if file_changed {
                files::write_text(path, &after, &WantedAttributes::default())?;
            }
            if args.bool("reload") && (file_changed || stale || kernel_changed) {
                let output = call(&["-p", path])?;
                if !output.ok() {
                    return Err(Failure::new(format!("Failed to reload sysctl: {}", output.stderr_text())));
                }
            }
        }
        Ok(Outcome::changed_if(file_changed || kernel_changed || stale))
    }
}

/// Normalizes a value, so that it can be compared. The kernel separates several numbers by tabs.
fn normalize(value: &str) -> String {
    let value = match value.trim().to_lowercase().as_str() {
        "yes" | "true" | "on" => "1".to_owned(),
        "no" | "false" | "off" => "0".to_owned(),
        _ => value.trim().to_owned(),
    };
    value.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// The path of a parameter below `/proc/sys`. Names with slashes are used for interfaces with dots:
/// `net/ipv4/conf/eth0.100/…`.
fn proc_path(name: &str) -> String {
    match name.find(['.', '/']) {
        Some(at) if name[at..].starts_with('/') => name.to_owned(),
        _ => name
            .chars()
            .map(|c| match c {
                '.' => '/',
                '/' => '.',
                c => c,
            })
            .collect(),
    }
}

/// The text of the file with the parameter set or removed.
fn changed_file(text: &str, name: &str, wanted: Option<&str>) -> String {
    let mut lines: Vec<String> = Vec::new();
    let mut done = false;
    for line in text.lines() {
        let trimmed = line.trim();
        let entry = (!trimmed.starts_with(['#', ';'])).then(|| trimmed.split_once('=')).flatten();
        match entry {
            Some((key, value)) if key.trim() == name => match wanted {
                Some(wanted) if !done => {
                    done = true;
                    lines.push(if normalize(value) == wanted {
                        line.to_owned()
                    } else {
                        format!("{name}={wanted}")
                    });
                }
                _ => {}
            },
            _ => lines.push(line.to_owned()),
        }
    }
    if let Some(wanted) = wanted.filter(|_| !done) {
        lines.push(format!("{name}={wanted}"));
    }
    lines.iter().map(|line| format!("{line}\n")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[rustfmt::skip] // aligned as a table
    #[test]
    fn parameters_are_set_and_removed() {
        for (before, wanted, after) in [
            ("",                          Some("7"), "vm.swappiness=7\n"),
            ("# c\nvm.swappiness = 7\n",  Some("7"), "# c\nvm.swappiness = 7\n"),
            ("vm.swappiness = 9\nx=1\n",  Some("7"), "vm.swappiness=7\nx=1\n"),
            ("vm.swappiness=9\nx=1\nvm.swappiness=8\n", Some("7"), "vm.swappiness=7\nx=1\n"),
            ("#vm.swappiness=9\n",        Some("7"), "#vm.swappiness=9\nvm.swappiness=7\n"),
            ("vm.swappiness=9\nx=1\n",    None,      "x=1\n"),
            ("x=1\n",                     None,      "x=1\n"),
        ] {
            assert_eq!(changed_file(before, "vm.swappiness", wanted), after, "{before:?}");
        }
    }

    #[test]
    fn values_and_paths() {
        assert_eq!(normalize(" 4096\t87380  6291456\n"), "4096 87380 6291456");
        assert_eq!(normalize("Yes"), "1");
        assert_eq!(proc_path("net.ipv4.ip_forward"), "net/ipv4/ip_forward");
        assert_eq!(proc_path("net.ipv4.conf.eth0/100.forwarding"), "net/ipv4/conf/eth0.100/forwarding");
        assert_eq!(proc_path("net/ipv4/conf/eth0.100/forwarding"), "net/ipv4/conf/eth0.100/forwarding");
    }
}
