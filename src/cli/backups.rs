//! `quorate backups`: lists the snapshots of each cluster on the controller.
//!
//! In: an inventory, for the names of the clusters and their `etcd_backup_dir`. Out: a table for each cluster, or JSON.
//! It connects to no host.

use super::check::count;
use super::clusters::{self, ConfiguredCluster};
use super::common::{self, CommonArgs};
use super::error::CommandError;
use super::units::{age, size};
use super::{operations, status};
use crate::report::display;
use crate::run::actions::etcd::snapshot::{self, StoredSnapshot};
use clap::Parser;
use serde::Serialize;
use std::path::Path;
use std::time::Duration;

/// List the backups of etcd clusters on this controller, newest first.
#[derive(Debug, Parser)]
#[command(
    name = "quorate backups",
    disable_version_flag = true,
    after_help = "Examples:\n  quorate backups\n  quorate backups etcd-prod --json\n\nTo save a backup: quorate backup. To restore one: quorate restore FILE."
)]
struct Args {
    /// Show only these clusters
    #[arg(value_name = "CLUSTER")]
    clusters: Vec<String>,
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    shape: CommonArgs,
}

pub(super) fn command() -> clap::Command {
    let command = super::hide_options(<Args as clap::CommandFactory>::command(), &super::RUN_OPTIONS);
    super::hide_options(command, &["become_", "become_user", "become_method", "module_path", "lenient"])
}

/// Runs the command and returns its exit status.
pub(super) fn main(args: &[String]) -> u8 {
    super::run(super::parsed_read_only(command(), args), |args: Args| list(&args))
}

#[derive(Debug, Serialize)]
struct Document {
    format: u32,
    clusters: Vec<Cluster>,
}

#[derive(Debug, Serialize)]
struct Cluster {
    cluster: String,
    folder: String,
    backups: Vec<Backup>,
}

#[derive(Debug, Serialize)]
struct Backup {
    file: String,
    /// Age in seconds.
    age: u64,
    bytes: u64,
    /// The etcd release that wrote the snapshot, if it is known.
    version: Option<String>,
    revision: Option<i64>,
    encrypted: bool,
}

fn list(args: &Args) -> Result<u8, CommandError> {
    let playbook = operations::find_playbook(Path::new("."), "etcd-backup.yml");
    let project = common::project(&args.shape, playbook.as_deref(), false, (&[], &[]))?;
    let runtime = common::runtime()?;
    let found = runtime.block_on(async {
        let run = common::start_silent(&project);
        let found = clusters::selected(&project, &clusters::context(&run), &args.clusters);
        run.pool.close().await;
        found
    });
    runtime.shutdown_timeout(Duration::from_millis(200));
    let clusters: Vec<Cluster> = found?.iter().map(cluster).collect();
    display::out(&if args.json {
        serde_json::to_string_pretty(&Document { format: 1, clusters })
            .map_err(|error| CommandError::start(error.to_string()))?
    } else {
        clusters.iter().map(text).collect::<Vec<_>>().join("\n\n")
    });
    Ok(status::DONE)
}

fn cluster(configured: &ConfiguredCluster) -> Cluster {
    let name = configured.cluster.name();
    let backup = |stored: StoredSnapshot| Backup {
        file: clusters::relative(&stored.path),
        age: stored.age.as_secs(),
        bytes: stored.bytes,
        version: stored.version,
        revision: stored.revision,
        encrypted: stored.path.extension().is_some_and(|end| end == "vault"),
    };
    Cluster {
        cluster: name.to_owned(),
        folder: clusters::relative(&configured.backups),
        backups: snapshot::stored(&configured.backups, name).into_iter().map(backup).collect(),
    }
}

fn text(cluster: &Cluster) -> String {
    let Cluster { cluster: name, folder, backups } = cluster;
    if backups.is_empty() {
        return format!("{name}: no backup in {folder}\n  to save one: quorate backup");
    }
    let mut lines = vec![format!("{name}: {} in {folder}", count(backups.len(), "backup"))];
    let row = |cells: [&str; 5]| {
        let [age, size, release, revision, file] = cells;
        format!("  {age:<8}  {size:>9}  {release:<8}  {revision:>10}  {file}")
    };
    lines.push(row(["age", "size", "release", "revision", "file"]));
    for backup in backups {
        let revision = backup.revision.map_or_else(|| "-".to_owned(), |revision| revision.to_string());
        let version = backup.version.as_deref().unwrap_or("-");
        lines.push(row([&age(backup.age), &size(backup.bytes), version, &revision, &backup.file]));
    }
    let newest = &backups[0];
    lines.push(format!(
        "  to restore the newest one, which loses all later writes: quorate restore {}",
        newest.file
    ));
    if newest.encrypted {
        lines.push(
            "  it is encrypted: add -e etcd_backup_passphrase=FILE, unless the inventory sets this variable"
                .into(),
        );
    }
    lines.join("\n")
}
