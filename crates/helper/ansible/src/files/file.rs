//! `file`: creates, changes or deletes a file, directory or link, and sets its attributes.
//!
//! In: a path and a state. Out: whether anything has changed, with the difference of attributes.
//!
//! **Invariant:** check mode only reads and compares.
//!
//! Not here: the content of files (`copy`).

mod links;
mod times;

use quorate_module::args::Args;
use quorate_module::files::{self, FileKind, WantedAttributes};
use quorate_module::spec::{CheckSupport, Param, Spec};
use quorate_module::{Ctx, Diff, Failure, Module, Outcome};
use quorate_system::process::errno;
use quorate_system::users;
use quorate_value::{Dict, Value, dict};
use std::io;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use times::Times;

/// The `file` module.
pub struct FileModule;

static SPEC: Spec = Spec::new(
    "file",
    "Creates, changes or deletes a file, directory or link, and sets its attributes.",
)
.check(CheckSupport::Exact).params(&[
    Param::path("path").required().aliases(&["dest", "name"]).doc("The path to manage."),
    Param::str("state").choices(&["absent", "directory", "file", "hard", "link", "touch"]).doc(
        "The type that the path should have. Default: its current type. If the path does not exist: `directory` with `recurse`, otherwise `file`.",
    ),
    Param::path("src").doc("Target of the link. May be relative for a symbolic link."),
    Param::bool("recurse").default_bool(false).doc("Also sets the attributes of everything inside the directory."),
    Param::bool("force")
        .default_bool(false)
        .doc("Creates links even if their target does not exist, and replaces files and empty directories with links."),
    Param::bool("follow").default_bool(true).doc("Follows `path` if it is a symbolic link."),
    Param::str("modification_time")
        .doc("Modification time: `preserve`, `now`, or a time in `modification_time_format`. Default: `now` for `state: touch`, otherwise `preserve`."),
    Param::str("modification_time_format")
        .default_str("%Y%m%d%H%M.%S")
        .doc("Format of `modification_time`, as for `strptime`."),
    Param::str("access_time")
        .doc("Access time: `preserve`, `now`, or a time in `access_time_format`. Default: `now` for `state: touch`, otherwise `preserve`."),
    Param::str("access_time_format")
        .default_str("%Y%m%d%H%M.%S")
        .doc("Format of `access_time`, as for `strptime`."),
    Param::str("_original_basename").doc("Name to append if the path is a directory; set by other modules."),
    Param::bool("_diff_peek").doc("No effect; only ansible-core's own actions set it."),
])
.files()
.diff();

impl Module for FileModule {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let asked = args.str("state");
        let mut path = args.text("path").to_owned();
        let before = FileKind::at(&path);
        let state = match (asked, before) {
            (Some(state), _) => state,
            (None, FileKind::Absent) if args.bool("recurse") => "directory",
            (None, FileKind::Absent) => "file",
            (None, kind) => kind.name(),
        };
        ctx.record_resolved("state", state);
        if args.bool("recurse") && state != "directory" {
            return Err(failure_at(&path, "recurse option requires state to be 'directory'"));
        }
        if args.nonempty("src").is_some() && !matches!(state, "link" | "hard") {
            return Err(failure_at(&path, "src option requires state to be 'link' or 'hard'"));
        }
        if !matches!(state, "link" | "absent") && Path::new(&path).is_dir() {
            let name = args
                .nonempty("_original_basename")
                .or_else(|| args.nonempty("src").map(|src| src.rsplit('/').next().unwrap_or(src)));
            if let Some(name) = name.filter(|name| !name.is_empty()) {
                path = format!("{}/{name}", path.trim_end_matches('/'));
            }
        }
        ctx.record_resolved("path", path.as_str());
        let task = Task {
            wanted: args.wanted_attributes(),
            times: Times::wanted(args, state)?,
            follow: args.bool("follow"),
            force: args.bool("force"),
            src: args.str("src").map(str::to_owned),
            recurse: args.bool("recurse"),
            before: dict! {"path" => path.as_str()},
            after: dict! {"path" => path.as_str()},
            path,
            ctx,
        };
        let missing = if ctx.check { missing_accounts(args) } else { Vec::new() };
        if !missing.is_empty() {
            ctx.end_if_tentative()?;
        }
        let done = match state {
            "absent" => task.remove(),
            "directory" => task.directory(),
            "touch" => task.touch(),
            "link" => task.link(),
            "hard" => task.hard(),
            _ => task.file(),
        };
        match done {
            Ok(outcome) => Ok(missing.into_iter().fold(outcome, Outcome::warn)),
            Err(failure) => Err(missing.into_iter().fold(failure, Failure::warn)),
        }
    }
}

fn failure_at(path: &str, msg: impl Into<String>) -> Failure {
    Failure::new(msg).with("path", path)
}

/// The task's settings, and the attributes before and after it for the difference.
struct Task<'a> {
    path: String,
    src: Option<String>,
    wanted: WantedAttributes,
    times: Times,
    follow: bool,
    force: bool,
    recurse: bool,
    before: Dict,
    after: Dict,
    ctx: &'a Ctx,
}

/// Warnings about an owner or group that does not exist. In a real run, an earlier task may create it first.
fn missing_accounts(args: &Args) -> Vec<String> {
    let mut missing = Vec::new();
    if let Some(owner) = args.nonempty("owner") {
        let (known, what) = match owner.parse() {
            Ok(uid) => (users::by_uid(uid).is_some(), "user with uid"),
            Err(_) => (users::by_name(owner).is_some(), "user"),
        };
        if !known {
            missing
                .push(format!("failed to look up {what} {owner}. Create user up to this point in real play"));
        }
    }
    if let Some(group) = args.nonempty("group") {
        let (known, what) = match group.parse() {
            Ok(gid) => (users::group_by_gid(gid).is_some(), "group with gid"),
            Err(_) => (users::group_by_name(group).is_some(), "group"),
        };
        if !known {
            missing.push(format!(
                "failed to look up {what} {group}. Create group up to this point in real play"
            ));
        }
    }
    missing
}

impl Task<'_> {
    fn record_state(&mut self, before: FileKind, after: &str) {
        if before.name() != after {
            self.before.insert("state", before.name());
            self.after.insert("state", after);
        }
    }

    /// Sets attributes and times of `path`. Returns whether anything has changed.
    fn apply_attributes(&mut self, path: &str) -> Result<bool, Failure> {
        let mut changed = self.wanted.apply(path, self.ctx, Some((&mut self.before, &mut self.after)))?;
        changed |= self.times.apply(path, self.follow, self.ctx, &mut self.before, &mut self.after)?;
        Ok(changed)
    }

    fn outcome(self, key: &str, changed: bool) -> Outcome {
        Outcome::changed_if(changed).with(key, self.path).diff(Diff::dicts(self.before, self.after))
    }

    fn resolve_link(&mut self) {
        if self.follow && FileKind::at(&self.path) == FileKind::Link {
            self.path = files::real_path(&self.path);
            self.before.insert("path", self.path.as_str());
            self.after.insert("path", self.path.as_str());
        }
    }

    fn remove(mut self) -> Result<Outcome, Failure> {
        let before = FileKind::at(&self.path);
        self.record_state(before, "absent");
        if before == FileKind::Absent {
            return Ok(Outcome::ok().with("path", self.path).with("state", "absent"));
        }
        if before == FileKind::Directory {
            self.before.insert("path_content", listing(&self.path));
        }
        if !self.ctx.check {
            let removed = files::remove_tree(Path::new(&self.path));
            let word = if before == FileKind::Directory { "rmtree" } else { "unlinking" };
            removed.map_err(|error| failure_at(&self.path, format!("{word} failed: {}", errno(&error))))?;
        }
        let outcome = self.outcome("path", true);
        Ok(outcome.with("state", "absent"))
    }

    fn file(mut self) -> Result<Outcome, Failure> {
        self.resolve_link();
        let before = FileKind::at(&self.path);
        if !matches!(before, FileKind::File | FileKind::Hard) {
            let msg = format!("file ({}) is {}, cannot continue", self.path, before.name());
            return Err(failure_at(&self.path, msg).with("state", before.name()));
        }
        let path = self.path.clone();
        let changed = self.apply_attributes(&path)?;
        Ok(self.outcome("path", changed))
    }

    fn directory(mut self) -> Result<Outcome, Failure> {
        self.resolve_link();
        let before = FileKind::at(&self.path);
        self.record_state(before, "directory");
        let mut changed = false;
        match before {
            FileKind::Directory => {}
            FileKind::Absent => {
                if self.ctx.check {
                    return Ok(self.outcome("path", true));
                }
                for part in missing_parents(&self.path) {
                    let result = std::fs::create_dir(&part);
                    match result {
                        Ok(()) => changed = true,
                        // another process has created the directory in the meantime
                        Err(error) if error.kind() == io::ErrorKind::AlreadyExists && part.is_dir() => {}
                        Err(error) => {
                            let msg = format!(
                                "There was an issue creating {} as requested: {}",
                                part.display(),
                                errno(&error)
                            );
                            return Err(failure_at(&self.path, format!("{msg}: b'{}'", part.display())));
                        }
                    }
                    let part = part.to_string_lossy().into_owned();
                    changed |=
                        self.wanted.apply(&part, self.ctx, Some((&mut self.before, &mut self.after)))?;
                }
            }
            other => {
                return Err(failure_at(
                    &self.path,
                    format!("{} already exists as a {}", self.path, other.name()),
                ));
            }
        }
        let path = self.path.clone();
        changed |= self.apply_attributes(&path)?;
        if self.recurse {
            changed |= self.apply_recursively(Path::new(&path), 0)?;
        }
        Ok(self.outcome("path", changed))
    }

    /// Sets the attributes of everything inside a directory. `depth` counts followed links, to stop at cycles.
    fn apply_recursively(&self, directory: &Path, depth: usize) -> Result<bool, Failure> {
        self.ctx.check_cancelled()?;
        let failed = |error: io::Error| {
            let path = directory.to_string_lossy();
            failure_at(
                &self.path,
                format!(
                    "Could not recursively set attributes on {path}. Original error was: '{}'",
                    errno(&error)
                ),
            )
        };
        let mut changed = false;
        for entry in std::fs::read_dir(directory).map_err(failed)? {
            let path = entry.map_err(failed)?.path();
            let text = path.to_string_lossy().into_owned();
            let kind = FileKind::at(&path);
            let mut sides = (Dict::new(), Dict::new());
            changed |= self.wanted.apply(&text, self.ctx, Some((&mut sides.0, &mut sides.1)))?;
            changed |= self.times.apply(&text, self.follow, self.ctx, &mut sides.0, &mut sides.1)?;
            if kind == FileKind::Directory {
                changed |= self.apply_recursively(&path, depth)?;
            } else if kind == FileKind::Link && self.follow && path.exists() && depth < 40 {
                let real = files::real_path(&text);
                changed |= self.wanted.apply(&real, self.ctx, None)?;
                if Path::new(&real).is_dir() {
                    changed |= self.apply_recursively(Path::new(&real), depth + 1)?;
                }
            }
        }
        Ok(changed)
    }

    fn touch(mut self) -> Result<Outcome, Failure> {
        let before = FileKind::at(&self.path);
        self.record_state(before, "touch");
        if self.ctx.check && before == FileKind::Absent {
            return Ok(Outcome::changed().with("dest", self.path));
        }
        let created = before == FileKind::Absent;
        if created {
            let result =
                std::fs::OpenOptions::new().write(true).create_new(true).mode(0o666).open(&self.path);
            result.map_err(|error| {
                let cause = format!("{}: b'{}'", errno(&error), self.path);
                failure_at(&self.path, "Error, could not touch target.").cause(cause)
            })?;
        }
        let path = if self.follow { files::real_path(&self.path) } else { self.path.clone() };
        let applied = self.apply_attributes(&path).map_err(|failure| {
            let mut attributes = Dict::new();
            files::describe(&path, &mut attributes);
            if created {
                // remove the new file if its attributes cannot be set
                std::fs::remove_file(&self.path).ok();
            }
            failure.with_all(attributes)
        });
        let changed = applied? || created;
        Ok(self.outcome("dest", changed))
    }
}

/// The directories that must be created for `path`: first the outermost one, last the path itself.
fn missing_parents(path: &str) -> Vec<PathBuf> {
    let mut missing: Vec<PathBuf> = Path::new(path)
        .ancestors()
        .take_while(|part| !part.as_os_str().is_empty() && !part.exists())
        .map(Path::to_path_buf)
        .collect();
    missing.reverse();
    missing
}

/// The content of a directory, for the difference when it is removed.
fn listing(path: &str) -> Value {
    let (mut directories, mut names) = (Vec::new(), Vec::new());
    let mut queue = vec![PathBuf::from(path)];
    while let Some(directory) = queue.pop() {
        for entry in std::fs::read_dir(&directory).into_iter().flatten().flatten() {
            let entry_path = entry.path();
            let text = Value::from(entry_path.to_string_lossy().into_owned());
            if entry_path.is_dir() {
                directories.push(text);
                if FileKind::at(&entry_path) == FileKind::Directory {
                    queue.push(entry_path);
                }
            } else {
                names.push(text);
            }
        }
    }
    Value::from(dict! {"directories" => directories, "files" => names})
}

/// An unused name in the directory of `path`, for a file that is then renamed to `path`.
fn temporary_path(path: &str) -> String {
    let (directory, name) = path.rsplit_once('/').map_or((".", path), |(directory, name)| (directory, name));
    let now = std::time::UNIX_EPOCH.elapsed().unwrap_or_default().as_nanos();
    format!("{directory}/.quorate-{}-{now}-{name}", std::process::id())
}
