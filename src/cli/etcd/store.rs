//! What `quorate du`, `undo`, `backups` and `restore` share: the snapshots of a cluster, from its members, from files,
//! and from the off-site location.

use super::clusters::{self, ConfiguredCluster};
use crate::cli::common::{self, CommonArgs, Project};
use crate::cli::error::CommandError;
use crate::cli::status;
use quorate_cluster::snapshot::SnapshotInfo;
use quorate_observe::backups;
pub(super) use quorate_observe::backups::remote;
use quorate_observe::context::cluster::{self, EtcdContext};
use quorate_observe::reach::{ClusterConnections, Fallback};
use quorate_observe::senders::Sender;
use quorate_planner::size;
use quorate_report::display;
use quorate_store::database::Database;
use quorate_store::file;
use quorate_vault::VaultPassword;
use std::io::IsTerminal as _;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

/// A project, and connections to its hosts.
pub(super) struct Session {
    pub(crate) project: Project,
    pub(super) context: EtcdContext,
}

/// Hides the options that only runs of tasks have.
pub(super) fn without_run_options(command: clap::Command) -> clap::Command {
    let command = crate::cli::hide_options(command, &crate::cli::RUN_OPTIONS);
    crate::cli::hide_options(command, &["become_", "become_user", "become_method", "module_path", "lenient"])
}

/// Loads the project, does `work`, and closes the connections.
pub(super) fn with_session<T>(
    shape: &CommonArgs,
    work: impl AsyncFnOnce(&Session) -> Result<T, CommandError>,
) -> Result<T, CommandError> {
    let project = super::clusters::project(shape)?;
    super::foreign::adapt(&project)?;
    let runtime = common::runtime()?;
    let done = runtime.block_on(async {
        let run = common::silent_run(&project);
        let done = work(&Session { context: clusters::context(&run), project }).await;
        run.pool.close().await;
        done
    });
    runtime.shutdown_timeout(Duration::from_millis(200));
    done
}

impl Session {
    /// The one cluster that the command works on.
    pub(crate) fn cluster(&self) -> Result<ConfiguredCluster, CommandError> {
        clusters::only(&self.project, &self.context)
    }

    /// The variables of a cluster's first host.
    pub(super) fn scope(&self, of: &ConfiguredCluster) -> quorate_vars::TaskScope {
        self.context.scope(of.cluster.spec.members.first().map_or("localhost", |member| &member.host))
    }

    /// The options with which another command works on this cluster, each with a space in front.
    pub(super) fn selecting(&self, of: &ConfiguredCluster) -> String {
        let mut options = cluster::inventories(&self.context);
        if self.project.limit.is_some() || self.cluster().is_err() {
            let hosts: Vec<&str> = of.cluster.spec.members.iter().map(|it| it.host.as_str()).collect();
            options.push_str(&format!(" -l {}", quorate_value::quote::shell(&hosts.join(","))));
        }
        options
    }

    /// The passphrase in the file `given`, or in that of `etcd_backup_passphrase`.
    pub(super) fn passphrase(&self, given: Option<&Path>) -> Result<Option<VaultPassword>, CommandError> {
        let configured = || backups::path(&self.scope(&self.cluster().ok()?), "etcd_backup_passphrase");
        let file = given.map(Path::to_owned).or_else(configured);
        file.map(|file| file::read_passphrase(&file)).transpose().map_err(CommandError::start)
    }

    /// The path of a snapshot on the controller. One in S3 or on another host is downloaded first.
    pub(super) fn local_file(&self, name: &str) -> Result<PathBuf, CommandError> {
        let Some((folder, file)) = remote(name) else { return Ok(name.into()) };
        let cluster = self.cluster()?;
        let to = cluster.backups.folder.join("fetched");
        display::err(&format!("downloading {name} to {}", clusters::relative(&to)));
        let fetch = || tokio::runtime::Handle::current().block_on(cluster.backups.fetch(folder, file));
        tokio::task::block_in_place(fetch)
            .map_err(|error| CommandError::start(format!("cannot download {name}: {error}")))
    }

    /// Opens a snapshot file, and verifies it.
    pub(super) fn open(&self, path: &Path, passphrase: Option<&Path>) -> Result<Database, CommandError> {
        let mut secrets = self.project.shared.vault.clone();
        let scope =
            self.cluster().map_or_else(|_| self.context.scope("localhost"), |cluster| self.scope(&cluster));
        if !backups::add_identity(&mut secrets, &scope, path).map_err(CommandError::start)?
            && file::is_encrypted(path).unwrap_or(false)
            && let Some(secret) = self.passphrase(passphrase)?
        {
            secrets.push("default", secret);
        }
        let progress = Progress::new("opening the snapshot");
        let plain = file::open(path, &secrets, &|bytes| progress.bytes(bytes));
        let plain = plain.map_err(|error| CommandError::start(format!("{} {error}", path.display())))?;
        Database::verified(plain.file, &|bytes| progress.bytes(bytes))
            .map_err(|error| unreadable(path.display(), &error))
    }

    /// The members of a cluster that answer, the best one for a snapshot first.
    pub(super) async fn members(&self, of: &ConfiguredCluster) -> Result<Vec<Sender>, CommandError> {
        let mut reach = ClusterConnections::new(&self.context, &of.cluster, None).or(Fallback::Hosts);
        let seen = reach.observe().await;
        Sender::all(&reach, &seen, None).await.map_err(|why| {
            CommandError::new(status::UNREACHABLE, format!("{why}\n`quorate status` shows what to do next"))
        })
    }
}

/// Gets a snapshot from a member, into a temporary file.
pub(super) async fn download(from: &Sender) -> Result<(Database, SnapshotInfo), CommandError> {
    let (progress, label) = (Progress::new("getting a snapshot"), from.member.label());
    let got = file::download_temporary(&from.client, &|bytes| progress.bytes(bytes)).await;
    let (file, info) = got.map_err(|error| {
        CommandError::new(status::FAILED, format!("cannot get a snapshot from {label}: {error}"))
    })?;
    let database =
        Database::new(file).map_err(|error| unreadable(format!("the snapshot of {label}"), &error))?;
    Ok((database, info))
}

/// The error for a snapshot that cannot be read.
pub(super) fn unreadable(what: impl std::fmt::Display, error: &std::io::Error) -> CommandError {
    CommandError::start(format!("cannot read {what}: {error}"))
}

/// Shows on standard error how far a long step is: on a terminal in one line, elsewhere in a line every five seconds.
pub(super) struct Progress {
    what: &'static str,
    began: Instant,
    on_terminal: bool,
    /// The number of intervals that had passed at the last report.
    turn: AtomicU64,
}

impl Progress {
    pub(crate) fn new(what: &'static str) -> Self {
        let on_terminal = std::io::stdout().is_terminal() && std::io::stderr().is_terminal();
        Self { what, began: Instant::now(), on_terminal, turn: AtomicU64::new(0) }
    }

    pub(crate) fn bytes(&self, bytes: u64) {
        self.show(|| size(bytes));
    }

    pub(crate) fn show(&self, done: impl FnOnce() -> String) {
        let turn = self.began.elapsed().as_millis() as u64 / if self.on_terminal { 500 } else { 5_000 };
        if self.turn.swap(turn, Ordering::Relaxed) < turn {
            let line = format!("{}: {}", self.what, done());
            if self.on_terminal { display::region(vec![line]) } else { display::err(&line) }
        }
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        display::region(Vec::new());
    }
}
