//! The user of a member that Quorate did not set up, which may be any user.
//!
//! Its data shows which one. If that is lost, its unit, container or pod does, and at last data that was moved aside.

use super::Runner;
use quorate_value::Dict;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

/// Adds `owner` as `UID:GID` to the settings of a process, and `used`: whether the directory has a member's data.
pub(crate) fn add_owner(runtime: &dyn Runner, details: &mut Dict, data: &Path) {
    let owner = find(data, || runtime.user(details));
    details.insert("owner", format!("{}:{}", owner.0, owner.1));
    details.insert("used", data.join("member").is_dir());
}

/// The first owner that is not root, since root may have created a directory in place of a lost one.
fn find(data: &Path, user: impl FnOnce() -> Option<String>) -> (u32, u32) {
    let owner = |path: &Path| std::fs::metadata(path).ok().map(|it| (it.uid(), it.gid()));
    let is_user = |ids: &(u32, u32)| ids.0 != 0;
    let present = owner(&data.join("member"));
    let former =
        || moved_aside(data).into_iter().chain([data.to_owned()]).filter_map(|it| owner(&it)).find(is_user);
    let found = present.filter(is_user).or_else(|| ids(&user()?).filter(is_user)).or_else(former);
    found.or(present).unwrap_or_default()
}

/// Reads `UID` or `UID:GID`.
fn ids(user: &str) -> Option<(u32, u32)> {
    let (uid, gid) = user.split_once(':').unwrap_or((user, "0"));
    Some((uid.parse().ok()?, gid.parse().unwrap_or(0)))
}

/// The directories `member` that purges have left.
fn moved_aside(data: &Path) -> Vec<PathBuf> {
    let prefix = format!("{}.purged-", data.file_name().unwrap_or_default().to_string_lossy());
    let folders = [data.parent().unwrap_or(data).to_owned(), data.join(".aside")];
    let entries = folders.iter().filter_map(|folder| std::fs::read_dir(folder).ok()).flatten().flatten();
    let purged = entries.filter(|entry| entry.file_name().to_string_lossy().starts_with(&prefix));
    purged.map(|entry| entry.path().join("member")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn user_of_the_runtime_counts_if_the_data_is_lost() {
        let lost = Path::new("/nonexistent/etcd");
        let owner = |user: &str| find(lost, || Some(user.to_owned()));
        assert_eq!(
            [owner("52034:52035"), owner("7"), owner("etcd"), owner("")],
            [(52034, 52035), (7, 0), (0, 0), (0, 0)]
        );
    }
}
