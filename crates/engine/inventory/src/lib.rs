//! Inventories: reads sources into groups, hosts and variables, and finds the hosts of a pattern.
//!
//! In: the values of `-i`, `--limit` and `hosts:`. Out: an [`Inventory`]: the hosts and groups, the members of each
//! group, and each variable of a host with the position of its definition.
//!
//! **Invariant:** loading never fails as a whole: errors are collected with their positions, and everything readable is
//! loaded.
//!
//! Not here: vault, templates and plug-ins in Python (the caller provides them as [`Decrypt`], [`Templates`] and
//! [`SourcePlugins`]), the levels of precedence above the inventory (play, facts, `-e`), terminals.

mod build;
mod environment;
mod error;
mod merge;
mod model;
mod options;
mod pattern;
mod private;
mod range;
mod runtime;
mod show;
mod skipped;
mod source;
mod split;
mod var_files;
mod var_sources;
mod vars;

pub use environment::{are_files_free, claim_files};
pub use error::{FailedAttempt, InventoryError, InventoryWarning, SourceFailure};
pub use merge::{Definition, PrecedenceLevel};
pub use model::{Group, GroupId, Host, HostId, Inventory, InventorySource, LOCALHOST};
pub use options::{
    CallerError, Decrypt, GroupNames, InventoryOptions, InventoryPlugin, SourcePlugins, Templates, VarsSource,
};
pub use pattern::{HostSelection, InvalidRegex, Limit, LimitError, PatternError, regex, split_pattern};
pub use private::{IDENTITY_FOLDER, keep_out_of_git};
pub use range::{MOST_NAMES, RangeError, expand_host, expand_range};
pub use show::{SecretDisplay, ShowError, ShowFormat, ShowOptions};
pub use skipped::Skipped;
pub use source::LoadedInventory;
pub use source::script::is_for_quorate;
pub use vars::{HashBehaviour, Vars, combine_into};
