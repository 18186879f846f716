//! What each step does to the world, and what etcd refuses.

use crate::observation::url;
use crate::raft::{Disk, FIRST_CLUSTER, Payload, Peer, RELEASE, World, index, name};
use quorate_cluster::guard::{Intent, Question, check_intent};
use quorate_cluster::{Claims, ClusterChange, GuardPolicy, SeenMember, TargetMember, check_step};
use quorate_planner::Step;
use std::rc::Rc;

impl World {
    /// Carries out a step, if the guard allows it.
    pub(crate) fn carry_out(&mut self, step: &Step) -> Result<(), String> {
        self.ask_guard(step)?;
        let hosts: Vec<usize> = step.hosts().iter().map(|host| index(host)).collect();
        if let Some(host) = hosts.iter().find(|host| self.hosts[**host].off || self.hosts[**host].hidden) {
            return Err(format!("h{host} is unreachable"));
        }
        self.hold_for(step, &hosts);
        self.apply(step, &hosts)?;
        self.run_pods();
        let waits = matches!(
            step,
            Step::Create(_)
                | Step::Start(_)
                | Step::Restart(_)
                | Step::Join(_)
                | Step::StartRestored(_)
                | Step::Upgrade(_)
                | Step::Arrive(_)
                | Step::UpdateAddress { .. }
                | Step::ForceNew { .. }
        );
        match hosts
            .iter()
            .find(|host| waits && !self.leaders.iter().any(|(_, followers)| followers.contains(host)))
        {
            Some(host) => Err(format!("h{host} does not become healthy")),
            None => Ok(()),
        }
    }

    #[expect(clippy::too_many_lines, reason = "a table with the effect of each step")]
    fn apply(&mut self, step: &Step, hosts: &[usize]) -> Result<(), String> {
        let host = hosts.first().copied().unwrap_or_default();
        match step {
            Step::Create(_) => {
                for host in hosts {
                    self.found(*host, hosts)?;
                }
            }
            Step::Start(_) => hosts.iter().for_each(|host| self.start(*host, true)),
            Step::Stop(_) | Step::StopOtherCluster(_) => self.stop(host),
            Step::Restart(_) | Step::Upgrade(_) => {
                let voters = self.members().iter().filter(|peer| !peer.learner).count();
                self.stop(host);
                if voters > 2 && self.leader().is_none() {
                    self.violations.push(format!("restarting h{host} cost the cluster its quorum"));
                }
                self.start(host, false);
            }
            Step::Prepare(_) => {
                let release = self.leader().and_then(|leader| self.hosts[leader].release);
                let it = &mut self.hosts[host];
                (it.expired, it.distrusts, it.unpacked, it.installed) = (false, false, None, release);
            }
            Step::Snapshot
            | Step::UpdateClients(_)
            | Step::PrepareRestore(_)
            | Step::FinishRestore
            | Step::CheckV2(_) => {}
            Step::Stage { token, revision, .. } => self.stage(hosts, token, revision.unwrap()),
            Step::StopForRestore(_) => {
                for host in hosts {
                    self.configure(*host);
                    self.stop(*host);
                }
            }
            Step::PutInPlace(_) => hosts.iter().try_for_each(|host| self.put_in_place(*host))?,
            Step::StartRestored(_) => {
                self.has_long_history &= self.no_space;
                for host in hosts {
                    if !self.hosts[*host].runs || self.hosts[*host].loops {
                        self.start(*host, false);
                    }
                }
            }
            Step::CheckUpgrade(_) | Step::FindPatch(_) | Step::Install { .. } => {
                for host in hosts {
                    self.change_programs(step, *host);
                }
            }
            Step::EnableDowngrade(minor) => self.downgrade = Some(*minor),
            Step::CancelDowngrade => self.downgrade = None,
            Step::RetireV2(_) => hosts.iter().for_each(|host| self.hosts[*host].replays_v2 = false),
            Step::CutLogs(_) => hosts.iter().for_each(|host| self.hosts[*host].has_long_history = false),
            Step::Pack(_) => {
                self.stop(host);
                (self.archive, self.hosts[host].configured) = (self.hosts[host].disk.clone(), false);
            }
            Step::Unpack { id, .. } => {
                let it = &mut self.hosts[host];
                it.unpacked = self.archive.take();
                if std::mem::take(&mut it.other_directory) {
                    (it.disk, it.denied) = (None, false);
                }
                self.moved = self.members().iter().find(|it| it.id == id.raw()).map(|it| (it.id, it.host));
                let address = self.hosts[host].address;
                self.change_members(|peers| {
                    for peer in peers.iter_mut().filter(|it| it.id == id.raw()) {
                        (peer.host, peer.address) = (host, address);
                    }
                })?;
            }
            Step::Arrive(_) => {
                let it = &mut self.hosts[host];
                (it.disk, self.moved) = (it.disk.take().or(it.unpacked.take()), None);
                self.start(host, true);
            }
            Step::RemoveMember { id, .. } => {
                self.change_members(|peers| peers.retain(|peer| peer.id != id.raw()))?;
            }
            Step::MoveAside(_) | Step::Purge(_) | Step::Abandon(_) => {
                self.stop(host);
                let it = &mut self.hosts[host];
                (it.disk, it.store_only, it.unpacked, it.denied) = (None, false, None, false);
                it.other_directory = false;
                it.configured &= !matches!(step, Step::Purge(_));
            }
            Step::AddLearner(_) => self.add_learner(host)?,
            Step::Join(_) => self.join(host)?,
            Step::Promote(_) if !self.leaders.iter().any(|(_, followers)| followers.contains(&host)) => {
                return Err("can only promote a learner member which is in sync with leader".into());
            }
            Step::Promote(_) => self.change_members(|peers| {
                peers.iter_mut().filter(|it| it.host == host).for_each(|it| it.learner = false);
            })?,
            Step::UpdateAddress { id, .. } => {
                self.stop(host);
                let address = self.hosts[host].address;
                self.hosts[host].is_reached_with_tls = self.hosts[host].is_listed_with_tls;
                self.change_members(|peers| {
                    peers
                        .iter_mut()
                        .filter(|it| it.id == id.raw())
                        .for_each(|it| (it.host, it.address) = (host, address));
                })?;
                self.start(host, true);
            }
            Step::ClearCorrupt => {
                self.corrupt = false;
                if self.members().iter().any(|it| self.is_active(it.host) && self.disk(it.host).differs) {
                    self.violations.push("the alarm is cleared, and a member serves other data".into());
                }
            }
            Step::ClearNoSpace => {
                let mut hosts = self.members().into_iter().map(|it| &self.hosts[it.host]);
                self.no_space = self.has_long_history || hosts.any(|it| it.runs && it.low_quota);
            }
            Step::ForceNew { copy, .. } => {
                self.stop(host);
                if self.disk(host).damaged || *copy && self.hosts[host].tight {
                    self.violations.push(format!("h{host} is stopped, and cannot be the survivor"));
                }
                let own = Peer {
                    id: self.disk(host).member,
                    host,
                    address: self.hosts[host].address,
                    learner: false,
                };
                let length = self.disk(host).log.len();
                self.disk_mut(host).force(own, length);
                self.start(host, true);
            }
        }
        Ok(())
    }

    /// A refusal of the guard means that the planner has planned something unsafe, or something that cannot be done.
    fn ask_guard(&mut self, step: &Step) -> Result<(), String> {
        let change = match step {
            Step::AddLearner(host) => {
                ClusterChange::AddLearner { peer: url(index(host), self.hosts[index(host)].address, 2380) }
            }
            Step::Promote(host) => ClusterChange::Promote(TargetMember::host(host)),
            Step::RemoveMember { id, .. } => ClusterChange::Remove(TargetMember::Id(*id)),
            Step::Pack(host) => ClusterChange::Stop(TargetMember::host(host)),
            Step::Restart(host) | Step::Upgrade(host) => ClusterChange::Restart(TargetMember::host(host)),
            Step::MoveAside(host) | Step::Purge(host) => ClusterChange::Purge { hosts: vec![host.clone()] },
            Step::Abandon(_) | Step::ForceNew { .. } => {
                let (facts, seen) = (self.facts(), self.observe(&self.listed()));
                let is_lost =
                    |it: &&SeenMember| it.host.as_ref().is_none_or(|host| !facts.hosts.contains_key(host));
                let lost: Vec<String> = seen.members.iter().filter(is_lost).map(SeenMember::label).collect();
                let reachable: Vec<String> = facts.hosts.into_keys().collect();
                let answer = self.may_purge(&reachable, &lost);
                // the guard cannot ask a member whose certificate has expired, and may then refuse what the planner accepts
                if let Some(why) =
                    answer.as_ref().err().filter(|_| !self.hosts.iter().any(|host| host.expired))
                {
                    self.violations.push(format!("the guard refuses to {step}: {why}"));
                }
                return answer;
            }
            _ => return Ok(()),
        };
        self.check_with_guard(&change, &step.to_string(), matches!(step, Step::Restart(_)))
    }

    /// The answer of the guard to a role that will move the data of these hosts aside.
    pub(crate) fn may_purge(&self, hosts: &[String], fenced: &[String]) -> Result<(), String> {
        let (seen, listed) =
            (self.observe(&self.listed()), self.listed().into_iter().map(name).collect::<Vec<_>>());
        let question = Question { intent: Intent::Purge, hosts, listed: &listed, fenced };
        let answer = check_intent(&question, &seen, &Claims::default(), &GuardPolicy::default(), seen.taken);
        answer.map(drop).map_err(|refusal| refusal.to_string())
    }

    /// A member of so many voters answers nobody for a while.
    pub(crate) fn block(&mut self, host: usize, voters: usize) {
        self.hosts[host].frozen = true;
        self.settle();
        if voters > 2 && self.leader().is_none() {
            self.violations.push(format!("the cluster has no quorum while h{host} is blocked"));
        }
        self.hosts[host].frozen = false;
        self.settle();
    }

    pub(crate) fn check_with_guard(
        &mut self,
        change: &ClusterChange,
        step: &str,
        allow_degraded: bool,
    ) -> Result<(), String> {
        let (seen, policy) = (
            self.observe(&self.listed()),
            GuardPolicy {
                allow_shrink: true,
                allow_degraded,
                allow_outage: self.allows_outage,
                ..GuardPolicy::default()
            },
        );
        let Err(refusal) = check_step(change, &seen, &Claims::default(), &policy, seen.taken) else {
            return Ok(());
        };
        // a learner that cannot catch up is waited for in vain
        if !matches!(refusal.why, quorate_cluster::RefusalReason::NotInSync { .. }) {
            self.violations.push(format!("the guard refuses to {step}: {refusal}"));
        }
        Err(refusal.to_string())
    }

    fn change_programs(&mut self, step: &Step, host: usize) {
        let (offered, it) = (self.offered, &mut self.hosts[host]);
        if it.image || matches!(step, Step::Install { lacks: true, .. }) {
            it.installed = Some(offered);
        }
        it.offer.installed = it.installed.or(Some(RELEASE));
        if matches!(step, Step::FindPatch(_)) {
            it.offer.newest = Some(offered);
        }
    }

    /// A member starts with the programs that are installed.
    fn load_programs(&mut self, host: usize) {
        let minor = |release: Option<quorate_planner::Release>| release.unwrap_or(RELEASE).minor;
        let others = self.members().into_iter().filter(|it| it.host != host && self.is_active(it.host));
        let (new, oldest) =
            (self.hosts[host].installed, others.map(|it| minor(self.hosts[it.host].release)).min());
        if self.hosts[host].pinned || new == self.hosts[host].release {
            return;
        }
        if oldest
            .is_some_and(|oldest| minor(new) > oldest + 1 || minor(new) < oldest && self.downgrade.is_none())
        {
            self.violations.push(format!("h{host} starts with a version that the cluster does not accept"));
        }
        if minor(new) >= 7 && self.hosts[host].replays_v2 {
            self.violations.push(format!("h{host} starts with a version that cannot read its log"));
        }
        self.hosts[host].release = new;
        if self.members().iter().all(|it| Some(minor(self.hosts[it.host].release)) == self.downgrade) {
            self.downgrade = None;
        }
    }

    pub(crate) fn stop(&mut self, host: usize) {
        let it = &mut self.hosts[host];
        (it.runs, it.loops, it.frozen) = (false, false, false);
        self.settle();
    }

    /// Gives a host the settings of the inventory.
    pub(crate) fn configure(&mut self, host: usize) {
        let (low_quota, listed) = (self.low_quota, self.listed());
        let it = &mut self.hosts[host];
        if !it.keeps_files {
            (it.forces_new, it.expired, it.founds_alone, it.distrusts, it.configured) =
                (false, false, false, false, true);
            (it.low_quota, it.knows) = (low_quota, listed);
        }
    }

    /// Starts the unit of a host. If the step `configures` it first, it has the settings of the inventory.
    pub(crate) fn start(&mut self, host: usize, configures: bool) {
        self.load_programs(host);
        let (served, term) =
            (self.leader().is_some(), self.leader().map(|leader| self.disk(leader).vote_term));
        if configures {
            let it = &self.hosts[host];
            if it.other_directory
                && it.disk.as_ref().is_some_and(|disk| !disk.log.is_empty())
                && !it.keeps_files
            {
                self.violations.push(format!("h{host} starts in a directory without its data"));
            }
            self.configure(host);
        }
        let it = &mut self.hosts[host];
        let Some(disk) = &mut it.disk else { return };
        // etcd panics if the leader commits an entry that it no longer has
        disk.damaged |= term.is_some() && disk.forgot == term;
        (it.runs, it.loops, it.outdated) = (true, disk.damaged || it.denied, false);
        if it.forces_new && !it.loops && !disk.log.is_empty() {
            disk.force(Peer { id: disk.member, host, address: it.address, learner: false }, disk.commit);
        }
        if it.low_quota && !std::mem::replace(&mut self.no_space, true) && served {
            self.violations.push(format!("h{host} starts with a quota below the size of its database"));
        }
    }

    fn add_learner(&mut self, host: usize) -> Result<(), String> {
        let members = self.members();
        let followers = self.leaders.first().map_or_default(|it| it.1.clone());
        if members.iter().any(|peer| peer.learner || !followers.contains(&peer.host)) {
            self.violations.push(format!("etcd refuses to add h{host}: {members:?}"));
            return Err("too many learners, or unhealthy cluster".into());
        }
        self.next_id += 1;
        let peer = Peer { id: self.next_id, host, address: self.hosts[host].address, learner: true };
        self.change_members(|peers| peers.push(peer))
    }

    pub(crate) fn join(&mut self, host: usize) -> Result<(), String> {
        let peer =
            self.members().into_iter().find(|peer| peer.host == host).ok_or("member count is unequal")?;
        let cluster = self.disk(self.leader().unwrap()).cluster;
        // data in another directory is not in its way
        let it = &mut self.hosts[host];
        if it.other_directory && it.disk.as_ref().is_some_and(|disk| disk.member != peer.id) {
            (it.disk, it.other_directory, it.denied) = (None, false, false);
        }
        match &self.hosts[host].disk {
            Some(disk) if disk.member != peer.id => return Err("the data directory is not empty".into()),
            Some(_) => {}
            None if self.served.contains(&peer.id) => {
                self.violations.push(format!("h{host} starts without data, but has voted"));
            }
            None => self.hosts[host].disk = Some(Disk { member: peer.id, cluster, ..Disk::default() }),
        }
        self.hosts[host].joined = Some(peer.id);
        self.start(host, true);
        Ok(())
    }

    pub(crate) fn change_members(&mut self, change: impl FnOnce(&mut Vec<Peer>)) -> Result<(), String> {
        let mut members = self.members();
        change(&mut members);
        if members.iter().all(|peer| peer.learner) {
            return Err("no leader, or not enough started members".into());
        }
        self.append(Payload::Members(Rc::new(members)))
    }

    /// Starts a host as one of the first members of a cluster. The same token and hosts give the same IDs.
    pub(crate) fn found(&mut self, host: usize, all: &[usize]) -> Result<(), String> {
        let peer = |at: &usize| Peer {
            id: FIRST_CLUSTER + 1 + *at as u64,
            host: *at,
            address: self.hosts[*at].address,
            learner: false,
        };
        let (peers, own): (Vec<Peer>, Peer) = (all.iter().map(peer).collect(), peer(&host));
        if self
            .hosts
            .iter()
            .flat_map(|it| [&it.disk, &it.unmounted])
            .flatten()
            .all(|disk| disk.cluster != FIRST_CLUSTER)
        {
            // no disk is left with a record of a vote
            self.served.clear();
        }
        if self.hosts[host].disk.is_none() {
            if self.served.contains(&own.id) {
                self.violations.push(format!("h{host} creates a cluster in which it has already voted"));
            }
            let log = Rc::new(vec![(1, Payload::Members(Rc::new(peers)))]);
            self.hosts[host].disk = Some(Disk {
                member: own.id,
                cluster: FIRST_CLUSTER,
                log,
                commit: 1,
                vote_term: 1,
                ..Disk::default()
            });
        }
        self.start(host, true);
        (!self.hosts[host].off).then_some(()).ok_or(format!("h{host} is off"))
    }
}
