//! A model of one PostgreSQL cluster under Patroni, in steps of a second: leases, the leader key, the pause, and the timers
//! with which the hosts end a pause (`crates/etcd/observe/src/patroni/resume.sh`).
//!
//! It has Patroni's defaults, so neither `failsafe_mode` nor a fence keeps a second primary away. It has no rows.

use quorate_planner::clients::{
    Clients, ClusterKeys, LeaderKey, MemberKey, Patroni, PauseOwner, Settings, UnitState,
};
use quorate_postgres::View;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

const TTL: u64 = 30;
pub(crate) const LOOP: u64 = 10;
/// The time from the start of a Patroni to its first cycle.
const START: u64 = 2;
const PREFIX: &str = "/pg/shop/";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Postgres {
    Down,
    Replica,
    Primary,
}

#[derive(Clone, Copy)]
pub(crate) struct Process {
    pub(crate) started: u64,
    lease: Option<i64>,
    next_cycle: u64,
    sees_pause: bool,
}

#[derive(Clone, Copy)]
struct Key {
    lease: i64,
    written: u64,
    primary: bool,
    paused: bool,
}

#[derive(Clone, Copy)]
struct Timer {
    due: u64,
    /// The host that had the primary when it was set.
    primary: Option<usize>,
    has_booted: bool,
    /// Since when it sees the leader key.
    watches: Option<u64>,
}

#[derive(Clone)]
pub(crate) struct Host {
    pub(crate) postgres: Postgres,
    pub(crate) patroni: Option<Process>,
    /// Its Patroni does not start again.
    pub(crate) is_broken: bool,
    pub(crate) boots_at: Option<u64>,
    key: Option<Key>,
    timer: Option<Timer>,
}

#[derive(Clone)]
pub(crate) struct Database {
    epoch: Instant,
    pub(crate) now: u64,
    pub(crate) hosts: Vec<Host>,
    pub(crate) has_etcd: bool,
    pub(crate) is_paused: bool,
    /// The host with the leader key, and its lease.
    leader: Option<(usize, i64)>,
    /// When each was renewed.
    leases: BTreeMap<i64, u64>,
    last_lease: i64,
    pub(crate) had_two_primaries: bool,
}

pub(crate) fn name(at: usize) -> String {
    format!("db{at}")
}

impl Database {
    /// A primary on the first host and two replicas, so many `seconds` after their first cycles.
    pub(crate) fn new(seconds: u64) -> Self {
        let host = |at: u64| Host {
            postgres: if at == 0 { Postgres::Primary } else { Postgres::Replica },
            patroni: Some(Process { started: 0, lease: None, next_cycle: 1 + 3 * at, sees_pause: false }),
            is_broken: false,
            boots_at: None,
            key: None,
            timer: None,
        };
        let mut database = Self {
            epoch: Instant::now(),
            now: 0,
            hosts: (0..3).map(host).collect(),
            has_etcd: true,
            is_paused: false,
            leader: None,
            leases: BTreeMap::new(),
            last_lease: 0,
            had_two_primaries: false,
        };
        (0..LOOP + seconds).for_each(|_| database.tick());
        database
    }

    pub(crate) fn primary(&self) -> Option<usize> {
        self.hosts.iter().position(|it| it.postgres == Postgres::Primary)
    }

    pub(crate) fn tick(&mut self) {
        self.now += 1;
        if self.has_etcd {
            self.leases.retain(|_, renewed| self.now - *renewed <= TTL);
            self.leader.take_if(|(_, lease)| !self.leases.contains_key(lease));
        }

        for at in 0..self.hosts.len() {
            self.hosts[at].key.take_if(|key| !self.leases.contains_key(&key.lease));
            if self.hosts[at].boots_at.take_if(|time| *time <= self.now).is_some() {
                self.start_patroni(at);
            }
            if let Some(process) = self.hosts[at].patroni.filter(|it| it.next_cycle <= self.now) {
                self.cycle(at, process);
            }
            self.run_timer(at);
        }
        self.had_two_primaries |= self.hosts.iter().filter(|it| it.postgres == Postgres::Primary).count() > 1;
    }

    fn cycle(&mut self, at: usize, mut process: Process) {
        process.next_cycle = self.now + LOOP;
        if self.has_etcd {
            let lease =
                process.lease.filter(|it| self.leases.contains_key(it)).unwrap_or(self.last_lease + 1);
            self.last_lease = self.last_lease.max(lease);
            self.leases.insert(lease, self.now);
            (process.lease, process.sees_pause) = (Some(lease), self.is_paused);
            self.decide(at, lease);

            let primary = self.hosts[at].postgres == Postgres::Primary;
            self.hosts[at].key = Some(Key { lease, written: self.now, primary, paused: self.is_paused });
        } else if process.lease.is_some() {
            self.lose_lock(at);
        }
        self.hosts[at].patroni = Some(process);
    }

    fn decide(&mut self, at: usize, lease: i64) {
        let holder = self.leader.map(|it| it.0);
        // A replica asks the other Patronis, and learns nothing of a primary that has none.
        let hears_primary =
            self.hosts.iter().any(|it| it.patroni.is_some() && it.postgres == Postgres::Primary);
        let takes_lock = match self.hosts[at].postgres {
            Postgres::Primary => holder.is_none_or(|it| it == at),
            _ if self.is_paused => false,
            Postgres::Replica if holder.is_none() => !hears_primary,
            _ => holder == Some(at),
        };

        if takes_lock {
            (self.leader, self.hosts[at].postgres) = (Some((at, lease)), Postgres::Primary);
        } else if self.is_paused {
            self.leader.take_if(|it| it.0 == at);
        } else {
            self.hosts[at].postgres = Postgres::Replica;
        }
    }

    /// etcd answers a renewal with an error, or not at all.
    pub(crate) fn lose_lock(&mut self, at: usize) {
        let host = &mut self.hosts[at];
        if host.postgres == Postgres::Primary && host.patroni.is_some_and(|it| !it.sees_pause) {
            host.postgres = Postgres::Replica;
        }
    }

    /// A new leader of etcd gives each lease its whole time again.
    pub(crate) fn elect(&mut self) {
        self.leases.values_mut().for_each(|renewed| *renewed = self.now);
    }

    /// A process that runs is killed, so its PostgreSQL and its keys stay.
    pub(crate) fn start_patroni(&mut self, at: usize) {
        let process =
            Process { started: self.now, lease: None, next_cycle: self.now + START, sees_pause: false };
        self.hosts[at].patroni = (!self.hosts[at].is_broken).then_some(process);
    }

    pub(crate) fn switch_over(&mut self, from: usize, to: usize) {
        self.hosts[from].postgres = Postgres::Replica;
        self.leader = self.hosts[to].key.map(|key| (to, key.lease));
    }

    pub(crate) fn stop(&mut self, at: usize) {
        (self.hosts[at].patroni, self.hosts[at].postgres) = (None, Postgres::Down);
    }

    /// The host may have had etcd's leader, too.
    pub(crate) fn reboot(&mut self, at: usize, seconds: u64) {
        self.stop(at);
        self.hosts[at].boots_at = Some(self.now + seconds);
        if let Some(timer) = &mut self.hosts[at].timer {
            (timer.has_booted, timer.watches) = (true, None);
        }
        self.elect();
    }

    pub(crate) fn set_timers(&mut self, after: Option<u64>) {
        let primary = self.primary();
        let timer = after.map(|it| Timer { due: self.now + it, primary, has_booted: false, watches: None });
        self.hosts.iter_mut().for_each(|host| host.timer = timer);
    }

    fn run_timer(&mut self, at: usize) {
        let Some(mut timer) = self.hosts[at].timer.filter(|_| self.hosts[at].boots_at.is_none()) else {
            return;
        };
        let is_due = self.now >= timer.due;
        let refuses = |host: &Host| host.boots_at.is_none() && host.postgres == Postgres::Down;
        let is_down = timer.primary.is_none_or(|it| refuses(&self.hosts[it]));
        timer.watches =
            (is_due && self.has_etcd && self.leader.is_some()).then(|| timer.watches.unwrap_or(self.now));
        let works = timer.watches.is_some_and(|since| self.now - since >= TTL + 5);

        let ends = self.has_etcd && (is_due || timer.has_booted) && (!self.is_paused || is_down || works);
        self.is_paused &= !ends;
        self.hosts[at].timer = (!ends).then_some(timer);
    }

    /// What etcd has.
    pub(crate) fn keys(&self) -> ClusterKeys {
        let member = |(at, host): (usize, &Host)| {
            let key = host.key?;
            let renewed = *self.leases.get(&key.lease)?;
            let expires = self.epoch + Duration::from_secs(renewed + TTL);
            let key = MemberKey {
                lease: key.lease,
                revision: key.written.cast_signed(),
                age: Duration::from_secs(self.now - renewed),
                expires: (expires, expires),
                primary: key.primary,
                state: "running".into(),
                paused: key.paused,
                release: vec![4, 0, 7],
                api_address: String::new(),
                position: None,
                no_failover: false,
                no_sync: false,
                corrections: Vec::new(),
            };
            Some((name(at), key))
        };
        ClusterKeys {
            members: self.hosts.iter().enumerate().filter_map(member).collect(),
            leader: self.leader.map(|(at, lease)| LeaderKey { name: name(at), lease }),
            settings: Some(Settings {
                pause: self.is_paused.then_some(PauseOwner::Quorate),
                ..Settings::default()
            }),
            ..ClusterKeys::default()
        }
    }

    /// What the hosts report, and etcd if it answers.
    pub(crate) fn clients(&self) -> Clients {
        let patroni = |(at, host): (usize, &Host)| Patroni {
            host: name(at),
            name: name(at),
            prefix: PREFIX.into(),
            state: if host.patroni.is_some() { UnitState::Running } else { UnitState::Failed },
            data: "/data".into(),
            is_idle: host.postgres == Postgres::Down,
            primary: host.postgres == Postgres::Primary,
            database: quorate_postgres::Database {
                identifier: Some(1),
                view: (host.postgres != Postgres::Down)
                    .then(|| Ok(View { receives: self.primary().is_some(), ..View::default() })),
                ..quorate_postgres::Database::default()
            },
            ..Patroni::default()
        };
        Clients {
            patronis: self.hosts.iter().enumerate().map(patroni).collect(),
            keys: self.has_etcd.then(|| (PREFIX.to_owned(), self.keys())).into_iter().collect(),
            ..Clients::default()
        }
    }
}
