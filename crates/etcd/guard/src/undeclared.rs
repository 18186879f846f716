//! Decides whether a task concerns a member of a cluster that the inventory does not declare.
//!
//! In: a task on a host without `etcd_cluster`. Out: the member that it would stop, with its cluster.
//!
//! **Invariants.** A task that cannot stop an etcd causes no question to its host, and all deletions of paths that do not name
//! etcd cause one, if it has no member. A cluster that the run has observed once stays guarded, since the run's own steps may be
//! why it cannot be observed later.
//!
//! Not here: finding members and their hosts (`crates/etcd/observe/src/undeclared.rs`).

use crate::group::Counted;
use crate::last_copy;
use crate::recognise::{self, DetectedEffect, Member, Subject};
use crate::shell::DetectedAction;
use quorate_cluster::ClientIdentity;
use quorate_host::Runtime;
use quorate_host::creation::Creation;
use quorate_observe::EtcdCall;
use quorate_observe::context::cluster::{Cluster, EtcdContext};
use quorate_observe::discovery::Found;
use quorate_observe::reach::ClusterConnections;
use quorate_observe::routes::HelperRoute;
use quorate_observe::undeclared::{self, MemberHosts, Wanted};
use quorate_report::Event;
use std::collections::HashSet;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Instant;

/// What a run knows of such clusters.
pub(crate) struct Undeclared {
    began: Instant,
    hosts: MemberHosts,
    /// The names of those that it has observed.
    guarded: tokio::sync::Mutex<HashSet<String>>,
    /// The hosts that had no member, running or stopped, when they were last asked.
    empty: Mutex<HashSet<String>>,
    has_warned: AtomicBool,
    /// The number of hosts that are being asked.
    searches: AtomicUsize,
}

/// How to reach a member that was found on its host.
#[derive(Clone)]
pub(crate) struct FoundMember {
    pub(crate) runtime: Runtime,
    identity: Option<ClientIdentity>,
}

impl FoundMember {
    /// The connections to its cluster, with a certificate from its host.
    pub(crate) fn reach(&self, call: &EtcdCall<'_>, cluster: &Cluster) -> ClusterConnections {
        let through = HelperRoute::new(call.target.clone(), call.become_.cloned());
        let mut reach = ClusterConnections::new(&EtcdContext::of(call), cluster, Some(through));
        reach.access.identity.clone_from(&self.identity);
        reach.trouble = None;
        reach
    }
}

impl Default for Undeclared {
    fn default() -> Self {
        Self {
            began: Instant::now(),
            hosts: MemberHosts::default(),
            guarded: tokio::sync::Mutex::default(),
            empty: Mutex::default(),
            has_warned: AtomicBool::new(false),
            searches: AtomicUsize::new(0),
        }
    }
}

impl Undeclared {
    /// Whether a host may still turn out to have a member.
    pub(crate) fn is_searching(&self) -> bool {
        self.searches.load(Ordering::Relaxed) > 0
    }

    /// The cluster whose member this task would stop, with what the task does to that member. The data directories that
    /// it deletes are added to `deleted`, also those of members that are stopped.
    pub(crate) async fn find(
        &self,
        call: &EtcdCall<'_>,
        host: &str,
        detected: &[DetectedAction],
        deleted: &mut Vec<String>,
    ) -> Option<(Cluster, FoundMember, Vec<DetectedAction>)> {
        // `raw` is also for devices on which no helper can run.
        let has_helper = call.module != "raw" || call.run.pool.running(host).is_some();
        let concerns = |action: &&DetectedAction| {
            may_stop_etcd(action) && (has_helper || action.subject != Subject::Host)
        };
        let is_guess = detected.iter().filter(concerns).all(is_about_any_path);
        if !detected.iter().any(|action| concerns(&action))
            || is_guess && (!has_helper || self.empty().contains(host))
        {
            return None;
        }

        let _search = Counted::begin(&self.searches);
        let wanted = match detected.iter().any(last_copy::is_deletion) {
            _ if is_guess => Wanted::Visible,
            true => Wanted::All,
            false => Wanted::Running,
        };
        let mut members = match undeclared::members(call, host, wanted).await {
            Ok(members) => members,
            Err(_) if is_guess => Vec::new(),
            Err(why) => {
                self.warn(call, host, &why);
                return None;
            }
        };
        if is_guess && members.is_empty() {
            self.empty().insert(host.to_owned());
        } else {
            self.empty().remove(host);
        }
        for found in &members {
            deleted.extend(last_copy::deleted_directories(
                &detected_on(call, found),
                found.setup.data().as_slice(),
            ));
        }
        members.retain(|it| it.setup.pid().is_some());

        // `etcd` matches any member, so the member with that very name comes before `etcd-events`.
        members.sort_by_key(|it| it.setup.launcher.name.len());
        let (mut found, detected, kind) = members.into_iter().find_map(|found| effects(call, found))?;

        // A process without data, such as one that is still starting, has no vote.
        let name = undeclared::cluster_name(&found.setup)?;
        if kind == DetectedEffect::Restart
            && self.is_being_created(&found)
            && !self.guarded.lock().await.contains(&name)
        {
            return None;
        }

        let mut cluster = self.hosts.cluster(call, &mut found, name).await;
        let member = FoundMember { runtime: found.setup.runtime(), identity: found.identity.clone() };

        // No order of restarts keeps the quorum of one or two voters, and their inventory cannot know of `etcd_allow_outage`.
        let voters = found.listed.iter().filter(|it| !it.learner).count();
        if voters == 1 {
            return None;
        }
        cluster.policy.allow_outage |= voters == 2 && kind == DetectedEffect::Restart;

        let mut guarded = self.guarded.lock().await;
        if !guarded.contains(cluster.name()) {
            observe(call, &cluster, &member).await.inspect_err(|why| self.warn(call, host, why)).ok()?;
            guarded.insert(cluster.name().to_owned());
        }
        Some((cluster, member, detected))
    }

    fn empty(&self) -> MutexGuard<'_, HashSet<String>> {
        self.empty.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether this run has started the member, and its cluster has hardly stored anything. Roles restart such members together.
    fn is_being_created(&self, found: &Found) -> bool {
        let Some(running) = &found.setup.launcher.running else { return false };
        running.age.is_some_and(|age| age < self.began.elapsed().as_secs_f64())
            && running.data.as_ref().is_some_and(|data| !Creation::is_over_at(data.index))
    }

    fn warn(&self, call: &EtcdCall<'_>, host: &str, why: &str) {
        if !self.has_warned.swap(true, Ordering::Relaxed) {
            call.run.emit(Event::Warning(format!(
                "{} may stop etcd on {host}, and is not guarded, since its cluster cannot be observed: {why}. To find the \
                 cause, run quorate doctor {host}",
                call.title()
            )));
        }
    }
}

/// Whether an action could stop an etcd on some host.
pub(crate) fn may_stop_etcd(action: &DetectedAction) -> bool {
    let units = ["docker".to_owned(), "containerd".to_owned()];
    action.kind != DetectedEffect::Start
        && match &action.subject {
            Subject::Unit(name) | Subject::Container(name) => {
                name.contains("etcd") || recognise::is_about(action, &units, &[])
            }
            Subject::Host | Subject::Path(_) | Subject::Packages(_) => true,
            Subject::Pods(_) => false,
        }
}

/// Whether nothing but a path that does not name etcd speaks for a member. Most such tasks are on hosts without one.
pub(crate) fn is_about_any_path(action: &DetectedAction) -> bool {
    matches!(&action.subject, Subject::Path(path) if !path.contains("etcd"))
}

fn detected_on(call: &EtcdCall<'_>, Found { setup, .. }: &Found) -> Vec<DetectedAction> {
    let data = setup.data();
    let member =
        Member::found(setup.runtime(), &setup.launcher.name, data.as_slice(), undeclared::manifest(setup));
    recognise::detected_for(call, |_| Some(member))
}

/// What the task does to this member; `None` unless it stops it.
fn effects(call: &EtcdCall<'_>, found: Found) -> Option<(Found, Vec<DetectedAction>, DetectedEffect)> {
    let setup = &found.setup;
    let detected = detected_on(call, &found);
    let action = recognise::combined_action(&detected, &undeclared::units(setup), &undeclared::paths(setup))?;
    (action.kind != DetectedEffect::Start).then_some((found, detected, action.kind))
}

/// Fails unless a quorum is seen. Otherwise the guard could not tell a member that is down from one that it cannot reach.
async fn observe(call: &EtcdCall<'_>, cluster: &Cluster, member: &FoundMember) -> Result<(), String> {
    let mut reach = member.reach(call, cluster);
    let (began, patience) = (Instant::now(), cluster.election_timeout(crate::RESTART_TIMEOUT));
    loop {
        let seen = reach.observe().await;
        let count = seen.count_voters(cluster.policy.max_lag);
        if seen.commits() && count.healthy >= quorate_cluster::quorum(count.voters) {
            return Ok(());
        }
        if !cluster.may_be_electing(&seen) || began.elapsed() >= patience {
            return Err(reach.trouble.unwrap_or_else(|| seen.members_line(Instant::now())));
        }
        tokio::time::sleep(crate::POLL_INTERVAL).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_value::dict;

    #[test]
    fn only_tasks_that_may_stop_an_etcd_lead_to_a_question() {
        let asks = |module, args| recognise::of_module(module, &args).iter().any(may_stop_etcd);
        let unit = |name: &str, state: &str| asks("systemd", dict! {"name" => name, "state" => state});

        for name in ["etcd", "etcd.service", "etcd-events", "snap.etcd.etcd", "docker", "et*"] {
            assert!(unit(name, "stopped") && unit(name, "restarted"), "{name}");
        }
        assert!(asks("reboot", dict! {}) && asks("shell", dict! {"cmd" => "docker stop etcd1"}));

        assert!(!unit("etcd", "started") && !unit("nginx", "restarted"));
        assert!(!asks("apt", dict! {"name" => "etcd-server", "state" => "present"}));
        assert!(!asks("shell", dict! {"cmd" => "etcdctl member list; docker stop web"}));
    }
}
