//! Looks at the hosts of a PostgreSQL cluster before `pgsql.yml` changes one: `state: examined` and `state: reachable`.
//!
//! In: the variables of the roles `patroni` and `vip_manager`, and the hosts. Out: the values that a host determines, and
//! the mistakes of the inventory.
//!
//! **Invariants.** No message has a password. An instance that does not answer keeps its right to replicate.
//!
//! Not here: the rules that need no host ([`values`]), those for networks ([`network`]), and the trial of a port ([`ports`]).

use super::machine::{Machine, Settings};
use super::network;
use super::stages::{self, Stage, Tls};
use super::start::{self, Turn};
use crate::plan::ports::{self, Port, Way};
use quorate_cluster::{Endpoint, Scheme};
use quorate_host::Question;
use quorate_host::clients::{Patroni, VipManager};
use quorate_host::excerpt::printable;
use quorate_observe::clients::{self, script};
use quorate_observe::context::cluster::{Cluster, EtcdContext, text, value};
use quorate_observe::patroni::host::{Instance, prefix};
use quorate_observe::patroni::network::{Network, address, client_network};
use quorate_observe::patroni::values;
use quorate_observe::session::EtcdSession;
use quorate_observe::{EtcdCall, report};
use quorate_planner::clients::{Clients, Patroni as PlannedPatroni};
use quorate_run::task::TaskFailure;
use quorate_value::{Dict, Value, dict, str_of};
use quorate_vars::specified;
use std::net::IpAddr;
use std::path::Path;
use zeroize::Zeroizing;

/// An instance as the inventory has it.
#[derive(Default)]
struct Wanted {
    host: String,
    /// The address or name at which others reach it.
    dialled: String,
    name: String,
    prefix: String,
    data: String,
    /// 0 if the variable has no port.
    port: u16,
    api_port: u16,
    client_networks: Vec<String>,
    virtual_ip: Option<String>,
    interface: String,
}

impl Wanted {
    fn of(context: &EtcdContext, host: &str) -> Self {
        let scope = context.scope(host);
        let word = |name| value(&scope, name).as_ref().map_or_default(str_of);
        let networks = value(&scope, "pg_client_networks").unwrap_or_default();
        Self {
            host: host.to_owned(),
            dialled: word("pg_dialled"),
            name: word("pg_name"),
            prefix: prefix(&word("pg_namespace"), &word("pg_cluster")),
            data: word("pg_data"),
            port: word("pg_port").parse().unwrap_or(0),
            api_port: word("pg_api_port").parse().unwrap_or(0),
            client_networks: networks.as_list().unwrap_or_default().iter().map(str_of).collect(),
            virtual_ip: value(&scope, "pg_vip_address").as_ref().map(str_of),
            interface: word("pg_vip_interface"),
        }
    }
}

/// `state: examined`, for the host of the task.
pub(super) async fn examined(
    call: &EtcdCall<'_>,
    hosts: &[String],
    on: &[String],
) -> Result<Dict, TaskFailure> {
    let context = &EtcdContext::of(call);
    let all: Vec<Wanted> = hosts.iter().map(|host| Wanted::of(context, host)).collect();
    let names: Vec<String> =
        all.iter().map(|it| it.dialled.clone()).filter(|it| address(it).is_none()).collect();
    let machines = Machine::all(context, hosts, on, &names).await?;
    let (Some(wanted), Some(own)) =
        (all.iter().find(|it| *it.host == **call.host), machines.iter().find(|it| *it.host == **call.host))
    else {
        return Err(TaskFailure::action(format!("{} is not among `hosts` and `on`", call.host)));
    };

    let (mut refusals, mut vip_refusals, mut of_cluster) = (Vec::new(), Vec::new(), Dict::new());
    for mistake in mistakes_in_values(context, call.host, hosts) {
        match mistake.variables[0] {
            // These keep no single tag from working, so only `pg_assert` refuses them.
            rule @ ("pg_seq" | "pg_role" | "pg_ttl") => drop(of_cluster.insert(rule, mistake.why)),
            "pg_vip_address" => vip_refusals.push(mistake.why),
            _ => refusals.push(mistake.why),
        }
    }
    refusals.extend(mistakes(wanted, own, all.len()));
    refusals.extend(needs_restart(wanted, own));
    let cluster = cluster(context, wanted, hosts, &machines);
    let unusable = unusable_directory(context, wanted, own, &cluster).await;
    refusals.extend(unusable.clone());
    if call.scope.is_given("pg_api_password")
        && text(call.scope, "pg_api_password").is_none_or(|it| it.is_empty())
    {
        refusals.push("pg_api_password has no value. Give it one, or delete its line".to_owned());
    }
    if text(call.scope, "pg_role").as_deref() == Some("primary") && !machines.iter().any(Machine::has_data) {
        for variable in ["pg_superuser_password", "pg_replication_password"] {
            if matches!(specified::read(call.scope, variable), Ok(Some(Value::Null))) {
                refusals.push(format!(
                    "{variable} has no value. Give it one, or delete its line to get a random password"
                ));
            }
            let Some(why) = text(call.scope, variable).and_then(|it| breaks_bootstrap(&it)) else { continue };
            refusals.push(format!(
                "{variable} has {why}, with which Patroni cannot create the user, and logs the password. Choose another one"
            ));
        }
    }

    let password = Zeroizing::new(text(call.scope, "pg_api_password").unwrap_or_default());
    let goal = Tls::goal(&value(call.scope, "pg_parameters").unwrap_or_default(), &machines);
    let is_whole = value(call.scope, "pg_here")
        .as_ref()
        .and_then(Value::as_list)
        .is_some_and(|it| it.len() == hosts.len());
    let last = Stage { tls: goal, demands_password: true };
    // a plan shows the files that the run ends with
    let stage = if call.check && is_whole {
        last
    } else {
        Stage::next(call.host, &machines, machines.len() == hosts.len(), goal, &password)
    };
    refusals.extend(api_password(&password, &machines, is_whole));

    let networks: Vec<String> =
        wanted.client_networks.iter().filter_map(|it| client_network(it).ok()).collect();
    let instances = instance_addresses(context, wanted, own, &all, &machines).await;
    let replicators = network::unadmitted(own, &networks, &instances);

    let interface = interface(wanted, own, &host_addresses(context, own, &all)).unwrap_or_else(|refusal| {
        vip_refusals.push(refusal);
        String::new()
    });

    vip_refusals.extend(disturbs_member(context, wanted, own));

    // an instance that does not answer may have the address
    let may_try = text(call.scope, "etcd_firewall").as_deref() != Some("ignore");
    if may_try && vip_refusals.is_empty() && machines.len() == hosts.len() {
        vip_refusals.extend(taken_address(context, wanted, own, &machines).await);
    }

    // An empty instance that starts before one with data founds another database, if etcd has lost Patroni's keys.
    let is_primary = |host: &str| text(&context.scope(host), "pg_role").as_deref() == Some("primary");
    let may_have_lost_data = own.patroni().is_some() && machines.len() < hosts.len();
    let copies = !own.has_data() && (machines.iter().any(Machine::has_data) || may_have_lost_data);
    let in_play: Vec<String> = value(call.scope, "pg_here")
        .as_ref()
        .and_then(Value::as_list)
        .unwrap_or_default()
        .iter()
        .map(str_of)
        .collect();
    let scope = text(call.scope, "pg_cluster").unwrap_or_default();
    let turn = start::turn(&cluster, &scope, call.host, &in_play, clients::allows_lost_rows(call.scope));
    let starts_first = turn == Turn::First || turn == Turn::Any && is_primary(call.host) && !copies;
    let start_refusal = if let Turn::Never(why) = &turn { Some(why.clone()) } else { unusable };

    let list = |texts: Vec<String>| texts.into_iter().map(Value::from).collect::<Value>();
    let mut result = dict! {
        "changed" => false,
        "api_listener" => network::api_listener(own, &wanted.dialled),
        "client_networks" => list(networks),
        "replicators" => list(replicators.into_iter().map(|it| Network::single(it).to_string()).collect()),
        "interface" => interface,
        "refusals" => list(refusals),
        "vip_refusals" => list(vip_refusals),
        "mistakes" => Value::dict(of_cluster),
        "owner_refusal" => owner_refusal(wanted, own).unwrap_or_default(),
        "copies" => copies,
        "starts_first" => starts_first,
        "starts_any_time" => matches!(turn, Turn::Any | Turn::First),
        "start_refusal" => start_refusal.unwrap_or_default(),
        "runs" => own.runs_postgres(),
        "tls" => stage.tls.name(),
        "demands_password" => stage.demands_password,
        "is_last_stage" => stage == last,
    };
    if let Some(version) = [own].into_iter().chain(&machines).find_map(version) {
        result.insert("version", version);
    }
    if own.vip_manager().is_some() {
        let present = Settings::of(own.vip_text()).virtual_ip();
        result.insert("virtual_ip", present.map_or_default(|it| it.to_string()));
    }
    Ok(result)
}

/// The instances of `pgsql.yml` on these hosts. Patroni's keys are not read, since the controller may lack a login.
fn cluster(
    context: &EtcdContext,
    wanted: &Wanted,
    hosts: &[String],
    machines: &[Machine],
) -> quorate_postgres::Cluster {
    let of_host = |host: &String| match machines.iter().find(|machine| machine.host == *host) {
        Some(machine) => {
            Instance::all(host, &machine.report).ok()?.into_iter().find(|instance| instance.managed)
        }
        None => Instance::of_inventory(context, host),
    };
    // The run may give a stopped cluster another name.
    let renamed = |instance: Instance| PlannedPatroni { prefix: wanted.prefix.clone(), ..instance.facts };
    let patronis = hosts.iter().filter_map(of_host).map(renamed).collect();
    Clients { patronis, ..Clients::default() }.postgres(&wanted.prefix)
}

/// The refusal of a new password for only some REST APIs, which would demand none until all have it.
fn api_password(wanted: &str, machines: &[Machine], is_whole: bool) -> Option<String> {
    let mut sent = machines.iter().filter_map(|it| stages::sent_password(&Settings::of(it.patroni_text())));
    (!is_whole && sent.any(|it| *it != wanted)).then(|| {
        "pg_api_password has changed, or its file in pg_secrets is missing. Run pgsql.yml for all hosts of the cluster"
            .to_owned()
    })
}

fn mistakes_in_values(context: &EtcdContext, own: &str, hosts: &[String]) -> Vec<values::Mistake> {
    let variables = |host: &str| {
        let (scope, mut all) = (context.scope(host), Dict::new());
        for name in values::VARIABLES {
            if let Some(value) = value(&scope, name) {
                all.insert(name, value);
            }
        }
        all
    };
    let cluster: Vec<Dict> = hosts.iter().map(|host| variables(host)).collect();
    values::mistakes(&variables(own), &cluster.iter().collect::<Vec<_>>())
}

/// The refusal to replace the unit or the file of a Patroni or a vip-manager that `pgsql.yml` has not set up.
fn owner_refusal(wanted: &Wanted, machine: &Machine) -> Option<String> {
    let has_our_unit =
        |it: &&Patroni| !it.is_ours && it.service.as_ref().is_some_and(|it| it.unit == "patroni");
    // A package leaves a sample file, which is for no cluster of the inventory.
    let is_for_cluster = |it: &&VipManager| {
        !it.is_ours
            && it.service.unit == "vip-manager"
            && it.text.contains(&format!("{}leader", wanted.prefix))
    };

    let (program, file) = if let Some(patroni) = machine.report.patronis.iter().find(has_our_unit) {
        ("Patroni", &patroni.config)
    } else if wanted.virtual_ip.is_some() {
        ("vip-manager", &machine.report.vip_managers.iter().find(is_for_cluster)?.config)
    } else {
        return None;
    };
    Some(format!(
        "{program} was set up by another tool or a person: {file} was not written by pgsql.yml. Nothing was changed there. To \
         keep it, move the host from group pgsql to group etcd_clients, so that only its endpoints of etcd are updated. To let \
         pgsql.yml configure it, first rename the file to {file}.old"
    ))
}

/// The major version with which the data of a host was last run.
fn version(machine: &Machine) -> Option<i64> {
    if !machine.has_data() {
        return None;
    }
    let programs = Settings::of(machine.patroni_text()).text("postgresql.bin_dir");
    programs.split(['/', '-']).find_map(|part| part.parse().ok())
}

/// What keeps an instance from working on its host, in a cluster of this size.
fn mistakes(wanted: &Wanted, machine: &Machine, size: usize) -> Vec<String> {
    let Wanted { dialled, port, api_port, .. } = wanted;
    let (report, present) = (&machine.report, Settings::of(machine.patroni_text()));
    let listens_at = present.socket("restapi.listen").filter(|_| machine.runs_patroni());
    let mut all = Vec::new();

    let ip = address(dialled);
    let is_bound = listens_at.as_ref().is_some_and(|it| it.0 == *dialled) && machine.runs_postgres();
    let is_loopback = ip.is_some_and(|it| it.is_loopback()) || dialled == "localhost";
    let lacks_address = ip.is_some_and(|it| !report.addresses.contains(&it) || machine.manages(it))
        && !is_loopback
        && !is_bound;
    if lacks_address || is_loopback && size > 1 {
        let own = report.addresses.iter().filter(|it| it.is_ipv4() || !it.to_string().starts_with("fe80:"));
        let own: Vec<String> =
            own.filter(|it| !it.is_loopback() && !machine.manages(**it)).map(IpAddr::to_string).collect();
        let why =
            if is_loopback { "other instances cannot reach it at" } else { "it does not have the address" };
        all.push(format!("{why} {dialled}. Set its pg_address to one of its own: {}", own.join(", ")));
    }

    let is_taken = |port: u16, at: Option<IpAddr>| {
        let collides = |other: IpAddr| other.is_unspecified() || at.is_none_or(|it| it == other);
        report.listeners.iter().any(|it| it.port() == port && collides(it.ip()))
    };
    let is_new_api = !machine.is_in_service() || listens_at.is_some_and(|it| it.1 != *api_port);
    for (variable, port, is_taken) in [
        ("pg_port", port, !machine.is_in_service() && is_taken(*port, None)),
        ("pg_api_port", api_port, is_new_api && is_taken(*api_port, ip)),
    ] {
        if is_taken {
            all.push(format!(
                "port {port} is used by another program. Find it with ss -ltnp 'sport = :{port}', or choose another {variable}"
            ));
        }
    }
    all
}

/// The refusal of a change that Patroni does not follow at a reload, and that would break its next restart.
fn needs_restart(wanted: &Wanted, machine: &Machine) -> Option<String> {
    let present = Settings::of(machine.patroni_text());
    let (_, port) = present.socket("postgresql.listen")?;
    if !machine.runs_postgres() {
        return None;
    }

    let (keys, name) = (prefix(&present.text("namespace"), &present.text("scope")), present.text("name"));
    let data = present.text("postgresql.data_dir");
    let (what, stopped) = if keys != wanted.prefix {
        (
            format!("the keys below {keys} (pg_namespace, pg_cluster)"),
            "on all hosts of the cluster, replicas first",
        )
    } else if name != wanted.name {
        (format!("the name {name} (pg_seq)"), "there")
    } else if Path::new(&data) != Path::new(&wanted.data) {
        (format!("the data in {data} (pg_data)"), "there, and move the data")
    } else if port != wanted.port {
        (format!("port {port} (pg_port)"), "there")
    } else {
        return None;
    };
    Some(format!(
        "the instance runs with {what}, which cannot change while PostgreSQL runs. Take the edit back; or run `systemctl \
         stop patroni` {stopped}, and then the same command again"
    ))
}

/// Why Patroni could not use `pg_data`.
async fn unusable_directory(
    context: &EtcdContext,
    wanted: &Wanted,
    machine: &Machine,
    cluster: &quorate_postgres::Cluster,
) -> Option<String> {
    let Wanted { host, data, .. } = wanted;
    let has_run = machine.patroni().is_some_and(|patroni| {
        Path::new(&patroni.postgres.data) == Path::new(data) && !patroni.postgres.settings.is_empty()
    });
    if has_run || machine.is_in_service() || !data.starts_with('/') {
        return None;
    }

    let printed = script::run(context, host, include_str!("directory.sh"), &[data], "").await.ok()?;
    match printed.lines().next()?.split_once(' ')? {
        ("closed", parent) => Some(format!(
            "user postgres cannot reach {data}: {} is closed to this user. Open it with chmod o+x, or choose another pg_data",
            printable(parent)
        )),
        ("database", identifier) => start::foreign_data(cluster, host, data, identifier.parse().ok()),
        (_, name) => Some(format!(
            "pg_data {data} has {}, and PostgreSQL needs an empty directory. Set pg_data to a directory below it",
            printable(name)
        )),
    }
}

/// Linux connects from its newest IPv6 address, and etcd rejects a peer whose certificate lacks that one.
fn disturbs_member(context: &EtcdContext, wanted: &Wanted, machine: &Machine) -> Option<String> {
    let Network(ip, _) = Network::parse(wanted.virtual_ip.as_deref()?)?;
    if ip.is_ipv4() || machine.manages(ip) {
        return None;
    }

    let cluster = Cluster::of(context, &wanted.host).filter(|it| it.spec.members.len() > 1)?;
    let peer = &cluster.spec.members.iter().find(|it| it.host == wanted.host)?.peer;
    if peer.scheme() != Scheme::Https || address(&peer.address().host).is_some_and(|it| it.is_ipv4()) {
        return None;
    }
    Some(format!(
        "its member of etcd would connect from the virtual IP {ip}, so the other members would reject it. Use an IPv4 address \
         for pg_vip_address, or run PostgreSQL on other hosts than etcd"
    ))
}

/// What Patroni's statement for a new user cannot take in a password.
fn breaks_bootstrap(password: &str) -> Option<&'static str> {
    if password.contains("$$") {
        Some("two dollar signs in a row")
    } else if !password.is_ascii() || password.contains(['\n', '\r', '\0']) {
        Some("a line break or a character that is not ASCII")
    } else {
        None
    }
}

/// The addresses from which the other instances may connect to this one.
async fn instance_addresses(
    context: &EtcdContext,
    wanted: &Wanted,
    own: &Machine,
    all: &[Wanted],
    machines: &[Machine],
) -> Vec<IpAddr> {
    let (mut addresses, mut is_complete) = (Vec::new(), true);
    for other in all.iter().filter(|it| it.host != wanted.host) {
        let named = own.resolve(&other.dialled);
        let sources = match machines.iter().find(|it| it.host == other.host) {
            Some(machine) => sources(context, machine, &wanted.dialled).await,
            None => Vec::new(),
        };
        is_complete &= !named.is_empty() && !sources.is_empty();
        addresses.extend(named.into_iter().chain(sources));
    }

    if !is_complete {
        let lines = Settings::of(own.patroni_text()).texts("postgresql.pg_hba");
        let admitted =
            lines.iter().filter_map(|line| line.strip_prefix("host all postgres ")?.split('/').next());
        addresses.extend(admitted.filter_map(address));
    }
    addresses
}

/// The addresses from which a host connects to an address or a name. With several interfaces, that need not be `pg_address`.
async fn sources(context: &EtcdContext, machine: &Machine, to: &str) -> Vec<IpAddr> {
    let peers: Value = machine.resolve(to).iter().map(|it| Value::from(it.to_string())).collect();
    let facts =
        script::module(context, &machine.host, "etcd_host_facts", dict! {"peers" => peers}, false).await;
    let facts = facts.unwrap_or_default();

    let virtual_ip = Settings::of(machine.vip_text()).virtual_ip();
    let sources = facts.get("sources").and_then(Value::as_list).unwrap_or_default();
    sources.iter().filter_map(|it| address(&str_of(it))).filter(|it| Some(*it) != virtual_ip).collect()
}

/// The addresses of the inventory's hosts, each with its host.
fn host_addresses(context: &EtcdContext, own: &Machine, instances: &[Wanted]) -> Vec<(IpAddr, String)> {
    let mut all = Vec::new();
    for instance in instances {
        all.extend(own.resolve(&instance.dialled).into_iter().map(|it| (it, instance.host.clone())));
    }
    for host in ["etcd", "pgsql", "etcd_clients", "infra"].iter().flat_map(|it| clients::group(context, it)) {
        let scope = context.scope(&host);
        let given =
            ["ansible_host", "etcd_address", "pg_address"].iter().filter_map(|name| text(&scope, name));
        all.extend(given.chain([host.clone()]).filter_map(|it| Some((address(&it)?, host.clone()))));
    }
    all
}

/// The interface for the virtual IP, or the refusal. It is empty if the host gets no virtual IP.
fn interface(wanted: &Wanted, machine: &Machine, hosts: &[(IpAddr, String)]) -> Result<String, String> {
    let Some(Network(ip, _)) = wanted.virtual_ip.as_deref().and_then(Network::parse) else {
        return Ok(String::new());
    };

    // vip-manager takes the address away from each host that does not have the primary
    if !machine.manages(ip) {
        let named = hosts.iter().find(|(address, _)| *address == ip).map(|(_, host)| host);
        if let Some(owner) = named.or(machine.report.addresses.contains(&ip).then_some(&machine.host)) {
            return Err(format!("pg_vip_address {ip} is an address of {owner}. Choose one that no host has"));
        }
    }

    let names: Vec<&str> =
        machine.report.interfaces.keys().map(String::as_str).filter(|it| *it != "lo").collect();
    let cure = format!("Set pg_vip_interface to one of its interfaces: {}", names.join(", "));
    match wanted.interface.as_str() {
        "auto" | "" => network::vip_interface(machine, ip, &wanted.dialled)
            .ok_or_else(|| format!("no interface is in the network of the virtual IP {ip}. {cure}")),
        name if names.contains(&name) => Ok(name.to_owned()),
        name => Err(format!("it has no interface {name} for the virtual IP. {cure}; or to auto")),
    }
}

/// The refusal of a new virtual IP at which another machine answers, be it with a refusal.
async fn taken_address(
    context: &EtcdContext,
    wanted: &Wanted,
    own: &Machine,
    machines: &[Machine],
) -> Option<String> {
    let Network(ip, _) = Network::parse(wanted.virtual_ip.as_ref()?)?;
    if machines.iter().any(|it| it.manages(ip)) || !network::is_neighbour(own, ip) {
        return None;
    }

    let url = Endpoint::new(Scheme::Http, &ip.to_string(), wanted.port);
    let question = Question { ports: vec![url.to_string()], ..Question::default() };
    let probe = report::ask(context, &own.host, question, script::TIMEOUT).await.ok()?.ports.pop()?;
    (!probe.ms.is_empty() || probe.refused > 0).then(|| {
        format!(
            "another machine answers at pg_vip_address {ip}. Choose an address that is free, or remove it from that \
             machine; `-e etcd_firewall=ignore` turns this check off"
        )
    })
}

/// `state: reachable`: each instance reaches PostgreSQL and the REST API of each other one.
pub(super) async fn reachable(
    session: &EtcdSession<'_>,
    hosts: &[String],
    on: &[String],
) -> Result<Dict, TaskFailure> {
    let context = &EtcdContext::of(session.call);
    let mut machines = Machine::all(context, hosts, on, &[]).await?;
    machines.retain(|it| on.contains(&it.host) || it.is_in_service());

    let mut targets = Vec::new();
    for machine in &machines {
        let wanted = Wanted::of(context, &machine.host);
        let present = Settings::of(machine.patroni_text()).socket("restapi.listen");
        let moves_api = on.contains(&machine.host) && present.is_some_and(|it| it.1 != wanted.api_port);
        for (scheme, port, moves) in
            [(Scheme::Http, wanted.port, false), (Scheme::Https, wanted.api_port, moves_api)]
        {
            // The helper must not take the port of a program that is about to start.
            let is_new = moves || !machine.is_in_service();
            if is_new || machine.report.listeners.iter().any(|it| it.port() == port && !it.ip().is_loopback())
            {
                let dialled = wanted.dialled.trim_matches(['[', ']']);
                targets.push((machine.host.as_str(), Endpoint::new(scheme, dialled, port), is_new));
            }
        }
    }

    let mut ways = Vec::new();
    for (to, url, is_new) in &targets {
        ways.extend(machines.iter().map(|it| Way {
            from: &it.host,
            to,
            url,
            port: Port::Instance,
            is_new: *is_new,
        }));
    }
    let new: Vec<String> =
        machines.iter().filter(|it| !it.is_in_service()).map(|it| it.host.clone()).collect();
    ports::between_instances(session, ways, &new).await?;
    Ok(dict! {"changed" => false})
}

#[cfg(test)]
mod tests {
    use super::super::network::tests::{ip, machine};
    use super::*;
    use quorate_host::clients::Activity;

    const FILE: &str = "{scope: pg, namespace: /service/, name: pg-1, restapi: {listen: '10.0.0.11:8008'}, \
                        postgresql: {listen: '*:5432', data_dir: /data/pg, bin_dir: /usr/pgsql-15/bin}}";

    fn wanted() -> Wanted {
        Wanted {
            dialled: "10.0.0.11".into(),
            name: "pg-1".into(),
            prefix: prefix("service", "pg"),
            data: "/data/pg/".into(),
            port: 5432,
            api_port: 8008,
            ..Wanted::default()
        }
    }

    fn running() -> Machine {
        let mut machine = machine(FILE, "{ip: 10.0.0.2, interface: ens18}");
        let patroni = &mut machine.report.patronis[0];
        (patroni.postgres.runs, patroni.postgres.database.identifier) = (true, Some(1));
        patroni.service.as_mut().unwrap().activity = Activity::Running;
        machine.report.listeners =
            ["0.0.0.0:5432", "10.0.0.11:8008", "0.0.0.0:22"].map(|it| it.parse().unwrap()).into();
        machine
    }

    #[test]
    fn address_and_ports_must_be_usable_on_the_host() {
        let found = |wanted: Wanted, machine: &Machine| mistakes(&wanted, machine, 2).join("|");
        assert_eq!(found(wanted(), &running()), "");
        assert!(
            found(Wanted { dialled: "192.0.2.1".into(), ..wanted() }, &running())
                .ends_with("10.0.0.11, 10.9.0.11")
        );
        assert!(
            found(Wanted { dialled: "127.0.0.1".into(), ..wanted() }, &running()).contains("cannot reach")
        );
        assert!(found(Wanted { api_port: 22, ..wanted() }, &running()).starts_with("port 22 is used"));

        let mut stopped = machine("", "");
        stopped.report.listeners = ["127.0.0.1:5432", "127.0.0.1:8008"].map(|it| it.parse().unwrap()).into();
        assert!(found(wanted(), &stopped).ends_with("another pg_port"));
    }

    #[test]
    fn what_needs_a_restart_is_refused_only_while_postgres_runs() {
        assert_eq!(needs_restart(&wanted(), &running()), None);
        for (wanted, variable) in [
            (Wanted { prefix: "/pg/pg/".into(), ..wanted() }, "pg_namespace"),
            (Wanted { name: "pg-2".into(), ..wanted() }, "pg_seq"),
            (Wanted { data: "/srv".into(), ..wanted() }, "pg_data"),
            (Wanted { port: 5433, ..wanted() }, "pg_port"),
        ] {
            assert!(needs_restart(&wanted, &running()).unwrap().contains(variable));
            assert_eq!(needs_restart(&wanted, &machine(FILE, "")), None);
        }
    }

    #[test]
    fn only_data_has_a_version() {
        assert_eq!([version(&running()), version(&machine(FILE, ""))], [Some(15), None]);
    }

    #[test]
    fn only_passwords_that_break_the_bootstrap_are_refused() {
        let refused = ["a$$b", "für", "a\nb", "a$b$'\"\\%s #:"].map(|it| breaks_bootstrap(it).is_some());
        assert_eq!(refused, [true, true, true, false]);
    }

    #[test]
    fn virtual_ip_needs_a_free_address_and_an_interface() {
        for (virtual_ip, given, expected) in [
            ("10.0.0.2/24", "auto", Ok("ens18")),
            ("10.0.0.2/24", "ens19", Ok("ens19")),
            ("10.0.0.2/24", "eth0", Err("interfaces: ens18, ens19")),
            ("10.9.0.11/16", "auto", Err("an address of h")),
            ("10.0.0.12/24", "auto", Err("an address of other")),
        ] {
            let wanted = Wanted { virtual_ip: Some(virtual_ip.into()), interface: given.into(), ..wanted() };
            match (interface(&wanted, &running(), &[(ip("10.0.0.12"), "other".into())]), expected) {
                (Err(refusal), Err(words)) => assert!(refusal.contains(words), "{refusal}"),
                (found, _) => assert_eq!(found.as_deref().map_err(String::as_str), expected),
            }
        }
    }
}
