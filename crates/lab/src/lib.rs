//! The lab: boots the hosts of an inventory as real systemd machines on this machine, and injects faults.
//!
//! In: host names and addresses ([`HostSpec`]). Out: machines that run real SSH, etcd, Patroni and PostgreSQL at
//! exactly these addresses, in a separate network namespace. So the same inventory works without changes.
//!
//! How it works: `/run/netns/quorate-<lab>` has a bridge and the controller's end of it. Every host is a systemd-nspawn
//! machine with its own network namespace. A veth pair connects it to the bridge. Its disk is a sparse ext4 image over
//! a cached base image that all hosts share. There is no daemon: processes are found and killed through the lab's
//! cgroup, so neither a killed controller nor a reused PID can cause confusion.
//!
//! **Invariant:** nothing outside `/run/quorate-lab`, `/run/netns/quorate-*`, the cgroup `quorate-lab` and
//! `QUORATE_LAB_DIR` (default `/var/lib/quorate-lab`) is ever changed, not even the user's network. After
//! [`Lab::down`], only the cached base image and packages remain. `tests/lab/soak.rs` checks this.
//!
//! Not here: reading inventories and printing. The caller passes hosts and a callback for progress.
//!
//! Accounts on every host, all with the lab's SSH key: `root` (password `root-password`), `admin` (sudo without a
//! password), `dba` (sudo with the password `dba-password`), `plain` (no sudo, password `plain-password`).

mod address;
mod base;
mod cgroup;
mod command;
mod error;
pub mod fault;
mod host;
mod kubeadm;
mod lab;
mod paths;
mod preflight;
mod release;
mod seed;
mod spec;
mod state;
mod status;

pub use address::HostAddress;
pub use base::{BaseImage, Flavour};
pub use error::LabError;
pub use kubeadm::check_kubeadm;
pub use lab::{Lab, LabSummary, UpOptions, UpProgress};
pub use preflight::{HOST_PACKAGES, check};
pub use spec::{DiskSpec, HostSpec};
pub use status::{MachineStatus, Power};

/// The result of all fallible functions in this crate.
pub type Result<T> = std::result::Result<T, LabError>;
