//! Locks the clusters of Quorate's own playbooks, and records the run on their hosts, before a task looks at them.
//!
//! In: every task, right before it runs. Out: nothing, or a [`RefusedStep`] that names the other run.
//!
//! **Invariant:** a play needs no task for this, and has to say if it needs no lock: `quorate_locks: false`. Each play asks
//! again, since a cluster may have got its quorum only in the play before.
//!
//! Not here: the lock itself ([`lease`](crate::lease)).

use crate::Guard;
use quorate_observe::context::cluster::{Cluster, EtcdContext, flag};
use quorate_observe::context::refusal::RefusedStep;
use quorate_observe::facts::{self, Patience};
use quorate_observe::reach::ClusterConnections;
use quorate_observe::{EtcdCall, clients, events, lock, routes};
use quorate_run::actions::ActionCall;
use quorate_vars::{PlayVars, shipped};
use std::collections::HashMap;
use std::sync::Arc;

const VARIABLE: &str = "quorate_locks";

/// The tags of the playbooks that select only checks.
const CHECKING_TAGS: [&str; 5] = ["etcd_assert", "etcd_check", "etcd_diff", "pg_assert", "pg_verify"];

/// The actions that reach neither a host nor a cluster, so that a wrong inventory is reported without a connection.
const OFFLINE: [&str; 11] = [
    "add_host",
    "assert",
    "debug",
    "etcd_settings",
    "fail",
    "group_by",
    "include_role",
    "include_tasks",
    "include_vars",
    "set_fact",
    "validate_argument_spec",
];

/// The answers for the present play.
#[derive(Default)]
pub(crate) struct Answers {
    play: Arc<PlayVars>,
    /// Whether the run is recorded there.
    hosts: HashMap<Arc<str>, Result<bool, RefusedStep>>,
    clusters: HashMap<String, Result<(), RefusedStep>>,
}

/// Whether a task is one of Quorate's own, in a run that may change something.
pub(crate) fn concerns(call: &ActionCall<'_>) -> bool {
    let options = &call.run.shared.options;
    let only_checks = !options.run_tags.is_empty()
        && options.run_tags.iter().all(|tag| CHECKING_TAGS.contains(&tag.as_str()));
    shipped::contains(&call.play.dir)
        && !options.check
        && !only_checks
        && !OFFLINE.contains(&call.module.as_str())
}

/// The clusters that have a member or a client on a host.
fn clusters_of(context: &EtcdContext, host: &str) -> Vec<Cluster> {
    let mut all = clients::clusters(context);
    all.retain(|cluster| quorate_observe::drain::hosts_of(context, cluster).iter().any(|it| it == host));
    all
}

impl Guard {
    /// Waits until the run has the clusters of the task's host.
    pub(crate) async fn enter(&self, call: &EtcdCall<'_>) -> Result<(), RefusedStep> {
        let mut answers = self.entries.lock().await;
        if !Arc::ptr_eq(&answers.play, call.play) {
            *answers = Answers { play: call.play.clone(), ..Answers::default() };
        }
        let answer = match answers.hosts.get(call.host) {
            Some(answer) => answer.clone(),
            None => self.enter_clusters(call, &mut answers).await,
        };
        answers.hosts.insert(call.host.clone(), answer.clone());
        drop(answers);

        // A host that has no member is connected to only by its first task.
        if answer? {
            self.notes.begin(call, Vec::new()).await;
        }
        Ok(())
    }

    async fn enter_clusters(&self, call: &EtcdCall<'_>, answers: &mut Answers) -> Result<bool, RefusedStep> {
        let context = EtcdContext::of(call);
        let locks = !call.play.vars.contains_key(VARIABLE) || flag(&context.scope(call.host), VARIABLE);
        if !locks && self.locks.lock().await.is_empty() {
            return Ok(false);
        }

        let clusters = clusters_of(&context, call.host);
        for cluster in &clusters {
            if !answers.clusters.contains_key(cluster.name()) {
                // A change may have replaced the certificates or the login with which the lock is renewed and released.
                let is_held = self.has_run_lock(cluster.name()).await;
                let is_due = if is_held { self.memory.has_changed() } else { locks };
                let answer = if is_due { self.lock_cluster(call, cluster).await } else { Ok(()) };
                answers.clusters.insert(cluster.name().to_owned(), answer);
            }
            answers.clusters[cluster.name()].clone()?;
        }
        Ok(locks && !clusters.is_empty())
    }

    /// Acquires the locks for the task's host again, if they were lost during a long task.
    pub async fn lock_again(&self, call: &EtcdCall<'_>) -> Result<(), RefusedStep> {
        for cluster in clusters_of(&EtcdContext::of(call), call.host) {
            if !self.has_run_lock(cluster.name()).await {
                self.lock_cluster(call, &cluster).await?;
            }
        }
        Ok(())
    }

    async fn lock_cluster(&self, call: &EtcdCall<'_>, cluster: &Cluster) -> Result<(), RefusedStep> {
        let context = EtcdContext::of(call);
        let mut reach = ClusterConnections::new(&context, cluster, None);
        let mut seen = reach.observe().await;

        // Only the hosts show whether a write fails because the members skip all writes, which this run may repair.
        let endpoints = lock::endpoints(&reach.spec, &seen);
        if self.fails_to_write(call, cluster.name(), &reach.access, &endpoints, &seen).await {
            seen = facts::collect(&context, cluster, &mut reach, Patience::OPERATION).await.1;
        }

        // A host whose member is silent may be off, and is not waited for.
        let answering =
            seen.members.iter().filter(|it| it.status.is_some()).filter_map(|it| it.host.as_deref());
        let hosts: Vec<&str> = answering.filter(|host| events::has_journal(&context, host)).collect();
        routes::start_helpers(&context, hosts).await;

        let endpoints = lock::endpoints(&reach.spec, &seen);
        let locked = self.acquire_run_lock(call, cluster.name(), &reach.access, &endpoints, &seen).await;
        locked.inspect_err(|_| self.memory.record_refusal())
    }
}
