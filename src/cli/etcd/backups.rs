//! `quorate backups`: lists the snapshots of each cluster, on the controller and in the off-site location.
//!
//! In: an inventory, for the names of the clusters, their `etcd_backup_dir` and their `etcd_backup_copy`. Out: a table
//! for each cluster, or JSON. It connects only to the hosts that have a backup timer.

use super::clusters::{self, ConfiguredCluster};
use super::store::{self, Session};
use crate::cli::check::count;
use crate::cli::common::CommonArgs;
use crate::cli::error::CommandError;
use crate::cli::units::age;
use clap::Parser;
use quorate_observe::backups::FOR_DECISION;
use quorate_planner::size;
use quorate_report::display;
use quorate_store::catalogue::{Entry, Origin};
use quorate_system::shlex::quote;
use serde::Serialize;

/// List the backups of etcd clusters on this controller and in the off-site location.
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
    /// Do not connect to the off-site location
    #[arg(long)]
    local: bool,
    /// After the loss of a controller: write the keys and passwords that the project lacks, from the newest encrypted backup
    #[arg(long, conflicts_with = "json")]
    unpack_keys: bool,
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    shape: CommonArgs,
}

pub(crate) fn command() -> clap::Command {
    store::without_run_options(super::hosted::with_options(<Args as clap::CommandFactory>::command()))
}

/// Runs the command and returns its exit status.
pub(crate) fn main(args: &[String]) -> u8 {
    crate::cli::run(crate::cli::parsed_read_only(command(), args), |args: Args| {
        store::with_session(&args.shape, async |session| list(&args, session).await)
    })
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
    /// The snapshots that only the off-site location or a member has.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    copies: Vec<Backup>,
    /// The off-site location and the reason, if it cannot be listed.
    #[serde(skip_serializing_if = "Option::is_none")]
    unlisted: Option<String>,
    /// The one to restore.
    #[serde(skip)]
    best: Option<Backup>,
    /// The options that select the cluster.
    #[serde(skip)]
    options: String,
}

#[derive(Debug, Serialize)]
struct Backup {
    file: String,
    /// Age in seconds.
    age: u64,
    bytes: u64,
    /// The etcd version that wrote the snapshot, if it is known.
    version: Option<String>,
    revision: Option<i64>,
    encrypted: bool,
    /// Whether all its pages and keys were read when it was saved.
    verified: bool,
    origin: Origin,
    /// Why it does not count as a backup.
    flaw: Option<String>,
    /// Whether it has other data than the cluster had before.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    stray: bool,
    /// Whether the off-site location has it intact, if that is known.
    copied: Option<bool>,
    /// Whether it is on the host of the member that has saved it.
    on_member: bool,
    /// The peer addresses of its cluster.
    peers: Vec<String>,
}

impl Backup {
    /// Its name, and what is unusual about it.
    fn described(&self) -> String {
        let origin = match self.origin {
            Origin::Other => Some(format!("of another cluster, at {}", self.peers.join(", "))),
            Origin::Unknown if !self.peers.is_empty() => {
                Some("saved with a CA or hosts that the project lacks".into())
            }
            _ => (self.copied == Some(false)).then(|| "not copied".into()),
        };
        let stray = self.stray.then(|| "not the data that the cluster had before".to_owned());
        let remarks: Vec<String> = self.flaw.iter().cloned().chain(stray).chain(origin).collect();
        if remarks.is_empty() {
            self.file.clone()
        } else {
            format!("{}  ({})", self.file, remarks.join("; "))
        }
    }
}

async fn list(args: &Args, session: &Session) -> Result<String, CommandError> {
    let (mut clusters, mut unpacked) = (Vec::new(), Vec::new());
    for mut one in clusters::selected(&session.project, &session.context, &args.clusters)? {
        if !args.local {
            one.backups.list_copies(FOR_DECISION).await;
        }
        if let Some(why) = one.backups.unlisted() {
            display::warning(&format!("cannot list the snapshots in {why}"));
        }
        if let Some(hidden) = one.backups.hidden() {
            display::warning(&hidden);
        }
        if args.unpack_keys {
            unpacked.push(Box::pin(one.backups.unpack_keys()).await.map_err(CommandError::start)?);
        }
        clusters.push(cluster(session, &one));
    }
    if args.unpack_keys {
        return Ok(unpacked.join("\n"));
    }
    if args.json {
        return serde_json::to_string_pretty(&Document { format: 1, clusters }).map_err(CommandError::start);
    }
    Ok(quorate_report::wrap::fitted(&clusters.iter().map(text).collect::<Vec<_>>().join("\n\n")))
}

/// The commands that restore the five newest snapshots of each cluster on the controller.
pub(super) fn restore_commands(session: &Session) -> Result<Vec<String>, CommandError> {
    let commands = |one: &ConfiguredCluster| {
        let Cluster { backups, options, .. } = cluster(session, one);
        let usable =
            backups.into_iter().filter(|it| it.origin != Origin::Other && it.flaw.is_none() && !it.stray);
        usable.take(5).map(move |it| format!("quorate restore {}{options}", quote(&it.file)))
    };
    Ok(clusters::selected(&session.project, &session.context, &[])?.iter().flat_map(commands).collect())
}

fn cluster(session: &Session, configured: &ConfiguredCluster) -> Cluster {
    let (backups, all) = (&configured.backups, configured.backups.catalogue(None));
    let intact_copy = |of: &Entry| all.copy_of(of).filter(|copy| copy.bytes == of.bytes);
    let backup = |it: &Entry| Backup {
        file: backups.name(it),
        age: it.age().as_secs(),
        bytes: it.bytes,
        version: Some(it.facts.version.clone()).filter(|version| !version.is_empty()),
        revision: Some(it.facts.revision).filter(|revision| *revision > 0),
        encrypted: it.is_encrypted,
        verified: it.facts.verified,
        origin: it.origin,
        flaw: it.flaw.map(|flaw| flaw.to_string()),
        stray: it.is_stray,
        copied: (backups.knows_copies() && (!it.is_copy || it.on_member.is_some()))
            .then(|| intact_copy(it).is_some()),
        on_member: it.on_member.is_some(),
        peers: it.facts.source.peers.clone(),
    };
    let doubles: Vec<&String> = all.originals().filter_map(intact_copy).map(|copy| &copy.name).collect();
    Cluster {
        cluster: configured.cluster.name().to_owned(),
        folder: clusters::relative(&backups.folder),
        backups: all.originals().map(backup).collect(),
        copies: all
            .entries
            .iter()
            .filter(|it| it.is_copy && !doubles.contains(&&it.name))
            .map(backup)
            .collect(),
        unlisted: backups.unlisted(),
        best: all.best().map(backup),
        options: session.selecting(configured),
    }
}

fn text(cluster: &Cluster) -> String {
    let Cluster { cluster: name, folder, backups, copies, best, options, .. } = cluster;
    if backups.is_empty() && copies.is_empty() {
        return format!("{name}: no backup in {folder}\n  to save one: quorate backup{options}");
    }
    let more = [(false, "in the off-site location"), (true, "on the members")]
        .map(|(on_member, place)| match copies.iter().filter(|copy| copy.on_member == on_member).count() {
            0 => String::new(),
            count => format!(", {count} more {place}"),
        })
        .concat();
    let mut lines = vec![format!("{name}: {} in {folder}{more}", count(backups.len(), "backup"))];
    let revision = |backup: &Backup| backup.revision.map_or_else(|| "-".to_owned(), |it| it.to_string());
    let width = backups.iter().chain(copies).map(|it| revision(it).len()).fold(10, usize::max);
    let row = |cells: [&str; 5]| {
        let [age, size, release, revision, file] = cells;
        format!("  {age:<8}  {size:>9}  {release:<8}  {revision:>width$}  {file}")
    };
    lines.push(row(["age", "size", "version", "revision", "file"]));
    for backup in backups.iter().chain(copies) {
        let version = backup.version.as_deref().unwrap_or("-");
        lines.push(row([
            &age(backup.age),
            &size(backup.bytes),
            version,
            &revision(backup),
            &backup.described(),
        ]));
    }
    let Some(newest) = best else {
        return format!(
            "{}\n  none is an intact backup of these hosts; to save one: quorate backup{options}",
            lines.join("\n")
        );
    };
    let is_passed_over = backups.iter().chain(copies).any(|it| it.stray && it.age <= newest.age);
    let which = if is_passed_over { "the last one with the earlier data" } else { "the newest one" };
    lines.push(format!(
        "  to restore {which}, which loses all later writes: quorate restore {}{options}",
        quote(&newest.file)
    ));
    if newest.file.ends_with(".age") {
        lines.push("  it is encrypted: add -e etcd_backup_identity=FILE with the private key, unless the inventory sets that".into());
    } else if newest.encrypted {
        lines.push(
            "  it is encrypted: add --passphrase-file FILE, unless the inventory sets etcd_backup_passphrase"
                .into(),
        );
    }
    lines.join("\n")
}
