//! Reads the settings of etcd as etcd does, for the helper and the controller.
//!
//! In: a command line with its environment, or a configuration file. Out: [`Settings`], which are the same whatever the
//! form. A configuration file replaces all flags and variables.
//!
//! Not here: finding the units, containers and files that have these.

mod command;
mod file;
mod start;

pub use command::{flags, from_command, is_server, server_command, variable};
pub use file::{FileError, from_file, readable_part};
pub use start::{Paths, Start};

/// The settings with a member's own URLs.
pub const URLS: [&str; 5] = [
    "listen-peer-urls",
    "listen-client-urls",
    "listen-metrics-urls",
    "initial-advertise-peer-urls",
    "advertise-client-urls",
];

/// Settings by the names of their flags.
pub type Settings = std::collections::BTreeMap<String, String>;
