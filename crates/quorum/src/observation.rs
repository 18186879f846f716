//! The state of a cluster at one moment, and pure functions that read it.

use std::collections::BTreeMap;
use std::fmt;
use std::time::{Duration, Instant};

use serde::Serialize;

use crate::id::{ClusterId, MemberId};
use crate::quorum::{Voter, VoterCount};

/// The member that a step is about.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum TargetMember {
    /// By its ID.
    Id(MemberId),
    /// By the name of its host in the inventory.
    Host(String),
}

impl TargetMember {
    /// The member on this host.
    pub fn host(name: impl Into<String>) -> Self {
        Self::Host(name.into())
    }
}

/// An entry of a member list.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ListedMember {
    /// The member's ID.
    pub id: MemberId,
    /// The member's name; empty until it has started once.
    pub name: String,
    /// URLs for the other members.
    pub peer_urls: Vec<String>,
    /// URLs for clients; empty until the member has started once.
    pub client_urls: Vec<String>,
    /// Whether the member is a learner.
    pub learner: bool,
}

impl ListedMember {
    /// Whether the member has ever started: then it has published its name and client URLs.
    pub fn started(&self) -> bool {
        !self.name.is_empty() || !self.client_urls.is_empty()
    }
}

/// The answer of one member to `Maintenance.Status`, or what its metrics have of that.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct StatusResponse {
    /// The member that answered.
    pub id: MemberId,
    /// The cluster that it belongs to.
    pub cluster: ClusterId,
    /// The leader that it follows. This may be a leader that died less than 2 s ago.
    pub leader: Option<MemberId>,
    /// The member's etcd release.
    pub version: String,
    /// The revision of its data.
    pub revision: i64,
    /// The index of the last raft entry that it has.
    pub raft_index: u64,
    /// The index of the last raft entry that it has applied.
    pub raft_applied: u64,
    /// Its raft term; 0 if it is unknown.
    pub raft_term: u64,
    /// Size of the database file in bytes.
    pub db_size: u64,
    /// The bytes in use. A defragmentation frees the rest.
    pub db_in_use: u64,
    /// The quota in bytes, from releases that report it.
    pub db_quota: Option<u64>,
    /// The release to which a downgrade was begun and not finished.
    pub downgrade: Option<String>,
    /// Whether the member is a learner.
    pub learner: bool,
    /// The errors that it reports, including alarms.
    pub errors: Vec<String>,
    /// The duration of this request.
    #[serde(skip)]
    pub took: std::time::Duration,
}

/// What members say about the membership, if they contradict each other.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct MemberClaim {
    /// The members that returned this list, as shown to the user.
    pub by: Vec<String>,
    /// The list, with the hosts of the inventory as names. Empty if the members returned none, but answer linearizable
    /// reads as only voters do.
    pub list: Vec<ListedMember>,
}

/// Whether the voters agree on the member list.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ListAgreement {
    /// A quorum of the list's voters returned the same list, and nothing speaks against it.
    Agreed {
        /// Number of voters that returned the list.
        by: usize,
        /// Number of voters in the list.
        of: usize,
    },
    /// Fewer than a quorum returned the same list. It can be shown, but no decision may rely on it.
    Partial {
        /// Number of voters that returned the list.
        by: usize,
        /// Number of voters in the list.
        of: usize,
    },
    /// A quorum of a list's voters returned it, but other members contradict it. One of them is outdated or lies, so no
    /// decision may rely on any of the lists.
    Disputed {
        /// The different lists.
        claims: Vec<MemberClaim>,
    },
    /// No member returned a list.
    Missing,
}

/// The role of a member in the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum MemberRole {
    /// Counts for the quorum, even if it has not started yet.
    Voter,
    /// Replicates the data without a vote.
    Learner,
    /// A host of the inventory that is missing in the member list.
    Unlisted,
}

/// The condition of a member, as seen from the controller.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum MemberCondition {
    /// A voter that answered a linearizable read, or a learner that has a leader.
    Healthy,
    /// The process answers, but has no leader or no quorum. The reason.
    NotServing(String),
    /// The member answers, but rejects the request: authentication is on, and there is no valid login.
    Denied(String),
    /// The alarm CORRUPT is raised for this member.
    Corrupt,
    /// Another member answers at its URL.
    Stranger(MemberId),
    /// The member is in the list, but has never started.
    Unstarted,
    /// The client port does not answer, but the peer port does: the member waits to join, or for a quorum.
    Joining,
    /// The port accepts connections, but the process does not answer: it is frozen or stuck.
    Silent,
    /// The host refuses the connection, so nothing listens on the port.
    Down,
    /// The host could not be reached. The member may be healthy.
    Unreachable(String),
    /// The TLS handshake failed. The member may be healthy.
    Tls(String),
}

impl MemberCondition {
    /// Whether it is certain that no client can use this member.
    pub fn proven_dead(&self) -> bool {
        matches!(self, Self::Unstarted | Self::Joining | Self::Silent | Self::Down)
    }

    pub fn answers(&self) -> bool {
        matches!(
            self,
            Self::Healthy | Self::NotServing(_) | Self::Denied(_) | Self::Corrupt | Self::Stranger(_)
        )
    }
}

impl fmt::Display for MemberCondition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Healthy => f.write_str("healthy"),
            Self::NotServing(why) => write!(f, "NOT SERVING ({why})"),
            Self::Denied(why) => write!(f, "UNKNOWN (requires authentication: {why})"),
            Self::Corrupt => f.write_str("CORRUPT"),
            Self::Stranger(id) => write!(f, "UNKNOWN (another member answers at this URL: {id})"),
            Self::Unstarted => f.write_str("NOT STARTED"),
            Self::Joining => f.write_str("WAITING (its peer port answers, its client port does not)"),
            Self::Silent => f.write_str("SILENT (accepts connections, does not answer)"),
            Self::Down => f.write_str("DOWN (connection refused)"),
            Self::Unreachable(why) => write!(f, "UNREACHABLE ({why})"),
            Self::Tls(why) => write!(f, "UNKNOWN (TLS: {why})"),
        }
    }
}

/// A host of the inventory, an entry of the member list, or both.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct SeenMember {
    /// The host's name in the inventory.
    pub host: Option<String>,
    /// The member's ID.
    pub id: Option<MemberId>,
    /// The member's name; empty until it has started once.
    pub name: String,
    /// Peer URLs in the member list.
    pub peer_urls: Vec<String>,
    /// Client URLs in the member list.
    pub client_urls: Vec<String>,
    /// Its role in the cluster.
    pub role: MemberRole,
    /// Its condition.
    pub condition: MemberCondition,
    /// Its status, if it returned one.
    pub status: Option<StatusResponse>,
    /// Number of entries between the leader's last one and the last one that this member has applied.
    pub lag: Option<u64>,
    /// The vantage point from which it answered.
    pub via: Option<String>,
    /// The time of its last answer, in this observation or an earlier one.
    #[serde(skip)]
    pub last_answer: Option<Instant>,
}

impl SeenMember {
    /// The name to show to users: the host, else the member's name, else its ID.
    pub fn label(&self) -> String {
        match (&self.host, self.id) {
            (Some(host), _) => host.clone(),
            (None, Some(id)) if self.name.is_empty() => id.to_string(),
            _ => self.name.clone(),
        }
    }

    /// Whether the member is healthy and at most `max_lag` entries behind the leader.
    pub fn serves(&self, max_lag: u64) -> bool {
        self.condition == MemberCondition::Healthy && self.lag.is_none_or(|lag| lag <= max_lag)
    }
}

/// An alarm of etcd.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Alarm {
    /// The database has reached its quota, so writes are rejected.
    NoSpace,
    /// The member's data differs from that of the others.
    Corrupt,
}

/// The name in `etcdctl alarm list`.
impl fmt::Display for Alarm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NoSpace => "NOSPACE",
            Self::Corrupt => "CORRUPT",
        })
    }
}

/// The state of a cluster at one moment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Observation {
    /// The cluster's name in the inventory.
    pub cluster: String,
    /// Nothing in this observation is older than this time.
    #[serde(skip)]
    pub taken: Instant,
    /// The IDs of all clusters that answered. More than one means that the members belong to different clusters.
    pub cluster_ids: Vec<ClusterId>,
    /// Whether the voters agree on the member list.
    pub view: ListAgreement,
    /// The hosts of the inventory and the entries of the member list. They are matched by peer URL, then by name.
    pub members: Vec<SeenMember>,
    /// The leader that most voters report.
    pub leader: Option<MemberId>,
    /// Number of voters that report this leader.
    pub leader_known_by: usize,
    /// A member has denied the read, for lack of a login or of a permission.
    pub is_denied: bool,
    /// The highest term that any member reported.
    pub raft_term: u64,
    /// Raised alarms of each member.
    pub alarms: BTreeMap<MemberId, Vec<Alarm>>,
    /// Pairs of healthy voters that have no connection to each other. Empty unless the members were asked for them.
    pub cuts: Vec<(MemberId, MemberId)>,
    /// Pairs of followers that were asked for their connections, and have not answered in time.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unknown_links: Vec<(MemberId, MemberId)>,
}

/// The answers of one endpoint, which the crate that asks members defines.
pub trait Probe: Sized {
    /// What [`Observation::assemble`] returns.
    fn assemble(
        spec: &crate::spec::ClusterSpec,
        probes: &[Self],
        extra: &std::collections::BTreeMap<MemberId, Self>,
        taken: Instant,
    ) -> Observation;
}

impl Observation {
    /// Adds up the answers of the members in `spec`, in their order, and of `extra` ones.
    pub fn assemble<P: Probe>(
        spec: &crate::spec::ClusterSpec,
        probes: &[P],
        extra: &std::collections::BTreeMap<MemberId, P>,
        taken: Instant,
    ) -> Self {
        P::assemble(spec, probes, extra, taken)
    }

    /// Whether any member has answered over gRPC.
    pub fn has_answer(&self) -> bool {
        self.members.iter().any(|member| member.status.is_some() || member.via.is_some())
    }

    /// Takes over the last answers of an earlier observation, for members that do not answer now.
    #[must_use]
    pub fn with_earlier_answers(mut self, before: &Self) -> Self {
        for member in &mut self.members {
            if member.last_answer.is_none() {
                let same = |old: &&SeenMember| {
                    (old.id.is_some() && old.id == member.id)
                        || (old.host.is_some() && old.host == member.host)
                };
                member.last_answer = before.members.iter().find(same).and_then(|old| old.last_answer);
            }
        }
        self
    }

    /// All members that count for the quorum.
    pub fn voters(&self) -> impl Iterator<Item = &SeenMember> {
        self.members.iter().filter(|member| member.role == MemberRole::Voter)
    }

    /// Whether members return different lists, and a member that answers or is a voter in one of them is on none of these
    /// hosts.
    pub fn is_disputed_beyond(&self, hosts: &[String]) -> bool {
        let ListAgreement::Disputed { claims } = &self.view else { return false };
        claims.iter().any(|claim| {
            let voters = claim.list.iter().filter(|entry| !entry.learner).map(|entry| &entry.name);
            claim.by.iter().chain(voters).any(|name| !hosts.contains(name))
        })
    }

    /// One line for each raised alarm: `NOSPACE on 10.0.0.1`.
    pub fn alarm_lines(&self) -> Vec<String> {
        let on = |id| {
            let member = self.members.iter().find(|member| member.id == Some(id));
            member.map_or_else(|| id.to_string(), SeenMember::label)
        };
        let each = self.alarms.iter().flat_map(|(id, all)| all.iter().map(move |alarm| (*id, alarm)));
        each.map(|(id, alarm)| format!("{alarm} on {}", on(id))).collect()
    }

    /// The voters, and which of them are healthy.
    pub fn votes(&self, max_lag: u64) -> Vec<Voter> {
        let vote = |member: &SeenMember| Some(Voter { id: member.id?, healthy: member.serves(max_lag) });
        self.voters().filter_map(vote).collect()
    }

    /// The number of voters, of healthy ones and of needed ones.
    pub fn count_voters(&self, max_lag: u64) -> VoterCount {
        VoterCount::of(&self.votes(max_lag))
    }

    /// Whether a voter has just completed a linearizable read. Then there is a quorum, even if too few voters are
    /// visible from here.
    pub fn commits(&self) -> bool {
        self.voters().any(|member| member.condition == MemberCondition::Healthy)
    }

    /// The voters whose hosts refuse the connection, if the other voters are not a quorum. The member `but` does not
    /// count as down, because it is about to start.
    pub fn resting_majority(&self, but: &TargetMember) -> Vec<String> {
        let excused = self.find(but).and_then(|member| member.id);
        let rests = |voter: &&SeenMember| voter.condition == MemberCondition::Down && voter.id != excused;
        let down: Vec<String> = self.voters().filter(rests).map(SeenMember::label).collect();
        let voters = self.voters().count();
        if voters - down.len() < crate::quorum::quorum(voters) { down } else { Vec::new() }
    }

    /// Whether any member answered, on its client port or its peer port.
    pub fn anyone_answers(&self) -> bool {
        self.members
            .iter()
            .any(|member| member.condition.answers() || member.condition == MemberCondition::Joining)
    }

    /// The member that a step is about.
    pub fn find(&self, target: &TargetMember) -> Option<&SeenMember> {
        self.members.iter().find(|member| match target {
            TargetMember::Id(id) => member.id == Some(*id),
            TargetMember::Host(host) => member.host.as_deref() == Some(host),
        })
    }

    /// The first member for which this alarm is raised.
    pub fn member_with_alarm(&self, alarm: Alarm) -> Option<MemberId> {
        self.alarms.iter().find(|(_, raised)| raised.contains(&alarm)).map(|(id, _)| *id)
    }

    /// The value of `initial-cluster` for the member that joins with this ID and name. etcd requires the URLs of the
    /// member list, but does not compare the names of other members.
    pub fn initial_cluster(&self, joining: Option<MemberId>, name: &str) -> String {
        let mut entries = Vec::new();
        for member in &self.members {
            let name = match member.id {
                None => continue,
                id if id == joining => name.to_owned(),
                Some(id) if member.name.is_empty() => format!("unstarted-{id}"),
                Some(_) => member.name.clone(),
            };
            entries.extend(member.peer_urls.iter().map(|url| format!("{name}={url}")));
        }
        entries.sort();
        entries.join(",")
    }

    /// The pairs whose connection a step must not rely on.
    pub fn doubtful_links(&self) -> Vec<(MemberId, MemberId)> {
        [&self.cuts[..], &self.unknown_links].concat()
    }

    /// All members in one line, as refusals show them. `now` is used to print the time since a member's last answer.
    pub fn members_line(&self, now: Instant) -> String {
        if self.members.is_empty() {
            return "none known".to_owned();
        }
        let label = |id| self.find(&TargetMember::Id(id)).map_or_else(|| id.to_string(), SeenMember::label);
        let cuts = self
            .cuts
            .iter()
            .map(|(one, other)| format!("{} and {} CANNOT REACH EACH OTHER", label(*one), label(*other)));
        let unknown = self
            .unknown_links
            .iter()
            .map(|(one, other)| format!("it is UNKNOWN whether {} reaches {}", label(*one), label(*other)));
        self.members
            .iter()
            .map(|member| self.describe(member, now))
            .chain(cuts)
            .chain(unknown)
            .collect::<Vec<_>>()
            .join(" · ")
    }

    fn describe(&self, member: &SeenMember, now: Instant) -> String {
        let role = match member.role {
            MemberRole::Voter if self.leader.is_some() && member.id == self.leader => "leader",
            MemberRole::Voter => "voter",
            MemberRole::Learner => "learner",
            MemberRole::Unlisted => "not a member",
        };
        let silent_for = member.last_answer.map(|last| now.saturating_duration_since(last));
        let condition = match (&member.condition, silent_for) {
            (
                MemberCondition::Down | MemberCondition::Unreachable(_) | MemberCondition::Silent,
                Some(silent),
            ) if silent >= Duration::from_secs(1) => {
                let word = if member.condition == MemberCondition::Silent { "SILENT" } else { "DOWN" };
                format!("{word} (no answer for {} s)", silent.as_secs())
            }
            (MemberCondition::Healthy, _) if member.lag.is_some_and(|lag| lag > 1000) => {
                format!("BEHIND by {} entries", member.lag.unwrap_or_default())
            }
            (condition, _) => condition.to_string(),
        };
        format!("{} {role} {condition}", member.label())
    }
}
