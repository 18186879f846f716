//! What a run does to etcd clusters: the modules that run on the controller, and the loop that hands the planner's steps to
//! the roles.
//!
//! Not here: any decision (`quorate_planner`), and the check of each step (`quorate_guard`).

pub mod actions;
mod extension;
mod grace;
mod inputs;
pub mod plan;
mod supervisor;

pub use supervisor::{Etcd, EtcdRun};
