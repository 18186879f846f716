//! Who is connected to members, and is updated by no playbook.

use std::collections::BTreeSet;
use std::net::SocketAddr;

/// Programs that other rules cover, on the hosts of the inventory.
const COVERED: [&str; 6] = ["etcd", "patroni", "vip-manager", "kube-apiserver", "coredns", "traefik"];

/// An established connection, as one of its two hosts sees it.
#[derive(Debug, Clone)]
pub struct Socket {
    /// That host in the inventory.
    pub host: String,
    /// Its own end.
    pub local: SocketAddr,
    /// The other end.
    pub peer: SocketAddr,
    /// The name of the process; `None` if it belongs to this run.
    pub program: Option<String>,
}

/// The other clients of these members, which are hosts with their ports. A client on a host that was asked has the name
/// of its program, any other one its address.
pub fn strangers(sockets: &[Socket], members: &[(String, u16)]) -> BTreeSet<String> {
    let client = |served: &Socket| {
        let is_near = |other: &&Socket| !served.peer.ip().is_loopback() || other.host == served.host;
        match sockets
            .iter()
            .filter(is_near)
            .find(|other| (other.local, other.peer) == (served.peer, served.local))
        {
            Some(other) => {
                let program = other.program.as_deref().filter(|program| !COVERED.contains(program));
                program.map(|program| format!("{program} on {}", other.host))
            }
            None => Some(served.peer.ip().to_string()),
        }
    };
    sockets
        .iter()
        .filter(|socket| members.contains(&(socket.host.clone(), socket.local.port())))
        .filter_map(client)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_clients_that_nothing_updates_are_listed() {
        let sockets = [
            ("a", "10.0.0.1:2379", "10.0.0.9:1", "etcd"),
            ("a", "10.0.0.1:2379", "10.0.0.2:1", "etcd"),
            ("b", "10.0.0.2:1", "10.0.0.1:2379", "patroni"),
            ("b", "10.0.0.2:2379", "10.0.0.8:1", "etcd"),
            ("b", "127.0.0.1:1", "127.0.0.1:2379", "etcd"),
            ("a", "127.0.0.1:2379", "127.0.0.1:1", "etcd"),
            ("a", "127.0.0.1:1", "127.0.0.1:2379", "shop"),
        ]
        .map(|(host, local, peer, program)| Socket {
            host: host.into(),
            local: local.parse().unwrap(),
            peer: peer.parse().unwrap(),
            program: Some(program.into()),
        });
        assert_eq!(Vec::from_iter(strangers(&sockets, &[("a".into(), 2379)])), ["10.0.0.9", "shop on a"]);
    }
}
