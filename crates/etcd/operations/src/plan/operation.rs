//! `etcd_plan` with a `request`: returns the next step of an operation to the hosts that carry it out.
//!
//! All hosts of the operation run the task; the first one to arrive asks the planner, and all get that answer. In check
//! mode the cluster does not change, so the steps of one plan are handed out one after another.

use super::addresses::Rewrite;
use super::{cluster_steps, removal, removed_host, request, restore};
use quorate_etcd::{ClusterSpec, MemberId, Observation, SeenMember};
use quorate_guard::Guard;
use quorate_looking::backups::Backups;
use quorate_looking::context::cluster::{EtcdContext, inventories};
use quorate_looking::context::refusal::RefusedStep;
use quorate_looking::facts::{self, Patience, Volumes};
use quorate_looking::session::EtcdSession;
use quorate_looking::{inventory, lock, salvage, trial};
use quorate_planner::facts::{Health, Member};
use quorate_planner::{Doubt, Facts, Finding, Inventory, Operation, Plan, Removal, Request, Step};
use quorate_playbook::program;
use quorate_report::Event;
use quorate_run::task::TaskFailure;
use quorate_value::{Dict, Value, dict};
use std::collections::HashMap;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

/// Facts of at most this age are enough for a step that changes no member.
const FRESH: Duration = Duration::from_secs(1);

/// The steps that have other files for pods.
const FOR_PODS: [&str; 11] = [
    "pods/start",
    "pods/stop",
    "pods/stop_other_cluster",
    "pods/move_aside",
    "pods/join",
    "pods/abandon",
    "pods/force_new",
    "pods/restore/stage",
    "pods/restore/stop",
    "pods/restore/put_in_place",
    "pods/restore/start",
];

/// The operations of a run.
#[derive(Default)]
pub struct Operations {
    /// By the name of the request and its hosts.
    progress: Mutex<HashMap<(String, Vec<String>), Arc<tokio::sync::Mutex<Progress>>>>,
}

#[derive(Default)]
struct Progress {
    /// `None` before the first step, and after the last one.
    operation: Option<Operation>,
    /// In check mode, the steps that have not been handed out yet, last first.
    remaining: Vec<Step>,
    /// The latest facts, their time, and the members that no step can stop.
    facts: Facts,
    collected: Option<Instant>,
    lost: Vec<String>,
    /// The first URL that each member advertises to clients.
    client_urls: HashMap<MemberId, String>,
    has_tried_ports: bool,
    /// The members whose removal a user at a terminal was shown.
    announced: Vec<MemberId>,
    /// An earlier play has carried the request out.
    is_repeated: bool,
    /// The hosts that the previewed restore would check as they are now.
    checked: Vec<String>,
    /// The CA that it would unpack before.
    saved_ca: String,
    /// The notes of all plans so far.
    notes: Vec<String>,
    /// The task that asked last, and its answer.
    last: Option<(Arc<program::Step>, Result<Answer, TaskFailure>)>,
}

/// The result of the module.
#[derive(Clone)]
struct Answer {
    /// The hosts that carry out the step, and the name of its file.
    hosts: Vec<String>,
    file: &'static str,
    /// Messages, for one host to print.
    report: Vec<String>,
    /// What is the same for all hosts.
    shared: Dict,
}

pub(super) async fn next_step(
    session: &mut EtcdSession<'_>,
    guard: &Guard,
    operations: &Operations,
) -> Result<Dict, TaskFailure> {
    let call = session.call;
    let named = session.args.strings("on");
    let all = session.cluster.spec.members.iter().map(|member| member.host.clone());
    let on: Vec<String> = all.filter(|host| named.is_empty() || named.contains(host)).collect();
    let key = (session.args.text("request").to_owned(), on.clone());
    let progress =
        operations.progress.lock().unwrap_or_else(PoisonError::into_inner).entry(key).or_default().clone();
    let mut progress = progress.lock().await;
    let answer = match progress.last.as_ref().filter(|(step, _)| Arc::ptr_eq(step, call.step)) {
        Some((_, answer)) => answer.clone(),
        None => Box::pin(progress.advance(session, guard, &on)).await,
    };
    progress.last = Some((call.step.clone(), answer.clone()));
    let is_first = on.first().is_some_and(|first| **first == **call.host);
    let (mut result, file, report) = match answer {
        Ok(Answer { hosts, file, report, shared }) => {
            (shared, if hosts.iter().any(|host| **host == **call.host) { file } else { "" }, report)
        }
        // one message is enough, since a failure of this task ends the play for all hosts
        Err(failure) if is_first => return Err(failure),
        Err(_) => (dict! {"changed" => false, "continues" => false, "title" => "none"}, "", Vec::new()),
    };
    result.insert("step", file);
    result.insert("prints", is_first && !report.is_empty());
    result.insert("report", list(&report));
    Ok(result)
}

fn list<'a>(texts: impl IntoIterator<Item = &'a String>) -> Value {
    texts.into_iter().map(Value::from).collect()
}

impl Progress {
    async fn advance(
        &mut self,
        session: &mut EtcdSession<'_>,
        guard: &Guard,
        on: &[String],
    ) -> Result<Answer, TaskFailure> {
        let (call, context) = (session.call, EtcdContext::of(session.call));
        let mut inventory = inventory::of(&context, &session.cluster);
        inventory.hosts.iter_mut().for_each(|host| host.outside_run = !on.contains(&host.name));
        // with a saved plan, each task runs in check mode first, and then for real
        let is_dry = call.check && call.run.saved_plan.get().is_none();
        let is_untouched = self.operation.as_ref().is_none_or(|it| it.done().iter().all(Step::only_looks));
        let plan = if is_untouched || !is_dry {
            self.plan(session, guard, &inventory, on).await.inspect_err(|_| *self = Self::default())?
        } else {
            Plan::default()
        };
        let is_news = !(self.is_repeated && is_untouched && plan.steps.is_empty());
        let new_notes: Vec<String> =
            plan.notes.iter().filter(|note| is_news && !self.notes.contains(note)).cloned().collect();
        self.notes.extend(new_notes.iter().cloned());
        let is_shown = session.args.bool("show") || plan.confirm.is_some() || plan.instead.is_some();
        let step = self.remaining.pop().filter(|_| !is_shown);
        // the steps are certain once nothing is left to find out
        let is_reported = is_untouched && !step.as_ref().is_some_and(Step::only_looks);
        let mut report: Vec<String> =
            plan.steps.iter().filter(|_| is_reported).map(ToString::to_string).collect();
        let pauses = session.args.bool("pause") && matches!(step, Some(Step::UpdateClients(_)));
        let mut shared = dict! {
            "changed" => false, "continues" => step.is_some() && !pauses, "ends" => step.is_none(), "confirm" => "",
            "title" => "none", "is_full" => self.facts.cluster.no_space,
            "fenced" => list(&self.lost), "reachable" => list(on.iter().filter(|host| !self.lost.contains(host))),
        };
        let Some(step) = step else {
            if is_shown && report.is_empty() && self.notes.is_empty() {
                report
                    .push(format!("cluster {} has the members that the inventory lists", inventory.cluster));
            }
            report.splice(0..0, std::mem::take(&mut self.notes));
            if let Some(found) = &plan.instead {
                report.push(found.text(&inventories(&context)));
                shared.insert("confirm", quorate_run::summary::OTHER_COMMAND);
            }
            if let Some(confirm) = &plan.confirm {
                let (sentence, variables) = request::confirmation(
                    confirm,
                    &inventory.cluster,
                    context.run.summary.ends_with_command(),
                );
                report.push(sentence);
                shared.insert("confirm", variables);
                shared.insert("checks", list(&self.checked));
                shared.insert("saved_ca", self.saved_ca.as_str());
            }
            // in check mode, a later play would find the same facts, and repeat the steps
            if !is_dry || is_shown {
                *self = Self { is_repeated: !is_untouched, ..Self::default() };
            }
            return Ok(Answer { hosts: Vec::new(), file: "", report, shared });
        };
        if step.name().is_empty() && !is_dry {
            Box::pin(cluster_steps::carry_out(session, &step))
                .await
                .inspect_err(|_| *self = Self::default())?;
        }
        // before the steps that they are about, and again at the end
        report.splice(0..0, new_notes);
        let hosts = match &step {
            Step::UpdateClients(_) => on.to_vec(),
            step if step.hosts().is_empty() => on.iter().take(1).cloned().collect(),
            step => step.hosts().to_vec(),
        };
        add_details(&mut shared, &step, &context, &inventory, self);
        shared.insert("hosts", list(&hosts));
        let is_for_pod = inventory.hosts.iter().any(|host| !host.runtime.has_host());
        let file =
            FOR_PODS.into_iter().find(|file| is_for_pod && file.strip_prefix("pods/") == Some(step.name()));
        Ok(Answer { hosts, file: file.unwrap_or(step.name()), report, shared })
    }

    /// Collects the facts. Before the first step, it waits for another run, whose steps would look like faults.
    async fn collect(
        &self,
        session: &mut EtcdSession<'_>,
        guard: &Guard,
        patience: Patience,
    ) -> Result<(Facts, Observation), TaskFailure> {
        let (call, context) = (session.call, EtcdContext::of(session.call));
        let (facts, seen) = facts::collect(&context, &session.cluster, &mut session.reach, patience).await;
        let is_real = !call.check || call.run.saved_plan.get().is_some();
        let may_wait = self.operation.is_none() && is_real && !session.args.bool("show");
        if !may_wait || lock::other_run(&session.reach, &seen).await.is_none() {
            return Ok((facts, seen));
        }
        let (name, endpoints) = (session.cluster.name(), session.endpoints(&seen));
        let locked = guard.acquire_run_lock(call, name, &session.reach.access, &endpoints, &seen).await;
        locked.map_err(|refused| {
            call.memory.record_refusal();
            refused.reported(&EtcdContext::of(call))
        })?;
        Ok(facts::collect(&context, &session.cluster, &mut session.reach, patience).await)
    }

    /// Collects the facts, and asks the planner.
    async fn plan(
        &mut self,
        session: &mut EtcdSession<'_>,
        guard: &Guard,
        inventory: &Inventory,
        on: &[String],
    ) -> Result<Plan, TaskFailure> {
        let context = EtcdContext::of(session.call);
        if self.collected.is_some_and(|at| at.elapsed() < FRESH)
            && let Some(plan) = self.operation.as_mut().and_then(Operation::next_without_facts)
        {
            return Ok(plan);
        }
        let first = context.scope(on.first().map_or(session.call.host, String::as_str));
        let mut request = match &self.operation {
            Some(operation) => operation.request().clone(),
            None => request::of(&session.args, &inventory.cluster, on, &first)?,
        };
        // clients wait meanwhile, and the state of data that is being replaced does not matter
        let last = self.operation.as_ref().and_then(|it| it.done().last());
        let is_outage = matches!(last, Some(Step::StopForRestore(_) | Step::PutInPlace(_)));
        let hurried = Patience { data: Duration::ZERO, settle: Duration::ZERO, ..Patience::OPERATION };
        // only their volumes show how far a restore has come, and which member is new
        let needs_marks =
            matches!(request, Request::Restore(_) | Request::Replace { discard_data: true, .. });
        let volumes = if needs_marks { Volumes::All } else { Volumes::InTrouble };
        let patience = Patience { volumes, ..if is_outage { hurried } else { Patience::OPERATION } };
        let (mut facts, seen) = Box::pin(self.collect(session, guard, patience)).await?;
        let is_lost =
            |member: &&SeenMember| member.host.as_ref().is_none_or(|host| !facts.hosts.contains_key(host));
        self.lost = seen.members.iter().filter(is_lost).map(SeenMember::label).collect();
        self.client_urls = seen
            .members
            .iter()
            .filter_map(|member| Some((member.id?, member.client_urls.first()?.clone())))
            .collect();
        let (mut inventory, mut keys, mut namesake) = (inventory.clone(), None, None);
        let (mut files, mut base) = (restore::SavedFiles::default(), salvage::Base::default());
        let may_salvage = match &request {
            Request::Restore(restore) => !restore.confirmed,
            other => matches!(other, Request::Recover { .. }),
        };
        if may_salvage && self.operation.is_none() {
            base = Box::pin(salvage::Base::find(&context, &session.cluster, &mut facts)).await;
            base.warnings().iter().for_each(|text| context.run.emit(Event::Warning(text.clone())));
        } else if matches!(request, Request::Sync { .. }) {
            salvage::consider(&context, &session.cluster, &mut facts).await;
        }
        match &mut request {
            _ if self.operation.is_some() => {}
            Request::Restore(it) => {
                (it.circumstances, keys) = restore::circumstances(session, &seen).await;
                files = Box::pin(restore::SavedFiles::find(session, &facts)).await?;
                if let Some(keys) = &keys {
                    files.notes.extend(Box::pin(keys.check(session)).await?);
                }
            }
            _ => {
                let mut backups = Backups::of(&context, &session.cluster);
                inventory = backups.complete(inventory, &facts).await;
                namesake = backups.namesake();
            }
        }
        let mut rewrite = Rewrite::default();
        if inventory.rewrites_addresses
            && matches!(request, Request::Recover { .. })
            && self.operation.is_none()
        {
            let found = Box::pin(Rewrite::find(&context, &session.cluster, &inventory, &mut facts)).await;
            rewrite =
                found.map_err(|why| request::refused(&why).because(quorate_run::FailureCause::Refused))?;
        }
        let operation = self.operation.get_or_insert_with(|| Operation::new(request));
        if session.reach.can_share_observations() {
            context.memory.keep_observation(&inventory.cluster, seen.clone());
        }
        let is_untouched = operation.done().iter().all(Step::only_looks);
        let has_new_data = operation.done().iter().any(begins_life);
        let has_begun = operation
            .done()
            .last()
            .is_some_and(|step| begins_life(step) || matches!(step, Step::StartRestored(_)));
        let planned = operation.next(&facts, &inventory);
        let is_dry = session.call.check && context.run.saved_plan.get().is_none();
        // again at the end, when all hosts have members
        if has_new_data
            && !is_dry
            && (has_begun || !planned.as_ref().is_ok_and(|plan| !plan.steps.is_empty()))
        {
            Box::pin(Backups::of(&context, &session.cluster).begin_life(&seen)).await;
        }
        let mut plan = match planned {
            Ok(plan) => plan,
            Err(problem) => {
                let other_run = Box::pin(lock::other_run(&session.reach, &seen)).await;
                let problem =
                    other_run.map_or(problem, |holder| Finding::of(Doubt::OtherRun(holder).into(), None));
                let what = request::describe(operation.request(), &inventory.cluster);
                return Err(refusal(session, &what, &problem, is_untouched));
            }
        };
        if let (Request::Restore(restore), Some(Step::Stage { .. })) =
            (operation.request(), plan.steps.first())
            && !is_dry
        {
            let source = session
                .args
                .value("snapshot")
                .and_then(|it| it.get("src"))
                .map(quorate_value::str_of)
                .unwrap_or_default();
            Backups::of(&context, &session.cluster)
                .remember_restore(&restore.snapshot.sha256, Path::new(&source));
        }
        check_extra_init(session, &plan)?;
        if plan.steps.is_empty() && plan.instead.is_none() && is_untouched {
            context.memory.note_settled(session, seen);
        }
        if is_untouched {
            Box::pin(quorate_looking::clients::review(session, &mut plan)).await?;
        }
        if is_untouched && !inventory.override_guard {
            let restarts = plan.steps.iter().filter(|step| matches!(step, Step::Restart(_)));
            let hosts: Vec<String> = restarts.flat_map(Step::hosts).cloned().collect();
            Box::pin(trial::check_restarts(&context, &hosts)).await?;
        }
        // the salvage has a trial of its own, which would come after the other members were given up
        if let [Step::Abandon(_), rest @ ..] = &plan.steps[..]
            && is_untouched
            && !is_dry
            && plan.confirm.is_none()
        {
            let salvages = |it: &&quorate_planner::WantedHost| {
                rest.iter().any(
                    |step| matches!(step, Step::ForceNew { host, salvages: true, .. } if *host == it.name),
                )
            };
            if let Some(survivor) = inventory.hosts.iter().find(salvages) {
                Box::pin(trial::check_salvage(&context, &survivor.name, &survivor.peer)).await?;
            }
        }
        if !self.has_tried_ports
            && facts.statefulset.is_none()
            && super::ports::are_due(operation.request(), &plan)
        {
            self.has_tried_ports = true;
            Box::pin(super::ports::before_steps(session, &facts, &plan)).await?;
        }
        plan.notes.extend(namesake.filter(|_| matches!(plan.steps.first(), Some(Step::Create(_)))));
        plan.notes
            .extend(base.note(&plan).into_iter().chain(files.notes.drain(..)).chain(rewrite.notes.drain(..)));
        if let Some(Step::PrepareRestore(hosts)) = plan.steps.first() {
            self.checked = hosts.iter().filter(|host| !files.are_due_on(host)).cloned().collect();
            self.saved_ca = keys.as_ref().and_then(restore::SavedKeys::ca).unwrap_or_default();
        }
        self.remaining = plan.steps.iter().rev().cloned().collect();
        (self.facts, self.collected) = (facts, Some(Instant::now()));
        if plan.confirm.is_none() && !plan.steps.is_empty() && !is_dry && !session.args.bool("show") {
            removal::announce(session.call, &plan, &mut self.announced).await?;
            keys.iter().try_for_each(restore::SavedKeys::unpack)?;
            let has_changed = files.unpack(&context).await? || Box::pin(base.deliver(session, &plan)).await?;
            let has_moved = Box::pin(rewrite.apply(&context)).await.map_err(TaskFailure::action)?;
            // with the keys, members may answer that did not
            if has_changed || has_moved || keys.is_some() {
                self.collected = None;
            }
        }
        Ok(plan)
    }
}

/// Whether the cluster has other data after this step, as the user has asked.
fn begins_life(step: &Step) -> bool {
    matches!(step, Step::Create(_) | Step::ForceNew { .. } | Step::PutInPlace(_))
}

/// Each step sets `etcd_init` for the role. `-e` would override that, and with `new` the role purges a member.
fn check_extra_init(session: &EtcdSession<'_>, plan: &Plan) -> Result<(), TaskFailure> {
    let only_creates = plan.steps.iter().all(|step| matches!(step, Step::Create(_)));
    match session.call.run.shared.extra.get("etcd_init").map(quorate_value::str_of) {
        Some(value) if value != "existing" && !only_creates => Err(TaskFailure::action(format!(
            "-e etcd_init={value} would treat the members of this cluster as those of a new one: leave it out. Nothing was changed"
        ))
        .because(quorate_run::FailureCause::Refused)),
        _ => Ok(()),
    }
}

/// Adds what the file of a step needs besides its hosts.
fn add_details(
    result: &mut Dict,
    step: &Step,
    context: &EtcdContext,
    inventory: &Inventory,
    latest: &Progress,
) {
    let facts = &latest.facts;
    result.insert("title", step.to_string());
    let details = match step {
        Step::UpdateClients(without) => dict! {"without" => list(without)},
        Step::RemoveMember { id, label, why } => {
            let gone = match why {
                Removal::NotInInventory { peer, .. } if facts.statefulset.is_none() => {
                    let client = latest.client_urls.get(id).map(String::as_str);
                    Some(removed_host::describe(context, inventory, *id, label, peer, client))
                }
                _ => None,
            };
            dict! {"id" => id.to_string(), "gone" => gone.into_iter().map(Value::from).collect::<Value>()}
        }
        Step::UpdateAddress { id, host, .. } => {
            let mut details = dict! {"id" => id.to_string()};
            let gets_tls =
                |it: &&quorate_planner::WantedHost| it.keeps_files && it.peer.starts_with("https:");
            let wanted = inventory.hosts.iter().find(|it| it.name == *host).filter(gets_tls);
            let listens = wanted.and(facts.hosts.get(host)).map(|it| &it.next_start.peers_at);
            if let Some(urls) = listens.filter(|urls| urls.contains("http:") && !urls.contains("https:")) {
                details.insert("listen", urls.replace("http:", "https:"));
            }
            details
        }
        Step::Unpack { id, .. } => dict! {"id" => id.to_string()},
        Step::ForceNew { copy, .. } => dict! {"copy" => *copy},
        Step::Stage { token, revision, .. } => {
            let voters = inventory.hosts.iter().filter(|host| !host.learner);
            let voters: Vec<String> = voters.map(|host| format!("{}={}", host.member, host.peer)).collect();
            dict! {
                "token" => token, "revision" => revision.unwrap_or(0), "initial_cluster" => voters.join(","),
                "serves" => facts.cluster.commits(),
            }
        }
        Step::StopForRestore(_) => dict! {"serves" => facts.cluster.commits()},
        Step::CheckV2(_) => {
            let members = facts.cluster.members.iter();
            let release =
                |it: &Member| Some((it.host.clone()?, facts.cluster.releases.get(&it.id)?.to_string()));
            let mut runs = Dict::new();
            for (host, release) in members.filter_map(release) {
                runs.insert(host.as_str(), release);
            }
            dict! {"runs" => runs}
        }
        Step::Arrive(host) => {
            let healthy = facts.cluster.members.iter().filter(|it| it.health == Health::Healthy);
            let others = healthy
                .filter_map(|it| it.host.as_ref())
                .filter(|it| *it != host && facts.hosts.contains_key(*it));
            dict! {"witnesses" => list(others)}
        }
        Step::Install { lacks, .. } => dict! {"lacks" => *lacks},
        _ => Dict::new(),
    };
    for (name, value) in &details {
        result.insert(name.clone(), value.clone());
    }
}

/// A refusal of the planner as the failure of the task.
pub(super) fn refusal(
    session: &EtcdSession<'_>,
    what: &str,
    problem: &Finding,
    is_untouched: bool,
) -> TaskFailure {
    let next = problem.next(&inventories(&EtcdContext::of(session.call)));
    let reason = &problem.reason;
    // scripts rely on the code and the exit status that the guard has for the same reason
    if let Some(code) = reason.guard_code() {
        let refused = RefusedStep::of(code, format!("cannot {what}: {reason}{next}"), Vec::new());
        session.call.memory.record_refusal();
        return refused.reported(&EtcdContext::of(session.call));
    }
    TaskFailure::action(if is_untouched {
        format!("cannot {what}: {reason}. Nothing was changed{next}")
    } else {
        format!("cannot continue to {what}: {reason}{next}")
    })
    .because(quorate_run::FailureCause::Refused)
}
