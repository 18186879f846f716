//! The report of `etcd-check.yml`: the planner's findings, and what its tasks have measured on the hosts.

use std::collections::{BTreeMap, BTreeSet};

use quorate_planner::clients::{Fault, Severity};
use quorate_planner::facts::{Health, Member};
use quorate_planner::{Cure, Due, Facts, Finding, Hazard, Inventory, Kind, Limits, Reason, Request, advise};
use serde::Deserialize;

use crate::limits::{far_hosts, longest_round_trip};
use crate::metrics::Metrics;
use crate::units::date;
use quorate_host::surroundings::{Certificate, Probe, Surroundings};

/// The arguments of the module `etcd_check`.
#[derive(Debug, Deserialize)]
pub struct Measured {
    state: Quoted,
    hosts: Vec<Host>,
    /// `etcd_zone` of each host of the cluster; empty if it has none.
    zones: Vec<(String, String)>,
}

/// What the report quotes from the result of `etcd_info`.
#[derive(Debug, Deserialize)]
struct Quoted {
    alarms: Vec<String>,
    why: Vec<String>,
    /// Why the members could not be asked; empty if they could.
    #[serde(default)]
    unknown: String,
}

#[derive(Debug, Deserialize)]
struct Host {
    name: String,
    peer: String,
    /// `None` if the host is unreachable.
    survey: Option<Surroundings>,
    metrics: Vec<String>,
    lacks_authentication: bool,
    /// The findings about clients.
    stale: Vec<String>,
    limits: Limits,
    /// Seconds that a write to the log may take on average.
    fsync: f64,
    heartbeat: u64,
    election: u64,
}

/// What the controller has found besides.
#[derive(Debug, Default)]
pub struct Known {
    /// The planner's facts.
    pub facts: Facts,
    /// The inventory of the cluster.
    pub inventory: Inventory,
    /// How the member of each host answers, in the words of `etcd_info`.
    pub conditions: BTreeMap<String, String>,
    /// What is wrong with its clients.
    pub faults: Vec<Fault>,
    /// The hosts whose data differs.
    pub differing: Vec<String>,
    /// The options of each command, each with a space in front.
    pub options: String,
    /// The time, in seconds since 1970.
    pub now: i64,
}

impl Known {
    /// The members that answer.
    fn answering(&self) -> impl Iterator<Item = &Member> {
        self.facts.cluster.members.iter().filter(|it| self.facts.cluster.stores.contains_key(&it.id))
    }

    /// The sentence with a command, if the planner accepts it.
    fn next(&self, cure: Cure) -> String {
        let advice = advise(&self.facts, &self.inventory, cure);
        advice.map_or_default(|advice| advice.sentence(&self.options))
    }

    fn fault(&self, fault: &Fault) -> String {
        let next = fault.finding(&|cure| advise(&self.facts, &self.inventory, cure)).advice;
        format!("{fault}{}", next.sentence(&self.options))
    }
}

/// What is wrong.
#[derive(Debug, PartialEq, Eq)]
pub struct Report {
    /// By host.
    pub findings: BTreeMap<String, Vec<String>>,
    /// Of the cluster as a whole, and of its clients. Advice is left out.
    pub general: Vec<String>,
    /// The state of the cluster, then all findings.
    pub lines: Vec<String>,
}

impl Measured {
    /// The planner's facts with the certificates that only these tasks read.
    fn facts(&self, known: &Known) -> Facts {
        let mut facts = known.facts.clone();
        for host in &self.hosts {
            let Some(next) = facts.hosts.get_mut(&host.name).map(|it| &mut it.next_start) else { continue };
            for it in host.survey.iter().flat_map(|survey| &survey.certificates) {
                let end = if it.is_ca { &mut next.ca_ends } else { &mut next.certificate_ends };
                *end = end.iter().copied().chain(it.not_after).min();
            }
        }
        facts
    }

    /// For a finding about the end of certificates: each file that it concerns, with its host.
    fn files(&self, known: &Known, problem: &Finding) -> Vec<(String, String)> {
        let is_ca = match &*problem.reason {
            Reason::Due(Due::CaExpiring { .. }) => true,
            Reason::Due(Due::Expiring { .. })
            | Reason::CertificatesExpired(_)
            | Reason::Hazard { hazard: Hazard::Expired(_), .. } => false,
            _ => return Vec::new(),
        };
        let line = |certificate: &Certificate| {
            let end = known.inventory.limits.early_end(certificate.not_after, known.now)?;
            let verb = if end <= known.now { "EXPIRED" } else { "expires" };
            Some(format!("{} {verb} on {}{}", certificate.path, date(end), problem.next(&known.options)))
        };
        let of_host = |host: &Host| -> Vec<(String, String)> {
            let all = host.survey.iter().flat_map(|survey| &survey.certificates);
            all.filter(|it| it.is_ca == is_ca).filter_map(line).map(|it| (host.name.clone(), it)).collect()
        };
        self.hosts.iter().flat_map(of_host).collect()
    }

    /// Adds the measurements to the planner's findings.
    pub fn judge(&self, known: &Known) -> Report {
        let (mut lines, mut findings) = (self.summary(known), BTreeMap::new());
        let (mut due, mut general) = (Vec::new(), Vec::new());
        for problem in quorate_planner::findings(&self.facts(known), &known.inventory) {
            let files = self.files(known, &problem);
            match &*problem.reason {
                Reason::Due(_) if !files.is_empty() => {}
                Reason::Due(Due::Odd { .. }) if problem.kind == Kind::Advice => {
                    lines.push(problem.text(&known.options));
                }
                Reason::Due(_) if !problem.hosts.is_empty() => {
                    due.extend(problem.hosts.iter().map(|host| (host.clone(), problem.text(&known.options))));
                }
                _ => {
                    lines.push(problem.text(&known.options));
                    general.extend((problem.kind != Kind::Advice).then(|| problem.text(&known.options)));
                }
            }
            for file in files {
                due.extend((!due.contains(&file)).then_some(file));
            }
        }
        let has_line =
            |fault: &Fault| *fault == Fault::AuthOff && self.hosts.iter().any(|it| it.lacks_authentication);
        for fault in known.faults.iter().filter(|it| it.severity() < Severity::Omitted && !has_line(it)) {
            lines.push(known.fault(fault));
            general.push(known.fault(fault));
        }
        for host in &self.hosts {
            let found = match &host.survey {
                None => vec!["the host is unreachable".to_owned()],
                Some(survey) => [
                    member(host, known, &self.state),
                    self.network(host, known),
                    surroundings(host, survey),
                    due.iter().filter(|(name, _)| *name == host.name).map(|(_, line)| line.clone()).collect(),
                    host.stale.clone(),
                ]
                .concat(),
            };
            lines.extend(found.iter().map(|finding| format!("{}: {finding}", host.name)));
            findings.insert(host.name.clone(), found);
        }
        Report { findings, general, lines }
    }

    fn summary(&self, known: &Known) -> Vec<String> {
        let (name, cluster, Quoted { alarms, why, unknown }) =
            (&known.inventory.cluster, &known.facts.cluster, &self.state);
        let (members, quorum) = (&cluster.members, known.facts.has_quorum());
        let voters = members.iter().filter(|it| !it.learner).count();
        let serving: Vec<&Member> = members.iter().filter(|it| !it.learner && is_healthy(it)).collect();
        let count = quorate_planner::quorum::VoterCount::new(serving.len(), voters);
        let mut lines = vec![match count.spare() {
            _ if !quorum && !unknown.is_empty() => {
                format!("cluster {name}: UNKNOWN, no member could be asked")
            }
            _ if !quorum => format!("cluster {name}: NO QUORUM"),
            0 => format!("cluster {name}: {} of {voters} voters are healthy, NONE may fail", serving.len()),
            spare => format!(
                "cluster {name}: {} of {voters} voters are healthy, {spare} more may fail",
                serving.len()
            ),
        }];
        let releases: BTreeSet<String> = cluster.releases.values().map(ToString::to_string).collect();
        let leader = members.iter().find(|it| Some(it.id) == cluster.leader).map_or("none", |it| &it.name);
        lines.extend(
            (!releases.is_empty())
                .then(|| format!("leader {leader}, version {}", Vec::from_iter(releases).join(" and "))),
        );
        lines.extend(why.iter().filter(|_| known.answering().next().is_none()).cloned());
        lines.extend(alarms.iter().map(|alarm| format!("ALARM {alarm}")));
        let learners: Vec<&str> = members.iter().filter(|it| it.learner).map(|it| it.name.as_str()).collect();
        lines.extend((!learners.is_empty()).then(|| format!("learners: {}", learners.join(", "))));
        for (at, (_, zone)) in self.zones.iter().enumerate().filter(|(_, (_, zone))| !zone.is_empty()) {
            let there = serving.iter().filter(|it| self.zones.contains(&(it.label(), zone.clone()))).count();
            if there > 0
                && serving.len() - there < count.need
                && self.zones[..at].iter().all(|(_, other)| other != zone)
            {
                lines.push(format!("zone {zone} must not fail, since {there} of {voters} voters are there"));
            }
        }
        lines
    }

    fn network(&self, host: &Host, known: &Known) -> Vec<String> {
        let (longest, heartbeat) = (longest_round_trip(host.heartbeat, host.election), host.heartbeat);
        let fastest = |host| ways(host, known).filter_map(|(_, probe)| probe.fastest()).collect::<Vec<f64>>();
        let round_trips: Vec<(&str, Vec<f64>)> =
            self.hosts.iter().map(|it| (it.name.as_str(), fastest(it))).collect();
        let far = far_hosts(&round_trips, longest);
        let is_far = far.contains(&host.name.as_str());
        let finding = |(other, probe): (&Member, &Probe)| {
            let place = probe
                .url
                .parse::<quorate_planner::endpoint::Endpoint>()
                .map_or(probe.url.clone(), |url| url.address().to_string());
            match probe.fastest() {
                None => Some(format!(
                    "cannot connect to {} at {place}: the next election or snapshot may fail",
                    other.name
                )),
                Some(_) if probe.drops_large => {
                    Some(format!("the path to {place} drops large packets: check its MTU"))
                }
                Some(ms) => (ms > longest && !is_far && !far.contains(&other.label().as_str())).then(|| {
                    format!("slow network: {ms:.0} ms to {place}, with a heartbeat of {heartbeat} ms")
                }),
            }
        };
        let best = fastest(host).into_iter().reduce(f64::min).filter(|_| is_far);
        let to_all = best.map(|ms| {
            format!(
                "slow network: {ms:.0} ms or more to every other member, with a heartbeat of {heartbeat} ms"
            )
        });
        ways(host, known).filter_map(finding).chain(to_all).collect()
    }
}

fn is_healthy(member: &Member) -> bool {
    matches!(member.health, Health::Healthy | Health::Behind(_))
}

fn member(host: &Host, known: &Known, state: &Quoted) -> Vec<String> {
    let (name, members) = (&host.name, &known.facts.cluster.members);
    let health = match members.iter().find(|it| it.peer_urls.contains(&host.peer)) {
        _ if !state.unknown.is_empty() => Some("the member could not be asked".to_owned()),
        _ if known.answering().next().is_none() => Some("no member answers".to_owned()),
        None => Some("the host is not in the cluster's member list".to_owned()),
        Some(it) if is_healthy(it) || it.learner => None,
        Some(_) => known.conditions.get(name).map(|it| format!("the member is not healthy: {it}")),
    };
    let found = [
        health,
        host.lacks_authentication.then(|| known.fault(&Fault::AuthOff)),
        known.differing.contains(name).then(|| {
            let replace = Request::Replace { hosts: vec![name.clone()], discard_data: true };
            // for the alarm, the planner has a finding with its own cure
            let next = (!known.facts.cluster.corrupt).then(|| known.next(Cure::Request(replace)));
            format!("ITS DATA DIFFERS from that of the other members{}", next.unwrap_or_default())
        }),
    ];
    found.into_iter().flatten().collect()
}

/// The connections of a host to the other members that answer.
fn ways<'a>(host: &'a Host, known: &'a Known) -> impl Iterator<Item = (&'a Member, &'a Probe)> {
    known.answering().filter(|it| it.label() != host.name).filter_map(|it| {
        Some((it, host.survey.as_ref()?.peers.iter().find(|probe| Some(&probe.url) == it.peer_urls.first())?))
    })
}

fn surroundings(host: &Host, survey: &Surroundings) -> Vec<String> {
    let metrics = Metrics::parse(&host.metrics.join("\n"));
    let total =
        |name: &str| metrics.get(&format!("etcd_disk_wal_fsync_duration_seconds_{name}")).unwrap_or(0.0);
    let fsync = Some(total("sum") / total("count").max(1.0)).filter(|it| *it > host.fsync);
    let slow = fsync.map(|it| {
        format!("slow disk: a write to the log takes {:.1} ms on average since etcd started", it * 1000.0)
    });
    let skew =
        survey.clock.sent.map(|sent| survey.clock.began - sent).filter(|it| it.abs() > host.limits.skew);
    let clock = skew.map(|it| {
        format!(
            "the clock is {:.1} s {} the controller's",
            it.abs(),
            if it > 0.0 { "ahead of" } else { "behind" }
        )
    });
    slow.into_iter().chain(clock).collect()
}
