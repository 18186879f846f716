//! `etcd_trial`: asks etcd whether the next start of a member would work, by starting it in a sandbox.
//!
//! In: a unit, a container or a manifest, or a configuration that is not written yet. Out: a [`Trial`].
//!
//! The settings are tried without the member's data. If another release would read the data, a second start gets a copy.
//!
//! **Invariants.** No file of the member changes, and the trial reaches no other program. A failure that the running
//! program has, too, with files that have not changed since its start, is no refusal.

mod attempt;
mod cure;
mod data;
mod image;
mod launch;
mod lifetime;
mod memory;
mod package;
mod protections;

use super::etcd_service::{self, PROCESS};
use crate::examiner::settings::UnitVersion;
pub(crate) use attempt::NAME;
use attempt::{Attempt, Ending};
use data::Data;
use launch::{Launch, Program, Running};
pub(crate) use launch::{Member, is_engine};
use quorate_host::Runtime;
use quorate_module::args::Args;
use quorate_module::spec::{Param, ParamType, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_settings::trial::{OtherRelease, Refusal, Trial, doubt};
use quorate_system::scratch::Scratch;
use quorate_value::Value;
use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

/// The `etcd_trial` module.
pub struct EtcdTrial;

static SPEC: Spec = Spec::new(
    "etcd_trial",
    "Starts etcd as the next start of a member would, but cut off from the network and from its files. `refusal` is the error with which etcd exits; a trial that proves nothing is a warning.",
)
.collection("quorate.etcd")
.params(&[
    Param::new("process", ParamType::Dict).options(PROCESS).apply_defaults().doc("How the member runs, and its next image and flags."),
    Param::path("data").doc("The data directory of the running member. Default: the one in its settings."),
    Param::path("program").doc("The program to try. Default: the one that the unit runs."),
    Param::list("packages", ParamType::Str).doc("Names or files of packages that are not installed yet. Their program is tried, if it is one of `release`."),
    Param::str("release").doc("For `packages`: the wanted version, such as `3.6`."),
    Param::bool("reload").default_bool(false).doc("Whether systemd reads the unit's files again before the start, as at a boot."),
    Param::bool("if_running").default_bool(false).doc("Whether to leave out the trial if the member does not run."),
    Param::path("copy_of").doc("A data directory that is about to become the member's. The trial runs on a copy of it."),
    Param::str("configuration").doc(
        "The text of a configuration file that is not written yet. It is tried with `program` and `user`, if the host has both.",
    ),
    Param::str("user").doc("The user for `configuration`."),
    Param::str("unit").doc("The text of a unit that is not written yet. Nothing is started: it is refused if it would kill a healthy etcd, now or later."),
    Param::bool("cure").default_bool(false).doc("Whether to look for the settings or the program with which etcd does start."),
]);

/// The program that has last started with a copy of a running member's data, and that member's process.
const TRIED: &str = "/run/quorate-etcd-tried";

/// The time for a start without data, before it is compared with one that is known to serve.
const FIRST_PATIENCE: Duration = Duration::from_secs(20);
/// The time in which that other start has to serve, to show that the host is not just busy.
const CONTROL_PATIENCE: Duration = Duration::from_secs(4);

impl Module for EtcdTrial {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let trial = if args.has("configuration") {
            of_configuration(args, ctx)
        } else if args.has("unit") {
            of_unit(args.text("unit"))
        } else {
            of_member(args, ctx)?
        };

        let outcome = Outcome::ok().with("trial", as_value(&trial));
        Ok(match trial {
            Trial::Refused(refusal) => outcome.with("refusal", refusal.words),
            Trial::Inconclusive(why) => outcome.with("refusal", "").warn(doubt(&why)),
            Trial::NotNeeded | Trial::Starts => outcome.with("refusal", ""),
        })
    }
}

fn of_configuration(args: &Args, ctx: &Ctx) -> Trial {
    match Launch::of_configuration(args.text("configuration"), args.text("program"), args.text("user")) {
        Some(launch) => conclude(ctx, |trials| trials.settings(&launch, None)),
        None => Trial::NotNeeded,
    }
}

fn of_unit(text: &str) -> Trial {
    let later = lifetime::find(&[("", text.to_owned())], true).map(|limit| limit.words);
    later.or_else(|| memory::find(text)).map_or(Trial::NotNeeded, foreseen)
}

fn of_member(args: &Args, ctx: &Ctx) -> Result<Trial, Failure> {
    let process = etcd_service::process(args);
    if Runtime::of(process.all()) == Some(Runtime::Process) {
        // it is there for users who lack the privileges that confine a trial
        return Ok(Trial::NotNeeded);
    }
    let member = Member::find(ctx, &process, args.nonempty("data"))?;
    let copy_of = args.nonempty("copy_of").map(|data| Path::new(data).join("member"));
    let wishes = Wishes {
        version: if args.bool("reload") { UnitVersion::Written } else { UnitVersion::Loaded },
        program: args.nonempty("program"),
        copy_of: copy_of.as_deref(),
        seeks_cure: args.bool("cure"),
        files: None,
        packages: args.nonempty("release").map(|release| (args.strings("packages"), release)),
    };
    Ok(if args.bool("if_running") && member.pid().is_none() {
        Trial::NotNeeded
    } else {
        next_start(ctx, &member, &wishes)
    })
}

pub(crate) fn as_value(trial: &Trial) -> Value {
    Value::from(serde_json::to_value(trial).unwrap_or_default())
}

/// How a trial differs from the next start as it would be now.
#[derive(Default)]
pub(crate) struct Wishes<'a> {
    pub(crate) version: UnitVersion,
    pub(crate) program: Option<&'a str>,
    /// Packages with the next program, and its release.
    pub(crate) packages: Option<(Vec<String>, &'a str)>,
    /// A directory `member` that is about to replace the present one.
    pub(crate) copy_of: Option<&'a Path>,
    pub(crate) seeks_cure: bool,
    /// Texts that replace those of files on the host.
    pub(crate) files: Option<&'a BTreeMap<String, String>>,
}

/// Tries the next start of a member.
pub(crate) fn next_start(ctx: &Ctx, member: &Member<'_>, wishes: &Wishes<'_>) -> Trial {
    conclude(ctx, |trials| {
        let mut next = member.next_launch(ctx, wishes, trials.scratch.path())?;
        let running = member.running.as_ref();
        // For other data, the unit and its directories may still change.
        if let Some(why) = next.obstacle.take().filter(|_| running.is_some() && wishes.copy_of.is_none()) {
            return Ok(foreseen(why));
        }

        // A program that cannot be tried yet, for example without its libraries, is tried once it is installed.
        if let Some((packages, wanted)) = &wishes.packages {
            let Some(file) = package::program(ctx, packages, trials.scratch.path()) else {
                return Ok(Trial::NotNeeded);
            };
            next.program = Program::Open(file.into());
            if !trials
                .attempt(&next)
                .release()
                .is_ok_and(|release| release == *wanted || is_of(&release, wanted))
            {
                return Ok(Trial::NotNeeded);
            }
        }

        // the settings for other data may be written later, and a member that is down has nothing to lose
        if wishes.copy_of.is_some() && (running.is_none() || next.is_of_role()) {
            next = next.without_settings();
        }
        if let Some(why) = running.filter(|_| wishes.copy_of.is_none()).and_then(|it| it.loses_data(&next)) {
            return Ok(foreseen(why));
        }
        match trials.settings(&next, running)? {
            Trial::Refused(refusal) if wishes.seeks_cure => {
                let cure = cure::of_settings(trials, &next, running, &refusal.words);
                let culprit = if cure.is_empty() { cure::culprit(trials, &next) } else { None };
                Ok(Trial::Refused(Refusal { cure, culprit, ..refusal }))
            }
            // `set` may change one URL after another, and other data is tried without any
            Trial::Starts => {
                match running
                    .filter(|_| wishes.files.is_none() && wishes.copy_of.is_none())
                    .and_then(|it| it.loses_port(&next))
                {
                    Some(why) => Ok(foreseen(why)),
                    None => trials.data(&next, running, wishes),
                }
            }
            other => Ok(other),
        }
    })
}

/// Asks the program of the next start whether it reads these settings. The refusal names one that it would ignore.
pub(crate) fn reading(ctx: &Ctx, member: &Member<'_>, wishes: &Wishes<'_>, names: &[String]) -> Trial {
    if names.is_empty() {
        return Trial::NotNeeded;
    }
    conclude(ctx, |trials| {
        let next = member.next_launch(ctx, wishes, trials.scratch.path())?;
        let attempt = trials.attempt(&next);
        for name in names {
            if !attempt.reads(name)? {
                let place = if next.configuration().is_some() { " from a configuration file" } else { "" };
                return Ok(refused(format!("etcd {} does not read {name}{place}", attempt.release()?)));
            }
        }
        Ok(Trial::Starts)
    })
}

/// A trial that cannot run is inconclusive.
fn conclude(ctx: &Ctx, work: impl FnOnce(&Trials<'_>) -> Result<Trial, String>) -> Trial {
    if !rustix::process::geteuid().is_root() {
        return Trial::Inconclusive("it needs root".to_owned());
    }
    let scratch = Scratch::new(image::LARGEST_PROGRAM)
        .map_err(|error| format!("it has no temporary directory: {error}"));
    scratch.and_then(|scratch| work(&Trials { ctx, scratch })).unwrap_or_else(Trial::Inconclusive)
}

fn refused(words: String) -> Trial {
    Trial::Refused(Refusal { words, ..Refusal::default() })
}

fn foreseen(words: String) -> Trial {
    Trial::Refused(Refusal { words, is_foreseen: true, ..Refusal::default() })
}

/// What all attempts of one trial share. Their errors say why the trial proves nothing.
struct Trials<'a> {
    ctx: &'a Ctx,
    scratch: Scratch,
}

impl Trials<'_> {
    fn attempt<'a>(&'a self, launch: &'a Launch) -> Attempt<'a> {
        Attempt { ctx: self.ctx, launch, mount_point: self.scratch.path(), patience: attempt::PATIENCE }
    }

    /// Starts it without data, for at most this time.
    fn start_within(&self, launch: &Launch, patience: Duration) -> Result<Ending, String> {
        Attempt { patience, ..self.attempt(launch) }.start(None)
    }

    /// Tries the settings, without data.
    fn settings(&self, next: &Launch, running: Option<&Running>) -> Result<Trial, String> {
        let running = running.filter(|running| running.has_same_files());
        let mut ending = self.start_within(next, FIRST_PATIENCE)?;
        if let Ending::Hangs(why) = ending {
            // etcd's defaults stand in for present settings whose files have changed.
            let control = running.map_or_else(|| next.clone().without_settings(), |it| it.launch.clone());
            if self.start_within(&control, CONTROL_PATIENCE) == Ok(Ending::Serves) {
                return Ok(foreseen(format!("in a trial start, {why}")));
            }
            ending = self.attempt(next).start(None)?;
        }

        let Some(words) = ending.last_words()? else { return Ok(Trial::Starts) };
        match running {
            Some(running) if self.attempt(&running.launch).start(None)? != Ending::Serves => {
                Err(format!("it fails also with what the member runs now: {words}"))
            }
            _ => Ok(refused(words)),
        }
    }

    /// Tries a copy of the data, if the data or the release is another one than so far.
    fn data(&self, next: &Launch, running: Option<&Running>, wishes: &Wishes<'_>) -> Result<Trial, String> {
        let Some(data) = wishes.copy_of.map(Data::at).or_else(|| Data::of(next)) else {
            return Ok(Trial::Starts);
        };
        let running = running.filter(|_| wishes.copy_of.is_none());
        if running.is_some_and(|running| running.launch.program.identity() == next.program.identity()) {
            return Ok(Trial::Starts);
        }
        let (installed, needed) = (self.attempt(next).release()?, data.release());
        let mark = running.map(|running| format!("{} {:?}", running.pid, next.program.identity()));
        let is_known = match running {
            Some(running) => {
                std::fs::read_to_string(TRIED).ok() == mark
                    || self.attempt(&running.launch).release()? == installed
            }
            None => {
                wishes.copy_of.is_none() && needed.as_deref().is_none_or(|needed| is_of(&installed, needed))
            }
        };
        if is_known {
            return Ok(Trial::Starts);
        }
        let with_copy =
            |launch: &Launch| self.attempt(launch).start(Some(data.copy(running.map(|it| it.pid))?.path()));
        let Some(words) = with_copy(next)?.last_words()? else {
            mark.inspect(|mark| drop(std::fs::write(TRIED, mark)));
            return Ok(Trial::Starts);
        };
        if let Some(running) = running
            && with_copy(&running.launch)? != Ending::Serves
        {
            return Err(format!("a copy of the data fails also with what the member runs now: {words}"));
        }
        let release = needed.filter(|needed| !is_of(&installed, needed)).map(|needed| {
            let works = |other: &Launch| {
                self.attempt(other).release().is_ok_and(|release| is_of(&release, &needed))
                    && with_copy(other) == Ok(Ending::Serves)
            };
            let working = wishes.seeks_cure.then(|| cure::other_program(next, works)).flatten();
            OtherRelease { installed, needed, working }
        });
        Ok(Trial::Refused(Refusal { words, release, ..Refusal::default() }))
    }
}

/// Whether a release such as `3.5.9` is one of `3.5`.
fn is_of(release: &str, minor: &str) -> bool {
    release.strip_prefix(minor).is_some_and(|patch| patch.starts_with('.'))
}
