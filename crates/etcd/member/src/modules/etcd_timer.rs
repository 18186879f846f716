//! `etcd_timer`: the backup timer on a member's host. The action `etcd_backup_timer` gives it its job.
//!
//! The timer runs a copy of the helper ([`job`]).
//!
//! **Invariants:** a job whose first run fails does not replace the one before. No snapshot is deleted here.

mod identity;
mod job;
mod member;

use super::etcd_files;
use super::etcd_service::PROCESS;
use crate::examiner::shared::unit_properties;
use base64::{Engine as _, engine::general_purpose::STANDARD};
pub use job::{FLAG, main};
use quorate_backups::file;
use quorate_backups::location::{Location, S3Settings};
use quorate_backups::timer::{Installed, Job};
use quorate_module::args::Args;
use quorate_module::spec::{Param, ParamType, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use std::fs::{self, DirBuilder, Permissions};
use std::io;
use std::os::unix::fs::{DirBuilderExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

/// The `etcd_timer` module.
pub struct EtcdTimer;

static SPEC: Spec = Spec::new(
    "etcd_timer",
    "Installs, reads or removes the backup timer on the host of an etcd member.",
)
.collection("quorate.etcd")
.params(&[
    Param::str("state").required().choices(&["present", "absent", "read", "identity"]).doc(
        "`present` also runs the job once. `absent` keeps the snapshots. `read` returns `timer`, as JSON. `identity` needs no timer, and returns `identity`, as JSON.",
    ),
    Param::str("identity").doc("What the controller knows about the cluster's life, as JSON. The host adds it to its own record."),
    Param::str("cluster").doc("Name of the cluster. Default: the one whose member has `data`."),
    Param::str("job").no_log().doc("For `present`: the job as JSON, as `etcd_backup_timer` writes it."),
    Param::bool("rename").default_bool(false).doc("For `present`: replace a timer that has another cluster's name for the same `data`."),
    Param::str("archives").doc("For `present`: the encrypted archives in base64, by their names, as JSON."),
    Param::path("data").required().doc("The member's data directory."),
    Param::str("unit").default_str("etcd").doc("The systemd unit that runs the member."),
    Param::new("process", ParamType::Dict)
        .options(PROCESS)
        .apply_defaults()
        .doc("How the member runs, if not as a systemd unit."),
]);

/// It has a directory for each cluster.
const STATE: &str = "/var/lib/quorate-etcd-backup";
/// The files there: the job, the hash of the job with which the last run has succeeded, the error of the last run, and the
/// number of runs that have begun since the last one that has succeeded.
const JOB: &str = "job.json";
const PROVEN: &str = "proven";
const ERROR: &str = "error";
const TRIES: &str = "tries";

impl Module for EtcdTimer {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let data = Path::new(args.text("data"));
        if let Some(known) = args.nonempty("identity").filter(|_| !ctx.check) {
            identity::add(data, known).map_err(|error| Failure::new(error.to_string()))?;
        }
        if args.text("state") == "identity" {
            return Ok(Outcome::ok().with("identity", serde_json::json!(identity::read(data)).to_string()));
        }
        let by_data = || Timer::with_data(args.text("data")).next();
        let named = args.nonempty("cluster").map(|name| Timer { cluster: name.to_owned() });
        let Some(timer) = named.or_else(by_data) else { return Ok(Outcome::ok()) };
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
        if timer.cluster.starts_with('.') || !timer.cluster.bytes().all(is_plain) {
            return Err(Failure::new(
                "for a backup timer, a cluster's name may have only letters, digits, `-`, `_` and `.`",
            ));
        }
        let outcome = match args.text("state") {
            "present" => timer.install(args, ctx).map(Outcome::changed_if),
            "absent" => timer.remove(ctx).map(Outcome::changed_if),
            _ => timer.read(args, ctx).map(|json| Outcome::ok().with("timer", json)),
        };
        outcome.map_err(|error| Failure::new(error.to_string()))
    }
}

/// The files and units of one cluster's timer.
struct Timer {
    cluster: String,
}

impl Timer {
    /// The timers of the member with this data directory.
    fn with_data(data: &str) -> impl Iterator<Item = Self> {
        let all =
            file::files_in(Path::new(STATE)).unwrap_or_default().into_keys().map(|cluster| Self { cluster });
        all.filter(move |timer| timer.job().is_ok_and(|job| job.policy.data == data))
    }

    fn path(&self, name: &str) -> PathBuf {
        Path::new(STATE).join(&self.cluster).join(name)
    }

    fn unit(&self, kind: &str) -> String {
        format!("quorate-etcd-backup-{}.{kind}", self.cluster)
    }

    fn unit_file(&self, kind: &str) -> PathBuf {
        Path::new("/etc/systemd/system").join(self.unit(kind))
    }

    fn program(&self) -> PathBuf {
        format!("/usr/local/libexec/quorate-backup-{}", self.cluster).into()
    }

    fn job(&self) -> io::Result<Job> {
        Ok(serde_json::from_slice(&fs::read(self.path(JOB))?)?)
    }

    fn tries(&self) -> u64 {
        fs::read_to_string(self.path(TRIES)).ok().and_then(|text| text.parse().ok()).unwrap_or(0)
    }

    fn metrics(&self, job: &Job) -> Option<PathBuf> {
        Some(Path::new(job.policy.metrics.as_ref()?).join(format!("etcd_backup_timer_{}.prom", self.cluster)))
    }

    fn property(&self, ctx: &Ctx, kind: &str, name: &str) -> String {
        let line = unit_properties(ctx, &self.unit(kind), &[name]).unwrap_or_default();
        line.split_once('=').map_or("", |(_, value)| value.trim()).to_owned()
    }

    fn is_active(&self, ctx: &Ctx) -> bool {
        self.property(ctx, "timer", "ActiveState") == "active"
            && self.property(ctx, "timer", "UnitFileState") == "enabled"
    }

    fn is_running(&self, ctx: &Ctx) -> bool {
        self.property(ctx, "service", "ActiveState") == "activating"
    }

    /// Why systemd has not started the job. Without a drop-in, the unit has no condition.
    fn skipped(&self, ctx: &Ctx) -> Option<String> {
        let files = Some(self.property(ctx, "service", "DropInPaths")).filter(|files| !files.is_empty())?;
        let is_skipped = self.property(ctx, "service", "ConditionResult") == "no"
            && self.property(ctx, "service", "ConditionTimestampMonotonic") != "0";
        is_skipped
            .then(|| format!("systemd skips it for a condition in {files}: meet or delete that condition"))
    }

    /// Why the last run has failed. One that was killed has left no message.
    fn error(&self, ctx: &Ctx) -> Option<String> {
        let noted = fs::read_to_string(self.path(ERROR)).ok();
        match self.property(ctx, "service", "Result").as_str() {
            "timeout" => Some("it took longer than etcd_backup_timeout allows".into()),
            "success" | "" => noted.or_else(|| self.skipped(ctx)),
            other => noted.or_else(|| {
                Some(format!("systemd reports `{other}`; see journalctl -u {}", self.unit("service")))
            }),
        }
    }

    fn read(&self, args: &Args, ctx: &Ctx) -> io::Result<String> {
        let installed = self.job().ok().map(|job| (job, self.is_running(ctx)));
        let installed = installed.map(|(Job { policy, source, files, key, .. }, is_running)| Installed {
            cluster: self.cluster.clone(),
            listing: Location::new(&policy.folder, &S3Settings::default(), Vec::new())
                .read(&self.cluster)
                .unwrap_or_default(),
            has_other_files: files.is_some() && files != etcd_files::hash(args, ctx),
            is_active: self.is_active(ctx),
            is_running,
            failures: self.tries().saturating_sub(is_running.into()),
            error: self.error(ctx),
            identity: identity::read(Path::new(&policy.data)),
            policy,
            source,
            key,
        });
        Ok(serde_json::to_string(&installed)?)
    }

    fn units(&self, job: &Job) -> io::Result<[String; 2]> {
        let (cluster, timeout) = (&self.cluster, job.policy.timeout);
        let calendar =
            job.policy.calendar().ok_or_else(|| io::Error::other("the job has an invalid period"))?;
        let head =
            format!("# Written by quorate sync.\n[Unit]\nDescription=Snapshots of the cluster {cluster}\n");
        Ok([
            format!(
                "{head}Wants=network-online.target\nAfter=network-online.target\nStartLimitIntervalSec=0\n\n[Service]\n\
                 Type=oneshot\nUser=root\nExecStart={} {FLAG} {cluster}\nTimeoutStartSec={timeout}\nUMask=0077\nNice=10\n\
                 IOSchedulingPriority=7\n",
                self.program().display()
            ),
            format!(
                "{head}\n[Timer]\nOnCalendar={calendar}\nPersistent=true\nAccuracySec=1s\n\n[Install]\nWantedBy=timers.target\n"
            ),
        ])
    }

    /// Returns whether anything has changed.
    fn install(&self, args: &Args, ctx: &Ctx) -> io::Result<bool> {
        if !Path::new("/run/systemd/system").is_dir() {
            return Err(io::Error::other(
                "this host does not run systemd: use `quorate backup --every` instead",
            ));
        }
        let (mut job, before): (Job, _) = (serde_json::from_str(args.text("job"))?, self.job().ok());
        let others: Vec<Self> =
            Self::with_data(&job.policy.data).filter(|other| other.cluster != self.cluster).collect();
        let renames = args.bool("rename");
        if let Some(Self { cluster }) = others.first().filter(|_| before.is_none() && !renames) {
            return Err(io::Error::other(format!(
                "this member saves its backups as those of cluster {cluster}, but etcd_cluster is {}. If that is a \
                 mistake, correct the inventory. To rename the cluster: quorate sync --rename",
                self.cluster
            )));
        }
        if let Some(before) = before.as_ref().filter(|before| before.policy.folder == job.policy.folder) {
            // a controller without the keys, or a host that does not answer, takes nothing out of the backups
            job.source.ca = job.source.ca.or(before.source.ca.clone());
            for (host, name) in job.source.hosts.iter_mut().filter(|(_, name)| name.is_empty()) {
                *name = before.source.hosts.get(host).cloned().unwrap_or_default();
            }
            if job.source.keys.as_deref() == Some("") {
                job.source.keys.clone_from(&before.source.keys);
            }
        }
        job.source.hosts.retain(|_, name| !name.is_empty());
        job.source.keys.take_if(|name| name.is_empty());
        let [service, timer] = self.units(&job)?;
        let mut files: Vec<(PathBuf, Vec<u8>, u32)> = vec![
            (self.path("ca.crt"), job.s3_ca.clone().into(), 0o600),
            (self.program(), fs::read("/proc/self/exe")?, 0o755),
            (self.unit_file("service"), service.into(), 0o644),
            (self.unit_file("timer"), timer.into(), 0o644),
        ];
        let archives: serde_json::Value = serde_json::from_str(args.nonempty("archives").unwrap_or("{}"))?;
        for (name, text) in job.source.archives().filter_map(|name| Some((name, archives[name].as_str()?))) {
            let path = Path::new(&job.policy.folder).join(name);
            if !path.exists() {
                files.push((path, STANDARD.decode(text).map_err(io::Error::other)?, 0o600));
            }
        }
        files.push((self.path(JOB), serde_json::to_vec(&job)?, 0o600));
        files.retain(|(path, content, _)| fs::read(path).ok().as_ref() != Some(content));
        let changes = !files.is_empty() || !self.is_active(ctx) || renames && !others.is_empty();
        let had_failed = self.error(ctx).is_some();
        if ctx.check {
            return Ok(changes || had_failed);
        }
        let former: Vec<Option<Vec<u8>>> = files.iter().map(|(path, ..)| fs::read(path).ok()).collect();
        let written = files.iter().try_for_each(|(path, content, mode)| put(path, content, *mode));
        if let Err(error) = written.and_then(|()| self.run_once(ctx, changes)) {
            if before.is_none() {
                self.remove(ctx)?;
                return Err(io::Error::other(format!(
                    "the backup timer was not set up, since its first run fails: {error}"
                )));
            } else if files.is_empty() || had_failed {
                return Err(io::Error::other(format!("the backup fails: {error}")));
            }
            for ((path, _, mode), content) in files.iter().zip(former) {
                content.map_or(Ok(()), |content| put(path, &content, *mode))?;
            }
            // its outcome is the timer's state from now on
            self.run_once(ctx, true).ok();
            return Err(io::Error::other(format!(
                "the backup timer keeps its settings, since a run with the new ones fails: {error}"
            )));
        }
        if changes {
            systemctl(ctx, &["enable", &self.unit("timer")])?;
            systemctl(ctx, &["restart", &self.unit("timer")])?;
        }
        for other in others.iter().filter(|_| renames) {
            other.remove(ctx)?;
        }
        let unused = before
            .and_then(|before| self.metrics(&before))
            .filter(|path| Some(path) != self.metrics(&job).as_ref());
        unused.map_or(Ok(()), |path| delete(&path))?;
        Ok(changes || had_failed)
    }

    fn run_once(&self, ctx: &Ctx, reloads: bool) -> io::Result<()> {
        if reloads
            || ["service", "timer"].iter().any(|kind| self.property(ctx, kind, "NeedDaemonReload") == "yes")
        {
            systemctl(ctx, &["daemon-reload"])?;
        }
        let start = || systemctl(ctx, &["start", &self.unit("service")]);
        // this only waits for the run that is under way, which may have the former job
        if self.is_running(ctx) {
            start().ok();
        }
        start().map_err(|error| self.error(ctx).map_or(error, io::Error::other))?;
        self.skipped(ctx).map_or(Ok(()), |why| Err(io::Error::other(why)))
    }

    fn remove(&self, ctx: &Ctx) -> io::Result<bool> {
        let exists = self.path("").exists();
        if exists && !ctx.check {
            let (timer, service) = (self.unit("timer"), self.unit("service"));
            // an interrupted run may have removed the units already
            for words in
                [["disable", &timer], ["stop", &timer], ["stop", &service], ["reset-failed", &service]]
            {
                systemctl(ctx, &words).ok();
            }
            let metrics = self.job().ok().and_then(|job| self.metrics(&job));
            let files = [self.unit_file("timer"), self.unit_file("service"), self.program()];
            files.iter().chain(&metrics).try_for_each(|path| delete(path))?;
            systemctl(ctx, &["daemon-reload"])?;
            fs::remove_dir_all(self.path(""))?;
        }
        Ok(exists)
    }
}

/// Writes a file in one step. New directories above it are as private as the file.
fn put(path: &Path, content: &[u8], mode: u32) -> io::Result<()> {
    let write = || {
        DirBuilder::new().recursive(true).mode(mode | (mode & 0o444) >> 2).create(file::folder_of(path))?;
        let new = file::with_suffix(path, ".new");
        file::write_whole(&new, content)?;
        fs::set_permissions(&new, Permissions::from_mode(mode))?;
        fs::rename(new, path)
    };
    write().map_err(|error| io::Error::other(format!("cannot write {}: {error}", path.display())))
}

fn delete(path: &Path) -> io::Result<()> {
    if path.exists() { fs::remove_file(path) } else { Ok(()) }
}

fn systemctl(ctx: &Ctx, words: &[&str]) -> io::Result<()> {
    etcd_files::run(ctx, &[&["systemctl"], words].concat())
}
