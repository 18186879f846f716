//! The hosts that a caller wants to boot, with checks of their names.

use crate::{LabError, Result};
use serde::{Deserialize, Serialize};
use std::net::IpAddr;

/// A host to boot.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostSpec {
    /// The host's name in the inventory, which may be an IP address.
    pub name: String,
    /// The host's address. Without one, the lab assigns an address in `10.255.0.0/24`.
    pub address: Option<IpAddr>,
    /// Prefix length of the subnet. Default: 24 for IPv4, 64 for IPv6.
    pub prefix: Option<u8>,
    /// Additional names of the host, for example the DNS name in `ansible_host`.
    pub aliases: Vec<String>,
    /// Additional addresses on the same interface, for example in a second network, or IPv6 in addition to IPv4.
    pub extra: Vec<IpAddr>,
    /// An additional login with sudo without a password (the inventory's `ansible_user`).
    pub user: Option<String>,
    /// An additional port for sshd, which also listens on 22 (the inventory's `ansible_port`).
    pub ssh_port: Option<u16>,
}

impl HostSpec {
    /// Creates a host from its name and its address, if it has one. If the name is an IP address, that is also its
    /// address.
    pub fn new(name: impl Into<String>, address: Option<IpAddr>) -> Self {
        let name = name.into();
        let address = address.or_else(|| name.parse().ok());
        Self {
            name,
            address,
            prefix: None,
            aliases: Vec::new(),
            extra: Vec::new(),
            user: None,
            ssh_port: None,
        }
    }

    /// The host name that the machine gets. For hosts whose name is an address, it is derived from the address.
    pub fn hostname(&self) -> String {
        if self.name.parse::<IpAddr>().is_ok() {
            let dashed: String =
                self.name.chars().map(|c| if c.is_ascii_alphanumeric() { c } else { '-' }).collect();
            return format!("node-{}", dashed.trim_matches('-'));
        }
        self.name.replace('_', "-")
    }

    /// A name for files, cgroups and namespaces, without special characters.
    pub(crate) fn id(&self, index: usize) -> String {
        let safe: String = self
            .name
            .chars()
            .map(|c| if c.is_ascii_alphanumeric() || c == '.' || c == '-' { c } else { '_' })
            .take(60)
            .collect();
        format!("{index}-{safe}")
    }

    pub(crate) fn check(&self) -> Result<()> {
        if self.name.parse::<IpAddr>().is_err() {
            check_name(&self.name)?;
        }
        self.aliases.iter().try_for_each(|alias| check_name(alias))?;
        if let Some(user) = &self.user {
            let fine = user.len() <= 32
                && user.starts_with(|c: char| c.is_ascii_lowercase() || c == '_')
                && user.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_' || c == '-');
            if !fine {
                return Err(LabError::BadHostName { name: user.clone(), why: "it is not a login name" });
            }
        }
        Ok(())
    }
}

fn check_name(name: &str) -> Result<()> {
    let bad = |why| Err(LabError::BadHostName { name: name.to_owned(), why });
    if name.is_empty() {
        return bad("it is empty");
    }
    if name.len() > 64 {
        return bad("it is longer than 64 characters");
    }
    if !name.chars().all(|c| c.is_ascii_alphanumeric() || c == '.' || c == '-' || c == '_') {
        return bad("only letters, digits, dots, dashes and underscores can be a host's name");
    }
    if !name.starts_with(|c: char| c.is_ascii_alphanumeric()) {
        return bad("it has to begin with a letter or a digit");
    }
    if name == "localhost" || name == "controller" {
        return bad("that name is taken by the machine itself");
    }
    Ok(())
}

/// The disk of every host. It is a sparse image, so it takes only the space of the data.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiskSpec {
    /// Size in MiB.
    pub mebibytes: u32,
}

impl Default for DiskSpec {
    fn default() -> Self {
        let wanted = std::env::var("QUORATE_LAB_DISK_MIB").ok().and_then(|size| size.parse().ok());
        Self { mebibytes: wanted.unwrap_or(8192) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hostnames_are_made_from_inventory_names() {
        for (name, hostname) in [
            ("etcd-1", "etcd-1"),
            ("pg_test_1", "pg-test-1"),
            ("10.10.10.10", "node-10-10-10-10"),
            ("fd00::1", "node-fd00--1"),
            ("etcd1.example.com", "etcd1.example.com"),
        ] {
            assert_eq!(HostSpec::new(name, None).hostname(), hostname);
        }
    }

    #[test]
    fn a_name_that_is_an_address_is_its_own_address() {
        assert_eq!(HostSpec::new("10.10.10.11", None).address, "10.10.10.11".parse().ok());
        assert_eq!(HostSpec::new("n1", None).address, None);
    }

    #[test]
    fn bad_names_are_refused() {
        for name in ["", "a b", "-a", "localhost", "controller", "a/../b", "ü"] {
            assert!(HostSpec::new(name, None).check().is_err(), "{name}");
        }
        for name in ["a", "etcd_1", "10.10.10.10", "fd00::1"] {
            assert!(HostSpec::new(name, None).check().is_ok(), "{name}");
        }
        let mut spec = HostSpec::new("a", None);
        spec.user = Some("root; rm".into());
        assert!(spec.check().is_err());
    }

    #[test]
    fn ids_are_safe_as_file_names() {
        assert_eq!(HostSpec::new("fd00::1", None).id(2), "2-fd00__1");
    }
}
