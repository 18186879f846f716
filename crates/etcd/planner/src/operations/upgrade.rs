//! Changing the release of the members: one minor release at a time, one member after another, the leader last.
//!
//! Programs, too, are installed one host after another: a host that reboots meanwhile must start a release that the
//! cluster accepts. What a host has and can get is known only after the steps that look for it.

use std::fmt;

use super::Planned;
use crate::known::KNOWN;
use crate::setting::Setting;
use crate::state::{Host, State};
use crate::{Reason, Release, Runtime, Step};
use quorate_settings::releases::{Carried, carry_over, is_read};

/// Why the release is not changed.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(missing_docs, reason = "the sentence of each variant explains it and its fields")]
pub enum UpgradeRefusal {
    KeepsUnit(String),
    ByKubeadm,
    NoImage,
    HasLearner(String),
    SkipsRelease { from: u32, to: u32 },
    DowngradeNotAsked { from: u32, to: u32 },
    NoDowngrade { from: u32, to: u32 },
    Corrupts(Release),
    PatchFirst { runs: Release, needed: Release, from_packages: bool },
    NotOffered { host: String, has: Release, wanted: Release, image: Option<String> },
    NotInstalled { host: String, has: Release, wanted: Release },
    StillRuns { host: String, runs: Release },
    SettingsFirst { host: String, to: u32, changes: Vec<Setting> },
}

impl fmt::Display for UpgradeRefusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&match self {
            Self::KeepsUnit(host) => format!(
                "etcd_keep is on for {host}, so its unit is not changed, and would not start the programs of an \
                 official release. Use etcd_source: package, also if you install the program yourself"
            ),
            Self::ByKubeadm => "kubeadm sets the version of static pods: run kubeadm upgrade node".to_owned(),
            Self::NoImage => "set the image of the new version: -e etcd_image=NAME:TAG".to_owned(),
            Self::HasLearner(member) => format!("{member} is a learner: promote or remove it first"),
            Self::SkipsRelease { from, to } => {
                format!("from 3.{from} to 3.{to} is more than one minor version: upgrade to 3.{} first", from + 1)
            }
            Self::DowngradeNotAsked { from, to } => format!(
                "the cluster already runs 3.{from}, and etcd can be downgraded to 3.{to} without an outage. To do so: {}",
                crate::command::Command::new(format!("upgrade 3.{to} --downgrade"))
            ),
            Self::NoDowngrade { from, to } => format!(
                "the cluster already runs 3.{from}, and etcd cannot be downgraded to 3.{to}, which cannot read the \
                 newer data. Instead, restore a snapshot from before the upgrade, on hosts with the packages of \
                 3.{to}; all later writes are lost. `quorate backups` lists the snapshots with their versions"
            ),
            Self::Corrupts(release) => {
                format!("etcd {release} can corrupt data in a crash, as all versions from 3.5.0 to 3.5.2: use a later 3.5")
            }
            Self::PatchFirst { runs, needed, from_packages } => format!(
                "an upgrade from {runs} to 3.{} is not safe, only from {needed} and later. Upgrade to the newest 3.{} \
                 first{}",
                runs.minor + 1,
                runs.minor,
                if *from_packages { ", with -e etcd_source=release if no package is new enough" } else { "" }
            ),
            Self::NotOffered { host, has, wanted, image: None } => format!(
                "{host} has etcd {has}, not {wanted}, which its package repositories do not have. This member was not \
                 restarted. Set etcd_debs to the packages of that version, or use an official release with \
                 etcd_source: release"
            ),
            Self::NotOffered { host, has, wanted, image: Some(image) } => format!(
                "{host} would run etcd {has}, not {wanted}, which the image {image} does not have. Set etcd_image to \
                 an image of that version"
            ),
            Self::NotInstalled { host, has, wanted } => format!(
                "the unit on {host} would start etcd {has}, not {wanted}. This member was not restarted. If packages have \
                 brought that program, set etcd_debs to those of {wanted}. Otherwise put {wanted} in its place, and run this \
                 command again"
            ),
            Self::SettingsFirst { host, to, changes } => {
                let old: Vec<&str> = changes.iter().filter(|it| it.value.is_empty()).map(|it| it.name.as_str()).collect();
                let then = if old.len() < changes.len() { "Give them the names of that version" } else { "Remove them" };
                format!("{host} has settings that etcd 3.{to} does not read: {}. {then}, and run this command again", old.join(", "))
            }
            Self::StillRuns { host, runs } => format!(
                "{host} still runs {runs} after its restart: find out which program its unit or container starts"
            ),
        })
    }
}

/// Whether this release is not the wanted one, or the host can get a newer patch of it.
fn is_outdated(host: &Host<'_>, release: Release, wanted: Release) -> bool {
    !wanted.covers(release)
        || host.offer.newest.is_some_and(|newest| wanted.covers(newest) && release < newest)
}

impl State<'_> {
    pub(super) fn upgrade(&mut self, names: &[String], to: Release, downgrade: bool) -> Planned {
        let mut hosts = self.named(names);
        // also while a member is down, since none of the present release can join until then
        if self.facts.cluster.downgrade.is_some_and(|target| target.minor < to.minor) {
            self.check_quorum()?;
            self.push(Step::CancelDowngrade);
        }
        let is_over = self.done.iter().chain(&self.steps).any(|step| *step == Step::CancelDowngrade);
        if is_over && self.facts.cluster.releases.values().all(|runs| to.covers(*runs)) {
            return Ok(());
        }
        hosts.iter().try_for_each(check_upgradable)?;
        self.check_quorum()?;
        hosts.retain(|host| self.entry(&host.wanted.name).is_some());
        self.check_path(to, downgrade, hosts.iter().any(|host| host.wanted.takes_packages))?;
        if let Some(host) = hosts.iter().find(|host| host.facts.is_none()) {
            return Err(Reason::Unreachable(host.name()));
        }
        hosts.iter().try_for_each(|host| self.check_settings(host, to.minor))?;
        self.look_before_upgrade(&hosts, to);
        let mut due = Vec::new();
        for host in hosts {
            let Some(runs) = self.release_of(&host) else { continue };
            match self.done.contains(&Step::Upgrade(host.name())) {
                true if !to.covers(runs) => {
                    return Err(UpgradeRefusal::StillRuns { host: host.name(), runs }.into());
                }
                false if is_outdated(&host, runs, to) || host.is_unchecked() && !downgrade => due.push(host),
                _ => {}
            }
        }
        if due.is_empty() {
            return Ok(());
        }
        due.sort_by_key(|host| {
            (!host.is_unchecked(), self.entry(&host.wanted.name).map(|it| it.id) == self.facts.cluster.leader)
        });
        self.push_once(Step::Snapshot);
        due.iter().try_for_each(|host| self.check_restart(host))?;
        // 3.7 cannot replay what 3.5 has written to the log
        let has_past =
            |host: &&Host<'_>| to.minor == 7 && self.release_of(host).is_some_and(|it| it.minor == 6);
        let mut with_past: Vec<String> = due.iter().filter(has_past).map(Host::name).collect();
        with_past.sort();
        if !with_past.is_empty() && !self.done.iter().any(|step| matches!(step, Step::RetireV2(_))) {
            self.push(Step::RetireV2(with_past));
        }
        if self.facts.cluster.releases.values().all(|it| it.minor > to.minor) {
            self.push_once(Step::EnableDowngrade(to.minor));
        }
        due.iter().try_for_each(|host| self.upgrade_member(host, to))
    }

    /// Checks that the settings in the files of others stay in effect, and notes those that end.
    fn check_settings(&mut self, host: &Host<'_>, to: u32) -> Planned {
        let runs = self.release_of(host).filter(|runs| runs.minor != to && host.wanted.keeps_files);
        let Some((runs, next)) = runs.zip(host.facts.map(|facts| &facts.next_start)) else { return Ok(()) };
        let mut present = next.dated.clone();
        present.retain(|name, _| is_read(name, runs.minor) == Some(true));
        let Carried { mut changes, mut ended } = carry_over(&present, to);
        // the member restarts with its present release first
        if changes.iter().any(|(name, _)| is_read(name, runs.minor) == Some(false)) {
            ended.extend(changes.drain(..).filter(|(_, value)| value.is_none()).map(|(name, _)| name));
        }
        let refused = next.dated_flags.iter().filter(|name| is_read(name, to) == Some(false));
        let refused: Vec<_> =
            refused.map(|name| (name.clone(), None)).filter(|it| !changes.contains(it)).collect();
        changes.extend(refused);
        if !changes.is_empty() {
            return Err(UpgradeRefusal::SettingsFirst {
                host: host.name(),
                to,
                changes: Setting::all(changes),
            }
            .into());
        }
        self.notes.extend((!ended.is_empty()).then(|| {
            format!(
                "{}: etcd 3.{to} has nothing for these settings, so they end: {}",
                host.name(),
                ended.join(", ")
            )
        }));
        Ok(())
    }

    pub(crate) fn release_of(&self, host: &Host<'_>) -> Option<Release> {
        self.facts.cluster.releases.get(&self.entry(&host.wanted.name)?.id).copied()
    }

    /// Checks that the cluster is in a state, and on releases, from which etcd supports this change.
    fn check_path(&self, to: Release, downgrade: bool, from_packages: bool) -> Planned {
        self.check_all_healthy()?;
        if let Some(learner) = self.members.iter().find(|it| it.learner) {
            return Err(UpgradeRefusal::HasLearner(learner.label()).into());
        }
        if self.corrupt {
            return Err(Reason::Corrupt(self.differing()));
        }
        if self.facts.cluster.no_space {
            return Err(self.no_space());
        }
        let releases = self.facts.cluster.releases.values().copied();
        let (oldest, newest) = (releases.clone().min().unwrap_or(to), releases.clone().max().unwrap_or(to));
        // while members run two releases, the data has the format of the older one
        let (from, can_downgrade) = (oldest.minor, oldest.minor >= 6 && newest.minor == to.minor + 1);
        let too_old = |runs: Release| {
            let needed = runs.patch_for(&KNOWN.etcd.ready_for_next).filter(|_| to.minor > runs.minor)?;
            Some(UpgradeRefusal::PatchFirst { runs, needed, from_packages })
        };
        let refusal = match to.minor {
            to if to > from + 1 => Some(UpgradeRefusal::SkipsRelease { from, to }),
            to if to < from && !can_downgrade => Some(UpgradeRefusal::NoDowngrade { from: newest.minor, to }),
            to if to < from && !downgrade => Some(UpgradeRefusal::DowngradeNotAsked { from, to }),
            _ if KNOWN.etcd.crash_corrupts.is_in(to) => Some(UpgradeRefusal::Corrupts(to)),
            _ => too_old(oldest).or_else(|| releases.clone().find_map(too_old)),
        };
        refusal.map_or(Ok(()), |it| Err(it.into()))
    }

    /// Adds the steps that find out what the hosts have and can get. They change no member.
    fn look_before_upgrade(&mut self, hosts: &[Host<'_>], to: Release) {
        if !self.done.iter().all(Step::only_looks) {
            return;
        }
        let those = |applies: &dyn Fn(&Host<'_>, Release) -> bool| -> Vec<String> {
            let applies = |host: &&Host<'_>| self.release_of(host).is_some_and(|runs| applies(host, runs));
            hosts.iter().filter(applies).map(Host::name).collect()
        };
        let steps = [
            Step::CheckUpgrade(hosts.iter().map(Host::name).collect()),
            // `3.5` means its newest patch release, even for a member that runs an older one
            Step::FindPatch(those(&|host, runs| {
                host.wanted.takes_packages && to.patch.is_none() && to.covers(runs)
            })),
            Step::CheckV2(those(&|_, runs| (runs.minor, to.minor) == (5, 6))),
        ];
        steps.into_iter().filter(|step| !step.hosts().is_empty()).for_each(|step| self.push_once(step));
    }

    fn upgrade_member(&mut self, host: &Host<'_>, wanted: Release) -> Planned {
        let (is_unit, installed) = (host.wanted.runtime == Runtime::Systemd, host.offer.installed);
        let was_installed =
            self.done.iter().any(|it| matches!(it, Step::Install { .. }) && it.hosts() == [host.name()]);
        if is_unit && !was_installed {
            self.push(Step::Install {
                host: host.name(),
                lacks: installed.is_none_or(|it| is_outdated(host, it, wanted)),
            });
        } else if let Some(has) = installed.filter(|has| !wanted.covers(*has)) {
            if is_unit && host.wanted.keeps_files {
                return Err(UpgradeRefusal::NotInstalled { host: host.name(), has, wanted }.into());
            }
            let image = (!is_unit).then(|| host.wanted.image.clone());
            return Err(UpgradeRefusal::NotOffered { host: host.name(), has, wanted, image }.into());
        } else if let Some(has) = installed.filter(|has| KNOWN.etcd.crash_corrupts.is_in(*has)) {
            return Err(UpgradeRefusal::Corrupts(has).into());
        }
        self.push(Step::Upgrade(host.name()));
        Ok(())
    }
}

/// Checks that Quorate can give the host another release.
fn check_upgradable(host: &Host<'_>) -> Planned {
    let wanted = host.wanted;
    Err(Reason::from(match wanted.runtime {
        Runtime::Systemd if wanted.keeps_files && !wanted.takes_packages => {
            UpgradeRefusal::KeepsUnit(host.name())
        }
        Runtime::StaticPod | Runtime::StatefulSet => UpgradeRefusal::ByKubeadm,
        Runtime::Podman | Runtime::Docker if wanted.image.is_empty() => UpgradeRefusal::NoImage,
        _ => return Ok(()),
    }))
}
