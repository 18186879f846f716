//! The data directory of a member: where its log is, what it has, and which processes have it open.
//!
//! **Invariant:** a value that cannot be determined is `None`, never false.

use super::settings::StartSettings;
use quorate_data::wal;
use quorate_host::Runtime;
use quorate_host::id::{ClusterId, MemberId};
use quorate_host::member::LogEnd;
use quorate_module::Ctx;
use quorate_value::{Dict, dict, str_of};
use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

/// A link in `member` to a log that has arrived on a host before its settings.
pub(crate) const LOG_LINK: &str = "wal-dir";

/// The directory of the write-ahead log. It is searched in the settings only if the member's data directory has a
/// database but no log.
pub(crate) fn log_directory(ctx: &Ctx, member: &Path, process: &Dict, unit: &str) -> PathBuf {
    let default = member.join("wal");
    if exists(&member.join("snap")) != Some(true) || has_log(&default) != Some(false) {
        return default;
    }
    let configured = process.get("wal").map(str_of).filter(|path| !path.is_empty());
    let configured = configured.or_else(|| directory_in_unit(ctx, unit, "wal-dir")).map(PathBuf::from);

    // The settings may have changed since the start.
    let open = || {
        let files = find_holders(member, Path::new("/proc"))?
            .into_iter()
            .flat_map(|pid| super::Process(pid).open_files());
        let mut paths = files.map(|(_, target)| PathBuf::from(target));
        Some(
            paths
                .find(|path| path.extension().is_some_and(|end| end == "wal") && path.exists())?
                .parent()?
                .to_owned(),
        )
    };
    let noted = || std::fs::read_link(member.join(LOG_LINK)).ok();
    configured.or_else(open).or_else(noted).unwrap_or(default)
}

/// The beginning of the paths to which former data is moved. This is the path of the data directory, or a path inside
/// it if it is a mount point or a symbolic link, which cannot be renamed.
pub(crate) fn former_data_path(data: &Path, mounts: &str) -> String {
    let real = std::fs::canonicalize(data).unwrap_or_else(|_| data.to_path_buf());
    // the fifth field of a line is the mount point, with spaces as `\\040`
    let is_here = |line: &str| {
        let point = line.split(' ').nth(4).unwrap_or_default();
        real == Path::new(&point.replace("\\040", " ").replace("\\011", "\t").replace("\\134", "\\"))
    };
    if data.is_symlink() || mounts.lines().any(is_here) {
        let name = data.file_name().unwrap_or_default().to_string_lossy();
        return format!("{}/.aside/{name}", data.display());
    }
    data.display().to_string()
}

/// The folders that operations have moved aside, each with the bytes that it takes on the disk.
pub(super) fn set_aside(data: &Path, beside: &str) -> Vec<(String, u64)> {
    fn size(path: &Path, depth: u8) -> u64 {
        match path.symlink_metadata() {
            Ok(folder) if folder.is_dir() && depth > 0 => {
                super::entries(path).iter().map(|it| size(it, depth - 1)).sum()
            }
            file => file.map_or(0, |file| file.blocks() * 512),
        }
    }

    let starts = [
        format!("{beside}.purged-"),
        format!("{beside}.before-recovery-"),
        format!("{}/member.damaged-", data.display()),
    ];
    let paths = Path::new(beside).parent().into_iter().chain([data]).flat_map(super::entries);
    let former = paths
        .map(|path| path.display().to_string())
        .filter(|path| starts.iter().any(|start| path.starts_with(start)));
    former
        .map(|path| (size(Path::new(&path), 4), path))
        .filter(|(size, _)| *size > 0)
        .map(|(size, path)| (path, size))
        .collect()
}

/// A directory that is set in the unit: on its command line, in an environment variable, or in a file that one of them
/// refers to. `None` if the unit file has changed and systemd has not reloaded it.
pub(crate) fn directory_in_unit(ctx: &Ctx, unit: &str, name: &str) -> Option<String> {
    directory(ctx, &dict! {"runtime" => Runtime::Systemd.name()}, unit, name)
}

/// The same for a process of any runtime.
pub(crate) fn directory(ctx: &Ctx, process: &Dict, unit: &str, name: &str) -> Option<String> {
    let settings = StartSettings::of(ctx, process, unit);
    settings.path(name).filter(|_| !settings.is_reload_pending)
}

/// The IDs of processes that have a file below `member` open. `None` if none is found, but there is an etcd process whose
/// open files this user cannot read.
pub(crate) fn find_holders(member: &Path, proc: &Path) -> Option<Vec<i64>> {
    let inside = member.join("");
    let inside = inside.to_string_lossy();
    // a process in a container has the directory under another path, so also compare file IDs
    let ids = file_ids(member);
    let mut found: Vec<i64> = Vec::new();
    let mut hidden = false;
    for entry in std::fs::read_dir(proc).into_iter().flatten().flatten() {
        let Some(pid) = entry.file_name().to_str().and_then(|name| name.parse::<i64>().ok()) else {
            continue;
        };
        match std::fs::read_dir(entry.path().join("fd")) {
            Ok(files) => {
                let open = files.flatten().any(|file| {
                    let path = file.path();
                    let Ok(target) = std::fs::read_link(&path) else { return false };
                    let target = target.to_string_lossy();
                    target.starts_with(&*inside)
                        || (may_be_member_file(&target)
                            && std::fs::metadata(&path)
                                .is_ok_and(|metadata| ids.contains(&(metadata.dev(), metadata.ino()))))
                });
                if open {
                    found.push(pid);
                }
            }
            Err(error) if error.kind() == ErrorKind::PermissionDenied => {
                let name = std::fs::read_to_string(entry.path().join("comm")).unwrap_or_default();
                hidden |= name.trim() == "etcd";
            }
            // the process has ended in the meantime
            Err(_) => {}
        }
    }
    found.sort_unstable();
    (!found.is_empty() || !hidden).then_some(found)
}

/// The device and inode numbers of a member's database and log files. They are the same under every mount point.
fn file_ids(member: &Path) -> BTreeSet<(u64, u64)> {
    let mut paths = vec![member.join("snap/db"), member.join("wal")];
    paths.extend(
        std::fs::read_dir(member.join("wal")).into_iter().flatten().flatten().map(|entry| entry.path()),
    );
    paths
        .iter()
        .filter_map(|path| std::fs::metadata(path).ok())
        .map(|metadata| (metadata.dev(), metadata.ino()))
        .collect()
}

/// Whether a path looks like a member's database, log file or log directory under any mount point.
fn may_be_member_file(path: &str) -> bool {
    path.ends_with("/snap/db") || path.ends_with("/wal") || path.contains("/wal/")
}

/// Whether a process has the member's data open. Also true if this cannot be determined.
pub(crate) fn is_held(data: &Path) -> bool {
    let member = std::fs::canonicalize(data).unwrap_or_else(|_| data.to_path_buf()).join("member");
    find_holders(&member, Path::new("/proc")).is_none_or(|pids| !pids.is_empty())
}

/// The end of a log, as a report has it.
pub(crate) fn log_end(end: &wal::WalEnd) -> LogEnd {
    let (member, cluster) = (MemberId::new(end.member), ClusterId::new(end.cluster));
    LogEnd { member, cluster, term: end.term, index: end.index, commit: end.commit }
}

/// Whether a directory has a write-ahead log; `None` if it cannot be read.
pub(crate) fn has_log(directory: &Path) -> Option<bool> {
    let is_log = |entry: std::fs::DirEntry| entry.path().extension().is_some_and(|end| end == "wal");
    unless_unknown(std::fs::read_dir(directory).map(|entries| entries.flatten().any(is_log)))
}

/// Whether a path exists; `None` if this cannot be determined.
pub(crate) fn exists(path: &Path) -> Option<bool> {
    unless_unknown(std::fs::symlink_metadata(path).map(|_| true))
}

/// An error is a "no" only if it means that the path does not exist.
fn unless_unknown(answer: std::io::Result<bool>) -> Option<bool> {
    let is_missing =
        |error: std::io::Error| matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory);
    answer.map_or_else(|error| is_missing(error).then_some(false), Some)
}

pub(crate) fn free_bytes(data: &Path) -> Option<i64> {
    let disk = data.ancestors().find_map(|path| rustix::fs::statvfs(path).ok())?;
    i64::try_from(disk.f_bavail.saturating_mul(disk.f_frsize)).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_and_processes_that_use_it_are_found() {
        let dir = tempfile::tempdir().unwrap();
        let data = dir.path().canonicalize().unwrap();
        let member = data.join("member");
        assert_eq!(has_log(&member.join("wal")), Some(false), "nothing is there");
        assert_eq!(exists(&member.join("snap/db")), Some(false));

        std::fs::create_dir_all(member.join("wal")).unwrap();
        std::fs::create_dir_all(member.join("snap")).unwrap();
        std::fs::write(member.join("wal/0.tmp"), "").unwrap();
        assert_eq!(has_log(&member.join("wal")), Some(false), "a preallocated file is not a log");
        assert_eq!(find_holders(&member, Path::new("/proc")), Some(Vec::new()));

        let open = std::fs::File::create(member.join("wal/0-0.wal")).unwrap();
        std::fs::write(member.join("snap/db"), "").unwrap();
        assert_eq!(has_log(&member.join("wal")), Some(true));
        assert_eq!(exists(&member.join("snap/db")), Some(true));
        let own = Some(vec![std::process::id().into()]);
        assert_eq!(find_holders(&member, Path::new("/proc")), own);
        drop(open);
    }

    #[test]
    fn former_data_stays_inside_a_mount_point() {
        let dir = tempfile::tempdir().unwrap();
        let data = dir.path().canonicalize().unwrap().join("et cd");
        std::fs::create_dir(&data).unwrap();
        let shown = data.display().to_string();
        let mounts = format!("36 35 98:0 / {} rw - ext4 /dev/x rw", shown.replace(' ', "\\040"));
        assert_eq!(former_data_path(&data, ""), shown);
        assert_eq!(former_data_path(&data, &mounts), format!("{shown}/.aside/et cd"));
        assert_eq!(former_data_path(&data.join("below"), &mounts), format!("{shown}/below"));
        let link = dir.path().join("link");
        std::os::unix::fs::symlink(&data, &link).unwrap();
        assert_eq!(former_data_path(&link, ""), format!("{}/.aside/link", link.display()));
    }

    #[test]
    fn files_in_a_directory_with_a_similar_name_do_not_count() {
        let dir = tempfile::tempdir().unwrap();
        let root = dir.path().canonicalize().unwrap();
        std::fs::create_dir_all(root.join("member-old")).unwrap();
        let _open = std::fs::File::create(root.join("member-old/x")).unwrap();
        assert_eq!(find_holders(&root.join("member"), Path::new("/proc")), Some(Vec::new()));
    }
}
