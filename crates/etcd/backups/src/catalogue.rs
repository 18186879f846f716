//! What is known about the snapshots with a cluster's name, on the controller, in the off-site location, and on the
//! members.
//!
//! In: the files with their [`Facts`], and the cluster as its inventory describes it. Out: whose each snapshot is, which
//! one is the newest, and which ones have expired. Many clusters have the same name, so a name decides nothing.
//!
//! **Invariants:** only a snapshot that is known to be the cluster's own expires, and only for an intact one of the same
//! cluster. The newest verified one never does. A stray one displaces no other, and is never advised.

use crate::file::{self, Facts};
use crate::identity::{Event, Identity, Sighting};
use crate::retention::Retention;
use jiff::{SignedDuration, Timestamp};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// How far the time in a name may be ahead of this clock, or of the name of its original.
pub(crate) const SKEW: SignedDuration = SignedDuration::from_mins(2);
/// The ID of every cluster that was started with etcd's default settings.
const DEFAULT_ID: &str = "cdf818194e3a8c32";

/// The cluster whose snapshots are wanted.
#[derive(Debug, Clone, Default)]
pub struct Owner {
    /// Its name.
    pub name: String,
    /// The peer addresses in its inventory. Without any, all snapshots on the controller are its own.
    pub peers: Vec<String>,
    /// The hash of the project's CA, if the controller has one.
    pub ca: Option<String>,
    /// The cluster IDs that its members report; empty if none answers.
    pub ids: Vec<String>,
    /// The highest revision that they report.
    pub revision: Option<i64>,
    /// What the project and the hosts know about its life. A [`Catalogue`] adds what its snapshots show.
    pub identity: Identity,
}

/// Whose a snapshot is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Origin {
    /// It is from this cluster, possibly from before a restore or a rebuild.
    Own,
    /// Its facts are missing, or do not decide it.
    Unknown,
    /// It is from a cluster on other hosts.
    Other,
}

/// Why a snapshot does not count as a backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub enum Flaw {
    /// Its age is unknown.
    #[error("dated in the future")]
    Future,
    /// Its member was cut off from the others, and an earlier snapshot has later writes.
    #[error("behind the cluster")]
    Outdated,
    /// The member's store was damaged.
    #[error("damaged")]
    Damaged,
    /// The file does not have the size with which it was saved.
    #[error("truncated")]
    Truncated,
}

/// A snapshot file.
#[derive(Debug, Clone)]
#[expect(clippy::struct_excessive_bools, reason = "independent properties of a file")]
pub struct Entry {
    /// The name of the file.
    pub name: String,
    /// The time in its name.
    pub time: Timestamp,
    /// The size of the file.
    pub bytes: u64,
    /// The facts beside it; empty if there are none.
    pub facts: Facts,
    /// Whether it is in the off-site location or on a member.
    pub is_copy: bool,
    /// `HOST:FOLDER`, if it is on a member.
    pub on_member: Option<String>,
    /// Whether it was saved before a purge. It never expires then.
    pub is_purged: bool,
    /// Whether it is encrypted.
    pub is_encrypted: bool,
    /// Whether it has other data than the cluster had before, although no new life has begun.
    pub is_stray: bool,
    /// Whose it is.
    pub origin: Origin,
    /// What is wrong with it.
    pub flaw: Option<Flaw>,
}

impl Entry {
    /// The time since it was saved; zero if that is in the future.
    pub fn age(&self) -> Duration {
        Timestamp::now().duration_since(self.time).try_into().unwrap_or_default()
    }

    /// Whether it is intact, and may be the cluster's own.
    pub fn is_usable(&self) -> bool {
        self.flaw.is_none() && self.origin != Origin::Other
    }

    /// What it shows about its cluster. A member without a quorum may be any number of revisions behind.
    fn sighting(&self) -> Option<Sighting> {
        let (time, Facts { cluster, revision, no_quorum, .. }) = (self.time.as_second(), &self.facts);
        if self.is_purged {
            return Some(Sighting { time, event: Event::Purged, ..Sighting::default() });
        }
        (!no_quorum).then(|| Sighting { time, event: Event::Seen, id: cluster.clone(), revision: *revision })
    }

    /// A copy has a later name than its original if that name was taken.
    pub(crate) fn is_copy_of(&self, original: &Entry) -> bool {
        let (hash, later) = (&self.facts.sha256, self.time.duration_since(original.time));
        if hash.is_empty() || original.facts.sha256.is_empty() {
            return self.name == original.name;
        }
        *hash == original.facts.sha256 && (SignedDuration::ZERO..SKEW).contains(&later)
    }
}

/// The content of the off-site location, or of a member's folder.
#[derive(Debug, Clone, Default, serde::Serialize, serde::Deserialize)]
pub struct Listing {
    /// The names and sizes of all files.
    pub(crate) files: BTreeMap<String, u64>,
    /// The facts, by the name of their snapshot.
    pub(crate) facts: BTreeMap<String, Facts>,
}

/// The snapshots with a cluster's name.
#[derive(Debug, Clone)]
pub struct Catalogue {
    /// The folder on the controller.
    pub folder: PathBuf,
    /// The cluster.
    pub owner: Owner,
    /// The newest first, and an original before a copy of the same time.
    pub entries: Vec<Entry>,
}

impl Catalogue {
    /// Reads the folder on the controller, and adds the snapshots that are `there`.
    pub fn read(folder: &Path, owner: Owner, there: &Listing) -> Self {
        Self::with_members(folder, owner, there, &[])
    }

    /// The same, and the snapshots that only members have. Each listing comes with its `HOST:FOLDER`.
    pub fn with_members(
        folder: &Path,
        owner: Owner,
        there: &Listing,
        members: &[(String, &Listing)],
    ) -> Self {
        let (here, latest) = (file::files_in(folder).unwrap_or_default(), Timestamp::now() + SKEW);
        let entry = |(name, bytes): (&String, &u64), listing: Option<&Listing>| {
            let is_copy = listing.is_some();
            let purged = file::time_in(name, &format!("{}-purged", owner.name));
            let (time, path) = (file::time_in(name, &owner.name).or(purged)?, folder.join(name));
            let facts =
                listing.map_or_else(|| file::facts(&path), |listing| listing.facts.get(name).cloned());
            let facts = facts.unwrap_or_default();
            let was_encrypted = path.extension().is_some_and(|end| end == "vault" || end == "age");
            let is_encrypted = was_encrypted && (is_copy || file::is_encrypted(&path).unwrap_or(true));
            let is_decrypted = was_encrypted && !is_encrypted && *bytes > 0;
            let flaws = [
                (facts.file_bytes.is_some_and(|saved| saved != *bytes) && !is_decrypted, Flaw::Truncated),
                (facts.damage.is_some(), Flaw::Damaged),
                (time > latest, Flaw::Future),
            ];
            let flaw = flaws.into_iter().find_map(|(applies, flaw)| applies.then_some(flaw));
            let (name, is_purged, origin) = (name.clone(), purged.is_some(), Origin::Unknown);
            Some(Entry {
                name,
                time,
                bytes: *bytes,
                facts,
                is_copy,
                on_member: None,
                is_purged,
                is_encrypted,
                is_stray: false,
                origin,
                flaw,
            })
        };
        let mut entries: Vec<Entry> =
            there.files.iter().filter_map(|file| entry(file, Some(there))).collect();
        for (place, listing) in members {
            for found in listing.files.iter().filter_map(|file| entry(file, Some(listing))) {
                if !entries.iter().any(|copy| copy.is_copy_of(&found) && copy.bytes == found.bytes) {
                    entries.push(Entry { on_member: Some(place.clone()), ..found });
                }
            }
        }
        entries.extend(here.iter().filter_map(|file| entry(file, None)));
        entries.sort_by_key(|it| (std::cmp::Reverse(it.time), it.is_copy, !it.is_purged, !it.is_encrypted));
        let mut catalogue = Self { folder: folder.to_owned(), owner, entries };
        // each snapshot that is recognised adds an ID and a CA by which others are
        while catalogue.recognise() {}
        catalogue.find_strays();
        let mut reached = 0;
        for entry in catalogue.entries.iter_mut().rev().filter(|entry| entry.is_usable() && !entry.is_stray) {
            if entry.facts.no_quorum && entry.facts.revision < reached {
                entry.flaw = Some(Flaw::Outdated);
            } else {
                reached = entry.facts.revision;
            }
        }
        catalogue
    }

    /// Snapshots that may be of other projects are compared only with those that have the same CA.
    fn find_strays(&mut self) {
        let project = |it: &Entry| (it.origin != Origin::Own).then(|| it.facts.source.ca.clone());
        let mut known = BTreeMap::from([(None, std::mem::take(&mut self.owner.identity))]);
        for entry in self.entries.iter().filter(|it| it.is_usable()) {
            let identity = known.entry(project(entry)).or_default();
            identity.merge(&entry.facts.source.identity);
            entry.sighting().into_iter().for_each(|sighting| identity.add(sighting));
        }
        for (owner, identity) in &known {
            let strays = identity.strays();
            for entry in self.entries.iter_mut().filter(|it| it.is_usable() && project(it) == *owner) {
                entry.is_stray = entry.sighting().is_some_and(|sighting| strays.contains(&sighting));
            }
        }
        self.owner.identity = known.remove(&None).unwrap_or_default();
    }

    fn recognise(&mut self) -> bool {
        let before = self.own().count();
        for at in 0..self.entries.len() {
            let entry = &self.entries[at];
            if entry.origin != Origin::Own {
                self.entries[at].origin = self.origin(&entry.facts, entry.is_copy);
            }
        }
        self.own().count() > before
    }

    fn own(&self) -> impl Iterator<Item = &Entry> {
        self.entries.iter().filter(|it| it.origin == Origin::Own)
    }

    /// Whose a snapshot with these facts is. A cluster keeps its ID when its members move, and most of its addresses
    /// when it is restored.
    pub fn origin(&self, facts: &Facts, is_copy: bool) -> Origin {
        let (Owner { peers, ids, ca, .. }, theirs) = (&self.owner, &facts.source);
        if !is_copy && (peers.is_empty() || facts.cluster.is_empty() && theirs.peers.is_empty()) {
            return Origin::Own;
        }
        let has_id = !["", DEFAULT_ID].contains(&facts.cluster.as_str())
            && (ids.contains(&facts.cluster) || self.own().any(|it| it.facts.cluster == facts.cluster));
        let shared = theirs.peers.iter().filter(|peer| peers.contains(peer)).count();
        if has_id || 2 * shared > peers.len().min(theirs.peers.len()) {
            // projects in separate networks can have the same addresses, and with them the same ID
            let has_ca = theirs.ca.is_none()
                || theirs.ca == *ca
                || self.own().any(|it| it.facts.source.ca == theirs.ca);
            if has_ca || !is_copy { Origin::Own } else { Origin::Unknown }
        } else if theirs.peers.is_empty() || shared > 0 {
            Origin::Unknown
        } else {
            Origin::Other
        }
    }

    /// The snapshots on the controller.
    pub fn originals(&self) -> impl Iterator<Item = &Entry> {
        self.entries.iter().filter(|it| !it.is_copy)
    }

    /// The snapshots in the off-site location.
    pub fn copies(&self) -> impl Iterator<Item = &Entry> {
        self.entries.iter().filter(|it| it.is_copy && it.on_member.is_none())
    }

    /// The copy of a snapshot, intact or not.
    pub fn copy_of(&self, original: &Entry) -> Option<&Entry> {
        self.copies().filter(|it| it.is_copy_of(original)).last()
    }

    /// The usable snapshots since the cluster's last restore or rebuild. A restore changes its ID. A rebuild does not,
    /// but follows a purge, and its revisions begin again. If no member answers, all usable ones.
    pub fn of_this_life(&self) -> impl Iterator<Item = &Entry> {
        let Owner { ids, revision, .. } = &self.owner;
        let usable = self.entries.iter().filter(|it| it.is_usable());
        usable
            .filter(|it| ids.is_empty() || ids.contains(&it.facts.cluster))
            .take_while(|it| ids.is_empty() || !it.is_purged)
            .filter(|it| revision.is_none_or(|now| it.facts.revision <= now))
    }

    /// The snapshot to restore: the newest one that is not stray. A controller that has snapshots of the cluster
    /// recognises the later ones, so it prefers those, unless all that it has are empty.
    pub fn best(&self) -> Option<&Entry> {
        let is_empty = |it: &Entry| it.facts.revision == 1;
        let knows_own = self.own().any(|it| !it.is_copy);
        let has_data = self.own().any(|it| !is_empty(it) && !it.is_copy);
        let intact =
            self.entries.iter().filter(|it| it.flaw <= Some(Flaw::Future) && it.origin != Origin::Other);
        let rank = |it: &&Entry| (!has_data && is_empty(it), knows_own && it.origin != Origin::Own, it.flaw);
        intact.filter(|it| !it.is_stray).min_by_key(rank)
    }

    /// A snapshot that shows that the cluster has existed, unless it was purged since. If the inventory has only new
    /// hosts, any snapshot of the project does.
    pub fn sign_of_life(&self) -> Option<&Entry> {
        let is_of_project = |it: &&Entry| {
            !it.is_copy
                || it.origin != Origin::Other
                || self.owner.ca.is_some() && it.facts.source.ca == self.owner.ca
        };
        self.best().or_else(|| self.entries.iter().find(is_of_project)).filter(|it| !it.is_purged)
    }

    /// Whether the cluster's snapshots are meant to be encrypted: one is, and no plain one has been copied since.
    pub fn is_encrypted(&self) -> bool {
        let decides =
            |it: &&Entry| it.is_usable() && (it.is_encrypted || it.is_copy && it.origin == Origin::Own);
        self.entries.iter().find(decides).is_some_and(|it| it.is_encrypted)
    }
}

/// Those of the snapshots of one location that have expired, the newest first.
pub fn expired<'a>(entries: impl Iterator<Item = &'a Entry>, retention: &Retention) -> Vec<&'a Entry> {
    let mut own: Vec<&Entry> = entries.filter(|it| it.origin == Origin::Own && !it.is_purged).collect();
    own.sort_by_key(|it| std::cmp::Reverse(it.time));
    let is_astray = own.iter().find(|it| it.flaw.is_none()).is_some_and(|it| it.is_stray);
    let intact = own.iter().copied().filter(|it| it.flaw.is_none() && !it.is_stray);
    let (mut kept, _) = retention.split(intact.clone().map(|it| (it.time, &it.name)).collect());
    kept.extend(intact.clone().find(|it| it.facts.verified).map(|it| &it.name));
    // a part of a damaged one can still be read, so it stays as long as an older one does
    let oldest = intact.filter(|it| kept.contains(&&it.name)).map(|it| it.time).min();
    // so does a stray one that is among the newest of its kind, since clients may have written to its cluster
    let strays = own.iter().filter(|it| it.is_stray && Some(it.time) >= oldest);
    kept.extend(retention.split(strays.map(|it| (it.time, &it.name)).collect()).0);
    own.retain(|it| it.is_stray || !is_astray);
    own.retain(|it| !kept.contains(&&it.name) && (it.flaw.is_none() || Some(it.time) < oldest));
    own
}
