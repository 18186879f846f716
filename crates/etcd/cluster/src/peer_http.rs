//! HTTP requests to the peer port, which is the only source of a member list while a member waits to join.
//!
//! In: a peer [`Endpoint`]. Out: the answer of `/members`. Only HTTP/1.1 is used, with one request for
//! each connection: over HTTP/2, the peer port sends incomplete answers.
//!
//! Not here: raft traffic, and anything that changes a cluster.

use serde::{Deserialize, Serialize};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::client::Access;
use crate::dial::{BoxStream, Protocol};
use crate::endpoint::Endpoint;
use crate::error::EtcdError;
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

/// A complete HTTP response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HttpAnswer {
    /// Status code.
    pub status: u16,
    headers: Vec<(String, String)>,
    /// The decoded body.
    pub body: Vec<u8>,
}

impl HttpAnswer {
    /// Returns the value of a header. Upper and lower case do not matter in its name.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.iter().find(|(key, _)| key.eq_ignore_ascii_case(name)).map(|(_, value)| value.as_str())
    }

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
    let (mut stream, _dialer) = access.open(endpoint, Protocol::Http).await?;
    send_request(&mut stream, endpoint, access, &request(endpoint, path, "close")).await
}

/// Formats a `GET` request. `connection` is the value of this header: `close` or `keep-alive`.
pub(crate) fn request(endpoint: &Endpoint, path: &str, connection: &str) -> String {
    let address = endpoint.address();
    format!(
        "GET {path} HTTP/1.1\r\nHost: {address}\r\nAccept: application/json\r\nConnection: {connection}\r\n\r\n"
    )
}

/// Sends a request on an open connection, and reads the response.
pub(crate) async fn send_request(
    stream: &mut BoxStream,
    endpoint: &Endpoint,
    access: &Access,
    request: &str,
) -> Result<HttpAnswer, EtcdError> {
    let address = endpoint.address();
    // Members often keep the connection open despite `Connection: close`, so the length of the response decides when it
    // is complete.
    let exchange = async {
        stream.write_all(request.as_bytes()).await?;
        stream.flush().await?;
        let mut bytes = Vec::new();
        loop {
            // Members close without the TLS message `close_notify`, which is reported as an error. The length shows
            // whether the response is complete.
            let ended = match stream.read_buf(&mut bytes).await {
                Ok(count) => count == 0,
                Err(error) if error.kind() == std::io::ErrorKind::UnexpectedEof => true,
                Err(error) => return Err(error),
            };
            match parse(&bytes) {
                Ok(Parsed::Complete(answer)) => return Ok(Ok(answer)),
                Ok(Parsed::CompleteIfClosed(answer)) if ended => return Ok(Ok(answer)),
                Err(why) => return Ok(Err(why)),
                Ok(_) if ended => return Ok(Err(ResponseError::EndedEarly)),
                Ok(_) if bytes.len() > LIMIT => return Ok(Err(ResponseError::TooLong)),
                Ok(_) => {}
            }
        }
    };
    match tokio::time::timeout(access.deadlines.status, exchange).await {
        Err(_elapsed) => Err(EtcdError::Silent { address: address.clone(), after: access.deadlines.status }),
        Ok(Err(error)) => Err(EtcdError::Unreachable { address: address.clone(), why: error.to_string() }),
        Ok(Ok(Err(why))) => Err(EtcdError::Protocol { address: address.clone(), why: why.to_string() }),
        Ok(Ok(Ok(answer))) => Ok(answer),
    }
}

/// Why bytes are not an HTTP response.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
enum ResponseError {
    #[error("not an HTTP/1.1 response")]
    NotHttp,
    #[error("the HTTP headers are not valid UTF-8")]
    Headers,
    #[error("Content-Length is not a number")]
    Length,
    #[error("a chunk of the HTTP response has no valid size")]
    ChunkSize,
    #[error("the HTTP response ended early")]
    EndedEarly,
    #[error("the HTTP response is too long")]
    TooLong,
}

/// Whether a response is complete.
#[derive(Debug, PartialEq, Eq)]
enum Parsed {
    /// The response is complete.
    Complete(HttpAnswer),
    /// The response has no length, so it is complete if the connection is closed now.
    CompleteIfClosed(HttpAnswer),
    /// More data must follow.
    Incomplete,
}

fn parse(bytes: &[u8]) -> Result<Parsed, ResponseError> {
    let Some(end) = bytes.windows(4).position(|window| window == b"\r\n\r\n") else {
        return Ok(Parsed::Incomplete);
    };
    let head = std::str::from_utf8(&bytes[..end]).map_err(|_| ResponseError::Headers)?;
    let body = &bytes[end + 4..];
    let mut lines = head.split("\r\n");
    let status_line = lines.next().unwrap_or_default();
    let status = status_line
        .strip_prefix("HTTP/1.")
        .and_then(|rest| rest.split(' ').nth(1))
        .and_then(|code| code.parse().ok())
        .ok_or(ResponseError::NotHttp)?;
    let headers: Vec<_> = lines
        .filter_map(|line| line.split_once(':'))
        .map(|(key, value)| (key.trim().to_owned(), value.trim().to_owned()))
        .collect();
    let answer = HttpAnswer { status, headers, body: Vec::new() };
    if answer.header("transfer-encoding").is_some_and(|value| value.eq_ignore_ascii_case("chunked")) {
        return Ok(
            unchunk(body)?.map_or(Parsed::Incomplete, |body| Parsed::Complete(HttpAnswer { body, ..answer }))
        );
    }
    if let Some(length) = answer.header("content-length") {
        let length: usize = length.parse().map_err(|_| ResponseError::Length)?;
        return Ok(match body.get(..length) {
            Some(body) => Parsed::Complete(HttpAnswer { body: body.to_vec(), ..answer }),
            None => Parsed::Incomplete,
        });
    }
    Ok(Parsed::CompleteIfClosed(HttpAnswer { body: body.to_vec(), ..answer }))
}

/// Returns the decoded body, or `None` if the last chunk has not arrived.
fn unchunk(mut bytes: &[u8]) -> Result<Option<Vec<u8>>, ResponseError> {
    let mut body = Vec::new();
    loop {
        let Some(line) = bytes.windows(2).position(|window| window == b"\r\n") else { return Ok(None) };
        let size = std::str::from_utf8(&bytes[..line])
            .ok()
            .and_then(|text| {
                usize::from_str_radix(text.split(';').next().unwrap_or_default().trim(), 16).ok()
            })
            .ok_or(ResponseError::ChunkSize)?;
        bytes = &bytes[line + 2..];
        if size == 0 {
            return Ok(Some(body));
        }
        let Some(chunk) = bytes.get(..size) else { return Ok(None) };
        body.extend_from_slice(chunk);
        match size.checked_add(2).and_then(|next| bytes.get(next..)) {
            Some(rest) => bytes = rest,
            None => return Ok(None),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// Status and body; `None` if more data must follow; or the error.
    type Outcome = Result<Option<(u16, &'static str)>, ResponseError>;

    #[rustfmt::skip] // read in columns
    const CASES: &[(&str, Outcome)] = &[
        ("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}",                Ok(Some((200, "{}")))),
        ("HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\n{}trailing",        Ok(Some((200, "{}")))),
        ("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\n{\r\n1;x=y\r\n}\r\n0\r\n\r\n", Ok(Some((200, "{}")))),
        ("HTTP/1.0 404 Not Found\r\n\r\nnope",                            Ok(Some((404, "nope")))),
        ("HTTP/1.1 200 OK\r\nContent-Length: 20\r\n\r\n{}",               Ok(None)),
        ("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nff\r\n{}", Ok(None)),
        ("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n{}", Err(ResponseError::ChunkSize)),
        ("HTTP/1.1 200 OK\r\n",                                           Ok(None)),
        ("SSH-2.0-x\r\n\r\n",                                             Err(ResponseError::NotHttp)),
    ];

    #[test]
    fn answers() {
        for (text, expected) in CASES {
            let seen = match parse(text.as_bytes()) {
                Ok(Parsed::Complete(answer) | Parsed::CompleteIfClosed(answer)) => Ok(Some(answer)),
                Ok(Parsed::Incomplete) => Ok(None),
                Err(why) => Err(why),
            };
            match (seen, expected) {
                (Ok(seen), Ok(expected)) => {
                    let seen = seen.map(|answer| (answer.status, String::from_utf8(answer.body).unwrap()));
                    assert_eq!(seen, expected.map(|(status, body)| (status, body.to_owned())), "{text:?}");
                }
                (Err(why), Err(expected)) => assert_eq!(why, *expected, "{text:?}"),
                (seen, _) => panic!("{text:?}: {seen:?}"),
            }
        }
    }

    proptest! {
        #[test]
        fn parsing_never_panics(bytes in proptest::collection::vec(any::<u8>(), 0..200), chunked in any::<bool>()) {
            let head: &[u8] = if chunked { b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n" } else { b"" };
            let _parsed = parse(&[head, &bytes].concat());
        }
    }
}
