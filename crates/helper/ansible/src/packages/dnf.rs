//! `dnf`: manages packages of Red Hat and related systems with `dnf` (or `yum`) and `rpm`.
//!
//! The installed packages before and after the task are read from `rpm`; `dnf` runs only if something may have to
//! change. `tests/lab/distributions` compares the results with ansible-core's on hosts with `dnf` and `rpm`.
//!
//! **Invariant:** in check mode, `dnf` runs with `--assumeno`. No package is downgraded without `allow_downgrade`, and
//! no package is removed as an unused dependency without `autoremove`.

use crate::network::get_url::fetch_package;
use crate::network::web::has_login;
use quorate_module::args::Args;
use quorate_module::spec::{ConstValue, Param, ParamType, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_system::process::Output;
use quorate_value::Value;
use std::time::Duration;

/// The `dnf` module.
pub struct Dnf;

static SPEC: Spec = Spec::new("dnf", "Installs, upgrades and removes packages of Fedora, Red Hat and related systems.")
    .aliases(&["dnf5", "yum"])
    .params(&[
        Param::list("name", ParamType::Str).operand().aliases(&["pkg"]).default(ConstValue::List(&[])).doc(
            "Packages, groups (`@name`), files or URLs of packages; `*` with `state: latest` upgrades all.",
        ),
        Param::str("state")
            .choices(&["absent", "present", "installed", "removed", "latest"])
            .doc("Whether the packages should be installed; `latest` also upgrades them. Default: `present`, or `absent` with `autoremove`."),
        Param::list("enablerepo", ParamType::Str)
            .default(ConstValue::List(&[]))
            .doc("Additional repositories to enable for this task."),
        Param::list("disablerepo", ParamType::Str).default(ConstValue::List(&[])).doc("Repositories to disable for this task."),
        Param::list("exclude", ParamType::Str).default(ConstValue::List(&[])).doc("Packages to exclude."),
        Param::list("disable_excludes", ParamType::Str)
            .doc("Ignore the `exclude` settings of the configuration: `all`, only those of `main`, or only those of a repository."),
        Param::bool("update_cache")
            .default_bool(false)
            .aliases(&["expire-cache"])
            .doc("Update the repository metadata first."),
        Param::bool("update_only")
            .default_bool(false)
            .doc("With `latest`, only upgrade installed packages; install no new ones."),
        Param::bool("autoremove").default_bool(false).doc("Remove packages that were installed as dependencies and are no longer needed."),
        Param::bool("disable_gpg_check").default_bool(false).doc("Do not check the signatures of packages."),
        Param::bool("skip_broken").default_bool(false).doc("Skip packages that cannot be installed."),
        Param::bool("allowerasing")
            .default_bool(false)
            .doc("Allow the removal of installed packages to resolve dependencies."),
        Param::bool("nobest").doc("Install older versions if the newest cannot be installed."),
        Param::bool("best").doc("Fail if the newest version cannot be installed."),
        Param::bool("allow_downgrade").default_bool(false).doc("Allow an older version to replace a newer one."),
        Param::bool("install_weak_deps").default_bool(true).doc("Also install recommended packages."),
        Param::bool("cacheonly").default_bool(false).doc("Use only cached metadata and packages; download nothing."),
        Param::bool("download_only").default_bool(false).doc("Download the packages without installing them."),
        Param::path("download_dir").doc("Directory for downloaded packages."),
        Param::bool("security").default_bool(false).doc("With `latest`, install only security updates."),
        Param::bool("bugfix").default_bool(false).doc("With `latest`, install only updates that fix bugs."),
        Param::path("conf_file").doc("Path of the configuration file to use."),
        Param::str("releasever").doc("Release of the distribution from which to install packages."),
        Param::str("installroot").default_str("/").doc("Root directory of the installation."),
        Param::bool("validate_certs").default_bool(true).doc("Verify the TLS certificates of repositories."),
        Param::bool("sslverify").default_bool(true).doc("Verify the TLS certificates of repositories."),
        Param::int("lock_timeout").default_int(30).doc("Maximum number of seconds to wait while another program uses dnf."),
        Param::str("list").operand()
            .doc("Only return a list: `installed`, `updates`, `available`, `repos`, or the versions of a package."),
        Param::bool("auto_install_module_deps")
            .default_bool(true)
            .doc("No effect: this module needs no additional packages."),
        Param::str("use_backend")
            .default_str("auto")
            .doc("No effect: the module uses the program that is installed."),
        Param::list("enable_plugin", ParamType::Str)
            .default(ConstValue::List(&[]))
            .doc("Additional plugins to enable for this task."),
        Param::list("disable_plugin", ParamType::Str).default(ConstValue::List(&[])).doc("Plugins to disable for this task."),
    ])
    .mutually_exclusive(&[&["name", "list"], &["autoremove", "list"], &["best", "nobest"]])
    .required_one_of(&[&["name", "list", "update_cache", "autoremove"]]);

impl Module for Dnf {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let program = ["dnf", "dnf5", "yum", "microdnf"]
            .into_iter()
            .find_map(|name| ctx.which(name))
            .ok_or_else(|| Failure::new("neither `dnf` nor `yum` is installed on this host"))?;
        Task { args, ctx, program }.run()
    }
}

/// A package, installed or in a repository.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Package {
    name: String,
    arch: String,
    epoch: String,
    version: String,
    release: String,
    /// The repository; `@System` for installed packages.
    repo: String,
}

/// The query format of `rpm`.
const FIELDS: &str = "%{NAME}\\t%{ARCH}\\t%{EPOCHNUM}\\t%{VERSION}\\t%{RELEASE}\\t@System\\n";
/// The query format of `dnf repoquery`.
const FIELDS_OF_DNF: &str = "%{name}\\t%{arch}\\t%{epoch}\\t%{version}\\t%{release}\\t%{repoid}\\n";

impl Package {
    /// Parses a line with [`FIELDS`] or [`FIELDS_OF_DNF`].
    fn parse(line: &str) -> Option<Self> {
        let mut fields = line.split('\t').map(|field| field.trim().to_owned());
        let mut next = || fields.next().filter(|field| !field.is_empty());
        let package = Self {
            name: next()?,
            arch: next()?,
            epoch: next()?,
            version: next()?,
            release: next()?,
            repo: next()?,
        };
        // signing keys are in the same database, but are not packages
        (package.name != "gpg-pubkey").then_some(package)
    }

    fn list(text: &str) -> Vec<Self> {
        let mut packages: Vec<Self> = text.lines().filter_map(Self::parse).collect();
        // sort only by name, so that the versions of a package keep dnf's order
        packages.sort_by(|a, b| a.name.cmp(&b.name));
        packages
    }

    /// The full name of a package, such as `tree-1.8.0-10.el9.x86_64`.
    fn full_name(&self) -> String {
        let epoch = if self.epoch == "0" { String::new() } else { format!("{}:", self.epoch) };
        format!("{}-{epoch}{}-{}.{}", self.name, self.version, self.release, self.arch)
    }

    fn value(&self) -> Value {
        let Self { name, arch, epoch, version, release, repo } = self;
        let nevra = format!("{epoch}:{name}-{version}-{release}.{arch}");
        Value::dict(quorate_value::dict! {
            "name" => name.as_str(), "arch" => arch.as_str(), "epoch" => epoch.as_str(),
            "version" => version.as_str(), "release" => release.as_str(), "repo" => repo.as_str(),
            "yumstate" => if repo == "@System" { "installed" } else { "available" },
            "nevra" => nevra.as_str(), "envra" => nevra.as_str(),
        })
    }
}

struct Task<'a> {
    args: &'a Args,
    ctx: &'a Ctx,
    program: String,
}

impl Task<'_> {
    fn run(&self) -> Result<Outcome, Failure> {
        let args = self.args;
        if let Some(list) = args.str("list") {
            return self.list(list);
        }
        let mut names: Vec<String> =
            args.strings("name").into_iter().filter(|name| !name.trim().is_empty()).collect();
        // every user of the host can read the arguments of `dnf`, so it gets no URL with a login
        let mut downloads = Vec::new();
        for name in names.iter_mut().filter(|name| has_login(name)) {
            let download = fetch_package(self.ctx, name, "rpm")?;
            *name = download.path().to_string_lossy().into_owned();
            downloads.push(download);
        }
        let default = if args.bool("autoremove") { "absent" } else { "present" };
        let state = args.str("state").unwrap_or(default);
        let removing = matches!(state, "absent" | "removed");
        if args.bool("autoremove") && !removing {
            return Err(Failure::new("Autoremove should be used alone or with state=absent")
                .with("results", Value::list(vec![])));
        }
        if args.bool("update_cache") && !self.ctx.check {
            let output = self.run_dnf(&["makecache"])?;
            if !output.ok() {
                return Err(Failure::of_command("Failed to update the repository metadata", &output));
            }
        }
        if names.is_empty() && !args.bool("autoremove") {
            let msg = if args.bool("update_cache") { "Cache updated" } else { "Nothing to do" };
            return Ok(Outcome::ok().with("rc", 0i64).with("results", Value::list(vec![])).msg(msg));
        }
        let before = self.installed()?;
        let mut notes = Vec::new();
        if removing {
            let mut installed = Vec::new();
            for name in &names {
                if name.starts_with('@') || self.is_installed(name)? {
                    installed.push(name.as_str());
                } else {
                    notes.push(format!("No match for argument: {name}"));
                }
            }
            return match (installed.is_empty(), args.bool("autoremove")) {
                (true, false) => Ok(unchanged(notes)),
                (true, true) => self.run_transaction(&["autoremove"], &before, notes),
                (false, _) => {
                    installed.insert(0, "remove");
                    self.run_transaction(&installed, &before, notes)
                }
            };
        }
        let (mut to_install, mut missing) = (Vec::new(), false);
        for name in &names {
            if is_file(name) {
                // compare the package in the file with the installed ones, since its file name can be anything
                let package = self.package_of(name)?;
                notes.push(format!("Installed {name}"));
                if before.iter().any(|installed| installed.full_name() == package.full_name())
                    || self.would_downgrade(name)?
                {
                    continue;
                }
                missing = true;
                to_install.push(name.as_str());
                continue;
            }
            // some packages that match a pattern may be missing, so let `dnf` decide
            let pattern = name.contains(['*', '?', '[']) && !args.bool("update_only");
            let installed = !pattern && self.is_installed(name)?;
            if state == "latest" {
                if !installed && name != "*" && args.bool("update_only") {
                    notes.push(format!(
                        "Packages providing {name} not installed due to update_only specified"
                    ));
                    continue;
                }
                missing |= !installed && name != "*";
            } else if installed {
                continue;
            }
            // another version is installed, which may be newer
            if !installed && is_pinned(name, &before) && self.would_downgrade(name)? {
                continue;
            }
            to_install.push(name.as_str());
        }
        if to_install.is_empty() {
            return Ok(unchanged(notes));
        }
        // `install` also upgrades installed packages in its arguments
        let verb = if state == "latest" && !missing { "upgrade" } else { "install" };
        let words: Vec<&str> =
            std::iter::once(verb).chain(to_install.into_iter().filter(|name| *name != "*")).collect();
        self.run_transaction(&words, &before, notes)
    }

    fn options(&self) -> Vec<String> {
        let args = self.args;
        let mut words = Vec::new();
        let mut lists = |param: &str, option: &str| {
            for item in args.strings(param) {
                words.push(format!("{option}={item}"));
            }
        };
        lists("enablerepo", "--enablerepo");
        lists("disablerepo", "--disablerepo");
        lists("exclude", "--exclude");
        lists("disable_excludes", "--disableexcludes");
        lists("enable_plugin", "--enableplugin");
        lists("disable_plugin", "--disableplugin");
        for (param, option) in [
            ("disable_gpg_check", "--nogpgcheck"),
            ("skip_broken", "--skip-broken"),
            ("allowerasing", "--allowerasing"),
            ("nobest", "--nobest"),
            ("best", "--best"),
            ("cacheonly", "--cacheonly"),
            ("download_only", "--downloadonly"),
            ("security", "--security"),
            ("bugfix", "--bugfix"),
        ] {
            if args.bool(param) {
                words.push(option.to_owned());
            }
        }
        for (param, option) in
            [("conf_file", "--config"), ("releasever", "--releasever"), ("download_dir", "--downloaddir")]
        {
            if let Some(value) = args.str(param) {
                words.push(format!("{option}={value}"));
            }
        }
        if args.text("installroot") != "/" {
            words.push(format!("--installroot={}", args.text("installroot")));
        }
        if !args.bool("install_weak_deps") {
            words.push("--setopt=install_weak_deps=False".into());
        }
        if !args.bool("validate_certs") || !args.bool("sslverify") {
            words.push("--setopt=sslverify=False".into());
        }
        // on most hosts, `dnf` is configured to remove unused dependencies together with a package
        words.push(format!(
            "--setopt=clean_requirements_on_remove={}",
            if args.bool("autoremove") { "True" } else { "False" }
        ));
        words
    }

    fn run_dnf(&self, words: &[&str]) -> Result<Output, Failure> {
        self.run_dnf_with(if self.ctx.check { "--assumeno" } else { "-y" }, words)
    }

    fn run_dnf_with(&self, answer: &str, words: &[&str]) -> Result<Output, Failure> {
        let command = self
            .ctx
            .command([self.program.as_str(), answer])
            .args(self.options())
            .args(words.iter().copied())
            .must_finish();
        let timeout =
            Duration::from_secs(self.args.int("lock_timeout").unwrap_or(30).try_into().unwrap_or(0));
        let end = quorate_system::clock::deadline(timeout);
        loop {
            let output = self.ctx.run(&command.clone().env("LC_ALL", "C"))?;
            let stderr = output.stderr_text();
            let locked = !output.ok() && (stderr.contains("lock") && stderr.contains("another"));
            if !locked || std::time::Instant::now() >= end {
                return Ok(output);
            }
            self.ctx.sleep(Duration::from_secs(1))?;
        }
    }

    fn rpm(&self, words: &[&str]) -> Result<Output, Failure> {
        let rpm = self.ctx.program("rpm")?;
        let mut command = self.ctx.command([rpm.as_str()]).args(words.iter().copied());
        if self.args.text("installroot") != "/" {
            command = command.args(["--root", self.args.text("installroot")]);
        }
        self.ctx.run(&command.env("LC_ALL", "C"))
    }

    fn installed(&self) -> Result<Vec<Package>, Failure> {
        let output = self.rpm(&["-qa", "--qf", FIELDS])?;
        if !output.ok() {
            return Err(Failure::of_command("rpm cannot list the installed packages", &output));
        }
        Ok(Package::list(&output.stdout_text()))
    }

    fn is_installed(&self, name: &str) -> Result<bool, Failure> {
        if name.starts_with('@') {
            return Ok(false);
        }
        if name.contains(['<', '>', '=']) {
            let output = self.run_dnf(&["-q", "repoquery", "--installed", "--whatprovides", name])?;
            return Ok(output.ok() && !output.stdout_text().trim().is_empty());
        }
        if name.contains(['*', '?', '[']) {
            return Ok(!self.rpm(&["-qa", name])?.stdout_text().trim().is_empty());
        }
        // `--whatprovides` does not find a name with a version, such as `tree-1.8.0`
        Ok(self.rpm(&["-q", "--quiet", name])?.ok()
            || self.rpm(&["-q", "--quiet", "--whatprovides", name])?.ok())
    }

    /// The package in an `.rpm` file.
    fn package_of(&self, file: &str) -> Result<Package, Failure> {
        let output = self.rpm(&["-qp", "--nosignature", "--qf", FIELDS, file])?;
        Package::list(&output.stdout_text()).pop().filter(|_| output.ok()).ok_or_else(|| {
            let msg = format!("Error occurred attempting remote rpm operation: Could not open: {file}");
            Failure::new(msg).with("rc", 1i64).with("results", Value::list(vec![]))
        })
    }

    /// Whether `dnf` would install an older version than the installed one although `allow_downgrade` is not set.
    fn would_downgrade(&self, name: &str) -> Result<bool, Failure> {
        if self.args.bool("allow_downgrade") {
            return Ok(false);
        }
        let output = self.run_dnf_with("--assumeno", &["install", name])?;
        Ok(parse_transaction(&output.stdout_text()).iter().any(|(change, ..)| *change == Change::Downgrade))
    }

    /// Runs `dnf` with these words and makes the result. `notes` are the first entries of `results`.
    fn run_transaction(
        &self,
        words: &[&str],
        before: &[Package],
        notes: Vec<String>,
    ) -> Result<Outcome, Failure> {
        let output = self.run_dnf(words)?;
        let text = output.stdout_text();
        let rows = parse_transaction(&text);
        // with `--assumeno`, `dnf` prints the transaction and then exits with an error
        let declined =
            self.ctx.check && [&text, &output.stderr_text()].iter().any(|t| t.contains("Operation aborted"));
        if !output.ok() && !declined {
            return Err(failure(&output, &words[1..]));
        }
        let mut results = notes;
        results.extend(text.lines().filter_map(|line| {
            let name = line.trim().strip_prefix("No match for argument: ")?;
            Some(format!("No package {name} available."))
        }));
        let changes = if self.args.bool("download_only") && !self.ctx.check {
            rows.iter().map(|(_, package, _)| format!("Downloaded: {package}")).collect()
        } else if self.ctx.check {
            predicted_changes(&rows, before)
        } else {
            actual_changes(before, &self.installed()?)
        };
        if changes.is_empty() {
            return Ok(unchanged(results));
        }
        results.extend(changes);
        let msg = if self.ctx.check {
            "Check mode: No changes made, but would have if not in check mode"
        } else {
            ""
        };
        Ok(Outcome::changed_if(true)
            .with("rc", 0i64)
            .with("results", results.into_iter().collect::<Value>())
            .msg(msg))
    }

    fn list(&self, what: &str) -> Result<Outcome, Failure> {
        let query = |words: &[&str]| -> Result<Vec<Package>, Failure> {
            let output = self.run_dnf(&[&["-q", "repoquery", "--qf", FIELDS_OF_DNF], words].concat())?;
            if !output.ok() {
                return Err(Failure::of_command("dnf cannot list packages", &output));
            }
            Ok(Package::list(&output.stdout_text()))
        };
        let packages = match what {
            "installed" => self.installed()?,
            "updates" | "upgrades" => query(&["--upgrades"])?,
            "available" => query(&["--available"])?,
            "repos" | "repositories" => {
                let output = self.run_dnf(&["-q", "repolist"])?;
                let text = output.stdout_text();
                let rows = text.lines().filter(|line| !line.starts_with("repo id"));
                let repos = rows
                    .filter_map(|line| line.split_whitespace().next())
                    .map(|id| Value::dict(quorate_value::dict! { "repoid" => id, "state" => "enabled" }));
                return Ok(Outcome::ok().with("results", repos.collect::<Value>()).msg(""));
            }
            package => {
                let installed = Package::list(&self.rpm(&["-qa", "--qf", FIELDS, package])?.stdout_text());
                installed.into_iter().chain(query(&["--available", package])?).collect()
            }
        };
        let results: Value = packages.iter().map(Package::value).collect();
        Ok(Outcome::ok().with("results", results).msg(""))
    }
}

fn unchanged(notes: Vec<String>) -> Outcome {
    Outcome::ok().with("rc", 0i64).with("results", notes.into_iter().collect::<Value>()).msg("Nothing to do")
}

fn is_file(name: &str) -> bool {
    name.starts_with('/') && name.ends_with(".rpm")
}

/// Whether a name may mean a certain version of an installed package. This is also true for URLs.
fn is_pinned(name: &str, installed: &[Package]) -> bool {
    let is_version_of = |package: &Package| {
        let rest = name.strip_prefix(package.name.as_str()).unwrap_or_default().trim_start();
        // `python3-dnf` is not a version of `python3`
        rest.starts_with(['<', '>', '='])
            || rest.strip_prefix('-').is_some_and(|rest| rest.starts_with(|c: char| c.is_ascii_digit()))
    };
    name.contains("://") || installed.iter().any(is_version_of)
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Change {
    Install,
    Upgrade,
    Downgrade,
    Remove,
}

/// Parses the table that `dnf` prints before it asks for confirmation. Each row has the change, the full name of the
/// package, and `name.arch`.
fn parse_transaction(text: &str) -> Vec<(Change, String, String)> {
    let mut rows = Vec::new();
    let mut change = None;
    for line in text.lines().take_while(|line| !line.starts_with("Transaction Summary")) {
        if !line.starts_with(' ') {
            change = match line.trim_end().trim_end_matches(':') {
                "Upgrading" => Some(Change::Upgrade),
                "Downgrading" => Some(Change::Downgrade),
                title if title.starts_with("Installing") || title.starts_with("Reinstalling") => {
                    Some(Change::Install)
                }
                title if title.starts_with("Removing") => Some(Change::Remove),
                _ => None,
            };
        }
        let words: Vec<&str> = line.split_whitespace().collect();
        if let (Some(change), true, [name, arch, version, ..]) =
            (change, line.starts_with(' '), words.as_slice())
            && version.starts_with(|c: char| c.is_ascii_digit())
        {
            rows.push((change, format!("{name}-{version}.{arch}"), format!("{name}.{arch}")));
        }
    }
    rows
}

/// The changes that `dnf` would make, in the format of [`actual_changes`].
fn predicted_changes(rows: &[(Change, String, String)], before: &[Package]) -> Vec<String> {
    let added = rows.iter().filter(|(change, ..)| *change != Change::Remove);
    let added = added.map(|(_, package, _)| format!("Installed: {package}"));
    let removed =
        rows.iter().filter(|(change, ..)| *change != Change::Install).map(|(change, package, name)| {
            let old =
                before.iter().find(|installed| format!("{}.{}", installed.name, installed.arch) == *name);
            match old {
                Some(old) if *change != Change::Remove => format!("Removed: {}", old.full_name()),
                _ => format!("Removed: {package}"),
            }
        });
    added.chain(removed).collect()
}

/// The packages that were installed and removed, from the packages before and after a transaction.
fn actual_changes(before: &[Package], after: &[Package]) -> Vec<String> {
    let without = |these: &[Package], those: &[Package], word: &str| -> Vec<String> {
        these.iter().filter(|p| !those.contains(p)).map(|p| format!("{word}: {}", p.full_name())).collect()
    };
    [without(after, before, "Installed"), without(before, after, "Removed")].concat()
}

/// The failure for an error of `dnf`, with ansible-core's message if it has one for the case.
fn failure(output: &Output, names: &[&str]) -> Failure {
    let (stdout, stderr) = (output.stdout_text(), output.stderr_text());
    let none = || Value::list(vec![]);
    let missing: Vec<String> = stdout
        .lines()
        .chain(stderr.lines())
        .filter_map(|line| {
            if let Some(name) = line.trim().strip_prefix("No match for argument: ") {
                return Some(format!("No package {name} available."));
            }
            let filtered = line.trim().starts_with("All matches were filtered out");
            let name = line.rsplit(": ").next().filter(|_| filtered)?;
            Some(format!("{name} {}", line.trim()))
        })
        .collect();
    let without_repositories = stderr.contains("There are no enabled repositories");
    if !missing.is_empty() || without_repositories {
        let all = names.iter().map(|name| format!("No package {name} available."));
        let failures: Value = if missing.is_empty() { all.collect() } else { missing.into_iter().collect() };
        return Failure::new("Failed to install some of the specified packages")
            .with("failures", failures)
            .with("rc", 1i64)
            .with("results", none());
    }
    let group = stderr.lines().find_map(|line| {
        line.strip_prefix("Module or Group '")?.strip_suffix("' is not available.").map(str::to_owned)
    });
    if let Some(group) = group {
        return Failure::new(format!("No group {group} available.")).with("results", none());
    }
    if let Some(problem) =
        stderr.find("Error: \n Problem").map(|at| stderr[at..].trim_start_matches("Error: "))
    {
        return Failure::new(format!("Depsolve Error occurred: {}", problem.trim_end()))
            .with("failures", none())
            .with("rc", 1i64)
            .with("results", none());
    }
    let lines = stderr.lines().map(str::trim).filter(|line| !line.is_empty());
    Failure::of_command("Failed to install some of the specified packages", output)
        .with("failures", lines.collect::<Value>())
        .with("results", none())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn package(name: &str, version: &str) -> Package {
        Package::parse(&format!("{name}\tnoarch\t0\t{version}\t1.el9\t@System")).expect("a line of rpm")
    }

    const TABLE: &str = "Dependencies resolved.\n====\n Package Arch Version Repository Size\n====\n\
                         Installing:\n tree x86_64 1.8.0-10.el9 baseos 56 k\n\
                         Installing weak dependencies:\n tree-doc noarch 1.8.0-10.el9 baseos 56 k\n\
                         Upgrading:\n lab noarch 2.0-1.el9 baseos 5 k\n\
                         Removing dependent packages:\n old noarch 1.0-1 @base 1 k\n\n\
                         Transaction Summary\n====\nInstall 2 Packages\n\nInstalled:\n  tree-1.8.0-10.el9.x86_64\n";

    #[test]
    fn transaction_table_is_parsed() {
        assert_eq!(
            predicted_changes(&parse_transaction(TABLE), &[package("lab", "1.0")]),
            [
                "Installed: tree-1.8.0-10.el9.x86_64",
                "Installed: tree-doc-1.8.0-10.el9.noarch",
                "Installed: lab-2.0-1.el9.noarch",
                "Removed: lab-1.0-1.el9.noarch",
                "Removed: old-1.0-1.noarch",
            ]
        );
        assert_eq!(parse_transaction("Dependencies resolved.\nNothing to do.\nComplete!\n"), []);
        assert_eq!(parse_transaction("Downgrading:\n lab noarch 1.0-1 x 1 k\n")[0].0, Change::Downgrade);
    }

    #[test]
    fn changes_are_found_by_comparing_packages() {
        let (old, new, other) = (package("lab", "1.0"), package("lab", "2.0"), package("other", "1.0"));
        assert_eq!(
            actual_changes(&[old, other.clone()], &[new, other]),
            ["Installed: lab-2.0-1.el9.noarch", "Removed: lab-1.0-1.el9.noarch"]
        );
    }

    #[test]
    fn signing_keys_are_ignored_and_epochs_are_shown() {
        assert!(Package::parse("gpg-pubkey\t(none)\t0\t1\t2\t@System").is_none());
        assert!(Package::parse("").is_none());
        let package = Package::parse("a\tx86_64\t2\t1\t3\tbase").expect("a line of dnf");
        assert_eq!(package.full_name(), "a-2:1-3.x86_64");
    }

    #[test]
    fn names_with_a_version_are_recognized() {
        let installed = [package("lab", "1.0")];
        for (name, pinned) in [
            ("lab-0.9", true),
            ("lab = 0.9", true),
            ("http://m/lab.rpm", true),
            ("tree-1.0", false),
            ("lab-doc", false),
        ] {
            assert_eq!(is_pinned(name, &installed), pinned, "{name}");
        }
    }
}
