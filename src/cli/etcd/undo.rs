//! `quorate undo`: brings back keys as they were, while the cluster runs.
//!
//! In: a prefix, and the earlier state as a revision, a time or a snapshot. Out: a list of events if there is no such
//! state; else a plan, which `--yes` carries out.
//!
//! **Invariant:** nothing is written before a snapshot with the values that will be overwritten is on the disk.
//!
//! Not here: which keys are written, and how (`quorate_store::undo`).

mod earlier;
mod namespace;
mod show;

use super::clusters::{self, ConfiguredCluster};
use super::operations::{self, Mode};
use super::store::{self, Progress, Session};
use crate::cli::common::CommonArgs;
use crate::cli::error::CommandError;
use crate::cli::{outcome, play, short, status};
use clap::Parser;
use earlier::{Earlier, Unfinished};
use quorate_cluster::kv::ReadConsistency;
use quorate_cluster::snapshot::SnapshotInfo;
use quorate_cluster::{MemberCondition, MemberRole};
use quorate_observe::context::cluster;
use quorate_observe::senders::Sender;
use quorate_report::display;
use quorate_store::catalogue::Catalogue;
use quorate_store::database::Database;
use quorate_store::file::Writer;
use quorate_store::history;
use quorate_store::undo::{self, Plan, Request, Verdict};
use quorate_value::{Str, Value};
use show::Tally;
use std::io::Seek as _;
use std::path::PathBuf;
use std::time::Duration;

/// Bring back deleted or changed keys while the cluster runs, and keep all other writes.
#[derive(Debug, Parser)]
#[command(
    name = "quorate undo",
    disable_version_flag = true,
    group(clap::ArgGroup::new("earlier").args(["to", "ago", "from", "namespace"]).multiple(true).requires("keys")),
    group(clap::ArgGroup::new("keys").args(["prefix", "namespace"])),
    after_help = "Without --to, --ago or --from, the command lists the largest deletions and changes since the last compaction. With one of them it shows a plan, and -v names every key. It deletes no key, and leaves out keys with leases and those that name a leader.\n\nExit status 10: nothing was changed yet, or keys with a conflict remain. If the run is interrupted, the same command finishes it.\n\nExamples:\n  quorate undo /app/\n  quorate undo /app/ --to 1041 --until 1042 --yes\n  quorate undo --namespace shop\n  quorate undo /app/ --ago 2h --deleted-only\n  quorate undo /app/ --from files/backup/etcd/etcd-20261121T134501Z.db.gz"
)]
struct Args {
    /// Only keys that begin with this; '' means all keys
    #[arg(value_name = "PREFIX")]
    prefix: Option<String>,
    /// Bring back this deleted namespace of Kubernetes, with all that was in it
    #[arg(long, value_name = "NAME", conflicts_with_all = ["until", "deleted_only"])]
    namespace: Option<String>,
    /// As they were at this revision
    #[arg(long, value_name = "REVISION", value_parser = clap::value_parser!(i64).range(1..i64::MAX))]
    to: Option<i64>,
    /// As they were at the last backup before this time, such as 10m or 2h
    #[arg(long, value_name = "AGE", value_parser = operations::duration, conflicts_with_all = ["to", "from"])]
    ago: Option<Duration>,
    /// As they are in this snapshot, or were in it at --to
    #[arg(long, value_name = "FILE")]
    from: Option<String>,
    /// Keep the writes after this revision
    #[arg(long, value_name = "REVISION", requires = "earlier", value_parser = clap::value_parser!(i64).range(1..))]
    until: Option<i64>,
    /// Bring back only deleted keys; changed ones keep their values
    #[arg(long, requires = "earlier")]
    deleted_only: bool,
    /// Also overwrite keys that a client has written after the mistake
    #[arg(long, requires = "earlier")]
    overwrite: bool,
    /// Write nothing if the plan has changed since the preview that printed this value
    #[arg(long, value_name = "KEYS.CHECKSUM", requires = "earlier", value_parser = shown)]
    shown: Option<(u64, u32)>,
    /// Save a snapshot, and carry out the plan
    #[arg(long, requires = "earlier", conflicts_with = "check")]
    yes: bool,
    /// File with the passphrase of snapshots
    #[arg(long, value_name = "FILE")]
    passphrase_file: Option<PathBuf>,
    #[command(flatten)]
    shape: CommonArgs,
}

fn shown(text: &str) -> Result<(u64, u32), &'static str> {
    let numbers = text.split_once('.').and_then(|(keys, sum)| keys.parse().ok().zip(sum.parse().ok()));
    numbers.ok_or("expected the value that a plan has printed, such as 2.1234567890")
}

pub(crate) fn command() -> clap::Command {
    let command = <Args as clap::CommandFactory>::command().next_help_heading(None);
    let command = command.args([play::dry_run_option(), outcome::option()]);
    store::without_run_options(super::hosted::with_options(command))
}

/// Runs the command, or only shows its plan, and returns its exit status.
pub(crate) fn run(mode: Mode, words: &[String]) -> u8 {
    outcome::printed("undo", words, || {
        let has_exit_code = mode == Mode::Play || short::has(words, "--exit-code");
        let words = match mode {
            Mode::Play => words.to_vec(),
            Mode::Plan => short::without(&short::without(words, "--yes"), "--exit-code"),
        };
        let args: Args = match crate::cli::parsed_exactly(command(), &words, &crate::cli::REPORT_OPTIONS) {
            Ok(args) => args,
            Err(status) => return status,
        };
        outcome::note(|outcome| outcome.is_dry = mode == Mode::Plan || args.shape.check);

        let status = super::hosted::look(command(), &words, main);
        if status != status::CHANGES_PENDING || has_exit_code {
            return status;
        }
        outcome::note(|outcome| outcome.has_changed = true);
        status::DONE
    })
}

fn main(words: &[String]) -> u8 {
    // commands that are printed as advice have the user's other options
    let is_kept = |arg: &clap::Arg| {
        !matches!(arg.get_id().as_str(), "to" | "ago" | "until" | "shown" | "yes" | "check")
    };
    let options = short::options(&command(), words, is_kept);
    crate::cli::run(crate::cli::parsed_exactly(command(), words, &[]), |args: Args| {
        store::with_session(&args.shape, async |session| undo(&args, &options, session).await)
    })
}

/// The cluster as it is now.
struct Now {
    cluster: ConfiguredCluster,
    database: Database,
    info: SnapshotInfo,
    voters: Vec<Sender>,
    saved: Catalogue,
}

async fn undo(args: &Args, options: &[String], session: &Session) -> Result<u8, CommandError> {
    if let (Some(to), Some(until)) = (args.to, args.until)
        && until <= to
    {
        return Err(CommandError::usage(format!("--until must be a later revision than --to {to}")));
    }
    let prefix = args.prefix.as_deref().unwrap_or_default();
    let now = look(session).await?;
    if let Some(name) = &args.namespace {
        return namespace::undo(name, args, options, session, &now).await;
    }
    let name = now.cluster.cluster.name();
    let unreadable = |error| store::unreadable("the snapshot", &error);
    let progress = Progress::new("reading the keys");
    if args.to.is_none() && args.ago.is_none() && args.from.is_none() {
        let found = history::events(&now.database, prefix.as_bytes(), &|bytes| progress.bytes(bytes));
        let (events, revision) = found.map_err(unreadable)?;
        let namespaces = undo::kubernetes::deletions(&now.database, prefix.as_bytes()).map_err(unreadable)?;
        drop(progress);
        outcome::say(&show::events(
            name,
            prefix,
            (&namespaces, &events),
            (now.database.compacted, revision),
            options,
        ));
        return Ok(status::DONE);
    }
    let unfinished = Unfinished::of(args, &now);
    let begun = unfinished.read();
    let earlier = Earlier::find(args, begun.as_ref(), session, &now)?;
    let request = Request {
        prefix: prefix.into(),
        to: earlier.revision.unwrap_or(i64::MAX),
        until: args.until.or(begun.as_ref().map(|it| it.until)).unwrap_or(i64::MAX),
        deleted_only: args.deleted_only,
        overwrite: args.overwrite,
    };
    let database = earlier.database.as_ref().unwrap_or(&now.database);
    let mut plan =
        Plan::new(database, &now.database, &request, &|bytes| progress.bytes(bytes)).map_err(unreadable)?;
    if request.until < now.database.compacted {
        let other = earlier.with_state_at(request.until, args, session, &now)?;
        plan.read_until_from(other.as_ref().unwrap_or(database), &|bytes| progress.bytes(bytes))
            .map_err(unreadable)?;
    }
    let (newest, revision) = plan.revisions();
    if let Some(to) = earlier.revision.filter(|to| *to > newest) {
        return Err(CommandError::start(format!(
            "{} ends at revision {newest}, before {to}",
            earlier.source
        )));
    }
    let (to, until) = (request.to.min(newest), request.until.min(revision));
    outcome::say(&format!(
        "{name}: {} as at revision {to}, from {}",
        show::keys_with(prefix),
        earlier.source
    ));
    let mut planned = Tally::new(args.shape.verbose > 0 && !args.yes);
    for step in plan.steps().map_err(unreadable)? {
        planned.add(&step.map_err(unreadable)?);
    }
    drop(progress);
    let options: Vec<String> =
        earlier.chosen.iter().map(|file| format!("--from={file}")).chain(options.iter().cloned()).collect();
    let again = |more: &[&str]| show::command(prefix, (to, until), &options, more);
    let (writes, checksum) = (planned.writes(), plan.checksum().map_err(unreadable)?);
    let is_other = args.shown.is_some_and(|(keys, sum)| writes > keys || sum != checksum);
    let done = if writes == 0 && !is_other {
        planned
    } else if args.yes && !is_other {
        let quota = quota(session, &now).await?;
        save(args, session, &now).await?;
        unfinished.write(to, until, earlier.chosen.as_deref())?;
        apply(&plan, &now, quota, writes, args.shape.verbose > 0).await?
    } else {
        outcome::say(&planned.text(false));
        if is_other {
            outcome::say(
                "This is not the plan that was shown: the options differ, or the cluster was compacted or rebuilt since.",
            );
        }
        let shown = format!("--shown={writes}.{checksum}");
        outcome::say(&format!(
            "nothing was changed; to make these changes:\n  {}",
            again(&[&shown, "--yes"])
        ));
        return Ok(status::CHANGES_PENDING);
    };
    outcome::say(&done.text(true));
    if done.count(Verdict::Conflict) > 0 {
        let more: &[&str] = if args.overwrite { &["--yes"] } else { &["--overwrite", "--yes"] };
        outcome::say(&format!("to overwrite the keys with a conflict, too:\n  {}", again(more)));
    } else if args.yes {
        unfinished.remove();
    }
    let remain = done.count(Verdict::Conflict) + done.count(Verdict::TooLarge);
    Ok(if remain > 0 { status::CHANGES_PENDING } else { status::DONE })
}

/// Gets a snapshot that has every acknowledged write, from a member whose data agrees with another one's.
async fn look(session: &Session) -> Result<Now, CommandError> {
    let mut cluster = session.cluster()?;
    let failed = |why: String| {
        CommandError::new(status::FAILED, format!("{why}\n`quorate status` shows what to do next"))
    };
    let mut voters = session.members(&cluster).await?;
    voters.retain(|voter| {
        voter.member.role == MemberRole::Voter && voter.member.condition == MemberCondition::Healthy
    });
    if voters.is_empty() {
        return Err(failed(format!("no member of cluster {} serves requests", cluster.cluster.name())));
    }
    let checked = Sender::compare(&voters).await;
    match checked.finding {
        Some(finding) if checked.disputed => {
            return Err(CommandError::refusal(format!("{finding}\n`quorate status` shows what to do next")));
        }
        Some(finding) => outcome::warn(&finding),
        None => {}
    }
    voters.swap(0, checked.chosen);
    // this read returns once the member has caught up
    voters[0]
        .client
        .get(b"\0", ReadConsistency::Linearizable)
        .await
        .map_err(|error| failed(error.to_string()))?;
    let (database, info) = store::download(&voters[0]).await?;
    (cluster.backups.owner.ids, cluster.backups.owner.revision) =
        (vec![info.cluster.to_string()], Some(info.revision));
    if cluster.backups.has_timers() {
        cluster.backups.list_copies(quorate_observe::backups::FOR_DECISION).await;
    }
    if let Some(why) = cluster.backups.unlisted() {
        outcome::warn(&format!("cannot list the snapshots in {why}"));
    }
    Ok(Now { saved: cluster.backups.catalogue(None), cluster, database, info, voters })
}

/// Keeps the cluster's snapshot as a backup. That is the first change, and the keys are written next.
async fn save(args: &Args, session: &Session, now: &Now) -> Result<(), CommandError> {
    let backups = &now.cluster.backups;
    let compress = cluster::flag(&session.scope(&now.cluster), "etcd_backup_compress");
    let format = backups
        .format(compress, session.passphrase(args.passphrase_file.as_deref())?)
        .map_err(CommandError::start)?;
    let newest = now.saved.originals().find(|it| it.is_usable());
    if !format.encrypts() && newest.is_some_and(|it| it.is_encrypted) {
        return Err(CommandError::refusal(
            "the newest backup is encrypted, and the one before these changes would not be: add --passphrase-file \
             FILE. Nothing was changed",
        ));
    }
    let failed = |error| {
        let folder = clusters::relative(&backups.folder);
        CommandError::start(format!("cannot save a snapshot in {folder}: {error}. Nothing was changed"))
    };
    let (path, _reserved) = format.reserve(&backups.folder, &backups.owner.name).await.map_err(failed)?;
    let source = backups.source(&format, |text| outcome::warn(&text)).await;
    let write = || {
        let (mut from, mut writer) =
            (now.database.file(), Writer::create(&path, &format, now.database.bytes)?);
        from.rewind()?;
        std::io::copy(&mut from, &mut writer)?;
        writer.finish(&now.info, source)
    };
    write().map_err(failed)?;

    display::out(&format!("saved a snapshot: {}", clusters::relative(&path)));
    outcome::note(|outcome| {
        outcome.has_changed = true;
        outcome.steps.extend(["save a snapshot", "write the keys"].map(str::to_owned));
        outcome.snapshots.insert(now.cluster.cluster.name().to_owned(), path.display().to_string());
    });
    Ok(())
}

/// The lowest quota in bytes: of the running voters, and of the inventory, which they may get next.
async fn quota(session: &Session, now: &Now) -> Result<u64, CommandError> {
    let template = Str::new("{{ etcd_quota | default('0', true) | string | human_to_bytes }}").trusted();
    let bytes = quorate_vars::render::value(&session.scope(&now.cluster), &Value::Str(template));
    let bytes = bytes.ok().and_then(|bytes| quorate_value::str_of(&bytes).parse().ok());
    let wanted = bytes
        .ok_or_else(|| CommandError::start("etcd_quota is not a size, such as 8G. Nothing was changed"))?;
    let running = futures::future::join_all(now.voters.iter().map(Sender::quota)).await;
    if running.contains(&None) {
        outcome::warn(
            "not every member reports its quota, so etcd_quota has to be the one that they run with",
        );
    }
    let lowest = running.into_iter().flatten().chain([wanted]).filter(|bytes| *bytes > 0).min();
    lowest.ok_or_else(|| {
        CommandError::refusal("the quota is unknown: add -e etcd_quota=SIZE. Nothing was changed")
    })
}

async fn apply(
    plan: &Plan<'_>,
    now: &Now,
    quota: u64,
    writes: u64,
    verbose: bool,
) -> Result<Tally, CommandError> {
    let (mut done, progress) = (Tally::new(verbose), Progress::new("writing"));
    let report = |step: &undo::Step| {
        done.add(step);
        progress.show(|| format!("{} of {writes} keys", done.writes()));
    };
    let voters: Vec<_> = now.voters.iter().map(|voter| voter.client.clone()).collect();
    match undo::apply(plan, &voters, quota, report).await {
        Ok(()) => Ok(done),
        Err(error) => Err(CommandError::new(
            status::FAILED,
            format!(
                "{error}\n{} of {writes} keys are written; the same command writes the others",
                done.writes()
            ),
        )),
    }
}
