//! `command` and `shell`: run a program or a shell command.
//!
//! Not here: `raw` (the controller runs it without the helper), `script` (`script.rs`).

use quorate_module::args::{Args, CheckedOn};
use quorate_module::spec::{CheckSupport, Param, ParamType, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_system::process::{CommandFailure, errno};
use quorate_system::{clock, glob, shlex};
use quorate_value::{Dict, Value, dict};
use std::io::ErrorKind;
use std::time::Instant;

/// The `command` module.
pub struct CommandModule;

/// The `shell` module.
pub struct Shell;

const EXECUTABLE: Param = Param::path("executable");
const COMMON: [Param; 11] = [
    Param::str("_raw_params").doc("The command as written in the task."),
    Param::str("cmd").doc("The command to run."),
    Param::list("argv", ParamType::Str).doc("The program and its arguments as a list, without splitting or quoting."),
    Param::path("chdir").doc("Directory to run the command in."),
    Param::path("creates").doc("Path or pattern. If a matching file exists, the command does not run."),
    Param::path("removes").doc("Path or pattern. If no matching file exists, the command does not run."),
    Param::str("stdin").doc("Text for the standard input of the command."),
    Param::bool("stdin_add_newline").default_bool(true).doc("Ends `stdin` with a newline."),
    Param::bool("strip_empty_ends").default_bool(true).doc("Removes empty lines from the end of the output."),
    Param::bool("expand_argument_vars")
        .default_bool(true)
        .doc("Expands `$VAR` and `~` in the arguments. No effect if a shell runs the command: it expands them itself."),
    EXECUTABLE.doc("The shell to use instead of `/bin/sh`."),
];

const fn with_shell(shell: bool) -> [Param; 12] {
    let mut all = [EXECUTABLE; 12];
    let mut at = 0;
    while at < COMMON.len() {
        all[at] = COMMON[at];
        at += 1;
    }
    all[11] = Param::bool("_uses_shell").default_bool(shell).doc("Whether the command runs through a shell.");
    all
}

static COMMAND: Spec = Spec::new("command", "Runs a program on the host, without a shell.")
    .params(&const { with_shell(false) })
    .mutually_exclusive(&[&["_raw_params", "cmd", "argv"]])
    .required_one_of(&[&["_raw_params", "cmd", "argv"]])
    .check(CheckSupport::Partial)
    .free_form();

static SHELL: Spec = Spec::new("shell", "Runs a command line on the host through a shell.")
    .params(&const { with_shell(true) })
    .mutually_exclusive(&[&["_raw_params", "cmd", "argv"]])
    .required_one_of(&[&["_raw_params", "cmd", "argv"]])
    .check(CheckSupport::Partial)
    .free_form();

impl Module for CommandModule {
    fn spec(&self) -> &'static Spec {
        &COMMAND
    }
    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        run(args, ctx)
    }
}

impl Module for Shell {
    fn spec(&self) -> &'static Spec {
        &SHELL
    }
    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        run(args, ctx)
    }
}

/// The result's entries about a command that has not run.
fn not_run(cmd: impl Into<Value>) -> Dict {
    dict! {
        "cmd" => cmd.into(), "rc" => Value::Null, "stdout" => "", "stderr" => "",
        "start" => Value::Null, "end" => Value::Null, "delta" => Value::Null, "msg" => "",
    }
}

fn failure(mut entries: Dict, msg: &str) -> Failure {
    entries.remove("msg");
    entries.into_iter().fold(Failure::new(msg), |failure, (key, value)| failure.with(key, value))
}

fn run(args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
    let shell = args.bool("_uses_shell");
    let line = args.str("_raw_params").or(args.str("cmd"));
    let mut executable = args.str("executable");
    let mut warning = None;
    if let (false, Some(given)) = (shell, executable.take_if(|_| !shell)) {
        warning = Some(format!(
            "As of Ansible 2.4, the parameter 'executable' is no longer supported with the 'command' module. Not using '{given}'."
        ));
    }
    let argv = if args.has("argv") {
        args.strings("argv")
    } else {
        let line = line.unwrap_or_default();
        if shell {
            vec![line.to_owned()]
        } else {
            shlex::split(line)
                .map_err(|error| failure(not_run(line), &error.to_string()).with("rc", 256i64))?
        }
    };
    let is_blank = |list: &[String]| list.iter().all(|arg| arg.trim().is_empty());
    if argv.is_empty() || (!args.has("argv") && is_blank(&argv)) {
        return Err(failure(not_run(Value::Null), "no command given").with("rc", 256i64));
    }
    let shown: Value =
        if shell { Value::from(argv.join(" ")) } else { argv.iter().map(String::as_str).collect() };
    let directory = args.nonempty("chdir").map(str::to_owned);
    if let Some(directory) = &directory
        && let Err(error) = std::fs::metadata(directory).and_then(|_| std::fs::read_dir(directory).map(drop))
        && error.kind() != std::io::ErrorKind::PermissionDenied
    {
        return Err(failure(not_run(shown), "Unable to change directory before execution.")
            .cause(format!("{}: b'{directory}'", errno(&error))));
    }
    let base = directory.clone().or_else(|| ctx.cwd.clone());
    if let Some(skip) = skip_reason(args, ctx, base.as_deref()) {
        return Ok(Outcome::ok()
            .with_all(not_run(shown))
            .with("rc", 0i64)
            .with("stdout", skip.stdout)
            .msg(skip.msg));
    }
    let outcome = if ctx.check {
        // check mode can predict a run only by `creates` and `removes`
        let predictable = args.has("creates") || args.has("removes");
        let outcome = Outcome::changed_if(predictable)
            .with_all(not_run(shown))
            .with("rc", 0i64)
            .msg("Command would have run if not in check mode");
        if predictable { outcome } else { outcome.with("skipped", true).with("failed", false) }
    } else {
        execute(args, ctx, shell, executable, &argv, directory, shown)?
    };
    Ok(match warning {
        Some(text) => outcome.warn(text),
        None => outcome,
    })
}

/// The texts of the result if the command does not run.
struct Skip {
    msg: String,
    stdout: String,
}

/// The reason why the command does not need to run; `None` if it does.
fn skip_reason(args: &Args, ctx: &Ctx, base: Option<&str>) -> Option<Skip> {
    let would = if ctx.check { "Would not run" } else { "Did not run" };
    if let Some(path) = args.nonempty("creates")
        && glob::matches_any(path, base)
    {
        return Some(Skip {
            msg: format!("{would} command since '{path}' exists"),
            stdout: format!("skipped, since {path} exists"),
        });
    }
    let path = args.nonempty("removes").filter(|path| !glob::matches_any(path, base))?;
    Some(Skip {
        msg: format!("{would} command since '{path}' does not exist"),
        stdout: format!("skipped, since {path} does not exist"),
    })
}

fn execute(
    args: &Args,
    ctx: &Ctx,
    shell: bool,
    executable: Option<&str>,
    argv: &[String],
    directory: Option<String>,
    shown: Value,
) -> Result<Outcome, Failure> {
    let mut command = if shell {
        ctx.command([executable.unwrap_or("/bin/sh"), "-c", argv.join(" ").as_str()])
    } else if args.bool("expand_argument_vars") {
        let place: CheckedOn<'_> = ctx.checked_on();
        ctx.command(argv.iter().map(|arg| place.expand_path(arg)))
    } else {
        ctx.command(argv)
    };
    if let Some(directory) = &directory {
        command = command.directory(directory);
    }
    if let Some(input) = args.str("stdin") {
        let end = if args.bool("stdin_add_newline") { "\n" } else { "" };
        command = command.input(format!("{input}{end}"));
    }
    let (start, clock_start) = (clock::now(), Instant::now());
    let mut output = command.run(&ctx.cancel).map_err(|error| match error {
        CommandFailure::Cancelled => failure(not_run(shown.clone()), "cancelled"),
        error @ CommandFailure::TooMuch { rc, .. } => {
            failure(not_run(shown.clone()), &error.to_string()).with("rc", rc)
        }
        error => {
            let quoted = shlex::join(argv);
            let denied =
                matches!(&error, CommandFailure::Start(why) if why.kind() == ErrorKind::PermissionDenied);
            let code = if denied { 13i64 } else { 2 };
            Failure::new("Error executing command.")
                .with("cmd", if shell { argv.join(" ") } else { quoted })
                .with("rc", code)
                .with("stdout", "")
                .with("stderr", "")
                .cause(format!("{error}: b'{}'", argv[0]))
        }
    })?;
    let (end, took) = (clock::now(), clock_start.elapsed());
    // convert the output without copying it, since it can be large
    let text = |bytes: Vec<u8>| {
        let text = String::from_utf8(bytes);
        let mut text = text.unwrap_or_else(|error| quorate_value::raw::decode(error.as_bytes()));
        if args.bool("strip_empty_ends") {
            text.truncate(text.trim_end_matches(['\r', '\n']).len());
        }
        text
    };
    let (stdout, stderr) = (std::mem::take(&mut output.stdout), std::mem::take(&mut output.stderr));
    let entries = dict! {
        "changed" => true, "stdout" => text(stdout), "stderr" => text(stderr), "rc" => output.rc, "cmd" => shown,
        "start" => clock::datetime(&start), "end" => clock::datetime(&end), "delta" => clock::delta(took),
        "msg" => "",
    };
    if output.rc != 0 {
        return Err(failure(entries, "non-zero return code"));
    }
    Ok(Outcome::changed().with_all(entries))
}
