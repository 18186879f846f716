//! What a member of Quorate has to remember from one run to the next. The file also shows that Quorate has set it up.
//!
//! In: the texts of [`MARKS`] and of the member's configuration. Out: its [`Marks`].
//!
//! **Invariant:** a comment is read only if the file is missing, as on members of 0.6.0 and before.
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

/// Why [`MARKS`] cannot be used.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MarksError {
    /// It has this later format.
    Newer(u32),
    /// The parser's message.
    Damaged(String),
}

impl std::fmt::Display for MarksError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Newer(version) => {
                write!(
                    f,
                    "{MARKS} has format {version}, and this release of Quorate reads {VERSION}: use a later release"
                )
            }
            Self::Damaged(why) => write!(f, "{MARKS} is damaged ({why}): copy it from another member"),
        }
    }
}

impl std::error::Error for MarksError {}

impl Marks {
    /// The marks of a member with these two files.
    ///
    /// # Errors
    /// The file of marks is damaged, or is of a later release.
    pub fn of(file: Option<&str>, configuration: &str) -> Result<Self, MarksError> {
        #[derive(Deserialize)]
        struct Head {
            version: u32,
        }
        let Some(file) = file else { return Ok(Self::from_comments(configuration)) };
        let damaged = |error: serde_json::Error| MarksError::Damaged(error.to_string());

        let Head { version } = serde_json::from_str(file).map_err(damaged)?;
        if version > VERSION {
            return Err(MarksError::Newer(version));
        }
        serde_json::from_str(file).map_err(damaged)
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
    fn file_that_cannot_be_read_is_not_an_empty_one() {
        assert_eq!(Marks::of(Some(r#"{"version": 2}"#), COMMENTED), Err(MarksError::Newer(2)));
        for damaged in ["", "{}", r#"{"version": 1}"#] {
            assert!(matches!(Marks::of(Some(damaged), COMMENTED), Err(MarksError::Damaged(_))), "{damaged}");
        }
    }
}
