//! Keeps the off-site location up to date, and finds out when it is not.
//!
//! **Invariants:** old copies are deleted only after the new ones have arrived, and never because the controller lacks
//! them. A file there is replaced only by its intact original. No plain snapshot follows encrypted ones unasked.

use crate::catalogue::{self, Catalogue, Entry, Flaw, Listing, Origin, Owner};
use crate::file::{self, CopyAttempt};
use crate::location::{Location, without_passwords};
use crate::retention::Retention;
use crate::timer::TimerFault;
use jiff::SignedDuration;
use std::io;
use std::path::Path;

/// Operations save snapshots that only the next backup copies, so the copies may be this far behind.
const BEHIND: SignedDuration = SignedDuration::from_hours(26);

/// Why a location gets no plain snapshot, unless the user has declined encryption.
fn refusal_of_plain(to: &Location, all: &Catalogue) -> Option<io::Error> {
    let why = match (to.is_remote(), all.is_encrypted()) {
        (true, _) => "it would leave this machine",
        (false, true) => "earlier ones are",
        (false, false) => return None,
    };
    Some(io::Error::other(format!(
        "it is not encrypted, and {why}. Add --passphrase-file FILE, or set etcd_backup_passphrase in the inventory. To copy \
         plain snapshots, set etcd_backup_copy_plain: true there"
    )))
}

/// Which snapshots the off-site location gets.
#[derive(Debug, Clone, Copy, Default)]
pub struct Policy {
    /// Which ones it keeps.
    pub retention: Retention,
    /// Whether it gets plain ones. `None`: only a folder of this machine does, unless earlier ones are encrypted.
    pub plain: Option<bool>,
}

/// What [`sync`] has done and found, as names of files.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Synced {
    /// They were copied.
    pub copied: Vec<String>,
    /// They had expired there.
    pub deleted: Vec<String>,
    /// Why other expired ones are still there, as in a location that forbids deletion.
    pub undeleted: Option<String>,
    /// They were not copied, because they are not encrypted.
    pub withheld: Vec<String>,
    /// They are not encrypted, and were there already.
    pub plain_there: Vec<String>,
}

/// Copies the snapshots that the policy keeps, deletes the expired copies, and records the outcome in the facts of the
/// newest snapshot.
pub fn sync(from: &Path, owner: &Owner, to: &Location, policy: Policy, check: bool) -> io::Result<Synced> {
    let here = Catalogue::read(from, owner.clone(), &Listing::default());
    let synced = copy(from, owner, to, policy, check);
    let newest = here.originals().find(|it| is_due(it)).filter(|it| !check && !it.facts.sha256.is_empty());
    if let Some(Entry { name, facts, .. }) = newest {
        let error = synced.as_ref().err().map(|error| without_passwords(&error.to_string()));
        let copy = Some(CopyAttempt { to: to.to_string(), error });
        // the outcome of the copy matters more than its record
        file::Facts { copy, ..facts.clone() }.write(&from.join(name)).ok();
    }
    synced
}

/// Copies a snapshot with its facts and its archives of keys, whatever the retention is, and deletes nothing. It
/// replaces only the snapshot with the hash `replaced`, whose later state it is.
pub fn copy_one(
    snapshot: &Path,
    owner: &Owner,
    to: &Location,
    allows_plain: bool,
    replaced: Option<&str>,
) -> io::Result<()> {
    let from = file::folder_of(snapshot);
    let name = snapshot.file_name().unwrap_or_default().to_string_lossy();
    let there = to.read(&owner.name)?;

    let is_own = match replaced {
        // A listing has no facts of the snapshots of purges.
        Some(hash) => {
            let purged = to.read(&format!("{}-purged", owner.name))?;
            purged.facts.get(&*name).or(there.facts.get(&*name)).is_some_and(|facts| facts.sha256 == hash)
        }
        None => false,
    };
    if there.files.contains_key(&*name) && !is_own {
        return Err(io::Error::other(format!("another snapshot there has the name {name}")));
    }
    if let Some(refusal) = refusal_of_plain(to, &Catalogue::read(from, owner.clone(), &there))
        && !allows_plain
        && !file::is_encrypted(snapshot)?
    {
        return Err(refusal);
    }

    // The snapshot comes last, so that it is never there without the rest.
    let facts = file::facts(snapshot).unwrap_or_default();
    let archives = facts.source.archives().map(ToString::to_string);
    let beside = format!("{name}.json");
    for part in archives.chain([beside.clone()]) {
        let is_due = !there.files.contains_key(&part) || is_own && part == beside;
        if is_due && from.join(&part).exists() {
            to.put(&from.join(&part), &part)?;
        }
    }
    to.put(snapshot, &name)
}

fn is_due(entry: &Entry) -> bool {
    entry.is_usable() && !entry.is_purged
}

fn copy(from: &Path, owner: &Owner, to: &Location, policy: Policy, check: bool) -> io::Result<Synced> {
    let (there, here) = (to.read(&owner.name)?, file::files_in(from)?);
    let all = Catalogue::read(from, owner.clone(), &there);
    let refusal = refusal_of_plain(to, &all).filter(|_| policy.plain.is_none());
    let takes_plain = policy.plain.unwrap_or(refusal.is_none());
    let lacks = |it: &&Entry| {
        all.copy_of(it).is_none_or(|copy| copy.bytes != it.bytes || copy.facts.sha256 != it.facts.sha256)
    };
    let (mut due, withheld): (Vec<&Entry>, Vec<&Entry>) =
        all.originals().filter(|it| is_due(it)).filter(lacks).partition(|it| takes_plain || it.is_encrypted);
    let newest = all.originals().find(|it| is_due(it)).map(|it| &it.name);
    if let Some(refusal) = refusal.filter(|_| withheld.iter().any(|it| Some(&it.name) == newest)) {
        return Err(refusal);
    }
    due.retain(|it| all.copy_of(it).is_none() || has_its_hash(from, it));
    let staying = all
        .copies()
        .filter(|copy| !due.iter().any(|it| all.copy_of(it).is_some_and(|it| it.name == copy.name)));
    let expired = catalogue::expired(staying.chain(due.iter().copied()), &policy.retention);
    let has_expired = |entry: &Entry| expired.iter().any(|it| std::ptr::eq(*it, entry));
    due.retain(|it| !has_expired(it));
    // the keys of the project and of Kubernetes are encrypted, and never expire
    let is_keys = |name: &str| {
        name.starts_with("kubernetes-") && name.rsplit('.').next() == Some("keys")
            || all
                .originals()
                .any(|it| is_due(it) && it.facts.source.archives().any(|archive| archive == name))
    };
    let keys = here.iter().filter(|(name, bytes)| is_keys(name) && there.files.get(*name) < Some(bytes));
    let mut files: Vec<(&String, String)> = keys.map(|(name, _)| (name, name.clone())).collect();
    for entry in due {
        let is_free = |name: &String| {
            !there.files.contains_key(name)
                && (*name == entry.name || !here.contains_key(name))
                && files.iter().all(|(_, taken)| taken != name)
        };
        // the timers of two projects fire in the same second
        let mut names =
            (0..catalogue::SKEW.as_secs()).map(|later| file::renamed(&entry.name, entry.time, later));
        let name = all.copy_of(entry).map(|copy| copy.name.clone()).or_else(|| names.find(is_free));
        let taken =
            || io::Error::other(format!("another cluster has a snapshot with the name {} there", entry.name));
        files.push((&entry.name, name.ok_or_else(taken)?));
    }
    let is_plain =
        |it: &&Entry| !takes_plain && !it.is_encrypted && it.origin != Origin::Other && !has_expired(it);
    let mut synced = Synced {
        undeleted: None,
        copied: files.iter().map(|(_, name)| name.clone()).collect(),
        deleted: expired.iter().filter(|it| it.is_copy).map(|it| it.name.clone()).collect(),
        withheld: withheld.iter().rev().map(|it| it.name.clone()).collect(),
        plain_there: all.copies().filter(is_plain).map(|it| it.name.clone()).collect(),
    };
    if check {
        return Ok(synced);
    }
    for (original, name) in &files {
        for end in [".json", ""].iter().filter(|end| here.contains_key(&format!("{original}{end}"))) {
            let name = format!("{name}{end}");
            // a location may refuse to replace the facts of an interrupted run, or the same archive of another controller
            let is_optional =
                (!end.is_empty() || name.ends_with(".keys.age")) && there.files.contains_key(&name);
            to.put(&from.join(format!("{original}{end}")), &name)
                .or_else(|error| is_optional.then_some(()).ok_or(error))?;
        }
    }
    // the oldest first, since a lock on them ends first
    for name in std::mem::take(&mut synced.deleted).into_iter().rev() {
        let mut parts =
            [name.clone(), format!("{name}.json")].into_iter().filter(|part| there.files.contains_key(part));
        if let Err(error) = parts.try_for_each(|part| to.delete(&part)) {
            synced.undeleted =
                Some(format!("expired snapshots stay in {to}, since {name} cannot be deleted: {error}"));
            break;
        }
        synced.deleted.insert(0, name);
    }
    to.remove_parts(&owner.name);
    Ok(synced)
}

fn has_its_hash(folder: &Path, entry: &Entry) -> bool {
    file::hash_of(&folder.join(&entry.name)).is_ok_and(|hash| hash == entry.facts.sha256)
}

/// What is wrong with the backups of a cluster.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "the sentence of each variant explains it and its fields")]
pub enum Trouble {
    #[error("the last backup was not copied to {to}: {why}")]
    CopyFailed { to: String, why: String },
    #[error("the copy of {name} is missing in {to}")]
    CopyMissing { name: String, to: String },
    #[error("the newest snapshot in {place} is {flaw}: {name}")]
    Flawed { place: String, name: String, flaw: Flaw },
    #[error("the off-site location {0} has no copy of a recent snapshot")]
    Behind(String),
    #[error("cannot determine whether the off-site location {to} has a copy: {why}")]
    Unlisted { to: String, why: String },
    #[error(transparent)]
    Timer(TimerFault),
}

impl Trouble {
    /// Whether a backup is known to have failed.
    pub fn is_certain(&self) -> bool {
        !matches!(self, Self::Behind(_) | Self::Unlisted { .. } | Self::Timer(TimerFault::OldFiles(_)))
    }

    /// The most important one. `second` is the inventory's off-site location, and why it could not be listed.
    pub fn of(all: &Catalogue, second: Option<(&str, Option<&str>)>) -> Option<Self> {
        let flawed = |is_copy: bool, place: &str| {
            let counts = |it: &&Entry| {
                it.is_copy == is_copy
                    && it.origin == Origin::Own
                    && it.on_member.is_none()
                    && !matches!(it.flaw, Some(Flaw::Future | Flaw::Outdated))
            };
            let newest = all.entries.iter().find(counts)?;
            Some(Self::Flawed { place: place.into(), name: newest.name.clone(), flaw: newest.flaw? })
        };
        let copied = all.copies().find(|it| it.is_usable() && it.origin == Origin::Own).map(|it| it.time);
        let ahead: Vec<&Entry> = all
            .originals()
            .filter(|it| is_due(it))
            .take_while(|it| Some(it.time) > copied && all.copy_of(it).is_none())
            .collect();
        // a location that only a flag has named counts until the next snapshot
        let attempt = ahead.iter().enumerate().find_map(|(place, it)| {
            let attempt = it.facts.copy.as_ref()?;
            (place == 0 || second.is_some_and(|(to, _)| to == attempt.to)).then_some((&it.name, attempt))
        });
        if let Some((_, CopyAttempt { to, error: Some(why) })) = attempt {
            return Some(Self::CopyFailed { to: to.clone(), why: why.clone() });
        }
        flawed(false, "the project").or_else(|| match second? {
            (to, Some(why)) => Some(Self::Unlisted { to: to.into(), why: why.into() }),
            (to, None) => flawed(true, to).or_else(|| match attempt.filter(|(_, it)| it.to == to) {
                Some((name, _)) => Some(Self::CopyMissing { name: name.clone(), to: to.into() }),
                None => ahead
                    .first()
                    .filter(|newest| copied.is_none_or(|time| newest.time.duration_since(time) > BEHIND))
                    .map(|_| Self::Behind(to.into())),
            }),
        })
    }
}
