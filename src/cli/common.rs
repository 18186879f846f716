//! Flags and functions that `play`, `run` and other commands share: they load the project and start the run.

mod inputs;
mod inventory;
mod loader_env;
mod output;
mod resolved;

pub use output::start_live_view;
pub(crate) use output::{
    configured_in_python, is_under_runner, minimal_run, run_with_output, run_with_view, silent_run,
    stdout_callback,
};
pub(super) use resolved::{own_inventory, roles_before_installation};

use super::error::CommandError;
use quorate_connect::Pool;
use quorate_inventory::Limit;
use quorate_operations::EtcdRun;
use quorate_playbook::diag::Diag;
use quorate_playbook::settings::Settings;
use quorate_report::{Event, EventSink as _, OutputOptions, display, file};
use quorate_run::Run;
use quorate_value::{Dict, Key};
use quorate_vars::{OwnPlugins, SharedVars};
use resolved::{Caller, Resolved};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use tokio::signal::unix::SignalKind;

/// Flags about hosts, variables and connections.
#[derive(Debug, Clone, Default, clap::Args)]
pub struct CommonArgs {
    /// Inventory: a file, a directory, a script, or `host1,host2,`. Repeatable
    #[arg(short, long, value_name = "INVENTORY", alias = "inventory-file", help_heading = "Hosts")]
    pub inventory: Vec<String>,
    /// Run only on these hosts: patterns, or @file
    #[arg(short, long, value_name = "SUBSET", help_heading = "Hosts")]
    pub limit: Vec<String>,
    /// Set variables: k=v, YAML or JSON, or @file. Repeatable
    #[arg(short, long, value_name = "EXTRA_VARS", help_heading = "Variables")]
    pub extra_vars: Vec<String>,
    /// Vault identity: label@prompt, label@file, or a file. Repeatable
    #[arg(long, value_name = "VAULT_ID", help_heading = "Variables")]
    pub vault_id: Vec<String>,
    /// File (or script) with the vault password. Repeatable
    #[arg(long, value_name = "FILE", alias = "vault-pass-file", help_heading = "Variables")]
    pub vault_password_file: Vec<String>,
    /// Ask for the vault password
    #[arg(short = 'J', long, alias = "ask-vault-password", help_heading = "Variables")]
    pub ask_vault_pass: bool,
    /// Show what would change, without changing anything
    #[arg(short = 'C', long, help_heading = "Run")]
    pub check: bool,
    /// Show differences in files
    #[arg(short = 'D', long, help_heading = "Run")]
    pub diff: bool,
    /// Number of hosts to work on in parallel
    #[arg(short, long, value_name = "FORKS", value_parser = forks, help_heading = "Run")]
    pub forks: Option<usize>,
    /// More detail (repeat for more)
    #[arg(short, long, action = clap::ArgAction::Count, help_heading = "Output")]
    pub verbose: u8,
    /// Remote user
    #[arg(short, long, value_name = "USER", alias = "remote-user", help_heading = "Connection")]
    pub user: Option<String>,
    /// Private key file
    #[arg(long, value_name = "FILE", alias = "key-file", help_heading = "Connection")]
    pub private_key: Option<PathBuf>,
    /// Connection type: ssh, local, docker, podman, kubectl
    #[arg(short, long, value_name = "CONNECTION", help_heading = "Connection")]
    pub connection: Option<String>,
    /// Seconds to wait for a connection
    #[arg(short = 'T', long, value_name = "SECONDS", help_heading = "Connection")]
    pub timeout: Option<u64>,
    /// Additional arguments for ssh
    #[arg(long, value_name = "ARGS", allow_hyphen_values = true, help_heading = "Connection")]
    pub ssh_common_args: Option<String>,
    /// Further arguments for ssh, added after those of --ssh-common-args
    #[arg(long, value_name = "ARGS", allow_hyphen_values = true, help_heading = "Connection")]
    pub ssh_extra_args: Option<String>,
    /// Accepted; has no effect, as files are copied over ssh
    #[arg(long, value_name = "ARGS", allow_hyphen_values = true, hide = true)]
    pub scp_extra_args: Option<String>,
    /// Accepted; has no effect, as files are copied over ssh
    #[arg(long, value_name = "ARGS", allow_hyphen_values = true, hide = true)]
    pub sftp_extra_args: Option<String>,
    /// Ask for the connection password
    #[arg(short = 'k', long, help_heading = "Connection")]
    pub ask_pass: bool,
    /// File with the connection password
    #[arg(long, value_name = "FILE", alias = "conn-pass-file", help_heading = "Connection")]
    pub connection_password_file: Option<PathBuf>,
    /// Run tasks as another user
    #[arg(short = 'b', long = "become", help_heading = "Privilege")]
    pub become_: bool,
    /// User for --become (default: root)
    #[arg(long, value_name = "USER", help_heading = "Privilege")]
    pub become_user: Option<String>,
    /// Privilege escalation method: sudo, su, doas
    #[arg(long, value_name = "METHOD", help_heading = "Privilege")]
    pub become_method: Option<String>,
    /// Ask for the privilege escalation password
    #[arg(short = 'K', long, help_heading = "Privilege")]
    pub ask_become_pass: bool,
    /// File with the privilege escalation password
    #[arg(long, value_name = "FILE", alias = "become-pass-file", help_heading = "Privilege")]
    pub become_password_file: Option<PathBuf>,
    /// Folders with custom modules, separated by `:`. Repeatable
    #[arg(short = 'M', long, value_name = "PATH", help_heading = "Run")]
    pub module_path: Vec<String>,
    /// Ignore cached facts and gather them again
    #[arg(long, help_heading = "Run")]
    pub flush_cache: bool,
    /// `--force-handlers`, which only playbooks have.
    #[arg(skip)]
    pub force_handlers: bool,
    /// Accept a risk that a refusal has named. Repeatable
    #[arg(long, value_name = "WHAT", value_delimiter = ',', help_heading = "Safety")]
    #[arg(value_parser = super::allow::values(quorate_planner::risk::ALL))]
    pub allow: Vec<String>,
    /// Override a guard: `quorum` allows steps that break quorum. The override is printed and recorded
    #[arg(long, value_name = "WHAT", help_heading = "Safety")]
    pub override_guard: Option<String>,
    /// Write an HTML report of the run
    #[arg(long, value_name = "FILE", help_heading = "Output")]
    pub report: Option<PathBuf>,
    /// Write the events of the run as JSON lines
    #[arg(long, value_name = "FILE", help_heading = "Output")]
    pub events: Option<PathBuf>,
    /// Write results as JUnit XML, with a test case for each task on each host
    #[arg(long, value_name = "FILE", help_heading = "Output")]
    pub junit: Option<PathBuf>,
    /// Plain output without the live view, for logs and screen readers
    #[arg(long, help_heading = "Output")]
    pub plain: bool,
    /// No colours
    #[arg(long, help_heading = "Output")]
    pub no_color: bool,
    /// Warn about likely mistakes instead of refusing them, as Ansible does
    #[arg(long, help_heading = "Safety")]
    pub lenient: bool,
    /// What the command works on.
    #[arg(skip)]
    pub subject: Subject,
}

/// What a command works on, which decides what it advises without an inventory.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Subject {
    /// Any hosts, or only the controller.
    #[default]
    Hosts,
    /// A cluster, which `--host` can name, too.
    Cluster,
    /// A cluster of an inventory.
    ClusterOfProject,
}

/// The settings, the inventory, and the options of a command, made from its flags and files.
pub struct Project {
    /// Settings and variables.
    pub shared: Arc<SharedVars>,
    /// `--limit`.
    pub limit: Option<Limit>,
    /// Colours, and the width of the terminal.
    pub look: display::OutputStyle,
    /// Which results the output has, and how detailed it is.
    pub output: OutputOptions,
    /// Inventory sources that could not be read. Only under Ansible's names, and with `--lenient`, is a project with
    /// such sources loaded.
    unread: Vec<quorate_inventory::SourceFailure>,
    /// What the command works on.
    pub(super) subject: Subject,
    /// The vars and inventory plug-ins.
    pub(super) sources_in_python: Arc<quorate_vars::PythonSources>,
}

impl Project {
    /// Fails if hosts or variables are missing because a source could not be read. Called before tasks run.
    pub(super) fn require_whole_inventory(&self) -> Result<(), CommandError> {
        let Some(failure) = self.unread.iter().find(|failure| self.shared.ends_run(failure)) else {
            return Ok(());
        };
        Err(CommandError::start(format!(
            "cannot read the inventory source {}, so nothing was run; correct it, or pass --lenient to run without it",
            failure.source
        )))
    }

    /// Skips the destructors of `self` and `more` when the process ends: freeing the data of a large project takes
    /// longer than listing it. If there are vault passwords, the destructors run, because they wipe them.
    pub(super) fn forget<T>(self, more: T) {
        if self.shared.vault.is_empty() {
            std::mem::forget((self, more));
        }
    }
}

/// Reads settings, inventory, secrets and extra variables.
pub fn project(
    shape: &CommonArgs,
    playbook: Option<&Path>,
    ansible: bool,
    tags: (&[String], &[String]),
) -> Result<Project, CommandError> {
    let caller = if ansible { Caller::Ansible } else { Caller::Quorate };
    let project = load(shape, Resolved::new(shape, playbook, caller, tags)?, &mut Vec::new())?;
    if let Some(playbook) = playbook {
        super::etcd::foreign::adapt_for_playbook(&project, playbook)?;
    }
    Ok(project)
}

/// As [`project`], for commands that only read a project. No program runs, mistakes in the inventory are added to
/// `mistakes` instead of ending the command, and the loader continues after mistakes in playbooks.
pub fn inspect(
    shape: &CommonArgs,
    playbook: Option<&Path>,
    mistakes: &mut Vec<Diag>,
) -> Result<Project, CommandError> {
    load(shape, Resolved::new(shape, playbook, Caller::Inspection, (&[], &[]))?, mistakes)
}

/// Reads the files and asks for the passwords that the settings name.
fn load(
    shape: &CommonArgs,
    mut resolved: Resolved,
    mistakes: &mut Vec<Diag>,
) -> Result<Project, CommandError> {
    let settings = resolved.settings.clone();
    if resolved.is_strict() {
        quorate_playbook::secrets::mask_plain();
    }
    let vault = Arc::new(inputs::vault_secrets(shape, &settings)?);
    let extra = Arc::new(inputs::extra_vars(&shape.extra_vars, &vault, &settings, !resolved.is_strict())?);
    let own = Arc::new(OwnPlugins::new(&settings, &resolved.options.playbook_dir, &resolved.module_dirs));
    let (loaded, sources_in_python) = inventory::load(&mut resolved, &own, &vault, &extra, mistakes)?;
    let Resolved { caller, mut options, limit, look, output, search_paths, .. } = resolved;
    inputs::add_passwords(shape, &settings, &mut options.connection)?;
    quorate_playbook::secrets::show_hosts(
        loaded.inventory.hosts().map(|id| loaded.inventory.host_name(id).as_ref()),
    );
    let vault = Arc::unwrap_or_clone(vault);
    let shared = Arc::new(SharedVars::new(settings, options, loaded.inventory, extra, vault, own));
    let loader = loader_env::loader(&shared, search_paths)?;
    let loader = if caller == Caller::Inspection { loader.keep_going() } else { loader };
    shared.loader.set(Arc::new(loader)).unwrap_or_else(|_| unreachable!("set once"));
    Ok(Project {
        shared,
        limit,
        look,
        output,
        unread: loaded.failures,
        subject: shape.subject,
        sources_in_python,
    })
}

/// The error of a command that needs hosts, if no inventory was given at all.
pub(crate) fn without_inventory(project: &Project) -> Option<String> {
    if !project.shared.options.sources.is_empty() {
        return None;
    }
    let mut near: Vec<PathBuf> = std::fs::read_dir("inventories")
        .into_iter()
        .flatten()
        .flatten()
        .map(|entry| entry.path())
        .filter(|path| path.extension().is_some_and(|ext| ext == "yml" || ext == "yaml" || ext == "ini"))
        .collect();
    near.sort();
    let named = near.first().map_or_else(|| "FILE".to_owned(), |path| path.display().to_string());
    let running = match project.subject {
        Subject::Hosts => {
            return Some(format!(
                "no inventory was given, so there are no hosts; nothing was run\n  pass one with -i {named} (or -i host1,host2,), or set `inventory = {named}` below [defaults] in ansible.cfg for all runs"
            ));
        }
        Subject::Cluster => "add --host HOST, or write its inventory with `quorate import HOST`",
        Subject::ClusterOfProject => "`quorate import HOST` writes its inventory; --host is not enough here",
    };
    Some(format!(
        "no inventory was given, so there is no cluster; nothing was run\n  for a running cluster: {running}\n  \
         for a new cluster: `quorate init` creates a project\n  for an inventory that exists: add -i {named}"
    ))
}

/// Whether the implicit localhost is the only host. If it is, prints Ansible's warning, unless `pattern` is localhost.
pub(super) fn only_localhost(project: &Project, pattern: &str) -> bool {
    let inventory = project.shared.inventory();
    if inventory.hosts().any(|id| !inventory.host(id).is_implicit()) {
        return false;
    }
    if project.shared.settings.flag("LOCALHOST_WARNING")
        && !matches!(pattern, "localhost" | "127.0.0.1" | "::1")
    {
        display::warning(
            "provided hosts list is empty, only localhost is available. Note that the implicit localhost does not match 'all'",
        );
    }
    true
}

/// Masks the values of host variables that are named like passwords, for commands that show variables and run nothing.
pub fn mask_variables(project: &Project) {
    let inventory = project.shared.inventory();
    for vars in inventory.hosts().filter_map(|host| inventory.host_vars(host).ok()) {
        quorate_playbook::secrets::register_named(&vars);
    }
}

/// The output of `--version` of Ansible's programs, without the lines about Python. Roles read the version of Jinja2,
/// so it has the one whose language the template engine implements.
pub(crate) fn about(name: &str, settings: &Settings) -> String {
    let file =
        settings.config_file.as_ref().map_or_else(|| "None".to_owned(), |file| file.display().to_string());
    let modules = settings.paths("DEFAULT_MODULE_PATH");
    let modules: Vec<String> = modules.iter().map(|path| format!("'{}'", path.display())).collect();
    let program = std::env::current_exe().unwrap_or_default();
    format!(
        "{}\n  config file = {file}\n  configured module search path = [{}]\n  ansible collection location = {}\n  executable location = {}\n  jinja version = 3.1.6\n  quorate version = {}",
        super::core_version(name, settings.release),
        modules.join(", "),
        settings.text("COLLECTIONS_PATHS"),
        program.display(),
        env!("CARGO_PKG_VERSION"),
    )
}

/// Why a text is not a value of `--forks`.
#[derive(Debug, thiserror::Error)]
enum ForksError {
    #[error("The number of processes (--forks) must be >= 1")]
    Zero,
    #[error("expected a whole number")]
    NotANumber,
}

fn forks(text: &str) -> Result<usize, ForksError> {
    match text.parse() {
        Ok(0) => Err(ForksError::Zero),
        Ok(forks) => Ok(forks),
        Err(_) => Err(ForksError::NotANumber),
    }
}

/// Creates the connections, which are configured by the settings for control sockets of ssh.
fn pool(settings: &Settings) -> Pool {
    let control = settings
        .some("SSH_CONTROL_PATH_DIR")
        .map_or_else(|| quorate_playbook::home().join(".cache/quorate/cp"), PathBuf::from);
    Pool::new(control, persist_seconds(settings.text("ANSIBLE_SSH_ARGS")))
}

fn new_run(project: &Project, reader: Box<dyn FnMut(Event) + Send>) -> EtcdRun {
    quorate_planner::command::address(Arc::new(super::shell_user::ShellUser::of(&project.shared)));
    EtcdRun::new(project.shared.clone(), pool(&project.shared.settings), reader)
}

/// For other programs: a run with the output that the project has chosen.
pub fn start(project: &Project) -> Arc<Run> {
    run_with_output(project).run
}

/// The same without output.
pub fn start_silent(project: &Project) -> Arc<Run> {
    silent_run(project).run
}

/// The same with the output of ad-hoc commands.
pub fn start_minimal(project: &Project, one_line: bool, tree: Option<&str>) -> Arc<Run> {
    minimal_run(project, one_line, tree).run
}

/// Loads a playbook. The errors are diagnostics as Quorate's own commands print them.
pub fn plays(project: &Project, path: &Path) -> Result<Vec<quorate_playbook::playbook::Play>, CommandError> {
    let failed = |diags: Vec<Diag>| {
        CommandError::from_diags(super::status::DOES_NOT_COMPILE, &diags, project.look.colour)
    };
    project.shared.loader().playbook(path).map_err(failed)
}

/// The tokio runtime of a run.
pub fn runtime() -> Result<tokio::runtime::Runtime, CommandError> {
    tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .thread_stack_size(4 * 1024 * 1024)
        .build()
        .map_err(|e| CommandError::start(format!("cannot start: {e}")))
}

/// Shows each event of a run to `read`, before the output gets it.
pub(super) fn add_reader(run: &Run, mut read: impl FnMut(&Event) + Send + 'static) {
    let mut events = run.events.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
    let mut output = std::mem::replace(&mut *events, Box::new(|_| ()));
    *events = Box::new(move |event| {
        read(&event);
        output(event);
    });
}

/// The record of a run, and the files of `--report` and `--junit`.
pub struct Recording {
    record: Arc<Mutex<quorate_report::record::RunRecord>>,
    /// Opened before the run begins, so that a file that cannot be written is an error at the start.
    report: Option<std::fs::File>,
    junit: Option<std::fs::File>,
}

/// Records the events of a run if `--report`, `--events` or `--junit` is set. Opens the files before the run begins, so
/// that a file that cannot be written is an error at the start.
pub fn record(run: &Run, shape: &CommonArgs) -> Result<Option<Recording>, CommandError> {
    if shape.report.is_none() && shape.events.is_none() && shape.junit.is_none() {
        return Ok(None);
    }
    collect(run, shape).map(Some)
}

/// As [`record`], also if none of the options is set.
pub fn collect(run: &Run, shape: &CommonArgs) -> Result<Recording, CommandError> {
    let create = |path: &PathBuf| {
        file::open(path, file::IfExists::Replace).map_err(|e| {
            CommandError::start(format!(
                "cannot write {}: {}",
                path.display(),
                quorate_playbook::os::plain_io(&e)
            ))
        })
    };
    let lines = shape.events.as_ref().map(&create).transpose()?;
    let report = shape.report.as_ref().map(&create).transpose()?;
    let junit = shape.junit.as_ref().map(&create).transpose()?;
    let mut recorder =
        quorate_report::record::Recorder::new(run.clock.get_or_init(Arc::default).clone(), lines);
    let record = recorder.record.clone();
    let mut events = run.events.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
    let mut before = std::mem::replace(&mut *events, Box::new(|_| ()));
    *events = Box::new(move |event| {
        let event = event.sanitize();
        recorder.event(&event);
        before(event);
    });
    Ok(Recording { record, report, junit })
}

impl Recording {
    /// A copy of what was recorded so far.
    pub fn record(&self) -> quorate_report::record::RunRecord {
        self.record.lock().unwrap_or_else(std::sync::PoisonError::into_inner).clone()
    }

    /// Whether an HTML report is written. Only then is the data for [`Recording::add_context`] worth its cost.
    pub fn reports(&self) -> bool {
        self.report.is_some()
    }

    /// Adds what the report shows besides the run: the previous run, and where the values of variables come from.
    pub fn add_context(
        &self,
        earlier: Option<quorate_report::record::EarlierRun>,
        origins: Vec<quorate_report::record::Origin>,
    ) {
        let mut record = self.record.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
        (record.earlier, record.origins) = (earlier, origins);
    }

    /// Adds what the run has destroyed, which the report says first.
    pub(crate) fn add_losses(&self, losses: &[String]) {
        self.record.lock().unwrap_or_else(std::sync::PoisonError::into_inner).losses = losses.to_vec();
    }

    /// Writes the HTML report and the JUnit file.
    pub fn finish(&self, command: &str) {
        let record = self.record();
        let write = |place: &'static str, mut file: &std::fs::File, text: String| {
            let text = quorate_playbook::secrets::scrub_own(&text);
            quorate_report::delivery::note(place, &std::io::Write::write_all(&mut file, text.as_bytes()));
        };
        if let Some(junit) = &self.junit {
            write("the file of --junit", junit, quorate_report::junit::page(&record));
        }
        if let Some(report) = &self.report {
            write("the file of --report", report, quorate_report::html::page(&record, command));
        }
    }
}

impl CommonArgs {
    /// The same for a run of this playbook. A built-in one works on a cluster.
    pub(super) fn for_playbook(self, playbook: &Path) -> Self {
        let is_for_cluster =
            self.subject == Subject::Hosts && !self.lenient && quorate_vars::shipped::contains(playbook);
        Self { subject: if is_for_cluster { Subject::ClusterOfProject } else { self.subject }, ..self }
    }

    /// The flags as the report shows them. Values of variables are omitted, because some are secrets.
    pub fn shown(&self) -> String {
        let mut out = String::new();
        for source in &self.inventory {
            out.push_str(&format!(" -i {source}"));
        }
        for limit in &self.limit {
            out.push_str(&format!(" -l {limit}"));
        }
        for extra in &self.extra_vars {
            out.push_str(&format!(" -e {}", without_value(extra)));
        }
        for (set, flag) in [(self.check, " -C"), (self.diff, " -D"), (self.become_, " -b")] {
            if set {
                out.push_str(flag);
            }
        }
        out
    }

    /// A command line of Quorate with these options, without the values of `-e`, which may be secret, and the passwords in URLs.
    pub(crate) fn without_values(&self, words: &[String]) -> String {
        let shown = |word: &String| {
            let extras = self.extra_vars.iter().filter(|extra| !extra.is_empty());
            let cuts = extras.filter_map(|extra| Some((word.strip_suffix(extra.as_str())?, extra)));
            cuts.min_by_key(|(option, _)| option.len())
                .map_or_else(|| word.clone(), |(option, extra)| format!("{option}{}", without_value(extra)))
        };
        let line = words.iter().map(shown).collect::<Vec<_>>().join(" ");
        format!("quorate {}", quorate_playbook::secrets::without_passwords(&line))
    }
}

fn without_value(extra: &str) -> String {
    match extra.split_once('=') {
        _ if extra.starts_with('@') => extra.to_owned(),
        Some((name, _)) if !name.contains(['{', ' ']) => format!("{name}=…"),
        _ => "…".to_owned(),
    }
}

/// The value of `ControlPersist` in the arguments for ssh, in seconds. The default is 60.
fn persist_seconds(args: &str) -> u64 {
    let text =
        args.split("ControlPersist=").nth(1).and_then(|rest| rest.split_whitespace().next()).unwrap_or("60s");
    let digits: String = text.chars().take_while(char::is_ascii_digit).collect();
    let number: u64 = digits.parse().unwrap_or(60);
    match text[digits.len()..].chars().next() {
        Some('m') => number * 60,
        Some('h') => number * 3600,
        _ => number,
    }
}

/// A closed terminal and `timeout` send their signal twice within this time.
const ECHO: std::time::Duration = std::time::Duration::from_secs(1);

/// Waits for a signal that ends a run. One that was ignored when the program started, as under `nohup`, stays so.
fn ending_signal(kind: SignalKind) -> impl AsyncFnMut() {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask =
        status.lines().find_map(|line| u64::from_str_radix(line.strip_prefix("SigIgn:")?.trim(), 16).ok());
    let is_ignored = mask.is_some_and(|mask| mask >> (kind.as_raw_value() - 1) & 1 == 1);
    let mut stream = if is_ignored { None } else { tokio::signal::unix::signal(kind).ok() };
    async move || match &mut stream {
        Some(stream) => drop(stream.recv().await),
        None => std::future::pending().await,
    }
}

/// Handles Ctrl-C, SIGTERM and SIGHUP: the first one lets the running tasks finish, the second one stops the program at
/// once. Under Ansible's names, the first one stops it at once.
pub fn watch_interrupts(run: &Arc<Run>) {
    let run = run.clone();
    // a separate thread, because templates may keep all threads of the runtime busy
    let watch = move || {
        let Ok(runtime) = tokio::runtime::Builder::new_current_thread().enable_all().build() else { return };
        runtime.block_on(async {
            let Ok(mut interrupt) = tokio::signal::unix::signal(SignalKind::interrupt()) else { return };
            let (mut terminate, mut hangup) =
                (ending_signal(SignalKind::terminate()), ending_signal(SignalKind::hangup()));
            let mut first = None;
            loop {
                let kind = tokio::select! {
                    _ = interrupt.recv() => SignalKind::interrupt(),
                    () = terminate() => SignalKind::terminate(),
                    () = hangup() => SignalKind::hangup(),
                };
                let is_key = kind == SignalKind::interrupt();
                // a lost terminal is no request to hurry
                if !is_key
                    && first.is_some_and(|at: std::time::Instant| {
                        kind == SignalKind::hangup() || at.elapsed() < ECHO
                    })
                {
                    continue;
                }
                first.get_or_insert_with(std::time::Instant::now);

                let before = run.interrupt();
                if before == 0 && !run.shared.options.ansible_mode {
                    let how = if is_key { "press Ctrl-C again" } else { "send SIGTERM" };
                    display::err(&format!("\nfinishing the running tasks ({how} to stop at once)"));
                    continue;
                }
                // tasks that end with this process have not failed, so nothing is printed after this message
                let pauses = run.supervisor.left_open().into_iter().map(|it| format!("\nWARNING: {it}"));
                let words = match run.journal.get() {
                    _ if run.shared.options.ansible_mode => "[ERROR]: User interrupted execution".to_owned(),
                    Some(journal) => {
                        format!("\ninterrupted; resume with `quorate play --resume {}`", journal.id)
                    }
                    None => "\nstopped; run the same command again to continue".to_owned(),
                };
                display::last_words(&std::iter::once(words).chain(pauses).collect::<String>());
                quorate_playbook::os::end_now();
                if let Some(journal) = run.journal.get() {
                    journal.end(super::status::INTERRUPTED, true, &quorate_report::Recap::default());
                }
                // twice, because a process may have been starting during the first pass
                for _ in 0..2 {
                    end_children();
                    std::thread::sleep(std::time::Duration::from_millis(30));
                }
                // ansible-core dies of these two, which a shell reports with this status
                let is_fatal = !is_key && run.shared.options.ansible_mode;
                let status =
                    if is_fatal { 128 + kind.as_raw_value() } else { super::status::INTERRUPTED.into() };
                super::outcome::print(super::status::INTERRUPTED);
                #[expect(clippy::exit, reason = "an interrupt means at once")]
                std::process::exit(status);
            }
        });
    };
    std::thread::spawn(watch);
}

/// Sends SIGTERM to all descendants of this process, so that no module, lookup or connection outlives it. Only a package
/// manager is left to finish.
fn end_children() {
    use rustix::process::{Pid, Signal, kill_process};
    let mut parents = vec![std::process::id()];
    // find all of them first: a process whose parent has ended gets another parent
    let mut found = Vec::new();
    while let Some(parent) = parents.pop() {
        let tasks =
            std::fs::read_dir(format!("/proc/{parent}/task")).into_iter().flatten().filter_map(Result::ok);
        for task in tasks {
            let text = std::fs::read_to_string(task.path().join("children")).unwrap_or_default();
            for pid in text.split_whitespace().filter_map(|word| word.parse::<i32>().ok()) {
                if quorate_system::process::must_finish(pid.unsigned_abs()) {
                    continue;
                }
                parents.push(pid.unsigned_abs());
                found.extend(Pid::from_raw(pid));
            }
        }
    }
    for pid in found {
        kill_process(pid, Signal::TERM).ok();
    }
}

/// The keys of a mapping that are strings.
pub fn names(dict: &Dict) -> Vec<String> {
    dict.keys().filter_map(Key::as_str).map(str::to_owned).collect()
}
