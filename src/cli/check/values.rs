//! Checks the values that the inventory passes to roles, as the roles do when a run begins.
//!
//! In: plays, their hosts, the argument specifications of their roles. Out: a diagnostic at each wrong definition.
//!
//! **Invariant:** only literal values are checked, and only if no stronger level replaces them.

use super::tasks::is_literal;
use crate::cli::common::Project;
use quorate_inventory::HostId;
use quorate_playbook::diag::Diag;
use quorate_playbook::playbook::{Play, RoleUse};
use quorate_playbook::program::StepContext;
use quorate_run::argspec;
use quorate_value::{Dict, Value, dict, str_of};
use quorate_vars::{PlayVars, TaskScope, render, roles_in_context, specified};
use std::collections::HashSet;
use std::path::Path;
use std::sync::Arc;

/// What the role `etcd` demands beyond the types of its specification: the variable, a pattern, and its meaning.
const ETCD_FORMS: [(&str, &str, &str); 7] = [
    ("etcd_seq", "^[0-9]+$", "a whole number from 0 on"),
    (
        "etcd_cluster",
        "^[A-Za-z0-9][A-Za-z0-9_.-]*$",
        "letters, digits, `_`, `.` and `-`, beginning with a letter or a digit",
    ),
    ("etcd_data", "^/[^/]+(/[^/]+)+$", "an absolute path with at least two levels, such as /data/etcd"),
    (
        "etcd_quota",
        "^(0|[0-9]{5,}|[0-9]+([.][0-9]+)?[KMGT]B?)$",
        "a number with a unit, such as 8G, or a number of bytes with five digits or more",
    ),
    (
        "etcd_memory_max",
        "^$|^[0-9]+([KMGT]|%)?$|^infinity$",
        "a size such as 4G, or a percentage such as 50%",
    ),
    ("etcd_nice", "^(-20|-?1?[0-9])$", "a number from -20 to 19"),
    ("etcd_oom_score_adjust", "^-?(1000|[0-9]{1,3})$", "a number from -1000 to 1000"),
];

/// Checks the roles of a play for each of its hosts.
pub(super) fn check(project: &Project, play: &Play, out: &mut Vec<Diag>) {
    let mut roles = Vec::new();
    for entries in [&play.pre_tasks, &play.roles, &play.tasks, &play.post_tasks] {
        roles_in_context(entries, &StepContext::default(), &mut roles);
    }
    roles.retain(|(role, context)| context.keywords.when.is_empty() && options(role).is_some());
    let vars = Arc::new(PlayVars::new(play));
    let scope = TaskScope::new(&project.shared, &vars, &Arc::from("localhost"), None);
    let Some(pattern) = render::value(&scope, &play.hosts).ok().filter(|_| !roles.is_empty()) else { return };
    let hosts: Vec<_> = {
        let inventory = project.shared.inventory();
        let hosts = inventory.select_value(&pattern, None).hosts;
        hosts.into_iter().map(|host| (host, inventory.host_name(host).clone())).collect()
    };
    let names: Vec<Arc<str>> = hosts.iter().map(|(_, name)| name.clone()).collect();
    if project.shared.read_vars_files(play, &vars, &names, drop).is_err() {
        return;
    }
    for (role, context) in roles {
        let (context, options) = (Arc::new(context), options(&role).cloned().unwrap_or_default());
        let mut checked = HashSet::new();
        for (id, host) in &hosts {
            let mut scope = TaskScope::new(&project.shared, &vars, host, None);
            scope.context = context.clone();
            for (key, value) in project.shared.host_inventory(host).iter() {
                let Some((name, option)) = key.as_str().zip(options.get_key(key)) else { continue };
                let is_used = is_literal(value) && scope.lookup(name).as_ref() == Some(value);
                if !is_used || !checked.insert((key.clone(), quorate_value::repr(value))) {
                    continue;
                }
                // other projects have a role with this name, too
                let is_etcd = role.role.short_name() == "etcd" && options.contains_key("etcd_keep");
                let why = mistake(is_etcd, name, option, value);
                out.extend(why.map(|why| refusal(project, *id, &role.role.name, name, why)));
            }
        }
    }
}

/// Checks an inventory with an etcd cluster against all shipped roles, whichever playbook or condition leads to them.
pub(super) fn check_shipped(project: &Project, out: &mut Vec<Diag>) {
    let hosts: Vec<_> = {
        let inventory = project.shared.inventory();
        let postgres = inventory.group_id("pgsql").map(|group| inventory.hosts_of(group)).unwrap_or_default();
        inventory
            .hosts()
            .filter_map(|id| Some((id, inventory.host_vars(id).ok()?, postgres.contains(&id))))
            .collect()
    };
    if !hosts.iter().any(|(_, vars, _)| vars.contains_key("etcd_cluster")) {
        return;
    }
    let (folder, mut checked) =
        (crate::cli::project::folder(&project.shared.options.sources), HashSet::new());
    for (role, options) in shipped_options(&folder) {
        let is_for_postgres = !role.starts_with("etcd") && role != "pki";
        for (id, vars, _) in hosts.iter().filter(|(.., has_postgres)| *has_postgres || !is_for_postgres) {
            for (key, value) in vars.iter().filter(|(_, value)| is_literal(value)) {
                let Some((name, option)) = key.as_str().zip(options.get_key(key)) else { continue };
                if !project.shared.extra.contains_key(name)
                    && let Some(why) =
                        mistake(role == "etcd" && options.contains_key("etcd_keep"), name, option, value)
                    && checked.insert((key.clone(), quorate_value::repr(value)))
                {
                    out.push(refusal(project, *id, role, name, why));
                }
            }
        }
    }
}

/// The options of each entry point of each shipped role. A role of the project with the same name replaces it.
fn shipped_options(project: &Path) -> Vec<(&'static str, Dict)> {
    let mut all = Vec::new();
    for (role, shipped) in specified::specifications() {
        let copy = project.join("roles").join(role);
        let text = if copy.is_dir() {
            std::fs::read_to_string(copy.join("meta/argument_specs.yml")).unwrap_or_default()
        } else {
            shipped.to_owned()
        };
        all.extend(specified::options_in(&text).into_iter().map(|options| (role, options)));
    }
    all
}

fn refusal(project: &Project, host: HostId, role: &str, name: &str, why: String) -> Diag {
    let found = project.shared.inventory().explain(host, name).unwrap_or_default();
    let span = found.last().map(|definition| definition.span).unwrap_or_default();
    Diag::error("E0308", format!("the role {role} refuses this value of `{name}`"))
        .at(span)
        .note(quorate_playbook::secrets::value_at(span, why))
        .help(format!("`quorate doc -t role {role}` describes its variables"))
}

/// The options that are checked for this use of a role.
fn options(role: &RoleUse) -> Option<&Dict> {
    role.role.argument_specs.get(&role.entry).filter(|_| role.validates)?.get("options")?.as_dict()
}

/// Why a role refuses a value.
fn mistake(is_etcd: bool, name: &str, option: &Value, value: &Value) -> Option<String> {
    if let Err(errors) = argspec::validate(&dict! {name => option.clone()}, &dict! {name => value.clone()}) {
        let is_secret = quorate_playbook::secrets::may_be_named(name) || value.holds_secret();
        return Some(if is_secret { "it does not fit the specification".into() } else { errors.join("; ") });
    }
    if !is_etcd {
        return None;
    }
    if let Some(doubt) = specified::doubt(name, value) {
        return Some(doubt);
    }

    let (_, pattern, expected) = ETCD_FORMS.iter().find(|(known, ..)| *known == name)?;
    let value = specified::convert(name, value.clone()).ok()?;
    let fits = fancy_regex::Regex::new(pattern).ok()?.is_match(&str_of(&value)).ok()?;
    (!fits).then(|| format!("expected {expected}"))
}
