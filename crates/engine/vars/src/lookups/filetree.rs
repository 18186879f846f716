//! The lookup `community.general.filetree`: all files in folders of the controller, with owners and modes.

use crate::{TaskScope, render};
use quorate_template::{LookupCall, Result};
use quorate_value::{Dict, Value, dict, str_of};
use std::collections::HashSet;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

/// Subfolders are listed before files. If several folders have a file with the same path, the first one counts.
pub(super) fn filetree(scope: &TaskScope, call: &LookupCall) -> Result<Vec<Value>> {
    let mut out = Vec::new();
    let mut seen = HashSet::new();
    for term in &call.terms {
        let term = str_of(term);
        let Ok(root) = render::find_file(scope, "files", &term) else { continue };
        let root = std::path::absolute(&root).unwrap_or(root);
        let shown = format!("{}{}", root.display(), if term.ends_with('/') { "/" } else { "" });
        let shown = shown.replace("//", "/");
        walk(&root, Path::new(""), &mut |path, entry| {
            if seen.insert(path.to_owned()) {
                let mut found = dict! { "root" => shown.as_str(), "path" => path.display().to_string() };
                found.update(&entry);
                out.push(Value::dict(found));
            }
        });
    }
    Ok(out)
}

fn walk(root: &Path, below: &Path, found: &mut impl FnMut(&Path, Dict)) {
    let mut names: Vec<_> =
        std::fs::read_dir(root.join(below)).into_iter().flatten().flatten().map(|e| e.file_name()).collect();
    names.sort();
    let (folders, files): (Vec<_>, Vec<_>) =
        names.into_iter().map(|name| below.join(name)).partition(|path| root.join(path).is_dir());
    for path in folders.iter().chain(&files) {
        if let Some(entry) = described(&root.join(path)) {
            found(path, entry);
        }
    }
    for folder in folders.iter().filter(|folder| !root.join(folder).is_symlink()) {
        walk(root, folder, found);
    }
}

fn described(path: &Path) -> Option<Dict> {
    let meta = std::fs::symlink_metadata(path).ok()?;
    let mut out = Dict::new();
    let kind = meta.file_type();
    if kind.is_dir() {
        out.insert("state", "directory");
    } else if kind.is_symlink() {
        out.insert("state", "link");
        out.insert("src", std::fs::read_link(path).ok()?.display().to_string());
    } else if kind.is_file() {
        out.insert("state", "file");
        out.insert("src", path.display().to_string());
    } else {
        return None;
    }
    let user = quorate_system::users::by_uid(meta.uid());
    let group = quorate_system::users::group_by_gid(meta.gid());
    out.insert("uid", meta.uid());
    out.insert("gid", meta.gid());
    out.insert("owner", user.map_or_else(|| Value::from(meta.uid()), |user| Value::from(user.name)));
    out.insert("group", group.map_or_else(|| Value::from(meta.gid()), |group| Value::from(group.name)));
    out.insert("mode", format!("0{:o}", meta.mode() & 0o7777));
    out.insert("size", meta.size());
    out.insert("mtime", meta.mtime() as f64 + meta.mtime_nsec() as f64 * 1e-9);
    out.insert("ctime", meta.ctime() as f64 + meta.ctime_nsec() as f64 * 1e-9);
    Some(out)
}
