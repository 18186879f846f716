//! What can run a member, and what each [`Runtime`] is able to do.
//!
//! Not here: what happens on a host (`crates/etcd/member/src/modules/etcd_service`).

use crate::member::PROCESS_LOG;
use quorate_value::quote::shell;
use serde::{Deserialize, Serialize};

/// The command line that runs these words as root on a host. The user's shell reads it, and then the module `command`.
pub fn run_on(host: &str, words: &[&str]) -> String {
    let words: Vec<String> = words.iter().map(|word| shell(word)).collect();
    format!("quorate run {} -b -a {}", shell(host), shell(&words.join(" ")))
}

/// What runs a member's process.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Runtime {
    /// A unit.
    #[default]
    #[serde(alias = "Systemd")]
    Systemd,
    /// A container of podman.
    #[serde(alias = "Podman")]
    Podman,
    /// A container of Docker.
    #[serde(alias = "Docker")]
    Docker,
    /// A static pod of kubelet.
    #[serde(alias = "StaticPod")]
    StaticPod,
    /// A pod of a `StatefulSet`.
    #[serde(alias = "StatefulSet")]
    StatefulSet,
    /// A process that nothing supervises. One that Quorate has started has its files below `etcd_prefix`.
    #[serde(alias = "Process")]
    Process,
}

impl Runtime {
    const ALL: [Self; 6] =
        [Self::Systemd, Self::Podman, Self::Docker, Self::StaticPod, Self::StatefulSet, Self::Process];

    /// Its name in `etcd_runtime`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Systemd => "systemd",
            Self::Podman => "podman",
            Self::Docker => "docker",
            Self::StaticPod => "staticpod",
            Self::StatefulSet => "statefulset",
            Self::Process => "process",
        }
    }

    /// The runtime with this name.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|runtime| runtime.name() == name)
    }

    /// The runtime in the description of a process, as modules get and return it.
    pub fn of(process: &quorate_value::Dict) -> Option<Self> {
        Self::named(process.get("runtime")?.as_str()?)
    }

    /// Whether it starts a member again that was stopped, also without data. That may create a second cluster.
    pub fn starts_unasked(self) -> bool {
        self == Self::StatefulSet
    }

    /// Whether releases, settings, certificates and the number of members are in a manifest that Quorate does not write.
    pub fn has_fixed_setup(self) -> bool {
        self == Self::StatefulSet
    }

    /// Whether podman or Docker runs the member.
    pub fn is_container(self) -> bool {
        matches!(self, Self::Podman | Self::Docker)
    }

    /// Whether etcd's programs are files of the host, and not of an image.
    pub fn has_programs(self) -> bool {
        matches!(self, Self::Systemd | Self::Process)
    }

    /// Whether the member's host can report on its process, its log and its data, also while it is stopped.
    pub fn has_host(self) -> bool {
        self != Self::StatefulSet
    }

    /// What it runs the member in.
    pub fn noun(self) -> &'static str {
        match self {
            Self::Systemd => "unit",
            Self::Process => "process",
            Self::Podman | Self::Docker => "container",
            Self::StaticPod | Self::StatefulSet => "pod",
        }
    }

    /// The command that prints the end of a member's log. `name` is that of its unit, its container, or its host's pod; or its prefix.
    pub fn log_command(self, host: &str, name: &str) -> String {
        match self {
            Self::Systemd => run_on(host, &["journalctl", "-u", name, "-n", "20", "--no-pager"]),
            Self::Podman | Self::Docker => run_on(host, &[self.name(), "logs", "--tail", "20", name]),
            Self::Process => run_on(host, &["tail", "-n", "20", &format!("{name}{PROCESS_LOG}")]),
            Self::StaticPod => {
                format!(
                    "quorate run {} -b -m shell -a 'tail -n 20 /var/log/pods/*_etcd-*/*/*.log'",
                    shell(host)
                )
            }
            Self::StatefulSet => format!("kubectl logs --tail=20 {}", shell(name)),
        }
    }

    /// The programs that can stop the member's container by its ID.
    pub fn container_tools(self) -> &'static [&'static str] {
        match self {
            Self::StaticPod => &["crictl", "ctr", "nerdctl", "docker", "runc", "crun"],
            Self::Docker => &["docker", "docker-compose", "ctr", "runc"],
            Self::Podman => &["podman", "podman-compose", "runc", "crun"],
            Self::Systemd | Self::StatefulSet | Self::Process => &[],
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_stay_words_for_the_shell_and_for_the_module() {
        let command = |host, unit| Runtime::Systemd.log_command(host, unit);
        assert_eq!(command("a", "etcd"), "quorate run a -b -a 'journalctl -u etcd -n 20 --no-pager'");
        assert_eq!(
            command("a;b", r"kv\x2d1"),
            r#"quorate run 'a;b' -b -a 'journalctl -u '"'"'kv\x2d1'"'"' -n 20 --no-pager'"#
        );
    }
}
