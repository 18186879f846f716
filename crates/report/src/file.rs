//! Files with results of hosts. Only the user can read them, from the moment of their creation, and they are never
//! written through a symbolic link. Log files are less strict: see [`IfExists::Append`].
//!
//! In: a path from the user. Out: an open file, or the reason why it is not safe to write there.

use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _};
use std::path::Path;

/// What to do with a file that exists.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum IfExists {
    /// Replace its content, and remove the access of other users.
    Replace,
    /// Append to it. Its owner and mode stay as they are, since others may need to read a log. A symbolic link is
    /// followed if it belongs to the user or to root.
    Append,
}

/// Opens a file for results. Devices and pipes (`/dev/stdout`, `>(…)`) are opened without further checks.
///
/// # Errors
/// The file is a symbolic link or belongs to another user, or its directory belongs to another user and every user may
/// replace files in it.
pub fn open(path: &Path, existing: IfExists) -> io::Result<File> {
    let mut options = OpenOptions::new();
    options.write(true).append(existing == IfExists::Append);
    if path.starts_with("/dev") || path.starts_with("/proc") {
        return options.open(path);
    }
    let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
    check_folder(folder)?;
    let user = rustix::process::geteuid().as_raw();
    if let Ok(existing_file) = std::fs::symlink_metadata(path) {
        let trusted_owner = existing_file.uid() == user || existing_file.uid() == 0;
        match existing {
            IfExists::Append if existing_file.is_symlink() && trusted_owner => {
                return options.create(true).mode(0o600).open(std::fs::canonicalize(path)?);
            }
            _ if existing_file.is_symlink() => {
                return Err(io::Error::other("it is a symbolic link; use the path that it points to"));
            }
            // its owner, or another user through a hard link, could read the new content
            IfExists::Replace
                if existing_file.is_file() && (existing_file.uid() != user || existing_file.nlink() > 1) =>
            {
                std::fs::remove_file(path)?;
            }
            _ => {}
        }
    }
    let no_links = i32::try_from(rustix::fs::OFlags::NOFOLLOW.bits()).unwrap_or_default();
    let file = options.create(true).mode(0o600).custom_flags(no_links).open(path)?;
    let meta = file.metadata()?;
    if meta.is_file() && existing == IfExists::Replace {
        if meta.uid() != user {
            return Err(io::Error::other("it belongs to another user"));
        }
        if meta.permissions().mode() & 0o077 != 0 {
            file.set_permissions(std::fs::Permissions::from_mode(0o600))?;
        }
        file.set_len(0)?;
    }
    Ok(file)
}

/// Writes a whole file. If its directory does not exist, creates it without access for other users.
///
/// # Errors
/// Those of [`open`], and errors while writing, such as a full disk.
pub fn write(path: &Path, text: &str) -> io::Result<()> {
    if let Some(folder) = path.parent().filter(|folder| !folder.as_os_str().is_empty() && !folder.exists()) {
        std::fs::DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
    }
    io::Write::write_all(&mut open(path, IfExists::Replace)?, text.as_bytes())
}

fn check_folder(folder: &Path) -> io::Result<()> {
    let meta = std::fs::metadata(folder)?;
    let mode = meta.permissions().mode();
    let user = rustix::process::geteuid().as_raw();
    // in a directory with the sticky bit, other users cannot replace this user's files
    if meta.uid() != user && meta.uid() != 0 && mode & 0o002 != 0 && mode & 0o1000 == 0 {
        return Err(io::Error::other(format!(
            "the folder {} belongs to another user, and every user may replace files in it",
            folder.display()
        )));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::{Read as _, Write as _};

    #[test]
    fn results_are_private_and_not_written_through_links() {
        let home = tempfile::tempdir().unwrap();
        let at = |name: &str| home.path().join(name);
        let mode = |path: &Path| std::fs::metadata(path).unwrap().permissions().mode() & 0o777;
        write(&at("deep/er/new"), "a").unwrap();
        assert_eq!((mode(&at("deep/er/new")), mode(&at("deep"))), (0o600, 0o700));
        std::fs::write(at("open"), "longer than before").unwrap();
        std::fs::set_permissions(at("open"), std::fs::Permissions::from_mode(0o644)).unwrap();
        std::fs::hard_link(at("open"), at("other-name")).unwrap();
        write(&at("open"), "b").unwrap();
        assert_eq!((std::fs::read_to_string(at("open")).unwrap().as_str(), mode(&at("open"))), ("b", 0o600));
        assert_eq!(std::fs::read_to_string(at("other-name")).unwrap(), "longer than before");
        std::os::unix::fs::symlink(at("other-name"), at("link")).unwrap();
        assert!(write(&at("link"), "c").unwrap_err().to_string().contains("is a symbolic link"));
        assert_eq!(std::fs::read_to_string(at("other-name")).unwrap(), "longer than before");
        // a log keeps its mode
        std::fs::set_permissions(at("other-name"), std::fs::Permissions::from_mode(0o640)).unwrap();
        open(&at("link"), IfExists::Append).unwrap().write_all(b".").unwrap();
        open(&at("other-name"), IfExists::Append).unwrap().write_all(b".").unwrap();
        assert_eq!(std::fs::read_to_string(at("other-name")).unwrap(), "longer than before..");
        assert_eq!(mode(&at("other-name")), 0o640);
        // a pipe as in the shell's `>(…)`
        let (mut reader, writer) = std::io::pipe().unwrap();
        let fd = std::os::fd::AsRawFd::as_raw_fd(&writer);
        open(Path::new(&format!("/dev/fd/{fd}")), IfExists::Replace).unwrap().write_all(b"e").unwrap();
        drop(writer);
        let mut text = String::new();
        reader.read_to_string(&mut text).unwrap();
        assert_eq!(text, "e");
    }
}
