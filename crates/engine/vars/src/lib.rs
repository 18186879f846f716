//! Variables: their definitions, and which definition a task on a host sees.

pub mod bridge;
mod cache;
pub mod callbacks;
pub mod extension;
mod facts;
mod installed;
pub mod job;
mod levels;
mod lookups;
mod magic;
pub mod memory;
pub mod originals;
mod own_plugins;
mod password;
mod plugins;
mod private;
mod releases;
pub mod render;
pub use lookups::{failed as lookup_failed, proxy_variables};
pub use magic::{GUARD_VARIABLES, aliases, magic_names};
mod scope;
pub mod shipped;
mod source_plugins;
mod sources;
pub mod specified;
mod stacked;
mod store;
mod variants;
mod view;

#[cfg(test)]
use quorate_helper as _;

pub use bridge::{collection_paths, collections, playbook_python, python};
pub use levels::Level;
pub use own_plugins::{OwnAction, OwnPlugins};
pub use plugins::Plugins;
pub use private::keep_out_of_git;
pub use releases::project_dialect;
pub use scope::{PlayVars, TaskScope, collect_roles, roles_in_context, roles_of};
pub use source_plugins::PythonSources;
pub use sources::{check_safeguard, contains_etcd_cluster, find_vars_file, unreadable, whole_file};
pub use stacked::StackedVars;
pub use store::{CommandLine, HostVars, InventoryAddition, RunOptions, SharedVars, VarsSnapshot};
pub use view::{BatchProgress, Position, TaskView, Unknown};

/// The default for `--forks`: how many hosts run tasks at the same time.
pub const WIDE: usize = 500;
