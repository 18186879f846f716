//! Stands in for a member that does not run yet, so that other hosts can try its ports.
//!
//! Without a listener, a firewall that rejects could not be told from a port at which nothing listens.

use std::io::{ErrorKind, Read as _};
use std::net::{Ipv4Addr, Ipv6Addr, TcpListener};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

static LISTENERS: Mutex<Vec<Arc<TcpListener>>> = Mutex::new(Vec::new());

/// Frees the ports of the last call, listens at these, and returns those that were free.
pub(super) fn listen(ports: &[String]) -> Vec<u16> {
    let mut open = LISTENERS.lock().unwrap_or_else(PoisonError::into_inner);
    for listener in open.drain(..) {
        // frees the port at once, and ends the thread that waits there
        rustix::net::shutdown(&listener, rustix::net::Shutdown::Both).ok();
    }
    let mut free = Vec::new();
    for port in ports.iter().filter_map(|port| port.parse::<u16>().ok()) {
        // usually the first one takes IPv4, too
        let both = [
            TcpListener::bind((Ipv6Addr::UNSPECIFIED, port)),
            TcpListener::bind((Ipv4Addr::UNSPECIFIED, port)),
        ];
        for listener in both.into_iter().flatten().map(Arc::new) {
            open.push(listener.clone());
            free.push(port);
            std::thread::spawn(move || answer(&listener));
        }
    }
    free
}

/// Closes each connection once its first packet has arrived.
fn answer(listener: &TcpListener) {
    loop {
        match listener.accept() {
            Ok((mut stream, _)) => drop(std::thread::spawn(move || {
                stream
                    .set_read_timeout(Some(Duration::from_secs(10)))
                    .and_then(|()| stream.read_exact(&mut [0]))
            })),
            Err(error) if error.kind() == ErrorKind::ConnectionAborted => {}
            Err(_) => return,
        }
    }
}
