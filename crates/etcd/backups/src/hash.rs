//! SHA-256 for files as large as a store.
//!
//! On processors without SHA instructions, ring's code is much faster than portable code, and it is so in each profile.

use crate::Progress;
use crate::file::PIECE;
#[cfg(not(feature = "ring"))]
use sha2::Digest as _;
use std::io::{self, Read};

/// The hash of what was read so far.
#[derive(Clone)]
pub struct Sha256(#[cfg(feature = "ring")] ring::digest::Context, #[cfg(not(feature = "ring"))] sha2::Sha256);

impl Default for Sha256 {
    fn default() -> Self {
        #[cfg(feature = "ring")]
        let empty = ring::digest::Context::new(&ring::digest::SHA256);
        #[cfg(not(feature = "ring"))]
        let empty = sha2::Sha256::new();
        Self(empty)
    }
}

impl Sha256 {
    /// Adds all that is left to read, and returns the hash up to there.
    pub fn add(&mut self, mut from: impl Read, progress: Progress<'_>) -> io::Result<[u8; 32]> {
        let (mut buffer, mut done) = (vec![0; PIECE], 0);
        while let count @ 1.. = from.read(&mut buffer)? {
            self.0.update(&buffer[..count]);
            done += count as u64;
            progress(done);
        }

        #[cfg(feature = "ring")]
        let hash = self.0.clone().finish().as_ref().try_into().map_err(io::Error::other)?;
        #[cfg(not(feature = "ring"))]
        let hash = self.0.clone().finalize().into();
        Ok(hash)
    }
}
