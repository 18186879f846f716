//! Stops and starts the member of a pod.
//!
//! A pod that is deleted while it has a finalizer is *held*: its containers end, its claims stay, and its StatefulSet
//! cannot create it again. That outlasts this process, and a manifest that is applied again.
//!
//! **Invariant:** a pod whose member serves is not deleted while its hook could run, since the hook may remove the member.

use std::time::{Duration, Instant};

use serde_json::json;

use crate::pod::HOLD;
use crate::set::PAUSE;
use crate::{Error, Pod, Result, Set, one_line, stand_in, text};

/// Ends the etcd of a container, and prints whether it has found one.
const END_ETCD: &str = r#"for p in /proc/[0-9]*; do read -r c <"$p/comm" && [ "$c" = etcd ] && echo found && kill "${p#/proc/}"; done 2>/dev/null; true"#;
/// A start script may take so long until it has started etcd.
const FOR_SCRIPT: Duration = Duration::from_secs(40);

impl Set {
    /// Stops the member of a pod until it is [started](Self::start). Returns whether that has changed anything.
    pub async fn hold(&self, name: &str, serves: bool, limit: Duration) -> Result<bool> {
        let (began, mut changed) =
            (Instant::now(), self.delete_and_wait(&stand_in::substitute(name), limit).await?);
        loop {
            let why = match self.pod(name).await? {
                None => match self.blocker(name).await? {
                    Some((_, Some(first))) if first.is_held() && first.is_deleted() => return Ok(changed),
                    Some((first, _)) => format!("the StatefulSet does not create it until {first} is ready"),
                    None => "the StatefulSet does not create it".to_owned(),
                },
                Some(pod) if pod.is_deleted() && pod.is_held() && pod.has_ended() => return Ok(changed),
                // it takes no finalizer any more, but its successor does
                Some(pod) if pod.is_deleted() => format!("it does not end: check its node {}", pod.node()),
                Some(pod) => {
                    changed = true;
                    if !pod.is_held() {
                        let patch = json!({"metadata": {"uid": pod.uid(), "finalizers": [HOLD]}});
                        match self.api.change("PATCH", &format!("pods/{name}"), &patch).await {
                            // it was deleted or replaced meanwhile
                            Ok(()) | Err(Error::Refused(422, _)) => {}
                            Err(error) => return Err(error),
                        }
                    } else if let Err(error) = self.delete_past_hook(&pod, serves).await {
                        self.release(&pod).await.ok();
                        return Err(error);
                    }
                    "it is not deleted".to_owned()
                }
            };
            if began.elapsed() > limit {
                return Err(Error::Failed(format!(
                    "the pod {name} is not held after {} s, since {why}",
                    limit.as_secs()
                )));
            }
            tokio::time::sleep(PAUSE / 2).await;
        }
    }

    /// The kubelet runs no hook in a container that has ended, and waits ten seconds after the second end in a row.
    async fn delete_past_hook(&self, pod: &Pod, serves: bool) -> Result<()> {
        let (mut began, mut ended) = (Instant::now(), Vec::new());
        let mut now = Some(pod.clone());
        while let Some(present) = now.filter(|it| pod.has_hook() && it.uid() == pod.uid() && !it.is_deleted())
        {
            let container = present.container_id();
            if present.started().is_none() && (ended.len() > 1 || !serves && present.restarts() > 0) {
                break;
            }
            if present.started().is_some() && !ended.contains(&container) {
                match self.end_etcd(&present).await {
                    Ok(true) => {
                        began = Instant::now();
                        ended.push(container);
                    }
                    Err(error @ Error::Forbidden { .. }) => return Err(error),
                    // no member is at stake
                    _ if !serves => break,
                    _ => {}
                }
            }
            // after an earlier end, the kubelet waits at once
            if present.started().is_none() && began.elapsed() > FOR_SCRIPT / 8 && present.restarts() > 0 {
                break;
            }
            if began.elapsed() > FOR_SCRIPT {
                if !serves {
                    break;
                }
                return Err(Error::Failed(format!(
                    "the pod {} has a preStop hook, which may remove its member, and etcd could not be stopped with sh before that",
                    pod.name()
                )));
            }
            tokio::time::sleep(PAUSE).await;
            now = self.pod(pod.name()).await?;
        }
        self.delete(pod).await
    }

    async fn end_etcd(&self, pod: &Pod) -> Result<bool> {
        let (options, container) =
            (&self.api.options, format!("--container={}", text(&pod.container()["name"])));
        let words = options.command(&["exec", pod.name(), &container, "--", "sh", "-c", END_ETCD]);
        let failed = |error: quorate_connect::ConnectError| Error::NoServer(error.message);
        let output = options.spawn(&words).map_err(failed)?.collect("").await.map_err(failed)?;
        // the container may end before the answer is complete
        if output.stdout.contains("found") || output.rc == 0 {
            return Ok(output.stdout.contains("found"));
        }
        Err(self.exec_error(&output.stderr))
    }

    pub(crate) fn exec_error(&self, said: &str) -> Error {
        if said.contains("\"pods/exec\"") {
            return Error::Forbidden {
                verb: "create",
                resource: "pods/exec".to_owned(),
                namespace: self.namespace().to_owned(),
            };
        }
        Error::Failed(one_line(said))
    }

    pub(crate) async fn delete(&self, pod: &Pod) -> Result<()> {
        self.api
            .change("DELETE", &format!("pods/{}", pod.name()), &json!({"preconditions": {"uid": pod.uid()}}))
            .await
    }

    /// Deletes a pod that Quorate has created. Returns whether it existed.
    pub(crate) async fn delete_and_wait(&self, name: &str, limit: Duration) -> Result<bool> {
        let (began, mut existed) = (Instant::now(), false);
        while let Some(pod) = self.pod(name).await? {
            if !std::mem::replace(&mut existed, true) {
                self.delete(&pod).await?;
            } else if began.elapsed() > limit {
                return Err(Error::Failed(format!(
                    "the pod {name} does not end: check its node {}",
                    pod.node()
                )));
            }
            tokio::time::sleep(PAUSE).await;
        }
        Ok(existed)
    }

    async fn release(&self, pod: &Pod) -> Result<()> {
        let patch = json!({"metadata": {"$deleteFromPrimitiveList/finalizers": [HOLD]}});
        self.api.change("PATCH", &format!("pods/{}", pod.name()), &patch).await
    }

    /// Lets the member of a pod run. If the StatefulSet would not create the pod within `patience`, because one before it is
    /// not ready, the member runs in a substitute. Returns whether that has changed anything.
    pub async fn start(&self, name: &str, patience: Duration, limit: Duration) -> Result<bool> {
        let (began, mut pod) = (Instant::now(), self.pod(name).await?);
        let has_substitute = self.pod(&stand_in::substitute(name)).await?.is_some();
        match pod.as_ref().filter(|pod| !pod.is_deleted() && !has_substitute) {
            Some(own) if own.started().is_some() || own.container_id().is_empty() => {
                return if own.is_held() { self.release(own).await.map(|()| true) } else { Ok(false) };
            }
            // the kubelet may wait five minutes before its next try
            Some(_) => {
                self.hold(name, false, limit).await?;
                pod = self.pod(name).await?;
            }
            None => {}
        }
        while self.blocker(name).await?.is_some() {
            if began.elapsed() >= patience {
                return self.create_substitute(self.planned(name), name).await.map(|()| !has_substitute);
            }
            tokio::time::sleep(PAUSE).await;
        }
        self.delete_and_wait(&stand_in::substitute(name), limit).await?;
        match pod.filter(Pod::is_held) {
            Some(pod) => self.release(&pod).await.map(|()| true),
            None => Ok(has_substitute),
        }
    }
}
