//! The files that a run may read besides its inventory, as far as the playbooks name them. The other playbooks and roles of
//! the project are not among them, and neither is what a role only copies to hosts.
//!
//! In: the loaded playbooks. Out: their files, those of their roles, and the files and roles that these name.
//!
//! Not here: files whose names are templates, unless they are in such a role or in the usual folders beside a playbook.

use super::check::files::{self, ProjectFileKind};
use super::common::Project;
use quorate_playbook::playbook::{LoadContext, short_name};
use quorate_run::Playbook;
use quorate_value::FileId;
use quorate_vars::collect_roles;
use quorate_yaml::{Mapping, Node};
use std::collections::HashSet;
use std::path::{Path, PathBuf};

pub(super) struct ReachableFile {
    pub(super) path: PathBuf,
    pub(super) text: String,
    /// The document, if the file is YAML and no template.
    pub(super) root: Option<Node>,
}

/// Reads the files one by one. Those of `loaded` come first, the last one at the start.
pub(super) fn files<'a>(
    project: &'a Project,
    books: &[Playbook],
    loaded: impl Iterator<Item = PathBuf>,
) -> impl Iterator<Item = ReachableFile> + 'a {
    let mut places = folders(project, books);
    places.extend(loaded);

    let mut seen = HashSet::new();
    std::iter::from_fn(move || {
        while let Some(path) = places.pop() {
            if !path.canonicalize().is_ok_and(|real| seen.insert(real)) {
                continue;
            }
            if path.is_dir() {
                add_folder(&path, &mut places);
                continue;
            }

            let Some(file) = read(path) else { continue };
            if let Some(root) = &file.root {
                add_named(project, root, file.path.parent().unwrap_or(Path::new("")), &mut places);
            }
            return Some(file);
        }
        None
    })
}

/// The roles of the plays, and the usual folders beside their playbooks.
fn folders(project: &Project, books: &[Playbook]) -> Vec<PathBuf> {
    let mut folders = vec![project.shared.options.playbook_dir.join("templates")];
    for play in books.iter().flat_map(|book| &book.plays) {
        let mut roles = Vec::new();
        for entries in [&play.pre_tasks, &play.roles, &play.tasks, &play.post_tasks, &play.handlers] {
            collect_roles(entries, &mut roles);
        }
        folders.extend(roles.iter().map(|role| role.role.path.clone()));
        folders.extend(["tasks", "templates", "vars", "handlers"].map(|part| play.file.with_file_name(part)));
    }
    folders
}

fn add_folder(folder: &Path, places: &mut Vec<PathBuf>) {
    // Templates can have any extension.
    if folder.iter().any(|part| part == "templates") {
        places.extend(folder.read_dir().into_iter().flatten().flatten().map(|entry| entry.path()));
        return;
    }
    files::walk(folder, places, 0);
    places.push(folder.join("templates"));
}

/// A pipe is not read, since it can be read only once.
fn read(path: PathBuf) -> Option<ReachableFile> {
    if !path.is_file() {
        return None;
    }
    let text = std::fs::read_to_string(&path).ok()?;

    let mut root = None;
    if !matches!(files::kind_of(&path, &text), ProjectFileKind::Template | ProjectFileKind::Other) {
        root = quorate_yaml::parse(&text, FileId::default()).ok().map(|document| document.root);
    }
    Some(ReachableFile { path, text, root })
}

/// Adds the roles that a part of a document includes, and the files in `folder` that it names.
fn add_named(project: &Project, node: &Node, folder: &Path, places: &mut Vec<PathBuf>) {
    let is_source = |text: &&str| [".yml", ".yaml", ".j2"].iter().any(|end| text.ends_with(end));
    places.extend(node.as_str().filter(is_source).map(|text| folder.join(text)));

    for item in node.as_sequence().into_iter().flatten() {
        add_named(project, item, folder, places);
    }

    for (key, entry) in node.as_mapping().into_iter().flat_map(Mapping::iter) {
        if matches!(key.as_str().map(short_name), Some("include_role" | "import_role"))
            && let Some(role) = entry.value.get("name").and_then(Node::as_str)
        {
            let around =
                LoadContext { role_dir: folder.parent().map(Path::to_owned), ..LoadContext::default() };
            places.extend(project.shared.loader().find_role(role, &around).map(|(folder, _)| folder));
        }
        add_named(project, &entry.value, folder, places);
    }
}
