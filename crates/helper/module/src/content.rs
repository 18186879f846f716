//! File content, identified by its hash.

use quorate_protocol::{ContentChecksums, Hash};
use quorate_system::process::Cancel;
use std::fs::File;
use std::io::{self, Read, Seek};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// File content, in memory or in a file.
#[derive(Debug, Clone)]
pub enum FileContent {
    /// Small content.
    Memory(Arc<[u8]>),
    /// Large content in a temporary file that only this user can read; removed when the last reference is dropped.
    Spooled(Arc<Spool>),
    /// A file on the controller, for jobs that run in the controller's process.
    File(PathBuf),
}

/// A temporary file that is removed when this value is dropped.
#[derive(Debug)]
pub struct Spool {
    path: PathBuf,
    sums: Option<ContentChecksums>,
}

impl Spool {
    /// Takes ownership of the file.
    pub fn new(path: PathBuf) -> Self {
        Spool { path, sums: None }
    }

    /// Sets the checksums that the controller has sent.
    pub fn with_sums(mut self, sums: Option<ContentChecksums>) -> Self {
        self.sums = sums;
        self
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    pub fn sums(&self) -> Option<&ContentChecksums> {
        self.sums.as_ref()
    }
}

impl Drop for Spool {
    fn drop(&mut self) {
        // fails if a module has moved the file to its destination
        std::fs::remove_file(&self.path).ok();
    }
}

impl From<Spool> for FileContent {
    fn from(spool: Spool) -> Self {
        FileContent::Spooled(Arc::new(spool))
    }
}

impl FileContent {
    /// Opens the content for reading.
    pub fn open(&self) -> io::Result<Box<dyn SeekRead>> {
        Ok(match self {
            FileContent::Memory(bytes) => Box::new(io::Cursor::new(Arc::clone(bytes))),
            FileContent::Spooled(spool) => Box::new(File::open(&spool.path)?),
            FileContent::File(path) => Box::new(File::open(path)?),
        })
    }

    /// Returns the temporary file if this is the only reference to it, otherwise the unchanged content.
    pub fn into_spool(self) -> Result<Spool, FileContent> {
        match self {
            FileContent::Spooled(spool) => Arc::try_unwrap(spool).map_err(FileContent::Spooled),
            other => Err(other),
        }
    }

    /// Reads all content into memory.
    pub fn bytes(&self) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        self.open()?.read_to_end(&mut bytes)?;
        Ok(bytes)
    }
}

/// A reader that can seek.
pub trait SeekRead: Read + Seek + Send {}

impl<T: Read + Seek + Send> SeekRead for T {}

/// Why content is not available.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ContentError {
    /// The controller does not have it.
    #[error("the controller does not have the data")]
    Unknown,
    /// The controller or this host cannot read the content.
    #[error("{0}")]
    Unreadable(String),
    /// The content cannot be written on this host.
    #[error("could not write the data on the host: {0}")]
    Unwritable(String),
    /// The received content has another hash.
    #[error("the data was damaged or changed during the transfer")]
    Damaged,
    /// The job was cancelled or the connection ended before all content arrived.
    #[error("cancelled")]
    Cancelled,
}

/// Provides content by its hash.
pub trait ContentProvider: Send + Sync {
    /// Returns the content. Stops waiting if `cancel` is set.
    fn fetch(&self, hash: &Hash, cancel: &Cancel) -> Result<FileContent, ContentError>;

    /// Like [`ContentProvider::fetch`], but large content is written to a file at this path if possible.
    fn fetch_at(&self, hash: &Hash, _: &Path, cancel: &Cancel) -> Result<FileContent, ContentError> {
        self.fetch(hash, cancel)
    }

    /// Requests content that will be fetched soon, once for each listed hash, without waiting for it.
    fn request_ahead(&self, _: &[Hash]) {}
}

/// A provider without content, for jobs that need only the content sent with them.
#[derive(Debug, Clone, Copy)]
pub struct NoContent;

impl ContentProvider for NoContent {
    fn fetch(&self, _: &Hash, _: &Cancel) -> Result<FileContent, ContentError> {
        Err(ContentError::Unknown)
    }
}
