//! etcd on a host: the examiner, and the modules that change a member's process, settings and files.
//!
//! Not here: the formats of store and log (`quorate_data`), and any decision about a cluster (`quorate_planner`).

mod examiner;
pub mod kubeadm;
pub mod last_copy;
pub mod modules;
mod rollback;

/// The modules that only the controller calls.
pub const INTERNAL: &[(&str, &dyn quorate_module::Module)] =
    &[(quorate_host::EXAMINER, &examiner::Examiner), (quorate_host::ROLLBACK, &rollback::ClientFiles)];
