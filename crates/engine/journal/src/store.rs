//! The folder with the user's journals, one file for each run.
//!
//! **Invariant:** the folder belongs to the user, other users have no access to it, and links in it are not followed.

use super::frames;
use quorate_playbook::os::random;
use quorate_protocol::hex;
use rustix::fs::{AtFlags, FileType, FlockOperation, Mode, OFlags, RawDir};
use std::fs::File;
use std::io::{self, Read as _, Write as _};
use std::mem::MaybeUninit;
use std::os::fd::OwnedFd;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

/// The number of runs whose journals are kept.
const KEPT: usize = 200;

/// The folder with a user's journals.
pub(super) struct JournalStore {
    dir: OwnedFd,
    path: PathBuf,
}

/// The file name of a journal.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct JournalName {
    /// When the run began, in milliseconds since 1970.
    pub(super) at: u64,
    /// The ID of the run, in hexadecimal.
    pub(super) id: String,
}

impl JournalName {
    fn file(&self) -> String {
        format!("{:014}-{}.run", self.at, self.id)
    }

    fn decisions(&self) -> String {
        format!("{:014}-{}.decisions", self.at, self.id)
    }

    fn parse(file: &str) -> Option<Self> {
        let (at, id) = file.strip_suffix(".run")?.split_once('-')?;
        let hex = !id.is_empty() && id.bytes().all(|b| b.is_ascii_hexdigit());
        Some(JournalName { at: at.parse().ok().filter(|_| hex)?, id: id.to_owned() })
    }
}

fn other(text: String) -> io::Error {
    io::Error::other(text)
}

/// `$XDG_STATE_HOME/quorate`, or the same below `~/.local/state`.
pub fn state_folder() -> PathBuf {
    let given =
        quorate_playbook::environment("XDG_STATE_HOME").map(PathBuf::from).filter(|path| path.is_absolute());
    given.unwrap_or_else(|| quorate_playbook::home().join(".local/state")).join("quorate")
}

impl JournalStore {
    /// Where journals are kept.
    pub(super) fn usual() -> PathBuf {
        state_folder().join("runs")
    }

    /// Opens the folder, and creates it first if `create` is set.
    pub(super) fn open(path: &Path, create: bool) -> io::Result<Self> {
        if create {
            std::fs::DirBuilder::new().recursive(true).mode(0o700).create(path)?;
        }
        let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        let dir = rustix::fs::open(path, flags, Mode::empty())?;
        let stat = rustix::fs::fstat(&dir)?;
        if stat.st_uid != rustix::process::geteuid().as_raw() {
            return Err(other(format!("{} belongs to another user", path.display())));
        }
        if stat.st_mode & 0o077 != 0 {
            rustix::fs::fchmod(&dir, Mode::from_raw_mode(0o700))?;
        }
        Ok(JournalStore { dir, path: path.to_path_buf() })
    }

    /// Creates a journal and returns the ID of the run. The file is locked as long as it is open.
    pub(super) fn create(&self, at: u64) -> io::Result<(String, File)> {
        for length in [4, 4, 4, 6, 8, 16] {
            let id: String = hex(&random::<8>()?);
            let name = JournalName { at, id: id[..length].to_owned() };
            if self.list()?.iter().any(|known| known.id == name.id) {
                continue;
            }
            let flags = OFlags::WRONLY
                | OFlags::CREATE
                | OFlags::EXCL
                | OFlags::APPEND
                | OFlags::NOFOLLOW
                | OFlags::CLOEXEC;
            match rustix::fs::openat(&self.dir, name.file(), flags, Mode::from_raw_mode(0o600)) {
                Ok(file) => {
                    rustix::fs::flock(&file, FlockOperation::NonBlockingLockExclusive)?;
                    let mut file = File::from(file);
                    file.write_all(frames::MAGIC)?;
                    return Ok((name.id, file));
                }
                Err(rustix::io::Errno::EXIST) => {}
                Err(error) => return Err(error.into()),
            }
        }
        Err(other("there is no free ID for the run".into()))
    }

    /// All journals, oldest first.
    pub(super) fn list(&self) -> io::Result<Vec<JournalName>> {
        let dir = rustix::fs::openat(
            &self.dir,
            ".",
            OFlags::RDONLY | OFlags::DIRECTORY | OFlags::CLOEXEC,
            Mode::empty(),
        )?;
        let mut names = Vec::new();
        let mut buffer = [MaybeUninit::uninit(); 8192];
        let mut entries = RawDir::new(dir, &mut buffer);
        while let Some(entry) = entries.next() {
            names.extend(entry?.file_name().to_str().ok().and_then(JournalName::parse));
        }
        names.sort();
        Ok(names)
    }

    /// The bytes of a journal, and whether its run is still in progress.
    pub(super) fn read(&self, name: &JournalName) -> io::Result<(Vec<u8>, bool)> {
        self.read_up_to(name, u64::MAX)
    }

    /// The first `max_bytes` bytes of a journal, and whether its run is still in progress.
    pub(super) fn read_up_to(&self, name: &JournalName, max_bytes: u64) -> io::Result<(Vec<u8>, bool)> {
        let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::CLOEXEC | OFlags::NONBLOCK;
        let file = rustix::fs::openat(&self.dir, name.file(), flags, Mode::empty())?;
        let stat = rustix::fs::fstat(&file)?;
        let ours = stat.st_uid == rustix::process::geteuid().as_raw();
        if FileType::from_raw_mode(stat.st_mode) != FileType::RegularFile || !ours {
            return Err(other(format!(
                "{} is not a regular file that belongs to you",
                self.path.join(name.file()).display()
            )));
        }
        let is_running = rustix::fs::flock(&file, FlockOperation::NonBlockingLockShared).is_err();
        let mut bytes = Vec::new();
        File::from(file).take(max_bytes).read_to_end(&mut bytes)?;
        Ok((bytes, is_running))
    }

    /// The file with the decisions of a run, which may not exist.
    pub(super) fn decisions(&self, id: &str) -> io::Result<PathBuf> {
        let name = self.list()?.into_iter().find(|name| name.id == id).ok_or(io::ErrorKind::NotFound)?;
        Ok(self.path.join(name.decisions()))
    }

    /// Deletes all journals except the newest [`KEPT`].
    pub(super) fn tidy(&self) -> io::Result<()> {
        let names = self.list()?;
        for name in &names[..names.len().saturating_sub(KEPT)] {
            rustix::fs::unlinkat(&self.dir, name.decisions(), AtFlags::empty()).ok();
            rustix::fs::unlinkat(&self.dir, name.file(), AtFlags::empty())?;
        }
        Ok(())
    }

    /// The key for digests of secret words. It is created once, and is never part of a journal.
    pub(super) fn key(&self) -> io::Result<Vec<u8>> {
        let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        match rustix::fs::openat(&self.dir, "key", flags, Mode::empty()) {
            Ok(file) => {
                let mut key = Vec::new();
                File::from(file).read_to_end(&mut key)?;
                if key.len() == 32 {
                    Ok(key)
                } else {
                    Err(other(format!("{}/key is damaged", self.path.display())))
                }
            }
            Err(rustix::io::Errno::NOENT) => {
                let key = random::<32>()?.to_vec();
                let name = format!("key.{}", std::process::id());
                let flags =
                    OFlags::WRONLY | OFlags::CREATE | OFlags::EXCL | OFlags::NOFOLLOW | OFlags::CLOEXEC;
                let file = rustix::fs::openat(&self.dir, &name, flags, Mode::from_raw_mode(0o600))?;
                File::from(file).write_all(&key)?;
                // link the complete file to its name; if another process was faster, its key counts
                let linked = rustix::fs::linkat(&self.dir, &name, &self.dir, "key", AtFlags::empty());
                rustix::fs::unlinkat(&self.dir, &name, AtFlags::empty())?;
                match linked {
                    Ok(()) => Ok(key),
                    Err(rustix::io::Errno::EXIST) => self.key(),
                    Err(error) => Err(error.into()),
                }
            }
            Err(error) => Err(error.into()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::{PermissionsExt as _, symlink};

    #[test]
    fn other_users_have_no_access_to_folder_and_files() {
        let home = tempfile::tempdir().unwrap();
        let path = home.path().join("state/quorate/runs");
        let store = JournalStore::open(&path, true).unwrap();
        let (id, mut file) = store.create(1).unwrap();
        file.write_all(&frames::encode(b"x")).unwrap();
        let mode = |path: &Path| std::fs::metadata(path).unwrap().permissions().mode() & 0o777;
        assert_eq!(mode(&path), 0o700);
        let name = store.list().unwrap().remove(0);
        assert_eq!((mode(&path.join(name.file())), name.id.clone()), (0o600, id));
        assert!(store.read(&name).unwrap().1, "its run is going on");
        drop(file);
        let (bytes, is_running) = store.read(&name).unwrap();
        assert!(!is_running);
        assert_eq!(frames::complete_records(&bytes).unwrap(), [b"x"]);
        let key = store.key().unwrap();
        assert_eq!(store.key().unwrap(), key);
        assert_eq!(mode(&path.join("key")), 0o600);
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o755)).unwrap();
        JournalStore::open(&path, false).unwrap();
        assert_eq!(mode(&path), 0o700, "closed again");
    }

    #[test]
    fn links_in_the_folder_are_not_followed() {
        let home = tempfile::tempdir().unwrap();
        let elsewhere = home.path().join("elsewhere");
        std::fs::create_dir(&elsewhere).unwrap();
        symlink(&elsewhere, home.path().join("runs")).unwrap();
        assert!(JournalStore::open(&home.path().join("runs"), true).is_err(), "the folder is a link");
        let store = JournalStore::open(&home.path().join("own"), true).unwrap();
        std::fs::write(elsewhere.join("x"), frames::MAGIC).unwrap();
        symlink(elsewhere.join("x"), home.path().join("own/00000000000001-ab.run")).unwrap();
        symlink(elsewhere.join("x"), home.path().join("own/key")).unwrap();
        let name = store.list().unwrap().remove(0);
        assert!(store.read(&name).is_err(), "the journal is a link");
        assert!(store.key().is_err(), "the key is a link");
    }

    #[test]
    fn only_the_newest_journals_are_kept() {
        let home = tempfile::tempdir().unwrap();
        let store = JournalStore::open(&home.path().join("own"), true).unwrap();
        for at in 0..KEPT as u64 + 3 {
            let name = JournalName { at, id: format!("{at:04x}") };
            std::fs::write(home.path().join("own").join(name.file()), frames::MAGIC).unwrap();
        }
        store.tidy().unwrap();
        let left = store.list().unwrap();
        assert_eq!((left.len(), left[0].at), (KEPT, 3));
    }
}
