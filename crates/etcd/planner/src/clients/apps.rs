//! The user's own applications in `etcd_apps`: which entries are valid, and when their certificates need attention.

use serde::{Deserialize, Serialize};

use super::Fault;
use super::faults::CERTIFICATE_DAYS;

/// The longest common name of a certificate.
const LONGEST_NAME: usize = 64;

/// An entry of `etcd_apps`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields, expecting = "a mapping with prefix, permission, login or state")]
pub struct Entry {
    /// The keys that the application may use; `None` means `/NAME/`.
    pub prefix: Option<String>,
    /// What it may do with them.
    pub permission: Permission,
    /// How it logs in.
    pub login: Login,
    /// Whether it exists.
    pub state: State,
}

/// What an application may do with its keys.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
#[expect(missing_docs, reason = "these are etcd's words")]
pub enum Permission {
    Read,
    Write,
    #[default]
    Readwrite,
}

/// How an application logs in.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Login {
    /// The common name of its certificate is its user.
    #[default]
    Certificate,
    /// Its certificate has no common name, since the JSON gateway rejects one.
    Password,
}

/// Whether an application exists.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum State {
    /// It has a user and files.
    #[default]
    Present,
    /// They are deleted.
    Absent,
}

/// Checks that a name is valid for a user, a certificate and a folder. `taken` are the names of members and of other users
/// that the roles manage.
pub fn check_name(name: &str, taken: &[String]) -> Result<(), String> {
    let is_plain = name.starts_with(|c: char| c.is_ascii_alphabetic())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || "_.-".contains(c));
    if !is_plain || name.len() > LONGEST_NAME {
        return Err(format!(
            "its name must begin with a letter, and have at most {LONGEST_NAME} letters, digits, `_`, `.` and `-`"
        ));
    }
    if name == "root" || name.ends_with("-etcdctl") || taken.iter().any(|other| other == name) {
        return Err("this name belongs to root, a member, etcdctl or Patroni; choose another one".into());
    }
    Ok(())
}

/// An application, and the certificates that the controller has for it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct App {
    /// Its name.
    pub name: String,
    /// Days until its certificate expires; `None` if the controller has none.
    pub certificate_days: Option<i64>,
    /// The same for the certificate before the last renewal, which the application may still use.
    #[serde(skip)]
    pub replaced_days: Option<i64>,
}

impl App {
    pub(super) fn fault(&self) -> Option<Fault> {
        let name = self.name.clone();
        match (self.certificate_days?, self.replaced_days) {
            (days @ ..CERTIFICATE_DAYS, _) => Some(Fault::AppCertificate { name, days }),
            (_, Some(days @ ..CERTIFICATE_DAYS)) => Some(Fault::AppRenewed { name, days }),
            _ => None,
        }
    }
}

/// A release of etcd that does not keep its users within their permissions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Leaky(crate::Release);

impl Leaky {
    /// The release with the most known holes, if any has one.
    pub fn among(releases: &[crate::Release]) -> Option<Self> {
        releases
            .iter()
            .copied()
            .filter(|it| !it.holes().is_empty())
            .max_by_key(|it| it.holes().len())
            .map(Self)
    }
}

impl std::fmt::Display for Leaky {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let holes = self.0.holes().into_iter().map(|hole| format!("{} ({})", hole.can, hole.fix.source));
        write!(
            f,
            "etcd {} does not keep a user within its permissions: it can {}. To end that, upgrade etcd to {} or later",
            self.0,
            holes.collect::<Vec<_>>().join(", "),
            self.0.newest().unwrap_or(self.0)
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clients::Severity;

    #[test]
    fn name_is_no_path_and_no_user_of_the_roles() {
        let is_valid = |name: &str| check_name(name, &["etcd-1".into()]).is_ok();
        assert!(is_valid("shop.eu-2"));
        for name in ["", "..", "a/b", "a b", "root", "etcd-1", "etcd-9-etcdctl", &"a".repeat(65)] {
            assert!(!is_valid(name), "{name}");
        }
    }

    #[test]
    fn renewal_does_not_hide_the_date_of_the_old_certificate() {
        let severity = |days, replaced_days| {
            let app = App { name: "shop".into(), certificate_days: Some(days), replaced_days };
            app.fault().map(|fault| fault.severity())
        };
        assert_eq!(severity(29, None), Some(Severity::Attention));
        assert_eq!(severity(729, Some(29)), Some(Severity::Advice));
        assert_eq!(severity(729, Some(30)), None);
    }
}
