//! `ping`: checks that the helper can run modules on the host.

use quorate_module::args::Args;
use quorate_module::spec::{CheckSupport, Param, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};

/// The `ping` module.
pub struct Ping;

static SPEC: Spec = Spec::new("ping", "Returns `pong` if the host can run modules.")
    .check(CheckSupport::Exact)
    .params(&[Param::str("data").default_str("pong").doc("Value to return; `crash` makes the module fail.")]);

impl Module for Ping {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, _: &Ctx) -> Result<Outcome, Failure> {
        match args.text("data") {
            "crash" => Err(Failure::new("Task failed: Module failed: boom")),
            data => Ok(Outcome::ok().with("ping", data)),
        }
    }
}
