//! The settings that `quorate set` changes in the files of an imported cluster, and the order of its restarts.
//!
//! A change of all members is limited to settings in which they may differ for a while, and which keep data and logins as
//! they are. The only URLs are those at which an only member expects others. Whether etcd has a setting, and accepts its value,
//! is left to a trial start.

use std::fmt;

use quorate_settings::releases::{Kind as FileKind, known};
use quorate_settings::{Changes, is_plain, is_true};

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

/// Parts of the names of settings that say who a member is, where its data is, and whom it trusts.
const OF_ONE_MEMBER: [&str; 11] = [
    "-dir",
    "-urls",
    "initial-cluster",
    "discovery",
    "-file",
    "auto-tls",
    "cert-auth",
    "allowed-",
    "auth-token",
    "cipher",
    "tls-m",
];
/// Flags with which etcd is no member, or reads none of its other flags.
const NO_SETTINGS: [&str; 4] = ["config-file", "proxy", "version", "help"];
/// Switches that can only be turned off.
const HARMFUL: [&str; 2] = ["force-new-cluster", "unsafe-no-fsync"];

/// The flags of etcd whose values users type in other forms, each with its variable in an inventory.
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

/// A setting with its new value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Setting {
    /// The name of its flag.
    pub name: String,
    /// Its value, which needs no quotes; empty if the setting is removed.
    pub value: String,
}

impl Setting {
    /// A setting with this value.
    pub fn new(name: &str, value: impl Into<String>) -> Self {
        Self { name: name.to_owned(), value: value.into() }
    }

    /// Whether only the installed etcd can tell that there is such a setting.
    pub fn is_unknown(&self) -> bool {
        !self.value.is_empty() && known(&self.name).is_none()
    }

    /// Changes as settings.
    pub fn all(changes: Changes) -> Vec<Self> {
        changes.into_iter().map(|(name, value)| Self { name, value: value.unwrap_or_default() }).collect()
    }

    /// Reads `NAME=VALUE,…` for all members. A name may be written as a flag, as a variable of etcd, or as one of the
    /// inventory.
    pub fn parse_all(text: &str) -> Result<Vec<Self>, String> {
        let all = Self::parse_for_member(text)?;
        let is_own = |it: &&Self| {
            let is_peer_url = [LISTENS, ADVERTISES].contains(&it.name.as_str()) && !it.value.is_empty();
            !is_peer_url && (it.name == "name" || OF_ONE_MEMBER.iter().any(|part| it.name.contains(part)))
        };
        match all.iter().find(is_own) {
            Some(Self { name, .. }) => Err(format!(
                "`{name}` is not one of the settings that can be changed in a running cluster. To repair the files of one \
                 member, add --only HOST"
            )),
            None => Ok(all),
        }
    }

    /// The same for one member, with the settings that are its own.
    pub fn parse_for_member(text: &str) -> Result<Vec<Self>, String> {
        let mut typed: Vec<String> = Vec::new();
        for part in text.split(',') {
            // a value may be a list, also of pairs
            let is_list = |last: &String| {
                last.split_once('=').is_some_and(|(name, value)| {
                    let flag = Self::flag(name);
                    !value.is_empty()
                        && KNOWN.iter().all(|row| row.0 != flag || matches!(row.1, Kind::PeerUrl))
                        && known(&flag).is_none_or(|row| matches!(row.1, FileKind::Text | FileKind::List))
                })
            };
            let begins = part.split_once('=').is_some_and(|(name, value)| {
                value.is_empty()
                    || known(&Self::flag(name)).is_some()
                    || name.contains('-') && !value.contains('/') && name != "sign-method"
            });
            match typed.last_mut().filter(|last| !begins && is_list(last)) {
                Some(last) => *last = format!("{last},{part}"),
                None => typed.push(part.to_owned()),
            }
        }
        let all: Vec<Self> = typed.iter().map(|text| Self::parse(text)).collect::<Result<_, _>>()?;
        match all.iter().find(|one| all.iter().filter(|other| other.name == one.name).count() > 1) {
            Some(twice) => Err(format!("{} is given twice", twice.name)),
            None => Ok(all),
        }
    }

    /// The flag for a name as it was typed.
    fn flag(typed: &str) -> String {
        let of_inventory = KNOWN.iter().find(|row| row.2 == Some(typed.trim())).map(|row| row.0.to_owned());
        of_inventory.unwrap_or_else(|| {
            typed.trim().trim_start_matches('-').trim_start_matches("ETCD_").to_lowercase().replace('_', "-")
        })
    }

    fn parse(text: &str) -> Result<Self, String> {
        let (typed, value) =
            text.split_once('=').ok_or(format!("expected NAME=VALUE, such as {QUOTA}=8G, not `{text}`"))?;
        let (name, value) = (Self::flag(typed), value.trim());
        let is_name = !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '-');
        let is_section = known(&name).is_some_and(|row| matches!(row.1, FileKind::Dict | FileKind::Security));
        if !is_name || !value.is_empty() && (is_section || NO_SETTINGS.contains(&name.as_str())) {
            return Err(format!("`{}` is not one of the settings of etcd", typed.trim()));
        } else if HARMFUL.contains(&name.as_str()) && is_true(value) {
            return Err(format!("{name} can lose data, so it can only be removed: {name}="));
        }
        let Some((_, kind, _)) = KNOWN.into_iter().find(|row| row.0 == name && !value.is_empty()) else {
            let wrong = format!("{name} is `{value}`: expected letters, digits, and any of /:.,=_-+@[]");
            return if is_plain(value) { Ok(Self::new(&name, value)) } else { Err(wrong) };
        };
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
                value
                    .split(',')
                    .map(|url| Some(url.parse::<Endpoint>().ok()?.to_string()))
                    .collect::<Option<Vec<_>>>()
                    .map(|urls| urls.join(",")),
                "a URL such as http://10.0.0.1:2380".to_owned(),
            ),
            Kind::OneOf(all) => (all.contains(&value).then(|| value.to_owned()), all.join(" or ")),
        };
        Ok(Self::new(&name, valid.ok_or(format!("{name} is `{value}`: expected {expected}"))?))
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
    Some([(LISTENS, socket), (ADVERTISES, url)].map(|(name, url)| Setting::new(name, url.to_string())))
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
        if let Some(url) =
            settings.iter().find(|it| [LISTENS, ADVERTISES].contains(&it.name.as_str()) && !is_own(it))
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
    fn values_may_be_lists_and_empty_ones_remove() {
        let text = "feature-gates=A=true,B=false,max-wal=,listen-client-urls=http://a:1,http://b:1,name=a";
        let all: Vec<String> =
            Setting::parse_for_member(text).unwrap().iter().map(Setting::to_string).collect();
        assert_eq!(
            all,
            [
                "feature-gates=A=true,B=false",
                "max-wal=",
                "listen-client-urls=http://a:1,http://b:1",
                "name=a"
            ]
        );
    }

    #[test]
    fn settings_are_read_as_users_type_them() {
        for typed in [
            "quota-backend-bytes=8G",
            "--quota-backend-bytes=8GiB",
            "ETCD_QUOTA_BACKEND_BYTES=8589934592",
            "etcd_quota = 8 gb",
        ] {
            assert_eq!(Setting::parse_all(typed), Ok(vec![Setting::new(QUOTA, "8589934592")]));
        }
        for (typed, error) in [
            ("data-dir=/x", "not one of the settings"),
            ("etcd_quota", "expected NAME=VALUE"),
            ("etcd_quota=99999999999G", "expected a size"),
            ("etcd_quota=0", "expected a size"),
            ("etcd_compaction=1d", "expected a time"),
            ("max-wals=1;id", "expected a whole number"),
            ("max-wals=1,max-wals=2", "twice"),
            ("max wals=1", "not one of the settings of etcd"),
            ("metrics=$(id)", "expected letters"),
            ("force-new-cluster=1", "only be removed"),
        ] {
            assert!(Setting::parse_all(typed).is_err_and(|why| why.contains(error)), "{typed}");
        }
    }
}
