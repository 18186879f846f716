//! Settings of the kernel and the operating system.

pub mod alternatives;
pub mod hostname;
pub mod kernel_blacklist;
pub mod locale_gen;
pub mod modprobe;
pub mod seboolean;
pub mod selinux;
pub mod sysctl;
pub mod timezone;
