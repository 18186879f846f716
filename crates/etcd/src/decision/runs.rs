//! Random runs of `etcd.yml` and the other playbooks on random clusters, with different hosts, tags and safeguards,
//! interrupted at any step.
//!
//! [`SetupInput::decide`] and its siblings decide, and the code here does in the model what the tasks of the roles do.
//! `QUORATE_HISTORIES=1000000 cargo test -p quorate-etcd runs` runs this number of histories, and `QUORATE_SEED` sets
//! the first seed. The message of a failure has its seed.

use super::arrival::{Arrival, ArrivalInput};
use super::departure::DepartureInput;
use super::histories::{History, guard_step, number_from_env};
use super::model::name;
use super::recovery::{RecoveryInput, SurvivorState};
use super::setup::{
    CONFIGURATION, ClusterReport, HostReport, JOINING, MemberReport, Purpose, Setup, SetupInput, SetupRefusal,
};
use super::{DISABLED_RULE, OperationStep, Rule};
use crate::guard::{Claims, ClusterChange, GuardPolicy, TargetMember, check_step};
use crate::id::MemberId;
use crate::live::Liveness;

/// The options of one run of `etcd.yml`.
#[derive(Debug, Clone)]
struct Run {
    hosts: Vec<usize>,
    existing: bool,
    purpose: Purpose,
    safeguard: bool,
}

#[derive(Debug, PartialEq, Eq)]
enum End {
    Done,
    /// The controller was killed.
    Interrupted,
    /// A host or a member did not carry out a step.
    Failed(String),
    Refused(SetupRefusal),
}

struct Runs {
    history: History,
    /// The value of `initial-cluster-state` in each host's etcd.conf; empty if the file does not exist.
    configured_state: Vec<&'static str>,
    /// Hosts whose members joined within the last hour.
    recent: Vec<usize>,
}

/// A command that a user runs.
#[derive(Debug, Clone)]
enum Playbook {
    /// `etcd.yml`.
    Etcd(Run),
    /// `etcd-add.yml` with one host.
    Add(usize),
    /// `etcd-replace.yml` with one host, and whether its data may be given up.
    Replace(usize, bool),
    /// `etcd-rm.yml` with one host.
    Remove(usize),
    /// `etcd-recover.yml`, with confirmation. The field is true if the user confirms that unreachable hosts stay off.
    Recover(bool),
}

impl Runs {
    fn new(seed: u64, count: usize, keep_log: bool) -> Self {
        let mut history = History::new(seed, count, false, keep_log);
        history.world.same_token = true;
        Runs { history, configured_state: vec![""; count], recent: Vec::new() }
    }

    fn report(&self, host: usize) -> HostReport {
        let facts = self.history.world.facts();
        let seen = facts.get(&name(host));
        let state = match self.configured_state[host] {
            "new" => format!("new # until {JOINING} is gone"),
            other => other.to_owned(),
        };
        let text = format!("initial-cluster-token: etcd\ninitial-cluster-state: {state}\n");
        let files = [
            (CONFIGURATION, (!self.configured_state[host].is_empty()).then_some(text)),
            (JOINING, self.history.world.hosts[host].joining.then(String::new)),
        ];
        let there = files.into_iter().filter_map(|(path, text)| Some((path.to_owned(), text?)));
        HostReport {
            verdict: seen.map(|seen| seen.verdict),
            wal: seen.is_some_and(|seen| seen.log.is_some()),
            log: seen.and_then(|seen| seen.log),
            files: Some(there.collect()),
            why: Vec::new(),
        }
    }

    /// The report of the module `etcd_info`. Hosts outside the run are queried first, because the cluster may run on
    /// them while the hosts of the run have no member of it.
    fn cluster(&self, run: &Run) -> ClusterReport {
        let all: Vec<usize> = (0..self.configured_state.len()).collect();
        let rest: Vec<usize> = all.iter().copied().filter(|host| !run.hosts.contains(host)).collect();
        let seen = self.history.world.observe_from(if rest.is_empty() { &all } else { &rest });
        let live = seen.members.iter().any(|member| member.status.is_some());
        let member = |member: &crate::observation::SeenMember| {
            Some(MemberReport {
                id: member.id?.to_string(),
                peer_urls: member.peer_urls.clone(),
                client_urls: member.client_urls.clone(),
                started: !member.name.is_empty(),
                healthy: member.role == crate::observation::MemberRole::Voter
                    && member.condition == crate::observation::MemberCondition::Healthy,
                learner: member.role == crate::observation::MemberRole::Learner,
                name: member.name.clone(),
                host: member.host.clone().unwrap_or_default(),
            })
        };
        ClusterReport {
            live,
            quorum: seen.commits(),
            cluster_ids: seen.cluster_ids.iter().map(ToString::to_string).collect(),
            members: if live { seen.members.iter().filter_map(member).collect() } else { Vec::new() },
            why: Vec::new(),
        }
    }

    fn input(&self, run: &Run, cluster: &ClusterReport, host: usize, purged: bool) -> SetupInput {
        let world = &self.history.world;
        let peer = |host: usize| world.spec.members[host].peer.to_string();
        SetupInput {
            host: name(host),
            peer: peer(host),
            peers: (0..self.configured_state.len()).map(peer).collect(),
            existing: run.existing,
            purpose: run.purpose,
            may_purge: !run.safeguard,
            token: "etcd".into(),
            configures: true,
            purged,
            joined: world.hosts[host].joined.map(|id| format!("{id:x}")).unwrap_or_default(),
            cluster: cluster.clone(),
            seen: self.report(host),
            here: run.hosts.iter().map(|host| (name(*host), self.report(*host))).collect(),
            ..SetupInput::default()
        }
    }

    /// Carries out the tasks of `etcd.yml` in their order. `cut` is the number of steps after which the controller is
    /// killed.
    fn play(&mut self, run: &Run, mut cut: Option<usize>) -> End {
        self.history.log_event(|| format!("{run:?}"));
        let end = self.steps(run, &mut cut);
        self.history.log_event(|| format!("  {end:?}"));
        end
    }

    fn run(&mut self, playbook: &Playbook, mut cut: Option<usize>) -> End {
        if let Playbook::Etcd(run) = playbook {
            return self.play(run, cut);
        }
        self.history.log_event(|| format!("{playbook:?}"));
        let end = match playbook {
            Playbook::Replace(host, intact) => self.replace(*host, *intact, &mut cut),
            Playbook::Add(host) => self.add(*host, false, &mut cut),
            Playbook::Remove(host) => self.remove(*host, &mut cut),
            Playbook::Recover(fenced) => self.recover(*fenced, &mut cut),
            Playbook::Etcd(_) => End::Done,
        };
        self.history.log_event(|| format!("  {end:?}"));
        end
    }

    /// The decision of the lookup `etcd_arrival`, if the cluster can be queried.
    fn arrival(&self, host: usize, intact_too: bool) -> Result<Arrival, End> {
        let (cluster, seen) = (self.cluster(&self.joining_run()), self.report(host));
        if seen.verdict.is_none() || !cluster.quorum {
            return Err(End::Failed("no host, or no quorum".into()));
        }
        let world = &self.history.world;
        let joined = world.hosts[host].joined.filter(|_| self.recent.contains(&host));
        let input = ArrivalInput {
            host: name(host),
            peer: world.spec.members[host].peer.to_string(),
            joined: joined.map(|id| format!("{id:x}")).unwrap_or_default(),
            intact_too,
            cluster,
            seen,
            ..ArrivalInput::default()
        };
        Ok(input.decide())
    }

    fn replace(&mut self, host: usize, intact: bool, steps_left: &mut Option<usize>) -> End {
        let arrival = match self.arrival(host, intact) {
            Ok(arrival) if arrival.replace_refusal.is_empty() => arrival,
            Ok(arrival) => return End::Failed(arrival.replace_refusal),
            Err(end) => return end,
        };
        if !arrival.is_away {
            return End::Done;
        }
        if let Ok(id) = arrival.removes.parse::<MemberId>() {
            let had_leader = self.history.world.has_leader();
            let mut actions = vec![OperationStep::RemoveMember(id)];
            if arrival.is_dead {
                actions.insert(0, OperationStep::Stop(name(host)));
            }
            if self.history.world.hosts[host].disk.is_some() {
                actions.extend([OperationStep::Stop(name(host)), OperationStep::MoveAside(name(host))]);
            }
            if let Some(end) = self.act(actions, steps_left) {
                return end;
            }
            if had_leader && !self.history.world.has_leader() {
                self.history.report_violation(format!("replacing h{host} cost the cluster its quorum"));
            }
        } else if arrival.has_leftovers
            && let Some(end) = self.act(vec![OperationStep::MoveAside(name(host))], steps_left)
        {
            return end;
        }
        self.add(host, !arrival.removes.is_empty(), steps_left)
    }

    /// Adds a learner, sets up its host as `etcd.yml` does, and promotes it.
    fn add(&mut self, host: usize, replaces: bool, steps_left: &mut Option<usize>) -> End {
        match self.arrival(host, false) {
            Ok(arrival) if arrival.add_refusal.is_empty() => {}
            Ok(arrival) => {
                if replaces {
                    self.history.report_violation(format!(
                        "h{host} was removed and cannot be added again: {}",
                        arrival.add_refusal
                    ));
                }
                return End::Failed(arrival.add_refusal);
            }
            Err(end) => return end,
        }
        let id = |it: &Self| {
            it.history.world.observe().find(&TargetMember::host(name(host))).and_then(|member| member.id)
        };
        if id(self).is_none()
            && let Some(end) = self.act(vec![OperationStep::AddLearner(name(host))], steps_left)
        {
            return end;
        }
        let run = Run { hosts: vec![host], existing: true, purpose: Purpose::Build, safeguard: true };
        match self.steps(&run, steps_left) {
            End::Done => {}
            other => return other,
        }
        self.recent.push(host);
        self.act(vec![OperationStep::Promote(name(host))], steps_left).unwrap_or(End::Done)
    }

    fn remove(&mut self, host: usize, steps_left: &mut Option<usize>) -> End {
        let cluster = self.cluster(&self.joining_run());
        let listed = cluster.members.iter().find(|member| member.host == name(host));
        let id: Option<MemberId> = listed.and_then(|member| member.id.parse().ok());
        let leaving = vec![name(host)];
        let input = DepartureInput { leaving, allow_shrink: true, cluster, ..DepartureInput::default() };
        let refusal = input.decide().refusal;
        if !refusal.is_empty() {
            return End::Failed(refusal);
        }
        let had_leader = self.history.world.has_leader();
        let removes = id.map(OperationStep::RemoveMember).into_iter().collect();
        if let Some(end) = self.act(removes, steps_left) {
            return end;
        }
        if had_leader && !self.history.world.has_leader() {
            self.history.report_violation(format!("removing h{host} cost the cluster its quorum"));
        }
        if self.history.world.facts().contains_key(&name(host))
            && self.history.world.hosts[host].disk.is_some()
        {
            if let Some(end) = self
                .act(vec![OperationStep::Stop(name(host)), OperationStep::MoveAside(name(host))], steps_left)
            {
                return end;
            }
            self.configured_state[host] = "";
        }
        End::Done
    }

    /// A run of `etcd.yml` on all hosts, with `etcd_init: existing`.
    fn joining_run(&self) -> Run {
        let hosts = (0..self.configured_state.len()).collect();
        Run { hosts, existing: true, purpose: Purpose::Build, safeguard: true }
    }

    fn recover(&mut self, fenced: bool, steps_left: &mut Option<usize>) -> End {
        let every: Vec<usize> = (0..self.configured_state.len()).collect();
        // the playbook lists hosts without data, and asks the user to mount missing disks first
        for host in &every {
            if self.history.world.hosts[*host].unmounted.is_some() {
                self.history.repair(*host);
            }
        }
        let facts = self.history.world.facts();
        let unreachable: Vec<String> =
            every.iter().map(|host| name(*host)).filter(|host| !facts.contains_key(host)).collect();
        let run = self.joining_run();
        let remains = |host: &usize| {
            let seen = facts.get(&name(*host));
            SurvivorState {
                host: name(*host),
                answers: seen.is_some(),
                runs: seen.is_some_and(|seen| seen.verdict == Liveness::Live),
                log: seen.and_then(|seen| seen.log),
                ..SurvivorState::default()
            }
        };
        let input = RecoveryInput {
            cluster_name: "etcd".into(),
            confirmed: "etcd".into(),
            fenced: if fenced { unreachable.clone() } else { Vec::new() },
            cluster: self.cluster(&run),
            hosts: every.iter().map(remains).collect(),
            ..RecoveryInput::default()
        };
        let recovery = input.decide();
        if !recovery.refusals.is_empty() {
            return End::Failed(recovery.refusals.join("; "));
        }
        if !input.cluster.quorum {
            self.history.world.fence(&unreachable);
            let others = every.iter().map(|host| name(*host)).filter(|host| facts.contains_key(host));
            let others: Vec<String> = others.filter(|host| *host != recovery.survivor).collect();
            let mut actions: Vec<OperationStep> = others.iter().cloned().map(OperationStep::Stop).collect();
            actions.push(OperationStep::Stop(recovery.survivor.clone()));
            actions.extend(others.into_iter().map(OperationStep::MoveAside));
            actions.push(OperationStep::ForceNew(recovery.survivor.clone()));
            if let Some(end) = self.act(actions, steps_left) {
                return end;
            }
        }
        let others = every.into_iter().filter(|host| name(*host) != recovery.survivor);
        for host in others.filter(|host| !unreachable.contains(&name(*host))) {
            match self.add(host, false, steps_left) {
                End::Done => {}
                other => return other,
            }
        }
        End::Done
    }

    fn steps(&mut self, run: &Run, steps_left: &mut Option<usize>) -> End {
        if let Some(host) =
            run.hosts.iter().find(|host| !self.history.world.facts().contains_key(&name(**host)))
        {
            return End::Failed(format!("h{host} is unreachable"));
        }
        let cluster = self.cluster(run);
        let decide = |it: &Self, host: usize| it.input(run, &cluster, host, false).decide();
        let setups: Vec<(usize, Setup)> = run.hosts.iter().map(|host| (*host, decide(self, *host))).collect();
        // `-t etcd_purge` alone does not check for refusals
        if run.purpose != Purpose::Purge
            && let Some(refusal) = setups.iter().find_map(|(_, setup)| setup.refusal.clone())
        {
            return End::Refused(refusal);
        }
        let purged_hosts: Vec<usize> =
            setups.iter().filter(|(_, setup)| setup.purge).map(|(host, _)| *host).collect();
        let mut actions = Vec::new();
        if !purged_hosts.is_empty() {
            let hosts: Vec<String> = purged_hosts.iter().map(|host| name(*host)).collect();
            // the inventory may still have hosts whose members were removed
            let is_whole =
                purged_hosts.len() * 2 > self.configured_state.len() || self.history.world.is_whole(&hosts);
            let seen = self.history.world.observe();
            let purge = ClusterChange::Purge { hosts };
            if let Err(refusal) =
                check_step(&purge, &seen, &Claims::default(), &GuardPolicy::default(), seen.taken)
            {
                return End::Failed(refusal.to_string());
            }
            if is_whole {
                self.history.world.acknowledged.clear(); // the user has asked for that
            }
            if is_whole || run.purpose == Purpose::Purge {
                // a disk that was not mounted during the purge must never be mounted again, as the manual says
                purged_hosts.iter().for_each(|host| self.history.world.hosts[*host].unmounted = None);
            }
            actions.extend(purged_hosts.iter().map(|host| OperationStep::Stop(name(*host))));
            actions.extend(purged_hosts.iter().map(|host| OperationStep::MoveAside(name(*host))));
        }
        if let Some(end) = self.act(actions, steps_left) {
            return end;
        }
        if run.purpose == Purpose::Purge {
            self.history.world.forget_lost_writes(); // the user has asked to purge what only these hosts had
        }
        if run.purpose != Purpose::Build {
            purged_hosts.iter().for_each(|host| self.configured_state[*host] = "");
            return End::Done;
        }
        self.build(run, &cluster, &purged_hosts, steps_left)
    }

    /// Writes the configuration, then starts all members together.
    fn build(
        &mut self,
        run: &Run,
        cluster: &ClusterReport,
        purged_hosts: &[usize],
        steps_left: &mut Option<usize>,
    ) -> End {
        let setup =
            |it: &Self, host: usize| it.input(run, cluster, host, purged_hosts.contains(&host)).decide();
        let setups: Vec<(usize, Setup)> = run.hosts.iter().map(|host| (*host, setup(self, *host))).collect();
        for (host, setup) in &setups {
            self.history.world.hosts[*host].joining |= setup.founds;
            self.configured_state[*host] = if setup.is_new_cluster { "new" } else { "existing" };
        }
        if let Some(refusal) = setups.iter().find_map(|(_, setup)| setup.start_refusal.clone()) {
            return End::Refused(refusal);
        }
        // if no member answers, one host alone cannot find out which cluster its data belongs to
        if let ([host], false) = (run.hosts.as_slice(), cluster.live)
            && let Some(newest_cluster) = self.history.world.newest_cluster()
            && self.history.world.hosts[*host]
                .disk
                .as_ref()
                .is_some_and(|disk| disk.cluster != newest_cluster)
        {
            return End::Failed("it has the data of another cluster".into());
        }
        let mut actions = Vec::new();
        for (host, setup) in &setups {
            // systemd restarts this unit in a loop, so the member starts now
            let runs = self.history.world.hosts[*host].runs && !self.history.world.hosts[*host].loops;
            match setup {
                Setup { founds: true, .. } => actions.push(OperationStep::Found(vec![name(*host)])),
                Setup { joins: true, .. } => actions.push(OperationStep::Join(name(*host))),
                Setup { has_data: true, .. } if !runs => actions.push(OperationStep::Start(name(*host))),
                _ => {}
            }
        }
        if let Some(end) = self.act(actions, steps_left) {
            return end;
        }
        if !self.history.world.has_leader() {
            return End::Failed("no leader".into());
        }
        run.hosts.iter().for_each(|host| self.configured_state[*host] = "existing");
        End::Done
    }

    fn act(&mut self, actions: Vec<OperationStep>, steps_left: &mut Option<usize>) -> Option<End> {
        for action in actions {
            match steps_left {
                Some(0) => return Some(End::Interrupted),
                Some(steps_left) => *steps_left -= 1,
                None => {}
            }
            // modules that change the member list call the guard
            let step = guard_step(&action, &self.history.world.spec)
                .filter(|step| !matches!(step, ClusterChange::Restart(_)));
            if let Some(step) = step {
                let (seen, policy) = (
                    self.history.world.observe(),
                    GuardPolicy { allow_shrink: true, ..GuardPolicy::default() },
                );
                if let Err(refusal) = check_step(&step, &seen, &Claims::default(), &policy, seen.taken) {
                    return Some(End::Failed(format!("{action:?}: {refusal}")));
                }
            }
            self.history.log_event(|| format!("  {action:?}"));
            if let Err(why) = self.history.world.act(&action) {
                return Some(End::Failed(format!("{action:?}: {why}")));
            }
        }
        None
    }

    /// Injects a fault. Writes that are on no disk any more do not count as lost by a run. Old copies of data are
    /// removed, since no host can recognise them as old.
    fn inject_fault(&mut self) {
        self.history.inject_fault();
        for (host, configured_state) in self.history.world.hosts.iter_mut().zip(&self.configured_state) {
            // without a unit, systemd restarts nothing
            let is_alone = host.loops && configured_state.is_empty();
            if is_alone || host.disk.as_ref().is_some_and(|disk| disk.copy) {
                (host.disk, host.runs, host.loops) = (None, false, false);
            }
        }
        self.history.world.forget_lost_writes();
        self.history.world.settle();
    }

    /// A random command.
    fn random_playbook(&mut self) -> Playbook {
        let count = self.configured_state.len();
        let dice = &mut self.history.world.dice;
        let host = dice.below(count);
        match dice.below(10) {
            0 => return Playbook::Add(host),
            9 => return Playbook::Remove(host),
            1 | 2 => return Playbook::Replace(host, dice.chance(50)),
            3 => return Playbook::Recover(dice.chance(50)),
            _ => {}
        }
        let hosts = match dice.below(6) {
            0 => vec![host],
            1 if count > 1 => (0..count).filter(|other| *other != host).collect(),
            _ => (0..count).collect(),
        };
        let purpose = match dice.below(20) {
            0 => Purpose::Clean,
            1 => Purpose::Purge,
            _ => Purpose::Build,
        };
        Playbook::Etcd(Run { hosts, existing: dice.chance(50), purpose, safeguard: dice.chance(80) })
    }
}

/// Runs one history. Returns the violations, if there are any, and whether the cluster has a leader at the end.
fn run_history(seed: u64, keep_log: bool) -> (Option<String>, bool) {
    let count = [3, 3, 5, 1, 2][super::model::SeededRandom(seed).below(5)];
    let mut runs = Runs::new(seed, count, keep_log);
    let create =
        Run { hosts: (0..count).collect(), existing: false, purpose: Purpose::Build, safeguard: true };
    let cut = runs.history.world.dice.below(2 * count);
    let mut end = runs.play(&create, Some(cut));
    if end == End::Interrupted {
        end = runs.play(&create, None);
    }
    if end != End::Done {
        runs.history.report_violation(format!("a new cluster cannot be created: {end:?}"));
    }
    for _ in 0..3 + runs.history.world.dice.below(4) {
        for _ in 0..runs.history.world.dice.below(4) {
            runs.inject_fault();
            runs.history.world.write();
        }
        runs.recent.clear();
        let playbook = runs.random_playbook();
        let cut = runs.history.world.dice.chance(50).then(|| runs.history.world.dice.below(2 * count));
        // a recovery that is not needed may be refused
        let must_end = !matches!(playbook, Playbook::Recover(_)) || !runs.history.world.has_leader();
        if runs.run(&playbook, cut) == End::Interrupted {
            match runs.run(&playbook, None) {
                End::Done => {}
                // a host that does not start is a fault of the simulated world
                End::Failed(why) if !why.contains("Nothing was changed") => {}
                // some members run now, so the safeguard refuses the run; its message names the playbook that starts
                // the others
                End::Refused(SetupRefusal::Runs) if runs.configured_state.contains(&"existing") => {}
                end if must_end => {
                    runs.history.report_violation(format!(
                        "{playbook:?} was interrupted, and the next run does not finish it: {end:?}"
                    ));
                }
                _ => {}
            }
        }
        runs.history.world.write();
        if !runs.history.world.violations.is_empty() {
            break;
        }
    }
    if runs.history.world.violations.is_empty() {
        (0..count).for_each(|host| runs.history.repair(host));
        runs.play(&Run { existing: true, ..create }, None);
    }
    let serves = runs.history.world.has_leader();
    let violations = runs.history.world.violations.join("\n");
    let log = runs.history.log.unwrap_or_default().join("\n");
    ((!violations.is_empty()).then(|| format!("{log}\n\n{violations}")), serves)
}

#[test]
fn no_run_of_the_playbook_loses_data() {
    let (first, count) = (number_from_env("QUORATE_SEED", 1), number_from_env("QUORATE_HISTORIES", 2000));
    let mut serving = 0;
    for seed in first..first + count {
        let (violations, serves) = run_history(seed, false);
        assert!(violations.is_none(), "seed {seed}:\n{}", run_history(seed, true).0.unwrap_or_default());
        serving += u64::from(serves);
    }
    // histories that end without a cluster prove nothing
    assert!(serving * 3 > count, "only {serving} of {count} histories end with a cluster");
}

/// Without these rules, the same histories lose data.
#[test]
fn disabled_rules_lose_data() {
    for rule in [Rule::Memory, Rule::Identity] {
        DISABLED_RULE.set(Some(rule));
        let breaks = (1..4000).any(|seed| run_history(seed, false).0.is_some());
        DISABLED_RULE.set(None);
        assert!(breaks, "no history fails without {rule:?}");
    }
}

/// A healthy cluster of three members, with five writes.
fn cluster_of_three() -> Runs {
    let mut runs = Runs::new(1, 3, true);
    assert_eq!(runs.play(&full_run(false), None), End::Done);
    (0..5).for_each(|_| runs.history.world.write());
    runs
}

/// A run of `etcd.yml` on all three hosts.
fn full_run(existing: bool) -> Run {
    Run { hosts: vec![0, 1, 2], existing, purpose: Purpose::Build, safeguard: true }
}

#[test]
fn an_interrupted_creation_is_completed_by_the_next_run() {
    let mut runs = Runs::new(1, 3, true);
    assert_eq!(runs.play(&full_run(false), Some(2)), End::Interrupted);
    assert!(runs.history.world.has_leader(), "two of three members are enough");
    assert_eq!(runs.play(&full_run(false), Some(0)), End::Interrupted, "the configuration is written again");
    assert_eq!(runs.play(&full_run(false), None), End::Done);
    assert!(runs.history.world.hosts[2].runs);
}

#[test]
fn lost_data_is_not_replaced_by_an_empty_cluster() {
    let mut runs = cluster_of_three();
    (0..3).for_each(|host| runs.history.world.lose_disk(host, false));
    assert_eq!(runs.play(&full_run(false), None), End::Refused(SetupRefusal::AllGone));
    let purge = Run { purpose: Purpose::Purge, ..full_run(false) };
    assert_eq!(runs.play(&purge, None), End::Done);
    assert_eq!(runs.play(&full_run(false), None), End::Done, "a purge confirms that the data may be removed");
}

#[test]
fn an_interrupted_restore_is_not_replaced_by_an_empty_cluster() {
    let runs = Runs::new(1, 3, true);
    let mut input = runs.input(&full_run(false), &ClusterReport::default(), 0, false);
    assert_eq!(input.decide().refusal, None, "a new cluster");
    let text = "initial-cluster-token: etcd-r1\ninitial-cluster-state: new\n";
    input.seen.files = Some([(CONFIGURATION.to_owned(), text.to_owned())].into());
    assert_eq!(input.decide().refusal, Some(SetupRefusal::HalfRestored("etcd-r1".into())));
}

#[test]
fn members_with_data_of_another_cluster_do_not_start() {
    let mut runs = cluster_of_three();
    runs.history.world.give_foreign_data(1);
    runs.history.world.settle();
    for existing in [false, true] {
        (0..3).for_each(|host| runs.history.world.hosts[host].runs &= existing);
        runs.history.world.settle();
        let end = runs.play(&full_run(existing), None);
        assert!(matches!(end, End::Refused(SetupRefusal::OtherData { .. })), "{existing}: {end:?}");
    }
}

#[test]
fn a_part_is_not_rebuilt_while_the_rest_has_the_old_data() {
    let mut runs = cluster_of_three();
    (runs.history.world.hosts[2].off, runs.history.world.hosts[2].runs) = (true, false);
    runs.history.world.settle();
    let part = Run { hosts: vec![0, 1], safeguard: false, ..full_run(false) };
    assert_eq!(runs.play(&part, None), End::Refused(SetupRefusal::RebuildsPart));
}

#[test]
fn hosts_of_removed_members_create_no_cluster_while_the_last_member_is_off() {
    let mut runs = cluster_of_three();
    for host in [2, 1] {
        assert_eq!(runs.run(&Playbook::Remove(host), None), End::Done);
    }
    (runs.history.world.hosts[0].off, runs.history.world.hosts[0].runs) = (true, false);
    runs.history.world.settle();
    let part = Run { hosts: vec![1, 2], ..full_run(false) };
    assert_eq!(runs.play(&part, None), End::Refused(SetupRefusal::RebuildsPart));
}

#[test]
fn an_interrupted_replacement_is_completed_by_the_same_command() {
    for intact in [false, true] {
        for cut in 0..8 {
            let mut runs = cluster_of_three();
            if !intact {
                runs.history.world.lose_disk(1, true);
                runs.history.world.settle();
            }
            let replace = Playbook::Replace(1, intact);
            let end = runs.run(&replace, Some(cut));
            assert!(matches!(end, End::Interrupted | End::Done), "{cut}: {end:?}");
            assert_eq!(runs.run(&replace, None), End::Done, "{intact}, interrupted before step {cut}");
            assert!(
                runs.history.world.hosts[1].runs && runs.history.world.violations.is_empty(),
                "{:?}",
                runs.history.world.violations
            );
            let seen = runs.history.world.observe();
            assert_eq!(seen.voters().count(), 3, "{intact}, interrupted before step {cut}");
        }
    }
}
