//! The pods that Quorate creates beside those of a StatefulSet.
//!
//! A *stand-in* has the image, the user and the claims of a member's pod, and runs only the helper. It has none of the
//! labels, probes and hooks, so no Service and no controller knows it. A *substitute* runs the member itself, under its
//! own host name, while the StatefulSet cannot create its pod.
//!
//! **Invariant:** both get no more privileges than the member's pod has.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use base64::Engine as _;
use futures::future::join_all;
use quorate_connect::Link;
use serde_json::{Value as Json, json};

use crate::set::PAUSE;
use crate::{Definition, Error, Result, Set, items, text};

/// The directory of a stand-in for temporary files.
pub const SCRATCH: &str = "/quorate-scratch";
const FOLDER: &str = "/quorate";
pub(crate) const LOADER: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/loader"));
/// The annotation with all that a stand-in must have in common with the one that is needed.
const MADE_FOR: &str = "quorate/made-for";
/// One that a killed run has left keeps its claims in use, so it ends after so many seconds.
const LIFETIME: u64 = 6 * 3600;
/// The time for its start. Its volume may have to be attached, and its image pulled.
const FOR_START: Duration = Duration::from_mins(2);

/// The stand-in of one member in this run.
#[derive(Default)]
pub(crate) struct StandIn {
    link: Option<Arc<Link>>,
    /// Another run may use one that this run has only found.
    is_own: bool,
    /// Nobody waits twice for one that has not started.
    failure: Option<Error>,
}

pub(crate) fn substitute(pod: &str) -> String {
    format!("{pod}-substitute")
}

fn name_for(pod: &str) -> String {
    format!("{pod}-stand-in")
}

impl Set {
    fn loader_name(&self) -> String {
        format!("{}-quorate-loader", self.name())
    }

    /// The metadata of an object that Kubernetes deletes with the StatefulSet.
    fn metadata(&self, name: &str) -> Json {
        let owner = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "name": self.name(), "uid": self.json["metadata"]["uid"]});
        json!({"name": name, "ownerReferences": [owner]})
    }

    /// The helper in the stand-in of a member, if this run has started it.
    pub async fn opened(&self, name: &str) -> Option<Arc<Link>> {
        let stand_in = self.memory().stand_ins.get(name).cloned()?;
        stand_in.lock().await.link.clone().filter(|link| !link.is_dead())
    }

    /// Whether the StatefulSet has not created the claim with a member's data yet.
    pub async fn lacks_claim(&self, name: &str) -> Result<bool> {
        let member = self.definition(name).await?;
        match member.claims().filter(|_| member.pod.uid().is_null()) {
            Some(claims) => {
                Ok(self.api.get(&format!("persistentvolumeclaims/{}", claims[0])).await?.is_none())
            }
            None => Ok(false),
        }
    }

    /// The helper in the stand-in of a member, which is created if need be.
    pub async fn stand_in(&self, name: &str) -> Result<Arc<Link>> {
        let stand_in = self.memory().stand_ins.entry(name.to_owned()).or_default().clone();
        let mut stand_in = stand_in.lock().await;
        if let Some(link) = stand_in.link.clone().filter(|link| !link.is_dead()) {
            return Ok(link);
        } else if let Some(error) = &stand_in.failure {
            return Err(error.clone());
        }
        let started = async {
            self.create_stand_in(name, &mut stand_in.is_own).await?;
            let link = self
                .api
                .options
                .through_loader(&name_for(name), "quorate", &format!("{FOLDER}/loader"))
                .await;
            link.map(Arc::new).map_err(|error| self.exec_error(&error.message))
        };
        let started = started.await;
        (stand_in.link, stand_in.failure) = (started.clone().ok(), started.clone().err());
        started
    }

    async fn create_stand_in(&self, name: &str, is_own: &mut bool) -> Result<()> {
        let member = self.definition(name).await?;
        if let Some(why) = member.pod.obstacle().filter(|_| member.pod.node().is_empty()) {
            return Err(Error::Failed(why + &self.if_node_is_lost(&member).await));
        }
        let mut wanted = manifest(&member, &self.loader_name())?;
        let (own, made_for) = (name_for(name), wanted["spec"].to_string());
        wanted["metadata"] = self.metadata(&own);
        wanted["metadata"]["annotations"] =
            json!({MADE_FOR: made_for, "sidecar.istio.io/inject": "false", "linkerd.io/inject": "disabled"});
        let fits = |pod: &crate::Pod| {
            pod.json["metadata"]["annotations"][MADE_FOR] == made_for && !pod.has_ended() && !pod.is_deleted()
        };
        if !self.pod(&own).await?.is_some_and(|pod| fits(&pod)) {
            self.delete_and_wait(&own, FOR_START).await?;
            *is_own = true;
            let loader = json!({"loader": base64::engine::general_purpose::STANDARD.encode(LOADER)});
            let map = json!({"metadata": self.metadata(&self.loader_name()), "binaryData": loader});
            self.api.change("POST", "configmaps", &map).await?;
            self.api.change("POST", "pods", &wanted).await?;
        }
        let began = Instant::now();
        loop {
            let pod =
                self.pod(&own).await?.ok_or_else(|| Error::Failed(format!("the pod {own} was deleted")))?;
            if pod.started().is_some() {
                return Ok(());
            }
            let is_hopeless = pod.has_ended() || pod.obstacle().is_some() && began.elapsed() > FOR_START / 8;
            if is_hopeless || began.elapsed() > FOR_START {
                let why = match pod.obstacle().or(pod.last_end()).or(self.warnings(&pod).await.pop()) {
                    Some(why) => why,
                    None if pod.has_ended() => {
                        "its node has another architecture than this machine".to_owned()
                    }
                    None => format!(
                        "its node {} does not start it{}",
                        pod.node(),
                        self.if_node_is_lost(&member).await
                    ),
                };
                return Err(Error::Failed(format!(
                    "the pod {own}, which would read its volume, does not run: {why}"
                )));
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    pub(crate) async fn create_substitute(&self, model: crate::Pod, name: &str) -> Result<()> {
        let mut pod = as_substitute(model.json, name);
        let own = self.metadata(&substitute(name));
        for field in ["name", "ownerReferences"] {
            pod["metadata"][field] = own[field].clone();
        }
        self.api.change("POST", "pods", &pod).await
    }

    /// Deletes the stand-ins that this run has created. After a change, also those that an interrupted run has left.
    pub async fn close(&self, has_changed: bool) -> Result<()> {
        let used: Vec<_> = self.memory().stand_ins.drain().collect();
        let all = self.replicas().into_iter().filter(|_| has_changed);
        let mut names: BTreeSet<String> = all.map(|(_, name)| format!("pods/{}", name_for(&name))).collect();
        for (name, stand_in) in &used {
            let stand_in = std::mem::take(&mut *stand_in.lock().await);
            join_all(stand_in.link.iter().map(|link| link.shut_down())).await;
            names.extend((stand_in.is_own || has_changed).then(|| format!("pods/{}", name_for(name))));
        }
        names.extend((!names.is_empty()).then(|| format!("configmaps/{}", self.loader_name())));
        let deleted = join_all(names.iter().map(|name| self.api.change("DELETE", name, &Json::Null))).await;
        deleted.into_iter().filter(|result| !matches!(result, Err(Error::Forbidden { .. }))).collect()
    }
}

/// A stand-in without its metadata. `loader` is the name of the `ConfigMap`.
pub(crate) fn manifest(member: &Definition, loader: &str) -> Result<Json> {
    let (pod, container) = (&member.pod, member.pod.container());
    let Some((data, mounts)) = member.data().zip(member.mounts()).filter(|_| member.claims().is_some())
    else {
        return Err(Error::Failed(match (member.data(), member.unread()) {
            (Some(data), _) => format!("its data in {data} is in no PersistentVolumeClaim"),
            (None, Some(why)) => why.to_string(),
            (None, None) => "the specification of its pod does not name the data directory".to_owned(),
        }));
    };
    if LOADER.is_empty() {
        return Err(Error::Failed("volumes of pods can be read only from x86_64 and aarch64".to_owned()));
    }
    let places: Vec<&str> = mounts.iter().map(|mount| text(&mount["mountPath"])).collect();
    let variables = [
        ("ETCD_NAME", member.name().to_owned()),
        ("ETCD_DATA_DIR", data),
        ("ETCD_WAL_DIR", member.start.path("wal-dir").unwrap_or_default()),
        (quorate_host::VOLUMES, places.join(":")),
        ("HOME", SCRATCH.to_owned()),
        ("TMPDIR", SCRATCH.to_owned()),
    ];
    let mut volumes: Vec<Json> = mounts.iter().map(|mount| pod.volume(mount).clone()).collect();
    volumes.dedup();
    volumes.push(json!({"name": "quorate-loader", "configMap": {"name": loader, "defaultMode": 0o555}}));
    volumes.push(json!({"name": "quorate-scratch", "emptyDir": {}}));
    let mut mounts: Vec<Json> = mounts.into_iter().map(|mount| member.resolved(mount)).collect();
    mounts.push(json!({"name": "quorate-loader", "mountPath": FOLDER}));
    mounts.push(json!({"name": "quorate-scratch", "mountPath": SCRATCH}));
    let mut spec = json!({
        "restartPolicy": "Never", "terminationGracePeriodSeconds": 1, "activeDeadlineSeconds": LIFETIME,
        "automountServiceAccountToken": false, "enableServiceLinks": false, "volumes": volumes,
        "affinity": {"nodeAffinity": pod.json["spec"]["affinity"]["nodeAffinity"]},
        "containers": [{
            "name": "quorate", "image": container["image"], "imagePullPolicy": "IfNotPresent", "command": [format!("{FOLDER}/loader")],
            "env": variables.map(|(name, value)| json!({"name": name, "value": value.replace('$', "$$")})),
            "securityContext": container["securityContext"], "volumeMounts": mounts,
            // its node may be full, and a quota of the namespace may demand both
            "resources": {"requests": {"cpu": "1m", "memory": "16Mi"}, "limits": container["resources"]["limits"]},
        }],
    });
    let copied = [
        "securityContext",
        "serviceAccountName",
        "imagePullSecrets",
        "nodeName",
        "nodeSelector",
        "tolerations",
        "runtimeClassName",
        "hostUsers",
    ];
    for name in copied {
        spec[name] = pod.json["spec"][name].clone();
    }
    Ok(json!({"spec": spec}))
}

/// Makes a pod tell its containers the name of the member's pod, and takes away what would end or remove the member.
pub(crate) fn as_substitute(mut pod: Json, name: &str) -> Json {
    for kind in ["initContainers", "containers"] {
        let mut containers = items(&pod["spec"][kind]).to_vec();
        for container in &mut containers {
            (container["lifecycle"], container["livenessProbe"]) = (Json::Null, Json::Null);
            for variable in container.get_mut("env").and_then(Json::as_array_mut).into_iter().flatten() {
                if variable["valueFrom"]["fieldRef"]["fieldPath"] == "metadata.name" {
                    *variable = json!({"name": variable["name"], "value": name});
                }
            }
        }
        pod["spec"][kind] = containers.into();
    }
    pod
}
