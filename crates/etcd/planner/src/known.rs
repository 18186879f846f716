//! What is known about the releases of etcd, Patroni and vip-manager: the file `releases.toml`, as types.
//!
//! Not here: the settings of each release of etcd (`quorate_settings::releases`), and what follows for an operation.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use jiff::civil::Date;
use serde::Deserialize;

use crate::Release;

/// After so many days, newer releases are likely.
const FRESH_DAYS: i32 = 90;

/// The built-in table.
pub static KNOWN: LazyLock<Known> = LazyLock::new(|| {
    toml::from_str(include_str!("../../../../releases.toml")).expect("the tests read the same file")
});

/// The whole file.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Known {
    /// The day on which no newer release existed.
    #[serde(deserialize_with = "date")]
    pub checked: Date,
    /// etcd.
    pub etcd: Etcd,
    /// Patroni.
    pub patroni: Patroni,
    /// vip-manager.
    pub vip_manager: VipManager,
}

/// The releases of etcd.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Etcd {
    /// For each release, the SHA-256 of its official tarball for each architecture.
    releases: BTreeMap<Numbers, BTreeMap<String, String>>,
    /// It returns its member list only to a client with a login, or with a certificate that counts as one.
    pub list_needs_login: Behaviour,
    /// It reports an expired login in a new form.
    pub new_errors: Behaviour,
    /// It rejects an expired login in a way that an older Patroni misses: in the new form, or when it renews its lease.
    pub rejects_old_token: Behaviour,
    /// It has no v2 API.
    pub no_v2_api: Behaviour,
    /// A learner stays one when its peer URLs change.
    pub update_keeps_learner: Behaviour,
    /// The next minor release can be reached. An older 3.5 does not write promotions where 3.6 reads the member list, and
    /// cannot find the v2 data at which 3.6 exits.
    pub ready_for_next: Behaviour,
    /// The fault for which an upgrade refuses a release.
    pub crash_corrupts: Defect,
    /// The other faults that endanger a member's data.
    data_faults: Vec<Defect>,
    /// The ways in which a user gets past its permissions.
    pub holes: Vec<Defect>,
}

/// The releases of Patroni.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Patroni {
    /// The newest one.
    pub newest: String,
    /// It has `failsafe_mode`. Earlier releases ignore that setting.
    pub has_failsafe: Behaviour,
    /// The releases without each fault that the wrapper corrects.
    fixes: BTreeMap<String, Behaviour>,
}

/// A fault of Patroni on which a rule depends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PatroniFault {
    /// After its lease has expired, it overwrites the leader key of another one.
    RetakesLeader,
    /// It asks for the member list before it logs in, and does not recognize the new errors for an expired login.
    LosesLogin,
    /// It stops PostgreSQL if one member of etcd answers a renewal with an error that it does not know.
    TakesErrorForLostLock,
}

/// The releases of vip-manager.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct VipManager {
    /// The newest one.
    pub newest: String,
    /// It watches again after etcd has cancelled its watch. Earlier programs may print 2.0.0, whatever they are.
    pub watches_again: Behaviour,
    /// It then also reads the leader key, whose change it may have missed.
    pub reads_again: Behaviour,
    /// It gives up the virtual IP after one read that fails.
    pub yields_to_errors: Behaviour,
}

/// Something that a program does from certain releases on.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Behaviour {
    /// The first release with it in each line of releases, the oldest first. All later lines have it, too.
    since: Vec<Numbers>,
    /// Where that is written.
    pub source: String,
}

/// A fault of etcd.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Defect {
    /// What can happen, after the word "can".
    pub can: String,
    /// The first release with it; by default, all earlier ones have it.
    from: Option<Numbers>,
    /// The releases without it.
    pub fix: Behaviour,
}

/// The three numbers of a release.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(try_from = "String")]
struct Numbers([u32; 3]);

impl TryFrom<String> for Numbers {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        crate::clients::release(&text)
            .try_into()
            .map(Self)
            .map_err(|_| format!("`{text}` is no full version"))
    }
}

fn date<'de, D: serde::Deserializer<'de>>(text: D) -> Result<Date, D::Error> {
    String::deserialize(text)?.parse().map_err(serde::de::Error::custom)
}

impl Numbers {
    fn of_etcd(self) -> Release {
        Release { minor: self.0[1], patch: Some(self.0[2]) }
    }
}

impl Known {
    /// What to tell the user on this day, if newer releases are likely.
    pub fn staleness(&self, today: Date) -> Option<String> {
        let days = (today - self.checked).get_days();
        (days > FRESH_DAYS).then(|| {
            format!(
                "this Quorate knows the releases of etcd, Patroni and vip-manager only until {}, {days} days ago, so it may \
                 miss newer fixes",
                self.checked
            )
        })
    }
}

impl Etcd {
    /// The releases that a minor version can mean, the newest first.
    pub fn releases(&self) -> impl Iterator<Item = Release> {
        self.releases.keys().rev().map(|numbers| numbers.of_etcd())
    }

    /// The SHA-256 of an official tarball.
    pub fn checksum(&self, release: &str, architecture: &str) -> Option<&str> {
        let (_, sums) = self.releases.iter().find(|(numbers, _)| dotted(&numbers.0) == release)?;
        sums.get(architecture).map(String::as_str)
    }

    /// The faults that endanger a member's data.
    pub fn data_faults(&self) -> impl Iterator<Item = &Defect> {
        std::iter::once(&self.crash_corrupts).chain(&self.data_faults)
    }
}

impl PatroniFault {
    /// Its name in the table, and that of the wrapper's correction.
    pub fn name(self) -> &'static str {
        match self {
            Self::RetakesLeader => "retakes-leader",
            Self::LosesLogin => "loses-login",
            Self::TakesErrorForLostLock => "takes-error-for-lost-lock",
        }
    }

    /// The releases without it.
    pub fn fix(self) -> &'static Behaviour {
        &KNOWN.patroni.fixes[self.name()]
    }
}

impl Defect {
    /// Whether a release has it.
    pub fn is_in(&self, release: Release) -> bool {
        self.from.is_none_or(|first| first.of_etcd() <= release) && !release.has(&self.fix)
    }
}

impl Behaviour {
    /// Whether the release with these numbers has it. Two numbers mean the newest release of their line.
    pub fn is_in(&self, release: &[u32]) -> bool {
        let Some(line) = release.get(..2) else { return false };
        match self.since.iter().find(|first| first.0[..2] == *line) {
            Some(first) => release.get(2).is_none_or(|patch| *patch >= first.0[2]),
            None => self.since.last().is_some_and(|first| first.0[..2] < *line),
        }
    }

    /// The first patch release with it in a line of etcd 3, if that line had some without it.
    pub fn first_patch(&self, minor: u32) -> Option<u32> {
        self.since.iter().find(|first| first.0[..2] == [3, minor]).map(|first| first.0[2])
    }

    /// The first releases with it, such as `3.3.9, 4.0.8 or 4.1.1`.
    pub fn first_releases(&self) -> String {
        let all: Vec<String> = self.since.iter().map(|first| dotted(&first.0)).collect();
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

#[cfg(test)]
mod tests {
    use super::*;
    use jiff::ToSpan as _;

    #[test]
    fn table_is_stale_after_ninety_days() {
        assert_eq!(KNOWN.staleness(KNOWN.checked + 90.days()), None);
        let said = KNOWN.staleness(KNOWN.checked + 91.days()).unwrap();
        assert!(said.contains(&format!("until {}, 91 days ago", KNOWN.checked)), "{said}");
    }

    #[test]
    fn newest_release_of_each_line_has_all_fixes_and_its_checksums() {
        for minor in [5, 6, 7] {
            let newest = Release { minor, patch: None }.newest().unwrap();
            assert_eq!((newest.minor, newest.holes().len(), newest.data_faults().len()), (minor, 0, 0));
        }
        for release in KNOWN.etcd.releases().map(|it| it.to_string()) {
            let sums = ["amd64", "arm64"].map(|architecture| KNOWN.etcd.checksum(&release, architecture));
            assert_eq!(sums.map(|sum| sum.map(str::len)), [Some(64); 2], "{release}");
        }
    }

    #[test]
    fn newest_patroni_has_each_fix() {
        use PatroniFault::{LosesLogin, RetakesLeader, TakesErrorForLostLock};
        for fault in [RetakesLeader, LosesLogin, TakesErrorForLostLock] {
            assert!(fault.fix().is_in(&crate::clients::release(&KNOWN.patroni.newest)), "{fault:?}");
            assert!(!fault.fix().is_in(&[3, 0, 2]), "{fault:?}");
        }
    }
}
