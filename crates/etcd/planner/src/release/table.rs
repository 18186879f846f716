//! What a release of etcd, Patroni or vip-manager means for logins, permissions and clients, each row with its source.
//!
//! Not here: what follows for an operation or a finding ([`clients`](crate::clients)).

use super::Release;

/// Something that a program does from certain releases on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Behaviour {
    /// The first release with it in each line of releases, the oldest first. All later lines have it, too.
    since: &'static [[u32; 3]],
    /// Where that is written.
    pub source: &'static str,
}

/// A way in which a user of etcd gets past its permissions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Hole {
    /// What the user can do.
    pub allows: &'static str,
    /// The releases without it.
    pub fix: Behaviour,
}

#[rustfmt::skip] // read in columns
impl Behaviour {
    /// etcd returns its member list only to a client with a login, or with a certificate that counts as one.
    pub const LIST_NEEDS_LOGIN: Self = Self { since: &[[3, 4, 42], [3, 5, 28], [3, 6, 9]], source: "etcd's changelogs, CVE-2026-33413" };
    /// etcd reports an expired login in a new form.
    pub const NEW_ERRORS: Self = Self { since: &[[3, 6, 0]], source: "Patroni's release notes of 4.1.1" };
    /// etcd has no v2 API.
    pub const NO_V2_API: Self = Self { since: &[[3, 6, 0]], source: "etcd's changelog of 3.6.0" };
    /// A learner stays one when its peer URLs change.
    pub const UPDATE_KEEPS_LEARNER: Self = Self { since: &[[3, 5, 31], [3, 6, 12]], source: "etcd's changelogs" };
    /// Patroni logs in before it asks for the member list, and recognizes the new errors.
    pub const PATRONI_LOGS_IN_FIRST: Self = Self { since: &[[3, 3, 9], [4, 0, 8], [4, 1, 1]], source: "Patroni's pull request 3580" };
    /// vip-manager gives up the virtual IP while etcd has no leader.
    pub const VIP_NEEDS_LEADER: Self = Self { since: &[[5, 0, 0]], source: "vip-manager's checker/etcd_leader_checker.go" };
}

#[rustfmt::skip] // read in columns
const HOLES: [Hole; 4] = [
    Hole { allows: "read all later keys with a watch",              fix: Behaviour { since: &[[3, 5, 33], [3, 6, 14], [3, 7, 1]],  source: "GHSA-xg4h-6gfc-h4m8" } },
    Hole { allows: "read and write any key in a nested transaction", fix: Behaviour { since: &[[3, 4, 42], [3, 5, 28], [3, 6, 9]],  source: "CVE-2026-33343" } },
    Hole { allows: "read a key that it may only write",             fix: Behaviour { since: &[[3, 4, 44], [3, 5, 30], [3, 6, 11]], source: "etcd's pull request 21685" } },
    Hole { allows: "compact the history",                           fix: Behaviour { since: &[[3, 4, 42], [3, 5, 28], [3, 6, 9]],  source: "CVE-2026-33413" } },
];

impl Behaviour {
    /// Whether the release with these numbers has it. Two numbers mean the newest release of their line.
    pub fn is_in(self, release: &[u32]) -> bool {
        let Some(line) = release.get(..2) else { return false };
        match self.since.iter().find(|first| first[..2] == *line) {
            Some(first) => release.get(2).is_none_or(|patch| *patch >= first[2]),
            None => self.since.last().is_some_and(|first| first[..2] < *line),
        }
    }

    /// The first releases with it, such as `3.3.9, 4.0.8 or 4.1.1`.
    pub fn first_releases(self) -> String {
        let all: Vec<String> = self.since.iter().map(|first| dotted(first)).collect();
        match all.split_last() {
            Some((last, earlier @ [_, ..])) => format!("{} or {last}", earlier.join(", ")),
            _ => all.concat(),
        }
    }
}

/// The numbers of a release as its name.
pub fn dotted(release: &[u32]) -> String {
    release.iter().map(u32::to_string).collect::<Vec<_>>().join(".")
}

impl Release {
    /// Whether this release of etcd has it. Without a patch, the newest patch release counts.
    pub fn has(self, behaviour: Behaviour) -> bool {
        behaviour.is_in(&[3, self.minor].into_iter().chain(self.patch).collect::<Vec<_>>())
    }

    /// The known holes in its permissions.
    pub fn holes(self) -> Vec<Hole> {
        HOLES.into_iter().filter(|hole| !self.has(hole.fix)).collect()
    }

    /// The nearest release without a known hole.
    #[must_use]
    pub fn without_holes(self) -> Self {
        let fixes = HOLES.iter().flat_map(|hole| hole.fix.since);
        let fixes = fixes.map(|[_, minor, patch]| Self { minor: *minor, patch: Some(*patch) });
        fixes.chain([self]).filter(|it| *it >= self && it.holes().is_empty()).min().unwrap_or(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_line_of_releases_has_its_own_first_one() {
        let lists = |text| Release::parse(text).unwrap().has(Behaviour::LIST_NEEDS_LOGIN);
        assert_eq!(["3.3.27", "3.4.41", "3.5.27", "3.6.8"].map(lists), [false; 4]);
        assert_eq!(["3.4.42", "3.5.28", "3.5", "3.6.9", "3.7.0"].map(lists), [true; 5]);
        let logs_in = |release: &[u32]| Behaviour::PATRONI_LOGS_IN_FIRST.is_in(release);
        assert!(logs_in(&[3, 3, 9]) && logs_in(&[4, 0, 8]) && logs_in(&[5, 0, 0]));
        assert!(!logs_in(&[3, 0, 2]) && !logs_in(&[4, 0, 7]) && !logs_in(&[4, 1, 0]) && !logs_in(&[]));
        assert_eq!(Behaviour::PATRONI_LOGS_IN_FIRST.first_releases(), "3.3.9, 4.0.8 or 4.1.1");
    }

    #[test]
    fn holes_end_with_the_nearest_release_that_has_all_fixes() {
        for (runs, holes, cure) in
            [("3.4.23", 4, "3.5.33"), ("3.4.45", 1, "3.5.33"), ("3.6.9", 2, "3.6.14"), ("3.7.2", 0, "3.7.2")]
        {
            let runs = Release::parse(runs).unwrap();
            assert_eq!((runs.holes().len(), runs.without_holes().to_string().as_str()), (holes, cure));
        }
    }
}
