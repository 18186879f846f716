//! Lab hosts and a project with the shipped playbooks. A check that fails panics with its line and with what was printed.
//!
//! In commands, inventories and patterns, `$A` to `$F` stand for the addresses of the hosts.

use quorate_lab::fault::{Direction, Peer};
use quorate_lab::{HostSpec, Lab, UpOptions};
use regex::Regex;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicUsize, Ordering};
use tempfile::TempDir;

/// The variables of a cluster that no run may purge.
pub(crate) const SAFE: &str = "etcd_safeguard: true";

const NAMES: [&str; 6] = ["$A", "$B", "$C", "$D", "$E", "$F"];

pub(crate) fn address(host: usize) -> String {
    format!("10.77.0.{}", 10 + host)
}

fn expand(text: &str) -> String {
    NAMES.iter().enumerate().fold(text.to_owned(), |text, (at, name)| text.replace(name, &address(at)))
}

/// `QUORATE` is another program than the one that is built.
fn program() -> PathBuf {
    std::env::var_os("QUORATE").unwrap_or(env!("CARGO_BIN_EXE_quorate").into()).into()
}

/// How a command has ended, and both of its streams.
#[derive(Debug)]
pub(crate) struct Output {
    command: String,
    pub(crate) has_succeeded: bool,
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

    /// The number of matches of a regular expression, in which `^` and `$` are the ends of a line.
    pub(crate) fn count(&self, pattern: &str) -> usize {
        Regex::new(&format!("(?m){}", expand(pattern))).expect("a pattern").find_iter(&self.text).count()
    }

    #[track_caller]
    pub(crate) fn says(self, pattern: &str) -> Self {
        let holds = self.count(pattern) > 0;
        self.check(holds, &format!("does not say: {pattern}"))
    }

    #[track_caller]
    pub(crate) fn lacks(self, pattern: &str) -> Self {
        let holds = self.count(pattern) == 0;
        self.check(holds, &format!("says: {pattern}"))
    }

    pub(crate) fn trimmed(&self) -> String {
        self.text.trim().to_owned()
    }
}

pub(crate) struct Site {
    pub(crate) lab: Lab,
    project: TempDir,
}

impl Site {
    /// Boots hosts with these names, at the addresses from `$A` on.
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
        site.here(r#"cp -r "$SOURCE/playbooks" "$SOURCE/roles" "$SOURCE/ansible.cfg" ."#);
        site
    }

    /// Boots so many hosts, which are named by their addresses.
    pub(crate) fn boot(hosts: usize) -> Self {
        Self::with_names((0..hosts).map(address))
    }

    /// Boots the hosts, and creates a cluster on the first three, with 20 keys below `/app/`.
    #[track_caller]
    pub(crate) fn with_cluster(hosts: usize, vars: &str) -> Self {
        let site = Self::boot(hosts);
        site.list("$A $B $C", vars);
        site.play("etcd");
        site.put("/app/", 20);
        site
    }

    pub(crate) fn folder(&self) -> &Path {
        self.project.path()
    }

    pub(crate) fn write(&self, file: &str, text: &str) {
        std::fs::write(self.folder().join(file), expand(text)).expect("a file of the project");
    }

    /// Sets the hosts of the cluster, such as `$A $D;etcd_learner=true`, and its variables.
    pub(crate) fn list(&self, hosts: &str, vars: &str) {
        let mut text = format!("etcd:\n  vars: {{ etcd_cluster: etcd, {vars} }}\n  hosts:\n");
        for entry in hosts.split(' ') {
            let (host, own) = entry.split_once(';').unwrap_or((entry, ""));
            let number = 10 + NAMES.iter().position(|it| *it == host).expect("one of the hosts");
            let own = own.replace('=', ": ").replace(';', ", ");
            let _ = writeln!(text, "    {host}: {{ etcd_seq: {number}, {own} }}");
        }
        let groups = std::fs::read_to_string(self.folder().join("groups")).unwrap_or_default();
        self.write("inventory.yml", &(text + &groups));
    }

    /// Sets the other groups of the inventories that [`Site::list`] writes from now on.
    pub(crate) fn add_groups(&self, groups: &str) {
        self.write("groups", groups);
    }

    /// A script on the controller: in the project, and in the network of the lab.
    pub(crate) fn command(&self, script: &str) -> Command {
        let mut command = self.lab.enter_command(&["bash", "-c", &expand(script)]).expect("a lab that runs");
        let programs = program().parent().expect("a folder").display().to_string();
        command.env("PATH", format!("{programs}:{}", std::env::var("PATH").unwrap_or_default()));
        command.env("SOURCE", env!("CARGO_MANIFEST_DIR")).current_dir(self.folder());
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

    pub(crate) fn try_on(&self, host: &str, script: &str) -> Output {
        let words =
            [expand(&format!("[ ! -e /etc/profile.d/etcdctl.sh ] || . /etc/profile.d/etcdctl.sh; {script}"))];
        let mut command = self.lab.ssh_command(&expand(host), &words).expect("a host of the lab");
        Output::of(&format!("{host}: {script}"), &mut command)
    }

    /// Runs a script on hosts, one after another. Returns the output of the last.
    #[track_caller]
    pub(crate) fn on(&self, hosts: &str, script: &str) -> Output {
        let (earlier, last) = hosts.rsplit_once(' ').unwrap_or(("", hosts));
        for host in earlier.split_whitespace() {
            self.try_on(host, script).succeeds();
        }
        self.try_on(last, script).succeeds()
    }

    /// The command line of a shipped playbook with its options, such as `etcd-add -l $D`.
    pub(crate) fn command_line(line: &str) -> String {
        let (playbook, options) = line.split_once(' ').unwrap_or((line, ""));
        format!("quorate play playbooks/{playbook}.yml -i inventory.yml {options}")
    }

    pub(crate) fn try_play(&self, line: &str) -> Output {
        self.try_here(&Self::command_line(line))
    }

    #[track_caller]
    pub(crate) fn play(&self, line: &str) -> Output {
        self.try_play(line).succeeds()
    }

    #[track_caller]
    pub(crate) fn changes_nothing(&self, line: &str) -> Output {
        self.play(line).says("failed=0").lacks("changed=[1-9]")
    }

    /// The playbook succeeds, and changes nothing when it runs again.
    #[track_caller]
    pub(crate) fn play_twice(&self, line: &str) -> Output {
        self.play(line);
        self.changes_nothing(line)
    }

    #[track_caller]
    pub(crate) fn refuses(&self, line: &str, pattern: &str) {
        self.try_play(line).fails().says(pattern).lacks("changed=[1-9]");
    }

    /// Kills the controller up to so many milliseconds after it has begun this task.
    #[track_caller]
    pub(crate) fn kill_at(&self, line: &str, task: &str, delay: u32) {
        let (run, seconds) = (Self::command_line(line), f64::from(delay) / 1000.0);
        let script = format!(
            ": >cut.out; {run} >cut.out 2>&1 & p=$!
             until grep -q 'TASK .*{task}' cut.out; do kill -0 $p || break; sleep 0.05; done
             sleep {seconds}; kill -9 $p; wait $p; cat cut.out"
        );
        self.try_here(&script).says(&format!("TASK .*{task}"));
    }

    /// Cuts a host off from all others, and from the controller.
    pub(crate) fn cut(&self, host: &str) {
        self.lab.cut(&expand(host), &Peer::Everyone, Direction::Both).expect("a host");
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        if let Err(error) = self.lab.down() {
            assert!(std::thread::panicking(), "{error}");
        }
    }
}
