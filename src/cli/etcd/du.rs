//! `quorate du`: shows what fills the store of a cluster. It changes nothing.
//!
//! In: a snapshot, from a member or from a file. Out: a table with advice, or JSON.

use super::store::{self, Progress, Session};
use crate::cli::check::count;
use crate::cli::common::CommonArgs;
use crate::cli::error::CommandError;
use clap::Parser;
use quorate_planner::size;
use quorate_store::usage::{self, Amount, Usage};
use serde::Serialize;
use std::path::{Path, PathBuf};

/// Show what fills the database: current values, history and free pages, by prefix. It prints no values.
#[derive(Debug, Parser)]
#[command(
    name = "quorate du",
    disable_version_flag = true,
    after_help = "The command reads a snapshot of one follower, which needs as much room in TMPDIR (default: /var/tmp) as the database has.\n\nExamples:\n  quorate du\n  quorate du /registry/ --depth 1\n  quorate du --from files/backup/etcd/etcd-20261121T134501Z.db.gz --json"
)]
struct Args {
    /// Only keys that begin with this
    #[arg(value_name = "PREFIX", default_value = "", hide_default_value = true)]
    prefix: String,
    /// Add up keys by so many parts of their names behind PREFIX
    #[arg(long, value_name = "N", default_value_t = 2)]
    depth: usize,
    /// Show the largest N prefixes, and one sum for the others
    #[arg(long, value_name = "N", default_value_t = 20)]
    top: usize,
    /// Read this snapshot instead of the cluster; needs no project
    #[arg(long, value_name = "FILE")]
    from: Option<String>,
    /// File with the passphrase of an encrypted snapshot
    #[arg(long, value_name = "FILE")]
    passphrase_file: Option<PathBuf>,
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
    crate::cli::run(crate::cli::parsed_read_only(command(), args), |mut args: Args| {
        let is_in_project = Path::new("ansible.cfg").exists() || Path::new("inventory.yml").exists();
        if args.from.as_ref().is_some_and(|name| store::remote(name).is_none())
            && !is_in_project
            && args.shape.inventory.is_empty()
        {
            // a file on the controller needs no inventory, and so no warning that there is none
            args.shape.inventory.push("localhost,".into());
        }
        store::with_session(&args.shape, async |session| du(&args, session).await)
    })
}

#[derive(Serialize)]
struct Document<'a> {
    format: u32,
    source: &'a str,
    prefix: &'a str,
    #[serde(flatten)]
    usage: &'a Usage,
}

async fn du(args: &Args, session: &Session) -> Result<String, CommandError> {
    let (database, source) = if let Some(name) = &args.from {
        (session.open(&session.local_file(name)?, args.passphrase_file.as_deref())?, name.clone())
    } else {
        let cluster = session.cluster()?;
        let sender = session.members(&cluster).await?.swap_remove(0);
        let source = format!("{} (member {})", cluster.cluster.name(), sender.member.label());
        (store::download(&sender).await?.0, source)
    };
    let progress = Progress::new("reading the keys");
    let usage = usage::measure(&database, args.prefix.as_bytes(), args.depth, args.top, &|bytes| {
        progress.bytes(bytes);
    });
    let usage = usage.map_err(|error| store::unreadable(&source, &error))?;
    let document = Document { format: 1, source: &source, prefix: &args.prefix, usage: &usage };
    if args.json {
        serde_json::to_string_pretty(&document).map_err(CommandError::start)
    } else {
        Ok(text(&document))
    }
}

fn text(Document { source, prefix, usage, .. }: &Document<'_>) -> String {
    let Usage { total, bytes, free_bytes, .. } = usage;
    let compacted = match usage.compacted {
        0 => "never compacted".to_owned(),
        revision => format!("compacted at {revision}"),
    };
    let mut lines = vec![format!("{source}: {} at revision {}, {compacted}", size(*bytes), usage.revision)];
    let number = |number: u64, what: &str| count(number as usize, what);
    let keys = format!("{}, {} with a lease", number(total.keys, "key"), total.leased_keys);
    let rest = if prefix.is_empty() { "overhead" } else { "the rest" };
    let parts = [
        ("current values", total.current_bytes, keys, "delete keys, then run `quorate defrag --compact`"),
        (
            "history",
            total.history_bytes,
            number(total.history_changes, "earlier change"),
            "run `quorate defrag --compact`, and check etcd_compaction",
        ),
        ("free pages", *free_bytes, String::new(), "run `quorate defrag`"),
        (rest, bytes.saturating_sub(total.bytes() + free_bytes), number(usage.leases, "lease"), ""),
    ];
    for (what, bytes, about, _) in &parts {
        lines.push(format!("  {what:<14}  {:>9}  {about}", size(*bytes)).trim_end().to_owned());
    }
    let row = |[current, history, keys, name]: [&str; 4]| {
        format!("  {current:>9}  {history:>9}  {keys:>9}  {name}")
    };
    let amounts = |amount: &Amount, name: &str| {
        row([&size(amount.current_bytes), &size(amount.history_bytes), &amount.keys.to_string(), name])
    };
    if total.bytes() > 0 {
        lines.extend([String::new(), row(["current", "history", "keys", "prefix"])]);
    }
    for one in &usage.prefixes {
        lines.push(amounts(&one.amount, if one.name.is_empty() { "(no prefix)" } else { &one.name }));
    }
    lines.extend((usage.others.bytes() > 0).then(|| amounts(&usage.others, "(other prefixes)")));
    lines.extend((!usage.largest.is_empty()).then(|| "\nlargest keys:".to_owned()));
    lines.extend(
        usage.largest.iter().map(|key| format!("  {:>9}  {}", size(key.amount.current_bytes), key.name)),
    );
    lines.extend((!usage.most_rewritten.is_empty()).then(|| "\nmost rewritten keys:".to_owned()));
    for key in &usage.most_rewritten {
        let changes = number(key.amount.history_changes, "earlier change");
        lines.push(format!("  {:>9}  {} ({changes})", size(key.amount.history_bytes), key.name));
    }
    // a small store needs no advice
    let largest =
        parts[..3].iter().max_by_key(|(_, bytes, ..)| *bytes).filter(|(_, bytes, ..)| *bytes >= 100 << 20);
    lines.extend(
        largest.map(|(what, _, _, cure)| format!("\nThe largest part is {what}. To free it, {cure}.")),
    );
    lines.join("\n")
}
