//! What is wrong with a cluster or a request, as data, and as a sentence for the user.
//!
//! A sentence names the cause, and what only the user can do about it. Commands are [`Advice`](crate::Advice).

mod nature;

pub use nature::DRAINED;

use std::fmt;

use crate::command::{MOVE, PURGE, RECOVER};
use crate::facts::{Denied, Drain, NextStart};
use crate::id::ClusterId;
use crate::quorum::VoterCount;
use crate::risk::{DEGRADED, EMPTY_CLUSTER, OUTAGE, SHRINK};
use crate::setting::Setting;
use crate::{Doubt, Due, MigrateRefusal, NewAddress, PodTrouble, RestoreRefusal, Step, UpgradeRefusal};

/// The reason for a refusal, or a finding. A `String` is a host, unless the variant says otherwise.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(missing_docs, reason = "the sentence of each variant explains it and its fields")]
pub enum Reason {
    // who the members are
    SameMachine {
        host: String,
        other: String,
    },
    ListsDiffer(Vec<String>),
    TooFewVisible,
    TwoClusters(Vec<(String, ClusterId)>),
    NameTaken {
        host: String,
        name: String,
    },
    Doubt(Doubt),
    // why there is no quorum
    NotCreated,
    OnlyStopped(Vec<String>),
    Disconnected(Vec<String>),
    NoAnswer(Vec<String>),
    NeverStarted(Vec<String>),
    Unexamined(Vec<(String, String)>),
    MajorityLost {
        left: usize,
        voters: usize,
    },
    NothingLeft(Option<String>),
    SnapshotsUnknown(String),
    Certificates(Vec<String>),
    CertificatesExpired(Vec<String>),
    // one member
    Unreachable(String),
    Stopped {
        host: String,
        error: Option<String>,
    },
    Drained(String, Box<Drain>),
    Frozen(String),
    NotServing {
        member: String,
        why: String,
    },
    DataLost(String),
    Damaged {
        host: String,
        why: Damage,
    },
    LogMissing(String),
    ForeignData {
        host: String,
        runs: bool,
    },
    Clone {
        host: String,
        other: String,
    },
    DataElsewhere {
        host: String,
        there: String,
        wanted: String,
    },
    Unmounted {
        host: String,
        point: String,
    },
    Hazard {
        host: String,
        hazard: Hazard,
    },
    FoundsAlone(String),
    NoKubelet(String),
    NoUnit(String),
    ListensLocally(String),
    SignsItself(String),
    NotMember(String),
    NotInInventory(String),
    Moved(String),
    PeersWithoutTls(String),
    OtherScheme {
        host: String,
        has_tls: bool,
    },
    OtherUrls(Vec<String>),
    OldAddresses(Vec<NewAddress>),
    TooSmallToMove(String),
    Joining(String),
    // the cluster
    NoSpace {
        size: u64,
        of_pods: bool,
    },
    JoinsFull(String),
    NoLogin,
    Corrupt(Vec<String>),
    Cut(Vec<(String, String)>),
    LinksUnknown(Vec<(String, String)>),
    Due(Due),
    Pods(PodTrouble),
    // the request
    OutsideRun(String),
    Intact {
        host: String,
        is_new: bool,
    },
    KeepsFiles(String),
    NotItsUrl(Setting),
    QuotaTooSmall {
        quota: u64,
        size: u64,
    },
    NoRoom {
        host: String,
        free: u64,
        needed: u64,
        copy: bool,
    },
    Pending {
        member: String,
        learner: bool,
    },
    Broken(Vec<String>),
    LastVoter,
    Indispensable(String),
    WouldLoseQuorum {
        member: String,
        restart: bool,
        after: VoterCount,
        broken: Vec<String>,
        cuts: Vec<(String, String)>,
    },
    Shrinks {
        voters: usize,
    },
    Outage {
        voters: usize,
    },
    TooManyRemovals {
        members: Vec<String>,
        allowed: usize,
    },
    NotFenced(Vec<String>),
    MayHaveMoved(Vec<String>),
    NotAllHealthy(Vec<String>),
    NoProgress(Step),
    // the rules of one operation
    Restore(RestoreRefusal),
    Upgrade(UpgradeRefusal),
    Migrate(MigrateRefusal),
}

impl From<RestoreRefusal> for Reason {
    fn from(refusal: RestoreRefusal) -> Self {
        Self::Restore(refusal)
    }
}

impl From<UpgradeRefusal> for Reason {
    fn from(refusal: UpgradeRefusal) -> Self {
        Self::Upgrade(refusal)
    }
}

impl From<MigrateRefusal> for Reason {
    fn from(refusal: MigrateRefusal) -> Self {
        Self::Migrate(refusal)
    }
}

/// Why the data of a member must not be used.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Damage {
    /// It is whole, but not the same as that of the other members.
    Differs,
    /// Its files are damaged, or do not fit together. In which way.
    Files(String),
}

impl fmt::Display for Damage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Differs => "it differs from the data of the other members",
            Self::Files(why) => why,
        })
    }
}

/// A setting with which the next start of a member would harm its cluster, or fail.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Hazard {
    /// This file sets `force-new-cluster`.
    ForcesNewCluster(String),
    /// The quota is below the size of the store.
    Quota {
        /// The quota in bytes.
        quota: u64,
        /// The size of the store.
        size: u64,
    },
    /// This certificate has expired.
    Expired(String),
    /// Its user cannot write its data.
    Denied(Denied),
}

impl Hazard {
    /// The hazard in the settings of one of so many members, whose store has this size.
    pub fn of(next: &NextStart, members: usize, size: Option<u64>) -> Option<Self> {
        let forces = next.force_new_cluster.clone().filter(|_| members > 1).map(Self::ForcesNewCluster);
        let quota = next.quota.zip(size).filter(|(quota, size)| (1..*size).contains(quota));
        let quota = quota.map(|(quota, size)| Self::Quota { quota, size });
        let expired = next.expired_certificate.clone().map(Self::Expired);
        forces.or(quota).or(expired).or_else(|| next.denied.clone().map(Self::Denied))
    }
}

fn pairs(cuts: &[(String, String)]) -> String {
    cuts.iter().map(|(one, other)| format!("{one} and {other}")).collect::<Vec<_>>().join(", ")
}

impl fmt::Display for Hazard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::ForcesNewCluster(file) => write!(
                f,
                "it would throw all other members out, with the writes that they take meanwhile: {file} sets \
                 force-new-cluster. Delete that setting"
            ),
            Self::Quota { quota, size } => write!(
                f,
                "the cluster would refuse all writes: the member's quota is {}, and its database has {}. Raise \
                 etcd_quota, or quota-backend-bytes in a configuration of your own",
                crate::size(*quota),
                crate::size(*size)
            ),
            Self::Expired(file) => write!(f, "the other members would reject it: {file} has expired"),
            Self::Denied(denied @ Denied { path, rights, user, .. }) => write!(
                f,
                "it would exit at once: {path} has the {rights}, so the user {user} cannot write it. Run there: {}",
                denied.repair(quorate_value::quote::shell).join(" && ")
            ),
        }
    }
}

impl fmt::Display for Reason {
    #[expect(clippy::too_many_lines, reason = "a table with one sentence for each variant")]
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let list = |names: &[String]| names.join(", ");
        f.write_str(&match self {
            Self::SameMachine { host, other } => {
                format!("{host} and {other} are the same machine: delete {host} from the inventory")
            }
            Self::ListsDiffer(lists) => format!(
                "the members return different member lists. If this does not end within seconds, find out which one \
                 is wrong: {}",
                lists.join("; ")
            ),
            Self::TooFewVisible => "the cluster has a quorum, but the controller reaches too few of its members: \
                                    repair the connections to their hosts, and check that the inventory has them"
                .to_owned(),
            Self::TwoClusters(hosts) => format!(
                "the hosts have data of different clusters ({}): find out which one the clients use, and move the \
                 data of the others aside, in a project with {}",
                list(&hosts.iter().map(|(host, id)| format!("{host}: {id}")).collect::<Vec<_>>()),
                PURGE.limit(&["HOST"])
            ),
            Self::NameTaken { host, name } => {
                format!("member {name} runs on another host than {host}: give {host} an etcd_seq of its own")
            }
            Self::Doubt(doubt) => doubt.to_string(),
            Self::NotCreated => "the cluster does not exist: no host has any data".to_owned(),
            Self::OnlyStopped(hosts) => format!(
                "the cluster has no quorum, but a majority of the members still has its data: etcd is not running \
                 on {}",
                list(hosts)
            ),
            Self::Disconnected(hosts) => format!(
                "the cluster has no quorum: the members on {} have their data, but cannot reach each other. Check \
                 the network and the peer port between them",
                list(hosts)
            ),
            Self::NoAnswer(hosts) => format!(
                "no quorum can be reached, and there is no answer from {}: start these hosts, or repair ssh to them",
                list(hosts)
            ),
            Self::NeverStarted(urls) => format!(
                "the cluster has no quorum, since a voter was added at {} and has never started",
                list(urls)
            ),
            Self::Unexamined(hosts) => format!(
                "the state of etcd is unknown on hosts that may run, but could not be examined: {}. Repair that first",
                list(&hosts.iter().map(|(host, why)| format!("{host} ({})", why.trim_end_matches('.'))).collect::<Vec<_>>())
            ),
            Self::MajorityLost { left: 0, .. } => "the cluster takes no writes: no voter has intact data, but data is left to rebuild it from".to_owned(),
            Self::MajorityLost { left, voters } => {
                format!("the cluster has no quorum, and only {left} of its {voters} voters can start with their data")
            }
            Self::NothingLeft(None) => "the cluster has no quorum, and no host has data that a member can start \
                                        with. If disks are missing, mount them"
                .to_owned(),
            Self::NothingLeft(Some(snapshot)) => format!(
                "no host of the inventory has data that a member can start with, but a snapshot of the cluster \
                 exists: {snapshot}. If the cluster runs on other hosts, add them to the inventory again. To create \
                 an empty cluster: {EMPTY_CLUSTER}"
            ),
            Self::SnapshotsUnknown(why) => format!(
                "no host has data, and the off-site location may have snapshots of the cluster, but cannot be listed \
                 ({why}). To create an empty cluster all the same: {EMPTY_CLUSTER}"
            ),
            Self::Certificates(why) => format!(
                "the certificates are missing or wrong, but the data may be intact ({}). Put the cluster's CA and the \
                 operator's certificate into pki_dir",
                why.join("; ")
            ),
            Self::CertificatesExpired(hosts) => format!("the certificates of {} have expired", list(hosts)),
            Self::Unreachable(host) => format!("{host} does not answer: start the host, or repair ssh to it"),
            Self::Stopped { host, error: None } => format!("etcd is not running on {host}"),
            Self::Stopped { host, error: Some(error) } => format!("etcd is not running on {host}; its log says: {error}"),
            Self::Drained(host, drain) => format!("{host} {drain}"),
            Self::Indispensable(host) => format!("etcd would have no quorum without {host}"),
            Self::Frozen(host) => format!("etcd on {host} is frozen: its process exists, but does not answer"),
            Self::NotServing { member, why } => format!("{member} does not serve clients: {why}"),
            Self::DataLost(host) => format!("{host} has lost its data"),
            Self::Damaged { host, why } => format!("the data of {host} cannot be used: {why}"),
            Self::LogMissing(host) => format!(
                "{host} has a database, but no write-ahead log. If the log is in a separate directory (--wal-dir), start \
                 the member"
            ),
            Self::ForeignData { host, runs: true } => format!(
                "an etcd already runs on {host}, and belongs to another cluster. If that cluster is in use, remove \
                 {host} from it, with that cluster's inventory"
            ),
            Self::ForeignData { host, runs: false } => format!("the data on {host} belongs to another cluster. If {host} is not meant for this one, delete it from the inventory"),
            Self::Clone { host, other } => format!(
                "{host} has the data of the member on {other}: it is the same machine under another name, or a clone \
                 of it. Delete {host} from the inventory. If it is a clone, stop etcd on it"
            ),
            Self::DataElsewhere { host, there, wanted } => format!(
                "{host}: the member has its data in {there}, but etcd_data is {wanted}. Set `etcd_data: {there}` in \
                 the inventory. To use another directory, remove the member and add it again"
            ),
            Self::Unmounted { host, point } => format!(
                "the disk of {host} is not mounted at {point}: mount it. If it is lost, delete its line from /etc/fstab"
            ),
            Self::Hazard { host, hazard } => format!("if etcd on {host} started again, {hazard}"),
            Self::FoundsAlone(host) => format!(
                "if {host} lost its data, it would create a second cluster: set initial-cluster-state to existing there"
            ),
            Self::ListensLocally(host) => {
                format!("etcd on {host} listens for other members only at localhost, so none can join it")
            }
            Self::SignsItself(host) => format!(
                "the members use TLS without a CA (peer-auto-tls), so they and a member that Quorate sets up would reject \
                 each other. Set etcd up on {host} as on the others, and give it `etcd_keep: true`"
            ),
            Self::NoLogin => "etcd demands a login: put root's password into the variable etcd_root_password, in the \
                              inventory or in a file for -e @FILE. For a lost password, see the guide to authentication"
                .to_owned(),
            Self::NotItsUrl(Setting { name, value }) => format!(
                "{name} can be set only for the only member of a cluster, and only to its peer URL in the inventory, \
                 which {value} is not. For new addresses, there is `{}`",
                RECOVER.arg("--new-addresses")
            ),
            Self::NoUnit(host) => format!(
                "etcd on {host} has no systemd unit of its own, so Quorate cannot stop and start it alone. Start it from \
                 a unit that runs nothing else, with the same settings; an inventory names that unit in etcd_unit"
            ),
            Self::NoKubelet(host) => format!(
                "{host} needs a new member, but no kubelet runs there that would start it. If the machine was installed again or \
                 reset, leave the joining to `kubeadm join --control-plane`, once the cluster has no member for it. \
                 Otherwise start the kubelet"
            ),
            Self::NotMember(host) => format!("{host} is in the inventory, but not a member"),
            Self::NotInInventory(member) => format!("{member} is a member, but not in the inventory"),
            Self::OtherScheme { host, has_tls } => format!(
                "the member on {host} {} TLS for other members, unlike the inventory: set `etcd_peer_tls: {has_tls}` there",
                if *has_tls { "uses" } else { "does not use" }
            ),
            Self::OtherUrls(hosts) => format!(
                "etcd on {} runs with other URLs than the inventory has (etcd_tls, etcd_port, etcd_peer_port). If that is a \
                 mistake, correct the inventory. To change the URLs of a running cluster without an outage, run {MOVE}",
                list(hosts)
            ),
            Self::PeersWithoutTls(host) => format!(
                "the files on {host} have https for other members, but the member list has http, so they reach it without TLS"
            ),
            Self::Moved(host) => format!("the member list has another address for {host} than the inventory"),
            Self::OldAddresses(moved) => format!(
                "hosts have new addresses, but the settings or certificates of their members have the old ones: {}",
                list(&moved.iter().map(ToString::to_string).collect::<Vec<_>>())
            ),
            Self::TooSmallToMove(host) => format!(
                "with fewer than 3 voters, only a recovery can change the address of {host}; it loses no writes. Stop \
                 etcd there, and run {RECOVER}"
            ),
            Self::Joining(host) => format!("{host} has not finished joining the cluster"),
            Self::NoSpace { size, of_pods } => format!(
                "the cluster refuses writes: the database has reached its quota, at {}. If compacting it does not free \
                 enough, delete keys, or raise the quota: {}",
                crate::size(*size),
                if *of_pods {
                    "quota-backend-bytes in the manifest of the StatefulSet"
                } else {
                    "by etcd_quota, or on an imported cluster by quorate set quota-backend-bytes=SIZE"
                }
            ),
            Self::JoinsFull(host) => format!(
                "{host} cannot join a full database, and the members do not have the larger etcd_quota yet: run sync once \
                 without {host} in the inventory"
            ),
            Self::Corrupt(members) if members.is_empty() => {
                "the cluster refuses writes: the alarm CORRUPT is raised".to_owned()
            }
            Self::Corrupt(members) => {
                format!("the cluster refuses writes: the alarm CORRUPT is raised, and the data of {} differs", list(members))
            }
            Self::LinksUnknown(links) => format!(
                "it is unknown whether {} reach each other, since their client ports did not answer /metrics in time: \
                 check their load and the way to these ports, and try again",
                pairs(links)
            ),
            Self::Cut(cuts) => format!("{} cannot reach each other: check the network and the peer port between them", pairs(cuts)),
            Self::Due(due) => due.to_string(),
            Self::Pods(trouble) => trouble.to_string(),
            Self::OutsideRun(host) => format!("{host} is not in this run, and is needed: run the command without -l"),
            Self::Intact { host, is_new: false } => format!(
                "{host} does not need to be replaced: its member is not healthy, but still has its data. \
                 --discard-data replaces it all the same"
            ),
            Self::Intact { host, is_new: true } => format!(
                "the member on {host} is not healthy, but it joined within the last hour, so it counts as the \
                 replacement. To replace it again, first delete /etc/etcd/joined on that host"
            ),
            Self::KeepsFiles(host) => format!(
                "etcd_keep is on for {host}, so Quorate would not configure and start a new member there. In a \
                 project of another tool, such as Pigsty, let its playbooks do that. Otherwise set etcd_keep: false in this host's line of the inventory. With TLS, also put the CA's key in \
                 files/pki/ca.key. If a unit with another name than `etcd` ran a member on this host, stop and \
                 disable it"
            ),
            Self::QuotaTooSmall { quota: bytes @ ..10_000, .. } => {
                format!("`etcd_quota: {bytes}` means {bytes} bytes. Add a unit, as in `etcd_quota: {bytes}G`")
            }
            Self::QuotaTooSmall { quota, size } => format!(
                "etcd_quota is {}, but the database has {}: the cluster would refuse all writes. Raise etcd_quota; a \
                 colleague may have done so in a newer version of the inventory",
                crate::size(*quota),
                crate::size(*size)
            ),
            Self::NoRoom { host, free, needed, copy } => format!(
                "{host} needs {} for {}, but only {} are free on the disk of its data: free some space, or enlarge \
                 the disk",
                crate::size(*needed),
                if *copy { "a copy of its data" } else { "the database" },
                crate::size(*free)
            ),
            Self::Pending { member, learner: true } => format!("{member} is a learner, and etcd allows one learner at a time"),
            Self::Pending { member, learner: false } => format!("{member} was added and has never started, so etcd accepts no other member"),
            Self::Broken(members) => format!(
                "the member list must not change while others are not healthy ({}). To continue anyway: {DEGRADED}",
                list(members)
            ),
            Self::LastVoter => format!("this would remove all members with a vote. To destroy the whole cluster: {PURGE}"),
            Self::WouldLoseQuorum { member, restart, after, broken, cuts } => format!(
                "{} {member} would leave the cluster without a quorum: {} of {} voters would be healthy and \
                 connected, and {} are needed{}{}",
                if *restart { "restarting" } else { "removing" },
                after.healthy,
                after.voters,
                after.need,
                if broken.is_empty() { String::new() } else { format!(". Not healthy: {}", list(broken)) },
                if cuts.is_empty() { String::new() } else { format!(". {} cannot reach each other", pairs(cuts)) },
            ),
            Self::Shrinks { voters } => format!(
                "too few voters would remain to tolerate a failure (voters: {voters}), and etcd_allow_shrink is off. \
                 Add another member first. To shrink the cluster anyway: {SHRINK}"
            ),
            Self::Outage { voters } => format!(
                "a restart would make the cluster unavailable: it has only {voters} {}. If the outage is acceptable: \
                 {OUTAGE}",
                if *voters == 1 { "voter" } else { "voters" }
            ),
            Self::TooManyRemovals { members, allowed: 0 } => format!(
                "this run would remove {}, but etcd_sync_destroy is 0, so it needs --remove-members {}",
                list(members),
                members.len()
            ),
            Self::TooManyRemovals { members, allowed } => format!(
                "this run would remove {} members ({}), but without confirmation it removes at most {allowed}",
                members.len(),
                list(members)
            ),
            Self::NotFenced(hosts) => format!(
                "no answer from {}: if etcd ran there, it could be a second cluster, and it may have newer data. If \
                 the inventory lacks these members, add them",
                list(hosts)
            ),
            Self::MayHaveMoved(hosts) => format!(
                "no answer from {}, which may have a new address, too, and intact data. Name each host with its new \
                 address, in the inventory or in --host. Only if one is lost for good, name it in `quorate recover \
                 --new-addresses --fenced`",
                list(hosts)
            ),
            Self::NoProgress(step) => format!("this step was carried out several times, and is still needed: {step}"),
            Self::NotAllHealthy(members) => format!("not every member is healthy ({})", list(members)),
            Self::Restore(refusal) => refusal.to_string(),
            Self::Upgrade(refusal) => refusal.to_string(),
            Self::Migrate(refusal) => refusal.to_string(),
        })
    }
}
