//! Decides whether a Patroni works, and which one restarts next.
//!
//! In: Patroni's keys, read again and again. Out: a [`Verdict`] for each Patroni. A key alone proves nothing, since it stays
//! until its lease expires, and a restore brings old keys back: a Patroni works once it was seen to write or renew its key.

use super::keys::{ClusterKeys, MemberKey};

/// Whether a Patroni works; if not, the reason.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// It was seen to renew its key.
    Works,
    /// It may still turn out to work.
    Undecided(&'static str),
    /// Waiting does not help.
    Broken(&'static str),
}

/// What is known about one Patroni.
#[derive(Debug)]
pub struct Progress {
    name: String,
    /// Whether its PostgreSQL runs as a primary.
    primary: bool,
    /// Whether it may restart, which it does once at most.
    may_restart: bool,
    /// Why it has to restart even if it works.
    outdated: Option<&'static str>,
    /// Its key when it was first seen, or before its restart.
    first: Option<MemberKey>,
    is_restarted: bool,
    is_renewed: bool,
    /// Whether it works.
    pub verdict: Verdict,
}

pub(super) const NO_KEY: &str = "it has no key in etcd";
pub(super) const NOT_RENEWED: &str = "it does not renew its key in etcd";

impl Progress {
    /// A Patroni whose key was not read yet.
    pub fn new(name: &str, primary: bool, may_restart: bool, outdated: Option<&'static str>) -> Self {
        Progress {
            name: name.to_owned(),
            primary,
            may_restart,
            outdated,
            first: None,
            is_restarted: false,
            is_renewed: false,
            verdict: Verdict::Undecided(NO_KEY),
        }
    }

    /// Updates the verdict.
    pub fn observe(&mut self, keys: &ClusterKeys) {
        let Some(key) = keys.members.get(&self.name) else {
            self.verdict =
                if self.is_restarted { Verdict::Undecided(NO_KEY) } else { Verdict::Broken(NO_KEY) };
            return;
        };
        if self.is_restarted {
            // the old process may have renewed its lease until the end
            self.is_renewed = self.first.as_ref().is_none_or(|old| old.lease != key.lease);
        } else {
            let first = self.first.get_or_insert_with(|| key.clone());
            self.is_renewed |= first.revision != key.revision || key.expires.0 > first.expires.1;
        }
        let lacks_lock = keys.leader.as_ref().is_none_or(|it| it.name == self.name && it.lease != key.lease);
        self.verdict = match () {
            () if !self.is_restarted && keys.is_overdue(&self.name) => Verdict::Broken(NOT_RENEWED),
            () if !self.is_renewed => Verdict::Undecided(NOT_RENEWED),
            () if key.primary && lacks_lock => Verdict::Undecided("its primary does not take the leader key"),
            () => Verdict::Works,
        };
    }

    /// Records its restart. `keys` are from before.
    pub fn restarted(&mut self, keys: &ClusterKeys) {
        self.first = keys.members.get(&self.name).cloned();
        (self.is_restarted, self.may_restart, self.verdict) = (true, false, Verdict::Undecided(NOT_RENEWED));
    }

    /// Whether it was restarted, and has not written its key since.
    pub fn is_starting(&self) -> bool {
        self.is_restarted && matches!(self.verdict, Verdict::Undecided(NO_KEY | NOT_RENEWED))
    }

    /// Whether its key is overdue, and has not expired yet. One that cannot be restarted may still renew it.
    pub fn is_overdue(&self) -> bool {
        self.verdict == Verdict::Broken(NOT_RENEWED)
    }

    /// Why it still has to restart.
    pub fn due(&self) -> Option<&'static str> {
        match self.verdict {
            _ if !self.may_restart => None,
            Verdict::Broken(why) => Some(why),
            _ => self.outdated,
        }
    }

    /// Whether it is a primary that has lost the leader key, or soon will.
    pub fn is_urgent(&self, keys: &ClusterKeys) -> bool {
        self.primary && (keys.leader.is_none() || matches!(self.verdict, Verdict::Broken(_)))
    }

    /// Whether it is a primary that may be without etcd. `failsafe_mode` keeps that only while all other Patronis answer.
    fn may_need_replicas(&self, keys: &ClusterKeys) -> bool {
        self.primary
            && matches!(self.verdict, Verdict::Undecided(NOT_RENEWED) | Verdict::Broken(_))
            && keys.settings.is_some_and(|it| it.failsafe)
            && !keys.members.get(&self.name).is_some_and(|key| key.paused)
    }

    /// Whether there is nothing to do or to wait for.
    pub fn is_settled(&self) -> bool {
        self.due().is_none() && !matches!(self.verdict, Verdict::Undecided(_))
    }
}

/// The Patroni to restart now, and why. They restart one by one, replicas first: if a replica's does not come back, the
/// primary's keeps running. A primary that is losing the leader key does not wait, and replicas wait while it may need them.
pub fn next_restart(all: &[Progress], keys: &ClusterKeys) -> Option<(usize, &'static str)> {
    let due = || all.iter().enumerate().filter_map(|(at, it)| Some((at, it.due()?)));
    if let Some(urgent) = due().find(|(at, _)| all[*at].is_urgent(keys)) {
        return Some(urgent);
    }
    if all.iter().any(|it| it.is_restarted && it.verdict != Verdict::Works) {
        return None;
    }
    let is_busy = |at: usize| keys.members.get(&all[at].name).is_some_and(MemberKey::is_busy);
    let is_needed = |at: usize| !all[at].primary && all.iter().any(|it| it.may_need_replicas(keys));
    due()
        .min_by_key(|(at, _)| (all[*at].primary, is_busy(*at)))
        .filter(|(at, _)| !is_busy(*at) && !is_needed(*at))
}

/// Whether the cluster is paused for the restart of the Patroni `at` this place. That of a replica cannot cost a primary that
/// works the leader key, and a pause would only prevent a failover.
pub fn needs_pause(all: &[Progress], at: usize, keys: &ClusterKeys) -> bool {
    let is_at_risk = |it: &Progress| it.primary && matches!(it.verdict, Verdict::Broken(_));
    all[at].primary
        || keys.leader.as_ref().is_none_or(|key| key.name == all[at].name)
        || all.iter().any(is_at_risk)
}

#[cfg(test)]
mod tests {
    use super::super::keys::{LeaderKey, Settings};
    use super::*;
    use std::time::{Duration, Instant};

    /// The keys of the primary `p` and the replica `r`, `now` seconds after `start`. Each has the ID of its lease, and the
    /// second of its last renewal.
    fn keys(start: Instant, now: u64, p: (i64, u64), r: (i64, u64)) -> ClusterKeys {
        let key = |(lease, renewed): (i64, u64), primary| MemberKey {
            lease,
            revision: lease,
            age: Duration::from_secs(now - renewed),
            expires: (start + Duration::from_secs(renewed + 30), start + Duration::from_secs(renewed + 31)),
            ..super::super::fixture::key(primary)
        };
        ClusterKeys {
            members: [("p".to_owned(), key(p, true)), ("r".to_owned(), key(r, false))].into(),
            leader: Some(LeaderKey { name: "p".into(), lease: p.0 }),
            ..ClusterKeys::default()
        }
    }

    fn both(outdated: Option<&'static str>) -> [Progress; 2] {
        [Progress::new("p", true, true, outdated), Progress::new("r", false, true, outdated)]
    }

    fn next(all: &mut [Progress], keys: &ClusterKeys) -> Option<usize> {
        for progress in all.iter_mut() {
            progress.observe(keys);
        }
        next_restart(all, keys).map(|(at, _)| at)
    }

    #[test]
    fn a_missing_key_is_waited_for_only_after_a_restart() {
        let (mut progress, none) = (Progress::new("p", true, true, None), ClusterKeys::default());
        progress.observe(&none);
        assert_eq!(progress.verdict, Verdict::Broken(NO_KEY));
        progress.restarted(&none);
        progress.observe(&none);
        assert_eq!(progress.verdict, Verdict::Undecided(NO_KEY));
    }

    #[test]
    fn restart_of_a_replica_needs_a_pause_only_if_the_primary_is_in_trouble() {
        let start = Instant::now();
        let (fresh, overdue) = (keys(start, 5, (1, 4), (2, 4)), keys(start, 28, (1, 0), (2, 27)));
        let without_leader = ClusterKeys { leader: None, ..fresh.clone() };

        for (keys, expected) in
            [(fresh, [true, false]), (overdue, [true, true]), (without_leader, [true, true])]
        {
            let mut all = both(Some("outdated"));
            next(&mut all, &keys);
            assert_eq!([0, 1].map(|at| needs_pause(&all, at, &keys)), expected);
        }
    }

    #[test]
    fn a_key_that_is_not_renewed_does_not_count() {
        let (start, mut all) = (Instant::now(), both(None));
        assert_eq!(next(&mut all, &keys(start, 0, (1, 0), (2, 0))), None);
        assert!(!all.iter().any(Progress::is_settled));
        assert_eq!(next(&mut all, &keys(start, 11, (1, 0), (2, 10))), None);
        assert_eq!([all[0].verdict, all[1].verdict], [Verdict::Undecided(NOT_RENEWED), Verdict::Works]);
        assert_eq!(
            next(&mut all, &keys(start, 16, (1, 0), (2, 10))),
            Some(0),
            "before the leader key expires"
        );
    }

    #[test]
    fn the_primary_restarts_only_after_the_replica_is_back() {
        let (start, mut all) = (Instant::now(), both(Some("outdated")));
        let before = keys(start, 0, (1, 0), (2, 0));
        assert_eq!(next(&mut all, &before), Some(1));
        all[1].restarted(&before);
        assert_eq!(next(&mut all, &keys(start, 3, (1, 0), (2, 2))), None, "the old process renewed its key");
        assert_eq!(next(&mut all, &keys(start, 4, (1, 0), (3, 4))), Some(0));
    }

    #[test]
    fn replicas_keep_answering_a_primary_that_may_live_on_the_failsafe_mode() {
        let start = Instant::now();
        let settings = Some(Settings { failsafe: true, ..Settings::default() });
        // etcd has just started, which gives each lease its whole time
        let at = |now, renewed| ClusterKeys { settings, ..keys(start, now, (1, renewed), (2, 0)) };

        for (later, expected) in [(at(9, 0), None), (at(9, 8), Some(1)), (at(16, 0), Some(0))] {
            let mut all = both(Some("outdated"));
            assert_eq!(next(&mut all, &at(0, 0)), None);
            assert_eq!(next(&mut all, &later), expected);
        }

        let mut all =
            [Progress::new("p", true, false, None), Progress::new("r", false, true, Some("outdated"))];
        assert_eq!(next(&mut all, &at(16, 0)), None, "a primary whose Patroni cannot restart");

        let mut paused = at(0, 0);
        paused.members.get_mut("p").unwrap().paused = true;
        assert_eq!(next(&mut both(Some("outdated")), &paused), Some(1));
    }

    #[test]
    fn without_a_leader_key_the_primary_is_first_and_has_to_take_it() {
        let (start, mut all) = (Instant::now(), both(Some("outdated")));
        let before = ClusterKeys { leader: None, ..keys(start, 0, (1, 0), (2, 0)) };
        assert_eq!(next(&mut all, &before), Some(0));
        all[0].restarted(&before);
        let after = keys(start, 2, (3, 2), (2, 0));
        assert_eq!(next(&mut all, &ClusterKeys { leader: None, ..after.clone() }), None);
        assert_eq!(next(&mut all, &after), Some(1));
    }

    #[test]
    fn a_patroni_that_copies_data_is_not_restarted() {
        let (start, mut all) = (Instant::now(), both(Some("outdated")));
        let mut now = keys(start, 0, (1, 0), (2, 0));
        now.members.get_mut("r").unwrap().state = "creating replica".into();
        assert_eq!(next(&mut all, &now), None);
    }
}
