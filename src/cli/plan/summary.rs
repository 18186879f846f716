//! The summary with which a plan begins: for each cluster its release, its members, their restarts, what clients will
//! notice, and what is lost; then the planner's steps and the messages of the roles.
//!
//! In: the events of a run in check mode, and the clusters as they are now. Out: [`Summary`], as text or JSON.
//!
//! **Invariant:** "no keys" is said only of a shipped playbook, or of a plan without unknown tasks.

use crate::cli::check::count;
use quorate_cluster::Observation;
use quorate_guard::watch::ANNOUNCEMENT;
use quorate_journal::forecast::{ClusterEffects, ExpectedStatus, Forecast, PlanItem, PlannedCall};
use quorate_observe::context::cluster::{self, Cluster, EtcdContext};
use quorate_planner::facts::CONFIGURATION;
use quorate_report::progress::{Line, Progress};
use quorate_report::{Event, Recap, Status};
use quorate_value::str_of;
use serde::Serialize;
use std::collections::BTreeSet;

#[derive(Default, Serialize)]
pub(super) struct Summary {
    clusters: Vec<ClusterSummary>,
    steps: Vec<String>,
    notes: Vec<String>,
    /// The failures as the short commands print them.
    #[serde(skip)]
    pub(super) failures: Vec<String>,
    #[serde(skip)]
    progress: Progress,
    /// The official release that the controller can get.
    #[serde(skip)]
    download: Option<String>,
}

#[derive(Serialize)]
struct ClusterSummary {
    cluster: String,
    /// The releases of the members that answer.
    release: Vec<String>,
    /// The release of a new cluster, or that of an upgrade.
    release_after: Option<String>,
    #[serde(flatten)]
    effects: ClusterEffects,
    /// Other hosts on which something changes.
    client_hosts: BTreeSet<String>,
    /// What else changes in a cluster that exists.
    other_changes: Vec<&'static str>,
    lost: Option<&'static str>,
    #[serde(skip)]
    is_new: bool,
}

const SETTINGS: &str = "settings of etcd";
/// Modules, and what the summary says if one of them changes something.
const OTHER_CHANGES: [(&str, &str); 7] = [
    ("etcd_setting", SETTINGS),
    ("etcd_key", "keys"),
    ("etcd_auth", "authentication is turned on or off"),
    ("etcd_user", "users of etcd"),
    ("etcd_role", "roles of etcd"),
    ("x509_certificate", "certificates"),
    ("etcd_backup_timer", "the members' backups"),
];

/// The playbooks of a plan, and its tasks.
pub(super) struct Planned<'a> {
    /// The names of the playbooks' files.
    pub(super) playbooks: Vec<&'a str>,
    pub(super) is_shipped: bool,
    pub(super) items: &'a [(PlanItem, Vec<PlannedCall>)],
    pub(super) forecast: &'a Forecast,
}

impl Summary {
    pub(super) fn event(&mut self, event: &Event) {
        if let Event::Result { step, outcome, .. } = event
            && step.module().ends_with("etcd_release")
            && outcome.status != Status::Skipped
        {
            self.download = outcome.result.get("version").map(str_of).or(self.download.take());
        }
        let lines = self.progress.event(event);
        self.add(lines);
    }

    pub(super) fn end(&mut self, recap: &Recap) {
        let lines = self.progress.end(&[], recap);
        self.add(lines);
    }

    fn add(&mut self, lines: Vec<Line>) {
        for line in lines {
            match line {
                Line::Step(_, title) => self.steps.push(title),
                Line::Message(text) | Line::Warning(text) => self.notes.push(text),
                Line::Error(text) => self.failures.push(text),
                Line::Change(_) | Line::Diff(_) | Line::Tag { .. } => {}
            }
        }
    }

    /// Removes the notes that are listed as warnings of the run.
    pub(super) fn without_warnings(&mut self, warnings: &[String]) {
        self.notes.retain(|note| !warnings.iter().any(|warning| note.ends_with(warning.trim_end())));
    }

    pub(super) fn add_cluster(
        &mut self,
        context: &EtcdContext,
        cluster: &Cluster,
        now: &Observation,
        plan: &Planned,
    ) {
        let effects = plan.forecast.effects(&cluster.spec, now, cluster.policy.max_lag);
        let scope = context.scope(cluster.spec.members.first().map_or("localhost", |it| it.host.as_str()));
        let variable = |name| cluster::text(&scope, name).filter(|text| !text.is_empty());
        let is_member = |host: &str| cluster.spec.members.iter().any(|member| member.host == host);
        let changes: Vec<&PlanItem> = plan.with(ExpectedStatus::Change).collect();
        let runs =
            |playbook| plan.playbooks.contains(&playbook) && changes.iter().any(|it| is_member(&it.key.host));
        let is_new = effects.members.is_empty() && plan.creates_data(&scope);
        let release_after = if runs("etcd-upgrade.yml") {
            variable("etcd_version")
        } else {
            let package = || "the package of the hosts".to_owned();
            is_new.then(|| variable("etcd_image").or_else(|| self.download.clone()).unwrap_or_else(package))
        };
        let compacts =
            changes.iter().any(|item| item.module.ends_with("etcd_compact") && is_member(&item.key.host));
        let has_unknown = plan.with(ExpectedStatus::Unknown).next().is_some();
        // members that are down have their keys, too
        let has_data = !effects.members.is_empty()
            || changes
                .iter()
                .any(|item| item.module.ends_with(quorate_host::VOLUME) && is_member(&item.key.host));
        let lost = if runs("etcd-restore.yml") {
            Some("EVERY WRITE SINCE THE SNAPSHOT")
        } else if runs("etcd-recover.yml") {
            Some("EVERY WRITE THAT THE SURVIVOR HAS NOT RECEIVED")
        } else if effects.purged && has_data {
            Some("ALL KEYS: the cluster is purged, and its data is moved aside")
        } else if (effects.outage && !effects.stops.is_empty()) || (!plan.is_shipped && has_unknown) {
            Some("unknown: check the tasks below")
        } else {
            compacts.then_some("the history of all keys, which `quorate undo` uses")
        };
        // whether authentication can be turned on shows only after the users exist
        let expected = plan.with(ExpectedStatus::Unknown).filter(|item| item.module.ends_with("etcd_auth"));
        let modules: Vec<&str> = changes
            .iter()
            .copied()
            .chain(expected)
            .filter_map(|item| item.module.rsplit('.').next())
            .collect();
        let is_due = |module: &str| modules.contains(&module);
        let by_module = OTHER_CHANGES.iter().filter(|(module, _)| is_due(module)).map(|(_, what)| *what);
        let stays = |host: &String| {
            effects.members.contains(host)
                && effects.members_after.contains(host)
                && !effects.replaced.contains(host)
        };
        let on_members = plan.items.iter().filter(|(item, _)| stays(&item.key.host));
        let calls = on_members.flat_map(|(_, calls)| calls).filter(|call| call.changes);
        let by_path = calls
            .flat_map(PlannedCall::paths)
            .map(|path| if path == CONFIGURATION { SETTINGS } else { "files" });
        let other_changes: BTreeSet<&str> = by_module.chain(by_path).filter(|_| !is_new).collect();
        let is_client =
            |host: &&String| *host != "*" && cluster::text(&context.scope(host), "etcd_cluster").is_none();
        let hosts: BTreeSet<&String> = changes.iter().map(|item| &item.key.host).collect();
        let releases = now.members.iter().filter_map(|member| Some(member.status.as_ref()?.version.clone()));
        self.clusters.push(ClusterSummary {
            cluster: cluster.name().to_owned(),
            release: releases.collect::<BTreeSet<_>>().into_iter().collect(),
            release_after,
            client_hosts: hosts
                .into_iter()
                .filter(is_client)
                .filter(|host| !is_member(host))
                .cloned()
                .collect(),
            effects,
            other_changes: other_changes.into_iter().collect(),
            lost,
            is_new,
        });
    }

    /// Whether all clusters of the plan are new, and it loses nothing.
    pub(super) fn only_creates(&self) -> bool {
        let is_created = |cluster: &ClusterSummary| cluster.is_new && cluster.lost.is_none();
        !self.clusters.is_empty() && self.clusters.iter().all(is_created)
    }

    /// The text, with the messages of the roles if it `has_notes`. What happens to a database is always shown.
    pub(super) fn text(&self, has_notes: bool) -> String {
        let databases: Vec<&str> =
            self.notes.iter().filter_map(|note| note.strip_prefix(ANNOUNCEMENT)).collect();
        let no_restart = if databases.is_empty() { "none" } else { "no member; see PostgreSQL below" };
        let mut out: String = self.clusters.iter().map(|cluster| cluster.text(no_restart)).collect();
        if !databases.is_empty() {
            out.push_str("PostgreSQL\n");
            out.extend(databases.iter().map(|line| format!("  {line}\n")));
        }
        if !self.steps.is_empty() {
            out.push_str("steps\n");
            out.extend(self.steps.iter().enumerate().map(|(at, title)| format!("  {}. {title}\n", at + 1)));
        }
        let notes: Vec<&String> = self.notes.iter().filter(|note| !note.starts_with(ANNOUNCEMENT)).collect();
        if has_notes && !notes.is_empty() {
            out.push_str("the run would print\n");
            out.extend(notes.iter().map(|note| format!("  {}\n", note.replace('\n', "\n  "))));
        }
        out
    }
}

impl Planned<'_> {
    fn with(&self, outlook: ExpectedStatus) -> impl Iterator<Item = &PlanItem> {
        self.items.iter().map(|(item, _)| item).filter(move |item| item.outlook == outlook)
    }

    /// Whether the plan creates the data directory of a member.
    fn creates_data(&self, scope: &quorate_vars::TaskScope) -> bool {
        let data = cluster::text(scope, "etcd_data").unwrap_or_else(|| "/data/etcd".into());
        self.items
            .iter()
            .flat_map(|(_, calls)| calls)
            .any(|call| call.changes && call.paths().contains(&data))
    }
}

impl ClusterSummary {
    fn text(&self, no_restart: &str) -> String {
        let now = self.release.join(", ");
        let release = match (&self.release_after, now.is_empty()) {
            (Some(after), true) => after.clone(),
            (Some(after), false) => format!("{now} → {after}"),
            (None, true) => "unknown".to_owned(),
            (None, false) => now,
        };
        let lost = self.lost.unwrap_or("no keys");
        let others = Some(self.other_changes.join("; ")).filter(|all| !all.is_empty());
        let others = others.map_or_default(|all| format!("  also      {all}\n"));
        format!(
            "cluster {}\n  version   {release}\n  members   {}\n  restarts  {}\n  clients   {}\n{others}  lost      {lost}\n",
            self.cluster,
            self.members(),
            self.restarts(no_restart),
            self.clients()
        )
    }

    fn members(&self) -> String {
        let ClusterEffects { members, members_after, replaced, .. } = &self.effects;
        if members.is_empty() {
            return format!("none answers now; {} afterwards", members_after.len());
        }
        let only_in =
            |one: &[String], other: &[String]| one.iter().filter(|it| !other.contains(it)).cloned().collect();
        let parts: [(&str, Vec<String>); 3] = [
            ("add", only_in(members_after, members)),
            ("replace", replaced.clone()),
            ("remove", only_in(members, members_after)),
        ];
        let parts = parts.iter().filter(|(_, hosts)| !hosts.is_empty());
        match parts.map(|(verb, hosts)| format!("{verb} {}", hosts.join(", "))).collect::<Vec<_>>().join("; ")
        {
            changes if changes.is_empty() => format!("{}, no change", members.len()),
            changes => format!("{} → {}: {changes}", members.len(), members_after.len()),
        }
    }

    fn restarts(&self, none: &str) -> String {
        let ClusterEffects { restarts, stops, .. } = &self.effects;
        let restarts = if restarts.is_empty() { none.to_owned() } else { restarts.join(", ") };
        if stops.is_empty() {
            restarts
        } else {
            format!("{restarts}; stopped afterwards: {}", stops.join(", "))
        }
    }

    fn clients(&self) -> String {
        let effects = &self.effects;
        let requests = if effects.outage {
            "OUTAGE: they cannot read or write while the cluster has no quorum"
        } else if effects.members.is_empty() && self.release_after.is_some() {
            "the cluster is new"
        } else if !effects.quorum {
            "they cannot read or write now"
        } else if !effects.restarts.is_empty() || !effects.stops.is_empty() {
            "no outage; those of a member that stops connect to another one"
        } else if effects.members != effects.members_after {
            "no outage; those outside the inventory need the new endpoints"
        } else {
            "no outage"
        };
        match self.client_hosts.len() {
            0 => requests.to_owned(),
            hosts => format!("{requests}; changes on {}", count(hosts, "other host")),
        }
    }
}
