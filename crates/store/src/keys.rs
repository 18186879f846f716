//! The keys and passwords of a project beside its snapshots: `CLUSTER-HASH.keys`, a vault with a `.tar.gz` of the folders
//! `pki` and `secrets`.
//!
//! **Invariants:** an archive is always encrypted, and never changes. Unpacking replaces no file.

use crate::file;
use flate2::{Compression, read::GzDecoder, write::GzEncoder};
use quorate_agent::protocol::hex;
use quorate_vault::{VaultPassword, VaultSecrets};
use sha2::{Digest as _, Sha256};
use std::collections::BTreeMap;
use std::io::{self, Read as _};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Component, Path, PathBuf};
use zeroize::Zeroizing;

/// The most bytes in an archive. A larger folder has other things than keys.
const LIMIT: u64 = 32 << 20;

/// Folders on the controller, each with its name in the archive.
pub type Folders = [(&'static str, PathBuf)];

/// Files, by their paths in the archive.
#[derive(Default, PartialEq, Eq)]
pub struct Keys(BTreeMap<PathBuf, Zeroizing<Vec<u8>>>);

impl Keys {
    /// Reads the files in those of the folders that exist.
    pub fn collect(folders: &Folders) -> io::Result<Self> {
        let (mut keys, mut bytes) = (Self::default(), 0);
        let mut left: Vec<(PathBuf, PathBuf)> =
            folders.iter().map(|(name, path)| (name.into(), path.clone())).collect();
        while let Some((name, path)) = left.pop() {
            let named = |error| io::Error::other(format!("{}: {error}", path.display()));
            if path.is_dir() {
                let files = file::files_in(&path).map_err(named)?;
                left.extend(files.keys().map(|file| (name.join(file), path.join(file))));
            } else if path.is_file() {
                // with its header and padding in the archive
                bytes += path.metadata()?.len() + 2048;
                if bytes > LIMIT {
                    return Err(named(io::Error::other(format!(
                        "the folders have more than {} MiB",
                        LIMIT >> 20
                    ))));
                }
                keys.0.insert(name, std::fs::read(&path).map_err(named)?.into());
            }
        }
        Ok(keys)
    }

    /// Reads an archive.
    pub fn open(path: &Path, secrets: &VaultSecrets) -> io::Result<Self> {
        let packed =
            quorate_vault::decrypt(&std::fs::read_to_string(path)?, secrets).map_err(io::Error::other)?;
        let mut keys = Self::default();
        for entry in tar::Archive::new(GzDecoder::new(packed.as_slice()).take(2 * LIMIT)).entries()? {
            let (mut entry, mut content) = (entry?, Zeroizing::new(Vec::new()));
            let name = entry.path()?.into_owned();
            if entry.header().entry_type().is_file()
                && name.components().all(|it| matches!(it, Component::Normal(_)))
            {
                entry.read_to_end(&mut content)?;
                keys.0.insert(name, content);
            }
        }
        Ok(keys)
    }

    /// Returns the name of an archive in `folder` with these files: `last`, or a new one. `None` if there are no files.
    pub fn save(
        &self,
        folder: &Path,
        cluster: &str,
        secret: &VaultPassword,
        last: Option<&str>,
    ) -> io::Result<Option<String>> {
        if self.0.is_empty() {
            return Ok(None);
        }
        let mut secrets = VaultSecrets::new();
        secrets.push("default", secret.clone());
        if last.is_some_and(|last| Self::open(&folder.join(last), &secrets).is_ok_and(|it| it == *self)) {
            return Ok(last.map(str::to_owned));
        }
        let mut archive = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::default()));
        for (name, content) in &self.0 {
            let mut header = tar::Header::new_gnu();
            header.set_size(content.len() as u64);
            header.set_mode(0o600);
            header.set_mtime(jiff::Timestamp::now().as_second().unsigned_abs());
            archive.append_data(&mut header, name, content.as_slice())?;
        }
        let packed = Zeroizing::new(archive.into_inner()?.finish()?);
        let vault = quorate_vault::encrypt(&packed, secret, None).map_err(io::Error::other)?;
        let name = format!("{cluster}-{}.keys", hex(&Sha256::digest(&vault)[..6]));
        file::write_whole(&folder.join(&name), vault.as_bytes())?;
        Ok(Some(name))
    }

    /// The files that these folders lack, with their content. The CA's certificate is the last one, so a project that has
    /// it has the others, too.
    pub fn missing(&self, folders: &Folders) -> Vec<(PathBuf, &[u8])> {
        let place = |name: &Path| {
            folders.iter().find_map(|(top, folder)| Some(folder.join(name.strip_prefix(top).ok()?)))
        };
        let mut files: Vec<_> =
            self.0.iter().filter_map(|(name, content)| Some((place(name)?, content.as_slice()))).collect();
        files.retain(|(path, _)| !path.exists());
        files.sort_by_key(|(path, _)| path.ends_with("ca.crt"));
        files
    }

    /// Writes the files that these folders lack.
    pub fn unpack(&self, folders: &Folders) -> io::Result<()> {
        for (path, content) in self.missing(folders) {
            std::fs::DirBuilder::new().recursive(true).mode(0o700).create(file::folder_of(&path))?;
            file::write_whole(&path, content)?;
        }
        Ok(())
    }
}
