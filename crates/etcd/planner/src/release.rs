//! Releases of etcd 3, as users name them and as members report them.

pub(crate) mod table;

use std::fmt;

use serde::{Deserialize, Serialize};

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
    pub(crate) fn covers(self, other: Self) -> bool {
        self.minor == other.minor && self.patch.is_none_or(|patch| other.patch == Some(patch))
    }

    /// Whether it is a patch release of this minor one, and older than `patch`.
    pub(crate) fn is_before(self, minor: u32, patch: u32) -> bool {
        self.minor == minor && self.patch.is_some_and(|own| own < patch)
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
}
