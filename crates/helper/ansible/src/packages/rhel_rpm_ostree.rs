//! `rhel_rpm_ostree`: checks whether packages are in the image that a host runs. They cannot be installed there.

use quorate_module::args::Args;
use quorate_module::spec::{ConstValue, Param, ParamType, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};

/// The `rhel_rpm_ostree` module.
pub struct RhelRpmOstree;

static SPEC: Spec =
    Spec::new("rhel_rpm_ostree", "Checks whether packages are in the image of an rpm-ostree host.")
        .collection("ansible.posix")
        .params(&[
            Param::list("name", ParamType::Str)
                .operand()
                .aliases(&["pkg"])
                .default(ConstValue::List(&[]))
                .doc("Packages to check."),
            Param::str("state")
                .choices(&["absent", "installed", "latest", "present", "removed"])
                .doc("Whether the image should have the packages. Nothing is installed or removed."),
        ]);

/// Whether this host runs an rpm-ostree image.
pub(crate) fn is_booted() -> bool {
    std::path::Path::new("/run/ostree-booted").exists()
}

impl Module for RhelRpmOstree {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        if !is_booted() {
            return Err(Failure::new(
                "Module rhel_rpm_ostree is only applicable for rpm-ostree based systems.",
            ));
        }
        let rpm = ctx.program("rpm")?;
        let wanted = !matches!(args.text("state"), "absent" | "removed");
        let mut wrong = Vec::new();
        let names = args.strings("name");
        for name in names
            .iter()
            .flat_map(|names| names.split(','))
            .map(str::trim)
            .filter(|it| !matches!(*it, "" | "*"))
        {
            let found = ctx.run(&ctx.command([rpm.as_str(), "-q", "--whatprovides", name]))?.ok();
            if found != wanted {
                wrong.push(name.to_owned());
            }
        }
        if wrong.is_empty() {
            return Ok(Outcome::ok().msg("No changes made."));
        }
        let (are, cure) = if wanted { ("absent from", "Add them to") } else { ("in", "Remove them from") };
        Err(Failure::new(format!(
            "These packages are {are} the image that this host runs: {}. {cure} the image's blueprint.",
            wrong.join(", ")
        )))
    }
}
