//! The operating system of a host: its processes, users, network and facts.
//!
//! Not here: anything that knows the arguments or the result of a module.

pub mod bus;
pub mod clock;
pub mod facts;
pub mod folder;
pub mod glob;
pub mod mime;
pub mod netlink;
pub mod process;
pub mod pty;
pub mod resolve;
pub mod sandbox;
pub mod scratch;
pub mod shlex;
pub mod users;
