//! Decides from collected facts whether a member runs on a host, and whether the host has its data.
//!
//! In: the answers of the host and of the network, each yes, no or unknown. Out: a [`Liveness`].
//!
//! **Invariant:** `Absent` needs a "no" to every question. What could not be queried never makes a host look empty. PID
//! files are not used.

use serde::{Deserialize, Serialize};

/// The facts about one host. `None` means unknown.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct LivenessFacts {
    /// The client URL answered a gRPC Status request.
    pub grpc_answers: Option<bool>,
    /// The peer URL answered `/members`.
    pub peer_answers: Option<bool>,
    /// The unit (or container) is active, activating or reloading.
    pub unit_active: Option<bool>,
    /// A process has open files below `member/`.
    pub process_holds_dir: Option<bool>,
    /// `member/wal/*.wal` exists.
    pub wal_exists: Option<bool>,
    /// `member/snap/db` exists.
    pub db_exists: Option<bool>,
    /// The log has no entry, so it has no record of the member's earlier votes. etcd creates such a log when it starts
    /// on an empty directory with the ID of a member whose data is lost, for example after a host boots without its
    /// disk.
    pub log_empty: bool,
}

/// Whether a member runs on a host, and whether the host has its data.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Liveness {
    /// A member runs. Safeguards protect it.
    Live,
    /// No member runs, but there is data that belongs to one. Safeguards protect it, too.
    Dormant,
    /// A database without a log, which a rejected join leaves behind. It may be deleted if no member list has this host
    /// as a started member.
    Remnant,
    /// There is no member and no data.
    Absent,
    /// Some facts are unknown. Destructive steps treat the host like one with a running member.
    Unknown,
}

impl Liveness {
    /// Decides from the facts of one host.
    pub fn of(facts: LivenessFacts) -> Self {
        let running = [facts.grpc_answers, facts.peer_answers, facts.unit_active, facts.process_holds_dir];
        if running.contains(&Some(true)) {
            return Self::Live;
        }
        if running.contains(&None) {
            return Self::Unknown;
        }
        match (facts.wal_exists, facts.db_exists) {
            (Some(true), _) if facts.log_empty => Self::Remnant,
            (Some(true), _) => Self::Dormant,
            (Some(false), Some(true)) => Self::Remnant,
            (None, _) | (Some(false), None) => Self::Unknown,
            (Some(false), Some(false)) => Self::Absent,
        }
    }
}

impl std::fmt::Display for Liveness {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Live => "live",
            Self::Dormant => "dormant",
            Self::Remnant => "remnant",
            Self::Absent => "absent",
            Self::Unknown => "unknown",
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// Facts from `y`, `n` or `?` for: gRPC, peer, unit, process, WAL, db.
    fn facts(text: &str) -> LivenessFacts {
        let fact = |at: usize| match &text[at..=at] {
            "y" => Some(true),
            "n" => Some(false),
            _ => None,
        };
        LivenessFacts {
            grpc_answers: fact(0),
            peer_answers: fact(1),
            unit_active: fact(2),
            process_holds_dir: fact(3),
            wal_exists: fact(4),
            db_exists: fact(5),
            log_empty: false,
        }
    }

    #[rustfmt::skip] // read in columns
    const CASES: &[(&str, Liveness)] = &[
        ("ynnnnn", Liveness::Live),
        ("nynnnn", Liveness::Live),     // waits to join: gRPC does not answer
        ("nnynnn", Liveness::Live),
        ("nnnynn", Liveness::Live),     // started manually, so the unit is not active
        ("y?????", Liveness::Live),     // one yes is enough
        ("nnnnyy", Liveness::Dormant),
        ("nnnnyn", Liveness::Dormant),
        ("nnnnny", Liveness::Remnant),
        ("nnnnnn", Liveness::Absent),
        ("?nnnnn", Liveness::Unknown),
        ("nnn?yy", Liveness::Unknown),
        ("nnnn?y", Liveness::Unknown),
        ("nnnnn?", Liveness::Unknown),
        ("??????", Liveness::Unknown),
    ];

    #[test]
    fn verdicts() {
        for (text, expected) in CASES {
            assert_eq!(Liveness::of(facts(text)), *expected, "{text}");
        }
    }

    #[test]
    fn a_log_without_entries_is_no_data() {
        let empty = |text| Liveness::of(LivenessFacts { log_empty: true, ..facts(text) });
        assert_eq!(empty("nnnnyy"), Liveness::Remnant);
        assert_eq!(empty("nnynyy"), Liveness::Live, "it may be waiting for its first entry");
        assert_eq!(empty("nnn?yy"), Liveness::Unknown);
    }

    proptest! {
        /// Only "no" to every question results in [`Liveness::Absent`].
        #[test]
        fn absent_needs_a_no_to_every_question(text in "[yn?]{6}") {
            let verdict = Liveness::of(facts(&text));
            if verdict == Liveness::Absent {
                prop_assert_eq!(text, "nnnnnn");
            }
        }
    }
}
