//! Detects when the etcd process that ran before a restart has ended.
//!
//! In: a member's client [`Endpoint`]. Out: a [`IdleConnection`], which ends together with that process.
//!
//! A member that stops may answer for several more seconds, because it waits for its clients' streams on one listener
//! after the other. A new request cannot distinguish it from the restarted member, but a connection from before the
//! restart can. The connection is idle, and idle connections do not delay the end of a member.

use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use crate::client::Access;
use crate::dial::{BoxStream, Protocol};
use crate::endpoint::Endpoint;
use crate::error::EtcdError;
use crate::peer_http::{request, send_request};

/// The next request is sent after the connection has been idle for this time.
const IDLE_TIME: Duration = Duration::from_secs(1);

/// An idle connection to a member.
pub struct IdleConnection {
    stream: BoxStream,
    question: String,
}

impl IdleConnection {
    /// Connects and sends one request. A connection without any request would delay the end of the process.
    pub async fn of(endpoint: &Endpoint, access: &Access) -> Result<Self, EtcdError> {
        let (mut stream, _dialer) = access.open(endpoint, Protocol::Http).await?;
        let question = request(endpoint, "/version", "keep-alive");
        send_request(&mut stream, endpoint, access, &question).await?;
        Ok(Self { stream, question })
    }

    /// Returns when the connection has ended.
    ///
    /// A host that loses its power does not close its connections. Once it is up again, it resets this connection at
    /// the next request.
    pub async fn ended(&mut self) {
        let (mut bytes, mut answered) = ([0; 1024], true);
        loop {
            match tokio::time::timeout(IDLE_TIME, self.stream.read(&mut bytes)).await {
                Ok(Ok(1..)) => answered = true,
                Ok(_) => return,
                Err(_elapsed) if answered => {
                    answered = false;
                    let asked = self.stream.write_all(self.question.as_bytes()).await;
                    if asked.is_err() || self.stream.flush().await.is_err() {
                        return;
                    }
                }
                Err(_elapsed) => {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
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
