//! `etcd_fallback`: the way back for a member in a unit that does not serve after a restart.
//!
//! Before the restart, it notes what the process runs with. The way back is a drop-in that starts etcd with that.
//!
//! **Invariant:** neither the user's files nor the data are changed.

mod former;

use crate::examiner::settings::{StartSettings, UnitVersion};
use crate::examiner::shared::unit_properties;
use crate::examiner::{files, log};
use former::Former;
use quorate_host::Runtime;
use quorate_host::excerpt::printable;
use quorate_module::args::Args;
use quorate_module::spec::{Param, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_value::dict;
use std::path::PathBuf;

/// The `etcd_fallback` module.
pub struct EtcdFallback;

static SPEC: Spec = Spec::new("etcd_fallback", "Brings an etcd member in a unit back with the settings that it ran with before a restart.")
    .collection("quorate.etcd")
    .params(&[
        Param::str("state").required().choices(&["noted", "prepared", "used"]).doc(
            "`noted` records what the process runs with. `prepared` also ends an earlier way back, and returns `differences` to \
             the next start. `used` starts the member as it was noted, if its files have changed, and then returns `why`.",
        ),
        Param::str("unit").default_str("etcd").doc("The systemd unit that runs the member."),
        Param::bool("warn").default_bool(false).doc("For `prepared`: whether the differences are printed as warnings."),
    ]);

impl Module for EtcdFallback {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let unit = args.text("unit").trim_end_matches(".service");
        match args.text("state") {
            "used" if ctx.check => Ok(Outcome::ok()),
            "used" => go_back(ctx, unit),
            "prepared" => prepare(ctx, unit, args.bool("warn")),
            _ => {
                if let Some(former) = Former::of_running(unit).filter(|_| !ctx.check) {
                    former.store(unit).map_err(|error| failed(&error))?;
                }
                Ok(Outcome::ok())
            }
        }
    }
}

/// The drop-in of a way back. Its name puts it after those of the user.
pub(crate) fn drop_in(unit: &str) -> PathBuf {
    format!("/etc/systemd/system/{}.service.d/zz-quorate-fallback.conf", unit.trim_end_matches(".service"))
        .into()
}

/// Lets the next start use the user's files again. Returns whether there was a way back.
pub(crate) fn end(ctx: &Ctx, unit: &str) -> Result<bool, Failure> {
    let path = drop_in(unit);
    if ctx.check || !path.exists() {
        return Ok(path.exists());
    }
    std::fs::remove_file(&path).map_err(|error| failed(&error))?;
    std::fs::remove_file(path.with_extension("yml")).ok();
    systemctl(ctx, &["daemon-reload"]).map(|()| true)
}

fn failed(error: &std::io::Error) -> Failure {
    Failure::new(format!("cannot write the way back to the former settings: {error}"))
}

fn systemctl(ctx: &Ctx, words: &[&str]) -> Result<(), Failure> {
    ctx.run_ok(&ctx.command(["systemctl"]).args(words.iter().copied()), "systemctl has failed").map(drop)
}

fn prepare(ctx: &Ctx, unit: &str, warns: bool) -> Result<Outcome, Failure> {
    // First, since the process may have its configuration from the drop-in.
    let running = Former::of_running(unit);
    let was_in_use = end(ctx, unit)?;
    let Some(mut former) = running else {
        // What an earlier process ran with is no way back.
        if !ctx.check {
            Former::forget(unit);
        }
        return Ok(Outcome::changed_if(was_in_use));
    };

    let process = dict! {"runtime" => Runtime::Systemd.name()};
    let next =
        StartSettings::exactly(ctx, &process, unit, Some(former.pid), UnitVersion::Written, &[].into());
    let sources = [next.sources.clone(), Vec::from_iter(next.config_file().map(str::to_owned))].concat();
    let newer = files::newer(sources.iter(), former.process());

    // A script may compute any setting, and a file may have more than settings.
    let known = former.settings().filter(|_| was_in_use || !newer.is_empty() || next.is_direct());
    let mut differences =
        known.map(|now| quorate_settings::differences(&now, next.all())).unwrap_or_default();
    // only a member without data reads these
    differences.retain(|line| !line.starts_with("initial-cluster"));
    if differences.is_empty() {
        differences.extend(newer.iter().map(|path| format!("{path} is newer than its process")));
    }
    former.differences = differences.iter().map(|line| printable(line)).collect();
    former.is_fallback |= was_in_use;
    if !ctx.check {
        former.store(unit).map_err(|error| failed(&error))?;
    }

    let mut outcome =
        Outcome::changed_if(was_in_use).with("differences", crate::examiner::view(&former.differences));
    if warns && !former.differences.is_empty() {
        let doubt = if former.settings().is_some() {
            ""
        } else {
            ". There is no way back, since its former settings are not known, or force a new cluster"
        };
        outcome =
            outcome.warn(format!("this restart changes etcd: {}{doubt}", former.differences.join("; ")));
    }
    Ok(outcome)
}

fn go_back(ctx: &Ctx, unit: &str) -> Result<Outcome, Failure> {
    let is_way_back = |former: &Former| {
        former.settings().is_some() && (former.is_fallback || !former.differences.is_empty())
    };
    let Some(former) = Former::load(unit).filter(is_way_back) else { return Ok(Outcome::ok()) };

    // After a refused restart, all is as it was before.
    let has_restarted = !former.still_runs();
    if has_restarted || former.is_fallback {
        former.install(&drop_in(unit)).map_err(|error| failed(&error))?;
        systemctl(ctx, &["daemon-reload"])?;
    }
    if !has_restarted {
        return Ok(Outcome::changed_if(former.is_fallback));
    }

    let words = log::last_complaint(ctx, unit).map(|words| format!("its log: {words}"));
    let why: Vec<String> = former.differences.iter().cloned().chain(words).collect();

    // A restart would only join the job of a start that hangs.
    systemctl(ctx, &["stop", "--", unit])?;
    if unit_properties(ctx, unit, &["ActiveState"]).is_some_and(|state| state.contains("failed")) {
        systemctl(ctx, &["reset-failed", "--", unit])?;
    }
    systemctl(ctx, &["start", "--no-block", "--", unit])?;
    Ok(Outcome::changed().with("why", why.join("; ")).with("drop_in", drop_in(unit).display().to_string()))
}
