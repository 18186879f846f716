//! The planner's advice for a step that the guard has refused because of the cluster's state.

use super::facts::{self, Patience};
use super::{inventory, next_command};
use crate::run::guard::cluster::{Cluster, GuardContext, inventories};
use crate::run::guard::reach::ClusterConnections;
use quorate_etcd::{Refusal, RefusalReason};
use quorate_planner::Reason;
use std::time::Duration;

/// The guard has waited already, and a host that is off must not delay the refusal much.
const PATIENCE: Patience =
    Patience { host: Duration::from_secs(3), data: Duration::from_secs(30), settle: Duration::ZERO };

/// Adds the acute problems of the cluster to the refusal, each with the command that the planner accepts for it. These
/// commands need the playbooks of a project, so elsewhere the refusal stays as it is.
pub(crate) async fn add(
    refusal: &mut Refusal,
    context: &GuardContext,
    cluster: &Cluster,
    reach: &mut ClusterConnections,
) {
    let is_about_state = matches!(
        refusal.why,
        RefusalReason::WouldLoseQuorum { .. }
            | RefusalReason::Degraded { .. }
            | RefusalReason::NoQuorumNow { .. }
            | RefusalReason::AlarmRaised { .. }
    );
    if !is_about_state
        || context.run.is_interrupted()
        || !std::path::Path::new("playbooks/etcd-sync.yml").is_file()
    {
        return;
    }
    let (facts, _) = Box::pin(facts::collect(context, cluster, reach, PATIENCE)).await;
    let problems = quorate_planner::findings(&facts, &inventory::of(context, cluster));
    let options = inventories(context);
    let advised = problems.iter().filter(|problem| problem.reason.is_acute() && problem.advice.is_some());
    for problem in advised {
        // the guard's own line says the same as the reason
        let same = match (problem.reason.as_ref(), &problem.advice) {
            (Reason::Stopped { host, error: None }, Some(advice)) if advice.condition.is_none() => {
                let line = format!("bring {host} back first");
                refusal.way_out.iter_mut().find(|it| **it == line).map(|line| (line, &advice.cure))
            }
            _ => None,
        };
        match same {
            Some((line, cure)) => line.push_str(&format!(": {cure}{options}")),
            None => refusal.way_out.push(format!("{}{}", problem.reason, next_command(problem, &options))),
        }
    }
}
