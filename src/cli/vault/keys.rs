//! `quorate vault pack` and `unpack`: the keys and passwords of the project in the working directory, as one vault.
//!
//! The vault has a `.tar.gz` of the folders `pki` and `secrets` in `files`, and in each folder of `files/env`.
//!
//! **Invariants.** `unpack` replaces no file. `pack` keeps the vault's password, and the folders that this project lacks.

use super::{EncryptArgs, KeptAttributes, PasswordArgs, Tool, encrypt_text, write};
use crate::cli::error::CommandError;
use quorate_planner::clients::secrets::VAULT;
use quorate_report::display;
use quorate_store::keys::Keys;
use quorate_vault::VaultSecrets;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::time::SystemTime;
use zeroize::Zeroizing;

const FILES: &str = "files";
const FOLDERS: [&str; 2] = ["pki", "secrets"];

pub(super) fn pack(tool: &Tool, given: &PasswordArgs, with: &EncryptArgs) -> Result<(), CommandError> {
    let failed = |error: std::io::Error| CommandError::start(format!("cannot pack the keys: {error}"));
    let folders = folders();
    let mut keys = Keys::collect(&folders).map_err(failed)?;
    if keys == Keys::default() {
        return Err(CommandError::start(
            "there is nothing to pack in files/pki and files/secrets; run this command in the folder of the project",
        ));
    }

    let (label, secret) = tool.encryption_password(given, with)?;
    let mut dropped = Vec::new();
    if Path::new(VAULT).exists() {
        let mut secrets = VaultSecrets::new();
        secrets.push(label.clone(), secret.clone());
        let packed = open(&secrets)?;
        dropped = keys.add_from(&packed, |name| !folders.iter().any(|(folder, _)| name.starts_with(folder)));
        if keys == packed {
            // without the password, `status` compares the times
            set_modified(Path::new(VAULT), SystemTime::now()).map_err(failed)?;
            display::out(&format!("{VAULT} already has the present keys and passwords"));
            return Ok(());
        }
    }

    let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::default());
    let tar = keys.tar().map_err(failed)?.unwrap_or_default();
    let plain = Zeroizing::new(gzip.write_all(&tar).and_then(|()| gzip.finish()).map_err(failed)?);
    write(VAULT, encrypt_text(&tool.settings, &plain, &secret, &label)?.as_bytes(), KeptAttributes::Access)?;
    for name in dropped {
        display::out(&format!(
            "left out, since this project lacks it: {}",
            Path::new(FILES).join(name).display()
        ));
    }
    display::out(&format!("packed the keys and passwords; commit {VAULT}"));
    Ok(())
}

pub(super) fn unpack(tool: &Tool, given: &PasswordArgs) -> Result<(), CommandError> {
    let keys = open(&tool.passwords(&tool.sources(given), false)?)?;
    let folders = ["pki", "secrets", "env"].map(|name| (name, Path::new(FILES).join(name)));

    // A part of the keys of one CA beside those of another would be of no use.
    let differs = |(path, packed): &(PathBuf, &[u8])| {
        path.exists() && !std::fs::read(path).map(Zeroizing::new).is_ok_and(|present| **present == **packed)
    };
    let others: Vec<String> =
        keys.placed(&folders).filter(differs).map(|(path, _)| path.display().to_string()).collect();
    if !others.is_empty() {
        return Err(CommandError::refusal(format!(
            "these files differ from those in {VAULT}: {}. Nothing was changed. If they are newer, run `quorate vault pack`. \
             Otherwise move them away, and run this command again",
            others.join(", ")
        )));
    }

    let missing = keys.missing(&folders);
    let unpack = || {
        keys.unpack(&folders)?;
        // `status` would take newer files for some that the vault lacks
        let packed_at = Path::new(VAULT).metadata()?.modified()?;
        missing.iter().try_for_each(|(path, _)| set_modified(path, packed_at))
    };
    unpack().map_err(|error| CommandError::start(format!("cannot unpack {VAULT}: {error}")))?;
    display::out(&format!("unpacked {} of {VAULT}", crate::cli::check::count(missing.len(), "file")));
    Ok(())
}

fn set_modified(path: &Path, time: SystemTime) -> std::io::Result<()> {
    std::fs::File::open(path)?.set_modified(time)
}

fn open(secrets: &VaultSecrets) -> Result<Keys, CommandError> {
    Keys::open(Path::new(VAULT), secrets)
        .map_err(|error| CommandError::start(format!("cannot open {VAULT}: {error}")))
}

/// The folders with keys that this project has, each after its path in the vault.
fn folders() -> Vec<(PathBuf, PathBuf)> {
    let environments = Path::new(FILES).join("env").read_dir().into_iter().flatten().flatten();
    let parents = environments.map(|entry| Path::new("env").join(entry.file_name())).chain([PathBuf::new()]);
    let names = parents.flat_map(|parent| FOLDERS.map(|folder| parent.join(folder)));
    names
        .map(|name| (name.clone(), Path::new(FILES).join(name)))
        .filter(|(_, folder)| folder.is_dir())
        .collect()
}
