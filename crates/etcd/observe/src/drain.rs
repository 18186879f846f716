//! Which hosts are drained, and the plays that leave them alone.
//!
//! Each report of a host has its records, so a command that examines the hosts asks nothing more. A play asks if its variable
//! `quorate_drained`, or that of the last play before it that has one, is one of these:
//!
//! * `spare`: a drained host is left out, and is in the group `etcd_drained`. If the first such play has no other host, the
//!   run is refused.
//! * `refuse`: the run is refused while a drained host of its clusters answers. It could not follow the change.
//!
//! With any other value, a drained host is one whose services are stopped.

use crate::clients;
use crate::context::cluster::{Cluster, EtcdContext, inventories, text};
use crate::facts::Patience;
use crate::{inventory, report};
use futures::future::join_all;
use quorate_host::drain::{Drain, Drains};
use quorate_host::{Question, Runtime};
use quorate_planner::{Advice, Cure, DRAINED};
use quorate_playbook::diag::Diag;
use quorate_report::Event;
use quorate_value::Dict;
use quorate_vars::InventoryAddition;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

const VARIABLE: &str = "quorate_drained";
/// The hosts that a play of the run has left out.
pub const GROUP: &str = "etcd_drained";

/// What a run knows about drains.
#[derive(Default)]
pub struct Known(Mutex<State>);

#[derive(Default)]
struct State {
    /// The records of each host that has answered its last question.
    answers: BTreeMap<String, Drains>,
    asked: BTreeSet<String>,
    /// The hosts of the plays so far that spare drained ones.
    played: BTreeSet<String>,
    /// Whether the last play with the variable does.
    spares: Option<bool>,
}

impl Known {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes the records of a host; `None` if it has not answered.
    pub(crate) fn note(&self, host: &str, records: Option<&Drains>) {
        let mut state = self.state();
        state.asked.insert(host.to_owned());
        state.answers.remove(host);
        state.answers.extend(records.map(|it| (host.to_owned(), it.clone())));
    }

    /// The drain of a host, by the answers so far.
    pub fn of(&self, host: &str) -> Option<Drain> {
        Drain::of(host, &self.state().answers).cloned()
    }

    /// The same for each of these hosts that has one.
    pub fn among<'a>(&self, hosts: impl IntoIterator<Item = &'a str>) -> BTreeMap<String, Drain> {
        hosts.into_iter().filter_map(|host| Some((host.to_owned(), self.of(host)?))).collect()
    }

    /// What a host has answered.
    pub fn records(&self, host: &str) -> Option<Drains> {
        self.state().answers.get(host).cloned()
    }

    /// Whether a play with these variables has to ask.
    pub fn concerns(&self, play: &Dict) -> bool {
        play.contains_key(VARIABLE) || self.state().spares == Some(true)
    }
}

/// Asks these hosts for their records. Only one with systemd can be drained.
pub async fn ask(context: &EtcdContext, hosts: &[&str]) {
    let has_units =
        |host: &&str| context.has_host(host) && inventory::runtime_of(context, host) == Runtime::Systemd;
    let hosts: Vec<&str> = hosts.iter().copied().filter(has_units).collect();
    report::meet(context, &hosts).await;
    join_all(hosts.iter().map(|host| report::ask(context, host, Question::default(), Patience::REPORT.host)))
        .await;
}

async fn ask_once(context: &EtcdContext, hosts: &[String]) {
    let mut new: Vec<&str> = hosts.iter().map(String::as_str).collect();
    new.retain(|host| !context.memory.drains.state().asked.contains(*host));
    ask(context, &new).await;
}

/// The members and the hosts of the clients of a cluster.
pub fn hosts_of(context: &EtcdContext, cluster: &Cluster) -> Vec<String> {
    let members = cluster.spec.members.iter().map(|it| it.host.clone());
    members.chain(clients::hosts(context, cluster.name())).collect()
}

/// Those of each cluster that has one of these hosts.
fn around(context: &EtcdContext, hosts: &[String]) -> Vec<String> {
    let all = clients::clusters(context).into_iter().map(|cluster| hosts_of(context, &cluster));
    Vec::from_iter(
        all.filter(|own| own.iter().any(|it| hosts.contains(it))).flatten().collect::<BTreeSet<_>>(),
    )
}

/// Those of a play's hosts on which it runs.
pub async fn in_service(context: &EtcdContext, mut hosts: Vec<Arc<str>>) -> Result<Vec<Arc<str>>, Diag> {
    let known = &context.memory.drains;
    let Some(first) = hosts.first() else { return Ok(hosts) };
    let names: Vec<String> = hosts.iter().map(ToString::to_string).collect();
    let own =
        context.play.vars.contains_key(VARIABLE).then(|| text(&context.scope(first), VARIABLE)).flatten();
    let is_first = known.state().spares.is_none();
    if let Some(own) = &own {
        known.state().spares = Some(own == "spare");
    }
    let refusal = |host: &str, drain: &Drain| {
        context.memory.record_refusal();
        let next = Advice::new(None, Cure::Undrain(host.to_owned())).sentence(&inventories(context));
        Diag::error(DRAINED, format!("{host} {drain}{next}"))
    };

    if own.as_deref() == Some("refuse") {
        let all = around(context, &names);
        ask_once(context, &all).await;
        let drained = all.iter().find_map(|host| Some((host, known.records(host)?.own?)));
        return drained.map_or(Ok(hosts), |(host, drain)| Err(refusal(host, &drain)));
    }
    if known.state().spares != Some(true) {
        return Ok(hosts);
    }

    // Only members and clients can be drained. The others have to speak for one that is silent.
    let mut new = names.clone();
    new.retain(|host| known.state().played.insert(host.clone()));
    let all = if new.is_empty() { Vec::new() } else { around(context, &new) };
    new.retain(|host| all.contains(host));
    ask_once(context, &new).await;
    let was_asked = |host: &String| known.state().asked.contains(host);
    if new.iter().any(|host| known.records(host).is_none() && was_asked(host)) {
        ask_once(context, &all).await;
    }

    let drained = known.among(names.iter().map(String::as_str));
    hosts.retain(|host| !drained.contains_key(&**host));
    if let Some((host, drain)) = drained.first_key_value().filter(|_| hosts.is_empty() && is_first) {
        return Err(refusal(host, drain));
    }

    for (name, drain) in
        drained.into_iter().filter(|(host, _)| !clients::group(context, GROUP).contains(host))
    {
        context.run.emit(Event::Warning(format!("{name} {drain}, and is left alone")));
        let addition = InventoryAddition::Host { name, groups: vec![GROUP.to_owned()], vars: Dict::new() };
        context.run.shared.add(addition).map_err(|error| Diag::error(DRAINED, error.to_string()))?;
    }
    Ok(hosts)
}
