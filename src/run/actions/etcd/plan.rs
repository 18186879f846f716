//! `etcd_plan`: compares the inventory with the cluster.

use super::session::EtcdSession;
use crate::run::actions::ActionCall;
use crate::run::guard::cluster::{GuardContext, flag};
use crate::run::task::TaskFailure;
use quorate_etcd::decision::{HostFacts, LogEnd, OperationStep, Situation, WantedOperation};
use quorate_etcd::live::Liveness;
use quorate_etcd::observe::ClusterSpec;
use quorate_etcd::sync::{DesiredState, SyncChange, SyncStep};
use quorate_etcd::{MemberCondition, Observation};
use quorate_value::{Dict, Value, dict, str_of};
use std::path::Path;
use std::time::Duration;

/// Maximum time to wait for an election, or for a member that systemd restarts.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) async fn plan(call: &ActionCall<'_>) -> Result<Dict, TaskFailure> {
    let mut session = EtcdSession::open(call).await?;
    if session.args.nonempty("operation").is_some() {
        return remaining_steps(&mut session).await;
    }
    let mut desired = DesiredState {
        allow_destroy: session.args.int("allow_destroy").unwrap_or(1).max(0) as usize,
        snapshot: session
            .args
            .nonempty("snapshots")
            .and_then(|dir| super::snapshot::newest_unless_purged(Path::new(dir), session.cluster.name())),
        ..DesiredState::default()
    };
    for (host, verdict) in session.args.dict("hosts").into_iter().flat_map(Dict::iter) {
        desired.verdicts.insert(host.json_text().into_owned(), verdict_of(&str_of(verdict)));
    }
    for (host, id) in session.args.dict("data_of").into_iter().flat_map(Dict::iter) {
        if let Ok(id) = str_of(id).parse() {
            desired.data_of.insert(host.json_text().into_owned(), id);
        }
    }
    let context: GuardContext = super::context(call);
    for member in &session.cluster.spec.members {
        if flag(&context.scope(&member.host), "etcd_learner") {
            desired.learners.push(member.host.clone());
        }
    }
    let mut seen = session.look().await;
    if temporary_problem(&session.cluster.spec, &desired, &seen).is_some() {
        let spec = session.cluster.spec.clone();
        let settled =
            session.wait_until(SETTLE_TIMEOUT, |seen| temporary_problem(&spec, &desired, seen)).await;
        seen = match settled {
            Ok(better) => better,
            Err(_) => session.look().await,
        };
    }
    let plan = quorate_etcd::sync::plan(&session.cluster.spec, &seen, &desired);
    let steps: Value = plan.todo.iter().map(|todo| Value::from(step(todo))).collect();
    let lines: Value = plan.todo.iter().map(|todo| Value::from(line(todo))).collect();
    Ok(dict! {
        "changed" => false, "steps" => steps, "lines" => lines,
        "problem" => plan.problem.unwrap_or_default(),
        "notes" => plan.notes.iter().map(Value::from).collect::<Value>(),
        "exists" => seen.commits(), "members" => super::member::list(&seen),
        "seen" => seen.members_line(std::time::Instant::now()),
    })
}

fn verdict_of(word: &str) -> Liveness {
    match word {
        "live" => Liveness::Live,
        "dormant" => Liveness::Dormant,
        "remnant" => Liveness::Remnant,
        "absent" => Liveness::Absent,
        _ => Liveness::Unknown,
    }
}

/// `operation`: returns the remaining steps, or the reason why there are none, with advice.
async fn remaining_steps(session: &mut EtcdSession<'_>) -> Result<Dict, TaskFailure> {
    let context: GuardContext = super::context(session.call);
    let spec = session.cluster.spec.clone();
    let learners: Vec<String> = spec
        .members
        .iter()
        .filter(|member| flag(&context.scope(&member.host), "etcd_learner"))
        .map(|member| member.host.clone())
        .collect();
    let given = session.args.dict("hosts").into_iter().flat_map(Dict::iter);
    let hosts = given.map(|(host, facts)| (host.json_text().into_owned(), facts_of(facts))).collect();
    let mut on = session.args.strings("on");
    if on.is_empty() {
        on = spec.members.iter().map(|member| member.host.clone()).collect();
    }
    let request = match session.args.text("operation") {
        "create" => {
            let ids = session.args.strings("replaces");
            WantedOperation::Create { replaces: ids.iter().filter_map(|id| id.parse().ok()).collect() }
        }
        "bring_up" => WantedOperation::BringUp { hosts: on },
        "replace" => match on.as_slice() {
            [host] => WantedOperation::Replace { host: host.clone() },
            _ => return Err(TaskFailure::action("on: `replace` needs exactly one host")),
        },
        "remove" => WantedOperation::Remove { hosts: on },
        "restart" => WantedOperation::Restart { hosts: on, outage: session.cluster.policy.allow_outage },
        "purge" => WantedOperation::Purge { hosts: on },
        _ => WantedOperation::Recover {
            fenced: session.args.strings("fenced"),
            survivor: session.args.nonempty("survivor").map(str::to_owned),
        },
    };
    let seen = session.look().await;
    let situation = Situation { spec: &spec, learners: &learners, seen: &seen, hosts: &hosts };
    let (steps, problem, advice) = match situation.decide(&request) {
        Ok(steps) => (steps, String::new(), Vec::new()),
        Err(denial) => {
            (Vec::new(), denial.why.to_string(), denial.advice.iter().map(ToString::to_string).collect())
        }
    };
    Ok(dict! {
        "changed" => false, "steps" => steps.iter().map(|step| Value::from(step_result(step))).collect::<Value>(),
        "problem" => problem, "advice" => advice.iter().map(Value::from).collect::<Value>(),
        "exists" => seen.commits(), "seen" => seen.members_line(std::time::Instant::now()),
    })
}

/// Reads the facts about a host: the result of `etcd_live`, with additions by the playbook.
fn facts_of(given: &Value) -> HostFacts {
    let part = |name: &str| given.get(name).filter(|value| !value.is_null());
    let flag = |name: &str| part(name).and_then(Value::to_bool_loose).unwrap_or(false);
    let log = part("log").and_then(|log| {
        let number = |name: &str| log.get(name).and_then(Value::as_int).map(|it| it.max(0) as u64);
        Some(LogEnd {
            member: str_of(log.get("member")?).parse().ok()?,
            cluster: str_of(log.get("cluster")?).parse().ok()?,
            term: number("term")?,
            index: number("index")?,
            commit: number("commit")?,
        })
    });
    HostFacts {
        verdict: part("verdict").map_or(Liveness::Unknown, |word| verdict_of(&str_of(word))),
        log,
        copy: flag("copy"),
        ended: flag("ended"),
        obstacle: part("obstacle").map(str_of).filter(|why| !why.is_empty()),
        stale: flag("stale"),
        joined: part("joined").and_then(|id| str_of(id).parse().ok()),
    }
}

/// A step in results: `do`, and its hosts or the ID of its member.
fn step_result(step: &OperationStep) -> Dict {
    let (verb, hosts) = match step {
        OperationStep::Found(hosts) => ("found", hosts.clone()),
        OperationStep::RemoveMember(id) => {
            return dict! {"do" => "remove_member", "hosts" => Value::list([]), "id" => id.to_string()};
        }
        OperationStep::Start(host) => ("start", vec![host.clone()]),
        OperationStep::AddLearner(host) => ("add_learner", vec![host.clone()]),
        OperationStep::Join(host) => ("join", vec![host.clone()]),
        OperationStep::Promote(host) => ("promote", vec![host.clone()]),
        OperationStep::Stop(host) => ("stop", vec![host.clone()]),
        OperationStep::MoveAside(host) => ("move_aside", vec![host.clone()]),
        OperationStep::Restart(host) => ("restart", vec![host.clone()]),
        OperationStep::ForceNew(host) => ("force_new", vec![host.clone()]),
    };
    dict! {"do" => verb, "hosts" => hosts.iter().map(Value::from).collect::<Value>(), "id" => ""}
}

/// A problem that may end by itself. Steps that are planned because of it would be useless or refused.
fn temporary_problem(spec: &ClusterSpec, desired: &DesiredState, seen: &Observation) -> Option<String> {
    let verdict = |host: &str| desired.verdicts.get(host).copied().unwrap_or(Liveness::Unknown);
    if !seen.commits() {
        // members that are stopped do not take part in an election
        let running =
            spec.members.iter().filter(|m| matches!(verdict(&m.host), Liveness::Live | Liveness::Unknown));
        let elects = running.count() >= quorate_etcd::quorum(spec.members.len());
        return (elects && seen.anyone_answers()).then(|| "no quorum".to_owned());
    }
    let unhealthy = seen.members.iter().find(|member| {
        let runs = member.host.as_ref().is_some_and(|host| verdict(host) == Liveness::Live);
        runs && matches!(
            member.condition,
            MemberCondition::Down | MemberCondition::Silent | MemberCondition::NotServing(_)
        )
    })?;
    Some(format!("{} is running, but not healthy: {}", unhealthy.label(), unhealthy.condition))
}

fn word(change: SyncChange) -> &'static str {
    match change {
        SyncChange::Create => "create",
        SyncChange::Start => "start",
        SyncChange::RemoveDead | SyncChange::Remove => "remove",
        SyncChange::Replace => "replace",
        SyncChange::Add => "add",
    }
}

fn step(todo: &SyncStep) -> Dict {
    let id = todo.id.map(|id| id.to_string()).unwrap_or_default();
    let address = todo.peer.parse::<quorate_etcd::Endpoint>().map(|url| url.address().host.clone());
    dict! {
        "do" => word(todo.change), "host" => &todo.host, "id" => id, "name" => &todo.name,
        "dead" => todo.change == SyncChange::RemoveDead, "peer" => &todo.peer,
        "address" => address.unwrap_or_default(), "why" => &todo.why,
    }
}

fn line(todo: &SyncStep) -> String {
    format!("{:8} {}: {}", word(todo.change), todo.name, todo.why)
}
