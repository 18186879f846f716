//! Reaches members, hosts, clients and backups, and collects the facts about them.

pub mod advice;
pub mod backups;
pub mod clients;
pub mod contents;
pub mod context;
pub mod discovery;
pub mod drain;
pub mod events;
pub mod facts;
pub mod inventory;
pub mod lock;
pub mod memory;
pub mod ownership;
pub mod parent;
pub mod patroni;
pub mod pigsty;
pub mod pods;
pub mod preview;
pub mod probe;
pub mod reach;
pub mod record;
pub mod report;
pub mod round;
pub mod routes;
pub mod salvage;
pub mod senders;
pub mod session;
pub mod transfer;
pub mod trial;
pub mod undeclared;
pub mod wait;

pub use context::call::EtcdCall;
