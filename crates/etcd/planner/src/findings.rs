//! What is wrong with a cluster: the list that `status`, `doctor`, `etcd-check.yml` and the end of an operation filter.

use crate::facts::{Health, Member, Process};
use crate::state::{Data, Host, State};
use crate::{Doubt, Facts, Finding, Inventory, Reason, advice};

/// Returns the problems of a cluster, the most urgent first. Without a quorum, there is only that one, and
/// what the user has to repair before its cure.
pub fn findings(facts: &Facts, inventory: &Inventory) -> Vec<Finding> {
    let state = State::new(facts, inventory, &[]);
    let mut problems = with_cures(&state, state.reasons());

    // the cures of the others need the members that expired certificates keep out
    problems.sort_by_key(|it| {
        let keeps_members_out = matches!(*it.reason, Reason::ListensLocally(_));
        (!matches!(*it.reason, Reason::CertificatesExpired(_)), !it.reason.is_acute(), !keeps_members_out)
    });
    advice::unite(&state, &mut problems);

    // what is wrong may be a step of that run, or a mistake in the inventory
    let comes_first = |it: &Finding| {
        matches!(
            *it.reason,
            Reason::Doubt(Doubt::OtherRun(_) | Doubt::ReadInPart(_) | Doubt::OtherName { .. })
        )
    };
    problems.sort_by_key(|it| !comes_first(it));
    if inventory.evidence.other_run.is_some() {
        for problem in &mut problems {
            problem.advice = None;
        }
    }
    problems
}

fn with_cures(state: &State<'_>, mut reasons: Vec<Reason>) -> Vec<Finding> {
    let mut problems: Vec<Finding> = Vec::new();
    // what prevents the cure of a problem is a problem, too
    while let Some(reason) = reasons.get(problems.len()).cloned() {
        let reason = state.unless_unknown(reason);
        let cure = advice::cure(state, &reason, None);
        let is_new = |obstacle: &Reason| !reasons.contains(obstacle) && !obstacle.is_about_others();
        reasons
            .extend(cure.clone().err().flatten().filter(|obstacle| !reason.is_advice() && is_new(obstacle)));
        problems.push(state.finding(reason, cure.ok()));
    }
    problems
}

impl State<'_> {
    /// All that is wrong, the acute first.
    fn reasons(&self) -> Vec<Reason> {
        let mut reasons = match self.check_availability() {
            Ok(()) => self.problems(),
            Err(cause) if self.pods_explain_outage(&cause) => Vec::new(),
            Err(cause) => vec![self.unless_never_started(cause)],
        };
        let mut obstacles = self.obstacles(&reasons);
        obstacles.retain(|obstacle| !reasons.contains(obstacle));
        reasons = [self.pod_troubles(), reasons, obstacles].concat();
        reasons.extend(self.obstacle_to_deletion(&reasons));

        reasons.splice(0..0, self.doubts());
        reasons.extend(self.hosts.iter().filter_map(Host::drained));
        reasons.extend(self.due().into_iter().map(Reason::Due));
        reasons.sort_by_key(|reason| !reason.is_acute());
        reasons
    }

    /// Checks that there is one cluster, with known members and a quorum. Only then can single members be judged.
    fn check_availability(&self) -> Result<(), Reason> {
        if !self.quorum
            && let Some(unfinished) = self.unfinished_restore()
        {
            return Err(unfinished);
        }
        self.check_identities()?;
        self.check_urls()?;
        self.check_quorum()?;
        self.check_one_cluster()
    }

    /// The reason itself, unless it counts a host as lost that runs and could not be examined, or has a known cause.
    pub(crate) fn unless_unknown(&self, reason: Reason) -> Reason {
        let concerns = |(host, _): &(String, String)| match &reason {
            Reason::Unreachable(silent) => silent == host,
            Reason::Restore(crate::RestoreRefusal::NoAnswerFrom(silent)) => {
                silent == host && self.any_runtime(|runtime| !runtime.has_host())
            }
            Reason::NoAnswer(_)
            | Reason::MajorityLost { .. }
            | Reason::NothingLeft(_)
            | Reason::Pods(crate::PodTrouble::NoSalvage)
            | Reason::Disconnected(_) => true,
            _ => false,
        };
        let hosts: Vec<_> =
            self.facts.unexamined.clone().into_iter().chain(self.silent_pods()).filter(concerns).collect();
        if hosts.is_empty() {
            self.unless_elsewhere(self.unless_restoring(reason))
        } else {
            Reason::Unexamined(hosts)
        }
    }

    /// The reason itself, unless all voters that have ever run have their data.
    fn unless_never_started(&self, reason: Reason) -> Reason {
        let has_data = |voter: &&Member| self.host_of(voter).is_some_and(|host| host.data == Data::Own);
        let (present, absent): (Vec<&Member>, Vec<&Member>) = self.voters().partition(has_data);
        let is_cause = matches!(reason, Reason::NoAnswer(_) | Reason::MajorityLost { .. })
            && present.iter().any(|voter| !voter.name.is_empty())
            && absent.iter().all(|voter| voter.name.is_empty() && !voter.peer_urls.is_empty())
            && self.facts.unexamined.is_empty();
        if is_cause {
            Reason::NeverStarted(absent.iter().flat_map(|voter| voter.peer_urls.clone()).collect())
        } else {
            reason
        }
    }

    /// What needs a repair by hand, or else `sync` ends after it has started the stopped members, and a renewal leaves
    /// hosts out.
    fn obstacles(&self, known: &[Reason]) -> Vec<Reason> {
        if let [Reason::CertificatesExpired(_)] = known {
            let silent = self.hosts.iter().filter(|host| host.data == Data::Unknown);
            return silent.map(|host| Reason::Unreachable(host.name())).collect();
        }
        if !known.iter().any(|it| matches!(it, Reason::OnlyStopped(_) | Reason::Stopped { .. })) {
            return Vec::new();
        }
        let of_host = |host: &Host<'_>| match host.data {
            _ if host.drain.is_some() => None,
            Data::Unknown if self.entry(&host.wanted.name).is_some_and(Member::is_healthy) => None,
            Data::Unknown => Some(Reason::Unreachable(host.name())),
            _ => self.check_directory(host).and_then(|()| self.check_quota(host)).err(),
        };
        let mut reasons: Vec<Reason> = self.hosts.iter().filter_map(of_host).collect();
        reasons.dedup();
        reasons
    }

    /// The problems of a cluster that has a quorum.
    fn problems(&self) -> Vec<Reason> {
        let mut reasons: Vec<Reason> = self.members.iter().filter_map(|it| self.member_problem(it)).collect();
        reasons.splice(0..0, self.check_addresses().err());
        if self.corrupt {
            reasons.push(Reason::Corrupt(self.differing()));
        }
        if self.facts.cluster.no_space {
            reasons.push(self.no_space());
        }
        reasons.extend(self.check_links(None).err());
        for host in self.hosts.iter().filter(|host| host.drain.is_none()) {
            let Some(entry) = self.entry(&host.wanted.name) else {
                if !host.has_pod_trouble() {
                    reasons.push(Reason::NotMember(host.name()));
                }
                continue;
            };
            // An alarm fails the usual probes, and has its own cure.
            let is_unexplained = entry.is_healthy() && !self.corrupt && !self.facts.cluster.no_space;
            if let Some(why) = host.pod().and_then(|pod| pod.unready.clone()).filter(|_| is_unexplained) {
                reasons.push(crate::PodTrouble::NotReady { host: host.name(), why }.into());
            }
            if host.data == Data::Own {
                reasons.extend(self.check_start(host, false).err());
                let founds_alone = host.facts.is_some_and(|it| it.next_start.founds_alone);
                reasons.extend(
                    (founds_alone && self.members.len() > 1).then(|| Reason::FoundsAlone(host.name())),
                );
                reasons.extend((entry.is_healthy() && self.has_moved(host)).then(|| self.why_moved(host)));
            }
        }
        reasons.extend(
            self.members.iter().filter(|it| it.host.is_none()).map(|it| Reason::NotInInventory(it.label())),
        );
        reasons
    }

    fn member_problem(&self, member: &Member) -> Option<Reason> {
        let not_serving =
            |why: &str| Some(Reason::NotServing { member: member.label(), why: why.to_owned() });
        let by_its_answer = || match &member.health {
            Health::Healthy => None,
            Health::Behind(entries) => {
                not_serving(&format!("it is {entries} entries behind the leader. Wait, or check its disk"))
            }
            Health::NotServing(why) | Health::Rejects(why) => not_serving(why),
            Health::Silent => not_serving("it accepts connections, but does not answer"),
            Health::Down => not_serving("nothing listens at its port"),
            Health::Unreachable => not_serving("the controller cannot connect to it"),
        };
        let Some(host) = self.host_of(member) else { return by_its_answer() };
        if host.drain.is_some() {
            return None;
        }
        if let Some(bytes) = host.facts.and_then(|facts| facts.received)
            && host.process == Process::Running
            && host.data == Data::Own
            && !member.is_healthy()
        {
            return not_serving(&format!(
                "it is receiving the database from the leader, {} MiB so far. Wait",
                bytes >> 20
            ));
        }
        let is_joining = member.learner && (!member.served || member.is_healthy() && !host.wanted.learner);
        match (&host.data, &member.health) {
            _ if self.has_old_address(host) => None,
            _ if is_joining && host.data != Data::Unknown => Some(Reason::Joining(host.name())),
            (Data::Unknown, Health::Unreachable) => Some(Reason::Unreachable(host.name())),
            // a firewall on the way may refuse connections for a host that is off
            (Data::Unknown, Health::Down) if !self.facts.unexamined.contains_key(&host.wanted.name) => {
                Some(Reason::Unreachable(host.name()))
            }
            (Data::Unknown, _) if !member.served => Some(Reason::Unreachable(host.name())),
            (Data::Unknown, _) | (Data::Own, Health::Healthy) => by_its_answer(),
            (Data::Own, _) if host.process == Process::Frozen || member.health == Health::Silent => {
                Some(Reason::Frozen(host.name()))
            }
            (Data::Own, _) if host.process == Process::Running => match &member.health {
                Health::Rejects(_) if host.has_expired_certificate() => {
                    Some(Reason::CertificatesExpired(vec![host.name()]))
                }
                _ if self.has_moved(host) => Some(self.why_moved(host)),
                _ => by_its_answer(),
            },
            (Data::Own | Data::Foreign, _) if host.has_pod_trouble() => None,
            _ if !member.served && host.has_pod_trouble() => None,
            (Data::Own, _) => Some(Reason::Stopped {
                host: host.name(),
                error: host.facts.and_then(|it| it.last_error.clone()),
            }),
            _ if !member.served && host.data != Data::Foreign => {
                Some(Reason::Stopped { host: host.name(), error: None })
            }
            _ => Some(self.data_problem(host)),
        }
    }
}
