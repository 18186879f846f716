//! The result for one cluster, with the fields of `quorate doctor --json`.

use quorate_planner::clients::service::Service;
use quorate_planner::facts::{Health, Process};
use serde::Serialize;

use crate::cluster::{Cluster, Contents, Member};
use crate::evidence::{self, Evidence};
use crate::gaps::{self, Gap};
use crate::metrics::{Percentiles, Window};
use crate::rules;
use crate::text::one_line;
use crate::timeline::Timeline;
use crate::written::Written;
use quorate_planner::Kind;

/// A cluster, its measurements and its findings.
#[derive(Debug, Clone, Serialize)]
pub struct Diagnosis {
    pub(crate) cluster: String,
    #[serde(flatten)]
    pub(crate) service: Service,
    pub(crate) quorum: bool,
    pub(crate) voters: usize,
    pub(crate) healthy: usize,
    pub(crate) members: Vec<Row>,
    /// The ages in seconds of the unplanned elections of the last ten minutes.
    pub(crate) elections: Vec<f64>,
    pub(crate) contents: Option<Contents>,
    /// What is wrong, causes first.
    pub findings: Vec<Written>,
    /// What could be better.
    pub advice: Vec<Written>,
    pub(crate) evidence: Vec<Evidence>,
    pub(crate) not_examined: Vec<Gap>,
    pub(crate) timeline: Option<Timeline>,
}

#[derive(Debug, Clone, Serialize)]
pub(crate) struct Row {
    pub(crate) host: String,
    pub(crate) name: String,
    pub(crate) runs_as: String,
    pub(crate) state: &'static str,
    pub(crate) release: Option<String>,
    pub(crate) store_bytes: Option<u64>,
    pub(crate) quota_bytes: u64,
    pub(crate) fsync_ms: Option<Percentiles>,
    pub(crate) commit_ms: Option<Percentiles>,
    pub(crate) round_trip_ms: Option<Percentiles>,
}

/// The state of a member that could not be asked, although it listens.
const REJECTS: &str = "TLS or login fails";

/// Applies all rules to a cluster.
pub fn diagnose(cluster: &Cluster) -> Diagnosis {
    let cluster = &cluster.measured();
    let not_examined = gaps::all(cluster);
    let found = rules::findings(cluster).into_iter().chain(gaps::as_finding(&not_examined));
    let written = found.map(|finding| Written::of(cluster, &finding));
    let (advice, findings) = written.partition(|it| it.kind == Kind::Advice);
    let voters = cluster.facts.cluster.members.iter().filter(|it| !it.learner);
    let healthy =
        voters.clone().filter(|it| matches!(it.health, Health::Healthy | Health::Behind(_))).count();
    Diagnosis {
        cluster: one_line(&cluster.inventory.cluster),
        service: cluster.service.clone(),
        quorum: cluster.facts.has_quorum(),
        voters: voters.count(),
        healthy,
        members: cluster.members.iter().map(|it| row(cluster, it)).chain(rows_of_pods(cluster)).collect(),
        elections: rules::elections(cluster),
        contents: cluster.contents.seen().cloned(),
        evidence: evidence::all(cluster),
        not_examined,
        timeline: cluster.past.as_ref().map(|past| Timeline::of(cluster, past)),
        findings,
        advice,
    }
}

fn row(cluster: &Cluster, member: &Member) -> Row {
    let entry = cluster.entry(&member.label);
    let state = match cluster.health(member) {
        _ if cluster.is_down(member) => "not running",
        _ if cluster.host(member).is_some_and(|it| it.process == Process::Frozen) => "frozen",
        _ if cluster.is_foreign(member) => "in another cluster",
        _ if entry.is_none() && !cluster.facts.cluster.members.is_empty() => "not a member",
        Health::Healthy if entry.is_some_and(|it| it.learner) => "learner",
        Health::Healthy if entry.is_none() => "serving",
        Health::Healthy if entry.map(|it| it.id) == cluster.facts.cluster.leader => "leader",
        Health::Healthy => "follower",
        Health::Behind(_) => "behind",
        Health::Rejects(_) => REJECTS,
        Health::NotServing(_) | Health::Silent | Health::Down | Health::Unreachable => "not serving",
    };
    let installed = || member.state.program.as_ref()?.release.clone();
    let on_disk = || Some(cluster.host(member)?.data.as_ref()?.store_size);
    Row {
        host: one_line(&member.label),
        name: one_line(member.setup.name()),
        runs_as: one_line(&member.setup.launcher_name()),
        state,
        release: member
            .status
            .as_ref()
            .map(|it| it.release.clone())
            .or_else(installed)
            .map(|it| one_line(&it)),
        store_bytes: member.status.as_ref().map(|it| it.size).or_else(on_disk),
        quota_bytes: member.quota(),
        fsync_ms: member.metrics.seen().and_then(Window::fsync),
        commit_ms: member.metrics.seen().and_then(Window::commit),
        round_trip_ms: Percentiles::of(member.state.peers.iter().flat_map(|it| &it.ms).copied().collect()),
    }
}

/// Nothing is measured in pods, so their rows have only what the planner knows.
fn rows_of_pods(cluster: &Cluster) -> impl Iterator<Item = Row> {
    let pods = cluster.inventory.hosts.iter().filter_map(|wanted| {
        Some((&wanted.name, cluster.facts.hosts.get(&wanted.name).filter(|report| report.pod.is_some())?))
    });
    pods.map(|(host, report)| {
        let (seen, entry) = (&cluster.facts.cluster, cluster.entry(host));
        let state = match entry {
            _ if report.process != Process::Running && report.pod.as_ref().is_some_and(|pod| pod.is_held) => {
                "held"
            }
            _ if report.process != Process::Running => "not running",
            None if seen.members.is_empty() => "not serving",
            None => "not a member",
            Some(entry) if entry.health != Health::Healthy => "not serving",
            Some(entry) if entry.learner => "learner",
            Some(entry) if Some(entry.id) == seen.leader => "leader",
            Some(_) => "follower",
        };
        Row {
            host: one_line(host),
            name: entry.map_or_default(|it| one_line(&it.name)),
            runs_as: "pod".to_owned(),
            state,
            release: entry.and_then(|it| seen.releases.get(&it.id)).map(ToString::to_string),
            store_bytes: entry.and_then(|it| it.size),
            quota_bytes: report.next_start.quota.unwrap_or(quorate_planner::DEFAULT_QUOTA),
            fsync_ms: None,
            commit_ms: None,
            round_trip_ms: None,
        }
    })
}

impl Diagnosis {
    /// Such as `2 of 3 voters are healthy`.
    pub(crate) fn summary(&self) -> String {
        let all_reject = !self.members.is_empty() && self.members.iter().all(|it| it.state == REJECTS);
        if self.quorum {
            format!("{} of {} voters healthy", self.healthy, self.voters)
        } else if all_reject || self.findings.first().is_some_and(|it| it.kind == Kind::Unknown) {
            "its state is unknown".to_owned()
        } else if self.findings.first().is_some_and(|it| it.kind == Kind::Slow) {
            "no quorum answers".to_owned()
        } else {
            "NO QUORUM".to_owned()
        }
    }

    /// The table of the members, with its heading.
    pub(crate) fn table(&self) -> Vec<[String; 8]> {
        let dash = |text: Option<String>| text.unwrap_or_else(|| "-".to_owned());
        let p99 = |it: Option<Percentiles>| dash(it.map(|it| crate::units::ms(it.p99)));
        let head = ["host", "state", "runs as", "version", "size", "fsync p99", "commit p99", "round trip"];
        let rows = self.members.iter().map(|it| {
            [
                it.host.clone(),
                // as the other screens call it; the JSON has etcd's word
                it.state.replace("follower", "voter"),
                it.runs_as.clone(),
                dash(it.release.clone()),
                dash(it.store_bytes.map(quorate_planner::size)),
                p99(it.fsync_ms),
                p99(it.commit_ms),
                dash(it.round_trip_ms.map(|it| crate::units::ms(it.p50))),
            ]
        });
        [head.map(str::to_owned)].into_iter().chain(rows).collect()
    }

    /// The headings and the lines that follow the findings, without the lines that these have.
    pub(crate) fn appendix(&self) -> Vec<(String, Vec<String>)> {
        let mut all: Vec<(String, Vec<String>)> = Vec::new();
        for Evidence { of, lines } in &self.evidence {
            let own = self.findings.iter().filter(|found| found.hosts.iter().any(|host| of.ends_with(host)));
            let is_new = |line: &&String| !own.clone().any(|found| found.evidence.contains(line));
            all.push((format!("Seen of {of}"), lines.iter().filter(is_new).cloned().collect()));
        }

        let unavailable = self.not_examined.iter().filter(|gap| !gap.timed_out);
        all.push(("Not examined".to_owned(), unavailable.map(Gap::text).collect()));
        all.retain(|(_, lines)| !lines.is_empty());
        all
    }

    /// The sentence for a cluster without findings.
    pub(crate) fn all_clear(&self) -> String {
        if self.timeline.as_ref().is_some_and(Timeline::has_trouble) {
            return "The cluster works now, but it has had trouble.".to_owned();
        }
        if self.members.iter().all(|it| it.runs_as == "pod") {
            return "No problem was found. Disks and the network are not measured in pods.".to_owned();
        }
        if !self.evidence.is_empty() {
            return "The cluster works, but check whether you intend what was seen above.".to_owned();
        }
        let is_idle = self.members.iter().all(|it| it.fsync_ms.is_none());
        format!(
            "No problem was found{}.{}",
            if self.not_examined.is_empty() { "" } else { " in what could be examined" },
            if is_idle {
                " No writes were seen meanwhile, so the speed of the disks is not known."
            } else {
                ""
            }
        )
    }
}
