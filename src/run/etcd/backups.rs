//! The backups of a cluster as its inventory describes them: both locations, and the project's keys.
//!
//! **Invariant:** a second location that cannot be listed never counts as empty.
//!
//! Not here: whose a snapshot is, and which ones are copied and deleted (`quorate_store`).

use super::clients::certificates::project;
use super::inventory::unless_off;
use crate::run::guard::cluster::{Cluster, GuardContext, flag, text};
use crate::vars::TaskScope;
use quorate_agent::protocol::{hash_of, hex};
use quorate_etcd::{Endpoint, Observation, SpecMember};
use quorate_planner::{Facts, Inventory};
use quorate_store::catalogue::{Catalogue, Entry, Listing, Origin, Owner};
use quorate_store::copies::Trouble;
use quorate_store::file::Source;
use quorate_store::keys::Keys;
use quorate_store::location::{Location, S3Settings};
use quorate_vault::VaultPassword;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long a report waits for the second location.
pub(crate) const FOR_REPORT: Duration = Duration::from_secs(8);
/// How long a decision does.
pub(crate) const FOR_DECISION: Duration = Duration::from_mins(2);
/// For this time, the second location is not listed again.
const FRESH: Duration = Duration::from_mins(1);

#[derive(Clone)]
pub(crate) struct Backups {
    /// The folder of the snapshots on the controller.
    pub(crate) folder: PathBuf,
    pub(crate) owner: Owner,
    /// The folders of keys and passwords; none with `etcd_backup_keys: false`.
    pub(crate) keys: Vec<(&'static str, PathBuf)>,
    /// `etcd_sync_create`: snapshots do not prevent an empty cluster.
    may_create: bool,
    second: Option<Arc<Location>>,
    /// When the second location was listed, and what it had.
    listed: Option<Instant>,
    there: Listing,
    /// Why it could not be listed.
    unlisted: Option<String>,
}

impl Backups {
    pub(crate) fn of(context: &GuardContext, cluster: &Cluster) -> Self {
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
        Self {
            folder: folder("etcd_backup_dir", &format!("files/backup/{}", cluster.name())),
            owner: Owner {
                name: cluster.name().to_owned(),
                peers: cluster.spec.members.iter().map(peer).collect(),
                ca: std::fs::read(&cluster.pki.ca).ok().map(|pem| hex(&hash_of(pem.trim_ascii())[..16])),
                ..Owner::default()
            },
            keys: if unless_off(&scope, "etcd_backup_keys") { keys } else { Vec::new() },
            may_create: flag(&scope, "etcd_sync_create"),
            second: text(&scope, "etcd_backup_copy")
                .filter(|it| !it.is_empty())
                .map(|it| location(&scope, &it).into()),
            listed: None,
            there: Listing::default(),
            unlisted: None,
        }
    }

    /// Lists the second location, unless that was just done.
    pub(crate) async fn list_copies(&mut self, limit: Duration) {
        let Some(location) =
            self.second.clone().filter(|_| self.listed.is_none_or(|at| at.elapsed() >= FRESH))
        else {
            return;
        };
        let (name, (sender, answer)) = (self.owner.name.clone(), tokio::sync::oneshot::channel());
        // a share that hangs must not keep the runtime from ending
        std::thread::spawn(move || sender.send(location.read(&name)).ok());
        self.listed = Some(Instant::now());
        (self.there, self.unlisted) = match tokio::time::timeout(limit, answer).await {
            Ok(Ok(Ok(there))) => (there, None),
            Ok(Ok(Err(error))) => (Listing::default(), Some(error.to_string())),
            _ => (Listing::default(), Some(format!("no answer within {} s", limit.as_secs()))),
        };
    }

    /// The second location and the reason, if it could not be listed.
    pub(crate) fn unlisted(&self) -> Option<String> {
        Some(format!("{}: {}", self.second.as_ref()?, self.unlisted.as_ref()?))
    }

    /// Whether the content of a second location is known.
    pub(crate) fn knows_copies(&self) -> bool {
        self.listed.is_some() && self.unlisted.is_none()
    }

    /// The snapshots on the controller, and those that [`Self::list_copies`] has found.
    pub(crate) fn catalogue(&self, seen: Option<&Observation>) -> Catalogue {
        let mut owner = self.owner.clone();
        if let Some(seen) = seen {
            owner.ids = seen.cluster_ids.iter().map(ToString::to_string).collect();
            let revisions = seen.members.iter().filter_map(|it| Some(it.status.as_ref()?.revision));
            owner.revision = revisions.max().filter(|_| seen.commits());
        }
        Catalogue::read(&self.folder, owner, &self.there)
    }

    /// The name by which commands take a snapshot.
    pub(crate) fn name(&self, entry: &Entry) -> String {
        match self.second.as_ref().filter(|_| entry.is_copy).map(ToString::to_string) {
            // `HOST:` is the home folder
            Some(host) if host.ends_with(':') => format!("{host}./{}", entry.name),
            Some(folder) => format!("{}/{}", folder.trim_end_matches('/'), entry.name),
            None => relative(&self.folder.join(&entry.name)),
        }
    }

    pub(crate) fn trouble(&self, all: &Catalogue) -> Option<Trouble> {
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
    pub(crate) fn inform(&self, inventory: Inventory) -> Inventory {
        if self.may_create {
            return inventory;
        }
        let all = self.catalogue(None);
        let snapshot = all.sign_of_life().map(|it| quorate_value::quote::shell(&self.name(it)));
        Inventory { snapshot, unlisted: self.unlisted().filter(|_| all.entries.is_empty()), ..inventory }
    }

    /// The same after a look at the second location, if no host has data of a cluster that has served.
    pub(crate) async fn complete(&mut self, inventory: Inventory, facts: &Facts) -> Inventory {
        let mut data = facts.hosts.values().filter_map(|host| host.data.as_ref());
        let has_data = data.any(|it| it.damage.is_none() && it.log.as_ref().is_some_and(|log| log.term > 1));
        if has_data || facts.hosts.is_empty() || facts.cluster.commits() || self.may_create {
            return inventory;
        }
        self.list_copies(FOR_DECISION).await;
        self.inform(inventory)
    }

    /// A warning if the second location has snapshots of a cluster on other hosts. That can be the same cluster, if all
    /// its hosts were replaced.
    pub(super) fn namesake(&self) -> Option<String> {
        let all = self.knows_copies().then(|| self.catalogue(None))?;
        let other = all.copies().find(|it| it.origin == Origin::Other)?;
        Some(format!(
            "WARNING: the new cluster is empty. If it replaces the one of the same name at {}, restore {}",
            other.facts.source.peers.join(", "),
            self.name(other)
        ))
    }

    /// What the facts of a new snapshot say about the project. With a passphrase, its keys are saved, too; if that
    /// fails, `warn` gets the reason.
    pub(crate) fn source(&self, passphrase: Option<&VaultPassword>, warn: impl FnOnce(String)) -> Source {
        let save = |secret| {
            let all = self.catalogue(None);
            let last = all.originals().filter(|it| it.is_usable()).find_map(|it| it.facts.keys());
            Keys::collect(&self.keys)?.save(&self.folder, &self.owner.name, secret, last)
        };
        let keys = passphrase.map_or(Ok(None), save).unwrap_or_else(|error| {
            warn(format!("the project's keys and passwords are not saved with this snapshot: {error}"));
            None
        });
        Source { peers: self.owner.peers.clone(), ca: self.owner.ca.clone(), keys, v2_keys: 0 }
    }
}

/// The host and port of a peer URL; `None` if every host has this address.
pub(crate) fn address(peer: &Endpoint) -> Option<String> {
    (!quorate_doctor::setup::is_loopback(peer)).then(|| peer.address().to_string())
}

/// A variable with a path on the controller, unless it is empty.
pub(crate) fn path(scope: &TaskScope, name: &str) -> Option<PathBuf> {
    let path = text(scope, name).filter(|it| !it.is_empty())?;
    Some(path.strip_prefix("~/").map_or_else(|| PathBuf::from(&path), |rest| crate::home().join(rest)))
}

/// A path relative to the working directory, if it is below it.
pub(crate) fn relative(path: &Path) -> String {
    let here = std::env::current_dir().unwrap_or_default();
    let full = std::path::absolute(path).unwrap_or_else(|_| path.to_path_buf());
    full.strip_prefix(here).unwrap_or(&full).display().to_string()
}

/// A location with the inventory's settings for S3.
pub(crate) fn location(scope: &TaskScope, place: &str) -> Location {
    let s3 = s3_settings(|name| text(scope, &format!("etcd_backup_s3_{name}")).unwrap_or_default());
    Location::new(place, &s3, Vec::new())
}

/// The settings with the names `endpoint`, `region`, `access_key`, `secret_key` and `ca_file`.
pub(crate) fn s3_settings(setting: impl Fn(&str) -> String) -> S3Settings {
    let [endpoint, region, access_key, secret_key, ca_file] =
        ["endpoint", "region", "access_key", "secret_key", "ca_file"].map(setting);
    S3Settings { endpoint, region, access_key, secret_key, ca_file }
}
