//! The wait for members that start, join, catch up or are defragmented. It ends when their progress ends.
//!
//! **Invariant:** only a number that exceeds all its earlier values is progress, and each has a natural end. So a transfer
//! that begins again and again, or a member that follows the leader and never serves, does not keep a run waiting.

use super::inventory;
use super::reach::ClusterConnections;
use super::report::{self, NoReport};
use crate::EtcdCall;
use crate::context::cluster::{Cluster, EtcdContext, value};
use futures::future::join_all;
use quorate_cluster::settle::UnmetCondition;
use quorate_cluster::{ExpectedState, Observation, SeenMember, SettleTiming, wait_settled_after};
use quorate_host::Question;
use quorate_host::member::Activity;
use quorate_report::Event;
use quorate_vars::specified;
use std::collections::HashMap;
use std::time::{Duration, Instant};

/// The time between two looks at the hosts. Most waits end before the first one.
const LOOK_EVERY: Duration = Duration::from_secs(10);
const REPORT_EVERY: Duration = Duration::from_secs(30);
/// The memory of an idle process varies by less than this.
const MEMORY_STEP: u64 = 32 << 20;
/// The variables with which users limit the waits of the roles.
const LIMITS: [&str; 2] = ["etcd_launch_timeout", "etcd_pod_timeout"];
/// A wait lasts so many times as long while a host is too busy to tell whether its member makes progress.
const WHILE_UNKNOWN: u32 = 5;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Measure {
    Received,
    Rewritten,
    Applied,
    CaughtUp,
    Memory,
    Sent,
}

pub struct Wait {
    context: EtcdContext,
    /// A host of the cluster; `None` if the limit is fixed, so that nothing is watched.
    host: Option<String>,
    /// The time without progress after which the wait is over.
    patience: Duration,
    progress: Progress,
    /// At the last look, a host has answered, but not in time.
    is_unknown: bool,
    moved: Instant,
    looked: Instant,
    reported: Instant,
}

impl Wait {
    /// The wait of a task. If the user has chosen its `timeout`, that is the limit for the whole wait.
    pub fn of(call: &EtcdCall<'_>, patience: Duration) -> Self {
        let is_chosen = |name: &str| {
            call.scope.is_given(name)
                || value(call.scope, name).is_some_and(|limit| Some(limit) != specified::default_of(name))
        };
        let is_fixed = call.args.contains_key("timeout")
            && (!call.scope.is_of_quorate() || LIMITS.into_iter().any(is_chosen));
        if is_fixed { Self::fixed(call, patience) } else { Self::for_host(call, call.host, patience) }
    }

    pub fn for_host(call: &EtcdCall<'_>, host: &str, patience: Duration) -> Self {
        Self { host: Some(host.to_owned()), ..Self::fixed(call, patience) }
    }

    pub fn fixed(call: &EtcdCall<'_>, limit: Duration) -> Self {
        let now = Instant::now();
        let context = EtcdContext::of(call);
        Self {
            context,
            host: None,
            patience: limit,
            progress: Progress::default(),
            is_unknown: false,
            moved: now,
            looked: now,
            reported: now,
        }
    }

    /// Records a number that the caller has read.
    pub fn note(&mut self, host: &str, measure: Measure, value: u64) {
        if self.progress.rises(host, measure, Some(value)) {
            self.moved = Instant::now();
        }
    }

    pub async fn is_over(&mut self) -> bool {
        if self.looked.elapsed() >= LOOK_EVERY && !self.context.run.is_interrupted() {
            Box::pin(self.look()).await;
            self.looked = Instant::now();
        }
        self.moved.elapsed() >= self.patience.saturating_mul(if self.is_unknown { WHILE_UNKNOWN } else { 1 })
    }

    /// The result of some work; `None` if the wait is over before.
    pub async fn during<T>(&mut self, work: impl Future<Output = T>) -> Option<T> {
        let end = async {
            while !self.is_over().await {
                tokio::time::sleep(Duration::from_millis(200)).await;
            }
        };
        tokio::select! {
            result = Box::pin(work) => Some(result),
            () = end => None,
        }
    }

    /// Waits until a member has the expected state. The arguments are those of [`wait_settled_after`].
    pub async fn until_settled(
        mut self,
        earlier: Option<Observation>,
        reach: &ClusterConnections,
        expected: &ExpectedState,
        poll: Duration,
        mut each: impl FnMut(&Observation, Option<&UnmetCondition>),
    ) -> Result<Observation, UnmetCondition> {
        let endless = SettleTiming { poll, deadline: Duration::MAX };
        let settling = wait_settled_after(earlier, &reach.spec, &reach.access, expected, endless, &mut each);
        if let Some(outcome) = self.during(settling).await {
            return outcome;
        }

        // The last observations tell what is missing.
        let short = SettleTiming { poll, deadline: poll * expected.polls as u32 };
        Box::pin(wait_settled_after(None, &reach.spec, &reach.access, expected, short, each)).await
    }

    /// Looks at all members that do not serve, since the awaited one may need another one for a quorum.
    async fn look(&mut self) {
        let context = &self.context;
        let Some(cluster) = self.host.as_ref().and_then(|host| Cluster::of(context, host)) else { return };
        let seen = ClusterConnections::new(context, &cluster, None).observe().await;
        let busy = seen.members.iter().filter(|member| !member.serves(0));
        let activities = join_all(busy.map(|member| activity(context, member))).await;

        let statuses = || seen.members.iter().filter_map(|member| member.status.as_ref());
        let leader = Leader {
            index: statuses().map(|status| status.raft_index).max(),
            store: statuses().map(|status| status.db_size).max(),
        };
        let is_report_due = self.reported.elapsed() >= REPORT_EVERY;
        self.is_unknown = activities.iter().flatten().any(|reading| reading.is_slow);
        for Reading { host, activity, .. } in activities.into_iter().flatten() {
            let Some(line) = self.progress.compare(&host, activity, leader, self.looked.elapsed()) else {
                continue;
            };
            self.moved = Instant::now();
            if is_report_due {
                self.reported = Instant::now();
                context.run.emit(Event::Progress(format!("{host} {line}")));
            }
        }
    }
}

struct Reading {
    host: String,
    activity: Activity,
    is_slow: bool,
}

async fn activity(context: &EtcdContext, member: &SeenMember) -> Option<Reading> {
    let host = member.host.clone()?;
    let question = Question { activity: Some(inventory::data(&context.scope(&host))), ..Question::default() };
    let report = Box::pin(report::ask(context, &host, question, LOOK_EVERY)).await;

    let is_slow = matches!(report, Err(NoReport::Slow(_)));
    let mut activity = report.ok().and_then(|report| report.activity).unwrap_or_default();
    activity.applied = activity.applied.max(member.status.as_ref().map(|status| status.raft_applied));
    Some(Reading { host, activity, is_slow })
}

/// What a member has to reach, if another one answers.
#[derive(Debug, Clone, Copy, Default)]
struct Leader {
    index: Option<u64>,
    store: Option<u64>,
}

#[derive(Debug, Default)]
struct Progress {
    highest: HashMap<(String, Measure), u64>,
    /// The last entry of the log when it was first seen. Beyond that, a member has to gain on the leader.
    goal: Option<u64>,
}

impl Progress {
    /// Records a value, and returns whether it is higher than an earlier one and all others.
    fn rises(&mut self, host: &str, measure: Measure, value: Option<u64>) -> bool {
        let Some(value) = value else { return false };
        let highest = self.highest.entry((host.to_owned(), measure)).or_insert(value);
        std::mem::replace(highest, value.max(*highest)) < value
    }

    /// What a member has done since the last look, which was this long ago; `None` if it has made no progress.
    fn compare(&mut self, host: &str, now: Activity, leader: Leader, since: Duration) -> Option<String> {
        let last = leader.index.or(now.logged);
        self.goal = self.goal.or(last);
        let behind = last.zip(now.applied).map(|(last, applied)| last.saturating_sub(applied));
        let had = self.highest.get(&(host.to_owned(), Measure::Received)).copied();

        let receives = self.rises(host, Measure::Received, now.received);
        let rewrites = self.rises(host, Measure::Rewritten, now.rewritten);
        let applies = self.rises(host, Measure::Applied, now.applied.min(self.goal));
        let gains = self.rises(host, Measure::CaughtUp, behind.map(|entries| u64::MAX - entries));
        let loads = self.rises(host, Measure::Memory, now.memory.map(|bytes| bytes / MEMORY_STEP));

        if receives {
            Some(format!(
                "receives the database: {}",
                crate::transfer::describe(now.received?, leader.store, now.received? - had?, since)
            ))
        } else if rewrites {
            Some(format!("writes its new database: {} MiB", now.rewritten? >> 20))
        } else if applies || gains {
            Some(format!("applies its log: {} entries are left", behind.unwrap_or(0)))
        } else {
            loads.then(|| "reads its database".to_owned())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn transfer_is_progress_until_it_stops_or_begins_again() {
        let mut progress = Progress::default();
        let lines = [10, 30, 30, 5, 20].map(|mebibytes: u64| {
            let now = Activity { received: Some(mebibytes << 20), ..Activity::default() };
            progress.compare(
                "a",
                now,
                Leader { index: Some(9), store: Some(100 << 20) },
                Duration::from_secs(10),
            )
        });
        let second = "receives the database: 30 of 100 MiB, 2.0 MiB/s, 35 s left".to_owned();
        assert_eq!(lines, [None, Some(second), None, None, None]);
    }

    #[test]
    fn member_that_only_keeps_pace_with_the_leader_makes_no_progress() {
        let mut progress = Progress::default();
        let moves =
            [(100, 1000), (200, 2000), (2900, 3000), (3990, 4000), (4990, 5000)].map(|(applied, index)| {
                let now = Activity { applied: Some(applied), ..Activity::default() };
                progress.compare("a", now, Leader { index: Some(index), store: None }, LOOK_EVERY).is_some()
            });
        assert_eq!(moves, [false, true, true, true, false]);
    }
}
