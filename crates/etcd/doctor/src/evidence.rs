//! What was seen of each member and client that does not work.
//!
//! **Invariant:** no rule is asked, so a wrong or missing one hides nothing.

use std::collections::BTreeSet;

use quorate_host::Reading;
use quorate_host::clients::TracedProcess;
use quorate_host::excerpt::{is_complaint, last_distinct, printable};
use quorate_host::log::UNRECOGNIZED;
use quorate_host::surroundings::Line;
use quorate_planner::facts::Health;
use serde::Serialize;

use crate::cluster::{Cluster, Member};
use crate::text::one_line;

/// Seconds for which an error of a running member tells about its present state.
const RECENT: f64 = 180.0;

#[derive(Debug, Clone, Serialize)]
pub(crate) struct Evidence {
    /// Such as `etcd on db1`.
    pub(crate) of: String,
    pub(crate) lines: Vec<String>,
}

pub(crate) fn all(cluster: &Cluster) -> Vec<Evidence> {
    let logged = |lines: &[String]| lines.iter().map(|line| format!("its log: {line}")).collect::<Vec<_>>();
    let members = cluster.members.iter().map(|it| (format!("etcd on {}", it.label), of_member(cluster, it)));
    let pods = cluster.facts.hosts.values().filter_map(|report| report.pod.as_ref()).map(|pod| {
        let probe = Vec::from_iter(pod.unready.as_ref().map(|why| format!("it is not ready: {why}")));
        (format!("the pod {}", pod.name), [logged(&pod.errors), probe].concat())
    });
    let clients = cluster.traces.iter().map(|(name, trace)| {
        let log = match &trace.log {
            _ if trace.process != TracedProcess::InDoubt && trace.unreached.is_none() => Vec::new(),
            Reading::Seen(lines) => logged(lines),
            Reading::Absent => vec!["no log of it was found".to_owned()],
            Reading::Unknown(why) => vec![format!("its log was not read, since {why}")],
        };
        let unreached = Vec::from_iter(trace.unreached.clone());
        (name.clone(), [log, trace.notes.clone(), trace.differences.clone(), unreached].concat())
    });

    let each = members.chain(pods).chain(clients).filter(|(_, lines)| !lines.is_empty());
    each.map(|(of, lines)| Evidence {
        of: one_line(&of),
        lines: lines.iter().map(|it| one_line(it)).collect(),
    })
    .collect()
}

/// Of a member that works, only the settings that are written and not in effect, and what it keeps rejecting.
fn of_member(cluster: &Cluster, member: &Member) -> Vec<String> {
    let seen = &cluster.facts.cluster;
    let works = *cluster.health(member) == Health::Healthy
        && !seen.no_space
        && !seen.corrupt
        && !cluster.is_foreign(member);

    // A member logs why it rejects a client.
    let mut lines =
        if works && cluster.traces.is_empty() { repeated(cluster, member) } else { errors(member, works) };
    lines.extend(refused_requests(member));
    if works && let Some(line) = member.logged(RECENT, &["verification error", "verification failure"]).last()
    {
        lines.push(format!(
            "it has rejected a signature, so somebody has another key or CA: {}",
            printable(&line.text)
        ));
    }
    lines.extend(
        member.setup.pending().into_iter().chain(member.setup.ignored()).map(|line| printable(&line)),
    );
    lines.extend(member.state.ignored.iter().map(|line| printable(line)));
    lines.extend(unrecognized(member));
    lines.extend(member.state.unused.iter().map(|path| {
        format!(
            "{path} has settings, but the {} does not read it: move them into a file that it reads",
            member.setup.launcher_name()
        )
    }));
    let unused = member.setup.launcher.proxies.iter().filter(|it| !member.state.proxies.contains(it));
    lines.extend(proxies("its next start gets", unused));
    if !works {
        let peer = member.setup.peer();
        if crate::setup::is_loopback(&peer) && seen.members.len() > 1 {
            lines.push(format!("its peer URL is {peer}, which no other host can reach"));
        }
        lines.extend(last_words(member));
        lines.extend(proxies("its process has", member.state.proxies.iter()));
        lines.extend(unlike_the_others(cluster, member).iter().map(|line| printable(line)));
        lines.extend(member.state.newer.iter().map(|path| format!("{path} is newer than its process")));
        let filters =
            member.state.filters.seen().into_iter().flat_map(|it| it.nft.iter().chain(&it.iptables));
        let drops =
            filters.filter(|rule| ["drop", "reject"].iter().any(|it| rule.to_lowercase().contains(it)));
        let has_failed =
            cluster.members.iter().flat_map(|it| &it.state.peers).any(|probe| probe.ms.is_empty());
        lines.extend(
            drops.filter(|_| has_failed).take(3).map(|rule| format!("its packet filter has: {rule}")),
        );
    }
    lines
}

fn proxies<'a>(beginning: &str, variables: impl Iterator<Item = &'a String>) -> Option<String> {
    let all: Vec<&str> = variables.map(String::as_str).collect();
    let sentence = format!("{beginning} {}, which count for its peers, too", all.join(", "));
    (!all.is_empty()).then(|| printable(&sentence))
}

/// The complaints that go on while all members work, so that they are about somebody else.
fn repeated(cluster: &Cluster, member: &Member) -> Vec<String> {
    let is_present = |line: &&Line| line.age.is_some_and(|age| age < 10.0) && is_complaint(&line.text);
    let present: Vec<&str> =
        member.log_since_ready().iter().filter(is_present).map(|line| line.text.as_str()).collect();
    let all_work = cluster.facts.cluster.members.iter().all(|entry| entry.health == Health::Healthy);

    let lines = last_distinct(present.iter().copied().filter(|_| all_work));
    let goes_on = present.len() >= 5 * lines.len();
    lines.iter().filter(|_| goes_on).map(|line| format!("its log, again and again: {line}")).collect()
}

/// etcd logs nothing for a request that exceeds one of its limits.
fn refused_requests(member: &Member) -> Vec<String> {
    const HANDLED: &str = "grpc_server_handled_total{grpc_code=";
    let Some(window) = member.metrics.seen() else { return Vec::new() };
    let sentence = |(labels, _): (&str, f64)| {
        let mut values = labels.split('"').skip(1).step_by(2);
        let (code, method) = (values.next()?, values.next()?);
        let count = window.growth(&format!("{HANDLED}{labels}"));
        (count > 0.0 && code == "InvalidArgument" && ["Put", "Txn"].contains(&method)).then(|| {
            format!("it has refused {count} requests {method} meanwhile with {code}, as it does beyond max-txn-ops or max-request-bytes")
        })
    };
    window.after.below(HANDLED).filter_map(sentence).collect()
}

pub(crate) fn errors(member: &Member, works: bool) -> Vec<String> {
    // An orderly stop breaks each connection, and etcd complains of that.
    let all = member.log_since_ready();
    let last =
        |signs: [&str; 2]| all.iter().rposition(|line| signs.iter().any(|sign| line.text.contains(sign)));
    let all = match (
        last(["signal; shutting down", "signal, shutting down"]),
        last(["Stopped ", "closed etcd server"]),
    ) {
        (Some(begin), Some(end)) if begin < end => [&all[..begin], &all[end..]].concat(),
        _ => all.to_vec(),
    };

    // The last minutes of a member that has ended may be long ago.
    let end = all.last().filter(|_| member.setup.pid().is_none()).and_then(|line| line.age).unwrap_or(0.0);
    let tells = |line: &&Line| {
        let is_recent = line.age.is_none_or(|age| age < end + RECENT);
        let is_of_client = ["rejected", "auth", "permission"].iter().any(|word| line.text.contains(word));
        is_recent && is_complaint(&line.text) && (is_of_client || !works)
    };

    // Last, so that no later complaint pushes it out.
    let lines = all.iter().filter(tells).chain(member.last_error()).map(|line| line.text.as_str());
    last_distinct(lines).iter().map(|line| format!("its log: {line}")).collect()
}

/// The URLs on which a start has failed, or the last line of a process that runs without a complaint.
fn last_words(member: &Member) -> Vec<String> {
    let urls = member.setup.all_current().iter().filter(|(name, _)| name.starts_with("listen-"));
    let lines = match member.last_error() {
        Some(error) if error.text.contains("listen") => {
            urls.map(|(name, value)| format!("{name}: {value}")).collect()
        }
        None if member.setup.pid().is_some() && errors(member, false).is_empty() => {
            let last = member.log_since_ready().iter().rev().take(3).rev();
            last.map(|line| format!("the end of its log: {}", line.text)).collect()
        }
        _ => Vec::new(),
    };
    lines.iter().map(|line| printable(line)).collect()
}

fn unrecognized(member: &Member) -> Option<String> {
    let logged = member.lines().iter().filter_map(|line| Some(line.text.split_once(UNRECOGNIZED)?.1));
    let is_set = |name: &&str| member.setup.launcher.variables.iter().any(|(set, _)| set == name);
    let names: BTreeSet<&str> = logged.map(|name| name.trim_matches([':', ' '])).filter(is_set).collect();
    (!names.is_empty()).then(|| format!("etcd does not know {}", Vec::from_iter(names).join(", ")))
}

/// The settings in which all others agree and this member does not, and those that it must not share with them.
fn unlike_the_others(cluster: &Cluster, member: &Member) -> Vec<String> {
    let others: Vec<&Member> =
        cluster.others(member).filter(|it| !it.setup.all_current().is_empty()).collect();
    let Some(first) = others.first().filter(|_| !member.setup.all_current().is_empty()) else {
        return Vec::new();
    };
    let shape = |of: &Member, name: &str| {
        let value = of.setup.current(name)?;
        if name.starts_with("initial-cluster") {
            return Some(Vec::from_iter(value.split(',').collect::<BTreeSet<_>>()).join(","));
        }
        let hosts = [of.setup.peer(), of.setup.client()].map(|url| url.address().host.clone());
        Some(
            hosts
                .iter()
                .fold(value.to_owned(), |value, host| value.replace(host, "@"))
                .replace(of.setup.name(), "@"),
        )
    };

    let names: BTreeSet<&String> =
        [member, first].into_iter().flat_map(|it| it.setup.all_current().keys()).collect();
    let differs = |name: &&String| {
        let usual = shape(first, name);
        member.setup.current(name) != first.setup.current(name)
            && shape(member, name) != usual
            && others.iter().all(|other| shape(other, name) == usual)
    };
    let sentence = |name: &String| {
        let [own, usual] = [member, first].map(|it| it.setup.current(name).unwrap_or("not set"));
        format!("{name}: {own} here, and {usual} on {}", first.label)
    };
    let mut lines: Vec<String> = names.into_iter().filter(differs).map(sentence).collect();

    for name in ["name", "initial-advertise-peer-urls"] {
        let Some(own) = member.setup.current(name) else { continue };
        let twin = others.iter().find(|other| other.setup.current(name) == Some(own));
        lines.extend(twin.map(|twin| format!("{name}: {own} here, and the same on {}", twin.label)));
    }
    lines
}
