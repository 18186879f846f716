//! `kernel_blacklist`: manages the blacklist of kernel modules, which are not loaded automatically.

use quorate_module::args::Args;
use quorate_module::files::{self, WantedAttributes};
use quorate_module::spec::{Param, Spec};
use quorate_module::{Ctx, Diff, Failure, Module, Outcome};
use quorate_value::{Dict, Value, dict};

/// The `kernel_blacklist` module.
pub struct KernelBlacklist;

static SPEC: Spec = Spec::new("kernel_blacklist", "Adds a kernel module to the blacklist, or removes it.")
    .collection("community.general")
    .params(&[
        Param::str("name").required().doc("Name of the kernel module."),
        Param::str("state")
            .choices(&["absent", "present"])
            .default_str("present")
            .doc("Whether the module should be on the blacklist."),
        Param::str("blacklist_file")
            .default_str("/etc/modprobe.d/blacklist-ansible.conf")
            .doc("Path of the blacklist file."),
    ])
    .diff();

impl Module for KernelBlacklist {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let (name, path, state) = (args.text("name"), args.text("blacklist_file"), args.text("state"));
        let read = files::read_text(path);
        let missing = read.as_ref().is_err_and(|error| error.kind() == std::io::ErrorKind::NotFound);
        let text = match read {
            Err(error) if !missing => return Err(files::io_failure("could not read", path, &error)),
            read => read.unwrap_or_default(),
        };
        let before: Vec<String> = text.lines().map(str::to_owned).collect();
        let is_entry = |line: &String| {
            let line = line.split('#').next().unwrap_or_default();
            line.split_whitespace().eq(["blacklist", name])
        };
        let mut after = before.clone();
        if state == "absent" {
            after.retain(|line| !is_entry(line));
        } else if !before.iter().any(is_entry) {
            after.push(format!("blacklist {name}"));
        }
        let differs = before != after;
        if (differs || missing) && !ctx.check {
            let mut text = after.join("\n");
            if !after.is_empty() {
                text.push('\n');
            }
            files::write_text(path, &text, &WantedAttributes::default())?;
        }
        let list = |lines: &[String]| lines.iter().map(String::as_str).collect::<Value>();
        let mut outcome = Outcome::changed_if(differs || missing)
            .with("name", name)
            .with("state", state)
            .with("filename", path)
            .with("lines", list(&after))
            .with("is_blacklisted", after.iter().any(is_entry));
        if differs {
            let side = |lines: &[String]| dict! {"lines" => list(lines)};
            outcome = outcome.diff(Diff::dicts(side(&before), side(&after)));
        } else {
            outcome.set("diff", Dict::new());
        }
        Ok(outcome)
    }
}
