//! Whether log, `.snap` files and store of a member fit together, and new data from what is left if they do not.
//!
//! The rule: take the newest store that is whole, or an empty one, and the later entries of the log up to its first gap.
//! etcd replays them at its next start. As the last resort, take the pages of the store that can be read, and fill their
//! holes from the log.
//!
//! **Invariant:** the damaged files are only read, and stay on the disk. The new ones take their place in one step. A log in
//! another directory follows in a second one, and the data counts as damaged until then.

use super::bolt::remains::{self, Remains, Source, big_endian};
use super::wal::audit::Audit;
use super::wal::history::{History, LoggedMember};
use super::wal::rewrite::Entries;
use super::{bolt, wal};
use quorate_host::member::{self, SalvageSource};
use rustix::fs::{CWD, RenameFlags, renameat_with};
use rustix::io::Errno;
use std::fs::{DirBuilder, File};
use std::io;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, PermissionsExt as _, chown, symlink};
use std::path::{Path, PathBuf};

/// In the directory `member`: a backup or the store of another member, with which a salvage may begin.
pub const BASE: &str = "base.db";
/// There, too: the new log, until it is in its separate directory.
pub(crate) const PENDING: &str = "wal.pending";

/// A busy member commits to its store more often than this.
const BETWEEN_COMMITS: std::time::Duration = std::time::Duration::from_millis(120);
/// A report names so many of the keys that are in doubt.
const NAMED_KEYS: usize = 20;

/// The index of the last entry of the log that a store has.
pub fn applied(store: &Path) -> Option<u64> {
    let mut index = None;
    let read = bolt::for_each_entry(&File::open(store).ok()?, "meta", |entry| {
        index = index.or((entry.key == b"consistent_index").then(|| big_endian(entry.value)));
        Ok(())
    });
    read.ok().map(|()| index.unwrap_or(0))
}

/// Why etcd cannot start with this log, and the store in the directory `snapshots`.
pub fn damage(history: &History, log: &Path, snapshots: &Path) -> Option<String> {
    if snapshots.with_file_name(PENDING).exists() {
        return Some("its salvage was interrupted".into());
    }
    if history.damage.is_some() {
        return history.damage.clone();
    }

    let store = snapshots.join("db");
    let why = unless_changing(|| bolt::transaction(&store), || damage_of_store(history.start, log, &store))?;
    Some(format!("{}: {why}", store.display()))
}

/// What a `check` finds while the `state` of a store stays the same. A running member reuses the pages of a store, so one
/// that changes looks damaged, and is not even read. A member that crashes again and again changes it only at each start.
fn unless_changing<State: PartialEq>(
    state: impl Fn() -> State,
    check: impl Fn() -> Option<String>,
) -> Option<String> {
    for _ in 0..3 {
        let before = state();
        std::thread::sleep(BETWEEN_COMMITS);
        if state() == before {
            let why = check()?;
            if state() == before {
                return Some(why);
            }
        }
    }
    None
}

/// `start` is the index of the snapshot from which etcd would start.
fn damage_of_store(start: u64, log: &Path, store: &Path) -> Option<String> {
    // etcd puts the store that the leader has sent in place when it starts
    let has_received = store.with_file_name(format!("{start:016x}.snap.db")).exists();
    let fits = |file: File| remains::verify(&file).map(|store| Entries::read(log).fit(&store));

    match File::open(store).and_then(fits) {
        // etcd rebuilds it from a log that has all entries
        Err(error) if error.kind() == io::ErrorKind::NotFound && start == 0 => None,
        Err(error) => Some(error.to_string()),
        Ok(false) => Some("it lacks writes, as if some of its blocks were older than the others".into()),
        Ok(true) => applied(store).filter(|applied| *applied < start && !has_received).map(|applied| {
            format!("it ends at entry {applied}, before the newest .snap file at entry {start}")
        }),
    }
}

/// Whether a stopped member could start alone, and would apply its next write.
pub fn is_sound(member: &Path, log: &Path) -> bool {
    let snapshots = member.join("snap");
    wal::history::read(log, &snapshots).is_ok_and(|history| {
        damage(&history, log, &snapshots).is_none()
            && applied(&snapshots.join("db")) <= Some(history.end.index)
    })
}

/// The lowest and the highest revision that a stopped member may reach with its log. `None` if its store is damaged.
pub fn logged_revisions(store: &Path, log: &Path) -> Option<(u64, u64)> {
    let file = File::open(store).ok();
    let store = file.as_ref().map(remains::verify).transpose().ok()?;
    Some(Entries::read(log).last_revision(store.as_ref()))
}

/// What is left of a member's data.
pub struct Salvage<'a> {
    member: &'a Path,
    log: &'a Path,
    store: Option<Remains<'a>>,
    /// Whether that is [`BASE`].
    is_base: bool,
    entries: Entries,
    /// What the comparison of that store with the log has left open.
    audit: Audit,
}

impl Salvage<'_> {
    /// Examines the directory `member`, and passes the result to `work`. `None` if nothing can be read. `name` finds the
    /// member in the store if the log does not say whose it is.
    pub fn with<T>(member: &Path, log: &Path, name: &str, work: impl FnOnce(&Salvage<'_>) -> T) -> Option<T> {
        let pending = member.join(PENDING);
        let mut entries = Entries::read(if pending.exists() { &pending } else { log });
        let [file, base] = ["snap/db", BASE].map(|name| File::open(member.join(name)).ok());
        let is_valid = |store: &Remains<'_>| (1..1 << 62).contains(&store.applied());
        let store =
            file.as_ref().and_then(|file| Remains::of(file, |store| entries.fit(store))).filter(is_valid);
        let base =
            base.as_ref().and_then(|file| Remains::of(file, |store| entries.lead_to(store))).filter(is_valid);
        if entries.seen.member == 0 {
            let listed: Vec<_> = store.as_ref()?.bucket("members").collect();
            let (id, _) =
                listed.iter().find(|(_, it)| LoggedMember::parse(it).name == name).or(listed.first())?;
            entries.seen.member = u64::from_str_radix(std::str::from_utf8(id).ok()?, 16).ok()?;
            entries.seen.cluster = entries.seen.member;
        }
        let from_start = entries.reach(0);
        let store = store
            .filter(|it| (entries.reach(it.applied()), it.source == Source::Newest) > (from_start, false));
        let keeps = |store: &Remains<'_>| (entries.reach(store.applied()), store.source != Source::Pages);
        let kept = store.as_ref().map_or((from_start, true), keeps);
        let base = base.filter(|base| base.source != Source::Pages && keeps(base) > kept);
        let is_base = base.is_some();
        let mut store = base.or(store);
        if store.is_none() && from_start == 0 {
            return None;
        }

        let mut audit = Audit::default();
        if let Some(store) = &mut store {
            audit = Audit::of(&entries, store);
            audit.amend(store);
        }
        Some(work(&Salvage { member, log, store, is_base, entries, audit }))
    }

    /// The fields of `quorate_planner::facts::Salvage`.
    pub fn describe(&self) -> member::Salvage {
        let source = match self.store.as_ref().map(|it| it.source) {
            _ if self.is_base => SalvageSource::Base,
            Some(Source::Newest) => SalvageSource::Store,
            Some(Source::Previous) => SalvageSource::PreviousStore,
            Some(Source::Pages) => SalvageSource::Pages,
            None => SalvageSource::Log,
        };
        let (applied, revision) = self.store.as_ref().map_or((0, 1), |it| (it.applied(), it.revision));
        let index = self.entries.reach(applied);
        let stored = self::applied(&self.member.join("snap/db")).unwrap_or(0);
        let (lowest, highest) = self.entries.last_revision(self.store.as_ref());
        let size = std::fs::metadata(self.member.join(if self.is_base { BASE } else { "snap/db" }))
            .map_or(0, |it| it.len());
        let lost = self.entries.seen.index.max(stored).saturating_sub(index);
        member::Salvage {
            source,
            revision,
            replayed: index - applied,
            lowest,
            highest,
            index,
            lost,
            size,
            doubts: self.doubts(),
        }
    }

    fn doubts(&self) -> member::SalvageDoubts {
        member::SalvageDoubts {
            revisions: self
                .audit
                .lost
                .iter()
                .map(|&(first, last)| (first, (last != u64::MAX).then_some(last)))
                .collect(),
            first_keys: self.keys_in_doubt().take(NAMED_KEYS).collect(),
            keys: self.audit.in_doubt.len(),
            short_leases: self.audit.short_leases,
            is_end_unchecked: self.store.is_some() && !self.is_base && !self.audit.has_checked_end,
        }
    }

    fn keys_in_doubt(&self) -> impl Iterator<Item = String> {
        self.audit.in_doubt.iter().map(|name| name.escape_ascii().to_string())
    }

    fn named(&self, what: &str) -> PathBuf {
        self.member.with_extension(format!("{what}-{}", jiff::Timestamp::now().strftime("%Y%m%dT%H%M%SZ")))
    }

    /// Writes the new data, gives it to `try_out`, and deletes it.
    pub fn rehearse<T>(&self, try_out: impl FnOnce(&Path) -> io::Result<T>) -> io::Result<T> {
        let new = self.named("salvage");
        DirBuilder::new().mode(0o700).create(&new)?;
        let result = self.write(&new).and_then(|()| try_out(&new));
        std::fs::remove_dir_all(&new).and(result)
    }

    /// Writes the new data, lets `finish` change it, and puts it in place. Also returns where the damaged files are.
    pub fn carry_out<T>(&self, finish: impl FnOnce(&Path) -> io::Result<T>) -> io::Result<(T, PathBuf)> {
        let (new, kept) = (self.named("salvage"), self.named("damaged"));
        DirBuilder::new().mode(0o700).create(&new)?;
        let link = std::fs::read_link(self.member.join("wal")).ok();
        let is_apart = self.log != self.member.join("wal") || link.is_some();
        let set_apart = || {
            if is_apart {
                std::fs::rename(new.join("wal"), new.join(PENDING))?;
            }
            link.iter().try_for_each(|target| symlink(target, new.join("wal")))?;
            File::open(&new)?.sync_all()
        };
        let result = self
            .write(&new)
            .and_then(|()| finish(&new))
            .and_then(|result| set_apart().map(|()| result))
            .inspect_err(|_| drop(std::fs::remove_dir_all(&new)))?;
        match renameat_with(CWD, &new, CWD, self.member, RenameFlags::EXCHANGE) {
            // this file system cannot do it in one step
            Err(Errno::INVAL | Errno::NOSYS) => {
                std::fs::rename(self.member, &kept).and_then(|()| std::fs::rename(&new, self.member))?;
            }
            exchanged => exchanged.map_err(io::Error::from).and_then(|()| std::fs::rename(&new, &kept))?,
        }
        File::open(self.member.join(".."))?.sync_all()?;
        if is_apart {
            self.replace_log(&self.log.join(kept.extension().unwrap_or_default()))?;
        }
        Ok((result, kept))
    }

    /// Moves the new log into its separate directory, which may be a mount point, and the damaged one to `kept`. The
    /// directory always has a log, since etcd would create a cluster without one.
    fn replace_log(&self, kept: &Path) -> io::Result<()> {
        let (pending, part) = (self.member.join(PENDING), self.log.join("salvage.part"));
        let inside = |directory: &Path, file: &Path| directory.join(file.file_name().unwrap_or_default());
        let mut old = wal::segments(self.log)?;
        DirBuilder::new().mode(0o700).create(kept)?;
        old.iter().try_for_each(|file| std::fs::hard_link(file, inside(kept, file)))?;
        File::open(kept)?.sync_all()?;
        for file in wal::segments(&pending)? {
            let (owner, place) = (file.metadata()?, inside(self.log, &file));
            std::fs::copy(&file, &part)?;
            chown(&part, Some(owner.uid()), Some(owner.gid()))?;
            File::open(&part)?.sync_all()?;
            std::fs::rename(&part, &place)?;
            old.retain(|file| *file != place);
        }
        old.iter().try_for_each(std::fs::remove_file)?;
        File::open(self.log)?.sync_all()?;
        let done = pending.with_extension("done");
        std::fs::rename(pending, &done)?;
        File::open(self.member)?.sync_all()?;
        std::fs::remove_dir_all(done)
    }

    fn write(&self, new: &Path) -> io::Result<()> {
        fill(new, self.member, || {
            if !self.audit.in_doubt.is_empty() {
                let lines: String = self.keys_in_doubt().map(|name| name + "\n").collect();
                std::fs::write(new.join(member::KEYS_IN_DOUBT), lines)?;
            }
            if let Some(store) = &self.store {
                store.copy(&File::create_new(new.join("snap/db"))?)?;
            }
            self.entries.write(self.store.as_ref(), &self.member.join("snap"), new)
        })
    }
}

/// Creates the directories of a member's data in `new`, lets `write` fill them, and gives all to the owner of `like`.
pub fn fill(new: &Path, like: &Path, write: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
    let directories = [new.join("wal"), new.join("snap"), new.to_owned()];
    directories.iter().try_for_each(|path| DirBuilder::new().recursive(true).mode(0o700).create(path))?;
    write()?;
    let owner = std::fs::metadata(like)?;
    // in a pod, the volume may belong to root, and be writable through a group
    let is_root = rustix::process::geteuid().is_root();
    let give = |path: &Path| if is_root { chown(path, Some(owner.uid()), Some(owner.gid())) } else { Ok(()) };
    for directory in &directories {
        for entry in std::fs::read_dir(directory)? {
            let path = entry?.path();
            if path.is_file() {
                std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o600))?;
            }
            give(&path)?;
        }
        File::open(directory)?.sync_all()?;
    }
    give(new)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::Cell;

    #[test]
    fn damage_counts_only_if_the_store_has_not_changed_during_the_reading() {
        let found_with = |commits: u32| {
            let transaction = Cell::new(0);
            let check = || {
                transaction.set(commits.min(transaction.get() + 1));
                Some("overwritten".to_owned())
            };
            unless_changing(|| transaction.get(), check).is_some()
        };
        assert_eq!([0, 1, u32::MAX].map(found_with), [true, true, false]);
    }
}
