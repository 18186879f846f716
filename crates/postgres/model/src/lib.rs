//! A PostgreSQL cluster as plain data, and the rule that decides which instance may become its primary.
//!
//! In: what each host has read of its [`Database`], and Patroni's [`Record`] in etcd. Out: whether the cluster takes writes,
//! which replicas stream, and the [`Objection`] to a promotion or a start.
//!
//! **Invariants.** There is no I/O. What was not seen is unknown, and an unknown instance may have the newest rows.
//!
//! Not here: reading a database (`crates/postgres/host`), and Patroni as a client of etcd (`quorate_planner::clients`).

mod cluster;
mod database;
mod rule;

pub use cluster::{Address, Cluster, Instance, Record, State, Synchronous, Writes};
pub use database::{Database, Fork, Log, Sender, Slot, View};
pub use rule::{MissingRows, Objection};
