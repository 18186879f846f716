//! The advice after `ssh` has refused a host's key.
//!
//! In: the target. Out: a command for the user.
//!
//! **Invariant:** the advice has no text from the other side, which has not proved yet that it is the host. It is made of
//! the inventory and the user's own `ssh` settings.

use super::Target;
use super::native::KnownHosts;
use quorate_system::shlex;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

/// Where the key of a host is stored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct KnownKey {
    /// The host's name in `known_hosts`.
    name: String,
    /// The file that has the key; `None` for the default file.
    file: Option<String>,
}

impl KnownKey {
    /// The place that `ssh-keygen` assumes by default.
    pub(super) fn by_default(target: &Target) -> Self {
        KnownKey { name: known_name(&target.address, target.port.unwrap_or(22)), file: None }
    }

    /// Determines the place by the user's settings, which `ssh -G` prints without a connection.
    pub(super) async fn find(target: &Target) -> Self {
        let mut command = tokio::process::Command::new(target.ssh_executable.as_deref().unwrap_or("ssh"));
        command.arg("-G").args(&target.ssh_args);
        if let Some(port) = target.port {
            command.args(["-p", &port.to_string()]);
        }
        command.arg("--").arg(&target.address);
        command.stdin(Stdio::null()).stderr(Stdio::null()).kill_on_drop(true);
        match tokio::time::timeout(Duration::from_secs(5), command.output()).await {
            Ok(Ok(output)) if output.status.success() => {
                Self::in_settings(&String::from_utf8_lossy(&output.stdout), target)
            }
            _ => Self::by_default(target),
        }
    }

    /// Finds the place in the output of `ssh -G`.
    fn in_settings(settings: &str, target: &Target) -> Self {
        let setting = |name: &str| {
            settings.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')).map(str::trim)
        };
        let port = setting("port").and_then(|port| port.parse().ok()).unwrap_or(22);
        let name = match setting("hostkeyalias") {
            Some(alias) => alias.to_owned(),
            None => known_name(setting("hostname").unwrap_or(&target.address), port),
        };
        let files = ["userknownhostsfile", "globalknownhostsfile"].into_iter().filter_map(setting);
        let file = files
            .flat_map(str::split_whitespace)
            .find(|file| KnownHosts::read(Path::new(file)).may_have(&name.to_ascii_lowercase()));
        KnownKey { name, file: file.filter(|file| !is_default(file)).map(str::to_owned) }
    }

    /// What to do if the host now has another key.
    pub(super) fn advice(&self) -> String {
        let file = self.file.as_ref().map(|file| format!("-f {} ", shlex::quote(file))).unwrap_or_default();
        format!(
            "the host's key differs from the known key; if the host was rebuilt on purpose, run ssh-keygen {file}-R {}; otherwise find out which machine has this address",
            shlex::quote(&self.name)
        )
    }
}

/// The file that `ssh-keygen` changes if it gets no other name.
fn is_default(file: &str) -> bool {
    Path::new(file) == crate::home().join(".ssh/known_hosts")
}

/// The name of a host in `known_hosts`.
fn known_name(address: &str, port: u16) -> String {
    if port == 22 { address.to_owned() } else { format!("[{address}]:{port}") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_file_that_has_the_key_is_found_by_the_settings() {
        let dir = tempfile::tempdir().unwrap();
        let path = |name: &str| dir.path().join(name).display().to_string();
        let key = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIJ36rk4cUKGKlRlLLeFgDkXbKmBBWyqGlKYHzGBbCZmo";
        std::fs::write(path("empty"), "").unwrap();
        std::fs::write(path("it's"), format!("[db1.example]:2222 {key}\n")).unwrap();
        let target = Target::local("db1".into());
        let settings = format!(
            "user root\nhostname DB1.example\nport 2222\nglobalknownhostsfile {}\nuserknownhostsfile {} {}\n",
            path("it's"),
            path("missing"),
            path("empty")
        );
        let found = KnownKey::in_settings(&settings, &target);
        assert_eq!(found, KnownKey { name: "[DB1.example]:2222".into(), file: Some(path("it's")) });
        let command = format!("run ssh-keygen -f {} -R '[DB1.example]:2222'; ", shlex::quote(&path("it's")));
        assert!(found.advice().contains(&command), "{}", found.advice());
        assert_eq!(KnownKey::in_settings("", &target), KnownKey { name: "db1".into(), file: None });
    }
}
