//! What a host is and has.

pub mod listen_ports_facts;
pub mod mount_facts;
pub mod package_facts;
pub mod pids;
pub mod service_facts;
pub mod setup;
