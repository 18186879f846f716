//! `at`: schedules a command to run once, with the program `at`.

use quorate_module::args::Args;
use quorate_module::spec::{CheckSupport, Param, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome, files};

/// The `at` module.
pub struct At;

static SPEC: Spec = Spec::new("at", "Schedules a command or script to run once, with `at`.")
    .collection("ansible.posix")
    .params(&[
        Param::str("command").doc("The command to run."),
        Param::str("script_file").doc("Path of a script on the host to run."),
        Param::int("count").doc("Time until the job runs, in `units`."),
        Param::str("units").choices(&["minutes", "hours", "days", "weeks"]).doc("Unit of `count`."),
        Param::str("state")
            .choices(&["absent", "present"])
            .default_str("present")
            .doc("Whether the job should be scheduled."),
        Param::bool("unique")
            .default_bool(false)
            .doc("Adds no job if one with the same command is already scheduled."),
    ])
    .mutually_exclusive(&[&["command", "script_file"]])
    .required_one_of(&[&["command", "script_file"]])
    .check(CheckSupport::None);

impl Module for At {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let state = args.text("state");
        let (count, units) = (args.int("count"), args.str("units"));
        if state == "present" && (count.is_none() || units.is_none()) {
            return Err(Failure::new("present state requires count and units"));
        }
        let command = match (args.str("command"), args.str("script_file")) {
            (Some(command), _) => command.to_owned(),
            (None, Some(script)) => std::fs::read_to_string(script)
                .map_err(|error| files::io_failure("could not read", script, &error))?,
            (None, None) => String::new(),
        };
        let at = ctx.program("at")?;
        if state == "absent" {
            let jobs = matching_jobs(&at, &command, ctx)?;
            for job in &jobs {
                ctx.run_ok(&ctx.command([at.as_str(), "-r", job]), "could not remove the job")?;
            }
            return Ok(Outcome::changed_if(!jobs.is_empty()).with("state", state));
        }
        if args.bool("unique") && !matching_jobs(&at, &command, ctx)?.is_empty() {
            return Ok(Outcome::ok().with("state", state));
        }
        let (count, units) = (count.unwrap_or(0), units.unwrap_or("minutes"));
        let mut line = ctx.command([at.as_str()]);
        let script = if let Some(path) = args.str("script_file") {
            line = line.args(["-f", path]);
            path.to_owned()
        } else {
            line = line.input(format!("{command}\n"));
            // Ansible writes the command to a temporary file, whose path is in the result
            std::env::temp_dir().join(format!("at{}", std::process::id())).to_string_lossy().into_owned()
        };
        line = line.args(["now", "+", &count.to_string(), units]);
        let output = ctx.run(&line)?;
        if !output.ok() {
            return Err(
                Failure::of_command(output.stderr_text().trim_end(), &output).with("cmd", line.display())
            );
        }
        Ok(Outcome::changed()
            .with("state", state)
            .with("script_file", script)
            .with("count", count)
            .with("units", units))
    }
}

/// The IDs of scheduled jobs whose script ends with this command.
fn matching_jobs(at: &str, command: &str, ctx: &Ctx) -> Result<Vec<String>, Failure> {
    let queue = ctx.program("atq").or_else(|_| ctx.program("at"))?;
    let listed = ctx.run_ok(&ctx.command([queue]), "could not list the scheduled jobs")?;
    let mut found = Vec::new();
    for line in listed.stdout_text().lines() {
        let Some(job) = line.split_whitespace().next() else { continue };
        let shown = ctx.run_ok(&ctx.command([at, "-c", job]), "could not read a scheduled job")?;
        if shown.stdout_text().trim_end().ends_with(command.trim_end()) {
            found.push(job.to_owned());
        }
    }
    Ok(found)
}
