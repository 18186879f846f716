//! The helper, the program that runs on hosts, and its modules.
//!
//! In: frames ([`protocol`]) with the name of a module and its arguments. Out: results in Ansible's format.
//! The controller links the same library: it reads the parameter tables, validates arguments before a run, and runs
//! modules in its own process for `connection: local` ([`module::run_local`]).
//!
//! **Invariant:** synchronous and small: threads, no async runtime, rustls only with the feature `https`. Nothing here
//! decides what the controller could decide (conditions, loops, retries, privilege escalation). When the connection
//! ends, no job begins, and those that change the host finish ([`serve`]).
//!
//! Not here: copying the helper to a host (`crates/engine/connect`), templates, variables.

pub mod serve;

pub use quorate_host::log::last_error_in;
pub use quorate_module::{self as module, args, spec};
pub use quorate_protocol::{self as protocol, result_store};

linked::submit!(quorate_module::catalogue::Catalogue {
    modules: &[quorate_ansible::MODULES, quorate_member::modules::MODULES],
    internal: quorate_member::INTERNAL,
    connect_in: quorate_member::modules::etcd_service::network::connect,
});

/// All modules, under their released paths.
pub mod modules {
    pub use quorate_ansible::{
        accounts::*, certificates::*, commands::*, databases::*, facts::*, files::*, machine::*, network::*,
        packages::*, services::*, storage::*, text::*,
    };
    pub use quorate_member::modules::*;
    pub use quorate_module::catalogue::{find, names, nearest};
    pub use quorate_module::detached;
    pub use quorate_module::renamed::{first_name, later_names};

    pub static MODULES: std::sync::LazyLock<Vec<&dyn quorate_module::Module>> =
        std::sync::LazyLock::new(|| quorate_module::catalogue::all().collect());
}

/// What they share, likewise.
pub mod system {
    pub use quorate_ansible::accounts::shadow;
    pub use quorate_ansible::databases::{mysql, psql, sql};
    pub use quorate_ansible::files::archives as archive;
    pub use quorate_ansible::packages::{apt_get as apt, dpkg};
    pub use quorate_ansible::services::systemd;
    pub use quorate_data::*;
    pub use quorate_http as http;
    pub use quorate_member::kubeadm;
    pub use quorate_module::{files, regex};
    pub use quorate_pki as pki;
    pub use quorate_system::*;
}
