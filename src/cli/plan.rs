//! `quorate plan`: shows what `quorate play` would change, with differences of files, and changes nothing.
//!
//! In: the same flags as `play`. Out: the changes of each task, with hosts that have equal changes together; the tasks
//! whose changes are unknown until the run; the quorum forecast. With `--exit-code`, the exit status is 10 if there are
//! changes.
//!
//! **Invariant:** the plan is the result of a run in check mode, with the same modules that would make the changes.

mod shell;

use super::common::{self, CommonArgs, Project};
use super::error::CommandError;
use super::status;
use crate::forecast::{Forecast, Plan, PlanItem, PlannedCall};
use crate::program::TagFilter;
use crate::report::record::{HostResult, RunRecord, TaskRecord};
use crate::report::{Status, display};
use crate::run::{Playbook, Runner};
use clap::Parser;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Show what `play` would change on the hosts, without changing anything.
#[derive(Debug, Parser)]
#[command(
    name = "quorate plan",
    disable_version_flag = true,
    after_help = "Examples:\n  quorate plan playbooks/etcd.yml -t etcd_conf\n  quorate plan playbooks/etcd.yml -e etcd_init=existing --exit-code\n  quorate plan playbooks/etcd.yml --out plan.json\n  quorate play --plan plan.json\n  quorate plan playbooks/etcd.yml -l 10.10.10.11 --as-shell"
)]
struct Args {
    /// Playbooks, in the order to run them
    #[arg(required = true, value_name = "PLAYBOOK")]
    playbooks: Vec<String>,
    /// Only tasks with these tags. Repeatable
    #[arg(short, long, value_name = "TAGS", help_heading = "Tasks")]
    tags: Vec<String>,
    /// Skip tasks with these tags. Repeatable
    #[arg(long, value_name = "TAGS", help_heading = "Tasks")]
    skip_tags: Vec<String>,
    /// Exit with status 10 if there are changes
    #[arg(long)]
    exit_code: bool,
    /// Hide differences in files
    #[arg(long)]
    brief: bool,
    /// Save the plan; `quorate play --plan FILE` makes exactly these changes
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Print equivalent shell commands for each host instead
    #[arg(long, conflicts_with_all = ["out", "exit_code"])]
    as_shell: bool,
    #[command(flatten)]
    shape: CommonArgs,
}

pub(super) fn command() -> clap::Command {
    super::hide_options(<Args as clap::CommandFactory>::command(), &["check", "diff", "plain"])
}

/// Runs the command and returns its exit status.
pub(crate) fn main(args: &[String]) -> u8 {
    super::run(super::parsed_with(command(), args, &[]), |args: Args| plan(&args))
}

fn plan(args: &Args) -> Result<u8, CommandError> {
    let mut shape = args.shape.clone();
    (shape.check, shape.diff) = (true, true);
    let first = super::play::locate(&args.playbooks[0], false)?;
    let words = (super::play::filter_words(&args.tags), super::play::filter_words(&args.skip_tags));
    let project = common::project(&shape, Some(&first), false, (&words.0, &words.1))?;
    let colour = project.look.colour;
    let mut books = Vec::new();
    for name in &args.playbooks {
        let path: PathBuf = super::play::locate(name, false)?;
        let plays = common::plays(&project, &path)?;
        books.push(Playbook { path: name.clone(), plays });
    }
    super::play::refuse_mistakes_in(
        &project,
        &books,
        &words.0.iter().chain(&words.1).cloned().collect::<Vec<_>>(),
        None,
        &shape,
        false,
    )?;
    let filter = TagFilter::new(&args.tags, &args.skip_tags);
    let (recording, forecast, failed) = dry_run(&project, &books, filter, None, &shape, colour)?;
    recording.finish(&format!("quorate plan {}{}", args.playbooks.join(" "), shape.shown()))?;
    let record = recording.record();
    let items = forecast.items();
    if args.as_shell && failed != 0 {
        // the script would end in the middle, and leave the hosts half changed
        let (text, _) = show(&record, true);
        return Err(CommandError::new(
            failed,
            format!("{}\nno script was printed, because the run would fail", text.trim_end()),
        ));
    }
    if args.as_shell {
        display::out(shell::script(&items).trim_end());
        return Ok(failed);
    }
    let (text, changes) = show(&record, args.brief);
    display::out(text.trim_end());
    let quorum: Vec<String> = forecast.clusters().iter().flat_map(crate::forecast::quorum).collect();
    if !quorum.is_empty() {
        display::out(&format!("\n{}", quorum.join("\n")));
    }
    if let Some(path) = &args.out {
        if failed != 0 {
            return Err(CommandError::new(
                failed,
                format!("the plan was not saved to {}, because it has failing tasks", path.display()),
            ));
        }
        save(args, &project, items, path)?;
        display::out(&format!(
            "\nplan saved; `quorate play --plan {}` makes these changes and no others",
            path.display()
        ));
    }
    Ok(match failed {
        0 if changes > 0 && args.exit_code => status::CHANGES_PENDING,
        code => code,
    })
}

/// Runs the playbooks in check mode, and collects what they would change.
pub(super) fn dry_run(
    project: &Project,
    books: &[Playbook],
    filter: TagFilter,
    start_at: Option<String>,
    shape: &CommonArgs,
    colour: bool,
) -> Result<(common::Recording, Arc<Forecast>, u8), CommandError> {
    let runtime = common::runtime()?;
    let found = runtime.block_on(async {
        let run = common::start_silent(project);
        let recording = common::collect(&run, shape)?;
        let forecast = Arc::new(Forecast::default());
        run.forecast.set(forecast.clone()).ok();
        common::watch_interrupts(&run);
        let mut runner = Runner::new(run.clone(), filter, project.limit.clone(), start_at);
        runner.check_playbooks(books).map_err(|diag| CommandError::from_diag(&diag, colour))?;
        for book in books {
            runner.playbook(book).await.map_err(|diag| CommandError::from_diag(&diag, colour))?;
            if runner.status() != 0 || run.is_interrupted() {
                break;
            }
        }
        runner.finish();
        run.pool.close().await;
        if run.is_interrupted() {
            return Err(CommandError::new(status::INTERRUPTED, "interrupted; nothing was changed"));
        }
        Ok((recording, forecast, runner.status()))
    });
    runtime.shutdown_timeout(std::time::Duration::from_millis(200));
    found
}

/// Writes the plan to a file that only the user can read.
fn save(
    args: &Args,
    project: &Project,
    items: Vec<(PlanItem, Vec<PlannedCall>)>,
    path: &Path,
) -> Result<(), CommandError> {
    let cannot =
        |e: &dyn std::fmt::Display| CommandError::start(format!("cannot write {}: {e}", path.display()));
    let shape = &args.shape;
    let asked = super::play::resume::request_of(&args.playbooks, &args.tags, &args.skip_tags, None, shape)
        .map_err(|e| cannot(&e))?;
    let at =
        std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).map_or(0, |since| since.as_secs());
    let plan = Plan {
        version: crate::forecast::VERSION,
        quorate: env!("CARGO_PKG_VERSION").to_owned(),
        at,
        place: Some(crate::place::RunLocation::here().clone()),
        asked,
        inputs: super::play::resume::inputs(project, shape).all().into_iter().collect(),
        items: items.into_iter().map(|(item, _)| item).collect(),
    };
    let text = serde_json::to_string_pretty(&plan).map_err(|e| cannot(&e))?;
    crate::report::file::replace(path, &(text + "\n")).map_err(|e| cannot(&e))
}

/// The plan as text, and the number of its changes.
fn show(run: &RunRecord, brief: bool) -> (String, usize) {
    let count = |n: usize, one: &str| format!("{n} {one}{}", if n == 1 { "" } else { "s" });
    let mut out = format!(
        "plan: {} · {} · nothing was changed\n",
        run.playbooks.join(", "),
        count(run.recap.len(), "host")
    );
    let (mut changes, mut same) = (0, 0);
    let mut hosts = std::collections::BTreeSet::new();
    let mut unknown: Vec<(String, Vec<&Arc<str>>)> = Vec::new();
    let mut failures = Vec::new();
    for (_, task) in run.plays.iter().flat_map(|play| &play.tasks) {
        // hosts with the same difference are listed together
        let mut by_diff: indexmap::IndexMap<&str, Vec<&Arc<str>>> = indexmap::IndexMap::new();
        let mut unsure = Vec::new();
        for (host, cell) in &task.hosts {
            match cell.status {
                Status::Changed => by_diff.entry(&cell.diff).or_default().push(host),
                Status::Skipped if !cell.message.is_empty() => unsure.push(host),
                Status::Ok => same += 1,
                Status::Failed | Status::Unreachable if !cell.ignored => failures.push((task, host, cell)),
                _ => {}
            }
        }
        for (diff, on) in by_diff {
            changes += on.len();
            hosts.extend(on.iter().map(|host| (*host).clone()));
            out.push_str(&format!("\n  ~ {}  [{}]  {}\n", task.title, task.module, names(&on)));
            if !brief {
                for line in diff.lines() {
                    out.push_str(&format!("      {line}\n"));
                }
            }
        }
        if !unsure.is_empty() {
            unknown.push((format!("{}  [{}]", task.title, task.module), unsure));
        }
    }
    if !unknown.is_empty() {
        out.push_str("\nunknown until the run:\n");
        for (title, on) in &unknown {
            out.push_str(&format!("  ? {title}  {}\n", names(on)));
        }
    }
    for (task, host, cell) in &failures {
        out.push_str(&failure(task, host, cell));
    }
    if !run.warnings.is_empty() {
        out.push_str("\nwarnings:\n");
        for text in &run.warnings {
            out.push_str(&format!("  ! {}\n", text.replace('\n', "\n    ")));
        }
    }
    let end = match (changes, failures.len()) {
        (_, 1..) => "this run would fail".to_owned(),
        (0, _) if unknown.is_empty() => "nothing to change".to_owned(),
        (0, _) => "nothing else to change".to_owned(),
        (n, _) => format!("{} on {}", count(n, "change"), count(hosts.len(), "host")),
    };
    out.push_str(&format!("\n{end}; {} unchanged\n", count(same, "result")));
    (out, changes)
}

/// The failures of a run in check mode, with the places of the tasks.
pub(super) fn failures(run: &RunRecord) -> String {
    let tasks = run.plays.iter().flat_map(|play| &play.tasks);
    let cells = tasks.flat_map(|(_, task)| task.hosts.iter().map(move |(host, cell)| (task, host, cell)));
    cells
        .filter(|(.., cell)| matches!(cell.status, Status::Failed | Status::Unreachable) && !cell.ignored)
        .map(|(task, host, cell)| failure(task, host, cell))
        .collect()
}

fn failure(task: &TaskRecord, host: &Arc<str>, cell: &HostResult) -> String {
    format!(
        "\n  ✗ {}  {host}\n      {}\n      {}\n",
        task.title,
        cell.message.replace('\n', "\n      "),
        task.place
    )
}

fn names(hosts: &[&Arc<str>]) -> String {
    let some: Vec<&str> = hosts.iter().take(6).map(|host| host.as_ref()).collect();
    match hosts.len() {
        0..=6 => some.join(" "),
        n => format!("{} … ({n} hosts)", some.join(" ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::program::StepId;
    use crate::report::record::PlayRecord;

    #[test]
    fn hosts_that_change_alike_share_a_difference() {
        let cell = |status, diff: &str, message: &str| HostResult {
            status,
            ignored: false,
            from: 0,
            to: 0,
            barriers: 0,
            message: message.into(),
            diff: diff.into(),
        };
        let task = |title: &str, cells: Vec<(&str, HostResult)>| TaskRecord {
            title: title.into(),
            module: "template".into(),
            place: "p.yml:3:5".into(),
            tags: Vec::new(),
            hosts: cells.into_iter().map(|(host, cell)| (Arc::from(host), cell)).collect(),
        };
        let write = task(
            "Write",
            vec![
                ("a", cell(Status::Changed, "-x\n+y\n", "")),
                ("b", cell(Status::Changed, "-x\n+y\n", "")),
                ("c", cell(Status::Ok, "", "")),
            ],
        );
        let start = task("Start", vec![("a", cell(Status::Skipped, "", "Command would have run"))]);
        let run = RunRecord {
            playbooks: vec!["p.yml".into()],
            plays: vec![PlayRecord { name: "p".into(), tasks: vec![(StepId(1), write), (StepId(2), start)] }],
            ..RunRecord::default()
        };
        let (text, changes) = show(&run, false);
        assert_eq!(changes, 2);
        assert_eq!(
            text,
            "plan: p.yml · 0 hosts · nothing was changed\n\n  ~ Write  [template]  a b\n      -x\n      +y\n\nunknown until the run:\n  ? Start  [template]  a\n\n2 changes on 2 hosts; 1 result unchanged\n"
        );
    }
}
