//! Asks hosts for their connections to the members, for a plan that takes away an endpoint, a CA or a way to log in.
//!
//! Not here: which clients are named (`quorate_planner::clients::connections`).

use super::script;
use crate::etcd::context::cluster::{Cluster, GuardContext};
use futures::future::join_all;
use quorate_etcd::SeenMember;
use quorate_planner::clients::connections::{Socket, strangers};
use quorate_planner::clients::endpoints::pair;
use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::time::Duration;

/// Prints the name of the helper, those of the programs that have a file of `etcd_client_table` with endpoints, and the
/// connections that pass the filter in `$1`.
const SOCKETS: &str = r#"cat "/proc/$PPID/comm" || exit
grep -ls endpoint /etc/coredns/Corefile /etc/traefik/traefik.yml /etc/traefik/traefik.toml | cut -d/ -f3
ss -Htnp state established "$1""#;
const TIMEOUT: Duration = Duration::from_secs(20);
/// How many clients are named.
const NAMED: usize = 20;

fn address(text: &str) -> Option<SocketAddr> {
    let (host, port) = text.rsplit_once(':')?;
    let host: IpAddr = host.split('%').next()?.trim_matches(['[', ']']).parse().ok()?;
    Some(SocketAddr::new(host.to_canonical(), port.parse().ok()?))
}

/// The roles update files only on a host that `is_listed` in the group `etcd_clients`.
fn sockets(host: &str, printed: &str, is_listed: bool) -> Vec<Socket> {
    let socket = |line: &str| {
        let mut ends = line.split_whitespace().skip(2).map(address);
        let program = line.split('"').nth(1).unwrap_or("a program");
        let has_file = is_listed && printed.lines().take(4).any(|name| name == program);
        let process = line.split_once(",pid=").and_then(|(_, rest)| rest.split(',').next()?.parse().ok());
        let program = (Some(program) != printed.lines().next()).then(|| program.to_owned());
        Some(Socket {
            host: host.to_owned(),
            local: ends.next()??,
            peer: ends.next()??,
            program,
            process,
            has_file,
        })
    };
    printed.lines().filter_map(socket).collect()
}

/// Only the controller's own addresses can be bound. Nothing is sent.
fn is_controller(client: &str) -> bool {
    client.parse::<IpAddr>().is_ok_and(|address| UdpSocket::bind((address, 0)).is_ok())
}

/// Warnings about the clients of these members that no playbook updates. `need` says what the user has to give them.
pub(super) async fn warnings(
    context: &GuardContext,
    cluster: &Cluster,
    members: &[&SeenMember],
    need: &str,
    is_covered: impl Fn(&Socket) -> bool,
) -> Vec<String> {
    let mut served = Vec::new();
    for member in members {
        // a host that was deleted from the inventory is known only by its address
        let ends = member.client_urls.iter().map(|url| pair(url));
        served.extend(ends.filter_map(|end| {
            let (address, port) = end.rsplit_once(':')?;
            Some((member.host.clone().unwrap_or_else(|| address.to_owned()), port.parse::<u16>().ok()?))
        }));
    }
    let filter: BTreeSet<String> =
        served.iter().map(|(_, port)| format!("sport = :{port} or dport = :{port}")).collect();
    let filter = format!("( {} )", Vec::from_iter(filter).join(" or "));
    let mut hosts = BTreeSet::from_iter(super::hosts(context, cluster.name()));
    hosts.extend(cluster.spec.members.iter().map(|member| member.host.clone()));
    let listed = super::other_hosts(context, cluster.name());
    let arguments = [filter.as_str()];
    let answers = hosts
        .iter()
        .map(|host| tokio::time::timeout(TIMEOUT, script::run(context, host, SOCKETS, &arguments, "")));
    let (mut all, mut silent) =
        (Vec::new(), served.iter().map(|(host, _)| host.as_str()).collect::<BTreeSet<_>>());
    for (host, answer) in hosts.iter().zip(join_all(answers).await) {
        if let Ok(Ok(printed)) = answer {
            all.extend(sockets(host, &printed, listed.contains(host)));
            silent.remove(host.as_str());
        }
    }
    let mut clients: Vec<String> =
        strangers(&all, &served, is_covered).into_iter().filter(|client| !is_controller(client)).collect();
    let others = clients.split_off(clients.len().min(NAMED)).len();
    clients.extend((others > 0).then(|| format!("and {others} more")));
    let named = format!(
        "WARNING: these clients are connected, and this run cannot update them: {}. They need {need}",
        clients.join(", ")
    );
    let unknown = format!(
        "the clients of {} were not listed: that needs the host in the inventory, and `ss` on it",
        Vec::from_iter(silent.clone()).join(", ")
    );
    [(!clients.is_empty()).then_some(named), (!silent.is_empty()).then_some(unknown)]
        .into_iter()
        .flatten()
        .collect()
}
