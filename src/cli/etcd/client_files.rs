//! Finds the endpoints in the files of clients, for `status` and `doctor`.
//!
//! In: the inventory's hosts with a member or a client. Out: [`HostAnswers`] by host.
//!
//! The files in which clients have endpoints are those of the role `etcd_clients`.

use futures::future::join_all;
use quorate_cluster::{ClusterSpec, MemberRole, Observation};
use quorate_host::Question;
use quorate_host::clients::NamedEndpoint;
use quorate_observe::clients;
use quorate_observe::context::cluster::EtcdContext;
use quorate_observe::facts::Patience;
use quorate_observe::report;
use quorate_planner::clients::endpoints::{self, ClientEndpoint, Keeper, pair};
use quorate_value::{FileId, Value, str_of};
use quorate_vars::render;
use std::collections::{BTreeMap, BTreeSet};

/// For each host, the endpoints in its files, or the reason why they are unknown.
#[derive(Debug, Default)]
pub(super) struct HostAnswers(pub(super) BTreeMap<String, Result<Vec<ClientEndpoint>, String>>);

impl HostAnswers {
    /// The endpoints that belong to no member, but once belonged to this cluster. `others` are the URLs of other clusters.
    pub(super) fn stale(
        &self,
        spec: &ClusterSpec,
        seen: &Observation,
        others: &[String],
    ) -> Vec<ClientEndpoint> {
        // without a quorum, the member list may be out of date
        if !seen.commits() {
            return Vec::new();
        }
        let pairs = |urls: &[String]| urls.iter().map(|url| pair(url)).collect();
        let (own, others) = (pairs(&[client_urls(seen), unadvertised(spec, seen)].concat()), pairs(others));
        let wanted = spec.members.iter().map(|member| pair(&member.client.to_string())).collect();
        let stale =
            self.0.values().flatten().flat_map(|found| endpoints::stale(found, &own, &others, &wanted));
        stale.cloned().collect()
    }
}

/// The URLs at which those members serve that advertise only one for their own host.
fn unadvertised(spec: &ClusterSpec, seen: &Observation) -> Vec<String> {
    let is_local = |url: &String| endpoints::is_loopback(&pair(url));
    let members = seen.members.iter().filter(|it| it.status.is_some() && it.client_urls.iter().all(is_local));
    let hosts: Vec<&String> = members.filter_map(|it| it.host.as_ref()).collect();
    spec.members.iter().filter(|it| hosts.contains(&&it.host)).map(|it| it.client.to_string()).collect()
}

pub(super) fn client_urls(seen: &Observation) -> Vec<String> {
    let members = seen.members.iter().filter(|member| member.role != MemberRole::Unlisted);
    members.flat_map(|member| member.client_urls.clone()).collect()
}

/// The hosts of the inventory that may have clients.
fn hosts(guard: &EtcdContext) -> Vec<String> {
    let of_clients = clients::all_client_hosts(guard).into_iter().map(|host| host.name);
    let all: BTreeSet<String> = clients::group(guard, "etcd").into_iter().chain(of_clients).collect();
    all.into_iter().collect()
}

/// Asks all of [`hosts`].
pub(super) async fn of_inventory(guard: &EtcdContext) -> HostAnswers {
    of_hosts(guard, &hosts(guard), |host, file| clients::keeper(guard, host, file)).await
}

/// Asks these hosts, which need not be in the inventory. `keeper` takes a host and a file.
pub(super) async fn of_hosts(
    guard: &EtcdContext,
    hosts: &[String],
    keeper: impl Fn(&str, &str) -> Keeper,
) -> HostAnswers {
    let question = Question { endpoints: patterns(guard, hosts), ..Question::default() };
    let answer = async |host: &String| {
        let found = |NamedEndpoint { file, line, endpoint }| ClientEndpoint {
            host: host.clone(),
            keeper: keeper(host, &file),
            file,
            line,
            endpoint: pair(&endpoint),
            addresses: Vec::new(),
        };
        let answer = match report::ask(guard, host, question.clone(), Patience::REPORT.host).await {
            Ok(report) => {
                let mut all: Vec<ClientEndpoint> = report.endpoints.into_iter().map(found).collect();
                clients::add_addresses(guard, host, &mut all).await;
                Ok(all)
            }
            Err(why) => Err(why.to_string()),
        };
        (host.clone(), answer)
    };
    HostAnswers(join_all(hosts.iter().map(answer)).await.into_iter().collect())
}

/// Patterns of the files in which clients on these hosts have endpoints, from the variables of the role `etcd_clients`.
fn patterns(guard: &EtcdContext, hosts: &[String]) -> Vec<String> {
    let defaults = "roles/etcd_clients/defaults/main.yml";
    let text = quorate_vars::shipped::PROJECT
        .iter()
        .find(|(path, _)| *path == defaults)
        .map_or("", |(_, text)| *text);
    let parsed = quorate_yaml::parse(text, FileId::default()).map(|document| document.root.to_value());
    let Ok(Value::Dict(defaults)) = parsed else { return Vec::new() };
    let mut files = BTreeSet::new();
    for host in hosts {
        let mut scope = guard.scope(host);
        for (name, value) in defaults.iter() {
            let given = name.as_str().and_then(|name| scope.lookup(name));
            scope.locals.insert(name.clone(), given.unwrap_or_else(|| value.clone()));
        }
        let list = |name: &str| {
            let raw = scope.locals.get(name)?;
            render::value(&scope, raw).ok()?.as_list().map(<[Value]>::to_vec)
        };
        let table = |name: &str| {
            list(name)
                .unwrap_or_default()
                .iter()
                .filter_map(|row| row.get("file").map(str_of))
                .collect::<Vec<_>>()
        };
        files.extend(list("etcd_stale_files").unwrap_or_default().iter().map(str_of));
        files.extend(table("etcd_client_table"));
        files.extend(table("etcd_client_more"));
    }
    files.into_iter().collect()
}
