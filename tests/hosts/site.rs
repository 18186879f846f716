//! Lab hosts and a project with the shipped playbooks. A check that fails panics with its line and with what was printed.

use quorate_lab::fault::{Direction, Peer};
use quorate_lab::{HostSpec, Lab, UpOptions};
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicUsize, Ordering};
use tempfile::TempDir;

pub(crate) fn address(host: usize) -> String {
    format!("10.77.0.{}", 10 + host)
}

/// `QUORATE` is another program than the one that is built.
fn program() -> PathBuf {
    std::env::var_os("QUORATE").unwrap_or(env!("CARGO_BIN_EXE_quorate").into()).into()
}

/// How a command has ended, and both of its streams.
#[derive(Debug)]
pub(crate) struct Output {
    command: String,
    has_succeeded: bool,
    pub(crate) text: String,
}

impl Output {
    fn of(command: &str, process: &mut Command) -> Self {
        let output = process.stdin(Stdio::null()).output().expect("bash and ssh");
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        Self { command: command.to_owned(), has_succeeded: output.status.success(), text }
    }

    #[track_caller]
    fn check(self, holds: bool, otherwise: &str) -> Self {
        assert!(holds, "{}\n`{}` {otherwise}", self.text, self.command);
        self
    }

    #[track_caller]
    pub(crate) fn succeeds(self) -> Self {
        let holds = self.has_succeeded;
        self.check(holds, "has failed")
    }

    #[track_caller]
    pub(crate) fn fails(self) -> Self {
        let holds = !self.has_succeeded;
        self.check(holds, "has not failed")
    }
}

pub(crate) struct Site {
    pub(crate) lab: Lab,
    project: TempDir,
}

impl Site {
    /// Boots hosts with these names, at the addresses from `address(0)` on.
    pub(crate) fn with_names(names: impl Iterator<Item = String>) -> Self {
        static COUNT: AtomicUsize = AtomicUsize::new(0);
        let name = format!("s{}-{}", COUNT.fetch_add(1, Ordering::Relaxed), std::process::id());
        let helper = [program().into(), "lab".into(), "helper".into()];
        let hosts: Vec<HostSpec> =
            names.enumerate().map(|(at, name)| HostSpec::new(name, address(at).parse().ok())).collect();
        let site = Self {
            lab: Lab::open(&name).expect("a lab").with_helper(helper.into()),
            project: TempDir::new().expect("a folder"),
        };
        site.lab.up(&hosts, &UpOptions::default(), &mut |_| ()).expect("hosts that boot");
        site.here(r#"cp "$SOURCE/ansible.cfg" ."#);
        site
    }

    pub(crate) fn write(&self, file: &str, text: &str) {
        std::fs::write(self.project.path().join(file), text).expect("a file of the project");
    }

    /// A script on the controller: in the project, and in the network of the lab.
    fn command(&self, script: &str) -> Command {
        let mut command = self.lab.enter_command(&["bash", "-c", script]).expect("a lab that runs");
        let programs = program().parent().expect("a folder").display().to_string();
        command.env("PATH", format!("{programs}:{}", std::env::var("PATH").unwrap_or_default()));
        command.env("SOURCE", env!("CARGO_MANIFEST_DIR")).current_dir(self.project.path());
        command
    }

    pub(crate) fn try_here(&self, script: &str) -> Output {
        Output::of(script, &mut self.command(script))
    }

    /// Runs a script on the controller, up to the first command that fails.
    #[track_caller]
    pub(crate) fn here(&self, script: &str) -> Output {
        self.try_here(&format!("set -e; {script}")).succeeds()
    }

    #[track_caller]
    pub(crate) fn on(&self, host: &str, script: &str) -> Output {
        let words = [format!("[ ! -e /etc/profile.d/etcdctl.sh ] || . /etc/profile.d/etcdctl.sh; {script}")];
        let mut command = self.lab.ssh_command(host, &words).expect("a host of the lab");
        Output::of(&format!("{host}: {script}"), &mut command).succeeds()
    }

    /// Cuts a host off from all others, and from the controller.
    pub(crate) fn cut(&self, host: &str) {
        self.lab.cut(host, &Peer::Everyone, Direction::Both).expect("a host");
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        if let Err(error) = self.lab.down() {
            assert!(std::thread::panicking(), "{error}");
        }
    }
}
