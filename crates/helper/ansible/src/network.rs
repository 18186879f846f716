//! Firewalls, interfaces, ports and HTTP.

pub mod firewalld;
pub mod firewalld_info;
pub mod get_url;
pub mod interfaces_file;
pub mod iptables;
pub mod ufw;
pub mod uri;
pub mod wait_for;
pub mod wakeonlan;
pub(crate) mod web;
