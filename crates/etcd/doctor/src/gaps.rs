//! What could not be examined. A reading that has timed out is a finding; one that is not possible there is only named.

use quorate_host::Unread;
use quorate_planner::Kind;
use quorate_settings::trial::{Trial, is_late};
use serde::Serialize;

use crate::cause::Cause;
use crate::cluster::{Cluster, Member};
use crate::text::one_line;
use crate::timeline::HostLog;
use crate::treatment::{Finding, Step, Treat as _, finding};

#[derive(Debug, Clone, Serialize)]
pub(crate) struct Gap {
    /// Empty for the whole cluster.
    hosts: Vec<String>,
    what: String,
    why: String,
    pub(crate) timed_out: bool,
}

impl Gap {
    pub(crate) fn text(&self) -> String {
        let place =
            if self.hosts.is_empty() { String::new() } else { format!(" on {}", self.hosts.join(", ")) };
        format!("{}{place}, since {}", self.what, self.why)
    }
}

pub(crate) fn all(cluster: &Cluster) -> Vec<Gap> {
    let mut gaps: Vec<Gap> = Vec::new();
    let mut add = |host: Option<&str>, what: &str, unread: &Unread| {
        let (host, why) = (host.map(one_line), one_line(&unread.to_string()));
        match gaps.iter_mut().find(|gap| gap.what == what && gap.why == why) {
            Some(same) => same.hosts.extend(host),
            None => gaps.push(Gap {
                hosts: Vec::from_iter(host),
                what: what.to_owned(),
                why,
                timed_out: unread.may_succeed_later(),
            }),
        }
    };

    for member in &cluster.members {
        for (what, why) in of_member(cluster, member) {
            add(Some(&member.label), what, &why);
        }
    }

    // A host without a login has a finding of its own.
    for (host, why) in &cluster.facts.unexamined {
        if cluster.member(host).is_none() && cluster.unexamined.iter().all(|failed| failed.host != *host) {
            add(Some(host), "the member", &Unread::Unfinished(why.clone()));
        }
    }

    for HostLog { host, log, .. } in cluster.past.iter().flat_map(|it| &it.logs) {
        if let Some(why) = log.unread() {
            add(Some(host), "what has happened", why);
        }
    }

    for (client, trace) in &cluster.traces {
        if let Some(why) = trace.unfinished() {
            add(None, &one_line(client), why);
        }
    }

    if let Some(why) = cluster.differing.unread().filter(|_| cluster.facts.has_quorum()) {
        add(None, "whether the members have the same data", why);
    }
    if let Some(why) = cluster.contents.unread().filter(|_| cluster.is_store_full()) {
        add(None, "what fills the database", why);
    }
    gaps
}

fn of_member(cluster: &Cluster, member: &Member) -> Vec<(&'static str, Unread)> {
    let state = &member.state;
    let mut readings = match state.load.unread() {
        None => vec![
            ("the log", state.log.unread()),
            ("the packet filters", state.filters.unread()),
            ("the permissions of its files", state.access.unread()),
        ],
        why => vec![("the log, the files, the load and the network", why)],
    };
    readings.extend(member.unread.iter().map(|why| ("some containers, units or files", Some(why))));
    readings.push(("the metrics", member.metrics.unread().filter(|_| cluster.is_healthy(member))));
    let mut all: Vec<_> = readings.into_iter().filter_map(|(what, why)| Some((what, why?.clone()))).collect();

    if cluster.host(member).is_none() {
        let why = cluster
            .facts
            .unexamined
            .get(&member.label)
            .map_or("the host has not reported it", String::as_str);
        all.push(("the data", Unread::Unfinished(why.to_owned())));
    }
    if let Trial::Inconclusive(why) = &member.trial {
        let unread = if is_late(why) { Unread::Unfinished } else { Unread::Unavailable };
        all.push(("the next start", unread(why.clone())));
    }
    all
}

pub(crate) fn as_finding(gaps: &[Gap]) -> Option<Finding> {
    let unfinished = gaps.iter().filter(|gap| gap.timed_out).map(Gap::text);
    let found = finding(Kind::Unknown, Cause::Unfinished).shown_by(unfinished);
    (!found.evidence.is_empty()).then(|| found.provided("to try again").only(Step::Repeat))
}
