//! The programs of a member: where they come from, and whether their release fits the cluster.
//!
//! **Invariant:** a member that has data keeps its programs, whatever the inventory says. Only an upgrade changes them.

use crate::decisions::decisions;
use crate::reports::{Loop, Stat};
use crate::vars::{Result, Vars};
use quorate_host::Site;
use quorate_host::member::PACKAGED_PROGRAM;
use quorate_planner::command::UPGRADE;
use quorate_planner::reports::{ClusterView, LiveView};
use serde::{Deserialize, Serialize};

const NONE: &str = "none";

/// The result of `etcd_release_facts`; no version if the task has not run.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Installed {
    pub(crate) version: Option<String>,
}

/// `6` for `3.6` and for `3.6.14`.
pub(crate) fn minor(version: &str) -> Option<u32> {
    quorate_planner::Release::parse(version).map(|release| release.minor)
}

/// Whether a release is the wanted one, or one of its patches.
fn is_release(version: &str, wanted: &str) -> bool {
    format!("{version}.").starts_with(&format!("{wanted}."))
}

/// The facts from `tasks/place.yml`, or else from `tasks/look.yml`.
fn host(vars: &Vars<'_>) -> Result<LiveView> {
    let place: LiveView = vars.read("etcd_place")?;
    if place.aside.is_empty() { vars.seen() } else { Ok(place) }
}

/// What differs between hosts.
#[derive(Debug, Serialize)]
pub(crate) struct OnHost {
    aside: String,
    /// It is of the Red Hat family.
    by_dnf: bool,
    /// The directory for `etcd_debs`.
    package_cache: &'static str,
}

pub(crate) fn on_host(vars: &Vars<'_>) -> Result<OnHost> {
    let host = host(vars)?;
    let by_dnf = ["dnf", "dnf5", "yum"].contains(&host.pkg_mgr.as_str());
    Ok(OnHost {
        aside: host.aside,
        by_dnf,
        package_cache: if by_dnf { "/var/cache/" } else { "/var/cache/apt/archives/" },
    })
}

/// The host's CPU architecture, which becomes a part of a path on the controller.
pub(crate) fn machine(vars: &Vars<'_>) -> Result<String> {
    Ok(Some(host(vars)?.machine).filter(|name| crate::vars::is_made_of(name, "_")).unwrap_or_default())
}

/// Repositories of rpm packages have several releases: these are the newest patch of the wanted one, or of the cluster's.
pub(crate) fn rpms(vars: &Vars<'_>) -> Result<Vec<String>> {
    let release = [vars.text("etcd_version")?, vars.text("etcd_cluster_release")?]
        .into_iter()
        .find(|it| !it.is_empty());
    let suffix = release.map_or_default(|release| format!("-{release}[.-]*"));
    Ok(vars.texts("etcd_packages")?.into_iter().map(|name| name + &suffix).collect())
}

fn is_from_package(vars: &Vars<'_>) -> Result<bool> {
    Ok(vars.text("etcd_source")? == "package")
}

/// Whether a member that has no programs of its own yet gets those of the host's repositories.
pub(crate) fn gets_package(vars: &Vars<'_>) -> Result<bool> {
    Ok(is_from_package(vars)? && !program_stays(vars)? && vars.texts("etcd_debs")?.is_empty())
}

/// The release of a host's package, if it is too old for a new member.
pub(crate) fn old_package(found: &Site) -> Option<&str> {
    found.packaged.as_deref().filter(|release| minor(release).is_some_and(|minor| minor < 4))
}

pub(crate) fn program_there(vars: &Vars<'_>) -> Result<String> {
    let mut there = host(vars)?.programs;
    if let Some(of_others) = there.remove("unit") {
        return Ok(of_others);
    }
    Ok(vars
        .texts("etcd_program_paths")?
        .into_iter()
        .find(|it| there.contains_key(it))
        .unwrap_or_else(|| NONE.to_owned()))
}

fn program_stays(vars: &Vars<'_>) -> Result<bool> {
    let has_data = || -> Result<bool> { Ok(vars.setup()?.has_data && !vars.flag("etcd_purges_host")?) };
    Ok(program_there(vars)? != NONE
        && (vars.value("etcd_seen")?.is_null() || vars.flag("etcd_program_kept")? || has_data()?))
}

/// The program that the unit runs.
pub(crate) fn program(vars: &Vars<'_>) -> Result<String> {
    match (program_stays(vars)?, is_from_package(vars)?) {
        (true, _) => program_there(vars),
        (false, true) => vars.path(PACKAGED_PROGRAM),
        (false, false) => vars.text("etcd_released_program"),
    }
}

/// Whether an official release has to be installed.
pub(crate) fn release_due(vars: &Vars<'_>) -> Result<bool> {
    if is_from_package(vars)? || program_stays(vars)? {
        return Ok(false);
    }
    // the real path ends with VERSION/bin/etcd
    let path = host(vars)?.programs.remove(&vars.text("etcd_released_program")?).unwrap_or_default();
    let wanted = vars.text("etcd_version")?;
    Ok(wanted.is_empty() || !is_release(path.rsplit('/').nth(2).unwrap_or_default(), &wanted))
}

/// The command that prints the release of the next start: that of the unit, or of `etcd_image`.
fn version_of(vars: &Vars<'_>) -> Result<Vec<String>> {
    if vars.runtime()?.has_programs() {
        return Ok(vec![vars.text("etcd_program")?, "--version".to_owned()]);
    }
    let (engine, image) = (vars.runtime()?.name(), vars.text("etcd_image")?);
    Ok([engine, "run", "--rm", "--network=host", "--entrypoint=etcd", &image, "--version"]
        .map(str::to_owned)
        .to_vec())
}

decisions! {
    /// For `tasks/download.yml`.
    Download {
        /// The host lacks the official release of `etcd_version`. A member that has data keeps its programs.
        is_due: bool,
        /// The tarballs of `etcd_files`, if `etcd_source` is file.
        files: Vec<String>,
    }
}

pub(crate) fn download(vars: &Vars<'_>) -> Result<Download> {
    let is_due = vars.runtime()?.has_programs() && release_due(vars)?;
    Ok(Download {
        is_due,
        files: if vars.text("etcd_source")? == "file" { vars.texts("etcd_files")? } else { Vec::new() },
    })
}

decisions! {
    /// For `tasks/install.yml`.
    Install {
        /// The arguments of the module package, for `etcd_packages`; empty if nothing comes from the repositories.
        package: serde_json::Value,
        /// The files of tasks that install an official release or `etcd_debs`, or switch to the package's program.
        files: Vec<&'static str>,
        /// The message that the member runs another release than `etcd_version`.
        note: String,
    }
}

pub(crate) fn install(vars: &Vars<'_>) -> Result<Install> {
    let (is_packaged, by_dnf) =
        (vars.text("etcd_program")? == vars.path(PACKAGED_PROGRAM)?, on_host(vars)?.by_dnf);
    // if both programs are there, nothing is downloaded, so that later runs work on hosts without a network
    let lacks =
        is_packaged && !vars.read::<Loop<Stat>>("etcd_programs")?.results.iter().all(|it| it.stat.exists);
    let is_unit = vars.is_unit()?;
    let has_files = is_unit && !vars.texts("etcd_debs")?.is_empty();
    let package = match (lacks && is_unit && !has_files, by_dnf) {
        (false, _) => serde_json::json!({}),
        (true, true) => serde_json::json!({"name": rpms(vars)?}),
        (true, false) => {
            serde_json::json!({"name": vars.texts("etcd_packages")?, "update_cache": true, "cache_valid_time": 3600})
        }
    };
    let (wanted, runs) = (vars.text("etcd_version")?, vars.entry()?.unwrap_or_default().status.version);
    let differs =
        !(wanted.is_empty() || runs.is_empty() || is_release(&runs, &wanted) || is_from_package(vars)?);
    let note = if differs && vars.setup()?.has_data {
        let host = vars.host()?;
        format!(
            "{host} runs etcd {runs}, but etcd_version is {wanted}. To upgrade the members one after another, run {UPGRADE}"
        )
    } else {
        String::new()
    };
    let files = [
        if release_due(vars)? {
            Some("programs.yml")
        } else {
            (lacks && has_files).then(|| package_tasks(by_dnf))
        },
        (lacks && !is_unit).then_some("link.yml"),
        has_files.then_some("allow.yml"),
        (is_packaged && program_there(vars)? == vars.text("etcd_released_program")?)
            .then_some("packaged.yml"),
    ];
    Ok(Install { package, files: files.into_iter().flatten().collect(), note })
}

decisions! {
    /// For `tasks/steps/upgrade`.
    Upgrade {
        /// The file of tasks that installs the new release from `etcd_source`.
        file: &'static str,
        /// The file of tasks that installs packages on this kind of host.
        package_file: &'static str,
        /// The program that the unit runs afterwards. With `etcd_keep`, that is the unit's own.
        program: String,
        /// The package of `etcd_debs` or `etcd_packages` that shows which release the host can get.
        candidate: String,
    }
}

pub(crate) fn upgrade(vars: &Vars<'_>) -> Result<Upgrade> {
    let (host_program, is_kept) = (host(vars)?.programs.remove("unit"), vars.flag("etcd_keep")?);
    let (is_packaged, host) = (vars.text("etcd_source")? == "package", on_host(vars)?);
    let names = if host.by_dnf { rpms(vars)? } else { vars.texts("etcd_packages")? };
    let copied = |file: &String| format!("{}{}", host.package_cache, file.rsplit('/').next().unwrap_or(file));
    Ok(Upgrade {
        file: if is_packaged { "install_packages.yml" } else { "../../programs.yml" },
        package_file: package_tasks(host.by_dnf),
        program: match host_program.filter(|_| is_kept) {
            Some(own) => own,
            None if is_packaged => PACKAGED_PROGRAM.to_owned(),
            None => vars.text("etcd_released_program")?,
        },
        candidate: vars
            .texts("etcd_debs")?
            .first()
            .map(copied)
            .or(names.into_iter().next())
            .unwrap_or_default(),
    })
}

fn package_tasks(by_dnf: bool) -> &'static str {
    if by_dnf { "rpms.yml" } else { "packages.yml" }
}

/// Which release a new cluster of units gets, for one of its hosts to print.
pub(crate) fn given(vars: &Vars<'_>) -> Result<String> {
    let release = vars.read::<Installed>("etcd_given")?.version.unwrap_or_default();
    if release.is_empty() || !vars.runtime()?.has_programs() || !vars.is_speaker()? {
        return Ok(String::new());
    }
    let is_packaged = vars.text("etcd_program")? == vars.path(PACKAGED_PROGRAM)?;
    let origin = match (is_packaged, vars.texts("etcd_debs")?.is_empty()) {
        (false, _) => "an official release",
        (true, _) if vars.is_process()? => "which the hosts have already",
        (true, true) => "from the package repositories",
        (true, false) => "from the packages in etcd_debs",
    };
    let is_old = minor(&release).is_some_and(|minor| minor < 5);
    let sentences = [
        Some(format!("Cluster {} gets etcd {release}, {origin}.", vars.text("etcd_cluster")?)),
        is_old.then(|| "WARNING: this version gets no more fixes, not even for security.".to_owned()),
        (is_old && is_packaged).then(|| {
            "For the newest version that Quorate supports, set etcd_source: release and etcd_version: \"3.7\"".to_owned()
        }),
    ];
    Ok(sentences.into_iter().flatten().collect::<Vec<_>>().join(" "))
}

decisions! {
    /// For `tasks/release.yml`.
    Release {
        /// The oldest release in `etcd_before`, such as 3.5.
        of_cluster: String,
        /// The files of tasks that install a newer release, if that in `etcd_has_release` is older than the cluster's.
        files: Vec<&'static str>,
        /// Why a member of this host's release cannot join; empty if it can.
        refusal: String,
    }
}

/// etcd rejects a member whose release is older than the cluster's, or more than one minor release newer.
pub(crate) fn release(vars: &Vars<'_>) -> Result<Release> {
    let members = vars.read::<ClusterView>("etcd_before")?.members;
    let oldest = members.iter().filter_map(|it| minor(&it.status.version)).min();
    let version = |name| -> Result<Option<String>> { Ok(vars.read::<Installed>(name)?.version) };
    let (first, (is_unit, is_package)) =
        (version("etcd_has_release")?, (vars.is_unit()?, is_from_package(vars)?));
    let is_old = first.as_deref().and_then(minor).zip(oldest).is_some_and(|(own, oldest)| own < oldest);
    let files = match (is_old && is_unit, is_package) {
        (false, _) => Vec::new(),
        (true, true) => vec![package_tasks(on_host(vars)?.by_dnf)],
        (true, false) => vec!["fetch.yml", "programs.yml"],
    };
    let now = version("etcd_has_newer_release")?.or(first).unwrap_or_default();
    let refusal = match minor(&now).zip(oldest) {
        Some((own, oldest))
            if !(oldest..=oldest.saturating_add(1)).contains(&own) && !vars.is_check_mode()? =>
        {
            format!(
                "{} has etcd {now}, but cluster {} runs 3.{oldest}: etcd accepts no member with an older version, or with one \
             that is more than one minor version newer. The cluster was not changed. Set {}",
                vars.host()?,
                vars.text("etcd_cluster")?,
                match (is_unit, is_package) {
                    _ if vars.is_process()? =>
                        format!("etcd_source to release, and etcd_version to 3.{oldest}"),
                    (true, false) => format!("etcd_version to a version of 3.{oldest}"),
                    (true, true) =>
                        format!("etcd_debs to a list of packages of 3.{oldest} on the controller"),
                    (false, _) => format!("etcd_image to an image of 3.{oldest}"),
                }
            )
        }
        _ => String::new(),
    };
    let of_cluster = oldest.map_or_default(|minor| format!("3.{minor}"));
    let refusal = vars.lacks(&["etcd_before", "etcd_has_release"])?.unwrap_or(refusal);
    Ok(Release { of_cluster, files, refusal })
}

decisions! {
    /// For `tasks/settings.yml`.
    Settings {
        /// Why `etcd_extra_config` has no effect on an `etcd_foreign` member; empty for others.
        refusal: String,
        /// The command that prints the release which has to support the settings; empty if that is `etcd_version`.
        command: Vec<String>,
    }
}

pub(crate) fn settings(vars: &Vars<'_>) -> Result<Settings> {
    let (host, noun) = (vars.host()?, vars.runtime()?.noun());
    let refusal = vars.flag("etcd_foreign")?.then(|| {
        format!(
            "{host}: etcd_extra_config has no effect, since Quorate did not create this {noun}. Nothing was changed. Set \
             the flags of the {noun} instead"
        )
    });
    let is_on_host = is_from_package(vars)? || !vars.runtime()?.has_programs() || program_stays(vars)?;
    Ok(Settings {
        refusal: refusal.unwrap_or_default(),
        command: if is_on_host { version_of(vars)? } else { Vec::new() },
    })
}
