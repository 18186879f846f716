//! `git`: clones a repository, or updates the working copy to a version.
//!
//! In: the repository, the directory, and the version. Out: the commits before and after the task.
//!
//! **Invariant:** changed files in the working copy are lost only with `force`.
//!
//! Not here: the commands of git (`git/repository.rs`), passwords in URLs (`git/login.rs`).

pub mod login;
mod repository;

use quorate_module::args::Args;
use quorate_module::spec::{ConstValue, Param, ParamType, Spec};
use quorate_module::{Ctx, Diff, Failure, Module, Outcome, newer};
use quorate_value::{Value, dict};
use repository::Repository;
use std::path::Path;

/// The `git` module.
pub struct Git;

static SPEC: Spec = Spec::new("git", "Clones a git repository, or updates the working copy to a version.")
    .params(&[
        Param::path("dest").doc("Directory of the working copy. Required unless `clone` is false."),
        Param::str("repo")
            .operand()
            .required()
            .aliases(&["name"])
            .doc("The repository: a URL, `user@host:path`, or a path on the host."),
        Param::str("version").operand().default_str("HEAD").doc("A branch, a tag, a commit, or `HEAD`."),
        Param::str("remote").operand().default_str("origin").doc("Name of the remote."),
        Param::str("refspec").operand().doc("Additional refspec to fetch."),
        Param::str("reference")
            .doc("Local repository from which to take objects instead of downloading them."),
        Param::bool("force").default_bool(false).doc("Discards local changes in the working copy."),
        Param::int("depth").doc("Fetches only this number of the newest commits."),
        Param::bool("clone").default_bool(true).doc("Creates the working copy if it does not exist."),
        Param::bool("update").default_bool(true).doc("Fetches new commits into an existing working copy."),
        Param::bool("verify_commit").default_bool(false).doc("Requires a valid signature of the commit."),
        Param::list("gpg_allowlist", ParamType::Str)
            .deprecated_aliases(&[("gpg_whitelist", "2.21", "ansible.builtin")])
            .default(ConstValue::List(&[]))
            .doc("Fingerprints of the keys that `verify_commit` accepts. If empty, it accepts any key."),
        Param::bool("accept_hostkey")
            .default_bool(false)
            .doc("Accepts any SSH host key, even a changed one."),
        Param::bool("accept_newhostkey")
            .default_bool(false)
            .doc("Accepts the SSH host key of an unknown host, but not a changed one."),
        Param::path("key_file").doc("Path of the private key for SSH."),
        Param::str("ssh_opts").doc("Options for `ssh`."),
        Param::path("executable").doc("Path of the `git` program to use."),
        Param::bool("bare").default_bool(false).doc("Creates a bare repository, without a working copy."),
        Param::bool("recursive").default_bool(true).doc("Also clones and updates submodules."),
        Param::bool("single_branch").default_bool(false).doc("Clones only one branch."),
        Param::bool("track_submodules")
            .default_bool(false)
            .doc("Updates submodules to the newest commit of their branch."),
        Param::raw("umask").doc("Umask for new files, as a quoted octal number."),
        Param::path("archive")
            .doc("Path of an archive to create from the version (`tar`, `tar.gz`, `tgz` or `zip`)."),
        Param::str("archive_prefix").doc("Directory to put in front of all names in the archive."),
        Param::path("separate_git_dir").doc("Directory for the `.git` data, outside the working copy."),
        newer::PARAM,
    ])
    .mutually_exclusive(&[&["separate_git_dir", "bare"], &["accept_hostkey", "accept_newhostkey"]])
    .required_by(&[("archive_prefix", &["archive"])])
    .diff();

impl Module for Git {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let umask = match args.value("umask") {
            None => None,
            Some(value) => Some(octal(value)?),
        };
        if !args.has("dest") && args.bool("clone") {
            return Err(Failure::new("the destination directory must be specified unless clone=no"));
        }
        // options such as `--depth` work only with a URL, not with a path
        let url = args.text("repo").trim();
        let url = if url.starts_with('/') { format!("file://{url}") } else { url.to_owned() };
        let repository = Repository::of(args, ctx, &url, umask)?;
        Task { args, ctx, url: &url, repository, outcome: Outcome::ok() }.run()
    }
}

fn octal(value: &Value) -> Result<u32, Failure> {
    let Some(text) = value.as_str() else {
        return Err(Failure::new("umask must be defined as a quoted octal integer"));
    };
    u32::from_str_radix(text.trim_start_matches("0o"), 8).map_err(|_| {
        Failure::new("umask must be an octal integer")
            .with("details", format!("invalid literal for int() with base 8: '{text}'"))
    })
}

struct Task<'a> {
    args: &'a Args,
    ctx: &'a Ctx,
    url: &'a str,
    repository: Repository<'a>,
    outcome: Outcome,
}

impl Task<'_> {
    fn run(mut self) -> Result<Outcome, Failure> {
        let bare = self.args.bool("bare");
        let version = self.args.text("version");
        let relocated = self.relocate()?;
        let exists = self.repository.exists();
        let (mut before, mut has_local_changes, mut url_changed) = (None, false, false);
        if !exists {
            if self.ctx.check || !self.args.bool("clone") {
                let after = self.repository.remote_head(true)?;
                return self.finish(true, None, &after);
            }
            self.repository.clone()?;
        } else if !self.args.bool("update") {
            let now = self.repository.version()?;
            self.outcome.set("before", now.as_str());
            self.outcome.set("after", now.as_str());
            let archive_changed = self.archive()?;
            self.outcome.set_changed(archive_changed || relocated);
            return Ok(self.outcome);
        } else {
            has_local_changes = self.repository.has_local_changes()?;
            before = self.repository.version_if_any()?;
            self.outcome.set("before", before.clone().map_or(Value::Null, Value::from));
            if has_local_changes {
                if !self.args.bool("force") {
                    return Err(Failure::new(format!(
                        "Local modifications exist in the destination: {} (force=no).",
                        self.args.text("dest")
                    ))
                    .with("before", before.unwrap_or_default()));
                }
                if !self.ctx.check {
                    self.repository.reset()?;
                    self.outcome.set(
                        "msg",
                        format!("Local modifications exist in the destination: {}", self.args.text("dest")),
                    );
                }
            }
            url_changed = self.repository.set_remote_url(self.url)?;
            self.outcome.set("remote_url_changed", url_changed);
            if self.ctx.check {
                let after = self.repository.remote_head(false)?;
                let changed = before.as_deref() != Some(after.as_str())
                    || url_changed
                    || relocated
                    || has_local_changes;
                return self.finish(changed, before.as_deref(), &after);
            }
            self.fetch(version)?;
        }
        if !bare {
            self.repository.check_out()?;
        } else if self.args.bool("verify_commit") {
            self.repository.verify()?;
        }
        let mut submodules = false;
        if self.args.bool("recursive") && !bare {
            submodules = self.repository.submodules_differ()?;
            if submodules {
                self.outcome.set("submodules_changed", true);
                self.repository.update_submodules()?;
            }
        }
        let after = self.repository.version_if_any()?;
        let archive_changed = self.archive()?;
        let changed = before != after
            || has_local_changes
            || submodules
            || url_changed
            || relocated
            || archive_changed
            || !exists;
        if let Some(after) = after {
            self.finish(changed, before.as_deref(), &after)
        } else {
            self.outcome.set("before", before.map_or(Value::Null, Value::from));
            self.outcome.set("after", Value::Null);
            self.outcome.set_changed(changed);
            Ok(self.outcome)
        }
    }

    /// Fetches new commits. Since ansible-core 2.22, it is a failure if the branch has commits that the remote lacks.
    fn fetch(&mut self, version: &str) -> Result<(), Failure> {
        let is_checked =
            self.args.has(newer::PARAM.name) && !self.args.bool("force") && !self.args.bool("bare");
        // after a shallow fetch, the earlier commits of the remote look like local ones
        let may_be_ahead = is_checked && (!self.args.has("depth") || self.repository.is_ahead()?);
        self.repository.fetch(version)?;
        let is_ahead = may_be_ahead && self.repository.is_ahead()?;
        if is_ahead && newer::is_followed(self.args) {
            return Err(Failure::new(format!(
                "Unable to advance to {}/{version} because local commits will be lost. Use `force: yes` to overwrite local commits.",
                self.args.text("remote")
            )));
        }
        self.outcome =
            newer::report(std::mem::replace(&mut self.outcome, Outcome::ok()), self.args, || is_ahead);
        Ok(())
    }

    fn finish(mut self, changed: bool, before: Option<&str>, after: &str) -> Result<Outcome, Failure> {
        self.outcome.set("before", before.map_or(Value::Null, Value::from));
        self.outcome.set("after", after);
        self.outcome.set_changed(changed);
        if self.ctx.diff && changed && before != Some(after) {
            let diff = match before {
                None => Some(format!(">> Newly checked out {after}")),
                Some(before) => self.repository.difference(before, after)?,
            };
            if let Some(text) = diff {
                return Ok(self.outcome.diff(Diff::prepared(text)));
            }
        }
        Ok(self.outcome)
    }

    /// Moves the `.git` directory to `separate_git_dir` if necessary. Returns whether it has moved.
    fn relocate(&mut self) -> Result<bool, Failure> {
        let Some(wanted) = self.args.str("separate_git_dir") else { return Ok(false) };
        let Some(current) = self.repository.directory_if_any() else { return Ok(false) };
        if !self.repository.exists() || Path::new(&current) == Path::new(wanted) {
            return Ok(false);
        }
        if self.ctx.check {
            return Ok(true);
        }
        self.repository.relocate(&current, wanted)?;
        self.outcome.set("git_dir_before", current);
        self.outcome.set("git_dir_now", wanted);
        Ok(true)
    }

    /// Creates the archive of the version. Returns whether the file has changed.
    fn archive(&mut self) -> Result<bool, Failure> {
        let Some(archive) = self.args.str("archive") else { return Ok(false) };
        let known = ["tar.gz", "tar", "zip", "tgz"];
        let Some(format) = known.iter().find(|format| archive.ends_with(&format!(".{format}"))) else {
            return Err(Failure::new(format!(
                "Unable to get file extension from archive file name : {archive}"
            ))
            .with_all(dict! {"details" => "Please specify archive as filename with extension. File extension can be one of ['tar', 'tar.gz', 'zip', 'tgz']"}));
        };
        if self.ctx.check {
            return Ok(false);
        }
        self.repository.create_archive(archive, format)
    }
}
