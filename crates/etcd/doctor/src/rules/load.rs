//! Why a running member is slow: its processor, memory and disk, and the elections that follow.
//!
//! A busy machine alone is no finding. It takes a limit that the member runs into, a program that takes its resources,
//! or a delay that raft cannot absorb.

use std::collections::BTreeMap;

use quorate_host::Runtime;
use quorate_host::surroundings::{Consumer, Group, Load};
use quorate_planner::facts::Process;
use quorate_planner::{Kind, Reason};

use super::{is_acute, set_everywhere};
use crate::cause::{Cause, Freezer};
use crate::cluster::{Cluster, Member, Planned};
use crate::metrics::{Percentiles, Window};
use crate::repair::{FileRepair, Limit, Repair};
use crate::setup::Setup;
use crate::treatment::{Finding, Look, Treat as _, finding};
use crate::units::{MIB, ms, percent, span};
use quorate_planner::size;

/// So many fsyncs give a median that means something.
const ENOUGH: u64 = 4;
/// Elections of so many seconds count.
const RECENT: f64 = 600.0;

type Rule = fn(&Cluster, &Member, &Load) -> Option<Finding>;

/// Each of these makes the later ones look true: a member without processor time has slow fsyncs, too.
const RULES: [Rule; 9] =
    [frozen, open_files, memory, throttled, stolen, disk, starved, overloaded, slowish_disk];

pub(super) fn slowness(cluster: &Cluster, member: &Member) -> Option<Finding> {
    let load = member.load().filter(|it| !it.ended)?;
    let finding = RULES.iter().find_map(|rule| rule(cluster, member, load))?.on(member);
    Some(if finding.kind == Kind::Slow { finding.shown_by(symptoms(cluster, member)) } else { finding })
}

/// What raft and clients notice.
fn symptoms(cluster: &Cluster, member: &Member) -> Vec<String> {
    let counted = [
        ("etcd_server_heartbeat_send_failures_total", "heartbeats were late"),
        ("etcd_server_slow_apply_total", "requests took more than 100 ms"),
        ("etcd_server_proposals_failed_total", "writes failed"),
    ];
    let grown = |(name, what): &(&str, &str)| {
        let window = member.metrics.seen().filter(|it| it.growth(name) >= 2.0)?;
        Some(format!("in {:.0} s, {} {what}", window.seconds, window.growth(name)))
    };
    let elections = Some(elections(cluster).len())
        .filter(|it| *it > 1)
        .map(|count| format!("{count} elections in the last 10 min"));
    counted.iter().filter_map(grown).chain(elections).collect()
}

/// A limit of a container comes back with its next start.
fn lift(cluster: &Cluster, member: &Member, finding: Finding, limit: Limit, group: &Group) -> Finding {
    let finding = finding.repair(cluster, member, &[Repair::Lift(limit, group.path.clone())]);
    match member.setup.launcher.runtime {
        Runtime::Systemd | Runtime::Process => finding,
        _ => finding.provided("until its next start; remove the limit from its container or manifest, too"),
    }
}

fn frozen(cluster: &Cluster, member: &Member, load: &Load) -> Option<Finding> {
    let is_frozen = load.stopped > 0.95
        || cluster.host(member).is_some_and(|it| it.process == Process::Frozen) && load.stopped > 0.8;
    let evidence = format!("it was suspended for {} of the time", percent(load.stopped));
    if !is_frozen {
        let finding = finding(Kind::Slow, Cause::Paused).shown_by([evidence]);
        return (load.stopped > 0.15)
            .then(|| finding.look(member, "to find the program that does it", Look::Processes));
    }
    let cause = match (member.frozen_group(), member.setup.launcher.runtime) {
        (Some(_), _) if member.setup.property("FreezerState") == "frozen" => Freezer::Unit,
        (Some(_), Runtime::Docker | Runtime::Podman) => Freezer::Container,
        (Some(_), _) => Freezer::Cgroup,
        (None, _) => Freezer::Signal,
    };
    let finding = finding(Kind::Down, Cause::Frozen(cause)).shown_by([evidence]);
    let is_meant = |known: &Planned| {
        matches!(*known.reason, Reason::Frozen(_) | Reason::OnlyStopped(_)) && known.concerns(&member.label)
    };
    Some(match cluster.cure_of_status(is_meant) {
        Some(advice) => finding.follow(advice),
        None => finding.repair(cluster, member, &[Repair::Thaw]),
    })
}

/// etcd keeps so many descriptors for itself, and leaves further clients waiting.
const RESERVED_FILES: f64 = 150.0;

fn open_files(cluster: &Cluster, member: &Member, load: &Load) -> Option<Finding> {
    let is_refusing =
        load.open_files > load.file_limit * 0.7 && !member.logged(60.0, &["too many open files"]).is_empty();
    let finding = finding(Kind::Slow, Cause::OpenFiles);
    let finding = finding.shown_by([format!("{} of {} are in use", load.open_files, load.file_limit)]);
    let finding = finding.provided(
        "until its next start; raise LimitNOFILE, too, and look for a client that leaks connections",
    );
    let more = Repair::AllowFiles((load.file_limit as u64 * 4).max(16_384));
    (load.file_limit > 0.0
        && (load.open_files >= (load.file_limit * 0.9).min(load.file_limit - RESERVED_FILES) || is_refusing))
        .then(|| finding.repair(cluster, member, &[more]))
}

fn memory(cluster: &Cluster, member: &Member, load: &Load) -> Option<Finding> {
    let is_tight = |it: &&Group| {
        it.memory_limit.is_some_and(|limit| it.memory > limit as f64 * 0.9 || it.memory_stall > 0.2)
    };
    if let Some(group) = load.groups.iter().find(is_tight) {
        let finding = finding(Kind::Slow, Cause::MemoryLimit(group.memory_limit?));
        let evidence = format!(
            "it needs {} besides its database, and waits for memory {} of the time",
            size(group.memory as u64),
            percent(group.memory_stall)
        );
        return Some(lift(cluster, member, finding.shown_by([evidence]), Limit::Memory, group));
    }
    let stall = load.groups.first().map_or(0.0, |it| it.memory_stall);
    let cause = Cause::LacksMemory { is_swapped: load.swapped > 0.0 };
    let evidence = format!(
        "{} in swap, {:.0} pages read back in a second",
        size(load.swapped as u64),
        load.major_faults
    );
    let finding = finding(Kind::Slow, cause).shown_by([evidence]);
    (load.major_faults > 20.0 && (stall > 0.2 || load.swapped > (8 * MIB) as f64))
        .then(|| finding.look(member, "add memory, or move a program; to see what uses it", Look::Memory))
}

fn throttled(cluster: &Cluster, member: &Member, load: &Load) -> Option<Finding> {
    let group = load.groups.iter().find(|it| it.cpu_limit.is_some() && it.throttled > 0.2)?;
    let (quota, period) = group.cpu_limit.as_ref()?.split_once(' ')?;
    let share = quota.parse::<f64>().ok()? / period.parse::<f64>().ok()?;
    let finding = finding(Kind::Slow, Cause::CpuLimit { share });
    let finding = finding.shown_by([format!(
        "it ran into the limit of {} in {} of the periods",
        group.path,
        percent(group.throttled)
    )]);
    Some(lift(cluster, member, finding, Limit::Cpu, group))
}

fn stolen(cluster: &Cluster, member: &Member, load: &Load) -> Option<Finding> {
    let finding = finding(Kind::Slow, Cause::CpuSteal);
    let finding = finding.shown_by([format!("{} of the processor time was stolen", percent(load.steal))]);
    (load.steal > 0.25 && !symptoms(cluster, member).is_empty())
        .then(|| finding.look(member, "move it to dedicated processors; to watch the column st", Look::Steal))
}

fn latency(what: &str, of: Percentiles) -> String {
    format!("{what}: half of {} took up to {}, 99 % up to {}", of.count, ms(of.p50), ms(of.p99))
}

fn disk(cluster: &Cluster, member: &Member, load: &Load) -> Option<Finding> {
    let (fsync, commit) =
        (member.metrics.seen().and_then(Window::fsync), member.metrics.seen().and_then(Window::commit));
    let (heartbeat, election) = member.setup.timing(Setup::current);
    let stalls = member.logged(60.0, &["slow fdatasync", "sync duration of"]);
    let mut evidence: Vec<String> = [("fsync of the log", fsync), ("commit of the database", commit)]
        .iter()
        .filter_map(|(what, of)| Some(latency(what, (*of)?)))
        .collect();
    evidence.extend(stalls.last().map(|line| format!("its log: {}", line.text)));
    evidence.extend(
        (load.io_pressure > 0.1)
            .then(|| format!("programs waited for a disk {} of the time", percent(load.io_pressure))),
    );
    let new = |cause| finding(Kind::Slow, cause).shown_by(evidence.clone());
    let hangs = load.blocked > 0.95 && fsync.is_none() && load.cpu < 0.2;
    let worst = fsync.iter().chain(&commit).map(|it| it.p99).fold(0.0, f64::max);
    if let Some(group) = load.groups.iter().find(|it| it.io_limit.is_some()).filter(|_| hangs || worst > 50.0)
    {
        let limit = group.io_limit.as_deref()?.lines().next()?;
        let device = limit.split(' ').next()?.to_owned();
        let finding = new(Cause::IoLimit).shown_by([format!("{}/io.max: {limit}", group.path)]);
        return Some(lift(cluster, member, finding, Limit::Io { device }, group));
    }
    let suffers = hangs || worst > 20.0 || fsync.is_none() && load.io_pressure > 0.2;
    if let Some(writer) = load.writers.first().filter(|it| it.rate > (10 * MIB) as f64 && suffers) {
        let finding = new(Cause::BusyDisk(writer.program.clone()));
        let finding = finding.shown_by([format!("it writes {} in a second", size(writer.rate as u64))]);
        return Some(yield_to_etcd(
            cluster,
            member,
            finding,
            writer,
            "give etcd a disk of its own; until then",
            Repair::LowerDiskPriority,
        ));
    }
    let mount = member.state.disks.last().map_or("/", |it| &it.mount);
    if hangs {
        let finding =
            new(Cause::DiskHangs).shown_by(["a thread of etcd waited for it all the time".to_owned()]);
        return Some(
            finding.provided("if a snapshot of the disk has left it frozen; otherwise see `dmesg`").repair(
                cluster,
                member,
                &[FileRepair::Unfreeze(mount.to_owned()).into()],
            ),
        );
    }
    let others =
        cluster.others(member).filter_map(|it| it.metrics.seen()?.fsync()).map(|it| it.p50).reduce(f64::max);
    let is_slow = |it: Percentiles| {
        it.count >= ENOUGH
            && (it.p50 > heartbeat as f64
                || it.p50 > 20.0 && others.is_some_and(|others| it.p50 >= others * 8.0))
    };
    let has_stalls = fsync.is_some_and(|it| it.p99 >= 2.0 * election as f64) || stalls.len() >= 3;
    (fsync.is_some_and(is_slow) || has_stalls).then(|| {
        let finding = new(Cause::SlowDisk)
            .shown_by(others.map(|it| format!("half of the others' fsyncs took up to {}", ms(it))));
        finding.look(
            member,
            "move its data to a faster disk; to see the present one",
            Look::Mount(mount.to_owned()),
        )
    })
}

/// Adds the command that stops a program, or lowers its priority if it is needed.
fn yield_to_etcd(
    cluster: &Cluster,
    member: &Member,
    finding: Finding,
    other: &Consumer,
    otherwise: &str,
    lower: fn(Consumer) -> Repair,
) -> Finding {
    let end = Repair::End(other.clone());
    let (condition, repair) = match end.check(cluster, member) {
        Ok(()) => (format!("if that {} can wait", other.program.name), end),
        Err(_) => (otherwise.to_owned(), lower(other.clone())),
    };
    finding.provided(condition).repair(cluster, member, &[repair])
}

fn starved(cluster: &Cluster, member: &Member, load: &Load) -> Option<Finding> {
    let (other, taken) = (load.busiest.first()?, load.busiest.iter().map(|it| it.rate).sum::<f64>());
    let is_noticed = !symptoms(cluster, member).is_empty() || !cluster.is_healthy(member);
    let is_starved = load.cpu_wait > 0.5
        && load.cpu_wait > 5.0 * load.cpu
        && taken > 3.0 * load.cpu
        && taken > load.processors * if is_noticed { 0.4 } else { 0.7 };
    let finding = finding(Kind::Slow, Cause::BusyCpu(other.program.clone())).shown_by([
        format!("it used {:.1} of {} processors", other.rate, load.processors),
        format!(
            "in each second, etcd ran for {} and its threads waited for {}",
            ms(load.cpu * 1000.0),
            ms(load.cpu_wait * 1000.0)
        ),
    ]);
    is_starved.then(|| {
        yield_to_etcd(cluster, member, finding, other, "add processors; until then", Repair::LowerCpuPriority)
    })
}

fn overloaded(_: &Cluster, member: &Member, load: &Load) -> Option<Finding> {
    let window = member.metrics.seen()?;
    let (requests, sent) =
        (window.requests(), window.growth("etcd_network_client_grpc_sent_bytes_total") / window.seconds);
    let rate: f64 = requests.iter().map(|it| it.1).sum();
    let slow = window.growth("etcd_server_slow_apply_total");
    let reads_much = sent > (20 * MIB) as f64 && sent / rate.max(0.1) > MIB as f64;
    let is_saturated = slow >= 5.0 && slow > rate * window.seconds / 4.0 && load.cpu > 0.7;
    let kinds: Vec<String> =
        requests.iter().take(3).map(|(name, rate)| format!("{rate:.1} {name}")).collect();
    let cause = Cause::Overloaded { reads_much };
    let evidence = format!(
        "in a second: {}, {} sent, {:.1} processors used",
        kinds.join(", "),
        size(sent as u64),
        load.cpu
    );
    let connections = Look::Clients(member.setup.client().address().port);
    (reads_much || is_saturated).then(|| {
        finding(Kind::Slow, cause).shown_by([evidence]).look(
            member,
            "to see which clients, by their bytes_sent",
            connections,
        )
    })
}

fn slowish_disk(_: &Cluster, member: &Member, _: &Load) -> Option<Finding> {
    let fsync = member.metrics.seen()?.fsync().filter(|it| it.count >= ENOUGH && it.p50 > 20.0)?;
    let finding = finding(Kind::Advice, Cause::SlowishDisk);
    let mount = member.state.disks.last().map_or("/", |it| &it.mount).to_owned();
    Some(finding.shown_by([latency("fsync of the log", fsync)]).look(
        member,
        "to see that disk",
        Look::Mount(mount),
    ))
}

/// The ages of the recent elections that neither a start of a member nor a transfer of the leadership explains.
pub(crate) fn elections(cluster: &Cluster) -> Vec<f64> {
    let term = |text: &str, lead: &str| {
        text.split_once(lead)?.1.split(|c: char| !c.is_ascii_digit()).next()?.parse::<u64>().ok()
    };
    let logged = |texts: &'static [&str]| cluster.members.iter().flat_map(move |it| it.logged(RECENT, texts));
    let transfers: Vec<u64> =
        logged(&["received MsgTimeoutNow"]).filter_map(|line| term(&line.text, "[term ")).collect();
    let started = cluster
        .facts
        .hosts
        .values()
        .filter_map(|it| it.started)
        .max()
        .map_or(RECENT, |it| (cluster.now - it - 10) as f64);
    let terms: BTreeMap<u64, f64> = logged(&["elected leader", "changed leader"])
        .filter_map(|line| Some((term(&line.text, "at term ")?, line.age?)))
        .collect();
    terms
        .into_iter()
        .filter(|(term, age)| *age < started && !transfers.iter().any(|it| it + 1 == *term))
        .map(|(_, age)| age)
        .collect()
}

pub(super) fn changing_leaders(cluster: &Cluster, known: &[Finding]) -> Option<Finding> {
    let ages = elections(cluster);
    let last =
        ages.iter().copied().reduce(f64::min).filter(|_| ages.len() >= 3 && !known.iter().any(is_acute))?;
    let kind = if last < 60.0 { Kind::Slow } else { Kind::Advice };
    let evidence =
        format!("{} elections in the last 10 min, the last one {} ago", ages.len(), span(last.max(0.0)));
    let timings = cluster.members.iter().map(|it| it.setup.timing(Setup::current));
    let (heartbeat, election) = (timings.clone().map(|it| it.0).max()?, timings.map(|it| it.1).min()?);
    let short_timeout = Some(election).filter(|election| *election < 1000.max(5 * heartbeat));
    let longer = short_timeout.map_or(election * 3, |_| 1000.max(10 * heartbeat)).min(50_000);
    let cause = Cause::Elections { short_timeout };
    let finding = finding(kind, cause)
        .shown_by([evidence])
        .provided(format!("to tolerate stalls of up to {longer} ms"));
    let settings =
        [("heartbeat-interval", (longer / 10).to_string()), ("election-timeout", longer.to_string())];
    Some(set_everywhere(cluster, finding, &settings))
}
