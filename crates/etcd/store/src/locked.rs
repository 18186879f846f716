//! The key with which members encrypt their snapshots for a passphrase, which no host gets.
//!
//! The controller creates a key of age, and locks its private half in a vault. A member writes that vault at the beginning
//! of each snapshot, before what it has encrypted to the public half. So the passphrase opens the file by itself.

use crate::encryption;
use crate::file::AGE;
use crate::timer::LockedKey;
use quorate_vault::{VaultPassword, VaultSecrets};
use std::fs::File;
use std::io::{self, Read, Seek as _, SeekFrom};
use zeroize::Zeroizing;

/// The vault of a key is shorter than this.
const LONGEST: u64 = 4096;

/// A key that this passphrase opens: `present`, or else a new one.
pub fn key_for(passphrase: &VaultPassword, present: Option<LockedKey>) -> io::Result<LockedKey> {
    let mut secrets = VaultSecrets::new();
    secrets.push("default", passphrase.clone());
    if let Some(key) = present.filter(|key| quorate_vault::decrypt(&key.vault, &secrets).is_ok()) {
        return Ok(key);
    }
    let (private, public) = encryption::new_key();
    let vault = quorate_vault::encrypt(Zeroizing::new(private).as_bytes(), passphrase, None);
    Ok(LockedKey { public, vault: vault.map_err(io::Error::other)? })
}

/// Decrypts a file that begins with a vault. `None` if that vault is the whole file.
pub(crate) fn open(file: &mut File, secrets: &VaultSecrets) -> io::Result<Option<Box<dyn Read>>> {
    let mut head = Vec::new();
    (&*file).take(LONGEST).read_to_end(&mut head)?;
    let Some(end) = head.windows(AGE.len()).position(|bytes| bytes == AGE) else {
        return file.rewind().map(|()| None);
    };
    let key =
        quorate_vault::decrypt(&String::from_utf8_lossy(&head[..end]), secrets).map_err(io::Error::other)?;
    file.seek(SeekFrom::Start(end as u64))?;
    encryption::decrypt(file.try_clone()?, [key.as_slice()].into_iter()).map(Some)
}
