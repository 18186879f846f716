//! Members on hosts: as much of raft as is needed to lose data.
//!
//! Logs have entries with terms, and members vote by comparing logs. A member without a record of its votes votes for
//! any candidate. Time is not simulated: after each event, the members that reach each other elect a leader, if they
//! can, and all of them catch up.

use quorate_planner::Release;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

/// A random number generator: the same seed gives the same numbers.
pub(crate) struct SeededRandom(pub(crate) u64);

impl SeededRandom {
    pub(crate) fn below(&mut self, limit: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        usize::try_from((mixed ^ (mixed >> 31)) % limit.max(1) as u64).unwrap()
    }

    pub(crate) fn chance(&mut self, percent: usize) -> bool {
        self.below(100) < percent
    }
}

/// An entry of a member list.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Peer {
    pub(crate) id: u64,
    pub(crate) host: usize,
    /// The how-manyth address of its host it has.
    pub(crate) address: usize,
    pub(crate) learner: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Payload {
    /// The index of a bit in the set of writes.
    Write(u32),
    Members(Rc<Vec<Peer>>),
    Nothing,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Disk {
    pub(crate) member: u64,
    pub(crate) cluster: u64,
    /// Entries with their terms.
    pub(crate) log: Rc<Vec<(u64, Payload)>>,
    pub(crate) commit: usize,
    pub(crate) vote_term: u64,
    /// etcd ends when it reads this data.
    pub(crate) damaged: bool,
    /// Its store has other values than the log says.
    pub(crate) differs: bool,
    /// It has lost entries that the leader of this term knows it to have.
    pub(crate) forgot: Option<u64>,
    /// The snapshot and the token of the restore that has created it, and how far that has raised its revision.
    pub(crate) restored: Option<(String, String)>,
    pub(crate) raised: i64,
    /// The last task of that restore has run, which comes after the planner's steps and the update of the clients.
    pub(crate) is_restore_finished: bool,
}

impl Disk {
    pub(crate) fn last(&self) -> (u64, usize) {
        (self.log.last().map_or(0, |(term, _)| *term), self.log.len())
    }

    /// The member list after so many entries.
    pub(crate) fn members_at(&self, length: usize) -> Option<&Rc<Vec<Peer>>> {
        self.log[..length].iter().rev().find_map(|(_, payload)| match payload {
            Payload::Members(members) => Some(members),
            _ => None,
        })
    }

    pub(crate) fn members(&self) -> Option<&Rc<Vec<Peer>>> {
        self.members_at(self.commit)
    }

    /// The set of writes in its first entries.
    pub(crate) fn writes(&self, length: usize) -> u128 {
        let bit =
            |(_, payload): &(u64, Payload)| if let Payload::Write(bit) = payload { 1 << bit } else { 0 };
        self.log[..length].iter().map(bit).fold(0, |all, bit| all | bit)
    }

    /// Makes the member the only one of its cluster. `--force-new-cluster` keeps the first `length` entries.
    pub(crate) fn force(&mut self, own: Peer, length: usize) {
        let term = self.last().0;
        let log = Rc::make_mut(&mut self.log);
        log.truncate(length);
        log.push((term, Payload::Members(Rc::new(vec![own]))));
        self.commit = log.len();
    }
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Host {
    /// It is switched off.
    pub(crate) off: bool,
    /// It never comes back, which only its owner knows.
    pub(crate) gone: bool,
    /// The other members cannot reach it, but the controller can.
    pub(crate) cut: bool,
    /// The controller cannot reach it, but the other members can.
    pub(crate) hidden: bool,
    /// The controller reaches its member, but not its sshd.
    pub(crate) no_ssh: bool,
    /// Its sshd refuses the login.
    pub(crate) refuses_login: bool,
    /// etcd was started by hand, so the host does not find its process.
    pub(crate) by_hand: bool,
    /// A learner of a cluster that the controller cannot reach answers at its port.
    pub(crate) has_strange_learner: bool,
    pub(crate) runs: bool,
    pub(crate) frozen: bool,
    /// systemd restarts its unit in a loop.
    pub(crate) loops: bool,
    pub(crate) disk: Option<Disk>,
    /// Its log is deleted, and its store is left.
    pub(crate) store_only: bool,
    /// Its data disk, while it is not mounted.
    pub(crate) unmounted: Option<Disk>,
    /// The how-manyth address it has.
    pub(crate) address: usize,
    /// It is this other host under a second name.
    pub(crate) alias_of: Option<usize>,
    pub(crate) configured: bool,
    pub(crate) joined: Option<u64>,
    /// `/etc/etcd/joining` exists: the member may start without data, and has not been healthy yet.
    pub(crate) joining: bool,
    /// Settings of its next start.
    pub(crate) forces_new: bool,
    pub(crate) low_quota: bool,
    pub(crate) outdated: bool,
    pub(crate) expiring: bool,
    /// The CA that it trusts expires soon.
    pub(crate) ca_expiring: bool,
    /// The owner has disabled its unit.
    pub(crate) is_disabled: bool,
    pub(crate) is_drained: bool,
    /// Its files have a setting under the name that ends with 3.6.
    pub(crate) has_old_name: bool,
    /// Its process has the quota that it is near, and its files have a larger one.
    pub(crate) gets_more_room: bool,
    /// Its log has an entry of 3.5 after the last snapshot.
    pub(crate) replays_v2: bool,
    /// Its log has all entries from the time when the store was full.
    pub(crate) has_long_history: bool,
    pub(crate) expired: bool,
    pub(crate) founds_alone: bool,
    /// Its data belongs to another user than the one that runs etcd.
    pub(crate) denied: bool,
    /// The inventory has `https` in its peer URL.
    pub(crate) is_listed_with_tls: bool,
    /// Its files have that, too, with certificates.
    pub(crate) has_files_with_tls: bool,
    /// So does the member list.
    pub(crate) is_reached_with_tls: bool,
    /// Its files name another data directory than the one that it has open.
    pub(crate) starts_elsewhere: bool,
    /// It was started from a shell.
    pub(crate) lacks_unit: bool,
    /// Its peer port is open only at localhost.
    pub(crate) listens_locally: bool,
    /// It has `peer-auto-tls`.
    pub(crate) signs_itself: bool,
    /// Its member demands a password that nobody has given.
    pub(crate) demands_login: bool,
    /// The hosts that its configuration names.
    pub(crate) knows: Vec<usize>,
    pub(crate) distrusts: bool,
    /// Its disk has less room than its data takes.
    pub(crate) tight: bool,
    /// Its disk has no room at all.
    pub(crate) full: bool,
    /// What the inventory says about it.
    pub(crate) listed: bool,
    pub(crate) seq: Option<usize>,
    pub(crate) has_next_address: bool,
    pub(crate) learner: bool,
    pub(crate) keeps_files: bool,
    /// The how-manyth address is in files that Quorate does not write.
    pub(crate) written_address: Option<usize>,
    /// Its member is a static pod; `None` for a unit.
    pub(crate) pod: Option<quorate_planner::facts::Definition>,
    pub(crate) in_set: crate::pods::Pod,
    pub(crate) other_directory: bool,
    pub(crate) runtime: quorate_planner::Runtime,
    pub(crate) image: bool,
    pub(crate) official: bool,
    /// Data of a restore, or of a member that moves here, which is not in place yet.
    pub(crate) staged: Option<Disk>,
    pub(crate) unpacked: Option<Disk>,
    /// The releases of its process and of its programs; `None` is [`RELEASE`].
    pub(crate) release: Option<Release>,
    pub(crate) installed: Option<Release>,
    /// Its unit starts other programs than those that are installed.
    pub(crate) pinned: bool,
    /// What the steps of the present operation have found out.
    pub(crate) offer: quorate_planner::facts::Offer,
}

/// The release of a new world.
pub(crate) const RELEASE: Release = Release { minor: 5, patch: Some(32) };

/// The cluster that clients use has this ID or a higher one. Lower IDs belong to foreign clusters.
pub(crate) const FIRST_CLUSTER: u64 = 100;

pub(crate) struct World {
    pub(crate) hosts: Vec<Host>,
    /// Without dice, the first host that can win an election does.
    pub(crate) dice: Option<SeededRandom>,
    /// Pairs of hosts that cannot reach each other.
    pub(crate) cuts: Vec<(usize, usize)>,
    /// Pairs of hosts whose metrics come too late.
    pub(crate) unknown_links: Vec<(usize, usize)>,
    /// The hosts of all current leaders, each with those of its followers.
    pub(crate) leaders: Vec<(usize, Vec<usize>)>,
    pub(crate) served: BTreeSet<u64>,
    pub(crate) next_id: u64,
    pub(crate) corrupt: bool,
    pub(crate) no_space: bool,
    pub(crate) knows_disks: bool,
    pub(crate) fragmented: bool,
    /// History fills the stores up to their quota.
    pub(crate) has_long_history: bool,
    /// The present command consents to an outage.
    pub(crate) allows_outage: bool,
    pub(crate) near_quota: bool,
    pub(crate) has_neighbours: bool,
    /// `etcd_quota` is below the size of the store.
    pub(crate) low_quota: bool,
    /// `etcd_allow_shrink: false`.
    pub(crate) keeps_size: bool,
    writes: u32,
    /// Acknowledged writes of each cluster.
    pub(crate) acknowledged: BTreeMap<u64, u128>,
    /// A member that returns a list in which no other member has a vote, and claims the highest index and a quorum.
    pub(crate) liar: Option<usize>,
    pub(crate) violations: Vec<String>,
    pub(crate) snapshot: Option<crate::restore::Saved>,
    pub(crate) circumstances: quorate_planner::Circumstances,
    /// The snapshot in the off-site location, or why that cannot be listed.
    pub(crate) copy: Option<Result<String, String>>,
    pub(crate) evidence: quorate_planner::Evidence,
    /// `etcd_cluster` has a typo.
    pub(crate) is_misnamed: bool,
    /// `etcd_sync_destroy: 0`.
    pub(crate) confirms_removals: bool,
    /// Something deletes the data that a restore has prepared.
    pub(crate) loses_staged: bool,
    /// The tokens of all restores.
    pub(crate) tokens: Vec<String>,
    pub(crate) seconds: i64,
    /// The data of a member on its way to another host.
    pub(crate) archive: Option<Disk>,
    /// The member that has not started since it moved, and its old host.
    pub(crate) moved: Option<(u64, usize)>,
    /// The release in the package repositories, and in the image.
    pub(crate) offered: Release,
    pub(crate) downgrade: Option<u32>,
    pub(crate) statefulset: Option<quorate_planner::SetFacts>,
    /// The present command is a report.
    pub(crate) only_looks: bool,
}

pub(crate) fn name(host: usize) -> String {
    format!("h{host}")
}

pub(crate) fn index(host: &str) -> usize {
    host[1..].parse().unwrap()
}

impl World {
    /// Empty hosts, of which the inventory lists the first.
    pub(crate) fn new(hosts: usize, listed: usize, dice: Option<SeededRandom>) -> Self {
        Self {
            allows_outage: false,
            has_long_history: false,
            hosts: (0..hosts).map(|at| Host { listed: at < listed, ..Host::default() }).collect(),
            dice,
            cuts: Vec::new(),
            unknown_links: Vec::new(),
            leaders: Vec::new(),
            served: BTreeSet::new(),
            next_id: 2 * FIRST_CLUSTER,
            corrupt: false,
            no_space: false,
            low_quota: false,
            knows_disks: false,
            fragmented: false,
            near_quota: false,
            has_neighbours: false,
            keeps_size: false,
            writes: 0,
            acknowledged: BTreeMap::new(),
            liar: None,
            violations: Vec::new(),
            snapshot: None,
            circumstances: quorate_planner::Circumstances::default(),
            copy: None,
            evidence: quorate_planner::Evidence::default(),
            is_misnamed: false,
            confirms_removals: false,
            loses_staged: false,
            tokens: Vec::new(),
            seconds: 0,
            archive: None,
            moved: None,
            offered: RELEASE,
            downgrade: None,
            statefulset: None,
            only_looks: false,
        }
    }

    /// Whether the host's member takes part in elections and replication.
    pub(crate) fn is_active(&self, host: usize) -> bool {
        let it = &self.hosts[host];
        !it.off && it.runs && !it.loops && !it.frozen && it.disk.is_some()
    }

    pub(crate) fn disk(&self, host: usize) -> &Disk {
        self.hosts[host].disk.as_ref().unwrap()
    }

    pub(crate) fn disk_mut(&mut self, host: usize) -> &mut Disk {
        self.hosts[host].disk.as_mut().unwrap()
    }

    pub(crate) fn is_connected(&self, one: usize, other: usize) -> bool {
        let is_apart = |host: usize| self.hosts[host].cut || self.hosts[host].expired;
        one == other
            || !(is_apart(one) || is_apart(other) || self.cuts.contains(&(one.min(other), one.max(other))))
    }

    /// The hosts of the members in its list that a member reaches, itself included.
    fn reached(&self, host: usize, taken: &[usize]) -> Vec<usize> {
        let disk = self.disk(host);
        let is_there = |peer: &&Peer| {
            let is_member = |it: &Disk| it.member == peer.id && it.cluster == disk.cluster;
            self.is_active(peer.host)
                && is_member(self.disk(peer.host))
                && (peer.host == host || peer.address == self.hosts[peer.host].address)
                && self.is_connected(host, peer.host)
                && !taken.contains(&peer.host)
        };
        disk.members().into_iter().flat_map(|all| all.iter()).filter(is_there).map(|peer| peer.host).collect()
    }

    /// Whether a quorum of the candidate's member list votes for it.
    fn wins(&self, candidate: usize, taken: &[usize]) -> bool {
        let (disk, reached) = (self.disk(candidate), self.reached(candidate, taken));
        let voters: Vec<usize> = disk
            .members()
            .into_iter()
            .flat_map(|all| all.iter())
            .filter(|it| !it.learner)
            .map(|it| it.host)
            .collect();
        let granted =
            voters.iter().filter(|host| reached.contains(host) && self.disk(**host).last() <= disk.last());
        reached.contains(&candidate) && voters.contains(&candidate) && granted.count() > voters.len() / 2
    }

    /// Elections end, followers catch up, and removed members exit.
    pub(crate) fn settle(&mut self) {
        let before: Vec<usize> =
            std::mem::take(&mut self.leaders).into_iter().map(|(leader, _)| leader).collect();
        let mut taken = Vec::new();
        loop {
            let able: Vec<usize> = (0..self.hosts.len())
                .filter(|host| self.is_active(*host) && self.wins(*host, &taken))
                .collect();
            // a leader stays the leader unless it has lost its quorum
            let leader = match able.iter().find(|host| before.contains(host)) {
                Some(leader) => *leader,
                None if able.is_empty() => break,
                None => able[self.dice.as_mut().map_or(0, |dice| dice.below(able.len()))],
            };
            if !before.contains(&leader) {
                let term = 1 + self
                    .reached(leader, &taken)
                    .iter()
                    .map(|host| self.disk(*host).vote_term)
                    .max()
                    .unwrap_or(0);
                let disk = self.disk_mut(leader);
                disk.vote_term = term;
                Rc::make_mut(&mut disk.log).push((term, Payload::Nothing));
            }
            let followers = self.replicate(leader, &taken);
            taken.extend(&followers);
            taken.push(leader);
            self.leaders.push((leader, followers));
        }
        self.leaders.sort_by_key(|(leader, _)| {
            std::cmp::Reverse(self.hosts[*leader].disk.as_ref().map(|it| it.cluster))
        });
        let own: Vec<usize> =
            self.leaders.iter().map(|it| it.0).filter(|it| self.disk(*it).cluster >= FIRST_CLUSTER).collect();
        if own.len() > 1 {
            self.violations.push(format!("two clusters serve clients, with the leaders {own:?}"));
        }
        for leader in own {
            let disk = self.disk(leader);
            let (cluster, known) = (disk.cluster, disk.writes(disk.commit));
            let lost = self.acknowledged.get(&cluster).copied().unwrap_or(0) & !known;
            if lost != 0 {
                self.violations.push(format!("{} acknowledged writes are lost", lost.count_ones()));
                self.acknowledged.entry(cluster).and_modify(|all| *all &= known);
            }
        }
    }

    /// The leader commits its log, and sends it to the members that it reaches. Returns their hosts.
    fn replicate(&mut self, leader: usize, taken: &[usize]) -> Vec<usize> {
        let length = self.disk(leader).log.len();
        self.disk_mut(leader).commit = length;
        let (from, reached) = (self.disk(leader).clone(), self.reached(leader, taken));
        for &host in &reached {
            let own = self.disk(host);
            let (id, known) = (own.member, own.commit);
            if known > 0 && from.log.get(known - 1) != own.log.get(known - 1) {
                self.violations
                    .push(format!("h{host} has committed an entry that the leader h{leader} does not have"));
            }
            self.served.insert(id);
            self.hosts[host].joining = false;
            let disk = self.disk_mut(host);
            (disk.log, disk.commit, disk.vote_term) = (from.log.clone(), length, from.vote_term);
            disk.forgot = None;
        }
        for host in 0..self.hosts.len() {
            let is_listed = |id| from.members().is_some_and(|all| all.iter().any(|peer| peer.id == id));
            let is_removed = |disk: &Disk| disk.cluster == from.cluster && !is_listed(disk.member);
            if self.is_active(host)
                && self.is_connected(host, leader)
                && is_removed(self.disk(host))
                && !taken.contains(&host)
            {
                self.hosts[host].runs = false;
            }
        }
        reached
    }

    /// The leader of the cluster that clients use.
    pub(crate) fn leader(&self) -> Option<usize> {
        let is_own =
            |host: &usize| self.hosts[*host].disk.as_ref().is_some_and(|disk| disk.cluster >= FIRST_CLUSTER);
        self.leaders.first().map(|it| it.0).filter(is_own)
    }

    /// The leader's member list.
    pub(crate) fn members(&self) -> Vec<Peer> {
        self.leader().and_then(|leader| self.disk(leader).members()).map_or_default(|all| all.to_vec())
    }

    pub(crate) fn append(&mut self, payload: Payload) -> Result<(), String> {
        let leader = self.leader().ok_or("request timed out")?;
        // the entry is committed by the members of the list before it
        let before = self.reached(leader, &[]);
        let disk = self.disk_mut(leader);
        let term = disk.vote_term;
        Rc::make_mut(&mut disk.log).push((term, payload));
        let log = disk.log.clone();
        for host in before {
            let disk = self.disk_mut(host);
            (disk.commit, disk.log) = (log.len(), log.clone());
        }
        self.replicate(leader, &[]);
        Ok(())
    }

    /// A client writes, and records the write if it is acknowledged. Followers have the entry then, but learn only from
    /// the next message that it is committed.
    pub(crate) fn write(&mut self) {
        if self.writes < 127
            && !self.corrupt
            && !self.no_space
            && self.append(Payload::Write(self.writes)).is_ok()
        {
            let (leader, followers) = self.leaders[0].clone();
            *self.acknowledged.entry(self.disk(leader).cluster).or_default() |= 1 << self.writes;
            for host in followers.into_iter().filter(|host| *host != leader) {
                self.disk_mut(host).commit -= 1;
            }
            self.writes += 1;
        }
    }

    /// No longer expects writes that none of these disks has.
    pub(crate) fn give_up_writes(&mut self, is_left: impl Fn(usize, &Disk) -> bool) {
        let mut left: BTreeMap<u64, u128> = BTreeMap::new();
        for (at, host) in self.hosts.iter().enumerate() {
            for disk in [&host.disk, &host.unmounted].into_iter().flatten().filter(|disk| is_left(at, disk)) {
                *left.entry(disk.cluster).or_default() |= disk.writes(disk.log.len());
            }
        }
        for (cluster, all) in &mut self.acknowledged {
            *all &= left.get(cluster).copied().unwrap_or(0);
        }
    }
}
