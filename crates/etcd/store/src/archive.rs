//! Archives beside the snapshots: `CLUSTER-HASH.keys` is a vault with a `.tar.gz`, and `CLUSTER-HASH.keys.age` is the
//! same for age.
//!
//! Each member has the public key of age, and could write an archive that decrypts. So a controller that has the private
//! key adds a seal, in the comment of the gzip header, and names the archive `CLUSTER-HASH.sealed.keys.age`.
//!
//! **Invariant:** an archive is always encrypted, and never changes.

use crate::encryption;
use crate::file::{self, Format};
use flate2::{Compression, GzBuilder, read::GzDecoder};
use hmac::{Hmac, KeyInit as _, Mac as _};
use quorate_protocol::hex;
use quorate_vault::{VaultPassword, VaultSecrets};
use sha2::{Digest as _, Sha256};
use std::fs::File;
use std::io::{self, Read, Write as _};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::Path;
use zeroize::Zeroizing;

/// The most bytes of files in an archive. A larger folder has other things than keys.
pub(crate) const LIMIT: u64 = 32 << 20;

/// An archive that was opened.
pub struct Opened {
    /// Its files.
    pub tar: Zeroizing<Vec<u8>>,
    /// No host has a passphrase.
    has_passphrase: bool,
    seal: Vec<u8>,
}

impl Opened {
    /// Whether a controller has written it, with the files of this `host`, or else with the project's keys.
    pub fn is_own(&self, secrets: &VaultSecrets, host: Option<&str>) -> bool {
        let mut all = secrets.all().flat_map(|secret| seals(secret.expose(), host, &self.tar));
        self.has_passphrase || all.any(|seal| seal.as_bytes() == self.seal)
    }
}

/// The seals of a `.tar`, one for each private key in the content of a file. They cover the `host`, since a host decides
/// what its own archive has.
pub fn seals<'a>(keys: &'a [u8], host: Option<&'a str>, tar: &'a [u8]) -> impl Iterator<Item = String> + 'a {
    let keys = str::from_utf8(keys).unwrap_or_default().lines().map(str::trim);
    keys.filter(|line| line.starts_with(encryption::PRIVATE)).filter_map(move |key| {
        let subject = format!("quorate archive\0{}\0", host.unwrap_or_default());
        let mac =
            Hmac::<Sha256>::new_from_slice(key.as_bytes()).ok()?.chain_update(subject).chain_update(tar);
        Some(hex(&mac.finalize().into_bytes()))
    })
}

/// Decrypts an archive.
pub fn open(path: &Path, secrets: &VaultSecrets) -> io::Result<Opened> {
    let has_passphrase = file::head(&mut File::open(path)?)? != file::AGE;
    let packed: Box<dyn Read> = if has_passphrase {
        let packed = quorate_vault::decrypt(&std::fs::read_to_string(path)?, secrets);
        Box::new(io::Cursor::new(packed.map_err(io::Error::other)?))
    } else {
        encryption::decrypt(File::open(path)?, secrets.all().map(VaultPassword::expose))?
    };
    let (mut tar, mut gzip) = (Zeroizing::new(Vec::new()), GzDecoder::new(packed));
    (&mut gzip).take(2 * LIMIT).read_to_end(&mut tar)?;
    let seal = gzip.header().and_then(|header| header.comment()).unwrap_or_default().to_vec();
    Ok(Opened { tar, has_passphrase, seal })
}

/// The name of an archive for age. Its writer cannot read it again, so the name shows whether the content has changed.
pub fn name_for_age(cluster: &str, tar: &[u8], recipients: &[String], is_sealed: bool) -> String {
    let hash = Sha256::new().chain_update(recipients.concat()).chain_update(tar).finalize();
    format!("{cluster}-{}{}", hex(&hash[..6]), if is_sealed { file::SEALED } else { ".keys.age" })
}

/// Returns the name of an archive in `folder` with this `.tar`: `last`, or another one.
pub fn save(
    tar: &[u8],
    folder: &Path,
    cluster: &str,
    format: &Format,
    last: Option<&str>,
    seal: Option<&str>,
) -> io::Result<String> {
    let header = seal.into_iter().fold(GzBuilder::new(), GzBuilder::comment);
    let mut packed = header.write(Vec::new(), Compression::default());
    packed.write_all(tar)?;
    let packed = Zeroizing::new(packed.finish()?);
    let (name, content) = if let Some(secret) = &format.passphrase {
        let mut secrets = VaultSecrets::new();
        secrets.push("default", secret.clone());
        if let Some(last) =
            last.filter(|last| open(&folder.join(last), &secrets).is_ok_and(|saved| *saved.tar == tar))
        {
            return Ok(last.to_owned());
        }
        let vault = quorate_vault::encrypt(&packed, secret, None).map_err(io::Error::other)?;
        (format!("{cluster}-{}.keys", hex(&Sha256::digest(&vault)[..6])), vault.into_bytes())
    } else {
        let mut writer = encryption::encrypt(&format.recipients, Vec::new())?;
        writer.write_all(&packed)?;
        (name_for_age(cluster, tar, &format.recipients, seal.is_some()), writer.finish()?)
    };
    if !folder.join(&name).exists() {
        std::fs::DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
        file::write_whole(&folder.join(&name), &content)?;
    }
    Ok(name)
}
