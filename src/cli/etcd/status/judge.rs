//! Determines the state of a cluster from the answers of members and hosts, with its problems and what fixes them.
//!
//! In: [`ClusterFacts`]. Out: [`ClusterStatus`], with the fields of `quorate status --json` (see `docs/how-to/monitor.md`).

use super::clients::ClientsStatus;
use crate::cli::check::count;
use crate::cli::etcd::client_files::{HostAnswers, client_urls};
use quorate_cluster::{MemberCondition, MemberRole, Observation, SeenMember};
use quorate_observe::context::cluster::Cluster;
use quorate_planner::clients::endpoints::{ClientEndpoint, Stale};
use quorate_planner::clients::service::Service;
use quorate_planner::clients::{Adviser, Clients, Fault, WantedClients, faults};
use quorate_planner::endpoint::same_place;
use quorate_planner::facts::{MemberReport, Process};
use quorate_planner::{Cure, Due, Finding, Kind, Reason};
use serde::Serialize;
use std::collections::BTreeMap;

/// Seconds after which the newest backup is reported as old.
const OLD_BACKUP: u64 = 7 * 86400;
const DAY: i64 = 86400;
/// A member is slow if it answers later than the fastest one by more than the election timeout divided by this number.
const SLOW_DIVISOR: u128 = 10;

/// The state of a cluster. The states are in order, from best to worst: the worst one determines the exit status.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum ClusterState {
    /// Nothing is wrong.
    Ok,
    /// Clients can write, but something has to be done.
    Attention,
    /// No member could be queried, so the state is unknown.
    Unknown,
    /// No member completes a linearizable read: clients cannot write.
    NoQuorum,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(super) struct ClusterStatus {
    pub(super) cluster: String,
    pub(super) state: ClusterState,
    #[serde(flatten)]
    pub(super) service: Service,
    pub(super) quorum: bool,
    pub(super) voters: usize,
    pub(super) healthy: usize,
    /// How many more voters may fail before the quorum is lost.
    pub(super) may_fail: usize,
    pub(super) leader: Option<String>,
    pub(super) members: Vec<MemberStatus>,
    pub(super) alarms: Vec<String>,
    pub(super) backup: Option<Backup>,
    #[serde(flatten)]
    pub(super) clients: ClientsStatus,
    pub(super) wrong_endpoints: Vec<ClientEndpoint>,
    /// Hosts that did not answer over ssh.
    pub(super) not_checked: Vec<NotChecked>,
    pub(super) set_aside: Vec<SetAside>,
    pub(super) next: Vec<NextStep>,
    /// None of its hosts has ever had a member.
    #[serde(skip)]
    pub(super) absent: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(super) struct MemberStatus {
    pub(super) host: Option<String>,
    pub(super) name: String,
    /// `leader`, `voter`, `learner`, or `none` for a host that is not a member.
    pub(super) role: &'static str,
    pub(super) healthy: bool,
    pub(super) condition: String,
    pub(super) version: Option<String>,
    /// The number of log entries that it has yet to apply.
    pub(super) lag: Option<u64>,
    pub(super) db_size: Option<u64>,
    /// Milliseconds until it answered.
    pub(super) answer_ms: Option<u64>,
    /// It answers noticeably later than the fastest member.
    #[serde(skip)]
    pub(super) slow: bool,
    /// Its disk is full.
    #[serde(skip)]
    pub(super) full: bool,
    /// When its certificate expires, in seconds since 1970.
    pub(super) certificate_ends: Option<i64>,
    /// It runs with an older configuration than the one on its host.
    pub(super) outdated: bool,
    /// Its host is taken out of service.
    pub(super) drained: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(super) struct Backup {
    pub(super) file: String,
    /// Age in seconds.
    pub(super) age: u64,
    /// The container that it is from, if that is not the member's.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) other_container: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(super) struct NotChecked {
    pub(super) host: String,
    pub(super) why: String,
}

/// Former data that operations have left on a host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(super) struct SetAside {
    pub(super) host: String,
    pub(super) bytes: u64,
    pub(super) paths: Vec<String>,
}

impl SetAside {
    fn of((host, report): (&String, &MemberReport)) -> Option<Self> {
        let (paths, sizes): (Vec<String>, Vec<u64>) = report.set_aside.iter().cloned().unzip();
        (!paths.is_empty()).then(|| Self { host: host.clone(), bytes: sizes.iter().sum(), paths })
    }
}

/// A next step for the user.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(super) struct NextStep {
    /// The problem, or a possible improvement.
    pub(super) why: String,
    /// A command that fixes it.
    pub(super) run: Option<String>,
    /// Only advice: it does not count for the exit status.
    pub(super) advice: bool,
}

/// What is known about a cluster.
pub(super) struct ClusterFacts<'a> {
    pub(super) cluster: &'a Cluster,
    pub(super) seen: &'a Observation,
    /// The observations of all clusters of the inventory, because an endpoint of another cluster is not wrong.
    pub(super) all_clusters: &'a [&'a Observation],
    pub(super) answers: &'a HostAnswers,
    /// The planner's findings.
    pub(super) problems: &'a [Finding],
    /// The command for a cure, if the planner accepts it.
    pub(super) advise: Adviser<'a>,
    /// The hosts were asked, and not only the members.
    pub(super) knows_hosts: bool,
    /// The clients, and what the inventory says about them; `None` if the hosts were not asked.
    pub(super) clients: Option<&'a (Clients, WantedClients)>,
    /// Why healthy members may not answer, such as a missing client certificate.
    pub(super) access_problem: Option<&'a str>,
    /// A certificate from a host was needed, although operations need the project's keys.
    pub(super) lacks_keys: Option<&'a Fault>,
    /// The facts of the hosts that have answered.
    pub(super) hosts: &'a BTreeMap<String, MemberReport>,
    /// The project has a vault with keys.
    pub(super) has_vault: bool,
    pub(super) backup: Option<Backup>,
    /// There are backups of an earlier cluster of this name.
    pub(super) older_backup: bool,
    pub(super) backup_trouble: Option<quorate_observe::backups::Report>,
    /// ` -i FILE`, if it was given.
    pub(super) inventory: &'a str,
}

pub(super) fn judge(facts: &ClusterFacts<'_>) -> ClusterStatus {
    let ClusterFacts { cluster, seen, answers, .. } = facts;
    let tally = seen.count_voters(cluster.policy.max_lag);
    let mut members: Vec<MemberStatus> = seen.members.iter().map(|member| status(facts, member)).collect();
    let fastest = members.iter().filter_map(|member| member.answer_ms).min().unwrap_or_default();
    let max_delay = u64::try_from(cluster.election.as_millis() / SLOW_DIVISOR).unwrap_or(u64::MAX);
    for member in &mut members {
        member.slow = member.answer_ms.is_some_and(|ms| ms > fastest + max_delay);
    }
    let quorate_cluster::VoterCount { voters, healthy, need } = tally;
    let others: Vec<String> = facts.all_clusters.iter().flat_map(|seen| client_urls(seen)).collect();
    let wrong_endpoints = answers.stale(&cluster.spec, seen, &others);
    let belongs = |host: &String| {
        cluster.spec.members.iter().any(|member| member.host == *host)
            || !facts
                .all_clusters
                .iter()
                .any(|other| other.members.iter().any(|m| m.host.as_ref() == Some(host)))
    };
    let not_checked: Vec<NotChecked> = answers
        .0
        .iter()
        .filter(|(host, _)| belongs(host))
        .filter_map(|(host, answer)| {
            let why = quorate_observe::discovery::host::cause(answer.as_ref().err()?);
            Some(NotChecked { host: host.clone(), why })
        })
        .collect();
    let of_clients = facts.clients.iter().flat_map(|(clients, wanted)| faults(clients, wanted));
    let (urgent, of_clients): (Vec<Fault>, Vec<Fault>) = of_clients.partition(Fault::splits_writes);
    let mut next: Vec<NextStep> = urgent.iter().map(|fault| facts.fault(fault)).collect();
    // members that skip writes still answer reads
    let is_lost = |it: &Finding| matches!(*it.reason, Reason::MajorityLost { .. });
    let quorum = seen.commits() && !facts.problems.iter().any(is_lost);
    // a stopped member says nothing about those on hosts that could not be examined
    let is_unexamined = facts.problems.iter().any(|problem| matches!(*problem.reason, Reason::Unexamined(_)));
    let tells =
        |member: &SeenMember| is_known(&member.condition) && (member.status.is_some() || !is_unexamined);
    let known = quorum || seen.members.iter().any(tells);
    let access_problem = facts.access_problem.filter(|_| !known || seen.is_denied);
    next.extend(access_problem.map(|why| facts.problem(why.to_owned(), None)));
    next.extend(facts.lacks_keys.map(|fault| facts.fault(fault)));
    if facts.has_vault && facts.lacks_keys.is_none() && access_problem.is_some() && !known {
        next.push(NextStep {
            why: "the keys of this project are in a vault; to unpack them:".to_owned(),
            run: Some(quorate_planner::clients::secrets::UNPACK.to_owned()),
            advice: false,
        });
    }
    let absent = facts.problems.iter().any(|it| *it.reason == Reason::NotCreated);
    if let Some(backup) = facts.backup.as_ref().filter(|_| absent) {
        let restore = format!("quorate restore {}", quorate_value::quote::shell(&backup.file));
        next.push(facts.problem(
            "to get the data of its last snapshot back, instead of an empty cluster:".to_owned(),
            Some(&restore),
        ));
    }
    next.extend(facts.problems.iter().map(|problem| facts.finding(problem)));
    let is_whole = quorum
        && seen.alarms.is_empty()
        && members.iter().all(|member| member.healthy && member.host.is_some());
    if !facts.knows_hosts && !is_whole {
        next.push(
            facts.problem("the cause is on the hosts; ask them, too:".to_owned(), Some("quorate status")),
        );
    }
    next.extend(Stale::faults(&wrong_endpoints).iter().map(|fault| facts.fault(fault)));
    if quorum {
        next.extend(of_clients.iter().map(|fault| facts.fault(fault)));
        speed_and_backups(facts, &members, &mut next);
    }
    let state = match (quorum, known) {
        (false, true) => ClusterState::NoQuorum,
        (false, false) => ClusterState::Unknown,
        _ if next.iter().any(|next| !next.advice) => ClusterState::Attention,
        _ => ClusterState::Ok,
    };
    ClusterStatus {
        cluster: cluster.name().to_owned(),
        state,
        service: facts.clients.map_or_default(|(clients, wanted)| Service::of(clients, wanted)),
        quorum,
        voters,
        healthy,
        may_fail: healthy.saturating_sub(need),
        leader: seen
            .members
            .iter()
            .find(|member| member.id.is_some() && member.id == seen.leader)
            .map(SeenMember::label),
        members,
        alarms: seen.alarm_lines(),
        backup: facts.backup.clone(),
        clients: facts.clients.map_or_default(|(clients, wanted)| ClientsStatus::of(clients, wanted)),
        wrong_endpoints,
        not_checked,
        set_aside: facts.hosts.iter().filter_map(SetAside::of).collect(),
        next,
        absent,
    }
}

impl ClusterFacts<'_> {
    fn problem(&self, why: String, run: Option<&str>) -> NextStep {
        NextStep { why, run: run.map(|run| format!("{run}{}", self.inventory)), advice: false }
    }

    fn command(&self, cure: Cure) -> Option<String> {
        (self.advise)(cure).ok().map(|advice| advice.line(self.inventory))
    }

    /// A finding about a client.
    fn fault(&self, fault: &Fault) -> NextStep {
        let Finding { kind, advice: next, .. } = fault.finding(self.advise);
        let run = next.advice().map(|advice| advice.line(self.inventory));
        let colon = if run.is_some() { ":" } else { "" };
        let why =
            next.remark().map_or_else(|| fault.to_string(), |remark| format!("{fault}; {remark}{colon}"));
        NextStep { why, run, advice: kind == Kind::Advice }
    }

    /// A finding of the planner.
    fn finding(&self, problem: &Finding) -> NextStep {
        let is_member = |host: &str| {
            self.seen.members.iter().any(|it| it.role != MemberRole::Unlisted && it.label() == host)
        };
        if let Reason::Unreachable(host) = &*problem.reason
            && self.seen.commits()
            && !is_member(host)
        {
            return self.problem(format!("{host} {}", quorate_doctor::LEFT_OUT), None);
        }
        let condition = problem.advice.as_ref().and_then(|advice| advice.condition);
        let why =
            problem.reason.to_string() + &condition.map_or_default(|condition| format!("; {condition}:"));
        let run = problem.advice.as_ref().map(|advice| advice.line(self.inventory));
        NextStep { why, run, advice: problem.kind == Kind::Advice }
    }

    fn advice(&self, why: String, run: &str) -> NextStep {
        NextStep { advice: true, ..self.problem(why, Some(run)) }
    }
}

/// Whether a condition is that of the member, and not only the reason why it could not be queried.
fn is_known(condition: &MemberCondition) -> bool {
    !matches!(
        condition,
        MemberCondition::Unreachable(_) | MemberCondition::Tls(_) | MemberCondition::Denied(_)
    )
}

fn status(facts: &ClusterFacts<'_>, member: &SeenMember) -> MemberStatus {
    let host = member.host.as_ref().and_then(|host| facts.hosts.get(host));
    let is_full = |problem: &Finding| matches!(&*problem.reason, Reason::Due(Due::LittleRoom { host, .. }) if member.host.as_ref() == Some(host));
    // only its name leads from this member to a host, on which no etcd runs
    let is_elsewhere = |wanted: &quorate_cluster::SpecMember| {
        member.host.as_ref() == Some(&wanted.host)
            && !member.peer_urls.iter().any(|url| same_place(url, &wanted.peer.to_string()))
    };
    let is_idle = member.status.is_some() && host.is_some_and(|host| host.process == Process::Stopped);
    MemberStatus {
        host: member
            .host
            .clone()
            .filter(|_| !(is_idle && facts.cluster.spec.members.iter().any(is_elsewhere))),
        name: member.name.clone(),
        role: match member.role {
            MemberRole::Voter if member.id.is_some() && member.id == facts.seen.leader => "leader",
            MemberRole::Voter => "voter",
            MemberRole::Learner => "learner",
            MemberRole::Unlisted => "none",
        },
        healthy: member.role != MemberRole::Unlisted && member.serves(facts.cluster.policy.max_lag),
        condition: member.condition.to_string(),
        version: member.status.as_ref().map(|status| status.version.clone()),
        lag: member.lag,
        db_size: member.status.as_ref().map(|status| status.db_size),
        answer_ms: member.status.as_ref().and_then(|status| u64::try_from(status.took.as_millis()).ok()),
        slow: false,
        full: facts.problems.iter().any(is_full),
        certificate_ends: host.and_then(|host| host.next_start.certificate_ends),
        outdated: host.is_some_and(|host| host.is_outdated),
        drained: facts
            .problems
            .iter()
            .any(|it| matches!(*it.reason, Reason::Drained(..)) && it.concerns(&member.label())),
    }
}

/// Adds what the controller itself has seen: slow answers, and its backups.
fn speed_and_backups(facts: &ClusterFacts<'_>, members: &[MemberStatus], next: &mut Vec<NextStep>) {
    for member in members.iter().filter(|member| member.slow) {
        next.push(facts.advice(
            format!(
                "{} answers after {} ms, slower than the others: check its network and load, and measure them:",
                member.host.as_ref().unwrap_or(&member.name),
                member.answer_ms.unwrap_or_default()
            ),
            "quorate doctor",
        ));
    }
    let unsaved = match &facts.backup {
        None if facts.older_backup => {
            Some("all saved backups are older than the last restore or rebuild of the cluster".to_owned())
        }
        None => Some("there is no saved backup of this cluster".to_owned()),
        Some(backup) => (backup.age > OLD_BACKUP).then(|| {
            format!("the newest backup is {} old", count((backup.age / DAY.unsigned_abs()) as usize, "day"))
        }),
    };
    let unsaved = unsaved.map(|why| (why, false, Some(Cure::Backup)));
    for (why, is_certain, cure) in facts.backup_trouble.clone().into_iter().chain(unsaved) {
        let run = cure.and_then(|cure| facts.command(cure));
        next.push(NextStep { why, run, advice: !is_certain });
    }
}

/// Seconds since 1970.
pub(super) fn now() -> i64 {
    let since = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH);
    since.map_or(0, |since| since.as_secs() as i64)
}
