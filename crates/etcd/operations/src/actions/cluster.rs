//! `etcd_info`, `etcd_health` and `etcd_guard`: query the state of a cluster from the controller, and check that its
//! members may stop.

use quorate_cluster::settle::DEAD_AFTER;
use quorate_cluster::{MemberCondition, MemberRole, Observation, SeenMember, TargetMember};
use quorate_guard::{Guard, Intent};
use quorate_observe::EtcdCall;
use quorate_observe::context::cluster::{Cluster, flag};
use quorate_observe::facts::SHORT_SETTLE;
use quorate_observe::preview::Preview;
use quorate_observe::reach::ClusterConnections;
use quorate_observe::senders::differing_voters;
use quorate_observe::session::EtcdSession;
use quorate_observe::wait::Wait;
use quorate_report::Event;
use quorate_run::FailureCause;
use quorate_run::task::TaskFailure;
use quorate_value::{Dict, Value, dict};
use std::time::{Duration, Instant};

/// Time between two observations.
const PAUSE: Duration = Duration::from_millis(100);

pub(super) async fn info(call: &EtcdCall<'_>) -> Result<Dict, TaskFailure> {
    let mut session = EtcdSession::open(call).await?;
    let mut seen =
        if session.args.bool("recent") { session.recent_look().await } else { session.look().await };
    let asked = Duration::from_secs(session.args.int("timeout").unwrap_or(0).max(0) as u64);
    let patience = if asked.is_zero() { asked } else { session.cluster.election_timeout(asked) };
    let context = super::context(call);
    let preview = Preview::of(&context);
    let (began, patience) =
        preview.map_or((Instant::now(), patience), |it| (it.began(), patience.min(SHORT_SETTLE)));
    while !seen.commits() && began.elapsed() < patience && !call.run.is_interrupted() {
        // only in a real run can an earlier task have started the members that do not answer yet
        if preview.is_some() && !session.cluster.may_be_electing(&seen) {
            break;
        }
        tokio::time::sleep(PAUSE).await;
        preview.inspect(|preview| preview.forget());
        seen = session.look().await;
    }
    if session.args.bool("recent") {
        check_names(&session, &seen)?;
    }
    let mut result = cluster_result(&session.cluster, &seen, session.reach.trouble.as_deref());
    if session.args.bool("compare") {
        let differing = differing_voters(&session.reach, &seen).await.unwrap_or_default();
        let labels = differing.into_iter().filter_map(|id| Some(seen.find(&TargetMember::Id(id))?.label()));
        result.insert("differ", labels.map(Value::from).collect::<Value>());
    }
    Ok(result)
}

/// The role `etcd` asks for the members before it writes their names, which a skipped part of the inventory may change.
fn check_names(session: &EtcdSession<'_>, seen: &Observation) -> Result<(), TaskFailure> {
    let context = super::context(session.call);
    let Some(part) = quorate_observe::inventory::skipped(&context) else { return Ok(()) };
    let is_renamed = |wanted: &&quorate_cluster::SpecMember| {
        let name =
            seen.find(&TargetMember::host(&wanted.host)).map(|it| &it.name).filter(|name| !name.is_empty());
        name.zip(wanted.name.as_ref()).is_some_and(|(name, wanted)| name != wanted)
            && !quorate_observe::context::cluster::flag(&context.scope(&wanted.host), "etcd_keep")
    };
    session
        .cluster
        .spec
        .members
        .iter()
        .find(is_renamed)
        .map_or(Ok(()), |member| Err(read_in_part(&format!("rename the member on {}", member.host), part)))
}

fn read_in_part(what: &str, part: String) -> TaskFailure {
    TaskFailure::action(format!("cannot {what}: {}", quorate_planner::Doubt::ReadInPart(part)))
        .because(quorate_run::FailureCause::Refused)
}

/// The result of the modules, from an observation.
fn cluster_result(cluster: &Cluster, seen: &Observation, trouble: Option<&str>) -> Dict {
    let live = seen.has_answer();
    let one = |member: &SeenMember| {
        let id = member.id?;
        let list = |urls: &[String]| urls.iter().map(Value::from).collect::<Value>();
        Some(Value::from(dict! {
            "id" => quorate_observe::session::id_text(id), "name" => &member.name,
            "peer_urls" => list(&member.peer_urls), "client_urls" => list(&member.client_urls),
            "learner" => member.role == MemberRole::Learner, "started" => !member.name.is_empty(),
            "healthy" => member.role == MemberRole::Voter && member.condition == MemberCondition::Healthy,
            "host" => member.host.as_deref().unwrap_or_default(), "condition" => member.condition.to_string(),
            "leader" => seen.leader == Some(id), "status" => status(member),
        }))
    };
    // a list that only peer ports return does not count, since no member answers clients
    let listed: Vec<Value> = if live { seen.members.iter().filter_map(one).collect() } else { Vec::new() };
    let ids: Vec<Value> = seen.cluster_ids.iter().map(|id| Value::from(id.to_string())).collect();
    let cluster_id = match seen.cluster_ids.as_slice() {
        [id] => id.to_string(),
        _ => String::new(),
    };
    let mut why: Vec<String> =
        cluster.spec.members.iter().map(|member| describe_host(seen, &member.host)).collect();
    why.extend(trouble.map(str::to_owned));
    dict! {
        "changed" => false, "live" => live, "cluster_id" => cluster_id, "cluster_ids" => Value::list(ids),
        "unknown" => quorate_observe::reach::why_unknown(seen, trouble).unwrap_or_default(),
        "leader" => seen.leader.filter(|_| live).map_or_default(|id| id.to_string()),
        "members" => Value::list(listed), "quorum" => seen.commits(), "alarms" => seen.alarm_lines().iter().map(Value::from).collect::<Value>(), "why" => why.iter().map(Value::from).collect::<Value>(),
    }
}

/// The status that a member returned; empty if it does not answer.
fn status(member: &SeenMember) -> Value {
    let Some(status) = &member.status else { return Value::from(Dict::new()) };
    Value::from(dict! {
        "version" => &status.version, "revision" => status.revision, "raft_term" => status.raft_term as i64,
        "raft_index" => status.raft_index as i64, "raft_applied" => status.raft_applied as i64,
        "lag" => member.lag.map(|lag| lag as i64), "db_size" => status.db_size as i64,
        "db_in_use" => status.db_in_use as i64, "errors" => status.errors.iter().map(Value::from).collect::<Value>(),
    })
}

fn describe_host(seen: &Observation, host: &str) -> String {
    match seen.find(&TargetMember::host(host)) {
        None => format!("{host} was not queried"),
        Some(member) => match &member.condition {
            MemberCondition::Healthy => format!("{host} answers"),
            MemberCondition::NotServing(why) => format!("{host} answers, but has no quorum ({why})"),
            MemberCondition::Down => format!("{host} does not answer: connection refused"),
            other => format!("{host}: {other}"),
        },
    }
}

/// The members for which `etcd_health` waits.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Expect {
    Voters,
    Learner,
}

pub(super) async fn health(call: &EtcdCall<'_>) -> Result<Dict, TaskFailure> {
    let session = EtcdSession::open(call).await?;
    let args = &session.args;
    let expect = if args.text("expect") == "learner" { Expect::Learner } else { Expect::Voters };
    let count = args.int("count").map(|count| count.max(0) as u64);
    let timeout = Duration::from_secs(args.int("timeout").unwrap_or(60).max(0) as u64);
    if call.check {
        return Ok(dict! {"changed" => false, "skipped" => true});
    }
    let is_named = args.has("members");
    let EtcdSession { cluster, mut reach, .. } = session;
    let context = super::context(call);
    let mut serving = cluster.clone();
    serving.spec.members.retain(|it| is_named || context.memory.drains.of(&it.host).is_none());
    let stays_learner = |host: &str| context.has_host(host) && flag(&context.scope(host), "etcd_learner");
    let expect_of = |host: &str| if stays_learner(host) { Expect::Learner } else { expect };
    // What some members answer says nothing about the state of their cluster.
    let is_whole = Cluster::of(&context, call.host).is_none_or(|own| {
        own.name() != cluster.name() || own.spec.members.len() <= cluster.spec.members.len()
    });
    let began = Instant::now();
    let mut wait = Wait::of(call, timeout);
    let (mut next, mut next_look) = (Duration::from_secs(5), DEAD_AFTER);
    loop {
        let seen = reach.observe().await;
        if is_whole {
            reach.record(call.run, &cluster, &seen);
        }
        let missing = missing_conditions(&serving, &seen, expect_of, count);
        if missing.is_empty() {
            return Ok(cluster_result(&cluster, &seen, reach.trouble.as_deref()));
        }
        if let Some(why) = reach.lacking_file(&cluster, &seen) {
            return Err(TaskFailure::action(why));
        }

        let elapsed = began.elapsed();
        let mut is_in_vain = false;
        if expect == Expect::Learner && elapsed >= next_look {
            next_look = elapsed + Duration::from_secs(5);
            is_in_vain = Box::pin(majority_is_stopped(call)).await;
        }
        if is_in_vain || call.run.is_interrupted() || wait.is_over().await {
            let trouble = reach.trouble.as_ref().map_or_default(|trouble| format!(" ({trouble})"));
            let message = format!(
                "the cluster is not healthy after {} s: {}{trouble}",
                elapsed.as_secs(),
                missing.join("; ")
            );
            if let Some(problems) = diagnosis(call).await {
                return Err(
                    TaskFailure::action(format!("{message}. {problems}")).because(FailureCause::Unhealthy)
                );
            }
            let unreachable = serving.spec.members.iter().find(|spec| {
                seen.find(&TargetMember::host(&spec.host)).is_none_or(|member| member.status.is_none())
            });
            let help = unreachable.map(|spec| {
                format!(
                    "read the log of etcd: {}",
                    quorate_guard::host::log_command(&super::context(call), &spec.host)
                )
            });
            return Err(TaskFailure { help, ..TaskFailure::action(message) }.because(FailureCause::Unhealthy));
        }
        if elapsed >= next {
            next = elapsed + Duration::from_secs(5);
            let text =
                format!("{}: waiting for etcd, {} s: {}", call.host, elapsed.as_secs(), missing.join("; "));
            call.run.emit(Event::Verbose(1, text));
        }
        // most starts take less than a second
        tokio::time::sleep((elapsed / 16).clamp(PAUSE / 5, PAUSE)).await;
    }
}

/// Whether so many voters are stopped that the member on the task's host cannot join.
async fn majority_is_stopped(call: &EtcdCall<'_>) -> bool {
    let context = super::context(call);
    let Some(cluster) = Cluster::of(&context, call.host) else { return false };
    let seen = ClusterConnections::new(&context, &cluster, None).observe().await;
    !seen.resting_majority(&TargetMember::host(&**call.host)).is_empty()
}

/// What the planner finds wrong with the whole cluster of the task's host.
async fn diagnosis(call: &EtcdCall<'_>) -> Option<String> {
    let context = super::context(call);
    let cluster = Cluster::of(&context, call.host).filter(|_| !call.run.is_interrupted())?;
    let mut reach = ClusterConnections::new(&context, &cluster, None);
    Box::pin(crate::plan::diagnose(&context, &cluster, &mut reach)).await
}

/// The conditions that do not hold yet, as shown to the user.
fn missing_conditions(
    cluster: &Cluster,
    seen: &Observation,
    expect_of: impl Fn(&str) -> Expect,
    count: Option<u64>,
) -> Vec<String> {
    let mut missing = Vec::new();
    let mut ids = Vec::new();
    for spec in &cluster.spec.members {
        let (host, expect) = (&spec.host, expect_of(&spec.host));
        let Some(member) = seen.find(&TargetMember::host(host)) else {
            missing.push(format!("{host} was not queried"));
            continue;
        };
        // a learner does not return the member list, so its status counts
        let Some(status) = &member.status else {
            missing.push(format!("{host} does not answer: {}", member.condition));
            continue;
        };
        ids.push(status.cluster);
        if status.leader.is_none() {
            missing.push(format!("{host} has no leader"));
        } else if let MemberCondition::Stranger(_) | MemberCondition::Corrupt = member.condition {
            missing.push(format!("{host}: {}", member.condition));
        } else if expect == Expect::Voters && status.learner {
            missing.push(format!("{host} is still a learner"));
        } else if expect == Expect::Voters && member.condition != MemberCondition::Healthy {
            missing.push(format!("linearizable reads fail on {host}: {}", member.condition));
        }
    }
    ids.sort_unstable();
    ids.dedup();
    if ids.len() > 1 {
        let ids: Vec<String> = ids.iter().map(ToString::to_string).collect();
        missing.push(format!("the members belong to different clusters: {}", ids.join(", ")));
    }
    if let Some(count) = count {
        let started =
            seen.members.iter().filter(|member| member.id.is_some() && !member.name.is_empty()).count();
        if started as u64 != count {
            missing.push(format!("started members: {started}, expected: {count}"));
        }
    }
    missing
}

pub(super) async fn guard(call: &EtcdCall<'_>, guard: &Guard) -> Result<Dict, TaskFailure> {
    let mut session = EtcdSession::open(call).await?;
    session.cluster.fenced = session.args.strings("fenced");
    let (args, cluster) = (&session.args, &session.cluster);
    let intent = match args.text("step") {
        "purge" => Intent::Purge,
        "stop" => Intent::Stop,
        _ => Intent::Restart,
    };
    let hosts = args.strings("hosts");
    if let Some(stranger) =
        hosts.iter().find(|host| !cluster.spec.members.iter().any(|member| member.host == **host))
    {
        return Err(TaskFailure::action(format!("hosts: {stranger} is not a host of this cluster")));
    }
    if args.text("step") == "purge"
        && let Some(part) = quorate_observe::inventory::skipped(&super::context(call))
    {
        return Err(read_in_part(&format!("purge {}", hosts.join(", ")), part));
    }
    let result = guard
        .question(call, cluster, intent, &hosts)
        .await
        .map_err(|refusal| refusal.reported(&super::context(call)))?;

    let is_whole = result.get("whole").is_some_and(Value::is_truthy);
    if intent == Intent::Purge && is_whole && super::purge::is_for_good(&session) {
        Box::pin(super::purge::announce(&mut session)).await?;
    }
    Ok(result)
}
