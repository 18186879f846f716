//! A client of one member. With several endpoints, a client would also send requests to learners, and would hide which
//! member answered.
//!
//! In: an [`Endpoint`] and an [`Access`] (identity, login, deadlines, vantage points). Out: a [`MemberClient`] with an
//! open connection. So a closed port, an unreachable host, a process that does not answer, and an invalid certificate
//! give four different errors.
//!
//! Not here: the requests ([`ops`](crate::ops), [`kv`](crate::kv), …) and the interpretation of their answers.

use std::fmt;
use std::future::Future;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use hyper_util::rt::TokioIo;
use tonic::codegen::http;
use tonic::transport::{Channel, Uri};
use tower::util::BoxCloneSyncService;
use tower::{ServiceExt as _, service_fn};
use zeroize::Zeroizing;

use crate::dial::{BoxStream, Dialer, DirectDialer, Protocol, open};
use crate::endpoint::Endpoint;
use crate::error::EtcdError;
use crate::tls::ClientIdentity;

/// Timeouts for connections and requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Deadlines {
    /// For the TCP connection, and again for the TLS handshake.
    pub connect: Duration,
    /// For Status, MemberList and other local reads.
    pub status: Duration,
    /// For a linearizable read. After 3 s, the member counts as not healthy now, and is queried again. A final verdict
    /// has to wait longer than the server's timeout, which is 5 s and two elections.
    pub read: Duration,
    /// For requests that go through raft: membership, keys, leases, alarms, users.
    pub write: Duration,
}

impl Default for Deadlines {
    fn default() -> Self {
        Self {
            connect: Duration::from_secs(2),
            status: Duration::from_secs(3),
            read: Duration::from_secs(3),
            // Longer than the server's timeout (5 s and two elections), so that the server gives up first and reports
            // an error.
            write: Duration::from_secs(10),
        }
    }
}

/// A user of etcd's authentication. `Debug` does not print the password.
#[derive(Clone, PartialEq)]
pub struct EtcdLogin {
    user: String,
    password: Zeroizing<String>,
}

impl EtcdLogin {
    /// Creates a login from a user name and a password.
    pub fn new(user: impl Into<String>, password: Zeroizing<String>) -> Self {
        Self { user: user.into(), password }
    }
}

impl fmt::Debug for EtcdLogin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Login").field("user", &self.user).finish_non_exhaustive()
    }
}

/// How to connect to the members of a cluster. Cheap to clone.
#[derive(Clone)]
pub struct Access {
    /// Client certificate and CA. Required for `https` endpoints.
    pub identity: Option<ClientIdentity>,
    /// Required if authentication is on and the CN of the client certificate is not a user.
    pub login: Option<EtcdLogin>,
    /// Timeouts.
    pub deadlines: Deadlines,
    /// Vantage points from which to connect, tried in this order.
    pub dialers: Vec<Arc<dyn Dialer>>,
}

impl fmt::Debug for Access {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let vantages: Vec<&str> = self.dialers.iter().map(|dialer| dialer.name()).collect();
        f.debug_struct("Access").field("vantages", &vantages).finish_non_exhaustive()
    }
}

impl Access {
    /// Access from the controller itself. `identity` is not needed for `http` endpoints.
    pub fn direct(identity: Option<ClientIdentity>) -> Self {
        let dialers: Vec<Arc<dyn Dialer>> = vec![Arc::new(DirectDialer)];
        Self { identity, login: None, deadlines: Deadlines::default(), dialers }
    }

    /// Connects from one vantage point after another. If all fail, returns the error that says most about the member.
    pub(crate) async fn open(
        &self,
        endpoint: &Endpoint,
        protocol: Protocol,
    ) -> Result<(BoxStream, Arc<dyn Dialer>), EtcdError> {
        tracing::debug!(%endpoint, "connecting to a member");
        let mut best: Option<EtcdError> = None;
        for dialer in &self.dialers {
            let identity = self.identity.as_ref();
            match open(&**dialer, endpoint, identity, protocol, self.deadlines.connect).await {
                Ok(stream) => return Ok((stream, Arc::clone(dialer))),
                Err(error) => {
                    if best.as_ref().is_none_or(|before| detail_level(before) < detail_level(&error)) {
                        best = Some(error);
                    }
                }
            }
        }
        Err(best.unwrap_or_else(|| EtcdError::Local("no connection to the cluster is configured".to_owned())))
    }
}

/// How much an error says about the process behind the port; more is higher.
fn detail_level(error: &EtcdError) -> u8 {
    match error {
        EtcdError::Unreachable { .. } | EtcdError::Local(_) => 0,
        EtcdError::Refused { .. } => 1,
        EtcdError::Silent { .. } | EtcdError::Broken { .. } => 2,
        EtcdError::Tls { .. }
        | EtcdError::Protocol { .. }
        | EtcdError::Says { .. }
        | EtcdError::Unknown { .. } => 3,
    }
}

/// A client of one member. Cheap to clone. It reconnects by itself, from the same vantage point.
#[derive(Clone)]
pub struct MemberClient {
    endpoint: Endpoint,
    vantage: String,
    deadlines: Deadlines,
    channel: Channel,
    inner: etcd_client::Client,
    logged_in: bool,
}

impl fmt::Debug for MemberClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MemberClient")
            .field("endpoint", &self.endpoint.to_string())
            .field("vantage", &self.vantage)
            .finish_non_exhaustive()
    }
}

impl MemberClient {
    /// Connects, completes the TLS handshake, and authenticates if there is a login.
    ///
    /// Authentication needs a quorum, and hashes the password, which takes long on a busy host. So a member that has a
    /// leader gets the time of a write. If there is no answer, the client continues without a token, because the client
    /// certificate may be enough. [`MemberClient::logged_in`] shows whether there is a token.
    pub async fn connect(endpoint: &Endpoint, access: &Access) -> Result<Self, EtcdError> {
        let (stream, dialer) = access.open(endpoint, Protocol::Grpc).await?;
        let vantage = dialer.name().to_owned();
        let channel = channel(endpoint, access, dialer, stream)?;
        let from = |options| {
            etcd_client::Client::from_channel(etcd_client::Channel::Tonic(channel.clone()), options)
        };
        let classify = |error| EtcdError::from_client("Authenticate", endpoint.address(), &error);
        let mut logged_in = false;
        let mut inner = None;
        if let Some(login) = &access.login {
            let options = etcd_client::ConnectOptions::new()
                .with_user(login.user.clone(), login.password.as_str())
                .with_auto_token_refresh(true);
            let has_leader = async {
                let options = etcd_client::ConnectOptions::new().with_require_leader(true);
                let answer = from(Some(options)).await?.status().await;
                answer.map(drop)
            };
            let gives_up = async {
                let (began, Deadlines { read, write, .. }) = (tokio::time::Instant::now(), access.deadlines);
                tokio::time::sleep(read / 3).await;
                let answer = tokio::time::timeout_at(began + read, has_leader).await;
                let is_slow =
                    answer.is_ok_and(|it| it.map_err(classify).err().is_none_or(|why| why.denies_access()));
                tokio::time::sleep_until(began + if is_slow { write } else { read }).await;
            };
            let answer = tokio::select! {
                answer = Box::pin(from(Some(options))) => Some(answer),
                () = Box::pin(gives_up) => None,
            };
            match answer {
                Some(Ok(client)) => {
                    logged_in = true;
                    inner = Some(client);
                }
                Some(Err(error)) => match classify(error) {
                    error if error.outcome_unknown() => {}
                    // Authentication is off, or the member is a learner, which does not support it.
                    EtcdError::Says {
                        answer:
                            crate::error::Answer::AuthNotEnabled | crate::error::Answer::NotSupportedForLearner,
                    } => {}
                    error => return Err(error),
                },
                None => {}
            }
        }
        let inner = match inner {
            Some(client) => client,
            None => from(None).await.map_err(classify)?,
        };
        Ok(Self {
            endpoint: endpoint.clone(),
            vantage,
            deadlines: access.deadlines,
            channel,
            inner,
            logged_in,
        })
    }

    /// The same client with a token that `voter` issues for `login`. A learner issues none, but accepts those of others.
    pub(crate) async fn with_token_of(&self, voter: &Self, login: &EtcdLogin) -> Option<Self> {
        let mut auth = voter.raw().auth_client();
        let issued = auth.authenticate(login.user.clone(), login.password.as_str().to_owned());
        let issued = voter.call("Authenticate", self.deadlines.read, issued).await.ok()?;
        let mut token: http::HeaderValue = issued.token().parse().ok()?;
        token.set_sensitive(true);
        let add_token = move |mut request: http::Request<tonic::body::Body>| {
            request.headers_mut().insert("token", token.clone());
            request
        };
        let service = self.channel().map_request(add_token).map_err(tower::BoxError::from);
        let channel = etcd_client::Channel::Custom(BoxCloneSyncService::new(service));
        let inner = etcd_client::Client::from_channel(channel, None).await.ok()?;
        Some(Self { inner, logged_in: true, ..self.clone() })
    }

    /// The member's endpoint.
    pub fn endpoint(&self) -> &Endpoint {
        &self.endpoint
    }

    /// The vantage point of the connection.
    pub fn vantage(&self) -> &str {
        &self.vantage
    }

    /// Whether requests have an authentication token.
    pub fn logged_in(&self) -> bool {
        self.logged_in
    }

    pub(crate) fn deadlines(&self) -> Deadlines {
        self.deadlines
    }

    pub(crate) fn raw(&self) -> etcd_client::Client {
        self.inner.clone()
    }

    pub(crate) fn channel(&self) -> Channel {
        self.channel.clone()
    }

    /// Runs one request with a timeout, and classifies its error.
    pub(crate) async fn call<T>(
        &self,
        call: &'static str,
        deadline: Duration,
        request: impl Future<Output = Result<T, etcd_client::Error>>,
    ) -> Result<T, EtcdError> {
        tracing::debug!(call, endpoint = %self.endpoint, "asking a member");
        match tokio::time::timeout(deadline, request).await {
            Ok(Ok(answer)) => Ok(answer),
            Ok(Err(error)) => Err(EtcdError::from_client(call, self.endpoint.address(), &error)),
            Err(_elapsed) => Err(EtcdError::Unknown { call, why: format!("no answer within {deadline:?}") }),
        }
    }
}

/// Creates a channel that uses the existing connection first, and opens later ones in the same way.
fn channel(
    endpoint: &Endpoint,
    access: &Access,
    dialer: Arc<dyn Dialer>,
    first: BoxStream,
) -> Result<Channel, EtcdError> {
    // The scheme `http` prevents tonic from adding a second layer of TLS. But members must see `https`, because gRPC-Go
    // uses the client certificate of a request only then.
    let uri = |text: String| -> Result<Uri, EtcdError> {
        text.parse().map_err(|error| EtcdError::Local(format!("invalid URL `{text}`: {error}")))
    };
    let plain = uri(format!("http://{}", endpoint.address()))?;
    let origin = uri(endpoint.to_string())?;
    let first = Arc::new(Mutex::new(Some(first)));
    let (endpoint, identity, deadline) =
        (endpoint.clone(), access.identity.clone(), access.deadlines.connect);
    let connector = service_fn(move |_: Uri| {
        let ready = first.lock().expect("no holder of this lock panics").take();
        let (endpoint, identity, dialer) = (endpoint.clone(), identity.clone(), Arc::clone(&dialer));
        async move {
            match ready {
                Some(stream) => Ok(TokioIo::new(stream)),
                None => open(&*dialer, &endpoint, identity.as_ref(), Protocol::Grpc, deadline)
                    .await
                    .map(TokioIo::new),
            }
        }
    });
    Ok(Channel::builder(plain).origin(origin).connect_with_connector_lazy(connector))
}
