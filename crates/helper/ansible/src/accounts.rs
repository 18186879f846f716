//! Users, groups, and their logins.

pub mod authorized_key;
pub mod getent;
pub mod group;
pub mod known_hosts;
pub mod shadow;
pub mod user;
