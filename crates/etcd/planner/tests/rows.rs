//! Random histories of a PostgreSQL cluster with rows and timelines, against the shipped rule and advice.
//!
//! The world has a small imitation of Patroni's race, and knows where each row is. Quorate sees only what hosts and keys would
//! show. Each statement is compared with the truth, and no step of Quorate may lose a confirmed row. `QUORATE_HISTORIES` sets their number.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use quorate_planner::Cure;
use quorate_planner::clients::service::Service;
use quorate_planner::clients::{
    Clients, ClusterKeys, LeaderKey, MemberKey, Patroni, Settings, UnitState, WantedClients, faults,
    operations,
};
use quorate_postgres::{Database, Fork, Log, Record, Sender, Synchronous, View};

const PREFIX: &str = "/pg/db/";
const MAX_LAG: u64 = 3;

#[derive(Clone, Default)]
struct Node {
    is_off: bool,
    /// Patroni runs, and PostgreSQL with it.
    runs: bool,
    is_standby: bool,
    /// Its WAL receiver hangs, or does not reach the primary.
    is_cut: bool,
    timeline: u32,
    forks: Vec<Fork>,
    /// Each row takes one byte of the log.
    rows: Vec<u32>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Rules {
    Shipped,
    /// A replica streams if it has a WAL receiver, the first host starts first, and each restore runs.
    WithoutModel,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Step {
    Advice,
    Undrain,
    Drain,
    Restore,
}

struct World {
    random: u64,
    nodes: Vec<Node>,
    is_synchronous: bool,
    rewinds: bool,
    leader: Option<usize>,
    record: Record,
    confirmed: BTreeSet<u32>,
    written: u32,
    timelines: u32,
}

fn name(at: usize) -> String {
    format!("n{at}")
}

impl World {
    fn new(seed: u64) -> Self {
        let node = |at| Node { runs: true, is_standby: at > 0, timeline: 1, ..Node::default() };
        let mut world = Self {
            random: seed,
            nodes: (0..if seed.is_multiple_of(3) { 3 } else { 2 }).map(node).collect(),
            is_synchronous: seed.is_multiple_of(2),
            rewinds: !seed.is_multiple_of(5),
            leader: Some(0),
            record: Record { identifier: Some(1), ..Record::default() },
            confirmed: BTreeSet::new(),
            written: 0,
            timelines: 1,
        };
        world.settle();
        world
    }

    fn below(&mut self, limit: usize) -> usize {
        self.random =
            self.random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(self.random >> 40).expect("24 bits fit") % limit
    }

    fn streams(&self, at: usize) -> bool {
        let node = &self.nodes[at];
        self.leader.is_some_and(|leader| {
            leader != at && node.runs && !node.is_cut && self.nodes[leader].rows.starts_with(&node.rows)
        })
    }

    fn promote(&mut self, at: usize) {
        self.timelines += 1;
        let node = &mut self.nodes[at];
        node.forks.push(Fork { timeline: node.timeline, end: node.rows.len() as u64 });
        (node.timeline, node.is_standby, node.is_cut) = (self.timelines, false, false);
        (self.leader, self.record.timeline) = (Some(at), Some(self.timelines));
    }

    /// Lets Patroni elect a primary, and the replicas follow it.
    fn settle(&mut self) {
        self.leader = self.leader.filter(|at| self.nodes[*at].runs);
        if self.leader.is_none() {
            let may_lead = |at: &usize| {
                let node = &self.nodes[*at];
                let is_named = |sync: &Synchronous| sync.leader == name(*at) || sync.has_standby(&name(*at));
                node.runs
                    && self.record.sync.as_ref().is_none_or(is_named)
                    && node.rows.len() as u64 + MAX_LAG >= self.record.position.unwrap_or(0)
            };
            if let Some(at) =
                (0..self.nodes.len()).filter(may_lead).max_by_key(|at| self.nodes[*at].rows.len())
            {
                self.promote(at);
            }
        }

        let Some(leader) = self.leader else { return };
        let primary = self.nodes[leader].clone();
        for at in (0..self.nodes.len()).filter(|at| *at != leader) {
            let follows = self.streams(at);
            let node = &mut self.nodes[at];
            if follows || self.rewinds && node.runs && !node.is_cut {
                *node = Node { is_standby: true, ..primary.clone() };
            }
        }
        let standby = (0..self.nodes.len()).find(|at| self.streams(*at));
        (self.record.position, self.record.timeline) =
            (Some(primary.rows.len() as u64), Some(primary.timeline));
        self.record.sync = self.is_synchronous.then(|| Synchronous {
            leader: name(leader),
            standbys: standby.into_iter().map(name).collect(),
            quorum: 0,
        });
    }

    fn start(&mut self, at: Option<usize>) {
        if let Some(node) = at.map(|at| &mut self.nodes[at]).filter(|node| !node.runs) {
            (node.is_off, node.runs, node.is_standby) = (false, true, true);
        }
    }

    fn disturb(&mut self) {
        let at = self.below(self.nodes.len());
        match self.below(9) {
            0 | 1 => self.nodes[at].runs = false,
            2 => (self.nodes[at].runs, self.nodes[at].is_off) = (false, true),
            3 => self.nodes[at].is_off = false,
            4 => self.start(Some(at)),
            5 => self.nodes[at].is_cut ^= self.leader != Some(at),
            _ => {
                for _ in 0..=self.below(5) {
                    let Some(leader) = self.leader else { return };
                    self.written += 1;
                    self.nodes[leader].rows.push(self.written);
                    self.confirmed.insert(self.written);
                }
            }
        }
    }

    fn has_lost_rows(&self) -> bool {
        self.leader.is_some_and(|at| self.confirmed.iter().any(|row| !self.nodes[at].rows.contains(row)))
    }

    fn patroni(&self, at: usize) -> Patroni {
        let (node, leads) = (&self.nodes[at], self.leader == Some(at));
        let named = Patroni { host: name(at), name: name(at), prefix: PREFIX.into(), ..Patroni::default() };
        if node.is_off {
            return named;
        }

        let sender = |at| Sender {
            name: name(at),
            streams: true,
            is_synchronous: self.record.sync.as_ref().is_some_and(|sync| sync.has_standby(&name(at))),
            lag: Some(0),
            ..Sender::default()
        };
        let senders = (0..self.nodes.len()).filter(|at| leads && self.streams(*at)).map(sender).collect();
        // A receiver that hangs, or is turned away, may still say that it streams.
        let receives = !leads && self.leader.is_some();
        Patroni {
            state: if node.runs { UnitState::Running } else { UnitState::Stopped },
            unit: Some("patroni".into()),
            data: "/data".into(),
            is_idle: !node.runs,
            primary: leads,
            database: Database {
                identifier: Some(1),
                is_standby: node.is_standby,
                log: Some(Log {
                    timeline: node.timeline,
                    forks: node.forks.clone(),
                    end: node.rows.len() as u64,
                }),
                view: node.runs.then_some(Ok(View { receives, senders, ..View::default() })),
                ..Database::default()
            },
            ..named
        }
    }

    /// What Quorate sees.
    fn clients(&self) -> Clients {
        let key = |at| MemberKey {
            lease: 1,
            revision: 1,
            age: Duration::ZERO,
            expires: (Instant::now(), Instant::now()),
            primary: self.leader == Some(at),
            state: "running".into(),
            paused: false,
            release: vec![5, 0, 0],
            api_address: String::new(),
            position: None,
            no_failover: false,
            no_sync: false,
            corrections: Vec::new(),
        };
        let all = || 0..self.nodes.len();
        let keys = ClusterKeys {
            members: all().filter(|at| self.nodes[*at].runs).map(|at| (name(at), key(at))).collect(),
            leader: self.leader.map(|at| LeaderKey { name: name(at), lease: 1 }),
            settings: Some(Settings {
                synchronous: self.is_synchronous,
                max_lag: MAX_LAG,
                ..Settings::default()
            }),
            record: self.record.clone(),
            ..ClusterKeys::default()
        };
        let patronis = all().map(|at| self.patroni(at)).collect();
        Clients { patronis, keys: [(PREFIX.to_owned(), keys)].into(), ..Clients::default() }
    }

    fn check_statements(&self, clients: &Clients) -> Result<(), String> {
        let said = &Service::of(clients, &WantedClients::default()).databases[0];
        let streaming = (0..self.nodes.len()).filter(|at| self.streams(*at)).count();
        if (said.takes_writes, said.streaming) != (Some(self.leader.is_some()), streaming) {
            return Err(format!("untrue: {said}"));
        }
        Ok(())
    }

    fn act(&mut self, step: Step, rules: Rules, clients: &Clients) {
        let index = |host: &str| clients.patronis.iter().position(|patroni| patroni.host == host);
        let mut stopped = (0..self.nodes.len()).filter(|at| !self.nodes[*at].runs && !self.nodes[*at].is_off);
        match (step, rules) {
            (Step::Advice, Rules::Shipped) => {
                let first = faults(clients, &WantedClients::default()).iter().find_map(|fault| {
                    match fault.cure()? {
                        Cure::StartUnit(host, _) => index(&host),
                        _ => None,
                    }
                });
                self.start(first);
            }
            (Step::Undrain, Rules::Shipped) => {
                let last =
                    stopped.next_back().filter(|at| operations::check_start(clients, &name(*at)).is_ok());
                self.start(last);
            }
            (Step::Advice | Step::Undrain, Rules::WithoutModel) => self.start(stopped.next()),
            (Step::Drain, _) => {
                let Some(leader) = self.leader else { return };
                let successor = match rules {
                    Rules::Shipped => operations::check_drain(clients, &name(leader), false)
                        .and_then(|()| operations::successor(clients, &clients.patronis[leader]))
                        .ok()
                        .and_then(|name| index(&name)),
                    Rules::WithoutModel => {
                        (0..self.nodes.len()).find(|at| *at != leader && self.nodes[*at].runs)
                    }
                };
                if let Some(at) = successor {
                    (self.nodes[leader].runs, self.nodes[leader].is_standby) = (false, true);
                    self.promote(at);
                }
            }
            (Step::Restore, _) => {
                if rules == Rules::WithoutModel || operations::check_forgetting(clients).is_ok() {
                    self.record = Record { identifier: Some(1), ..Record::default() };
                    self.record.sync =
                        self.clients().postgres(PREFIX).missing_sync().filter(|_| rules == Rules::Shipped);
                }
            }
        }
    }
}

/// The step of Quorate that has lost rows, if one has.
fn history(seed: u64, rules: Rules) -> Result<Option<Step>, String> {
    let mut world = World::new(seed);
    for _ in 0..12 {
        let is_protected = world.record.sync.is_some();
        world.disturb();
        world.settle();
        if world.has_lost_rows() {
            if is_protected {
                return Err("the key sync names an instance that lacks rows".to_owned());
            }
            // Asynchronous replication permits that.
            world.confirmed =
                world.nodes[world.leader.expect("it lacks them")].rows.iter().copied().collect();
        }

        let steps = [Step::Advice, Step::Undrain, Step::Drain, Step::Restore];
        let Some(&step) = steps.get(world.below(10)) else { continue };
        let clients = world.clients();
        world.check_statements(&clients)?;
        world.act(step, rules, &clients);
        world.settle();
        if world.has_lost_rows() {
            return Ok(Some(step));
        }
    }
    Ok(None)
}

#[test]
fn no_step_loses_a_confirmed_row() {
    let count = std::env::var("QUORATE_HISTORIES").map_or(5000, |count| count.parse().expect("a number"));
    let failures =
        (0..count).map(|seed| (seed, history(seed, Rules::Shipped))).filter(|(_, end)| *end != Ok(None));
    assert_eq!(failures.take(10).collect::<Vec<_>>(), []);
}

#[test]
fn rules_without_the_model_lose_rows_in_each_step() {
    let losses: BTreeSet<Step> =
        (0..1000).filter_map(|seed| history(seed, Rules::WithoutModel).ok()?).collect();
    assert_eq!(Vec::from_iter(losses), [Step::Advice, Step::Undrain, Step::Drain, Step::Restore]);
}
