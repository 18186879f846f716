//! The record of a host that is taken out of service, and the copies that speak for it while it is off.
//!
//! **Invariant:** a record that cannot be read still says that the host is drained, since its units do not start while the file exists.
//!
//! Not here: who writes the files (`roles/etcd_reboot`).

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::excerpt::printable;

/// The record on the drained host.
pub const RECORD: &str = "/etc/quorate/drained.json";
/// The folder with the copies on its witnesses.
pub const COPIES: &str = "/etc/quorate/drained.d";
/// The version of both.
pub const FORMAT: u32 = 1;

/// Who has drained a host.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Drain {
    /// [`FORMAT`].
    pub format: u32,
    /// Its name in the inventory.
    pub host: String,
    /// The user and the controller; empty if the record is damaged.
    pub by: String,
    /// When, in seconds since 1970.
    pub since: i64,
    /// The units of its clients.
    pub units: Vec<String>,
    /// The other hosts of its clusters, which have a copy.
    pub witnesses: Vec<String>,
    /// `reboot --playbook` has drained it, and brings it back when it continues.
    pub is_for_playbook: bool,
    /// The run of that command, as the lock of a cluster names it. A run that continues takes the drain over.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub owner: String,
    /// A digest of that run's playbook, of the files that it imports, of the inventory, and of the extra variables.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub inputs: String,
}

/// The records on one host.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Drains {
    /// That about itself.
    pub own: Option<Drain>,
    /// Those about others.
    pub copies: Vec<Drain>,
}

impl Drain {
    /// Whether a host is drained, by the records of the hosts that have answered.
    ///
    /// Without a record of its own, its witnesses have to agree: one that was off when the drain ended still has its copy. A host
    /// that answers without a record was installed again only if all of them say so.
    pub fn of<'a>(host: &str, answers: &'a BTreeMap<String, Drains>) -> Option<&'a Self> {
        let answer = answers.get(host);
        if let Some(own) = answer.and_then(|it| it.own.as_ref()) {
            return Some(own);
        }

        let copy = |of: &'a Drains| of.copies.iter().find(|it| it.host == host);
        let latest = answers.values().filter_map(copy).max_by_key(|it| it.since)?;
        // one that was off when another run took the drain over still has the former owner
        let has_copy = |of| copy(of).is_some_and(|it| (it.since, &it.by) == (latest.since, &latest.by));
        let agrees = |witness| answers.get(witness).map_or(answer.is_none(), has_copy);
        let is_heard = latest.witnesses.iter().any(|witness| answers.contains_key(witness));
        (is_heard && latest.witnesses.iter().all(agrees)).then_some(latest)
    }
}

/// What follows the name of the host in a sentence.
impl fmt::Display for Drain {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some(since) = jiff::Timestamp::from_second(self.since).ok().filter(|_| !self.by.is_empty())
        else {
            return write!(f, "is drained, and {RECORD} there does not say by whom");
        };
        let purpose = if self.is_for_playbook {
            " for `reboot --playbook` (if that run has ended, the same command continues it)"
        } else {
            ""
        };
        write!(
            f,
            "is drained{purpose}, by {} since {}",
            printable(&self.by),
            since.strftime("%Y-%m-%d %H:%M UTC")
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `a` is drained, and `b` and `c` are its witnesses. An upper-case host answers with its record.
    fn is_drained(hosts: &str) -> bool {
        let drain = Drain { host: "a".into(), witnesses: vec!["b".into(), "c".into()], ..Drain::default() };
        let records = |name| match name {
            'A' => Drains { own: Some(drain.clone()), copies: Vec::new() },
            'B'..='Z' => Drains { own: None, copies: vec![drain.clone()] },
            _ => Drains::default(),
        };
        let answers = hosts.chars().map(|name| (name.to_lowercase().to_string(), records(name))).collect();
        Drain::of("a", &answers).is_some()
    }

    #[test]
    fn host_without_a_record_is_drained_if_its_witnesses_agree() {
        assert_eq!(["A", "Abc", "BC", "B", "BCd", "aBC"].map(is_drained), [true; 6]);
        assert_eq!(["", "a", "Bc", "aB", "aBc", "D"].map(is_drained), [false; 6]);
    }

    #[test]
    fn record_of_the_first_format_opens() {
        let text = r#"{"format":1,"host":"a","by":"ann on desk","since":86400,"units":["patroni"],"witnesses":["b"],"is_for_playbook":false}"#;
        let drain: Drain = serde_json::from_str(text).unwrap();
        assert_eq!(drain.to_string(), "is drained, by ann on desk since 1970-01-02 00:00 UTC");
        assert_eq!(serde_json::to_string(&drain).unwrap(), text);
    }
}
