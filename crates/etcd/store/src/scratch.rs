//! Temporary files for a store's data in plain text.
//!
//! **Invariant:** they have no name, so other users cannot open them, and they are gone when the process ends.

use std::fs::File;
use std::io::{self, Seek as _, Write};
use std::path::PathBuf;

/// Up to this size in bytes, a file stays in memory.
const IN_MEMORY: u64 = 32 << 20;

/// A file that is in memory while it is small.
pub struct Scratch {
    file: File,
    bytes: u64,
}

impl Scratch {
    /// An empty one.
    pub fn new() -> io::Result<Self> {
        let file = rustix::fs::memfd_create("store", rustix::fs::MemfdFlags::CLOEXEC)?.into();
        Ok(Self { file, bytes: 0 })
    }

    /// A file for so many bytes, if they leave half of the free space to others.
    pub(crate) fn with_room(bytes: u64) -> Option<Self> {
        let fits =
            bytes <= IN_MEMORY || crate::file::free_bytes(&folder()).is_none_or(|free| bytes < free / 2);
        Self::new().ok().filter(|_| fits)
    }

    /// The file, positioned at its end.
    pub fn into_file(self) -> File {
        self.file
    }

    fn append(&mut self, data: &[u8]) -> io::Result<()> {
        let bytes = self.bytes + data.len() as u64;
        if self.bytes <= IN_MEMORY && bytes > IN_MEMORY {
            let mut on_disk = tempfile::tempfile_in(folder())?;
            self.file.rewind()?;
            io::copy(&mut self.file, &mut on_disk)?;
            self.file = on_disk;
        }
        self.bytes = bytes;
        self.file.write_all(data)
    }
}

/// `/tmp` is in memory on many systems.
fn folder() -> PathBuf {
    std::env::var_os("TMPDIR")
        .filter(|folder| !folder.is_empty())
        .map_or_else(|| "/var/tmp".into(), PathBuf::from)
}

impl Write for Scratch {
    fn write(&mut self, data: &[u8]) -> io::Result<usize> {
        self.append(data).map(|()| data.len()).map_err(|error| {
            io::Error::other(format!(
                "cannot write a temporary file in {}: {error}. Set TMPDIR to a folder with room for the database",
                folder().display()
            ))
        })
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
