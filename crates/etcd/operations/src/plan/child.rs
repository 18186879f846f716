//! Runs a playbook of others in a process of its own, with the inventory, the login and the extra variables of the present run.
//!
//! **Invariants.** The process works under the locks of this run, and ends with it. Variables reach it in a file without a name, so
//! that none is left after a kill.

use quorate_observe::{lock, parent};
use quorate_value::{Dict, Value};
use quorate_vars::SharedVars;
use quorate_yaml::{EmitStyle, to_yaml};
use std::fs::File;
use std::io::Write as _;
use std::os::fd::AsRawFd as _;
use std::path::Path;
use std::process::Stdio;
use tokio::process::Command;

/// The files of such a process. It has to end before this is dropped.
pub(super) struct Child {
    variables: File,
    inputs: File,
}

/// Why the playbook cannot have the login of this run.
pub fn asks_for_password(shared: &SharedVars) -> Option<String> {
    let login = quorate_system::shlex::split(&shared.options.login).unwrap_or_default();
    let asked =
        login.iter().find(|word| ["-k", "-K", "-J"].contains(&word.as_str()) || word.ends_with("@prompt"))?;
    Some(format!(
        "cannot ask for a password ({asked}). Put it into a file for --connection-password-file, --become-password-file or \
         --vault-password-file"
    ))
}

/// Variables, or an inventory, for such a process.
pub(super) fn yaml(content: Dict) -> Result<String, String> {
    let style = EmitStyle { sort_keys: false, mark_unsafe: true, ..EmitStyle::default() };
    to_yaml(&Value::dict(content), &style).map_err(|error| error.to_string())
}

/// The path by which another process of the user opens a file of this one.
fn path_of(file: &File) -> String {
    format!("/proc/{}/fd/{}", std::process::id(), file.as_raw_fd())
}

impl Child {
    /// It gets the extra variables of the run, and `more`.
    pub(super) fn new(shared: &SharedVars, more: &Dict) -> Result<Self, String> {
        let mut extra = (*shared.extra).clone();
        extra.update(more);
        let text = yaml(extra)?;

        let create = || {
            let mut variables = tempfile::tempfile()?;
            variables.write_all(text.as_bytes())?;
            std::io::Result::Ok(Self { variables, inputs: tempfile::tempfile()? })
        };
        create().map_err(|error| format!("cannot write a temporary file: {error}"))
    }

    /// The lines with the files that the process has read.
    pub(super) fn inputs(&self) -> Result<String, String> {
        std::fs::read_to_string(path_of(&self.inputs))
            .map_err(|error| format!("cannot read a temporary file: {error}"))
    }

    /// The command with Ansible's output.
    pub(super) fn command(
        &self,
        shared: &SharedVars,
        playbook: &Path,
        sources: &[String],
    ) -> Result<Command, String> {
        let login = quorate_system::shlex::split(&shared.options.login).map_err(|error| error.to_string())?;

        let mut command = Command::new("/proc/self/exe");
        command.arg0("ansible-playbook").arg(playbook);
        command.args(sources.iter().map(|source| format!("--inventory={source}")));
        command.args(login).args(["-e", &format!("@{}", path_of(&self.variables))]);
        command.envs([(parent::IDENTITY, lock::identity()), (parent::INPUTS, path_of(&self.inputs))]);
        command.envs([
            ("ANSIBLE_STDOUT_CALLBACK", "default"),
            ("ANSIBLE_FORCE_COLOR", "0"),
            ("ANSIBLE_NOCOLOR", "1"),
        ]);
        command.stdin(Stdio::null()).kill_on_drop(true);
        Ok(command)
    }
}
