//! Finds each vip-manager of a host, with the flags, the variables and the file that it has.

use super::is_ours;
use super::service::{self, Launch};
use crate::examiner::process::known_text;
use crate::examiner::{Process, file_name, output, text};
use quorate_host::Unread;
use quorate_host::clients::VipManager;
use quorate_module::Ctx;
use quorate_system::glob::glob;
use std::path::{Path, PathBuf};

const PROGRAM: &str = "vip-manager";
/// The configuration that `pgsql.yml` writes.
pub(super) const OURS: &str = "/etc/default/vip-manager.yml";
/// The link that enables the unit of `pg_vip_recheck`.
const RECHECK: &str = "/etc/systemd/system/multi-user.target.wants/vip-manager-recheck.path";
/// The folder with the `ip` that leaves the address to a Patroni that leads.
const HOLDING: &str = "/usr/local/lib/quorate/vip-manager";

pub(super) fn find(ctx: &Ctx, processes: &[Process]) -> Result<Vec<VipManager>, Unread> {
    let running = processes.iter().filter(|process| process.name() == PROGRAM);
    let running = running.filter_map(|process| Some((service::unit_of(ctx, *process)?, Some(*process))));
    // Packages leave a sample file, so a stopped one counts only if pgsql.yml has set it up, or its unit is enabled.
    let starts_it = |path: &PathBuf| {
        let is_command = |line: &str| {
            line.starts_with("ExecStart=") && line.split(' ').any(|word| word.ends_with("/vip-manager"))
        };
        text(path).lines().any(is_command)
    };
    let enabled = glob("/etc/systemd/system/*.wants/*.service", None).into_iter().filter(starts_it);
    let enabled = enabled.map(|path| file_name(&path).trim_end_matches(".service").to_owned());
    let stopped = is_ours(OURS).then(|| PROGRAM.to_owned()).into_iter().chain(enabled);
    let mut all: Vec<VipManager> = Vec::new();
    for (unit, process) in running.chain(stopped.map(|unit| (unit, None))) {
        if all.iter().all(|other| other.service.unit != unit) {
            all.push(describe(ctx, &unit, Launch::of(ctx, &unit, process))?);
        }
    }
    Ok(all)
}

pub(super) fn take_from_unit(ctx: &Ctx, found: &mut VipManager) -> Result<(), Unread> {
    let launch = Launch::of_unit(ctx, &found.service.unit);
    if launch.words.first().is_some_and(|word| file_name(Path::new(word)) == PROGRAM) {
        *found = describe(ctx, &found.service.unit, launch)?;
    }
    Ok(())
}

fn describe(ctx: &Ctx, unit: &str, launch: Launch) -> Result<VipManager, Unread> {
    let Launch { words, mut variables, directory } = launch;
    let is_held = variables.iter().any(|variable| variable.starts_with(&format!("PATH={HOLDING}:")))
        && Path::new(HOLDING).join("ip").exists();
    variables.retain(|variable| variable.starts_with("VIP_"));
    let named = quorate_settings::flags(&words).remove("config");
    let named = named
        .or_else(|| variables.iter().rev().find_map(|it| it.strip_prefix("VIP_CONFIG=")).map(str::to_owned));
    let config = named
        .filter(|it| !it.is_empty())
        .map(|it| Path::new("/").join(directory).join(it).display().to_string());
    let config = config.unwrap_or_default();
    Ok(VipManager {
        is_ours: is_ours(&config),
        is_rechecked: Path::new(RECHECK).exists(),
        is_held,
        text: known_text(&config)?.into(),
        words: words.join("\n").into(),
        environment: variables.join("\n").into(),
        service: service::describe(ctx, unit, &config)?,
        release: output(ctx, &[PROGRAM, "--version"])
            .seen()
            .and_then(|printed| release(printed))
            .unwrap_or_default()
            .to_owned(),
        config,
    })
}

fn release(printed: &str) -> Option<&str> {
    printed.match_indices("version").find_map(|(at, word)| {
        let rest = printed[at + word.len()..].trim_start_matches([':', ' ']).trim_start_matches('v');
        rest.split(|c: char| !c.is_ascii_digit() && c != '.')
            .next()
            .filter(|it| it.starts_with(|c: char| c.is_ascii_digit()))
    })
}

#[cfg(test)]
mod tests {
    #[test]
    fn release_is_found_in_the_words_of_each_one() {
        let printed = [
            "version: 1.0.2\n",
            "No version given\nversion: v2.8.0-dirty",
            "vip-manager version 4.0.0",
            "usage",
        ];
        assert_eq!(printed.map(super::release), [Some("1.0.2"), Some("2.8.0"), Some("4.0.0"), None]);
    }
}
