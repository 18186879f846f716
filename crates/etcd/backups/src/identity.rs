//! Whether a cluster is still the one that it was, by its ID and its highest revision.
//!
//! In: [`Sighting`]s from the project, from hosts and from the facts of snapshots, in any order, and with any gaps. Out:
//! which of them are stray: they show other data than the cluster had before, as after the loss of an only member's disk.
//!
//! **Invariants:** a stray sighting never becomes the measure of later ones, and a revision that has fallen is not
//! excused by rising again. Only a new life ends that: a restore, a recovery, a rebuild, or the user's confirmation.
//!
//! Not here: the name and the hosts of a cluster, which decide whose a snapshot is (`catalogue`).

use crate::catalogue::SKEW;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// A restore raises the revision above this one, which no empty cluster reaches unseen.
const RAISED: i64 = 1_000_000_000;
/// Seconds within which the order of two sightings is unknown.
const MOMENT: i64 = 3;

/// What a cluster has reported at one time.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub struct Sighting {
    /// Seconds since 1970.
    pub time: i64,
    /// What happened then.
    pub event: Event,
    /// The ID of the cluster; empty after a purge.
    pub id: String,
    /// Its revision.
    pub revision: i64,
}

/// The occasion of a [`Sighting`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Event {
    /// A new life has begun, so earlier sightings say nothing about later ones.
    Began,
    /// The cluster has answered.
    #[default]
    Seen,
    /// The cluster was purged, so any cluster may follow.
    Purged,
}

/// What is known about the lives of a cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Identity(BTreeSet<Sighting>);

/// The present life, after some sightings.
#[derive(Default)]
struct Life<'a> {
    /// The purge before it.
    purge: Option<&'a Sighting>,
    /// Its first sighting, and each later one with a higher revision.
    rising: Vec<&'a Sighting>,
    /// The first one that certainly had lost revisions.
    fall: Option<&'a Sighting>,
}

impl<'a> Life<'a> {
    /// Returns whether the sighting is stray.
    fn follow(&mut self, next: &'a Sighting) -> bool {
        let is_restored = |last: &&Sighting| next.id != last.id && next.revision > last.revision.max(RAISED);
        if next.event == Event::Purged {
            *self = Self { purge: Some(next), ..Self::default() };
        } else if next.event == Event::Began || self.rising.last().is_some_and(is_restored) {
            *self = Self { rising: vec![next], ..Self::default() };
        } else if self.rising.first().is_some_and(|first| first.id != next.id) || self.fall.is_some() {
            return true;
        } else if let Some(higher) = self.rising.iter().find(|it| it.revision > next.revision) {
            let is_halved = self.rising.last().is_some_and(|last| next.revision < last.revision / 2);
            // clocks differ, and a member may lag behind
            self.fall = (is_halved || next.time - higher.time > SKEW.as_secs()).then_some(next);
            return is_halved || next.time - higher.time > MOMENT;
        } else if self.rising.last().is_none_or(|last| last.revision < next.revision) {
            self.rising.push(next);
        }
        false
    }
}

impl Identity {
    /// Whether nothing is known.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Adds a sighting, unless its time or its content cannot be right.
    pub fn add(&mut self, sighting: Sighting) {
        let is_complete = sighting.event == Event::Purged || !sighting.id.is_empty() && sighting.revision > 0;
        if is_complete && (0..=(Timestamp::now() + SKEW).as_second()).contains(&sighting.time) {
            self.0.insert(sighting);
        }
    }

    /// Adds all that another place knows.
    pub fn merge(&mut self, other: &Self) {
        other.0.iter().cloned().for_each(|sighting| self.add(sighting));
    }

    fn walk(&self) -> (Life<'_>, BTreeSet<&Sighting>) {
        let mut life = Life::default();
        let strays = self.0.iter().filter(|sighting| life.follow(sighting)).collect();
        (life, strays)
    }

    /// The sightings that show other data than the cluster had before them.
    pub(crate) fn strays(&self) -> BTreeSet<&Sighting> {
        self.walk().1
    }

    /// If the cluster that answers `now` is not the one that it was: the sighting of that one with the highest revision.
    pub fn expected_instead_of(&self, now: &Sighting) -> Option<Sighting> {
        let mut life = self.walk().0;
        let highest = (*life.rising.last()?).clone();
        (now.revision > 0 && life.follow(now)).then_some(highest)
    }

    /// Whether the cluster was purged, and has not been seen since.
    pub fn has_ended(&self) -> bool {
        let life = self.walk().0;
        life.purge.is_some() && life.rising.is_empty()
    }

    /// The few sightings that lead to the same verdicts on later ones.
    #[must_use]
    pub fn condensed(&self) -> Self {
        let Life { purge, rising, fall } = self.walk().0;
        Self(
            [purge, rising.first().copied(), rising.last().copied(), fall]
                .into_iter()
                .flatten()
                .cloned()
                .collect(),
        )
    }
}

impl Sighting {
    /// What a cluster reports at this moment.
    pub fn now(event: Event, id: String, revision: i64) -> Self {
        Self { time: Timestamp::now().as_second(), event, id, revision }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Sightings an hour apart: `a5` has the ID `a` and the revision 5, `+a5` begins a life, and `-` is a purge.
    fn sightings(words: &str) -> Vec<Sighting> {
        let one = |(hour, word): (i64, &str)| {
            let (event, rest) =
                word.strip_prefix('+').map_or((Event::Seen, word), |rest| (Event::Began, rest));
            let (id, revision) = rest.split_at(1);
            match revision.parse() {
                Ok(revision) => Sighting { time: hour * 3600, event, id: id.into(), revision },
                Err(_) => Sighting { time: hour * 3600, event: Event::Purged, ..Sighting::default() },
            }
        };
        (1..).zip(words.split(' ')).map(one).collect()
    }

    #[test]
    fn only_a_new_life_excuses_another_id_or_a_lower_revision() {
        for (history, expected) in [
            ("a5 a9 a9", None),
            ("a5 a9 a8", Some(9)),
            ("a22 a1 a30", Some(22)),
            ("a22 b1 b30", Some(22)),
            ("a22 b1 a23", None),
            ("a22 a1 +a2 a3", None),
            ("a22 +a9 a1", Some(9)),
            ("a22 - a1 a2", None),
            ("a22 - b9 b1", Some(9)),
            ("a22 a1 b2000000000 b2000000001", None),
        ] {
            let mut all = sightings(history);
            let now = all.pop().unwrap();
            let (mut whole, mut short) = (Identity::default(), Identity::default());
            for sighting in all {
                whole.add(sighting.clone());
                short.add(sighting);
                short = short.condensed();
            }
            for known in [whole, short] {
                assert_eq!(known.expected_instead_of(&now).map(|it| it.revision), expected, "{history}");
            }
        }
    }

    #[test]
    fn member_that_lags_for_a_moment_is_the_same_cluster() {
        let at = |time, revision| Sighting { time, event: Event::Seen, id: "a".into(), revision };
        let mut known = Identity::default();
        known.add(at(100, 50));
        assert_eq!(known.expected_instead_of(&at(101, 49)), None);
        assert_eq!(known.expected_instead_of(&at(101, 1)), Some(at(100, 50)));
        known.add(at(130, 49));
        assert_eq!(known.expected_instead_of(&at(140, 51)), None);
    }
}
