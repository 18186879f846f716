//! Disks and file systems.

pub mod filesystem;
pub mod lvg;
pub mod lvol;
pub mod mount;
pub mod parted;
