//! Collects the planner's facts about the clients of a cluster: from their hosts, from etcd, and from the controller.
//!
//! **Invariant:** nothing is changed, and what cannot be read stays unknown.
//!
//! Not here: the rules (`quorate_planner::clients`), and the module that applies them ([`plan`]).

mod apps;
pub mod attempts;
mod auth;
pub mod authority;
pub mod certificates;
mod connections;
mod credentials;
mod expiry;
mod hosts;
mod kubernetes;
pub mod logins;
mod plan;
mod review;
pub mod script;
pub mod secrets;
mod targets;
mod traces;
mod turns;
mod verify;
mod watches;

pub use hosts::{
    ClientHost, all_client_hosts, client_hosts, has_patroni, hosts, postgres_hosts, postgres_of_others,
};
use hosts::{first_cluster, other_hosts};
pub use plan::{Request, plan};
pub use review::review;

use crate::context::cluster::{Cluster, EtcdContext, expression, flag, text, value};
use crate::patroni::host::{Instance, Survey};
use crate::patroni::{edits, keys};
use crate::pigsty::Checkout;
use crate::reach::ClusterConnections;
use futures::future::join_all;
use quorate_cluster::error::Answer;
use quorate_cluster::rbac::AuthState;
use quorate_cluster::{Access, MemberClient, Observation};
use quorate_host::Question;
use quorate_host::drain::Drain;
use quorate_planner::clients::auth::AuthFacts;
use quorate_planner::clients::endpoints::{ClientEndpoint, Keeper, is_loopback, name};
use quorate_planner::clients::kubernetes::ApiServer;
use quorate_planner::clients::{
    Clients, Drained, Owner, Patroni, Seen, Timer, Unknown, Unlisted, WantedClients, WantedPatroni,
};
use quorate_value::{Value, str_of};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The hosts of a group.
pub fn group(context: &EtcdContext, name: &str) -> Vec<String> {
    let inventory = context.run.shared.inventory();
    let all = inventory.group_id(name).map_or_default(|group| inventory.hosts_of(group));
    all.into_iter().map(|id| inventory.host_name(id).to_string()).collect()
}

/// Whether the user accepts that an instance of PostgreSQL without all confirmed rows becomes the primary.
pub fn allows_lost_rows(scope: &quorate_vars::TaskScope) -> bool {
    flag(scope, "etcd_allow_lost_rows")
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
        None => match hosts::owner(context, host) {
            Owner::Quorate | Owner::Imported => Keeper::Quorate,
            Owner::Project => Keeper::Owner,
            Owner::Unlisted => Keeper::Unlisted,
        },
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
    let patroni = |host: String| WantedPatroni {
        has_vip: text(&context.scope(&host), "pg_vip_address").is_some(),
        prefix: Instance::of_inventory(context, &host).map_or_default(|it| it.facts.prefix),
        host,
    };
    let users = variable(context, cluster, "etcd_users").unwrap_or(Value::Null);
    let is_present = |user: &&Value| user.get("state").is_none_or(|state| str_of(state) != "absent");
    let users = users.as_list().unwrap_or_default().iter().filter(is_present);
    WantedClients {
        postgres: postgres_hosts(context, cluster.name()).into_iter().map(patroni).collect(),
        apps: apps::with_dates(context, cluster),
        auth: variable(context, cluster, "etcd_auth").and_then(|it| it.to_bool_loose()),
        users: users.filter_map(|user| user.get("name").map(str_of)).collect(),
        schedule: variable(context, cluster, "etcd_backup_schedule").map(|it| str_of(&it)),
        replaces_ca: cluster.spec.members.first().is_some_and(|member| {
            let folder = certificates::folder(&context.scope(&member.host), "pki_dir", "files/pki");
            ["ca.next.crt", "ca.old.crt", "ca.expired.crt"].iter().any(|name| folder.join(name).exists())
        }),
    }
}

/// What the hosts of a cluster's clients have answered.
#[derive(Default)]
pub struct Inspected {
    instances: Vec<Instance>,
    unknown: Vec<Unknown>,
    api_servers: Vec<ApiServer>,
    /// The drained hosts, each with its Patronis that are off.
    drained: BTreeMap<String, (Drain, Vec<Instance>)>,
}

/// Inspects the hosts that the inventory has as clients of the cluster, and `more`. Waits for at most `limit`.
pub async fn inspect(context: &EtcdContext, cluster: &str, more: &[String], limit: Duration) -> Inspected {
    let listed = client_hosts(context, cluster);
    let mut hosts: BTreeMap<&str, Owner> = more.iter().map(|host| (host.as_str(), Owner::Unlisted)).collect();
    // For a host of both groups, `pgsql` counts.
    hosts.extend(listed.iter().rev().map(|host| (host.name.as_str(), host.owner)));
    crate::report::meet(context, &hosts.keys().copied().collect::<Vec<_>>()).await;

    let survey = async |host: &str| match tokio::time::timeout(limit, Survey::of(context, host)).await {
        Ok(answer) => answer,
        // A host that is only slow gets another try.
        Err(_) if super::report::is_alive(context, host).await => Box::pin(Survey::of(context, host)).await,
        Err(_) => Ok(Survey::of_silent(context, host)),
    };
    let imported = listed.iter().filter(|host| host.owner == Owner::Imported);
    let servers = imported.map(|host| tokio::time::timeout(limit, kubernetes::inspect(context, &host.name)));
    let (answers, servers) = tokio::join!(join_all(hosts.keys().map(|host| survey(host))), join_all(servers));

    let mut inspected =
        Inspected { api_servers: servers.into_iter().flatten().flatten().collect(), ..Inspected::default() };
    for ((host, owner), answer) in hosts.into_iter().zip(answers) {
        let Survey { mut instances, mut unknown } = answer.unwrap_or_else(|error| Survey {
            instances: Vec::new(),
            unknown: vec![Seen::Failure(error.to_string())],
        });
        // Silence says nothing about a host that is not known to have a client.
        unknown.retain(|seen| *seen != Seen::Nothing || owner != Owner::Unlisted);
        for instance in &mut instances {
            instance.facts.owner = owner;
        }
        if let Some(drain) = context.memory.drains.of(host) {
            unknown.clear();
            let off = instances.extract_if(.., |it| it.is_off()).collect();
            inspected.drained.insert(host.to_owned(), (drain, off));
        }
        inspected.instances.extend(instances);
        inspected.unknown.extend(unknown.into_iter().map(|seen| Unknown {
            host: host.to_owned(),
            owner,
            seen,
        }));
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

/// Without a quorum, the Patronis that a member has known last.
pub async fn last_registered(reach: &ClusterConnections, seen: &Observation) -> Vec<Unlisted> {
    let answering = seen.voters().filter(|it| !seen.commits() && it.status.is_some());
    for url in answering.filter_map(|it| reach.spec.client_url(it)) {
        let read = async { keys::live(&MemberClient::connect(&url, &reach.access).await?).await };
        if let Ok(found) = Box::pin(read).await {
            return found;
        }
    }
    Vec::new()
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

/// Reads the keys below those of the prefixes that `clients` lacks.
async fn read_keys(client: &MemberClient, prefixes: BTreeSet<String>, clients: &mut Clients) {
    for prefix in prefixes {
        if !clients.keys.contains_key(&prefix)
            && let Ok(found) = keys::read(client, &prefix).await
        {
            clients.keys.insert(prefix, found);
        }
    }
}

impl Inspected {
    /// The Patronis on these hosts, whichever etcd they use.
    pub fn instances(&self) -> &[Instance] {
        &self.instances
    }

    /// Adds the answers of other hosts. A Patroni that was found under another name of its host counts once.
    pub fn extend(&mut self, mut more: Self) {
        let is_same = |one: &Instance, other: &Instance| {
            one.key() == other.key() && one.api_address == other.api_address
        };
        more.instances.retain(|new| !self.instances.iter().any(|it| is_same(it, new)));
        more.unknown.retain(|new| !self.unknown.contains(new));
        self.instances.extend(more.instances);
        self.unknown.extend(more.unknown);
        self.drained.extend(more.drained);
    }

    /// Adds what etcd has: Patroni's keys, the Patronis of which only these are known, and the state of authentication.
    pub async fn with_keys(&self, reach: &ClusterConnections, seen: &Observation) -> Clients {
        let known = keys::known(&reach.spec, Some(seen));
        let mut clients = Clients {
            unknown: self.unknown.clone(),
            api_servers: self
                .api_servers
                .iter()
                .filter(|it| known.is_used(&it.host, &it.endpoints))
                .cloned()
                .collect(),
            releases: keys::releases(seen),
            ..Clients::default()
        };
        let mut live = Vec::new();
        if let Some(client) = voter(reach, seen).await {
            let ((), registered) = tokio::join!(
                Box::pin(self.read_store(&client, reach, seen, &mut clients)),
                Box::pin(keys::live(&client))
            );
            clients.unsearched = registered.as_ref().err().map(ToString::to_string);
            live = registered.unwrap_or_default();
            let prefixes =
                live.iter().filter_map(|it| Some(format!("{}/", it.key.rsplit_once("/members/")?.0)));
            read_keys(&client, prefixes.collect(), &mut clients).await;
        }
        for it in &self.instances {
            clients.add(it, &known, it.uses(&known, it.owner == Owner::Quorate));
        }
        for (host, (drain, off)) in &self.drained {
            let is_own = |it: &&Instance| {
                it.uses(&known, it.owner == Owner::Quorate) || clients.keys.contains_key(&it.prefix)
            };
            let patronis = off.iter().filter(is_own).map(|it| it.facts.clone()).collect();
            let has_member = reach.spec.members.iter().any(|it| it.host == *host);
            clients.drained.insert(host.clone(), Drained { drain: drain.clone(), patronis, has_member });
        }

        // A Patroni that has got another name leaves the key of its former one.
        let is_of = |live: &Unlisted, patroni: &Patroni| {
            let name = live.key.strip_prefix(&patroni.prefix).and_then(|rest| rest.strip_prefix("members/"));
            let key = name.and_then(|name| clients.keys.get(&patroni.prefix)?.members.get(name));
            patroni.key() == live.key || key.is_some_and(|key| key.api_address == patroni.api_address)
        };
        live.retain(|live| {
            !clients.patronis.iter().chain(clients.drained_patronis()).any(|it| is_of(live, it))
        });
        clients.unknown.extend(live.into_iter().map(Unknown::from));
        clients
    }

    /// Reads the keys of the instances, and the state of authentication.
    async fn read_store(
        &self,
        client: &MemberClient,
        reach: &ClusterConnections,
        seen: &Observation,
        clients: &mut Clients,
    ) {
        let all = self.instances.iter().chain(self.drained.values().flat_map(|(_, off)| off));
        read_keys(client, all.map(|it| it.prefix.clone()).collect(), clients).await;
        clients.auth = auth_state(client, version_of(client, reach, seen)).await;
        let has_tls = self.instances.iter().any(|it| it.has_tls);
        if let Some(auth) = clients.auth.as_mut().filter(|auth| auth.enabled && has_tls) {
            auth.takes_certificates = takes_certificates(client, &reach.access).await;
        }
    }

    /// The hosts of the group `etcd_clients` that are there for their Patroni, whose settings operations can edit.
    fn imported_for_patroni(&self) -> Vec<String> {
        let imported =
            self.instances.iter().filter(|it| it.owner == Owner::Imported).map(|it| it.host.clone());
        imported.filter(|host| self.api_servers.iter().all(|server| server.host != *host)).collect()
    }

    /// The instances of these Patronis.
    fn instances_of(&self, patronis: &[&Patroni]) -> Vec<Instance> {
        let is_named =
            |it: &&Instance| patronis.iter().any(|one| one.host == it.host && one.key() == it.key());
        self.instances.iter().filter(is_named).cloned().collect()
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
        let mut clients = self.with_keys(reach, seen).await;
        if let Some(auth) = clients.auth.as_mut().filter(|auth| auth.enabled) {
            auth.members = certificates::member_names(context, cluster, limit).await;
        }
        clients.first_certificate = Box::pin(expiry::first(context, cluster, seen, &clients.patronis)).await;
        clients.timer = timer(context, cluster).await;
        self.add_edits(context, &mut clients);
        clients
    }

    /// Compares the files of `pgsql.yml` with the inventory.
    fn add_edits(&self, context: &EtcdContext, clients: &mut Clients) {
        for patroni in clients.patronis.iter_mut().filter(|it| it.owner == Owner::Quorate && it.managed) {
            if let Some(instance) = self.instances_of(&[patroni]).first() {
                patroni.edited = edits::unapplied(&context.scope(&patroni.host), instance);
            }
        }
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
