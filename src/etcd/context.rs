//! The lowest floor: what the inventory and a task say about a cluster, and how a refusal is worded. Nothing here connects
//! to a host or a member.

pub(crate) mod arguments;
pub(crate) mod cluster;
pub(crate) mod refusal;
pub(crate) mod spec;

use quorate_planner::Problem;

/// The sentence with the command that leads out of a problem, after a full stop; empty if there is none. `options` are
/// those that select the inventory.
pub(crate) fn next_command(problem: &Problem, options: &str) -> String {
    problem.advice.as_ref().map(|advice| advice.sentence(options)).unwrap_or_default()
}
