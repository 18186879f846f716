//! Compares the content of an archive with the destination.

use super::Job;
use crate::files::archives::{ArchiveEntry, ArchiveFormat, EntryKind};
use quorate_module::files::permission_bits;
use quorate_system::users;
use std::fs::{File, Metadata};
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

/// The differences, in the format of `rsync --itemize-changes`.
#[derive(Debug, Default)]
pub(super) struct ItemizedChanges {
    lines: Vec<String>,
    unlisted: bool,
}

impl ItemizedChanges {
    pub(super) fn differs(&self) -> bool {
        self.unlisted || !self.lines.is_empty()
    }

    pub(super) fn itemized(&self) -> String {
        self.lines.concat()
    }

    /// Compares one member with the file at its path.
    pub(super) fn compare(
        &mut self,
        job: &Job<'_>,
        member: &ArchiveEntry,
        path: &Path,
        content: &mut dyn Read,
    ) -> io::Result<()> {
        let letter = match &member.kind {
            EntryKind::File | EntryKind::Hard(_) => 'f',
            EntryKind::Directory => 'd',
            EntryKind::Link(_) => 'L',
            EntryKind::Special => return Ok(()),
        };
        let Ok(metadata) = std::fs::symlink_metadata(path) else {
            self.lines.push(format!(">{letter}++++++.?? {}\n", member.name));
            return Ok(());
        };
        if job.options.keep_old {
            return Ok(());
        }
        let mut marks = ['.'; 7];
        match &member.kind {
            EntryKind::File => {
                if job.options.keep_newer && metadata.mtime() > member.mtime && metadata.is_file() {
                    return Ok(());
                }
                if !metadata.is_file() || !same_content(path, content)? {
                    marks[2] = 'c';
                }
                if metadata.len() != member.size {
                    marks[3] = 's';
                }
                if metadata.mtime() != member.mtime
                    && !job.options.touch
                    && !times_are_equal_for_zip(job, &metadata, member)
                {
                    marks[4] = 't';
                }
            }
            EntryKind::Directory if !path.is_dir() => marks[2] = 'c',
            EntryKind::Link(target)
                if std::fs::read_link(path).map_or(true, |now| now != Path::new(target)) =>
            {
                marks[2] = 'c';
            }
            EntryKind::Hard(_) if job.options.keep_newer && metadata.mtime() > member.mtime => {}
            EntryKind::Hard(name) => {
                let other = job
                    .options
                    .relative_path(name)?
                    .and_then(|it| std::fs::metadata(Path::new(&job.dest).join(it)).ok());
                if other.is_some_and(|other| other.ino() != metadata.ino()) {
                    marks[2] = 'c';
                }
            }
            _ => {}
        }
        let link = matches!(member.kind, EntryKind::Link(_));
        let root = rustix::process::geteuid().is_root();
        if let Some(mode) = member.mode.filter(|_| job.wanted.mode.is_none() && !link)
            && permission_bits(&metadata) != job.mode_of(mode)
        {
            marks[5] = 'p';
        }
        if let (Some(owner), true) = (&member.owner, root && job.options.same_owner != Some(false)) {
            let uid = users::by_name(&owner.user).map_or(owner.uid, |user| user.uid);
            let gid = users::group_by_name(&owner.group).map_or(owner.gid, |group| group.gid);
            if job.wanted.owner.is_none() && metadata.uid() != uid
                || job.wanted.group.is_none() && metadata.gid() != gid
            {
                self.unlisted = true;
            }
        }
        if marks.iter().any(|mark| *mark != '.') {
            marks[0] = '>';
            marks[1] = letter;
            self.lines.push(format!("{}.?? {}\n", marks.iter().collect::<String>(), member.name));
        }
        Ok(())
    }
}

impl Job<'_> {
    /// The permission bits that a member gets: root keeps those of the archive, for other users the umask applies.
    /// unzip keeps them for all users, except for the special bits.
    pub(super) fn mode_of(&self, mode: u32) -> u32 {
        if self.format == ArchiveFormat::Zip && self.options.same_mode.is_none() {
            return mode & 0o777;
        }
        let exact = self.options.same_mode.unwrap_or(rustix::process::geteuid().is_root());
        if exact { mode } else { mode & !quorate_module::files::umask() & 0o777 }
    }
}

/// Zip stores times with a precision of two seconds.
fn times_are_equal_for_zip(job: &Job<'_>, metadata: &Metadata, member: &ArchiveEntry) -> bool {
    job.format == ArchiveFormat::Zip && (metadata.mtime() - member.mtime).abs() <= 2
}

fn same_content(path: &Path, content: &mut dyn Read) -> io::Result<bool> {
    let mut file = File::open(path)?;
    let (mut ours, mut theirs) = (vec![0; 65536], vec![0; 65536]);
    loop {
        let wanted = fill(content, &mut theirs)?;
        let existing = fill(&mut file, &mut ours)?;
        if ours[..existing] != theirs[..wanted] {
            return Ok(false);
        }
        if wanted == 0 {
            return Ok(true);
        }
    }
}

fn fill(from: &mut dyn Read, buffer: &mut [u8]) -> io::Result<usize> {
    let mut filled = 0;
    while filled < buffer.len() {
        match from.read(&mut buffer[filled..]) {
            Ok(0) => break,
            Ok(count) => filled += count,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(filled)
}
