//! The planner's advice for checks and refusals that were decided without the facts of all hosts: those of the guard, of
//! `etcd.yml`, of a move and of a change of certificates.

use super::backups::Backups;
use super::clients::certificates;
use super::facts::{self, Patience};
use super::{contents, inventory, salvage};
use crate::etcd::context::cluster::{Cluster, GuardContext, flag, inventories};
use crate::etcd::context::next_command;
use crate::etcd::looking::reach::ClusterConnections;
use crate::run::actions::ActionCall;
use quorate_etcd::{Observation, Refusal, RefusalReason};
use quorate_planner::clients::Fault;
use quorate_planner::clients::secrets::{KeyCopy, VAULT};
use quorate_planner::{Facts, Inventory, Reason, Request};
use std::time::Duration;

/// The guard has waited already, and a host that is off must not delay the refusal much.
const PATIENCE: Patience =
    Patience { host: Duration::from_secs(3), data: Duration::from_secs(30), settle: Duration::ZERO };

/// The planner's commands are for users of Quorate's playbooks, so elsewhere a refusal stays as it is.
fn may_ask(context: &GuardContext) -> bool {
    !context.run.is_interrupted()
        && (crate::vars::shipped::are_used() || std::path::Path::new("playbooks/etcd-sync.yml").is_file())
}

/// What the planner needs to name the same cures as `status`.
pub(crate) async fn known(
    context: &GuardContext,
    cluster: &Cluster,
    reach: &mut ClusterConnections,
    patience: Patience,
) -> (Facts, Inventory, Observation) {
    let (mut facts, seen) = Box::pin(facts::collect(context, cluster, reach, patience)).await;
    salvage::consider(context, cluster, &mut facts).await;
    facts.cluster.values = values(&facts, reach, &seen).await;
    let inventory = Backups::of(context, cluster).complete(inventory::of(context, cluster), &facts).await;
    (facts, inventory, seen)
}

/// Whether the project of a cluster has a vault with its keys.
pub(crate) fn has_vault(context: &GuardContext, cluster: &Cluster) -> bool {
    let first = cluster.spec.members.first().map_or("localhost", |it| it.host.as_str());
    certificates::project(&context.scope(first)).join(VAULT).is_file()
}

/// The fault of a project that reaches its own cluster only with a certificate from a host.
pub(crate) fn lacking_keys(
    context: &GuardContext,
    cluster: &Cluster,
    reach: &ClusterConnections,
    backups: &Backups,
) -> Option<Fault> {
    let is_own = !flag(&context.scope(&cluster.spec.members.first()?.host), "etcd_keep");
    let why = reach.borrows.clone().filter(|_| is_own)?;
    let saved = || backups.with_keys(&backups.catalogue(None)).map(|_| KeyCopy::Backup);
    Some(Fault::LacksKeys { why, copy: has_vault(context, cluster).then_some(KeyCopy::Vault).or_else(saved) })
}

/// The bytes that the present values need, if the store is full. Its cure depends on them.
pub(crate) async fn values(facts: &Facts, reach: &ClusterConnections, seen: &Observation) -> Option<u64> {
    let store = facts.cluster.stores.values().max_by_key(|it| it.size).filter(|_| facts.cluster.no_space)?;
    let contents =
        tokio::time::timeout(Patience::REPORT.host, Box::pin(contents::of(reach, seen, &|_| ()))).await;
    Some(contents.ok()??.needed(store.size, store.in_use))
}

/// Why the planner would refuse a request now, with the command that leads on; `None` if it accepts the request.
pub(crate) async fn objection(
    request: &Request,
    context: &GuardContext,
    cluster: &Cluster,
) -> Option<String> {
    if !may_ask(context) {
        return None;
    }
    let mut reach = ClusterConnections::new(context, cluster, None);
    let (facts, inventory, _) = Box::pin(known(context, cluster, &mut reach, PATIENCE)).await;
    let problem = quorate_planner::plan(&facts, &inventory, request).err()?;
    Some(format!("{}{}", problem.reason, next_command(&problem, &inventories(context))))
}

/// For each fault of a client, the sentence that leads on. The members are examined only if a cure is an operation.
pub(crate) async fn for_faults(context: &GuardContext, cluster: &Cluster, faults: &[Fault]) -> Vec<String> {
    let mut known = None;
    if faults.iter().any(|fault| fault.cure().is_some()) {
        let mut reach = ClusterConnections::new(context, cluster, None);
        let (facts, _) = Box::pin(facts::collect(context, cluster, &mut reach, PATIENCE)).await;
        known = Some((facts, inventory::of(context, cluster)));
    }
    let advise = |cure| {
        known.as_ref().map_or(Err(None), |(facts, inventory)| quorate_planner::advise(facts, inventory, cure))
    };
    faults.iter().map(|fault| fault.next(&advise, &inventories(context)).sentence()).collect()
}

/// Splits a refusal into its cause, and its last sentence if that is `. Next: COMMAND` or `. Next, CONDITION: COMMAND`.
/// If the planner would refuse that command, its objection replaces the sentence.
pub(crate) async fn checked<'a>(call: &ActionCall<'_>, refusal: &'a str) -> (&'a str, String) {
    let (cause, next) = refusal.split_at(refusal.rfind(". Next").unwrap_or(refusal.len()));
    let hosts = || vec![call.host.to_string()];
    let requests = [
        Request::SYNC,
        Request::SHOW_RECOVERY,
        Request::Add { hosts: hosts() },
        Request::Replace { hosts: hosts(), discard_data: false },
    ];
    let Some(request) = requests.iter().find(|request| next.ends_with(&format!(": {request}"))) else {
        return (refusal, String::new());
    };
    let context = GuardContext::of(call);
    let objection = match Cluster::of(&context, call.host) {
        Some(cluster) => objection(request, &context, &cluster).await,
        None => None,
    };
    (
        cause,
        objection.map_or_else(|| format!("{next}{}", inventories(&context)), |it| format!(". Also, {it}")),
    )
}

/// Adds the acute problems of the cluster to the refusal, each with the command that the planner accepts for it.
pub(crate) async fn add(
    refusal: &mut Refusal,
    context: &GuardContext,
    cluster: &Cluster,
    reach: &mut ClusterConnections,
) {
    for line in refusal.way_out.iter_mut().filter(|line| line.ends_with("quorate status")) {
        line.push_str(&inventories(context));
    }
    let is_about_state = matches!(
        refusal.why,
        RefusalReason::WouldLoseQuorum { .. }
            | RefusalReason::Degraded { .. }
            | RefusalReason::NoQuorumNow { .. }
            | RefusalReason::AlarmRaised { .. }
    );
    if !is_about_state || !may_ask(context) {
        return;
    }
    let (facts, inventory, _) = Box::pin(known(context, cluster, reach, PATIENCE)).await;
    let problems = quorate_planner::findings(&facts, &inventory);
    let options = inventories(context);
    let advised = problems.iter().filter(|problem| problem.reason.is_acute() && problem.advice.is_some());
    for problem in advised {
        // the guard's own line says the same as the reason
        let same = match (problem.reason.as_ref(), &problem.advice) {
            (Reason::Stopped { host, error: None }, Some(advice)) if advice.condition.is_none() => {
                let line = format!("bring {host} back first");
                refusal.way_out.iter_mut().find(|it| **it == line).map(|line| (line, advice))
            }
            _ => None,
        };
        match same {
            Some((line, cure)) => line.push_str(&format!(": {cure}{options}")),
            None => refusal.way_out.push(format!("{}{}", problem.reason, next_command(problem, &options))),
        }
    }
}
