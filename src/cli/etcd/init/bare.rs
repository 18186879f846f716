//! `quorate init --bare` in a project with a copy of the playbooks and roles: removes the copy.
//!
//! **Invariant:** nothing is removed if the user has changed a file of the copy, or if another file depends on it.

use super::update::{MANIFEST, ProjectFiles};
use crate::cli::check::{count, files};
use crate::cli::error::CommandError;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// Removes the copy in a folder, and returns the report.
pub(super) fn remove_copy(folder: &Path) -> Result<String, CommandError> {
    let project = ProjectFiles::open(folder);
    project.refuse_downgrade()?;
    let copied = project.copied();
    let changed = copied.iter().filter(|(_, is_unchanged)| !**is_unchanged).map(|(path, _)| {
        let cure = match path.split('/').nth(2) {
            Some("templates") => "move it to templates/",
            Some("defaults") => "set its values in the inventory, and move it out of the project",
            _ => "move it out of the project, if you can do without the change",
        };
        format!("{path} is changed or linked: {cure}")
    });
    let obstacles: Vec<String> = changed.chain(dependants(folder, &copied)).collect();
    if !obstacles.is_empty() {
        return Err(CommandError::start(format!(
            "the project needs its copy of the playbooks and roles; nothing was removed\n  {}\nTo keep the copy and \
             get the fixes, use --update",
            obstacles.join("\n  ")
        )));
    }
    // the manifest is last, since it identifies the files that an interrupted removal has left
    for path in copied.keys().map(String::as_str).chain(folder.join(MANIFEST).exists().then_some(MANIFEST)) {
        project.delete(path).map_err(|error| {
            CommandError::start(format!(
                "cannot remove {path}: {error}. Fix that, then run the same command again"
            ))
        })?;
    }
    for name in ["playbooks", "roles"] {
        // fails if it has other files
        std::fs::remove_dir(folder.join(name)).ok();
    }
    Ok(format!(
        "Removed the copy of the playbooks and roles ({}). They now come from the program.\n\nnext:\n  quorate check\n  \
         quorate plan sync    # show what the program's roles would change",
        count(copied.len(), "file")
    ))
}

/// The user's files that would fail or mean something else without the copy, each with the reason.
fn dependants(folder: &Path, copied: &BTreeMap<String, bool>) -> Vec<String> {
    let names: BTreeSet<&str> = copied.keys().filter_map(|path| path.split('/').nth(1)).collect();
    let mut paths = Vec::new();
    files::walk(folder, &mut paths, 0);
    let reason = |path: &str| {
        let text = std::fs::read_to_string(folder.join(path)).unwrap_or_default();
        let kind = files::kind_of(&folder.join(path), &text);
        if path.starts_with("playbooks/group_vars/") || path.starts_with("playbooks/host_vars/") {
            return Some("would no longer be read: move its folder up, out of playbooks/".to_owned());
        }
        if kind != files::ProjectFileKind::Playbook
            && !path.starts_with("roles/")
            && text.contains("playbook_dir")
        {
            return Some("uses playbook_dir, which would be another folder: use inventory_dir".to_owned());
        }
        let document = quorate_yaml::parse_file(&folder.join(path), text.as_bytes()).ok()?.root.to_value();
        included(&document, "", &names).map(|name| format!("uses {name} of the copy"))
    };
    let own = paths.iter().filter_map(|path| path.strip_prefix(folder).ok()?.to_str());
    own.filter(|path| !copied.contains_key(*path))
        .filter_map(|path| Some(format!("{path} {}", reason(path)?)))
        .collect()
}

/// The first of these roles and playbooks that a part of a document includes. `keyword` is the one above that part.
fn included<'a>(part: &quorate_value::Value, keyword: &str, names: &BTreeSet<&'a str>) -> Option<&'a str> {
    use quorate_value::Value;
    const INCLUDING: [&str; 5] = ["roles", "dependencies", "import_role", "include_role", "import_playbook"];
    match part {
        Value::List(items) => items.iter().find_map(|item| included(item, keyword, names)),
        Value::Dict(entries) => entries.iter().find_map(|(key, value)| match key.as_str()? {
            "name" | "role" => included(value, keyword, names),
            // these have roles of etcd
            "etcd_users" | "etcd_user" => None,
            key => included(value, quorate_playbook::playbook::short_name(key), names),
        }),
        Value::Str(text) if INCLUDING.contains(&keyword) => {
            text.as_str().split(['/', '=', ' ']).find_map(|word| names.get(word).copied())
        }
        _ => None,
    }
}
