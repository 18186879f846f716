//! Reads the settings of etcd as etcd does, for the helper and the controller.
//!
//! In: a command line with its environment, or a configuration file. Out: [`Settings`], which are the same whatever the
//! form. A configuration file replaces all flags and variables.
//!
//! Not here: finding the units, containers and files that have these.

mod command;
mod file;
pub mod releases;
mod start;
pub mod trial;

pub use command::{flags, from_command, is_server, is_switch, server_command, variable};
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

/// New values of settings by the names of their flags; `None` removes one.
pub type Changes = Vec<(String, Option<String>)>;

/// Whether the value of a switch turns it on.
pub fn is_true(value: &str) -> bool {
    ["true", "t", "1", "yes", "y", "on"].contains(&value.to_lowercase().as_str())
}

/// Whether a member's configuration or its unit has the comment by which 0.6.0 and earlier releases knew their own.
pub fn has_mark_of_role(text: &str) -> bool {
    text.to_lowercase().contains("written by etcd.yml")
}

/// The `initial-cluster-token` of a cluster that is founded at this time, given as `YYYYMMDDhhmmss`. The ID of a cluster comes from
/// its token, and must differ from that of an earlier cluster on the same hosts: a member with old data would join it otherwise.
pub fn founding_token(base: &str, time: &str) -> String {
    format!("{base}-f{time}")
}

/// A token without what [`founding_token`] has added.
pub fn token_base(token: &str) -> &str {
    let is_time = |time: &str| time.len() == 14 && time.bytes().all(|byte| byte.is_ascii_digit());
    token.rsplit_once("-f").filter(|(_, time)| is_time(time)).map_or(token, |(base, _)| base)
}

/// Whether a value is only text in a unit, a script and a file with variables, also without quotes.
pub fn is_plain(value: &str) -> bool {
    value.chars().all(|c| c.is_alphanumeric() || "/:.,=_-+@[]".contains(c))
}

/// A sentence for each setting that differs between a process and its next start.
pub fn differences(running: &Settings, next: &Settings) -> std::collections::BTreeMap<String, String> {
    let names: std::collections::BTreeSet<&String> = running.keys().chain(next.keys()).collect();
    let sentence = |name: &String| {
        let [now, then] = [running, next]
            .map(|all| all.get(name).filter(|it| !it.is_empty()).map_or("not set", String::as_str));
        (now != then && !name.contains("password"))
            .then(|| (name.clone(), format!("{name}: {now} in its process, and {then} in its files")))
    };
    names.into_iter().filter_map(sentence).collect()
}

/// The same without the settings that only a member without data reads.
pub fn changed_by_restart(running: &Settings, next: &Settings) -> std::collections::BTreeMap<String, String> {
    let mut all = differences(running, next);
    all.retain(|name, _| !name.starts_with("initial-cluster"));
    all
}
