//! Finds and kills the lab's processes through cgroup v2: `quorate-lab/<lab>/<host>`.
//!
//! **Invariant:** only processes in the lab's cgroup are ever signalled, so a reused PID cannot cause harm.

use crate::error::IoContext;
use crate::{LabError, Result, paths};
use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// The parent of all labs' cgroups, at the place where this machine has mounted cgroup v2.
pub(crate) fn labs() -> Result<PathBuf> {
    let mounts = fs::read_to_string("/proc/self/mountinfo").at("read", "/proc/self/mountinfo")?;
    let own = PathBuf::from(paths::RUN).join(".cgroup2");
    if let Some(root) = find_cgroup2(&mounts) {
        return Ok(root.join("quorate-lab"));
    }
    // If only cgroup v1 is mounted, cgroup v2 is mounted in a separate place.
    fs::create_dir_all(&own).at("create", &own)?;
    crate::command::run("mount", &["-t", "cgroup2", "none", &own.to_string_lossy()])?;
    Ok(own.join("quorate-lab"))
}

/// The first mount point of cgroup v2 that has the whole tree.
fn find_cgroup2(mountinfo: &str) -> Option<PathBuf> {
    mountinfo.lines().find_map(|line| {
        let (left, right) = line.split_once(" - ")?;
        let mut fields = left.split(' ').skip(3);
        let (root, point) = (fields.next()?, fields.next()?);
        (right.starts_with("cgroup2 ") && root == "/").then(|| PathBuf::from(point))
    })
}

/// Creates a cgroup, if it does not exist.
pub(crate) fn make(path: &Path) -> Result<()> {
    fs::create_dir_all(path).at("create", path)
}

/// Whether this cgroup or one below it has any process.
pub(crate) fn has_processes(path: &Path) -> bool {
    fs::read_to_string(path.join("cgroup.events")).is_ok_and(|text| text.lines().any(|l| l == "populated 1"))
}

/// Whether this cgroup is frozen.
pub(crate) fn is_frozen(path: &Path) -> bool {
    fs::read_to_string(path.join("cgroup.freeze")).is_ok_and(|text| text.trim() == "1")
}

/// All cgroups here and below that were frozen directly, not through a parent.
pub(crate) fn all_frozen(path: &Path) -> Vec<PathBuf> {
    tree(path).into_iter().filter(|d| is_frozen(d)).collect()
}

/// Freezes or thaws a cgroup with all below it, and waits until this is done.
pub(crate) fn set_frozen(path: &Path, freeze: bool) -> Result<()> {
    let file = path.join("cgroup.freeze");
    fs::write(&file, if freeze { "1" } else { "0" }).at("write", &file)?;
    let wanted = format!("frozen {}", u8::from(freeze));
    wait_for(Duration::from_secs(10), || {
        fs::read_to_string(path.join("cgroup.events")).is_ok_and(|text| text.lines().any(|l| l == wanted))
    });
    Ok(())
}

/// The PIDs of all processes in this cgroup and below.
pub(crate) fn processes(path: &Path) -> Vec<i32> {
    let mut found = Vec::new();
    for directory in tree(path) {
        let text = fs::read_to_string(directory.join("cgroup.procs")).unwrap_or_default();
        found.extend(text.lines().filter_map(|l| l.parse::<i32>().ok()).filter(|pid| *pid > 0));
    }
    found
}

/// Kills all processes in this cgroup and below at the same time with SIGKILL, and waits until they have ended.
pub(crate) fn kill(path: &Path) -> Result<()> {
    if !path.exists() {
        return Ok(());
    }
    let file = path.join("cgroup.kill");
    fs::write(&file, "1").at("write", &file)?;
    if wait_for(Duration::from_secs(20), || !has_processes(path)) {
        return Ok(());
    }
    Err(LabError::Unavailable { what: "SIGKILL", why: format!("processes in {} do not end", path.display()) })
}

/// Removes a cgroup without processes, and all below it.
pub(crate) fn remove(path: &Path) -> Result<()> {
    for directory in tree(path).iter().rev() {
        // Right after the last process has ended, the kernel may still return EBUSY.
        let gone = wait_for(Duration::from_secs(5), || match fs::remove_dir(directory) {
            Ok(()) => true,
            Err(e) => e.kind() == std::io::ErrorKind::NotFound,
        });
        if !gone {
            fs::remove_dir(directory).at("remove", directory)?;
        }
    }
    Ok(())
}

/// The cgroup of the unit or slice with this name, at or below `path`.
pub(crate) fn find(path: &Path, name: &str) -> Option<PathBuf> {
    tree(path).into_iter().find(|d| d.file_name().is_some_and(|f| f == name))
}

/// The cgroup and all below it, parents before children.
fn tree(path: &Path) -> Vec<PathBuf> {
    let mut all = Vec::new();
    let mut open = vec![path.to_owned()];
    while let Some(directory) = open.pop() {
        let Ok(entries) = fs::read_dir(&directory) else { continue };
        open.extend(entries.flatten().filter(|e| e.file_type().is_ok_and(|t| t.is_dir())).map(|e| e.path()));
        all.push(directory);
    }
    all
}

/// Polls until the condition holds. Returns false if it does not within the limit.
pub(crate) fn wait_for(limit: Duration, mut holds: impl FnMut() -> bool) -> bool {
    let end = Instant::now() + limit;
    loop {
        if holds() {
            return true;
        }
        if Instant::now() >= end {
            return false;
        }
        std::thread::sleep(Duration::from_millis(5));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cgroup2_is_found_in_hybrid_and_unified_trees() {
        let hybrid = "30 29 0:26 / /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory\n\
                      31 29 0:27 / /sys/fs/cgroup/unified rw,relatime - cgroup2 cgroup2 rw\n";
        let unified = "25 20 0:22 / /sys/fs/cgroup rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate\n";
        let part = "25 20 0:22 /../x /sys/fs/cgroup rw - cgroup2 cgroup2 rw\n";
        assert_eq!(find_cgroup2(hybrid), Some("/sys/fs/cgroup/unified".into()));
        assert_eq!(find_cgroup2(unified), Some("/sys/fs/cgroup".into()));
        assert_eq!(find_cgroup2(part), None);
    }
}
