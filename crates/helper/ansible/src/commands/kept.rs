//! `_kept`: returns the stored results of jobs of earlier runs on this host. Only the controller runs it.

use quorate_module::args::Args;
use quorate_module::spec::{CheckSupport, Param, ParamType, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_protocol::hash_from_hex;
use quorate_value::{Value, dict};

/// The `_kept` module.
pub struct Kept;

static SPEC: Spec = Spec::new("_kept", "Returns the results of tasks from interrupted runs.")
    .params(&[Param::list("seals", ParamType::Str)
        .hidden()
        .doc("IDs of the interrupted runs; set by the controller.")])
    .check(CheckSupport::Full);

impl Module for Kept {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, _: &Ctx) -> Result<Outcome, Failure> {
        let seals = args.value("seals").and_then(Value::as_list).unwrap_or_default();
        let seals: Vec<[u8; 32]> =
            seals.iter().filter_map(|seal| hash_from_hex(seal.as_str().unwrap_or_default())).collect();
        let found = quorate_protocol::result_store::read(&seals).into_iter();
        let entries: Vec<Value> = found
            .map(|(name, result)| Value::dict(dict! {"name" => name, "result" => Value::dict(result)}))
            .collect();
        Ok(Outcome::ok().with("kept", Value::list(entries)))
    }
}
