//! Detects when the etcd process that ran before a restart has ended.
//!
//! In: a member's client [`Endpoint`]. Out: a [`IdleConnection`], which ends together with that process.
//!
//! A member that stops may answer for several more seconds, because it waits for its clients' streams on one listener
//! after the other. A new request cannot distinguish it from the restarted member, but a connection from before the
//! restart can. The connection is idle, and idle connections do not delay the end of a member.

use std::time::Duration;

use tokio::task::JoinHandle;

use crate::client::Access;
use crate::endpoint::Endpoint;
use crate::error::EtcdError;
use crate::peer_http::{ask, open_with};

/// The next request is sent after the connection has been idle for this time.
const IDLE_TIME: Duration = Duration::from_secs(1);

/// An idle connection to a member.
pub struct IdleConnection {
    /// It keeps the connection, so that a caller may give up waiting in the middle of a request.
    watcher: JoinHandle<()>,
}

impl IdleConnection {
    /// Connects and sends one request. A connection without any request would delay the end of the process.
    pub async fn of(endpoint: &Endpoint, access: &Access) -> Result<Self, EtcdError> {
        let (_, mut connection) = open_with(endpoint, access, "/version").await?;
        let endpoint = endpoint.clone();

        // A host that loses its power does not close its connections. Once it is up again, it resets this one at the
        // next request.
        let watcher = tokio::spawn(async move {
            while tokio::time::timeout(IDLE_TIME, connection.closed()).await.is_err() {
                if ask(&mut connection, &endpoint, "/version", None).await.is_err() {
                    return;
                }
            }
        });
        Ok(Self { watcher })
    }

    /// Returns when the connection has ended.
    pub async fn ended(&mut self) {
        if !self.watcher.is_finished() {
            let _how = (&mut self.watcher).await;
        }
    }
}

impl Drop for IdleConnection {
    fn drop(&mut self) {
        self.watcher.abort();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::TcpListener;

    /// The simulated member answers until the test stops it.
    #[tokio::test]
    async fn ends_with_the_process() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let (stop, mut stopped) = tokio::sync::oneshot::channel();
        let member = tokio::spawn(async move {
            let (mut first, _) = listener.accept().await.unwrap();
            let mut bytes = [0; 1024];
            loop {
                tokio::select! {
                    read = first.read(&mut bytes) => {
                        assert!(read.unwrap() > 0, "the caller keeps the connection open");
                        first.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}").await.unwrap();
                    }
                    _ = &mut stopped => break,
                }
            }
        });
        let endpoint = Endpoint::new(crate::endpoint::Scheme::Http, "127.0.0.1", port);
        let mut presence = IdleConnection::of(&endpoint, &Access::direct(None)).await.unwrap();
        let early = tokio::time::timeout(IDLE_TIME * 3 / 2, presence.ended()).await;
        assert!(early.is_err(), "it answers, so it has not ended");
        stop.send(()).unwrap();
        member.await.unwrap();
        tokio::time::timeout(Duration::from_secs(20), presence.ended()).await.expect("it has ended");
    }
}
