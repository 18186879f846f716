//! Steps that Quorate's etcd modules take themselves: changes of the member list, and defragmentations.
//!
//! In: a function that returns the needed step for an observation. Out: a [`PermittedChange`], and the step may run until this
//! is dropped; nothing if no step is needed; or a [`RefusedStep`].
//!
//! **Invariant:** the same as for tasks: this run holds the cluster's lock in this process and its lock in etcd before
//! it makes the observation that decides. A timeout of a step does not mean that it failed: the module observes the
//! cluster again to find out.

use super::probation::Probation;
use super::{ClusterLock, Guard, GuardRequest, GuardState};
use quorate_cluster::guard::GrantNote;
use quorate_cluster::{Claim, ClusterChange, Observation};
use quorate_observe::EtcdCall;
use quorate_observe::context::cluster::{Cluster, EtcdContext};
use quorate_observe::context::refusal::RefusedStep;
use quorate_observe::reach::ClusterConnections;
use quorate_report::Event;
use std::sync::{Arc, PoisonError};
use std::time::Instant;

/// Permission for a step. The step must be complete when this is dropped.
pub struct PermittedChange {
    #[expect(dead_code, reason = "held, not read: the lock is released when this is dropped")]
    held_lock: tokio::sync::OwnedMutexGuard<()>,
    shared: Arc<GuardState>,
    cluster_lock: Arc<ClusterLock>,
    claim: Claim,
    /// The observation on which the permission is based.
    pub seen: Observation,
}

impl Drop for PermittedChange {
    fn drop(&mut self) {
        self.shared.held.lock().unwrap_or_else(PoisonError::into_inner).retain(|claim| *claim != self.claim);
        self.cluster_lock.state().holder = None;
        if let Some(host) = &self.claim.host {
            self.cluster_lock.begin_probation(host, Probation::from_now());
        }
    }
}

impl PermittedChange {
    /// Records that the step did not have the expected effect. No further step on this cluster is allowed in this run.
    pub fn poison(&self, what: String) {
        self.cluster_lock.poison(what);
    }
}

impl Guard {
    /// Requests permission for a step. `wanted` returns the step that an observation requires, or `None` if nothing is
    /// left to do.
    pub async fn begin(
        &self,
        call: &EtcdCall<'_>,
        cluster: &Cluster,
        wanted: impl Fn(&Observation) -> Option<ClusterChange>,
    ) -> Result<Option<PermittedChange>, RefusedStep> {
        let context = EtcdContext::of(call);
        let host = call.host.to_string();
        let mut request = GuardRequest {
            is_declared: true,
            runtime: quorate_observe::inventory::runtime(call.scope),
            call,
            step: ClusterChange::Stop(quorate_cluster::TargetMember::host(&host)),
            host,
            reach: ClusterConnections::new(&context, cluster, None),
            cluster: cluster.clone(),
            cluster_lock: self.cluster_lock(cluster.name()),
            preapproved: false,
            is_identified: true,
        };
        let refused = |refusal| {
            self.memory.record_refusal();
            refusal
        };
        let held_lock = request.lock_cluster().await?;
        request.acquire_run_lock(self).await.map_err(refused)?;
        let seen = request.look().await;
        let Some(step) = wanted(&seen) else { return Ok(None) };
        request.step = step;
        let (verdict, seen) = match request.may(&self.claims(&request.cluster_lock), &seen) {
            Ok(verdict) => (verdict, seen),
            Err(_) => self.decide(&mut request).await.map_err(refused)?,
        };
        let Some(step) = wanted(&seen) else { return Ok(None) };
        let what = step.describe(&seen);
        for note in &verdict.notes {
            if let GrantNote::Overridden(refusal) = note {
                let text = RefusedStep::overridden(refusal, request.reach.trouble.as_deref()).text;
                call.run.emit(Event::Warning(text));
            } else {
                request.emit(1, format!("{what}: {note}"));
            }
        }
        let holder = format!("{what} ({})", call.title());
        request.cluster_lock.state().holder = Some(holder.clone());
        let target = step.target().and_then(|target| seen.find(target));
        let claim = Claim {
            cluster: cluster.name().to_owned(),
            member: target.and_then(|member| member.id),
            host: target.and_then(|member| member.host.clone()),
            effect: step.effect(),
            holder,
        };
        self.shared.held.lock().unwrap_or_else(PoisonError::into_inner).push(claim.clone());
        Ok(Some(PermittedChange {
            held_lock,
            shared: self.shared.clone(),
            cluster_lock: request.cluster_lock.clone(),
            claim,
            seen,
        }))
    }

    /// In check mode, warns if [`Guard::begin`] would refuse the step according to one observation.
    pub fn would_refuse(
        &self,
        call: &EtcdCall<'_>,
        cluster: &Cluster,
        step: &ClusterChange,
        seen: &Observation,
    ) {
        let claims = self.claims(&self.cluster_lock(cluster.name()));
        if let Err(why) = quorate_cluster::check_step(step, seen, &claims, &cluster.policy, Instant::now()) {
            call.run.emit(Event::Warning(RefusedStep::new(&why, None).check_mode_text()));
        }
    }
}
