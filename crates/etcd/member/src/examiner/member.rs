//! Examines a member for the planner: its machine, its process, its data, and its next start.

use super::certificates::last_end;
use super::data::{find_holders, former_data_path, free_bytes, has_log, log_directory, log_end};
use super::files::access;
use super::installation::{launch_of_process, machine};
use super::network::local_ports;
use super::settings::StartSettings;
use super::shared::{self, unit_properties};
use super::{author, log, oddities};
use crate::modules::etcd_certificate;
use crate::modules::etcd_fallback;
use crate::modules::etcd_service::plain;
use quorate_data::salvage::{self, Salvage};
use quorate_data::wal::{self, history};
use quorate_data::{alarms, bolt, revision};
use quorate_host::Runtime;
use quorate_host::id::MemberId;
use quorate_host::marks;
use quorate_host::member::{
    CONFIGURATION, DataFacts, Definition, Denied, LoggedMember, Mark, MemberReport, NextStart,
    OFFICIAL_RELEASE, Oddity, OtherDirectory, Process, Room,
};
use quorate_host::question::Depth;
use quorate_host::surroundings::{Hindrance, Refusal};
use quorate_host::{Reading, Unread};
use quorate_module::Ctx;
use quorate_pki::cert::Certificate;
use quorate_pki::times::now;
use quorate_settings::is_plain;
use quorate_settings::releases::is_dated;
use quorate_system::users;
use quorate_value::{Dict, Value, str_of};
use sha2::{Digest as _, Sha256};
use std::collections::BTreeSet;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, SystemTime};

/// Written when a member joins; it has the member's ID.
const JOINED: &str = "/etc/etcd/joined";

/// What is there of a member at first sight.
pub(crate) struct Presence {
    unit: String,
    /// The unit, container or manifest would run etcd.
    is_active: bool,
    /// Its settings, as its runtime describes them.
    process: Dict,
    data: PathBuf,
    /// The directory of its log.
    pub(crate) log: PathBuf,
    /// `None` if that cannot be read.
    pub(crate) has_log: Option<bool>,
    /// The processes that have the data open; `None` if this user cannot see them.
    pub(crate) holders: Option<Vec<i64>>,
}

impl Presence {
    /// Takes what the member's runtime has returned.
    pub(crate) fn of(ctx: &Ctx, unit: &str, (state, process): (Value, Dict), data: &Path) -> Self {
        let member = std::fs::canonicalize(data).unwrap_or_else(|_| data.to_path_buf()).join("member");
        let log = log_directory(ctx, &member, &process, unit);
        let mut holders = find_holders(&member, Path::new("/proc"));
        if !plain::prefix(&process).is_empty() {
            // an etcd of another user, whose files cannot be seen, is not this member
            holders.get_or_insert_default();
        }
        Self {
            unit: unit.to_owned(),
            is_active: state.as_str().is_some_and(|state| !matches!(state, "inactive" | "failed")),
            process,
            data: data.to_owned(),
            has_log: has_log(&log),
            log,
            holders,
        }
    }

    /// Where a path of the role is for this member.
    fn path(&self, of_role: &str) -> String {
        format!("{}{of_role}", plain::prefix(&self.process))
    }

    /// Who has set the member up, if it is a unit whose files are not Quorate's.
    pub(crate) fn other_author(&self, settings: &StartSettings) -> Option<String> {
        if Runtime::of(&self.process) != Some(Runtime::Systemd) {
            return None;
        }

        let is_open = self.holders.iter().flatten().any(|pid| process_status(*pid).is_some());
        let is_named = settings.path("data-dir").is_some_and(|path| self.data == Path::new(&path));
        author::other(settings, is_open || is_named && self.has_log == Some(true))
    }

    /// Identifies the machine; plain processes may share one.
    pub(crate) fn machine(&self) -> String {
        machine() + plain::prefix(&self.process)
    }

    /// Whether a start would replay a request of the v2 API.
    pub(crate) fn replays_v2(&self) -> bool {
        wal::rewrite::Entries::read(&self.log).replays_v2()
    }

    /// `open` is the end of the log that its process has open.
    fn oddities(&self, settings: &StartSettings, open: Option<wal::WalEnd>, has_unit: bool) -> Vec<Oddity> {
        // `renew` includes the clients of Quorate's members and of kubeadm's
        let is_by_hand = settings.config_file() != Some(&self.path(CONFIGURATION))
            && Runtime::of(&self.process) != Some(Runtime::StaticPod);
        let mut all = if is_by_hand { oddities::of_clients(settings) } else { Vec::new() };
        if let Some(runtime) = Runtime::of(&self.process) {
            let name = self.process.get("name").map_or(self.unit.clone(), str_of);
            for pid in self.holders.iter().flatten() {
                etcd_fallback::remember(runtime, &name, super::Process(*pid));
            }
            all.extend(etcd_fallback::in_use(runtime, &name, settings));
            all.extend(etcd_fallback::is_unchecked(runtime, &name).then_some(Oddity::Unchecked));
        }
        if let Some(end) = open {
            all.extend(
                (has_unit && self.is_active)
                    .then(|| oddities::starts_elsewhere(settings, &self.data))
                    .flatten(),
            );
            all.extend(oddities::longer_log(&self.data, end, is_by_hand));
        }
        all
    }

    /// It is unknown if this user cannot read the data, which is then neither missing nor damaged.
    pub(crate) fn report(&self, ctx: &Ctx, depth: Depth) -> Reading<MemberReport> {
        // The etcd of another user may be this member, with its data elsewhere.
        let Some(has_log) = self.has_log.filter(|has_log| *has_log || self.holders.is_some()) else {
            return Reading::unavailable("its data cannot be read without root");
        };

        let running = self.holders.iter().flatten().copied().find(|pid| process_status(*pid).is_some());
        let settings = StartSettings::beside(ctx, &self.process, &self.unit, running);
        // Such settings would look harmless, and a log in `wal-dir` would look lost.
        if let Some(why) = settings.unread.iter().find(|why| matches!(why, Unread::Unfinished(_))) {
            return Reading::Unknown(why.clone());
        }

        let member = self.data.join("member");
        let statuses: Vec<(bool, Option<i64>)> =
            self.holders.iter().flatten().filter_map(|pid| process_status(*pid)).collect();
        let last_error =
            (depth == Depth::Data && statuses.is_empty()).then(|| last_error(ctx, self)).flatten();
        let read = |path: &str| std::fs::read_to_string(path).unwrap_or_default();
        // the stand-in of a pod has only the volume, and does not see the member's process
        let on_volume = self.process.get("beside").map(str_of);
        let joined = on_volume.as_ref().map_or(self.path(JOINED), |beside| format!("{beside}.joined"));
        let is_recent = age(Path::new(&joined)).is_some_and(|age| age < Duration::from_hours(1));
        let may_run = !statuses.is_empty() || on_volume.is_some();
        let (end, store_ahead) = ends(self, may_run);
        // a start that has failed for lack of data leaves a store without any
        let store = member.join("snap/db");
        let store = store.exists() && (has_log || on_volume.is_none() || salvage::applied(&store) != Some(0));
        let beside = on_volume.unwrap_or_else(|| former_data_path(&self.data, &read("/proc/self/mountinfo")));
        let verifies = depth == Depth::Data || store_ahead.is_some();
        let (data, is_damaged) = has_log.then(|| data(self, end, verifies, last_error.as_deref())).unzip();
        #[expect(
            clippy::redundant_closure_for_method_calls,
            reason = "the method is not general over the lifetime"
        )]
        let salvage = (verifies && (is_damaged != Some(false) || store_ahead.is_some()))
            .then(|| with_salvage(&settings, &member, |it| it.describe()));
        let takes_base = salvage.is_some() && !member.join(salvage::BASE).exists();
        let is_alone =
            running.is_some() && settings.get("initial-cluster").is_none_or(|list| !list.value.contains(','));
        let is_unit = Runtime::of(&self.process) == Some(Runtime::Systemd);
        let lacks_unit = is_unit
            && (shared::is_shared(ctx, &self.unit)
                || !self.is_active && running.is_some_and(|pid| shared::is_detached(ctx, pid)));

        let mut oddities =
            self.oddities(&settings, end.filter(|_| running.is_some()), is_unit && !lacks_unit);
        if is_unit && !lacks_unit && running.is_some() {
            oddities.extend(oddities::crashes(ctx, &self.unit));
            oddities.extend(oddities::mounted_by_hand(ctx, &self.unit, &self.data, &read("/etc/fstab")));
        }

        Reading::Seen(MemberReport {
            oddities,
            machine: self.machine(),
            other_author: self.other_author(&settings),
            later_format: std::fs::read_to_string(self.path(marks::MARKS))
                .ok()
                .and_then(|it| marks::later_format(&it)),
            is_unread: self.process.get("has_log_inside").and_then(Value::as_bool) == Some(true),
            process: match &self.holders {
                None => Process::Running,
                Some(_) if statuses.iter().any(|(is_frozen, _)| *is_frozen) => Process::Frozen,
                Some(_) if !statuses.is_empty() => Process::Running,
                Some(_) if self.is_active => Process::Looping,
                Some(_) => Process::Stopped,
            },
            clock: now(),
            is_outdated: settings.config_file() == Some(&self.path(CONFIGURATION))
                && has_files_of_start(plain::prefix(&self.process)) == Some(false),
            started: statuses.iter().filter_map(|(_, started)| *started).min(),
            running_quota: running.and_then(|pid| running_quota(pid, &settings)),
            data,
            store_ahead,
            received: if may_run { super::activity::received(&member) } else { None },
            salvage: salvage.flatten(),
            log_runs: if takes_base { wal::rewrite::Entries::read(&self.log).runs() } else { Vec::new() },
            lacks_unit,
            local_ports: is_alone.then(local_ports).into_iter().flatten().collect(),
            last_error,
            store,
            other_directory: other_directory(&settings, &self.data),
            unmounted: unmounted(&self.data, &read("/etc/fstab"), &read("/proc/self/mounts")),
            free: free_bytes(&self.data).map(i64::unsigned_abs),
            disk: room(&self.data).map(|room| room.size),
            log_room: settings.path("wal-dir").and_then(|log| room(Path::new(&log))),
            configured: Path::new(&self.path("/etc/etcd")).exists() || self.process.contains_key("started"),
            definition: match self.process.get("definition").and_then(Value::as_str) {
                Some("present") => Definition::Present,
                Some("no_kubelet") => Definition::NoKubelet,
                _ => Definition::Missing,
            },
            settings: settings.describe(),
            next_start: next_start(&settings, &self.data, plain::prefix(&self.process)),
            joined: read(&joined).parse().ok().filter(|_| is_recent),
            restored: restore_mark(&self.data),
            staged: restore_mark(Path::new(&format!("{beside}.restored"))),
            is_unpacked: [".moving/member/wal", ".moving/wal"].iter().any(|log| self.data.join(log).is_dir()),
            has_official_release: Path::new(&self.path(OFFICIAL_RELEASE)).exists(),
            set_aside: super::data::set_aside(&self.data, &beside),
            pod: None,
            trusts: settings
                .path("trusted-ca-file")
                .map(|path| read(&path))
                .filter(|it| !it.contains("PRIVATE KEY")),
        })
    }
}

fn room(directory: &Path) -> Option<Room> {
    let disk = rustix::fs::statvfs(directory).ok()?;
    let bytes = |blocks: u64| blocks.saturating_mul(disk.f_frsize);
    Some(Room { free: bytes(disk.f_bavail), size: bytes(disk.f_blocks) })
}

/// Whether the files of the role still have the hash that its unit has recorded, which leaves out comments and the lists
/// of members. `None` if there is no record.
pub(crate) fn has_files_of_start(prefix: &str) -> Option<bool> {
    let read = |path: &str| std::fs::read_to_string(format!("{prefix}{path}")).ok();
    let recorded = read("/run/etcd/started")?;
    let unit = read("/etc/systemd/system/etcd.service").unwrap_or_default();
    let files = match unit.lines().find(|line| line.contains(">/run/etcd/started")) {
        Some(command) => command.split(' ').filter(|word| word.starts_with("/etc/")).collect(),
        None if prefix.is_empty() => return None,
        None => vec!["/etc/etcd/ca.crt", CONFIGURATION],
    };

    let text: String = files.into_iter().filter_map(read).collect();
    let mut hash = Sha256::new();
    for line in
        text.split_terminator('\n').filter(|line| !line.starts_with("initial-") && !line.starts_with('#'))
    {
        hash.update(line);
        hash.update("\n");
    }
    Some(recorded.starts_with(&quorate_value::hex(&hash.finalize())))
}

/// The snapshot and the token from which `etcd_restore` has created a data directory.
fn restore_mark(data: &Path) -> Option<Mark> {
    let mark =
        std::fs::read_to_string(data.join(".restored")).ok().filter(|_| data.join("member").is_dir())?;
    let (snapshot, token) = mark.lines().next()?.trim().split_once(' ')?;
    let is_finished = mark.lines().skip(1).any(|line| line == "finished");
    let revision = revision::read(&data.join("member/snap/db")).ok();
    Some(Mark { snapshot: snapshot.to_owned(), token: token.to_owned(), revision, is_finished })
}

fn age(path: &Path) -> Option<Duration> {
    Some(SystemTime::now().duration_since(std::fs::metadata(path).ok()?.modified().ok()?).unwrap_or_default())
}

/// The quota of a process; 0 for etcd's default. `None` if it is in a file that has changed since the start.
fn running_quota(pid: i64, next: &StartSettings) -> Option<u64> {
    const NAME: &str = "quota-backend-bytes";
    let launched = launch_of_process(pid)?.0;
    let quota = match launched.get("config-file") {
        None => launched.get(NAME).cloned(),
        Some(_) if std::fs::metadata(next.config_file()?).ok()?.mtime() <= started(pid)? => {
            next.get(NAME).map(|it| it.value)
        }
        Some(_) => return None,
    };
    Some(quota.and_then(|quota| quota.parse().ok()).unwrap_or(0))
}

/// When an etcd process started, in seconds since 1970.
pub(crate) fn started(pid: i64) -> Option<i64> {
    process_status(pid)?.1
}

/// Whether an etcd process is suspended, and when it started. `None` for other programs, such as a backup.
fn process_status(pid: i64) -> Option<(bool, Option<i64>)> {
    let process = super::Process(pid);
    // etcd locks its store, and no reader does
    let has_lock = || {
        std::fs::read_to_string("/proc/locks")
            .is_ok_and(|locks| locks.split_whitespace().any(|word| word == pid.to_string()))
    };
    (process.name().contains("etcd") || has_lock()).then(|| (process.is_frozen(), process.started()))
}

/// [`Salvage::with`] for a member with these settings. If a separate directory has no log, its disk may only be
/// unmounted.
pub(crate) fn with_salvage<T>(
    settings: &StartSettings,
    member: &Path,
    work: impl FnOnce(&Salvage<'_>) -> T,
) -> Option<T> {
    let usual = member.join("wal");
    let is_usual = |path: &PathBuf| {
        *path == usual
            || path.canonicalize().is_ok_and(|real| usual.canonicalize().is_ok_and(|other| other == real))
    };
    let apart = settings.path("wal-dir").map(PathBuf::from).filter(|path| !is_usual(path));
    let log = apart.as_ref().unwrap_or(&usual);
    let is_missing =
        (apart.is_some() || log.is_symlink()) && wal::segments(log).unwrap_or_default().is_empty();
    if is_missing || apart.is_some() && log.starts_with(member) {
        return None;
    }
    Salvage::with(member, log, &settings.get("name").map_or_default(|it| it.value), work)
}

/// The end of the log, and the index of the store if it is beyond that. A member that `runs` may apply an entry a moment
/// before it has logged it.
fn ends(found: &Presence, runs: bool) -> (Option<wal::WalEnd>, Option<u64>) {
    let (applied, began) = (salvage::applied(&found.data.join("member/snap/db")), Instant::now());
    loop {
        let end = wal::end(&found.log);
        let ahead = applied.filter(|applied| end.is_some_and(|end| end.index < *applied));
        if ahead.is_none() || !runs || began.elapsed() > Duration::from_secs(1) {
            return (end, ahead);
        }
        std::thread::sleep(Duration::from_millis(200));
    }
}

/// Describes the data, and returns whether its files are damaged.
fn data(
    found: &Presence,
    mut end: Option<wal::WalEnd>,
    verifies: bool,
    last_error: Option<&str>,
) -> (DataFacts, bool) {
    let snapshots = found.data.join("member/snap");
    let store = snapshots.join("db");
    let sizes = |directory: &Path| -> u64 {
        let entries = std::fs::read_dir(directory).into_iter().flatten().flatten();
        entries.filter_map(|entry| entry.metadata().ok()).map(|file| file.len()).sum()
    };
    let (mut damage, mut members) = (None, Vec::new());
    if verifies {
        match history::read_beside_writer(&found.log, &snapshots) {
            Ok(history) => {
                end = Some(history.end).filter(|end| end.member != 0);
                damage = salvage::damage(&history, &found.log, &snapshots);
                members = history.members.iter().map(|(id, member)| logged(*id, member)).collect();
            }
            Err(error) => damage = Some(format!("cannot read {}: {error}", found.log.display())),
        }
    }
    let alarms = || std::fs::File::open(&store).and_then(|file| alarms::read(&file)).ok();
    let started = found.holders.iter().flatten().filter_map(|pid| process_status(*pid)?.1).min();
    let is_damaged = damage.is_some();
    let mut facts = DataFacts {
        log: end.as_ref().map(log_end),
        damage,
        differs: false,
        members,
        store_size: std::fs::File::open(&store).and_then(|file| bolt::size(&file)).unwrap_or(0),
        size: sizes(&found.log) + sizes(&snapshots),
        history: wal::history_bytes(&found.log, &snapshots, started),
        revision: verifies.then(|| revision::read(&store).ok()).flatten(),
        alarms: verifies.then(alarms).flatten().unwrap_or_default(),
    };
    facts.add_last_error(last_error);
    (facts, is_damaged)
}

fn logged(id: u64, member: &history::LoggedMember) -> LoggedMember {
    let (name, peer_urls) = (member.name.clone(), member.peer_urls.clone());
    LoggedMember { id: MemberId::new(id), name, peer_urls, learner: member.learner, served: member.served }
}

/// The last error that etcd has logged before it ended, unless it was stopped.
fn last_error(ctx: &Ctx, found: &Presence) -> Option<String> {
    let text = |name: &str| found.process.get(name).map_or_default(str_of);
    let runtime = Runtime::of(&found.process)?;
    let name = text("name");
    let (name, has_failed) = match runtime {
        Runtime::Systemd => (
            found.unit.as_str(),
            found.is_active || !unit_properties(ctx, &found.unit, &["Result"])?.contains("=success"),
        ),
        Runtime::StaticPod => (name.as_str(), found.is_active),
        Runtime::StatefulSet => return None,
        Runtime::Podman | Runtime::Docker | Runtime::Process => (name.as_str(), true),
    };
    has_failed.then(|| log::last_error(ctx, Some(runtime), name))?
}

fn other_directory(settings: &StartSettings, data: &Path) -> Option<OtherDirectory> {
    let path = settings.path("data-dir")?;
    let real = |path: &Path| std::fs::canonicalize(path).ok();
    let end =
        wal::end(&Path::new(&path).join("member/wal")).filter(|_| real(Path::new(&path)) != real(data))?;
    Some(OtherDirectory { path, member: MemberId::new(end.member) })
}

/// The mount point above the data that `fstab` has and `mounts` lacks.
fn unmounted(data: &Path, fstab: &str, mounts: &str) -> Option<String> {
    let points = |table: &str| -> BTreeSet<PathBuf> {
        let lines = table.lines().filter(|line| !line.trim_start().starts_with('#'));
        lines
            .filter_map(|line| line.split_whitespace().nth(1))
            .map(|point| point.replace("\\040", " ").into())
            .collect()
    };
    let mounted = points(mounts);
    let is_missing = |point: &PathBuf| {
        let real = std::fs::canonicalize(point).unwrap_or_else(|_| point.clone());
        point.parent().is_some() && data.starts_with(point) && !mounted.is_empty() && !mounted.contains(&real)
    };
    points(fstab).into_iter().find(is_missing).map(|point| point.display().to_string())
}

/// The first part of the data that the unit's user cannot write, with its owner and its mode, and that user.
fn denied(settings: &StartSettings, data: &Path) -> Option<Denied> {
    let (user, groups) = settings.user.as_ref()?;
    let found = access(Some(user), groups, &[data.to_str()?.to_owned()], &[]);
    // The roles give the directory itself its owner. While it is closed, only the owner of its content can be seen.
    let member = data.join("member");
    let has_other_owner =
        users::by_name(user).zip(member.metadata().ok()).is_some_and(|(user, found)| user.uid != found.uid());
    let is_inside = |it: &Refusal| {
        let at = Path::new(&it.at);
        it.problem == Hindrance::Denied && (at.starts_with(&member) || at == data && has_other_owner)
    };
    let Refusal { at, rights, .. } = found.into_seen()?.into_iter().find(is_inside)?;
    Some(Denied { path: at, rights, user: user.clone(), data: data.to_str()?.to_owned() })
}

fn next_start(settings: &StartSettings, data: &Path, prefix: &str) -> NextStart {
    let value = |name: &str| settings.get(name).map_or_default(|it| it.value);
    let load = |path: String| Some((Certificate::load(&std::fs::read(&path).ok()?).ok()?, path));
    let certificates: Vec<_> = settings.certificates().into_iter().filter_map(load).collect();
    let certified = certificates
        .iter()
        .map(|(certificate, _)| etcd_certificate::hosts(certificate).into_iter().collect());
    let first = certificates
        .iter()
        .map(|(certificate, path)| (certificate.not_after, path))
        .min_by_key(|(end, _)| *end);
    let urls = quorate_settings::URLS.map(value).join(",");
    let is_here = settings.path("data-dir").is_some_and(|path| data == Path::new(&path));
    let has_files = settings.certificates().iter().all(|path| Path::new(path).is_file());
    let cluster = value("initial-cluster");
    let cas = ["trusted-ca-file", "peer-trusted-ca-file"].into_iter().filter_map(|name| settings.path(name));
    let mut dated = settings.all().clone();
    dated.retain(|name, value| is_dated(name) && is_plain(value) && !value.is_empty());
    let names: BTreeSet<&str> =
        cluster.split(',').filter_map(|entry| Some(entry.split_once('=')?.0.trim())).collect();
    NextStart {
        force_new_cluster: settings.enabled("force-new-cluster"),
        quota: value("quota-backend-bytes").parse().ok().filter(|quota| *quota > 0),
        peer: (is_here && has_files).then(|| value("initial-advertise-peer-urls")),
        urls: urls.split(',').filter(|url| !url.is_empty()).map(str::to_owned).collect(),
        certified: certified.collect(),
        config_file: settings.config_file().map(|path| path.strip_prefix(prefix).unwrap_or(path).to_owned()),
        certificate_ends: first.as_ref().map(|(end, _)| *end),
        ca_ends: cas.filter_map(|path| last_end(Path::new(&path))).min(),
        has_separate_log: settings.path("wal-dir").is_some(),
        is_disabled: settings.is_disabled,
        dated,
        dated_flags: settings.flag_names().into_iter().filter(|name| is_dated(name)).collect(),
        expired_certificate: first.filter(|(end, _)| *end <= now()).map(|(_, path)| path.clone()),
        denied: denied(settings, data),
        founds_alone: names.len() == 1 && value("initial-cluster-state") != "existing",
        signs_itself: settings.enabled("peer-auto-tls").is_some() && settings.get("peer-cert-file").is_none(),
        has_peer_certificates: ["peer-cert-file", "peer-trusted-ca-file"]
            .iter()
            .all(|it| settings.path(it).is_some()),
        peers_at: value("listen-peer-urls"),
        members: names.into_iter().map(str::to_owned).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn disk_that_is_not_mounted_is_found() {
        let fstab = "/dev/a / ext4\n# /dev/c /no/etcd ext4\n/dev/b /no xfs\n/dev/d /no-other xfs\n";
        assert_eq!(unmounted(Path::new("/no/etcd"), fstab, "/dev/a / ext4").as_deref(), Some("/no"));
        assert_eq!(unmounted(Path::new("/no/etcd"), fstab, "/dev/a / ext4\n/dev/b /no xfs"), None);
    }
}
