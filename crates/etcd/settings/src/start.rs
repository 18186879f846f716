//! What the next start of a member gives etcd, whatever launches it.
//!
//! In: the command lines and variables of a unit, a script, a container or a manifest. Out: the settings, and the paths
//! of the host that they name.

use crate::{Settings, flags, from_command, server_command};
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};

const CONFIG_FILE: &str = "config-file";

/// How the paths that a process uses lead to files of its host.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Paths {
    /// Its working directory.
    pub directory: String,
    /// Directories of the host, each with its path for the process. `None` if it has the files of the host.
    pub mounts: Option<Vec<(String, String)>>,
}

impl Paths {
    /// Those of a unit with this `WorkingDirectory` and this `RootDirectory`.
    pub fn of_unit(directory: &str, root: &str) -> Self {
        Self {
            directory: directory.trim_start_matches(['!', '-']).to_owned(),
            mounts: (!root.is_empty()).then(Vec::new),
        }
    }

    /// The path on the host; `None` if only the process has that file.
    pub fn on_host(&self, path: &str) -> Option<String> {
        let path = Path::new("/").join(&self.directory).join(path);
        let path = match &self.mounts {
            None => Some(path).filter(|path| !path.starts_with("/run/credentials"))?,
            Some(mounts) => {
                let below = |(source, at): &(String, String)| {
                    Some((at.len(), Path::new(source).join(path.strip_prefix(at).ok()?)))
                };
                mounts.iter().filter_map(below).max()?.1
            }
        };
        // a volume has only a name
        path.is_absolute().then(|| path.components().collect::<PathBuf>().display().to_string())
    }
}

/// The settings of a start.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Start {
    /// etcd's program and its flags; empty if no command names it.
    pub command: Vec<String>,
    /// Where its files are.
    pub paths: Paths,
    launched: Settings,
    /// Those of the configuration file, which replace all others.
    configured: Option<Settings>,
}

impl Start {
    /// A later command or variable replaces the settings of an earlier one. A flag beside etcd's own command counts if
    /// nothing else has that setting, since a script may pass it on.
    pub fn new(commands: &[Vec<String>], variables: &[(String, String)], paths: Paths) -> Self {
        let servers: Vec<Vec<String>> = commands.iter().filter_map(|words| server_command(words)).collect();
        let mut launched: Settings =
            commands.iter().flat_map(|words| flags(words)).filter(|(name, _)| name.len() > 3).collect();
        launched.extend(from_command(&[], variables).into_iter().filter(|(_, value)| !value.is_empty()));
        launched.extend(servers.iter().flat_map(|words| flags(words)));
        Self { command: servers.last().cloned().unwrap_or_default(), paths, launched, configured: None }
    }

    /// Takes the values that a script computes from the process that it has started.
    pub fn complete(&mut self, running: &Settings) {
        for (name, value) in self.launched.iter_mut().filter(|(_, value)| is_computed(value)) {
            if let Some(known) = running.get(name) {
                value.clone_from(known);
            }
        }
    }

    /// Takes the settings of the file at `path("config-file")`.
    pub fn configure(&mut self, settings: Settings) {
        self.configured = Some(settings);
    }

    /// All settings that count, also those that a script computes.
    pub fn settings(&self) -> &Settings {
        self.configured.as_ref().unwrap_or(&self.launched)
    }

    /// Whether no setting is known.
    pub fn is_empty(&self) -> bool {
        self.settings().is_empty()
    }

    /// A setting by the name of its flag, unless a script computes it.
    pub fn get(&self, name: &str) -> Option<&str> {
        let value = match &self.configured {
            Some(configured) if name != CONFIG_FILE => configured.get(name),
            _ => self.launched.get(name).filter(|value| !is_computed(value)),
        };
        value.map(String::as_str).filter(|value| !value.is_empty())
    }

    /// Whether a switch is on.
    pub fn is_on(&self, name: &str) -> bool {
        self.get(name).is_some_and(crate::is_true)
    }

    /// A setting that is a path, as the host has it.
    pub fn path(&self, name: &str) -> Option<String> {
        let has_default = name == "data-dir" && !self.is_empty() && !self.settings().contains_key(name);
        let default = has_default.then(|| format!("{}.etcd", self.get("name").unwrap_or("default")));
        self.paths.on_host(self.get(name).or(default.as_deref())?)
    }

    /// The certificates that the member presents, each with its key and the CA of its port; those for peers first.
    pub fn certificates(&self) -> Vec<(String, Option<String>, Option<String>)> {
        let one = |(port, side): (&str, &str)| {
            let path = |name: &str| self.path(&format!("{port}{name}-file"));
            Some((path(&format!("{side}cert"))?, path(&format!("{side}key")), path("trusted-ca")))
        };
        [("peer-", "client-"), ("peer-", ""), ("", "client-"), ("", "")].into_iter().filter_map(one).collect()
    }
}

fn is_computed(value: &str) -> bool {
    value.contains(['$', '`'])
}
