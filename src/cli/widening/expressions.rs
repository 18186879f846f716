//! Whether a run may read a variable. A word in a comment, a tag or the name of a task does not count.

use crate::cli::check::{files, names};
use crate::cli::common::Project;
use crate::cli::reachable::{self, ReachableFile};
use crate::cli::unknown_names::{has_word, is_of_a_tool};
use quorate_run::Playbook;
use quorate_template::Engine;
use quorate_value::{Span, Str};
use quorate_vars::GUARD_VARIABLES;
use quorate_yaml::{Mapping, Node};
use std::collections::BTreeMap;
use std::path::Path;

/// Whether an expression reads the variable, or a role has it as a parameter, or the program itself reads it.
pub(super) fn reads(project: &Project, books: &[Playbook], name: &str) -> bool {
    let is_of_program = name.starts_with("ansible_") || name.starts_with("quorate_");
    if is_of_program || is_of_a_tool(name) || GUARD_VARIABLES.contains(&name) {
        return true;
    }

    let mut values = project.shared.extra.values().map(quorate_value::str_of);
    if values.any(|text| text.contains("{{") && has_word(&text, name)) {
        return true;
    }

    // These include the files of the inventory. One that has the name is likely to end the search, so it is read first.
    let mut loaded = quorate_value::sources();
    loaded.sort_by_cached_key(|file| has_word(&file.text, name));
    let mut files = reachable::files(project, books, loaded.iter().map(|file| file.path.clone()));
    files.any(|file| has_word(&file.text, name) && file_reads(&project.shared.engine, &file, name))
}

fn file_reads(engine: &Engine, file: &ReachableFile, name: &str) -> bool {
    if file.text.lines().any(|line| reads_by_name(line, name)) {
        return true;
    }

    let Some(root) = &file.root else {
        let template = engine.compile(&Str::written(&file.text, Span::default()));
        return template.is_ok_and(|template| template.reads().names.contains(name));
    };
    if declares(&file.path, root, name) {
        return true;
    }

    let mut read = BTreeMap::new();
    names::add_reads(engine, root, false, &mut read);
    read.contains_key(name)
}

/// Whether a file has the variable as a parameter of its role. Lookups and actions read these without an expression.
fn declares(path: &Path, root: &Node, name: &str) -> bool {
    if matches!(files::role_of(path), Some((_, "defaults"))) {
        return root.get(name).is_some();
    }
    let entry_points = root.get("argument_specs").and_then(Node::as_mapping);
    let mut entry_points = entry_points.into_iter().flat_map(Mapping::iter);
    entry_points
        .any(|(_, entry)| entry.value.get("options").is_some_and(|options| options.get(name).is_some()))
}

/// Whether a line reads a variable through `hostvars`, `vars` or the lookup `vars`.
fn reads_by_name(line: &str, name: &str) -> bool {
    if !has_word(line, name) || !(has_word(line, "hostvars") || has_word(line, "vars")) {
        return false;
    }
    let forms = [format!("'{name}'"), format!("[\"{name}\"]"), format!("].{name}"), format!("vars.{name}")];
    forms.iter().any(|form| line.contains(form))
}
