//! Clones git repositories.

use crate::cli::error::CommandError;
use quorate_ansible::packages::git::login::UrlLogin;
use std::path::Path;
use std::process::Command;

/// Clones a repository, and checks out a version. The login in a URL is neither in the arguments of `git` nor in the
/// clone.
pub(super) fn clone(url: &str, version: Option<&str>, into: &Path) -> Result<(), CommandError> {
    if version.is_some_and(|version| version.starts_with('-')) {
        return Err(CommandError::start(format!("'{}' is not a version", version.unwrap_or_default())));
    }
    let login = UrlLogin::of(url);
    let bare = login.as_ref().map_or(url, |login| &login.url);
    let mut command = Command::new("git");
    command.args(["clone", "--quiet", "--", bare]).arg(into);
    if let Some(login) = &login {
        command.envs(login.environment(quorate_playbook::environment("GIT_CONFIG_PARAMETERS")));
    }
    run(&mut command, &format!("git clone {bare}"))?;
    if let Some(version) = version.filter(|version| *version != "HEAD") {
        let mut checkout = Command::new("git");
        checkout.arg("-C").arg(into).args(["checkout", "--quiet", version, "--"]);
        run(&mut checkout, &format!("git checkout {version}"))?;
    }
    Ok(())
}

fn run(command: &mut Command, what: &str) -> Result<(), CommandError> {
    let output = command.stdin(std::process::Stdio::null()).output().map_err(|e| {
        CommandError::start(format!("cannot start `git`: {}", quorate_playbook::os::plain_io(&e)))
    })?;
    if output.status.success() {
        return Ok(());
    }
    let complaint = String::from_utf8_lossy(&output.stderr);
    Err(CommandError::start(format!("- command {what} failed: {}", complaint.trim())))
}
