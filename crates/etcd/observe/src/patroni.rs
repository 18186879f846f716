//! Patroni and vip-manager: their processes on hosts, and their keys in etcd and in snapshots.

pub mod editor;
pub(crate) mod edits;
pub mod host;
pub mod keys;
pub mod network;
pub mod pause;
pub mod saved;
mod sources;
pub mod switchover;
pub mod values;
pub mod vip;
pub mod wal;
