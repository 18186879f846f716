//! What a host is and has.

pub mod mount_facts;
pub mod package_facts;
pub mod service_facts;
pub mod setup;
