//! Collects the facts about the cluster of one instance, with the readers that `status` uses.
//!
//! Patroni's keys are read if the inventory declares its etcd. Otherwise the hosts tell, as they do for the v2 API.

use super::recognise::{Action, Target};
use super::state::Database;
use crate::Guard;
use futures::future::join_all;
use quorate_host::Question;
use quorate_observe::clients::{self, script};
use quorate_observe::context::cluster::{EtcdContext, text};
use quorate_observe::context::refusal::RefusedStep;
use quorate_observe::patroni::host::{Instance, Survey};
use quorate_observe::patroni::keys;
use quorate_observe::reach::ClusterConnections;
use quorate_observe::routes::HelperRoute;
use quorate_observe::{EtcdCall, report};
use quorate_planner::clients::{Api, Clients, ClusterKeys, Patroni, Seen, UnitState};
use quorate_value::str_of;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// The time in which a host has to answer, or else its instance is unknown.
const PATIENCE: Duration = Duration::from_secs(30);

/// The instances on the host of a task.
///
/// # Errors
/// It has one or may have one, and cannot be examined.
pub(super) async fn instances(call: &EtcdCall<'_>, actions: &[Action]) -> Result<Vec<Instance>, String> {
    let host = call.delegated.unwrap_or(call.host);
    if !actions.iter().any(|it| matches!(it.target, Target::Patroni(_) | Target::Members(_))) {
        // `raw` is also for devices on which no helper can run.
        if call.module == "raw" && call.run.pool.running(host).is_none() {
            return Ok(Vec::new());
        }
        // Most such hosts have no Patroni, which shows without more rights than the task has.
        let Ok(link) = call.run.pool.link(call.target, call.become_).await else { return Ok(Vec::new()) };
        let report =
            report::over(&link, Question { postgres: true, ..Question::default() }, script::TIMEOUT).await;
        if report.is_ok_and(|it| it.postgres.is_some_and(|it| it.patronis.is_empty())) {
            return Ok(Vec::new());
        }
    }

    let survey = Survey::of(&EtcdContext::of(call), host).await.map_err(|error| error.to_string())?;
    let is_silent = survey.unknown.contains(&Seen::Nothing)
        || survey.instances.iter().any(|it| it.state == UnitState::Unreachable);
    // Without a connection, the task itself fails.
    if is_silent && call.run.pool.link(call.target, call.become_).await.is_ok() {
        return Err("its Patroni cannot be examined as root".to_owned());
    }
    Ok(survey.instances)
}

pub(super) struct Observer {
    pub(super) cluster: Arc<Database>,
    /// The instance as it was before the task.
    pub(super) own: Instance,
    pub(super) context: EtcdContext,
    reach: Option<ClusterConnections>,
}

impl Observer {
    pub(super) fn new(call: &EtcdCall<'_>, cluster: Arc<Database>, own: Instance) -> Self {
        let context = EtcdContext::of(call);
        let etcd = clients::clusters(&context)
            .into_iter()
            .find(|it| own.api == Api::V3 && own.uses(&keys::known(&it.spec, None), false));
        let through = HelperRoute::new(call.target.clone(), call.become_.cloned());
        let reach = etcd.map(|etcd| ClusterConnections::new(&context, &etcd, Some(through)));
        Self { cluster, own, context, reach }
    }

    /// Keeps other runs out, as `pgsql.yml` does.
    pub(super) async fn acquire_run_lock(
        &mut self,
        guard: &Guard,
        call: &EtcdCall<'_>,
    ) -> Result<(), RefusedStep> {
        let Some(reach) = &mut self.reach else { return Ok(()) };
        let seen = reach.observe().await;
        reach.use_running_helpers_only();
        let endpoints = quorate_observe::lock::endpoints(&reach.spec, &seen);
        guard.acquire_run_lock(call, &reach.spec.name, &reach.access, &endpoints, &seen).await
    }

    /// The keys, the own instance, and those on the hosts that the run `expects` to come back.
    pub(super) async fn look(&mut self, expects: &[String]) -> Clients {
        let hosts: BTreeSet<String> = expects.iter().chain([&self.own.host]).cloned().collect();
        let mut clients = Clients::default();
        self.add_hosts(&mut clients, &hosts).await;
        // A failed login is remembered, also one to a host that has been booting.
        let pool = &self.context.run.pool;
        for host in hosts.iter().filter(|host| pool.running(host).is_none()) {
            pool.reset(host).await;
        }
        clients.keys.extend(Box::pin(self.keys()).await.map(|keys| (self.own.prefix.clone(), keys)));
        clients
    }

    /// Adds the other instances, as far as their hosts are in the inventory, except those on hosts that are `leaving`.
    pub(super) async fn add_others(&self, clients: &mut Clients, leaving: &[String]) {
        let keys = clients.keys.values().flat_map(|keys| keys.members.values());
        let of_keys =
            keys.filter_map(|key| Some(key.api_address.rsplit_once(':')?.0.trim_matches(['[', ']'])));
        let receivers = clients.patronis.iter().flat_map(Patroni::receivers).map(String::as_str);
        let addresses: BTreeSet<&str> = of_keys.chain(receivers).collect();

        let name = text(&self.context.scope(&self.own.host), "pg_cluster");
        let mut hosts: BTreeSet<String> = self.cluster.known().into_values().map(|it| it.host).collect();
        hosts.extend(clients::group(&self.context, "all").into_iter().filter(|host| {
            let variables = self.context.run.shared.host_inventory(host);
            let variable = |name: &str| variables.get(name).map(str_of);
            addresses.contains(variable("ansible_host").as_deref().unwrap_or(host))
                || name.is_some() && variable("pg_cluster") == name
        }));
        hosts.retain(|host| !leaving.contains(host) && clients.patronis.iter().all(|it| it.host != *host));
        self.add_hosts(clients, &hosts).await;
    }

    async fn add_hosts(&self, clients: &mut Clients, hosts: &BTreeSet<String>) {
        let ask = async |host: &String| {
            let answer = tokio::time::timeout(PATIENCE, Box::pin(Survey::of(&self.context, host))).await;
            answer.ok().and_then(Result::ok).unwrap_or_else(|| Survey::of_silent(&self.context, host))
        };
        let is_ours = |it: &Instance| {
            it.prefix == self.own.prefix && (it.identifier.is_none() || it.identifier == self.own.identifier)
        };
        let found = join_all(hosts.iter().map(ask)).await.into_iter().flat_map(|survey| survey.instances);
        clients.patronis.extend(found.filter(is_ours).map(|it| it.facts));
    }

    async fn keys(&mut self) -> Option<ClusterKeys> {
        let reach = self.reach.as_mut()?;
        let seen = reach.observe().await;
        if !seen.commits() {
            return None;
        }
        keys::read(&reach.any_voter(&seen).await.ok()?, &self.own.prefix).await.ok()
    }
}
