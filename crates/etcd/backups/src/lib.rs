//! Backups as files. The controller and the timers on the members both work by these rules.
//!
//! * [`mod@file`] has the names of snapshots and the facts beside them, and [`encryption`] encrypts to public keys.
//! * [`catalogue`] knows whose they are, [`identity`] whether they have the cluster's real data, and [`retention`] which
//!   ones stay. On a member's host, they also have a budget of [`room`].
//! * [`copies`] brings them to a second [`location`].
//! * [`timer`] describes the job of a member's timer, and judges its state.
//!
//! Not here: the content of snapshots, connections to etcd, inventories, and output.

pub mod catalogue;
pub mod copies;
pub mod encryption;
pub mod file;
pub mod hash;
pub mod identity;
pub mod location;
pub mod retention;
pub mod room;
pub mod timer;

/// Receives the number of bytes that are done, many times a second.
pub type Progress<'a> = &'a (dyn Fn(u64) + Sync);
