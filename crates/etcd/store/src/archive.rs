//! Archives beside the snapshots: `CLUSTER-HASH.keys` is a vault with a `.tar.gz`, and `CLUSTER-HASH.keys.age` is the
//! same for age.
//!
//! **Invariant:** an archive is always encrypted, and never changes.

use crate::encryption;
use crate::file::{self, Format};
use flate2::{Compression, read::GzDecoder, write::GzEncoder};
use quorate_agent::protocol::hex;
use quorate_vault::{VaultPassword, VaultSecrets};
use sha2::{Digest as _, Sha256};
use std::fs::File;
use std::io::{self, Read, Write as _};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::Path;
use zeroize::Zeroizing;

/// The most bytes of files in an archive. A larger folder has other things than keys.
pub(crate) const LIMIT: u64 = 32 << 20;

/// The `.tar` in an archive.
pub fn open(path: &Path, secrets: &VaultSecrets) -> io::Result<Zeroizing<Vec<u8>>> {
    let packed: Box<dyn Read> = if file::head(&mut File::open(path)?)? == file::AGE {
        encryption::decrypt(File::open(path)?, secrets.all().map(VaultPassword::expose))?
    } else {
        let packed = quorate_vault::decrypt(&std::fs::read_to_string(path)?, secrets);
        Box::new(io::Cursor::new(packed.map_err(io::Error::other)?))
    };
    let mut tar = Zeroizing::new(Vec::new());
    GzDecoder::new(packed).take(2 * LIMIT).read_to_end(&mut tar)?;
    Ok(tar)
}

/// The name of an archive for age. Its writer cannot read it again, so the name shows whether the content has changed.
pub fn name_for_age(cluster: &str, tar: &[u8], recipients: &[String]) -> String {
    let hash = Sha256::new().chain_update(recipients.concat()).chain_update(tar).finalize();
    format!("{cluster}-{}.keys.age", hex(&hash[..6]))
}

/// Returns the name of an archive in `folder` with this `.tar`: `last`, or another one.
pub fn save(
    tar: &[u8],
    folder: &Path,
    cluster: &str,
    format: &Format,
    last: Option<&str>,
) -> io::Result<String> {
    let mut packed = GzEncoder::new(Vec::new(), Compression::default());
    packed.write_all(tar)?;
    let packed = Zeroizing::new(packed.finish()?);
    let (name, content) = if let Some(secret) = &format.passphrase {
        let mut secrets = VaultSecrets::new();
        secrets.push("default", secret.clone());
        if let Some(last) =
            last.filter(|last| open(&folder.join(last), &secrets).is_ok_and(|saved| *saved == tar))
        {
            return Ok(last.to_owned());
        }
        let vault = quorate_vault::encrypt(&packed, secret, None).map_err(io::Error::other)?;
        (format!("{cluster}-{}.keys", hex(&Sha256::digest(&vault)[..6])), vault.into_bytes())
    } else {
        let mut writer = encryption::encrypt(&format.recipients, Vec::new())?;
        writer.write_all(&packed)?;
        (name_for_age(cluster, tar, &format.recipients), writer.finish()?)
    };
    if !folder.join(&name).exists() {
        std::fs::DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
        file::write_whole(&folder.join(&name), &content)?;
    }
    Ok(name)
}
