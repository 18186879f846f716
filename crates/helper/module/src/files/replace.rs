//! Replaces a file in one step: a temporary file next to it gets the content and the attributes, and is then renamed.
//!
//! **Invariant:** readers see either the old file or the complete new one, which never has wider permissions than
//! requested.

use super::attributes::{WantedAttributes, change_owner, change_owner_of_open};
use super::{io_failure, label};
use crate::Failure;
use quorate_system::clock;
use std::fs::{File, Metadata};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

/// A file that is written next to its destination. Without a call of [`Replacement::commit`], dropping it deletes the
/// file.
#[derive(Debug)]
pub struct Replacement {
    dest: PathBuf,
    temporary: PathBuf,
    file: Option<File>,
    settings: Settings,
}

#[derive(Debug, Clone, Copy, Default)]
struct Settings {
    uid: Option<u32>,
    gid: Option<u32>,
    mode: u32,
    unsafe_writes: bool,
    /// An owner or group was requested. If not, those of the old file are kept if the system permits it.
    owner_requested: bool,
    mode_requested: bool,
    /// The destination exists. A power failure must not lose it before the new file is on the disk.
    existing: bool,
    /// `commit` need not wait until the file is on the disk, unless the destination exists.
    sync_optional: bool,
}

fn temporary_name(dest: &Path, attempt: u64) -> PathBuf {
    static COUNTER: AtomicU64 = AtomicU64::new(0);
    let number = COUNTER.fetch_add(1, Ordering::Relaxed);
    let name = dest.file_name().unwrap_or_default().to_string_lossy();
    let name: String = name.chars().take(60).collect();
    let own = std::process::id();
    dest.with_file_name(format!(".quorate-{own}-{number}{attempt}-{name}"))
}

impl Replacement {
    /// Creates the file that will replace `dest`. It gets the attributes in `wanted`. Others are those of the existing
    /// file; a new file gets mode 0666 without the bits of the umask.
    pub fn of(dest: &str, wanted: &WantedAttributes) -> Result<Replacement, Failure> {
        Replacement::inheriting(dest, wanted, std::fs::metadata(dest).ok().as_ref())
    }

    /// Like [`Replacement::of`], but if `dest` is a link, the file is a new one: it gets nothing from the link's target.
    pub fn of_entry(dest: &str, wanted: &WantedAttributes) -> Result<Replacement, Failure> {
        let existing = std::fs::symlink_metadata(dest).ok().filter(|it| !it.is_symlink());
        Replacement::inheriting(dest, wanted, existing.as_ref())
    }

    fn inheriting(
        dest: &str,
        wanted: &WantedAttributes,
        existing: Option<&Metadata>,
    ) -> Result<Replacement, Failure> {
        let path = Path::new(dest);
        let mut settings = Settings {
            uid: existing.map(Metadata::uid),
            gid: existing.map(Metadata::gid),
            mode: existing.map_or(0o666 & !super::mode::umask(), |m| m.mode() & 0o7777),
            unsafe_writes: wanted.unsafe_writes,
            owner_requested: false,
            mode_requested: wanted.mode.is_some(),
            existing: existing.is_some(),
            sync_optional: false,
        };
        let (uid, gid) = (wanted.uid(dest)?, wanted.gid(dest)?);
        settings.owner_requested = uid.is_some() || gid.is_some();
        settings.uid = uid.or(settings.uid);
        settings.gid = gid.or(settings.gid);
        settings.mode = wanted.bits(dest, settings.mode, false)?.unwrap_or(settings.mode);
        let mut attempt = 0;
        loop {
            let temporary = temporary_name(path, attempt);
            match std::fs::OpenOptions::new()
                .write(true)
                .read(true)
                .create_new(true)
                .mode(0o600)
                .open(&temporary)
            {
                Ok(file) => {
                    return Ok(Replacement {
                        dest: path.to_path_buf(),
                        temporary,
                        file: Some(file),
                        settings,
                    });
                }
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists && attempt < 100 => attempt += 1,
                Err(error) if settings.unsafe_writes && existing.is_some() => {
                    return Replacement::in_temporary_directory(path, settings)
                        .map_err(|_| cannot_write(dest, &error));
                }
                Err(error) => return Err(cannot_write(dest, &error)),
            }
        }
    }

    /// Creates the file in the directory for temporary files, for a destination in whose directory this is not
    /// possible.
    fn in_temporary_directory(dest: &Path, settings: Settings) -> io::Result<Replacement> {
        let temporary = temporary_name(&std::env::temp_dir().join("x"), 0);
        let file = File::options().write(true).read(true).create_new(true).mode(0o600).open(&temporary)?;
        Ok(Replacement { dest: dest.to_path_buf(), temporary, file: Some(file), settings })
    }

    /// The path before the commit, for programs that validate the file.
    pub fn temporary(&self) -> &Path {
        &self.temporary
    }

    /// The open file, to write the content.
    pub fn file(&mut self) -> &mut File {
        self.file.as_mut().expect("the file is open until commit")
    }

    /// Moves a complete file here, as the content. It must be on the same file system.
    pub fn adopt(&mut self, path: &Path) -> io::Result<()> {
        std::fs::rename(path, &self.temporary)?;
        self.file = Some(File::options().write(true).read(true).open(&self.temporary)?);
        Ok(())
    }

    /// Allows `commit` to return before the file is on the disk, unless the destination exists. This is for large
    /// content that can be sent again, if that would take less time than waiting for the disk.
    pub fn sync_in_background(&mut self) {
        self.settings.sync_optional = true;
    }

    fn waits_for_disk(&self) -> bool {
        self.settings.existing || !self.settings.sync_optional
    }

    /// Sets the attributes, and renames the file to its destination.
    pub fn commit(mut self) -> Result<(), Failure> {
        let dest = self.dest.to_string_lossy().into_owned();
        let file = self.file.take().expect("the file is open until commit");
        self.apply_settings(&file).map_err(|error| cannot_write(&dest, &error))?;
        drop(file);
        match std::fs::rename(&self.temporary, &self.dest) {
            Ok(()) => {}
            // A file that is a bind mount cannot be replaced, only written.
            Err(error) if self.settings.unsafe_writes && self.dest.exists() => {
                self.write_in_place().map_err(|_| cannot_write(&dest, &error))?;
            }
            Err(error) => return Err(cannot_write(&dest, &error)),
        }
        self.temporary = PathBuf::new();
        if self.waits_for_disk() {
            sync_directory(&self.dest);
        }
        Ok(())
    }

    fn apply_settings(&self, file: &File) -> io::Result<()> {
        let metadata = file.metadata()?;
        let differs = |wanted: Option<u32>, now: u32| wanted.filter(|wanted| *wanted != now);
        let (uid, gid) =
            (differs(self.settings.uid, metadata.uid()), differs(self.settings.gid, metadata.gid()));
        if uid.is_some() || gid.is_some() {
            match change_owner_of_open(file, uid, gid) {
                // A user who may write to the directory may replace another user's file, and then owns it.
                Err(error)
                    if error.kind() == io::ErrorKind::PermissionDenied && !self.settings.owner_requested => {}
                other => other?,
            }
        }
        label::copy_label(&self.dest, &self.temporary);
        file.set_permissions(std::fs::Permissions::from_mode(self.settings.mode))?;
        if self.settings.existing {
            self.keep_acl();
        }
        if self.waits_for_disk() { file.sync_all() } else { Ok(()) }
    }

    /// Copies the ACL of the existing file, if it has entries beyond those for owner, group and others. Those three
    /// follow the mode, which has been set before.
    fn keep_acl(&self) {
        const ATTRIBUTE: &str = "system.posix_acl_access";
        let mut bytes = vec![0; 4096];
        // Most files have no ACL, and many file systems do not support them.
        let Ok(length) = rustix::fs::getxattr(&self.dest, ATTRIBUTE, bytes.as_mut_slice()) else { return };
        bytes.truncate(length);
        let none = rustix::fs::XattrFlags::empty();
        if rustix::fs::setxattr(&self.temporary, ATTRIBUTE, &bytes, none).is_ok()
            && !self.settings.mode_requested
        {
            return;
        }
        // A requested mode overrides the ACL's entries for owner, mask and others.
        std::fs::set_permissions(&self.temporary, std::fs::Permissions::from_mode(self.settings.mode)).ok();
    }

    fn write_in_place(&self) -> io::Result<()> {
        let mut from = File::open(&self.temporary)?;
        let mut to = File::options().write(true).truncate(true).open(&self.dest)?;
        io::copy(&mut from, &mut to)?;
        to.sync_all()?;
        std::fs::remove_file(&self.temporary)
    }
}

impl Drop for Replacement {
    fn drop(&mut self) {
        if !self.temporary.as_os_str().is_empty() {
            // Nothing can be done if the temporary file cannot be deleted.
            std::fs::remove_file(&self.temporary).ok();
        }
    }
}

fn cannot_write(dest: &str, error: &io::Error) -> Failure {
    io_failure("could not write", dest, error)
}

/// Makes a rename in this file's directory survive a power failure, if the file system supports it.
fn sync_directory(path: &Path) {
    let parent = path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
    if let Ok(directory) = File::open(parent) {
        // Some file systems cannot sync a directory.
        directory.sync_all().ok();
    }
}

/// Replaces the content of a file in one step.
pub fn write(dest: &str, content: &[u8], wanted: &WantedAttributes) -> Result<(), Failure> {
    let mut replacement = Replacement::of(dest, wanted)?;
    replacement.file().write_all(content).map_err(|error| cannot_write(dest, &error))?;
    replacement.commit()
}

/// Copies a file to `NAME.PID.YYYY-MM-DD@HH:MM:SS~`, with its owner, mode and times. Returns the path of the copy, or
/// `None` if the file does not exist.
pub fn backup(path: &str) -> Result<Option<String>, Failure> {
    let failed = |error: io::Error| {
        Failure::new(format!(
            "Could not make backup of {path} to {path}.~: {}",
            quorate_system::process::errno(&error)
        ))
    };
    let Ok(metadata) = std::fs::metadata(path) else { return Ok(None) };
    if metadata.is_dir() {
        return Err(failed(rustix::io::Errno::ISDIR.into()));
    }
    let mut from = File::open(path).map_err(failed)?;
    let stamp = clock::stamp("%Y-%m-%d@%H:%M:%S");
    let (copy, mut to) = create_numbered(|number| format!("{path}.{number}.{stamp}~")).map_err(failed)?;
    io::copy(&mut from, &mut to).map_err(failed)?;
    // Only root can keep the owner. For other users, the copy belongs to them.
    change_owner(&copy, Some(metadata.uid()), Some(metadata.gid())).ok();
    label::copy_label(Path::new(path), Path::new(&copy));
    to.set_permissions(std::fs::Permissions::from_mode(metadata.mode() & 0o7777)).map_err(failed)?;
    let time = |whole: i64, nanos: i64| Some(clock::seconds(whole, nanos));
    super::set_times(
        Path::new(&copy),
        time(metadata.atime(), metadata.atime_nsec()),
        time(metadata.mtime(), metadata.mtime_nsec()),
        true,
    )
    .map_err(failed)?;
    to.sync_all().map_err(failed)?;
    Ok(Some(copy))
}

/// Creates a file whose name contains the ID of this process, or the next number that is free. One process runs many
/// tasks, so a second backup within the same second must not replace the first.
pub fn create_numbered(name: impl Fn(u32) -> String) -> io::Result<(String, File)> {
    let mut number = std::process::id();
    loop {
        let path = name(number);
        match File::options().write(true).create_new(true).mode(0o600).open(&path) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => number = number.wrapping_add(1),
            file => return Ok((path, file?)),
        }
    }
}

/// Deletes a path, including the content of a directory. It is no error if the path does not exist.
pub fn remove_tree(path: &Path) -> io::Result<()> {
    let gone = |error: io::Error| if error.kind() == io::ErrorKind::NotFound { Ok(()) } else { Err(error) };
    match super::observe(path)? {
        None => Ok(()),
        Some(metadata) if metadata.is_dir() => std::fs::remove_dir_all(path).or_else(gone),
        Some(_) => std::fs::remove_file(path).or_else(gone),
    }
}

/// Creates a symbolic link, and replaces an existing file or link in one step.
pub fn replace_link(path: &str, target: &str) -> io::Result<()> {
    let temporary = temporary_name(Path::new(path), 0);
    std::os::unix::fs::symlink(target, &temporary)?;
    std::fs::rename(&temporary, path).inspect_err(|_| {
        // Deletes the temporary link if it could not be renamed.
        std::fs::remove_file(&temporary).ok();
    })
}

/// Moves a file, also to another file system.
pub fn rename_or_copy(from: &Path, to: &Path) -> io::Result<()> {
    match std::fs::rename(from, to) {
        Err(error) if error.kind() == io::ErrorKind::CrossesDevices => {
            std::fs::copy(from, to)?;
            std::fs::remove_file(from)
        }
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_value::Value;

    #[test]
    fn file_appears_complete_with_its_attributes() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("key.pem").to_string_lossy().into_owned();
        let wanted = WantedAttributes { mode: Some(Value::from("0640")), ..WantedAttributes::default() };
        write(&path, b"secret", &wanted).unwrap();
        let metadata = std::fs::metadata(&path).unwrap();
        assert_eq!(metadata.mode() & 0o7777, 0o640);
        write(&path, b"other", &WantedAttributes::default()).unwrap();
        let metadata = std::fs::metadata(&path).unwrap();
        assert_eq!(
            (metadata.mode() & 0o7777, std::fs::read(&path).unwrap().as_slice()),
            (0o640, &b"other"[..])
        );
        assert_eq!(std::fs::read_dir(directory.path()).unwrap().count(), 1);
    }

    #[test]
    fn abandoned_file_is_removed() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("x").to_string_lossy().into_owned();
        let replacement = Replacement::of(&path, &WantedAttributes::default()).unwrap();
        let bits = std::fs::metadata(replacement.temporary()).unwrap().mode() & 0o7777;
        assert_eq!(bits, 0o600);
        drop(replacement);
        assert_eq!(std::fs::read_dir(directory.path()).unwrap().count(), 0);
    }

    #[test]
    fn backups_keep_mode_and_name() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("f").to_string_lossy().into_owned();
        assert_eq!(backup(&path).unwrap(), None);
        write(
            &path,
            b"1",
            &WantedAttributes { mode: Some(Value::from("0600")), ..WantedAttributes::default() },
        )
        .unwrap();
        let copy = backup(&path).unwrap().unwrap();
        assert!(copy.starts_with(&format!("{path}.{}.", std::process::id())) && copy.ends_with('~'));
        assert_eq!(std::fs::metadata(&copy).unwrap().mode() & 0o7777, 0o600);
    }

    #[test]
    fn second_backup_within_a_second_keeps_the_first() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("f").to_string_lossy().into_owned();
        let copies: Vec<String> = ["1", "2", "3"]
            .iter()
            .map(|text| {
                write(&path, text.as_bytes(), &WantedAttributes::default()).unwrap();
                backup(&path).unwrap().unwrap()
            })
            .collect();
        let texts: Vec<String> = copies.iter().map(|copy| std::fs::read_to_string(copy).unwrap()).collect();
        assert_eq!(texts, ["1", "2", "3"]);
    }
}
