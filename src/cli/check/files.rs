//! Recognises playbooks, tasks, variables and other files of a project by their paths and contents.

use std::path::{Path, PathBuf};

/// The kinds of files in a project.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum ProjectFileKind {
    /// Plays.
    Playbook,
    /// A list of tasks.
    Tasks,
    /// A list of handlers.
    Handlers,
    /// A mapping of variables, defaults included.
    Vars,
    /// A role's `meta/`.
    Meta,
    /// A file that is a template.
    Template,
    /// Hosts and groups.
    Inventory,
    /// Another YAML file. Only its syntax is checked.
    Yaml,
    /// A file that is not checked.
    Other,
}

/// Folders that are not searched: YAML files in them are not playbooks.
const SKIPPED: [&str; 9] =
    ["files", "node_modules", "target", "venv", "collections", "library", "__pycache__", "molecule", "dist"];

/// The role that a file belongs to, and the part of it: `roles/etcd/tasks/main.yml` → (`roles/etcd`, `tasks`).
pub(crate) fn role_of(path: &Path) -> Option<(PathBuf, &'static str)> {
    const PARTS: [&str; 6] = ["tasks", "handlers", "defaults", "vars", "meta", "templates"];
    let mut dir = path.parent()?;
    let mut found = None;
    while let Some(name) = dir.file_name().and_then(|name| name.to_str()) {
        let above = dir.parent()?;
        if let Some(part) = PARTS.iter().copied().find(|part| *part == name) {
            let in_roles = above.parent().and_then(Path::file_name).is_some_and(|name| name == "roles");
            // `tasks/` beside a playbook is not a role
            let whole = above.join("tasks").is_dir()
                && PARTS[1..].iter().any(|part| *part != "vars" && above.join(part).is_dir());
            if in_roles || whole {
                found = Some((above.to_path_buf(), part));
            }
        }
        dir = above;
    }
    found
}

fn is_yaml(path: &Path) -> bool {
    matches!(path.extension().and_then(|ext| ext.to_str()), Some("yml" | "yaml"))
}

fn is_below(path: &Path, names: &[&str]) -> bool {
    let dirs = path.parent().into_iter().flat_map(Path::components);
    dirs.filter_map(|part| part.as_os_str().to_str()).any(|part| names.contains(&part))
}

/// The kind of a file. `text` is its content.
pub(crate) fn kind_of(path: &Path, text: &str) -> ProjectFileKind {
    // a file such as `globals.yml` in a role's `templates/` is YAML only after it is rendered
    let target = path.is_symlink().then(|| path.canonicalize().ok()).flatten();
    let of_role = target
        .as_deref()
        .into_iter()
        .chain([path])
        .any(|path| matches!(role_of(path), Some((_, "templates"))));
    if of_role || path.extension().is_some_and(|ext| ext == "j2") {
        return ProjectFileKind::Template;
    }
    if is_below(path, &["group_vars", "host_vars"]) {
        return ProjectFileKind::Vars;
    }
    let in_inventory = is_below(path, &["inventory", "inventories"]);
    if !is_yaml(path) {
        let ini = matches!(path.extension().and_then(|ext| ext.to_str()), Some("ini") | None);
        let hosts = path.file_name().is_some_and(|name| name == "hosts");
        let script = text.starts_with("#!");
        let listed = ini && in_inventory && !script && !text.is_empty();
        return if listed || (hosts && text.contains('[')) || (ini && !script && is_ini_inventory(path, text))
        {
            ProjectFileKind::Inventory
        } else {
            ProjectFileKind::Other
        };
    }
    match role_of(path).map(|(_, part)| part) {
        Some("tasks") => return ProjectFileKind::Tasks,
        Some("handlers") => return ProjectFileKind::Handlers,
        Some("defaults" | "vars") => return ProjectFileKind::Vars,
        Some("meta") => return ProjectFileKind::Meta,
        Some(_) => return ProjectFileKind::Yaml,
        None => {}
    }
    by_content(text, in_inventory)
}

/// Whether a file has the name of an inventory in the INI format, or a line that the settings of other programs lack.
fn is_ini_inventory(path: &Path, text: &str) -> bool {
    let has_usual_name = path.ends_with("hosts.ini") || path.ends_with("inventory.ini");
    let is_of_groups = |line: &str| {
        let line = line.trim();
        line.starts_with('[') && (line.ends_with(":vars]") || line.ends_with(":children]"))
    };
    let is_host = |line: &str| {
        let mut words = line.split_whitespace();
        let is_name = words.next().is_some_and(|word| !word.contains(['=', '#', ';']));
        let is_known = |word: &str| word.starts_with("ansible_") || word.starts_with("etcd_");
        is_name && words.next().is_some_and(|word| word.contains('=') && is_known(word))
    };
    let has_sections = text.lines().any(|line| line.starts_with('['));
    has_usual_name || (has_sections && text.lines().any(|line| is_of_groups(line) || is_host(line)))
}

/// The kind of a YAML file by its lines. It need not parse, because an editor may send half-written text.
fn by_content(text: &str, in_inventory: bool) -> ProjectFileKind {
    let lines = || {
        text.lines().filter(|line| {
            let line = line.trim();
            !(line.is_empty() || line.starts_with('#') || line == "---" || line.starts_with('%'))
        })
    };
    let Some(first) = lines().next() else { return ProjectFileKind::Yaml };
    let indent = first.len() - first.trim_start().len();
    let key = |line: &str, key: &str| {
        line.trim_start()
            .trim_start_matches("- ")
            .trim_start()
            .strip_prefix(key)
            .is_some_and(|rest| rest.starts_with(':'))
    };
    if first.trim_start().starts_with('-') {
        let shallow = |line: &&str| line.len() - line.trim_start().len() <= indent + 2;
        // most entries of a playbook are plays, and a list of tasks may have one that imports a playbook by mistake
        let items = lines().filter(|line| {
            line.trim_start().starts_with('-') && line.len() - line.trim_start().len() == indent
        });
        let starts = lines().filter(shallow).filter(|line| {
            ["hosts", "import_playbook", "ansible.builtin.import_playbook"].iter().any(|word| key(line, word))
        });
        let starts = starts.count();
        let plays = starts > 0 && 2 * starts >= items.count();
        let tasks = || {
            lines().filter(shallow).any(|line| {
                ["name", "block", "when", "include_tasks", "import_tasks"].iter().any(|word| key(line, word))
                    || line.trim_start().starts_with("- ansible.")
            })
        };
        return if plays {
            ProjectFileKind::Playbook
        } else if tasks() {
            ProjectFileKind::Tasks
        } else {
            ProjectFileKind::Yaml
        };
    }
    if key(first, "plugin") && in_inventory {
        return ProjectFileKind::Inventory;
    }
    // the groups of an inventory, with hosts or children below each
    let groups = lines().any(|line| {
        let depth = line.len() - line.trim_start().len();
        depth > indent && depth <= indent + 4 && (key(line, "hosts") || key(line, "children"))
    }) || lines().any(|line| {
        line.len() - line.trim_start().len() == indent
            && line.contains(": {")
            && (line.contains("hosts:") || line.contains("children:"))
    });
    if groups { ProjectFileKind::Inventory } else { ProjectFileKind::Yaml }
}

/// Adds the files below a folder that may be checked: YAML, `.ini`, `.j2` and files without an extension, below 4 MiB.
pub(crate) fn walk(dir: &Path, out: &mut Vec<PathBuf>, depth: usize) {
    let Ok(entries) = std::fs::read_dir(dir) else { return };
    let mut entries: Vec<PathBuf> = entries.flatten().map(|entry| entry.path()).collect();
    entries.sort();
    for path in entries {
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        if name.starts_with('.') || depth > 12 {
            continue;
        }
        if path.is_dir() {
            // the files of a Helm chart are templates of another language
            if !SKIPPED.contains(&name.as_str()) && !path.is_symlink() && !path.join("Chart.yaml").exists() {
                walk(&path, out, depth + 1);
            }
        } else {
            let interesting =
                is_yaml(&path) || path.extension().is_none_or(|ext| ext == "ini" || ext == "j2");
            if interesting && std::fs::metadata(&path).is_ok_and(|meta| meta.len() < 4 << 20) {
                out.push(path);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kinds_of_files_are_recognized() {
        for (path, text, kind) in [
            ("site.yml", "- hosts: all\n", ProjectFileKind::Playbook),
            ("site.yml", "---\n# why\n- name: x\n  hosts: all\n", ProjectFileKind::Playbook),
            ("site.yml", "- import_playbook: a.yml\n", ProjectFileKind::Playbook),
            ("tasks/x.yml", "- name: x\n  debug:\n", ProjectFileKind::Tasks),
            (
                "x.yml",
                "- name: x\n  debug:\n- name: y\n  debug:\n- import_playbook: z\n",
                ProjectFileKind::Tasks,
            ),
            ("roles/a/tasks/main.yml", "", ProjectFileKind::Tasks),
            ("roles/a/tasks/deep/main.yml", "", ProjectFileKind::Tasks),
            ("roles/a/handlers/main.yml", "", ProjectFileKind::Handlers),
            ("roles/a/defaults/main.yml", "", ProjectFileKind::Vars),
            ("roles/a/meta/argument_specs.yml", "", ProjectFileKind::Meta),
            ("roles/a/templates/x.conf.j2", "", ProjectFileKind::Template),
            ("inventories/prod.yml", "all:\n  children:\n    etcd:\n", ProjectFileKind::Inventory),
            ("etcd.yml", "etcd:\n  hosts:\n    a: {}\n", ProjectFileKind::Inventory),
            ("etcd.yml", "etcd: { hosts: { a: {} } }\n", ProjectFileKind::Inventory),
            ("inventories/hosts", "[etcd]\na\n", ProjectFileKind::Inventory),
            ("inventories/group_vars/etcd.yml", "a: 1\n", ProjectFileKind::Vars),
            ("vars/x.yml", "a: 1\n", ProjectFileKind::Yaml),
            ("compose.yml", "services:\n  a:\n    image: b\n", ProjectFileKind::Yaml),
            ("hosts.ini", "a\n", ProjectFileKind::Inventory),
            ("prod.ini", "[etcd]\na\n[etcd:vars]\nb=1\n", ProjectFileKind::Inventory),
            ("staging", "[etcd]\na etcd_seq=1\n", ProjectFileKind::Inventory),
            ("tox.ini", "[testenv:docs]\ndeps = ansible_lint==1\n", ProjectFileKind::Other),
            ("README", "text", ProjectFileKind::Other),
        ] {
            assert_eq!(kind_of(Path::new(path), text), kind, "{path} {text:?}");
        }
    }
}
