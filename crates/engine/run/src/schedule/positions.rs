//! The positions of a batch's hosts, indexed so that the cost of a step does not depend on the number of hosts.

use std::collections::{BTreeMap, BTreeSet};

/// The positions of a batch's hosts.
#[derive(Debug, Default)]
pub(super) struct Positions {
    /// Whether the positions of all hosts have to be updated.
    pub(super) all_moved: bool,
    /// Hosts whose positions have to be updated.
    pub(super) moved: BTreeSet<usize>,
    /// How many hosts that take part are at each position.
    hosts_at: BTreeMap<usize, usize>,
    /// The position of each host in `hosts_at`.
    counted: Vec<Option<usize>>,
    /// Position and host of each step that could begin.
    ready: BTreeSet<(usize, usize)>,
    /// The position of each host in `ready`.
    ready_at: Vec<Option<usize>>,
    /// The next barrier: steps from here on may begin only when all hosts have reached it.
    pub(super) barrier: usize,
}

impl Positions {
    pub(super) fn new(hosts: usize) -> Self {
        Positions {
            all_moved: true,
            counted: vec![None; hosts],
            ready_at: vec![None; hosts],
            ..Positions::default()
        }
    }

    /// The lowest position of any host that takes part.
    pub(super) fn lowest(&self) -> Option<usize> {
        self.hosts_at.first_key_value().map(|(at, _)| *at)
    }

    /// Whether more than one host is at this position or before it.
    pub(super) fn others_up_to(&self, position: usize) -> bool {
        self.hosts_at.range(..=position).map(|(_, hosts)| hosts).sum::<usize>() > 1
    }

    /// Updates a host: `at` is its position if it takes part, `ready` the position of the step that it could begin.
    pub(super) fn update(&mut self, host: usize, at: Option<usize>, ready: Option<usize>) {
        let before = self.counted[host];
        if before != at {
            if let Some(before) = before
                && let Some(hosts) = self.hosts_at.get_mut(&before)
            {
                *hosts -= 1;
                if *hosts == 0 {
                    self.hosts_at.remove(&before);
                }
            }
            if let Some(at) = at {
                *self.hosts_at.entry(at).or_default() += 1;
            }
            self.counted[host] = at;
        }
        let before = self.ready_at[host];
        if before != ready {
            if let Some(before) = before {
                self.ready.remove(&(before, host));
            }
            if let Some(ready) = ready {
                self.ready.insert((ready, host));
            }
            self.ready_at[host] = ready;
        }
    }

    /// Position and host of the next step that is not behind a barrier, after `last`, the lowest position first.
    pub(super) fn next_startable(&self, last: Option<(usize, usize)>) -> Option<(usize, usize)> {
        let from = last.map_or((0, 0), |(at, host)| (at, host + 1));
        self.ready.range(from..).next().copied().filter(|(at, _)| *at < self.barrier)
    }
}
