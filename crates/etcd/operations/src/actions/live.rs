//! `etcd_live`: finds out whether a member runs on this host and, if not, whether its data exists.
//!
//! Four facts decide: the unit, the processes that have the data directory open, the client port and the peer port. The
//! host provides the first two. One yes is enough, so the ports are queried only if there is none. An unknown fact
//! counts as "may be running".

use super::{checked, context, endpoint, pki, required, shown};
use quorate_cluster::live::{Liveness, LivenessFacts};
use quorate_cluster::observe::{ClusterSpec, SpecMember};
use quorate_cluster::{Access, Endpoint, EtcdError, MemberClient, peer_http};
use quorate_host::Runtime;
use quorate_observe::preview::Preview;
use quorate_observe::reach::identity;
use quorate_observe::routes::{HelperRoute, access};
use quorate_observe::{EtcdCall, ownership};
use quorate_run::actions::remote;
use quorate_run::task::TaskFailure;
use quorate_value::{Dict, Value, dict, str_of, to_json};

pub(super) async fn live(call: &EtcdCall<'_>) -> Result<Dict, TaskFailure> {
    checked(call)?;
    let client = endpoint("endpoint", &required(call, "endpoint")?)?;
    let peer = endpoint("peer", &required(call, "peer")?)?;
    let data = required(call, "data")?;
    let access = access_to(call, &client, &peer)?;

    let question = question_to_host(call, &data);
    let runner = runner(&question);
    let facts = host_facts(call, question).await?;
    if has_failed(&facts) {
        return Ok(facts);
    }

    let mut seen = by_host(&facts);
    if Liveness::of(seen) != Liveness::Live {
        (seen.grpc_answers, seen.peer_answers) =
            tokio::join!(Box::pin(grpc(&client, &access)), Box::pin(peer_answers(&peer, &access)));
    }

    let now = Liveness::of(seen);
    let host = call.delegated.unwrap_or(call.host);
    let verdict = call.run.forecast.get().map_or(now, |forecast| forecast.planned_verdict(host, &data, now));

    let mut why: Vec<String> = Vec::new();
    if verdict != now {
        why.push(format!("the member is {now} now, and {verdict} after earlier tasks of the plan"));
    }
    for (answer, url) in [(seen.grpc_answers, &client), (seen.peer_answers, &peer)] {
        match answer {
            Some(true) => why.push(format!("{url} answers")),
            None if verdict == Liveness::Unknown => {
                why.push(format!("{} does not answer", shown(url.address())));
            }
            _ => {}
        }
    }
    why.extend(evidence_of_host(&facts, seen, &runner, &data));

    let mut result = result(&facts, seen, verdict, &why);
    if let Some(forecast) = call.run.forecast.get().filter(|_| verdict != now) {
        let present = facts.get("files").and_then(Value::as_dict).into_iter().flatten();
        let kept = present.filter(|(path, _)| !forecast.deletes(host, &path.json_text()));
        result
            .insert("earlier_files", kept.map(|(path, text)| (path.clone(), text.clone())).collect::<Dict>());
    }
    result.insert("owner_refusal", owner_refusal(call, &facts).unwrap_or_default());
    Ok(result)
}

/// Why the run must not write the member's files.
fn owner_refusal(call: &EtcdCall<'_>, facts: &Dict) -> Option<String> {
    let author = facts.get("process")?.get("other_author")?.as_str()?;
    ownership::refusal(&context(call).scope(call.delegated.unwrap_or(call.host)), author)
}

fn access_to(call: &EtcdCall<'_>, client: &Endpoint, peer: &Endpoint) -> Result<Access, TaskFailure> {
    let spec = ClusterSpec {
        name: String::new(),
        members: vec![SpecMember {
            host: call.target.host.clone(),
            name: None,
            client: client.clone(),
            peer: peer.clone(),
        }],
    };
    let through = HelperRoute::new(call.target.clone(), call.become_.cloned());
    Ok(access(&context(call), &spec, identity(&pki(call)?).0, Some(through)))
}

/// The arguments of `etcd_facts`.
fn question_to_host(call: &EtcdCall<'_>, data: &str) -> Dict {
    let given = |name: &str| call.args.get(name).filter(|value| !value.is_null());
    let is_unit = |process: &&Dict| Runtime::of(process).unwrap_or_default() == Runtime::Systemd;
    let unit = given("unit").or_else(|| given("process")?.as_dict().filter(is_unit)?.get("name"));

    let mut question = dict! {"unit" => unit.map_or("etcd".to_owned(), str_of), "data" => data};
    for name in ["process", "programs", "files"] {
        if let Some(value) = given(name) {
            question.insert(name, value.clone());
        }
    }
    question
}

fn by_host(facts: &Dict) -> LivenessFacts {
    let known = |name: &str| facts.get(name).and_then(Value::as_bool);
    let log_says = |name: &str| facts.get("log")?.get(name)?.as_int();
    LivenessFacts {
        log_empty: log_says("index") == Some(0) && log_says("commit") == Some(0),
        unit_active: facts
            .get("unit_state")
            .and_then(Value::as_str)
            .map(|state| !matches!(state, "inactive" | "failed")),
        process_holds_dir: facts.get("holders").and_then(Value::as_list).map(|pids| !pids.is_empty()),
        wal_exists: known("wal"),
        db_exists: known("db"),
        ..LivenessFacts::default()
    }
}

fn evidence_of_host(facts: &Dict, seen: LivenessFacts, runner: &str, data: &str) -> Vec<String> {
    let mut why = Vec::new();
    match (facts.get("unit_state").and_then(Value::as_str), seen.unit_active) {
        (Some(state), Some(true)) => why.push(format!("{runner} is {state}")),
        (None, _) => why.push(format!("cannot read the state of {runner}")),
        _ => {}
    }

    match facts.get("holders").and_then(Value::as_list) {
        Some(pids) if !pids.is_empty() => {
            let pids: Vec<String> = pids.iter().map(str_of).collect();
            why.push(format!("process {} has {data} open", pids.join(", ")));
        }
        None => why.push("an etcd process is running, and only root can read its open files".into()),
        Some(_) => {}
    }

    match (seen.wal_exists, seen.db_exists) {
        (Some(true), _) if seen.log_empty => {
            why.push(format!(
                "{data} has a write-ahead log without an entry: the member was started after its data was lost"
            ));
        }
        (Some(true), _) => why.push(format!("{data} has a write-ahead log")),
        (None, _) => why.push(format!("{data} cannot be read")),
        (_, Some(true)) => why.push(format!("{data} has a database without a log")),
        _ => {}
    }
    why
}

/// The result of the module. In a plan, the `verdict` may be another than the present one.
fn result(facts: &Dict, seen: LivenessFacts, verdict: Liveness, why: &[String]) -> Dict {
    let now = Liveness::of(seen);
    let wal = match verdict {
        _ if verdict == now => seen.wal_exists.unwrap_or(true),
        Liveness::Absent => false,
        _ => true,
    };

    let mut runs_as = facts.get("process").cloned().unwrap_or(Value::Null);
    if let Some(mut planned) =
        runs_as.as_dict().filter(|_| verdict == Liveness::Absent && verdict != now).cloned()
    {
        // an earlier task of the plan moves the data aside
        planned.insert("used", false);
        runs_as = planned.into();
    }

    let why: Value = why.iter().map(Value::from).collect();
    dict! {
        "changed" => false, "live" => verdict == Liveness::Live, "verdict" => verdict.to_string(),
        "wal" => wal, "why" => why, "is_foreseen" => verdict != now,
        "has_process" => seen.unit_active == Some(true) || seen.process_holds_dir == Some(true),
        "is_between_starts" => seen.unit_active == Some(true) && seen.process_holds_dir == Some(false),
        "process" => runs_as,
        // the cluster that the data belongs to, according to the log
        "log" => facts.get("log").filter(|_| verdict != Liveness::Absent).cloned().unwrap_or(Value::Null),
        "aside" => facts.get("aside").cloned().unwrap_or(Value::Null),
        "machine" => facts.get("machine").cloned().unwrap_or(Value::Null),
        "machine_id" => facts.get("machine_id").cloned().unwrap_or(Value::Null),
        "pkg_mgr" => facts.get("pkg_mgr").cloned().unwrap_or(Value::Null),
        "programs" => facts.get("programs").cloned().unwrap_or(Value::Null),
        // if the plan changes the verdict, an earlier task would write the files, which do not exist yet
        "files" => facts.get("files").filter(|_| verdict == now).cloned().unwrap_or(Value::Null),
    }
}

/// The result of `etcd_facts`. A preview gets an answer only once, since it changes nothing.
async fn host_facts(call: &EtcdCall<'_>, args: Dict) -> Result<Dict, TaskFailure> {
    let context = context(call);
    // an earlier task that is still running may be a real one
    let is_own_turn = call.scope.view.as_ref().is_none_or(|view| view.is_own_turn());
    let preview = Preview::of(&context).filter(|_| is_own_turn);
    let question = format!("{:?} {}", call.become_.map(|it| &it.user), to_json(&args.clone().into()));
    let asked = (call.delegated.unwrap_or(call.host).to_owned(), question);
    if let Some(earlier) = preview.and_then(|it| it.facts.recall(&asked)) {
        return Ok(earlier);
    }
    let facts = remote::module(call, "etcd_facts", args, Vec::new()).await?;
    preview.filter(|_| !has_failed(&facts)).inspect(|it| it.facts.note(asked, &facts));
    Ok(facts)
}

fn has_failed(result: &Dict) -> bool {
    result.get("failed").is_some_and(Value::is_truthy)
}

/// Describes what runs the member: `unit etcd`, `container etcd` or `manifest /etc/…`.
fn runner(question: &Dict) -> String {
    let process = question.get("process").and_then(Value::as_dict);
    let text =
        |name: &str| process.and_then(|process| process.get(name)).filter(|v| !v.is_null()).map(str_of);
    let what = match process.and_then(Runtime::of).unwrap_or_default() {
        Runtime::Podman | Runtime::Docker => "container",
        Runtime::StaticPod => "manifest",
        Runtime::Process => "the process below",
        Runtime::Systemd | Runtime::StatefulSet => {
            return format!("unit {}", question.get("unit").map_or_default(str_of));
        }
    };
    format!("{what} {}", text("name").unwrap_or_else(|| "etcd".into()))
}

async fn grpc(url: &Endpoint, access: &Access) -> Option<bool> {
    is_listening(MemberClient::connect(url, access).await.map(drop))
}

async fn peer_answers(url: &Endpoint, access: &Access) -> Option<bool> {
    is_listening(peer_http::members(url, access).await.map(drop))
}

/// Whether a member listens, according to the result of a request. A rejected certificate also proves that one does.
fn is_listening(outcome: Result<(), EtcdError>) -> Option<bool> {
    match outcome {
        Ok(())
        | Err(
            EtcdError::Tls { .. }
            | EtcdError::Says { .. }
            | EtcdError::Protocol { .. }
            | EtcdError::Broken { .. },
        ) => Some(true),
        Err(EtcdError::Refused { .. }) => Some(false),
        Err(
            EtcdError::Silent { .. }
            | EtcdError::Unknown { .. }
            | EtcdError::Unreachable { .. }
            | EtcdError::Local(_),
        ) => None,
    }
}
