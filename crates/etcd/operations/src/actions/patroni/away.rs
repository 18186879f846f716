//! Takes the instances of a host out of their clusters for a while: `state: replica`, `leaving` and `returned`.
//!
//! **Invariants.** A switchover names its candidate. A replica that is away finds its WAL again, within a share of the disks.
//!
//! Not here: who may take over (`quorate_postgres`), and the setting that keeps the WAL (`quorate_observe::patroni::wal`).

use super::Work;
use quorate_observe::context::cluster::flag;
use quorate_observe::patroni::host::Instance;
use quorate_observe::patroni::{keys, switchover, wal};
use quorate_observe::session::PAUSE;
use quorate_planner::clients::{Clients, ClusterKeys, operations};
use quorate_planner::size;
use quorate_run::task::TaskFailure;
use std::time::Instant;

impl Work<'_> {
    /// `state: replica`.
    pub(super) async fn hand_over(&mut self, instances: &[Instance]) -> Result<(), TaskFailure> {
        let (began, mut clients) = (Instant::now(), self.clients(instances).await?);
        let is_primary = |instance: &&Instance| *instance.host == **self.call.host && clients.leads(instance);
        let has_replica = clients.keys.values().any(|keys| keys.members.len() > 1);
        let Some(primary) = instances.iter().find(is_primary).filter(|_| has_replica) else { return Ok(()) };

        loop {
            let delay = operations::successor_delay(&clients);
            if delay.is_zero() || self.is_over(began, delay + self.timeout) {
                break;
            }
            tokio::time::sleep(PAUSE * 3).await;
            let now = self.inspect_again(instances.to_vec()).await?;
            clients = self.clients(&now).await?;
        }

        let allows_outage =
            self.store.session.cluster.policy.allow_outage || flag(self.call.scope, "etcd_allow_outage");
        let candidate = match operations::successor(&clients, primary) {
            Ok(name) => name,
            Err(operations::Refusal::NoReplica { scope, why }) if allows_outage => {
                self.warnings.push(format!("the primary of {scope} stays on {}: {why}", primary.host));
                return Ok(());
            }
            Err(refusal) => return Err(TaskFailure::action(refusal.to_string())),
        };
        self.changes.push(format!(
            "switch the primary of {} from {} to {candidate}",
            primary.scope(),
            primary.host
        ));
        self.announce(primary, &format!("switchover from {}", primary.host));
        if self.call.check {
            return Ok(());
        }

        let why = switchover::request(&self.context, primary, &candidate).await;
        let began = Instant::now();
        while self.store.read(&primary.prefix).await?.leader.is_none_or(|leader| leader.name == primary.name)
        {
            if self.is_over(began, self.timeout) {
                return Err(TaskFailure::action(format!(
                    "no replica has taken over from {}: {why}. Fix the cause that `patronictl list` shows there",
                    primary.host
                )));
            }
            tokio::time::sleep(PAUSE).await;
        }
        Ok(())
    }

    /// `state: leaving`.
    pub(super) async fn leave(&mut self, instances: &[Instance]) -> Result<(), TaskFailure> {
        let (host, check) = (&**self.call.host, self.call.check);
        let (leaving, staying): (Vec<&Instance>, Vec<&Instance>) =
            instances.iter().partition(|instance| instance.host == host);
        let Some(own) = leaving.first() else { return Ok(()) };

        let databases: Vec<_> = staying.iter().map(|instance| &instance.database).collect();
        if let Some(bytes) = wal::bound(&databases) {
            let keep = |client| async move {
                keys::edit_settings(&client, &own.prefix, check, |settings| wal::keep(settings, host, bytes))
                    .await
            };
            if self.store.retry(keep).await? {
                self.changes.push(format!("keep up to {} of WAL for {host}", size(bytes)));
            }
        }

        let (began, mut now) = (Instant::now(), instances.to_vec());
        loop {
            let clients = self.clients(&now).await?;
            let postgres = clients.postgres(&own.prefix);
            let mut own_instances = postgres.instances.iter().filter(|instance| instance.host == host);
            let cycle = clients.keys.values().map(ClusterKeys::loop_wait).max().unwrap_or_default();
            if check
                || own_instances.all(|instance| postgres.may_stop(instance))
                || self.is_over(began, 4 * cycle)
            {
                return Ok(());
            }
            tokio::time::sleep(PAUSE * 3).await;
            now = self.inspect_again(now).await?;
        }
    }

    /// `state: returned`.
    pub(super) async fn end_absence(&mut self, instances: &[Instance]) -> Result<(), TaskFailure> {
        let clients = self.clients(instances).await?;
        self.release_wal(&clients).await
    }

    /// Stops keeping WAL for the hosts of a cluster that are back.
    pub(super) async fn release_wal(&mut self, clients: &Clients) -> Result<(), TaskFailure> {
        let (prefix, check) = (&clients.patronis[0].prefix, self.call.check);
        let drains = &self.context.memory.drains;
        let has_returned =
            |host: &str| matches!(self.request, super::Request::Returned { .. }) && host == &**self.call.host;
        let is_back = &|host: &str| {
            let mut own = clients.patronis.iter().filter(|patroni| patroni.host == host);
            (drains.of(host).is_none() || has_returned(host))
                && own.all(|patroni| clients.leads(patroni) || clients.streams(patroni))
        };
        let release = |client| async move {
            keys::edit_settings(&client, prefix, check, |settings| wal::release(settings, is_back)).await
        };
        if self.store.retry(release).await? {
            self.changes.push(format!(
                "keep no more WAL for the replicas of {} that are back",
                clients.patronis[0].scope()
            ));
        }
        Ok(())
    }
}
