//! What a trial start has found: the settings or the data that etcd refuses, and with what it does start.

use quorate_planner::setting::Setting;
use quorate_planner::{Advice, Cure, Kind, Release};
use quorate_settings::flags;
use quorate_settings::trial::{OtherRelease, Trial};

use super::obstacles::Obstacle;
use crate::cause::Cause;
use crate::cluster::{Cluster, Member};
use crate::repair::Repair;
use crate::treatment::{Finding, Look, Step, Treat as _};

const WORKS: &str = "a trial start works";

pub(super) fn obstacle(cluster: &Cluster, member: &Member) -> Option<Obstacle> {
    let (setup, Trial::Refused(refusal)) = (&member.setup, &member.trial) else { return None };
    let evidence =
        format!("{}{}", if refusal.is_foreseen { "" } else { "a trial start fails with: " }, refusal.words);
    if let Some(release) = &refusal.release {
        return Some(other_release(member, release).shown_by(evidence));
    }
    let has_flag = refusal.cure.iter().any(|(name, _)| flags(&setup.command).contains_key(name));
    let is_in_file = setup.configuration.is_some() && !has_flag;
    let is_rewritten = is_in_file && cluster.manages(&member.label);
    if let Some(name) = refusal.culprit.as_ref().filter(|_| !is_rewritten) {
        // A flag without a value reads as `true`.
        let text = setup.next(name).filter(|value| *value != "true").unwrap_or(name).to_owned();
        let line = setup.source(name).map_or(Look::Log, |file| Look::Line { text, file: file.to_owned() });
        let obstacle = Obstacle::new(Cause::RefusedSettings { names: vec![name.clone()], is_in_file });
        let obstacle = obstacle.shown_by(evidence).shown_by(format!("{WORKS} without --{name}"));
        return Some(
            obstacle.or_look("correct its value, and start the member; to see where it is set", line),
        );
    }

    // its log says the same, and its start has a finding of its own
    if cluster.is_down(member) && (refusal.cure.is_empty() || is_rewritten) {
        return None;
    }
    let refused: Vec<&str> = refusal
        .cure
        .iter()
        .map(|it| it.0.as_str())
        .filter(|name| {
            setup.source(name).is_some()
                && (setup.next(name).is_some() || flags(&setup.command).contains_key(*name))
        })
        .collect();
    let names = refused.into_iter().map(str::to_owned).collect();
    let mut obstacle = Obstacle::new(Cause::RefusedSettings { names, is_in_file }).shown_by(evidence);
    if is_rewritten {
        obstacle.finding = obstacle.finding.operate(cluster, Cure::Configure(Vec::new()));
        return Some(obstacle);
    } else if refusal.cure.is_empty() {
        return Some(obstacle);
    }
    let settings = Setting::all(refusal.cure.clone());
    let change = |setting: &Setting| match setting.value.as_str() {
        "" => format!("without --{}", setting.name),
        _ => format!("with --{setting}"),
    };
    let changes: Vec<String> = settings.iter().map(change).collect();
    let obstacle = obstacle.shown_by(format!("{WORKS} {}", changes.join(", ")));
    let condition = if settings.iter().all(|setting| setting.value.is_empty()) {
        "to do without it; or correct its value"
    } else {
        "to keep what the member is meant to have"
    };
    Some(obstacle.provided(condition).fixed_by(setup.set_all(settings)))
}

/// The settings that the cure of a finding changes, with their members.
pub(super) fn settings_of<'a>(
    cluster: &'a Cluster,
    finding: &'a Finding,
) -> Vec<(&'a Member, &'a [Setting])> {
    let mut all = Vec::new();
    for step in &finding.advice.steps {
        match step {
            Step::Operation(Advice { cure: Cure::Set(settings), .. }) => {
                all.extend(cluster.members.iter().map(|member| (member, &settings[..])));
            }
            Step::Repair { host, repairs, .. } => {
                all.extend(repairs.iter().filter_map(|repair| match repair {
                    Repair::Set(settings) => Some((cluster.member(host)?, &settings[..])),
                    _ => None,
                }));
            }
            _ => {}
        }
    }
    all
}

/// Takes back a cure that has failed its trial, and says if etcd has more to object to.
pub(super) fn with_results(cluster: &Cluster, finding: &Finding) -> Finding {
    let mut checked = finding.clone();
    for (member, settings) in settings_of(cluster, finding) {
        let settings = settings.iter().map(Setting::to_string).collect::<Vec<_>>().join(",");
        match &member.cured {
            Some(Err(why)) if finding.kind != Kind::Advice => {
                let evidence = format!("{settings} is no cure on {}: {why}", member.label);
                let purpose = "change that where the member is set up; to see how it is started";
                return checked.shown_by([evidence]).look(member, purpose, Look::Command);
            }
            Some(Ok(Trial::Refused(refusal))) => {
                checked.evidence.retain(|line| !line.starts_with(WORKS));
                checked.evidence.push(format!(
                    "{settings} is only a first step on {}, after which etcd fails with: {}",
                    member.label, refusal.words
                ));
            }
            _ => {}
        }
    }
    checked
}

fn other_release(member: &Member, release: &OtherRelease) -> Obstacle {
    let OtherRelease { installed, needed, working } = release;
    let program = member.setup.command.first().map_or("etcd", String::as_str);
    let cause = Cause::OtherRelease {
        program: program.to_owned(),
        installed: installed.clone(),
        needed: needed.clone(),
    };
    let mut obstacle = Obstacle::new(cause);
    obstacle.finding.evidence.extend(working.iter().map(|other| format!("{other} starts with a copy of it")));
    let is_newer = Release::parse(installed) > Release::parse(needed);
    let purpose = match Release::parse(installed).filter(|_| is_newer && member.setup.pid().is_some()) {
        Some(Release { minor, .. }) => format!(
            "`quorate upgrade 3.{minor}` prepares the data while the member runs; or install {needed} again. To check the program"
        ),
        None if is_newer => format!(
            "install the newest etcd {needed} there again, and start the member. After that, `quorate upgrade` prepares the data \
             for {installed}. To check the program"
        ),
        None => format!(
            "install the newest etcd {needed} there again, and start the member; to check the program"
        ),
    };
    let obstacle = match working {
        Some(_) => obstacle.provided(&format!(
            "and install the packages of {needed} again, if packages have brought {installed}"
        )),
        None => obstacle,
    };
    obstacle
        .fixed_by(working.clone().map(|other| vec![Repair::UseProgram(other)]))
        .or_look(&purpose, Look::Release(program.to_owned()))
}
