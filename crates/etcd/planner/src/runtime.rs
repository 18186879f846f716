//! What the controller knows about each [`Runtime`].
//!
//! Not here: what happens on a host (`agent/src/modules/etcd_service`).

use crate::Runtime;

impl Runtime {
    /// Whether podman or Docker runs the member.
    pub fn is_container(self) -> bool {
        matches!(self, Self::Podman | Self::Docker)
    }

    /// Whether the member's host can report on its process and its data, also while it is stopped.
    pub fn has_host(self) -> bool {
        self != Self::StatefulSet
    }

    /// What it runs the member in.
    pub fn noun(self) -> &'static str {
        match self {
            Self::Systemd => "unit",
            Self::Podman | Self::Docker => "container",
            Self::StaticPod | Self::StatefulSet => "pod",
        }
    }

    /// The command that prints the end of a member's log. `name` is that of its unit, its container, or its host's pod.
    pub fn log_command(self, host: &str, name: &str) -> String {
        match self {
            Self::Systemd => format!("quorate run {host} -b -a 'journalctl -u {name} -n 20 --no-pager'"),
            Self::Podman | Self::Docker => {
                format!("quorate run {host} -b -a '{} logs --tail 20 {name}'", self.name())
            }
            Self::StaticPod => {
                format!("quorate run {host} -b -m shell -a 'tail -n 20 /var/log/pods/*_etcd-*/*/*.log'")
            }
            Self::StatefulSet => format!("kubectl logs --tail=20 {name}"),
        }
    }

    /// The programs that can stop the member's container by its ID.
    pub fn container_tools(self) -> &'static [&'static str] {
        match self {
            Self::StaticPod => &["crictl", "ctr", "nerdctl", "docker", "runc", "crun"],
            Self::Docker => &["docker", "docker-compose", "ctr", "runc"],
            Self::Podman => &["podman", "podman-compose", "runc", "crun"],
            Self::Systemd | Self::StatefulSet => &[],
        }
    }
}
