//! The files that `pgsql.yml` writes for Patroni and vip-manager, and their texts during a change.
//!
//! **Invariants.** Pure. A difference shows no password and no key.
//!
//! Not here: how a change reaches the hosts ([`roll`](super::roll)).

use super::machine::Settings;
use quorate_value::{Value, dict};
use std::collections::BTreeMap;
use std::ops::Range;
use zeroize::Zeroizing;

pub(super) type Text = Zeroizing<String>;
/// One version of some files of a host.
pub(super) type Texts = BTreeMap<File, Text>;

/// In the order in which they are written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum File {
    Ca,
    Key,
    Certificate,
    Patroni,
    VipUnit,
    VipManager,
}

impl File {
    pub(super) fn path(self) -> &'static str {
        match self {
            Self::Ca => "/etc/patroni/tls/ca.crt",
            Self::Key => "/etc/patroni/tls/patroni.key",
            Self::Certificate => "/etc/patroni/tls/patroni.crt",
            Self::Patroni => "/etc/patroni/config.yml",
            Self::VipUnit => "/etc/systemd/system/vip-manager.service",
            Self::VipManager => "/etc/default/vip-manager.yml",
        }
    }

    /// The variable of the task that has the text of the file. If it is null, the task leaves the file alone.
    pub(super) fn variable(self) -> &'static str {
        match self {
            Self::Ca => "pg_ca_text",
            Self::Key => "pg_key_text",
            Self::Certificate => "pg_certificate_text",
            Self::Patroni => "pg_patroni_text",
            Self::VipUnit => "pg_vip_unit_text",
            Self::VipManager => "pg_vip_text",
        }
    }

    pub(super) fn is_tls(self) -> bool {
        matches!(self, Self::Ca | Self::Key | Self::Certificate)
    }

    pub(super) fn is_yaml(self) -> bool {
        matches!(self, Self::Patroni | Self::VipManager)
    }

    /// Whether two texts mean the same to the program.
    pub(super) fn is_same(self, one: &str, other: &str) -> bool {
        if self.is_yaml() { Settings::of(one) == Settings::of(other) } else { one == other }
    }

    /// The place of the lines for etcd, with the comments and empty lines between them.
    fn etcd_part(self, text: &str) -> Option<Range<usize>> {
        let first = match self {
            Self::Patroni => "etcd3:",
            Self::VipManager => "dcs-endpoints:",
            _ => return None,
        };

        let (mut part, mut at) = (None::<Range<usize>>, 0);
        for line in text.split_inclusive('\n') {
            let end = at + line.len();
            match &mut part {
                None if line.starts_with(first) => part = Some(at..end),
                Some(part) if line.starts_with([' ', '-']) || line.starts_with("etcd-") => part.end = end,
                Some(_) if !line.starts_with(['#', '\n']) => break,
                _ => {}
            }
            at = end;
        }
        part
    }

    /// A text with the lines for etcd of another one.
    pub(super) fn with_etcd_of(self, text: &str, other: &str) -> Text {
        let (Some(own), Some(others)) = (self.etcd_part(text), self.etcd_part(other)) else {
            return Zeroizing::new(text.to_owned());
        };
        Zeroizing::new([&text[..own.start], &other[others], &text[own.end..]].concat())
    }

    /// The difference for `--diff`.
    pub(super) fn difference(self, host: &str, former: &str, wanted: &str) -> Value {
        let without_password = |line: &str| match ["password:", " auth:"]
            .iter()
            .find_map(|it| Some((line.split_once(it)?.0, it)))
        {
            Some((start, name)) => format!("{start}{name} ********\n"),
            None => format!("{line}\n"),
        };
        let shown = |text: &str, age: &str| -> String {
            if self.is_tls() {
                return format!("the {age} {}\n", self.path());
            }
            text.lines().map(without_password).collect()
        };

        let header = format!("{} on {host}", self.path());
        Value::from(dict! {
            "before" => shown(former, "former"),
            "after" => shown(wanted, "new"),
            "before_header" => header.clone(),
            "after_header" => header,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_value::str_of;

    #[test]
    fn only_the_lines_for_etcd_are_taken_from_the_other_file() {
        let patroni = |name, host| {
            format!("etcd3:\n# members\n\n  hosts:\n    - {host}\n\n# {name}\nrestapi:\n  listen: {name}\n")
        };
        assert_eq!(*File::Patroni.with_etcd_of(&patroni("a", "x"), &patroni("b", "y")), patroni("a", "y"));

        let vip = |ip, login| format!("ip: {ip}\ndcs-endpoints:\n  - http://x\n{login}\ninterval: {ip}\n");
        assert_eq!(
            *File::VipManager.with_etcd_of(&vip(1, ""), &vip(2, "etcd-user: u\n")),
            vip(1, "etcd-user: u\n")
        );
        assert_eq!(*File::VipManager.with_etcd_of(&vip(1, ""), "damaged"), vip(1, ""));
    }

    #[test]
    fn difference_has_no_password_and_no_key() {
        let text =
            |password| format!("etcd-password: {password}\n    password: {password}\n  auth: u:{password}\n");
        let shown = str_of(&File::Patroni.difference("h", &text("secret1"), &text("secret2")));
        assert!(shown.contains("etcd-password") && !shown.contains("secret"), "{shown}");

        let shown = str_of(&File::Key.difference("h", "secret1", "secret2"));
        assert!(shown.contains("patroni.key") && !shown.contains("secret"), "{shown}");
    }
}
