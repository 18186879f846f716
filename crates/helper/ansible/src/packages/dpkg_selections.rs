//! `dpkg_selections`: sets the selection state of a package in dpkg, such as `hold`.

use quorate_module::args::Args;
use quorate_module::spec::{Param, Spec};
use quorate_module::{Ctx, Diff, Failure, Module, Outcome};
use quorate_value::dict;

/// The `dpkg_selections` module.
pub struct DpkgSelections;

static SPEC: Spec =
    Spec::new("dpkg_selections", "Sets the dpkg selection state of a package, such as `hold`.")
        .diff()
        .params(&[
            Param::str("name").operand().required().doc("Name of the package."),
            Param::str("selection")
                .required()
                .choices(&["install", "hold", "deinstall", "purge"])
                .doc("New selection state of the package. `hold` keeps its current version."),
        ]);

impl Module for DpkgSelections {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let (name, wanted) = (args.text("name"), args.text("selection"));
        let dpkg = ctx.program("dpkg")?;
        let output = ctx.run(&ctx.command([dpkg.as_str(), "--get-selections", name]).env("LC_ALL", "C"))?;
        let text = output.stdout_text();
        let Some(current) = text.split_whitespace().nth(1) else {
            return Err(Failure::new(format!(
                "Failed to find package '{name}' to perform selection '{wanted}'."
            )));
        };
        let changed = current != wanted;
        if changed && !ctx.check {
            let command =
                ctx.command([dpkg.as_str(), "--set-selections"]).input(format!("{name} {wanted}\n"));
            ctx.run_ok(&command, "dpkg rejected the selection")?;
        }
        let outcome = Outcome::changed_if(changed).with("before", current).with("after", wanted);
        Ok(if changed {
            outcome.diff(Diff::dicts(dict! {"selection" => current}, dict! {"selection" => wanted}))
        } else {
            outcome
        })
    }
}
