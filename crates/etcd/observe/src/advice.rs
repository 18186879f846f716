//! The planner's advice for checks and refusals that were decided without the facts of all hosts: those of the guard, of
//! `etcd.yml`, of a move and of a change of certificates.

use super::backups::Backups;
use super::clients::certificates;
use super::facts::{self, Patience};
use super::{contents, inventory, salvage};
use crate::context::cluster::{Cluster, EtcdContext, flag, inventories, value};
use crate::reach::ClusterConnections;
use crate::{EtcdCall, ownership};
use quorate_cluster::{Observation, Refusal, RefusalReason, WayOut};
use quorate_planner::clients::Fault;
use quorate_planner::clients::secrets::{KeyCopy, VAULT};
use quorate_planner::setup::SetupRefusal;
use quorate_planner::{Advice, Cure, Facts, Inventory, Reason, Request};
use quorate_value::to_json;
use serde::Deserialize;
use std::time::Duration;

/// The guard has waited already, and a host that is off must not delay the refusal much.
const PATIENCE: Patience =
    Patience { host: Duration::from_secs(3), data: Duration::from_secs(30), ..Patience::REPORT };

/// The planner's commands are for users of Quorate's playbooks, or of an inventory that it has written. Elsewhere a refusal
/// stays as it is.
fn may_ask(context: &EtcdContext, cluster: &Cluster) -> bool {
    let is_imported =
        || cluster.spec.members.iter().any(|it| ownership::is_imported(&context.scope(&it.host)));
    !context.run.is_interrupted()
        && (quorate_vars::shipped::are_used() || quorate_vars::shipped::is_project() || is_imported())
}

/// What the planner needs to name the same cures as `status`.
pub async fn known(
    context: &EtcdContext,
    cluster: &Cluster,
    reach: &mut ClusterConnections,
    patience: Patience,
) -> (Facts, Inventory, Observation) {
    let (facts, seen) = looked_at(context, cluster, reach, patience).await;
    let inventory = Backups::of(context, cluster).complete(inventory::of(context, cluster), &facts).await;
    (facts, inventory, seen)
}

/// The same for a report, which also has all that speaks against the members' answers.
pub async fn reported(
    context: &EtcdContext,
    cluster: &Cluster,
    reach: &mut ClusterConnections,
) -> (Facts, Inventory, Observation) {
    let (facts, seen) = looked_at(context, cluster, reach, Patience::REPORT).await;
    let mut backups = Backups::of(context, cluster);
    let inventory = backups.complete(inventory::of(context, cluster), &facts).await;
    let inventory = backups.with_evidence(inventory, (&facts, &seen), reach).await;
    (facts, inventory, seen)
}

async fn looked_at(
    context: &EtcdContext,
    cluster: &Cluster,
    reach: &mut ClusterConnections,
    patience: Patience,
) -> (Facts, Observation) {
    let (mut facts, seen) = Box::pin(facts::collect(context, cluster, reach, patience)).await;
    salvage::consider(context, cluster, &mut facts).await;
    facts.cluster.values = values(&facts, reach, &seen).await;
    (facts, seen)
}

/// Whether the project of a cluster has a vault with its keys.
pub fn has_vault(context: &EtcdContext, cluster: &Cluster) -> bool {
    let first = cluster.spec.members.first().map_or("localhost", |it| it.host.as_str());
    certificates::project(&context.scope(first)).join(VAULT).is_file()
}

/// The fault of a project that reaches its own cluster only with a certificate from a host.
pub fn lacking_keys(
    context: &EtcdContext,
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
pub async fn values(facts: &Facts, reach: &ClusterConnections, seen: &Observation) -> Option<u64> {
    let store = facts.cluster.stores.values().max_by_key(|it| it.size).filter(|_| facts.cluster.no_space)?;
    let contents =
        tokio::time::timeout(Patience::REPORT.host, Box::pin(contents::of(reach, seen, &|_| ()))).await;
    Some(contents.ok()??.needed(store.size, store.in_use))
}

/// Why the planner would refuse a request now, with the command that leads on; `None` if it accepts the request.
pub async fn objection(request: &Request, context: &EtcdContext, cluster: &Cluster) -> Option<String> {
    if !may_ask(context, cluster) {
        return None;
    }
    let mut reach = ClusterConnections::new(context, cluster, None);
    let (facts, inventory, _) = Box::pin(known(context, cluster, &mut reach, PATIENCE)).await;
    let problem = quorate_planner::plan(&facts, &inventory, request).err()?;
    Some(problem.text(&inventories(context)))
}

/// For each fault of a client, the sentence that leads on. The members are examined only if a cure is an operation.
pub(crate) async fn for_faults(context: &EtcdContext, cluster: &Cluster, faults: &[Fault]) -> Vec<String> {
    let mut known = None;
    if faults.iter().any(|fault| fault.cure().is_some()) {
        let mut reach = ClusterConnections::new(context, cluster, None);
        let (facts, _) = Box::pin(facts::collect(context, cluster, &mut reach, PATIENCE)).await;
        known = Some((facts, inventory::of(context, cluster)));
    }
    let advise = |cure| {
        known.as_ref().map_or(Err(None), |(facts, inventory)| quorate_planner::advise(facts, inventory, cure))
    };
    faults.iter().map(|fault| fault.finding(&advise).advice.sentence(&inventories(context))).collect()
}

/// The sentence with the cure of a refusal, after a full stop. If the planner would refuse that, it has the objection.
pub async fn checked(call: &EtcdCall<'_>, cure: Option<Advice>) -> String {
    let (context, Some(advice)) = (EtcdContext::of(call), cure) else { return String::new() };
    let objection = match (&advice.cure, Cluster::of(&context, call.host)) {
        (Cure::Request(request), Some(cluster)) => objection(request, &context, &cluster).await,
        _ => None,
    };
    objection.map_or_else(|| advice.sentence(&inventories(&context)), |it| format!(". Also, {it}"))
}

/// The message of a failed assertion. If it is a refusal of the lookup `quorate.etcd_setup`, its cure is checked.
pub async fn of_setup(call: &EtcdCall<'_>, message: &str) -> String {
    #[derive(Deserialize)]
    struct Typed {
        text: String,
        cause: String,
        reason: SetupRefusal,
    }
    let listed = value(call.scope, "etcd_setup").and_then(|setup| setup.get("refusals").map(to_json));
    let refusals: Vec<Typed> =
        listed.and_then(|listed| serde_json::from_str(&listed).ok()).unwrap_or_default();
    match refusals.into_iter().find(|refusal| refusal.text == message) {
        Some(Typed { cause, reason, .. }) => cause + &checked(call, reason.cure(call.host)).await,
        None => message.to_owned(),
    }
}

/// Adds the acute problems of the cluster to the refusal, each with the command that the planner accepts for it.
pub async fn add(
    refusal: &mut Refusal,
    context: &EtcdContext,
    cluster: &Cluster,
    reach: &mut ClusterConnections,
) {
    for way in &mut refusal.way_out {
        if let WayOut::Status { options, .. } = way {
            *options = inventories(context);
        }
    }
    let is_about_state = matches!(
        refusal.why,
        RefusalReason::WouldLoseQuorum { .. }
            | RefusalReason::Degraded { .. }
            | RefusalReason::NoQuorumNow { .. }
            | RefusalReason::AlarmRaised { .. }
    );
    if !is_about_state || !may_ask(context, cluster) {
        return;
    }
    let (facts, inventory, _) = Box::pin(known(context, cluster, reach, PATIENCE)).await;
    let problems = quorate_planner::findings(&facts, &inventory);
    let options = inventories(context);
    let advised = problems.iter().filter(|problem| problem.reason.is_acute() && problem.advice.is_some());
    for problem in advised {
        // the guard's own line says the same as the reason
        let same = refusal.way_out.iter_mut().find_map(|way| match (way, &*problem.reason) {
            (WayOut::BringBack { host, command }, Reason::Stopped { host: stopped, error: None })
                if host == stopped =>
            {
                Some(command)
            }
            _ => None,
        });
        match same.zip(problem.advice.as_ref().filter(|advice| advice.condition.is_none())) {
            Some((command, advice)) => *command = Some(advice.line(&options)),
            None => refusal.way_out.push(WayOut::Hint(problem.text(&options))),
        }
    }
}
