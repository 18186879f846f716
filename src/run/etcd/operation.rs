//! `etcd_plan` with a `request`: returns the next step of an operation to the hosts that carry it out.
//!
//! All hosts of the operation run the task; the first one to arrive asks the planner, and all get that answer. In check
//! mode the cluster does not change, so the steps of the first plan are handed out one after another.

use super::facts::{self, Patience};
use super::{inventory, next_command, removed_host};
use crate::program;
use crate::report::Event;
use crate::run::actions::etcd::session::EtcdSession;
use crate::run::guard::RefusedStep;
use crate::run::guard::cluster::{GuardContext, inventories};
use crate::run::task::TaskFailure;
use quorate_agent::args::Args;
use quorate_planner::{Inventory, Operation, Plan, Problem, Removal, Request, Step};
use quorate_value::{Dict, Value, dict};
use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

/// The operations of a run, by cluster and request.
#[derive(Default)]
pub(crate) struct Operations(Mutex<HashMap<(String, Request), Arc<tokio::sync::Mutex<Progress>>>>);

#[derive(Default)]
struct Progress {
    /// `None` before the first step, and after the last one.
    operation: Option<Operation>,
    /// In check mode, the steps that have not been handed out yet, last first.
    remaining: Vec<Step>,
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

pub(super) async fn next_step(session: &mut EtcdSession<'_>) -> Result<Dict, TaskFailure> {
    let call = session.call;
    let named = session.args.strings("on");
    let all = session.cluster.spec.members.iter().map(|member| member.host.clone());
    let on: Vec<String> = all.filter(|host| named.is_empty() || named.contains(host)).collect();
    let request = request(&session.args, session.cluster.name(), &on)?;
    let key = (session.cluster.name().to_owned(), request.clone());
    let progress =
        call.run.operations.0.lock().unwrap_or_else(PoisonError::into_inner).entry(key).or_default().clone();
    let mut progress = progress.lock().await;
    let answer = match progress.last.as_ref().filter(|(step, _)| Arc::ptr_eq(step, call.step)) {
        Some((_, answer)) => answer.clone(),
        None => Box::pin(progress.advance(session, &request, &on)).await,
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
    result.insert("report", list(report.iter().filter(|_| is_first)));
    Ok(result)
}

fn request(args: &Args, cluster: &str, on: &[String]) -> Result<Request, TaskFailure> {
    let hosts = on.to_vec();
    Ok(match args.text("request") {
        "add" => Request::Add { hosts },
        "replace" => Request::Replace { hosts, discard_data: args.bool("discard_data") },
        "remove" => Request::Remove { hosts },
        "restart" => Request::Restart {
            hosts,
            since: args.nonempty("since").and_then(|it| it.parse::<f64>().ok()).map(|it| it as i64),
        },
        "sync" => {
            Request::Sync { destroy: usize::try_from(args.int("allow_destroy").unwrap_or(1)).unwrap_or(0) }
        }
        _ => {
            let confirm = args.nonempty("confirm");
            if let Some(other) = confirm.filter(|name| *name != cluster) {
                let text = format!(
                    "etcd_recover must be the cluster's name, {cluster}, not {other}. Nothing was changed"
                );
                return Err(TaskFailure::action(text));
            }
            let fenced = args
                .strings("fenced")
                .iter()
                .map(|host| host.trim().to_owned())
                .filter(|host| !host.is_empty())
                .collect();
            Request::Recover { confirmed: confirm.is_some(), fenced, copy: args.bool("copy") }
        }
    })
}

fn list<'a>(texts: impl IntoIterator<Item = &'a String>) -> Value {
    texts.into_iter().map(Value::from).collect()
}

impl Progress {
    async fn advance(
        &mut self,
        session: &mut EtcdSession<'_>,
        request: &Request,
        on: &[String],
    ) -> Result<Answer, TaskFailure> {
        let (call, context) = (session.call, GuardContext::of(session.call));
        let mut inventory = inventory::of(&context, &session.cluster);
        inventory.hosts.iter_mut().for_each(|host| host.outside_run = !on.contains(&host.name));
        // with a saved plan, each task runs in check mode first, and then for real
        let is_dry = call.check && call.run.saved_plan.get().is_none();
        let is_new = self.operation.is_none();
        let mut lost = Vec::new();
        let mut plan = Plan::default();
        if is_new || !is_dry {
            let (facts, seen) =
                facts::collect(&context, &session.cluster, &mut session.reach, Patience::OPERATION).await;
            // members that no step can stop
            let is_lost = |member: &&quorate_etcd::SeenMember| {
                member.host.as_ref().is_none_or(|host| !facts.hosts.contains_key(host))
            };
            lost = seen.members.iter().filter(is_lost).map(quorate_etcd::SeenMember::label).collect();
            let operation = self.operation.get_or_insert_with(|| Operation::new(request.clone()));
            let is_untouched = operation.done().is_empty();
            plan = operation.next(&facts, &inventory).map_err(|problem| {
                *self = Self::default();
                refusal(session, request, &problem, is_untouched)
            })?;
            self.remaining = plan.steps.iter().rev().cloned().collect();
        } else if let Some((_, Ok(last))) = &self.last {
            let before = last.shared.get("fenced").and_then(Value::as_list).unwrap_or_default();
            lost = before.iter().map(quorate_value::str_of).collect();
        }
        let new_notes: Vec<String> =
            plan.notes.iter().filter(|note| !self.notes.contains(note)).cloned().collect();
        self.notes.extend(new_notes);
        let is_shown = session.args.bool("show") || plan.confirm.is_some();
        let step = self.remaining.pop().filter(|_| !is_shown);
        let mut report: Vec<String> = plan.steps.iter().filter(|_| is_new).map(ToString::to_string).collect();
        let pauses = session.args.bool("pause") && matches!(step, Some(Step::UpdateClients(_)));
        let mut shared = dict! {
            "changed" => false, "continues" => step.is_some() && !pauses, "ends" => step.is_none(), "confirm" => "",
            "title" => "none",
            "fenced" => list(&lost), "reachable" => list(on.iter().filter(|host| !lost.contains(host))),
        };
        let Some(step) = step else {
            if is_shown && report.is_empty() && self.notes.is_empty() {
                report
                    .push(format!("cluster {} has the members that the inventory lists", inventory.cluster));
            }
            report.splice(0..0, std::mem::take(&mut self.notes));
            if let Some(confirm @ Request::Recover { fenced, .. }) = &plan.confirm {
                let (condition, variable) = match fenced.join(",") {
                    hosts if hosts.is_empty() => (String::new(), String::new()),
                    hosts => (
                        format!(", if etcd is stopped on {hosts} and stays stopped"),
                        format!(" etcd_fenced={hosts}"),
                    ),
                };
                report.push(format!(
                    "nothing was changed. To carry out these steps{condition}: {confirm}{}",
                    inventories(&context)
                ));
                shared.insert("confirm", format!("etcd_recover={}{variable}", inventory.cluster));
            }
            *self = Self::default();
            return Ok(Answer { hosts: Vec::new(), file: "", report, shared });
        };
        let hosts = match &step {
            Step::UpdateClients(_) => on.to_vec(),
            step if step.hosts().is_empty() => on.iter().take(1).cloned().collect(),
            step => step.hosts().to_vec(),
        };
        add_details(&mut shared, &step, &context, &inventory);
        shared.insert("hosts", list(&hosts));
        Ok(Answer { hosts, file: step.name(), report, shared })
    }
}

/// Adds what the file of a step needs besides its hosts.
fn add_details(result: &mut Dict, step: &Step, context: &GuardContext, inventory: &Inventory) {
    result.insert("title", step.to_string());
    let details = match step {
        Step::UpdateClients(without) => dict! {"without" => list(without)},
        Step::RemoveMember { id, label, why } => {
            let gone = match why {
                Removal::NotInInventory { peer, .. } => {
                    Some(removed_host::describe(context, inventory, *id, label, peer))
                }
                _ => None,
            };
            dict! {"id" => id.to_string(), "gone" => gone.into_iter().map(Value::from).collect::<Value>()}
        }
        Step::UpdateAddress { id, .. } => dict! {"id" => id.to_string()},
        Step::ForceNew { copy, .. } => dict! {"copy" => *copy},
        _ => Dict::new(),
    };
    for (name, value) in details.iter() {
        result.insert(name.clone(), value.clone());
    }
}

/// A refusal of the planner as the failure of the task.
fn refusal(
    session: &EtcdSession<'_>,
    request: &Request,
    problem: &Problem,
    is_untouched: bool,
) -> TaskFailure {
    let next = next_command(problem, &inventories(&GuardContext::of(session.call)));
    let what = match request {
        Request::Add { hosts } => format!("add {}", hosts.join(", ")),
        Request::Replace { hosts, .. } => format!("replace {}", hosts.join(", ")),
        Request::Remove { hosts } => format!("remove {}", hosts.join(", ")),
        Request::Restart { hosts, .. } => format!("restart {}", hosts.join(", ")),
        Request::Sync { .. } => format!("sync cluster {}", session.cluster.name()),
        Request::Recover { .. } => format!("recover cluster {}", session.cluster.name()),
    };
    let reason = &problem.reason;
    // scripts rely on the code and the exit status that the guard has for the same reason
    if let Some(code) = reason.guard_code() {
        let refused = RefusedStep::of(code, format!("cannot {what}: {reason}{next}"), Vec::new());
        session.call.run.guard.record_refusal();
        session.call.run.emit(Event::Refused { text: refused.text.clone() });
        return refused.into_failure();
    }
    TaskFailure::action(if is_untouched {
        format!("cannot {what}: {reason}. Nothing was changed{next}")
    } else {
        format!("cannot continue to {what}: {reason}{next}")
    })
    .because(crate::run::FailureCause::Refused)
}
