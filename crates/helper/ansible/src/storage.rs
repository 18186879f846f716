//! Disks and file systems.

pub mod mount;
