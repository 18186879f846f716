//! The rules of `quorate doctor` and `etcd-check.yml`: why a cluster is slow, full or down, and what will fail later.
//!
//! **[`Cluster`] → [`Diagnosis`].** The rules begin with the planner's findings, and add causes, evidence and repairs as
//! data. Their text is [`Written`] last.
//!
//! **Invariants.** Pure: no clock, no I/O.
//!
//! * A command starts a member only if its data is its own and whole, and its settings harm no other member.
//! * An operation is advised only if the planner accepts it on the same facts. Every other cure is a checked `Repair`.
//! * Causes come before their symptoms, and a symptom whose cause is known is left out.
//! * The evidence and the list of what is unknown do not depend on any rule.
//! * Text from a host is quoted in commands, and escaped in the page.
//!
//! Not here: collecting the facts (`src/cli/etcd/doctor`, and the examiner on the hosts).

mod cause;
pub mod check;
mod cluster;
mod diagnosis;
mod evidence;
pub mod firewall;
mod gaps;
mod html;
mod limits;
pub mod metrics;
mod repair;
mod rules;
pub mod setup;
mod text;
pub mod timeline;
mod treatment;
mod units;
mod written;

#[cfg(test)]
#[path = "../../../../tests/recorded/recordings.rs"]
mod recordings;
#[cfg(test)]
mod tests;

pub use cluster::{Cluster, Contents, Member, Project, Shell, Status, Unexamined};
pub use diagnosis::{Diagnosis, diagnose};
pub use html::page;
pub use repair::objection_to_edit;
pub use rules::settings_to_try;
pub use text::{Emphasis, one_line, text};
pub use written::Written;

/// What to say about a host of the inventory that is off and has no member, after its name.
pub const LEFT_OUT: &str = "does not answer. If a recovery or a restore has left it out, keep it off until its disk is empty: \
                            old members that start again would form a second cluster";
