//! All settings: their names, types and defaults.
//!
//! Source: "Ansible Configuration Settings", and the options of the built-in plug-ins.

/// The type of a value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SettingType {
    /// Text.
    Text,
    /// A whole number.
    Number,
    /// `true`, `yes`, `1`, …
    Flag,
    /// A path, relative to the file that contains it.
    Path,
    /// Paths separated by colons: ansible-core's `pathspec`.
    PathSpec,
    /// Paths separated by commas: ansible-core's `pathlist`.
    PathList,
    /// Words separated by commas.
    List,
}

/// One setting.
#[derive(Debug, Clone, Copy)]
pub struct SettingKey {
    /// The name in `ansible-config`.
    pub name: &'static str,
    /// Section and key in `ansible.cfg`. The first one that is set is used, but `[defaults]` comes last.
    pub ini: &'static [(&'static str, &'static str)],
    /// Environment variables. The first one that is set is used, but `ANSIBLE_SSH_…` comes first.
    pub env: &'static [&'static str],
    /// The type of the value.
    pub shape: SettingType,
    /// The only valid texts; if empty, all texts are valid.
    pub choices: &'static [&'static str],
    /// The default, in the same form as in the file.
    pub default: &'static str,
}

macro_rules! keys {
    ($($name:literal [$(($section:literal, $key:literal)),*] [$($env:literal),*] $shape:ident $({$($choice:literal)|*})? $default:literal;)*) => {
        &[$(SettingKey {
            name: $name,
            ini: &[$(($section, $key)),*],
            env: &[$($env),*],
            shape: SettingType::$shape,
            choices: &[$($($choice),*)?],
            default: $default,
        }),*]
    };
}

/// All settings that Quorate supports.
#[rustfmt::skip] // a table
pub const KEYS: &[SettingKey] = keys! {
    "DEFAULT_HOST_LIST"          [("defaults", "inventory")] ["ANSIBLE_INVENTORY"] PathList "/etc/ansible/hosts";
    "DEFAULT_ROLES_PATH"         [("defaults", "roles_path")] ["ANSIBLE_ROLES_PATH"] PathSpec "~/.ansible/roles:/usr/share/ansible/roles:/etc/ansible/roles";
    "COLLECTIONS_SCAN_SYS_PATH"  [("defaults", "collections_scan_sys_path")] ["ANSIBLE_COLLECTIONS_SCAN_SYS_PATH"] Flag "true";
    "COLLECTIONS_PATHS"          [("defaults", "collections_path"), ("defaults", "collections_paths")] ["ANSIBLE_COLLECTIONS_PATH", "ANSIBLE_COLLECTIONS_PATHS"] PathSpec "~/.ansible/collections:/usr/share/ansible/collections";
    "DEFAULT_MODULE_PATH"        [("defaults", "library")] ["ANSIBLE_LIBRARY"] PathSpec "~/.ansible/plugins/modules:/usr/share/ansible/plugins/modules";
    "DEFAULT_ACTION_PLUGIN_PATH" [("defaults", "action_plugins")] ["ANSIBLE_ACTION_PLUGINS"] PathSpec "~/.ansible/plugins/action:/usr/share/ansible/plugins/action";
    "DEFAULT_CALLBACK_PLUGIN_PATH" [("defaults", "callback_plugins")] ["ANSIBLE_CALLBACK_PLUGINS"] PathSpec "~/.ansible/plugins/callback:/usr/share/ansible/plugins/callback";
    "DEFAULT_CONNECTION_PLUGIN_PATH" [("defaults", "connection_plugins")] ["ANSIBLE_CONNECTION_PLUGINS"] PathSpec "~/.ansible/plugins/connection:/usr/share/ansible/plugins/connection";
    "DEFAULT_FILTER_PLUGIN_PATH" [("defaults", "filter_plugins")] ["ANSIBLE_FILTER_PLUGINS"] PathSpec "~/.ansible/plugins/filter:/usr/share/ansible/plugins/filter";
    "DEFAULT_INVENTORY_PLUGIN_PATH" [("defaults", "inventory_plugins")] ["ANSIBLE_INVENTORY_PLUGINS"] PathSpec "~/.ansible/plugins/inventory:/usr/share/ansible/plugins/inventory";
    "DEFAULT_LOOKUP_PLUGIN_PATH" [("defaults", "lookup_plugins")] ["ANSIBLE_LOOKUP_PLUGINS"] PathSpec "~/.ansible/plugins/lookup:/usr/share/ansible/plugins/lookup";
    "DEFAULT_STRATEGY_PLUGIN_PATH" [("defaults", "strategy_plugins")] ["ANSIBLE_STRATEGY_PLUGINS"] PathSpec "~/.ansible/plugins/strategy:/usr/share/ansible/plugins/strategy";
    "DEFAULT_TEST_PLUGIN_PATH"   [("defaults", "test_plugins")] ["ANSIBLE_TEST_PLUGINS"] PathSpec "~/.ansible/plugins/test:/usr/share/ansible/plugins/test";
    "DEFAULT_VARS_PLUGIN_PATH"   [("defaults", "vars_plugins")] ["ANSIBLE_VARS_PLUGINS"] PathSpec "~/.ansible/plugins/vars:/usr/share/ansible/plugins/vars";
    "VARIABLE_PLUGINS_ENABLED"   [("defaults", "vars_plugins_enabled")] ["ANSIBLE_VARS_ENABLED"] List "host_group_vars";
    "INVENTORY_IGNORE_EXTS"      [("defaults", "inventory_ignore_extensions"), ("inventory", "ignore_extensions")] ["ANSIBLE_INVENTORY_IGNORE"] List ".pyc,.pyo,.swp,.bak,~,.rpm,.md,.txt,.rst,.orig,.cfg,.retry";
    "INVENTORY_IGNORE_PATTERNS"  [("defaults", "inventory_ignore_patterns"), ("inventory", "ignore_patterns")] ["ANSIBLE_INVENTORY_IGNORE_REGEX"] List "";
    "DEFAULT_FORKS"              [("defaults", "forks")] ["ANSIBLE_FORKS"] Number "5";
    "DEFAULT_TIMEOUT"            [("defaults", "timeout"), ("ssh_connection", "timeout")] ["ANSIBLE_TIMEOUT", "ANSIBLE_SSH_TIMEOUT"] Number "10";
    "HOST_KEY_CHECKING"          [("defaults", "host_key_checking"), ("ssh_connection", "host_key_checking")] ["ANSIBLE_HOST_KEY_CHECKING", "ANSIBLE_SSH_HOST_KEY_CHECKING"] Flag "";
    "DEFAULT_REMOTE_USER"        [("defaults", "remote_user")] ["ANSIBLE_REMOTE_USER"] Text "";
    "DEFAULT_REMOTE_PORT"        [("defaults", "remote_port")] ["ANSIBLE_REMOTE_PORT"] Number "";
    "PLUGIN_FILTERS_CFG"         [("defaults", "plugin_filters_cfg")] [] Path "";
    "DEFAULT_PRIVATE_KEY_FILE"   [("defaults", "private_key_file")] ["ANSIBLE_PRIVATE_KEY_FILE"] Path "";
    "DEFAULT_TRANSPORT"          [("defaults", "transport")] ["ANSIBLE_TRANSPORT"] Text "ssh";
    "DEFAULT_BECOME"             [("privilege_escalation", "become")] ["ANSIBLE_BECOME"] Flag "false";
    "BECOME_ALLOW_SAME_USER"     [("privilege_escalation", "become_allow_same_user")] ["ANSIBLE_BECOME_ALLOW_SAME_USER"] Flag "false";
    "DEFAULT_LOAD_CALLBACK_PLUGINS" [("defaults", "bin_ansible_callbacks")] ["ANSIBLE_LOAD_CALLBACK_PLUGINS"] Flag "false";
    "LOG_VERBOSITY"              [("defaults", "log_verbosity")] ["ANSIBLE_LOG_VERBOSITY"] Number "0";
    "CACHE_PLUGIN_PREFIX"        [("defaults", "fact_caching_prefix")] ["ANSIBLE_CACHE_PLUGIN_PREFIX"] Text "";
    "DEFAULT_PRIVATE_ROLE_VARS"  [("defaults", "private_role_vars")] ["ANSIBLE_PRIVATE_ROLE_VARS"] Flag "false";
    "DEFAULT_DEBUG"              [("defaults", "debug")] ["ANSIBLE_DEBUG"] Flag "false";
    "ENABLE_TASK_DEBUGGER"       [("defaults", "enable_task_debugger")] ["ANSIBLE_ENABLE_TASK_DEBUGGER"] Flag "false";
    "TASK_DEBUGGER_IGNORE_ERRORS" [("defaults", "task_debugger_ignore_errors")] ["ANSIBLE_TASK_DEBUGGER_IGNORE_ERRORS"] Flag "true";
    "DEFAULT_BECOME_METHOD"      [("privilege_escalation", "become_method")] ["ANSIBLE_BECOME_METHOD"] Text "sudo";
    "DEFAULT_BECOME_USER"        [("privilege_escalation", "become_user")] ["ANSIBLE_BECOME_USER"] Text "root";
    "DEFAULT_BECOME_EXE"         [("privilege_escalation", "become_exe")] ["ANSIBLE_BECOME_EXE"] Text "";
    "DEFAULT_BECOME_FLAGS"       [("privilege_escalation", "become_flags")] ["ANSIBLE_BECOME_FLAGS"] Text "";
    "DEFAULT_BECOME_ASK_PASS"    [("privilege_escalation", "become_ask_pass")] ["ANSIBLE_BECOME_ASK_PASS"] Flag "false";
    "BECOME_PASSWORD_FILE"       [("defaults", "become_password_file")] ["ANSIBLE_BECOME_PASSWORD_FILE"] Path "";
    "DEFAULT_ASK_PASS"           [("defaults", "ask_pass")] ["ANSIBLE_ASK_PASS"] Flag "false";
    "CONNECTION_PASSWORD_FILE"   [("defaults", "connection_password_file")] ["ANSIBLE_CONNECTION_PASSWORD_FILE"] Path "";
    "ANSIBLE_SSH_ARGS"           [("ssh_connection", "ssh_args")] ["ANSIBLE_SSH_ARGS"] Text "-C -o ControlMaster=auto -o ControlPersist=60s";
    "SSH_COMMON_ARGS"            [("ssh_connection", "ssh_common_args")] ["ANSIBLE_SSH_COMMON_ARGS"] Text "";
    "SFTP_EXTRA_ARGS"            [("ssh_connection", "sftp_extra_args")] ["ANSIBLE_SFTP_EXTRA_ARGS"] Text "";
    "SCP_EXTRA_ARGS"             [("ssh_connection", "scp_extra_args")] ["ANSIBLE_SCP_EXTRA_ARGS"] Text "";
    "SSH_EXTRA_ARGS"             [("ssh_connection", "ssh_extra_args")] ["ANSIBLE_SSH_EXTRA_ARGS"] Text "";
    "SSH_EXECUTABLE"             [("ssh_connection", "ssh_executable")] ["ANSIBLE_SSH_EXECUTABLE"] Text "";
    "SSH_RETRIES"                [("ssh_connection", "retries"), ("connection", "retries")] ["ANSIBLE_SSH_RETRIES"] Number "0";
    "SSH_CONTROL_PATH_DIR"       [("ssh_connection", "control_path_dir")] ["ANSIBLE_SSH_CONTROL_PATH_DIR"] Path "";
    "ANSIBLE_PIPELINING"         [("defaults", "pipelining"), ("connection", "pipelining"), ("ssh_connection", "pipelining")] ["ANSIBLE_PIPELINING", "ANSIBLE_SSH_PIPELINING"] Flag "false";
    "DEFAULT_GATHERING"          [("defaults", "gathering")] ["ANSIBLE_GATHERING"] Text {"implicit" | "explicit" | "smart"} "implicit";
    "DEFAULT_GATHER_SUBSET"      [("defaults", "gather_subset")] ["ANSIBLE_GATHER_SUBSET"] List "";
    "DEFAULT_GATHER_TIMEOUT"     [("defaults", "gather_timeout")] ["ANSIBLE_GATHER_TIMEOUT"] Number "";
    "CACHE_PLUGIN"               [("defaults", "fact_caching")] ["ANSIBLE_CACHE_PLUGIN"] Text "memory";
    "CACHE_PLUGIN_CONNECTION"    [("defaults", "fact_caching_connection")] ["ANSIBLE_CACHE_PLUGIN_CONNECTION"] Path "";
    "CACHE_PLUGIN_TIMEOUT"       [("defaults", "fact_caching_timeout")] ["ANSIBLE_CACHE_PLUGIN_TIMEOUT"] Number "86400";
    "INJECT_FACTS_AS_VARS"       [("defaults", "inject_facts_as_vars")] ["ANSIBLE_INJECT_FACT_VARS"] Flag "true";
    "INVALID_TASK_ATTRIBUTE_FAILED" [("defaults", "invalid_task_attribute_failed")] ["ANSIBLE_INVALID_TASK_ATTRIBUTE_FAILED"] Flag "true";
    "DEFAULT_STDOUT_CALLBACK"    [("defaults", "stdout_callback")] ["ANSIBLE_STDOUT_CALLBACK"] Text "default";
    "CALLBACKS_ENABLED"          [("defaults", "callbacks_enabled"), ("defaults", "callback_whitelist")] ["ANSIBLE_CALLBACKS_ENABLED"] List "";
    "CALLBACK_RESULT_FORMAT"     [("defaults", "callback_result_format"), ("defaults", "result_format")] ["ANSIBLE_CALLBACK_RESULT_FORMAT"] Text "json";
    "CALLBACK_FORMAT_PRETTY"     [("defaults", "callback_format_pretty"), ("defaults", "pretty_results")] ["ANSIBLE_CALLBACK_FORMAT_PRETTY"] Flag "";
    "DISPLAY_SKIPPED_HOSTS"      [("defaults", "display_skipped_hosts")] ["ANSIBLE_DISPLAY_SKIPPED_HOSTS"] Flag "true";
    "DISPLAY_OK_HOSTS"           [("defaults", "display_ok_hosts")] ["ANSIBLE_DISPLAY_OK_HOSTS"] Flag "true";
    "DISPLAY_FAILED_STDERR"      [("defaults", "display_failed_stderr")] ["ANSIBLE_DISPLAY_FAILED_STDERR"] Flag "false";
    "SHOW_CUSTOM_STATS"          [("defaults", "show_custom_stats")] ["ANSIBLE_SHOW_CUSTOM_STATS"] Flag "false";
    "SHOW_TASK_PATH_ON_FAILURE"  [("defaults", "show_task_path_on_failure")] ["ANSIBLE_SHOW_TASK_PATH_ON_FAILURE"] Flag "false";
    "SHOW_PER_HOST_START"        [("defaults", "show_per_host_start")] ["ANSIBLE_SHOW_PER_HOST_START"] Flag "false";
    "CHECK_MODE_MARKERS"         [("defaults", "check_mode_markers")] ["ANSIBLE_CHECK_MODE_MARKERS"] Flag "false";
    "RETRY_FILES_ENABLED"        [("defaults", "retry_files_enabled")] ["ANSIBLE_RETRY_FILES_ENABLED"] Flag "false";
    "RETRY_FILES_SAVE_PATH"      [("defaults", "retry_files_save_path")] ["ANSIBLE_RETRY_FILES_SAVE_PATH"] Path "";
    "DEFAULT_VAULT_PASSWORD_FILE" [("defaults", "vault_password_file")] ["ANSIBLE_VAULT_PASSWORD_FILE"] Path "";
    "DEFAULT_VAULT_IDENTITY_LIST" [("defaults", "vault_identity_list")] ["ANSIBLE_VAULT_IDENTITY_LIST"] List "";
    "DEFAULT_VAULT_IDENTITY"     [("defaults", "vault_identity")] ["ANSIBLE_VAULT_IDENTITY"] Text "default";
    "DEFAULT_VAULT_ENCRYPT_IDENTITY" [("defaults", "vault_encrypt_identity")] ["ANSIBLE_VAULT_ENCRYPT_IDENTITY"] Text "";
    "DEFAULT_VAULT_ID_MATCH"     [("defaults", "vault_id_match")] ["ANSIBLE_VAULT_ID_MATCH"] Flag "false";
    "DEFAULT_ASK_VAULT_PASS"     [("defaults", "ask_vault_pass")] ["ANSIBLE_ASK_VAULT_PASS"] Flag "false";
    "DEFAULT_HASH_BEHAVIOUR"     [("defaults", "hash_behaviour")] ["ANSIBLE_HASH_BEHAVIOUR"] Text {"replace" | "merge"} "replace";
    "DEFAULT_JINJA2_EXTENSIONS"  [("defaults", "jinja2_extensions")] ["ANSIBLE_JINJA2_EXTENSIONS"] Text "";
    "DEFAULT_MANAGED_STR"        [("defaults", "ansible_managed")] [] Text "Ansible managed";
    "ANY_ERRORS_FATAL"           [("defaults", "any_errors_fatal")] ["ANSIBLE_ANY_ERRORS_FATAL"] Flag "false";
    "DEFAULT_FORCE_HANDLERS"     [("defaults", "force_handlers")] ["ANSIBLE_FORCE_HANDLERS"] Flag "false";
    "DEFAULT_STRATEGY"           [("defaults", "strategy")] ["ANSIBLE_STRATEGY"] Text "linear";
    "DEFAULT_NO_LOG"             [("defaults", "no_log")] ["ANSIBLE_NO_LOG"] Flag "false";
    "DEFAULT_NO_TARGET_SYSLOG"   [("defaults", "no_target_syslog")] ["ANSIBLE_NO_TARGET_SYSLOG"] Flag "false";
    "DIFF_ALWAYS"                [("diff", "always")] ["ANSIBLE_DIFF_ALWAYS"] Flag "false";
    "DIFF_CONTEXT"               [("diff", "context")] ["ANSIBLE_DIFF_CONTEXT"] Number "3";
    "MAX_FILE_SIZE_FOR_DIFF"     [("defaults", "max_diff_size")] ["ANSIBLE_MAX_DIFF_SIZE"] Number "104448";
    "DEFAULT_LOG_PATH"           [("defaults", "log_path")] ["ANSIBLE_LOG_PATH"] Path "";
    "ANSIBLE_NOCOLOR"            [("defaults", "nocolor")] ["ANSIBLE_NOCOLOR", "NO_COLOR"] Flag "false";
    "ANSIBLE_FORCE_COLOR"        [("defaults", "force_color")] ["ANSIBLE_FORCE_COLOR"] Flag "false";
    "DEFAULT_VERBOSITY"          [("defaults", "verbosity")] ["ANSIBLE_VERBOSITY"] Number "0";
    "TAGS_RUN"                   [("tags", "run")] ["ANSIBLE_RUN_TAGS"] List "";
    "TAGS_SKIP"                  [("tags", "skip")] ["ANSIBLE_SKIP_TAGS"] List "";
    "DEFAULT_POLL_INTERVAL"      [("defaults", "poll_interval")] ["ANSIBLE_POLL_INTERVAL"] Number "15";
    "TASK_TIMEOUT"               [("defaults", "task_timeout")] ["ANSIBLE_TASK_TIMEOUT"] Number "0";
    "INTERPRETER_PYTHON"         [("defaults", "interpreter_python")] ["ANSIBLE_PYTHON_INTERPRETER"] Text "auto";
    "DEFAULT_EXECUTABLE"         [("defaults", "executable")] ["ANSIBLE_EXECUTABLE"] Text "/bin/sh";
    "DEFAULT_MODULE_NAME"        [("defaults", "module_name")] [] Text "command";
    "LOCALHOST_WARNING"          [("defaults", "localhost_warning")] ["ANSIBLE_LOCALHOST_WARNING"] Flag "true";
    "INVENTORY_UNPARSED_WARNING" [("inventory", "inventory_unparsed_warning")] ["ANSIBLE_INVENTORY_UNPARSED_WARNING"] Flag "true";
    "INVENTORY_ENABLED"          [("inventory", "enable_plugins")] ["ANSIBLE_INVENTORY_ENABLED"] List "host_list,script,auto,yaml,ini,toml";
    "INVENTORY_ANY_UNPARSED_IS_FAILED" [("inventory", "any_unparsed_is_failed")] ["ANSIBLE_INVENTORY_ANY_UNPARSED_IS_FAILED"] Flag "false";
    "INVENTORY_UNPARSED_IS_FAILED" [("inventory", "unparsed_is_failed")] ["ANSIBLE_INVENTORY_UNPARSED_FAILED"] Flag "false";
    "TRANSFORM_INVALID_GROUP_CHARS" [("defaults", "force_valid_group_names")] ["ANSIBLE_TRANSFORM_INVALID_GROUP_CHARS"] Text {"always" | "never" | "ignore" | "silently"} "never";
    "HOST_PATTERN_MISMATCH"      [("inventory", "host_pattern_mismatch")] ["ANSIBLE_HOST_PATTERN_MISMATCH"] Text {"warning" | "error" | "ignore"} "warning";
    "ALLOW_BROKEN_CONDITIONALS"  [("defaults", "allow_broken_conditionals")] ["ANSIBLE_ALLOW_BROKEN_CONDITIONALS"] Flag "false";
    "DEPRECATION_WARNINGS"       [("defaults", "deprecation_warnings")] ["ANSIBLE_DEPRECATION_WARNINGS"] Flag "true";
    "SYSTEM_WARNINGS"            [("defaults", "system_warnings")] ["ANSIBLE_SYSTEM_WARNINGS"] Flag "true";
    "DUPLICATE_YAML_DICT_KEY"    [("defaults", "duplicate_dict_key")] ["ANSIBLE_DUPLICATE_YAML_DICT_KEY"] Text {"error" | "warn" | "ignore"} "warn";
    "ERROR_ON_MISSING_HANDLER"   [("defaults", "error_on_missing_handler")] ["ANSIBLE_ERROR_ON_MISSING_HANDLER"] Flag "true";
    "COMMAND_WARNINGS"           [("defaults", "command_warnings")] ["ANSIBLE_COMMAND_WARNINGS"] Flag "false";
    "PLAYBOOK_DIR"               [("defaults", "playbook_dir")] ["ANSIBLE_PLAYBOOK_DIR"] Path "";
    "ANSIBLE_HOME"               [("defaults", "home")] ["ANSIBLE_HOME"] Path "~/.ansible";
    "GALAXY_SERVER_LIST"         [("galaxy", "server_list")] ["ANSIBLE_GALAXY_SERVER_LIST"] List "";
    "ASYNC_DIR"                  [("defaults", "async_dir")] ["ANSIBLE_ASYNC_DIR"] Text "~/.ansible_async";
    "DEFAULT_MODULE_UTILS_PATH"  [("defaults", "module_utils")] ["ANSIBLE_MODULE_UTILS"] PathSpec "~/.ansible/plugins/module_utils:/usr/share/ansible/plugins/module_utils";
    "EDITOR"                     [("defaults", "editor")] ["ANSIBLE_EDITOR", "EDITOR"] Text "";
    "INVENTORY_EXPORT"           [("inventory", "export")] ["ANSIBLE_INVENTORY_EXPORT"] Flag "false";
    "VAULT_ENCRYPT_SALT"         [("defaults", "vault_encrypt_salt")] ["ANSIBLE_VAULT_ENCRYPT_SALT"] Text "";
    "DEFAULT_REMOTE_TMP"         [("defaults", "remote_tmp")] ["ANSIBLE_REMOTE_TMP", "ANSIBLE_REMOTE_TEMP"] Text "~/.ansible/tmp";
};
