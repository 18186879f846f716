//! What modules need that behave differently in a newer release of ansible-core.
//!
//! In: the parameter [`PARAM`], which the controller sets. Out: the key [`DIFFERS`] in a result.
//!
//! Not here: which release has which behaviour (`settings/release.rs` of the controller).

use super::Outcome;
use crate::args::Args;
use crate::spec::Param;

/// True: the module behaves as in the newer release. False: it reports if that would make a difference.
pub const PARAM: Param = Param::bool("_newer").hidden().doc("Selects a release; set by the controller.");

/// The key of a result that would be another one in the newer release.
pub const DIFFERS: &str = "_differs";

/// Whether the module behaves as in the newer release.
pub(crate) fn is_followed(args: &Args) -> bool {
    args.has(PARAM.name) && args.bool(PARAM.name)
}

/// Adds [`DIFFERS`] to a result, if the controller has asked for it.
pub(crate) fn report(outcome: Outcome, args: &Args, differs: impl FnOnce() -> bool) -> Outcome {
    if args.has(PARAM.name) && !args.bool(PARAM.name) && differs() {
        outcome.with(DIFFERS, true)
    } else {
        outcome
    }
}
