//! Settings of Ansible that Quorate does not have, although they would change a run.

use super::Settings;

/// The section, the key, the environment variable, the values that change nothing, and what to do instead.
type Row = (&'static str, &'static str, &'static str, &'static str, &'static str);

/// Without these, tasks would succeed with other variables or modules, and nobody would notice.
#[rustfmt::skip] // read in columns
const REFUSED: &[Row] = &[
    ("defaults", "facts_modules", "ANSIBLE_FACTS_MODULES", "smart|setup|ansible.builtin.setup|ansible.legacy.setup", "run modules other than `setup` as tasks"),
    ("defaults", "playbook_vars_root", "ANSIBLE_PLAYBOOK_VARS_ROOT", "top", "move group_vars and host_vars beside the inventory"),
    ("defaults", "precedence", "ANSIBLE_PRECEDENCE", "all_inventory,groups_inventory,all_plugins_inventory,all_plugins_play,groups_plugins_inventory,groups_plugins_play", "`quorate explain NAME` shows which definition of a variable wins"),
    ("defaults", "yaml_valid_extensions", "ANSIBLE_YAML_FILENAME_EXT", ".yml,.yaml,.json", "end the names of files in .yml, .yaml or .json"),
    ("inventory_plugin_yaml", "yaml_valid_extensions", "ANSIBLE_INVENTORY_PLUGIN_EXTS", ".yaml,.yml,.json", "end the names of files in .yml, .yaml or .json"),
    ("inventory_plugins", "use_extra_vars", "ANSIBLE_INVENTORY_USE_EXTRA_VARS", "false", "set `use_extra_vars` in the file of the plug-in"),
    ("defaults", "plugin_filters_cfg", "", "", "let ansible-lint reject the modules that it lists"),
];

/// Without these, the output differs, or a task fails.
#[rustfmt::skip] // read in columns
const IGNORED: &[Row] = &[
    ("callback_tree", "directory", "", "~/.ansible/tree", "set ANSIBLE_CALLBACK_TREE_DIR"),
    ("defaults", "allow_embedded_templates", "ANSIBLE_ALLOW_EMBEDDED_TEMPLATES", "true", "templates inside expressions are rendered"),
    ("defaults", "collections_on_ansible_version_mismatch", "ANSIBLE_COLLECTIONS_ON_ANSIBLE_VERSION_MISMATCH", "warning|ignore", "`requires_ansible` stops no role"),
    ("defaults", "verbose_to_stderr", "ANSIBLE_VERBOSE_TO_STDERR", "false", "use `log_path` and `log_verbosity`"),
    ("defaults", "module_args", "ANSIBLE_MODULE_ARGS", "", "pass the arguments with -a"),
    ("connection", "ssh_agent", "ANSIBLE_SSH_AGENT", "none", "start ssh-agent before the run"),
    ("", "", "ANSIBLE_PRIVATE_KEY", "", "use `private_key_file` or ssh-agent"),
    ("ssh_connection", "pkcs11_provider", "ANSIBLE_PKCS11_PROVIDER", "", "set PKCS11Provider in ~/.ssh/config"),
    ("", "", "ANSIBLE_BECOME_PASS", "", "use `become_password_file` or `ansible_become_password`"),
    ("sudo_become_plugin", "password", "ANSIBLE_SUDO_PASS", "", "use `become_password_file`"),
    ("su_become_plugin", "password", "ANSIBLE_SU_PASS", "", "use `become_password_file`"),
    ("defaults", "display_args_to_stdout", "ANSIBLE_DISPLAY_ARGS_TO_STDOUT", "false", "-vvv shows the arguments of modules"),
    ("defaults", "error_on_undefined_vars", "ANSIBLE_ERROR_ON_UNDEFINED_VARS", "true", "an undefined variable is an error, so use the filter `default`"),
];

impl Settings {
    /// A warning for each such setting that is set. It never has the value, which may be a password.
    pub fn without_effect(&self, env: &dyn Fn(&str) -> Option<String>) -> Vec<String> {
        let warning = |row: &Row| {
            Some(format!("the setting {} has no effect in Quorate: {}", self.unusual(row, env)?, row.4))
        };
        let mut found: Vec<String> = REFUSED.iter().chain(IGNORED).filter_map(warning).collect();
        if self.text("DEFAULT_EXECUTABLE").contains(' ') {
            found.push(
                "the setting `executable` has no effect in Quorate if it has arguments: name only the shell"
                    .into(),
            );
        }
        found
    }

    /// The names of those among them that would change the results of tasks.
    pub fn refused(&self, env: &dyn Fn(&str) -> Option<String>) -> Vec<String> {
        REFUSED.iter().filter_map(|row| self.unusual(row, env)).collect()
    }

    /// The name by which a setting is set, if its value would change something.
    fn unusual(
        &self,
        (section, key, variable, usual, _): &Row,
        env: &dyn Fn(&str) -> Option<String>,
    ) -> Option<String> {
        let (name, value) = match env(variable) {
            Some(value) => ((*variable).to_owned(), value),
            None => (format!("`{key}` below [{section}]"), self.written(section, key)?.to_owned()),
        };

        let is_usual = |usual: &str| match usual.parse::<bool>() {
            Ok(flag) => super::is_true(&value) == flag,
            Err(_) => value.replace(' ', "").eq_ignore_ascii_case(usual),
        };
        (!value.is_empty() && !usual.split('|').any(is_usual)).then_some(name)
    }
}
