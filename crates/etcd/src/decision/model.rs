//! Simulation of etcd members: as much of raft as is needed to lose data, on hosts with realistic faults.
//!
//! Logs have entries with terms, and members vote by comparing logs. A member without a record of its votes votes for
//! any candidate. Time is not simulated: after each event, the members that reach each other elect a leader, if they
//! can, and all of them catch up.
//!
//! Not here: the operations and faults that happen to the cluster ([`histories`](super::histories)).

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::{Duration, Instant};

use super::{HostFacts, LogEnd, OperationStep, Rule, holds};
use crate::endpoint::{Address, Endpoint};
use crate::error::{Answer, EtcdError};
use crate::id::{ClusterId, MemberId};
use crate::live::Liveness;
use crate::observation::{EndpointProbe, EndpointResponses, ListedMember, Observation, StatusResponse};
use crate::observe::{ClusterSpec, SpecMember};
use crate::quorum::quorum;

/// A random number generator: the same seed gives the same numbers.
pub(super) struct SeededRandom(pub(super) u64);

impl SeededRandom {
    pub(super) fn below(&mut self, limit: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        ((mixed ^ (mixed >> 31)) % limit.max(1) as u64) as usize
    }

    pub(super) fn chance(&mut self, percent: usize) -> bool {
        self.below(100) < percent
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Peer {
    id: u64,
    host: usize,
    learner: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Payload {
    /// The index of a bit in the set of writes.
    Write(u32),
    Members(Rc<Vec<Peer>>),
    Nothing,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Entry {
    term: u64,
    payload: Payload,
}

#[derive(Debug, Clone)]
pub(super) struct ModelDisk {
    pub(super) member: u64,
    pub(super) cluster: u64,
    log: Rc<Vec<Entry>>,
    commit: usize,
    vote_term: u64,
    pub(super) copy: bool,
    /// The last term in which this member was the leader.
    led: u64,
}

/// Clusters of the tests have this ID or a higher one. Lower IDs belong to foreign clusters.
const FIRST_CLUSTER: u64 = 100;

impl ModelDisk {
    /// Whether the data is neither an old copy nor from a foreign cluster.
    pub(super) fn is_current(&self) -> bool {
        !self.copy && self.cluster >= FIRST_CLUSTER
    }

    fn last(&self) -> (u64, usize) {
        (self.log.last().map_or(0, |entry| entry.term), self.log.len())
    }

    fn members(&self) -> Option<&Rc<Vec<Peer>>> {
        self.log[..self.commit].iter().rev().find_map(|entry| match &entry.payload {
            Payload::Members(members) => Some(members),
            _ => None,
        })
    }

    /// The set of committed writes.
    fn writes(&self) -> u128 {
        Self::bits(&self.log[..self.commit])
    }

    fn bits(log: &[Entry]) -> u128 {
        let bit = |entry: &Entry| if let Payload::Write(bit) = entry.payload { 1 << bit } else { 0 };
        log.iter().map(bit).fold(0, |all, bit| all | bit)
    }
}

#[derive(Debug, Clone, Default)]
pub(super) struct ModelHost {
    /// The host is switched off.
    pub(super) off: bool,
    /// The other members cannot reach it, but the controller can.
    pub(super) cut: bool,
    /// The controller cannot reach it, but the other members can.
    pub(super) hidden: bool,
    pub(super) runs: bool,
    /// systemd restarts its unit in a loop, and the member never becomes healthy.
    pub(super) loops: bool,
    pub(super) disk: Option<ModelDisk>,
    /// The host's data disk, while it is not mounted.
    pub(super) unmounted: Option<ModelDisk>,
    /// No member can run here: the clock is wrong, or the certificate is not valid.
    pub(super) unfit: bool,
    pub(super) stale: bool,
    /// The process exited by itself.
    pub(super) ended: bool,
    pub(super) joined: Option<u64>,
    /// `/etc/etcd/joining` exists: the member may start without data, and has not been healthy yet.
    pub(super) joining: bool,
}

pub(super) struct ClusterModel {
    pub(super) hosts: Vec<ModelHost>,
    pub(super) spec: Rc<ClusterSpec>,
    pub(super) dice: SeededRandom,
    pub(super) learners: Rc<[String]>,
    /// The hosts of all current leaders.
    leaders: Vec<usize>,
    served: BTreeSet<u64>,
    named: BTreeSet<u64>,
    next: u64,
    /// The number of foreign clusters so far. Their IDs are lower than all IDs of the tests' clusters.
    foreign_clusters: u64,
    writes: u32,
    /// Acknowledged writes of each cluster.
    pub(super) acknowledged: BTreeMap<u64, u128>,
    /// All clusters are created with the same token, as `etcd.yml` does, so the same hosts get the same IDs again.
    pub(super) same_token: bool,
    /// The host of a member that lies: it returns a list in which no other member has a vote, and claims the highest index
    /// and a quorum.
    pub(super) liar: Option<usize>,
    /// Violations that the test reports.
    pub(super) violations: Vec<String>,
    base: Instant,
}

pub(super) fn name(host: usize) -> String {
    format!("h{host}")
}

impl ClusterModel {
    pub(super) fn new(seed: u64, count: usize, learner: bool) -> Self {
        let member = |host: usize| SpecMember {
            host: name(host),
            name: None,
            client: Endpoint::new(crate::endpoint::Scheme::Http, &name(host), 2379),
            peer: Endpoint::new(crate::endpoint::Scheme::Http, &name(host), 2380),
        };
        Self {
            hosts: vec![ModelHost::default(); count],
            spec: Rc::new(ClusterSpec { name: "etcd".into(), members: (0..count).map(member).collect() }),
            dice: SeededRandom(seed),
            learners: learner.then(|| name(count - 1)).into_iter().collect(),
            leaders: Vec::new(),
            served: BTreeSet::new(),
            named: BTreeSet::new(),
            next: FIRST_CLUSTER,
            foreign_clusters: 0,
            writes: 0,
            acknowledged: BTreeMap::new(),
            same_token: false,
            liar: None,
            violations: Vec::new(),
            base: Instant::now(),
        }
    }

    pub(super) fn index(host: &str) -> usize {
        host[1..].parse().expect("hosts are numbered")
    }

    fn report_violation(&mut self, text: String) {
        self.violations.push(text);
    }

    /// Whether the host's member takes part in elections and replication.
    fn is_active(&self, host: usize) -> bool {
        let it = &self.hosts[host];
        !it.off && it.runs && !it.loops && it.disk.is_some()
    }

    fn disk(&self, host: usize) -> &ModelDisk {
        self.hosts[host].disk.as_ref().expect("only hosts with a disk act")
    }

    fn disk_mut(&mut self, host: usize) -> &mut ModelDisk {
        self.hosts[host].disk.as_mut().expect("only hosts with a disk act")
    }

    /// Groups of members that can reach each other.
    fn groups(&self) -> Vec<Vec<usize>> {
        let mut groups: BTreeMap<(u64, usize), Vec<usize>> = BTreeMap::new();
        for host in (0..self.hosts.len()).filter(|host| self.is_active(*host)) {
            let alone = if self.hosts[host].cut { host + 1 } else { 0 };
            groups.entry((self.disk(host).cluster, alone)).or_default().push(host);
        }
        // the newest cluster of the tests first
        groups.into_values().rev().collect()
    }

    /// Whether a quorum of the candidate's member list votes for it.
    fn wins(&self, candidate: usize, group: &[usize]) -> bool {
        let disk = self.disk(candidate);
        let Some(members) = disk.members() else { return false };
        if !members.iter().any(|peer| peer.id == disk.member && !peer.learner) {
            return false;
        }
        let votes = |peer: &&Peer| {
            !peer.learner
                && group.iter().any(|host| {
                    let other = self.disk(*host);
                    other.member == peer.id && other.cluster == disk.cluster && other.last() <= disk.last()
                })
        };
        let voters = members.iter().filter(|peer| !peer.learner).count();
        members.iter().filter(votes).count() >= quorum(voters)
    }

    /// Elections end, followers catch up, and removed members exit.
    pub(super) fn settle(&mut self) {
        let before = std::mem::take(&mut self.leaders);
        for group in self.groups() {
            let mut able: Vec<usize> =
                group.iter().copied().filter(|host| self.wins(*host, &group)).collect();
            // a leader stays the leader unless it has lost its quorum
            let leader = match able.iter().find(|host| before.contains(host)) {
                Some(leader) => *leader,
                None if able.is_empty() => continue,
                None => {
                    let chosen = self.dice.below(able.len());
                    able.swap_remove(chosen)
                }
            };
            if !before.contains(&leader) {
                let term = 1 + group.iter().map(|host| self.disk(*host).vote_term).max().unwrap_or(0);
                let disk = self.disk_mut(leader);
                (disk.vote_term, disk.led) = (term, term);
                Rc::make_mut(&mut disk.log).push(Entry { term, payload: Payload::Nothing });
            }
            self.leaders.push(leader);
            self.replicate(leader, &group);
        }
        let mut clusters: Vec<u64> = self.leaders.iter().map(|host| self.disk(*host).cluster).collect();
        clusters.sort_unstable();
        if clusters.len() > 1 {
            self.report_violation(format!(
                "{} leaders are active at the same time, in clusters {clusters:?}",
                clusters.len()
            ));
        }
        for leader in self.leaders.clone() {
            let (cluster, known) = (self.disk(leader).cluster, self.disk(leader).writes());
            let lost = self.acknowledged.get(&cluster).copied().unwrap_or(0) & !known;
            if lost != 0 {
                self.report_violation(format!("{} acknowledged writes are lost", lost.count_ones()));
                self.acknowledged.entry(cluster).and_modify(|all| *all &= known);
            }
        }
    }

    /// The leader sends its log to all members that it reaches, and commits it.
    fn replicate(&mut self, leader: usize, group: &[usize]) {
        let length = self.disk(leader).log.len();
        self.disk_mut(leader).commit = length;
        let from = self.disk(leader).clone();
        let members = from.members().cloned().unwrap_or_default();
        self.served.insert(from.member);
        self.hosts[leader].joining = false;
        for &host in group.iter().filter(|host| **host != leader) {
            let own = self.disk(host);
            if own.cluster != from.cluster {
                continue;
            }
            if !members.iter().any(|peer| peer.id == own.member) {
                // it learns that it was removed, and exits
                (self.hosts[host].runs, self.hosts[host].ended) = (false, true);
                continue;
            }
            let (id, known) = (own.member, own.commit);
            let fits = known == 0
                || from.log.get(known - 1).is_some_and(|entry| entry.term == own.log[known - 1].term);
            if !fits {
                self.report_violation(format!(
                    "h{host} has committed an entry that the leader h{leader} does not have"
                ));
            }
            self.served.insert(id);
            self.hosts[host].joining = false;
            let disk = self.disk_mut(host);
            (disk.log, disk.commit, disk.vote_term) = (from.log.clone(), length, from.vote_term);
        }
    }

    fn leader_group(&self) -> Option<(usize, Vec<usize>)> {
        let leader = *self.leaders.first()?;
        let group = self.groups().into_iter().find(|group| group.contains(&leader))?;
        Some((leader, group))
    }

    /// Whether these hosts have all members.
    pub(super) fn is_whole(&self, hosts: &[String]) -> bool {
        let members = self.leaders.first().and_then(|leader| self.disk(*leader).members());
        members.map_or(hosts.len() == self.hosts.len(), |members| {
            members.iter().all(|peer| hosts.contains(&name(peer.host)))
        })
    }

    fn voters(&self) -> usize {
        let members = self.leaders.first().and_then(|leader| self.disk(*leader).members());
        members.map_or(0, |members| members.iter().filter(|peer| !peer.learner).count())
    }

    pub(super) fn leads(&self, host: usize) -> bool {
        self.leaders.contains(&host)
    }

    /// Whether clients can write.
    pub(super) fn has_leader(&self) -> bool {
        !self.leaders.is_empty()
    }

    fn append(&mut self, payload: Payload) -> Result<(), String> {
        let (leader, group) = self.leader_group().ok_or("request timed out")?;
        let disk = self.disk_mut(leader);
        let term = disk.vote_term;
        Rc::make_mut(&mut disk.log).push(Entry { term, payload });
        self.replicate(leader, &group);
        Ok(())
    }

    /// A client writes, and records the write if it is acknowledged.
    pub(super) fn write(&mut self) {
        if self.writes < 127 && self.append(Payload::Write(self.writes)).is_ok() {
            let cluster = self.disk(self.leaders[0]).cluster;
            *self.acknowledged.entry(cluster).or_default() |= 1 << self.writes;
            self.delay_commits();
        }
        self.writes += 1;
    }

    /// Followers have the last entry, but learn only from the next message that it is committed.
    fn delay_commits(&mut self) {
        let Some((leader, group)) = self.leader_group() else { return };
        for host in group.into_iter().filter(|host| *host != leader) {
            let disk = self.disk_mut(host);
            if disk.commit > 1 && disk.commit == disk.log.len() {
                disk.commit -= 1;
            }
        }
    }

    /// An isolated leader accepts writes that it cannot commit, and an isolated member starts one election after
    /// another.
    pub(super) fn run_isolated(&mut self, host: usize, terms: u64) {
        if !self.is_active(host) || self.leaders.contains(&host) {
            return;
        }
        let disk = self.disk_mut(host);
        // only the leader of a term adds entries in it
        if terms == 0 && disk.led == disk.vote_term {
            let term = disk.led;
            Rc::make_mut(&mut disk.log).push(Entry { term, payload: Payload::Nothing });
        }
        disk.vote_term += terms;
    }

    /// Switches hosts off for good and gives up the writes that only their disks had.
    pub(super) fn fence(&mut self, hosts: &[String]) {
        for host in hosts {
            self.hosts[Self::index(host)] = ModelHost { off: true, ..ModelHost::default() };
        }
        self.forget_lost_writes();
    }

    /// No longer expects writes that are on no disk any more: they were lost by a fault, not by an operation.
    pub(super) fn forget_lost_writes(&mut self) {
        let mut left: BTreeMap<u64, u128> = BTreeMap::new();
        for disk in self
            .hosts
            .iter()
            .flat_map(|host| [&host.disk, &host.unmounted])
            .flatten()
            .filter(|disk| !disk.copy)
        {
            *left.entry(disk.cluster).or_default() |= ModelDisk::bits(&disk.log);
        }
        for (cluster, all) in &mut self.acknowledged {
            *all &= left.get(cluster).copied().unwrap_or(0);
        }
    }

    pub(super) fn clusters(&self) -> Vec<ClusterId> {
        let mut ids: Vec<u64> =
            self.hosts.iter().filter_map(|host| host.disk.as_ref()).map(|disk| disk.cluster).collect();
        ids.sort_unstable();
        ids.dedup();
        ids.into_iter().map(ClusterId::new).collect()
    }

    /// The cluster that the clients use: the newest.
    pub(super) fn newest_cluster(&self) -> Option<u64> {
        self.clusters().last().map(|id| id.raw())
    }

    /// The host loses its data. If `loops` is true, its unit starts without data again and again.
    pub(super) fn lose_disk(&mut self, host: usize, loops: bool) {
        let it = &mut self.hosts[host];
        it.runs = false;
        if let Some(disk) = it.disk.take()
            && loops
        {
            it.disk = Some(ModelDisk { log: Rc::default(), commit: 0, vote_term: 0, ..disk });
            (it.loops, it.runs) = (true, !it.off);
        }
    }

    /// The host gets the data of a foreign cluster with the same name. It has one member, which would become healthy at
    /// once.
    pub(super) fn give_foreign_data(&mut self, host: usize) {
        self.foreign_clusters += 1;
        let cluster = self.foreign_clusters;
        let member = 1_000_000 + cluster;
        let members = Rc::new(vec![Peer { id: member, host, learner: false }]);
        let log = Rc::new(vec![
            Entry { term: 1, payload: Payload::Members(members) },
            Entry { term: 2, payload: Payload::Nothing },
        ]);
        let disk = ModelDisk { member, cluster, log, commit: 2, vote_term: 2, copy: false, led: 2 };
        self.hosts[host].disk = Some(disk);
        self.hosts[host].runs = false;
    }

    /// The host gets an old copy of its data, without the last entries.
    pub(super) fn restore_old_copy(&mut self, host: usize, entries: usize) {
        let it = &mut self.hosts[host];
        it.runs = false;
        if let Some(disk) = &mut it.disk {
            let length = disk.log.len().saturating_sub(entries).max(1).min(disk.log.len());
            Rc::make_mut(&mut disk.log).truncate(length);
            disk.commit = disk.commit.min(length);
            disk.vote_term = disk.last().0;
            disk.copy = true;
        }
    }

    // ── Actions of the controller ──

    pub(super) fn act(&mut self, action: &OperationStep) -> Result<(), String> {
        match action {
            OperationStep::Start(host) | OperationStep::Restart(host) => {
                let host = Self::index(host);
                let had_leader = self.has_leader() && self.voters() > 2;
                self.hosts[host].runs = false;
                self.settle();
                if had_leader && !self.has_leader() {
                    self.report_violation(format!("restarting h{host} cost the cluster its quorum"));
                }
                let it = &mut self.hosts[host];
                (it.loops, it.stale, it.ended) = (false, false, false);
                it.runs = !it.off && !it.unfit && it.disk.is_some();
                if !it.runs {
                    return Err(format!("h{host} does not start"));
                }
            }
            OperationStep::Found(hosts) => self.create_cluster(hosts)?,
            OperationStep::AddLearner(host) => {
                let (leader, group) = self.leader_group().ok_or("request timed out")?;
                let mut members = (**self.disk(leader).members().ok_or("no members")?).clone();
                if members.iter().any(|peer| peer.learner) {
                    return Err("too many learner members in cluster".into());
                }
                if members.iter().any(|peer| !group.iter().any(|host| self.disk(*host).member == peer.id)) {
                    return Err("unhealthy cluster".into());
                }
                self.next += 1;
                members.push(Peer { id: self.next, host: Self::index(host), learner: true });
                self.append(Payload::Members(Rc::new(members)))?;
            }
            OperationStep::Join(host) => {
                let host = Self::index(host);
                let (leader, _) = self.leader_group().ok_or("request timed out")?;
                let cluster = self.disk(leader).cluster;
                let members = self.disk(leader).members().cloned().unwrap_or_default();
                let peer = members.iter().find(|peer| peer.host == host).ok_or("member count is unequal")?;
                if self.hosts[host].disk.is_some() {
                    return Err("the data directory is not empty".into());
                }
                if self.served.contains(&peer.id) {
                    self.report_violation(format!(
                        "h{host} starts without data, but its member has already voted"
                    ));
                }
                let it = &mut self.hosts[host];
                if it.unfit || it.off {
                    return Err(format!("h{host} does not start"));
                }
                it.disk = Some(ModelDisk {
                    member: peer.id,
                    cluster,
                    log: Rc::default(),
                    commit: 0,
                    vote_term: 0,
                    copy: false,
                    led: 0,
                });
                (it.runs, it.loops, it.stale, it.ended) = (true, false, false, false);
                it.joined = Some(peer.id);
            }
            OperationStep::Promote(host) => {
                let host = Self::index(host);
                self.change_members(|peers| {
                    let peer = peers.iter_mut().find(|peer| peer.host == host).ok_or("member not found")?;
                    peer.learner = false;
                    Ok(())
                })?;
            }
            OperationStep::RemoveMember(id) => self.change_members(|peers| {
                peers.retain(|peer| peer.id != id.raw());
                if peers.iter().all(|peer| peer.learner) {
                    Err("not enough started members".into())
                } else {
                    Ok(())
                }
            })?,
            OperationStep::Stop(host) => {
                let it = &mut self.hosts[Self::index(host)];
                (it.runs, it.loops) = (false, false);
            }
            OperationStep::MoveAside(host) => {
                let it = &mut self.hosts[Self::index(host)];
                if it.runs {
                    return Err("the data of a running process cannot be moved".into());
                }
                it.disk = None;
            }
            OperationStep::ForceNew(host) => {
                let index = Self::index(host);
                let disk = self.hosts[index].disk.as_mut().ok_or("no data")?;
                let id = disk.member;
                let term = disk.vote_term + 1;
                let log = Rc::make_mut(&mut disk.log);
                if !holds(Rule::WholeLog) {
                    log.truncate(disk.commit); // as etcd does with `--force-new-cluster`
                }
                log.push(Entry {
                    term,
                    payload: Payload::Members(Rc::new(vec![Peer { id, host: index, learner: false }])),
                });
                (disk.commit, disk.vote_term, disk.led) = (log.len(), term, term);
                self.hosts[index].runs = true;
            }
        }
        self.settle();
        Ok(())
    }

    fn change_members(
        &mut self,
        with: impl FnOnce(&mut Vec<Peer>) -> Result<(), String>,
    ) -> Result<(), String> {
        let (leader, _) = self.leader_group().ok_or("request timed out")?;
        let mut members = (**self.disk(leader).members().ok_or("no members")?).clone();
        with(&mut members)?;
        let own = self.disk(leader).member;
        self.append(Payload::Members(Rc::new(members.clone())))?;
        if !members.iter().any(|peer| peer.id == own) {
            (self.hosts[leader].runs, self.hosts[leader].ended) = (false, true);
        }
        Ok(())
    }

    fn create_cluster(&mut self, hosts: &[String]) -> Result<(), String> {
        // the same token and addresses result in the same IDs, so an interrupted creation continues
        let begun = self.hosts.iter().filter_map(|host| host.disk.as_ref()).map(|disk| disk.cluster).max();
        let cluster = match begun {
            _ if self.same_token => FIRST_CLUSTER,
            Some(begun) => begun,
            None => {
                self.next = (self.next / 100 + 1) * 100;
                self.next
            }
        };
        let peers: Vec<Peer> = (0..self.hosts.len())
            .filter(|host| !self.learners.contains(&name(*host)))
            .map(|host| Peer { id: cluster + 1 + host as u64, host, learner: false })
            .collect();
        self.next = self.next.max(cluster + 50);
        let has_disk = |host: &ModelHost| {
            [&host.disk, &host.unmounted].into_iter().flatten().any(|disk| disk.cluster == cluster)
        };
        if self.same_token && !self.hosts.iter().any(has_disk) {
            // no disk is left with a record of a vote
            self.served.retain(|id| !peers.iter().any(|peer| peer.id == *id));
        }
        self.named.extend(peers.iter().map(|peer| peer.id));
        let first = Entry { term: 1, payload: Payload::Members(Rc::new(peers.clone())) };
        for host in hosts.iter().map(|host| Self::index(host)) {
            let Some(peer) = peers.iter().find(|peer| peer.host == host) else { continue };
            let it = &mut self.hosts[host];
            if it.disk.is_some() || it.off {
                return Err(format!("h{host} cannot create a cluster"));
            }
            if self.served.contains(&peer.id) {
                self.violations.push(format!("h{host} creates a cluster in which it has already voted"));
            }
            it.disk = Some(ModelDisk {
                member: peer.id,
                cluster,
                log: Rc::new(vec![first.clone()]),
                commit: 1,
                vote_term: 1,
                copy: false,
                led: 0,
            });
            (it.runs, it.loops, it.ended) = (true, false, false);
        }
        Ok(())
    }

    // ── Observations of the controller ──

    pub(super) fn facts(&self) -> BTreeMap<String, HostFacts> {
        let seen = |(index, host): (usize, &ModelHost)| {
            if host.off || host.hidden {
                return None;
            }
            let verdict = match &host.disk {
                _ if host.runs => Liveness::Live,
                None => Liveness::Absent,
                Some(disk) if disk.log.is_empty() => Liveness::Remnant,
                Some(_) => Liveness::Dormant,
            };
            let obstacle = match host {
                ModelHost { unmounted: Some(_), .. } => Some("its disk is not mounted".to_owned()),
                ModelHost { cut: true, .. } => Some("the other members cannot reach it".to_owned()),
                ModelHost { unfit: true, .. } => Some("its certificate is not valid".to_owned()),
                _ => None,
            };
            let facts = HostFacts {
                verdict,
                log: host.disk.as_ref().map(|disk| LogEnd {
                    member: MemberId::new(disk.member),
                    cluster: ClusterId::new(disk.cluster),
                    term: if holds(Rule::LastEntry) { disk.last().0 } else { disk.vote_term },
                    index: disk.log.len() as u64,
                    commit: disk.commit as u64,
                }),
                copy: host.disk.as_ref().is_some_and(|disk| disk.copy),
                ended: host.ended,
                obstacle,
                stale: host.stale,
                joined: host.joined.map(MemberId::new),
            };
            Some((name(index), facts))
        };
        self.hosts.iter().enumerate().filter_map(seen).collect()
    }

    pub(super) fn observe(&self) -> Observation {
        let groups = self.groups();
        let probes: Vec<EndpointProbe> =
            (0..self.hosts.len()).map(|host| self.probe(host, &groups)).collect();
        Observation::assemble(&self.spec, &probes, &BTreeMap::new(), self.base)
    }

    /// An observation that starts with these hosts only, and finds the others through the member list.
    pub(super) fn observe_from(&self, hosts: &[usize]) -> Observation {
        let groups = self.groups();
        let members = hosts.iter().map(|host| self.spec.members[*host].clone()).collect();
        let spec = ClusterSpec { name: self.spec.name.clone(), members };
        let probes: Vec<EndpointProbe> = hosts.iter().map(|host| self.probe(*host, &groups)).collect();
        let first = Observation::assemble(&spec, &probes, &BTreeMap::new(), self.base);
        let other = |member: &crate::observation::SeenMember| {
            let url = member.client_urls.first()?;
            let host = self.spec.members.iter().position(|it| it.client.to_string() == *url)?;
            Some((member.id?, self.probe(host, &groups)))
        };
        let others = first.members.iter().filter(|member| member.host.is_none()).filter_map(other).collect();
        Observation::assemble(&spec, &probes, &others, self.base)
    }

    fn probe(&self, host: usize, groups: &[Vec<usize>]) -> EndpointProbe {
        let it = &self.hosts[host];
        let address = Address { host: name(host), port: 2379 };
        let mute = |error| EndpointProbe { grpc: Err(error), peer: None };
        if it.off || it.hidden {
            return mute(EtcdError::Unreachable { address, why: "no answer".into() });
        }
        if !self.is_active(host) {
            return mute(EtcdError::Refused { address });
        }
        let disk = self.disk(host);
        let Some(members) = disk.members() else {
            return mute(EtcdError::Silent { address, after: Duration::from_secs(3) });
        };
        let group = groups.iter().find(|group| group.contains(&host));
        let leader = self.leaders.iter().find(|leader| {
            group.is_some_and(|group| group.contains(leader)) && self.disk(**leader).cluster == disk.cluster
        });
        let learner = members.iter().any(|peer| peer.id == disk.member && peer.learner);
        let lies = self.liar == Some(host);
        let status = StatusResponse {
            id: MemberId::new(disk.member),
            cluster: ClusterId::new(disk.cluster),
            leader: leader.map(|leader| MemberId::new(self.disk(*leader).member)),
            version: "3.5.16".into(),
            revision: 1,
            raft_index: disk.log.len() as u64,
            raft_applied: disk.commit as u64 + if lies { 500 } else { 0 },
            raft_term: disk.vote_term,
            db_size: 1,
            db_in_use: 1,
            db_quota: None,
            learner,
            errors: Vec::new(),
            took: std::time::Duration::ZERO,
        };
        let no = || EtcdError::Says { answer: Answer::NotSupportedForLearner };
        let listed = |peer: &Peer| {
            let entry = self.listed(peer);
            ListedMember { learner: entry.learner || (lies && peer.id != disk.member), ..entry }
        };
        let list = members.iter().map(listed).collect();
        let answers = EndpointResponses {
            via: "controller".into(),
            status: Ok(status),
            list: if learner { Err(no()) } else { Ok((MemberId::new(disk.member), list)) },
            read: match leader {
                _ if learner => Err(no()),
                _ if lies => Ok(()),
                Some(_) => Ok(()),
                None => Err(EtcdError::Unknown { call: "Range", why: "no answer".into() }),
            },
        };
        EndpointProbe { grpc: Ok(answers), peer: None }
    }

    fn listed(&self, peer: &Peer) -> ListedMember {
        let served = self.served.contains(&peer.id);
        let spec = &self.spec.members[peer.host];
        ListedMember {
            id: MemberId::new(peer.id),
            name: if served || self.named.contains(&peer.id) {
                format!("m{}", peer.id)
            } else {
                String::new()
            },
            peer_urls: vec![spec.peer.to_string()],
            client_urls: if served { vec![spec.client.to_string()] } else { Vec::new() },
            learner: peer.learner,
        }
    }
}
