//! Applies the [`rule`] during the turn of an instance: waits for what may pass, and moves the primary.
//!
//! **Invariant:** the primary moves only if etcd can spare the member that the same task stops.

use super::cost::Cost;
use super::rule::{self, Question, Verdict};
use super::state::{self, Mark};
use super::turn::{POLL_INTERVAL, Taken};
use crate::{Guard, TRANSIENT_TIMEOUT};
use quorate_observe::EtcdCall;
use quorate_observe::context::cluster::{inventories, policy};
use quorate_observe::context::refusal::{RefusedStep, UNCHANGED};
use quorate_observe::patroni::{keys, switchover};
use quorate_planner::clients::Clients;
use quorate_report::Event;
use quorate_value::quote::shell;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

/// The least time to wait for an instance. The same task may be about to stop it.
const GRACE: Duration = Duration::from_secs(3);

/// Why a task cannot run yet.
struct Obstacle {
    kind: Lack,
    why: String,
    until: Instant,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Lack {
    /// An instance that the run has taken away does not work.
    Instance,
    /// The primary has no successor.
    Replica,
    /// After a boot, nobody would start PostgreSQL: the cluster is paused, and not by this run.
    Start,
}

/// What the wait for one instance has done so far.
#[derive(Default)]
struct Progress {
    /// When the instance was first judged.
    first: Option<Instant>,
    /// The number of switchovers that were asked for, and the time and the answer of the last one.
    asked: Option<(usize, Instant, String)>,
    /// The user accepts that an instance is not back.
    is_degraded: bool,
    /// Patroni's own client has reached etcd.
    has_store: bool,
}

impl Guard {
    /// Takes the turn of an instance, and keeps it if the task has to hold it.
    pub(super) async fn wait_until_spared(
        &self,
        call: &EtcdCall<'_>,
        taken: &mut Taken,
    ) -> Result<(), RefusedStep> {
        let held = taken.observer.cluster.turn.clone().lock_owned().await;
        if !call.check {
            taken
                .observer
                .acquire_run_lock(self, call)
                .await
                .inspect_err(|_| self.memory.record_refusal())?;
        }

        let (began, mut progress) = (Instant::now(), Progress::default());
        let verdict = loop {
            if call.run.is_interrupted() {
                return Err(crate::request::interrupted(&taken.observer.own.host));
            }
            let obstacle = match Box::pin(self.advance(call, taken, &mut progress)).await? {
                Ok(verdict) => break verdict,
                Err(obstacle) => obstacle,
            };
            if !call.check && Instant::now() < obstacle.until.max(began + GRACE) {
                tokio::time::sleep(POLL_INTERVAL).await;
                continue;
            }

            self.refuse_unless_accepted(call, taken, &obstacle, &progress)?;
            if obstacle.kind == Lack::Start {
                break Verdict::Paused;
            }
            if obstacle.kind == Lack::Replica || call.check || progress.is_degraded {
                break Verdict::Spared;
            }
            progress.is_degraded = true;
        };

        if let Verdict::Outage(why) = verdict {
            let own = &taken.observer.own;
            let until = if taken.cost == Cost::Stop { "from now on" } else { "meanwhile" };
            call.run.emit(Event::Warning(format!(
                "{} stops the primary on {}, and {why}: PostgreSQL cluster {} is unavailable {until}",
                call.title(),
                own.host,
                own.scope()
            )));
        }
        taken.comes_back =
            matches!(verdict, Verdict::Spared | Verdict::Outage(_)) && taken.cost != Cost::Stop;
        taken.held = (verdict != Verdict::Paused && taken.cost != Cost::Stop && !call.check).then_some(held);
        Ok(())
    }

    /// Looks once, and asks for a switchover if one is due. Returns the verdict with which the task may run.
    async fn advance(
        &self,
        call: &EtcdCall<'_>,
        taken: &mut Taken,
        progress: &mut Progress,
    ) -> Result<Result<Verdict, Obstacle>, RefusedStep> {
        let (clients, verdict) = self.judge(call, taken, progress).await;
        let (observer, now) = (&taken.observer, Instant::now());
        let own = &observer.own;

        // Without etcd, no replica comes back or takes over, and the task may be the repair.
        let relies_on_store = matches!(verdict, Verdict::Switchover(_))
            || verdict == Verdict::Spared && taken.cost != Cost::Stop;
        if relies_on_store
            && clients.keys.is_empty()
            && !std::mem::replace(&mut progress.has_store, true)
            && let Err(error) = own.patronictl(&observer.context, "list").await
        {
            let why = format!("`patronictl list` fails there: {error}");
            self.warn_of_unguarded(call, &why);
            return Ok(Ok(Verdict::Broken(why)));
        }

        let loop_wait =
            rule::find(&clients, &own.name).and_then(|it| clients.settings(it)).unwrap_or_default().loop_wait;
        let patience = state::timeout(call).min(TRANSIENT_TIMEOUT) + 2 * loop_wait;
        let since = progress.first.unwrap_or(now);
        let no_replica = |why: String, until| Err(Obstacle { kind: Lack::Replica, why, until });
        let moved = progress
            .asked
            .as_ref()
            .filter(|_| !progress.is_degraded)
            .map(|(_, at, _)| *at + state::timeout(call));
        let unfinished = |why: String, until| Err(Obstacle { kind: Lack::Instance, why, until });

        Ok(match (verdict, moved) {
            (Verdict::Paused, _)
                if taken.reboots() && !self.databases.may_have_paused.load(Ordering::Relaxed) =>
            {
                let why = format!(
                    "end the pause:   quorate patronictl{} resume --wait {}",
                    inventories(&observer.context),
                    shell(own.scope())
                );
                Err(Obstacle { kind: Lack::Start, why, until: now })
            }
            (Verdict::Broken(why), Some(until)) => unfinished(why, until),
            (Verdict::Spared, Some(until)) => {
                let has_address = own.vip.as_ref().is_some_and(|vip| vip.has_address);
                rule::misplaced_address(&clients)
                    .filter(|_| has_address)
                    .map_or(Ok(Verdict::Spared), |why| unfinished(why, until))
            }
            (Verdict::NotBack(name, why), _) => {
                match observer.cluster.known().get(&name).and_then(|it| it.mark) {
                    Some(Mark::Expected(until)) => unfinished(why, until),
                    _ => unfinished(why, moved.unwrap_or(now)),
                }
            }
            (Verdict::NoReplica { why, may_pass }, _) => {
                no_replica(why, if may_pass { since + patience } else { now })
            }
            (Verdict::Switchover(_), _) if call.check => {
                self.postgres.announce(call, own.scope(), &format!("switchover from {}", own.host));
                Ok(Verdict::Spared)
            }
            (Verdict::Switchover(candidates), _) => {
                let is_late = progress.asked.is_some() && now >= since + patience;
                let pause = if is_late { Duration::MAX } else { loop_wait };
                match self.switch_over(call, taken, progress, &candidates, pause).await? {
                    answer if answer.contains("No candidates") => Ok(Verdict::Outage(rule::ALONE)),
                    answer if is_late => no_replica(format!("Patroni has answered: {answer}"), now),
                    // The next look shows whether it was done.
                    answer => no_replica(answer, Instant::now() + patience),
                }
            }
            (verdict, _) => Ok(verdict),
        })
    }

    async fn judge(
        &self,
        call: &EtcdCall<'_>,
        taken: &mut Taken,
        progress: &mut Progress,
    ) -> (Clients, Verdict) {
        let (known, mut leaving) = (taken.observer.cluster.known(), self.databases.leaving());
        leaving.retain(|host| *host != taken.observer.own.host);
        let names = |is_wanted: &dyn Fn(&state::Known) -> bool| -> Vec<String> {
            known.iter().filter(|(_, it)| is_wanted(it)).map(|(name, _)| name.clone()).collect()
        };
        let is_expected = |it: &state::Known| {
            matches!(it.mark, Some(Mark::Expected(_))) && !progress.is_degraded && !leaving.contains(&it.host)
        };
        let is_stopped = |it: &state::Known| it.mark == Some(Mark::Stopped);

        let hosts: Vec<String> =
            known.values().filter(|it| is_expected(it)).map(|it| it.host.clone()).collect();
        let expected = names(&is_expected);
        let mut clients = taken.observer.look(&hosts).await;
        let own = &taken.observer.own;
        let leads = rule::find(&clients, &own.name).is_some_and(|it| clients.leads(it));
        if (leads || progress.asked.is_some())
            && taken.cost != Cost::Turn
            && !rule::is_paused(&clients, &own.name)
        {
            taken.observer.add_others(&mut clients, &leaving).await;
        }

        let question = Question {
            name: &own.name,
            cost: taken.cost,
            expected,
            stopped: names(&is_stopped),
            // A plan stops nothing.
            leaving: names(&|it| leaving.contains(&it.host) || call.check && is_stopped(it)),
        };
        let mut verdict = rule::decide(&clients, &question);
        let scheduled =
            known.iter().find(|(name, it)| it.mark == Some(Mark::Scheduled) && **name != own.name);
        if let Some((name, it)) = scheduled.filter(|_| !progress.is_degraded && verdict != Verdict::Paused) {
            verdict = Verdict::NotBack(
                name.clone(),
                format!("{} reboots at a later time, for which no task waits", it.host),
            );
        }

        if !matches!(verdict, Verdict::NotBack(..)) {
            progress.first.get_or_insert_with(Instant::now);
        }
        for name in question.expected.iter().filter(|name| rule::trouble(&clients, name).is_none()) {
            taken.observer.cluster.mark(name, None);
        }
        (clients, verdict)
    }

    /// Returns Patroni's last answer. It is asked again only after a `pause`, in which it may choose a synchronous replica.
    async fn switch_over(
        &self,
        call: &EtcdCall<'_>,
        taken: &Taken,
        progress: &mut Progress,
        candidates: &[String],
        pause: Duration,
    ) -> Result<String, RefusedStep> {
        let (own, context) = (&taken.observer.own, &taken.observer.context);
        let count = match &progress.asked {
            Some((_, at, answer)) if at.elapsed() < pause => return Ok(answer.clone()),
            Some((count, ..)) => *count,
            None => {
                Box::pin(self.check_ahead(call)).await?;
                self.postgres.announce(call, own.scope(), &format!("switchover from {}", own.host));
                0
            }
        };

        let candidate = &candidates[count % candidates.len()];
        let answer = keys::printable(&switchover::request(context, own, candidate).await);
        self.memory.note_change(true);
        progress.asked = Some((count + 1, Instant::now(), answer.clone()));
        Ok(answer)
    }

    fn refuse_unless_accepted(
        &self,
        call: &EtcdCall<'_>,
        taken: &Taken,
        obstacle: &Obstacle,
        progress: &Progress,
    ) -> Result<(), RefusedStep> {
        let (own, context) = (&taken.observer.own, &taken.observer.context);
        let (policy, scope, step) = (policy(context, call.scope), own.scope(), taken.describe());
        let (message, accepts, risk) = match obstacle.kind {
            Lack::Instance => (
                format!(
                    "the {step} would weaken PostgreSQL cluster {scope}, which is not whole again after an earlier step"
                ),
                policy.allow_degraded,
                quorate_planner::risk::DEGRADED,
            ),
            Lack::Replica => (
                format!(
                    "the {step} would leave PostgreSQL cluster {scope} without a primary: no replica can take over"
                ),
                policy.allow_outage,
                quorate_planner::risk::OUTAGE,
            ),
            Lack::Start => (
                format!(
                    "the {step} would leave its PostgreSQL stopped, since cluster {scope} is paused, and Patroni then starts nothing"
                ),
                policy.allow_outage,
                quorate_planner::risk::OUTAGE,
            ),
        };
        if accepts || policy.override_quorum {
            call.run.emit(Event::Warning(format!("{message}: {}", obstacle.why)));
            return Ok(());
        }

        let facts = vec![
            obstacle.why.clone(),
            format!("find the cause:  quorate doctor {}{}", own.host, inventories(context)),
            format!("or accept that:  {risk}"),
        ];
        let mut refusal = RefusedStep::of("G0127", message, facts);
        if call.check {
            call.run.emit(Event::Warning(refusal.check_mode_text()));
            return Ok(());
        }
        if progress.asked.is_some() {
            refusal.text =
                refusal.text.replace(UNCHANGED, "the task has not run, but the primary may have moved");
        }
        self.memory.record_refusal();
        Err(refusal)
    }
}
