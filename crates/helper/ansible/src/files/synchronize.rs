//! `synchronize`: runs `rsync` on one of the two hosts between which files are copied.
//!
//! Not here: which side is remote, and how to connect to it. The controller's action sets `src` and `dest` for this.

use quorate_module::args::Args;
use quorate_module::spec::{ConstValue, Param, ParamType, Spec};
use quorate_module::{Ctx, Diff, Failure, Module, Outcome};
use quorate_system::shlex;
use quorate_value::Value;

/// The `synchronize` module.
pub struct Synchronize;

const CHANGED_MARK: &str = "<<CHANGED>>";

static SPEC: Spec = Spec::new("synchronize", "Copies files and directories with rsync.")
    .collection("ansible.posix")
    .params(&[
        Param::path("src")
            .required()
            .doc("Source: on the controller for `mode=push`, on the host for `mode=pull`."),
        Param::path("dest")
            .required()
            .doc("Destination: on the host for `mode=push`, on the controller for `mode=pull`."),
        Param::int("dest_port").doc("SSH port of the host."),
        Param::bool("delete")
            .default_bool(false)
            .doc("Deletes files in the destination that do not exist in the source."),
        Param::path("private_key").doc("File with the private SSH key."),
        Param::str("rsync_path").doc("Command that starts rsync on the remote side."),
        Param::path("_local_rsync_path").hidden().default_str("rsync").doc("The rsync on this side."),
        Param::str("_local_rsync_password").hidden().no_log().doc("The password of a daemon."),
        Param::bool("_substitute_controller").hidden().default_bool(false).doc("Set by the controller."),
        Param::bool("archive")
            .default_bool(true)
            .doc("Copies recursively and keeps links, permissions, times, owner and group."),
        Param::bool("checksum")
            .default_bool(false)
            .doc("Compares files by checksum instead of by size and time."),
        Param::bool("compress").default_bool(true).doc("Compresses the data during the transfer."),
        Param::bool("existing_only")
            .default_bool(false)
            .doc("Updates existing files only and creates no new ones."),
        Param::bool("dirs").default_bool(false).doc("Copies directories without their content."),
        Param::bool("recursive").doc("Copies directories with their content."),
        Param::bool("links").doc("Copies links as links."),
        Param::bool("copy_links")
            .default_bool(false)
            .doc("Copies the targets of links instead of the links."),
        Param::bool("perms").doc("Keeps permissions."),
        Param::bool("times").doc("Keeps modification times."),
        Param::bool("owner").doc("Keeps the owner."),
        Param::bool("group").doc("Keeps the group."),
        Param::bool("set_remote_user")
            .default_bool(true)
            .doc("Logs in to the host as the remote user of the task."),
        Param::int("rsync_timeout")
            .default_int(0)
            .doc("Seconds without any data after which rsync fails; 0 for no limit."),
        Param::list("rsync_opts", ParamType::Str)
            .default(ConstValue::List(&[]))
            .doc("More options for rsync."),
        Param::str("_ssh_args").hidden().doc("Set by the controller."),
        Param::bool("use_ssh_args")
            .default_bool(false)
            .doc("Uses the SSH arguments that are configured for the host."),
        Param::bool("ssh_connection_multiplexing")
            .default_bool(false)
            .doc("Allows rsync to share an existing SSH connection."),
        Param::bool("partial").default_bool(false).doc("Keeps partially transferred files."),
        Param::bool("verify_host").default_bool(false).doc("Checks the SSH host key."),
        Param::bool("delay_updates")
            .default_bool(true)
            .doc("Replaces all changed files at the end of the transfer."),
        Param::str("mode")
            .choices(&["pull", "push"])
            .default_str("push")
            .doc("Direction: `push` copies to the host, `pull` copies to the controller."),
        Param::list("link_dest", ParamType::Path)
            .doc("Directories whose unchanged files are hard-linked instead of copied."),
    ])
    .diff();

impl Module for Synchronize {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let rsync = ctx.program(args.text("_local_rsync_path"))?;
        let words = words(args, &rsync, ctx)?;
        // the last two words are `src` and `dest`, which are never options
        let (options, paths) = words.split_at(words.len() - 2);
        let mut command = ctx.command(options.iter().cloned()).arg("--").args(paths.iter().cloned());
        if let Some(password) = args.str("_local_rsync_password") {
            command = command.env("RSYNC_PASSWORD", password);
        }
        let shown = shown(&words);
        let output = ctx.run(&command)?;
        if !output.ok() {
            return Err(Failure::new(output.stderr_text()).with("rc", output.rc).with("cmd", shown));
        }
        let stdout = output.stdout_text();
        let changed = if args.has("link_dest") {
            // With `-vv`, all files are listed. `hf` and `.` mark those that have not changed.
            stdout.lines().any(|line| {
                line.strip_prefix(CHANGED_MARK)
                    .is_some_and(|rest| !rest.starts_with("hf ") && !rest.starts_with('.'))
            })
        } else {
            stdout.contains(CHANGED_MARK)
        };
        let clean = stdout.replace(CHANGED_MARK, "");
        let lines: Vec<&str> = clean.split('\n').filter(|line| !line.is_empty()).collect();
        let mut outcome = Outcome::changed_if(changed)
            .msg(clean.as_str())
            .with("rc", output.rc)
            .with("cmd", shown)
            .with("stdout_lines", lines.iter().copied().collect::<Value>());
        if ctx.diff {
            outcome = outcome.diff(Diff::prepared(clean));
        }
        Ok(outcome)
    }
}

/// How `rsync` reads `src` or `dest`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Location {
    /// A path on this host.
    Here,
    /// `host:path`, reached with `ssh`.
    Ssh,
    /// `host::module/path` or a URL.
    Daemon,
}

impl Location {
    fn of(text: &str) -> Self {
        if text.starts_with("rsync://") {
            return Location::Daemon;
        }
        let start = text.split('/').next().unwrap_or_default();
        // an IPv6 address in brackets has colons, too
        let is_address = |host: &str| host.rsplit('@').next().is_some_and(|it| it.starts_with('['));
        let after_address = start.split_once(']').filter(|(host, _)| is_address(host)).map(|(_, rest)| rest);
        match after_address.unwrap_or(start).split_once(':') {
            None => Location::Here,
            Some((_, rest)) if rest.starts_with(':') => Location::Daemon,
            Some(_) => Location::Ssh,
        }
    }
}

/// Refuses a host name that `ssh` would read as an option.
fn check_host(text: &str) -> Result<(), Failure> {
    let start = text.split('/').next().unwrap_or_default();
    let Some((host, _)) = start.split_once(':') else { return Ok(()) };
    let host = host.rsplit('@').next().unwrap_or_default();
    if host.starts_with('-') {
        return Err(Failure::new(format!("`{host}` in `{text}` is not the name of a host")));
    }
    Ok(())
}

fn words(args: &Args, rsync: &str, ctx: &Ctx) -> Result<Vec<String>, Failure> {
    let mut words = vec![rsync.to_owned()];
    let mut push = |word: &str| words.push(word.to_owned());
    let archive = args.bool("archive");
    if args.bool("delay_updates") {
        push("--delay-updates");
        push("-F");
    }
    if args.bool("compress") {
        push("--compress");
    }
    if let Some(seconds) = args.int("rsync_timeout").filter(|seconds| *seconds != 0) {
        push(&format!("--timeout={seconds}"));
    }
    if ctx.check {
        push("--dry-run");
    }
    for (name, flag) in [
        ("delete", "--delete-after"),
        ("existing_only", "--existing"),
        ("checksum", "--checksum"),
        ("copy_links", "--copy-links"),
        ("archive", "--archive"),
    ] {
        if args.bool(name) {
            push(flag);
        }
    }
    for name in ["recursive", "links", "perms", "times", "owner", "group"] {
        match (archive, args.flag(name)) {
            (true, Some(false)) => push(&format!("--no-{name}")),
            (false, Some(true)) => push(&format!("--{name}")),
            _ => {}
        }
    }
    if args.bool("dirs") {
        push("--dirs");
    }
    let (src, dest) = (args.text("src"), args.text("dest"));
    check_host(src)?;
    check_host(dest)?;
    let locations = [src, dest].map(Location::of);
    if !locations.contains(&Location::Daemon) && locations.contains(&Location::Ssh) {
        push(&format!("--rsh={}", shlex::join(&ssh(args, ctx)?)));
    }
    if let Some(path) = args.str("rsync_path") {
        push(&format!("--rsync-path={path}"));
    }
    for option in args.strings("rsync_opts") {
        push(&option);
    }
    if args.bool("partial") {
        push("--partial");
    }
    if args.has("link_dest") {
        push("-H");
        push("-vv");
        for path in args.strings("link_dest") {
            let inside = std::path::Path::new(dest).starts_with(&path);
            if inside {
                return Err(Failure::new(format!(
                    "Hardlinking into a subdirectory of the source would cause recursion. {path} and {dest}"
                )));
            }
            push(&format!("--link-dest={path}"));
        }
    }
    push(&format!("--out-format={CHANGED_MARK}%i %n%L"));
    push(src);
    push(dest);
    Ok(words)
}

fn ssh(args: &Args, ctx: &Ctx) -> Result<Vec<String>, Failure> {
    let mut words = vec![ctx.program("ssh")?];
    let mut push = |more: &[&str]| words.extend(more.iter().map(|&word| word.to_owned()));
    if !args.bool("ssh_connection_multiplexing") {
        push(&["-S", "none"]);
    }
    if let Some(key) = args.str("private_key") {
        push(&["-i", key]);
    }
    if let Some(port) = args.int("dest_port") {
        push(&["-o", &format!("Port={port}")]);
    }
    if !args.bool("verify_host") {
        push(&["-o", "StrictHostKeyChecking=no", "-o", "UserKnownHostsFile=/dev/null"]);
    }
    if args.bool("use_ssh_args")
        && let Some(more) = args.nonempty("_ssh_args")
    {
        words.extend(shlex::split(more)?);
    }
    Ok(words)
}

/// The command line, quoted as in Ansible's result.
fn shown(words: &[String]) -> String {
    let quoted = words.iter().map(|word| match word.split_once('=') {
        Some((option @ ("--rsh" | "--rsync-path" | "--out-format"), value)) => {
            format!("{option}={}", shlex::quote(value))
        }
        _ => shlex::quote(word),
    });
    quoted.collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn remote_paths_are_recognised() {
        for (text, expected) in [
            ("u@h:/x", Location::Ssh),
            ("h:x", Location::Ssh),
            ("u@[fe80::1]:/x", Location::Ssh),
            ("h::module/x", Location::Daemon),
            ("rsync://h/x", Location::Daemon),
            ("/a:b", Location::Here),
            ("./a:b", Location::Here),
            ("/a::b", Location::Here),
            ("h:x]y", Location::Ssh),
            ("/x", Location::Here),
        ] {
            assert_eq!(Location::of(text), expected, "{text}");
        }
    }

    #[test]
    fn a_host_name_is_never_an_option() {
        for text in ["-oProxyCommand=x:/x", "u@-oProxyCommand=x:/x", "-oProxyCommand=x:]"] {
            assert!(check_host(text).is_err(), "{text}");
        }
        for text in ["u@h:/-x", "/-x:y", "-x"] {
            assert!(check_host(text).is_ok(), "{text}");
        }
    }
}
