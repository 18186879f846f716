//! Runs one schedule after another on a lab that is up, and checks the invariants at the end of each.
//!
//! **Invariants.** No acknowledged write is lost, and no read is stale. No client waits for long while at most one host
//! has a fault. After the faults have ended, the same command and then `etcd-sync.yml` succeed. Then the member list
//! matches the inventory, and no etcd runs on another host.

use crate::client::{History, now};
use crate::schedule::{Fault, HOSTS, Kind, Operation, Schedule, Shape};
use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

/// Maximum wait of a client in milliseconds while at most one host has a fault and no other member is being restarted:
/// an election, and twice the client's timeout for an endpoint that does not answer.
const MAX_WAIT: u64 = 12_000;
/// If a fault begins while another member is being restarted, the cluster has no quorum until the fault ends. This is
/// the maximum wait of a client after that, in milliseconds.
const MAX_WAIT_AFTER_FAULT: u64 = 20_000;
/// Maximum time until a run ends after the last fault has ended.
const MAX_RUN_TIME: Duration = Duration::from_secs(150);

/// Changes members as if they were set up manually: flags in the unit, certificates and data in other directories.
const BY_HAND: &str = r#"set -e
systemctl stop etcd
conf() { sed -n "s/^$1: *//p" /etc/etcd/etcd.conf; }
mkdir -p /srv/hand; cp -a /etc/etcd/*.crt /etc/etcd/*.key /srv/hand/ 2>/dev/null || true
cat >/etc/systemd/system/etcd.service <<UNIT
[Service]
Type=notify
User=etcd
Restart=on-failure
ExecStart=/usr/bin/etcd --name=$(conf name) --data-dir=/data/hand --listen-client-urls=$(conf listen-client-urls) --listen-peer-urls=$(conf listen-peer-urls) --advertise-client-urls=$(conf advertise-client-urls) $(
  [ ! -e /srv/hand/server.crt ] || for port in "" peer-; do
    echo "--${port}client-cert-auth --${port}trusted-ca-file=/srv/hand/ca.crt --${port}cert-file=/srv/hand/server.crt --${port}key-file=/srv/hand/server.key"
  done | tr "\n" " ")
[Install]
WantedBy=multi-user.target
UNIT
mv /data/etcd /data/hand
rm -rf /etc/etcd /run/etcd
systemctl daemon-reload
systemctl start --no-block etcd
"#;

struct Trial<'a> {
    quorate: &'a Path,
    lab: &'a str,
    dir: PathBuf,
    pki: PathBuf,
    /// The shape of the current cluster.
    shape: Shape,
}

pub(crate) fn run(quorate: &Path, lab: &str, dir: &Path, seeds: &[u64]) -> Result<(), String> {
    let mut schedules: Vec<Schedule> = seeds.iter().copied().map(Schedule::of).collect();
    // schedules of the same shape run one after another, because each change of the shape needs a new cluster
    schedules.sort_by_key(|schedule| schedule.shape);
    let Some(largest) = schedules.iter().map(|schedule| schedule.shape).max() else { return Ok(()) };
    let mut trial = Trial { quorate, lab, dir: dir.to_owned(), pki: dir.join("files/pki"), shape: largest };
    trial.inventory("all", &largest.hosts(), &[])?;
    let (mut failed, mut fresh) = (Vec::new(), true);
    let mut worst = (0, 0);
    for schedule in schedules {
        let seed = schedule.seed;
        let began = Instant::now();
        if fresh || trial.shape != schedule.shape {
            trial.shape = schedule.shape;
            trial.create()?;
        }
        match trial.run_schedule(&schedule) {
            Ok(history) => {
                // the roles have set up the members that were removed and added again, so the cluster is no longer a
                // manual one
                let members = schedule.shape.members();
                fresh =
                    schedule.shape.foreign && !schedule.operation.removes_for_a_while(&members).is_empty();
                if history.longest > worst.0 {
                    worst = (history.longest, seed);
                }
                println!(
                    "PASS {seed}: {schedule} ({} s; {} writes, {} reads, longest wait {} ms)",
                    began.elapsed().as_secs(),
                    history.acknowledged.len(),
                    history.reads,
                    history.longest
                );
            }
            Err(why) => {
                fresh = true;
                println!("FAIL {seed}: {schedule} ({} s)", began.elapsed().as_secs());
                for line in why.lines() {
                    println!("     {line}");
                }
                failed.push(seed);
            }
        }
    }
    println!(
        "\n{} schedules, {} failed{}; no wait was longer than {} ms (seed {})",
        seeds.len(),
        failed.len(),
        if failed.is_empty() { String::new() } else { format!(" ({failed:?})") },
        worst.0,
        worst.1
    );
    if failed.is_empty() { Ok(()) } else { Err("each fails again by its seed: tests/chaos/run SEED".into()) }
}

impl Trial<'_> {
    fn command(&self, words: &[&str]) -> Command {
        let mut command = Command::new(self.quorate);
        command.current_dir(&self.dir).stdin(Stdio::null()).args(words);
        command
    }

    /// Runs `quorate lab WORDS` and returns its output. A failure may be ignored, for example if there is no process to
    /// kill.
    fn lab(&self, words: &[&str]) -> Result<String, String> {
        let (verb, rest) = words.split_first().ok_or("no words")?;
        let output = self.command(&["lab", verb, "-n", self.lab]).args(rest).output();
        let output = output.map_err(|error| error.to_string())?;
        let text =
            String::from_utf8_lossy(&output.stdout).into_owned() + &String::from_utf8_lossy(&output.stderr);
        if output.status.success() { Ok(text) } else { Err(text) }
    }

    /// Writes an inventory file. `ours` has the members that the roles have set up in a cluster that was set up
    /// manually.
    fn inventory(&self, name: &str, hosts: &[usize], ours: &[usize]) -> Result<(), String> {
        let mut text = String::from("etcd:\n  hosts:\n");
        for host in hosts {
            let keep = self.shape.foreign && !ours.contains(host) && *host != self.shape.spare();
            let _ = writeln!(text, "    {}: {{ etcd_seq: {}, etcd_keep: {keep} }}", HOSTS[*host], host + 1);
        }
        let _ = writeln!(
            text,
            "  vars: {{ etcd_cluster: etcd, etcd_safeguard: true, etcd_tls: {}, etcd_data: {} }}",
            !self.shape.plain,
            self.data()
        );
        fs::write(self.dir.join(name), text).map_err(|error| format!("{name}: {error}"))
    }

    /// Starts a playbook or another command in the lab's network.
    fn begin(&self, words: &[&str], log: &str) -> Result<Child, String> {
        let file = |end: &str| fs::File::create(self.dir.join(format!("{log}.{end}")));
        let (out, err) = (file("out").map_err(|e| e.to_string())?, file("err").map_err(|e| e.to_string())?);
        let quorate = self.quorate.to_string_lossy();
        let mut command = self.command(&["lab", "exec", "-n", self.lab, "--", &quorate]);
        command.args(words).stdout(out).stderr(err).spawn().map_err(|error| error.to_string())
    }

    fn log_tail(&self, log: &str) -> String {
        let read = |end: &str| fs::read_to_string(self.dir.join(format!("{log}.{end}"))).unwrap_or_default();
        let text = read("out") + &read("err");
        let lines: Vec<&str> = text.lines().filter(|line| !line.trim().is_empty()).collect();
        lines[lines.len().saturating_sub(30)..].join("\n")
    }

    fn play(&self, words: &[&str], log: &str) -> Result<(), String> {
        let began = Instant::now();
        let mut child = self.begin(words, log)?;
        match wait(&mut child, Instant::now() + MAX_RUN_TIME) {
            Some(true) => Ok(()),
            Some(false) => Err(format!(
                "{} failed after {} s:\n{}",
                words.join(" "),
                began.elapsed().as_secs(),
                self.log_tail(log)
            )),
            None => Err(format!(
                "{} did not end within {} s:\n{}",
                words.join(" "),
                MAX_RUN_TIME.as_secs(),
                self.log_tail(log)
            )),
        }
    }

    fn urls(&self) -> Vec<String> {
        let scheme = if self.shape.plain { "http" } else { "https" };
        self.shape.hosts().into_iter().map(|host| format!("{scheme}://{}:2379", HOSTS[host])).collect()
    }

    fn data(&self) -> &'static str {
        if self.shape.foreign { "/data/hand" } else { "/data/etcd" }
    }

    fn create(&self) -> Result<(), String> {
        let members = self.shape.members();
        let own = Trial {
            shape: Shape { foreign: false, ..self.shape },
            dir: self.dir.clone(),
            pki: self.pki.clone(),
            ..*self
        };
        own.inventory("base", &members, &[])?;
        drop(self.lab(&["heal"]));
        self.lab(&["up", "-i", "all"])?;
        self.lab(&["reset"])?;
        drop(fs::remove_dir_all(self.dir.join("files")));
        self.play(&["play", "playbooks/etcd-sync.yml", "-i", "base"], "create")?;
        if self.shape.foreign {
            for host in &members {
                self.lab(&["ssh", HOSTS[*host], BY_HAND])?;
            }
        }
        Ok(())
    }

    fn run_schedule(&self, schedule: &Schedule) -> Result<History, String> {
        let away = schedule.operation.removes_for_a_while(&self.shape.members());
        self.inventory("target", &schedule.target(), &away)?;
        self.inventory("base", &self.shape.members(), &away)?;
        // this inventory has both hosts of a migration, and the members that are removed or added
        let mut named = schedule.target();
        named.extend(self.shape.members());
        named.sort_unstable();
        named.dedup();
        self.inventory("both", &named, &away)?;
        let prefix = format!("chaos-{}", schedule.seed);
        let log = self.dir.join(format!("{prefix}.log"));
        let mut client = self.client(&prefix, &log)?;
        let result = self.run_operation(schedule);
        // the history ends here, so that later waits of the client do not count
        drop(client.stdin.take());
        drop(client.wait());
        drop(self.lab(&["heal"]));
        let text = fs::read_to_string(&log).unwrap_or_default();
        let history = History::of(&text);
        let (began, ended) = match result {
            Ok(times) => times,
            Err(why) => return Err(format!("{why}\nclient: {history:?}", history = summary(&history))),
        };
        self.verify(&prefix, &log, &self.shape.members())?;
        if history.acknowledged.len() < 10 {
            return Err(format!("the client wrote {} times only", history.acknowledged.len()));
        }
        // If a fault began before the operation, the others are a quorum that the operation must not reduce, unless the
        // data of another member was already lost. Of five members, two may be down: the one with the fault, and the
        // one that is being restarted.
        let of_five = schedule.shape.size == 5 && schedule.target().len() >= 5;
        let limit = match schedule.fault {
            Some(_) if of_five => MAX_WAIT,
            // if etcd was stopped manually while another member was down, it stays stopped until a run starts it
            Some(Fault { kind: Kind::Stop, at, lasts, host })
                if at > 0 || schedule.operation.starts_without_another_member(host) =>
            {
                lasts + 2 * MAX_WAIT_AFTER_FAULT
            }
            Some(Fault { host, lasts, .. }) if schedule.operation.starts_without_another_member(host) => {
                lasts + MAX_WAIT_AFTER_FAULT
            }
            Some(Fault { at, lasts, .. }) if at > 0 => lasts + MAX_WAIT_AFTER_FAULT,
            Some(_) => MAX_WAIT,
            None if schedule.kill.is_some() => MAX_WAIT_AFTER_FAULT,
            None => MAX_WAIT,
        };
        if history.longest > limit {
            return Err(format!(
                "a client waited {} ms, {} ms after the beginning of {} ms",
                history.longest,
                history.longest_at as i64 - began as i64,
                ended - began
            ));
        }
        Ok(history)
    }

    fn client(&self, prefix: &str, log: &Path) -> Result<Child, String> {
        let me = std::env::current_exe().map_err(|error| error.to_string())?;
        let mut command = self.command(&["lab", "exec", "-n", self.lab, "--"]);
        command.arg(me).args(["client", "--prefix", prefix, "--pki"]).arg(&self.pki).arg("--log").arg(log);
        command.args(self.urls());
        command.stdin(Stdio::piped()).spawn().map_err(|error| error.to_string())
    }

    /// Checks that the cluster has exactly these members, and that all acknowledged writes exist.
    fn verify(&self, prefix: &str, log: &Path, members: &[usize]) -> Result<(), String> {
        let me = std::env::current_exe().map_err(|error| error.to_string())?;
        let names: Vec<&str> = members.iter().map(|host| HOSTS[*host]).collect();
        let mut command = self.command(&["lab", "exec", "-n", self.lab, "--"]);
        command.arg(me).args(["verify", "--prefix", prefix, "--pki"]).arg(&self.pki).arg("--log").arg(log);
        command.args(["--members", &names.join(",")]).args(self.urls());
        let output = command.output().map_err(|error| error.to_string())?;
        if output.status.success() {
            return Ok(());
        }
        Err(String::from_utf8_lossy(&output.stdout).into_owned() + &String::from_utf8_lossy(&output.stderr))
    }

    /// Runs the schedule. Returns the times when it began and ended.
    fn run_operation(&self, schedule: &Schedule) -> Result<(u64, u64), String> {
        std::thread::sleep(Duration::from_millis(300));
        if let Operation::Replace(host) = schedule.operation {
            // at the next boot, the unit of others would create a cluster of its own, which is not Quorate's doing
            let stop = if self.shape.foreign { "disable --now" } else { "stop" };
            let lose = format!("systemctl {stop} etcd; rm -rf {}/member", self.data());
            self.lab(&["ssh", HOSTS[host], &lose])?;
        }
        let words = words(&schedule.operation);
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        let began = now();
        let mut active_until = None;
        let inject = |fault: &Fault| {
            self.inject(fault);
            Instant::now() + Duration::from_millis(fault.lasts)
        };
        let early = schedule.fault.filter(|fault| fault.at <= 0);
        if let Some(fault) = early {
            active_until = Some(inject(&fault));
            std::thread::sleep(Duration::from_millis(fault.at.unsigned_abs()));
        }
        let mut child = self.begin(&words, "operation")?;
        let started = Instant::now();
        let kill = schedule.kill.map(|after| started + Duration::from_millis(after));
        let mut due = schedule.fault.filter(|fault| fault.at > 0);
        let mut killed = false;
        let mut healed = Instant::now();
        let ended = loop {
            if let Ok(Some(status)) = child.try_wait() {
                break status.success();
            }
            if let Some(fault) = due
                && started.elapsed() >= Duration::from_millis(fault.at.unsigned_abs())
            {
                active_until = Some(inject(&fault));
                due = None;
            }
            if let Some(until) = active_until
                && Instant::now() >= until
            {
                self.heal(schedule)?;
                (active_until, healed) = (None, Instant::now());
            }
            if !killed && kill.is_some_and(|at| Instant::now() >= at) {
                killed = true;
                drop(child.kill());
            }
            if active_until.is_none() && healed.elapsed() > MAX_RUN_TIME {
                drop(child.kill());
                drop(child.wait());
                return Err(format!(
                    "it did not end within {} s after the fault was healed:\n{}",
                    MAX_RUN_TIME.as_secs(),
                    self.log_tail("operation")
                ));
            }
            std::thread::sleep(Duration::from_millis(20));
        };
        if let Some(until) = active_until {
            std::thread::sleep(until.saturating_duration_since(Instant::now()));
            self.heal(schedule)?;
        }
        if !ended && schedule.fault.is_none() && !killed {
            return Err(format!("it failed, and nothing was wrong:\n{}", self.log_tail("operation")));
        }
        if schedule.again && (!ended || schedule.operation.converges()) {
            // if a member is not healthy yet, the run may refuse to begin, as long as it changes nothing
            match self.play(&words, "again") {
                Err(why) if !why.to_lowercase().contains("nothing was changed") => {
                    return Err(format!("{why}\n-- the run before it:\n{}", self.log_tail("operation")));
                }
                _ => {}
            }
        }
        self.play(&["play", "playbooks/etcd-sync.yml", "-i", "base", "-e", "etcd_sync_destroy=2"], "sync")
            .map_err(|why| format!("{why}\n-- the run before it:\n{}", self.log_tail("operation")))?;
        let spare = HOSTS[self.shape.spare()];
        let look = format!("systemctl is-active etcd; ls {}/member 2>/dev/null; true", self.data());
        let output = self.lab(&["ssh", spare, &look])?;
        if output.lines().any(|line| line == "active" || line == "snap") {
            return Err(format!("{spare} is not a member, and still has an etcd: {output}"));
        }
        Ok((began, now()))
    }

    fn inject(&self, fault: &Fault) {
        let host = HOSTS[fault.host];
        let (others, number);
        let words: Vec<&str> = match fault.kind {
            Kind::Kill => vec!["kill", "--unit", "etcd", host],
            Kind::Stop => vec!["ssh", host, "systemctl stop etcd"],
            Kind::Freeze => vec!["freeze", "--process", "etcd", host],
            Kind::FreezeHost => vec!["freeze", host],
            Kind::Cut => vec!["cut", host],
            Kind::CutIn => vec!["cut", "--in", host],
            Kind::CutOut => vec!["cut", "--out", host],
            Kind::CutController => vec!["cut", "--from", "controller", host],
            Kind::CutPeers => {
                let hosts = self.shape.hosts().into_iter().map(|other| HOSTS[other]);
                others = hosts.filter(|other| *other != host).flat_map(|other| ["--from", other]);
                ["cut"].into_iter().chain(others).chain([host]).collect()
            }
            Kind::Delay(by) => {
                number = by.to_string();
                vec!["delay", host, &number]
            }
            Kind::Fill => vec!["fill", host, "/data"],
            Kind::Clock(by) => {
                number = by.to_string();
                vec!["clock", host, "--", &number]
            }
            Kind::Power => vec!["kill", host],
        };
        // this may fail, for example if there is no process to kill yet
        let output = self.lab(&words);
        if std::env::var_os("QUORATE_CHAOS_LOUD").is_some() {
            println!("     {words:?}: {output:?}");
        }
    }

    fn heal(&self, schedule: &Schedule) -> Result<(), String> {
        let Some(fault) = schedule.fault else { return Ok(()) };
        let host = HOSTS[fault.host];
        match fault.kind {
            Kind::Power => self.lab(&["up", "-i", "all"]).map(drop),
            Kind::Kill | Kind::Stop => Ok(()),
            _ => self.lab(&["heal", host]).map(drop),
        }
    }
}

impl Operation {
    /// Whether a member other than `host` is already down when the operation begins.
    fn starts_without_another_member(&self, host: usize) -> bool {
        matches!(self, Operation::Replace(dead) if *dead != host)
    }

    /// Whether a second run of the operation has nothing to do.
    fn converges(&self) -> bool {
        matches!(
            self,
            Operation::Sync(_)
                | Operation::Add(_)
                | Operation::Remove(_)
                | Operation::Migrate(..)
                | Operation::Replace(_)
        )
    }
}

fn words(operation: &Operation) -> Vec<String> {
    let play = |book: &str, more: &[&str]| {
        let book = format!("playbooks/{book}.yml");
        ["play", &book, "-i"].into_iter().chain(more.iter().copied()).map(str::to_owned).collect()
    };
    match operation {
        Operation::Sync(_) => play("etcd-sync", &["target"]),
        Operation::Add(host) => play("etcd-add", &["both", "-l", HOSTS[*host]]),
        Operation::Remove(host) => play("etcd-rm", &["both", "-l", HOSTS[*host]]),
        Operation::Migrate(from, to, data) => {
            let (from, to) = (format!("etcd_from={}", HOSTS[*from]), format!("etcd_to={}", HOSTS[*to]));
            let by = if *data { "etcd_by=data" } else { "etcd_by=learner" };
            play("etcd-migrate", &["both", "-e", &from, "-e", &to, "-e", by])
        }
        Operation::Replace(host) => play("etcd-replace", &["base", "-l", HOSTS[*host]]),
        Operation::Restart => play("etcd-restart", &["base"]),
        Operation::Defrag => {
            play("etcd-defrag", &["base", "-e", "etcd_defrag_percent=0", "-e", "etcd_defrag_bytes=0"])
        }
        Operation::Backup => play("etcd-backup", &["base"]),
        Operation::Renew => play("etcd-cert", &["base", "-e", "etcd_cert=renew"]),
        Operation::Authority => play("etcd-cert", &["base", "-e", "etcd_cert=ca"]),
        Operation::Check => play("etcd-check", &["base"]),
        Operation::ByHand => ["run", "etcd", "-i", "base", "-f", "1", "-b", "-a", "systemctl restart etcd"]
            .map(str::to_owned)
            .to_vec(),
    }
}

/// Waits until the child ends, and returns whether it succeeded. If it does not end in time, it is killed, and the
/// result is `None`.
fn wait(child: &mut Child, until: Instant) -> Option<bool> {
    loop {
        if let Ok(Some(status)) = child.try_wait() {
            return Some(status.success());
        }
        if Instant::now() >= until {
            drop(child.kill());
            drop(child.wait());
            return None;
        }
        std::thread::sleep(Duration::from_millis(20));
    }
}

fn summary(history: &History) -> String {
    format!(
        "{} writes, {} reads, stale {:?}, longest wait {} ms",
        history.acknowledged.len(),
        history.reads,
        history.stale,
        history.longest
    )
}
