//! `assemble`: joins the files of a directory on the host into one file, sorted by name.
//!
//! For a directory on the controller, the controller calls [`join_files`] and runs `copy`.

use super::copy::single::run_validate;
use quorate_module::args::Args;
use quorate_module::files::fragments::{join_files, unescape};
use quorate_module::files::{self, Algorithm, Replacement};
use quorate_module::spec::{Param, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use std::io::Write as _;
use std::path::Path;

/// The `assemble` module.
pub struct Assemble;

static SPEC: Spec = Spec::new("assemble", "Joins the files of a directory into one file.")
    .params(&[
        Param::path("src").required().doc("Directory with the files to join."),
        Param::path("dest").required().doc("Path of the resulting file."),
        Param::bool("backup").default_bool(false).doc("Keeps a copy of the previous file."),
        Param::str("delimiter").doc("Text to insert between the files."),
        Param::bool("remote_src")
            .default_bool(true)
            .doc("Whether `src` is on the host. If false, it is on the controller."),
        Param::str("regexp").doc("Joins only files whose names match this regular expression."),
        Param::bool("ignore_hidden").default_bool(false).doc("Leaves out files whose names start with a dot."),
        Param::str("validate")
            .doc("Command that must accept the new file before it replaces the old one; `%s` is the path of the new file."),
        Param::bool("decrypt").default_bool(true).doc("Decrypts vaulted files on the controller."),
    ])
    .files()
    .diff();

impl Module for Assemble {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let (src, dest) = (args.text("src"), args.text("dest"));
        if !Path::new(src).exists() {
            return Err(Failure::new(format!("Source ({src}) does not exist")));
        }
        if !Path::new(src).is_dir() {
            return Err(Failure::new(format!("Source ({src}) is not a directory")));
        }
        let delimiter =
            args.str("delimiter").map(unescape).map(|it| if it.ends_with('\n') { it } else { it + "\n" });
        let content = join_files(src, delimiter.as_deref(), args.str("regexp"), args.bool("ignore_hidden"))?;
        let (checksum, md5) = (Algorithm::Sha1.digest(&content), Algorithm::Md5.digest(&content));
        let current = Path::new(dest).is_file().then(|| Algorithm::Sha1.digest_file(dest).ok()).flatten();
        let differs = current.as_ref() != Some(&checksum);
        let wanted = args.wanted_attributes();
        let mut outcome = Outcome::changed_if(differs)
            .with("src", src)
            .with("dest", dest)
            .with("checksum", checksum)
            .with("md5sum", md5);
        if differs {
            if let Some(template) = args.nonempty("validate").filter(|template| !template.contains("%s")) {
                return Err(Failure::new(format!("validate must contain %s: {template}")));
            }
            // also a link to one, which would be replaced
            if Path::new(dest).is_dir() {
                return Err(Failure::new(format!("Destination {dest} is a directory")));
            }
            if !ctx.check {
                let mut replacement = Replacement::of(dest, &wanted)?;
                replacement
                    .file()
                    .write_all(&content)
                    .map_err(|error| files::io_failure("could not write", dest, &error))?;
                if let Some(template) = args.nonempty("validate") {
                    let output = run_validate(template, replacement.temporary(), ctx)?;
                    if !output.ok() {
                        return Err(Failure::new(format!(
                            "failed to validate: rc:{} error:{}",
                            output.rc,
                            output.stderr_text()
                        )));
                    }
                    let validation = quorate_value::dict! {"rc" => output.rc, "stdout" => output.stdout_text(), "stderr" => output.stderr_text()};
                    outcome.set("validation", validation);
                }
                if args.bool("backup")
                    && let Some(copy) = files::backup(dest)?
                {
                    outcome.set("backup_file", copy);
                }
                replacement.commit()?;
            }
        }
        if !ctx.check || Path::new(dest).exists() {
            let changed = wanted.apply(dest, ctx, None)? || outcome.is_changed();
            outcome.set_changed(changed);
        }
        Ok(outcome.msg("OK"))
    }
}
