//! Whether log, `.snap` files and store of a member fit together, and new data from what is left if they do not.
//!
//! The rule: take the newest store that is whole, or an empty one, and the later entries of the log up to its first gap.
//! etcd replays them at its next start. As the last resort, take the pages of the store that can be read.
//!
//! **Invariant:** the damaged files are only read, and stay on the disk. The new ones take their place in one step.

use super::bolt::remains::{self, Remains, Source, big_endian};
use super::wal::history::{History, LoggedMember};
use super::wal::rewrite::Entries;
use super::{bolt, wal};
use quorate_value::{Dict, dict};
use rustix::fs::{CWD, RenameFlags, renameat_with};
use rustix::io::Errno;
use std::fs::{DirBuilder, File};
use std::io;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, chown};
use std::path::{Path, PathBuf};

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
pub fn damage(history: &History, snapshots: &Path) -> Option<String> {
    let (store, start) = (snapshots.join("db"), history.start);
    // etcd puts the store that the leader has sent in place when it starts
    let has_received = snapshots.join(format!("{start:016x}.snap.db")).exists();
    let of_store = || match File::open(&store).and_then(|file| remains::verify(&file)) {
        // etcd rebuilds it from a log that has all entries
        Err(error) if error.kind() == io::ErrorKind::NotFound && start == 0 => None,
        Err(error) => Some(error.to_string()),
        Ok(()) => applied(&store).filter(|applied| *applied < start && !has_received).map(|applied| {
            format!("it ends at entry {applied}, before the newest .snap file at entry {start}")
        }),
    };
    // a running member writes to its store meanwhile, so a page may seem damaged once
    history
        .damage
        .clone()
        .or_else(|| of_store().and_then(|_| of_store()).map(|why| format!("{}: {why}", store.display())))
}

/// Whether a stopped member could start alone, and would apply its next write.
pub fn is_sound(member: &Path, log: &Path) -> bool {
    let snapshots = member.join("snap");
    wal::history::read(log, &snapshots).is_ok_and(|history| {
        damage(&history, &snapshots).is_none() && applied(&snapshots.join("db")) <= Some(history.end.index)
    })
}

/// What is left of a member's data.
pub struct Salvage<'a> {
    member: &'a Path,
    store: Option<Remains<'a>>,
    entries: Entries,
}

impl Salvage<'_> {
    /// Examines the directory `member`, and passes the result to `work`. `None` if nothing can be read. `name` finds the
    /// member in the store if the log does not say whose it is.
    pub fn with<T>(member: &Path, name: &str, work: impl FnOnce(&Salvage<'_>) -> T) -> Option<T> {
        let (file, mut entries) =
            (File::open(member.join("snap/db")).ok(), Entries::read(&member.join("wal")));
        let store = file.as_ref().and_then(Remains::of).filter(|it| (1..1 << 62).contains(&it.applied()));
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
        (store.is_some() || from_start > 0).then(|| work(&Salvage { member, store, entries }))
    }

    /// The fields of `quorate_planner::facts::Salvage`.
    pub fn describe(&self) -> Dict {
        let source = match self.store.as_ref().map(|it| it.source) {
            Some(Source::Newest) => "store",
            Some(Source::Previous) => "previous_store",
            Some(Source::Pages) => "pages",
            None => "log",
        };
        let (applied, revision) = self.store.as_ref().map_or((0, 1), |it| (it.applied(), it.revision));
        let index = self.entries.reach(applied);
        let stored = self::applied(&self.member.join("snap/db")).unwrap_or(0);
        let size = std::fs::metadata(self.member.join("snap/db")).map_or(0, |it| it.len());
        dict! {
            "source" => source, "revision" => revision as i64, "index" => index as i64, "size" => size as i64,
            "replayed" => (index - applied) as i64,
            "lost" => self.entries.seen.index.max(stored).saturating_sub(index) as i64,
        }
    }

    /// Writes the new data, lets `finish` change it, and puts it in place. Also returns where the damaged files are.
    pub fn carry_out<T>(&self, finish: impl FnOnce(&Path) -> io::Result<T>) -> io::Result<(T, PathBuf)> {
        let named = |what: &str| {
            self.member
                .with_extension(format!("{what}-{}", jiff::Timestamp::now().strftime("%Y%m%dT%H%M%SZ")))
        };
        let (new, kept) = (named("salvage"), named("damaged"));
        DirBuilder::new().mode(0o700).create(&new)?;
        let result = self
            .write(&new)
            .and_then(|()| finish(&new))
            .inspect_err(|_| drop(std::fs::remove_dir_all(&new)))?;
        match renameat_with(CWD, &new, CWD, self.member, RenameFlags::EXCHANGE) {
            // this file system cannot do it in one step
            Err(Errno::INVAL | Errno::NOSYS) => {
                std::fs::rename(self.member, &kept).and_then(|()| std::fs::rename(&new, self.member))?;
            }
            exchanged => exchanged.map_err(io::Error::from).and_then(|()| std::fs::rename(&new, &kept))?,
        }
        File::open(self.member.join(".."))?.sync_all()?;
        Ok((result, kept))
    }

    fn write(&self, new: &Path) -> io::Result<()> {
        fill(new, self.member, || {
            if let Some(store) = &self.store {
                store.copy(&File::create_new(new.join("snap/db"))?)?;
            }
            self.entries.write(self.store.as_ref(), &self.member.join("snap"), new)
        })
    }
}

/// Creates the directories of a member's data in `new`, lets `write` fill them, and gives all to the owner of `like`.
pub(crate) fn fill(new: &Path, like: &Path, write: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
    let directories = [new.join("wal"), new.join("snap"), new.to_owned()];
    directories.iter().try_for_each(|path| DirBuilder::new().recursive(true).mode(0o700).create(path))?;
    write()?;
    let owner = std::fs::metadata(like)?;
    let give = |path: &Path| chown(path, Some(owner.uid()), Some(owner.gid()));
    for directory in &directories {
        std::fs::read_dir(directory)?.try_for_each(|entry| give(&entry?.path()))?;
        File::open(directory)?.sync_all()?;
    }
    give(new)
}
