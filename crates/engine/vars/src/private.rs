//! Keeps the keys, passwords and snapshots that the roles write on the controller out of git.

use super::{TaskScope, render};
use quorate_value::{Str, str_of};
use std::path::PathBuf;

/// The variables of the roles that name such places.
const PLACES: [&str; 6] =
    ["pki_dir", "etcd_secrets", "pg_secrets", "etcd_backup_dir", "etcd_backup_copy", "etcd_stage"];

/// Called after a task may have created one of the places. Does nothing for a host that is in no cluster.
pub fn keep_out_of_git(scope: &TaskScope) {
    if ["etcd_cluster", "pg_cluster"].iter().all(|name| scope.lookup(name).is_none()) {
        return;
    }
    // the task has run, and must not begin again because a path depends on another host
    let mut scope = scope.fork();
    scope.view = None;
    let path = |name: &str| {
        let text = str_of(&render::expression(&scope, &Str::new(name).trusted()).ok()?);
        (!text.is_empty()).then(|| PathBuf::from(text))
    };
    let Some(project) = path("inventory_dir | default('.', true)") else { return };
    if let Some(inventory) = &scope.shared.options.first_inventory
        && let Err(error) = quorate_inventory::claim_files(inventory)
    {
        scope.shared.notice(error.to_string());
    }
    for place in PLACES.into_iter().filter(|name| scope.lookup(name).is_some()).filter_map(path) {
        let place = match place.strip_prefix("~") {
            Ok(rest) => quorate_playbook::home().join(rest),
            Err(_) => scope.shared.playbook_dir().join(place),
        };
        if let Err(error) = quorate_inventory::keep_out_of_git(&project, &place) {
            scope.shared.notice(format!(
                "cannot make git ignore {}: {}. Add its keys, passwords and snapshots to .gitignore",
                place.display(),
                quorate_playbook::os::plain_io(&error)
            ));
        }
    }
}
