//! Services and scheduled commands.

pub mod cron;
pub mod service;
pub mod systemd;
pub mod systemd_service;
pub mod sysvinit;
