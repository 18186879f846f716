//! The guard of PostgreSQL under Patroni: tasks that take an instance away run in turn, replicas first, and the primary moves
//! before its own.
//!
//! In: a task of any playbook but Quorate's own, which take their turns themselves. Out: nothing, a [`Turn`], or a refusal.
//!
//! **Invariants.** A task whose text cannot concern an instance causes no question to its host. A turn is taken before the
//! lock of an etcd cluster, and never while that is held. A stop holds no turn, since the guard of etcd waits for all its hosts.
//!
//! Not here: which tasks count ([`recognise`], [`cost`]), the facts ([`observer`]), the decision ([`rule`]), and the wait
//! after the task ([`turn`]).

mod cost;
mod decision;
mod observer;
mod recognise;
mod rule;
mod state;
mod turn;

pub(crate) use state::Databases;
pub(crate) use turn::Turn;

use crate::Guard;
use crate::group::Counted;
use crate::shell::DetectedEffect;
use crate::waiting::Waiting;
use cost::Cost;
use observer::Observer;
use quorate_observe::EtcdCall;
use quorate_observe::context::refusal::RefusedStep;
use quorate_report::Event;
use quorate_run::actions::ActionCall;
use recognise::{Action, Target};
use state::Phase;
use std::sync::atomic::Ordering;
use std::time::Duration;
use turn::Taken;

/// The time between two checks whether the replicas have ended a step.
const CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// What a task may do to an instance, as far as its text shows.
pub(crate) fn actions(call: &ActionCall<'_>) -> Vec<Action> {
    // With a saved plan, each task runs in check mode first, and then again.
    if call.scope.is_of_quorate() || call.check && call.run.saved_plan.get().is_some() {
        return Vec::new();
    }
    let (module, args) = crate::recognise::as_module(call);
    recognise::of_module(module, &args)
}

impl Guard {
    /// Records a task that may pause a cluster.
    pub(crate) fn note_pause(&self, call: &ActionCall<'_>) {
        let (module, args) = crate::recognise::as_module(call);
        self.databases.may_have_paused.fetch_or(recognise::may_pause(module, &args), Ordering::Relaxed);
    }

    /// Waits until the clusters of the host can spare its instances. A task that `ends_member` of etcd leaves them stopped.
    pub(crate) async fn take_turn(
        &self,
        call: &EtcdCall<'_>,
        actions: &[Action],
        ends_member: bool,
    ) -> Result<Option<Turn>, RefusedStep> {
        let host = call.delegated.unwrap_or(call.host);
        if actions.iter().all(|it| it.kind == DetectedEffect::Start) {
            self.databases.note_start(call, host);
            return Ok(None);
        }

        // The hosts of a group of etcd wait for each other only while one is known to be on its way.
        let stops = |it: &Action| it.kind == DetectedEffect::Stop && !matches!(it.target, Target::Server(_));
        let holds_no_turn = ends_member || actions.iter().all(stops);
        let on_its_way = || holds_no_turn.then(|| Counted::begin(&self.databases.deciding));
        let examining = on_its_way();
        let mut taken = self.concerned(call, actions, ends_member).await;
        drop(examining);
        let phase = match () {
            () if taken.iter().any(|it| it.observer.own.primary) => Phase::Primary,
            () if taken.is_empty() => Phase::Unconcerned,
            () => Phase::Replica,
        };
        self.databases.enter(call, phase.clone());
        if taken.is_empty() {
            return Ok(None);
        }
        if taken.iter().all(|it| it.cost == Cost::Stop) && phase == Phase::Replica {
            self.databases.enter(call, Phase::Leaves(host.to_owned()));
        }

        let _waiting = Waiting::begin(call, "the other instances of PostgreSQL");
        while phase == Phase::Primary
            && taken.iter().any(|it| self.databases.awaits_replica(call, &it.observer.cluster))
            && !call.run.is_interrupted()
        {
            tokio::time::sleep(CHECK_INTERVAL).await;
        }

        // Two hosts with the same clusters take their turns in the same order.
        let _deciding = on_its_way();
        taken.sort_by(|a, b| a.observer.cluster.id.cmp(&b.observer.cluster.id));
        for it in &mut taken {
            Box::pin(self.wait_until_spared(call, it)).await?;
        }
        if !call.check && taken.iter().all(|it| it.held.is_none()) {
            self.databases.enter(call, Phase::Leaves(host.to_owned()));
        }
        Ok(Some(Turn { taken, memory: self.memory.clone() }))
    }

    /// The running instances of the host that the task takes away.
    async fn concerned(&self, call: &EtcdCall<'_>, actions: &[Action], ends_member: bool) -> Vec<Taken> {
        let host = call.delegated.unwrap_or(call.host);
        let instances = observer::instances(call, actions).await.unwrap_or_else(|why| {
            self.warn_of_unguarded(call, &why);
            Vec::new()
        });

        let mut taken = Vec::new();
        for instance in instances {
            let cluster = self.databases.cluster_of(&instance);
            if !instance.runs() {
                if cost::starts(&instance, actions) {
                    self.databases.note_start(call, host);
                }
                continue;
            }
            let (cost, action) = match cost::of(call, &instance, actions).await {
                Some((Cost::Turn, _)) if ends_member => continue,
                Some((_, action)) if ends_member => (Cost::Stop, action),
                Some(found) => found,
                None => continue,
            };
            taken.push(Taken::new(Observer::new(call, cluster, instance), cost, action.clone()));
        }
        taken
    }

    fn warn_of_unguarded(&self, call: &EtcdCall<'_>, why: &str) {
        let host = call.delegated.unwrap_or(call.host);
        call.run.emit(Event::Warning(format!(
            "{} may stop PostgreSQL on {host}, and is not guarded: {why}. To find the cause, run quorate doctor {host}",
            call.title()
        )));
    }
}
