//! `apt_repository`: manages apt repositories in one-line format.
//!
//! **Invariant:** if the package lists cannot be updated after a change, the previous files are restored.
//!
//! Not here: repositories in deb822 format (`deb822_repository`), keys (`apt_key`).

mod sources;

use crate::packages::apt_get as apt;
use quorate_module::args::Args;
use quorate_module::files::{self, WantedAttributes};
use quorate_module::spec::{Param, Spec};
use quorate_module::{Ctx, Diff, Failure, Module, Outcome};
use quorate_value::Value;
use sources::{Sources, parse_source, suggest_name};
use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

/// The `apt_repository` module.
pub struct AptRepository;

static SPEC: Spec =
    Spec::new("apt_repository", "Adds or removes an apt repository in one-line format.").diff().params(&[
        Param::str("repo")
            .required()
            .doc("The repository: `deb [options] URI suite components`, or `ppa:OWNER/NAME`."),
        Param::str("state")
            .choices(&["absent", "present"])
            .default_str("present")
            .doc("Whether the repository should exist."),
        Param::raw("mode").doc("Permission bits of a new file in `sources.list.d`."),
        Param::bool("update_cache")
            .aliases(&["update-cache"])
            .default_bool(true)
            .doc("Update the package lists after a change."),
        Param::int("update_cache_retries").default_int(5).doc("Number of retries if the update fails."),
        Param::int("update_cache_retry_max_delay")
            .default_int(12)
            .doc("Maximum delay between retries, in seconds."),
        Param::str("filename")
            .doc("Name of the file in `sources.list.d`, without `.list`. Default: derived from the URI."),
        Param::bool("install_python_apt")
            .default_bool(true)
            .doc("No effect: this module needs no additional packages."),
        Param::bool("validate_certs").default_bool(true).doc("No effect: apt verifies certificates itself."),
        Param::str("codename")
            .doc("Not supported. For another release, set `repo` to the `deb` line of the PPA."),
    ]);

impl Module for AptRepository {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let repo = args.text("repo").trim();
        if repo.is_empty() {
            return Err(Failure::new("Please set argument 'repo' to a non-empty value"));
        }
        let outcome = |changed: bool| {
            Outcome::changed_if(changed).with("repo", args.text("repo")).with("state", args.text("state"))
        };
        if let Some(archive) = repo.strip_prefix("ppa:") {
            let changed = set_ppa(args, ctx, archive)?;
            return Ok(outcome(changed)
                .with("sources_added", Value::list(vec![]))
                .with("sources_removed", Value::list(vec![])));
        }
        let source =
            parse_source(repo).ok_or_else(|| Failure::new(format!("Invalid repository string: {repo}")))?;
        let before = Sources::read("/etc/apt")?;
        let mut after = before.clone();
        if args.text("state") == "absent" {
            after.remove(&source);
        } else {
            let name = args
                .nonempty("filename")
                .map_or_else(|| suggest_name(&source), |name| format!("{name}.list"));
            let path = if name.starts_with('/') { name } else { format!("/etc/apt/sources.list.d/{name}") };
            after.add(&source, &path);
        }
        let (old, new) = (before.texts(), after.texts());
        let changed = old != new;
        if changed && !ctx.check {
            write(args, &old, &new)?;
            if args.bool("update_cache")
                && let Err(failure) = update(args, ctx)
            {
                // restore the files, so that the next run starts from the same state
                write(args, &new, &old)?;
                return Err(failure);
            }
        }
        let only = |a: &BTreeMap<String, String>, b: &BTreeMap<String, String>| -> Value {
            a.keys().filter(|path| !b.contains_key(*path)).map(String::as_str).collect()
        };
        let mut outcome = outcome(changed)
            .with("sources_added", only(&new, &old))
            .with("sources_removed", only(&old, &new));
        for path in old.keys().chain(new.keys().filter(|path| !old.contains_key(*path))) {
            let (a, b) = (old.get(path), new.get(path));
            if a != b && ctx.diff {
                let header = |text: Option<&String>| if text.is_some() { path.as_str() } else { "/dev/null" };
                let text = |text: Option<&String>| text.cloned().unwrap_or_default();
                outcome = outcome.diff(Diff::texts(text(a), text(b)).headers(header(a), header(b)));
            }
        }
        Ok(if ctx.diff { outcome } else { outcome.with("diff", Vec::<Value>::new()) })
    }
}

fn write(args: &Args, old: &BTreeMap<String, String>, new: &BTreeMap<String, String>) -> Result<(), Failure> {
    for (path, text) in new {
        let current = old.get(path);
        if current == Some(text) {
            continue;
        }
        let mode = if current.is_none() { args.value("mode").cloned() } else { None };
        let default_mode = current.is_none().then(|| Value::from("0644"));
        files::write_text(
            path,
            text,
            &WantedAttributes { mode: mode.or(default_mode), ..WantedAttributes::default() },
        )?;
    }
    for path in old.keys().filter(|path| !new.contains_key(*path)) {
        if Path::new(path).exists() {
            std::fs::remove_file(path)
                .map_err(|error| files::io_failure("could not remove", path, &error))?;
        }
    }
    Ok(())
}

fn update(args: &Args, ctx: &Ctx) -> Result<(), Failure> {
    let tries = args.int("update_cache_retries").unwrap_or(5);
    let pause = args.int("update_cache_retry_max_delay").unwrap_or(12);
    apt::update(ctx, tries, pause, Duration::from_mins(1)).map_err(|failure| {
        let message =
            failure.message().strip_prefix("Failed to update apt cache: ").unwrap_or_default().to_owned();
        Failure::new(format!("Failed to update apt cache after {tries} retries: {message}"))
    })
}

/// Adds or removes a PPA with `add-apt-repository`, which finds the URI of the archive and downloads its key. Returns
/// whether this changes anything.
fn set_ppa(args: &Args, ctx: &Ctx, archive: &str) -> Result<bool, Failure> {
    let (owner, name) = archive.split_once('/').unwrap_or((archive, "ppa"));
    let mark = format!("/{owner}/{name}/ubuntu");
    let current = std::fs::read_dir("/etc/apt/sources.list.d").into_iter().flatten().flatten().any(|entry| {
        files::read_text(entry.path()).is_ok_and(|text| {
            text.lines().any(|line| !line.trim_start().starts_with('#') && line.contains(&mark))
        })
    });
    let present = args.text("state") == "present";
    if current == present {
        return Ok(false);
    }
    if args.has("codename") {
        return Err(Failure::new(
            "`codename` is not supported for PPAs: set `repo` to the `deb` line of the PPA instead",
        ));
    }
    let program = ctx.which("add-apt-repository").ok_or_else(|| {
        Failure::new("`add-apt-repository` is not installed on this host: install the package `software-properties-common`, or set `repo` to the `deb` line of the PPA")
    })?;
    if ctx.check {
        return Ok(true);
    }
    let mut words = vec![program.as_str(), "-y"];
    words.extend((!present).then_some("--remove"));
    words.extend((!args.bool("update_cache")).then_some("--no-update"));
    let full = format!("ppa:{archive}");
    words.push(&full);
    ctx.run_ok(&apt::command(ctx, words), "add-apt-repository failed")?;
    Ok(true)
}
