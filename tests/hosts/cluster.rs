//! A project and a cluster on lab hosts, and the faults of the scenarios as they happen there.

use quorate_lab::fault::{Direction, FaultTarget, Peer};
use quorate_lab::{HostSpec, Lab, UpOptions};
use std::fmt::Write as _;
use std::net::IpAddr;
use std::process::{Command, Stdio};
use std::time::Duration;
use tempfile::TempDir;

const QUORATE: &str = env!("CARGO_BIN_EXE_quorate");
const KEYS: usize = 20;

pub(crate) struct Cluster {
    lab: Lab,
    project: TempDir,
    /// The hosts of the inventory, each with the machine that it names.
    listed: Vec<(usize, usize)>,
    /// The machines whose member should still have the keys.
    whole: Vec<usize>,
    learner: Option<usize>,
}

fn address(machine: usize) -> String {
    format!("10.77.0.{}", 10 + machine)
}

/// Returns whether the command has succeeded, and all that it printed.
fn output(command: &mut Command) -> Result<(bool, String), String> {
    let output = command.stdin(Stdio::null()).output().map_err(|error| error.to_string())?;
    Ok((
        output.status.success(),
        String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned(),
    ))
}

fn demand((has_succeeded, said): (bool, String)) -> Result<String, String> {
    if has_succeeded { Ok(said) } else { Err(said) }
}

impl Cluster {
    /// Boots the hosts, one more if it `has_spare`, creates the cluster and writes the keys.
    pub(crate) fn create(number: usize, voters: usize, has_spare: bool) -> Result<Self, String> {
        let lab =
            Lab::open(&format!("s{number}-{}", std::process::id())).map_err(|error| error.to_string())?;
        let cluster = Self {
            lab: lab.with_helper([QUORATE, "lab", "helper"].map(Into::into).into()),
            project: TempDir::new().map_err(|error| error.to_string())?,
            listed: (0..voters).map(|at| (at, at)).collect(),
            whole: (0..voters).collect(),
            learner: None,
        };
        let mut copy = Command::new("cp");
        copy.current_dir(env!("CARGO_MANIFEST_DIR")).args(["-r", "playbooks", "roles", "ansible.cfg"]);
        demand(output(copy.arg(cluster.project.path()))?)?;
        let host = |at| HostSpec::new(format!("h{at}"), address(at).parse::<IpAddr>().ok());
        let hosts: Vec<HostSpec> = (0..voters + usize::from(has_spare)).map(host).collect();
        cluster.lab.up(&hosts, &UpOptions::default(), &mut |_| ()).map_err(|error| error.to_string())?;
        cluster.write_inventory()?;
        demand(cluster.quorate("play playbooks/etcd.yml")?)?;
        cluster.on(0, &format!("for i in $(seq {KEYS}); do etcdctl put /app/$i GOODGOOD || exit; done"))?;
        Ok(cluster)
    }

    fn write_inventory(&self) -> Result<(), String> {
        let mut text = "etcd:\n  vars:\n    etcd_cluster: etcd\n    \
                        etcd_extra_config: { experimental-corrupt-check-time: 5000000000 }\n  hosts:\n"
            .to_owned();
        for (host, machine) in &self.listed {
            let target = if host == machine { address(*machine) } else { format!("h{machine}") };
            let learner = self.learner == Some(*host);
            let _ = writeln!(
                text,
                "    h{host}: {{ etcd_seq: {host}, ansible_host: {target}, etcd_learner: {learner} }}"
            );
        }
        std::fs::write(self.project.path().join("inventory.yml"), text).map_err(|error| error.to_string())
    }

    pub(crate) fn quorate(&self, command: &str) -> Result<(bool, String), String> {
        let words: Vec<&str> =
            [QUORATE].into_iter().chain(command.split(' ')).chain(["-i", "inventory.yml"]).collect();
        output(self.lab.enter_command(&words).map_err(|error| error.to_string())?.current_dir(&self.project))
    }

    /// A scenario has names for all hosts, but Quorate knows those that the inventory lacks only by their addresses.
    pub(crate) fn with_addresses(&self, text: &str) -> String {
        let unlisted = (0..10).filter(|host| self.listed.iter().all(|(it, _)| it != host));
        unlisted.fold(text.to_owned(), |text, host| {
            text.replace(&format!(" h{host}"), &format!(" {}", address(host)))
        })
    }

    /// Runs a script on a machine. `etcdctl` asks only the member there.
    pub(crate) fn on(&self, machine: usize, script: &str) -> Result<String, String> {
        let script = format!(
            ". /etc/profile.d/etcdctl.sh; ETCDCTL_ENDPOINTS=https://{}:2379; {script}",
            address(machine)
        );
        let command = self.lab.ssh_command(&format!("h{machine}"), &[script]);
        demand(output(&mut command.map_err(|error| error.to_string())?)?)
    }

    /// Applies a line such as `stop h1 h2`.
    pub(crate) fn fault(&mut self, line: &str) -> Result<(), String> {
        if line == "backup" {
            demand(self.quorate("backup")?)?;
            let mut copy = Command::new("sh");
            copy.current_dir(&self.project)
                .args(["-c", "cp $(ls files/backup/etcd/*Z.db | tail -n 1) last.db"]);
            return demand(output(&mut copy)?).map(drop);
        }
        let (what, rest) = line.split_once(' ').ok_or("no host")?;
        let hosts: Vec<usize> = rest.split(' ').filter_map(|name| name[1..].parse().ok()).collect();
        let name = |at: usize| format!("h{at}");
        let lab = |result: quorate_lab::Result<()>| result.map_err(|error| error.to_string());
        match (what, hosts.as_slice()) {
            ("list", [host]) => self.listed.push((*host, *host)),
            ("list-learner", [host]) => {
                self.listed.push((*host, *host));
                self.learner = Some(*host);
            }
            ("unlist", [host]) => self.listed.retain(|(it, _)| it != host),
            ("second-name", [host, machine]) => self.listed.push((*host, *machine)),
            ("gone", [host]) => lab(self.lab.cut(&name(*host), &Peer::Everyone, Direction::Both))?,
            ("freeze", [host]) => lab(self.lab.freeze(&name(*host), &FaultTarget::Unit("etcd".into())))?,
            ("separate", [one, other]) => {
                // the leader reaches both
                let third = address(3 - one - other);
                self.on(0, &format!("ETCDCTL_ENDPOINTS={} etcdctl move-leader $(etcdctl member list | grep {third} | cut -d, -f1)", self.endpoints()))?;
                lab(self.lab.cut(&name(*one), &Peer::Host(name(*other)), Direction::Both))?;
            }
            _ => hosts.iter().try_for_each(|host| self.on(*host, script(what)).map(drop))?,
        }
        if ["gone", "lose-data", "damage", "unlist", "corrupt"].contains(&what) {
            self.whole.retain(|it| !hosts.contains(it));
        }
        // members notice a lost connection after 5 s
        std::thread::sleep(Duration::from_secs(if what == "separate" { 8 } else { 0 }));
        self.write_inventory()
    }

    fn endpoints(&self) -> String {
        self.listed
            .iter()
            .map(|(_, machine)| format!("https://{}:2379", address(*machine)))
            .collect::<Vec<_>>()
            .join(",")
    }

    /// Checks from a client's side that the hosts of the inventory are the voters, and each takes a write.
    pub(crate) fn check_members(&self) -> Result<(), String> {
        for (host, machine) in &self.listed {
            let list = self.on(*machine, "etcdctl put /try x >/dev/null && etcdctl member list")?;
            let voters: Vec<&str> = list.lines().filter(|line| line.ends_with(", false")).collect();
            if voters.len() != self.listed.len()
                || !voters.iter().any(|line| line.contains(&format!("etcd-{host},")))
            {
                return Err(format!("h{host} has the wrong members: {list}"));
            }
            self.check_keys(*machine)?;
        }
        Ok(())
    }

    /// Checks that the members which no fault has touched have all keys.
    pub(crate) fn check_data(&self) -> Result<(), String> {
        self.whole.iter().try_for_each(|machine| self.check_keys(*machine))
    }

    fn check_keys(&self, machine: usize) -> Result<(), String> {
        match self.on(machine, "etcdctl get /app/ --prefix")?.matches("GOODGOOD").count() {
            KEYS => Ok(()),
            count => Err(format!("h{machine} has {count} of {KEYS} keys")),
        }
    }
}

/// The script of a fault on one host.
fn script(fault: &str) -> &'static str {
    match fault {
        "stop" => "systemctl stop etcd",
        "lose-data" => "systemctl stop etcd; rm -r /data/etcd/member",
        "damage" => "systemctl stop etcd; dd if=/dev/zero of=/data/etcd/member/snap/db bs=4096 seek=2 count=64 conv=notrunc",
        "force-flag" => "echo 'force-new-cluster: true' >>/etc/etcd/etcd.conf",
        "corrupt" => {
            "systemctl stop etcd; LC_ALL=C sed -i s/GOODGOOD/BADDBADD/g /data/etcd/member/snap/db; systemctl start etcd
             for i in $(seq 60); do etcdctl alarm list 2>&1 | grep -q CORRUPT && exit; sleep 1; done; exit 1"
        }
        _ => "echo 'lab hosts do not know this fault'; exit 1",
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        if let Err(error) = self.lab.down() {
            assert!(std::thread::panicking(), "{error}");
        }
    }
}
