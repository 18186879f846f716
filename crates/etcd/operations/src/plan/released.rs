//! `etcd_plan` without a `request`, as copies of older roles and users' playbooks call it: the caller passes what
//! `etcd_live` has found on the hosts, and gets the planner's steps in the words of those releases.

use quorate_etcd::live::Liveness;
use quorate_etcd::{ClusterId, MemberId, Observation, TargetMember};
use quorate_looking::context::cluster::EtcdContext;
use quorate_looking::inventory;
use quorate_looking::session::{EtcdSession, PAUSE};
use quorate_planner::facts::{ListState, LogEnd, MemberReport, Process};
use quorate_planner::released::host_facts;
use quorate_planner::{Facts, Finding, Inventory, Plan, Removal, Request, Step};
use quorate_run::task::TaskFailure;
use quorate_value::{Dict, Value, dict, str_of, to_json};
use std::path::Path;
use std::time::{Duration, Instant};

/// Maximum time to wait for an election, or for a member that systemd restarts.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) async fn plan(session: &mut EtcdSession<'_>) -> Result<Dict, TaskFailure> {
    let context = EtcdContext::of(session.call);
    let mut inventory = inventory::of(&context, &session.cluster);
    (inventory.snapshot, inventory.evidence.former_hosts) = (None, Vec::new());
    let began = Instant::now();
    let (facts, seen) = loop {
        let seen = session.look().await;
        let facts = given_facts(session, &seen);
        if !facts.is_unsettled() || began.elapsed() >= session.cluster.election_timeout(SETTLE_TIMEOUT) {
            break (facts, seen);
        }
        tokio::time::sleep(PAUSE).await;
    };
    if let Some(folder) = session.args.nonempty("snapshots").map(Path::new) {
        let mut backups = quorate_looking::backups::Backups::of(&context, &session.cluster);
        backups.folder = folder.to_owned();
        inventory = backups.complete(backups.inform(inventory), &facts).await;
    }
    let mut result = if let Some(operation) = session.args.nonempty("operation") {
        operation_steps(session, operation, facts, &inventory)?
    } else {
        let destroy = usize::try_from(session.args.int("allow_destroy").unwrap_or(1)).unwrap_or(0);
        differences(&facts, &inventory, &seen, destroy)
    };
    result.insert("changed", false);
    result.insert("exists", seen.commits());
    result.insert("seen", seen.members_line(Instant::now()));
    Ok(result)
}

/// The facts from the parameters `hosts` and `data_of`. Data without a log counts as that of the host's member.
fn given_facts(session: &EtcdSession<'_>, seen: &Observation) -> Facts {
    let cluster = quorate_etcd::facts::cluster_facts(seen, session.cluster.policy.max_lag, None);
    let given = session.args.dict("hosts").into_iter().flat_map(Dict::iter).enumerate();
    let host = |(at, (name, given)): (usize, (&quorate_value::Key, &Value))| {
        let name = name.json_text().into_owned();
        let part = |key: &str| given.get(key).filter(|value| !value.is_null());
        let verdict: Liveness = serde_json::from_str(&to_json(part("verdict").unwrap_or(given))).ok()?;
        let of = session.args.dict("data_of").and_then(|all| str_of(all.get(name.as_str())?).parse().ok());
        let assumed = LogEnd {
            member: seen
                .find(&TargetMember::host(&name))
                .and_then(|it| it.id)
                .unwrap_or(MemberId::new(at as u64 + 1)),
            cluster: of.or(cluster.id).unwrap_or(ClusterId::new(1)),
            term: 2,
            index: 1,
            commit: 1,
        };
        let log = part("log").and_then(|log| serde_json::from_str(&to_json(log)).ok());
        let mut facts = host_facts(
            verdict,
            log.or(matches!(verdict, Liveness::Live | Liveness::Dormant).then_some(assumed)),
        )?;
        if let Some(data) = facts.data.as_mut().filter(|_| part("copy").is_some_and(Value::is_truthy)) {
            data.damage = Some("it is an older copy".to_owned());
        }
        let joined = part("joined").and_then(|id| str_of(id).parse().ok());
        // a host with an obstacle gets no step, like one that does not answer
        part("obstacle")
            .is_none_or(|why| !why.is_truthy())
            .then_some((name, MemberReport { joined, store: false, ..facts }))
    };
    Facts { hosts: given.filter_map(host).collect(), cluster, ..Facts::default() }
}

/// The comparison with the inventory: one entry for each member that has to change.
fn differences(facts: &Facts, inventory: &Inventory, seen: &Observation, destroy: usize) -> Dict {
    let (plan, problem) = split(quorate_planner::plan(facts, inventory, &Request::Sync { destroy }));
    let mut changes: Vec<(&str, String, Option<&quorate_etcd::SeenMember>, String)> = Vec::new();
    let mut standing = Vec::new();
    for step in &plan.steps {
        let (verb, hosts, member) = match step {
            Step::Create(hosts) => ("create", hosts.clone(), None),
            Step::Start(hosts) => ("start", hosts.clone(), None),
            Step::RemoveMember { id, why: Removal::NotInInventory { .. }, .. } => {
                ("remove", vec![String::new()], seen.find(&TargetMember::Id(*id)))
            }
            // the roles make room for new members themselves
            Step::RemoveMember { label, why: Removal::ForNow, .. } => {
                standing.push(label);
                continue;
            }
            Step::RemoveMember { label, .. } => ("replace", vec![label.clone()], None),
            Step::AddLearner(host) | Step::Join(host) | Step::Promote(host) if !standing.contains(&host) => {
                ("add", vec![host.clone()], None)
            }
            _ => continue,
        };
        for host in hosts {
            if verb != "add"
                || !changes
                    .iter()
                    .any(|(other, name, ..)| *name == host && ["add", "replace"].contains(other))
            {
                let member = member.or_else(|| seen.find(&TargetMember::host(&host)));
                changes.push((verb, host, member, step.to_string()));
            }
        }
    }
    let (mut steps, mut lines) = (Vec::new(), Vec::new());
    for (verb, host, member, why) in changes {
        let name = member.map_or_else(|| host.clone(), quorate_etcd::SeenMember::label);
        let peer = member.and_then(|it| it.peer_urls.first().cloned()).unwrap_or_default();
        let address = peer.parse::<quorate_etcd::Endpoint>().map(|url| url.address().host.clone());
        lines.push(Value::from(format!("{verb:8} {name}: {why}")));
        steps.push(Value::from(dict! {
            "do" => verb, "host" => host, "id" => member.and_then(|it| it.id).map(|id| id.to_string()).unwrap_or_default(),
            "name" => name, "dead" => verb == "remove" && !member.is_some_and(|it| it.serves(u64::MAX)),
            "peer" => peer, "address" => address.unwrap_or_default(), "why" => why,
        }));
    }
    dict! {
        "steps" => Value::list(steps), "lines" => Value::list(lines), "notes" => plan.notes.iter().map(Value::from).collect::<Value>(),
        "problem" => problem.map(|it| it.text("")).unwrap_or_default(),
        "members" => quorate_looking::session::list(seen),
    }
}

fn split(plan: Result<Plan, Finding>) -> (Plan, Option<Finding>) {
    plan.map_or_else(|problem| (Plan::default(), Some(problem)), |plan| (plan, None))
}

/// `operation`: the remaining steps that concern processes, data and the member list.
fn operation_steps(
    session: &EtcdSession<'_>,
    operation: &str,
    facts: Facts,
    inventory: &Inventory,
) -> Result<Dict, TaskFailure> {
    let args = &session.args;
    let all: Vec<String> = inventory.hosts.iter().map(|host| host.name.clone()).collect();
    let hosts = Some(args.strings("on")).filter(|on| !on.is_empty()).unwrap_or_else(|| all.clone());
    let is_given = |host: &String, key: &str| {
        args.dict("hosts").and_then(|it| it.get(host.as_str())?.get(key)).is_some_and(Value::is_truthy)
    };
    // the caller gives up whole clusters on purpose, which needs no decision
    let cluster_of = |host: &String| Some(facts.hosts.get(host)?.data.as_ref()?.log?.cluster.to_string());
    let purges_all =
        operation == "purge" && all.iter().all(|host| hosts.contains(host) && facts.hosts.contains_key(host));
    let is_given_up = |host: &&String| {
        cluster_of(host)
            .is_some_and(|id| purges_all || operation == "create" && args.strings("replaces").contains(&id))
    };
    let given_up: Vec<Step> = all.iter().filter(is_given_up).cloned().map(Step::MoveAside).collect();
    let request = match operation {
        "replace" if hosts.len() != 1 => {
            return Err(TaskFailure::action("on: `replace` needs exactly one host"));
        }
        "replace" => Request::Replace { hosts, discard_data: true },
        "remove" | "purge" => Request::Remove { hosts },
        "restart" => Request::Restart {
            hosts: hosts.into_iter().filter(|host| is_given(host, "stale")).collect(),
            since: Some(i64::MAX),
        },
        "recover" => Request::Recover { confirmed: true, fenced: args.strings("fenced"), copy: true },
        "bring_up" if hosts.len() < all.len() && facts.cluster.list == ListState::Agreed => {
            let add = Request::Add { hosts: hosts.clone() };
            if quorate_planner::plan(&facts, inventory, &add).is_ok() {
                add
            } else {
                Request::Replace { hosts, discard_data: false }
            }
        }
        _ => Request::Sync { destroy: all.len() },
    };
    let (mut plan, problem) = if purges_all || !given_up.is_empty() {
        (Plan { steps: given_up, ..Plan::default() }, None)
    } else {
        split(quorate_planner::plan(&facts, inventory, &request))
    };
    let mut advice: Vec<String> =
        problem.iter().filter_map(|it| Some(it.advice.as_ref()?.cure.to_string())).collect();
    let mut problem = problem.map(|it| it.reason.to_string()).unwrap_or_default();
    let survivor = plan
        .steps
        .iter()
        .find(|step| matches!(step, Step::ForceNew { .. }))
        .and_then(|step| step.hosts().first());
    if let Some(survivor) = survivor.filter(|host| args.nonempty("survivor") != Some(host.as_str())) {
        problem =
            format!("the newest data is on {survivor}; a recovery discards the data of the other hosts");
        advice = vec![format!("confirm that the new cluster is created from the data on {survivor}")];
        plan.steps.clear();
    }
    let steps: Value = plan.steps.iter().flat_map(|step| released_steps(step, &facts)).collect();
    Ok(
        dict! {"steps" => steps, "problem" => problem, "advice" => advice.iter().map(Value::from).collect::<Value>()},
    )
}

/// A step as `do`, with its hosts or the ID of its member.
fn released_steps(step: &Step, facts: &Facts) -> Vec<Value> {
    let entry = |verb: &str, hosts: &[String], id: String| {
        Value::from(
            dict! {"do" => verb, "hosts" => hosts.iter().map(Value::from).collect::<Value>(), "id" => id},
        )
    };
    let runs = step
        .hosts()
        .iter()
        .any(|host| facts.hosts.get(host).is_some_and(|it| it.process != Process::Stopped));
    let verbs: &[&str] = match step {
        Step::RemoveMember { id, why, .. } if !matches!(why, Removal::NotInInventory { .. }) => {
            return vec![entry("remove_member", &[], id.to_string())];
        }
        Step::Start(hosts) => {
            return hosts.chunks(1).map(|host| entry("start", host, String::new())).collect();
        }
        Step::Create(_) => &["found"],
        Step::Stop(_) | Step::StopOtherCluster(_) => &["stop"],
        Step::MoveAside(_) | Step::Purge(_) | Step::Abandon(_) => {
            &["stop", "move_aside"][usize::from(!runs)..]
        }
        Step::ForceNew { .. } => &["stop", "force_new"][usize::from(!runs)..],
        Step::AddLearner(_) | Step::Join(_) | Step::Promote(_) | Step::Restart(_) => &[step.name()],
        _ => &[],
    };
    verbs.iter().map(|verb| entry(verb, step.hosts(), String::new())).collect()
}
