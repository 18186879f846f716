//! Users, groups, and their logins.

pub mod authorized_key;
pub mod getent;
pub mod group;
pub mod htpasswd;
pub mod known_hosts;
pub mod pam_limits;
pub mod pamd;
pub mod shadow;
pub mod ssh_config;
pub mod sudoers;
pub mod user;
