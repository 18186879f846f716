//! `etcd_fallback`: the rollback for a member that does not serve after a restart.
//!
//! Each look at a member notes what its process runs with, as long as its files still show that. That is the rollback
//! for the user's edits of a unit or a container. Quorate's own edits, also of a static pod, are taken back as those of clients ([`edits`]).
//!
//! **Invariants.** Neither the user's edit nor the data is lost. A restart is unfinished until its check has passed ([`unchecked`]).

mod container;
mod edits;
mod former;
mod lines;
mod shadows;
mod unchecked;
mod unit;

pub(crate) use unit::{drop_in, end};

use super::etcd_service::{self, PROCESS};
use super::etcd_trial::{Member, Wishes, reading};
use crate::examiner::installation::is_member;
use crate::examiner::process::Process;
use crate::examiner::settings::{StartSettings, UnitVersion};
use crate::examiner::{files, log};
use container::{Definition, NOT_APPLIED};
use former::{Former, READ_AT_START};
use quorate_host::Runtime;
use quorate_host::excerpt::{is_complaint, printable};
use quorate_host::member::Oddity;
use quorate_module::args::Args;
use quorate_module::spec::{Param, ParamType, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_settings::trial::Trial;
use std::path::Path;
use unchecked::Unchecked;

/// The `etcd_fallback` module.
pub struct EtcdFallback;

static SPEC: Spec = Spec::new("etcd_fallback", "Brings an etcd member back with the settings that it ran with before a restart.")
    .collection("quorate.etcd")
    .params(&[
        Param::str("state").required().choices(&["noted", "prepared", "checked", "used", "withdrawn", "held"]).doc(
            "`noted` records what the process runs with. `prepared` also ends an earlier rollback, and returns `differences` to \
             the next start. The restart then counts as unfinished until `checked`, and a second `prepared` returns in `earlier` what \
             has worked before the first. `used` starts the member as it was noted, if its settings have changed, and then returns `why` and `next`. \
             `withdrawn` takes back the edits of `etcd_setting`, unless a restart has begun with them. \
             `held` restarts nothing, but lets a unit whose files have changed make its next start as it was noted.",
        ),
        Param::new("process", ParamType::Dict).options(PROCESS).apply_defaults().doc("How the member runs."),
        Param::path("data").doc("The member's data directory. Default: the one in its settings."),
        Param::bool("warn").default_bool(false).doc("For `prepared`: whether the differences are printed as warnings."),
        Param::list("worked", ParamType::Str).doc("For `prepared`: what works at the member before its restart."),
        Param::bool("rollback").default_bool(true).doc("For `prepared`: whether the member may start again as it runs now."),
    ]);

impl Module for EtcdFallback {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let process = etcd_service::process(args);
        let runtime = Runtime::of(process.all()).unwrap_or_default();
        if !has_record(runtime) || ctx.check && args.text("state") != "prepared" {
            return Ok(Outcome::ok());
        }

        let member = Member::find(ctx, &process, args.nonempty("data"))?;
        let way = WayBack {
            ctx,
            runtime,
            name: member.unit.trim_end_matches(".service"),
            process: &process,
            member,
        };
        match args.text("state") {
            "used" => way.go(),
            "held" => way.hold(),
            "withdrawn" if Unchecked::exists(way.name) => Ok(Outcome::ok()),
            "withdrawn" => way.put_edits_back().map(|files| Outcome::changed_if(!files.is_empty())),
            "prepared" => way.prepare(args),
            "checked" => {
                way.confirm_edits()?;
                Unchecked::forget(way.name);
                way.note().map(|()| Outcome::ok())
            }
            _ => way.note().map(|()| Outcome::ok()),
        }
    }
}

/// Whether a restart is recorded. Only root can read the process of another user.
fn has_record(runtime: Runtime) -> bool {
    matches!(runtime, Runtime::Systemd | Runtime::Docker | Runtime::Podman | Runtime::StaticPod)
        && rustix::process::geteuid().is_root()
}

/// Whether a member can start again as its process ran. The kubelet applies an edited manifest by itself.
fn has_way_back(runtime: Runtime) -> bool {
    has_record(runtime) && runtime != Runtime::StaticPod
}

/// Notes what a process runs with, unless that is known.
pub(crate) fn remember(runtime: Runtime, name: &str, process: Process) {
    let is_its =
        runtime != Runtime::Systemd || process.unit().as_deref() == Some(name.trim_end_matches(".service"));
    if has_way_back(runtime)
        && is_its
        && is_member(process)
        && Former::valid(name).is_none()
        && let Some(former) = Former::of(process)
    {
        former.store(name).ok();
    }
}

/// The rollback that a member has had.
pub(crate) fn in_use(runtime: Runtime, name: &str, settings: &StartSettings) -> Option<Oddity> {
    // An interrupted restart may have deleted the drop-in.
    let was_started_so = Former::load(name).is_some_and(|former| former.is_fallback && former.still_runs());
    if runtime == Runtime::Systemd && (was_started_so || drop_in(name).exists()) {
        return Some(Oddity::FellBack(drop_in(name).display().to_string()));
    }
    let mut aside = READ_AT_START.iter().filter_map(|name| Some(settings.path(name)? + NOT_APPLIED));
    aside.find(|path| Path::new(path).exists()).map(Oddity::NotApplied)
}

/// Whether a restart has begun, and has not passed its check.
pub(crate) fn is_unchecked(runtime: Runtime, name: &str) -> bool {
    has_record(runtime) && Unchecked::exists(name)
}

/// For a member that is stopped for good.
pub(crate) fn forget_restart(runtime: Runtime, name: &str) {
    if has_record(runtime) {
        Unchecked::forget(name);
    }
}

/// What is said before a restart. If it `shows_changes`, it may have none; otherwise a change is its reason.
fn warning(former: &Former, shows_changes: bool) -> Option<String> {
    const NONE: &str =
        "There is no rollback, since its former settings are not known, or force a new cluster";
    if !shows_changes {
        return former.settings().is_none().then(|| format!("this restart changes etcd. {NONE}"));
    }

    let doubt = match former.settings() {
        Some(_) if former.unit_files.values().all(Option::is_some) => String::new(),
        Some(_) => {
            ". A rollback would have its former command, variables and user, but not the rest of its former unit".to_owned()
        }
        None => format!(". {NONE}"),
    };
    let differences = former.differences.join("; ");
    (!differences.is_empty()).then(|| format!("this restart changes etcd: {differences}{doubt}"))
}

struct WayBack<'a> {
    ctx: &'a Ctx,
    runtime: Runtime,
    /// Of the unit, the container or the manifest.
    name: &'a str,
    process: &'a Args,
    member: Member<'a>,
}

impl WayBack<'_> {
    fn running(&self) -> Option<Former> {
        let of_unit = || {
            Process::all()
                .into_iter()
                .find(|process| is_member(*process) && process.unit().as_deref() == Some(self.name))
        };
        self.member.pid().map(Process).or_else(of_unit).and_then(Former::of)
    }

    fn note(&self) -> Result<(), Failure> {
        if !has_way_back(self.runtime) || Former::valid(self.name).is_some() {
            return Ok(());
        }
        Former::forget(self.name);
        self.running().map_or(Ok(()), |former| former.store(self.name))
    }

    fn prepare(&self, args: &Args) -> Result<Outcome, Failure> {
        let (ctx, warns) = (self.ctx, args.bool("warn"));
        let is_in_use = self.runtime == Runtime::Systemd && drop_in(self.name).exists();
        let mut running = Former::valid(self.name).or_else(|| self.running());
        let process = running.as_ref().map_or_default(|it| it.process);
        if !has_way_back(self.runtime) {
            running = None;
            if !ctx.check && args.bool("rollback") {
                self.keep_manifest()?;
            }
        }
        if let Some(running) = &mut running {
            running.is_fallback |= is_in_use;
            running.container = self.member.spec().map(Definition::of);
            if !ctx.check {
                running.store(self.name)?;
            }
        }

        // After an interrupted restart, the last process that has passed a check is the one before it.
        let earlier = Unchecked::load(self.name);
        let mut record = Unchecked {
            process,
            is_repeated: earlier.as_ref().is_some_and(|it| it.is_repeated || it.process != process),
            worked: earlier.as_ref().map_or_default(|it| it.worked.clone()),
            ..Unchecked::default()
        };
        let mut outcome =
            Outcome::changed_if(is_in_use).with("earlier", crate::examiner::view(&record.worked));
        record.worked.extend(args.strings("worked"));

        let kept = earlier.filter(|_| record.is_repeated).and_then(|it| it.rollback(running.as_ref()));
        if let Some(mut former) = kept.or(running) {
            former.process = process;
            let (next, newer) = self.as_written(&former);
            let mut differences = self.differences(&former, &next, &newer, warns);
            // The process that has read the edit of an interrupted restart is not older than its files.
            if differences.is_empty() && newer.is_empty() {
                differences = std::mem::take(&mut former.differences);
            }
            former.differences = differences;

            // A later edit replaces the one that was not applied.
            for path in newer.iter().filter(|_| former.container.is_some() && !ctx.check) {
                std::fs::remove_file(format!("{path}{NOT_APPLIED}")).ok();
            }

            outcome = outcome.with("differences", crate::examiner::view(&former.differences));
            if args.bool("rollback") {
                if let Some(text) = warning(&former, warns) {
                    outcome = outcome.warn(text);
                }
                let cas = READ_AT_START.iter().filter(|name| **name != "config-file");
                record.cas = cas.filter_map(|name| std::fs::read_to_string(next.path(name)?).ok()).collect();
                record.settings = next.all().clone();
                record.former = Some(former);
            }
        }

        if !ctx.check {
            record.store(self.name)?;
        }
        if is_in_use {
            end(ctx, self.name)?;
        }
        Ok(outcome)
    }

    /// The next start without a rollback, and those of its files that are newer than the process.
    fn as_written(&self, former: &Former) -> (StartSettings, Vec<String>) {
        let (member, own) = (&self.member, drop_in(self.name).display().to_string());
        let texts = [(own.clone(), String::new())].into();
        let next = StartSettings::exactly(
            self.ctx,
            &member.details,
            self.name,
            member.pid(),
            UnitVersion::Written,
            &texts,
        );
        let read: Vec<String> = READ_AT_START.iter().filter_map(|name| next.path(name)).collect();
        let newer = files::newer(
            next.sources.iter().filter(|path| **path != own).chain(&read),
            Process(former.process.0),
        );
        (next, newer)
    }

    fn differences(
        &self,
        former: &Former,
        next: &StartSettings,
        newer: &[String],
        explains: bool,
    ) -> Vec<String> {
        // A script may compute any setting, and a file may have more than settings.
        let known =
            former.settings().filter(|_| former.is_fallback || !newer.is_empty() || !next.may_compute());
        let changes = known.map_or_default(|now| quorate_settings::changed_by_restart(&now, next.all()));
        let (mut changed, mut differences): (Vec<String>, Vec<String>) = changes.into_iter().unzip();
        for path in newer {
            if let Some((text, present)) = former.text_of(path).zip(std::fs::read_to_string(path).ok()) {
                differences.extend(lines::changed(path, text, &present, &changed));
            }
        }
        changed.retain(|name| next.all().contains_key(name));

        if differences.is_empty() {
            let edited = newer.iter().filter(|path| !former.has_text_of(path));
            differences.extend(edited.map(|path| format!("{path} is newer than its process")));
        }
        if explains && !differences.is_empty() {
            differences.extend(self.without_effect(&changed, newer));
        }
        differences.iter().map(|line| printable(line)).collect()
    }

    /// What etcd and systemd say that they ignore of these settings and files.
    fn without_effect(&self, names: &[String], files: &[String]) -> Vec<String> {
        let mut all = Vec::new();
        let wishes = Wishes { version: UnitVersion::Written, ..Wishes::default() };
        if let Trial::Refused(refusal) = reading(self.ctx, &self.member, &wishes, names) {
            all.push(format!("but {}", refusal.words));
        }

        all.extend(files::ignored_by_systemd(self.ctx, self.name, files));
        all
    }

    /// For a member that has got an edit with which another one did not serve. A crash or a boot would apply it.
    fn hold(&self) -> Result<Outcome, Failure> {
        let is_usable = |former: &Former| former.still_runs() && former.settings().is_some();
        let Some(mut former) = Former::load(self.name).filter(is_usable) else { return Ok(Outcome::ok()) };
        if self.runtime != Runtime::Systemd || drop_in(self.name).exists() {
            return Ok(Outcome::ok());
        }

        let (next, newer) = self.as_written(&former);
        if self.differences(&former, &next, &newer, false).is_empty() {
            return Ok(Outcome::ok());
        }

        former.is_fallback = true;
        former.store(self.name)?;
        unit::install(self.ctx, self.name, &former).map(|()| Outcome::changed())
    }

    fn go(&self) -> Result<Outcome, Failure> {
        let Some(record) = Unchecked::load(self.name) else { return Ok(Outcome::ok()) };
        let (running, is_repeated) = (self.running().map(|it| it.process), record.is_repeated);
        let former = record.former.filter(|former| former.settings().is_some());

        // After a refused restart, all is as it was before.
        if running == Some(record.process) {
            let fallback = former.filter(|former| former.is_fallback);
            if let Some(former) = &fallback {
                unit::install(self.ctx, self.name, former)?;
            }
            if !is_repeated {
                Unchecked::forget(self.name);
            }
            return Ok(Outcome::changed_if(fallback.is_some()));
        }

        let outcome = match (self.put_edits_back()?, former) {
            (files, former) if !files.is_empty() => self.restart_with(&files, former.as_ref())?,
            (_, Some(former)) => self.return_to(&former)?,
            (_, None) => Outcome::ok(),
        };
        // A member that is down counts as done nowhere.
        if running.is_none() {
            Unchecked::forget(self.name);
        }
        Ok(outcome)
    }

    fn return_to(&self, former: &Former) -> Result<Outcome, Failure> {
        let mut why = former.differences.clone();
        if let Some((old, new)) = former.container.as_ref().zip(self.member.spec()) {
            // Another release may have changed the data.
            if old.spec.image != new.image {
                return Ok(Outcome::ok());
            }
            why.extend((!old.spec.is_equivalent(&new)).then(|| "its container is a new one".to_owned()));
        }
        if why.is_empty() && !former.is_fallback {
            return Ok(Outcome::ok());
        }
        why.extend(self.last_complaint().map(|words| format!("its log: {words}")));

        let next = if let Some(definition) = &former.container {
            match definition.bring_back(self.ctx, self.process, former)?.join(" and ") {
                kept if kept.is_empty() => "The change was taken back".to_owned(),
                kept => format!(
                    "Your change is kept in {kept}: correct it, put it back, and restart the member again"
                ),
            }
        } else {
            unit::install(self.ctx, self.name, former)?;
            unit::restart(self.ctx, self.name)?;
            unit::advice(self.name)
        };
        Ok(Outcome::changed().with("why", why.join("; ")).with("next", next))
    }

    /// Its last error, and one with which it has ended if there is any.
    fn last_complaint(&self) -> Option<String> {
        let lines = log::since_stop(self.ctx, self.runtime, self.name).into_iter();
        let complaints = lines.filter(|(_, fatal, text)| *fatal || is_complaint(text));
        complaints.min_by_key(|(_, fatal, _)| !fatal).map(|(.., text)| text)
    }
}
