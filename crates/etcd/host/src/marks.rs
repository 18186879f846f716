//! What a member of Quorate has to remember from one run to the next. The file also shows that Quorate has set it up.
//!
//! In: the texts of [`MARKS`] and of the member's configuration. Out: its [`Marks`].
//!
//! **Invariant:** the configuration is read only if the file is damaged, or missing as on members of 0.6.0 and before.
//!
//! Not here: what the marks are for a new configuration (`crates/etcd/role`).

use serde::{Deserialize, Serialize};

/// The file on a member's host; for a plain process, below its prefix.
pub const MARKS: &str = "/etc/etcd/quorate.json";
/// The format that this release writes, and the latest one that it reads.
pub const VERSION: u32 = 1;

/// The content of [`MARKS`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Marks {
    /// The format.
    pub version: u32,
    /// The lines for corruption checks that Quorate has added to the configuration.
    pub corruption_checks: Vec<String>,
    /// Certificates were no logins before Quorate took the member over, and that stays so.
    pub keeps_logins: bool,
    /// The member's unit deletes `/etc/etcd/joining` once the member is healthy.
    pub deletes_joining: bool,
}

/// [`MARKS`] has this format of a later release.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LaterFormat(pub u32);

impl std::fmt::Display for LaterFormat {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "{MARKS} has format {}, and this version of Quorate reads {VERSION}: use a later version",
            self.0
        )
    }
}

impl std::error::Error for LaterFormat {}

/// The format of a text of [`MARKS`], if a later release has written it.
pub fn later_format(file: &str) -> Option<u32> {
    #[derive(Deserialize)]
    struct Head {
        version: u32,
    }
    serde_json::from_str(file).ok().map(|Head { version }| version).filter(|version| *version > VERSION)
}

impl Marks {
    /// The marks of a member with these two files.
    ///
    /// # Errors
    /// The file of marks is of a later release.
    pub fn of(file: Option<&str>, configuration: &str) -> Result<Self, LaterFormat> {
        let Some(file) = file else { return Ok(Self::from_comments(configuration)) };
        if let Some(version) = later_format(file) {
            return Err(LaterFormat(version));
        }
        Ok(serde_json::from_str(file).unwrap_or_else(|_| Self::derived(configuration)))
    }

    /// In place of a damaged file. A project's template may have no comments. In doubt, a member without data has served, so
    /// that it founds no cluster.
    fn derived(configuration: &str) -> Self {
        let port = quorate_settings::readable_part(configuration.as_bytes());
        let demands = port.get("client-cert-auth").is_some_and(|value| quorate_settings::is_true(value));
        Self {
            keeps_logins: port.contains_key("cert-file") && !demands,
            deletes_joining: true,
            ..Self::from_comments(configuration)
        }
    }

    /// Up to 0.6.0, the marks were comments of the configuration.
    fn from_comments(configuration: &str) -> Self {
        let of_role = configuration.lines().take_while(|line| !line.starts_with("# etcd_extra_config"));
        let checks = of_role.filter(|line| !line.starts_with('#') && line.to_lowercase().contains("corrupt"));
        Self {
            version: VERSION,
            corruption_checks: checks.map(str::to_owned).collect(),
            keeps_logins: configuration.contains("as before the takeover"),
            deletes_joining: configuration.contains("/etc/etcd/joining"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const COMMENTED: &str = "initial-cluster-state: new # until /etc/etcd/joining is gone\n\
        # Corruption checks\ncorrupt-check-time: 5\n  client-cert-auth: false  # as before the takeover\n\
        # etcd_extra_config\nexperimental-initial-corrupt-check: true\n";

    #[test]
    fn comments_count_only_without_the_file() {
        let earlier = Marks::of(None, COMMENTED).unwrap();
        assert_eq!(earlier.corruption_checks, ["corrupt-check-time: 5"]);
        assert!(earlier.keeps_logins && earlier.deletes_joining);

        let file =
            r#"{"version": 1, "corruption_checks": [], "keeps_logins": false, "deletes_joining": false}"#;
        assert_eq!(Marks::of(Some(file), COMMENTED), Ok(Marks { version: 1, ..Marks::default() }));
    }

    #[test]
    fn file_of_a_later_release_is_not_guessed() {
        assert_eq!(Marks::of(Some(r#"{"version": 2}"#), COMMENTED), Err(LaterFormat(2)));
    }

    #[test]
    fn damaged_file_is_derived_from_the_configuration() {
        for (damaged, demands) in [("", false), ("{}", true), (r#"{"version": 1"#, false), ("\0\0", true)] {
            let configuration = format!(
                "corrupt-check-time: 5\nclient-transport-security:\n  cert-file: /a\n  client-cert-auth: {demands}\n\
                 peer-transport-security:\n  client-cert-auth: true\n"
            );
            let expected = Marks {
                version: 1,
                corruption_checks: vec!["corrupt-check-time: 5".to_owned()],
                keeps_logins: !demands,
                deletes_joining: true,
            };
            assert_eq!(Marks::of(Some(damaged), &configuration), Ok(expected), "{damaged}");
        }
    }
}
