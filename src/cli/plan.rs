//! `quorate plan`: shows what `quorate play` would change, with differences of files, and changes nothing.
//!
//! In: the same flags as `play`. Out: a [`summary`]; the changes of each task, with hosts that have equal changes together; the tasks
//! whose changes are unknown until the run; the quorum forecast. With `--exit-code`, the exit status is 10 if there are
//! changes.
//!
//! **Invariant:** the plan is the result of a run in check mode, with the same modules that would make the changes.

mod shell;
mod summary;

use super::check::count;
use super::common::{self, CommonArgs, Project};
use super::error::CommandError;
use super::refusal::Refusals;
use super::{outcome, status};
use clap::Parser;
use quorate_journal::forecast::{ExpectedStatus, Forecast, Plan, PlanItem, PlannedCall};
use quorate_observe::context::refusal::WOULD_REFUSE;
use quorate_observe::preview::Preview;
use quorate_playbook::program::TagFilter;
use quorate_report::record::{HostResult, RunRecord, TaskRecord};
use quorate_report::{Event, Status, diff, display};
use quorate_run::{Playbook, Runner};
use std::collections::{HashMap, HashSet};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use summary::{Planned, Summary};

/// The version of the format of `--json`.
const FORMAT: u32 = 1;

/// Show what an operation or a playbook would change on the hosts, without changing anything.
#[derive(Debug, Clone, Parser)]
#[command(
    name = "quorate plan",
    disable_version_flag = true,
    after_help = "Examples:\n  quorate plan sync\n  quorate plan replace 10.10.10.12\n  quorate plan sync --json --exit-code\n  quorate plan site.yml --out plan.json\n  quorate play --plan plan.json\n  quorate plan site.yml -l 10.10.10.11 --as-shell"
)]
struct Args {
    /// Playbooks, in the order to run them; or an operation such as `sync`, with its arguments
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
    /// Hide differences in files; -v also shows the content of new files
    #[arg(long)]
    brief: bool,
    /// Save the plan; `quorate play --plan FILE` makes exactly these changes
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Print equivalent shell commands for each host instead
    #[arg(long, conflicts_with_all = ["out", "exit_code", "json"])]
    as_shell: bool,
    /// Print the plan as JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    shape: CommonArgs,
}

pub(crate) fn command() -> clap::Command {
    super::hide_options(<Args as clap::CommandFactory>::command(), &["check", "diff", "plain"])
}

/// Runs the command and returns its exit status.
pub(crate) fn main(args: &[String]) -> u8 {
    super::run(super::parsed_with(command(), args, &[]), |args: Args| plan(&args, &Arc::default()))
}

/// The same for an operation, whose command line is parsed.
pub(super) fn operation(
    matches: &clap::ArgMatches,
    playbook: String,
    shape: CommonArgs,
) -> Result<u8, CommandError> {
    let args = <Args as clap::FromArgMatches>::from_arg_matches(matches).map_err(CommandError::usage)?;
    plan(&Args { playbooks: vec![playbook], shape, ..args }, &Arc::default())
}

fn plan(args: &Args, preview: &Arc<Preview>) -> Result<u8, CommandError> {
    let mut shape = args.shape.clone();
    (shape.check, shape.diff) = (true, true);
    let first = super::play::locate(&args.playbooks[0], false)?;
    let words = (super::play::filter_words(&args.tags), super::play::filter_words(&args.skip_tags));
    let project =
        common::project(&shape.clone().for_playbook(&first), Some(&first), false, (&words.0, &words.1))?;
    let colour = project.look.colour;
    let mut books = Vec::new();
    for name in &args.playbooks {
        let path: PathBuf = super::play::locate(name, false)?;
        let plays = common::plays(&project, &path)?;
        books.push(Playbook { path: name.clone(), plays });
    }
    super::play::selection::check(&project, &books, (&words.0, &words.1), None)?;
    super::play::refuse_mistakes_in(
        &project,
        &books,
        &words.0.iter().chain(&words.1).cloned().collect::<Vec<_>>(),
        None,
        &shape,
        false,
    )?;
    super::widening::record(&project, &books, &args.tags, &shape);
    let filter = TagFilter::new(&args.tags, &args.skip_tags);
    let dry = dry_run(&project, &books, filter, None, &shape, colour, preview)?;
    // a playbook that waits for a confirmation changes nothing, so its plan would hide what is at stake
    if let [confirm] = &dry.confirm[..]
        && confirm != quorate_run::summary::OTHER_COMMAND
        && !shape.extra_vars.contains(confirm)
        && dry.status == status::DONE
        && args.out.is_none()
        && !args.as_shell
    {
        let mut confirmed = args.clone();
        confirmed.shape.extra_vars.push(confirm.clone());
        return plan(&confirmed, preview);
    }
    dry.recording.finish(&format!("quorate plan {}{}", args.playbooks.join(" "), shape.shown()));
    print(args, &project, dry)
}

/// Prints the plan, saves it if that is asked for, and returns the exit status.
fn print(args: &Args, project: &Project, dry: DryRun) -> Result<u8, CommandError> {
    let DryRun { recording, items, quorum, summary, status: failed, unapplied, .. } = dry;
    let record = recording.record();
    let is_shipped = is_shipped(&args.playbooks);
    // The planner decides for shipped playbooks, whose later steps the guard sees only with the present cluster.
    let is_refused = !is_shipped && record.warnings.iter().any(|text| text.starts_with(WOULD_REFUSE));
    let failed = if is_refused && failed == status::DONE { status::REFUSED } else { failed };
    let detail = match (args.brief || args.as_shell, args.shape.verbose) {
        (true, _) => Detail::Brief,
        (_, 0) => Detail::Folded(paths(&items)),
        _ => Detail::Full,
    };
    // the summary of a shipped playbook says what it leaves out of check mode
    let tasks = PlannedTasks::of(&record, &detail, if is_shipped { &[] } else { &items });
    let failures = match &summary.failures[..] {
        all @ [_, ..] if is_shipped && args.shape.verbose == 0 => format!("\n{}\n", all.join("\n")),
        _ if is_refused => failures(&record) + "\n  ✗ the guard would refuse a task; the warnings say why\n",
        _ => failures(&record),
    };
    let is_short = is_shipped && failed == 0 && args.shape.verbose == 0 && summary.only_creates();
    let list = if is_short { tasks.of_new_cluster() } else { tasks.text() };
    let text =
        || show(&record, &(summary.text(is_shipped) + &list), &tasks, &failures) + &unapplied.join("\n");
    if args.as_shell && failed != 0 {
        // the script would end in the middle, and leave the hosts half changed
        let why = format!("{}\nno script was printed, because the run would fail", text().trim_end());
        return Err(CommandError::new(failed, why));
    }
    if args.as_shell {
        display::out(shell::script(&items).trim_end());
        return Ok(failed);
    }
    if args.json {
        outcome::print_plan(&json(&record, &summary, &tasks, &unapplied, is_refused));
    } else {
        display::out(text().trim_end());
        if !quorum.is_empty() && !is_short {
            display::out(&format!("\n{}", quorum.join("\n")));
        }
    }
    if let Some(path) = &args.out {
        if failed != 0 {
            return Err(CommandError::new(
                failed,
                format!("the plan was not saved to {}, because it has failing tasks", path.display()),
            ));
        }
        save(args, project, items, path)?;
        let print = if args.json { display::err } else { display::out };
        print(&format!("\nplan saved; `{}` makes these changes and no others", apply_command(args, path)));
    }
    Ok(match failed {
        0 if (tasks.count() > 0 || !unapplied.is_empty()) && args.exit_code => status::CHANGES_PENDING,
        code => code,
    })
}

/// The command that runs a saved plan. A plan does not store `-e`: those of an operation's flags are shown, and
/// others, which may be secret, are left for the user to fill in.
fn apply_command(args: &Args, path: &Path) -> String {
    use quorate_system::shlex::quote;
    let typed: Vec<String> = std::env::args().collect();
    let variable = |text: &String| {
        let is_typed = typed.iter().any(|word| word.ends_with(text.as_str()));
        format!(" -e {}", if is_typed { "…".to_owned() } else { quote(text) })
    };
    let variables: String = args.shape.extra_vars.iter().map(variable).collect();
    format!("quorate play --plan {}{variables}", quote(&path.to_string_lossy()))
}

fn file_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}

/// Whether all playbooks have the names of built-in ones.
fn is_shipped(playbooks: &[String]) -> bool {
    playbooks.iter().all(|path| quorate_vars::shipped::playbooks().any(|name| name == file_name(path)))
}

/// The results of a run in check mode.
pub(super) struct DryRun {
    pub(super) recording: common::Recording,
    pub(crate) items: Vec<(PlanItem, Vec<PlannedCall>)>,
    /// The exit status that the run would have.
    pub(crate) status: u8,
    /// The lines of the quorum forecast.
    quorum: Vec<String>,
    summary: Summary,
    /// The variables (`NAME=VALUE …`) that confirm changes which the playbooks have only shown.
    confirm: Vec<String>,
    /// Lines about edits of the inventory that only `pgsql.yml` applies.
    unapplied: Vec<String>,
}

/// Runs the playbooks in check mode, and collects what they would change.
pub(super) fn dry_run(
    project: &Project,
    books: &[Playbook],
    filter: TagFilter,
    start_at: Option<String>,
    shape: &CommonArgs,
    colour: bool,
    preview: &Arc<Preview>,
) -> Result<DryRun, CommandError> {
    let runtime = common::runtime()?;
    let found = runtime.block_on(async {
        let run = common::silent_run(project);
        let summary = Arc::new(Mutex::new(Summary::default()));
        let reader = summary.clone();
        *run.events.lock().unwrap_or_else(PoisonError::into_inner) =
            Box::new(move |event: Event| reader.lock().unwrap_or_else(PoisonError::into_inner).event(&event));
        let recording = common::collect(&run, shape)?;
        let (refusals, reader) = (Refusals::of(&run), outcome::run::Reader::of(&run));
        let forecast = Arc::new(Forecast::default());
        run.forecast.set(forecast.clone()).ok();
        run.etcd.memory.preview.set(preview.clone()).ok();
        run.running.set(Arc::default()).ok();
        common::watch_interrupts(&run);
        let mut runner = Runner::new(run.clone(), filter, project.limit.clone(), start_at);
        runner.check_playbooks(books).map_err(|diag| CommandError::from_diag(&diag, colour))?;
        let context = crate::cli::etcd::clusters::context(&run);
        let check = async {
            for book in books {
                runner.playbook(book).await.map_err(|diag| {
                    let status =
                        if run.etcd.guard.refused() { status::REFUSED } else { status::CANNOT_START };
                    CommandError::from_diags(status, &[diag], colour)
                })?;
                if runner.status() != 0 || run.is_interrupted() {
                    break;
                }
            }
            Ok::<(), CommandError>(())
        };
        super::waiting::on_hosts(&context, &[], "the hosts to check each task", check).await?;
        runner.finish();
        let messages = run.summary.take();
        if let Some(reader) = reader {
            reader.end(&run, &messages, &runner.recap);
        }
        let is_refused = runner.status() == status::FAILED && refusals.have_ended(&run, &runner.recap);
        let status = if is_refused { status::REFUSED } else { runner.status() };
        let (items, confirm) = (forecast.items(), messages.confirm);
        let mut summary = std::mem::take(&mut *summary.lock().unwrap_or_else(PoisonError::into_inner));
        summary.end(&runner.recap);
        summary.without_warnings(&recording.record().warnings);
        // a plan that ends early, or waits for a confirmation, does not show what the whole run does
        if status == status::DONE && confirm.is_empty() && !run.is_interrupted() {
            let paths: Vec<String> = books.iter().map(|book| book.path.clone()).collect();
            let playbooks = paths.iter().map(|path| file_name(path)).collect();
            let plan =
                Planned { playbooks, is_shipped: is_shipped(&paths), items: &items, forecast: &forecast };
            for now in super::play::closing::observe(project, &run).await {
                summary.add_cluster(&context, &now.cluster, &now.seen, &plan);
            }
        }
        run.etcd.close().await;
        run.pool.close().await;
        if run.is_interrupted() {
            return Err(CommandError::new(status::INTERRUPTED, "interrupted; nothing was changed"));
        }
        if !runner.met_hosts && !shape.lenient && books.iter().any(|book| !book.plays.is_empty()) {
            return Err(super::play::no_host_matches(project));
        }
        let quorum = forecast.clusters().iter().flat_map(quorate_journal::forecast::quorum).collect();
        let unapplied = run.etcd.memory.unapplied.lock().await.iter().cloned().collect();
        Ok(DryRun { recording, items, status, quorum, summary, confirm, unapplied })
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
    let plan = Plan {
        version: quorate_journal::forecast::VERSION,
        quorate: env!("CARGO_PKG_VERSION").to_owned(),
        at: quorate_journal::forecast::planned_at(),
        place: Some(quorate_playbook::place::RunLocation::here().clone()),
        asked,
        inputs: super::play::resume::inputs(project, shape).all().into_iter().collect(),
        items: items.into_iter().map(|(item, _)| item).collect(),
    };
    let text = serde_json::to_string_pretty(&plan).map_err(|e| cannot(&e))?;
    quorate_report::file::replace(path, &(text + "\n")).map_err(|e| cannot(&e))
}

/// How much of a difference is shown.
enum Detail {
    Brief,
    /// New files take one line. Has the paths that each task writes, by its title and host.
    Folded(HashMap<(String, String), String>),
    Full,
}

fn paths(items: &[(PlanItem, Vec<PlannedCall>)]) -> HashMap<(String, String), String> {
    let mut found = HashMap::new();
    for (item, calls) in items {
        let calls = calls.iter().filter(|call| call.changes && !call.hidden);
        let paths = calls.flat_map(PlannedCall::paths).collect::<Vec<_>>().join(", ");
        if !paths.is_empty() {
            // tasks with the same title cannot be told apart
            let entry = found.entry((item.title.clone(), item.key.host.clone()));
            entry.and_modify(String::clear).or_insert(format!(": {}", display::one_line(&paths)));
        }
    }
    found
}

/// A task with the hosts on which it has the same result.
#[derive(Clone, serde::Serialize)]
struct PlannedTask<'a> {
    task: &'a str,
    module: &'a str,
    hosts: Vec<&'a Arc<str>>,
    #[serde(skip_serializing_if = "String::is_empty")]
    diff: String,
}

/// The tasks of a plan by their results.
#[derive(Default, serde::Serialize)]
struct PlannedTasks<'a> {
    changes: Vec<PlannedTask<'a>>,
    unknown: Vec<PlannedTask<'a>>,
    /// The number of results without a change.
    unchanged: usize,
}

impl<'a> PlannedTasks<'a> {
    /// A skipped task counts as unknown if it says why it cannot be predicted, or if it is unknown among `items`.
    fn of(run: &'a RunRecord, detail: &Detail, items: &[(PlanItem, Vec<PlannedCall>)]) -> Self {
        let unpredicted: HashSet<(&str, &str)> = items
            .iter()
            .filter(|(item, _)| item.outlook == ExpectedStatus::Unknown)
            .map(|(item, _)| (item.title.as_str(), item.key.host.as_str()))
            .collect();
        let is_unpredicted =
            |title: &str, host: &str| [host, "*"].iter().any(|host| unpredicted.contains(&(title, host)));

        let mut tasks = PlannedTasks::default();
        for (_, task) in run.plays.iter().flat_map(|play| &play.tasks) {
            let mut by_diff: indexmap::IndexMap<String, Vec<&Arc<str>>> = indexmap::IndexMap::new();
            let mut unknown = Vec::new();
            for (host, cell) in &task.hosts {
                match cell.status {
                    Status::Changed => {
                        by_diff.entry(detail.show(task, host, &cell.diff)).or_default().push(host);
                    }
                    Status::Skipped if !cell.message.is_empty() || is_unpredicted(&task.title, host) => {
                        unknown.push(host);
                    }
                    Status::Ok => tasks.unchanged += 1,
                    _ => {}
                }
            }
            let planned =
                |(diff, hosts)| PlannedTask { task: &task.title, module: &task.module, hosts, diff };
            tasks.changes.extend(by_diff.into_iter().map(planned));
            tasks.unknown.extend((!unknown.is_empty()).then(|| planned((String::new(), unknown))));
        }
        tasks
    }

    fn text(&self) -> String {
        let mut out = String::new();
        let mut printed = HashSet::new();
        for PlannedTask { task, module, hosts, diff } in &self.changes {
            out.push_str(&format!("\n  ~ {task}  [{module}]  {}\n", names(hosts)));

            // check mode writes nothing, so a task that runs again finds the same difference
            let sorted: std::collections::BTreeSet<_> = hosts.iter().collect();
            if diff.contains("@@ ") && !printed.insert((task, sorted, diff)) {
                out.push_str("      the same difference as above\n");
                continue;
            }
            out.extend(diff.lines().map(|line| format!("      {line}\n")));
        }
        if !self.unknown.is_empty() {
            out.push_str("\nunknown until the run:\n");
            let line = |it: &PlannedTask| format!("  ? {}  [{}]  {}\n", it.task, it.module, names(&it.hosts));
            out.extend(self.unknown.iter().map(line).collect::<indexmap::IndexSet<_>>());
        }
        out
    }

    /// The tasks that create a cluster are always the same, so only those that overwrite lines of a file are shown.
    fn of_new_cluster(&self) -> String {
        let overwrites = |task: &&PlannedTask| {
            task.diff.lines().any(|line| line.starts_with('-') && !line.starts_with("---"))
                && quorate_playbook::playbook::short_name(task.module) != "file"
        };
        let shown = PlannedTasks {
            changes: self.changes.iter().filter(overwrites).cloned().collect(),
            ..Self::default()
        };
        let hosts: indexmap::IndexSet<&Arc<str>> =
            self.changes.iter().flat_map(|task| task.hosts.clone()).collect();
        let others = count(self.changes.len() - shown.changes.len() + self.unknown.len(), "task");
        format!(
            "{}\n  + {others} set up the cluster on {}; -v shows each\n",
            shown.text(),
            names(&Vec::from_iter(hosts))
        )
    }

    /// The number of changes: one for each task and host.
    fn count(&self) -> usize {
        self.changes.iter().map(|task| task.hosts.len()).sum()
    }
}

impl Detail {
    fn show(&self, task: &TaskRecord, host: &str, text: &str) -> String {
        match self {
            Detail::Brief => String::new(),
            Detail::Folded(paths) => diff::fold_new(
                text,
                paths.get(&(task.title.clone(), host.to_owned())).map_or("", String::as_str),
            ),
            Detail::Full => text.to_owned(),
        }
    }
}

/// The plan as text.
fn show(run: &RunRecord, body: &str, tasks: &PlannedTasks, failures: &str) -> String {
    let (playbooks, hosts) = (run.playbooks.join(", "), count(run.recap.len(), "host"));
    let mut out = format!("plan: {playbooks} · {hosts} · nothing was changed\n{body}");
    out.push_str(failures);
    if !run.warnings.is_empty() {
        out.push_str("\nwarnings:\n");
        for text in &run.warnings {
            out.push_str(&format!("  ! {}\n", text.replace('\n', "\n    ")));
        }
    }
    let hosts: std::collections::BTreeSet<_> = tasks.changes.iter().flat_map(|task| &task.hosts).collect();
    let end = match tasks.count() {
        _ if !failures.is_empty() => "this run would fail".to_owned(),
        0 if tasks.unknown.is_empty() => "nothing to change".to_owned(),
        0 => "nothing else to change".to_owned(),
        changes => format!("{} on {}", count(changes, "change"), count(hosts.len(), "host")),
    };
    out + &format!("\n{end}; {} unchanged\n", count(tasks.unchanged, "result"))
}

/// The plan as a JSON document.
fn json(
    run: &RunRecord,
    summary: &Summary,
    tasks: &PlannedTasks,
    not_applied: &[String],
    is_refused: bool,
) -> String {
    #[derive(serde::Serialize)]
    struct Document<'a> {
        format: u32,
        playbooks: &'a [String],
        outcome: &'a str,
        #[serde(skip_serializing_if = "<[_]>::is_empty")]
        not_applied: &'a [String],
        #[serde(flatten)]
        summary: &'a Summary,
        #[serde(flatten)]
        tasks: &'a PlannedTasks<'a>,
        failures: &'a [String],
        warnings: &'a [String],
    }
    let outcome = match tasks.count() {
        _ if is_refused || run.recap.values().any(quorate_report::Counts::is_bad) => "fails",
        0 => "unchanged",
        _ => "changes",
    };
    let (playbooks, failures, warnings) = (&run.playbooks, &summary.failures, &run.warnings);
    let document =
        Document { format: FORMAT, not_applied, playbooks, outcome, summary, tasks, failures, warnings };
    let mut value =
        serde_json::to_value(document).unwrap_or_else(|error| unreachable!("plain data: {error}"));
    outcome::mask(&mut value);
    format!("{value:#}")
}

/// The failures of a run in check mode, with the places of the tasks.
pub(crate) fn failures(run: &RunRecord) -> String {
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
    let some: Vec<&str> = hosts.iter().take(6).map(AsRef::as_ref).collect();
    match hosts.len() {
        0..=6 => some.join(" "),
        n => format!("{} … ({n} hosts)", some.join(" ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_playbook::program::StepId;
    use quorate_report::record::PlayRecord;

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
        let tasks = PlannedTasks::of(&run, &Detail::Full, &[]);
        assert_eq!(
            show(&run, &tasks.text(), &tasks, ""),
            "plan: p.yml · 0 hosts · nothing was changed\n\n  ~ Write  [template]  a b\n      -x\n      +y\n\nunknown until the run:\n  ? Start  [template]  a\n\n2 changes on 2 hosts; 1 result unchanged\n"
        );
    }
}
