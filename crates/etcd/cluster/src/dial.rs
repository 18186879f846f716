//! Connections to members: directly, or through a tunnel.
//!
//! A [`Dialer`] connects from one vantage point. [`DirectDialer`] uses the controller's network. Tunnels through the
//! helper on a host are implemented where the helper's connections are. TLS and gRPC run on top, end to end, so a
//! tunnel sees only encrypted data.

use std::io;
use std::time::Duration;

use futures::future::BoxFuture;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use crate::endpoint::{Address, Endpoint, Scheme};
use crate::error::EtcdError;
use crate::tls::{ClientIdentity, server_name};

/// A connection of any kind.
pub trait ByteStream: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> ByteStream for T {}

/// A boxed connection.
pub type BoxStream = Box<dyn ByteStream>;

/// A way to connect to addresses from one vantage point.
///
/// An implementation returns [`io::ErrorKind::ConnectionRefused`] only if the host answered that nothing listens on the
/// port. The guard takes this as proof that no member runs there. All other errors mean only that the address was not
/// reached.
pub trait Dialer: Send + Sync {
    /// The name of the vantage point in observations, for example `controller` or `via 10.10.10.11`.
    fn name(&self) -> &str;

    /// Whether the members get a new IP address with each restart, as pods do.
    fn has_changing_addresses(&self) -> bool {
        false
    }

    /// Opens a connection. The caller sets the timeout.
    fn dial<'a>(&'a self, to: &'a Address) -> BoxFuture<'a, io::Result<BoxStream>>;
}

/// Connects over TCP from this process.
#[derive(Debug, Clone, Copy, Default)]
pub struct DirectDialer;

impl Dialer for DirectDialer {
    fn name(&self) -> &'static str {
        "controller"
    }

    fn dial<'a>(&'a self, to: &'a Address) -> BoxFuture<'a, io::Result<BoxStream>> {
        Box::pin(async move {
            let stream = TcpStream::connect((to.host.as_str(), to.port)).await?;
            stream.set_nodelay(true)?;
            Ok(Box::new(stream) as BoxStream)
        })
    }
}

/// The protocol that will run on a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Protocol {
    Grpc,
    Http,
}

/// Connects and, for `https`, completes the TLS handshake. Each stage has its own error.
pub(crate) async fn open(
    dialer: &dyn Dialer,
    endpoint: &Endpoint,
    identity: Option<&ClientIdentity>,
    protocol: Protocol,
    deadline: Duration,
) -> Result<BoxStream, EtcdError> {
    let address = endpoint.address();
    let stream = match tokio::time::timeout(deadline, dialer.dial(address)).await {
        Err(_elapsed) => {
            let why = format!("no answer within {deadline:?}");
            return Err(EtcdError::Unreachable { address: address.clone(), why });
        }
        Ok(Err(error)) if error.kind() == io::ErrorKind::ConnectionRefused => {
            return Err(EtcdError::Refused { address: address.clone() });
        }
        Ok(Err(error)) => {
            return Err(EtcdError::Unreachable { address: address.clone(), why: plain(&error) });
        }
        Ok(Ok(stream)) => stream,
    };
    if endpoint.scheme() == Scheme::Http {
        return Ok(stream);
    }
    let tls = |why| EtcdError::Tls { address: address.clone(), why };
    let identity = identity.ok_or_else(|| tls("no CA is configured for this cluster".to_owned()))?;
    let config = match protocol {
        Protocol::Grpc => identity.for_grpc(),
        Protocol::Http => identity.for_http(),
    };
    let name = server_name(address)
        .ok_or_else(|| tls(format!("`{}` is neither an IP address nor a DNS name", address.host)))?;
    match tokio::time::timeout(deadline, TlsConnector::from(config).connect(name, stream)).await {
        // The kernel has accepted the connection, but the process does not answer: it is frozen, or still starting.
        Err(_elapsed) => Err(EtcdError::Silent { address: address.clone(), after: deadline }),
        // A member that fails at its start listens for a moment. Its end says nothing about certificates.
        Ok(Err(error))
            if error.kind() != io::ErrorKind::InvalidData && is_closed(dialer, endpoint, deadline).await =>
        {
            Err(EtcdError::Refused { address: address.clone() })
        }
        Ok(Err(error)) => Err(tls(plain(&error))),
        Ok(Ok(stream)) => Ok(Box::new(stream)),
    }
}

async fn is_closed(dialer: &dyn Dialer, endpoint: &Endpoint, deadline: Duration) -> bool {
    let dialed = tokio::time::timeout(deadline, dialer.dial(endpoint.address())).await;
    matches!(dialed, Ok(Err(error)) if error.kind() == io::ErrorKind::ConnectionRefused)
}

/// An I/O error as a short message for users.
fn plain(error: &io::Error) -> String {
    match error.kind() {
        io::ErrorKind::HostUnreachable => "no route to host".to_owned(),
        io::ErrorKind::NetworkUnreachable => "the network is unreachable".to_owned(),
        io::ErrorKind::TimedOut => "no answer".to_owned(),
        io::ErrorKind::UnexpectedEof => "the connection was closed during the handshake".to_owned(),
        _ => error.to_string(),
    }
}
