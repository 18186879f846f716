//! Whether the clients of a Service reach a pod, and what follows from that.

use std::time::Duration;

use crate::{Definition, Pod, Result, Set, items, text};

/// Why a pod is not ready.
#[derive(Debug, Clone)]
pub struct Unready {
    /// The last warning of Kubernetes.
    pub why: String,
    /// How long after its start its probes may first succeed.
    pub delay: Duration,
}

impl Set {
    /// `None` if the pod in which a member runs is ready.
    pub async fn readiness(&self, name: &str) -> Result<Option<Unready>> {
        let Some(pod) = self.running(name).await? else {
            return Ok(Some(Unready { why: "it does not exist".to_owned(), delay: Duration::ZERO }));
        };
        Ok(self.readiness_of(&pod).await)
    }

    pub(crate) async fn readiness_of(&self, pod: &Pod) -> Option<Unready> {
        if pod.is_ready() {
            return None;
        }

        let probes = items(&pod.json["spec"]["containers"])
            .iter()
            .flat_map(|it| [&it["startupProbe"], &it["readinessProbe"]]);
        let seconds = probes.flat_map(|probe| [&probe["initialDelaySeconds"], &probe["periodSeconds"]]);
        let delay = Duration::from_secs(seconds.filter_map(serde_json::Value::as_u64).sum());
        let why = self.warnings(pod).await.into_iter().max_by_key(|warning| warning.contains("probe"));
        Some(Unready {
            why: why.unwrap_or_else(|| "no event of a failed probe can be seen".to_owned()),
            delay,
        })
    }

    /// What to do if the node of a member is lost, after a full stop. That discards its volume, so it is empty unless
    /// Kubernetes has given the pod up, and a majority of the pods is ready.
    pub(crate) async fn if_node_is_lost(&self, member: &Definition) -> String {
        let replicas: Vec<String> = self.replicas().into_iter().map(|(_, name)| name).collect();
        let pods = self.pods().await.unwrap_or_default();
        match member.claims() {
            Some(claims) if is_dispensable(member.pod.name(), &replicas, &pods) => format!(
                ". Start its node first. If that is lost for good, and the volume with it, let Kubernetes create both anew: \
                 kubectl -n {} delete --force --wait=false pvc/{} pod/{}",
                text(&member.pod.json["metadata"]["namespace"]),
                claims.join(" pvc/"),
                member.pod.name()
            ),
            _ => String::new(),
        }
    }
}

fn is_dispensable(name: &str, replicas: &[String], pods: &[Pod]) -> bool {
    let is_ready = |name: &str| pods.iter().any(|pod| pod.name() == name && pod.is_ready());
    !is_ready(name) && replicas.iter().filter(|other| is_ready(other)).count() > replicas.len() / 2
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn volume_may_go_only_if_its_pod_is_not_ready_and_a_majority_is() {
        let may_go = |ready: &[&str]| {
            let status = json!({"conditions": [{"type": "Ready", "status": "True"}]});
            let pod =
                |name| Pod { json: json!({"metadata": {"name": name}, "status": status}), wanted: None };
            is_dispensable(
                "a",
                &["a", "b", "c"].map(str::to_owned),
                &ready.iter().map(pod).collect::<Vec<_>>(),
            )
        };
        assert!(may_go(&["b", "c"]));
        assert!(!may_go(&["a", "b", "c"]));
        assert!(!may_go(&["b", "stand-in"]));
        assert!(!may_go(&[]));
    }
}
