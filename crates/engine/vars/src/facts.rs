//! Which facts become variables.
//!
//! **Invariant:** the facts that a host reports cannot change on which machine, as which user, or with which options
//! tasks run.

/// Variables for connections, privilege escalation and plug-ins whose names have none of [`RESERVED_PREFIXES`].
const RESERVED: [&str; 44] = [
    "add_group",
    "add_host",
    "ansible_admin_users",
    "ansible_async_dir",
    "ansible_become",
    "ansible_common_remote_group",
    "ansible_connection",
    "ansible_control_path",
    "ansible_control_path_dir",
    "ansible_delegated_vars",
    "ansible_deprecation_warnings",
    "ansible_executable",
    "ansible_facts_modules",
    "ansible_failed_result",
    "ansible_failed_task",
    "ansible_host",
    "ansible_host_key_checking",
    "ansible_index_var",
    "ansible_interpreter_python_fallback",
    "ansible_loop",
    "ansible_loop_var",
    "ansible_module_compression",
    "ansible_network_os",
    "ansible_no_log",
    "ansible_no_target_syslog",
    "ansible_package_use",
    "ansible_password",
    "ansible_pipelining",
    "ansible_port",
    "ansible_private_key",
    "ansible_private_key_file",
    "ansible_private_key_passphrase",
    "ansible_python_module_rlimit_nofile",
    "ansible_remote_tmp",
    "ansible_rsync_path",
    "ansible_search_path",
    "ansible_service_mgr_use",
    "ansible_sshpass_prompt",
    "ansible_system_tmpdirs",
    "ansible_target_log_info",
    "ansible_timeout",
    "ansible_user",
    "ansible_win_async_startup_timeout",
    "omit",
];

/// Prefixes of variables for connections and privilege escalation.
const RESERVED_PREFIXES: [&str; 16] = [
    "ansible_become_",
    "ansible_doas_",
    "ansible_docker_",
    "ansible_kubectl_",
    "ansible_local_",
    "ansible_paramiko_",
    "ansible_podman_",
    "ansible_psrp_",
    "ansible_runas_",
    "ansible_scp_",
    "ansible_sftp_",
    "ansible_shell_",
    "ansible_ssh_",
    "ansible_su_",
    "ansible_sudo_",
    "ansible_winrm_",
];

/// Prefixes of variables for the quorum guard and the roles of Quorate. These variables have paths on the controller,
/// and decide whether a cluster may be purged.
const ROLE_PREFIXES: [&str; 4] = ["etcd_", "pg_", "pki_", "quorate_"];

/// Whether a fact becomes a variable of the same name. This is checked for all facts: results of modules, delegated
/// facts, cached facts.
///
/// Variables that decide how tasks run, and what the quorum guard permits, can be set only by users; magic variables
/// only by the run itself. ansible-core rejects the same names, except for those of the guard, some magic ones, and some
/// options of its plug-ins. `ansible_facts` has all facts.
pub(super) fn may_be_variable(name: &str) -> bool {
    // host keys and network bridges are ordinary facts, even if their names have a reserved prefix
    let is_host_key = name.starts_with("ansible_ssh_host_key_") && name != "ansible_ssh_host_key_checking";
    if is_host_key || name.ends_with("_bridge") || name.ends_with("_gwbridge") {
        return true;
    }
    !(RESERVED.contains(&name)
        || RESERVED_PREFIXES.iter().any(|prefix| name.starts_with(prefix))
        || (name.starts_with("ansible_") && name.ends_with("_interpreter"))
        || super::magic::NAMES.contains(&name)
        || ROLE_PREFIXES.iter().any(|prefix| name.starts_with(prefix)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn facts_cannot_set_reserved_variables() {
        assert!(!super::super::GUARD_VARIABLES.iter().any(|name| may_be_variable(name)));
        for name in [
            "ansible_connection",
            "ansible_host",
            "ansible_ssh_executable",
            "ansible_ssh_common_args",
            "ansible_become_user",
            "ansible_sudo_exe",
            "ansible_python_interpreter",
            "ansible_kubectl_pod",
            "ansible_docker_extra_args",
            "ansible_scp_extra_args",
            "ansible_private_key",
            "ansible_control_path",
            "ansible_system_tmpdirs",
            "ansible_facts_modules",
            "ansible_runas_user",
            "inventory_hostname",
            "hostvars",
            "etcd_allow_outage",
            "etcd_safeguard",
            "etcd_clean",
            "pg_secrets",
            "ansible_ssh_host_key_checking",
        ] {
            assert!(!may_be_variable(name), "{name}");
        }
        for name in [
            "ansible_ssh_host_key_rsa_public",
            "ansible_local",
            "ansible_hostname",
            "ansible_docker_gwbridge",
            "ansible_su_bridge",
            "discovered_interpreter_python",
            "ansible_user_id",
            "ansible_user_shell",
            "colour",
            "packages",
        ] {
            assert!(may_be_variable(name), "{name}");
        }
    }
}
