//! The helper, the program that runs on hosts, and its modules.
//!
//! In: frames ([`protocol`]) with the name of a module and its arguments. Out: results in Ansible's format.
//! The controller links the same library: it reads the parameter tables, validates arguments before a run, and runs
//! modules in its own process for `connection: local` ([`module::run_local`]).
//!
//! **Invariant:** synchronous and small: threads, no async runtime, rustls only with the feature `https`. Nothing here
//! decides what the controller could decide (conditions, loops, retries, privilege escalation). When the connection
//! ends, all jobs are killed, except async jobs and those with [`result_store::StoreRequest::ends`].
//!
//! Not here: copying the helper to a host (`crates/engine/connect`), templates, variables.

pub mod args;
mod examiner;
pub mod module;
pub mod modules;
pub mod protocol;
pub mod result_store;
pub mod serve;
pub mod spec;
pub mod system;
mod volume;

pub use examiner::log::last_error_in;
