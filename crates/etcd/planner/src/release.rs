//! Releases of etcd 3, as users name them and as members report them.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::known::{Behaviour, Defect, KNOWN};

/// `3.5.16`, or `3.5` for any patch release of it. Without a patch, it sorts before all of them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Release {
    /// The second number.
    pub minor: u32,
    /// The third number.
    pub patch: Option<u32>,
}

impl Release {
    /// Reads `3.5`, `3.5.16` or `3.6.0-rc.1`.
    pub fn parse(text: &str) -> Option<Self> {
        let numbers = text.trim().split(['-', '+']).next()?.strip_prefix("3.")?;
        let (minor, patch) = match numbers.split_once('.') {
            Some((minor, patch)) => (minor, Some(patch.parse().ok()?)),
            None => (numbers, None),
        };
        Some(Self { minor: minor.parse().ok()?, patch })
    }

    /// Whether `other` is this release, or one of its patch releases.
    pub fn covers(self, other: Self) -> bool {
        self.minor == other.minor && self.patch.is_none_or(|patch| other.patch == Some(patch))
    }

    /// The first later patch release that has it, if this one lacks it.
    pub(crate) fn patch_for(self, behaviour: &Behaviour) -> Option<Self> {
        let first =
            behaviour.first_patch(self.minor).filter(|first| self.patch.is_some_and(|own| own < *first));
        first.map(|patch| Self { patch: Some(patch), ..self })
    }

    /// Whether this release of etcd has it. Without a patch, the newest patch release counts.
    pub fn has(self, behaviour: &Behaviour) -> bool {
        behaviour.is_in(&[3, self.minor].into_iter().chain(self.patch).collect::<Vec<_>>())
    }

    /// The known holes in its permissions.
    pub fn holes(self) -> Vec<&'static Defect> {
        KNOWN.etcd.holes.iter().filter(|hole| hole.is_in(self)).collect()
    }

    /// The known faults that endanger its data.
    pub fn data_faults(self) -> Vec<&'static Defect> {
        KNOWN.etcd.data_faults().filter(|fault| fault.is_in(self)).collect()
    }

    /// The newest known release of its line, or of the first later line that still gets fixes.
    pub fn newest(self) -> Option<Self> {
        KNOWN.etcd.releases().filter(|it| it.minor >= self.minor).min_by_key(|it| it.minor)
    }
}

impl fmt::Display for Release {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "3.{}", self.minor)?;
        self.patch.map_or(Ok(()), |patch| write!(f, ".{patch}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::known::PatroniFault;

    #[test]
    fn releases_are_read_and_ordered_by_number() {
        let read = |text| Release::parse(text).map(|it| it.to_string());
        assert_eq!(
            ["3.5", " 3.5.16\n", "3.6.0-rc.1"].map(read).map(Option::unwrap),
            ["3.5", "3.5.16", "3.6.0"]
        );
        assert_eq!(["", "3", "3.", "4.1", "3.5.x", "3.5.1.2", "3.5/../x"].map(read), [const { None }; 7]);
        assert!(Release::parse("3.5.9") < Release::parse("3.5.10"));
    }

    #[test]
    fn each_line_of_releases_has_its_own_first_one() {
        let lists = |text| Release::parse(text).unwrap().has(&KNOWN.etcd.list_needs_login);
        assert_eq!(["3.3.27", "3.4.41", "3.5.27", "3.6.8"].map(lists), [false; 4]);
        assert_eq!(["3.4.42", "3.5.28", "3.5", "3.6.9", "3.7.0"].map(lists), [true; 5]);
        let logs_in = |release: &[u32]| PatroniFault::LosesLogin.fix().is_in(release);
        assert!(logs_in(&[3, 3, 9]) && logs_in(&[4, 0, 8]) && logs_in(&[5, 0, 0]));
        assert!(!logs_in(&[3, 0, 2]) && !logs_in(&[4, 0, 7]) && !logs_in(&[4, 1, 0]) && !logs_in(&[]));
        assert_eq!(PatroniFault::LosesLogin.fix().first_releases(), "3.3.9, 4.0.8 or 4.1.1");
    }

    #[test]
    fn release_lacks_the_fixes_that_came_after_it() {
        for (runs, holes, data_faults, cure) in [
            ("3.4.23", 6, 3, "3.5"),
            ("3.4.45", 3, 3, "3.5"),
            ("3.5.2", 6, 4, "3.5"),
            ("3.5.33", 2, 3, "3.5"),
            ("3.6.9", 3, 3, "3.6"),
            ("3.7.1", 1, 3, "3.7"),
            ("3.7.4", 1, 1, "3.7"),
            ("3.7.5", 0, 0, "3.7"),
        ] {
            let runs = Release::parse(runs).unwrap();
            assert_eq!((runs.holes().len(), runs.data_faults().len()), (holes, data_faults), "{runs}");
            assert!(Release::parse(cure).unwrap().covers(runs.newest().unwrap()), "{runs}");
        }
    }
}
