//! Connects to a port from inside the network of a container, which may publish none.
//!
//! **Invariants.** No name is resolved, and no port of the host is tried: another etcd may listen there. A refused
//! connection means that nothing listens in the container.

use super::container::Container;
use crate::examiner::network::sockets_of_thread;
use quorate_protocol::ContainerName;
use quorate_system::process::{Command, which};
use rustix::fs::{Mode, OFlags};
use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};
use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpStream};
use std::os::fd::{AsFd as _, OwnedFd};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(10);

/// A container that runs.
struct Running {
    /// The directory of its first process in `/proc`. Unlike a number, it never means another process.
    process: OwnedFd,
    published: Vec<(u16, u16)>,
}

/// Asking the engine takes longer than a connection may.
static KNOWN: Mutex<BTreeMap<ContainerName, Running>> = Mutex::new(BTreeMap::new());

/// Connects to the program in the container that listens at this port, or at the one that is published as this port.
pub fn connect(container: &ContainerName, host: &str, port: u16) -> io::Result<TcpStream> {
    let (network, published) = network(container)?;
    let inside = || {
        // only this thread changes its network, and it ends here
        move_into_link_name_space(network.as_fd(), Some(LinkNameSpaceType::Network))?;
        let address =
            choose(&sockets_of_thread(), host.parse().ok(), port, &published).ok_or_else(refused)?;
        let stream = TcpStream::connect_timeout(&address, TIMEOUT)?;
        stream.set_nodelay(true).map(|()| stream)
    };
    std::thread::scope(|scope| scope.spawn(inside).join())
        .map_err(|_| io::Error::other("the thread panicked"))?
}

fn refused() -> io::Error {
    ErrorKind::ConnectionRefused.into()
}

/// The container's network namespace, and its published ports.
fn network(container: &ContainerName) -> io::Result<(OwnedFd, Vec<(u16, u16)>)> {
    let flags = OFlags::RDONLY | OFlags::CLOEXEC;
    let open = |running: &Running| {
        rustix::fs::openat(&running.process, "ns/net", flags, Mode::empty())
            .map(|network| (network, running.published.clone()))
    };
    let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(Ok(found)) = known.get(container).map(open) {
        return Ok(found);
    }
    let ContainerName { runtime, name } = container;
    let program =
        which(runtime, &[]).ok_or_else(|| io::Error::other(format!("{runtime} is not installed")))?;
    let inspect = Command::new([&program, "container", "inspect", "--", name]).timeout(TIMEOUT);
    let found = inspect.run_quietly().ok().and_then(|output| Container::parse(&output.stdout_text()));
    let found =
        found.ok_or_else(|| io::Error::other(format!("{runtime} does not show the container {name}")))?;
    if found.pid == 0 {
        return Err(refused());
    }
    let process = rustix::fs::open(format!("/proc/{}", found.pid), flags, Mode::empty())?;
    let running = Running { process, published: found.published };
    let opened = open(&running)?;
    known.insert(container.clone(), running);
    Ok(opened)
}

/// The address of the listening socket that is meant.
fn choose(
    sockets: &[SocketAddr],
    ip: Option<IpAddr>,
    port: u16,
    published: &[(u16, u16)],
) -> Option<SocketAddr> {
    let inner = published.iter().filter(|(outer, _)| *outer == port).map(|(_, inner)| *inner);
    let at = |port: u16| sockets.iter().filter(|it| it.port() == port).max_by_key(|it| Some(it.ip()) == ip);
    let socket = *[port].into_iter().chain(inner).find_map(at)?;
    // etcd takes IPv4 at `::`, too, and a container may have no `::1`
    Some(if socket.ip().is_unspecified() { (Ipv4Addr::LOCALHOST, socket.port()).into() } else { socket })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn socket_is_found_by_its_own_port_or_the_published_one() {
        let sockets = ["[::]:2379", "172.18.0.2:2380", "127.0.0.1:2381"].map(|it| it.parse().unwrap());
        let chosen = |port| choose(&sockets, None, port, &[(12380, 2380), (9, 10)]).map(|it| it.to_string());
        assert_eq!(chosen(2379).as_deref(), Some("127.0.0.1:2379"));
        assert_eq!(chosen(12380).as_deref(), Some("172.18.0.2:2380"));
        assert_eq!(chosen(2381).as_deref(), Some("127.0.0.1:2381"));
        assert_eq!((chosen(9), chosen(2382)), (None, None));
    }
}
