//! Settings of Ansible that Quorate does not have, although they would change the result of a run.

use super::Settings;

/// The section, the key, the environment variable, the value that changes nothing, and what to do instead.
#[rustfmt::skip] // read in columns
const IGNORED: &[(&str, &str, &str, &str, &str)] = &[
    ("defaults", "async_dir", "ANSIBLE_ASYNC_DIR", "~/.ansible_async", "results of background tasks are in ~/.ansible_async"),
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
    ("ssh_connection", "timeout", "ANSIBLE_SSH_TIMEOUT", "10", "set `timeout` below [defaults]"),
    ("", "", "ANSIBLE_BECOME_PASS", "", "use `become_password_file` or `ansible_become_password`"),
    ("sudo_become_plugin", "chdir", "ANSIBLE_SUDO_CHDIR", "", "add --chdir to `become_flags`"),
    ("sudo_become_plugin", "executable", "ANSIBLE_SUDO_EXE", "sudo", "use `become_exe`"),
    ("sudo_become_plugin", "flags", "ANSIBLE_SUDO_FLAGS", "-H-S-n", "use `become_flags`"),
    ("sudo_become_plugin", "password", "ANSIBLE_SUDO_PASS", "", "use `become_password_file`"),
    ("sudo_become_plugin", "user", "ANSIBLE_SUDO_USER", "root", "use `become_user`"),
    ("su_become_plugin", "executable", "ANSIBLE_SU_EXE", "su", "use `become_exe`"),
    ("su_become_plugin", "flags", "ANSIBLE_SU_FLAGS", "", "use `become_flags`"),
    ("su_become_plugin", "password", "ANSIBLE_SU_PASS", "", "use `become_password_file`"),
    ("su_become_plugin", "user", "ANSIBLE_SU_USER", "root", "use `become_user`"),
];

impl Settings {
    /// A warning for each such setting that is set. It never has the value, which may be a password.
    pub fn without_effect(&self, env: &dyn Fn(&str) -> Option<String>) -> Vec<String> {
        let warning = |(section, key, variable, usual, advice): &(&str, &str, &str, &str, &str)| {
            let (name, value) = match env(variable) {
                Some(value) => ((*variable).to_owned(), value),
                None => (format!("`{key}` below [{section}]"), self.written(section, key)?.to_owned()),
            };
            let matters = !value.is_empty() && !value.replace(' ', "").eq_ignore_ascii_case(usual);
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
