//! Copies and moves that keep owners and modes, and that are on the disk when they return.

use std::fs::{self, File, Metadata};
use std::io;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, lchown};
use std::path::{Path, PathBuf};

pub(super) fn create(directory: &Path) -> io::Result<()> {
    fs::DirBuilder::new().recursive(true).mode(0o700).create(directory)
}

/// Creates a directory and its missing parents for an owner. Those that exist stay as they are.
pub(super) fn create_for(directory: &Path, owner: &Metadata) -> io::Result<()> {
    let missing: Vec<&Path> = directory.ancestors().take_while(|path| !path.exists()).collect();
    create(directory)?;
    missing.into_iter().try_for_each(|path| give(path, owner))
}

/// Only root can. In a pod, the volume may belong to root, and be writable through a group.
pub(super) fn give(path: &Path, owner: &Metadata) -> io::Result<()> {
    if rustix::process::geteuid().is_root() {
        lchown(path, Some(owner.uid()), Some(owner.gid()))
    } else {
        Ok(())
    }
}

pub(super) fn remove(directory: &Path) -> io::Result<()> {
    if directory.exists() { fs::remove_dir_all(directory) } else { Ok(()) }
}

pub(super) fn flush(path: &Path) -> io::Result<()> {
    File::open(path)?.sync_all()
}

/// The paths in a directory, sorted; none if it does not exist.
pub(super) fn entries(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let mut paths = match fs::read_dir(directory) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
        listed => listed?.map(|entry| Ok(entry?.path())).collect::<io::Result<_>>()?,
    };
    paths.sort();
    Ok(paths)
}

pub(super) fn name(path: &Path) -> &str {
    path.file_name().and_then(|name| name.to_str()).unwrap_or_default()
}

/// Copies the files of a directory, and none of its folders.
pub(super) fn copy_files(from: &Path, to: &Path) -> io::Result<()> {
    create_for(to, &from.metadata()?)?;
    for file in entries(from)?.iter().filter(|path| path.is_file()) {
        copy(file, to)?;
    }
    flush(to)
}

pub(super) fn copy(file: &Path, directory: &Path) -> io::Result<()> {
    let new = directory.join(file.file_name().unwrap_or_default());
    // The member's user may have left a link there.
    fs::remove_file(&new).ok();
    fs::copy(file, &new)?;
    give(&new, &file.metadata()?)?;
    flush(&new)
}

/// Moves a file into a directory, which may be on another disk.
pub(super) fn move_file(file: &Path, directory: &Path) -> io::Result<()> {
    match fs::rename(file, directory.join(name(file))) {
        Err(error) if error.kind() == io::ErrorKind::CrossesDevices => {
            copy(file, directory)?;
            flush(directory)?;
            fs::remove_file(file)
        }
        moved => moved,
    }
}
