//! Services and scheduled commands.

pub mod at;
pub mod cron;
pub mod cronvar;
pub mod service;
pub mod supervisorctl;
pub mod systemd;
pub mod systemd_service;
pub mod sysvinit;
