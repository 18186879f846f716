//! `copy` with `remote_src`: the source is a file or directory of the host.

use super::single::{CopyDestination, CopySource, sums_of, write};
use quorate_module::args::Args;
use quorate_module::files::{self, FileKind, WantedAttributes};
use quorate_module::{Ctx, Failure, Outcome, newer};
use quorate_system::clock;
use quorate_system::process::errno;
use quorate_value::Value;
use std::fs::Metadata;
use std::io;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::Path;

fn base_name(path: &str) -> &str {
    path.trim_end_matches('/').rsplit('/').next().unwrap_or(path)
}

/// The result in check mode for a destination that ends with `/`, and does not exist.
fn would_create(dest: &str, src: &str) -> Outcome {
    let directory = dest.trim_end_matches('/');
    Outcome::changed().with("src", src).msg(format!("dest directory {directory} would be created"))
}

/// Copies a file.
pub(super) fn copy_file(args: &Args, ctx: &Ctx, src: &str, metadata: &Metadata) -> Result<Outcome, Failure> {
    let mut dest = args.text("dest").to_owned();
    let mut settings = CopyDestination::of(args);
    if args.value("mode").is_some_and(|mode| *mode == Value::from("preserve")) {
        settings.wanted.mode = Some(Value::Int(i64::from(metadata.mode() & 0o7777)));
    }
    let name = args.nonempty("_original_basename").unwrap_or(base_name(src));
    if dest.ends_with('/') && !Path::new(&dest).exists() {
        if ctx.check {
            return Ok(would_create(&dest, src));
        }
        let directory = dest.trim_end_matches('/');
        super::single::make_directories(directory, &settings.wanted, settings.directory_mode.as_ref(), ctx)?;
    }
    if Path::new(&dest).is_dir() {
        dest = format!("{}/{name}", dest.trim_end_matches('/'));
    }
    if settings.follow && FileKind::at(&dest) == FileKind::Link && Path::new(&dest).exists() {
        dest = files::real_path(&dest);
    }
    if !settings.force && Path::new(&dest).exists() {
        return Ok(Outcome::ok().msg("file already exists").with("src", src).with("dest", dest));
    }
    if let Some(parent) =
        Path::new(&dest).parent().filter(|parent| !parent.as_os_str().is_empty() && !parent.is_dir())
    {
        return Err(Failure::new(format!("Destination directory {} does not exist", parent.display())));
    }
    settings.dest.clone_from(&dest);
    let source = CopySource::File(src.to_owned());
    let hash = source.hash()?;
    let sums = sums_of(src);
    if let (Some(expected), Some(found)) =
        (args.nonempty("checksum"), sums.get("checksum").and_then(Value::as_str))
        && expected != found
    {
        return Err(Failure::new("Copied file does not match the expected checksum. Transfer failed.")
            .with("checksum", found)
            .with("expected_checksum", expected));
    }
    // a link at the destination is replaced, even if its target has the same content
    let same = files::has_content(&dest, &hash, None) && FileKind::at(&dest) != FileKind::Link;
    let mut outcome = Outcome::changed_if(!same).with("src", src).with("dest", dest.as_str()).with_all(sums);
    if !same && !ctx.check {
        if let Some(old) = std::fs::symlink_metadata(&dest).ok().filter(|_| !newer::is_older(args)) {
            let (user, group) = (rustix::process::geteuid().as_raw(), rustix::process::getegid().as_raw());
            outcome = newer::report_for(newer::OLDER.name, outcome, args, || {
                let wanted = &settings.wanted;
                (wanted.mode.is_none() && old.mode() != metadata.mode())
                    || (wanted.owner.is_none() && old.uid() != user)
                    || (wanted.group.is_none() && old.gid() != group)
            });
            // the new file does not inherit attributes of the replaced one: it gets the source's mode and belongs to
            // the user who copies
            let wanted = &mut settings.wanted;
            let mode = metadata.mode() & 0o7777;
            wanted.mode = Some(Value::Int(i64::from(wanted.bits(&dest, mode, false)?.unwrap_or(mode))));
            wanted.owner.get_or_insert_with(|| user.to_string());
            wanted.group.get_or_insert_with(|| group.to_string());
        }
        let written = write(&settings, &source, &hash, ctx)?;
        let times = [(metadata.atime(), metadata.atime_nsec()), (metadata.mtime(), metadata.mtime_nsec())];
        let [access, modification] = times.map(|(whole, nanos)| Some(clock::seconds(whole, nanos)));
        files::set_times(Path::new(&dest), access, modification, true)
            .map_err(|error| files::io_failure("could not set the times of", &dest, &error))?;
        if let Some(backup) = written.backup {
            outcome.set("backup_file", backup);
        }
    }
    if same && settings.wanted.apply(&dest, ctx, None)? {
        outcome.set_changed(true);
    }
    Ok(outcome)
}

/// Copies a directory into another one, which is created if necessary.
pub(super) fn copy_directory(args: &Args, ctx: &Ctx, src: &str) -> Result<Outcome, Failure> {
    let dest = args.text("dest");
    let settings = CopyDestination::of(args);
    if dest.ends_with('/') && !Path::new(dest).is_dir() {
        if ctx.check {
            return Ok(would_create(dest, src));
        }
        let directory = dest.trim_end_matches('/');
        super::single::make_directories(directory, &settings.wanted, settings.directory_mode.as_ref(), ctx)?;
    }
    let existed = Path::new(dest).is_dir();
    if Path::new(dest).exists() && !existed {
        return Err(Failure::new(format!("cannot overwrite non-directory '{dest}' with directory '{src}'")));
    }
    let (target_dir, shown) = if src.ends_with('/') {
        let shown = if existed { format!("{}/", dest.trim_end_matches('/')) } else { dest.to_owned() };
        (dest.trim_end_matches('/').to_owned(), shown)
    } else {
        let target_dir = format!("{}/{}", dest.trim_end_matches('/'), base_name(src));
        (target_dir.clone(), if existed { target_dir } else { dest.to_owned() })
    };
    if !settings.force && Path::new(&target_dir).exists() {
        return Ok(Outcome::ok().msg("file already exists").with("src", src).with("dest", shown));
    }
    if let Some(parent) = Path::new(dest).parent().filter(|it| it.is_absolute() && !it.exists()) {
        return Err(Failure::new(format!("Destination directory {} does not exist", parent.display())));
    }
    let from = Path::new(src);
    if files::real_path(&target_dir).starts_with(&format!("{}/", files::real_path(src).trim_end_matches('/')))
    {
        return Err(Failure::new(format!("cannot copy the directory {src} into itself: {target_dir}")));
    }
    let mut tree_copy = TreeCopy { ctx, follow: args.bool("local_follow"), changed: false };
    if !existed && !ctx.check {
        let parent = Path::new(&target_dir).parent().unwrap_or(Path::new("/")).to_string_lossy().into_owned();
        super::single::make_directories(&parent, &settings.wanted, None, ctx)?;
    }
    tree_copy
        .directory(from, Path::new(&target_dir))
        .map_err(|error| Failure::new(format!("could not copy {src} to {target_dir}: {}", errno(&error))))?;
    let mut changed = tree_copy.changed;
    let (owner, group) = (settings.wanted.owner.clone(), settings.wanted.group.clone());
    if (owner.is_some() || group.is_some()) && Path::new(&target_dir).exists() {
        let owners = WantedAttributes { owner, group, ..WantedAttributes::default() };
        changed |= apply_to_tree(&owners, Path::new(&target_dir), ctx)?;
    }
    if newer::is_followed(args) && Path::new(&target_dir).exists() {
        let mode = WantedAttributes { mode: settings.directory_mode.clone(), ..WantedAttributes::default() };
        changed |= mode.apply(&target_dir, ctx, None)?;
    }
    let attributes_path = if existed || src.ends_with('/') { target_dir.as_str() } else { dest };
    if Path::new(attributes_path).exists() {
        changed |= settings.wanted.apply(attributes_path, ctx, None)?;
    }
    Ok(newer::report(Outcome::changed_if(changed), args, || settings.directory_mode.is_some())
        .with("src", src)
        .with("dest", shown)
        .with("checksum", Value::Null)
        .with("md5sum", Value::Null))
}

/// Sets attributes on a directory and on all that it has, also on what was there before. Links are not followed.
fn apply_to_tree(wanted: &WantedAttributes, directory: &Path, ctx: &Ctx) -> Result<bool, Failure> {
    let text = directory.to_string_lossy();
    let mut changed = wanted.apply(&text, ctx, None)?;
    let read_error = |error| files::io_failure("could not read", &text, &error);
    for entry in std::fs::read_dir(directory).map_err(read_error)? {
        let entry = entry.map_err(read_error)?;
        changed |= if entry.file_type().map_err(read_error)?.is_dir() {
            apply_to_tree(wanted, &entry.path(), ctx)?
        } else {
            wanted.apply(&entry.path().to_string_lossy(), ctx, None)?
        };
    }
    Ok(changed)
}

struct TreeCopy<'a> {
    ctx: &'a Ctx,
    follow: bool,
    changed: bool,
}

impl TreeCopy<'_> {
    fn directory(&mut self, from: &Path, to: &Path) -> io::Result<()> {
        let created = !to.is_dir();
        if created {
            self.changed = true;
            if !self.ctx.check {
                std::fs::create_dir(to)?;
            }
        }
        let mut entries = std::fs::read_dir(from)?.collect::<io::Result<Vec<_>>>()?;
        entries.sort_by_key(std::fs::DirEntry::file_name);
        for entry in entries {
            if self.ctx.cancel.is_cancelled() {
                return Err(io::Error::other("cancelled"));
            }
            let (inside, target) = (entry.path(), to.join(entry.file_name()));
            let kind = std::fs::symlink_metadata(&inside)?.file_type();
            if kind.is_symlink() && !self.follow {
                self.link(&inside, &target)?;
            } else if inside.is_dir() {
                self.directory(&inside, &target)?;
            } else if inside.is_file() {
                self.file(&inside, &target)?;
            }
        }
        if created && !self.ctx.check {
            copy_attributes(from, to)?;
        }
        Ok(())
    }

    fn file(&mut self, from: &Path, to: &Path) -> io::Result<()> {
        if files::observe(to)?.is_some() {
            let text = to.to_string_lossy();
            let size = std::fs::metadata(from)?.len();
            let same =
                files::content_hash(from).is_ok_and(|hash| files::has_content(&*text, &hash, Some(size)));
            if same {
                return Ok(());
            }
        }
        self.changed = true;
        if self.ctx.check {
            return Ok(());
        }
        let text = to.to_string_lossy();
        let settings = CopyDestination { dest: text.clone().into_owned(), ..CopyDestination::default() };
        let source = CopySource::File(from.to_string_lossy().into_owned());
        let hash = files::content_hash(from)?;
        write(&settings, &source, &hash, self.ctx)
            .map_err(|failure| io::Error::other(failure.message().to_owned()))?;
        copy_attributes(from, to)
    }

    fn link(&mut self, from: &Path, to: &Path) -> io::Result<()> {
        let target = std::fs::read_link(from)?;
        if std::fs::read_link(to).is_ok_and(|now| now == target) {
            return Ok(());
        }
        self.changed = true;
        if self.ctx.check {
            return Ok(());
        }
        files::replace_link(&to.to_string_lossy(), &target.to_string_lossy())
    }
}

/// Copies mode and times.
fn copy_attributes(from: &Path, to: &Path) -> io::Result<()> {
    let metadata = std::fs::metadata(from)?;
    std::fs::set_permissions(to, std::fs::Permissions::from_mode(metadata.mode() & 0o7777))?;
    let at = |whole, nanos| Some(clock::seconds(whole, nanos));
    let access = at(metadata.atime(), metadata.atime_nsec());
    files::set_times(to, access, at(metadata.mtime(), metadata.mtime_nsec()), true)
}
