//! etcd operations in a run: collects the facts, asks the planner, and hands its steps to the role `etcd`.
//!
//! **facts → plan → steps → check.** `roles/etcd/tasks/converge.yml` calls the module `etcd_plan`, includes the file of
//! the step that it returns, and calls it again until no step is left. `etcd-verify.yml` then checks how it ended.
//!
//! [`guard`] checks each step again, [`actions`] has the modules that run on the controller, and [`cli`] the commands.
//!
//! Not here: any decision (`quorate_planner`).

pub mod actions;
mod addresses;
pub(crate) mod advice;
pub(crate) mod backups;
pub(crate) mod cli;
pub(crate) mod clients;
mod contents;
pub(crate) mod discovery;
pub(crate) mod facts;
pub mod guard;
pub(crate) mod inventory;
mod operation;
mod ports;
pub mod probe;
mod released;
mod removal;
mod removed_host;
mod request;
mod restore;
pub(crate) mod salvage;
mod settings;
mod staged;
pub(crate) mod trial;
mod turns;
mod upgrade;
mod verify;

pub(crate) use operation::Operations;
pub(crate) use verify::diagnose;

use crate::etcd::actions::session::EtcdSession;
use crate::run::actions::ActionCall;
use crate::run::task::TaskFailure;
use quorate_planner::Problem;
use quorate_value::Dict;

/// The module `etcd_plan`.
pub(crate) async fn plan(call: &ActionCall<'_>) -> Result<Dict, TaskFailure> {
    let mut session = EtcdSession::open(call).await?;
    match session.args.nonempty("request") {
        None => released::plan(&mut session).await,
        Some("verify") => verify::verify(&mut session).await,
        Some("begin") => Box::pin(verify::begin_life(&mut session)).await,
        Some("defrag" | "configure") => Box::pin(turns::plan(&mut session)).await,
        Some("set") => Box::pin(settings::plan(&mut session)).await,
        Some("ports") => Box::pin(ports::before_creation(&session)).await,
        Some("move") => staged::urls(&session).await,
        Some("certificates") => staged::certificates(&session).await,
        Some(_) => operation::next_step(&mut session).await,
    }
}

/// The sentence with the command that leads out of a problem, after a full stop; empty if there is none. `options` are
/// those that select the inventory.
fn next_command(problem: &Problem, options: &str) -> String {
    problem.advice.as_ref().map(|advice| advice.sentence(options)).unwrap_or_default()
}
