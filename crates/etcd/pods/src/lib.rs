//! Members of etcd that are the pods of a StatefulSet, with nothing but a kubeconfig.
//!
//! [`Set`] is the StatefulSet. Its pods give the settings and credentials of their members ([`Definition`]), their state
//! ([`Pod`]), and connections to their ports. To change a member's files, its pod is held, and the helper runs in a stand-in
//! pod that mounts the same claims.
//!
//! **Invariants.** The StatefulSet is never written. Looking sends only GET requests. No value of a Secret is in an error.
//!
//! Not here: whether a member may stop (`quorate_planner`), and the files on a volume (`crates/etcd/member/src/volume.rs`).

mod api;
mod definition;
mod forward;
mod hold;
mod pod;
mod readiness;
mod report;
mod set;
mod stand_in;
#[cfg(test)]
mod tests;
pub mod way_back;

pub use definition::Definition;
pub use pod::Pod;
pub use readiness::Unready;
pub use set::Set;
pub use stand_in::SCRATCH;

use serde_json::Value as Json;

/// Why a request about pods has failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// kubectl does not start, or does not reach the API server.
    #[error("kubectl does not reach Kubernetes: {0}")]
    NoServer(String),
    /// The user's Role lacks a rule.
    #[error("the right to {verb} {resource} in the namespace {namespace} is missing")]
    Forbidden {
        /// Such as `get`.
        verb: &'static str,
        /// Such as `pods/log`.
        resource: String,
        /// The namespace.
        namespace: String,
    },
    /// The API server has refused a request with this status.
    #[error("{1}")]
    Refused(u16, String),
    /// The API server answers, but gets no connection to a pod from its node.
    #[error("{0}")]
    NotForwarded(String),
    /// Nothing listens at a port of a pod.
    #[error("connection refused")]
    Closed,
    /// Any other cause, as a sentence.
    #[error("{0}")]
    Failed(String),
}

type Result<T> = std::result::Result<T, Error>;

/// Whether a text can be the name of a namespace, a StatefulSet or a pod. Any other could change the path of a request.
pub fn is_name(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_alphanumeric())
        && text.len() <= 253
        && text.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || "-.".contains(c))
}

fn items(list: &Json) -> &[Json] {
    list.as_array().map_or(&[], Vec::as_slice)
}

fn text(value: &Json) -> &str {
    value.as_str().unwrap_or_default()
}

/// Text from the cluster as a part of one line.
fn one_line(text: &str) -> String {
    text.trim().chars().take(400).map(|c| if c.is_control() { ' ' } else { c }).collect()
}
