//! Recognises a project's copy of Quorate's roles, and refuses it.
//!
//! **Invariant:** such a project runs neither with its copy, which may not fit this program, nor without it, since the
//! defaults of the copy may protect a cluster. Files that equal the program's, as in its sources, are no copy.
//!
//! Not here: the removal of a copy (`etcd::init::removal`).

use quorate_playbook::diag::Diag;
use quorate_playbook::playbook::RoleUse;
use quorate_system::shlex::quote;
use quorate_vars::shipped;
use std::path::Path;

/// The file in which a project with a copy has the digest of each copied file.
pub(crate) const MANIFEST: &str = ".quorate-manifest";
/// The role `etcd` of each release sets this variable, whichever author its metadata names.
const MARK: &str = "etcd_may_clean";

/// Whether a project has a copy, or what its removal has left.
pub(crate) fn is_in(project: &Path) -> bool {
    let has_mark = |text: String| text.lines().any(|line| line.split(':').next() == Some(MARK));
    project.join(MANIFEST).exists()
        || std::fs::read_to_string(project.join("roles/etcd/vars/main.yml")).is_ok_and(has_mark)
            && !has_sources(project)
}

/// Whether a folder has the very playbooks and roles that this program was built from, and no variables beside them.
pub(super) fn has_sources(folder: &Path) -> bool {
    equals_shipped(folder, "")
        && !["playbooks/group_vars", "playbooks/host_vars"].iter().any(|vars| folder.join(vars).exists())
}

/// Whether a folder has each shipped file whose path begins with `prefix`, with the same content.
fn equals_shipped(folder: &Path, prefix: &str) -> bool {
    let mut files = shipped::PROJECT.iter().filter(|(path, _)| path.starts_with(prefix)).peekable();
    files.peek().is_some()
        && files.all(|(path, text)| std::fs::read(folder.join(path)).is_ok_and(|own| own == text.as_bytes()))
}

/// Fails if a project has a copy.
pub(crate) fn refuse(project: &Path) -> Result<(), Diag> {
    if !is_in(project) {
        return Ok(());
    }

    let is_here = std::env::current_dir().is_ok_and(|here| here == project);
    let folder = if is_here { String::new() } else { format!(" {}", quote(&project.to_string_lossy())) };
    let text = format!("the project in {} has a copy of Quorate's roles; nothing was run", project.display());
    Err(Diag::error("E0316", text)
        .help(format!("to remove the copy and keep your edits, run: quorate init{folder}")))
}

/// Fails if a playbook has found a copy of one of the roles, as it does with a `roles_path` that leads to another project.
pub(crate) fn refuse_role(used: &RoleUse) -> Result<(), Diag> {
    let path = &used.role.path;
    if shipped::contains(path) || !(shipped::is_role(used) || used.vars.contains_key(MARK)) {
        return Ok(());
    }

    let project = path.ancestors().nth(2).unwrap_or(path);
    if equals_shipped(project, &format!("{}/", path.strip_prefix(project).unwrap_or(path).display())) {
        return Ok(());
    }
    refuse(project).map_err(|diag| diag.at(used.span))?;
    Err(Diag::error("E0316", format!("{} is a copy of one of Quorate's roles", path.display()))
        .at(used.span)
        .help("set its edited defaults in the inventory, and import a built-in playbook, such as quorate.etcd.etcd"))
}
