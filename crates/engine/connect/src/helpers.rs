//! The helpers that the controller can send: the one in the program, and those for other architectures in files.
//!
//! Such a file is beside the program, or in `../lib/quorate` from there. `packaging/helper` builds it.
//!
//! **Invariant:** its name has a hash of the helper's source code, so a host never gets the modules of another release.

use super::{ConnectError, ConnectStage};
use sha2::{Digest as _, Sha256};
use std::borrow::Cow;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

/// A helper, compressed with gzip.
pub(super) struct Helper {
    /// The architecture, as `uname -m` prints it.
    pub(super) arch: String,
    /// The part of its file name on hosts that tells helpers apart: the beginning of its hash.
    pub(super) name: String,
    pub(super) bytes: Cow<'static, [u8]>,
}

/// All helpers; the one in the program is the last.
pub(super) static HELPERS: LazyLock<Vec<Helper>> = LazyLock::new(|| in_folders(&folders()));

fn folders() -> [PathBuf; 2] {
    let program = std::env::current_exe().unwrap_or_default();
    let beside = program.parent().unwrap_or(Path::new("/"));
    [beside.to_path_buf(), beside.join("../lib/quorate")]
}

pub(super) fn in_folders(folders: &[PathBuf]) -> Vec<Helper> {
    const ARCHITECTURES: [&str; 5] = ["x86_64", "aarch64", "ppc64le", "s390x", "riscv64"];
    let own = Helper {
        arch: quorate_protocol::packed::own().arch.to_owned(),
        name: quorate_protocol::packed::own().name.to_owned(),
        bytes: Cow::Borrowed(quorate_protocol::packed::own().bytes),
    };
    let read = |arch: &str| {
        let bytes = folders.iter().find_map(|folder| std::fs::read(folder.join(file_name(arch))).ok())?;
        // gzip's trailer has the checksum and the size of the content; hashing all of it would delay every run
        let identity = [file_name(arch).as_bytes(), &bytes.last_chunk::<8>()?[..]].concat();
        let name = quorate_protocol::hex(&Sha256::digest(identity)[..12]);
        Some(Helper { arch: arch.to_owned(), name, bytes: bytes.into() })
    };
    let mut all: Vec<Helper> =
        ARCHITECTURES.into_iter().filter(|arch| *arch != own.arch).filter_map(read).collect();
    all.push(own);
    all
}

pub(super) fn file_name(arch: &str) -> String {
    quorate_protocol::packed::own().file.replace("ARCH", arch)
}

/// The helper for a host.
pub(super) fn find(arch: &str, host: &str) -> Result<&'static Helper, ConnectError> {
    HELPERS.iter().find(|helper| helper.arch == arch).ok_or_else(|| {
        // the host has printed this name, and the advice is a command
        let arch: String = arch.chars().filter(|c| c.is_ascii_alphanumeric() || *c == '_').take(20).collect();
        let [folder, _] = folders();
        let folder = quorate_value::quote::shell(&folder.display().to_string());
        let text = format!("{host} has the architecture {arch}, and its helper {} is not in {folder}", file_name(&arch));
        ConnectError::new(ConnectStage::Helper, text).help(format!(
            "install a package of quorate, which has helpers for x86_64 and aarch64, or build this one in the source tree: packaging/helper {arch} {folder}"
        ))
    })
}

impl Helper {
    /// The space in KB that it needs on a host, compressed and uncompressed.
    pub(super) fn needed_kb(&self) -> usize {
        // the last four bytes of a gzip file are the uncompressed size
        let unpacked = self.bytes.last_chunk().map_or(0, |last| u32::from_le_bytes(*last) as usize);
        (self.bytes.len() + unpacked) / 1024 + 64
    }
}
