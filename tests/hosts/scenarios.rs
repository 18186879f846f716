//! The scenarios of `crates/etcd/planner/tests/scenarios/hosts.txt` on hosts: the commands must carry out the steps that the
//! simulator has recorded, and give the same advice.

use crate::site::{Site, address};
use quorate_lab::fault::{Direction, FaultTarget, Peer};
use std::fmt::Write as _;
use std::time::Duration;

const KEYS: usize = 20;

/// The name and the text of each scenario.
pub(crate) fn all() -> impl Iterator<Item = (&'static str, &'static str)> {
    let text = include_str!("../../crates/etcd/planner/tests/scenarios/hosts.txt");
    text.split("\n=== ").skip(1).filter_map(|it| it.split_once('\n'))
}

pub(crate) fn replay(text: &str) {
    let mut lines = text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')).peekable();
    let voters =
        lines.next().and_then(|line| line.strip_prefix("cluster ")?.parse().ok()).expect("a cluster");
    let mut cluster = Cluster::create(voters, text.contains("\nlist"));
    let mut is_healthy = false;
    while let Some(line) = lines.next() {
        let recorded: Vec<&str> =
            std::iter::from_fn(|| lines.next_if(|it| it.starts_with(' '))).map(str::trim).collect();
        if line.starts_with("quorate ") {
            cluster.check_command(line, &recorded);
        } else {
            cluster.fault(line);
        }
        is_healthy = line == "quorate status" && recorded.is_empty();
    }
    if is_healthy {
        cluster.check_members();
    }
    cluster.whole.iter().for_each(|machine| cluster.check_keys(*machine));
}

struct Cluster {
    site: Site,
    /// The hosts of the inventory, each with the machine that it names.
    listed: Vec<(usize, usize)>,
    /// The machines whose member should still have the keys.
    whole: Vec<usize>,
    learner: Option<usize>,
}

impl Cluster {
    /// Boots the hosts, one more if it `has_spare`, creates the cluster and writes the keys.
    fn create(voters: usize, has_spare: bool) -> Self {
        let cluster = Self {
            site: Site::with_names((0..voters + usize::from(has_spare)).map(|at| format!("h{at}"))),
            listed: (0..voters).map(|at| (at, at)).collect(),
            whole: (0..voters).collect(),
            learner: None,
        };
        cluster.write_inventory();
        cluster.site.here("quorate play playbooks/etcd.yml -i inventory.yml");
        cluster.on(0, &format!("for i in $(seq {KEYS}); do etcdctl put /app/$i GOODGOOD || exit; done"));
        cluster
    }

    fn write_inventory(&self) {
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
        self.site.write("inventory.yml", &text);
    }

    /// A scenario has names for all hosts, but Quorate knows those that the inventory lacks only by their addresses.
    fn with_addresses(&self, text: &str) -> String {
        let unlisted = (0..10).filter(|host| self.listed.iter().all(|(it, _)| it != host));
        unlisted.fold(text.to_owned(), |text, host| {
            text.replace(&format!(" h{host}"), &format!(" {}", address(host)))
        })
    }

    /// Runs a script on a machine. `etcdctl` asks only the member there.
    #[track_caller]
    fn on(&self, machine: usize, script: &str) -> String {
        let script = format!("ETCDCTL_ENDPOINTS=https://{}:2379; {script}", address(machine));
        self.site.on(&format!("h{machine}"), &script).text
    }

    /// Runs a command, and compares its steps, its status, its reasons and its advice with the recorded lines.
    fn check_command(&self, command: &str, recorded: &[&str]) {
        let run = self.site.try_here(&format!("{} -i inventory.yml", self.with_addresses(command)));
        let flat = run.text.split_whitespace().collect::<Vec<_>>().join(" ");
        let (mut steps, mut has_problem) = (Vec::new(), false);
        for line in recorded.iter().filter(|line| !line.starts_with("note: ")) {
            let words = match (line.strip_prefix("refused: "), line.find(": quorate ")) {
                (_, Some(at)) if line.starts_with("next") => &line[at + 2..],
                (Some(reason), _) => reason,
                _ if command == "quorate status" => line,
                _ => {
                    steps.push(*line);
                    continue;
                }
            };
            has_problem = true;
            assert!(
                flat.contains(&self.with_addresses(words)),
                "{}\n`{command}` does not say: {words}",
                run.text
            );
        }
        let step = |line| str::strip_prefix(line, "step ")?.split_once(": ").map(|(_, title)| title);
        let done: Vec<&str> = run.text.lines().filter_map(step).collect();
        assert_eq!(done, steps, "{}\nthe steps of `{command}`", run.text);
        if has_problem {
            run.fails()
        } else {
            run.succeeds()
        };
    }

    /// Applies a line such as `stop h1 h2`.
    fn fault(&mut self, line: &str) {
        let (what, rest) = line.split_once(' ').unwrap_or((line, ""));
        let hosts: Vec<usize> = rest.split_whitespace().filter_map(|name| name[1..].parse().ok()).collect();
        let name = |at: usize| format!("h{at}");
        match (what, hosts.as_slice()) {
            ("backup", []) => {
                self.site.here(
                    "quorate backup -i inventory.yml; cp $(ls files/backup/etcd/*Z.db | tail -n 1) last.db",
                );
            }
            ("list", [host]) => self.listed.push((*host, *host)),
            ("list-learner", [host]) => {
                self.listed.push((*host, *host));
                self.learner = Some(*host);
            }
            ("unlist", [host]) => self.listed.retain(|(it, _)| it != host),
            ("second-name", [host, machine]) => self.listed.push((*host, *machine)),
            ("gone", [host]) => self.site.cut(&name(*host)),
            ("freeze", [host]) => {
                self.site.lab.freeze(&name(*host), &FaultTarget::Unit("etcd".into())).expect("a unit");
            }
            ("separate", [one, other]) => {
                // the leader reaches both
                self.site.here(&format!(
                    "quorate run h0 -i inventory.yml -m etcd_leader -a to=h{}",
                    3 - one - other
                ));
                self.site
                    .lab
                    .cut(&name(*one), &Peer::Host(name(*other)), Direction::Both)
                    .expect("two hosts");
                // members notice a lost connection after 5 s
                std::thread::sleep(Duration::from_secs(8));
            }
            _ => hosts.iter().for_each(|host| drop(self.on(*host, script(what)))),
        }
        if ["gone", "lose-data", "damage", "unlist", "corrupt"].contains(&what) {
            self.whole.retain(|it| !hosts.contains(it));
        }
        self.write_inventory();
    }

    /// Checks from a client's side that the hosts of the inventory are the voters, and each takes a write.
    fn check_members(&self) {
        for (host, machine) in &self.listed {
            let list = self.on(*machine, "etcdctl put /try x >/dev/null && etcdctl member list");
            let voters: Vec<&str> = list.lines().filter(|line| line.ends_with(", false")).collect();
            let is_voter = voters.iter().any(|line| line.contains(&format!("etcd-{host},")));
            assert!(is_voter && voters.len() == self.listed.len(), "h{host} has the wrong members: {list}");
            self.check_keys(*machine);
        }
    }

    fn check_keys(&self, machine: usize) {
        let keys = self.on(machine, "etcdctl get /app/ --prefix").matches("GOODGOOD").count();
        assert_eq!(keys, KEYS, "the keys of h{machine}");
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
