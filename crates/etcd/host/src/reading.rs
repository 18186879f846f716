//! The result of looking at something, in which a look that has failed differs from one that has found nothing.

use std::fmt;

use serde::{Deserialize, Serialize};

/// What a look has found. It has no default, so each place that needs a value decides what follows without one.
///
/// In JSON, a value that was seen stands for itself, and one that is absent is null.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reading<T> {
    /// The look has not succeeded.
    Unknown(Unread),
    /// There is none.
    #[serde(untagged)]
    Absent,
    /// There is this.
    #[serde(untagged)]
    Seen(T),
}

/// Why a look has not succeeded.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Unread {
    /// It has timed out or was cut off, so another one may succeed.
    Unfinished(String),
    /// It is not possible there.
    Unavailable(String),
    /// Its host gives no sign of life, and may be off.
    Unanswered(String),
}

impl Unread {
    /// Whether another try may succeed. Until then, nothing that depends on the reading counts as healthy.
    pub fn may_succeed_later(&self) -> bool {
        !matches!(self, Self::Unavailable(_))
    }
}

impl fmt::Display for Unread {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Self::Unfinished(why) | Self::Unavailable(why) | Self::Unanswered(why)) = self;
        f.write_str(why)
    }
}

impl<T> Reading<T> {
    /// See [`Unread::Unfinished`].
    pub fn unfinished(why: impl Into<String>) -> Self {
        Self::Unknown(Unread::Unfinished(why.into()))
    }

    /// See [`Unread::Unavailable`].
    pub fn unavailable(why: impl Into<String>) -> Self {
        Self::Unknown(Unread::Unavailable(why.into()))
    }

    /// Before any look.
    pub fn unasked() -> Self {
        Self::unavailable("it was not asked for")
    }

    /// The value, for conclusions that need one. Nothing follows from `None`.
    pub fn seen(&self) -> Option<&T> {
        if let Self::Seen(value) = self { Some(value) } else { None }
    }

    /// The same by value.
    pub fn into_seen(self) -> Option<T> {
        if let Self::Seen(value) = self { Some(value) } else { None }
    }

    /// Why it is unknown, if it is.
    pub fn unread(&self) -> Option<&Unread> {
        if let Self::Unknown(why) = self { Some(why) } else { None }
    }

    /// The value, or `None` if it is absent.
    ///
    /// # Errors
    /// If it is unknown.
    pub fn known(self) -> Result<Option<T>, Unread> {
        match self {
            Self::Unknown(why) => Err(why),
            other => Ok(other.into_seen()),
        }
    }

    /// Converts a value that was seen.
    pub fn map<U>(self, convert: impl FnOnce(T) -> U) -> Reading<U> {
        self.known().map(|value| value.map(convert)).into()
    }
}

impl<T> From<Result<Option<T>, Unread>> for Reading<T> {
    fn from(known: Result<Option<T>, Unread>) -> Self {
        known.map_or_else(Self::Unknown, |value| value.map_or(Self::Absent, Self::Seen))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::surroundings::Filters;

    #[test]
    fn unknown_is_never_read_back_as_an_empty_value() {
        for reading in [Reading::unfinished("slow"), Reading::Absent, Reading::Seen(Filters::default())] {
            let again: Reading<Filters> =
                serde_json::from_str(&serde_json::to_string(&reading).unwrap()).unwrap();
            assert_eq!(again.map(drop), reading.map(drop));
        }
    }
}
