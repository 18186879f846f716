//! The part of a run that knows etcd. Its folders are floors, and each uses only those before it in this list:
//!
//! 1. `context`: the cluster of a host by the inventory, and the arguments of modules.
//! 2. `looking`: connections, and the facts about members, hosts, clients and backups.
//! 3. `guard`: checks each step that may stop a member.
//! 4. `operations`: hands the planner's steps to the roles.
//! 5. `actions`: the modules that run on the controller.
//! 6. `supervisor`: what the engine calls.
//! 7. `commands`: the commands for clusters.
//!
//! Not here: any decision (`quorate_planner`).

pub mod actions;
pub(crate) mod commands;
pub(crate) mod context;
pub mod guard;
pub(crate) mod looking;
pub(crate) mod operations;
pub(crate) mod supervisor;
