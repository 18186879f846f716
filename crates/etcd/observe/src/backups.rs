//! The backups of a cluster as its inventory describes them: both locations, the members' timers, and the project's keys.
//!
//! **Invariant:** an off-site location that cannot be listed never counts as empty.
//!
//! Not here: whose a snapshot is, and which ones are copied and deleted (`quorate_store`).

mod archives;
mod arrival;
pub mod hosts;
pub mod identity;
pub mod policy;
pub mod stores;
pub mod timer;
mod vault;

use super::clients::certificates::project;
use super::inventory::unless_off;
use crate::context::cluster::{Cluster, EtcdContext, flag, text, value};
use crate::lock;
use crate::reach::ClusterConnections;
use arrival::Arrival;
use futures::future::join_all;
use identity::Record;
use quorate_cluster::{Endpoint, Observation, SpecMember};
use quorate_planner::command::SYNC;
use quorate_planner::{Cure, Facts, Inventory};
use quorate_protocol::{hash_of, hex};
use quorate_store::archive;
use quorate_store::catalogue::{Catalogue, Entry, Listing, Origin, Owner};
use quorate_store::copies::Trouble;
use quorate_store::file::{self, Format};
use quorate_store::keys::Keys;
use quorate_store::location::{Location, S3Settings};
use quorate_store::timer::{HostTimer, Installed, Policy, TimerFault};
use quorate_value::{Value, dict, str_of};
use quorate_vars::{TaskScope, job};
use quorate_vault::{VaultPassword, VaultSecrets};
use std::collections::BTreeMap;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long a report waits for the off-site location.
pub const FOR_REPORT: Duration = Duration::from_secs(8);
/// How long a decision does.
pub const FOR_DECISION: Duration = Duration::from_mins(2);
/// How long anything waits for a host that may be off.
const FOR_HOST: Duration = Duration::from_secs(20);
/// A report reads the facts of so many of the newest copies.
const IN_REPORT: usize = 100;
/// For this time, the off-site location is not listed again.
const FRESH: Duration = Duration::from_mins(1);

#[derive(Clone)]
pub struct Backups {
    /// The folder of the snapshots on the controller.
    pub folder: PathBuf,
    pub owner: Owner,
    /// The folders of keys and passwords; none with `etcd_backup_keys: false`.
    pub keys: Vec<(&'static str, PathBuf)>,
    /// `etcd_sync_create`: snapshots do not prevent an empty cluster.
    may_create: bool,
    /// The file with what the project has seen of the cluster.
    record_path: Option<PathBuf>,
    second: Option<Arc<Location>>,
    /// When the off-site location was listed, and what it had.
    listed: Option<Instant>,
    there: Listing,
    /// Why it could not be listed.
    unlisted: Option<String>,
    context: EtcdContext,
    members: Vec<SpecMember>,
    /// The timers of the hosts that answered when the off-site location was listed.
    timers: Vec<HostTimer>,
}

/// What is wrong with backups, whether one is known to have failed, and the command that ends it.
pub type Report = (String, bool, Option<Cure>);

/// The report on timers that another project has set up.
pub fn report_on_found(timers: &[HostTimer], all: &Catalogue) -> Option<Report> {
    let trouble = Trouble::Timer(TimerFault::of(
        timers,
        None,
        all,
        timers.iter().all(|timer| timer.wanted.copy.is_none()),
    )?);
    Some((
        format!("{trouble}. `quorate sync` repairs the timers in the project that has set them up"),
        is_failure(&trouble, timers),
        None,
    ))
}

/// Whether a backup is known to have failed. The default timers also fail during an outage, and recover with their next run.
fn is_failure(trouble: &Trouble, timers: &[HostTimer]) -> bool {
    let lasts = |fault: &TimerFault| {
        matches!(
            fault,
            TimerFault::Invalid(_) | TimerFault::Plain(_) | TimerFault::Failed { is_first: false, .. }
        )
    };
    let is_unasked = matches!(trouble, Trouble::Timer(fault) if !lasts(fault))
        && timers.iter().all(|timer| timer.wanted.is_default);
    trouble.is_certain() && !is_unasked
}

impl Backups {
    /// Where a new snapshot has to be copied at once; `None` if its folder outlives the run.
    pub fn lasting_location(&self) -> Result<Option<Arc<Location>>, String> {
        if !job::is_transient(&self.folder) {
            return Ok(None);
        }

        let place = text(&self.scope(), "etcd_backup_copy").unwrap_or_default();
        let is_remote = place.contains(':');
        match &self.second {
            Some(second) if is_remote || !job::is_transient(Path::new(&place)) => Ok(Some(second.clone())),
            _ => Err("this job would save a snapshot in a folder that is deleted when it ends. Set etcd_backup_copy to a \
                      off-site location, or etcd_backup_dir to a folder that outlives the job"
                .to_owned()),
        }
    }

    pub fn of(context: &EtcdContext, cluster: &Cluster) -> Self {
        let scope = context.scope(cluster.spec.members.first().map_or("localhost", |it| &it.host));
        let project = project(&scope);
        let folder = |name, default: &str| path(&scope, name).unwrap_or_else(|| project.join(default));
        let peer = |it: &SpecMember| {
            address(&it.peer).unwrap_or_else(|| format!("{}:{}", it.host, it.peer.address().port))
        };
        let mut keys = vec![
            ("pki", folder("pki_dir", "files/pki")),
            ("secrets", folder("etcd_secrets", "files/secrets")),
            ("pg_secrets", folder("pg_secrets", "files/secrets")),
        ];
        keys.dedup_by(|a, b| a.1 == b.1);
        let record_path = Record::path(&scope, cluster.name());
        Self {
            folder: folder("etcd_backup_dir", &format!("files/backup/{}", cluster.name())),
            owner: Owner {
                name: cluster.name().to_owned(),
                peers: cluster.spec.members.iter().map(peer).collect(),
                ca: std::fs::read(&cluster.pki.ca).ok().map(|pem| hex(&hash_of(pem.trim_ascii())[..16])),
                identity: Record::read(record_path.as_deref()).identity,
                ..Owner::default()
            },
            record_path,
            keys: if unless_off(&scope, "etcd_backup_keys") { keys } else { Vec::new() },
            may_create: flag(&scope, "etcd_sync_create"),
            second: text(&scope, "etcd_backup_copy")
                .filter(|it| !it.is_empty())
                .map(|it| location(&scope, &it).into()),
            listed: None,
            there: Listing::default(),
            unlisted: None,
            context: context.clone(),
            members: cluster.spec.members.clone(),
            timers: Vec::new(),
        }
    }

    /// The variables of its first host.
    pub fn scope(&self) -> TaskScope {
        self.context.scope(self.members.first().map_or("localhost", |member| &member.host))
    }

    fn policies(&self) -> Result<Vec<(String, Policy)>, String> {
        policy::of_cluster(&self.context, &self.owner.name, &self.members)
    }

    /// Whether the members may save snapshots.
    pub fn has_timers(&self) -> bool {
        self.may_find_timers() || self.policies().is_ok_and(|all| !all.is_empty())
    }

    /// Whether the inventory was imported, and says nothing about the timers that the members may have.
    fn may_find_timers(&self) -> bool {
        let scope = self.scope();
        flag(&scope, "etcd_keep") && policy::text(&scope, "etcd_backup_on_members") == Ok(None)
    }

    /// How a new snapshot is written on the controller.
    pub fn format(&self, compress: bool, passphrase: Option<VaultPassword>) -> Result<Format, String> {
        Ok(Format { compress, passphrase, recipients: policy::recipients(&self.scope())? })
    }

    /// All that may decrypt this snapshot or archive.
    pub fn secrets(&self, of: &Path) -> std::io::Result<VaultSecrets> {
        let (mut secrets, scope) = (self.context.run.shared.vault.clone(), self.scope());
        if !add_identity(&mut secrets, &scope, of)?
            && let Some(file) = path(&scope, "etcd_backup_passphrase")
        {
            secrets.push("default", file::read_passphrase(&file)?);
        }
        Ok(secrets)
    }

    async fn installed_timer(&self, host: &str, limit: Duration) -> Result<Option<Installed>, String> {
        let args = dict! {"state" => "read", "cluster" => &self.owner.name};
        let result =
            hosts::within(limit, hosts::module(&self.context, host, "etcd_timer", args, false)).await?;
        serde_json::from_str(hosts::field(&result, "timer")).map_err(|error| error.to_string())
    }

    /// A host without the default timer has no fault: it is older than that default, or has no member yet.
    async fn timer(&self, host: &str, wanted: Option<&Policy>, limit: Duration) -> Option<HostTimer> {
        if wanted.is_none() && !self.may_find_timers() {
            return None;
        }
        let (installed, host) = (self.installed_timer(host, limit).await.ok()?, host.to_owned());
        Some(match wanted {
            Some(wanted) if !wanted.is_default => HostTimer { host, wanted: wanted.clone(), installed },
            Some(_) => HostTimer::found(host, installed.filter(|timer| timer.policy.is_default)?),
            None => HostTimer::found(host, installed?),
        })
    }

    /// Asks the members' timers and lists the off-site location, unless that was just done. In this order, the copy of a
    /// run that ends meanwhile is not missed.
    pub async fn list_copies(&mut self, limit: Duration) {
        if self.listed.is_some_and(|at| at.elapsed() < FRESH) {
            return;
        }
        let policies: BTreeMap<String, Policy> = self.policies().unwrap_or_default().into_iter().collect();
        let hosts = self.members.iter().map(|member| &member.host);
        let answers =
            join_all(hosts.map(|host| self.timer(host, policies.get(host), limit.min(FOR_HOST)))).await;
        self.timers = answers.into_iter().flatten().collect();
        let Some(location) = self.second.clone() else { return };
        let count = if limit > FOR_REPORT { usize::MAX } else { IN_REPORT };
        let (name, (sender, answer)) = (self.owner.name.clone(), tokio::sync::oneshot::channel());
        // a share that hangs must not keep the runtime from ending
        std::thread::spawn(move || sender.send(location.read_newest(&name, count)).ok());
        self.listed = Some(Instant::now());
        (self.there, self.unlisted) = match tokio::time::timeout(limit, answer).await {
            Ok(Ok(Ok(there))) => (there, None),
            Ok(Ok(Err(error))) => (Listing::default(), Some(error.to_string())),
            _ => (Listing::default(), Some(format!("no answer within {} s", limit.as_secs()))),
        };
    }

    /// The off-site location and the reason, if it could not be listed.
    pub fn unlisted(&self) -> Option<String> {
        Some(format!("{}: {}", self.second.as_ref()?, self.unlisted.as_ref()?))
    }

    /// The sentence about older and deleted versions in the bucket of the off-site location, if there are any.
    pub fn hidden(&self) -> Option<String> {
        let second = self.second.as_ref().filter(|_| self.knows_copies())?;
        tokio::task::block_in_place(|| second.hidden(&self.owner.name))
    }

    /// Whether the content of an off-site location is known.
    pub fn knows_copies(&self) -> bool {
        self.listed.is_some() && self.unlisted.is_none()
    }

    /// The snapshots on the controller, and those that [`Self::list_copies`] has found.
    pub fn catalogue(&self, seen: Option<&Observation>) -> Catalogue {
        let mut owner = self.owner.clone();
        for timer in self.timers.iter().flat_map(|timer| &timer.installed) {
            owner.identity.merge(&timer.identity);
        }
        if let Some(seen) = seen {
            owner.ids = seen.cluster_ids.iter().map(ToString::to_string).collect();
            let revisions = seen.members.iter().filter_map(|it| Some(it.status.as_ref()?.revision));
            owner.revision = revisions.max().filter(|_| seen.commits());
        }
        Catalogue::with_members(
            &self.folder,
            owner,
            &self.there,
            &self.timers.iter().filter_map(HostTimer::snapshots).collect::<Vec<_>>(),
        )
    }

    /// Downloads a snapshot with its facts and archives from a member or a location, and returns its path.
    pub async fn fetch(&self, place: &str, name: &str) -> Result<PathBuf, String> {
        let (to, failed) = (self.folder.join("fetched"), |error: std::io::Error| error.to_string());
        std::fs::DirBuilder::new().recursive(true).mode(0o700).create(&to).map_err(failed)?;

        let arrival = Arrival::begin(&to, name).map_err(failed)?;
        self.fetch_into(place, name, arrival.folder()).await?;
        arrival.finish(&to).map(|()| to.join(name)).map_err(failed)
    }

    async fn fetch_into(&self, place: &str, name: &str, to: &Path) -> Result<(), String> {
        // only root can read what a timer has saved
        let is_plain_copy =
            !name.ends_with(".age") && self.second.as_ref().is_some_and(|second| second.to_string() == place);
        let member = place.split_once(":/").filter(|(host, _)| !is_plain_copy && self.context.has_host(host));
        let Some((host, folder)) = member else {
            let fetched = tokio::task::block_in_place(|| location(&self.scope(), place).fetch(name, to));
            return fetched.map_err(|error| error.to_string());
        };
        // a snapshot can be restored without these, and the preview names what it lacks
        self.fetch_file(host, folder, &format!("{name}.json"), to).await.ok();
        let archives: Vec<String> =
            file::facts(&to.join(name)).unwrap_or_default().source.archives().map(str::to_owned).collect();
        for archive in archives {
            self.fetch_file(host, folder, &archive, to).await.ok();
        }
        self.fetch_file(host, folder, name, to).await
    }

    async fn fetch_file(&self, host: &str, folder: &str, name: &str, to: &Path) -> Result<(), String> {
        let mut part = tempfile::NamedTempFile::new_in(to).map_err(|error| error.to_string())?;
        hosts::download(&self.context, host, &format!("/{folder}/{name}"), &mut part).await?;
        part.persist(to.join(name)).map(drop).map_err(|error| error.to_string())
    }

    /// The name by which commands take a snapshot.
    pub fn name(&self, entry: &Entry) -> String {
        let second = self.second.as_ref().filter(|_| entry.is_copy).map(ToString::to_string);
        match entry.on_member.clone().or(second) {
            // `HOST:` is the home folder
            Some(host) if host.ends_with(':') => format!("{host}./{}", entry.name),
            Some(folder) => format!("{}/{}", folder.trim_end_matches('/'), entry.name),
            None => relative(&self.folder.join(&entry.name)),
        }
    }

    /// The most important one, of the members' timers, of the files, or of the vault with the keys.
    pub fn report(&self, all: &Catalogue) -> Option<Report> {
        let vault = vault::report(&self.scope(), &self.context.run.shared.vault);
        self.report_on_snapshots(all).into_iter().chain(vault).min_by_key(|(_, is_certain, _)| !is_certain)
    }

    /// The same for `doctor`, whose cures remove the cause. Another run of a timer that has failed does not.
    pub fn diagnosis(&self, all: &Catalogue) -> Option<Report> {
        let (why, is_certain, cure) = self.report(all)?;
        let has_failed =
            self.timers.iter().flat_map(|timer| &timer.installed).any(|timer| timer.error.is_some());
        Some(match cure {
            Some(Cure::Configure(_)) if has_failed => (
                format!("{why}. Once that cause is removed, `{SYNC}` runs the timer again"),
                is_certain,
                None,
            ),
            cure => (why, is_certain, cure),
        })
    }

    /// The timers that should run. That of a drained host rests with its member, and its snapshots still count.
    fn timers_in_service(&self) -> Vec<HostTimer> {
        self.timers.iter().filter(|it| self.context.memory.drains.of(&it.host).is_none()).cloned().collect()
    }

    fn report_on_snapshots(&self, all: &Catalogue) -> Option<Report> {
        let describe = |trouble: Trouble| {
            // `sync` sets up the timers of the members again
            let cure =
                if matches!(trouble, Trouble::Timer(_)) { Cure::Configure(Vec::new()) } else { Cure::Backup };
            (trouble.to_string(), is_failure(&trouble, &self.timers), Some(cure))
        };
        if self.may_find_timers() {
            return report_on_found(&self.timers_in_service(), all)
                .or_else(|| self.trouble_of_files(all).map(describe));
        }
        self.trouble(all).map(describe)
    }

    fn trouble(&self, all: &Catalogue) -> Option<Trouble> {
        let timers = self.timers_in_service();
        let keys = timers.iter().find(|timer| timer.wanted.has_archives()).and_then(|timer| {
            let tar = Keys::collect(&self.keys).ok()?.tar().ok()??;
            Some(archive::name_for_age(&self.owner.name, &tar, &timer.wanted.recipients, false))
        });
        let invalid = self.policies().err().map(TimerFault::Invalid);
        let fault =
            invalid.or_else(|| TimerFault::of(&timers, keys.as_deref(), all, self.unlisted.is_none()));
        let is_plain = |timer: &&HostTimer| {
            timer.installed.as_ref().is_some_and(|it| !it.encrypts())
                && policy::demands_encryption(&self.context.scope(&timer.host))
        };
        let plain: Vec<&str> = timers.iter().filter(is_plain).map(|timer| timer.host.as_str()).collect();
        fault
            .into_iter()
            .chain((!plain.is_empty()).then(|| TimerFault::Plain(plain.join(", "))))
            .map(Trouble::Timer)
            .chain(self.trouble_of_files(all))
            .min_by_key(|trouble| !is_failure(trouble, &self.timers))
    }

    fn trouble_of_files(&self, all: &Catalogue) -> Option<Trouble> {
        let second = self.second.as_ref().filter(|_| self.listed.is_some()).map(ToString::to_string);
        // with `status --watch`, the listing can be older than the last backup
        let is_outdated = |at: Instant| {
            at.elapsed() > FOR_REPORT
                && all.originals().any(|it| it.is_usable() && it.age() < at.elapsed() + FRESH)
        };
        Trouble::of(all, second.as_deref().map(|to| (to, self.unlisted.as_deref())))
            .filter(|it| !(matches!(it, Trouble::CopyMissing { .. }) && self.listed.is_some_and(is_outdated)))
    }

    /// Adds to the planner's inventory whether the cluster has existed before.
    pub fn inform(&self, mut inventory: Inventory) -> Inventory {
        if self.may_create {
            return inventory;
        }
        let all = self.catalogue(None);
        (inventory.evidence.former_name, inventory.evidence.former_hosts) = match self.former_name(&all) {
            Some((name, hosts)) => (Some(name), hosts),
            None => (None, self.former_hosts(&all)),
        };
        let snapshot = all.sign_of_life().map(|it| quorate_value::quote::shell(&self.name(it)));
        Inventory { snapshot, unlisted: self.unlisted().filter(|_| all.entries.is_empty()), ..inventory }
    }

    /// The same for a report, with all that speaks against the members' answers.
    pub async fn with_evidence(
        &mut self,
        inventory: Inventory,
        (facts, seen): (&Facts, &Observation),
        reach: &ClusterConnections,
    ) -> Inventory {
        let mut inventory = self.inform(inventory);
        inventory.evidence.restoring = self.restoring(facts);
        inventory.evidence.other_run = Box::pin(lock::other_run(reach, seen)).await;
        // that run may be replacing the data
        if inventory.evidence.other_run.is_none() {
            inventory.evidence.other_data = Box::pin(self.other_data(seen)).await;
            self.remember(seen);
        }
        inventory
    }

    /// The same after a look at the off-site location, if no host has data of a cluster that has served.
    pub async fn complete(&mut self, mut inventory: Inventory, facts: &Facts) -> Inventory {
        inventory.evidence.restoring = self.restoring(facts);
        let mut data = facts.hosts.values().filter_map(|host| host.data.as_ref());
        let has_data = data.any(|it| it.damage.is_none() && it.log.as_ref().is_some_and(|log| log.term > 1));
        if has_data || facts.hosts.is_empty() || facts.cluster.commits() || self.may_create {
            return inventory;
        }
        self.list_copies(FOR_DECISION).await;
        self.inform(inventory)
    }

    /// A warning if the off-site location has snapshots of a cluster on other hosts. That can be the same cluster, if all
    /// its hosts were replaced.
    pub fn namesake(&self) -> Option<String> {
        let all = self.knows_copies().then(|| self.catalogue(None))?;
        let other = all.copies().find(|it| it.origin == Origin::Other)?;
        Some(format!(
            "WARNING: the new cluster is empty. If it replaces the one of the same name at {}, restore {}",
            other.facts.source.peers.join(", "),
            self.name(other)
        ))
    }
}

/// The format that the variables of a host ask for.
pub fn usual_format(scope: &TaskScope) -> Result<Format, String> {
    let passphrase = path(scope, "etcd_backup_passphrase").map(|file| file::read_passphrase(&file));
    Ok(Format {
        compress: flag(scope, "etcd_backup_compress"),
        passphrase: passphrase.transpose().map_err(|error| error.to_string())?,
        recipients: policy::recipients(scope)?,
    })
}

/// Adds the private keys in `etcd_backup_identity` if this file is encrypted with age, and returns whether it has.
pub fn add_identity(secrets: &mut VaultSecrets, scope: &TaskScope, of: &Path) -> std::io::Result<bool> {
    let needs_key = || {
        of.is_file()
            && std::fs::File::open(of)
                .and_then(|mut file| file::head(&mut file))
                .is_ok_and(|head| head == file::AGE)
    };
    let Some(identity) = path(scope, "etcd_backup_identity").filter(|_| needs_key()) else {
        return Ok(false);
    };
    let content = std::fs::read(&identity).map(zeroize::Zeroizing::new);
    let secret = content.and_then(|content| VaultPassword::new(&content).map_err(std::io::Error::other));
    let failed = |error| {
        std::io::Error::other(format!(
            "cannot use the private key in {} (etcd_backup_identity): {error}",
            identity.display()
        ))
    };
    secrets.push("default", secret.map_err(failed)?);
    Ok(true)
}

/// The folder and the name of a snapshot in S3 or on another host; `None` for a file on the controller.
pub fn remote(name: &str) -> Option<(&str, &str)> {
    let has_host = name.split('/').next().is_some_and(|first| first.contains(':'));
    name.rsplit_once('/').filter(|_| has_host && !Path::new(name).exists())
}

/// The host and port of a peer URL; `None` if every host has this address.
pub fn address(peer: &Endpoint) -> Option<String> {
    (!quorate_doctor::setup::is_loopback(peer)).then(|| peer.address().to_string())
}

/// A variable with a path on the controller, unless it is empty.
pub fn path(scope: &TaskScope, name: &str) -> Option<PathBuf> {
    let path = text(scope, name).filter(|it| !it.is_empty())?;
    Some(
        path.strip_prefix("~/")
            .map_or_else(|| PathBuf::from(&path), |rest| quorate_playbook::home().join(rest)),
    )
}

/// A path relative to the working directory, if it is below it.
pub fn relative(path: &Path) -> String {
    let here = std::env::current_dir().unwrap_or_default();
    let full = std::path::absolute(path).unwrap_or_else(|_| path.to_path_buf());
    full.strip_prefix(here).unwrap_or(&full).display().to_string()
}

/// A location with the inventory's settings for S3.
pub fn location(scope: &TaskScope, place: &str) -> Location {
    let s3 = s3_settings(scope, |name| text(scope, &format!("etcd_backup_s3_{name}")).unwrap_or_default());
    Location::new(place, &s3, Vec::new())
}

/// The settings with the names `endpoint`, `region`, `access_key`, `secret_key` and `ca_file`, and the inventory's options.
pub fn s3_settings(scope: &TaskScope, setting: impl Fn(&str) -> String) -> S3Settings {
    let [endpoint, region, access_key, secret_key, ca_file] =
        ["endpoint", "region", "access_key", "secret_key", "ca_file"].map(setting);
    let given = value(scope, "etcd_backup_s3_options");
    let options = given.iter().filter_map(Value::as_dict).flat_map(|all| all.iter());
    let options = options.map(|(name, value)| (name.json_text().into_owned(), str_of(value))).collect();
    S3Settings { endpoint, region, access_key, secret_key, ca_file, options }
}

/// The time in a file's name. The time of the file itself changes when it is copied or decrypted.
pub fn saved_at(path: &Path) -> Option<jiff::Timestamp> {
    let name = path.file_name()?.to_str()?;
    let stamp = name.split_once(".db")?.0.rsplit('-').next()?;
    jiff::civil::DateTime::strptime("%Y%m%dT%H%M%SZ", stamp)
        .ok()?
        .to_zoned_datetime(jiff::tz::TimeZone::UTC)
        .ok()
        .map(|at| at.timestamp())
}
