//! Begins and ends the pause of a PostgreSQL cluster.
//!
//! Not here: which cluster needs one (`quorate_planner::clients::pause`), and its early end ([`quorate_guard::watch`]).

use super::Work;
use quorate_cluster::{IdleConnection, MemberCondition};
use quorate_guard::watch::Pause;
use quorate_observe::patroni::host::Instance;
use quorate_observe::patroni::pause::{Holder, holder, remove_timers, set_timers, unread_primary, unseen};
use quorate_observe::session::{PAUSE, message};
use quorate_planner::clients::pause::{Need, Stop, need};
use quorate_planner::clients::progress::{Progress, Verdict};
use quorate_planner::clients::{ClusterKeys, PauseOwner, UnitState, operations};
use quorate_planner::command::REFRESH;
use quorate_run::task::TaskFailure;
use std::time::{Duration, Instant};

/// The time after which the hosts end a pause that is needed only until a member has stopped.
const STOP_TIME: Duration = Duration::from_mins(1);
/// The time that a Patroni needs from its start to its first cycle.
const START: Duration = Duration::from_secs(5);

impl Work<'_> {
    /// `state: paused`. `member` is the host whose member stops next.
    pub(super) async fn hold(
        &mut self,
        instances: &[Instance],
        member: Option<&str>,
        optional: bool,
    ) -> Result<(), TaskFailure> {
        let held = async {
            let waits = member.is_some() && !self.call.check;
            // a pause would keep a primary that has just died from being replaced
            if waits
                || !self.call.check
                    && (self.unread.is_some()
                        || instances.iter().any(|it| it.state == UnitState::Unreachable))
            {
                self.wait_for_failover(instances, true).await?;
            }
            self.pause_and_wait(instances, member).await?;
            // the primary may have died so recently that it shows only now
            if waits && self.wait_for_failover(instances, false).await? {
                self.pause_and_wait(instances, member).await?;
            }
            Ok(())
        };
        let Err(failure) = Box::pin(held).await else { return Ok(()) };
        let prefix = &instances[0].prefix;
        if !optional
            || self.store.read(prefix).await?.has_old_patroni() && self.store.rejects_old_tokens().await?
        {
            return Err(failure);
        }
        self.warnings.push(format!(
            "PostgreSQL cluster {prefix} is not paused during the restart: {}",
            message(&failure)
        ));
        Ok(())
    }

    /// If the leader seems lost, waits until one works, and returns true. A new leader of etcd gives each lease its whole
    /// time again, so a member that stops now could delay the failover. With `by_host`, a leader that was not found on a
    /// host is in doubt, too.
    async fn wait_for_failover(
        &mut self,
        instances: &[Instance],
        by_host: bool,
    ) -> Result<bool, TaskFailure> {
        let (began, prefix) = (Instant::now(), &instances[0].prefix);
        let mut keys = self.store.read(prefix).await?;
        let Some(name) = keys.leader.as_ref().map(|it| it.name.clone()) else { return Ok(false) };
        let is_missing = by_host && !instances.iter().any(|it| it.name == name && it.runs());
        if !is_missing && !keys.lacks_leader() || !keys.has_candidate() {
            return Ok(false);
        }
        let mut old = Progress::new(&name, true, false, None);
        let limit = keys.settings.unwrap_or_default().ttl + keys.loop_wait();
        loop {
            old.observe(&keys);
            let is_replaced = keys.leader.as_ref().is_some_and(|it| it.name != name);
            if is_replaced || old.verdict == Verdict::Works || self.is_over(began, limit) {
                return Ok(true);
            }
            tokio::time::sleep(PAUSE).await;
            keys = self.store.read(prefix).await?;
        }
    }

    async fn pause_and_wait(
        &mut self,
        instances: &[Instance],
        member: Option<&str>,
    ) -> Result<(), TaskFailure> {
        let keys = self.store.read(&instances[0].prefix).await?;
        if !instances.iter().any(|it| it.runs()) {
            return Ok(());
        }
        let need = match member {
            Some(host) => self.need(instances, &keys, host).await?,
            None => Need::Absence,
        };
        if need == Need::None {
            return Ok(());
        }
        if keys.pause().is_none() {
            self.changes.push(format!("pause {}", instances[0].prefix));
        }
        if self.call.check {
            if keys.pause().is_none() {
                self.announce(&instances[0], &pause_words(member));
            }
            return Ok(());
        }
        let reach = &self.store.session.reach;
        let process = match reach.spec.members.iter().find(|it| Some(it.host.as_str()) == member) {
            Some(it) if need == Need::Stop => IdleConnection::of(&it.client, &reach.access).await.ok(),
            _ => None,
        };
        self.pause_for(instances, member, process).await?;
        let paused = self.wait_for_pause(instances).await;
        if paused.is_err() {
            self.resume(instances).await?;
        }
        paused
    }

    async fn need(
        &mut self,
        instances: &[Instance],
        keys: &ClusterKeys,
        host: &str,
    ) -> Result<Need, TaskFailure> {
        let rejects_old_tokens = self.store.rejects_old_tokens().await?;
        let Some(seen) = self.store.seen() else { return Ok(Need::Absence) };
        let others = || {
            seen.voters().filter(|it| {
                it.host.as_deref().is_some_and(|it| it != host) && it.condition == MemberCondition::Healthy
            })
        };
        let stop = Stop {
            host: host.to_owned(),
            leads: !others().any(|it| it.id == seen.leader),
            keeps_quorum: others().count() >= quorate_cluster::quorum(seen.voters().count()),
            rejects_old_tokens,
        };
        let leader = instances.iter().find(|it| keys.leader.as_ref().is_some_and(|key| key.name == it.name));
        Ok(need(&stop, keys, leader.map(|it| &it.facts), &self.store.known()))
    }

    /// `state: resumed`.
    pub(super) async fn end_pause(&mut self, instances: &[Instance]) -> Result<(), TaskFailure> {
        let keys = self.store.read(&instances[0].prefix).await?;
        // a Patroni that has lost its login meanwhile would let its primary step down
        let was_paused =
            self.guard.postgres.has_paused(self.store.session.cluster.name(), &instances[0].prefix);
        let restarted = if was_paused || is_ours(&keys, instances) || is_pause_hidden(&keys, instances) {
            self.restart_patronis(instances, vec![None; instances.len()], false).await
        } else {
            Ok(())
        };
        let resumed = self.resume(instances).await;
        // after an interruption, Patronis have had no time to renew their keys
        if self.call.run.is_interrupted() { resumed } else { restarted.and(resumed) }
    }

    /// Pauses the cluster, unless an operator has.
    pub(super) async fn pause(&mut self, instances: &[Instance]) -> Result<(), TaskFailure> {
        self.pause_for(instances, None, None).await
    }

    /// The same, until a member's `process` ends. The timers are set first, so that no pause is without them.
    async fn pause_for(
        &mut self,
        instances: &[Instance],
        member: Option<&str>,
        process: Option<IdleConnection>,
    ) -> Result<(), TaskFailure> {
        let after = if process.is_some() { self.resume_after.min(STOP_TIME) } else { self.resume_after };
        let prefix = &instances[0].prefix;
        let keys = self.store.read(prefix).await?;
        if keys.pause() == Some(PauseOwner::Operator) {
            return Ok(());
        }
        let instances = &self.with_unseen_primaries(instances, &keys);
        if self.armed.is_none_or(|at| at.elapsed() > after / 4) {
            set_timers(&self.context, instances, instances, after).await;
            self.armed = Some(Instant::now());
        }
        self.store.set_pause(prefix, true).await?;
        if keys.pause().is_none() {
            self.announce(&instances[0], &pause_words(member));
        }
        let pause = Pause {
            context: self.context.clone(),
            reach: self.store.session.reach.clone(),
            instances: instances.clone(),
            member: member.map(str::to_owned),
            after,
            has_asked: false.into(),
        };
        self.guard.postgres.watch(pause, process);
        Ok(())
    }

    /// Waits until each running Patroni that has a key reports the pause in it. One with an outdated token still renews
    /// its key and sees the pause, but cannot write, so the settings on its host count, too.
    pub(super) async fn wait_for_pause(&mut self, instances: &[Instance]) -> Result<(), TaskFailure> {
        let (began, mut aware) = (Instant::now(), Vec::new());
        loop {
            let keys = self.store.read(&instances[0].prefix).await?;
            let is_unaware = |it: &&Instance| {
                it.runs()
                    && !aware.contains(&&it.name)
                    && keys.members.get(&it.name).is_some_and(|key| !key.paused && !keys.is_overdue(&it.name))
            };
            let Some(unaware) = instances.iter().find(is_unaware).filter(|_| keys.pause().is_some()) else {
                return Ok(());
            };
            if began.elapsed() > 2 * keys.loop_wait()
                && let Ok(now) = unaware.again(&self.context).await
                && now.settings.is_some_and(|settings| settings.pause.is_some())
            {
                aware.push(&unaware.name);
                continue;
            }
            if self.is_over(began, self.timeout) {
                return Err(does_not_pause(unaware));
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Ends the pause, unless it is an operator's.
    pub(super) async fn resume(&mut self, instances: &[Instance]) -> Result<(), TaskFailure> {
        let prefix = &instances[0].prefix;
        let (began, mut keys) = (Instant::now(), self.store.read(prefix).await?);
        while is_pause_hidden(&keys, instances) && !self.call.check {
            if keys.members.is_empty() || self.is_over(began, self.timeout) {
                // the timers stay
                return Ok(());
            }
            tokio::time::sleep(PAUSE).await;
            keys = self.store.read(prefix).await?;
        }
        let (resumes, is_marked) = (is_ours(&keys, instances), keys.settings.is_some_and(|it| it.is_marked));
        let all = self.with_unseen_primaries(instances, &keys);
        if resumes
            && !self.call.check
            && let Some(holder) = Box::pin(self.primary_without_lock(&all)).await?
        {
            self.keep_pause(&all, &holder).await;
            return Ok(());
        }

        if resumes && self.armed.is_none() {
            self.changes.push(format!("resume {prefix}"));
        }
        if self.call.check {
            return Ok(());
        }
        if resumes || is_marked {
            self.store.set_pause(prefix, false).await?;
        }
        let was_paused = self.guard.postgres.forget(self.store.session.cluster.name(), prefix);
        if was_paused || self.armed.is_some() || is_marked || instances.iter().any(|it| it.has_pause_file) {
            remove_timers(&self.context, instances).await;
        }
        Ok(())
    }

    /// These instances, in which each one that was not read counts as a primary if it may be one.
    fn with_unseen_primaries(&self, instances: &[Instance], keys: &ClusterKeys) -> Vec<Instance> {
        let mut all = instances.to_vec();
        let is_paused = is_ours(keys, instances);
        let known = self.guard.postgres.primaries(self.store.session.cluster.name(), &instances[0].prefix);

        // The leader key of another run's pause may have expired, and then any of them may have had it.
        let is_lost =
            is_paused && known.is_none() && keys.leader.is_none() && !all.iter().any(|it| it.primary);
        for it in all.iter_mut().filter(|it| it.state == UnitState::Unreachable) {
            it.facts.primary = is_lost || keys.leader.as_ref().is_some_and(|key| key.name == it.name);
        }

        for mut before in known.filter(|_| is_paused).unwrap_or_default() {
            all.retain(|it| it.name != before.name || it.state != UnitState::Unreachable);
            if !all.iter().any(|it| it.name == before.name) {
                before.facts.state = UnitState::Unreachable;
                all.push(before);
            }
        }

        let leader = keys.leader.as_ref().map(|key| key.name.as_str());
        if let Some(host) = &self.unread
            && leader.map_or(is_lost, |name| !all.iter().any(|it| it.name == name))
        {
            all.push(unread_primary(&instances[0], host, leader.unwrap_or_default()));
        }
        all
    }

    /// The primary that keeps the pause from ending. A Patroni that runs gets two cycles to show that it works, also
    /// after an interruption.
    async fn primary_without_lock(&mut self, instances: &[Instance]) -> Result<Option<Holder>, TaskFailure> {
        let began = Instant::now();
        loop {
            let read = Instant::now();
            let keys = self.store.read(&instances[0].prefix).await?;
            match holder(&self.context, instances, &keys, (began, read)).await {
                Some(it) if it.may_work && read - began < 2 * keys.loop_wait() + START => {
                    tokio::time::sleep(PAUSE).await;
                }
                found => return Ok(found),
            }
        }
    }

    /// Without the pause, a replica would be promoted beside that primary. The hosts end it once that is over.
    async fn keep_pause(&mut self, instances: &[Instance], holder: &Holder) {
        let (prefix, host) = (&instances[0].prefix, &holder.host);
        self.guard.postgres.forget(self.store.session.cluster.name(), prefix);
        set_timers(&self.context, instances, instances, self.resume_after.min(STOP_TIME)).await;
        let why = if holder.is_seen {
            format!(
                "its primary runs on {host} without a Patroni that works, so a promotion would make two primaries. Its hosts end \
                 the pause once that Patroni works, or its PostgreSQL is stopped. {REFRESH} does so, too"
            )
        } else {
            unseen(host)
        };
        self.warnings.push(format!("PostgreSQL cluster {prefix} stays paused, and has no failover: {why}"));
    }
}

fn pause_words(member: Option<&str>) -> String {
    member.map_or_else(|| "pause".to_owned(), |host| format!("pause, while the member on {host} stops"))
}

/// Whether the cluster is paused, and a playbook has done so.
fn is_ours(keys: &ClusterKeys, instances: &[Instance]) -> bool {
    operations::is_own_pause(keys, instances.iter().any(|it| it.has_pause_file))
}

/// Whether only the Patronis know of a playbook's pause: etcd is new, and the primary has yet to write its settings.
fn is_pause_hidden(keys: &ClusterKeys, instances: &[Instance]) -> bool {
    keys.settings.is_none() && instances.iter().any(|it| it.has_pause_file && it.runs())
}

pub(super) fn does_not_pause(instance: &Instance) -> TaskFailure {
    TaskFailure::action(format!(
        "Patroni on {} does not pause. Fix the cause that `journalctl -u {}` shows there",
        instance.host,
        quorate_value::quote::shell(instance.unit_name())
    ))
}
