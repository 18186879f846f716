//! Allows only one run at a time on a cluster, by a lock in etcd. Its lease expires if this process dies.
//!
//! In: a cluster that has a quorum. Out: the lock, which is kept until the run ends, or a [`RefusedStep`] with the
//! holder.
//!
//! **Invariant:** if the lease of this run's lock may have expired, the lock is acquired again before the next step. If
//! the holder is a process on this machine that no longer exists, its lock is removed. For any other holder, the run
//! waits until it releases the lock or the lease expires. A playbook that the holder has started works under its lock.
//!
//! Without a quorum, and while an alarm is raised, there is no lock. The steps that are possible then are started manually, and show first what they
//! will do.

use super::{Guard, GuardRequest, POLL_INTERVAL};
use quorate_cluster::error::Answer;
use quorate_cluster::lock::{EtcdLock, LockError, evict};
use quorate_cluster::{Access, Endpoint, EtcdError, Observation};
use quorate_observe::context::refusal::RefusedStep;
use quorate_observe::lock::{KEY, RELEASE_TIMEOUT, endpoints, identity, is_dead};
use quorate_observe::{EtcdCall, parent};
use quorate_report::Event;
use std::collections::HashMap;
use std::time::{Duration, Instant};

/// Time to live of the lease, in seconds: so long a dead run on another machine blocks others.
const TTL: u32 = 15;
/// Maximum time to wait for another run.
const TRANSIENT_TIMEOUT: Duration = Duration::from_mins(1);
/// The locks of this run, by cluster and key.
pub(super) type Locks = tokio::sync::Mutex<HashMap<(String, String), EtcdLock>>;

impl Guard {
    /// Acquires the cluster's lock for the rest of this run. If `seen` has no quorum, there is no lock.
    pub async fn acquire_run_lock(
        &self,
        call: &EtcdCall<'_>,
        cluster: &str,
        access: &Access,
        endpoints: &[Endpoint],
        seen: &Observation,
    ) -> Result<(), RefusedStep> {
        let taken = if self.can_store_lock(cluster, seen) {
            self.take(call, cluster, KEY, access, endpoints, TRANSIENT_TIMEOUT).await
        } else {
            Ok(false)
        };
        match taken {
            // There can be no lock, for example because authentication is on and there is no login. That must not
            // prevent a repair; the guard still checks each step.
            Err(error) if is_impossible(&error) => {
                let text = format!("cluster \"{cluster}\" is not locked against other runs: {error}");
                call.run.emit(Event::Verbose(1, text));
            }
            Err(error) => return Err(refusal(cluster, KEY, &error)),
            Ok(_) => {}
        }
        self.notes.begin(call, seen.members.iter().filter_map(|it| it.host.clone()).collect()).await;
        Ok(())
    }

    fn can_store_lock(&self, cluster: &str, seen: &Observation) -> bool {
        !self.memory.skips_writes(cluster) && seen.commits() && seen.alarms.is_empty()
    }

    /// Tries once to acquire the cluster's lock. Returns whether members that answer reads have not stored it, and not said why.
    pub(super) async fn fails_to_write(
        &self,
        call: &EtcdCall<'_>,
        cluster: &str,
        access: &Access,
        endpoints: &[Endpoint],
        seen: &Observation,
    ) -> bool {
        self.can_store_lock(cluster, seen)
            && (self.try_to_take(call, cluster, KEY, access, endpoints).await)
                .is_err_and(|error| matches!(error, LockError::Etcd(_)) && !is_impossible(&error))
    }

    /// Whether this run holds the cluster's lock, and its lease is valid.
    pub(super) async fn has_run_lock(&self, cluster: &str) -> bool {
        let locks = self.locks.lock().await;
        locks.get(&(cluster.to_owned(), KEY.to_owned())).is_some_and(|lock| !lock.is_lost())
    }

    /// Acquires a lock. Returns false if this run already had it; it is then renewed with `access` from now on.
    pub async fn lock(
        &self,
        call: &EtcdCall<'_>,
        cluster: &str,
        key: &str,
        access: &Access,
        endpoints: &[Endpoint],
        patience: Duration,
    ) -> Result<bool, RefusedStep> {
        let taken = self.take(call, cluster, key, access, endpoints, patience).await;
        taken.map_err(|error| refusal(cluster, key, &error))
    }

    async fn take(
        &self,
        call: &EtcdCall<'_>,
        cluster: &str,
        key: &str,
        access: &Access,
        endpoints: &[Endpoint],
        patience: Duration,
    ) -> Result<bool, LockError> {
        let began = Instant::now();
        let mut announced = false;
        loop {
            let error = match self.try_to_take(call, cluster, key, access, endpoints).await {
                Err(error) if !is_impossible(&error) => error,
                ended => return ended,
            };
            if !announced {
                announced = true;
                let text = format!("{}: waits for the lock of cluster \"{cluster}\": {error}", call.host);
                call.run.emit(Event::Warning(text));
            }
            tokio::time::sleep(POLL_INTERVAL).await;
            if began.elapsed() >= patience || call.run.is_interrupted() {
                return Err(error);
            }
        }
    }

    async fn try_to_take(
        &self,
        call: &EtcdCall<'_>,
        cluster: &str,
        key: &str,
        access: &Access,
        endpoints: &[Endpoint],
    ) -> Result<bool, LockError> {
        let place = (cluster.to_owned(), key.to_owned());
        let mut locks = self.locks.lock().await;
        if let Some(lock) = locks.get(&place).filter(|lock| !lock.is_lost()) {
            lock.continue_with(access);
            return Ok(false);
        }
        locks.remove(&place);

        let own = identity();
        let lock = match EtcdLock::take(endpoints, access, key, &own, TTL).await {
            // A lease that this run has given up for lost may last longer, as after an election.
            Err(LockError::Held { owner }) if is_dead(&owner) || owner == own => {
                if owner != own {
                    let text =
                        format!("cluster \"{cluster}\": the run that held its lock has ended ({owner})");
                    call.run.emit(Event::Verbose(1, text));
                }
                let _evicted = evict(endpoints, access, key, &owner).await;
                EtcdLock::take(endpoints, access, key, &own, TTL).await?
            }
            Err(LockError::Held { owner }) if parent::identity() == Some(owner.as_str()) => return Ok(false),
            taken => taken?,
        };
        locks.insert(place, lock);
        Ok(true)
    }

    /// Releases a lock. Returns whether this run had it.
    pub async fn unlock(&self, cluster: &str, key: &str) -> Result<bool, EtcdError> {
        let held = self.locks.lock().await.remove(&(cluster.to_owned(), key.to_owned()));
        match held {
            Some(lock) if !lock.is_lost() => lock.release().await.map(|()| true),
            _ => Ok(false),
        }
    }

    /// Releases all locks at the end of the run.
    pub async fn close(&self) {
        Box::pin(self.postgres.close()).await;
        let locks = std::mem::take(&mut *self.locks.lock().await);
        let all = futures::future::join_all(locks.into_values().map(EtcdLock::release));
        // this fails for a cluster that was purged; in other cases, the lease expires
        let _released = tokio::join!(tokio::time::timeout(RELEASE_TIMEOUT, all), Box::pin(self.notes.end()));
    }
}

impl GuardRequest<'_> {
    /// Acquires the cluster's lock, unless this run already has it.
    pub(super) async fn acquire_run_lock(&mut self, guard: &Guard) -> Result<(), RefusedStep> {
        if guard.has_run_lock(self.cluster.name()).await {
            return Ok(());
        }
        let seen = self.look().await;
        let endpoints = endpoints(&self.reach.spec, &seen);
        let name = self.cluster.name().to_owned();
        guard.acquire_run_lock(self.call, &name, &self.reach.access, &endpoints, &seen).await
    }

    /// Renews the run's lock with this request's certificates from now on, since the run may have replaced the earlier
    /// ones. Only an observation shows that members accept them: before it, those of an imported cluster are unknown.
    pub(super) async fn continue_run_lock(&self, guard: &Guard, seen: &Observation) {
        let locks = guard.locks.lock().await;
        if let Some(lock) = locks.get(&(self.cluster.name().to_owned(), KEY.to_owned()))
            && seen.commits()
        {
            lock.continue_with(&self.reach.access);
        }
    }
}

/// Whether the members refuse the lock for a reason that waiting does not end.
fn is_impossible(error: &LockError) -> bool {
    let is_lasting = |answer: &Answer| {
        !matches!(
            answer,
            Answer::NoLeader | Answer::TooManyRequests | Answer::LeaseNotFound | Answer::Other { .. }
        )
    };
    matches!(error, LockError::Etcd(error) if error.answer().is_some_and(is_lasting))
}

fn refusal(cluster: &str, key: &str, error: &LockError) -> RefusedStep {
    let (message, fact) = match error {
        LockError::Held { owner } => (
            format!("another run is working on cluster \"{cluster}\""),
            format!("lock {key}: held by {owner}; wait until that run has ended"),
        ),
        LockError::Etcd(error) => {
            (format!("cannot get the lock of cluster \"{cluster}\""), format!("lock {key}: {error}"))
        }
    };
    RefusedStep::of("locked", format!("{message}: {fact}"), Vec::new())
}
