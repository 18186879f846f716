//! A location that is a folder of this machine, such as a mounted share.

use super::{Backend, Place};
use crate::file::{self, files_in, with_suffix};
use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

pub(super) struct Folder;

impl Backend for Folder {
    fn list(&self, place: &Place) -> io::Result<BTreeMap<String, u64>> {
        let (Place { folder, machine, .. }, path) = (place, PathBuf::from(place.path("")));
        if !path.is_dir() {
            return Err(io::Error::other(format!(
                "{folder} is not a folder on {machine}: create or mount it"
            )));
        }
        files_in(&path)
    }

    fn put(&self, place: &Place, file: &Path, name: &str) -> io::Result<()> {
        copy(file, place.path(name).as_ref())
    }

    fn get(&self, place: &Place, name: &str, to: &Path) -> io::Result<()> {
        copy(place.path(name).as_ref(), format!("{}/{name}", to.display()).as_ref())
    }

    fn gather(&self, place: &Place, _names: &[String], _scratch: &Path) -> io::Result<PathBuf> {
        Ok(place.path("").into())
    }

    fn delete(&self, place: &Place, name: &str) -> io::Result<()> {
        std::fs::remove_file(place.path(name))
    }

    fn is_remote(&self) -> bool {
        false
    }

    fn remove_parts(&self, place: &Place, cluster: &str) {
        file::remove_parts(Path::new(&place.folder), cluster);
    }
}

/// Copies a file, which gets its name once it is on the disk.
fn copy(from: &Path, to: &Path) -> io::Result<()> {
    let part = with_suffix(to, ".part");
    let (mut from, mut file) = (File::open(from)?, file::create_private(&part)?);
    let part = tempfile::TempPath::try_from_path(part)?;
    io::copy(&mut from, &mut file)?;
    // not every file system of an off-site location keeps times
    from.metadata().and_then(|from| file.set_modified(from.modified()?)).ok();
    file.sync_all()?;
    Ok(part.persist(to)?)
}
