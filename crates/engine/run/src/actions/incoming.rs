//! Files that hosts send to the controller.
//!
//! In: a file on the controller, and the size that the host reports. Out: a writer that accepts not much more than that.
//!
//! **Invariant:** a host cannot fill the controller's disk by sending more than it has announced.

use std::io;
use std::path::Path;
use std::pin::Pin;
use std::task::{Context, Poll};
use tokio::io::AsyncWrite;

/// How many bytes a file may always grow while it is read.
const MIN_GROWTH: u64 = 8 << 20;

/// How many bytes to accept of a file whose size is 0. Files in `/proc`, for example, do not have their real size.
const UNKNOWN_SIZE: u64 = 64 << 20;

/// Why a file is not written to its end.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum IncomingError {
    /// The disk is too small.
    #[error("the file has {size} bytes, but only {free} bytes are free there")]
    NoSpace {
        /// Size of the file on the host.
        size: u64,
        /// Free space on the controller.
        free: u64,
    },
    /// The host sends too much.
    #[error("the host has sent more than {limit} bytes, but the file had only {size} bytes before")]
    TooLong {
        /// Size that the host reported.
        size: u64,
        /// How much was accepted.
        limit: u64,
    },
}

/// A file that accepts a limited number of bytes.
#[derive(Debug)]
pub(super) struct IncomingFile {
    file: tokio::fs::File,
    size: u64,
    limit: u64,
    written: u64,
}

impl IncomingFile {
    /// `size` is the size that the host reports, and `folder` the directory that contains the file.
    pub(super) fn new(file: std::fs::File, size: u64, folder: &Path) -> Result<Self, IncomingError> {
        let limit = limit(size, free_space(folder))?;
        Ok(IncomingFile { file: tokio::fs::File::from_std(file), size, limit, written: 0 })
    }

    /// Waits until everything is on the disk.
    pub(super) async fn sync(&mut self) -> io::Result<()> {
        tokio::io::AsyncWriteExt::flush(&mut self.file).await?;
        self.file.sync_all().await
    }
}

/// How many bytes to accept. A file such as a log may grow while it is read: it may double its size, as long as half of
/// the space that would have been left stays free.
fn limit(size: u64, free: u64) -> Result<u64, IncomingError> {
    let left = free.checked_sub(size).ok_or(IncomingError::NoSpace { size, free })?;
    let growth = if size == 0 { UNKNOWN_SIZE } else { size.max(MIN_GROWTH) };
    Ok(size + growth.min(left / 2))
}

/// The free space of a directory's file system, in bytes. Some file systems have no limit, or do not report it.
fn free_space(folder: &Path) -> u64 {
    let folder = if folder.as_os_str().is_empty() { Path::new(".") } else { folder };
    match rustix::fs::statvfs(folder) {
        Ok(fs) if fs.f_blocks > 0 => fs.f_bavail.saturating_mul(fs.f_frsize),
        _ => u64::MAX,
    }
}

impl AsyncWrite for IncomingFile {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, data: &[u8]) -> Poll<io::Result<usize>> {
        if self.written + data.len() as u64 > self.limit {
            let error = IncomingError::TooLong { size: self.size, limit: self.limit };
            return Poll::Ready(Err(io::Error::other(error)));
        }
        let done = Pin::new(&mut self.file).poll_write(cx, data);
        if let Poll::Ready(Ok(count)) = &done {
            self.written += *count as u64;
        }
        done
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.file).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.file).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::AsyncWriteExt as _;

    #[test]
    fn files_may_grow_in_proportion_and_leave_free_space() {
        const GIB: u64 = 1 << 30;
        assert_eq!(limit(5, u64::MAX), Ok(5 + MIN_GROWTH));
        assert_eq!(limit(0, u64::MAX), Ok(UNKNOWN_SIZE));
        assert_eq!(limit(GIB, 100 * GIB), Ok(2 * GIB));
        assert_eq!(limit(GIB, GIB + 100), Ok(GIB + 50));
        assert_eq!(limit(GIB, GIB - 1), Err(IncomingError::NoSpace { size: GIB, free: GIB - 1 }));
    }

    #[tokio::test]
    async fn a_host_that_sends_without_end_is_stopped() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("file");
        let mut file = IncomingFile::new(std::fs::File::create(&path).unwrap(), 5, dir.path()).unwrap();
        let piece = vec![0; 1 << 20];
        let mut accepted = 0;
        let error = loop {
            match file.write_all(&piece).await {
                Ok(()) if accepted < 64 => accepted += 1,
                Ok(()) => panic!("it accepts everything"),
                Err(error) => break error.to_string(),
            }
        };
        assert_eq!(accepted, 8);
        assert_eq!(error, "the host has sent more than 8388613 bytes, but the file had only 5 bytes before");
    }
}
