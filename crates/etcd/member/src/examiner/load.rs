//! What competes with a member during some seconds: the differences between two readings of the kernel's counters.
//!
//! Shares are fractions of the measured time: 1 is one processor, or all the time.

use super::{Process, entries, text};
use quorate_host::surroundings::{Consumer, Group, Load};
use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// Clock ticks in a second, as `/proc` counts them on all architectures.
const TICKS: f64 = 100.0;
/// How often the states of the member's threads are read.
const LOOKS: u32 = 10;

struct Counters {
    at: Instant,
    /// By names of this file.
    totals: BTreeMap<String, f64>,
    /// Seconds of processor time and written bytes, both with those of ended children.
    processes: BTreeMap<Process, [f64; 2]>,
}

pub(super) fn measure(pid: i64, store: Option<&Path>, window: Duration) -> Load {
    let etcd = Process(pid);
    let own = PathBuf::from(format!("/sys/fs/cgroup{}", etcd.cgroup()));
    let groups: Vec<&Path> = own.ancestors().take_while(|path| path.starts_with("/sys/fs/cgroup")).collect();
    let before = Counters::read(etcd, &groups);
    let (mut stopped, mut blocked) = (0, 0);
    for _ in 0..LOOKS {
        std::thread::sleep(window / LOOKS);
        let states = thread_states(etcd);
        stopped += u32::from(states.contains(['T', 't']) || is_frozen(&own));
        blocked += u32::from(states.contains('D'));
    }
    let after = Counters::read(etcd, &groups);
    let seconds = (after.at - before.at).as_secs_f64();
    let rate = |name: &str| {
        after.totals.get(name).zip(before.totals.get(name)).map_or(0.0, |(b, a)| (b - a).max(0.0) / seconds)
    };
    let group = |path: &&Path| {
        let limit = |name: &str| {
            Some(text(path.join(name)).trim().to_owned())
                .filter(|it| !it.is_empty() && !it.starts_with("max"))
        };
        let bytes = |name: &str| limit(name).and_then(|it| it.parse::<u64>().ok());
        let of = |name: &str| rate(&format!("{name} {}", path.display()));
        Group {
            path: path.display().to_string(),
            cpu_limit: limit("cpu.max"),
            io_limit: limit("io.max"),
            memory_limit: bytes("memory.max").into_iter().chain(bytes("memory.high")).min(),
            memory: field(&text(path.join("memory.stat")), "anon"),
            throttled: of("throttled") / of("periods").max(1.0),
            memory_stall: of("memory stall"),
            frozen: text(path.join("cgroup.freeze")).trim() == "1",
        }
    };
    let device = store.and_then(|store| std::fs::metadata(store).ok()).map(|store| store.dev());
    let status = etcd.read("status");
    Load {
        ended: !after.processes.contains_key(&etcd),
        stopped: f64::from(stopped) / f64::from(LOOKS),
        blocked: f64::from(blocked) / f64::from(LOOKS),
        cpu: rate("running"),
        cpu_wait: rate("waiting"),
        steal: rate("steal") / rate("all").max(0.01),
        processors: processors(&status).into(),
        io_pressure: rate("io stall"),
        swapped: field(&status, "VmSwap:") * 1024.0,
        major_faults: rate("major faults"),
        open_files: entries(format!("/proc/{pid}/fd")).len() as f64,
        file_limit: field(&etcd.read("limits"), "Max open files"),
        groups: groups.iter().map(group).collect(),
        busiest: top(&before, &after, etcd, 0, |_| true),
        writers: top(&before, &after, etcd, 1, |process| may_write_to(process, device)),
    }
}

impl Counters {
    fn read(etcd: Process, groups: &[&Path]) -> Self {
        let number =
            |words: &[String], at: usize| words.get(at).and_then(|it| it.parse::<f64>().ok()).unwrap_or(0.0);
        let words = |line: &str| line.split_whitespace().map(str::to_owned).collect::<Vec<_>>();
        let stall = |path: &Path| {
            text(path).split_once("total=").map_or(0.0, |(_, rest)| number(&words(rest), 0) / 1e6)
        };
        let mut totals = BTreeMap::new();
        let cpu = words(text("/proc/stat").lines().next().unwrap_or_default());
        let threads: Vec<_> = entries(format!("/proc/{}/task", etcd.0))
            .iter()
            .map(|it| words(&text(it.join("schedstat"))))
            .collect();
        let stat = etcd.stat();
        for (name, value) in [
            ("steal", number(&cpu, 8) / TICKS),
            ("all", (1..=8).map(|at| number(&cpu, at)).sum::<f64>() / TICKS),
            ("io stall", stall(Path::new("/proc/pressure/io"))),
            ("running", (number(&stat, 11) + number(&stat, 12)) / TICKS),
            ("waiting", threads.iter().map(|it| number(it, 1) / 1e9).sum()),
            ("major faults", number(&stat, 9)),
        ] {
            totals.insert(name.to_owned(), value);
        }
        for group in groups {
            let cpu = text(group.join("cpu.stat"));
            let memory = stall(&group.join("memory.pressure"));
            for (name, value) in [
                ("throttled", field(&cpu, "nr_throttled")),
                ("periods", field(&cpu, "nr_periods")),
                ("memory stall", memory),
            ] {
                totals.insert(format!("{name} {}", group.display()), value);
            }
        }
        let used = |process: Process| {
            let stat = Some(process.stat()).filter(|stat| stat.first().is_some_and(|state| state != "Z"))?;
            let cpu = (11..=14).map(|at| number(&stat, at)).sum::<f64>() / TICKS;
            Some((process, [cpu, field(&process.read("io"), "write_bytes:")]))
        };
        Self { at: Instant::now(), totals, processes: Process::all().into_iter().filter_map(used).collect() }
    }
}

/// The number behind a name at the beginning of a line; 0 if there is none.
fn field(text: &str, name: &str) -> f64 {
    let number = |line: &str| line.strip_prefix(name)?.split_whitespace().next()?.parse().ok();
    text.lines().find_map(number).unwrap_or(0.0)
}

fn thread_states(process: Process) -> String {
    let state = |thread: &PathBuf| text(thread.join("stat")).rsplit_once(") ")?.1.chars().next();
    entries(format!("/proc/{}/task", process.0)).iter().filter_map(state).collect()
}

pub(super) fn is_frozen(group: &Path) -> bool {
    text(group.join("cgroup.events")).contains("frozen 1")
}

/// The number of processors on which a process may run.
fn processors(status: &str) -> u32 {
    let mask = status.lines().find_map(|line| line.strip_prefix("Cpus_allowed:")).unwrap_or_default();
    mask.chars().filter_map(|digit| digit.to_digit(16)).map(u32::count_ones).sum()
}

/// False if all the large files that a process has open are on other file systems.
fn may_write_to(process: Process, device: Option<u64>) -> bool {
    let files = process.open_files().into_iter().filter_map(|(path, _)| std::fs::metadata(path).ok());
    let devices: Vec<u64> =
        files.filter(|file| file.is_file() && file.len() > 1 << 20).map(|file| file.dev()).collect();
    devices.is_empty() || device.is_none_or(|device| devices.contains(&device))
}

/// The three programs with the highest rate of a counter. The processes of a unit, or with one name, count together.
fn top(
    before: &Counters,
    after: &Counters,
    etcd: Process,
    counter: usize,
    counts: impl Fn(Process) -> bool,
) -> Vec<Consumer> {
    let seconds = (after.at - before.at).as_secs_f64();
    let helper = Process(std::process::id().into());
    let mut programs: BTreeMap<String, (f64, Vec<Process>)> = BTreeMap::new();
    for (process, used) in &after.processes {
        let rate = (used[counter] - before.processes.get(process).map_or(0.0, |it| it[counter])) / seconds;
        // the first process inherits the counters of every orphan
        if rate > 0.0 && ![etcd, helper, Process(1)].contains(process) && counts(*process) {
            let unit = process.unit().filter(|unit| !unit.starts_with("ssh"));
            let program = programs.entry(unit.unwrap_or_else(|| process.name())).or_default();
            program.0 += rate;
            program.1.push(*process);
        }
    }
    let mut programs: Vec<_> = programs.into_values().collect();
    programs.sort_by(|a, b| b.0.total_cmp(&a.0));
    let describe = |(rate, processes): &(f64, Vec<Process>)| Consumer {
        rate: *rate,
        program: processes[0].describe(),
        pids: processes.iter().map(|it| it.0).collect(),
    };
    programs.iter().take(3).map(describe).collect()
}
