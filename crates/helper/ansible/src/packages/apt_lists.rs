//! A copy of apt's lists with only some packages, for questions about these.
//!
//! Without a cache of its own, as in most containers, apt parses all its lists for each question.
//!
//! **Invariant:** apt gives the same answers about these packages, and writes nothing outside of the copy.

use quorate_module::Ctx;
use quorate_system::scratch::Scratch;
use std::io::Read;
use std::path::Path;
use std::process::{Command, Stdio};

/// It prints a list, however that is compressed.
const APT_HELPER: &str = "/usr/lib/apt/apt-helper";

/// The bytes of a list that are read at once.
const PIECE: u64 = 256 << 10;

/// A temporary folder with the copy.
pub struct ListsExcerpt(Scratch);

impl ListsExcerpt {
    /// The lists for the packages with these sorted names. `None` if apt has a cache, or anything fails: apt then answers from its own files.
    pub fn if_faster(ctx: &Ctx, names: &[&str]) -> Option<Self> {
        let question =
            ["apt-config", "shell", "CACHE", "Dir::Cache::pkgcache/f", "LISTS", "Dir::State::lists/d"];
        let settings =
            quorate_system::shlex::split(&ctx.run(&ctx.command(question)).ok()?.stdout_text()).ok()?;
        let setting = |prefix: &str| settings.iter().find_map(|word| word.strip_prefix(prefix));
        if setting("CACHE=").is_some_and(|cache| Path::new(cache).exists()) {
            return None;
        }

        let lists = std::fs::read_dir(setting("LISTS=")?).ok()?;
        // a package has about a kilobyte in each list, and as much in the cache
        let copy = Scratch::preferring(ctx.remote_tmp().as_deref(), 4096 * names.len() as u64).ok()?;
        for entry in lists {
            let path = entry.ok()?.path();
            let name = path.file_name()?.to_str()?;
            if name.ends_with("Release") || name.ends_with("Release.gpg") {
                std::os::unix::fs::symlink(&path, copy.path().join(name)).ok()?;
            } else if let Some(plain) = uncompressed_name(name) {
                copy.write(plain, &excerpt_of(&path, names)?).ok()?;
            }
        }
        Some(ListsExcerpt(copy))
    }

    /// The options with which `apt-cache` reads the copy.
    pub fn options(&self) -> [String; 4] {
        let folder = self.0.path().display();
        [
            format!("-oDir::State::lists={folder}"),
            format!("-oDir::Cache::pkgcache={folder}/pkgcache.bin"),
            "-oDir::Cache::srcpkgcache=".to_owned(),
            // apt would fill 24 MB with zeros; the cache grows as needed
            "-oAPT::Cache-Start=2000000".to_owned(),
        ]
    }
}

/// The name of a list of packages without the ending of its compression. `None` for other files.
fn uncompressed_name(name: &str) -> Option<&str> {
    let endings = [".lz4", ".gz", ".xz", ".zst", ".bz2", ".lzma", ""];
    endings.iter().filter_map(|ending| name.strip_suffix(ending)).find(|plain| plain.ends_with("_Packages"))
}

/// The stanzas of a list that may be about these packages.
fn excerpt_of(list: &Path, names: &[&str]) -> Option<Vec<u8>> {
    let mut command = Command::new(APT_HELPER);
    command.arg("cat-file").arg(list).stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null());
    let mut helper = quorate_system::process::start(&mut command).ok()?;
    let kept = helper.stdout.take().and_then(|output| read_stanzas(output, names).ok());
    helper.wait().ok()?.success().then_some(kept?)
}

/// Reads in pieces, since a list has tens of megabytes.
fn read_stanzas(mut list: impl Read, names: &[&str]) -> std::io::Result<Vec<u8>> {
    let (mut kept, mut unread) = (Vec::new(), Vec::new());
    while list.by_ref().take(PIECE).read_to_end(&mut unread)? > 0 {
        let whole = memchr::memmem::rfind(&unread, b"\n\n").map_or(0, |at| at + 2);
        kept.extend(stanzas_of(&unread[..whole], names));
        unread.drain(..whole);
    }
    kept.extend(stanzas_of(&unread, names));
    Ok(kept)
}

/// A list without the stanzas that are certainly about other packages.
fn stanzas_of(list: &[u8], names: &[&str]) -> Vec<u8> {
    let is_other = |stanza: &[u8]| {
        let Some(rest) = stanza.strip_prefix(b"Package: ") else { return false };
        let name = &rest[..memchr::memchr(b'\n', rest).unwrap_or(rest.len())];
        names.binary_search_by(|known| known.as_bytes().cmp(name)).is_err()
            && name.iter().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'+' | b'-' | b'.'))
            // a line with only a carriage return separates stanzas, too
            && memchr::memchr(b'\r', stanza).is_none()
    };
    let (mut kept, mut start) = (Vec::new(), 0);
    for end in memchr::memmem::find_iter(list, b"\n\n").map(|at| at + 2).chain([list.len()]) {
        if !is_other(&list[start..end]) {
            kept.extend_from_slice(&list[start..end]);
        }
        start = end;
    }
    kept
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_stanzas_about_other_packages_are_left_out() {
        for (list, kept) in [
            (
                "Package: a\nVersion: 1\n\nPackage: ab\n\nPackage: b\nVersion: 2\n",
                "Package: a\nVersion: 1\n\nPackage: b\nVersion: 2\n",
            ),
            ("Version: 1\nPackage: a\n\nPackage: c", "Version: 1\nPackage: a\n\n"),
            ("Package: c\n\n\nPackage: A\n", "\nPackage: A\n"),
            ("Package: c\n\r\nPackage: a\n", "Package: c\n\r\nPackage: a\n"),
        ] {
            assert_eq!(stanzas_of(list.as_bytes(), &["a", "b"]), kept.as_bytes(), "{list}");
        }
    }

    #[test]
    fn stanzas_across_two_pieces_stay_whole() {
        let (wanted, other) = ("Package: a\nVersion: 1\n\n", "Package: cc\nVersion: 2\n\n");
        let list = [wanted, other].concat().repeat(20_000);
        assert_eq!(read_stanzas(list.as_bytes(), &["a"]).unwrap(), wanted.repeat(20_000).as_bytes());
    }
}
