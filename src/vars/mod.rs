//! Variables: their definitions, and which definition a task on a host sees.

mod facts;
mod lookups;
mod magic;
mod password;
mod plugins;
pub mod render;
pub use magic::{ANSIBLE_VERSION, GUARD_VARIABLES, magic_names};
mod scope;
mod sources;
mod store;
mod view;

pub use plugins::Plugins;
pub(crate) use plugins::python;
pub use scope::{PlayVars, TaskScope, collect_roles, roles_in_context};
pub use sources::{find_vars_file, unreadable, whole_file};
pub use store::{CommandLine, HostVars, InventoryAddition, RunOptions, SharedVars, VarsSnapshot};
pub use view::{BatchProgress, Position, TaskView};

/// The default for `--forks`: how many hosts run tasks at the same time.
pub const WIDE: usize = 500;
