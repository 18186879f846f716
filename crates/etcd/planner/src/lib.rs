//! The planner: decides what an operation does to an etcd cluster.
//!
//! **[`Facts`] × [`Inventory`] × [`Request`] → [`Plan`], or a [`Finding`] with advice.**
//!
//! An [`Operation`] is the loop around this: the caller carries out the first step, collects the facts again, and asks
//! again, until no step is left. So the same request completes an operation that was interrupted at any step.
//! [`findings`] lists the problems of a cluster for `status`, `doctor`, `etcd-check.yml` and the end of an operation.
//! [`setup`] decides for `etcd.yml`, whose tasks are fixed because tags select from them. [`urls`] and
//! [`certificates`] decide for the operations whose stages are fixed plays, with clients in between.
//!
//! **Invariants.** Pure: no clock, no I/O. Only the spelling of advised commands depends on the process ([`command`]).
//!
//! * A member whose data is lost never starts under its old ID: it would vote without knowing its earlier votes.
//! * Members are those of the cluster's own list, from the disks if there is no quorum. A member is identified by its ID,
//!   a cluster by its ID, and a host by its machine.
//! * The first step is taken only if the last one is possible. The exception is the start of stopped members, which
//!   loses nothing.
//! * A command is advised only if the planner accepts it on the same facts.
//!
//! Not here: collecting facts and carrying out steps (`quorate_observe`, `quorate_operations`), and the guard, which
//! checks each step again right before it runs (`quorate_cluster::guard`).

mod advice;
pub mod certificates;
pub mod clients;
pub mod command;
mod cure;
mod decision;
mod doubt;
mod due;
pub mod facts;
mod finding;
mod findings;
mod inventory;
pub mod known;
pub mod naming;
mod operation;
mod operations;
mod pods;
mod reason;
mod release;
pub mod remedies;
pub mod reports;
mod request;
pub mod risk;
pub mod setting;
pub mod setup;
mod size;
mod state;
mod step;
mod turns;
pub mod urls;

pub use cure::{Advice, Cure, advise};
pub use decision::{Decision, Explanation};
pub use doubt::{Doubt, Evidence, OtherData};
pub use due::{DEFAULT_QUOTA, Due, Limits, larger_quota};
pub use facts::Facts;
pub use finding::{Finding, Kind, data_evidence};
pub use findings::findings;
pub use inventory::{Inventory, WantedHost};
pub use operation::Operation;
pub use operations::{
    Defrag, MigrateRefusal, NewAddress, RestoreRefusal, UpgradeRefusal, assume_new_addresses,
};
pub use pods::{PodTrouble, SetFacts};
pub use quorate_host::Runtime;
pub use quorate_quorum::{endpoint, id, live, quorum};
pub use reason::{DRAINED, Damage, Hazard, Reason};
pub use release::Release;
pub use request::{Circumstances, ProjectKeys, Request, Restore, Snapshot};
pub use size::size;
pub use step::{Plan, Precaution, Removal, Step};
pub use turns::Upkeep;

/// Returns all steps that a request needs on these facts, or the reason why it is refused.
pub fn plan(facts: &Facts, inventory: &Inventory, request: &Request) -> Result<Plan, Finding> {
    Operation::new(request.clone()).next(facts, inventory)
}

/// Checks that no machine is in the inventory twice. This needs only the facts of the hosts.
pub fn check_machines(facts: &Facts, inventory: &Inventory) -> Result<(), Reason> {
    state::State::new(facts, inventory, &[]).check_machines()
}

/// Checks that the cluster can do without the member of a host for a moment. With one or two voters, any restart is an
/// outage, which is the caller's to announce.
pub fn check_absence(facts: &Facts, inventory: &Inventory, host: &str) -> Result<(), Reason> {
    let inventory = Inventory { allow_outage: true, ..inventory.clone() };
    let state = state::State::new(facts, &inventory, &[]);
    state.host(host).map_or(Ok(()), |host| state.check_absence(host))
}
