//! Whether a PostgreSQL cluster is paused while a member stops, and when a pause may end.
//!
//! A member that stops or hands its leadership over may answer the renewal of a lease with an error, which Patroni takes
//! for a lost lock. A paused primary keeps its role then, but its cluster has no failover.

use super::endpoints::Known;
use super::{ClusterKeys, Patroni};
use std::time::Duration;

/// A member that is about to stop.
#[derive(Debug, Clone, Default)]
pub struct Stop {
    /// Its host.
    pub host: String,
    /// It is etcd's leader, which answers all renewals.
    pub leads: bool,
    /// The other members have a quorum.
    pub keeps_quorum: bool,
    /// Authentication is on, and members reject an expired login in a way that an older Patroni misses.
    pub rejects_old_tokens: bool,
}

/// The pause that a cluster needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Need {
    /// Its primary does not notice the stop, or a failover is under way.
    None,
    /// Until the member has stopped.
    Stop,
    /// Until the member is back, and Patroni works.
    Absence,
}

/// Decides for the cluster with these keys. `leader` is the Patroni that has the leader key, if it was found.
pub fn need(stop: &Stop, keys: &ClusterKeys, leader: Option<&Patroni>, known: &Known) -> Need {
    let uses_others = |it: &Patroni| {
        let used = it.reached(known, &it.connections);
        let is_other =
            |endpoint| known.0.get(endpoint).and_then(Option::as_ref).is_some_and(|host| *host != stop.host);
        !used.is_empty() && used.iter().all(is_other)
    };
    match () {
        () if keys.lacks_leader() && leader.is_none_or(|it| !it.primary) => Need::None,
        () if !stop.keeps_quorum || stop.rejects_old_tokens && keys.has_old_patroni() => Need::Absence,
        () if !stop.leads && leader.is_some_and(uses_others) => Need::None,
        () => Need::Stop,
    }
}

/// A PostgreSQL that runs as a primary during a pause, or is not seen to be down.
#[derive(Debug, Clone, Copy)]
pub struct Primary<'a> {
    /// The name of its Patroni.
    pub name: &'a str,
    /// For how long that had run at least when the keys were read; `None` if it does not run.
    pub patroni_age: Option<Duration>,
    /// Another Patroni runs, or may run.
    pub has_rival: bool,
}

/// Whether a pause may end beside this primary. Without the pause, a replica is promoted once the leader key expires. So the
/// present process of its Patroni must have renewed that key: the lease of a killed one looks fresh for a while.
pub fn may_end(keys: &ClusterKeys, primary: &Primary<'_>) -> bool {
    let works = || {
        let (leader, own) = (keys.leader.as_ref()?, keys.members.get(primary.name)?);
        let is_renewed = own.age < primary.patroni_age? && !keys.is_overdue(primary.name);
        Some(leader.name == primary.name && leader.lease == own.lease && is_renewed)
    };
    !primary.has_rival || works() == Some(true)
}

#[cfg(test)]
mod tests {
    use super::super::fixture::{clients, keys, known, names};
    use super::*;

    #[test]
    fn pause_ends_only_after_the_present_patroni_has_renewed_the_leader_key() {
        for (renewed, started, leader_lease, has_rival, expected) in [
            (3, Some(60), Some(1), true, true),
            (3, Some(1), Some(1), true, false),
            (3, None, Some(1), true, false),
            (25, Some(60), Some(1), true, false),
            (0, Some(2), Some(7), true, false),
            (0, Some(60), None, true, false),
            (25, None, None, false, true),
        ] {
            let mut all = clients();
            let keys = keys(&mut all);
            keys.members.get_mut("p").unwrap().age = Duration::from_secs(renewed);
            keys.leader = leader_lease.map(|lease| super::super::LeaderKey { name: "p".into(), lease });
            let primary = Primary { name: "p", patroni_age: started.map(Duration::from_secs), has_rival };
            assert_eq!(may_end(keys, &primary), expected, "{renewed} {started:?} {leader_lease:?}");
        }
    }

    #[test]
    fn only_a_primary_that_would_notice_is_paused() {
        let follower = Stop { host: "a".into(), keeps_quorum: true, ..Stop::default() };
        for (stop, connections, expected) in [
            (follower.clone(), "b:1 127.0.0.1:5432", Need::None),
            (follower.clone(), "b:1 a:1", Need::Stop),
            (follower.clone(), "proxy:1", Need::Stop),
            (Stop { leads: true, ..follower.clone() }, "b:1", Need::Stop),
            (Stop { keeps_quorum: false, ..follower.clone() }, "b:1", Need::Absence),
            (Stop { rejects_old_tokens: true, ..follower }, "b:1", Need::Absence),
        ] {
            let leader = Patroni { connections: names(connections), ..clients().patronis.remove(0) };
            assert_eq!(
                need(&stop, keys(&mut clients()), Some(&leader), &known()),
                expected,
                "{stop:?} {connections}"
            );
            assert_eq!(need(&stop, &ClusterKeys::default(), None, &known()), Need::None, "during a failover");
        }
    }
}
