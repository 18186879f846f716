//! The description of each setting, and whether it has an effect in Quorate.
//!
//! **Invariant:** every key of [`quorate_playbook::settings::KEYS`] is in this table once, and has the effect `Works` only if the
//! program uses it. `tests/settings/run` checks the effect of each such setting.

/// The effect of a setting.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SettingEffect {
    /// It works as in Ansible.
    Works,
    /// It is accepted, but there is nothing in Quorate that it could change.
    Moot,
}

use SettingEffect::{Moot, Works};

/// The name, the effect and a description of each setting.
#[rustfmt::skip] // read in columns
pub(super) const ABOUT: &[(&str, SettingEffect, &str)] = &[
    ("ALLOW_BROKEN_CONDITIONALS", Works, "Accept conditions whose result is not a boolean, as before ansible-core 2.19."),
    ("ANSIBLE_FORCE_COLOR", Works, "Use colours even if the output is not a terminal."),
    ("ANSIBLE_HOME", Works, "Directory for the user's Ansible files."),
    ("ANSIBLE_NOCOLOR", Works, "Use no colours."),
    ("ANSIBLE_PIPELINING", Moot, "Run modules without temporary files on the host. Quorate never creates any."),
    ("ANSIBLE_SSH_ARGS", Works, "Arguments for ssh. ControlPersist sets how long idle connections stay open."),
    ("ANY_ERRORS_FATAL", Works, "End the play on all hosts if a task fails on one."),
    ("ASYNC_DIR", Works, "Directory on the hosts for the results of background tasks."),
    ("BECOME_ALLOW_SAME_USER", Works, "Use privilege escalation even if the task already runs as the target user."),
    ("BECOME_PASSWORD_FILE", Works, "File (or script) with the password for privilege escalation."),
    ("CACHE_PLUGIN", Works, "Where to cache facts: memory (until the run ends), jsonfile, or a plug-in in Python."),
    ("CACHE_PLUGIN_CONNECTION", Works, "Directory of the fact cache."),
    ("CACHE_PLUGIN_PREFIX", Works, "Prefix of the file names in the fact cache."),
    ("CACHE_PLUGIN_TIMEOUT", Works, "Seconds after which cached facts expire."),
    ("CALLBACKS_ENABLED", Works, "Callbacks to run in addition to the one that writes to the terminal: timer, profile_tasks, junit, tree, and plug-ins in Python."),
    ("CALLBACK_FORMAT_PRETTY", Works, "Print results in a readable form: indented JSON, or YAML without internal keys."),
    ("CALLBACK_RESULT_FORMAT", Works, "Format of results: json or yaml."),
    ("CHECK_MODE_MARKERS", Works, "Mark plays and tasks that run in check mode."),
    ("COLLECTIONS_PATHS", Works, "Directories to search for collections."),
    ("COLLECTIONS_SCAN_SYS_PATH", Works, "Also use the collections that are installed in the Python of ansible-core."),
    ("COMMAND_WARNINGS", Moot, "An old setting for warnings, which ansible-core 2.19 ignores, too."),
    ("CONNECTION_PASSWORD_FILE", Works, "File (or script) with the password for connections."),
    ("DEFAULT_ACTION_PLUGIN_PATH", Works, "Directories with action plug-ins in Python."),
    ("DEFAULT_ASK_PASS", Works, "Prompt for the connection password."),
    ("DEFAULT_ASK_VAULT_PASS", Works, "Prompt for the vault password."),
    ("DEFAULT_BECOME", Works, "Run tasks as another user."),
    ("DEFAULT_BECOME_ASK_PASS", Works, "Prompt for the privilege escalation password."),
    ("DEFAULT_BECOME_EXE", Works, "Program for privilege escalation."),
    ("DEFAULT_BECOME_FLAGS", Works, "Flags for the privilege escalation program."),
    ("DEFAULT_BECOME_METHOD", Works, "Method of privilege escalation: sudo, su, doas."),
    ("DEFAULT_BECOME_USER", Works, "Target user of privilege escalation."),
    ("DEFAULT_CALLBACK_PLUGIN_PATH", Works, "Directories with callback plug-ins in Python."),
    ("DEFAULT_CONNECTION_PLUGIN_PATH", Works, "Directories with connection plug-ins in Python. A play that needs one is refused."),
    ("DEFAULT_DEBUG", Works, "Print debug messages. Only a few exist, such as when handlers are flushed."),
    ("DEFAULT_EXECUTABLE", Works, "Shell that runs the commands of the module `shell`."),
    ("DEFAULT_FILTER_PLUGIN_PATH", Works, "Directories with filter plug-ins in Python."),
    ("DEFAULT_FORCE_HANDLERS", Works, "Run handlers even on hosts that failed."),
    ("DEFAULT_FORKS", Works, "Number of hosts to work on in parallel. If not set, up to 500."),
    ("DEFAULT_GATHERING", Works, "When to gather facts: implicit, explicit, smart."),
    ("DEFAULT_GATHER_SUBSET", Works, "Which facts to gather, unless a play sets `gather_subset`."),
    ("DEFAULT_GATHER_TIMEOUT", Works, "Seconds to wait for facts, unless a play sets `gather_timeout`."),
    ("DEFAULT_HASH_BEHAVIOUR", Works, "Whether a mapping replaces an earlier mapping of the same name, or is merged with it."),
    ("DEFAULT_HOST_LIST", Works, "Inventory to use without -i."),
    ("DEFAULT_INVENTORY_PLUGIN_PATH", Works, "Directories with inventory plug-ins in Python."),
    ("DEFAULT_JINJA2_EXTENSIONS", Works, "Jinja2 extensions: do, loopcontrols."),
    ("DEFAULT_LOAD_CALLBACK_PLUGINS", Works, "Use the stdout callback for ad-hoc commands, too."),
    ("DEFAULT_LOG_PATH", Works, "Log file, which gets a copy of the output."),
    ("DEFAULT_LOOKUP_PLUGIN_PATH", Works, "Directories with lookup plug-ins in Python."),
    ("DEFAULT_MANAGED_STR", Works, "The text of {{ ansible_managed }}."),
    ("DEFAULT_MODULE_NAME", Works, "Module for ad-hoc commands without -m."),
    ("DEFAULT_MODULE_PATH", Works, "Directories to search for custom modules."),
    ("DEFAULT_MODULE_UTILS_PATH", Works, "Directories with libraries for modules in Python."),
    ("DEFAULT_NO_LOG", Works, "Hide the results of all tasks."),
    ("DEFAULT_NO_TARGET_SYSLOG", Moot, "Do not write to the system log of the hosts. Quorate never does."),
    ("DEFAULT_POLL_INTERVAL", Works, "Seconds between two polls of a background task, unless the task sets `poll`."),
    ("DEFAULT_PRIVATE_KEY_FILE", Works, "Private key for ssh."),
    ("DEFAULT_PRIVATE_ROLE_VARS", Works, "Hide the variables of a role from the rest of the play."),
    ("DEFAULT_REMOTE_PORT", Works, "Port for ssh."),
    ("DEFAULT_REMOTE_TMP", Works, "Directory on the hosts for downloads, if it exists, and for the helper, if no usual directory can run programs."),
    ("DEFAULT_REMOTE_USER", Works, "User to log in as."),
    ("DEFAULT_ROLES_PATH", Works, "Directories to search for roles."),
    ("DEFAULT_STDOUT_CALLBACK", Works, "Format of the terminal output: default, minimal, oneline, json, yaml (default, with results as YAML), dense (the live view), or a plug-in in Python."),
    ("DEFAULT_STRATEGY", Works, "Order of hosts and tasks: linear, free, host_pinned."),
    ("DEFAULT_STRATEGY_PLUGIN_PATH", Works, "Directories with strategy plug-ins in Python. A play that needs one is refused."),
    ("DEFAULT_TEST_PLUGIN_PATH", Works, "Directories with test plug-ins in Python."),
    ("DEFAULT_TIMEOUT", Works, "Seconds to wait for a connection."),
    ("DEFAULT_TRANSPORT", Works, "Connection type, unless a play or a variable sets one: ssh, local."),
    ("DEFAULT_VARS_PLUGIN_PATH", Works, "Directories with vars plug-ins in Python."),
    ("DEFAULT_VAULT_ENCRYPT_IDENTITY", Works, "Vault identity to encrypt with."),
    ("DEFAULT_VAULT_IDENTITY", Works, "Label for vault passwords that have no label."),
    ("DEFAULT_VAULT_IDENTITY_LIST", Works, "Vault identities to try, as with --vault-id."),
    ("DEFAULT_VAULT_ID_MATCH", Works, "Try a vault password only on vaults with its label."),
    ("DEFAULT_VAULT_PASSWORD_FILE", Works, "File (or script) with the vault password."),
    ("DEFAULT_VERBOSITY", Works, "Verbosity, as the number of -v flags."),
    ("DEPRECATION_WARNINGS", Works, "Warn about features that will be removed."),
    ("DIFF_ALWAYS", Works, "Show differences, as with --diff."),
    ("DIFF_CONTEXT", Works, "Number of unchanged lines around a difference."),
    ("DISPLAY_FAILED_STDERR", Works, "Print failures to standard error."),
    ("DISPLAY_OK_HOSTS", Works, "Show results that changed nothing."),
    ("DISPLAY_SKIPPED_HOSTS", Works, "Show skipped tasks."),
    ("DUPLICATE_YAML_DICT_KEY", Works, "Treat a duplicate key in YAML as a warning (warn), an error (error), or ignore it (ignore)."),
    ("EDITOR", Works, "Editor for vaults. If not set, that of VISUAL, or vi."),
    ("ENABLE_TASK_DEBUGGER", Works, "Start the debugger if a task fails."),
    ("ERROR_ON_MISSING_HANDLER", Works, "Fail if a task notifies a handler that does not exist."),
    ("GALAXY_SERVER_LIST", Works, "Galaxy servers; each has a section `galaxy_server.NAME`."),
    ("HOST_KEY_CHECKING", Works, "Check the keys of hosts as ssh does. A new key needs consent on a terminal."),
    ("HOST_PATTERN_MISMATCH", Works, "Treat a host pattern without a match as a warning (warning), an error (error), or ignore it (ignore)."),
    ("INJECT_FACTS_AS_VARS", Works, "Also set facts as `ansible_*` variables."),
    ("INTERPRETER_PYTHON", Works, "Python on the hosts, for modules in Python, `pip` and the facts about Python."),
    ("INVALID_TASK_ATTRIBUTE_FAILED", Works, "Treat `with_NAME` as an error, not as a warning, if there is no lookup NAME."),
    ("INVENTORY_ANY_UNPARSED_IS_FAILED", Works, "Stop if any inventory source cannot be read."),
    ("INVENTORY_ENABLED", Works, "Inventory formats to try."),
    ("INVENTORY_EXPORT", Works, "List an inventory as with --export."),
    ("INVENTORY_IGNORE_EXTS", Works, "Endings of files that are not read in an inventory directory."),
    ("INVENTORY_IGNORE_PATTERNS", Works, "Regular expressions for names that are not read in an inventory directory."),
    ("INVENTORY_UNPARSED_IS_FAILED", Works, "Stop if no inventory source can be read."),
    ("INVENTORY_UNPARSED_WARNING", Works, "Warn if no inventory source can be read."),
    ("LOCALHOST_WARNING", Works, "Warn if the inventory has no host but localhost."),
    ("LOG_VERBOSITY", Works, "Verbosity of the log file, independent of the terminal's."),
    ("MAX_FILE_SIZE_FOR_DIFF", Works, "Show no differences for files larger than this many bytes."),
    ("PLAYBOOK_DIR", Works, "Playbook directory for commands that run no playbook."),
    ("PLUGIN_FILTERS_CFG", Works, "File that lists forbidden modules."),
    ("RETRY_FILES_ENABLED", Works, "Write the names of failed hosts to a file."),
    ("RETRY_FILES_SAVE_PATH", Works, "Directory for the file with the names of failed hosts. If not set, the playbook's directory."),
    ("SCP_EXTRA_ARGS", Moot, "Arguments for scp. Quorate does not use scp."),
    ("SFTP_EXTRA_ARGS", Moot, "Arguments for sftp. Quorate does not use sftp."),
    ("SHOW_CUSTOM_STATS", Works, "Show the data of `set_stats` after the run."),
    ("SHOW_PER_HOST_START", Works, "Show when a task starts on a host."),
    ("SHOW_TASK_PATH_ON_FAILURE", Works, "Show the file and line of a failed task."),
    ("SSH_COMMON_ARGS", Works, "Additional arguments for ssh."),
    ("SSH_CONTROL_PATH_DIR", Works, "Directory for the control sockets of ssh."),
    ("SSH_EXECUTABLE", Works, "Path of the ssh program."),
    ("SSH_EXTRA_ARGS", Works, "Further arguments for ssh, added after the additional ones."),
    ("SSH_RETRIES", Works, "Number of retries if a connection fails."),
    ("SYSTEM_WARNINGS", Moot, "Warn about the controller's Python. Quorate needs none."),
    ("TAGS_RUN", Works, "Tags of the tasks to run, as with --tags."),
    ("TAGS_SKIP", Works, "Tags of the tasks to skip, as with --skip-tags."),
    ("TASK_DEBUGGER_IGNORE_ERRORS", Works, "Do not start the debugger for tasks with `ignore_errors`."),
    ("TASK_TIMEOUT", Works, "Maximum duration of a task, in seconds."),
    ("TRANSFORM_INVALID_GROUP_CHARS", Works, "Group names that are not valid variable names: never (keep and warn), ignore (keep), always (replace the characters and warn), silently (replace them)."),
    ("VARIABLE_PLUGINS_ENABLED", Works, "Vars plug-ins that run only if they are listed; later ones win."),
    ("VAULT_ENCRYPT_SALT", Works, "Fixed salt for vaults, so that the same text is always encrypted in the same way."),
];

/// The effect and the description of a setting.
pub(super) fn about(name: &str) -> Option<(SettingEffect, &'static str)> {
    ABOUT.iter().find(|(known, ..)| *known == name).map(|(_, effect, text)| (*effect, *text))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::path::Path;

    #[test]
    fn every_setting_is_described_once() {
        let mut described: Vec<&str> = ABOUT.iter().map(|(name, ..)| *name).collect();
        let mut known: Vec<&str> = quorate_playbook::settings::KEYS.iter().map(|key| key.name).collect();
        described.sort_unstable();
        known.sort_unstable();
        assert_eq!(described, known);
    }

    #[test]
    fn supported_settings_are_used() {
        fn gather(dir: &Path, out: &mut String) {
            for entry in std::fs::read_dir(dir).unwrap().flatten() {
                let path = entry.path();
                // these files only report the values of settings, which is not an effect
                let only_report = [
                    "cli/config",
                    "cli/config.rs",
                    "settings/keys.rs",
                    "vars/src/lookups.rs",
                    "vars/src/magic.rs",
                ];
                if only_report.iter().any(|end| path.ends_with(end)) {
                    continue;
                }
                if path.is_dir() {
                    gather(&path, out);
                    continue;
                }
                let text = std::fs::read_to_string(&path).unwrap();
                let text = text.split("#[cfg(test)]").next().unwrap_or_default();
                out.push_str(text);
            }
        }
        let mut sources = String::new();
        for folder in ["playbook", "report", "connect", "vars", "journal", "run"]
            .map(|name| format!("crates/engine/{name}/src"))
            .into_iter()
            .chain(["src".to_owned()])
        {
            gather(&Path::new(env!("CARGO_MANIFEST_DIR")).join(folder), &mut sources);
        }
        for (name, effect, _) in ABOUT {
            let read = sources.contains(&format!("\"{name}\""));
            assert_eq!(read, *effect == Works, "{name} is {effect:?}");
        }
    }
}
