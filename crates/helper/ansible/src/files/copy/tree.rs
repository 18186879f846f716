//! Copies a directory tree in one job. The controller sends a manifest, and content only for files that differ.

use super::single::{CopyDestination, CopySource, SMALL, copy_file, make_directories, set_attributes};
use quorate_module::args::Args;
use quorate_module::files::{self, FileKind, WantedAttributes};
use quorate_module::{Ctx, Failure, Outcome};
use quorate_protocol::{Hash, hash_from_hex};
use quorate_system::process::errno;
use quorate_value::{Dict, Value};
use std::path::Path;

/// Copies a tree to `dest`. The entries of the manifest have a relative `path` and a `kind`: a `file` also has `hash`,
/// `size`, `mode` and `source`, a `link` has `target`, the `directory` that the task names has `top`.
pub(super) fn copy_tree(args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
    let root = args.text("dest").trim_end_matches('/').to_owned();
    let is_file = |entry: &&Value| entry.as_dict().and_then(|it| it.get("kind")?.as_str()) == Some("file");
    let many = args.list("_manifest").iter().filter(is_file).nth(1).is_some();
    let common = CopyDestination { many, ..CopyDestination::of(args) };
    if Path::new(&root).exists() && !Path::new(&root).is_dir() {
        let first =
            args.list("_manifest").iter().filter_map(Value::as_dict).find_map(|e| e.get("path")?.as_str());
        let first = first.unwrap_or_default();
        return Err(Failure::new(format!(
            "Failed to get information on remote file ({root}/{first}): Not a directory"
        )));
    }
    let mut prefetch = Prefetch::new(args, &root, ctx);
    let mut tree = Tree { root: &root, common, ctx, changed: false, only: None, files: 0 };
    for (number, entry) in args.list("_manifest").iter().enumerate() {
        prefetch.request(number, ctx);
        let entry = entry.as_dict().ok_or_else(|| {
            Failure::new("invalid file list from the controller: an entry is not a mapping")
        })?;
        tree.copy_entry(entry, prefetch.unchanged.contains(&number))?;
    }
    let (changed, count, only) = (tree.changed, tree.files, tree.only);
    if let (1, Some(mut only)) = (count, only) {
        // for a single file, the result is that of the file, as in ansible-core
        only.set_changed(changed);
        return Ok(only);
    }
    let source = args.str("_source").or(args.str("src"));
    Ok(Outcome::changed_if(changed).with("dest", format!("{root}/")).with("src", source).plain())
}

/// The maximum number of files whose content is requested ahead.
const FILES_AHEAD: usize = 512;
/// The maximum size of content that is requested ahead, in bytes.
const BYTES_AHEAD: u64 = 8 << 20;

/// Requests missing content before its file is copied, so that the job does not wait for each file separately.
struct Prefetch {
    /// Content to request: position in the manifest, hash, size in bytes.
    wanted: std::collections::VecDeque<(usize, Hash, u64)>,
    /// Requested content whose file is not copied yet: position in the manifest, size in bytes.
    requested: std::collections::VecDeque<(usize, u64)>,
    bytes: u64,
    /// Positions of files whose content is already right.
    unchanged: std::collections::HashSet<usize>,
}

impl Prefetch {
    fn new(args: &Args, root: &str, ctx: &Ctx) -> Self {
        let mut prefetch =
            Prefetch { wanted: [].into(), requested: [].into(), bytes: 0, unchanged: [].into() };
        let force = args.bool("force");
        for (number, entry) in args.list("_manifest").iter().enumerate() {
            let Some(entry) = entry.as_dict() else { continue };
            let text = |key: &str| entry.get(key).and_then(Value::as_str);
            let (Some("file"), Some(path), Some(hash)) =
                (text("kind"), text("path"), text("hash").and_then(hash_from_hex))
            else {
                continue;
            };
            let size = entry.get("size").and_then(Value::as_int).map_or(0, |size| size as u64);
            // the content is fetched once to show the difference and once to write it
            let times = usize::from(!ctx.check) + usize::from(ctx.diff && size <= ctx.largest_diff);
            let dest = file_path(format!("{root}/{path}"));
            let kept = !force && std::fs::symlink_metadata(&dest).is_ok();
            if kept {
                continue;
            }
            if super::single::is_in_place(&dest, args.bool("follow"), &hash, Some(size)) {
                prefetch.unchanged.insert(number);
            } else if size <= SMALL {
                // larger content is written directly to its file when that file is copied
                prefetch.wanted.extend(std::iter::repeat_n((number, hash, size), times));
            }
        }
        prefetch
    }

    /// Requests as much content as the limits allow. All files before position `number` are already copied.
    fn request(&mut self, number: usize, ctx: &Ctx) {
        while let Some((_, size)) = self.requested.front().copied().filter(|(at, _)| *at < number) {
            self.requested.pop_front();
            self.bytes -= size;
        }
        let mut hashes = Vec::new();
        while let Some((at, hash, size)) = self.wanted.front().copied() {
            let full = self.requested.len() >= FILES_AHEAD || self.bytes + size > BYTES_AHEAD;
            if full && !self.requested.is_empty() {
                break;
            }
            self.wanted.pop_front();
            // files before `number` have fetched their content themselves
            if at >= number {
                self.requested.push_back((at, size));
                self.bytes += size;
                hashes.push(hash);
            }
        }
        if !hashes.is_empty() {
            ctx.request_ahead(&hashes);
        }
    }
}

/// The path of a file. If there is a directory at its destination, the file is written into it.
fn file_path(dest: String) -> String {
    match dest.rsplit_once('/') {
        Some((_, name)) if Path::new(&dest).is_dir() => format!("{dest}/{name}"),
        _ => dest,
    }
}

struct Tree<'a> {
    root: &'a str,
    common: CopyDestination,
    ctx: &'a Ctx,
    changed: bool,
    files: usize,
    only: Option<Outcome>,
}

impl Tree<'_> {
    fn copy_entry(&mut self, entry: &Dict, unchanged: bool) -> Result<(), Failure> {
        self.ctx.check_cancelled()?;
        let text = |key: &str| entry.get(key).and_then(Value::as_str);
        let path = text("path").unwrap_or_default();
        if path.starts_with('/') || path.split('/').any(|part| part == "..") {
            return Err(Failure::new(format!(
                "invalid file list from the controller: `{path}` is outside the destination"
            )));
        }
        let dest = if path.is_empty() { self.root.to_owned() } else { format!("{}/{path}", self.root) };
        match text("kind") {
            Some("file") => self.file(entry, dest, unchanged),
            // the folder that the task names keeps its attributes if it exists
            Some("directory") if entry.contains_key("top") && Path::new(&dest).is_dir() => Ok(()),
            Some("directory") => self.directory(&dest),
            Some("link") => self.link(&dest, text("target").unwrap_or_default()),
            other => Err(Failure::new(format!(
                "invalid file list from the controller: unknown entry type {other:?}"
            ))),
        }
    }

    fn file(&mut self, entry: &Dict, dest: String, unchanged: bool) -> Result<(), Failure> {
        let text = |key: &str| entry.get(key).and_then(Value::as_str);
        let hash = text("hash").and_then(hash_from_hex);
        let hash = hash.ok_or_else(|| {
            Failure::new(format!("invalid file list from the controller: no content for {dest}"))
        })?;
        let size = entry.get("size").and_then(Value::as_int).map(|size| size as u64);
        let mut settings =
            CopyDestination { make_parents: true, dest: file_path(dest), ..self.common.clone() };
        if let Some(mode) = entry.get("mode").filter(|mode| !mode.is_null()) {
            settings.wanted.mode = Some(mode.clone());
        }
        settings.shown_source = text("source").map(str::to_owned);
        settings.after_header = settings.shown_source.clone().unwrap_or_else(|| settings.dest.clone());
        let outcome = if unchanged {
            set_attributes(settings, self.ctx)?
        } else {
            copy_file(&settings, &CopySource::Content { hash, size }, self.ctx)?
        };
        self.changed |= outcome.is_changed();
        self.files += 1;
        self.only = Some(outcome);
        Ok(())
    }

    fn wanted_directory(&self) -> WantedAttributes {
        WantedAttributes {
            mode: self.common.directory_mode.clone(),
            attributes: None,
            ..self.common.wanted.clone()
        }
    }

    fn directory(&mut self, dest: &str) -> Result<(), Failure> {
        if Path::new(dest).is_dir() {
            // the attributes of an existing root directory are not changed, since only its content is copied
            if dest != self.root {
                self.changed |= self.wanted_directory().apply(dest, self.ctx, None)?;
            }
            return Ok(());
        }
        if FileKind::at(dest) != FileKind::Absent {
            let kind = FileKind::at(dest).name();
            return Err(Failure::new(format!("{dest} already exists as a {kind}")).with("path", dest));
        }
        self.changed = true;
        if self.ctx.check {
            return Ok(());
        }
        make_directories(dest, &self.common.wanted, self.common.directory_mode.as_ref(), self.ctx)
    }

    fn link(&mut self, dest: &str, target: &str) -> Result<(), Failure> {
        let existing = FileKind::at(dest);
        if existing == FileKind::Link && std::fs::read_link(dest).is_ok_and(|now| now == Path::new(target)) {
            return Ok(());
        }
        if existing == FileKind::Directory {
            return Err(Failure::new(format!("refusing to convert from directory to symlink for {dest}"))
                .with("path", dest));
        }
        if existing != FileKind::Absent && !self.common.force {
            return Ok(());
        }
        self.changed = true;
        if self.ctx.check {
            return Ok(());
        }
        let parent = Path::new(dest).parent().unwrap_or(Path::new("/")).to_string_lossy().into_owned();
        make_directories(&parent, &self.common.wanted, self.common.directory_mode.as_ref(), self.ctx)?;
        files::replace_link(dest, target).map_err(|error| {
            Failure::new(format!("Error while linking: {}", errno(&error))).with("path", dest)
        })?;
        let wanted = WantedAttributes { mode: None, attributes: None, ..self.common.wanted.clone() };
        wanted.apply(dest, self.ctx, None)?;
        Ok(())
    }
}
