//! The SSH key for `generate_ssh_key`.
//!
//! **Invariant:** the passphrase is passed to `ssh-keygen` in the environment of an askpass program, never as an
//! argument.

use super::change_owner;
use quorate_module::args::Args;
use quorate_module::{Ctx, Failure, Outcome};
use quorate_system::process::write_program;
use quorate_system::users::User;
use quorate_value::Value;
use std::fs;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

/// Creates the key if it does not exist or `force` is set, and adds its properties to the result. Returns whether it
/// was created, or would be in check mode.
pub(super) fn create(args: &Args, ctx: &Ctx, user: &User, outcome: &mut Outcome) -> Result<bool, Failure> {
    let kind = args.text("ssh_key_type");
    let default = format!(".ssh/id_{kind}");
    let file = Path::new(&user.home).join(args.nonempty("ssh_key_file").unwrap_or(&default));
    let needed = !file.exists() || args.bool("force");
    if needed && !ctx.check {
        generate(args, ctx, user, &file)?;
    }
    let keygen = ctx.which("ssh-keygen");
    let fingerprint = match keygen.filter(|_| file.exists()) {
        Some(keygen) => {
            let path = file.to_string_lossy().into_owned();
            let output = ctx.run(&ctx.command([keygen.as_str(), "-l", "-f", &path]))?;
            let printed = if output.ok() { output.stdout_text() } else { output.stderr_text() };
            printed.trim().to_owned()
        }
        None => String::new(),
    };
    let public = fs::read_to_string(public_key_path(&file)).ok().map(|text| text.trim().to_owned());
    outcome.set("ssh_fingerprint", fingerprint);
    outcome.set("ssh_key_file", file.to_string_lossy().into_owned());
    outcome.set("ssh_public_key", public.map_or(Value::Null, Value::from));
    Ok(needed)
}

fn public_key_path(file: &Path) -> PathBuf {
    let mut name = file.as_os_str().to_owned();
    name.push(".pub");
    name.into()
}

fn generate(args: &Args, ctx: &Ctx, user: &User, file: &Path) -> Result<(), Failure> {
    let failed = |what: &str, error: &std::io::Error| {
        Failure::new(format!("Failed to create {what}: {error}")).with("name", user.name.as_str())
    };
    if let Some(directory) = file.parent().filter(|directory| !directory.exists()) {
        let shown = directory.display().to_string();
        if !Path::new(&user.home).exists() {
            return Err(Failure::new(format!("User {} home directory does not exist", user.name))
                .with("name", user.name.as_str()));
        }
        fs::DirBuilder::new().mode(0o700).create(directory).map_err(|error| failed(&shown, &error))?;
        change_owner(directory, user).map_err(|error| failed(&shown, &error))?;
    }
    // `ssh-keygen` would prompt, or write through a link, whose target may be another user's file.
    for old in [file.to_owned(), public_key_path(file)] {
        if fs::symlink_metadata(&old).is_err() {
            continue;
        }
        let shown = old.display().to_string();
        if !args.bool("force") {
            return Err(Failure::new(format!("{shown} already exists; set `force` to replace it"))
                .with("name", user.name.as_str()));
        }
        fs::remove_file(&old).map_err(|error| failed(&shown, &error))?;
    }
    let host = rustix::system::uname().nodename().to_string_lossy().into_owned();
    let comment =
        args.str("ssh_key_comment").map_or_else(|| format!("ansible-generated on {host}"), str::to_owned);
    let path = file.to_string_lossy().into_owned();
    let mut command = ctx.command([ctx.program("ssh-keygen")?]).args(["-t", args.text("ssh_key_type")]);
    if let Some(bits) = args.int("ssh_key_bits").filter(|bits| *bits > 0) {
        command = command.args(["-b".to_owned(), bits.to_string()]);
    }
    command = command.args(["-C", &comment, "-f", &path]);
    let mut helper = None;
    match args.nonempty("ssh_key_passphrase") {
        None => command = command.args(["-N", ""]),
        Some(passphrase) => {
            let script = Askpass::write(ctx)?;
            command = command
                .env("SSH_ASKPASS", script.0.as_os_str())
                .env("SSH_ASKPASS_REQUIRE", "force")
                .env("DISPLAY", "none:0")
                .env("QUORATE_ANSWER", passphrase);
            helper = Some(script);
        }
    }
    let output = ctx.run(&command)?;
    drop(helper);
    if !output.ok() {
        return Err(Failure::new(output.stderr_text())
            .with("name", user.name.as_str())
            .with("rc", output.rc));
    }
    for made in [file.to_owned(), public_key_path(file)] {
        change_owner(&made, user).map_err(|error| failed(&made.display().to_string(), &error))?;
    }
    Ok(())
}

/// A program that prints the passphrase in its environment. It is deleted when this is dropped.
struct Askpass(PathBuf);

impl Askpass {
    fn write(ctx: &Ctx) -> Result<Askpass, Failure> {
        let path = ctx.temporary_directory()?.join(format!("quorate-askpass-{}", std::process::id()));
        fs::remove_file(&path).ok(); // a crash may have left one
        let mut program: &[u8] = b"#!/bin/sh\nprintf '%s\\n' \"$QUORATE_ANSWER\"\n";
        write_program(&path, &mut program)
            .map_err(|error| Failure::new(format!("could not write {}: {error}", path.display())))?;
        Ok(Askpass(path))
    }
}

impl Drop for Askpass {
    fn drop(&mut self) {
        fs::remove_file(&self.0).ok(); // the program is no longer needed
    }
}
