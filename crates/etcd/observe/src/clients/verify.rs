//! The requests `verify` and `ready`: check that the clients work, at the end of an operation or after a reboot.
//!
//! A key alone proves nothing, since it stays until its lease expires. So each Patroni has to be seen to renew it.

use super::{Inspected, inspect, postgres_hosts, script, wanted};
use crate::advice;
use crate::context::cluster::{EtcdContext, flag, inventories};
use crate::session::{EtcdSession, PAUSE};
use quorate_cluster::{MemberRole, Observation};
use quorate_planner::clients::endpoints::pair;
use quorate_planner::clients::kubernetes::ApiState;
use quorate_planner::clients::progress::{Progress, Verdict};
use quorate_planner::clients::{
    Api, Clients, ClusterKeys, Fault, Patroni, Severity, WantedClients, faults, operations,
};
use quorate_planner::command::{REFRESH, STATUS};
use quorate_planner::{Advice, Cure};
use quorate_run::FailureCause;
use quorate_run::task::TaskFailure;
use quorate_value::quote::shell;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::{Duration, Instant};

/// The fields of both requests.
#[derive(Default)]
#[expect(clippy::struct_excessive_bools, reason = "each is a field of a request")]
pub(super) struct Check {
    pub(super) hosts: Vec<String>,
    pub(super) alone: bool,
    pub(super) is_reboot: bool,
    pub(super) applied: bool,
    pub(super) by_hand: bool,
    pub(super) required: bool,
    /// Seconds to wait for a client, in addition to twice Patroni's `loop_wait`.
    pub(super) timeout: u64,
}

/// Returns the lines for the summary, or fails with what is wrong and the next command.
pub(super) async fn verify(session: &mut EtcdSession<'_>, check: &Check) -> Result<Vec<String>, TaskFailure> {
    let context = EtcdContext::of(session.call);
    let mut found = Vec::new();
    let (mut report, mut copy) = (Vec::new(), None);
    let mut inspected = Inspected::default();
    if !session.call.check {
        inspected = inspect(&context, session.cluster.name(), &check.hosts, script::TIMEOUT).await;
    }
    let is_awaited = check.is_reboot && !session.call.check && !check.hosts.is_empty();
    if is_awaited
        || !inspected.instances.is_empty()
        || !inspected.unknown.is_empty()
        || !inspected.api_servers.is_empty()
    {
        let clients;
        (clients, found) = settle(session, &context, &mut inspected, check).await;
        if context.run.is_interrupted() {
            return Err(TaskFailure::action(format!(
                "interrupted before the clients were checked; `{STATUS}` shows them"
            )));
        }
        copy = found.iter().find_map(|fault| new_copy(&context, &clients, fault));
        let noted = faults(&clients, &WantedClients::default()).into_iter().filter(|it| {
            matches!(
                it,
                Fault::Unread(_)
                    | Fault::Silent(_)
                    | Fault::NotUnderstood { .. }
                    | Fault::PausedWithoutPrimary(_)
                    | Fault::LockedOut { .. }
                    | Fault::Certificate { .. }
            )
        });
        report.extend(noted.map(|fault| format!("WARNING: {fault}")));
        report.extend(api_servers(&clients).filter(|_| found.is_empty()));
        report.extend(
            clients.clusters().iter().filter(|_| found.is_empty()).filter_map(|it| state(&clients, it)),
        );
        if check.by_hand {
            let seen = session.recent_look().await;
            // A member that joins comes first. The line about its promotion names the refresh, too.
            if !awaits_promotion(&EtcdContext::of(session.call), &seen) {
                report.extend(refresh_to_come(&clients, &seen));
            }
        }
    }
    let mut tolerated = if check.required { Vec::new() } else { std::mem::take(&mut found) };
    if check.applied && !session.call.check {
        let seen = session.recent_look().await;
        let clients =
            inspected.complete(&context, &session.cluster, &session.reach, &seen, script::TIMEOUT).await;
        for fault in faults(&clients, &wanted(&context, &session.cluster)) {
            match fault.severity() {
                Severity::Unapplied => found.push(fault),
                Severity::Omitted if fault.cure().is_some() => tolerated.push(fault),
                _ if fault.awaits_pgsql() => tolerated.push(fault),
                _ => {}
            }
        }
    }
    if check.applied && session.call.check {
        let lines = Box::pin(left_to_pgsql(session, &context)).await;
        context.memory.unapplied.lock().await.extend(lines.iter().cloned());
        report.extend(lines);
    }
    for (fault, next) in
        tolerated.iter().zip(advice::for_faults(&context, &session.cluster, &tolerated).await)
    {
        let label = if fault.severity() == Severity::Omitted || fault.awaits_pgsql() {
            "not applied"
        } else {
            "WARNING"
        };
        report.push(format!("{label}: {fault}{next}"));
    }
    if found.is_empty() {
        return Ok(report);
    }
    let reasons: Vec<String> = found.iter().map(ToString::to_string).collect();
    let next =
        advice::for_faults(&context, &session.cluster, &found).await.into_iter().find(|it| !it.is_empty());
    let text = format!(
        "cluster {} is healthy, but {}{}",
        session.cluster.name(),
        reasons.join("; "),
        next.or(copy).unwrap_or_default()
    );
    Err(TaskFailure::action(text).because(FailureCause::NotWorking))
}

/// The advice for a replica that may have been away for longer than its primary keeps WAL.
fn new_copy(context: &EtcdContext, clients: &Clients, fault: &Fault) -> Option<String> {
    let is_behind = |it: &&Patroni| fault.is_about(it) && !it.primary && !clients.streams(it);
    let replica =
        clients.patronis.iter().find(is_behind).filter(|_| matches!(fault, Fault::Postgres { .. }))?;
    Some(format!(
        ". If it says that a WAL segment has already been removed, copy the primary's data again: quorate patronictl{} reinit {} {} \
         --force --wait",
        inventories(context),
        shell(replica.scope()),
        shell(&replica.name)
    ))
}

/// For a plan: the lines about what the inventory changes in the databases, which the run would leave as it is.
async fn left_to_pgsql(session: &mut EtcdSession<'_>, context: &EtcdContext) -> Vec<String> {
    if postgres_hosts(context, session.cluster.name()).is_empty() {
        return Vec::new();
    }
    let inspected = inspect(context, session.cluster.name(), &[], script::TIMEOUT).await;
    let seen = session.recent_look().await;
    let mut clients = inspected.with_keys(&session.reach, &seen).await;
    inspected.add_edits(context, &mut clients);

    let mut left = faults(&clients, &wanted(context, &session.cluster));
    left.retain(Fault::awaits_pgsql);
    let next = Advice::new(None, Cure::SetUpPostgres).sentence(&inventories(context));
    left.iter().map(|fault| format!("not applied: {fault}{next}")).collect()
}

/// Waits until the clients work, until waiting does not help, or until the deadline. Returns what is still wrong.
async fn settle(
    session: &mut EtcdSession<'_>,
    context: &EtcdContext,
    inspected: &mut Inspected,
    check: &Check,
) -> (Clients, Vec<Fault>) {
    let began = Instant::now();
    let (is_reboot, timeout) = (check.is_reboot, Duration::from_secs(check.timeout.clamp(1, 86_400)));
    let mut progress = HashMap::new();
    loop {
        let seen = session.look().await;
        let clients = inspected.with_keys(&session.reach, &seen).await;
        let mut found = if is_reboot {
            operations::unready(&clients)
        } else {
            faults(&clients, &WantedClients::default())
        };
        found.retain(|it| is_reboot || it.severity() == Severity::Broken);
        let counts = |fault: &Fault| {
            let mut own = clients.patronis.iter().filter(|it| check.hosts.contains(&it.host));
            !check.alone || own.any(|it| fault.is_about(it) || fault.is_about_vip_of(it))
        };
        found.retain(counts);
        // an imported Patroni may be found only by its process
        let is_missing = |host: &&String| {
            is_reboot
                && !inspected.drained.contains_key(*host)
                && inspected.instances.iter().all(|it| it.host != **host)
        };
        let why = "it does not run, or the host does not answer: start it";
        found.extend(
            check
                .hosts
                .iter()
                .filter(is_missing)
                .map(|host| Fault::Uninspected { host: host.clone(), why: why.into() }),
        );
        for patronis in clients.clusters() {
            if context.memory.expects_writes(session.cluster.name(), &patronis[0].prefix)
                && !patronis.iter().any(|patroni| patroni.may_take_writes())
            {
                found.push(Fault::ReadOnly(patronis[0].scope().to_owned()));
            }
        }
        let mut silent = not_seen_renewing(&clients, &mut progress);
        silent.retain(counts);
        let loop_wait = clients.keys.values().map(ClusterKeys::loop_wait).max().unwrap_or_default();
        let delay = found.iter().map(Fault::delay).fold(2 * loop_wait, Duration::max);
        let is_over = began.elapsed() >= timeout + delay || context.run.is_interrupted();
        let is_lasting = !is_reboot && found.iter().any(|it| !it.may_pass());
        // without an answer of etcd, there are no keys to find fault with
        let is_done = found.is_empty() && silent.is_empty() && clients.auth.is_some();
        if is_over || is_lasting || is_done || !check.required {
            let found = if is_over && found.is_empty() { silent } else { found };
            return (clients, found);
        }
        tokio::time::sleep(PAUSE * 3).await;
        if !found.is_empty() {
            *inspected = inspect(context, session.cluster.name(), &check.hosts, script::TIMEOUT).await;
        }
    }
}

/// The running Patronis that have not renewed their keys since they were first seen. The leader counts even if its host
/// does not answer: it may have just died.
fn not_seen_renewing(clients: &Clients, progress: &mut HashMap<(String, String), Progress>) -> Vec<Fault> {
    let mut silent = Vec::new();
    for patronis in clients.clusters() {
        let prefix = &patronis[0].prefix;
        let Some(keys) = clients.keys.get(prefix) else { continue };
        let running =
            patronis.iter().filter(|it| it.runs() && it.api == Api::V3).map(|it| (&it.name, &it.host));
        let hosts: BTreeMap<&String, &String> =
            keys.leader.iter().map(|it| (&it.name, &it.name)).chain(running).collect();
        for (name, host) in hosts {
            let own = progress.entry((prefix.clone(), name.clone()));
            let own = own.or_insert_with(|| Progress::new(name, false, false, None));
            own.observe(keys);
            if let Verdict::Undecided(why) | Verdict::Broken(why) = own.verdict {
                silent.push(Fault::LostEtcd { host: host.clone(), why: why.to_owned() });
            }
        }
    }
    silent
}

fn awaits_promotion(context: &EtcdContext, seen: &Observation) -> bool {
    let learners = seen.members.iter().filter(|member| member.role == MemberRole::Learner);
    learners.filter_map(|member| member.host.as_ref()).any(|host| !flag(&context.scope(host), "etcd_learner"))
}

/// A line about the clients of `pgsql.yml` that run with other endpoints than those of the voters.
fn refresh_to_come(clients: &Clients, seen: &Observation) -> Option<String> {
    let voters: BTreeSet<String> =
        seen.voters().flat_map(|voter| &voter.client_urls).map(|url| pair(url)).collect();
    let differs =
        |endpoints: &[String]| endpoints.iter().map(|url| pair(url)).collect::<BTreeSet<_>>() != voters;
    let is_behind = |patroni: &&Patroni| {
        let vip_is_behind = patroni.vip.as_ref().is_some_and(|vip| vip.managed && differs(&vip.endpoints));
        patroni.managed
            && patroni.runs()
            && (!patroni.knows_config || differs(&patroni.endpoints) || vip_is_behind)
    };

    let hosts: Vec<&str> =
        clients.patronis.iter().filter(is_behind).map(|patroni| patroni.host.as_str()).collect();
    if hosts.is_empty() {
        return None;
    }
    Some(format!(
        "next: the clients on {} have an earlier list of members. Refresh them: {REFRESH}",
        hosts.join(", ")
    ))
}

/// A line about the API servers that are ready.
fn api_servers(clients: &Clients) -> Option<String> {
    let ready = clients.api_servers.iter().filter(|it| it.state == ApiState::Ready);
    let hosts: Vec<&str> = ready.map(|it| it.host.as_str()).collect();
    (!hosts.is_empty()).then(|| format!("the API server of Kubernetes is ready on {}", hosts.join(", ")))
}

/// A line about a PostgreSQL cluster that works.
fn state(clients: &Clients, patronis: &[&Patroni]) -> Option<String> {
    let primary = patronis.iter().find(|it| clients.leads(it))?;
    let address =
        if primary.vip.as_ref().is_some_and(|vip| vip.has_address) { " with the virtual IP" } else { "" };
    let paused =
        if clients.settings(primary).is_some_and(|it| it.pause.is_some()) { ", and is paused" } else { "" };
    let role = if clients.leads_standby(primary) {
        "is a standby cluster, and has its leader"
    } else {
        "has its primary"
    };
    Some(format!("PostgreSQL cluster {} {role} on {}{address}{paused}", primary.scope(), primary.host))
}
