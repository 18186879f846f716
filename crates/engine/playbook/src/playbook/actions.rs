//! What the controller knows about actions and modules, except for their parameters: one table for the loader,
//! the scheduler, journals, forecasts and messages.
//!
//! A module that is not in the table runs only on the host.

use super::short_name;
use Executor::{Both, Controller, Host, Scheduler};

/// What does the work of a task.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Executor {
    /// The loader or the scheduler.
    Scheduler,
    /// The controller.
    Controller,
    /// The controller prepares the work, and a module does it on the host. Failures are those of the module.
    Both,
    /// The host.
    Host,
}

/// A row of the table.
#[derive(Debug)]
pub struct ActionSpec {
    /// The short name.
    pub name: &'static str,
    /// What does the work.
    pub runs: Executor,
    /// Whether it accepts free text as arguments.
    free_form: bool,
    /// Whether a resumed run executes it again, because it only reads, decides, or changes variables of the controller.
    /// Its result must be current (facts, decisions of the guard, locks), or executing it costs nothing.
    again: bool,
    /// Whether it runs once for all hosts.
    once: bool,
    /// Arguments that it evaluates itself.
    evaluates: &'static [&'static str],
}

const fn action(name: &'static str, runs: Executor) -> ActionSpec {
    ActionSpec { name, runs, free_form: false, again: false, once: false, evaluates: &[] }
}

impl ActionSpec {
    const fn free_form(mut self) -> Self {
        self.free_form = true;
        self
    }
    const fn again(mut self) -> Self {
        self.again = true;
        self
    }
    const fn once(mut self) -> Self {
        self.once = true;
        self
    }
    const fn evaluates(mut self, names: &'static [&'static str]) -> Self {
        self.evaluates = names;
        self
    }
}

/// All actions and modules about which the controller has to know something.
pub const ACTIONS: &[ActionSpec] = &[
    action("add_host", Controller).free_form().again().once(),
    action("ansible.posix.synchronize", Both),
    action("assemble", Both),
    action("assert", Controller).again().evaluates(&["that"]),
    action("async_status", Both),
    action("command", Host).free_form(),
    action("community.general.shutdown", Controller),
    action("copy", Both),
    action("debug", Controller).again().evaluates(&["var"]),
    action("etcd_alarm", Controller),
    action("etcd_auth", Controller),
    action("etcd_backup_timer", Controller),
    action("etcd_check", Controller).again(),
    action("etcd_client_plan", Controller).again(),
    action("etcd_compact", Controller),
    action("etcd_defrag", Controller),
    action("etcd_guard", Controller).again(),
    action("etcd_health", Controller).again(),
    action("etcd_info", Controller).again(),
    action("etcd_key", Controller),
    action("etcd_leader", Controller),
    action("etcd_pod", Controller),
    action("etcd_live", Controller).again(),
    action("etcd_lock", Controller).again(),
    action("etcd_member", Controller),
    action("etcd_patroni", Controller).again(),
    action("etcd_plan", Controller).again(),
    action("etcd_release", Controller),
    action("etcd_restore", Controller),
    action("etcd_role", Controller),
    action("etcd_settings", Controller),
    action("etcd_snapshot", Controller),
    action("etcd_snapshot_copy", Controller),
    action("etcd_snapshot_sync", Controller),
    action("etcd_user", Controller),
    action("fail", Controller),
    action("fetch", Controller),
    action("gather_facts", Both).again(),
    action("group_by", Controller).free_form().again(),
    action("import_role", Scheduler).free_form(),
    action("import_tasks", Scheduler).free_form(),
    action("include_role", Controller).free_form().again(),
    action("include_tasks", Controller).free_form().again(),
    action("include_vars", Controller).free_form().again(),
    action("meta", Scheduler).free_form().again(),
    action("package", Both),
    action("pause", Controller).once(),
    action("quorate_switch", Controller).again(),
    action("raw", Controller).free_form(),
    action("reboot", Controller),
    action("script", Both).free_form(),
    action("service", Both),
    action("set_fact", Controller).free_form().again(),
    action("set_stats", Controller).again(),
    action("setup", Host).again(),
    action("shell", Host).free_form(),
    action("template", Both),
    action("unarchive", Both),
    action("uri", Both),
    action("validate_argument_spec", Controller).again(),
    action("wait_for", Host).again(),
    action("wait_for_connection", Controller).again(),
    action("win_command", Host).free_form(),
    action("win_shell", Host).free_form(),
    // Not a task, but ansible-core lists it as one that accepts free text.
    action("import_playbook", Host).free_form(),
];

fn find(module: &str) -> Option<&'static ActionSpec> {
    ACTIONS.iter().find(|action| action.name == module)
}

/// Whether the controller does at least a part of the work.
pub fn is_action(module: &str) -> bool {
    find(module).is_some_and(|action| action.runs != Host)
}

/// Whether the failures of an action are those of a module.
pub fn runs_module(module: &str) -> bool {
    find(module).is_some_and(|action| action.runs == Both)
}

/// Whether a resumed run executes the module again.
pub fn runs_again(module: &str) -> bool {
    module.ends_with("_facts") || find(module).is_some_and(|action| action.again)
}

/// Whether each run of the module may have an effect of its own: it runs what the task says, or it is not built in.
pub fn is_command(module: &str) -> bool {
    const COMMANDS: [&str; 7] = ["command", "expect", "raw", "reboot", "script", "shell", "uri"];
    match quorate_module::catalogue::find(module) {
        Some(built_in) => COMMANDS.contains(&built_in.spec().name),
        None => COMMANDS.contains(&module) || !(is_action(module) || runs_again(module)),
    }
}

/// Whether the module runs once for all hosts, whatever the task says.
pub fn runs_once(module: &str) -> bool {
    find(module).is_some_and(|action| action.once)
}

/// Arguments that the action evaluates itself.
pub fn evaluates(module: &str) -> &'static [&'static str] {
    find(module).map_or(&[], |action| action.evaluates)
}

/// Names of the modules that accept free text (`_raw_params`).
pub fn free_form() -> impl Iterator<Item = &'static str> {
    ACTIONS.iter().filter(|action| action.free_form).map(|action| action.name)
}

/// Whether a module accepts free text. It may have its short or its full name.
pub fn takes_free_form(module: &str) -> bool {
    let short = short_name(module);
    let short = short.strip_prefix("ansible.windows.").unwrap_or(short);
    find(short).is_some_and(|action| action.free_form)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_action_is_listed_once() {
        let names: std::collections::BTreeSet<&str> = ACTIONS.iter().map(|action| action.name).collect();
        assert_eq!(names.len(), ACTIONS.len());
    }

    #[test]
    fn modules_that_are_not_listed_have_their_specification() {
        assert!(!is_action("stat"));
        assert!(takes_free_form("ansible.builtin.shell") && takes_free_form("ansible.windows.win_shell"));
        assert!(runs_again("package_facts") && !runs_again("copy"));
    }
}
