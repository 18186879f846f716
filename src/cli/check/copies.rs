//! Finds the variables that Quorate or a task reads, and that an edited copy of Quorate's roles no longer sets.

use super::files;
use crate::cli::etcd::init::{PROJECT, copied_from_this_release, release_of_copy};
use quorate_playbook::diag::{Diag, Severity};
use quorate_role::inputs::{
    INPUTS, IfMissing, Input, Source, input, is_set_in, path_in_project, registered_in, set_in,
};
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::path::{Path, PathBuf};

/// Only a role `etcd` with this lookup has Quorate compute its conditions.
const LOOKUP: &str = "lookup('quorate.etcd',";
/// Edited copies of earlier releases have run without these variables, and still do.
const FIRST_STRICT_RELEASE: [u32; 2] = [0, 7];

/// The warnings for the copies that have one of these roles.
pub(super) fn check(roles: &BTreeSet<PathBuf>) -> Vec<Diag> {
    copies(roles).flat_map(|folder| Copy::read(folder).warnings(Wanted::All)).collect()
}

/// The errors for a run.
pub(super) fn errors(roles: &BTreeSet<PathBuf>) -> Vec<Diag> {
    let is_strict =
        |folder: &&Path| release_of_copy(project_of(folder)).as_slice() >= FIRST_STRICT_RELEASE.as_slice();
    let as_error = |diag: Diag| Diag { severity: Severity::Error, code: "E0315", ..diag };
    copies(roles)
        .filter(is_strict)
        .flat_map(|folder| Copy::read(folder).warnings(Wanted::Harmful))
        .map(as_error)
        .collect()
}

/// Which of the missing variables count.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Wanted {
    All,
    /// Not those without which a task fails, since the inventory may set them. And not those that a file of an earlier release
    /// lacks by right, since `init --update` keeps such a file if it is edited.
    Harmful,
}

/// The folders above these roles that are copies of Quorate's.
fn copies(roles: &BTreeSet<PathBuf>) -> impl Iterator<Item = &Path> {
    let is_copy = |folder: &&Path| {
        !quorate_vars::shipped::contains(folder) && read(&folder.join("etcd/vars/main.yml")).contains(LOOKUP)
    };
    let folders: BTreeSet<&Path> = roles.iter().filter_map(|role| role.parent()).collect();
    folders.into_iter().filter(is_copy)
}

fn project_of(folder: &Path) -> &Path {
    folder.parent().unwrap_or(folder)
}

fn read(path: &Path) -> String {
    std::fs::read_to_string(path).unwrap_or_default()
}

/// The folder `roles` of a project.
struct Copy {
    folder: PathBuf,
    /// Its files of YAML and its templates, by their path in the project.
    texts: BTreeMap<String, String>,
}

impl Copy {
    fn read(folder: &Path) -> Self {
        let mut paths = Vec::new();
        files::walk(folder, &mut paths, 0);
        paths.retain(|path| path.extension().is_some_and(|end| end == "yml" || end == "yaml" || end == "j2"));

        let name = |path: &Path| format!("roles/{}", path.strip_prefix(folder).unwrap_or(path).display());
        Self { folder: folder.to_owned(), texts: paths.iter().map(|path| (name(path), read(path))).collect() }
    }

    fn warnings(&self, wanted: Wanted) -> Vec<Diag> {
        let is_edited =
            |(path, shipped): &&(&str, &str)| self.texts.get(*path).is_some_and(|own| own != shipped);
        let edited: Vec<_> = PROJECT.iter().filter(is_edited).collect();
        if edited.is_empty() {
            return Vec::new();
        }

        let known = Known {
            wanted,
            current: copied_from_this_release(project_of(&self.folder)),
            set: self.texts.values().flat_map(|text| set_in(text)).collect(),
        };
        let mut found: Vec<Diag> =
            INPUTS.iter().filter_map(|input| self.lacking_input(input, &known)).collect();
        for (path, shipped) in edited.into_iter().filter(|(path, _)| known.current.contains(*path)) {
            let results: BTreeSet<&str> = registered_in(shipped).collect();
            found.extend(results.into_iter().filter_map(|name| self.lacking_result(path, name, &known)));
        }
        found
    }

    /// The warning for a variable that Quorate reads.
    fn lacking_input(&self, input: &Input, known: &Known<'_>) -> Option<Diag> {
        let is_harmful = input.if_missing != IfMissing::Fails && matches!(input.source, Source::File(_));
        if known.wanted == Wanted::Harmful && !is_harmful {
            return None;
        }

        let path = match input.source {
            Source::File(file) => path_in_project(file),
            Source::NewerFile(file) if known.current.contains(&path_in_project(file)) => {
                path_in_project(file)
            }
            Source::Inventory if input.if_missing == IfMissing::Fails => {
                path_in_project("etcd/defaults/main.yml")
            }
            _ => return None,
        };
        if is_set_in(self.texts.get(&path)?, input.name) {
            return None;
        }

        // Earlier releases set it in another file, and so may a user, unless that file has always set it for another purpose.
        let is_new_there = |(other, text): (&String, &String)| {
            is_set_in(text, input.name)
                && !(known.current.contains(&path) && is_set_in(shipped(other), input.name))
        };
        if self.texts.iter().any(is_new_there) {
            return None;
        }

        let text = format!("{path} no longer sets `{}`, which Quorate reads", input.name);
        Some(Diag::warning("W0312", text).help(format!("{} Give it that name again", input.meaning).trim()))
    }

    /// The warning for a result that an edited file has stopped to register, although a task still reads it.
    fn lacking_result(&self, path: &str, name: &str, known: &Known<'_>) -> Option<Diag> {
        let own = self.texts.get(path)?;
        // The name may also be that of a module, and a user may set the variable in another way.
        let count = |text| set_in(text).filter(|other| *other == name).count();
        let is_set = registered_in(own).any(|other| other == name) || count(own) >= count(shipped(path));
        if is_set || input(name).is_some_and(|input| input.setter() == path) {
            return None;
        }

        let is_read_elsewhere = known.wanted == Wanted::All
            && !known.set.contains(name)
            && self.texts.values().any(|text| reads(text, name));
        if !reads(own, name) && !is_read_elsewhere {
            return None;
        }

        let text = format!("{path} no longer sets `{name}`, which a task reads");
        Some(Diag::warning("W0312", text).help("give the result that name again, or rename it in all tasks"))
    }
}

/// What a search in a whole copy needs.
struct Known<'a> {
    wanted: Wanted,
    /// The files that it got as this program has them.
    current: BTreeSet<String>,
    /// The variables that any of its files sets.
    set: HashSet<&'a str>,
}

/// The text of a file as this program has it; empty if it has none.
fn shipped(path: &str) -> &'static str {
    PROJECT.iter().find(|(name, _)| *name == path).map_or("", |(_, text)| text)
}

/// Whether a file has this name outside of comments, and not as a key, such as that of a module.
fn reads(text: &str, name: &str) -> bool {
    let is_word = |c: char| c.is_alphanumeric() || c == '_';
    let lines = text.lines().filter(|line| !line.trim_start().starts_with('#'));
    lines.filter_map(|line| line.split(" #").next()).any(|line| {
        line.match_indices(name).any(|(at, _)| {
            !line[..at].ends_with(is_word) && !line[at + name.len()..].starts_with(|c| is_word(c) || c == ':')
        })
    })
}
