//! The interface of modules: what a module gets and what it returns.
//!
//! In: a [`Job`]. Out: a result in Ansible's format ([`run`], [`run_local`]), with masked secrets, `invocation`, and
//! the attributes of the file in `path` or `dest`.
//!
//! **Invariant:** no value of a secret parameter is in a result, unless the task requested it ([`Ctx::reveal`]); text
//! that repeats a value marked as secret is marked, too.
//!
//! Not here: frames and threads (`quorate_helper`), the modules themselves (`quorate_ansible`, `quorate_member`).

pub mod args;
pub mod catalogue;
mod content;
pub mod detached;
pub mod files;
mod kind;
pub mod newer;
pub(crate) mod outcome;
pub mod regex;
pub mod spec;

pub use content::Spool;
pub use content::{ContentError, ContentProvider, FileContent, NoContent, SeekRead};
pub use kind::{FAILURE_KIND, FailureKind};
pub use outcome::{Diff, Failure, Outcome, add_lines};

use crate::args::{Args, CheckedOn};
use crate::spec::{CheckSupport, Spec};
use quorate_protocol::{Hash, Job, NOT_RUN};
use quorate_system::folder;
use quorate_system::process::{Cancel, Command, CommandFailure, Output};
use quorate_value::{Dict, Str, Value, dict};
use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

/// A module: a parameter table and a function. The function reads the host's state, decides what to change, and changes
/// it; in check mode it does everything except the last step.
pub trait Module: Sync {
    /// The module's name, parameters, rules and documentation.
    fn spec(&self) -> &'static Spec;

    /// Whether it reads a file, changes a part of it, and writes it back. Such modules take turns, since the tasks that several
    /// hosts delegate to one arrive at the same moment, and would undo each other's changes.
    fn edits_a_file(&self) -> bool {
        false
    }

    /// Runs the module with checked arguments.
    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure>;
}

/// The default of [`Ctx::largest_diff`], in bytes; the same as ansible-core's `MAX_FILE_SIZE_FOR_DIFF`.
const LARGEST_DIFF: u64 = 104_448;

/// What a module can use in addition to its arguments.
pub struct Ctx {
    /// Check mode: the module must not change anything.
    pub check: bool,
    /// Whether check mode stands in for a real run, and has to give its result ([`Job::is_tentative`]).
    pub is_tentative: bool,
    /// Diff mode: the result should contain differences.
    pub diff: bool,
    /// The largest file that is shown in a difference, in bytes.
    pub largest_diff: u64,
    /// The task's `no_log`.
    pub no_log: bool,
    /// The number of `-v` options.
    pub verbosity: u8,
    /// The module's name as written in the task.
    pub module: String,
    /// The task's `environment`.
    pub environment: Vec<(String, String)>,
    /// The default working directory of programs.
    pub cwd: Option<String>,
    /// Set when the job is cancelled.
    pub cancel: Cancel,
    resolved: Mutex<Dict>,
    revealed: Mutex<Dict>,
    temporary: Option<String>,
    python: Option<String>,
    provider: Arc<dyn ContentProvider>,
    inline: Vec<quorate_protocol::Content>,
}

impl Ctx {
    /// Returns content by its hash. If it was not sent with the job, this requests it from the controller and waits.
    pub fn content(&self, hash: &Hash) -> Result<FileContent, Failure> {
        self.content_or_fetch(hash, || self.provider.fetch(hash, &self.cancel))
    }

    /// Like [`Ctx::content`], but large content is written to a file at `path` if possible, so that the module can move
    /// it to its destination instead of copying it.
    pub fn content_at(&self, hash: &Hash, path: &Path) -> Result<FileContent, Failure> {
        self.content_or_fetch(hash, || self.provider.fetch_at(hash, path, &self.cancel))
    }

    fn content_or_fetch(
        &self,
        hash: &Hash,
        fetch: impl FnOnce() -> Result<FileContent, ContentError>,
    ) -> Result<FileContent, Failure> {
        if let Some(content) = self.inline.iter().find(|content| content.hash == *hash) {
            return Ok(FileContent::Memory(Arc::from(content.data.as_slice())));
        }
        fetch().map_err(|why| {
            Failure::new(format!("could not get the data of this task from the controller: {why}"))
        })
    }

    /// Requests content that the module will need soon, without waiting for it. A hash must be listed once for each
    /// time that the module will fetch it.
    pub fn request_ahead(&self, hashes: &[Hash]) {
        let missing: Vec<Hash> = hashes
            .iter()
            .filter(|hash| !self.inline.iter().any(|content| content.hash == **hash))
            .copied()
            .collect();
        self.provider.request_ahead(&missing);
    }

    /// Records the resolved value of an argument, for `invocation` in the result.
    pub fn record_resolved(&self, name: &str, value: impl Into<Value>) {
        self.resolved.lock().unwrap_or_else(PoisonError::into_inner).insert(name, value);
    }

    /// Adds an entry to the result that is not masked even if it repeats a secret argument: the task requested it.
    pub fn reveal(&self, name: &str, value: impl Into<Value>) {
        self.revealed.lock().unwrap_or_else(PoisonError::into_inner).insert(name, value);
    }

    /// The command line of the Python that ansible-core would use: the configured one, or else the newest that it
    /// supports. The task's `PATH` has no part in the search.
    pub fn python(&self) -> Option<Vec<String>> {
        if let Some(line) = &self.python {
            let mut words = quorate_system::shlex::split(line).ok()?;
            let program = words.first_mut()?;
            *program = self.checked_on().expand_path(program);
            return Some(words);
        }
        let numbered = (8..=13).rev().map(|minor| format!("python3.{minor}"));
        let mut names = numbered.chain(["/usr/bin/python3", "python3", "python"].map(str::to_owned));
        names.find_map(|name| quorate_system::process::which(&name, &[])).map(|path| vec![path])
    }

    /// `remote_tmp`, if it is set and this user can use it safely: it may be meant for another user of the host. If it does
    /// not exist, it is created with mode 0700.
    pub fn remote_tmp(&self) -> Option<PathBuf> {
        use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _};
        let path = PathBuf::from(self.checked_on().expand_path(self.temporary.as_ref()?));
        let path = std::path::absolute(path).ok()?;
        let is_usable = |folder: &Path| {
            folder.metadata().is_ok_and(|about| {
                let is_protected = about.mode() & 0o002 == 0 || about.mode() & 0o1000 != 0;
                is_protected && [0, rustix::process::geteuid().as_raw()].contains(&about.uid())
            }) && rustix::fs::access(folder, rustix::fs::Access::WRITE_OK).is_ok()
        };
        path.ancestors().find(|folder| folder.exists()).filter(|folder| is_usable(folder))?;
        std::fs::DirBuilder::new().recursive(true).mode(0o700).create(&path).ok()?;
        is_usable(&path).then_some(path)
    }

    /// The directory for temporary files. If it does not exist, it is created with mode 0700.
    pub fn temporary_directory(&self) -> Result<PathBuf, Failure> {
        let path = self.remote_tmp().unwrap_or_else(std::env::temp_dir);
        if !path.is_dir() {
            use std::os::unix::fs::DirBuilderExt as _;
            std::fs::DirBuilder::new().recursive(true).mode(0o700).create(&path).map_err(|error| {
                crate::files::io_failure("could not create", &path.to_string_lossy(), &error)
            })?;
        }
        Ok(path)
    }

    /// The place for conversions of arguments: this host, with the task's environment.
    pub fn checked_on(&self) -> CheckedOn<'_> {
        CheckedOn::Host(&self.environment)
    }

    /// An environment variable as the programs of this job get it.
    pub fn env(&self, name: &str) -> Option<String> {
        self.checked_on().var(name)
    }

    /// Creates a command with the job's environment and working directory. Run it with [`Ctx::run`].
    pub fn command<I, S>(&self, argv: I) -> Command
    where
        I: IntoIterator<Item = S>,
        S: Into<std::ffi::OsString>,
    {
        let command = Command::new(argv).envs(&self.environment);
        match &self.cwd {
            Some(directory) => command.directory(directory),
            None => command,
        }
    }

    /// Runs a program. The exit status does not matter; it is a failure if the program cannot be started, its output is
    /// too large, or the job is cancelled.
    pub fn run(&self, command: &Command) -> Result<Output, Failure> {
        command.run(&self.cancel).map_err(|error| match error {
            CommandFailure::Cancelled => Failure::new("cancelled"),
            error @ CommandFailure::TooMuch { rc, .. } => {
                Failure::new(error.to_string()).with("cmd", command.display()).with("rc", rc)
            }
            error => Failure::new("Error executing command.")
                .with("rc", 2i64)
                .with("cmd", command.display())
                .with("stdout", "")
                .with("stderr", "")
                .cause(format!("{error}: b'{}'", command.display().split(' ').next().unwrap_or_default())),
        })
    }

    /// Runs a program that must succeed. If its exit status is not 0, the failure has the message `msg`.
    pub fn run_ok(&self, command: &Command, msg: &str) -> Result<Output, Failure> {
        let output = self.run(command)?;
        if output.ok() { Ok(output) } else { Err(Failure::of_command(msg, &output)) }
    }

    /// The path of a program, or a failure with its name if it is not installed.
    pub fn program(&self, name: &str) -> Result<String, Failure> {
        quorate_system::process::which(name, &self.environment).ok_or_else(|| {
            let mut path = self.env("PATH").unwrap_or_default();
            for more in ["/sbin", "/usr/sbin", "/usr/local/sbin"] {
                if !path.split(':').any(|one| one == more) {
                    path.push(':');
                    path.push_str(more);
                }
            }
            Failure::new(format!("Failed to find required executable \"{name}\" in paths: {path}"))
        })
    }

    /// The path of a program, if it is installed.
    pub fn which(&self, name: &str) -> Option<String> {
        quorate_system::process::which(name, &self.environment)
    }

    /// Ends a tentative job, which the controller then sends again. Called where a real run does something that check
    /// mode does not report as a change, and before slow work that predicts a change.
    pub fn end_if_tentative(&self) -> Result<(), Failure> {
        if self.is_tentative { Err(Failure::new("this needs a real run")) } else { Ok(()) }
    }

    /// Returns a failure if the job was cancelled. Long loops call this regularly.
    pub fn check_cancelled(&self) -> Result<(), Failure> {
        if self.cancel.is_cancelled() { Err(Failure::new("cancelled")) } else { Ok(()) }
    }

    /// Sleeps. Returns early with a failure if the job is cancelled.
    pub fn sleep(&self, time: std::time::Duration) -> Result<(), Failure> {
        let until = quorate_system::clock::deadline(time);
        loop {
            self.check_cancelled()?;
            let left = until.saturating_duration_since(std::time::Instant::now());
            if left.is_zero() {
                return Ok(());
            }
            std::thread::sleep(left.min(std::time::Duration::from_millis(50)));
        }
    }
}

/// The error if a module panicked.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the module `{module}` has a bug: {message}")]
pub struct Panicked {
    /// The module's name.
    pub module: String,
    /// The panic message.
    pub message: String,
}

/// Runs a job in this process, for `connection: local`.
pub fn run_local(job: &Job, provider: Arc<dyn ContentProvider>, cancel: &Cancel) -> Result<Dict, Panicked> {
    run(job.clone(), provider, cancel).map(|mut result| {
        add_lines(&mut result);
        result
    })
}

/// Runs a job and returns its result. Stores the result on the host if [`Job::keep`] is set.
pub fn run(job: Job, provider: Arc<dyn ContentProvider>, cancel: &Cancel) -> Result<Dict, Panicked> {
    if !job.is_tentative {
        return run_and_store(job, provider, cancel);
    }
    let not_run = || dict! {NOT_RUN => true};
    if !can_be_tentative(&job) {
        return Ok(not_run());
    }

    // the controller may discard the result, so a resumed run must not find it
    let result = run_and_store(Job { check: true, keep: None, ..job }, provider, cancel)?;
    Ok(if is_unchanged(&result) { result } else { not_run() })
}

/// Whether the job's module can find out that it has nothing to do, without changing anything.
pub fn can_be_tentative(job: &Job) -> bool {
    catalogue::find(&job.module).is_some_and(|module| module.spec().check == CheckSupport::Exact)
}

/// Whether a module has succeeded without a change.
pub fn is_unchanged(result: &Dict) -> bool {
    !["changed", "failed"].iter().any(|key| result.get(key).is_some_and(Value::is_truthy))
}

fn run_and_store(
    mut job: Job,
    provider: Arc<dyn ContentProvider>,
    cancel: &Cancel,
) -> Result<Dict, Panicked> {
    let module = job.module.clone();
    let keep = job.keep.take();
    if let Some(keep) = &keep {
        quorate_protocol::result_store::store_start(keep);
    }
    let directory = job.cwd.clone().filter(|_| job.async_.is_none());
    // the process of an `async` job watches by itself
    let watch = if job.check || job.async_.is_some() { None } else { job.watch.take() };
    let ended = catch_unwind(AssertUnwindSafe(|| {
        let after = watch.map(|request| catalogue::watch(&request, !can_be_tentative(&job)));
        let mut result = match &directory {
            Some(directory) => {
                folder::within(Path::new(directory), |place| run_in_directory(place, job, provider, cancel))
            }
            None => run_job(job, provider, cancel),
        };
        if let Some(after) = after {
            after(&mut result);
        }
        result
    }));
    let ended = ended.map(|result| {
        let result = Value::dict(result);
        if result.is_too_large() {
            return too_large().into_result();
        }
        result.as_dict().cloned().unwrap_or_default()
    });
    if let (Some(keep), Ok(result)) = (&keep, &ended) {
        quorate_protocol::result_store::store_end(keep, result);
    }
    ended.map_err(|panic| {
        let message = panic
            .downcast_ref::<String>()
            .cloned()
            .or_else(|| panic.downcast_ref::<&str>().map(|&text| text.to_owned()))
            .unwrap_or_else(|| "no message".into());
        Panicked { module, message }
    })
}

/// The failure of a task whose result has too many values.
pub fn too_large() -> Failure {
    let most = quorate_value::MAX_VALUES / 1_000_000;
    Failure::new(format!("the result of this task has more than {most} million values, which is the maximum"))
}

/// Runs a job with a working directory. `place` says whether the current thread could enter it.
fn run_in_directory(
    place: folder::WorkingDirectory,
    mut job: Job,
    provider: Arc<dyn ContentProvider>,
    cancel: &Cancel,
) -> Dict {
    match (place, catalogue::find(&job.module)) {
        (folder::WorkingDirectory::Elsewhere, Some(module)) => {
            let directory = job.cwd.clone().unwrap_or_default();
            args::make_paths_absolute(module.spec(), &mut job.args, Path::new(&directory));
        }
        // programs start in the thread's working directory
        _ => job.cwd = None,
    }
    run_job(job, provider, cancel)
}

/// Held by the module that [edits a file](Module::edits_a_file).
static EDITING: Mutex<()> = Mutex::new(());

fn run_job(job: Job, provider: Arc<dyn ContentProvider>, cancel: &Cancel) -> Dict {
    let Some(module) = catalogue::internal(&job.module).or_else(|| catalogue::find(&job.module)) else {
        let hint = catalogue::nearest(&job.module).map(|name| format!("did you mean `{name}`?"));
        let mut result = Failure::new(format!("The module {} was not found.", job.module)).into_result();
        if let Some(hint) = hint {
            result.insert("hint", hint);
        }
        return result;
    };
    if job.async_.is_some() {
        return detached::start(job, &provider, cancel);
    }
    let spec = module.spec();
    let mut job = job;
    if spec.files
        && !job.args.contains_key("unsafe_writes")
        && let Some(wanted) = CheckedOn::Host(&job.environment).var("ANSIBLE_UNSAFE_WRITES")
        && Value::from(wanted).to_bool_loose() == Some(true)
    {
        job.args.insert("unsafe_writes", true);
    }
    let checked = args::check(spec, &job.module, &job.args, CheckedOn::Host(&job.environment));
    let mut invocation = invocation(&checked);
    let mut marked = BTreeSet::new();
    collect_marked(&Value::dict(job.args), &mut marked);
    collect_expanded(&checked.args, &mut marked);
    let mut revealed = Dict::new();
    let mut result = if let Some(complaint) = &checked.error {
        let mut failure = Failure::new(complaint.msg.clone());
        if let Some(hint) = &complaint.hint {
            failure = failure.with("hint", hint.as_str());
        }
        match complaint.kind {
            Some(kind) => failure.of_kind(kind),
            None => failure,
        }
        .into_result()
    } else if job.check && spec.check == CheckSupport::None {
        dict! {
            "changed" => false,
            "failed" => false,
            "skipped" => true,
            "msg" => format!("remote module ({}) does not support check mode", job.module),
        }
    } else {
        let _turn = module.edits_a_file().then(|| EDITING.lock().unwrap_or_else(PoisonError::into_inner));
        let ctx = Ctx {
            check: job.check,
            is_tentative: job.is_tentative,
            diff: job.diff,
            no_log: job.no_log,
            largest_diff: job.largest_diff.unwrap_or(LARGEST_DIFF),
            verbosity: job.verbosity,
            module: job.module,
            environment: job.environment,
            cwd: job.cwd,
            cancel: cancel.clone(),
            resolved: Mutex::default(),
            revealed: Mutex::default(),
            temporary: job.tmp,
            python: job.python,
            provider,
            inline: job.content,
        };
        let result = match module.run(&Args::new(checked.args.clone(), spec), &ctx) {
            Ok(outcome) => outcome.into_result(),
            Err(failure) => failure.into_result(),
        };
        revealed = ctx.revealed.into_inner().unwrap_or_else(PoisonError::into_inner);
        let resolved = ctx.resolved.into_inner().unwrap_or_else(PoisonError::into_inner);
        if let (Value::Dict(entries), false) = (&mut invocation, resolved.is_empty()) {
            Arc::make_mut(entries).extend(resolved);
        }
        result
    };
    let path = result.get("path").or(result.get("dest")).and_then(Value::as_str).map(str::to_owned);
    let plain = result.remove(outcome::PLAIN).is_some() || spec.any_params;
    if let Some(path) = path.filter(|_| !plain) {
        crate::files::describe(&path, &mut result);
    }
    add_all(&mut result, "warnings", checked.warnings.iter().map(Value::from));
    add_all(&mut result, "deprecations", checked.deprecations.iter().cloned());
    let mut result = mask(Value::dict(result), &checked.secrets, &marked);
    if let (Value::Dict(entries), false) = (&mut result, revealed.is_empty()) {
        Arc::make_mut(entries).extend(revealed);
    }
    if let Value::Dict(entries) = &mut result
        && !entries.contains_key("invocation")
    {
        Arc::make_mut(entries).insert("invocation", Value::from(dict! {"module_args" => invocation}));
    }
    match result {
        Value::Dict(entries) => Arc::unwrap_or_clone(entries),
        _ => Dict::new(),
    }
}

/// Appends to a list in a result.
pub fn add_all(result: &mut Dict, key: &str, items: impl Iterator<Item = Value>) {
    let mut all: Vec<Value> = result.get(key).and_then(Value::as_list).unwrap_or_default().to_vec();
    all.extend(items);
    if !all.is_empty() {
        result.insert(key, all);
    }
}

/// The arguments for `invocation` in the result, with masked secrets.
fn invocation(checked: &args::CheckedArgs) -> Value {
    let hidden = "VALUE_SPECIFIED_IN_NO_LOG_PARAMETER";
    let mut shown = Dict::new();
    for (name, value) in &checked.args {
        if name.as_str().is_some_and(|name| checked.hidden.contains(name)) {
            continue;
        }
        let secret =
            name.as_str().is_some_and(|name| checked.secret_names.contains(name)) && !value.is_null();
        shown.insert(name.clone(), if secret { Value::from(hidden) } else { value.clone() });
    }
    mask(Value::dict(shown), &checked.secrets, &BTreeSet::new())
}

/// Collects the strings that are marked as secret, except those of one or two bytes.
fn collect_marked(value: &Value, into: &mut BTreeSet<String>) {
    match value {
        Value::Str(text) if text.is_secret() && text.len() > 2 => {
            into.insert(text.as_str().to_owned());
        }
        Value::List(items) => items.iter().for_each(|item| collect_marked(item, into)),
        Value::Dict(entries) => entries.values().for_each(|item| collect_marked(item, into)),
        _ => {}
    }
}

/// Adds secret arguments that the task does not contain in this form, such as paths with an expanded `~`.
fn collect_expanded(checked: &Dict, marked: &mut BTreeSet<String>) {
    let mut changed = BTreeSet::new();
    checked.values().for_each(|value| collect_marked(value, &mut changed));
    // parts of a secret are not marked alone: many are common words
    changed.retain(|text| !marked.iter().any(|whole| whole.contains(text.as_str())));
    marked.append(&mut changed);
}

/// Masks the values of secret parameters (`hidden`) as ansible-core does, and marks text as secret if it contains one
/// of `marked`.
fn mask(value: Value, hidden: &BTreeSet<String>, marked: &BTreeSet<String>) -> Value {
    if hidden.is_empty() && marked.is_empty() {
        return value;
    }
    match value {
        Value::Str(text) => Value::Str(mask_text(text, hidden, marked)),
        Value::Int(_) | Value::Float(_) | Value::Big(_)
            if hidden.contains(&quorate_value::str_of(&value)) =>
        {
            Value::from("VALUE_SPECIFIED_IN_NO_LOG_PARAMETER")
        }
        Value::List(items) => {
            Value::list(items.iter().map(|item| mask(item.clone(), hidden, marked)).collect::<Vec<_>>())
        }
        Value::Dict(entries) => Value::dict(
            entries.iter().map(|(key, item)| (key.clone(), mask(item.clone(), hidden, marked))).collect(),
        ),
        other => other,
    }
}

fn mask_text(text: Str, hidden: &BTreeSet<String>, marked: &BTreeSet<String>) -> Str {
    if hidden.contains(text.as_str()) {
        return Str::from("VALUE_SPECIFIED_IN_NO_LOG_PARAMETER");
    }
    let mut shown = text.clone();
    for secret in hidden.iter().filter(|secret| text.contains(secret.as_str())) {
        let masked = Str::from(shown.replace(secret.as_str(), "********"));
        shown = if shown.is_secret() { masked.secret() } else { masked };
    }
    if !shown.is_secret() && marked.iter().any(|secret| shown.contains(secret.as_str())) {
        return shown.secret();
    }
    shown
}
