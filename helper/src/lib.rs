//! The helper, the program that runs on hosts, and its modules.
//!
//! In: frames ([`quorate_protocol`]) with the name of a module and its arguments. Out: results in Ansible's format.
//! The controller links the same library: it reads the parameter tables, validates arguments before a run, and runs
//! modules in its own process for `connection: local` ([`quorate_module::run_local`]).
//!
//! **Invariant:** synchronous and small: threads, no async runtime, rustls only with the feature `https`. Nothing here
//! decides what the controller could decide (conditions, loops, retries, privilege escalation). When the connection
//! ends, no job begins, and those that change the host finish ([`serve`]).
//!
//! Not here: copying the helper to a host (`crates/engine/connect`), templates, variables.

pub mod serve;

linked::submit!(quorate_module::catalogue::Catalogue {
    modules: &[quorate_ansible::MODULES, quorate_member::modules::MODULES],
    internal: quorate_member::INTERNAL,
    connect_in: quorate_member::modules::etcd_service::network::connect,
    watch: quorate_member::last_copy::watch,
});
