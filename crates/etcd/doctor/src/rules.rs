//! Adds causes and measurements to the planner's findings, finds what only measurements show, and puts all in order.
//!
//! **Invariant:** where `status` names a cure, `doctor` names the same one. A rule has a cure of its own only where the
//! planner has none, or refers to `doctor`.

mod certificates;
mod clients;
mod founding;
mod gateway;
mod later;
mod load;
mod membership;
mod network;
mod obstacles;
mod planned;
mod releases;
mod risks;
mod space;
mod start;
mod trial;

use std::collections::BTreeMap;

use quorate_planner::setting::Setting;
use quorate_planner::{Cure, Kind};

use crate::cause::Cause;
use crate::cluster::{Cluster, Member};
use crate::evidence;
use crate::treatment::{Finding, Look, Step, Treat as _};
use quorate_planner::remedies::{self, OF_ETCD};

pub(crate) use load::elections;

/// The findings of a [measured](Cluster::measured) cluster, causes first.
pub(crate) fn findings(cluster: &Cluster) -> Vec<Finding> {
    if let Some(doubts) = planned::while_work_is_open(cluster) {
        return doubts;
    }
    if let Some(finding) = membership::separate_stores(cluster).or_else(|| network::new_addresses(cluster)) {
        return vec![finding];
    }
    let mut all: Vec<Finding> =
        cluster.members.iter().flat_map(|member| start::obstacles(cluster, member)).collect();
    all.extend(network::findings(cluster, &cluster.inventory.limits));
    all.extend(cluster.members.iter().filter_map(|it| load::slowness(cluster, it)));
    // what follows are symptoms, unless nothing above explains them
    for known in &cluster.planned {
        all.extend(planned::with_causes(cluster, known, &all));
    }
    all.extend(membership::measured(cluster, &all));
    all.extend(start::unexplained(cluster, &all));
    all.extend(load::changing_leaders(cluster, &all));
    all.extend(gateway::findings(cluster));
    all.extend(later::findings(cluster));
    all.extend(clients::findings(cluster, &all));
    all.extend(risks::findings(cluster));
    all.extend(releases::findings(cluster));
    for finding in &mut all {
        add_remedy(cluster, finding);
    }
    all.sort_by_key(|it| (!matches!(&it.reason, Cause::Client(fault) if fault.splits_writes()), it.kind));
    let mut merged: Vec<Finding> = Vec::new();
    for finding in all {
        match merged.iter_mut().find(|it| is_alike(it, &finding)) {
            Some(first) => {
                add_new(&mut first.hosts, finding.hosts);
                add_new(&mut first.evidence, finding.evidence);
                add_new(&mut first.advice.steps, finding.advice.steps);
            }
            None => merged.push(finding),
        }
    }
    let mut merged = certificates::together(merged);
    start::after_repairs(cluster, &mut merged);
    merged.iter().map(|finding| trial::with_results(cluster, finding)).collect()
}

/// The settings that the cures would change, by the labels of the members. Their trials belong into [`Member::cured`].
pub fn settings_to_try(cluster: &Cluster) -> BTreeMap<String, Vec<Setting>> {
    let mut all = BTreeMap::<String, Vec<Setting>>::new();
    for finding in findings(&cluster.measured()).iter().filter(|it| it.kind != Kind::Advice) {
        for (member, settings) in trial::settings_of(cluster, finding) {
            all.entry(member.label.clone()).or_default().extend_from_slice(settings);
        }
    }
    all
}

/// For a finding that only refers to the log of a member.
fn add_remedy(cluster: &Cluster, finding: &mut Finding) {
    let [Step::Look { host, look: Look::Log }] = &finding.advice.steps[..] else { return };
    let lines = match (&finding.reason, cluster.member(host)) {
        (Cause::Exits { error }, _) => vec![error.clone()],
        (cause, Some(member)) if cause.is_symptom() => {
            // The others may log why they reject it.
            let all = cluster.others(member).chain([member]);
            all.flat_map(|it| evidence::errors(it, cluster.is_healthy(it))).collect()
        }
        _ => return,
    };

    if let Some((line, remedy)) =
        lines.iter().rev().find_map(|line| Some((line, remedies::find(OF_ETCD, line)?)))
    {
        finding
            .evidence
            .extend(finding.reason.is_symptom().then(|| line.replacen("its log: ", "etcd logs: ", 1)));
        finding.advice.has_remedy = true;
        finding.advice.condition = Some(format!(
            "the usual cure: {remedy}. Restart it if it has stopped, or its settings change; to read its log"
        ));
    }
}

/// Whether two findings can be one.
fn is_alike(one: &Finding, other: &Finding) -> bool {
    let is_safe_only_alone = |it: &Finding| it.advice.interrupts() || it.reason.changes_members();
    let may_join = other.advice.steps.len() == 1 && !is_safe_only_alone(one) && !is_safe_only_alone(other);
    (one.kind, &one.reason, &one.advice.condition, one.advice.cures())
        == (other.kind, &other.reason, &other.advice.condition, other.advice.cures())
        && (may_join || one.advice.steps == other.advice.steps)
}

fn add_new<T: PartialEq>(to: &mut Vec<T>, items: Vec<T>) {
    for item in items {
        if !to.contains(&item) {
            to.push(item);
        }
    }
}

/// Adds the cure that changes settings of all members, and restarts them one by one.
fn set_everywhere(cluster: &Cluster, finding: Finding, settings: &[(&'static str, String)]) -> Finding {
    let settings: Vec<Setting> =
        settings.iter().cloned().map(|(name, value)| Setting::new(name, value)).collect();
    // for pods, the planner says what to change in their manifest
    let Some(first) = cluster.members.first() else { return finding.only(Step::Status) };
    if cluster.manages(&first.label) {
        let variables = settings.into_iter().filter_map(|setting| Some((setting.variable()?, setting.value)));
        let condition = finding.advice.condition.as_ref().map_or_default(|it| format!("{it}; "));
        return finding
            .provided(format!("{condition}put the same values into the inventory"))
            .operate(cluster, Cure::Configure(variables.collect()));
    }
    let is_written = |member: &Member| member.setup.has_settings_in_container() || member.setup.has_files();
    if cluster.members.iter().all(is_written) {
        return finding.operate(cluster, Cure::Set(settings));
    }
    let flags: Vec<String> = settings.iter().map(|setting| format!("--{setting}")).collect();
    let purpose =
        format!("start one member after another with {}; to see how it is started now", flags.join(" "));
    finding.look(first, &purpose, Look::Command)
}

fn is_acute(finding: &Finding) -> bool {
    finding.kind <= Kind::Slow
}
