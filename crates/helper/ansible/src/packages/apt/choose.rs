//! Decides which packages a task must install or remove.
//!
//! In: the task's packages, the installed ones from dpkg, and the available versions from apt. Out: [`PackageSelection`].

use crate::packages::apt_get::{self as apt, AptPolicy, PackageSpec};
use crate::packages::dpkg::{self, DpkgDatabase, Package};
use quorate_module::args::Args;
use quorate_module::{Ctx, Failure};
use quorate_system::glob::fnmatch;
use std::collections::HashMap;
use std::path::Path;

/// The packages that must be installed.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct PackageSelection {
    /// Arguments for `apt-get`: names with versions.
    pub(super) packages: Vec<String>,
    /// The names of all packages of the task.
    pub(super) names: Vec<String>,
    /// The error message if a package cannot be installed.
    pub(super) error: Option<String>,
}

/// What apt has for a name.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Offer {
    /// A package with versions.
    Real(AptPolicy),
    /// A virtual package, with the packages that provide it.
    Virtual(Vec<String>),
    Unknown,
}

/// Selects packages by dpkg's status file. Queries apt only for packages for which this is not enough.
pub(super) fn select(ctx: &Ctx, args: &Args, specs: &[PackageSpec]) -> Result<PackageSelection, Failure> {
    if args.text("state") == "build-dep" {
        let names: Vec<String> = specs.iter().map(format_spec).collect();
        return Ok(PackageSelection { packages: names.clone(), names, error: None });
    }
    let installed = DpkgDatabase::read(ctx)?;
    let specs = expand(ctx, specs)?;
    if specs.iter().any(|spec| version_of(&installed, &spec.name).is_none()) {
        ctx.end_if_tentative()?;
    }
    let latest = args.text("state") == "latest";
    let release = args.nonempty("default_release");
    let unclear: Vec<&str> = specs
        .iter()
        .filter(|spec| match version_of(&installed, &spec.name) {
            Some(version) => latest || spec.is_pattern() || !spec.accepts(version),
            None => true,
        })
        .map(|spec| spec.name.as_str())
        .collect();
    let policies = apt::policy(ctx, &unclear, release)?;
    let mut offers: HashMap<String, Offer> = HashMap::new();
    for name in unclear {
        offers.insert(name.to_owned(), find_offer(ctx, &policies, name)?);
    }
    // report unknown packages before anything else
    for spec in &specs {
        if offers.get(&spec.name) == Some(&Offer::Unknown) && version_of(&installed, &spec.name).is_none() {
            return Err(Failure::new(format!("No package matching '{}' is available", spec.name)));
        }
    }
    let rule = Rule { latest, only_upgrade: args.bool("only_upgrade") };
    let mut selection = decide(&specs, rule, &offers, |name| version_of(&installed, name).map(str::to_owned));
    add_unconfigured(&mut selection, &installed);
    Ok(selection)
}

/// Adds the task's packages whose installation was interrupted. apt completes it, or says how to.
fn add_unconfigured(selection: &mut PackageSelection, installed: &DpkgDatabase) {
    for name in &selection.names {
        let is_selected = selection.packages.iter().any(|word| word.split('=').next() == Some(name));
        if let Some(package) = installed.get(name).filter(|package| package.is_unconfigured() && !is_selected)
        {
            selection.packages.push(format!("{name}={}", package.version));
        }
    }
}

#[derive(Debug, Clone, Copy)]
struct Rule {
    latest: bool,
    only_upgrade: bool,
}

fn decide(
    specs: &[PackageSpec],
    rule: Rule,
    offers: &HashMap<String, Offer>,
    installed: impl Fn(&str) -> Option<String>,
) -> PackageSelection {
    let mut selection = PackageSelection::default();
    for spec in specs {
        selection.names.push(spec.name.clone());
        let current = installed(&spec.name).or_else(|| match offers.get(&spec.name) {
            // a virtual package with one provider stands for that provider
            Some(Offer::Virtual(providers)) if providers.len() == 1 => installed(&providers[0]),
            _ => None,
        });
        let chosen = match offers.get(&spec.name) {
            Some(Offer::Real(policy)) => spec.choose(policy),
            _ => None,
        };
        match current {
            None if rule.only_upgrade => {}
            None => match (&chosen, &spec.version) {
                (None, Some(_)) => {
                    selection.error =
                        Some(format!("no available installation candidate for {}", format_spec(spec)));
                    return selection;
                }
                (None, None) => selection.packages.push(spec.name.clone()),
                (Some(version), _) => selection.packages.push(format!("{}={version}", spec.name)),
            },
            Some(version) if !spec.accepts(&version) => match &chosen {
                None => {
                    selection.error =
                        Some(format!("no available installation candidate for {}", format_spec(spec)));
                    return selection;
                }
                Some(version) => selection.packages.push(format!("{}={version}", spec.name)),
            },
            // a version with wildcards means the newest version that matches
            Some(version) if rule.latest || spec.is_pattern() => {
                let wanted = |other: &String| {
                    let order = dpkg::compare(other, &version);
                    // without a version in the task, this is apt's candidate, which can be older because of a pin
                    order.is_gt() || order.is_ne() && spec.version.is_none()
                };
                if let Some(other) = chosen.filter(wanted) {
                    selection.packages.push(format!("{}={other}", spec.name));
                }
            }
            Some(_) => {}
        }
    }
    selection
}

/// The package and version in the format of the task.
fn format_spec(spec: &PackageSpec) -> String {
    match &spec.version {
        None => spec.name.clone(),
        Some((apt::Comparison::Equal, version)) => format!("{}={version}", spec.name),
        Some((apt::Comparison::AtLeast, version)) => format!("{}>={version}", spec.name),
    }
}

fn version_of<'a>(installed: &'a DpkgDatabase, name: &str) -> Option<&'a str> {
    installed.get(name).filter(|package| package.is_installed()).map(|package| package.version.as_str())
}

fn find_offer(ctx: &Ctx, policies: &HashMap<String, AptPolicy>, name: &str) -> Result<Offer, Failure> {
    // apt prints names of the host's architecture without it
    let without_arch = name.strip_suffix(dpkg::native_arch()).and_then(|name| name.strip_suffix(':'));
    let found = policies.get(name).or_else(|| policies.get(without_arch?));
    match found {
        Some(policy) if !policy.versions.is_empty() => Ok(Offer::Real(policy.clone())),
        Some(_) => {
            let providers = apt::parse_providers(&apt::run_apt_cache(ctx, &["showpkg", name], None)?);
            Ok(if providers.is_empty() { Offer::Unknown } else { Offer::Virtual(providers) })
        }
        None => Ok(Offer::Unknown),
    }
}

/// Replaces names with wildcards by all matching names.
fn expand(ctx: &Ctx, specs: &[PackageSpec]) -> Result<Vec<PackageSpec>, Failure> {
    let is_pattern = |spec: &PackageSpec| spec.name.contains(['*', '?', '[']);
    if !specs.iter().any(is_pattern) {
        return Ok(specs.to_vec());
    }
    let known = apt::run_apt_cache(ctx, &["pkgnames"], None)?;
    let mut expanded = Vec::new();
    for spec in specs {
        if !is_pattern(spec) {
            expanded.push(spec.clone());
            continue;
        }
        let (pattern, arch) = match spec.name.split_once(':') {
            Some((pattern, arch)) => (pattern, format!(":{arch}")),
            None => (spec.name.as_str(), String::new()),
        };
        let mut names: Vec<&str> = known.lines().filter(|name| fnmatch(name, pattern)).collect();
        names.sort_unstable();
        // `apt-cache pkgnames` also lists virtual packages and names that are only mentioned as dependencies
        let policies = apt::policy(ctx, &names, None)?;
        names.retain(|name| policies.get(*name).is_some_and(|policy| !policy.versions.is_empty()));
        if names.is_empty() {
            return Err(Failure::new(format!("No package(s) matching '{}' available", spec.name)));
        }
        expanded.extend(
            names
                .iter()
                .map(|name| PackageSpec { name: format!("{name}{arch}"), version: spec.version.clone() }),
        );
    }
    Ok(expanded)
}

/// Selects the packages that must be removed.
pub(super) fn select_for_removal(
    ctx: &Ctx,
    args: &Args,
    specs: &[PackageSpec],
) -> Result<Vec<String>, Failure> {
    let installed = DpkgDatabase::read(ctx)?;
    let specs = expand(ctx, specs)?;
    let purge = args.bool("purge");
    Ok(specs
        .iter()
        .filter(|spec| {
            installed.get(&spec.name).is_some_and(|package| {
                package.is_installed() && spec.accepts(&package.version) || purge && package.has_files()
            })
        })
        .map(format_spec)
        .collect())
}

/// Whether a package was installed only because another one needs it.
pub(super) fn is_automatic(extended_states: &str, name: &str) -> bool {
    let (name, arch) = name.split_once(':').unwrap_or((name, dpkg::native_arch()));
    extended_states.split("\n\n").any(|stanza| {
        let field = |key: &str| stanza.lines().find_map(|line| line.strip_prefix(key)).map(str::trim);
        field("Package:") == Some(name)
            && field("Auto-Installed:") == Some("1")
            && field("Architecture:").is_none_or(|found| found == arch || found == "all")
    })
}

/// Whether the package in a file must be installed.
pub(super) fn file_is_missing(ctx: &Ctx, args: &Args, path: &str) -> Result<bool, Failure> {
    if let Err(error) = std::fs::File::open(Path::new(path)) {
        let code = error.raw_os_error().unwrap_or(0);
        let text = error.to_string();
        let text = text.split(" (os error").next().unwrap_or_default();
        return Err(Failure::new(format!(
            "Unable to install package: E:Could not open file {path} - open ({code}: {text})"
        )));
    }
    let tool = ctx.program("dpkg-deb")?;
    let output =
        ctx.run(&apt::command(ctx, [tool.as_str(), "-f", path, "Package", "Version", "Architecture"]))?;
    if !output.ok() {
        return Err(Failure::new(format!("Unable to install package: {}", output.stderr_text().trim())));
    }
    let text = output.stdout_text();
    let field =
        |key: &str| text.lines().find_map(|line| line.strip_prefix(key)).unwrap_or("").trim().to_owned();
    let (name, version, arch) = (field("Package:"), field("Version:"), field("Architecture:"));
    let installed = DpkgDatabase::read(ctx)?;
    let full = if arch == "all" { name } else { format!("{name}:{arch}") };
    let Some(current) = installed.get(&full).filter(|package| Package::is_installed(package)) else {
        return Ok(true);
    };
    let order = dpkg::compare(&version, &current.version);
    if order.is_lt() && !args.bool("allow_downgrade") && !args.bool("force") {
        return Err(Failure::new("A later version is already installed"));
    }
    Ok(order.is_ne() || current.is_unconfigured())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outcome(task: &str, rule: Rule, current: &str) -> String {
        let real = |candidate: &str, others: &[&str]| {
            let mut versions = vec![(candidate.to_owned(), 500)];
            versions.extend(others.iter().map(|version| ((*version).to_owned(), 500)));
            Offer::Real(AptPolicy { candidate: Some(candidate.into()), versions })
        };
        let offers = HashMap::from([
            ("tree".to_owned(), real("2.1-2", &["2.1-1", "2.0-1"])),
            ("jq".to_owned(), real("1.6", &[])),
            ("mta".to_owned(), Offer::Virtual(vec!["exim".into(), "postfix".into()])),
            ("default-mta".to_owned(), Offer::Virtual(vec!["exim".into()])),
        ]);
        let specs: Vec<PackageSpec> = task.split_whitespace().map(PackageSpec::parse).collect();
        let installed = |name: &str| {
            current.split_whitespace().find_map(|pair| {
                pair.split_once('=')
                    .filter(|(known, _)| *known == name)
                    .map(|(_, version)| version.to_owned())
            })
        };
        let selection = decide(&specs, rule, &offers, installed);
        selection.error.unwrap_or_else(|| selection.packages.join(" "))
    }

    #[rustfmt::skip] // read in columns
    #[test]
    fn packages_to_install_are_chosen() {
        let present = Rule { latest: false, only_upgrade: false };
        let latest = Rule { latest: true, only_upgrade: false };
        let upgrade = Rule { latest: true, only_upgrade: true };
        for (task, rule, current, expected) in [
            ("tree",            present, "",           "tree=2.1-2"),
            ("tree jq",         present, "jq=1.5",     "tree=2.1-2"),
            ("tree jq",         latest,  "jq=1.5",     "tree=2.1-2 jq=1.6"),
            ("tree",            latest,  "tree=2.1-2", ""),
            ("tree",            latest,  "tree=3.0",   "tree=2.1-2"),
            ("tree",            upgrade, "",           ""),
            ("tree",            upgrade, "tree=2.0-1", "tree=2.1-2"),
            ("tree=2.1*",       present, "",           "tree=2.1-2"),
            ("tree=2.0*",       present, "tree=2.1-2", "tree=2.0-1"),
            ("tree=2.1*",       present, "tree=2.1-1", "tree=2.1-2"),
            ("tree=2.1*",       present, "tree=2.1-2", ""),
            ("tree=2.1*",       present, "tree=2.1-9", ""),
            ("tree=2.0-1",      present, "tree=2.0-1", ""),
            ("tree=2.1*",       latest,  "tree=2.1-1", "tree=2.1-2"),
            ("tree>=2",         present, "tree=2.0-1", ""),
            ("tree>=9",         present, "tree=2.0-1", "no available installation candidate for tree>=9"),
            ("tree=9",          present, "",           "no available installation candidate for tree=9"),
            ("mta",             present, "",           "mta"),
            ("default-mta",     present, "exim=4",     ""),
            ("default-mta",     present, "",           "default-mta"),
        ] {
            assert_eq!(outcome(task, rule, current), expected, "{task} with {current}");
        }
    }

    #[test]
    fn packages_of_an_interrupted_installation_are_installed_again() {
        let states = ["installed", "unpacked", "half-configured", "triggers-pending"];
        let stanza = |state| {
            format!("Package: {state}\nStatus: install ok {state}\nArchitecture: all\nVersion: 1\n\n")
        };
        let installed = DpkgDatabase::parse(&states.map(stanza).concat());
        let names = states.map(str::to_owned).to_vec();

        let mut selection = PackageSelection { packages: vec!["unpacked=2".into()], names, error: None };
        add_unconfigured(&mut selection, &installed);
        assert_eq!(selection.packages, ["unpacked=2", "half-configured=1"]);
    }

    #[test]
    fn automatically_installed_packages_are_recognized() {
        let arch = dpkg::native_arch();
        let states = format!(
            "Package: libjq1\nArchitecture: {arch}\nAuto-Installed: 1\n\nPackage: jq\nArchitecture: {arch}\nAuto-Installed: 0\n"
        );
        assert!(is_automatic(&states, "libjq1"));
        assert!(!is_automatic(&states, "libjq1:foreign"));
        assert!(!is_automatic(&states, "jq"));
        assert!(!is_automatic(&states, "tree"));
    }
}
