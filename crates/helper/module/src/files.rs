//! Files: type, digest and attributes of a path, and its replacement in one step.
//!
//! **Invariant:** a file appears at its final path only with complete content, and with its owner, group, mode and
//! SELinux label set.

mod attributes;
pub mod fragments;
mod generation_ioctl;
mod label;
mod mode;
mod replace;
mod text;
mod times;

pub use attributes::{DiffSides, WantedAttributes, attribute_flags, attribute_names, generation, read_flags};
pub use label::{context as selinux_context, copy_label as keep_label, enabled as selinux_enabled};
pub use mode::{parse_mode, umask};
pub use replace::{Replacement, backup, create_numbered, remove_tree, rename_or_copy, replace_link, write};
pub use text::{read_text, write_text};
pub use times::set_times;

use crate::Failure;
use quorate_protocol::{Hash, hex};
use quorate_system::process::errno;
use quorate_value::{Dict, Value};
use std::fs::Metadata;
use std::io::{self, Read};
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _};
use std::path::Path;

/// The type of a path.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FileKind {
    /// The path does not exist.
    Absent,
    /// A regular file with one name, or a special file such as a device or socket.
    File,
    /// A directory.
    Directory,
    /// A symbolic link.
    Link,
    /// A regular file with several hard links.
    Hard,
}

impl FileKind {
    /// Ansible's name for the type.
    pub fn name(self) -> &'static str {
        match self {
            FileKind::Absent => "absent",
            FileKind::File => "file",
            FileKind::Directory => "directory",
            FileKind::Link => "link",
            FileKind::Hard => "hard",
        }
    }

    /// The type that is in these metadata, which must be those of the path itself and not of a link's target.
    pub fn of(metadata: &Metadata) -> FileKind {
        if metadata.file_type().is_symlink() {
            FileKind::Link
        } else if metadata.is_dir() {
            FileKind::Directory
        } else if metadata.nlink() > 1 && !metadata.file_type().is_fifo() {
            FileKind::Hard
        } else {
            FileKind::File
        }
    }

    /// The type of `path` itself: links are not followed.
    pub fn at(path: impl AsRef<Path>) -> FileKind {
        std::fs::symlink_metadata(path).map_or(FileKind::Absent, |metadata| FileKind::of(&metadata))
    }
}

/// Metadata of the path itself: links are not followed. `None` if it does not exist.
pub fn observe(path: impl AsRef<Path>) -> io::Result<Option<Metadata>> {
    match std::fs::symlink_metadata(path) {
        Ok(metadata) => Ok(Some(metadata)),
        Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) => {
            Ok(None)
        }
        Err(error) => Err(error),
    }
}

/// The permission bits.
pub fn permission_bits(metadata: &Metadata) -> u32 {
    metadata.mode() & 0o7777
}

/// The digest algorithms that Ansible supports.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Algorithm {
    /// MD5.
    Md5,
    /// SHA-1.
    Sha1,
    /// SHA-224.
    Sha224,
    /// SHA-256.
    Sha256,
    /// SHA-384.
    Sha384,
    /// SHA-512.
    Sha512,
}

impl Algorithm {
    /// Finds an algorithm by its name.
    pub fn named(name: &str) -> Option<Algorithm> {
        Some(match name {
            "md5" => Algorithm::Md5,
            "sha1" | "sha" => Algorithm::Sha1,
            "sha224" => Algorithm::Sha224,
            "sha256" => Algorithm::Sha256,
            "sha384" => Algorithm::Sha384,
            "sha512" => Algorithm::Sha512,
            _ => return None,
        })
    }

    /// The digest of everything that `from` returns, in hexadecimal.
    pub fn digest_of(self, from: &mut impl Read) -> io::Result<String> {
        Ok(match self {
            Algorithm::Md5 => hex(&digest::<md5::Md5>(from)?),
            Algorithm::Sha1 => hex(&digest::<sha1::Sha1>(from)?),
            Algorithm::Sha224 => hex(&digest::<sha2::Sha224>(from)?),
            Algorithm::Sha256 => hex(&digest::<sha2::Sha256>(from)?),
            Algorithm::Sha384 => hex(&digest::<sha2::Sha384>(from)?),
            Algorithm::Sha512 => hex(&digest::<sha2::Sha512>(from)?),
        })
    }

    /// The digest of bytes, in hexadecimal.
    pub fn digest(self, bytes: &[u8]) -> String {
        self.digest_of(&mut &*bytes).expect("memory can always be read")
    }

    /// The digest of a file, in hexadecimal.
    pub fn digest_file(self, path: impl AsRef<Path>) -> io::Result<String> {
        self.digest_of(&mut std::fs::File::open(path)?)
    }
}

fn digest<D: sha2::Digest>(from: &mut impl Read) -> io::Result<Vec<u8>> {
    let mut state = D::new();
    let mut chunk = vec![0; 65536];
    loop {
        match from.read(&mut chunk) {
            Ok(0) => return Ok(state.finalize().to_vec()),
            Ok(count) => state.update(&chunk[..count]),
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
}

/// The hash that identifies a file's content between controller and host.
pub fn content_hash(path: impl AsRef<Path>) -> io::Result<Hash> {
    let mut file = std::fs::File::open(path)?;
    let mut state = blake3::Hasher::new();
    let mut chunk = vec![0; 65536];
    loop {
        match file.read(&mut chunk) {
            Ok(0) => return Ok(state.finalize().into()),
            Ok(count) => _ = state.update(&chunk[..count]),
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
}

/// Whether the path is a file with this content. If `size` is known, a file of another size is not hashed.
pub fn has_content(path: impl AsRef<Path>, hash: &Hash, size: Option<u64>) -> bool {
    std::fs::metadata(&path).is_ok_and(|it| it.is_file() && size.is_none_or(|size| size == it.len()))
        && content_hash(path).is_ok_and(|found| found == *hash)
}

/// Adds what Ansible reports in each result with a `path` or `dest`: owner, group, mode, state and size.
pub fn describe(path: &str, into: &mut Dict) {
    // Like Ansible, reports nothing about a link whose target does not exist.
    let (Ok(metadata), Ok(_)) = (std::fs::symlink_metadata(path), std::fs::metadata(path)) else {
        return;
    };
    into.insert("uid", metadata.uid());
    into.insert("gid", metadata.gid());
    into.insert("owner", user_name(metadata.uid()));
    into.insert("group", group_name(metadata.gid()));
    into.insert("mode", format!("0{:03o}", permission_bits(&metadata)));
    into.insert("state", FileKind::of(&metadata).name());
    if selinux_enabled() {
        into.insert("secontext", selinux_context(path.as_ref()).map(Value::from));
    }
    into.insert("size", metadata.size());
}

/// The name of a user, or the number as text if the user has no name.
pub fn user_name(uid: u32) -> String {
    quorate_system::users::by_uid(uid).map_or_else(|| uid.to_string(), |user| user.name)
}

/// The name of a group, or the number as text if the group has no name.
pub fn group_name(gid: u32) -> String {
    quorate_system::users::group_by_gid(gid).map_or_else(|| gid.to_string(), |group| group.name)
}

/// The path with all links resolved as far as it exists, like Python's `os.path.realpath`.
pub fn real_path(path: &str) -> String {
    if let Ok(real) = std::fs::canonicalize(path) {
        return real.to_string_lossy().into_owned();
    }
    let given = Path::new(path);
    let (Some(parent), Some(name)) = (given.parent(), given.file_name()) else { return path.to_owned() };
    let parent = if parent.as_os_str().is_empty() { Path::new(".") } else { parent };
    // A link is also resolved if its target does not exist.
    if let Ok(target) = std::fs::read_link(given) {
        let target = parent.join(target);
        if target != given && std::fs::symlink_metadata(&target).is_err() {
            return real_path(&target.to_string_lossy());
        }
    }
    if std::fs::symlink_metadata(parent).is_err() && parent.parent().is_none() {
        return path.to_owned();
    }
    Path::new(&real_path(&parent.to_string_lossy())).join(name).to_string_lossy().into_owned()
}

/// A failure whose message has what could not be done, the path, and the system's error.
pub fn io_failure(what: &str, path: &str, error: &io::Error) -> Failure {
    Failure::new(format!("{what} {path}: {}", errno(error))).with("path", path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digests_are_correct() {
        for (name, digest) in [
            ("md5", "900150983cd24fb0d6963f7d28e17f72"),
            ("sha1", "a9993e364706816aba3e25717850c26c9cd0d89d"),
            ("sha256", "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"),
        ] {
            assert_eq!(Algorithm::named(name).unwrap().digest(b"abc"), digest);
        }
    }

    #[test]
    fn real_paths_of_missing_files() {
        let directory = tempfile::tempdir().unwrap();
        let root = std::fs::canonicalize(directory.path()).unwrap();
        let at = |name: &str| root.join(name).to_string_lossy().into_owned();
        std::os::unix::fs::symlink("gone", root.join("link")).unwrap();
        assert_eq!(real_path(&at("link")), at("gone"));
        assert_eq!(real_path(&at("a/b")), at("a/b"));
    }
}
