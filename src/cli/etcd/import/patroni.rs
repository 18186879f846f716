//! Finds the hosts with a Patroni that uses the cluster, for the group `etcd_clients`.
//!
//! Those of members, and those that the user has named, are found by their processes. Others are found by their keys in etcd, or as the
//! primary of a stopped replica, and are not connected to.

use super::found::FoundMember;
use quorate_cluster::{Access, MemberClient};
use quorate_observe::discovery::is_other_machine;
use quorate_observe::patroni::host::{Instance, pairs};
use quorate_observe::patroni::keys;
use quorate_planner::clients::endpoints::{Known, is_loopback, pair};
use std::collections::BTreeSet;

/// The hosts, from the Patronis on those of the members, and from the keys of the member at `url`.
pub(super) async fn hosts(
    instances: Vec<Instance>,
    members: &[FoundMember],
    url: &str,
    access: &Access,
) -> Vec<String> {
    let endpoint = |it: &FoundMember| {
        let name = if it.address.contains(':') { format!("[{}]", it.address) } else { it.address.clone() };
        (pair(&format!("{name}:{}", it.client_port)), Some(it.address.clone()))
    };
    // on a host with a new address, the member's settings have the old one, as Patroni's do
    let advertised = members.iter().filter_map(FoundMember::advertised).flat_map(pairs);
    let advertised = advertised.filter(|it| !is_loopback(it)).map(|it| (it, None));
    let known = Known(advertised.chain(members.iter().map(endpoint)).collect());
    let live =
        async { keys::live(&MemberClient::connect(&url.parse().ok()?, access).await.ok()?).await.ok() };
    let (mut live, mut hosts) = (live.await.unwrap_or_default(), BTreeSet::new());
    for instance in instances {
        let key = live.iter().position(|it| it.key == instance.key());
        if key.map(|at| live.remove(at)).is_some() || instance.uses(&known, false) {
            hosts.extend(instance.former_primary().filter(|host| is_other_machine(host)).map(str::to_owned));
            hosts.insert(instance.facts.host);
        }
    }
    hosts.extend(live.into_iter().map(|it| it.address).filter(|it| is_other_machine(it)));
    hosts.into_iter().collect()
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_addresses_of_other_machines_become_hosts() {
        let hosts = ["10.0.0.5", "127.0.0.1", "0.0.0.0", "-ox", "a {{ b }}"];
        assert_eq!(hosts.map(super::is_other_machine), [true, false, false, false, false]);
    }
}
