//! `patch`: applies or reverts a patch file, with the program `patch`.
//!
//! **Invariant:** a patch that cannot be applied as a whole changes nothing.

use quorate_module::args::Args;
use quorate_module::spec::{Param, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_protocol::hash_from_hex;
use quorate_system::process::Output;

/// The `patch` module.
pub struct Patch;

static SPEC: Spec = Spec::new("patch", "Applies or reverts a patch.")
    .collection("ansible.posix")
    .params(&[
        Param::path("src")
            .required()
            .aliases(&["patchfile"])
            .doc("The patch file, on the controller or, with `remote_src`, on the host."),
        Param::str("_content").hidden().doc("Names `src`'s content; set by the controller."),
        Param::path("dest")
            .aliases(&["originalfile"])
            .doc("File to patch, if the patch is for a single file."),
        Param::path("basedir").doc("Directory that the file names in the patch are relative to."),
        Param::int("strip")
            .default_int(0)
            .doc("Number of leading directories to remove from the file names in the patch."),
        Param::bool("remote_src").default_bool(false).doc("Whether `src` is on the host."),
        Param::str("state")
            .choices(&["absent", "present"])
            .default_str("present")
            .doc("`present` applies the patch, `absent` reverts it."),
        Param::bool("backup").default_bool(false).doc("Keeps numbered copies of the previous files."),
        Param::bool("binary").default_bool(false).doc("Leaves line endings as they are."),
        Param::bool("ignore_whitespace").default_bool(false).doc("Ignores differences in whitespace."),
    ])
    .required_one_of(&[&["dest", "basedir"]]);

impl Module for Patch {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let src = args.text("src");
        let patch = match args.str("_content").and_then(hash_from_hex) {
            Some(hash) => ctx.content(&hash)?.bytes(),
            None => std::fs::read(src),
        };
        let patch = patch.map_err(|_| Failure::new(format!("src {src} doesn't exist or not readable")))?;
        let program = ctx.program("patch")?;
        let reverse = args.text("state") == "absent";
        let call = |reverse: bool, dry: bool| -> Result<Output, Failure> {
            // `--force` prevents prompts, and guesses about whether the patch is reversed.
            let mut words = vec![program.clone(), "--quiet".into(), "--force".into()];
            words.extend(["--reject-file=-".into(), format!("--strip={}", args.int("strip").unwrap_or(0))]);
            words.extend(args.str("basedir").map(|dir| format!("--directory={dir}")));
            for (wanted, word) in [
                (dry, "--dry-run"),
                (reverse, "--reverse"),
                (args.bool("binary"), "--binary"),
                (args.bool("ignore_whitespace"), "--ignore-whitespace"),
                (args.bool("backup") && !dry, "--backup"),
                (args.bool("backup") && !dry, "--version-control=numbered"),
            ] {
                words.extend(wanted.then(|| word.to_owned()));
            }
            words.extend(args.str("dest").map(str::to_owned));
            ctx.run(&ctx.command(words).env("LC_ALL", "C").input(patch.clone()))
        };
        // If the opposite change can be applied, the requested one has been made already.
        if call(!reverse, true)?.ok() {
            return Ok(Outcome::ok());
        }
        let tried = call(reverse, true)?;
        let done = if tried.ok() && !ctx.check { call(reverse, false)? } else { tried };
        if done.ok() {
            return Ok(Outcome::changed());
        }
        let message = if done.stderr.is_empty() { done.stdout_text() } else { done.stderr_text() };
        Err(Failure::new(message))
    }
}
