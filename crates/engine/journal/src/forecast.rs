//! Plans as data: what each task would do on each host, and the check that a run does only that.
//!
//! In: results of a run in check mode, and the guard's observations of clusters. Out: a [`Plan`], which is saved to a
//! file; and a [`PlanEnforcer`], which compares every task with the plan right before it runs.
//!
//! **Invariant:** a plan contains no secret. For tasks with `no_log`, and for values that are marked as secret, it says
//! only whether something changes. A result that cannot be known before the run is marked as unknown, never guessed.

mod effects;
mod members;

pub use effects::ClusterEffects;
pub use members::{MemberChange, is_planned};

use crate::ResultKey;
use quorate_playbook::playbook::short_name;
use quorate_playbook::program::Step;
use quorate_quorum::quorum::margin;
use quorate_report::outcome::{PlayEffect, TaskResult};
use quorate_report::{Status, diff};
use quorate_value::{Dict, Value, str_of};
use quorate_vars::TaskScope;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use std::collections::{BTreeMap, HashMap, HashSet};
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Version of the file format of plans.
pub const VERSION: u32 = 1;

/// The expected result of a task on a host.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ExpectedStatus {
    /// The task would change nothing.
    Same,
    /// The task would change something.
    Change,
    /// The task would be skipped, because its condition is false.
    Skip,
    /// The result is known only after the task has run.
    Unknown,
    /// The task would fail.
    Fail,
}

/// The expected result of one task on one host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlanItem {
    /// The task and the host.
    pub key: PlanKey,
    /// The task's name.
    pub title: String,
    /// The task's module.
    pub module: String,
    /// The expected result.
    pub outlook: ExpectedStatus,
    /// The difference, as shown to the user.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub diff: String,
    /// A digest of the content before the task; `None` if there is no difference to show, or it has a secret.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub before: Option<String>,
    /// A digest of the content after the task; `None` in the same cases.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after: Option<String>,
}

/// Identifies a task on a host in a plan's file.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PlanKey {
    /// The host; `*` for a task that runs once for all.
    pub host: String,
    /// The play's number.
    pub play: u32,
    /// File, line and column of the task.
    pub place: String,
    /// Whether the task runs as a handler.
    pub handler: bool,
    /// Number of earlier runs of this task on the host, from 0.
    pub nth: u32,
}

impl From<&ResultKey> for PlanKey {
    fn from(key: &ResultKey) -> Self {
        PlanKey {
            host: key.host.clone(),
            play: key.play,
            place: key.place.clone(),
            handler: key.handler,
            nth: key.nth,
        }
    }
}

/// A saved plan.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Plan {
    /// Version of the file format.
    pub version: u32,
    /// The version of Quorate that made the plan.
    pub quorate: String,
    /// Time when the plan was made, in seconds since 1970.
    pub at: u64,
    /// The machine and directory where the plan was made; missing in plans of earlier releases.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub place: Option<quorate_playbook::place::RunLocation>,
    /// The options of the planned run.
    pub asked: crate::RunRequest,
    /// The files that the run read on the controller, with digests.
    pub inputs: BTreeMap<String, String>,
    /// The expected results of all tasks on all hosts, in order.
    pub items: Vec<PlanItem>,
}

/// A planned step during which a member is down.
#[derive(Debug, Clone)]
pub struct MemberDowntime {
    /// The task.
    pub title: String,
    /// The host.
    pub host: String,
    /// Whether the same step starts the member again.
    pub comes_back: bool,
}

/// A cluster, and the planned steps that stop its members.
#[derive(Debug, Clone)]
pub struct ClusterForecast {
    /// The observation of the cluster before the run.
    pub seen: quorate_quorum::Observation,
    /// The maximum lag of a healthy member, in log entries.
    pub max_lag: u64,
    /// The steps, in the order of the plan, each with the voters that the cluster has by then.
    pub steps: Vec<(MemberDowntime, Vec<String>)>,
}

/// Key in the result of a task that creates the current content again, after an earlier task of the plan has removed
/// it.
pub const RESTORES: &str = "_quorate_restores";

/// The content of a file after a planned write.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PlannedContent {
    /// Content with this digest.
    Digest(String),
    /// The same content as now, although an earlier task of the plan changes it.
    AsNow,
    /// The result does not contain the content.
    Unknown,
}

/// A planned call of a module, for `--as-shell`.
#[derive(Debug, Clone)]
pub struct PlannedCall {
    /// The module.
    pub module: String,
    /// Rendered arguments.
    pub args: Dict,
    /// `environment`.
    pub environment: Vec<(String, String)>,
    /// The user of the privilege escalation, if any.
    pub become_: Option<String>,
    /// The host to which the task is delegated, if any.
    pub delegated: Option<String>,
    /// Whether `no_log` hides the call.
    pub hidden: bool,
    /// The index of the loop item.
    pub nth: usize,
    /// Whether this call would change something.
    pub changes: bool,
    /// The difference that the call would make; empty if it has a secret.
    pub diff: String,
    /// The content of the file that the call would write.
    pub after: PlannedContent,
    /// If the arguments or the difference have a secret: the variables and files that it comes from.
    pub secret: Option<Vec<String>>,
    /// The same for `environment`.
    pub environment_secret: Option<Vec<String>>,
}

impl PlannedCall {
    /// The paths that the call creates or changes.
    pub fn paths(&self) -> Vec<String> {
        created_paths(&self.module, &self.args)
    }

    /// Adds the result of this call in check mode, from the result of its task.
    fn set_result(&mut self, result: &Dict) {
        let own = match result.get("results") {
            Some(Value::List(items)) => items.get(self.nth).and_then(Value::as_dict),
            _ => Some(result),
        };
        let Some(own) = own else { return };
        self.changes = own.get("changed").is_some_and(Value::is_truthy);
        self.after = match text_after(own) {
            _ if own.contains_key(RESTORES) => PlannedContent::AsNow,
            Some(digest) => PlannedContent::Digest(digest),
            None => PlannedContent::Unknown,
        };
        let differences = differences(own);
        let shown: String = differences.iter().map(diff::render).collect();
        if differences.iter().any(Value::holds_secret) || quorate_playbook::secrets::contains_secret(&shown) {
            self.secret.get_or_insert_default();
        } else {
            self.diff = shown;
        }
    }
}

fn holds_secret(value: &Value) -> bool {
    if matches!(value, Value::Int(_) | Value::Big(_)) {
        return quorate_playbook::secrets::contains_secret(&quorate_value::str_of(value));
    }
    let mut texts = Vec::new();
    texts_of(value, &mut texts);
    value.holds_secret() || texts.iter().any(|text| quorate_playbook::secrets::contains_secret(text))
}

/// The variables in these values of a task that have a secret, each with the place of its definition.
fn secret_sources(call: &CallRequest<'_>, written: &[Value]) -> Vec<String> {
    let mut names = std::collections::BTreeSet::new();
    for value in written {
        quorate_playbook::program::graph::words(value, &mut |word| {
            names.insert(word.to_owned());
        });
    }
    names
        .iter()
        .filter_map(|name| {
            let raw = call.scope.lookup(name)?;
            let value = quorate_vars::render::value(call.scope, &raw).ok()?;
            let place = quorate_playbook::playbook::span_of(&raw, quorate_value::Span::default());
            let place = if place.is_known() {
                format!(" ({})", quorate_playbook::diag::short_place(place))
            } else {
                String::new()
            };
            holds_secret(&value).then(|| format!("`{name}`{place}"))
        })
        .collect()
}

/// The sources of the secrets in `environment`; `None` if it has none.
fn environment_secret(call: &CallRequest<'_>) -> Option<Vec<String>> {
    let sources = secret_sources(call, &call.step.keywords.environment);
    let secret =
        call.environment.iter().filter(|(_, value)| quorate_playbook::secrets::contains_secret(value));
    let names = secret.map(|(name, _)| format!("`{name}` of `environment`"));
    let all: Vec<String> = if sources.is_empty() { names.collect() } else { sources };
    (!all.is_empty()).then_some(all)
}

/// The ID of a member that a task of the plan would add, until etcd chooses the real one.
pub const ANNOUNCED: &str = "known after the member is added";

/// A task's call of a module.
#[derive(Clone, Copy)]
pub struct CallRequest<'a> {
    /// The host of the task.
    pub host: &'a str,
    /// The task.
    pub step: &'a Step,
    /// The task's variables.
    pub scope: &'a TaskScope,
    /// The module.
    pub module: &'a str,
    /// The module's arguments.
    pub args: &'a Dict,
    /// `environment`.
    pub environment: &'a [(String, String)],
    /// The user of the privilege escalation, if any.
    pub become_user: Option<&'a str>,
    /// The host to which the task is delegated, if any.
    pub delegated: Option<&'a str>,
    /// `no_log`.
    pub hidden: bool,
    /// The index of the loop item.
    pub nth: usize,
}

/// Collects the expected results during a run in check mode.
#[derive(Default)]
pub struct Forecast {
    inner: Mutex<Collected>,
}

#[derive(Default)]
struct Collected {
    items: Vec<PlanItem>,
    /// The step of each item.
    steps: Vec<quorate_playbook::program::StepId>,
    /// Rendered names of tasks.
    titles: HashMap<quorate_playbook::program::StepId, String>,
    calls: HashMap<(quorate_playbook::program::StepId, String), Vec<PlannedCall>>,
    /// The calls of each item, after its task has ended.
    item_calls: HashMap<usize, Vec<PlannedCall>>,
    clusters: BTreeMap<String, ClusterForecast>,
    created: HashMap<String, HashSet<String>>,
    /// The planned changes of member lists, each with the name of its cluster.
    members: Vec<(String, MemberChange)>,
    /// The planned stops, starts and restarts of members in their order, each with its host.
    turns: Vec<(String, effects::Turn)>,
    /// For each host, the state that the plan leaves there.
    planned: HashMap<String, PlannedState>,
    unknown_vars: HashMap<String, HashSet<String>>,
}

impl Forecast {
    fn inner(&self) -> MutexGuard<'_, Collected> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records a call of a module.
    pub fn calls(&self, call: &CallRequest<'_>) {
        let seen = PlannedCall {
            module: call.module.to_owned(),
            args: call.args.clone(),
            become_: call.become_user.map(str::to_owned),
            delegated: call.delegated.map(str::to_owned),
            hidden: call.hidden,
            nth: call.nth,
            changes: false,
            diff: String::new(),
            after: PlannedContent::Unknown,
            secret: call
                .args
                .values()
                .any(holds_secret)
                .then(|| secret_sources(call, std::slice::from_ref(&call.step.task.action.args))),
            environment: call.environment.to_vec(),
            environment_secret: environment_secret(call),
        };
        self.inner().calls.entry((call.step.id, call.host.to_string())).or_default().push(seen);
    }

    /// Records the rendered name of a task.
    pub fn named(&self, step: quorate_playbook::program::StepId, title: &str) {
        self.inner().titles.insert(step, title.to_owned());
    }

    /// Records the result of a task.
    pub fn ended(&self, key: &ResultKey, host: &str, step: &Step, done: &TaskResult) {
        let mut item = item(key, step, done);
        // check mode has edited the present content of a file that an earlier task changes
        if item.after.is_some() && self.may_differ_later(host, step).is_some() {
            item.after = None;
        }
        let mut inner = self.inner();
        let mut texts = Vec::new();
        let calls = inner.calls.get(&(step.id, host.to_owned()));
        calls
            .into_iter()
            .flatten()
            .flat_map(|call| call.args.values())
            .for_each(|value| texts_of(value, &mut texts));
        if item.outlook == ExpectedStatus::Change && texts.iter().any(|text| text.contains(ANNOUNCED)) {
            item.outlook = ExpectedStatus::Unknown;
        }
        // check mode has seen the old content of a source that an earlier task replaces
        let has_new_source = |call: &PlannedCall| {
            let source = call.args.get("src").map(str_of).filter(|_| is_write(&call.module));
            source.is_some_and(|path| inner.created.get("*").is_some_and(|paths| paths.contains(&path)))
        };
        if calls.into_iter().flatten().any(has_new_source) {
            item.after = None;
            if item.outlook == ExpectedStatus::Same {
                item.outlook = ExpectedStatus::Unknown;
            }
        }
        if item.outlook == ExpectedStatus::Unknown
            && (done.register.is_some() || step.task.register.is_some())
        {
            let names = done.register.clone().map_or_else(|| step.task.registered_names(), |name| vec![name]);
            inner.unknown_vars.entry(host.to_owned()).or_default().extend(names);
        }
        // variables that are set from an unknown result are unknown, too
        let set: Vec<String> = done
            .effects
            .iter()
            .filter_map(|effect| match effect {
                PlayEffect::Set { vars, .. } => Some(vars),
                _ => None,
            })
            .flat_map(|vars| vars.keys().map(|key| key.json_text().into_owned()))
            .collect();
        if !set.is_empty() {
            drop(inner);
            let dependency = self.depends_on_unknown(host, step);
            inner = self.inner();
            if dependency.is_some() {
                inner.unknown_vars.entry(host.to_owned()).or_default().extend(set);
            }
        }
        let mut calls = inner.calls.remove(&(step.id, host.to_owned())).unwrap_or_default();
        for call in &mut calls {
            call.set_result(&done.result);
        }
        if item.outlook == ExpectedStatus::Change {
            for call in &calls {
                // files that are created by a delegated task, or by a task that runs once, can be used by all hosts
                let whom = if call.delegated.is_some() || key.host == "*" { "*" } else { host };
                inner
                    .created
                    .entry(whom.to_owned())
                    .or_default()
                    .extend(created_paths(&call.module, &call.args));
                let at = call.delegated.as_deref().unwrap_or(host).to_owned();
                inner.turns.extend(effects::Turn::of(call).map(|turn| (at.clone(), turn)));
                inner.planned.entry(at).or_default().record_change(&call.module, &call.args, &call.after);
            }
        }
        if matches!(item.outlook, ExpectedStatus::Change | ExpectedStatus::Unknown) {
            for call in calls.iter().filter(|call| EDITS.contains(&base_name(&call.module))) {
                let at = call.delegated.as_deref().unwrap_or(host).to_owned();
                let paths = created_paths(&call.module, &call.args).into_iter().map(|path| (path, None));
                inner.planned.entry(at).or_default().written.extend(paths);
            }
            // the module `fetch` writes to the controller
            for call in calls.iter().filter(|call| short_name(&call.module) == "fetch") {
                let path = call.args.get("dest").map(str_of);
                inner.created.entry("*".into()).or_default().extend(path.clone());
                inner.planned.entry("localhost".into()).or_default().recreated.extend(path);
            }
            for call in
                calls.iter().filter(|call| matches!(short_name(&call.module), "command" | "shell" | VOLUME))
            {
                let at = call.delegated.as_deref().unwrap_or(host).to_owned();
                let mut texts = Vec::new();
                call.args.values().for_each(|value| texts_of(value, &mut texts));
                let (texts, planned) = (texts.join(" "), inner.planned.entry(at).or_default());
                planned.made_by.retain(|path, _| !names_file(&texts, path));
                planned.commands.push(texts);
            }
        }
        let at = inner.items.len();
        inner.item_calls.insert(at, calls);
        inner.items.push(item);
        inner.steps.push(step.id);
    }

    /// Records a step that would stop a member.
    pub fn record_absence(
        &self,
        spec: &quorate_quorum::ClusterSpec,
        seen: &quorate_quorum::Observation,
        max_lag: u64,
        absence: MemberDowntime,
    ) {
        // The members of a purged cluster stop as they are now.
        let then = if self.replaces_data(&spec.name) {
            seen.clone()
        } else {
            self.planned_cluster(spec, seen.clone())
        };
        let stays = |voter: &&quorate_quorum::SeenMember| !voter.id.is_some_and(|id| self.removes(id));
        let voters = then.voters().filter(stays).map(quorate_quorum::SeenMember::label).collect();

        let mut inner = self.inner();
        let turn = if absence.comes_back { effects::Turn::Restart } else { effects::Turn::Stop };
        inner.turns.push((absence.host.clone(), turn));
        // On a host that the inventory does not list as a member, the guard knows the same cluster only by its ID.
        let is_same = |it: &&ClusterForecast| {
            let mut named = it.seen.cluster_ids.iter().filter(|id| seen.cluster_ids.contains(id));
            named.any(|id| [&it.seen.cluster, &seen.cluster].contains(&&id.to_string()))
        };
        let key =
            inner.clusters.iter().find(|(_, it)| is_same(it)).map_or(&seen.cluster, |(key, _)| key).clone();
        let new = || ClusterForecast { seen: seen.clone(), max_lag, steps: Vec::new() };
        let known = inner.clusters.entry(key).or_insert_with(new);
        if seen.cluster_ids.iter().all(|id| id.to_string() != seen.cluster) {
            known.seen.cluster.clone_from(&seen.cluster);
        }
        known.steps.push((absence, voters));
    }

    /// Records that the member which the plan has stopped on this host starts again. Check mode finds it running, so no task
    /// shows that.
    pub fn record_return(&self, host: &str) {
        let inner = &mut *self.inner();
        let last_steps = inner.clusters.values_mut().filter_map(|cluster| cluster.steps.last_mut());
        for (absence, _) in last_steps.filter(|(it, _)| it.host == host && !it.comes_back) {
            absence.comes_back = true;
            inner.turns.push((host.to_owned(), effects::Turn::Start));
        }
    }

    /// Returns the clusters with the planned steps that stop their members.
    pub fn clusters(&self) -> Vec<ClusterForecast> {
        self.inner().clusters.values().cloned().collect()
    }

    /// Returns the items, each with its calls.
    pub fn items(&self) -> Vec<(PlanItem, Vec<PlannedCall>)> {
        let mut inner = self.inner();
        let mut item_calls = std::mem::take(&mut inner.item_calls);
        let items = inner.items.iter().zip(&inner.steps).enumerate();
        let called = |item: &PlanItem, step| inner.titles.get(step).unwrap_or(&item.title).clone();
        items
            .map(|(at, (item, step))| {
                let title = quorate_playbook::secrets::scrub(&called(item, step)).into_owned();
                let item = PlanItem { title, ..item.clone() };
                (item, item_calls.remove(&at).unwrap_or_default())
            })
            .collect()
    }

    /// The reason why a failure in check mode does not count, for example because an earlier task would create the
    /// missing file. `None` if the failure counts.
    pub fn expected_failure(&self, host: &str, step: &Step, message: &str) -> Option<String> {
        let inner = self.inner();
        let empty = HashSet::new();
        let created = [host, "*"].into_iter().flat_map(|host| inner.created.get(host).unwrap_or(&empty));
        let mut texts = vec![message.to_owned()];
        for call in inner.calls.get(&(step.id, host.to_owned())).into_iter().flatten() {
            call.args.values().for_each(|value| texts_of(value, &mut texts));
        }
        let is_mentioned = |path: &String| {
            texts.iter().any(|text| {
                text.match_indices(path.as_str()).any(|(at, found)| {
                    let rest = &text[at + found.len()..];
                    !rest.starts_with(|c: char| c.is_alphanumeric() || matches!(c, '_' | '-' | '.'))
                })
            })
        };
        if let Some(path) = created.filter(|path| is_mentioned(path)).max_by_key(|path| path.len()) {
            return Some(format!("an earlier task creates {path}"));
        }
        if let Some(why) =
            inner.calls.get(&(step.id, host.to_owned())).and_then(|calls| inner.provider_of_unit(host, calls))
        {
            return Some(why);
        }
        // an etcd module fails because of the member's current state, but the plan has stopped or started the member
        // before
        if step.module().contains("etcd_")
            && let Some(runs) = inner.planned.get(host).and_then(|planned| planned.member_runs)
        {
            return Some(format!("etcd {} by then", if runs { "runs" } else { "is stopped" }));
        }
        drop(inner);
        self.depends_on_unknown(host, step)
    }

    /// Whether a task has to act although nothing differs now, because an earlier task of the plan removes or changes
    /// the same thing.
    pub fn is_reverted_before(&self, host: &str, step: &Step) -> bool {
        self.with_last_call(host, step, |planned, call| {
            // a file whose content is correct now, but an earlier task of the plan changes it
            let rewritten = |path: &String| is_write(&call.module) && planned.written.contains_key(path);
            ensured_by(&call.module, &call.args).iter().any(|it| planned.is_removed(it) || rewritten(it))
        }) == Some(true)
    }

    /// Whether an earlier task of the plan has the same effect: it removes the same thing, or writes the same content
    /// to the same file.
    pub fn done_before(&self, host: &str, step: &Step, result: &Dict) -> bool {
        let done = |planned: &PlannedState, call: &PlannedCall| {
            let name = short_name(&call.module);
            let things = removed_by(&call.module, &call.args);
            if name == "file" && !things.is_empty() {
                return things.iter().all(|thing| planned.is_removed(thing));
            }
            if matches!(base_name(&call.module), "file" | "openssl_privatekey") {
                let paths = created_paths(&call.module, &call.args);
                let same = |path: &String| {
                    !planned.is_removed(path) && planned.made_by.get(path) == Some(&call.args)
                };
                return !paths.is_empty() && paths.iter().all(same);
            }
            let written = || {
                created_paths(&call.module, &call.args)
                    .first()
                    .and_then(|path| planned.written.get(path)?.clone())
            };
            matches!(name, "copy" | "template")
                && text_after(result).is_some_and(|text| written() == Some(text))
        };
        self.with_last_call(host, step, done) == Some(true)
    }

    /// Why the result of a task may differ when it runs: an earlier task replaces the file that it uses, or changes the
    /// entries of the directory that it reads.
    pub fn may_differ_later(&self, host: &str, step: &Step) -> Option<String> {
        self.with_last_call(host, step, |planned, call| {
            let name = base_name(&call.module);
            let mut paths = Vec::new();
            if EDITS.contains(&name) || matches!(name, "find" | "stat" | "slurp") {
                let given = ["path", "paths", "dest", "src"].iter().filter_map(|name| call.args.get(name));
                given.for_each(|value| texts_of(value, &mut paths));
            }
            let other = |path: &String| match name {
                "find" => planned.removed.iter().any(|thing| Path::new(thing).starts_with(path)),
                "stat" if planned.is_removed(path) => true,
                _ => planned.written.contains_key(path),
            };
            if matches!(short_name(&call.module), "command" | "shell" | VOLUME) {
                // The command was skipped because of `creates` or `removes`, and an earlier command may change whether
                // that file exists.
                let conditions = ["creates", "removes"].iter().filter_map(|name| call.args.get(name));
                conditions.for_each(|value| texts_of(value, &mut paths));
                let named = |path: &String| planned.commands.iter().any(|text| names_file(text, path));
                return paths
                    .into_iter()
                    .find(named)
                    .map(|path| format!("an earlier task may create or delete {path}"));
            }
            if name == "file" {
                let created = |path: &String| {
                    planned.recreated.contains(path)
                        || planned.commands.iter().any(|text| names_file(text, path))
                };
                let found = removed_by(&call.module, &call.args).into_iter().find(created);
                return found.map(|path| format!("an earlier task may create {path}"));
            }
            paths.into_iter().find(other).map(|path| format!("an earlier task replaces {path}"))
        })?
    }

    /// Calls `look` with the last call of a step, and the planned state of the host where it runs.
    fn with_last_call<T>(
        &self,
        host: &str,
        step: &Step,
        look: impl FnOnce(&PlannedState, &PlannedCall) -> T,
    ) -> Option<T> {
        let inner = self.inner();
        let call = inner.calls.get(&(step.id, host.to_owned()))?.last()?;
        Some(look(inner.planned.get(call.delegated.as_deref().unwrap_or(host))?, call))
    }

    /// Why a result in check mode is unknown: the task uses a variable that is known only after an earlier task has
    /// run.
    pub fn depends_on_unknown(&self, host: &str, step: &Step) -> Option<String> {
        let inner = self.inner();
        let unknown_vars = inner.unknown_vars.get(host)?;
        let mut texts = Vec::new();
        step.templated_values().into_iter().for_each(|value| texts_of(value, &mut texts));
        let mut names: Vec<&String> =
            unknown_vars.iter().filter(|name| texts.iter().any(|text| mentions(text, name))).collect();
        names.sort();
        names.first().map(|name| format!("an earlier task sets `{name}`"))
    }
}

impl Collected {
    /// The reason why a unit that does not exist now exists when the call runs: an earlier task creates its file, or
    /// may install its package.
    fn provider_of_unit(&self, host: &str, calls: &[PlannedCall]) -> Option<String> {
        let call = calls.last()?;
        let unit = unit_of(&call.module, &call.args)?;
        let name = unit.trim_start_matches("unit ");
        let at = call.delegated.as_deref().unwrap_or(host);
        let file = format!("/{name}.service");
        if self.created.get(at).is_some_and(|created| created.iter().any(|path| path.ends_with(&file))) {
            return Some(format!("an earlier task creates {name}.service"));
        }
        let packages = self.planned.get(at).is_some_and(|planned| planned.packages);
        packages.then(|| format!("an earlier task may install the package that provides {name}"))
    }
}

fn texts_of(value: &Value, out: &mut Vec<String>) {
    match value {
        Value::Str(text) => out.push(text.as_str().to_owned()),
        Value::List(items) => items.iter().for_each(|item| texts_of(item, out)),
        Value::Dict(entries) => entries.values().for_each(|item| texts_of(item, out)),
        _ => {}
    }
}

/// Whether the text contains the name as a whole word.
fn mentions(text: &str, name: &str) -> bool {
    let part = |c: char| c.is_alphanumeric() || c == '_';
    text.match_indices(name)
        .any(|(at, _)| !text[..at].ends_with(part) && !text[at + name.len()..].starts_with(part))
}

/// Modules that change a part of a file.
const EDITS: [&str; 4] = ["lineinfile", "blockinfile", "replace", "ini_file"];

/// Whether a module replaces the whole content of a file.
fn is_write(module: &str) -> bool {
    matches!(short_name(module), "copy" | "template" | "assemble" | "get_url")
}

/// Whether a command contains the name of a file, without its directory.
fn names_file(command: &str, path: &str) -> bool {
    let name = path.trim_end_matches('/').rsplit('/').next().unwrap_or(path);
    let part = |c: char| c.is_alphanumeric() || matches!(c, '_' | '-' | '.');
    command
        .match_indices(name)
        .any(|(at, _)| !command[..at].ends_with(part) && !command[at + name.len()..].starts_with(part))
}

/// A digest of the content that a task would write; `None` if the result does not contain it.
fn text_after(result: &Dict) -> Option<String> {
    let differences = differences(result);
    let texts: Vec<Value> = differences.iter().filter_map(|value| value.get("after")).cloned().collect();
    digest((!texts.is_empty()).then_some(&Value::list(texts.clone())))
}

/// The name of a module without its collection.
fn base_name(module: &str) -> &str {
    let known = ["ansible.posix.", "community.crypto.", "community.general.", "quorate.etcd."];
    known.iter().find_map(|collection| module.strip_prefix(collection)).unwrap_or_else(|| short_name(module))
}

/// Paths that a module creates or changes.
fn created_paths(module: &str, args: &Dict) -> Vec<String> {
    let absent = args.get("state").map(str_of).is_some_and(|state| state == "absent");
    if absent {
        return Vec::new();
    }
    let names: &[&str] = match base_name(module) {
        "file" => &["path", "dest", "name"],
        "copy" | "template" | "get_url" | "unarchive" | "assemble" | "synchronize" | "etcd_snapshot_copy" => {
            &["dest"]
        }
        "openssl_privatekey" | "openssl_csr" | "x509_certificate" | "x509_crl" | "openssl_pkcs12"
        | "openssl_dhparam" | "openssh_keypair" | "openssl_publickey" => &["path"],
        "lineinfile" | "blockinfile" | "ini_file" => &["path", "dest"],
        _ => &[],
    };
    names.iter().filter_map(|name| args.get(name)).filter_map(Value::as_str).map(str::to_owned).collect()
}

/// The state that earlier tasks of the plan leave on a host: removed and written paths, stopped and started units.
#[derive(Default)]
struct PlannedState {
    /// Paths and units that are removed or stopped.
    removed: HashSet<String>,
    /// Paths that were created again after they, or a directory above them, were removed.
    recreated: HashSet<String>,
    /// Files whose whole content is replaced, each with a digest of the new content.
    written: HashMap<String, Option<String>>,
    /// Arguments of the last task that created or changed each path.
    made_by: HashMap<String, Dict>,
    /// The planned commands.
    commands: Vec<String>,
    /// Whether the plan installs packages.
    packages: bool,
    /// Whether the plan has started or stopped the host's etcd member.
    member_runs: Option<bool>,
}

impl PlannedState {
    /// Records a planned change of a module.
    fn record_change(&mut self, module: &str, args: &Dict, after: &PlannedContent) {
        for thing in removed_by(module, args) {
            let below = format!("{thing}/");
            self.recreated.retain(|path| *path != thing && !path.starts_with(&below));
            self.removed.insert(thing);
        }
        self.recreated.extend(ensured_by(module, args));
        self.made_by.extend(created_paths(module, args).into_iter().map(|path| (path, args.clone())));
        if is_write(module) {
            for path in created_paths(module, args) {
                match after {
                    // the content is the same as now, so no planned change is left
                    PlannedContent::AsNow => self.written.remove(&path),
                    PlannedContent::Digest(digest) => self.written.insert(path, Some(digest.clone())),
                    PlannedContent::Unknown => self.written.insert(path, None),
                };
            }
        }
        self.packages |= matches!(base_name(module), "apt" | "dnf" | "yum" | "package" | "apk" | "zypper");
        if controls_member(module, args) {
            self.record_member_state(&args.get("state").map_or_default(str_of));
        }
    }

    fn is_removed(&self, thing: &str) -> bool {
        let above = |removed: &String| {
            thing.strip_prefix(removed.as_str()).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
        };
        !self.recreated.contains(thing) && self.removed.iter().any(above)
    }
}

/// The module that moves the data of a member. Like a command, it changes the paths that it names.
const VOLUME: &str = "quorate.etcd.etcd_volume";

/// Paths and units that a module removes or stops.
fn removed_by(module: &str, args: &Dict) -> Vec<String> {
    let text = |name: &str| args.get(name).filter(|value| !value.is_null()).map(str_of);
    let state = text("state").unwrap_or_default();
    match short_name(module) {
        "file" if state == "absent" => {
            ["path", "dest", "name"].iter().filter_map(|name| text(name)).take(1).collect()
        }
        // with `removes`, the command runs only if this file exists, so it is expected to remove the file
        "command" | "shell" | VOLUME => text("removes").into_iter().collect(),
        _ => {
            let Some(unit) = unit_of(module, args) else { return Vec::new() };
            let name = unit.trim_start_matches("unit ").to_owned();
            let mut removed = Vec::new();
            if args.get("enabled").and_then(Value::to_bool_loose) == Some(false) {
                removed.push(format!("/etc/systemd/system/multi-user.target.wants/{name}.service"));
            }
            if matches!(&*state, "stopped" | "absent") {
                // systemd removes the runtime directory when the unit stops
                removed.extend([format!("/run/{name}"), unit]);
            }
            removed
        }
    }
}

/// Paths and units that exist or run after a module's change.
fn ensured_by(module: &str, args: &Dict) -> Vec<String> {
    let state = args.get("state").map_or_default(str_of);
    let unit = if matches!(&*state, "started" | "restarted") { unit_of(module, args) } else { None };
    created_paths(module, args).into_iter().chain(unit).collect()
}

/// The unit that a module starts or stops, as `unit NAME`.
fn unit_of(module: &str, args: &Dict) -> Option<String> {
    let name = match short_name(module) {
        "service" | "systemd" | "systemd_service" => {
            ["name", "service", "unit"].iter().find_map(|name| args.get(name))?
        }
        "quorate.etcd.etcd_service" => match args.get("process").and_then(|process| process.get("name")) {
            Some(name) => name,
            None => return Some("unit etcd".into()),
        },
        _ => return None,
    };
    Some(format!("unit {}", str_of(name).trim_end_matches(".service")))
}

/// Whether a module starts or stops the member of its host. The unit or container of an imported one can have any name.
fn controls_member(module: &str, args: &Dict) -> bool {
    short_name(module) == "quorate.etcd.etcd_service"
        || unit_of(module, args).is_some_and(|it| it == "unit etcd")
}

/// The working directory, and the folder in which the plan that this process runs was made, as text in JSON.
static MOVED: std::sync::OnceLock<(String, String)> = std::sync::OnceLock::new();

static PLANNED_AT: std::sync::OnceLock<u64> = std::sync::OnceLock::new();

/// One time for the whole run, in seconds since 1970. A plan and the run that carries it out have the same.
pub fn planned_at() -> u64 {
    *PLANNED_AT.get_or_init(|| std::time::UNIX_EPOCH.elapsed().map_or(0, |since| since.as_secs()))
}

/// Gives this process the time of the plan that it runs.
pub fn take_time_of(plan: &Plan) {
    PLANNED_AT.set(plan.at).ok();
}

/// Lets differences that name paths below `here` have the digests that they had in a plan that was made `there`.
pub fn compare_as_if_in(here: &str, there: &str) {
    let inside = |folder: &str| {
        quorate_value::to_json(&Value::from(format!("{folder}/"))).trim_matches('"').to_owned()
    };
    MOVED.set((inside(here), inside(there))).ok();
}

fn digest(value: Option<&Value>) -> Option<String> {
    let value = value?;
    if value.holds_secret() {
        return None;
    }
    let mut text = quorate_value::to_json(value);
    if let Some((here, there)) = MOVED.get() {
        text = text.replace(here, there);
    }
    Some(quorate_protocol::hex(&Sha256::digest(text)[..16]))
}

fn item(key: &ResultKey, step: &Step, done: &TaskResult) -> PlanItem {
    let no_log = done.result.get("_ansible_no_log").is_some_and(Value::is_truthy);
    let about_check = step.templated_values().iter().any(|value| {
        let mut texts = Vec::new();
        texts_of(value, &mut texts);
        texts.iter().any(|text| mentions(text, "ansible_check_mode"))
    });
    let outlook = match done.status {
        _ if about_check => ExpectedStatus::Unknown,
        Status::Failed | Status::Unreachable if !done.ignored => ExpectedStatus::Fail,
        Status::Failed | Status::Unreachable => ExpectedStatus::Unknown,
        // the result of at least one loop item is unknown
        Status::Changed if done.result.contains_key("results") && is_unknown(&done.result) => {
            ExpectedStatus::Unknown
        }
        Status::Changed => ExpectedStatus::Change,
        Status::Ok => ExpectedStatus::Same,
        Status::Skipped if is_unknown(&done.result) => ExpectedStatus::Unknown,
        Status::Skipped => ExpectedStatus::Skip,
    };
    let differences =
        if no_log || done.status != Status::Changed { Vec::new() } else { differences(&done.result) };
    let secret = differences.iter().any(Value::holds_secret);
    let sides = |name: &str| {
        let all: Vec<Value> = differences.iter().filter_map(|value| value.get(name)).cloned().collect();
        digest(Some(&Value::list(all)).filter(|value| value.is_truthy() && !secret))
    };
    let shown: String = if secret { String::new() } else { differences.iter().map(diff::render).collect() };
    PlanItem {
        key: key.into(),
        title: step.title(),
        module: step.module().to_owned(),
        outlook,
        diff: quorate_playbook::secrets::scrub(&shown).into_owned(),
        before: sides("before"),
        after: sides("after"),
    }
}

/// The differences in a result, or in the results of all loop items.
fn differences(result: &Dict) -> Vec<Value> {
    match (result.get("diff"), result.get("results")) {
        (Some(Value::List(items)), _) => items.to_vec(),
        (Some(one), _) => vec![one.clone()],
        (None, Some(Value::List(items))) => {
            items.iter().filter_map(Value::as_dict).flat_map(differences).collect()
        }
        _ => Vec::new(),
    }
}

/// Whether the task was skipped because check mode cannot determine its result, and not because of a condition. For a
/// loop, whether this holds for any item.
fn is_unknown(result: &Dict) -> bool {
    match result.get("results") {
        Some(Value::List(items)) => items.iter().any(|item| item.as_dict().is_some_and(is_unknown)),
        _ => {
            !result.contains_key("skip_reason")
                && !result.contains_key("skipped_reason")
                && result.get("msg").is_some_and(Value::is_truthy)
                && result.get("skipped").is_some_and(Value::is_truthy)
        }
    }
}

/// Checks that a run does what is planned, and nothing else.
pub struct PlanEnforcer {
    items: HashMap<PlanKey, PlanItem>,
    /// Hosts on which a planned change was made.
    changed_hosts: Mutex<HashSet<String>>,
    broken: Mutex<Vec<String>>,
}

impl PlanEnforcer {
    /// Creates the check for a plan.
    pub fn of(plan: &Plan) -> Arc<Self> {
        let items = plan.items.iter().map(|item| (item.key.clone(), item.clone())).collect();
        Arc::new(PlanEnforcer { items, changed_hosts: Mutex::default(), broken: Mutex::default() })
    }

    /// The deviations from the plan so far.
    pub fn deviations(&self) -> Vec<String> {
        self.broken.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Records that a planned change is made on a host.
    pub fn begins(&self, host: &str) {
        self.changed_hosts.lock().unwrap_or_else(PoisonError::into_inner).insert(host.to_owned());
    }

    /// Whether a task runs without a comparison, because its result is unknown in the plan.
    pub fn lets_run(&self, key: &ResultKey) -> bool {
        self.items.get(&key.into()).is_some_and(|item| item.outlook == ExpectedStatus::Unknown)
    }

    /// Compares the result of check mode right before a task runs with the plan. Returns the deviation, if there is
    /// one; then the task must not run.
    pub fn deviation(&self, key: &ResultKey, host: &str, step: &Step, done: &TaskResult) -> Option<String> {
        let now = item(key, step, done);
        let planned = self.items.get(&key.into());
        let was_changed = self.changed_hosts.lock().unwrap_or_else(PoisonError::into_inner).contains(host);
        let why = match (planned.map(|item| item.outlook), now.outlook) {
            (_, ExpectedStatus::Same | ExpectedStatus::Skip) => return None,
            (Some(ExpectedStatus::Unknown), _) => return None,
            (_, ExpectedStatus::Fail) => "the task would fail now".to_owned(),
            (None, _) => "not in the plan".to_owned(),
            (Some(ExpectedStatus::Change), ExpectedStatus::Unknown) => return None,
            (Some(ExpectedStatus::Change), ExpectedStatus::Change) => {
                let planned = planned.expect("just looked at");
                // an earlier task may have removed the content, so that there is no difference to compare
                if planned.after.is_some() && planned.after != now.after {
                    "the change differs from the planned one".to_owned()
                } else if planned.before != now.before && !was_changed {
                    "the content has changed since the plan was made".to_owned()
                } else {
                    return None;
                }
            }
            (Some(ExpectedStatus::Same), _) => {
                "the task would change something now, but the plan has no change".to_owned()
            }
            (Some(ExpectedStatus::Skip), _) => "the task would run now, but the plan skips it".to_owned(),
            (Some(ExpectedStatus::Fail), _) => "the plan has a failure here".to_owned(),
        };
        let text = format!("{} on {host}: {why}", step.title());
        self.broken.lock().unwrap_or_else(PoisonError::into_inner).push(text.clone());
        Some(text)
    }
}

/// Describes the differences between a plan and the current expected results on the same hosts.
pub fn plan_differences(plan: &Plan, now: &[PlanItem]) -> Vec<String> {
    let then: HashMap<&PlanKey, &PlanItem> = plan.items.iter().map(|item| (&item.key, item)).collect();
    let is_idle = |item: &PlanItem| matches!(item.outlook, ExpectedStatus::Same | ExpectedStatus::Skip);
    let mut seen = HashSet::new();
    let mut out = Vec::new();
    for item in now {
        seen.insert(&item.key);
        let say = |why: &str| format!("{} on {}: {why}", item.title, item.key.host);
        match then.get(&item.key) {
            None if is_idle(item) => {}
            None => out.push(say("not in the plan")),
            // a later release may skip a check, and a report may have something to say only now
            Some(planned) if is_idle(planned) && is_idle(item) => {}
            // a later release may know less in advance; the task is still compared with the plan when it runs
            Some(planned)
                if (planned.outlook, item.outlook) == (ExpectedStatus::Same, ExpectedStatus::Unknown) => {}
            Some(planned) if planned.outlook != item.outlook => {
                out.push(say(&format!("planned: {}; now: {}", planned.outlook, item.outlook)));
            }
            Some(planned)
                if planned.before != item.before || item.after.is_some() && planned.after != item.after =>
            {
                out.push(say("the change differs from the planned one"));
            }
            Some(_) => {}
        }
    }
    for item in &plan.items {
        if !seen.contains(&item.key) && !is_idle(item) {
            out.push(format!("{} on {}: the run would not reach this task now", item.title, item.key.host));
        }
    }
    out
}

impl std::fmt::Display for ExpectedStatus {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            ExpectedStatus::Same => "no change",
            ExpectedStatus::Change => "a change",
            ExpectedStatus::Skip => "a skip",
            ExpectedStatus::Unknown => "an unknown result",
            ExpectedStatus::Fail => "a failure",
        })
    }
}

/// The quorum forecast of a cluster: a line for now, a line for each step, and the lowest number of healthy members.
pub fn quorum(cluster: &ClusterForecast) -> Vec<String> {
    let seen = &cluster.seen;
    let voters: Vec<&quorate_quorum::SeenMember> = seen.voters().collect();
    if voters.is_empty() {
        return vec![format!(
            "quorum of cluster \"{}\": no member answers, so there is no quorum to lose",
            seen.cluster
        )];
    }
    let mut up: Vec<(String, bool)> =
        voters.iter().map(|voter| (voter.label(), voter.serves(cluster.max_lag))).collect();
    let mut leader = voters.iter().find(|v| seen.leader.is_some() && v.id == seen.leader).map(|v| v.label());
    let mut touched: HashSet<String> = HashSet::new();
    let count = |up: &[(String, bool)]| up.iter().filter(|(_, up)| *up).count();
    let needed = |up: &[(String, bool)]| up.len() / 2 + 1;
    let spare = |up: &[(String, bool)]| count(up).checked_sub(needed(up));
    let word = |up: &[(String, bool)], leader: &Option<String>| {
        let spare = spare(up).map_or_else(|| "NO QUORUM".to_owned(), margin);
        let leads = leader.as_ref().map_or_else(|| "no leader".to_owned(), |name| format!("{name} leads"));
        format!("{} of {} healthy, {spare}; {leads}", count(up), up.len())
    };
    // members that were already restarted are preferred, because on any other one the leadership would have to move again
    let next_leader = |up: &[(String, bool)], touched: &HashSet<String>| {
        let candidates = up.iter().filter(|(_, is_up)| *is_up && spare(up).is_some());
        candidates.min_by_key(|(label, _)| !touched.contains(label)).map(|(label, _)| label.clone())
    };
    let mut lowest = (up.clone(), "now".to_owned());
    let mut lines = vec![
        format!("quorum of cluster \"{}\" ({} voters, {} needed)", seen.cluster, up.len(), needed(&up)),
        format!("  now: {}", word(&up, &leader)),
    ];
    for (step, voters) in &cluster.steps {
        let gone = up
            .extract_if(.., |(label, _)| !voters.contains(label))
            .map(|(label, _)| format!("without {label}"));
        let mut changes: Vec<String> = gone.collect();
        for voter in voters {
            if up.iter().all(|(label, _)| label != voter) {
                up.push((voter.clone(), true));
                changes.push(format!("with {voter}"));
            }
        }
        if leader.as_ref().is_some_and(|name| !voters.contains(name)) {
            leader = next_leader(&up, &touched);
        }
        if !changes.is_empty() {
            lines.push(format!("  {}: {}", changes.join(", "), word(&up, &leader)));
        }

        let Some(at) = up.iter().position(|(label, _)| *label == step.host) else { continue };
        touched.insert(step.host.clone());
        up[at].1 = false;
        let mut note = "";
        if leader.as_deref() == Some(step.host.as_str()) {
            leader = next_leader(&up, &touched);
            if leader.is_some() {
                note = " (leadership moves to another member)";
            }
        }
        if (spare(&up), count(&up)) < (spare(&lowest.0), count(&lowest.0)) {
            lowest = (up.clone(), format!("while {} is down", step.host));
        }
        let verb = if step.comes_back { "restarts" } else { "stops" };
        lines.push(format!("  {} {verb} ({}): {}{note}", step.host, step.title, word(&up, &leader)));
        up[at].1 = step.comes_back;
    }
    let (up, when) = lowest;
    let spare = spare(&up).map_or_else(|| "WITHOUT A QUORUM".to_owned(), margin);
    lines.push(format!("  lowest: {} of {} {when}, {spare}", count(&up), up.len()));
    lines
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_playbook::playbook::Task;
    use quorate_playbook::program::StepContext;
    use quorate_playbook::program::steps::implicit_step;
    use quorate_value::{Span, dict};

    fn key() -> ResultKey {
        ResultKey { play: 1, host: "a".into(), place: "p.yml:3:5".into(), handler: false, nth: 0 }
    }

    fn step() -> Arc<Step> {
        let task = Task::plain("Write", "ansible.builtin.copy", Dict::new(), Span::default());
        implicit_step(task, &Arc::new(StepContext::default()), Vec::new())
    }

    fn done(status: Status, before: &str, after: &str) -> TaskResult {
        TaskResult {
            status,
            result: Arc::new(dict! {"diff" => dict! {"before" => before, "after" => after}}),
            looped: false,
            ignored: false,
            effects: Vec::new(),
            error: None,
            delegate: None,
            notify: Vec::new(),
            register: None,
        }
    }

    fn plan(status: Status, before: &str, after: &str) -> Plan {
        Plan {
            version: VERSION,
            quorate: String::new(),
            at: 0,
            place: None,
            asked: crate::RunRequest::default(),
            inputs: BTreeMap::new(),
            items: vec![item(&key(), &step(), &done(status, before, after))],
        }
    }

    #[test]
    fn unplanned_changes_are_refused() {
        let says = |plan: &Plan, done: &TaskResult, was_changed: bool| {
            let enforcer = PlanEnforcer::of(plan);
            if was_changed {
                enforcer.begins("a");
            }
            enforcer
                .deviation(&key(), "a", &step(), done)
                .map(|text| text.split(": ").nth(1).unwrap().to_owned())
        };
        let change = plan(Status::Changed, "x\n", "y\n");
        assert_eq!(says(&change, &done(Status::Changed, "x\n", "y\n"), false), None);
        assert_eq!(says(&change, &done(Status::Ok, "", ""), false), None);
        assert_eq!(
            says(&change, &done(Status::Changed, "x\n", "z\n"), false),
            Some("the change differs from the planned one".into())
        );
        assert_eq!(
            says(&change, &done(Status::Changed, "w\n", "y\n"), false),
            Some("the content has changed since the plan was made".into())
        );
        assert_eq!(says(&change, &done(Status::Changed, "w\n", "y\n"), true), None);
        let same = plan(Status::Ok, "", "");
        assert_eq!(
            says(&same, &done(Status::Changed, "x\n", "y\n"), true),
            Some("the task would change something now, but the plan has no change".into())
        );
        let nothing = Plan { items: Vec::new(), ..same };
        assert_eq!(
            says(&nothing, &done(Status::Changed, "x\n", "y\n"), true),
            Some("not in the plan".into())
        );
    }

    #[test]
    fn changed_hosts_are_reported() {
        let before = plan(Status::Changed, "x\n", "y\n");
        assert_eq!(plan_differences(&before, &before.items), [""; 0]);
        let after = plan(Status::Changed, "w\n", "y\n");
        assert_eq!(
            plan_differences(&before, &after.items),
            ["Write on a: the change differs from the planned one"]
        );
        let none = plan(Status::Ok, "", "");
        assert_eq!(plan_differences(&before, &none.items), ["Write on a: planned: a change; now: no change"]);
        assert_eq!(plan_differences(&plan(Status::Skipped, "", ""), &none.items), [""; 0]);
        assert_eq!(plan_differences(&before, &[]), ["Write on a: the run would not reach this task now"]);
    }

    #[test]
    fn a_plan_survives_its_file() {
        let plan = plan(Status::Changed, "x\n", "y\n");
        let text = serde_json::to_string_pretty(&plan).unwrap();
        assert_eq!(serde_json::from_str::<Plan>(&text).unwrap(), plan);
    }

    #[test]
    fn secrets_are_not_in_a_plan() {
        let mut hidden = done(Status::Changed, "x\n", "y\n");
        Arc::make_mut(&mut hidden.result).insert("_ansible_no_log", true);
        let hidden = item(&key(), &step(), &hidden);
        assert_eq!((hidden.outlook, hidden.diff.as_str(), hidden.after), (ExpectedStatus::Change, "", None));
        let mut marked = done(Status::Changed, "x\n", "y\n");
        let secret = quorate_value::Str::new("a-Secret-of-6\n").secret();
        Arc::make_mut(&mut marked.result).insert("diff", dict! {"before" => "", "after" => secret});
        let marked = item(&key(), &step(), &marked);
        assert_eq!((marked.diff.as_str(), marked.after), ("", None));
    }

    #[test]
    fn removed_file_is_planned_to_be_created_again() {
        let mut planned = PlannedState::default();
        planned.record_change(
            "ansible.builtin.command",
            &dict! {"removes" => "/data/etcd"},
            &PlannedContent::Unknown,
        );
        planned.record_change(
            "quorate.etcd.etcd_service",
            &dict! {"state" => "absent", "enabled" => false},
            &PlannedContent::Unknown,
        );
        let has = |planned: &PlannedState| {
            let things =
                ["/data/etcd", "/data/etcd/member", "/data/etcd2", "/data", "unit etcd", "/run/etcd/started"];
            things.into_iter().filter(|thing| planned.is_removed(thing)).collect::<Vec<_>>()
        };
        assert_eq!(has(&planned), ["/data/etcd", "/data/etcd/member", "unit etcd", "/run/etcd/started"]);
        planned.record_change(
            "ansible.builtin.file",
            &dict! {"path" => "/data/etcd", "state" => "directory"},
            &PlannedContent::Unknown,
        );
        planned.record_change(
            "ansible.builtin.systemd_service",
            &dict! {"name" => "etcd.service", "state" => "started"},
            &PlannedContent::Unknown,
        );
        assert_eq!(has(&planned), ["/data/etcd/member", "/run/etcd/started"]);
        planned.record_change(
            "ansible.builtin.file",
            &dict! {"path" => "/data/etcd", "state" => "absent"},
            &PlannedContent::Unknown,
        );
        assert_eq!(has(&planned), ["/data/etcd", "/data/etcd/member", "/run/etcd/started"]);
    }
}
