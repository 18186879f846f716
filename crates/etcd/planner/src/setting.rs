//! The settings that `quorate set` changes in the files of an imported cluster, and the order of its restarts.
//!
//! Only settings are listed in which members may differ for a while, and which keep data and logins as they are. The only
//! URLs are those at which an only member expects others.

use std::fmt;

use crate::endpoint::Endpoint;
use crate::state::State;
use crate::{Reason, Request, Step, operations};

/// The setting for the size of the store.
pub const QUOTA: &str = "quota-backend-bytes";
const LISTENS: &str = "listen-peer-urls";
const ADVERTISES: &str = "initial-advertise-peer-urls";

#[derive(Clone, Copy)]
enum Kind {
    Bytes,
    Number,
    Retention,
    PeerUrl,
    OneOf(&'static [&'static str]),
}

/// Each flag of etcd, its values, and its variable in an inventory.
const KNOWN: [(&str, Kind, Option<&str>); 14] = [
    (QUOTA, Kind::Bytes, Some("etcd_quota")),
    ("auto-compaction-retention", Kind::Retention, Some("etcd_compaction")),
    ("auto-compaction-mode", Kind::OneOf(&["periodic", "revision"]), Some("etcd_compaction_mode")),
    ("heartbeat-interval", Kind::Number, Some("etcd_heartbeat_interval")),
    ("election-timeout", Kind::Number, Some("etcd_election_timeout")),
    ("log-level", Kind::OneOf(&["debug", "info", "warn", "error"]), Some("etcd_log_level")),
    ("enable-grpc-gateway", Kind::OneOf(&["true"]), None),
    ("snapshot-count", Kind::Number, None),
    ("max-request-bytes", Kind::Bytes, None),
    ("max-txn-ops", Kind::Number, None),
    ("max-snapshots", Kind::Number, None),
    ("max-wals", Kind::Number, None),
    (LISTENS, Kind::PeerUrl, None),
    (ADVERTISES, Kind::PeerUrl, None),
];

/// A setting with a value that etcd accepts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Setting {
    /// The name of its flag.
    pub name: &'static str,
    /// Its value: letters and digits, or a URL.
    pub value: String,
}

impl Setting {
    /// Reads `NAME=VALUE,…`. A name may be written as a flag, as a variable of etcd, or as one of the inventory.
    pub fn parse_all(text: &str) -> Result<Vec<Self>, String> {
        let all: Vec<Self> = text.split(',').map(Self::parse).collect::<Result<_, _>>()?;
        match all.iter().find(|one| all.iter().filter(|other| other.name == one.name).count() > 1) {
            Some(twice) => Err(format!("{} is given twice", twice.name)),
            None => Ok(all),
        }
    }

    fn parse(text: &str) -> Result<Self, String> {
        let (typed, value) =
            text.split_once('=').ok_or(format!("expected NAME=VALUE, such as {QUOTA}=8G, not `{text}`"))?;
        let (typed, value) = (typed.trim(), value.trim());
        let flag = typed.trim_start_matches('-').trim_start_matches("ETCD_").to_lowercase().replace('_', "-");
        let known = KNOWN.into_iter().find(|(name, _, variable)| *name == flag || *variable == Some(typed));
        let (name, kind, _) = known.ok_or_else(|| {
            format!(
                "`{typed}` is not one of the settings that can be changed: {}",
                KNOWN.map(|row| row.0).join(", ")
            )
        })?;
        let (digits, unit) = value.split_at(value.find(|c: char| !c.is_ascii_digit()).unwrap_or(value.len()));
        let number = digits.parse::<i64>().ok();
        let positive = number.filter(|number| *number > 0);
        let (valid, expected) = match kind {
            Kind::Bytes => {
                let unit = unit.trim().to_uppercase();
                let letter = unit.trim_end_matches('B').trim_end_matches('I');
                let power = ["", "K", "M", "G"].iter().position(|known| *known == letter);
                let bytes =
                    positive.zip(power).and_then(|(number, power)| number.checked_mul(1 << (10 * power)));
                (bytes.map(|bytes| bytes.to_string()), "a size such as 8G or 500M".to_owned())
            }
            Kind::Number => (
                positive.filter(|_| unit.is_empty()).map(|number| number.to_string()),
                "a whole number above 0".to_owned(),
            ),
            Kind::Retention => (
                number
                    .filter(|_| ["", "h", "m", "s"].contains(&unit))
                    .map(|number| format!("{number}{unit}")),
                "a time such as 24h, or a number of revisions".to_owned(),
            ),
            Kind::PeerUrl => (
                value.parse::<Endpoint>().ok().map(|url| url.to_string()),
                "a URL such as http://10.0.0.1:2380".to_owned(),
            ),
            Kind::OneOf(all) => (all.contains(&value).then(|| value.to_owned()), all.join(" or ")),
        };
        Ok(Self { name, value: valid.ok_or(format!("{name} is `{value}`: expected {expected}"))? })
    }

    /// Its variable in an inventory.
    pub fn variable(&self) -> Option<&'static str> {
        KNOWN.iter().find(|row| row.0 == self.name)?.2
    }
}

impl fmt::Display for Setting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}={}", self.name, self.value)
    }
}

/// The settings with which other members reach a member at this URL. etcd does not listen at a name.
pub(crate) fn for_peers(url: &str) -> Option<[Setting; 2]> {
    let url: Endpoint = url.parse().ok()?;
    let is_address = url.address().host.parse::<std::net::IpAddr>().is_ok();
    let socket =
        if is_address { url.clone() } else { Endpoint::new(url.scheme(), "0.0.0.0", url.address().port) };
    Some([(LISTENS, socket), (ADVERTISES, url)].map(|(name, url)| Setting { name, value: url.to_string() }))
}

impl State<'_> {
    pub(crate) fn set_order(&self, settings: &[Setting], hosts: &[String]) -> Result<Vec<String>, Reason> {
        if hosts.is_empty() {
            return Ok(Vec::new());
        }
        let only =
            self.members.first().filter(|_| self.members.len() == 1).and_then(|member| self.host_of(member));
        let own = only.and_then(|host| for_peers(&host.wanted.peer));
        let is_own = |setting: &Setting| own.iter().flatten().any(|it| it == setting);
        if let Some(url) = settings.iter().find(|it| [LISTENS, ADVERTISES].contains(&it.name) && !is_own(it))
        {
            return Err(Reason::NotItsUrl(url.clone()));
        }
        let mut facts = self.facts.clone();
        if let Some(quota) = settings.iter().find(|setting| setting.name == QUOTA) {
            facts.hosts.values_mut().for_each(|host| host.next_start.quota = quota.value.parse().ok());
        }
        let restart = Request::Restart { hosts: hosts.to_vec(), since: None };
        let plan = operations::plan(State::new(&facts, self.inventory, &[]), &restart)?;
        Ok(plan.steps.iter().flat_map(Step::hosts).cloned().collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_are_read_as_users_type_them() {
        for typed in [
            "quota-backend-bytes=8G",
            "--quota-backend-bytes=8GiB",
            "ETCD_QUOTA_BACKEND_BYTES=8589934592",
            "etcd_quota = 8 gb",
        ] {
            assert_eq!(
                Setting::parse_all(typed),
                Ok(vec![Setting { name: QUOTA, value: "8589934592".into() }])
            );
        }
        for (typed, error) in [
            ("data-dir=/x", "not one of the settings"),
            ("etcd_quota", "expected NAME=VALUE"),
            ("etcd_quota=99999999999G", "expected a size"),
            ("etcd_quota=0", "expected a size"),
            ("etcd_compaction=1d", "expected a time"),
            ("max-wals=1;id", "expected a whole number"),
            ("max-wals=1,max-wals=2", "twice"),
        ] {
            assert!(Setting::parse_all(typed).is_err_and(|why| why.contains(error)), "{typed}");
        }
    }
}
