//! What the API server says about one pod, and about the container with etcd in it. Pure.

use serde_json::Value as Json;

use crate::{items, one_line, text};

/// While a pod has this finalizer, its StatefulSet cannot create it again.
pub(crate) const HOLD: &str = "quorate/hold";

/// A pod.
#[derive(Debug, Clone)]
pub struct Pod {
    pub(crate) json: Json,
    /// The container that the user has named.
    pub(crate) wanted: Option<String>,
}

impl Pod {
    /// Its name.
    pub fn name(&self) -> &str {
        text(&self.json["metadata"]["name"])
    }

    pub(crate) fn uid(&self) -> &Json {
        &self.json["metadata"]["uid"]
    }

    pub(crate) fn node(&self) -> &str {
        text(&self.json["spec"]["nodeName"])
    }

    /// The specification of the container with etcd.
    pub(crate) fn container(&self) -> &Json {
        let all = items(&self.json["spec"]["containers"]);
        let likeness = |it: &&Json| {
            let words =
                items(&it["command"]).iter().chain(items(&it["args"])).map(|word| text(word).to_owned());
            (
                self.wanted.as_deref() == Some(text(&it["name"])),
                quorate_settings::server_command(&words.collect::<Vec<_>>()).is_some(),
                it["name"] == "etcd",
                text(&it["image"]).contains("etcd"),
            )
        };
        all.iter().rev().max_by_key(likeness).unwrap_or(&Json::Null)
    }

    fn status(&self) -> &Json {
        let all = items(&self.json["status"]["containerStatuses"]);
        all.iter().find(|it| it["name"] == self.container()["name"]).unwrap_or(&Json::Null)
    }

    pub(crate) fn container_id(&self) -> String {
        text(&self.status()["containerID"]).to_owned()
    }

    pub(crate) fn restarts(&self) -> u64 {
        self.status()["restartCount"].as_u64().unwrap_or(0)
    }

    /// When its container started, if it runs.
    pub fn started(&self) -> Option<i64> {
        Some(
            text(&self.status()["state"]["running"]["startedAt"])
                .parse::<jiff::Timestamp>()
                .ok()?
                .as_second(),
        )
    }

    /// Whether it has the finalizer of a hold.
    pub fn is_held(&self) -> bool {
        items(&self.json["metadata"]["finalizers"]).iter().any(|it| it == HOLD)
    }

    pub(crate) fn is_deleted(&self) -> bool {
        !self.json["metadata"]["deletionTimestamp"].is_null()
    }

    /// Whether no container of it runs, or will run again.
    pub(crate) fn has_ended(&self) -> bool {
        let runs = |it: &Json| !it["state"]["running"].is_null();
        matches!(text(&self.json["status"]["phase"]), "Succeeded" | "Failed")
            || self.json["metadata"]["deletionGracePeriodSeconds"] == 0
                && !items(&self.json["status"]["containerStatuses"]).iter().any(runs)
    }

    fn condition(&self, kind: &str) -> &Json {
        items(&self.json["status"]["conditions"]).iter().find(|it| it["type"] == kind).unwrap_or(&Json::Null)
    }

    pub(crate) fn is_ready(&self) -> bool {
        self.condition("Ready")["status"] == "True" && !self.is_deleted()
    }

    /// Whether its deletion runs a command, which may remove the member.
    pub(crate) fn has_hook(&self) -> bool {
        !self.container()["lifecycle"]["preStop"]["exec"].is_null()
    }

    /// Why Kubernetes does not start its container, unless that has only ended.
    pub(crate) fn obstacle(&self) -> Option<String> {
        let scheduled = self.condition("PodScheduled");
        if scheduled["status"] == "False" {
            return Some(format!("no node takes it: {}", one_line(text(&scheduled["message"]))));
        }
        let first = items(&self.json["status"]["initContainerStatuses"]).iter().map(|it| (it, true));
        let of_container = first.chain([(self.status(), false)]).find_map(|(it, is_first)| {
            let (waiting, name) = (&it["state"]["waiting"], text(&it["name"]));
            match text(&waiting["reason"]) {
                "" | "ContainerCreating" | "PodInitializing" => None,
                "CrashLoopBackOff" => is_first.then(|| format!("its init container {name} fails")),
                reason => Some(one_line(&format!("{reason} {}", text(&waiting["message"])))),
            }
        });
        of_container.or_else(|| self.json["status"]["message"].as_str().map(one_line))
    }

    fn last_state(&self) -> &Json {
        let ended = [&self.status()["state"], &self.status()["lastState"]].map(|state| &state["terminated"]);
        ended.into_iter().find(|it| !it.is_null()).unwrap_or(&Json::Null)
    }

    /// What Kubernetes knows about the last end of its container, if the log may not show the cause.
    pub(crate) fn last_end(&self) -> Option<String> {
        match text(&self.last_state()["reason"]) {
            "OOMKilled" => {
                Some("it was OOMKilled: raise the memory limit of its container in the manifest".to_owned())
            }
            "StartError" | "ContainerCannotRun" => Some(one_line(text(&self.last_state()["message"]))),
            _ => None,
        }
    }

    /// Whether SIGKILL or SIGTERM has ended its last container, whose last line is then no cause.
    pub(crate) fn was_killed(&self) -> bool {
        matches!(self.last_state()["exitCode"].as_u64(), Some(137 | 143))
    }

    /// The specification of a volume.
    pub(crate) fn volume(&self, mount: &Json) -> &Json {
        items(&self.json["spec"]["volumes"])
            .iter()
            .find(|it| it["name"] == mount["name"])
            .unwrap_or(&Json::Null)
    }

    /// The mount of the container that has a path, and the rest of that path.
    pub(crate) fn mount<'a>(&self, path: &'a str) -> Option<(&Json, &'a std::path::Path)> {
        let below = |mount| {
            Some((mount, std::path::Path::new(path).strip_prefix(text(&(mount as &Json)["mountPath"])).ok()?))
        };
        items(&self.container()["volumeMounts"])
            .iter()
            .filter_map(below)
            .min_by_key(|(_, rest)| rest.as_os_str().len())
    }
}
