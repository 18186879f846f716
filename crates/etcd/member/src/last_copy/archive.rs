//! Writes deleted data as the `.tar.gz` of a data directory, with the owner that it had.
//!
//! **Invariant:** the archive has its name only once it is complete and on the disk. Only this user can read it.

use super::held::Loss;
use flate2::{Compression, write::GzEncoder};
use quorate_backups::file;
use quorate_data::bolt::live;
use std::fs::{self, DirBuilder, File};
use std::io::{self, Read, Seek as _};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use tar::{EntryType, Header};

pub(super) fn write(loss: &Loss, folder: &Path) -> io::Result<PathBuf> {
    DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
    let time = jiff::Timestamp::now().strftime("%Y%m%dT%H%M%S%.6fZ");
    let path = folder.join(format!("deleted-{time}.tar.gz"));
    let part = file::with_suffix(&path, ".part");
    pack(loss, &part).inspect_err(|_| drop(fs::remove_file(&part)))?;
    fs::rename(part, &path)?;
    File::open(folder)?.sync_all().map(|()| path)
}

fn pack(loss: &Loss, path: &Path) -> io::Result<()> {
    // The log is read after the database, so that it has all entries of that.
    let still =
        if loss.is_in_use && !loss.is_overwritten { Some(still_copy(&loss.store, path)?) } else { None };
    // an attempt in another folder may have read them
    loss.others.iter().map(|(_, file)| file).chain([&loss.store]).try_for_each(|mut file| file.rewind())?;
    let owner = loss.store.metadata()?;
    let mut archive = tar::Builder::new(GzEncoder::new(file::create_private(path)?, Compression::fast()));
    let mut add = |name: &str, size: u64, content: &mut dyn Read| {
        let (kind, mode) =
            if name.ends_with('/') { (EntryType::Directory, 0o700) } else { (EntryType::Regular, 0o600) };
        let mut header = Header::new_gnu();
        header.set_entry_type(kind);
        header.set_mode(mode);
        header.set_uid(owner.uid().into());
        header.set_gid(owner.gid().into());
        header.set_mtime(owner.mtime().cast_unsigned());
        header.set_size(size);
        // a running member may change the size of a file
        archive.append_data(&mut header, name, content.chain(io::repeat(0)).take(size))
    };

    for folder in ["member/", "member/snap/", "member/wal/"] {
        add(folder, 0, &mut io::empty())?;
    }
    if let Some(copy) = loss.copy.as_ref().filter(|_| loss.is_overwritten) {
        add("member/snap/db", copy.len() as u64, &mut copy.as_slice())?;
    } else {
        let mut store = still.as_ref().unwrap_or(&loss.store);
        add("member/snap/db", store.metadata()?.len(), &mut store)?;
    }
    for (name, file) in &loss.others {
        add(name, file.metadata()?.len(), &mut &*file)?;
    }
    archive.into_inner()?.finish()?.sync_all()
}

/// A copy of a running member's database, in a file that has this name only for a moment.
fn still_copy(store: &File, path: &Path) -> io::Result<File> {
    let copy = File::options().read(true).write(true).create_new(true).mode(0o600).open(path)?;
    fs::remove_file(path)?;
    // what can be read of a damaged one is better than nothing
    live::copy(store, &copy).map_or_else(|_| store.try_clone(), |()| Ok(copy))
}
