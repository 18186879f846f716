//! `etcd_service`: starts, stops and removes the process of an etcd member, whatever [`Runner`] runs it.
//!
//! Not here: whether the member may stop (the guard), the settings of etcd (the role `etcd`).

mod compose;
pub(crate) mod container;
mod engine;
pub(crate) mod kubelet;
mod like;
pub mod manifest;
pub mod network;
mod owner;
pub(crate) mod plain;
pub(crate) mod pod;
mod runtime;
mod stand_in;
mod unit;

pub(crate) use engine::{compose_files, create_container, difference, old_name, return_to};
pub(crate) use owner::add_owner;
pub use quorate_host::params::PROCESS;
use quorate_module::args::Args;
use quorate_module::spec::{Param, ParamType, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_value::{Dict, Value};
pub(crate) use runtime::{Change, Runner, runtime};

/// The `etcd_service` module.
pub struct EtcdService;

static SPEC: Spec = Spec::new("etcd_service", "Starts, stops or removes the process of an etcd member.")
    .collection("quorate.etcd")
    .params(&[
        Param::str("state").required().choices(&["started", "stopped", "restarted", "absent"]).doc(
            "`restarted` recreates a container if its settings have changed. `absent` stops etcd and disables its unit, deletes its container, or moves its manifest away.",
        ),
        Param::bool("enabled").doc("Whether etcd starts when the host boots."),
        Param::bool("no_block").default_bool(false).doc("Wait only until the old process has ended, not until systemd reports that the new one is ready."),
        Param::bool("kill").default_bool(false).doc(
            "Stop a unit or container with SIGKILL. For members without a quorum: on SIGTERM, etcd answers waiting requests with an error after which Patroni shuts its primary down, even in failsafe mode.",
        ),
        Param::bool("set_flags").default_bool(false).doc("With `stopped`: create a container again with the `flags` of `process`, without starting it."),
        Param::new("process", ParamType::Dict).options(PROCESS).apply_defaults().doc("How etcd runs."),
        Param::path("data").doc("The member's data directory. A pod counts as stopped once no process uses this directory."),
    ]);

impl Module for EtcdService {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let process = process(args);
        // an import by an earlier release may have named such a unit
        if let Some(name) =
            process.nonempty("name").filter(|name| crate::examiner::shared::is_general_service(name))
        {
            return Err(Failure::new(format!(
                "{name} is not the unit of etcd: give etcd a unit of its own, and set etcd_unit to that"
            )));
        }
        let runtime = runtime(ctx, &process, process.nonempty("name").unwrap_or("etcd"));
        let change = Change {
            enabled: args.flag("enabled"),
            no_block: args.bool("no_block"),
            kill: args.bool("kill"),
            sets_flags: args.bool("set_flags"),
            data: args.nonempty("data").map(std::path::Path::new),
        };
        if args.text("state") == "absent" && !ctx.check {
            let kind = quorate_host::Runtime::of(process.all()).unwrap_or_default();
            super::etcd_fallback::forget_restart(kind, process.nonempty("name").unwrap_or("etcd"));
        }
        match args.text("state") {
            "started" => runtime.start(&change, false),
            "restarted" => runtime.start(&change, true),
            state => runtime.stop(&change, state == "absent"),
        }
    }
}

/// The parameter `process` of a module.
pub(crate) fn process(args: &Args) -> Args {
    args.sub("process").unwrap_or_else(|| Args::new(Dict::new(), &SPEC))
}

/// Returns the state of the process, in the words of systemd's `ActiveState` (null if unknown), and its settings.
pub(crate) fn inspect(ctx: &Ctx, process: &Args, unit: &str) -> Result<(Value, Dict), Failure> {
    runtime(ctx, process, unit).inspect()
}
