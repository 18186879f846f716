//! `etcd_volume`: moves and copies the files of a stopped member, on its host or in the stand-in of its pod.
//!
//! **Invariants.** Nothing of the member is deleted, and nothing is changed while a process has locked its store. The
//! directory `member` leaves first and arrives last, so data that has it is complete. Data that is moved aside or copied
//! has its log in `member/wal`, wherever `wal-dir` had it.

mod archive;
mod files;
mod places;
mod restore;
mod tool;

pub(crate) use places::Places;

use super::etcd_service::PROCESS;
use quorate_module::args::Args;
use quorate_module::spec::{Param, ParamType, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use std::io;
use std::path::Path;

/// The `etcd_volume` module.
pub struct EtcdVolume;

static SPEC: Spec = Spec::new("etcd_volume", "Moves or copies the data of a stopped etcd member, with its write-ahead log.")
    .collection("quorate.etcd")
    .params(&[
        Param::str("action").required().choices(&["empty", "copy", "check", "join", "stage", "place", "pack", "unpack", "arrive", "restore", "restorable"]).doc(
            "`empty` moves the data aside, and `copy` copies it there. `check` fails if a process uses it. `join` writes the empty \
             log of a member that was just added. `stage` creates restored data beside it, and `place` makes that the member's. \
             `pack` writes an archive beside it, `unpack` reads one, and `arrive` makes its content the member's. \
             `restore` does the work of `etcd_restore`, and `restorable` only its checks.",
        ),
        Param::path("data").doc("The member's data directory. The stand-in of a pod needs none."),
        Param::new("process", ParamType::Dict).options(PROCESS).apply_defaults().doc("How the member runs."),
        Param::str("log").doc("The directory of its log, if its settings are gone or not written yet."),
        Param::path("removes").doc("For `empty`: the data directory stays as it is unless this path exists."),
        Param::path("archive").doc("For `pack`: the file to write, which a plan then expects. Default: one beside the data."),
        Param::str("member").doc("For `join`: the ID of the member, which must never have run."),
        Param::str("cluster").doc("For `join`: the ID of its cluster."),
        Param::str("snapshot").doc("The file to restore. `stage` deletes it afterwards."),
        Param::list("options", ParamType::Str).doc("For `stage` and `restore`: the options of etcdutl."),
        Param::str("mark").doc("For `stage`: marks the staged data as complete, with this text."),
        Param::str("sha256").doc("For `restore`: as in `etcd_restore`."),
        Param::str("token").doc("For `restore`: as in `etcd_restore`."),
        Param::str("bump").doc("For `restore`: as in `etcd_restore`."),
        Param::str("owner").doc("For `restore`: as in `etcd_restore`."),
        Param::str("unit").doc("For `restore`: as in `etcd_restore`."),
        Param::str("image").doc("For `restore`: as in `etcd_restore`."),
        Param::str("runtime").doc("For `restore`: as in `etcd_restore`."),
    ]);

impl Module for EtcdVolume {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let action = args.text("action");
        if ["restore", "restorable"].contains(&action) {
            return restore::on_host(args, ctx, ctx.check || action == "restorable").map(Outcome::changed_if);
        }

        let places = if args.has("data") { Places::on_host(args, ctx) } else { Places::of_stand_in(ctx)? };
        let spares_data = args.nonempty("removes").is_some_and(|path| !Path::new(path).exists());
        let is_due = match action {
            "empty" => !spares_data || places.has_separate_log(),
            "join" => !places.has_data(),
            // in a plan, nothing has been unpacked
            "arrive" => places.data.join(archive::UNPACKED).exists() || ctx.check && !places.has_data(),
            _ => true,
        };
        if ctx.check || !is_due {
            return Ok(Outcome::changed_if(is_due && action != "check"));
        }
        if action == "stage" {
            return restore::in_stand_in(&places, args, ctx);
        }

        let changed = places.check_unused().and_then(|()| match action {
            "empty" if spares_data => places.move_log_aside(),
            "empty" => places.empty(),
            "copy" => places.copy().map(|()| true),
            "join" => places.join(id(args, "member")?, id(args, "cluster")?),
            "place" => places.place_restored().map(|()| true),
            "pack" => archive::pack(&places, args.nonempty("archive")).map(|()| true),
            "unpack" => archive::unpack(&places).map(|()| true),
            "arrive" => archive::arrive(&places).map(|()| true),
            _ => Ok(false),
        });
        let failed = |error| Failure::new(format!("cannot change {}: {error}", places.data.display()));
        changed.map(Outcome::changed_if).map_err(failed)
    }
}

pub(super) fn id(args: &Args, name: &str) -> io::Result<u64> {
    u64::from_str_radix(args.text(name), 16)
        .map_err(|_| io::Error::other(format!("`{name}` must be a hexadecimal ID")))
}
