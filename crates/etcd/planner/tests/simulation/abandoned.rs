//! Each operation that touches Patroni is interrupted at each of its steps and seconds, and left alone until all timers have fired.
//!
//! The order of the steps is a model of `crates/etcd/operations/src/actions/patroni`. Which pause is needed, which Patroni restarts
//! next, whether a pause may end, and the first line of `status` are the shipped code.

use crate::patroni::{Database, LOOP, name};
use quorate_planner::clients::endpoints::Known;
use quorate_planner::clients::pause::{Need, Primary, Stop, may_end, need};
use quorate_planner::clients::progress::{Progress, Verdict, needs_pause, next_restart};
use quorate_planner::clients::service::Service;
use quorate_planner::clients::{ClusterKeys, WantedClients};
use std::time::Duration;

/// The seconds after which the hosts end a pause, and one that is only for the stop of a member.
const RESUME_AFTER: u64 = 300;
const STOP_TIME: u64 = 60;
const TIMEOUT: u64 = 60;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Operation {
    /// Also `upgrade`, `set` and `sync` with new settings.
    Restart,
    /// `add`, `remove`, `move` and `pgsql.yml`, after which the Patronis have other files.
    Configure,
    Auth,
    NewCa,
    Restore,
    Drain,
}

#[derive(Debug, Clone, Copy)]
enum Way {
    /// Also SIGTERM and SIGHUP.
    CtrlC,
    Killed,
    /// The run is killed, and these hosts reboot for so many seconds.
    Rebooted(&'static [usize], u64),
}

type Rule = fn(&ClusterKeys, &Primary<'_>) -> bool;
/// `None` if the run is interrupted, or fails.
type Ran = Option<()>;

struct Run {
    database: Database,
    rule: Rule,
    /// Until the interruption.
    moments: Option<u32>,
    is_interrupted: bool,
}

impl Run {
    fn moment(&mut self) -> Ran {
        self.is_interrupted |= self.moments == Some(0);
        self.moments = self.moments.and_then(|it| it.checked_sub(1));
        (!self.is_interrupted).then_some(())
    }

    fn step(&mut self, change: impl FnOnce(&mut Database)) -> Ran {
        change(&mut self.database);
        self.moment()
    }

    fn wait(&mut self, seconds: u64) -> Ran {
        (0..seconds).try_for_each(|_| self.step(Database::tick))
    }

    fn carry_out(&mut self, operation: Operation) -> Ran {
        match operation {
            Operation::Restart => self.restart_members()?,
            Operation::Configure => self.restart_patronis(Some("other files"))?,
            Operation::Auth => {
                self.restart_members()?;
                self.hold(RESUME_AFTER)?;
                self.restart_patronis(Some("a login"))?;
            }
            Operation::NewCa => {
                self.restart_patronis(Some("both CAs"))?;
                self.resume();
                self.restart_members()?;
            }
            Operation::Restore => {
                self.hold(RESUME_AFTER)?;
                self.step(|it| it.has_etcd = false)?;
                self.wait(2 * LOOP)?;
                self.database.elect();
                self.step(|it| it.has_etcd = true)?;
                self.restart_patronis(Some("another history"))?;
            }
            Operation::Drain => {
                self.step(|it| it.switch_over(0, 2))?;
                self.wait(LOOP)?;
                self.step(|it| it.stop(0))?;
            }
        }
        Some(())
    }

    /// The last member leads.
    fn restart_members(&mut self) -> Ran {
        for member in 0..3 {
            let (keys, clients) = (self.database.keys(), self.database.clients());
            let stop = Stop { host: name(member), leads: member == 2, keeps_quorum: true, ..Stop::default() };
            let leader = clients
                .patronis
                .iter()
                .find(|it| keys.leader.as_ref().is_some_and(|key| key.name == it.name));
            match need(&stop, &keys, leader, &Known::default()) {
                Need::None => {}
                Need::Stop => self.hold(STOP_TIME)?,
                Need::Absence => self.hold(RESUME_AFTER)?,
            }

            self.step(|database| {
                (0..3).for_each(|at| database.lose_lock(at));
                if stop.leads {
                    database.elect();
                }
            })?;
            self.wait(3)?;
            self.resume();
            self.wait(1)?;
        }
        Some(())
    }

    fn pause(&mut self, after: u64) -> Ran {
        self.step(|it| it.set_timers(Some(after)))?;
        self.step(|it| it.is_paused = true)
    }

    fn wait_for_pause(&mut self) -> Ran {
        let is_unaware =
            |keys: ClusterKeys| keys.members.iter().any(|(name, it)| !it.paused && !keys.is_overdue(name));
        while self.database.is_paused && is_unaware(self.database.keys()) {
            self.wait(1)?;
        }
        Some(())
    }

    fn hold(&mut self, after: u64) -> Ran {
        self.pause(after)?;
        self.wait_for_pause()
    }

    fn restart_patronis(&mut self, why: Option<&'static str>) -> Ran {
        let patronis = self.database.clients().patronis;
        let mut all: Vec<Progress> =
            patronis.iter().map(|it| Progress::new(&it.name, it.primary, true, why)).collect();
        let mut since = self.database.now;
        loop {
            let keys = self.database.keys();
            for it in &mut all {
                it.observe(&keys);
            }
            if let Some((at, _)) = next_restart(&all, &keys) {
                if needs_pause(&all, at, &keys) {
                    self.pause(RESUME_AFTER)?;
                }
                if patronis[at].primary && !all[at].is_urgent(&keys) {
                    self.wait_for_pause()?;
                }
                self.step(|it| it.start_patroni(at))?;
                all[at].restarted(&keys);
                since = self.database.now;
            } else if all.iter().all(Progress::is_settled) || self.database.now > since + TIMEOUT + 2 * LOOP {
                return all.iter().all(|it| it.verdict == Verdict::Works).then_some(());
            } else {
                self.wait(1)?;
            }
        }
    }

    /// A run does this also after a failure or a signal. A Patroni that runs gets two cycles.
    fn resume(&mut self) {
        let database = &mut self.database;
        if !database.has_etcd {
            return;
        }

        let end = database.now + 2 * LOOP + 5;
        while let Some(at) = database.primary().filter(|_| database.is_paused) {
            let process = database.hosts[at].patroni;
            let patroni_age = process.map(|it| Duration::from_secs(database.now - it.started));
            if (self.rule)(&database.keys(), &Primary { name: &name(at), patroni_age, has_rival: true }) {
                break;
            }
            if process.is_none() || database.now >= end {
                return database.set_timers(Some(STOP_TIME));
            }
            database.tick();
        }
        database.is_paused = false;
        database.set_timers(None);
    }
}

/// What is wrong with a database that was left alone. `is_whole` unless a Patroni has not come back.
fn verdict(database: &Database, is_whole: bool) -> Option<String> {
    let first = Service::of(&database.clients(), &WantedClients::default()).lines().remove(0).0;
    let takes_writes = database.primary().is_some();
    let wrong = [
        (database.had_two_primaries, "two primaries"),
        (
            !first.contains(if takes_writes { ": takes writes" } else { ": TAKES NO WRITES" }),
            "an untrue status",
        ),
        (database.has_etcd && !takes_writes, "no primary, although etcd works"),
        (database.has_etcd && is_whole && database.is_paused, "a pause without a purpose"),
    ];
    wrong.into_iter().find(|it| it.0).map(|it| format!("{}: {first}", it.1))
}

/// Returns the number of interruptions, or the first that ends wrong.
fn interrupt_everywhere(operation: Operation, rule: Rule) -> Result<u32, String> {
    let reboots: [(&[usize], u64); 4] = [(&[0], 10), (&[0], 90), (&[1], 10), (&[0, 1, 2], 10)];
    let ways = [Way::CtrlC, Way::Killed].into_iter().chain(reboots.map(|it| Way::Rebooted(it.0, it.1)));
    let mut count = 0;
    for (phase, broken) in [0, 4, 9].into_iter().flat_map(|it| [(it, None), (it, Some(0)), (it, Some(1))]) {
        for moment in 0.. {
            let mut run =
                Run { database: Database::new(phase), rule, moments: Some(moment), is_interrupted: false };
            for (at, host) in run.database.hosts.iter_mut().enumerate() {
                host.is_broken = broken == Some(at);
            }
            run.carry_out(operation);

            for way in ways.clone() {
                let mut rest = Run { database: run.database.clone(), ..run };
                match way {
                    Way::CtrlC => rest.resume(),
                    Way::Killed => {}
                    Way::Rebooted(hosts, seconds) => {
                        for at in hosts {
                            rest.database.reboot(*at, seconds);
                        }
                    }
                }
                (0..RESUME_AFTER + 2 * STOP_TIME).for_each(|_| rest.database.tick());
                if let Some(wrong) = verdict(&rest.database, broken.is_none()) {
                    return Err(format!(
                        "{operation:?}, phase {phase}, broken {broken:?}, {way:?} at {moment}: {wrong}"
                    ));
                }
                count += 1;
            }
            if !run.is_interrupted {
                break;
            }
        }
    }
    Ok(count)
}

#[test]
fn no_operation_that_is_left_alone_harms_postgres() {
    use Operation::{Auth, Configure, Drain, NewCa, Restart, Restore};
    for operation in [Restart, Configure, Auth, NewCa, Restore, Drain] {
        let count = interrupt_everywhere(operation, may_end).unwrap();
        println!("{operation:?}: {count} interruptions");

        let mut run = Run { database: Database::new(0), rule: may_end, moments: None, is_interrupted: false };
        assert_eq!(run.carry_out(operation), Some(()), "{operation:?}");
        assert_eq!(run.database.primary(), Some(if operation == Drain { 2 } else { 0 }), "{operation:?}");
    }
}

#[test]
fn rule_that_trusts_a_fresh_lease_makes_two_primaries() {
    let wrong = interrupt_everywhere(Operation::Configure, |keys, _| !keys.lacks_leader()).unwrap_err();
    assert!(wrong.contains("CtrlC") && wrong.contains("two primaries"), "{wrong}");
}
