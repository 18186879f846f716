//! Decides which steps a cluster needs next. Playbooks, modules and tests all use this decision.
//!
//! In: the observed cluster, the state of each host, the inventory's members ([`Situation`]), and a [`WantedOperation`]. Out:
//! the remaining steps in order, or a [`Denial`] with advice.
//!
//! The caller carries out the first step, observes the cluster again, and calls [`Situation::decide`] with the same
//! request, until no step remains. So an operation that was interrupted at any step is completed by the same request.
//!
//! **Invariants.** Pure: no clock, no I/O.
//!
//! * A member whose data is lost never starts under its old ID: it would vote without knowing its earlier votes.
//! * The survivor of a recovery is chosen by the term of its last *entry*, then by the index of that entry. A member
//!   also reaches higher terms by failed elections, and those say nothing about its data.
//! * A cluster is identified by its ID. Two clusters can have the same name.
//! * The first step is taken only if the last one is possible: an obstacle to a later step is a reason not to begin.
//! * The advice of a denial can be carried out, and it changes the situation that led to the denial.
//!
//! Not here: locks, and the guard's rules about when a step may run ([`guard::check_step`](crate::guard::check_step)).

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::id::{ClusterId, MemberId};
use crate::live::Liveness;
use crate::observation::{Alarm, ListAgreement, MemberCondition, MemberRole, Observation, SeenMember};
use crate::observe::ClusterSpec;
use crate::quorum::quorum;

pub mod arrival;
pub mod departure;
mod display;
mod membership;
mod outage;
pub mod recovery;
pub mod setup;

#[cfg(test)]
mod histories;
#[cfg(test)]
mod model;
#[cfg(test)]
mod runs;

/// The input of a decision.
#[derive(Debug, Clone, Copy)]
pub struct Situation<'a> {
    /// The members in the inventory.
    pub spec: &'a ClusterSpec,
    /// Hosts whose members stay learners.
    pub learners: &'a [String],
    /// The latest observation of the cluster.
    pub seen: &'a Observation,
    /// The state of each host. A host that could not be queried is missing here.
    pub hosts: &'a BTreeMap<String, HostFacts>,
}

/// The state of one host, as reported by the host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostFacts {
    /// Whether an etcd process runs, and whether there is data.
    pub verdict: Liveness,
    /// The end of the write-ahead log, if there is one.
    #[serde(default)]
    pub log: Option<LogEnd>,
    /// The data was restored from an older copy.
    #[serde(default)]
    pub copy: bool,
    /// The etcd process exited by itself with status 0, as etcd does when it learns that its member was removed.
    #[serde(default)]
    pub ended: bool,
    /// Why no member can run there now: the disk is not mounted, the clock is wrong, the certificate is not valid, or
    /// the other members cannot reach the host.
    #[serde(default)]
    pub obstacle: Option<String>,
    /// The process runs with an older configuration than the one on disk.
    #[serde(default)]
    pub stale: bool,
    /// The ID of the member that the host got during this operation.
    #[serde(default)]
    pub joined: Option<MemberId>,
}

/// The member and cluster that a write-ahead log belongs to, and its last entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogEnd {
    /// The member that wrote the log.
    pub member: MemberId,
    /// The cluster that the member belongs to.
    pub cluster: ClusterId,
    /// The term of the last entry. This is not the term of the member's last vote, which also grows with every lost
    /// election.
    pub term: u64,
    /// The index of the last entry.
    pub index: u64,
    /// The index up to which entries are known to be committed.
    pub commit: u64,
}

impl LogEnd {
    /// Whether the log has no entry. An etcd that was started after its data was lost leaves such a log, which has no
    /// record of any vote.
    fn is_blank(&self) -> bool {
        self.index + self.commit == 0
    }
}

/// The operation that the caller wants to complete.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum WantedOperation {
    /// Create a new cluster on all hosts of the inventory.
    Create {
        /// IDs of the clusters whose data may be moved aside, as they were when the operation began.
        replaces: Vec<ClusterId>,
    },
    /// Make each of these hosts a healthy member: start it, add it, or replace its member if the data is lost.
    BringUp {
        /// Names of the hosts.
        hosts: Vec<String>,
    },
    /// Replace a member that still has its data with a new one.
    Replace {
        /// The member's host.
        host: String,
    },
    /// Remove members from the cluster.
    Remove {
        /// Names of the hosts.
        hosts: Vec<String>,
    },
    /// Restart the members that run with an older configuration, one after another.
    Restart {
        /// Names of the hosts.
        hosts: Vec<String>,
        /// Allow the outage that a restart causes in a cluster of one or two voters.
        outage: bool,
    },
    /// Stop members and move their data aside: those of the whole cluster, or a part without which the rest keeps its
    /// quorum.
    Purge {
        /// Names of the hosts.
        hosts: Vec<String>,
    },
    /// Create a new cluster from the newest data that is left.
    Recover {
        /// Hosts that are off and stay off.
        fenced: Vec<String>,
        /// The host that was shown as the one with the newest data, and confirmed by the user.
        survivor: Option<String>,
    },
}

/// One step of an operation. Each step can be repeated safely.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum OperationStep {
    /// Start the member with its existing data.
    Start(String),
    /// Start these members together without data, with `initial-cluster-state: new`.
    Found(Vec<String>),
    /// Add the host's member to the member list, as a learner.
    AddLearner(String),
    /// Start the member that was added to the list, without data and with `initial-cluster-state: existing`.
    Join(String),
    /// Promote the learner to a voter.
    Promote(String),
    /// Remove a member from the member list.
    RemoveMember(MemberId),
    /// Stop the member, and prevent it from starting again.
    Stop(String),
    /// Move the data of the host to another directory.
    MoveAside(String),
    /// Restart the member.
    Restart(String),
    /// Start the member as the only one of its cluster (`--force-new-cluster`).
    ForceNew(String),
}

/// Why a request is denied.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum DenialReason {
    /// Hosts belong to different clusters.
    TwoClusters(Vec<ClusterId>),
    /// The members return different member lists, and it cannot be determined which one is right.
    ListsDiffer,
    /// These hosts did not report their state.
    InDoubt(Vec<String>),
    /// The data on this host belongs to another cluster.
    ForeignData(String, ClusterId),
    /// The cluster has no quorum, and this request does not restore it.
    NoQuorum,
    /// A majority still has its data, so this is an outage without loss of data. The hosts with data.
    OnlyDown(Vec<String>),
    /// Too few hosts for a quorum still have their data.
    Disaster,
    /// No host has any data.
    NothingLeft,
    /// etcd allows one learner at a time, and this member is already one, or has been added and has not started yet.
    Pending(String),
    /// These voters are not healthy, so etcd accepts no new member, or the step would be unsafe.
    Broken(Vec<String>),
    /// No member can run on this host now. The host and the obstacle.
    NotReady(String, String),
    /// An alarm is raised in the cluster.
    Alarm,
    /// Members outside the inventory would remain.
    Stays(Vec<String>),
    /// The hosts already have data of these clusters.
    Exists(Vec<ClusterId>),
    /// No voter would remain.
    LastVoter,
    /// The remaining members would have no quorum.
    WouldLoseQuorum,
    /// The cluster has one or two voters, so a restart causes an outage.
    Outage,
    /// The user has to confirm this host as the survivor.
    Confirm(String),
    /// This host has the newest data, with entries that no member has, but its member was removed from the cluster.
    RemovedAhead(String),
}

/// What the user can do about a denial.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Advice {
    /// Complete this request first.
    First(WantedOperation),
    /// Make the host reachable, or remove the obstacle on it.
    Repair(String),
    /// Find out which cluster the clients use, and move the data of the others aside.
    Choose(Vec<ClusterId>),
    /// Clear the alarm.
    ClearAlarm,
    /// Restore a snapshot, because no data is left.
    Restore,
}

/// Why a request cannot be carried out, and what to do about it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Denial {
    /// The reason.
    pub why: DenialReason,
    /// What to do about it; the best advice comes first.
    pub advice: Vec<Advice>,
}

impl Denial {
    fn new(why: DenialReason, advice: impl IntoIterator<Item = Advice>) -> Self {
        Self { why, advice: advice.into_iter().collect() }
    }
}

/// Whose data a host has, from the cluster's point of view.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Data {
    /// The data of the host's current member, which may start with it.
    Own,
    /// The data of a member that the cluster has removed.
    Removed,
    /// The data of another cluster.
    Foreign(ClusterId),
    /// No data, or only data without a record of the member's votes.
    None,
    /// The host did not report its state.
    Unknown,
}

type Steps = Result<Vec<OperationStep>, Denial>;

impl Situation<'_> {
    /// Returns the remaining steps in order, or none if the request is complete.
    pub fn decide(&self, asked: &WantedOperation) -> Steps {
        match asked {
            WantedOperation::Create { replaces } => self.create(replaces),
            WantedOperation::BringUp { hosts } => self.bring_up(hosts),
            WantedOperation::Replace { host } => self.replace(host),
            WantedOperation::Remove { hosts } => self.remove(hosts),
            WantedOperation::Restart { hosts, outage } => self.restart(hosts, *outage),
            WantedOperation::Purge { hosts } => self.purge(hosts),
            WantedOperation::Recover { fenced, survivor } => self.recover(fenced, survivor.as_deref()),
        }
    }

    fn all_hosts(&self) -> Vec<String> {
        self.spec.members.iter().map(|member| member.host.clone()).collect()
    }

    fn facts(&self, host: &str) -> Option<&HostFacts> {
        self.hosts.get(host)
    }

    fn verdict(&self, host: &str) -> Liveness {
        self.facts(host).map_or(Liveness::Unknown, |facts| facts.verdict)
    }

    fn runs(&self, host: &str) -> bool {
        self.verdict(host) == Liveness::Live
    }

    /// The log of a host, if it has a record of the member's votes.
    fn log(&self, host: &str) -> Option<LogEnd> {
        let facts = self.facts(host)?;
        facts.log.filter(|log| !holds(Rule::Memory) || (log.index > 0 && !facts.copy))
    }

    /// The host's entry in the member list.
    fn entry(&self, host: &str) -> Option<&SeenMember> {
        self.seen
            .members
            .iter()
            .find(|it| it.role != MemberRole::Unlisted && it.host.as_deref() == Some(host))
    }

    /// Whether the member has ever run in this cluster. Until then it has not voted. etcd lists client URLs from the
    /// first start on.
    fn has_served(member: &SeenMember) -> bool {
        !member.client_urls.is_empty()
    }

    fn stays_learner(&self, host: &str) -> bool {
        self.learners.iter().any(|learner| learner == host)
    }

    /// Whether a quorum is healthy, and its members agree on the member list.
    fn has_quorum(&self) -> bool {
        let healthy = self.seen.voters().filter(|voter| Self::is_healthy(voter)).count();
        matches!(self.seen.view, ListAgreement::Agreed { .. })
            && suffices(healthy, self.seen.voters().count())
    }

    /// The IDs of all clusters that answer. If none answers, those of the data on the hosts.
    fn identities(&self) -> Vec<ClusterId> {
        if !self.seen.cluster_ids.is_empty() {
            return self.seen.cluster_ids.clone();
        }
        let mut ids: Vec<ClusterId> =
            self.all_hosts().iter().filter_map(|host| self.log(host)).map(|log| log.cluster).collect();
        ids.sort_unstable();
        ids.dedup();
        ids
    }

    fn check_one_cluster(&self) -> Result<(), Denial> {
        if let ListAgreement::Disputed { .. } = self.seen.view {
            return Err(Denial::new(DenialReason::ListsDiffer, []));
        }
        match self.identities() {
            ids if ids.len() > 1 && holds(Rule::Identity) => {
                Err(Denial::new(DenialReason::TwoClusters(ids.clone()), [Advice::Choose(ids)]))
            }
            _ => Ok(()),
        }
    }

    fn data(&self, host: &str) -> Data {
        let Some(facts) = self.facts(host) else { return Data::Unknown };
        let Some(log) = self.log(host) else {
            let joins =
                |entry: &SeenMember| !Self::has_served(entry) && entry.id == facts.log.map(|log| log.member);
            return match facts.verdict {
                // it has just joined, and the leader has not sent it anything yet
                Liveness::Live if self.entry(host).is_some_and(joins) => Data::Own,
                Liveness::Unknown => Data::Unknown,
                // it runs, but its log could not be read
                Liveness::Live if facts.log.is_none() => Data::Own,
                _ => Data::None,
            };
        };
        if holds(Rule::Identity) && !self.identities().contains(&log.cluster) {
            return Data::Foreign(log.cluster);
        }
        match self.entry(host) {
            Some(entry) if entry.id == Some(log.member) => Data::Own,
            _ if facts.ended => Data::Removed,
            _ if (self.has_quorum() || self.is_outdated(&log)) && holds(Rule::Identity) => Data::Removed,
            _ => Data::Own,
        }
    }

    /// Whether a voter of the same cluster has applied all entries of this log, and the member list lacks the log's
    /// member.
    fn is_outdated(&self, log: &LogEnd) -> bool {
        let listed = self.seen.members.iter().any(|member| member.id == Some(log.member));
        let further = |member: &SeenMember| {
            member.status.as_ref().is_some_and(|it| it.cluster == log.cluster && it.raft_applied >= log.index)
        };
        !listed && self.seen.voters().any(further)
    }

    fn check_ready(&self, host: &str) -> Result<(), Denial> {
        match self.facts(host).and_then(|facts| facts.obstacle.clone()) {
            Some(why) => Err(Denial::new(
                DenialReason::NotReady(host.to_owned(), why),
                [Advice::Repair(host.to_owned())],
            )),
            None => Ok(()),
        }
    }

    fn in_doubt(hosts: Vec<String>) -> Denial {
        let advice: Vec<Advice> = hosts.iter().cloned().map(Advice::Repair).collect();
        Denial::new(DenialReason::InDoubt(hosts), advice)
    }

    fn is_healthy(member: &SeenMember) -> bool {
        member.condition == MemberCondition::Healthy
    }

    /// The number of voters in the member list. If the list is unknown, the number in the inventory.
    fn voters(&self) -> usize {
        match self.seen.voters().count() {
            0 => self.all_hosts().iter().filter(|host| !self.stays_learner(host)).count(),
            listed => listed,
        }
    }

    /// Restarts the members with an outdated configuration: followers first, the leader last.
    fn restart(&self, hosts: &[String], outage: bool) -> Steps {
        let is_stale = |host: &&String| {
            self.facts(host).is_some_and(|facts| facts.stale) && self.runs(host) && self.entry(host).is_some()
        };
        let mut stale: Vec<&String> = hosts.iter().filter(is_stale).collect();
        if stale.is_empty() {
            return Ok(Vec::new());
        }
        self.check_one_cluster()?;
        if !self.has_quorum() {
            return Err(self.without_quorum());
        }
        for host in &stale {
            self.check_ready(host)?;
        }
        let broken = self.unhealthy_voters(&[]);
        if !broken.is_empty() && holds(Rule::OneAtATime) {
            return Err(self.repair_first(broken));
        }
        if self.voters() < 3 && !outage {
            let hosts = hosts.to_vec();
            return Err(Denial::new(
                DenialReason::Outage,
                [Advice::First(WantedOperation::Restart { hosts, outage: true })],
            ));
        }
        stale.sort_by_key(|host| self.entry(host).is_some_and(|entry| entry.id == self.seen.leader));
        Ok(stale.into_iter().cloned().map(OperationStep::Restart).collect())
    }

    /// The voters that are not healthy, except for the given ones.
    fn unhealthy_voters(&self, except: &[MemberId]) -> Vec<String> {
        let counts = |voter: &&SeenMember| {
            !Self::is_healthy(voter) && !voter.id.is_some_and(|id| except.contains(&id))
        };
        self.seen.voters().filter(counts).map(SeenMember::label).collect()
    }

    /// Denies a step until these voters are repaired: members of the inventory are to be started, all others removed.
    fn repair_first(&self, broken: Vec<String>) -> Denial {
        let (own, others): (Vec<String>, Vec<String>) =
            broken.iter().cloned().partition(|host| self.all_hosts().contains(host));
        let advice = if own.is_empty() {
            WantedOperation::Remove { hosts: others }
        } else {
            WantedOperation::BringUp { hosts: own }
        };
        Denial::new(DenialReason::Broken(broken), [Advice::First(advice)])
    }

    fn check_alarms(&self) -> Result<(), Denial> {
        let raised = [Alarm::Corrupt, Alarm::NoSpace]
            .into_iter()
            .any(|alarm| self.seen.member_with_alarm(alarm).is_some());
        if raised { Err(Denial::new(DenialReason::Alarm, [Advice::ClearAlarm])) } else { Ok(()) }
    }
}

/// Rules that tests disable one at a time, to check that the simulation then fails.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Rule {
    /// Data without a record of the member's votes counts as no data.
    Memory,
    /// A cluster is identified by its ID, not by its name.
    Identity,
    /// The term of a log is that of its last entry.
    #[cfg(test)]
    LastEntry,
    /// A survivor keeps the entries that its log does not yet mark as committed.
    #[cfg(test)]
    WholeLog,
    /// The log of a learner is compared with those of voters.
    LearnersToo,
    /// A member is removed only if its successor can be added afterwards.
    LastStep,
    /// No healthy member is removed or restarted while another one is not healthy.
    OneAtATime,
}

#[cfg(test)]
thread_local! {
    static DISABLED_RULE: std::cell::Cell<Option<Rule>> = const { std::cell::Cell::new(None) };
}

#[cfg(test)]
fn holds(rule: Rule) -> bool {
    DISABLED_RULE.get() != Some(rule)
}

#[cfg(not(test))]
const fn holds(_: Rule) -> bool {
    true
}

/// Whether this number of healthy voters is a quorum.
fn suffices(healthy: usize, voters: usize) -> bool {
    voters > 0 && healthy >= quorum(voters)
}
