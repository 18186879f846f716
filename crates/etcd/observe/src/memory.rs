//! What a run has learnt about its clusters, and keeps from one task to the next.

use super::discovery::credentials::HostCredentials;
use super::pods::Sets;
use super::preview::Preview;
use super::routes::FailedAttempts;
use super::session::EtcdSession;
use quorate_cluster::{Access, ClusterSpec, MemberClient, Observation};
use quorate_store::opened::Opened;
use std::collections::{HashMap, HashSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, Weak};
use std::time::{Duration, Instant};
use tokio::task::JoinSet;

/// An observation of at most this age is enough for a task that only reads, in a run that changes nothing.
const RECENT: Duration = Duration::from_secs(15);

#[derive(Default)]
pub struct Memory {
    /// The answers that a preview has got. Not set with a saved plan, whose steps run for real after their checks.
    pub preview: OnceLock<Arc<Preview>>,
    /// The StatefulSets whose pods are members.
    pub sets: Sets,
    /// The endpoints that have not answered recently.
    pub(crate) failed_attempts: Arc<FailedAttempts>,
    pub credentials: HostCredentials,
    pub drains: crate::drain::Known,
    /// The clusters whose members answer reads, but skip writes.
    skipping: Mutex<HashSet<String>>,
    /// The clusters that the run may purge as a whole.
    purged: Mutex<HashSet<String>>,
    /// The PostgreSQL clusters that have taken a write, each with its etcd cluster and its prefix.
    writable: Mutex<HashSet<(String, String)>>,
    /// The old and the new addresses of hosts, by the prefix of each PostgreSQL cluster whose settings in etcd still lack them.
    moved: Mutex<HashMap<String, Vec<(String, String)>>>,
    /// By the name of the cluster.
    seen: Mutex<HashMap<String, Observation>>,
    /// The healthy clusters in which the planner has found nothing to do, since the last task that has changed anything.
    settled: Mutex<Vec<(ClusterSpec, Observation)>>,
    /// The connection of the latest observation, until a task changes anything.
    voter: Mutex<Option<KeptVoter>>,
    /// The snapshot that was opened last. The tasks of all hosts share it.
    pub snapshot: tokio::sync::Mutex<Option<Arc<Opened>>>,
    /// The lines of a plan about edits of the inventory that only `pgsql.yml` applies.
    pub unapplied: tokio::sync::Mutex<std::collections::BTreeSet<String>>,
    /// The clusters in which a task in check mode would have given the user root its role.
    pub with_foreseen_root: tokio::sync::Mutex<HashSet<String>>,
    has_changed: AtomicBool,
    has_refused: AtomicBool,
}

/// A task owns the connection for a while. The memory must not, since the dialers of a connection refer to it.
struct KeptVoter {
    connection: Weak<(MemberClient, Access)>,
    observed: Instant,
    _owner: JoinSet<()>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Memory {
    /// Keeps an observation for later tasks that only read.
    pub fn note_settled(&self, session: &EtcdSession<'_>, seen: Observation) {
        let (reach, count) = (&session.reach, seen.count_voters(session.cluster.policy.max_lag));
        if seen.commits() && count.healthy == count.voters && reach.can_share_observations() {
            lock(&self.settled).push((reach.spec.clone(), seen));
        }
    }

    /// Whether a task of the run has reported a change.
    pub fn has_changed(&self) -> bool {
        self.has_changed.load(Ordering::Relaxed)
    }

    /// A task has changed something, or has failed and may have.
    pub fn note_change(&self, is_certain: bool) {
        self.has_changed.fetch_or(is_certain, Ordering::Relaxed);
        lock(&self.settled).clear();
        *lock(&self.voter) = None;
    }

    /// Keeps a connection to a healthy voter of this observation.
    pub(crate) fn keep_voter(&self, client: Option<MemberClient>, access: &Access, seen: &Observation) {
        *lock(&self.voter) = client.filter(|_| !self.has_changed()).map(|client| {
            let (owned, mut owner) = (Arc::new((client, access.clone())), JoinSet::new());
            let connection = Arc::downgrade(&owned);
            owner.spawn(async move {
                tokio::time::sleep(RECENT).await;
                drop(owned);
            });
            KeptVoter { connection, observed: seen.taken, _owner: owner }
        });
    }

    /// That connection, if the observation is recent, and the credentials are the same.
    pub(crate) fn voter(&self, access: &Access, seen: &Observation) -> Option<MemberClient> {
        let kept =
            lock(&self.voter).as_ref().filter(|kept| kept.observed == seen.taken)?.connection.upgrade()?;
        let (client, used) = &*kept;
        (used.identity == access.identity && used.login == access.login).then(|| client.clone())
    }

    /// The observation of these members, if it is recent, and nothing has changed since.
    pub(crate) fn settled(&self, members: &ClusterSpec) -> Option<Observation> {
        let all = lock(&self.settled);
        let urls = |spec: &ClusterSpec| {
            spec.members.iter().map(|member| (member.host.clone(), member.client.clone())).collect::<Vec<_>>()
        };
        let (_, seen) = all.iter().rfind(|(spec, _)| urls(spec) == urls(members))?;
        (seen.taken.elapsed() < RECENT).then(|| seen.clone())
    }

    /// Takes the observation on which the latest step in this cluster was planned.
    pub(crate) fn take_observation(&self, cluster: &str) -> Option<Observation> {
        lock(&self.seen).remove(cluster)
    }

    /// Keeps it for the tasks of that step.
    pub fn keep_observation(&self, cluster: &str, seen: Observation) {
        lock(&self.seen).insert(cluster.to_owned(), seen);
    }

    /// Records a refusal of the guard, or one of the planner for the same reason. They have their own exit status.
    pub fn record_refusal(&self) {
        self.has_refused.store(true, Ordering::Relaxed);
    }

    pub fn has_refused(&self) -> bool {
        self.has_refused.load(Ordering::Relaxed)
    }

    /// Records whether a cluster skips writes, which only the facts of its hosts show. It cannot be locked then.
    pub(crate) fn record_skipping(&self, cluster: &str, skips: bool) {
        if skips {
            lock(&self.skipping).insert(cluster.to_owned());
        } else {
            lock(&self.skipping).remove(cluster);
        }
    }

    pub fn skips_writes(&self, cluster: &str) -> bool {
        lock(&self.skipping).contains(cluster)
    }

    /// Records that the run goes on to purge this whole cluster.
    pub fn note_purge(&self, cluster: &str) {
        lock(&self.purged).insert(cluster.to_owned());
    }

    /// The clusters of [`Self::note_purge`], sorted.
    pub fn purged(&self) -> Vec<String> {
        let mut clusters: Vec<String> = lock(&self.purged).iter().cloned().collect();
        clusters.sort();
        clusters
    }

    /// Records that PostgreSQL takes writes, so that it has to at the end, too.
    pub(crate) fn expect_writes(&self, etcd: &str, prefix: &str) {
        lock(&self.writable).insert((etcd.into(), prefix.into()));
    }

    /// Keeps new addresses until etcd serves again.
    pub fn keep_addresses(&self, prefix: &str, moved: Vec<(String, String)>) {
        lock(&self.moved).insert(prefix.into(), moved);
    }

    pub fn take_addresses(&self, prefix: &str) -> Vec<(String, String)> {
        lock(&self.moved).remove(prefix).unwrap_or_default()
    }

    pub(crate) fn expects_writes(&self, etcd: &str, prefix: &str) -> bool {
        lock(&self.writable).contains(&(etcd.into(), prefix.into()))
    }
}
