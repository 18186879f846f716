//! Tries the JSON gateway of a member. The gateway is a client of its own member, and logs in with that member's certificate.

use crate::client::Access;
use crate::dial::Protocol;
use crate::endpoint::Endpoint;
use crate::error::EtcdError;
use crate::observation::one_line;
use crate::peer_http;

/// Counts the keys with the name NUL, without a quorum.
const READ: &str = r#"{"key": "AA==", "count_only": true, "serializable": true}"#;

/// Sends a read. A refusal of the user is no error: only clients of the gateway have a login for it.
pub async fn try_read(endpoint: &Endpoint, access: &Access) -> Result<(), EtcdError> {
    let (stream, _dialer) = access.open(endpoint, Protocol::Http).await?;
    let (answer, _connection) =
        peer_http::first_request(stream, endpoint, access, "/v3/kv/range", Some(READ)).await?;
    if matches!(answer.status, 200 | 400 | 401 | 403) {
        return Ok(());
    }

    let json: serde_json::Value = serde_json::from_slice(&answer.body).unwrap_or_default();
    let text = String::from_utf8_lossy(&answer.body);
    let words = one_line(json["message"].as_str().unwrap_or(text.trim()));
    Err(EtcdError::Protocol {
        address: endpoint.address().clone(),
        why: format!("HTTP status {}: {words}", answer.status),
    })
}
