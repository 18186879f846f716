//! `quorate init --update`: replaces a project's copy of the playbooks and roles by those of this program.
//!
//! In: a project. A file counts as unchanged if its digest is in the project's manifest, which `init` writes, or in
//! `released.txt`, which has the files of the releases without a manifest. Out: new files, and a list of those that stay.
//!
//! **Invariant:** only a file whose content a release has shipped is replaced or deleted, and never through a link.

use super::{shipped, write};
use crate::cli::check::count;
use crate::cli::error::CommandError;
use sha2::{Digest as _, Sha256};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Component, Path};

/// The file in which a project records what it got from `init`.
pub(super) const MANIFEST: &str = ".quorate-manifest";
const RELEASED: &str = include_str!("released.txt");
const VERSION: &str = env!("CARGO_PKG_VERSION");

/// What an update does with a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Action {
    Add,
    Replace,
    Delete,
    /// The user has changed it.
    Keep,
}

/// The digest of a text, whichever line ends and byte order mark git or an editor gave it.
fn digest(bytes: &[u8]) -> String {
    let mut hash = Sha256::new();
    for line in
        bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(bytes).split_inclusive(|byte| *byte == b'\n')
    {
        match line.strip_suffix(b"\r\n") {
            Some(text) => hash.update([text, b"\n"].concat()),
            None => hash.update(line),
        }
    }
    quorate_protocol::hex(&hash.finalize()[..8])
}

/// The manifest of a project with the files of this program.
pub(super) fn manifest() -> String {
    let lines: String =
        shipped().iter().map(|(path, text)| format!("{} {path}\n", digest(text.as_bytes()))).collect();
    format!(
        "# quorate {VERSION}\n# The files as they were shipped, for `quorate init --update`. Commit this file.\n{lines}"
    )
}

/// The files that a project got in the same form as this program has them, whatever was edited since.
pub(crate) fn copied_from_this_release(project: &Path) -> BTreeSet<String> {
    let (theirs, ours) = (ProjectFiles::open(project).manifest, manifest());
    let ours: BTreeSet<(&str, &str)> = entries(&ours).collect();
    entries(&theirs).filter(|entry| ours.contains(entry)).map(|(path, _)| path.to_owned()).collect()
}

/// The numbers of the release from which a project has its copy; none without a manifest.
pub(crate) fn release_of_copy(project: &Path) -> Vec<u32> {
    ProjectFiles::open(project).release().map(numbers).unwrap_or_default()
}

fn numbers(version: &str) -> Vec<u32> {
    version.split('.').map(|it| it.parse().unwrap_or(0)).collect()
}

/// The paths and digests of a manifest, except paths that lead out of the project.
fn entries(manifest: &str) -> impl Iterator<Item = (&str, &str)> {
    let is_inside =
        |path: &str| Path::new(path).components().all(|part| matches!(part, Component::Normal(_)));
    let lines = manifest.lines().filter_map(|line| line.split_once(' '));
    lines
        .filter(move |(digest, path)| digest.len() == 16 && is_inside(path))
        .map(|(digest, path)| (path, digest))
}

/// Whether a file is in the top folder. Such a file belongs to the user once it is changed or deleted.
fn is_optional(path: &str) -> bool {
    !path.contains('/')
}

/// A project's copy of the shipped files.
pub(super) struct ProjectFiles<'a> {
    folder: &'a Path,
    /// Empty if the project has none.
    manifest: String,
}

impl<'a> ProjectFiles<'a> {
    pub(super) fn open(folder: &'a Path) -> Self {
        ProjectFiles { folder, manifest: std::fs::read_to_string(folder.join(MANIFEST)).unwrap_or_default() }
    }

    /// The release that has written the manifest.
    fn release(&self) -> Option<&str> {
        self.manifest.lines().next()?.trim_start_matches('\u{feff}').strip_prefix("# quorate ")
    }

    /// The same, if it is later than this one.
    fn later_release(&self) -> Option<&str> {
        self.release().filter(|version| numbers(version) > numbers(VERSION))
    }

    fn is_linked(&self, path: &str) -> bool {
        let mut parts = Path::new(path).ancestors().filter(|part| !part.as_os_str().is_empty());
        parts.any(|part| self.folder.join(part).is_symlink())
    }

    /// The files that differ from those of this program.
    fn actions(&self) -> BTreeMap<String, Action> {
        let known: BTreeSet<(&str, &str)> = entries(RELEASED).chain(entries(&self.manifest)).collect();
        let shipped = shipped();
        let paths: BTreeSet<&str> =
            known.iter().map(|(path, _)| *path).chain(shipped.keys().copied()).collect();
        let action = |path: &str| {
            let new = shipped.get(path).map(String::as_bytes);
            let action = match std::fs::read(self.folder.join(path)) {
                Ok(old) if new.is_some_and(|new| old == new || digest(&old) == digest(new)) => return None,
                Ok(old) if !known.contains(&(path, digest(&old).as_str())) => Action::Keep,
                Ok(_) if new.is_some() => Action::Replace,
                Ok(_) => Action::Delete,
                Err(_) if new.is_none() || is_optional(path) => return None,
                Err(error) if error.kind() == std::io::ErrorKind::NotFound => Action::Add,
                Err(_) => Action::Keep,
            };
            Some(if self.is_linked(path) { Action::Keep } else { action })
        };
        paths.into_iter().filter_map(|path| Some((path.to_owned(), action(path)?))).collect()
    }

    /// The playbooks and files of roles that a release has shipped and the project has, and whether each is unchanged.
    pub(super) fn copied(&self) -> BTreeMap<String, bool> {
        let (actions, shipped) = (self.actions(), shipped());
        let paths = actions.keys().map(String::as_str).chain(shipped.keys().copied());
        paths
            .filter(|path| !is_optional(path) && self.folder.join(path).exists())
            .map(|path| (path.to_owned(), actions.get(path) != Some(&Action::Keep) && !self.is_linked(path)))
            .collect()
    }

    /// Fails if a later release has written the files.
    pub(super) fn refuse_downgrade(&self) -> Result<(), CommandError> {
        self.later_release().map_or(Ok(()), |release| Err(CommandError::start(format!(
            "this project has the files of quorate {release}, and this is {VERSION}; nothing was written. Upgrade the program"
        ))))
    }

    fn is_older(&self) -> bool {
        let is_outdated =
            |(path, action): (&String, &Action)| *action == Action::Replace && !is_optional(path);
        let has_other_manifest =
            !self.manifest.is_empty() && !entries(&self.manifest).eq(entries(&manifest()));
        self.later_release().is_none() && (has_other_manifest || self.actions().iter().any(is_outdated))
    }

    /// Keeps the files that are no longer shipped if a file that stays names them.
    fn keep_what_is_used(&self, actions: &mut BTreeMap<String, Action>) {
        let kept = actions.iter().filter(|(path, action)| **action == Action::Keep && !is_optional(path));
        let mut unread: Vec<String> = kept.map(|(path, _)| path.clone()).collect();
        while let Some(path) = unread.pop() {
            let text = std::fs::read_to_string(self.folder.join(path)).unwrap_or_default();
            actions.retain(|path, action| {
                let name = path.rsplit('/').next().unwrap_or(path);
                let from = format!("tasks_from: {}", name.trim_end_matches(".yml"));
                let is_used = *action == Action::Delete && (text.contains(name) || text.contains(&from));
                unread.extend(is_used.then(|| path.clone()));
                !is_used
            });
        }
    }

    /// Writes a file in one step. It keeps its mode.
    fn replace(&self, path: &str, text: &str) -> std::io::Result<()> {
        use std::os::unix::fs::PermissionsExt as _;
        let path = self.folder.join(path);
        let mode =
            std::fs::metadata(&path).map_or(std::fs::Permissions::from_mode(0o644), |it| it.permissions());
        let mut file = tempfile::NamedTempFile::new_in(path.parent().unwrap_or(self.folder))?;
        std::io::Write::write_all(&mut file, text.as_bytes())?;
        file.as_file().set_permissions(mode)?;
        file.persist(path).map(drop).map_err(|error| error.error)
    }

    /// Deletes a file, and the folders that this leaves empty.
    pub(super) fn delete(&self, path: &str) -> std::io::Result<()> {
        std::fs::remove_file(self.folder.join(path))?;
        for folder in Path::new(path).ancestors().skip(1).filter(|folder| folder.components().count() > 1) {
            // fails if it has other files
            std::fs::remove_dir(self.folder.join(folder)).ok();
        }
        Ok(())
    }
}

/// A line for the user if the playbooks and roles of the project with this playbook are older than the program.
pub(crate) fn note(playbook: &Path) -> Option<String> {
    let is_top = playbook.parent().is_some_and(|folder| folder.ends_with("playbooks"));
    let (folder, argument) = if is_top { (".", "") } else { ("..", " ..") };
    let is_project = is_top || std::env::current_dir().is_ok_and(|here| here.ends_with("playbooks"));
    (is_project && ProjectFiles::open(Path::new(folder)).is_older()).then(|| {
        format!(
            "note: this project's playbooks and roles are older than the program, and lack its fixes: quorate init \
             --update{argument}"
        )
    })
}

/// Whether a folder has a copy, or what an interrupted removal has left of it.
pub(super) fn has_copied_files(folder: &Path) -> bool {
    folder.join(MANIFEST).exists()
        || ProjectFiles::open(folder).copied().into_values().any(|is_unchanged| is_unchanged)
}

/// Fails if a role in the folder has the name of a shipped one, but nothing shows that it came from a release.
pub(super) fn refuse_own_roles(folder: &Path) -> Result<(), CommandError> {
    fn role_of(path: &str) -> Option<&str> {
        Some(path.strip_prefix("roles/")?.split_once('/')?.0)
    }
    let (project, current) = (ProjectFiles::open(folder), manifest());
    let mut roles: BTreeSet<&str> = entries(&current).filter_map(|(path, _)| role_of(path)).collect();
    roles.retain(|role| folder.join("roles").join(role).read_dir().is_ok_and(|mut it| it.next().is_some()));
    let is_there =
        |(path, known): &(&str, &str)| std::fs::read(folder.join(path)).is_ok_and(|it| digest(&it) == *known);
    let copied =
        entries(RELEASED).chain(entries(&current)).filter(is_there).chain(entries(&project.manifest));
    for role in copied.filter_map(|(path, _)| role_of(path)) {
        roles.remove(role);
    }
    if roles.is_empty() {
        return Ok(());
    }
    Err(CommandError::start(format!(
        "Quorate has roles with the same names as your own (roles/{}); nothing was written. Rename yours, or create the \
         project in a folder of its own: quorate init {}",
        Vec::from_iter(roles).join(", roles/"),
        folder.join("etcd").display()
    )))
}

/// Updates the project in a folder, and returns the report.
pub(super) fn update(folder: &Path) -> Result<String, CommandError> {
    let project = ProjectFiles::open(folder);
    if folder.join(super::INVENTORY).exists()
        && !has_copied_files(folder)
        && !crate::cli::project::has_copy(folder)
    {
        return Ok(
            "This project uses the playbooks and roles of the program, so there is nothing to update.".into(),
        );
    }
    if !folder.join("playbooks").is_dir() || !folder.join("roles").is_dir() {
        return Err(CommandError::start(format!(
            "`{}` lacks the folders playbooks and roles; nothing was written. Run `quorate init --update` in the top \
             folder of a project",
            folder.display()
        )));
    }
    project.refuse_downgrade()?;
    refuse_own_roles(folder)?;
    let mut actions = project.actions();
    project.keep_what_is_used(&mut actions);
    let with =
        |wanted: Action| actions.iter().filter(move |(_, it)| **it == wanted).map(|(path, _)| path.as_str());
    let cannot = |path: &str, error: std::io::Error| {
        CommandError::start(format!(
            "cannot update {path}: {error}. Fix that, then run the same command again"
        ))
    };
    let shipped = shipped();
    for path in with(Action::Add) {
        write(&folder.join(path), &shipped[path])?;
    }
    for path in with(Action::Replace) {
        project.replace(path, &shipped[path]).map_err(|error| cannot(path, error))?;
    }
    for path in with(Action::Delete) {
        project.delete(path).map_err(|error| cannot(path, error))?;
    }
    // last, since the old one identifies the files that an interrupted update has left
    project.replace(MANIFEST, &manifest()).map_err(|error| cannot(MANIFEST, error))?;
    let kept = with(Action::Keep).filter(|path| !is_optional(path));
    let kept = kept.map(|path| {
        format!("{path}{}", if shipped.contains_key(path) { "" } else { " (no longer shipped)" })
    });
    Ok(report(
        [Action::Replace, Action::Add, Action::Delete].map(|it| with(it).count()),
        &kept.collect::<Vec<_>>(),
    ))
}

fn report([replaced, added, deleted]: [usize; 3], kept: &[String]) -> String {
    let is_updated = replaced + added + deleted > 0;
    let mut out = if is_updated {
        format!(
            "Updated the playbooks and roles: {} replaced, {added} added, {deleted} deleted.",
            count(replaced, "file")
        )
    } else if kept.is_empty() {
        "The playbooks and roles are up to date.".to_owned()
    } else {
        "The playbooks and roles that you have not changed are up to date.".to_owned()
    };
    if !kept.is_empty() {
        out.push_str(&format!(
            "\n\nKept, since you have changed or linked them:\n  {}\nAn older file may not work with the new ones. To get \
             the new version of a file, move it aside, run this command again, and repeat your change.",
            kept.join("\n  ")
        ));
    }
    if is_updated {
        out.push_str(
            "\n\nnext:\n  quorate check\n  quorate plan sync    # show what the new roles would change",
        );
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    const MAIN: &str = "roles/etcd/tasks/main.yml";

    /// A project of a release that has shipped these files.
    fn project(files: &[(&str, &str)]) -> tempfile::TempDir {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join("playbooks")).unwrap();
        let lines = files.iter().map(|(path, text)| {
            write(&dir.path().join(path), text).unwrap();
            format!("{} {path}\n", digest(text.as_bytes()))
        });
        fs::write(dir.path().join(MANIFEST), lines.collect::<String>()).unwrap();
        dir
    }

    #[test]
    fn only_files_that_the_user_has_not_changed_are_replaced() {
        let (used, unused) = ("roles/etcd/tasks/used.yml", "roles/gone/tasks/unused.yml");
        let dir =
            project(&[(MAIN, "old\n"), ("playbooks/etcd.yml", "old\n"), (used, "old"), (unused, "old")]);
        let read = |path: &str| fs::read_to_string(dir.path().join(path)).ok();
        fs::write(dir.path().join(MAIN), "- import_tasks: used.yml\n").unwrap();
        fs::write(dir.path().join("playbooks/etcd.yml"), "\u{feff}old\r\n").unwrap();
        fs::write(dir.path().join("playbooks/etcd-sync.yml"), "mine").unwrap();
        assert!(ProjectFiles::open(dir.path()).is_older());
        let said = update(dir.path()).unwrap();
        assert!(said.contains(&format!("them:\n  playbooks/etcd-sync.yml\n  {MAIN}\nAn")), "{said}");
        assert_eq!(read("playbooks/etcd.yml").as_ref(), shipped().get("playbooks/etcd.yml"));
        assert_eq!(
            read(MAIN).unwrap() + &read("playbooks/etcd-sync.yml").unwrap(),
            "- import_tasks: used.yml\nmine"
        );
        assert!(read(used).is_some() && !dir.path().join("roles/gone").exists());
        assert!(!ProjectFiles::open(dir.path()).is_older());
        assert!(update(dir.path()).unwrap().contains(MAIN));
    }

    #[test]
    fn nothing_outside_of_the_project_is_touched() {
        let (dir, other) = (project(&[("roles/own/x", "")]), project(&[(MAIN, "old"), ("file", "old")]));
        std::os::unix::fs::symlink(other.path().join("roles/etcd"), dir.path().join("roles/etcd")).unwrap();
        let outside = other.path().join("file");
        let lines = format!("{0} {MAIN}\n{0} {1}\n", digest(b"old"), outside.display());
        fs::write(dir.path().join(MANIFEST), lines).unwrap();
        update(dir.path()).unwrap();
        assert!(outside.exists() && !other.path().join("roles/etcd/vars").exists());
        assert_eq!(fs::read_to_string(other.path().join(MAIN)).unwrap(), "old");
    }

    #[test]
    fn project_of_a_later_release_is_not_downgraded() {
        let dir = project(&[(MAIN, "new")]);
        fs::write(dir.path().join(MANIFEST), format!("# quorate 999.0.0\n{} {MAIN}\n", digest(b"new")))
            .unwrap();
        assert!(update(dir.path()).is_err() && !ProjectFiles::open(dir.path()).is_older());
    }

    #[test]
    #[ignore = "needs the history of the repository"]
    fn projects_of_releases_without_a_manifest_are_updated() {
        for commit in ["560be5c", "1138dc93", "15bf993c"] {
            let mut git = std::process::Command::new("git");
            let archive = git.args(["archive", commit, "playbooks", "roles"]).output().unwrap();
            let dir = tempfile::tempdir().unwrap();
            tar::Archive::new(archive.stdout.as_slice()).unpack(dir.path()).unwrap();
            let config = dir.path().join("playbooks/ansible.cfg");
            if let Ok(text) = fs::read_to_string(&config) {
                fs::write(config, text.replace("../inventories/lab.yml", "../inventory.yml")).unwrap();
            }
            let said = update(dir.path()).unwrap();
            assert!(
                !said.contains("Kept") && ProjectFiles::open(dir.path()).actions().is_empty(),
                "{commit}: {said}"
            );
        }
    }
}
