//! `etcd_plan` with a `request`: returns the next step of an operation to the hosts that carry it out.
//!
//! All hosts of the operation run the task; the first one to arrive asks the planner, and all get that answer. In check
//! mode the cluster does not change, so the steps of one plan are handed out one after another.

mod details;

use super::preparation::{Preparation, Situation};
use super::request::OperationRequest;
use super::{cluster_steps, removal, removed_host, request, restore};
use crate::inputs::require;
use details::add_details;
use quorate_cluster::{MemberId, Observation, SeenMember};
use quorate_guard::Guard;
use quorate_observe::backups::Backups;
use quorate_observe::context::cluster::{EtcdContext, inventories};
use quorate_observe::context::refusal::RefusedStep;
use quorate_observe::facts::{self, Patience, Volumes};
use quorate_observe::round::Round;
use quorate_observe::session::EtcdSession;
use quorate_observe::{inventory, lock, ownership, salvage, transfer, trial};
use quorate_planner::facts::Process;
use quorate_planner::{
    Decision, Doubt, Facts, Finding, Inventory, Operation, Plan, Precaution, Request, Step,
};
use quorate_playbook::program;
use quorate_report::Event;
use quorate_run::task::TaskFailure;
use quorate_value::{Dict, Value, dict};
use std::collections::HashMap;
use std::mem::{Discriminant, discriminant};
use std::path::Path;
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
    progress: Mutex<HashMap<Key, Arc<tokio::sync::Mutex<Progress>>>>,
}

/// The kind of an operation, and its hosts.
type Key = (Discriminant<OperationRequest>, Vec<String>);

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
    /// Reports the progress of the present step.
    watchers: tokio::task::JoinSet<()>,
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
    asked: &OperationRequest,
    guard: &Guard,
    operations: &Operations,
) -> Result<Dict, TaskFailure> {
    let call = session.call;
    let named = asked.hosts();
    let all = session.cluster.spec.members.iter().map(|member| member.host.clone());
    let on: Vec<String> = all.filter(|host| named.is_empty() || named.contains(host)).collect();
    let key = (discriminant(asked), on.clone());
    let progress =
        operations.progress.lock().unwrap_or_else(PoisonError::into_inner).entry(key).or_default().clone();

    let mut progress = progress.lock().await;
    let answer = match progress.last.as_ref().filter(|(step, _)| Arc::ptr_eq(step, call.step)) {
        Some((_, answer)) => answer.clone(),
        None => Box::pin(progress.advance(session, asked, guard, &on)).await,
    };
    if answer.is_err() {
        *progress = Progress::default();
    }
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
        asked: &OperationRequest,
        guard: &Guard,
        on: &[String],
    ) -> Result<Answer, TaskFailure> {
        self.watchers.abort_all();
        let context = EtcdContext::of(session.call);
        self.require_releases(&context)?;
        let mut inventory = inventory::of(&context, &session.cluster);
        for host in &mut inventory.hosts {
            host.outside_run = !on.contains(&host.name);
        }

        // In check mode the cluster stays as it is, so the steps of the first plan are handed out.
        let is_untouched = self.is_untouched();
        let plan = if is_untouched || !is_dry(session) {
            Box::pin(self.plan(session, asked, guard, &inventory, on)).await?
        } else {
            Plan::default()
        };
        let new_notes = self.take_in_notes(&plan, is_untouched);

        // A preview lists the steps, and carries none out.
        let is_shown = asked.only_shows() || plan.confirm.is_some() || plan.instead.is_some();
        let step = if is_shown { None } else { self.remaining.pop() };

        // The steps are certain once nothing is left to find out.
        let mut answer = self.answer_for(asked, step.as_ref(), on);
        if is_untouched && !step.as_ref().is_some_and(Step::only_looks) {
            answer.report = plan.steps.iter().map(ToString::to_string).collect();
        }
        if matches!(asked, OperationRequest::Sync { .. }) && !is_shown {
            let hosts = removed_host::left_over(&context, &session.cluster, &inventory, &self.facts);
            answer.shared.insert("unpurged", hosts);
        }

        let Some(step) = step else {
            self.conclude(&mut answer, session, &plan, is_shown);
            // In check mode, a later play would find the same facts, and repeat the steps.
            if !is_dry(session) || is_shown {
                *self = Self { is_repeated: !is_untouched, ..Self::default() };
            }
            return Ok(answer);
        };

        // A step without a file only talks to the cluster.
        if step.name().is_empty() && !is_dry(session) {
            Box::pin(cluster_steps::carry_out(session, &step)).await?;
        }

        if let Step::ForceNew { host, salvages: true, .. } = &step {
            let size = self.facts.hosts.get(host).and_then(|report| Some(report.salvage.as_ref()?.size));
            self.watchers.spawn(transfer::watch_salvage(EtcdContext::of(session.call), host.clone(), size));
        }

        // Notes come before the steps that they are about, and again at the end.
        answer.report.splice(0..0, new_notes);
        add_details(&mut answer.shared, &step, session, &inventory, self);
        answer.assign(&step, &inventory, on);
        Ok(answer)
    }

    /// Fails if the last step should have recorded the releases of its hosts, and has not. The planner checks them.
    fn require_releases(&self, context: &EtcdContext) -> Result<(), TaskFailure> {
        let Some((_, Ok(last))) = &self.last else { return Ok(()) };
        if last.file != Step::CheckUpgrade(Vec::new()).name() {
            return Ok(());
        }
        last.hosts.iter().try_for_each(|host| require(&context.scope(host), &["etcd_installed_release"]))
    }

    fn is_untouched(&self) -> bool {
        self.operation.as_ref().is_none_or(Operation::is_untouched)
    }

    /// Keeps the notes of a plan that the user has not seen, and returns them.
    fn take_in_notes(&mut self, plan: &Plan, is_untouched: bool) -> Vec<String> {
        if self.is_repeated && is_untouched && plan.steps.is_empty() {
            return Vec::new();
        }
        let new: Vec<String> = plan.notes.iter().filter(|note| !self.notes.contains(note)).cloned().collect();
        self.notes.extend(new.iter().cloned());
        new
    }

    /// What each answer has.
    fn answer_for(&self, asked: &OperationRequest, step: Option<&Step>, on: &[String]) -> Answer {
        let pauses = asked.pauses() && matches!(step, Some(Step::UpdateClients(_)));
        let shared = dict! {
            "changed" => false, "continues" => step.is_some() && !pauses, "ends" => step.is_none(), "confirm" => "",
            "title" => "none", "is_full" => self.facts.cluster.no_space,
            "fenced" => list(&self.lost), "reachable" => list(on.iter().filter(|host| !self.lost.contains(host))),
        };
        Answer { hosts: Vec::new(), file: "", report: Vec::new(), shared }
    }

    /// Completes the last answer: all notes, and the command or the confirmation that leads on.
    fn conclude(&mut self, answer: &mut Answer, session: &EtcdSession<'_>, plan: &Plan, is_shown: bool) {
        let Answer { report, shared, .. } = answer;
        let context = EtcdContext::of(session.call);
        let cluster = session.cluster.name();

        report.splice(0..0, std::mem::take(&mut self.notes));
        if is_shown && report.is_empty() {
            report.push(format!("cluster {cluster} has the members that the inventory lists"));
        }

        if let Some(found) = &plan.instead {
            report.push(found.text(&inventories(&context)));
            shared.insert("confirm", quorate_run::summary::OTHER_COMMAND);
        }

        if let Some(confirm) = &plan.confirm {
            let (sentence, variables) =
                request::confirmation(confirm, cluster, context.run.summary.ends_with_command());
            report.push(sentence);
            shared.insert("confirm", variables);
            shared.insert("checks", list(&self.checked));
            shared.insert("saved_ca", self.saved_ca.as_str());
        }
    }

    /// Plans the remaining steps, and does what has to come before the first of them.
    async fn plan(
        &mut self,
        session: &mut EtcdSession<'_>,
        asked: &OperationRequest,
        guard: &Guard,
        inventory: &Inventory,
        on: &[String],
    ) -> Result<Plan, TaskFailure> {
        if self.collected.is_some_and(|at| at.elapsed() < FRESH)
            && let Some(before) = self.operation.clone()
            && let Some(plan) = self.operation.as_mut().and_then(Operation::next_without_facts)
        {
            record(session, asked, &Decision::new(before, None, Ok(&plan)));
            return Ok(plan);
        }

        let mut situation = Box::pin(self.look(session, asked, guard, inventory, on)).await?;
        if self.is_untouched() {
            check_owners(session, &situation)?;
        }
        let mut preparation = match self.operation {
            None => Box::pin(Preparation::find(session, asked.snapshot(), &mut situation)).await?,
            Some(_) => Preparation::default(),
        };

        // Whatever can still refuse the operation comes before its first change on a host.
        let is_untouched = self.is_untouched();
        let finished = self.operation.as_ref().map_or_default(|it| it.done().to_vec());
        let planned = Box::pin(self.decide(session, asked, &situation)).await;
        if matches!(asked, OperationRequest::Restart { .. }) && !finished.is_empty() && !is_dry(session) {
            match round(&situation.facts, on) {
                round if planned.as_ref().is_ok_and(|plan| plan.steps.is_empty()) => round.end(),
                round => round.note(&finished.iter().flat_map(Step::hosts).cloned().collect::<Vec<_>>()),
            }
        }
        let mut plan = planned?;
        check_extra_init(session, &plan)?;
        if is_untouched {
            check_command_line(session, &situation.seen, &plan)?;
            super::pigsty::check(session, &situation.facts, &plan)?;
            Box::pin(check_for_clients(session, asked, &situation, &mut plan)).await?;
        }
        Box::pin(take_precautions(session, asked, &situation.facts, &plan)).await?;

        preparation.describe(&mut plan);
        let seen = is_untouched.then(|| situation.seen.clone());
        self.keep(situation, &preparation, &plan);

        let is_carried_out = plan.confirm.is_none() && !is_dry(session) && !asked.only_shows();
        if is_carried_out && !plan.steps.is_empty() {
            removal::announce(session.call, &plan, &mut self.announced).await?;
            // A restore and a recovery have no lock before this: it is a write, which their previews would count as lost.
            if let Some(seen) = seen {
                acquire_lock(session, guard, &seen).await?;
            }
            let are_facts_outdated = Box::pin(preparation.apply(session, &plan)).await?;
            if are_facts_outdated {
                self.collected = None;
            }
        }
        Ok(plan)
    }

    /// Reads the request, and as much of the members as it needs.
    async fn look(
        &self,
        session: &mut EtcdSession<'_>,
        asked: &OperationRequest,
        guard: &Guard,
        inventory: &Inventory,
        on: &[String],
    ) -> Result<Situation, TaskFailure> {
        let context = EtcdContext::of(session.call);
        let first = context.scope(on.first().map_or(session.call.host, String::as_str));
        let mut request = match &self.operation {
            Some(operation) => operation.request().clone(),
            None => asked.for_planner(&inventory.cluster, on, &first)?,
        };

        let mut patience = Patience::OPERATION;
        patience.volumes = if request.reads_all_volumes() { Volumes::All } else { Volumes::InTrouble };
        if self.operation.as_ref().is_some_and(Operation::is_in_outage) {
            patience.data = Duration::ZERO;
            patience.settle = Duration::ZERO;
        }

        let (mut facts, seen) = Box::pin(self.collect(session, asked, guard, patience)).await?;
        if let (None, Request::Restart { hosts, .. }) = (&self.operation, &mut request) {
            // one whose files have changed since its turn needs another one
            let mut done = round(&facts, on).done();
            done.retain(|host| {
                facts.hosts.get(host).is_some_and(|it| !it.is_outdated && it.process == Process::Running)
            });
            hosts.retain(|host| !done.contains(host));
            Round::continuation(&done).inspect(|line| session.call.run.emit(Event::Progress(line.clone())));
        }
        if matches!(request, Request::Sync { .. }) {
            salvage::consider(&context, &session.cluster, &mut facts).await;
        }
        if session.reach.can_share_observations() {
            context.memory.keep_observation(&inventory.cluster, seen.clone());
        }
        Ok(Situation { request, inventory: inventory.clone(), facts, seen })
    }

    /// Collects the facts. Before the first step, it waits for another run, whose steps would look like faults.
    async fn collect(
        &self,
        session: &mut EtcdSession<'_>,
        asked: &OperationRequest,
        guard: &Guard,
        patience: Patience,
    ) -> Result<(Facts, Observation), TaskFailure> {
        let context = EtcdContext::of(session.call);
        let (facts, seen) = facts::collect(&context, &session.cluster, &mut session.reach, patience).await;
        let may_wait = self.operation.is_none() && !is_dry(session) && !asked.only_shows();
        if !may_wait || lock::other_run(&session.reach, &seen).await.is_none() {
            return Ok((facts, seen));
        }

        acquire_lock(session, guard, &seen).await?;
        Ok(facts::collect(&context, &session.cluster, &mut session.reach, patience).await)
    }

    /// Asks the planner, and records beside the backups if the data is replaced on purpose.
    async fn decide(
        &mut self,
        session: &EtcdSession<'_>,
        asked: &OperationRequest,
        situation: &Situation,
    ) -> Result<Plan, TaskFailure> {
        let Situation { request, inventory, facts, seen } = situation;
        let backups = || Backups::of(&EtcdContext::of(session.call), &session.cluster);
        let operation = self.operation.get_or_insert_with(|| Operation::new(request.clone()));
        let so_far = operation.clone();
        let planned = operation.next(facts, inventory);
        if !planned.as_ref().is_ok_and(|plan| plan.steps.is_empty() || plan.confirm.is_some()) {
            record(
                session,
                asked,
                &Decision::new(so_far.clone(), Some((facts.clone(), inventory.clone())), planned.as_ref()),
            );
        }

        // At once, in case the run is killed, and again at the end, when all hosts have members.
        let is_over = !planned.as_ref().is_ok_and(|plan| !plan.steps.is_empty());
        let has_new_life = so_far.has_just_replaced_data() || (is_over && so_far.has_replaced_data());
        if has_new_life && !is_dry(session) {
            Box::pin(backups().begin_life(seen)).await;
        }

        let plan = match planned {
            Ok(plan) => plan,
            Err(mut problem) => {
                // What is wrong may be a step of another run.
                if let Some(holder) = Box::pin(lock::other_run(&session.reach, seen)).await {
                    problem = Finding::of(Doubt::OtherRun(holder).into(), None);
                }
                let what = request::describe(request, &inventory.cluster);
                return Err(refusal(session, &what, &problem, so_far.is_untouched()));
            }
        };

        if let (Request::Restore(restore), Some(source)) = (request, asked.snapshot())
            && let Some(Step::Stage { .. }) = plan.steps.first()
            && !is_dry(session)
        {
            backups().remember_restore(&restore.snapshot.sha256, Path::new(&source.src));
        }
        Ok(plan)
    }

    /// Keeps what the answers for the steps of this plan need.
    fn keep(&mut self, Situation { facts, seen, .. }: Situation, preparation: &Preparation, plan: &Plan) {
        let is_lost =
            |member: &&SeenMember| member.host.as_ref().is_none_or(|host| !facts.hosts.contains_key(host));
        let client_url = |member: &SeenMember| Some((member.id?, member.client_urls.first()?.clone()));
        self.lost = seen.members.iter().filter(is_lost).map(SeenMember::label).collect();
        self.client_urls = seen.members.iter().filter_map(client_url).collect();

        if let Some(Step::PrepareRestore(hosts)) = plan.steps.first() {
            self.checked = hosts.iter().filter(|host| !preparation.files.are_due_on(host)).cloned().collect();
            self.saved_ca = preparation.keys.as_ref().and_then(restore::SavedKeys::ca).unwrap_or_default();
        }

        self.remaining = plan.steps.iter().rev().cloned().collect();
        self.facts = facts;
        self.collected = Some(Instant::now());
    }
}

impl Answer {
    /// Names the hosts that carry out a step, and its file.
    fn assign(&mut self, step: &Step, inventory: &Inventory, on: &[String]) {
        self.hosts = match step {
            Step::UpdateClients(_) => on.to_vec(),
            step if step.hosts().is_empty() => on.iter().take(1).cloned().collect(),
            step => step.hosts().to_vec(),
        };
        self.shared.insert("hosts", list(&self.hosts));

        let has_hosts = inventory.hosts.iter().all(|host| host.runtime.has_host());
        self.file = match FOR_PODS.into_iter().find(|file| file.strip_prefix("pods/") == Some(step.name())) {
            Some(file) if !has_hosts => file,
            _ => step.name(),
        };
    }
}

async fn acquire_lock(
    session: &EtcdSession<'_>,
    guard: &Guard,
    seen: &Observation,
) -> Result<(), TaskFailure> {
    let (name, endpoints) = (session.cluster.name(), session.endpoints(seen));
    let locked = guard.acquire_run_lock(session.call, name, &session.reach.access, &endpoints, seen).await;
    locked.map_err(|refused| {
        session.call.memory.record_refusal();
        session.refused(refused)
    })
}

/// The restart of the members on these hosts.
fn round(facts: &Facts, on: &[String]) -> Round {
    Round::of(&["restart", &facts.cluster.id.map_or_default(|id| id.to_string()), &on.join(",")])
}

/// A run does not fail if its record cannot be written.
fn record(session: &EtcdSession<'_>, asked: &OperationRequest, decision: &Decision) {
    if let Some(journal) = session.call.run.journal.get()
        && !is_dry(session)
        && !asked.only_shows()
        && let Ok(line) = quorate_observe::record::line(decision)
    {
        quorate_journal::decisions::append(&journal.id, &line).ok();
    }
}

/// Whether no step will run for real. With a saved plan, each task runs in check mode first, and then again.
fn is_dry(session: &EtcdSession<'_>) -> bool {
    session.call.check && session.call.run.saved_plan.get().is_none()
}

/// Checks the first plan from the side of the clients. If it has nothing to do, they need no second look at the members.
async fn check_for_clients(
    session: &mut EtcdSession<'_>,
    asked: &OperationRequest,
    situation: &Situation,
    plan: &mut Plan,
) -> Result<(), TaskFailure> {
    if plan.steps.is_empty() && plan.instead.is_none() {
        session.call.memory.note_settled(session, situation.seen.clone());
    }
    quorate_observe::clients::review(session, plan, asked.snapshot().map(|it| &it.patroni)).await
}

async fn take_precautions(
    session: &EtcdSession<'_>,
    asked: &OperationRequest,
    facts: &Facts,
    plan: &Plan,
) -> Result<(), TaskFailure> {
    let context = EtcdContext::of(session.call);
    for precaution in &plan.precautions {
        match precaution {
            Precaution::Restarts(hosts) => Box::pin(trial::check_restarts(&context, hosts)).await?,
            // It writes a copy of the data.
            Precaution::Salvage { .. } if is_dry(session) => {}
            Precaution::Salvage { host, peer } => {
                Box::pin(trial::check_salvage(&context, host, peer)).await?;
            }
            Precaution::Ports => {
                Box::pin(super::ports::before_steps(session, facts, plan, asked.only_shows())).await?;
            }
        }
    }
    Ok(())
}

/// Each operation but a restart ends with new files on the members, if only with their lists of endpoints.
fn check_owners(session: &EtcdSession<'_>, situation: &Situation) -> Result<(), TaskFailure> {
    let Situation { request, inventory, facts, .. } = situation;
    if matches!(request, Request::Restart { .. }) {
        return Ok(());
    }

    let context = EtcdContext::of(session.call);
    for (host, report) in &facts.hosts {
        let of_others =
            report.other_author.as_ref().and_then(|it| ownership::refusal(&context.scope(host), it));
        let of_later_release = report.later_format.map(|format| {
            format!("on {host}, {}. Nothing was changed", quorate_host::marks::LaterFormat(format))
        });
        if let Some(why) = of_others.or(of_later_release) {
            let what = request::describe(request, &inventory.cluster);
            return Err(TaskFailure::action(format!("cannot {what}: {why}"))
                .because(quorate_run::FailureCause::Refused));
        }
    }
    Ok(())
}

/// The guard looks for likely mistakes only at the purge, when a member that was removed has stopped.
fn check_command_line(session: &EtcdSession<'_>, seen: &Observation, plan: &Plan) -> Result<(), TaskFailure> {
    let purges = plan.steps.iter().filter(|step| matches!(step, Step::MoveAside(_) | Step::Purge(_)));
    let hosts: Vec<String> = purges.flat_map(Step::hosts).cloned().collect();
    let context = EtcdContext::of(session.call);
    quorate_guard::refuse_mistaken_purge(&context, &hosts, seen).map_err(|refused| {
        session.call.memory.record_refusal();
        refused.reported(&context)
    })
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
