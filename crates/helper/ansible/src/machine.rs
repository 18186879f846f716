//! Settings of the kernel and the operating system.

pub mod hostname;
pub mod modprobe;
pub mod sysctl;
pub mod timezone;
