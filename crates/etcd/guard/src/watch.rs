//! Watches the pauses of a run from the controller, whatever its tasks wait for, and whichever hosts it loses.
//!
//! **Invariants.** A pause ends once the primary is seen to be down, if possible before the leader key expires. It stays while
//! PostgreSQL runs, or may run, without a Patroni that works, since a replica would become a second primary.
//! A run that leaves a pause says so.

use futures::future::{join_all, select_ok};
use quorate_cluster::{IdleConnection, MemberClient};
use quorate_observe::context::cluster::EtcdContext;
use quorate_observe::patroni::host::Instance;
use quorate_observe::patroni::keys;
use quorate_observe::patroni::pause::{Sight, holder, look, unseen};
use quorate_observe::reach::ClusterConnections;
use quorate_planner::clients::PauseOwner;
use quorate_planner::command::REFRESH;
use quorate_report::Event;
use quorate_run::actions::ActionCall;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

/// How each line of [`Watched::announce`] begins.
pub const ANNOUNCEMENT: &str = "  PostgreSQL ";
/// The time between two reads of the keys.
const INTERVAL: Duration = Duration::from_secs(1);
/// The time for which a member may still answer after it has closed its idle connections.
const LAST_ANSWERS: Duration = Duration::from_secs(2);
/// The longest time by which a pause delays the end of the run.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(15);

/// The name of an etcd cluster, and the prefix of a PostgreSQL cluster in it.
type Name = (String, String);

/// What a run knows about PostgreSQL clusters beyond one task.
#[derive(Default)]
pub struct Watched(Mutex<State>);

#[derive(Default)]
struct State {
    pauses: BTreeMap<Name, (Arc<Pause>, JoinHandle<()>)>,
    /// What a plan has said about the clusters.
    foreseen: BTreeSet<String>,
}

/// A pause that this run has made.
pub struct Pause {
    pub context: EtcdContext,
    pub reach: ClusterConnections,
    /// The Patronis of the cluster, at least one.
    pub instances: Vec<Instance>,
    /// The host for whose member the cluster is paused.
    pub member: Option<String>,
    /// The time after which the hosts end it.
    pub after: Duration,
    /// The user was asked to decide.
    pub has_asked: AtomicBool,
}

impl Watched {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Ends the pause once the primary is lost, or the `process` of the member has ended.
    pub fn watch(&self, pause: Pause, process: Option<IdleConnection>) {
        let name = (pause.reach.spec.name.clone(), pause.instances[0].prefix.clone());
        self.forget(&name.0, &name.1);
        let pause = Arc::new(pause);
        self.state().pauses.insert(name, (pause.clone(), tokio::spawn(pause.watch(process))));
    }

    /// Whether the run has paused a cluster, and no task has resumed it since.
    pub fn has_paused(&self, etcd: &str, prefix: &str) -> bool {
        self.state().pauses.contains_key(&(etcd.into(), prefix.into()))
    }

    /// The instances that were primaries when the run paused a cluster; `None` if it has not.
    pub fn primaries(&self, etcd: &str, prefix: &str) -> Option<Vec<Instance>> {
        let state = self.state();
        let (pause, _) = state.pauses.get(&(etcd.into(), prefix.into()))?;
        Some(pause.instances.iter().filter(|it| it.primary).cloned().collect())
    }

    /// Prints what happens to a PostgreSQL cluster, or would in a plan. The name of a task does not show that.
    pub fn announce(&self, call: &ActionCall<'_>, cluster: &str, what: &str) {
        let line = format!("{ANNOUNCEMENT}{cluster}: {what}");
        // With a saved plan, each task runs in check mode first, and then again. A plan changes nothing, so each later task
        // finds the same to do.
        if !call.check || call.run.saved_plan.get().is_none() && self.state().foreseen.insert(line.clone()) {
            call.run.emit(Event::Progress(line));
        }
    }

    /// Stops watching a pause, and returns whether there was one.
    pub fn forget(&self, etcd: &str, prefix: &str) -> bool {
        self.state().pauses.remove(&(etcd.into(), prefix.into())).inspect(|(_, task)| task.abort()).is_some()
    }

    /// For a run that stops at once: a warning about each pause that has not ended.
    pub fn left_open(&self) -> Vec<String> {
        let state = self.state();
        state
            .pauses
            .values()
            .filter(|(_, task)| !task.is_finished())
            .map(|(pause, _)| pause.warning())
            .collect()
    }

    /// At the end of the run: ends the pauses that have no purpose any more, and reports the others.
    pub async fn close(&self) {
        // they stay recorded meanwhile, since the user may stop the run at once
        let open: Vec<Arc<Pause>> = {
            let state = self.state();
            state
                .pauses
                .values()
                .filter(|(_, task)| !task.is_finished())
                .map(|(pause, _)| pause.clone())
                .collect()
        };
        join_all(open.iter().map(|pause| pause.close())).await;
        for (_, task) in std::mem::take(&mut self.state().pauses).into_values() {
            task.abort();
        }
    }
}

impl Pause {
    async fn watch(self: Arc<Self>, process: Option<IdleConnection>) {
        let stopped = async {
            match process {
                Some(mut process) => process.ended().await,
                None => std::future::pending().await,
            }
            sleep(LAST_ANSWERS).await;
        };
        tokio::select! {
            () = self.end(false) => {}
            () = stopped => self.end(true).await,
        }
    }

    async fn close(&self) {
        let ended = async {
            if self.member.is_some() || self.is_primary_lost(false).await {
                self.end(true).await;
                return Some(true);
            }
            self.try_end(&self.connect().await?, None).await
        };
        if timeout(CLOSE_TIMEOUT, Box::pin(ended)).await != Ok(Some(true)) {
            self.context.run.emit(Event::Warning(self.warning()));
        }
    }

    /// For a run that leaves the pause.
    fn warning(&self) -> String {
        format!(
            "PostgreSQL cluster {} stays paused, so it has no failover. After {} s, its hosts end the pause once the \
             primary's Patroni works, or its PostgreSQL is down. To end it earlier: {REFRESH}",
            self.instances[0].scope(),
            self.after.as_secs()
        )
    }

    /// Returns once the pause has ended. Ends it `now`, as soon as it may, or else if the primary is lost.
    async fn end(&self, now: bool) {
        let since = now.then(Instant::now);
        loop {
            if let Some(client) = self.connect().await {
                while let Some(has_ended) = Box::pin(self.try_end(&client, since)).await {
                    if has_ended {
                        return;
                    }
                    sleep(INTERVAL).await;
                }
            }
            sleep(INTERVAL).await;
        }
    }

    /// Whether the pause has ended; `None` if the member does not answer. It has had no purpose `since` that time.
    async fn try_end(&self, client: &MemberClient, since: Option<Instant>) -> Option<bool> {
        let (first, read) = (&self.instances[0], Instant::now());
        let keys = keys::read(client, &first.prefix).await.ok()?;
        // after a restore or a rebuild, only the Patronis know of the pause at first
        let Some(settings) = keys.settings else { return Some(false) };
        if settings.pause != Some(PauseOwner::Quorate) {
            return Some(true);
        }
        // a standby cluster has no primary to lose
        let is_lost = since.is_none()
            && settings.standby.is_none()
            && keys.lacks_leader()
            && keys.has_candidate()
            && self.is_primary_lost(true).await;
        let ends = match since {
            Some(since) => {
                Box::pin(holder(&self.context, &self.instances, &keys, (since, read))).await.is_none()
            }
            None => is_lost,
        };
        if ends {
            keys::set_pause(client, &first.prefix, false).await.ok()?;
        }
        if is_lost {
            self.context.run.emit(Event::Warning(format!(
                "PostgreSQL cluster {} has lost its primary: its pause was ended, so that a replica can take over",
                first.scope()
            )));
        }
        Some(ends)
    }

    /// Whether each host that had the primary shows that it is down. If the cluster `lacks_leader` and a host shows nothing,
    /// only a person can decide.
    async fn is_primary_lost(&self, lacks_leader: bool) -> bool {
        for before in self.instances.iter().filter(|it| it.primary) {
            match look(&self.context, before).await {
                Sight::Down => continue,
                Sight::Unknown if lacks_leader && !self.has_asked.swap(true, Ordering::Relaxed) => {
                    let (scope, why) = (before.scope(), unseen(&before.host));
                    self.context
                        .run
                        .emit(Event::Warning(format!("PostgreSQL cluster {scope} stays paused: {why}")));
                }
                Sight::Unknown | Sight::Primary(_) => {}
            }
            return false;
        }
        true
    }

    /// Connects to the member that answers first. The one that stops is used only if there is no other.
    async fn connect(&self) -> Option<MemberClient> {
        let members = &self.reach.spec.members;
        let usable = members.iter().filter(|it| members.len() == 1 || self.member.as_ref() != Some(&it.host));
        let mut attempts = Vec::new();
        for member in usable {
            attempts.push(Box::pin(quorate_cluster::lock::any_voter(
                std::slice::from_ref(&member.client),
                &self.reach.access,
            )));
        }
        if attempts.is_empty() { None } else { Some(select_ok(attempts).await.ok()?.0) }
    }
}
