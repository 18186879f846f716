//! HTTP requests to the peer port, which is the only source of a member list while a member waits to join.
//!
//! In: a peer [`Endpoint`]. Out: the answer of `/members`. Only HTTP/1.1 is used, with one request for
//! each connection: over HTTP/2, the peer port sends incomplete answers.
//!
//! Not here: raft traffic, and anything that changes a cluster.

use std::io::Read as _;

use flate2::read::GzDecoder;
use serde::{Deserialize, Serialize};

use crate::client::Access;
use crate::dial::{BoxStream, Protocol};
use crate::endpoint::Endpoint;
use crate::error::EtcdError;
pub use crate::http::HttpAnswer;
use crate::http::{Connection, HttpError};
use crate::id::{ClusterId, MemberId};
use crate::observation::{ListedMember, one_line};

/// Maximum size of an answer in bytes. Those of etcd have a few kilobytes.
const LIMIT: usize = 1 << 20;

/// The answer of `/members`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct PeerMembers {
    /// The ID in the header `X-Etcd-Cluster-ID`.
    pub cluster: Option<ClusterId>,
    /// This member's list.
    pub members: Vec<ListedMember>,
}

/// Queries the member list at a peer URL. The peer port also answers while the client port does not.
pub async fn members(endpoint: &Endpoint, access: &Access) -> Result<PeerMembers, EtcdError> {
    /// etcd's JSON: IDs are 64-bit numbers, and empty fields are left out.
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Wire {
        id: u64,
        #[serde(default)]
        name: String,
        #[serde(default, rename = "peerURLs")]
        peer_urls: Vec<String>,
        #[serde(default, rename = "clientURLs")]
        client_urls: Vec<String>,
        #[serde(default)]
        is_learner: bool,
    }
    let answer = get(endpoint, access, "/members").await?;
    let cluster = answer.header("x-etcd-cluster-id").and_then(|text| text.parse().ok());
    let members = answer.json::<Vec<Wire>>(endpoint)?.into_iter().map(|wire| ListedMember {
        id: MemberId::new(wire.id),
        name: one_line(&wire.name),
        peer_urls: wire.peer_urls.iter().map(|url| one_line(url)).collect(),
        client_urls: wire.client_urls.iter().map(|url| one_line(url)).collect(),
        learner: wire.is_learner,
    });
    Ok(PeerMembers { cluster, members: members.collect() })
}

impl HttpAnswer {
    fn json<T: for<'de> Deserialize<'de>>(&self, endpoint: &Endpoint) -> Result<T, EtcdError> {
        let fail = |why| EtcdError::Protocol { address: endpoint.address().clone(), why };
        if self.status != 200 {
            return Err(fail(format!("HTTP status {}", self.status)));
        }
        serde_json::from_slice(&self.body).map_err(|error| fail(format!("invalid JSON: {error}")))
    }
}

/// Sends one `GET` request. This also works with client and metrics URLs (`/health`, `/readyz`).
pub async fn get(endpoint: &Endpoint, access: &Access, path: &str) -> Result<HttpAnswer, EtcdError> {
    Ok(open_with(endpoint, access, path).await?.0)
}

/// The same, and the connection stays open.
pub(crate) async fn open_with(
    endpoint: &Endpoint,
    access: &Access,
    path: &str,
) -> Result<(HttpAnswer, Connection), EtcdError> {
    let (stream, _dialer) = access.open(endpoint, Protocol::Http).await?;
    first_request(stream, endpoint, access, path, None).await
}

/// Sends a request on a connection that was just opened: `POST` with a body, and otherwise `GET`.
pub(crate) async fn first_request(
    stream: BoxStream,
    endpoint: &Endpoint,
    access: &Access,
    path: &str,
    body: Option<&str>,
) -> Result<(HttpAnswer, Connection), EtcdError> {
    let exchange = async {
        let mut connection = Connection::on(stream).await?;
        Ok::<_, HttpError>((ask(&mut connection, endpoint, path, body).await?, connection))
    };

    let address = endpoint.address().clone();
    let after = access.deadlines.status;
    let Ok(result) = tokio::time::timeout(after, exchange).await else {
        return Err(EtcdError::Silent { address, after });
    };

    // Members close without the TLS message `close_notify`. That is a short answer, and no fault of the network.
    result.map_err(|error| match error.source().and_then(|cause| cause.downcast_ref::<std::io::Error>()) {
        Some(cause) if cause.kind() != std::io::ErrorKind::UnexpectedEof => {
            EtcdError::Unreachable { address, why: cause.to_string() }
        }
        _ => EtcdError::Protocol { address, why: format!("no valid HTTP response: {error}") },
    })
}

pub(crate) async fn ask(
    connection: &mut Connection,
    endpoint: &Endpoint,
    path: &str,
    body: Option<&str>,
) -> Result<HttpAnswer, HttpError> {
    let request = if body.is_some() { hyper::Request::post(path) } else { hyper::Request::get(path) };
    let request = request
        .header("host", endpoint.address().to_string())
        .header("accept", "application/json")
        // Without it, the metrics need four more round trips.
        .header("accept-encoding", "gzip");
    let mut answer = connection.send(request.body(body.unwrap_or_default().to_owned())?, LIMIT).await?;

    if answer.header("content-encoding") == Some("gzip") {
        let packed = std::mem::take(&mut answer.body);
        if GzDecoder::new(&packed[..]).take(LIMIT as u64 + 1).read_to_end(&mut answer.body)? > LIMIT {
            return Err(format!("it has more than {LIMIT} bytes").into());
        }
    }
    Ok(answer)
}
