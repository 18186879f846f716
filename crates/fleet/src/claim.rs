//! Which hosts a worker of the fleet should claim, computed only from the entries in etcd.
//!
//! In: the workers, the hosts that the run needs, and the claims so far. Out: the hosts that one worker should claim
//! now.
//!
//! **Invariant:** as long as there is a worker, every free host is claimed: the shares of the workers add up to at
//! least the number of hosts at any time (`workers_share_all_hosts_fairly` checks it).

use sha2::{Digest as _, Sha256};
use std::collections::{BTreeMap, BTreeSet};

/// The workers and hosts of a run, as all controllers see them.
#[derive(Debug, Clone, Default)]
pub(super) struct Assignments {
    /// The workers by ID, with their capacities in relation to each other.
    pub(super) workers: BTreeMap<String, u32>,
    /// The hosts that the run needs.
    pub(super) wanted: BTreeSet<String>,
    /// The claimed hosts, with the ID of their worker.
    pub(super) held: BTreeMap<String, String>,
}

impl Assignments {
    /// How many hosts a worker may claim: its share of the total capacity, rounded up.
    pub(super) fn share(&self, me: &str) -> usize {
        let all: u64 = self.workers.values().map(|carries| u64::from(*carries)).sum();
        let Some(mine) = self.workers.get(me).filter(|_| all > 0) else { return 0 };
        (self.wanted.len() as u64 * u64::from(*mine)).div_ceil(all) as usize
    }

    /// The hosts that `me` should claim now, beginning with those that other workers are less likely to claim.
    pub(super) fn to_claim(&self, me: &str) -> Vec<String> {
        let held = self.held.iter().filter(|(host, by)| *by == me && self.wanted.contains(*host)).count();
        let room = self.share(me).saturating_sub(held);
        let mut free: Vec<&String> =
            self.wanted.iter().filter(|host| !self.held.contains_key(*host)).collect();
        free.sort_by_cached_key(|host| (self.rank(me, host), *host));
        free.into_iter().take(room).cloned().collect()
    }

    /// The rank of `me` for a host. All controllers compute the same ranks, so few of them try to claim the same host.
    fn rank(&self, me: &str, host: &str) -> usize {
        let weight = |worker: &str| {
            let digest = Sha256::new().chain_update(worker).chain_update([0]).chain_update(host).finalize();
            <[u8; 32]>::from(digest)
        };
        let mine = weight(me);
        self.workers.keys().filter(|other| weight(other) > mine).count()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn assignments(workers: &[(&str, u32)], hosts: usize) -> Assignments {
        Assignments {
            workers: workers.iter().map(|(name, carries)| ((*name).to_owned(), *carries)).collect(),
            wanted: (0..hosts).map(|host| format!("h{host}")).collect(),
            held: BTreeMap::new(),
        }
    }

    /// Lets all workers claim hosts. In each round, all of them see the same state, and the first claim of a host
    /// counts.
    fn claim_all(assignments: &mut Assignments) {
        let workers: Vec<String> = assignments.workers.keys().cloned().collect();
        for _ in 0..=assignments.wanted.len() {
            let claims: Vec<_> = workers.iter().map(|me| (me.clone(), assignments.to_claim(me))).collect();
            for (me, hosts) in claims {
                for host in hosts {
                    assignments.held.entry(host).or_insert_with(|| me.clone());
                }
            }
        }
    }

    fn loads(assignments: &Assignments) -> Vec<usize> {
        assignments
            .workers
            .keys()
            .map(|me| assignments.held.values().filter(|by| *by == me).count())
            .collect()
    }

    #[test]
    fn workers_share_all_hosts_fairly() {
        for hosts in [0, 1, 2, 3, 7, 100] {
            for workers in [&[("a", 1)][..], &[("a", 1), ("b", 1)], &[("a", 1), ("b", 1), ("c", 1)]] {
                let mut assignments = assignments(workers, hosts);
                claim_all(&mut assignments);
                assert_eq!(assignments.held.len(), hosts, "{workers:?}");
                let most = hosts.div_ceil(workers.len());
                assert!(loads(&assignments).iter().all(|load| *load <= most), "{:?}", loads(&assignments));
            }
        }
    }

    #[test]
    fn shares_follow_capacity() {
        let mut assignments = assignments(&[("a", 3), ("b", 1)], 100);
        claim_all(&mut assignments);
        assert_eq!(loads(&assignments), [75, 25]);
    }

    #[test]
    fn hosts_of_a_dead_worker_go_to_the_others() {
        let mut assignments = assignments(&[("a", 1), ("b", 1), ("c", 1)], 90);
        claim_all(&mut assignments);
        let before = assignments.held.clone();
        assignments.workers.remove("b");
        assignments.held.retain(|_, by| by != "b");
        claim_all(&mut assignments);
        assert_eq!(loads(&assignments), [45, 45]);
        let kept = before.iter().filter(|(_, by)| *by != "b").all(|(host, by)| assignments.held[host] == *by);
        assert!(kept, "nobody loses a host that he has");
    }

    #[test]
    fn late_worker_claims_only_free_hosts() {
        let mut assignments = assignments(&[("a", 1)], 10);
        claim_all(&mut assignments);
        assignments.workers.insert("b".into(), 1);
        assert!(assignments.to_claim("b").is_empty());
        assignments.wanted.insert("new".into());
        assert_eq!((assignments.to_claim("a").len(), assignments.to_claim("b").len()), (0, 1));
        assert!(assignments.to_claim("stranger").is_empty());
    }

    #[test]
    fn few_workers_try_to_claim_the_same_host() {
        let assignments = assignments(&[("a", 1), ("b", 1)], 100);
        let (a, b) = (assignments.to_claim("a"), assignments.to_claim("b"));
        let both = a.iter().filter(|host| b.contains(host)).count();
        assert!(both < 25, "{both}");
    }
}
