//! `rpm_ostree_upgrade`: installs the newest image of an rpm-ostree host, which it uses from the next boot.

use quorate_module::args::Args;
use quorate_module::spec::{CheckSupport, Param, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};

/// The `rpm_ostree_upgrade` module.
pub struct RpmOstreeUpgrade;

static SPEC: Spec = Spec::new("rpm_ostree_upgrade", "Upgrades the image of an rpm-ostree host.")
    .collection("ansible.posix")
    .check(CheckSupport::None)
    .visible_to_others()
    .params(&[
        Param::str("os")
            .default_str("")
            .doc("Name of the operating system to upgrade, if the host has several."),
        Param::bool("cache_only").default_bool(false).doc("Uses only data that is already downloaded."),
        Param::bool("allow_downgrade").default_bool(false).doc("Accepts an older image."),
        Param::bool("peer")
            .default_bool(false)
            .doc("Connects to the rpm-ostree daemon directly instead of over D-Bus."),
    ]);

impl Module for RpmOstreeUpgrade {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        if !super::rhel_rpm_ostree::is_booted() {
            return Err(Failure::new(
                "Module rpm_ostree_upgrade is only applicable for rpm-ostree based systems.",
            ));
        }
        let mut command = ctx.command([ctx.program("rpm-ostree")?, "upgrade".into()]);
        if let Some(name) = args.nonempty("os") {
            command = command.args(["--os", name]);
        }
        for (flag, word) in
            [("cache_only", "--cache-only"), ("allow_downgrade", "--allow-downgrade"), ("peer", "--peer")]
        {
            if args.bool(flag) {
                command = command.arg(word);
            }
        }
        let output = ctx.run(&command)?;
        if !output.ok() {
            return Err(Failure::of_command(output.stderr_text(), &output));
        }
        let text = output.stdout_text();
        Ok(Outcome::changed_if(!text.contains("No upgrade available.")).msg(text))
    }
}
