//! Code that modules share: files, users, processes, network, formats.
//!
//! **Invariant:** only code below this module contains `unsafe` (each file with `unsafe` allows it for itself) or
//! starts processes.

pub mod alarms;
pub mod apt;
pub mod archive;
pub mod bolt;
pub mod bus;
pub mod clock;
pub mod dpkg;
pub mod facts;
pub mod files;
pub mod folder;
pub mod glob;
pub mod http;
pub mod kubeadm;
pub mod mime;
pub mod mysql;
pub mod netlink;
pub mod patroni;
pub mod pki;
pub mod process;
pub mod psql;
pub mod pty;
pub mod regex;
pub mod resolve;
pub mod revision;
pub mod salvage;
pub mod sandbox;
pub mod scratch;
pub mod shadow;
pub mod shlex;
pub mod sql;
pub mod systemd;
pub mod users;
pub mod wal;
