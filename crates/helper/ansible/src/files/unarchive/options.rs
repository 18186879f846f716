//! Selects the members to unpack and their paths: `include`, `exclude`, and the supported options of `tar` and `unzip`.

use crate::files::archives::ArchiveFormat;
use quorate_module::args::Args;
use quorate_system::glob::fnmatch;
use quorate_system::shlex;
use std::io;
use std::path::{Component, Path, PathBuf};

/// How an archive is unpacked.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct UnpackOptions {
    /// Number of leading components to remove from names.
    pub(super) strip: usize,
    /// Do not replace existing files.
    pub(super) keep_old: bool,
    /// Do not replace files that are newer than those in the archive.
    pub(super) keep_newer: bool,
    /// Whether to restore the owners in the archive. Without an option, this is done for root.
    pub(super) same_owner: Option<bool>,
    /// Whether to restore the modes in the archive without applying the umask.
    pub(super) same_mode: Option<bool>,
    /// Do not restore the times in the archive.
    pub(super) touch: bool,
    /// For zip: put all files into one directory.
    pub(super) junk_paths: bool,
    pub(super) exclude: Vec<String>,
    pub(super) include: Vec<String>,
    /// Options that are not supported here.
    pub(super) unknown: Vec<String>,
}

impl UnpackOptions {
    pub(super) fn parse(extra: &[String], format: ArchiveFormat, args: &Args) -> UnpackOptions {
        let mut options = UnpackOptions {
            exclude: args.strings("exclude"),
            include: args.strings("include"),
            keep_newer: args.bool("keep_newer"),
            ..UnpackOptions::default()
        };
        let words: Vec<String> =
            extra.iter().flat_map(|text| shlex::split(text).unwrap_or_else(|_| vec![text.clone()])).collect();
        let mut words = words.into_iter().peekable();
        while let Some(word) = words.next() {
            let (name, mut value) = match word.split_once('=') {
                Some((name, value)) if word.starts_with("--") => (name.to_owned(), Some(value.to_owned())),
                _ => (word.clone(), None),
            };
            if matches!(name.as_str(), "--strip-components" | "--strip" | "--exclude") && value.is_none() {
                value = words.next();
            }
            let zip = format == ArchiveFormat::Zip;
            match (name.as_str(), value) {
                ("--strip-components" | "--strip", Some(count)) if count.parse::<usize>().is_ok() => {
                    options.strip = count.parse().unwrap_or_default();
                }
                ("--exclude", Some(pattern)) => options.exclude.push(pattern),
                ("--no-same-owner" | "-o", _) if !zip => options.same_owner = Some(false),
                ("--same-owner", _) => options.same_owner = Some(true),
                ("--no-same-permissions", _) => options.same_mode = Some(false),
                ("-p" | "--preserve-permissions" | "--same-permissions", _) => options.same_mode = Some(true),
                ("-k" | "--keep-old-files" | "--skip-old-files", _) if !zip => options.keep_old = true,
                ("-n", _) if zip => options.keep_old = true,
                ("--keep-newer-files", _) => options.keep_newer = true,
                ("-m" | "--touch", _) if !zip => options.touch = true,
                ("-j", _) if zip => options.junk_paths = true,
                // These options request what is done anyway, or only change the output.
                ("-o" | "-q" | "-qq", _) if zip => {}
                (
                    "-v"
                    | "--verbose"
                    | "--overwrite"
                    | "--wildcards"
                    | "--numeric-owner"
                    | "--no-overwrite-dir"
                    | "--show-transformed-names"
                    | "--warning",
                    _,
                ) => {}
                _ => options.unknown.push(word),
            }
        }
        options
    }

    /// The path of a member below the destination; `None` if it is not selected. Names that lead outside are an error.
    pub(super) fn relative_path(&self, name: &str) -> io::Result<Option<PathBuf>> {
        if !self.selects(name) {
            return Ok(None);
        }
        let mut parts = Vec::new();
        for part in Path::new(name).components() {
            match part {
                Component::Normal(part) => parts.push(part),
                Component::RootDir | Component::CurDir | Component::Prefix(_) => {}
                Component::ParentDir => {
                    return Err(io::Error::other(format!(
                        "the archive contains `{name}`, a path outside the destination"
                    )));
                }
            }
        }
        if self.junk_paths {
            return Ok(if name.ends_with('/') { None } else { parts.last().map(PathBuf::from) });
        }
        if self.strip > 0 {
            // `tar` counts `./` as a component of the name.
            let dropped = self.strip.saturating_sub(usize::from(name.starts_with("./")));
            if parts.len() <= dropped && !(dropped == 0 && parts.is_empty()) {
                return Ok(None);
            }
            parts.drain(..dropped);
        }
        Ok(Some(parts.iter().collect()))
    }

    /// The name of a selected member as `tar` lists it: empty if all of its components are stripped.
    pub(super) fn listed_name<'a>(&self, name: &'a str) -> Option<&'a str> {
        self.selects(name)
            .then(|| name.splitn(self.strip.saturating_add(1), '/').nth(self.strip).unwrap_or_default())
    }

    fn selects(&self, name: &str) -> bool {
        let plain = name.trim_start_matches("./").trim_matches('/');
        !self.exclude.iter().any(|pattern| excludes(pattern, name, plain))
            && (self.include.is_empty() || self.include.iter().any(|pattern| includes(pattern, plain)))
    }
}

/// Whether a pattern matches a name, the end of it, or a directory that contains it.
fn excludes(pattern: &str, name: &str, plain: &str) -> bool {
    let pattern = pattern.trim_end_matches('/');
    let bare = pattern.trim_start_matches("./");
    let hits = |text: &str| fnmatch(text, bare) || fnmatch(text, pattern);
    let mut prefix = String::new();
    for part in plain.split('/') {
        if !prefix.is_empty() {
            prefix.push('/');
        }
        prefix += part;
        if hits(&prefix) || hits(&format!("./{prefix}")) {
            return true;
        }
        let mut tail = prefix.as_str();
        while let Some((_, rest)) = tail.split_once('/') {
            if hits(rest) {
                return true;
            }
            tail = rest;
        }
    }
    hits(name)
}

fn includes(pattern: &str, plain: &str) -> bool {
    let pattern = pattern.trim_start_matches("./").trim_end_matches('/');
    fnmatch(plain, pattern) || plain.strip_prefix(pattern).is_some_and(|rest| rest.starts_with('/'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_have_paths_below_the_destination() {
        let place = |options: &UnpackOptions, name: &str| {
            options.relative_path(name).unwrap().map(|p| p.to_string_lossy().into_owned())
        };
        let plain = UnpackOptions::default();
        assert_eq!(place(&plain, "./a/b").as_deref(), Some("a/b"));
        assert_eq!(place(&plain, "/etc/passwd").as_deref(), Some("etc/passwd"));
        assert_eq!(place(&plain, "./").as_deref(), Some(""));
        assert!(plain.relative_path("a/../../b").is_err());
        let strip = UnpackOptions { strip: 1, ..UnpackOptions::default() };
        assert_eq!(place(&strip, "etcd-v3/etcd").as_deref(), Some("etcd"));
        assert_eq!(place(&strip, "etcd-v3/"), None);
        assert_eq!(place(&strip, "./a").as_deref(), Some("a"));
        let exclude =
            UnpackOptions { exclude: vec!["d/b".into(), "*.md".into()], ..UnpackOptions::default() };
        assert_eq!(place(&exclude, "./d/b"), None);
        assert_eq!(place(&exclude, "x/y.md"), None);
        assert_eq!(place(&exclude, "d/c").as_deref(), Some("d/c"));
        let include = UnpackOptions { include: vec!["v/etcd".into()], ..UnpackOptions::default() };
        assert_eq!(place(&include, "v/etcd").as_deref(), Some("v/etcd"));
        assert_eq!(place(&include, "v/etcdctl"), None);
    }
}
