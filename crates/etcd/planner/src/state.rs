//! The planner's picture of a cluster: which members exist, on which hosts, and whose data each host has.
//!
//! In: [`Facts`] and an [`Inventory`]. Operations add steps with [`State::push`], which changes the picture as the step
//! would change the cluster. So the rules for a later step see the effects of the earlier ones, and a refusal of the last
//! step comes before the first one.

use std::collections::{BTreeMap, BTreeSet};

use crate::endpoint::same_place;
use crate::facts::{
    Drain, Facts, Health, ListState, LogEnd, LoggedMember, Member, MemberReport, Offer, Process, Salvage,
};
use crate::id::{ClusterId, MemberId};
use crate::quorum::{VoterCount, largest_connected, quorum};
use crate::{Damage, Inventory, Reason, Step, WantedHost};

/// Whose data a host has.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Data {
    /// The host does not answer.
    Unknown,
    /// None.
    Missing,
    /// A log without entries, so without a record of votes.
    Blank,
    /// A store without a log.
    StoreOnly,
    /// That of the host's member, which may start with it.
    Own,
    /// That of the host's member, but it must not be used. The reason.
    Damaged(Damage),
    /// That of a member which the cluster has removed.
    Removed,
    /// That of the member of this other host, as on a cloned machine.
    CopyOf(String),
    /// That of another cluster.
    Foreign,
}

/// A host of the inventory.
#[derive(Debug, Clone)]
pub(crate) struct Host<'a> {
    pub(crate) wanted: &'a WantedHost,
    pub(crate) facts: Option<&'a MemberReport>,
    pub(crate) process: Process,
    pub(crate) data: Data,
    pub(crate) offer: Offer,
    pub(crate) drain: Option<&'a Drain>,
}

impl Host<'_> {
    pub(crate) fn name(&self) -> String {
        self.wanted.name.clone()
    }

    /// The reason why nothing may change there, if it is drained.
    pub(crate) fn drained(&self) -> Option<Reason> {
        self.drain.map(|drain| Reason::Drained(self.name(), Box::new(drain.clone())))
    }

    pub(crate) fn log(&self) -> Option<LogEnd> {
        self.facts?.log()
    }

    /// What can be rebuilt of the data of its member, if that cannot start.
    pub(crate) fn salvage(&self) -> Option<&Salvage> {
        self.facts?.salvage.as_ref().filter(|_| matches!(self.data, Data::Damaged(_) | Data::StoreOnly))
    }

    pub(crate) fn has_process(&self) -> bool {
        self.process != Process::Stopped
    }

    pub(crate) fn is_unused(&self) -> bool {
        self.facts.is_some_and(MemberReport::is_unused)
    }

    pub(crate) fn has_expired_certificate(&self) -> bool {
        self.facts.is_some_and(|it| it.next_start.expired_certificate.is_some())
    }

    fn runs_with_expired_certificate(&self) -> bool {
        let runs = self.process == Process::Running && self.data == Data::Own;
        runs && self.has_expired_certificate() && !self.wanted.keeps_files
    }
}

/// The cluster after the steps that are planned so far.
#[derive(Debug, Clone)]
pub(crate) struct State<'a> {
    pub(crate) facts: &'a Facts,
    pub(crate) inventory: &'a Inventory,
    /// The steps that the operation has carried out.
    pub(crate) done: &'a [Step],
    pub(crate) steps: Vec<Step>,
    pub(crate) notes: Vec<String>,
    pub(crate) members: Vec<Member>,
    pub(crate) hosts: Vec<Host<'a>>,
    /// A quorum serves clients, and agrees on the member list.
    pub(crate) quorum: bool,
    pub(crate) corrupt: bool,
    /// Hosts have data of several clusters, and the one of `members` is not that of most of them.
    pub(crate) contested: bool,
}

impl<'a> State<'a> {
    pub(crate) fn new(facts: &'a Facts, inventory: &'a Inventory, done: &'a [Step]) -> Self {
        let seen = &facts.cluster;
        let quorum = facts.has_quorum() && seen.list == ListState::Agreed;
        let host = |wanted: &'a WantedHost| {
            let offer = facts.offers.get(&wanted.name).copied().unwrap_or_default();
            let drain = facts.drained.get(&wanted.name);
            let facts = facts.hosts.get(&wanted.name);
            // a member with this host's name may answer on another machine
            let is_elsewhere = |it: &Member| {
                it.host.as_ref() == Some(&wanted.name)
                    && !it.peer_urls.iter().any(|url| same_place(url, &wanted.peer))
            };
            let process = match facts.map(|it| it.process) {
                Some(Process::Stopped) if seen.members.iter().any(is_elsewhere) => Process::Stopped,
                Some(Process::Stopped) | None if seen.answers_on(&wanted.name) => Process::Running,
                process => process.unwrap_or_default(),
            };
            Host { wanted, facts, process, data: Data::Unknown, offer, drain }
        };
        let hosts: Vec<Host<'a>> = inventory.hosts.iter().map(host).collect();
        let mut copies: BTreeMap<ClusterId, usize> = BTreeMap::new();
        // clones count once
        let logs: BTreeSet<_> =
            with_used_data(&hosts).filter_map(Host::log).map(|log| (log.cluster, log.member)).collect();
        for (cluster, _) in logs {
            *copies.entry(cluster).or_default() += 1;
        }
        let most = copies.iter().max_by_key(|(_, count)| **count).map(|(id, _)| *id);
        // pods that have lost their data found another cluster, so a majority of them proves nothing
        let starts_unasked = hosts.iter().any(|host| host.runtime().starts_unasked());
        let cluster = if quorum || starts_unasked { seen.id.or(most) } else { most.or(seen.id) };
        let own = cluster.and_then(|id| copies.remove(&id)).unwrap_or(0);
        let contested = !copies.is_empty()
            && own <= copies.values().sum()
            && (quorum || !starts_unasked || seen.id.is_none());
        let members = if quorum { seen.members.clone() } else { list_without_quorum(facts, &hosts, cluster) };
        let (steps, notes, corrupt) = (Vec::new(), Vec::new(), seen.corrupt);
        let mut state =
            Self { facts, inventory, done, steps, notes, members, hosts, quorum, corrupt, contested };
        state.match_by_id(cluster);
        for at in 0..state.hosts.len() {
            state.hosts[at].data = state.classify(&state.hosts[at], cluster);
        }
        state
    }

    /// Gives a member to the host that has its data, if the address in the member list leads to no host, or to one
    /// with the data of a third member.
    fn match_by_id(&mut self, cluster: Option<ClusterId>) {
        let holds =
            |host: &Host<'_>| host.log().filter(|log| Some(log.cluster) == cluster).map(|log| log.member);
        let listed: Vec<MemberId> = self.members.iter().map(|it| it.id).collect();
        let mut moved: Vec<(MemberId, String)> = Vec::new();
        for member in &self.members {
            let there = member.host.as_ref().and_then(|name| self.host(name));
            let is_vacant = there
                .is_none_or(|host| holds(host).is_some_and(|id| id != member.id && listed.contains(&id)));
            let mut holders = self.hosts.iter().filter(|host| holds(host) == Some(member.id));
            if let (true, Some(holder), None) = (is_vacant, holders.next(), holders.next()) {
                // a member that answers elsewhere while this host is idle has only left a copy here
                if holder.has_process() || !member.is_healthy() {
                    moved.push((member.id, holder.name()));
                }
            }
        }
        for member in &mut self.members {
            if let Some((_, host)) = moved.iter().find(|(id, _)| *id == member.id) {
                member.host = Some(host.clone());
            } else if moved.iter().any(|(_, host)| member.host.as_ref() == Some(host)) {
                member.host = None;
            }
        }
    }

    fn classify(&self, host: &Host<'_>, cluster: Option<ClusterId>) -> Data {
        let entry = self.entry(&host.wanted.name);
        let differs =
            |it: &Member| self.facts.cluster.differing.as_ref().is_some_and(|all| all.contains(&it.id));
        let Some(facts) = host.facts else { return Data::Unknown };
        if host.is_unread() {
            return match entry {
                Some(entry) if entry.served && host.pod().is_none_or(|pod| !pod.is_removed) => Data::Own,
                _ => Data::Removed,
            };
        }
        if self.corrupt && entry.is_some_and(differs) && self.is_outvoted() {
            return Data::Damaged(Damage::Differs);
        }
        let is_own = facts.log().is_none_or(|log| entry.is_some_and(|it| it.id == log.member));
        if let Some(applied) = self.facts.skips_until(&host.wanted.name).filter(|_| is_own) {
            let end = facts.log().map_or(0, |log| log.index);
            let skips = format!(
                "its log ends at entry {end}, before its database at entry {applied}, so it skips new writes"
            );
            return Data::Damaged(Damage::Files(
                facts.data.as_ref().and_then(|it| it.damage.clone()).unwrap_or(skips),
            ));
        }
        if entry.is_some_and(|it| it.is_healthy() && host.has_process()) {
            return Data::Own;
        }
        let Some(data) = &facts.data else {
            return if facts.store { Data::StoreOnly } else { Data::Missing };
        };
        let damaged =
            data.damage.clone().map(|why| if data.differs { Damage::Differs } else { Damage::Files(why) });
        let Some(log) = data.log else {
            return Data::Damaged(damaged.unwrap_or(Damage::Files("its log cannot be read".to_owned())));
        };
        if log.is_blank() {
            // It has just joined, and the leader has not sent it anything yet.
            // A learner publishes its URLs before it has the store, so it seems to have served.
            let awaits_data = |entry: &Member| !entry.served || entry.learner || facts.received.is_some();
            let joins = host.process == Process::Running
                && entry.is_some_and(|entry| awaits_data(entry) && entry.id == log.member);
            return if joins { Data::Own } else { Data::Blank };
        }
        let serves = self.facts.cluster.ports.get(&host.wanted.name) == Some(&Health::Healthy);
        match self.members.iter().find(|it| it.id == log.member) {
            _ if Some(log.cluster) != cluster => Data::Foreign,
            // its original serves at the old address
            Some(member) if entry == Some(member) && member.is_healthy() && self.has_moved(host) => {
                Data::CopyOf(crate::operations::address(member))
            }
            Some(member) if entry == Some(member) => damaged.map_or(Data::Own, Data::Damaged),
            Some(_) if host.is_unused() => Data::Foreign,
            Some(member) => Data::CopyOf(member.label()),
            // a cluster that was forced from this one has the same ID
            None if serves => Data::Foreign,
            None => Data::Removed,
        }
    }

    /// Whether the members with other data are few enough to know that theirs is the wrong one.
    fn is_outvoted(&self) -> bool {
        let differing = self.facts.cluster.differing.as_deref().unwrap_or_default();
        self.voters().filter(|it| it.is_healthy() && !differing.contains(&it.id)).count() >= self.need()
    }

    pub(crate) fn host(&self, name: &str) -> Option<&Host<'a>> {
        self.hosts.iter().find(|host| host.wanted.name == name)
    }

    /// The hosts with these names, in the order of the inventory.
    pub(crate) fn named(&self, names: &[String]) -> Vec<Host<'a>> {
        self.hosts.iter().filter(|host| names.contains(&host.wanted.name)).cloned().collect()
    }

    /// The host's entry in the member list.
    pub(crate) fn entry(&self, host: &str) -> Option<&Member> {
        self.members.iter().find(|it| it.host.as_deref() == Some(host))
    }

    pub(crate) fn host_of(&self, member: &Member) -> Option<&Host<'a>> {
        self.host(member.host.as_ref()?)
    }

    /// Whether the member list has another address for the host than the inventory.
    pub(crate) fn has_moved(&self, host: &Host<'_>) -> bool {
        self.entry(&host.wanted.name).is_some_and(|it| !it.peer_urls.is_empty() && !is_at(it, host))
    }

    pub(crate) fn voters(&self) -> impl Iterator<Item = &Member> {
        self.members.iter().filter(|it| !it.learner)
    }

    /// The number of voters that a quorum needs.
    pub(crate) fn need(&self) -> usize {
        quorum(self.voters().count())
    }

    /// The hosts of the voters that can start, or run.
    pub(crate) fn voters_with_data(&self) -> impl Iterator<Item = &Host<'a>> {
        self.voters().filter_map(|it| self.host_of(it)).filter(|host| host.data == Data::Own)
    }

    /// The voters that are not healthy.
    pub(crate) fn broken_voters(&self) -> Vec<String> {
        self.voters().filter(|it| !it.is_healthy()).map(Member::label).collect()
    }

    /// The members whose data differs from that of the others.
    pub(crate) fn differing(&self) -> Vec<String> {
        let ids = self.facts.cluster.differing.as_deref().unwrap_or_default();
        self.members.iter().filter(|it| ids.contains(&it.id)).map(Member::label).collect()
    }

    /// The healthy voters besides this one that can elect a leader together, out of `voters`.
    pub(crate) fn count_without(&self, id: MemberId, voters: usize) -> VoterCount {
        let staying: Vec<MemberId> =
            self.voters().filter(|it| it.is_healthy() && it.id != id).map(|it| it.id).collect();
        let doubtful = [&self.facts.cluster.cuts[..], &self.facts.cluster.unknown_links].concat();
        VoterCount::new(largest_connected(&staying, &doubtful), voters)
    }

    /// The size of the largest store.
    pub(crate) fn store_size(&self) -> u64 {
        let own = self.hosts.iter().filter(|host| host.data == Data::Own);
        let on_disk = own.filter_map(|host| Some(host.facts?.data.as_ref()?.store_size));
        self.members.iter().filter_map(|it| it.size).chain(on_disk).max().unwrap_or(0)
    }

    /// Adds a step whose effect cannot be observed, unless the operation has it already.
    pub(crate) fn push_once(&mut self, step: Step) {
        if !self.done.contains(&step) && !self.steps.contains(&step) {
            self.push(step);
        }
    }

    /// Adds a step, and applies its effect.
    pub(crate) fn push(&mut self, step: Step) {
        let hosts = step.hosts().to_vec();
        for host in &hosts {
            match &step {
                Step::Start(_) | Step::Restart(_) | Step::Join(_) | Step::Arrive(_) => {
                    self.set(host, Process::Running, Some(Data::Own));
                }
                Step::Stop(_) | Step::StopOtherCluster(_) | Step::StopForRestore(_) | Step::Pack(_) => {
                    self.set(host, Process::Stopped, None);
                }
                Step::Unpack { id, .. } => self.hand_over(*id, host),
                Step::MoveAside(_) | Step::Purge(_) | Step::Abandon(_) => {
                    self.set(host, Process::Stopped, Some(Data::Missing));
                }
                Step::Create(_) | Step::AddLearner(_) => {
                    let creates = matches!(step, Step::Create(_));
                    self.members.push(self.new_member(host, creates));
                    if creates {
                        self.set(host, Process::Running, Some(Data::Own));
                    }
                }
                // a running member reads its new certificates at once
                Step::Prepare(_) if self.host(host).is_some_and(Host::runs_with_expired_certificate) => {
                    self.set(host, Process::Running, None);
                }
                Step::Promote(_) => self.change_entry(host, |it| it.learner = false),
                Step::UpdateAddress { .. } => self.arrive(host),
                Step::ForceNew { .. } => {
                    self.members.retain(|it| it.host.as_ref() == Some(host));
                    // damaged data may have no member list
                    if self.members.is_empty() {
                        self.members.push(self.new_member(host, true));
                    }
                    self.change_entry(host, |it| it.learner = false);
                    self.arrive(host);
                }
                _ => {}
            }
        }
        match &step {
            Step::RemoveMember { id, label, .. } => {
                let had_host = self.members.iter().any(|it| it.id == *id && it.host.is_some());
                self.members.retain(|it| it.id != *id);
                let host = self.hosts.iter_mut().find(|host| had_host && host.wanted.name == *label);
                if let Some(host) = host.filter(|host| matches!(host.data, Data::Own | Data::Damaged(_))) {
                    host.data = Data::Removed;
                }
            }
            Step::ClearCorrupt => self.corrupt = false,
            Step::StartRestored(_) => {
                if self.steps.iter().any(|step| matches!(step, Step::PutInPlace(_))) {
                    self.members = hosts.iter().map(|host| self.new_member(host, true)).collect();
                }
                for host in &hosts {
                    self.set(host, Process::Running, Some(Data::Own));
                }
                self.quorum = true;
            }
            Step::Create(_) | Step::Start(_) | Step::ForceNew { .. } if !self.quorum => self.elect(),
            _ => {}
        }
        self.steps.push(step);
    }

    fn set(&mut self, name: &str, process: Process, data: Option<Data>) {
        if let Some(host) = self.hosts.iter_mut().find(|host| host.wanted.name == name) {
            host.process = process;
            host.data = data.unwrap_or_else(|| host.data.clone());
        }
        let runs = process == Process::Running;
        self.change_entry(name, |it| {
            it.served |= runs;
            it.health = if runs { Health::Healthy } else { Health::Down };
        });
    }

    /// The host's member runs at the address of the inventory.
    fn arrive(&mut self, host: &str) {
        let peer: Vec<String> = self.host(host).map(|it| it.wanted.peer.clone()).into_iter().collect();
        self.change_entry(host, |it| it.peer_urls = peer);
        self.set(host, Process::Running, Some(Data::Own));
    }

    /// The member belongs to this host from now on, and its old host has only a copy of its data.
    fn hand_over(&mut self, id: MemberId, host: &str) {
        let Some(member) = self.members.iter_mut().find(|it| it.id == id) else { return };
        if let Some(old) = member.host.replace(host.to_owned()) {
            self.set(&old, Process::Stopped, Some(Data::CopyOf(host.to_owned())));
        }
        self.arrive(host);
    }

    fn change_entry(&mut self, host: &str, change: impl FnOnce(&mut Member)) {
        if let Some(member) = self.members.iter_mut().find(|it| it.host.as_deref() == Some(host)) {
            change(member);
        }
    }

    /// An entry for a member that etcd has not given an ID yet.
    fn new_member(&self, host: &str, votes: bool) -> Member {
        let wanted = self.inventory.hosts.iter().position(|it| it.name == host).unwrap_or_default();
        Member { learner: !votes, ..assumed_member(&self.inventory.hosts[wanted], wanted) }
    }

    /// The members that run with their data find each other.
    fn elect(&mut self) {
        self.quorum = true;
        let running =
            self.hosts.iter().filter(|host| host.process == Process::Running && host.data == Data::Own);
        for name in running.map(Host::name).collect::<Vec<_>>() {
            self.change_entry(&name, |it| it.health = Health::Healthy);
        }
    }
}

/// The hosts whose data shows which cluster is meant. Unused data counts only if there is no other.
fn with_used_data<'h, 'a>(hosts: &'h [Host<'a>]) -> impl Iterator<Item = &'h Host<'a>> + Clone {
    let has_other = hosts.iter().any(|host| host.log().is_some() && !host.is_unused());
    hosts.iter().filter(move |host| !(has_other && host.is_unused()))
}

fn is_at(member: &Member, host: &Host<'_>) -> bool {
    member.peer_urls.iter().any(|url| same_place(url, &host.wanted.peer))
}

/// A member for the host with this index. etcd's IDs are hashes, which are practically never this large.
fn assumed_member(host: &WantedHost, index: usize) -> Member {
    Member {
        id: MemberId::new(u64::MAX - index as u64),
        name: String::new(),
        peer_urls: vec![host.peer.clone()],
        learner: host.learner,
        served: false,
        host: Some(host.name.clone()),
        health: Health::Down,
        size: None,
    }
}

/// The members of a cluster that has no quorum: the list at the end of the newest log. If no disk gives one, the list
/// that running members return, and at last the hosts of the inventory.
fn list_without_quorum(facts: &Facts, hosts: &[Host<'_>], cluster: Option<ClusterId>) -> Vec<Member> {
    let seen = &facts.cluster;
    let logs = with_used_data(hosts).filter_map(|host| Some((host.log()?, host.facts?.data.as_ref()?)));
    let lists = logs.filter(|(log, data)| Some(log.cluster) == cluster && !data.members.is_empty());
    let Some((_, newest)) = lists.clone().max_by_key(|(log, data)| (log.rank(), data.damage.is_none()))
    else {
        if !seen.members.is_empty() || cluster.is_none() && hosts.iter().all(|host| !host.is_unread()) {
            return seen.members.clone();
        }
        let assumed = |(index, host): (usize, &Host<'_>)| {
            let member = assumed_member(host.wanted, index);
            let health = seen.ports.get(&host.wanted.name).cloned().unwrap_or_default();
            Member { id: host.log().map_or(member.id, |log| log.member), served: true, health, ..member }
        };
        return hosts.iter().enumerate().map(assumed).collect();
    };
    let complete = |member: &LoggedMember| {
        // a damaged store has no names and addresses
        let mut versions = std::iter::once(member).chain(lists.clone().flat_map(|(_, data)| &data.members));
        let described = versions.find(|it| it.id == member.id && !it.peer_urls.is_empty()).unwrap_or(member);
        let member = &Member { learner: member.learner, ..described.into() };
        let known = seen.members.iter().find(|it| it.id == member.id);
        let has_name = |host: &&Host<'_>| !member.name.is_empty() && host.wanted.member == member.name;
        let by_name = hosts
            .iter()
            .find(has_name)
            .filter(|host| !newest.members.iter().any(|it| is_at(&it.into(), host)));
        let host = hosts.iter().find(|host| is_at(member, host)).or(by_name).map(Host::name);
        let port = host.as_ref().and_then(|host| seen.ports.get(host));
        let health = match known.map(|it| &it.health).or(port) {
            Some(Health::Healthy | Health::Behind(_)) if known.is_none() => {
                Health::NotServing("another member answers at its address".to_owned())
            }
            health => health.cloned().unwrap_or_default(),
        };
        // the store may lag behind the log, so a voter counts as one that has voted
        let served = member.served || !member.learner || known.is_some_and(|it| it.served);
        let name = known.map(|it| &it.name).filter(|name| !name.is_empty()).unwrap_or(&member.name).clone();
        Member { name, served, host, health, ..member.clone() }
    };
    newest.members.iter().map(complete).collect()
}
