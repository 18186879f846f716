//! The settings of a member that are written, and not in effect. Each is a sentence.

use quorate_host::Runtime;
use quorate_settings::from_command;
use quorate_settings::releases::known;

use super::Setup;

impl Setup {
    /// What differs between its process and its next start.
    pub(crate) fn pending(&self) -> Vec<String> {
        // A script may compute any setting.
        let is_plain = self.launcher.commands.len() == 1 && self.launcher.runtime == Runtime::Systemd;
        let Some(running) = self.running.as_ref().filter(|_| is_plain) else { return Vec::new() };
        quorate_settings::differences(running, self.next.settings()).into_values().collect()
    }

    /// What etcd does not read, since it has a configuration file.
    pub(crate) fn ignored(&self) -> Vec<String> {
        let Some(file) = &self.configuration else { return Vec::new() };

        // The units of packages have a default for the last two.
        let is_lost = |(name, value): &(String, String)| {
            !["config-file", "name", "data-dir"].contains(&name.as_str())
                && known(name).is_some()
                && self.next(name) != Some(value)
        };
        let beside = from_command(&self.command, &self.launcher.variables).into_iter().filter(is_lost);
        let beside: Vec<String> = beside.map(|(name, value)| format!("{name}={value}")).collect();

        // etcd's sample file has the settings of its former proxy, and the role passes those of raft as flags.
        let is_unknown = |name: &&String| {
            known(name).is_none()
                && !name.starts_with("proxy")
                && !name.starts_with("discovery")
                && !quorate_settings::flags(&self.command).contains_key(*name)
        };
        let unknown: Vec<String> = self.next.settings().keys().filter(is_unknown).cloned().collect();

        [("flags and variables beside", beside), ("keys in", unknown)]
            .into_iter()
            .filter(|(_, all)| !all.is_empty())
            .map(|(what, all)| format!("etcd ignores these {what} {}: {}", file.path, all.join(", ")))
            .collect()
    }
}
