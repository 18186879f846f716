//! Decides from which host's data `etcd-recover.yml` creates a new cluster after a majority of members has lost its
//! data, or why it must not.
//!
//! In: the reports of the cluster and of each host ([`RecoveryInput`]). Out: a [`Recovery`]. The role `etcd_recover`
//! calls this through the lookup `quorate.etcd_recovery`.
//!
//! **Invariants.** Pure: no clock, no I/O.
//!
//! * The survivor has the latest entry: the higher term of the last entry, then the higher index, as in raft elections.
//!   So of all writes that were confirmed to a client, it has every one that any host of this run has.
//! * Data of different clusters is never compared.
//! * If a majority has its data and can start, no data is given up.

use serde::{Deserialize, Serialize};

use super::outage::rank;
use super::setup::ClusterReport;
use super::{LogEnd, Rule, holds};

/// The input of the decision.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct RecoveryInput {
    /// The cluster's name in the inventory.
    pub cluster_name: String,
    /// `etcd_recover`: the name of the cluster to recover; empty to show the data only.
    pub confirmed: String,
    /// `etcd_fenced`: hosts that are off and stay off.
    pub fenced: Vec<String>,
    /// Hosts whose members are learners in the inventory.
    pub learners: Vec<String>,
    /// The members are static pods.
    pub static_pods: bool,
    /// The port for connections between members.
    pub peer_port: String,
    /// The path of the CA certificate on the controller.
    pub ca: String,
    /// The report of the cluster's members.
    pub cluster: ClusterReport,
    /// All hosts of the cluster, in the order of the inventory.
    pub hosts: Vec<SurvivorState>,
}

/// The state of one host.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct SurvivorState {
    /// The host's name in the inventory.
    pub host: String,
    /// The host can be queried.
    pub answers: bool,
    /// An etcd process runs there.
    pub runs: bool,
    /// The end of its write-ahead log.
    pub log: Option<LogEnd>,
    /// A recovery was interrupted here, and the host's member runs as a one-member cluster.
    pub forced: bool,
    /// The member trusts another CA.
    pub distrusts: bool,
}

/// The decision.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Recovery {
    /// The host from whose data the new cluster is created; empty if there is none.
    pub survivor: String,
    /// Hosts that cannot be queried.
    pub silent: Vec<String>,
    /// The state of each host, as shown to the user.
    pub lines: Vec<String>,
    /// Why the cluster must not be recovered.
    pub refusals: Vec<String>,
}

impl SurvivorState {
    /// The end of the log, if the log has any entry.
    fn log(&self) -> Option<&LogEnd> {
        self.log.as_ref().filter(|log| !log.is_blank())
    }
}

impl RecoveryInput {
    /// Decides from whose data a new cluster can be created, and whether it may be.
    pub fn decide(&self) -> Recovery {
        Recovery {
            survivor: self.survivor().map(|it| it.host.clone()).unwrap_or_default(),
            silent: self.unreachable().into_iter().map(str::to_owned).collect(),
            lines: self.lines(),
            refusals: self.refusals(),
        }
    }

    fn is_voter(&self, host: &str) -> bool {
        let is_learner = |member: &super::setup::MemberReport| member.learner && member.host == host;
        !self.learners.iter().any(|it| it == host) && !self.cluster.members.iter().any(is_learner)
    }

    /// The host with the latest entry. If several have it, a voter is preferred to a learner, then the first in the
    /// inventory.
    fn survivor(&self) -> Option<&SurvivorState> {
        let learners_last = !holds(Rule::LearnersToo);
        let weight = |it: &&SurvivorState| {
            let votes = self.is_voter(&it.host);
            (learners_last && votes, it.log().map(rank), votes)
        };
        self.hosts.iter().rev().filter(|it| it.log().is_some()).max_by_key(weight)
    }

    fn unreachable(&self) -> Vec<&str> {
        self.hosts.iter().filter(|it| !it.answers).map(|it| it.host.as_str()).collect()
    }

    /// Voters that still have their data.
    fn with_data(&self) -> impl Iterator<Item = &SurvivorState> {
        self.hosts.iter().filter(|it| it.log().is_some() && self.is_voter(&it.host))
    }

    /// Whether this number is more than half of the voters.
    fn is_majority(&self, count: usize) -> bool {
        let voters = self.hosts.iter().filter(|it| !self.learners.contains(&it.host)).count();
        count > voters / 2
    }

    /// Whether a majority runs, but its members cannot reach each other: their addresses have changed, or a port is
    /// closed. All their logs can be compared, so the survivor has every write that was ever confirmed.
    fn is_disconnected_majority(&self) -> bool {
        !self.cluster.quorum && self.is_majority(self.with_data().filter(|it| it.runs).count())
    }

    fn lines(&self) -> Vec<String> {
        let quorum = if self.cluster.quorum { "a quorum" } else { "no quorum" };
        let mut lines = vec![format!("the cluster has {quorum}: {}", self.cluster.why.join("; "))];
        let survivor = self.survivor().map(|it| it.host.as_str());
        for it in &self.hosts {
            let what = match it.log() {
                Some(log) => {
                    let kind = if self.is_voter(&it.host) { "voter" } else { "learner" };
                    format!("{kind}, last log entry {} in term {}", log.index, log.term)
                }
                None if it.answers => "no data; if a disk is missing on this host, mount it first".to_owned(),
                None => "no answer".to_owned(),
            };
            let loses = survivor == Some(it.host.as_str())
                && !self.cluster.quorum
                && !self.is_disconnected_majority();
            let end = if loses { " — a recovery loses all later writes" } else { "" };
            lines.push(format!("{}: {what}{end}", it.host));
        }
        lines.push(format!("host with the newest data: {}", survivor.unwrap_or("none")));
        if self.is_disconnected_majority() {
            lines.push(format!(
                "a majority of the members is running, but they cannot reach each other. If port {} is open between \
                 them, their addresses have changed since they joined. In this case, a recovery loses no writes",
                self.peer_port
            ));
        }
        lines
    }

    fn refusals(&self) -> Vec<String> {
        let mut refusals = Vec::new();
        if !["", self.cluster_name.as_str()].contains(&self.confirmed.as_str()) {
            refusals.push(format!(
                "etcd_recover must be the cluster's name, {}, not {}",
                self.cluster_name, self.confirmed
            ));
        }
        if self.static_pods && !self.confirmed.is_empty() {
            let text = "cannot recover static pods, since their hosts have no other way to run etcd: restore a snapshot with etcd-restore.yml";
            refusals.push(text.to_owned());
        }
        if self.cluster.quorum {
            return refusals;
        }
        if self.survivor().is_none() {
            // a restore loses the later writes, which a host that does not answer may still have
            refusals.push(match self.unreachable().join(", ").as_str() {
                "" => "no host has any data left: restore a snapshot with etcd-restore.yml".to_owned(),
                hosts => format!(
                    "no data was found, but there is no answer from {hosts}: start these hosts, or repair ssh to them. \
                     If their data is lost, restore a snapshot with etcd-restore.yml"
                ),
            });
        }
        let unreachable: Vec<&str> =
            self.unreachable().into_iter().filter(|host| !self.fenced.iter().any(|it| it == host)).collect();
        if !unreachable.is_empty() && !self.confirmed.is_empty() {
            refusals.push(format!(
                "no answer from {}: if etcd started again there, it would run a second cluster. Make sure that these \
                 hosts stay off, then confirm it: -e etcd_fenced={}",
                unreachable.join(", "),
                self.unreachable().join(",")
            ));
        }
        // an interrupted recovery is completed
        if self.hosts.iter().any(|it| it.forced) {
            return refusals;
        }
        refusals.extend(self.refuse_certificates());
        refusals.extend(self.refuse_two_clusters());
        let with_data: Vec<&str> = self.with_data().map(|it| it.host.as_str()).collect();
        if !self.is_disconnected_majority() && self.is_majority(with_data.len()) {
            refusals.push(format!(
                "no recovery is needed, and it would lose data: a majority of the members still has its data ({}). \
                 Start them with etcd.yml -e etcd_init=existing",
                with_data.join(", ")
            ));
        }
        refusals
    }

    /// Refuses a recovery if certificates are the problem: the cluster may work for all clients except this controller.
    fn refuse_certificates(&self) -> Option<String> {
        let mut why: Vec<String> =
            self.cluster.why.iter().filter(|why| why.contains("TLS:")).cloned().collect();
        let distrusts = self.hosts.iter().filter(|it| it.distrusts);
        why.extend(distrusts.map(|it| format!("{} trusts a CA other than {}", it.host, self.ca)));
        (!why.is_empty()).then(|| {
            format!(
                "{}: the certificates are wrong, but the data may be intact. etcd-cert.yml shows what is wrong with \
                 them; etcd-cert.yml -e etcd_cert=ca creates a new CA and new certificates for all members",
                why.join("; ")
            )
        })
    }

    fn refuse_two_clusters(&self) -> Option<String> {
        let mut all: Vec<(String, &str)> = self
            .hosts
            .iter()
            .filter_map(|it| Some((it.log()?.cluster.to_string(), it.host.as_str())))
            .collect();
        all.sort_by(|(a, _), (b, _)| a.cmp(b));
        let (first, _) = all.first()?;
        (all.iter().any(|(id, _)| id != first) && holds(Rule::Identity)).then(|| {
            let hosts: Vec<String> = all.iter().map(|(id, host)| format!("{host}: {id}")).collect();
            format!(
                "the hosts have data of different clusters ({}): find out which cluster the clients use, and move \
                 the data of the others aside with etcd.yml -t etcd_purge -l HOST",
                hosts.join(", ")
            )
        })
    }
}
