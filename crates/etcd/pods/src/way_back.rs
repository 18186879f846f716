//! The way back for a pod whose StatefulSet has changed since it was created: a substitute with its former definition.
//!
//! Not here: a change of a `ConfigMap` or a `Secret`, whose former content Kubernetes does not keep.

use std::time::Duration;

use crate::{Pod, Result, Set, items};

/// A pod that a restart would change.
pub struct Former {
    pod: Pod,
    /// To the pod that the StatefulSet would create.
    pub differences: Vec<String>,
    /// The same image runs afterwards. Another release may change the data.
    pub can_return: bool,
}

impl Set {
    /// `None` if the pod is as the StatefulSet would create it.
    pub async fn former(&self, name: &str) -> Result<Option<Former>> {
        let wanted = &self.json["status"]["updateRevision"];
        let is_older = |pod: &Pod| pod.json["metadata"]["labels"]["controller-revision-hash"] != *wanted;
        let Some(pod) = self.running(name).await?.filter(|pod| wanted.is_string() && is_older(pod)) else {
            return Ok(None);
        };

        let next = self.planned(name);
        let can_return = pod.container()["image"] == next.container()["image"];
        let (now, then) = (self.definition_of(pod.clone()).await, self.definition_of(next).await);
        let mut differences = quorate_settings::differences(now.start.settings(), then.start.settings());
        // the next pod has no address yet
        differences.retain(|line| !line.starts_with("initial-cluster") && !line.contains('$'));
        if differences.is_empty() {
            differences.push("its StatefulSet is newer than its pod".to_owned());
        }
        Ok(Some(Former { pod, differences, can_return }))
    }

    /// Holds the new pod, and runs its member as before, until the pod is [started](Self::start).
    pub async fn go_back(&self, name: &str, former: &Former, limit: Duration) -> Result<()> {
        self.hold(name, false, limit).await?;

        let mut pod = self.planned(name);
        for part in ["containers", "initContainers", "volumes"] {
            pod.json["spec"][part] = items(&former.pod.json["spec"][part]).into();
        }
        pod.json["spec"]["securityContext"] = former.pod.json["spec"]["securityContext"].clone();
        self.create_substitute(pod, name).await
    }
}
