//! Collects the planner's facts about the clients of a cluster: from their hosts, from etcd, and from the controller.
//!
//! **Invariant:** nothing is changed, and what cannot be read stays unknown.
//!
//! Not here: the rules (`quorate_planner::clients`), and the module that applies them ([`plan`]).

mod apps;
pub mod attempts;
mod auth;
pub mod certificates;
mod connections;
mod credentials;
mod kubernetes;
pub mod logins;
mod plan;
mod reboot;
mod review;
pub mod script;
pub mod secrets;
mod traces;
mod verify;
mod watches;

pub use plan::plan;
pub use review::review;

use crate::context::cluster::{Cluster, EtcdContext, expression, flag, text, value};
use crate::patroni::host::Instance;
use crate::patroni::keys;
use crate::pigsty::Checkout;
use crate::reach::ClusterConnections;
use futures::future::join_all;
use quorate_etcd::error::Answer;
use quorate_etcd::rbac::AuthState;
use quorate_etcd::{Access, EtcdError, MemberClient, Observation};
use quorate_host::Question;
use quorate_planner::clients::auth::AuthFacts;
use quorate_planner::clients::endpoints::{ClientEndpoint, Keeper, is_loopback, name};
use quorate_planner::clients::kubernetes::ApiServer;
use quorate_planner::clients::{Api, Clients, Patroni, Timer, Unlisted, WantedClients};
use quorate_value::{Value, str_of};
use std::collections::BTreeSet;
use std::time::Duration;

/// The hosts of a group.
pub fn group(context: &EtcdContext, name: &str) -> Vec<String> {
    let inventory = context.run.shared.inventory();
    let all = inventory.group_id(name).map(|group| inventory.hosts_of(group)).unwrap_or_default();
    all.into_iter().map(|id| inventory.host_name(id).to_string()).collect()
}

/// Who updates the endpoints in this file of a host.
pub fn keeper(context: &EtcdContext, host: &str, file: &str) -> Keeper {
    let is_in = |name: &str| group(context, name).iter().any(|other| other == host);
    match file.strip_prefix("/etc/profile.d/") {
        // Pigsty's playbooks write the files, when Quorate runs them.
        Some("etcdctl.sh") if is_in("etcd") && Checkout::is_used(context) => Keeper::Quorate,
        None if Checkout::is_used(context) => Keeper::Quorate,
        Some("etcdctl.sh") if !flag(&context.scope(host), "etcd_keep") => Keeper::Quorate,
        Some(_) => Keeper::Owner,
        None if is_in("pgsql") || is_in("etcd_clients") => Keeper::Quorate,
        None if postgres_of_others(context).iter().any(|other| other == host) => Keeper::Owner,
        None => Keeper::Unlisted,
    }
}

/// Lets a host look up the names in the endpoints of its files.
pub async fn add_addresses(context: &EtcdContext, host: &str, found: &mut [ClientEndpoint]) {
    let names: BTreeSet<&str> =
        found.iter().filter_map(|it| name(&it.endpoint).filter(|_| !is_loopback(&it.endpoint))).collect();
    if names.is_empty() {
        return;
    }
    let question = Question { names: names.into_iter().map(str::to_owned).collect(), ..Question::default() };
    let Ok(report) = super::report::ask(context, host, question, script::TIMEOUT).await else { return };
    let pairs =
        report.names.iter().flat_map(|(name, all)| all.iter().map(|it| (name.clone(), it.to_string())));
    let addresses: Vec<(String, String)> = pairs.collect();
    for endpoint in found {
        endpoint.addresses.clone_from(&addresses);
    }
}

/// The cluster that clients use by default: the first one by name.
fn first_cluster(context: &EtcdContext) -> Option<String> {
    group(context, "etcd").iter().filter_map(|host| text(&context.scope(host), "etcd_cluster")).min()
}

/// The hosts of a group that use this cluster: `variable` names it, or it is the default.
fn hosts_using(context: &EtcdContext, cluster: &str, name: &str, variable: &str) -> Vec<String> {
    let mut hosts = group(context, name);
    if !hosts.is_empty() {
        let first = first_cluster(context);
        hosts
            .retain(|it| text(&context.scope(it), variable).as_deref().or(first.as_deref()) == Some(cluster));
    }
    hosts
}

/// The hosts of the group `pgsql` whose Patroni uses this cluster, by the rule of the role `patroni`.
pub fn postgres_hosts(context: &EtcdContext, cluster: &str) -> Vec<String> {
    let mut hosts = hosts_using(context, cluster, "pgsql", "pg_etcd_cluster");
    hosts.retain(|host| text(&context.scope(host), "pg_cluster").is_some());
    hosts
}

/// The hosts of the group `etcd_clients` that use this cluster.
fn other_hosts(context: &EtcdContext, cluster: &str) -> Vec<String> {
    hosts_using(context, cluster, "etcd_clients", "etcd_client_of")
}

/// The hosts that have a Patroni of another project, such as Pigsty: they have `pg_cluster` and `pg_seq`, in any group
/// but `pgsql` and `etcd_clients`. Quorate examines and pauses these Patronis, and never writes their files.
pub fn postgres_of_others(context: &EtcdContext) -> Vec<String> {
    let listed = [group(context, "pgsql"), group(context, "etcd_clients")].concat();
    let has_patroni = |host: &String| {
        let variables = context.run.shared.host_inventory(host);
        variables.contains_key("pg_cluster") && variables.contains_key("pg_seq")
    };

    let mut hosts = group(context, "all");
    hosts.retain(|host| !listed.contains(host) && has_patroni(host));
    hosts
}

/// The hosts that the inventory has as clients of this cluster.
pub fn hosts(context: &EtcdContext, cluster: &str) -> Vec<String> {
    [postgres_hosts(context, cluster), other_hosts(context, cluster)].concat()
}

/// All clusters of the inventory.
pub fn clusters(context: &EtcdContext) -> Vec<Cluster> {
    let mut names = BTreeSet::new();
    let mut hosts = group(context, "etcd");
    hosts.retain(|host| names.insert(text(&context.scope(host), "etcd_cluster")));
    hosts.iter().filter_map(|host| Cluster::of(context, host)).collect()
}

/// A variable of the cluster.
fn variable(context: &EtcdContext, cluster: &Cluster, name: &str) -> Option<Value> {
    value(&context.scope(&cluster.spec.members.first()?.host), name)
}

/// What the inventory says about the clients.
pub fn wanted(context: &EtcdContext, cluster: &Cluster) -> WantedClients {
    let with_vip = |host: String| {
        let has_vip = text(&context.scope(&host), "pg_vip_address").is_some();
        (host, has_vip)
    };
    let users = variable(context, cluster, "etcd_users").unwrap_or(Value::Null);
    let is_present = |user: &&Value| user.get("state").is_none_or(|state| str_of(state) != "absent");
    let users = users.as_list().unwrap_or_default().iter().filter(is_present);
    WantedClients {
        postgres: postgres_hosts(context, cluster.name()).into_iter().map(with_vip).collect(),
        apps: apps::with_dates(context, cluster),
        auth: variable(context, cluster, "etcd_auth").and_then(|it| it.to_bool_loose()),
        users: users.filter_map(|user| user.get("name").map(str_of)).collect(),
        schedule: variable(context, cluster, "etcd_backup_schedule").map(|it| str_of(&it)),
    }
}

/// What the hosts of a cluster's clients have answered.
#[derive(Default)]
pub struct Inspected {
    /// Each Patroni, and whether its host is in the group `pgsql`.
    instances: Vec<(Instance, bool)>,
    /// The hosts that the inventory has as clients of the cluster.
    listed: Vec<String>,
    failures: Vec<(String, String)>,
    api_servers: Vec<ApiServer>,
}

/// Inspects the hosts that the inventory has as clients of the cluster, and `more`. Waits for at most `limit`.
pub async fn inspect(context: &EtcdContext, cluster: &str, more: &[String], limit: Duration) -> Inspected {
    let (postgres, others) = (postgres_hosts(context, cluster), other_hosts(context, cluster));
    let hosts: BTreeSet<String> =
        [&postgres[..], &others, &postgres_of_others(context), more].concat().into_iter().collect();
    crate::report::meet(context, &hosts.iter().map(String::as_str).collect::<Vec<_>>()).await;
    let answers = hosts.iter().map(|host| tokio::time::timeout(limit, Instance::inspect(context, host)));
    let servers = others.iter().map(|host| tokio::time::timeout(limit, kubernetes::inspect(context, host)));
    let (answers, servers) = tokio::join!(join_all(answers), join_all(servers));
    let api_servers = servers.into_iter().flatten().flatten().collect();
    let mut inspected =
        Inspected { api_servers, listed: [&postgres[..], &others].concat(), ..Inspected::default() };
    for (host, answer) in hosts.iter().zip(answers) {
        let answer = match answer {
            Ok(answer) => answer,
            // A host that is only slow gets another try.
            Err(_) if super::report::is_alive(context, host).await => {
                Box::pin(Instance::inspect(context, host)).await
            }
            Err(_) => Ok(Instance::of_inventory(context, host).into_iter().collect()),
        };
        match answer {
            Ok(found) => {
                inspected.instances.extend(found.into_iter().map(|it| (it, postgres.contains(host))));
            }
            Err(error) => inspected.failures.push((host.clone(), error.to_string())),
        }
    }
    inspected
}

/// A connection to a healthy voter; `None` without a quorum.
async fn voter(reach: &ClusterConnections, seen: &Observation) -> Option<MemberClient> {
    if !seen.commits() {
        return None;
    }
    reach.any_voter(seen).await.ok()
}

/// The release that the member behind a connection has reported.
fn version_of<'a>(
    client: &MemberClient,
    reach: &ClusterConnections,
    seen: &'a Observation,
) -> Option<&'a str> {
    let member = seen.voters().find(|it| reach.spec.client_url(it).as_ref() == Some(client.endpoint()))?;
    Some(&member.status.as_ref()?.version)
}

async fn auth_state(client: &MemberClient, version: Option<&str>) -> Option<AuthFacts> {
    let (state, users) = tokio::join!(Box::pin(client.auth_status_with(version)), Box::pin(client.users()));
    Some(AuthFacts { enabled: state.ok()? == AuthState::Enabled, users: users.ok(), ..AuthFacts::default() })
}

/// Whether a member with authentication finds a user in a request that has only a certificate.
async fn takes_certificates(client: &MemberClient, access: &Access) -> bool {
    let access = Access { login: None, ..access.clone() };
    let read = async { MemberClient::connect(client.endpoint(), &access).await?.linearizable_read().await };
    !Box::pin(read).await.is_err_and(|error| error.is_answer(&Answer::UserNameEmpty))
}

impl Inspected {
    /// Adds what etcd has: Patroni's keys, and the state of authentication.
    pub async fn with_keys(&self, reach: &ClusterConnections, seen: &Observation) -> Clients {
        let known = keys::known(&reach.spec, Some(seen));
        let mut clients = Clients {
            uninspected: self.failures.clone(),
            api_servers: self
                .api_servers
                .iter()
                .filter(|it| known.is_used(&it.host, &it.endpoints))
                .cloned()
                .collect(),
            releases: keys::releases(seen),
            ..Clients::default()
        };
        if let Some(client) = voter(reach, seen).await {
            let prefixes: BTreeSet<String> = self.instances.iter().map(|(it, _)| it.prefix.clone()).collect();
            for prefix in prefixes {
                if let Ok(found) = keys::read(&client, &prefix).await {
                    clients.keys.insert(prefix, found);
                }
            }
            clients.auth = auth_state(&client, version_of(&client, reach, seen)).await;
            let has_tls = self.instances.iter().any(|(it, _)| it.has_tls);
            if let Some(auth) = clients.auth.as_mut().filter(|auth| auth.enabled && has_tls) {
                auth.takes_certificates = takes_certificates(&client, &reach.access).await;
            }
        }
        for (it, is_listed) in &self.instances {
            if it.uses(&known, *is_listed)
                || clients.keys.get(&it.prefix).is_some_and(|keys| it.has_key_in(keys))
            {
                clients.add(it, &known);
            } else if self.listed.contains(&it.host) && it.api == Api::V3 {
                clients.add_without_key(it);
            } else if it.is_stuck() {
                clients.strays.push(it.facts.clone());
            }
        }
        clients
    }

    /// The same, and the Patronis of which only their keys are known.
    async fn with_unlisted(
        &self,
        reach: &ClusterConnections,
        seen: &Observation,
    ) -> (Clients, Option<EtcdError>) {
        let live = async {
            match voter(reach, seen).await {
                Some(client) => keys::live(&client).await,
                None => Ok(Vec::new()),
            }
        };
        let (mut clients, live) = tokio::join!(Box::pin(self.with_keys(reach, seen)), Box::pin(live));
        // A Patroni that has got another name leaves the key of its former one.
        let is_of = |live: &Unlisted, patroni: &Patroni| {
            let name = live.key.strip_prefix(&patroni.prefix).and_then(|rest| rest.strip_prefix("members/"));
            let key = name.and_then(|name| clients.keys.get(&patroni.prefix)?.members.get(name));
            patroni.key() == live.key || key.is_some_and(|key| key.api_address == patroni.api_address)
        };
        let others = live.iter().flatten().filter(|live| !clients.patronis.iter().any(|it| is_of(live, it)));
        let others = others.cloned().collect();
        clients.unlisted = others;
        (clients, live.err())
    }

    /// The instances of these Patronis.
    fn instances_of(&self, patronis: &[&Patroni]) -> Vec<Instance> {
        let is_named =
            |it: &&Instance| patronis.iter().any(|one| one.host == it.host && one.key() == it.key());
        self.instances.iter().map(|(it, _)| it).filter(is_named).cloned().collect()
    }

    /// Whether the PostgreSQL of one of these Patronis takes writes.
    async fn takes_writes(&self, context: &EtcdContext, patronis: &[&Patroni]) -> bool {
        join_all(self.instances_of(patronis).iter().map(|it| it.takes_writes(context))).await.contains(&true)
    }

    /// All facts. If authentication is on, the hosts of the members are asked for their certificates.
    pub async fn complete(
        &self,
        context: &EtcdContext,
        cluster: &Cluster,
        reach: &ClusterConnections,
        seen: &Observation,
        limit: Duration,
    ) -> Clients {
        let (mut clients, _) = self.with_unlisted(reach, seen).await;
        if let Some(auth) = clients.auth.as_mut().filter(|auth| auth.enabled) {
            auth.members = certificates::member_names(context, cluster, limit).await;
        }
        clients.timer = timer(context, cluster).await;
        clients
    }
}

/// The backup timer of this inventory, by the names in `roles/etcd_backup`.
async fn timer(context: &EtcdContext, cluster: &Cluster) -> Option<Timer> {
    let name = "quorate-backup-{{ (ansible_inventory_sources | join(',') | hash('sha1'))[:8] }}";
    let unit = expression(&context.scope(&cluster.spec.members.first()?.host), name)?;
    let text = std::fs::read_to_string(format!("/etc/systemd/system/{unit}.timer")).ok()?;
    let schedule = text.lines().find_map(|line| line.strip_prefix("OnCalendar="))?.to_owned();
    let (active, failed) =
        (systemctl("is-active", format!("{unit}.timer")), systemctl("is-failed", format!("{unit}.service")));
    Some(Timer { unit, schedule, active: active.await, failed: failed.await })
}

/// The answer of the controller's systemd to a question about a unit.
async fn systemctl(question: &str, unit: String) -> bool {
    let output = tokio::process::Command::new("systemctl").args([question, &unit]).output().await;
    output.is_ok_and(|output| output.status.success())
}
