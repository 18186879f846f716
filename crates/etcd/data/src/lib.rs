//! etcd's store and log as files: reads them, also if they are damaged, and writes new ones.

pub mod alarms;
pub mod auth;
pub mod bolt;
pub mod patroni;
pub mod revision;
pub mod salvage;
pub mod wal;
