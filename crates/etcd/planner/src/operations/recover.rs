//! Creating a new cluster from the newest data that is left.
//!
//! * The survivor has the latest entry of all hosts whose member can start: the higher term of the last entry, then the
//!   higher index, as in raft's elections. A learner counts, too. A member that the alarm CORRUPT names comes last.
//! * Damaged data is salvaged if that keeps more entries than any member that can start has.
//! * If a majority has its data and can start, no data is given up.
//! * Every other member of the cluster's own list is stopped, or confirmed to stay off.

use super::join::Replaces;
use crate::facts::{Definition, Member, Process, Salvage, SalvageSource};
use crate::id::MemberId;
use crate::state::{Data, Host, State};
use crate::{Reason, Request, Runtime, Step};

/// Room that etcd needs to start: two files of its log.
const ROOM_TO_START: u64 = 128 << 20;

impl<'a> State<'a> {
    /// Returns the request that confirms the steps, if they are only shown.
    pub(super) fn recover(
        &mut self,
        confirmed: bool,
        fenced: &[String],
        copy: bool,
    ) -> Result<Option<Request>, Reason> {
        let silent = self.to_fence();
        if self.quorum && self.inventory.rewrites_addresses && !self.new_addresses().is_empty() {
            self.check_one_cluster()?;
            self.update_addresses(false).and_then(|()| self.update_addresses(true))?;
            return Ok((!confirmed).then_some(Request::Recover {
                confirmed: true,
                fenced: Vec::new(),
                copy,
            }));
        }
        if self.quorum && !confirmed {
            self.notes.push("the cluster has a quorum, so it needs no recovery".to_owned());
            return Ok(None);
        }
        if self.quorum {
            self.check_one_cluster()?;
        } else {
            self.check_all_are_found(fenced)?;
            self.choose_survivor(confirmed.then_some(fenced), &silent, copy)?;
        }
        // only hosts without a member join: a member that was in the cluster all along is no concern of a recovery
        let joins = |host: &&Host<'_>| {
            host.data != Data::Unknown
                && host.definition() != Definition::NoKubelet
                && !host.wanted.outside_run
                && self.entry(&host.wanted.name).is_none_or(|it| it.learner)
        };
        let hosts: Vec<String> = self.hosts.iter().filter(joins).map(Host::name).collect();
        // clients need the recovered cluster more than its other members
        let recovered = self.clone();
        if let Err(reason) = self.add_again(&hosts) {
            if recovered.steps.is_empty() {
                return Err(reason);
            }
            *self = recovered;
            self.notes.push(format!("WARNING: the other hosts cannot join afterwards: {reason}"));
        }
        let absent = self.hosts.iter().filter(|host| self.entry(&host.wanted.name).is_none());
        let ways: Vec<String> = absent.filter_map(way_back).collect();
        self.notes.extend(ways);
        Ok((!confirmed).then_some(Request::Recover { confirmed: true, fenced: silent, copy }))
    }

    /// Where etcd has to stay stopped. If a host may be a clone, the member's own address counts, too.
    fn to_fence(&self) -> Vec<String> {
        // with rewritten files, a unit that has failed again and again starts, and connects to the old addresses
        let may_be_clone =
            |host| self.may_be_clone(host) || self.inventory.rewrites_addresses && self.has_moved(host);
        let is_elsewhere = |it: &&Member| self.host_of(it).is_some_and(may_be_clone);
        self.silent()
            .into_iter()
            .chain(self.members.iter().filter(is_elsewhere).map(super::address))
            // one address can be in the member list twice
            .fold(Vec::new(), |mut all, name| {
                all.extend((!all.contains(&name)).then_some(name));
                all
            })
    }

    fn add_again(&mut self, hosts: &[String]) -> super::Planned {
        self.start(&self.named(hosts))?;
        self.join(hosts, Replaces::Lost, false)
    }

    /// Adds the steps until the survivor serves clients. `fenced` is `None` if they are only shown.
    fn choose_survivor(
        &mut self,
        fenced: Option<&[String]>,
        silent: &[String],
        copy: bool,
    ) -> super::Planned {
        // an interrupted recovery has left a cluster of one member
        if self.voters().count() == 1
            && self.voters_with_data().any(|host| host.process != Process::Running && !self.has_moved(host))
        {
            return self.start(&self.hosts.clone());
        }

        let survivor = self.only_way_on()?;
        self.check_addresses()?;
        self.check_fenced(fenced, silent)?;
        // a disk that is not mounted may have the newest data
        self.hosts.iter().try_for_each(|host| self.check_directory(host))?;

        // The survivor has to be able to start before the others are given up.
        let salvages = survivor.salvage().is_some();
        let copy = copy && !salvages;
        self.check_start(&survivor, true)?;
        check_room_to_recover(&survivor, copy)?;

        if self.done.is_empty() {
            self.note_losses();
        }
        self.abandon_others(&survivor);
        self.push(Step::ForceNew { host: survivor.name(), copy, salvages });
        Ok(())
    }

    /// The survivor, unless the cluster can get its quorum back without a loss, or it is unclear which one is the cluster.
    fn only_way_on(&self) -> Result<Host<'a>, Reason> {
        // only for pods that run is it known that their cluster has taken fewer writes
        let is_known = |host: &Host<'_>| {
            host.runtime().starts_unasked()
                && (host.is_unused() || host.process == Process::Running && self.facts.cluster.id.is_some())
        };
        if self.hosts.iter().any(|host| host.data == Data::Foreign && !is_known(host)) {
            return Err(self.two_clusters());
        }

        let reason = self.without_quorum();
        let may_recover =
            matches!(reason, Reason::MajorityLost { .. } | Reason::NoAnswer(_) | Reason::Disconnected(_));
        let has_moved_alone = self.voters().count() == 1 && matches!(reason, Reason::OnlyStopped(_));
        if (may_recover || has_moved_alone)
            && let Some(survivor) = self.survivor()
        {
            return Ok(survivor);
        }

        // a recovery has read the volumes
        let is_empty = matches!(reason, Reason::NothingLeft(_) | Reason::Pods(crate::PodTrouble::Damaged(_)));
        Err(if is_empty && self.asks_volumes() { crate::PodTrouble::NoSalvage.into() } else { reason })
    }

    /// Where hosts have moved, one that is silent may have moved, too. Only the user can say that it is lost.
    fn check_all_are_found(&self, fenced: &[String]) -> super::Planned {
        let mut silent = self.silent();
        silent.retain(|name| !fenced.contains(name));
        let is_known = silent.is_empty() || !self.done.is_empty() || self.new_addresses().is_empty();
        if is_known || !self.inventory.rewrites_addresses {
            Ok(())
        } else {
            Err(Reason::MayHaveMoved(silent))
        }
    }

    /// Checks that the user has confirmed each silent member to be off.
    fn check_fenced(&self, fenced: Option<&[String]>, silent: &[String]) -> super::Planned {
        // once the newest log is moved aside, an older one may list members that were removed
        let has_begun = matches!(self.done.last(), Some(Step::Abandon(_)));
        let mut due = silent.iter().filter(|name| !has_begun || self.host(name).is_some());
        if fenced.is_some_and(|fenced| !due.all(|name| fenced.contains(name))) {
            return Err(Reason::NotFenced(silent.to_vec()));
        }
        Ok(())
    }

    fn note_losses(&mut self) {
        self.notes.extend(survey(self));
        let apart = self.pods_apart().join(", ");
        if !apart.is_empty() {
            self.notes.push(format!(
                "WARNING: all that clients have written to the other cluster, in {apart}, is lost"
            ));
        }
    }

    /// No member of the old cluster may start again beside the new one.
    fn abandon_others(&mut self, survivor: &Host<'_>) {
        for host in self.hosts.clone() {
            // Kubernetes starts a pod again, also without data
            let is_loose = host.pod().is_some_and(|pod| !pod.is_held)
                && !self.done.contains(&Step::Abandon(host.name()));
            let is_used = host.has_process() || host.data != Data::Missing || is_loose;
            if is_used && host.data != Data::Unknown && host.wanted != survivor.wanted {
                self.push(Step::Abandon(host.name()));
            }
        }
    }

    /// The host with the latest entry. If several have it, a voter is preferred, then the first in the inventory.
    pub(crate) fn survivor(&self) -> Option<Host<'a>> {
        let weight = |host: &&Host<'_>| {
            let votes = self.entry(&host.wanted.name).is_some_and(|it| !it.learner);
            (
                !self.accused().iter().any(|id| host.log().is_some_and(|log| log.member == *id)),
                host.log().map(|log| log.rank()),
                votes,
            )
        };
        let hosts = self.hosts.iter().rev();
        let sound = hosts
            .clone()
            .filter(|host| host.data == Data::Own && (host.log().is_some() || host.is_unread()))
            .max_by_key(weight);
        // scattered pages are no state that the cluster ever had
        let keeps = |host: &&Host<'_>| {
            host.salvage().map(|it| (weight(host).0, it.source != SalvageSource::Pages, it.index))
        };
        let kept = sound.and_then(|host| Some((weight(&host).0, true, host.log()?.index)));
        // more entries of an older term were never committed
        let term = |host: &Host<'_>| {
            host.log().filter(|_| host.salvage().is_none_or(|it| it.replayed > 0)).map(|log| log.term)
        };
        let is_current = |host: &&Host<'_>| term(host).is_none_or(|own| Some(own) >= sound.and_then(term));
        hosts.filter(is_current).filter(|host| keeps(host) > kept).max_by_key(keeps).or(sound).cloned()
    }

    /// The members that the alarm CORRUPT names in the stores.
    fn accused(&self) -> Vec<MemberId> {
        let own = self.hosts.iter().filter(|host| host.data == Data::Own);
        own.filter_map(|host| host.facts?.data.as_ref())
            .flat_map(|data| data.alarms.corrupt.clone())
            .collect()
    }

    /// Whether the survivor is certain to have every confirmed write: each quorum has a voter whose log is known and not
    /// ahead of the survivor's.
    fn keeps_all_writes(&self, survivor: &Host<'_>) -> bool {
        let rank = |host: &Host<'_>| host.log().map(|log| log.rank());
        // the original of a clone may have more
        let is_known = |host: &&Host<'_>| host.wanted == survivor.wanted || !self.may_be_clone(host);
        let known = self.voters_with_data().filter(is_known).count();
        let is_ahead = |host: &Host<'_>| host.data != Data::Foreign && rank(host) > rank(survivor);
        self.voters().count() - known < self.need() && !self.hosts.iter().any(is_ahead)
    }
}

/// How a control-plane node comes back that a recovery cannot add.
fn way_back(host: &Host<'_>) -> Option<String> {
    let (name, add) = (&host.wanted.name, crate::Request::Add { hosts: vec![host.name()] });
    let join = "delete its Node with kubectl, and run `kubeadm join --control-plane` on it";
    match (host.wanted.runtime, host.definition()) {
        (_, Definition::NoKubelet) => Some(format!(
            "{name} is no longer a member, and no kubelet runs there. If it was installed again, {join}. Otherwise start \
             the kubelet, and run `{add}`"
        )),
        (Runtime::StaticPod | Runtime::Docker | Runtime::Podman, _) if host.data == Data::Unknown => {
            let is_pod = host.wanted.runtime == Runtime::StaticPod;
            let anew = if is_pod { format!(". If it is installed again, {join}") } else { String::new() };
            Some(format!(
                "{name} is no longer a member. If it still has its disks, start it while no other host runs with data \
                 of the old cluster, and run `{add}`{anew}"
            ))
        }
        _ => None,
    }
}

/// The revision after the replay of the log.
pub(super) fn end(Salvage { lowest, highest, .. }: &Salvage) -> String {
    if lowest == highest {
        format!("revision {lowest}")
    } else {
        format!("a revision between {lowest} and {highest}")
    }
}

/// From what a salvage rebuilds the data, and what it loses.
fn salvage_lines(state: &State<'_>, host: &Host<'_>, salvage: &Salvage) -> Vec<String> {
    let Salvage { source, revision, replayed, lost, .. } = *salvage;
    let with_log =
        |store: &str| format!("{store} at revision {revision}, and {replayed} later entries of its log");
    let from = match source {
        SalvageSource::Store => with_log("its database"),
        SalvageSource::PreviousStore => with_log("the previous state of its database"),
        SalvageSource::Pages => with_log("the readable pages of its database"),
        SalvageSource::Base => with_log("a copy of the database"),
        SalvageSource::Log => format!("the first {replayed} entries of its log"),
    };
    let loss = match lost {
        0 => "no later write is known; any that there was is lost".to_owned(),
        _ => format!("WARNING: at least {lost} later entries are lost"),
    };
    let (name, data) = (host.name(), &host.wanted.data);
    let mut lines = vec![
        format!("a recovery salvages the data of {name} from {from}; the damaged files stay in {data}"),
        format!("the salvaged data ends at {}", end(salvage)),
        loss,
    ];
    if salvage.doubts.is_end_unchecked {
        lines.push("the log does not show whether the database has all of its last writes".to_owned());
    }
    let warnings = salvage.doubts.warnings(data);
    lines.extend(warnings.iter().map(|warning| format!("WARNING: {warning}")));

    let snapshot = state.inventory.snapshot.as_ref().filter(|_| lost > 0 || !warnings.is_empty());
    lines.extend(snapshot.map(|file| format!("a restore of the snapshot {file} may be better")));
    lines
}

/// Which data is left, and what a recovery would lose. One line for each host and for each other member.
pub(crate) fn survey(state: &State<'_>) -> Vec<String> {
    let line = |host: &Host<'_>| {
        let end =
            host.log().map_or_default(|log| format!(", last log entry {} in term {}", log.index, log.term));
        let what = match &host.data {
            Data::Unknown => state.facts.unexamined.get(&host.wanted.name).map_or("no answer".to_owned(), |why| {
format!("WARNING: it may run, and may have a member with newer data, but could not be examined: {why}")
}),
            Data::StoreOnly if host.salvage().is_some() => {
                "a database, but no log; if a disk is missing, mount it first".to_owned()
            }
            Data::Missing | Data::Blank | Data::StoreOnly if !host.runtime().has_host() => "no data on its volume".to_owned(),
            Data::Missing | Data::Blank | Data::StoreOnly => {
                "no data; if a disk is missing on this host, mount it first".to_owned()
            }
            Data::Own if state.entry(&host.wanted.name).is_some_and(|it| it.learner) => {
                format!("learner{end}")
            }
            Data::Own => format!("voter{end}"),
            Data::Damaged(why) => format!("damaged data ({why}){end}"),
            Data::Removed => format!("data of a removed member{end}"),
            Data::CopyOf(other) => format!("a copy of the data of {other}{end}"),
            Data::Foreign => "data of another cluster".to_owned(),
        };
        format!("{}: {what}", host.name())
    };
    let mut lines: Vec<String> = state.hosts.iter().map(line).collect();
    let strangers = state.members.iter().filter(|it| it.host.is_none());
    lines.extend(strangers.map(|it| {
        format!("{} at {}: a member, but not in the inventory", it.label(), it.peer_urls.join(", "))
    }));
    if let Some(survivor) = state.survivor() {
        let loss = match (state.keeps_all_writes(&survivor), state.has_moved(&survivor)) {
            (true, false) => "a recovery loses no writes",
            // a clone looks the same as a machine with a new address
            (true, true) => {
                "a recovery loses no writes, unless this is a copy, and the member has run on at its old address"
            }
            (false, _) => "a recovery loses all writes that it has not received",
        };
        match survivor.salvage() {
            Some(salvage) => lines.extend(salvage_lines(state, &survivor, salvage)),
            None => lines.push(format!("host with the newest data: {}; {loss}", survivor.name())),
        }
        // the ID 0 names no member, so it may mean any
        let means_survivor =
            |id: &MemberId| id.raw() == 0 || survivor.log().is_some_and(|log| log.member == *id);
        if state.accused().iter().any(means_survivor) {
            lines.push(format!(
                "WARNING: the alarm CORRUPT is raised, and the data of {} may be wrong. A snapshot from before the alarm \
                 is safer",
                survivor.name()
            ));
        }
    }
    lines
}

/// A salvage keeps the damaged files, and needs room for new ones instead of a copy.
fn check_room_to_recover(survivor: &Host<'_>, copy: bool) -> super::Planned {
    let Some(facts) = survivor.facts else { return Ok(()) };
    let size = match survivor.salvage() {
        Some(salvage) => salvage.size,
        None if copy => facts.data.as_ref().map_or(0, |data| data.size),
        None => return Ok(()),
    };

    let needed = size + ROOM_TO_START;
    match facts.free {
        Some(free) if free < needed => Err(Reason::NoRoom { host: survivor.name(), free, needed, copy }),
        _ => Ok(()),
    }
}
