//! `cron`: manages jobs and variables of crontabs. A comment above each job has its name.
//!
//! **Invariant:** only the lines of the task's job or variable change.

mod table;

use quorate_module::args::Args;
use quorate_module::files::{self, WantedAttributes};
use quorate_module::spec::{CheckSupport, Param, Spec};
use quorate_module::{Ctx, Diff, Failure, Module, Outcome};
use quorate_system::users;
use quorate_value::{Value, raw};
use std::io::Write;
use std::path::Path;
use table::CronLines;

/// The `cron` module.
pub struct Cron;

static SPEC: Spec = Spec::new("cron", "Manages jobs and variables of crontabs.")
    .diff()
    .check(CheckSupport::Exact)
    .params(&[
        Param::str("name")
            .required()
            .doc("Name of the job, stored in a comment above it. With `env`, name of the variable."),
        Param::str("user").doc("User whose crontab is changed. With `cron_file`, the user who runs the job."),
        Param::str("job")
            .aliases(&["value"])
            .doc("The command to run. With `env`, the value of the variable."),
        Param::path("cron_file")
            .doc("A file in `/etc/cron.d` (or an absolute path) instead of a user's crontab."),
        Param::bool("backup").default_bool(false).doc("Keep a copy of the previous file."),
        Param::str("special_time")
            .choices(&["reboot", "yearly", "annually", "monthly", "weekly", "daily", "hourly"])
            .doc("Name of a schedule, instead of the five time fields."),
        Param::str("minute").default_str("*").doc("Minute: `0-59`, `*`, `*/2`."),
        Param::str("hour").default_str("*").doc("Hour: `0-23`, `*`, `*/2`."),
        Param::str("day").aliases(&["dom"]).default_str("*").doc("Day of the month: `1-31`, `*`, `*/2`."),
        Param::str("month").default_str("*").doc("Month: `1-12`, `JAN-DEC`, `*`."),
        Param::str("weekday")
            .aliases(&["dow"])
            .default_str("*")
            .doc("Day of the week: `0-6`, `SUN-SAT`, `*`."),
        Param::str("state")
            .choices(&["present", "absent"])
            .default_str("present")
            .doc("Whether the job or variable should exist."),
        Param::bool("disabled").default_bool(false).doc("Comment the job out."),
        Param::bool("env").default_bool(false).doc("Manage a variable of the crontab instead of a job."),
        Param::str("insertafter").doc("With `env`, insert the variable after this one."),
        Param::str("insertbefore").doc("With `env`, insert the variable before this one."),
    ])
    .mutually_exclusive(&[&["insertafter", "insertbefore"]]);

impl Module for Cron {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn edits_a_file(&self) -> bool {
        true
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let present = args.text("state") == "present";
        let name = args.text("name");
        let file = args.nonempty("cron_file");
        if file == Some("/etc/crontab") {
            return Err(Failure::new(
                "/etc/crontab belongs to the system: name a file in /etc/cron.d as `cron_file`",
            ));
        }
        if file.is_some() && present && !args.bool("env") && args.nonempty("user").is_none() {
            return Err(Failure::new("To use cron_file=... parameter you must specify user=... as well"));
        }
        let times = ["minute", "hour", "day", "month", "weekday"].map(|field| args.text(field));
        if args.has("special_time") && times.iter().any(|time| *time != "*") {
            return Err(Failure::new(
                "You cannot combine special_time with any of the time or day/date parameters.",
            ));
        }
        if present && args.str("job").is_none() {
            return Err(Failure::new("You must specify 'job' to install a new cron job or variable"));
        }
        let (below, above) = (args.nonempty("insertafter"), args.nonempty("insertbefore"));
        if below.or(above).is_some() && present && !args.bool("env") {
            return Err(Failure::new("Insertafter and insertbefore parameters are valid only with env=yes"));
        }
        let crontab = Crontab::of(args);
        let before = crontab.read(ctx)?;
        let mut table = CronLines::parse(before.as_deref().unwrap_or(""));
        let job = args.text("job");
        let mut warnings = Vec::new();
        if args.bool("env") {
            if name.contains(' ') {
                return Err(Failure::new("Invalid name for environment variable"));
            }
            if present {
                table.set_variable(name, job, below, above)?;
            } else {
                table.remove_variable(name);
            }
        } else if present {
            // a block scalar of YAML ends with a line break
            let job = job.trim_matches(['\n', '\r']);
            if job.contains(['\n', '\r']) {
                return Err(Failure::new("Job should not contain line breaks"));
            }
            let owner = file.map(|_| args.text("user"));
            let line = table::job_line(&times, args.str("special_time"), owner, job, args.bool("disabled"));
            table.set_job(name, &line);
        } else {
            table.remove_job(name);
        }
        let after = table.text();
        let text = before.clone().unwrap_or_default();
        let changed = after != text;
        let removed = crontab.is_file() && after.trim().is_empty() && before.is_some() && !present;
        let mut outcome = Outcome::changed_if(changed);
        if changed && !ctx.check {
            if args.bool("backup")
                && let Some(copy) = crontab.backup(&text)?
            {
                outcome.set("backup_file", copy);
            }
            if removed { crontab.remove()? } else { crontab.write(ctx, &after)? }
        }
        if let Some(file) = file {
            outcome.set("cron_file", file);
            if Path::new(file).extension().is_some() && !file.starts_with('/') {
                warnings.push(
                    "The name in `cron_file` contains a dot: cron ignores such files in `/etc/cron.d`"
                        .to_owned(),
                );
            }
        }
        if removed {
            outcome.set("state", "absent");
        } else {
            outcome.set("jobs", table.jobs().collect::<Value>());
            outcome.set("envs", table.variables().collect::<Value>());
        }
        outcome = warnings.into_iter().fold(outcome, Outcome::warn);
        let header = crontab.name();
        Ok(if changed {
            let new_header = if removed { "/dev/null" } else { header.as_str() };
            outcome.diff(Diff::texts(text, after).headers(header.as_str(), new_header))
        } else {
            outcome
        })
    }
}

/// A crontab.
enum Crontab<'a> {
    /// A file with a user field, usually in `/etc/cron.d`.
    File(String),
    /// The crontab of a user; `None` is the user who runs the task.
    User(Option<&'a str>),
}

impl<'a> Crontab<'a> {
    fn of(args: &'a Args) -> Self {
        match args.nonempty("cron_file") {
            Some(file) if file.starts_with('/') => Crontab::File(file.to_owned()),
            Some(file) => Crontab::File(format!("/etc/cron.d/{file}")),
            None => Crontab::User(args.nonempty("user")),
        }
    }

    fn is_file(&self) -> bool {
        matches!(self, Crontab::File(_))
    }

    fn name(&self) -> String {
        match self {
            Crontab::File(path) => path.clone(),
            Crontab::User(Some(user)) => format!("crontab for user \"{user}\""),
            Crontab::User(None) => "crontab".into(),
        }
    }

    /// The command `crontab`. `-u` is used only for other users, since only root may use it.
    fn command(&self, ctx: &Ctx) -> Result<quorate_system::process::Command, Failure> {
        let command = ctx.command([ctx.program("crontab")?]).env("LC_ALL", "C");
        let own = users::current().map(|user| user.name);
        Ok(match self {
            Crontab::User(Some(user)) if own.as_deref() != Some(user) => command.args(["-u", user]),
            _ => command,
        })
    }

    fn read(&self, ctx: &Ctx) -> Result<Option<String>, Failure> {
        match self {
            Crontab::File(path) => match files::read_text(path) {
                Ok(text) => Ok(Some(text)),
                Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
                Err(error) => Err(files::io_failure("could not read", path, &error)),
            },
            Crontab::User(_) => {
                let output = ctx.run(&self.command(ctx)?.arg("-l"))?;
                // `crontab` returns 1 if the user has no crontab
                match output.rc {
                    0 => Ok(Some(table::without_banner(&raw::decode(&output.stdout)))),
                    1 => Ok(None),
                    _ => Err(Failure::of_command("Unable to read crontab", &output)),
                }
            }
        }
    }

    fn backup(&self, text: &str) -> Result<Option<String>, Failure> {
        if let Crontab::File(path) = self {
            return files::backup(path);
        }
        // the user may need this file later, so it is not in the task's directory for temporary files
        let stamp = quorate_system::clock::stamp("%Y%m%d%H%M%S");
        let name = |number| std::env::temp_dir().join(format!("crontab-{number}-{stamp}"));
        let (path, mut file) =
            files::create_numbered(|number| name(number).to_string_lossy().into_owned())
                .map_err(|error| Failure::new(format!("Could not make backup of the crontab: {error}")))?;
        file.write_all(&raw::encode(text)).map_err(|error| {
            Failure::new(format!("Could not make backup of the crontab to {path}: {error}"))
        })?;
        Ok(Some(path))
    }

    fn write(&self, ctx: &Ctx, text: &str) -> Result<(), Failure> {
        match self {
            Crontab::File(path) => {
                let new = !Path::new(path).exists();
                let mode = new.then(|| Value::from("0644"));
                files::write_text(path, text, &WantedAttributes { mode, ..WantedAttributes::default() })
            }
            Crontab::User(_) => {
                let output = ctx.run(&self.command(ctx)?.arg("-").input(raw::encode(text)))?;
                if output.ok() {
                    Ok(())
                } else {
                    Err(Failure::of_command("Failed to install new cronfile", &output))
                }
            }
        }
    }

    fn remove(&self) -> Result<(), Failure> {
        match self {
            Crontab::File(path) => std::fs::remove_file(path)
                .map_err(|error| files::io_failure("could not remove", path, &error)),
            Crontab::User(_) => Ok(()),
        }
    }
}
