//! Whether this process acts on the real hosts, or in a lab that simulates them.
//!
//! In: the network namespace of the process. Out: a [`RunLocation`], which is stored with runs, plans and cached facts.
//!
//! **Invariant:** only the network decides, not the environment variables: in a lab, the same address is another
//! machine.

use quorate_system::shlex::quote;
use serde::{Deserialize, Serialize};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::OnceLock;

/// The place where a run happens.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RunLocation {
    /// The network of this machine, with the real hosts.
    Hosts,
    /// The lab with this name.
    Lab(String),
}

impl RunLocation {
    /// The place of this process.
    pub fn here() -> &'static RunLocation {
        static HERE: OnceLock<RunLocation> = OnceLock::new();
        HERE.get_or_init(|| {
            lab_of(Path::new("/proc/self/ns/net"), Path::new("/run/netns"))
                .map_or(RunLocation::Hosts, RunLocation::Lab)
        })
    }

    /// If `what` was made in another place than `here`: an error message, with the way to run `command` where it was
    /// made.
    pub fn mismatch_message(&self, here: &RunLocation, what: &str, command: &str) -> Option<String> {
        if self == here {
            return None;
        }
        let lab = |name: &str| if name == "lab" { String::new() } else { format!(" -n {}", quote(name)) };
        let leave =
            if matches!(here, RunLocation::Lab(_)) { "run it outside this lab:" } else { "run it there:" };
        let command = match self {
            RunLocation::Hosts => format!("{leave}  {command}"),
            RunLocation::Lab(name) => format!("{leave}  quorate lab exec{} -- {command}", lab(name)),
        };
        Some(format!("{what} was made {self}, but this command would run {here}\n  {command}"))
    }
}

impl std::fmt::Display for RunLocation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            RunLocation::Hosts => f.write_str("on the real hosts"),
            RunLocation::Lab(name) => write!(f, "in the lab `{name}`"),
        }
    }
}

/// The name of the lab to which the network namespace belongs.
fn lab_of(network: &Path, named: &Path) -> Option<String> {
    let here = std::fs::metadata(network).ok()?;
    for entry in std::fs::read_dir(named).ok()?.flatten() {
        let name = entry.file_name();
        let Some(lab) = name.to_str().and_then(|name| name.strip_prefix("quorate-")) else { continue };
        if std::fs::metadata(entry.path())
            .is_ok_and(|there| (there.dev(), there.ino()) == (here.dev(), here.ino()))
        {
            return Some(lab.to_owned());
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lab_is_found_by_its_network_namespace() {
        let dir = tempfile::tempdir().unwrap();
        let (own, other) = (dir.path().join("quorate-drill"), dir.path().join("quorate-other"));
        std::fs::write(&other, "").unwrap();
        std::fs::write(&own, "").unwrap();
        let network = dir.path().join("net");
        std::fs::hard_link(&own, &network).unwrap();
        assert_eq!(lab_of(&network, dir.path()).as_deref(), Some("drill"));
        std::fs::remove_file(&own).unwrap();
        assert_eq!(lab_of(&network, dir.path()), None);
    }

    #[test]
    fn error_for_another_place_has_the_right_command() {
        let (lab, drill) = (RunLocation::Lab("lab".into()), RunLocation::Lab("drill".into()));
        assert_eq!(lab.mismatch_message(&lab, "run ab", "x"), None);
        assert_eq!(
            drill.mismatch_message(&RunLocation::Hosts, "run ab", "quorate play --resume ab").unwrap(),
            "run ab was made in the lab `drill`, but this command would run on the real hosts\n  run it there:  quorate lab exec -n drill -- quorate play --resume ab"
        );
        assert_eq!(
            RunLocation::Hosts.mismatch_message(&lab, "the plan", "quorate play --plan p.json").unwrap(),
            "the plan was made on the real hosts, but this command would run in the lab `lab`\n  run it outside this lab:  quorate play --plan p.json"
        );
    }
}
