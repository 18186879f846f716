//! The result of a trial start of etcd, as the helper reports it and the controller reads it.
//!
//! Not here: the trial itself (the module `etcd_trial`).

use crate::Changes;
use serde::{Deserialize, Serialize};

/// Whether the next start of a member would work.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Trial {
    /// There was nothing to try.
    #[default]
    NotNeeded,
    /// etcd has served clients.
    Starts,
    /// etcd has ended.
    Refused(Refusal),
    /// It could not run, or has failed for a reason that the real start need not meet. The reason.
    Inconclusive(String),
}

/// Why etcd does not start.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Refusal {
    /// The message with which it has ended.
    pub words: String,
    /// The changes of its settings with which it has started, if they were sought and found.
    pub cure: Changes,
    /// Otherwise a setting without which it has started, and which the member cannot do without.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub culprit: Option<String>,
    /// Set if it accepts its settings, but not the data, which another release has written.
    pub release: Option<OtherRelease>,
    /// The words are not those of etcd: its unit or its settings show that it would not serve.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_foreseen: bool,
}

/// A program and data that do not fit together.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OtherRelease {
    /// The release of the program, such as `3.7.1`.
    pub installed: String,
    /// The release that has run with the data, such as `3.5`.
    pub needed: String,
    /// Another program on the host that has started with a copy of the data.
    pub working: Option<String>,
}

impl Refusal {
    /// The refusal as the end of a sentence such as "if etcd started again, …".
    pub fn consequence(&self) -> String {
        let words = self.words.trim_end_matches('.');
        match &self.release {
            None if self.is_foreseen => format!("it would not serve: {words}"),
            None => format!("it would exit at once, as in a trial start: {words}"),
            Some(OtherRelease { installed, needed, .. }) => format!(
                "it would exit at once, as in a trial start of {installed} with a copy of its data: {words}. The data needs \
                 etcd {needed}"
            ),
        }
    }
}

/// Whether the reason of an [inconclusive](Trial::Inconclusive) trial is a time limit, so that another one may succeed.
pub fn is_late(why: &str) -> bool {
    why.contains(" within ")
}

/// The warning about an [inconclusive](Trial::Inconclusive) trial.
pub fn doubt(why: &str) -> String {
    format!("a trial start of etcd proves nothing, since {}", why.replace(char::is_control, " "))
}
