//! Errors of the lab, each with the next step for the user.

use std::net::IpAddr;
use std::path::PathBuf;

/// Why a lab operation failed. `Display` is the headline, and [`LabError::next_step`] the advice.
#[derive(Debug, thiserror::Error)]
pub enum LabError {
    #[error("the lab boots Linux machines and cannot run on {os}")]
    NotLinux { os: &'static str },
    #[error("the lab needs root to make network namespaces and mounts")]
    NotRoot,
    #[error(
        "root lacks the capabilities CAP_SYS_ADMIN and CAP_NET_ADMIN here, which the lab needs for its namespaces and mounts"
    )]
    NoCapabilities,
    #[error("this machine lacks {}", missing.join(", "))]
    MissingTools { missing: Vec<String> },
    #[error("this kernel lacks {what}")]
    Kernel { what: &'static str },
    #[error("`{name}` is not a name for a lab")]
    BadLabName { name: String },
    #[error("`{name}` cannot be the name of a host: {why}")]
    BadHostName { name: String, why: &'static str },
    #[error("the host list is empty")]
    NoHosts,
    #[error("`{address}` cannot be the address of `{host}`: {why}")]
    BadAddress { host: String, address: IpAddr, why: &'static str },
    #[error("`{first}` and `{second}` both want the address {address}")]
    AddressTwice { first: String, second: String, address: IpAddr },
    #[error("the host `{name}` is listed twice")]
    HostTwice { name: String },
    #[error("the lab already runs `{host}` with another address")]
    HostChanged { host: String },
    #[error("the lab `{lab}` belongs to {}", project.display())]
    OtherProject { lab: String, project: PathBuf },
    #[error("no address is left for the controller in {subnet}")]
    SubnetFull { subnet: String },
    #[error("the directory `{path}` cannot hold a lab: its name has a `:` or a `,`")]
    BadDirectory { path: PathBuf },
    #[error("there is no lab `{lab}`")]
    NoSuchLab { lab: String },
    #[error("the lab `{lab}` has no host `{host}`")]
    NoSuchHost { lab: String, host: String, known: Vec<String> },
    #[error("the host `{host}` is not running")]
    HostDown { host: String },
    #[error("nothing called `{what}` runs on `{host}`")]
    NothingRuns { host: String, what: String },
    #[error("`{signal}` is not a signal")]
    BadSignal { signal: String },
    #[error("no apt source for the suite `{suite}` is configured on this machine")]
    NoMirror { suite: String },
    #[error("the apt mirror has no release `{release}`: {why}")]
    NoRelease { release: String, why: String },
    #[error("apt cannot check the signature of the release `{release}`: {why}")]
    ReleaseKey { release: String, why: String },
    #[error("the host `{host}` already runs the release `{release}`")]
    OtherRelease { host: String, release: String },
    #[error("the base image could not be built")]
    Base { log: PathBuf, tail: String },
    #[error("the host `{host}` did not come up: {why}")]
    Boot { host: String, why: String, log: PathBuf, tail: String },
    #[error("`{command}` failed: {stderr}")]
    Command { command: String, stderr: String },
    #[error("{action} `{path}`")]
    Io { action: &'static str, path: PathBuf, source: std::io::Error },
    #[error("the state of the lab `{lab}` cannot be read: {why}")]
    State { lab: String, why: String },
    #[error("this machine lacks micromamba, which gets Kubernetes from conda-forge")]
    NoMicromamba,
    #[error("Kubernetes was not set up")]
    Kubeadm { log: PathBuf, tail: String },
    #[error("{what} is not available: {why}")]
    Unavailable { what: &'static str, why: String },
}

impl LabError {
    /// What the user can do, as one imperative sentence.
    pub fn next_step(&self) -> String {
        match self {
            Self::NotLinux { .. } => "Run it on a Linux machine or in a Linux virtual machine.".into(),
            Self::NotRoot => "Run the same command with sudo.".into(),
            Self::NoCapabilities => "Run it in a virtual machine, or in a privileged container.".into(),
            Self::MissingTools { .. } => {
                format!("Install them: apt-get install {}", crate::preflight::HOST_PACKAGES.join(" "))
            }
            Self::Kernel { .. } => "Use a kernel of Debian 12 or later, or load the module.".into(),
            Self::BadLabName { .. } => {
                "Use 1 to 20 small letters, digits and dashes, beginning with a letter.".into()
            }
            Self::BadHostName { .. } | Self::BadAddress { .. } => "Change it in the inventory.".into(),
            Self::NoHosts => "Name at least one host, or an inventory with hosts.".into(),
            Self::AddressTwice { .. } | Self::HostTwice { .. } => {
                "Give every host of the inventory a name and an address of its own.".into()
            }
            Self::HostChanged { .. } => "Take the lab down first: quorate lab down".into(),
            Self::OtherProject { lab, .. } => format!(
                "Boot another with `quorate lab up -n NAME`, or take that one down with `quorate lab -n {lab} down`."
            ),
            Self::SubnetFull { .. } => "Use a larger subnet or fewer hosts.".into(),
            Self::BadDirectory { .. } => "Set QUORATE_LAB_DIR to a plain path.".into(),
            Self::NoSuchLab { lab } => match crate::Lab::list().as_slice() {
                [] => format!("Boot it first: quorate lab up -n {lab}"),
                labs => {
                    format!("Running hosts: {}. Boot another one: quorate lab up -n {lab}", labs.join(", "))
                }
            },
            Self::NoSuchHost { known, .. } => format!("Name one of: {}.", known.join(", ")),
            Self::HostDown { .. } => "Boot it again: quorate lab up".into(),
            Self::NothingRuns { host, .. } => {
                format!("See what runs there: quorate lab ssh {host} systemctl list-units --type=service")
            }
            Self::BadSignal { .. } => {
                "Name it as kill(1) does: TERM, KILL, STOP, CONT, HUP, INT, USR1 or a number.".into()
            }
            Self::NoMirror { .. } => {
                "Configure a Debian or Ubuntu mirror in /etc/apt/sources.list.d and run apt-get update."
                    .into()
            }
            Self::NoRelease { .. } => {
                "Name a release by its code name, as `trixie`, or configure a mirror that has it in \
                                       /etc/apt/sources.list.d."
                    .into()
            }
            Self::ReleaseKey { .. } => {
                "Install its keys: apt-get install debian-archive-keyring (on Ubuntu: ubuntu-keyring)".into()
            }
            Self::OtherRelease { host, .. } => {
                format!(
                    "Give it a fresh disk with the other release: quorate lab reset {host} --release RELEASE"
                )
            }
            Self::Base { log, .. } => {
                format!("Read {}; run apt-get update and try again.", log.display())
            }
            Self::NoMicromamba => {
                "Install it as its manual describes, where sudo finds it, such as /usr/local/bin.".into()
            }
            Self::Kubeadm { log, .. } => {
                format!("Read {}; to begin with empty disks: quorate lab reset", log.display())
            }
            Self::Boot { log, host, .. } => {
                format!("Read {}; a fresh disk often helps: quorate lab reset {host}", log.display())
            }
            Self::Command { .. } | Self::Io { .. } => {
                "Take the lab down and up again; if it happens again, report it.".into()
            }
            Self::State { .. } => "Take the lab down and up again: quorate lab down".into(),
            Self::Unavailable { .. } => "Use another fault.".into(),
        }
    }

    /// The last output of the program that failed, if there is any.
    pub fn details(&self) -> Option<&str> {
        match self {
            Self::Base { tail, .. } | Self::Boot { tail, .. } | Self::Kubeadm { tail, .. } => Some(tail),
            _ => None,
        }
    }
}

/// Adds the action and the path to an I/O error.
pub(crate) trait IoContext<T> {
    fn at(self, action: &'static str, path: impl Into<PathBuf>) -> crate::Result<T>;
}

impl<T> IoContext<T> for std::io::Result<T> {
    fn at(self, action: &'static str, path: impl Into<PathBuf>) -> crate::Result<T> {
        self.map_err(|source| LabError::Io { action, path: path.into(), source })
    }
}

impl<T> IoContext<T> for rustix::io::Result<T> {
    fn at(self, action: &'static str, path: impl Into<PathBuf>) -> crate::Result<T> {
        self.map_err(|errno| LabError::Io { action, path: path.into(), source: errno.into() })
    }
}
