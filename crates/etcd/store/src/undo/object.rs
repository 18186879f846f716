//! The few fields of an object of Kubernetes that undo needs. Built-in kinds are stored as protobuf, others as JSON.

use prost::Message;
use serde::Deserialize;

/// The first bytes of a value in protobuf.
const MAGIC: &[u8] = b"k8s\0";

#[derive(Message)]
struct Envelope {
    #[prost(message, required, tag = "2")]
    object: Head,
}

#[derive(Message, Deserialize)]
struct Head {
    #[prost(message, required, tag = "1")]
    metadata: Metadata,
}

/// The second field of a message: the object in its envelope, and then its `spec`.
#[derive(Message)]
struct Second {
    #[prost(bytes = "vec", tag = "2")]
    bytes: Vec<u8>,
}

#[derive(Message, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Metadata {
    #[prost(string, tag = "5")]
    pub(crate) uid: String,
    #[prost(message, optional, tag = "9")]
    pub(crate) deletion_timestamp: Option<Time>,
    #[prost(message, repeated, tag = "13")]
    pub(crate) owner_references: Vec<Reference>,
}

#[derive(Message, Deserialize)]
#[serde(from = "String")]
pub(crate) struct Time {
    #[prost(int64, tag = "1")]
    pub(crate) seconds: i64,
}

impl From<String> for Time {
    fn from(text: String) -> Self {
        Self { seconds: text.parse().map_or(0, jiff::Timestamp::as_second) }
    }
}

/// An owner, or the claim of a volume.
#[derive(Message, Deserialize)]
pub(crate) struct Reference {
    #[prost(string, tag = "4")]
    pub(crate) uid: String,
}

#[derive(Message, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Claim {
    #[prost(string, tag = "3")]
    pub(crate) volume_name: String,
}

#[derive(Message, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Volume {
    #[prost(message, optional, tag = "4")]
    pub(crate) claim_ref: Option<Reference>,
}

#[derive(Message, Deserialize)]
#[serde(default)]
pub(crate) struct Service {
    #[prost(message, repeated, tag = "1")]
    ports: Vec<Port>,
    #[prost(string, repeated, tag = "18")]
    #[serde(rename = "clusterIPs")]
    pub(crate) addresses: Vec<String>,
}

#[derive(Message, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Port {
    #[prost(int32, tag = "5")]
    node_port: i32,
}

impl Service {
    /// What no other Service may have.
    pub(crate) fn allocations(&self) -> impl Iterator<Item = String> {
        let addresses = self
            .addresses
            .iter()
            .filter(|address| *address != "None")
            .map(|address| format!("address {address}"));
        addresses.chain(
            self.ports
                .iter()
                .filter(|port| port.node_port != 0)
                .map(|port| format!("node port {}", port.node_port)),
        )
    }
}

impl Metadata {
    /// All fields are empty if the value is encrypted.
    pub(crate) fn of(value: &[u8]) -> Self {
        let head = match value.strip_prefix(MAGIC) {
            Some(message) => Envelope::decode(message).ok().map(|envelope| envelope.object),
            None => serde_json::from_slice(value).ok(),
        };
        head.unwrap_or_default().metadata
    }

    /// Whether Kubernetes is deleting the object.
    pub(crate) fn is_marked(&self) -> bool {
        self.deletion_timestamp.is_some()
    }
}

/// The `spec` of an object; empty if the value is encrypted.
pub(crate) fn spec<T: Message + Default + serde::de::DeserializeOwned>(value: &[u8]) -> T {
    let read = || match value.strip_prefix(MAGIC) {
        Some(message) => T::decode(&*Second::decode(&*Second::decode(message).ok()?.bytes).ok()?.bytes).ok(),
        None => T::deserialize(serde_json::from_slice::<serde_json::Value>(value).ok()?.get("spec")?).ok(),
    };
    read().unwrap_or_default()
}
