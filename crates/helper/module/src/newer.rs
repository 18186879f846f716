//! What modules need that behave differently in a newer release of ansible-core, or in an older one.
//!
//! In: the parameters [`PARAM`] and [`OLDER`], which the controller sets. Out: the key [`DIFFERS`] in a result.
//!
//! Not here: which release has which behaviour (`settings/release.rs` of the controller).

use super::Outcome;
use crate::args::Args;
use crate::spec::Param;

/// True: the module behaves as in the newer release. False: it reports if that would make a difference.
pub const PARAM: Param = Param::bool("_newer").hidden().doc("Selects a release; set by the controller.");

/// The same for an older release.
pub const OLDER: Param = Param::bool("_older").hidden().doc("Selects a release; set by the controller.");

/// The key of a result that would be another one in that release. Its value is the name of the parameter.
pub const DIFFERS: &str = "_differs";

/// Whether the module behaves as in the newer release.
pub fn is_followed(args: &Args) -> bool {
    args.has(PARAM.name) && args.bool(PARAM.name)
}

/// Whether the module behaves as in the older release.
pub fn is_older(args: &Args) -> bool {
    args.has(OLDER.name) && args.bool(OLDER.name)
}

/// Adds [`DIFFERS`] to a result, if the controller has asked for it.
pub fn report(outcome: Outcome, args: &Args, differs: impl FnOnce() -> bool) -> Outcome {
    report_for(PARAM.name, outcome, args, differs)
}

/// The same for the release that one of the parameters selects.
pub fn report_for(name: &str, outcome: Outcome, args: &Args, differs: impl FnOnce() -> bool) -> Outcome {
    if args.has(name) && !args.bool(name) && differs() { outcome.with(DIFFERS, name) } else { outcome }
}
