//! Says which modules and plug-ins of a project run in Python, and which cannot run on this controller.
//!
//! **Invariant:** what an installed collection would provide gets only a warning, since the controller that runs the playbooks
//! may have it.

use super::Findings;
use super::tasks::Lint;
use crate::cli::common::{Project, configured_in_python};
use crate::cli::doc::summaries::LOOKUPS;
use quorate_playbook::diag::{Diag, Severity};
use quorate_playbook::playbook::{TaskEntry, short_name};
use quorate_playbook::program::TagFilter;
use quorate_run::Playbook;
use quorate_run::compile::PlayCompiler;
use quorate_value::Span;
use std::path::PathBuf;

/// Checks what the tasks, the settings and the inventory use.
pub(super) fn check(project: &Project, books: &[Playbook], found: &mut Findings) {
    let shared = &project.shared;
    let plays: Vec<_> = books.iter().flat_map(|book| &book.plays).collect();
    let of_tasks = PlayCompiler::silent(shared, TagFilter::default(), None).unusable_plugins(&plays, true);
    found.diags.extend(of_tasks.own.into_iter().chain(of_tasks.warnings));
    found.diags.extend(of_tasks.installed.into_iter().map(as_warning));
    found.in_python.extend(of_tasks.in_python);

    // roles may have vars plug-ins, and the implicit localhost has variables, too
    let inventory = shared.inventory();
    let localhost = inventory.host_id("localhost").and_then(|host| inventory.host_vars(host).err());
    found.diags.extend(localhost.map(|error| quorate_vars::unreadable(&error)));
    found.in_python.extend(project.sources_in_python.used());

    if shared.has_cache_plugin() && shared.check_cache().is_ok() {
        found.in_python.insert(format!("the fact cache {}", shared.settings.text("CACHE_PLUGIN")));
    }
    check_callbacks(project, found);
}

/// Checks tasks that no playbook may reach, or only by a name that is a template.
pub(super) fn check_without_play(project: &Project, tasks: &[TaskEntry], found: &mut Findings) {
    let of_tasks = PlayCompiler::silent(&project.shared, TagFilter::default(), None).unusable_modules(tasks);
    found.diags.extend(of_tasks.own.into_iter().chain(of_tasks.installed).map(as_warning));
    found.in_python.extend(of_tasks.in_python);
}

/// Checks the plug-ins of collections in files of variables. Their other mistakes count only if a task reads the variable.
pub(super) fn check_variables(project: &Project, files: impl Iterator<Item = PathBuf>, found: &mut Findings) {
    let loader = project.shared.loader().detached();
    let engine = quorate_vars::render::engine(&project.shared.settings);
    let mut lint = Lint::new(&loader, &engine, false);
    for node in files.filter_map(|path| loader.yaml(&path).ok()) {
        lint.templates(&node);
    }

    let is_missing_plugin = |diag: &Diag| diag.code == "E0160" && diag.severity == Severity::Warning;
    found.diags.extend(lint.found.into_iter().filter(is_missing_plugin));
    check_templates(project, lint.lookups, found);
}

fn check_callbacks(project: &Project, found: &mut Findings) {
    let plugins = &project.shared.plugins;
    if plugins.can_run() {
        let unasked = quorate_vars::callbacks::unasked(&plugins.own);
        found.in_python.extend(unasked.iter().map(|(name, _)| format!("the callback {name}")));
    }

    for name in configured_in_python(project) {
        if plugins.can_run() && plugins.is_there("callback", &name) {
            found.in_python.insert(format!("the callback {name}"));
        } else {
            let text = format!("the settings name the callback `{name}`, which Quorate does not have");
            let help = "install ansible-core and the collection of this callback on the controller";
            found.diags.push(Diag::warning("W0208", text).help(help));
        }
    }
}

/// Checks the filters and tests of the templates that were compiled, and these lookups.
pub(super) fn check_templates(project: &Project, lookups: Vec<(String, Span)>, found: &mut Findings) {
    let plugins = &project.shared.plugins;
    let used = plugins.used_by_templates();
    found.in_python.extend(used.iter().map(|(kind, name)| format!("the {kind} {name}")));

    for (name, span) in lookups {
        let short = name.strip_prefix("community.general.").unwrap_or(&name);
        let is_built_in = LOOKUPS.iter().any(|(known, _)| [&name, short].contains(known));
        let is_of_collection = short_name(&name).matches('.').count() >= 2;
        if is_built_in || !is_of_collection {
            continue;
        }

        if plugins.has("lookup", &name) {
            found.in_python.insert(format!("the lookup {name}"));
        } else {
            let diag = Diag::error("E0208", format!("Quorate does not have the lookup `{name}`"))
                .at(span)
                .help("install ansible-core and the collection of this lookup on the controller");
            found.diags.push(as_warning(diag));
        }
    }
}

fn as_warning(diag: Diag) -> Diag {
    Diag { severity: Severity::Warning, ..diag }
}
