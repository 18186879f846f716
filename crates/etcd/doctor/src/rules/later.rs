//! What works today and will fail: apart from the next start, which `start` examines.

use quorate_host::Runtime;
use quorate_planner::{Cure, Kind, Reason};

use super::set_everywhere;
use crate::cause::Cause;
use crate::cluster::{Cluster, Member};
use crate::repair::Repair;
use crate::treatment::{Finding, Look, Step, Treat as _, finding};
use crate::units::{DAY, span};

/// So many revisions without a compaction show that no client compacts either.
const LONG_HISTORY: i64 = 100_000;

pub(super) fn findings(cluster: &Cluster) -> Vec<Finding> {
    let mut all: Vec<Finding> = cluster.members.iter().filter_map(second_manifest).collect();
    for member in
        cluster.members.iter().filter(|it| cluster.is_healthy(it) && cluster.entry(&it.label).is_some())
    {
        all.extend(
            [all_disabled, volatile_data, no_volume, small_quota, restarted_by_apt]
                .iter()
                .filter_map(|rule| rule(cluster, member)),
        );
    }
    if cluster.members.iter().any(|it| cluster.is_healthy(it)) {
        all.extend([compaction, login, backup].iter().filter_map(|rule| rule(cluster)));
    }
    all.extend(cluster.members.iter().filter_map(|it| control_plane(cluster, it)));
    all
}

/// The member has begun anew after its data or its `data-dir` was moved. With the same URL, it has the same ID again.
pub(super) fn abandoned_data(cluster: &Cluster, member: &Member, other: &str, index: u64) -> Option<Finding> {
    let (setup, own) = (&member.setup, member.setup.stored.as_ref()?);
    let cause = Cause::AbandonedData { own: own.path.clone(), other: other.to_owned() };
    let logs = [(own.path.as_str(), own.index), (other, index)];
    let finding = finding(Kind::Later, cause)
        .on(member)
        .shown_by(logs.map(|(path, index)| format!("the log in {path} has {index} entries")));
    let otherwise = format!("otherwise rename it to {other}.old");
    // of several members, one must never go back to other data alone
    let is_simple = cluster.facts.cluster.members.len() == 1
        && setup.launcher.runtime == Runtime::Systemd
        && !cluster.manages(&member.label)
        && Repair::START.check(cluster, member).is_ok();
    Some(match setup.set("data-dir", Some(other)).filter(|_| is_simple) {
        Some(edit) => finding
            .provided(format!(
                "if clients miss their keys: it restarts with that data, and newer writes stay in {}; {otherwise}",
                own.path
            ))
            .repair(cluster, member, &[edit, vec![Repair::START]].concat()),
        None => finding.look(
            member,
            &format!("if clients miss their keys, restore this file with `quorate restore --bare`; {otherwise}"),
            Look::Listing(format!("{other}/member/snap/db")),
        ),
    })
}

/// A member whose unit is disabled.
pub(super) fn disabled(cluster: &Cluster, member: &Member, kind: Kind) -> Finding {
    let evidence = format!("the {} is disabled", member.setup.launcher_name());
    finding(kind, Cause::Disabled).on(member).shown_by([evidence]).repair(cluster, member, &[Repair::Enable])
}

/// What all members have in common may be meant, so the planner does not report it.
fn all_disabled(cluster: &Cluster, member: &Member) -> Option<Finding> {
    let is_disabled = |it: &Member| it.setup.property("UnitFileState") == "disabled";
    cluster.members.iter().all(is_disabled).then(|| disabled(cluster, member, Kind::Advice))
}

fn restarted_by_apt(cluster: &Cluster, member: &Member) -> Option<Finding> {
    if !member.setup.launcher.is_restarted_by_apt {
        return None;
    }
    Some(finding(Kind::Later, Cause::RestartedByApt).on(member).repair(
        cluster,
        member,
        &[Repair::ExemptFromNeedrestart],
    ))
}

/// Of several manifests for one pod, the kubelet runs any.
fn second_manifest(member: &Member) -> Option<Finding> {
    let (own, copy) = (&member.setup.launcher.name, member.setup.copies.first()?);
    let cause = Cause::SecondManifest { own: own.clone(), copy: copy.clone() };
    let finding = finding(Kind::Later, cause).on(member);
    let advice = "move the copy out of that folder, which may restart the member; to see how they differ";
    Some(finding.look(member, advice, Look::Difference(own.clone(), copy.clone())))
}

fn volatile_data(cluster: &Cluster, member: &Member) -> Option<Finding> {
    let is_volatile =
        |it: &Member| it.state.disks.iter().any(|disk| ["tmpfs", "ramfs"].contains(&disk.kind.as_str()));
    let disk = member.state.disks.first().filter(|_| is_volatile(member))?;
    // what all members have in common may be meant
    let kind = if cluster.members.iter().all(is_volatile) { Kind::Advice } else { Kind::Later };
    let finding = finding(kind, Cause::VolatileData);
    let finding = finding.on(member).shown_by([format!("{} is on a {}", disk.path, disk.kind)]);
    Some(finding.look(member, "stop it, and move its data to a disk; to see the disks", Look::Disks))
}

fn no_volume(cluster: &Cluster, member: &Member) -> Option<Finding> {
    let lacks = member.setup.launcher.container.is_some() && member.setup.path("data-dir").is_none();
    let finding = lacks.then(|| finding(Kind::Advice, Cause::NoVolume).on(member))?;
    Some(
        finding
            .provided("save a snapshot, give the container a volume, and restore the snapshot")
            .operate(cluster, Cure::Backup),
    )
}

/// The smallest quota stops the writes of all members.
fn small_quota(cluster: &Cluster, member: &Member) -> Option<Finding> {
    let usual = cluster
        .others(member)
        .filter(|it| cluster.is_healthy(it) && cluster.entry(&it.label).is_some())
        .map(Member::quota)
        .min()
        .filter(|it| *it > member.quota())?;
    let cause = Cause::SmallQuota { own: member.quota(), usual };
    let settings = [("quota-backend-bytes", usual.to_string())];
    Some(set_everywhere(cluster, finding(Kind::Later, cause).on(member), &settings))
}

fn compacts(member: &Member) -> Option<&str> {
    // 3.5 starts with a retention that has no mode, and ignores it
    let is_old = member.status.as_ref().is_some_and(|status| status.release.starts_with("3.5."));
    if is_old && member.setup.lacks_compaction_mode() {
        return None;
    }
    member.setup.current("auto-compaction-retention").filter(|it| it.trim_end_matches(['h', 'm', 's']) != "0")
}

pub(super) fn compaction_evidence(member: &Member) -> String {
    let lacks_mode =
        member.setup.current("auto-compaction-retention").is_some() && member.setup.lacks_compaction_mode();
    let missing = if lacks_mode { "auto-compaction-mode" } else { "auto-compaction-retention" };
    compacts(member)
        .map_or(format!("{missing} is not set"), |it| format!("auto-compaction-retention is {it}"))
}

fn compaction(cluster: &Cluster) -> Option<Finding> {
    let is_known =
        |it: &Member| it.setup.next("name").is_some() && it.setup.launcher.runtime != Runtime::StaticPod;
    let is_about_to = |it: &Member| {
        it.setup.next("auto-compaction-retention") != it.setup.current("auto-compaction-retention")
    };
    let (member, status) = cluster.fullest().filter(|_| {
        cluster.members.iter().all(|it| is_known(it) && compacts(it).is_none() && !is_about_to(it))
    })?;
    let compacted = member.metric("etcd_debugging_mvcc_compact_revision").unwrap_or(0.0).max(0.0) as i64;
    let history = status.revision - compacted;
    let kind = match compacted {
        _ if history > LONG_HISTORY => Kind::Later,
        0 if status.in_use > member.quota() / 4 => Kind::Later,
        0 => Kind::Advice,
        // a client compacts, as an API server does
        _ => return None,
    };
    let finding = finding(kind, Cause::NoCompaction);
    let finding = finding
        .shown_by([compaction_evidence(member), format!("revisions in the history: {history}")])
        .provided("to keep a day of history");
    let mode = member
        .setup
        .current("auto-compaction-mode")
        .filter(|it| *it != "periodic")
        .map(|_| ("auto-compaction-mode", "periodic".to_owned()));
    let settings: Vec<_> =
        [("auto-compaction-retention", "24h".to_owned())].into_iter().chain(mode).collect();
    // this cure follows that of a full store, so a restart is an outage again
    let mut cured = cluster.clone();
    cured.facts.cluster.no_space = false;
    Some(set_everywhere(&cured, finding, &settings))
}

fn login(cluster: &Cluster) -> Option<Finding> {
    let finding = finding(Kind::Advice, Cause::NoLogin);
    cluster.facts.cluster.is_denied.then(|| finding.provided(Reason::NoLogin.to_string()).only(Step::Status))
}

fn backup(cluster: &Cluster) -> Option<Finding> {
    const SNAPSHOTS: &str = "grpc_server_started_total{grpc_method=\"Snapshot\"";
    if let Some((trouble, is_certain, cure)) = &cluster.project.backup_trouble {
        let is_old = cluster.project.backup.is_some_and(|age| age.cast_signed() >= 7 * DAY);
        let kind = if *is_certain || is_old { Kind::Later } else { Kind::Advice };
        let finding = finding(kind, Cause::BackupTrouble { why: trouble.clone() });
        return Some(match cure {
            Some(cure) => finding.operate(cluster, cure.clone()),
            None => finding.only(Step::Status),
        });
    }
    let sent = |it: &Member| {
        it.metrics.seen().map(|it| it.after.below(SNAPSHOTS).map(|(_, count)| count).sum::<f64>())
    };
    let is_unused = cluster.members.iter().all(|it| sent(it) == Some(0.0));
    let running = cluster.now - cluster.facts.hosts.values().filter_map(|it| it.started).max()?;
    let evidence = match cluster.project.backup {
        Some(age) if age.cast_signed() < 7 * DAY => return None,
        Some(age) => format!("the newest snapshot is {} old", span(age as f64)),
        None if is_unused => format!(
            "no member has sent a snapshot in the {} since the last start",
            span(running.max(0) as f64)
        ),
        None => return None,
    };
    let kind = if is_unused && running > 7 * DAY || cluster.project.backup.is_some() {
        Kind::Later
    } else {
        Kind::Advice
    };
    let finding = finding(kind, Cause::NoBackup).shown_by([evidence]);
    Some(finding.provided("to save one now; `--every 1h` repeats it").operate(cluster, Cure::Backup))
}

/// kubeadm's other certificates expire on the same day as those of etcd.
fn control_plane(cluster: &Cluster, member: &Member) -> Option<Finding> {
    let (end, file) = member.state.control_plane.clone()?;
    let expiry = quorate_planner::clients::kubernetes::Expiry::new(file, end, cluster.now);
    let (is_of_ca, fault) = (expiry.is_of_ca(), expiry.fault(&member.label)?);
    let kind = if end < cluster.now { Kind::Down } else { Kind::Later };
    let finding = finding(kind, Cause::KubeadmCertificates(fault.clone()));
    if is_of_ca {
        return Some(finding.look(member, "to see all dates", Look::KubeadmCertificates));
    }
    Some(finding.operate(cluster, fault.cure()?))
}
