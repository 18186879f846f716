//! Advice on members whose release lacks a fix for data or permissions, and on the age of the table that says so.

use quorate_planner::known::{Defect, KNOWN};
use quorate_planner::{Advice, Cure, Kind, Release, Request, Runtime, WantedHost, advise};

use crate::cause::Cause;
use crate::cluster::{Cluster, Member};
use crate::treatment::{Finding, Step, Treat as _, finding};

pub(super) fn findings(cluster: &Cluster) -> Vec<Finding> {
    let today = jiff::Timestamp::from_second(cluster.now)
        .map(|now| now.to_zoned_datetime(jiff::tz::TimeZone::UTC).date());
    let stale = today.ok().and_then(|today| KNOWN.staleness(today)).map(|why| {
        finding(Kind::Advice, Cause::OldTable(why)).provided("update Quorate; to check").only(Step::Repeat)
    });
    cluster.members.iter().filter_map(|member| missing_fixes(cluster, member)).chain(stale).collect()
}

fn missing_fixes(cluster: &Cluster, member: &Member) -> Option<Finding> {
    let runs = Release::parse(&member.status.as_ref()?.release)?;
    let newest = runs.newest()?;
    let all = [("it", runs.data_faults()), ("with authentication, a user", runs.holes())];
    let line = |(who, faults): (&str, Vec<&Defect>)| {
        let faults: Vec<&str> = faults.iter().map(|fault| fault.can.as_str()).collect();
        (!faults.is_empty()).then(|| format!("{who} can {}", faults.join("; ")))
    };
    let evidence: Vec<String> = all.into_iter().filter_map(line).collect();
    if evidence.is_empty() {
        return None;
    }

    let found = finding(Kind::Advice, Cause::LacksFixes(runs)).on(member).shown_by(evidence);
    Some(match upgrade(cluster, newest) {
        Some(advice) => found.follow(&advice),
        None => found.provided(format!("upgrade etcd to {newest} or later; to check")).only(Step::Repeat),
    })
}

/// Only for members that get official releases: what a repository or a registry offers is not known.
fn upgrade(cluster: &Cluster, to: Release) -> Option<Advice> {
    let name = |host: &WantedHost| {
        (!host.keeps_files && !host.takes_packages && host.runtime == Runtime::Systemd)
            .then(|| host.name.clone())
    };
    let hosts = cluster.inventory.hosts.iter().map(name).collect::<Option<_>>()?;
    advise(
        &cluster.facts,
        &cluster.inventory,
        Cure::Request(Request::Upgrade { hosts, to, downgrade: false }),
    )
    .ok()
}
