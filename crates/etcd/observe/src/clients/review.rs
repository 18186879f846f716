//! Checks what a plan means for the clients, before its first step: refuses it, or adds notes.

use super::plan::refused;
use super::{allows_lost_rows, apps, connections, inspect, script};
use crate::context::cluster::{EtcdContext, value};
use crate::patroni::keys;
use crate::patroni::saved::Saved;
use crate::session::EtcdSession;
use quorate_cluster::{MemberCondition, Observation, Scheme, SeenMember};
use quorate_planner::clients::apps::App;
use quorate_planner::clients::connections::Socket;
use quorate_planner::clients::endpoints::{Known, pair};
use quorate_planner::clients::{Clients, Owner, departure, operations};
use quorate_planner::risk::BROKEN_CLIENTS;
use quorate_planner::{Plan, Removal, Step};
use quorate_run::task::TaskFailure;

pub async fn review(
    session: &mut EtcdSession<'_>,
    plan: &mut Plan,
    saved: Option<&Saved>,
) -> Result<(), TaskFailure> {
    let restores = plan.steps.iter().any(|it| matches!(it, Step::PutInPlace(_)));
    if restores || plan.steps.iter().any(|it| matches!(it, Step::ForceNew { .. })) {
        plan.notes.extend(other_data(session, saved.filter(|_| restores)).await?);
    }
    let leaving = plan.steps.iter().filter_map(|step| match step {
        Step::RemoveMember { id, why: Removal::Requested | Removal::NotInInventory { .. }, .. }
        | Step::Unpack { id, .. } => Some(id.to_string()),
        _ => None,
    });
    let leaving: Vec<String> = leaving.collect();
    if leaving.is_empty() {
        return Ok(());
    }
    let seen = session.reach.observe().await;
    let leaves = |it: &&SeenMember| it.id.is_some_and(|id| leaving.contains(&id.to_string()));
    let leaving: Vec<&SeenMember> = seen.voters().filter(leaves).collect();
    // no client depends on a member that does not work
    if leaving.iter().all(|it| it.condition != MemberCondition::Healthy) {
        return Ok(());
    }
    let staying = session
        .cluster
        .spec
        .members
        .iter()
        .filter(|member| leaving.iter().all(|it| it.host.as_ref() != Some(&member.host)));
    let staying: Vec<String> = staying.map(|it| pair(&it.client.to_string())).collect();
    let mut review = Review::of(session, &seen).await;
    review.trust_rows();
    review.leave_files_of_others();
    plan.notes.extend(
        review
            .check("no member was removed", departure::cut_off(&review.clients, &review.known, &staying))?,
    );
    let need = format!("one of the endpoints {}", staying.join(", "));
    plan.notes.extend(review.connected(&leaving, &need, true).await);
    if leaving.len() == seen.voters().count() {
        let warning = |app: App| {
            format!(
                "WARNING: the application {} loses all its endpoints: once this run has ended, copy its new files to it, or give it {need}",
                app.name
            )
        };
        plan.notes.extend(apps::with_dates(&review.context, &session.cluster).into_iter().map(warning));
    }
    Ok(())
}

/// The request `move`: the members listen at their old URLs and at those of the inventory, and still publish the old ones.
pub(super) async fn move_urls(session: &mut EtcdSession<'_>) -> Result<Vec<String>, TaskFailure> {
    let (seen, members) = (session.reach.observe().await, &session.cluster.spec.members);
    let new: Vec<String> = members.iter().map(|it| pair(&it.client.to_string())).collect();
    let has_tls = members.iter().any(|it| it.client.scheme() == Scheme::Https);
    let stays = |url: &String| new.contains(&pair(url)) && url.starts_with("https") == has_tls;
    if seen.voters().all(|it| it.client_urls.iter().any(stays)) {
        return Ok(Vec::new());
    }
    let review = Review::of(session, &seen).await;
    let reasons = departure::cut_off_by_move(&review.clients, &review.known, &new, has_tls);
    let warnings = review.check("the old URLs stay open", reasons)?;
    let voters: Vec<&SeenMember> = seen.voters().collect();
    Ok([warnings, review.connected(&voters, "the new URLs", true).await].concat())
}

/// The clients of a cluster before a change.
pub(super) struct Review<'a> {
    session: &'a EtcdSession<'a>,
    pub(super) context: EtcdContext,
    pub(super) clients: Clients,
    known: Known,
}

impl<'a> Review<'a> {
    pub(super) async fn of(session: &'a EtcdSession<'a>, seen: &Observation) -> Self {
        let context = EtcdContext::of(session.call);
        let inspected = inspect(&context, session.cluster.name(), &[], script::TIMEOUT).await;
        let clients = inspected.with_keys(&session.reach, seen).await;
        Self { session, context, clients, known: keys::known(&session.reach.spec, Some(seen)) }
    }

    /// Counts a vip-manager as one that can be updated if a row of `etcd_client_more` restarts its unit.
    fn trust_rows(&mut self) {
        for patroni in &mut self.clients.patronis {
            let rows = value(&self.context.scope(&patroni.host), "etcd_client_more").unwrap_or_default();
            let mut reloads =
                rows.as_list().unwrap_or_default().iter().filter_map(|row| row.get("reload")?.as_str());
            if let Some(vip) = &mut patroni.vip {
                vip.has_list |= reloads.any(|command| command.contains(&vip.unit));
            }
        }
    }

    /// Counts the programs of another project as ones that cannot be updated, unless its playbooks do that.
    fn leave_files_of_others(&mut self) {
        if crate::pigsty::Checkout::is_used(&self.context) {
            return;
        }

        for patroni in self.clients.patronis.iter_mut().filter(|it| it.owner == Owner::Project) {
            patroni.has_list = false;
            if let Some(vip) = &mut patroni.vip {
                vip.has_list = false;
            }
        }
    }

    /// Warnings about the other clients of these members, which `need` something.
    pub(super) async fn connected(
        &self,
        members: &[&SeenMember],
        need: &str,
        is_endpoint: bool,
    ) -> Vec<String> {
        let is_covered = |socket: &Socket| socket.is_covered(&self.clients, is_endpoint);
        connections::warnings(&self.context, &self.session.cluster, members, need, is_covered).await
    }

    /// Fails if there are `reasons` why clients would be cut off, unless the user accepts that. Returns warnings.
    pub(super) fn check(&self, outcome: &str, mut reasons: Vec<String>) -> Result<Vec<String>, TaskFailure> {
        if reasons.is_empty()
            || value(self.session.call.scope, "etcd_client_ready").and_then(|it| it.to_bool_loose())
                == Some(false)
        {
            reasons.extend(
                self.clients.unsearched.iter().map(|it| {
                    format!("cannot search for the keys of Patronis that the inventory lacks: {it}")
                }),
            );
            return Ok(reasons.iter().map(|it| format!("WARNING: {it}")).collect());
        }
        let has_postgres = !self.clients.patronis.is_empty() || self.clients.registered().next().is_some();
        let harm = if has_postgres {
            "PostgreSQL could lose etcd and become read-only"
        } else {
            "clients could lose etcd"
        };
        Err(refused(format!(
            "{outcome}, since {harm}. {}. If you have checked these clients yourself: {BROKEN_CLIENTS}",
            reasons.join(". ")
        )))
    }
}

/// Checks that PostgreSQL loses no rows if etcd gets other data. For a restore, records which clusters take writes, and
/// returns where the snapshot differs from them.
pub(super) async fn other_data(
    session: &mut EtcdSession<'_>,
    saved: Option<&Saved>,
) -> Result<Vec<String>, TaskFailure> {
    let (context, etcd) = (EtcdContext::of(session.call), session.cluster.name());
    let inspected = inspect(&context, etcd, &[], script::TIMEOUT).await;
    if inspected.instances.is_empty() {
        return Ok(Vec::new());
    }
    let seen = session.reach.observe().await;
    let clients = inspected.with_keys(&session.reach, &seen).await;
    if !allows_lost_rows(session.call.scope) {
        operations::check_forgetting(&clients).map_err(|refusal| refused(refusal.to_string()))?;
    }

    let Some(saved) = saved else { return Ok(Vec::new()) };
    let mut notes = Vec::new();
    for patronis in clients.clusters() {
        if patronis.iter().any(|patroni| patroni.may_take_writes()) {
            context.memory.expect_writes(etcd, &patronis[0].prefix);
        }
        let differences = saved.differences(&inspected.instances_of(&patronis)).join(", ");
        if differences.is_empty() {
            continue;
        }
        let scope = patronis[0].scope();
        notes.push(format!(
            "PostgreSQL cluster {scope} keeps its present settings; the snapshot differs in {differences}"
        ));
    }
    Ok(notes)
}
