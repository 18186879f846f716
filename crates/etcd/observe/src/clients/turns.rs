//! The requests `reboot`, `drain` and `undrain`: check that all clusters on some hosts can do without them, and return their turns.
//!
//! Not here: the steps of a turn (`roles/etcd_reboot`), and the rules (`quorate_planner::Upkeep`, `clients::operations`).

use super::plan::{list, refused};
use super::{Inspected, all_client_hosts, allows_lost_rows, clusters, group, inspect, script};
use crate::context::cluster::{Cluster, EtcdContext, flag, inventories};
use crate::facts::{self, Patience};
use crate::reach::ClusterConnections;
use crate::round::Round;
use crate::session::PAUSE;
use crate::{advice, inventory, lock, parent};
use quorate_host::Runtime;
use quorate_host::drain::{self, Drain};
use quorate_planner::clients::{Clients, Owner, operations};
use quorate_planner::{Facts, Upkeep};
use quorate_run::task::TaskFailure;
use quorate_value::{Dict, Value, dict};
use quorate_vars::TaskScope;
use std::collections::BTreeSet;
use std::time::Instant;

/// An etcd cluster that has a member or a client on one of the hosts.
struct Concerned {
    cluster: Cluster,
    /// Its members, and the hosts of its clients.
    hosts: Vec<String>,
    facts: Facts,
    inspected: Inspected,
    clients: Clients,
    /// The host of its leader.
    leader: Option<String>,
}

impl Concerned {
    async fn all(context: &EtcdContext, hosts: &[String]) -> Vec<Self> {
        let mut all = Vec::new();
        for cluster in clusters(context) {
            let own = crate::drain::hosts_of(context, &cluster);
            if !own.iter().any(|host| hosts.contains(host)) {
                continue;
            }
            let members: Vec<String> = cluster.spec.members.iter().map(|it| it.host.clone()).collect();
            let mut reach = ClusterConnections::new(context, &cluster, None);
            let (facts, seen) = facts::collect(context, &cluster, &mut reach, Patience::OPERATION).await;
            let began = Instant::now();
            let (inspected, clients) = loop {
                let inspected = inspect(context, cluster.name(), &members, script::TIMEOUT).await;
                let clients = inspected.with_keys(&reach, &seen).await;
                if began.elapsed() >= operations::successor_delay(&clients) || context.run.is_interrupted() {
                    break (inspected, clients);
                }
                tokio::time::sleep(PAUSE * 3).await;
            };
            let leader = seen.members.iter().find(|it| it.id.is_some() && it.id == seen.leader);
            let leader = leader.and_then(|it| it.host.clone());
            all.push(Self { cluster, hosts: own, facts, inspected, clients, leader });
        }
        all
    }

    /// Those of these hosts that the inventory has as its members.
    fn members_on(&self, hosts: &[String]) -> Vec<String> {
        self.cluster.spec.members.iter().map(|it| it.host.clone()).filter(|it| hosts.contains(it)).collect()
    }

    /// Checks that its members can take these turns. The error is the reason.
    fn check_members(&self, context: &EtcdContext, upkeep: &Upkeep, hosts: &[String]) -> Result<(), String> {
        let (inventory, hosts) = (inventory::of(context, &self.cluster), self.members_on(hosts));
        for host in inventory.hosts.iter().filter(|it| hosts.contains(&it.name)) {
            if !host.runtime.has_host() {
                return Err(format!("{} is a pod, not a machine", host.name));
            }
            let lacks_unit = self.facts.hosts.get(&host.name).is_some_and(|it| it.lacks_unit);
            if *upkeep == Upkeep::Drain && (host.runtime != Runtime::Systemd || lacks_unit) {
                return Err(format!("no systemd unit of its own runs etcd on {}", host.name));
            }
        }
        upkeep.plan(&self.facts, &inventory, &hosts).map(drop).map_err(|it| it.text(&inventories(context)))
    }

    /// The reason of a check of its clients, with the command that leads on.
    async fn explained(
        &self,
        context: &EtcdContext,
        checked: Result<(), operations::Refusal>,
    ) -> Result<(), String> {
        match checked {
            Err(operations::Refusal::Fault(fault)) => {
                let next = advice::for_faults(context, &self.cluster, std::slice::from_ref(&fault)).await;
                Err(format!("{fault}{}", next.concat()))
            }
            checked => checked.map_err(|refusal| refusal.to_string()),
        }
    }

    fn allows_outage(&self, scope: &TaskScope) -> bool {
        self.cluster.policy.allow_outage || flag(scope, "etcd_allow_outage")
    }

    async fn check_drain(&self, context: &EtcdContext, scope: &TaskScope, host: &str) -> Result<(), String> {
        self.check_members(context, &Upkeep::Drain, &[host.to_owned()])?;
        self.explained(context, operations::check_drain(&self.clients, host, self.allows_outage(scope))).await
    }

    /// The hosts of its Patronis, also of those that a drain has stopped.
    fn patronis(&self) -> Vec<String> {
        let all = self.clients.patronis.iter().chain(self.clients.drained_patronis());
        Vec::from_iter(all.map(|it| it.host.clone()).collect::<BTreeSet<_>>())
    }
}

/// What the role needs to take a host out and to bring it back. `drain` is the record that it has, or gets for a playbook
/// with these `inputs`.
fn turn(context: &EtcdContext, all: &[Concerned], host: &String, inputs: Option<&str>) -> Value {
    let own = || all.iter().filter(|it| it.hosts.contains(host));
    let cluster = |it: &Concerned| {
        let patronis = it.patronis();
        let held = if it.members_on(std::slice::from_ref(host)).is_empty() { &[] } else { &patronis[..] };
        Value::dict(dict! {"name" => it.cluster.name(), "patronis" => list(&patronis), "held" => list(held)})
    };

    // A member that was removed meanwhile does not start again.
    let member = own().find_map(|it| {
        let wanted = it.cluster.spec.members.iter().find(|member| member.host == *host)?;
        let is_listed = it.facts.cluster.members.iter().any(|member| member.host.as_ref() == Some(host));
        let has_data = it.facts.hosts.get(host).is_some_and(|report| report.data.is_some());
        let urls = dict! {"name" => wanted.name.clone(), "endpoint" => wanted.client.to_string(), "peer" => wanted.peer.to_string()};
        let mut member = inventory::process_arguments(&context.scope(host));
        member.update(&dict! {"urls" => Value::dict(urls), "has_quorum" => it.facts.has_quorum(), "cluster" => it.cluster.name()});
        member.insert("returns", has_data && (is_listed || !it.facts.has_quorum()));
        Some(member)
    });

    let known = &context.memory.drains;
    let earlier = known.of(host);
    let mut record = earlier.clone().unwrap_or_else(|| Drain {
        format: drain::FORMAT,
        by: lock::user(),
        since: jiff::Timestamp::now().as_second(),
        is_for_playbook: inputs.is_some(),
        ..Drain::default()
    });
    host.clone_into(&mut record.host);
    if let Some(inputs) = inputs.filter(|_| record.is_for_playbook) {
        (record.owner, record.inputs) = (lock::identity(), inputs.to_owned());
    }
    let stopped = own().filter_map(|it| it.inspected.drained.get(host)).flat_map(|(_, off)| off);
    for instance in own().flat_map(|it| it.inspected.instances()).chain(stopped).filter(|it| it.host == *host)
    {
        for unit in instance.vip.iter().map(|vip| &vip.unit).chain(&instance.unit) {
            if !record.units.contains(unit) {
                record.units.push(unit.clone());
            }
        }
    }
    record.units.retain(|unit| unit.chars().all(|c| c.is_ascii_alphanumeric() || "_.@-".contains(c)));

    let others = own().flat_map(|it| &it.hosts).filter(|it| *it != host && known.records(it).is_some());
    let others = Vec::from_iter(others.cloned().collect::<BTreeSet<_>>());
    if earlier.is_none() {
        record.witnesses.clone_from(&others);
    }

    Value::dict(dict! {
        "host" => host, "clusters" => own().map(cluster).collect::<Value>(), "member" => member.map(Value::dict),
        "is_drained" => earlier.is_some(), "has_record" => known.records(host).is_some_and(|it| it.own.is_some()),
        "stays_drained" => earlier.is_some_and(|it| !it.is_for_playbook),
        "units" => list(&record.units), "others" => list(&others),
        "record" => drain::RECORD, "copy_of_record" => format!("{}/{}.json", drain::COPIES, host.replace('/', "_")),
        "drain" => serde_json::to_string(&record).unwrap_or_default(),
    })
}

/// `request: drain`.
pub(super) async fn drain(
    context: &EtcdContext,
    scope: &TaskScope,
    hosts: &[String],
    inputs: Option<&str>,
) -> Result<Dict, TaskFailure> {
    let [host] = hosts else {
        return Err(refused(format!(
            "cannot drain {}: name one host. Nothing was changed",
            hosts.join(", ")
        )));
    };
    let cannot = |why: String| refused(format!("cannot drain {host}: {why}"));
    let all = Concerned::all(context, hosts).await;
    leave_out_other_clients(context, &mut hosts.to_vec(), &all).map_err(cannot)?;
    if context.memory.drains.records(host).is_none() {
        return Err(cannot(operations::Refusal::Unreachable(host.clone()).to_string()));
    }

    for concerned in &all {
        concerned.check_drain(context, scope, host).await.map_err(cannot)?;
    }
    Ok(dict! {"turns" => Value::list(vec![turn(context, &all, host, inputs)])})
}

/// `request: undrain`. It needs no quorum, since that may be why the hosts are wanted back.
pub(super) async fn undrain(
    context: &EtcdContext,
    scope: &TaskScope,
    hosts: &[String],
) -> Result<Dict, TaskFailure> {
    let cannot = |why: String| refused(format!("cannot bring {} back: {why}", hosts.join(", ")));
    let all = Concerned::all(context, hosts).await;
    if let Some(silent) = hosts.iter().find(|host| context.memory.drains.records(host).is_none()) {
        return Err(cannot(operations::Refusal::Unreachable(silent.clone()).to_string()));
    }
    for concerned in all.iter().filter(|_| !allows_lost_rows(scope)) {
        let checked = hosts.iter().try_for_each(|host| operations::check_start(&concerned.clients, host));
        checked.map_err(|refusal| cannot(refusal.to_string()))?;
    }
    if let Some(forecast) = context.run.forecast.get() {
        for host in hosts {
            forecast.record_return(host);
        }
    }
    Ok(dict! {"turns" => hosts.iter().map(|host| turn(context, &all, host, None)).collect::<Value>()})
}

/// `request: reboot`. If the run `continues`, its turns only end those that an earlier run has begun, and it has to ask again.
pub(super) async fn reboot(
    context: &EtcdContext,
    scope: &TaskScope,
    mut hosts: Vec<String>,
    playbook: Option<&str>,
) -> Result<Dict, TaskFailure> {
    let cannot = |why: String| refused(format!("cannot reboot: {why}"));
    let text = playbook
        .map(|file| std::fs::read_to_string(file).map_err(|error| cannot(format!("{file}: {error}"))));
    let text = text.transpose()?;
    let all = Concerned::all(context, &hosts).await;

    let ids = all.iter().map(|it| it.facts.cluster.id.map_or_default(|id| id.to_string()));
    let always = flag(scope, "etcd_reboot_always").to_string();
    let kind = if text.is_some() { "playbook" } else { "" };
    let round = Round::of(&["reboot", &ids.collect::<String>(), &hosts.join(","), kind, &always]);
    let mut report = leave_out_other_clients(context, &mut hosts, &all).map_err(cannot)?;
    let done = match text {
        Some(text) => round.done_with(&(text + &parent::digest(&context.run.shared, &[])), context.is_check),
        None => round.done(),
    };
    hosts.retain(|host| !done.contains(host));
    report.extend(Round::continuation(&done));

    let drained = context.memory.drains.among(hosts.iter().map(String::as_str));
    for (host, drain) in drained.iter().filter(|(host, _)| context.memory.drains.records(host).is_none()) {
        if drain.is_for_playbook || hosts.len() == 1 {
            return Err(cannot(operations::Refusal::Unreachable(host.clone()).to_string()));
        }
        report.push(format!("not rebooted: {host} {drain}, and does not answer"));
        hosts.retain(|it| it != host);
    }

    let is_begun =
        |host: &String| playbook.is_some() && drained.get(host).is_some_and(|it| it.is_for_playbook);
    let continues = hosts.iter().any(is_begun) && !hosts.iter().all(is_begun);
    hosts.retain(|host| !continues || is_begun(host));

    let serving: Vec<String> = hosts.iter().filter(|host| !drained.contains_key(*host)).cloned().collect();
    for concerned in all.iter().filter(|_| !serving.is_empty()) {
        for host in serving.iter().filter(|it| playbook.is_some() && concerned.hosts.contains(it)) {
            concerned.check_drain(context, scope, host).await.map_err(cannot)?;
        }
        concerned.check_members(context, &Upkeep::Reboot, &serving).map_err(cannot)?;
        Box::pin(crate::trial::check_restarts(context, &concerned.members_on(&serving))).await?;
        let checked = operations::check_reboot(&concerned.clients, &serving, concerned.allows_outage(scope));
        concerned.explained(context, checked).await.map_err(cannot)?;
    }

    let clients: Vec<Clients> = all.iter().map(|it| it.clients.clone()).collect();
    let leaders: Vec<String> = all.iter().filter_map(|it| it.leader.clone()).collect();
    operations::reboot_order(&mut hosts, &clients, &leaders);
    Ok(dict! {
        "turns" => hosts.iter().map(|host| turn(context, &all, host, None)).collect::<Value>(),
        "report" => list(&report), "round" => round.name(), "continues" => continues,
    })
}

/// Of the hosts that `pgsql.yml` does not set up, keeps those with a member or a Patroni. Returns lines about the others.
fn leave_out_other_clients(
    context: &EtcdContext,
    hosts: &mut Vec<String>,
    all: &[Concerned],
) -> Result<Vec<String>, String> {
    let mut kept = group(context, "etcd");
    kept.extend(
        all_client_hosts(context).into_iter().filter(|it| it.owner == Owner::Quorate).map(|it| it.name),
    );
    kept.extend(
        all.iter().flat_map(|it| it.patronis().into_iter().chain(it.clients.drained.keys().cloned())),
    );
    let others: Vec<String> = hosts.extract_if(.., |it| !kept.contains(it)).collect();
    let why = format!("neither a member nor a Patroni was found on {}", others.join(", "));
    if hosts.is_empty() && !others.is_empty() {
        return Err(why);
    }
    let unlisted = all.iter().flat_map(|it| &it.clients.unknown).map(|it| format!("WARNING: {}", it.fault()));
    Ok(unlisted.chain((!others.is_empty()).then(|| format!("not rebooted: {why}"))).collect())
}
