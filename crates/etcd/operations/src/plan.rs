//! The module `etcd_plan`: collects the facts, asks the planner, and hands its steps to the role `etcd`.
//!
//! **facts → plan → steps → check.** `roles/etcd/tasks/converge.yml` calls the module, includes the file of the step that
//! it returns, and calls it again until no step is left. `etcd-verify.yml` then checks how it ended.
//!
//! Not here: any decision (`quorate_planner`).

mod addresses;
pub mod child;
mod cluster_steps;
mod operation;
mod patch;
mod pigsty;
pub(crate) mod ports;
mod preparation;
mod removal;
mod removed_host;
mod request;
mod restore;
mod served;
pub mod settings;
mod staged;
#[cfg(test)]
mod tests;
mod turns;
mod verify;

pub(crate) use operation::Operations;
pub use verify::diagnose;

use quorate_observe::EtcdCall;
use quorate_observe::context::request::{Invalid, read};
use quorate_observe::session::EtcdSession;
use quorate_planner::certificates::CertificateInput;
use quorate_planner::urls::MoveInput;
use quorate_run::task::TaskFailure;
use quorate_value::Dict;
use request::OperationRequest;
use serde::Deserialize;

/// A request that is answered once. The others are operations, which are asked for each step ([`OperationRequest`]).
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Question {
    /// Checks the cluster at the end of an operation.
    Verify {
        /// Names the steps with etcdctl that are still to come.
        #[serde(default)]
        by_hand: bool,
        /// Hosts whose members were just purged, and need not be healthy.
        #[serde(default)]
        purged: Vec<String>,
    },
    /// What `works` at the member of the task's host.
    Served {
        /// After a restart: the result from before. All of it has to work again.
        worked: Option<Vec<String>>,
        /// What has worked before a restart that was interrupted. The member must refuse none of it.
        #[serde(default)]
        earlier: Vec<String>,
    },
    /// Records beside the backups that this is a new cluster.
    Begin,
    /// Checks that the user's playbook in this `file` can run on these hosts.
    Playable { file: String, hosts: Vec<String> },
    /// Runs it on the task's host, as its turn in this `round`.
    Playbook { file: String, round: String },
    /// Checks that this host is still drained for the run.
    Drained(patch::OwnDrain),
    /// The `turns` in which the members on these hosts are defragmented.
    Defrag { hosts: Vec<String> },
    /// The `turns` in which they restart with new files. With `show`, these are not written yet.
    Configure {
        hosts: Vec<String>,
        #[serde(default)]
        show: bool,
    },
    /// The edits of an imported cluster's settings. They are only shown, unless `confirm` is its name.
    Set { hosts: Vec<String>, confirm: Option<String> },
    /// Tries the ports of the members of a new cluster.
    Ports { hosts: Vec<String> },
    /// Lets a playbook of Pigsty write files.
    Pigsty(pigsty::Files),
    /// The stages of a move to other URLs, from what the role has collected on the host.
    Move { given: MoveInput },
    /// The same for a change of certificates.
    Certificates { given: CertificateInput },
}

/// The module `etcd_plan`.
pub async fn plan(
    call: &EtcdCall<'_>,
    guard: &quorate_guard::Guard,
    operations: &Operations,
) -> Result<Dict, TaskFailure> {
    match read::<OperationRequest>(&call.args, "request") {
        Err(Invalid::Request(_)) => Box::pin(answer(call, guard, read(&call.args, "request")?)).await,
        asked => {
            let asked = asked?;
            operation::next_step(&mut EtcdSession::open(call).await?, &asked, guard, operations).await
        }
    }
}

async fn answer(
    call: &EtcdCall<'_>,
    guard: &quorate_guard::Guard,
    question: Question,
) -> Result<Dict, TaskFailure> {
    let session = &mut EtcdSession::open(call).await?;
    match question {
        Question::Playable { file, hosts } => Box::pin(patch::check(call, &file, &hosts)).await,
        Question::Playbook { file, round } => Box::pin(patch::run(call, &file, &round)).await,
        Question::Drained(own) => Box::pin(patch::check_drain(call, guard, &own)).await,
        Question::Verify { by_hand, purged } => verify::verify(session, guard, &purged, by_hand).await,
        Question::Served { worked, earlier } => {
            Box::pin(served::plan(session, guard, worked, &earlier)).await
        }
        Question::Begin => Box::pin(verify::begin_life(session)).await,
        Question::Defrag { hosts } => Box::pin(turns::defrag(session, &hosts)).await,
        Question::Configure { hosts, show } => Box::pin(turns::configure(session, &hosts, show)).await,
        Question::Set { hosts, confirm } => {
            Box::pin(settings::plan(session, hosts, confirm.as_deref())).await
        }
        Question::Ports { hosts } => Box::pin(ports::before_creation(session, &hosts)).await,
        Question::Pigsty(files) => Box::pin(pigsty::write_files(session, files)).await,
        Question::Move { given } => staged::urls(session, &given).await,
        Question::Certificates { given } => staged::certificates(session, &given).await,
    }
}
