//! Settings of Ansible that Quorate does not have, although they would change the result of a run.

use super::Settings;

/// The section, the key, the environment variable, the values that change nothing, and what to do instead.
#[rustfmt::skip] // read in columns
const IGNORED: &[(&str, &str, &str, &str, &str)] = &[
    ("callback_tree", "directory", "", "~/.ansible/tree", "set ANSIBLE_CALLBACK_TREE_DIR"),
    ("defaults", "allow_embedded_templates", "ANSIBLE_ALLOW_EMBEDDED_TEMPLATES", "true", "templates inside expressions are rendered"),
    ("defaults", "collections_on_ansible_version_mismatch", "ANSIBLE_COLLECTIONS_ON_ANSIBLE_VERSION_MISMATCH", "warning|ignore", "`requires_ansible` stops no role"),
    ("defaults", "verbose_to_stderr", "ANSIBLE_VERBOSE_TO_STDERR", "false", "use `log_path` and `log_verbosity`"),
    ("defaults", "facts_modules", "ANSIBLE_FACTS_MODULES", "smart", "run modules other than `setup` as tasks"),
    ("defaults", "module_args", "ANSIBLE_MODULE_ARGS", "", "pass the arguments with -a"),
    ("defaults", "playbook_vars_root", "ANSIBLE_PLAYBOOK_VARS_ROOT", "top", "move group_vars and host_vars beside the inventory"),
    ("defaults", "precedence", "ANSIBLE_PRECEDENCE", "", "`quorate explain NAME` shows which definition of a variable wins"),
    ("defaults", "yaml_valid_extensions", "ANSIBLE_YAML_FILENAME_EXT", ".yml,.yaml,.json", "end the names of files in .yml, .yaml or .json"),
    ("inventory_plugin_yaml", "yaml_valid_extensions", "ANSIBLE_INVENTORY_PLUGIN_EXTS", ".yaml,.yml,.json", "end the names of files in .yml, .yaml or .json"),
    ("inventory_plugins", "use_extra_vars", "ANSIBLE_INVENTORY_USE_EXTRA_VARS", "false", "set `use_extra_vars` in the file of the plug-in"),
    ("connection", "ssh_agent", "ANSIBLE_SSH_AGENT", "none", "start ssh-agent before the run"),
    ("", "", "ANSIBLE_PRIVATE_KEY", "", "use `private_key_file` or ssh-agent"),
    ("ssh_connection", "pkcs11_provider", "ANSIBLE_PKCS11_PROVIDER", "", "set PKCS11Provider in ~/.ssh/config"),
    ("", "", "ANSIBLE_BECOME_PASS", "", "use `become_password_file` or `ansible_become_password`"),
    ("sudo_become_plugin", "password", "ANSIBLE_SUDO_PASS", "", "use `become_password_file`"),
    ("su_become_plugin", "password", "ANSIBLE_SU_PASS", "", "use `become_password_file`"),
];

impl Settings {
    /// A warning for each such setting that is set. It never has the value, which may be a password.
    pub fn without_effect(&self, env: &dyn Fn(&str) -> Option<String>) -> Vec<String> {
        let warning = |(section, key, variable, usual, advice): &(&str, &str, &str, &str, &str)| {
            let (name, value) = match env(variable) {
                Some(value) => ((*variable).to_owned(), value),
                None => (format!("`{key}` below [{section}]"), self.written(section, key)?.to_owned()),
            };
            let is_usual = |usual: &str| match usual.parse::<bool>() {
                Ok(flag) => super::is_true(&value) == flag,
                Err(_) => value.replace(' ', "").eq_ignore_ascii_case(usual),
            };
            let matters = !value.is_empty() && !usual.split('|').any(is_usual);
            matters.then(|| format!("the setting {name} has no effect in Quorate: {advice}"))
        };
        let mut found: Vec<String> = IGNORED.iter().filter_map(warning).collect();
        if self.text("DEFAULT_EXECUTABLE").contains(' ') {
            found.push(
                "the setting `executable` has no effect in Quorate if it has arguments: name only the shell"
                    .into(),
            );
        }
        found
    }
}
