//! Patroni and vip-manager: their processes on hosts, and their keys in etcd and in snapshots.

pub(crate) mod host;
pub(crate) mod keys;
pub(crate) mod saved;
mod sources;
pub(crate) mod vip;
