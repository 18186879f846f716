//! A StatefulSet, and what can be read about its pods.

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use base64::Engine as _;
use futures::future::join_all;
use quorate_connect::kubectl::KubectlOptions;
use serde_json::{Value as Json, json};

use crate::api::{self, Api};
use crate::definition::{self, Content, Contents};
use crate::stand_in::{self, StandIn};
use crate::{Definition, Error, Pod, Result, is_name, items, one_line, text};

/// One observation of a cluster makes many connections, and all of them use the same list of pods.
const FRESH: Duration = Duration::from_millis(300);
pub(crate) const PAUSE: Duration = Duration::from_millis(400);

/// A StatefulSet whose pods are members of etcd.
pub struct Set {
    pub(crate) api: Api,
    /// As it was when the run began.
    pub(crate) json: Json,
    listed: tokio::sync::Mutex<Option<(Instant, Arc<Vec<Pod>>)>>,
    contents: tokio::sync::Mutex<Contents>,
    pub(crate) memory: Arc<Mutex<Memory>>,
}

#[derive(Default)]
pub(crate) struct Memory {
    /// Containers, each with a port that has accepted a connection.
    pub(crate) open_ports: HashSet<(String, u16)>,
    /// By the names of the members' pods.
    pub(crate) stand_ins: HashMap<String, Arc<tokio::sync::Mutex<StandIn>>>,
}

fn is_rolling(set: &Json) -> bool {
    let strategy = &set["spec"]["updateStrategy"];
    strategy["type"] != "OnDelete"
        && strategy["rollingUpdate"]["partition"].as_u64().unwrap_or(0) == 0
        && set["status"]["currentRevision"] != set["status"]["updateRevision"]
}

impl Set {
    /// The context that kubectl uses with these options.
    pub async fn context(options: &KubectlOptions) -> Option<String> {
        api::setting(options, "{.current-context}").await
    }

    /// Reads a StatefulSet in the namespace of these options.
    pub async fn open(options: &KubectlOptions, name: &str) -> Result<Self> {
        if !is_name(name) {
            return Err(Error::Failed(format!("`{}` is not the name of a StatefulSet", one_line(name))));
        }
        let api = Api::start(options).await?;
        let Some(json) = api.get(&format!("statefulsets/{name}")).await? else {
            let all = api.get("statefulsets").await.ok().flatten().unwrap_or_default();
            let names: Vec<&str> =
                items(&all["items"]).iter().map(|it| text(&it["metadata"]["name"])).collect();
            let others =
                if names.is_empty() { String::new() } else { format!(", only {}", names.join(", ")) };
            return Err(Error::Failed(format!(
                "the namespace {} has no StatefulSet {name}{others}",
                api.namespace
            )));
        };
        Ok(Self { api, json, listed: None.into(), contents: Contents::new().into(), memory: Arc::default() })
    }

    pub(crate) fn memory(&self) -> MutexGuard<'_, Memory> {
        self.memory.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Its name.
    pub fn name(&self) -> &str {
        text(&self.json["metadata"]["name"])
    }

    /// Its namespace.
    pub fn namespace(&self) -> &str {
        &self.api.namespace
    }

    /// The words that run kubectl in its namespace.
    pub fn kubectl(&self) -> Vec<String> {
        self.api.options.command(&[])
    }

    /// The numbers and the names of the pods that it should have.
    pub fn replicas(&self) -> Vec<(u64, String)> {
        let first = self.json["spec"]["ordinals"]["start"].as_u64().unwrap_or(0);
        let numbers = first..first + self.json["spec"]["replicas"].as_u64().unwrap_or(1).min(1000);
        numbers.map(|number| (number, format!("{}-{number}", self.name()))).collect()
    }

    /// The object that controls it, such as `EtcdCluster main`.
    pub fn owner(&self) -> Option<String> {
        let owner =
            items(&self.json["metadata"]["ownerReferences"]).iter().find(|it| it["controller"] == true)?;
        Some(one_line(&format!("{} {}", text(&owner["kind"]), text(&owner["name"]))))
    }

    /// Whether Kubernetes is replacing its pods now, after a change of their template.
    pub async fn is_rolling(&self) -> bool {
        let now = self.api.get(&format!("statefulsets/{}", self.name())).await;
        now.ok().flatten().is_some_and(|set| is_rolling(&set))
    }

    pub(crate) fn as_pod(&self, json: Json) -> Pod {
        Pod { json, wanted: self.api.options.container.clone() }
    }

    /// The pods that have its labels.
    pub(crate) async fn pods(&self) -> Result<Arc<Vec<Pod>>> {
        let mut listed = self.listed.lock().await;
        if let Some((_, pods)) = listed.as_ref().filter(|(at, _)| at.elapsed() < FRESH) {
            return Ok(pods.clone());
        }
        let labels = self.json["spec"]["selector"]["matchLabels"].as_object().into_iter().flatten();
        let labels: Vec<String> = labels.map(|(name, value)| format!("{name}%3D{}", text(value))).collect();
        let all =
            self.api.get(&format!("pods?labelSelector={}", labels.join(","))).await?.unwrap_or_default();
        let pods =
            Arc::new(items(&all["items"]).iter().map(|it| self.as_pod(it.clone())).collect::<Vec<_>>());
        *listed = Some((Instant::now(), pods.clone()));
        Ok(pods)
    }

    /// Any pod as it is now.
    pub(crate) async fn pod(&self, name: &str) -> Result<Option<Pod>> {
        if !is_name(name) {
            return Err(Error::Failed(format!("`{}` is not the name of a pod", one_line(name))));
        }
        *self.listed.lock().await = None;
        Ok(self.api.get(&format!("pods/{name}")).await?.map(|json| self.as_pod(json)))
    }

    /// The pod in which the member of a pod runs: that one, or the one that runs it meanwhile.
    pub async fn running(&self, name: &str) -> Result<Option<Pod>> {
        let (pods, substitute) = (self.pods().await?, stand_in::substitute(name));
        let find = |name: &str| pods.iter().find(|pod| pod.name() == name).cloned();
        Ok(find(&substitute).or_else(|| find(name)))
    }

    /// A pod as the StatefulSet would create it.
    pub(crate) fn planned(&self, name: &str) -> Pod {
        let mut pod = self.json["spec"]["template"].clone();
        (pod["apiVersion"], pod["kind"]) = ("v1".into(), "Pod".into());
        (pod["metadata"]["name"], pod["metadata"]["namespace"]) = (name.into(), self.namespace().into());
        pod["metadata"]["labels"]["statefulset.kubernetes.io/pod-name"] = name.into();
        pod["metadata"]["labels"]["apps.kubernetes.io/pod-index"] = name.rsplit('-').next().into();
        (pod["spec"]["hostname"], pod["spec"]["subdomain"]) =
            (name.into(), self.json["spec"]["serviceName"].clone());
        let claims =
            items(&self.json["spec"]["volumeClaimTemplates"]).iter().map(|it| text(&it["metadata"]["name"]));
        let mut volumes: Vec<Json> =
            claims.map(|claim| json!({"name": claim, "persistentVolumeClaim": {"claimName": format!("{claim}-{name}")}})).collect();
        for volume in items(&pod["spec"]["volumes"]) {
            if volumes.iter().all(|other| other["name"] != volume["name"]) {
                volumes.push(volume.clone());
            }
        }
        pod["spec"]["volumes"] = volumes.into();
        self.as_pod(pod)
    }

    /// The member of a pod, by that pod or else by the template.
    pub async fn definition(&self, name: &str) -> Result<Definition> {
        let pod = self.pods().await?.iter().find(|pod| pod.name() == name).cloned();
        Ok(self.definition_of(pod.unwrap_or_else(|| self.planned(name))).await)
    }

    pub(crate) async fn definition_of(&self, pod: Pod) -> Definition {
        let (mut known, used) = (self.contents.lock().await, definition::used_by(&pod));
        let read = async |resource: &String| (resource.clone(), self.content(resource).await);
        let new = join_all(used.iter().filter(|resource| !known.contains_key(*resource)).map(read)).await;
        known.extend(new);
        let contents = known.iter().filter(|(resource, _)| used.contains(*resource));
        Definition::new(pod, contents.map(|(resource, it)| (resource.clone(), it.clone())).collect())
    }

    async fn content(&self, resource: &str) -> Result<Content> {
        let object = self.api.get(resource).await?.unwrap_or_default();
        let decode = |(key, value): (&String, &Json)| {
            let bytes = if resource.starts_with("secrets/") {
                base64::engine::general_purpose::STANDARD.decode(text(value)).ok()?
            } else {
                text(value).into()
            };
            Some((key.clone(), bytes.into()))
        };
        Ok(object["data"].as_object().into_iter().flatten().filter_map(decode).collect())
    }

    /// The end of the log of a pod's container, or of the one before it.
    pub(crate) async fn log(&self, pod: &Pod, previous: bool) -> Result<String> {
        let container = text(&pod.container()["name"]);
        let resource =
            format!("pods/{}/log?container={container}&tailLines=200&previous={previous}", pod.name());
        Ok(String::from_utf8_lossy(&self.api.send("GET", &resource, &Json::Null).await?).into_owned())
    }

    /// The warnings among the events of a pod, if the user may read those.
    pub(crate) async fn warnings(&self, pod: &Pod) -> Vec<String> {
        let resource =
            format!("events?fieldSelector=type%3DWarning,involvedObject.uid%3D{}", text(pod.uid()));
        let events = self.api.get(&resource).await.ok().flatten().unwrap_or_default();
        items(&events["items"]).iter().map(|event| one_line(text(&event["message"]))).collect()
    }

    /// The pod before this one that is not ready, if the StatefulSet creates its pods in order.
    pub(crate) async fn blocker(&self, name: &str) -> Result<Option<(String, Option<Pod>)>> {
        if self.json["spec"]["podManagementPolicy"] == "Parallel" {
            return Ok(None);
        }
        let pods = self.pods().await?;
        let before = self.replicas().into_iter().map(|(_, name)| name).take_while(|other| other != name);
        let mut before =
            before.map(|other| (other.clone(), pods.iter().find(|pod| pod.name() == other).cloned()));
        Ok(before.find(|(_, pod)| !pod.as_ref().is_some_and(Pod::is_ready)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_rollout_that_goes_on_by_itself_counts() {
        let rolls = |strategy: Json, wanted: &str| {
            let status = json!({"currentRevision": "old", "updateRevision": wanted});
            is_rolling(&json!({"spec": {"updateStrategy": strategy}, "status": status}))
        };
        let from =
            |partition: u64| json!({"type": "RollingUpdate", "rollingUpdate": {"partition": partition}});
        assert!(rolls(from(0), "new"));
        assert!(!rolls(from(0), "old"));
        assert!(!rolls(from(2), "new"));
        assert!(!rolls(json!({"type": "OnDelete"}), "new"));
    }
}
