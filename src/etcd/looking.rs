//! Reaches members, hosts, clients and backups, and collects the facts about them.

pub(crate) mod advice;
pub(crate) mod backups;
pub(crate) mod clients;
pub(crate) mod contents;
pub(crate) mod discovery;
pub(crate) mod facts;
pub(crate) mod inventory;
pub(crate) mod lock;
pub(crate) mod patroni;
pub(crate) mod pods;
pub(crate) mod preview;
pub(crate) mod probe;
pub(crate) mod reach;
pub(crate) mod report;
pub(crate) mod routes;
pub(crate) mod salvage;
pub(crate) mod senders;
pub(crate) mod session;
pub(crate) mod trial;
pub(crate) mod wait;
