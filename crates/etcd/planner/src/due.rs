//! What works today and has to be looked after: disks, quota, certificates, configurations and releases.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};

use quorate_settings::Changes;
use quorate_settings::releases::carry_over;

use crate::facts::{Member, NextStart, Oddity, Room, Store};
use crate::setting::{QUOTA, Setting};
use crate::state::{Data, Host, State};
use crate::{Advice, Cure, Defrag, Release, Request};

const MIB: u64 = 1 << 20;
const DAY: i64 = 86_400;
/// The quota of etcd without a setting.
pub const DEFAULT_QUOTA: u64 = 2 << 30;

/// From which values on something is reported. The defaults are those of the variables `etcd_check_*`.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub struct Limits {
    /// Days that a certificate must still be valid.
    pub days: i64,
    /// The most of the quota that may be used, in percent.
    pub space: f64,
    /// The least of the disk that must be free, in percent.
    pub free: u64,
    /// Seconds by which clocks may differ.
    pub skew: f64,
}

impl Default for Limits {
    fn default() -> Self {
        Self { days: 30, space: 80.0, free: 5, skew: 1.0 }
    }
}

impl Limits {
    /// Whether so many free bytes are too few on a disk of this size.
    pub fn is_little(&self, free: u64, size: u64) -> bool {
        size > 0 && free < 2048 * MIB && free * 100 / size < self.free
    }

    /// The use of the quota in percent, if it is too high.
    pub fn high_use(&self, size: u64, quota: u64) -> Option<u32> {
        let thousandths = u32::try_from(size.saturating_mul(1000).checked_div(quota)?).unwrap_or(u32::MAX);
        (f64::from(thousandths) > self.space * 10.0).then(|| thousandths.saturating_add(5) / 10)
    }

    /// When a certificate expires, if that is too soon or past.
    pub fn early_end(&self, end: Option<i64>, now: i64) -> Option<i64> {
        end.filter(|end| *end < now.saturating_add(self.days.saturating_mul(DAY)))
    }
}

/// The quota that a full store of this size needs, if its present `values` leave too little room even after a compaction.
pub fn larger_quota(size: u64, values: u64, quota: u64) -> Option<u64> {
    (values > quota / 10 * 6).then(|| (size.max(quota) * 2).next_multiple_of(MIB))
}

/// Something that no client notices yet. A `String` is a host.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(missing_docs, reason = "the sentence of each variant explains it and its fields")]
pub enum Due {
    LittleRoom { host: String, free: u64 },
    Outdated(String),
    Disabled(String),
    Odd { host: String, what: Oddity },
    Expiring { host: String, seconds: i64 },
    CaExpiring { host: String, seconds: i64 },
    Ignored { host: String, names: Vec<String> },
    OpenDowngrade(Release),
    NearQuota { host: String, percent: u32, is_mostly_free: bool },
    FreePages(String),
    MixedReleases(BTreeSet<Release>),
}

impl Due {
    /// The host that it is about.
    pub fn host(&self) -> Option<&str> {
        match self {
            Self::LittleRoom { host, .. }
            | Self::Outdated(host)
            | Self::Disabled(host)
            | Self::Odd { host, .. }
            | Self::Expiring { host, .. }
            | Self::CaExpiring { host, .. }
            | Self::Ignored { host, .. }
            | Self::NearQuota { host, .. }
            | Self::FreePages(host) => Some(host),
            Self::MixedReleases(_) | Self::OpenDowngrade(_) => None,
        }
    }

    /// Its cures, best first.
    pub(crate) fn cures(&self, state: &State<'_>) -> Vec<Cure> {
        let is_learner = |host: &str| state.entry(host).is_some_and(|member| member.learner);
        let keeps_files = |host: &str| state.host(host).is_some_and(|host| host.wanted.keeps_files);
        let upgrade = |release: &Release, downgrade| {
            let (hosts, to) =
                (state.hosts.iter().map(Host::name).collect(), Release { patch: None, ..*release });
            Cure::Request(Request::Upgrade { hosts, to, downgrade })
        };
        match self {
            Self::LittleRoom { .. } => Vec::new(),
            // etcd does not defragment a learner, and its successor gets the leader's store
            Self::NearQuota { host, is_mostly_free: true, .. } | Self::FreePages(host)
                if is_learner(host) =>
            {
                vec![Cure::Request(Request::Replace { hosts: vec![host.clone()], discard_data: true })]
            }
            Self::NearQuota { host, .. } if state.gets_larger_quota(host) => {
                Self::Outdated(host.clone()).cures(state)
            }
            Self::Ignored { host, .. } if keeps_files(host) => state
                .host(host)
                .map(|host| Cure::Set(Setting::all(state.renamed(host))))
                .into_iter()
                .collect(),
            Self::Outdated(host) if keeps_files(host) => {
                vec![Cure::Request(Request::Restart { hosts: vec![host.clone()], since: None })]
            }
            // a restart would use the same files again, whatever the inventory has by now
            Self::Odd { host, what: Oddity::FellBack(_) | Oddity::Unchecked } if !keeps_files(host) => {
                vec![Cure::Configure(Vec::new())]
            }
            Self::Odd { host, what: Oddity::FellBack(_) | Oddity::NotApplied(_) | Oddity::Unchecked } => {
                vec![Cure::Request(Request::Restart { hosts: vec![host.clone()], since: None })]
            }
            // not a restart: etcd may not start with that configuration, so `sync` first writes that of the inventory
            Self::Outdated(_) | Self::Ignored { .. } => vec![Cure::Configure(Vec::new())],
            Self::Expiring { .. } | Self::CaExpiring { .. }
                if state.any_runtime(crate::Runtime::has_fixed_setup) =>
            {
                vec![Cure::Renew]
            }
            Self::Expiring { .. } => vec![Cure::Renew, Cure::Diagnose],
            Self::CaExpiring { host, .. } if keeps_files(host) => vec![Cure::Diagnose],
            Self::CaExpiring { .. } => vec![Cure::RenewCa, Cure::Diagnose],
            Self::NearQuota { is_mostly_free: true, .. } => vec![Cure::Defrag(Defrag::ALL)],
            // only a look at the keys tells history from values
            Self::NearQuota { .. } | Self::Disabled(_) | Self::Odd { .. } => vec![Cure::Diagnose],
            Self::FreePages(_) => vec![Cure::Defrag(Defrag::USUAL), Cure::Defrag(Defrag::ALL)],
            Self::MixedReleases(all) => Vec::from_iter(all.last().map(|newest| upgrade(newest, false))),
            // once a member has gone back, the owner has meant it
            Self::OpenDowngrade(target) => {
                let releases = state.facts.cluster.releases.values();
                let finish = releases.clone().any(|runs| target.covers(*runs)).then(|| upgrade(target, true));
                finish.into_iter().chain(releases.max().map(|newest| upgrade(newest, false))).collect()
            }
        }
    }
}

impl fmt::Display for Due {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::LittleRoom { host, free } => write!(
                f,
                "the disk of {host} is almost full, with {} MiB left for its data: free some space, or enlarge the disk",
                free / MIB
            ),
            Self::Outdated(host) => {
                write!(f, "{host} runs with an older configuration than the one on its disk")
            }
            Self::Disabled(host) => {
                write!(f, "etcd on {host} will not start after a reboot, since its unit is disabled")
            }
            Self::Odd { host, what: Oddity::StartsElsewhere(path) } => {
                write!(f, "at its next start, etcd on {host} would use {path}, and not its present data")
            }
            Self::Odd { host, what: Oddity::NotApplied(path) } => write!(
                f,
                "etcd on {host} runs with its former settings, since it did not serve with those in {path}: correct that file and put it back, or delete it"
            ),
            Self::Odd { host, what: Oddity::FellBack(path) } => write!(
                f,
                "etcd on {host} runs with its former settings from {path}, since it or another member did not serve with the changed ones: correct these first"
            ),
            Self::Odd { host, what: Oddity::Unchecked } => {
                write!(f, "a restart of etcd on {host} has begun, and has not passed its check")
            }
            Self::Odd { host, what: Oddity::DataBeside { path, .. } } => {
                write!(f, "etcd on {host} seems to have begun anew: {path} has more data of the same member")
            }
            Self::Odd { host, what: Oddity::ClientExpired(certificate) } => {
                write!(f, "the client certificate {} on {host} has expired", certificate.path)
            }
            Self::Odd { host, what: Oddity::MountedByHand(point) } => write!(
                f,
                "after a reboot, etcd on {host} will lack its data, since /etc/fstab has noauto for {point}: delete that option"
            ),
            Self::Odd { host, what: Oddity::Crashed(count) } => {
                let times = if *count == 1 { "once".to_owned() } else { format!("{count} times") };
                write!(f, "etcd on {host} has crashed or exited {times}, and systemd has started it again")
            }
            Self::Expiring { seconds: ..=0, .. } => f.write_str("a certificate has expired"),
            Self::Expiring { seconds, .. } => write!(f, "a certificate expires {}", when(*seconds)),
            Self::CaExpiring { seconds, .. } if *seconds <= 0 => f.write_str("the CA has expired"),
            Self::CaExpiring { seconds, .. } => write!(f, "the CA expires {}", when(*seconds)),
            Self::Ignored { host, names } => {
                write!(
                    f,
                    "the version of etcd on {host} has other names for these settings, so they have no effect: {}",
                    names.join(", ")
                )
            }
            Self::OpenDowngrade(target) => write!(
                f,
                "a downgrade to {target} was begun and not finished, so no member can join. An upgrade to the present version \
                 cancels it, and one to {target} with --downgrade finishes it"
            ),
            Self::NearQuota { host, percent, .. } => {
                write!(f, "the database of {host} uses {percent} % of its quota")
            }
            Self::FreePages(host) => write!(f, "more than half of the database of {host} is free pages"),
            Self::MixedReleases(all) => {
                let all: Vec<String> = all.iter().map(Release::to_string).collect();
                write!(f, "the members run different versions of etcd: {}", all.join(", "))
            }
        }
    }
}

fn when(seconds: i64) -> String {
    match seconds / DAY {
        0 => "today".to_owned(),
        1 => "in 1 day".to_owned(),
        days => format!("in {days} days"),
    }
}

impl State<'_> {
    /// What is due. Without a quorum, only what the hosts have found.
    pub(crate) fn due(&self) -> Vec<Due> {
        let limits = self.inventory.limits;
        let hosts = || {
            self.hosts.iter().filter(|host| host.drain.is_none()).filter_map(|host| Some((host, host.facts?)))
        };
        let mut all: Vec<Due> = Vec::new();
        for (host, facts) in hosts() {
            let of_data = facts.free.zip(facts.disk).map(|(free, size)| Room { free, size });
            let little =
                of_data.into_iter().chain(facts.log_room).find(|room| limits.is_little(room.free, room.size));
            all.extend(little.map(|room| Due::LittleRoom { host: host.name(), free: room.free }));
        }
        let members = || hosts().filter(|(host, _)| host.data == Data::Own);
        for (host, facts) in members() {
            // `sync` writes the inventory's directory into the settings of an outdated member
            let is_due = |what: &&Oddity| {
                host.wanted.keeps_files
                    || !matches!(what, Oddity::StartsElsewhere(_) | Oddity::ClientExpired(_))
            };
            let odd = facts.oddities.iter().filter(is_due);
            all.extend(odd.map(|what| Due::Odd { host: host.name(), what: what.clone() }));
        }
        if !self.quorum {
            return all;
        }
        all.extend(
            members().filter(|(_, facts)| facts.is_outdated).map(|(host, _)| Due::Outdated(host.name())),
        );
        // if all units are disabled, the owner has meant it
        if !members().all(|(_, facts)| facts.next_start.is_disabled) {
            let disabled = members().filter(|(_, facts)| facts.next_start.is_disabled);
            all.extend(disabled.map(|(host, _)| Due::Disabled(host.name())));
        }
        let early = |end: fn(&NextStart) -> Option<i64>| {
            members().filter_map(move |(host, facts)| {
                Some((limits.early_end(end(&facts.next_start), facts.clock)? - facts.clock, host.name()))
            })
        };
        // a new CA comes with new certificates
        all.extend(early(|next| next.ca_ends).min().map(|(seconds, host)| Due::CaExpiring { host, seconds }));
        // one of the member that has expired is a hazard
        let first = early(|next| next.certificate_ends.filter(|_| next.expired_certificate.is_none())).min();
        all.extend(first.map(|(seconds, host)| Due::Expiring { host, seconds }));
        all.extend(self.facts.cluster.downgrade.map(Due::OpenDowngrade));
        all.extend(members().filter(|(_, facts)| !facts.is_outdated).find_map(|(host, _)| {
            let names: Vec<String> =
                self.renamed(host).into_iter().filter(|it| it.1.is_none()).map(|it| it.0).collect();
            (!names.is_empty()).then(|| Due::Ignored { host: host.name(), names })
        }));
        if !self.facts.cluster.no_space {
            let stores = self.members.iter().filter_map(|member| self.due_in_store(member));
            all.extend(stores.min_by_key(|due| matches!(due, Due::FreePages(_))));
        }
        let releases: BTreeSet<Release> = self.facts.cluster.releases.values().copied().collect();
        all.extend(
            (releases.len() > 1 && self.facts.cluster.downgrade.is_none())
                .then_some(Due::MixedReleases(releases)),
        );
        all
    }

    /// The changes that give a member's settings the names that its release reads.
    pub(crate) fn renamed(&self, host: &Host<'_>) -> Changes {
        let known = host.facts.zip(self.release_of(host));
        known.map_or_default(|(facts, runs)| carry_over(&facts.next_start.dated, runs.minor).changes)
    }

    /// Whether a restart gives a member a quota with which its store is no longer too full.
    fn gets_larger_quota(&self, host: &str) -> bool {
        let next = self.host(host).and_then(|host| host.facts?.next_start.quota);
        let store = self.entry(host).and_then(|member| self.facts.cluster.stores.get(&member.id));
        next.zip(store)
            .is_some_and(|(quota, store)| self.inventory.limits.high_use(store.size, quota).is_none())
    }

    /// The advice to raise the quota, if only that helps.
    pub(crate) fn raise_quota(&self) -> Option<Advice> {
        let quotas =
            self.hosts.iter().filter_map(|host| Some(host.facts?.next_start.quota.unwrap_or(DEFAULT_QUOTA)));
        let size = self.facts.cluster.stores.values().map(|store| store.size).max()?;
        let is_full = |member: &Member| member.learner && self.is_full(member) == Some(true);
        let has_full_learner = self.members.iter().any(is_full);
        let kept = if has_full_learner { size } else { self.facts.cluster.values? };
        let first = self.inventory.hosts.first()?;
        let wanted = first.quota.filter(|_| !first.keeps_files).unwrap_or(0);
        let value = larger_quota(size, kept, quotas.min()?)?.max(wanted).to_string();
        if !first.keeps_files {
            let condition = if has_full_learner {
                "since etcd does not defragment a learner; put the same quota into the inventory"
            } else {
                "current values fill it; put the same quota into the inventory"
            };
            return Some(self.advice(Some(condition), Cure::Configure(vec![("etcd_quota", value)])));
        }
        let set = Cure::Set(vec![Setting::new(QUOTA, value)]);
        let why = if has_full_learner {
            "since etcd does not defragment a learner"
        } else {
            "current values fill it"
        };
        Some(self.advice(Some(why), set))
    }

    /// Whether a member's store is near its quota, or beyond it; `None` if that is unknown.
    fn is_full(&self, member: &Member) -> Option<bool> {
        let size = self.facts.cluster.stores.get(&member.id)?.size;
        Some(self.inventory.limits.high_use(size, self.quota_of(member)?).is_some())
    }

    /// The quota of a member's process, as it or its host reports it.
    fn running_quota(&self, member: &Member) -> Option<u64> {
        let reported = self.facts.cluster.stores.get(&member.id)?.quota.filter(|quota| *quota > 0);
        let of_host = || {
            self.host_of(member)?
                .facts?
                .running_quota
                .map(|quota| if quota == 0 { DEFAULT_QUOTA } else { quota })
        };
        reported.or_else(of_host)
    }

    /// The same, or else that of its settings.
    fn quota_of(&self, member: &Member) -> Option<u64> {
        self.running_quota(member)
            .or_else(|| Some(self.host_of(member)?.facts?.next_start.quota.unwrap_or(DEFAULT_QUOTA)))
    }

    pub(crate) fn voters_have_room(&self) -> bool {
        self.voters().all(|voter| self.is_full(voter) == Some(false))
    }

    fn due_in_store(&self, member: &Member) -> Option<Due> {
        let Store { size, in_use, .. } = *self.facts.cluster.stores.get(&member.id)?;
        // a setting below the size is not that of the process, which would have raised the alarm
        let quota =
            self.quota_of(member).filter(|quota| *quota >= size || self.running_quota(member).is_some());
        let near = quota.and_then(|quota| {
            let percent = self.inventory.limits.high_use(size, quota)?;
            Some(Due::NearQuota { host: member.label(), percent, is_mostly_free: in_use < quota / 2 })
        });
        near.or((size > 100 * MIB && in_use < size / 2).then(|| Due::FreePages(member.label())))
    }
}
