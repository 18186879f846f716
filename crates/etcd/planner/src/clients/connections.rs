//! Who is connected to members, and is updated by no playbook.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use super::Clients;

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
    /// The ID of the process.
    pub process: Option<u32>,
    /// The host has the file in which the roles update the endpoints of a program with that name.
    pub has_file: bool,
}

impl Socket {
    /// Whether the run updates its program, or has checked that it can follow. Only Patroni and vip-manager get more
    /// than endpoints.
    pub fn is_covered(&self, clients: &Clients, needs_only_endpoints: bool) -> bool {
        let patronis = clients.patronis.iter().filter(|it| it.host == self.host);
        let mut processes = patronis.flat_map(|it| [it.process, it.vip.as_ref().and_then(|vip| vip.process)]);
        let is_api_server = self.program.as_deref() == Some("kube-apiserver")
            && clients.api_servers.iter().any(|it| it.host == self.host);
        processes.any(|it| it.is_some() && it == self.process)
            || needs_only_endpoints && (self.has_file || is_api_server)
    }
}

/// The other clients of these members, which are hosts with their ports. A client on a host that was asked has the name
/// of its program, any other one its address.
pub fn strangers(
    sockets: &[Socket],
    members: &[(String, u16)],
    is_covered: impl Fn(&Socket) -> bool,
) -> BTreeSet<String> {
    let client = |served: &Socket| {
        let is_near = |other: &&Socket| !served.peer.ip().is_loopback() || other.host == served.host;
        match sockets
            .iter()
            .filter(is_near)
            .find(|other| (other.local, other.peer) == (served.peer, served.local))
        {
            Some(other) => {
                // the JSON gateway is a client of its own member
                let is_member = (&other.host, other.process) == (&served.host, served.process);
                let program = other.program.as_deref().filter(|_| !is_member && !is_covered(other));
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
        let mut sockets = Vec::new();
        let programs = [
            ("a", "etcd", 1),
            ("a", "shop", 2),
            ("p", "etcd", 1),
            ("p", "python3", 3),
            ("r", "patroni", 3),
            ("r", "coredns", 4),
        ];
        for (port, (host, program, process)) in (1..).zip(programs) {
            let (local, peer) =
                (SocketAddr::from(([10, 0, 0, 2], port)), SocketAddr::from(([10, 0, 0, 1], 2379)));
            let has_file = program == "coredns";
            let client = Socket {
                host: host.into(),
                local,
                peer,
                program: Some(program.into()),
                process: Some(process),
                has_file,
            };
            sockets.extend([
                Socket { host: "a".into(), local: peer, peer: local, process: Some(1), ..client.clone() },
                client,
            ]);
        }
        // the loopback address of another host is not that of the member's
        let far = "127.0.0.1:1".parse().unwrap();
        sockets.extend([
            Socket { peer: far, ..sockets[0].clone() },
            Socket { host: "b".into(), local: far, ..sockets[1].clone() },
        ]);
        let mut clients = super::super::fixture::clients();
        clients.patronis[0].process = Some(3);
        let named = |only_endpoints| {
            Vec::from_iter(strangers(&sockets, &[("a".into(), 2379)], |it| {
                it.is_covered(&clients, only_endpoints)
            }))
            .join(", ")
        };
        assert_eq!(named(true), "127.0.0.1, etcd on p, patroni on r, shop on a");
        assert_eq!(named(false), "127.0.0.1, coredns on r, etcd on p, patroni on r, shop on a");
    }
}
