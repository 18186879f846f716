//! `script`, the part on the host: runs a file that the controller has sent.

use quorate_module::args::Args;
use quorate_module::spec::{CheckSupport, Param, Spec};
use quorate_module::{Ctx, Failure, FileContent, Module, Outcome};
use quorate_protocol::hash_from_hex;
use quorate_system::process::{CommandFailure, errno, write_program};
use quorate_system::scratch::Scratch;
use quorate_system::shlex;
use std::io::{Seek as _, SeekFrom};
use std::path::{Path, PathBuf};

/// The `script` module.
pub struct Script;

static SPEC: Spec = Spec::new("script", "Copies a script from the controller to the host and runs it.")
    .params(&[
        Param::str("_raw_params").doc("The script and its arguments, as written in the task."),
        Param::str("cmd").doc("Path of the script on the controller, followed by its arguments."),
        Param::path("chdir").doc("Directory to run the script in."),
        Param::str("creates").doc(
            "A path, without wildcards and not relative to `chdir`. If it exists, the script does not run.",
        ),
        Param::str("removes").doc("Such a path. If it does not exist, the script does not run."),
        Param::str("executable").doc("Interpreter for the script, such as `/usr/bin/python3`."),
        Param::bool("decrypt")
            .default_bool(true)
            .doc("Decrypts the script on the controller if it is encrypted with Ansible Vault."),
        Param::str("_content").hidden().doc("Names the script; set by the controller."),
        Param::int("_size").hidden().doc("Size of the script; set by the controller."),
        Param::str("_arguments").hidden().doc("Its arguments, as a shell reads them; set by the controller."),
        Param::str("_original_basename").hidden().doc("Name of the script; set by the controller."),
    ])
    .check(CheckSupport::Partial)
    .free_form();

impl Module for Script {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let directory = args.nonempty("chdir").map(str::to_owned);
        let exists = |path: &str| Path::new(ctx.cwd.as_deref().unwrap_or(".")).join(path).exists();
        if let Some(path) = args.nonempty("creates").filter(|path| exists(path)) {
            return Ok(Outcome::ok()
                .with("skipped", true)
                .msg(format!("{path} exists, matching creates option")));
        }
        if let Some(path) = args.nonempty("removes").filter(|path| !exists(path)) {
            return Ok(Outcome::ok()
                .with("skipped", true)
                .msg(format!("{path} does not exist, matching removes option")));
        }
        if let Some(directory) = directory.as_ref().filter(|path| !path.starts_with('/')) {
            return Err(Failure::new(format!("chdir must be an absolute path, not {directory}")));
        }
        if ctx.check {
            let is_known = args.nonempty("creates").or(args.nonempty("removes")).is_some();
            return Ok(if is_known { Outcome::changed() } else { Outcome::ok().with("skipped", true) });
        }
        let hash = args.str("_content").and_then(hash_from_hex);
        let hash =
            hash.ok_or_else(|| Failure::new("the controller did not send the content of the script"))?;
        let name = args.nonempty("_original_basename").unwrap_or("script");
        // the script is deleted when `_scratch` is dropped
        let (_scratch, script) = write_script(ctx, &ctx.content(&hash)?, name)?;
        let mut line = shlex::quote(&script.to_string_lossy());
        if let Some(executable) = args.nonempty("executable") {
            line = format!("{executable} {line}");
        }
        if let Some(arguments) = args.nonempty("_arguments") {
            line = format!("{line} {arguments}");
        }
        let mut command = ctx.command(["/bin/sh", "-c", line.as_str()]);
        if let Some(directory) = directory {
            command = command.directory(directory);
        }
        let output = command.run(&ctx.cancel).map_err(|error| match error {
            CommandFailure::Directory(path, error) => {
                let why = errno(&error);
                Failure::new(format!("The directory '{}' does not exist: {why}", path.to_string_lossy()))
            }
            error => Failure::new(error.to_string()),
        })?;
        if output.ok() {
            return Ok(Outcome::changed().output(&output));
        }
        Err(Failure::of_command("non-zero return code", &output).with("changed", true))
    }
}

/// Writes the script to a file that only this user can read. The file is deleted together with the [`Scratch`].
fn write_script(ctx: &Ctx, body: &FileContent, name: &str) -> Result<(Scratch, PathBuf), Failure> {
    let written = (|| {
        let mut from = body.open()?;
        let size = from.seek(SeekFrom::End(0))?;
        from.rewind()?;
        let scratch = Scratch::preferring(ctx.remote_tmp().as_deref(), size)?;
        let path = scratch.path().join(name.replace('/', ""));
        write_program(&path, &mut from)?;
        Ok((scratch, path))
    })();
    written.map_err(|error| {
        Failure::new(format!("could not write the script on the host: {}: '{name}'", errno(&error)))
    })
}
