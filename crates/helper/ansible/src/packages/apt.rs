//! `apt`: manages packages of Debian and Ubuntu with `apt-get`, `apt-cache` and dpkg's status file.
//!
//! Installed packages are read from dpkg's status file. `apt-cache` runs only if this is not enough to decide, so a
//! task that has nothing to change usually starts no program.
//!
//! **Invariant:** check mode runs `apt-get` with `--simulate` only.
//!
//! Not here: repositories (`apt_repository`), keys (`apt_key`), answers to the questions of packages (`debconf`).

mod choose;
mod policy_rc_d;

use crate::packages::apt_get::{self as apt, PackageSpec};
use choose::{PackageSelection, select};
use policy_rc_d::PolicyRcD;
use quorate_module::args::Args;
use quorate_module::spec::{CheckSupport, Param, ParamType, Spec};
use quorate_module::{Ctx, Diff, Failure, Module, Outcome};
use quorate_system::process::Output;
use quorate_value::{Dict, dict};
use std::path::Path;
use std::time::{Duration, SystemTime};

/// The `apt` module.
pub struct Apt;

static SPEC: Spec = Spec::new("apt", "Installs, upgrades and removes packages of Debian and Ubuntu.")
    .diff()
    .check(CheckSupport::Exact).params(&[
        Param::list("name", ParamType::Str).operand().aliases(&["package", "pkg"]).doc(
            "Packages: `foo`, `foo=1.2*`, `foo>=1.2`, `foo:arm64`, `foo*`; `*` with `state: latest` upgrades all.",
        ),
        Param::str("state")
            .choices(&["absent", "build-dep", "fixed", "latest", "present"])
            .default_str("present")
            .doc("Whether the packages should be installed. `latest` also upgrades them, `build-dep` installs their build dependencies, `fixed` repairs broken dependencies."),
        Param::bool("update_cache").aliases(&["update-cache"]).doc("Run `apt-get update` first."),
        Param::int("update_cache_retries").default_int(5).doc("Number of retries if the update fails."),
        Param::int("update_cache_retry_max_delay").default_int(12).doc("Maximum delay between retries, in seconds."),
        Param::int("cache_valid_time")
            .default_int(0)
            .doc("Update the package lists only if they are older than this number of seconds. Implies `update_cache`."),
        Param::bool("purge").default_bool(false).doc("Also delete the configuration files of removed packages."),
        Param::str("default_release")
            .aliases(&["default-release"])
            .doc("Release to prefer, as with `apt-get -t`."),
        Param::bool("install_recommends")
            .aliases(&["install-recommends"])
            .doc("Whether to install recommended packages. Default: apt's own setting."),
        Param::bool("force")
            .default_bool(false)
            .doc("Like `apt-get --force-yes`: accept unsigned packages and downgrades. Dangerous."),
        Param::bool("allow_unauthenticated")
            .default_bool(false)
            .aliases(&["allow-unauthenticated"])
            .doc("Install packages without a valid signature."),
        Param::bool("allow_downgrade")
            .default_bool(false)
            .aliases(&["allow-downgrade", "allow_downgrades", "allow-downgrades"])
            .doc("Allow an older version to replace a newer one."),
        Param::bool("allow_change_held_packages")
            .default_bool(false)
            .doc("Allow changes to packages that are on hold."),
        Param::str("upgrade").choices(&["dist", "full", "no", "safe", "yes"]).default_str("no").doc(
            "Upgrade all packages: `yes` and `safe` never remove packages, `full` and `dist` may.",
        ),
        Param::str("dpkg_options")
            .default_str("force-confdef,force-confold")
            .doc("Options for dpkg, separated by commas."),
        Param::path("deb").doc("Path of a package file on the host, or its URL. Separate several with commas."),
        Param::bool("autoremove")
            .default_bool(false)
            .doc("Remove packages that were installed as dependencies and are no longer needed."),
        Param::bool("autoclean")
            .default_bool(false)
            .doc("Delete package files from the cache if the repositories no longer have them."),
        Param::bool("clean").default_bool(false).doc("Delete all package files from the cache."),
        Param::int("policy_rc_d").doc(
            "Exit code of `/usr/sbin/policy-rc.d` while the task runs; 101 prevents packages from starting services.",
        ),
        Param::bool("only_upgrade").default_bool(false).doc("Only upgrade installed packages; install no new ones."),
        Param::bool("fail_on_autoremove").default_bool(false).doc("Fail if packages would be removed."),
        Param::bool("force_apt_get").default_bool(false).doc("Use `apt-get` even if `aptitude` is installed."),
        Param::int("lock_timeout").default_int(60).doc("Maximum number of seconds to wait while another program uses apt."),
        Param::bool("auto_install_module_deps").default_bool(true).doc("No effect: this module needs no additional packages."),
    ])
    .mutually_exclusive(&[&["deb", "name", "upgrade"]]);

impl Module for Apt {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        Task { args, ctx, apt_get: ctx.program("apt-get")? }.run()
    }
}

struct Task<'a> {
    args: &'a Args,
    ctx: &'a Ctx,
    apt_get: String,
}

/// The state of the package lists.
struct PackageLists {
    updated: bool,
    time: i64,
}

impl PackageLists {
    fn entries(&self) -> Dict {
        dict! {"cache_updated" => self.updated, "cache_update_time" => self.time}
    }
}

impl Task<'_> {
    fn run(&self) -> Result<Outcome, Failure> {
        let args = self.args;
        let wanted: Vec<String> =
            args.strings("name").into_iter().filter(|name| !name.trim().is_empty()).collect();
        let upgrade = args.str("upgrade").filter(|mode| *mode != "no");
        let nothing_else = wanted.is_empty() && upgrade.is_none() && args.nonempty("deb").is_none();
        if args.bool("clean") {
            let outcome = self.clean()?;
            if nothing_else {
                return Ok(outcome);
            }
        }
        let cache = self.refresh()?;
        let is_update =
            args.bool("update_cache") || args.int("cache_valid_time").is_some_and(|time| time != 0);
        if nothing_else && (is_update || !(args.bool("autoremove") || args.bool("autoclean"))) {
            // an update of the lists counts as a change only if the task names no packages, and then nothing is cleaned up
            return Ok(Outcome::changed_if(cache.updated).with_all(cache.entries()));
        }
        if let Some(mode) = upgrade {
            return self.upgrade(mode);
        }
        if let Some(files) = args.nonempty("deb") {
            if args.text("state") != "present" {
                return Err(Failure::new("deb only supports state=present"));
            }
            return self.install_files(files);
        }
        let all = wanted.iter().filter(|name| *name == "*").count();
        if args.text("state") == "latest" && all > 0 {
            if wanted.len() == all {
                return self.upgrade("yes");
            }
            return Err(Failure::new(
                "unable to install additional packages when upgrading all installed packages",
            ));
        }
        let wanted: Vec<&str> = wanted.iter().map(String::as_str).filter(|name| *name != "*").collect();
        if wanted.is_empty() {
            if args.bool("autoclean") {
                return self.clean_up("autoclean");
            }
            if args.bool("autoremove") {
                return self.clean_up("autoremove");
            }
        }
        let specs: Vec<PackageSpec> = wanted.iter().map(|name| PackageSpec::parse(name)).collect();
        let with_cache = |failure: Failure| {
            cache.entries().into_iter().fold(failure, |failure, (key, value)| failure.with(key, value))
        };
        match args.text("state") {
            "absent" => self.remove(&specs),
            _ => self.install(&specs, &cache, with_cache),
        }
    }

    fn lock_timeout(&self) -> Duration {
        Duration::from_secs(self.args.int("lock_timeout").unwrap_or(60).try_into().unwrap_or(0))
    }

    /// Updates the package lists if the task requires it.
    fn refresh(&self) -> Result<PackageLists, Failure> {
        let args = self.args;
        let before = apt::updated_at();
        let time = before.as_secs() as i64;
        let valid = args.int("cache_valid_time").unwrap_or(0);
        if !args.bool("update_cache") && valid == 0 {
            return Ok(PackageLists { updated: false, time });
        }
        let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).map_or(0, |since| since.as_secs());
        if valid > 0 && time.saturating_add(valid) >= now as i64 {
            return Ok(PackageLists { updated: false, time });
        }
        self.ctx.end_if_tentative()?;
        if self.ctx.check {
            return Ok(PackageLists { updated: true, time });
        }
        apt::update(
            self.ctx,
            args.int("update_cache_retries").unwrap_or(5),
            args.int("update_cache_retry_max_delay").unwrap_or(12),
            self.lock_timeout(),
        )?;
        let after = apt::updated_at();
        // two updates may fall into one second
        Ok(PackageLists { updated: after != before, time: after.as_secs() as i64 })
    }

    /// `dpkg_options` and the lock's timeout, as arguments.
    fn dpkg_options(&self) -> Vec<String> {
        let mut words = Vec::new();
        for option in self.args.text("dpkg_options").split(',').map(str::trim).filter(|o| !o.is_empty()) {
            words.extend(["-o".into(), format!("Dpkg::Options::=--{option}")]);
        }
        words.extend(["-o".into(), format!("DPkg::Lock::Timeout={}", self.lock_timeout().as_secs())]);
        words
    }

    fn flag(&self, param: &str, option: &'static str) -> Option<&'static str> {
        self.args.bool(param).then_some(option)
    }

    fn simulate(&self) -> Option<&'static str> {
        self.ctx.check.then_some("--simulate")
    }

    /// Runs apt's program with these arguments. The text for messages has an empty word for each [`Part::Word`] without
    /// an option, as in ansible-core.
    fn run_apt(&self, parts: Vec<Part>) -> Result<AptRun, Failure> {
        self.ctx.end_if_tentative()?;
        let mut argv: Vec<String> = Vec::new();
        let mut shown: Vec<String> = Vec::new();
        for part in parts {
            match part {
                Part::Program(path) => {
                    argv.push(path.clone());
                    shown.push(path);
                }
                Part::Word(word) => {
                    argv.extend(word.map(str::to_owned));
                    shown.push(word.unwrap_or("").to_owned());
                }
                Part::Options(words) => {
                    shown.push(
                        words
                            .chunks(2)
                            .map(|pair| {
                                let quoted = pair[1].starts_with("Dpkg::Options");
                                if quoted { format!("-o \"{}\"", pair[1]) } else { pair.join(" ") }
                            })
                            .collect::<Vec<_>>()
                            .join(" "),
                    );
                    argv.extend(words);
                }
                Part::Packages(names) => {
                    shown.push(names.iter().map(|name| format!("'{name}'")).collect::<Vec<_>>().join(" "));
                    argv.extend(names);
                }
                Part::More(words) => {
                    shown.extend(words.iter().cloned());
                    argv.extend(words);
                }
            }
        }
        let _guard = PolicyRcD::set(self.args.int("policy_rc_d").filter(|_| !self.ctx.check))?;
        let command = apt::command(self.ctx, argv.iter().map(String::as_str)).must_finish();
        let output = apt::run_patiently(self.ctx, &command, self.lock_timeout())?;
        Ok(AptRun { shown: shown.join(" "), output })
    }

    fn release(&self) -> Vec<String> {
        self.args.nonempty("default_release").map_or(vec![], |release| vec!["-t".into(), release.into()])
    }

    fn permissions(&self) -> Vec<String> {
        [
            ("allow_unauthenticated", "--allow-unauthenticated"),
            ("allow_downgrade", "--allow-downgrades"),
            ("allow_change_held_packages", "--allow-change-held-packages"),
        ]
        .into_iter()
        .filter_map(|(param, option)| self.flag(param, option))
        .map(str::to_owned)
        .collect()
    }

    fn install(
        &self,
        specs: &[PackageSpec],
        cache: &PackageLists,
        with_cache: impl Fn(Failure) -> Failure,
    ) -> Result<Outcome, Failure> {
        let args = self.args;
        let build = args.text("state") == "build-dep";
        let PackageSelection { packages, names, error } = select(self.ctx, args, specs)?;
        if let Some(error) = error {
            return Err(with_cache(Failure::new(error)));
        }
        let mut outcome = Outcome::ok();
        if !packages.is_empty() {
            let fixed = (args.text("state") == "fixed").then_some("--fix-broken");
            let mut parts = vec![
                Part::Program(self.apt_get.clone()),
                Part::Word(Some("-y")),
                Part::Options(self.dpkg_options()),
                Part::Word(self.flag("only_upgrade", "--only-upgrade")),
                Part::Word(fixed),
                Part::Word(self.flag("force", "--force-yes")),
            ];
            if !build {
                parts.push(Part::Word(self.flag("autoremove", "--auto-remove")));
            }
            parts.extend([
                Part::Word(self.flag("fail_on_autoremove", "--no-remove")),
                Part::Word(self.simulate()),
                Part::Word(Some(if build { "build-dep" } else { "install" })),
                Part::Packages(packages),
            ]);
            let mut more = self.release();
            if let Some(recommends) = args.flag("install_recommends") {
                let value = if recommends { "yes" } else { "no" };
                more.extend(["-o".into(), format!("APT::Install-Recommends={value}")]);
            }
            more.extend(self.permissions());
            parts.push(Part::More(more));
            let run = self.run_apt(parts)?;
            if !run.output.ok() {
                return Err(with_cache(run.failure(&format!("'{}'", run.shown))));
            }
            let changed = !build || !run.changes_nothing();
            outcome = run.outcome(changed);
        }
        if !build {
            self.mark_manual(&names)?;
        }
        Ok(outcome.with_all(cache.entries()))
    }

    /// Marks packages of the task as manually installed, so that `autoremove` keeps them.
    fn mark_manual(&self, names: &[String]) -> Result<(), Failure> {
        let states = std::fs::read_to_string("/var/lib/apt/extended_states").unwrap_or_default();
        let automatic: Vec<&str> =
            names.iter().map(String::as_str).filter(|name| choose::is_automatic(&states, name)).collect();
        let Some(mark) = self.ctx.which("apt-mark").filter(|_| !automatic.is_empty()) else { return Ok(()) };
        self.ctx.end_if_tentative()?;
        if self.ctx.check {
            return Ok(());
        }
        let mut words = vec![mark.as_str(), "manual"];
        words.extend(automatic);
        let output = self.ctx.run(&apt::command(self.ctx, words))?;
        if output.ok() { Ok(()) } else { Err(Failure::of_command("apt-mark failed", &output)) }
    }

    fn remove(&self, specs: &[PackageSpec]) -> Result<Outcome, Failure> {
        let args = self.args;
        let packages = choose::select_for_removal(self.ctx, args, specs)?;
        if packages.is_empty() {
            return Ok(Outcome::ok());
        }
        let listed = packages.join(" ");
        let mut more = Vec::new();
        more.extend(
            self.flag("allow_change_held_packages", "--allow-change-held-packages").map(str::to_owned),
        );
        more.push("remove".into());
        let run = self.run_apt(vec![
            Part::Program(self.apt_get.clone()),
            Part::Word(Some("-q")),
            Part::Word(Some("-y")),
            Part::Options(self.dpkg_options()),
            Part::Word(self.flag("purge", "--purge")),
            Part::Word(self.flag("force", "--force-yes")),
            Part::Word(self.flag("autoremove", "--auto-remove")),
            Part::Word(self.simulate()),
            Part::More(more),
            Part::Packages(packages),
        ])?;
        if !run.output.ok() {
            return Err(run.failure(&format!("'apt-get remove {listed}'")));
        }
        Ok(run.outcome(true))
    }

    fn upgrade(&self, mode: &str) -> Result<Outcome, Failure> {
        let args = self.args;
        let aptitude = match mode {
            "dist" => None,
            _ if args.bool("force_apt_get") => None,
            _ => self.ctx.which("aptitude"),
        };
        let warn = aptitude.is_none() && mode != "dist" && !args.bool("force_apt_get");
        let verb: &[&str] = match (mode, aptitude.is_some()) {
            ("dist", _) | ("full", false) => &["dist-upgrade"],
            ("full", true) => &["full-upgrade"],
            (_, false) => &["upgrade", "--with-new-pkgs"],
            (_, true) => &["safe-upgrade"],
        };
        let program = aptitude.clone().unwrap_or_else(|| self.apt_get.clone());
        let mut words: Vec<String> = verb.iter().map(|word| (*word).to_owned()).collect();
        if aptitude.is_none() {
            words.extend(self.flag("autoremove", "--auto-remove").map(str::to_owned));
        }
        let shown = words.join(" ");
        let mut tail = words;
        tail.extend(self.release());
        let mut parts = vec![
            Part::Program(program.clone()),
            Part::Word(Some("-y")),
            Part::Options(self.dpkg_options()),
            Part::Word(self.flag("force", "--force-yes")),
            Part::Word(self.flag("fail_on_autoremove", "--no-remove")),
        ];
        parts.push(Part::More(if aptitude.is_none() { self.permissions() } else { vec![] }));
        parts.push(Part::Word(self.simulate()));
        parts.push(Part::More(tail));
        let run = self.run_apt(parts)?;
        if !run.output.ok() {
            let failure = run.failure(&format!("'{program} {shown}'"));
            return Err(if warn { failure.warn(NO_APTITUDE) } else { failure });
        }
        let changed = !run.changes_nothing()
            && !run.output.stdout_text().contains("\n0 packages upgraded, 0 newly installed, 0 to remove");
        let stdout = run.output.stdout_text();
        let outcome = run.outcome(changed).msg(stdout);
        Ok(if warn { outcome.warn(NO_APTITUDE) } else { outcome })
    }

    fn clean(&self) -> Result<Outcome, Failure> {
        let run = self.run_apt(vec![
            Part::Program(self.apt_get.clone()),
            Part::Word(Some("clean")),
            Part::Word(self.simulate()),
        ])?;
        if !run.output.ok() {
            return Err(run.failure("apt-get clean"));
        }
        let stdout = run.output.stdout_text();
        Ok(run.outcome(true).msg(stdout))
    }

    fn clean_up(&self, verb: &'static str) -> Result<Outcome, Failure> {
        let run = self.run_apt(vec![
            Part::Program(self.apt_get.clone()),
            Part::Word(Some("-y")),
            Part::Options(self.dpkg_options()),
            Part::Word(self.flag("purge", "--purge")),
            Part::Word(self.flag("force", "--force-yes")),
            Part::Word(Some(verb)),
            Part::Word(self.simulate()),
        ])?;
        if !run.output.ok() {
            return Err(run.failure(&format!("'apt-get {verb}'")));
        }
        let marker = if verb == "autoremove" { "The following packages will be REMOVED" } else { "Del " };
        let changed = run.output.stdout_text().contains(marker);
        Ok(run.outcome(changed))
    }

    /// Whether apt would remove packages for these files, but only those whose place they take, as dpkg would.
    fn removes_only_replaced(&self, files: &[String]) -> Result<bool, Failure> {
        let (tool, mut replaced) = (self.ctx.program("dpkg-deb")?, Vec::new());
        for file in files {
            let field = self
                .ctx
                .run(&apt::command(self.ctx, [tool.as_str(), "-f", file.as_str(), "Replaces"]))?
                .stdout_text();
            replaced.extend(field.split(',').filter_map(package_name).map(str::to_owned));
        }
        if replaced.is_empty() || self.args.bool("fail_on_autoremove") {
            return Ok(false);
        }
        let words = [self.apt_get.as_str(), "--simulate", "install"]
            .into_iter()
            .chain(files.iter().map(String::as_str));
        let simulated = self.ctx.run(&apt::command(self.ctx, words))?.stdout_text();
        let removals =
            simulated.lines().filter_map(|line| line.strip_prefix("Remv ").or(line.strip_prefix("Purg ")));
        let removed: Vec<&str> = removals.filter_map(package_name).collect();
        Ok(!removed.is_empty() && removed.iter().all(|name| replaced.iter().any(|it| it == name)))
    }

    /// Installs package files with `apt-get install ./file.deb`, which also installs their dependencies. It fails
    /// if other packages are in the way.
    fn install_files(&self, files: &str) -> Result<Outcome, Failure> {
        let mut downloads = Vec::new();
        let mut packages = Vec::new();
        for file in files.split(',').map(str::trim).filter(|file| !file.is_empty()) {
            let path = if file.contains("://") {
                self.ctx.end_if_tentative()?;
                let download = crate::network::get_url::fetch_package(self.ctx, file, "deb")?;
                let path = download.path().to_string_lossy().into_owned();
                downloads.push(download);
                path
            } else {
                file.to_owned()
            };
            if choose::file_is_missing(self.ctx, self.args, &path)? {
                packages.push(if Path::new(&path).is_absolute() { path } else { format!("./{path}") });
            }
        }
        if packages.is_empty() {
            return Ok(Outcome::ok().with("stdout", "").with("stderr", ""));
        }
        let mut more = self.permissions();
        if let Some(recommends) = self.args.flag("install_recommends") {
            let value = if recommends { "yes" } else { "no" };
            more.extend(["-o".into(), format!("APT::Install-Recommends={value}")]);
        }
        let run = self.run_apt(vec![
            Part::Program(self.apt_get.clone()),
            Part::Word(Some("-y")),
            Part::Options(self.dpkg_options()),
            Part::Word(self.flag("force", "--force-yes")),
            Part::Word((!self.removes_only_replaced(&packages)?).then_some("--no-remove")),
            Part::Word(self.simulate()),
            Part::Word(Some("install")),
            Part::Packages(packages),
            Part::More(more),
        ])?;
        if !run.output.ok() {
            return Err(run.failure(&format!("'{}'", run.shown)));
        }
        Ok(run.outcome(true))
    }
}

/// The package with which a text begins, without architecture and version.
fn package_name(text: &str) -> Option<&str> {
    text.trim_start().split([' ', ':', '(', '\n']).next().filter(|name| !name.is_empty())
}

const NO_APTITUDE: &str = "Could not find aptitude. Using apt-get instead";

/// A part of a command line. Each kind has its format in messages.
enum Part {
    Program(String),
    Word(Option<&'static str>),
    Options(Vec<String>),
    Packages(Vec<String>),
    More(Vec<String>),
}

/// The output of apt's program, with the command line for messages.
struct AptRun {
    shown: String,
    output: Output,
}

impl AptRun {
    fn changes_nothing(&self) -> bool {
        let printed = self.output.stdout_text();
        printed.contains("\n0 upgraded, 0 newly installed, 0 to remove")
            && !printed.contains(" not fully installed")
    }

    fn failure(&self, what: &str) -> Failure {
        Failure::of_command(format!("{what} failed: {}", self.output.stderr_text()), &self.output)
    }

    fn outcome(&self, changed: bool) -> Outcome {
        let out = self.output.stdout_text();
        Outcome::changed_if(changed)
            .diff(Diff::prepared(apt::change_summary(&out)))
            .with("stdout", out)
            .with("stderr", self.output.stderr_text())
    }
}
