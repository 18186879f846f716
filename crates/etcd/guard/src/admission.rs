//! The way of a task that may concern a member: from its recognition to its permit.

use crate::group::{self, GroupDecision};
use crate::last_copy::deleted_directories;
use crate::pods::{self, MemberPods};
use crate::recognise::{self, DetectedEffect, Subject};
use crate::shell::DetectedAction;
use crate::undeclared::FoundMember;
use crate::waiting::Waiting;
use crate::{Allowed, Guard, GuardRequest, Permit, host, start};
use quorate_cluster::{ClusterChange, GrantedStep, Observation, TargetMember};
use quorate_observe::context::cluster::{Cluster, EtcdContext, data_directories};
use quorate_observe::context::refusal::RefusedStep;
use quorate_observe::reach::ClusterConnections;
use quorate_observe::routes::{self, HelperRoute};
use quorate_observe::{EtcdCall, inventory};
use quorate_report::Event;
use quorate_report::live::FOR_GUARD;

/// What a task does to which member.
struct Concern {
    host: String,
    cluster: Cluster,
    action: DetectedAction,
    /// It deletes the data, or moves it away.
    deletes_data: bool,
    /// The data directories whose files it destroys.
    deleted: Vec<String>,
    /// Set for a command about pods, which can run on any host.
    pods: Option<MemberPods>,
    /// What `etcd_guard` has allowed there.
    allowed: Option<Allowed>,
    /// Set if the inventory does not declare the cluster.
    found: Option<FoundMember>,
}

impl Guard {
    /// Waits until the task may run, or refuses it. It gets a permit only if the guard has to wait for its member afterwards.
    pub(crate) async fn admit(
        &self,
        call: &EtcdCall<'_>,
        detected: Vec<DetectedAction>,
    ) -> Result<Option<Permit>, RefusedStep> {
        let mut deleted = deleted_directories(&detected, &data_directories(call.scope));
        let Some(concern) = self.concern(call, detected, &mut deleted).await else {
            deleted.sort();
            deleted.dedup();
            if !deleted.is_empty() {
                self.note_judged(call, call.delegated.unwrap_or(call.host), &deleted);
            }
            self.keep_last_copy(call, None, &deleted).await?;
            return self.spared.check(call).map(|()| None);
        };
        if concern.deletes_data {
            self.note_judged(call, &concern.host, &concern.deleted);
        }
        let decision = self.decide_about(call, &concern).await;
        if concern.action.kind == DetectedEffect::Stop {
            self.spared.note(&concern.host, decision.is_err());
        }
        decision
    }

    /// Refuses a task that the cluster could not allow now, before a primary moves for it. A group is decided only once.
    pub(crate) async fn check_ahead(&self, call: &EtcdCall<'_>) -> Result<(), RefusedStep> {
        let concern = self.concern(call, recognise::detected(call), &mut Vec::new()).await;
        let is_alone = |it: &Concern| {
            it.action.kind != DetectedEffect::Start && it.allowed.is_none() && !it.is_of_group()
        };
        let Some(concern) = concern.filter(is_alone) else { return Ok(()) };

        let mut request = self.request(call, &concern);
        let _held_lock = request.lock_cluster().await?;
        self.decide(&mut request).await.map(drop).inspect_err(|_| self.memory.record_refusal())
    }

    async fn decide_about(
        &self,
        call: &EtcdCall<'_>,
        concern: &Concern,
    ) -> Result<Option<Permit>, RefusedStep> {
        let Concern { host, cluster, action, .. } = concern;
        tracing::debug!(host, cluster = cluster.name(), kind = ?action.kind, task = %call.step.title(), "the guard decides");
        let refused = |_: &RefusedStep| self.memory.record_refusal();

        // A member that would not come back must not stop, whatever the others do.
        check_next_start(call, concern).await.inspect_err(refused)?;

        // A start costs no quorum, and a purge was decided for all of its hosts.
        if action.kind == DetectedEffect::Start {
            self.revoke(host);
            self.cluster_lock(cluster.name()).touch(host, true);
            return Ok(None);
        }
        if concern.allowed == Some(Allowed::Purge) {
            return Ok(None);
        }

        if concern.pods.is_none() && !concern.deleted.is_empty() {
            self.keep_last_copy(call, Some(self.request(call, concern)), &concern.deleted).await?;
        }

        let mut request = self.request(call, concern);
        if self.only_deletes_idle_files(&mut request, concern).await {
            return Ok(None);
        }

        // Hosts that stop for good are judged together, or else the first ones would stop before the last is refused.
        let waiting = Waiting::begin(call, FOR_GUARD);
        if concern.is_of_group() && self.follow_group(&mut request, action).await.inspect_err(refused)? {
            return Ok(None);
        }

        if call.check {
            drop(waiting);
            self.warn_in_check_mode(&mut request).await;
            return Ok(None);
        }

        // Only an observation under the lock is still true when the step runs.
        let held_lock = request.lock_cluster().await?;
        let (verdict, seen) =
            Box::pin(self.decide_under_lock(&mut request, concern)).await.inspect_err(refused)?;
        drop(waiting);
        request.continue_run_lock(self, &seen).await;

        if concern.allowed.is_some() {
            self.revoke(host);
        }
        Ok(self.grant(request, action, held_lock, &verdict, &seen).await)
    }

    /// `None` if the task turns out to leave all members that run alone. `deleted` gets the data of others.
    async fn concern(
        &self,
        call: &EtcdCall<'_>,
        detected: Vec<DetectedAction>,
        deleted: &mut Vec<String>,
    ) -> Option<Concern> {
        let context = EtcdContext::of(call);
        let pods = pods::member_pods(&context, &detected);
        let host = match &pods {
            Some(pods) => pods.hosts[0].clone(),
            None => call.delegated.unwrap_or(call.host).to_owned(),
        };
        let (cluster, found, detected) = if let Some(cluster) = Cluster::of(&context, &host) {
            (cluster, None, detected)
        } else {
            let (cluster, found, detected) =
                Box::pin(self.undeclared.find(call, &host, &detected, deleted)).await?;
            (cluster, Some(found), detected)
        };

        let action = match &pods {
            Some(pods) => pods.action.clone(),
            None => recognise::combined_action(&detected, &cluster.units, &cluster.data)?,
        };
        if let Subject::Packages(packages) = &action.subject
            && !Box::pin(host::may_upgrade(call, packages, &cluster.units)).await
        {
            return None;
        }

        let deletes_data = recognise::deletes_data(&detected, &cluster.data);
        let deleted = deleted_directories(&detected, &cluster.data);
        let allowed = self.allowed().get(&host).copied();
        Some(Concern { host, cluster, action, deletes_data, deleted, pods, allowed, found })
    }

    fn request<'a>(&self, call: &'a EtcdCall<'a>, concern: &Concern) -> GuardRequest<'a> {
        let mut cluster = concern.cluster.clone();
        if let Some(Allowed::Away { whole }) = concern.allowed {
            cluster.policy.allow_degraded = true;
            cluster.policy.allow_outage |= whole;
        }

        let (reach, runtime) = if let Some(found) = &concern.found {
            (found.reach(call, &cluster), found.runtime)
        } else {
            let through =
                concern.pods.is_none().then(|| HelperRoute::new(call.target.clone(), call.become_.cloned()));
            (
                ClusterConnections::new(&EtcdContext::of(call), &cluster, through),
                inventory::runtime(call.scope),
            )
        };
        GuardRequest {
            call,
            host: concern.host.clone(),
            step: step(&concern.action, &concern.host),
            reach,
            runtime,
            cluster_lock: self.cluster_lock(cluster.name()),
            cluster,
            preapproved: concern.allowed.is_some(),
            is_identified: concern.pods.is_some() || concern.found.is_some(),
            is_declared: concern.found.is_none(),
        }
    }

    /// Whether the step deletes the files of a member that is down. Its group learns of it, since it may be the whole cluster.
    async fn only_deletes_idle_files(&self, request: &mut GuardRequest<'_>, concern: &Concern) -> bool {
        if !matches!(concern.action.subject, Subject::Path(_)) || request.call.check {
            return false;
        }

        let arrival = concern.is_of_group().then(|| self.arrive(request));
        if request.member_runs().await {
            return false;
        }
        if let Some(arrival) = arrival {
            arrival.leave();
        }
        true
    }

    /// Applies the decision about all hosts of the step to the request. Returns whether that leaves none to make about this one.
    async fn follow_group(
        &self,
        request: &mut GuardRequest<'_>,
        action: &DetectedAction,
    ) -> Result<bool, RefusedStep> {
        let host = request.host.clone();
        match Box::pin(self.decide_for_group(request)).await {
            GroupDecision::Alone => Ok(false),
            GroupDecision::Part => {
                request.cluster.policy.allow_degraded = true;
                request.preapproved = true;
                Ok(false)
            }
            GroupDecision::Whole => {
                request.cluster_lock.touch(&host, action.kind != DetectedEffect::Stop);
                if request.call.check {
                    self.record_absence(request).await;
                }
                Ok(true)
            }
            GroupDecision::Refused(refusal) if request.call.check => {
                request.call.run.emit(Event::Warning(refusal.check_mode_text()));
                Ok(true)
            }
            GroupDecision::Refused(refusal) => Err(refusal),
        }
    }

    /// Keeps other runs out, and decides.
    async fn decide_under_lock(
        &self,
        request: &mut GuardRequest<'_>,
        concern: &Concern,
    ) -> Result<(GrantedStep, Observation), RefusedStep> {
        if concern.pods.is_some() {
            let hosts = request.reach.spec.members.iter().map(|member| member.host.as_str());
            routes::start_helpers(&EtcdContext::of(request.call), hosts).await;
        }
        request.acquire_run_lock(self).await?;

        if let Some(pods) = &concern.pods
            && pods.hosts.len() > 1
        {
            pods::decide_for_all(self, request, pods).await?;
        }

        self.decide_after_probation(request).await
    }
}

impl Concern {
    fn is_of_group(&self) -> bool {
        self.allowed.is_none() && self.pods.is_none() && group::is_final(&self.action, self.deletes_data)
    }
}

/// Checks that a member which is expected to run afterwards can start, and does no harm then.
async fn check_next_start(call: &EtcdCall<'_>, concern: &Concern) -> Result<(), RefusedStep> {
    let Concern { host, cluster, action, allowed, .. } = concern;
    let comes_back = match action.kind {
        DetectedEffect::Start | DetectedEffect::Restart => *allowed != Some(Allowed::Purge),
        DetectedEffect::Stop | DetectedEffect::Kill => {
            allowed.is_none() && !concern.deletes_data && start::may_follow(call)
        }
    };
    // These checks take the member's unit and data from the inventory.
    if !comes_back || concern.pods.is_some() || concern.found.is_some() {
        return Ok(());
    }

    let Some(refusal) = Box::pin(start::refusal(call, &EtcdContext::of(call), cluster, action, host)).await
    else {
        return Ok(());
    };
    if !cluster.policy.override_quorum {
        return Err(refusal);
    }

    // The facts are left out, because they are advice, and the user has decided otherwise.
    call.run.emit(Event::Warning(RefusedStep { facts: Vec::new(), ..refusal }.override_text()));
    Ok(())
}

/// The step as a value for the guard's rules.
pub(crate) fn step(action: &DetectedAction, host: &str) -> ClusterChange {
    match action.kind {
        DetectedEffect::Stop | DetectedEffect::Kill => ClusterChange::Stop(TargetMember::host(host)),
        DetectedEffect::Restart | DetectedEffect::Start => ClusterChange::Restart(TargetMember::host(host)),
    }
}
