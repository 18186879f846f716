//! Writes the members of an archive.
//!
//! **Invariant:** no member is written through a link from the same archive, and the target of such a link keeps its
//! mode and time.

use super::Job;
use crate::files::archives::{ArchiveEntry, ArchiveFormat, EntryKind};
use quorate_module::files;
use quorate_system::users;
use std::collections::{BTreeSet, HashMap};
use std::fs::File;
use std::io::{self, Read};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

pub(super) struct Extraction<'a> {
    job: &'a Job<'a>,
    /// Symbolic links that were unpacked from this archive.
    links: BTreeSet<PathBuf>,
    /// Directories with their modes and times. These are set at the end, because writing into a directory would change
    /// them.
    directories: Vec<(PathBuf, u32, Option<i64>)>,
    uids: HashMap<String, Option<u32>>,
    gids: HashMap<String, Option<u32>>,
    counter: u64,
}

impl<'a> Extraction<'a> {
    pub(super) fn new(job: &'a Job<'a>) -> Self {
        Extraction {
            job,
            links: BTreeSet::new(),
            directories: Vec::new(),
            uids: HashMap::new(),
            gids: HashMap::new(),
            counter: 0,
        }
    }

    pub(super) fn unpack(
        &mut self,
        member: &ArchiveEntry,
        path: &Path,
        content: &mut dyn Read,
    ) -> io::Result<()> {
        self.refuse_links(member, path)?;
        if member.kind != EntryKind::Directory {
            self.make_parents(path)?;
        }
        let existing = std::fs::symlink_metadata(path).ok();
        if let Some(existing) = &existing
            && self.job.options.keep_old
            && member.kind != EntryKind::Directory
        {
            if existing.is_symlink() {
                self.links.insert(path.to_path_buf());
            }
            return Ok(());
        }
        match &member.kind {
            EntryKind::Directory => self.directory(member, path),
            EntryKind::File => {
                let newer = existing.as_ref().is_some_and(|now| now.is_file() && now.mtime() >= member.mtime);
                if self.job.options.keep_newer && newer {
                    return Ok(());
                }
                remove_directory_at(path)?;
                self.file(member, path, content)
            }
            EntryKind::Link(target) => {
                remove_directory_at(path)?;
                files::replace_link(&path.to_string_lossy(), target)?;
                self.links.insert(path.to_path_buf());
                self.set_owner(member, path)
            }
            EntryKind::Hard(_)
                if self.job.options.keep_newer
                    && existing.as_ref().is_some_and(|it| it.mtime() > member.mtime) =>
            {
                Ok(())
            }
            EntryKind::Hard(name) => {
                let target = self.job.options.relative_path(name)?;
                let target = target.ok_or_else(|| {
                    io::Error::other(format!("`{name}` is the target of a hard link, but is not unpacked"))
                })?;
                let target = Path::new(&self.job.dest).join(target);
                self.refuse_links(member, &target)?;
                let linked = std::fs::symlink_metadata(&target)?;
                if linked.is_symlink() {
                    self.links.insert(path.to_path_buf());
                }
                if existing.as_ref().is_some_and(|now| now.ino() == linked.ino()) {
                    return Ok(());
                }
                remove_directory_at(path)?;
                if existing.is_some_and(|now| !now.is_dir()) {
                    std::fs::remove_file(path)?;
                }
                std::fs::hard_link(target, path)
            }
            EntryKind::Special => Err(io::Error::other(format!(
                "`{}` is a device or a pipe, which cannot be unpacked",
                member.name
            ))),
        }
    }

    /// Sets the modes and times of directories, innermost first.
    pub(super) fn finish(mut self) -> io::Result<()> {
        self.directories.sort_by_key(|(path, ..)| std::cmp::Reverse(path.components().count()));
        // A later member of the archive may have replaced the directory with a link.
        for (path, mode, mtime) in self.directories.iter().filter(|(path, ..)| !self.links.contains(path)) {
            std::fs::set_permissions(path, std::fs::Permissions::from_mode(*mode))?;
            if let Some(mtime) = mtime.filter(|_| !self.job.options.touch) {
                files::set_times(path, None, Some(mtime as f64), true)?;
            }
        }
        Ok(())
    }

    /// Refuses paths that lead through a link from this archive.
    fn refuse_links(&self, member: &ArchiveEntry, path: &Path) -> io::Result<()> {
        match path.ancestors().skip(1).find(|above| self.links.contains(*above)) {
            Some(link) => Err(io::Error::other(format!(
                "`{}` would be written through the symbolic link {} from the same archive",
                member.name,
                link.display()
            ))),
            None => Ok(()),
        }
    }

    fn make_parents(&self, path: &Path) -> io::Result<()> {
        path.parent().map_or(Ok(()), std::fs::create_dir_all)
    }

    fn directory(&mut self, member: &ArchiveEntry, path: &Path) -> io::Result<()> {
        let is_link = self.links.remove(path);
        let existed = !is_link && path.is_dir();
        if !existed {
            if std::fs::symlink_metadata(path).is_ok() {
                std::fs::remove_file(path)?;
            }
            std::fs::create_dir_all(path)?;
        }
        if let Some(mode) = member.mode {
            let root = path.components().eq(Path::new(&self.job.dest).components());
            if !(root && self.job.format == ArchiveFormat::Zip) {
                let mode = self.job.mode_of(mode);
                self.directories.push((path.to_path_buf(), mode, Some(member.mtime)));
            }
        }
        self.set_owner(member, path)
    }

    fn file(&mut self, member: &ArchiveEntry, path: &Path, content: &mut dyn Read) -> io::Result<()> {
        self.counter += 1;
        let name = format!(".quorate-{}-{}", std::process::id(), self.counter);
        let temporary = path.with_file_name(name);
        let written = (|| {
            let mut file = File::options().write(true).create_new(true).mode(0o600).open(&temporary)?;
            let copied = io::copy(content, &mut file)?;
            if copied < member.size {
                return Err(io::Error::from(io::ErrorKind::UnexpectedEof));
            }
            self.set_owner(member, &temporary)?;
            let mode = member.mode.map_or(0o666 & !files::umask(), |mode| self.job.mode_of(mode));
            file.set_permissions(std::fs::Permissions::from_mode(mode))?;
            if !self.job.options.touch {
                files::set_times(&temporary, None, Some(member.mtime as f64), true)?;
            }
            std::fs::rename(&temporary, path)
        })();
        written.inspect_err(|_| {
            // Delete the incomplete file.
            std::fs::remove_file(&temporary).ok();
        })
    }

    /// If the user is root, gives a member to its owner: by name if the name exists on this host, otherwise by number.
    fn set_owner(&mut self, member: &ArchiveEntry, path: &Path) -> io::Result<()> {
        let keeps = self.job.options.same_owner.unwrap_or(true) && rustix::process::geteuid().is_root();
        let Some(owner) = member.owner.as_ref().filter(|_| keeps) else { return Ok(()) };
        let uid = *self
            .uids
            .entry(owner.user.clone())
            .or_insert_with(|| users::by_name(&owner.user).map(|it| it.uid));
        let gid = *self
            .gids
            .entry(owner.group.clone())
            .or_insert_with(|| users::group_by_name(&owner.group).map(|it| it.gid));
        std::os::unix::fs::lchown(path, Some(uid.unwrap_or(owner.uid)), Some(gid.unwrap_or(owner.gid)))
    }
}

/// Removes an empty directory at the path, so that another type of file can be created there.
fn remove_directory_at(path: &Path) -> io::Result<()> {
    match std::fs::symlink_metadata(path) {
        Ok(now) if now.is_dir() => std::fs::remove_dir(path),
        _ => Ok(()),
    }
}
