//! What a later fault would do to a PostgreSQL cluster that works, and only its owner can prevent.
//!
//! **Invariant:** a risk is no [`Fault`](super::Fault), so it changes no exit status and stops no operation. What was not seen is no risk.

use super::{Behaviour, Clients, KNOWN, Patroni, PatroniFault, dotted};
use crate::Cure;

/// With that, vip-manager no longer depends on a member of etcd.
const ASK_PATRONI: &str = "let it ask the Patroni of its host: `dcs-type: patroni`, `trigger-key: /leader`, `trigger-value: 200`, \
                           and that REST API in `dcs-endpoints`";

/// A way in which a fault would end badly. `tests/worlds/operations/outages.py` has these faults.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, serde::Serialize, serde::Deserialize)]
#[expect(missing_docs, reason = "the message documents each variant")]
pub enum Risk {
    #[error(
        "PostgreSQL cluster {cluster} has no synchronous_mode, so a failover can lose confirmed writes, and a frozen primary \
         confirms more when it wakes"
    )]
    Asynchronous { cluster: String, is_ours: bool },
    #[error(
        "the primary of PostgreSQL cluster {cluster} has no watchdog, so it keeps confirming writes beside the next one if \
         its Patroni hangs"
    )]
    NoWatchdog { cluster: String },
    #[error(
        "vip-manager {} of PostgreSQL cluster {cluster} can miss a failover while its host is cut off, and then keeps the \
         virtual IP", dotted(.release)
    )]
    MissesFailover { cluster: String, release: Vec<u32>, is_ours: bool },
    #[error(
        "Patroni {} of PostgreSQL cluster {cluster} has no failsafe_mode, so its primary steps down while etcd is away",
        dotted(.release)
    )]
    NoFailsafe { cluster: String, release: Vec<u32> },
    #[error(
        "Patroni {} of PostgreSQL cluster {cluster} can take the leader key back after it was frozen, which discards the \
         next primary's writes, even with synchronous_mode", dotted(.release)
    )]
    RetakesLeader { cluster: String, release: Vec<u32>, is_ours: bool },
    #[error(
        "Patroni {} of PostgreSQL cluster {cluster} can stop its primary if the disk of etcd's leader stalls, even with \
         failsafe_mode", dotted(.release)
    )]
    StopsPrimary { cluster: String, release: Vec<u32>, is_ours: bool },
    #[error(
        "vip-manager {} of PostgreSQL cluster {cluster} takes the virtual IP away if one member of etcd answers late or \
         with an error", dotted(.release)
    )]
    DropsAddress { cluster: String, release: Vec<u32>, is_ours: bool },
}

impl Risk {
    /// Its name for scripts, which does not change between releases.
    pub fn code(&self) -> &'static str {
        match self {
            Self::Asynchronous { .. } => "asynchronous-replication",
            Self::NoWatchdog { .. } => "no-watchdog",
            Self::MissesFailover { .. } => "old-vip-manager",
            Self::NoFailsafe { .. } => "old-patroni",
            Self::RetakesLeader { .. } => "patroni-retakes-leader",
            Self::StopsPrimary { .. } => "patroni-stops-primary",
            Self::DropsAddress { .. } => "vip-manager-drops-address",
        }
    }

    /// The command that ends it. A client of others may need other words, so it gets none.
    pub fn cure(&self) -> Option<Cure> {
        match self {
            Self::Asynchronous { is_ours, .. }
            | Self::RetakesLeader { is_ours, .. }
            | Self::StopsPrimary { is_ours, .. }
            | Self::DropsAddress { is_ours, .. } => is_ours.then_some(Cure::SetUpPostgres),
            Self::MissesFailover { is_ours, .. } => is_ours.then_some(Cure::RecheckVirtualIp),
            Self::NoWatchdog { .. } | Self::NoFailsafe { .. } => None,
        }
    }

    /// When to run that command; without one, what to do.
    pub fn remark(&self) -> String {
        match self {
            Self::Asynchronous { is_ours: false, .. } => {
                "if each commit may wait for a replica, set it with `patronictl edit-config`".to_owned()
            }
            Self::NoWatchdog { .. } => {
                "set synchronous_mode, or give each of its hosts a /dev/watchdog that Patroni may write"
                    .to_owned()
            }
            Self::Asynchronous { is_ours: true, .. }
            | Self::RetakesLeader { is_ours: true, .. }
            | Self::StopsPrimary { is_ours: true, .. }
            | Self::DropsAddress { is_ours: true, .. }
            | Self::MissesFailover { is_ours: true, .. } => "with the roles of this version".to_owned(),
            Self::MissesFailover { is_ours: false, .. } => {
                format!("upgrade it to {}, and {ASK_PATRONI}", KNOWN.vip_manager.newest)
            }
            Self::DropsAddress { is_ours: false, .. } => ASK_PATRONI.to_owned(),
            Self::StopsPrimary { is_ours: false, .. } => {
                format!(
                    "upgrade it to {} or later",
                    PatroniFault::TakesErrorForLostLock.fix().first_releases()
                )
            }
            Self::NoFailsafe { .. } | Self::RetakesLeader { .. } => {
                format!("upgrade it to {} or later", PatroniFault::RetakesLeader.fix().first_releases())
            }
        }
    }
}

/// The risks of each cluster whose keys were read.
pub fn risks(clients: &Clients) -> Vec<Risk> {
    clients.clusters().iter().flat_map(|patronis| of_cluster(clients, patronis)).collect()
}

fn of_cluster(clients: &Clients, patronis: &[&Patroni]) -> Vec<Risk> {
    let Some(keys) = clients.keys.get(&patronis[0].prefix) else { return Vec::new() };
    let Some(settings) = keys.settings else { return Vec::new() };
    let cluster = || patronis[0].scope().to_owned();
    let lacks = |behaviour: &Behaviour, release: &[u32]| release.len() >= 2 && !behaviour.is_in(release);
    let can_fail_over = keys.members.len() > 1;
    let is_ours = patronis.iter().all(|it| it.managed);
    let mut all = Vec::new();

    // A former primary confirms nothing without its synchronous replica, so it needs no watchdog.
    if can_fail_over && !settings.synchronous && settings.standby.is_none() {
        let primary = patronis.iter().find(|it| it.primary && clients.leads(it));
        // `pgsql.yml` turns it on, unless the owner has declined it.
        if !(is_ours && settings.has_synchronous_value) {
            all.push(Risk::Asynchronous { cluster: cluster(), is_ours });
        }

        // Only the primary's Patroni opens its watchdog, and it closes that for a pause.
        if settings.pause.is_none() && primary.is_some_and(|it| it.has_watchdog == Some(false)) {
            all.push(Risk::NoWatchdog { cluster: cluster() });
        }
    }

    // One that asks Patroni has no endpoints, and one for the v2 API does not watch.
    let mut watching =
        patronis.iter().flat_map(|it| &it.vip).filter(|it| !it.endpoints.is_empty() && !it.uses_v2);
    let missing = watching.find(|it| !it.is_rechecked && lacks(&KNOWN.vip_manager.reads_again, &it.release));
    if can_fail_over && let Some(vip) = missing {
        all.push(Risk::MissesFailover {
            cluster: cluster(),
            release: vip.release.clone(),
            is_ours: vip.managed,
        });
    }

    if let Some(vip) = patronis.iter().flat_map(|it| &it.vip).find(|it| it.yields_to_errors()) {
        all.push(Risk::DropsAddress {
            cluster: cluster(),
            release: vip.release.clone(),
            is_ours: vip.managed,
        });
    }

    let with =
        |fault| keys.members.values().find(|it| it.is_known_to_have(fault)).map(|it| it.release.clone());
    if can_fail_over && let Some(release) = with(PatroniFault::RetakesLeader) {
        all.push(Risk::RetakesLeader { cluster: cluster(), release, is_ours });
    }
    if let Some(release) = with(PatroniFault::TakesErrorForLostLock) {
        all.push(Risk::StopsPrimary { cluster: cluster(), release, is_ours });
    }
    let mut releases = keys.members.values().map(|it| it.release.clone());
    if let Some(release) = releases.find(|it| lacks(&KNOWN.patroni.has_failsafe, it)) {
        all.push(Risk::NoFailsafe { cluster: cluster(), release });
    }
    all
}

#[cfg(test)]
mod tests {
    use super::super::fixture::{clients, keys};
    use super::super::{PauseOwner, Settings, Standby, VipManager};
    use super::*;

    fn settings(all: &mut Clients) -> &mut Settings {
        keys(all).settings.as_mut().unwrap()
    }

    fn vip(all: &mut Clients) -> &mut VipManager {
        all.patronis[1].vip.as_mut().unwrap()
    }

    fn release(all: &mut Clients, release: [u32; 3]) {
        for key in keys(all).members.values_mut() {
            key.release = release.to_vec();
        }
    }

    fn wrap(all: &mut Clients, corrections: &[&str]) {
        for key in keys(all).members.values_mut() {
            key.corrections = corrections.iter().map(|name| (*name).to_owned()).collect();
        }
    }

    #[test]
    fn each_risk_needs_all_its_facts() {
        const ASYNC: &str = "asynchronous-replication";
        const DOG: &str = "no-watchdog";
        const VIP: &str = "old-vip-manager";
        const KEY: &str = "patroni-retakes-leader";
        const STOP: &str = "patroni-stops-primary";
        const DROP: &str = "vip-manager-drops-address";
        type Case = (&'static str, fn(&mut Clients), &'static [&'static str]);

        #[rustfmt::skip] // read in columns
        let cases: [Case; 19] = [
            ("as it is",         |_| (),                                                    &[ASYNC, DOG, VIP]),
            ("synchronous",      |it| settings(it).synchronous = true,                      &[VIP]),
            ("declined",         |it| settings(it).has_synchronous_value = true,            &[DOG, VIP]),
            ("standby",          |it| settings(it).standby = Some(Standby::Stream),         &[VIP]),
            ("paused",           |it| settings(it).pause = Some(PauseOwner::Operator),      &[ASYNC, VIP]),
            ("watchdog",         |it| it.patronis[0].has_watchdog = Some(true),             &[ASYNC, VIP]),
            ("watchdog unknown", |it| it.patronis[0].has_watchdog = None,                   &[ASYNC, VIP]),
            ("rechecked",        |it| vip(it).is_rechecked = true,                          &[ASYNC, DOG]),
            ("vip-manager 5",    |it| vip(it).release = vec![5, 0, 0],                      &[ASYNC, DOG, DROP]),
            ("held for Patroni", |it| (vip(it).release, vip(it).is_held) = (vec![5, 1, 0], true), &[ASYNC, DOG]),
            ("release unknown",  |it| vip(it).release.clear(),                              &[ASYNC, DOG]),
            ("asks Patroni",     |it| vip(it).endpoints.clear(),                            &[ASYNC, DOG]),
            ("Patroni 3.0.2",    |it| release(it, [3, 0, 2]),                               &[ASYNC, DOG, VIP, KEY, STOP]),
            ("one correction",   |it| { release(it, [3, 0, 2]); wrap(it, &["retakes-leader"]) }, &[ASYNC, DOG, VIP, STOP]),
            ("Patroni 4.1.2",    |it| release(it, [4, 1, 2]),                               &[ASYNC, DOG, VIP, STOP]),
            ("wrapped",          |it| { release(it, [4, 0, 7]); wrap(it, &["takes-error-for-lost-lock"]) }, &[ASYNC, DOG, VIP]),
            ("Patroni 2",        |it| release(it, [2, 1, 3]),                               &[ASYNC, DOG, VIP, KEY, STOP, "old-patroni"]),
            ("one instance",     |it| drop(keys(it).members.remove("r")),                   &[]),
            ("keys not read",    |it| it.keys.clear(),                                      &[]),
        ];

        for (name, change, expected) in cases {
            let mut all = clients();
            all.patronis[0].has_watchdog = Some(false);
            (vip(&mut all).release, vip(&mut all).endpoints) = (vec![4, 2, 0], vec!["a:1".into()]);
            release(&mut all, [4, 1, 3]);
            change(&mut all);
            assert_eq!(risks(&all).iter().map(Risk::code).collect::<Vec<_>>(), expected, "{name}");
        }
    }

    #[test]
    fn only_a_patroni_of_pgsql_yml_gets_a_command() {
        let mut all = clients();
        assert_eq!(risks(&all)[0].cure(), Some(Cure::SetUpPostgres));
        all.patronis[0].managed = false;
        assert_eq!(risks(&all)[0].cure(), None);
    }
}
