//! Random histories of clusters, with operations that are interrupted at any step.
//!
//! `QUORATE_HISTORIES=1000000 cargo test -p quorate-etcd histories` runs this number of histories, and `QUORATE_SEED`
//! sets the first seed. The message of a failure has its seed.

use super::model::{ClusterModel, ModelDisk, name};
use super::{Advice, DISABLED_RULE, Denial, DenialReason, OperationStep, Rule, Situation, WantedOperation};
use crate::guard::{Claims, ClusterChange, GuardPolicy, TargetMember, check_step};
use crate::observation::{MemberCondition, MemberRole, SeenMember};

/// After this number of steps, an operation is considered endless.
const MAX_STEPS: usize = 60;
/// After this number of requests that follow each other's advice, the advice is considered circular.
const MAX_REQUESTS: usize = 14;

#[derive(Debug)]
enum End {
    Done,
    Interrupted,
    Denied(Denial),
}

pub(super) struct History {
    pub(super) world: ClusterModel,
    /// The events, to analyse a failure. They are recorded only when a failed history runs again.
    pub(super) log: Option<Vec<String>>,
    /// The operation has made changes after which it must not be abandoned.
    is_half_done: bool,
}

impl History {
    pub(super) fn new(seed: u64, count: usize, learner: bool, keep_log: bool) -> Self {
        let log = keep_log.then(|| vec![format!("{count} hosts, a learner: {learner}")]);
        History { world: ClusterModel::new(seed, count, learner), log, is_half_done: false }
    }

    pub(super) fn log_event(&mut self, text: impl FnOnce() -> String) {
        if let Some(log) = &mut self.log {
            log.push(text());
        }
    }

    pub(super) fn report_violation(&mut self, text: String) {
        self.world.violations.push(text);
    }

    /// Carries out the decided steps, until the operation is complete or interrupted.
    fn operate(&mut self, asked: &WantedOperation, cut: Option<usize>) -> End {
        self.log_event(|| format!("{asked:?}"));
        let given_up = match asked {
            WantedOperation::Create { replaces } => replaces.iter().map(|id| id.raw()).collect(),
            WantedOperation::Purge { hosts } if self.world.is_whole(hosts) => {
                self.world.clusters().iter().map(|id| id.raw()).collect()
            }
            _ => Vec::new(),
        };
        for count in 0..MAX_STEPS {
            let (seen, facts) = (self.world.observe(), self.world.facts());
            let spec = self.world.spec.clone();
            let learners = self.world.learners.clone();
            let situation = Situation { spec: &spec, learners: &learners, seen: &seen, hosts: &facts };
            let steps = match situation.decide(asked) {
                Ok(steps) => steps,
                Err(denial) => {
                    if self.is_half_done {
                        self.report_violation(format!("{asked:?} stops before it is done: {denial:?}"));
                    }
                    return End::Denied(denial);
                }
            };
            let Some(step) = steps.first() else {
                self.is_half_done = false;
                return End::Done;
            };
            if cut == Some(count) {
                return End::Interrupted;
            }
            for cluster in &given_up {
                self.world.acknowledged.remove(cluster);
            }
            if matches!(asked, WantedOperation::Recover { .. }) && !self.is_half_done {
                self.world.forget_lost_writes();
            }
            self.log_event(|| format!("  {step:?}"));
            let policy = GuardPolicy {
                allow_shrink: true,
                allow_outage: true,
                allow_degraded: true,
                ..GuardPolicy::default()
            };
            if let Some(guarded) = guard_step(step, &spec)
                && let Err(refusal) = check_step(&guarded, &seen, &Claims::default(), &policy, seen.taken)
            {
                self.report_violation(format!("the guard refuses {step:?}: {refusal}"));
                return End::Interrupted;
            }
            // starting members with their data and stopping members that must not vote is safe even if no further step
            // follows
            self.is_half_done |=
                !matches!(step, OperationStep::Start(_) | OperationStep::Stop(_) | OperationStep::Restart(_));
            let had_leader = self.world.has_leader();
            if let Err(why) = self.world.act(step) {
                self.report_violation(format!("{step:?} of {asked:?} cannot be done: {why}"));
                return End::Interrupted;
            }
            let whole = !given_up.is_empty()
                || matches!(asked, WantedOperation::Create { .. } | WantedOperation::Purge { .. });
            if had_leader && !whole && !self.world.has_leader() {
                self.report_violation(format!("{step:?} of {asked:?} cost the cluster its quorum"));
            }
        }
        self.report_violation(format!("{asked:?} does not end"));
        End::Interrupted
    }

    /// Runs an operation as a user does: if it is interrupted, it is started again, and all advice is followed.
    fn run(&mut self, asked: &WantedOperation, cut: Option<usize>) -> bool {
        let mut end = self.operate(asked, cut);
        if matches!(end, End::Interrupted) && self.world.violations.is_empty() {
            self.log_event(|| "cut off".into());
            end = self.operate(asked, None);
        }
        let mut waiting = vec![asked.clone()];
        for _ in 0..MAX_REQUESTS {
            if !self.world.violations.is_empty() {
                return false;
            }
            match end {
                End::Done => {
                    waiting.pop();
                }
                End::Interrupted => return false,
                End::Denied(denial) => match denial.advice.first() {
                    // there is no solution, and the denial says so
                    None | Some(Advice::Restore) => return false,
                    Some(Advice::First(request)) => {
                        if matches!(
                            denial.why,
                            DenialReason::Exists(_)
                                | DenialReason::LastVoter
                                | DenialReason::Outage
                                | DenialReason::Confirm(_)
                        ) || matches!(request, WantedOperation::Recover { .. })
                        {
                            // this request replaces the earlier one, so that one is not tried again
                            waiting.pop();
                        }
                        waiting.push(request.clone());
                    }
                    Some(Advice::Repair(host)) => self.repair(ClusterModel::index(host)),
                    Some(Advice::Choose(_)) => self.choose(),
                    Some(Advice::ClearAlarm) => {}
                },
            }
            let Some(next) = waiting.last().cloned() else { return true };
            end = self.operate(&next, None);
        }
        self.report_violation(format!("the advice for {asked:?} is circular: {waiting:?}"));
        false
    }

    pub(super) fn repair(&mut self, host: usize) {
        self.log_event(|| format!("(h{host} is repaired)"));
        let it = &mut self.world.hosts[host];
        (it.off, it.cut, it.hidden, it.unfit) = (false, false, false, false);
        if let Some(disk) = it.unmounted.take() {
            it.disk = Some(disk);
            (it.runs, it.loops) = (false, false);
        }
        self.world.settle();
    }

    /// The user knows which cluster the clients use.
    fn choose(&mut self) {
        self.log_event(|| "(data of other clusters is moved aside)".into());
        let newest_cluster = self.world.newest_cluster();
        for host in &mut self.world.hosts {
            if host.disk.as_ref().is_some_and(|disk| Some(disk.cluster) != newest_cluster) {
                (host.disk, host.runs, host.loops) = (None, false, false);
            }
        }
        self.world.settle();
    }

    pub(super) fn inject_fault(&mut self) {
        let host = self.world.dice.below(self.world.hosts.len());
        let what = self.world.dice.below(18);
        let old = self.world.dice.below(4);
        let loops = self.world.dice.chance(50);
        let words = [
            "off",
            "on",
            "cut",
            "heals",
            "cut",
            "hidden",
            "loses its disk",
            "boots without its disk",
            "gets an old copy",
            "cannot run a member",
            "starts an election alone",
            "writes alone",
            "runs an old configuration",
            "all run old configurations",
            "off",
            "on",
            "has the data of another cluster",
            "and others lose power at the same time",
        ];
        self.log_event(|| format!("h{host} {}", words[what]));
        let it = &mut self.world.hosts[host];
        match what {
            0 | 14 => (it.off, it.runs) = (true, false),
            1 | 15 => {
                // units start when their host boots; what they do with wrong data is not tested here
                if std::mem::take(&mut it.off) {
                    it.runs = it.disk.as_ref().is_some_and(ModelDisk::is_current) && !it.unfit;
                    it.ended &= !it.runs;
                }
            }
            2 | 4 => it.cut = true,
            3 => it.cut = false,
            5 => it.hidden = !it.hidden,
            6 => self.world.lose_disk(host, loops),
            7 => {
                if it.unmounted.is_none() && !it.loops {
                    it.unmounted = it.disk.take();
                    it.runs = false;
                }
            }
            8 => self.world.restore_old_copy(host, old + 1),
            9 => it.unfit = true,
            10 => self.world.run_isolated(host, 20),
            11 => self.world.run_isolated(host, 0),
            12 => it.stale = true,
            // a host that is off or has no data returns with the data of an earlier cluster
            16 if !it.runs && it.unmounted.is_none() && old == 0 => {
                it.disk = None;
                self.world.give_foreign_data(host);
            }
            16 => {}
            17 => {
                for other in 0..self.world.hosts.len() {
                    if other == host || self.world.dice.chance(40) {
                        (self.world.hosts[other].off, self.world.hosts[other].runs) = (true, false);
                    }
                }
            }
            _ => self.world.hosts.iter_mut().for_each(|host| host.stale = true),
        }
        self.world.settle();
    }

    fn random_request(&mut self) -> WantedOperation {
        let count = self.world.hosts.len();
        let host = name(self.world.dice.below(count));
        let all: Vec<String> = (0..count).map(name).collect();
        match self.world.dice.below(12) {
            0..=2 => WantedOperation::BringUp { hosts: vec![host] },
            3 | 4 => WantedOperation::BringUp { hosts: all },
            5 | 6 => WantedOperation::Replace { host },
            7 => WantedOperation::Remove { hosts: vec![host] },
            8 => WantedOperation::Restart { hosts: all, outage: self.world.dice.chance(50) },
            9 => WantedOperation::Purge { hosts: vec![host] },
            10 if self.world.dice.chance(30) => WantedOperation::Create { replaces: self.world.clusters() },
            _ => {
                let off = (0..count).filter(|host| self.world.hosts[*host].off).map(name);
                let fenced: Vec<String> = if self.world.dice.chance(50) { off.collect() } else { Vec::new() };
                self.world.fence(&fenced);
                WantedOperation::Recover { fenced, survivor: None }
            }
        }
    }
}

/// The guard's name for a step, if the guard checks it.
pub(super) fn guard_step(step: &OperationStep, spec: &crate::observe::ClusterSpec) -> Option<ClusterChange> {
    let peer = |host: &String| spec.members.iter().find(|it| it.host == *host).map(|it| it.peer.clone());
    match step {
        OperationStep::AddLearner(host) => peer(host).map(|peer| ClusterChange::AddLearner { peer }),
        OperationStep::Promote(host) => Some(ClusterChange::Promote(TargetMember::host(host))),
        OperationStep::RemoveMember(id) => Some(ClusterChange::Remove(TargetMember::Id(*id))),
        OperationStep::Restart(host) => Some(ClusterChange::Restart(TargetMember::host(host))),
        _ => None,
    }
}

/// The outcome of a history.
#[derive(PartialEq, Eq)]
enum Ending {
    /// Every member is healthy.
    Recovered,
    /// Too much was lost: the advice said so, and nothing is left to do.
    Lost,
    Violations(String),
}

/// Runs one history.
fn run_history(seed: u64, keep_log: bool) -> Ending {
    let mut dice = super::model::SeededRandom(seed);
    let count = [3, 3, 3, 5, 5, 4, 2, 1][dice.below(8)];
    let learner = count > 2 && dice.chance(25);
    let mut it = History::new(seed, count, learner, keep_log);
    let all: Vec<String> = (0..count).map(name).collect();
    let cut = it.world.dice.below(8);
    it.run(&WantedOperation::Create { replaces: Vec::new() }, Some(cut));
    it.run(&WantedOperation::BringUp { hosts: all.clone() }, None);
    if it.world.violations.is_empty() && !it.world.has_leader() {
        it.report_violation("the cluster does not exist after its creation".into());
    }
    for _ in 0..3 + it.world.dice.below(5) {
        for _ in 0..it.world.dice.below(4) {
            it.inject_fault();
            it.world.write();
        }
        for host in &mut it.world.hosts {
            host.joined = None; // the last operation was more than an hour ago
        }
        let asked = it.random_request();
        let cut = it.world.dice.chance(60).then(|| it.world.dice.below(9));
        it.run(&asked, cut);
        it.world.write();
        if !it.world.violations.is_empty() {
            return it.ending(false);
        }
    }
    it.log_event(|| "the end".into());
    let recovered = it.recovers();
    it.ending(recovered)
}

impl History {
    /// Repairs whatever can be repaired, and checks that every member is healthy then. Returns false if no data is left
    /// to start from.
    fn recovers(&mut self) -> bool {
        let count = self.world.hosts.len();
        (0..count).for_each(|host| self.repair(host));
        if !self.run(&WantedOperation::BringUp { hosts: (0..count).map(name).collect() }, None) {
            return false;
        }
        let seen = self.world.observe();
        let serves = |host: usize| {
            let member = seen.find(&TargetMember::host(name(host)));
            member
                .is_some_and(|it| it.role != MemberRole::Unlisted && it.condition == MemberCondition::Healthy)
        };
        if !(0..count).all(serves) {
            self.report_violation(format!(
                "not every member is healthy in the end: {}",
                seen.members_line(seen.taken)
            ));
        }
        true
    }

    fn ending(self, recovered: bool) -> Ending {
        match (self.world.violations.is_empty(), recovered) {
            (true, true) => Ending::Recovered,
            (true, false) => Ending::Lost,
            (false, _) => {
                let log = self.log.unwrap_or_default().join("\n");
                Ending::Violations(format!("{log}\n\n{}", self.world.violations.join("\n")))
            }
        }
    }
}

pub(super) fn number_from_env(name: &str, otherwise: u64) -> u64 {
    std::env::var(name).ok().and_then(|text| text.parse().ok()).unwrap_or(otherwise)
}

#[test]
fn no_history_loses_a_write_or_a_quorum() {
    let (first, count) = (number_from_env("QUORATE_SEED", 1), number_from_env("QUORATE_HISTORIES", 2000));
    let mut recovered = 0;
    for seed in first..first + count {
        match run_history(seed, false) {
            Ending::Recovered => recovered += 1,
            Ending::Lost => {}
            Ending::Violations(_) => {
                let Ending::Violations(text) = run_history(seed, true) else {
                    panic!("seed {seed} has a different result in the second run")
                };
                panic!("seed {seed}:\n{text}");
            }
        }
    }
    // histories in which all data is lost prove nothing
    assert!(recovered * 2 > count, "only {recovered} of {count} histories end with a cluster");
}

/// After random faults, all members are restarted if the guard allows it, and one member lies about the member list.
#[test]
fn no_lie_of_one_member_costs_the_quorum() {
    let (first, count) = (number_from_env("QUORATE_SEED", 1), number_from_env("QUORATE_HISTORIES", 2000));
    let (mut allowed, mut refused) = (0, 0);
    for seed in first..first + count {
        let members = if seed % 2 == 0 { 3 } else { 5 };
        let mut it = History::new(seed, members, false, true);
        it.run(&WantedOperation::Create { replaces: Vec::new() }, None);
        for _ in 0..it.world.dice.below(4) {
            it.inject_fault();
        }
        it.world.violations.clear();
        let liar = it.world.dice.below(members);
        for host in 0..members {
            // if the controller reaches no other member that has a leader, nothing contradicts the lie
            it.world.liar = None;
            let leads = |member: &SeenMember| member.status.as_ref().is_some_and(|it| it.leader.is_some());
            let is_witness = |member: &SeenMember| member.host != Some(name(liar)) && leads(member);
            if !it.world.observe().members.iter().any(is_witness) {
                break;
            }
            it.world.liar = Some(liar);
            let seen = it.world.observe();
            let step = ClusterChange::Restart(TargetMember::host(name(host)));
            let policy = GuardPolicy { allow_degraded: true, ..GuardPolicy::default() };
            if check_step(&step, &seen, &Claims::default(), &policy, seen.taken).is_err() {
                refused += 1;
                continue;
            }
            allowed += 1;
            it.log_event(|| format!("h{host} restarts, h{liar} lies"));
            // a member that was down may fail to start
            let _started = it.world.act(&OperationStep::Restart(name(host)));
            let lost = it.world.violations.iter().find(|text| text.contains("quorum"));
            assert_eq!(lost, None, "seed {seed}: {:#?}", it.log);
        }
    }
    assert!(allowed > count && refused > count / 2, "{allowed} restarts allowed, {refused} refused");
}

/// A cluster with this number of members and five writes.
fn cluster(count: usize, learner: bool) -> History {
    let mut it = History::new(1, count, learner, true);
    it.run(&WantedOperation::Create { replaces: Vec::new() }, None);
    (0..5).for_each(|_| it.world.write());
    it
}

/// One member is off and has the newest data, one has lost its disk and starts without data, and one lacks the newest
/// writes.
fn blank_member_votes() -> History {
    let mut it = cluster(3, false);
    it.world.hosts[2].cut = true;
    it.world.settle();
    (0..5).for_each(|_| it.world.write());
    (it.world.hosts[0].off, it.world.hosts[0].runs) = (true, false);
    it.world.lose_disk(1, true);
    it.world.hosts[1].runs = false; // systemd is about to restart it
    it.world.hosts[2].cut = false;
    it.world.settle();
    it.run(&WantedOperation::BringUp { hosts: vec![name(1)] }, None);
    it
}

/// Two of five members are left. One of them was isolated early, and has reached high terms by failed elections.
fn stale_survivor() -> History {
    let mut it = cluster(5, false);
    it.world.hosts[4].cut = true;
    it.world.settle();
    (0..5).for_each(|_| it.world.write());
    it.world.run_isolated(4, 20);
    (1..4).for_each(|host| it.world.lose_disk(host, false));
    it.world.hosts[4].cut = false;
    it.world.settle();
    it.run(&WantedOperation::Recover { fenced: Vec::new(), survivor: None }, None);
    it
}

/// Two voters are lost at the same time. A learner has all writes that they had acknowledged, but the third voter lacks
/// some.
fn learner_ahead() -> History {
    let mut it = cluster(4, true);
    it.world.hosts[2].cut = true;
    it.world.settle();
    (0..5).for_each(|_| it.world.write());
    (0..2).for_each(|host| it.world.lose_disk(host, false));
    it.world.hosts[2].cut = false;
    it.world.settle();
    it.run(&WantedOperation::Recover { fenced: Vec::new(), survivor: None }, None);
    it
}

/// Two of three members are lost right after a write was acknowledged. The third has the write, but does not know that
/// it is committed.
fn newest_write() -> History {
    let mut it = cluster(3, false);
    let left = (0..3).find(|host| !it.world.leads(*host));
    (0..3).filter(|host| Some(*host) != left).for_each(|host| it.world.lose_disk(host, false));
    it.world.settle();
    it.run(&WantedOperation::Recover { fenced: Vec::new(), survivor: None }, None);
    it
}

/// A host returns with the data of another cluster that has the same name.
fn foreign_data_with_the_same_name() -> History {
    let mut it = cluster(3, false);
    it.world.give_foreign_data(2);
    it.world.settle();
    it.run(&WantedOperation::BringUp { hosts: vec![name(2)] }, None);
    it
}

/// A member is to be replaced while the cluster has a learner, and etcd allows one at a time.
fn replaced_beside_a_learner() -> History {
    let mut it = cluster(4, true);
    it.run(&WantedOperation::Replace { host: name(1) }, None);
    it
}

/// Two of five members are down, and all are to be restarted.
fn restarted_while_others_are_down() -> History {
    let mut it = cluster(5, false);
    for host in &mut it.world.hosts {
        host.stale = true;
    }
    for host in [3, 4] {
        (it.world.hosts[host].off, it.world.hosts[host].runs) = (true, false);
    }
    it.world.settle();
    it.run(&WantedOperation::Restart { hosts: (0..5).map(name).collect(), outage: false }, None);
    it
}

/// Without any one of these rules, a history fails.
#[test]
fn disabled_rules_cause_violations() {
    let cases: [(Rule, fn() -> History); 7] = [
        (Rule::Memory, blank_member_votes),
        (Rule::LastEntry, stale_survivor),
        (Rule::WholeLog, newest_write),
        (Rule::LearnersToo, learner_ahead),
        (Rule::Identity, foreign_data_with_the_same_name),
        (Rule::LastStep, replaced_beside_a_learner),
        (Rule::OneAtATime, restarted_while_others_are_down),
    ];
    for (rule, case) in cases {
        let violations = |it: History| match it.ending(true) {
            Ending::Violations(text) => Some(text),
            Ending::Recovered | Ending::Lost => None,
        };
        let mut sound = case();
        sound.recovers();
        assert_eq!(violations(sound), None, "{rule:?}");
        DISABLED_RULE.set(Some(rule));
        let broken = violations(case());
        DISABLED_RULE.set(None);
        assert!(broken.is_some(), "no history fails without {rule:?}");
    }
}
