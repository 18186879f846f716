//! Decides from facts alone whether a PostgreSQL cluster can spare an instance.
//!
//! Not here: what is wrong with an instance (`quorate_planner::clients::faults`), and whether a replica can take over
//! (`quorate_postgres`).

use super::cost::Cost;
use quorate_planner::clients::{Clients, Fault, Patroni, UnitState, WantedClients, faults};

/// A task on one instance, and what its run has done to the others. All are names of Patronis.
#[derive(Debug, Clone)]
pub(super) struct Question<'a> {
    pub(super) name: &'a str,
    pub(super) cost: Cost,
    /// They have to work again first.
    pub(super) expected: Vec<String>,
    /// The run has stopped them.
    pub(super) stopped: Vec<String>,
    /// They stop at the same time.
    pub(super) leaving: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Verdict {
    /// The playbook or a person is in charge of the cluster.
    Paused,
    /// The instance does not work for this reason, so the task cannot make it worse.
    Broken(String),
    /// The cluster keeps its primary.
    Spared,
    /// The primary goes, for this reason. No order of tasks avoids that, or the playbook intends it.
    Outage(&'static str),
    /// The primary moves first: to one of these, of which the first is the best.
    Switchover(Vec<String>),
    /// This instance of `expected` does not work, for this reason.
    NotBack(String, String),
    /// No replica can take over.
    NoReplica { why: String, may_pass: bool },
}

pub(super) const ALONE: &str = "it has no instance that may take over";

pub(super) fn find<'a>(clients: &'a Clients, name: &str) -> Option<&'a Patroni> {
    clients.patronis.iter().find(|it| it.name == name && it.state != UnitState::Unreachable)
}

/// Why an instance is not seen to lead or to replicate.
pub(super) fn trouble(clients: &Clients, name: &str) -> Option<String> {
    let Some(patroni) = find(clients, name) else {
        return Some(format!("the host of {name} does not answer, or has no such Patroni"));
    };
    let fault = faults(clients, &WantedClients::default()).into_iter().find(|it| it.is_about(patroni));
    let serves = patroni.runs() && !patroni.is_idle && (clients.leads(patroni) || clients.streams(patroni));
    let otherwise = || (!serves).then(|| format!("PostgreSQL on {} does not replicate", patroni.host));
    fault.map(|it| it.to_string()).or_else(otherwise)
}

/// Why the virtual IP is not at the primary.
pub(super) fn misplaced_address(clients: &Clients) -> Option<String> {
    let mut faults = faults(clients, &WantedClients::default()).into_iter();
    faults.find(|it| matches!(it, Fault::Address { .. } | Fault::TwoHolders { .. })).map(|it| it.to_string())
}

pub(super) fn is_paused(clients: &Clients, name: &str) -> bool {
    find(clients, name).and_then(|it| clients.settings(it)).is_some_and(|it| it.pause.is_some())
}

pub(super) fn decide(clients: &Clients, question: &Question<'_>) -> Verdict {
    if is_paused(clients, question.name) {
        return Verdict::Paused;
    }
    let Some(own) = find(clients, question.name) else {
        return Verdict::NotBack(
            question.name.to_owned(),
            trouble(clients, question.name).unwrap_or_default(),
        );
    };
    // A primary with a fault may still take writes.
    let leads = clients.leads(own) && own.runs() && !own.is_idle;
    if let Some(why) = trouble(clients, question.name).filter(|_| !leads) {
        return Verdict::Broken(why);
    }

    let mut awaited =
        question.expected.iter().filter(|it| **it != own.name && !question.leaving.contains(it));
    if let Some((name, why)) = awaited.find_map(|name| Some((name, trouble(clients, name)?))) {
        return Verdict::NotBack(name.clone(), why);
    }
    if leads && question.cost != Cost::Turn { of_primary(clients, own, question) } else { Verdict::Spared }
}

fn of_primary(clients: &Clients, own: &Patroni, question: &Question<'_>) -> Verdict {
    let (keys, postgres) = (clients.keys.get(&own.prefix), clients.postgres(&own.prefix));
    let objection = |name: &str| postgres.check_promotion(postgres.instance(name)?).err();
    let mut names: Vec<&String> = clients
        .patronis
        .iter()
        .map(|it| &it.name)
        .chain(keys.iter().flat_map(|it| it.members.keys()))
        .collect();
    names.sort();
    names.dedup();
    names.retain(|name| **name != own.name && !question.leaving.contains(name));

    // A key stays until its lease expires, so a host that answers knows better.
    let runs = |name: &str| match find(clients, name) {
        Some(patroni) => patroni.runs(),
        None => keys.is_some_and(|it| {
            it.members.get(name).is_some_and(|key| key.state != "stopped") && !it.is_overdue(name)
        }),
    };
    let (mut staying, mut down): (Vec<&String>, Vec<&String>) =
        names.iter().copied().partition(|name| runs(name));
    let has_no_other = staying.is_empty();
    staying.retain(|name| !objection(name).is_some_and(|objection| objection.is_intended()));
    // One that was never started is no replica yet.
    down.retain(|name| {
        !question.stopped.contains(name) && find(clients, name).is_none_or(|it| !it.is_empty())
    });

    let unfit = |name: &str| {
        let patroni = find(clients, name);
        let state =
            keys.and_then(|it| it.members.get(name)).map(|key| &key.state).filter(|it| *it != "running");
        (patroni.and_then(|_| trouble(clients, name)))
            .or_else(|| state.map(|state| format!("{name} has the state `{state}`")))
            .or_else(|| objection(name).map(|objection| objection.to_string()))
    };
    // Without keys, a replica whose host was not found is known only to the model.
    let is_fit = |name: &String| {
        let is_found = names.contains(&name) || question.leaving.contains(name);
        if is_found { staying.contains(&name) && unfit(name).is_none() } else { keys.is_none() }
    };
    let successors = postgres.successors().unwrap_or_default();
    let fit: Vec<String> = successors.iter().map(|instance| instance.name.clone()).filter(is_fit).collect();
    if !fit.is_empty() {
        return Verdict::Switchover(fit);
    }
    if !staying.is_empty() {
        let why: Vec<String> = staying.iter().filter_map(|name| unfit(name)).collect();
        return Verdict::NoReplica { why: why.join("; "), may_pass: true };
    }

    if question.cost == Cost::Restart && !down.is_empty() {
        let why: Vec<String> = down.iter().filter_map(|name| trouble(clients, name)).collect();
        return Verdict::NoReplica { why: why.join("; "), may_pass: false };
    }
    Verdict::Outage(if has_no_other { "no other instance keeps running" } else { ALONE })
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_planner::clients::{ClusterKeys, LeaderKey, MemberKey, PauseOwner, Settings, VipManager};
    use quorate_postgres::{Database, Sender, Synchronous, View};
    use std::time::{Duration, Instant};

    /// The primary `p` with the virtual IP, and the replicas `a` and `b`.
    fn cluster() -> Clients {
        let sender = |name: &str| Sender {
            name: name.into(),
            streams: true,
            is_synchronous: true,
            ..Sender::default()
        };
        let view = |name: &str| match name {
            "p" => View { senders: ["a", "b"].map(sender).into(), ..View::default() },
            _ => View { receives: true, ..View::default() },
        };
        let patroni = |name: &str| Patroni {
            host: name.into(),
            name: name.into(),
            prefix: "/pg/db/".into(),
            state: UnitState::Running,
            primary: name == "p",
            data: "/data".into(),
            database: Database { identifier: Some(1), view: Some(Ok(view(name))), ..Database::default() },
            vip: Some(VipManager {
                state: UnitState::Running,
                has_address: name == "p",
                ..VipManager::default()
            }),
            ..Patroni::default()
        };
        let key = |name: &str| MemberKey {
            lease: 1,
            revision: 1,
            age: Duration::ZERO,
            expires: (Instant::now(), Instant::now()),
            primary: name == "p",
            state: "running".into(),
            paused: false,
            release: vec![4, 0, 4],
            api_address: String::new(),
            position: Some(1 << 30),
            no_failover: false,
            no_sync: false,
            corrections: Vec::new(),
        };
        let keys = ClusterKeys {
            members: ["p", "a", "b"].map(|name| (name.to_owned(), key(name))).into(),
            leader: Some(LeaderKey { name: "p".into(), lease: 1 }),
            settings: Some(Settings::default()),
            ..ClusterKeys::default()
        };
        let patronis = ["p", "a", "b"].map(patroni).to_vec();
        Clients { patronis, keys: [("/pg/db/".to_owned(), keys)].into(), ..Clients::default() }
    }

    /// `state` has words such as `a=lags`.
    fn verdict(name: &str, cost: Cost, state: &str) -> String {
        let mut clients = cluster();
        let mut question = Question { name, cost, expected: vec![], stopped: vec![], leaving: vec![] };
        for (name, fact) in state.split_whitespace().filter_map(|word| word.split_once('=')) {
            if let Some(Ok(view)) = &mut clients.patronis[0].database.view {
                view.senders
                    .retain(|sender| sender.name != name || !["down", "cut", "expired"].contains(&fact));
                for sender in view.senders.iter_mut().filter(|sender| sender.name == name && fact == "lags") {
                    sender.lag = Some(1 << 30);
                }
            }
            let keys = clients.keys.values_mut().next().unwrap();
            let patroni = clients.patronis.iter_mut().find(|it| it.name == name).unwrap();
            match fact {
                "expected" => question.expected.push(name.into()),
                "stopped-by-run" => question.stopped.push(name.into()),
                "leaves" => question.leaving.push(name.into()),
                "down" => (patroni.state, patroni.is_idle) = (UnitState::Stopped, true),
                "empty" => patroni.database.identifier = None,
                "silent" => (patroni.state, patroni.database) = (UnitState::Unreachable, Database::default()),
                "cut" | "lags" => {}
                "no-vip" => patroni.vip = None,
                "expired" => drop(keys.members.remove(name)),
                "nofailover" => keys.members.get_mut(name).unwrap().no_failover = true,
                "pauses" => keys.settings.as_mut().unwrap().pause = Some(PauseOwner::Operator),
                "sync" => {
                    keys.settings.as_mut().unwrap().synchronous = true;
                    keys.record.sync =
                        Some(Synchronous { leader: "p".into(), standbys: vec![name.into()], quorum: 0 });
                }
                "keyless" => clients.keys.clear(),
                other => panic!("{other}"),
            }
        }
        match decide(&clients, &question) {
            Verdict::Paused => "paused".into(),
            Verdict::Broken(_) => "broken".into(),
            Verdict::Spared => "spared".into(),
            Verdict::Outage(_) => "outage".into(),
            Verdict::Switchover(names) => format!("switchover {}", names.join(" ")),
            Verdict::NotBack(name, _) => format!("awaits {name}"),
            Verdict::NoReplica { may_pass, .. } => {
                if may_pass { "awaits a replica" } else { "refused" }.into()
            }
        }
    }

    #[test]
    fn primary_goes_only_after_a_switchover_or_with_the_whole_cluster() {
        use Cost::{Restart, Stop, Turn};
        #[rustfmt::skip] // read in columns
        let cases = [
            ("a", Restart, "",                                   "spared"),
            ("a", Restart, "b=down",                             "spared"),
            ("a", Restart, "b=cut b=expected",                   "awaits b"),
            ("a", Stop,    "b=silent b=expected",                "awaits b"),
            ("a", Stop,    "b=cut b=expected b=leaves",          "spared"),
            ("a", Restart, "a=cut b=cut b=expected",             "broken"),
            ("p", Turn,    "",                                   "spared"),
            ("p", Restart, "",                                   "switchover a b"),
            ("p", Restart, "p=keyless",                          "switchover a b"),
            ("p", Restart, "p=pauses",                           "paused"),
            ("p", Restart, "a=cut a=expected",                   "awaits a"),
            ("p", Restart, "b=sync",                             "switchover b"),
            ("p", Restart, "a=no-vip",                           "switchover b"),
            ("p", Restart, "a=silent b=down",                    "switchover a"),
            ("p", Stop,    "a=leaves",                           "switchover b"),
            ("p", Restart, "a=lags b=cut",                       "awaits a replica"),
            ("p", Restart, "a=down b=silent b=expired",          "refused"),
            ("p", Restart, "a=down b=down p=keyless",            "refused"),
            ("p", Restart, "a=down a=stopped-by-run b=leaves",   "outage"),
            ("p", Restart, "a=down a=empty b=nofailover",        "outage"),
            ("p", Stop,    "a=down b=leaves",                    "outage"),
        ];
        for (name, cost, state, expected) in cases {
            assert_eq!(verdict(name, cost, state), expected, "{cost:?} {name}: {state}");
        }
    }
}
