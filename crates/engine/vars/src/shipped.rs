//! The playbooks and roles in the program.
//!
//! They are unpacked into the user's cache, so that they are loaded, and named in errors, like any other files. The roles
//! are beside the playbooks there, so a role of the user's with the same name is never taken for one of them.
//!
//! **Invariant:** what runs is what the program contains, and nothing of a project is stored in the cache.
//!
//! Not here: when a command uses them (`cli::project`).

use std::io;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

include!(concat!(env!("OUT_DIR"), "/project.rs"));

/// The folder, once this process has unpacked the files.
static FOLDER: OnceLock<PathBuf> = OnceLock::new();

/// The file names of the playbooks.
pub fn playbooks() -> impl Iterator<Item = &'static str> {
    let files = PROJECT.iter().filter_map(|(path, _)| path.strip_prefix("playbooks/"));
    files.filter(|name| name.ends_with(".yml"))
}

/// Whether a role is one of these.
pub fn is_role(used: &quorate_playbook::playbook::RoleUse) -> bool {
    used.role.is_of_quorate
}

/// Whether this process uses the files.
pub fn are_used() -> bool {
    FOLDER.get().is_some()
}

/// Whether the working directory is a project that has these playbooks.
pub fn is_project() -> bool {
    quorate_inventory::is_for_quorate(Path::new("etcd.yml"))
}

/// Whether a path leads to one of the unpacked files.
pub fn contains(path: &Path) -> bool {
    FOLDER.get().is_some_and(|folder| path.starts_with(folder))
}

/// Whether a path leads to the files that a program with other playbooks or roles has unpacked.
pub fn is_of_another_release(path: &Path) -> bool {
    let mut names = path.iter().filter_map(|name| name.to_str());
    names.any(|name| name.strip_prefix("quorate-shipped-").is_some_and(|hash| hash != HASH))
}

/// For a path into the files that another user has unpacked with this program: the same file of this user.
pub fn own_copy(path: &str) -> Option<String> {
    let (_, below) = path.split_once(&format!("/quorate-shipped-{HASH}/"))?;
    Some(folder().ok()?.join(below).display().to_string())
}

/// Quorate's folder in the user's cache.
pub fn cache() -> PathBuf {
    let cache =
        quorate_playbook::environment("XDG_CACHE_HOME").map(PathBuf::from).filter(|path| path.is_absolute());
    cache.unwrap_or_else(|| quorate_playbook::home().join(".cache")).join("quorate")
}

/// The folder with the playbooks. The first call writes the files that are missing there, or have been changed.
pub fn folder() -> io::Result<&'static Path> {
    if let Some(folder) = FOLDER.get() {
        return Ok(folder);
    }
    let cache = cache().join("playbooks");
    // users in containers often have no home folder
    let spare = std::env::temp_dir().join(format!("quorate-playbooks-{}", user()));
    let folder = unpack(&cache).or_else(|error| {
        unpack(&spare).map_err(|_| io::Error::new(error.kind(), format!("{}: {error}", cache.display())))
    })?;
    Ok(FOLDER.get_or_init(|| folder))
}

fn user() -> u32 {
    rustix::process::geteuid().as_raw()
}

/// Creates a folder for files that a run executes. Fails if others could change them.
pub fn create_private(folder: &Path) -> io::Result<()> {
    std::fs::DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
    let about = folder.symlink_metadata()?;
    if about.uid() != user() || about.mode() & 0o022 != 0 {
        return Err(io::Error::other("other users can write to it"));
    }
    Ok(())
}

fn unpack(cache: &Path) -> io::Result<PathBuf> {
    create_private(cache)?;
    let folder = cache.canonicalize()?.join(format!("quorate-shipped-{HASH}"));
    for (path, text) in PROJECT {
        let path = folder.join(path.strip_prefix("playbooks/").unwrap_or(path));
        if std::fs::read(&path).is_ok_and(|present| present == text.as_bytes()) {
            continue;
        }
        std::fs::create_dir_all(path.parent().unwrap_or(&folder))?;
        // in one step, since another run may be reading the folder
        let mut file = tempfile::NamedTempFile::new_in(cache)?;
        io::Write::write_all(&mut file, text.as_bytes())?;
        file.persist(path)?;
    }
    Ok(folder)
}
