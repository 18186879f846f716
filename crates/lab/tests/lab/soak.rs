//! Tests of the lab with real machines. `./test --soak lab` runs them as root.
#![expect(clippy::unwrap_used, reason = "helpers of tests fail by panic, as tests do")]
#![expect(clippy::print_stderr, reason = "a lab that stays is reported")]

use quorate_lab::fault::{Direction, FaultTarget, Peer, Signal};
use quorate_lab::{HostSpec, Lab, LabError, Power, UpOptions};
use std::collections::BTreeSet;
use std::fs;
use std::process::{Command, Output, Stdio};
use std::time::{Duration, Instant};

const BIN: &str = env!("CARGO_BIN_EXE_quorate-lab");

/// Removes the lab at the end of a test, even if the test fails.
struct Guard(Lab);

impl Guard {
    fn new(name: &str) -> Self {
        let lab = Lab::open(name).unwrap().with_helper(vec![BIN.into(), "helper".into()]);
        lab.down().unwrap();
        Self(lab)
    }

    fn up(&self, hosts: &[(&str, &str)]) -> quorate_lab::LabSummary {
        let specs: Vec<HostSpec> = hosts.iter().map(|(n, ip)| HostSpec::new(*n, ip.parse().ok())).collect();
        self.0.up(&specs, &UpOptions::default(), &mut |_| {}).unwrap()
    }

    fn ssh(&self, host: &str, remote: &str) -> Output {
        let mut command = self.0.ssh_command(host, &[remote]).unwrap();
        command.stdin(Stdio::null()).output().unwrap()
    }

    /// Runs a command on the host and returns its output. The test fails if the command fails.
    fn output_of(&self, host: &str, remote: &str) -> String {
        let output = self.ssh(host, remote);
        assert!(output.status.success(), "{host}: {remote}: {output:?}");
        String::from_utf8_lossy(&output.stdout).trim().to_owned()
    }

    fn pings(&self, host: &str, to: &str) -> bool {
        self.ssh(host, &format!("ping -c1 -W1 {to}")).status.success()
    }

    fn enter(&self, argv: &[&str]) -> Output {
        self.0.enter_command(argv).unwrap().stdin(Stdio::null()).output().unwrap()
    }

    fn power(&self, host: &str) -> Power {
        self.0.status().unwrap().into_iter().find(|h| h.name == host).unwrap().power
    }
}

impl Drop for Guard {
    fn drop(&mut self) {
        if let Err(e) = self.0.down() {
            eprintln!("down: {e}");
        }
    }
}

/// Everything on this machine that has the lab's name.
fn remains_of(lab: &str) -> Vec<String> {
    let mut found = Vec::new();
    let mut look = |what: &str, text: String| {
        let ours = |l: &&str| {
            l.contains(&format!("quorate-{lab}"))
                || l.contains(&format!("quorate-lab/{lab}"))
                || l.contains(&format!("labs/{lab}/"))
        };
        found.extend(text.lines().filter(ours).map(|l| format!("{what}: {l}")));
    };
    let names = |directory: &str| {
        let entries = fs::read_dir(directory).into_iter().flatten().flatten();
        entries.fold(String::new(), |text, e| text + &e.path().to_string_lossy() + "\n")
    };
    look("mount", fs::read_to_string("/proc/self/mountinfo").unwrap());
    look("netns", names("/run/netns"));
    look("run", names("/run/quorate-lab"));
    look("disk", names("/var/lib/quorate-lab/labs").replace('\n', "/\n"));
    for root in ["/sys/fs/cgroup", "/sys/fs/cgroup/unified"] {
        look("cgroup", names(&format!("{root}/quorate-lab")));
    }
    for entry in fs::read_dir("/sys/block").unwrap().flatten() {
        look("loop", fs::read_to_string(entry.path().join("loop/backing_file")).unwrap_or_default());
    }
    for entry in fs::read_dir("/proc").unwrap().flatten() {
        let cgroup = fs::read_to_string(entry.path().join("cgroup")).unwrap_or_default();
        look("process", cgroup);
    }
    found
}

/// Fails if anything of the lab is left. Waits a while, since init needs time to reap ended processes.
fn assert_gone(lab: &str) {
    eventually(|| remains_of(lab).is_empty());
    assert_eq!(remains_of(lab), [] as [String; 0]);
}

/// The user's network and host names, which no lab may change.
fn own_network() -> BTreeSet<String> {
    let mut all = BTreeSet::new();
    for args in [&["-o", "link"][..], &["-o", "addr"], &["route"], &["-6", "route"], &["rule"]] {
        let output = Command::new("ip").args(args).output().unwrap();
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        // counters of seconds are not settings
        all.extend(text.lines().map(|l| l.split("valid_lft").next().unwrap_or(l).to_owned()));
    }
    for file in ["/etc/hosts", "/etc/resolv.conf", "/etc/ssh/ssh_config", "/proc/sys/net/ipv4/ip_forward"] {
        all.insert(format!("{file}: {}", fs::read_to_string(file).unwrap_or_default()));
    }
    all
}

#[test]
#[ignore = "boots hosts, as root: ./test --soak"]
fn lab_runs_and_leaves_nothing_behind() {
    let lab = Guard::new("t-life");
    let other = Guard::new("t-other");
    let before = own_network();
    let hosts = [("n1", "10.10.10.11"), ("n2", "10.10.10.12"), ("n3", "10.10.10.13")];
    assert_eq!(lab.up(&hosts).booted, 3);
    // Another lab with the same address at the same time.
    assert_eq!(other.up(&hosts[..1]).booted, 1);

    for (name, ip) in hosts {
        assert_eq!(lab.output_of(name, "hostname"), name);
        assert_eq!(lab.output_of(ip, "systemctl is-system-running --wait"), "running");
    }
    assert!(lab.pings("n1", "n3"));
    assert!(!lab.pings("n1", "192.0.2.1"), "a lab has no way out");
    for (login, sudo) in [("admin", true), ("dba", false), ("plain", false)] {
        let output = lab.enter(&["ssh", &format!("{login}@n2"), "sudo -n id -u"]);
        assert_eq!(output.status.success(), sudo, "{login}: {output:?}");
    }
    assert!(lab.output_of("n1", "apt-get -y install hello >/dev/null 2>&1 && hello").contains("Hello"));

    // Two labs do not share files.
    lab.output_of("n1", "touch /root/mine");
    assert!(!other.ssh("n1", "test -e /root/mine").status.success());
    other.0.down().unwrap();
    assert_gone("t-other");

    // A second `up` changes nothing. A killed host keeps its disk, and a reset one gets a new disk.
    assert_eq!(lab.up(&hosts).booted, 0);
    lab.output_of("n2", "touch /root/mine");
    lab.output_of("n3", "echo kept > /root/kept");
    lab.output_of("n3", "ip addr add 10.10.10.2/24 dev eth0");
    assert!(lab.pings("n1", "10.10.10.2"));
    lab.0.kill("n3", &FaultTarget::Host, Signal::KILL).unwrap();
    assert_eq!(lab.power("n3"), Power::Off);
    assert!(!lab.pings("n1", "10.10.10.2"), "an address must not outlive its host");
    assert_eq!(lab.up(&hosts).booted, 1);
    assert_eq!(lab.output_of("n3", "cat /root/kept"), "kept");
    assert!(!lab.pings("n1", "10.10.10.2"), "a boot forgets addresses");
    lab.0.reset(&["n2".to_owned()], None, &mut |_| {}).unwrap();
    assert!(!lab.ssh("n2", "test -e /root/mine").status.success());
    assert!(lab.ssh("n1", "test -e /root/mine").status.success());

    // A host that reboots by itself returns, and its neighbours can reach it at once.
    let boot = lab.output_of("n2", "cat /proc/sys/kernel/random/boot_id");
    lab.ssh("n2", "systemctl reboot");
    let came_back = || {
        let now = lab.ssh("n2", "cat /proc/sys/kernel/random/boot_id");
        now.status.success() && String::from_utf8_lossy(&now.stdout).trim() != boot
    };
    assert!(eventually(came_back), "n2 did not boot again");
    assert!(lab.pings("n1", "n2"));

    // A host can join later, and the others can resolve its name.
    lab.up(&[("n4", "10.10.10.14")]);
    assert!(lab.pings("n1", "n4"));
    let error =
        lab.0.up(&[HostSpec::new("n4", "10.10.10.15".parse().ok())], &UpOptions::default(), &mut |_| {});
    assert!(matches!(error, Err(LabError::HostChanged { .. })));

    lab.0.down().unwrap();
    assert_gone("t-life");
    assert_eq!(own_network(), before);
    assert!(matches!(lab.0.status(), Err(LabError::NoSuchLab { .. })));
}

#[test]
#[ignore = "boots hosts, as root: ./test --soak"]
fn all_kinds_of_addresses_work() {
    let lab = Guard::new("t-address");
    let mut dual = HostSpec::new("pg_dual", "10.20.0.5".parse().ok());
    dual.extra = vec!["fd00:5::5".parse().unwrap()];
    dual.user = Some("vagrant".into());
    dual.ssh_port = Some(2222);
    let mut named = HostSpec::new("etcd1", None);
    named.aliases = vec!["etcd1.example.com".into()];
    let specs =
        [HostSpec::new("10.10.10.254", None), dual, named, HostSpec::new("six", "fd00:5::6".parse().ok())];
    let options = UpOptions { reserved: vec!["10.99.0.1".parse().unwrap()], ..UpOptions::default() };
    lab.0.up(&specs, &options, &mut |_| {}).unwrap();
    for (name, hostname) in [
        ("10.10.10.254", "node-10-10-10-254"),
        ("pg_dual", "pg-dual"),
        ("fd00:5::5", "pg-dual"),
        ("etcd1.example.com", "etcd1"),
        ("six", "six"),
        ("fd00:5::6", "six"),
    ] {
        let output = lab.enter(&["ssh", name, "hostname"]);
        assert_eq!(String::from_utf8_lossy(&output.stdout).trim(), hostname, "{name}: {output:?}");
    }
    assert!(lab.enter(&["ssh", "-p", "2222", "vagrant@pg_dual", "sudo -n true"]).status.success());
    assert!(lab.pings("10.10.10.254", "pg_dual"), "subnets reach each other");
    assert!(lab.pings("six", "fd00:5::5"));
    lab.output_of("etcd1", "ip addr add 10.99.0.1/32 dev eth0");
    assert!(lab.pings("pg_dual", "10.99.0.1"), "a virtual address outside every subnet");
    assert!(lab.enter(&["ssh", "-o", "StrictHostKeyChecking=no", "10.99.0.1", "true"]).status.success());
}

#[test]
#[ignore = "boots hosts, as root: ./test --soak"]
fn faults_work_and_can_be_removed() {
    let lab = Guard::new("t-fault");
    lab.up(&[("n1", "10.10.10.11"), ("n2", "10.10.10.12"), ("n3", "10.10.10.13")]);
    let n2 = || Peer::Host("n2".into());

    // A cut between two hosts, in both directions.
    lab.0.cut("n1", &n2(), Direction::Both).unwrap();
    assert!(!lab.pings("n1", "n2") && !lab.pings("n2", "n1"));
    assert!(lab.pings("n1", "n3") && lab.pings("n3", "n2"));
    lab.0.heal(None).unwrap();
    // if a neighbour did not answer, the kernel tries again once a second
    assert!(eventually(|| lab.pings("n1", "n2")));

    // In one direction: packets from n2 do not arrive at n1, but packets from n1 arrive at n2.
    lab.0.cut("n1", &n2(), Direction::In).unwrap();
    let arrives = |from: &str, to: &str, ip: &str| {
        let listener =
            lab.0.ssh_command(to, &["timeout 3 nc -lu -W1 9999"]).unwrap().stdout(Stdio::piped()).spawn();
        let listener = listener.unwrap();
        std::thread::sleep(Duration::from_millis(700));
        lab.ssh(from, &format!("for i in 1 2 3; do echo hello | nc -u -q0 {ip} 9999; sleep 0.1; done"));
        String::from_utf8_lossy(&listener.wait_with_output().unwrap().stdout).contains("hello")
    };
    assert!(arrives("n1", "n2", "10.10.10.12"));
    assert!(!arrives("n2", "n1", "10.10.10.11"));
    lab.0.heal(Some("n1")).unwrap();
    assert!(arrives("n2", "n1", "10.10.10.11"));

    // A cut from all others, including the controller.
    lab.0.cut("n3", &Peer::Everyone, Direction::Both).unwrap();
    assert!(!lab.pings("n1", "n3"));
    assert!(!lab.enter(&["ssh", "-o", "ConnectTimeout=2", "n3", "true"]).status.success());
    assert_eq!(lab.0.status().unwrap()[2].faults, ["cut from everyone"]);
    lab.0.heal(Some("n3")).unwrap();
    assert!(lab.ssh("n3", "true").status.success());

    // A delay in both directions.
    lab.0.delay("n2", 40).unwrap();
    let round_trip = || {
        let text = lab.output_of("n1", "ping -c3 -i0.2 n2 | tail -1");
        text.split('/')
            .nth(3)
            .and_then(|min| min.split('=').next_back()?.trim().parse::<f64>().ok())
            .unwrap_or(-1.0)
    };
    let late = round_trip();
    assert!((80.0..120.0).contains(&late), "{late} ms");
    lab.0.heal(None).unwrap();
    assert!(round_trip() < 20.0);

    // Frozen: the kernel answers, but the program does not.
    lab.output_of("n1", "systemctl start etcd");
    let healthy = "curl -s -m 1 http://127.0.0.1:2379/health";
    assert!(eventually(|| lab.ssh("n1", healthy).status.success()));
    lab.0.freeze("n1", &FaultTarget::Unit("etcd".into())).unwrap();
    assert!(!lab.ssh("n1", healthy).status.success());
    lab.0.thaw("n1", &FaultTarget::Unit("etcd.service".into())).unwrap();
    assert!(lab.ssh("n1", healthy).status.success());
    lab.0.freeze("n1", &FaultTarget::Process("etcd".into())).unwrap();
    assert!(!lab.ssh("n1", healthy).status.success());
    lab.0.freeze("n2", &FaultTarget::Host).unwrap();
    assert_eq!(lab.power("n2"), Power::Frozen);
    assert!(lab.pings("n1", "n2"));
    lab.0.heal(None).unwrap();
    assert!(lab.ssh("n1", healthy).status.success());
    assert!(lab.ssh("n2", "true").status.success());

    // A full disk.
    assert!(lab.0.fill("n1", "/var/lib/etcd").unwrap() > 1 << 30);
    let write = "dd if=/dev/zero of=/root/file bs=64k count=1 conv=fsync";
    let full = lab.ssh("n1", write);
    assert!(String::from_utf8_lossy(&full.stderr).contains("No space left"), "{full:?}");
    assert!(lab.ssh("n3", write).status.success(), "only n1's disk is full");
    lab.0.heal(Some("n1")).unwrap();
    assert!(lab.ssh("n1", write).status.success());
    // A symbolic link cannot lead out of the host.
    lab.output_of("n1", "ln -s /run/quorate-lab /root/out");
    assert!(lab.0.fill("n1", "/root/out").is_err());
    lab.0.heal(None).unwrap();

    // A wrong clock: for running programs, for new ones, and after a reboot, but only on this host.
    let ahead = |host: &str| lab.output_of(host, "date +%s").parse::<i64>().unwrap() - now();
    lab.ssh("n1", "nohup python3 -uc 'import time\nwhile 1: print(int(time.time())); time.sleep(0.1)' >/root/t 2>&1 </dev/null &");
    lab.0.clock("n1", 86_400_000).unwrap();
    let near = |got: i64, wanted: i64| assert!((got - wanted).abs() <= 3, "{got} and not {wanted}");
    near(ahead("n1"), 86_400);
    near(ahead("n2"), 0);
    near(lab.output_of("n1", "sleep 0.5; tail -1 /root/t").parse::<i64>().unwrap() - now(), 86_400);
    lab.0.clock("n1", -1500).unwrap();
    near(ahead("n1"), -2);
    lab.0.kill("n1", &FaultTarget::Host, Signal::KILL).unwrap();
    lab.up(&[("n1", "10.10.10.11")]);
    assert!(eventually(|| ahead("n1") < 0));
    lab.0.heal(None).unwrap();
    near(ahead("n1"), 0);
    assert!(
        !lab.output_of("n1", "cat /proc/[0-9]*/status")
            .lines()
            .any(|l| l.starts_with("TracerPid") && !l.ends_with("\t0"))
    );

    // Killed: systemd restarts a unit according to its unit file, a process is killed by name, and an unknown name is
    // an error.
    lab.output_of("n1", "systemctl start cron");
    let pid = lab.output_of("n1", "systemctl show -P MainPID cron");
    assert_eq!(lab.0.kill("n1", &FaultTarget::Unit("cron".into()), "TERM".parse().unwrap()).unwrap(), 1);
    assert!(eventually(|| lab.output_of("n1", "systemctl show -P MainPID cron") != pid));
    let missing = lab.0.kill("n1", &FaultTarget::Process("nosuch".into()), Signal::KILL);
    assert!(matches!(missing, Err(LabError::NothingRuns { .. })));
    assert!(matches!(lab.0.freeze("n9", &FaultTarget::Host), Err(LabError::NoSuchHost { .. })));

    lab.0.down().unwrap();
    assert_gone("t-fault");
}

#[test]
#[ignore = "boots hosts, as root: ./test --soak"]
fn clock_of_a_busy_program_with_signals_is_restored() {
    let lab = Guard::new("t-clock");
    lab.up(&[("n1", "10.10.10.11")]);
    // It reads the time without a pause and is often interrupted, and tells the time to whoever reads the pipe.
    let program = "
import os, signal, time
signal.signal(signal.SIGALRM, signal.SIG_IGN)
signal.setitimer(signal.ITIMER_REAL, 0.0005, 0.0005)
while True:
    for _ in range(1000): time.time()
    if os.path.exists('/root/pipe'):
        with open('/root/pipe', 'w') as pipe:
            os.remove('/root/pipe')
            print(int(time.time()), file=pipe)";
    lab.output_of("n1", &format!("nohup python3 -c \"{program}\" >/dev/null 2>&1 </dev/null &"));
    let days_ahead = || {
        let time = lab.output_of("n1", "mkfifo /root/pipe && timeout 60 cat /root/pipe");
        (time.parse::<i64>().unwrap() - now() + 43_200).div_euclid(86_400)
    };
    for round in 0..10 {
        lab.0.clock("n1", 86_400_000).unwrap();
        assert_eq!(days_ahead(), 1, "round {round}");
        lab.0.heal(None).unwrap();
        assert_eq!(days_ahead(), 0, "round {round}");
    }
}

#[test]
#[ignore = "boots hosts, as root: ./test --soak"]
fn up_and_down_can_be_repeated_after_a_kill_at_any_moment() {
    let lab = Guard::new("t-kill");
    let arguments = ["-n", "t-kill", "up", "--host", "n1=10.10.10.11", "--host", "n2=10.10.10.12"];
    let mut rest = 0x2545_f491_4f6c_dd1d_u64;
    let mut within = |limit: u64| {
        rest ^= rest << 13;
        rest ^= rest >> 7;
        rest ^= rest << 17;
        Duration::from_millis(rest % limit)
    };
    for _ in 0..8 {
        for arguments in [&arguments[..], &["-n", "t-kill", "down"]] {
            let mut child = Command::new(BIN)
                .args(arguments)
                .stdout(Stdio::null())
                .stderr(Stdio::null())
                .spawn()
                .unwrap();
            std::thread::sleep(within(700));
            child.kill().unwrap();
            child.wait().unwrap();
        }
    }
    lab.up(&[("n1", "10.10.10.11"), ("n2", "10.10.10.12")]);
    assert!(lab.pings("n1", "n2"));
    lab.0.down().unwrap();
    assert_gone("t-kill");
    lab.0.down().unwrap();
}

#[test]
#[ignore = "boots hosts, as root: ./test --soak"]
fn without_root_nothing_changes_and_the_error_suggests_sudo() {
    // the program is copied to a place where any user may run it
    let copy = std::env::temp_dir().join(format!("quorate-lab-test-{}", std::process::id()));
    fs::copy(BIN, &copy).unwrap();
    let output = Command::new("setpriv")
        .args(["--reuid", "65534", "--regid", "65534", "--clear-groups"])
        .arg(&copy)
        .args(["-n", "t-noroot", "up", "--host", "n1=10.10.10.11"])
        .output()
        .unwrap();
    fs::remove_file(&copy).unwrap();
    let text = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(!output.status.success() && text.contains("needs root") && text.contains("sudo"), "{text}");
    assert_gone("t-noroot");
}

fn now() -> i64 {
    std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap().as_secs() as i64
}

fn eventually(mut holds: impl FnMut() -> bool) -> bool {
    let end = Instant::now() + Duration::from_secs(20);
    while Instant::now() < end {
        if holds() {
            return true;
        }
        std::thread::sleep(Duration::from_millis(200));
    }
    false
}
