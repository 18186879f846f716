//! Firewalls, interfaces, ports and HTTP.

pub mod get_url;
pub mod iptables;
pub mod uri;
pub mod wait_for;
pub(crate) mod web;
