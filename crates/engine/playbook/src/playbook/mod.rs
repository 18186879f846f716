//! Playbooks as written: plays, roles, blocks and tasks, with the position of every word.

pub mod actions;
mod collections;
pub mod elsewhere;
pub mod load;
pub mod model;
mod values;

pub use collections::Collections;
pub use load::{
    LoadContext, Loader, LoaderEnv, NO_TASKS, RoleArguments, RoleFrom, SearchPaths, is_identifier,
    is_one_template, is_reserved, play_keys, short_name, similar_files, task_keys, yaml_diag,
};
pub use model::*;
pub use quorate_value::kv;
pub use values::{number, span_of};
