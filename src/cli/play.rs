//! `quorate play` and `ansible-playbook`: runs playbooks.

pub(super) mod closing;
mod job;
mod losses;
mod parent;
pub(super) mod resume;
pub(super) mod selection;
mod usage;

use super::common::{self, CommonArgs, Project, Subject};
use super::effects::{TagEffects, steps_of};
use super::error::CommandError;
use super::refusal::Refusals;
use super::{outcome, status};
use clap::Parser;
use quorate_operations::EtcdRun;
use quorate_playbook::diag::Diag;
use quorate_playbook::playbook::Play;
use quorate_playbook::program::TagFilter;
use quorate_report::{Event, ShortView, display};
use quorate_run::compile::PlayCompiler;
use quorate_run::{Playbook, Run, Runner};
use quorate_value::{Dict, Str, Value, str_of};
use quorate_vars::{PlayVars, TaskScope, render};
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Run playbooks, after checking them and the inventory for mistakes.
#[derive(Debug, Clone, Parser)]
#[command(
    name = "quorate play",
    disable_version_flag = true,
    after_help = "Examples:\n  quorate play site.yml\n  quorate play site.yml -t config --check --diff\n  quorate play site.yml -l 10.10.10.13 -e release=2.1"
)]
pub(super) struct PlayArgs {
    /// Playbooks, in the order to run them
    #[arg(required_unless_present_any = ["version", "resume", "plan"], value_name = "PLAYBOOK")]
    playbooks: Vec<String>,
    /// Only tasks with these tags. Repeatable
    #[arg(short, long, value_name = "TAGS", help_heading = "Tasks")]
    tags: Vec<String>,
    /// Skip tasks with these tags. Repeatable
    #[arg(long, value_name = "TAGS", help_heading = "Tasks")]
    skip_tags: Vec<String>,
    /// Check the syntax, without running anything
    #[arg(long, help_heading = "Inspect")]
    syntax_check: bool,
    /// List the hosts, without running anything
    #[arg(long, help_heading = "Inspect")]
    list_hosts: bool,
    /// List the tasks, without running anything
    #[arg(long, help_heading = "Inspect")]
    list_tasks: bool,
    /// List the tags, without running anything
    #[arg(long, help_heading = "Inspect")]
    list_tags: bool,
    /// Ask before each task
    #[arg(long, help_heading = "Tasks")]
    step: bool,
    /// Start at the task with this name
    #[arg(long, value_name = "TASK", help_heading = "Tasks")]
    start_at_task: Option<String>,
    /// Run handlers even if a task failed
    #[arg(long, help_heading = "Run")]
    force_handlers: bool,
    /// Resume an interrupted run by its ID (see `quorate history`), or `last`. Its options are reused, except -e: pass
    /// it again
    #[arg(long, value_name = "RUN", help_heading = "Run")]
    resume: Option<String>,
    /// With --resume: run from the start, even if the playbook has changed
    #[arg(long, requires = "resume", help_heading = "Run")]
    start_over: bool,
    /// Make exactly the changes of a saved plan (`quorate plan --out`). Exit with status 7 if files or hosts have
    /// changed since then
    #[arg(long, value_name = "FILE", conflicts_with_all = ["resume", "check"], help_heading = "Run")]
    plan: Option<PathBuf>,
    /// Read from and write to the run's etcd clusters every 100 ms, and report how long requests failed
    #[arg(long, conflicts_with_all = ["list_hosts", "list_tasks", "list_tags", "syntax_check"], help_heading = "Output")]
    probe: bool,
    /// Do not record this run, which then cannot be resumed
    #[arg(long, help_heading = "Run")]
    no_journal: bool,
    /// Print the version
    #[arg(long)]
    version: bool,
    /// Let `debug` print secrets, such as the values of vaults. Logs and reports still mask them
    #[arg(long, help_heading = "Output")]
    show_secrets: bool,
    #[command(flatten)]
    shape: CommonArgs,
    /// Set after the run: the variables (`NAME=VALUE`) that confirm changes which the run has only shown
    #[arg(skip)]
    unconfirmed: Vec<String>,
    /// Whether an operation such as `quorate sync` runs the playbook, so that the output is short
    #[arg(skip)]
    is_operation: bool,
    /// The command line of that operation, as reports show it
    #[arg(skip)]
    typed: Option<String>,
}

pub(crate) fn command() -> clap::Command {
    <PlayArgs as clap::CommandFactory>::command()
}

/// `quorate COMMAND --dry-run` is run as `quorate plan COMMAND`, so no parser gets this option.
pub(crate) fn dry_run_option() -> clap::Arg {
    clap::Arg::new("dry-run")
        .long("dry-run")
        .action(clap::ArgAction::SetTrue)
        .help("Only show what would change, as `quorate plan` does")
}

/// Runs the command and returns its exit status.
pub fn main(args: &[String], ansible: bool) -> u8 {
    if !ansible && let Some(help) = usage::help(args) {
        return super::finish(Ok(help), false);
    }

    let name = if ansible { "ansible-playbook" } else { "quorate play" };
    let mut args = match super::parsed::<PlayArgs>(name, args, ansible) {
        Ok(args) => args,
        Err(status) => return status,
    };
    if args.version {
        return super::print_version(name);
    }
    parent::watch();
    run_args(&mut args, ansible)
}

/// Runs an operation such as `quorate restore`, and returns its exit status. `typed` is what the user typed.
/// Some playbooks only show what they would do until a variable confirms it. At
/// a terminal, the user can confirm it here. Otherwise, prints the command that confirms it, and returns
/// [`status::CHANGES_PENDING`].
pub(super) fn operation(
    matches: &clap::ArgMatches,
    playbook: String,
    shape: CommonArgs,
    typed: &[String],
) -> Result<u8, CommandError> {
    let args = <PlayArgs as clap::FromArgMatches>::from_arg_matches(matches).map_err(CommandError::usage)?;
    let shown = Some(shape.without_values(typed));
    Ok(run_and_confirm(
        PlayArgs { playbooks: vec![playbook], shape, is_operation: true, typed: shown, ..args },
        typed,
    ))
}

fn run_and_confirm(mut original: PlayArgs, typed: &[String]) -> u8 {
    use std::io::IsTerminal as _;

    let mut args = original.clone();
    let code = run_args(&mut args, false);
    if code != status::DONE || args.shape.check || args.unconfirmed.is_empty() {
        return code;
    }

    if let [confirm] = &args.unconfirmed[..]
        && let Some((_, name)) = confirm.split_once('=').filter(|_| !confirm.contains(' '))
        && !outcome::is_collected()
        && std::io::stdin().is_terminal()
        && std::io::stderr().is_terminal()
    {
        let prompt = format!("Type {name} to confirm, or press Enter to change nothing: ");
        if quorate_report::ask::visible(&display::escape_controls(&prompt))
            .is_ok_and(|answer| answer.trim() == name)
        {
            original.shape.extra_vars.push(confirm.clone());
            return run_args(&mut original, false);
        }
        display::err("nothing was changed");
        return status::CHANGES_PENDING;
    }

    for confirm in args.unconfirmed.iter().filter(|it| *it != quorate_run::summary::OTHER_COMMAND) {
        let confirmed = crate::cli::etcd::operations::confirmed(typed, confirm, args.unconfirmed.len() == 1);
        let command = [vec!["quorate".to_owned()], confirmed].concat();
        let command = outcome::advised(quorate_system::shlex::join(&command));
        display::err(&format!("  {command}"));
        outcome::note_message(&format!("to confirm: {command}"));
    }
    status::CHANGES_PENDING
}

/// Runs the playbooks, and returns the exit status.
fn run_args(args: &mut PlayArgs, ansible: bool) -> u8 {
    if let Err(cannot) = configured_tags(args, ansible) {
        return cannot.report(false);
    }
    let resumed = args.resume.clone().map(|run| resume::find_run(args, &run)).transpose();
    let saved_plan = args.plan.clone().map(|path| resume::read_plan(args, &path)).transpose();
    match resumed
        .and_then(|resumed| saved_plan.and_then(|saved_plan| play(args, resumed, saved_plan, ansible)))
    {
        Ok((code, unconfirmed)) => {
            args.unconfirmed = unconfirmed;
            code
        }
        Err(cannot) => cannot.report(ansible),
    }
}

/// Adds the tags of the settings to those of the command line. Only under Ansible's names do they widen `--tags`.
fn configured_tags(args: &mut PlayArgs, ansible: bool) -> Result<(), CommandError> {
    if selection::are_operations(&args.playbooks) {
        return Ok(());
    }
    let cwd = std::env::current_dir().map_err(|e| CommandError::start(e.to_string()))?;
    let settings = quorate_playbook::settings::Settings::load(&quorate_playbook::environment, &cwd)?;
    for (given, name) in [(&mut args.tags, "TAGS_RUN"), (&mut args.skip_tags, "TAGS_SKIP")] {
        if given.is_empty() || ansible || name == "TAGS_SKIP" {
            let mut configured = settings.list(name);
            configured.retain(|tag| !given.contains(tag));
            given.extend(configured);
        }
    }
    Ok(())
}

/// Writes the retry file: the hosts that have failed or were unreachable, for `--limit @FILE`.
fn write_retry_file(run: &Run, runner: &Runner, playbook: &str) {
    let lost = runner.lost_hosts();
    if lost.is_empty() {
        return;
    }
    let book = std::path::absolute(playbook).unwrap_or_else(|_| PathBuf::from(playbook));
    let dir = run.shared.settings.some("RETRY_FILES_SAVE_PATH").map(PathBuf::from);
    let dir = dir.or_else(|| book.parent().map(Path::to_path_buf)).unwrap_or_default();
    let name = book.file_stem().unwrap_or_default().to_string_lossy();
    let file = dir.join(format!("{name}.retry"));
    let text: String = lost.iter().map(|host| format!("{host}\n")).collect();
    let written = quorate_report::file::write(&file, &text);
    run.emit(match written {
        Ok(()) => Event::Verbose(0, format!("\tto retry, use: --limit @{}", file.display())),
        Err(e) => Event::Warning(format!(
            "Could not create retry file '{}': {}",
            file.display(),
            quorate_playbook::os::plain_io(&e)
        )),
    });
}

fn play(
    args: &PlayArgs,
    resumed: Option<quorate_journal::RecordedRun>,
    saved_plan: Option<quorate_journal::forecast::Plan>,
    ansible: bool,
) -> Result<(u8, Vec<String>), CommandError> {
    let first = locate(&args.playbooks[0], ansible)?;
    for name in &args.playbooks {
        let path = locate(name, ansible)?;
        if path.is_dir() {
            return Err(CommandError::start(format!("the playbook: {name} does not appear to be a file")));
        }
    }
    // `--list-tags` also lists the tags of tasks that have the tag `never`
    let every = args.list_tags && args.tags.is_empty();
    let wanted = if every { vec!["all".to_owned(), "never".to_owned()] } else { args.tags.clone() };
    let filter = TagFilter::new(&wanted, &args.skip_tags);
    if !args.no_journal {
        quorate_playbook::secrets::collect_plain();
    }
    quorate_playbook::secrets::set_debug_shows(args.show_secrets);
    let shape = CommonArgs { force_handlers: args.force_handlers, ..args.shape.clone() };
    let project = common::project(
        &if ansible { shape } else { shape.for_playbook(&first) },
        Some(&first),
        ansible,
        (&filter_words(&args.tags), &filter_words(&args.skip_tags)),
    )?;
    if ansible {
        common::only_localhost(&project, "all");
    }
    // `quorate play` reports an unknown name in `-l` later, after it has read the playbooks
    if project.limit.is_some() && (ansible || args.shape.lenient) {
        check_limit(&project)?;
    }
    if args.shape.flush_cache {
        project.shared.flush_cache();
    }
    let books = load_books(args, &project, ansible)?;
    if args.syntax_check {
        for book in &books {
            display::out(&format!("\nplaybook: {}", book.path));
        }
        return Ok((status::DONE, Vec::new()));
    }
    let tags = (filter_words(&args.tags), filter_words(&args.skip_tags));
    selection::check(&project, &books, (&tags.0, &tags.1), args.start_at_task.as_deref())?;
    refuse_mistakes(args, &project, &books, ansible)?;
    // again at the end: a file may be edited while the playbook runs, and tasks include others
    let report_inputs = || {
        parent::report_inputs(&project, &args.shape)
            .map_err(|error| CommandError::start(format!("cannot report the files that were read: {error}")))
    };
    report_inputs()?;
    if args.list_hosts || args.list_tasks || args.list_tags {
        let listed = list(args, &project, &books, &filter);
        project.forget(books);
        return listed.map(|code| (code, Vec::new()));
    }
    project.require_whole_inventory()?;
    if let Some(text) = common::without_inventory(&project).filter(|_| project.subject != Subject::Hosts) {
        return Err(CommandError::start(text));
    }
    super::widening::record(&project, &books, &args.tags, &args.shape);
    if !ansible && !args.shape.lenient {
        let diags = super::check::errors_before_run(&project, &books, &filter);
        if !diags.is_empty() {
            return Err(CommandError::refused(status::DOES_NOT_COMPILE, &diags, project.look.colour));
        }
    }
    if let Some(saved_plan) = &saved_plan {
        resume::check_plan_is_current(args, saved_plan, filter.clone())?;
    }
    let runtime = common::runtime()?;
    let code = runtime.block_on(async {
        let started = start(args, &project, &books, (resumed.as_ref(), saved_plan.as_ref()), ansible).await?;
        run_to_end(args, &project, (&books, &first), filter, started, ansible).await
    });
    runtime.shutdown_timeout(std::time::Duration::from_millis(200));
    report_inputs()?;
    code
}

/// Ansible's error if `-l` leaves no host of the inventory.
fn check_limit(project: &Project) -> Result<(), CommandError> {
    let inventory = project.shared.inventory();
    let left = inventory.select_value(&Value::from("all"), project.limit.as_ref());
    if left.hosts.is_empty() && inventory.hosts().any(|id| !inventory.host(id).is_implicit()) {
        for warning in &left.warnings {
            display::warning(&warning.to_string());
        }
        return Err(CommandError::start(
            "Specified inventory, host pattern and/or --limit leaves us with no hosts to target.",
        ));
    }
    Ok(())
}

/// Reads the playbooks, and prints the warnings about them.
fn load_books(args: &PlayArgs, project: &Project, ansible: bool) -> Result<Vec<Playbook>, CommandError> {
    let mut books = Vec::new();
    let compile = |diags: Vec<quorate_playbook::diag::Diag>| {
        if !ansible {
            return CommandError::from_diags(status::DOES_NOT_COMPILE, &diags, project.look.colour);
        }
        let status = if diags.first().is_some_and(|diag| !diag.is_of_the_language()) { 1 } else { 4 };
        CommandError::rendered(status, diags.iter().map(ansible_error).collect::<Vec<_>>().join("\n"))
    };
    for name in &args.playbooks {
        let path = locate(name, ansible)?;
        let plays = project.shared.loader().playbook(&path).map_err(compile)?;
        books.push(Playbook { path: name.clone(), plays });
    }
    for warning in project.shared.loader().take_warnings() {
        match &warning.ansible {
            None if ansible && warning.code == "W0103" => {
                let origin = quorate_report::origin(warning.span);
                display::warning(&format!("{}\n{}\n", warning.message, origin.trim_end()));
            }
            Some(words) if ansible => display::warning(&format!(
                "{words}\n{}\nUsing last defined value only.\n",
                quorate_report::origin(warning.span).trim_end()
            )),
            _ if ansible || args.shape.lenient => display::warning(&warning.one_line()),
            _ => display::err(&warning.render(project.look.colour)),
        }
    }
    Ok(books)
}

/// Creates the run with its output and its journal. Returns the view of an operation, if that is the output.
async fn start(
    args: &PlayArgs,
    project: &Project,
    books: &[Playbook],
    (resumed, saved_plan): (Option<&quorate_journal::RecordedRun>, Option<&quorate_journal::forecast::Plan>),
    ansible: bool,
) -> Result<(EtcdRun, Option<ShortView>), CommandError> {
    let shows_tags = !args.is_operation && !ansible && closing::shows_tags(project, books);
    let is_job = job::is_operation(project, books);
    let is_short = (args.is_operation || is_job || shows_tags) && !args.step;
    if is_job {
        outcome::collect(&args.playbooks.join(" "));
    }
    let short = if is_short { closing::start(project, &args.shape, is_job) } else { None };
    if shows_tags && let Some((_, view)) = &short {
        view.group_by_tags();
    }
    if is_job && let Some((run, view)) = &short {
        job::reword_advice(project, run, view);
    }

    let (run, view) =
        short.map_or_else(|| (common::run_with_output(project), None), |(run, view)| (run, Some(view)));
    if (args.is_operation || is_job) && !args.shape.check {
        run.summary.end_with_command();
    }
    if let Some(saved_plan) = saved_plan {
        run.saved_plan.set(quorate_journal::forecast::PlanEnforcer::of(saved_plan)).ok();
    }
    if args.shape.check && !project.shared.options.ansible_mode {
        run.forecast.set(Arc::default()).ok();
        if run.saved_plan.get().is_none() {
            run.etcd.memory.preview.set(Arc::default()).ok();
        }
    }
    resume::begin_journal(args, resumed, project, &run);
    if !args.step && view.is_none() {
        common::start_live_view(project, &run, &args.shape, ansible);
    }
    Ok((run, view))
}

/// Runs the playbooks, of which `first` is the path of the first, and reports how that ended. Returns the exit status, and
/// the variables that confirm what was only shown.
async fn run_to_end(
    args: &PlayArgs,
    project: &Project,
    (books, first): (&[Playbook], &Path),
    filter: TagFilter,
    (run, view): (EtcdRun, Option<ShortView>),
    ansible: bool,
) -> Result<(u8, Vec<String>), CommandError> {
    let recording = common::record(&run, &args.shape)?;
    let (refusals, reader) = (Refusals::of(&run), outcome::run::Reader::of(&run));
    common::watch_interrupts(&run);
    let mut runner = Runner::new(run.clone(), filter, project.limit.clone(), args.start_at_task.clone());
    runner.asks = args.step;
    if args.probe {
        start_probe(&run, &runner, books, args.shape.check)?;
    }
    let mut code = run_books(&mut runner, &run, project, books, ansible).await?;
    let probed = run.etcd.probe.get().map_or_default(|probe| probe.end());
    for probed in &probed {
        run.emit(quorate_report::Event::Probed(Arc::new(probed.clone())));
    }

    // The statistics of a job come last, since they carry its result.
    let is_job = job::is_operation(project, books);
    if code == status::DONE {
        if !is_job {
            runner.finish();
        }
        let plays = books.iter().any(|book| !book.plays.is_empty());
        if plays && !runner.met_hosts && (is_job || !ansible) && !args.shape.lenient && !run.is_interrupted()
        {
            code = no_host_matches(project).report(false);
        }
    }
    let summary = run.summary.take();
    let progress = view.map(|view| view.end(&summary.lines, &runner.recap));
    if progress.is_some() && !args.is_operation && !is_job {
        closing::print_recap(project, &runner.recap);
    }
    for line in probed.iter().flat_map(quorate_report::probed::ProbeResults::lines) {
        display::out(&line);
    }
    run.etcd.close().await;
    if code == status::DONE && runner.status() == 0 && !run.is_interrupted() {
        forget_stored_results(&run).await;
    }
    let is_refused = run.etcd.guard.refused() || refusals.have_ended(&run, &runner.recap);
    let mut code = exit_status(&run, (code, runner.status()), is_refused, ansible);
    if let Some(reader) = reader {
        reader.end(&run, &summary, &runner.recap);
        outcome::note(|outcome| {
            outcome.has_changed |= refusals.has_changed();
            outcome.is_refused = is_refused && matches!(code, status::FAILED | status::CANNOT_START);
        });
    }
    // a run that only shows its changes ends with the command that makes them
    let closing = match &progress {
        Some(progress) if code != status::DONE || summary.confirm.is_empty() => {
            Some(closing::sentence(project, &run, progress, code).await)
        }
        _ => None,
    };
    let losses = losses::of(project, &run);
    closing.iter().chain(&losses).for_each(|line| outcome::note_message(line));
    if is_job {
        code = job::end(project, &run, &mut runner.recap, code, &summary.confirm);
        run.emit(Event::Finished(runner.recap.clone()));
    }

    run.pool.close().await;
    if let Some(recording) = &recording {
        recording.add_losses(&losses);
        if recording.reports() {
            let journal = run.journal.get().map(|journal| &*journal.id);
            let earlier = journal.and_then(|id| super::history::compare_with_previous(id, first));
            recording.add_context(earlier, super::explain::origins(project, books, &runner.recap));
        }
        recording.finish(&command_line(args));
    }
    if !ansible && progress.is_none() {
        summary.lines.iter().for_each(|line| display::err(line));
    }
    if let Some(line) = &closing {
        display::out(&quorate_report::wrap::fitted(line));
    }
    resume::end_journal(&run, code, &runner.recap, ansible || (progress.is_some() && args.is_operation));
    let print = if progress.is_some() { display::out } else { display::err };
    for line in &losses {
        print(&quorate_report::wrap::fitted(line));
    }
    Ok((code, summary.confirm))
}

/// The error of a run in which no play had a host.
pub(super) fn no_host_matches(project: &Project) -> CommandError {
    super::project::warn_of_half_an_environment(&project.shared.options.sources);
    CommandError::start(common::without_inventory(project).unwrap_or_else(|| {
        "no play matches a host in the inventory; nothing was run\n`quorate inventory --graph` shows the inventory; with --lenient this is a warning".to_owned()
    }))
}

/// Runs playbooks until one fails. The status is that of the command, not that of the hosts.
async fn run_books(
    runner: &mut Runner,
    run: &EtcdRun,
    project: &Project,
    books: &[Playbook],
    ansible: bool,
) -> Result<u8, CommandError> {
    let mut code = status::DONE;
    for (number, book) in books.iter().enumerate() {
        for (index, play) in book.plays.iter().enumerate() {
            if !play.vars_prompt.is_empty() {
                runner.answers(index, ask_vars(play, project)?);
            }
        }
        let checked = if number == 0 { runner.check_playbooks(books) } else { Ok(()) };
        let outcome = if checked.is_ok() { runner.playbook(book).await } else { checked };
        if let Err(diag) = outcome {
            let text = if ansible { ansible_error(&diag) } else { diag.render(project.look.colour) };
            display::region(Vec::new());
            display::err(text.strip_suffix('\n').unwrap_or(&text));
            outcome::note_finding(&text);
            code = match ansible {
                true if diag.is_of_the_language() => 4,
                true => 1,
                false => status::CANNOT_START,
            };
            break;
        }
        if project.shared.settings.flag("RETRY_FILES_ENABLED") {
            write_retry_file(run, runner, &book.path);
        }
        if runner.status() != 0 || run.is_interrupted() {
            break;
        }
        if number + 1 < books.len() {
            run.emit(quorate_report::Event::PlaybookEnded(runner.recap.clone()));
        }
    }
    Ok(code)
}

/// After a run without failures, hosts no longer have to keep results for a resumed one.
async fn forget_stored_results(run: &Run) {
    let resumed = run.resume.get();
    let ask = async |link: &Arc<quorate_connect::Link>| {
        if let Some(resumed) = resumed {
            resumed.request_stored_results(link).await;
        }
    };
    run.pool.forget_kept(ask).await;
}

/// The exit status of a run, from that of the command and that of the hosts.
fn exit_status(run: &EtcdRun, statuses: (u8, u8), is_refused: bool, ansible: bool) -> u8 {
    match statuses {
        _ if run.saved_plan.get().is_some_and(|plan| !plan.deviations().is_empty()) => status::OUT_OF_DATE,
        _ if run.resume.get().is_some_and(|resume| resume.is_refused()) => status::OUT_OF_DATE,
        _ if run.is_interrupted() => status::INTERRUPTED,
        (0, 2 | 4) if !ansible && rolled_back(run) => status::ROLLED_BACK,
        (0, 2) if is_refused && !ansible => status::REFUSED,
        (status::CANNOT_START, _) if run.etcd.guard.refused() && !ansible => status::REFUSED,
        (0, code) | (code, _) => code,
    }
}

/// Starts the probe, which acts as a client of the clusters of all hosts in the plays.
fn start_probe(run: &EtcdRun, runner: &Runner, books: &[Playbook], check: bool) -> Result<(), CommandError> {
    if check {
        return Err(CommandError::start("--probe writes a key, so it cannot be used with --check"));
    }
    let task = quorate_playbook::playbook::Task::plain(
        "Probe",
        "ansible.builtin.meta",
        Dict::new(),
        quorate_value::Span::default(),
    );
    let step = quorate_playbook::program::steps::implicit_step(task, &Arc::default(), Vec::new());
    let mut hosts: Vec<Arc<str>> = Vec::new();
    for play in books.iter().flat_map(|book| &book.plays) {
        let vars = Arc::new(PlayVars::new(play));
        let scope = TaskScope::new(&run.shared, &vars, &Arc::from("localhost"), None);
        // if the hosts of a play are not known yet, the play reports it when it runs
        for host in runner.hosts_of(play, &scope).map_or_default(|(hosts, _)| hosts) {
            if !hosts.contains(&host) {
                hosts.push(host);
            }
        }
    }
    let project = quorate_observe::context::cluster::EtcdContext {
        run: run.run.clone(),
        memory: run.etcd.memory.clone(),
        play: Arc::default(),
        step,
        is_check: false,
    };
    let Some(probe) = quorate_observe::probe::ClusterProbes::begin(&project, &hosts) else {
        return Err(CommandError::start(
            "--probe: none of these hosts belongs to an etcd cluster (they have no `etcd_cluster`)",
        ));
    };
    if let Some(running) = run.running.get() {
        let lines = probe.clone();
        running.probe(move || lines.now());
    }
    run.etcd.probe.set(probe).ok();
    Ok(())
}

/// Whether `rollback_after` has rolled back changes, or will do so because they were not confirmed.
fn rolled_back(run: &quorate_run::Run) -> bool {
    let open = run.switches.open();
    for (host, seconds) in &open {
        display::err(&format!(
            "the changes on {host} were not confirmed: the host rolls back the block with `rollback_after` by itself within {seconds} s"
        ));
    }
    run.switches.rolled_back() || !open.is_empty()
}

/// Refuses tags, tasks, hosts and variables that certainly are mistakes, before the run connects to any host. Under
/// Ansible's names, and with `--lenient`, they are warnings.
fn refuse_mistakes(
    args: &PlayArgs,
    project: &Project,
    books: &[Playbook],
    ansible: bool,
) -> Result<(), CommandError> {
    let mut tags = filter_words(&args.tags);
    tags.extend(filter_words(&args.skip_tags));
    refuse_mistakes_in(project, books, &tags, args.start_at_task.as_deref(), &args.shape, ansible)
}

/// As [`refuse_mistakes`], for any command that loads playbooks.
pub(super) fn refuse_mistakes_in(
    project: &Project,
    books: &[Playbook],
    tags: &[String],
    start_at: Option<&str>,
    shape: &CommonArgs,
    ansible: bool,
) -> Result<(), CommandError> {
    let selection = super::unknown_names::RunSelection { tags, start_at, limit: &shape.limit };
    let mut found = super::unknown_names::check(project, books, &selection);
    let lenient = ansible || shape.lenient;
    let needs_hosts = shape.subject != Subject::Hosts || found.iter().any(|diag| is_built_in(diag.span));
    if let Some(text) = common::without_inventory(project).filter(|_| needs_hosts && !lenient) {
        return Err(CommandError::start(text));
    }
    // a user cannot correct the line of a built-in playbook
    for diag in found.iter_mut().filter(|diag| is_built_in(diag.span)) {
        diag.span = quorate_value::Span::default();
    }
    let (errors, warnings): (Vec<_>, Vec<_>) =
        found.into_iter().partition(|diag| diag.severity == quorate_playbook::diag::Severity::Error);
    for diag in &warnings {
        if lenient {
            display::warning(&diag.one_line());
        } else {
            display::err(&diag.render(project.look.colour));
        }
    }
    if lenient {
        // for unknown hosts, Ansible's own message is printed when the play runs
        for diag in errors.iter().filter(|diag| diag.code != "E0302") {
            display::warning(&diag.one_line());
        }
        return Ok(());
    }
    if errors.is_empty() {
        return Ok(());
    }
    Err(CommandError::refused(status::CANNOT_START, &errors, project.look.colour))
}

fn is_built_in(span: quorate_value::Span) -> bool {
    quorate_value::source_of(span.file).is_some_and(|source| quorate_vars::shipped::contains(&source.path))
}

/// The command line, as the report shows it.
fn command_line(args: &PlayArgs) -> String {
    if let Some(typed) = &args.typed {
        return typed.clone();
    }
    let mut text = format!("quorate play {}", args.playbooks.join(" "));
    for tags in &args.tags {
        text.push_str(&format!(" -t {tags}"));
    }
    for tags in &args.skip_tags {
        text.push_str(&format!(" --skip-tags {tags}"));
    }
    text + &args.shape.shown()
}

pub(super) fn filter_words(words: &[String]) -> Vec<String> {
    words.iter().flat_map(|w| w.split(',')).map(|w| w.trim().to_owned()).filter(|w| !w.is_empty()).collect()
}

/// The playbook `namespace.collection.name` of an installed collection.
fn playbook_of_collection(name: &str) -> Option<PathBuf> {
    let here = quorate_playbook::whole_folder(Path::new(""));
    let settings = quorate_playbook::settings::Settings::load(&quorate_playbook::environment, &here).ok()?;
    quorate_vars::collections(&here, &settings, None).file(name, "playbooks").filter(|_| !name.contains('/'))
}

/// The path of a playbook. If it does not exist, the error suggests similar names there and in `playbooks/`.
pub(super) fn locate(name: &str, ansible: bool) -> Result<PathBuf, CommandError> {
    let path = PathBuf::from(name);
    if (!ansible || path.exists())
        && let Some(path) = super::project::shipped_playbook(&path)?
    {
        return Ok(path);
    }
    if path.exists() {
        return Ok(quorate_playbook::without_detours(path));
    }
    if let Some(path) = playbook_of_collection(name) {
        return Ok(path);
    }
    let dir = path.parent().filter(|p| !p.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let names: Vec<String> = [dir.to_path_buf(), PathBuf::from("playbooks")]
        .iter()
        .filter_map(|dir| std::fs::read_dir(dir).ok().map(|entries| (dir.clone(), entries)))
        .flat_map(|(dir, entries)| {
            entries.filter_map(Result::ok).map(move |e| {
                dir.join(e.file_name()).display().to_string().trim_start_matches("./").to_owned()
            })
        })
        .filter(|n| n.ends_with(".yml") || n.ends_with(".yaml"))
        .collect();
    if ansible {
        return Err(CommandError::start(format!("the playbook: {name} could not be found")));
    }
    let diag = Diag::error("E0101", format!("there is no playbook `{name}`")).did_you_mean(name, &names);
    // the same name with another extension, or in `playbooks/`
    let same = |other: &&String| Path::new(other).file_stem() == path.file_stem();
    let diag = match names.iter().find(same) {
        Some(near) => diag.help(format!("did you mean `{near}`?")),
        None => diag,
    };
    Err(CommandError::from_diag(&diag, false))
}

/// An error as Ansible's command prints it.
pub(super) fn ansible_error(diag: &quorate_playbook::diag::Diag) -> String {
    let mut text = format!("[ERROR]: {}\n", diag.ansible.as_ref().unwrap_or(&diag.message));
    text.push_str(&quorate_report::origin(diag.ansible_at.unwrap_or(diag.span)));
    if let Some(help) = diag.ansible_help {
        text.push_str(&format!("\n{help}\n"));
    }
    // Ansible suggests no similar names, but they are useful here, too
    if let Some(help) = diag.help.as_ref().filter(|help| help.starts_with("did you mean")) {
        text.push_str(help);
        text.push('\n');
    }
    text
}

fn ask_vars(play: &Play, project: &Project) -> Result<Dict, CommandError> {
    use std::io::IsTerminal as _;
    let mut answers = Dict::new();
    for prompt in &play.vars_prompt {
        let name = prompt.name.as_str();
        if project.shared.extra.contains_key(name) {
            continue;
        }
        let words = prompt.prompt.as_ref().map_or_else(|| name.to_owned(), |p| p.as_str().to_owned());
        let default = prompt.default.as_ref().map(str_of);
        let shown = match &default {
            Some(default) if !prompt.private => format!("{words} [{default}]: "),
            _ => format!("{words}: "),
        };
        if !std::io::stdin().is_terminal() && default.is_some() {
            display::warning("Not prompting as we are not in interactive mode");
            let default = prompt.default.clone().unwrap_or_default();
            if prompt.private {
                quorate_playbook::secrets::register_written_password(&str_of(&default));
            }
            answers.insert(name, if prompt.private { default.secret() } else { default });
            continue;
        }
        let read = || -> Result<String, CommandError> {
            quorate_report::ask::answer(!prompt.private, || display::err(shown.trim_end()))
                .map_err(|e| CommandError::start(format!("no answer for {name}: {e}")))
        };
        let mut answer = read()?;
        if prompt.confirm {
            let ask = || display::err(&format!("confirm {words}: "));
            let again = quorate_report::ask::answer(!prompt.private, ask)
                .map_err(|e| CommandError::start(e.to_string()))?;
            if again != answer {
                return Err(CommandError::start("***** VALUES ENTERED DO NOT MATCH ****"));
            }
        }
        if answer.is_empty()
            && let Some(default) = default
        {
            answer = default;
        }
        let text = Str::from(answer);
        if prompt.private {
            quorate_playbook::secrets::register_password(&text);
        }
        let text = if prompt.private { text.secret() } else { text };
        answers.insert(name, Value::Str(if prompt.unsafe_text { text } else { text.trusted() }));
    }
    Ok(answers)
}

/// `--list-hosts`, `--list-tasks`, `--list-tags`, as Ansible prints them.
fn list(
    args: &PlayArgs,
    project: &Project,
    books: &[Playbook],
    filter: &TagFilter,
) -> Result<u8, CommandError> {
    let compiler = PlayCompiler::printing(&project.shared, filter.clone(), project.limit.clone());
    for book in books {
        display::out(&format!("\nplaybook: {}", book.path));
        for (number, play) in book.plays.iter().enumerate() {
            let vars = Arc::new(PlayVars::new(play));
            let scope = TaskScope::new(&project.shared, &vars, &Arc::from("localhost"), None);
            let hosts =
                compiler.hosts(play, &scope).map_err(|d| CommandError::from_diag(&d, project.look.colour))?;
            let pattern: Vec<String> =
                match render::value(&scope, &play.hosts).unwrap_or_else(|_| play.hosts.clone()) {
                    Value::List(items) => items.iter().map(str_of).collect(),
                    other => vec![str_of(&other)],
                };
            let name = quorate_run::compile::name_of(play, &scope);
            let tags: Vec<&str> = play.keywords.tags.iter().map(Str::as_str).collect();
            let mut text = format!(
                "\n  play #{} ({}): {name}\tTAGS: [{}]",
                number + 1,
                pattern.join(","),
                tags.join(",")
            );
            if args.list_hosts {
                let shown: Vec<String> = pattern.iter().map(|p| format!("'{p}'")).collect();
                text.push_str(&format!(
                    "\n    pattern: [{}]\n    hosts ({}):",
                    shown.join(", "),
                    hosts.len()
                ));
                for host in &hosts {
                    text.push_str(&format!("\n      {host}"));
                }
            }
            let mut effects_by_tag = std::collections::BTreeMap::new();
            let mut all_tags: Vec<String> = tags.iter().map(|tag| (*tag).to_owned()).collect();
            if args.list_tasks || args.list_tags {
                if args.list_tasks {
                    text.push_str("\n    tasks:");
                }
                let host = hosts.first().cloned().unwrap_or_else(|| Arc::from("localhost"));
                let outline = compiler.outline(play, &vars, &host);
                let (shared, vars, by_tag) = (&project.shared, &vars, std::collections::BTreeMap::new());
                let hosts = if hosts.is_empty() { vec![host] } else { hosts.clone() };
                let mut effects = TagEffects { compiler: &compiler, shared, vars, hosts, by_tag };
                for step in steps_of(&outline) {
                    if args.list_tags && !project.shared.options.ansible_mode {
                        effects.add(step, None, 0);
                    }
                    if args.list_tags {
                        all_tags.extend(step.tags.iter().cloned());
                    }
                    if args.list_tasks {
                        let mut tags: Vec<&str> = step.tags.iter().map(String::as_str).collect();
                        tags.sort_unstable();
                        let _ =
                            write!(text, "\n      {}\tTAGS: [{}]", step.title_in_lists(), tags.join(", "));
                    }
                }
                std::mem::forget(outline);
                effects_by_tag = effects.by_tag;
            }
            if args.list_tags {
                all_tags.sort();
                all_tags.dedup();
                text.push_str(&format!("\n      TASK TAGS: [{}]", all_tags.join(", ")));
                for (tag, effects) in effects_by_tag {
                    text.push_str(&format!("\n        {tag}: {}", effects.shown()));
                }
            }
            display::out(&text);
        }
    }
    Ok(status::DONE)
}
