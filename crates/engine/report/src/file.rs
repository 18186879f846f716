//! Files with results of hosts. Only the user can read them, from the moment of their creation, and they are never
//! written through a symbolic link, or into a folder of another user. Log files are less strict: see [`IfExists::Append`].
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
    /// Append to it. Its owner and mode stay as they are, since others may need to read a log. The file, or a
    /// symbolic link to it, must belong to a trusted user.
    Append,
}

/// Opens a file for results. Devices and pipes (`/dev/stdout`, `>(…)`) are opened without further checks.
///
/// # Errors
/// The file is a symbolic link or belongs to another user, or its folder, or a link that leads there, does.
pub fn open(path: &Path, existing: IfExists) -> io::Result<File> {
    let mut options = OpenOptions::new();
    options.write(true).append(existing == IfExists::Append);
    if (path.starts_with("/dev") && !path.starts_with("/dev/shm")) || path.starts_with("/proc") {
        return options.open(path);
    }
    let trusted = trusted_users();
    check_folder(folder_of(path), &trusted)?;
    let user = rustix::process::geteuid().as_raw();
    if let Ok(existing_file) = std::fs::symlink_metadata(path) {
        match existing {
            IfExists::Append if existing_file.is_symlink() && trusted.contains(&existing_file.uid()) => {
                return open(&std::fs::canonicalize(path)?, existing);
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
    let is_foreign = match existing {
        IfExists::Replace => meta.is_file() && meta.uid() != user,
        IfExists::Append => !trusted.contains(&meta.uid()),
    };
    if is_foreign {
        return Err(io::Error::other("it belongs to another user"));
    }
    if meta.is_file() && existing == IfExists::Replace {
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
        let existing = folder.ancestors().find(|above| above.exists()).unwrap_or(Path::new("."));
        check_folder(existing, &trusted_users())?;
        std::fs::DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
    }
    io::Write::write_all(&mut open(path, IfExists::Replace)?, text.as_bytes())
}

/// Writes a whole file in one step: until then, an old file stays complete. A symbolic link is replaced, not followed.
///
/// # Errors
/// The folder belongs to another user, or writing fails.
pub fn replace(path: &Path, text: &str) -> io::Result<()> {
    check_folder(folder_of(path), &trusted_users())?;
    // a temporary file has the mode 0600
    let mut file = tempfile::NamedTempFile::new_in(folder_of(path))?;
    io::Write::write_all(&mut file, text.as_bytes())?;
    file.persist(path).map(drop).map_err(|error| error.error)
}

fn folder_of(path: &Path) -> &Path {
    path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// The IDs of the users who can decide what this run does in any case: the user, root, the one who has called `sudo`, and
/// the owner of the working directory, which has the project and `ansible.cfg`.
fn trusted_users() -> Vec<u32> {
    let caller = crate::environment("SUDO_UID").and_then(|id| id.parse().ok());
    let project = std::fs::metadata(".").ok().map(|meta| meta.uid());
    [rustix::process::geteuid().as_raw(), 0].into_iter().chain(caller).chain(project).collect()
}

/// Refuses a folder whose owner could replace a file in it, and links with which their owner could choose the folder.
fn check_folder(folder: &Path, trusted: &[u32]) -> io::Result<()> {
    let refuse = |what: &str, path: &Path| {
        Err(io::Error::other(format!(
            "the {what} {} belongs to another user; choose a folder of your own",
            path.display()
        )))
    };
    for above in folder.ancestors() {
        if std::fs::symlink_metadata(above)
            .is_ok_and(|meta| meta.is_symlink() && !trusted.contains(&meta.uid()))
        {
            return refuse("symbolic link", above);
        }
    }
    if trusted.contains(&std::fs::metadata(folder)?.uid()) { Ok(()) } else { refuse("folder", folder) }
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

    #[test]
    #[ignore = "needs root, to give files to another user"]
    fn nothing_is_written_where_another_user_decides_as_root() {
        let home = tempfile::tempdir_in("/dev/shm").unwrap();
        let at = |name: &str| home.path().join(name);
        let give = |name: &str| std::os::unix::fs::lchown(at(name), Some(54321), None).unwrap();
        let error = |name: &str| write(&at(name), "a").unwrap_err().to_string();
        write(&at("own/file"), "a").unwrap();
        std::fs::create_dir(at("theirs")).unwrap();
        std::os::unix::fs::symlink(at("own"), at("link")).unwrap();
        write(&at("link/through"), "a").unwrap();
        std::fs::write(at("log"), "").unwrap();
        std::os::unix::fs::symlink(at("log"), at("own-link")).unwrap();
        ["theirs", "link", "log"].into_iter().for_each(give);
        for name in ["theirs/file", "theirs/new/file"] {
            assert!(error(name).contains("theirs belongs to another user"), "{name}");
        }
        assert!(replace(&at("theirs/plan"), "a").is_err());
        assert!(error("link/other").starts_with("the symbolic link"));
        assert_eq!(std::fs::read_dir(at("theirs")).unwrap().count(), 0);
        assert!(!at("own/other").exists());
        for name in ["log", "own-link"] {
            assert_eq!(
                open(&at(name), IfExists::Append).unwrap_err().to_string(),
                "it belongs to another user"
            );
        }
    }
}
