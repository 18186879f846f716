//! `etcd_rollback`: keeps the keys and certificates of a running member, until it has passed its check with new ones.
//!
//! Not here: how files are kept ([`crate::rollback`]); the copy and the check (`roles/etcd/tasks/cert_keep.yml`).

use crate::examiner::installation::is_member;
use crate::examiner::process::Process;
use crate::rollback::{Rollback, read};
use quorate_module::args::Args;
use quorate_module::spec::{Param, ParamType, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_value::str_of;

/// The `etcd_rollback` module.
pub struct EtcdRollback;

static SPEC: Spec = Spec::new("etcd_rollback", "Keeps the certificates of an etcd member until new ones have passed their check.")
    .collection("quorate.etcd")
    .params(&[
        Param::str("state").required().choices(&["compared", "kept", "put_back", "dropped"]).doc(
            "`compared` returns whether a file that exists `differs`, and whether a running member has one that `is_unchecked`. In check mode, none does.",
        ),
        Param::new("files", ParamType::Dict).required().no_log().doc("The new text of each file."),
        Param::bool("follow").default_bool(false).doc("Whether the copy writes to the target of a link."),
        Param::bool("works").default_bool(false).doc("For `kept`: the member is healthy now, so what an earlier change has kept is dropped."),
    ]);

impl Module for EtcdRollback {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let (mut differs, mut is_unchecked) = (false, false);
        let files = args.dict("files").filter(|_| !ctx.check);
        for (path, text) in files.into_iter().flatten() {
            let (path, text) = (path.json_text(), str_of(text));
            let rollback =
                if args.bool("follow") { Rollback::of_member(&path) } else { Rollback::of_entry(&path) };
            let is_new = read(&path)?.is_some_and(|present| present != text);
            let is_valid = rollback.validate()?;

            match args.text("state") {
                "put_back" if is_valid => rollback.put_back()?,
                "dropped" => rollback.forget()?,
                "kept" => {
                    if args.bool("works") {
                        rollback.forget()?;
                    }
                    if is_new {
                        rollback.keep(&text)?;
                    }
                }
                _ => {}
            }
            differs |= is_new;
            is_unchecked |= is_valid;
        }

        let is_unchecked = is_unchecked && Process::all().into_iter().any(is_member);
        Ok(Outcome::ok().with("differs", differs).with("is_unchecked", is_unchecked))
    }
}
