//! The archive in which a member's data moves to another host.
//!
//! **Invariant:** of an archive, only regular files with the names that etcd gives them are unpacked.

use super::Places;
use super::files::{entries, name, remove};
use crate::examiner::data::{LOG_LINK, has_log};
use flate2::{Compression, read::GzDecoder, write::GzEncoder};
use quorate_data::salvage;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::OpenOptionsExt as _;

/// The folder in the data directory. etcd must not start with its content before the cluster has the new address.
pub(super) const UNPACKED: &str = ".moving";

fn is_of_etcd(path: &str) -> bool {
    let is_numbered = |(folder, end): (&str, &str)| {
        let number = path.strip_prefix(folder).and_then(|name| name.strip_suffix(end));
        number.is_some_and(|number| number.chars().all(|c| c.is_ascii_hexdigit() || c == '-'))
    };
    path == "member/snap/db"
        || [("member/snap/", ".snap"), ("member/snap/", ".snap.db"), ("member/wal/", ".wal")]
            .into_iter()
            .any(is_numbered)
}

/// It is compressed, since etcd preallocates 64 MiB for each file of its log.
pub(super) fn pack(places: &Places, archive: Option<&str>) -> io::Result<()> {
    let path = archive.map_or_else(|| places.beside(".tar"), Into::into);
    fs::remove_file(&path).ok();
    let file = File::options().write(true).create_new(true).mode(0o600).open(path)?;
    let mut archive = tar::Builder::new(GzEncoder::new(file, Compression::fast()));
    archive.sparse(false);

    for (directory, folder) in [(places.data.join("member/snap"), "snap"), (places.log(), "wal")] {
        for file in entries(&directory)? {
            let path = format!("member/{folder}/{}", name(&file));
            if is_of_etcd(&path) {
                archive.append_path_with_name(&file, path)?;
            }
        }
    }
    archive.into_inner()?.finish().map(drop)
}

pub(super) fn unpack(places: &Places) -> io::Result<()> {
    let (path, new) = (places.beside(".tar"), places.data.join(UNPACKED));
    let extract = || {
        let mut archive = tar::Archive::new(GzDecoder::new(File::open(&path)?));
        for entry in archive.entries()? {
            let mut entry = entry?;
            let inside = entry.path()?.display().to_string();
            if entry.header().entry_type().is_file() && is_of_etcd(&inside) {
                let mut file = File::create_new(new.join(inside))?;
                io::copy(&mut entry, &mut file)?;
                file.sync_all()?;
            }
        }

        // The checksum is at the very end.
        io::copy(&mut archive.into_inner(), &mut io::sink())?;
        match has_log(&new.join("member/wal")) {
            Some(true) => Ok(()),
            _ => Err(io::Error::other("the archive has no write-ahead log of etcd")),
        }
    };

    remove(&new)?;
    salvage::fill(&new.join("member"), &places.data, extract).inspect_err(|_| drop(remove(&new)))?;
    fs::remove_file(path)
}

pub(super) fn arrive(places: &Places) -> io::Result<()> {
    let new = places.data.join(UNPACKED);
    if places.data.join("member").is_dir() {
        return remove(&new);
    }

    let link = new.join("member").join(LOG_LINK);
    if let Some(log) = places.separate_log().filter(|_| !link.is_symlink()) {
        std::os::unix::fs::symlink(log, link)?;
    }
    places.put_in_place(&new)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn separate_log_moves_with_the_store_and_nothing_else_does() {
        let root = tempfile::tempdir().unwrap();
        let at = |path: &str| root.path().join(path);
        for file in ["old/member/snap/db", "log/0-a.wal", "log/0.tmp", "new/notes"] {
            fs::create_dir_all(at(file).parent().unwrap()).unwrap();
            fs::write(at(file), file).unwrap();
        }

        pack(&Places::at(&at("old"), Some(&at("log"))), None).unwrap();
        fs::rename(at("old.tar"), at("new.tar")).unwrap();
        let new = Places::at(&at("new"), Some(&at("other")));
        unpack(&new).and_then(|()| arrive(&new)).unwrap();

        assert_eq!(entries(&at("other")).unwrap(), [at("other/0-a.wal")]);
        assert_eq!(fs::read_to_string(at("new/member/snap/db")).unwrap(), "old/member/snap/db");
        assert!(!is_of_etcd("member/wal/../../a.wal"));
    }
}
